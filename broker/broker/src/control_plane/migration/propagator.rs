//! Propagates KRaft metadata to ZooKeeper-mode brokers, using the ZooKeeper controller's requests
//! and channels (`MigrationPropagator`). Only unfenced brokers have a channel, and their responses
//! are ignored.

use std::sync::Arc;

use kafka_wire::id::{BrokerEpoch, BrokerId, ControllerEpoch, TopicPartition};
use kraft::metadata::{BrokerRegistration, MetadataDelta, MetadataImage, PartitionRegistration};
use machine::{SortedMap, defect};

use super::zk_writer::{partition_state, reassignment};
use crate::channel_manager::ChannelManager;
use crate::config::{Endpoint, KafkaConfig};
use crate::event::BrokerContext;
use crate::zk::znode::BrokerInfo;
use crate::zk_controller::controller_broker_request_batch::ControllerBrokerRequestBatch;
use crate::zk_controller::controller_context::{
    ControllerContext, LeaderIsrAndVersion, LiveBroker, PartitionContext, PartitionState,
};

/// `AbstractControlRequest.Type`. Anything that a full request omits is considered deleted.
pub const FULL_REQUEST: i8 = 2;
const INCREMENTAL_REQUEST: i8 = 1;
const UNKNOWN_REQUEST: i8 = 0;

pub struct MigrationPropagator {
    pub channels: ChannelManager,
    config: Arc<KafkaConfig>,
    kraft_epoch: ControllerEpoch,
    context: ControllerContext,
    /// The broker epochs of the ZooKeeper-mode brokers that have a channel.
    zk_brokers: SortedMap<BrokerId, BrokerEpoch>,
}

impl MigrationPropagator {
    pub fn new(
        config: Arc<KafkaConfig>,
        zk_epoch: ControllerEpoch,
        kraft_epoch: ControllerEpoch,
    ) -> Self {
        Self {
            channels: ChannelManager::for_controller(&config, zk_epoch),
            config,
            kraft_epoch,
            context: ControllerContext { epoch: zk_epoch, ..ControllerContext::default() },
            zk_brokers: SortedMap::new(),
        }
    }

    /// `sendRPCsToBrokersFromMetadataImage`
    pub fn send_image(&mut self, image: &MetadataImage, cx: &mut BrokerContext<'_>) {
        self.publish_brokers(image, cx);
        let all = Vec::from_iter(self.zk_brokers.keys().copied());
        self.send_everything(&all, image, FULL_REQUEST, cx);
    }

    /// `sendRPCsToBrokersFromMetadataDelta`. A broker that rejoins does not receive a full request,
    /// so it keeps topics that were deleted while it was offline.
    pub fn send_delta(
        &mut self,
        delta: &MetadataDelta,
        previous: &MetadataImage,
        image: &MetadataImage,
        cx: &mut BrokerContext<'_>,
    ) {
        self.publish_brokers(image, cx);
        if self.zk_brokers.is_empty() {
            return;
        }
        self.send_deletions(delta, cx);
        if !delta.brokers.is_empty() {
            let (fresh, others): (Vec<_>, _) =
                self.zk_brokers.keys().partition(|id| delta.brokers.contains(*id));
            let mut batch = ControllerBrokerRequestBatch::for_migration(UNKNOWN_REQUEST);
            batch.add_update_metadata(others, [], &self.context);
            self.send(batch, cx);
            self.send_everything(&fresh, image, INCREMENTAL_REQUEST, cx);
        }
        let mut batch = ControllerBrokerRequestBatch::for_migration(INCREMENTAL_REQUEST);
        for name in delta.partitions.iter() {
            let partition = image.partition(name).expect("a changed partition is in the image");
            self.add_to_context(&name.topic, partition);
            batch.add_leader_and_isr(partition.replicas.iter().copied(), name, true, &self.context);
            let former =
                previous.partition(name).into_iter().flat_map(|partition| &partition.replicas);
            for removed in former.filter(|id| !partition.replicas.contains(id)) {
                batch.add_stop_replica(*removed, name, true);
            }
        }
        self.send(batch, cx);
    }

    fn send_deletions(&mut self, delta: &MetadataDelta, cx: &mut BrokerContext<'_>) {
        let mut batch = ControllerBrokerRequestBatch::for_migration(INCREMENTAL_REQUEST);
        for (topic, image) in &delta.deleted_topics {
            self.context.topics_to_be_deleted.insert(topic.clone());
            for partition in &image.partitions {
                let name = self.add_to_context(topic, partition);
                batch.add_update_metadata(self.zk_brokers.keys().copied(), [&name], &self.context);
                defect!(self.config.kraft_mechanisms, kraft::SendsNoStopReplicaInMigration => {
                    continue;
                });
                partition.replicas.iter().for_each(|id| batch.add_stop_replica(*id, &name, true));
            }
        }
        self.send(batch, cx);
        self.context.topics_to_be_deleted.clear();
    }

    /// Sends UpdateMetadata first, so that followers know their leaders (KAFKA-14656).
    fn send_everything(
        &mut self,
        brokers: &[BrokerId],
        image: &MetadataImage,
        request_type: i8,
        cx: &mut BrokerContext<'_>,
    ) {
        if brokers.is_empty() {
            return;
        }
        let mut metadata = ControllerBrokerRequestBatch::for_migration(UNKNOWN_REQUEST);
        let mut roles = ControllerBrokerRequestBatch::for_migration(request_type);
        let mut names = Vec::new();
        for (topic, partition) in image.partitions() {
            let name = self.add_to_context(topic, partition);
            let replicas = partition.replicas.iter().copied().filter(|id| brokers.contains(id));
            roles.add_leader_and_isr(replicas, &name, true, &self.context);
            names.push(name);
        }
        metadata.add_update_metadata(brokers.iter().copied(), &names, &self.context);
        self.send(metadata, cx);
        self.send(roles, cx);
    }

    fn send(&mut self, mut batch: ControllerBrokerRequestBatch, cx: &mut BrokerContext<'_>) {
        batch.send_requests_to_brokers(&self.context, &self.config, &mut self.channels, cx);
    }

    /// Fenced brokers count as live, too (`MigrationControllerChannelContext`).
    fn publish_brokers(&mut self, image: &MetadataImage, cx: &mut BrokerContext<'_>) {
        self.context.live_brokers =
            image.brokers.iter().map(|(id, broker)| (*id, live_broker(broker))).collect();
        let unfenced =
            image.brokers.values().filter(|broker| broker.is_migrating_zk_broker && !broker.fenced);
        let now: SortedMap<_, _> =
            unfenced.map(|broker| (broker.broker_id, broker.broker_epoch)).collect();
        for (id, _) in self.zk_brokers.iter().filter(|(id, epoch)| now.get(*id) != Some(*epoch)) {
            self.channels.remove_broker(*id, cx);
        }
        for (id, _) in now.iter().filter(|(id, epoch)| self.zk_brokers.get(*id) != Some(*epoch)) {
            let registration = &self.context.live_brokers[id].registration;
            if let Some(at) = registration.endpoint(&self.config.inter_broker_listener) {
                self.channels.add_broker(*id, format!("{}:{}", at.host, at.port));
            }
        }
        self.zk_brokers = now;
    }

    fn add_to_context(
        &mut self,
        topic: &Arc<str>,
        partition: &PartitionRegistration,
    ) -> TopicPartition {
        let name = TopicPartition::new(topic.clone(), partition.partition_id);
        let state = partition_state(partition, self.kraft_epoch);
        let known = PartitionContext {
            assignment: partition.replicas.clone(),
            leadership: Some(LeaderIsrAndVersion { state, version: partition.partition_epoch }),
            state: PartitionState::Online,
            replicas: SortedMap::new(),
        };
        self.context.partitions.insert(name.clone(), known);
        self.context.topic_ids.insert(topic.clone(), partition.topic_id);
        self.context
            .partitions_being_reassigned
            .insert(name.clone(), reassignment(partition).unwrap_or_default());
        name
    }
}

fn live_broker(broker: &BrokerRegistration) -> LiveBroker {
    let endpoints = broker.endpoints.iter().map(|at| Endpoint {
        name: at.name.clone(),
        host: at.host.clone(),
        port: at.port,
    });
    let registration = BrokerInfo {
        endpoints: endpoints.collect(),
        security_protocols: SortedMap::new(),
        timestamp: 0,
        rack: broker.rack.clone(),
    };
    LiveBroker { epoch: broker.broker_epoch, registration }
}
