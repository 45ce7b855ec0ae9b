//! Deletes topics in the background as soon as all brokers that host their replicas are online
//! (`TopicDeletionManager`).
//!
//! ```text
//! /admin/delete_topics/T ─► partitions NonExistent (leader -2) ─► replicas offline
//!                                           ▲                           ▼
//!    a replica could not be deleted: wait for its broker ◄── StopReplica(delete)
//!                                                                       ▼
//!                                                     all deleted: delete the znodes
//! ```
use std::sync::Arc;

use kafka_wire::error;
use kafka_wire::id::{BrokerId, TopicPartition};
use kafka_wire::messages as m;
use machine::{SortedSet, defect};

use super::controller_context::{PartitionAndReplica, PartitionState, ReplicaState};
use super::controller_state::ControllerState;
use super::replica_state_machine::{move_replicas_offline, transition_replicas};
use crate::event::BrokerContext;
use crate::zk::requests::{children, delete, get_children2};
use crate::zk::znode::{self, DELETE_TOPICS};

/// Reads the topics to be deleted. Requests for unknown topics are removed. If deletion is
/// disabled, all requests are removed.
pub fn process_topic_deletion(controller: &mut ControllerState, is_failover: bool) {
    let request = get_children2(DELETE_TOPICS, true);
    controller.event.request(vec![request], move |controller, replies, _| {
        let ControllerState { context, config, .. } = controller;
        let is_valid = |topic: &Arc<str>| context.topics.contains(topic) && config.delete_topics;
        let (wanted, invalid): (Vec<_>, Vec<_>) =
            children(&replies[0]).into_iter().partition(is_valid);
        let is_incomplete = |topic: &&Arc<str>| {
            context.partitions_for_topic(topic).any(|(name, partition)| {
                partition.assignment.iter().any(|id| !context.is_replica_online(*id, name))
            })
        };
        if is_failover {
            let incomplete: Vec<_> = wanted.iter().filter(is_incomplete).cloned().collect();
            context.topics_ineligible_for_deletion.extend(incomplete);
        }
        let is_any_wanted = !wanted.is_empty();
        context.topics_to_be_deleted.extend(wanted);
        controller.write_all(invalid.iter().map(|topic| delete(znode::delete_path(topic))));
        if is_any_wanted && !is_failover {
            controller.event.then(resume_deletions);
        }
    });
}

/// Completes, retries or starts deletions, where possible. Reassignments are completed first.
pub fn resume_deletions(controller: &mut ControllerState, _: &mut BrokerContext<'_>) {
    let context = &controller.context;
    let mut complete = Vec::new();
    let mut retry = Vec::new();
    let mut begin = Vec::new();
    for topic in &context.topics_to_be_deleted {
        if context.partitions_being_reassigned.keys().any(|name| name.topic == *topic) {
            continue;
        }
        let partitions = context.partitions_for_topic(topic);
        let mut states: SortedSet<_> =
            partitions.flat_map(|(_, partition)| partition.replicas.values().copied()).collect();
        defect!(controller.config.mechanisms, DeletesTopicWithoutOfflineReplicas => {
            states.remove(&ReplicaState::DeletionIneligible);
        });
        if states.iter().all(|state| *state == ReplicaState::DeletionSuccessful) {
            complete.push(topic.clone());
        } else if !states.contains(&ReplicaState::DeletionStarted) {
            if states.contains(&ReplicaState::DeletionIneligible) {
                retry.push(topic.clone());
            }
            if !context.topics_ineligible_for_deletion.contains(topic) {
                begin.push(topic.clone());
            }
        }
    }
    for topic in complete {
        complete_deletion(controller, topic);
    }
    if !retry.is_empty() {
        controller.event.then(move |controller, _| {
            let is_ineligible = |state| state == ReplicaState::DeletionIneligible;
            let failed = controller.context.replicas_in_state(&retry, is_ineligible);
            move_replicas_offline(controller, failed);
        });
    }
    if !begin.is_empty() {
        controller.event.then(move |controller, cx| start_deletion(controller, &begin, cx));
    }
}

/// `onTopicDeletion`
fn start_deletion(
    controller: &mut ControllerState,
    topics: &[Arc<str>],
    cx: &mut BrokerContext<'_>,
) {
    let context = &mut controller.context;
    let partitions = topics.iter().flat_map(|topic| context.partitions_for_topic(topic));
    let mut partitions: Vec<_> = partitions.map(|(name, _)| name.clone()).collect();
    for partition in &partitions {
        context.put_partition_state(partition, PartitionState::NonExistent);
    }
    defect!(cx, KeepsDeletedTopicsInMetadata => partitions.clear());
    controller.send_update_metadata(&partitions, cx);

    let context = &controller.context;
    let is_pending = |state| state != ReplicaState::DeletionSuccessful;
    let (online, offline): (Vec<_>, Vec<_>) = context
        .replicas_in_state(topics, is_pending)
        .into_iter()
        .partition(|(broker, name)| context.is_replica_online(*broker, name));
    let waiting: Vec<_> = offline.iter().map(|(_, partition)| partition.topic.clone()).collect();
    transition_replicas(controller, offline, ReplicaState::DeletionIneligible);
    move_replicas_offline(controller, online.clone());
    controller.event.then(move |controller, cx| {
        let started = transition_replicas(controller, online, ReplicaState::DeletionStarted);
        for (broker, partition) in started {
            controller.request_batch.add_stop_replica(broker, &partition, true);
        }
        controller.send_requests(cx);
        controller.context.topics_ineligible_for_deletion.extend(waiting);
    });
}

/// Handles failed replica deletions. Deletion of their topics is put on hold until a broker comes
/// back online.
pub fn fail_replica_deletion(controller: &mut ControllerState, replicas: Vec<PartitionAndReplica>) {
    let topics = replicas.iter().map(|(_, partition)| partition.topic.clone());
    let topics: Vec<_> =
        topics.filter(|topic| controller.context.is_queued_for_deletion(topic)).collect();
    transition_replicas(controller, replicas, ReplicaState::DeletionIneligible);
    controller.context.topics_ineligible_for_deletion.extend(topics);
    controller.event.then(resume_deletions);
}

/// Deletes the znodes of a topic: its partitions, the topic, its config, and finally the deletion
/// request.
fn complete_deletion(controller: &mut ControllerState, topic: Arc<str>) {
    let partitions = get_children2(znode::partitions_path(&topic), false);
    controller.event.request(vec![partitions], move |controller, replies, _| {
        let root = znode::topic_path(&topic);
        let mut paths: Vec<Arc<str>> = Vec::new();
        for number in children(&replies[0]) {
            paths.push(format!("{root}/partitions/{number}/state").into());
            paths.push(format!("{root}/partitions/{number}").into());
        }
        if replies[0].is_ok() {
            paths.push(znode::partitions_path(&topic));
        }
        paths.push(root);
        paths.push(znode::config_path(&topic));
        defect!(controller.config.mechanisms, LeavesTopicConfig => paths.pop());
        paths.push(znode::delete_path(&topic));
        controller.write_all(paths.into_iter().map(delete));
        controller.event.then(move |controller, _| controller.context.remove_topic(&topic));
    });
}

/// Handles the result of deleting replicas on a broker.
pub fn process_stop_replica_response(
    controller: &mut ControllerState,
    broker: BrokerId,
    response: &m::StopReplicaResponse,
) {
    let mut deleted = Vec::new();
    let mut failed = Vec::new();
    for partition in &response.partition_errors {
        let name = TopicPartition::new(partition.topic_name.as_str(), partition.partition_index);
        if controller.context.is_queued_for_deletion(&name.topic) {
            match (response.error_code, partition.error_code) {
                (error::NONE, error::NONE) => deleted.push((broker, name)),
                _ => failed.push((broker, name)),
            }
        }
    }
    let is_any_deleted = !deleted.is_empty();
    transition_replicas(controller, deleted, ReplicaState::DeletionSuccessful);
    if !failed.is_empty() {
        fail_replica_deletion(controller, failed);
    }
    if is_any_deleted {
        controller.event.then(resume_deletions);
    }
}
