//! Reports clients that would fail to start or are not simulated. The parser calls the individual
//! checks as it reads each table; [`check`] runs all of them on a client that was built in code.

use kafka_client::GroupProtocol;
use kafka_wire::release::KafkaRelease;
use machine::Duration;
use report::diagnostic_code::ScenarioCode::{
    ConflictingValues, EmptyList, InvalidAddress, InvalidClient, InvalidName, InvalidZnodePath,
    OutOfRange, UnknownKey,
};

use crate::clients::client::{
    self, ClientEntry, ClientWorkload, ConsumerWorkload, DEFAULT_HEARTBEAT_INTERVAL, KnownServers,
    ProducerWorkload, SESSION_TIMEOUT, idempotence_blocker,
};
use crate::clients::config_reader::{CONSUMER, PRODUCER};
use crate::cluster::topic;
use crate::syntax::file_context::{FileContext, Located};
use crate::syntax::limits;
use crate::syntax::table_reader::TableReader;

/// The default of `batch.size`.
const DEFAULT_BATCH_BYTES: u32 = 16_384;

/// Checks a client that was not read from a file.
pub fn check(client: &ClientEntry, fields: &TableReader<'_>) {
    let is_kafka = client.work.topic().is_some();
    fields.reject_key("session-timeout", is_kafka && client.session_timeout != SESSION_TIMEOUT);
    match &client.servers {
        KnownServers::All => {}
        KnownServers::ConnectString(_) => fields.reject_key("connect", is_kafka),
        KnownServers::Selected(_) => fields.reject_key("servers", is_kafka),
        KnownServers::BootstrapServers(addresses) => {
            fields.reject_key("bootstrap", !is_kafka);
            check_bootstrap(addresses, fields);
        }
    }

    for name in client.work.topic().into_iter().chain(client.work.written_topics()) {
        topic::check_name(&fields.locate("topic", name.to_owned()), fields.cx);
    }

    match &client.work {
        ClientWorkload::Produce(produce) => {
            check_load(produce, fields);
            check_producer(produce, fields);
        }
        ClientWorkload::Consume(consume) => {
            check_consumer(consume, fields);
            if let Some(output) = &consume.output {
                check_producer(output, fields);
            }
        }
        ClientWorkload::Java(_) => {}
        ClientWorkload::Write { path, .. }
        | ClientWorkload::Read { path, .. }
        | ClientWorkload::Lock { path, .. }
        | ClientWorkload::Watch { path, .. }
        | ClientWorkload::Sequence { path, .. }
        | ClientWorkload::Multi { path, .. } => {
            check_path(&fields.locate("path", path.clone()), fields.cx);
        }
    }
}

/// Checks a producer's load settings, which a consumer's `output` does not have.
pub fn check_load(produce: &ProducerWorkload, fields: &TableReader<'_>) {
    let total = u64::from(produce.records).saturating_mul(produce.bytes as u64);
    if total > limits::BATCH_BYTES_MAX {
        let message = format!(
            "{} records of {} bytes do not fit in a producer's buffer",
            produce.records, produce.bytes
        );
        let help = format!("keep `records` × `bytes` within {} MiB", limits::BATCH_BYTES_MAX >> 20);
        fields.cx.error(OutOfRange, &fields.value_span("records"), message).help(help);
    }
    if produce.every == Duration::ZERO {
        let message = "`every` must be greater than zero";
        fields.cx.error(OutOfRange, &fields.text_span("every"), message);
    }
    if produce.properties.has(&client::MAX_BLOCK) && produce.transactions.is_some() {
        let message = "max.block.ms is not simulated for transactions";
        let report = fields.cx.error(ConflictingValues, &fields.key_span("max-block"), message);
        report.help("remove `max-block`; the simulated application retries a call that times out");
    }
}

pub fn check_producer(produce: &ProducerWorkload, fields: &TableReader<'_>) {
    let cx = fields.cx;
    PRODUCER.check(&produce.properties, fields);
    if produce.tombstone_every.is_some() && produce.keys.is_none() && !fields.has("keys") {
        fields
            .report_missing("keys")
            .help("tombstones need keyed records; add a key count, such as `keys = 10`");
    }

    if let Some(transactions) = &produce.transactions {
        if produce.idempotent != Some(true) {
            let message = "a transactional producer must be idempotent";
            cx.error(InvalidClient, &fields.key_span("idempotent"), message)
                .help("remove `idempotent`");
        }
        if transactions.id.as_ref().is_some_and(|id| !(1..=255).contains(&id.len())) {
            let span = fields.text_span("transactional-id");
            cx.error(InvalidName, &span, "a transactional id must be 1 to 255 bytes long");
        }
        fields.check_interval("transaction-timeout", transactions.timeout);
        fields.check_interval("commit-after", transactions.duration);
    }
    check_delivery(produce, fields);

    let needs_idempotence = produce.idempotent == Some(true) || produce.transactions.is_some();
    if needs_idempotence && let Some((key, help)) = idempotence_blocker(produce) {
        let producer = if produce.transactions.is_some() {
            "a transactional producer, because transactions require idempotence"
        } else {
            "an idempotent producer"
        };
        let message = format!("this value of `{key}` is not valid for {producer}");
        let report = cx.error(InvalidClient, &fields.key_span(key), message);
        report.label("the producer would not start").help(help);
    }

    let batch_size = produce.properties.number(&client::BATCH_SIZE).unwrap_or(DEFAULT_BATCH_BYTES);
    let batch = u64::from(produce.bytes.max(batch_size));
    if produce.properties.number(&client::BUFFER_MEMORY).is_some_and(|buffer: u64| buffer < batch) {
        let span = fields.value_span("buffer-memory");
        cx.error(InvalidClient, &span, "`buffer-memory` is too small for one batch")
            .label("every `send` would fail")
            .help("set `buffer-memory` to at least the larger of `batch-size` and `bytes`");
    }
}

/// Like Kafka's producer, requires `delivery.timeout.ms` ≥ `linger.ms` + `request.timeout.ms`.
fn check_delivery(produce: &ProducerWorkload, fields: &TableReader<'_>) {
    let config = produce.config(KafkaRelease::LAST_WITH_ZOOKEEPER);
    let least = config.linger.as_micros().saturating_add(config.request_timeout.as_micros());
    if config.delivery_timeout.as_micros() < least {
        let message = format!(
            "`delivery-timeout` ({}) is less than `linger` + `request-timeout` ({})",
            config.delivery_timeout,
            Duration::from_micros(least)
        );
        let keys = ["delivery-timeout", "request-timeout", "linger"];
        let key = keys.into_iter().find(|key| fields.has(key)).unwrap_or_default();
        let report = fields.cx.error(InvalidClient, &fields.value_span(key), message);
        report
            .label("the producer would not start")
            .help("raise `delivery-timeout`, or lower `request-timeout` or `linger`");
    }
}

pub fn check_consumer(consume: &ConsumerWorkload, fields: &TableReader<'_>) {
    let cx = fields.cx;
    CONSUMER.check(&consume.properties, fields);
    if let Some(output) = &consume.output {
        let has_load = output.every > Duration::ZERO
            || output.records != 1
            || output.batches.is_some()
            || output.properties.has(&client::MAX_BLOCK);
        if has_load {
            let message = "an `output` cannot set its own load, because it writes one \
                         record per record consumed";
            let report = fields.cx.error(UnknownKey, &fields.value_span("output"), message);
            report.help("remove `rate`, `every`, `records`, `batches` and `max-block`");
        }
    }

    let has_transactions =
        consume.output.as_ref().is_some_and(|output| output.transactions.is_some());
    let commit_interval = ("commit-interval", consume.properties.has(&client::COMMIT_INTERVAL));
    fields.not_both_set(("output", has_transactions), commit_interval);

    let has_group = consume.group.is_some() || fields.has("group-id");
    fields.not_both_set(("group-id", has_group), ("partitions", consume.partitions.is_some()));
    let of_groups = [
        ("members", consume.members.is_some()),
        ("static", consume.is_static && consume.instance_id.is_none()),
        ("instance-id", consume.instance_id.is_some()),
        commit_interval,
        ("output", consume.output.is_some()),
        ("protocol", matches!(consume.protocol, Some(GroupProtocol::Consumer { .. }))),
        ("assignor", consume.protocol.is_some()),
        ("heartbeat-interval", consume.properties.has(&client::HEARTBEAT_INTERVAL)),
        ("max-poll-interval", consume.properties.has(&client::MAX_POLL_INTERVAL)),
    ];
    if !has_group
        && let Some((key, _)) = of_groups.iter().find(|(key, is_set)| *is_set || fields.has(key))
    {
        fields.report_missing("group-id").help(format!(
            "`{key}` only applies to a consumer group; add one, such as `group-id = \"billing\"`"
        ));
    }
    if consume.group.as_ref().is_some_and(|group| !(1..=255).contains(&group.len())) {
        cx.error(
            InvalidName,
            &fields.text_span("group-id"),
            "a group id must be 1 to 255 bytes long",
        );
    }

    let heartbeat =
        consume.properties.time(&client::HEARTBEAT_INTERVAL).unwrap_or(DEFAULT_HEARTBEAT_INTERVAL);
    if let Some(timeout) = consume.properties.time(&client::GROUP_SESSION_TIMEOUT)
        && timeout <= heartbeat
    {
        let message =
            format!("`session-timeout` must be greater than the heartbeat interval ({heartbeat})");
        cx.error(OutOfRange, &fields.text_span("session-timeout"), message);
    }

    if let Some(partitions) = &consume.partitions {
        fields.check_range("partitions", partitions.iter().min().copied(), 0..=u64::MAX);
        if partitions.is_empty() {
            let span = fields.value_span("partitions");
            cx.error(EmptyList, &span, "`partitions` cannot be empty")
                .help("remove `partitions` to consume all partitions");
        }
    }

    if let Some(GroupProtocol::Consumer { assignor }) = &consume.protocol {
        check_consumer_protocol(consume, assignor.as_deref(), fields);
    }
}

/// Like Kafka's consumer, rejects classic protocol settings if the `consumer` group protocol is
/// used (`ConsumerConfig`).
fn check_consumer_protocol(
    consume: &ConsumerWorkload,
    assignor: Option<&str>,
    fields: &TableReader<'_>,
) {
    if let Some(foreign) = assignor.filter(|name| !["range", "uniform"].contains(name)) {
        report_assignor("consumer", foreign, fields);
    }
    for (key, property) in [
        ("session-timeout", &client::GROUP_SESSION_TIMEOUT),
        ("heartbeat-interval", &client::HEARTBEAT_INTERVAL),
    ] {
        if consume.properties.time(property).is_some() {
            let setting = property.name;
            let message =
                format!("with the consumer protocol, {setting} is controlled by the brokers");
            fields
                .cx
                .error(InvalidClient, &fields.key_span(key), message)
                .label("the consumer would not start")
                .help(format!(
                    "remove `{key}`, and set `group.consumer.{setting}` in `kafka-config`"
                ));
        }
    }
}

pub fn report_assignor(protocol: &str, assignor: &str, fields: &TableReader<'_>) {
    let message = format!("the {protocol} protocol has no assignor `{assignor}`");
    let report = fields.cx.error(InvalidClient, &fields.value_span("assignor"), message);
    report.label("the consumer would not start").help(
        "use `range` or `cooperative-sticky` with the classic protocol, and `uniform` or `range` \
         with the consumer protocol",
    );
}

/// Checks a znode path. Returns `None` if an error was reported.
pub fn check_path(path: &Located<String>, cx: &FileContext) -> Option<()> {
    let parts = path.strip_prefix('/').map(|rest| rest.split('/'));
    let is_good = parts.is_some_and(|mut parts| parts.all(|part| !matches!(part, "" | "." | "..")));
    if !is_good || path.chars().any(char::is_control) {
        let message = format!("invalid znode path `{}`", path.value);
        let report = cx.error(InvalidZnodePath, &path.span, message);
        report.help(
            "a path must start with `/`, must not end with `/`, and must not contain an empty, \
             `.` or `..` segment",
        );
        return None;
    }
    Some(())
}

/// Checks a `bootstrap` list that was built in code.
pub fn check_bootstrap(addresses: &[String], fields: &TableReader<'_>) {
    let addresses = addresses.iter().map(|address| fields.locate("bootstrap", address.clone()));
    check_addresses(&addresses.collect::<Vec<_>>(), fields);
}

pub fn check_addresses(addresses: &[Located<String>], fields: &TableReader<'_>) {
    if addresses.is_empty() {
        let span = fields.value_span("bootstrap");
        fields.cx.error(EmptyList, &span, "`bootstrap` cannot be empty").help(
            "add an address such as `kafka-1:9092`, or remove `bootstrap` to use all brokers",
        );
    }
    for address in addresses {
        if !is_address(address) {
            let message = format!("`{}` is not an address", address.value);
            let report = fields.cx.error(InvalidAddress, &address.span, message);
            report.help("write `host:port`, as in `kafka-1:9092`");
        }
    }
}

fn is_address(text: &str) -> bool {
    let Some((host, port)) = text.rsplit_once(':') else { return false };
    !host.is_empty() && port.parse::<u16>().is_ok_and(|port| port > 0)
}
