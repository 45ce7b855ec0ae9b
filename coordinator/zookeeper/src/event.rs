//! The events of ZooKeeper servers and clients: typed facts, emitted where they become true. Checks
//! evaluate them, the timeline prints them, live mode logs them.

mod client;

use std::fmt;
use std::sync::Arc;

use locales::{Message, Phrase, message, verbatim};
use machine::{Context, Event, Level};
use serde::Serialize;

use crate::id::{Epoch, ServerId, SessionId, Zxid};
use crate::txn::TxnLogEntry;

pub use client::{ClientCnxnEvent, Operation, OperationOutcome};

/// The context of a server and its components.
pub(crate) type Cx<'a> = Context<'a, QuorumPeerEvent>;

/// What happens in a server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum QuorumPeerEvent {
    /// The server has read its history from disk.
    Recovered {
        /// The snapshot that was loaded (`ZERO` for none).
        snapshot: Zxid,
        /// The transactions replayed over it, in order: zxid and digest.
        replayed: Arc<[(Zxid, u64)]>,
        last_zxid: Zxid,
        tree_digest: u64,
        accepted_epoch: Epoch,
        current_epoch: Epoch,
    },
    /// A log file has no header, so the server will not start (ZOOKEEPER-2332).
    EmptyLogRefused { file: Arc<str> },
    /// The server cannot start, and why.
    StartupFailed(String),
    /// The server serves clients without an ensemble.
    StandaloneStarted,

    /// A round of leader election begins.
    LookingForLeader { round: u64 },
    /// The server votes for this candidate, which has this last transaction and current epoch.
    VoteChanged { leader: ServerId, zxid: Zxid, epoch: Epoch, round: u64 },
    /// A quorum votes for this server.
    Elected { leader: ServerId, round: u64 },

    /// `acceptedEpoch` is on disk: the server will follow no leader of an older epoch.
    AcceptedEpochPersisted { epoch: Epoch },
    /// `currentEpoch` is on disk.
    CurrentEpochPersisted { epoch: Epoch },
    /// A file with this epoch was renamed, and its directory is not synced.
    EpochRenameLeftUnsynced { epoch: Epoch },
    /// A follower writes `currentEpoch` although transactions of its leader are not on disk yet.
    EpochEnteredEarly { epoch: Epoch },
    /// A follower saves what it got from its leader in a snapshot that it will not sync.
    SnapshotLeftUnsynced { zxid: Zxid },
    /// The server has told others that it accepts this epoch: a follower its leader, or a leader
    /// its followers.
    EpochPromised { epoch: Epoch },
    /// A quorum has accepted the epoch of this leader, which begins to synchronise followers.
    DiscoveryCompleted { epoch: Epoch, last_zxid: Zxid },
    /// The leader begins to synchronise a follower.
    FollowerSyncStarted {
        follower: ServerId,
        /// `DIFF`, `TRUNC` or `SNAP`.
        mode: &'static str,
        follower_last_zxid: Zxid,
        leader_last_zxid: Zxid,
    },
    /// The follower has acknowledged NEWLEADER: it has the leader's history, as far as its version
    /// guarantees that.
    NewLeaderAcked { leader: ServerId, epoch: Epoch },
    /// A quorum has acknowledged NEWLEADER: the leader's history up to here is committed, and it
    /// serves clients.
    LeaderEstablished { epoch: Epoch, last_zxid: Zxid },
    /// UPTODATE has arrived: this follower serves clients.
    FollowerServing { leader: ServerId, epoch: Epoch },
    /// The server no longer leads or follows, and why.
    RoleLost(Phrase),
    /// The leader no longer counts this follower, and why.
    FollowerLost { follower: ServerId, reason: Phrase },
    /// The leader proposed a transaction.
    Proposed(Arc<TxnLogEntry>),
    /// A transaction is in the log file (page cache), which now ends at this offset.
    Logged { zxid: Zxid, digest: u64, file: Arc<str>, end_offset: u64 },
    /// The log is synced up to this transaction, according to the disk.
    Synced { last_zxid: Zxid },
    /// The server has acknowledged a transaction (a leader acknowledges its own).
    Acknowledged { zxid: Zxid },
    /// A quorum has acknowledged this transaction.
    Committed { zxid: Zxid },
    /// A committed transaction was applied to the tree, which now has this digest.
    Applied { record: Arc<TxnLogEntry>, tree_digest: u64, ephemerals_removed: u32 },
    /// The log was truncated after this transaction.
    Truncated { last_kept: Zxid },
    /// The leader's tree has replaced that of this server.
    SnapshotInstalled { leader: ServerId, zxid: Zxid, tree_digest: u64 },
    /// The snapshot begun at this zxid is complete.
    SnapshotTaken { zxid: Zxid, file: Arc<str> },
    /// A disk operation failed.
    DiskFailed(Phrase),

    /// The leader opened a session.
    SessionCreated { session: SessionId, timeout_ms: u64 },
    /// A session was active, on the leader or on a follower.
    SessionTouched { session: SessionId },
    /// The leader lets a client continue its session on this server.
    SessionRevalidated { session: SessionId, server: ServerId },
    /// The leader refuses a write from this server, because the session has moved to another one.
    MovedSessionRejected { session: SessionId, server: ServerId },
    /// The leader expires a session that was inactive for this long by the leader's clock.
    SessionExpired { session: SessionId, idle_ms: u64, timeout_ms: u64 },
    /// The server has refused a client whose session has expired.
    ExpiredSessionRejected { session: SessionId },
    /// A client's connection was closed, and why.
    ClientRefused(&'static str),
    /// A server or client sent something that cannot be read.
    MalformedMessage(&'static str),
}

impl Event for QuorumPeerEvent {
    fn level(&self) -> Level {
        use QuorumPeerEvent::*;
        match self {
            StartupFailed(_) | LeaderEstablished { .. } | DiskFailed(_) | SessionExpired { .. } => {
                Level::Notice
            }
            StandaloneStarted
            | LookingForLeader { .. }
            | Elected { .. }
            | FollowerSyncStarted { .. }
            | FollowerServing { .. }
            | RoleLost(_)
            | FollowerLost { .. }
            | Truncated { .. }
            | SnapshotInstalled { .. } => Level::Info,
            _ => Level::Debug,
        }
    }

    fn coverage_mark(&self) -> Option<&'static str> {
        use QuorumPeerEvent::*;
        Some(match self {
            Elected { .. } => "elected",
            LeaderEstablished { .. } => "leader-established",
            Truncated { .. } => "truncated",
            SnapshotInstalled { .. } => "snapshot-installed",
            SnapshotTaken { .. } => "snapshot-taken",
            FollowerSyncStarted { mode: "DIFF", .. } => "synchronised-by-diff",
            FollowerSyncStarted { mode: "TRUNC", .. } => "synchronised-by-trunc",
            FollowerSyncStarted { mode: "SNAP", .. } => "synchronised-by-snap",
            SessionExpired { .. } => "session-expired",
            StartupFailed(_) => "refused-to-start",
            ClientRefused(_) => "client-refused",
            RoleLost(_) => "role-lost",
            _ => return None,
        })
    }
}

impl QuorumPeerEvent {
    /// What happened, as a predicate whose subject is the node. Debug events are not translated.
    pub fn message(&self) -> Message {
        use QuorumPeerEvent::*;
        match self {
            Recovered { snapshot, replayed, last_zxid, .. } => {
                let count = replayed.len();
                verbatim!(
                    "recovers up to {last_zxid}: snapshot {snapshot}, {count} logged after it"
                )
            }
            EmptyLogRefused { file } => verbatim!("finds no header in {file}"),
            StartupFailed(why) => message!("zk-startup-failed", "fails to start: {why}"),
            StandaloneStarted => message!("zk-standalone", "serves clients as a standalone server"),
            LookingForLeader { round } => {
                message!("zk-looking", "starts a leader election (round {round})")
            }
            VoteChanged { leader, zxid, epoch, round } => {
                verbatim!("votes for server {leader} (epoch {epoch}, zxid {zxid}, round {round})")
            }
            Elected { leader, round } => {
                message!("zk-elected", "elects server {leader} (round {round})")
            }
            AcceptedEpochPersisted { epoch } => verbatim!("accepts epoch {epoch}"),
            CurrentEpochPersisted { epoch } => verbatim!("enters epoch {epoch}"),
            EpochRenameLeftUnsynced { epoch } => {
                verbatim!("does not sync the directory of its file with epoch {epoch}")
            }
            EpochEnteredEarly { epoch } => verbatim!("enters epoch {epoch} before its history"),
            SnapshotLeftUnsynced { zxid } => verbatim!("does not sync its snapshot at {zxid}"),
            EpochPromised { epoch } => verbatim!("promises to follow no epoch before {epoch}"),
            DiscoveryCompleted { epoch, last_zxid } => {
                verbatim!("synchronises followers for epoch {epoch}, from {last_zxid}")
            }
            FollowerSyncStarted { follower, mode, follower_last_zxid, leader_last_zxid } => {
                message!(
                    "zk-follower-sync",
                    "sends server {follower} a {mode} from {follower_last_zxid} to \
                         {leader_last_zxid}"
                )
            }
            NewLeaderAcked { leader, epoch } => {
                verbatim!("acknowledges server {leader} as leader of epoch {epoch}")
            }
            LeaderEstablished { epoch, last_zxid } => {
                message!(
                    "zk-leader-established",
                    "becomes the leader of epoch {epoch} and serves clients (zxid {last_zxid})"
                )
            }
            FollowerServing { leader, epoch } => {
                message!(
                    "zk-follower-serving",
                    "follows server {leader} in epoch {epoch} and serves clients"
                )
            }
            RoleLost(why) => message!("zk-role-lost", "gives up its role: {@why}"),
            FollowerLost { follower, reason } => {
                message!("zk-follower-lost", "drops follower {follower}: {@reason}")
            }
            Proposed(entry) => verbatim!("proposes {}", entry.header.zxid),
            Logged { zxid, file, .. } => verbatim!("writes {zxid} to {file}"),
            Synced { last_zxid } => verbatim!("has synced its log up to {last_zxid}"),
            Acknowledged { zxid } => verbatim!("acknowledges {zxid}"),
            Committed { zxid } => verbatim!("commits {zxid}"),
            Applied { record, .. } => verbatim!("applies {}", record.header.zxid),
            Truncated { last_kept } => message!("zk-truncated", "truncates its log to {last_kept}"),
            SnapshotInstalled { leader, zxid, .. } => {
                message!(
                    "zk-snapshot-installed",
                    "installs a snapshot from server {leader} (zxid {zxid})"
                )
            }
            SnapshotTaken { zxid, .. } => verbatim!("completes snapshot {zxid}"),
            DiskFailed(operation) => {
                message!("zk-disk-failed", "has a disk error while {@operation}")
            }
            SessionCreated { session, timeout_ms } => {
                verbatim!("opens session {session} with a timeout of {timeout_ms} ms")
            }
            SessionTouched { session } => verbatim!("hears from session {session}"),
            SessionRevalidated { session, server } => {
                verbatim!("lets session {session} continue on server {server}")
            }
            MovedSessionRejected { session, server } => {
                verbatim!("refuses a write of session {session}, which has left server {server}")
            }
            SessionExpired { session, idle_ms, timeout_ms } => {
                message!(
                    "zk-session-expired",
                    "expires session {session} after {idle_ms} ms without a heartbeat \
                         (timeout {timeout_ms} ms)"
                )
            }
            ExpiredSessionRejected { session } => {
                verbatim!("tells a client that session {session} has expired")
            }
            ClientRefused(why) => verbatim!("refuses a client: {why}"),
            MalformedMessage(what) => verbatim!("closes a connection: cannot read {what}"),
        }
    }
}

impl fmt::Display for QuorumPeerEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.message().fmt(f)
    }
}
