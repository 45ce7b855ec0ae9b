//! The log of a replica on disk (`kafka.log.Log`): append, read, roll, flush. [`LogManager`]
//! manages all logs of a broker.
//!
//! A log does not know whether its replica is a leader or a follower. An append is in the page
//! cache when the call returns; only `flush.messages` makes it wait for the disk. The state in
//! memory changes only after the disk call has succeeded, so an append either happens completely or
//! not at all.
//!
//! ```text
//!   roll ─► flush up to the new base offset ─► all files synced ─► recovery point = base offset
//! ```
//! The recovery point advances only after the disk confirms the sync, because data before it is not
//! revalidated after a crash. Kafka 2.5 sets it to the log end offset when it loads a log, even if
//! a killed process left the records only in the page cache. Later versions do not.
//!
//! A disk operation that returns `WouldBlock` is safe to retry, and its caller does so. The log
//! itself retries changes that no caller waits for (index files, renames, checkpoints).

mod checkpoint_file;
mod files;
mod index;
mod leader_epoch_cache;
mod log_cleaner;
mod log_loader;
mod log_manager;
mod log_segment;
mod log_truncation;
mod log_validator;
mod meta_properties;
mod old_bytes;
mod producer_state_manager;
mod record_timestamps;
mod retention;

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use kafka_wire::id::{LeaderEpoch, Offset, TopicPartition, Uuid};
use kafka_wire::record_batch::{
    self, EndTransactionMarker, RECORD_BATCH_OVERHEAD, RecordBatchHeader,
};
use machine::{DiskError, Input, Instant, SortedSet, Ticket, defect, invariant};

use crate::config::TopicConfig;
use crate::event::{BrokerContext, BrokerEvent};
use files::FileOperation;
use index::{AbortedTxn, Index, OffsetPosition, TimestampOffset};
use leader_epoch_cache::LeaderEpochCache;
use log_segment::LogSegment;
use log_validator::{LogValidator, ValidatedBatch};
use retention::RetentionRule;

pub use log_manager::{LogEvent, LogId, LogManager};
pub use log_validator::RejectedRecords;
pub use old_bytes::OldBytes;
pub use producer_state_manager::{FirstBatch, ProducerStateManager, VerificationGuard};

/// An append or read error.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LogError {
    /// After `WouldBlock`, retry on [`machine::Input::DiskReady`].
    Disk(DiskError),
    /// The bytes are not valid batches, or a checksum does not match.
    Corrupt,
    /// A batch exceeds `max.message.bytes`.
    TooLarge,
    /// The records of one append do not fit into a segment (`RecordBatchTooLargeException`).
    LargerThanSegment,
    OutOfRange,
    /// A client's batch has a valid checksum but violates the record format.
    InvalidRecord,
    /// The batch's records cannot be decompressed.
    InvalidCompression,
    /// Some records in the batch have no key or an invalid timestamp.
    RejectedRecords(Box<RejectedRecords>),
    /// An idempotent producer's batch does not continue its sequence.
    OutOfOrderSequence,
    /// The producer's epoch is older than its current epoch in the log.
    InvalidProducerEpoch,
    /// A batch continues the sequence of a producer that has no records left in the log.
    UnknownProducerId,
    /// A producer with an open transaction sent a non-transactional batch.
    InvalidTxnState,
    /// A newer coordinator has already written a marker for the producer.
    CoordinatorFenced,
}

/// The source of a batch that a leader appends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AppendOrigin {
    Client,
    /// A coordinator, which may write markers and uses no sequence numbers.
    Coordinator,
}

impl From<DiskError> for LogError {
    fn from(error: DiskError) -> Self {
        Self::Disk(error)
    }
}

/// The result of an append.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogAppendInfo {
    pub first_offset: Offset,
    pub last_offset: Offset,
    pub bytes: u64,
    /// The largest timestamp (ms), and the offset in its index entry.
    pub max_timestamp_and_offset: (i64, Offset),
    /// The append time (ms) that the leader assigned to the records, unless they keep their own
    /// timestamps.
    pub log_append_time: Option<i64>,
}

/// The log of one replica.
pub struct Log {
    /// The pre-existing data, or `None` if the partition started empty.
    pub(crate) old_bytes: Option<Box<OldBytes>>,
    partition: TopicPartition,
    /// `ZERO` before Kafka 2.8.
    topic_id: Uuid,
    dir: String,
    config: Arc<TopicConfig>,
    /// See [`crate::config::KafkaConfig::applies_record_configs`].
    applies_record_config: bool,
    /// The segments in base offset order. Never empty; the last segment is the active one.
    segments: VecDeque<LogSegment>,
    log_start_offset: Offset,
    log_end_offset: Offset,
    high_watermark: Offset,
    /// Everything before this offset is on disk.
    recovery_point: Offset,
    /// Everything before this offset is compacted.
    first_dirty_offset: Offset,
    /// Incremented when segments are truncated or deleted, which aborts any compaction in progress.
    removals: u64,
    leader_epoch_cache: LeaderEpochCache,
    producer_state_manager: ProducerStateManager,
    flush_requested_offset: Offset,
    pending_flushes: Vec<PendingFlush>,
    last_flush_time: Instant,
    /// Operations that no caller waits for, in order.
    file_operations: VecDeque<FileOperation>,
    manager_work: ManagerWork,
    /// The new name of the directory, once the deletion has started.
    deleted_dir_name: Option<String>,
    scratch: BytesMut,
}

/// The syncs that together make everything before an offset durable.
#[derive(Clone, Debug)]
struct PendingFlush {
    up_to_offset: Offset,
    /// The tickets of the outstanding syncs. Later flushes have larger tickets.
    pending_syncs: SortedSet<Ticket>,
    /// The sync of the last segment's records.
    last_segment_sync: Option<Ticket>,
}

/// Pending work for the [`LogManager`] after a change to this log.
#[derive(Clone, Debug, Default)]
struct ManagerWork {
    /// The tickets of disk responses to forward to this log.
    tickets: Vec<Ticket>,
    /// Files to delete, and when.
    deletions: Vec<(Instant, String)>,
    /// The checkpointed recovery point may be beyond the new log end, so it must be replaced
    /// immediately.
    truncated: bool,
    disk_error: Option<DiskError>,
}

impl ManagerWork {
    fn is_empty(&self) -> bool {
        let Self { tickets, deletions, truncated, disk_error } = self;
        tickets.is_empty() && deletions.is_empty() && !truncated && disk_error.is_none()
    }

    fn is_urgent(&self) -> bool {
        self.truncated || self.disk_error.is_some() || !self.deletions.is_empty()
    }
}

impl Log {
    /// A log with these segments, none of which is assumed to be synced.
    fn new(
        partition: TopicPartition,
        dir: String,
        config: Arc<TopicConfig>,
        segments: VecDeque<LogSegment>,
        leader_epoch_cache: LeaderEpochCache,
    ) -> Self {
        let start = segments.front().map_or(Offset::ZERO, |segment| segment.base_offset);
        Self {
            partition,
            dir,
            config,
            segments,
            applies_record_config: false,
            old_bytes: None,
            topic_id: Uuid::ZERO,
            log_start_offset: start,
            log_end_offset: start,
            high_watermark: start,
            recovery_point: start,
            first_dirty_offset: start,
            removals: 0,
            leader_epoch_cache,
            producer_state_manager: ProducerStateManager::new(start),
            flush_requested_offset: start,
            pending_flushes: Vec::new(),
            last_flush_time: Instant::ZERO,
            file_operations: VecDeque::new(),
            manager_work: ManagerWork::default(),
            deleted_dir_name: None,
            scratch: BytesMut::new(),
        }
    }

    pub(crate) fn config(&self) -> &TopicConfig {
        &self.config
    }

    fn configured_event(&self) -> BrokerEvent {
        BrokerEvent::LogConfigured {
            partition: self.partition.clone(),
            config: self.config.clone(),
        }
    }

    /// Reports a topic's ignored configs, for its first partition only. Simulated runs list these
    /// configs elsewhere.
    fn report_ignored_configs(&self, cx: &mut BrokerContext<'_>) {
        let ignored = &self.config.ignored;
        if self.applies_record_config && self.partition.partition == 0 && !ignored.is_empty() {
            let topic = self.partition.topic.clone();
            cx.emit(BrokerEvent::ConfigsIgnored { topic, keys: ignored.iter().cloned().collect() });
        }
    }

    pub fn log_start_offset(&self) -> Offset {
        self.log_start_offset
    }

    /// The offset of the next record.
    pub fn log_end_offset(&self) -> Offset {
        self.log_end_offset
    }

    /// The offset after the last committed record, as far as this replica knows.
    pub fn high_watermark(&self) -> Offset {
        self.high_watermark
    }

    pub fn update_high_watermark(&mut self, to: Offset) {
        self.high_watermark = to;
        self.producer_state_manager.on_high_watermark_updated(to);
    }

    /// See [`ProducerStateManager::oldest_transaction_timestamp`].
    pub fn oldest_transaction_timestamp(&self) -> Option<i64> {
        self.producer_state_manager.oldest_transaction_timestamp()
    }

    /// All records before this offset are committed, and so are the markers of their transactions.
    pub fn last_stable_offset(&self) -> Offset {
        match self.producer_state_manager.first_unstable_offset() {
            Some(first) => first.max(self.log_start_offset).min(self.high_watermark),
            None => self.high_watermark,
        }
    }

    /// Clamps an offset to the log's offset range.
    pub fn clamp(&self, offset: Offset) -> Offset {
        offset.min(self.log_end_offset).max(self.log_start_offset)
    }

    /// Everything before this offset is on disk, and is not read again after a crash.
    pub fn recovery_point(&self) -> Offset {
        self.recovery_point
    }

    pub fn segment_base_offsets(&self) -> impl Iterator<Item = Offset> {
        self.segments.iter().map(|segment| segment.base_offset)
    }

    /// The names and sizes of the log's files as `ls` would show them for Kafka, where the indexes
    /// of the active segment are preallocated.
    pub fn file_sizes(&self) -> Vec<(String, u64)> {
        let max_bytes = self.config.index_bytes_max;
        let epochs = self.leader_epoch_cache.to_bytes().len() as u64;
        let mut files = vec![(files::LEADER_EPOCH_CHECKPOINT.to_owned(), epochs)];
        let mut add = |path: &str, size| {
            files.push((path.rsplit_once('/').map_or(path, |(_, name)| name).to_owned(), size));
        };
        for (index, segment) in self.segments.iter().enumerate() {
            let active = index + 1 == self.segments.len();
            let [log, offsets, times] = segment.paths();
            add(log, segment.size);
            add(offsets, segment.offset_index.displayed_size(active, max_bytes));
            add(times, segment.time_index.displayed_size(active, max_bytes));
            if let Some(path) = segment.txn_index_path() {
                add(path, segment.txn_index.displayed_size(false, max_bytes));
            }
        }
        for (offset, size) in &self.producer_state_manager.snapshots {
            add(&self.producer_snapshot_path(*offset), *size);
        }
        files.sort();
        files
    }

    fn active_segment(&self) -> &LogSegment {
        self.segments.back().expect("a log always has a segment")
    }

    fn active_segment_mut(&mut self) -> &mut LogSegment {
        self.segments.back_mut().expect("a log always has a segment")
    }

    // -- invariants

    #[inline]
    #[track_caller]
    pub(crate) fn assert_high_watermark(&self, cx: &BrokerContext<'_>) {
        let Self {
            partition, log_start_offset: start, log_end_offset: end, high_watermark, ..
        } = self;
        invariant!(
            cx,
            start <= high_watermark && high_watermark <= end,
            "{partition}: the high watermark {high_watermark} is outside the log from {start} to \
             {end}"
        );
    }

    /// Asserts the conditions that hold after a truncation or deletion, even if a disk error
    /// interrupted it.
    #[track_caller]
    fn assert_offsets(&self, cx: &BrokerContext<'_>) {
        self.assert_high_watermark(cx);
        let partition = &self.partition;
        let end = self.log_end_offset;
        let last_epoch_start = self.epoch_entries().last().map_or(end, |(_, start)| *start);
        for (what, offset) in [
            ("recovery point", self.recovery_point),
            ("active segment", self.active_segment().base_offset),
            ("last leader epoch", last_epoch_start),
        ] {
            invariant!(
                cx,
                offset <= end,
                "{partition}: the {what} at {offset} is beyond the log end {end}"
            );
        }
    }

    // -- leader epochs

    /// Adds a new leader epoch that starts at the log end offset (`LeaderEpochFileCache.assign`).
    pub fn maybe_assign_epoch_start_offset(
        &mut self,
        epoch: LeaderEpoch,
        cx: &mut BrokerContext<'_>,
    ) {
        defect!(cx, Kafka7415 => return);
        defect!(cx, SkipsLeaderEpochCache => return);
        if self.leader_epoch_cache.assign(epoch, self.log_end_offset) {
            self.write_leader_epochs(cx);
        }
    }

    pub fn topic_id(&self) -> Uuid {
        self.topic_id
    }

    /// False if the log belongs to another topic of the same name.
    pub fn matches_topic_id(&self, id: Uuid) -> bool {
        id == Uuid::ZERO || self.topic_id == id || self.topic_id == Uuid::ZERO
    }

    /// Writes `partition.metadata`, unless the log already has a topic id. Retry after
    /// `WouldBlock`.
    pub fn assign_topic_id(
        &mut self,
        id: Uuid,
        cx: &mut BrokerContext<'_>,
    ) -> Result<(), DiskError> {
        if self.topic_id == Uuid::ZERO && id != Uuid::ZERO {
            let path = format!("{}/{}", self.dir, files::PARTITION_METADATA);
            files::create_empty_file(&path, cx)?;
            cx.disk().append(&path, format!("version: 0\ntopic_id: {id}").as_bytes())?;
            cx.disk().sync(&path);
            self.topic_id = id;
        }
        Ok(())
    }

    pub fn latest_epoch(&self) -> Option<LeaderEpoch> {
        self.leader_epoch_cache.latest_epoch()
    }

    /// The largest epoch not above the requested one, and its end offset; `(UNKNOWN, UNKNOWN)` if
    /// undefined.
    pub fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> (LeaderEpoch, Offset) {
        self.leader_epoch_cache.end_offset_for(epoch, self.log_end_offset)
    }

    /// All known epochs with their start offsets.
    pub fn epoch_entries(&self) -> &[(LeaderEpoch, Offset)] {
        self.leader_epoch_cache.entries()
    }

    fn write_leader_epochs(&mut self, cx: &mut BrokerContext<'_>) {
        let written = self.leader_epoch_cache.write(cx);
        self.manager_work.tickets.extend(self.leader_epoch_cache.ticket());
        self.check_disk_result(written).ok();
    }

    // -- append

    /// Appends a producer's batch, assigning the next offsets and this leader epoch. Accepts
    /// exactly one batch, as Kafka does since 0.11. Old message formats are rejected as corrupt. If
    /// the batch is a duplicate from an idempotent producer, nothing is appended and the original
    /// offsets are returned.
    pub fn append_as_leader(
        &mut self,
        records: &Bytes,
        epoch: LeaderEpoch,
        origin: AppendOrigin,
        cx: &mut BrokerContext<'_>,
    ) -> Result<LogAppendInfo, LogError> {
        let mut header = RecordBatchHeader::read(records).map_err(|_| LogError::Corrupt)?;
        let validated = self.validate(&header, records, origin, cx)?;
        if let Some(rewritten) = &validated.rewritten {
            header =
                RecordBatchHeader::read(rewritten).expect("the rewritten batch has a valid header");
            if header.size > self.config.message_bytes_max as usize {
                return Err(LogError::TooLarge);
            }
        }
        let records = validated.rewritten.as_ref().unwrap_or(records);
        self.load_producer_state(cx)?;
        let mut duplicate = self.producer_state_manager.check_batch(&header, records, origin);
        defect!(cx, AppendsRepeatedBatches => duplicate = Ok(None));
        defect!(cx, RejectsRepeatedBatches if matches!(duplicate, Ok(Some(_))) => {
            return Err(LogError::OutOfOrderSequence);
        });
        defect!(cx, AcceptsFencedBatches if duplicate == Err(LogError::InvalidProducerEpoch) => {
            duplicate = Ok(None);
        });
        if let Some((first_offset, last_offset)) = duplicate? {
            let log_append_time = if header.has_append_time() {
                self.append_time_of(first_offset, cx)?
            } else {
                None
            };
            return Ok(LogAppendInfo {
                first_offset,
                last_offset,
                bytes: 0,
                max_timestamp_and_offset: (header.max_timestamp, last_offset),
                log_append_time,
            });
        }
        if self.producer_state_manager.continues_unknown_producer(&header) {
            let partition = self.partition.clone();
            cx.emit(BrokerEvent::UnknownProducerAccepted { partition, crc: header.crc });
        }
        header.base_offset = self.log_end_offset;
        let (max_timestamp, delta) = validated.max_timestamp_and_offset;
        let info = LogAppendInfo {
            first_offset: header.base_offset,
            last_offset: header.last_offset(),
            bytes: records.len() as u64,
            max_timestamp_and_offset: (max_timestamp, Offset(header.base_offset.0 + delta.0)),
            log_append_time: header.has_append_time().then_some(header.max_timestamp),
        };
        let mut batch = std::mem::take(&mut self.scratch);
        batch.clear();
        batch.extend_from_slice(records);
        record_batch::set_offset_and_epoch(&mut batch, self.log_end_offset, epoch);
        let appended = self.append(&batch, &info, true, cx);
        // Release the memory of an occasional large batch.
        if batch.capacity() <= 64 * 1024 {
            self.scratch = batch;
        }
        appended.map(|()| info)
    }

    /// The producer state, loaded on demand.
    pub fn producers(
        &mut self,
        cx: &mut BrokerContext<'_>,
    ) -> Result<&mut ProducerStateManager, DiskError> {
        self.load_producer_state(cx)?;
        Ok(&mut self.producer_state_manager)
    }

    /// Validates the batch (`UnifiedLog.analyzeAndValidateRecords`) and then its records.
    #[inline]
    fn validate(
        &self,
        header: &RecordBatchHeader,
        records: &Bytes,
        origin: AppendOrigin,
        cx: &mut BrokerContext<'_>,
    ) -> Result<ValidatedBatch, LogError> {
        if header.size > self.config.message_bytes_max as usize {
            return Err(LogError::TooLarge);
        }
        let batch = records.get(..header.size).ok_or(LogError::Corrupt)?;
        if !header.is_valid_with(batch, |bytes| cx.crc32c(bytes)) {
            return Err(LogError::Corrupt);
        }
        let is_of_client = origin == AppendOrigin::Client;
        if batch.len() < records.len()
            || header.base_offset != Offset::ZERO
            || is_of_client && header.validation_error().is_some()
        {
            return Err(LogError::InvalidRecord);
        }
        let is_compacted = self.config.compact;
        let may_rewrite = self.applies_record_config;
        // A simulated producer's records are in order, so the header has their extreme timestamps.
        let has_valid_times = || {
            let valid = self.config.records.valid_timestamps(cx.wall_time().as_millis());
            valid.contains(&header.first_timestamp) && valid.contains(&header.max_timestamp)
        };
        if !is_of_client
            || !(is_compacted || header.is_compressed() || may_rewrite) && has_valid_times()
        {
            return ValidatedBatch::unchanged(header, batch);
        }
        let validator = LogValidator {
            partition: &self.partition,
            is_compacted,
            config: &self.config.records,
            may_rewrite,
            now: cx.wall_time().as_millis(),
        };
        validator.validate(header, records)
    }

    /// The log append time of the batch at this offset, if the batch is still in the log.
    #[cold]
    fn append_time_of(
        &self,
        offset: Offset,
        cx: &mut BrokerContext<'_>,
    ) -> Result<Option<i64>, LogError> {
        if offset < self.log_start_offset {
            return Ok(None);
        }
        let batch = self.read(offset, self.log_end_offset, 0, cx)?;
        let header = RecordBatchHeader::read(&batch).ok();
        Ok(header.filter(RecordBatchHeader::has_append_time).map(|header| header.max_timestamp))
    }

    /// Appends batches fetched from a leader, with their offsets and epochs. Compaction may have
    /// left gaps before them. An incomplete last batch is ignored. Returns `None` if there is no
    /// complete batch.
    pub fn append_as_follower(
        &mut self,
        records: &Bytes,
        cx: &mut BrokerContext<'_>,
    ) -> Result<Option<LogAppendInfo>, LogError> {
        // After DeleteRecords, the leader's log may start within a batch (KAFKA-6975).
        if self.log_start_offset == self.log_end_offset
            && let Ok(first) = RecordBatchHeader::read(records)
            && (Offset::ZERO..self.log_end_offset).contains(&first.base_offset)
            && first.next_offset() > self.log_end_offset
        {
            self.truncate_fully_and_start_at(first.base_offset, cx)?;
        }
        let first_offset = self.log_end_offset;
        let mut at = 0;
        let mut next = first_offset;
        let mut max_timestamp_and_offset = (log_segment::NO_TIMESTAMP, first_offset);
        while records.len() - at >= RECORD_BATCH_OVERHEAD {
            let header = RecordBatchHeader::read(&records[at..]).map_err(|_| LogError::Corrupt)?;
            if header.size > records.len() - at {
                break;
            }
            if header.size > self.config.message_bytes_max as usize {
                return Err(LogError::TooLarge);
            }
            let batch = &records[at..at + header.size];
            if header.last_offset_delta < 0
                || !header.is_valid_with(batch, |bytes| cx.crc32c(bytes))
            {
                self.report_corruption(header.base_offset, cx);
                return Err(LogError::Corrupt);
            }
            if header.base_offset < next
                || header.last_offset().0 - first_offset.0 > i64::from(i32::MAX)
            {
                return Err(LogError::OutOfRange);
            }
            if header.max_timestamp > max_timestamp_and_offset.0 {
                max_timestamp_and_offset = (header.max_timestamp, header.last_offset());
            }
            at += header.size;
            next = header.next_offset();
        }
        if at == 0 {
            return Ok(None);
        }
        self.load_producer_state(cx)?;
        let last_offset = Offset(next.0 - 1);
        let bytes = at as u64;
        let info = LogAppendInfo {
            first_offset,
            last_offset,
            bytes,
            max_timestamp_and_offset,
            log_append_time: None,
        };
        self.append(&records[..at], &info, false, cx)?;
        Ok(Some(info))
    }

    /// Appends valid batches.
    fn append(
        &mut self,
        batches: &[u8],
        info: &LogAppendInfo,
        as_leader: bool,
        cx: &mut BrokerContext<'_>,
    ) -> Result<(), LogError> {
        assert!(
            info.first_offset == self.log_end_offset && info.last_offset >= info.first_offset,
            "{}: the offsets {} to {} do not continue the log at {}",
            self.partition,
            info.first_offset,
            info.last_offset,
            self.log_end_offset
        );
        if info.bytes > u64::from(self.config.segment_bytes) {
            return Err(LogError::LargerThanSegment);
        }
        if let Some(error) = self.manager_work.disk_error {
            return Err(LogError::Disk(error));
        }
        if self.should_roll(info, cx) {
            let rolled = self.roll(info.first_offset, cx);
            self.check_disk_result(rolled)?;
        }
        let appended = cx.disk().append(&self.active_segment().path, batches);
        self.check_disk_result(appended)?;
        self.update_after_append(batches, info, as_leader, cx);
        Ok(())
    }

    fn update_after_append(
        &mut self,
        batches: &[u8],
        info: &LogAppendInfo,
        as_leader: bool,
        cx: &mut BrokerContext<'_>,
    ) {
        let active = self.segments.back_mut().expect("a log always has a segment");
        let mut at = 0;
        let mut epochs_changed = false;
        while at < batches.len() {
            let header = RecordBatchHeader::read(&batches[at..]).expect("all batches are valid");
            let base = header.base_offset;
            let epoch = header.partition_leader_epoch;
            active.remember_batch(base, active.size + at as u64);
            if let Some(aborted) = self.producer_state_manager.update(&header, &batches[at..]) {
                active.txn_index.push(aborted);
            }

            if epoch.0 >= 0 {
                epochs_changed |= self.leader_epoch_cache.assign(epoch, base);
            }
            cx.emit(BrokerEvent::Appended {
                partition: self.partition.clone(),
                epoch,
                base,
                last: header.last_offset(),
                crc: header.crc,
                as_leader,
            });
            if header.is_transactional() && as_leader {
                cx.emit(BrokerEvent::TransactionalAppend {
                    partition: self.partition.clone(),
                    base,
                    crc: header.crc,
                    producer: header.producer(),
                    marker: EndTransactionMarker::read(&header, &batches[at..])
                        .map(|marker| marker.result),
                });
            }
            at += header.size;
        }
        active.record_append(info, self.config.index_interval_bytes);
        self.log_end_offset = Offset(info.last_offset.0 + 1);
        if active.are_index_files_due() {
            let written = active.write_indexes(cx);
            self.check_disk_result(written).ok();
        }
        defect!(cx, SkipsLeaderEpochCache if as_leader => {
            self.leader_epoch_cache.truncate_from_end(info.first_offset);
        });
        if epochs_changed {
            self.write_leader_epochs(cx);
        }
        let unflushed = (self.log_end_offset.0 - self.flush_requested_offset.0) as u64;
        if self.config.flush_messages.is_some_and(|limit| unflushed >= limit) {
            self.flush(self.log_end_offset, cx);
        }
    }

    // -- segments

    /// Whether an append requires a new segment (`LogSegment.shouldRoll`).
    fn should_roll(&self, info: &LogAppendInfo, cx: &BrokerContext<'_>) -> bool {
        let config = &self.config;
        let active = self.active_segment();
        if active.size == 0 {
            return false;
        }
        let age = match active.rolling_based_timestamp {
            Some(first) if first >= 0 => info.max_timestamp_and_offset.0.saturating_sub(first),
            _ => cx.wall_time().as_millis().saturating_sub(active.created_ms),
        };
        let max_age = i64::try_from(config.segment_age_max.as_millis()).unwrap_or(i64::MAX);
        let max_age =
            if config.compact { max_age.min(config.compaction_lag_max_ms) } else { max_age };
        let max_offsets = Index::<OffsetPosition>::max_entries(config.index_bytes_max);
        let max_times = Index::<TimestampOffset>::max_entries(config.index_bytes_max);
        active.size + info.bytes > u64::from(config.segment_bytes)
            || age > max_age.saturating_sub(active.roll_jitter_ms)
            || active.offset_index.entries().len() >= max_offsets
            || active.time_index.entries().len() >= max_times.saturating_sub(1)
            || info.last_offset.0 - active.base_offset.0 > i64::from(i32::MAX)
    }

    /// Rolls a new segment, takes a producer snapshot, and flushes the old segments. Can be retried
    /// after `WouldBlock`.
    fn roll(&mut self, base: Offset, cx: &mut BrokerContext<'_>) -> Result<(), DiskError> {
        self.load_producer_state(cx)?;
        self.run_file_operations(cx)?;
        self.active_segment_mut().on_become_inactive_segment(cx)?;
        if !self.producer_state_manager.snapshots.contains_key(&base) {
            self.producer_snapshot(base).run(cx)?;
        }
        let segment = LogSegment::with_jitter(&self.dir, base, &self.config, cx);
        segment.create_files(cx)?;
        self.segments.push_back(segment);
        cx.emit(BrokerEvent::SegmentRolled { partition: self.partition.clone(), base });
        self.flush(base, cx);
        Ok(())
    }

    /// The index of the segment that contains this offset: the last one that begins at or before
    /// it.
    fn segment_index_of(&self, offset: Offset) -> usize {
        self.segments.partition_point(|segment| segment.base_offset <= offset).saturating_sub(1)
    }

    /// Applies retention to the pre-existing data. Can be retried after `WouldBlock`.
    fn delete_expired_old_bytes(&mut self, cx: &mut BrokerContext<'_>) -> Result<(), DiskError> {
        let Some(old_bytes) = &mut self.old_bytes else { return Ok(()) };
        let newer_bytes = self.segments.iter().map(|segment| segment.size).sum();
        old_bytes.delete_expired(&self.config, newer_bytes, cx)
    }

    /// Appends `count` bytes of pre-existing data from the leader, skipping what has expired. Can
    /// be retried after `WouldBlock`.
    pub(crate) fn append_old_bytes(
        &mut self,
        count: u64,
        cx: &mut BrokerContext<'_>,
    ) -> Result<(), DiskError> {
        self.delete_expired_old_bytes(cx)?;
        self.old_bytes.as_mut().map_or(Ok(()), |old_bytes| old_bytes.append(count, cx))
    }

    /// Deletes expired segments. Can be retried after `WouldBlock`.
    fn delete_old_segments(&mut self, cx: &mut BrokerContext<'_>) -> Result<(), DiskError> {
        self.delete_expired_old_bytes(cx)?;
        for rule in RetentionRule::ALL {
            let count = rule.count_expired(self, cx);
            if count == self.segments.len() {
                self.roll(self.log_end_offset, cx)?;
            }
            for segment in self.segments.drain(..count).collect::<Vec<_>>() {
                self.delete_segment_files(&segment, cx);
            }
            let first = self.segments.front().expect("a log always has a segment").base_offset;
            if count > 0 && first > self.log_start_offset {
                self.update_log_start_offset(first, cx);
            }
        }
        self.assert_offsets(cx);
        Ok(())
    }

    /// Renames the files of a removed segment to `.deleted`, and schedules their deletion.
    fn delete_segment_files(&mut self, segment: &LogSegment, cx: &mut BrokerContext<'_>) {
        self.removals += 1;
        let at = cx.now() + self.config.file_delete_delay;
        for path in segment.paths().into_iter().chain(segment.txn_index_path()) {
            let to = format!("{path}{}", files::DELETED_FILE_SUFFIX);
            self.manager_work.deletions.push((at, to.clone()));
            self.add_file_operation(FileOperation::Rename { from: path.to_owned(), to }, cx);
        }
    }

    /// Advances the log start offset, up to the high watermark. Retention deletes the segments
    /// before it.
    pub fn maybe_increment_log_start_offset(&mut self, to: Offset, cx: &mut BrokerContext<'_>) {
        let to = to.min(self.high_watermark).min(self.log_end_offset);
        if to > self.log_start_offset {
            self.update_log_start_offset(to, cx);
            self.assert_offsets(cx);
        }
    }

    fn update_log_start_offset(&mut self, start: Offset, cx: &mut BrokerContext<'_>) {
        if self.log_start_offset != start {
            let partition = self.partition.clone();
            cx.emit(BrokerEvent::LogStartOffsetUpdated { partition, offset: start });
        }
        self.log_start_offset = start;
        self.recovery_point = self.recovery_point.max(start);
        self.flush_requested_offset = self.flush_requested_offset.max(start);
        if self.leader_epoch_cache.truncate_from_start(start) {
            self.write_leader_epochs(cx);
        }
        if self.producer_state_manager.truncate_head(start) {
            let partition = self.partition.clone();
            cx.emit(BrokerEvent::ProducersForgotten { partition, log_start: start });
        }
        self.delete_producer_snapshots(|offset| offset < start, cx);
    }

    // -- read

    /// Reads complete batches, from the batch that contains `from` up to `end`. Returns at most
    /// `max_bytes`, but at least one batch. Does not verify checksums. As in Kafka, a read never
    /// spans segments.
    pub fn read(
        &self,
        from: Offset,
        end: Offset,
        max_bytes: usize,
        cx: &mut BrokerContext<'_>,
    ) -> Result<Bytes, LogError> {
        if from < self.log_start_offset || from > self.log_end_offset {
            return Err(LogError::OutOfRange);
        }
        let end = end.min(self.log_end_offset);
        if from < end {
            for index in self.segment_index_of(from)..self.segments.len() {
                let segment = &self.segments[index];
                let records = segment.read(from, end, max_bytes, cx);
                if matches!(records, Err(LogError::Corrupt)) {
                    self.report_corruption(from, cx);
                }
                let records = records?;
                // A corrupt segment may end before the next one begins.
                if !records.is_empty() || segment.base_offset >= end {
                    return Ok(records);
                }
            }
        }
        Ok(Bytes::new())
    }

    /// The producer ids and first offsets of the aborted transactions that overlap these offsets.
    pub fn aborted_transactions(&self, from: Offset, end: Offset) -> Box<[(i64, Offset)]> {
        self.collect_aborted_transactions(from, end)
            .iter()
            .map(|txn| (txn.producer_id, txn.first_offset))
            .collect()
    }

    fn collect_aborted_transactions(&self, from: Offset, end: Offset) -> Vec<AbortedTxn> {
        let segments = self.segments.range(self.segment_index_of(from)..);
        let later = segments.flat_map(|segment| {
            let entries = segment.txn_index.entries();
            &entries[entries.partition_point(|txn| txn.last_offset < from)..]
        });
        let mut found = Vec::new();
        for aborted in later {
            if aborted.first_offset < end {
                found.push(*aborted);
            }
            if aborted.last_stable_offset >= end {
                break;
            }
        }
        found
    }

    fn report_corruption(&self, offset: Offset, cx: &mut BrokerContext<'_>) {
        cx.emit(BrokerEvent::CorruptRecords { partition: self.partition.clone(), offset });
    }

    /// The largest timestamp of any record, or -1.
    pub fn max_timestamp(&self) -> i64 {
        self.segments.iter().map(|segment| segment.max_timestamp_and_offset.0).max().unwrap_or(-1)
    }

    /// The timestamp and offset of the first record with at least this timestamp (ms). A compressed
    /// batch is treated as one record with its largest timestamp and first offset.
    pub fn fetch_offset_by_timestamp(
        &self,
        timestamp: i64,
        cx: &mut BrokerContext<'_>,
    ) -> Result<Option<(i64, Offset)>, LogError> {
        let start = self.log_start_offset;
        for segment in
            self.segments.iter().filter(|segment| segment.largest_timestamp() >= timestamp)
        {
            let entries = segment.time_index.entries();
            let before = entries.partition_point(|entry| entry.timestamp < timestamp);
            let indexed = before.checked_sub(1).map_or(0, |index| i64::from(entries[index].offset));
            let mut from =
                segment.position_at_or_before(start.max(Offset(segment.base_offset.0 + indexed)));
            loop {
                let mut found = None;
                segment.scan_batches(from, cx, |position, header, _| {
                    let matches = header.max_timestamp >= timestamp && header.next_offset() > start;
                    found = matches.then_some((position, *header));
                    matches
                })?;
                let Some((position, header)) = found else { break };
                let batch = cx.disk().read(&segment.path, position, header.size)?;
                // The record with that timestamp may have been compacted or deleted.
                match record_timestamps::first_record_since(&batch, &header, timestamp, start) {
                    None => from = position + header.size as u64,
                    record => return Ok(record),
                }
            }
        }
        Ok(None)
    }

    // -- flush

    /// Requests a sync of everything before this offset, including the index entries, which
    /// `LogSegment.flush` finds in its mapped files.
    fn flush(&mut self, up_to: Offset, cx: &mut BrokerContext<'_>) {
        if up_to > self.recovery_point {
            if up_to > self.active_segment().base_offset {
                let written = self.active_segment_mut().write_indexes(cx);
                self.check_disk_result(written).ok();
            }
            let end = self.segments.partition_point(|segment| segment.base_offset < up_to);
            self.sync_segments(end, up_to, cx);
        }
    }

    /// Syncs all files from the recovery point to the segment with this index.
    fn sync_segments(&mut self, end: usize, up_to_offset: Offset, cx: &mut BrokerContext<'_>) {
        let first = self.segment_index_of(self.recovery_point);
        let mut pending_syncs = SortedSet::new();
        let mut last_segment_sync = None;
        for segment in self.segments.range(first..end.max(first)) {
            let syncs = segment.paths().map(|path| cx.disk().sync(path));
            last_segment_sync = Some(syncs[0]);
            pending_syncs.extend(syncs);
            pending_syncs.extend(segment.txn_index_path().map(|path| cx.disk().sync(path)));
        }
        self.manager_work.tickets.extend(&*pending_syncs);
        self.flush_requested_offset = self.flush_requested_offset.max(up_to_offset);
        self.last_flush_time = cx.now();
        self.pending_flushes.push(PendingFlush { up_to_offset, pending_syncs, last_segment_sync });
        defect!(cx, AdvancesRecoveryPointBeforeSync => {
            self.recovery_point = self.recovery_point.max(up_to_offset);
        });
    }

    /// The sync that an append with `flush.messages` must wait for, `None` if it is complete. In
    /// Kafka, the append itself waits for it. `end` is the log end offset after the append.
    pub fn pending_flush_ticket(&self, end: Offset) -> Option<Ticket> {
        self.config.flush_messages?;
        let flush = self.pending_flushes.iter().find(|flush| flush.up_to_offset >= end)?;
        flush.last_segment_sync.filter(|sync| flush.pending_syncs.contains(sync))
    }

    /// Handles the response to one of this log's disk requests.
    fn handle_disk_response(&mut self, input: &Input, cx: &mut BrokerContext<'_>) {
        if let Input::Synced { ticket, result } = input {
            self.complete_sync(*ticket, *result);
        }
        let written = self.leader_epoch_cache.continue_write(input, cx);
        self.manager_work.tickets.extend(self.leader_epoch_cache.ticket());
        self.check_disk_result(written).ok();
        let done = self.run_file_operations(cx);
        self.check_disk_result(done).ok();
        self.load_unknown_transactions(cx);
    }

    fn complete_sync(&mut self, ticket: Ticket, result: Result<(), DiskError>) {
        // While the disk is slow, every new segment adds a flush of all segments since the recovery
        // point, so the number of pending syncs can be very large.
        let is_before = |flush: &PendingFlush| flush.pending_syncs.last() < Some(&ticket);
        let index = self.pending_flushes.partition_point(is_before);
        let waits = |flush: &PendingFlush| flush.pending_syncs.contains(&ticket);
        if !self.pending_flushes.get(index).is_some_and(waits)
            || self.check_disk_result(result).is_err()
        {
            return;
        }
        let PendingFlush { up_to_offset, pending_syncs, .. } = &mut self.pending_flushes[index];
        pending_syncs.remove(&ticket);
        if pending_syncs.is_empty() {
            self.recovery_point = self.recovery_point.max(*up_to_offset);
            self.pending_flushes.remove(index);
        }
    }

    /// Closes the log for a clean shutdown: completes all files, takes a producer snapshot at the
    /// log end, and syncs everything. Can be retried after `WouldBlock`.
    fn close(&mut self, cx: &mut BrokerContext<'_>) -> Result<(), DiskError> {
        self.load_producer_state(cx)?;
        self.run_file_operations(cx)?;
        self.active_segment_mut().on_become_inactive_segment(cx)?;
        self.take_producer_snapshot(cx);
        self.run_file_operations(cx)?;
        // Sync even without new records, so that truncated records do not reappear.
        self.sync_segments(self.segments.len(), self.log_end_offset, cx);
        Ok(())
    }

    // -- files

    /// Reports a failed disk operation to the log manager. After `WouldBlock`, the caller must
    /// retry.
    fn check_disk_result<T>(&mut self, result: Result<T, DiskError>) -> Result<T, DiskError> {
        if let Err(error) = &result
            && !matches!(error, DiskError::WouldBlock(_))
        {
            self.manager_work.disk_error = Some(*error);
        }
        result
    }

    /// Executes an operation after all earlier ones, either immediately or when the disk is ready.
    fn add_file_operation(&mut self, operation: FileOperation, cx: &mut BrokerContext<'_>) {
        self.file_operations.push_back(operation);
        let done = self.run_file_operations(cx);
        self.check_disk_result(done).ok();
    }

    fn run_file_operations(&mut self, cx: &mut BrokerContext<'_>) -> Result<(), DiskError> {
        while let Some(operation) = self.file_operations.front() {
            if let Err(error) = operation.run(cx) {
                if let DiskError::WouldBlock(ticket) = error {
                    self.manager_work.tickets.push(ticket);
                }
                return Err(error);
            }
            self.file_operations.pop_front();
        }
        Ok(())
    }

    // -- producers

    /// Rebuilds the producer state after a truncation by reading the missing batches.
    fn load_producer_state(&mut self, cx: &mut BrokerContext<'_>) -> Result<(), DiskError> {
        if self.producer_state_manager.is_loaded(self.log_end_offset) {
            return Ok(());
        }
        let end = self.log_end_offset;
        let range = self.log_start_offset..end;
        let partition = &self.partition;
        let segments = &mut self.segments;
        self.producer_state_manager.load(partition, segments, range, None, end, cx)?;
        self.take_producer_snapshot(cx);
        Ok(())
    }

    /// With transactions, reads also need the producer state, so loading it cannot wait for the
    /// next append.
    fn load_unknown_transactions(&mut self, cx: &mut BrokerContext<'_>) {
        if self.producer_state_manager.has_unknown_transactions {
            let loaded = self.load_producer_state(cx);
            if let Err(DiskError::WouldBlock(ticket)) = self.check_disk_result(loaded) {
                self.manager_work.tickets.push(ticket);
            }
        }
    }

    fn producer_snapshot_path(&self, offset: Offset) -> String {
        files::segment_path(&self.dir, offset, "snapshot")
    }

    /// Writes the producer state to a snapshot file for this offset.
    fn producer_snapshot(&mut self, offset: Offset) -> FileOperation {
        let content = self.producer_state_manager.to_snapshot();
        self.producer_state_manager.snapshots.insert(offset, content.len() as u64);
        FileOperation::WriteProducerSnapshot(self.producer_snapshot_path(offset), content)
    }

    /// Takes a producer snapshot at the log end, unless one exists or the producer state is not
    /// loaded.
    fn take_producer_snapshot(&mut self, cx: &mut BrokerContext<'_>) {
        let last = self.producer_state_manager.snapshots.last_key_value();
        let last = last.map_or(self.log_start_offset, |(offset, _)| *offset);
        let end = self.log_end_offset;
        if end > last && self.producer_state_manager.is_loaded(end) {
            let write = self.producer_snapshot(end);
            self.add_file_operation(write, cx);
        }
    }

    /// Deletes the producer snapshots before the last segment that begins below the recovery point,
    /// except those of the last two segments (`Log.minSnapshotsOffsetToRetain`).
    fn delete_old_producer_snapshots(&mut self, cx: &mut BrokerContext<'_>) {
        let segment_before = |offset: Offset| {
            let count = self.segments.partition_point(|segment| segment.base_offset < offset);
            count.checked_sub(1).map_or(offset, |index| self.segments[index].base_offset)
        };
        let active = self.active_segment().base_offset;
        let keep_from = segment_before(self.recovery_point).min(segment_before(active));
        self.delete_producer_snapshots(|offset| offset < keep_from, cx);
    }

    fn delete_producer_snapshots(
        &mut self,
        is_obsolete: impl Fn(Offset) -> bool,
        cx: &mut BrokerContext<'_>,
    ) {
        let snapshots = &mut self.producer_state_manager.snapshots;
        let obsolete = snapshots.extract_if(|at, _| is_obsolete(*at));
        for (offset, _) in obsolete.collect::<Vec<_>>() {
            let path = self.producer_snapshot_path(offset);
            self.add_file_operation(FileOperation::Remove(path), cx);
        }
    }
}
