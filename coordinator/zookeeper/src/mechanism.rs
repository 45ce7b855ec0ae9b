//! Differences between versions of ZooKeeper: an enum for each one, with the versions of each
//! variant. The default is the fixed behaviour. A release sets them together.
//!
//! Also injected defects: deliberate ones that no version had, used to test that every check can
//! fail.

use machine::SortedSet;
use serde::{Deserialize, Serialize};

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
    /// Up to 3.4.6: the wall clock. A jump forward expires every session at once (ZOOKEEPER-1366).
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
    /// 3.4.10–3.4.11, 3.5.3: kept, without what is logged and not committed (ZOOKEEPER-2845).
    Retained,
    /// 3.4.12, 3.5.4 and later: kept, and brought up to the end of the log when the role ends.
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

/// What recovery does with a log file without a header. A disk that is full when a log begins
/// leaves such a file, and a power loss may.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum EmptyLog {
    /// Up to 3.9: the server exits at every start, with an `EOFException`, until an administrator
    /// removes the file (ZOOKEEPER-1621, ZOOKEEPER-2332). This is also the default, because no
    /// image that runs with Kafka contains a later version.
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
    /// on a server that never needed a snapshot. 3.5.3 and later always refuse, and take a snapshot
    /// at the first start (ZOOKEEPER-3056).
    #[default]
    Refused,
}

/// What recovery does if the last transaction is of a newer epoch than the file `currentEpoch`. A
/// crash leaves a server like this after it has saved the leader's snapshot and before it has
/// written the epoch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum OutdatedEpoch {
    /// 3.5 and later: the server does not start, unless the crash has also left the temporary file
    /// of the new epoch (`QuorumPeer.loadDataBase`).
    Refused,
    /// 3.4.6 to 3.4.14 have a marker file for this case (`updatingEpoch`, ZOOKEEPER-1653) and enter
    /// the epoch of the last transaction.
    #[default]
    Corrected,
}

/// For how long a server tries to connect to its leader (`Learner.connectToLeader`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum LeaderConnection {
    /// 3.4: five attempts of syncLimit each, a second apart. A leader that has vanished costs 54 s
    /// with the sample configuration.
    FiveAttempts,
    /// 3.6 and later: five attempts, 100 ms apart, and no longer than initLimit altogether: 20 s
    /// with the sample configuration.
    #[default]
    WithinInitLimit,
}

/// A deliberate defect, to test that a check fails. No version of ZooKeeper has any of these unless
/// its comment says so.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum InjectedDefect {
    /// Half of the voters count as a quorum: both sides of an even split elect a leader (breaks
    /// `one-zookeeper-leader-at-a-time`, `one-zookeeper-leader-per-epoch`).
    HalfIsQuorum,
    /// Votes are ordered by server id alone, and a leader accepts a follower that is ahead of it
    /// (breaks `committed-write-lost`, `zab-primary-integrity`).
    VotesIgnoreHistory,
    /// Every server keeps voting for itself (breaks `zookeeper-elects-leader`).
    AlwaysVotesForItself,
    /// A follower swaps two consecutive commits when both have arrived (breaks `zab-total-order`;
    /// ZOOKEEPER-962 was of this kind).
    FollowerSwapsCommits,
    /// A leader proposes two waiting transactions in the wrong order (breaks `zab-primary-order`).
    ProposesOutOfOrder,
    /// The leader answers its own clients' writes when they are on its own disk, before a quorum
    /// has them (breaks `linearizable-writes`).
    AnswersBeforeCommit,
    /// A server accepts reconnecting clients at once, even those that have seen a newer zxid, and
    /// without asking the leader whether the session is open (breaks `session-reply-order`).
    AcceptsClientsWithNewerZxid,
    /// Reads are answered from the tree as it was before the last transaction (breaks
    /// `consistent-znode-reads`).
    ServesStaleReads,
    /// A follower that applies closeSession keeps the ephemeral znodes (breaks
    /// `ephemerals-end-with-session`; ZOOKEEPER-1367 was of this kind).
    KeepsEphemerals,
    /// The leader expires sessions after half of their timeout (breaks `session-expires-on-time`).
    ExpiresEarly,
    /// SetWatches after a reconnect is acknowledged and forgotten (breaks `watch-fires-once`).
    ForgetsWatches,
    /// The suffix of a sequential znode is the number of children (breaks
    /// `sequential-znodes-increase` once children are deleted).
    SequenceCountsChildren,
    /// A multi that fails keeps the effects of the parts before the failure (breaks
    /// `multi-is-atomic`).
    PartialMulti,
    /// A follower tells a reconnecting client that its session has expired, without asking the
    /// leader (breaks `live-session-reported-expired`).
    ExpiresWithoutLeader,
    /// Transactions are acknowledged when written, not when synced, whatever `forceSync` is (breaks
    /// `zookeeper-sync-before-ack`).
    AcksBeforeSync,
    /// One transaction of a DIFF is missing in the follower's log (breaks `zookeeper-trees-agree`,
    /// `zookeeper-recovers-history`; ZOOKEEPER-4925 was of this kind).
    SkipsTransactionInDiff,

    // Discovery and synchronisation
    /// A leader proposes its epoch while `acceptedEpoch` is still being written
    /// (`zookeeper-epoch-promise`).
    ProposesUnwrittenEpoch,
    /// A follower promises an epoch while `acceptedEpoch` is still being written
    /// (`zookeeper-epoch-promise`).
    PromisesUnwrittenEpoch,
    /// A follower promises the same epoch to a second leader (`zookeeper-epoch-promise`).
    PromisesEpochTwice,
    /// A follower acknowledges its log before NEWLEADER, and the leader takes one for the other
    /// (`zookeeper-epoch-promise`).
    AcceptsAnyAckForNewLeader,
    /// A leader never lets a follower truncate its log (`zab-total-order`; as before
    /// ZOOKEEPER-1154).
    NeverSendsTrunc,
    /// A leader that has lost its followers continues to lead (`isolated-zookeeper-steps-down`).
    LeadsWithoutQuorum,

    // Broadcast
    /// A leader counts its own log before it is synced (`zookeeper-sync-before-ack`).
    LeaderAcksBeforeSync,
    /// Writes are checked against the committed tree only: two conditional updates of the same
    /// version both succeed (`linearizable-writes`).
    IgnoresOutstandingChanges,
    /// A follower answers sync without asking the leader (`sync-sees-committed`).
    FollowerAnswersSync,

    // Bugs of released versions, by ticket (scenarios/failing/HISTORY.md)
    /// Fixed for 3.4.0: a follower writes `currentEpoch` at UPTODATE, after it has acknowledged
    /// NEWLEADER.
    #[serde(rename = "zookeeper-1282")]
    Zookeeper1282,
    /// Before 3.3.5 and 3.4.3: sessions that are created in a DIFF are missing in the snapshot that
    /// follows it (`synchronisation = snap-always`). As a leader, this server does not know them.
    #[serde(rename = "zookeeper-1367")]
    Zookeeper1367,
    /// Before 3.4.6: the votes of an established ensemble only count together if their rounds and
    /// zxids are equal. Otherwise no server can join it.
    #[serde(rename = "zookeeper-1732")]
    Zookeeper1732,
    /// Fixed in 3.4.9 and 3.5.3: a leader that cannot write its log stops serving, but keeps its
    /// followers by pinging them.
    #[serde(rename = "zookeeper-2247")]
    Zookeeper2247,
    /// Fixed in 3.4.11 and 3.5.4: a follower adopts the leader's zxid when a DIFF begins. If the
    /// DIFF breaks off and the database is retained, it never gets these transactions.
    #[serde(rename = "zookeeper-2355")]
    Zookeeper2355,
    /// Before 3.5.10 and 3.6.3: a retained database keeps the tree of a SNAP that broke off before
    /// NEWLEADER. After the next DIFF that tree is on no disk. `synchronisation = diff-nolog`
    /// includes this.
    #[serde(rename = "zookeeper-3642")]
    Zookeeper3642,
    /// 3.5.10, 3.6.3–3.9.2: a follower gives up with a `NullPointerException` if a proposal from
    /// before NEWLEADER is committed before UPTODATE.
    #[serde(rename = "zookeeper-4394")]
    Zookeeper4394,

    // Planted by a reader who had not seen the checks
    /// When a sync ends, a follower also acknowledges what it has logged since the sync began. A
    /// committed transaction may then be on the disks of less than a quorum
    /// (`zookeeper-sync-before-ack`).
    AcksAppendsDuringSync,
    /// A follower that joins gets no proposals that are still in progress. Its history has a gap
    /// (`committed-write-lost`, `zab-total-order`).
    SyncOmitsOutstandingProposals,
    /// A follower does not save the tree that it got with SNAP. After a restart it lacks committed
    /// transactions (`zookeeper-sync-before-ack`).
    KeepsSnapInMemory,
    /// Recovery skips the log that begins before the snapshot, and loses the committed transactions
    /// at its end (`zookeeper-recovers-history`).
    ReplaySkipsSpanningLog,
    /// Recovery does not replay createSession. As a leader, this server rejects open sessions and
    /// never removes their ephemerals (`live-session-reported-expired`).
    ReplayForgetsSessions,
    /// A new leader grants the sessions that it inherits twice their timeout. The ephemerals of a
    /// dead client outlive the timeout (`session-expires-on-time`).
    InheritedSessionsExpireLate,
    /// A write that reaches the leader after the end of its session is executed
    /// (`session-write-order`).
    AcceptsWritesOfClosedSessions,
    /// Watches are set again after a reconnect, but do not fire for changes in the meantime
    /// (`watch-fires-once`).
    SetWatchesMissesChanges,
    /// After a reconnect, watches fire although their znodes have not changed (`watch-fires-once`).
    SetWatchesFiresAll,
    /// A check only tests that its znode exists. A multi that must fail takes effect
    /// (`linearizable-writes`).
    CheckIgnoresVersion,
    /// setData also accepts the version before the current one. Two conditional updates of the same
    /// version both succeed (`linearizable-writes`).
    AcceptsPreviousVersion,
    /// The reply to a sequential create lacks the suffix: it names a znode that does not exist
    /// (`linearizable-writes`).
    AnswersRequestedPath,

    // Sessions, watches and access control
    /// A new leader does not know the sessions of the previous one
    /// (`live-session-reported-expired`).
    LeaderForgetsSessions,
    /// A leader ignores the clients of its followers: their sessions expire
    /// (`session-expires-on-time`).
    IgnoresTouchTables,
    /// A client may continue a session that has been closed (`session-write-order`).
    RevalidatesClosedSessions,
    /// A server that a client has left may still write for it (`session-write-order`; as before
    /// ZOOKEEPER-417).
    AcceptsMovedSessions,
    /// When a session ends, those who watch the parents of its ephemerals are not told
    /// (`watch-fires-once`).
    SessionEndFiresNoChildWatch,
    /// The permission to read a znode is enough to write to it (`znode-permissions`).
    ReadersMayWrite,

    // Planted by a reader who had not seen the checks: the whole server
    /// Only the leader puts the new epoch into its vote. A server that looks for the leader later
    /// finds no quorum of equal votes, and cannot join (recovery).
    FollowerKeepsElectionVote,
    /// A leader counts the quorum of ACKEPOCH again for NEWLEADER. It serves a history that no
    /// quorum has yet (`zookeeper-epoch-promise`).
    CountsAckEpochForNewLeader,
    /// A follower that is behind the leader's committed log gets that log as a DIFF. Its history
    /// has a gap (`committed-write-lost`, `zab-total-order`).
    SendsDiffInsteadOfSnap,
    /// A follower truncates its log one transaction too late, and applies a proposal that was never
    /// committed (`zab-total-order`).
    TruncKeepsOneTransaction,
    /// A follower does not sync the snapshot that it takes after SNAP or TRUNC. A power loss
    /// removes history that it has acknowledged (`zookeeper-sync-before-ack`).
    AcksUnsyncedSnapshot,
    /// A serving follower has no read timeout. Cut off from its leader, it serves stale data beyond
    /// syncLimit and takes part in no election (`isolated-zookeeper-steps-down`).
    FollowsSilentLeader,
    /// A leader counts a follower's ACK for the next proposal too, which is then committed before a
    /// quorum has it on disk (`committed-write-lost`).
    AckCoversNextProposal,
    /// Recovery does not sync the log that it has read. The server votes with, and acknowledges,
    /// transactions that a power loss can remove (`zookeeper-sync-before-ack`).
    RecoverySkipsLogSync,
    /// Recovery takes `currentEpoch` for `acceptedEpoch`. The server forgets its promise, and may
    /// propose or promise the same epoch again (`zookeeper-epoch-order`).
    RecoveryForgetsAcceptedEpoch,
    /// A commit also removes the outstanding changes of later proposals. The next write is checked
    /// against an old state: a version or a sequence number is given out twice
    /// (`linearizable-writes`, `sequential-znodes-increase`).
    CommitClearsOutstandingChanges,
    /// setData with version −1 does not increase the version. A conditional update can overwrite a
    /// change that its author has not seen (`linearizable-writes`).
    UnconditionalSetKeepsVersion,
    /// A new znode gets the access control list of its parent instead of the requested one. Anybody
    /// can write to a read-only znode (`znode-permissions`).
    CreateInheritsParentAcl,
    /// Transactions carry the leader's monotonic time. The ctime and mtime of a znode are not the
    /// time since 1970 (`znode-times`).
    StampsMonotonicTime,
    /// Replies to reads carry zxid 0, so a client does not know what it has seen. After a
    /// reconnect, its watches fire for changes that it has already read (`consistent-znode-reads`).
    ReadRepliesOmitZxid,
    /// A ping is answered but does not touch its session. The session of an idle, connected client
    /// expires (`session-expires-on-time`).
    PingsDoNotTouchSession,
    /// A follower reports the same sessions as active in every ping. The session of a dead client,
    /// and its ephemerals, outlive the timeout (`session-expires-on-time`).
    FollowerKeepsTouchTable,
    /// A session that moves to another server still belongs to the old one. The writes of its
    /// client are refused as those of a moved session (`one-client-per-session`).
    RevalidationKeepsOwner,
    /// The connection of an expired session stays open. Its client is not told, still reads, and
    /// relies on ephemerals that are gone (`session-write-order`).
    ExpiryKeepsConnection,
    /// Of the sessions that expire in the same tick, only the first is closed. The ephemerals of
    /// the others stay until there is a new leader (`session-expires-on-time`).
    ClosesOneSessionPerTick,
    /// Session ids do not depend on when the server started. After a restart it gives a new client
    /// the id of an earlier session, which may still be open (`one-client-per-session`).
    ReusesSessionIds,
    /// exists sets no watch on a znode that does not exist. The client is not told when it is
    /// created (`watch-fires-once`).
    MissingZnodeGetsNoWatch,
    /// When a session ends, those who watch its ephemerals are told that the data has changed, and
    /// not that the znodes are deleted (`watch-fires-once`).
    SessionEndFiresDataChanged,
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
    pub injected_defects: SortedSet<InjectedDefect>,
}

impl Mechanisms {
    /// Whether this defect is enabled.
    pub fn has(&self, defect: InjectedDefect) -> bool {
        self.injected_defects.contains(&defect)
    }

    /// Whether a server has synced its whole history when it votes or acknowledges NEWLEADER.
    pub fn syncs_history(&self) -> bool {
        self.synchronisation == Synchronisation::DiffSync
            && self.database == DatabaseRetention::Reloaded
    }
}
