//! The state of one ZooKeeper server, derived from its events: role, epochs and transactions.
use std::ops::Deref;
use std::sync::Arc;

use machine::{Duration, SortedSet};
use world::NodeId;
use zookeeper::event::QuorumPeerEvent;
use zookeeper::id::{Epoch, ServerId, Zxid};
use zookeeper::quorum::Voters;

#[derive(Clone, Debug)]
pub struct ObservedZkServer {
    pub name: String,
    /// `myid`
    pub sid: ServerId,
    /// An index into [`super::History::ensembles`].
    pub ensemble: usize,
    /// The server's state, according to the server itself.
    pub state: ObservedServerState,
    /// The accepted and current epochs, as stored on disk.
    pub accepted_epoch: Epoch,
    pub current_epoch: Epoch,
    /// The transactions in the server's log, snapshot or memory. Kept when the process exits.
    pub history: TxnHistory,
    /// The transactions that the server was known to have just before its last recovery.
    pub history_before_recovery: TxnHistory,
    /// The last transaction that was applied in this incarnation, or recovered.
    pub last_processed: Zxid,
    /// The number of times the server's disk was wiped.
    pub wipe_count: u64,

    /// Whether the host has lost power since a process last loaded the server's files successfully.
    pub has_lost_power: bool,
    /// The reason for the last startup failure, until the server starts successfully.
    pub startup_failure: Option<String>,
    pub ensemble_config: EnsembleConfig,
    /// Whether the voters come from the server's own files, which `reconfig` can change.
    pub has_dynamic_voters: bool,
    pub incarnation: u64,
    /// Set while a snapshot from the leader is installed but not yet saved. Holds the snapshot's
    /// last zxid and the history that is on disk.
    unsaved_snapshot: Option<(Zxid, TxnHistory)>,
    /// The transactions removed by the last truncation. They are kept until the next transaction is
    /// logged. An old snapshot may restore them.
    truncated_entries: Vec<TxnEntry>,
}

/// A server's view of its ensemble, and the related settings.
#[derive(Clone, Debug, Default)]
pub struct EnsembleConfig {
    /// The voting members, or just the server itself if it is standalone. Empty if unknown.
    pub voters: Voters,
    pub tick_time: Duration,
    /// `initLimit` and `syncLimit`, in ticks.
    pub init_limit: u64,
    pub sync_limit: u64,
    /// `forceSync=no`: the server acknowledges a transaction once it has written it.
    pub skips_sync: bool,
    /// Whether the server's version and config guarantee that its entire history is on disk when it
    /// votes or acknowledges NEWLEADER.
    pub syncs_history: bool,
    /// The other members that actually run at the configured addresses.
    pub peers: SortedSet<NodeId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ObservedServerState {
    Down,
    Recovering,
    Looking,
    /// Elected or following, but not serving yet.
    Synchronizing,
    Leading {
        epoch: Epoch,
        /// Whether a quorum has the leader's history, which allows the leader to serve clients.
        established: bool,
    },
    Following {
        leader: ServerId,
        epoch: Epoch,
    },
    Standalone,
}

impl ObservedZkServer {
    pub fn new(name: &str, sid: ServerId, ensemble: usize) -> Self {
        Self {
            name: name.to_owned(),
            sid,
            ensemble,
            state: ObservedServerState::Down,
            accepted_epoch: Epoch(0),
            current_epoch: Epoch(0),
            history: TxnHistory::default(),
            history_before_recovery: TxnHistory::default(),
            last_processed: Zxid::ZERO,
            wipe_count: 0,

            has_lost_power: false,
            startup_failure: None,
            ensemble_config: EnsembleConfig::default(),
            has_dynamic_voters: false,
            incarnation: 0,
            unsaved_snapshot: None,
            truncated_entries: Vec::new(),
        }
    }

    /// Whether the server believes that it is an established leader, or runs alone.
    pub fn leads(&self) -> bool {
        matches!(
            self.state,
            ObservedServerState::Leading { established: true, .. }
                | ObservedServerState::Standalone
        )
    }

    pub fn is_serving(&self) -> bool {
        matches!(
            self.state,
            ObservedServerState::Leading { established: true, .. }
                | ObservedServerState::Following { .. }
                | ObservedServerState::Standalone
        )
    }

    pub fn last_zxid(&self) -> Zxid {
        self.history.last_zxid()
    }

    pub fn entry(&self, zxid: Zxid) -> Option<&TxnEntry> {
        self.history.entry(zxid)
    }

    /// Records that a snapshot from the leader replaced the server's data tree, so far only in
    /// memory.
    pub(super) fn install_snapshot(&mut self, zxid: Zxid, history: TxnHistory) {
        self.last_processed = history.last_zxid();
        let replaced = std::mem::replace(&mut self.history, history);
        // If the previous snapshot was not saved either, the disk still has the history before it.
        let on_disk = self.unsaved_snapshot.take().map_or(replaced, |(_, on_disk)| on_disk);
        self.unsaved_snapshot = Some((zxid, on_disk));
        self.truncated_entries.clear();
    }

    /// Whether the data tree received from a leader exists only in memory.
    pub fn has_unsaved_snapshot(&self) -> bool {
        self.unsaved_snapshot.is_some()
    }

    pub(super) fn disk_wiped(&mut self) {
        let wipe_count = self.wipe_count + 1;
        let ensemble_config = std::mem::take(&mut self.ensemble_config);
        *self =
            Self { wipe_count, ensemble_config, ..Self::new(&self.name, self.sid, self.ensemble) };
    }

    pub(super) fn apply_event(&mut self, event: &QuorumPeerEvent) {
        match event {
            QuorumPeerEvent::Recovered {
                snapshot,
                replayed,
                last_zxid,
                accepted_epoch,
                current_epoch,
                ..
            } => {
                self.startup_failure = None;
                self.recovered(*snapshot, replayed);
                self.accepted_epoch = *accepted_epoch;
                self.current_epoch = *current_epoch;
                self.last_processed = *last_zxid;
            }
            QuorumPeerEvent::StandaloneStarted => self.state = ObservedServerState::Standalone,
            QuorumPeerEvent::LookingForLeader { .. } | QuorumPeerEvent::RoleLost(_) => {
                self.state = ObservedServerState::Looking;
            }
            QuorumPeerEvent::Elected { .. } => self.state = ObservedServerState::Synchronizing,
            QuorumPeerEvent::AcceptedEpochPersisted { epoch } => self.accepted_epoch = *epoch,
            QuorumPeerEvent::CurrentEpochPersisted { epoch } => self.current_epoch = *epoch,
            QuorumPeerEvent::DiscoveryCompleted { epoch, .. } => {
                self.state = ObservedServerState::Leading { epoch: *epoch, established: false };
            }
            QuorumPeerEvent::LeaderEstablished { epoch, .. } => {
                self.state = ObservedServerState::Leading { epoch: *epoch, established: true };
            }
            QuorumPeerEvent::FollowerServing { leader, epoch } => {
                self.state = ObservedServerState::Following { leader: *leader, epoch: *epoch };
            }
            QuorumPeerEvent::StartupFailed(why) => {
                self.state = ObservedServerState::Down;
                self.startup_failure = Some(why.clone());
            }
            QuorumPeerEvent::Logged { zxid, digest, file, end_offset } => {
                self.truncated_entries.clear();
                self.history.insert(*zxid, *digest, Some((file.clone(), *end_offset)));
            }
            // If the transaction is not in the log yet, it is in memory and will be part of the
            // next snapshot.
            QuorumPeerEvent::Applied { record, .. } => {
                self.last_processed = record.header.zxid;
                self.truncated_entries.clear();
                self.history.insert(record.header.zxid, record.digest, None);
            }
            QuorumPeerEvent::SnapshotTaken { zxid, .. } => {
                self.unsaved_snapshot.take_if(|(installed, _)| *zxid >= *installed);
            }
            QuorumPeerEvent::Truncated { last_kept } => {
                let on_disk = match &mut self.unsaved_snapshot {
                    Some((_, on_disk)) => on_disk,
                    None => &mut self.history,
                };
                self.truncated_entries = on_disk.truncate(*last_kept);
            }
            _ => {}
        }
    }

    /// Called when the server has recovered from disk. Its known transactions are either confirmed
    /// or found to be lost.
    fn recovered(&mut self, snapshot: Zxid, replayed: &[(Zxid, u64)]) {
        let mut before = std::mem::take(&mut self.history);
        if let Some((installed, on_disk)) = self.unsaved_snapshot.take()
            && snapshot < installed
        {
            before = on_disk;
        }
        for entry in self.truncated_entries.drain(..).filter(|entry| entry.zxid <= snapshot) {
            before.insert(entry.zxid, entry.digest, None);
        }
        self.history = before.up_to(snapshot);
        for (zxid, digest) in replayed {
            let same = before.entry(*zxid).filter(|entry| entry.digest == *digest);
            self.history.insert(*zxid, *digest, same.and_then(|entry| entry.log_position.clone()));
        }
        self.history_before_recovery = before;
    }
}

/// The transactions of a server, ordered by zxid. Each has a fingerprint of the history up to it.
/// Two histories are equal up to a transaction if and only if these fingerprints are equal, so a
/// comparison is a single lookup.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TxnHistory(Vec<TxnEntry>);

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TxnEntry {
    pub zxid: Zxid,
    pub digest: u64,
    /// The log file, and its length including this transaction; `None` if it is only in memory or
    /// in a snapshot.
    pub log_position: Option<(Arc<str>, u64)>,
    fingerprint: u64,
}

impl Deref for TxnHistory {
    type Target = [TxnEntry];

    fn deref(&self) -> &[TxnEntry] {
        &self.0
    }
}

impl TxnHistory {
    pub fn last_zxid(&self) -> Zxid {
        self.0.last().map_or(Zxid::ZERO, |entry| entry.zxid)
    }

    pub fn entry(&self, zxid: Zxid) -> Option<&TxnEntry> {
        let index = self.0.binary_search_by_key(&zxid, |entry| entry.zxid).ok()?;
        self.0.get(index)
    }

    /// The number of transactions up to and including `zxid`.
    pub fn count_up_to(&self, zxid: Zxid) -> usize {
        self.0.partition_point(|entry| entry.zxid <= zxid)
    }

    /// The fingerprint of the history up to `zxid`, or 0 if that prefix is empty.
    pub fn fingerprint_at(&self, zxid: Zxid) -> u64 {
        self.0[..self.count_up_to(zxid)].last().map_or(0, |entry| entry.fingerprint)
    }

    /// Inserts a transaction in order. If it is already known, its first log position is kept.
    pub fn insert(&mut self, zxid: Zxid, digest: u64, log_position: Option<(Arc<str>, u64)>) {
        let at = self.0.partition_point(|entry| entry.zxid < zxid);
        match self.0.get_mut(at).filter(|entry| entry.zxid == zxid) {
            Some(existing) if existing.digest == digest => {
                existing.log_position = existing.log_position.take().or(log_position);
                return;
            }
            Some(existing) => {
                existing.digest = digest;
                existing.log_position = log_position;
            }
            None => self.0.insert(at, TxnEntry { zxid, digest, log_position, fingerprint: 0 }),
        }
        // Every later fingerprint depends on this entry.
        let mut fingerprint = at.checked_sub(1).map_or(0, |before| self.0[before].fingerprint);
        for entry in &mut self.0[at..] {
            fingerprint = extend_fingerprint(fingerprint, entry.zxid, entry.digest);
            entry.fingerprint = fingerprint;
        }
    }

    /// Removes and returns all transactions after `last_kept`.
    fn truncate(&mut self, last_kept: Zxid) -> Vec<TxnEntry> {
        self.0.split_off(self.count_up_to(last_kept))
    }

    fn up_to(&self, zxid: Zxid) -> Self {
        Self(self.0[..self.count_up_to(zxid)].to_vec())
    }

    /// The history that another server receives in a snapshot that ends at `zxid`.
    pub(super) fn as_snapshot(&self, zxid: Zxid) -> Self {
        let Self(mut entries) = self.up_to(zxid);
        for entry in &mut entries {
            entry.log_position = None;
        }
        Self(entries)
    }
}

/// Extends the fingerprint of a history by one transaction.
pub(super) fn extend_fingerprint(fingerprint: u64, zxid: Zxid, digest: u64) -> u64 {
    mix(mix(mix(fingerprint.wrapping_add(1)) ^ zxid.0) ^ digest)
}

/// An integer hash: an xorshift, a multiplication by an odd constant, and another xorshift.
fn mix(value: u64) -> u64 {
    let value = (value ^ (value >> 32)).wrapping_mul(0xd6e8_feb8_6659_fd93);
    value ^ (value >> 32)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn history(zxids: &[u64]) -> TxnHistory {
        let mut history = TxnHistory::default();
        zxids.iter().for_each(|zxid| history.insert(Zxid(*zxid), zxid * 7, None));
        history
    }

    #[test]
    fn equal_prefixes_have_equal_fingerprints() {
        let first = history(&[1, 2, 3, 4]);
        assert_eq!(first, history(&[4, 2, 1, 3]), "insertion order does not matter");
        assert_eq!(first.fingerprint_at(Zxid(3)), history(&[1, 2, 3]).fingerprint_at(Zxid(9)));
        let with_gap = history(&[1, 2, 4]);
        assert_ne!(first.fingerprint_at(Zxid(4)), with_gap.fingerprint_at(Zxid(4)));
        let mut other = first.clone();
        other.insert(Zxid(2), 99, None);
        assert_ne!(
            first.fingerprint_at(Zxid(4)),
            other.fingerprint_at(Zxid(4)),
            "the content differs"
        );
        assert_eq!(first.fingerprint_at(Zxid(1)), other.fingerprint_at(Zxid(1)));
    }

    #[test]
    fn the_first_log_position_is_kept() {
        let mut history = history(&[1]);
        history.insert(Zxid(1), 7, Some(("log.1".into(), 40)));
        history.insert(Zxid(1), 7, Some(("log.2".into(), 90)));
        assert_eq!(history[0].log_position, Some(("log.1".into(), 40)));
        assert_eq!(history.as_snapshot(Zxid(1))[0].log_position, None);
    }
}
