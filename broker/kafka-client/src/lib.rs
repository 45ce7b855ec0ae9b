//! Kafka's clients as machines: a producer, a consumer, and admin tools.
//!
//! Behaviour and defaults are those of the Java clients of the configured release.

mod admin;
mod batch_generator;
pub mod cluster_contents;
mod consumer;
pub mod describe;
mod errors;
pub mod event;
mod metadata;
mod network_client;
mod pipeline;
mod producer;
mod read_back;
mod record_accumulator;
#[cfg(test)]
mod tests;
mod transaction_manager;
mod transactions;
use std::sync::Arc;

use kafka_wire::defect;
use kafka_wire::id::{BrokerId, Offset, TopicPartition, Uuid};
use kafka_wire::release::KafkaRelease;
use machine::{Context, Duration, Input, Instant, Machine, SortedMap, SortedSet};
use serde::Serialize;

pub use crate::batch_generator::Samples;

use crate::admin::metadata_quorum_command::MetadataQuorumCommand;
use crate::event::KafkaClientEvent;
use crate::read_back::ReadBack;
pub use admin::roll_check::RollCheck;

/// The context of a client.
type Cx<'a> = Context<'a, KafkaClientEvent>;

#[derive(Clone, Debug)]
pub struct ClientConfig {
    /// `client.id`
    pub id: String,
    /// `bootstrap.servers`
    pub bootstrap: Vec<String>,
    /// The release whose defaults and tools it uses.
    pub release: &'static KafkaRelease,
    /// How long the client waits before it starts.
    pub start_delay: Duration,
    pub kind: ClientKind,
    pub injected_defects: SortedSet<defect::InjectedDefect>,
}

#[derive(Clone, Debug)]
pub enum ClientKind {
    Producer(ProducerConfig),
    Consumer(ConsumerConfig),
    /// Executes one command and exits with the tool's exit code.
    Admin(AdminConfig),
}

/// The configs of a producer, and its load.
#[derive(Clone, Debug)]
pub struct ProducerConfig {
    pub topic: Arc<str>,
    /// `None` for all partitions in turn.
    pub partition: Option<i32>,
    /// The interval between two calls of `send`.
    pub interval: Duration,
    pub records_per_batch: u32,
    /// The size of a record's value.
    pub record_bytes: u32,
    /// The number of different keys; `None` for records without keys.
    pub keys: Option<u32>,
    /// One in this many records with a key has no value.
    pub tombstone_every: Option<u32>,
    /// Replaces the keys and values of the three fields above.
    pub samples: Option<Samples>,
    /// The producer ends after this many batches.
    pub batches_max: Option<u64>,
    /// `acks`: 0, 1, or -1 for all.
    pub acks: i16,
    /// `enable.idempotence`
    pub idempotent: bool,
    /// Only for an idempotent producer.
    pub transactions: Option<TransactionConfig>,
    /// `retries`
    pub retries: u32,
    /// `retry.backoff.ms`
    pub retry_backoff: Duration,
    /// `linger.ms`
    pub linger: Duration,
    /// `batch.size`
    pub batch_bytes: u32,
    /// `max.in.flight.requests.per.connection`
    pub in_flight_max: u32,
    /// `request.timeout.ms`
    pub request_timeout: Duration,
    /// `delivery.timeout.ms`
    pub delivery_timeout: Duration,
    /// `buffer.memory`: `send` blocks while it is exhausted.
    pub buffer_bytes: u64,
    /// `max.block.ms`, after which the application gives up a record. `None` if it calls `send`
    /// again.
    pub block_max: Option<Duration>,
    /// `metadata.max.age.ms`
    pub metadata_age_max: Duration,
}

/// The configs of a transactional producer, and how its application uses it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct TransactionConfig {
    /// `transactional.id`; `None` for the `client.id`
    pub id: Option<String>,
    /// `transaction.timeout.ms`
    pub timeout: Duration,
    /// The time from the first record of a transaction to its commit.
    pub duration: Duration,
    /// The application aborts one in this many transactions.
    pub abort_every: Option<u64>,
    /// The version of transactions (KIP-890), if the release is not to decide on it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<u8>,
}

#[derive(Clone, Debug)]
pub struct ConsumerConfig {
    pub topic: Arc<str>,
    /// `None` for all partitions.
    pub partitions: Option<Vec<i32>>,
    /// Starts, and continues after an out-of-range position, at the beginning instead of the end
    /// (`auto.offset.reset`).
    pub from_beginning: bool,
    /// `isolation.level=read_committed`
    pub read_committed: bool,
    /// The producer that writes one record for each consumed one.
    pub output: Option<Box<ProducerConfig>>,
    /// `fetch.max.wait.ms`
    pub fetch_wait_max: Duration,
    /// `request.timeout.ms`
    pub request_timeout: Duration,
    /// `retry.backoff.ms`
    pub retry_backoff: Duration,
    /// `metadata.max.age.ms`
    pub metadata_age_max: Duration,
    /// `client.rack`
    pub rack: Option<String>,
    /// How long the application needs for one record.
    pub processing_time: Duration,
    /// `max.poll.records`
    pub poll_records_max: u32,
    /// `None` if it consumes without a group.
    pub group: Option<GroupMembershipConfig>,
}

/// The configs of a member of a consumer group.
#[derive(Clone, Debug)]
pub struct GroupMembershipConfig {
    /// `group.id`
    pub id: Arc<str>,
    pub protocol: GroupProtocol,
    /// `group.instance.id` (KIP-345)
    pub instance_id: Option<Arc<str>>,
    /// `session.timeout.ms`. With the consumer protocol it is the brokers' setting, and only used
    /// to report how long a heartbeat keeps the member in its group.
    pub session_timeout: Duration,
    /// `heartbeat.interval.ms`
    pub heartbeat_interval: Duration,
    /// `max.poll.interval.ms`, which is also how long others wait for the member to join.
    pub poll_interval_max: Duration,
    /// `auto.commit.interval.ms`; `None` without `enable.auto.commit`
    pub auto_commit: Option<Duration>,
}

/// `group.protocol`, and for the classic one `partition.assignment.strategy`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum GroupProtocol {
    /// Classic, with `RangeAssignor`: members give up all partitions in every rebalance.
    #[default]
    Eager,
    /// Classic, with `CooperativeStickyAssignor` (KIP-429).
    Cooperative,
    /// KIP-848. `assignor` is `group.remote.assignor`.
    Consumer { assignor: Option<String> },
}

#[derive(Clone, Debug)]
pub struct AdminConfig {
    /// The step of the scenario that runs it.
    pub step_id: Arc<str>,
    pub command: Command,
    /// `request.timeout.ms` or `default.api.timeout.ms` of the tools.
    pub timeout: Duration,
}

/// A command of an admin tool with `--bootstrap-server`, or for the quorum with
/// `--bootstrap-controller`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum Command {
    /// `kafka-topics --create`
    CreateTopic {
        topic: String,
        partitions: i32,
        replication_factor: i16,
        /// `--replica-assignment`: brokers by partition
        assignment: SortedMap<i32, Vec<i32>>,
        config: SortedMap<String, String>,
    },
    /// `kafka-topics --delete`
    DeleteTopic {
        topic: String,
    },
    /// `kafka-topics --list`
    ListTopics,
    /// `kafka-topics --describe`, without a topic for all
    DescribeTopic {
        topic: Option<String>,
    },
    /// `kafka-topics --alter --partitions`
    AddPartitions {
        topic: String,
        partitions: i32,
    },
    /// `kafka-reassign-partitions --execute --additional`, without replicas `--cancel`. This is the
    /// tool of 2.6, the first that asks brokers (of 2.4 and later) instead of ZooKeeper.
    ReassignPartitions {
        topic: String,
        replicas: SortedMap<i32, Option<Vec<i32>>>,
        /// `Admin.alterPartitionReassignments` instead, which accepts brokers that are down.
        is_admin_client: bool,
        /// `--throttle`, in bytes per second.
        #[serde(skip_serializing_if = "Option::is_none")]
        throttle: Option<u64>,
    },
    /// `kafka-reassign-partitions --verify`, which removes the throttles if nothing moves any more.
    VerifyReassignment {
        topic: String,
    },
    /// `kafka-configs --alter --add-config`
    AlterConfig {
        topic: String,
        config: SortedMap<String, String>,
    },
    /// `kafka-leader-election`, `kafka-preferred-replica-election`; without partitions for all.
    /// `unclean` is `--election-type unclean` instead of preferred (2.4 and later).
    ElectLeaders {
        partitions: Option<Vec<TopicPartition>>,
        unclean: bool,
    },
    /// `Admin.deleteConsumerGroups`, with the output of `kafka-consumer-groups --delete`
    DeleteGroup {
        group: String,
    },
    /// Reads all topics, configs, logs and committed offsets: see [`cluster_contents`].
    ReadBack,
    /// `kafka-metadata-quorum describe --status`
    DescribeQuorum,
    /// They describe all topics, or the quorum, and fail with what stands in the way of a restart.
    CheckPartitions(RollCheck),
    CheckQuorum(RollCheck),
    /// `kafka-metadata-quorum add-controller`; `address` is `host:port` of its controller listener.
    AddVoter {
        id: BrokerId,
        directory_id: Uuid,
        address: String,
    },
    /// `kafka-metadata-quorum remove-controller`
    RemoveVoter {
        id: BrokerId,
    },
    /// `kafka-features upgrade`, with the new level of each feature.
    UpgradeFeatures {
        levels: SortedMap<String, i16>,
    },
    /// `kafka-cluster unregister`
    UnregisterBroker {
        id: BrokerId,
    },
}

/// A Kafka client.
#[derive(Debug)]
pub struct Client {
    config: ClientConfig,
    role: ClientRole,
    /// The wake-up time returned for the last input.
    wake_at: Instant,
}

#[derive(Debug)]
enum ClientRole {
    Stopped,
    /// The client starts at this time.
    Waiting(Instant),
    Producer(Box<producer::Producer>),
    Consumer(Box<consumer::Consumer>),
    Admin(Box<admin::AdminTool>),
    QuorumAdmin(Box<MetadataQuorumCommand>),
    ReadBack(Box<ReadBack>),
}

#[derive(Clone, Debug, Default, Serialize)]
pub struct KafkaClientView {
    /// Batches not yet acknowledged or failed. For a tool: 1 while it is running.
    pub in_progress: u64,
    /// Acknowledged batches.
    pub acked: u64,
    /// Whether a producer has sent all its batches, and waits for none.
    pub is_finished: bool,
    /// Positions of a consumer.
    pub positions: SortedMap<String, Offset>,
    /// The ids of the brokers in its metadata. Bootstrap servers have negative ones.
    pub known_brokers: Vec<i32>,
}

impl Client {
    pub fn new(config: ClientConfig) -> Self {
        Self { config, role: ClientRole::Stopped, wake_at: Instant::NEVER }
    }

    /// The output of an admin tool so far.
    #[cfg(test)]
    fn printed(&self) -> &str {
        match &self.role {
            ClientRole::Admin(admin) => admin.printed(),
            _ => "",
        }
    }

    fn stop(&mut self, cx: &mut Cx<'_>) {
        self.role = ClientRole::Stopped;
        self.wake_at = Instant::NEVER;
        cx.exit(0, "stopped");
    }

    fn start(&self, cx: &mut Cx<'_>) -> ClientRole {
        let client = &self.config;
        match client.kind.clone() {
            ClientKind::Producer(config) => {
                ClientRole::Producer(Box::new(producer::Producer::new(client, config, cx)))
            }
            ClientKind::Consumer(config) => {
                ClientRole::Consumer(Box::new(consumer::Consumer::new(client, config, cx)))
            }
            ClientKind::Admin(config) => match config.command {
                Command::DescribeQuorum
                | Command::CheckQuorum(_)
                | Command::AddVoter { .. }
                | Command::RemoveVoter { .. } => ClientRole::QuorumAdmin(Box::new(
                    MetadataQuorumCommand::new(client, config, cx),
                )),
                Command::ReadBack => {
                    ClientRole::ReadBack(Box::new(ReadBack::new(client, config, cx)))
                }
                _ => ClientRole::Admin(Box::new(admin::AdminTool::new(client, config, cx))),
            },
        }
    }
}

impl Machine for Client {
    type Event = KafkaClientEvent;
    type View = KafkaClientView;

    fn handle(&mut self, input: Input, cx: &mut Cx<'_>) {
        cx.inject_defects(&self.config.injected_defects);
        match input {
            Input::Booted => self.role = ClientRole::Waiting(cx.now() + self.config.start_delay),
            Input::Stop => {
                // A member of a group leaves it first.
                let takes_time = match &mut self.role {
                    ClientRole::Consumer(consumer) => consumer.close(),
                    _ => false,
                };
                if !takes_time {
                    self.stop(cx);
                }
            }
            _ => {}
        }
        if matches!(self.role, ClientRole::Waiting(until) if until <= cx.now()) {
            self.role = self.start(cx);
        }
        self.wake_at = match &mut self.role {
            ClientRole::Stopped => Instant::NEVER,
            ClientRole::Waiting(until) => *until,
            ClientRole::Producer(producer) => producer.handle(&input, cx),
            ClientRole::Consumer(consumer) => consumer.handle(&input, cx),
            ClientRole::Admin(admin) => admin.handle(&input, cx),
            ClientRole::QuorumAdmin(admin) => admin.handle(&input, cx),
            ClientRole::ReadBack(read_back) => read_back.handle(&input, cx),
        };
        if matches!(&self.role, ClientRole::Consumer(consumer) if consumer.is_closed()) {
            self.stop(cx);
        }
    }

    fn wake_at(&self) -> Option<Instant> {
        (self.wake_at != Instant::NEVER).then_some(self.wake_at)
    }

    fn view(&self) -> KafkaClientView {
        match &self.role {
            ClientRole::Stopped | ClientRole::Waiting(_) => KafkaClientView::default(),
            ClientRole::Producer(producer) => producer.view(),
            ClientRole::Consumer(consumer) => consumer.view(),
            ClientRole::Admin(admin) => admin.view(),
            ClientRole::QuorumAdmin(_) | ClientRole::ReadBack(_) => {
                KafkaClientView { in_progress: 1, ..Default::default() }
            }
        }
    }
}
