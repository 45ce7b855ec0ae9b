//! The producer id and the sequence numbers of an idempotent producer (`TransactionManager`,
//! KIP-98). The rest of that class is in [`crate::transactions`].
//!
//! A partition with a sequence gap restarts at sequence 0 in a new producer epoch (KIP-360).
//! Batches for other partitions keep their sequence numbers; otherwise, leaders could not
//! deduplicate their retries.

use kafka_wire::id::ProducerIdAndEpoch;
use kafka_wire::record_batch::set_producer_state;
use machine::SortedMap;

use crate::record_accumulator::{ProducerBatch, RecordAccumulator};

#[derive(Debug, Default)]
pub struct TransactionManager {
    /// `None` until a broker has assigned a producer id.
    producer_id: Option<i64>,
    epoch: i16,
    is_transactional: bool,
    partitions: SortedMap<i32, TxnPartitionEntry>,
    gaps: SortedMap<i32, SequenceGap>,
    /// Whether an InitProducerId request is in flight.
    pub is_initializing: bool,
}

#[derive(Clone, Copy, Debug)]
struct TxnPartitionEntry {
    epoch: i16,
    next_sequence: i32,
    /// The number of the latest batch that was acknowledged in this epoch.
    last_acked_batch: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SequenceGap {
    /// The producer gave up on a batch. The leader may have that batch and any batches sent after
    /// it.
    Unresolved,
    /// The leader rejected the oldest batch, so it has none of the outstanding batches.
    Confirmed,
}

impl TransactionManager {
    pub fn has_producer_id(&self) -> bool {
        self.producer_id.is_some()
    }

    pub fn set_producer_id(&mut self, id: i64, epoch: i16) {
        self.producer_id = Some(id);
        self.epoch = epoch;
    }

    /// Creates the state for a producer id and epoch assigned by a transaction coordinator.
    pub fn transactional(ProducerIdAndEpoch { id, epoch }: ProducerIdAndEpoch) -> Self {
        Self { producer_id: Some(id), epoch, is_transactional: true, ..Self::default() }
    }

    pub fn batch_acknowledged(&mut self, batch: &ProducerBatch) {
        if let Some(entry) = self.partitions.get_mut(&batch.partition) {
            entry.last_acked_batch = entry.last_acked_batch.max(Some(batch.number));
        }
    }

    /// Whether a later batch was acknowledged before this one (KAFKA-15591).
    pub fn is_overtaken(&self, batch: &ProducerBatch) -> bool {
        self.partitions.get(&batch.partition).and_then(|entry| entry.last_acked_batch)
            > Some(batch.number)
    }

    pub fn mark_sequence_unresolved(&mut self, partition: i32) {
        self.gaps.entry(partition).or_insert(SequenceGap::Unresolved);
    }

    pub fn request_epoch_bump(&mut self, partition: i32) {
        self.gaps.insert(partition, SequenceGap::Confirmed);
    }

    pub fn has_gap(&self, partition: i32) -> bool {
        self.gaps.contains_key(&partition)
    }

    /// Whether the queued batches of a partition need new sequence numbers before they are sent.
    pub fn needs_new_sequences(&self, partition: i32, accumulator: &RecordAccumulator) -> bool {
        self.gaps.get(&partition).is_some_and(|gap| match gap {
            SequenceGap::Unresolved => !accumulator.is_retrying(partition),
            SequenceGap::Confirmed => true,
        })
    }

    /// Bumps the epoch for a partition that needs it and has no batches in flight. Returns that
    /// partition.
    #[inline]
    pub fn maybe_bump_epoch(&mut self, accumulator: &RecordAccumulator) -> Option<i32> {
        let partition = self.gaps.keys().copied().find(|partition| {
            self.needs_new_sequences(*partition, accumulator)
                && !accumulator.has_in_flight(*partition)
        })?;
        self.epoch = self.epoch.wrapping_add(1).max(0);
        self.partitions.remove(&partition);
        self.gaps.remove(&partition);
        Some(partition)
    }

    /// Moves a partition to the new producer epoch once all batches before `batch` are complete.
    pub fn maybe_update_epoch(&mut self, batch: &ProducerBatch, accumulator: &RecordAccumulator) {
        if self.partitions.get(&batch.partition).is_some_and(|entry| entry.epoch != self.epoch)
            && accumulator.is_oldest(batch)
        {
            self.partitions.remove(&batch.partition);
        }
    }

    /// Assigns the partition's next sequence numbers to a batch.
    pub fn assign_sequence(&mut self, partition: i32, batch: &mut [u8], records: u32) {
        let id = self.producer_id.expect("no batch is closed before there is a producer id");
        let first =
            TxnPartitionEntry { epoch: self.epoch, next_sequence: 0, last_acked_batch: None };
        let TxnPartitionEntry { epoch, next_sequence: next, .. } =
            self.partitions.entry(partition).or_insert(first);
        let producer = ProducerIdAndEpoch { id, epoch: *epoch };
        set_producer_state(batch, producer, *next, self.is_transactional);
        *next = next.wrapping_add(records.cast_signed()) & i32::MAX;
    }
}
