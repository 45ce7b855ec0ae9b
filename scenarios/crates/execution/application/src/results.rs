//! Converts records, HTTP calls, rows and reports to one form, in which they can be compared.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use kafka_wire::record_batch::{self, Record, RecordBatchHeader};
use scenario::application::{Application, IdLocation};
use serde_json::{Map, Value};

use crate::http::HttpRequest;
use crate::schemas::OutputDecoder;
use crate::{exact_json, ids};

/// The number of a result's fields that a message shows.
const DESCRIBED_FIELDS_MAX: usize = 6;

/// A place where the application's results appear.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Sink {
    Topic(String),
    /// The HTTP calls with this name.
    Http(String),
    /// The lines that the `results` command with this index prints.
    Rows(usize),
    /// The `rehearsal: done` reports.
    Reports,
}

impl fmt::Display for Sink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Topic(name) | Self::Http(name) => f.write_str(name),
            Self::Rows(0) => f.write_str("results"),
            Self::Rows(index) => write!(f, "results-{}", index + 1),
            Self::Reports => f.write_str("reports"),
        }
    }
}

impl Sink {
    /// Whether the user has named the sink as a place for regular results.
    pub fn is_declared(&self, application: &Application) -> bool {
        match self {
            Self::Topic(name) => application.results.output.as_ref() == Some(name),
            Self::Http(_) => false,
            Self::Rows(_) | Self::Reports => true,
        }
    }

    /// The topic, or the service of an HTTP call. Its keys or paths are shared by all its sinks.
    pub fn store(&self) -> Option<&str> {
        match self {
            Self::Topic(name) => Some(name),
            Self::Http(name) => name.split(": ").next(),
            Self::Rows(_) | Self::Reports => None,
        }
    }

    pub fn is_dead_letters(&self, application: &Application) -> bool {
        matches!(self, Self::Topic(name) if application.results.dead_letters.as_ref() == Some(name))
    }

    /// Whether the sink's contents are results. The internal topics of Kafka Streams and similar
    /// frameworks hold intermediate state.
    pub fn is_verified(&self, application: &Application) -> bool {
        let name = self.to_string();
        let declared = application.contract().outputs.iter().find(|output| output.name == name);
        if let Some(output) = declared {
            return !output.is_ignored;
        }
        match self {
            Self::Topic(_) if application.has_results_in(&name) => true,
            Self::Topic(_) => {
                application.has_input()
                    && !application.is_input(&name)
                    && !is_framework_topic(&name)
            }
            Self::Http(_) | Self::Rows(_) | Self::Reports => true,
        }
    }
}

fn is_framework_topic(name: &str) -> bool {
    name.ends_with("-changelog")
        || name.ends_with("-repartition")
        || name.starts_with("changelog__")
        || name.starts_with("repartition__")
}

/// Field values by name, such as `key`, `value.total` or `column2`.
pub type Fields = BTreeMap<String, String>;

/// The results in each sink, in the order of each partition.
pub type Results = BTreeMap<Sink, Vec<ResultItem>>;

/// One result.
#[derive(Clone, Debug)]
pub struct ResultItem {
    pub sink: Sink,
    /// Results are ordered within each partition of a sink.
    pub partition: i32,
    /// The ids in the result, sorted. Without an input, this is the application's own id.
    pub ids: Vec<String>,
    /// `key`, `value`, `type` and `headers`; `path` and `body`; `row`; or `column1`, ….
    pub content: Arc<Map<String, Value>>,
}

pub fn by_sink(items: &[ResultItem]) -> Results {
    let mut results = Results::new();
    for item in items {
        results.entry(item.sink.clone()).or_default().push(item.clone());
    }
    results
}

/// Parses a JSON object or array.
fn parse_structure(bytes: &[u8]) -> Option<Value> {
    let is_structured = matches!(bytes.trim_ascii_start().first(), Some(b'{' | b'['));
    if is_structured { exact_json::parse(str::from_utf8(bytes).ok()?) } else { None }
}

fn to_value(bytes: &[u8]) -> Value {
    parse_structure(bytes).unwrap_or_else(|| ids::display(bytes).into())
}

/// The name of an object's member. Quotes keep it apart from an index and from a nested field.
pub fn member_name(object: &str, key: &str) -> String {
    if key.contains('.') || key.parse::<u64>().is_ok() {
        format!("{object}.\"{key}\"")
    } else {
        format!("{object}.{key}")
    }
}

fn add_fields(fields: &mut Fields, name: String, value: &Value) {
    match value {
        Value::Object(entries) if !entries.is_empty() => {
            for (key, item) in entries {
                add_fields(fields, member_name(&name, key), item);
            }
        }
        Value::Array(items) if !items.is_empty() => {
            for (index, item) in items.iter().enumerate() {
                add_fields(fields, format!("{name}.{index}"), item);
            }
        }
        Value::String(text) if let Some(nested) = parse_structure(text.as_bytes()) => {
            add_fields(fields, name.clone(), &nested);
            fields.entry(name).or_default().push_str("(JSON text)");
        }
        other => _ = fields.insert(name, exact_json::to_text(other)),
    }
}

/// The elements of an array, or the lines of a text. A single JSON line has already been parsed.
fn elements_of(batch: &Value) -> Vec<Value> {
    match batch {
        Value::Array(elements) => elements.clone(),
        Value::String(text) => text.lines().map(|line| to_value(line.as_bytes())).collect(),
        single => vec![single.clone()],
    }
}

fn find_ids(parts: impl IntoIterator<Item = impl AsRef<[u8]>>, last_id: u64) -> Vec<String> {
    let ids = parts.into_iter().flat_map(|part| ids::find(part.as_ref(), last_id));
    BTreeSet::from_iter(ids).iter().map(u64::to_string).collect()
}

/// In each constructor, `last_id` is the highest id that an input has had so far.
impl ResultItem {
    pub fn of_batch(
        batch: &Bytes,
        topic: &str,
        partition: i32,
        application: &Application,
        decoder: &OutputDecoder<'_>,
        last_id: u64,
    ) -> Vec<Self> {
        let mut items = Vec::new();
        let mut add = |_, record: &Record, raw: &[u8]| {
            let key = record.key.as_ref().map(|key| decoder.key(key));
            let value = record.value.as_ref().map(|value| decoder.value(topic, value));
            let headers = record_batch::headers(raw).unwrap_or_default();

            let mut content = Map::new();
            content.extend(key.iter().map(|key| ("key".to_owned(), to_value(key))));
            content.extend(value.iter().map(|value| ("value".to_owned(), to_value(value))));
            if let Some(name) =
                record.value.as_ref().and_then(|own| decoder.registry.type_name(own))
            {
                content.insert("type".to_owned(), name.into());
            }
            if !headers.is_empty() {
                let mut entries = Map::new();
                for (name, value) in &headers {
                    let mut name = ids::display(name);
                    // A header can occur several times.
                    while entries.contains_key(&name) {
                        name.push('+');
                    }
                    entries.insert(name, to_value(value));
                }
                content.insert("headers".to_owned(), entries.into());
            }

            let ids = if application.has_input() {
                let headers = headers.iter().map(|(_, value)| &value[..]);
                find_ids(headers.chain(key.as_deref()).chain(value.as_deref()), last_id)
            } else {
                let location = application.results.id_location.as_ref();
                let id = ids::locate(record, raw, location.unwrap_or(&IdLocation::Key));
                id.iter().map(|id| ids::display(id)).collect()
            };
            let sink = Sink::Topic(topic.to_owned());
            items.push(Self { sink, partition, ids, content: content.into() });
        };
        // The broker rejects a batch that cannot be read.
        let _ = RecordBatchHeader::read(batch)
            .and_then(|header| record_batch::visit_records(&header, batch, &mut add));
        items
    }

    pub fn of_request(
        name: &str,
        request: &HttpRequest,
        decoder: &OutputDecoder<'_>,
        last_id: u64,
    ) -> Self {
        let body = request.decoded_body();
        let body = decoder.value(name, &body);
        let mut content = Map::from_iter([("path".to_owned(), request.path.clone().into())]);
        if !body.is_empty() {
            content.insert("body".to_owned(), to_value(&body));
        }
        let ids = find_ids([request.path.as_bytes(), &body], last_id);
        Self { sink: Sink::Http(name.to_owned()), partition: 0, ids, content: content.into() }
    }

    /// A line is JSON, or has columns that are separated by tabs, `|`, commas or spaces.
    pub fn of_line(sink: Sink, line: &str, last_id: u64) -> Self {
        let mut content = Map::new();
        if let Some(row) = parse_structure(line.as_bytes()) {
            content.insert("row".to_owned(), row);
        } else {
            let separator = ['\t', '|', ','].into_iter().find(|letter| line.contains(*letter));
            for (number, column) in
                (1..).zip(line.trim_matches(' ').split(separator.unwrap_or(' ')))
            {
                content.insert(format!("column{number}"), to_value(column.as_bytes()));
            }
        }
        Self { sink, partition: 0, ids: find_ids([line], last_id), content: content.into() }
    }

    pub fn fields(&self) -> Fields {
        let mut fields = Fields::new();
        for (name, value) in self.content.iter() {
            match value {
                // This part is not JSON, so it has no type that quotes would show.
                Value::String(text) => _ = fields.insert(name.clone(), text.clone()),
                structure => add_fields(&mut fields, name.clone(), structure),
            }
        }
        fields
    }

    /// The record's key, or the request's path.
    pub fn key(&self) -> Option<String> {
        self.content.get("key").or(self.content.get("path")).map(Value::to_string)
    }

    fn ids_in(&self, part: &Value) -> Vec<String> {
        let mut ids = find_ids([part.to_string()], u64::MAX);
        ids.retain(|id| self.ids.binary_search(id).is_ok());
        ids
    }

    /// Returns one result for each element of `field`, with that element in place of the list.
    pub fn split(&self, field: &str) -> Vec<Self> {
        let pointer = format!("/{}", field.replace('.', "/"));
        let mut content = Value::Object((*self.content).clone());
        let Some(batch) = content.pointer(&pointer) else { return vec![self.clone()] };
        let mut items = Vec::new();
        for element in elements_of(batch) {
            let ids = self.ids_in(&element);
            *content.pointer_mut(&pointer).expect("the field exists") = element;
            let content = content.as_object().expect("the root stays an object").clone().into();
            items.push(Self { sink: self.sink.clone(), partition: self.partition, ids, content });
        }
        items
    }

    /// A field whose elements belong to different inputs.
    pub fn field_that_lists_inputs(&self) -> Option<String> {
        let mut open = Vec::from_iter(self.content.iter().map(|(name, own)| (name.clone(), own)));
        while let Some((name, value)) = open.pop() {
            if let Value::Object(entries) = value {
                open.extend(entries.iter().map(|(key, own)| (format!("{name}.{key}"), own)));
                continue;
            }
            let owners = elements_of(value).into_iter().map(|element| self.ids_in(&element));
            if BTreeSet::from_iter(owners.filter(|ids| !ids.is_empty())).len() > 1 {
                return Some(name);
            }
        }
        None
    }
}

/// Formats the first fields for a message.
pub fn describe(fields: &Fields) -> String {
    if fields.is_empty() {
        return "no such field".to_owned();
    }
    let parts =
        fields.iter().take(DESCRIBED_FIELDS_MAX).map(|(name, value)| format!("{name}={value:.60}"));
    format!("`{}`", Vec::from_iter(parts).join(", "))
}
