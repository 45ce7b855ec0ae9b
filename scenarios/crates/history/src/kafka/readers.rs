//! The books of readers: which of the committed records of a topic a group, or a consumer without
//! one, has read, has skipped, and has still to read.

use std::ops::Range;
use std::sync::Arc;

use kafka_wire::id::Offset;
use machine::{Duration, Instant, SortedMap};

use super::PartitionKey;

/// Partitions whose first positions are set within this time begin together.
const START_WINDOW: Duration = Duration::from_secs(5);

#[derive(Clone, Debug)]
pub struct Reader {
    /// The id of the group, or the name of the consumer.
    pub name: Arc<str>,
    pub is_group: bool,
    pub topic: Arc<str>,
    /// `auto.offset.reset=latest`
    pub resets_to_end: bool,
    pub(super) reads_committed: bool,
    /// `None` for all partitions.
    pub(super) only_partitions: Option<Vec<i32>>,
    pub has_started: bool,
    /// Whether it has had a position in a deleted topic of the same name.
    pub has_read_deleted_topic: bool,
    first_position_at: Option<Instant>,
    partitions: SortedMap<PartitionKey, ReadPartition>,
}

/// Numbers of records: `committed` is the sum of the others. Transaction markers are no records,
/// nor are aborted ones for `read_committed`, nor those that compaction has removed before they
/// were read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReaderCounts {
    /// From where the reader first started.
    pub committed: u64,
    pub read: u64,
    /// The reader has passed them without reading them.
    pub skipped: u64,
    pub unread: u64,
    /// Those of `unread` in partitions that were added later, and that it has not found yet.
    pub unnoticed: u64,
}

/// What a reader has done with the offsets of one partition.
#[derive(Clone, Debug, Default)]
pub(super) struct ReadPartition {
    /// Earlier records are older than the reader.
    pub start: Offset,
    /// Whether the partition is older than the reader, which has no position in it yet.
    awaits_start: bool,
    /// The furthest position.
    pub reached: Offset,
    /// What it has received, and what compaction had removed on its way.
    pub passed: OffsetRanges,
    pub compacted: OffsetRanges,
}

impl Reader {
    pub(super) fn new(name: &str, config: &kafka_client::ConsumerConfig) -> Self {
        Self {
            name: config.group.as_ref().map_or_else(|| name.into(), |group| group.id.clone()),
            is_group: config.group.is_some(),
            topic: config.topic.clone(),
            resets_to_end: !config.from_beginning,
            reads_committed: config.read_committed,
            only_partitions: if config.group.is_none() { config.partitions.clone() } else { None },
            has_started: false,
            has_read_deleted_topic: false,
            first_position_at: None,
            partitions: SortedMap::new(),
        }
    }

    /// The partition exists when the reader first starts, and this is where it would begin.
    pub(super) fn finds(&mut self, key: PartitionKey, start: Offset) {
        let partition =
            ReadPartition { start, awaits_start: true, reached: start, ..ReadPartition::default() };
        self.partitions.insert(key, partition);
    }

    pub(super) fn position_set(&mut self, key: PartitionKey, offset: Offset, now: Instant) {
        let first_at = *self.first_position_at.get_or_insert(now);
        let partition = self.partitions.entry(key).or_default();
        if std::mem::take(&mut partition.awaits_start) && now <= first_at + START_WINDOW {
            partition.start = offset;
            partition.reached = offset;
        }
        partition.reached = partition.reached.max(offset);
    }

    #[inline]
    pub(super) fn consumed(&mut self, key: PartitionKey, offsets: Range<Offset>) {
        let partition = self.partitions.entry(key).or_default();
        partition.reached = partition.reached.max(offsets.end);
        partition.passed.insert(offsets);
    }

    pub(super) fn passed_compacted(&mut self, key: PartitionKey, offsets: Range<Offset>) {
        let partition = self.partitions.entry(key).or_default();
        partition.compacted.insert(offsets.clone());
        partition.passed.insert(offsets);
    }

    /// The committed records from this offset on are lost. Others will get their offsets.
    pub(super) fn truncated(&mut self, key: PartitionKey, to: Offset) {
        if let Some(partition) = self.partitions.get_mut(&key) {
            partition.start = partition.start.min(to);
            partition.reached = partition.reached.min(to);
            partition.passed.truncate(to);
            partition.compacted.truncate(to);
        }
    }

    pub(super) fn partition_removed(&mut self, key: PartitionKey) {
        self.has_read_deleted_topic |= self.partitions.remove(&key).is_some();
    }

    /// When it first had a position in any partition.
    pub(super) fn first_position_at(&self) -> Option<Instant> {
        self.first_position_at
    }

    /// Whether it has ever had a position in this partition.
    pub(super) fn has_begun(&self, key: PartitionKey) -> bool {
        self.partitions.get(&key).is_some_and(|partition| !partition.awaits_start)
    }

    pub(super) fn partition(&self, key: PartitionKey) -> Option<&ReadPartition> {
        self.partitions.get(&key)
    }
}

/// Ranges in order, with gaps between them.
#[derive(Clone, Debug, Default)]
pub(super) struct OffsetRanges(pub Vec<Range<Offset>>);

impl OffsetRanges {
    #[inline]
    fn insert(&mut self, mut new: Range<Offset>) {
        if let Some(last) = self.0.last_mut().filter(|last| last.end == new.start) {
            last.end = new.end;
            return;
        }
        let first = self.0.partition_point(|range| range.end < new.start);
        let end = self.0.partition_point(|range| range.start <= new.end);
        for touched in self.0.drain(first..end) {
            new = new.start.min(touched.start)..new.end.max(touched.end);
        }
        self.0.insert(first, new);
    }

    fn truncate(&mut self, to: Offset) {
        self.0.retain(|range| range.start < to);
        if let Some(last) = self.0.last_mut() {
            last.end = last.end.min(to);
        }
    }

    /// The parts of `within` that no range covers.
    pub fn gaps(&self, within: Range<Offset>) -> Vec<Range<Offset>> {
        let mut gaps = Vec::new();
        let mut from = within.start;
        for range in &self.0 {
            gaps.push(from..range.start.min(within.end));
            from = from.max(range.end);
        }
        gaps.push(from..within.end);
        gaps.retain(|gap| gap.start < gap.end);
        gaps
    }
}
