//! The LeaderAndIsr and StopReplica control requests, and the epochs that fence stale requests.

use std::collections::VecDeque;
use std::sync::Arc;

use kafka_wire::id::{BrokerEpoch, BrokerId, ControllerEpoch, LeaderEpoch, TopicPartition, Uuid};
use kafka_wire::messages as m;
use kafka_wire::messages::leader_and_isr_request::LeaderAndIsrPartitionState;
use kafka_wire::messages::leader_and_isr_response::{
    LeaderAndIsrPartitionError, LeaderAndIsrTopicError,
};
use kafka_wire::messages::stop_replica_response::StopReplicaPartitionError;
use kafka_wire::{Response, error};
use machine::{SortedMap, defect};

use super::{ReplicaEvent, RequestId};
use crate::config::TopicConfig;
use crate::event::{BrokerContext, BrokerEvent, ControlRejection};
use crate::mechanism::{BrokerEpochCheck, Mechanisms};

/// The leader and ISR of a partition, as decided by a controller.
#[derive(Clone, Debug)]
pub struct LeaderAndIsrPartition {
    /// `ZERO` before Kafka 2.8.
    pub topic_id: Uuid,
    pub controller_epoch: ControllerEpoch,
    pub leader: BrokerId,
    pub leader_epoch: LeaderEpoch,
    pub isr: Vec<BrokerId>,
    pub partition_epoch: i32,
    pub replicas: Vec<BrokerId>,
    /// The number of replicas, without those that a reassignment is adding.
    pub replication_factor: usize,
    /// Whether the replica keeps its role if the new leader is not in the metadata cache.
    pub needs_live_leader: bool,
    /// Whether a transaction coordinator reloads its partition when it remains leader in a new
    /// epoch (`BrokerMetadataPublisher.updateCoordinator`).
    pub reloads_transactions: bool,
}

impl LeaderAndIsrPartition {
    fn new(topic_id: Uuid, state: LeaderAndIsrPartitionState) -> Self {
        Self {
            controller_epoch: ControllerEpoch(state.controller_epoch),
            leader: state.leader,
            leader_epoch: LeaderEpoch(state.leader_epoch),
            isr: state.isr,
            partition_epoch: state.partition_epoch,
            replication_factor: state.replicas.len().saturating_sub(state.adding_replicas.len()),
            replicas: state.replicas,
            topic_id,
            needs_live_leader: true,
            reloads_transactions: false,
        }
    }
}

/// The action that a control request specifies for one partition.
#[derive(Debug)]
pub enum PartitionCommand {
    /// The topic config is used for a new log.
    LeaderAndIsr(LeaderAndIsrPartition, Arc<TopicConfig>),
    StopReplica {
        delete: bool,
    },
}

/// A control request's sender, and the broker epoch that the request is addressed to.
#[derive(Clone, Copy, Debug)]
pub(super) struct ControlRequestHeader {
    api: &'static str,
    controller: BrokerId,
    controller_epoch: ControllerEpoch,
    broker_epoch: BrokerEpoch,
    /// Whether the request comes from a KRaft controller during a migration.
    is_from_quorum: bool,
}

impl ControlRequestHeader {
    pub fn new(
        api: &'static str,
        controller: BrokerId,
        controller_epoch: i32,
        epoch: i64,
        is_from_quorum: bool,
    ) -> Self {
        Self {
            api,
            controller,
            controller_epoch: ControllerEpoch(controller_epoch),
            broker_epoch: BrokerEpoch(epoch),
            is_from_quorum,
        }
    }

    pub fn report_applied(&self, cx: &mut BrokerContext<'_>) {
        let Self { api, controller, controller_epoch, broker_epoch, .. } = *self;
        cx.emit(BrokerEvent::ControlRequestApplied {
            controller,
            controller_epoch,
            broker_epoch,
            api,
        });
    }
}

/// A control request in progress.
#[derive(Debug)]
pub(super) struct ControlRequest {
    /// `None` for commands that need neither an epoch check nor a response.
    pub sender: Option<(RequestId, ControlRequestHeader)>,
    /// Only set if the response identifies topics by id.
    topic_ids: Option<SortedMap<m::TopicName, Uuid>>,
    pub epochs_checked: bool,
    pub remaining: VecDeque<(m::TopicName, i32, PartitionCommand)>,
    /// The results of the processed partitions, in order.
    pub partition_errors: Vec<(m::TopicName, i32, i16)>,
}

impl ControlRequest {
    fn new(
        sender: Option<(RequestId, ControlRequestHeader)>,
        commands: impl Iterator<Item = (m::TopicName, i32, PartitionCommand)>,
    ) -> Self {
        let remaining = commands.collect();
        Self {
            sender,
            topic_ids: None,
            epochs_checked: false,
            remaining,
            partition_errors: Vec::new(),
        }
    }

    pub fn from_commands(commands: Vec<(TopicPartition, PartitionCommand)>) -> Self {
        let commands = commands.into_iter().map(|(name, command)| {
            (m::TopicName(name.topic.to_string().into()), name.partition, command)
        });
        Self::new(None, commands)
    }

    pub fn leader_and_isr(
        id: RequestId,
        request: m::LeaderAndIsrRequest,
        version: i16,
        topic_config: &dyn Fn(&str) -> TopicConfig,
    ) -> Self {
        let controller = request.controller_id;
        let epoch = request.controller_epoch;
        let header = ControlRequestHeader::new(
            "LeaderAndIsr",
            controller,
            epoch,
            request.broker_epoch,
            request.is_k_raft_controller,
        );
        let ids =
            request.topic_states.iter().map(|topic| (topic.topic_name.clone(), topic.topic_id));
        let ids: SortedMap<_, Uuid> = ids.collect();
        let ungrouped = request.ungrouped_partition_states.into_iter();
        let ungrouped = ungrouped.map(|state| (state.topic_name.clone(), state));
        let grouped = request.topic_states.into_iter().flat_map(|topic| {
            let states = topic.partition_states.into_iter();
            states.map(move |state| (topic.topic_name.clone(), state))
        });
        let mut configs = SortedMap::new();
        let commands = ungrouped.chain(grouped).map(|(topic, state)| {
            let new_config = || Arc::new(topic_config(&topic));
            let config = Arc::clone(configs.entry(topic.0.clone()).or_insert_with(new_config));
            let number = state.partition_index;
            let id = ids.get(&topic).copied().unwrap_or_default();
            let decision = LeaderAndIsrPartition::new(id, state);
            (topic, number, PartitionCommand::LeaderAndIsr(decision, config))
        });
        let request = Self::new(Some((id, header)), commands);
        Self { topic_ids: (version >= 5).then_some(ids), ..request }
    }

    pub fn stop_replica(id: RequestId, request: m::StopReplicaRequest) -> Self {
        let controller = request.controller_id;
        let epoch = request.controller_epoch;
        let header = ControlRequestHeader::new(
            "StopReplica",
            controller,
            epoch,
            request.broker_epoch,
            request.is_k_raft_controller,
        );
        let delete = request.delete_partitions;
        let ungrouped = request.ungrouped_partitions.into_iter();
        let ungrouped = ungrouped.map(|stop| (stop.topic_name, stop.partition_index, delete));
        // Up to version 2, there is a list of partition numbers; since version 3, each partition
        // has its own `delete_partition`.
        let by_number = request.topics.into_iter().flat_map(|topic| {
            let numbers = topic.partition_indexes.into_iter();
            numbers.map(move |number| (topic.name.clone(), number, delete))
        });
        let by_state = request.topic_states.into_iter().flat_map(|topic| {
            let states = topic.partition_states.into_iter();
            states.map(move |partition| {
                (topic.topic_name.clone(), partition.partition_index, partition.delete_partition)
            })
        });
        let stopped = ungrouped.chain(by_number).chain(by_state);
        let commands = stopped.map(|(topic, number, delete)| {
            (topic, number, PartitionCommand::StopReplica { delete })
        });
        Self::new(Some((id, header)), commands)
    }

    /// Removes partitions with stale epochs and partitions that are not assigned to this broker.
    /// Moves the partitions that this broker leads to the front
    /// (`ReplicaManager.becomeLeaderOrFollower`).
    pub fn filter_and_sort(
        &mut self,
        own_id: BrokerId,
        current_epoch: impl Fn(&str, i32) -> LeaderEpoch,
        matches_topic_id: impl Fn(&str, i32, Uuid) -> bool,
    ) {
        // A KRaft controller also sends ISR changes within the same leader epoch.
        let accepts_same_epoch = self.sender.is_some_and(|(_, header)| header.is_from_quorum);
        let errors = &mut self.partition_errors;
        self.remaining.retain(|(topic, partition, command)| {
            let PartitionCommand::LeaderAndIsr(decision, _) = command else { return true };
            let order = decision.leader_epoch.cmp(&current_epoch(topic, *partition));
            let code = if !matches_topic_id(topic, *partition, decision.topic_id) {
                error::INCONSISTENT_TOPIC_ID
            } else if order.is_lt() || order.is_eq() && !accepts_same_epoch {
                error::STALE_CONTROLLER_EPOCH
            } else if !decision.replicas.contains(&own_id) {
                error::UNKNOWN_TOPIC_OR_PARTITION
            } else {
                return true;
            };
            errors.push((topic.clone(), *partition, code));
            false
        });
        self.remaining.make_contiguous().sort_by_key(|(_, _, command)| match command {
            PartitionCommand::LeaderAndIsr(decision, _) => decision.leader != own_id,
            PartitionCommand::StopReplica { .. } => false,
        });
    }

    pub fn into_response(self, code: i16) -> Option<ReplicaEvent> {
        let (id, header) = self.sender?;
        let errors = self.partition_errors.into_iter();
        let response = if header.api == "LeaderAndIsr" {
            let errors = errors.map(|(topic, partition, code)| {
                LeaderAndIsrPartitionError::default()
                    .with_topic_name(topic)
                    .with_partition_index(partition)
                    .with_error_code(code)
            });
            let body = m::LeaderAndIsrResponse::default().with_error_code(code);
            Response::LeaderAndIsr(match self.topic_ids {
                None => body.with_partition_errors(errors.collect()),
                Some(ids) => {
                    let mut topics: SortedMap<Uuid, Vec<_>> = SortedMap::new();
                    for error in errors {
                        topics.entry(ids[&error.topic_name]).or_default().push(error);
                    }
                    let topics = topics.into_iter().map(|(id, errors)| {
                        LeaderAndIsrTopicError::default()
                            .with_topic_id(id)
                            .with_partition_errors(errors)
                    });
                    body.with_topics(topics.collect())
                }
            })
        } else {
            let errors = errors.map(|(topic, partition, code)| {
                StopReplicaPartitionError::default()
                    .with_topic_name(topic)
                    .with_partition_index(partition)
                    .with_error_code(code)
            });
            let body = m::StopReplicaResponse::default().with_error_code(code);
            Response::StopReplica(body.with_partition_errors(errors.collect()))
        };
        Some(ReplicaEvent::Response(id, response))
    }
}

/// The epochs with which a broker fences stale control requests.
#[derive(Debug)]
pub(super) struct ControlRequestFence {
    /// This broker's current broker epoch.
    pub broker_epoch: BrokerEpoch,
    /// During a migration, the broker epoch of the KRaft registration.
    pub migration_epoch: BrokerEpoch,
    /// Whether `migration_epoch` is in effect (`ZkBrokerEpochManager`).
    pub has_quorum_controller: bool,
    /// The epoch of the latest controller whose requests were applied.
    pub controller_epoch: ControllerEpoch,
}

impl ControlRequestFence {
    /// The broker epoch under which the current controller knows this broker.
    pub fn current_epoch(&self) -> BrokerEpoch {
        self.epoch_for(self.has_quorum_controller)
    }

    fn epoch_for(&self, is_quorum: bool) -> BrokerEpoch {
        if is_quorum { self.migration_epoch } else { self.broker_epoch }
    }

    /// Checks that a request is addressed to the current broker epoch and comes from the latest
    /// controller. Returns an error code otherwise.
    pub fn check(
        &mut self,
        request: &ControlRequestHeader,
        mechanisms: &Mechanisms,
        cx: &mut BrokerContext<'_>,
    ) -> Result<(), i16> {
        let ControlRequestHeader {
            api,
            controller,
            controller_epoch,
            broker_epoch,
            is_from_quorum,
        } = *request;
        let own = self.epoch_for(is_from_quorum);
        let is_known = broker_epoch != BrokerEpoch::UNKNOWN;
        let is_older = is_known && broker_epoch < own;
        let is_newer = is_known && broker_epoch > own;
        let mut is_deposed = controller_epoch < self.controller_epoch;
        defect!(cx, AcceptsStaleControllerEpoch => is_deposed = false);
        let (reason, code) = match mechanisms.broker_epoch {
            BrokerEpochCheck::RejectsNewer if is_newer => {
                (ControlRejection::NewerBrokerEpoch, error::UNKNOWN_SERVER_ERROR)
            }
            BrokerEpochCheck::On | BrokerEpochCheck::RejectsNewer if is_older => {
                (ControlRejection::StaleBrokerEpoch, error::STALE_BROKER_EPOCH)
            }
            _ if is_deposed => {
                (ControlRejection::StaleControllerEpoch, error::STALE_CONTROLLER_EPOCH)
            }
            _ => {
                self.controller_epoch = self.controller_epoch.max(controller_epoch);
                return Ok(());
            }
        };
        cx.emit(BrokerEvent::ControlRequestRejected { controller, controller_epoch, reason, api });
        Err(code)
    }
}
