//! The log directory of a broker (`LogManager`): all logs, their checkpoints, retention, deletion,
//! startup and shutdown.
//!
//! ```text
//!   load   checkpoints ─► deleted logs ─► each log ─► .kafka_cleanshutdown removed, synced ─► open
//!   close  each log closed ─► all synced ─► checkpoints replaced ─► .kafka_cleanshutdown ─► closed
//!   Any permanent disk failure stops the log manager.
//! ```
//! Logs are loaded in slices, so that faults can occur between slices. Loading waits for the disk
//! in two places where Kafka does not. First, the removal of the clean shutdown file is synced,
//! because a power loss soon afterwards could restore the file. Second, the recovery point
//! checkpoint is replaced immediately after a truncation, because the truncated records could
//! reappear in a segment that the old recovery point declares flushed.
//!
//! The simulated disk never removes directories, so a directory without files is treated as
//! missing.

use std::collections::VecDeque;
use std::sync::Arc;

use kafka_wire::id::{BrokerEpoch, Offset, TopicPartition};
use kafka_wire::partition_map::PartitionMap;
use machine::{DiskError, Duration, Input, Instant, SortedMap, Ticket, Timers, defect};

use super::checkpoint_file::{self, CheckpointFile};
use super::files::{self, create_empty_file, ignore_not_found, read_whole_file};
use super::leader_epoch_cache::LeaderEpochCache;
use super::log_cleaner::Cleaner;
use super::log_loader::{LogCheckpoints, LogLoadProgress, LogLoader};
use super::log_segment::LogSegment;
use super::old_bytes::OldBytes;
use super::{Log, meta_properties};
use crate::config::{KafkaConfig, TopicConfig};
use crate::event::{BrokerContext, BrokerEvent, CheckpointKind, RecoveredLog};
use crate::mechanism::ProducerRetention;

/// The delay between loading the logs and the first run of the background tasks
/// (`LogManager.InitialTaskDelayMs`).
const INITIAL_TASK_DELAY: Duration = Duration::from_secs(30);
/// How often expired producers are removed (`LogManager.ProducerIdExpirationCheckIntervalMs`).
const PRODUCER_EXPIRATION_INTERVAL: Duration = Duration::from_secs(600);

/// The offset checkpoints and their file names.
const CHECKPOINTS: [(CheckpointKind, &str); 3] = [
    (CheckpointKind::HighWatermark, "replication-offset-checkpoint"),
    (CheckpointKind::RecoveryPoint, "recovery-point-offset-checkpoint"),
    (CheckpointKind::LogStart, "log-start-offset-checkpoint"),
];

/// Other files to create if they are missing. The log cleaner checkpoint stays empty.
const OTHER_FILES: [(&str, &[u8]); 2] = [(".lock", b""), ("cleaner-offset-checkpoint", b"0\n0\n")];

const META_PROPERTIES: &str = "meta.properties";

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LogEvent {
    /// The logs can be used.
    Loaded,
    /// A clean shutdown has completed, and everything is synced.
    Closed,
    /// A disk operation failed and the log directory is offline. Emitted once, even if the caller
    /// also received the error.
    Failed(DiskError),
}

/// Identifies a log within its manager. Ids of deleted logs are not reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogId(usize);

pub struct LogManager {
    /// The broker epoch of the latest registration, which is written to the clean shutdown file.
    pub broker_epoch: BrokerEpoch,
    /// See [`KafkaConfig::catch_up_time`].
    catch_up_time: Duration,
    catch_up_began_at: Option<Instant>,
    config: Arc<KafkaConfig>,
    default_topic_config: Arc<TopicConfig>,
    log_dir: String,
    state: LogManagerState,
    ids: PartitionMap<LogId>,
    logs: Vec<Option<Log>>,
    /// The log that was most recently borrowed mutably. Its pending work is collected on the next
    /// call.
    borrowed: Option<LogId>,
    /// The log that owns each outstanding disk operation, sorted by ticket. Most responses arrive
    /// in order.
    ticket_owners: VecDeque<(Ticket, LogId)>,
    timers: Timers<BackgroundTask>,
    /// Tasks that are waiting for the disk.
    blocked_tasks: Vec<(Ticket, BackgroundTask)>,
    /// Files to delete, by time and sequence number.
    scheduled_deletions: SortedMap<(Instant, u64), String>,
    deletion_count: u64,
    /// Deleted replicas that the on-disk checkpoints may still list.
    still_checkpointed: Vec<TopicPartition>,
    /// The log that is being compacted.
    cleaner: Option<(LogId, Box<Cleaner>)>,
    /// Whether [`BackgroundTask::CleanLogs`] runs. It starts when there is something to compact.
    is_cleaner_started: bool,
    checkpoint_files: SortedMap<CheckpointKind, CheckpointFile>,
    meta_properties_file: CheckpointFile,
    meta_properties: SortedMap<String, String>,
    disk_error: Option<DiskError>,
    now: Instant,
}

enum LogManagerState {
    NotStarted,
    Loading(Box<LogDirLoader>),
    Open,
    ShuttingDown(LogDirShutdown),
    /// Closed or offline.
    Stopped,
}

/// Periodic (`LogManager.startup`) and one-off tasks, in the order in which they run if several are
/// due.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum BackgroundTask {
    CheckpointHighWatermarks,
    CheckpointRecoveryPoints,
    /// Replaces the checkpoint after a truncation, because the checkpointed recovery point may be
    /// beyond the new log end.
    CheckpointRecoveryPointsNow,
    CheckpointLogStartOffsets,
    CleanupLogs,
    /// `flush.ms`. Runs once unless `log.flush.scheduler.interval.ms` is set.
    FlushDirtyLogs,
    DeleteLogs,
    RemoveExpiredProducers,
    /// Compaction, one slice at a time.
    CleanLogs,
}

impl LogManager {
    /// Creates a manager for the directory in `log.dirs`. Nothing is read before
    /// [`Self::load_logs`].
    pub fn new(config: Arc<KafkaConfig>) -> Self {
        let log_dir = config.log_dir.trim_end_matches('/').to_owned();
        let file = |name: &str| CheckpointFile::new(format!("{log_dir}/{name}"));
        Self {
            broker_epoch: BrokerEpoch::UNKNOWN,
            catch_up_time: config.catch_up_time,
            catch_up_began_at: None,
            default_topic_config: Arc::new(config.topic_defaults.clone()),
            state: LogManagerState::NotStarted,
            ids: PartitionMap::default(),
            logs: Vec::new(),
            borrowed: None,
            ticket_owners: VecDeque::new(),
            timers: Timers::new(),
            blocked_tasks: Vec::new(),
            scheduled_deletions: SortedMap::new(),
            deletion_count: 0,
            still_checkpointed: Vec::new(),
            cleaner: None,
            is_cleaner_started: false,
            checkpoint_files: CHECKPOINTS.map(|(kind, name)| (kind, file(name))).into(),
            meta_properties_file: file(META_PROPERTIES),
            meta_properties: SortedMap::new(),
            disk_error: None,
            now: Instant::ZERO,
            config,
            log_dir,
        }
    }

    /// Starts loading all logs: [`LogEvent::Loaded`] or [`LogEvent::Failed`] follows. `topics`
    /// contains the configs that differ from the defaults.
    pub fn load_logs(
        &mut self,
        topics: &SortedMap<String, TopicConfig>,
        cx: &mut BrokerContext<'_>,
    ) {
        self.now = cx.now();
        let topics = topics.iter().map(|(topic, config)| (topic.clone(), Arc::new(config.clone())));
        let loader = LogDirLoader { topic_configs: topics.collect(), ..LogDirLoader::default() };
        self.state = LogManagerState::Loading(Box::new(loader));
    }

    /// Starts the catch-up period, during which the broker's followers fetch no new records. Called
    /// when the broker is assigned its first role.
    pub fn begin_catching_up(&mut self, now: Instant) {
        self.catch_up_began_at.get_or_insert(now);
    }

    /// The end of the catch-up period, if it is still in the future.
    pub fn catches_up_until(&self, now: Instant) -> Option<Instant> {
        let until = self.catch_up_began_at? + self.catch_up_time;
        (until > now).then_some(until)
    }

    /// Whether the last input arrived during the catch-up period.
    pub fn is_catching_up(&self) -> bool {
        self.catches_up_until(self.now).is_some()
    }

    /// Starts a clean shutdown: [`LogEvent::Closed`] follows. Writes nothing if the logs are not
    /// loaded.
    pub fn shutdown(&mut self, cx: &mut BrokerContext<'_>) {
        self.now = cx.now();
        self.collect_borrowed();
        let step = match self.state {
            LogManagerState::Open => ShutdownStep::WaitUntil(self.now + self.config.stop_time),
            LogManagerState::Stopped => return,
            _ => ShutdownStep::Complete,
        };
        self.state = LogManagerState::ShuttingDown(LogDirShutdown { step, blocked_on: None });
    }

    /// Handles any input, including disk responses and wake-ups for the next slice or task.
    pub fn handle(
        &mut self,
        input: &Input,
        cx: &mut BrokerContext<'_>,
        events: &mut Vec<LogEvent>,
    ) {
        if matches!(self.state, LogManagerState::NotStarted | LogManagerState::Stopped) {
            return;
        }
        self.now = cx.now();
        self.collect_borrowed();
        if let Input::Synced { ticket, .. } | Input::DiskReady { ticket } = input {
            self.handle_disk_response(*ticket, input, cx);
        }
        self.state = match std::mem::replace(&mut self.state, LogManagerState::Open) {
            LogManagerState::Loading(loader) => self.continue_loading(loader, input, cx, events),
            LogManagerState::ShuttingDown(shutdown) => {
                self.continue_shutdown(shutdown, input, cx, events)
            }
            state => {
                self.run_due_tasks(cx);
                state
            }
        };
        if let Some(error) = self.disk_error.take() {
            self.state = LogManagerState::Stopped;
            events.push(LogEvent::Failed(error));
        }
    }

    /// The time of the next wake-up.
    #[inline]
    pub fn wake_at(&self) -> Option<Instant> {
        let has_work = match &self.state {
            LogManagerState::NotStarted | LogManagerState::Stopped => false,
            LogManagerState::Loading(loader) => loader.waiting_for == LoadWait::NextSlice,
            LogManagerState::ShuttingDown(shutdown) => match shutdown.step {
                ShutdownStep::WaitUntil(at) => return Some(at),
                _ => shutdown.has_work(),
            },
            LogManagerState::Open => {
                let borrowed = self.borrowed.and_then(|id| self.logs[id.0].as_ref());
                let urgent = borrowed.is_some_and(|log| log.manager_work.is_urgent());
                if self.disk_error.is_none() && !urgent {
                    return self.timers.next_deadline();
                }
                true
            }
        };
        has_work.then_some(self.now)
    }

    pub fn is_closing(&self) -> bool {
        matches!(self.state, LogManagerState::ShuttingDown(_) | LogManagerState::Stopped)
    }

    /// Reads the broker epoch of the last clean shutdown, or `UNKNOWN` (KIP-966). Loading the logs
    /// removes the file. Retry after `WouldBlock`.
    pub fn read_clean_shutdown_epoch(
        &self,
        cx: &mut BrokerContext<'_>,
    ) -> Result<BrokerEpoch, DiskError> {
        let marker = format!("{}/{}", self.log_dir, files::CLEAN_SHUTDOWN_FILE);
        let json = read_whole_file(&marker, cx)?.unwrap_or_default();
        let epoch =
            || str::from_utf8(&json).ok()?.strip_suffix('}')?.rsplit(':').next()?.parse().ok();
        Ok(epoch().map_or(BrokerEpoch::UNKNOWN, BrokerEpoch))
    }

    /// The content of `meta.properties`, available after [`LogEvent::Loaded`].
    pub fn meta_properties(&self) -> &SortedMap<String, String> {
        &self.meta_properties
    }

    /// Replaces `meta.properties`.
    pub fn write_meta_properties(
        &mut self,
        properties: &SortedMap<String, String>,
        cx: &mut BrokerContext<'_>,
    ) {
        self.meta_properties.clone_from(properties);
        let text = meta_properties::to_bytes(properties, cx.wall_time());
        let written = self.meta_properties_file.replace(text, None, cx);
        self.check_disk_result(written).ok();
    }

    // -- logs

    /// The total segment size of each log, in bytes.
    pub fn log_sizes(&self) -> SortedMap<TopicPartition, u64> {
        let size = |log: &Log| log.segments.iter().map(|segment| segment.size).sum();
        self.logs.iter().flatten().map(|log| (log.partition.clone(), size(log))).collect()
    }

    pub fn id_of(&self, partition: &TopicPartition) -> Option<LogId> {
        self.ids.get(partition).copied()
    }

    pub fn get(&self, partition: &TopicPartition) -> Option<&Log> {
        self.logs[self.id_of(partition)?.0].as_ref()
    }

    /// # Panics
    /// Panics if the log was deleted.
    pub fn log(&self, id: LogId) -> &Log {
        self.logs[id.0].as_ref().expect("a log outlives the partition that uses it")
    }

    /// # Panics
    /// Panics if the log was deleted.
    pub fn log_mut(&mut self, id: LogId) -> &mut Log {
        if self.borrowed != Some(id) {
            self.collect_borrowed();
            self.borrowed = Some(id);
        }
        self.logs[id.0].as_mut().expect("a log outlives the partition that uses it")
    }

    /// Retry after `WouldBlock`.
    pub fn get_or_create_log(
        &mut self,
        partition: &TopicPartition,
        config: &Arc<TopicConfig>,
        cx: &mut BrokerContext<'_>,
    ) -> Result<LogId, DiskError> {
        if let Some(id) = self.id_of(partition) {
            return Ok(id);
        }
        // Kafka replaces these two checkpoints before a deletion returns (`asyncDelete`).
        let kinds = [CheckpointKind::RecoveryPoint, CheckpointKind::LogStart];
        match kinds.iter().find_map(|kind| self.checkpoint_files[kind].ticket()) {
            Some(ticket) if self.still_checkpointed.contains(partition) => {
                return Err(DiskError::WouldBlock(ticket));
            }
            Some(_) => {}
            None => self.still_checkpointed.clear(),
        }
        let created = create_log(format!("{}/{partition}", self.log_dir), partition, config, cx);
        let mut log = self.check_disk_result(created)?;
        log.old_bytes = self.new_old_bytes(partition, &log.dir);
        Ok(self.add_log(log, cx))
    }

    fn new_old_bytes(&self, partition: &TopicPartition, dir: &str) -> Option<Box<OldBytes>> {
        let data = self.config.old_bytes.get(partition)?;
        Some(Box::new(OldBytes::new(partition, dir, *data)))
    }

    fn add_log(&mut self, mut log: Log, cx: &mut BrokerContext<'_>) -> LogId {
        let id = LogId(self.logs.len());
        log.producer_state_manager.requires_verification =
            self.config.transaction.verifies_partitions;
        log.producer_state_manager.forgets_deleted =
            self.config.mechanisms.producer_retention == ProducerRetention::UntilDeletion;
        // All partitions of a topic share one allocation of its name.
        log.partition = self.ids.topic_partition(&log.partition.topic, log.partition.partition);
        self.ids.insert(&log.partition, id);
        log.applies_record_config = self.config.applies_record_configs;
        cx.emit(log.configured_event());
        log.report_ignored_configs(cx);
        self.logs.push(Some(log));
        self.collect_manager_work(id);
        id
    }

    pub fn update_topic_config(
        &mut self,
        topic: &str,
        config: &TopicConfig,
        cx: &mut BrokerContext<'_>,
    ) {
        let config = Arc::new(config.clone());
        for id in self.ids.topic_values(topic) {
            if let Some(log) = &mut self.logs[id.0] {
                let before = std::mem::replace(&mut log.config, Arc::clone(&config));
                cx.emit(log.configured_event());
                if before.ignored != config.ignored {
                    log.report_ignored_configs(cx);
                }
            }
        }
    }

    /// Calls a function for every log, in the order of their creation.
    fn for_each_log(
        &mut self,
        mut act: impl FnMut(&mut Log) -> Result<(), DiskError>,
    ) -> Result<(), DiskError> {
        for index in 0..self.logs.len() {
            let result = self.logs[index].as_mut().map_or(Ok(()), &mut act);
            self.collect_manager_work(LogId(index));
            result?;
        }
        Ok(())
    }

    fn collect_borrowed(&mut self) {
        if let Some(id) = self.borrowed {
            self.collect_manager_work(id);
        }
    }

    /// Collects a log's pending work.
    fn collect_manager_work(&mut self, id: LogId) {
        let Some(log) = &mut self.logs[id.0] else { return };
        if log.config.compact
            && log.segments.len() > 1
            && !std::mem::replace(&mut self.is_cleaner_started, true)
            && let Some(backoff) = self.config.cleaner_backoff
        {
            self.timers.set(BackgroundTask::CleanLogs, self.now + backoff);
        }
        if log.manager_work.is_empty() {
            return;
        }
        let work = &mut log.manager_work;
        let owners = &mut self.ticket_owners;
        for ticket in work.tickets.drain(..) {
            match owners.binary_search_by_key(&ticket, |(known, _)| *known) {
                Ok(known) => owners[known].1 = id,
                Err(place) => owners.insert(place, (ticket, id)),
            }
        }
        if std::mem::take(&mut work.truncated) {
            self.timers.set(BackgroundTask::CheckpointRecoveryPointsNow, self.now);
        }
        // The log keeps its error and rejects further appends.
        self.disk_error = self.disk_error.or(work.disk_error);
        for (at, path) in std::mem::take(&mut work.deletions) {
            self.schedule_deletion(at, path);
        }
    }

    // -- disk

    /// Records a failed disk operation, which leads to [`LogEvent::Failed`]. After `WouldBlock`,
    /// the caller must retry.
    fn check_disk_result<T>(&mut self, result: Result<T, DiskError>) -> Result<T, DiskError> {
        if let Err(error) = &result
            && !matches!(error, DiskError::WouldBlock(_))
        {
            self.disk_error = Some(*error);
        }
        result
    }

    /// Forwards a disk response to the log, file or task that is waiting for it.
    fn handle_disk_response(&mut self, ticket: Ticket, input: &Input, cx: &mut BrokerContext<'_>) {
        let owner = self.ticket_owners.binary_search_by_key(&ticket, |(known, _)| *known);
        if let Some((_, id)) = owner.ok().and_then(|place| self.ticket_owners.remove(place)) {
            if let Some(log) = &mut self.logs[id.0] {
                log.handle_disk_response(input, cx);
            }
            self.collect_manager_work(id);
        }
        let files = self.checkpoint_files.values_mut().chain([&mut self.meta_properties_file]);
        for file in files.filter(|file| file.ticket() == Some(ticket)) {
            if let Err(error) = file.handle(input, cx) {
                self.disk_error = Some(error);
            }
        }
        for (_, task) in self.blocked_tasks.extract_if(.., |(pending, _)| *pending == ticket) {
            // The cleaner's files may have been deleted together with their log.
            if let Input::Synced { result: Err(error), .. } = input
                && *error != DiskError::NotFound
            {
                self.disk_error = Some(*error);
            }
            self.timers.set(task, self.now);
        }
    }

    // -- background tasks

    fn start_background_tasks(&mut self) {
        let first = self.now + self.config.high_watermark_checkpoint_interval;
        self.timers.set(BackgroundTask::CheckpointHighWatermarks, first);
        for task in [
            BackgroundTask::CheckpointRecoveryPoints,
            BackgroundTask::CheckpointLogStartOffsets,
            BackgroundTask::CleanupLogs,
            BackgroundTask::FlushDirtyLogs,
        ] {
            self.timers.set(task, self.now + INITIAL_TASK_DELAY);
        }
        let first = self.now + PRODUCER_EXPIRATION_INTERVAL;
        self.timers.set(BackgroundTask::RemoveExpiredProducers, first);
    }

    fn run_due_tasks(&mut self, cx: &mut BrokerContext<'_>) {
        while self.disk_error.is_none()
            && let Some(task) = self.timers.pop_expired(self.now)
        {
            match self.run_task(task, cx) {
                Ok(()) => {
                    if let Some(interval) = self.task_interval(task) {
                        // With an interval of 0, the task would run forever without advancing the
                        // time.
                        let interval = interval.max(Duration::from_millis(1));
                        self.timers.set(task, self.now + interval);
                    }
                }
                Err(DiskError::WouldBlock(ticket)) => self.blocked_tasks.push((ticket, task)),
                Err(error) => self.disk_error = Some(error),
            }
        }
    }

    fn task_interval(&self, task: BackgroundTask) -> Option<Duration> {
        let config = &self.config;
        match task {
            BackgroundTask::CheckpointHighWatermarks => {
                Some(config.high_watermark_checkpoint_interval)
            }
            BackgroundTask::CheckpointRecoveryPoints => {
                Some(config.recovery_point_checkpoint_interval)
            }
            BackgroundTask::CleanLogs if self.cleaner.is_some() => Some(Duration::ZERO),
            BackgroundTask::CleanLogs => config.cleaner_backoff,
            BackgroundTask::CheckpointLogStartOffsets => Some(config.log_start_checkpoint_interval),
            BackgroundTask::CleanupLogs => Some(config.retention_check_interval),
            BackgroundTask::FlushDirtyLogs => {
                let interval = config.originals.get("log.flush.scheduler.interval.ms")?;
                interval.trim().parse().ok().map(Duration::from_millis)
            }
            BackgroundTask::RemoveExpiredProducers => Some(PRODUCER_EXPIRATION_INTERVAL),
            BackgroundTask::CheckpointRecoveryPointsNow | BackgroundTask::DeleteLogs => None,
        }
    }

    fn run_task(
        &mut self,
        task: BackgroundTask,
        cx: &mut BrokerContext<'_>,
    ) -> Result<(), DiskError> {
        let now = self.now;
        match task {
            BackgroundTask::CheckpointHighWatermarks => {
                self.write_checkpoint(CheckpointKind::HighWatermark, cx);
            }
            BackgroundTask::CleanLogs => return self.clean_logs(cx),
            BackgroundTask::CheckpointLogStartOffsets => {
                self.write_checkpoint(CheckpointKind::LogStart, cx);
            }
            BackgroundTask::CheckpointRecoveryPoints
            | BackgroundTask::CheckpointRecoveryPointsNow => {
                self.write_checkpoint(CheckpointKind::RecoveryPoint, cx);
                return self.for_each_log(|log| {
                    log.delete_old_producer_snapshots(cx);
                    Ok(())
                });
            }
            BackgroundTask::FlushDirtyLogs => {
                return self.for_each_log(|log| {
                    let interval = log.config.flush_interval;
                    if interval.is_some_and(|interval| log.last_flush_time + interval <= now) {
                        log.flush(log.log_end_offset, cx);
                    }
                    Ok(())
                });
            }
            BackgroundTask::CleanupLogs => {
                return self.for_each_log(|log| log.delete_old_segments(cx));
            }
            BackgroundTask::RemoveExpiredProducers => {
                let expiration = self.config.producer_expiration;
                let now_ms = cx.wall_time().as_millis();
                for log in self.logs.iter_mut().flatten() {
                    log.producer_state_manager.remove_expired(now_ms, expiration);
                }
            }
            BackgroundTask::DeleteLogs => {
                while let Some(((at, _), path)) = self.scheduled_deletions.first_key_value() {
                    if *at > now {
                        self.timers.set(BackgroundTask::DeleteLogs, *at);
                        break;
                    }
                    ignore_not_found(cx.disk().remove(path))?;
                    self.scheduled_deletions.pop_first();
                }
            }
        }
        Ok(())
    }

    /// Continues the current compaction, then picks the log with the highest dirty ratio
    /// (`LogCleanerManager.grabFilthiestCompactedLog`).
    fn clean_logs(&mut self, cx: &mut BrokerContext<'_>) -> Result<(), DiskError> {
        if let Some((id, cleaner)) = &mut self.cleaner {
            let id = *id;
            let log = self.logs[id.0].as_mut();
            let is_done = log.map_or(Ok(true), |log| cleaner.clean_slice(log, cx));
            self.collect_manager_work(id);
            if !is_done? {
                return Ok(());
            }
        }
        let now_ms = cx.wall_time().as_millis();
        let logs = self.logs.iter().enumerate();
        let dirty = logs.filter_map(|(index, log)| {
            Some((LogId(index), Cleaner::for_log(log.as_ref()?, now_ms)?))
        });
        self.cleaner = dirty.max_by_key(|(_, cleaner)| cleaner.dirty_ratio);
        Ok(())
    }

    /// Starts replacing a checkpoint. If the previous replacement is still in progress, this one
    /// follows it.
    fn write_checkpoint(&mut self, kind: CheckpointKind, cx: &mut BrokerContext<'_>) {
        let offset_of = |log: &Log| {
            defect!(cx, CheckpointsAhead if kind != CheckpointKind::LogStart => {
                return Some(log.log_end_offset);
            });
            match kind {
                CheckpointKind::LogStart => {
                    let first = log.segment_base_offsets().next()?;
                    (log.log_start_offset > first).then_some(log.log_start_offset)
                }
                CheckpointKind::HighWatermark => Some(log.clamp(log.high_watermark)),
                CheckpointKind::RecoveryPoint => Some(log.recovery_point),
            }
        };
        let logs = self.ids.values().filter_map(|id| self.logs[id.0].as_ref());
        let offsets = logs.filter_map(|log| Some((log.partition.clone(), offset_of(log)?)));
        let offsets: Arc<[(TopicPartition, Offset)]> = offsets.collect();
        let text = checkpoint_file::format_offsets(&offsets);
        let event = Some(BrokerEvent::Checkpointed { kind, offsets });
        let file = self.checkpoint_files.get_mut(&kind).expect("every checkpoint has a file");
        let written = file.replace(text, event, cx);
        self.check_disk_result(written).ok();
    }

    // -- deletion

    /// Renames a replica's directory to `T-P.<32 hex digits>-delete`, and deletes its files after
    /// `file.delete.delay.ms`. Retry after `WouldBlock`. The log must not be used again.
    pub fn async_delete(
        &mut self,
        partition: &TopicPartition,
        cx: &mut BrokerContext<'_>,
    ) -> Result<(), DiskError> {
        self.now = cx.now();
        let Some(id) = self.id_of(partition) else { return Ok(()) };
        self.collect_manager_work(id);
        let renamed = self.rename_log_dir(id, partition, cx);
        self.check_disk_result(renamed)?;
        self.ids.remove(partition);
        self.logs[id.0] = None;
        // A new replica with the same name must not inherit the checkpointed offsets.
        self.still_checkpointed.push(partition.clone());
        CHECKPOINTS.iter().for_each(|(kind, _)| self.write_checkpoint(*kind, cx));
        Ok(())
    }

    fn rename_log_dir(
        &mut self,
        id: LogId,
        partition: &TopicPartition,
        cx: &mut BrokerContext<'_>,
    ) -> Result<(), DiskError> {
        let log = self.logs[id.0].as_mut().expect("every log in the name index exists");
        let new_name = || files::log_delete_dir_name(partition, cx.rng("deleted directory"));
        let name = log.deleted_dir_name.get_or_insert_with(new_name);
        let from = log.dir.clone();
        let to = format!("{}/{name}", self.log_dir);
        cx.disk().create_dir(&to)?;
        create_empty_file(&format!("{to}/{}", files::UNFINISHED_RENAME_FILE), cx)?;
        self.finish_log_dir_rename(&from, &to, cx)
    }

    /// Moves the remaining files of a deleted replica into the new directory.
    fn finish_log_dir_rename(
        &mut self,
        from: &str,
        to: &str,
        cx: &mut BrokerContext<'_>,
    ) -> Result<(), DiskError> {
        for name in files::list_dir(from, cx)? {
            ignore_not_found(cx.disk().rename(&format!("{from}/{name}"), &format!("{to}/{name}")))?;
        }
        let marker = format!("{to}/{}", files::UNFINISHED_RENAME_FILE);
        ignore_not_found(cx.disk().remove(&marker))?;
        self.schedule_dir_deletion(to, cx)
    }

    fn schedule_dir_deletion(
        &mut self,
        path: &str,
        cx: &mut BrokerContext<'_>,
    ) -> Result<(), DiskError> {
        let at = self.now + self.config.segment_delete_delay;
        for name in cx.disk().list(path)? {
            self.schedule_deletion(at, format!("{path}/{name}"));
        }
        Ok(())
    }

    fn schedule_deletion(&mut self, at: Instant, path: String) {
        self.deletion_count += 1;
        self.scheduled_deletions.insert((at, self.deletion_count), path);
        let next = self.timers.deadline(&BackgroundTask::DeleteLogs).map_or(at, |set| set.min(at));
        self.timers.set(BackgroundTask::DeleteLogs, next);
    }
}

fn create_log(
    dir: String,
    partition: &TopicPartition,
    config: &Arc<TopicConfig>,
    cx: &mut BrokerContext<'_>,
) -> Result<Log, DiskError> {
    cx.disk().create_dir(&dir)?;
    let epochs = format!("{dir}/{}", files::LEADER_EPOCH_CHECKPOINT);
    create_empty_file(&epochs, cx)?;
    let segment = LogSegment::new(&dir, Offset::ZERO, cx.wall_time().as_millis());
    segment.create_files(cx)?;
    let segments = VecDeque::from([segment]);
    let epochs = LeaderEpochCache::new(epochs);
    Ok(Log::new(partition.clone(), dir, Arc::clone(config), segments, epochs))
}

/// The progress of loading the logs (`LogManager.loadLogs`).
#[derive(Default)]
struct LogDirLoader {
    topic_configs: SortedMap<String, Arc<TopicConfig>>,
    clean_shutdown: bool,
    /// Whether recovery truncated any log.
    truncated: bool,
    checkpoints: SortedMap<TopicPartition, LogCheckpoints>,
    /// Directories that have not been processed yet, in reverse order.
    deleted_dirs: Vec<String>,
    partition_dirs: Vec<String>,
    current_log: Option<Box<LogLoader>>,
    recovered: Vec<RecoveredLog>,
    step: LoadStep,
    waiting_for: LoadWait,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum LoadStep {
    #[default]
    Checkpoints,
    DeletedDirs,
    PartitionDirs,
    AwaitRecoveryPoints,
    RemoveCleanShutdownFile,
    AwaitSync,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum LoadWait {
    #[default]
    NextSlice,
    DiskReady(Ticket),
    Sync(Ticket),
    /// Waits until the recovery point checkpoint is replaced.
    RecoveryPoints,
}

impl LogManager {
    /// Loads the next slice if `input` is what the loader waits for.
    fn continue_loading(
        &mut self,
        mut loader: Box<LogDirLoader>,
        input: &Input,
        cx: &mut BrokerContext<'_>,
        events: &mut Vec<LogEvent>,
    ) -> LogManagerState {
        let ready = match (loader.waiting_for, input) {
            (LoadWait::NextSlice, Input::Woke) => true,
            (LoadWait::RecoveryPoints, _) => {
                self.checkpoint_files[&CheckpointKind::RecoveryPoint].is_idle()
            }
            (LoadWait::DiskReady(pending), Input::DiskReady { ticket }) => pending == *ticket,
            (LoadWait::Sync(pending), Input::Synced { ticket, result }) if pending == *ticket => {
                self.check_disk_result(*result).is_ok()
            }
            _ => false,
        };
        if !ready {
            return LogManagerState::Loading(loader);
        }
        loader.waiting_for = LoadWait::NextSlice;
        match self.load_slice(&mut loader, cx) {
            Ok(false) => {}
            Ok(true) => {
                let LogDirLoader { clean_shutdown, mut recovered, .. } = *loader;
                recovered.sort_by(|left, right| left.partition.cmp(&right.partition));
                cx.emit(BrokerEvent::LogsLoaded { clean_shutdown, replicas: recovered.into() });
                self.start_background_tasks();
                events.push(LogEvent::Loaded);
                return LogManagerState::Open;
            }
            Err(DiskError::WouldBlock(ticket)) => loader.waiting_for = LoadWait::DiskReady(ticket),
            Err(error) => self.disk_error = Some(error),
        }
        LogManagerState::Loading(loader)
    }

    /// Returns whether this was the last slice.
    fn load_slice(
        &mut self,
        loader: &mut LogDirLoader,
        cx: &mut BrokerContext<'_>,
    ) -> Result<bool, DiskError> {
        match loader.step {
            LoadStep::Checkpoints => {
                self.read_log_dir_files(loader, cx)?;
                loader.step = LoadStep::DeletedDirs;
            }
            LoadStep::DeletedDirs => {
                if let Some(name) = loader.deleted_dirs.last() {
                    self.resume_deletion(name, cx)?;
                    loader.deleted_dirs.pop();
                } else {
                    loader.step = LoadStep::PartitionDirs;
                }
            }
            LoadStep::PartitionDirs => {
                if let Some(log) = &mut loader.current_log {
                    let progress = log.load_slice(cx)?;
                    if matches!(progress, LogLoadProgress::InProgress) {
                        return Ok(false);
                    }
                    let log = loader.current_log.take();
                    if let Some(log) = log
                        && matches!(progress, LogLoadProgress::Loaded)
                    {
                        loader.truncated |= log.has_truncated();
                        let (log, recovered) = log.into_log(cx);
                        // Add the log immediately, because responses to its disk requests may
                        // arrive before the next slice.
                        self.add_log(log, cx);
                        loader.recovered.push(recovered);
                    }
                } else if let Some(name) = loader.partition_dirs.pop() {
                    loader.current_log = self.new_log_loader(&name, loader).map(Box::new);
                } else if loader.truncated {
                    self.write_checkpoint(CheckpointKind::RecoveryPoint, cx);
                    loader.waiting_for = LoadWait::RecoveryPoints;
                    loader.step = LoadStep::AwaitRecoveryPoints;
                } else {
                    loader.step = LoadStep::RemoveCleanShutdownFile;
                }
            }
            LoadStep::AwaitRecoveryPoints => loader.step = LoadStep::RemoveCleanShutdownFile,
            LoadStep::RemoveCleanShutdownFile => {
                let marker = format!("{}/{}", self.log_dir, files::CLEAN_SHUTDOWN_FILE);
                ignore_not_found(cx.disk().remove(&marker))?;
                loader.waiting_for = LoadWait::Sync(cx.disk().sync_dir(&self.log_dir));
                loader.step = LoadStep::AwaitSync;
            }
            LoadStep::AwaitSync => return Ok(true),
        }
        Ok(false)
    }

    /// Creates the missing files of the log directory and reads the others. Can be retried after
    /// `WouldBlock`.
    fn read_log_dir_files(
        &mut self,
        loader: &mut LogDirLoader,
        cx: &mut BrokerContext<'_>,
    ) -> Result<(), DiskError> {
        cx.disk().create_dir(&self.log_dir)?;
        let names = cx.disk().list(&self.log_dir)?;
        let exists = |name: &str| names.iter().any(|existing| existing == name);
        let path = |name: &str| format!("{}/{name}", self.log_dir);
        let checkpoints = CHECKPOINTS.map(|(_, name)| (name, &b""[..]));
        for (name, content) in checkpoints.into_iter().chain(OTHER_FILES) {
            if !exists(name) {
                cx.disk().append(&path(name), content)?;
            }
        }
        loader.clean_shutdown = exists(files::CLEAN_SHUTDOWN_FILE);
        loader.checkpoints.clear();
        for (kind, name) in CHECKPOINTS {
            let text = read_whole_file(&path(name), cx)?.unwrap_or_default();
            for (partition, offset) in checkpoint_file::parse_offsets(&text) {
                let offsets = loader.checkpoints.entry(partition).or_default();
                *match kind {
                    CheckpointKind::HighWatermark => &mut offsets.high_watermark,
                    CheckpointKind::RecoveryPoint => &mut offsets.recovery_point,
                    CheckpointKind::LogStart => &mut offsets.log_start_offset,
                } = offset.max(Offset::ZERO);
            }
        }
        let text = read_whole_file(&path(META_PROPERTIES), cx)?.unwrap_or_default();
        self.meta_properties = meta_properties::parse(&text);
        let is_deleted = |name: &&String| files::parse_deleted_log_dir(name).is_some();
        let is_log = |name: &&String| files::parse_log_dir(name).is_some();
        loader.deleted_dirs = names.iter().rev().filter(is_deleted).cloned().collect();
        loader.partition_dirs = names.iter().rev().filter(is_log).cloned().collect();
        Ok(())
    }

    /// Completes the rename of a deleted replica's directory. The delay before its files are
    /// deleted starts again.
    fn resume_deletion(&mut self, name: &str, cx: &mut BrokerContext<'_>) -> Result<(), DiskError> {
        let path = format!("{}/{name}", self.log_dir);
        let files = cx.disk().list(&path)?;
        let is_unfinished = files.iter().any(|file| file == files::UNFINISHED_RENAME_FILE);
        if is_unfinished && let Some(partition) = files::parse_deleted_log_dir(name) {
            self.finish_log_dir_rename(&format!("{}/{partition}", self.log_dir), &path, cx)
        } else {
            self.schedule_dir_deletion(&path, cx)
        }
    }

    fn new_log_loader(&self, name: &str, loader: &LogDirLoader) -> Option<LogLoader> {
        let partition = files::parse_log_dir(name)?;
        let config = loader.topic_configs.get(&*partition.topic);
        let config = Arc::clone(config.unwrap_or(&self.default_topic_config));
        let checkpoints = LogCheckpoints {
            clean_shutdown: loader.clean_shutdown,
            ..loader.checkpoints.get(&partition).copied().unwrap_or_default()
        };
        let dir = format!("{}/{name}", self.log_dir);
        let old_bytes = self.new_old_bytes(&partition, &dir);
        Some(LogLoader::new(partition, dir, config, checkpoints, old_bytes))
    }
}

/// The progress of a clean shutdown (`LogManager.shutdown`).
struct LogDirShutdown {
    step: ShutdownStep,
    blocked_on: Option<Ticket>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum ShutdownStep {
    /// See [`KafkaConfig::stop_time`].
    WaitUntil(Instant),
    CloseLog(usize),
    AwaitFlushes,
    AwaitCheckpoints,
    WriteCleanShutdownFile,
    Complete,
}

impl LogDirShutdown {
    /// Whether the shutdown can continue without waiting for a disk response.
    fn has_work(&self) -> bool {
        let waits =
            matches!(self.step, ShutdownStep::AwaitFlushes | ShutdownStep::AwaitCheckpoints);
        self.blocked_on.is_none() && !waits
    }
}

impl LogManager {
    fn continue_shutdown(
        &mut self,
        mut shutdown: LogDirShutdown,
        input: &Input,
        cx: &mut BrokerContext<'_>,
        events: &mut Vec<LogEvent>,
    ) -> LogManagerState {
        if let Some(pending) = shutdown.blocked_on
            && !matches!(input, Input::DiskReady { ticket } if pending == *ticket)
        {
            return LogManagerState::ShuttingDown(shutdown);
        }
        shutdown.blocked_on = None;
        while self.disk_error.is_none() {
            if shutdown.step == ShutdownStep::Complete {
                events.push(LogEvent::Closed);
                return LogManagerState::Stopped;
            }
            match self.shutdown_step(shutdown.step, cx) {
                Ok(Some(next)) => shutdown.step = next,
                Ok(None) => break,
                Err(DiskError::WouldBlock(ticket)) => {
                    shutdown.blocked_on = Some(ticket);
                    break;
                }
                Err(error) => self.disk_error = Some(error),
            }
        }
        LogManagerState::ShuttingDown(shutdown)
    }

    /// Returns the next step, or `None` if the current step is waiting for the disk.
    fn shutdown_step(
        &mut self,
        step: ShutdownStep,
        cx: &mut BrokerContext<'_>,
    ) -> Result<Option<ShutdownStep>, DiskError> {
        Ok(Some(match step {
            ShutdownStep::WaitUntil(at) if self.now < at => return Ok(None),
            ShutdownStep::WaitUntil(_) => ShutdownStep::CloseLog(0),
            ShutdownStep::CloseLog(index) if index < self.logs.len() => {
                let closed = self.logs[index].as_mut().map_or(Ok(()), |log| log.close(cx));
                self.collect_manager_work(LogId(index));
                closed?;
                ShutdownStep::CloseLog(index + 1)
            }
            ShutdownStep::CloseLog(_) => ShutdownStep::AwaitFlushes,
            ShutdownStep::AwaitFlushes if !self.ticket_owners.is_empty() => return Ok(None),
            ShutdownStep::AwaitFlushes => {
                CHECKPOINTS.iter().for_each(|(kind, _)| self.write_checkpoint(*kind, cx));
                ShutdownStep::AwaitCheckpoints
            }
            ShutdownStep::AwaitCheckpoints => {
                let files = self.checkpoint_files.values().chain([&self.meta_properties_file]);
                if !files.into_iter().all(CheckpointFile::is_idle) {
                    return Ok(None);
                }
                self.for_each_log(|log| {
                    log.delete_old_producer_snapshots(cx);
                    Ok(())
                })?;
                ShutdownStep::WriteCleanShutdownFile
            }
            ShutdownStep::WriteCleanShutdownFile | ShutdownStep::Complete => {
                let marker = format!("{}/{}", self.log_dir, files::CLEAN_SHUTDOWN_FILE);
                create_empty_file(&marker, cx)?;
                if self.config.release.broker.stores_epoch_at_shutdown {
                    let json = format!(r#"{{"version":0,"brokerEpoch":{}}}"#, self.broker_epoch);
                    cx.disk().append(&marker, json.as_bytes())?;
                    cx.disk().sync(&marker);
                }
                ShutdownStep::Complete
            }
        }))
    }
}
