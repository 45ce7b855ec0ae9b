//! Behaviours of Kafka and ZooKeeper that break a check although the simulation is faithful. Each
//! has a name, by which reports tell it and `[expect]` accepts it. `invariants::known` recognises
//! them in a run, and `docs/reference/known-behaviours.md` is generated from this file.

use std::fmt;

use kafka_wire::release::KafkaRelease;
use serde::{Deserialize, Serialize};
use zookeeper::release::ZooKeeperRelease;

use crate::action::{Action, ActionKind};
use crate::admin::AdminToolCommand;
use IssueTrigger::*;

/// What reports and documents say about a known behaviour.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KnownDescription {
    /// `hanging-transaction`
    pub name: &'static str,
    pub what_happens: &'static str,
    /// `releases` in words, with the modes and clients that have it.
    pub affects: &'static str,
    /// A violation is attributed to it only if a node has run one of these releases,
    pub releases: Releases,
    /// and one of these triggers has occurred.
    pub triggers: &'static [IssueTrigger],
    /// The ticket, the KIP or the Java method.
    pub source: &'static str,
    pub avoided_by: &'static str,
    pub evidence: Evidence,
}

/// The simulated releases that have a known issue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Releases {
    All,
    /// By their names.
    Kafka(&'static [&'static str]),
    /// By their names.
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

/// What a scenario must do to the cluster for a known issue to occur.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum IssueTrigger {
    /// Any step that affects a process, a link, a disk, a clock or a request.
    Fault,
    PowerLoss,
    EmptyDisk,
    DiskFault,
    Reassignment,
    Election,
    ConfigChange,
    PartitionIncrease,
    TopicDeletion,
    FeatureUpgrade,
    /// A controller starts without `zookeeper.metadata.migration.enable`.
    ControllerWithoutFlag,
}

impl IssueTrigger {
    /// The triggers that an executed step provides.
    pub fn of(action: &Action) -> &'static [Self] {
        match &action.kind {
            ActionKind::Nothing => &[],
            kind if kind.is_repair() && action.change.is_none() => &[],
            ActionKind::Admin(admin) => match admin.command {
                AdminToolCommand::ReassignPartitions { .. } => &[Reassignment],
                AdminToolCommand::ElectLeaders { .. } => &[Election],
                AdminToolCommand::AlterConfig { .. } => &[ConfigChange],
                AdminToolCommand::AddPartitions { .. } => &[PartitionIncrease],
                AdminToolCommand::DeleteTopic { .. } => &[TopicDeletion],
                AdminToolCommand::UpgradeFeatures { .. } => &[FeatureUpgrade],
                _ => &[],
            },
            ActionKind::PowerLoss => &[Fault, PowerLoss],
            ActionKind::Wipe => &[Fault, EmptyDisk],
            ActionKind::Disk(_) => &[Fault, DiskFault],
            _ if action.change.iter().any(|change| change.needs_kafka()) => &[Fault, ConfigChange],
            _ => &[Fault],
        }
    }
}

impl fmt::Display for IssueTrigger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Fault => "a fault",
            PowerLoss => "a power loss",
            EmptyDisk => "a wiped disk",
            DiskFault => "a disk fault",
            Reassignment => "a reassignment",
            Election => "a requested election",
            ConfigChange => "a config change",
            PartitionIncrease => "a partition increase",
            TopicDeletion => "a topic deletion",
            FeatureUpgrade => "a feature upgrade",
            ControllerWithoutFlag => "a controller that starts without the migration flag",
        })
    }
}

/// What real Kafka has done in the story `scenarios/real/known/NAME.toml`. A test compares this
/// with the recordings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Evidence {
    /// On these releases.
    Seen(&'static [&'static str]),
    /// On these releases, with Kafka's own tools: `confirm` cannot run it, so it has no recording.
    SeenManually(&'static [&'static str]),
    /// The story has passed on this release. The second text says what may be wrong.
    NotReproduced(&'static str, &'static str),
    /// Why there is no such story.
    NotPlayable(&'static str),
}

impl Evidence {
    /// The real releases on which the behaviour was reproduced.
    pub fn seen_on(self) -> &'static [&'static str] {
        match self {
            Self::Seen(releases) | Self::SeenManually(releases) => releases,
            Self::NotReproduced(..) | Self::NotPlayable(_) => &[],
        }
    }
}

impl fmt::Display for Evidence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Seen(releases) => write!(f, "seen on real Kafka {}", releases.join(", ")),
            Self::SeenManually(releases) => {
                write!(f, "seen on real Kafka {} in a manual test", releases.join(", "))
            }
            Self::NotReproduced(release, doubt) => {
                write!(f, "not reproduced on real Kafka {release}, so doubt the simulator: {doubt}")
            }
            Self::NotPlayable(why) => write!(f, "only read, not played on real Kafka: {why}"),
        }
    }
}

macro_rules! known_behaviours {
    ($($variant:ident { $($field:ident: $value:expr,)+ })+) => {
        /// A rule or a bug of a release that breaks a check.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        pub enum KnownBehaviour {
            $($variant,)+
        }

        impl KnownBehaviour {
            pub const ALL: &[Self] = &[$(Self::$variant,)+];

            pub fn description(self) -> &'static KnownDescription {
                match self {
                    $(Self::$variant => &KnownDescription { $($field: $value,)+ },)+
                }
            }
        }
    };
}

impl KnownBehaviour {
    pub fn name(self) -> &'static str {
        self.description().name
    }

    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|behaviour| behaviour.name() == name)
    }
}

known_behaviours! {
    // -- eligible leader replicas

    EligibleWithoutLog {
        name: "eligible-without-log",
        what_happens: "A reassignment leaves fewer in-sync replicas than min.insync.replicas, so \
            the replica that it removes becomes an eligible leader replica. Its broker deletes the \
            log. If a later reassignment adds that broker again, it can be elected without any \
            records, and the whole partition is lost.",
        affects: "Kafka 4.1 and later, with eligible leader replicas",
        releases: WITH_ELR,
        triggers: &[Reassignment],
        source: "PartitionChangeBuilder.maybePopulateTargetElr",
        avoided_by: "Lower min.insync.replicas before a partition is reassigned to fewer replicas \
            than that. Since 4.3, also reassign only while the replicas that stay are in sync.",
        evidence: Evidence::Seen(&["4.1.2", "4.4.0"]),
    }
    RemovedReplicaBlocksElection {
        name: "removed-replica-blocks-election",
        what_happens: "A reassignment leaves fewer in-sync replicas than min.insync.replicas, so \
            the replica that it removes becomes an eligible leader replica. It cannot be elected, \
            but while it is listed, the last known leader is not elected either. After an unclean \
            shutdown of the remaining replicas, the partition has no leader.",
        affects: "Kafka 4.1 and later, with eligible leader replicas",
        releases: WITH_ELR,
        triggers: &[Reassignment],
        source: "PartitionChangeBuilder.maybePopulateTargetElr and canElectLastKnownLeader",
        avoided_by: "Keep min.insync.replicas at or below the number of replicas that a \
            reassignment leaves in sync. An unclean election \
            gives the partition a leader, and may lose records.",
        evidence: Evidence::Seen(&["4.4.0"]),
    }
    MinIsrChangeErasesElr {
        name: "min-isr-change-erases-elr",
        what_happens: "A change of min.insync.replicas erases the eligible leader replicas and the \
            last known leader, also of a partition that has no leader. When its replicas are back, \
            none of them is elected.",
        affects: "Kafka 4.1 and later, with eligible leader replicas",
        releases: WITH_ELR,
        triggers: &[ConfigChange],
        source: "ReplicationControlManager.removeTopicElrs, TopicDelta.maybeClearElr",
        avoided_by: "Change min.insync.replicas only while all partitions have a leader. An \
            unclean election gives the partition a leader, and may lose records.",
        evidence: Evidence::Seen(&["4.1.2", "4.4.0"]),
    }
    ElrEnabledWhileLeaderless {
        name: "elr-enabled-while-leaderless",
        what_happens: "A partition that is offline when eligible leader replicas are enabled has \
            no last known leader. If its last in-sync replica returns from an unclean shutdown, \
            the controller removes it from the ISR and has no candidate left.",
        affects: "Kafka 4.1 and later, while eligible leader replicas are being enabled",
        releases: WITH_ELR,
        triggers: &[FeatureUpgrade],
        source: "PartitionChangeBuilder.maybeUpdateLastKnownLeader",
        avoided_by: "Upgrade features only while all partitions have a leader. An unclean \
            election gives the partition a leader, and may lose records.",
        evidence: Evidence::SeenManually(&["4.4.0"]),
    }

    MinIsrRaisedBehindLeader {
        name: "min-isr-raised-behind-leader",
        what_happens: "The controller applies a higher min.insync.replicas before a leader has \
            read it. A follower that leaves the ISR then becomes an eligible leader replica, while \
            the leader goes on committing records without it.",
        affects: "Kafka 4.1 and later, with eligible leader replicas",
        releases: WITH_ELR,
        triggers: &[ConfigChange],
        source: "PartitionChangeBuilder.maybePopulateTargetElr, Partition.maybeIncrementLeaderHW",
        avoided_by: "Raise min.insync.replicas only while all replicas are healthy and in sync.",
        evidence: Evidence::Seen(&["4.4.0"]),
    }

    // -- replaced disks

    ReplacedDiskErasesElr {
        name: "replaced-disk-erases-elr",
        what_happens: "A broker with a new disk assigns its replicas to it, and the record for \
            that erases the eligible leader replicas. If it was the last leader, it is then \
            elected without any records, although another replica has all of them.",
        affects: "Kafka 4.1 and 4.2, with eligible leader replicas",
        releases: Releases::Kafka(&["4.1", "4.2"]),
        triggers: &[EmptyDisk],
        source: "ReplicationControlManager.handleAssignReplicasToDirs, pull request 20716",
        avoided_by: "Kafka 4.3 or later. Before that, start a broker with a new disk only when \
            its partitions have min.insync.replicas in sync.",
        evidence: Evidence::Seen(&["4.1.2", "4.2.2"]),
    }
    ReplacedDiskDelaysElection {
        name: "replaced-disk-delays-election",
        what_happens: "A broker with a new disk is not elected when it is unfenced, since its \
            replicas are still assigned to the old one. Their assignment elects nobody either. A \
            partition without another candidate waits for the next periodic election.",
        affects: "Kafka 3.7 and later with KRaft",
        releases: SINCE_3_9,
        triggers: &[EmptyDisk],
        source: "ReplicationControlManager.handleAssignReplicasToDirs and LeaderAcceptor",
        avoided_by: "It ends after leader.imbalance.check.interval.seconds, five minutes by \
            default, or when any broker is unfenced. The records of the old disk stay lost.",
        evidence: Evidence::Seen(&["3.9.2", "4.4.0"]),
    }

    // -- the KRaft quorum and its controller

    ReassignmentKeepsOldList {
        name: "reassignment-keeps-old-list",
        what_happens: "A reassignment that replaces another keeps the list of removing replicas of \
            that one if it removes none itself, and likewise that of adding replicas. So a replica \
            that was asked for is removed. Since 4.3, the reassignment may also never end.",
        affects: "Kafka with KRaft",
        releases: SINCE_3_9,
        triggers: &[Reassignment],
        source: "ReplicationControlManager.changePartitionReassignment",
        avoided_by: "Cancel a reassignment before another one of the same partition is begun.",
        evidence: Evidence::Seen(&["3.9.2", "4.4.0"]),
    }
    BrokerAheadOfQuorum {
        name: "broker-ahead-of-quorum",
        what_happens: "A broker learns an epoch from a controller that is then lost, and the \
            others elect a leader in an earlier epoch. The broker ignores that leader. It gets no \
            metadata, and is fenced.",
        affects: "Kafka with KRaft, above all 3.9, whose lone voters keep raising their epoch",
        releases: SINCE_3_9,
        triggers: &[Fault],
        source: "KafkaRaftClient.maybeHandleCommonResponse",
        avoided_by: "It ends when the quorum has reached that epoch: bring the lost controller \
            back.",
        evidence: Evidence::Seen(&["3.9.2"]),
    }
    OnlyVoterCommitsBeforeFlush {
        name: "only-voter-commits-before-flush",
        what_happens: "A leader advances its own end offset before it flushes. If it is the only \
            voter, that commits the records, and brokers can apply them. A power loss before the \
            flush completes removes metadata that brokers already use.",
        affects: "Kafka with KRaft and a single voter",
        releases: SINCE_3_9,
        triggers: &[PowerLoss],
        source: "KafkaRaftClient.flushLeaderLog",
        avoided_by: "Run three voters.",
        evidence: Evidence::NotPlayable("it needs a power loss"),
    }

    // -- the controller with ZooKeeper

    EpochReusedAfterPowerLoss {
        name: "epoch-reused-after-power-loss",
        what_happens: "A new controller keeps the epoch of a leader that is registered. If that \
            leader has lost the end of its log with the power, it writes these offsets again in \
            the same epoch, and its followers keep other records there.",
        affects: "Kafka with ZooKeeper",
        releases: WITH_ZOOKEEPER,
        triggers: &[PowerLoss, EmptyDisk, DiskFault],
        source: "PartitionStateMachine.initializePartitionState",
        avoided_by: "KRaft. With ZooKeeper, after all brokers were down, start a broker that has \
            lost power only when there is a controller.",
        evidence: Evidence::Seen(&["3.9.2"]),
    }
    FirstStateAbandoned {
        name: "first-state-abandoned",
        what_happens: "The controller gives up a new partition if its state znode exists already, \
            as it does after a lost reply. No broker is told to lead the partition.",
        affects: "Kafka with ZooKeeper",
        releases: WITH_ZOOKEEPER,
        triggers: &[Fault],
        source: "ZkPartitionStateMachine.initializeLeaderAndIsrForPartitions",
        avoided_by: "KRaft. With ZooKeeper, the next controller repairs it.",
        evidence: Evidence::Seen(&["3.9.2"]),
    }
    CancellationRemovesLastReplica {
        name: "cancellation-removes-last-replica",
        what_happens: "The cancellation of a reassignment deletes the new replicas, even if no \
            other replica is in sync. The partition then has no leader.",
        affects: "Kafka with ZooKeeper",
        releases: WITH_ZOOKEEPER,
        triggers: &[Reassignment],
        source: "KAFKA-14808",
        avoided_by: "Cancel or replace a reassignment only while one of the original replicas is \
            in sync.",
        evidence: Evidence::Seen(&["3.9.2"]),
    }
    ReassignmentNotResumed {
        name: "reassignment-not-resumed",
        what_happens: "When a broker starts, the controller resumes the reassignments to it, but \
            not those away from it. If the first ISR of a partition is formed then, and has all \
            new replicas, the reassignment is never completed.",
        affects: "Kafka with ZooKeeper",
        releases: WITH_ZOOKEEPER,
        triggers: &[Reassignment],
        source: "KafkaController.onBrokerStartup",
        avoided_by: "Reassign only partitions that have had a leader. The next controller \
            completes the reassignment.",
        evidence: Evidence::Seen(&["3.9.2"]),
    }
    StrayLeader {
        name: "stray-leader",
        what_happens: "The controller sends StopReplica only to brokers that are alive, and never \
            repeats it. A leader that is cut off while its partition is moved away still believes \
            that it leads, and gives its consumers empty answers.",
        affects: "Kafka with ZooKeeper",
        releases: WITH_ZOOKEEPER,
        triggers: &[Reassignment, TopicDeletion],
        source: "KIP-550",
        avoided_by: "Restart a broker that has missed a reassignment. Consumers find the new \
            leader after metadata.max.age.ms, five minutes by default.",
        evidence: Evidence::Seen(&["3.9.2"]),
    }
    IsrExpansionUnnoticed {
        name: "isr-expansion-unnoticed",
        what_happens: "A leader adds a follower to the ISR in ZooKeeper, and loses its session \
            before the reply. It goes on committing without that follower, which can now be \
            elected.",
        affects: "Kafka 2.3 and 2.5",
        releases: Releases::Kafka(&["2.3", "2.5"]),
        triggers: &[Fault],
        source: "KIP-497, ReplicationUtils.updateLeaderAndIsr",
        avoided_by: "Kafka 2.7 or later, whose leaders also wait for the replicas that they have \
            proposed.",
        evidence: Evidence::Seen(&["2.5.0"]),
    }
    DelayedIsrExpansion {
        name: "delayed-isr-expansion",
        what_happens: "A leader's request to add a follower to the ISR is delayed until that \
            follower has lost records and registered again. The controller accepts it, so the \
            follower can be elected without committed records.",
        affects: "Kafka 2.8 and 3.9 with ZooKeeper",
        releases: Releases::Kafka(&["2.8", "3.9"]),
        triggers: &[PowerLoss, EmptyDisk],
        source: "KAFKA-14139, KafkaController.tryProcessAlterPartition",
        avoided_by: "KRaft, whose controller compares the broker epochs (KIP-903).",
        evidence: Evidence::NotPlayable("it needs a power loss while one request is delayed"),
    }
    FollowerThrottlesItself {
        name: "follower-throttles-itself",
        what_happens: "A follower forgets its lag in a new leader epoch. If it is over its \
            replication quota, it then sends no fetch although it is in the ISR, and writes with \
            acks=all wait for it.",
        affects: "Kafka 2.5 and later",
        releases: Releases::Kafka(&["2.5", "2.8", "3.9", "4.0", "4.1", "4.2", "4.3", "4.4"]),
        triggers: &[Reassignment, ConfigChange],
        source: "AbstractFetcherThread.partitionFetchState, \
            RemoteLeaderEndPoint.shouldFollowerThrottle",
        avoided_by: "Choose a throttle far above the write rate, and remove it with --verify as \
            soon as the reassignment is complete.",
        evidence: Evidence::SeenManually(&["4.4.0"]),
    }
    RepeatedIsrWrite {
        name: "repeated-isr-write",
        what_happens: "The controller writes the ISR that a leader has proposed, and ZooKeeper's \
            reply is lost. It repeats the write, takes its own for a conflict, and refuses the \
            proposal. The leader does not change that ISR again in its epoch, and the other \
            brokers do not learn of it.",
        affects: "Kafka 2.8 and 3.9 with ZooKeeper",
        releases: Releases::Kafka(&["2.8", "3.9"]),
        triggers: &[Fault],
        source: "KafkaController.tryProcessAlterPartition",
        avoided_by: "KRaft. With ZooKeeper, a new leader epoch repairs it: restart the leader.",
        evidence: Evidence::Seen(&["3.9.2"]),
    }
    ConcurrentPartitionIncrease {
        name: "concurrent-partition-increase",
        what_happens: "A request for more partitions replaces the assignment of the topic, \
            whatever has happened since it was read. Of two requests, the later one can remove or \
            move the partitions of the other.",
        affects: "Kafka 2.3 to 3.9 with ZooKeeper",
        releases: WITH_ZOOKEEPER,
        triggers: &[PartitionIncrease],
        source: "KafkaZkClient.setTopicAssignment",
        avoided_by: "Let one change of a topic's partitions end before the next one begins.",
        evidence: Evidence::Seen(&["3.9.2"]),
    }
    ConfigChangeUndone {
        name: "config-change-undone",
        what_happens: "To change one config of a topic, all of them are read from a broker's \
            ZooKeeper server and written back. If that server is behind, an earlier change is \
            undone, although both commands succeed.",
        affects: "Kafka with ZooKeeper",
        releases: WITH_ZOOKEEPER,
        triggers: &[ConfigChange],
        source: "ZkAdminManager.incrementalAlterConfigs, KafkaZkClient.setOrCreateEntityConfigs",
        avoided_by: "KRaft. With ZooKeeper, describe the configs after a change that was made \
            while the ensemble was disturbed.",
        evidence: Evidence::Seen(&["3.9.2"]),
    }

    // -- replicas

    MinIsrLoweredTooLate {
        name: "min-isr-lowered-too-late",
        what_happens: "A lower min.insync.replicas does not advance the high watermark until \
            the next append. The records that were waiting for a larger ISR go on waiting until \
            their request times out.",
        affects: "Kafka 3.7 and later",
        releases: SINCE_3_9,
        triggers: &[ConfigChange],
        source: "Partition.maybeIncrementLeaderHW, TopicConfigHandler.updateLogConfig",
        avoided_by: "A shorter request.timeout.ms of the producer ends the wait sooner.",
        evidence: Evidence::Seen(&["3.9.2", "4.0.2", "4.4.0"]),
    }
    HighWatermarkAwaitsLostFollower {
        name: "high-watermark-awaits-lost-follower",
        what_happens: "The high watermark also waits for a follower outside the ISR that has \
            caught up recently. If that follower is gone, the leader looks again only at the next \
            append or change of the ISR. Records wait until their request times out.",
        affects: "all releases",
        releases: Releases::All,
        triggers: &[Fault, Reassignment, Election],
        source: "Partition.maybeIncrementLeaderHW and updateFollowerFetchState",
        avoided_by: "A shorter request.timeout.ms of the producer ends the wait sooner.",
        evidence: Evidence::Seen(&["4.4.0"]),
    }
    FollowerJoinsInOldEpoch {
        name: "follower-joins-in-old-epoch",
        what_happens: "A leader does not check the leader epoch in incremental fetches. A follower \
            that has missed a new epoch goes on fetching, and is added to the ISR.",
        affects: "Kafka 2.3",
        releases: Releases::Kafka(&["2.3"]),
        triggers: &[Fault, Reassignment, Election],
        source: "KAFKA-9338",
        avoided_by: "Kafka 2.5 or later.",
        evidence: Evidence::NotPlayable(
            "it was mended in 2.5, the oldest release that can be played"
        ),
    }
    EmptyEpochStallsFollower {
        name: "empty-epoch-stalls-follower",
        what_happens: "A former leader that appended nothing keeps its empty epoch when it \
            truncates. It asks for the end of that epoch again and again, and copies nothing.",
        affects: "Kafka 2.3 and 2.5",
        releases: Releases::Kafka(&["2.3", "2.5"]),
        triggers: &[Fault, Reassignment, Election],
        source: "KAFKA-10706",
        avoided_by: "Kafka 2.6.1 or later.",
        evidence: Evidence::Seen(&["2.5.0"]),
    }
    NewerBrokerEpochRejected {
        name: "newer-broker-epoch-rejected",
        what_happens: "A broker rejects the controller's requests for a registration of which it \
            has not heard yet. They are not repeated, so it lacks roles and metadata.",
        affects: "Kafka 2.3 and 2.5",
        releases: Releases::Kafka(&["2.3", "2.5"]),
        triggers: &[Fault],
        source: "KAFKA-9839",
        avoided_by: "Kafka 2.5.1 or later. Before that, a restart of the broker repairs it.",
        evidence: Evidence::Seen(&["2.5.0"]),
    }
    FollowerMissesTombstone {
        name: "follower-misses-tombstone",
        what_happens: "The cleaner removes a tombstone after delete.retention.ms, also if a \
            follower has not copied it. That follower keeps the deleted value, and serves it when \
            it leads.",
        affects: "all releases",
        releases: Releases::All,
        triggers: &[Fault],
        source: "Cleaner.cleanSegments, and the documentation of delete.retention.ms",
        avoided_by: "Empty the disk of a broker that was away for longer than \
            delete.retention.ms, which is one day by default.",
        evidence: Evidence::Seen(&["4.4.0"]),
    }
    FollowerMissesMarker {
        name: "follower-misses-marker",
        what_happens: "The cleaner removes the marker of a transaction after delete.retention.ms, \
            also if a follower has the records and not the marker. On that follower they end with \
            the producer's next transaction. When it leads, consumers with read_committed get \
            aborted records, or miss committed ones.",
        affects: "all releases",
        releases: Releases::All,
        triggers: &[Fault],
        source: "Cleaner.cleanInto",
        avoided_by: "A delete.retention.ms that is longer than any absence of a broker. Empty the \
            disk of a broker that was away for longer.",
        evidence: Evidence::NotPlayable("it has no story yet"),
    }
    EpochStartCompacted {
        name: "epoch-start-compacted",
        what_happens: "A follower copies a log whose first records of an epoch are compacted away, \
            and takes that epoch to begin later. When it leads, a former leader truncates too \
            little, and keeps other records at these offsets.",
        affects: "all releases",
        releases: Releases::All,
        triggers: &[Fault, Reassignment, Election],
        source: "UnifiedLog.append, LeaderEpochFileCache.endOffsetFor",
        avoided_by: "A min.compaction.lag.ms that is longer than brokers are away.",
        evidence: Evidence::Seen(&["4.4.0"]),
    }

    // -- idempotent producers and transactions

    SnapshotHasOnlyLastBatch {
        name: "snapshot-has-only-last-batch",
        what_happens: "A snapshot of producers has only the last batch of each. A broker that has \
            loaded one takes the retry of an earlier batch for out of order. The producer begins a \
            new epoch, and writes these batches again.",
        affects: "all releases",
        releases: Releases::All,
        triggers: &[Fault],
        source: "KAFKA-12207, ProducerStateManager.writeSnapshot",
        avoided_by: "max.in.flight.requests.per.connection=1.",
        evidence: Evidence::Seen(&["3.9.2", "4.4.0"]),
    }
    ProducerForgottenInRestart {
        name: "producer-forgotten-in-restart",
        what_happens: "A broker that loads its producers ignores a snapshot at the log start \
            offset. It forgets a producer whose records have all expired, and appends the retry of \
            such a batch again.",
        affects: "all releases",
        releases: Releases::All,
        triggers: &[Fault],
        source: "ProducerStateManager.truncateAndReload",
        avoided_by: "A retention that is longer than delivery.timeout.ms.",
        evidence: Evidence::Seen(&["4.4.0"]),
    }
    ProducerForgottenWithRecords {
        name: "producer-forgotten-with-records",
        what_happens: "A broker forgets a producer when retention deletes its last record. If the \
            producer is still retrying that batch, it is appended again.",
        affects: "Kafka 2.3",
        releases: Releases::Kafka(&["2.3"]),
        triggers: &[Fault, Reassignment, Election],
        source: "KAFKA-7190",
        avoided_by: "Kafka 2.4 or later, or a retention that is longer than delivery.timeout.ms.",
        evidence: Evidence::NotPlayable(
            "it was mended before 2.5, the oldest release that can be played"
        ),
    }
    FirstBatchOvertaken {
        name: "first-batch-overtaken",
        what_happens: "A leader accepts any sequence number from a producer that it does not know. \
            The batches that were overtaken are refused until they expire, or are written behind \
            the later ones.",
        affects: "Kafka 2.5 and later",
        releases: Releases::Kafka(&["2.5", "2.8", "3.9", "4.0", "4.1", "4.2", "4.3", "4.4"]),
        triggers: &[Fault, Reassignment, Election],
        source: "KAFKA-15591",
        avoided_by: "max.in.flight.requests.per.connection=1.",
        evidence: Evidence::Seen(&["4.4.0"]),
    }
    HangingTransaction {
        name: "hanging-transaction",
        what_happens: "Kafka does not sync its logs. A power loss can take a marker, or the \
            coordinator's record of a transaction. So can two quick changes of the \
            coordinator, since a new one also loads records that are not committed. The \
            transaction then stays open, and consumers with read_committed do not get beyond it, \
            or it ends together with the producer's next one.",
        affects: "all releases",
        releases: Releases::All,
        triggers: &[Fault],
        source: "KIP-664, TransactionStateManager.loadTransactionMetadata",
        avoided_by: "Restart no transaction coordinator while one of its followers lags, and keep \
            replicas from losing power together. `kafka-transactions.sh find-hanging` and `abort` \
            repair it.",
        evidence: Evidence::Seen(&["4.4.0"]),
    }
    ProducerEpochReused {
        name: "producer-epoch-reused",
        what_happens: "The transaction log loses its end, and the coordinator hands out producer \
            epochs again. A leader that still has a batch of such an epoch takes a new one with \
            the same sequence numbers for a retry. It acknowledges the batch without appending it.",
        affects: "all releases",
        releases: Releases::All,
        triggers: &[PowerLoss, EmptyDisk],
        source: "ProducerStateEntry.findDuplicateBatch",
        avoided_by: "Replicas of __transaction_state that do not lose power together.",
        evidence: Evidence::NotPlayable("it needs a power loss"),
    }
    LateEndOfTransaction {
        name: "late-end-of-transaction",
        what_happens: "An EndTxn that its producer has given up and repeated arrives late, and \
            ends the producer's next transaction. That one can be committed in part, or although \
            the application aborts it.",
        affects: "Kafka up to 3.9, and 4.x with older clients or without transaction.version=2",
        releases: Releases::All,
        triggers: &[Fault, Reassignment, Election],
        source: "KAFKA-17754, KIP-890",
        avoided_by: "Kafka 4.0 or later with transaction.version=2, and clients of that age.",
        evidence: Evidence::Seen(&["3.9.2"]),
    }

    // -- connections of clients

    SilentBrokersBlockMetadata {
        name: "silent-brokers-block-metadata",
        what_happens: "A client asks for metadata where it has or is opening a connection. Two \
            brokers that do not answer can keep it from a third one for minutes.",
        affects: "the Java client",
        releases: Releases::All,
        triggers: &[Fault],
        source: "NetworkClient.leastLoadedNode and isAnyNodeConnecting",
        avoided_by: "Restart the client. It does not happen if the addresses of lost brokers \
            refuse connections.",
        evidence: Evidence::Seen(&["4.4.0"]),
    }
    NoConnectionTimeout {
        name: "no-connection-timeout",
        what_happens: "A client has no timeout for opening a connection. It waits for a silent \
            broker until the operating system gives up, after 127 s on Linux.",
        affects: "the Java client of Kafka 2.3 and 2.5",
        releases: Releases::All,
        triggers: &[Fault],
        source: "KIP-601",
        avoided_by: "A client of Kafka 2.7 or later, which has socket.connection.setup.timeout.ms.",
        evidence: Evidence::Seen(&["2.5.0"]),
    }
    NewPartitionsUnnoticed {
        name: "new-partitions-unnoticed",
        what_happens: "A consumer gets its metadata from a broker that has not heard of the new \
            partitions of its topic yet. It does not ask again while no request fails, and reads \
            nothing of them for up to five minutes. Static members that restart get their old \
            assignment, and leave new partitions unread until the next rebalance.",
        affects: "the Java client",
        releases: Releases::All,
        triggers: &[PartitionIncrease, TopicDeletion],
        source: "Metadata.timeToNextUpdate, KAFKA-13435",
        avoided_by: "A shorter metadata.max.age.ms. For static members, a rebalance.",
        evidence: Evidence::Seen(&["4.4.0"]),
    }
    AcksZeroMissesNewLeader {
        name: "acks-zero-misses-new-leader",
        what_happens: "A producer with acks=0 gets no answers, so it does not notice that its \
            leader has become silent. It loses all that it sends until the socket's buffer is \
            full, and then waits for request.timeout.ms.",
        affects: "the Java client",
        releases: Releases::All,
        triggers: &[Fault],
        source: "the documentation of the producer's setting acks",
        avoided_by: "acks=1 or acks=all. A shorter metadata.max.age.ms ends it sooner.",
        evidence: Evidence::Seen(&["4.4.0"]),
    }
    JoinWaitsForDeadCoordinator {
        name: "join-waits-for-dead-coordinator",
        what_happens: "A consumer waits for the answer to JoinGroup for max.poll.interval.ms and \
            5 s more. If the coordinator vanishes in a rebalance without closing the connection, \
            the consumer reads nothing for that long.",
        affects: "the Java client",
        releases: Releases::All,
        triggers: &[Fault],
        source: "AbstractCoordinator.sendJoinGroupRequest",
        avoided_by: "A max.poll.interval.ms below the default of five minutes shortens the wait.",
        evidence: Evidence::Seen(&["4.4.0"]),
    }
    OldCoordinatorRejectsMember {
        name: "old-coordinator-rejects-member",
        what_happens: "A broker that is cut off from the controller does not learn that it is no \
            longer the coordinator of a group, and lets the sessions of its members expire. If a \
            healthy member looks for its coordinator there, it gets UNKNOWN_MEMBER_ID, and loses \
            its partitions without a commit.",
        affects: "all releases",
        releases: Releases::All,
        triggers: &[Fault],
        source: "KafkaApis.getCoordinator, CoordinatorRuntime.CoordinatorWriteEvent",
        avoided_by: "Stop a broker that clients can reach and the controller cannot.",
        evidence: Evidence::NotPlayable("its check needs the heartbeats of the members"),
    }

    // -- the migration from ZooKeeper
    RollbackEpochAhead {
        name: "rollback-epoch-ahead",
        what_happens: "In dual write, the state of a partition gets the epoch of the KRaft \
            quorum, which rises with every attempt at an election. After a rollback, the \
            controller on ZooKeeper has a lower one, and takes those states for a successor's. \
            It elects no leader for them.",
        affects: "Kafka 3.9 in a migration",
        releases: Releases::Kafka(&["3.9"]),
        triggers: &[Fault],
        source: "KAFKA-20488, ZkPartitionStateMachine.doElectLeaderForPartitions",
        avoided_by: "Before /controller is deleted, set /controller_epoch above \
            kraft_controller_epoch in /migration.",
        evidence: Evidence::Seen(&["3.9.2"]),
    }
    FinalizedByAccident {
        name: "finalized-by-accident",
        what_happens: "A controller without zookeeper.metadata.migration.enable ends the \
            migration as soon as it becomes active. Brokers that are still in ZooKeeper mode \
            hear nothing from then on, and there is no way back.",
        affects: "Kafka 3.9 in a migration",
        releases: Releases::Kafka(&["3.9"]),
        triggers: &[ControllerWithoutFlag],
        source: "KAFKA-20960, ActivationRecordsGenerator",
        avoided_by: "Keep the flag in the file of every controller until MigratingZkBrokerCount \
            is 0.",
        evidence: Evidence::Seen(&["3.9.2"]),
    }
    StaleMigrationZnode {
        name: "stale-migration-znode",
        what_happens: "/migration is left from an earlier attempt, so the next one skips the \
            copy. It then makes ZooKeeper equal to its own metadata, which is empty or outdated: \
            topics are deleted.",
        affects: "Kafka 3.9 in a migration",
        releases: Releases::Kafka(&["3.9"]),
        triggers: &[Fault],
        source: "KAFKA-17146, ZkMigrationLeadershipState.initialZkMigrationComplete",
        avoided_by: "In a rollback, delete /migration and the disks of the controllers.",
        evidence: Evidence::Seen(&["3.9.2"]),
    }
    CopyUnrecorded {
        name: "copy-unrecorded",
        what_happens: "The metadata log has the copy, and /migration does not say so: the \
            controller died between the two, or the znode was deleted. Every later driver gives \
            up, and brokers in ZooKeeper mode have no controller.",
        affects: "Kafka 3.9 in a migration",
        releases: Releases::Kafka(&["3.9"]),
        triggers: &[Fault],
        source: "KRaftMigrationDriver.WaitForControllerQuorumEvent",
        avoided_by: "Roll back, empty the disks of the controllers, and begin again.",
        evidence: Evidence::NotPlayable("it has no story yet"),
    }
    DualWriteFails {
        name: "dual-write-fails",
        what_happens: "A change that fails in ZooKeeper is not repeated, and not sent to brokers \
            in ZooKeeper mode. If the answer to a write of /migration is lost, all later changes \
            fail, too.",
        affects: "Kafka 3.9 in a migration",
        releases: Releases::Kafka(&["3.9"]),
        triggers: &[Fault],
        source: "KRaftMigrationDriver.MetadataChangeEvent",
        avoided_by: "After any trouble with ZooKeeper, restart the active controller, and watch \
            ZkWriteBehindLag.",
        evidence: Evidence::NotPlayable("it has no story yet"),
    }
    HybridMissesDeletion {
        name: "hybrid-misses-deletion",
        what_happens: "A broker in ZooKeeper mode is fenced while a topic is deleted. Nobody \
            tells it later, so it keeps the logs, and refuses its replicas of a new topic with \
            that name.",
        affects: "Kafka 3.9 in a migration",
        releases: Releases::Kafka(&["3.9"]),
        triggers: &[TopicDeletion],
        source: "MigrationPropagator.sendRPCsToBrokersFromMetadataDelta",
        avoided_by: "Delete no topics in hybrid mode, or restart the active controller when all \
            brokers are back.",
        evidence: Evidence::NotPlayable("it has no story yet"),
    }
    HybridDiskNeverLeads {
        name: "hybrid-disk-never-leads",
        what_happens: "A broker in ZooKeeper mode gets a new disk during dual write. Its replicas \
            of topics that KRaft has created stay assigned to the old directory, so it joins \
            their ISRs but is never elected.",
        affects: "Kafka 3.9 in a migration",
        releases: Releases::Kafka(&["3.9"]),
        triggers: &[EmptyDisk],
        source: "ReplicationControlManager.LeaderAcceptor, KafkaServer.startup",
        avoided_by: "Replace no disk until its broker runs in KRaft mode.",
        evidence: Evidence::Seen(&["3.9.2"]),
    }
    RollbackLosesChanges {
        name: "rollback-loses-changes",
        what_happens: "What KRaft has committed and not yet written to ZooKeeper is lost in a \
            rollback: leaders, ISRs, topics and producer ids go back.",
        affects: "Kafka 3.9 in a migration",
        releases: Releases::Kafka(&["3.9"]),
        triggers: &[Fault],
        source: "KRaftMigrationDriver, which the controller does not wait for",
        avoided_by: "Stop the controllers only while ZkWriteBehindLag is 0 and nothing else \
            happens.",
        evidence: Evidence::NotPlayable("it has no story yet"),
    }
    RollbackPartitionEpoch {
        name: "rollback-partition-epoch",
        what_happens: "After a rollback, the epoch of a partition is the version of its znode \
            again, which differs from what its leader has from KRaft. The leader cannot change \
            its ISR, or ignores the controller, until it restarts.",
        affects: "Kafka 3.9 in a migration",
        releases: Releases::Kafka(&["3.9"]),
        triggers: &[Fault],
        source: "KafkaController.tryProcessAlterPartition, Partition.makeLeader",
        avoided_by: "Restart all brokers soon after a rollback, without waiting for full ISRs \
            for long.",
        evidence: Evidence::NotPlayable("it has no story yet"),
    }
    RollbackMeetsNewDisk {
        name: "rollback-meets-new-disk",
        what_happens: "A disk that was replaced on a KRaft broker has version 1 in \
            meta.properties. The broker does not start in ZooKeeper mode without the flag.",
        affects: "Kafka 3.9 in a migration",
        releases: Releases::Kafka(&["3.9"]),
        triggers: &[EmptyDisk],
        source: "KAFKA-20762, MetaPropertiesEnsemble.verify",
        avoided_by: "Write version=0 and broker.id into that file, or empty the disk.",
        evidence: Evidence::NotPlayable("it has no story yet"),
    }

    // -- ZooKeeper

    UnsyncedSnapshotLost {
        name: "unsynced-snapshot-lost",
        what_happens: "A ZooKeeper follower keeps what it got from its leader only in a snapshot, \
            which it does not sync. After a power loss it starts with a gap in its history.",
        affects: "ZooKeeper 3.4",
        releases: Releases::ZooKeeper(&["3.4.6", "3.4.14"]),
        triggers: &[PowerLoss],
        source: "ZOOKEEPER-2872",
        avoided_by: "ZooKeeper 3.6.3 or later.",
        evidence: Evidence::NotPlayable("it needs a power loss"),
    }
    EpochEnteredBeforeHistory {
        name: "epoch-entered-before-history",
        what_happens: "A ZooKeeper follower stores a new epoch before the leader's transactions \
            are on its disk. After a crash it has the epoch without them, and can win an election \
            against servers that have more.",
        affects: "ZooKeeper 3.4.14 and 3.6.3",
        releases: Releases::ZooKeeper(&["3.4.14", "3.6.3"]),
        triggers: &[Fault],
        source: "ZOOKEEPER-3911, ZOOKEEPER-4643",
        avoided_by: "ZooKeeper 3.9.3 or later.",
        evidence: Evidence::NotPlayable("it needs a crash between two writes of one process"),
    }
    EpochRenameUndone {
        name: "epoch-rename-undone",
        what_happens: "A ZooKeeper server replaces its epoch files by renaming, and does not sync \
            the directory. After a power loss it can start with an earlier epoch than it has \
            promised.",
        affects: "all releases of ZooKeeper",
        releases: Releases::All,
        triggers: &[PowerLoss],
        source: "AtomicFileOutputStream.close",
        avoided_by: "A file system that makes renames durable at once (the mount option dirsync).",
        evidence: Evidence::NotPlayable("it needs a power loss"),
    }
    EmptyLogStopsZookeeper {
        name: "empty-log-stops-zookeeper",
        what_happens: "A full disk or a power loss leaves a transaction log without a header. The \
            ZooKeeper server then exits at every start.",
        affects: "ZooKeeper up to 3.9",
        releases: Releases::All,
        triggers: &[PowerLoss, DiskFault],
        source: "ZOOKEEPER-2332",
        avoided_by: "Remove the empty file, and start the server again.",
        evidence: Evidence::NotPlayable("it needs a full disk or a power loss"),
    }
}
