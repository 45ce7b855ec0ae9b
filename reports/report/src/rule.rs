//! The rules that a run can violate.

use std::fmt;

use serde::{Serialize, Serializer};

use crate::finding_code::FindingCode;

macro_rules! rules {
    ($($variant:ident = $name:literal,)+) => {
        /// An invariant, a kind of expectation, or an error in the cluster's files. Users see its
        /// name, which `rehearsal explain` describes. A test can compare a rule with its name.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[non_exhaustive]
        pub enum Rule {
            /// An error in the cluster's files. Its name is the code, such as `K06`.
            FileError(FindingCode),
            $(#[doc = $name] $variant,)+
        }

        impl Rule {
            /// Every rule except the errors in files, ordered by name.
            pub const ALL: &[Self] = &[$(Self::$variant,)+];

            /// The name, such as `committed-record-lost`.
            pub fn as_str(self) -> &'static str {
                match self {
                    Self::FileError(code) => code.as_str(),
                    $(Self::$variant => $name,)+
                }
            }
        }
    };
}

rules! {
    AcknowledgedBeforeCommitted = "acknowledged-before-committed",
    AcknowledgedOffset = "acknowledged-offset",
    AcksOneRecordLost = "acks-one-record-lost",
    ActiveOffsetsExpired = "active-offsets-expired",
    AdminCommandTakesEffect = "admin-command-takes-effect",
    AdminOperationCompletes = "admin-operation-completes",
    ApplicationRecovers = "application-recovers",
    AssignedLogDeleted = "assigned-log-deleted",
    BatchWronglyRefused = "batch-wrongly-refused",
    BootstrapRecordsOnce = "bootstrap-records-once",
    BrokerEpochs = "broker-epochs",
    BrokerFencedEarly = "broker-fenced-early",
    BrokerRejoins = "broker-rejoins",
    CheckpointAheadOfLog = "checkpoint-ahead-of-log",
    CommittedMetadataLost = "committed-metadata-lost",
    CommittedMetadataTruncated = "committed-metadata-truncated",
    CommittedRecordLost = "committed-record-lost",
    CommittedRecordTruncated = "committed-record-truncated",
    CommittedWriteLost = "committed-write-lost",
    CompactionKeepsLatest = "compaction-keeps-latest",
    ConsistentZnodeReads = "consistent-znode-reads",
    ConsumedRecordChanged = "consumed-record-changed",
    ConsumerOrder = "consumer-order",
    ConsumerPosition = "consumer-position",
    ConsumerSkipsRecord = "consumer-skips-record",
    ControlledShutdownHandsOver = "controlled-shutdown-hands-over",
    ControllerAnswersAfterCommit = "controller-answers-after-commit",
    CorruptBatchServed = "corrupt-batch-served",
    DataLoss = "data-loss",
    Deadlock = "deadlock",
    DualWriteKeepsUp = "dual-write-keeps-up",
    EligibleReplicasAreComplete = "eligible-replicas-are-complete",
    EligibleReplicasStay = "eligible-replicas-stay",
    EphemeralsEndWithSession = "ephemerals-end-with-session",
    EpochFencing = "epoch-fencing",
    ExactlyOnce = "exactly-once",
    Expect = "expect",
    FencedBrokerInIsr = "fenced-broker-in-isr",
    FetchAnsweredInTime = "fetch-answered-in-time",
    FinalizedAfterBrokers = "finalized-after-brokers",
    FlushBeforeAck = "flush-before-ack",
    FlushedRecordLost = "flushed-record-lost",
    GroupCommitsAndOwners = "group-commits-and-owners",
    GroupGenerations = "group-generations",
    GroupOffsetsAsCommitted = "group-offsets-as-committed",
    GroupReadsAllPartitions = "group-reads-all-partitions",
    GroupSkipsRecord = "group-skips-record",
    Guest = "guest",
    HealthyMemberStays = "healthy-member-stays",
    HighWatermarkOrder = "high-watermark-order",
    IdempotentOnceInOrder = "idempotent-once-in-order",
    IsolatedQuorumLeaderResigns = "isolated-quorum-leader-resigns",
    IsolatedZooKeeperStepsDown = "isolated-zookeeper-steps-down",
    IsrFollowsReplicas = "isr-follows-replicas",
    IsrHasCommittedRecords = "isr-has-committed-records",
    IsrJoinedTooEarly = "isr-joined-too-early",
    JoinGroupAnswered = "join-group-answered",
    LeaderAnswersProducer = "leader-answers-producer",
    LeaderEpochBump = "leader-epoch-bump",
    LeaderEpochCache = "leader-epoch-cache",
    LeaderFromIsr = "leader-from-isr",
    LeaderInIsr = "leader-in-isr",
    LeaderIsrHasCommittedRecords = "leader-isr-has-committed-records",
    LeaderWaitsForIsr = "leader-waits-for-isr",
    LinearizableWrites = "linearizable-writes",
    LiveSessionReportedExpired = "live-session-reported-expired",
    LogHasWhatWasWritten = "log-has-what-was-written",
    LogMatching = "log-matching",
    MarkersBeforeCompletion = "markers-before-completion",
    MemberSession = "member-session",
    MetadataHighWatermark = "metadata-high-watermark",
    MetadataImageMatchesLog = "metadata-image-matches-log",
    MetadataLogMatching = "metadata-log-matching",
    MetadataOnAMajority = "metadata-on-a-majority",
    MetadataReachesBrokers = "metadata-reaches-brokers",
    MetadataSnapshotAtLogStart = "metadata-snapshot-at-log-start",
    MigrationCopiesEverything = "migration-copies-everything",
    MinInsyncReplicas = "min-insync-replicas",
    MovedReplicaRemoved = "moved-replica-removed",
    MultiIsAtomic = "multi-is-atomic",
    NewestControllerDecides = "newest-controller-decides",
    OffsetsGoWithTopic = "offsets-go-with-topic",
    OneClientPerSession = "one-client-per-session",
    OneControllerPerEpoch = "one-controller-per-epoch",
    OneGroupCoordinator = "one-group-coordinator",
    OneLeaderPerEpoch = "one-leader-per-epoch",
    OneQuorumLeaderPerEpoch = "one-quorum-leader-per-epoch",
    OneVotePerEpoch = "one-vote-per-epoch",
    OneVoterChangeAtATime = "one-voter-change-at-a-time",
    OneZooKeeperLeaderAtATime = "one-zookeeper-leader-at-a-time",
    OneZooKeeperLeaderPerEpoch = "one-zookeeper-leader-per-epoch",
    Outage = "outage",
    Panic = "panic",
    PartitionEpochFencing = "partition-epoch-fencing",
    PartitionGetsLeader = "partition-gets-leader",
    PartitionsKeepReplicas = "partitions-keep-replicas",
    PreVoteMajority = "pre-vote-majority",
    PreferredLeaderReturns = "preferred-leader-returns",
    ProducerFailsForAReason = "producer-fails-for-a-reason",
    ProducerOrder = "producer-order",
    QuorumMakesProgress = "quorum-makes-progress",
    ReadBelowHighWatermark = "read-below-high-watermark",
    ReadCommitted = "read-committed",
    ReadReplicaInSync = "read-replica-in-sync",
    ReassignmentKeepsOldReplicas = "reassignment-keeps-old-replicas",
    RecoveredHighWatermark = "recovered-high-watermark",
    RecoveredLogHasGap = "recovered-log-has-gap",
    Recovery = "recovery",
    RefusedBatchAppended = "refused-batch-appended",
    ReplicaLagTime = "replica-lag-time",
    ReplicaPlacement = "replica-placement",
    ReplicasAgree = "replicas-agree",
    ReplicationFactor = "replication-factor",
    RequestStorm = "request-storm",
    ResultChanged = "result-changed",
    ResultDuplicated = "result-duplicated",
    ResultLost = "result-lost",
    ResultOfAbortedInput = "result-of-aborted-input",
    ResultRejected = "result-rejected",
    ResultReordered = "result-reordered",
    RetentionTime = "retention-time",
    RetryWithoutBackoff = "retry-without-backoff",
    RollbackKeepsMetadata = "rollback-keeps-metadata",
    SequentialZnodesIncrease = "sequential-znodes-increase",
    ServerCrashes = "server-crashes",
    SessionExpiresOnTime = "session-expires-on-time",
    SessionReplyOrder = "session-reply-order",
    SessionWriteOrder = "session-write-order",
    StableQuorumLeader = "stable-quorum-leader",
    StaleLeaderCommits = "stale-leader-commits",
    SyncSeesCommitted = "sync-sees-committed",
    ThreadDies = "thread-dies",
    ThrottleSparesIsr = "throttle-spares-isr",
    TopicConfigTakesEffect = "topic-config-takes-effect",
    TopicStaysDeleted = "topic-stays-deleted",
    TopicsAsRequested = "topics-as-requested",
    TransactionEndsInTime = "transaction-ends-in-time",
    TransactionIsAtomic = "transaction-is-atomic",
    TransactionTimeout = "transaction-timeout",
    TransactionalIdState = "transactional-id-state",
    UncommittedRecordDeleted = "uncommitted-record-deleted",
    UnexpectedException = "unexpected-exception",
    UniqueProducerIds = "unique-producer-ids",
    VoterCatchesUp = "voter-catches-up",
    WatchFiresOnce = "watch-fires-once",
    ZabIntegrity = "zab-integrity",
    ZabPrimaryIntegrity = "zab-primary-integrity",
    ZabPrimaryOrder = "zab-primary-order",
    ZabTotalOrder = "zab-total-order",
    ZnodePermissions = "znode-permissions",
    ZnodeTimes = "znode-times",
    ZombieIsFenced = "zombie-is-fenced",
    ZooKeeperEpochOrder = "zookeeper-epoch-order",
    ZooKeeperEpochPromise = "zookeeper-epoch-promise",
    ZooKeeperRecoversHistory = "zookeeper-recovers-history",
    ZooKeeperSyncBeforeAck = "zookeeper-sync-before-ack",
    ZooKeeperTreesAgree = "zookeeper-trees-agree",
}

impl Rule {
    /// Parses the name of a rule in a user's file or argument.
    pub fn named(name: &str) -> Option<Self> {
        let file_errors = FindingCode::ALL.iter().copied().map(Self::FileError);
        Self::ALL.iter().copied().chain(file_errors).find(|rule| rule.as_str() == name)
    }

    /// The names of several rules, separated by commas.
    pub fn join(rules: &[Self]) -> String {
        Vec::from_iter(rules.iter().map(|rule| rule.as_str())).join(", ")
    }

    /// Whether the scenario states this rule, as opposed to an invariant that always applies.
    pub fn is_expectation(self) -> bool {
        matches!(self, Self::Expect | Self::Outage | Self::DataLoss)
    }
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl AsRef<str> for Rule {
    fn as_ref(&self) -> &str {
        self.as_str()
    }
}

impl Serialize for Rule {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_str())
    }
}

impl PartialEq<&str> for Rule {
    fn eq(&self, name: &&str) -> bool {
        self.as_str() == *name
    }
}
