//! The control requests of one state change, collected per broker and sent together: first
//! LeaderAndIsr, then UpdateMetadata, then StopReplica (`ControllerBrokerRequestBatch`).
use std::mem::take;

use kafka_wire::Request;
use kafka_wire::id::{BrokerEpoch, BrokerId, TopicPartition};
use kafka_wire::messages as m;
use m::leader_and_isr_request::{
    LeaderAndIsrLiveLeader, LeaderAndIsrPartitionState, LeaderAndIsrTopicState,
};
use m::stop_replica_request::{
    StopReplicaPartitionState, StopReplicaTopicState, StopReplicaTopicV1,
};
use m::update_metadata_request::{
    UpdateMetadataBroker, UpdateMetadataEndpoint, UpdateMetadataPartitionState,
    UpdateMetadataTopicState,
};
use machine::{SortedMap, SortedSet};

use super::controller_context::{ControllerContext, LeaderIsrAndVersion, LiveBroker};
use crate::channel_manager::ChannelManager;
use crate::config::KafkaConfig;
use crate::event::BrokerContext;
use crate::mechanism::BrokerEpochCheck;
use crate::metadata_cache::LEADER_DURING_DELETION;
use crate::wire_lists::group_by_topic;

/// The requests to send. Each reflects the state at the time it was added.
#[derive(Debug, Default)]
pub struct ControllerBrokerRequestBatch {
    /// The `type` field of the requests, if a KRaft controller sends them during a migration.
    migration_type: Option<i8>,
    leader_and_isr: SortedMap<BrokerId, SortedMap<TopicPartition, LeaderAndIsrPartitionState>>,
    update_metadata_brokers: SortedSet<BrokerId>,
    update_metadata_partitions: SortedMap<TopicPartition, UpdateMetadataPartitionState>,
    /// The replicas to stop, and whether each is also deleted.
    stop_replica: SortedMap<BrokerId, SortedMap<TopicPartition, bool>>,
}

impl ControllerBrokerRequestBatch {
    pub fn for_migration(request_type: i8) -> Self {
        Self { migration_type: Some(request_type), ..Self::default() }
    }

    /// Adds a LeaderAndIsr request for the replicas of a partition, and UpdateMetadata for all
    /// brokers.
    pub fn add_leader_and_isr(
        &mut self,
        brokers: impl IntoIterator<Item = BrokerId>,
        partition: &TopicPartition,
        is_new: bool,
        context: &ControllerContext,
    ) {
        let Some(known) = context.partitions.get(partition) else { return };
        let Some(LeaderIsrAndVersion { state, version }) = &known.leadership else { return };
        let mut role = LeaderAndIsrPartitionState::default()
            .with_partition_index(partition.partition)
            .with_controller_epoch(state.controller_epoch.0)
            .with_leader(state.leader)
            .with_leader_epoch(state.leader_epoch.0)
            .with_isr(state.isr.clone())
            .with_partition_epoch(*version)
            .with_replicas(known.assignment.clone());
        if let Some(ongoing) = context.partitions_being_reassigned.get(partition) {
            role.adding_replicas = ongoing.adding.clone();
            role.removing_replicas = ongoing.removing.clone();
        }
        for broker in brokers {
            let roles = self.leader_and_isr.entry(broker).or_default();
            let already_new = roles.get(partition).is_some_and(|role| role.is_new);
            roles.insert(partition.clone(), role.clone().with_is_new(is_new || already_new));
        }
        self.add_update_metadata(context.live_brokers.keys().copied(), [partition], context);
    }

    /// Adds an UpdateMetadata request with the live brokers, and the state of these partitions if
    /// they have one.
    pub fn add_update_metadata<'a>(
        &mut self,
        brokers: impl IntoIterator<Item = BrokerId>,
        partitions: impl IntoIterator<Item = &'a TopicPartition>,
        context: &ControllerContext,
    ) {
        self.update_metadata_brokers.extend(brokers);
        for name in partitions {
            let Some(known) = context.partitions.get(name) else { continue };
            let Some(LeaderIsrAndVersion { state, version }) = &known.leadership else { continue };
            let is_offline = |id: &&BrokerId| !context.is_replica_online(**id, name);
            let offline = known.assignment.iter().filter(is_offline).copied();
            let (leader, epoch, version) = if context.is_queued_for_deletion(&name.topic) {
                (LEADER_DURING_DELETION, 0, 0)
            } else {
                (state.leader, state.leader_epoch.0, *version)
            };
            let metadata = UpdateMetadataPartitionState::default()
                .with_partition_index(name.partition)
                .with_controller_epoch(state.controller_epoch.0)
                .with_leader(leader)
                .with_leader_epoch(epoch)
                .with_isr(state.isr.clone())
                .with_zk_version(version)
                .with_replicas(known.assignment.clone())
                .with_offline_replicas(offline.collect());
            self.update_metadata_partitions.insert(name.clone(), metadata);
        }
    }

    /// Adds a StopReplica request, which may also delete the replica.
    pub fn add_stop_replica(&mut self, broker: BrokerId, partition: &TopicPartition, delete: bool) {
        self.stop_replica.entry(broker).or_default().insert(partition.clone(), delete);
    }

    /// Queues all requests for their brokers. Requests to brokers that are gone are dropped.
    pub fn send_requests_to_brokers(
        &mut self,
        context: &ControllerContext,
        config: &KafkaConfig,
        channels: &mut ChannelManager,
        cx: &mut BrokerContext<'_>,
    ) {
        let controller = config.id;
        let epoch = context.epoch.0;
        let mut send = |broker, request: &dyn Fn(i64) -> Request| {
            let Some(live) = context.live_brokers.get(&broker) else { return };
            let broker_epoch = match config.mechanisms.broker_epoch {
                BrokerEpochCheck::Off => BrokerEpoch::UNKNOWN,
                BrokerEpochCheck::RejectsNewer | BrokerEpochCheck::On => live.epoch,
            };
            channels.send_request(broker, request(broker_epoch.0), cx);
        };

        for (broker, roles) in take(&mut self.leader_and_isr) {
            let leaders: SortedSet<_> = roles.values().map(|role| role.leader).collect();
            let live = context.live_brokers.iter().filter(|(id, _)| leaders.contains(id));
            let live = live.filter_map(|(id, live)| live_leader(*id, live, config));
            let topics = group_by_topic(roles).map(|(topic, roles)| {
                LeaderAndIsrTopicState::default()
                    .with_topic_id(context.topic_id(&topic))
                    .with_topic_name(topic)
                    .with_partition_states(roles)
            });
            let request = m::LeaderAndIsrRequest::default()
                .with_type(self.migration_type.unwrap_or_default())
                .with_controller_id(controller)
                .with_is_k_raft_controller(self.migration_type.is_some())
                .with_controller_epoch(epoch)
                .with_topic_states(topics.collect())
                .with_live_leaders(live.collect());
            send(broker, &|epoch| request.clone().with_broker_epoch(epoch).into());
        }

        let brokers = take(&mut self.update_metadata_brokers);
        let partitions = take(&mut self.update_metadata_partitions);
        if !brokers.is_empty() {
            let topics = group_by_topic(partitions).map(|(topic, partitions)| {
                UpdateMetadataTopicState::default()
                    .with_topic_id(context.topic_id(&topic))
                    .with_topic_name(topic)
                    .with_partition_states(partitions)
            });
            let live = context.live_brokers.iter().map(|(id, live)| live_broker(*id, live));
            let request = m::UpdateMetadataRequest::default()
                .with_type(self.migration_type.unwrap_or_default())
                .with_controller_id(controller)
                .with_is_k_raft_controller(self.migration_type.is_some())
                .with_controller_epoch(epoch)
                .with_topic_states(topics.collect())
                .with_live_brokers(live.collect());
            for broker in brokers {
                send(broker, &|epoch| request.clone().with_broker_epoch(epoch).into());
            }
        }

        for (broker, replicas) in take(&mut self.stop_replica) {
            for delete in [true, false] {
                let replicas = replicas.iter().filter(|(_, deletes)| **deletes == delete);
                let replicas = replicas.map(|(name, _)| (name.clone(), name.partition));
                let topics = group_by_topic(replicas).map(|(topic, partitions)| {
                    StopReplicaTopicV1::default()
                        .with_name(topic)
                        .with_partition_indexes(partitions)
                });
                let topics: Vec<_> = topics.collect();
                if !topics.is_empty() {
                    let request = m::StopReplicaRequest::default()
                        .with_controller_id(controller)
                        .with_is_k_raft_controller(self.migration_type.is_some())
                        .with_controller_epoch(epoch)
                        .with_delete_partitions(delete)
                        .with_topic_states(
                            topics.iter().map(|topic| stop_replica_state(topic, delete)).collect(),
                        )
                        .with_topics(topics);
                    send(broker, &|epoch| request.clone().with_broker_epoch(epoch).into());
                }
            }
        }
    }
}

/// Converts a topic entry to the format used since version 3.
fn stop_replica_state(topic: &StopReplicaTopicV1, delete: bool) -> StopReplicaTopicState {
    let states = topic.partition_indexes.iter().map(|number| {
        StopReplicaPartitionState::default()
            .with_partition_index(*number)
            .with_delete_partition(delete)
    });
    StopReplicaTopicState::default()
        .with_topic_name(topic.name.clone())
        .with_partition_states(states.collect())
}

fn live_leader(
    id: BrokerId,
    live: &LiveBroker,
    config: &KafkaConfig,
) -> Option<LeaderAndIsrLiveLeader> {
    let endpoint = live.registration.endpoint(&config.inter_broker_listener)?;
    let leader = LeaderAndIsrLiveLeader::default()
        .with_broker_id(id)
        .with_host_name(endpoint.host.clone().into())
        .with_port(endpoint.port.into());
    Some(leader)
}

fn live_broker(id: BrokerId, LiveBroker { registration, .. }: &LiveBroker) -> UpdateMetadataBroker {
    let endpoints = registration.endpoints.iter().map(|endpoint| {
        let protocols = &registration.security_protocols;
        let protocol = protocols.get(&endpoint.name).unwrap_or(&endpoint.name);
        UpdateMetadataEndpoint::default()
            .with_host(endpoint.host.clone().into())
            .with_port(endpoint.port.into())
            .with_listener(endpoint.name.clone().into())
            .with_security_protocol(security_protocol(protocol))
    });
    UpdateMetadataBroker::default()
        .with_id(id)
        .with_endpoints(endpoints.collect())
        .with_rack(registration.rack.clone().map(Into::into))
}

/// `SecurityProtocol.id`
fn security_protocol(name: &str) -> i16 {
    match name {
        "SSL" => 1,
        "SASL_PLAINTEXT" => 2,
        "SASL_SSL" => 3,
        _ => 0,
    }
}
