//! The `config` table of a producer or consumer, which takes Kafka's own property names. Each
//! simulated property is translated to the equivalent key of the scenario language before the
//! client is parsed.

use broker::config::definition::Scope;
use machine::SortedSet;
use report::diagnostic_code::ScenarioCode::{
    ExclusiveKeys, InvalidClient, UnknownKey, UnsupportedVersion, WrongType,
};
use report::not_simulated::NotSimulated;
use serde_json::json;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::clients::client::{CONSUMER_PROPERTIES, PRODUCER_PROPERTIES};
use crate::clients::properties::{ClientProperties, ClientProperty, PLUG_IN_PROPERTIES, WITHHELD};
use crate::cluster::topic::is_other_setting;
use crate::syntax::file_context::{FileContext, Located, Span};
use crate::syntax::limits;
use crate::syntax::table_reader::{TableReader, settings};

/// The property names of producers, or of consumers.
pub(crate) struct PropertyNames {
    simulated: &'static [ClientProperty],
    /// The properties that define the workload and have a field in it, each with its key.
    of_workload: &'static [(&'static str, &'static str)],
    /// Selects the properties that the Java client has.
    scope: Scope,
}

pub(crate) const PRODUCER: &PropertyNames = &PropertyNames {
    simulated: PRODUCER_PROPERTIES,
    of_workload: &[
        ("acks", "acks"),
        ("enable.idempotence", "idempotent"),
        ("transaction.timeout.ms", "transaction-timeout"),
        ("transactional.id", "transactional-id"),
    ],
    scope: Scope::Producer,
};

pub(crate) const CONSUMER: &PropertyNames = &PropertyNames {
    simulated: CONSUMER_PROPERTIES,
    of_workload: &[
        ("auto.offset.reset", "from"),
        ("client.rack", "rack"),
        ("group.id", "group-id"),
        ("group.instance.id", "instance-id"),
        ("group.protocol", "protocol"),
        ("group.remote.assignor", "assignor"),
        ("isolation.level", "isolation-level"),
        ("partition.assignment.strategy", "assignor"),
    ],
    scope: Scope::Consumer,
};

/// librdkafka's names for producer properties, each with the name that the Java client uses.
const PRODUCER_ALIASES: [(&str, &str); 5] = [
    ("max.in.flight", "max.in.flight.requests.per.connection"),
    ("message.send.max.retries", "retries"),
    ("message.timeout.ms", "delivery.timeout.ms"),
    ("queue.buffering.max.ms", "linger.ms"),
    ("request.required.acks", "acks"),
];

impl PropertyNames {
    /// The properties that have a key in the scenario language, each with that key.
    pub fn keys(&self) -> impl Iterator<Item = (&'static str, &'static str)> {
        let simulated = self.simulated.iter().map(|property| (property.name, property.key));
        simulated.chain(self.of_workload.iter().copied())
    }

    /// Returns the key for a property, or for one of its aliases.
    pub fn key_of(&self, name: &str) -> Option<&'static str> {
        let alias = PRODUCER_ALIASES.iter().find(|(alias, _)| *alias == name);
        let name = alias.map_or(name, |(_, java_name)| java_name);
        self.keys().find(|(known, _)| *known == name).map(|(_, key)| key)
    }

    /// Every property that is kept, for the model or the Java client, or to prevent a pass.
    fn all(&self) -> impl Iterator<Item = &'static str> {
        let of_java = self.scope.names().filter(|name| !is_irrelevant(name));
        let is_of_java = |name: &&str| {
            [Scope::Producer, Scope::Consumer].iter().any(|scope| scope.setting(name).is_some())
        };
        let of_librdkafka = WITHHELD.split_whitespace().filter(move |name| !is_of_java(name));
        self.keys().map(|(name, _)| name).chain(of_java).chain(of_librdkafka)
    }

    fn contains(&self, name: &str) -> bool {
        self.all().any(|known| known == name)
    }

    /// Validates a client's properties, which may have been set in code.
    pub fn check(&self, properties: &ClientProperties, fields: &TableReader<'_>) {
        properties.check(self.simulated, fields);
        let TableReader { cx, span, .. } = fields;
        let has_plug_in = properties.iter().any(|(name, _)| PLUG_IN_PROPERTIES.contains(&name));
        for (name, value) in properties.other_than(self.simulated) {
            if let Some(key) = self.key_of(name) {
                cx.error(UnknownKey, span, format!("`{name}` cannot be set as a property"))
                    .help(format!("use the builder's method for `{key}`"));
            } else if !(self.contains(name) || has_plug_in && may_belong_to_plug_in(name)) {
                cx.error(UnknownKey, span, format!("no engine uses the property `{name}` here"))
                    .suggest(name, self.all());
            } else if fields.entries().is_empty() {
                // The parser has checked the values of a table, at their own positions.
                check_java_value(name, &fields.locate(name, value.to_owned()), cx);
            }
        }
    }
}

/// The properties that cannot change a verdict, and that no engine uses. Their values are not kept,
/// because they may be secrets.
///
/// The first group concerns security, another cluster or the format of records. Only librdkafka has
/// the second.
const IGNORED: &str = "
    bootstrap.servers config.providers key.deserializer key.serializer security.protocol
    security.providers value.deserializer value.serializer

    api.version.request broker.address.family broker.address.ttl compression.codec compression.level
    debug delivery.report.only.error enable.partition.eof enable.ssl.certificate.verification
    log.connection.close log_level metadata.broker.list produce.offset.report
    socket.keepalive.enable socket.nagle.disable socket.receive.buffer.bytes
    socket.send.buffer.bytes statistics.interval.ms";

/// Prefixes of further ignored properties: security, and the Schema Registry and Spring
/// serializers.
const IGNORED_PREFIXES: [&str; 10] = [
    "ssl.",
    "sasl.",
    "schema.registry.",
    "basic.auth.",
    "specific.",
    "auto.register.",
    "use.latest.",
    "key.subject.",
    "value.subject.",
    "spring.",
];

/// Whether this is a real client property that the simulated clients ignore.
fn is_ignored(name: &str) -> bool {
    // A real producer only warns about a consumer property, and vice versa.
    PRODUCER.contains(name)
        || CONSUMER.contains(name)
        || PRODUCER.key_of(name).is_some()
        || is_irrelevant(name)
}

fn is_irrelevant(name: &str) -> bool {
    IGNORED.split_whitespace().any(|ignored| ignored == name)
        || IGNORED_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}

fn may_belong_to_plug_in(name: &str) -> bool {
    !is_ignored(name) && is_other_setting(name, PRODUCER.all().chain(CONSUMER.all()))
}

/// The cap on timeouts: ten years. `Long.MAX_VALUE` is a common way to disable a timeout.
const FOREVER_MS: i64 = 10 * 365 * 86_400_000;

/// Calls `read` on a table after translating its `config` entry, which may set any of the Kafka
/// properties in `properties`. `read` also receives those that only the Java client uses.
pub(crate) fn read_with<T>(
    properties: &PropertyNames,
    fields: &mut TableReader<'_>,
    read: impl FnOnce(&mut TableReader<'_>, ClientProperties) -> Option<T>,
) -> Option<T> {
    let description = "Kafka client properties, such as `\"request.timeout.ms\" = 10000`";
    let mut for_java = ClientProperties::default();
    let Some(config) = fields.value("config", description, config_schema) else {
        return read(fields, for_java);
    };

    let cx = fields.cx;
    let mut translated: Vec<(Located<&str>, Translated)> = Vec::new();
    let mut names = Vec::new();
    let mut ignored = Vec::new();
    let written = settings(config, "`config`", cx, ["false", "true"], &|_, _| {});
    let has_plug_in = written.keys().any(|name| PLUG_IN_PROPERTIES.contains(&name.as_str()));
    for (name, value) in written {
        let Some(key) = properties.key_of(&name) else {
            if properties.contains(&name) || has_plug_in && may_belong_to_plug_in(&name) {
                check_java_value(&name, &value, cx);
                cx.mention(&name, &value.span);
                for_java.set(&name, value.value);
            } else if is_ignored(&name) {
                ignored.push(Located { value: name, span: value.span });
            } else {
                report_unknown(&name, &value.span, cx);
            }
            continue;
        };

        let translation = translate(&name, key, &value.value);
        if let Some(closest) = closest_simulated_value(key, &translation) {
            let message = format!("{name}={} is not simulated", value.value);
            cx.error(UnsupportedVersion, &value.span, message).help(format!("use {closest}"));
            continue;
        }

        // Setting the same text under both names is not a conflict.
        let written = fields.entries().get(key).and_then(|written| written.get_ref().as_str());
        if written == Some(&value.value) {
            continue;
        }
        if is_set(key, fields, &translated) {
            let report = cx.error(
                ExclusiveKeys,
                &value.span,
                format!("`{name}` sets `{key}`, which is already set"),
            );
            report.help("remove one of the two settings");
            continue;
        }
        names.push((name.to_string(), value.span.clone()));
        translated.push((Located { value: key, span: value.span }, translation));
    }

    // Unlike the Java producer, librdkafka is not idempotent by default.
    let librdkafka_name =
        names.iter().find(|(name, _)| PRODUCER_ALIASES.iter().any(|(alias, _)| alias == name));
    if let Some((_, span)) = librdkafka_name
        && !["idempotent", "transactional", "transactional-id"]
            .into_iter()
            .any(|key| is_set(key, fields, &translated))
    {
        let key = Located { value: "idempotent", span: span.clone() };
        translated.push((key, Translated::Flag(false)));
    }

    if let Some(first) = ignored.first() {
        let properties = ignored.iter().map(|name| name.value.clone()).collect();
        cx.approximate(NotSimulated::IgnoredClientProperties { properties }, &first.span);
    }

    // Build the table as if the scenario's own keys had been used. They keep the spans of the
    // properties, so that errors point at what the user wrote.
    let mut table: DeTable<'_> = fields.entries().clone();
    table.remove("config");
    for (key, value) in &translated {
        let value = match value {
            Translated::Text(text) => DeValue::String(text.into()),
            Translated::Flag(flag) => DeValue::Boolean(*flag),
            // The TOML crate has no other constructor for integers.
            Translated::Digits(digits) => {
                DeValue::parse(digits).expect("the digits were formatted from an i64").into_inner()
            }
        };
        table.insert(
            Spanned::new(key.span.clone(), key.value.into()),
            Spanned::new(key.span.clone(), value),
        );
    }
    check_assignor_property(&table, &names, cx);

    // Unknown keys are reported by the reader of the new table.
    fields.ignore_others();
    TableReader::new(cx, &table, fields.span.clone(), &fields.name)
        .read_all(|fields| read(fields, for_java))
}

fn config_schema() -> serde_json::Value {
    let value = json!({ "type": ["string", "number", "boolean", "object"] });
    json!({ "type": "object", "additionalProperties": value })
}

/// Whether `key` is set in the table itself, or by a property in its `config`.
fn is_set(key: &str, fields: &TableReader<'_>, translated: &[(Located<&str>, Translated)]) -> bool {
    fields.has(key) || translated.iter().any(|(other, _)| other.value == key)
}

/// Each group protocol has its own property for the assignor. Reports the other protocol's.
fn check_assignor_property(table: &DeTable<'_>, names: &[(String, Span)], cx: &FileContext) {
    let protocol =
        table.get("protocol").and_then(|value| value.get_ref().as_str()).unwrap_or("classic");
    let foreign = if protocol == "consumer" {
        "partition.assignment.strategy"
    } else {
        "group.remote.assignor"
    };
    if let Some((_, span)) = names.iter().find(|(name, _)| name == foreign) {
        let message = format!("{foreign} cannot be set with group.protocol={protocol}");
        cx.error(InvalidClient, span, message)
            .label("the consumer would not start")
            .help("remove this property, or change `group.protocol`");
    }
}

/// Checks a value that the model does not read.
fn check_java_value(name: &str, value: &Located<String>, cx: &FileContext) {
    let setting = [Scope::Producer, Scope::Consumer].iter().find_map(|scope| scope.setting(name));
    if value.contains(char::is_control) {
        cx.error(WrongType, &value.span, format!("`{name}` must not contain control characters"));
    } else if let Some(Err(message)) =
        setting.map(|setting| setting.check_in_any_release(name, value))
    {
        cx.error(WrongType, &value.span, message);
    }
}

fn report_unknown(name: &str, span: &Span, cx: &FileContext) {
    let known = PRODUCER.all().chain(CONSUMER.all()).chain(IGNORED.split_whitespace());
    cx.error(UnknownKey, span, format!("`{name}` is not a Kafka client property"))
        .label("unknown property")
        .suggest(name, SortedSet::from_iter(known));
}

/// A value of the scenario language.
enum Translated {
    Text(String),
    Flag(bool),
    Digits(String),
}

/// Translates the value of the property `name` to a value for the scenario key `key`.
fn translate(name: &str, key: &str, text: &str) -> Translated {
    let word = text.trim().to_lowercase();
    let number = word.parse::<i64>().ok();
    Translated::Text(match (key, word.as_str()) {
        ("group-id" | "instance-id" | "rack" | "transactional-id", _) => text.to_owned(),
        ("assignor", _) => assignor(&word).to_owned(),
        ("from", "smallest" | "beginning") => "earliest".to_owned(),
        ("from", "largest" | "end") => "latest".to_owned(),
        // In librdkafka, 0 disables the timeout.
        (_, "0") if name == "message.timeout.ms" => format!("{FOREVER_MS}ms"),
        (_, "true" | "false") => return Translated::Flag(word == "true"),
        _ => match number {
            Some(number) if name.ends_with(".ms") => format!("{}ms", number.min(FOREVER_MS)),
            // librdkafka's default of a million means "unlimited".
            Some(number) if key == "in-flight" => {
                return Translated::Digits(number.min(*limits::IN_FLIGHT.end() as i64).to_string());
            }
            Some(number) => return Translated::Digits(number.to_string()),
            None if name.ends_with(".ms") && word.parse::<f64>().is_ok() => format!("{word}ms"),
            None => word.replace('-', "_"),
        },
    })
}

/// For a value that real clients accept but the simulated ones lack, returns what to use instead.
fn closest_simulated_value(key: &str, value: &Translated) -> Option<&'static str> {
    let Translated::Text(text) = value else { return None };
    match (key, text.trim_end_matches("assignor")) {
        ("from", "none" | "error") => Some("`earliest` or `latest`"),
        ("assignor", "roundrobin" | "sticky") => Some("`range`, which also rebalances eagerly"),
        _ => None,
    }
}

/// Translates a list of assignors, given by Java class name or librdkafka name. The first assignor
/// in the list is used. If a later name is unknown, returns that name instead so that it is
/// rejected.
fn assignor(list: &str) -> &str {
    let known = ["range", "roundrobin", "sticky", "cooperativesticky", "cooperative-sticky"];
    let mut names = list
        .split(',')
        .map(|name| name.trim().trim_start_matches("org.apache.kafka.clients.consumer."));
    let first = names.next().unwrap_or_default();
    let unknown = names.find(|name| !known.contains(&name.trim_end_matches("assignor")));
    match unknown.unwrap_or(first) {
        "rangeassignor" => "range",
        // One eager assignor in the list makes the whole group eager.
        "cooperativestickyassignor" | "cooperative-sticky" if list.contains(',') => "range",
        "cooperativestickyassignor" => "cooperative-sticky",
        other => other,
    }
}
