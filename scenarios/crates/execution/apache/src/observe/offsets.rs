//! Reads the offsets in OffsetCommit, TxnOffsetCommit and OffsetFetch messages of any version.

use std::sync::Arc;

use kafka_client::event::OffsetCommit;
use kafka_proxy::frames::TopicNames;
use kafka_wire::id::{Offset, TopicPartition};
use kafka_wire::{Request, error, messages as m};

/// A group's offset for a partition.
#[derive(Clone)]
pub struct GroupOffset {
    pub group: Arc<str>,
    pub partition: TopicPartition,
    pub offset: Offset,
}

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
) -> Vec<GroupOffset> {
    let mut found = Vec::new();
    if response.error_code == error::NONE {
        for topic in &response.topics {
            for entry in topic.partitions.iter().filter(|entry| entry.error_code == error::NONE) {
                found.push(GroupOffset {
                    group: request.group_id.as_str().into(),
                    partition: TopicPartition::new(topic.name.as_str(), entry.partition_index),
                    offset: Offset(entry.committed_offset),
                });
            }
        }
    }

    // Since version 8, the topics are listed by group instead.
    for group in response.groups.iter().filter(|group| group.error_code == error::NONE) {
        for topic in &group.topics {
            let name = names.resolve(&topic.name, topic.topic_id);
            for entry in topic.partitions.iter().filter(|entry| entry.error_code == error::NONE) {
                found.push(GroupOffset {
                    group: group.group_id.as_str().into(),
                    partition: TopicPartition::new(name, entry.partition_index),
                    offset: Offset(entry.committed_offset),
                });
            }
        }
    }
    found
}
