//! Known issues: real Kafka and ZooKeeper behaviours that violate an invariant even though the
//! simulation is faithful. Reports identify each issue by name, and `[expect]` can allow it by
//! name. `invariants::known` recognises the issues in a run, and `docs/reference/known-issues.md`
//! is generated from this file.

use std::fmt;

use kafka_wire::release::KafkaRelease;
use report::style::first_names;
use serde::{Deserialize, Serialize};
use zookeeper::release::ZooKeeperRelease;

/// The description of a known issue, as shown in reports and documentation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KnownIssueDescription {
    /// The name of the issue, such as `hanging-transaction`.
    pub name: &'static str,
    pub what_happens: &'static str,
    /// The affected releases, modes and clients, in prose.
    pub affects: &'static str,
    /// The cause counts only if a node ran one of these releases.
    pub releases: Releases,
    /// The ticket, the KIP or the Java method.
    pub source: &'static str,
    pub workaround: &'static str,
    pub evidence: Evidence,
}

/// The simulated releases that have a known issue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Releases {
    All,
    /// The names of the affected releases.
    Kafka(&'static [&'static str]),
    /// The names of the affected releases.
    ZooKeeper(&'static [&'static str]),
}

const WITH_ELR: Releases = Releases::Kafka(&["4.1", "4.2", "4.3", "4.4"]);
const SINCE_3_9: Releases = Releases::Kafka(&["3.9", "4.0", "4.1", "4.2", "4.3", "4.4"]);
const WITH_ZOOKEEPER: Releases = Releases::Kafka(&["2.3", "2.5", "2.8", "3.9"]);

impl Releases {
    pub fn include_any(self, kafka: &[&KafkaRelease], zookeeper: &[&ZooKeeperRelease]) -> bool {
        match self {
            Self::All => true,
            Self::Kafka(names) => kafka.iter().any(|release| names.contains(&release.name())),
            Self::ZooKeeper(names) => {
                zookeeper.iter().any(|release| names.contains(&release.name()))
            }
        }
    }
}

/// The result of running the scenario `tests/corpus/real/known/NAME.toml` on real Kafka. A test
/// compares this value with the recordings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Evidence {
    /// Reproduced on these releases.
    Seen(&'static [&'static str]),
    /// Reproduced on these releases with Kafka's own tools. `confirm` cannot run the
    /// scenario, so there is no recording.
    SeenWithTools(&'static [&'static str]),
    /// Reproduced on these Kafka releases by `tests/apache/known-issues/NAME.toml`, which needs the
    /// Apache engine.
    SeenOnKafkaJars(&'static [&'static str]),
    /// Reproduced in the same way on this ZooKeeper release.
    SeenOnZooKeeperJars(&'static str),
    /// No scenario reproduces the issue on real Kafka, for the given reason.
    NotReproducible(&'static str),
}

impl Evidence {
    /// The real Kafka releases on which the issue was reproduced.
    pub fn seen_on(self) -> &'static [&'static str] {
        match self {
            Self::Seen(releases)
            | Self::SeenWithTools(releases)
            | Self::SeenOnKafkaJars(releases) => releases,
            Self::SeenOnZooKeeperJars(_) | Self::NotReproducible(_) => &[],
        }
    }
}

impl fmt::Display for Evidence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Seen(releases) => {
                write!(f, "reproduced on real Kafka {}", first_names(releases, releases.len()))
            }
            Self::SeenWithTools(releases) => {
                let releases = first_names(releases, releases.len());
                write!(f, "reproduced on real Kafka {releases} with Kafka's tools")
            }
            Self::SeenOnKafkaJars(releases) => {
                let releases = first_names(releases, releases.len());
                write!(f, "reproduced on Kafka {releases} with the Apache engine")
            }
            Self::SeenOnZooKeeperJars(release) => {
                write!(f, "reproduced on ZooKeeper {release} with the Apache engine")
            }
            Self::NotReproducible(why) => {
                write!(
                    f,
                    "inferred from the source code; not reproduced on real Kafka because {why}"
                )
            }
        }
    }
}

macro_rules! known_issues {
    ($($variant:ident { $($field:ident: $value:expr,)+ })+) => {
        /// A design limitation or bug in a real release that violates an invariant.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        pub enum KnownIssue {
            $($variant,)+
        }

        impl KnownIssue {
            pub const ALL: &[Self] = &[$(Self::$variant,)+];

            pub fn description(self) -> &'static KnownIssueDescription {
                match self {
                    $(Self::$variant => &KnownIssueDescription { $($field: $value,)+ },)+
                }
            }
        }
    };
}

impl KnownIssue {
    pub fn name(self) -> &'static str {
        self.description().name
    }

    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|issue| issue.name() == name)
    }
}

known_issues! {
    // -- eligible leader replicas

    EligibleWithoutLog {
        name: "eligible-without-log",
        what_happens: "A reassignment leaves fewer in-sync replicas than min.insync.replicas, so \
            the removed replica becomes an eligible leader replica. Its broker deletes the log. If \
            a later reassignment adds that broker back, the empty replica can be elected leader, \
            and all records in the partition are lost.",
        affects: "Kafka 4.1 and later, with eligible leader replicas",
        releases: WITH_ELR,
        source: "PartitionChangeBuilder.maybePopulateTargetElr",
        workaround: "Before reassigning a partition to fewer replicas than min.insync.replicas, \
             lower that setting. On 4.3 and later, also reassign only while the remaining \
             replicas are in sync.",
        evidence: Evidence::Seen(&["4.1.2", "4.4.0"]),
    }
    RemovedReplicaBlocksElection {
        name: "removed-replica-blocks-election",
        what_happens: "A reassignment leaves fewer in-sync replicas than min.insync.replicas, so \
            the removed replica becomes an eligible leader replica. That replica cannot be \
            elected, but while it is listed, the controller does not elect the last known leader \
            either. After an unclean shutdown of the remaining replicas, the partition has no \
            leader. The same follows if the last known leader is itself the removed replica.",
        affects: "Kafka 4.1 and later, with eligible leader replicas",
        releases: WITH_ELR,
        source: "PartitionChangeBuilder.maybePopulateTargetElr and canElectLastKnownLeader",
        workaround: "Keep min.insync.replicas at or below the number of replicas that stay in sync \
            after a reassignment. An unclean election restores a leader, but may lose records.",
        evidence: Evidence::Seen(&["4.4.0"]),
    }
    MinIsrChangeErasesElr {
        name: "min-isr-change-erases-elr",
        what_happens: "Changing min.insync.replicas clears the eligible leader replicas and the \
            last known leader, even for a partition that has no leader. When the partition's \
            replicas recover, none of them is elected.",
        affects: "Kafka 4.0 and later, with eligible leader replicas",
        releases: Releases::Kafka(&["4.0", "4.1", "4.2", "4.3", "4.4"]),
        source: "ReplicationControlManager.removeTopicElrs, TopicDelta.maybeClearElr",
        workaround: "Change min.insync.replicas only while all partitions have a leader. An \
            unclean election restores a leader, but may lose records.",
        evidence: Evidence::Seen(&["4.1.2", "4.4.0"]),
    }
    ElrEnabledWhileLeaderless {
        name: "elr-enabled-while-leaderless",
        what_happens: "A partition that is offline at the moment when the eligible leader \
             replicas feature is enabled has no last known leader. If its last in-sync replica \
             returns from an unclean shutdown, the controller removes it from the ISR and has no \
             candidate left.",
        affects: "Kafka 4.1 and later, while eligible leader replicas are being enabled",
        releases: WITH_ELR,
        source: "PartitionChangeBuilder.maybeUpdateLastKnownLeader",
        workaround: "Upgrade features only while all partitions have a leader. An unclean election \
            restores a leader, but may lose records.",
        evidence: Evidence::SeenWithTools(&["4.4.0"]),
    }

    MinIsrRaisedBehindLeader {
        name: "min-isr-raised-behind-leader",
        what_happens: "The controller applies a higher min.insync.replicas before the partition \
            leader learns of it. A follower that then leaves the ISR becomes an eligible leader \
            replica, while the leader continues to commit records without that follower.",
        affects: "Kafka 4.1 and later, with eligible leader replicas",
        releases: WITH_ELR,
        source: "PartitionChangeBuilder.maybePopulateTargetElr, Partition.maybeIncrementLeaderHW",
        workaround: "Raise min.insync.replicas only while all replicas are healthy and in sync.",
        evidence: Evidence::Seen(&["4.4.0"]),
    }

    // -- replaced disks

    ReplacedDiskErasesElr {
        name: "replaced-disk-erases-elr",
        what_happens: "A broker with a replaced disk assigns its replicas to the new log \
            directory, and the resulting metadata record clears the eligible leader replicas. If \
            that broker was the last leader, it is then elected with an empty log, even though \
            another replica has all the records.",
        affects: "Kafka 4.0 to 4.2, with eligible leader replicas",
        releases: Releases::Kafka(&["4.0", "4.1", "4.2"]),
        source: "ReplicationControlManager.handleAssignReplicasToDirs, pull request 20716",
        workaround: "Upgrade to Kafka 4.3 or later. On earlier versions, start a broker with a new \
            disk only when its partitions have at least min.insync.replicas replicas in sync.",
        evidence: Evidence::Seen(&["4.1.2", "4.2.2"]),
    }
    ReplacedDiskDelaysElection {
        name: "replaced-disk-delays-election",
        what_happens: "A broker with a replaced disk is not elected when it is unfenced, because \
            its replicas are still assigned to the old log directory. Assigning them to the new \
            directory does not trigger an election either. A partition with no other candidate \
            waits for the next periodic election.",
        affects: "Kafka 3.7 and later with KRaft",
        releases: SINCE_3_9,
        source: "ReplicationControlManager.handleAssignReplicasToDirs and LeaderAcceptor",
        workaround: "The wait ends after leader.imbalance.check.interval.seconds (five minutes by \
            default), or when any broker is unfenced. The records on the old disk remain lost.",
        evidence: Evidence::Seen(&["3.9.2", "4.4.0"]),
    }

    // -- the KRaft quorum and its controller

    ReassignmentKeepsOldList {
        name: "reassignment-keeps-old-list",
        what_happens: "If a reassignment replaces one in progress and removes no replicas \
             itself, it inherits the earlier reassignment's list of removing replicas. Likewise, \
             if it adds no replicas, it inherits the list of adding replicas. As a result, a \
             requested replica is removed. On 4.3 and later, the reassignment may also never \
             complete.",
        affects: "Kafka with KRaft",
        releases: SINCE_3_9,
        source: "ReplicationControlManager.changePartitionReassignment",
        workaround: "Cancel a reassignment before starting another one for the same partition.",
        evidence: Evidence::Seen(&["3.9.2", "4.4.0"]),
    }
    BrokerAheadOfQuorum {
        name: "broker-ahead-of-quorum",
        what_happens: "A broker learns an epoch from a controller that then fails, and the \
            remaining controllers elect a leader in a lower epoch. The broker ignores that leader, \
            receives no metadata, and is fenced.",
        affects: "Kafka with KRaft, especially 3.9, where an isolated voter keeps raising its epoch",
        releases: SINCE_3_9,
        source: "KafkaRaftClient.maybeHandleCommonResponse",
        workaround: "Bring the failed controller back. The broker recovers when the quorum reaches \
            the higher epoch.",
        evidence: Evidence::Seen(&["3.9.2"]),
    }
    UnregisteredBrokerLeads {
        name: "unregistered-broker-leads",
        what_happens: "A broker that restarts within its session leads its old partitions in their \
            old epochs while its registration is being rejected. If it has lost records, its \
            coordinators reuse offsets in the internal topics, whose replicas then diverge. They \
            can also repeat an old commit marker, which commits a later transaction.",
        affects: "Kafka 3.5 and later in KRaft mode",
        releases: SINCE_3_9,
        source: "BrokerServer.startup, TopicDelta.localChanges",
        workaround: "After a power loss, start a broker only once the controller has fenced it.",
        evidence: Evidence::SeenOnKafkaJars(&["3.9.2", "4.1.2", "4.4.0"]),
    }
    OldRegistrationReplacesNew {
        name: "old-registration-replaces-new",
        what_happens: "A broker restarts while its registration waits at a stalled controller. If \
            the controller then handles the old process's request just after the new one's, the \
            running broker has an outdated epoch. Its heartbeats are rejected, and it never \
            registers again.",
        affects: "Kafka in KRaft mode",
        releases: SINCE_3_9,
        source: "ClusterControlManager.registerBroker, which starts no session",
        workaround: "Restart the broker that logs STALE_BROKER_EPOCH.",
        evidence: Evidence::NotReproducible(
            "40 runs did not handle the two requests in that order"
        ),
    }
    RegistrationKeepsLeadership {
        name: "registration-keeps-leadership",
        what_happens: "A restarted broker that registers before its previous process is fenced \
            stays in its ISRs and keeps its leader epochs. This is usual when the whole cluster \
            restarts after a crash. If the broker has lost records, it reuses their offsets, and \
            the replicas diverge.",
        affects: "Kafka up to 3.9 in KRaft mode",
        releases: Releases::Kafka(&["3.9"]),
        source: "KAFKA-18106",
        workaround: "Upgrade to Kafka 4.0. On 3.9, start a broker that lost power only once the \
            controller has fenced it and other brokers lead its partitions.",
        evidence: Evidence::SeenOnKafkaJars(&["3.9.2"]),
    }
    MarkerSkipped {
        name: "marker-skipped",
        what_happens: "If a transaction ends while one of its partitions has no leader, the \
            coordinator treats that partition as deleted and sends it no marker. The records \
            block read_committed consumers, and then take on the outcome of the producer's next \
            transaction in that partition.",
        affects: "Kafka 4.3 and later",
        releases: Releases::Kafka(&["4.3", "4.4"]),
        source: "KAFKA-20734",
        workaround: "Kafka 4.2 is not affected. On later releases, search the brokers' logs for \
            `Couldn't find leader endpoint` after a partition has been offline.",
        evidence: Evidence::SeenOnKafkaJars(&["4.3.2", "4.4.0"]),
    }
    RecoveryDeletesLog {
        name: "recovery-deletes-log",
        what_happens: "A node that starts on a full or failing disk mistakes the I/O error for \
            corruption, and deletes the log that it is recovering. If a majority of the \
            controllers do so, the metadata since their last snapshot is lost. Real brokers lose \
            topic data in the same way, which the model does not.",
        affects: "Kafka 4.0 and later",
        releases: Releases::Kafka(&["4.0", "4.1", "4.2", "4.3", "4.4"]),
        source: "LogLoader.recoverLog",
        workaround: "Do not restart a node until its disk has free space and no errors.",
        evidence: Evidence::SeenOnKafkaJars(&["4.0.2", "4.3.0", "4.4.0"]),
    }
    TruncationHidesVoterChange {
        name: "truncation-hides-voter-change",
        what_happens: "After a replica truncates its metadata log, it ignores voter sets at the \
            truncated offsets. A controller can then be elected by a minority, and a broker may \
            not find the active controller. A contested first election is enough for the \
            latter.",
        affects: "Kafka 3.9 and later with a dynamic quorum",
        releases: SINCE_3_9,
        source: "KRaftControlRecordStateMachine.truncateNewEntries",
        workaround: "Change the voters only while all nodes follow the same quorum leader. Restart \
            an affected node before it writes its next metadata snapshot.",
        evidence: Evidence::SeenOnKafkaJars(&["3.9.2", "4.1.2", "4.4.0"]),
    }
    UnattachedBrokerCrashes {
        name: "unattached-broker-crashes",
        what_happens: "A node restarts with a stored quorum leader that is not in its voter set, \
            for example because its metadata log is still empty. It crashes if the first \
            controller that it reaches is that leader.",
        affects: "Kafka 3.9 and later with a dynamic quorum",
        releases: SINCE_3_9,
        source: "KafkaRaftClient.maybeHandleCommonResponse",
        workaround: "Start the node again while it can reach a follower, or restart the quorum \
            leader first.",
        evidence: Evidence::SeenOnKafkaJars(&["3.9.2", "4.1.2", "4.4.0"]),
    }
    RemovedVoterHasLongestLog {
        name: "removed-voter-has-longest-log",
        what_happens: "The leader of a quorum of two appends its own removal, and restarts before \
            the other voter has fetched it. It no longer stands for election, and refuses its vote \
            to the shorter log. The quorum never has a leader again.",
        affects: "Kafka 3.9 and later, with a dynamic quorum",
        releases: SINCE_3_9,
        source: "KIP-853, KafkaRaftClient.handleVoteRequest",
        workaround: "Remove a voter only while all voters are up, and add its replacement first.",
        evidence: Evidence::SeenOnKafkaJars(&["4.4.0"]),
    }
    RemovedLeaderStays {
        name: "removed-leader-stays",
        what_happens: "If the quorum leader's own removal commits after the request has timed \
            out, it keeps leading. Brokers look for its address only among the voters, so a \
            broker that reconnects stays fenced.",
        affects: "Kafka 3.9 and later with a dynamic quorum",
        releases: SINCE_3_9,
        source: "RemoveVoterHandler.highWatermarkUpdated, RaftControllerNodeProvider",
        workaround: "Stop the removed controller.",
        evidence: Evidence::SeenOnKafkaJars(&["4.0.0", "4.4.0"]),
    }
    OnlyVoterCommitsBeforeFlush {
        name: "only-voter-commits-before-flush",
        what_happens: "A KRaft leader advances its own end offset before it flushes the log. If \
            the leader is the only voter, this commits the records, and brokers can apply them. A \
            power loss before the flush completes loses metadata that brokers are already using.",
        affects: "Kafka with KRaft and a single voter",
        releases: SINCE_3_9,
        source: "KafkaRaftClient.flushLeaderLog",
        workaround: "Run three voters.",
        evidence: Evidence::SeenOnKafkaJars(&["4.4.0"]),
    }

    // -- the ZooKeeper-mode controller

    EpochReusedAfterPowerLoss {
        name: "epoch-reused-after-power-loss",
        what_happens: "A new controller keeps the leader epoch of a partition whose leader is \
            registered. If that leader lost the tail of its log in a power loss, it reuses those \
            offsets in the same epoch, while its followers keep different records at the same \
            offsets.",
        affects: "Kafka with ZooKeeper",
        releases: WITH_ZOOKEEPER,
        source: "PartitionStateMachine.initializePartitionState",
        workaround: "Use KRaft. With ZooKeeper, after all brokers have been down, wait until a \
            controller is elected before starting a broker that lost power.",
        evidence: Evidence::Seen(&["3.9.2"]),
    }
    FirstStateAbandoned {
        name: "first-state-abandoned",
        what_happens: "The controller abandons the initialisation of a new partition if the \
            partition's state znode already exists, as it does after a lost ZooKeeper response. No \
            broker is made leader of the partition.",
        affects: "Kafka with ZooKeeper",
        releases: WITH_ZOOKEEPER,
        source: "ZkPartitionStateMachine.initializeLeaderAndIsrForPartitions",
        workaround: "Use KRaft. With ZooKeeper, the next controller failover repairs the \
            partition.",
        evidence: Evidence::Seen(&["3.9.2"]),
    }
    RemovedReplicaStaysElectable {
        name: "removed-replica-stays-electable",
        what_happens: "A controller that completes a reassignment sends the leader its final \
            replicas before it removes the old ones from the ISR. If the controller fails in \
            between, the leader commits records without an ISR member, which the next controller \
            can elect. Records that were acknowledged with acks=all are then lost.",
        affects: "Kafka in ZooKeeper mode",
        releases: WITH_ZOOKEEPER,
        source: "KafkaController.onPartitionReassignment",
        workaround: "Do not restart the controller during a reassignment, or migrate to KRaft.",
        evidence: Evidence::SeenOnKafkaJars(&["3.9.2"]),
    }
    ReelectedLeaderTrustsOldOffsets {
        name: "reelected-leader-trusts-old-offsets",
        what_happens: "A leader that is replaced and elected again, without becoming a follower in \
            between, keeps its followers' old log end offsets. It commits records that they have \
            since truncated, so that an in-sync replica lacks them.",
        affects: "Kafka with ZooKeeper; not examined in KRaft mode",
        releases: WITH_ZOOKEEPER,
        source: "ReplicaManager.makeFollowers, Partition.makeLeader, Replica.resetReplicaState",
        workaround: "Restart a leader that has been cut off from the controller, before it can be \
            elected again.",
        evidence: Evidence::SeenOnKafkaJars(&["3.9.2"]),
    }
    CancellationRemovesLastReplica {
        name: "cancellation-removes-last-replica",
        what_happens: "Cancelling a reassignment deletes the new replicas, even if no other \
            replica is in sync. The partition then has no leader.",
        affects: "Kafka with ZooKeeper",
        releases: WITH_ZOOKEEPER,
        source: "KAFKA-14808",
        workaround: "Cancel or replace a reassignment only while one of the original replicas is \
            in sync.",
        evidence: Evidence::Seen(&["3.9.2"]),
    }
    ReassignmentNotResumed {
        name: "reassignment-not-resumed",
        what_happens: "When a broker starts, the controller resumes reassignments to that broker, \
            but not reassignments away from it. If a partition's first ISR is formed at that point \
            and contains all the new replicas, the reassignment never completes.",
        affects: "Kafka with ZooKeeper",
        releases: WITH_ZOOKEEPER,
        source: "KafkaController.onBrokerStartup",
        workaround: "Only reassign partitions that have had a leader. The next controller failover \
            completes the reassignment.",
        evidence: Evidence::Seen(&["3.9.2"]),
    }
    StrayLeader {
        name: "stray-leader",
        what_happens: "The controller sends StopReplica only to live brokers, and never retries \
            it. A leader that is unreachable while its partition is reassigned away still \
            considers itself the leader, and returns empty fetch responses to its consumers.",
        affects: "Kafka with ZooKeeper",
        releases: WITH_ZOOKEEPER,
        source: "KIP-550",
        workaround: "Restart any broker that missed a reassignment. Consumers find the new leader \
            after metadata.max.age.ms (five minutes by default).",
        evidence: Evidence::Seen(&["3.9.2"]),
    }
    IsrExpansionUnnoticed {
        name: "isr-expansion-unnoticed",
        what_happens: "A leader adds a follower to the ISR in ZooKeeper, and loses its session \
            before the response arrives. The leader continues to commit records without that \
            follower, which can now be elected.",
        affects: "Kafka 2.3 and 2.5",
        releases: Releases::Kafka(&["2.3", "2.5"]),
        source: "KIP-497, ReplicationUtils.updateLeaderAndIsr",
        workaround: "Upgrade to Kafka 2.7 or later, where a leader also waits for the replicas \
            that it has proposed for the ISR.",
        evidence: Evidence::Seen(&["2.5.0"]),
    }
    DelayedIsrExpansion {
        name: "delayed-isr-expansion",
        what_happens: "A leader's request to add a follower to the ISR is delayed until that \
            follower has lost records and re-registered. The controller accepts the request, so \
            the follower can be elected even though it lacks committed records.",
        affects: "Kafka 2.8 and 3.9 with ZooKeeper",
        releases: Releases::Kafka(&["2.8", "3.9"]),
        source: "KAFKA-14139, KafkaController.tryProcessAlterPartition",
        workaround: "Use KRaft, where the controller compares broker epochs (KIP-903).",
        evidence: Evidence::SeenOnKafkaJars(&["3.9.2"]),
    }
    FollowerThrottlesItself {
        name: "follower-throttles-itself",
        what_happens: "A follower resets its lag information in a new leader epoch. If it is over \
            its replication quota, it then stops fetching even though it is in the ISR, and writes \
            with acks=all wait for it.",
        affects: "Kafka 2.5 and later",
        releases: Releases::Kafka(&["2.5", "2.8", "3.9", "4.0", "4.1", "4.2", "4.3", "4.4"]),
        source: "AbstractFetcherThread.partitionFetchState, \
            RemoteLeaderEndPoint.shouldFollowerThrottle",
        workaround: "Choose a throttle far above the write rate, and remove it with \
             `kafka-reassign-partitions.sh --verify` as soon as the reassignment is complete.",
        evidence: Evidence::SeenWithTools(&["4.4.0"]),
    }
    RepeatedIsrWrite {
        name: "repeated-isr-write",
        what_happens: "The controller writes the ISR that a leader proposed, and ZooKeeper's \
             response is lost. The controller retries, mistakes its own first write for a \
             conflict, and rejects the proposal. The leader does not change that ISR again in \
             the same leader epoch, and the other brokers do not learn of the change.",
        affects: "Kafka 2.8 and 3.9 with ZooKeeper",
        releases: Releases::Kafka(&["2.8", "3.9"]),
        source: "KafkaController.tryProcessAlterPartition",
        workaround: "Use KRaft. With ZooKeeper, restart the leader: a new leader epoch repairs the \
            partition.",
        evidence: Evidence::Seen(&["3.9.2"]),
    }
    ConcurrentPartitionIncrease {
        name: "concurrent-partition-increase",
        what_happens: "A request to add partitions overwrites the topic's assignment, even if the \
            assignment changed after it was read. If two requests run concurrently, the later one \
            can remove or move the partitions that the earlier one added. By the source, the write \
            is not fenced by a migration either, whose copy then lacks the new partitions.",
        affects: "Kafka 2.3 to 3.9 with ZooKeeper",
        releases: WITH_ZOOKEEPER,
        source: "KafkaZkClient.setTopicAssignment",
        workaround: "Wait for one change to a topic's partitions to complete before starting the \
            next.",
        evidence: Evidence::Seen(&["3.9.2"]),
    }
    ConfigChangeUndone {
        name: "config-change-undone",
        what_happens: "To change one topic config, a broker reads all of the topic's configs from \
            its ZooKeeper server and writes them back. If that server is lagging, an earlier \
            change is reverted, even though both commands succeed.",
        affects: "Kafka with ZooKeeper",
        releases: WITH_ZOOKEEPER,
        source: "ZkAdminManager.incrementalAlterConfigs, KafkaZkClient.setOrCreateEntityConfigs",
        workaround: "Use KRaft. With ZooKeeper, describe the configs after any change that was \
            made while the ensemble was unhealthy.",
        evidence: Evidence::Seen(&["3.9.2"]),
    }

    // -- replicas

    MinIsrLoweredTooLate {
        name: "min-isr-lowered-too-late",
        what_happens: "Lowering min.insync.replicas does not advance the high watermark until \
             the next append. Produce requests that were waiting for a larger ISR keep waiting \
             until they time out.",
        affects: "Kafka 3.7 and later",
        releases: SINCE_3_9,
        source: "Partition.maybeIncrementLeaderHW, TopicConfigHandler.updateLogConfig",
        workaround: "Lower the producer's request.timeout.ms to shorten the wait.",
        evidence: Evidence::Seen(&["3.9.2", "4.0.2", "4.4.0"]),
    }
    HighWatermarkAwaitsLostFollower {
        name: "high-watermark-awaits-lost-follower",
        what_happens: "The high watermark also waits for a follower outside the ISR that has \
             recently caught up. If that follower fails, the leader re-evaluates the high \
             watermark only at the next append or ISR change. Pending produce requests wait \
             until they time out.",
        affects: "all releases",
        releases: Releases::All,
        source: "Partition.maybeIncrementLeaderHW and updateFollowerFetchState",
        workaround: "Lower the producer's request.timeout.ms to shorten the wait.",
        evidence: Evidence::Seen(&["4.4.0"]),
    }
    FollowerJoinsInOldEpoch {
        name: "follower-joins-in-old-epoch",
        what_happens: "A leader does not check the leader epoch in incremental fetches. A follower \
            that missed a new epoch continues to fetch, and is added to the ISR.",
        affects: "Kafka 2.3",
        releases: Releases::Kafka(&["2.3"]),
        source: "KAFKA-9338",
        workaround: "Upgrade to Kafka 2.5 or later.",
        evidence: Evidence::NotReproducible(
            "it was fixed in 2.5, the oldest release that the real-cluster tests can run"
        ),
    }
    EmptyEpochStallsFollower {
        name: "empty-epoch-stalls-follower",
        what_happens: "A former leader that appended no records keeps that empty epoch in its \
             leader epoch cache when it truncates its log. It then repeatedly requests the end \
             offset of that epoch, and replicates nothing.",
        affects: "Kafka 2.3 and 2.5",
        releases: Releases::Kafka(&["2.3", "2.5"]),
        source: "KAFKA-10706",
        workaround: "Upgrade to Kafka 2.6.1 or later.",
        evidence: Evidence::Seen(&["2.5.0"]),
    }
    NewerBrokerEpochRejected {
        name: "newer-broker-epoch-rejected",
        what_happens: "A broker rejects controller requests that carry a newer broker epoch than \
             it has seen for its own registration. The controller does not resend them, so the \
             broker does not learn which partitions it leads or follows, and misses the metadata \
             update.",
        affects: "Kafka 2.3 and 2.5",
        releases: Releases::Kafka(&["2.3", "2.5"]),
        source: "KAFKA-9839",
        workaround: "Upgrade to Kafka 2.5.1 or later. On earlier versions, restart the broker.",
        evidence: Evidence::Seen(&["2.5.0"]),
    }
    FollowerMissesTombstone {
        name: "follower-misses-tombstone",
        what_happens: "The log cleaner removes a tombstone after delete.retention.ms, even if a \
            follower has not replicated it. That follower keeps the deleted value, and serves it \
            when it becomes leader.",
        affects: "all releases",
        releases: Releases::All,
        source: "Cleaner.cleanSegments, and the documentation of delete.retention.ms",
        workaround: "Wipe the disk of any broker that was offline for longer than \
            delete.retention.ms (one day by default).",
        evidence: Evidence::Seen(&["4.4.0"]),
    }
    FollowerMissesMarker {
        name: "follower-misses-marker",
        what_happens: "The log cleaner removes a transaction marker after delete.retention.ms, \
             even if a follower has the transaction's records but not the marker. On that \
             follower, the records are committed or aborted together with the producer's next \
             transaction. When the follower becomes leader, read_committed consumers receive \
             aborted records or miss committed ones.",
        affects: "all releases",
        releases: Releases::All,
        source: "Cleaner.cleanInto",
        workaround: "Set delete.retention.ms higher than the longest broker downtime. Wipe the \
             disk of any broker that was offline for longer than that.",
        evidence: Evidence::SeenOnKafkaJars(&["4.4.0"]),
    }
    EpochStartCompacted {
        name: "epoch-start-compacted",
        what_happens: "A follower replicates a log in which compaction has removed the first \
            records of an epoch, so it records a later start offset for that epoch. When that \
            follower becomes leader, a former leader truncates too little, and keeps different \
            records at those offsets.",
        affects: "all releases",
        releases: Releases::All,
        source: "UnifiedLog.append, LeaderEpochFileCache.endOffsetFor",
        workaround: "Set min.compaction.lag.ms higher than the longest broker downtime.",
        evidence: Evidence::Seen(&["4.4.0"]),
    }

    // -- idempotent producers and transactions

    SnapshotHasOnlyLastBatch {
        name: "snapshot-has-only-last-batch",
        what_happens: "A producer state snapshot contains only the last batch of each producer. A \
            broker that has loaded a snapshot treats the retry of an earlier batch as out of \
            order. The producer bumps its epoch and writes those batches again.",
        affects: "all releases",
        releases: Releases::All,
        source: "KAFKA-12207, ProducerStateManager.writeSnapshot",
        workaround: "Set max.in.flight.requests.per.connection=1.",
        evidence: Evidence::Seen(&["3.9.2", "4.4.0"]),
    }
    ProducerForgottenInRestart {
        name: "producer-forgotten-in-restart",
        what_happens: "When a broker loads its producer state, it ignores a snapshot at the log \
            start offset. The broker loses the state of a producer whose records have all expired, \
            and appends a retry of one of the expired batches as a duplicate.",
        affects: "all releases",
        releases: Releases::All,
        source: "ProducerStateManager.truncateAndReload",
        workaround: "Use a retention time longer than delivery.timeout.ms.",
        evidence: Evidence::Seen(&["4.4.0"]),
    }
    ProducerForgottenWithRecords {
        name: "producer-forgotten-with-records",
        what_happens: "A broker drops a producer's state when retention deletes that producer's \
            last record. If the producer is still retrying that batch, the batch is appended \
            again.",
        affects: "Kafka 2.3",
        releases: Releases::Kafka(&["2.3"]),
        source: "KAFKA-7190",
        workaround: "Upgrade to Kafka 2.4 or later, or use a retention time longer than \
            delivery.timeout.ms.",
        evidence: Evidence::NotReproducible(
            "it was fixed before 2.5, the oldest release that the real-cluster tests can run"
        ),
    }
    FirstBatchOvertaken {
        name: "first-batch-overtaken",
        what_happens: "A leader accepts any sequence number from an unknown producer, so a later \
            batch can overtake earlier ones. The overtaken batches are rejected until they expire, \
            or are written after the later batches.",
        affects: "Kafka 2.5 and later",
        releases: Releases::Kafka(&["2.5", "2.8", "3.9", "4.0", "4.1", "4.2", "4.3", "4.4"]),
        source: "KAFKA-15591",
        workaround: "Set max.in.flight.requests.per.connection=1.",
        evidence: Evidence::Seen(&["4.4.0"]),
    }
    RetryOutlastsSequenceCache {
        name: "retry-outlasts-sequence-cache",
        what_happens: "A leader remembers a producer's last five batches. If a stored batch fails \
            twice while later ones succeed, the leader rejects its next retry as out of order. The \
            producer sends little else to that partition until the batch expires.",
        affects: "all releases",
        releases: Releases::All,
        source: "KAFKA-9199, TransactionManager.canRetry",
        workaround: "Set max.in.flight.requests.per.connection=1.",
        evidence: Evidence::SeenOnKafkaJars(&["4.4.0"]),
    }
    HangingTransaction {
        name: "hanging-transaction",
        what_happens: "Kafka does not fsync its logs, so a power loss can lose a transaction \
            marker or the coordinator's record of a transaction. Two coordinator failovers in \
            quick succession can have the same effect, because a new coordinator also loads \
            uncommitted records. The transaction then either stays open and blocks read_committed \
            consumers, or ends together with the producer's next transaction.",
        affects: "all releases",
        releases: Releases::All,
        source: "KIP-664, TransactionStateManager.loadTransactionMetadata",
        workaround: "Do not restart a transaction coordinator while one of its followers is \
             lagging, and make sure that replicas cannot all lose power at the same time. To \
             repair a hanging transaction, use `kafka-transactions.sh find-hanging` and `abort`.",
        evidence: Evidence::Seen(&["4.4.0"]),
    }
    ProducerEpochReused {
        name: "producer-epoch-reused",
        what_happens: "The tail of the transaction log is lost, and the coordinator reissues \
             producer epochs. A leader that still has a batch from such an epoch mistakes a new \
             batch with the same sequence numbers for a retry, and acknowledges the new batch \
             without appending it.",
        affects: "all releases",
        releases: Releases::All,
        source: "ProducerStateEntry.findDuplicateBatch",
        workaround: "Make sure that the replicas of __transaction_state cannot all lose power at \
             the same time.",
        evidence: Evidence::SeenOnKafkaJars(&["4.4.0"]),
    }
    LateEndOfTransaction {
        name: "late-end-of-transaction",
        what_happens: "An EndTxn request times out, and the producer retries it. The original \
             request then arrives late and ends the producer's next transaction. That \
             transaction can be partially committed, or committed even though the application \
             aborts it.",
        affects: "Kafka up to 3.9, and 4.x with older clients or without transaction.version=2",
        releases: Releases::All,
        source: "KAFKA-17754, KIP-890",
        workaround: "Use Kafka 4.0 or later with transaction.version=2, and clients of version 4.0 \
            or later.",
        evidence: Evidence::Seen(&["3.9.2"]),
    }

    // -- client connections

    SilentBrokersBlockMetadata {
        name: "silent-brokers-block-metadata",
        what_happens: "A client requests metadata from a broker to which it has, or is opening, a \
            connection. Unresponsive brokers, sometimes even one, can keep the client from trying \
            the others for minutes.",
        affects: "the Java client",
        releases: Releases::All,
        source: "NetworkClient.leastLoadedNode and isAnyNodeConnecting",
        workaround: "Restart the client. The issue does not occur if connections to the failed \
            brokers are refused.",
        evidence: Evidence::Seen(&["4.4.0"]),
    }
    NoConnectionTimeout {
        name: "no-connection-timeout",
        what_happens: "The client has no connection setup timeout. It waits for an unresponsive \
            broker until the operating system times out, which takes 127 s on Linux.",
        affects: "the Java client of Kafka 2.3 and 2.5",
        releases: Releases::All,
        source: "KIP-601",
        workaround: "Upgrade the client to Kafka 2.7 or later, which has \
            socket.connection.setup.timeout.ms.",
        evidence: Evidence::Seen(&["2.5.0"]),
    }
    NewPartitionsUnnoticed {
        name: "new-partitions-unnoticed",
        what_happens: "A consumer fetches metadata from a broker that does not know about the \
            topic's new partitions yet. The consumer does not refresh its metadata unless a \
            request fails, so it ignores the new partitions for up to five minutes. Static members \
            that restart get their old assignment, and leave new partitions unread until the next \
            rebalance.",
        affects: "the Java client",
        releases: Releases::All,
        source: "Metadata.timeToNextUpdate, KAFKA-13435",
        workaround: "Lower metadata.max.age.ms. For static members, trigger a rebalance.",
        evidence: Evidence::Seen(&["4.4.0"]),
    }
    AcksZeroMissesNewLeader {
        name: "acks-zero-misses-new-leader",
        what_happens: "A producer with acks=0 receives no responses, so it does not notice that \
            its leader has become unresponsive. It loses everything that it sends until the socket \
            buffer is full, and then waits for request.timeout.ms.",
        affects: "the Java client",
        releases: Releases::All,
        source: "the documentation of the acks producer config",
        workaround: "Use acks=1 or acks=all. A lower metadata.max.age.ms shortens the period of \
            loss.",
        evidence: Evidence::Seen(&["4.4.0"]),
    }
    JoinWaitsForDeadCoordinator {
        name: "join-waits-for-dead-coordinator",
        what_happens: "A consumer waits up to max.poll.interval.ms plus 5 s for a JoinGroup \
            response. If the coordinator fails during a rebalance without closing the connection, \
            the consumer reads nothing for that entire time.",
        affects: "the Java client",
        releases: Releases::All,
        source: "AbstractCoordinator.sendJoinGroupRequest",
        workaround: "Set max.poll.interval.ms below the default of five minutes to shorten the \
            wait.",
        evidence: Evidence::Seen(&["4.4.0"]),
    }
    OldCoordinatorRejectsMember {
        name: "old-coordinator-rejects-member",
        what_happens: "A broker that is partitioned from the controller does not learn that it is \
            no longer a group's coordinator, and expires the sessions of the group's members. If a \
            healthy member looks up its coordinator on that broker, the member gets \
            UNKNOWN_MEMBER_ID and loses its partitions without committing its offsets.",
        affects: "all releases",
        releases: Releases::All,
        source: "KafkaApis.getCoordinator, CoordinatorRuntime.CoordinatorWriteEvent",
        workaround: "Stop any broker that clients can reach but the controller cannot.",
        evidence: Evidence::SeenOnKafkaJars(&["4.4.0"]),
    }

    // -- the migration from ZooKeeper
    RollbackEpochAhead {
        name: "rollback-epoch-ahead",
        what_happens: "During dual write, partition states are written with the KRaft quorum's \
            epoch, which increases with every election attempt. After a rollback, the \
            ZooKeeper-mode controller has a lower epoch, and assumes that a newer controller wrote \
            those states. It elects no leader for those partitions.",
        affects: "Kafka 3.9 during a migration to KRaft",
        releases: Releases::Kafka(&["3.9"]),
        source: "KAFKA-20488, ZkPartitionStateMachine.doElectLeaderForPartitions",
        workaround: "Before deleting /controller, set /controller_epoch to a value higher than the \
             kraft_controller_epoch that is stored in /migration.",
        evidence: Evidence::Seen(&["3.9.2"]),
    }
    CopyAborted {
        name: "copy-aborted",
        what_happens: "If the active controller loses leadership while it copies the metadata \
             from ZooKeeper, it treats the failed copy as a fatal fault and exits. The next active \
             controller starts the copy again.",
        affects: "Kafka 3.9 during a migration to KRaft",
        releases: Releases::Kafka(&["3.9"]),
        source: "KRaftMigrationDriver.MigrateMetadataEvent, QuorumController.abortMigration",
        workaround: "Restart the controller that exited. No metadata is lost.",
        evidence: Evidence::SeenOnKafkaJars(&["3.9.2"]),
    }
    FinalizedByAccident {
        name: "finalized-by-accident",
        what_happens: "A controller without zookeeper.metadata.migration.enable finalises the \
            migration as soon as it becomes active. Brokers that are still in ZooKeeper mode \
            receive no further updates, and the migration cannot be rolled back.",
        affects: "Kafka 3.9 during a migration to KRaft",
        releases: Releases::Kafka(&["3.9"]),
        source: "KAFKA-20960, ActivationRecordsGenerator",
        workaround: "Keep zookeeper.metadata.migration.enable=true on every controller until \
            MigratingZkBrokerCount is 0.",
        evidence: Evidence::Seen(&["3.9.2"]),
    }
    StaleMigrationZnode {
        name: "stale-migration-znode",
        what_happens: "If /migration is left over from an earlier attempt, the next migration \
            skips the metadata copy. The controller then overwrites ZooKeeper with its own empty \
            or outdated metadata, which deletes topics.",
        affects: "Kafka 3.9 during a migration to KRaft",
        releases: Releases::Kafka(&["3.9"]),
        source: "KAFKA-17146, ZkMigrationLeadershipState.initialZkMigrationComplete",
        workaround: "During a rollback, delete /migration and wipe the controllers' disks.",
        evidence: Evidence::Seen(&["3.9.2"]),
    }
    CopyUnrecorded {
        name: "copy-unrecorded",
        what_happens: "The metadata log contains the copied metadata, but /migration does not \
             record that the copy is complete, because the controller failed between the two \
             writes or the znode was deleted. Every controller that becomes active then abandons \
             the migration, and brokers in ZooKeeper mode have no controller.",
        affects: "Kafka 3.9 during a migration to KRaft",
        releases: Releases::Kafka(&["3.9"]),
        source: "KRaftMigrationDriver.WaitForControllerQuorumEvent",
        workaround: "Roll back, wipe the controllers' disks, and start the migration again.",
        evidence: Evidence::SeenOnKafkaJars(&["3.9.2"]),
    }
    DualWriteFails {
        name: "dual-write-fails",
        what_happens: "During dual write, if writing a metadata change to ZooKeeper fails, the \
             change is neither retried nor sent to brokers in ZooKeeper mode. If the response to \
             a write of /migration is lost, all later changes also fail.",
        affects: "Kafka 3.9 during a migration to KRaft",
        releases: Releases::Kafka(&["3.9"]),
        source: "KRaftMigrationDriver.MetadataChangeEvent",
        workaround: "After any ZooKeeper incident, restart the active controller and monitor \
            ZkWriteBehindLag.",
        evidence: Evidence::SeenOnKafkaJars(&["3.9.2"]),
    }
    HybridMissesDeletion {
        name: "hybrid-misses-deletion",
        what_happens: "A broker in ZooKeeper mode is fenced while a topic is deleted, and is \
             never notified of the deletion. The broker keeps the logs, and refuses to host \
             replicas of a new topic with the same name.",
        affects: "Kafka 3.9 during a migration to KRaft",
        releases: Releases::Kafka(&["3.9"]),
        source: "MigrationPropagator.sendRPCsToBrokersFromMetadataDelta",
        workaround: "Do not delete topics in hybrid mode, or restart the active controller after \
            all brokers have recovered.",
        evidence: Evidence::SeenOnKafkaJars(&["3.9.2"]),
    }
    HybridDiskNeverLeads {
        name: "hybrid-disk-never-leads",
        what_happens: "A broker in ZooKeeper mode gets a new disk during dual write. Its \
             replicas of topics that the KRaft controller created stay assigned to the old log \
             directory, so the broker joins their ISRs but is never elected leader.",
        affects: "Kafka 3.9 during a migration to KRaft",
        releases: Releases::Kafka(&["3.9"]),
        source: "ReplicationControlManager.LeaderAcceptor, KafkaServer.startup",
        workaround: "Do not replace a disk until its broker runs in KRaft mode.",
        evidence: Evidence::Seen(&["3.9.2"]),
    }
    RollbackLosesChanges {
        name: "rollback-loses-changes",
        what_happens: "A rollback loses the changes that the KRaft controller has committed but \
             not yet written to ZooKeeper. Leaders, ISRs, topics and producer ids revert to an \
             earlier state.",
        affects: "Kafka 3.9 during a migration to KRaft",
        releases: Releases::Kafka(&["3.9"]),
        source: "KRaftMigrationDriver, which writes to ZooKeeper asynchronously",
        workaround: "Stop the controllers only while ZkWriteBehindLag is 0 and the cluster is \
            otherwise idle.",
        evidence: Evidence::SeenOnKafkaJars(&["3.9.2"]),
    }
    RollbackPartitionEpoch {
        name: "rollback-partition-epoch",
        what_happens: "After a rollback, the partition epoch reverts to the version of the \
             partition's state znode, which differs from the epoch that the leader received from \
             the KRaft controller. Until the leader restarts, either the controller rejects the \
             leader's ISR changes, or the leader ignores the controller's updates.",
        affects: "Kafka 3.9 during a migration to KRaft",
        releases: Releases::Kafka(&["3.9"]),
        source: "KafkaController.tryProcessAlterPartition, Partition.makeLeader",
        workaround: "Restart all brokers soon after a rollback. Between restarts, wait only a \
             limited time for replicas to rejoin the ISR, because an affected leader cannot \
             expand its ISR.",
        evidence: Evidence::SeenOnKafkaJars(&["3.9.2"]),
    }
    RollbackMeetsNewDisk {
        name: "rollback-meets-new-disk",
        what_happens: "A disk that was replaced while its broker ran in KRaft mode has version 1 \
             in meta.properties. The broker then fails to start in ZooKeeper mode unless \
             zookeeper.metadata.migration.enable is set.",
        affects: "Kafka 3.9 during a migration to KRaft",
        releases: Releases::Kafka(&["3.9"]),
        source: "KAFKA-20762, MetaPropertiesEnsemble.verify",
        workaround: "Set version=0 and add broker.id in meta.properties, or wipe the disk.",
        evidence: Evidence::SeenOnKafkaJars(&["3.9.2"]),
    }

    // -- ZooKeeper

    UnsyncedSnapshotLost {
        name: "unsynced-snapshot-lost",
        what_happens: "A ZooKeeper follower stores the state that it received from its leader only \
            in a snapshot, which it does not fsync. After a power loss, the follower starts with a \
            gap in its history.",
        affects: "ZooKeeper 3.4 and 3.5 (the model has it only in 3.4)",
        releases: Releases::ZooKeeper(&["3.4.6", "3.4.14"]),
        source: "ZOOKEEPER-2872",
        workaround: "Upgrade to ZooKeeper 3.6.3 or later.",
        evidence: Evidence::SeenOnZooKeeperJars("3.5.7"),
    }
    EpochEnteredBeforeHistory {
        name: "epoch-entered-before-history",
        what_happens: "A ZooKeeper follower persists a new epoch before it has persisted the \
            leader's transactions. After a crash, the follower has the epoch but not the \
            transactions, and can win an election against servers with a more complete history.",
        affects: "ZooKeeper 3.4.14, 3.6.3 and 3.8.4",
        releases: Releases::ZooKeeper(&["3.4.14", "3.6.3"]),
        source: "ZOOKEEPER-3911, ZOOKEEPER-4643",
        workaround: "Upgrade to ZooKeeper 3.9.3 or later.",
        evidence: Evidence::SeenOnZooKeeperJars("3.8.4"),
    }
    EpochRenameUndone {
        name: "epoch-rename-undone",
        what_happens: "A ZooKeeper server replaces its epoch files by renaming, but does not fsync \
            the directory. After a power loss, the server can start with an earlier epoch than the \
            one that it acknowledged.",
        affects: "all ZooKeeper releases",
        releases: Releases::All,
        source: "AtomicFileOutputStream.close",
        workaround: "Use a file system that makes renames durable immediately (the dirsync mount \
            option).",
        evidence: Evidence::SeenOnZooKeeperJars("3.8.4"),
    }
    TruncatedAcknowledgementCounts {
        name: "truncated-acknowledgement-counts",
        what_happens: "A follower acknowledges a proposal, and reconnects before it is committed. \
            The leader tells it to truncate the proposal, but still counts its acknowledgement. \
            The write is then committed on a minority, and can be lost.",
        affects: "all ZooKeeper releases",
        releases: Releases::All,
        source: "LearnerHandler.syncFollower, Leader.tryToCommit",
        workaround: "Keep the leader's fsyncs faster than a follower's restart.",
        evidence: Evidence::SeenOnZooKeeperJars("3.8.4"),
    }
    EmptyLogStopsZookeeper {
        name: "empty-log-stops-zookeeper",
        what_happens: "A full disk or a power loss leaves a transaction log without a header. The \
            ZooKeeper server then exits on every startup.",
        affects: "ZooKeeper up to 3.9",
        releases: Releases::All,
        source: "ZOOKEEPER-2332",
        workaround: "Remove the empty file, and start the server again.",
        evidence: Evidence::SeenOnZooKeeperJars("3.8.4"),
    }
    OutdatedEpochStopsZookeeper {
        name: "outdated-epoch-stops-zookeeper",
        what_happens: "A ZooKeeper follower crashes after it has saved the leader's snapshot, but \
            before it has written the new epoch. It then exits on every startup.",
        affects: "ZooKeeper 3.5 and later",
        releases: Releases::ZooKeeper(&["3.6.3"]),
        source: "ZOOKEEPER-1653, QuorumPeer.loadDataBase",
        workaround: "Write the epoch of the last zxid to `currentEpoch`, or empty the data \
            directory, and start the server again.",
        evidence: Evidence::SeenOnZooKeeperJars("3.8.4"),
    }
}
