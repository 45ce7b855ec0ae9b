//! What a replica of the metadata log reports to checks and timelines ([`RaftEvent`]), and to the
//! server in which it runs ([`RaftOutput`]).

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use kafka_wire::id::{BrokerId, LeaderEpoch, Offset, Uuid};
use locales::{Message, message, verbatim};
use machine::{Context, Duration, Event, Level};
use serde::Serialize;

use super::batch::{Batch, OffsetAndEpoch};
use super::quorum_state_store::ElectionState;
use super::voter_set::ReplicaKey;

pub type RaftContext<'a> = Context<'a, RaftEvent>;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LeaderAndEpoch {
    pub leader: Option<BrokerId>,
    pub epoch: LeaderEpoch,
}

/// Responses, and the calls of `RaftClient.Listener`.
#[derive(Debug)]
pub enum RaftOutput {
    /// The storage is formatted and was read.
    Initialized,
    /// The frame has its length prefix. Without a frame, the connection is to be closed.
    Response {
        request: u64,
        frame: Option<Bytes>,
    },
    Commit(Batch),
    /// These records replace the state of the listener.
    LoadSnapshot {
        id: OffsetAndEpoch,
        records: Vec<Bytes>,
    },
    /// A new leader learns of its election only after all commits of earlier epochs.
    LeaderChange(LeaderAndEpoch),
    /// The listener is to create a snapshot of what was committed so far.
    SnapshotDue(OffsetAndEpoch),
    ShutdownComplete,
    /// The process must exit.
    FatalFault(String),
}

/// The states of a replica. `quorum_state.rs` has their transitions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum RaftRole {
    Unattached,
    Prospective,
    Candidate,
    Leader,
    Follower,
    Resigned,
}

/// Each is emitted when the disk has done what comes before it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum RaftEvent {
    /// The files were read after a start.
    Recovered(Box<RecoveredReplica>),
    /// The state or the vote has changed.
    Transitioned {
        role: RaftRole,
        election: Box<ElectionState>,
        is_voter: bool,
    },
    PreVoteGranted {
        candidate: BrokerId,
        epoch: LeaderEpoch,
    },
    VoteGranted {
        candidate: BrokerId,
        epoch: LeaderEpoch,
    },
    /// The leader is about to resign because no majority fetches.
    CheckQuorumFailed,
    /// The wall clock was set back, so the timer expires only after this time; `None` when it runs
    /// again.
    TimerStalled(Option<Duration>),
    AppendedAsLeader {
        batch: Box<Batch>,
        crc: u32,
    },
    AppendedAsFollower {
        end: OffsetAndEpoch,
        crc: u32,
    },
    /// The whole log is on the disk.
    Flushed,
    Truncated {
        end: OffsetAndEpoch,
    },
    HighWatermarkMoved(Offset),
    /// The replica uses other voters. `appended_at`: the offset at which it, the leader, wrote
    /// them.
    VotersChanged {
        voters: Box<[ReplicaKey]>,
        appended_at: Option<Offset>,
    },
    /// The leader tells the operator that a voter was added or removed.
    VoterChangeAcknowledged,
    /// An operator makes this controller the only voter.
    ForcedStandalone,
    SnapshotCreated(OffsetAndEpoch),
    /// The leader's snapshot has replaced the log.
    SnapshotFetched(OffsetAndEpoch),
    /// The listener begins again with this snapshot.
    SnapshotLoaded(OffsetAndEpoch),
    /// The listener builds on the image that it has made of the records below `end`: it writes a
    /// snapshot, activates its controller, or starts its broker.
    ImageUsed {
        end: Offset,
        checksum: u32,
    },
    LogStartMoved(Offset),
    /// The controller at this address belongs to another cluster.
    InconsistentClusterId(Arc<str>),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct RecoveredReplica {
    pub directory_id: Uuid,
    pub election: ElectionState,
    pub log_end: OffsetAndEpoch,
    pub snapshots: Vec<OffsetAndEpoch>,
}

impl Event for RaftEvent {
    fn level(&self) -> Level {
        match self {
            Self::Transitioned { role: RaftRole::Leader, .. }
            | Self::CheckQuorumFailed
            | Self::VotersChanged { appended_at: Some(_), .. }
            | Self::ForcedStandalone
            | Self::InconsistentClusterId(_) => Level::Notice,
            Self::Transitioned { is_voter: true, .. }
            | Self::TimerStalled(_)
            | Self::Truncated { .. }
            | Self::SnapshotFetched(_) => Level::Info,
            _ => Level::Debug,
        }
    }

    fn coverage_mark(&self) -> Option<&'static str> {
        Some(match self {
            Self::VoteGranted { .. } => "vote-granted",
            Self::SnapshotCreated(_) => "metadata-snapshot-taken",
            Self::CheckQuorumFailed => "check-quorum-failed",
            Self::Truncated { .. } => "metadata-truncated",
            Self::SnapshotFetched(_) => "metadata-snapshot-fetched",
            _ => return None,
        })
    }
}

impl RaftEvent {
    /// What happened, as a predicate whose subject is the node. Debug events are not translated.
    pub fn message(&self) -> Message {
        match self {
            Self::Recovered(replica) => verbatim!("has the metadata up to {}", replica.log_end),
            Self::Transitioned { role, election, .. } => {
                let epoch = election.epoch;
                match (role, election.leader, election.voted) {
                    (RaftRole::Leader, ..) => message!(
                        "raft-leader",
                        "becomes the leader of the metadata quorum in epoch {epoch}"
                    ),
                    (RaftRole::Resigned, ..) => {
                        message!("raft-resigned", "resigns as quorum leader in epoch {epoch}")
                    }
                    (RaftRole::Candidate, ..) => {
                        message!("raft-candidate", "becomes a candidate in epoch {epoch}")
                    }
                    (RaftRole::Prospective, ..) => {
                        message!("raft-prospective", "requests pre-votes in epoch {epoch}")
                    }
                    (RaftRole::Follower, Some(id), _) => {
                        message!("raft-follower", "follows controller {id} in epoch {epoch}")
                    }
                    (_, _, Some(voted)) => message!(
                        "raft-voted",
                        "votes for controller {id} in epoch {epoch}",
                        id = voted.id
                    ),
                    _ => message!("raft-unattached", "has no quorum leader in epoch {epoch}"),
                }
            }
            Self::PreVoteGranted { candidate, epoch } => {
                verbatim!("grants controller {candidate} a pre-vote in epoch {epoch}")
            }
            Self::VoteGranted { candidate, epoch } => {
                verbatim!("grants controller {candidate} its vote in epoch {epoch}")
            }
            Self::CheckQuorumFailed => message!(
                "raft-check-quorum-failed",
                "receives no fetches from a majority of the voters"
            ),
            Self::TimerStalled(Some(time)) => {
                message!(
                    "raft-timer-stalled",
                    "cannot detect a lost quorum for {time}: its clock was set back"
                )
            }
            Self::TimerStalled(None) => {
                message!("raft-timer-resumed", "has normal quorum timeouts again")
            }
            Self::AppendedAsLeader { batch, .. } => {
                verbatim!("appends metadata up to {}", batch.end())
            }
            Self::AppendedAsFollower { end, .. } => verbatim!("copies metadata up to {end}"),
            Self::Flushed => verbatim!("has flushed its metadata log"),
            Self::Truncated { end: OffsetAndEpoch { offset, epoch } } => message!(
                "raft-truncated",
                "truncates its metadata log to offset {offset} (epoch {epoch})"
            ),
            Self::HighWatermarkMoved(offset) => verbatim!("commits metadata up to offset {offset}"),
            Self::VotersChanged { voters, appended_at } => {
                let ids: Vec<_> = voters.iter().map(|voter| voter.id.0).collect();
                let ids = format!("{ids:?}");
                match appended_at {
                    Some(_) => message!("raft-voters-changed", "changes the voters to {ids}"),
                    None => verbatim!("knows the voters {ids}"),
                }
            }
            Self::VoterChangeAcknowledged => verbatim!("acknowledges the change of the voters"),
            Self::ForcedStandalone => {
                message!("raft-forced-standalone", "is forced to be the only voter")
            }
            Self::SnapshotCreated(id) => verbatim!("writes a metadata snapshot at {id}"),
            Self::SnapshotFetched(OffsetAndEpoch { offset, epoch }) => message!(
                "raft-snapshot-fetched",
                "fetches the metadata snapshot at offset {offset} (epoch {epoch})"
            ),
            Self::SnapshotLoaded(id) => verbatim!("loads the metadata snapshot at {id}"),
            Self::ImageUsed { end, .. } => verbatim!("uses its metadata as of offset {end}"),
            Self::LogStartMoved(offset) => verbatim!("deletes metadata below offset {offset}"),
            Self::InconsistentClusterId(address) => {
                message!(
                    "raft-inconsistent-cluster-id",
                    "is rejected by {address}: INCONSISTENT_CLUSTER_ID"
                )
            }
        }
    }
}

impl fmt::Display for RaftEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.message().fmt(f)
    }
}
