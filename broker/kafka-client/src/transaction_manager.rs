//! The producer id and the sequence numbers of an idempotent producer (`TransactionManager`,
//! KIP-98). The rest of that class is in [`crate::transactions`].
//!
//! A partition with a gap in its sequence numbers begins again at 0 in a new epoch (KIP-360). The
//! batches of other partitions keep their numbers, or leaders would not recognise their retries.

use kafka_wire::id::ProducerIdAndEpoch;
use kafka_wire::record_batch::set_producer_state;
use machine::SortedMap;

use crate::record_accumulator::{ProducerBatch, RecordAccumulator};

#[derive(Debug, Default)]
pub struct TransactionManager {
    /// `None` until a broker has assigned one.
    producer_id: Option<i64>,
    epoch: i16,
    is_transactional: bool,
    partitions: SortedMap<i32, TxnPartitionEntry>,
    gaps: SortedMap<i32, SequenceGap>,
    /// A request for a producer id is in flight.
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
    /// A batch was given up. The leader may have it, and also those that were sent after it.
    Unresolved,
    /// The leader has rejected the oldest batch, so it has none of them.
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

    /// With a new epoch from a transaction coordinator.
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
        self.partitions.get(&batch.partition).and_then(|it| it.last_acked_batch)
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

    /// Begins a new epoch for a partition that needs one and has nothing in flight, and returns
    /// that partition.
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

    /// Lets a partition follow into a new epoch when all batches before this one are complete.
    pub fn maybe_update_epoch(&mut self, batch: &ProducerBatch, accumulator: &RecordAccumulator) {
        if self.partitions.get(&batch.partition).is_some_and(|it| it.epoch != self.epoch)
            && accumulator.is_oldest(batch)
        {
            self.partitions.remove(&batch.partition);
        }
    }

    /// Gives a batch the next sequence numbers of its partition.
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
