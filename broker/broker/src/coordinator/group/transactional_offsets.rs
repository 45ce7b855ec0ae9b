//! Transactional offset commits (TxnOffsetCommit). They take effect when the commit marker is
//! written, unless the offsets topic contains a later commit for the same partition by then
//! (`GroupMetadata.completePendingTxnOffsetCommit`).

use kafka_wire::id::{TopicPartition, TransactionResult};
use kafka_wire::messages as m;
use m::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use m::txn_offset_commit_response::{
    TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};
use machine::SortedMap;

use super::group_records::OffsetAndMetadata;

/// A group and a partition that it consumes.
pub type OffsetKey = (String, TopicPartition);

/// The offsets of open transactions in one offsets topic partition, with their producer ids, in log
/// order.
#[derive(Debug, Default)]
pub struct PendingOffsets(SortedMap<OffsetKey, Vec<(i64, OffsetAndMetadata)>>);

impl PendingOffsets {
    pub fn add(&mut self, producer_id: i64, key: OffsetKey, offset: OffsetAndMetadata) {
        let pending = self.0.entry(key).or_default();
        pending.retain(|(id, _)| *id != producer_id);
        pending.push((producer_id, offset));
    }

    /// Drops the pending offsets that a non-transactional commit has superseded.
    pub fn supersede(&mut self, key: &OffsetKey) {
        self.0.remove(key);
    }

    pub fn partitions_of(&self, group: &str) -> impl Iterator<Item = &TopicPartition> {
        self.0.keys().filter(move |(id, _)| id == group).map(|(_, partition)| partition)
    }

    /// Completes a producer's transaction. Returns the offsets that take effect.
    pub fn complete(
        &mut self,
        producer_id: i64,
        result: TransactionResult,
    ) -> Vec<(OffsetKey, OffsetAndMetadata)> {
        let mut committed = Vec::new();
        self.0.retain(|key, pending| {
            if let Some(index) = pending.iter().position(|(id, _)| *id == producer_id) {
                let (_, offset) = pending.remove(index);
                if result == TransactionResult::Commit {
                    pending.drain(..index);
                    committed.push((key.clone(), offset));
                }
            }
            !pending.is_empty()
        });
        committed
    }
}

/// Converts a TxnOffsetCommit request to the equivalent OffsetCommit request.
pub fn plain_request(request: m::TxnOffsetCommitRequest) -> m::OffsetCommitRequest {
    let topics = request.topics.into_iter().map(|topic| {
        let partitions = topic.partitions.into_iter().map(|requested| {
            OffsetCommitRequestPartition::default()
                .with_partition_index(requested.partition_index)
                .with_committed_offset(requested.committed_offset)
                .with_committed_leader_epoch(requested.committed_leader_epoch)
                .with_committed_metadata(requested.committed_metadata)
        });
        OffsetCommitRequestTopic::default()
            .with_name(topic.name)
            .with_topic_id(topic.topic_id)
            .with_partitions(partitions.collect())
    });
    m::OffsetCommitRequest::default()
        .with_group_id(request.group_id)
        .with_generation_id_or_member_epoch(request.generation_id_or_member_epoch)
        .with_member_id(request.member_id)
        .with_group_instance_id(request.group_instance_id)
        .with_topics(topics.collect())
}

/// Builds the response to an offset commit, which may have been converted by [`plain_request`].
pub fn commit_response(
    response: m::OffsetCommitResponse,
    is_transactional: bool,
) -> kafka_wire::Response {
    if !is_transactional {
        return response.into();
    }
    let topics = response.topics.into_iter().map(|topic| {
        let partitions = topic.partitions.iter().map(|requested| {
            TxnOffsetCommitResponsePartition::default()
                .with_partition_index(requested.partition_index)
                .with_error_code(requested.error_code)
        });
        TxnOffsetCommitResponseTopic::default()
            .with_partitions(partitions.collect())
            .with_name(topic.name)
            .with_topic_id(topic.topic_id)
    });
    m::TxnOffsetCommitResponse::default().with_topics(topics.collect()).into()
}
