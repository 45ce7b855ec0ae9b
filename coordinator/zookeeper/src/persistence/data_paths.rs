//! The paths of a server's files: `version-2/log.<hex>`, `version-2/snapshot.<hex>` and the epoch
//! files.

use locales::phrase;

use super::disk_task::{OrPause, Pause};
use crate::event::Cx;
use crate::id::Zxid;

/// Recovery and snapshots read and write this many bytes at a time.
pub(super) const CHUNK_LEN: usize = 64 * 1024;

/// A server's snapshot and log directories, and the file names in them.
#[derive(Clone, Debug)]
pub(super) struct DataPaths {
    /// Snapshots and epoch files: `dataDir/version-2`.
    pub snap_dir: String,
    /// Transaction logs: `dataLogDir/version-2`.
    pub log_dir: String,
}

impl DataPaths {
    pub fn new(data_dir: &str, data_log_dir: &str) -> Self {
        let below = |directory: &str| format!("{}/version-2", directory.trim_end_matches('/'));
        Self { snap_dir: below(data_dir), log_dir: below(data_log_dir) }
    }

    /// The path of the log whose first transaction is `first`.
    pub fn log_path(&self, first: Zxid) -> String {
        format!("{}/log.{:x}", self.log_dir, first.0)
    }

    /// The path of the snapshot that was started after `zxid` was applied.
    pub fn snapshot_path(&self, zxid: Zxid) -> String {
        format!("{}/snapshot.{:x}", self.snap_dir, zxid.0)
    }

    pub fn accepted_epoch_path(&self) -> String {
        format!("{}/acceptedEpoch", self.snap_dir)
    }

    pub fn current_epoch_path(&self) -> String {
        format!("{}/currentEpoch", self.snap_dir)
    }

    /// The zxids in the log file names, in ascending order.
    pub fn list_logs(&self, cx: &mut Cx) -> Result<Vec<Zxid>, Pause> {
        let names = cx
            .disk()
            .list(&self.log_dir)
            .or_pause(phrase!("disk-list-logs", "listing the transaction logs"))?;
        Ok(zxids_of_files(&names, "log."))
    }

    /// The zxids in the snapshot file names, in ascending order.
    pub fn list_snapshots(&self, cx: &mut Cx) -> Result<Vec<Zxid>, Pause> {
        let names = cx
            .disk()
            .list(&self.snap_dir)
            .or_pause(phrase!("disk-list-snapshots", "listing the snapshots"))?;
        Ok(zxids_of_files(&names, "snapshot."))
    }
}

/// Extracts the zxids from file names. Only names in the format that this server writes are
/// accepted.
fn zxids_of_files(names: &[String], prefix: &str) -> Vec<Zxid> {
    let zxid = |name: &String| {
        let hex = name.strip_prefix(prefix)?;
        let zxid = u64::from_str_radix(hex, 16).ok()?;
        (format!("{zxid:x}") == hex).then_some(Zxid(zxid))
    };
    let mut found: Vec<Zxid> = names.iter().filter_map(zxid).collect();
    found.sort();
    found
}
