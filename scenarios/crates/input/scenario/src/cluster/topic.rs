//! Topics in `[cluster]` and in admin steps.

use broker::config;
use cluster::{Topic, TopicName};
use machine::{SortedMap, SortedSet};
use report::diagnostic_code::ScenarioCode::{
    ConflictingValues, InvalidAssignment, InvalidName, UnknownConfig, WrongType,
};
use serde_json::{Value as Json, json};

use crate::syntax::file_context::{FileContext, Located, Span};
use crate::syntax::limits;
use crate::syntax::table_reader::{self, SpannedValue, TableReader};
use crate::syntax::table_writer::{self, Table};

/// The minimum ISR size for acks=all.
pub const MIN_INSYNC: &str = "min.insync.replicas";

/// An entry of `topics`.
pub struct TopicEntry {
    /// The topic, with the source location of its name.
    pub topic: Located<Topic>,
    pub is_best_effort: bool,
}

pub fn read(fields: &mut TableReader<'_>) -> Option<TopicEntry> {
    let name = fields.required_text("name", "The topic name");
    let valid_name = name.as_ref().and_then(|name| check_name(name, fields.cx));
    let description = "Allow topic creation to fail without making the run inconclusive";
    let is_best_effort = fields.flag("best-effort", description);
    let description = "The initial size of each partition, such as `500MB` or `1GB`";
    let size = read_size(fields, "size", description);
    let mut topic = read_options(valid_name, fields)?;
    if let Some(size @ 1..) = size {
        topic.sizes = (0..topic.partitions).map(|number| (number, size)).collect();
    }
    Some(TopicEntry { topic: Located { value: topic, span: name?.span }, is_best_effort })
}

/// Writes an entry of `topics`.
pub fn write(topic: &Topic, is_best_effort: bool) -> Table {
    let mut table = Table::from_iter([("name", topic.name.as_str())]);
    write_options(topic, &mut table);
    // A scenario gives all partitions the same size.
    table.optional("size", topic.sizes.values().next().map(|bytes| write_size(*bytes)));
    table.flag("best-effort", is_best_effort);
    table
}

/// Checks a topic that was not read from a file.
pub fn check(topic: &Topic, fields: &TableReader<'_>) {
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

/// Checks a replica assignment that was not read from a file.
pub fn check_assignment<'a>(
    is_new: bool,
    replicas: impl Iterator<Item = &'a Vec<i32>>,
    fields: &TableReader<'_>,
) {
    let partitions: Vec<_> = replicas.map(|ids| (ids.clone(), fields.span.clone())).collect();
    for id in partitions.iter().flat_map(|(ids, _)| ids) {
        fields.check_range("replicas", Some(*id), 0..=u64::MAX);
    }
    check_replicas(is_new, &partitions, fields.cx);
}

/// Reads a size such as `"500MB"`, in bytes.
pub fn read_size(
    fields: &mut TableReader<'_>,
    key: &'static str,
    description: &'static str,
) -> Option<u64> {
    let text = fields.text(key, description)?;
    let size = cluster::parse_size(&text);
    if size.is_none() {
        let report =
            fields.cx.error(WrongType, &text.span, format!("`{}` is not a size", text.value));
        report.help("write a number with a unit such as `MB`, `GB`, `GiB` or `TB`, as in `500MB`");
    }
    size
}

/// Reads all keys of a topic except its name.
pub fn read_options(name: Option<TopicName>, fields: &mut TableReader<'_>) -> Option<Topic> {
    let partitions =
        fields.number("partitions", "The number of partitions (default: 1)", limits::PARTITIONS);
    let factor = fields.number(
        "replication-factor",
        "The number of replicas of each partition (default: 1)",
        limits::REPLICAS,
    );
    let min_insync: Option<u64> =
        fields.number("min-insync-replicas", MIN_INSYNC, limits::REPLICAS);
    let mut config = read_config(fields, SettingsOf::Topics);
    let assignment = read_replicas(true, fields)?;

    let replicas = assignment.values().next().map_or(0, Vec::len) as u64;
    let partitions = reconcile_count(partitions, assignment.len() as u64, "partitions", fields);
    let factor = reconcile_count(factor, replicas, "replication-factor", fields);

    if let Some(min_insync) = min_insync
        && let Some(before) = config.insert(MIN_INSYNC.to_string(), min_insync.to_string())
    {
        let message = format!("`{MIN_INSYNC}` is already set to {before} in `config`");
        let report =
            fields.cx.error(ConflictingValues, &fields.key_span("min-insync-replicas"), message);
        report
            .also(&fields.key_span("config"), "also set here")
            .help("remove one of the two settings");
    }

    Some(Topic {
        name: name?,
        partitions: i32::try_from(partitions).ok()?,
        replication_factor: i16::try_from(factor).ok()?,
        assignment,
        sizes: SortedMap::new(),
        config,
    })
}

/// Checks that an explicit partition count or replication factor matches what `replicas` implies.
fn reconcile_count(
    written: Option<u64>,
    assigned: u64,
    key: &'static str,
    fields: &TableReader<'_>,
) -> u64 {
    if let Some(written) = written.filter(|written| assigned > 0 && *written != assigned) {
        let message = format!("`{key}` is {written}, but `replicas` implies {assigned}");
        let report = fields.cx.error(ConflictingValues, &fields.value_span(key), message);
        report
            .also(&fields.value_span("replicas"), "conflicts with this assignment")
            .help(format!("remove `{key}`"));
    }
    written.unwrap_or(assigned.max(1))
}

/// Reads a replica assignment: `replicas = [[1, 2, 3], [2, 3, 1]]`. `is_new` says whether the topic
/// is being created.
pub fn read_replicas(
    is_new: bool,
    fields: &mut TableReader<'_>,
) -> Option<SortedMap<i32, Vec<i32>>> {
    let cx = fields.cx;
    let schema = || json!({ "type": "array", "items": { "type": "integer", "minimum": 0 } });
    let description =
        "The replica assignment: a list of broker ids for each partition, preferred leader first";
    let partitions = fields.list("replicas", description, schema, |value| {
        let ids = table_reader::list(value, "the replicas of each partition", cx)
            .into_iter()
            .map(|id| table_reader::int32(id, "a broker id", cx));
        Some((ids.collect::<Option<Vec<i32>>>()?, value.span()))
    });
    let partitions: Vec<_> = partitions.into_iter().collect::<Option<_>>()?;
    check_replicas(is_new, &partitions, cx)?;
    Some((0..).zip(partitions.into_iter().map(|(ids, _)| ids)).collect())
}

/// Checks a replica assignment. Returns `None` if an error was reported.
fn check_replicas(is_new: bool, partitions: &[(Vec<i32>, Span)], cx: &FileContext) -> Option<()> {
    let count = partitions.first().map_or(0, |(ids, _)| ids.len());
    for (ids, span) in partitions {
        let message = if ids.is_empty() {
            "a partition needs at least one replica"
        } else if ids.iter().collect::<SortedSet<_>>().len() < ids.len() {
            "a partition's replica list cannot contain the same broker twice"
        } else if is_new && ids.len() != count {
            "all partitions of a new topic must have the same number of replicas"
        } else {
            continue;
        };
        cx.error(InvalidAssignment, span, message);
        return None;
    }
    Some(())
}

/// Reports invalid topic names, like Kafka's `Topic.validate`.
pub fn check_name(name: &Located<String>, cx: &FileContext) -> Option<TopicName> {
    match name.parse::<TopicName>() {
        Ok(name) => Some(name),
        Err(error) => {
            cx.error(InvalidName, &name.span, error.to_string()).help(error.help());
            None
        }
    }
}

/// Reads `config`.
pub fn read_config(fields: &mut TableReader<'_>, owner: SettingsOf) -> SortedMap<String, String> {
    let (description, definition) = match owner {
        SettingsOf::Topics => {
            ("Topic configs, such as `\"retention.ms\" = 60000`", "#/$defs/topic-settings")
        }
        _ => ("Dynamic broker configs", "#/$defs/broker-settings"),
    };
    let Some(value) = fields.value("config", description, || json!({ "$ref": definition })) else {
        return SortedMap::new();
    };
    let settings = owner.read(value, "`config`", fields.cx);
    settings.into_iter().map(|(key, text)| (key, text.value)).collect()
}

/// Topic configs or broker settings.
#[derive(Clone, Copy)]
pub enum SettingsOf {
    Topics,
    Brokers,
    /// Like `Brokers`, but also accepts the configs that exist only as dynamic configs.
    RunningBrokers,
}

impl SettingsOf {
    /// Reads a table of settings, and reports misspelt names.
    pub fn read(
        self,
        value: SpannedValue<'_>,
        what: &str,
        cx: &FileContext,
    ) -> SortedMap<String, Located<String>> {
        table_reader::settings(value, what, cx, ["false", "true"], &|name, _| {
            self.check_key(name, cx)
        })
    }

    pub fn is_known(self, name: &str) -> bool {
        match self {
            Self::Topics => config::all_topic_keys().any(|known| known == name),
            Self::RunningBrokers if name.ends_with("er.replication.throttled.rate") => true,
            Self::Brokers | Self::RunningBrokers => config::is_broker_key(name),
        }
    }

    /// Reports a misspelt setting. Other unknown settings are left to the Apache engine.
    pub fn check_key(self, name: &Located<String>, cx: &FileContext) {
        if self.is_known(name) {
            return;
        }
        let (owner, names): (_, Vec<_>) = match self {
            Self::Topics => ("topic", config::all_topic_keys().collect()),
            Self::Brokers | Self::RunningBrokers => ("broker", config::listed_keys().collect()),
        };
        if is_other_setting(name, names.iter().copied()) {
            return;
        }
        let message = format!("unknown {owner} config `{}`", name.value);
        cx.error(UnknownConfig, &name.span, message).label("unknown config").suggest(name, names);
    }
}

/// Whether `name` looks like a setting, but not like a misspelling of one in `known`.
pub fn is_other_setting<'k>(name: &str, mut known: impl Iterator<Item = &'k str>) -> bool {
    /// Real settings often differ by a word, but rarely by one as short as `.max`.
    const TYPO_LETTERS_MAX: usize = 4;
    name.contains('.')
        && name.chars().all(|symbol| symbol.is_ascii_alphanumeric() || "._-".contains(symbol))
        && known.all(|other| cluster::edit_distance(name, other) > TYPO_LETTERS_MAX)
}

/// The schema of a table of settings. Kafka and its plug-ins have more than these `keys`.
pub fn settings_schema<'k>(keys: impl Iterator<Item = &'k str>) -> Json {
    let value = json!({ "$ref": "#/$defs/setting" });
    let properties: serde_json::Map<_, _> =
        keys.map(|key| (key.to_string(), value.clone())).collect();
    json!({ "type": "object", "properties": properties, "additionalProperties": value })
}

/// Adds the keys that a topic has in `[cluster]` and in a `create-topic` step.
pub fn write_options(topic: &Topic, table: &mut Table) {
    if topic.assignment.is_empty() {
        table.set("partitions", topic.partitions);
        table.set("replication-factor", topic.replication_factor);
    } else {
        table.set("replicas", write_replicas(topic.assignment.values()));
    }
    let mut config = topic.config.clone();
    // A value stays in `config` unless `min-insync-replicas` would read it back as the same text.
    if let Some(text) = config.get(MIN_INSYNC)
        && let Ok(number) = text.parse::<u64>()
        && limits::REPLICAS.contains(&number)
        && number.to_string() == *text
    {
        config.remove(MIN_INSYNC);
        table.set("min-insync-replicas", number);
    }
    table.unless_empty("config", write_config(&config));
}

pub fn write_config(config: &SortedMap<String, String>) -> Table {
    config.iter().map(|(key, value)| (key, table_writer::Value::setting(value, true))).collect()
}

pub fn write_replicas<'a>(partitions: impl Iterator<Item = &'a Vec<i32>>) -> table_writer::Value {
    table_writer::Value::list(partitions.map(|ids| table_writer::Value::list(ids.iter().copied())))
}

/// Formats a size in bytes, using the largest unit that divides it evenly.
pub fn write_size(mut count: u64) -> table_writer::Value {
    const SIZE_UNITS: [&str; 5] = ["B", "KB", "MB", "GB", "TB"];
    let mut unit = 0;
    while count.is_multiple_of(1_000) && unit + 1 < SIZE_UNITS.len() {
        count /= 1_000;
        unit += 1;
    }
    table_writer::Value::text(format!("{count}{}", SIZE_UNITS[unit]))
}
