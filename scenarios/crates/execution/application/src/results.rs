//! Converts records, HTTP calls, rows and reports to one form, in which they can be compared.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use bytes::Bytes;
use kafka_wire::record_batch::{self, Record, RecordBatchHeader};
use scenario::application::{Application, IdLocation};
use serde_json::Value;

use crate::http::HttpRequest;
use crate::ids;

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

    pub fn is_dead_letters(&self, application: &Application) -> bool {
        matches!(self, Self::Topic(name) if application.results.dead_letters.as_ref() == Some(name))
    }

    /// Whether the sink's contents are results. The internal topics of Kafka Streams and similar
    /// frameworks hold intermediate state.
    pub fn is_verified(&self, application: &Application) -> bool {
        let name = self.to_string();
        match self {
            _ if application.results.ignore.contains(&name) => false,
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

/// One result.
#[derive(Clone, Debug)]
pub struct ResultItem {
    pub sink: Sink,
    /// Results are ordered within each partition of a sink.
    pub partition: i32,
    /// The ids in the result, sorted. Without an input, this is the application's own id.
    pub ids: Vec<String>,
    pub fields: Fields,
    /// Whether the value or body is binary and contains several ids, which `fields` cannot show.
    pub is_binary_batch: bool,
}

fn add_json(fields: &mut Fields, name: String, value: Value) {
    match value {
        Value::Object(entries) => {
            for (key, item) in entries {
                add_json(fields, format!("{name}.{key}"), item);
            }
        }
        Value::Array(items) => {
            for (index, item) in items.into_iter().enumerate() {
                add_json(fields, format!("{name}.{index}"), item);
            }
        }
        Value::String(text) => add_field(fields, name, text.as_bytes()),
        other => {
            fields.insert(name, other.to_string());
        }
    }
}

fn add_field(fields: &mut Fields, name: String, bytes: &[u8]) {
    let is_structured = matches!(bytes.trim_ascii_start().first(), Some(b'{' | b'['));
    if is_structured && let Ok(value) = serde_json::from_slice(bytes) {
        add_json(fields, name, value);
    } else {
        fields.insert(name, ids::display(bytes));
    }
}

fn find_ids(parts: impl IntoIterator<Item = impl AsRef<[u8]>>, last_id: u64) -> Vec<String> {
    let ids = parts.into_iter().flat_map(|part| ids::find(part.as_ref(), last_id));
    BTreeSet::from_iter(ids).iter().map(u64::to_string).collect()
}

fn is_binary_batch(bytes: &[u8], last_id: u64) -> bool {
    ids::as_text(bytes).is_none() && ids::find(bytes, last_id).len() > 1
}

/// In each function, `last_id` is the highest id that an input has had so far.
impl ResultItem {
    pub fn of_batch(
        batch: &Bytes,
        topic: &str,
        partition: i32,
        application: &Application,
        last_id: u64,
    ) -> Vec<Self> {
        let mut items = Vec::new();
        let mut add = |_, record: &Record, raw: &[u8]| {
            let mut fields = Fields::new();
            if let Some(key) = &record.key {
                add_field(&mut fields, "key".to_owned(), key);
            }
            if let Some(value) = &record.value {
                add_field(&mut fields, "value".to_owned(), value);
            }

            let location = application.results.id_location.as_ref();
            let ids = if !application.has_input() {
                let id = ids::locate(record, raw, location.unwrap_or(&IdLocation::Key));
                id.iter().map(|id| ids::display(id)).collect()
            } else if let Some(location) = location
                && application.has_results_in(topic)
            {
                find_ids(ids::locate(record, raw, location), last_id)
            } else {
                let headers = record_batch::headers(raw).unwrap_or_default();
                let headers = headers.iter().map(|(_, value)| value);
                find_ids(headers.chain(&record.key).chain(&record.value), last_id)
            };

            let sink = Sink::Topic(topic.to_owned());
            let is_binary_batch = record.value.iter().any(|value| is_binary_batch(value, last_id));
            items.push(Self { sink, partition, ids, fields, is_binary_batch });
        };

        // The broker rejects a batch that cannot be read.
        let _ = RecordBatchHeader::read(batch)
            .and_then(|header| record_batch::visit_records(&header, batch, &mut add));
        items
    }

    pub fn of_request(name: &str, request: &HttpRequest, last_id: u64) -> Self {
        let body = request.decoded_body();
        let mut fields = Fields::from([("path".to_owned(), request.path.clone())]);
        add_field(&mut fields, "body".to_owned(), &body);
        let ids = find_ids([request.path.as_bytes(), &body], last_id);
        let is_binary_batch = is_binary_batch(&body, last_id);
        Self { sink: Sink::Http(name.to_owned()), partition: 0, ids, fields, is_binary_batch }
    }

    /// A line is JSON, or has columns that are separated by tabs, `|`, commas or spaces.
    pub fn of_line(sink: Sink, line: &str, last_id: u64) -> Self {
        let mut fields = Fields::new();
        if let Ok(object @ Value::Object(_)) = line.parse() {
            add_json(&mut fields, "row".to_owned(), object);
        } else {
            let separator = ['\t', '|', ','].into_iter().find(|letter| line.contains(*letter));
            for (number, column) in
                (1..).zip(line.trim_matches(' ').split(separator.unwrap_or(' ')))
            {
                add_field(&mut fields, format!("column{number}"), column.as_bytes());
            }
        }
        Self { sink, partition: 0, ids: find_ids([line], last_id), fields, is_binary_batch: false }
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
