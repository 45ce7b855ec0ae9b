//! The `[[clients]]` table: ZooKeeper clients, producers and consumers, each with a workload.
//!
//! Omitted settings have the defaults of the real ZooKeeper and Kafka clients.

use broker::topic_names::TRANSACTION_STATE;
use kafka_client::{
    ConsumerConfig, GroupMembershipConfig, GroupProtocol, ProducerConfig, TransactionConfig,
};
use kafka_wire::release::KafkaRelease;
use machine::Duration;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use toml::de::DeValue;

use crate::client_properties::{CONSUMER, PRODUCER, read_with};
use crate::file_context::{Located, ReferenceKind, Span};
use crate::selector::{self, Selector};
use crate::table_reader::{TableReader, describe, number};
use crate::topic;

/// A client as declared in the scenario file.
#[derive(Clone, Debug)]
pub struct ClientEntry {
    /// The name of the client, of its node and of its host.
    pub id: Located<String>,
    pub work: ClientWorkload,
    pub session_timeout: Duration,
    pub servers: KnownServers,
    /// `None` for a member that a step adds.
    pub start: Option<Duration>,
    /// The `id` as written, if this is one of its `members`.
    pub member_of: Option<String>,
}

impl ClientEntry {
    /// Whether `name` stands for this client among others: as their `id`, or as their group.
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

/// The workload of a client, which it repeats. Paths are relative to its chroot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ClientWorkload {
    /// Creates the znode, then keeps setting its data to new values.
    Write {
        path: String,
        every: Duration,
        bytes: u64,
        /// Uses the last known version as the expected version (compare and set).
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
    /// Changes two znodes below the path in one multi. Some multis are made to fail.
    Multi {
        path: String,
        every: Duration,
    },
    Produce(ProducerWorkload),
    Consume(ConsumerWorkload),
}

/// The load and settings of a producer. `None` stands for the default of Kafka's producer.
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
    /// The number of different keys.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keys: Option<u32>,
    /// One in this many records has a key and no value.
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
    pub retries: Option<u32>,
    pub retry_backoff: Option<Duration>,
    pub linger: Option<Duration>,
    pub delivery_timeout: Option<Duration>,
    pub request_timeout: Option<Duration>,
    pub in_flight: Option<u32>,
    /// `batch.size`
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub batch_bytes: Option<u32>,
    /// `buffer.memory`
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub buffer_bytes: Option<u64>,
    /// `max.block.ms`
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub block_max: Option<Duration>,
    /// `metadata.max.age.ms`
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metadata_age_max: Option<Duration>,
}

/// `acks`
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Acks {
    None,
    Leader,
    /// All in-sync replicas must have the batch.
    #[default]
    All,
}

/// The settings of a consumer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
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
    /// The number of such consumers, as written. Each is a client of its own.
    pub members: Option<usize>,
    /// Whether it has a `group.instance.id`.
    #[serde(default)]
    pub is_static: bool,
    /// `auto.commit.interval.ms`
    pub commit_interval: Option<Duration>,
    pub session_timeout: Option<Duration>,
    pub request_timeout: Option<Duration>,
    /// Its `group.instance.id`, if that is not its name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instance_id: Option<String>,
    /// `None` for the classic protocol with eager rebalances.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub protocol: Option<GroupProtocol>,
    /// `heartbeat.interval.ms`
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub heartbeat_interval: Option<Duration>,
    /// How long the application needs for one record.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub processing_time: Option<Duration>,
    /// `max.poll.records`
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub poll_records_max: Option<u32>,
    /// `max.poll.interval.ms`
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub poll_interval_max: Option<Duration>,
    /// `client.rack`
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rack: Option<String>,
    /// `metadata.max.age.ms`
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metadata_age_max: Option<Duration>,
}

/// `request.timeout.ms` of producers and consumers.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// `delivery.timeout.ms`
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(120);
/// `retry.backoff.ms`
const RETRY_BACKOFF: Duration = Duration::from_millis(100);
/// `heartbeat.interval.ms`
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(3);
/// The most members of one client, or of one step.
pub(crate) const MEMBERS_MAX: u64 = 100;
/// `metadata.max.age.ms`
const METADATA_AGE_MAX: Duration = Duration::from_secs(300);

impl ProducerWorkload {
    /// The settings of a producer of this release.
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
            batches_max: self.batches,
            acks: match self.acks {
                Acks::None => 0,
                Acks::Leader => 1,
                Acks::All => -1,
            },
            idempotent: self
                .idempotent
                .unwrap_or(defaults.is_idempotent && idempotence_obstacle(self).is_none()),
            transactions: self.transactions.clone(),
            retries: self.retries.unwrap_or(2_147_483_647),
            retry_backoff: self.retry_backoff.unwrap_or(RETRY_BACKOFF),
            linger: self.linger.unwrap_or(defaults.linger),
            batch_bytes: self.batch_bytes.unwrap_or(16_384),
            in_flight_max: self.in_flight.unwrap_or(5),
            request_timeout: self.request_timeout.unwrap_or(REQUEST_TIMEOUT),
            delivery_timeout: self.delivery_timeout.unwrap_or(DELIVERY_TIMEOUT),
            buffer_bytes: self.buffer_bytes.unwrap_or(32 * 1024 * 1024),
            block_max: self.block_max,
            metadata_age_max: self.metadata_age_max.unwrap_or(METADATA_AGE_MAX),
        }
    }
}

impl ConsumerWorkload {
    /// The settings of a consumer of this release that has this name.
    pub fn config(&self, name: &str, release: &'static KafkaRelease) -> ConsumerConfig {
        let commits = self.output.as_ref().is_none_or(|output| output.transactions.is_none());
        let session_timeout = release.client_defaults.session_timeout;
        ConsumerConfig {
            topic: self.topic.as_str().into(),
            partitions: self.partitions.clone(),
            from_beginning: self.from_beginning,
            read_committed: self.read_committed,
            output: self.output.as_ref().map(|output| Box::new(output.config(release))),
            fetch_wait_max: Duration::from_millis(500),
            request_timeout: self.request_timeout.unwrap_or(REQUEST_TIMEOUT),
            retry_backoff: RETRY_BACKOFF,
            metadata_age_max: self.metadata_age_max.unwrap_or(METADATA_AGE_MAX),
            rack: self.rack.clone(),
            processing_time: self.processing_time.unwrap_or_default(),
            poll_records_max: self.poll_records_max.unwrap_or(500),
            group: self.group.as_deref().map(|id| GroupMembershipConfig {
                id: id.into(),
                session_timeout: self.session_timeout.unwrap_or(session_timeout),
                protocol: self.protocol.clone().unwrap_or_default(),
                instance_id: self
                    .is_static
                    .then(|| self.instance_id.as_deref().unwrap_or(name).into()),
                heartbeat_interval: self.heartbeat_interval.unwrap_or(HEARTBEAT_INTERVAL),
                poll_interval_max: self.poll_interval_max.unwrap_or(Duration::from_secs(300)),
                auto_commit: commits
                    .then_some(self.commit_interval.unwrap_or(Duration::from_secs(5))),
            }),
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
        }
    }

    /// The group of a consumer.
    pub fn group(&self) -> Option<&str> {
        match self {
            Self::Consume(consume) => consume.group.as_deref(),
            _ => None,
        }
    }

    /// The producer itself, or the output of a consumer.
    pub fn producer(&self) -> Option<&ProducerWorkload> {
        match self {
            Self::Produce(produce) => Some(produce),
            Self::Consume(consume) => consume.output.as_deref(),
            _ => None,
        }
    }

    /// The topic of its producer, and the one that stores its transactions.
    pub fn written_topics(&self) -> impl Iterator<Item = &str> {
        let state = self.has_setting("transactional").then_some(TRANSACTION_STATE);
        self.producer().map(|producer| producer.topic.as_str()).into_iter().chain(state)
    }

    /// `key` is `output` or `transactional`.
    pub(crate) fn has_setting(&self, key: &str) -> bool {
        self.producer().is_some_and(|producer| match key {
            "output" => matches!(self, Self::Consume(_)),
            _ => producer.transactions.is_some(),
        })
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
const WORKLOADS: [(&str, &str); 8] = [
    ("write", "Sets the data of a znode repeatedly"),
    ("read", "Reads a znode repeatedly"),
    ("lock", "Holds a lock"),
    ("watch", "Watches a znode"),
    ("sequence", "Creates sequential znodes"),
    ("multi", "Changes two znodes in one multi"),
    ("produce", "Produces to a topic"),
    ("consume", "Consumes a topic"),
];

/// The keyword of a workload, if `name` is one.
pub fn workload_named(name: &str) -> Option<&'static str> {
    workload_names().find(|work| *work == name)
}

pub fn workload_names() -> impl Iterator<Item = &'static str> {
    WORKLOADS.into_iter().map(|(work, _)| work)
}

/// The schema of a client: one alternative per workload.
pub fn schema() -> Json {
    let one = |work: &str| describe(&format!("{work} = {{}}"), read);
    json!({ "anyOf": workload_names().map(one).collect::<Vec<_>>() })
}

pub fn read(fields: &mut TableReader<'_>) -> Option<ClientEntry> {
    let id = fields.required_text("id", "Its name; also the name of its node");
    let start = fields.duration("start", "When it starts: at once by default");
    let written: Vec<_> = WORKLOADS.into_iter().filter(|(work, _)| fields.has(work)).collect();
    let [(work, about)] = written[..] else {
        if let [(first, _), (second, _), ..] = written[..] {
            let message = "a client does one thing";
            let report = fields.cx.error("E0407", &fields.key_span(second), message);
            let report = report.label("a second one").also(&fields.key_span(first), "the first");
            report.help("declare a client for each");
        } else {
            let works = workload_names().map(|work| format!("`{work}`")).collect::<Vec<_>>();
            let report = fields.cx.error("E0406", &fields.span, "a client needs something to do");
            report.label("no work here").help(format!("give it one of {}", works.join(", ")));
        }
        fields.ignore_others();
        return None;
    };
    fields.require(work, "");
    let read_work = |fields: &mut TableReader<'_>| read_workload(work, fields);
    let workload = fields.table(work, about, read_work);
    fields.name = format!("a client that does `{work}`");
    let (servers, timeout) = if matches!(work, "produce" | "consume") {
        let addresses = read_bootstrap(fields);
        (addresses.map_or(KnownServers::All, KnownServers::BootstrapServers), None)
    } else {
        let timeout =
            fields.duration("session-timeout", "The session timeout it asks for: 6s by default");
        let connect = fields.text("connect", "A connect string, chroot included");
        let servers = selector::read(fields, "servers", "The servers it knows, as a selector");
        fields.not_both("connect", "servers");
        let connect = connect.map(|connect| KnownServers::ConnectString(connect.value));
        (connect.or(servers.map(KnownServers::Selected)).unwrap_or(KnownServers::All), timeout)
    };
    Some(ClientEntry {
        id: id?,
        work: workload?,
        session_timeout: timeout.map_or(Duration::from_secs(6), |timeout| timeout.value),
        servers,
        start: Some(start.map_or(Duration::ZERO, |start| start.value)),
        member_of: None,
    })
}

fn read_workload(work: &str, fields: &mut TableReader<'_>) -> Option<ClientWorkload> {
    match work {
        "produce" => return read_with(PRODUCER, fields, read_produce).map(ClientWorkload::Produce),
        "consume" => return read_with(CONSUMER, fields, read_consume).map(ClientWorkload::Consume),
        _ => {}
    }
    let path = read_path(fields);
    let every = if matches!(work, "lock" | "watch") {
        None
    } else {
        fields.duration("every", "The pause between two operations: 100ms by default")
    };
    let every = every.map_or(Duration::from_millis(100), |every| every.value);
    let every = every.max(Duration::from_millis(1));
    Some(match work {
        "write" => {
            let about = "The size of the data: 32 by default. A znode holds less than 1 MiB";
            let bytes = fields.number("bytes", about, 0..=1_000_000).unwrap_or(32);
            let checked = fields.flag("checked", "Only if the znode has the version it knows");
            ClientWorkload::Write { path: path?, every, bytes, checked }
        }
        "read" => {
            let sync = fields.flag("sync", "With a sync before every read");
            ClientWorkload::Read { path: path?, every, sync }
        }
        "lock" => {
            let about = "Queues with sequential znodes instead of racing for one";
            let queued = fields.flag("queued", about);
            ClientWorkload::Lock { path: path?, queued }
        }
        "watch" => {
            let children = fields.flag("children", "Its children, too");
            ClientWorkload::Watch { path: path?, children }
        }
        "sequence" => ClientWorkload::Sequence { path: path?, every },
        _ => ClientWorkload::Multi { path: path?, every },
    })
}

fn read_path(fields: &mut TableReader<'_>) -> Option<String> {
    let path = fields.required_text("path", "The path of a znode, within the client's chroot")?;
    let parts = path.strip_prefix('/').map(|rest| rest.split('/'));
    let is_good = parts.is_some_and(|mut parts| parts.all(|part| !matches!(part, "" | "." | "..")));
    if !is_good || path.chars().any(char::is_control) {
        let message = format!("`{}` is not the path of a znode", path.value);
        let report = fields.cx.error("E0110", &path.span, message);
        report.help("a path begins with `/`, does not end with it, and has no empty part");
        return None;
    }
    Some(path.value)
}

/// Reads `bootstrap`: at least one `host:port`.
pub fn read_bootstrap(fields: &mut TableReader<'_>) -> Option<Vec<String>> {
    let addresses = fields.texts("bootstrap", "Addresses of brokers (host:port): all by default");
    if !fields.has("bootstrap") {
        return None;
    }
    if addresses.is_empty() {
        let span = fields.value_span("bootstrap");
        fields.cx.error("E0116", &span, "`bootstrap` needs an address");
    }
    for address in &addresses {
        let parts = address.rsplit_once(':');
        let is_good = |(host, port): (&str, &str)| {
            !host.is_empty() && port.parse::<u16>().is_ok_and(|port| port > 0)
        };
        if !parts.is_some_and(is_good) {
            let message = format!("`{}` is not an address", address.value);
            let report = fields.cx.error("E0112", &address.span, message);
            report.help("write the host, `:` and the port, as in `kafka-1:9092`");
        }
    }
    Some(addresses.into_iter().map(|address| address.value).collect())
}

fn read_topic(fields: &mut TableReader<'_>) -> Option<String> {
    let topic = fields.required_text("topic", "The topic")?;
    topic::check_name(&topic, fields.cx);
    fields.cx.mention(ReferenceKind::Topic, &topic, &topic.span);
    Some(topic.value)
}

fn mention_partition(
    topic: Option<&String>,
    partition: i32,
    span: &Span,
    fields: &TableReader<'_>,
) {
    if let Some(topic) = topic {
        let name = format!("{topic}-{partition}");
        fields.cx.mention(ReferenceKind::PartitionNumber, &name, span);
    }
}

fn read_produce(fields: &mut TableReader<'_>) -> Option<ProducerWorkload> {
    let producer = read_producer(fields);
    let every = read_rate(fields);
    let records = fields.number("records", "Records in a batch: 1 by default", 1..=100_000);
    let batches = fields.number("batches", "Ends after this many batches", 1..=u64::MAX);
    let about = "max.block.ms: a record is given up when `send` has blocked for so long";
    let block_max = fields.duration("max-block", about).map(|span| span.value);
    if block_max.is_some() && producer.as_ref().is_some_and(|it| it.transactions.is_some()) {
        let report = fields.cx.error(
            "E0408",
            &fields.key_span("max-block"),
            "max.block.ms is not simulated for transactions",
        );
        report.help("leave it out: the application repeats a call that times out");
    }
    Some(ProducerWorkload {
        every: every?,
        records: records.unwrap_or(1),
        batches,
        block_max,
        ..producer?
    })
}

/// Reads the settings of a producer without its load.
fn read_producer(fields: &mut TableReader<'_>) -> Option<ProducerWorkload> {
    let topic = read_topic(fields);
    // The record must fit into the default `max.request.size` of 1 MiB.
    let bytes = fields.number("bytes", "Bytes of a record: 100 by default", 0..=1_000_000);
    let acks = read_acks(fields);
    let idempotent = fields.flag("idempotent", "enable.idempotence: no duplicates, in order");
    let transactions = read_transactions(fields);
    if transactions.is_some() && !idempotent && fields.has("idempotent") {
        let message = "a transactional producer must be idempotent";
        fields.cx.error("E0114", &fields.key_span("idempotent"), message).help("leave it out");
    }
    let partition = fields.number("partition", "Only this partition", 0..=9_999);
    if let Some(partition) = partition {
        mention_partition(topic.as_ref(), partition, &fields.key_span("partition"), fields);
    }
    let mut span = |key, setting| fields.duration(key, setting).map(|span| span.value);
    let retry_backoff = span("retry-backoff", "retry.backoff.ms");
    let linger = span("linger", "linger.ms");
    let delivery_timeout = span("delivery-timeout", "delivery.timeout.ms");
    let request_timeout = span("request-timeout", "request.timeout.ms");
    let about = "max.in.flight.requests.per.connection";
    let produce = ProducerWorkload {
        in_flight: fields.number("in-flight", about, 1..=1_000),
        keys: fields.number("keys", "How many different keys the records have", 1..=1_000_000),
        tombstone_every: read_tombstones(fields),
        batches: None,
        batch_bytes: fields.number("batch-size", "batch.size in bytes", 0..=1_000_000),
        buffer_bytes: fields.number(
            "buffer-memory",
            "buffer.memory in bytes: `send` blocks while it is full",
            1..=u64::MAX,
        ),
        block_max: None,
        metadata_age_max: read_interval(fields, "metadata-max-age", "metadata.max.age.ms"),
        retries: fields.number("retries", "retries", 0..=2_147_483_647),
        topic: topic?,
        every: Duration::ZERO,
        records: 1,
        bytes: bytes.unwrap_or(100),
        acks: acks?,
        idempotent: if transactions.is_some() {
            Some(true)
        } else {
            fields.has("idempotent").then_some(idempotent)
        },
        transactions,
        partition,
        retry_backoff,
        linger,
        delivery_timeout,
        request_timeout,
    };
    check_delivery(&produce.config(KafkaRelease::FIXED), fields);
    check_idempotence(&produce, fields);
    if produce.buffer_bytes.is_some_and(|buffer| {
        buffer < u64::from(produce.bytes.max(produce.batch_bytes.unwrap_or(16_384)))
    }) {
        let report = fields.cx.error(
            "E0114",
            &fields.value_span("buffer-memory"),
            "the buffer has no room for one batch",
        );
        report
            .label("every `send` would fail")
            .help("make it larger than `batch-size` and `bytes`");
    }
    Some(produce)
}

/// A duration of at least a millisecond.
fn read_interval(fields: &mut TableReader<'_>, key: &'static str, about: &str) -> Option<Duration> {
    let span = fields.duration(key, about)?;
    if span.value.as_millis() == 0 {
        fields.cx.error("E0105", &span.span, format!("`{key}` must be at least 1ms"));
    }
    Some(span.value)
}

/// `None` for a producer without transactions.
fn read_transactions(fields: &mut TableReader<'_>) -> Option<TransactionConfig> {
    let is_transactional = fields.flag("transactional", "With its own name as transactional.id");
    let id = fields.text("transactional-id", "transactional.id: the latest producer fences others");
    fields.not_both("transactional", "transactional-id");
    if let Some(id) = id.as_ref().filter(|id| !(1..=255).contains(&id.len())) {
        fields.cx.error("E0305", &id.span, "a transactional id has 1 to 255 bytes");
    }
    let mut span = |key, about, default_ms| {
        read_interval(fields, key, about).unwrap_or(Duration::from_millis(default_ms))
    };
    let timeout = span("transaction-timeout", "transaction.timeout.ms: 60s by default", 60_000);
    let duration = span("commit-after", "How long a transaction is open: 100ms by default", 100);
    let abort_every =
        fields.number("abort-every", "Aborts one in this many transactions", 1..=u64::MAX);
    let about = "1 for a client that does not know version 2 (KIP-890), which Kafka 4 uses";
    let version: Option<u8> = fields.number("transaction-version", about, 1..=2);
    if is_transactional || id.is_some() {
        return Some(TransactionConfig {
            id: id.map(|id| id.value),
            timeout,
            duration,
            abort_every,
            version,
        });
    }
    let key = ["transaction-timeout", "commit-after", "abort-every", "transaction-version"]
        .into_iter()
        .find(|key| fields.has(key))?;
    fields.report_missing("transactional").help(format!("`{key}` is for transactions"));
    None
}

/// Reads `rate = "200/s"` or `every = "5ms"`.
fn read_rate(fields: &mut TableReader<'_>) -> Option<Duration> {
    let every = fields.duration("every", "The time between two batches");
    let rate = fields.text("rate", "Batches per second, minute or hour: 200/s");
    fields.not_both("every", "rate");
    if let Some(rate) = rate {
        let every = parse_rate(&rate);
        if every.is_none() {
            let message = format!("`{}` is not a rate", rate.value);
            let report = fields.cx.error("E0111", &rate.span, message);
            report.help("write batches per `s`, `m` or `h`, as in `200/s`");
        }
        return every;
    }
    if let Some(every) = every.as_ref().filter(|every| every.value == Duration::ZERO) {
        fields.cx.error("E0105", &every.span, "there must be time between two batches");
    }
    // The default is ten batches per second.
    Some(every.map_or(Duration::from_millis(100), |every| every.value))
}

/// Converts a rate per second, minute or hour to an interval in whole µs.
fn parse_rate(text: &str) -> Option<Duration> {
    let (count, unit) = text.split_once('/')?;
    let unit: u64 = match unit.trim() {
        "s" => 1_000_000,
        "m" | "min" => 60_000_000,
        "h" => 3_600_000_000,
        _ => return None,
    };
    let count: u64 = count.trim().parse().ok().filter(|count| (1..=unit).contains(count))?;
    Some(Duration::from_micros(unit / count))
}

/// Reads `"all"`, -1, 1 or 0.
fn read_acks(fields: &mut TableReader<'_>) -> Option<Acks> {
    let schema = || json!({ "enum": ["all", "1", "0", "-1", 0, 1, -1] });
    let about = "Which replicas must have a batch before it is acknowledged";
    let Some(value) = fields.value("acks", about, schema) else { return Some(Acks::default()) };
    let written = match value.get_ref() {
        DeValue::String(text) => text.as_ref(),
        DeValue::Integer(digits) => digits.as_str(),
        _ => "",
    };
    match written {
        "all" | "-1" => Some(Acks::All),
        "1" => Some(Acks::Leader),
        "0" => Some(Acks::None),
        _ => {
            let report = fields.cx.error("E0106", &value.span(), "`acks` must be \"all\", 1 or 0");
            report.label("not a kind of acknowledgement");
            None
        }
    }
}

/// Like Kafka's producer, requires acks=all, retries and at most five requests in flight
/// (`ProducerConfig.configureAcks` and others). Returns the key in the way, and a hint.
fn idempotence_obstacle(produce: &ProducerWorkload) -> Option<(&'static str, &'static str)> {
    Some(match produce {
        ProducerWorkload { acks: Acks::None | Acks::Leader, .. } => {
            ("acks", "set `acks = \"all\"`")
        }
        ProducerWorkload { retries: Some(0), .. } => ("retries", "allow at least one"),
        ProducerWorkload { in_flight: Some(6..), .. } => ("in-flight", "allow at most 5"),
        _ => return None,
    })
}

fn check_idempotence(produce: &ProducerWorkload, fields: &mut TableReader<'_>) {
    let (Some(true), Some((key, help))) = (produce.idempotent, idempotence_obstacle(produce))
    else {
        return;
    };
    let span = fields.key_span(key);
    let report = fields.cx.error("E0114", &span, "an idempotent producer cannot work like this");
    report.label("the producer would not start").help(help);
}

/// Like Kafka's producer, requires `delivery.timeout.ms` ≥ `linger.ms` + `request.timeout.ms`.
fn check_delivery(config: &ProducerConfig, fields: &TableReader<'_>) {
    let least = config.linger.as_micros().saturating_add(config.request_timeout.as_micros());
    if config.delivery_timeout.as_micros() < least {
        let message = format!(
            "`delivery-timeout` ({}) is less than `linger` and `request-timeout` together ({})",
            config.delivery_timeout,
            Duration::from_micros(least)
        );
        let keys = ["delivery-timeout", "request-timeout", "linger"];
        let key = keys.into_iter().find(|key| fields.has(key)).unwrap_or_default();
        let report = fields.cx.error("E0114", &fields.value_span(key), message);
        report.label("the producer would not start");
    }
}

fn read_consume(fields: &mut TableReader<'_>) -> Option<ConsumerWorkload> {
    let topic = read_topic(fields);
    let words = [("beginning", true), ("end", false)];
    let from_beginning = fields.word("from", "Where it begins", &words).unwrap_or(true);
    let levels = [("read_uncommitted", false), ("read_committed", true)];
    let read_committed = fields.word("isolation-level", "isolation.level", &levels);
    let output = fields.table("output", "Writes one record for each that it reads", |fields| {
        read_with(PRODUCER, fields, read_producer)
    });
    if output.as_ref().is_some_and(|output| output.transactions.is_some()) {
        fields.not_both("output", "commit-interval");
    }
    let cx = fields.cx;
    let schema = || json!({ "type": "integer", "minimum": 0 });
    let partitions = fields.list("partitions", "Only these partitions", schema, |value| {
        let partition = i32::try_from(number(value, "each of `partitions`", cx)?).ok()?;
        Some((partition, value.span()))
    });
    let group = fields.text("group", "The consumer group with which it shares the partitions");
    fields.not_both("group", "partitions");
    let session_timeout =
        fields.duration("session-timeout", "session.timeout.ms: 10s, since Kafka 3.0 45s");
    let members = fields.number("members", "This many consumers: ID-1, ID-2, …", 1..=MEMBERS_MAX);
    let is_static = fields.flag("static", "group.instance.id: a restart causes no rebalance");
    let commit_interval =
        fields.duration("commit-interval", "auto.commit.interval.ms: 5s by default");
    let instance_id =
        fields.text("instance-id", "group.instance.id, if it is not the client's name");
    fields.not_both("instance-id", "static");
    let protocol = read_protocol(fields);
    let heartbeat_interval =
        read_interval(fields, "heartbeat-interval", "heartbeat.interval.ms: 3s by default");
    let about = "max.poll.interval.ms: a member that needs longer leaves its group; 5m by default";
    let poll_interval_max = read_interval(fields, "max-poll-interval", about);
    let of_groups = [
        "members",
        "static",
        "instance-id",
        "commit-interval",
        "output",
        "protocol",
        "assignor",
        "heartbeat-interval",
        "max-poll-interval",
    ];
    if let Some(key) = of_groups.into_iter().find(|key| fields.has(key) && !fields.has("group")) {
        fields.report_missing("group").help(format!("`{key}` is for the members of a group"));
    }
    if let Some(group) = group.as_ref().filter(|it| it.is_empty() || it.len() > 255) {
        cx.error("E0305", &group.span, "the name of a group has 1 to 255 bytes");
    }
    let between = heartbeat_interval.unwrap_or(HEARTBEAT_INTERVAL);
    if let Some(timeout) = session_timeout.as_ref().filter(|it| it.value <= between) {
        cx.error(
            "E0105",
            &timeout.span,
            format!("a session must be longer than the {between} between heartbeats"),
        );
    }
    if let Some(interval) = commit_interval.as_ref().filter(|it| it.value == Duration::ZERO) {
        cx.error("E0105", &interval.span, "there must be time between two commits");
    }
    let request_timeout = fields.duration("request-timeout", "request.timeout.ms");
    let processing_time = fields.duration(
        "processing-time",
        "How long the application needs for one record: no time by default",
    );
    let poll_records_max =
        fields.number("max-poll-records", "max.poll.records: 500 by default", 1..=2_147_483_647);
    let rack = fields.text(
        "rack",
        "client.rack: it reads from a follower in this rack, if the brokers select one",
    );
    let metadata_age_max = read_interval(fields, "metadata-max-age", "metadata.max.age.ms");
    let partitions: Vec<_> = partitions.into_iter().collect::<Option<_>>()?;
    for (partition, span) in &partitions {
        mention_partition(topic.as_ref(), *partition, span, fields);
    }
    let is_limited = fields.has("partitions");
    if is_limited && partitions.is_empty() {
        let report =
            cx.error("E0116", &fields.value_span("partitions"), "a consumer needs a partition");
        report.help("leave it out for all");
    }
    Some(ConsumerWorkload {
        topic: topic?,
        from_beginning,
        read_committed: read_committed.unwrap_or(false),
        output: output.map(Box::new),
        partitions: is_limited.then(|| partitions.into_iter().map(|(number, _)| number).collect()),
        group: group.map(|group| group.value),
        members,
        is_static: is_static || instance_id.is_some(),
        instance_id: instance_id.map(|id| id.value),
        protocol,
        heartbeat_interval,
        processing_time: processing_time.map(|span| span.value),
        poll_records_max,
        poll_interval_max,
        rack: rack.map(|rack| rack.value),
        metadata_age_max,
        commit_interval: commit_interval.map(|span| span.value),
        session_timeout: session_timeout.map(|span| span.value),
        request_timeout: request_timeout.map(|span| span.value),
    })
}

/// Like Kafka's consumer, refuses the settings of the other protocol (`ConsumerConfig`).
fn read_protocol(fields: &mut TableReader<'_>) -> Option<GroupProtocol> {
    let about = "group.protocol: `consumer` is that of KIP-848, since Kafka 4.0";
    let is_new =
        fields.word("protocol", about, &[("classic", false), ("consumer", true)]).unwrap_or(false);
    let about =
        "partition.assignment.strategy, or with the consumer protocol group.remote.assignor";
    let assignor = fields.word(
        "assignor",
        about,
        &["range", "cooperative-sticky", "uniform"].map(|name| (name, name)),
    );
    let cx = fields.cx;
    let (protocol, foreign_assignor) =
        if is_new { ("consumer", "cooperative-sticky") } else { ("classic", "uniform") };
    if assignor == Some(foreign_assignor) {
        let message = format!("the {protocol} protocol has no assignor `{foreign_assignor}`");
        cx.error("E0114", &fields.value_span("assignor"), message)
            .label("the consumer would not start");
    }
    if !is_new {
        return (assignor == Some("cooperative-sticky")).then_some(GroupProtocol::Cooperative);
    }
    for (key, setting) in
        [("session-timeout", "session.timeout.ms"), ("heartbeat-interval", "heartbeat.interval.ms")]
    {
        if fields.has(key) {
            let message = format!("with the consumer protocol, the brokers decide on {setting}");
            let report = cx
                .error("E0114", &fields.key_span(key), message)
                .label("the consumer would not start");
            report.help(format!("set `group.consumer.{setting}` in `kafka-config`"));
        }
    }
    Some(GroupProtocol::Consumer { assignor: assignor.map(str::to_owned) })
}

fn read_tombstones(fields: &mut TableReader<'_>) -> Option<u32> {
    let every =
        fields.number("tombstone-every", "One in this many records has no value", 1..=1_000_000)?;
    if !fields.has("keys") {
        fields.report_missing("keys").help("a tombstone deletes a key, as in `keys = 10`");
    }
    Some(every)
}
