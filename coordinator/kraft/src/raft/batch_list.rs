//! The batches of the metadata log, in memory.
//!
//! Even an idle controller appends two batches per second (KIP-835), and every node keeps them for
//! days. All but the latest are therefore compressed.

use bytes::Bytes;
use kafka_wire::id::{LeaderEpoch, Offset};

use super::batch::{EncodedBatch, OffsetAndEpoch};

const BATCHES_PER_BLOCK: usize = if cfg!(test) { 4 } else { 512 };

/// Consecutive batches, compressed together.
struct BatchBlock {
    end: OffsetAndEpoch,
    compressed: Box<[u8]>,
}

impl BatchBlock {
    fn new(batches: &[EncodedBatch]) -> Self {
        let parts: Vec<&[u8]> = batches.iter().map(|batch| &*batch.bytes).collect();
        Self {
            end: batches.last().expect("a block is not empty").end(),
            compressed: lz4_flex::block::compress_prepend_size(&parts.concat()).as_slice().into(),
        }
    }

    fn batches(&self) -> impl Iterator<Item = EncodedBatch> {
        let bytes = lz4_flex::block::decompress_size_prepended(&self.compressed);
        let mut bytes = Bytes::from(bytes.expect("the block was compressed by `new`"));
        std::iter::from_fn(move || EncodedBatch::split_from(&mut bytes))
    }
}

/// Valid batches, ordered by offset and epoch.
#[derive(Default)]
pub struct BatchList {
    old: Vec<BatchBlock>,
    /// Only empty if `old` is empty too.
    recent: Vec<EncodedBatch>,
}

impl BatchList {
    pub fn last(&self) -> Option<&EncodedBatch> {
        self.recent.last()
    }

    pub fn push(&mut self, batch: EncodedBatch) {
        if self.recent.len() == 2 * BATCHES_PER_BLOCK {
            self.old.push(BatchBlock::new(self.recent.drain(..BATCHES_PER_BLOCK).as_slice()));
        }
        self.recent.push(batch);
    }

    /// Removes the last batch if it ends after `offset`.
    pub fn pop_after(&mut self, offset: Offset) -> Option<EncodedBatch> {
        let batch = self.recent.pop_if(|last| last.end().offset > offset)?;
        if self.recent.is_empty()
            && let Some(block) = self.old.pop()
        {
            self.recent.extend(block.batches());
        }
        Some(batch)
    }

    /// Removes the batches before the one that contains `offset`.
    pub fn remove_before(&mut self, offset: Offset) {
        self.recent.retain(|batch| batch.end().offset > offset);
        self.old.retain(|block| block.end.offset > offset);
        if let Some(first) = self.old.first_mut() {
            let kept: Vec<_> =
                first.batches().filter(|batch| batch.end().offset > offset).collect();
            *first = BatchBlock::new(&kept);
        }
    }

    /// The batch that contains `offset`, and all later ones.
    pub fn starting_at(&self, offset: Offset) -> impl Iterator<Item = EncodedBatch> {
        let old = &self.old[self.old.partition_point(|block| block.end.offset <= offset)..];
        let recent =
            &self.recent[self.recent.partition_point(|batch| batch.end().offset <= offset)..];
        let old = old.iter().flat_map(BatchBlock::batches);
        old.filter(move |batch| batch.end().offset > offset).chain(recent.iter().cloned())
    }

    /// The end of the last batch whose epoch is at most `epoch`.
    pub fn end_of_epoch(&self, epoch: LeaderEpoch) -> Option<OffsetAndEpoch> {
        let count = self.recent.partition_point(|batch| batch.end().epoch <= epoch);
        if let Some(batch) = self.recent[..count].last() {
            return Some(batch.end());
        }
        // The epoch ends in the first block that has a later one, or exactly before that block.
        let (before, later) =
            self.old.split_at(self.old.partition_point(|block| block.end.epoch <= epoch));
        let ends = later.iter().take(1).flat_map(BatchBlock::batches).map(|batch| batch.end());
        ends.take_while(|end| end.epoch <= epoch).last().or(before.last().map(|block| block.end))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::raft::batch::data_batch;

    proptest! {
        #[test]
        fn behaves_like_a_vector(operations in prop::collection::vec((0..40, 0..200_i64), 0..150)) {
            let mut list = BatchList::default();
            let mut model: Vec<OffsetAndEpoch> = Vec::new();
            for (operation, number) in operations {
                let end = model.last().copied().unwrap_or_default();
                let offset = Offset(number % (end.offset.0 + 1));
                match operation {
                    0 => {
                        while list.pop_after(offset).is_some() {}
                        model.retain(|end| end.offset <= offset);
                    }
                    1 => {
                        list.remove_before(offset);
                        model.retain(|end| end.offset > offset);
                    }
                    _ => {
                        let epoch = LeaderEpoch(end.epoch.0 + i32::from(operation < 12));
                        let built = data_batch(&[Bytes::new(), Bytes::new()], 0);
                        let batch = EncodedBatch::at(built, end.offset, epoch);
                        model.push(batch.end());
                        list.push(batch);
                    }
                }
                prop_assert_eq!(list.last().map(EncodedBatch::end), model.last().copied());
                let later = model.iter().copied().filter(|end| end.offset > offset);
                prop_assert!(list.starting_at(offset).map(|batch| batch.end()).eq(later));
                let epoch = LeaderEpoch(number as i32 % 20);
                let expected = model.iter().copied().rfind(|end| end.epoch <= epoch);
                prop_assert_eq!(list.end_of_epoch(epoch), expected);
            }
        }
    }
}
