//! Batches ordered by offset, representing a replica's log or the committed records. Each batch
//! takes 24 bytes.
//!
//! Lookups check the end first, because most batches are found there, and then use a binary search.

use std::sync::Arc;

use kafka_wire::id::{LeaderEpoch, Offset};

/// One batch of records. Equality ignores `acked`.
#[derive(Clone, Copy, Debug)]
pub struct BatchInfo {
    pub base_offset: Offset,
    pub count: u32,
    /// A checksum that represents the content.
    pub crc: u32,
    /// The leader epoch, or [`LeaderEpoch::UNKNOWN`] if only the offsets are known.
    pub epoch: LeaderEpoch,
    pub acked: AckLevel,
}

impl PartialEq for BatchInfo {
    fn eq(&self, other: &Self) -> bool {
        (self.base_offset, self.count, self.crc, self.epoch)
            == (other.base_offset, other.count, other.crc, other.epoch)
    }
}

impl Eq for BatchInfo {}

impl BatchInfo {
    pub fn new(base_offset: Offset, last: Offset, crc: u32, epoch: LeaderEpoch) -> Self {
        let count = u32::try_from((last.0 - base_offset.0 + 1).max(0)).unwrap_or(u32::MAX);
        Self { base_offset, count, crc, epoch, acked: AckLevel::UNACKED }
    }

    pub fn last_offset(&self) -> Offset {
        Offset(self.next_offset().0 - 1)
    }

    pub fn next_offset(&self) -> Offset {
        Offset(self.base_offset.0 + i64::from(self.count))
    }

    /// Whether both batches contain the same records at the same offsets. The epoch in the header
    /// is ignored, because the checksum does not cover it.
    pub fn has_same_records(&self, other: &Self) -> bool {
        (self.base_offset, self.count, self.crc) == (other.base_offset, other.count, other.crc)
    }

    /// Whether the two batches differ. A batch with unknown contents matches any batch.
    pub fn contradicts(&self, other: &Self) -> bool {
        let are_both_known =
            self.epoch != LeaderEpoch::UNKNOWN && other.epoch != LeaderEpoch::UNKNOWN;
        are_both_known && self != other
    }
}

/// How a batch was acknowledged. This is a bit set, because a batch can be acknowledged repeatedly.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AckLevel(u8);

impl AckLevel {
    pub const UNACKED: Self = Self(0);
    /// acks=1: the batch is in the leader's log.
    pub const LEADER: Self = Self(0b001);
    /// acks=all: the batch is in the logs of all in-sync replicas.
    pub const ALL: Self = Self(0b010);
    /// acks=all, while the leader was the only in-sync replica.
    pub const ALL_WITH_SINGLE_ISR: Self = Self(0b110);

    pub fn from_acks(acks: i16, in_sync: u32) -> Self {
        match (acks, in_sync) {
            (-1, ..=1) => Self::ALL_WITH_SINGLE_ISR,
            (-1, _) => Self::ALL,
            (0, _) => Self::UNACKED,
            _ => Self::LEADER,
        }
    }

    pub fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    pub fn is_acked(self) -> bool {
        self.0 != 0
    }

    pub fn is_all(self) -> bool {
        self.0 & Self::ALL.0 != 0
    }

    pub fn is_all_with_single_isr(self) -> bool {
        self.0 & Self::ALL_WITH_SINGLE_ISR.0 == Self::ALL_WITH_SINGLE_ISR.0
    }
}

/// Ordered batches that do not overlap.
#[derive(Clone, Debug, Default)]
pub struct Batches {
    /// Copied on write, because the final read-back works on a clone of the whole history.
    batches: Arc<Vec<BatchInfo>>,
    end: Offset,
}

/// The number of batches at the end that are checked before the binary search.
const TAIL_SCAN_LIMIT: usize = 4;

impl Batches {
    pub fn starting_at(start: Offset) -> Self {
        Self { batches: Arc::default(), end: start }
    }

    /// The offset after the last batch.
    pub fn end(&self) -> Offset {
        self.end
    }

    pub fn len(&self) -> usize {
        self.batches.len()
    }

    pub fn is_empty(&self) -> bool {
        self.batches.is_empty()
    }

    pub fn get(&self, index: usize) -> Option<&BatchInfo> {
        self.batches.get(index)
    }

    pub fn last(&self) -> Option<&BatchInfo> {
        self.batches.last()
    }

    pub fn from_index(&self, index: usize) -> &[BatchInfo] {
        self.batches.get(index..).unwrap_or_default()
    }

    /// The index of the first batch that ends after this offset. This is the batch that contains
    /// the offset, if there is one.
    #[inline]
    pub fn index_of(&self, offset: Offset) -> usize {
        match self.batches.last() {
            Some(last) if (last.base_offset..last.next_offset()).contains(&offset) => {
                self.batches.len() - 1
            }
            _ => self.search(offset),
        }
    }

    #[inline(never)]
    fn search(&self, offset: Offset) -> usize {
        let len = self.batches.len();
        for back in 1..=TAIL_SCAN_LIMIT.min(len) {
            if self.batches[len - back].next_offset() <= offset {
                return len - back + 1;
            }
        }
        let far = &self.batches[..len - TAIL_SCAN_LIMIT.min(len)];
        far.partition_point(|batch| batch.next_offset() <= offset)
    }

    #[inline]
    pub fn containing(&self, offset: Offset) -> Option<&BatchInfo> {
        if offset >= self.end {
            return None;
        }
        if let Some(last) = self.batches.last()
            && (last.base_offset..last.next_offset()).contains(&offset)
        {
            return Some(last);
        }
        self.batches.get(self.search(offset)).filter(|batch| batch.base_offset <= offset)
    }

    /// Whether the log contains these records, with any epoch.
    pub fn has_records(&self, batch: &BatchInfo) -> bool {
        self.containing(batch.base_offset).is_some_and(|stored| stored.has_same_records(batch))
    }

    /// Marks a batch as acknowledged. Returns `false` if it is missing.
    pub fn mark_acked(&mut self, batch: &BatchInfo, level: AckLevel) -> bool {
        let index = self.index_of(batch.base_offset);
        let Some(stored) =
            Arc::make_mut(&mut self.batches).get_mut(index).filter(|stored| *stored == batch)
        else {
            return false;
        };
        stored.acked = stored.acked.union(level);
        true
    }

    /// Appends a batch. It replaces all batches that it overlaps.
    pub fn push(&mut self, batch: BatchInfo) {
        if batch.base_offset < self.end {
            self.truncate(batch.base_offset);
        }
        self.end = batch.next_offset();
        Arc::make_mut(&mut self.batches).push(batch);
    }

    /// Removes all batches that end after this offset.
    pub fn truncate(&mut self, to: Offset) -> Vec<BatchInfo> {
        let index = self.index_of(to);
        self.end = self.end.min(to);
        Arc::make_mut(&mut self.batches).split_off(index)
    }

    pub fn truncate_at_index(&mut self, index: usize) -> Vec<BatchInfo> {
        let Some(first) = self.batches.get(index) else { return Vec::new() };
        self.end = first.base_offset;
        Arc::make_mut(&mut self.batches).split_off(index)
    }

    /// Makes the log end at `end`, by truncating it or by appending a batch with unknown contents.
    pub fn extend_to(&mut self, end: Offset) {
        if end <= self.end {
            self.truncate(end);
        } else {
            let last = Offset(end.0 - 1);
            self.push(BatchInfo::new(self.end, last, 0, LeaderEpoch::UNKNOWN));
        }
        self.end = end;
    }

    /// The epochs from `start` onwards, with their start offsets. Empty if any batch is unknown.
    pub fn epoch_start_offsets(&self, start: Offset) -> Vec<(LeaderEpoch, Offset)> {
        let mut epochs: Vec<(LeaderEpoch, Offset)> = Vec::new();
        for batch in self.from_index(self.index_of(start)) {
            if batch.epoch == LeaderEpoch::UNKNOWN {
                return Vec::new();
            }
            if epochs.last().is_none_or(|(epoch, _)| *epoch != batch.epoch) {
                epochs.push((batch.epoch, batch.base_offset));
            }
        }
        epochs
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn batch(base: i64, count: i64) -> BatchInfo {
        BatchInfo::new(Offset(base), Offset(base + count - 1), 1, LeaderEpoch(0))
    }

    #[test]
    fn finds_the_batch_of_every_offset() {
        let mut batches = Batches::starting_at(Offset(3));
        (0..20).for_each(|number| batches.push(batch(3 + number * 2, 2)));
        for offset in 3..43 {
            let found = batches.containing(Offset(offset)).expect("the offset is in the log");
            assert!((found.base_offset.0..=found.last_offset().0).contains(&offset));
        }
        assert_eq!((batches.containing(Offset(2)), batches.containing(Offset(43))), (None, None));
    }

    #[test]
    fn truncation_returns_the_removed_batches() {
        let mut batches = Batches::starting_at(Offset(0));
        (0..10).for_each(|number| batches.push(batch(number * 3, 3)));
        assert_eq!(batches.truncate(Offset(9)).len(), 7);
        assert_eq!(batches.end(), Offset(9));
        batches.extend_to(Offset(12));
        let unknown = batches.containing(Offset(10)).expect("the log was extended");
        assert_eq!(unknown.epoch, LeaderEpoch::UNKNOWN);
        batches.push(batch(12, 1));
        assert_eq!(batches.len(), 5);
    }
}
