//! Tracks whether each committed record has been read, skipped or not yet read by a [`Reader`]: a
//! consumer group or a standalone consumer.

use std::ops::Range;
use std::sync::Arc;

use kafka_wire::id::Offset;
use machine::{Duration, Instant, SortedMap, SortedSet};

use super::PartitionKey;
use super::partition::LostBatch;

/// Partitions whose first positions are set within this window count as starting together.
const START_WINDOW: Duration = Duration::from_secs(5);

#[derive(Clone, Debug)]
pub struct Reader {
    /// The group id, or the name of the standalone consumer.
    pub name: Arc<str>,
    pub is_group: bool,
    pub topic: Arc<str>,
    /// Whether the reader has `auto.offset.reset=latest`.
    pub resets_to_end: bool,
    pub(super) reads_committed: bool,
    /// The partitions to read, or `None` for all partitions.
    pub(super) only_partitions: Option<Vec<i32>>,
    pub has_started: bool,
    /// Whether the reader has had a position in a deleted topic with the same name.
    pub has_read_deleted_topic: bool,
    first_position_at: Option<Instant>,
    partitions: SortedMap<PartitionKey, ReadPartition>,
}

/// Record counts for one reader. `committed` is the sum of `read`, `skipped` and `unread`. The
/// counts exclude transaction markers, aborted records (for `read_committed`), and records that
/// were compacted away before they were read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReaderCounts {
    /// Committed records, counted from the reader's initial position.
    pub committed: u64,
    pub read: u64,
    /// Records that the reader moved past without reading.
    pub skipped: u64,
    pub unread: u64,
    /// The subset of `unread` in newly added partitions that the reader has not discovered yet.
    pub unnoticed: u64,
}

/// A reader's progress in one partition.
#[derive(Clone, Debug, Default)]
pub(super) struct ReadPartition {
    /// The reader's initial position. Earlier records predate the reader.
    pub start: Offset,
    /// Whether the partition predates the reader and the reader has no position in it yet.
    awaits_start: bool,
    /// The highest position reached.
    pub reached: Offset,
    /// The offsets that the reader received, and those that it moved past because compaction had
    /// removed them.
    pub passed: OffsetRanges,
    pub compacted: OffsetRanges,
    /// The base offset and checksum of each batch that the reader received before it was lost.
    pub read_before_loss: SortedSet<(Offset, u32)>,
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

    /// Registers a partition that exists when the reader first starts. `start` is the offset at
    /// which the reader would begin.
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

    /// Records that the committed records from offset `to` onwards were lost. Their offsets will be
    /// reused.
    pub(super) fn truncated(&mut self, key: PartitionKey, to: Offset, lost: &[LostBatch]) {
        if let Some(partition) = self.partitions.get_mut(&key) {
            for LostBatch { batch, .. } in lost.iter().filter(|lost| lost.is_committed) {
                if partition.passed.gaps(batch.base_offset..batch.next_offset()).is_empty() {
                    partition.read_before_loss.insert((batch.base_offset, batch.crc));
                }
            }
            partition.start = partition.start.min(to);
            partition.reached = partition.reached.min(to);
            partition.passed.truncate(to);
            partition.compacted.truncate(to);
        }
    }

    pub(super) fn partition_removed(&mut self, key: PartitionKey) {
        self.has_read_deleted_topic |= self.partitions.remove(&key).is_some();
    }

    /// When the reader first had a position in any partition.
    pub(super) fn first_position_at(&self) -> Option<Instant> {
        self.first_position_at
    }

    /// Whether the reader has ever had a position in this partition.
    pub(super) fn has_begun(&self, key: PartitionKey) -> bool {
        self.partitions.get(&key).is_some_and(|partition| !partition.awaits_start)
    }

    pub(super) fn partition(&self, key: PartitionKey) -> Option<&ReadPartition> {
        self.partitions.get(&key)
    }
}

/// Sorted, non-adjacent offset ranges.
#[derive(Clone, Debug, Default)]
pub(super) struct OffsetRanges(pub Vec<Range<Offset>>);

impl OffsetRanges {
    #[inline]
    pub fn insert(&mut self, mut new: Range<Offset>) {
        // Fast path: a reader usually continues where it stopped.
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
