//! Removes files that are no longer needed: old snapshots, and the logs that none of the retained
//! snapshots needs (`PurgeTxnLog`).
//!
//! One file is removed per step. The oldest retained snapshot is synced first, so that no earlier
//! file is needed. An error ends the task silently, and the next purge tries again.

use std::collections::VecDeque;

use locales::phrase;

use super::data_paths::DataPaths;
use super::disk_task::{Pause, remove_file};
use super::file_snap;
use crate::event::Cx;
use crate::id::Zxid;

pub(super) struct PurgeTxnLog {
    paths: DataPaths,
    snap_retain_count: u64,
    stage: PurgePhase,
}

enum PurgePhase {
    List,
    /// Searches for complete snapshots, newest first. Holds the unchecked snapshots and the number
    /// of complete ones found so far.
    FindOldestRetained(Vec<Zxid>, u64),
    SyncOldestRetained(Zxid),
    ListPurgeable(Zxid),
    Removing(VecDeque<String>),
}

impl PurgeTxnLog {
    /// Creates a purge task that retains `snap_retain_count` complete snapshots, and always at
    /// least one.
    pub fn new(paths: DataPaths, snap_retain_count: u64) -> Self {
        Self { paths, snap_retain_count: snap_retain_count.max(1), stage: PurgePhase::List }
    }

    pub fn advance(&mut self, cx: &mut Cx) -> Result<(), Pause> {
        loop {
            self.stage = match &mut self.stage {
                PurgePhase::List => {
                    PurgePhase::FindOldestRetained(self.paths.list_snapshots(cx)?, 0)
                }
                PurgePhase::FindOldestRetained(candidates, found) => {
                    let Some(zxid) = candidates.last().copied() else { return Ok(()) };
                    let path = self.paths.snapshot_path(zxid);
                    *found += u64::from(file_snap::length_if_complete(&path, cx)?.is_some());
                    candidates.pop();
                    if *found < self.snap_retain_count {
                        continue;
                    }
                    PurgePhase::SyncOldestRetained(zxid)
                }
                PurgePhase::SyncOldestRetained(oldest) => {
                    let path = self.paths.snapshot_path(*oldest);
                    self.stage = PurgePhase::ListPurgeable(*oldest);
                    return Err(Pause::sync_file(
                        &path,
                        phrase!("disk-purge", "purging old files"),
                        cx,
                    ));
                }
                PurgePhase::ListPurgeable(oldest) => {
                    let oldest = *oldest;
                    PurgePhase::Removing(self.list_purgeable(oldest, cx)?)
                }
                PurgePhase::Removing(paths) => {
                    let Some(path) = paths.front() else { return Ok(()) };
                    remove_file(path, phrase!("disk-purge", "purging old files"), cx)?;
                    paths.pop_front();
                    return Err(Pause::Yielded);
                }
            };
        }
    }

    /// The log that begins at or before the oldest retained snapshot may contain later
    /// transactions, so it is retained.
    fn list_purgeable(&self, oldest: Zxid, cx: &mut Cx) -> Result<VecDeque<String>, Pause> {
        let snapshots = self.paths.list_snapshots(cx)?;
        let logs = self.paths.list_logs(cx)?;
        let snapshots = snapshots.iter().filter(|zxid| **zxid < oldest);
        let snapshots = snapshots.map(|zxid| self.paths.snapshot_path(*zxid));
        let spanning = logs.partition_point(|first| *first <= oldest).saturating_sub(1);
        let logs = logs[..spanning].iter().map(|first| self.paths.log_path(*first));
        Ok(snapshots.chain(logs).collect())
    }
}
