//! Log compaction (`LogCleaner`): only the latest record for each key is kept, at its original
//! offset. Records of aborted transactions are removed, as are expired tombstones and markers.
//!
//! ```text
//!   map the keys of the dirty part ─► for each group of segments that fit into one:
//!   copy to .cleaned ─► sync ─► rename over the first, delete the others ─► index ─► sync
//! ```
//! The rename is the one step that changes the log. While an empty `<base offset>.swap` exists, the
//! loader rebuilds the indexes of that segment and deletes the segments that it overlaps.
//!
//! Differences from Kafka 2.5:
//! - `delete.retention.ms` is measured from record timestamps. Kafka uses file modification times.
//! - The first dirty offset is not checkpointed, so the whole log is dirty after a restart.
//! - The last batch of a segment is always retained, even if it becomes empty, so that the loader
//!   can distinguish a compacted segment from one that lost its tail.

use std::collections::BTreeMap;

use bytes::Bytes;
use kafka_wire::id::Offset;
use kafka_wire::record_batch::{RecordBatchHeader, split_batches, visit_records, with_records};
use machine::{DiskError, SortedSet, defect};

use super::files::{create_empty_file, ignore_not_found, segment_path};
use super::log_segment::LogSegment;
use super::{Log, LogError};
use crate::event::{BrokerContext, BrokerEvent};

/// The default of `log.cleaner.io.buffer.size`, half of which is for reading.
const SLICE_BYTES: usize = 256 * 1024;
/// The default of `log.cleaner.dedupe.buffer.size`.
const OFFSET_MAP_BYTES_MAX: usize = 128 << 20;
/// The memory that an offset map entry needs in addition to its key.
const OFFSET_MAP_ENTRY_BYTES: usize = 64;

/// One compaction pass over a log.
pub(super) struct Cleaner {
    /// The dirty ratio, in millionths.
    pub dirty_ratio: u64,
    /// The expected value of [`Log::removals`], provided that only this cleaner modifies the log.
    removals: u64,
    /// The next offset to read.
    next: Offset,
    filter: RecordFilter,
    /// The exclusive end offset of the current segment group.
    group_end: Offset,
    /// The segment that will replace the current group.
    cleaned: LogSegment,
    rewritten: Vec<(Offset, u32, u32)>,
    step: Step,
}

enum Step {
    BuildOffsetMap,
    BeginGroup,
    Read,
    Write(Vec<u8>),
    /// Waits until these files and the directory are synced, then continues with the step.
    Sync(Vec<String>, Box<Step>),
    Swap,
    WriteIndexes,
    EndGroup,
}

/// Decides which records are retained. The filter must see all batches, in order.
#[derive(Default)]
struct RecordFilter {
    /// The latest offset of each key between the first dirty offset and `end`.
    offset_map: BTreeMap<Box<[u8]>, Offset>,
    offset_map_bytes: usize,
    end: Offset,
    /// Tombstones and markers with timestamps up to this time are removed, provided that an earlier
    /// pass has already cleaned that part of the log.
    delete_horizon_ms: Option<i64>,
    /// The producers that have had a batch retained since their last marker.
    retained_transactions: SortedSet<i64>,
}

/// A batch, and whether its transaction was aborted.
type SourceBatch = (RecordBatchHeader, Bytes, bool);

impl Cleaner {
    /// Returns `None` if the log does not need cleaning. The active segment is never cleaned, nor
    /// are segments with open transactions or within `min.compaction.lag.ms`
    /// (`LogCleanerManager.cleanableOffsets`).
    pub fn for_log(log: &Log, now_ms: i64) -> Option<Box<Self>> {
        let config = Some(&log.config).filter(|config| config.compact)?;
        let first_dirty = log.first_dirty_offset.max(log.log_start_offset);
        let stable = log.segment_index_of(log.last_stable_offset().min(log.recovery_point));
        let clean = log.segment_index_of(first_dirty);
        let age = |timestamp| now_ms.saturating_sub(timestamp);
        let lag = config.compaction_lag_min_ms;
        let is_young =
            |index: &usize| lag > 0 && age(log.segments[*index].largest_timestamp()) < lag;
        let uncleanable = (clean..stable).find(is_young).unwrap_or(stable);
        let bytes = |from| (from..uncleanable).map(|index| log.segments[index].size).sum::<u64>();
        let dirty_ratio = bytes(clean) * 1_000_000 / bytes(0).max(1);
        let oldest = &log.segments[clean];
        let is_overdue = age(oldest.rolling_based_timestamp.unwrap_or(oldest.largest_timestamp()))
            > config.compaction_lag_max_ms;
        if uncleanable <= clean || (dirty_ratio <= config.dirty_ratio_min && !is_overdue) {
            return None;
        }
        let cleaned_at = log
            .segments
            .range(..clean)
            .next_back()
            .map(|last| last.largest_timestamp().min(now_ms));
        let filter = RecordFilter {
            end: log.segments[uncleanable].base_offset,
            delete_horizon_ms: cleaned_at.map(|at| at.saturating_sub(config.delete_retention_ms)),
            ..RecordFilter::default()
        };
        let start = log.segments[0].base_offset;
        Some(Box::new(Self {
            dirty_ratio,
            removals: log.removals,
            next: first_dirty,
            filter,
            group_end: start,
            cleaned: LogSegment::new(&log.dir, start, now_ms),
            rewritten: Vec::new(),
            step: Step::BuildOffsetMap,
        }))
    }

    /// Returns whether the pass is complete. Also returns `WouldBlock` while waiting for a sync.
    pub fn clean_slice(
        &mut self,
        log: &mut Log,
        cx: &mut BrokerContext<'_>,
    ) -> Result<bool, DiskError> {
        if log.removals == self.removals && log.config.compact && log.deleted_dir_name.is_none() {
            match self.advance(log, cx) {
                Ok(is_done) => return Ok(is_done),
                Err(LogError::Disk(error)) => return Err(error),
                // The log is uncleanable until the broker restarts (KIP-346).
                Err(_) => log.first_dirty_offset = Offset(i64::MAX),
            }
        }
        ignore_not_found(cx.disk().remove(&self.path(log, "log.cleaned")))?;
        Ok(true)
    }

    fn path(&self, log: &Log, extension: &str) -> String {
        segment_path(&log.dir, self.cleaned.base_offset, extension)
    }

    fn advance(&mut self, log: &mut Log, cx: &mut BrokerContext<'_>) -> Result<bool, LogError> {
        let cleaned = self.path(log, "log.cleaned");
        let swap = self.path(log, "swap");
        self.step = match &mut self.step {
            Step::BuildOffsetMap if self.next >= self.filter.end => Step::BeginGroup,
            Step::BuildOffsetMap => {
                for batch in self.read(log, cx)? {
                    self.filter.add_keys(&batch)?;
                }
                Step::BuildOffsetMap
            }
            Step::BeginGroup if self.group_end >= self.filter.end => {
                log.first_dirty_offset = self.filter.end;
                return Ok(true);
            }
            Step::BeginGroup => {
                self.begin_group(log, cx)?;
                Step::Read
            }
            Step::Read if self.next >= self.group_end => {
                create_empty_file(&swap, cx)?;
                Step::Sync(vec![cleaned, swap], Box::new(Step::Swap))
            }
            Step::Read => Step::Write(self.clean_batches(log, cx)?),
            Step::Write(batches) => {
                cx.disk().append(&cleaned, batches)?;
                Step::Read
            }
            Step::Sync(paths, then) => {
                let ticket = match paths.pop() {
                    Some(path) => cx.disk().sync(&path),
                    None => {
                        self.step = std::mem::replace(then, Step::Read);
                        cx.disk().sync_dir(&log.dir)
                    }
                };
                return Err(DiskError::WouldBlock(ticket).into());
            }
            Step::Swap => {
                cx.disk().rename(&cleaned, &self.cleaned.path)?;
                self.replace_segments(log, cx);
                Step::WriteIndexes
            }
            Step::WriteIndexes => {
                log.run_file_operations(cx)?;
                // The cleaned segment contains no records of aborted transactions.
                ignore_not_found(cx.disk().remove(self.cleaned.txn_index.path()))?;
                let index = log.segment_index_of(self.cleaned.base_offset);
                log.segments[index].replace_indexes(cx)?;
                let [_, offsets, times] = self.cleaned.paths().map(str::to_owned);
                Step::Sync(vec![offsets, times], Box::new(Step::EndGroup))
            }
            Step::EndGroup => {
                ignore_not_found(cx.disk().remove(&swap))?;
                Step::BeginGroup
            }
        };
        Ok(false)
    }

    /// Reads the next batches, all from the same segment.
    fn read(
        &mut self,
        log: &Log,
        cx: &mut BrokerContext<'_>,
    ) -> Result<Vec<SourceBatch>, LogError> {
        let from = self.next;
        let index = log.segment_index_of(self.next);
        let end = log.segments[index + 1].base_offset;
        let records = log.segments[index].read(from, end, SLICE_BYTES, cx)?;
        let batches = split_batches(&records).map_err(|_| LogError::Corrupt)?;
        self.next = batches.last().map_or(end, |(last, _)| last.next_offset());
        if self.next <= from || !batches.iter().all(|(header, bytes)| header.is_valid_for(bytes)) {
            return Err(LogError::Corrupt);
        }
        let aborted = log.collect_aborted_transactions(from, self.next);
        let batches = batches.into_iter().map(|(header, bytes)| {
            let mut own = aborted.iter().filter(|txn| txn.producer_id == header.producer_id);
            (
                header,
                bytes,
                own.any(|txn| (txn.first_offset..txn.last_offset).contains(&header.base_offset)),
            )
        });
        Ok(batches.collect())
    }

    /// `Cleaner.groupSegmentsBySize`
    fn begin_group(&mut self, log: &Log, cx: &mut BrokerContext<'_>) -> Result<(), DiskError> {
        let base = self.group_end;
        let first = log.segment_index_of(self.group_end);
        self.cleaned = LogSegment::new(&log.dir, base, log.segments[first].created_ms);
        create_empty_file(&self.path(log, "log.cleaned"), cx)?;
        let mut size = 0;
        for (segment, next) in log.segments.range(first..).zip(log.segments.range(first + 1..)) {
            size += segment.size;
            let fits = size <= log.config.segment_bytes.into()
                && next.base_offset.0 - base.0 <= i32::MAX.into();
            if segment.base_offset >= self.filter.end || (!fits && segment.base_offset > base) {
                break;
            }
            self.group_end = next.base_offset;
        }
        self.next = base;
        Ok(())
    }

    /// Filters the next batches and returns the retained data.
    fn clean_batches(
        &mut self,
        log: &Log,
        cx: &mut BrokerContext<'_>,
    ) -> Result<Vec<u8>, LogError> {
        let mut retained = Vec::new();
        defect!(cx, CleanerDropsEverySecondKey => {
            let latest = self.filter.offset_map.values_mut();
            latest.step_by(2).for_each(|offset| *offset = self.filter.end);
        });
        defect!(cx, CleanerDropsTombstonesAtOnce => self.filter.delete_horizon_ms = Some(i64::MAX));
        defect!(cx, CleanerKeepsOldValues => self.filter.offset_map.clear());
        for batch @ (old, ..) in self.read(log, cx)? {
            let is_needed = old.next_offset() == self.group_end
                || log.producer_state_manager.is_last_batch(&old);
            let Some(bytes) = self.filter.apply(batch, is_needed, log)? else { continue };
            let new =
                RecordBatchHeader::read(&bytes).expect("the cleaned batch has a valid header");
            if new.crc != old.crc {
                self.rewritten.push((old.base_offset, old.crc, new.crc));
            }
            self.cleaned.record_batch(&new, log.config.index_interval_bytes);
            retained.extend_from_slice(&bytes);
        }
        Ok(retained)
    }

    /// `Log.replaceSegments`
    fn replace_segments(&mut self, log: &mut Log, cx: &mut BrokerContext<'_>) {
        let first = log.segment_index_of(self.cleaned.base_offset);
        let old: Vec<_> = log.segments.drain(first..log.segment_index_of(self.group_end)).collect();
        log.segments.insert(first, self.cleaned.clone());
        old[1..].iter().for_each(|segment| log.delete_segment_files(segment, cx));
        self.removals = log.removals;
        cx.emit(BrokerEvent::LogCleaned {
            partition: log.partition.clone(),
            end: self.group_end,
            bytes_before: old.iter().map(|segment| segment.size).sum(),
            bytes_after: self.cleaned.size,
            rewritten: std::mem::take(&mut self.rewritten).into(),
        });
    }
}

impl RecordFilter {
    /// If the map is full after this batch, the rest of the log is left to the next pass.
    fn add_keys(&mut self, batch: &SourceBatch) -> Result<(), LogError> {
        let (header, bytes, is_aborted) = batch;
        if header.is_control() || *is_aborted || header.base_offset >= self.end {
            return Ok(());
        }
        let visited = visit_records(header, bytes, &mut |offset, record, _| {
            if let Some(key) = record.key.as_deref()
                && self.offset_map.insert(key.into(), offset).is_none()
            {
                self.offset_map_bytes += key.len() + OFFSET_MAP_ENTRY_BYTES;
            }
        });
        if self.offset_map_bytes > OFFSET_MAP_BYTES_MAX {
            self.end = header.next_offset();
        }
        visited.map_err(|_| LogError::Corrupt)
    }

    /// Returns the retained part of a batch (`Cleaner.cleanInto`). If `is_needed` is set, the batch
    /// is retained even if it becomes empty.
    fn apply(
        &mut self,
        batch: SourceBatch,
        is_needed: bool,
        log: &Log,
    ) -> Result<Option<Bytes>, LogError> {
        let (header, bytes, is_aborted) = batch;
        let is_expired = header.last_offset() < log.first_dirty_offset
            && Some(header.max_timestamp) <= self.delete_horizon_ms;
        if header.is_control() {
            let has_records = self.retained_transactions.remove(&header.producer_id);
            return Ok((has_records || is_needed || !is_expired).then_some(bytes));
        }
        let mut records = Vec::new();
        let mut count = 0;
        let visited = visit_records(&header, &bytes, &mut |offset, record, encoded| {
            let is_latest =
                record.key.as_deref().is_some_and(|key| self.offset_map.get(key) <= Some(&offset));
            if is_latest && !is_aborted && (record.value.is_some() || !is_expired) {
                records.extend_from_slice(encoded);
                count += 1;
            }
        });
        visited.map_err(|_| LogError::Corrupt)?;
        if count == 0 && !is_needed {
            return Ok(None);
        }
        if header.is_transactional() {
            self.retained_transactions.insert(header.producer_id);
        }
        if count == header.record_count {
            return Ok(Some(bytes));
        }
        let cleaned = with_records(&header, &bytes, &records, count);
        if cleaned.len() > bytes.len().max(log.config.message_bytes_max as usize) {
            // Recompression made the batch larger than the producer's original, and followers would
            // reject it.
            return Err(LogError::TooLarge);
        }
        Ok(Some(cleaned))
    }
}
