//! Handles new topics, new partitions and changed ISRs (`KafkaController.processTopicChange`,
//! `processPartitionModifications`, `onNewPartitionCreation`, `processIsrChangeNotification`).
//! Topic deletion is in [`super::topic_deletion_manager`].
use std::sync::Arc;

use kafka_wire::id::{BrokerId, TopicPartition};
use machine::{SortedSet, defect};
use serde::Deserialize;

use super::controller_state::ControllerState;
use super::partition_state_machine::{
    OFFLINE, move_partitions_online, update_leader_and_isr_cache,
};
use super::replica_state_machine::move_replicas_online;
use crate::zk::requests::{children, data_and_stat, delete, get_children2, get_data};
use crate::zk::znode::{
    ISR_CHANGE_NOTIFICATION, LOG_DIR_EVENT_NOTIFICATION, TOPICS, partition_iteration_order,
    partitions_from_json, reassignments_from_json, topic_from_json, topic_id_from_json, topic_path,
};

/// Reads the list of topics and the partitions of new topics, then passes the new partitions to the
/// continuation.
pub fn read_topics(
    controller: &mut ControllerState,
    then: impl FnOnce(&mut ControllerState, Vec<TopicPartition>) + Send + 'static,
) {
    let list = get_children2(TOPICS, true);
    controller.event.request(vec![list], |controller, replies, _| {
        let found: SortedSet<_> = children(&replies[0]).into_iter().collect();
        let known = &controller.context.topics;
        let new = found.difference(known).cloned().collect();
        for topic in &known.difference(&found).cloned().collect::<Vec<_>>() {
            controller.context.remove_topic(topic);
        }
        controller.context.topics = found;
        read_partitions(controller, new, then);
    });
}

/// Reads the assignments of topics, then passes the new partitions to the continuation.
pub fn read_partitions(
    controller: &mut ControllerState,
    topics: Vec<Arc<str>>,
    then: impl FnOnce(&mut ControllerState, Vec<TopicPartition>) + Send + 'static,
) {
    let requests = topics.iter().map(|topic| get_data(topic_path(topic), true)).collect();
    controller.event.request(requests, move |controller, replies, _| {
        let mut new = Vec::new();
        for (topic, reply) in topics.iter().zip(replies) {
            let Some((json, _)) = data_and_stat(reply) else { continue };
            let Some(assignment) = topic_from_json(json) else { continue };
            // Partitions added to a topic while it is being deleted are never created.
            if controller.context.is_queued_for_deletion(topic) {
                continue;
            }
            controller.context.topic_ids.insert(topic.clone(), topic_id_from_json(json));
            let mut ongoing = reassignments_from_json(json);
            let order = partition_iteration_order(topic, &assignment);
            for (number, replicas) in order.iter().filter_map(|id| assignment.get_key_value(id)) {
                let partition = TopicPartition::new(topic.clone(), *number);
                if controller.context.add_partition(&partition, replicas) {
                    let reassignment = ongoing
                        .remove(number)
                        .map(|reassignment| (partition.clone(), reassignment));
                    controller.context.partitions_being_reassigned.extend(reassignment);
                    new.push(partition);
                }
            }
        }
        then(controller, new);
    });
}

/// Brings new partitions online, then their replicas.
pub fn on_new_partition_creation(
    controller: &mut ControllerState,
    partitions: Vec<TopicPartition>,
) {
    if partitions.is_empty() {
        return;
    }
    let known = &controller.context.partitions;
    let replicas_of = |name: &TopicPartition| {
        let assignment = known.get(name).map(|partition| &partition.assignment[..]);
        let replicas = assignment.unwrap_or_default().iter();
        replicas.map(|broker| (*broker, name.clone())).collect::<Vec<_>>()
    };
    let replicas: Vec<_> = partitions.iter().flat_map(replicas_of).collect();
    move_partitions_online(controller, partitions, OFFLINE);
    controller.event.then(move |controller, cx| move_replicas_online(controller, &replicas, cx));
}

/// Handles ISR changes made by leaders: reads the new states and sends them to all brokers.
pub fn process_isr_change_notifications(controller: &mut ControllerState) {
    read_notifications(controller, ISR_CHANGE_NOTIFICATION, |controller, notifications| {
        let partitions = notifications.iter().filter_map(|json| partitions_from_json(json));
        let partitions = known_partitions(controller, partitions.flatten());
        if !partitions.is_empty() {
            update_leader_and_isr_cache(controller, partitions.clone());
            controller.event.then(move |controller, cx| {
                defect!(cx, KeepsIsrChangesFromBrokers => return);
                controller.send_update_metadata(&partitions, cx);
            });
        }
    });
}

/// Handles log directory failures. Sends LeaderAndIsr for all replicas on the affected brokers,
/// because the responses report which replicas are offline.
pub fn process_log_dir_event_notifications(controller: &mut ControllerState) {
    /// `{"version":1,"broker":1,"event":1}`
    #[derive(Deserialize)]
    struct LogDirEvent {
        broker: BrokerId,
    }
    read_notifications(controller, LOG_DIR_EVENT_NOTIFICATION, |controller, notifications| {
        let events = notifications.iter().filter_map(|json| serde_json::from_slice(json).ok());
        let brokers = events.map(|LogDirEvent { broker }| broker).collect();
        controller.event.then(move |controller, cx| {
            let replicas = controller.context.replicas_on_brokers(&brokers);
            move_replicas_online(controller, &replicas, cx);
        });
    });
}

/// Reads, handles and deletes the notifications below a znode.
fn read_notifications(
    controller: &mut ControllerState,
    parent: &'static str,
    handle: impl FnOnce(&mut ControllerState, Vec<Vec<u8>>) + Send + 'static,
) {
    let list = get_children2(parent, true);
    controller.event.request(vec![list], move |controller, replies, _| {
        let names = children(&replies[0]);
        if names.is_empty() {
            return;
        }
        let paths: Vec<String> = names.iter().map(|name| format!("{parent}/{name}")).collect();
        let requests = paths.iter().map(|path| get_data(path.as_str(), false)).collect();
        controller.event.request(requests, move |controller, replies, _| {
            let data = replies.iter().filter_map(data_and_stat).map(|(json, _)| json.to_vec());
            handle(controller, data.collect());
            controller.event.then(|controller, _| {
                controller.write_all(paths.into_iter().map(delete));
            });
        });
    });
}

/// The partitions that exist in the controller's context, sorted and without duplicates.
pub fn known_partitions(
    controller: &ControllerState,
    partitions: impl Iterator<Item = TopicPartition>,
) -> Vec<TopicPartition> {
    let partitions: SortedSet<_> = partitions.collect();
    let is_known = |name: &_| controller.context.partitions.contains_key(name);
    partitions.into_iter().filter(is_known).collect()
}
