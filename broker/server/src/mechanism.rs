//! Differences between versions of Kafka: one enum for each mechanism, with the versions of each
//! variant. The default is that of `fixed`; presets set the mechanisms of a version.
//!
//! Injected defects test that every check can fail. No version had them, except those that are
//! named after a ticket.

use kafka_wire::api_versions::Preset;
use machine::SortedSet;
use serde::{Deserialize, Serialize};

/// To which offset a follower truncates its log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Truncation {
    /// Up to 0.10.2: to the local high watermark whenever it becomes a follower. This loses
    /// acknowledged records and lets logs diverge (KAFKA-1211, scenarios 1 and 2 of KIP-101).
    ByHighWatermark,
    /// 0.11.0–1.1 (KIP-101): to the end offset of the follower's latest epoch, requested once from
    /// the leader. Logs can diverge after fast leader changes (KAFKA-6361).
    ByLeaderEpoch,
    /// 2.0–2.7 (KIP-279): the response also contains an epoch, and the follower repeats the
    /// request until both logs have that epoch.
    #[default]
    ByLeaderEpochRepeated,
    /// Since 2.8 (KIP-595): every fetch contains the follower's latest epoch, and the leader
    /// answers with the end of their last common epoch if the logs diverge.
    OnFetch,
}

/// Whether requests of followers and clients contain the leader epoch they know, and are rejected
/// if it is not the current one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FetchFencing {
    /// Up to 2.0: a follower of an older epoch can advance the high watermark (KAFKA-6880).
    Off,
    /// 2.1.0–2.4 (KIP-320): the leader forgets the epochs of an incremental fetch session after its
    /// first request. So a follower that missed a leader epoch keeps replicating, and can even
    /// rejoin the ISR while its broker is not registered (KAFKA-9338).
    FirstFetch,
    /// Since 2.5.0.
    #[default]
    On,
}

/// When a follower rejoins the ISR.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum IsrExpand {
    /// Up to 2.0.0: when it reaches the high watermark, which may lag behind after a leader change
    /// (KAFKA-7128).
    AtHighWatermark,
    /// Since 2.0.1: when it has also reached the start offset of the leader's epoch.
    #[default]
    AtEpochStart,
    /// Since 3.3 (KIP-841): also only if its broker is alive and not shutting down. With KRaft
    /// since 3.5 (KIP-903), it must have fetched in the current registration of its broker.
    IfEligible,
}

/// How a leader changes the ISR.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum IsrWrite {
    /// Up to 2.6: the partition, and all requests that need it, are blocked until ZooKeeper
    /// replies.
    Blocking,
    /// As since 2.7 (KIP-497), but still written by the leader: the old ISR is used until ZooKeeper
    /// replies.
    #[default]
    NonBlocking,
    /// Since 2.7 (KIP-497), and always with KRaft: the leader proposes the ISR to the controller.
    /// Until the answer, records are committed only when the members of both ISRs have them.
    AlterPartition,
}

/// What the high watermark does while the ISR is smaller than `min.insync.replicas`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HighWatermarkUnderMinIsr {
    /// Up to 3.6: consumers read what was written with acks=1, though only the leader may have it.
    #[default]
    Advances,
    /// Since 3.7 (KAFKA-15583, for KIP-966): nothing is committed until the ISR has grown again.
    /// The minimum is at most the number of replicas, also for producers.
    Stays,
}

/// Whether control requests contain the epoch of the broker registration for which they are meant.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum BrokerEpochCheck {
    /// Up to 2.1: the controller can miss a restart, and outdated requests can reach the restarted
    /// broker (KAFKA-7235).
    Off,
    /// 2.2.0–2.5.0 (KIP-380): a request with a later epoch than the broker knows is also rejected
    /// (KAFKA-9839).
    RejectsNewer,
    /// Since 2.5.1.
    #[default]
    On,
}

/// Whether the writes of a controller fail once there is a later one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ControllerFencing {
    /// Up to 2.0: a controller that was replaced can still write (KAFKA-6082).
    Off,
    /// Since 2.1.0: every write checks the version of `/controller_epoch` in the same transaction.
    #[default]
    On,
}

/// When a follower learns that the high watermark has advanced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HighWatermarkPropagation {
    /// 2.4.0–2.5.0 (KIP-392): at once, even if no consumer reads from followers.
    Immediate,
    /// Up to 2.3, and since 2.5.1 without a replica selector (KAFKA-9731): with the next records,
    /// or when the maximum wait time of the fetch has passed.
    #[default]
    WithNextData,
}

/// What a truncation that removes no records does to an epoch that begins at the log end.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EmptyEpoch {
    /// Up to 2.6.0: it stays. A former leader that never appended in its epoch can then ask for the
    /// end of that epoch for ever, and fetches nothing (KAFKA-10706).
    Kept,
    /// It is removed.
    #[default]
    Removed,
}

/// How CreatePartitions replaces the assignment of a topic.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PartitionIncrease {
    /// All versions with ZooKeeper: whatever has happened since it was read. Of two requests at the
    /// same time, the later one can remove the partitions that the other one has added
    /// (`KafkaZkClient.setTopicAssignment`).
    Unconditional,
    /// Only if it has not changed since it was read. Otherwise it is read again.
    #[default]
    Conditional,
}

/// How long a broker remembers an idempotent producer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProducerRetention {
    /// Up to 2.3: until its last record is deleted. If it continues after that, it gets
    /// UNKNOWN_PRODUCER_ID.
    UntilDeletion,
    /// Since 2.4 (KAFKA-7190): until it expires. Since 2.5 (KIP-360), an unknown producer may also
    /// continue.
    #[default]
    UntilExpiration,
}

/// Where a broker gets its blocks of producer ids.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProducerIdAllocation {
    /// Up to 2.8: one at startup, and the next when it is used up. Requests wait for it.
    #[default]
    FromZookeeper,
    /// Since 3.0 (KIP-730), and always with KRaft: the first one when a producer asks, the others
    /// in advance. Since 3.6 (KAFKA-14694), producers are told to try again in the meantime.
    FromController,
}

/// When a KRaft broker repeats a registration or a heartbeat that has failed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HeartbeatRetry {
    /// Up to 4.0: after 0.1, 0.2, 0.4 s and so on, up to `broker.session.timeout.ms`. A request
    /// fails after half of that. So a living broker can miss the session of a new controller.
    ExponentialBackoff,
    /// Since 4.1 (KAFKA-19294): both the pause and the timeout are `broker.heartbeat.interval.ms`.
    #[default]
    AtInterval,
}

/// A deliberate defect, and the check that detects it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum InjectedDefect {
    /// acks=all is acknowledged as soon as the leader has appended (KR-1).
    AcknowledgesBeforeReplication,
    /// Consumers read up to the log end (CR-1).
    ServesBeyondHighWatermark,
    /// A leader that has become a follower still appends records (KR-6 and KR-3').
    AppendsAfterSteppingDown,
    /// The high watermark may decrease within one epoch (KR-8).
    DecreasesHighWatermark,
    /// The leader shrinks its ISR without updating ZooKeeper (KR-10 and CT-3).
    ShrinksIsrWithoutZookeeper,
    /// Control requests of an old controller are applied (KR-11).
    AcceptsStaleControllerEpoch,
    /// A leader outside the ISR is elected although unclean elections are disabled (CT-4 and KR-1).
    ElectsOutsideIsr,
    /// All partitions of a new topic get the same replicas (CT-5).
    AssignsUnevenly,
    /// Recovery keeps bytes with a wrong checksum (ST-5).
    KeepsTornTail,
    /// Checkpoints are ahead of the logs (ST-1 and ST-2).
    CheckpointsAhead,
    /// The produce response contains the offset after that of the record (PR-1).
    AnswersWrongOffset,
    /// Records of a rejected request are appended (PR-4).
    AppendsRejectedBatches,
    /// The consumer receives a batch twice (CR-2).
    ServesBatchTwice,
    /// A follower never truncates its log (KR-3 and CR-3).
    NeverTruncates,
    /// The high watermark is the leader's log end offset, regardless of its followers (KR-4 and
    /// KR-4w).
    CommitsWithoutFollowers,
    /// A leader that shrinks its ISR also removes itself (KR-5).
    RemovesLeaderFromIsr,
    /// A leader does not add its epochs to the leader epoch cache (KR-7).
    SkipsLeaderEpochCache,
    /// A new controller reuses the epoch of the previous one (CT-1 and CT-2).
    ReusesControllerEpoch,
    /// The controller elects no new leader for a partition whose leader is offline (LV-1).
    ElectsNoLeader,
    /// The controller checks only once whether leadership should return to the preferred replicas
    /// (LV-7).
    RebalancesOnce,
    /// The config of a deleted topic remains in ZooKeeper (CT-7).
    LeavesTopicConfig,
    /// Adding partitions changes the assignment of existing ones (CT-6).
    ReassignsExistingPartitions,
    /// A leader never expands its ISR (LV-4).
    NeverExpandsIsr,
    /// A produce request that waits for replicas is never answered (LV-2 and LV-5).
    ForgetsDelayedProduce,
    /// The high watermark of a recovered log is the checkpointed one, even if that is beyond the
    /// log end (KAFKA-9491) (ST-3).
    TrustsHighWatermarkCheckpoint,
    /// Retention also deletes uncommitted segments (ST-6).
    DeletesUncommitted,
    /// A leader appends the repeated batches of idempotent producers (PR-2).
    AppendsRepeatedBatches,
    /// A broker does not register again in a new session (LV-3).
    RegistersOnce,

    // Replication
    /// acks=all needs one in-sync replica less than `min.insync.replicas`.
    AcceptsOneReplicaLess,
    /// A leader uses a smaller ISR before ZooKeeper has stored it.
    UsesShrunkIsrAtOnce,
    /// A new leader treats its whole log as committed.
    NewLeaderCommitsItsLog,
    /// A follower joins the ISR while it still lacks up to ten committed records.
    AdmitsFollowersEarly,
    /// A leader remembers the highest offset that a follower ever had, not the latest one.
    RemembersHighestFetchOffset,
    /// A follower fetches at once in a new epoch, and truncates only if the leader's log is
    /// shorter.
    FetchesWithoutTruncating,
    /// A follower keeps the first record that differs from the leader's log.
    TruncatesOneRecordTooFew,
    /// A leader answers every question for the end of an epoch with its log end.
    EpochEndIsLogEnd,
    /// A truncated log keeps the epochs of the removed records.
    KeepsEpochsOfTruncatedRecords,
    /// A follower adopts its leader's high watermark, even if its own log is shorter.
    FollowerBelievesHighWatermark,
    /// After a fetch without new records, a leader forgets that this follower may join the ISR.
    ForgetsIdleFollowers,
    /// With `flush.messages`, a follower fetches the next records before the last ones are synced.
    FollowerAcksBeforeFlush,
    /// Consumers that start at the end start at the log end, not at the high watermark.
    LatestOffsetIsLogEnd,

    // Waiting requests
    /// A produce request for several partitions is answered when the first one is replicated.
    AnswersAfterFirstPartition,
    /// A produce request that has timed out is answered without an error.
    AcknowledgesExpiredProduce,
    /// A leader that steps down answers its waiting producers without an error.
    AcknowledgesWhenSteppingDown,

    // Logs
    /// The recovery point advances when a sync is requested, not when it is complete.
    AdvancesRecoveryPointBeforeSync,
    /// `retention.ms` is read as a thousandth of it.
    RetentionCountsSeconds,
    /// Logs of deleted topics remain.
    KeepsDeletedReplicas,
    /// A running leader ignores a new value of `min.insync.replicas`.
    KeepsOldMinInsyncReplicas,

    // Transactions
    /// `read_committed` consumers read up to the high watermark (CR-4).
    ServesOpenTransactions,
    /// Fetch responses do not list aborted transactions (CR-4).
    ServesAbortedTransactions,
    /// A transaction that has timed out is committed (TX-1).
    CommitsTimedOutTransactions,
    /// A transaction coordinator does not compare the epochs of producers (TX-2).
    AcceptsFencedProducers,
    /// A new transaction coordinator keeps the first record of each id, not the last one (TX-3).
    LoadsOldestTransactionState,
    /// Transactions never time out (TX-4).
    KeepsTransactionsOpen,

    // The controller
    /// The election of a preferred leader does not begin a new epoch.
    PreferredElectionKeepsEpoch,
    /// The last replica is removed from the ISR when its broker fails.
    EmptiesIsr,
    /// A reassignment deletes the old replicas before the new ones are in sync (CT-8).
    CompletesReassignmentEarly,
    /// One of the brokers is never told of new leaders (LV-6 and LV-3).
    MetadataSkipsABroker,
    /// A request to a broker is not repeated after its connection was lost.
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
    /// then lacks committed records.
    CommitsWithoutLaggingFollowers,
    /// `min.insync.replicas` is not checked again when records are committed. acks=all is then
    /// acknowledged with fewer copies than that.
    ChecksMinIsrOnlyBeforeAppend,
    /// After a conflict, a leader takes whatever it reads back for its own ISR update. A replaced
    /// leader then commits with an ISR that ZooKeeper does not have.
    AdoptsVersionAfterConflict,
    /// A leader writes its ISR without an expected version. A replaced leader then overwrites the
    /// election of its successor.
    WritesIsrUnconditionally,
    /// A follower leaves the ISR after half of the time that `replica.lag.time.max.ms` grants it.
    ShrinksIsrEarly,
    /// The task that shrinks ISRs runs only once. A follower that is registered but cut off then
    /// blocks acks=all for longer than `replica.lag.time.max.ms` allows.
    ShrinksIsrOnce,
    /// A leader answers without waiting for the sync that `flush.messages` promises.
    LeaderAcksBeforeFlush,
    /// The latest offset for clients is the start of the leader's epoch. A consumer that starts at
    /// the end receives records that were committed long before.
    LatestOffsetIsEpochStart,
    /// Consumers are told the last offset of an epoch instead of the one after it. They see a
    /// truncation that never happened, and read a record twice.
    EpochEndIsLastOffset,
    /// A consumer with an old leader epoch gets OFFSET_OUT_OF_RANGE for a valid offset. It resets
    /// its position, and skips or repeats records.
    FencedConsumersAreOutOfRange,
    /// A segment expires with its first record, not its last. Records that are younger than
    /// `retention.ms` are deleted.
    RetentionUsesFirstTimestamp,
    /// Recovery reads one byte too few of the last segment, and cuts off a valid batch. A mere
    /// crash of the process loses a record.
    RecoveryDropsLastBatch,
    /// After a leader has failed, all live replicas form the new ISR, even those that lack
    /// committed records.
    ElectionAdmitsLiveReplicas,
    /// The controller does not pass on the ISR changes of leaders. Clients are shown an outdated
    /// ISR for good.
    KeepsIsrChangesFromBrokers,
    /// A controller after the first one does not watch the topics that it finds. Partitions that
    /// are added to them never get a leader (recovery).
    WatchesOnlyNewTopics,
    /// The controller regards a broker as shutting down even after its restart, and never elects it
    /// again, not even as the last in-sync replica.
    RemembersControlledShutdown,
    /// A restarted broker hears only of the partitions that it hosts, and tells clients that the
    /// other ones do not exist.
    SendsNewBrokersNoMetadata,
    /// The deletion of a topic does not wait for offline brokers, which keep its records for good.
    DeletesTopicWithoutOfflineReplicas,

    // Consumer groups
    /// A new coordinator uses the first offset that it reads for a partition, not the last (GR-1).
    LoadsOldestOffsets,
    /// The leader of a group gives the same partitions to several members (GR-1).
    AssignsOverlappingRanges,
    /// A new coordinator counts generations from the beginning (GR-2).
    ForgetsGenerations,
    /// Offsets are committed for members of any generation (GR-2).
    AcceptsStaleCommits,
    /// The offsets topic gets only as many replicas as there are live brokers (GR-3).
    UnderReplicatesOffsetsTopic,
    /// A broker goes on coordinating groups when it no longer leads their partition (GR-4).
    KeepsGroupsAfterResigning,
    /// Offsets expire although their group has members (GR-5).
    ExpiresOffsetsInUse,

    // Clients
    /// A producer repeats a failed batch after those that wait behind it.
    ProducerRetriesLast,
    /// A producer takes a lost connection for an acknowledgement.
    ProducerTrustsLostConnections,
    /// A consumer drops the first batch after an error.
    ConsumerDropsBatchAfterError,
}

/// The mechanisms of one broker.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Mechanisms {
    pub truncation: Truncation,
    pub fetch_fencing: FetchFencing,
    pub isr_expand: IsrExpand,
    pub isr_write: IsrWrite,
    pub broker_epoch: BrokerEpochCheck,
    pub controller_fencing: ControllerFencing,
    pub high_watermark_propagation: HighWatermarkPropagation,
    pub high_watermark_under_min_isr: HighWatermarkUnderMinIsr,
    pub partition_increase: PartitionIncrease,
    pub empty_epoch: EmptyEpoch,
    pub producer_retention: ProducerRetention,
    pub producer_id_allocation: ProducerIdAllocation,
    pub heartbeat_retry: HeartbeatRetry,
    pub injected_defects: SortedSet<InjectedDefect>,
}

impl Mechanisms {
    pub fn of(preset: Preset) -> Self {
        let fixed = Self::default();
        let v2_5 = Self {
            isr_write: IsrWrite::Blocking,
            empty_epoch: EmptyEpoch::Kept,
            broker_epoch: BrokerEpochCheck::RejectsNewer,
            high_watermark_propagation: HighWatermarkPropagation::Immediate,
            partition_increase: PartitionIncrease::Unconditional,
            ..fixed.clone()
        };
        let v2_8 = Self {
            truncation: Truncation::OnFetch,
            isr_write: IsrWrite::AlterPartition,
            partition_increase: PartitionIncrease::Unconditional,
            ..fixed.clone()
        };
        match preset {
            Preset::V3_9 | Preset::V4_0 | Preset::V4_1 => Self {
                isr_expand: IsrExpand::IfEligible,
                high_watermark_under_min_isr: HighWatermarkUnderMinIsr::Stays,
                producer_id_allocation: ProducerIdAllocation::FromController,
                heartbeat_retry: match preset {
                    Preset::V4_1 => HeartbeatRetry::AtInterval,
                    _ => HeartbeatRetry::ExponentialBackoff,
                },
                ..v2_8
            },
            Preset::V2_8 => v2_8,
            Preset::Fixed => fixed,
            Preset::V2_5 => v2_5,
            Preset::V2_3 => Self {
                fetch_fencing: FetchFencing::FirstFetch,
                producer_retention: ProducerRetention::UntilDeletion,
                high_watermark_propagation: HighWatermarkPropagation::WithNextData,
                ..v2_5
            },
        }
    }

    pub fn has_defect(&self, defect: InjectedDefect) -> bool {
        self.injected_defects.contains(&defect)
    }
}
