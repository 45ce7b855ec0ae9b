//! Generates the application's input from its samples. Each input depends only on its id.

use std::sync::Arc;

use kafka_client::Samples;
use kafka_wire::record_batch::BatchBuilder;
use scenario::application::Application;
use scenario::application_io::{Dependency, DependencyServer, Protocol, Sample};
use scenario::application_secrets::expand_variables;

use crate::ids;
use crate::schemas::{Registry, Schema};

/// The header from which the simulator reads the id of an input record.
pub(crate) const ID_HEADER: &str = "rehearsal-id";
/// Positions in the input, counted from 1.
const MALFORMED_POSITION: u64 = 10;
const FIRST_TOMBSTONE: u64 = 14;
const TOMBSTONE_INTERVAL: u64 = 50;
/// Not valid as UTF-8, Protobuf or Schema Registry framing.
const MALFORMED_VALUE: &[u8] = b"\xff{malformed";

#[derive(Debug)]
struct Encoding {
    schema: Schema,
    id: Option<u32>,
}

#[derive(Debug)]
pub struct InputSource {
    application: Application,
    key_encoding: Option<Encoding>,
    value_encoding: Option<Encoding>,
}

pub(crate) struct InputMessage {
    pub key: Vec<u8>,
    pub value: Option<Vec<u8>>,
    pub headers: Vec<(String, Vec<u8>)>,
}

fn position(id: u64) -> u64 {
    id - ids::FIRST + 1
}

/// Checks that the application's schema files can be read, and that its samples match them.
///
/// # Errors
/// A description of the problem, with a hint.
pub fn check_samples(application: &Application) -> Result<(), String> {
    InputSource::new(application, &mut Registry::default()).map(drop)
}

/// An id from the embedded registry would select an unrelated schema in the user's own.
fn check_schema_ids(application: &Application) -> Result<(), &'static str> {
    let entries = application.process.dependencies.iter().flat_map(|entry| expand_variables(entry));
    let has_own_registry = entries.flat_map(|entry| entry.parse()).any(|dependency| {
        matches!(
            dependency,
            Dependency { protocol: Protocol::Registry, server: DependencyServer::Real(_), .. }
        )
    });
    if !has_own_registry || application.input.is_unframed {
        Ok(())
    } else if application.input.key_schema.is_some() {
        Err("`key-schema` requires the embedded registry. Remove the registry:// dependency, or \
             write the encoded `key` with {hex:…}")
    } else if application.input.schema.is_some() && application.input.schema_id.is_none() {
        Err("`schema-id` is missing. Set it to the id that `schema` has in your registry")
    } else {
        Ok(())
    }
}

impl InputSource {
    /// Loads and registers the schemas, and verifies that each sample can be encoded.
    pub(crate) fn new(application: &Application, registry: &mut Registry) -> Result<Self, String> {
        check_schema_ids(application)?;
        let mut load = |file: &Option<String>, part: &str, id: Option<u32>| {
            let Some(file) = file else { return Ok::<_, String>(None) };
            let schema = Schema::load(file).map_err(|error| error.to_string())?;
            let topic = application.input.topic.as_deref().unwrap_or_default();
            let id = id.unwrap_or_else(|| registry.register(&format!("{topic}-{part}"), &schema));
            let id = if application.input.is_unframed { None } else { Some(id) };
            Ok(Some(Encoding { schema, id }))
        };
        let source = Self {
            value_encoding: load(&application.input.schema, "value", application.input.schema_id)?,
            key_encoding: load(&application.input.key_schema, "key", None)?,
            application: application.clone(),
        };
        for id in (ids::FIRST..).take(application.input.samples.len()) {
            source.message(id).map_err(|why| format!("sample {}: {why}", position(id)))?;
        }
        Ok(source)
    }

    fn sample(&self, id: u64) -> &Sample {
        let samples = &self.application.input.samples;
        &samples[(id - ids::FIRST) as usize % samples.len()]
    }

    fn key(&self, id: u64) -> u64 {
        self.application.input.keys.map_or(id, |keys| (id - ids::FIRST) % keys + 1)
    }

    fn is_tombstone(&self, id: u64) -> bool {
        self.application.input.has_tombstones
            && position(id) % TOMBSTONE_INTERVAL == FIRST_TOMBSTONE
    }

    fn is_malformed(&self, id: u64) -> bool {
        self.application.input.has_malformed_record && position(id) == MALFORMED_POSITION
    }

    /// Describes an input that need not have a result.
    pub(crate) fn irregularity(&self, id: u64) -> Option<&'static str> {
        if self.is_malformed(id) {
            Some("malformed")
        } else if self.is_tombstone(id) {
            Some("a tombstone")
        } else {
            None
        }
    }

    /// Whether the baseline includes the input. It omits those that must not affect other results.
    pub(crate) fn is_in_baseline(&self, id: u64) -> bool {
        !self.is_malformed(id) && (!self.is_tombstone(id) || self.application.input.keys.is_some())
    }

    /// Equal keys are in the same partition, and consecutive keys are in consecutive partitions.
    pub(crate) fn partition(&self, id: u64, partitions: usize) -> i32 {
        let template = self.sample(id).key.as_deref().unwrap_or("{key}");
        let slot = if template.contains("{key}") {
            self.key(id)
        } else if ["{id}", "{uuid}", "{n}"].iter().any(|name| template.contains(name)) {
            id
        } else {
            template.bytes().map(u64::from).sum()
        };
        (slot % partitions as u64) as i32
    }

    /// Replaces the placeholders in a template.
    pub(crate) fn fill(&self, template: &str, id: u64) -> Result<Vec<u8>, String> {
        let text = expand_variables(template)
            .map_err(|name| format!("the environment variable {name} is not set"))?
            .replace("{id}", &id.to_string())
            .replace("{uuid}", &format!("00000000-0000-4000-8000-{id:012}"))
            .replace("{n}", &position(id).to_string())
            .replace("{key}", &self.key(id).to_string());
        let mut parts = text.split("{hex:");
        let mut bytes = Vec::from(parts.next().unwrap_or_default());
        for part in parts {
            let invalid = "invalid `{hex:…}`; write two digits for each byte, as in {hex:00ff}";
            let (hex, rest) = part.split_once('}').ok_or(invalid)?;
            for start in (0..hex.len()).step_by(2) {
                let pair = hex.get(start..start + 2).ok_or(invalid)?;
                bytes.push(u8::from_str_radix(pair, 16).map_err(|_| invalid)?);
            }
            bytes.extend(rest.bytes());
        }
        Ok(bytes)
    }

    fn encode(
        &self,
        template: &str,
        encoding: Option<&Encoding>,
        id: u64,
    ) -> Result<Vec<u8>, String> {
        let bytes = self.fill(template, id)?;
        let Some(Encoding { schema, id }) = encoding else { return Ok(bytes) };
        schema.encode(&bytes, *id).map_err(|error| error.to_string())
    }

    pub(crate) fn message(&self, id: u64) -> Result<InputMessage, String> {
        let sample = self.sample(id);
        let regular_value = self.encode(&sample.value, self.value_encoding.as_ref(), id)?;
        let value = if self.is_malformed(id) {
            Some(MALFORMED_VALUE.to_vec())
        } else if self.is_tombstone(id) {
            None
        } else {
            Some(regular_value)
        };
        let mut headers = Vec::new();
        for (name, value) in sample.headers.iter().filter_map(|header| header.split_once('=')) {
            headers.push((name.to_owned(), self.fill(value, id)?));
        }
        headers.push((ID_HEADER.to_owned(), id.to_string().into()));
        let key_template = sample.key.as_deref().unwrap_or("{key}");
        let key = self.encode(key_template, self.key_encoding.as_ref(), id)?;
        Ok(InputMessage { key, value, headers })
    }
}

/// A sequence of inputs.
#[derive(Clone, Debug)]
pub struct InputSequence {
    pub(crate) source: Arc<InputSource>,
    pub ids: Arc<[u64]>,
}

impl Samples for InputSequence {
    fn partition(&self, send: u64, partitions: usize) -> i32 {
        self.source.partition(self.ids[send as usize], partitions)
    }

    fn append(&self, send: u64, timestamp_ms: i64, batch: &mut BatchBuilder) {
        let message = self.source.message(self.ids[send as usize]);
        let InputMessage { key, value, headers } = message.expect("the sequence was checked");
        let headers = Vec::from_iter(headers.iter().map(|(name, value)| [name.as_bytes(), value]));
        batch.push_with_headers(timestamp_ms, Some(&key), value.as_deref(), &headers);
    }
}
