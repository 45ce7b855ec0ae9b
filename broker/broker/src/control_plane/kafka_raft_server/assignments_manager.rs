//! Notifies the controller of replicas whose log directory differs from the assigned one
//! (`AssignmentsManager`, KIP-858). A simulated broker has one disk, so this only happens after a
//! disk replacement.

use kafka_wire::id::{BrokerId, TopicPartition, Uuid};
use kafka_wire::messages as m;
use kafka_wire::{Response, error};
use kraft::metadata::MetadataImage;
use m::assign_replicas_to_dirs_request::{DirectoryData, PartitionData, TopicData};
use machine::{Duration, Instant, SortedSet};

use crate::config::KafkaConfig;
use crate::control_plane::node_to_controller_channel_manager::{
    ControllerNodeProvider, NodeToControllerChannelManager,
};
use crate::event::BrokerContext;
use crate::kafka_broker::KafkaBroker;

/// The initial delay before a request. It doubles after each failure (`STANDARD_BACKOFF`).
const BACKOFF: Duration = Duration::from_millis(100);
const BACKOFF_MAX: Duration = Duration::from_secs(10);
const RETRY_TIMEOUT: Duration = Duration::from_secs(60);

pub struct AssignmentsManager {
    pub channel: NodeToControllerChannelManager,
    directory: Uuid,
    ready: SortedSet<TopicPartition>,
    in_flight: SortedSet<TopicPartition>,
    backoff: Duration,
    send_at: Option<Instant>,
}

impl AssignmentsManager {
    pub fn new(config: &KafkaConfig, directory: Uuid) -> Self {
        Self {
            channel: NodeToControllerChannelManager::new(config, Some(RETRY_TIMEOUT)),
            directory,
            ready: SortedSet::new(),
            in_flight: SortedSet::new(),
            backoff: BACKOFF,
            send_at: None,
        }
    }

    pub fn wake_at(&self) -> Option<Instant> {
        self.send_at.or(self.channel.wake_at())
    }

    /// Called for each partition that has a log on this broker
    /// (`ReplicaManager.maybeUpdateTopicAssignment`).
    pub fn on_replica(&mut self, name: &TopicPartition, assigned_to: Option<Uuid>) {
        if assigned_to.is_some_and(|directory| directory != self.directory) {
            self.ready.insert(name.clone());
        }
    }

    /// Returns whether a request was completed.
    pub fn poll(
        &mut self,
        image: &MetadataImage,
        controller: ControllerNodeProvider<'_>,
        broker: &KafkaBroker,
        cx: &mut BrokerContext<'_>,
    ) -> bool {
        if self.send_at.take_if(|at| *at <= cx.now()).is_some() {
            self.send(image, broker.config.id, cx.now());
        }
        if !self.ready.is_empty() && self.channel.is_idle() {
            self.send_at.get_or_insert(cx.now() + self.backoff);
        }
        let Some(response) = self.channel.poll(controller, broker, cx) else { return false };
        let sent = std::mem::take(&mut self.in_flight);
        match response {
            // A partition-level error only occurs if this broker no longer hosts the partition.
            Some(Response::AssignReplicasToDirs(body)) if body.error_code == error::NONE => {
                self.backoff = BACKOFF;
            }
            _ => {
                self.ready.extend(sent);
                self.backoff = (self.backoff + self.backoff).min(BACKOFF_MAX);
            }
        }
        true
    }

    fn send(&mut self, image: &MetadataImage, id: BrokerId, now: Instant) {
        self.ready.retain(|name| {
            image.partition(name).is_some_and(|partition| partition.replicas.contains(&id))
        });
        // The broker epoch comes from the image and may belong to this broker's previous process.
        let Some(registration) = image.brokers.get(&id) else { return };
        if self.ready.is_empty() {
            return;
        }
        self.in_flight = std::mem::take(&mut self.ready);
        let names = Vec::from_iter(&self.in_flight);
        let topics = names.chunk_by(|left, right| left.topic == right.topic).map(|names| {
            let partitions = names
                .iter()
                .map(|name| PartitionData::default().with_partition_index(name.partition));
            TopicData::default()
                .with_topic_id(image.topics[&names[0].topic].id)
                .with_partitions(partitions.collect())
        });
        let directory = DirectoryData::default().with_id(self.directory);
        let request = m::AssignReplicasToDirsRequest::default()
            .with_broker_id(id)
            .with_broker_epoch(registration.broker_epoch.0)
            .with_directories(vec![directory.with_topics(topics.collect())]);
        self.channel.send_request(request.into(), now);
    }
}
