//! Determines which batches in a fetch response a `read_committed` consumer discards
//! (`CompletedFetch`).

use kafka_wire::fetch::PartitionData;
use kafka_wire::id::{Offset, TransactionResult};
use kafka_wire::record_batch::{EndTransactionMarker, RecordBatchHeader};

/// The producer id and first offset of each aborted transaction whose abort marker has not been
/// reached yet.
#[derive(Debug)]
pub struct AbortedTransactions(Vec<(i64, Offset)>);

impl AbortedTransactions {
    pub fn of(data: &PartitionData) -> Self {
        Self(data.aborted_transactions.as_deref().unwrap_or_default().to_vec())
    }

    /// Whether the records of the next batch are hidden from the application.
    pub fn hides(&mut self, header: &RecordBatchHeader, batch: &[u8]) -> bool {
        if !header.is_transactional() {
            return header.is_control();
        }
        let has_started = |(id, first): &(i64, Offset)| {
            *id == header.producer_id && *first <= header.last_offset()
        };
        if EndTransactionMarker::read(header, batch)
            .is_some_and(|marker| marker.result == TransactionResult::Abort)
        {
            self.0.retain(|aborted| !has_started(aborted));
        }
        header.is_control() || self.0.iter().any(has_started)
    }
}
