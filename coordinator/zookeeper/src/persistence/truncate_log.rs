//! Truncates the log after a transaction, as requested by a leader's TRUNC.
//!
//! ```text
//!   remove newer snapshots ─► sync directory ─► remove later logs, newest first ─► sync directory
//!     ─► find the first later transaction ─► truncate the file there ─► sync the file
//! ```
//! The order of operations ensures that a crash at any point leaves a history without gaps: the log
//! is shortened from its end, and a snapshot is removed before the transactions it contains.
//! Whether newer snapshots are removed at all depends on [`Truncation`]. All released versions keep
//! them, and therefore also keep the truncated transactions (ZOOKEEPER-4837).

use locales::phrase;

use super::data_paths::{CHUNK_LEN, DataPaths};
use super::disk_task::{OrPause, Pause, remove_file};
use super::txn_log_format::{LogCorruption, NextEntry, TxnLogReader};
use crate::event::Cx;
use crate::id::Zxid;
use crate::mechanism::Truncation;

pub(super) struct TruncateLog {
    paths: DataPaths,
    to: Zxid,
    mechanism: Truncation,
    stage: TruncationPhase,
    files_removed: bool,
}

enum TruncationPhase {
    RemoveSnapshots,
    SyncSnapshots,
    RemoveLogs,
    SyncLogs,
    OpenLastLog,
    FindLaterEntry(Zxid, Box<TxnLogReader>),
    TruncateFile(Zxid, u64),
    SyncFile(Zxid),
    Done,
}

impl TruncateLog {
    pub fn new(paths: DataPaths, to: Zxid, mechanism: Truncation) -> Self {
        Self { paths, to, mechanism, stage: TruncationPhase::RemoveSnapshots, files_removed: false }
    }

    /// The last transaction to keep.
    pub fn to(&self) -> Zxid {
        self.to
    }

    pub fn advance(&mut self, cx: &mut Cx) -> Result<(), Pause> {
        loop {
            self.stage = match &mut self.stage {
                TruncationPhase::RemoveSnapshots => {
                    if self.mechanism == Truncation::DiscardsNewerSnapshots {
                        let snapshots = self.paths.list_snapshots(cx)?;
                        for zxid in snapshots.into_iter().rev().take_while(|zxid| *zxid > self.to) {
                            let path = self.paths.snapshot_path(zxid);
                            remove_file(
                                &path,
                                phrase!("disk-remove-snapshot", "removing a newer snapshot"),
                                cx,
                            )?;
                            self.files_removed = true;
                        }
                    }
                    TruncationPhase::SyncSnapshots
                }
                TruncationPhase::SyncSnapshots => {
                    self.stage = TruncationPhase::RemoveLogs;
                    self.sync_removals(&self.paths.snap_dir.clone(), cx)?;
                    continue;
                }
                TruncationPhase::RemoveLogs => {
                    let logs = self.paths.list_logs(cx)?;
                    for first in logs.into_iter().rev().take_while(|first| *first > self.to) {
                        remove_file(
                            &self.paths.log_path(first),
                            phrase!("disk-remove-later-log", "removing a later log"),
                            cx,
                        )?;
                        self.files_removed = true;
                    }
                    TruncationPhase::SyncLogs
                }
                TruncationPhase::SyncLogs => {
                    self.stage = TruncationPhase::OpenLastLog;
                    self.sync_removals(&self.paths.log_dir.clone(), cx)?;
                    continue;
                }
                TruncationPhase::OpenLastLog => match self.paths.list_logs(cx)?.pop() {
                    Some(last) => TruncationPhase::FindLaterEntry(last, Box::default()),
                    None => TruncationPhase::Done,
                },
                TruncationPhase::FindLaterEntry(log, reader) => {
                    let path = self.paths.log_path(*log);
                    let piece = cx.disk().read(&path, reader.offset(), CHUNK_LEN);
                    reader.push(&piece.or_pause(phrase!("disk-read-log", "reading a log"))?);
                    match find_entry_after(self.to, &path, reader)? {
                        Some(offset) => TruncationPhase::TruncateFile(*log, offset),
                        None => TruncationPhase::Done,
                    }
                }
                TruncationPhase::TruncateFile(log, end) => {
                    cx.disk()
                        .truncate(&self.paths.log_path(*log), *end)
                        .or_pause(phrase!("disk-truncate-log", "truncating a log"))?;
                    TruncationPhase::SyncFile(*log)
                }
                TruncationPhase::SyncFile(log) => {
                    let path = self.paths.log_path(*log);
                    self.stage = TruncationPhase::Done;
                    return Err(Pause::sync_file(
                        &path,
                        phrase!("disk-sync-truncated-log", "syncing a truncated log"),
                        cx,
                    ));
                }
                TruncationPhase::Done => return Ok(()),
            };
        }
    }

    /// Makes removals durable, if there were any.
    fn sync_removals(&mut self, directory: &str, cx: &mut Cx) -> Result<(), Pause> {
        if !std::mem::take(&mut self.files_removed) {
            return Ok(());
        }
        Err(Pause::sync_directory(
            directory,
            phrase!("disk-sync-directory", "syncing a directory"),
            cx,
        ))
    }
}

/// The offset of the first entry after `zxid`; `None` if the file has none.
fn find_entry_after(
    zxid: Zxid,
    path: &str,
    reader: &mut TxnLogReader,
) -> Result<Option<u64>, Pause> {
    loop {
        match reader.next() {
            Ok(NextEntry::NeedsMoreBytes) => return Err(Pause::Yielded),
            Ok(NextEntry::End) | Err(LogCorruption::ShortHeader) => return Ok(None),
            Ok(NextEntry::Payload(offset, payload)) if zxid_of(&payload) > zxid => {
                return Ok(Some(offset));
            }
            Ok(NextEntry::Payload(..)) => {}
            Err(damage) => return Err(Pause::unreadable(format!("{path}: {}", damage.describe()))),
        }
    }
}

/// Reads the zxid from a transaction header, where it follows the session id (8 bytes) and the cxid
/// (4 bytes).
fn zxid_of(payload: &[u8]) -> Zxid {
    let zxid = payload.get(12..20).and_then(|bytes| bytes.try_into().ok());
    Zxid(zxid.map_or(0, u64::from_be_bytes))
}
