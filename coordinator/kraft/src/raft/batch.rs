//! Metadata log batches and positions.

use std::fmt;

use bytes::{Bytes, BytesMut};
use kafka_wire::id::{LeaderEpoch, Offset};
use kafka_wire::record_batch::{self, BatchBuilder, Record, RecordBatchHeader};
use serde::Serialize;

/// The end position of a log or snapshot. The log with the greater value is more up to date.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct OffsetAndEpoch {
    /// The epoch of the last record.
    pub epoch: LeaderEpoch,
    /// The offset after the last record.
    pub offset: Offset,
}

impl fmt::Display for OffsetAndEpoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "offset {} of epoch {}", self.offset, self.epoch)
    }
}

/// Records that are appended and committed together.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Batch {
    pub base_offset: Offset,
    pub last_offset: Offset,
    pub epoch: LeaderEpoch,
    /// Milliseconds since the Unix epoch.
    pub timestamp: i64,
    /// The record values; empty for a control batch.
    #[serde(skip)]
    pub records: Vec<Bytes>,
}

impl Batch {
    pub fn end(&self) -> OffsetAndEpoch {
        OffsetAndEpoch { epoch: self.epoch, offset: Offset(self.last_offset.0 + 1) }
    }
}

/// A batch with a valid checksum, as it is stored and sent.
#[derive(Clone)]
pub struct EncodedBatch {
    pub header: RecordBatchHeader,
    pub bytes: Bytes,
}

impl EncodedBatch {
    /// Assigns a base offset and epoch to a newly built batch.
    pub fn at(built: Bytes, base_offset: Offset, epoch: LeaderEpoch) -> Self {
        let mut bytes = BytesMut::from(built);
        record_batch::set_offset_and_epoch(&mut bytes, base_offset, epoch);
        let header = RecordBatchHeader::read(&bytes).expect("the batch was built locally");
        Self { header, bytes: bytes.freeze() }
    }

    /// Takes the first batch from `bytes`, if it is complete and valid.
    pub fn split_from(bytes: &mut Bytes) -> Option<Self> {
        let header = RecordBatchHeader::read(bytes).ok()?;
        let is_valid =
            header.is_valid_for(bytes.get(..header.size)?) && header.last_offset_delta >= 0;
        is_valid.then(|| Self { header, bytes: bytes.split_to(header.size) })
    }

    pub fn end(&self) -> OffsetAndEpoch {
        let epoch = self.header.partition_leader_epoch;
        OffsetAndEpoch { epoch, offset: self.header.next_offset() }
    }

    pub fn records(&self) -> impl Iterator<Item = (Offset, Record)> {
        record_batch::read_records(&self.bytes).unwrap_or_default().into_iter()
    }

    pub fn decode(&self) -> Batch {
        let values = self.records().filter_map(|(_, record)| record.value);
        Batch {
            base_offset: self.header.base_offset,
            last_offset: self.header.last_offset(),
            epoch: self.header.partition_leader_epoch,
            timestamp: self.header.max_timestamp,
            records: if self.header.is_control() { Vec::new() } else { values.collect() },
        }
    }
}

/// Builds a batch with these record values. `values` must not be empty.
pub fn data_batch(values: &[Bytes], timestamp: i64) -> Bytes {
    let mut batch = BatchBuilder::with_capacity(128);
    for value in values {
        batch.push(timestamp, None, Some(value));
    }
    batch.finish().0
}
