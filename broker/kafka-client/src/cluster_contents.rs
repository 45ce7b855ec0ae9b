//! What a client has read back from a cluster: topics, configs, logs and the offsets of groups.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use kafka_wire::id::{BrokerId, Offset, TopicPartition};
use kafka_wire::record_batch::{self, RecordBatchHeader};
use kafka_wire::topic_names;
use machine::SortedMap;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterContents {
    /// The topics with their partitions, as each broker that has answered describes them.
    pub topics: SortedMap<BrokerId, SortedMap<Arc<str>, Vec<PartitionInfo>>>,
    /// `broker.rack` of the living brokers that have one.
    pub racks: SortedMap<BrokerId, String>,
    /// By topic: all its configs, including defaults.
    pub configs: SortedMap<Arc<str>, SortedMap<String, String>>,
    /// By group: its committed offsets.
    pub offsets: SortedMap<Arc<str>, SortedMap<TopicPartition, Offset>>,
    /// Whether all coordinators have answered, so that other groups have no offsets.
    pub has_all_groups: bool,
    /// The logs that were read to their end, without those of internal topics.
    pub logs: SortedMap<TopicPartition, FetchedLog>,
    /// The client's wall clock at the end, in ms since 1970.
    pub wall_ms: i64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionInfo {
    pub number: i32,
    /// `NONE` without a leader.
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
    /// In the order in which they were received.
    pub batches: Vec<FetchedBatch>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchedBatch {
    pub base: Offset,
    pub last: Offset,
    /// The checksum in its header, and whether its bytes have it.
    pub crc: u32,
    pub is_valid: bool,
    /// Fewer than it has offsets, if it was compacted.
    pub records: u32,
    pub bytes: Bytes,
    pub visibility: Visibility,
    pub keyed_records: Vec<KeyedRecord>,
}

/// What a `read_committed` consumer does with a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Visibility {
    /// It gets the records. They need not be in a transaction.
    Committed,
    Aborted,
    /// The batch is at or behind the last stable offset.
    Unstable,
    Marker,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyedRecord {
    pub offset: Offset,
    pub key: Bytes,
    /// `None` for a tombstone.
    pub value: Option<Bytes>,
    /// ms since 1970
    pub timestamp: i64,
}

impl KeyedRecord {
    /// The records of a batch, if it is compressed or its first one has a key. Those of a marker
    /// do not count.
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
    /// Whether no broker has answered.
    pub fn is_empty(&self) -> bool {
        self.topics.is_empty()
    }

    /// The partitions that exist according to the first broker, and whose logs were not read.
    pub fn unread_partitions(&self) -> Vec<TopicPartition> {
        let mut unread = Vec::new();
        for (topic, partitions) in self.topics.values().take(1).flatten() {
            let names = partitions.iter().map(|it| TopicPartition::new(topic.clone(), it.number));
            if !topic_names::is_internal(topic) {
                unread.extend(names.filter(|name| !self.logs.contains_key(name)));
            }
        }
        unread
    }
}

impl fmt::Display for ClusterContents {
    /// `partitions: 3, records: 1200, group offsets: 3; not readable: orders-3`
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_empty() {
            return f.write_str("no broker has answered");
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
