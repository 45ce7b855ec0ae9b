//! Why something could not proceed, or came about: a chain of conditions, each of which explains
//! the one before it. Every condition was read from the state of the cluster.

mod wording;

use std::time::Duration;

use locales::Phrase;
use serde::Serialize;

use crate::origin::Origin;
use crate::quorum::QuorumKind;
use crate::time::{Period, seconds};

/// How often the conditions are sampled.
pub const SAMPLE_INTERVAL: Duration = Duration::from_millis(500);

/// A part of an incident in which the same chain held, or a moment at which one did.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Phase {
    /// The first and the last time at which the chain was seen. It is sampled twice a second.
    #[serde(flatten)]
    pub period: Period,
    /// Whether the chain is about the totals of a run, and has no time of its own.
    pub is_of_whole_run: bool,
    /// The conditions, from the one that the client met to its cause.
    pub chain: Vec<Condition>,
}

/// Something that keeps a write, a fetch, a group or a quorum from proceeding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Condition {
    /// The coordinator of a group cannot be used, or cannot store the group's state.
    NoGroupCoordinator {
        /// The group id.
        group: String,
    },
    /// The same for a transactional producer.
    NoTransactionCoordinator {
        /// The transactional id.
        id: String,
    },
    /// A client's request is in flight to a broker that cannot respond.
    AwaitsResponse {
        /// The id of the client.
        client: String,
        /// The broker, which no longer leads the partition.
        broker: AbsentNode,
    },
    /// The client has not given up on its request yet.
    RequestNotTimedOut {
        /// `request.timeout.ms`
        setting: NamedSetting,
    },
    /// A topic does not exist.
    NoTopic {
        /// The name of the topic.
        topic: String,
    },
    /// An internal topic cannot be created.
    TooFewBrokers {
        /// The number of registered brokers.
        live: usize,
        /// The topic's replication factor.
        setting: NamedSetting,
    },
    /// The controller has left a partition without a leader.
    NoLeader {
        /// The partition: `orders-0`.
        partition: String,
    },
    /// The stored leader cannot do its work.
    LeaderAbsent {
        /// The partition.
        partition: String,
        /// The leader.
        leader: AbsentNode,
    },
    /// The stored leader has not taken that role.
    NotLeading {
        /// The partition.
        partition: String,
        /// The leader.
        leader: String,
    },
    /// An in-sync follower lacks records of the leader, and cannot fetch them.
    FollowerAbsent {
        /// The partition.
        partition: String,
        /// The follower.
        follower: AbsentNode,
    },
    /// The leader has not removed that follower from the ISR yet.
    LagTolerated {
        /// `replica.lag.time.max.ms`
        setting: NamedSetting,
    },
    /// The leader's ISR is too small.
    UnderMinIsr {
        /// The partition.
        partition: String,
        /// The size of the ISR.
        in_sync: usize,
        /// The minimum.
        setting: NamedSetting,
    },
    /// A partition has fewer replicas than its minimum ISR.
    TooFewReplicas {
        /// The number of replicas.
        replicas: usize,
        /// The replication factor of an internal topic.
        setting: Option<NamedSetting>,
    },
    /// No replica that can be elected cleanly is left.
    NoInSyncReplica {
        /// Those replicas, apart from the leader.
        nodes: Vec<AbsentNode>,
        /// The other replicas, which only an unclean election could choose.
        out_of_sync: Vec<String>,
    },
    /// A partition's last in-sync replica belongs to an id that no broker has.
    UnknownBrokerId {
        /// That id.
        id: i32,
        /// The brokers that have changed their id since the start, each with its new id.
        renumbered: Vec<(String, i32)>,
    },
    /// Replicas, voters or servers cannot do their work.
    Absent {
        /// Those nodes.
        nodes: Vec<AbsentNode>,
    },
    /// A broker, a group member or a lock holder sends no heartbeats, and still has its session.
    SessionAlive {
        /// The name of the node.
        node: String,
        /// The session timeout.
        setting: NamedSetting,
    },
    /// In ZooKeeper mode, no broker acts as the controller.
    NoController {
        /// The broker that the `/controller` znode names, if any.
        controller: Option<AbsentNode>,
    },
    /// The voters that are up and connected are no quorum.
    NoQuorum {
        /// ZooKeeper or KRaft.
        quorum: QuorumKind,
        /// The size of the largest connected set.
        connected: usize,
        /// The number of configured voters.
        voters: usize,
    },
    /// Enough voters are up and connected, but they follow no leader.
    NoQuorumLeader {
        /// ZooKeeper or KRaft.
        quorum: QuorumKind,
    },
    /// A ZooKeeper client can use none of the servers in its connect string.
    NoServer {
        /// The id of the client.
        client: String,
    },
    /// A setting that brings about the preceding condition.
    Configured {
        /// That setting.
        setting: NamedSetting,
    },
    /// A client's metadata names a former leader.
    OutdatedLeader {
        /// The id of the client.
        client: String,
        /// The partition.
        partition: String,
        /// That broker.
        leader: String,
    },
    /// A replaced leader still acts as the leader.
    UnawareOfSuccessor {
        /// The name of the node.
        node: String,
    },
    /// A client can use none of the brokers from which it could request metadata.
    NoKnownBroker {
        /// The id of the client.
        client: String,
        /// Whether those are its `bootstrap.servers`.
        is_bootstrapping: bool,
    },
    /// Connections to an address fail, although no server there is down or partitioned.
    CannotConnect {
        /// The name of the node.
        node: String,
        /// The host and port.
        address: String,
        /// What the last attempt ended with.
        error: String,
    },
    /// A client's requests end with an error that a retry does not fix.
    Rejected {
        /// The id of the client.
        client: String,
        /// The name of the error.
        error: String,
    },
    /// A process has exited by itself.
    Exited {
        /// The name of the node.
        node: String,
        /// Its error.
        error: String,
    },
    /// A node's own data has filled its disk.
    DiskFull {
        /// The name of the node.
        node: String,
    },
    /// The platform has killed the previous process of a node.
    Killed {
        /// The name of the node.
        node: String,
        /// Why it did.
        by: PlatformKill,
    },
    /// A broker recovers its logs after an unclean shutdown.
    RecoveringLogs {
        /// The name of the node.
        node: String,
    },
    /// The controller does not register a broker.
    RegistrationFailed {
        /// The name of the node.
        node: String,
        /// The name of the error.
        error: String,
    },
    /// A transaction keeps `read_committed` consumers from later records.
    OpenTransaction {
        /// The transactional id.
        id: String,
        /// The partition.
        partition: String,
        /// Its producer, if that cannot end the transaction.
        producer: Option<AbsentNode>,
    },
    /// A consumer fetches from a follower that is absent, or lacks committed records (KIP-392).
    ReadsFromFollower {
        /// The id of the client.
        client: String,
        /// The partition.
        partition: String,
        /// That broker.
        follower: String,
    },
    /// A consumer's application is processing records, and does not poll.
    Processing {
        /// The id of the client.
        client: String,
        /// The time that it needs for each record.
        #[serde(serialize_with = "seconds")]
        time_per_record: Duration,
    },
    /// A host's network card has a long queue.
    SaturatedNetwork {
        /// The name of the node.
        node: String,
    },
    /// An in-sync follower waits after a failed fetch.
    FollowerBacksOff {
        /// The partition.
        partition: String,
        /// The follower.
        follower: String,
        /// `replica.fetch.backoff.ms`
        setting: NamedSetting,
    },
    /// Before Kafka 2.7, a leader holds a partition's lock while it writes the ISR to ZooKeeper.
    AwaitsIsrWrite {
        /// The partition.
        partition: String,
        /// The leader.
        leader: String,
    },
    /// The controller has not yet looked for partitions that need an unclean election.
    AwaitsUncleanElection {
        /// `unclean.leader.election.interval.ms`
        setting: NamedSetting,
    },
    /// A ZooKeeper client waits before its next connection attempt.
    PausesBeforeConnecting {
        /// The id of the client.
        client: String,
    },
    /// A follower cannot append the leader's next records, because their checksum is wrong.
    CorruptRecords {
        /// The partition.
        partition: String,
        /// The follower.
        follower: String,
    },
    /// An in-sync follower is running and reachable, but does not have the latest records yet.
    FollowerLags {
        /// The partition.
        partition: String,
        /// The follower.
        follower: String,
    },
    /// A producer gives up on its records.
    RecordsExpire {
        /// The id of the client.
        client: String,
        /// `delivery.timeout.ms`
        setting: NamedSetting,
    },
    /// A member without a committed offset has started at the end of a partition.
    StartedAtEnd {
        /// The id of the client.
        client: String,
        /// The partition.
        partition: String,
        /// `auto.offset.reset`
        setting: NamedSetting,
    },
    /// A group's offsets were deleted by a request, or together with their topic.
    OffsetsDeleted {
        /// The group id.
        group: String,
    },
    /// A replication quota delays a follower.
    Throttled {
        /// The partition.
        partition: String,
        /// The follower.
        follower: String,
    },
    /// No member of a group is running.
    NoMember {
        /// The group id.
        group: String,
    },
    /// The coordinator counts a member that cannot do its work.
    MemberAbsent {
        /// The group id.
        group: String,
        /// That member.
        member: AbsentNode,
    },
    /// The coordinator counts a member id that its client has given up.
    FormerMember {
        /// The group id.
        group: String,
        /// The id of the client.
        client: String,
    },
    /// A group waits for a new assignment.
    Rebalancing {
        /// The group id.
        group: String,
    },
    /// A member learns of a rebalance from the response to its next heartbeat.
    AwaitsHeartbeat {
        /// The id of the client.
        client: String,
        /// The heartbeat interval.
        setting: NamedSetting,
    },
    /// A member has left its group, because it did not poll in time.
    PollTimedOut {
        /// The id of the client.
        client: String,
        /// `max.poll.interval.ms`
        setting: NamedSetting,
    },
    /// Voters still follow a leader that cannot do its work.
    LeaderNotTimedOut {
        /// That leader.
        leader: AbsentNode,
        /// The time for which they wait for it.
        setting: NamedSetting,
    },
    /// ZooKeeper servers do not have their new leader's history yet.
    Synchronizing {
        /// Those servers.
        nodes: Vec<String>,
        /// `initLimit`
        setting: NamedSetting,
    },
    /// The controllers are electing a leader.
    Electing {
        /// `controller.quorum.election.timeout.ms`
        setting: NamedSetting,
    },
    /// No candidate can win an election.
    ElectionBlocked {
        /// Why none can.
        reason: Phrase,
    },
    /// Nodes disagree about who votes.
    VoterListsDiffer {
        /// The nodes with a list of their own.
        nodes: Vec<String>,
    },
    /// ZooKeeper servers are in no ensemble.
    Standalone {
        /// Those servers.
        nodes: Vec<String>,
    },
    /// A rolling restart's health check does not pass.
    RollWaits {
        /// The id of the step.
        step: String,
        /// What it is waiting for.
        status: String,
    },
    /// A session has expired while its process existed.
    SessionExpired {
        /// The name of the node.
        node: String,
        /// The session timeout.
        setting: NamedSetting,
    },
    /// A client whose session has expired has not noticed that.
    ReliesOnLock {
        /// The id of the client.
        client: String,
        /// When it gives up its lock.
        setting: NamedSetting,
    },
    /// A leader lacks acknowledged records.
    LeaderLacksRecords {
        /// The partition.
        partition: String,
        /// The leader.
        leader: String,
        /// The first of those records.
        first_offset: i64,
        /// The last of them.
        last_offset: i64,
    },
    /// Records were acknowledged before the followers had them.
    Unreplicated {
        /// `acks`
        setting: NamedSetting,
    },
    /// A replica outside the ISR has become the leader.
    ElectedUncleanly {
        /// `unclean.leader.election.enable`, if it allowed that.
        setting: Option<NamedSetting>,
    },
    /// A replica that has lost records from its disk has become the leader.
    DiskLostRecords {
        /// Whether the disk was replaced. Otherwise it lost what was not flushed.
        is_replaced: bool,
        /// Whether no other replica was in sync when the records were acknowledged.
        was_only_copy: bool,
    },
    /// No replica has some acknowledged records.
    NoCopyLeft {
        /// The name of the topic.
        topic: String,
    },
    /// Retention has deleted records before their time, by a wrong clock.
    DeletedEarly {
        /// The name of the topic.
        topic: String,
    },
    /// A consumer's position is below the start of the log.
    RecordsDeleted {
        /// The id of the client.
        client: String,
        /// The partition.
        partition: String,
        /// The limit of retention, if there is only one.
        setting: Option<NamedSetting>,
    },
    /// The coordinator has deleted a group's offsets.
    OffsetsExpired {
        /// The group id.
        group: String,
        /// `offsets.retention.minutes`
        setting: NamedSetting,
    },
    /// A group has resumed at offsets that were behind what it had read.
    ResumedFromCommit {
        /// The group id.
        group: String,
    },
    /// A producer has sent batches again that a broker had stored.
    Resent {
        /// The id of the client.
        client: String,
    },
    /// A pipeline has processed records again whose output was stored.
    Reprocessed {
        /// The id of the client.
        client: String,
        /// Whether it commits its output and its offsets together.
        is_transactional: bool,
    },
}

/// Why Docker, Kubernetes or a rolling restart has killed a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum PlatformKill {
    /// It did not respond to its liveness probe.
    LivenessProbe,
    /// It did not stop within its grace period.
    GracePeriod,
}

/// A node that cannot do its work.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct AbsentNode {
    /// The name of the node.
    pub node: String,
    /// Why it cannot.
    pub state: Absence,
}

/// Why a node cannot do its work.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Absence {
    /// Its process is not running.
    Down,
    /// Its process is frozen.
    Paused,
    /// Its process does not serve yet.
    Starting,
    /// It is a broker without a registration.
    Unregistered,
    /// The disk with its log is stalled.
    StalledDisk,
    /// A network partition separates it from this node, or from all of `ZooKeeper`.
    CutOffFrom(String),
    /// It has a new address, and this node still uses the old one.
    MovedFor(String),
    /// It is a broker in a controlled shutdown.
    Stopping,
    /// It is a follower that is still copying older records.
    CatchingUp,
}

/// A setting that a condition depends on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct NamedSetting {
    /// The name of the setting.
    pub name: &'static str,
    /// Its value at that time.
    pub value: String,
    /// Where a broker's value was set; `None` for a default, and for a client's or topic's value.
    pub origin: Option<Origin>,
}

impl Phase {
    /// A phase with a chain that is not empty.
    pub fn new(period: Period, chain: Vec<Condition>) -> Self {
        assert!(!chain.is_empty(), "a phase has a condition");
        Self { period, is_of_whole_run: false, chain }
    }

    /// A chain about the totals of a run.
    pub fn of_whole_run(chain: Vec<Condition>) -> Self {
        let period = Period { from: Duration::ZERO, to: None };
        Self { is_of_whole_run: true, ..Self::new(period, chain) }
    }

    /// The time that the phase's samples stand for, in a run that ends at `end`.
    pub fn observed_time(&self, end: Duration) -> Duration {
        self.period.length(end) + SAMPLE_INTERVAL
    }

    /// Whether the chain ends at a fault or a setting, so that no question is left.
    pub fn has_root(&self) -> bool {
        use Condition::*;
        match &self.chain[self.chain.len() - 1] {
            // Otherwise the question is why the leader was not replaced.
            LeaderAbsent { leader, .. } => {
                leader.has_fault() && !matches!(leader.state, Absence::Down | Absence::Paused)
            }
            Absent { nodes } => nodes.iter().all(AbsentNode::has_fault),
            NoInSyncReplica { nodes, out_of_sync } => {
                out_of_sync.is_empty() && nodes.iter().all(AbsentNode::has_fault)
            }
            // The servers' own errors tell whether these timeouts expired.
            UnderMinIsr { .. }
            | RecordsExpire { .. }
            | Synchronizing { .. }
            | Electing { .. }
            | SessionExpired { .. } => false,
            TooFewReplicas { .. }
            | UnknownBrokerId { .. }
            | DiskFull { .. }
            | Killed { .. }
            | RecoveringLogs { .. }
            | RollWaits { .. }
            | Processing { .. }
            | SaturatedNetwork { .. }
            | Throttled { .. }
            | OffsetsDeleted { .. }
            | CorruptRecords { .. }
            | PausesBeforeConnecting { .. }
            | VoterListsDiffer { .. }
            | Standalone { .. }
            | DiskLostRecords { .. }
            | NoCopyLeft { .. }
            | DeletedEarly { .. }
            | Reprocessed { is_transactional: false, .. } => true,
            other => other.setting().is_some(),
        }
    }
}

impl AbsentNode {
    fn has_fault(&self) -> bool {
        use Absence::*;
        !matches!(self.state, Starting | Unregistered | Stopping | CatchingUp)
    }
}

impl Condition {
    /// The setting that the condition depends on.
    pub fn setting(&self) -> Option<&NamedSetting> {
        match self {
            Self::RequestNotTimedOut { setting }
            | Self::TooFewBrokers { setting, .. }
            | Self::LagTolerated { setting }
            | Self::UnderMinIsr { setting, .. }
            | Self::SessionAlive { setting, .. }
            | Self::Configured { setting }
            | Self::FollowerBacksOff { setting, .. }
            | Self::AwaitsHeartbeat { setting, .. }
            | Self::PollTimedOut { setting, .. }
            | Self::LeaderNotTimedOut { setting, .. }
            | Self::Synchronizing { setting, .. }
            | Self::Electing { setting }
            | Self::RecordsExpire { setting, .. }
            | Self::StartedAtEnd { setting, .. }
            | Self::AwaitsUncleanElection { setting }
            | Self::SessionExpired { setting, .. }
            | Self::ReliesOnLock { setting, .. }
            | Self::Unreplicated { setting }
            | Self::OffsetsExpired { setting, .. } => Some(setting),
            Self::TooFewReplicas { setting, .. }
            | Self::ElectedUncleanly { setting }
            | Self::RecordsDeleted { setting, .. } => setting.as_ref(),
            _ => None,
        }
    }

    /// The nodes that the condition states to be unable to work.
    pub fn absent_nodes(&self) -> &[AbsentNode] {
        match self {
            Self::Absent { nodes } | Self::NoInSyncReplica { nodes, .. } => nodes,
            Self::AwaitsResponse { broker: node, .. }
            | Self::LeaderAbsent { leader: node, .. }
            | Self::FollowerAbsent { follower: node, .. }
            | Self::MemberAbsent { member: node, .. }
            | Self::LeaderNotTimedOut { leader: node, .. }
            | Self::OpenTransaction { producer: Some(node), .. }
            | Self::NoController { controller: Some(node) } => std::slice::from_ref(node),
            _ => &[],
        }
    }

    /// The partition that the condition is about, if any.
    pub fn partition(&self) -> Option<&str> {
        match self {
            Self::NoLeader { partition }
            | Self::LeaderAbsent { partition, .. }
            | Self::NotLeading { partition, .. }
            | Self::FollowerAbsent { partition, .. }
            | Self::UnderMinIsr { partition, .. }
            | Self::OutdatedLeader { partition, .. }
            | Self::OpenTransaction { partition, .. }
            | Self::ReadsFromFollower { partition, .. }
            | Self::FollowerBacksOff { partition, .. }
            | Self::Throttled { partition, .. }
            | Self::FollowerLags { partition, .. }
            | Self::StartedAtEnd { partition, .. }
            | Self::CorruptRecords { partition, .. }
            | Self::AwaitsIsrWrite { partition, .. }
            | Self::LeaderLacksRecords { partition, .. }
            | Self::RecordsDeleted { partition, .. } => Some(partition),
            _ => None,
        }
    }
}
