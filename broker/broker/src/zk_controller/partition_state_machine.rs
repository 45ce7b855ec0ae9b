//! Elects leaders and brings partitions online (`PartitionStateMachine`): reads the states from
//! ZooKeeper, elects leaders ([`leader_election`]), writes the new states if the old ones have not
//! changed, and sends them to the brokers.
use std::sync::Arc;

use kafka_wire::error;
use kafka_wire::id::{BrokerId, LeaderEpoch, TopicPartition};
use machine::{SortedMap, SortedSet, defect, invariant};
use zookeeper::error_code;
use zookeeper::wire::client::{MultiOp, Request};

use super::controller_context::PartitionState;
use super::controller_state::{ControllerState, write_result};
use super::event_in_progress::ZkResult;
use super::leader_election::{self, ElectionResult, ElectionStrategy};
use crate::event::{BrokerContext, BrokerEvent, StateChangeReason};
use crate::zk::requests::{create, data_and_stat, get_data, set_data};
use crate::zk::znode::{self, CONTROLLER_EPOCH, TopicPartitionState};

/// Elects a leader outside the ISR only if the topic's config allows it.
pub const OFFLINE: ElectionStrategy = ElectionStrategy::Offline { unclean_allowed: false };

/// A partition with its state znode and the znode's version.
type VersionedState = (TopicPartition, TopicPartitionState, i32);

/// Reads the states of partitions (`updateLeaderAndIsrCache`).
pub fn update_leader_and_isr_cache(
    controller: &mut ControllerState,
    partitions: Vec<TopicPartition>,
) {
    controller.event.request(get_states(&partitions), move |controller, replies, _| {
        for (partition, reply) in partitions.iter().zip(replies) {
            if let Some((state, version)) = partition_state(reply) {
                controller.context.put_leadership(partition, state, version);
            }
        }
    });
}

/// Tries to elect leaders for all partitions without one, or only for those of one topic
/// (`triggerOnlinePartitionStateChange`).
pub fn trigger_online_partitions(controller: &mut ControllerState, topic: Option<&str>) {
    let mut waiting = controller.context.partitions_without_leader();
    waiting.retain(|partition| topic.is_none_or(|topic| *partition.topic == *topic));
    if !waiting.is_empty() {
        move_partitions_online(controller, waiting, OFFLINE);
    }
}

/// Initialises the leaders of new partitions, and elects leaders for the others.
pub fn move_partitions_online(
    controller: &mut ControllerState,
    partitions: Vec<TopicPartition>,
    strategy: ElectionStrategy,
) {
    let mut new = Vec::new();
    let mut others = Vec::new();
    for name in partitions {
        match controller.context.partitions.get(&name).map(|partition| partition.state) {
            Some(PartitionState::New) => new.push(name),
            Some(PartitionState::Online | PartitionState::Offline) => others.push(name),
            Some(PartitionState::NonExistent) | None => {
                election_failed(controller, name, strategy);
            }
        }
    }
    initialize_leaders(controller, &new);
    elect_leaders(controller, others, strategy);
    controller.event.then(ControllerState::send_requests);
}

/// The first live replica becomes the leader, and all live replicas form the ISR. A partition
/// without a live replica stays new (`initializeLeaderAndIsrForPartitions`).
fn initialize_leaders(controller: &mut ControllerState, partitions: &[TopicPartition]) {
    let context = &controller.context;
    let controller_epoch = controller.context.epoch;
    let initial_state = |name: &TopicPartition| {
        let online = |id: &&BrokerId| context.is_replica_online(**id, name);
        let assignment = &context.partitions.get(name)?.assignment;
        let isr: Vec<_> = assignment.iter().filter(online).copied().collect();
        let leader = *isr.first()?;
        let leader_epoch = LeaderEpoch(0);
        Some((name.clone(), TopicPartitionState { controller_epoch, leader, leader_epoch, isr }))
    };
    let states: Vec<_> = partitions.iter().filter_map(initial_state).collect();
    let topics: SortedSet<_> = states.iter().map(|(name, _)| &name.topic).collect();
    let parents = topics.into_iter().map(|topic| znode::partitions_path(topic));
    let parents = parents.chain(states.iter().map(|(name, _)| znode::partition_path(name)));
    let mut writes: Vec<_> = parents.map(|path| create(path, None)).collect();
    let parent_count = writes.len();
    writes.extend(
        states.iter().map(|(name, state)| create(znode::state_path(name), Some(state.to_json()))),
    );
    let writes = writes.into_iter().map(|operation| controller.write(operation)).collect();
    controller.event.request(writes, move |controller, replies, cx| {
        // If the state znode already exists, the partition stays new until another controller reads
        // it, as in Kafka. This happens even if the znode is our own, created by a request whose
        // reply was lost.
        for ((name, state), reply) in states.into_iter().zip(&replies[parent_count..]) {
            if let Ok(version) = write_result(reply) {
                state_written(controller, &name, &state, version, StateChangeReason::Created, cx);
                let ControllerState { request_batch, context, .. } = controller;
                context.put_partition_state(&name, PartitionState::Online);
                request_batch.add_leader_and_isr(state.isr, &name, true, context);
            } else if write_result(reply) == Err(error_code::NODE_EXISTS) {
                cx.emit(BrokerEvent::NewPartitionAbandoned { partition: name });
            }
        }
        controller.check_controller_moved(replies);
    });
}

/// `doElectLeaderForPartitions`
fn elect_leaders(
    controller: &mut ControllerState,
    partitions: Vec<TopicPartition>,
    strategy: ElectionStrategy,
) {
    controller.event.request(get_states(&partitions), move |controller, replies, _| {
        let mut states: Vec<VersionedState> = Vec::new();
        for (name, reply) in partitions.into_iter().zip(replies) {
            match partition_state(reply) {
                // Do not overwrite state that a newer controller wrote.
                Some((state, version)) if state.controller_epoch <= controller.context.epoch => {
                    states.push((name, state, version));
                }
                _ => election_failed(controller, name, strategy),
            }
        }
        if strategy == OFFLINE {
            read_unclean_election_configs(controller, states);
        } else {
            write_elected_leaders(controller, states, strategy, |_| true);
        }
    });
}

/// Reads the topic configs of partitions whose in-sync replicas are all offline, because those
/// configs may allow an unclean election.
fn read_unclean_election_configs(controller: &mut ControllerState, states: Vec<VersionedState>) {
    let context = &controller.context;
    let is_lost = |(name, state, _): &&VersionedState| {
        !state.isr.iter().any(|replica| context.is_replica_online(*replica, name))
    };
    let topics: SortedSet<Arc<str>> =
        states.iter().filter(is_lost).map(|(name, ..)| name.topic.clone()).collect();
    let requests = topics.iter().map(|topic| get_data(znode::config_path(topic), false)).collect();
    controller.event.request(requests, move |controller, replies, _| {
        let mut allowed = SortedMap::new();
        for (topic, reply) in topics.into_iter().zip(replies) {
            let config = data_and_stat(reply).and_then(|(json, _)| znode::config_from_json(json));
            if let Some(value) = config.unwrap_or_default().get("unclean.leader.election.enable") {
                allowed.insert(topic, value.trim().eq_ignore_ascii_case("true"));
            }
        }
        let default = controller.is_unclean_by_default;
        write_elected_leaders(controller, states, OFFLINE, |topic| {
            allowed.get(topic).copied().unwrap_or(default)
        });
    });
}

fn write_elected_leaders(
    controller: &mut ControllerState,
    states: Vec<VersionedState>,
    strategy: ElectionStrategy,
    is_unclean_allowed: impl Fn(&str) -> bool,
) {
    let mut writes = Vec::new();
    let mut elected = Vec::new();
    for (name, state, version) in states {
        let unclean = is_unclean_allowed(&name.topic);
        match elect_leader(controller, &name, &state.isr, strategy, unclean) {
            Some(result) => {
                assert_valid_election(controller, &name, &state.isr, &result, unclean);
                let mut next = result.next_state(&state, controller.context.epoch);
                defect!(controller.config.mechanisms, PreferredElectionKeepsEpoch => {
                    if strategy == ElectionStrategy::Preferred {
                        next.leader_epoch = state.leader_epoch;
                    }
                });
                writes.push(controller.write(set_state(&name, &next, version)));
                elected.push((name, next, result));
            }
            None => election_failed(controller, name, strategy),
        }
    }
    controller.event.request(writes, move |controller, replies, cx| {
        let mut conflicts = Vec::new();
        for ((name, state, result), reply) in elected.into_iter().zip(replies) {
            match write_result(reply) {
                Ok(version) => {
                    state_written(controller, &name, &state, version, result.reason, cx);
                    let ControllerState { request_batch, context, .. } = controller;
                    context.put_partition_state(&name, PartitionState::Online);
                    request_batch.add_leader_and_isr(result.live_replicas, &name, false, context);
                    controller.election_results.insert(name, Ok(state.leader));
                }
                Err(error_code::BAD_VERSION) => conflicts.push(name),
                Err(_) => election_failed(controller, name, strategy),
            }
        }
        if !conflicts.is_empty() {
            check_controller_epoch(controller);
            elect_leaders(controller, conflicts, strategy);
        }
    });
}

fn assert_valid_election(
    controller: &ControllerState,
    name: &TopicPartition,
    old_isr: &[BrokerId],
    result: &ElectionResult,
    is_unclean_allowed: bool,
) {
    let context = &controller.context;
    let mechanisms = &controller.config.mechanisms;
    let ElectionResult { leader, isr, reason, .. } = result;
    invariant!(
        mechanisms,
        context.partitions[name].assignment.contains(leader)
            && context.is_replica_online(*leader, name),
        "{name}: the new leader {leader} is not a live replica"
    );
    invariant!(
        mechanisms,
        isr.contains(leader),
        "{name}: the new leader {leader} is not in the ISR"
    );
    invariant!(
        mechanisms,
        isr.iter().all(|id| old_isr.contains(id))
            || (is_unclean_allowed && *reason == StateChangeReason::Unclean),
        "{name}: a clean election added a replica to the ISR"
    );
}

fn elect_leader(
    controller: &ControllerState,
    name: &TopicPartition,
    isr: &[BrokerId],
    strategy: ElectionStrategy,
    unclean: bool,
) -> Option<ElectionResult> {
    let context = &controller.context;
    let assignment = &context.partitions.get(name)?.assignment;
    let online = |id| context.is_replica_online(id, name);
    match strategy {
        ElectionStrategy::Offline { .. } => {
            defect!(controller.config.mechanisms, ElectsNoLeader => return None);
            defect!(controller.config.mechanisms, ElectsOutsideIsr => {
                let isr = assignment;
                return leader_election::elect_for_offline_partition(assignment, isr, false, online);
            });
            leader_election::elect_for_offline_partition(assignment, isr, unclean, online)
        }
        ElectionStrategy::Preferred => {
            leader_election::elect_preferred_replica(assignment, isr, online)
        }
        ElectionStrategy::Reassign => {
            leader_election::elect_for_reassignment(assignment, isr, online)
        }
        ElectionStrategy::ControlledShutdown => leader_election::elect_for_controlled_shutdown(
            assignment,
            isr,
            |id| context.is_replica_online_or_shutting_down(id, name),
            |id| context.shutting_down_brokers.contains(&id),
        ),
    }
}

fn election_failed(
    controller: &mut ControllerState,
    partition: TopicPartition,
    strategy: ElectionStrategy,
) {
    let error = match strategy {
        ElectionStrategy::Preferred => error::PREFERRED_LEADER_NOT_AVAILABLE,
        _ => error::ELIGIBLE_LEADERS_NOT_AVAILABLE,
    };
    controller.election_results.insert(partition, Err(error));
}

/// Called after a conditional write fails. Aborts the event if `/controller_epoch` has changed.
pub fn check_controller_epoch(controller: &mut ControllerState) {
    if controller.is_fenced() {
        let request = get_data(CONTROLLER_EPOCH, false);
        controller.event.request(vec![request], |controller, replies, _| {
            let version = data_and_stat(&replies[0]).map(|(_, stat)| stat.version);
            controller.controller_moved |= version != Some(controller.context.epoch_zk_version);
        });
    }
}

/// Updates the context and sends the requests after a new state was written to ZooKeeper.
pub fn state_written(
    controller: &mut ControllerState,
    partition: &TopicPartition,
    state: &TopicPartitionState,
    version: i32,
    reason: StateChangeReason,
    cx: &mut BrokerContext<'_>,
) {
    invariant!(
        controller.config.mechanisms,
        state.controller_epoch == controller.context.epoch,
        "{partition}: the controller of epoch {} wrote a state with controller epoch {}",
        controller.context.epoch,
        state.controller_epoch
    );
    cx.emit(BrokerEvent::LeaderAndIsrWritten {
        partition: partition.clone(),
        controller_epoch: state.controller_epoch,
        leader: state.leader,
        epoch: state.leader_epoch,
        isr: state.isr.as_slice().into(),
        reason,
    });
    controller.unclean_elections += u64::from(reason == StateChangeReason::Unclean);
    controller.context.put_leadership(partition, state.clone(), version);
}

pub fn get_states(partitions: &[TopicPartition]) -> Vec<Request> {
    partitions.iter().map(|partition| get_data(znode::state_path(partition), false)).collect()
}

/// The state of a partition and its znode version, from a reply.
pub fn partition_state(reply: &ZkResult) -> Option<(TopicPartitionState, i32)> {
    let (json, stat) = data_and_stat(reply)?;
    Some((TopicPartitionState::from_json(json)?, stat.version))
}

pub fn set_state(partition: &TopicPartition, state: &TopicPartitionState, version: i32) -> MultiOp {
    set_data(znode::state_path(partition), state.to_json(), version)
}
