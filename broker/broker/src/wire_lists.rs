//! Builds partition and broker lists for Kafka protocol messages. Used by both the ZooKeeper and
//! the KRaft controller.

use kafka_wire::id::{BrokerId, TopicPartition};
use kafka_wire::messages as m;
use kafka_wire::messages::list_partition_reassignments_response::{
    OngoingPartitionReassignment, OngoingTopicReassignment,
};

/// Groups values by topic. The input must be sorted by partition.
pub fn group_by_topic<T>(
    partitions: impl IntoIterator<Item = (TopicPartition, T)>,
) -> impl Iterator<Item = (m::TopicName, Vec<T>)> {
    let mut topics: Vec<(m::TopicName, Vec<T>)> = Vec::new();
    for (TopicPartition { topic, .. }, item) in partitions {
        match topics.last_mut() {
            Some((last, items)) if **last == *topic => items.push(item),
            _ => topics.push((m::TopicName(topic.to_string().into()), vec![item])),
        }
    }
    topics.into_iter()
}

/// Builds a ListPartitionReassignments response with the replicas, adding replicas and removing
/// replicas of the requested partitions.
pub fn reassignments_response(
    request: &m::ListPartitionReassignmentsRequest,
    ongoing: Vec<(TopicPartition, [&[BrokerId]; 3])>,
) -> m::ListPartitionReassignmentsResponse {
    let ongoing = ongoing.into_iter().filter(|(name, _)| {
        request.topics.as_ref().is_none_or(|topics| {
            let mut topics = topics.iter().filter(|topic| *topic.name.0 == *name.topic);
            topics.any(|topic| topic.partition_indexes.contains(&name.partition))
        })
    });
    let partitions = ongoing.map(|(name, [replicas, adding, removing])| {
        let partition = OngoingPartitionReassignment::default()
            .with_partition_index(name.partition)
            .with_replicas(replicas.to_vec())
            .with_adding_replicas(adding.to_vec())
            .with_removing_replicas(removing.to_vec());
        (name, partition)
    });
    let topics = group_by_topic(partitions).map(|(name, partitions)| {
        OngoingTopicReassignment::default().with_name(name).with_partitions(partitions)
    });
    let response = m::ListPartitionReassignmentsResponse::default().with_topics(topics.collect());
    response.with_error_message(None)
}
