//! The keys of the `[[clients]]` table. Also reads clients from Kafka client properties.

use cluster::diagnostic::Diagnostic;
use kafka_client::{GroupProtocol, TransactionConfig};
use machine::Duration;
use report::diagnostic_code::ScenarioCode::{
    InvalidRate, InvalidValue, NoWorkload, TwoWorkloads, UnknownKey, WrongType,
};
use serde_json::{Value as Json, json};
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::clients::config_reader::{CONSUMER, PRODUCER, PropertyNames, read_with};
use crate::clients::properties::ClientProperties;
use crate::clients::{checks, java};
use crate::cluster::topic;
use crate::expression::selector::{self};
use crate::syntax::file_context::{FileContext, NOWHERE};
use crate::syntax::keys::Keys;
use crate::syntax::limits;
use crate::syntax::table_reader::{TableReader, describe, int32};
use crate::syntax::table_writer::{Table, Value};

use crate::clients::checks::{check_addresses, check_path};
use crate::clients::client::{
    Acks, CONSUMER_PROPERTIES, ClientEntry, ClientWorkload, ConsumerWorkload, GIVES_UP, INTERVAL,
    KnownServers, PRODUCER_PROPERTIES, ProducerWorkload, RECORD_BYTES, SESSION_TIMEOUT,
    TRANSACTIONS, WORKLOADS, ZNODE_BYTES, ZNODE_INTERVAL_MIN, workload_names,
};

/// The schema of a client: one alternative per workload.
pub fn schema() -> Json {
    let alternatives = workload_names().map(|work| describe(&format!("{work} = {{}}"), read));
    json!({ "anyOf": Vec::from_iter(alternatives) })
}

pub fn read(fields: &mut TableReader<'_>) -> Option<ClientEntry> {
    let id = fields.required_text("id", "The name of the client and of its node");
    let start = fields.duration("start", "The time at which the client starts (default: 0s)");

    let written: Vec<_> = WORKLOADS.into_iter().filter(|(work, _)| fields.has(work)).collect();
    let [(work, description)] = written[..] else {
        if let [(first, _), (second, _), ..] = written[..] {
            let message = "a client can only have one workload";
            let report = fields.cx.error(TwoWorkloads, &fields.key_span(second), message);
            let report =
                report.label("second workload").also(&fields.key_span(first), "first workload");
            report.help("declare a separate `[[clients]]` entry for each workload");
        } else {
            let works = workload_names().map(|work| format!("`{work}`")).collect::<Vec<_>>();
            let report = fields.cx.error(NoWorkload, &fields.span, "this client has no workload");
            report.label("missing workload").help(format!("add one of {}", works.join(", ")));
        }
        fields.ignore_others();
        return None;
    };

    fields.require(work, "");
    let workload = fields.table(work, description, |fields| read_workload(work, fields));
    fields.name = format!("this `{work}` client");

    let (servers, timeout) = if matches!(work, "produce" | "consume") {
        let addresses = read_bootstrap(fields);
        (addresses.map_or(KnownServers::All, KnownServers::BootstrapServers), None)
    } else if work == "java" {
        (KnownServers::All, None)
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
        "java" => return java::read(fields).map(ClientWorkload::Java),
        _ => {}
    }
    let valid_path = read_path(fields);
    // The other keys are checked even if the path is invalid.
    let path = valid_path.clone().unwrap_or_default();
    let every = INTERVAL;
    let mut workload = match work {
        "write" => ClientWorkload::Write { path, every, bytes: ZNODE_BYTES, checked: false },
        "read" => ClientWorkload::Read { path, every, sync: false },
        "lock" => ClientWorkload::Lock { path, queued: false, gives_up: Default::default() },
        "watch" => ClientWorkload::Watch { path, children: false },
        "sequence" => ClientWorkload::Sequence { path, every },
        _ => ClientWorkload::Multi { path, every },
    };
    Keys::read(znode_keys, &mut workload, fields);
    valid_path.and(Some(workload))
}

/// The keys of the ZooKeeper workloads, except `path`.
fn znode_keys(workload: &mut ClientWorkload, keys: &mut Keys<'_, '_>) {
    match workload {
        ClientWorkload::Write { every, bytes, checked, .. } => {
            interval_key(every, keys);
            keys.key(
                "checked",
                "Make each write conditional on the last known version (compare and set)",
            )
            .flag(checked);
            keys.key(
                "bytes",
                "The size of the data in bytes (default: 32). A znode holds less than 1 MiB",
            )
            .number_or(bytes, ZNODE_BYTES, limits::BYTES);
        }
        ClientWorkload::Read { every, sync, .. } => {
            interval_key(every, keys);
            keys.key("sync", "Call sync before every read").flag(sync);
        }
        ClientWorkload::Lock { queued, gives_up, .. } => {
            keys.key(
                "queued",
                "Queue for the lock with sequential znodes instead of racing to create one znode",
            )
            .flag(queued);
            keys.key(
                "gives-up",
                "When a holder that has lost its connection gives up the lock (default: \
                 `before-expiry`)",
            )
            .word_or(gives_up, Default::default(), &GIVES_UP);
        }
        ClientWorkload::Watch { children, .. } => {
            keys.key("children", "Also watch the znode's children").flag(children);
        }
        ClientWorkload::Sequence { every, .. } | ClientWorkload::Multi { every, .. } => {
            interval_key(every, keys)
        }
        ClientWorkload::Produce(_) | ClientWorkload::Consume(_) | ClientWorkload::Java(_) => {}
    }
}

fn interval_key(every: &mut Duration, keys: &mut Keys<'_, '_>) {
    keys.key("every", "The interval between operations (default: 100ms)")
        .duration_or(every, INTERVAL);
    *every = ZNODE_INTERVAL_MIN.max(*every);
}

/// The mention of a producer that does not set `acks`. No name contains a space.
pub(crate) const DEFAULT_ACKS: &str = "default acks";

/// The keys that a consumer's `output` lacks, besides the rate.
fn load_keys(produce: &mut ProducerWorkload, keys: &mut Keys<'_, '_>) {
    keys.key("records", "The number of records per batch (default: 1)").number_or(
        &mut produce.records,
        1,
        limits::BATCH_RECORDS,
    );
    keys.key("batches", "Stop after sending this many batches")
        .number(&mut produce.batches, limits::POSITIVE);
}

fn record_keys(produce: &mut ProducerWorkload, keys: &mut Keys<'_, '_>) {
    keys.key("bytes", "The size of a record value in bytes (default: 100)").number_or(
        &mut produce.bytes,
        RECORD_BYTES,
        limits::BYTES,
    );
    keys.key("partition", "Produce only to this partition")
        .number(&mut produce.partition, limits::PARTITION_NUMBER);
    keys.key("keys", "The number of distinct record keys").number(&mut produce.keys, limits::KEYS);
    keys.key("tombstone-every", "Make every nth record a tombstone")
        .number(&mut produce.tombstone_every, limits::KEYS);
}

fn transaction_keys(config: &mut TransactionConfig, keys: &mut Keys<'_, '_>) {
    keys.key("transaction-timeout", "transaction.timeout.ms (default: 60s)")
        .duration_or(&mut config.timeout, TRANSACTIONS.timeout);
    keys.key("commit-after", "How long each transaction stays open (default: 100ms)")
        .duration_or(&mut config.duration, TRANSACTIONS.duration);
    keys.key("abort-every", "Abort every nth transaction")
        .number(&mut config.abort_every, limits::POSITIVE);
    keys.key(
        "transaction-version",
        "The transaction protocol version. Kafka 4 uses version 2 (KIP-890); set 1 for an older \
         client",
    )
    .number(&mut config.version, limits::TRANSACTION_VERSION);
}

fn subscription_keys(consume: &mut ConsumerWorkload, keys: &mut Keys<'_, '_>) {
    keys.key(
        "from",
        "auto.offset.reset: where to start without a valid committed offset (default: `earliest`)",
    )
    .word_or(&mut consume.from_beginning, true, &[("earliest", true), ("latest", false)]);
    keys.key("isolation-level", "isolation.level").word_or(
        &mut consume.read_committed,
        false,
        &[("read_uncommitted", false), ("read_committed", true)],
    );
    keys.key("partitions", "Consume only these partitions").custom(
        &mut consume.partitions,
        |fields, key, about| read_partitions(&consume.topic, fields, key, about),
        |partitions| Value::list(partitions.iter().copied()),
    );
    keys.key("group-id", "group.id: the consumer group to join").text(&mut consume.group);
    keys.key("members", "The number of identical group members: ID-1, ID-2, …")
        .number(&mut consume.members, limits::MEMBERS);
}

fn processing_keys(consume: &mut ConsumerWorkload, keys: &mut Keys<'_, '_>) {
    keys.key(
        "processing-time",
        "The time that the application takes to process one record (default: 0s)",
    )
    .duration(&mut consume.processing_time);
    keys.key("rack", "client.rack: fetch from a follower in this rack, if the brokers select one")
        .text(&mut consume.rack);
    keys.key("output", "A producer that writes one record for each record consumed").table(
        &mut consume.output,
        |fields| read_with(PRODUCER, fields, read_producer).map(Box::new),
        |output| write_producer(output),
    );
}

/// Checks a client that was not read from a file.
pub fn check(client: &ClientEntry, fields: &TableReader<'_>) {
    let producer = match &client.work {
        ClientWorkload::Produce(produce) => {
            Keys::check(load_keys, produce, fields);
            Some(produce)
        }
        ClientWorkload::Consume(consume) => {
            Keys::check(subscription_keys, consume, fields);
            Keys::check(processing_keys, consume, fields);
            consume.output.as_deref()
        }
        workload => {
            Keys::check(znode_keys, workload, fields);
            None
        }
    };
    if let Some(producer) = producer {
        Keys::check(record_keys, producer, fields);
        if let Some(transactions) = &producer.transactions {
            Keys::check(transaction_keys, transactions, fields);
        }
    }
    checks::check(client, fields);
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
        let report = fields.cx.error(WrongType, &fields.value_span("topic"), message);
        report.help("declare one client for each topic, each with its own consumer group");
        return None;
    }
    let topic = fields.required_text("topic", "The topic name")?;
    topic::check_name(&topic, fields.cx);
    fields.cx.mention(&topic, &topic.span);
    Some(topic.value)
}

fn read_partitions(
    topic: &str,
    fields: &mut TableReader<'_>,
    key: &'static str,
    about: &str,
) -> Option<Vec<i32>> {
    let cx = fields.cx;
    let partitions = fields.list(
        key,
        about,
        || json!({ "type": "integer", "minimum": 0 }),
        |value| {
            let partition = int32(value, "each entry of `partitions`", cx)?;
            cx.mention(&format!("{topic}-{partition}"), &value.span());
            Some(partition)
        },
    );
    if fields.has(key) { partitions.into_iter().collect() } else { None }
}

fn read_produce(
    fields: &mut TableReader<'_>,
    properties: ClientProperties,
) -> Option<ProducerWorkload> {
    let producer = read_producer(fields, properties);
    let every = read_rate(fields, "every");
    let mut load = ProducerWorkload::default();
    Keys::read(load_keys, &mut load, fields);
    let ProducerWorkload { records, batches, .. } = load;
    let produce = ProducerWorkload { every: every?, records, batches, ..producer? };
    checks::check_load(&produce, fields);
    Some(produce)
}

/// Reads a producer's settings, except those that define its load.
fn read_producer(
    fields: &mut TableReader<'_>,
    properties: ClientProperties,
) -> Option<ProducerWorkload> {
    let topic = read_topic(fields);
    let mut produce = ProducerWorkload { records: 1, properties, ..Default::default() };
    Keys::read(record_keys, &mut produce, fields);
    let acks = read_acks(fields);
    let is_idempotent =
        fields.flag("idempotent", "enable.idempotence: retries cause no duplicates or reordering");
    produce.transactions = read_transactions(fields);
    // Without the key and without transactions, the default depends on the Kafka version.
    if fields.has("idempotent") {
        produce.idempotent = Some(is_idempotent);
    } else if produce.transactions.is_some() {
        produce.idempotent = Some(true);
    }
    // An idempotent producer defaults to acks=all in every version.
    if !fields.has("acks") && produce.idempotent != Some(true) {
        fields.cx.mention(DEFAULT_ACKS, &fields.key_span("topic"));
    }
    produce.properties.read(PRODUCER_PROPERTIES, fields);
    produce.topic = topic?;
    produce.acks = acks?;
    if let Some(partition) = produce.partition {
        fields.cx.mention(&format!("{}-{partition}", produce.topic), &fields.key_span("partition"));
    }
    checks::check_producer(&produce, fields);
    Some(produce)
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
    let mut config = TransactionConfig { id: id.map(|id| id.value), ..TRANSACTIONS };
    Keys::read(transaction_keys, &mut config, fields);
    if is_transactional || config.id.is_some() {
        return Some(config);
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
            let report = fields.cx.error(InvalidRate, &rate.span, message);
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
    let description = "Which replicas must have a batch before it is acknowledged";
    let value =
        fields.value("acks", description, || json!({ "enum": ["all", "1", "0", "-1", 0, 1, -1] }));
    let Some(value) = value else {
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
            let report =
                fields.cx.error(InvalidValue, &value.span(), "`acks` must be \"all\", 1 or 0");
            report.label("invalid value");
            None
        }
    }
}

fn read_consume(
    fields: &mut TableReader<'_>,
    properties: ClientProperties,
) -> Option<ConsumerWorkload> {
    let topic = read_topic(fields);
    let mut consume = ConsumerWorkload {
        topic: topic.clone().unwrap_or_default(),
        properties,
        ..Default::default()
    };
    Keys::read(subscription_keys, &mut consume, fields);

    let is_static = fields.flag(
        "static",
        "Use static membership (group.instance.id), so that a restart causes no rebalance",
    );
    let instance_id =
        fields.text("instance-id", "group.instance.id, if it is not the client's name");
    fields.not_both("instance-id", "static");
    consume.is_static = is_static || instance_id.is_some();
    consume.instance_id = instance_id.map(|id| id.value);

    consume.protocol = read_protocol(fields);
    consume.properties.read(CONSUMER_PROPERTIES, fields);
    Keys::read(processing_keys, &mut consume, fields);

    consume.topic = topic?;
    checks::check_consumer(&consume, fields);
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
    match assignor? {
        "cooperative-sticky" => Some(GroupProtocol::Cooperative),
        "uniform" => {
            checks::report_assignor("classic", "uniform", fields);
            None
        }
        _ => None,
    }
}

impl ProducerWorkload {
    /// A producer with the default load and these settings.
    ///
    /// # Errors
    /// A setting is not simulated, or its value is invalid.
    pub fn with_properties(topic: &str, lines: &ClientProperties) -> Result<Self, Vec<Diagnostic>> {
        read_properties(PRODUCER, topic, lines, read_produce)
    }

    /// The Java client's names of the properties that the model simulates.
    pub fn property_names() -> impl Iterator<Item = &'static str> {
        PRODUCER.keys().map(|(name, _)| name)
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

    /// The Java client's names of the properties that the model simulates.
    pub fn property_names() -> impl Iterator<Item = &'static str> {
        CONSUMER.keys().map(|(name, _)| name)
    }
}

fn read_properties<T>(
    properties: &PropertyNames,
    topic: &str,
    lines: &ClientProperties,
    read: fn(&mut TableReader<'_>, ClientProperties) -> Option<T>,
) -> Result<T, Vec<Diagnostic>> {
    fn table<'a>(entries: impl Iterator<Item = (&'a str, DeValue<'a>)>) -> DeTable<'a> {
        entries
            .map(|(key, value)| (Spanned::new(NOWHERE, key.into()), Spanned::new(NOWHERE, value)))
            .collect()
    }

    let config = table(lines.iter().map(|(key, text)| (key, DeValue::String(text.into()))));
    let entries = [("topic", DeValue::String(topic.into())), ("config", DeValue::Table(config))];
    let workload = table(entries.into_iter());

    let cx = FileContext::new("", "");
    let mut fields = TableReader::new(&cx, &workload, NOWHERE, "this client");
    let mut found = None;
    cx.about(
        || "the client settings".to_owned(),
        || found = read_with(properties, &mut fields, read),
    );

    // A workload has no way to pass approximations on to the report, so ignored properties are
    // errors here.
    for ignored in cx.to_source().approximations {
        cx.error(UnknownKey, &NOWHERE, ignored.value.to_string()).help("remove these properties");
    }
    cx.finish(found)
}

pub fn write(client: &ClientEntry) -> Table {
    assert!(client.member_of.is_none(), "groups are saved as they were declared");
    let mut table = Table::from_iter([("id", &client.id.value)]);
    table.set(client.work.keyword(), write_workload(&client.work));
    table.unless_default("start", client.start.unwrap_or_default(), Duration::ZERO);
    table.unless_default("session-timeout", client.session_timeout, SESSION_TIMEOUT);
    match &client.servers {
        KnownServers::All => {}
        KnownServers::ConnectString(connect) => table.set("connect", connect),
        KnownServers::Selected(servers) => table.set("servers", Value::text(servers)),
        KnownServers::BootstrapServers(addresses) => {
            table.set("bootstrap", Value::texts(addresses));
        }
    }
    table
}

fn write_workload(work: &ClientWorkload) -> Table {
    let mut table = Table::default();
    match work {
        ClientWorkload::Produce(produce) => return write_producer(produce),
        ClientWorkload::Consume(consume) => return write_consumer(consume),
        ClientWorkload::Java(program) => return java::write(program),
        ClientWorkload::Write { path, .. }
        | ClientWorkload::Read { path, .. }
        | ClientWorkload::Lock { path, .. }
        | ClientWorkload::Watch { path, .. }
        | ClientWorkload::Sequence { path, .. }
        | ClientWorkload::Multi { path, .. } => table.set("path", path),
    }
    Keys::write(znode_keys, work, &mut table);
    table
}

fn write_producer(produce: &ProducerWorkload) -> Table {
    let mut table = Table::from_iter([("topic", &produce.topic)]);
    // A consumer's `output` producer has no interval.
    if ![Duration::ZERO, INTERVAL].contains(&produce.every) {
        if let Some(rate) = crate::syntax::time::format_rate(produce.every) {
            table.set("rate", Value::text(rate));
        } else {
            table.set("every", produce.every);
        }
    }
    Keys::write(load_keys, produce, &mut table);
    Keys::write(record_keys, produce, &mut table);

    match produce.acks {
        // acks=all is the default, but is always written because it determines which records the
        // run may lose.
        Acks::All => table.set("acks", "all"),
        Acks::Leader => table.set("acks", 1),
        Acks::None => table.set("acks", 0),
    }

    match &produce.transactions {
        None => table.optional("idempotent", produce.idempotent),
        Some(transactions) => {
            table.flag("transactional", transactions.id.is_none());
            table.optional("transactional-id", transactions.id.as_ref());
            Keys::write(transaction_keys, transactions, &mut table);
        }
    }
    produce.properties.write(PRODUCER_PROPERTIES, &mut table);
    table
}

fn write_consumer(consume: &ConsumerWorkload) -> Table {
    let mut table = Table::from_iter([("topic", &consume.topic)]);
    Keys::write(subscription_keys, consume, &mut table);
    table.flag("static", consume.is_static && consume.instance_id.is_none());
    table.optional("instance-id", consume.instance_id.as_ref());
    match &consume.protocol {
        None | Some(GroupProtocol::Eager) => {}
        Some(GroupProtocol::Cooperative) => table.set("assignor", "cooperative-sticky"),
        Some(GroupProtocol::Consumer { assignor }) => {
            table.set("protocol", "consumer");
            table.optional("assignor", assignor.as_ref());
        }
    }
    consume.properties.write(CONSUMER_PROPERTIES, &mut table);
    Keys::write(processing_keys, consume, &mut table);
    table
}
