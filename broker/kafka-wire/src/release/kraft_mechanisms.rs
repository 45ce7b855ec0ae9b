//! Version-dependent KRaft behaviour that a scenario can override individually. Each mechanism is
//! an enum, and each variant documents the versions that use it.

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
    pub recovery_io_error: RecoveryIoError,
    pub reregistration: Reregistration,
}

/// Whether a voter runs a pre-vote round before it starts an election.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PreVote {
    /// Up to 3.9: a voter without a leader bumps its epoch repeatedly. When it rejoins after a
    /// network partition, it forces an election.
    Off,
    /// Since 4.0 (KIP-996): a voter bumps its epoch only if a majority would vote for it. While it
    /// has no known leader, it also sends fetch requests to discover one (KAFKA-17030).
    On,
}

/// When controllers and brokers learn that metadata records are committed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CommitPropagation {
    /// Up to 4.0: with the response to a fetch that has records or has waited for 500 ms.
    WithNextData,
    /// Since 4.1 (KIP-1166): immediately. A fetch request includes the replica's high watermark,
    /// and is delayed only if that matches the leader's.
    Immediate,
}

/// Which replicas may lead a partition that has lost its last in-sync replica. The first controller
/// of a cluster writes this into the log (`eligible.leader.replicas.version`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EligibleLeaderReplicas {
    /// Up to 4.0, and in upgraded clusters: only that replica, even if it has lost records.
    Off,
    /// In new clusters since 4.1 (KIP-966): any replica that left the ISR when it shrank below
    /// `min.insync.replicas`, unless that replica has since had an unclean shutdown.
    On,
}

/// When the controller fences unresponsive brokers and runs preferred and unclean leader elections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ControllerTasks {
    /// Up to 3.9: the controller fences a broker when its session expires. It runs elections one
    /// interval after the first partition needs one.
    OnDemand,
    /// Since 4.0 (`PeriodicTaskControlManager`): at fixed intervals after the controller becomes
    /// active. It checks sessions eight times per `broker.session.timeout.ms`.
    Periodic,
}

/// What ends the session of a broker that has shut down. The restarted broker cannot register until
/// then.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum BrokerSessionEnd {
    /// Up to 3.9: being fenced, which is the last step of a controlled shutdown.
    Fencing,
    /// Since 4.0 (KAFKA-19047, KAFKA-19130): only the timeout, or a new active controller.
    Timeout,
}

/// Whether the controller tracks the log directory of each replica. A broker with a new disk cannot
/// lead a partition until it has assigned its replica to that disk (`AssignReplicasToDirs`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DirectoryAssignment {
    /// Up to 3.6: the controller does not track log directories.
    Off,
    /// From 3.7 (KIP-858) to 4.2: the assignment is written as if there were no eligible leader
    /// replicas, which erases them.
    ErasesElr,
    /// Since 4.3 (pull request 20716): the assignment preserves the eligible leader replicas.
    KeepsElr,
}

/// Which replicas must be in sync before a reassignment removes the old ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ReassignmentCompletion {
    /// Up to 4.2 (KAFKA-15665): all replicas in the target assignment.
    AllReplicas,
    /// Since 4.3 (KAFKA-19975): only the added replicas, unless the replication factor decreases.
    AddedReplicas,
}

/// The effect of an I/O error while a node recovers its metadata log (`LogLoader.recoverLog`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RecoveryIoError {
    /// Up to 3.9: the node exits and keeps its log.
    Exits,
    /// Since 4.0 (KAFKA-14482): the node treats the log as corrupt and deletes it.
    DeletesLog,
}

/// What happens to a broker's partitions if its new process registers before the old one is fenced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reregistration {
    /// Up to 3.9: without ELR, the broker stays in its ISRs and remains the leader.
    KeepsIsrs,
    /// Since 4.0 (KAFKA-18106): the broker leaves its ISRs, as if it had been fenced.
    LeavesIsrs,
}
