//! A log segment: a file of record batches, its indexes, and offset lookup (`LogSegment`).

use std::collections::VecDeque;
use std::ops::Range;

use bytes::Bytes;
use kafka_wire::id::Offset;
use kafka_wire::record_batch::{RECORD_BATCH_OVERHEAD, RecordBatchHeader};
use machine::DiskError;

use super::files::{create_empty_file, segment_path};
use super::index::{AbortedTxn, Index, OffsetPosition, TimestampOffset};
use super::{LogAppendInfo, LogError};
use crate::config::TopicConfig;
use crate::event::BrokerContext;

/// The number of recent batches whose positions are cached. Reads near the log end hit this cache.
const MAX_RECENT_BATCHES: usize = 64;
/// The read size in bytes when searching for a batch.
const SCAN_CHUNK_BYTES: usize = 64 * 1024;
/// The minimum number of bytes to read, because the batch may be some distance after its index
/// entry.
const MIN_READ_BYTES: usize = 4 * 1024;
/// No timestamp is known.
pub(super) const NO_TIMESTAMP: i64 = -1;

#[derive(Clone, Debug)]
pub(super) struct LogSegment {
    pub base_offset: Offset,
    pub path: String,
    /// The length of the file in bytes.
    pub size: u64,
    pub offset_index: Index<OffsetPosition>,
    pub time_index: Index<TimestampOffset>,
    pub txn_index: Index<AbortedTxn>,
    /// The largest timestamp (ms), and the offset that its time index entry will have.
    pub max_timestamp_and_offset: (i64, Offset),
    /// The largest timestamp of the first batch, from which the segment's age is measured.
    pub rolling_based_timestamp: Option<i64>,
    /// The wall clock time in ms at which the segment was created or opened.
    pub created_ms: i64,
    /// How much earlier than `segment.ms` the segment is rolled.
    pub roll_jitter_ms: i64,
    bytes_since_last_index_entry: u64,
    /// The base offsets and positions of the latest batches.
    recent_batches: VecDeque<(Offset, u32)>,
}

impl LogSegment {
    /// An empty segment whose files do not exist yet.
    pub fn new(dir: &str, base_offset: Offset, created_ms: i64) -> Self {
        let path = |extension| segment_path(dir, base_offset, extension);
        Self {
            base_offset,
            path: path("log"),
            size: 0,
            offset_index: Index::new(path("index")),
            time_index: Index::new(path("timeindex")),
            txn_index: Index::new(path("txnindex")),
            max_timestamp_and_offset: (NO_TIMESTAMP, base_offset),
            rolling_based_timestamp: None,
            created_ms,
            roll_jitter_ms: 0,
            bytes_since_last_index_entry: 0,
            recent_batches: VecDeque::new(),
        }
    }

    /// An empty segment with a random `segment.jitter.ms`.
    pub fn with_jitter(
        dir: &str,
        base_offset: Offset,
        config: &TopicConfig,
        cx: &mut BrokerContext<'_>,
    ) -> Self {
        let max_jitter = config.segment_jitter.min(config.segment_age_max).as_millis();
        let mut segment = Self::new(dir, base_offset, cx.wall_time().as_millis());
        if max_jitter > 0 {
            segment.roll_jitter_ms = cx.rng("segment jitter").below(max_jitter) as i64;
        }
        segment
    }

    /// The files that every segment has.
    pub fn paths(&self) -> [&str; 3] {
        [&self.path, self.offset_index.path(), self.time_index.path()]
    }

    pub fn txn_index_path(&self) -> Option<&str> {
        self.txn_index.has_file.then(|| self.txn_index.path())
    }

    /// Creates the segment's files, or empties existing ones.
    pub fn create_files(&self, cx: &mut BrokerContext<'_>) -> Result<(), DiskError> {
        self.paths().into_iter().try_for_each(|path| create_empty_file(path, cx))
    }

    /// The offset relative to the base offset, as used in indexes. Offsets that do not fit are
    /// never appended.
    fn relative_offset(&self, offset: Offset) -> u32 {
        u32::try_from(offset.0.saturating_sub(self.base_offset.0).max(0)).unwrap_or(u32::MAX)
    }

    /// Updates the segment after an append to the file, and adds index entries at the configured
    /// interval. The first append is never indexed.
    pub fn record_append(&mut self, info: &LogAppendInfo, interval_bytes: u32) {
        if self.size == 0 {
            self.rolling_based_timestamp = Some(info.max_timestamp_and_offset.0);
        }
        if info.max_timestamp_and_offset.0 > self.max_timestamp_and_offset.0 {
            self.max_timestamp_and_offset = info.max_timestamp_and_offset;
        }
        if self.bytes_since_last_index_entry > u64::from(interval_bytes) {
            let offset = self.relative_offset(info.last_offset);
            self.offset_index.push(OffsetPosition { offset, position: self.size as u32 });
            self.maybe_append_time_index();
            self.bytes_since_last_index_entry = 0;
        }
        self.bytes_since_last_index_entry += info.bytes;
        self.size += info.bytes;
    }

    /// Like [`Self::record_append`], for a single batch that is being recovered or copied by the
    /// cleaner.
    pub fn record_batch(&mut self, header: &RecordBatchHeader, interval_bytes: u32) {
        let info = LogAppendInfo {
            first_offset: header.base_offset,
            last_offset: header.last_offset(),
            bytes: header.size as u64,
            max_timestamp_and_offset: (header.max_timestamp, header.last_offset()),
            log_append_time: None,
        };
        self.record_append(&info, interval_bytes);
    }

    pub fn remember_batch(&mut self, base_offset: Offset, position: u64) {
        if self.recent_batches.len() == MAX_RECENT_BATCHES {
            self.recent_batches.pop_front();
        }
        self.recent_batches.push_back((base_offset, position as u32));
    }

    /// Indexes the largest timestamp if it is larger than the last indexed one
    /// (`TimeIndex.maybeAppend`).
    fn maybe_append_time_index(&mut self) {
        let last = self.time_index.entries().last().map_or(NO_TIMESTAMP, |last| last.timestamp);
        let (timestamp, offset) = self.max_timestamp_and_offset;
        if timestamp > last {
            let offset = self.relative_offset(offset);
            self.time_index.push(TimestampOffset { timestamp, offset });
        }
    }

    /// Completes the indexes, because no more records will be appended for now.
    pub fn on_become_inactive_segment(
        &mut self,
        cx: &mut BrokerContext<'_>,
    ) -> Result<(), DiskError> {
        self.maybe_append_time_index();
        self.write_indexes(cx)
    }

    /// Replaces the index files after a full scan of the segment has rebuilt the indexes.
    pub fn replace_indexes(&mut self, cx: &mut BrokerContext<'_>) -> Result<(), DiskError> {
        self.bytes_since_last_index_entry = 0;
        self.offset_index.replace_file(cx)?;
        self.time_index.replace_file(cx)?;
        self.on_become_inactive_segment(cx)
    }

    /// Writes the index entries that are not yet in the files.
    pub fn write_indexes(&mut self, cx: &mut BrokerContext<'_>) -> Result<(), DiskError> {
        self.offset_index.write_to_file(cx)?;
        self.txn_index.write_to_file(cx)?;
        self.time_index.write_to_file(cx)
    }

    /// Kafka memory-maps the offset and time indexes, and rebuilds them for the active segment
    /// after a crash. Writing these files can therefore be deferred until several entries have
    /// accumulated, or the segment is flushed or closed.
    pub fn are_index_files_due(&self) -> bool {
        !self.txn_index.is_written() || self.offset_index.unwritten_entries() >= 32
    }

    /// The position of the batch with this offset, or of an earlier batch.
    #[inline]
    pub fn position_at_or_before(&self, offset: Offset) -> u64 {
        // Most readers want the last batch.
        if let Some((_, position)) = self.recent_batches.back().filter(|(base, _)| *base <= offset)
        {
            return u64::from(*position);
        }
        if self.recent_batches.front().is_some_and(|(first, _)| *first <= offset) {
            let after = self.recent_batches.partition_point(|(base, _)| *base <= offset);
            return u64::from(self.recent_batches[after - 1].1);
        }
        let relative = self.relative_offset(offset);
        let entries = self.offset_index.entries();
        let after = entries.partition_point(|entry| entry.offset <= relative);
        after.checked_sub(1).map_or(0, |index| u64::from(entries[index].position))
    }

    /// An upper limit for the end of all batches below this offset.
    fn position_after(&self, offset: Offset) -> u64 {
        if self.recent_batches.back().is_some_and(|(base, _)| *base < offset) {
            return self.size;
        }
        if self.recent_batches.front().is_some_and(|(first, _)| *first <= offset) {
            let next = self.recent_batches.partition_point(|(base, _)| *base < offset);
            return self.recent_batches.get(next).map_or(self.size, |(_, at)| u64::from(*at));
        }
        // An index entry holds the last offset of an append, whose first offset may be lower.
        let relative = self.relative_offset(offset);
        let entries = self.offset_index.entries();
        let next = entries.partition_point(|entry| entry.offset < relative) + 1;
        entries.get(next).map_or(self.size, |entry| u64::from(entry.position))
    }

    /// Calls `visit` for each batch starting at this position, until it returns true. Returns
    /// `Corrupt` for anything that is not a valid batch. The bytes passed to `visit` start at the
    /// batch, but are only guaranteed to be complete for a control batch.
    pub fn scan_batches(
        &self,
        mut position: u64,
        cx: &mut BrokerContext<'_>,
        mut visit: impl FnMut(u64, &RecordBatchHeader, &[u8]) -> bool,
    ) -> Result<(), LogError> {
        while position < self.size {
            let length = SCAN_CHUNK_BYTES.min((self.size - position) as usize);
            let chunk = cx.disk().read(&self.path, position, length)?;
            if chunk.len() < RECORD_BATCH_OVERHEAD {
                return Err(LogError::Corrupt);
            }
            let mut at = 0;
            while let Some(rest) = chunk.get(at..)
                && rest.len() >= RECORD_BATCH_OVERHEAD
            {
                let header = read_header(rest).ok_or(LogError::Corrupt)?;
                if header.size as u64 > self.size - position {
                    return Err(LogError::Corrupt);
                }
                if header.is_control() && header.size > rest.len() && at > 0 {
                    break;
                }
                if visit(position, &header, rest) {
                    return Ok(());
                }
                at += header.size;
                position += header.size as u64;
            }
        }
        Ok(())
    }

    /// The first batch that ends after this offset, with its position.
    pub fn translate_offset(
        &self,
        offset: Offset,
        cx: &mut BrokerContext<'_>,
    ) -> Result<Option<(u64, RecordBatchHeader)>, LogError> {
        let mut found = None;
        self.scan_batches(self.position_at_or_before(offset), cx, |position, header, _| {
            found = (header.next_offset() > offset).then_some((position, *header));
            found.is_some()
        })?;
        Ok(found)
    }

    /// Reads complete batches, from the first batch at or after `from` up to `end`. Returns at most
    /// `max_bytes`, but at least one batch. The result is empty if the segment has no such batch.
    #[inline]
    pub fn read(
        &self,
        from: Offset,
        end: Offset,
        max_bytes: usize,
        cx: &mut BrokerContext<'_>,
    ) -> Result<Bytes, LogError> {
        let mut position = self.position_at_or_before(from);
        let wanted = self.position_after(end).saturating_sub(position) as usize;
        let mut length = max_bytes.min(wanted).max(MIN_READ_BYTES);
        while position < self.size {
            length = length.min((self.size - position) as usize);
            let bytes = cx.disk().read(&self.path, position, length)?;
            match find_batches(&bytes, from, end, max_bytes)? {
                BatchSearch::Found(range) if range.len() == bytes.len() => return Ok(bytes),
                BatchSearch::Found(range) => return Ok(bytes.slice(range)),
                BatchSearch::MoreBytesNeeded { at, count } => {
                    position += at as u64;
                    if position != self.size && position + count as u64 > self.size {
                        return Err(LogError::Corrupt);
                    }
                    length = length.max(count);
                }
            }
        }
        Ok(Bytes::new())
    }

    /// The largest timestamp before this position, with its offset. Uses the time index up to
    /// `offset`, and reads the batches after it.
    pub fn max_timestamp_before(
        &self,
        offset: Offset,
        end_position: u64,
        cx: &mut BrokerContext<'_>,
    ) -> Result<(i64, Offset), LogError> {
        let relative = self.relative_offset(offset);
        let entries = self.time_index.entries();
        let kept = entries.partition_point(|entry| entry.offset < relative);
        let mut largest = self.indexed_timestamp(&entries[..kept]);
        self.scan_batches(self.position_at_or_before(largest.1), cx, |position, header, _| {
            if position < end_position && header.max_timestamp > largest.0 {
                largest = (header.max_timestamp, header.last_offset());
            }
            position >= end_position
        })?;
        Ok(largest)
    }

    /// The timestamp and absolute offset of the last of these time index entries.
    pub fn indexed_timestamp(&self, entries: &[TimestampOffset]) -> (i64, Offset) {
        entries.last().map_or((NO_TIMESTAMP, self.base_offset), |last| {
            (last.timestamp, Offset(self.base_offset.0 + i64::from(last.offset)))
        })
    }

    /// Updates the segment after its file was truncated to `size` bytes and the log to `end`.
    pub fn update_after_truncation(
        &mut self,
        end: Offset,
        size: u64,
        max_timestamp_and_offset: (i64, Offset),
        now_ms: i64,
    ) {
        let relative = self.relative_offset(end);
        self.offset_index.truncate_to(relative.into());
        self.time_index.truncate_to(relative.into());
        self.txn_index.truncate_to(end.0);
        while self.recent_batches.back().is_some_and(|(_, at)| u64::from(*at) >= size) {
            self.recent_batches.pop_back();
        }
        self.size = size;
        self.bytes_since_last_index_entry = 0;
        self.max_timestamp_and_offset = max_timestamp_and_offset;
        if size == 0 {
            self.rolling_based_timestamp = None;
            self.created_ms = now_ms;
        }
    }

    /// The wall clock time from which `retention.ms` is measured: the segment's largest timestamp,
    /// or its creation time if there is none.
    pub fn largest_timestamp(&self) -> i64 {
        match self.max_timestamp_and_offset.0 {
            timestamp if timestamp >= 0 => timestamp,
            _ => self.created_ms,
        }
    }
}

/// The header of a batch; `None` if its offsets are not valid in a log.
fn read_header(bytes: &[u8]) -> Option<RecordBatchHeader> {
    let header = RecordBatchHeader::read(bytes).ok()?;
    (header.base_offset >= Offset::ZERO && header.last_offset_delta >= 0).then_some(header)
}

enum BatchSearch {
    Found(Range<usize>),
    /// The first matching batch begins at `at` or later. At least `count` bytes from there are
    /// needed to continue.
    MoreBytesNeeded {
        at: usize,
        count: usize,
    },
}

/// Searches for complete batches, starting with the first one that ends after `from`.
fn find_batches(
    bytes: &[u8],
    from: Offset,
    end: Offset,
    max_bytes: usize,
) -> Result<BatchSearch, LogError> {
    let mut start = 0;
    let first = loop {
        let rest = bytes.get(start..).unwrap_or_default();
        if rest.len() < RECORD_BATCH_OVERHEAD {
            return Ok(BatchSearch::MoreBytesNeeded { at: start, count: RECORD_BATCH_OVERHEAD });
        }
        let header = read_header(rest).ok_or(LogError::Corrupt)?;
        if header.next_offset() > from {
            break header;
        }
        start += header.size;
    };
    if first.next_offset() > end {
        return Ok(BatchSearch::Found(0..0));
    }
    if start + first.size > bytes.len() {
        return Ok(BatchSearch::MoreBytesNeeded { at: start, count: first.size });
    }
    let mut stop = start + first.size;
    while let Some(header) = read_header(&bytes[stop..])
        && header.next_offset() <= end
        && stop + header.size <= bytes.len().min(start.saturating_add(max_bytes))
    {
        stop += header.size;
    }
    Ok(BatchSearch::Found(start..stop))
}
