//! The changes caused by the last event, with the previous values. Kafka checks are based on them.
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

use super::batches::BatchInfo;
use super::clients::PendingBatch;
use super::{BrokerKey, ClientKey, PartitionKey};

/// A partition's replica on one broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicaKey {
    pub broker: BrokerKey,
    pub partition: PartitionKey,
}

/// Replicas by partition.
pub type Assignment = SortedMap<i32, Vec<BrokerId>>;

/// An event may make several changes.
#[derive(Clone, Debug)]
pub enum StateChange {
    // -- by brokers
    BeganServing(BrokerKey),
    ReplicaOpened(ReplicaKey, Box<OpenedReplica>),
    RoleChanged(ReplicaKey, RoleChange),
    // A broker has deleted the log of a partition that it was leading or following.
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
    // `high_watermark` is the value before the change.
    LogStartMoved {
        at: ReplicaKey,
        high_watermark: Offset,
        to: Offset,
    },
    // A leader asks ZooKeeper to add this broker to the ISR.
    IsrExpansionRequested {
        at: ReplicaKey,
        joining: BrokerKey,
    },
    // A leader asks ZooKeeper for a smaller ISR.
    IsrShrinkRequested(ReplicaKey),
    // A leader holds back the fetch of this follower because of a replication throttle.
    FollowerThrottled {
        at: ReplicaKey,
        follower: BrokerId,
    },
    // A leader sends a consumer to this follower.
    ReadReplicaSelected {
        at: ReplicaKey,
        follower: BrokerId,
    },
    // A leader uses a new ISR.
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
    // A member of a group has metadata with so many partitions of its topic.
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
    // A broker accepted a request of a controller.
    ControlApplied(ControlRequest),
    MetadataUpdated(BrokerKey, PartitionLeaders),
    CheckpointWritten {
        by: BrokerKey,
        kind: CheckpointKind,
        offsets: PartitionOffsets,
    },

    // -- by clients
    AckReceived(ReceivedAck),
    // This replica has answered a producer with an error.
    BatchRefused {
        client: ClientKey,
        by: ReplicaKey,
        number: u64,
        batch: Box<PendingBatch>,
        error: ErrorCode,
    },
    Consumed(ConsumedBatch),
    // A consumer got no answer within its `request.timeout.ms`.
    FetchTimedOut(ClientKey),
    // A member of a group has these partitions, and no others.
    Assigned {
        client: ClientKey,
        group: Arc<str>,
        generation: i32,
        partitions: Vec<PartitionKey>,
    },
    // A member of a group gives up these partitions.
    Revoked {
        client: ClientKey,
        partitions: Vec<PartitionKey>,
    },
    // A consumer starts or continues at this offset.
    PositionSet {
        client: ClientKey,
        partition: PartitionKey,
        offset: Offset,
    },
    // A consumer was told that this position does not exist.
    PositionRejected {
        client: ClientKey,
        partition: PartitionKey,
        offset: Offset,
    },
    // A consumer received a batch with a wrong checksum.
    CorruptBatch {
        client: ClientKey,
        partition: PartitionKey,
        base: Offset,
    },

    // -- administration
    CommandStarted(ClientKey, Arc<Command>),
    CommandSucceeded(ClientKey),
    // Brokers can learn of the new config of some topic.
    ConfigAnnounced,
    LogConfigured(ReplicaKey, Arc<TopicConfig>),
    // A broker has removed a topic from its metadata cache.
    TopicUnlisted(BrokerKey, Arc<str>),
    ShutdownBegan(BrokerKey),
    // A controlled shutdown ends, and the controller has answered at least one of its requests.
    ShutdownAnswered(BrokerKey),

    // -- transactions
    ProducerIdGenerated {
        by: BrokerKey,
        id: i64,
    },
    TransactionStored(Box<StoredTransaction>),
    // A coordinator begins to abort a transaction in this producer epoch, without being asked.
    ProducerFenced {
        by: BrokerKey,
        id: Arc<str>,
        epoch: i16,
        has_timed_out: bool,
    },
    // A leader has appended a batch or a marker of a transaction.
    TransactionalAppend {
        at: ReplicaKey,
        producer: ProducerIdAndEpoch,
    },
    // A marker of the transaction with this index was appended, or its producer was told the end.
    TransactionEnded(usize),
    // A transactional producer has got a fatal error, perhaps while it was ending a transaction.
    ProducerFailed {
        client: ClientKey,
        producer: ProducerIdAndEpoch,
        code: ErrorCode,
        ending: Option<TransactionResult>,
    },
    // A coordinator has stored or loaded another producer than the one that was stored last.
    ProducerReplaced {
        id: Arc<str>,
        was: ProducerIdAndEpoch,
        now: ProducerIdAndEpoch,
    },
    // A consumer drops a batch, or gets it with `read_committed`.
    Filtered {
        client: ClientKey,
        batch: (PartitionKey, Offset, u32),
        is_dropped: bool,
    },

    // -- on KRaft
    // `by` is an index into the controllers.
    ControllerActed {
        by: usize,
        event: Box<ControllerEvent>,
    },
    // Any record of the metadata log but a NoOp.
    RecordCommitted(Offset, Box<MetadataRecord>),
    // A node builds on its image of the records below `end`.
    ImageUsed {
        node: NodeId,
        end: Offset,
        checksum: u32,
    },

    // -- in ZooKeeper or the metadata log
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
    // The other of the two owns the metadata now.
    OwnerChanged,
}

pub type PartitionOffsets = Arc<[(TopicPartition, Offset)]>;
pub type ZkState = Arc<TopicPartitionState>;

/// The state of a transactional id that a coordinator has committed or loaded.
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

/// A client, a partition, and the client's number of a batch.
pub type ClientBatchId = (ClientKey, PartitionKey, u64);

impl ClientBatch {
    pub fn id(&self) -> ClientBatchId {
        (self.client, self.partition, self.number)
    }
}

/// An acknowledgement that a producer has received.
#[derive(Clone, Copy, Debug)]
pub struct ReceivedAck {
    pub batch: ClientBatch,
    pub crc: u32,
    pub is_idempotent: bool,
    /// How often the log of the leader has the batch.
    pub copies: u64,
    /// The number, base offset and CRC of the batch that was acknowledged before.
    pub previous: Option<(u64, Offset, u32)>,
    /// The highest number of a later batch that was acknowledged before.
    pub overtaken_by: Option<u64>,
}

#[derive(Clone, Copy, Debug)]
pub struct ConsumedBatch {
    pub client: ClientKey,
    pub partition: PartitionKey,
    pub base: Offset,
    pub last: Offset,
    /// The previous position of the consumer.
    pub position: Option<Offset>,
    /// The first committed record between the previous position and this batch.
    pub skipped: Option<Offset>,
    /// The offset at which different records were consumed before.
    pub differs_at: Option<Offset>,
}

/// The changes of one transaction to `/controller` and `/controller_epoch`. It must change both or
/// none.
#[derive(Clone, Copy, Debug, Default)]
pub struct ControllerChange {
    pub elected: Option<BrokerId>,
    /// The values before and after.
    pub epoch: Option<(Option<ControllerEpoch>, ControllerEpoch)>,
}

/// A replica before the restart of its broker, and after recovery.
#[derive(Clone, Debug)]
pub struct OpenedReplica {
    /// According to the broker.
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
    /// Whether the partition exists in ZooKeeper.
    pub topic_exists: bool,
}

/// A broker accepted a request of a controller.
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
