//! Pre-existing data ("old bytes"): the data that a partition already holds when a simulation
//! starts. It precedes the first record and has no offsets or content, but it consumes disk and
//! network bandwidth.
//!
//! A follower replicates this data before any record. While `n` bytes are missing, it fetches at
//! offset `-1 - n`, and the records field of the response encodes the number of bytes sent. A small
//! file stores the number of bytes that the replica has. After an unclean shutdown, log recovery
//! reads one segment's worth of the data.

use bytes::Bytes;
use kafka_wire::id::{Offset, TopicPartition};
use machine::{DiskAccess, DiskError};

use super::files::{OLD_BYTES_FILE, read_whole_file};
use crate::event::{BrokerContext, BrokerEvent};

/// Recovery reads in slices of this size, so that other work can use the disk in between.
const RECOVERY_SLICE_BYTES: u64 = 8 * 1024 * 1024;

/// The pre-existing data of one replica.
pub struct OldBytes {
    partition: TopicPartition,
    path: String,
    size: u64,
    missing: u64,
    unrecovered: u64,
}

impl OldBytes {
    /// Creates the state for a replica that has none of the data yet.
    pub(super) fn new(partition: &TopicPartition, dir: &str, size: u64) -> Self {
        let path = format!("{dir}/{OLD_BYTES_FILE}");
        Self { partition: partition.clone(), path, size, missing: size, unrecovered: 0 }
    }

    /// Reads the stored byte count. Up to `unflushed` bytes need recovery.
    pub(super) fn load(
        &mut self,
        unflushed: u64,
        cx: &mut BrokerContext<'_>,
    ) -> Result<(), DiskError> {
        let content = read_whole_file(&self.path, cx)?.unwrap_or_default();
        self.missing = self.size.saturating_sub(Self::decode(&content));
        self.unrecovered = unflushed.min(self.size - self.missing);
        Ok(())
    }

    /// Recovers the unflushed bytes. Retry after `WouldBlock`.
    pub(super) fn recover(&mut self, cx: &mut BrokerContext<'_>) -> Result<(), DiskError> {
        while self.unrecovered > 0 {
            let count = self.unrecovered.min(RECOVERY_SLICE_BYTES);
            cx.disk().transfer_unstored(DiskAccess::Read, count)?;
            self.unrecovered -= count;
            let partition = self.partition.clone();
            cx.emit(BrokerEvent::OldBytesRecovered { partition, remaining: self.unrecovered });
        }
        Ok(())
    }

    pub(super) fn assume_complete(&mut self) {
        self.missing = 0;
    }

    /// Marks all of the data as present without replicating it.
    pub fn complete(&mut self, cx: &mut BrokerContext<'_>) -> Result<(), DiskError> {
        if self.missing == 0 { Ok(()) } else { self.store(0, cx) }
    }

    /// The follower's fetch offset, or `None` once it has all of the data.
    pub fn fetch_offset(&self) -> Option<Offset> {
        (self.missing > 0).then(|| Offset(-1 - self.missing.cast_signed()))
    }

    /// The number of bytes that a follower fetching at this offset is missing.
    pub fn missing_at(offset: Offset) -> u64 {
        u64::try_from(-1 - offset.0).unwrap_or(0)
    }

    /// Appends `count` bytes received from the leader. Retry after `WouldBlock`.
    pub fn append(&mut self, count: u64, cx: &mut BrokerContext<'_>) -> Result<(), DiskError> {
        cx.disk().transfer_unstored(DiskAccess::Write, count)?;
        self.store(self.missing.saturating_sub(count), cx)?;
        let partition = self.partition.clone();
        cx.emit(BrokerEvent::OldBytesCopied { partition, remaining: self.missing });
        Ok(())
    }

    fn store(&mut self, missing: u64, cx: &mut BrokerContext<'_>) -> Result<(), DiskError> {
        let content = Self::encode(self.size - missing);
        match cx.disk().write(&self.path, 0, &content) {
            Err(DiskError::NotFound) => cx.disk().append(&self.path, &content)?,
            result => result?,
        }
        if missing == 0 {
            cx.disk().sync(&self.path);
        }
        self.missing = missing;
        Ok(())
    }

    /// Encodes a byte count twice, so that corruption can be detected.
    pub fn encode(count: u64) -> Bytes {
        count.to_be_bytes().repeat(2).into()
    }

    /// Decodes a byte count. Returns 0 if it is corrupt.
    pub fn decode(bytes: &[u8]) -> u64 {
        match bytes.split_first_chunk::<8>() {
            Some((count, copy)) if count == copy => u64::from_be_bytes(*count),
            _ => 0,
        }
    }
}
