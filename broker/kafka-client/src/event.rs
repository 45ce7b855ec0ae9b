//! Events of producers, consumers and admin tools.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use kafka_wire::error::ErrorCode;
use kafka_wire::id::{BrokerId, Offset, ProducerIdAndEpoch, TopicPartition, TransactionResult};
use kafka_wire::release::KafkaRelease;
use locales::{Message, message, verbatim};
use machine::{Duration, Event, Level};
use serde::Serialize;

use crate::Command;
use crate::cluster_contents::ClusterContents;

/// `batch` is the client's own number of a batch, `crc` the checksum of the batch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum KafkaClientEvent {
    /// `send` has returned: the records are in this batch. The first ones start its delivery
    /// timeout.
    Offered { partition: TopicPartition, batch: u64, records: u32 },
    /// `send` blocks until the next [`Self::Offered`]: there is no metadata, no producer id or no
    /// room in the buffer, or a transaction is ending.
    SendBlocked,
    /// The batch is closed. It keeps its bytes when it is retried.
    Produced {
        partition: TopicPartition,
        batch: u64,
        records: u32,
        crc: u32,
        #[serde(skip)]
        bytes: Bytes,
    },
    /// The batch was sent to a broker, for the first time or again.
    Sent { partition: TopicPartition, batch: u64, to: BrokerId },
    /// The batch will be sent again.
    Retrying { partition: TopicPartition, batch: u64, reason: RequestFailure },
    /// The broker has acknowledged the batch.
    Acknowledged {
        partition: TopicPartition,
        batch: u64,
        /// The offset of its first record; `UNKNOWN` with acks=0.
        base: Offset,
        records: u32,
        crc: u32,
        /// 0, 1, or -1 for all.
        acks: i16,
        /// `enable.idempotence`
        idempotent: bool,
    },
    /// The batch has failed and will not be retried.
    DeliveryFailed { partition: TopicPartition, batch: u64, reason: RequestFailure },
    /// The consumer received a batch with the offsets `base` to `last` and a valid checksum. The
    /// application gets `records` of them: none of a marker or an aborted batch, and fewer after
    /// compaction. It continues at `next`, which is in this batch if `max.poll.records` ends there.
    Consumed {
        partition: TopicPartition,
        base: Offset,
        last: Offset,
        crc: u32,
        records: u32,
        next: Offset,
    },
    /// The last fetches of these partitions have succeeded. The next ones wait for the application.
    FetchesDeferred { partitions: Arc<[TopicPartition]>, busy_for: Duration },
    /// The leader has sent the consumer to this follower (KIP-392).
    ReadReplicaChosen { partition: TopicPartition, replica: BrokerId },
    /// A broker has refused a request, and named this leader (KIP-951).
    LeaderHintFollowed { partition: TopicPartition, leader: BrokerId },
    /// A pipeline sends the output for the record at `source` and `offset`. It goes to the last
    /// batch for the partition `to` whose number is at most `number`.
    Processed { source: TopicPartition, offset: Offset, to: TopicPartition, number: u64 },
    /// `initTransactions` has returned.
    TransactionsInitialized { transactional_id: Arc<str>, producer: ProducerIdAndEpoch },
    /// The application calls `commitTransaction` or `abortTransaction`.
    TransactionEnding { result: TransactionResult },
    /// That call has returned. With transactions of version 2, the producer has a `next` epoch.
    TransactionEnded { result: TransactionResult, next: Option<ProducerIdAndEpoch> },
    /// The producer sends EndTxn, for the first time or again.
    EndTxnSent { producer: ProducerIdAndEpoch },
    /// That request has failed together with its connection. It may still arrive.
    EndTxnAbandoned { producer: ProducerIdAndEpoch, result: TransactionResult },
    /// A transactional producer has a fatal error. `ending` is what it was asking for, if anything.
    TransactionsFailed {
        producer: ProducerIdAndEpoch,
        code: ErrorCode,
        ending: Option<TransactionResult>,
    },
    /// The consumer continues at `offset`: its starting offset, or the new position after an
    /// out-of-range one (`reset`).
    PositionSet { partition: TopicPartition, offset: Offset, reset: bool },
    /// The consumer has these partitions from now on, and no others. It is a member of a group.
    PartitionsAssigned { group: Arc<str>, generation: i32, partitions: Arc<[TopicPartition]> },
    /// The member gives up these partitions, and goes on reading its others.
    PartitionsRevoked { group: Arc<str>, partitions: Arc<[TopicPartition]> },
    /// The member gives up all partitions, because its application has not called `poll` for
    /// `max.poll.interval.ms`.
    PollTimerExpired { group: Arc<str> },
    /// The consumer has a fatal error, and has lost its partitions. The application creates
    /// another.
    ConsumerFailed { group: Arc<str>, code: ErrorCode },
    /// A member or its transactional producer sends a commit of these offsets.
    CommitSent(Box<OffsetCommit>),
    /// The last OffsetCommit was answered without an error.
    CommitAcknowledged,
    /// A member that has joined its group is told where to continue; `UNKNOWN` without an offset.
    OffsetFetched { group: Arc<str>, partition: TopicPartition, offset: Offset },
    /// A heartbeat was answered without an error. The session lasts for at least this long.
    HeartbeatAccepted { session_left: Duration },
    /// A request for a group was answered with this error code. `is_commit`: it was OffsetCommit.
    GroupRequestRejected {
        group: Arc<str>,
        is_commit: bool,
        code: ErrorCode,
        /// The broker that the member takes for its coordinator.
        by: Option<BrokerId>,
    },
    /// A fetch of the partition has succeeded without records. Not repeated within 100 ms.
    FetchedNothing {
        partition: TopicPartition,
        /// `None` for a real client.
        #[serde(skip)]
        from: Option<BrokerId>,
    },
    /// The partition could not be fetched, or its offset not be looked up. The consumer will retry.
    FetchFailed { partition: TopicPartition, reason: RequestFailure },
    /// A batch has a wrong checksum.
    CorruptBatch { partition: TopicPartition, base: Offset },
    /// The client begins to open a connection. Older clients have no timeout for that (KIP-601).
    ConnectionAttemptBegan { to: BrokerId, has_timeout: bool },
    /// That connection is ready for requests, or has failed.
    ConnectionAttemptEnded { to: BrokerId },
    /// The client needs metadata and waits for this attempt, although it could try another broker.
    MetadataAwaitsConnection { to: BrokerId },
    /// The client has new metadata from this broker, with `count` partitions and these leaders.
    MetadataReceived {
        from: BrokerId,
        brokers: Arc<[BrokerId]>,
        count: u32,
        leaders: Arc<[(TopicPartition, BrokerId)]>,
    },
    /// Requests that get no response have filled the send buffer of the connection to this broker.
    SendBufferFilled { to: BrokerId },
    /// A member sends JoinGroup to this broker.
    JoinGroupSent { to: BrokerId },
    /// That request was answered, or has failed.
    JoinGroupEnded,
    /// A member tells its coordinator that it leaves.
    LeaveGroupSent,
    /// An admin tool starts; `id` is the step of the scenario.
    AdminCommandStarted { id: Arc<str>, command: Arc<Command> },
    /// The tool has lost the connection of a request. That may still be executed, at any time.
    AdminRequestAbandoned,
    /// What [`Command::ReadBack`] has found.
    ReadBack(#[serde(skip)] Arc<ClusterContents>),
    /// The tool has exited.
    AdminCommandFinished { id: Arc<str>, result: AdminCommandResult },
}

/// An OffsetCommit or TxnOffsetCommit request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct OffsetCommit {
    pub group: Arc<str>,
    /// -1 in a transaction before Kafka 2.5 (KIP-447).
    pub generation: i32,
    pub is_transactional: bool,
    pub offsets: Vec<(TopicPartition, Offset)>,
}

/// How an admin command ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct AdminCommandResult {
    pub exit_code: i32,
    /// The output of the tool in Kafka 2.3 or 2.5.
    pub output: Arc<str>,
    /// The exception that ended a simulated tool, without its package (`TimeoutException`).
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
    /// `delivery.timeout.ms` has passed before the batch could be sent (again).
    Expired,
    /// `max.block.ms` has passed in `send`. The records were not sent.
    BlockedTooLong,
}

impl RequestFailure {
    /// With the name that the error has in this release.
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
    /// What happened, with the error names of this release. Debug events are not translated.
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
                verbatim!("has batch {batch} acknowledged at {partition}:{base}")
            }
            Self::DeliveryFailed { partition, batch, reason } => {
                message!(
                    "delivery-failed",
                    "fails batch {batch} for {partition}: {@reason}",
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
                verbatim!("is told that broker {leader} leads {partition}")
            }
            Self::GroupRequestRejected { group, is_commit: true, code, .. } => {
                message!("commit-failed", "cannot commit offsets for group {group}: {code}")
            }
            Self::GroupRequestRejected { group, code, .. } => {
                verbatim!("gets an error for group {group}: {code}")
            }
            Self::CommitSent(commit) => verbatim!("commits offsets of group {}", commit.group),
            Self::CommitAcknowledged => verbatim!("has its commit acknowledged"),
            Self::OffsetFetched { group, partition, offset } => {
                verbatim!("is told that group {group} has committed {partition}:{offset}")
            }
            Self::HeartbeatAccepted { .. } => verbatim!("has its heartbeat accepted"),
            Self::ReadBack(contents) => verbatim!("has read back {contents}"),
            Self::Processed { source, offset, to, .. } => {
                verbatim!("processes {source}:{offset} for {to}")
            }
            Self::TransactionsInitialized { transactional_id, producer } => {
                let ProducerIdAndEpoch { id, epoch } = producer;
                message!(
                    "transactions-initialized",
                    "initializes transactional id {transactional_id} (producer {id}, epoch \
                         {epoch})"
                )
            }
            Self::TransactionEnding { result } => verbatim!("ends its transaction: {result:?}"),
            Self::TransactionEnded { result, .. } => {
                verbatim!("has ended its transaction: {result:?}")
            }
            Self::EndTxnSent { .. } => verbatim!("sends EndTxn"),
            Self::EndTxnAbandoned { .. } => verbatim!("gets no answer to EndTxn"),
            Self::TransactionsFailed { code, .. } => {
                verbatim!("cannot go on with transactions: {code}")
            }
            Self::FetchedNothing { partition, .. } => verbatim!("finds nothing new in {partition}"),
            Self::FetchFailed { partition, reason } => {
                verbatim!("cannot fetch {partition}: {}", reason.message(release))
            }
            Self::CorruptBatch { partition, base } => {
                message!("corrupt-batch", "receives a corrupt batch at {partition}:{base}")
            }
            Self::ConnectionAttemptBegan { to, .. } => verbatim!("connects to node {to}"),
            Self::ConnectionAttemptEnded { to } => verbatim!("no longer connects to node {to}"),
            Self::MetadataAwaitsConnection { to } => {
                verbatim!("will ask for metadata when it is connected to node {to}")
            }
            Self::MetadataReceived { leaders, .. } => {
                verbatim!("has new metadata, with leaders for {} partitions", leaders.len())
            }
            Self::SendBufferFilled { to } => verbatim!("cannot send more to broker {to}"),
            Self::JoinGroupSent { to } => verbatim!("sends JoinGroup to broker {to}"),
            Self::LeaveGroupSent => verbatim!("leaves its group"),
            Self::JoinGroupEnded => verbatim!("no longer waits for JoinGroup"),
            Self::AdminCommandStarted { command, .. } => {
                message!("tool-started", "runs: {@command}", command = summary(command))
            }
            Self::AdminRequestAbandoned => verbatim!("gets no answer to its request"),
            Self::AdminCommandFinished { result, .. } => {
                let code = result.exit_code;
                match result.output.lines().next() {
                    Some(output) => message!("tool-exited", "exits {code}: {output}"),
                    None => message!("tool-exited-silently", "exits {code}: done"),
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

    fn coverage_mark(&self) -> Option<&'static str> {
        Some(match self {
            Self::TransactionEnding { .. } => "transaction-ending",
            Self::Retrying { .. } => "produce-retried",
            Self::DeliveryFailed { .. } => "produce-given-up",
            Self::PositionSet { reset: true, .. } => "position-reset",
            Self::CorruptBatch { .. } => "corrupt-batch-seen",
            _ => return None,
        })
    }
}
