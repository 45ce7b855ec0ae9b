//! The mechanisms of a broker: those of its release, unless a scenario chooses others.
//!
//! Injected defects test that every check can fail. No version had them, except those that are
//! named after a ticket.

use std::ops::{Deref, DerefMut};

use kafka_wire::release::KafkaRelease;
pub use kafka_wire::release::broker_mechanisms::*;
use machine::SortedSet;
use serde::{Deserialize, Serialize};

/// A deliberate defect, and the check that detects it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum InjectedDefect {
    /// acks=all is acknowledged as soon as the leader has appended (`committed-record-lost`).
    AcknowledgesBeforeReplication,
    /// Consumers read up to the log end (`read-below-high-watermark`).
    ServesBeyondHighWatermark,
    /// A leader that has become a follower still appends records (`one-leader-per-epoch` and
    /// `log-matching`).
    AppendsAfterSteppingDown,
    /// The high watermark may decrease within one epoch (`high-watermark-order`).
    DecreasesHighWatermark,
    /// The leader shrinks its ISR without updating ZooKeeper (`leader-waits-for-isr` and
    /// `stale-leader-commits`).
    ShrinksIsrWithoutZookeeper,
    /// Control requests of an old controller are applied (`epoch-fencing`).
    AcceptsStaleControllerEpoch,
    /// A leader outside the ISR is elected although unclean elections are disabled
    /// (`leader-from-isr` and `committed-record-lost`).
    ElectsOutsideIsr,
    /// All partitions of a new topic get the same replicas (`replica-placement`).
    AssignsUnevenly,
    /// Recovery keeps bytes with a wrong checksum (`corrupt-batch-served`).
    KeepsTornTail,
    /// Checkpoints are ahead of the logs (`flushed-record-lost` and `checkpoint-ahead-of-log`).
    CheckpointsAhead,
    /// The produce response contains the offset after that of the record (`acknowledged-offset`).
    AnswersWrongOffset,
    /// Records of a rejected request are appended (`refused-batch-appended`).
    AppendsRejectedBatches,
    /// The consumer receives a batch twice (`consumer-order`).
    ServesBatchTwice,
    /// A follower never truncates its log (`replicas-agree` and `consumed-record-changed`).
    NeverTruncates,
    /// The high watermark is the leader's log end offset, regardless of its followers
    /// (`isr-has-committed-records` and `leader-isr-has-committed-records`).
    CommitsWithoutFollowers,
    /// A leader that shrinks its ISR also removes itself (`leader-in-isr`).
    RemovesLeaderFromIsr,
    /// A leader does not add its epochs to the leader epoch cache (`leader-epoch-cache`).
    SkipsLeaderEpochCache,
    /// A new controller reuses the epoch of the previous one (`one-controller-per-epoch` and
    /// `newest-controller-decides`).
    ReusesControllerEpoch,
    /// The controller elects no new leader for a partition whose leader is offline
    /// (`partition-gets-leader`).
    ElectsNoLeader,
    /// The controller checks only once whether leadership should return to the preferred replicas
    /// (`preferred-leader-returns`).
    RebalancesOnce,
    /// The config of a deleted topic remains in ZooKeeper (`topic-stays-deleted`).
    LeavesTopicConfig,
    /// Adding partitions changes the assignment of existing ones (`partitions-keep-replicas`).
    ReassignsExistingPartitions,
    /// A leader never expands its ISR (`isr-follows-replicas`).
    NeverExpandsIsr,
    /// A produce request that waits for replicas is never answered (`batch-gets-answer` and
    /// `leader-answers-producer`).
    ForgetsDelayedProduce,
    /// The high watermark of a recovered log is the checkpointed one, even if that is beyond the
    /// log end (KAFKA-9491) (`recovered-high-watermark`).
    TrustsHighWatermarkCheckpoint,
    /// Retention also deletes uncommitted segments (`uncommitted-record-deleted`).
    DeletesUncommitted,
    /// A leader appends the repeated batches of idempotent producers (`idempotent-once-in-order`).
    AppendsRepeatedBatches,
    /// A broker does not register again in a new session (`broker-rejoins`).
    RegistersOnce,

    // Replication
    /// acks=all needs one in-sync replica less than `min.insync.replicas` (`min-insync-replicas`).
    AcceptsOneReplicaLess,
    /// A leader uses a smaller ISR before ZooKeeper has stored it (`isr-has-committed-records`).
    UsesShrunkIsrAtOnce,
    /// A new leader treats its whole log as committed (`isr-has-committed-records`).
    NewLeaderCommitsItsLog,
    /// A follower joins the ISR while it still lacks up to ten committed records
    /// (`isr-joined-too-early`).
    AdmitsFollowersEarly,
    /// A leader remembers the highest offset that a follower ever had, not the latest one
    /// (`isr-has-committed-records` and `isr-joined-too-early`).
    RemembersHighestFetchOffset,
    /// A follower fetches at once in a new epoch, and truncates only if the leader's log is shorter
    /// (`replicas-agree`).
    FetchesWithoutTruncating,
    /// A follower keeps the first record that differs from the leader's log (`replicas-agree`).
    TruncatesOneRecordTooFew,
    /// A leader answers every question for the end of an epoch with its log end (`replicas-agree`).
    EpochEndIsLogEnd,
    /// A truncated log keeps the epochs of the removed records (`leader-epoch-cache`).
    KeepsEpochsOfTruncatedRecords,
    /// A follower adopts its leader's high watermark, even if its own log is shorter
    /// (`high-watermark-order`).
    FollowerBelievesHighWatermark,
    /// After a fetch without new records, a leader forgets that this follower may join the ISR
    /// (`isr-follows-replicas`).
    ForgetsIdleFollowers,
    /// With `flush.messages`, a follower fetches the next records before the last ones are synced
    /// (`flush-before-ack`).
    FollowerAcksBeforeFlush,
    /// Consumers that start at the end start at the log end, not at the high watermark
    /// (`read-below-high-watermark`).
    LatestOffsetIsLogEnd,

    // Waiting requests
    /// A produce request for several partitions is answered when the first one is replicated
    /// (`acknowledged-before-committed`).
    AnswersAfterFirstPartition,
    /// A produce request that has timed out is answered without an error
    /// (`acknowledged-before-committed`).
    AcknowledgesExpiredProduce,
    /// A leader that steps down answers its waiting producers without an error
    /// (`acknowledged-before-committed`).
    AcknowledgesWhenSteppingDown,

    // Logs
    /// The recovery point advances when a sync is requested, not when it is complete
    /// (`checkpoint-ahead-of-log`).
    AdvancesRecoveryPointBeforeSync,
    /// `retention.ms` is read as a thousandth of it (`retention-time`).
    RetentionCountsSeconds,
    /// Logs of deleted topics remain (`topic-stays-deleted`).
    KeepsDeletedReplicas,
    /// A running leader ignores a new value of `min.insync.replicas` (`min-insync-replicas`).
    KeepsOldMinInsyncReplicas,

    // Transactions
    /// `read_committed` consumers read up to the high watermark (`read-committed`).
    ServesOpenTransactions,
    /// Fetch responses do not list aborted transactions (`read-committed`).
    ServesAbortedTransactions,
    /// A transaction that has timed out is committed (`transaction-is-atomic`).
    CommitsTimedOutTransactions,
    /// A transaction coordinator does not compare the epochs of producers (`zombie-is-fenced`).
    AcceptsFencedProducers,
    /// A new transaction coordinator keeps the first record of each id, not the last one
    /// (`transactional-id-state`).
    LoadsOldestTransactionState,
    /// Transactions never time out (`transaction-ends-in-time`).
    KeepsTransactionsOpen,

    // The controller
    /// The election of a preferred leader does not begin a new epoch (`leader-epoch-bump`).
    PreferredElectionKeepsEpoch,
    /// The last replica is removed from the ISR when its broker fails (`leader-in-isr`).
    EmptiesIsr,
    /// A reassignment deletes the old replicas before the new ones are in sync
    /// (`reassignment-keeps-old-replicas`).
    CompletesReassignmentEarly,
    /// One of the brokers is never told of new leaders (`metadata-reaches-brokers` and
    /// `broker-rejoins`).
    MetadataSkipsABroker,
    /// A request to a broker is not repeated after its connection was lost (`broker-rejoins`).
    DropsInterruptedControlRequests,

    // Bugs of released versions, by ticket (scenarios/failing/HISTORY.md)
    /// Before 0.8.2: a leader does not read its ISR back after BADVERSION. If the reply to a
    /// successful update is lost, it never changes the ISR again in this epoch.
    #[serde(rename = "kafka-1382")]
    Kafka1382,
    /// Before 0.8.2: a restarted broker forgets the high watermark of a partition that has no live
    /// leader. With `truncation = by-high-watermark` it then removes its whole log.
    #[serde(rename = "kafka-1647")]
    Kafka1647,
    /// Up to 0.9.0.0: a follower that was ahead of its leader removes its whole log, if the leader
    /// has overtaken it when it asks for the log end.
    #[serde(rename = "kafka-2143")]
    Kafka2143,
    /// Up to 2.0.0: a follower that is out of range because its leader's log is shorter halts its
    /// broker, unless unclean elections are enabled (KAFKA-7414 removed this).
    #[serde(rename = "kafka-3410")]
    Kafka3410,
    /// Before 0.10.2: the high watermark does not wait for a follower that keeps up outside the
    /// ISR. Under a steady load that follower never reaches it.
    #[serde(rename = "kafka-4485")]
    Kafka4485,
    /// Before 2.2: a broker stays unregistered if the znode of its expired session still exists
    /// (ZOOKEEPER-2985).
    #[serde(rename = "kafka-7165")]
    Kafka7165,
    /// 0.11.0–2.0.0: a leader records its epoch only with its first record. Until then it cannot
    /// answer a follower that has an epoch which it lacks, and that one truncates to its high
    /// watermark.
    #[serde(rename = "kafka-7415")]
    Kafka7415,
    /// Before 2.4: a fetch that fails makes the leader forget the follower's log end. A follower
    /// that has all records can leave the ISR.
    #[serde(rename = "kafka-8400")]
    Kafka8400,

    // Planted by a reader who had not seen the checks
    /// The high watermark passes a lagging follower that is still in the ISR. An in-sync replica
    /// then lacks committed records (`isr-has-committed-records`).
    CommitsWithoutLaggingFollowers,
    /// `min.insync.replicas` is not checked again when records are committed. acks=all is then
    /// acknowledged with fewer copies than that (`min-insync-replicas`).
    ChecksMinIsrOnlyBeforeAppend,
    /// After a conflict, a leader takes whatever it reads back for its own ISR update. A replaced
    /// leader then commits with an ISR that ZooKeeper does not have (`leader-waits-for-isr`).
    AdoptsVersionAfterConflict,
    /// A leader writes its ISR without an expected version. A replaced leader then overwrites the
    /// election of its successor (`epoch-fencing`).
    WritesIsrUnconditionally,
    /// A follower leaves the ISR after half of the time that `replica.lag.time.max.ms` grants it
    /// (`replica-lag-time`).
    ShrinksIsrEarly,
    /// The task that shrinks ISRs runs only once. A follower that is registered but cut off then
    /// blocks acks=all for longer than `replica.lag.time.max.ms` allows (`replica-lag-time`).
    ShrinksIsrOnce,
    /// A leader answers without waiting for the sync that `flush.messages` promises
    /// (`flush-before-ack`).
    LeaderAcksBeforeFlush,
    /// The latest offset for clients is the start of the leader's epoch. A consumer that starts at
    /// the end receives records that were committed long before (`consumer-position`).
    LatestOffsetIsEpochStart,
    /// Consumers are told the last offset of an epoch instead of the one after it. They see a
    /// truncation that never happened, and read a record twice (`consumer-position`).
    EpochEndIsLastOffset,
    /// A consumer with an old leader epoch gets OFFSET_OUT_OF_RANGE for a valid offset. It resets
    /// its position, and skips or repeats records (`consumer-position`).
    FencedConsumersAreOutOfRange,
    /// A segment expires with its first record, not its last. Records that are younger than
    /// `retention.ms` are deleted (`retention-time`).
    RetentionUsesFirstTimestamp,
    /// Recovery reads one byte too few of the last segment, and cuts off a valid batch. A mere
    /// crash of the process loses a record (`flushed-record-lost`).
    RecoveryDropsLastBatch,
    /// After a leader has failed, all live replicas form the new ISR, even those that lack
    /// committed records (`isr-has-committed-records`).
    ElectionAdmitsLiveReplicas,
    /// The controller does not pass on the ISR changes of leaders. Clients are shown an outdated
    /// ISR for good (`metadata-reaches-brokers`).
    KeepsIsrChangesFromBrokers,
    /// A controller after the first one does not watch the topics that it finds. Partitions that
    /// are added to them never get a leader (recovery).
    WatchesOnlyNewTopics,
    /// The controller regards a broker as shutting down even after its restart, and never elects it
    /// again, not even as the last in-sync replica (`partition-gets-leader`).
    RemembersControlledShutdown,
    /// A restarted broker hears only of the partitions that it hosts, and tells clients that the
    /// other ones do not exist (`metadata-reaches-brokers`).
    SendsNewBrokersNoMetadata,
    /// The deletion of a topic does not wait for offline brokers, which keep its records for good
    /// (`topic-stays-deleted`).
    DeletesTopicWithoutOfflineReplicas,

    // Consumer groups
    /// A new coordinator uses the first offset that it reads for a partition, not the last
    /// (`group-commits-and-owners`).
    LoadsOldestOffsets,
    /// The leader of a group gives the same partitions to several members
    /// (`group-commits-and-owners`).
    AssignsOverlappingRanges,
    /// A new coordinator counts generations from the beginning (`group-generations`).
    ForgetsGenerations,
    /// Offsets are committed for members of any generation (`group-generations`).
    AcceptsStaleCommits,
    /// The offsets topic gets only as many replicas as there are live brokers
    /// (`offsets-topic-settings`).
    UnderReplicatesOffsetsTopic,
    /// A broker goes on coordinating groups when it no longer leads their partition
    /// (`one-group-coordinator`).
    KeepsGroupsAfterResigning,
    /// Offsets expire although their group has members (`active-offsets-expired`).
    ExpiresOffsetsInUse,

    // Clients
    /// A producer repeats a failed batch after those that wait behind it (`producer-order`).
    ProducerRetriesLast,
    /// A producer takes a lost connection for an acknowledgement (`acknowledged-offset`).
    ProducerTrustsLostConnections,
    /// A consumer drops the first batch after an error (`consumer-skips-record`).
    ConsumerDropsBatchAfterError,

    // Planted by a reader who had not seen the checks: replication and logs
    /// A repeated batch is acknowledged without waiting until its first copy is committed. With
    /// acks=all, only the leader may have it (`acknowledged-before-committed`).
    AcknowledgesDuplicatesAtOnce,
    /// acks=all is acknowledged when the high watermark reaches the last record, not when it has
    /// passed it. That record is not replicated yet (`acknowledged-before-committed`).
    AcknowledgesOneOffsetEarly,
    /// A leader recognises only the last batch of a producer, not the last five. The retry of an
    /// earlier one is rejected as out of order, although it is in the log
    /// (`batch-wrongly-refused`).
    DeduplicatesOnlyLastBatch,
    /// A marker does not raise the epoch of its producer in the log. A fenced producer can still
    /// append after its transaction was aborted (`zombie-is-fenced`).
    MarkerKeepsProducerEpoch,
    /// Recovery takes the producers from the last snapshot, without the batches after it. Retries
    /// are then appended twice, and open or aborted transactions are read as committed
    /// (`idempotent-once-in-order` and `read-committed`).
    RecoverySkipsProducerReplay,
    /// A follower does not index aborted transactions. Once it leads, `read_committed` consumers
    /// receive their records (`read-committed`).
    FollowerSkipsTransactionIndex,
    /// Aborted transactions are looked up only in the segment that is read. If the marker is in a
    /// later one, `read_committed` consumers receive aborted records (`read-committed`).
    SearchesOneTransactionIndex,
    /// A fetch also lists the transaction that was aborted just before its offset. The consumer
    /// never sees that marker, and drops committed records of the same producer (`read-committed`).
    ListsAbortBeforeFetchOffset,
    /// A new coordinator is given its partition only up to the high watermark, which lags after an
    /// election. Acknowledged offsets and transaction states are lost (`group-commits-and-owners`).
    ReadsInternalTopicsToHighWatermark,
    /// A follower that learns of an epoch before its leader gives up as if it were fenced. It does
    /// not replicate until the next epoch (`isr-follows-replicas`).
    DropsPartitionOnUnknownEpoch,
    /// A leader that stays leader in a new epoch keeps the old version of its state znode. It can
    /// neither shrink nor expand its ISR any more (`isr-follows-replicas`).
    ReelectedLeaderKeepsZkVersion,
    /// A new leader does not count its in-sync followers as caught up. One that has not fetched by
    /// the next check leaves the ISR before `replica.lag.time.max.ms` has passed
    /// (`replica-lag-time`).
    NewLeaderGrantsNoLagTime,
    /// A follower that has all records is checked for lag as well. Healthy followers leave the ISR
    /// when nothing is produced (`replica-lag-time`).
    ShrinksIsrOfIdlePartitions,
    /// A new leader does not shrink its ISR until all members have fetched. One that is cut off
    /// blocks acks=all for longer than `replica.lag.time.max.ms` allows (`replica-lag-time`).
    ShrinksIsrOnlyAfterFirstFetch,
    /// `min.insync.replicas` also rejects records with acks=0 and acks=1, which need only a leader
    /// (`batch-wrongly-refused`).
    AppliesMinIsrToAllAcks,
    /// A consumer that is ahead of the lagging high watermark of a new leader gets
    /// OFFSET_OUT_OF_RANGE for a valid offset. It skips or repeats records (`consumer-position`).
    OutOfRangeAboveHighWatermark,
    /// The fetch of a consumer is not answered after `fetch.max.wait.ms`, but only when there are
    /// records. On an idle partition, requests to a healthy broker time out
    /// (`fetch-answered-in-time`).
    ForgetsExpiredConsumerFetch,
    /// StopReplica deletes the log even if it is only to stop fetching. A controlled shutdown
    /// destroys copies of committed records (`assigned-log-deleted`).
    DeletesStoppedReplicas,
    /// A follower does not write the epochs of fetched batches to their file. After a clean restart
    /// its epochs do not match its log, and it truncates committed records (`leader-epoch-cache`).
    FollowerSkipsEpochCheckpoint,
    /// A segment expires with the one before it. Retention deletes one segment too many, with
    /// records that are younger than `retention.ms` (`retention-time`).
    RetentionChecksPreviousSegment,

    // Planted by a reader who had not seen the checks: the controller
    /// A new controller does not load the reassignments in progress. They never complete, and their
    /// partitions keep both the old and the new replicas (`admin-operation-completes`).
    FailoverForgetsReassignments,
    /// The controller does not watch the ISR of a partition that it reassigns. The reassignment
    /// does not complete when the target replicas have caught up (`admin-operation-completes`).
    ReassignmentMissesIsrChanges,
    /// Replicas that a reassignment removes are stopped but not deleted. A live broker keeps the
    /// log of a partition that was moved away from it (`moved-replica-removed`).
    OnlyStopsRemovedReplicas,
    /// The cancellation of a reassignment is acknowledged but not carried out. The partition does
    /// not return to its original replicas (`admin-command-takes-effect`).
    IgnoresReassignmentCancellation,
    /// A reassignment ends with its replicas in the order of their ids. The preferred leader is not
    /// the one that the operator asked for (`partitions-keep-replicas`).
    SortsReassignedReplicas,
    /// A new controller elects no leaders for the offline partitions that it finds. They stay
    /// offline despite live in-sync replicas, until a broker comes or goes
    /// (`partition-gets-leader`).
    FailoverSkipsElections,
    /// A controller resigns neither when its session expires nor when it sees its successor. Two
    /// brokers then act as the controller (`newest-controller-decides`).
    StaysControllerAfterExpiry,
    /// A deletion that waits for an offline broker is not resumed when the broker is back. This
    /// controller never deletes the topic (`admin-operation-completes`).
    KeepsTopicsIneligibleForDeletion,
    /// Brokers get no UpdateMetadata when a topic is deleted. They go on telling clients that it
    /// exists and has leaders (`moved-replica-removed`).
    KeepsDeletedTopicsInMetadata,
    /// A controlled shutdown never moves the last partition that the broker leads. The broker stops
    /// as its leader, although an in-sync replica could have taken over
    /// (`controlled-shutdown-hands-over`).
    ControlledShutdownSkipsLastPartition,
    /// The controller removes a follower from the ISR without a new leader epoch. The leader
    /// ignores that, waits for the follower, and can no longer change the ISR
    /// (`leader-epoch-bump`).
    FollowerRemovalKeepsEpoch,
    /// Elections use the ISR that the controller has cached, not the one just read. A replica that
    /// the leader has removed since then counts as in sync, though it lacks committed records
    /// (`leader-from-isr` and `isr-has-committed-records`).
    ElectsFromCachedIsr,
    /// After a preferred election, the previous leader gets no LeaderAndIsr request. It goes on
    /// accepting records as a leader, and does not follow the new one (`broker-rejoins`).
    PreferredElectionSkipsOldLeader,
    /// A broker does not watch `/config/changes` again in a new session. Topic configs that are
    /// altered later do not take effect on it (`topic-config-takes-effect`).
    LosesConfigWatchWithSession,
    /// A broker hands out producer ids from zero, not from the start of its first block. Different
    /// producers get the same id (`unique-producer-ids`).
    IgnoresProducerIdBlockStart,
    /// CreatePartitions takes the requested count for the number of the last partition. The topic
    /// gets one partition more than the operator asked for (`admin-command-takes-effect`).
    AddsOnePartitionTooMany,

    // Planted by a reader who had not seen the checks: coordinators
    /// The offsets topic is written with acks=1. Acknowledged commits are lost with their
    /// coordinator (`group-commits-and-owners`).
    StoresOffsetsWithoutReplicas,
    /// A commit whose append has failed is answered without an error. The group resumes before an
    /// offset that was acknowledged (`group-commits-and-owners`).
    AcknowledgesFailedCommits,
    /// A member whose session is over is removed without a rebalance. The other members do not take
    /// over its partitions (`member-session`).
    ExpiresMembersWithoutRebalance,
    /// A restarted static member does not inherit its assignment. Its partitions have no consumer
    /// although the group is stable (`group-commits-and-owners`).
    StaticMemberLosesAssignment,
    /// A member is removed after half of the time that its `session.timeout.ms` grants it
    /// (`member-session`).
    ExpiresMembersEarly,
    /// A group forgets its offsets with its last member, not `offsets.retention.minutes` later. The
    /// next members repeat or skip records (`group-commits-and-owners`).
    EmptyGroupForgetsOffsets,
    /// A coordinator that resigns never answers the waiting JoinGroup requests. Their members hang
    /// instead of looking for the new coordinator (`join-group-answered`).
    ForgetsDelayedJoins,
    /// A new coordinator assumes that the markers of decided transactions are written. Their
    /// records stay open, or end with the result of the next transaction
    /// (`markers-before-completion`).
    CompletesLoadedTransactionsWithoutMarkers,
    /// A marker that could not be appended is reported as written. The transaction completes
    /// although it is still open in that partition (`markers-before-completion`).
    AcknowledgesFailedMarkers,
    /// A transaction that has timed out is aborted without a new epoch. Its producer is not fenced,
    /// and can still write or commit the rest of it (`transaction-timeout`).
    TimeoutKeepsProducerEpoch,
    /// The transaction log is written with acks=1. The next coordinator may lack epochs, partitions
    /// and decisions that were acknowledged (`transactional-id-state`).
    StoresTransactionsWithoutReplicas,
    /// A transaction inherits the start time of the previous one. It is aborted, and its producer
    /// fenced, before `transaction.timeout.ms` has passed (`transaction-timeout`).
    KeepsTransactionStartTime,
    /// InitProducerId begins a new epoch without aborting the ongoing transaction. The records of
    /// the old producer are committed with those of the new one (`markers-before-completion`).
    InitSkipsAbort,
    /// A broker counts producer ids from 0, not from the start of its block. Two producers get the
    /// same id, and their batches are dropped as duplicates or rejected (`unique-producer-ids`).
    ProducerIdBlocksStartAtZero,

    // Planted by a reader who had not seen the checks: brokers on KRaft
    /// A starting broker does not compare its logs with the metadata. It keeps the records of
    /// topics that were deleted while it was down (`topic-stays-deleted`).
    KeepsStrayLogs,
    /// Replicas are not told of changes within a leader epoch. A leader misses what the controller
    /// does to its ISR, and can no longer change it (`isr-follows-replicas`).
    AppliesOnlyNewLeaderEpochs,
    /// A deleted topic remains in the metadata cache. Clients are told that it exists until the
    /// broker restarts (`moved-replica-removed`).
    ListsDeletedTopics,
    /// A leader takes a rejected AlterPartition for the repetition of a successful one. It commits
    /// with an ISR that the controller does not have (`leader-waits-for-isr`).
    TakesRejectedIsrForCommitted,
    /// A node that loads a metadata snapshot drops the configs of its topics. It applies the
    /// defaults for retention and `min.insync.replicas` instead (`topic-config-takes-effect`).
    LoadsSnapshotWithoutTopicConfigs,
}

/// The mechanisms of one broker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Mechanisms {
    #[serde(flatten)]
    pub chosen: BrokerMechanisms,
    pub injected_defects: SortedSet<InjectedDefect>,
}

impl Default for Mechanisms {
    fn default() -> Self {
        Self::of(KafkaRelease::FIXED)
    }
}

impl Deref for Mechanisms {
    type Target = BrokerMechanisms;

    fn deref(&self) -> &BrokerMechanisms {
        &self.chosen
    }
}

impl DerefMut for Mechanisms {
    fn deref_mut(&mut self) -> &mut BrokerMechanisms {
        &mut self.chosen
    }
}

impl Mechanisms {
    pub fn of(release: &KafkaRelease) -> Self {
        Self { chosen: release.broker.mechanisms, injected_defects: SortedSet::new() }
    }

    pub fn has_defect(&self, defect: InjectedDefect) -> bool {
        self.injected_defects.contains(&defect)
    }
}
