//! The bytes that a partition already has when a simulation begins. They come before the first
//! record and have no offsets and no content, but they keep disks and networks busy.
//!
//! A follower copies them before any record. While it lacks `n` of them, it fetches at offset
//! `-1 - n`, and the "records" of a response are the number of bytes that were sent. A small file
//! holds the number that it has. After an unclean stop, one segment's worth of them is recovered.

use bytes::Bytes;
use kafka_wire::id::{Offset, TopicPartition};
use machine::{DiskAccess, DiskError};

use super::files::{OLD_BYTES_FILE, read_whole_file};
use crate::event::{BrokerContext, BrokerEvent};

/// Other work gets the disk between the slices of a recovery.
const RECOVERY_SLICE_BYTES: u64 = 8 * 1024 * 1024;

/// The old bytes of one replica.
pub struct OldBytes {
    partition: TopicPartition,
    path: String,
    size: u64,
    missing: u64,
    unrecovered: u64,
}

impl OldBytes {
    /// For a replica that has none of them yet.
    pub(super) fn new(partition: &TopicPartition, dir: &str, size: u64) -> Self {
        let path = format!("{dir}/{OLD_BYTES_FILE}");
        Self { partition: partition.clone(), path, size, missing: size, unrecovered: 0 }
    }

    /// Reads how many there are. Up to `unflushed` of them have to be recovered.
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

    /// After `WouldBlock`, repeat the call.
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

    /// The replica has all of them without copying.
    pub fn complete(&mut self, cx: &mut BrokerContext<'_>) -> Result<(), DiskError> {
        if self.missing == 0 { Ok(()) } else { self.store(0, cx) }
    }

    /// Where a follower fetches; `None` once it has all of them.
    pub fn fetch_offset(&self) -> Option<Offset> {
        (self.missing > 0).then(|| Offset(-1 - self.missing.cast_signed()))
    }

    /// How many a follower lacks that fetches at this offset.
    pub fn missing_at(offset: Offset) -> u64 {
        u64::try_from(-1 - offset.0).unwrap_or(0)
    }

    /// Takes what the leader has sent. After `WouldBlock`, repeat the call.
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

    /// The number is written twice, so that damage is detected.
    pub fn encode(count: u64) -> Bytes {
        count.to_be_bytes().repeat(2).into()
    }

    /// 0 if it is damaged.
    pub fn decode(bytes: &[u8]) -> u64 {
        match bytes.split_first_chunk::<8>() {
            Some((count, copy)) if count == copy => u64::from_be_bytes(*count),
            _ => 0,
        }
    }
}
