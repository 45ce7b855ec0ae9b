//! Starts and stops replicas, and removes offline replicas from the ISRs (`ReplicaStateMachine`).

use kafka_wire::id::{BrokerId, TopicPartition};
use machine::{SortedMap, defect};
use zookeeper::error_code;

use super::controller_context::{PartitionAndReplica, ReplicaState};
use super::controller_state::{ControllerState, write_result};
use super::leader_election::remove_from_isr;
use super::partition_state_machine::{
    check_controller_epoch, get_states, partition_state, set_state, state_written,
};
use crate::event::{BrokerContext, StateChangeReason};
use crate::zk::znode::TopicPartitionState;

/// Changes the states of replicas and returns those for which the transition was valid.
pub fn transition_replicas(
    controller: &mut ControllerState,
    replicas: Vec<PartitionAndReplica>,
    next: ReplicaState,
) -> Vec<PartitionAndReplica> {
    let is_valid = |replica: &_| controller.context.transition_replica(replica, next).is_some();
    replicas.into_iter().filter(is_valid).collect()
}

/// Sends LeaderAndIsr requests to the replicas on live brokers.
pub fn move_replicas_online(
    controller: &mut ControllerState,
    replicas: &[PartitionAndReplica],
    cx: &mut BrokerContext<'_>,
) {
    let ControllerState { context, request_batch, .. } = controller;
    for replica in replicas {
        let previous = context.transition_replica(replica, ReplicaState::Online);
        // A new replica already received its role when its partition was created.
        if previous.is_some_and(|state| state != ReplicaState::New) {
            request_batch.add_leader_and_isr([replica.0], &replica.1, false, context);
        }
    }
    controller.send_requests(cx);
}

/// Stops replicas and removes them from their ISRs, broker by broker. Then updates the other
/// brokers.
pub fn move_replicas_offline(controller: &mut ControllerState, replicas: Vec<PartitionAndReplica>) {
    let mut partitions_by_broker: SortedMap<BrokerId, Vec<TopicPartition>> = SortedMap::new();
    for (broker, name) in transition_replicas(controller, replicas, ReplicaState::Offline) {
        let ControllerState { context, request_batch, .. } = controller;
        request_batch.add_stop_replica(broker, &name, false);
        let known = context.partitions.get(&name);
        if known.is_some_and(|partition| partition.leadership.is_some()) {
            partitions_by_broker.entry(broker).or_default().push(name);
        } else {
            let brokers = context.live_brokers.keys().copied();
            request_batch.add_update_metadata(brokers, [&name], context);
        }
    }
    for (broker, partitions) in partitions_by_broker {
        remove_replica_from_isr(controller, broker, partitions);
    }
    controller.event.then(ControllerState::send_requests);
}

/// `doRemoveReplicasFromIsr`
fn remove_replica_from_isr(
    controller: &mut ControllerState,
    replica: BrokerId,
    partitions: Vec<TopicPartition>,
) {
    controller.event.request(get_states(&partitions), move |controller, replies, _| {
        let epoch = controller.context.epoch;
        let mut writes = Vec::new();
        let mut states = Vec::new();
        for (name, reply) in partitions.into_iter().zip(replies) {
            let Some((state, version)) = partition_state(reply) else { continue };
            // Do not overwrite state that a newer controller wrote.
            if state.controller_epoch > epoch {
                continue;
            }
            if let Some(mut without) = remove_from_isr(&state, replica, epoch) {
                defect!(controller.config.mechanisms, EmptiesIsr => {
                    without.isr.retain(|id| *id != replica);
                });
                defect!(controller.config.mechanisms, FollowerRemovalKeepsEpoch => {
                    if without.leader == state.leader {
                        without.leader_epoch = state.leader_epoch;
                    }
                });
                writes.push(controller.write(set_state(&name, &without, version)));
                states.push((name, without));
            } else {
                let state = TopicPartitionState { controller_epoch: epoch, ..state };
                controller.context.put_leadership(&name, state, version);
                notify_other_replicas(controller, &name, replica);
            }
        }
        controller.event.request(writes, move |controller, replies, cx| {
            let mut conflicts = Vec::new();
            for ((name, state), reply) in states.into_iter().zip(replies) {
                match write_result(reply) {
                    Ok(version) => {
                        let reason = StateChangeReason::ReplicaOffline;
                        state_written(controller, &name, &state, version, reason, cx);
                        notify_other_replicas(controller, &name, replica);
                    }
                    Err(error_code::BAD_VERSION) => conflicts.push(name),
                    Err(_) => {}
                }
            }
            if !conflicts.is_empty() {
                check_controller_epoch(controller);
                remove_replica_from_isr(controller, replica, conflicts);
            }
        });
    });
}

fn notify_other_replicas(
    controller: &mut ControllerState,
    name: &TopicPartition,
    replica: BrokerId,
) {
    let ControllerState { context, request_batch, .. } = controller;
    if let Some(partition) = context.partitions.get(name)
        && !context.is_queued_for_deletion(&name.topic)
    {
        let others = partition.assignment.iter().copied().filter(|id| *id != replica);
        request_batch.add_leader_and_isr(others, name, false, context);
    }
}
