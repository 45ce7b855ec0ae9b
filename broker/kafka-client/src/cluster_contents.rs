//! The cluster state that a client read back: topics, configs, logs and consumer group offsets.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use kafka_wire::id::{BrokerId, Offset, TopicPartition};
use kafka_wire::record_batch::{self, RecordBatchHeader};
use kafka_wire::topic_names;
use machine::SortedMap;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterContents {
    /// Topic and partition metadata, as reported by each broker that responded.
    pub topics: SortedMap<BrokerId, SortedMap<Arc<str>, Vec<PartitionInfo>>>,
    /// The `broker.rack` of each live broker that has one.
    pub racks: SortedMap<BrokerId, String>,
    /// All topic configs, including defaults, keyed by topic.
    pub configs: SortedMap<Arc<str>, SortedMap<String, String>>,
    /// Committed offsets, keyed by group and partition.
    pub offsets: SortedMap<Arc<str>, SortedMap<TopicPartition, Offset>>,
    /// Whether all group coordinators responded. If so, a group missing from `offsets` has no
    /// committed offsets.
    pub has_all_groups: bool,
    /// The logs that were read to the end, excluding internal topics.
    pub logs: SortedMap<TopicPartition, FetchedLog>,
    /// The client's wall-clock time when it finished, in ms since the Unix epoch.
    pub wall_ms: i64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionInfo {
    pub number: i32,
    /// `NONE` if the partition has no leader.
    pub leader: BrokerId,
    pub replicas: Vec<BrokerId>,
    pub isr: Vec<BrokerId>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchedLog {
    /// The log start offset.
    pub start: Offset,
    /// The high watermark in the last response.
    pub end: Offset,
    /// The batches in the order received.
    pub batches: Vec<FetchedBatch>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchedBatch {
    pub base: Offset,
    pub last: Offset,
    /// The checksum from the batch header. `is_valid` is true if it matches the batch contents.
    pub crc: u32,
    pub is_valid: bool,
    /// The record count, which is smaller than the offset range if the batch was compacted.
    pub records: u32,
    /// The encoded size in bytes.
    pub size: usize,
    /// The encoded batch, if [`crate::AdminConfig::keeps_payloads`] is set. It is boxed because a
    /// long run reads back many batches without it.
    pub payload: Option<Box<Bytes>>,
    pub visibility: Visibility,
    pub keyed_records: Box<[KeyedRecord]>,
}

/// How a `read_committed` consumer treats a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Visibility {
    /// The consumer receives the records, whether or not they are transactional.
    Committed,
    Aborted,
    /// The batch is at or beyond the last stable offset.
    Unstable,
    Marker,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyedRecord {
    pub offset: Offset,
    pub key: Bytes,
    /// `None` for a tombstone.
    pub value: Option<Bytes>,
    /// Milliseconds since the Unix epoch.
    pub timestamp: i64,
}

impl KeyedRecord {
    /// Returns the records of a batch if the batch is compressed or its first record has a key.
    /// Transaction markers are ignored.
    pub fn all_of(header: &RecordBatchHeader, batch: &Bytes) -> Vec<Self> {
        let may_have_keys = header.is_compressed() || record_batch::starts_with_key(header, batch);
        if header.is_control() || !may_have_keys {
            return Vec::new();
        }
        let records = record_batch::decompress_records(batch).unwrap_or_default();
        let keyed = records.into_iter().filter_map(|(offset, record)| {
            let record_batch::Record { timestamp, key, value } = record;
            Some(Self { offset, key: key?, value, timestamp })
        });
        keyed.collect()
    }
}

impl ClusterContents {
    /// Returns true if no broker responded.
    pub fn is_empty(&self) -> bool {
        self.topics.is_empty()
    }

    /// The partitions that the first broker reported but whose logs were not read.
    pub fn unread_partitions(&self) -> Vec<TopicPartition> {
        let mut unread = Vec::new();
        for (topic, partitions) in self.topics.values().take(1).flatten() {
            let names =
                partitions.iter().map(|info| TopicPartition::new(topic.clone(), info.number));
            if !topic_names::is_internal(topic) {
                unread.extend(names.filter(|name| !self.logs.contains_key(name)));
            }
        }
        unread
    }
}

impl fmt::Display for ClusterContents {
    /// Formats a summary such as `partitions: 3, records: 1200, group offsets: 3; not readable:
    /// orders-3`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_empty() {
            return f.write_str("no broker responded");
        }
        let batches = self.logs.values().flat_map(|log| &log.batches);
        let data = batches.filter(|batch| batch.visibility != Visibility::Marker);
        let records: u64 = data.map(|batch| u64::from(batch.records)).sum();
        let offsets: usize = self.offsets.values().map(SortedMap::len).sum();
        write!(f, "partitions: {}, records: {records}, group offsets: {offsets}", self.logs.len())?;
        match &self.unread_partitions()[..] {
            [] => Ok(()),
            [only] => write!(f, "; not readable: {only}"),
            [first, rest @ ..] => write!(f, "; not readable: {first} and {} more", rest.len()),
        }
    }
}
