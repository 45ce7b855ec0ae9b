//! Version-dependent broker behaviour that a scenario can override individually. Each mechanism is
//! an enum, and each variant documents the versions that use it.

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

/// How a follower determines the offset to truncate its log to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Truncation {
    /// Up to 0.10.2: to the local high watermark whenever it becomes a follower. This loses
    /// acknowledged records and lets logs diverge (KAFKA-1211, scenarios 1 and 2 of KIP-101).
    ByHighWatermark,
    /// 0.11.0–1.1 (KIP-101): to the end offset of the follower's latest epoch, requested once from
    /// the leader. Logs can diverge after fast leader changes (KAFKA-6361).
    ByLeaderEpoch,
    /// 2.0–2.7 (KIP-279): the response also contains an epoch, and the follower repeats the request
    /// until it finds an epoch that both logs contain.
    ByLeaderEpochRepeated,
    /// Since 2.8 (KIP-595): every fetch contains the follower's latest epoch, and the leader
    /// responds with the end of their last common epoch if the logs diverge.
    OnFetch,
}

/// Whether follower and client requests include the leader epoch known to the sender, and are
/// rejected if it is not the current epoch.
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
    /// Since 3.3 (KIP-841): in addition, its broker must be alive and not shutting down. In KRaft
    /// mode since 3.5 (KIP-903), it must also have fetched with its current broker epoch.
    IfEligible,
}

/// How a leader changes the ISR.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum IsrWrite {
    /// Up to 2.6: the partition, and all requests that need it, are blocked until ZooKeeper
    /// replies.
    Blocking,
    /// Non-blocking as since 2.7 (KIP-497), but the leader still writes to ZooKeeper itself, and
    /// uses the old ISR until ZooKeeper replies.
    NonBlocking,
    /// Since 2.7 (KIP-497), and always in KRaft mode: the leader proposes the new ISR to the
    /// controller. Until the controller responds, records are committed only when all members of
    /// both the old and the new ISR have them.
    AlterPartition,
}

/// Whether the high watermark advances while the ISR is smaller than `min.insync.replicas`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HighWatermarkUnderMinIsr {
    /// Up to 3.6: consumers can read records written with acks=1, even if only the leader has them.
    Advances,
    /// Since 3.7 (KAFKA-15583, for KIP-966): nothing is committed until the ISR expands again. The
    /// effective minimum is capped at the replica count, including for produce requests.
    Stays,
}

/// Whether control requests include the broker epoch of their target broker.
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

/// Whether a controller's writes are fenced once a newer controller has been elected.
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
    /// 2.4.0–2.5.0 (KIP-392): immediately, even if no consumer reads from followers.
    Immediate,
    /// Up to 2.3, and since 2.5.1 without a replica selector (KAFKA-9731): with the next records,
    /// or when the maximum wait time of the fetch has passed.
    WithNextData,
}

/// Whether a truncation that removes no records also removes an epoch that starts at the log end
/// offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EmptyEpoch {
    /// Up to 2.6.0: the epoch is kept. A former leader that never appended in its epoch can then
    /// request that epoch's end offset indefinitely, and never fetches (KAFKA-10706).
    Kept,
    /// The epoch is removed.
    Removed,
}

/// How CreatePartitions replaces the assignment of a topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PartitionIncrease {
    /// All ZooKeeper-mode versions: the assignment is overwritten even if it changed after it was
    /// read. With two concurrent requests, the later one can remove the partitions that the earlier
    /// one added (`KafkaZkClient.setTopicAssignment`).
    Unconditional,
    /// The assignment is written only if it has not changed since it was read. Otherwise it is read
    /// again.
    Conditional,
}

/// How long a broker retains the state of an idempotent producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProducerRetention {
    /// Up to 2.3: until the producer's last record is deleted. If it produces again after that, it
    /// gets UNKNOWN_PRODUCER_ID.
    UntilDeletion,
    /// Since 2.4 (KAFKA-7190): until the producer id expires. Since 2.5 (KIP-360), an unknown
    /// producer may also continue to write.
    UntilExpiration,
}

/// Where a broker gets its blocks of producer ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProducerIdAllocation {
    /// Up to 2.8: from ZooKeeper, one block at startup and the next when the current block is
    /// exhausted. Requests wait for the new block.
    FromZookeeper,
    /// Since 3.0 (KIP-730), and always in KRaft mode: from the controller. The first block is
    /// requested on demand and later blocks are prefetched. Since 3.6 (KAFKA-14694), producers get
    /// a retriable error while no block is available.
    FromController,
}

/// When a KRaft broker retries a failed registration or heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HeartbeatRetry {
    /// Up to 4.0: after 0.1, 0.2, 0.4 s and so on, up to `broker.session.timeout.ms`. A request
    /// times out after half the session timeout. A live broker's session can therefore expire on a
    /// new controller.
    ExponentialBackoff,
    /// Since 4.1 (KAFKA-19294): both the back-off and the request timeout are
    /// `broker.heartbeat.interval.ms`.
    AtInterval,
}
