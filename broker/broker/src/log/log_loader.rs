//! Loads a replica's log when the broker starts (`Log.loadSegments`, `Log.recoverLog`).
//!
//! ```text
//!   list files ─► delete leftovers ─► epochs ─► each segment ┬ trusted: load its indexes
//!                     producers ◄────────────────────────────└ else: scan, truncate, reindex
//! ```
//! After a clean shutdown, all segments are trusted. Otherwise, only segments that end before the
//! recovery point are trusted, even if they are corrupt. Unusable indexes are rebuilt. Every step
//! can be retried after `WouldBlock`.

use std::collections::VecDeque;
use std::sync::Arc;

use kafka_wire::id::{LeaderEpoch, Offset, TopicPartition, Uuid};
use kafka_wire::record_batch::{self, RECORD_BATCH_OVERHEAD, RecordBatchHeader};
use machine::{DiskError, SortedMap, defect};

use super::Log;
use super::files::{self, create_empty_file, ignore_not_found, read_whole_file};
use super::index::{AbortedTxn, Index, OffsetPosition};
use super::leader_epoch_cache::LeaderEpochCache;
use super::log_segment::LogSegment;
use super::old_bytes::OldBytes;
use super::producer_state_manager::ProducerStateManager;
use crate::config::TopicConfig;
use crate::event::{BrokerContext, BrokerEvent, RecoveredLog};

/// How much of a segment is read in one slice.
const SLICE_BYTES: usize = 1024 * 1024;

/// The checkpointed state of a replica, available before its files are read.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct LogCheckpoints {
    pub recovery_point: Offset,
    pub log_start_offset: Offset,
    pub high_watermark: Offset,
    pub clean_shutdown: bool,
}

pub(super) struct LogLoader {
    partition: TopicPartition,
    topic_id: Uuid,
    dir: String,
    config: Arc<TopicConfig>,
    checkpoints: LogCheckpoints,
    old_bytes: Option<Box<OldBytes>>,
    /// The base offsets of all segments. The segments loaded so far are in `segments`.
    base_offsets: Vec<Offset>,
    segments: VecDeque<LogSegment>,
    producer_state_manager: ProducerStateManager,
    /// All batches from this offset onwards were scanned, and none is from an idempotent producer.
    without_producers: Option<Offset>,
    /// Base offsets of the segments that have a transaction index.
    txn_indexes: Vec<Offset>,
    /// Base offsets of the segments that the cleaner was replacing.
    swapped: Vec<Offset>,
    /// The first scanned segment that contains markers. Transaction indexes are rebuilt from this
    /// segment onwards.
    unindexed_markers: Option<Offset>,
    leader_epoch_cache: LeaderEpochCache,
    epochs_changed: bool,
    /// The end of the last scanned segment.
    log_end_offset: Offset,
    /// The end of the previous segment, if it was scanned.
    expected_next_base_offset: Option<Offset>,
    /// The base offset of the truncated segment. A power loss may restore the truncated records.
    truncated_segment: Option<Offset>,
    state: LogLoaderState,
}

enum LogLoaderState {
    ListFiles,
    DeleteLeftovers(Vec<String>),
    ReadLeaderEpochs,
    RecoverOldBytes,
    OpenSegment,
    ScanSegment(Box<SegmentScan>),
    RepairSegment(Box<SegmentScan>),
    /// There is no usable segment.
    CreateEmptySegment,
    LoadProducers,
    Done,
}

pub(super) enum LogLoadProgress {
    InProgress,
    /// The directory is empty.
    NoLog,
    /// Call [`LogLoader::into_log`] next.
    Loaded,
}

impl LogLoader {
    pub fn new(
        partition: TopicPartition,
        dir: String,
        config: Arc<TopicConfig>,
        checkpoints: LogCheckpoints,
        old_bytes: Option<Box<OldBytes>>,
    ) -> Self {
        let epochs = format!("{dir}/{}", files::LEADER_EPOCH_CHECKPOINT);
        Self {
            partition,
            dir,
            config,
            checkpoints,
            old_bytes,
            topic_id: Uuid::ZERO,
            base_offsets: Vec::new(),
            segments: VecDeque::new(),
            producer_state_manager: ProducerStateManager::from_snapshots(SortedMap::new()),
            without_producers: None,
            txn_indexes: Vec::new(),
            swapped: Vec::new(),
            unindexed_markers: None,
            leader_epoch_cache: LeaderEpochCache::new(epochs),
            epochs_changed: false,
            log_end_offset: Offset::ZERO,
            expected_next_base_offset: None,
            truncated_segment: None,
            state: LogLoaderState::ListFiles,
        }
    }

    /// Whether recovery truncated records from the end of the log.
    pub fn has_truncated(&self) -> bool {
        self.truncated_segment.is_some()
    }

    /// Loads the next slice.
    pub fn load_slice(&mut self, cx: &mut BrokerContext<'_>) -> Result<LogLoadProgress, DiskError> {
        loop {
            match &mut self.state {
                LogLoaderState::ListFiles => {
                    let names = files::list_dir(&self.dir, cx)?;
                    if names.is_empty() {
                        return Ok(LogLoadProgress::NoLog);
                    }
                    if names.iter().any(|name| name == files::PARTITION_METADATA) {
                        let path = format!("{}/{}", self.dir, files::PARTITION_METADATA);
                        let text = read_whole_file(&path, cx)?.unwrap_or_default();
                        let id =
                            String::from_utf8_lossy(&text).rsplit(' ').next().and_then(Uuid::parse);
                        self.topic_id = id.unwrap_or_default();
                    }
                    if let Some(old_bytes) = &mut self.old_bytes {
                        // Assume the worst case, in which the active segment was full.
                        let is_clean = self.checkpoints.clean_shutdown;
                        let unflushed = if is_clean { 0 } else { self.config.segment_bytes };
                        old_bytes.load(unflushed.into(), cx)?;
                    }
                    self.state = LogLoaderState::DeleteLeftovers(self.classify_files(&names));
                }
                LogLoaderState::DeleteLeftovers(names) => {
                    while let Some(name) = names.last() {
                        ignore_not_found(cx.disk().remove(&format!("{}/{name}", self.dir)))?;
                        names.pop();
                    }
                    self.state = LogLoaderState::ReadLeaderEpochs;
                }
                LogLoaderState::ReadLeaderEpochs => {
                    let path = format!("{}/{}", self.dir, files::LEADER_EPOCH_CHECKPOINT);
                    match read_whole_file(&path, cx)? {
                        Some(text) => self.leader_epoch_cache.load(&text),
                        None => create_empty_file(&path, cx)?,
                    }
                    self.state = LogLoaderState::RecoverOldBytes;
                }
                LogLoaderState::RecoverOldBytes => {
                    if let Some(old_bytes) = &mut self.old_bytes {
                        old_bytes.recover(cx)?;
                    }
                    self.state = LogLoaderState::OpenSegment;
                }
                LogLoaderState::OpenSegment => self.open_next_segment(cx)?,
                LogLoaderState::ScanSegment(scan) => {
                    if scan.scan_slice(self.config.index_interval_bytes, cx)? {
                        self.finish_scan();
                    }
                    return Ok(LogLoadProgress::InProgress);
                }
                LogLoaderState::RepairSegment(_) => self.repair_segment(cx)?,
                LogLoaderState::CreateEmptySegment => {
                    delete_segment_files_after(&mut self.base_offsets, 0, &self.dir, cx)?;
                    self.log_end_offset = self.checkpoints.log_start_offset.max(Offset::ZERO);
                    let end = self.log_end_offset;
                    let segment = LogSegment::with_jitter(&self.dir, end, &self.config, cx);
                    segment.create_files(cx)?;
                    self.segments.push_back(segment);
                    self.state = LogLoaderState::LoadProducers;
                }
                LogLoaderState::LoadProducers => {
                    self.load_producers(cx)?;
                    self.state = LogLoaderState::Done;
                }
                LogLoaderState::Done => return Ok(LogLoadProgress::Loaded),
            }
        }
    }

    /// Collects the segments and producer snapshots. Returns the other files: those marked as
    /// deleted, incomplete replacements, and indexes without a segment.
    fn classify_files(&mut self, names: &[String]) -> Vec<String> {
        let mut leftovers = Vec::new();
        let mut indexes = Vec::new();
        for name in names {
            match files::parse_segment_file(name) {
                Some((base, "log")) => self.base_offsets.push(base),
                Some((base, "snapshot")) => {
                    self.producer_state_manager.snapshots.insert(base, 0);
                }
                Some((base, "index" | "timeindex")) => indexes.push((base, name)),
                Some((base, "swap")) => {
                    self.swapped.push(base);
                    indexes.push((base, name));
                }
                Some((base, "txnindex")) => {
                    self.txn_indexes.push(base);
                    indexes.push((base, name));
                }
                _ if name == files::LEADER_EPOCH_CHECKPOINT
                    || name == files::OLD_BYTES_FILE
                    || name == files::PARTITION_METADATA => {}
                _ => leftovers.push(name.clone()),
            }
        }
        let orphans = indexes.into_iter().filter(|(base, _)| !self.base_offsets.contains(base));
        leftovers.extend(orphans.map(|(_, name)| name.clone()));
        leftovers
    }

    /// Whether a segment is used without reading it, because it ends before the recovery point.
    fn is_trusted(&self, index: usize) -> bool {
        let is_flushed = |next: &Offset| *next <= self.checkpoints.recovery_point;
        self.checkpoints.clean_shutdown || self.base_offsets.get(index + 1).is_some_and(is_flushed)
    }

    fn open_next_segment(&mut self, cx: &mut BrokerContext<'_>) -> Result<(), DiskError> {
        let index = self.segments.len();
        let Some(base) = self.base_offsets.get(index).copied() else {
            let end = self.log_end_offset;
            self.state = LogLoaderState::LoadProducers;
            if self.segments.is_empty() || end < self.checkpoints.log_start_offset {
                // No segment reaches the log start offset.
                self.segments.clear();
                self.state = LogLoaderState::CreateEmptySegment;
            }
            return Ok(());
        };
        if self.expected_next_base_offset.is_some_and(|end| end > base)
            && self.swapped.contains(&self.base_offsets[index - 1])
        {
            // The cleaner has merged this segment into the previous one.
            delete_segment_files_after(&mut vec![base], 0, &self.dir, cx)?;
            self.base_offsets.remove(index);
            return Ok(());
        }
        if self.expected_next_base_offset.is_some_and(|end| end != base) {
            // Unsynced bytes at the end of the previous segment were lost: delete the following
            // segments. Kafka leaves such a gap in its log.
            cx.emit(BrokerEvent::TruncatedAtGap(self.partition.clone()));
            return delete_segment_files_after(&mut self.base_offsets, index, &self.dir, cx);
        }
        let mut segment = LogSegment::with_jitter(&self.dir, base, &self.config, cx);
        let mut file_size = cx.disk().len(&segment.path)?;
        segment.txn_index.has_file = self.txn_indexes.contains(&base);
        if !self.is_trusted(index)
            || self.swapped.contains(&base)
            || !load_indexes(&mut segment, file_size, cx)?
        {
            defect!(cx, RecoveryDropsLastBatch if index + 1 == self.base_offsets.len() => {
                file_size = file_size.saturating_sub(1);
            });
            self.scan(SegmentScan::new(segment, ScanValidation::Checksums, file_size));
            return Ok(());
        }
        segment.size = file_size;
        self.without_producers = None;
        if index + 1 < self.base_offsets.len() {
            self.expected_next_base_offset = None;
            self.segments.push_back(segment);
            return Ok(());
        }
        let first = cx.disk().read(&segment.path, 0, RECORD_BATCH_OVERHEAD)?;
        segment.rolling_based_timestamp =
            RecordBatchHeader::read(&first).ok().map(|header| header.max_timestamp);
        let indexed = segment.offset_index.entries().last().map_or(0, |last| last.position);
        let mut scan = SegmentScan::new(segment, ScanValidation::Headers, file_size);
        scan.position = u64::from(indexed);
        self.scan(scan);
        Ok(())
    }

    fn scan(&mut self, scan: SegmentScan) {
        self.state = LogLoaderState::ScanSegment(Box::new(scan));
    }

    fn finish_scan(&mut self) {
        let state = std::mem::replace(&mut self.state, LogLoaderState::OpenSegment);
        let LogLoaderState::ScanSegment(scan) = state else {
            unreachable!("expected a completed segment scan")
        };
        self.log_end_offset = scan.next_offset;
        self.expected_next_base_offset = Some(scan.next_offset);
        if scan.has_producers {
            self.without_producers = None;
        } else if scan.validation != ScanValidation::Headers {
            self.without_producers.get_or_insert(scan.segment.base_offset);
        }
        if scan.validation != ScanValidation::Headers {
            self.epochs_changed |= self.leader_epoch_cache.recover(&scan.epochs);
            self.state = LogLoaderState::RepairSegment(scan);
        } else if scan.found_corruption() {
            // The segment is unexpectedly corrupt, so scan it as in crash recovery.
            let LogSegment { base_offset, created_ms, roll_jitter_ms, .. } = scan.segment;
            let mut segment = LogSegment::new(&self.dir, base_offset, created_ms);
            segment.roll_jitter_ms = roll_jitter_ms;
            self.scan(SegmentScan::new(segment, ScanValidation::Checksums, scan.file_size));
        } else {
            self.segments.push_back(scan.segment);
        }
    }

    /// After corruption, deletes the later segments, last one first, truncates this one, and
    /// replaces its indexes.
    fn repair_segment(&mut self, cx: &mut BrokerContext<'_>) -> Result<(), DiskError> {
        let index = self.segments.len();
        let is_trusted = self.is_trusted(index);
        let LogLoaderState::RepairSegment(scan) = &mut self.state else {
            unreachable!("expected a segment under repair")
        };
        if scan.found_corruption() {
            if !is_trusted {
                delete_segment_files_after(&mut self.base_offsets, index + 1, &self.dir, cx)?;
            }
            cx.disk().truncate(&scan.segment.path, scan.position)?;
            self.truncated_segment.get_or_insert(scan.segment.base_offset);
        }
        if self.txn_indexes.contains(&scan.segment.base_offset) {
            scan.segment.txn_index.replace_file(cx)?;
        }
        if scan.has_markers {
            self.unindexed_markers.get_or_insert(scan.segment.base_offset);
        }
        scan.segment.replace_indexes(cx)?;
        let state = std::mem::replace(&mut self.state, LogLoaderState::OpenSegment);
        if let LogLoaderState::RepairSegment(scan) = state {
            self.segments.push_back(scan.segment);
        }
        Ok(())
    }

    fn load_producers(&mut self, cx: &mut BrokerContext<'_>) -> Result<(), DiskError> {
        for (offset, size) in &mut self.producer_state_manager.snapshots {
            *size = cx.disk().len(&files::segment_path(&self.dir, *offset, "snapshot"))?;
        }
        let start = self.segments.front().map_or(Offset::ZERO, |first| first.base_offset);
        let start = start.max(self.checkpoints.log_start_offset);
        let range = start..self.log_end_offset;
        let without_producers = self.without_producers;
        let indexed = self.unindexed_markers.unwrap_or(self.log_end_offset);
        let partition = &self.partition;
        let segments = &mut self.segments;
        self.producer_state_manager.load(
            partition,
            segments,
            range,
            without_producers,
            indexed,
            cx,
        )?;
        segments.iter_mut().try_for_each(|segment| segment.txn_index.write_to_file(cx))
    }

    /// Returns the loaded log, and its state for the `LogsLoaded` event.
    pub fn into_log(self, cx: &mut BrokerContext<'_>) -> (Log, RecoveredLog) {
        let Self { checkpoints, log_end_offset: end, truncated_segment, .. } = self;
        let active = self.segments.back().map_or(end, |active| active.base_offset);
        let mut log =
            Log::new(self.partition, self.dir, self.config, self.segments, self.leader_epoch_cache);
        log.topic_id = self.topic_id;
        log.old_bytes = self.old_bytes;
        if end > Offset::ZERO || log.latest_epoch().is_some() {
            // Records come after the pre-existing data, so that data is complete even if the
            // `old-bytes` file is corrupt.
            log.old_bytes.iter_mut().for_each(|old_bytes| old_bytes.assume_complete());
        }
        log.log_start_offset = log.log_start_offset.max(checkpoints.log_start_offset);
        log.log_end_offset = end;
        log.recovery_point = if checkpoints.clean_shutdown {
            end
        } else {
            // The last segment may have been truncated after the checkpoint, so assume that none of
            // it is synced.
            checkpoints.recovery_point.min(active)
        };
        log.recovery_point = log.recovery_point.min(truncated_segment.unwrap_or(end));
        log.flush_requested_offset = log.recovery_point;
        log.last_flush_time = cx.now();
        if truncated_segment.is_some() {
            log.sync_segments(log.segments.len(), end, cx);
        }
        log.high_watermark = log.clamp(checkpoints.high_watermark);
        defect!(cx, TrustsHighWatermarkCheckpoint => {
            log.high_watermark = checkpoints.high_watermark;
        });
        let truncated = log.leader_epoch_cache.truncate_from_end(end)
            | log.leader_epoch_cache.truncate_from_start(log.log_start_offset);
        if truncated || self.epochs_changed {
            log.write_leader_epochs(cx);
        }
        log.producer_state_manager = self.producer_state_manager;
        let start = log.log_start_offset;
        log.delete_producer_snapshots(|offset| offset > end || offset <= start, cx);
        log.take_producer_snapshot(cx);
        log.assert_offsets(cx);
        let recovered = RecoveredLog {
            partition: log.partition.clone(),
            topic_id: log.topic_id,
            start,
            end,
            high_watermark: log.high_watermark,
            recovery_point: checkpoints.recovery_point,
            epochs: Arc::from(log.epoch_entries()),
        };
        (log, recovered)
    }
}

/// Deletes the files of all segments except the first `keep`, last one first.
fn delete_segment_files_after(
    base_offsets: &mut Vec<Offset>,
    keep: usize,
    dir: &str,
    cx: &mut BrokerContext<'_>,
) -> Result<(), DiskError> {
    while base_offsets.len() > keep
        && let Some(base) = base_offsets.last()
    {
        for extension in ["log", "index", "timeindex", "txnindex"] {
            ignore_not_found(cx.disk().remove(&files::segment_path(dir, *base, extension)))?;
        }
        base_offsets.pop();
    }
    Ok(())
}

/// Loads the indexes of a segment. Returns whether they are usable.
fn load_indexes(
    segment: &mut LogSegment,
    file_size: u64,
    cx: &mut BrokerContext<'_>,
) -> Result<bool, DiskError> {
    let [_, offsets, times] = segment.paths();
    let offset_bytes = read_whole_file(offsets, cx)?;
    let time_bytes = read_whole_file(times, cx)?;
    let offset_index =
        offset_bytes.and_then(|bytes| Index::<OffsetPosition>::load(offsets, &bytes));
    let time_index = time_bytes.and_then(|bytes| Index::load(times, &bytes));
    let (Some(offset_index), Some(time_index)) = (offset_index, time_index) else {
        return Ok(false);
    };
    if offset_index.entries().last().is_some_and(|last| u64::from(last.position) >= file_size) {
        return Ok(false);
    }
    if let Some(path) = segment.txn_index_path() {
        let index = read_whole_file(path, cx)?.and_then(|bytes| Index::load(path, &bytes));
        // `TransactionIndex.sanityCheck`, which detects a file that a power loss filled with zeros.
        let is_sane = |index: &Index<AbortedTxn>| {
            index.entries().iter().all(|aborted| aborted.last_offset >= segment.base_offset)
        };
        let Some(index) = index.filter(is_sane) else { return Ok(false) };
        segment.txn_index = index;
    }
    segment.offset_index = offset_index;
    segment.time_index = time_index;
    segment.max_timestamp_and_offset = segment.indexed_timestamp(segment.time_index.entries());
    Ok(true)
}

/// How a segment's batches are validated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ScanValidation {
    /// The segment is trusted: only find its end, and keep the indexes.
    Headers,
    Checksums,
}

/// Reads a segment slice by slice, and collects what its indexes and the epoch cache should contain
/// (`LogSegment.recover`).
struct SegmentScan {
    segment: LogSegment,
    validation: ScanValidation,
    file_size: u64,
    /// The end of the last valid batch.
    position: u64,
    next_offset: Offset,
    epochs: Vec<(LeaderEpoch, Offset)>,
    /// Whether the segment contains batches from idempotent producers.
    has_producers: bool,
    has_markers: bool,
    read_length: usize,
}

impl SegmentScan {
    fn new(segment: LogSegment, validation: ScanValidation, file_size: u64) -> Self {
        let next_offset = segment.base_offset;
        Self {
            segment,
            validation,
            file_size,
            position: 0,
            next_offset,
            epochs: Vec::new(),
            has_producers: false,
            has_markers: false,
            read_length: SLICE_BYTES,
        }
    }

    fn found_corruption(&self) -> bool {
        self.position < self.file_size
    }

    /// Reads one slice. Returns whether the scan is complete, at the end of the file or at the
    /// first corruption.
    fn scan_slice(&mut self, interval: u32, cx: &mut BrokerContext<'_>) -> Result<bool, DiskError> {
        let remaining = usize::try_from(self.file_size - self.position).unwrap_or(usize::MAX);
        let length = self.read_length.min(remaining);
        if length == 0 {
            return Ok(true);
        }
        let bytes = match cx.disk().read(&self.segment.path, self.position, length) {
            Err(DiskError::Corrupt) => return Ok(true),
            bytes => bytes?,
        };
        self.read_length = SLICE_BYTES;
        let reaches_end = length == remaining;
        let mut at = 0;
        while at < bytes.len() {
            let rest = &bytes[at..];
            if rest.len() < RECORD_BATCH_OVERHEAD && !reaches_end {
                break;
            }
            let header = RecordBatchHeader::read(rest).ok();
            let Some(header) = header.filter(|header| self.has_valid_offsets(header)) else {
                return Ok(true);
            };
            if header.size > rest.len() {
                self.read_length = header.size.max(SLICE_BYTES);
                return Ok(header.size as u64 > self.file_size - self.position);
            }
            let mut is_corrupt = self.validation == ScanValidation::Checksums
                && !record_batch::is_valid(&rest[..header.size]);
            defect!(cx, KeepsTornTail => is_corrupt = false);
            if is_corrupt {
                return Ok(true);
            }
            self.add_batch(&header, interval);
            at += header.size;
        }
        Ok(reaches_end)
    }

    /// Whether a batch's offsets follow those of the previous batch.
    fn has_valid_offsets(&self, header: &RecordBatchHeader) -> bool {
        let span = header.next_offset().0.checked_sub(self.segment.base_offset.0);
        header.last_offset_delta >= 0
            && header.base_offset >= self.next_offset
            && span.is_some_and(|span| span <= i64::from(i32::MAX) + 1)
    }

    fn add_batch(&mut self, header: &RecordBatchHeader, interval: u32) {
        let epoch = header.partition_leader_epoch;
        let timestamp = header.max_timestamp;
        self.segment.remember_batch(header.base_offset, self.position);
        if self.validation != ScanValidation::Headers {
            self.segment.record_batch(header, interval);
        } else if timestamp > self.segment.max_timestamp_and_offset.0 {
            self.segment.max_timestamp_and_offset = (timestamp, header.last_offset());
        }
        if epoch.0 >= 0 && self.epochs.last().is_none_or(|last| last.0 < epoch) {
            self.epochs.push((epoch, header.base_offset));
        }
        self.has_producers |= header.producer_id >= 0;
        self.has_markers |= header.is_control();
        self.position += header.size as u64;
        self.next_offset = header.next_offset();
    }
}
