//! Moves partitions to other brokers (KIP-455, `KafkaController.onPartitionReassignment`). The old
//! replicas stay until all target replicas are in sync.
//!
//! ```text
//!                                         replicas  adding  removing  leader  ISR
//!                                         1,2                         1       1,2
//!   store the reassignment, new epoch     3,2,1     3       1         1       1,2
//!   the new replica catches up            3,2,1     3       1         1       1,2,3
//!   elect a leader among the targets      3,2,1     3       1         3       1,2,3
//!   stop and delete the old replica       3,2,1     3       1         3       2,3
//!   store the result                      3,2                         3       2,3
//! ```
//! The result is stored last, so that a new controller can continue after any step.
//!
//! Not simulated: `/admin/reassign_partitions`, which is the only way to reassign partitions in
//! Kafka 2.3; and KAFKA-9672, because cancelled replicas leave the ISR before they leave the stored
//! assignment.

use std::sync::Arc;

use kafka_wire::id::{BrokerId, TopicPartition};
use kafka_wire::messages as m;
use kafka_wire::messages::StrBytes;
use kafka_wire::{Response, error};
use m::alter_partition_reassignments_response::{
    ReassignablePartitionResponse, ReassignableTopicResponse,
};
use machine::{SortedMap, SortedSet, defect};
use zookeeper::error_code::BAD_VERSION;
use zookeeper::wire::client::MAX_REQUEST_FRAME;

use super::ControllerOutput;
use super::controller_context::{ControllerContext, PartitionState, ReplicaState};
use super::controller_state::{ControllerState, write_result};
use super::leader_election::{ElectionStrategy, next_epoch};
use super::partition_state_machine::{
    OFFLINE, check_controller_epoch, move_partitions_online, partition_state, set_state,
    state_written,
};
use super::replica_state_machine::move_replicas_offline;
use super::topic_deletion_manager::resume_deletions;
use crate::event::{BrokerContext, BrokerEvent, Reassignment, StateChangeReason};
use crate::replica::RequestId;
use crate::wire_lists::reassignments_response;
use crate::zk::requests::{data_and_stat, get_data, set_data};
use crate::zk::znode;

/// Starts, replaces or cancels reassignments (`processApiPartitionReassignment`). The response does
/// not wait until they are complete.
pub fn alter_reassignments(
    controller: &mut ControllerState,
    id: RequestId,
    request: m::AlterPartitionReassignmentsRequest,
) {
    let mut response = m::AlterPartitionReassignmentsResponse::default().with_error_message(None);
    // Each target assignment with its position in the response. If a partition is listed twice, the
    // last entry wins.
    let mut accepted = SortedMap::new();
    for topic in request.topics {
        let topic_name: Arc<str> = topic.name.as_str().into();
        let mut results = Vec::new();
        for partition in topic.partitions {
            let name = TopicPartition::new(topic_name.clone(), partition.partition_index);
            let mut result = ReassignablePartitionResponse::default()
                .with_partition_index(name.partition)
                .with_error_message(None);
            defect!(controller.config.mechanisms, IgnoresReassignmentCancellation => {
                if partition.replicas.is_none() {
                    results.push(result);
                    continue;
                }
            });
            match validate_target(&controller.context, &name, partition.replicas) {
                Ok(target)
                    if controller.config.keeps_last_in_sync_replica
                        && deletes_whole_isr(&controller.context, &name, &target) =>
                {
                    let message = "This would delete all in-sync replicas of the partition.";
                    result.error_code = error::INVALID_REPLICA_ASSIGNMENT;
                    result.error_message = Some(StrBytes::from_static_str(message));
                }
                Ok(target) => {
                    accepted.insert(name, (target, response.responses.len(), results.len()));
                }
                Err((code, message)) => {
                    result.error_code = code;
                    result.error_message = Some(StrBytes::from_static_str(message));
                }
            }
            results.push(result);
        }
        let topic = ReassignableTopicResponse::default().with_name(topic.name);
        response.responses.push(topic.with_partitions(results));
    }
    for (name, (target, ..)) in accepted.clone() {
        controller.event.then(|controller, cx| start_reassignment(controller, name, target, cx));
    }
    controller.event.then(move |controller, _| {
        for (name, (target, topic, partition)) in accepted {
            let context = &controller.context;
            // Without a state znode `updateLeaderEpoch` throws, but the reassignment is stored.
            let lacks_state = context.partitions_being_reassigned.contains_key(&name)
                && context
                    .partitions
                    .get(&name)
                    .is_some_and(|partition| partition.leadership.is_none());
            if lacks_state || target_replicas(context, &name) != target {
                let result = &mut response.responses[topic].partitions[partition];
                result.error_code = error::UNKNOWN_SERVER_ERROR;
            }
        }
        respond(controller, id, response.into());
    });
}

/// Returns a partition's target replicas, or an error code and message. If `requested` is `None`,
/// the ongoing reassignment is cancelled.
fn validate_target(
    context: &ControllerContext,
    name: &TopicPartition,
    requested: Option<Vec<BrokerId>>,
) -> Result<Vec<BrokerId>, (i16, &'static str)> {
    if !context.partitions.contains_key(name) || context.is_queued_for_deletion(&name.topic) {
        return Err((error::UNKNOWN_TOPIC_OR_PARTITION, "The partition does not exist."));
    }
    let origin = origin_replicas(context, name);
    let Some(requested) = requested else {
        let no_reassignment =
            (error::NO_REASSIGNMENT_IN_PROGRESS, "No partition reassignment is in progress.");
        return context
            .partitions_being_reassigned
            .get(name)
            .map(|_| origin)
            .ok_or(no_reassignment);
    };
    let target = requested;
    let message = if target.is_empty() {
        "Empty replica list specified in partition reassignment."
    } else if !target.iter().all(|id| origin.contains(id) || context.is_live(*id)) {
        "Replica assignment has brokers that are not alive."
    } else if target.iter().collect::<SortedSet<_>>().len() < target.len() {
        "Duplicate replica ids in partition reassignment replica list."
    } else {
        return Ok(target);
    };
    Err((error::INVALID_REPLICA_ASSIGNMENT, message))
}

/// Whether every in-sync replica was added by an ongoing reassignment, and is not in `target`.
fn deletes_whole_isr(
    context: &ControllerContext,
    name: &TopicPartition,
    target: &[BrokerId],
) -> bool {
    let origin = origin_replicas(context, name);
    let leadership = context.partitions[name].leadership.as_ref();
    leadership.is_some_and(|leadership| {
        !leadership.state.isr.iter().any(|id| origin.contains(id) || target.contains(id))
    })
}

/// `processListPartitionReassignments`
pub fn list_reassignments(
    controller: &mut ControllerState,
    id: RequestId,
    request: &m::ListPartitionReassignmentsRequest,
) {
    let context = &controller.context;
    let ongoing = context.partitions_being_reassigned.iter().map(|(name, ongoing)| {
        (name.clone(), [replicas(context, name), &ongoing.adding, &ongoing.removing])
    });
    let response = reassignments_response(request, ongoing.collect());
    respond(controller, id, response.into());
}

fn respond(controller: &mut ControllerState, id: RequestId, response: Response) {
    if controller.awaited_event.take().is_some() {
        controller.outputs.push(ControllerOutput::Response(id, response));
    }
}

/// `updateCurrentReassignment`
fn start_reassignment(
    controller: &mut ControllerState,
    name: TopicPartition,
    target: Vec<BrokerId>,
    cx: &mut BrokerContext<'_>,
) {
    let origin = origin_replicas(&controller.context, &name);
    let change =
        Reassignment { adding: without(&target, &origin), removing: without(&origin, &target) };
    let all = [&target[..], &change.removing].concat();
    cx.emit(BrokerEvent::ReassignmentStarted {
        partition: name.clone(),
        target: target.into(),
        change: Arc::new(change.clone()),
    });
    let cancelled = without(replicas(&controller.context, &name), &all);
    delete_replicas(controller, name.clone(), cancelled);
    store_assignment(controller, name, all, change, |controller, name, _| {
        maybe_complete_reassignment(controller, name, update_leader_epoch);
    });
}

/// Resumes the reassignments to these brokers, after a controller failover or when the brokers
/// start (`maybeResumeReassignments`).
pub fn resume_reassignments(
    controller: &mut ControllerState,
    is_affected: impl Fn(&BrokerId) -> bool,
) {
    let context = &controller.context;
    let names = context.partitions_being_reassigned.keys();
    let names = names.filter(|name| target_replicas(context, name).iter().any(&is_affected));
    for name in names.cloned().collect::<Vec<_>>() {
        maybe_complete_reassignment(controller, name, update_leader_epoch);
    }
}

/// Completes a reassignment if all target replicas are in sync, or if it only reorders the
/// replicas. If not, watches the ISR and calls `otherwise`.
pub fn maybe_complete_reassignment(
    controller: &mut ControllerState,
    name: TopicPartition,
    otherwise: fn(&mut ControllerState, TopicPartition),
) {
    let Some(change) = controller.context.partitions_being_reassigned.get(&name).cloned() else {
        return;
    };
    let watch = get_data(znode::state_path(&name), true);
    controller.event.request(vec![watch], move |controller, replies, _| {
let target = target_replicas(&controller.context, &name);
let mut isr = partition_state(&replies[0]).map(|(state, _)| state.isr).unwrap_or_default();
defect!(controller.config.mechanisms, CompletesReassignmentEarly => isr.clone_from(&target));
defect!(controller.config.mechanisms, NeverCompletesReassignment => isr.clear());
if without(&target, &isr).is_empty() || change == Reassignment::default() {
complete_reassignment(controller, name, target, change.removing);
        } else {
            otherwise(controller, name);
        }
    });
}

fn complete_reassignment(
    controller: &mut ControllerState,
    name: TopicPartition,
    target: Vec<BrokerId>,
    removing: Vec<BrokerId>,
) {
    let context = &mut controller.context;
    context.partitions_being_reassigned.remove(&name);
    let Some(partition) = context.partitions.get_mut(&name) else { return };
    partition.assignment.clone_from(&target);
    let leader = partition.leader();
    if leader.is_some_and(|id| target.contains(&id) && context.is_replica_online(id, &name)) {
        update_leader_epoch(controller, name.clone());
    } else {
        move_partitions_online(controller, vec![name.clone()], ElectionStrategy::Reassign);
    }
    controller.event.then(|controller, _| {
        delete_replicas(controller, name.clone(), removing);
        let change = Reassignment::default();
        store_assignment(controller, name, target, change, |controller, partition, cx| {
            controller.context.partitions_being_reassigned.remove(&partition);
            controller.send_update_metadata(std::slice::from_ref(&partition), cx);
            controller.context.topics_ineligible_for_deletion.remove(&partition.topic);
            cx.emit(BrokerEvent::ReassignmentCompleted { partition });
            resume_deletions(controller, cx);
        });
    });
}

/// Removes replicas from the ISR and deletes them (`stopRemovedReplicasOfReassignedPartition`). As
/// in Kafka, a broker that is down keeps its files.
fn delete_replicas(controller: &mut ControllerState, name: TopicPartition, ids: Vec<BrokerId>) {
    let Some(partition) = controller.context.partitions.get_mut(&name) else { return };
    partition.assignment.retain(|id| !ids.contains(id));
    let loses_leader = partition.leader().is_some_and(|leader| ids.contains(&leader));
    let removed: Vec<_> = ids.iter().map(|id| (*id, name.clone())).collect();
    move_replicas_offline(controller, removed.clone());
    if !ids.is_empty() && controller.context.partitions_being_reassigned.contains_key(&name) {
        // Until its next epoch, the leader may still add a cancelled replica to the ISR.
        update_leader_epoch(controller, name.clone());
        controller.event.then(|controller, _| move_replicas_offline(controller, removed));
    }
    controller.event.then(move |controller, cx| {
        let Some(partition) = controller.context.partitions.get_mut(&name) else { return };
        for id in ids {
            partition.replicas.remove(&id);
            defect!(cx, OnlyStopsRemovedReplicas => {
                controller.request_batch.add_stop_replica(id, &name, false);
                continue;
            });
            controller.request_batch.add_stop_replica(id, &name, true);
        }
        controller.send_requests(cx);
        if loses_leader {
            controller.context.put_partition_state(&name, PartitionState::Offline);
            move_partitions_online(controller, vec![name], OFFLINE);
        }
    });
}

/// Updates one partition in its topic's znode, and then in the context. Calls `then` on success.
fn store_assignment(
    controller: &mut ControllerState,
    name: TopicPartition,
    replicas: Vec<BrokerId>,
    change: Reassignment,
    then: fn(&mut ControllerState, TopicPartition, &mut BrokerContext<'_>),
) {
    let path = znode::topic_path(&name.topic);
    controller.event.request(vec![get_data(path.clone(), false)], move |controller, replies, _| {
        let Some((json, stat)) = data_and_stat(&replies[0]) else { return };
        let Some(mut partitions) = znode::topic_from_json(json) else { return };
        let mut ongoing = znode::reassignments_from_json(json);
        partitions.insert(name.partition, replicas.clone());
        ongoing.insert(name.partition, change.clone());
        let id = znode::topic_id_from_json(json);
        let json =
            znode::reassigning_topic_json(id, &partitions, &ongoing, controller.config.release);
        // The request is too large, so ZooKeeper would close the connection on every attempt.
        if json.len() + 1024 >= MAX_REQUEST_FRAME {
            return;
        }
        let write = controller.write(set_data(path, json, stat.version));
        controller.event.request(vec![write], move |controller, replies, cx| {
            match (write_result(&replies[0]), controller.context.partitions.get_mut(&name)) {
                (Ok(_), Some(partition)) => {
                    for id in &replicas {
                        partition.replicas.entry(*id).or_insert(ReplicaState::Online);
                    }
                    partition.assignment = replicas;
                    controller.context.partitions_being_reassigned.insert(name.clone(), change);
                    then(controller, name, cx);
                }
                (Err(BAD_VERSION), _) => {
                    check_controller_epoch(controller);
                    store_assignment(controller, name, replicas, change, then);
                }
                _ => {}
            }
        });
    });
}

/// Sends the new replica set to all replicas, which accept it only with a new leader epoch
/// (`updateLeaderEpochAndSendRequest`).
fn update_leader_epoch(controller: &mut ControllerState, name: TopicPartition) {
    let read = get_data(znode::state_path(&name), false);
    controller.event.request(vec![read], |controller, replies, _| {
        let Some((mut state, version)) = partition_state(&replies[0]) else { return };
        if state.controller_epoch > controller.context.epoch {
            return;
        }
        state.controller_epoch = controller.context.epoch;
        state.leader_epoch = next_epoch(state.leader_epoch);
        let write = controller.write(set_state(&name, &state, version));
        controller.event.request(vec![write], move |controller, replies, cx| {
            let Ok(version) = write_result(&replies[0]) else {
                if write_result(&replies[0]) == Err(BAD_VERSION) {
                    check_controller_epoch(controller);
                    update_leader_epoch(controller, name);
                }
                return;
            };
            state_written(controller, &name, &state, version, StateChangeReason::Reassignment, cx);
            let ControllerState { context, request_batch, .. } = controller;
            let origin = origin_replicas(context, &name);
            let adding = without(replicas(context, &name), &origin);
            request_batch.add_leader_and_isr(origin, &name, false, context);
            request_batch.add_leader_and_isr(adding, &name, true, context);
            controller.send_requests(cx);
        });
    });
}

fn replicas<'a>(context: &'a ControllerContext, name: &TopicPartition) -> &'a [BrokerId] {
    context.partitions.get(name).map_or(&[], |partition| &partition.assignment)
}

/// The replicas before the reassignment in progress, though not always in their old order.
fn origin_replicas(context: &ControllerContext, name: &TopicPartition) -> Vec<BrokerId> {
    let ongoing = context.partitions_being_reassigned.get(name);
    without(replicas(context, name), ongoing.map_or(&[], |reassignment| &reassignment.adding))
}

fn target_replicas(context: &ControllerContext, name: &TopicPartition) -> Vec<BrokerId> {
    let ongoing = context.partitions_being_reassigned.get(name);
    without(replicas(context, name), ongoing.map_or(&[], |reassignment| &reassignment.removing))
}

fn without(these: &[BrokerId], those: &[BrokerId]) -> Vec<BrokerId> {
    these.iter().copied().filter(|id| !those.contains(id)).collect()
}
