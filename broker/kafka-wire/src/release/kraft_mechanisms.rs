//! Differences between versions of KRaft that a scenario can choose one by one: an enum for each
//! mechanism, with the versions of each variant.

use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct KRaftMechanisms {
    pub pre_vote: PreVote,
    pub commit_propagation: CommitPropagation,
    pub eligible_leader_replicas: EligibleLeaderReplicas,
    pub controller_tasks: ControllerTasks,
    pub broker_session_end: BrokerSessionEnd,
    pub directory_assignment: DirectoryAssignment,
    pub reassignment_completion: ReassignmentCompletion,
}

/// Whether a voter asks the others before it begins an election.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PreVote {
    /// Up to 3.9: a voter without a leader raises its epoch again and again. When it returns from a
    /// network partition, it forces an election.
    Off,
    /// Since 4.0 (KIP-996): it raises its epoch only if a majority would vote for it. While it
    /// knows no leader, it also looks for one with fetches (KAFKA-17030).
    On,
}

/// When controllers and brokers learn that metadata records are committed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CommitPropagation {
    /// Up to 4.0: with the response to a fetch that has records or has waited for 500 ms.
    WithNextData,
    /// Since 4.1 (KIP-1166): at once. A fetch contains the high watermark that the replica knows,
    /// and waits only if that is the leader's.
    Immediate,
}

/// Which replicas may lead a partition that has lost its last in-sync replica. The first controller
/// of a cluster writes this into the log (`eligible.leader.replicas.version`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EligibleLeaderReplicas {
    /// Up to 4.0, and in upgraded clusters: only that replica, even if it has lost records.
    Off,
    /// In new clusters since 4.1 (KIP-966): all that left an ISR which became smaller than
    /// `min.insync.replicas`, except those that have had an unclean shutdown since.
    On,
}

/// When the controller fences silent brokers, and holds preferred and unclean elections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ControllerTasks {
    /// Up to 3.9: it fences a broker at the end of its session. It holds elections one interval
    /// after the first partition has come to need one.
    OnDemand,
    /// Since 4.0 (`PeriodicTaskControlManager`): at fixed intervals from its activation. It looks
    /// at sessions eight times per `broker.session.timeout.ms`.
    Periodic,
}

/// What ends the session of a broker that has shut down. Its next process cannot register before.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum BrokerSessionEnd {
    /// Up to 3.9: being fenced, which is the last step of a controlled shutdown.
    Fencing,
    /// Since 4.0 (KAFKA-19047, KAFKA-19130): only the timeout, or a new active controller.
    Timeout,
}

/// Whether the controller knows on which disk a replica is. A broker with a new disk cannot lead a
/// partition before it has assigned its replica to that disk (`AssignReplicasToDirs`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DirectoryAssignment {
    /// Up to 3.6: it does not know.
    Off,
    /// From 3.7 (KIP-858) to 4.2: the assignment is written as if there were no eligible leader
    /// replicas, which erases them.
    ErasesElr,
    /// Since 4.3 (pull request 20716): it leaves them alone.
    KeepsElr,
}

/// Which replicas must be in sync before a reassignment removes the old ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ReassignmentCompletion {
    /// Up to 4.2 (KAFKA-15665): all that it leaves.
    AllReplicas,
    /// Since 4.3 (KAFKA-19975): only those that it adds, unless the partition gets fewer replicas.
    AddedReplicas,
}
