//! The impact of a run on the service as a whole, whether or not a client noticed it. Everything
//! here was observed. Times are simulated time since the start of the run, in seconds in JSON.

use std::time::Duration;

use serde::Serialize;

use crate::time::{Period, optional_seconds, seconds};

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
}

/// Exits of one node with the same error, which no step asked for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct NodeFailure {
    /// The name of the server or client.
    pub node: String,
    /// The time of the first exit.
    #[serde(serialize_with = "seconds")]
    pub at: Duration,
    /// Whether a server was observed to exit before it had started to serve.
    pub is_startup: bool,
    /// The error of the first exit.
    pub error: String,
    /// The number of such exits.
    pub count: u64,
}

impl NodeFailure {
    /// Whether `error` is this failure's error, apart from words with numbers, such as session ids.
    pub fn has_error(&self, error: &str) -> bool {
        words_without_numbers(&self.error).eq(words_without_numbers(error))
    }
}

fn words_without_numbers(text: &str) -> impl Iterator<Item = &str> {
    text.split(' ').filter(|word| !word.contains(|letter: char| letter.is_ascii_digit()))
}

/// A period in which a group member had read records, and missed at least one automatic commit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct CommitOutage {
    /// The group id.
    pub group: String,
    /// The id of the consumer.
    pub member: String,
    /// From the time by which the commit was due, until a commit succeeded or the member rejoined.
    #[serde(flatten)]
    pub period: Period,
    /// The member's `auto.commit.interval.ms`.
    #[serde(serialize_with = "seconds")]
    pub interval: Duration,
    /// Whether an entry of `outage` allows it.
    #[serde(skip)]
    pub is_expected: bool,
}

impl CommitOutage {
    /// The name of the operation in `outage`: `commit(c1)`.
    pub fn operation(&self) -> String {
        format!("commit({})", self.member)
    }
}

/// A step whose admin tool reported an error, or a rolling restart that gave up.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FailedOperation {
    /// The id of the step.
    pub step: String,
    /// The step's action: `create topic payments`.
    pub action: String,
    /// From the start of the tool until its exit; open if it was still waiting at the end. For a
    /// rolling restart, the moment at which it gave up.
    #[serde(flatten)]
    pub period: Period,
    /// The tool's error; `None` if it was still waiting at the end.
    pub error: Option<String>,
}

/// A period of at least 15 seconds in which a running node was not a full member of the cluster, or
/// in which an operation did not finish. It is accurate to half a second.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Stall {
    /// What was stalled.
    pub kind: StallKind,
    /// The name of the node or topic, or the id of the step. It is empty for a migration.
    pub name: String,
    /// The partition of a [`StallKind::Replica`].
    pub partition: Option<String>,
    /// When it was stalled.
    #[serde(flatten)]
    pub period: Period,
}

/// The types of [`Stall`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum StallKind {
    /// While its quorum had a leader, a ZooKeeper server was not serving, or a controller lacked
    /// records that had been committed half a second earlier.
    QuorumMember,
    /// A broker had not started to serve. The period continues across an immediate restart.
    Startup,
    /// A broker that had started was fenced, or not registered.
    Broker,
    /// A broker was shutting down.
    Shutdown,
    /// A registered broker was not in the ISR of a partition. Such a period starts only while the
    /// partition has a leader.
    Replica,
    /// A topic had a reassignment in progress.
    Reassignment,
    /// A topic was marked for deletion.
    Deletion,
    /// A rolling restart was waiting for a health check to pass.
    Roll,
    /// The KRaft quorum had a leader, but dual write had not begun. Such a period never starts
    /// during a rolling restart.
    Migration,
    /// During dual write, ZooKeeper was more than a second behind the metadata log.
    DualWrite,
}

impl StallKind {
    /// Whether [`Stall::name`] is the name of a node.
    pub fn is_node(self) -> bool {
        matches!(
            self,
            Self::QuorumMember | Self::Startup | Self::Broker | Self::Shutdown | Self::Replica
        )
    }
}

/// A ZooKeeper session or KRaft broker session that expired while its process existed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ExpiredSession {
    /// The broker or client that owned the session.
    pub node: String,
    /// When ZooKeeper or the active controller expired it.
    #[serde(serialize_with = "seconds")]
    pub at: Duration,
}

/// A ZooKeeper lock that passed from one client to another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct LockHandover {
    /// The path of the lock.
    pub path: String,
    /// The former holder.
    pub holder: String,
    /// The new holder.
    pub successor: String,
    /// From the last step that affected the former holder, or its release if that was earlier,
    /// until the new holder acquired the lock.
    #[serde(flatten)]
    pub period: Period,
    /// When the former holder gave up the lock or exited; `None` if it never did. If this is after
    /// the period, both clients believed that they held the lock until then.
    #[serde(serialize_with = "optional_seconds")]
    pub released_at: Option<Duration>,
}

impl LockHandover {
    /// Whether the former holder still relied on the lock after its successor had acquired it.
    pub fn has_two_holders(&self) -> bool {
        self.released_at.is_none_or(|at| Some(at) > self.period.to)
    }
}

/// How many more failures the cluster could have taken at its worst moment.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Margin {
    /// The fewest connected voters beyond a quorum; `None` if there were too few, if they did not
    /// form one working quorum in the end, or if groups and weights define the quorum.
    pub voters: Option<usize>,
    /// The fewest running in-sync replicas beyond `min.insync.replicas` in any partition,
    /// sampled twice a second; `None` if there were too few, or no such partition.
    pub in_sync_replicas: Option<usize>,
}
