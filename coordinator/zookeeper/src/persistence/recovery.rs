//! Reads the state of a server from disk: the newest valid snapshot, the log after it, and the
//! epoch files.
//!
//! ```text
//! Directories ─► Snapshots ─► CheckTail ─► ReadSnapshot ─► Logs ─► ReadLog ─► Sync… ─► Epochs
//!                   ▲            │ incomplete │ unreadable          │  ▲
//!                   └────────────┴────────────┘                     └──┘ next file
//! ```
//! Recovery tolerates the effects of a power loss: a truncated snapshot or log. With any other
//! corruption, the server does not start. Everything that is read is synced before use, because
//! after a process crash the page cache may contain bytes that are not on disk yet. Otherwise the
//! server could vote with a history that a later power loss destroys.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use locales::phrase;
use machine::defect;

use super::data_paths::{CHUNK_LEN, DataPaths};
use super::disk_task::{OrPause, Pause, StorageError, remove_file};
use super::file_snap::{self, ReadProgress, SnapshotReader};
use super::txn_log_format::{LogCorruption, NextEntry, TxnLogReader};
use super::{COMMIT_LOG_COUNT, Recovered, epoch_files};
use crate::data_tree::DataTree;
use crate::event::{Cx, QuorumPeerEvent};
use crate::id::{Epoch, Zxid};
use crate::mechanism::{EmptyLog, EpochFile, Mechanisms, MissingSnapshot, OutdatedEpoch};
use crate::txn::TxnLogEntry;

/// How many snapshots are tried before giving up.
const MAX_SNAPSHOTS_TRIED: usize = 100;

pub(super) struct Recovery {
    paths: DataPaths,
    force_sync: bool,
    mechanisms: Mechanisms,
    stage: RecoveryPhase,
    /// Snapshots not yet tried, newest last.
    snapshots: Vec<Zxid>,
    /// The error for a snapshot that looked complete but could not be read.
    unreadable: Option<String>,
    snapshot_zxid: Option<Zxid>,
    tree: DataTree,
    /// Logs not yet read, oldest first.
    logs: VecDeque<Zxid>,
    /// The last log that was read.
    last_log: Option<Zxid>,
    replayed: Vec<(Zxid, u64)>,
    committed_log: VecDeque<Arc<TxnLogEntry>>,
    last_zxid: Zxid,
}

enum RecoveryPhase {
    Directories,
    Snapshots,
    CheckTail(Zxid),
    ReadSnapshot(Zxid, Box<SnapshotReader>),
    Logs,
    NextLog,
    ReadLog(Zxid, Box<TxnLogReader>),
    RemoveEmpty(Zxid),
    SyncSnapshot,
    SyncLog,
    SyncDirectory,
    Epochs,
}

impl Recovery {
    pub fn new(paths: DataPaths, force_sync: bool, mechanisms: Mechanisms) -> Self {
        Self {
            paths,
            force_sync,
            mechanisms,
            stage: RecoveryPhase::Directories,
            snapshots: Vec::new(),
            unreadable: None,
            snapshot_zxid: None,
            tree: DataTree::new(),
            logs: VecDeque::new(),
            last_log: None,
            replayed: Vec::new(),
            committed_log: VecDeque::new(),
            last_zxid: Zxid::ZERO,
        }
    }

    pub fn advance(&mut self, cx: &mut Cx) -> Result<Recovered, Pause> {
        let syncing = phrase!("disk-sync-recovered", "syncing the recovered data");
        loop {
            self.stage = match &mut self.stage {
                RecoveryPhase::Directories => {
                    let snap_dir = &self.paths.snap_dir;
                    let log_dir = &self.paths.log_dir;
                    cx.disk().create_dir(snap_dir).or_pause(phrase!(
                        "disk-create-data-directory",
                        "creating the data directory"
                    ))?;
                    cx.disk().create_dir(log_dir).or_pause(phrase!(
                        "disk-create-log-directory",
                        "creating the log directory"
                    ))?;
                    RecoveryPhase::Snapshots
                }
                RecoveryPhase::Snapshots => {
                    self.snapshots = self.paths.list_snapshots(cx)?;
                    let untried = self.snapshots.len().saturating_sub(MAX_SNAPSHOTS_TRIED);
                    self.snapshots.drain(..untried);
                    self.next_snapshot()
                }
                RecoveryPhase::CheckTail(zxid) => {
                    let zxid = *zxid;
                    match file_snap::length_if_complete(&self.paths.snapshot_path(zxid), cx) {
                        Ok(Some(length)) => {
                            let reader = Box::new(SnapshotReader::new(zxid, length));
                            RecoveryPhase::ReadSnapshot(zxid, reader)
                        }
                        Ok(None) => self.next_snapshot(),
                        Err(pause) => self.skip_snapshot(zxid, pause)?,
                    }
                }
                RecoveryPhase::ReadSnapshot(zxid, reader) => {
                    let zxid = *zxid;
                    match read_snapshot(&self.paths.snapshot_path(zxid), reader, cx) {
                        Ok(Some(tree)) => {
                            self.snapshot_zxid = Some(zxid);
                            self.last_zxid = zxid;
                            self.tree = tree;
                            self.stage = RecoveryPhase::Logs;
                            return Err(Pause::Yielded);
                        }
                        Ok(None) => self.next_snapshot(),
                        Err(pause) => self.skip_snapshot(zxid, pause)?,
                    }
                }
                RecoveryPhase::Logs => {
                    self.list_logs(cx)?;
                    RecoveryPhase::NextLog
                }
                RecoveryPhase::NextLog => match self.logs.pop_front() {
                    Some(first) => RecoveryPhase::ReadLog(first, Box::default()),
                    None => RecoveryPhase::SyncSnapshot,
                },
                RecoveryPhase::ReadLog(first, reader) => {
                    let first = *first;
                    let path = self.paths.log_path(first);
                    let piece = cx.disk().read(&path, reader.offset(), CHUNK_LEN);
                    reader.push(&piece.or_pause(phrase!("disk-read-log", "reading a log"))?);
                    self.replay_entries(first, &path, cx)?
                }
                RecoveryPhase::RemoveEmpty(first) => {
                    remove_file(
                        &self.paths.log_path(*first),
                        phrase!("disk-remove-empty-log", "removing an empty log"),
                        cx,
                    )?;
                    RecoveryPhase::NextLog
                }
                RecoveryPhase::SyncSnapshot => {
                    self.stage = RecoveryPhase::SyncLog;
                    if self.force_sync
                        && let Some(zxid) = self.snapshot_zxid
                    {
                        let path = self.paths.snapshot_path(zxid);
                        return Err(Pause::sync_file(&path, syncing, cx));
                    }
                    continue;
                }
                RecoveryPhase::SyncLog => {
                    self.stage = RecoveryPhase::SyncDirectory;
                    if self.force_sync
                        && let Some(first) = self.last_log
                    {
                        return Err(Pause::sync_file(&self.paths.log_path(first), syncing, cx));
                    }
                    continue;
                }
                RecoveryPhase::SyncDirectory => {
                    // The renamed epoch files may be only in the page cache.
                    self.stage = RecoveryPhase::Epochs;
                    if self.mechanisms.epoch_file == EpochFile::RenameAndSyncDirectory {
                        return Err(Pause::sync_directory(&self.paths.snap_dir, syncing, cx));
                    }
                    continue;
                }
                RecoveryPhase::Epochs => return self.finish(cx),
            };
        }
    }

    fn next_snapshot(&mut self) -> RecoveryPhase {
        self.snapshots.pop().map_or(RecoveryPhase::Logs, RecoveryPhase::CheckTail)
    }

    /// Tries an older snapshot if one looks complete but cannot be read.
    fn skip_snapshot(&mut self, zxid: Zxid, pause: Pause) -> Result<RecoveryPhase, Pause> {
        let why = match pause {
            Pause::Failed(StorageError::Failed(_, error)) => format!("{error:?}"),
            Pause::Failed(StorageError::Unreadable(why)) => why,
            waiting => return Err(waiting),
        };
        let path = self.paths.snapshot_path(zxid);
        self.unreadable.get_or_insert_with(|| format!("{path}: {why}"));
        Ok(self.next_snapshot())
    }

    fn list_logs(&mut self, cx: &mut Cx) -> Result<(), Pause> {
        let mut logs = self.paths.list_logs(cx)?;
        // 3.5.3 and later can fall back to the empty snapshot of their first startup, which is
        // purged together with the first log (`FileTxnSnapLog.restore`).
        let has_empty_snapshot = self.mechanisms.missing_snapshot == MissingSnapshot::Refused
            && logs.first().is_some_and(|first| first.epoch().0 <= 1 && first.counter() == 1);
        if let (None, Some(why), false) = (self.snapshot_zxid, &self.unreadable, has_empty_snapshot)
        {
            return Err(Pause::unreadable(format!("no snapshot can be read: {why}")));
        }
        // Without a snapshot, the logs are complete only if they begin with the first transaction
        // of an epoch.
        if let (None, Some(first)) = (self.snapshot_zxid, logs.first())
            && self.mechanisms.missing_snapshot == MissingSnapshot::Refused
            && first.counter() != 1
        {
            let why = format!("there is no snapshot, and the logs only start at {first}");
            return Err(Pause::unreadable(why));
        }
        // Replay begins in the file that contains the transaction after the snapshot, or would
        // contain it.
        let next = Zxid(self.last_zxid.0.saturating_add(1));
        let before = logs.partition_point(|first| *first <= next).saturating_sub(1);
        self.logs = logs.split_off(before).into();
        Ok(())
    }

    /// Replays the entries read so far from the log that starts at `first`, and returns the next
    /// stage.
    fn replay_entries(
        &mut self,
        first: Zxid,
        path: &str,
        cx: &mut Cx,
    ) -> Result<RecoveryPhase, Pause> {
        while let RecoveryPhase::ReadLog(_, reader) = &mut self.stage {
            match reader.next() {
                Ok(NextEntry::NeedsMoreBytes) => return Err(Pause::Yielded),
                Ok(NextEntry::End) => break,
                Ok(NextEntry::Payload(offset, payload)) => self.replay(payload).map_err(|why| {
                    Pause::unreadable(format!("{path}, entry at {offset}: {why}"))
                })?,
                // A full disk or a power loss can leave the last log file without a header. This
                // can also happen to an earlier file if a leader's tree was installed before the
                // file was synced. Such a file contains no acknowledged transactions.
                Err(LogCorruption::ShortHeader)
                    if self.mechanisms.empty_log == EmptyLog::Removed =>
                {
                    return Ok(RecoveryPhase::RemoveEmpty(first));
                }
                Err(damage) => {
                    if matches!(damage, LogCorruption::ShortHeader) {
                        cx.emit(QuorumPeerEvent::EmptyLogRefused { file: path.into() });
                    }
                    return Err(Pause::unreadable(format!("{path}: {}", damage.describe())));
                }
            }
        }
        self.last_log = Some(first);
        Ok(RecoveryPhase::NextLog)
    }

    fn replay(&mut self, payload: Bytes) -> Result<(), String> {
        let entry = TxnLogEntry::decode(payload).map_err(|malformed| malformed.to_string())?;
        let zxid = entry.header.zxid;
        let digest = entry.digest;
        if self.snapshot_zxid.is_some_and(|snapshot| zxid <= snapshot) {
            return Ok(());
        }
        if zxid <= self.last_zxid {
            // The same transaction may be logged twice. Otherwise the zxids must increase.
            return match self.replayed.binary_search(&(zxid, digest)) {
                Ok(_) => Ok(()),
                Err(_) => Err(format!("{zxid} is out of order after {}", self.last_zxid)),
            };
        }
        self.tree.process_txn(&entry.header, &entry.txn);
        self.last_zxid = zxid;
        self.replayed.push((zxid, digest));
        if self.committed_log.len() == COMMIT_LOG_COUNT {
            self.committed_log.pop_front();
        }
        self.committed_log.push_back(Arc::new(entry));
        Ok(())
    }

    fn finish(&mut self, cx: &mut Cx) -> Result<Recovered, Pause> {
        let last_zxid = self.last_zxid;
        let mut accepted = epoch_files::read(&self.paths.accepted_epoch_path(), cx)?;
        let current = self.read_current_epoch(cx)?;
        defect!(cx, RecoveryForgetsAcceptedEpoch => accepted = Some(current));
        let (accepted_epoch, current_epoch) = check_epochs(last_zxid.epoch(), accepted, current)?;
        let snapshot_zxid = self.snapshot_zxid.unwrap_or(Zxid::ZERO);
        cx.emit(QuorumPeerEvent::Recovered {
            snapshot: snapshot_zxid,
            replayed: std::mem::take(&mut self.replayed).into(),
            last_zxid,
            tree_digest: self.tree.digest(),
            accepted_epoch,
            current_epoch,
        });
        let tree = std::mem::take(&mut self.tree);
        let committed_log = std::mem::take(&mut self.committed_log);
        Ok(Recovered {
            tree,
            committed_log,
            last_zxid,
            snapshot_zxid,
            accepted_epoch,
            current_epoch,
        })
    }
}

impl Recovery {
    /// Reads `currentEpoch`. Falls back to the epoch of the last transaction if the file is
    /// missing, or if it is outdated and this version corrects that.
    fn read_current_epoch(&self, cx: &mut Cx) -> Result<Epoch, Pause> {
        let path = self.paths.current_epoch_path();
        let last = self.last_zxid.epoch();
        let current = epoch_files::read(&path, cx)?.unwrap_or(last);
        if current >= last || self.mechanisms.outdated_epoch == OutdatedEpoch::Corrected {
            return Ok(current.max(last));
        }
        let unfinished = epoch_files::read(&format!("{path}.tmp"), cx)?;
        unfinished.ok_or_else(|| {
            let zxid = self.last_zxid;
            let why = format!("The current epoch, {current}, is older than the last zxid, {zxid}");
            Pause::unreadable(why)
        })
    }
}

/// Reads the next chunk of a snapshot. Returns `None` if the snapshot turns out to be incomplete.
fn read_snapshot(
    path: &str,
    reader: &mut SnapshotReader,
    cx: &mut Cx,
) -> Result<Option<DataTree>, Pause> {
    let piece = cx
        .disk()
        .read(path, reader.offset(), CHUNK_LEN)
        .or_pause(phrase!("disk-read-snapshot", "reading a snapshot"))?;
    match reader.push(&piece) {
        Ok(ReadProgress::NeedsMoreBytes) if piece.is_empty() => {
            Err(Pause::unreadable("it is too short"))
        }
        Ok(ReadProgress::NeedsMoreBytes) => Err(Pause::Yielded),
        Ok(ReadProgress::Unfinished) => Ok(None),
        Ok(ReadProgress::Complete(tree)) => Ok(Some(*tree)),
        Err(malformed) => Err(Pause::unreadable(malformed.to_string())),
    }
}

/// Returns the accepted and current epochs. A missing accepted epoch defaults to the last
/// transaction's epoch. The epochs must satisfy: last transaction's epoch ≤ current ≤ accepted.
fn check_epochs(
    last: Epoch,
    accepted: Option<Epoch>,
    current: Epoch,
) -> Result<(Epoch, Epoch), Pause> {
    let accepted = accepted.unwrap_or(last);
    let newer = if last > accepted {
        format!("last transaction, of epoch {last}")
    } else if current > accepted {
        format!("current epoch {current}")
    } else {
        return Ok((accepted, current));
    };
    Err(Pause::unreadable(format!("the accepted epoch {accepted} is older than the {newer}")))
}
