//! The injected defects of Kafka's brokers and clients. No version had them, except those with a
//! ticket.
//!
//! A defect is here because a release had it, a lesson uses it, or it is the only proof that a
//! check can report one of its violations, or can tell it from a known issue. Its scenarios in
//! `scenarios/failing` name that check.

machine::declare_defects! {
    // Produce requests
    /// acks=all is acknowledged as soon as the leader has appended.
    AcknowledgesBeforeReplication,
    /// A leader that has become a follower still appends records.
    AppendsAfterSteppingDown,
    /// The produce response contains the offset after that of the record.
    AnswersWrongOffset,
    /// Records of a rejected request are appended.
    AppendsRejectedBatches,
    /// A produce request that waits for replicas is never answered.
    ForgetsDelayedProduce,
    /// acks=all needs one in-sync replica less than `min.insync.replicas`.
    AcceptsOneReplicaLess,
    /// `min.insync.replicas` also rejects records with acks=0 and acks=1, which need only a leader.
    AppliesMinIsrToAllAcks,
    /// A leader answers without waiting for the sync that `flush.messages` promises.
    LeaderAcksBeforeFlush,
    /// A leader appends the repeated batches of idempotent producers.
    AppendsRepeatedBatches,
    /// A leader rejects the retry of a batch that is in its log as out of order.
    RejectsRepeatedBatches,
    /// A leader appends the batches of a producer whose epoch is over.
    AcceptsFencedBatches,

    // Fetch requests
    /// Consumers read up to the log end.
    ServesBeyondHighWatermark,
    /// The consumer receives a batch twice.
    ServesBatchTwice,
    /// A consumer's fetch passes over the first record of a segment.
    FetchSkipsStartOfSegment,
    /// `read_committed` consumers read up to the high watermark.
    ServesOpenTransactions,
    /// Fetch responses do not list aborted transactions.
    ServesAbortedTransactions,
    /// A fetch also lists the transaction that was aborted just before its offset. The consumer
    /// never sees that marker, and drops committed records of the same producer.
    ListsAbortBeforeFetchOffset,
    /// A consumer with an old leader epoch gets OFFSET_OUT_OF_RANGE for a valid offset. It resets
    /// its position, and skips or repeats records.
    FencedConsumersAreOutOfRange,
    /// The latest offset for clients is the start of the leader's epoch. A consumer that starts at
    /// the end receives records that were committed long before.
    LatestOffsetIsEpochStart,
    /// The fetch of a consumer is not answered after `fetch.max.wait.ms`, but only when there are
    /// records. On an idle partition, requests to a healthy broker time out.
    ForgetsExpiredConsumerFetch,
    /// The earliest offset for clients is the end of the log. A new group skips what is there.
    EarliestOffsetIsEnd,
    /// A consumer with `client.rack` is sent to the follower in its rack even if that is out of
    /// sync, and reads nothing new there.
    SelectsReplicaOutsideIsr,
    /// A replication throttle also holds back followers in the ISR, which delays acks=all.
    ThrottlesInSyncReplicas,

    // Replication
    /// The high watermark may decrease within one epoch.
    DecreasesHighWatermark,
    /// The high watermark is the leader's log end offset, regardless of its followers.
    CommitsWithoutFollowers,
    /// The leader shrinks its ISR without updating ZooKeeper.
    ShrinksIsrWithoutZookeeper,
    /// A follower leaves the ISR after half of the time that `replica.lag.time.max.ms` grants it.
    ShrinksIsrEarly,
    /// The task that shrinks ISRs runs only once. A follower that is registered but cut off then
    /// blocks acks=all for longer than `replica.lag.time.max.ms` allows.
    ShrinksIsrOnce,
    /// A follower that has all records is checked for lag as well. Healthy followers leave the ISR
    /// when nothing is produced.
    ShrinksIsrOfIdlePartitions,
    /// A leader that shrinks its ISR also removes itself.
    RemovesLeaderFromIsr,
    /// A follower joins the ISR while it still lacks up to ten committed records.
    AdmitsFollowersEarly,
    /// A leader writes its ISR without an expected version. A replaced leader then overwrites the
    /// election of its successor.
    WritesIsrUnconditionally,
    /// A follower never truncates its log.
    NeverTruncates,
    /// A follower fetches at once in a new epoch, and truncates only if the leader's log is
    /// shorter.
    FetchesWithoutTruncating,
    /// A follower whose leader stays the same does not fetch in a new leader epoch.
    StopsFetchingInNewEpoch,
    /// A follower whose leader stays the same ignores a new leader epoch.
    FollowerIgnoresNewEpoch,
    /// Control requests of an old controller are applied.
    AcceptsStaleControllerEpoch,
    /// StopReplica deletes the log even if it is only to stop fetching. A controlled shutdown
    /// destroys copies of committed records.
    DeletesStoppedReplicas,

    // Logs
    /// A leader does not add its epochs to the leader epoch cache.
    SkipsLeaderEpochCache,
    /// A truncated log keeps the epochs of the removed records.
    KeepsEpochsOfTruncatedRecords,
    /// Recovery keeps bytes with a wrong checksum.
    KeepsTornTail,
    /// Recovery reads one byte too few of the last segment, and cuts off a valid batch. A mere
    /// crash of the process loses a record.
    RecoveryDropsLastBatch,
    /// Checkpoints are ahead of the logs.
    CheckpointsAhead,
    /// The recovery point advances when a sync is requested, not when it is complete.
    AdvancesRecoveryPointBeforeSync,
    /// The high watermark of a recovered log is the checkpointed one, even if that is beyond the
    /// log end (KAFKA-9491).
    TrustsHighWatermarkCheckpoint,
    /// Retention also deletes uncommitted segments.
    DeletesUncommitted,
    /// `retention.ms` is read as a thousandth of it.
    RetentionCountsSeconds,
    /// The cleaner takes the latest value of every second key for an outdated one.
    CleanerDropsEverySecondKey,
    /// The cleaner removes a tombstone in its second pass, without regard to `delete.retention.ms`.
    CleanerDropsTombstonesAtOnce,
    /// The cleaner removes old tombstones, but not the values before them. Deleted keys return.
    CleanerKeepsOldValues,

    // The controller on ZooKeeper
    /// A new controller reuses the epoch of the previous one.
    ReusesControllerEpoch,
    /// A controller resigns neither when its session expires nor when it sees its successor. Two
    /// brokers then act as the controller.
    StaysControllerAfterExpiry,
    /// A leader outside the ISR is elected although unclean elections are disabled.
    ElectsOutsideIsr,
    /// The controller elects no new leader for a partition whose leader is offline.
    ElectsNoLeader,
    /// The election of a preferred leader does not begin a new epoch.
    PreferredElectionKeepsEpoch,
    /// The controller removes a follower from the ISR without a new leader epoch. The leader
    /// ignores that, waits for the follower, and can no longer change the ISR.
    FollowerRemovalKeepsEpoch,
    /// The last replica is removed from the ISR when its broker fails.
    EmptiesIsr,
    /// The controller checks only once whether leadership should return to the preferred replicas.
    RebalancesOnce,
    /// A controlled shutdown never moves the last partition that the broker leads. The broker stops
    /// as its leader, although an in-sync replica could have taken over.
    ControlledShutdownSkipsLastPartition,
    /// The controller does not pass on the ISR changes of leaders. Clients are shown an outdated
    /// ISR for good.
    KeepsIsrChangesFromBrokers,

    // Topics
    /// All partitions of a new topic get the same replicas.
    AssignsUnevenly,
    /// A new topic does not get the configs that were asked for.
    CreatesTopicWithoutConfigs,
    /// Partitions that are added to a topic get one replica.
    AddsPartitionsWithOneReplica,
    /// Adding partitions changes the assignment of existing ones.
    ReassignsExistingPartitions,
    /// CreatePartitions takes the requested count for the number of the last partition. The topic
    /// gets one partition more than the operator asked for.
    AddsOnePartitionTooMany,
    /// A broker does not watch `/config/changes` again in a new session. Topic configs that are
    /// altered later do not take effect on it.
    LosesConfigWatchWithSession,
    /// A reassignment deletes the old replicas before the new ones are in sync.
    CompletesReassignmentEarly,
    /// A reassignment does not complete when its new replicas are in sync.
    NeverCompletesReassignment,
    /// Replicas that a reassignment removes are stopped but not deleted. A live broker keeps the
    /// log of a partition that was moved away from it.
    OnlyStopsRemovedReplicas,
    /// The cancellation of a reassignment is acknowledged but not carried out. The partition does
    /// not return to its original replicas.
    IgnoresReassignmentCancellation,
    /// The config of a deleted topic remains in ZooKeeper.
    LeavesTopicConfig,
    /// The deletion of a topic does not wait for offline brokers, which keep its records for good.
    DeletesTopicWithoutOfflineReplicas,
    /// A deletion that waits for an offline broker is not resumed when the broker is back. This
    /// controller never deletes the topic.
    KeepsTopicsIneligibleForDeletion,
    /// Brokers get no UpdateMetadata when a topic is deleted. They go on telling clients that it
    /// exists and has leaders.
    KeepsDeletedTopicsInMetadata,

    // Groups
    /// A new group coordinator loads its groups without their offsets.
    LoadsNoOffsets,
    /// A new group coordinator loads its groups without their members.
    LoadsGroupWithoutMembers,
    /// A group is deleted without tombstones for its offsets. The next coordinator loads them.
    DeletesOffsetsOnlyInMemory,
    /// Groups keep their offsets when the topic is deleted, and skip records of its successor.
    KeepsOffsetsOfDeletedTopic,
    /// The offsets of a transaction take effect although it is aborted.
    CommitsOffsetsOfAbortedTransactions,
    /// A new coordinator counts generations from the beginning.
    ForgetsGenerations,
    /// Offsets are committed for members of any generation.
    AcceptsStaleCommits,
    /// The offsets topic gets only as many replicas as there are live brokers.
    UnderReplicatesOffsetsTopic,
    /// A broker goes on coordinating groups when it no longer leads their partition.
    KeepsGroupsAfterResigning,
    /// Offsets expire although their group has members.
    ExpiresOffsetsInUse,
    /// A member is removed after half of the time that its `session.timeout.ms` grants it.
    ExpiresMembersEarly,
    /// A member of a consumer group (KIP-848) gets a partition that another one has not released.
    AssignsUnreleasedPartitions,
    /// A member whose session is over is removed without a rebalance. The other members do not take
    /// over its partitions.
    ExpiresMembersWithoutRebalance,
    /// A restarted static member does not inherit its assignment. Its partitions have no consumer
    /// although the group is stable.
    StaticMemberLosesAssignment,
    /// A coordinator that resigns never answers the waiting JoinGroup requests. Their members hang
    /// instead of looking for the new coordinator.
    ForgetsDelayedJoins,

    // Transactions
    /// A transaction that has timed out is committed.
    CommitsTimedOutTransactions,
    /// A transaction coordinator does not compare the epochs of producers.
    AcceptsFencedProducers,
    /// A transaction coordinator refuses to abort a transaction, which ends its producer.
    RefusesAborts,
    /// A new transaction coordinator keeps the first record of each id, not the last one.
    LoadsOldestTransactionState,
    /// The transaction log is written with acks=1. The next coordinator may lack epochs, partitions
    /// and decisions that were acknowledged.
    StoresTransactionsWithoutReplicas,
    /// Transactions never time out.
    KeepsTransactionsOpen,
    /// A transaction inherits the start time of the previous one. It is aborted, and its producer
    /// fenced, before `transaction.timeout.ms` has passed.
    KeepsTransactionStartTime,
    /// A transaction that has timed out is aborted without a new epoch. Its producer is not fenced,
    /// and can still write or commit the rest of it.
    TimeoutKeepsProducerEpoch,
    /// InitProducerId begins a new epoch without aborting the ongoing transaction. The records of
    /// the old producer are committed with those of the new one.
    InitSkipsAbort,
    /// A broker counts producer ids from 0, not from the start of its block. Two producers get the
    /// same id, and their batches are dropped as duplicates or rejected.
    ProducerIdBlocksStartAtZero,

    // Clients
    /// A producer repeats a failed batch after those that wait behind it.
    ProducerRetriesLast,
    /// A consumer drops the first batch after an error.
    ConsumerDropsBatchAfterError,
    /// The leader of a group gives the same partitions to all members.
    AssignsOverlappingRanges,
    /// The leader of a group does not ask for a rebalance when it learns of new partitions.
    IgnoresNewPartitions,

    // Bugs of released versions (docs/reference/historical-bugs.md)
    /// Before 0.8.2: a leader does not read its ISR back after BADVERSION. If the reply to a
    /// successful update is lost, it never changes the ISR again in this epoch.
    Kafka1382 = "kafka-1382",
    /// Before 0.8.2: a restarted broker forgets the high watermark of a partition that has no live
    /// leader. With `truncation = by-high-watermark` it then removes its whole log.
    Kafka1647 = "kafka-1647",
    /// Up to 0.9.0.0: a follower that was ahead of its leader removes its whole log, if the leader
    /// has overtaken it when it asks for the log end.
    Kafka2143 = "kafka-2143",
    /// Up to 2.0.0: a follower that is out of range because its leader's log is shorter halts its
    /// broker, unless unclean elections are enabled (KAFKA-7414 removed this).
    Kafka3410 = "kafka-3410",
    /// Before 0.10.2: the high watermark does not wait for a follower that keeps up outside the
    /// ISR. Under a steady load that follower never reaches it.
    Kafka4485 = "kafka-4485",
    /// Before 2.2: a broker stays unregistered if the znode of its expired session still exists
    /// (ZOOKEEPER-2985).
    Kafka7165 = "kafka-7165",
    /// 0.11.0–2.0.0: a leader records its epoch only with its first record. Until then it cannot
    /// answer a follower that has an epoch which it lacks, and that one truncates to its high
    /// watermark.
    Kafka7415 = "kafka-7415",
    /// Before 2.4: a fetch that fails makes the leader forget the follower's log end. A follower
    /// that has all records can leave the ISR.
    Kafka8400 = "kafka-8400",
}
