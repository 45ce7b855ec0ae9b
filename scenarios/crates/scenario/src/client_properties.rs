//! The `config` of a producer or consumer: settings under Kafka's own names. Each stands for a key
//! of the scenario language, and is read as if that key were written in its place.

use machine::SortedMap;
use serde_json::json;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::file_context::Located;
use crate::table_reader::{TableReader, settings};

/// A setting of Kafka's clients, and the key that has the same meaning.
pub(crate) type Property = (&'static str, &'static str);

pub(crate) const PRODUCER: &[Property] = &[
    ("acks", "acks"),
    ("batch.size", "batch-size"),
    ("buffer.memory", "buffer-memory"),
    ("delivery.timeout.ms", "delivery-timeout"),
    ("enable.idempotence", "idempotent"),
    ("linger.ms", "linger"),
    ("max.block.ms", "max-block"),
    ("max.in.flight.requests.per.connection", "in-flight"),
    ("metadata.max.age.ms", "metadata-max-age"),
    ("request.timeout.ms", "request-timeout"),
    ("retries", "retries"),
    ("retry.backoff.ms", "retry-backoff"),
    ("transaction.timeout.ms", "transaction-timeout"),
    ("transactional.id", "transactional-id"),
];

pub(crate) const CONSUMER: &[Property] = &[
    ("auto.commit.interval.ms", "commit-interval"),
    ("auto.offset.reset", "from"),
    ("client.rack", "rack"),
    ("group.id", "group"),
    ("group.instance.id", "instance-id"),
    ("group.protocol", "protocol"),
    ("group.remote.assignor", "assignor"),
    ("heartbeat.interval.ms", "heartbeat-interval"),
    ("isolation.level", "isolation-level"),
    ("max.poll.interval.ms", "max-poll-interval"),
    ("max.poll.records", "max-poll-records"),
    ("metadata.max.age.ms", "metadata-max-age"),
    ("partition.assignment.strategy", "assignor"),
    ("request.timeout.ms", "request-timeout"),
    ("session.timeout.ms", "session-timeout"),
];

/// Ten years, which stand for more: `Long.MAX_VALUE` is a common timeout.
const FOREVER_MS: i64 = 10 * 365 * 86_400_000;

/// Settings of a Kafka client under their own names, as in a `.properties` file.
pub type ClientProperties = SortedMap<String, String>;

/// Reads a table whose `config` may have these properties.
pub(crate) fn read_with<T>(
    properties: &[Property],
    fields: &mut TableReader<'_>,
    read: impl FnOnce(&mut TableReader<'_>) -> Option<T>,
) -> Option<T> {
    let schema = || {
        let value = json!({ "type": ["string", "integer", "boolean", "object"] });
        json!({ "type": "object", "additionalProperties": value })
    };
    let about = "Settings under Kafka's own names";
    let Some(config) = fields.value("config", about, schema) else { return read(fields) };
    let cx = fields.cx;
    let mut translated: Vec<(Located<&str>, Translated)> = Vec::new();
    let mut names = Vec::new();
    for (name, value) in settings(config, "`config`", cx, ["false", "true"], &|_, _| {}) {
        let Some((_, key)) = properties.iter().find(|(known, _)| *known == name) else {
            let message = format!("`{name}` is not a setting that this client simulates");
            let report = cx.error("E0101", &value.span, message).label("unknown or not simulated");
            report.suggest(&name, properties.iter().map(|(known, _)| *known));
            continue;
        };
        if fields.has(key) || translated.iter().any(|(other, _)| other.value == *key) {
            let report = cx.error("E0403", &value.span, format!("`{name}` sets `{key}` again"));
            report.help("keep one of them");
            continue;
        }
        names.push((name.to_string(), value.span.clone()));
        translated
            .push((Located { value: key, span: value.span }, translate(&name, key, &value.value)));
    }
    let mut table: DeTable<'_> = fields.entries().clone();
    table.remove("config");
    for (key, value) in &translated {
        let value = match value {
            Translated::Text(text) => DeValue::String(text.into()),
            Translated::Flag(flag) => DeValue::Boolean(*flag),
            // The TOML crate has no other constructor for integers.
            Translated::Digits(digits) => {
                DeValue::parse(digits).expect("it is an i64").into_inner()
            }
        };
        table.insert(
            Spanned::new(key.span.clone(), key.value.into()),
            Spanned::new(key.span.clone(), value),
        );
    }
    let protocol = table.get("protocol").and_then(|it| it.get_ref().as_str()).unwrap_or("classic");
    let foreign = if protocol == "consumer" {
        "partition.assignment.strategy"
    } else {
        "group.remote.assignor"
    };
    if let Some((_, span)) = names.iter().find(|(name, _)| name == foreign) {
        let message = format!("{foreign} cannot be set with group.protocol={protocol}");
        cx.error("E0114", span, message).label("the consumer would not start");
    }
    fields.ignore_others();
    TableReader::new(cx, &table, fields.span.clone(), &fields.name).read_all(read)
}

/// A value of the scenario language.
enum Translated {
    Text(String),
    Flag(bool),
    Digits(String),
}

/// The value of `key` that the text of a property stands for.
fn translate(name: &str, key: &str, text: &str) -> Translated {
    let word = text.trim().to_lowercase();
    let number = word.parse::<i64>().ok();
    Translated::Text(match (key, word.as_str()) {
        ("group" | "instance-id" | "rack" | "transactional-id", _) => text.to_owned(),
        ("from", "earliest") => "beginning".to_owned(),
        ("from", "latest") => "end".to_owned(),
        ("assignor", _) => assignor(&word).to_owned(),
        (_, "true" | "false") => return Translated::Flag(word == "true"),
        _ => match number {
            Some(number) if name.ends_with(".ms") => format!("{}ms", number.min(FOREVER_MS)),
            Some(number) => return Translated::Digits(number.to_string()),
            None => word.replace('-', "_"),
        },
    })
}

/// The first of a list decides, by the name of its Java class or as librdkafka calls it. A name
/// that no client knows is returned instead, so that it is refused.
fn assignor(list: &str) -> &str {
    let known = ["range", "roundrobin", "sticky", "cooperativesticky", "cooperative-sticky"];
    let mut names = list
        .split(',')
        .map(|it| it.trim().trim_start_matches("org.apache.kafka.clients.consumer."));
    let first = names.next().unwrap_or_default();
    let unknown = names.find(|it| !known.contains(&it.trim_end_matches("assignor")));
    match unknown.unwrap_or(first) {
        "rangeassignor" => "range",
        // One eager assignor in the list makes the whole group eager.
        "cooperativestickyassignor" | "cooperative-sticky" if list.contains(',') => "range",
        "cooperativestickyassignor" => "cooperative-sticky",
        other => other,
    }
}
