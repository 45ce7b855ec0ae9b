//! Describes a decoded message in one line, and finds its partitions and errors.

use std::fmt::Write;

use cluster::secrets;
use kafka_proxy::frames::TopicNames;
use kafka_wire::error;
use kafka_wire::record_batch::split_batches;
use kafka_wire::value::{Fields, Value};

use crate::deploy::Deployment;
use crate::recording::client_connection::Header;

/// A longer list is cut off.
const LISTED_MAX: usize = 12;

/// The fields that can hold a partition number, or a list of them.
const PARTITION_FIELDS: [&str; 3] = ["partition", "partition_index", "index"];
const PARTITION_LIST_FIELDS: [&str; 2] = ["partitions", "partition_indexes"];

/// The APIs that nodes call continuously while nothing changes.
const ROUTINE_APIS: [&str; 17] = [
    "AddOffsetsToTxn",
    "AddPartitionsToTxn",
    "ApiVersions",
    "BeginQuorumEpoch",
    "BrokerHeartbeat",
    "ConsumerGroupHeartbeat",
    "EndTxn",
    "Fetch",
    "FindCoordinator",
    "Heartbeat",
    "ListOffsets",
    "Metadata",
    "OffsetCommit",
    "Produce",
    "TxnOffsetCommit",
    "WriteTxnMarkers",
    "ping",
];

/// A decoded request or response.
pub(super) struct Body {
    pub api: &'static str,
    /// `None` unless this is a Kafka message.
    pub version: Option<i16>,
    pub value: Value,
}

impl Body {
    pub const CONNECT: Self = Self { api: "Connect", version: None, value: Value::Null };

    /// Whether a successful exchange is only interesting if it differs from the previous one. That
    /// includes everything that a scenario's client asks of ZooKeeper.
    pub fn is_routine(&self, is_from_client: bool) -> bool {
        ROUTINE_APIS.contains(&self.api) || is_from_client && self.version.is_none()
    }
}

/// A decoded request, with what is needed to find and decode its response.
pub(super) struct SentRequest {
    /// The correlation id or xid; `None` for ZooKeeper's handshake.
    pub id: Option<i32>,
    pub body: Body,
    /// `None` for a request to ZooKeeper.
    pub header: Option<Header>,
    pub expects_response: bool,
}

#[derive(Default)]
pub(super) struct Summary {
    pub partitions: Vec<String>,
    pub errors: Vec<String>,
    /// Whether a leader told a follower to truncate its log.
    pub has_divergence: bool,
}

fn add_new(all: &mut Vec<String>, text: String) {
    if !all.contains(&text) {
        all.push(text);
    }
}

pub(super) struct Describer<'a> {
    pub topics: &'a TopicNames,
    pub deployment: &'a Deployment,
}

impl Describer<'_> {
    /// The topic that a structure names, either directly or by its id.
    fn topic_of<'v>(&'v self, fields: &'v Fields) -> Option<&'v str> {
        let image = &self.deployment.history.kafka.metadata;
        fields.0.iter().find_map(|(name, value)| {
            let topic = match value {
                Value::Topic(topic) => topic,
                Value::Uuid(id) if *name == "topic_id" => {
                    image.topic_name(*id).map_or(self.topics.resolve("", *id), |name| name)
                }
                _ => "",
            };
            if topic.is_empty() { None } else { Some(topic) }
        })
    }

    /// The name of an error in a field, unless it is `NONE`. ZooKeeper's errors are already names.
    fn error_in(&self, name: &str, value: &Value) -> Option<String> {
        match (value, value.as_error_code(name)) {
            (Value::Text(error), _) if name == "error" => Some(error.clone()),
            (_, None | Some(error::NONE)) => None,
            (_, Some(code)) => Some(self.deployment.release.error_name(code).into_owned()),
        }
    }

    pub fn summarise(&self, request: &Value, response: Option<&Value>) -> Summary {
        let mut summary = Summary::default();
        self.add_to_summary(request, None, &mut summary);
        if let Some(response) = response {
            self.add_to_summary(response, None, &mut summary);
        }
        summary.partitions.sort();
        summary.partitions.dedup();
        summary
    }

    fn add_to_summary(&self, value: &Value, topic: Option<&str>, summary: &mut Summary) {
        let fields = match value {
            Value::Struct(fields) => fields,
            Value::List(items) => {
                for item in items {
                    self.add_to_summary(item, topic, summary);
                }
                return;
            }
            _ => return,
        };

        let topic = self.topic_of(fields).or(topic);
        for (name, value) in &fields.0 {
            let numbers = match value {
                Value::List(items) if PARTITION_LIST_FIELDS.contains(name) => &items[..],
                Value::Number(_) if PARTITION_FIELDS.contains(name) => std::slice::from_ref(value),
                _ => &[],
            };
            for number in numbers {
                if let (Some(topic), Value::Number(number)) = (topic, number) {
                    summary.partitions.push(format!("{topic}-{number}"));
                }
            }

            if let Some(error) = self.error_in(name, value) {
                add_new(&mut summary.errors, error);
            }
            summary.has_divergence |= *name == "diverging_epoch" && !is_empty(name, value);
            self.add_to_summary(value, topic, summary);
        }
    }

    /// Lists a message's fields as `name=value`, without the empty ones. A nested structure is in
    /// parentheses, after the name of its topic or partition.
    pub fn describe(&self, message: &Value) -> String {
        let mut text = String::new();
        if let Value::Struct(fields) = message {
            self.write_fields(fields, None, &mut text).expect("writing to a string cannot fail");
        }
        text
    }

    fn write_fields(
        &self,
        fields: &Fields,
        topic: Option<&str>,
        out: &mut String,
    ) -> std::fmt::Result {
        let mut separator = "";
        for (name, value) in &fields.0 {
            let is_in_heading = topic.is_some()
                && match value {
                    Value::Topic(_) => true,
                    Value::Number(_) => PARTITION_FIELDS.contains(name),
                    _ => *name == "topic_id",
                };
            if is_in_heading || is_empty(name, value) {
                continue;
            }

            out.push_str(separator);
            separator = " ";
            match (value, self.error_in(name, value)) {
                (_, Some(error)) => write!(out, "error={error}")?,
                (Value::Text(setting), _) if *name == "value" => {
                    let key =
                        if let Some(Value::Text(key)) = fields.get("name") { key } else { "" };
                    write!(out, "value={:?}", secrets::mask_value(key, setting))?;
                }
                (Value::Bytes(batches), _) if *name == "records" => {
                    let batches = split_batches(batches).unwrap_or_default();
                    let count: i64 =
                        batches.iter().map(|(header, _)| i64::from(header.record_count)).sum();
                    write!(out, "records={count}")?;
                }
                _ => {
                    write!(out, "{}=", name.trim_start_matches("r#"))?;
                    self.write_value(value, topic, out)?;
                }
            }
        }
        Ok(())
    }

    fn write_value(
        &self,
        value: &Value,
        topic: Option<&str>,
        out: &mut String,
    ) -> std::fmt::Result {
        match value {
            Value::Null => write!(out, "null"),
            Value::Bool(flag) => write!(out, "{flag}"),
            Value::Number(number) => write!(out, "{number}"),
            Value::Text(text) if text.contains(' ') => write!(out, "{text:?}"),
            Value::Text(text) | Value::Topic(text) => write!(out, "{}", text.escape_debug()),
            Value::Uuid(id) => write!(out, "{id}"),
            // The contents may be a password or a user's record.
            Value::Bytes(bytes) => write!(out, "<{} bytes>", bytes.len()),
            Value::List(items) => {
                out.push('[');
                for (index, item) in items.iter().take(LISTED_MAX).enumerate() {
                    if index > 0 {
                        out.push_str(", ");
                    }
                    self.write_value(item, topic, out)?;
                }
                if items.len() > LISTED_MAX {
                    write!(out, ", and {} more", items.len() - LISTED_MAX)?;
                }
                write!(out, "]")
            }
            Value::Struct(fields) => {
                let named_topic = self.topic_of(fields);
                let topic = named_topic.or(topic);
                match (topic, PARTITION_FIELDS.iter().find_map(|name| fields.get(name))) {
                    (Some(topic), Some(Value::Number(number))) => write!(out, "{topic}-{number}")?,
                    _ => out.push_str(named_topic.unwrap_or_default()),
                }
                out.push('(');
                self.write_fields(fields, topic, out)?;
                write!(out, ")")
            }
        }
    }
}

/// Whether a field says nothing: it is absent, or only describes a feature that is not simulated.
fn is_empty(name: &str, value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Text(text) | Value::Topic(text) => text.is_empty(),
        Value::Uuid(id) => id.is_nil(),
        Value::Bytes(bytes) => bytes.is_empty(),
        Value::List(items) => items.is_empty() || name == "api_keys",
        // An optional structure whose fields are all unknown.
        Value::Struct(fields) => fields.0.iter().all(|(_, value)| *value == Value::Number(-1)),
        Value::Bool(_) | Value::Number(_) => {
            value.as_error_code(name) == Some(error::NONE)
                || name == "throttle_time_ms"
                || name.ends_with("authorized_operations")
        }
    }
}
