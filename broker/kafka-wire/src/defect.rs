//! Injected bugs for Kafka brokers and clients. Only those with a ticket number existed in a real
//! release.
//!
//! A bug is listed here because a release had it, a lesson uses it, or it is the only way to test
//! that an invariant can report a particular violation or distinguish it from a known issue. The
//! bug's scenarios in `tests/corpus/failing` name that invariant.

machine::declare_defects! {
    // Produce requests
    /// A produce request with acks=all is acknowledged as soon as the leader has appended its
    /// records.
    AcknowledgesBeforeReplication,
    /// A former leader continues to append records after it becomes a follower.
    AppendsAfterSteppingDown,
    /// The produce response reports the record's offset plus one.
    AnswersWrongOffset,
    /// Records of a rejected request are appended.
    AppendsRejectedBatches,
    /// A produce request that waits for replication never gets a response.
    ForgetsDelayedProduce,
    /// acks=all requires one fewer in-sync replica than `min.insync.replicas`.
    AcceptsOneReplicaLess,
    /// `min.insync.replicas` also rejects records with acks=0 and acks=1, which need only a leader.
    AppliesMinIsrToAllAcks,
    /// The leader responds without waiting for the fsync that `flush.messages` requires.
    LeaderAcksBeforeFlush,
    /// The leader appends duplicate batches from idempotent producers.
    AppendsRepeatedBatches,
    /// The leader rejects a retry of a batch that is already in its log with an out-of-order
    /// sequence error.
    RejectsRepeatedBatches,
    /// The leader appends batches from a producer with a fenced epoch.
    AcceptsFencedBatches,

    // Fetch requests
    /// Consumers read up to the log end offset instead of the high watermark.
    ServesBeyondHighWatermark,
    /// The consumer receives a batch twice.
    ServesBatchTwice,
    /// A consumer fetch skips the first record of a segment.
    FetchSkipsStartOfSegment,
    /// `read_committed` consumers read up to the high watermark instead of the last stable offset.
    ServesOpenTransactions,
    /// Fetch responses do not list aborted transactions.
    ServesAbortedTransactions,
    /// A fetch response also lists a transaction that was aborted just before the fetch offset. The
    /// consumer never sees that abort marker, so it drops committed records from the same producer.
    ListsAbortBeforeFetchOffset,
    /// A consumer with an old leader epoch gets OFFSET_OUT_OF_RANGE for a valid offset. It resets
    /// its position, and skips or re-reads records.
    FencedConsumersAreOutOfRange,
    /// The latest offset reported to clients is the start of the leader's epoch. A consumer that
    /// starts at the end receives records that were committed long before.
    LatestOffsetIsEpochStart,
    /// A consumer fetch completes only when records are available, not when `fetch.max.wait.ms`
    /// expires. On an idle partition, requests to a healthy broker time out.
    ForgetsExpiredConsumerFetch,
    /// The earliest offset reported to clients is the log end offset. A new group skips all
    /// existing records.
    EarliestOffsetIsEnd,
    /// A consumer with `client.rack` is redirected to the follower in its rack even if that
    /// follower is out of sync, so it receives no new records.
    SelectsReplicaOutsideIsr,
    /// A replication throttle also applies to followers in the ISR, which delays acks=all.
    ThrottlesInSyncReplicas,

    // Replication
    /// The high watermark can decrease within one epoch.
    DecreasesHighWatermark,
    /// The high watermark is the leader's log end offset, regardless of its followers.
    CommitsWithoutFollowers,
    /// The leader shrinks its ISR without updating ZooKeeper.
    ShrinksIsrWithoutZookeeper,
    /// A follower is removed from the ISR after half of `replica.lag.time.max.ms`.
    ShrinksIsrEarly,
    /// The ISR shrink task runs only once. A follower that is registered but partitioned from the
    /// leader then blocks acks=all for longer than `replica.lag.time.max.ms`.
    ShrinksIsrOnce,
    /// Fully caught-up followers are also checked for lag. Healthy followers are removed from the
    /// ISR when nothing is produced.
    ShrinksIsrOfIdlePartitions,
    /// A leader that shrinks its ISR also removes itself.
    RemovesLeaderFromIsr,
    /// A follower joins the ISR while it is still missing up to ten committed records.
    AdmitsFollowersEarly,
    /// The leader writes its ISR without an expected znode version. A deposed leader can then
    /// overwrite the election of its successor.
    WritesIsrUnconditionally,
    /// A follower never truncates its log.
    NeverTruncates,
    /// In a new epoch, a follower starts fetching immediately, and truncates only if the leader's
    /// log is shorter.
    FetchesWithoutTruncating,
    /// A follower stops fetching when the leader epoch changes but the leader stays the same.
    StopsFetchingInNewEpoch,
    /// A follower ignores a new leader epoch if the leader stays the same.
    FollowerIgnoresNewEpoch,
    /// Brokers apply control requests from a stale controller.
    AcceptsStaleControllerEpoch,
    /// StopReplica deletes the log even if the request only tells the broker to stop fetching. A
    /// controlled shutdown therefore destroys replicas of committed records.
    DeletesStoppedReplicas,

    // Logs
    /// A leader does not add its epochs to the leader epoch cache.
    SkipsLeaderEpochCache,
    /// A truncated log keeps the epochs of the removed records.
    KeepsEpochsOfTruncatedRecords,
    /// Log recovery keeps data with an invalid checksum.
    KeepsTornTail,
    /// Log recovery reads one byte too few from the last segment and truncates a valid batch. Even
    /// a process crash then loses a record.
    RecoveryDropsLastBatch,
    /// The high watermark and recovery point checkpoints store the log end offset instead.
    CheckpointsAhead,
    /// The recovery point advances when a sync is requested, not when it is complete.
    AdvancesRecoveryPointBeforeSync,
    /// The high watermark of a recovered log is the checkpointed one, even if that is beyond the
    /// log end (KAFKA-9491).
    TrustsHighWatermarkCheckpoint,
    /// Retention also deletes segments that contain uncommitted records.
    DeletesUncommitted,
    /// `retention.ms` is read as one thousandth of its configured value.
    RetentionCountsSeconds,
    /// The log cleaner treats the latest value of every second key as obsolete.
    CleanerDropsEverySecondKey,
    /// The log cleaner removes a tombstone in its second pass, ignoring `delete.retention.ms`.
    CleanerDropsTombstonesAtOnce,
    /// The log cleaner removes old tombstones but not the values that precede them. Deleted keys
    /// reappear.
    CleanerKeepsOldValues,

    // The ZooKeeper-mode controller
    /// A new controller reuses the epoch of the previous one.
    ReusesControllerEpoch,
    /// A controller does not resign when its session expires or when it sees its successor. Two
    /// brokers then act as the controller.
    StaysControllerAfterExpiry,
    /// A replica outside the ISR is elected leader although unclean elections are disabled.
    ElectsOutsideIsr,
    /// The controller elects no new leader for a partition whose leader is offline.
    ElectsNoLeader,
    /// A preferred leader election does not bump the leader epoch.
    PreferredElectionKeepsEpoch,
    /// The controller removes a follower from the ISR without bumping the leader epoch. The leader
    /// ignores the change, keeps waiting for the follower, and can no longer update the ISR.
    FollowerRemovalKeepsEpoch,
    /// The last replica is removed from the ISR when its broker fails.
    EmptiesIsr,
    /// The controller checks only once whether leadership should return to the preferred replicas.
    RebalancesOnce,
    /// A controlled shutdown never moves leadership of the broker's last partition. The broker
    /// stops while it is still the leader, although an in-sync replica could have taken over.
    ControlledShutdownSkipsLastPartition,
    /// The controller does not propagate ISR changes made by leaders. Clients permanently see a
    /// stale ISR.
    KeepsIsrChangesFromBrokers,

    // Topics
    /// All partitions of a new topic get the same replicas.
    AssignsUnevenly,
    /// A new topic is created without the requested configs.
    CreatesTopicWithoutConfigs,
    /// Partitions that are added to a topic get one replica.
    AddsPartitionsWithOneReplica,
    /// Adding partitions changes the assignment of existing ones.
    ReassignsExistingPartitions,
    /// CreatePartitions treats the requested count as the index of the last partition. The topic
    /// gets one more partition than requested.
    AddsOnePartitionTooMany,
    /// A broker does not re-register its watch on `/config/changes` in a new session. Later topic
    /// config changes do not take effect on that broker.
    LosesConfigWatchWithSession,
    /// A reassignment deletes the old replicas before the new ones are in sync.
    CompletesReassignmentEarly,
    /// A reassignment does not complete when its new replicas are in sync.
    NeverCompletesReassignment,
    /// Replicas that a reassignment removes are stopped but not deleted. A live broker keeps the
    /// log of a partition that was moved away from it.
    OnlyStopsRemovedReplicas,
    /// A reassignment cancellation is acknowledged but not applied. The partition does not return
    /// to its original replicas.
    IgnoresReassignmentCancellation,
    /// The config of a deleted topic remains in ZooKeeper.
    LeavesTopicConfig,
    /// Topic deletion does not wait for offline brokers, which keep the topic's records
    /// permanently.
    DeletesTopicWithoutOfflineReplicas,
    /// A topic deletion that is waiting for an offline broker is not resumed when the broker
    /// recovers. This controller never deletes the topic.
    KeepsTopicsIneligibleForDeletion,
    /// Brokers receive no UpdateMetadata request when a topic is deleted. They continue to report
    /// the topic and its leaders to clients.
    KeepsDeletedTopicsInMetadata,

    // Groups
    /// A new group coordinator loads its groups without their offsets.
    LoadsNoOffsets,
    /// A new group coordinator loads its groups without their members.
    LoadsGroupWithoutMembers,
    /// A group is deleted without tombstones for its offsets. The next coordinator loads the
    /// offsets again.
    DeletesOffsetsOnlyInMemory,
    /// Groups keep their offsets when a topic is deleted, and skip records if the topic is
    /// recreated.
    KeepsOffsetsOfDeletedTopic,
    /// Offsets committed in a transaction take effect even if the transaction is aborted.
    CommitsOffsetsOfAbortedTransactions,
    /// A new group coordinator restarts generation numbering.
    ForgetsGenerations,
    /// Offset commits are accepted from members of any generation.
    AcceptsStaleCommits,
    /// The offsets topic gets only as many replicas as there are live brokers.
    UnderReplicatesOffsetsTopic,
    /// A broker continues to coordinate groups after it loses leadership of their offsets
    /// partition.
    KeepsGroupsAfterResigning,
    /// Offsets expire although their group has members.
    ExpiresOffsetsInUse,
    /// A member is removed after half of its `session.timeout.ms`.
    ExpiresMembersEarly,
    /// A member of a KIP-848 consumer group is assigned a partition that another member has not
    /// released.
    AssignsUnreleasedPartitions,
    /// A member whose session expires is removed without a rebalance. The other members do not take
    /// over its partitions.
    ExpiresMembersWithoutRebalance,
    /// A restarted static member does not inherit its assignment. Its partitions have no consumer
    /// although the group is stable.
    StaticMemberLosesAssignment,
    /// A coordinator that resigns never responds to pending JoinGroup requests. The members hang
    /// instead of discovering the new coordinator.
    ForgetsDelayedJoins,

    // Transactions
    /// A transaction that has timed out is committed.
    CommitsTimedOutTransactions,
    /// The transaction coordinator does not check producer epochs.
    AcceptsFencedProducers,
    /// The transaction coordinator rejects a request to abort a transaction, which is fatal for the
    /// producer.
    RefusesAborts,
    /// A new transaction coordinator loads the first record for each transactional id instead of
    /// the last.
    LoadsOldestTransactionState,
    /// The transaction log is written with acks=1. The next coordinator may lack epochs, partitions
    /// and decisions that were acknowledged.
    StoresTransactionsWithoutReplicas,
    /// Transactions never time out.
    KeepsTransactionsOpen,
    /// A transaction inherits the start time of the previous one. It is aborted, and its producer
    /// fenced, before `transaction.timeout.ms` has passed.
    KeepsTransactionStartTime,
    /// A timed-out transaction is aborted without an epoch bump. Its producer is not fenced, and
    /// can still write or commit the rest of the transaction.
    TimeoutKeepsProducerEpoch,
    /// InitProducerId bumps the epoch without aborting the ongoing transaction. The old producer's
    /// records are committed together with the new producer's.
    InitSkipsAbort,
    /// A broker counts producer ids from 0, not from the start of its block. Two producers get the
    /// same id, and their batches are dropped as duplicates or rejected.
    ProducerIdBlocksStartAtZero,

    // Clients
    /// A producer retries a failed batch only after the batches queued behind it.
    ProducerRetriesLast,
    /// A consumer drops the first batch after an error.
    ConsumerDropsBatchAfterError,
    /// The group leader assigns the same partitions to all members.
    AssignsOverlappingRanges,
    /// The group leader does not trigger a rebalance when it discovers new partitions.
    IgnoresNewPartitions,

    // Bugs in released versions (docs/reference/historical-bugs.md)
    /// Before 0.8.2: a leader does not read its ISR back after BADVERSION. If the reply to a
    /// successful update is lost, it never changes the ISR again in this epoch.
    Kafka1382 = "kafka-1382",
    /// Before 0.8.2: a restarted broker forgets the high watermark of a partition that has no live
    /// leader. With `truncation = by-high-watermark` it then removes its whole log.
    Kafka1647 = "kafka-1647",
    /// Up to 0.9.0.0: a follower that was ahead of its leader deletes its whole log if the leader
    /// has overtaken it by the time it requests the log end offset.
    Kafka2143 = "kafka-2143",
    /// Up to 2.0.0: a follower that is out of range because its leader's log is shorter halts its
    /// broker, unless unclean elections are enabled (KAFKA-7414 removed this).
    Kafka3410 = "kafka-3410",
    /// Before 0.10.2: the high watermark does not wait for a caught-up follower outside the ISR.
    /// Under steady load, that follower never reaches the high watermark.
    Kafka4485 = "kafka-4485",
    /// Before 2.2: a broker stays unregistered if the znode of its expired session still exists
    /// (ZOOKEEPER-2985).
    Kafka7165 = "kafka-7165",
    /// 0.11.0–2.0.0: a leader caches its epoch only when it appends its first record. Until then,
    /// it cannot return an end offset for an epoch that only the follower has, so the follower
    /// truncates to its high watermark.
    Kafka7415 = "kafka-7415",
    /// Before 2.4: a failed fetch makes the leader forget the follower's log end offset. A fully
    /// caught-up follower can drop out of the ISR.
    Kafka8400 = "kafka-8400",
}
