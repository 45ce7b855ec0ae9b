//! The periods in which a quorum had no leader, and the state of its voters.

use std::time::Duration;

use serde::Serialize;

use crate::time::{Period, seconds};

/// The system that keeps Kafka's metadata on a majority of its voters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum QuorumKind {
    /// A ZooKeeper ensemble.
    ZooKeeper,
    /// The KRaft controllers.
    KRaft,
}

impl QuorumKind {
    /// The plural noun for the voters: `ZooKeeper servers`.
    pub fn voters(self) -> &'static str {
        match self {
            Self::ZooKeeper => "ZooKeeper servers",
            Self::KRaft => "controllers",
        }
    }
}

/// A period in which no leader was followed by a quorum, so that nothing could be committed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct QuorumOutage {
    /// ZooKeeper or KRaft.
    pub kind: QuorumKind,
    /// When the quorum had no leader.
    #[serde(flatten)]
    pub period: Period,
    /// The state of the voters at the worst moment of the period.
    #[serde(flatten)]
    pub voters: VoterCounts,
    /// The time of that moment.
    #[serde(serialize_with = "seconds")]
    pub worst_at: Duration,
    /// Whether the quorum held the metadata of a Kafka cluster.
    pub serves_kafka: bool,
    /// The longest part of the period in which the state of the voters did not change.
    pub longest_phase: QuorumPhase,
}

/// A part of a [`QuorumOutage`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct QuorumPhase {
    /// When the voters were in this state.
    #[serde(flatten)]
    pub period: Period,
    /// The state of the voters.
    #[serde(flatten)]
    pub voters: VoterCounts,
}

/// How many voters could take part in a quorum at one moment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct VoterCounts {
    /// The nodes that are voters.
    pub nodes: Vec<String>,
    /// The running servers or controllers that have no vote, such as observers.
    pub non_voters: Vec<String>,
    /// The number of configured voters, including those that no node provides.
    pub configured: usize,
    /// The size of a quorum; `None` if ZooKeeper's groups and weights decide instead.
    pub needed: Option<usize>,
    /// The voters that were running, and not paused, restarting or blocked by a stalled disk.
    pub up: usize,
    /// The size of the largest set of those voters that one of them could reach, itself included.
    pub connected: usize,
    /// Whether any such set was a quorum.
    pub could_elect: bool,
    /// The running nodes that are not among `nodes`, but are voters according to their own lists.
    pub other_voters: Vec<String>,
    /// Whether those nodes were a majority of such a list.
    pub has_other_majority: bool,
}

impl VoterCounts {
    /// Whether enough voters of any node's list were up to elect a leader.
    pub fn has_majority(&self) -> bool {
        self.could_elect || self.has_other_majority
    }
}
