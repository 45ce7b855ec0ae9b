//! A server's `ZKDatabase`: the transactions that it logs, loads and applies.

use std::collections::BTreeMap;
use std::sync::Arc;

use zookeeper::config::QuorumPeerConfig;
use zookeeper::error_code;
use zookeeper::event::QuorumPeerEvent;
use zookeeper::id::{Epoch, SessionId, Zxid};
use zookeeper::persistence::read_payloads;
use zookeeper::txn::{Txn, TxnLogEntry};

use super::text::zxid_after;
use crate::observe::observer::{Observed, read_from};

const LOG_HEADER_LEN: u64 = 16;
/// The checksum, the length and the end marker of a log entry.
const ENTRY_OVERHEAD: u64 = 13;
const SNAPSHOT_END: &[u8] = b"\0\0\0\x01/";
/// The data tree is not visible from outside the process.
pub const UNKNOWN_TREE: u64 = 0;

/// What a server has logged so far while it loads its database.
#[derive(Default)]
pub struct Loading {
    pub snapshot: Zxid,
    pub last_zxid: Option<Zxid>,
    pub truncated_to: Option<Zxid>,
}

#[derive(Default)]
pub struct Database {
    snapshot_dir: String,
    log_dir: String,
    pub loading: Option<Loading>,
    /// The end offset and zxid of each entry that this process wrote, by log file.
    logs: BTreeMap<String, Vec<(u64, Zxid)>>,
    pub last_synced: Zxid,
    /// The transactions as this process proposed or received them.
    records: BTreeMap<Zxid, Arc<TxnLogEntry>>,
    /// The number of ephemeral znodes that the server deleted while it closed each session.
    pub ephemerals_removed: BTreeMap<SessionId, u32>,
}

impl Database {
    pub fn new(config: &QuorumPeerConfig) -> Self {
        Self {
            snapshot_dir: versioned_dir(&config.data_dir),
            log_dir: versioned_dir(&config.data_log_dir),
            loading: Some(Loading::default()),
            ..Self::default()
        }
    }

    pub fn remember(&mut self, record: Arc<TxnLogEntry>) {
        self.records.insert(record.header.zxid, record);
    }

    pub fn is_reconfig(&self, zxid: Zxid) -> bool {
        let txn = self.records.get(&zxid).map(|record| &record.txn);
        matches!(txn, Some(Txn::SetData { path, .. }) if &**path == "/zookeeper/config")
    }

    pub fn applied(&mut self, zxid: Zxid, cx: &mut Observed<'_>) {
        let Some(record) = self.records.get(&zxid).cloned() else {
            return cx.gaps.push(format!("the content of the applied {zxid} is unknown"));
        };
        let ephemerals_removed = match record.txn {
            Txn::CloseSession => self.ephemerals_removed.remove(&record.header.session),
            _ => None,
        };
        let ephemerals_removed = ephemerals_removed.unwrap_or(0);
        cx.emit(QuorumPeerEvent::Applied { record, tree_digest: UNKNOWN_TREE, ephemerals_removed });
    }

    /// Returns the entries that a write at `offset` completed, each with its end offset.
    pub fn log_written(
        &mut self,
        path: &str,
        offset: u64,
        cx: &mut Observed<'_>,
    ) -> Vec<(u64, Arc<TxnLogEntry>)> {
        let written = self.logs.entry(path.to_owned()).or_default();
        written.truncate(written.partition_point(|(end, _)| *end <= offset));
        let entries = read_log(path, written.last().map_or(LOG_HEADER_LEN, |(end, _)| *end), cx);
        written.extend(entries.iter().map(|(end, record)| (*end, record.header.zxid)));
        entries
    }

    pub fn synced(&mut self, path: &str, length: u64, cx: &mut Observed<'_>) {
        let mut entries = self.logs.get(path).into_iter().flatten();
        if let Some(&(_, last_zxid)) = entries.rfind(|(end, _)| *end <= length) {
            self.last_synced = last_zxid;
            cx.emit(QuorumPeerEvent::Synced { last_zxid });
        }
    }

    /// Reports the database that the server has loaded, if it was loading one.
    pub fn finish_loading(&mut self, cx: &mut Observed<'_>) {
        let Some(Loading { snapshot, last_zxid, truncated_to }) = self.loading.take() else {
            return;
        };
        if let Some(last_kept) = truncated_to {
            cx.emit(QuorumPeerEvent::Truncated { last_kept });
        }

        // Reconstruct from the log files what the server has replayed on top of its snapshot.
        let mut replayed = BTreeMap::new();
        for path in self.log_paths(cx) {
            for (_, record) in read_log(&path, LOG_HEADER_LEN, cx) {
                let zxid = record.header.zxid;
                if zxid > snapshot && last_zxid.is_none_or(|last| zxid <= last) {
                    replayed.insert(zxid, record.digest);
                }
            }
        }

        let last_found = replayed.last_key_value().map_or(snapshot, |(zxid, _)| *zxid);
        if let Some(last) = last_zxid
            && last != last_found
        {
            cx.gaps.push(format!("the server loaded {last}, but its files end at {last_found}"));
        }

        let accepted_epoch = read_epoch(&format!("{}/acceptedEpoch", self.snapshot_dir), cx);
        let current_epoch = read_epoch(&format!("{}/currentEpoch", self.snapshot_dir), cx);
        cx.emit(QuorumPeerEvent::Recovered {
            snapshot,
            replayed: replayed.into_iter().collect(),
            last_zxid: last_found,
            tree_digest: UNKNOWN_TREE,
            // A standalone server has no epoch files.
            accepted_epoch: accepted_epoch.unwrap_or(last_found.epoch()),
            current_epoch: current_epoch.unwrap_or(last_found.epoch()),
        });
    }

    pub fn log_without_header(&self, cx: &Observed<'_>) -> Option<String> {
        self.log_paths(cx).into_iter().find(|path| cx.disk.file_len(path) < Some(LOG_HEADER_LEN))
    }

    fn log_paths(&self, cx: &Observed<'_>) -> Vec<String> {
        let names = cx.disk.entries(&self.log_dir).into_iter();
        names.map(|name| format!("{}/{name}", self.log_dir)).filter(|path| is_log(path)).collect()
    }
}

/// The subdirectory in which a server keeps its snapshots or logs.
fn versioned_dir(directory: &str) -> String {
    format!("{}/version-2", directory.trim_end_matches('/'))
}

pub fn is_log(path: &str) -> bool {
    path.contains("/version-2/log.")
}

/// The zxid in the file's name, if the file is a complete snapshot.
pub fn complete_snapshot(path: &str, cx: &Observed<'_>) -> Option<Zxid> {
    if path.ends_with(".tmp") {
        return None;
    }
    let zxid = zxid_after(path, "/version-2/snapshot.")?;
    let offset = cx.disk.file_len(path)?.checked_sub(SNAPSHOT_END.len() as u64)?;
    if read_from(cx.disk, path, offset) == SNAPSHOT_END { Some(zxid) } else { None }
}

pub fn read_epoch(path: &str, cx: &Observed<'_>) -> Option<Epoch> {
    str::from_utf8(&read_from(cx.disk, path, 0)).ok()?.trim().parse().ok().map(Epoch)
}

/// The complete entries from `offset` on, each with its end offset.
fn read_log(path: &str, mut offset: u64, cx: &mut Observed<'_>) -> Vec<(u64, Arc<TxnLogEntry>)> {
    let header = cx.disk.bytes(path, 0, LOG_HEADER_LEN as usize).unwrap_or_default();
    let mut entries = Vec::new();
    for payload in read_payloads(&[header, read_from(cx.disk, path, offset)].concat()) {
        offset += payload.len() as u64 + ENTRY_OVERHEAD;
        match TxnLogEntry::decode(payload) {
            Ok(record) => entries.push((offset, normalise(record.into()))),
            Err(error) => cx.gaps.push(format!("cannot decode an entry of {path}: {error}")),
        }
    }
    entries
}

fn is_error(part: &Txn) -> bool {
    matches!(part, Txn::Error { code } if *code < 0)
}

/// Converts a multi to the model's form, which is the same on all servers.
///
/// ZooKeeper proposes the operations before a failed one unchanged. When it applies them, it
/// changes their type to "error" in place, so a server may log or forward either form. A check
/// holds the znode's version plus one.
pub fn normalise(record: Arc<TxnLogEntry>) -> Arc<TxnLogEntry> {
    let Txn::Multi(parts) = &record.txn else { return record };
    let has_failed = parts.iter().any(is_error);
    let parts = parts.iter().cloned().map(|part| match part {
        _ if has_failed && !is_error(&part) => Txn::Error { code: error_code::OK },
        Txn::Check { path, version } => Txn::Check { path, version: version.wrapping_sub(1) },
        _ => part,
    });
    Arc::new(TxnLogEntry::new(record.header, Txn::Multi(parts.collect())))
}
