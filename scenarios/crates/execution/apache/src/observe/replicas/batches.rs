//! Splits stored batches into the units that the history tracks.

use std::collections::BTreeMap;

use bytes::Bytes;
use kafka_wire::id::{LeaderEpoch, Offset, TopicPartition};
use kafka_wire::record_batch::{RecordBatchHeader, decompress_records};
use kafka_wire::topic_names::is_internal;

use crate::clients::batch_of;

/// A record of a user topic, a control batch, or a batch of an internal topic.
#[derive(Clone, Copy)]
pub struct TrackedBatch {
    pub base: Offset,
    pub last: Offset,
    pub crc: u32,
}

pub fn is_tracked_whole(partition: &TopicPartition, header: &RecordBatchHeader) -> bool {
    header.is_control() || is_internal(&partition.topic)
}

/// Shared by all brokers of a run.
#[derive(Default)]
pub struct BatchSplitter {
    /// The checksums of the first and the last record of each batch. A compacted batch keeps its
    /// offset range even if it loses these records, and the history keeps logs as they were
    /// written.
    boundaries: BTreeMap<(TopicPartition, LeaderEpoch, Offset), u32>,
}

impl BatchSplitter {
    /// Returns `None` if the batch cannot be decoded, or was compacted but never written.
    pub fn split(
        &mut self,
        partition: &TopicPartition,
        header: &RecordBatchHeader,
        bytes: &Bytes,
    ) -> Option<Vec<TrackedBatch>> {
        let base = header.base_offset;
        let last = header.last_offset();
        if is_tracked_whole(partition, header) {
            return Some(vec![TrackedBatch { base, last, crc: header.crc }]);
        }
        let records = decompress_records(bytes).ok()?.into_iter();
        let mut crcs: BTreeMap<_, _> =
            records.map(|(offset, record)| (offset, batch_of(record).1)).collect();
        for offset in [base, last] {
            let key = (partition.clone(), header.partition_leader_epoch, offset);
            let crc = *crcs.get(&offset).or_else(|| self.boundaries.get(&key))?;
            crcs.insert(offset, crc);
            self.boundaries.insert(key, crc);
        }
        Some(crcs.into_iter().map(|(base, crc)| TrackedBatch { base, last: base, crc }).collect())
    }
}
