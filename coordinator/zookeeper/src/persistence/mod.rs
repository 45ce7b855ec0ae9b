//! The durable state of a server: the transaction log, snapshots of the tree, and the two epoch
//! files.
//!
//! [`Storage`] is a component: it owns its files and tickets, receives all of the node's inputs,
//! and ignores those for other components. Its methods return immediately, and
//! [`Storage::next_event`] reports completed operations. All work is done in small steps, so that
//! faults can occur at any point; while steps remain, [`Storage::wake_at`] requests an immediate
//! wake-up. A call that would block is retried, in order, when the disk is ready.
//!
//! ```text
//!   recover, truncate  ─► Recovered | Unreadable
//!   append             ─► Synced
//!   take_snapshot      ─► SnapshotTaken
//!   set_accepted_epoch ─► AcceptedEpochPersisted
//!   set_current_epoch  ─► CurrentEpochPersisted
//!   any other error    ─► Failed; the log then accepts no appends until it is recovered
//! ```
//! What the node does after a failure, and which transactions it should have, is decided in
//! [`crate::zab`].

mod data_paths;
mod disk_task;
mod epoch_files;
mod file_snap;
mod purge_txn_log;
mod recovery;
mod snapshot_writer;
mod truncate_log;
mod txn_log;
mod txn_log_format;

use std::collections::VecDeque;
use std::sync::Arc;

use locales::{Phrase, phrase};
use machine::{DiskError, Duration, Input, Instant};

use crate::data_tree::DataTree;
use crate::event::{Cx, QuorumPeerEvent};
use crate::id::{Epoch, Zxid};
use crate::mechanism::{Mechanisms, Truncation};
use crate::txn::TxnLogEntry;

use data_paths::DataPaths;
use disk_task::{DiskTask, Pause, StorageError};
use epoch_files::{EpochFileWriter, EpochKind};
use purge_txn_log::PurgeTxnLog;
use recovery::Recovery;
use snapshot_writer::SnapshotWriter;
use truncate_log::TruncateLog;
use txn_log::{FileTxnLog, SyncPolicy};
pub use txn_log_format::read_payloads;

/// The number of recent transactions that a server keeps in memory for lagging followers
/// (`commitLogCount`).
pub(crate) const COMMIT_LOG_COUNT: usize = 500;

/// Where and how a server stores its state. The settings are described in
/// [`crate::config::QuorumPeerConfig`].
#[derive(Clone, Debug)]
pub struct StorageConfig {
    pub data_dir: String,
    pub data_log_dir: String,
    /// The log rolls and a snapshot is taken after a random number of transactions between
    /// `snap_count / 2` and `snap_count`.
    pub snap_count: u64,
    pub snap_retain_count: u64,
    /// Zero disables purging.
    pub purge_interval: Duration,
    /// If false, transactions are reported as synced once written, and the log is never synced.
    pub force_sync: bool,
    pub mechanisms: Mechanisms,
}

/// The state found on disk.
#[derive(Debug)]
pub struct Recovered {
    /// The tree after loading the snapshot and replaying the log.
    pub tree: DataTree,
    /// The newest replayed transactions, at most `COMMIT_LOG_COUNT`.
    pub committed_log: VecDeque<Arc<TxnLogEntry>>,
    /// The last transaction.
    pub last_zxid: Zxid,
    /// The snapshot that was loaded, `ZERO` for none.
    pub snapshot_zxid: Zxid,
    pub accepted_epoch: Epoch,
    pub current_epoch: Epoch,
}

/// A completed disk operation.
#[derive(Debug)]
pub enum StorageEvent {
    /// [`Storage::recover`] or [`Storage::truncate`] completed.
    Recovered(Box<Recovered>),
    /// The files are invalid, for the given reason. The server must not start.
    Unreadable(String),
    /// The log is on disk up to this transaction, or is treated as such.
    Synced { last_zxid: Zxid },
    /// `acceptedEpoch` is on disk.
    AcceptedEpochPersisted { epoch: Epoch },
    /// `currentEpoch` is on disk.
    CurrentEpochPersisted { epoch: Epoch },
    /// The snapshot started at this zxid is complete, and on disk if that was requested.
    SnapshotTaken { zxid: Zxid },
    /// A disk operation other than purging failed.
    Failed { operation: Phrase, error: DiskError },
}

/// A queued log operation.
enum LogOp {
    Append(Arc<TxnLogEntry>),
    Recover,
    Truncate { to: Zxid, then_recover: bool },
}

/// A task that blocks appends to the log.
enum LogRewrite {
    Recovery(Box<Recovery>),
    Truncation { truncation: TruncateLog, then_recover: bool },
}

/// The durable state of one server.
pub struct Storage {
    config: StorageConfig,
    paths: DataPaths,
    events: VecDeque<StorageEvent>,
    pending_ops: VecDeque<LogOp>,
    txn_log: FileTxnLog,
    epoch_files: EpochFileWriter,
    log_rewrite: Option<DiskTask<LogRewrite>>,
    snapshot_writer: Option<DiskTask<SnapshotWriter>>,
    /// The newest snapshot that is complete and belongs to the live tree.
    valid_snapshot: Option<Zxid>,
    /// The log has rolled: a snapshot of the live tree is due.
    snapshot_due: bool,
    /// Whether the queued appends are those of a role that has ended.
    is_draining: bool,
    purge: Option<DiskTask<PurgeTxnLog>>,
    purge_at: Option<Instant>,
    now: Instant,
}

impl Storage {
    /// Creates the storage without accessing the disk. Call [`Self::recover`] first.
    pub fn new(config: StorageConfig) -> Self {
        let paths = DataPaths::new(&config.data_dir, &config.data_log_dir);
        let sync_policy =
            if config.force_sync { SyncPolicy::AfterSync } else { SyncPolicy::NeverSynced };
        let txn_log = FileTxnLog::new(paths.clone(), sync_policy, config.snap_count, Zxid::ZERO);
        Self {
            events: VecDeque::new(),
            pending_ops: VecDeque::new(),
            txn_log,
            epoch_files: EpochFileWriter::new(paths.clone(), config.mechanisms.epoch_file),
            log_rewrite: None,
            snapshot_writer: None,
            valid_snapshot: None,
            snapshot_due: false,
            is_draining: false,
            purge: None,
            purge_at: None,
            now: Instant::ZERO,
            paths,
            config,
        }
    }

    /// The next completed operation, oldest first.
    pub fn next_event(&mut self) -> Option<StorageEvent> {
        self.events.pop_front()
    }

    /// Discards all pending events.
    pub fn clear_events(&mut self) {
        self.events.clear();
    }

    /// Reads the state from disk, after all earlier appends are written (or the disk has failed).
    /// All files that are read are also synced. Appends made in the meantime wait. A snapshot in
    /// progress is abandoned, as if the server had crashed.
    pub fn recover(&mut self, cx: &mut Cx) {
        self.enqueue_rewrite(LogOp::Recover, cx);
    }

    /// Truncates the log after `to`: removes later transactions, and snapshots that contain them
    /// unless the mechanism keeps them. `to` must not be before the last transaction applied to a
    /// live tree, because a snapshot is named after the zxid at which it started and may contain
    /// later transactions. (No leader requests that, as these transactions are committed.)
    ///
    /// The state is then reloaded from disk; check [`Recovered::last_zxid`]. It can be lower than
    /// `to` if that transaction did not exist or existed only in a snapshot, in which case
    /// transactions after `to` must not be logged. It can be higher than `to` if a newer snapshot
    /// was kept.
    pub fn truncate(&mut self, to: Zxid, cx: &mut Cx) {
        self.enqueue_rewrite(LogOp::Truncate { to, then_recover: true }, cx);
    }

    /// Called after the leader's tree, complete up to `zxid`, has replaced this server's tree.
    /// Drops queued appends, starts a new log file with the next append, and abandons any snapshot
    /// in progress. The caller must then take a snapshot of the new tree. Transactions after `zxid`
    /// are removed from the log, because the next startup would otherwise replay them; versions
    /// that keep newer snapshots also keep these transactions.
    pub fn reset_after_install(&mut self, zxid: Zxid, cx: &mut Cx) {
        let ahead = self.txn_log.last_logged_zxid() > zxid;
        self.pending_ops.clear();
        self.txn_log.reset(zxid);
        self.cancel_background_tasks();
        self.valid_snapshot = None;
        if ahead && self.config.mechanisms.truncation == Truncation::DiscardsNewerSnapshots {
            self.enqueue_rewrite(LogOp::Truncate { to: zxid, then_recover: false }, cx);
        }
    }

    fn enqueue_rewrite(&mut self, op: LogOp, cx: &mut Cx) {
        self.cancel_background_tasks();
        self.pending_ops.push_back(op);
        self.process_pending_ops(cx);
    }

    /// Cancels background tasks, because the live tree is about to be replaced, possibly along with
    /// the snapshots that a purge would retain.
    fn cancel_background_tasks(&mut self) {
        self.snapshot_writer = None;
        self.purge = None;
        self.snapshot_due = false;
    }

    /// Appends a transaction to the log. It reaches the page cache as soon as the disk accepts the
    /// write, and is synced once no earlier sync is in progress.
    pub fn append(&mut self, entry: Arc<TxnLogEntry>, cx: &mut Cx) {
        self.pending_ops.push_back(LogOp::Append(entry));
        self.process_pending_ops(cx);
    }

    /// Starts no snapshot until the queued appends are written. ZooKeeper fast-forwards its tree
    /// from the log on disk (`ZKDatabase.fastForwardDataBase`), so no snapshot can contain an
    /// uncommitted transaction that is still queued. A snapshot in progress is abandoned, which
    /// leaves out the real race in which it picks up those that are logged (ZOOKEEPER-1549).
    pub fn drain_without_snapshots(&mut self) {
        self.snapshot_writer = None;
        self.snapshot_due = false;
        self.is_draining = !self.pending_ops.is_empty();
    }

    pub fn set_accepted_epoch(&mut self, epoch: Epoch, cx: &mut Cx) {
        self.epoch_files.write(EpochKind::Accepted, epoch);
        self.advance_epoch_files(None, cx);
    }

    pub fn set_current_epoch(&mut self, epoch: Epoch, cx: &mut Cx) {
        self.epoch_files.write(EpochKind::Current, epoch);
        self.advance_epoch_files(None, cx);
    }

    /// Starts a snapshot of `tree`, which is synced if `synced` is true. Each call to
    /// [`Self::handle`] continues it from the tree passed to that call. Any snapshot in progress is
    /// abandoned. If a complete snapshot with the same zxid exists and no sync is requested, it is
    /// not rewritten, because it may be the only copy.
    pub fn take_snapshot(&mut self, tree: &DataTree, synced: bool, cx: &mut Cx) {
        self.now = cx.now();
        self.snapshot_due = false;
        let writer = if !synced && self.valid_snapshot == Some(tree.last_zxid()) {
            SnapshotWriter::already_written(&self.paths, tree)
        } else {
            SnapshotWriter::new(&self.paths, tree, synced)
        };
        self.snapshot_writer = Some(DiskTask::new(writer));
    }

    /// Handles any of the node's inputs. `tree` is the live tree, which a snapshot in progress
    /// reads from.
    pub fn handle(&mut self, input: &Input, tree: &DataTree, cx: &mut Cx) {
        self.now = cx.now();
        self.advance_epoch_files(Some(input), cx);
        match self.txn_log.handle(input, cx) {
            Ok(synced) => self.report_synced(synced),
            Err(error) => self.report_error(error, cx),
        }
        self.advance_log_rewrite(input, cx);
        self.advance_snapshot(input, tree, cx);
        self.advance_purge(input, cx);
        self.process_pending_ops(cx);
    }

    /// When the storage next needs [`Input::Woke`]: immediately while any task has steps left.
    pub fn wake_at(&self) -> Option<Instant> {
        let has_slices = self.log_rewrite.as_ref().is_some_and(DiskTask::has_yielded)
            || (!self.truncation_comes_first()
                && self.snapshot_writer.as_ref().is_some_and(DiskTask::has_yielded))
            || self.purge.as_ref().is_some_and(DiskTask::has_yielded)
            || self.snapshot_is_next();
        if has_slices { Some(self.now) } else { self.purge_at }
    }

    /// The last transaction in the log (page cache), or the end of what was recovered or installed.
    pub fn last_logged_zxid(&self) -> Zxid {
        self.txn_log.last_logged_zxid()
    }

    /// The last transaction reported by [`StorageEvent::Synced`], or the end of what was recovered
    /// or installed.
    pub fn last_synced_zxid(&self) -> Zxid {
        self.txn_log.last_synced_zxid()
    }

    /// Whether an append, an epoch or another operation is still waiting for the disk.
    pub fn has_queued_operations(&self) -> bool {
        !self.pending_ops.is_empty() || !self.epoch_files.is_idle()
    }

    fn process_pending_ops(&mut self, cx: &mut Cx) {
        self.now = cx.now();
        while self.log_rewrite.is_none() {
            match self.pending_ops.front() {
                None => break,
                Some(LogOp::Append(_)) if self.txn_log.failed() => {
                    self.pending_ops.pop_front();
                }
                Some(LogOp::Append(entry)) => match self.txn_log.append(entry, cx) {
                    Ok(false) => break,
                    Ok(true) => {
                        self.snapshot_due |= self.txn_log.roll_if_full(cx) && !self.is_draining;
                        self.pending_ops.pop_front();
                    }
                    Err(error) => self.report_error(error, cx),
                },
                Some(_) if self.txn_log.is_busy() || !self.epoch_files.is_idle() => break,
                Some(_) => self.start_log_rewrite(),
            }
        }
        self.is_draining &= !self.pending_ops.is_empty();
        if self.log_rewrite.is_none() {
            let synced = self.txn_log.start_sync(cx);
            self.report_synced(synced);
        }
    }

    fn start_log_rewrite(&mut self) {
        let rewrite = match self.pending_ops.pop_front() {
            Some(LogOp::Truncate { to, then_recover }) => {
                let mechanism = self.config.mechanisms.truncation;
                let truncation = TruncateLog::new(self.paths.clone(), to, mechanism);
                LogRewrite::Truncation { truncation, then_recover }
            }
            _ => LogRewrite::recovery(&self.paths, &self.config),
        };
        if !matches!(rewrite, LogRewrite::Truncation { then_recover: false, .. }) {
            self.cancel_background_tasks();
        }
        self.log_rewrite = Some(DiskTask::new(rewrite));
    }

    fn advance_log_rewrite(&mut self, input: &Input, cx: &mut Cx) {
        let Self { log_rewrite, paths, config, .. } = self;
        let ended = DiskTask::resume(log_rewrite, input, |rewrite| match rewrite {
            LogRewrite::Recovery(recovery) => recovery.advance(cx).map(Some),
            LogRewrite::Truncation { truncation, then_recover } => {
                truncation.advance(cx)?;
                cx.emit(QuorumPeerEvent::Truncated { last_kept: truncation.to() });
                if !*then_recover {
                    return Ok(None);
                }
                *rewrite = LogRewrite::recovery(paths, config);
                Err(Pause::Yielded)
            }
        });
        match ended {
            None | Some(Ok(None)) => {}
            Some(Ok(Some(recovered))) => {
                let snapshot_zxid = recovered.snapshot_zxid;
                self.txn_log.reset(recovered.last_zxid);
                self.valid_snapshot = (snapshot_zxid > Zxid::ZERO).then_some(snapshot_zxid);
                if self.config.purge_interval > Duration::ZERO {
                    self.purge_at.get_or_insert(cx.now());
                }
                self.events.push_back(StorageEvent::Recovered(Box::new(recovered)));
            }
            Some(Err(error)) => self.report_error(error, cx),
        }
    }

    /// Continues a snapshot, or starts one that is due.
    fn advance_snapshot(&mut self, input: &Input, tree: &DataTree, cx: &mut Cx) {
        if self.snapshot_is_next() {
            self.take_snapshot(tree, false, cx);
        } else if self.snapshot_writer.is_some() {
            // The previous snapshot is still in progress: skip this one, as ZooKeeper does.
            self.snapshot_due = false;
        }
        if self.truncation_comes_first() {
            return;
        }
        match DiskTask::resume(&mut self.snapshot_writer, input, |writer| writer.advance(tree, cx))
        {
            None => {}
            Some(Ok(zxid)) => {
                self.valid_snapshot = Some(zxid);
                let file = self.paths.snapshot_path(zxid).into();
                cx.emit(QuorumPeerEvent::SnapshotTaken { zxid, file });
                self.events.push_back(StorageEvent::SnapshotTaken { zxid });
            }
            Some(Err(error)) => self.report_error(error, cx),
        }
    }

    /// The snapshot of an installed tree must wait until later transactions are removed from the
    /// log.
    fn truncation_comes_first(&self) -> bool {
        self.log_rewrite.is_some()
            || self.pending_ops.iter().any(|op| matches!(op, LogOp::Truncate { .. }))
    }

    fn snapshot_is_next(&self) -> bool {
        self.snapshot_due && self.snapshot_writer.is_none() && self.log_rewrite.is_none()
    }

    fn advance_purge(&mut self, input: &Input, cx: &mut Cx) {
        if self.purge_at.is_some_and(|at| at <= cx.now()) {
            self.purge_at = Some(cx.now() + self.config.purge_interval);
            if self.purge.is_none() && self.log_rewrite.is_none() && self.pending_ops.is_empty() {
                let purge = PurgeTxnLog::new(self.paths.clone(), self.config.snap_retain_count);
                self.purge = Some(DiskTask::new(purge));
            }
        }
        // Errors are ignored: the next purge tries again.
        let _ended = DiskTask::resume(&mut self.purge, input, |purge| purge.advance(cx));
    }

    fn advance_epoch_files(&mut self, mut input: Option<&Input>, cx: &mut Cx) {
        while let Some(result) = self.epoch_files.advance(input.take(), cx) {
            match result {
                Ok((EpochKind::Accepted, epoch)) => {
                    cx.emit(QuorumPeerEvent::AcceptedEpochPersisted { epoch });
                    self.events.push_back(StorageEvent::AcceptedEpochPersisted { epoch });
                }
                Ok((EpochKind::Current, epoch)) => {
                    cx.emit(QuorumPeerEvent::CurrentEpochPersisted { epoch });
                    self.events.push_back(StorageEvent::CurrentEpochPersisted { epoch });
                }
                Err(error) => {
                    self.report_error(
                        StorageError::Failed(
                            phrase!("disk-write-epoch", "writing an epoch file"),
                            error,
                        ),
                        cx,
                    );
                }
            }
        }
    }

    fn report_synced(&mut self, synced: Option<Zxid>) {
        self.events.extend(synced.map(|last_zxid| StorageEvent::Synced { last_zxid }));
    }

    fn report_error(&mut self, error: StorageError, cx: &mut Cx) {
        self.events.push_back(match error {
            StorageError::Failed(operation, error) => {
                cx.emit(QuorumPeerEvent::DiskFailed(operation, Some(error)));
                StorageEvent::Failed { operation, error }
            }
            StorageError::Unreadable(why) => StorageEvent::Unreadable(why),
        });
    }
}

impl LogRewrite {
    fn recovery(paths: &DataPaths, config: &StorageConfig) -> Self {
        let StorageConfig { force_sync, mechanisms, .. } = config;
        Self::Recovery(Box::new(Recovery::new(paths.clone(), *force_sync, mechanisms.clone())))
    }
}
