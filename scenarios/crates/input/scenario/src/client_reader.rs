//! Reads clients from the `[[clients]]` table, or from Kafka client properties.

use cluster::diagnostic::Diagnostic;
use kafka_client::{GroupProtocol, TransactionConfig};
use machine::Duration;
use serde_json::{Value as Json, json};
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::client_config_reader::{CONSUMER, PRODUCER, PropertyNames, read_with};
use crate::client_properties::ClientProperties;
use crate::file_context::{FileContext, NOWHERE, Span};
use crate::selector::{self};
use crate::table_reader::{TableReader, describe, int32};
use crate::{client_checks, limits, topic};

use crate::client::{
    Acks, CONSUMER_PROPERTIES, ClientEntry, ClientWorkload, ConsumerWorkload, GIVES_UP, INTERVAL,
    KnownServers, PRODUCER_PROPERTIES, ProducerWorkload, RECORD_BYTES, SESSION_TIMEOUT,
    TRANSACTIONS, WORKLOADS, ZNODE_BYTES, ZNODE_INTERVAL_MIN, workload_names,
};
use crate::client_checks::{check_addresses, check_path};

/// The schema of a client: one alternative per workload.
pub fn schema() -> Json {
    let alternative = |work: &str| describe(&format!("{work} = {{}}"), read);
    json!({ "anyOf": workload_names().map(alternative).collect::<Vec<_>>() })
}

pub fn read(fields: &mut TableReader<'_>) -> Option<ClientEntry> {
    let id = fields.required_text("id", "The name of the client and of its node");
    let start = fields.duration("start", "The time at which the client starts (default: 0s)");
    let written: Vec<_> = WORKLOADS.into_iter().filter(|(work, _)| fields.has(work)).collect();
    let [(work, description)] = written[..] else {
        if let [(first, _), (second, _), ..] = written[..] {
            let message = "a client can only have one workload";
            let report = fields.cx.error("E0407", &fields.key_span(second), message);
            let report =
                report.label("second workload").also(&fields.key_span(first), "first workload");
            report.help("declare a separate `[[clients]]` entry for each workload");
        } else {
            let works = workload_names().map(|work| format!("`{work}`")).collect::<Vec<_>>();
            let report = fields.cx.error("E0406", &fields.span, "this client has no workload");
            report.label("missing workload").help(format!("add one of {}", works.join(", ")));
        }
        fields.ignore_others();
        return None;
    };
    fields.require(work, "");
    let read_work = |fields: &mut TableReader<'_>| read_workload(work, fields);
    let workload = fields.table(work, description, read_work);
    fields.name = format!("this `{work}` client");
    let (servers, timeout) = if matches!(work, "produce" | "consume") {
        let addresses = read_bootstrap(fields);
        (addresses.map_or(KnownServers::All, KnownServers::BootstrapServers), None)
    } else {
        let timeout = fields
            .duration("session-timeout", "The requested ZooKeeper session timeout (default: 6s)");
        let connect = fields.text("connect", "The ZooKeeper connect string, including any chroot");
        let servers =
            selector::read(fields, "servers", "A selector for the ZooKeeper servers to connect to");
        fields.not_both("connect", "servers");
        let connect = connect.map(|connect| KnownServers::ConnectString(connect.value));
        (connect.or(servers.map(KnownServers::Selected)).unwrap_or(KnownServers::All), timeout)
    };
    Some(ClientEntry {
        id: id?,
        work: workload?,
        session_timeout: timeout.map_or(SESSION_TIMEOUT, |timeout| timeout.value),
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
        fields.duration("every", "The interval between operations (default: 100ms)")
    };
    let every = every.map_or(INTERVAL, |every| every.value).max(ZNODE_INTERVAL_MIN);
    Some(match work {
        "write" => {
            let description =
                "The size of the data in bytes (default: 32). A znode holds less than 1 MiB";
            let bytes = fields.number("bytes", description, limits::BYTES).unwrap_or(ZNODE_BYTES);
            let checked = fields.flag(
                "checked",
                "Make each write conditional on the last known version (compare and set)",
            );
            ClientWorkload::Write { path: path?, every, bytes, checked }
        }
        "read" => {
            let sync = fields.flag("sync", "Call sync before every read");
            ClientWorkload::Read { path: path?, every, sync }
        }
        "lock" => {
            let description =
                "Queue for the lock with sequential znodes instead of racing to create one znode";
            let queued = fields.flag("queued", description);
            let description = "When a holder that has lost its connection gives up the lock \
                 (default: `before-expiry`)";
            let gives_up = fields.word("gives-up", description, &GIVES_UP).unwrap_or_default();
            ClientWorkload::Lock { path: path?, queued, gives_up }
        }
        "watch" => {
            let children = fields.flag("children", "Also watch the znode's children");
            ClientWorkload::Watch { path: path?, children }
        }
        "sequence" => ClientWorkload::Sequence { path: path?, every },
        _ => ClientWorkload::Multi { path: path?, every },
    })
}

fn read_path(fields: &mut TableReader<'_>) -> Option<String> {
    let path = fields.required_text("path", "The znode path, relative to the client's chroot")?;
    check_path(&path, fields.cx)?;
    Some(path.value)
}

/// Reads `bootstrap`: at least one `host:port`.
pub fn read_bootstrap(fields: &mut TableReader<'_>) -> Option<Vec<String>> {
    let addresses =
        fields.texts("bootstrap", "The bootstrap servers, as host:port (default: all brokers)");
    if !fields.has("bootstrap") {
        return None;
    }
    check_addresses(&addresses, fields);
    Some(addresses.into_iter().map(|address| address.value).collect())
}

fn read_topic(fields: &mut TableReader<'_>) -> Option<String> {
    if fields.entries().get("topic").is_some_and(|topic| topic.get_ref().is_array()) {
        fields.ignore("topic");
        let message = "a client can use only one topic";
        let report = fields.cx.error("E0103", &fields.value_span("topic"), message);
        report.help("declare one client for each topic, each with its own consumer group");
        return None;
    }
    let topic = fields.required_text("topic", "The topic name")?;
    topic::check_name(&topic, fields.cx);
    fields.cx.mention(&topic, &topic.span);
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
        fields.cx.mention(&name, span);
    }
}

fn read_produce(
    fields: &mut TableReader<'_>,
    properties: ClientProperties,
) -> Option<ProducerWorkload> {
    let producer = read_producer(fields, properties);
    let every = read_rate(fields, "every");
    let records = fields.number(
        "records",
        "The number of records per batch (default: 1)",
        limits::BATCH_RECORDS,
    );
    let batches =
        fields.number("batches", "Stop after sending this many batches", limits::POSITIVE);
    let produce =
        ProducerWorkload { every: every?, records: records.unwrap_or(1), batches, ..producer? };
    client_checks::check_load(&produce, fields);
    Some(produce)
}

/// Reads a producer's settings, except those that define its load.
fn read_producer(
    fields: &mut TableReader<'_>,
    mut properties: ClientProperties,
) -> Option<ProducerWorkload> {
    let topic = read_topic(fields);

    let bytes =
        fields.number("bytes", "The size of a record value in bytes (default: 100)", limits::BYTES);
    let acks = read_acks(fields);
    let idempotent =
        fields.flag("idempotent", "enable.idempotence: retries cause no duplicates or reordering");
    let written_idempotent = fields.has("idempotent").then_some(idempotent);
    let transactions = read_transactions(fields);
    let partition =
        fields.number("partition", "Produce only to this partition", limits::PARTITION_NUMBER);
    if let Some(partition) = partition {
        mention_partition(topic.as_ref(), partition, &fields.key_span("partition"), fields);
    }
    properties.read(PRODUCER_PROPERTIES, fields);
    let produce = ProducerWorkload {
        keys: fields.number("keys", "The number of distinct record keys", limits::KEYS),
        tombstone_every: fields.number(
            "tombstone-every",
            "Make every nth record a tombstone",
            limits::KEYS,
        ),
        batches: None,
        topic: topic?,
        every: Duration::ZERO,
        records: 1,
        bytes: bytes.unwrap_or(RECORD_BYTES),
        acks: acks?,
        idempotent: written_idempotent.or(transactions.is_some().then_some(true)),
        transactions,
        partition,
        properties,
    };
    client_checks::check_producer(&produce, fields);
    Some(produce)
}

fn read_duration(
    fields: &mut TableReader<'_>,
    key: &'static str,
    description: &str,
) -> Option<Duration> {
    fields.duration(key, description).map(|span| span.value)
}

/// Reads the transaction settings; `None` for a non-transactional producer.
fn read_transactions(fields: &mut TableReader<'_>) -> Option<TransactionConfig> {
    let is_transactional = fields
        .flag("transactional", "Write in transactions, with the client's name as transactional.id");
    let id = fields.text(
        "transactional-id",
        "transactional.id: the newest producer with this id fences older ones",
    );
    fields.not_both("transactional", "transactional-id");
    let timeout =
        read_duration(fields, "transaction-timeout", "transaction.timeout.ms (default: 60s)");
    let description = "How long each transaction stays open (default: 100ms)";
    let duration = read_duration(fields, "commit-after", description);
    let abort_every = fields.number("abort-every", "Abort every nth transaction", limits::POSITIVE);
    let description = "The transaction protocol version. Kafka 4 uses version 2 (KIP-890); set 1 \
         for an older client";
    let version: Option<u8> =
        fields.number("transaction-version", description, limits::TRANSACTION_VERSION);
    if is_transactional || id.is_some() {
        return Some(TransactionConfig {
            id: id.map(|id| id.value),
            timeout: timeout.unwrap_or(TRANSACTIONS.timeout),
            duration: duration.unwrap_or(TRANSACTIONS.duration),
            abort_every,
            version,
        });
    }
    let key = ["transaction-timeout", "commit-after", "abort-every", "transaction-version"]
        .into_iter()
        .find(|key| fields.has(key))?;
    fields
        .report_missing("transactional")
        .help(format!("`{key}` only applies to transactions; add `transactional = true`"));
    None
}

/// Reads `rate = "200/s"`, or a duration such as `"5ms"` from `interval_key`.
pub fn read_rate(fields: &mut TableReader<'_>, interval_key: &'static str) -> Option<Duration> {
    let every = fields.duration(interval_key, "The time between two batches");
    let rate = fields.text("rate", "Batches per second, minute or hour, such as `200/s`");
    fields.not_both(interval_key, "rate");
    if let Some(rate) = rate {
        let every = parse_rate(&rate);
        if every.is_none() {
            let message = format!("`{}` is not a rate", rate.value);
            let report = fields.cx.error("E0111", &rate.span, message);
            report.help("write the number of batches per `s`, `m` or `h`, as in `200/s`");
        }
        return every;
    }
    Some(every.map_or(INTERVAL, |every| every.value))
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
    let description = "Which replicas must have a batch before it is acknowledged";
    let Some(value) = fields.value("acks", description, schema) else {
        return Some(Acks::default());
    };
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
            report.label("invalid value");
            None
        }
    }
}

fn read_consume(
    fields: &mut TableReader<'_>,
    mut properties: ClientProperties,
) -> Option<ConsumerWorkload> {
    let topic = read_topic(fields);
    let words = [("earliest", true), ("latest", false)];
    let description =
        "auto.offset.reset: where to start without a valid committed offset (default: `earliest`)";
    let from_beginning = fields.word("from", description, &words).unwrap_or(true);
    let levels = [("read_uncommitted", false), ("read_committed", true)];
    let read_committed = fields.word("isolation-level", "isolation.level", &levels);
    let output = fields.table(
        "output",
        "A producer that writes one record for each record consumed",
        |fields| read_with(PRODUCER, fields, read_producer),
    );
    let cx = fields.cx;
    let schema = || json!({ "type": "integer", "minimum": 0 });
    let partitions = fields.list("partitions", "Consume only these partitions", schema, |value| {
        let partition = int32(value, "each entry of `partitions`", cx)?;
        Some((partition, value.span()))
    });
    let group = fields.text("group-id", "group.id: the consumer group to join");

    properties.read(CONSUMER_PROPERTIES, fields);
    let members = fields.number(
        "members",
        "The number of identical group members: ID-1, ID-2, …",
        limits::MEMBERS,
    );
    let is_static = fields.flag(
        "static",
        "Use static membership (group.instance.id), so that a restart causes no rebalance",
    );
    let instance_id =
        fields.text("instance-id", "group.instance.id, if it is not the client's name");
    fields.not_both("instance-id", "static");
    let protocol = read_protocol(fields);
    let processing_time = fields.duration(
        "processing-time",
        "The time that the application takes to process one record (default: 0s)",
    );
    let rack = fields
        .text("rack", "client.rack: fetch from a follower in this rack, if the brokers select one");
    let partitions: Vec<_> = partitions.into_iter().collect::<Option<_>>()?;
    for (partition, span) in &partitions {
        mention_partition(topic.as_ref(), *partition, span, fields);
    }
    let is_limited = fields.has("partitions");
    let consume = ConsumerWorkload {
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

        processing_time: processing_time.map(|span| span.value),

        rack: rack.map(|rack| rack.value),
        properties,
    };
    client_checks::check_consumer(&consume, fields);
    Some(consume)
}

fn read_protocol(fields: &mut TableReader<'_>) -> Option<GroupProtocol> {
    let description = "group.protocol: `classic`, or `consumer` (KIP-848) on Kafka 4.0 and later";
    let is_new = fields
        .word("protocol", description, &[("classic", false), ("consumer", true)])
        .unwrap_or(false);
    let description =
        "partition.assignment.strategy, or group.remote.assignor with the consumer protocol";
    let assignor = fields.word(
        "assignor",
        description,
        &["range", "cooperative-sticky", "uniform"].map(|name| (name, name)),
    );
    if is_new {
        return Some(GroupProtocol::Consumer { assignor: assignor.map(str::to_owned) });
    }
    if let Some(foreign @ "uniform") = assignor {
        client_checks::report_assignor("classic", foreign, fields);
    }
    (assignor == Some("cooperative-sticky")).then_some(GroupProtocol::Cooperative)
}

impl ProducerWorkload {
    /// A producer with the default load and these settings.
    ///
    /// # Errors
    /// A setting is not simulated, or its value is invalid.
    pub fn with_properties(topic: &str, lines: &ClientProperties) -> Result<Self, Vec<Diagnostic>> {
        read_properties(PRODUCER, topic, lines, read_produce)
    }
}

impl ConsumerWorkload {
    /// A consumer with these settings.
    ///
    /// # Errors
    /// A setting is not simulated, or its value is invalid.
    pub fn with_properties(topic: &str, lines: &ClientProperties) -> Result<Self, Vec<Diagnostic>> {
        read_properties(CONSUMER, topic, lines, read_consume)
    }
}

fn read_properties<T>(
    properties: &PropertyNames,
    topic: &str,
    lines: &ClientProperties,
    read: fn(&mut TableReader<'_>, ClientProperties) -> Option<T>,
) -> Result<T, Vec<Diagnostic>> {
    fn table<'a>(entries: impl Iterator<Item = (&'a str, DeValue<'a>)>) -> DeTable<'a> {
        let entry = |(key, value): (&'a str, _)| {
            (Spanned::new(NOWHERE, key.into()), Spanned::new(NOWHERE, value))
        };
        entries.map(entry).collect()
    }
    let config = table(lines.iter().map(|(key, text)| (key, DeValue::String(text.into()))));
    let entries = [("topic", DeValue::String(topic.into())), ("config", DeValue::Table(config))];
    let workload = table(entries.into_iter());
    let cx = FileContext::new("", "");
    let mut fields = TableReader::new(&cx, &workload, NOWHERE, "this client");
    let mut found = None;
    let subject = || "the client settings".to_owned();
    cx.about(subject, || found = read_with(properties, &mut fields, read));
    // A workload has no way to pass approximations on to the report, so ignored properties are
    // errors here.
    for ignored in cx.to_source().approximations {
        cx.error("E0101", &NOWHERE, ignored.value.to_string()).help("remove these properties");
    }
    cx.finish(found)
}
