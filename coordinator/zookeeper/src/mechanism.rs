//! Version-dependent ZooKeeper behaviour. Each mechanism is an enum, and each variant documents the
//! versions that use it. The default is the safest variant. A release selects one variant of each.

use machine::SortedSet;
use serde::{Deserialize, Serialize};

use crate::defect::InjectedBug;

/// What a follower has on disk when it acknowledges NEWLEADER.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum Synchronisation {
    /// 3.4.0–3.4.9, 3.5.0–3.5.2: always a complete local snapshot, which is not synced
    /// (ZOOKEEPER-2872: a power loss can destroy it).
    SnapAlways,
    /// 3.4.10–3.4.14, 3.5.3–3.5.9, 3.6.0–3.6.2 (since ZOOKEEPER-2678): nothing after a DIFF; the
    /// transactions are logged after UPTODATE. Committed transactions can be lost (ZOOKEEPER-3911).
    DiffNolog,
    /// 3.5.10, 3.6.3–3.9.2: transactions are passed to the log without waiting for it;
    /// currentEpoch is already written (ZOOKEEPER-4643, 4646, 4685).
    DiffAsync,
    /// 3.9.3 and later: transactions are logged, synced and applied, then currentEpoch is
    /// written, then the ACK is sent.
    #[default]
    DiffSync,
}

/// Which clock measures session timeouts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum SessionClock {
    /// Up to 3.4.6: the wall clock. A jump forward immediately expires every session
    /// (ZOOKEEPER-1366).
    Wall,
    /// Since 3.4.7 and 3.5.1.
    #[default]
    Monotonic,
}

/// Whether TRUNC also removes snapshots that contain truncated transactions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum Truncation {
    /// All released versions: the log is truncated, but a newer snapshot remains and restores the
    /// transactions (ZOOKEEPER-1549, 2832, 4837).
    KeepsNewerSnapshots,
    /// Snapshots after the point of truncation are removed.
    #[default]
    DiscardsNewerSnapshots,
}

/// How `acceptedEpoch` and `currentEpoch` are replaced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum EpochFile {
    /// All released versions: temporary file, fsync, rename. A power loss may still undo the
    /// rename.
    Rename,
    /// The directory is synced as well before the epoch is considered written.
    #[default]
    RenameAndSyncDirectory,
}

/// Whether the in-memory tree is kept when the server changes its role.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum DatabaseRetention {
    /// Up to 3.4.9: every new role loads from disk.
    #[default]
    Reloaded,
    /// 3.4.10–3.4.11, 3.5.3: the tree is kept, but lacks transactions that are logged and not yet
    /// committed (ZOOKEEPER-2845).
    Retained,
    /// 3.4.12, 3.5.4 and later: the tree is kept, and fast-forwarded to the end of the log when the
    /// role ends.
    RetainedAndFastForwarded,
}

/// What a server does when its log cannot be written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum DiskFailure {
    /// 3.4.6–3.4.8: the process exits with code 11. This is also the safe choice.
    #[default]
    Exits,
    /// 3.4.9, 3.5.3 and later: the server gives up its role and looks for a leader again.
    LeavesTheRole,
}

/// How recovery handles a log file without a header. Such a file is left behind if the disk is full
/// when a new log is created, and may be left by a power loss.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum EmptyLog {
    /// Up to 3.9: the server exits with an `EOFException` on every start, until an administrator
    /// removes the file (ZOOKEEPER-1621, ZOOKEEPER-2332). This is also the default, because no
    /// image used with Kafka contains a later version.
    #[default]
    Refused,
    /// 3.10 and later: the file is removed, because it never contained a transaction.
    Removed,
}

/// What recovery does if there are logs but no snapshot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum MissingSnapshot {
    /// 3.4: the logs are replayed over an empty tree; everything before them is silently lost
    /// (ZOOKEEPER-2325).
    StartsEmpty,
    /// The server does not start, unless the logs begin with the first transaction of an epoch, as
    /// on a server that never needed a snapshot. 3.5.3 and later always refuse to start, and take a
    /// snapshot on first startup (ZOOKEEPER-3056).
    #[default]
    Refused,
}

/// What recovery does if the last transaction belongs to a newer epoch than the `currentEpoch`
/// file. This happens if a server crashes after saving the leader's snapshot but before writing the
/// epoch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum OutdatedEpoch {
    /// 3.5 and later: the server does not start, unless the crash also left the new epoch's
    /// temporary file behind (`QuorumPeer.loadDataBase`).
    Refused,
    /// 3.4.6 to 3.4.14 have a marker file for this case (`updatingEpoch`, ZOOKEEPER-1653) and adopt
    /// the epoch of the last transaction.
    #[default]
    Corrected,
}

/// How long a server tries to connect to its leader (`Learner.connectToLeader`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum LeaderConnection {
    /// 3.4: five attempts of syncLimit each, one second apart. With the sample configuration,
    /// giving up on an unreachable leader takes 54 s.
    FiveAttempts,
    /// 3.6 and later: five attempts, 100 ms apart, limited to initLimit in total. With the sample
    /// configuration, this is 20 s.
    #[default]
    WithinInitLimit,
}

/// All mechanisms of one version.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default, deny_unknown_fields)]
pub struct Mechanisms {
    pub synchronisation: Synchronisation,
    pub session_clock: SessionClock,
    pub truncation: Truncation,
    pub epoch_file: EpochFile,
    pub database: DatabaseRetention,
    pub disk_failure: DiskFailure,
    pub empty_log: EmptyLog,
    pub missing_snapshot: MissingSnapshot,
    pub outdated_epoch: OutdatedEpoch,
    pub leader_connection: LeaderConnection,
    pub injected_bugs: SortedSet<InjectedBug>,
}

impl Mechanisms {
    /// Whether this injected bug is enabled.
    pub fn has_defect(&self, defect: InjectedBug) -> bool {
        self.injected_bugs.contains(&defect)
    }

    /// Whether a server has synced its whole history when it votes or acknowledges NEWLEADER.
    pub fn syncs_history(&self) -> bool {
        self.synchronisation == Synchronisation::DiffSync
            && self.database == DatabaseRetention::Reloaded
    }
}
