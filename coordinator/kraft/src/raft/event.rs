//! The events that a metadata log replica emits for invariants and timelines ([`RaftEvent`]), and
//! its outputs to the host server ([`RaftOutput`]).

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

/// Responses and `RaftClient.Listener` callbacks.
#[derive(Debug)]
pub enum RaftOutput {
    /// The storage is formatted and has been loaded.
    Initialized,
    /// A response frame, including its length prefix. If there is no frame, the server must close
    /// the connection.
    Response {
        request: u64,
        frame: Option<Bytes>,
    },
    Commit(Batch),
    /// These records replace the listener's state.
    LoadSnapshot {
        id: OffsetAndEpoch,
        records: Vec<Bytes>,
    },
    /// The leader or epoch changed. A new leader is notified of its election only after all commits
    /// from earlier epochs.
    LeaderChange(LeaderAndEpoch),
    /// The listener should create a snapshot of the state committed so far.
    SnapshotDue(OffsetAndEpoch),
    ShutdownComplete,
    /// The process must exit.
    FatalFault(String),
}

/// The states of a replica. The transitions are in `quorum_state.rs`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum RaftRole {
    Unattached,
    Prospective,
    Candidate,
    Leader,
    Follower,
    Resigned,
}

/// Raft events. Each is emitted only after the preceding disk operations have completed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum RaftEvent {
    /// The replica recovered its state from disk at startup.
    Recovered(Box<RecoveredReplica>),
    /// Log recovery failed, and the replica deleted its segments.
    RecoveryDeletedLog,
    /// The replica's state or vote changed.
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
    /// The leader is about to resign because a majority of voters has stopped fetching.
    CheckQuorumFailed,
    /// The wall clock moved backwards, so the timer will not expire for this long. `None` means
    /// that the timer has resumed.
    TimerStalled(Option<Duration>),
    AppendedAsLeader {
        batch: Box<Batch>,
        crc: u32,
    },
    AppendedAsFollower {
        end: OffsetAndEpoch,
        crc: u32,
    },
    /// The whole log has been flushed to disk.
    Flushed,
    Truncated {
        end: OffsetAndEpoch,
    },
    HighWatermarkMoved(Offset),
    /// The replica's voter set changed. On the leader that wrote the change, `appended_at` is its
    /// offset.
    VotersChanged {
        voters: Box<[ReplicaKey]>,
        appended_at: Option<Offset>,
    },
    /// The replica stored a new voter set at this offset, but continues to use the previous one.
    VotersSkipped(Offset),
    /// The leader acknowledged a request to add or remove a voter.
    VoterChangeAcknowledged,
    /// An operator forced this controller to be the only voter.
    ForcedStandalone,
    SnapshotCreated(OffsetAndEpoch),
    /// The replica replaced its log with the leader's snapshot.
    SnapshotFetched(OffsetAndEpoch),
    /// The listener reset its state to this snapshot.
    SnapshotLoaded(OffsetAndEpoch),
    /// The listener used the image built from the records below `end` to write a snapshot, activate
    /// its controller or start its broker.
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
            | Self::RecoveryDeletedLog
            | Self::VotersSkipped(_)
            | Self::InconsistentClusterId(_) => Level::Notice,
            Self::Transitioned { is_voter: true, .. }
            | Self::TimerStalled(_)
            | Self::Truncated { .. }
            | Self::SnapshotFetched(_) => Level::Info,
            _ => Level::Debug,
        }
    }

    fn coverage_point(&self) -> Option<&'static str> {
        Some(match self {
            Self::VoteGranted { .. } => "vote-granted",
            Self::SnapshotCreated(_) => "metadata-snapshot-taken",
            Self::CheckQuorumFailed => "check-quorum-failed",
            Self::Truncated { .. } => "metadata-truncated",
            Self::SnapshotFetched(_) => "metadata-snapshot-fetched",
            Self::VoterChangeAcknowledged => "voter-change-acknowledged",
            _ => return None,
        })
    }
}

impl RaftEvent {
    /// Describes the event as a phrase that follows the node name. Debug events are not translated.
    pub fn message(&self) -> Message {
        match self {
            Self::Recovered(replica) => verbatim!("recovers metadata up to {}", replica.log_end),
            Self::RecoveryDeletedLog => message!(
                "raft-recovery-deleted-log",
                "deletes its metadata log after an error in log recovery"
            ),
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
                "no longer receives fetches from a majority of the voters"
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
            Self::AppendedAsFollower { end, .. } => verbatim!("replicates metadata up to {end}"),
            Self::Flushed => verbatim!("flushes its metadata log"),
            Self::Truncated { end: OffsetAndEpoch { offset, epoch } } => message!(
                "raft-truncated",
                "truncates its metadata log to offset {offset} (epoch {epoch})"
            ),
            Self::HighWatermarkMoved(offset) => verbatim!("commits metadata up to offset {offset}"),
            Self::VotersChanged { voters, appended_at } => {
                let ids: Vec<_> = voters.iter().map(|voter| voter.id.0).collect();
                let ids = format!("{ids:?}");
                match appended_at {
                    Some(_) => message!("raft-voters-changed", "changes the voter set to {ids}"),
                    None => verbatim!("learns that the voters are {ids}"),
                }
            }
            Self::VotersSkipped(offset) => {
                message!("raft-voters-skipped", "ignores the new voter set at offset {offset}")
            }
            Self::VoterChangeAcknowledged => verbatim!("acknowledges the voter change"),
            Self::ForcedStandalone => {
                message!("raft-forced-standalone", "is forcibly reconfigured as the only voter")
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
