//! The state changes caused by the last event, including previous values. The Kafka invariants are
//! evaluated on these changes.
use std::sync::Arc;

use broker::config::TopicConfig;
use broker::event::{
    CheckpointKind, GroupEvent, LoadedGroup, PartitionLeaders, Reassignment, RecoveredLog,
    TransactionState,
};
use broker::zk::znode::TopicPartitionState;
use kafka_client::Command;
use kafka_wire::error::ErrorCode;
use kafka_wire::id::{
    BrokerEpoch, BrokerId, ControllerEpoch, LeaderEpoch, Offset, ProducerIdAndEpoch,
    TopicPartition, TransactionResult,
};
use kraft::controller::ControllerEvent;
use kraft::metadata::MetadataRecord;
use machine::{Duration, SortedMap};
use world::NodeId;

use super::batches::{BatchInfo, Batches};
use super::clients::{BatchAck, PendingBatch};
use super::{BrokerKey, ClientKey, PartitionKey};

/// A partition's replica on one broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicaKey {
    pub broker: BrokerKey,
    pub partition: PartitionKey,
}

/// Identifies a batch. The checksum is needed because two leaders may use the same offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct BatchKey {
    pub partition: PartitionKey,
    pub base: Offset,
    pub crc: u32,
}

impl BatchKey {
    /// The lowest key at this offset, for use as the bound of a range.
    pub(super) fn lowest_at(partition: PartitionKey, base: Offset) -> Self {
        Self { partition, base, crc: 0 }
    }

    pub(super) fn is_in(self, log: &Batches) -> bool {
        log.containing(self.base).is_some_and(|stored| stored.crc == self.crc)
    }
}

/// A topic's replicas, keyed by partition number.
pub type Assignment = SortedMap<i32, Vec<BrokerId>>;

/// A change to the cluster state. One event may cause several changes.
#[derive(Clone, Debug)]
pub enum StateChange {
    // -- broker changes
    BeganServing(BrokerKey),
    ReplicaOpened(ReplicaKey, Box<OpenedReplica>),
    RoleChanged(ReplicaKey, RoleChange),
    // A broker deleted the log of a partition that it was leading or following.
    ReplicaDeleted(ReplicaKey),
    Appended {
        at: ReplicaKey,
        batch: BatchInfo,
        as_leader: bool,
    },
    HighWatermarkMoved {
        at: ReplicaKey,
        was: Offset,
        to: Offset,
        as_leader: bool,
    },
    // A replica has a batch below its high watermark that differs from the committed one.
    Diverged {
        at: ReplicaKey,
        from: Offset,
    },
    Truncated {
        at: ReplicaKey,
        was: Offset,
        to: Offset,
        last_epoch_start: Option<Offset>,
    },
    // A replica's log start offset moved. `high_watermark` is the value before the change.
    LogStartMoved {
        at: ReplicaKey,
        high_watermark: Offset,
        to: Offset,
        // The creation time of the newest record that this replica is the first to delete.
        newest: Option<machine::Instant>,
    },
    // A leader asks ZooKeeper to add the `joining` broker to the ISR.
    IsrExpansionRequested {
        at: ReplicaKey,
        joining: BrokerKey,
    },
    // A leader asks ZooKeeper to shrink the ISR.
    IsrShrinkRequested(ReplicaKey),
    // A leader delays this follower's fetch because of a replication throttle.
    FollowerThrottled {
        at: ReplicaKey,
        follower: BrokerId,
    },
    // A leader redirects a consumer to this follower.
    ReadReplicaSelected {
        at: ReplicaKey,
        follower: BrokerId,
    },
    // A leader started using a new ISR.
    LeaderIsrChanged(ReplicaKey),
    // A leader acknowledged records to a producer, with acks=all if `is_all`.
    AckSent {
        at: ReplicaKey,
        base: Offset,
        last: Offset,
        is_all: bool,
        is_in_log: bool,
    },
    // Acknowledged or committed records were lost: the loss at `index` increased by `records`.
    RecordsLost {
        index: usize,
        records: u64,
    },
    ReassignmentStarted {
        at: PartitionKey,
        target: Arc<[BrokerId]>,
        change: Arc<Reassignment>,
    },
    GroupsLoaded {
        at: ReplicaKey,
        groups: Arc<[LoadedGroup]>,
    },
    GroupChanged {
        by: BrokerKey,
        group: Arc<str>,
        event: Box<GroupEvent>,
    },
    // A group member received metadata in which its topic has `count` partitions.
    PartitionsFound {
        client: ClientKey,
        count: u32,
    },
    HeartbeatAnswered(ClientKey),
    JoinAnswered {
        by: BrokerKey,
        request: u64,
    },
    // A controller sent a request to a broker.
    ControlSent {
        by: BrokerKey,
        epoch: ControllerEpoch,
        to: BrokerId,
        api: &'static str,
    },
    // A broker accepted a controller request.
    ControlApplied(ControlRequest),
    MetadataUpdated(BrokerKey, PartitionLeaders),
    CheckpointWritten {
        by: BrokerKey,
        kind: CheckpointKind,
        offsets: PartitionOffsets,
    },

    // -- client changes
    AckReceived(ReceivedAck),
    // This replica returned an error to a producer.
    BatchRefused {
        client: ClientKey,
        by: ReplicaKey,
        number: u64,
        batch: Box<PendingBatch>,
        error: ErrorCode,
    },
    Consumed(ConsumedBatch),
    // A consumer received no response within its `request.timeout.ms`.
    FetchTimedOut(ClientKey),
    // A group member is now assigned exactly these partitions.
    Assigned {
        client: ClientKey,
        group: Arc<str>,
        generation: i32,
        partitions: Vec<PartitionKey>,
    },
    // A group member revokes these partitions.
    Revoked {
        client: ClientKey,
        partitions: Vec<PartitionKey>,
    },
    // A consumer starts or resumes at this offset.
    PositionSet {
        client: ClientKey,
        partition: PartitionKey,
        offset: Offset,
    },
    // A broker rejected this position as out of range.
    PositionRejected {
        client: ClientKey,
        partition: PartitionKey,
        offset: Offset,
    },
    // A consumer received a batch with an invalid checksum.
    CorruptBatch {
        client: ClientKey,
        partition: PartitionKey,
        base: Offset,
    },

    // -- administration
    CommandStarted(ClientKey, Arc<Command>),
    CommandSucceeded(ClientKey),
    // A topic config change became visible to brokers.
    ConfigAnnounced,
    LogConfigured(ReplicaKey, Arc<TopicConfig>),
    // A broker removed a topic from its metadata cache.
    TopicUnlisted(BrokerKey, Arc<str>),
    ShutdownBegan(BrokerKey),
    // A controlled shutdown finished, and the controller responded to at least one of its requests.
    ShutdownAnswered(BrokerKey),

    // -- transactions
    ProducerIdGenerated {
        by: BrokerKey,
        id: i64,
    },
    TransactionStored(Box<StoredTransaction>),
    // A coordinator, on its own initiative, starts aborting a transaction in this producer epoch.
    ProducerFenced {
        by: BrokerKey,
        id: Arc<str>,
        epoch: i16,
        has_timed_out: bool,
    },
    // A leader appended a transactional batch or a transaction marker.
    TransactionalAppend {
        at: ReplicaKey,
        producer: ProducerIdAndEpoch,
    },
    // A marker was appended for the transaction with this index, or its producer was notified of
    // the outcome.
    TransactionEnded(usize),
    // A transactional producer received a fatal error, possibly while ending a transaction.
    ProducerFailed {
        client: ClientKey,
        producer: ProducerIdAndEpoch,
        code: ErrorCode,
        ending: Option<TransactionResult>,
    },
    // A coordinator stored or loaded a producer id and epoch that differ from the last stored ones.
    ProducerReplaced {
        id: Arc<str>,
        was: ProducerIdAndEpoch,
        now: ProducerIdAndEpoch,
    },
    // A consumer dropped a batch, or received it with `read_committed`.
    Filtered {
        client: ClientKey,
        batch: BatchKey,
        is_dropped: bool,
    },

    // -- KRaft changes
    // `by` is an index into the controllers.
    ControllerActed {
        by: usize,
        event: Box<ControllerEvent>,
    },
    // A metadata record other than a NoOp was committed.
    RecordCommitted(Offset, Box<MetadataRecord>),
    // A node used its metadata image, built from the records below `end`.
    ImageUsed {
        node: NodeId,
        end: Offset,
        checksum: u32,
    },

    // -- metadata changes, in ZooKeeper or the metadata log
    // The leader was not electable before this change.
    LedFromOutsideIsr {
        partition: PartitionKey,
        was: ZkState,
        now: ZkState,
    },
    PartitionStateChanged {
        partition: PartitionKey,
        was: Option<ZkState>,
        now: ZkState,
    },
    AssignmentChanged {
        topic: Arc<str>,
        was: Arc<Assignment>,
        now: Arc<Assignment>,
    },
    // `/brokers/topics/T` was deleted.
    TopicRemoved(Arc<str>),
    // `/admin/delete_topics/T` was deleted.
    TopicDeletionCompleted(Arc<str>),
    ControllerChanged(ControllerChange),
    // Metadata ownership moved between ZooKeeper and KRaft.
    OwnerChanged,
}

pub type PartitionOffsets = Arc<[(TopicPartition, Offset)]>;
pub type ZkState = Arc<TopicPartitionState>;

/// The state of a transactional id, as committed or loaded by a coordinator.
#[derive(Clone, Debug)]
pub struct StoredTransaction {
    pub by: BrokerKey,
    pub id: Arc<str>,
    pub producer: ProducerIdAndEpoch,
    pub state: TransactionState,
    pub partitions: Vec<PartitionKey>,
    pub timeout: Duration,
    pub coordinator_epoch: LeaderEpoch,
    pub is_loaded: bool,
}

/// A producer's batch with the number that the client assigned to it, and its position in the log.
#[derive(Clone, Copy, Debug)]
pub struct ClientBatch {
    pub client: ClientKey,
    pub partition: PartitionKey,
    pub number: u64,
    pub base: Offset,
}

/// An acknowledgement that a producer has received.
#[derive(Clone, Copy, Debug)]
pub struct ReceivedAck {
    pub batch: ClientBatch,
    pub crc: u32,
    pub is_idempotent: bool,
    /// The number of times that the batch appears in the leader's log.
    pub copies: u64,
    /// Whether they are one copy from before the producer bumped its epoch, and one from after.
    pub has_copy_in_each_epoch: bool,
    /// The previously acknowledged batch.
    pub previous: Option<BatchAck>,
    /// The highest number of a later batch that was acknowledged before this one.
    pub overtaken_by: Option<u64>,
}

#[derive(Clone, Copy, Debug)]
pub struct ConsumedBatch {
    pub client: ClientKey,
    pub partition: PartitionKey,
    pub base: Offset,
    pub last: Offset,
    /// The consumer's previous position.
    pub position: Option<Offset>,
    /// The first committed record between the previous position and this batch.
    pub skipped: Option<Offset>,
    /// The offset at which these records differ from those consumed earlier, if any, and the number
    /// of records that had been consumed from there on.
    pub differs_at: Option<(Offset, u64)>,
}

/// The changes that one transaction made to `/controller` and `/controller_epoch`. It must change
/// both or neither.
#[derive(Clone, Copy, Debug, Default)]
pub struct ControllerChange {
    pub elected: Option<BrokerId>,
    /// The controller epoch before and after the transaction.
    pub epoch: Option<(Option<ControllerEpoch>, ControllerEpoch)>,
}

/// The state of a replica before its broker restarted and after recovery.
#[derive(Clone, Debug)]
pub struct OpenedReplica {
    /// Whether the broker detected a clean shutdown.
    pub clean_shutdown: bool,
    /// What happened to the disk since the last incarnation.
    pub disk_damage: DiskDamage,
    pub was_known: bool,
    pub previous_log_end: Offset,
    /// The highest log end offset in the last incarnation.
    pub max_log_end: Offset,
    pub ends_at_batch_boundary: bool,
    pub recovered: RecoveredLog,
    /// The epochs of the remaining batches with their start offsets; empty if any batch is unknown.
    pub epochs: Vec<(LeaderEpoch, Offset)>,
}

/// What happened to a broker's disk between two incarnations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum DiskDamage {
    /// Nothing was lost, not even the page cache.
    #[default]
    Undamaged,
    /// Unsynced data may be lost.
    PowerLoss,
    /// The disk ignored fsync or corrupted data: anything may be lost.
    Corrupted,
    Wiped,
}

/// A broker became leader or follower.
#[derive(Clone, Copy, Debug)]
pub struct RoleChange {
    pub is_leader: bool,
    pub epoch: LeaderEpoch,
    /// The previous epoch in this incarnation.
    pub previous_epoch: LeaderEpoch,
    pub high_watermark: Offset,
    /// Whether the partition's topic exists in ZooKeeper.
    pub topic_exists: bool,
}

/// A controller request that a broker accepted.
#[derive(Clone, Copy, Debug)]
pub struct ControlRequest {
    pub by: BrokerKey,
    pub from: BrokerId,
    pub epoch: ControllerEpoch,
    /// The highest controller epoch that this broker had accepted before in this incarnation.
    pub previous_epoch: ControllerEpoch,
    /// The broker epoch for which the request was intended.
    pub broker_epoch: BrokerEpoch,
    pub api: &'static str,
}
