//! Typed events from ZooKeeper servers and clients, emitted at the point where they occur.
//! Invariants evaluate them, the timeline prints them, and live mode logs them.

mod client;

use std::fmt;
use std::sync::Arc;

use locales::{Message, Phrase, message, verbatim};
use machine::{Component, Context, DiskError, Event, Level};
use serde::Serialize;

use crate::id::{Epoch, ServerId, SessionId, Zxid};
use crate::txn::TxnLogEntry;

pub use client::{ClientCnxnEvent, Operation, OperationOutcome};

/// The context of a server and its components.
pub(crate) type Cx<'a> = Context<'a, QuorumPeerEvent>;

/// An event from a ZooKeeper server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum QuorumPeerEvent {
    /// The server recovered its history from disk.
    Recovered {
        /// The snapshot that was loaded (`ZERO` for none).
        snapshot: Zxid,
        /// The zxid and digest of each transaction replayed over the snapshot, in order.
        replayed: Arc<[(Zxid, u64)]>,
        last_zxid: Zxid,
        tree_digest: u64,
        accepted_epoch: Epoch,
        current_epoch: Epoch,
    },
    /// A log file has no header, so the server will not start (ZOOKEEPER-2332).
    EmptyLogRefused { file: Arc<str> },
    /// The server failed to start, for the given reason.
    StartupFailed(String),
    /// The server started in standalone mode.
    StandaloneStarted,

    /// A round of leader election started.
    LookingForLeader { round: u64 },
    /// The server voted for this candidate, which has this last zxid and current epoch.
    VoteChanged { leader: ServerId, zxid: Zxid, epoch: Epoch, round: u64 },
    /// A quorum voted for `leader`.
    Elected { leader: ServerId, round: u64 },

    /// `acceptedEpoch` is on disk, so the server will not follow a leader with an older epoch.
    AcceptedEpochPersisted { epoch: Epoch },
    /// `currentEpoch` is on disk.
    CurrentEpochPersisted { epoch: Epoch },
    /// An epoch file was renamed into place, but its directory was not synced.
    EpochRenameLeftUnsynced { epoch: Epoch },
    /// A follower wrote `currentEpoch` before the leader's transactions were on its disk.
    EpochEnteredEarly { epoch: Epoch },
    /// A follower saved the state from its leader in a snapshot that it will not sync.
    SnapshotLeftUnsynced { zxid: Zxid },
    /// The server announced that it accepts this epoch: a follower to its leader, or a leader to
    /// its followers.
    EpochPromised { epoch: Epoch },
    /// A quorum accepted this leader's epoch, and the leader started to synchronise followers.
    DiscoveryCompleted { epoch: Epoch, last_zxid: Zxid },
    /// The leader started to synchronise a follower.
    FollowerSyncStarted {
        follower: ServerId,
        /// `DIFF`, `TRUNC` or `SNAP`.
        mode: &'static str,
        follower_last_zxid: Zxid,
        leader_last_zxid: Zxid,
    },
    /// The follower acknowledged NEWLEADER. It has the leader's history, to the extent that its
    /// version guarantees this.
    NewLeaderAcked { leader: ServerId, epoch: Epoch },
    /// A quorum acknowledged NEWLEADER. The leader's history up to `last_zxid` is committed, and
    /// the leader now serves clients.
    LeaderEstablished { epoch: Epoch, last_zxid: Zxid },
    /// The follower received UPTODATE and now serves clients.
    FollowerServing { leader: ServerId, epoch: Epoch },
    /// The server stopped leading or following, for the given reason.
    RoleLost(Phrase),
    /// The leader dropped this follower, for the given reason.
    FollowerLost { follower: ServerId, reason: Phrase },
    /// The leader proposed a transaction.
    Proposed(Arc<TxnLogEntry>),
    /// A transaction was written to the log file (in the page cache), which now ends at this
    /// offset.
    Logged { zxid: Zxid, digest: u64, file: Arc<str>, end_offset: u64 },
    /// The log is synced up to this transaction, according to the disk.
    Synced { last_zxid: Zxid },
    /// The server acknowledged a transaction. A leader also acknowledges its own proposals.
    Acknowledged { zxid: Zxid },
    /// A quorum acknowledged this transaction.
    Committed { zxid: Zxid },
    /// A committed transaction was applied to the tree, which now has this digest.
    Applied { record: Arc<TxnLogEntry>, tree_digest: u64, ephemerals_removed: u32 },
    /// The log was truncated after this transaction.
    Truncated { last_kept: Zxid },
    /// The server replaced its tree with the leader's.
    SnapshotInstalled { leader: ServerId, zxid: Zxid, tree_digest: u64 },
    /// The snapshot started at this zxid is complete.
    SnapshotTaken { zxid: Zxid, file: Arc<str> },
    /// A disk operation failed, with this error if it is known.
    DiskFailed(Phrase, Option<DiskError>),

    /// The leader opened a session.
    SessionCreated { session: SessionId, timeout_ms: u64 },
    /// A session was active, on the leader or on a follower.
    SessionTouched { session: SessionId },
    /// The leader allowed a client to resume its session on `server`.
    SessionRevalidated { session: SessionId, server: ServerId },
    /// The leader rejected a write from `server` because the session has moved to another server.
    MovedSessionRejected { session: SessionId, server: ServerId },
    /// The leader expired a session that had been idle for `idle_ms` on the leader's clock.
    SessionExpired { session: SessionId, idle_ms: u64, timeout_ms: u64 },
    /// The server rejected a client whose session has expired.
    ExpiredSessionRejected { session: SessionId },
    /// The server closed a client connection, for the given reason.
    ClientRefused(&'static str),
    /// A server or client sent a message that could not be decoded.
    MalformedMessage(&'static str),
}

impl Event for QuorumPeerEvent {
    fn component(&self) -> Component {
        match self {
            Self::LookingForLeader { .. } | Self::VoteChanged { .. } | Self::Elected { .. } => {
                Component::LeaderElection
            }
            Self::Applied { .. }
            | Self::SnapshotTaken { .. }
            | Self::StandaloneStarted { .. }
            | Self::SessionCreated { .. }
            | Self::SessionTouched { .. }
            | Self::SessionRevalidated { .. }
            | Self::MovedSessionRejected { .. }
            | Self::SessionExpired { .. }
            | Self::ExpiredSessionRejected { .. }
            | Self::ClientRefused { .. } => Component::ZooKeeperServer,
            _ => Component::QuorumPeer,
        }
    }

    fn level(&self) -> Level {
        use QuorumPeerEvent::*;
        match self {
            StartupFailed(_)
            | LeaderEstablished { .. }
            | DiskFailed(..)
            | SessionExpired { .. } => Level::Notice,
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

    fn coverage_point(&self) -> Option<&'static str> {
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
            FollowerLost { .. } => "follower-lost",
            MovedSessionRejected { .. } => "moved-session-rejected",
            ExpiredSessionRejected { .. } => "expired-session-rejected",
            _ => return None,
        })
    }
}

impl QuorumPeerEvent {
    /// Describes the event as a phrase that follows the node name. Debug events are not translated.
    pub fn message(&self) -> Message {
        use QuorumPeerEvent::*;
        match self {
            Recovered { snapshot, replayed, last_zxid, .. } => {
                let count = replayed.len();
                verbatim!(
                    "recovers up to {last_zxid}: snapshot {snapshot} plus {count} from the \
                     transaction log"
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
                verbatim!("writes epoch {epoch} without syncing the directory")
            }
            EpochEnteredEarly { epoch } => {
                verbatim!("enters epoch {epoch} before the leader's history is on disk")
            }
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
            DiskFailed(operation, Some(error)) => {
                message!("zk-disk-error", "fails while {@operation}: {error}", error = error.text())
            }
            DiskFailed(operation, None) => {
                message!("zk-disk-failed", "has a disk error while {@operation}")
            }
            SessionCreated { session, timeout_ms } => {
                verbatim!("opens session {session} with a timeout of {timeout_ms} ms")
            }
            SessionTouched { session } => verbatim!("renews session {session}"),
            SessionRevalidated { session, server } => {
                verbatim!("revalidates session {session} on server {server}")
            }
            MovedSessionRejected { session, server } => {
                verbatim!(
                    "rejects a write from session {session}, which has moved away from server \
                     {server}"
                )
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
            ClientRefused(why) => message!("zk-client-rejected", "rejects a client: {why}"),
            MalformedMessage(what) => verbatim!("closes a connection: cannot read {what}"),
        }
    }
}

impl fmt::Display for QuorumPeerEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.message().fmt(f)
    }
}
