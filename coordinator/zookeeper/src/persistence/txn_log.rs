//! Writes the transaction log (`FileTxnLog`).
//!
//! ```text
//!            first append         more than snapCount/2 + random entries
//!  no file ───────────────► file open ───────────────────────────────► roll due
//!     ▲                                                                    │
//!     └──────────────── everything in the old file is synced ◄─────────────┘
//! ```
//! At most one sync is in progress; the next one covers everything appended in the meantime (group
//! commit). A new file is started only when the old one is completely on disk: otherwise a power
//! loss could keep later transactions and lose earlier ones. An existing log is never opened for
//! appending, so nothing follows an incomplete entry.

use std::sync::Arc;

use locales::phrase;
use machine::{Input, Ticket, defect};

use super::data_paths::DataPaths;
use super::disk_task::{OrPause, Pause, StorageError, remove_file};
use super::txn_log_format::{self, HEADER_LEN};
use crate::event::{Cx, QuorumPeerEvent};
use crate::id::Zxid;
use crate::txn::TxnLogEntry;

/// When a transaction is reported as synced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SyncPolicy {
    AfterSync,
    /// As soon as it is written; the file is never synced (`forceSync=no`).
    NeverSynced,
}

/// The progress of creating a log file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LogFileStage {
    RemoveOld,
    Create,
    WriteHeader,
    Open,
}

#[derive(Clone, Debug)]
struct LogFile {
    path: Arc<str>,
    stage: LogFileStage,
    length: u64,
}

#[derive(Clone, Debug)]
pub(super) struct FileTxnLog {
    paths: DataPaths,
    sync_policy: SyncPolicy,
    snap_count: u64,
    file: Option<LogFile>,
    blocked: Option<Ticket>,
    /// The sync in progress, and the last transaction it covers.
    sync: Option<(Ticket, Zxid)>,
    last_logged_zxid: Zxid,
    last_synced_zxid: Zxid,
    entries_since_roll: u64,
    /// Whether there are entries that no sync covers yet.
    has_unsynced: bool,
    /// Whether there are entries not yet reported as synced, if the policy does not wait for syncs.
    has_unreported: bool,
    roll_after: Option<u64>,
    roll_due: bool,
    failed: bool,
}

impl FileTxnLog {
    /// Creates the log writer. Everything up to `last_zxid` must already be in other log files or
    /// in the snapshot.
    pub fn new(
        paths: DataPaths,
        sync_policy: SyncPolicy,
        snap_count: u64,
        last_zxid: Zxid,
    ) -> Self {
        Self {
            paths,
            sync_policy,
            snap_count,
            file: None,
            blocked: None,
            sync: None,
            last_logged_zxid: last_zxid,
            last_synced_zxid: last_zxid,
            entries_since_roll: 0,
            has_unsynced: false,
            has_unreported: false,
            roll_after: None,
            roll_due: false,
            failed: false,
        }
    }

    /// Closes the file: everything up to `last_zxid` is durable, and the next append starts a new
    /// file.
    pub fn reset(&mut self, last_zxid: Zxid) {
        *self = Self::new(self.paths.clone(), self.sync_policy, self.snap_count, last_zxid);
    }

    /// The last transaction in the file (page cache).
    pub fn last_logged_zxid(&self) -> Zxid {
        self.last_logged_zxid
    }

    /// The last transaction reported as synced.
    pub fn last_synced_zxid(&self) -> Zxid {
        self.last_synced_zxid
    }

    /// Whether a disk operation has failed. If so, nothing is appended until the log has been
    /// recovered, because a later transaction must not be logged without the earlier ones
    /// (ZOOKEEPER-4882).
    pub fn failed(&self) -> bool {
        self.failed
    }

    /// Whether a call must be retried, or a sync is in progress.
    pub fn is_busy(&self) -> bool {
        self.blocked.is_some() || self.sync.is_some()
    }

    /// Appends one transaction to the page cache; `Ok(false)` if it must wait for the disk.
    pub fn append(&mut self, entry: &TxnLogEntry, cx: &mut Cx) -> Result<bool, StorageError> {
        if self.blocked.is_some() {
            return Ok(false);
        }
        match self.try_append(entry, cx) {
            Ok(written) => return Ok(written),
            Err(Pause::Blocked(ticket)) => self.blocked = Some(ticket),
            Err(Pause::Failed(error)) => return Err(self.fail(error)),
            Err(Pause::Yielded | Pause::Syncing(..)) => {}
        }
        Ok(false)
    }

    fn try_append(&mut self, entry: &TxnLogEntry, cx: &mut Cx) -> Result<bool, Pause> {
        if self.roll_due {
            let is_synced = !self.has_unsynced && self.sync.is_none();
            if !is_synced && self.sync_policy != SyncPolicy::NeverSynced {
                return Ok(false);
            }
            self.file = None;
            self.roll_due = false;
        }
        let zxid = entry.header.zxid;
        let digest = entry.digest;
        let file = self.file.get_or_insert_with(|| LogFile {
            path: self.paths.log_path(zxid).into(),
            stage: LogFileStage::RemoveOld,
            length: HEADER_LEN as u64,
        });
        file.open(cx)?;
        let bytes = txn_log_format::encode_entry(&entry.bytes);
        cx.disk()
            .append(&file.path, &bytes)
            .or_pause(phrase!("disk-write-log", "writing the transaction log"))?;
        file.length += bytes.len() as u64;
        let end_offset = file.length;
        let file = file.path.clone();
        // As in ZooKeeper, a transaction that is already in the log is logged again. Recovery skips
        // the duplicate.
        self.last_logged_zxid = self.last_logged_zxid.max(zxid);
        self.has_unsynced = true;
        self.has_unreported = true;
        self.entries_since_roll += 1;
        cx.emit(QuorumPeerEvent::Logged { zxid, digest, file, end_offset });
        Ok(true)
    }

    /// Rolls the log if it is full, and returns whether it did. After a roll, the next append
    /// starts a new file and a snapshot is due.
    pub fn roll_if_full(&mut self, cx: &mut Cx) -> bool {
        let half = (self.snap_count / 2).max(1);
        let more = *self.roll_after.get_or_insert_with(|| cx.rng("snap-count").below(half));
        if self.entries_since_roll <= half.saturating_add(more) {
            return false;
        }
        self.entries_since_roll = 0;
        self.roll_after = None;
        self.roll_due = true;
        true
    }

    /// Starts a sync if any entries are not covered by one yet. If the policy does not wait for
    /// syncs, returns the last transaction that is now reported as synced.
    pub fn start_sync(&mut self, cx: &mut Cx) -> Option<Zxid> {
        if self.failed {
            return None;
        }
        let mut waits = self.sync_policy == SyncPolicy::AfterSync;
        defect!(cx, AcksBeforeSync => waits = false);
        let synced = (!waits && std::mem::take(&mut self.has_unreported))
            .then(|| self.report_synced(self.last_logged_zxid));
        let syncs = self.sync_policy != SyncPolicy::NeverSynced;
        if syncs
            && self.has_unsynced
            && self.sync.is_none()
            && let Some(file) = &self.file
        {
            self.sync = Some((cx.disk().sync(&file.path), self.last_logged_zxid));
            self.has_unsynced = false;
        }
        synced
    }

    /// Handles an input, which may complete a call or a sync. Returns the last transaction that is
    /// now synced.
    pub fn handle(&mut self, input: &Input, cx: &mut Cx) -> Result<Option<Zxid>, StorageError> {
        match (input, self.sync) {
            (Input::DiskReady { ticket }, _) if self.blocked == Some(*ticket) => {
                self.blocked = None;
            }
            (Input::Synced { ticket, result }, Some((waited, last_zxid))) if waited == *ticket => {
                self.sync = None;
                if let Err(error) = *result {
                    let what = phrase!("disk-sync-log", "syncing the transaction log");
                    return Err(self.fail(StorageError::Failed(what, error)));
                }
                cx.emit(QuorumPeerEvent::Synced { last_zxid });
                return Ok(Some(self.report_synced(last_zxid)));
            }
            _ => {}
        }
        Ok(None)
    }

    fn report_synced(&mut self, last_zxid: Zxid) -> Zxid {
        self.last_synced_zxid = self.last_synced_zxid.max(last_zxid);
        last_zxid
    }

    fn fail(&mut self, error: StorageError) -> StorageError {
        self.failed = true;
        self.blocked = None;
        self.sync = None;
        error
    }
}

impl LogFile {
    /// Creates the file as ZooKeeper does: first an empty file, then the header. If the disk fills
    /// up in between, an empty file remains, which prevents old versions from starting
    /// (ZOOKEEPER-1621).
    fn open(&mut self, cx: &mut Cx) -> Result<(), Pause> {
        let what = phrase!("disk-create-log", "creating a transaction log");
        if self.stage == LogFileStage::RemoveOld {
            // An existing file with this name can contain only an incomplete first entry, because
            // recovery found no transaction in it.
            remove_file(&self.path, what, cx)?;
            self.stage = LogFileStage::Create;
        }
        if self.stage == LogFileStage::Create {
            cx.disk().append(&self.path, &[]).or_pause(what)?;
            self.stage = LogFileStage::WriteHeader;
        }
        if self.stage == LogFileStage::WriteHeader {
            cx.disk().append(&self.path, &txn_log_format::file_header()).or_pause(what)?;
            self.stage = LogFileStage::Open;
        }
        Ok(())
    }
}
