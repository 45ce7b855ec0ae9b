//! Differences between versions of brokers that a scenario can choose one by one: an enum for each
//! mechanism, with the versions of each variant.

use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct BrokerMechanisms {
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
}

/// To which offset a follower truncates its log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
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
    ByLeaderEpochRepeated,
    /// Since 2.8 (KIP-595): every fetch contains the follower's latest epoch, and the leader
    /// answers with the end of their last common epoch if the logs diverge.
    OnFetch,
}

/// Whether requests of followers and clients contain the leader epoch they know, and are rejected
/// if it is not the current one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FetchFencing {
    /// Up to 2.0: a follower of an older epoch can advance the high watermark (KAFKA-6880).
    Off,
    /// 2.1.0–2.4 (KIP-320): the leader forgets the epochs of an incremental fetch session after its
    /// first request. So a follower that missed a leader epoch keeps replicating, and can even
    /// rejoin the ISR while its broker is not registered (KAFKA-9338).
    FirstFetch,
    /// Since 2.5.0.
    On,
}

/// When a follower rejoins the ISR.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum IsrExpand {
    /// Up to 2.0.0: when it reaches the high watermark, which may lag behind after a leader change
    /// (KAFKA-7128).
    AtHighWatermark,
    /// Since 2.0.1: when it has also reached the start offset of the leader's epoch.
    AtEpochStart,
    /// Since 3.3 (KIP-841): also only if its broker is alive and not shutting down. With KRaft
    /// since 3.5 (KIP-903), it must have fetched in the current registration of its broker.
    IfEligible,
}

/// How a leader changes the ISR.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum IsrWrite {
    /// Up to 2.6: the partition, and all requests that need it, are blocked until ZooKeeper
    /// replies.
    Blocking,
    /// As since 2.7 (KIP-497), but still written by the leader: the old ISR is used until ZooKeeper
    /// replies.
    NonBlocking,
    /// Since 2.7 (KIP-497), and always with KRaft: the leader proposes the ISR to the controller.
    /// Until the answer, records are committed only when the members of both ISRs have them.
    AlterPartition,
}

/// What the high watermark does while the ISR is smaller than `min.insync.replicas`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HighWatermarkUnderMinIsr {
    /// Up to 3.6: consumers read what was written with acks=1, though only the leader may have it.
    Advances,
    /// Since 3.7 (KAFKA-15583, for KIP-966): nothing is committed until the ISR has grown again.
    /// The minimum is at most the number of replicas, also for producers.
    Stays,
}

/// Whether control requests contain the epoch of the broker registration for which they are meant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum BrokerEpochCheck {
    /// Up to 2.1: the controller can miss a restart, and outdated requests can reach the restarted
    /// broker (KAFKA-7235).
    Off,
    /// 2.2.0–2.5.0 (KIP-380): a request with a later epoch than the broker knows is also rejected
    /// (KAFKA-9839).
    RejectsNewer,
    /// Since 2.5.1.
    On,
}

/// Whether the writes of a controller fail once there is a later one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ControllerFencing {
    /// Up to 2.0: a controller that was replaced can still write (KAFKA-6082).
    Off,
    /// Since 2.1.0: every write checks the version of `/controller_epoch` in the same transaction.
    On,
}

/// When a follower learns that the high watermark has advanced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HighWatermarkPropagation {
    /// 2.4.0–2.5.0 (KIP-392): at once, even if no consumer reads from followers.
    Immediate,
    /// Up to 2.3, and since 2.5.1 without a replica selector (KAFKA-9731): with the next records,
    /// or when the maximum wait time of the fetch has passed.
    WithNextData,
}

/// What a truncation that removes no records does to an epoch that begins at the log end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EmptyEpoch {
    /// Up to 2.6.0: it stays. A former leader that never appended in its epoch can then ask for the
    /// end of that epoch for ever, and fetches nothing (KAFKA-10706).
    Kept,
    /// It is removed.
    Removed,
}

/// How CreatePartitions replaces the assignment of a topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PartitionIncrease {
    /// All versions with ZooKeeper: whatever has happened since it was read. Of two requests at the
    /// same time, the later one can remove the partitions that the other one has added
    /// (`KafkaZkClient.setTopicAssignment`).
    Unconditional,
    /// Only if it has not changed since it was read. Otherwise it is read again.
    Conditional,
}

/// How long a broker remembers an idempotent producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProducerRetention {
    /// Up to 2.3: until its last record is deleted. If it continues after that, it gets
    /// UNKNOWN_PRODUCER_ID.
    UntilDeletion,
    /// Since 2.4 (KAFKA-7190): until it expires. Since 2.5 (KIP-360), an unknown producer may also
    /// continue.
    UntilExpiration,
}

/// Where a broker gets its blocks of producer ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProducerIdAllocation {
    /// Up to 2.8: one at startup, and the next when it is used up. Requests wait for it.
    FromZookeeper,
    /// Since 3.0 (KIP-730), and always with KRaft: the first one when a producer asks, the others
    /// in advance. Since 3.6 (KAFKA-14694), producers are told to try again in the meantime.
    FromController,
}

/// When a KRaft broker repeats a registration or a heartbeat that has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HeartbeatRetry {
    /// Up to 4.0: after 0.1, 0.2, 0.4 s and so on, up to `broker.session.timeout.ms`. A request
    /// fails after half of that. So a living broker can miss the session of a new controller.
    ExponentialBackoff,
    /// Since 4.1 (KAFKA-19294): both the pause and the timeout are `broker.heartbeat.interval.ms`.
    AtInterval,
}
