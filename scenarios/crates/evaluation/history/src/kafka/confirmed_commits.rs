//! Finds the records that a marker aborted although their producer's commit succeeded. They stay in
//! the log, but are lost to `read_committed` consumers.

use guarantees::SentRecord;
use kafka_wire::id::{Offset, ProducerIdAndEpoch, TransactionResult};
use machine::SortedMap;

use super::{BatchKey, BatchOutcome, KafkaState};

/// Covers both the built-in clients and JVM programs.
#[derive(Clone, Debug, Default)]
pub(super) struct ConfirmedCommits {
    /// The acknowledged batches in each producer's open transaction.
    open: SortedMap<ProducerIdAndEpoch, Vec<BatchKey>>,
    /// The batches of successful commits that had no commit marker when they were last examined.
    unmarked: Vec<BatchKey>,
    /// The others. They can only be aborted if their marker is lost.
    marked: Vec<BatchKey>,
}

impl ConfirmedCommits {
    /// Must be called when a committed log is truncated, because that can remove a marker.
    pub(super) fn truncated(&mut self) {
        self.unmarked.append(&mut self.marked);
    }
}

impl KafkaState {
    pub(super) fn transactional_batch_acked(
        &mut self,
        producer: ProducerIdAndEpoch,
        batch: BatchKey,
    ) {
        let batches = self.confirmed_commits.open.entry(producer).or_default();
        // The retry of a program is acknowledged again, with the same offset.
        if !batches.contains(&batch) {
            batches.push(batch);
        }
    }

    pub(crate) fn program_record_acked(&mut self, record: &SentRecord, offset: Offset) {
        let Some(producer) = record.transaction else { return };
        let partition = self.key_or_insert(&record.partition);
        for batch in self.transactions.batches_at(producer.id, partition, offset) {
            self.transactional_batch_acked(producer, batch);
        }
    }

    /// Must be called when a producer learns that its transaction has ended as it requested.
    pub(crate) fn transaction_confirmed(
        &mut self,
        producer: ProducerIdAndEpoch,
        result: TransactionResult,
    ) {
        let batches = self.confirmed_commits.open.remove(&producer).unwrap_or_default();
        if result == TransactionResult::Abort {
            return;
        }
        // This keeps the list short, because a condition can read it after every event.
        let ConfirmedCommits { unmarked, marked, .. } = &mut self.confirmed_commits;
        marked.extend(unmarked.extract_if(.., |batch| {
            let committed = &self.partitions[batch.partition.index()].committed;
            self.transactions.marker_in(*batch, committed) == Some(TransactionResult::Commit)
        }));
        unmarked.extend(batches);
    }

    /// The topic and record count of each such batch. One that has left the log is counted as an
    /// ordinary loss instead.
    pub fn aborted_after_commit(&self) -> impl Iterator<Item = (&str, u64)> {
        self.confirmed_commits.unmarked.iter().filter_map(|batch| {
            let partition = self.partition(batch.partition);
            let stored = partition.committed.containing(batch.base)?;
            if stored.crc != batch.crc
                || self.transactions.outcome(*batch, partition) != BatchOutcome::Aborted
            {
                return None;
            }
            Some((&*partition.name.topic, u64::from(stored.count)))
        })
    }
}
