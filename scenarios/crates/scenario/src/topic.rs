//! Topics in `[cluster]` and in admin steps.

use broker::config;
use cluster::Topic;
use machine::{SortedMap, SortedSet};
use serde_json::{Value as Json, json};

use crate::file_context::{FileContext, Located, Span};
use crate::limits;
use crate::table_reader::{self, TableReader, Value};

/// The minimum ISR size for acks=all.
pub const MIN_INSYNC: &str = "min.insync.replicas";

/// An entry of `topics`.
pub struct TopicEntry {
    /// The location is that of its name.
    pub topic: Located<Topic>,
    pub is_best_effort: bool,
}

pub fn read(fields: &mut TableReader<'_>) -> Option<TopicEntry> {
    let name = fields.required_text("name", "Its name");
    if let Some(name) = &name {
        check_name(name, fields.cx);
    }
    let about = "Its creation may fail; that leaves the run conclusive";
    let is_best_effort = fields.flag("best-effort", about);
    let size = read_size(fields);
    let mut topic = read_options(name.as_deref().cloned().unwrap_or_default(), fields)?;
    if let Some(size @ 1..) = size {
        topic.sizes = (0..topic.partitions).map(|number| (number, size)).collect();
    }
    Some(TopicEntry { topic: Located { value: topic, span: name?.span }, is_best_effort })
}

/// The units of `size`: powers of 1000.
pub const SIZE_UNITS: [&str; 5] = ["B", "KB", "MB", "GB", "TB"];

/// Checks a topic that was not read from a file.
pub fn check(topic: &Topic, fields: &TableReader<'_>) {
    check_name(&fields.locate("name", topic.name.clone()), fields.cx);
    fields.check_range("partitions", Some(topic.partitions), limits::PARTITIONS);
    fields.check_range("replication-factor", Some(topic.replication_factor), limits::REPLICAS);
    check_config(&topic.config, fields);
    check_assignment(true, topic.assignment.values(), fields);
    let replicas = topic.assignment.values().next().map_or(0, Vec::len) as u64;
    let partitions = topic.partitions.try_into().ok();
    reconcile_count(partitions, topic.assignment.len() as u64, "partitions", fields);
    let factor = topic.replication_factor.try_into().ok();
    reconcile_count(factor, replicas, "replication-factor", fields);
}

/// Checks topic configs that were not read from a file.
pub fn check_config(config: &SortedMap<String, String>, fields: &TableReader<'_>) {
    for key in config.keys() {
        SettingsOf::Topics.check_key(&fields.locate("config", key.clone()), fields.cx);
    }
}

/// Checks broker ids by partition that were not read from a file.
pub fn check_assignment<'a>(
    is_new: bool,
    replicas: impl Iterator<Item = &'a Vec<i32>>,
    fields: &TableReader<'_>,
) {
    let partitions: Vec<_> = replicas.map(|ids| (ids.clone(), fields.span.clone())).collect();
    partitions.iter().flat_map(|(ids, _)| ids).for_each(|id| {
        fields.check_range("replicas", Some(*id), 0..=u64::MAX);
    });
    check_replicas(is_new, &partitions, fields.cx);
}

/// Reads `size = "500MB"`, in bytes.
fn read_size(fields: &mut TableReader<'_>) -> Option<u64> {
    let text = fields.text("size", "The data with which each partition begins: `500MB`, `1GB`")?;
    let size = (0..).zip(SIZE_UNITS).find_map(|(power, unit)| {
        let number: i64 = text.strip_suffix(unit)?.parse().ok()?;
        u64::try_from(number.checked_mul(1_000_i64.pow(power))?).ok()
    });
    if size.is_none() {
        let report = fields.cx.error("E0103", &text.span, format!("`{}` is no size", text.value));
        report.help("write a whole number with `B`, `KB`, `MB`, `GB` or `TB`, as in `500MB`");
    }
    size
}

/// Reads all keys of a topic except its name.
pub fn read_options(name: String, fields: &mut TableReader<'_>) -> Option<Topic> {
    let partitions =
        fields.number("partitions", "How many partitions: 1 by default", limits::PARTITIONS);
    let factor = fields.number(
        "replication-factor",
        "How many replicas of each: 1 by default",
        limits::REPLICAS,
    );
    let min_insync: Option<u64> =
        fields.number("min-insync-replicas", MIN_INSYNC, limits::REPLICAS);
    let mut config = read_config(fields);
    let assignment = read_replicas(true, fields)?;
    let replicas = assignment.values().next().map_or(0, Vec::len) as u64;
    let partitions = reconcile_count(partitions, assignment.len() as u64, "partitions", fields);
    let factor = reconcile_count(factor, replicas, "replication-factor", fields);
    if let Some(min_insync) = min_insync
        && let Some(before) = config.insert(MIN_INSYNC.to_string(), min_insync.to_string())
    {
        let message = format!("`{MIN_INSYNC}` is already {before} in `config`");
        let report = fields.cx.error("E0408", &fields.key_span("min-insync-replicas"), message);
        report.also(&fields.key_span("config"), "in here");
    }
    Some(Topic {
        name,
        partitions: i32::try_from(partitions).ok()?,
        replication_factor: i16::try_from(factor).ok()?,
        assignment,
        sizes: SortedMap::new(),
        config,
    })
}

/// Checks that the given count, if any, matches the one in `replicas`.
fn reconcile_count(
    written: Option<u64>,
    assigned: u64,
    key: &'static str,
    fields: &TableReader<'_>,
) -> u64 {
    if let Some(written) = written.filter(|written| assigned > 0 && *written != assigned) {
        let message = format!("`{key}` is {written}, but `replicas` has {assigned}");
        let report = fields.cx.error("E0408", &fields.value_span(key), message);
        report.also(&fields.value_span("replicas"), "this differs").help("leave it out");
    }
    written.unwrap_or(assigned.max(1))
}

/// Reads `replicas = [[1, 2, 3], [2, 3, 1]]`: broker ids by partition, of a new topic or not.
pub fn read_replicas(
    is_new: bool,
    fields: &mut TableReader<'_>,
) -> Option<SortedMap<i32, Vec<i32>>> {
    let cx = fields.cx;
    let schema = || json!({ "type": "array", "items": { "type": "integer", "minimum": 0 } });
    let about = "Broker ids by partition, the preferred leader first";
    let partitions = fields.list("replicas", about, schema, |value| {
        let ids = table_reader::list(value, "the replicas of each partition", cx).into_iter();
        let id = |id| table_reader::int32(id, "a broker id", cx);
        Some((ids.map(id).collect::<Option<Vec<i32>>>()?, value.span()))
    });
    let partitions: Vec<_> = partitions.into_iter().collect::<Option<_>>()?;
    check_replicas(is_new, &partitions, cx)?;
    Some((0..).zip(partitions.into_iter().map(|(ids, _)| ids)).collect())
}

/// `None` if an error was reported.
fn check_replicas(is_new: bool, partitions: &[(Vec<i32>, Span)], cx: &FileContext) -> Option<()> {
    let count = partitions.first().map_or(0, |(ids, _)| ids.len());
    for (ids, span) in partitions {
        let message = if ids.is_empty() {
            "a partition needs at least one replica"
        } else if ids.iter().collect::<SortedSet<_>>().len() < ids.len() {
            "a broker has at most one replica of a partition"
        } else if is_new && ids.len() != count {
            "a new topic has the same number of replicas for every partition"
        } else {
            continue;
        };
        cx.error("E0115", span, message);
        return None;
    }
    Some(())
}

/// Reports invalid topic names, like Kafka's `Topic.validate`.
pub fn check_name(name: &Located<String>, cx: &FileContext) {
    let legal = |letter: char| letter.is_ascii_alphanumeric() || matches!(letter, '.' | '_' | '-');
    if matches!(name.as_str(), "" | "." | "..") || name.len() > 249 || !name.chars().all(legal) {
        let message = format!("`{}` cannot be the name of a topic", name.value);
        let report = cx.error("E0305", &name.span, message);
        report.help("a topic name has at most 249 letters, digits, `.`, `_` and `-`");
    }
}

/// Reads `config`: the topic configs.
pub fn read_config(fields: &mut TableReader<'_>) -> SortedMap<String, String> {
    let schema = || json!({ "$ref": "#/$defs/topic-settings" });
    let Some(value) = fields.value("config", "Settings of the topic", schema) else {
        return SortedMap::new();
    };
    let settings = SettingsOf::Topics.read(value, "`config`", fields.cx);
    settings.into_iter().map(|(key, text)| (key, text.value)).collect()
}

/// Topic configs or broker settings.
#[derive(Clone, Copy)]
pub enum SettingsOf {
    Topics,
    Brokers,
}

impl SettingsOf {
    /// Reads a table of them, and reports names that Kafka does not know.
    pub fn read(
        self,
        value: Value<'_>,
        what: &str,
        cx: &FileContext,
    ) -> SortedMap<String, Located<String>> {
        let check = |name: &Located<String>, _: Value<'_>| self.check_key(name, cx);
        table_reader::settings(value, what, cx, ["false", "true"], &check)
    }

    /// Reports a name that Kafka does not know.
    pub fn check_key(self, name: &Located<String>, cx: &FileContext) {
        let (owner, names): (_, Vec<_>) = match self {
            Self::Topics if config::topic_keys().any(|known| known == name.value) => return,
            Self::Brokers if config::is_broker_key(name) => return,
            Self::Topics => ("topics", config::topic_keys().collect()),
            Self::Brokers => ("brokers", config::broker_keys().collect()),
        };
        let message = format!("{owner} have no setting `{}`", name.value);
        cx.error("E0108", &name.span, message).label("unknown setting").suggest(name, names);
    }
}

/// The schema of a table with these settings. Keys with dots may also be nested tables.
pub fn settings_schema<'k>(keys: impl Iterator<Item = &'k str>) -> Json {
    let value = json!({ "$ref": "#/$defs/setting" });
    let properties: serde_json::Map<_, _> =
        keys.map(|key| (key.to_string(), value.clone())).collect();
    json!({ "type": "object", "properties": properties, "additionalProperties": { "type": "object" } })
}
