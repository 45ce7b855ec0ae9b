//! The client's cached cluster metadata (`Metadata` in the Java client). It is refreshed after a
//! retriable error, at most once per `retry.backoff.ms`, and when it is older than
//! `metadata.max.age.ms`. Since 2.1, a leader is ignored if a later leader epoch is already known.
use std::sync::Arc;

use kafka_wire::error;
use kafka_wire::id::{BrokerId, LeaderEpoch, TopicPartition, Uuid};
use kafka_wire::messages as m;
use kafka_wire::messages::StrBytes;
use kafka_wire::messages::metadata_request::MetadataRequestTopic;
use kafka_wire::produce::{CurrentLeader, NodeEndpoint};
use kafka_wire::release::KafkaRelease;
use machine::{Duration, Instant, SortedMap};

use crate::event::KafkaClientEvent;
use crate::{ClientConfig, Cx, errors};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaderAndEpoch {
    /// `None` if there is no live leader.
    pub leader: Option<BrokerId>,
    /// `UNKNOWN` if the broker is too old to report it.
    pub epoch: LeaderEpoch,
}

#[derive(Debug)]
pub struct Metadata {
    /// The topic whose partitions are needed; `None` for admin tools, which need only the brokers.
    topic: Option<StrBytes>,
    /// `ZERO` before Kafka 2.8.
    topic_id: Uuid,
    release: &'static KafkaRelease,
    bootstrap: SortedMap<BrokerId, Arc<str>>,
    brokers: SortedMap<BrokerId, Arc<str>>,
    controller: Option<BrokerId>,
    coordinator: Option<(BrokerId, Arc<str>)>,
    partitions: SortedMap<i32, LeaderAndEpoch>,
    refresh_backoff: Duration,
    max_age: Duration,
    update_requested: bool,
    /// The number of consecutive requests that failed or returned no new leader epoch.
    requests_without_progress: u32,
    backoff_until: Instant,
    last_successful_refresh: Option<Instant>,
}

impl Metadata {
    /// Bootstrap servers have the ids -1, -2, ….
    pub fn new(
        topic: Option<&str>,
        client: &ClientConfig,
        refresh_backoff: Duration,
        max_age: Duration,
    ) -> Self {
        let brokers = client.bootstrap.iter().zip(1..);
        let brokers = brokers.map(|(address, id)| (BrokerId(-id), address.as_str().into()));
        Self {
            topic: topic.map(|topic| StrBytes::from_string(topic.to_owned())),
            topic_id: Uuid::ZERO,
            release: client.release,
            bootstrap: brokers.clone().collect(),
            brokers: brokers.collect(),
            controller: None,
            coordinator: None,
            partitions: SortedMap::new(),
            refresh_backoff,
            max_age,
            update_requested: true,
            requests_without_progress: 0,
            backoff_until: Instant::ZERO,
            last_successful_refresh: None,
        }
    }

    /// Broker addresses, keyed by broker id.
    pub fn brokers(&self) -> &SortedMap<BrokerId, Arc<str>> {
        &self.brokers
    }

    /// The address of a broker or of the dedicated group coordinator connection.
    pub fn address(&self, node: BrokerId) -> Option<&Arc<str>> {
        let coordinator = self.coordinator.as_ref().filter(|(id, _)| *id == node);
        coordinator.map(|(_, address)| address).or_else(|| self.brokers.get(&node))
    }

    /// Stores the coordinator's address, because it may not be among the known brokers yet.
    pub fn set_coordinator(&mut self, connection: BrokerId, address: String) {
        self.coordinator = Some((connection, address.into()));
    }

    pub fn has_been_updated(&self) -> bool {
        self.last_successful_refresh.is_some()
    }

    pub fn topic_id(&self) -> Uuid {
        self.topic_id
    }

    pub fn controller(&self) -> Option<BrokerId> {
        self.controller
    }

    pub fn partitions(&self) -> &SortedMap<i32, LeaderAndEpoch> {
        &self.partitions
    }

    pub fn leader(&self, partition: i32) -> Option<BrokerId> {
        self.partitions.get(&partition)?.leader
    }

    /// The partitions that have a leader, paired with that leader.
    pub fn leaders(&self) -> impl Iterator<Item = (TopicPartition, BrokerId)> {
        let topic: Arc<str> = self.topic.as_deref().unwrap_or_default().into();
        self.partitions.iter().filter_map(move |(partition, known)| {
            Some((TopicPartition::new(topic.clone(), *partition), known.leader?))
        })
    }

    pub fn leader_epoch(&self, partition: i32) -> LeaderEpoch {
        self.partitions.get(&partition).map_or(LeaderEpoch::UNKNOWN, |known| known.epoch)
    }

    /// Applies the leader hint from an error response if its epoch is newer
    /// (`Metadata.updatePartitionLeadership`, KIP-951). Returns whether the hint was applied.
    pub fn follow_hint(
        &mut self,
        partition: i32,
        leader: CurrentLeader,
        endpoints: &[NodeEndpoint],
        cx: &mut Cx<'_>,
    ) -> bool {
        let Some(endpoint) = endpoints.iter().find(|endpoint| endpoint.id == leader.id) else {
            return false;
        };
        let Some(known) = self.partitions.get_mut(&partition) else { return false };
        if !self.release.clients.follows_leader_hints || leader.epoch <= known.epoch {
            return false;
        }
        *known = LeaderAndEpoch { leader: Some(leader.id), epoch: leader.epoch };
        self.brokers.insert(leader.id, format!("{}:{}", endpoint.host, endpoint.port).into());
        let partition = TopicPartition::new(self.topic.as_deref().unwrap_or_default(), partition);
        cx.emit(KafkaClientEvent::LeaderHintFollowed { partition, leader: leader.id });
        true
    }

    pub fn forget_controller(&mut self) {
        self.controller = None;
        self.update_requested = true;
    }

    /// Discards all known brokers and leaders, and reverts to the bootstrap servers (KIP-899).
    pub fn rebootstrap(&mut self) {
        self.brokers.clone_from(&self.bootstrap);
        self.partitions.values_mut().for_each(|known| known.leader = None);
        self.forget_controller();
    }

    pub fn request_update(&mut self) {
        self.update_requested = true;
    }

    pub fn next_update_at(&self) -> Instant {
        let expires = if self.update_requested { None } else { self.last_successful_refresh };
        self.backoff_until.max(expires.map_or(Instant::ZERO, |at| at + self.max_age))
    }

    /// Builds the Metadata request, which allows brokers to create the topic
    /// (`auto.create.topics.enable`).
    pub fn request(&self) -> m::MetadataRequest {
        let topics = self.topic.iter().map(|topic| {
            MetadataRequestTopic::default().with_name(Some(m::TopicName(topic.clone())))
        });
        m::MetadataRequest::default()
            .with_topics(Some(topics.collect()))
            .with_allow_auto_topic_creation(true)
    }

    pub fn refresh_failed(&mut self, now: Instant) {
        self.requests_without_progress += 1;
        self.backoff_until = now
            + errors::retry_backoff(
                self.refresh_backoff,
                self.requests_without_progress,
                self.release,
            );
    }

    /// Applies a Metadata response. Returns `false` for an empty response, which is ignored.
    pub fn update(&mut self, response: &m::MetadataResponse, now: Instant) -> bool {
        if !self.update_requested || self.topic.is_none() {
            self.requests_without_progress = 0;
        }
        self.refresh_failed(now);
        if response.brokers.is_empty() {
            return false;
        }
        self.update_requested = false;
        self.last_successful_refresh = Some(now);
        let brokers = response.brokers.iter().map(|broker| {
            let address = format!("{}:{}", broker.host.as_str(), broker.port);
            (broker.node_id, address.into())
        });
        self.brokers = brokers.collect();
        // A leader that was kept because of its later epoch is dropped if its address is no longer
        // known (`Cluster.leaderFor`).
        for known in self.partitions.values_mut() {
            known.leader = known.leader.filter(|id| self.brokers.contains_key(id));
        }
        let controller = response.controller_id;
        self.controller = self.brokers.contains_key(&controller).then_some(controller);
        if let Some(wanted) = &self.topic {
            let found = response.topics.iter().find(|topic| topic.name.as_deref() == Some(wanted));
            match found {
                Some(topic) if topic.error_code == error::NONE => {
                    // A recreated topic starts again at leader epoch 0 (KAFKA-12257).
                    if std::mem::replace(&mut self.topic_id, topic.topic_id) != self.topic_id {
                        let unknown = LeaderAndEpoch { leader: None, epoch: LeaderEpoch::UNKNOWN };
                        self.partitions.values_mut().for_each(|known| *known = unknown);
                    }
                    self.update_partitions(&topic.partitions, now);
                }
                // If the topic no longer exists, only the epochs are kept.
                Some(_) => self.partitions.values_mut().for_each(|known| known.leader = None),
                None => {}
            }
            self.update_requested |=
                found.is_none_or(|topic| errors::is_invalid_metadata(topic.error_code));
        }
        true
    }

    fn update_partitions(
        &mut self,
        partitions: &[m::metadata_response::MetadataResponsePartition],
        now: Instant,
    ) {
        for partition in partitions {
            let epoch = LeaderEpoch(partition.leader_epoch);
            let known = self.leader_epoch(partition.partition_index);
            if epoch != LeaderEpoch::UNKNOWN && epoch < known {
                continue;
            }
            if epoch > known {
                self.requests_without_progress = 0;
                self.backoff_until = now + self.refresh_backoff;
            }
            let leader = partition.leader_id;
            let leader = self.brokers.contains_key(&leader).then_some(leader);
            self.partitions.insert(partition.partition_index, LeaderAndEpoch { leader, epoch });
            self.update_requested |= errors::is_invalid_metadata(partition.error_code);
        }
    }
}
