//! The `[[clients]]` table: ZooKeeper clients, producers, consumers and JVM programs.
//!
//! Omitted settings have the defaults of the real ZooKeeper and Kafka clients.

use broker::config::definition::Scope;
use broker::topic_names::TRANSACTION_STATE;
use kafka_client::{
    ConsumerConfig, GroupMembershipConfig, GroupProtocol, ProducerConfig, TransactionConfig,
};
use kafka_wire::release::KafkaRelease;
use machine::Duration;
use serde::{Deserialize, Serialize};
pub use zookeeper::workload::GivesUp;

use crate::clients::java::JavaProgram;
use crate::clients::properties::{ClientProperties, ClientProperty, PropertyValues};
use crate::expression::selector::Selector;
use crate::syntax::file_context::Located;
use crate::syntax::limits;

/// A client as declared in the scenario file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientEntry {
    /// The client's name, which is also the name of its node and its host.
    pub id: Located<String>,
    pub work: ClientWorkload,
    pub session_timeout: Duration,
    pub servers: KnownServers,
    /// The start time; `None` for a group member that a step adds.
    pub start: Option<Duration>,
    /// The `id` of the `[[clients]]` entry, if this client is one of that entry's `members`.
    pub member_of: Option<String>,
}

impl ClientEntry {
    /// Whether `name` is this client's consumer group, or the `id` of the entry that it was
    /// expanded from.
    pub fn belongs_to(&self, name: &str) -> bool {
        self.member_of.as_deref() == Some(name) || self.work.group() == Some(name)
    }
}

/// The servers or brokers to which a client connects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KnownServers {
    /// All servers or brokers. A ZooKeeper client uses the cluster's own connect string.
    All,
    /// This connect string as written, including the chroot.
    ConnectString(String),
    /// The selected servers, on their client ports.
    Selected(Selector),
    /// The brokers at these addresses, as written.
    BootstrapServers(Vec<String>),
}

/// The operation that a client performs repeatedly. Znode paths are relative to the client's
/// chroot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ClientWorkload {
    /// Creates the znode, then keeps setting its data to new values.
    Write {
        path: String,
        every: Duration,
        bytes: u64,
        /// Makes each write conditional on the znode's last known version (compare-and-set).
        checked: bool,
    },
    Read {
        path: String,
        every: Duration,
        /// Calls `sync` before every read.
        sync: bool,
    },
    /// Holds a lock: an ephemeral znode that is created again when the session is lost.
    Lock {
        path: String,
        /// Queues for the lock with sequential znodes instead of competing to create one znode.
        queued: bool,
        #[serde(default)]
        gives_up: GivesUp,
    },
    /// Watches the data of the znode, and sets the watch again after every event.
    Watch {
        path: String,
        /// Also watches the children.
        children: bool,
    },
    /// Creates sequential znodes below the path, and deletes old ones.
    Sequence {
        path: String,
        every: Duration,
    },
    /// Changes two znodes below the path in one `multi` request. Some of these requests fail on
    /// purpose.
    Multi {
        path: String,
        every: Duration,
    },
    Produce(ProducerWorkload),
    Consume(ConsumerWorkload),
    Java(JavaProgram),
}

/// The load and settings of a producer. `None` means the Kafka producer's default.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct ProducerWorkload {
    pub topic: String,
    /// The time between two batches.
    pub every: Duration,
    /// The number of records in a batch.
    pub records: u32,
    /// The size of a record value in bytes.
    pub bytes: u32,
    /// The number of distinct keys.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keys: Option<u32>,
    /// Every nth record is a tombstone: it has a key and no value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tombstone_every: Option<u32>,
    pub acks: Acks,
    /// `enable.idempotence`
    #[serde(default)]
    pub idempotent: Option<bool>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transactions: Option<TransactionConfig>,
    /// Produces to this partition only, instead of using all partitions in turn.
    pub partition: Option<i32>,
    /// Stops after this number of batches.
    pub batches: Option<u64>,
    /// The Kafka properties that have no field of their own.
    #[serde(default, skip_serializing_if = "ClientProperties::is_empty")]
    pub properties: ClientProperties,
}

/// `acks`
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Acks {
    /// `acks=0`: the producer does not wait.
    None,
    /// `acks=1`: the leader must have the batch.
    Leader,
    /// All in-sync replicas must have the batch.
    #[default]
    All,
}

/// The settings of a consumer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct ConsumerWorkload {
    pub topic: String,
    pub from_beginning: bool,
    /// `isolation.level=read_committed`
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub read_committed: bool,
    /// The producer that writes one record for each consumed one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub output: Option<Box<ProducerWorkload>>,
    /// Consumes only these partitions.
    pub partitions: Option<Vec<i32>>,
    /// Shares the partitions with the other members of this group.
    pub group: Option<String>,
    /// The number of identical consumers, as declared. Each runs as a separate client.
    pub members: Option<usize>,
    /// Whether the consumer is a static member, with a `group.instance.id`.
    #[serde(default)]
    pub is_static: bool,
    /// `group.instance.id`, if it differs from the client's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instance_id: Option<String>,
    /// `None` for the classic protocol with eager rebalances.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub protocol: Option<GroupProtocol>,
    /// The time that the application takes to process one record.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub processing_time: Option<Duration>,
    /// `client.rack`
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rack: Option<String>,
    /// The Kafka properties that have no field of their own.
    #[serde(default, skip_serializing_if = "ClientProperties::is_empty")]
    pub properties: ClientProperties,
}

/// The producer properties that the model simulates, in the order in which they are saved.
pub const PRODUCER_PROPERTIES: &[ClientProperty] = &[
    RETRIES,
    RETRY_BACKOFF,
    LINGER,
    DELIVERY_TIMEOUT,
    REQUEST_TIMEOUT,
    IN_FLIGHT,
    BATCH_SIZE,
    BUFFER_MEMORY,
    MAX_REQUEST_SIZE,
    MAX_BLOCK,
    METADATA_MAX_AGE,
];
/// The consumer properties that the model simulates, in the order in which they are saved.
pub const CONSUMER_PROPERTIES: &[ClientProperty] = &[
    GROUP_SESSION_TIMEOUT,
    HEARTBEAT_INTERVAL,
    COMMIT_INTERVAL,
    REQUEST_TIMEOUT,
    MAX_POLL_RECORDS,
    MAX_POLL_INTERVAL,
    METADATA_MAX_AGE,
    FETCH_MAX_WAIT,
];

pub const RETRIES: ClientProperty = ClientProperty {
    name: "retries",
    key: "retries",
    values: PropertyValues::Number(0..=i32::MAX as u64),
    description: "how often a batch is retried (default: unlimited)",
};
pub const RETRY_BACKOFF: ClientProperty = ClientProperty {
    name: "retry.backoff.ms",
    key: "retry-backoff",
    values: PropertyValues::Time,
    description: "the wait before a retry (default: 100ms)",
};
pub const LINGER: ClientProperty = ClientProperty {
    name: "linger.ms",
    key: "linger",
    values: PropertyValues::Time,
    description: "the wait for more records (default: 5ms, or 0s before Kafka 4.0)",
};
pub const DELIVERY_TIMEOUT: ClientProperty = ClientProperty {
    name: "delivery.timeout.ms",
    key: "delivery-timeout",
    values: PropertyValues::Time,
    description: "a batch fails after this time (default: 2m)",
};
pub const REQUEST_TIMEOUT: ClientProperty = ClientProperty {
    name: "request.timeout.ms",
    key: "request-timeout",
    values: PropertyValues::Time,
    description: "the wait for a response (default: 30s)",
};
pub const IN_FLIGHT: ClientProperty = ClientProperty {
    name: "max.in.flight.requests.per.connection",
    key: "in-flight",
    values: PropertyValues::Number(limits::IN_FLIGHT),
    description: "the limit on requests without a response (default: 5)",
};
pub const BATCH_SIZE: ClientProperty = ClientProperty {
    name: "batch.size",
    key: "batch-size",
    values: PropertyValues::Number(limits::BYTES),
    description: "the size of a batch in bytes (default: 16384)",
};
pub const BUFFER_MEMORY: ClientProperty = ClientProperty {
    name: "buffer.memory",
    key: "buffer-memory",
    values: PropertyValues::Number(limits::POSITIVE),
    description: "`send` blocks while this many bytes are buffered (default: 32 MiB)",
};
pub const MAX_REQUEST_SIZE: ClientProperty = ClientProperty {
    name: "max.request.size",
    key: "max-request-size",
    values: PropertyValues::Number(0..=i32::MAX as u64),
    description: "`send` rejects a record that is larger with its overhead (default: 1 MiB)",
};
pub const MAX_BLOCK: ClientProperty = ClientProperty {
    name: "max.block.ms",
    key: "max-block",
    values: PropertyValues::Time,
    description: "a record is dropped if `send` blocks for this long. Not for an `output`",
};
pub const METADATA_MAX_AGE: ClientProperty = ClientProperty {
    name: "metadata.max.age.ms",
    key: "metadata-max-age",
    values: PropertyValues::PositiveTime,
    description: "metadata is refreshed after this time (default: 5m)",
};
pub const GROUP_SESSION_TIMEOUT: ClientProperty = ClientProperty {
    name: "session.timeout.ms",
    key: "session-timeout",
    values: PropertyValues::Time,
    description: "when a silent member is removed (default: 45s, or 10s before Kafka 3.0)",
};
pub const HEARTBEAT_INTERVAL: ClientProperty = ClientProperty {
    name: "heartbeat.interval.ms",
    key: "heartbeat-interval",
    values: PropertyValues::PositiveTime,
    description: "the time between two heartbeats (default: 3s)",
};
pub const COMMIT_INTERVAL: ClientProperty = ClientProperty {
    name: "auto.commit.interval.ms",
    key: "commit-interval",
    values: PropertyValues::PositiveTime,
    description: "the time between two commits (default: 5s)",
};
pub const FETCH_MAX_WAIT: ClientProperty = ClientProperty {
    name: "fetch.max.wait.ms",
    key: "fetch-max-wait",
    values: PropertyValues::PositiveTime,
    description: "how long a broker holds a fetch that has no records (default: 500ms)",
};
pub const MAX_POLL_RECORDS: ClientProperty = ClientProperty {
    name: "max.poll.records",
    key: "max-poll-records",
    values: PropertyValues::Number(1..=i32::MAX as u64),
    description: "the most records that one poll returns (default: 500)",
};
pub const MAX_POLL_INTERVAL: ClientProperty = ClientProperty {
    name: "max.poll.interval.ms",
    key: "max-poll-interval",
    values: PropertyValues::PositiveTime,
    description: "a member that does not poll in time leaves its group (default: 5m)",
};

const DEFAULT_REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
const DEFAULT_DELIVERY_TIMEOUT: Duration = Duration::from_secs(120);
const DEFAULT_RETRY_BACKOFF: Duration = Duration::from_millis(100);
pub(crate) const DEFAULT_HEARTBEAT_INTERVAL: Duration = Duration::from_secs(3);
const DEFAULT_COMMIT_INTERVAL: Duration = Duration::from_secs(5);
const DEFAULT_FETCH_WAIT_MAX: Duration = Duration::from_millis(500);
const DEFAULT_POLL_INTERVAL_MAX: Duration = Duration::from_secs(300);
const DEFAULT_METADATA_AGE_MAX: Duration = Duration::from_secs(300);

/// The session timeout that a ZooKeeper client requests by default.
pub(crate) const SESSION_TIMEOUT: Duration = Duration::from_secs(6);
/// The default time between two operations or batches.
pub const INTERVAL: Duration = Duration::from_millis(100);
/// The shortest time between two operations of a ZooKeeper client.
pub(crate) const ZNODE_INTERVAL_MIN: Duration = Duration::from_millis(1);
/// The default size of a znode's data, in bytes.
pub const ZNODE_BYTES: u64 = 32;
/// The default size of a record value.
pub const RECORD_BYTES: u32 = 100;
/// The defaults of a transactional producer.
pub const TRANSACTIONS: TransactionConfig = TransactionConfig {
    id: None,
    timeout: Duration::from_secs(60),
    duration: Duration::from_millis(100),
    abort_every: None,
    version: None,
};

impl ProducerWorkload {
    /// A producer with the default load and settings.
    pub fn new(topic: &str) -> Self {
        let topic = topic.to_owned();
        Self { topic, every: INTERVAL, records: 1, bytes: RECORD_BYTES, ..Self::default() }
    }
    pub(crate) fn request_bytes_max(&self) -> u32 {
        self.properties.number(&MAX_REQUEST_SIZE).unwrap_or(1024 * 1024)
    }

    /// The producer configuration, with the defaults of this Kafka release.
    pub fn config(&self, release: &'static KafkaRelease) -> ProducerConfig {
        let defaults = &release.client_defaults;
        ProducerConfig {
            topic: self.topic.as_str().into(),
            partition: self.partition,
            interval: self.every,
            records_per_batch: self.records,
            record_bytes: self.bytes,
            keys: self.keys,
            tombstone_every: self.tombstone_every,
            samples: None,
            written_properties: self.properties.for_java(PRODUCER_PROPERTIES),
            batches_max: self.batches,
            acks: match self.acks {
                Acks::None => 0,
                Acks::Leader => 1,
                Acks::All => -1,
            },
            idempotent: self
                .idempotent
                .unwrap_or(defaults.is_idempotent && idempotence_blocker(self).is_none()),
            transactions: self.transactions.clone(),
            retries: self.properties.number(&RETRIES).unwrap_or(2_147_483_647),
            retry_backoff: self.properties.time(&RETRY_BACKOFF).unwrap_or(DEFAULT_RETRY_BACKOFF),
            linger: self.properties.time(&LINGER).unwrap_or(defaults.linger),
            batch_bytes: self.properties.number(&BATCH_SIZE).unwrap_or(16_384),
            in_flight_max: self.properties.number(&IN_FLIGHT).unwrap_or(5),
            request_timeout: self
                .properties
                .time(&REQUEST_TIMEOUT)
                .unwrap_or(DEFAULT_REQUEST_TIMEOUT),
            delivery_timeout: self
                .properties
                .time(&DELIVERY_TIMEOUT)
                .unwrap_or(DEFAULT_DELIVERY_TIMEOUT),
            buffer_bytes: self.properties.number(&BUFFER_MEMORY).unwrap_or(32 * 1024 * 1024),
            request_bytes_max: self.request_bytes_max(),
            block_max: self.properties.time(&MAX_BLOCK),
            metadata_age_max: self
                .properties
                .time(&METADATA_MAX_AGE)
                .unwrap_or(DEFAULT_METADATA_AGE_MAX),
        }
    }
}

impl ConsumerWorkload {
    /// A consumer with the default settings.
    pub fn new(topic: &str) -> Self {
        Self { topic: topic.to_owned(), from_beginning: true, ..Self::default() }
    }
    /// The configuration of the consumer called `name`, with the defaults of this Kafka release.
    pub fn config(&self, name: &str, release: &'static KafkaRelease) -> ConsumerConfig {
        ConsumerConfig {
            topic: self.topic.as_str().into(),
            partitions: self.partitions.clone(),
            from_beginning: self.from_beginning,
            read_committed: self.read_committed,
            output: self.output.as_ref().map(|output| Box::new(output.config(release))),
            fetch_wait_max: self.properties.time(&FETCH_MAX_WAIT).unwrap_or(DEFAULT_FETCH_WAIT_MAX),
            request_timeout: self
                .properties
                .time(&REQUEST_TIMEOUT)
                .unwrap_or(DEFAULT_REQUEST_TIMEOUT),
            retry_backoff: DEFAULT_RETRY_BACKOFF,
            metadata_age_max: self
                .properties
                .time(&METADATA_MAX_AGE)
                .unwrap_or(DEFAULT_METADATA_AGE_MAX),
            rack: self.rack.clone(),
            written_properties: self.properties.for_java(CONSUMER_PROPERTIES),
            processing_time: self.processing_time.unwrap_or_default(),
            poll_records_max: self.properties.number(&MAX_POLL_RECORDS).unwrap_or(500),
            group: self.group.as_deref().map(|group| self.membership(group, name, release)),
        }
    }

    fn membership(&self, group: &str, name: &str, release: &KafkaRelease) -> GroupMembershipConfig {
        let properties = &self.properties;
        let instance_id = self.instance_id.as_deref().unwrap_or(name);
        // A transactional output commits the offsets in its transactions.
        let auto_commit = match &self.output {
            Some(output) if output.transactions.is_some() => None,
            _ => Some(properties.time(&COMMIT_INTERVAL).unwrap_or(DEFAULT_COMMIT_INTERVAL)),
        };
        GroupMembershipConfig {
            id: group.into(),
            session_timeout: properties
                .time(&GROUP_SESSION_TIMEOUT)
                .unwrap_or(release.client_defaults.session_timeout),
            protocol: self.protocol.clone().unwrap_or_default(),
            instance_id: if self.is_static { Some(instance_id.into()) } else { None },
            heartbeat_interval: properties
                .time(&HEARTBEAT_INTERVAL)
                .unwrap_or(DEFAULT_HEARTBEAT_INTERVAL),
            poll_interval_max: properties
                .time(&MAX_POLL_INTERVAL)
                .unwrap_or(DEFAULT_POLL_INTERVAL_MAX),
            auto_commit,
        }
    }
}

impl ClientWorkload {
    /// The keyword of the workload: `write` in `write(w1)`.
    pub const fn keyword(&self) -> &'static str {
        match self {
            Self::Write { .. } => "write",
            Self::Read { .. } => "read",
            Self::Lock { .. } => "lock",
            Self::Watch { .. } => "watch",
            Self::Sequence { .. } => "sequence",
            Self::Multi { .. } => "multi",
            Self::Produce(_) => "produce",
            Self::Consume(_) => "consume",
            Self::Java(_) => "java",
        }
    }

    pub fn is_zookeeper(&self) -> bool {
        !matches!(self, Self::Produce(_) | Self::Consume(_) | Self::Java(_))
    }

    pub fn java(&self) -> Option<&JavaProgram> {
        match self {
            Self::Java(program) => Some(program),
            _ => None,
        }
    }

    /// The properties of a producer or consumer, without those of its `output`.
    pub fn properties_mut(&mut self) -> Option<&mut ClientProperties> {
        match self {
            Self::Produce(produce) => Some(&mut produce.properties),
            Self::Consume(consume) => Some(&mut consume.properties),
            _ => None,
        }
    }

    /// The properties that the model does not read, with their values.
    pub(crate) fn properties_not_simulated(&self) -> Vec<(Scope, &str, &str)> {
        let mut properties = Vec::new();
        if let Some(produce) = self.producer() {
            let others = produce.properties.other_than(PRODUCER_PROPERTIES);
            properties.extend(others.map(|(name, value)| (Scope::Producer, name, value)));
        }
        if let Self::Consume(consume) = self {
            let others = consume.properties.other_than(CONSUMER_PROPERTIES);
            properties.extend(others.map(|(name, value)| (Scope::Consumer, name, value)));
        }
        properties
    }

    /// The group of a consumer.
    pub fn group(&self) -> Option<&str> {
        match self {
            Self::Consume(consume) => consume.group.as_deref(),
            _ => None,
        }
    }

    /// The workload's producer settings. For a consumer, these are the settings of its `output`
    /// producer.
    pub fn producer(&self) -> Option<&ProducerWorkload> {
        match self {
            Self::Produce(produce) => Some(produce),
            Self::Consume(consume) => consume.output.as_deref(),
            _ => None,
        }
    }

    /// The topics that the client writes to: the producer's topic and, if it is transactional, the
    /// transaction state topic.
    pub fn written_topics(&self) -> impl Iterator<Item = &str> {
        let state = if self.is_transactional() { Some(TRANSACTION_STATE) } else { None };
        self.producer().map(|producer| producer.topic.as_str()).into_iter().chain(state)
    }

    pub(crate) fn is_transactional(&self) -> bool {
        self.producer().is_some_and(|producer| producer.transactions.is_some())
    }

    /// Whether the workload has the setting `key`, which is `output` or `transactional`.
    pub(crate) fn has_setting(&self, key: &str) -> bool {
        match key {
            "output" => matches!(self, Self::Consume(_)) && self.producer().is_some(),
            _ => self.is_transactional(),
        }
    }

    /// The topic of a producer or consumer.
    pub fn topic(&self) -> Option<&str> {
        match self {
            Self::Produce(produce) => Some(&produce.topic),
            Self::Consume(consume) => Some(&consume.topic),
            _ => None,
        }
    }
}

/// All workloads, with their descriptions for the schema.
pub(crate) const WORKLOADS: [(&str, &str); 9] = [
    ("write", "Sets the data of a znode repeatedly"),
    ("read", "Reads a znode repeatedly"),
    ("lock", "Holds a ZooKeeper lock"),
    ("watch", "Watches a znode"),
    ("sequence", "Creates sequential znodes"),
    ("multi", "Changes two znodes in one multi transaction"),
    ("produce", "Produces to a topic"),
    ("consume", "Consumes a topic"),
    ("java", "Runs a JVM program, on the Apache engine only"),
];

/// Returns the workload keyword that equals `name`, if there is one.
pub fn workload_named(name: &str) -> Option<&'static str> {
    workload_names().find(|work| *work == name)
}

pub fn workload_names() -> impl Iterator<Item = &'static str> {
    WORKLOADS.into_iter().map(|(work, _)| work)
}

/// Finds a setting that prevents idempotence, and returns its key and a hint. As in Kafka's
/// producer, idempotence requires acks=all, retries and at most five requests in flight
/// (`ProducerConfig.configureAcks` and others).
pub(crate) fn idempotence_blocker(
    produce: &ProducerWorkload,
) -> Option<(&'static str, &'static str)> {
    if produce.acks != Acks::All {
        Some(("acks", "set `acks = \"all\"`"))
    } else if produce.properties.number(&RETRIES) == Some(0) {
        Some((RETRIES.key, "set `retries` to at least 1"))
    } else if produce.properties.number(&IN_FLIGHT) > Some(5) {
        Some((IN_FLIGHT.key, "set `in-flight` to at most 5"))
    } else {
        None
    }
}

/// The values of a lock's `gives-up` key.
pub const GIVES_UP: [(&str, GivesUp); 3] = [
    ("when-disconnected", GivesUp::WhenDisconnected),
    ("before-expiry", GivesUp::BeforeExpiry),
    ("when-expired", GivesUp::WhenExpired),
];
