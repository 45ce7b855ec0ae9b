//! The indexes of a segment: offsets to file positions, timestamps to offsets, and aborted
//! transactions (`OffsetIndex`, `TimeIndex`, `TransactionIndex`).
//!
//! Kafka maps index files into memory and preallocates those of the active segment as sparse files.
//! Here a file contains only its entries; [`Index::displayed_size`] returns the size that Kafka's
//! file would have. While the disk is stalled, the file may lag behind the entries in memory. It is
//! updated with the next entry, before the segment is rolled, and at a clean shutdown; after a
//! crash it is rebuilt.

use bytes::{Buf, BufMut};
use kafka_wire::id::Offset;
use machine::DiskError;

use crate::event::BrokerContext;

/// An index entry. 32-bit offsets are relative to the segment's base offset.
pub(super) trait IndexEntry: Copy {
    /// The size of an entry in the file.
    const SIZE: usize;
    fn write(self, to: &mut Vec<u8>);
    /// Reads an entry from exactly `SIZE` bytes.
    fn read(from: &[u8]) -> Self;
    fn offset(self) -> i64;
}

/// The append whose last offset is `offset` begins at byte `position` of the segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct OffsetPosition {
    pub offset: u32,
    pub position: u32,
}

/// No record up to `offset` has a larger timestamp (ms).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct TimestampOffset {
    pub timestamp: i64,
    pub offset: u32,
}

/// An aborted transaction, in the index of the segment that contains its marker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct AbortedTxn {
    pub producer_id: i64,
    pub first_offset: Offset,
    /// The offset of the marker.
    pub last_offset: Offset,
    /// The last stable offset: no transaction that ends later starts before this offset.
    pub last_stable_offset: Offset,
}

impl IndexEntry for AbortedTxn {
    const SIZE: usize = 34;
    fn write(self, to: &mut Vec<u8>) {
        to.put_i16(0); // the version
        to.put_i64(self.producer_id);
        for offset in [self.first_offset, self.last_offset, self.last_stable_offset] {
            to.put_i64(offset.0);
        }
    }
    fn read(mut from: &[u8]) -> Self {
        from.advance(2);
        Self {
            producer_id: from.get_i64(),
            first_offset: Offset(from.get_i64()),
            last_offset: Offset(from.get_i64()),
            last_stable_offset: Offset(from.get_i64()),
        }
    }
    fn offset(self) -> i64 {
        self.last_offset.0
    }
}

impl IndexEntry for OffsetPosition {
    const SIZE: usize = 8;
    fn write(self, to: &mut Vec<u8>) {
        to.extend_from_slice(&self.offset.to_be_bytes());
        to.extend_from_slice(&self.position.to_be_bytes());
    }
    fn read(from: &[u8]) -> Self {
        Self { offset: read_u32(&from[..4]), position: read_u32(&from[4..]) }
    }
    fn offset(self) -> i64 {
        self.offset.into()
    }
}

impl IndexEntry for TimestampOffset {
    const SIZE: usize = 12;
    fn write(self, to: &mut Vec<u8>) {
        to.extend_from_slice(&self.timestamp.to_be_bytes());
        to.extend_from_slice(&self.offset.to_be_bytes());
    }
    fn read(from: &[u8]) -> Self {
        let timestamp = i64::from(read_u32(&from[..4])) << 32 | i64::from(read_u32(&from[4..8]));
        Self { timestamp, offset: read_u32(&from[8..]) }
    }
    fn offset(self) -> i64 {
        self.offset.into()
    }
}

fn read_u32(bytes: &[u8]) -> u32 {
    u32::from_be_bytes(bytes.try_into().expect("fields are read four bytes at a time"))
}

#[derive(Clone, Debug)]
pub(super) struct Index<E> {
    path: String,
    entries: Vec<E>,
    /// The number of entries in the file.
    entries_in_file: usize,
    /// The number of leading entries in the file that match the entries in memory.
    entries_in_sync: usize,
    /// Whether the file has been read or written. A transaction index has no file until then.
    pub has_file: bool,
}

impl<E: IndexEntry> Index<E> {
    /// An empty index, whose file does not exist yet.
    pub fn new(path: String) -> Self {
        Self { path, entries: Vec::new(), entries_in_file: 0, entries_in_sync: 0, has_file: false }
    }

    /// Loads an index; `None` unless the file consists of complete entries with increasing offsets.
    pub fn load(path: &str, bytes: &[u8]) -> Option<Self> {
        let entries: Vec<E> = bytes.chunks_exact(E::SIZE).map(E::read).collect();
        let ascending = entries.is_sorted_by_key(|entry| entry.offset());
        let count = entries.len();
        (ascending && count * E::SIZE == bytes.len()).then(|| Self {
            path: path.to_owned(),
            entries,
            entries_in_file: count,
            entries_in_sync: count,
            has_file: true,
        })
    }

    /// Marks the content of the file as outdated, so that the next write replaces it.
    pub fn replace_file(&mut self, cx: &mut BrokerContext<'_>) -> Result<(), DiskError> {
        let length = match cx.disk().len(&self.path) {
            Err(DiskError::NotFound) => cx.disk().append(&self.path, &[]).map(|()| 0),
            length => length,
        }?;
        self.entries_in_file = length.div_ceil(E::SIZE as u64) as usize;
        self.entries_in_sync = 0;
        self.has_file = true;
        Ok(())
    }

    pub fn path(&self) -> &str {
        &self.path
    }

    pub fn entries(&self) -> &[E] {
        &self.entries
    }

    pub fn push(&mut self, entry: E) {
        self.entries.push(entry);
    }

    /// Removes the entries at or after this offset.
    pub fn truncate_to(&mut self, offset: i64) {
        let keep = self.entries.partition_point(|entry| entry.offset() < offset);
        self.entries.truncate(keep);
        self.entries_in_sync = self.entries_in_sync.min(keep);
    }

    pub fn is_written(&self) -> bool {
        self.entries_in_sync == self.entries_in_file && self.entries_in_sync == self.entries.len()
    }

    /// Writes the entries that are not yet in the file.
    pub fn write_to_file(&mut self, cx: &mut BrokerContext<'_>) -> Result<(), DiskError> {
        if self.entries_in_file > self.entries_in_sync {
            cx.disk().truncate(&self.path, (self.entries_in_sync * E::SIZE) as u64)?;
            self.entries_in_file = self.entries_in_sync;
        }
        let missing = &self.entries[self.entries_in_sync..];
        if !missing.is_empty() {
            let mut bytes = Vec::with_capacity(missing.len() * E::SIZE);
            missing.iter().for_each(|entry| entry.write(&mut bytes));
            cx.disk().append(&self.path, &bytes)?;
            self.has_file = true;
            self.entries_in_file = self.entries.len();
            self.entries_in_sync = self.entries_in_file;
        }
        Ok(())
    }

    pub fn unwritten_entries(&self) -> usize {
        self.entries.len() - self.entries_in_sync
    }

    /// The size that `ls` shows for Kafka's file. For an active segment, this is the preallocated
    /// size, rounded down to complete entries.
    pub fn displayed_size(&self, active: bool, max_bytes: u32) -> u64 {
        let entries = if active { Self::max_entries(max_bytes) } else { self.entries.len() };
        (entries * E::SIZE) as u64
    }

    /// The number of entries that fit in a file of this size.
    pub fn max_entries(max_bytes: u32) -> usize {
        max_bytes as usize / E::SIZE
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_match_the_kafka_format() {
        let mut bytes = Vec::new();
        OffsetPosition { offset: 31, position: 16205 }.write(&mut bytes);
        OffsetPosition { offset: 47, position: 32410 }.write(&mut bytes);
        assert_eq!(bytes, [0, 0, 0, 0x1f, 0, 0, 0x3f, 0x4d, 0, 0, 0, 0x2f, 0, 0, 0x7e, 0x9a]);
        let index = Index::<OffsetPosition>::load("i", &bytes).expect("two entries");
        assert_eq!(index.entries()[1], OffsetPosition { offset: 47, position: 32410 });
        assert!(Index::<OffsetPosition>::load("i", &bytes[..12]).is_none());
        bytes.clear();
        let entry = TimestampOffset { timestamp: 1_795_212_571_631, offset: 19 };
        entry.write(&mut bytes);
        assert_eq!(bytes, [0, 0, 1, 0xa1, 0xfb, 1, 0xf3, 0xef, 0, 0, 0, 0x13]);
        assert_eq!(TimestampOffset::read(&bytes), entry);
        let times = Index::<TimestampOffset>::new("t".into());
        assert_eq!(times.displayed_size(true, 10 * 1024 * 1024), 10_485_756);
        assert_eq!(times.displayed_size(false, 10 * 1024 * 1024), 0);
    }
}
