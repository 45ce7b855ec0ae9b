//! Broker events. Invariants evaluate them, the timeline prints them, and live mode logs them.

use std::fmt;
use std::sync::Arc;

use kafka_wire::id::{
    BrokerEpoch, BrokerId, ControllerEpoch, LeaderEpoch, Offset, ProducerIdAndEpoch,
    TopicPartition, TransactionResult, Uuid,
};
use kraft::controller::{BrokerIds as Ids, ControllerEvent};
use locales::{Message, Phrase, message, phrase, verbatim};
use machine::{Component, Context, DiskError, Level};
use serde::Serialize;
use zookeeper::event::ClientCnxnEvent;

use crate::config::TopicConfig;
use crate::migration_event::MigrationEvent;

pub use kraft::controller::StateChangeReason;

/// The context of a broker and its components.
pub type BrokerContext<'a> = Context<'a, BrokerEvent>;

/// Partitions, each with its leader and its ISR.
pub type PartitionLeaders = Arc<[(TopicPartition, BrokerId, Arc<[BrokerId]>)]>;

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum BrokerEvent {
    /// A ZooKeeper client event.
    Session(ClientCnxnEvent),
    /// An event from this node's metadata log replica.
    Raft(kraft::raft::RaftEvent),

    // -- startup and shutdown
    /// The logs were loaded. Emitted once per start, before any request is served.
    LogsLoaded {
        /// Whether the clean shutdown file was found.
        clean_shutdown: bool,
        replicas: Arc<[RecoveredLog]>,
    },
    StartupFailed(String),
    /// The broker created its znode under `/brokers/ids`, or a KRaft controller registered it.
    Registered {
        epoch: BrokerEpoch,
    },
    /// `attempt` counts consecutive failures. If there was no response, `error` is
    /// REQUEST_TIMED_OUT.
    RegistrationFailed {
        error: i16,
        attempt: u32,
    },
    HeartbeatFailed {
        error: i16,
        attempt: u32,
    },
    /// The broker started serving requests.
    Serving,
    /// The broker was asked to stop. In a controlled shutdown, the controller first moves
    /// leadership to other brokers.
    ShuttingDown {
        controlled: bool,
    },
    /// The controller has moved leadership where possible; this broker still leads `remaining`
    /// partitions.
    ControlledShutdownDone {
        remaining: u32,
    },
    /// A disk operation failed. This takes the only log directory offline, and with it the broker.
    LogDirFailed(DiskError),
    /// All request handlers (`num.io.threads`) are waiting for ZooKeeper, a disk or an ISR update,
    /// so no requests are processed.
    HandlersExhausted {
        handlers: u32,
    },
    HandlersAvailable,
    /// The broker closed an external client's connection.
    ClientDisconnected {
        host: Arc<str>,
        reason: String,
    },
    /// A topic has configs that have no effect.
    ConfigsIgnored {
        topic: Arc<str>,
        keys: Vec<String>,
    },

    // -- the controller
    /// A KRaft controller event.
    Controller(ControllerEvent),
    Migration(MigrationEvent),
    ControllerElected {
        epoch: ControllerEpoch,
    },
    ControllerResigned {
        epoch: ControllerEpoch,
        reason: Phrase,
    },
    /// The controller detected a change in the registered brokers. Bounced brokers have restarted
    /// since the previous check.
    BrokersChanged {
        new: Arc<[BrokerId]>,
        dead: Arc<[BrokerId]>,
        bounced: Arc<[BrokerId]>,
    },
    /// The controller wrote a partition's state to ZooKeeper or committed it to the metadata log.
    /// `leader` is `NONE` if there is no leader.
    LeaderAndIsrWritten {
        partition: TopicPartition,
        controller_epoch: ControllerEpoch,
        leader: BrokerId,
        epoch: LeaderEpoch,
        isr: Arc<[BrokerId]>,
        reason: StateChangeReason,
    },
    /// The controller started a partition reassignment. After a cancellation, `target` holds the
    /// original replicas.
    ReassignmentStarted {
        partition: TopicPartition,
        target: Arc<[BrokerId]>,
        change: Arc<Reassignment>,
    },
    ReassignmentCompleted {
        partition: TopicPartition,
    },
    /// The state znode of a new partition already exists, so the controller skips the partition.
    NewPartitionAbandoned {
        partition: TopicPartition,
    },
    /// The controller rejected a leader's ISR proposal, because the state znode's version differs
    /// from the controller's cached version.
    IsrWriteConflicted {
        partition: TopicPartition,
        isr: Arc<[BrokerId]>,
    },
    /// A broker is about to add partitions by writing the assignment it read plus the new
    /// partitions, without checking the znode version.
    AddsPartitionsUnconditionally {
        topic: Arc<str>,
        read: Arc<[Vec<BrokerId>]>,
        total: u32,
    },
    /// A broker read a topic's configs from its ZooKeeper server. To change one config, the broker
    /// or a tool writes all of them back.
    ConfigRead {
        topic: Arc<str>,
        read: Arc<machine::SortedMap<String, String>>,
    },
    /// `api` is `LeaderAndIsr`, `UpdateMetadata` or `StopReplica`. Emitted again when a request is
    /// retried.
    ControlRequestSent {
        to: BrokerId,
        controller_epoch: ControllerEpoch,
        api: &'static str,
    },
    /// `broker_epoch` is the broker epoch that the request was addressed to, or `UNKNOWN` if the
    /// request does not specify one.
    ControlRequestApplied {
        controller: BrokerId,
        controller_epoch: ControllerEpoch,
        broker_epoch: BrokerEpoch,
        api: &'static str,
    },
    /// The broker now returns these leaders and ISRs to clients.
    MetadataUpdated(PartitionLeaders),
    /// The broker no longer returns this topic in metadata responses.
    TopicUnlisted(Arc<str>),
    ControlRequestRejected {
        controller: BrokerId,
        controller_epoch: ControllerEpoch,
        reason: ControlRejection,
        api: &'static str,
    },

    // -- partitions
    BecameLeader {
        partition: TopicPartition,
        topic_id: Uuid,
        epoch: LeaderEpoch,
        controller_epoch: ControllerEpoch,
        isr: Arc<[BrokerId]>,
        /// The number of replicas that the controller named. `None` for Apache's code in KRaft
        /// mode, where it is not observed.
        replica_count: Option<u32>,
        /// The version of the state znode, as known to this leader.
        partition_epoch: i32,
        /// The start offset of the new leader epoch.
        log_end: Offset,
        high_watermark: Offset,
    },
    /// `leader` is `NONE` if there is no leader.
    BecameFollower {
        partition: TopicPartition,
        topic_id: Uuid,
        epoch: LeaderEpoch,
        controller_epoch: ControllerEpoch,
        leader: BrokerId,
        log_end: Offset,
        high_watermark: Offset,
    },
    ReplicaStopped {
        partition: TopicPartition,
        deleted: bool,
    },
    /// A batch is in the log, but possibly only in the page cache.
    Appended {
        partition: TopicPartition,
        /// The leader epoch in the batch.
        epoch: LeaderEpoch,
        base: Offset,
        last: Offset,
        /// The checksum of the batch, which identifies its content on all replicas.
        crc: u32,
        as_leader: bool,
    },
    /// `offset` is the offset of the first uncommitted record.
    HighWatermarkUpdated {
        partition: TopicPartition,
        offset: Offset,
        as_leader: bool,
    },
    /// The log end offset changed from `from` to `to`. `high_watermark` is the value before the
    /// truncation.
    Truncated {
        partition: TopicPartition,
        to: Offset,
        from: Offset,
        high_watermark: Offset,
        /// Where the last epoch of the leader epoch cache now starts.
        last_epoch_start: Option<Offset>,
    },
    /// The log start offset changed, because of retention or because a follower restarted its log
    /// at another offset.
    LogStartOffsetUpdated {
        partition: TopicPartition,
        offset: Offset,
    },
    /// `partition_epoch` is the expected partition epoch, which in ZooKeeper mode is the state
    /// znode's version.
    IsrUpdateRequested {
        partition: TopicPartition,
        isr: Arc<[BrokerId]>,
        partition_epoch: i32,
    },
    /// The leader started using the new ISR.
    IsrUpdated {
        partition: TopicPartition,
        epoch: LeaderEpoch,
        isr: Arc<[BrokerId]>,
        partition_epoch: i32,
    },
    /// The ISR was not changed, because the state znode's version is not the one that the leader
    /// expected.
    IsrUpdateRejected {
        partition: TopicPartition,
        partition_epoch: i32,
    },
    /// The partition is blocked until ZooKeeper replies to an ISR update (Kafka up to 2.6).
    IsrUpdatePending {
        partition: TopicPartition,
    },
    IsrUpdateDone {
        partition: TopicPartition,
    },
    /// A fetch or produce request was rejected because of its epoch, or because this broker is not
    /// the leader.
    RequestRejected {
        partition: TopicPartition,
        error: &'static str,
    },
    /// A leader holds its high watermark at `offset` for a follower that may soon join the ISR.
    FollowerOutsideIsrAwaited {
        partition: TopicPartition,
        follower: BrokerId,
        offset: Offset,
    },
    /// A leader accepted a follower's fetch with a stale leader epoch (KAFKA-9338).
    OutdatedFetchAccepted {
        partition: TopicPartition,
        follower: BrokerId,
    },
    /// A follower's truncation step removed neither records nor an epoch, although the truncation
    /// is not complete (KAFKA-10706).
    EmptyEpochKept {
        partition: TopicPartition,
    },
    /// Part of the partition's pre-existing data was recovered after an unclean shutdown.
    OldBytesRecovered {
        partition: TopicPartition,
        remaining: u64,
    },
    /// A follower replicated part of the partition's pre-existing data.
    OldBytesCopied {
        partition: TopicPartition,
        remaining: u64,
    },
    /// This broker's replication throttle is delaying a follower, which may be this broker itself.
    ReplicationThrottled {
        partition: TopicPartition,
        follower: BrokerId,
    },
    /// A leader redirected a consumer to this follower (KIP-392).
    ReadReplicaSelected {
        partition: TopicPartition,
        follower: BrokerId,
    },
    /// The broker is sending a produce response that acknowledges these records.
    ProduceAcknowledged {
        partition: TopicPartition,
        /// Unknown if the replica was deleted while the response waited for another partition.
        epoch: LeaderEpoch,
        base: Offset,
        last: Offset,
        /// 1, or -1 for all.
        acks: i16,
        /// The size of the ISR, as known to the leader.
        in_sync: u32,
    },

    // -- consumer groups
    /// The offsets topic cannot be created, so there are no group coordinators. `required` is
    /// `offsets.topic.replication.factor`.
    TooFewBrokersForOffsetsTopic {
        alive: u32,
        required: i32,
    },
    /// The coordinator finished loading an offsets topic partition.
    GroupsLoaded {
        partition: TopicPartition,
        groups: Arc<[LoadedGroup]>,
    },
    Group(Arc<str>, GroupEvent),
    /// See [`GroupEvent::JoinReceived`].
    JoinAnswered {
        request: u64,
    },

    // -- idempotent producers
    /// A replica rebuilds its producer state from the snapshot at this offset, or without a
    /// snapshot.
    ProducerStateLoaded {
        partition: TopicPartition,
        snapshot: Option<Offset>,
        log_start: Offset,
    },
    /// A replica dropped the state of producers that have no records at or after this offset
    /// (KAFKA-7190).
    ProducersForgotten {
        partition: TopicPartition,
        log_start: Offset,
    },
    /// A leader accepted a batch with a non-zero sequence number from an unknown producer.
    UnknownProducerAccepted {
        partition: TopicPartition,
        crc: u32,
    },

    // -- transactions
    /// The broker allocated this id for a new producer.
    ProducerIdGenerated(i64),
    /// `__transaction_state` cannot be created, so there are no transaction coordinators.
    TooFewBrokersForTransactionTopic {
        alive: u32,
        required: i32,
    },
    /// The new state of a transactional id is committed in `__transaction_state`.
    TransactionStateChanged {
        transactional_id: Arc<str>,
        producer: ProducerIdAndEpoch,
        state: TransactionState,
        partitions: Arc<[TopicPartition]>,
        timeout_ms: i32,
        coordinator_epoch: LeaderEpoch,
        /// True if a new coordinator loaded the state from the log, in which case it may be
        /// uncommitted.
        is_loaded: bool,
    },
    /// The coordinator started deleting a transactional id after `transactional.id.expiration.ms`.
    TransactionalIdExpired {
        transactional_id: Arc<str>,
    },
    /// The coordinator found no leader for the partition, and will not send it the marker.
    MarkerSkipped {
        transactional_id: Arc<str>,
        partition: TopicPartition,
    },
    /// The coordinator started aborting a transaction without a request from its producer.
    ProducerFenced {
        transactional_id: Arc<str>,
        /// The producer epoch of the markers.
        epoch: i16,
        /// True if the transaction timed out, false if a producer sent InitProducerId.
        has_timed_out: bool,
    },
    /// The batch in the leader's last [`Self::Appended`] event is transactional or is a transaction
    /// marker.
    TransactionalAppend {
        partition: TopicPartition,
        base: Offset,
        crc: u32,
        producer: ProducerIdAndEpoch,
        marker: Option<TransactionResult>,
    },

    // -- files
    /// A log was opened with this config, or its config was changed to this one.
    LogConfigured {
        partition: TopicPartition,
        #[serde(skip)]
        config: Arc<TopicConfig>,
    },
    /// The cleaner compacted segments up to this offset.
    LogCleaned {
        partition: TopicPartition,
        end: Offset,
        bytes_before: u64,
        bytes_after: u64,
        /// The base offset, old checksum and new checksum of each batch from which records were
        /// removed.
        rewritten: Arc<[(Offset, u32, u32)]>,
    },
    /// A leader accepted a DeleteRecords request.
    RecordsDeleted {
        partition: TopicPartition,
        before: Offset,
    },
    Checkpointed {
        kind: CheckpointKind,
        offsets: Arc<[(TopicPartition, Offset)]>,
    },
    SegmentRolled {
        partition: TopicPartition,
        base: Offset,
    },
    /// Recovery found a gap between two segments, and deleted the later ones. Kafka keeps them.
    TruncatedAtGap(TopicPartition),
    CorruptRecords {
        partition: TopicPartition,
        offset: Offset,
    },
}

/// Why a broker rejected a controller request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum ControlRejection {
    StaleControllerEpoch,
    StaleBrokerEpoch,
    /// Only up to 2.5.0 (KAFKA-9839).
    NewerBrokerEpoch,
}

impl fmt::Display for ControlRejection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::StaleControllerEpoch => "stale controller epoch",
            Self::StaleBrokerEpoch => "stale broker epoch",
            Self::NewerBrokerEpoch => "newer broker epoch",
        })
    }
}

/// A coordinator event for one consumer group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum GroupEvent {
    /// `request` identifies the JoinGroup request within this process.
    JoinReceived { request: u64, session_timeout_ms: i32 },
    /// The coordinator accepted a heartbeat from this member.
    HeartbeatAccepted(Arc<str>),
    /// The coordinator accepted a heartbeat without validating the member, because the group is
    /// still loading.
    HeartbeatAcceptedWhileLoading,
    /// `generation` is the generation before the rebalance.
    RebalanceStarted { generation: i32, reason: Phrase },
    /// The join phase of a rebalance completed. The members do not have their assignments yet.
    GenerationStarted { generation: i32, members: u32 },
    /// The assignments are stored, and are sent to the members.
    Stable { generation: i32 },
    /// The coordinator has not heard from this member for `session.timeout.ms`.
    MemberExpired(Arc<str>),
    /// A member joined a KIP-848 consumer group with this session timeout.
    MemberJoined { member: Arc<str>, session_timeout_ms: i32 },
    /// A member left or was removed from a KIP-848 consumer group, which releases its partitions.
    MemberRemoved(Arc<str>),
    /// A KIP-848 consumer group needs a new assignment. Its members continue to consume.
    EpochBumped { epoch: i32, members: u32, reason: Phrase },
    /// All members of a KIP-848 consumer group have been sent their partitions for this epoch.
    Reconciled { epoch: i32 },
    /// The coordinator accepted these offsets for appending. `generation` is the generation in the
    /// request, or -1 if it has none.
    CommitAccepted { generation: i32, offsets: Arc<[(TopicPartition, Offset)]> },
    /// The offset is stored, and its transaction, if any, is committed.
    OffsetCommitted(TopicPartition, Offset),
    /// The OffsetCommit response acknowledges this offset without an error.
    CommitAcknowledged(TopicPartition, Offset),
    /// The OffsetFetch response returns this offset, or `UNKNOWN` if none is committed.
    OffsetFetched(TopicPartition, Offset),
    /// Committed offsets were removed. Unless `have_expired` is set, they were deleted by a request
    /// or together with their topic.
    OffsetsRemoved { partitions: Arc<[TopicPartition]>, have_expired: bool },
    /// The group was removed. A new group with the same name starts at generation 1.
    Removed,
}

impl GroupEvent {
    fn message(&self, group: &str) -> Message {
        match self {
            Self::JoinReceived { request, .. } => {
                verbatim!("receives request {request} to join group {group}")
            }
            Self::HeartbeatAccepted(member) => {
                verbatim!("accepts a heartbeat from {member} in group {group}")
            }
            Self::HeartbeatAcceptedWhileLoading => {
                verbatim!("accepts a heartbeat for group {group}, which it is still loading")
            }
            Self::RebalanceStarted { generation, reason } => {
                message!(
                    "group-rebalance",
                    "rebalances group {group} after generation {generation}: {@reason}"
                )
            }
            Self::GenerationStarted { generation, members } => {
                message!(
                    "group-generation",
                    "starts generation {generation} of group {group} (members: {members})"
                )
            }
            Self::Stable { generation } => {
                verbatim!("stores generation {generation} of group {group}")
            }
            Self::MemberExpired(member) => {
                message!(
                    "group-member-expired",
                    "removes {member} from group {group}: its session has expired"
                )
            }
            Self::MemberJoined { member, .. } => verbatim!("adds {member} to group {group}"),
            Self::MemberRemoved(member) => verbatim!("removes {member} from group {group}"),
            Self::EpochBumped { epoch, members, reason } => {
                message!(
                    "group-epoch",
                    "starts epoch {epoch} of group {group} (members: {members}) because {@reason}"
                )
            }
            Self::Reconciled { epoch } => {
                message!(
                    "group-reconciled",
                    "has assigned all partitions of group {group} in epoch {epoch}"
                )
            }
            Self::CommitAccepted { generation, .. } => {
                verbatim!("accepts a commit from generation {generation} of group {group}")
            }
            Self::OffsetCommitted(partition, offset) => {
                verbatim!("stores committed offset {partition}:{offset} for group {group}")
            }
            Self::CommitAcknowledged(partition, offset) => {
                verbatim!("acknowledges {partition}:{offset} to group {group}")
            }
            Self::OffsetFetched(partition, offset) => {
                verbatim!("returns committed offset {partition}:{offset} to group {group}")
            }
            Self::OffsetsRemoved { partitions, have_expired: true } => {
                message!(
                    "group-offsets-expired",
                    "removes expired offsets from group {group} ({count} in total)",
                    count = partitions.len()
                )
            }
            Self::OffsetsRemoved { partitions, .. } => {
                message!(
                    "group-offsets-removed",
                    "removes offsets from group {group} ({count} in total)",
                    count = partitions.len()
                )
            }
            Self::Removed => message!("group-removed", "removes group {group}"),
        }
    }
}

/// A group as loaded from the offsets topic by a new coordinator.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct LoadedGroup {
    pub id: Arc<str>,
    pub generation: i32,
    pub members: u32,
    pub offsets: Vec<(TopicPartition, Offset)>,
}

/// The state of a replica after the broker has loaded it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct RecoveredLog {
    pub partition: TopicPartition,
    /// `ZERO` before Kafka 2.8, or if `partition.metadata` was lost.
    pub topic_id: Uuid,
    pub start: Offset,
    pub end: Offset,
    /// The checkpointed value, clamped to the log's offset range.
    pub high_watermark: Offset,
    /// The checkpointed value. After an unclean shutdown, all records from this offset onwards were
    /// read and validated.
    pub recovery_point: Offset,
    /// The leader epoch cache: epochs and their start offsets.
    pub epochs: Arc<[(LeaderEpoch, Offset)]>,
}

/// The replicas that a reassignment adds and removes (KIP-455). Until the reassignment completes,
/// both sets are in the partition's replica list.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Reassignment {
    pub adding: Vec<BrokerId>,
    pub removing: Vec<BrokerId>,
}

/// The state of the latest transaction of a transactional id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum TransactionState {
    /// No transaction has started in this epoch.
    Empty,
    Ongoing,
    /// The result is decided, and the markers are being written.
    Prepare(TransactionResult),
    Complete(TransactionResult),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub enum CheckpointKind {
    /// `replication-offset-checkpoint`
    HighWatermark,
    /// `recovery-point-offset-checkpoint`
    RecoveryPoint,
    /// `log-start-offset-checkpoint`
    LogStart,
}

impl machine::Event for BrokerEvent {
    fn component(&self) -> Component {
        match self {
            Self::Session { .. } => Component::ZooKeeperClient,
            Self::Raft { .. } => Component::RaftClient,
            Self::Controller { .. } => Component::QuorumController,
            Self::Migration { .. } => Component::MigrationDriver,
            Self::StartupFailed { .. }
            | Self::Serving { .. }
            | Self::ShuttingDown { .. }
            | Self::ControlledShutdownDone { .. }
            | Self::ConfigsIgnored { .. }
            | Self::ConfigRead { .. }
            | Self::AddsPartitionsUnconditionally { .. } => Component::KafkaBroker,
            Self::Registered { .. }
            | Self::RegistrationFailed { .. }
            | Self::HeartbeatFailed { .. } => Component::BrokerLifecycleManager,
            Self::HandlersExhausted { .. }
            | Self::HandlersAvailable { .. }
            | Self::ClientDisconnected { .. } => Component::SocketServer,
            Self::ControllerElected { .. }
            | Self::ControllerResigned { .. }
            | Self::BrokersChanged { .. }
            | Self::ReassignmentStarted { .. }
            | Self::ReassignmentCompleted { .. }
            | Self::IsrWriteConflicted { .. } => Component::KafkaController,
            Self::LeaderAndIsrWritten { .. }
            | Self::NewPartitionAbandoned { .. }
            | Self::ControlRequestSent { .. }
            | Self::ControlRequestApplied { .. }
            | Self::ControlRequestRejected { .. }
            | Self::MetadataUpdated { .. }
            | Self::TopicUnlisted { .. }
            | Self::BecameLeader { .. }
            | Self::BecameFollower { .. }
            | Self::ReplicaStopped { .. } => Component::StateChange,
            Self::HighWatermarkUpdated { .. }
            | Self::IsrUpdateRequested { .. }
            | Self::IsrUpdated { .. }
            | Self::IsrUpdateRejected { .. }
            | Self::IsrUpdatePending { .. }
            | Self::IsrUpdateDone { .. }
            | Self::FollowerOutsideIsrAwaited { .. }
            | Self::OutdatedFetchAccepted { .. } => Component::Partition,
            Self::LogDirFailed { .. }
            | Self::RequestRejected { .. }
            | Self::ReplicationThrottled { .. }
            | Self::ReadReplicaSelected { .. }
            | Self::ProduceAcknowledged { .. } => Component::ReplicaManager,
            Self::EmptyEpochKept { .. } | Self::OldBytesCopied { .. } => Component::ReplicaFetcher,
            Self::Appended { .. }
            | Self::Truncated { .. }
            | Self::LogStartOffsetUpdated { .. }
            | Self::ProducerStateLoaded { .. }
            | Self::ProducersForgotten { .. }
            | Self::UnknownProducerAccepted { .. }
            | Self::TransactionalAppend { .. }
            | Self::RecordsDeleted { .. }
            | Self::SegmentRolled { .. }
            | Self::TruncatedAtGap(_)
            | Self::CorruptRecords { .. } => Component::Log,
            Self::LogsLoaded { .. }
            | Self::OldBytesRecovered { .. }
            | Self::LogConfigured { .. }
            | Self::LogCleaned { .. }
            | Self::Checkpointed { .. } => Component::LogManager,
            Self::TooFewBrokersForOffsetsTopic { .. }
            | Self::GroupsLoaded { .. }
            | Self::Group { .. }
            | Self::JoinAnswered { .. } => Component::GroupCoordinator,
            Self::ProducerIdGenerated { .. }
            | Self::TooFewBrokersForTransactionTopic { .. }
            | Self::TransactionStateChanged { .. }
            | Self::TransactionalIdExpired { .. }
            | Self::MarkerSkipped { .. }
            | Self::ProducerFenced { .. } => Component::TransactionCoordinator,
        }
    }

    fn level(&self) -> Level {
        match self {
            Self::Session(event) => event.level(),
            Self::Raft(event) => event.level(),
            // Electing the first leader of a new partition is routine.
            Self::LeaderAndIsrWritten { reason: StateChangeReason::Created, .. } => Level::Info,
            Self::StartupFailed(_)
            | Self::LogDirFailed(_)
            | Self::ControllerElected { .. }
            | Self::LeaderAndIsrWritten { .. }
            | Self::IsrUpdated { .. }
            | Self::TooFewBrokersForOffsetsTopic { .. }
            | Self::TooFewBrokersForTransactionTopic { .. }
            | Self::ProducerFenced { .. }
            | Self::CorruptRecords { .. } => Level::Notice,
            Self::ClientDisconnected { .. } | Self::ConfigsIgnored { .. } => Level::Warning,
            Self::ControlRequestSent { .. }
            | Self::ControlRequestApplied { .. }
            | Self::MetadataUpdated(_)
            | Self::TopicUnlisted(_)
            | Self::LogConfigured { .. }
            | Self::ControlRequestRejected { .. }
            | Self::BecameFollower { .. }
            | Self::ReplicaStopped { .. }
            | Self::Appended { .. }
            | Self::LogCleaned { .. }
            | Self::JoinAnswered { .. }
            | Self::ProducerIdGenerated(_)
            | Self::TransactionalAppend { .. }
            | Self::TransactionStateChanged { .. }
            | Self::HighWatermarkUpdated { .. }
            | Self::LogStartOffsetUpdated { .. }
            | Self::IsrUpdateRequested { .. }
            | Self::RequestRejected { .. }
            | Self::AddsPartitionsUnconditionally { .. }
            | Self::ConfigRead { .. }
            | Self::FollowerOutsideIsrAwaited { .. }
            | Self::OutdatedFetchAccepted { .. }
            | Self::EmptyEpochKept { .. }
            | Self::OldBytesRecovered { remaining: 1.., .. }
            | Self::OldBytesCopied { remaining: 1.., .. }
            | Self::ReplicationThrottled { .. }
            | Self::ReadReplicaSelected { .. }
            | Self::ProducerStateLoaded { .. }
            | Self::ProducersForgotten { .. }
            | Self::UnknownProducerAccepted { .. }
            | Self::ProduceAcknowledged { .. }
            | Self::Checkpointed { .. }
            | Self::SegmentRolled { .. } => Level::Debug,
            Self::Controller(event) => event.level(),
            Self::Migration(event) => event.level(),
            Self::RegistrationFailed { attempt: 2.., .. }
            | Self::HeartbeatFailed { attempt: 2.., .. } => Level::Debug,
            Self::GroupsLoaded { groups, .. } if groups.is_empty() => Level::Debug,
            Self::Group(
                _,
                GroupEvent::Stable { .. }
                | GroupEvent::JoinReceived { .. }
                | GroupEvent::MemberJoined { .. }
                | GroupEvent::MemberRemoved(_)
                | GroupEvent::HeartbeatAccepted(_)
                | GroupEvent::HeartbeatAcceptedWhileLoading
                | GroupEvent::CommitAcknowledged(..)
                | GroupEvent::OffsetFetched(..)
                | GroupEvent::CommitAccepted { .. }
                | GroupEvent::OffsetCommitted(..),
            ) => Level::Debug,
            _ => Level::Info,
        }
    }

    fn coverage_point(&self) -> Option<&'static str> {
        Some(match self {
            Self::Session(event) => return event.coverage_point(),
            Self::Raft(event) => return event.coverage_point(),
            Self::ControllerElected { .. } => "controller-elected",
            Self::Controller(event) => return event.coverage_point(),
            Self::Migration(event) => return event.coverage_point(),
            Self::ControllerResigned { .. } => "controller-resigned",
            Self::LeaderAndIsrWritten { reason, .. } => match reason {
                StateChangeReason::Unclean | StateChangeReason::LastKnownLeader => {
                    "unclean-election"
                }
                StateChangeReason::Preferred => "preferred-election",
                StateChangeReason::Offline | StateChangeReason::EligibleReplica => "leader-elected",
                _ => return None,
            },
            Self::LogsLoaded { .. } => "logs-loaded",
            Self::Registered { .. } => "broker-registered",
            Self::ShuttingDown { .. } => "shutdown-begun",
            Self::BecameLeader { .. } => "became-leader",
            Self::BecameFollower { .. } => "became-follower",
            Self::IsrUpdateRequested { .. } => "isr-write-begun",
            Self::IsrUpdated { .. } => "isr-written",
            Self::ReassignmentStarted { .. } => "reassignment-begun",
            Self::GroupsLoaded { .. } => "groups-loaded",
            Self::Group(_, GroupEvent::JoinReceived { .. } | GroupEvent::MemberJoined { .. }) => {
                "join-received"
            }
            Self::Group(
                _,
                GroupEvent::RebalanceStarted { .. } | GroupEvent::EpochBumped { .. },
            ) => "rebalance-begun",
            Self::Group(
                _,
                GroupEvent::GenerationStarted { .. } | GroupEvent::Reconciled { .. },
            ) => "generation-begun",
            Self::Group(_, GroupEvent::CommitAccepted { .. }) => "commit-accepted",
            Self::TransactionStateChanged { is_loaded: true, .. } => "transaction-loaded",
            Self::TransactionStateChanged { state: TransactionState::Prepare(_), .. } => {
                "transaction-prepared"
            }
            Self::TransactionalAppend { marker: Some(_), .. } => "marker-written",
            Self::SegmentRolled { .. } => "segment-rolled",
            Self::LogCleaned { .. } => "log-compacted",
            Self::Truncated { .. } => "replica-truncated",
            Self::IsrUpdateRejected { .. } => "isr-write-refused",
            Self::IsrUpdatePending { .. } => "partition-frozen",
            Self::HandlersExhausted { .. } => "handlers-exhausted",
            Self::ControlRequestRejected { .. } => "control-request-refused",
            Self::CorruptRecords { .. } => "corrupt-records",
            Self::LogDirFailed(_) => "log-dir-failed",
            Self::RegistrationFailed { .. } => "registration-refused",
            Self::ReassignmentCompleted { .. } => "reassignment-completed",
            Self::IsrWriteConflicted { .. } => "isr-write-conflicted",
            Self::ProducersForgotten { .. } => "producer-state-removed",
            Self::ProducerFenced { has_timed_out: true, .. } => "transaction-timed-out",
            Self::TransactionalIdExpired { .. } => "transactional-id-expired",
            Self::Group(_, GroupEvent::MemberExpired(_)) => "member-expired",
            Self::Group(_, GroupEvent::HeartbeatAcceptedWhileLoading) => "heartbeat-while-loading",
            Self::Group(_, GroupEvent::OffsetsRemoved { have_expired: true, .. }) => {
                "offsets-expired"
            }
            _ => return None,
        })
    }
}

impl BrokerEvent {
    /// Describes the event as a verb phrase that follows the node name. Debug events are not
    /// translated.
    pub fn message(&self) -> Message {
        match self {
            Self::Session(event) => event.message(),
            Self::Raft(event) => event.message(),
            Self::LogsLoaded { clean_shutdown: true, replicas } => {
                message!(
                    "logs-loaded-clean",
                    "loads its logs after a clean shutdown (log count: {count})",
                    count = replicas.len()
                )
            }
            Self::LogsLoaded { replicas, .. } => {
                message!(
                    "logs-loaded-unclean",
                    "loads its logs after an unclean shutdown (log count: {count})",
                    count = replicas.len()
                )
            }
            Self::StartupFailed(reason) => {
                message!("broker-startup-failed", "fails to start: {reason}")
            }
            Self::Registered { epoch } => {
                message!("broker-registered", "registers (broker epoch {epoch})")
            }
            Self::RegistrationFailed { error, .. } => message!(
                "broker-registration-failed",
                "cannot register with the controller: {error}",
                error = kafka_wire::error::name(*error)
            ),
            Self::HeartbeatFailed { error, .. } => {
                message!(
                    "broker-heartbeat-failed",
                    "cannot renew its session: {error}",
                    error = kafka_wire::error::name(*error)
                )
            }
            Self::Serving => message!("broker-serving", "starts serving requests"),
            Self::ShuttingDown { controlled: true } => {
                message!("broker-controlled-shutdown", "starts a controlled shutdown")
            }
            Self::ShuttingDown { controlled: false } => message!("broker-shutdown", "shuts down"),
            Self::ControlledShutdownDone { remaining } => {
                message!(
                    "broker-leadership-moved",
                    "has handed over its leadership (partitions remaining: {remaining})"
                )
            }
            Self::LogDirFailed(error) => message!(
                "broker-log-dir-failed",
                "takes its log directory offline after a disk error ({error})",
                error = format!("{error:?}")
            ),
            Self::HandlersExhausted { handlers } => {
                message!(
                    "broker-handlers-exhausted",
                    "stops responding: all {handlers} request handlers are busy"
                )
            }
            Self::HandlersAvailable => {
                message!("broker-handlers-available", "has a free request handler again")
            }
            Self::ConfigsIgnored { topic, keys } => {
                let keys = keys.join(", ");
                message!(
                    "broker-configs-ignored",
                    "ignores configs of topic {topic} that are not simulated: {keys}"
                )
            }
            Self::ClientDisconnected { host, reason } => {
                message!("broker-disconnects-client", "disconnects a client at {host}: {reason}")
            }
            Self::Controller(event) => event.message(),
            Self::Migration(event) => event.message(),
            Self::ControllerElected { epoch } => {
                message!("controller-elected", "becomes the controller (epoch {epoch})")
            }
            Self::ControllerResigned { epoch, reason } => {
                message!(
                    "controller-resigned",
                    "is no longer the controller (epoch {epoch}): {@reason}"
                )
            }
            Self::BrokersChanged { new, dead, bounced } => {
                let changes = [
                    (new, phrase!("brokers-new", "new brokers")),
                    (bounced, phrase!("brokers-restarted", "restarted brokers")),
                    (dead, phrase!("brokers-dead", "dead brokers")),
                ];
                let changes =
                    changes.iter().filter(|(ids, _)| !ids.is_empty()).map(|(ids, change)| {
                        Message::join([change.message(), Message::verbatim(Ids(ids))], " ")
                    });
                let changes = Message::join(changes, ", ");
                message!("brokers-changed", "detects {@changes}")
            }
            Self::LeaderAndIsrWritten { partition, leader, epoch, isr, reason, .. } => {
                let is_isr_change = *reason == StateChangeReason::ReplicaOffline;
                // A reassignment starts a new epoch even if the leader stays.
                let is_reassignment = *reason == StateChangeReason::Reassignment;
                let (isr, reason) = (Ids(isr), reason.phrase());
                if !leader.is_some() {
                    message!(
                        "partition-leaderless",
                        "leaves {partition} without a leader (epoch {epoch}, ISR {isr}): \
                             {@reason}"
                    )
                } else if is_reassignment {
                    message!(
                        "leader-epoch-started",
                        "starts epoch {epoch} of {partition} (leader {leader}, ISR {isr}): {@reason}"
                    )
                } else if is_isr_change {
                    message!(
                        "controller-sets-isr",
                        "sets the ISR of {partition} to {isr} (leader {leader}): {@reason}"
                    )
                } else {
                    message!(
                        "leader-elected",
                        "elects broker {leader} as leader of {partition} (epoch {epoch}, ISR \
                             {isr}): {@reason}"
                    )
                }
            }
            Self::ReassignmentStarted { partition, target, .. } => {
                message!(
                    "reassignment-started",
                    "starts reassigning {partition} to {brokers}",
                    brokers = Ids(target)
                )
            }
            Self::ReassignmentCompleted { partition } => {
                message!("reassignment-completed", "completes the reassignment of {partition}")
            }
            Self::NewPartitionAbandoned { partition } => {
                message!(
                    "new-partition-abandoned",
                    "abandons the new partition {partition}: its state znode already exists"
                )
            }
            Self::IsrWriteConflicted { partition, isr } => {
                message!(
                    "isr-write-conflict",
                    "rejects the ISR {isr} for {partition}: its znode has changed",
                    isr = Ids(isr)
                )
            }
            Self::AddsPartitionsUnconditionally { topic, read, total } => {
                verbatim!("will replace the {} partitions of {topic} with {total}", read.len())
            }
            Self::ConfigRead { topic, read } => {
                verbatim!("reads {} configs of {topic}", read.len())
            }
            Self::FollowerOutsideIsrAwaited { partition, follower, offset } => {
                verbatim!(
                    "holds the high watermark of {partition} at {offset} for broker {follower}"
                )
            }
            Self::OutdatedFetchAccepted { partition, follower } => {
                verbatim!("lets broker {follower} fetch {partition} with a stale leader epoch")
            }
            Self::OldBytesRecovered { partition, remaining: 0 } => {
                message!(
                    "existing-data-recovered",
                    "finishes the log recovery of {partition} after an unclean shutdown"
                )
            }
            Self::OldBytesCopied { partition, remaining: 0 } => {
                message!(
                    "existing-data-replicated",
                    "has replicated the existing data of {partition}"
                )
            }
            Self::OldBytesRecovered { partition, remaining }
            | Self::OldBytesCopied { partition, remaining } => {
                verbatim!("has {remaining} bytes of existing data left for {partition}")
            }
            Self::ReadReplicaSelected { partition, follower } => {
                verbatim!("redirects a consumer of {partition} to broker {follower}")
            }
            Self::ReplicationThrottled { partition, follower } => {
                verbatim!("throttles the replication of {partition} to broker {follower}")
            }
            Self::EmptyEpochKept { partition } => {
                verbatim!("keeps an epoch without records in {partition}")
            }
            Self::ProducerStateLoaded { partition, snapshot: Some(offset), .. } => {
                verbatim!("loads the producer state of {partition} from the snapshot at {offset}")
            }
            Self::ProducerStateLoaded { partition, snapshot: None, log_start } => {
                verbatim!("rebuilds the producer state of {partition} from offset {log_start}")
            }
            Self::ProducersForgotten { partition, log_start } => {
                verbatim!(
                    "drops the producers of {partition} with no records from offset {log_start}"
                )
            }
            Self::UnknownProducerAccepted { partition, .. } => {
                verbatim!("lets an unknown producer continue its sequence in {partition}")
            }
            Self::ControlRequestSent { to, api, .. } => verbatim!("sends {api} to broker {to}"),
            Self::ControlRequestApplied { controller, controller_epoch, api, .. } => {
                verbatim!("applies {api} from controller {controller} (epoch {controller_epoch})")
            }
            Self::TopicUnlisted(topic) => verbatim!("removes {topic} from its metadata"),
            Self::LogConfigured { partition, .. } => verbatim!("applies the config of {partition}"),
            Self::MetadataUpdated(all) => {
                verbatim!("updates its metadata for {} partitions", all.len())
            }
            Self::ControlRequestRejected { controller, controller_epoch, reason, api } => {
                verbatim!(
                    "rejects {api} from controller {controller} (epoch {controller_epoch}): \
                     {reason}"
                )
            }
            Self::BecameLeader { partition, epoch, log_end, isr, .. } => {
                let isr = Ids(isr);
                message!(
                    "became-leader",
                    "becomes the leader of {partition} at offset {log_end} (epoch {epoch}, \
                         ISR {isr})"
                )
            }
            Self::BecameFollower { partition, epoch, leader, .. } if leader.is_some() => {
                verbatim!("follows broker {leader} for {partition} (epoch {epoch})")
            }
            Self::BecameFollower { partition, epoch, .. } => {
                verbatim!("has no leader to follow for {partition} (epoch {epoch})")
            }
            Self::ReplicaStopped { partition, deleted: false } => {
                verbatim!("stops its replica of {partition}")
            }
            Self::ReplicaStopped { partition, deleted: true } => {
                verbatim!("deletes its replica of {partition}")
            }
            Self::Appended { partition, base, last, epoch, .. } => {
                verbatim!("appends offsets {base}..{last} to {partition} (epoch {epoch})")
            }
            Self::HighWatermarkUpdated { partition, offset, .. } => {
                verbatim!("sets the high watermark of {partition} to {offset}")
            }
            Self::Truncated { partition, to, from, .. } => {
                message!("log-truncated", "truncates {partition} from offset {from} to {to}")
            }
            Self::LogStartOffsetUpdated { partition, offset } => {
                verbatim!("sets the log start offset of {partition} to {offset}")
            }
            Self::IsrUpdateRequested { partition, isr, .. } => {
                verbatim!("asks to set the ISR of {partition} to {}", Ids(isr))
            }
            Self::IsrUpdated { partition, isr, .. } => {
                message!("isr-updated", "sets the ISR of {partition} to {isr}", isr = Ids(isr))
            }
            Self::IsrUpdateRejected { partition, partition_epoch } => message!(
                "isr-update-rejected",
                "cannot change the ISR of {partition}: partition epoch {partition_epoch} is \
                     stale"
            ),
            Self::IsrUpdatePending { partition } => {
                message!(
                    "isr-update-pending",
                    "blocks {partition} until ZooKeeper has stored the new ISR"
                )
            }
            Self::IsrUpdateDone { partition } => {
                message!("isr-update-done", "unblocks {partition}")
            }
            Self::RequestRejected { partition, error } => {
                verbatim!("rejects a request for {partition}: {error}")
            }
            Self::ProduceAcknowledged { partition, base, last, acks, .. } => {
                verbatim!("acknowledges offsets {base}..{last} of {partition} (acks={acks})")
            }
            Self::TooFewBrokersForOffsetsTopic { alive, required } => message!(
                "offsets-topic-not-created",
                "cannot create __consumer_offsets: offsets.topic.replication.factor is \
                 {required}, but there are too few live brokers ({alive})"
            ),
            Self::GroupsLoaded { partition, groups } => {
                message!(
                    "groups-loaded",
                    "loads consumer groups from {partition} ({count} in total)",
                    count = groups.len()
                )
            }
            Self::Group(group, event) => event.message(group),
            Self::JoinAnswered { request } => verbatim!("responds to JoinGroup request {request}"),
            Self::ProducerIdGenerated(id) => verbatim!("allocates producer id {id}"),
            Self::TooFewBrokersForTransactionTopic { alive, required } => message!(
                "transaction-topic-not-created",
                "cannot create __transaction_state: transaction.state.log.replication.factor is \
                 {required}, but there are too few live brokers ({alive})"
            ),
            Self::TransactionStateChanged { transactional_id, producer, state, .. } => {
                verbatim!("records transaction state {state:?} for {transactional_id} ({producer})")
            }
            Self::MarkerSkipped { transactional_id, partition } => {
                message!(
                    "marker-skipped",
                    "skips the marker of {transactional_id} for the leaderless {partition}"
                )
            }
            Self::TransactionalIdExpired { transactional_id } => {
                message!(
                    "transactional-id-expired",
                    "expires the unused transactional id {transactional_id}"
                )
            }
            Self::ProducerFenced { transactional_id: id, has_timed_out: true, .. } => message!(
                "transaction-timed-out",
                "starts to abort the transaction of {id}: transaction.timeout.ms has expired"
            ),
            Self::ProducerFenced { transactional_id: id, .. } => message!(
                "producer-fenced",
                "aborts the transaction of {id}: another producer has the same \
                     transactional.id"
            ),
            Self::TransactionalAppend { partition, base, producer, marker: None, .. } => {
                verbatim!("adds {partition}:{base} to the transaction of {producer}")
            }
            Self::TransactionalAppend {
                partition, base, producer, marker: Some(result), ..
            } => verbatim!("writes the {result:?} marker for {producer} at {partition}:{base}"),
            Self::RecordsDeleted { partition, before } => {
                message!(
                    "records-deleted",
                    "deletes the records of {partition} before offset {before}"
                )
            }
            Self::LogCleaned { partition, end, bytes_before, bytes_after, .. } => verbatim!(
                "compacts {partition} before offset {end}: {bytes_before} to {bytes_after} bytes"
            ),
            Self::Checkpointed { kind, offsets } => {
                let kind = match kind {
                    CheckpointKind::HighWatermark => "high watermarks",
                    CheckpointKind::RecoveryPoint => "recovery points",
                    CheckpointKind::LogStart => "log start offsets",
                };
                verbatim!("checkpoints the {kind} of {} partitions", offsets.len())
            }
            Self::SegmentRolled { partition, base } => {
                verbatim!("rolls a new segment of {partition} at offset {base}")
            }
            Self::TruncatedAtGap(partition) => {
                verbatim!("truncates {partition} at a gap between segments")
            }
            Self::CorruptRecords { partition, offset } => {
                message!(
                    "corrupt-records",
                    "finds corrupt records in {partition} at offset {offset}"
                )
            }
        }
    }
}

impl fmt::Display for BrokerEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.message().fmt(f)
    }
}
