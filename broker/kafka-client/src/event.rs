//! Events of producers, consumers and admin tools.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use kafka_wire::error::ErrorCode;
use kafka_wire::id::{BrokerId, Offset, ProducerIdAndEpoch, TopicPartition, TransactionResult};
use kafka_wire::release::KafkaRelease;
use locales::{Message, message, verbatim};
use machine::{Component, Duration, Event, Level};
use serde::Serialize;

use crate::Command;
use crate::cluster_contents::ClusterContents;

/// In all variants, `batch` is the client-assigned batch number and `crc` is the batch checksum.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum KafkaClientEvent {
    /// `send` returned after adding the records to this batch. The first records in a batch start
    /// its delivery timeout.
    Offered { partition: TopicPartition, batch: u64, records: u32 },
    /// `send` blocks until the next [`Self::Offered`], because metadata or a producer id is
    /// missing, the buffer is full, or a transaction is ending.
    SendBlocked,
    /// The batch was closed. Retries send the same bytes.
    Produced {
        partition: TopicPartition,
        batch: u64,
        records: u32,
        crc: u32,
        #[serde(skip)]
        bytes: Bytes,
    },
    /// The batch was sent to a broker, as a first attempt or a retry.
    Sent { partition: TopicPartition, batch: u64, to: BrokerId },
    /// The batch will be retried.
    Retrying { partition: TopicPartition, batch: u64, reason: RequestFailure },
    /// The broker acknowledged the batch.
    Acknowledged {
        partition: TopicPartition,
        batch: u64,
        /// The base offset of the batch; `UNKNOWN` with acks=0.
        base: Offset,
        records: u32,
        crc: u32,
        /// `acks`: 0, 1, or -1 for all.
        acks: i16,
        /// `enable.idempotence`
        idempotent: bool,
    },
    /// The batch failed and will not be retried.
    DeliveryFailed { partition: TopicPartition, batch: u64, reason: RequestFailure },
    /// The consumer received a batch with offsets `base` to `last` and a valid checksum. `records`
    /// is the number delivered to the application: zero for a transaction marker or an aborted
    /// batch, and fewer than the offset range after compaction. `next` is the new position, which
    /// is inside this batch if `max.poll.records` was reached.
    Consumed {
        partition: TopicPartition,
        base: Offset,
        last: Offset,
        crc: u32,
        records: u32,
        next: Offset,
    },
    /// The last fetches of these partitions succeeded. Further fetches are deferred while the
    /// application is busy.
    FetchesDeferred { partitions: Arc<[TopicPartition]>, busy_for: Duration },
    /// The leader redirected the consumer to this follower (KIP-392).
    ReadReplicaChosen { partition: TopicPartition, replica: BrokerId },
    /// A broker rejected a request and returned this leader as a hint (KIP-951).
    LeaderHintFollowed { partition: TopicPartition, leader: BrokerId },
    /// A consume-transform-produce client sent the output record for the input record at `source`
    /// and `offset`. The output is in the last batch for partition `to` whose batch number is at
    /// most `number`.
    Processed { source: TopicPartition, offset: Offset, to: TopicPartition, number: u64 },
    /// `initTransactions` returned.
    TransactionsInitialized { transactional_id: Arc<str>, producer: ProducerIdAndEpoch },
    /// The application called `commitTransaction` or `abortTransaction`.
    TransactionEnding { result: TransactionResult },
    /// `commitTransaction` or `abortTransaction` returned. With transaction version 2, `next` holds
    /// the producer's new epoch.
    TransactionEnded { result: TransactionResult, next: Option<ProducerIdAndEpoch> },
    /// The producer sent EndTxn, as a first attempt or a retry.
    EndTxnSent { producer: ProducerIdAndEpoch },
    /// The EndTxn request failed because its connection was lost. It may still reach the
    /// coordinator.
    EndTxnAbandoned { producer: ProducerIdAndEpoch, result: TransactionResult },
    /// A transactional producer had a fatal error. `ending` is the commit or abort that it was
    /// requesting, if any.
    TransactionsFailed {
        producer: ProducerIdAndEpoch,
        code: ErrorCode,
        ending: Option<TransactionResult>,
    },
    /// The consumer's position was set to `offset`: either its starting offset or, if `reset` is
    /// true, the replacement for an out-of-range position.
    PositionSet { partition: TopicPartition, offset: Offset, reset: bool },
    /// A group member received a new assignment. `partitions` is the complete assignment.
    PartitionsAssigned { group: Arc<str>, generation: i32, partitions: Arc<[TopicPartition]> },
    /// The member revoked these partitions and continues to consume the rest.
    PartitionsRevoked { group: Arc<str>, partitions: Arc<[TopicPartition]> },
    /// The member gave up all its partitions because the application did not call `poll` within
    /// `max.poll.interval.ms`.
    PollTimerExpired { group: Arc<str> },
    /// The consumer had a fatal error and lost its partitions. The application creates a new
    /// consumer.
    ConsumerFailed { group: Arc<str>, code: ErrorCode },
    /// A group member or its transactional producer sent a commit for these offsets.
    CommitSent(Box<OffsetCommit>),
    /// The last OffsetCommit request succeeded.
    CommitAcknowledged,
    /// A member fetched its committed offset after joining the group. `offset` is `UNKNOWN` if
    /// there is none.
    OffsetFetched { group: Arc<str>, partition: TopicPartition, offset: Offset },
    /// A heartbeat succeeded. The session remains valid for at least `session_left`.
    HeartbeatAccepted { session_left: Duration },
    /// A group request failed with this error code. `is_commit` is true for an OffsetCommit
    /// request.
    GroupRequestRejected {
        group: Arc<str>,
        is_commit: bool,
        code: ErrorCode,
        /// The broker that the member believes to be its coordinator.
        by: Option<BrokerId>,
    },
    /// A fetch of the partition succeeded but returned no records. Emitted at most once every 100
    /// ms.
    FetchedNothing {
        partition: TopicPartition,
        /// The broker that served the fetch; `None` for a real client.
        #[serde(skip)]
        from: Option<BrokerId>,
    },
    /// A fetch or offset lookup for the partition failed. The consumer will retry.
    FetchFailed { partition: TopicPartition, reason: RequestFailure },
    /// A batch has an invalid checksum.
    CorruptBatch { partition: TopicPartition, base: Offset },
    /// The client started a connection attempt. Older clients have no connection setup timeout
    /// (KIP-601).
    ConnectionAttemptBegan { to: BrokerId, has_timeout: bool },
    /// The connection attempt ended: the connection is either ready for requests or has failed.
    ConnectionAttemptEnded { to: BrokerId },
    /// The client needs metadata and is waiting for this connection attempt, although it could try
    /// another broker.
    MetadataAwaitsConnection { to: BrokerId },
    /// The client received new metadata from this broker, with `count` partitions and these
    /// leaders.
    MetadataReceived {
        from: BrokerId,
        brokers: Arc<[BrokerId]>,
        count: u32,
        leaders: Arc<[(TopicPartition, BrokerId)]>,
    },
    /// Requests that expect no response filled the send buffer of the connection to this broker.
    SendBufferFilled { to: BrokerId },
    /// A member sent JoinGroup to this broker.
    JoinGroupSent { to: BrokerId },
    /// The JoinGroup request completed or failed.
    JoinGroupEnded,
    /// A member sent its coordinator a request to leave the group.
    LeaveGroupSent,
    /// An admin tool started. `id` is the scenario step id.
    AdminCommandStarted { id: Arc<str>, command: Arc<Command> },
    /// The tool lost the connection while a request was in flight. The request may still be
    /// executed at any time.
    AdminRequestAbandoned,
    /// The result of [`Command::ReadBack`].
    ReadBack(#[serde(skip)] Arc<ClusterContents>),
    /// The tool exited.
    AdminCommandFinished { id: Arc<str>, result: AdminCommandResult },
}

/// An OffsetCommit or TxnOffsetCommit request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct OffsetCommit {
    pub group: Arc<str>,
    /// The member's generation; -1 for a transactional commit before Kafka 2.5 (KIP-447).
    pub generation: i32,
    pub is_transactional: bool,
    pub offsets: Vec<(TopicPartition, Offset)>,
}

/// The result of an admin command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct AdminCommandResult {
    pub exit_code: i32,
    /// The output of the tool in Kafka 2.3 or 2.5.
    pub output: Arc<str>,
    /// The unqualified class of the exception that terminated a simulated tool, such as
    /// `TimeoutException`.
    #[serde(skip)]
    pub exception: Option<Arc<str>>,
}

/// Why a request failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub enum RequestFailure {
    /// The broker responded with this error code.
    Error(ErrorCode),
    /// The connection was lost or could not be opened. The request may have been executed.
    Disconnected,
    /// No response arrived within `request.timeout.ms`. The request may have been executed.
    TimedOut,
    /// `delivery.timeout.ms` expired before the batch could be sent or retried.
    Expired,
    /// `send` blocked for longer than `max.block.ms`. The records were not sent.
    BlockedTooLong,
}

impl AdminCommandResult {
    /// The name of the exception that ended a failed command, or else the first line of its output.
    pub fn error(&self) -> &str {
        self.exception.as_deref().or(self.output.lines().next()).unwrap_or("no output")
    }
}

impl RequestFailure {
    /// The unqualified name of the exception with which this release's Java producer fails a record
    /// (`Errors`, `Sender.handleProduceResponse`). For an error whose class differs between
    /// releases, or that a producer should not get, returns the name of the error code instead.
    pub fn producer_exception(self, release: &KafkaRelease) -> String {
        let class = match self {
            Self::Expired | Self::BlockedTooLong => "TimeoutException",
            Self::TimedOut if release.clients.reports_request_timeouts => "TimeoutException",
            Self::TimedOut | Self::Disconnected => "NetworkException",
            Self::Error(ErrorCode(code)) => match &*release.error_name(code) {
                "CORRUPT_MESSAGE" => "CorruptRecordException",
                "INVALID_PRODUCER_ID_MAPPING" => "InvalidPidMappingException",
                "INVALID_RECORD" => "InvalidRecordException",
                "INVALID_TXN_STATE" => "InvalidTxnStateException",
                "KAFKA_STORAGE_ERROR" => "KafkaStorageException",
                "LEADER_NOT_AVAILABLE" => "LeaderNotAvailableException",
                "MESSAGE_TOO_LARGE" => "RecordTooLargeException",
                "NETWORK_EXCEPTION" => "NetworkException",
                "NOT_ENOUGH_REPLICAS" => "NotEnoughReplicasException",
                "NOT_ENOUGH_REPLICAS_AFTER_APPEND" => "NotEnoughReplicasAfterAppendException",
                "NOT_LEADER_FOR_PARTITION" => "NotLeaderForPartitionException",
                "NOT_LEADER_OR_FOLLOWER" => "NotLeaderOrFollowerException",
                "OUT_OF_ORDER_SEQUENCE_NUMBER" => "OutOfOrderSequenceException",
                "PRODUCER_FENCED" => "ProducerFencedException",
                "RECORD_LIST_TOO_LARGE" => "RecordBatchTooLargeException",
                "REQUEST_TIMED_OUT" => "TimeoutException",
                "TRANSACTION_ABORTABLE" => "TransactionAbortableException",
                "UNKNOWN_PRODUCER_ID" => "UnknownProducerIdException",
                "UNKNOWN_SERVER_ERROR" => "UnknownServerException",
                "UNKNOWN_TOPIC_OR_PARTITION" => "UnknownTopicOrPartitionException",
                other => return other.to_owned(),
            },
        };
        class.to_owned()
    }

    /// Describes the failure, using this release's name for the error code.
    pub fn message(self, release: &KafkaRelease) -> Message {
        match self {
            Self::Error(ErrorCode(code)) => Message::verbatim(release.error_name(code)),
            Self::Disconnected => message!("request-disconnected", "disconnected"),
            Self::TimedOut => message!("request-timed-out", "request timed out"),
            Self::Expired => message!("delivery-timeout", "delivery.timeout.ms expired"),
            Self::BlockedTooLong => message!("send-timeout", "send() blocked for max.block.ms"),
        }
    }
}

impl fmt::Display for KafkaClientEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.message(KafkaRelease::LATEST).fmt(f)
    }
}

impl KafkaClientEvent {
    /// Describes the event, using this release's error names. Debug events are not translated.
    pub fn message(&self, release: &KafkaRelease) -> Message {
        match self {
            Self::Offered { partition, batch, records } => {
                verbatim!("adds {records} records to batch {batch} for {partition}")
            }
            Self::SendBlocked => verbatim!("blocks in send"),
            Self::Produced { partition, batch, records, .. } => {
                verbatim!("produces batch {batch} of {records} records for {partition}")
            }
            Self::Sent { partition, batch, to } => {
                verbatim!("sends batch {batch} for {partition} to broker {to}")
            }
            Self::Retrying { partition, batch, reason } => {
                verbatim!("will retry batch {batch} for {partition}: {}", reason.message(release))
            }
            Self::Acknowledged { partition, batch, base, .. } => {
                verbatim!("learns that batch {batch} was acknowledged at {partition}:{base}")
            }
            Self::DeliveryFailed { partition, batch, reason } => {
                message!(
                    "delivery-failed",
                    "fails to deliver batch {batch} to {partition}: {@reason}",
                    reason = reason.message(release)
                )
            }
            Self::Consumed { partition, base, last, .. } => {
                verbatim!("consumes {partition}:{base}..{last}")
            }
            Self::PositionSet { partition, offset, reset: false } => {
                message!("position-set", "starts at {partition}:{offset}")
            }
            Self::PositionSet { partition, offset, reset: true } => {
                message!(
                    "position-reset",
                    "resets its out-of-range position to {partition}:{offset}"
                )
            }
            Self::PartitionsAssigned { group, generation, partitions } => {
                message!(
                    "partitions-assigned",
                    "is assigned {@partitions} in generation {generation} of group {group}",
                    partitions = list(partitions)
                )
            }
            Self::PartitionsRevoked { group, partitions } => {
                message!(
                    "partitions-revoked",
                    "revokes {@partitions} in group {group}",
                    partitions = list(partitions)
                )
            }
            Self::PollTimerExpired { group } => {
                message!(
                    "poll-timeout",
                    "leaves group {group}: it has not polled for max.poll.interval.ms"
                )
            }
            Self::ConsumerFailed { group, code } => {
                message!("consumer-failed", "recreates its consumer in group {group}: {code}")
            }
            Self::FetchesDeferred { busy_for, .. } => verbatim!("processes records for {busy_for}"),
            Self::ReadReplicaChosen { partition, replica } => {
                message!(
                    "read-replica-chosen",
                    "reads {partition} from the follower on broker {replica}"
                )
            }
            Self::LeaderHintFollowed { partition, leader } => {
                verbatim!("receives a hint that broker {leader} leads {partition}")
            }
            Self::GroupRequestRejected { group, is_commit: true, code, .. } => {
                message!("commit-failed", "cannot commit offsets for group {group}: {code}")
            }
            Self::GroupRequestRejected { group, code, .. } => {
                verbatim!("gets an error for group {group}: {code}")
            }
            Self::CommitSent(commit) => verbatim!("commits offsets for group {}", commit.group),
            Self::CommitAcknowledged => {
                verbatim!("receives an acknowledgement for its offset commit")
            }
            Self::OffsetFetched { group, partition, offset } => {
                verbatim!("fetches committed offset {partition}:{offset} for group {group}")
            }
            Self::HeartbeatAccepted { .. } => verbatim!("receives a successful heartbeat response"),
            Self::ReadBack(contents) => verbatim!("reads back {contents}"),
            Self::Processed { source, offset, to, .. } => {
                verbatim!("processes {source}:{offset} for {to}")
            }
            Self::TransactionsInitialized { transactional_id, producer } => {
                let ProducerIdAndEpoch { id, epoch } = producer;
                message!(
                    "transactions-initialized",
                    "initialises transactional id {transactional_id} (producer {id}, epoch \
                         {epoch})"
                )
            }
            Self::TransactionEnding { result } => verbatim!("ends its transaction: {result:?}"),
            Self::TransactionEnded { result, .. } => {
                verbatim!("completes its transaction: {result:?}")
            }
            Self::EndTxnSent { .. } => verbatim!("sends EndTxn"),
            Self::EndTxnAbandoned { .. } => verbatim!("receives no response to EndTxn"),
            Self::TransactionsFailed { code, .. } => {
                verbatim!("has a fatal transaction error: {code}")
            }
            Self::FetchedNothing { partition, .. } => {
                verbatim!("fetches no new records from {partition}")
            }
            Self::FetchFailed { partition, reason } => {
                verbatim!("cannot fetch {partition}: {}", reason.message(release))
            }
            Self::CorruptBatch { partition, base } => {
                message!("corrupt-batch", "receives a corrupt batch at {partition}:{base}")
            }
            Self::ConnectionAttemptBegan { to, .. } => verbatim!("connects to node {to}"),
            Self::ConnectionAttemptEnded { to } => {
                verbatim!("ends its connection attempt to node {to}")
            }
            Self::MetadataAwaitsConnection { to } => {
                verbatim!("waits for its connection to node {to} to request metadata")
            }
            Self::MetadataReceived { leaders, .. } => {
                verbatim!("receives metadata with leaders for {} partitions", leaders.len())
            }
            Self::SendBufferFilled { to } => verbatim!("fills its send buffer to broker {to}"),
            Self::JoinGroupSent { to } => verbatim!("sends JoinGroup to broker {to}"),
            Self::LeaveGroupSent => verbatim!("leaves its group"),
            Self::JoinGroupEnded => verbatim!("stops waiting for a JoinGroup response"),
            Self::AdminCommandStarted { command, .. } => {
                message!(
                    "tool-started",
                    "(admin tool) runs the command: {@command}",
                    command = summary(command)
                )
            }
            Self::AdminRequestAbandoned => verbatim!("receives no response to its request"),
            Self::AdminCommandFinished { result, .. } => {
                let code = result.exit_code;
                match result.output.lines().next() {
                    Some(output) => message!("tool-exited", "exits with code {code}: {output}"),
                    None => message!("tool-exited-silently", "exits with code {code}"),
                }
            }
        }
    }
}

/// A short description of a command.
fn summary(command: &Command) -> Message {
    match command {
        Command::CreateTopic { topic, .. } => message!("create-topic", "create topic {topic}"),
        Command::DeleteGroup { group } => message!("delete-group", "delete group {group}"),
        Command::UpgradeFeatures { .. } => message!("upgrade-features", "upgrade features"),
        Command::UnregisterBroker { id } => message!("unregister-broker", "unregister broker {id}"),
        Command::ReadBack => message!("read-back", "read back all topics and offsets"),
        Command::DescribeQuorum | Command::CheckQuorum(_) => {
            message!("describe-quorum", "describe the quorum")
        }
        Command::CheckPartitions(_) => message!("describe-all-topics", "describe all topics"),
        Command::AddVoter { id, .. } => {
            message!("add-controller", "add controller {id} to the voters")
        }
        Command::RemoveVoter { id } => {
            message!("remove-controller", "remove controller {id} from the voters")
        }
        Command::DeleteTopic { topic } => message!("delete-topic", "delete topic {topic}"),
        Command::DescribeTopic { topic: Some(topic) } => {
            message!("describe-topic", "describe topic {topic}")
        }
        Command::ReassignPartitions { topic, .. } => {
            message!("reassign-topic", "reassign partitions of {topic}")
        }
        Command::VerifyReassignment { topic } => {
            message!("verify-reassignment", "verify the reassignment of {topic}")
        }
        Command::ListTopics => message!("list-topics", "list topics"),
        Command::DescribeTopic { topic: None } => {
            message!("describe-all-topics", "describe all topics")
        }
        Command::AddPartitions { topic, partitions } => {
            message!("add-partitions", "increase topic {topic} to {partitions} partitions")
        }
        Command::AlterConfig { topic, config } => {
            let configs = config.iter().map(|(key, value)| verbatim!("{key}={value}"));
            message!(
                "alter-config",
                "configure topic {topic} with {configs}",
                configs = Message::join(configs, ", ")
            )
        }
        Command::AlterBrokerConfig { broker, config } => {
            let configs = config.iter().map(|(key, value)| verbatim!("{key}={value}"));
            let configs = Message::join(configs, ", ");
            match broker {
                Some(id) => message!("configure-broker", "configure broker {id} with {configs}"),
                None => message!("configure-brokers", "configure all brokers with {configs}"),
            }
        }
        Command::ElectLeaders { partitions, unclean } => {
            let partitions = partitions
                .as_ref()
                .map_or(message!("all-partitions", "all partitions"), |partitions| {
                    Message::join(partitions.iter().map(Message::verbatim), ", ")
                });
            if *unclean {
                message!("elect-unclean", "elect unclean leaders of {@partitions}")
            } else {
                message!("elect-preferred", "elect preferred leaders of {@partitions}")
            }
        }
    }
}

fn list(partitions: &[TopicPartition]) -> Message {
    if partitions.is_empty() {
        return message!("no-partitions", "no partitions");
    }
    Message::join(partitions.iter().map(Message::verbatim), ", ")
}

impl Event for KafkaClientEvent {
    fn component(&self) -> Component {
        match self {
            Self::Offered { .. }
            | Self::SendBlocked { .. }
            | Self::Produced { .. }
            | Self::Sent { .. }
            | Self::Retrying { .. }
            | Self::Acknowledged { .. }
            | Self::DeliveryFailed { .. }
            | Self::LeaderHintFollowed { .. }
            | Self::TransactionsInitialized { .. }
            | Self::TransactionEnding { .. }
            | Self::TransactionEnded { .. }
            | Self::EndTxnSent { .. }
            | Self::EndTxnAbandoned { .. }
            | Self::TransactionsFailed { .. } => Component::Producer,
            Self::ConnectionAttemptBegan { .. }
            | Self::ConnectionAttemptEnded { .. }
            | Self::MetadataAwaitsConnection { .. }
            | Self::MetadataReceived { .. }
            | Self::SendBufferFilled { .. } => Component::NetworkClient,
            Self::AdminCommandStarted { .. }
            | Self::AdminRequestAbandoned { .. }
            | Self::ReadBack { .. }
            | Self::AdminCommandFinished { .. } => Component::AdminClient,
            _ => Component::Consumer,
        }
    }

    fn level(&self) -> Level {
        match self {
            Self::DeliveryFailed { .. }
            | Self::PositionSet { .. }
            | Self::TransactionsInitialized { .. }
            | Self::PartitionsAssigned { .. }
            | Self::PartitionsRevoked { .. }
            | Self::PollTimerExpired { .. }
            | Self::ConsumerFailed { .. }
            | Self::ReadReplicaChosen { .. }
            | Self::GroupRequestRejected { is_commit: true, .. }
            | Self::CorruptBatch { .. }
            | Self::AdminCommandStarted { .. }
            | Self::AdminCommandFinished { .. } => Level::Info,
            _ => Level::Debug,
        }
    }

    fn coverage_point(&self) -> Option<&'static str> {
        Some(match self {
            Self::TransactionEnding { .. } => "transaction-ending",
            Self::Retrying { .. } => "produce-retried",
            Self::DeliveryFailed { .. } => "produce-given-up",
            Self::PositionSet { reset: true, .. } => "position-reset",
            Self::CorruptBatch { .. } => "corrupt-batch-seen",
            Self::PollTimerExpired { .. } => "poll-timer-expired",
            Self::EndTxnAbandoned { .. } => "end-txn-abandoned",
            Self::LeaderHintFollowed { .. } => "leader-hint-followed",
            _ => return None,
        })
    }
}
