//! Reads the offsets in OffsetCommit, TxnOffsetCommit and OffsetFetch messages of any version.

use std::sync::Arc;

use kafka_client::event::OffsetCommit;
use kafka_proxy::frames::TopicNames;
use kafka_wire::id::{Offset, TopicPartition};
use kafka_wire::{Request, error, messages as m};

/// Returns `None` for a request that commits no offsets.
pub fn commit_of(request: &Request, names: &TopicNames) -> Option<OffsetCommit> {
    // The two requests have the same fields, but different types.
    macro_rules! read {
        ($body:ident) => {{
            let mut offsets = Vec::new();
            for topic in &$body.topics {
                let name = names.resolve(&topic.name, topic.topic_id);
                for entry in &topic.partitions {
                    let partition = TopicPartition::new(name, entry.partition_index);
                    offsets.push((partition, Offset(entry.committed_offset)));
                }
            }
            Some(OffsetCommit {
                group: $body.group_id.as_str().into(),
                generation: $body.generation_id_or_member_epoch,
                is_transactional: matches!(request, Request::TxnOffsetCommit(_)),
                offsets,
            })
        }};
    }
    match request {
        Request::OffsetCommit(body) => read!(body),
        Request::TxnOffsetCommit(body) => read!(body),
        _ => None,
    }
}

/// The offsets that a response returns without an error, each with its group.
pub fn fetched(
    request: &m::OffsetFetchRequest,
    response: &m::OffsetFetchResponse,
    names: &TopicNames,
) -> Vec<(Arc<str>, TopicPartition, Offset)> {
    let mut found = Vec::new();
    let mut add = |group: &str, topic: &str, number, offset| {
        found.push((group.into(), TopicPartition::new(topic, number), Offset(offset)));
    };
    for topic in response.topics.iter().filter(|_| response.error_code == error::NONE) {
        for entry in topic.partitions.iter().filter(|entry| entry.error_code == error::NONE) {
            add(&request.group_id, &topic.name, entry.partition_index, entry.committed_offset);
        }
    }
    for group in response.groups.iter().filter(|group| group.error_code == error::NONE) {
        for topic in &group.topics {
            let name = names.resolve(&topic.name, topic.topic_id);
            for entry in topic.partitions.iter().filter(|entry| entry.error_code == error::NONE) {
                add(&group.group_id, name, entry.partition_index, entry.committed_offset);
            }
        }
    }
    found
}
