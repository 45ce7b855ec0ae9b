//! Generates the application's input from its samples. Each input depends only on its id.

use std::collections::{BTreeMap, BTreeSet};

use kafka_client::partition_for_key;
use scenario::application::Application;
use scenario::application_io::{Dependency, DependencyServer, Protocol, Sample};
use scenario::application_secrets::expand_variables;
use serde_json::{Map, Value, json};

use crate::schemas::{Registry, Schema, load_output_schemas};
use crate::{exact_json, ids};

/// The header from which the simulator reads the id of an input record.
pub(crate) const ID_HEADER: &str = "rehearsal-id";
/// Positions in the input, counted from 1.
const MALFORMED_POSITION: u64 = 10;
const FIRST_TOMBSTONE: u64 = 14;
const TOMBSTONE_INTERVAL: u64 = 50;
/// Not valid as UTF-8, Protobuf or Schema Registry framing.
const MALFORMED_VALUE: &[u8] = b"\xff{malformed";
/// The second baseline run reverses the order of the partitions within this many inputs.
const REORDERED_INPUTS: usize = 12;
/// No further rotation is added to this many final inputs in order to reach a partition.
const FINAL_INPUTS_MAX: usize = 500;

#[derive(Debug)]
struct Encoding {
    schema: Schema,
    id: Option<u32>,
}

#[derive(Debug)]
pub struct InputSource {
    /// The default schemas have been copied to its samples.
    application: Application,
    /// Keyed by schema file. A registry gives a schema the same id under every subject.
    encodings: BTreeMap<String, Encoding>,
    has_several_topics: bool,
    /// Whether the samples of one rotation belong together.
    has_rounds: bool,
}

#[derive(Debug)]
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
    load_output_schemas(application.contract()).map_err(|error| error.to_string())?;
    InputSource::new(application, &mut Registry::default())?.preloaded().map(drop)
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
    } else if application
        .input
        .templates()
        .any(|own| own.schema.is_some() || own.key_schema.is_some())
    {
        Err("a schema in `samples` or `preload` requires the embedded registry. Remove the \
             registry:// dependency")
    } else if application.input.key_schema.is_some() {
        Err("`key-schema` requires the embedded registry. Remove the registry:// dependency, or \
             write the encoded `key` with {hex:…}")
    } else if application.input.schema.is_some() && application.input.schema_id.is_none() {
        Err("`schema-id` is missing. Set it to the id that `schema` has in your registry")
    } else {
        Ok(())
    }
}

/// Replaces `{env:NAME}`, the given placeholders and `{hex:…}`.
fn fill(template: &str, placeholders: &[(&str, String)]) -> Result<Vec<u8>, String> {
    let mut text = expand_variables(template)
        .map_err(|name| format!("the environment variable {name} is not set"))?;
    for (name, value) in placeholders {
        text = text.replace(*name, value);
    }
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

impl InputSource {
    /// Loads and registers the schemas, and verifies that each sample can be encoded.
    pub(crate) fn new(application: &Application, registry: &mut Registry) -> Result<Self, String> {
        check_schema_ids(application)?;
        let mut resolved = application.clone();
        for sample in &mut resolved.input.samples {
            sample.schema = sample.schema.take().or(application.input.schema.clone());
            sample.key_schema = sample.key_schema.take().or(application.input.key_schema.clone());
        }

        let input = &resolved.input;
        let mut encodings = BTreeMap::new();
        let mut registered = BTreeSet::new();
        for sample in input.templates() {
            for (part, file) in [("value", &sample.schema), ("key", &sample.key_schema)] {
                let Some(file) = file else { continue };
                let subject = format!("{}-{part}", input.topic_of(sample));
                if !registered.insert((subject.clone(), file.clone())) {
                    continue;
                }
                let schema = Schema::load(file).map_err(|error| error.to_string())?;
                let id = match input.schema_id {
                    Some(id) if input.schema.as_ref() == Some(file) => id,
                    _ => registry.register(&subject, &schema),
                };
                let id = if input.is_unframed { None } else { Some(id) };
                encodings.insert(file.clone(), Encoding { schema, id });
            }
        }

        let has_several_topics = input.topics().len() > 1;
        let has_rounds =
            has_several_topics || input.samples.iter().any(|sample| sample.uses("{round}"));
        let source = Self { application: resolved, encodings, has_several_topics, has_rounds };
        for id in (ids::FIRST..).take(application.input.samples.len()) {
            source.message(id).map_err(|why| format!("sample {}: {why}", position(id)))?;
        }
        Ok(source)
    }

    /// Which sample the input is made from, counted from 1.
    pub(crate) fn sample_number(&self, id: u64) -> usize {
        (id - ids::FIRST) as usize % self.application.input.samples.len() + 1
    }

    fn sample(&self, id: u64) -> &Sample {
        &self.application.input.samples[self.sample_number(id) - 1]
    }

    pub(crate) fn topic(&self, id: u64) -> &str {
        self.application.input.topic_of(self.sample(id))
    }

    fn round(&self, id: u64) -> u64 {
        let input = &self.application.input;
        let completed = (id - ids::FIRST) / input.samples.len() as u64;
        input.keys.map_or(completed, |keys| completed % keys) + 1
    }

    fn key(&self, id: u64) -> u64 {
        if self.has_several_topics {
            return self.round(id);
        }
        self.application.input.keys.map_or(id, |keys| (id - ids::FIRST) % keys + 1)
    }

    /// Whether there are other records with which an input could be joined.
    fn may_be_joined(&self) -> bool {
        self.has_several_topics || !self.application.input.preload.is_empty()
    }

    /// Whether the regular inputs that share this input's sample differ in nothing but their ids.
    pub(crate) fn differs_only_in_id(&self, id: u64) -> bool {
        let input = &self.application.input;
        let request = input.http.as_deref().unwrap_or_default();
        let has_counter = ["{n}", "{round}"]
            .into_iter()
            .any(|name| self.sample(id).uses(name) || request.contains(name));
        input.keys.is_none() && !has_counter && !self.may_be_joined()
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

    /// Equal keys are in the same partition. A join needs the partitioner of Kafka Streams.
    /// Otherwise, consecutive keys are in consecutive partitions.
    pub(crate) fn partition(&self, id: u64, partitions: usize) -> i32 {
        if self.may_be_joined() {
            // An input that cannot be encoded ends the run before it is sent.
            return self.message(id).map_or(0, |input| partition_for_key(&input.key, partitions));
        }
        let template = self.sample(id).key_template();
        let slot = if template.contains("{key}") {
            self.key(id)
        } else if template.contains("{round}") {
            self.round(id)
        } else if ["{id}", "{uuid}", "{n}"].iter().any(|name| template.contains(name)) {
            id
        } else {
            template.bytes().map(u64::from).sum()
        };
        (slot % partitions as u64) as i32
    }

    /// Whether two inputs have the same key or `{round}`, which may be a join key in their values.
    fn are_related(&self, ids: [u64; 2]) -> bool {
        let keys = ids.map(|id| self.fill(self.sample(id).key_template(), id));
        keys[0] == keys[1] || self.has_rounds && self.round(ids[0]) == self.round(ids[1])
    }

    /// Varies the order across partitions, but not that of related inputs. `partitions` must divide
    /// the partition count of each input topic.
    pub(crate) fn reordered(&self, ids: &[u64], partitions: usize) -> Vec<u64> {
        let mut inputs =
            Vec::from_iter(ids.iter().map(|id| (*id, self.partition(*id, partitions))));
        for chunk in inputs.chunks_mut(REORDERED_INPUTS) {
            for index in 1..chunk.len() {
                let (id, partition) = chunk[index];
                let predecessor = chunk[..index].iter().rposition(|&(other, other_partition)| {
                    other_partition >= partition || self.are_related([other, id])
                });
                chunk[predecessor.map_or(0, |at| at + 1)..=index].rotate_right(1);
            }
        }
        inputs.into_iter().map(|(id, _)| id).collect()
    }

    /// Rounds a number of inputs up, so that none of them lacks the rest of its rotation.
    pub fn whole_rounds(&self, count: u64) -> u64 {
        let samples = self.application.input.samples.len() as u64;
        if self.has_rounds { count.next_multiple_of(samples) } else { count }
    }

    /// The inputs after the faults, for every sample, and every partition of those before `first`.
    /// `partitions` has the partition count of each input topic.
    pub fn final_ids(&self, first: u64, partitions: &BTreeMap<&str, usize>) -> Vec<u64> {
        let destination = |id: u64| {
            let topic = self.topic(id);
            (topic, self.partition(id, partitions.get(topic).copied().unwrap_or(1)))
        };
        let mut unreached = BTreeSet::from_iter((ids::FIRST..first).map(destination));
        let samples = self.application.input.samples.len().min(FINAL_INPUTS_MAX);
        let minimum = samples.max(partitions.values().sum());
        let mut inputs = Vec::new();
        for id in first.. {
            let is_enough = inputs.len() >= minimum
                && (unreached.is_empty() || inputs.len() >= FINAL_INPUTS_MAX);
            if is_enough && (!self.has_rounds || self.sample_number(id) == 1) {
                break;
            }
            unreached.remove(&destination(id));
            inputs.push(id);
        }
        inputs
    }

    fn placeholders(&self, id: u64) -> [(&'static str, String); 5] {
        [
            ("{id}", id.to_string()),
            ("{uuid}", format!("00000000-0000-4000-8000-{id:012}")),
            ("{n}", position(id).to_string()),
            ("{key}", self.key(id).to_string()),
            ("{round}", self.round(id).to_string()),
        ]
    }

    /// Replaces the placeholders in a template.
    pub(crate) fn fill(&self, template: &str, id: u64) -> Result<Vec<u8>, String> {
        fill(template, &self.placeholders(id))
    }

    fn encode(&self, bytes: Vec<u8>, schema_file: Option<&str>) -> Result<Vec<u8>, String> {
        let Some(file) = schema_file else { return Ok(bytes) };
        let Encoding { schema, id } = &self.encodings[file];
        schema.encode(&bytes, *id).map_err(|error| error.to_string())
    }

    fn build(
        &self,
        sample: &Sample,
        placeholders: &[(&str, String)],
    ) -> Result<InputMessage, String> {
        let value = self.encode(fill(&sample.value, placeholders)?, sample.schema.as_deref())?;
        let key =
            self.encode(fill(sample.key_template(), placeholders)?, sample.key_schema.as_deref())?;
        let mut headers = Vec::new();
        for (name, value) in sample.headers.iter().filter_map(|header| header.split_once('=')) {
            headers.push((name.to_owned(), fill(value, placeholders)?));
        }
        Ok(InputMessage { key, value: Some(value), headers })
    }

    pub(crate) fn message(&self, id: u64) -> Result<InputMessage, String> {
        let mut message = self.build(self.sample(id), &self.placeholders(id))?;
        if self.is_malformed(id) {
            message.value = Some(MALFORMED_VALUE.to_vec());
        } else if self.is_tombstone(id) {
            message.value = None;
        }
        message.headers.push((ID_HEADER.to_owned(), id.to_string().into()));
        Ok(message)
    }

    /// The records of `preload`, keyed by topic.
    pub(crate) fn preloaded(&self) -> Result<BTreeMap<&str, Vec<InputMessage>>, String> {
        let input = &self.application.input;
        let mut topics: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (index, record) in input.preload.iter().enumerate() {
            let keys = if record.uses("{key}") { input.keys.unwrap_or(1) } else { 1 };
            for key in 1..=keys {
                let message = self
                    .build(record, &[("{key}", key.to_string())])
                    .map_err(|why| format!("entry {} of `preload`: {why}", index + 1))?;
                topics.entry(input.topic_of(record)).or_default().push(message);
            }
        }
        Ok(topics)
    }

    /// Describes an input as it is before schema encoding.
    pub(crate) fn to_json(&self, id: u64) -> Value {
        let sample = self.sample(id);
        let text = |template: &str| {
            let bytes = self.fill(template, id).expect("the input was sent");
            String::from_utf8_lossy(&bytes).into_owned()
        };
        let value = if self.is_malformed(id) {
            Value::from(String::from_utf8_lossy(MALFORMED_VALUE))
        } else if self.is_tombstone(id) {
            Value::Null
        } else {
            let value = text(&sample.value);
            exact_json::parse(&value).unwrap_or(Value::String(value))
        };
        let mut headers = Map::new();
        for (name, value) in sample.headers.iter().filter_map(|header| header.split_once('=')) {
            headers.insert(name.to_owned(), Value::String(text(value)));
        }
        let mut input = json!({
            "id": id,
            "topic": self.topic(id),
            "sample": self.sample_number(id),
            "key": text(sample.key_template()),
            "value": value,
            "headers": headers,
        });
        if self.is_malformed(id) {
            input["malformed"] = Value::Bool(true);
        }
        input
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Orders and payments, which share a join key in their values.
    fn join(key: &str) -> InputSource {
        let mut application = Application::new("join");
        application.input.topic = Some("orders".into());
        application.input.samples = vec![Sample { key: Some(key.into()), .."[{round}]".into() }];
        application.input.add_topic("payments");
        InputSource::new(&application, &mut Registry::default()).expect("the samples are valid")
    }

    #[test]
    fn a_rotation_shares_its_key_and_the_partition_that_java_chooses() {
        let source = join("{key}");
        for (id, topic) in [(ids::FIRST + 40, "orders"), (ids::FIRST + 41, "payments")] {
            let input = source.to_json(id);
            assert_eq!(input["topic"], topic);
            assert_eq!(input["key"], "21");
            assert_eq!(input["value"], json!([21]));
            assert_eq!(source.partition(id, 100), 40);
        }
    }

    #[test]
    fn reordering_keeps_the_order_within_a_rotation() {
        let ids = Vec::from_iter(ids::FIRST..ids::FIRST + 60);
        let reordered = join("{id}").reordered(&ids, 3);
        assert_ne!(reordered, ids);
        let index = |id: u64| reordered.iter().position(|other| *other == id);
        assert!(ids.iter().step_by(2).all(|id| index(*id) < index(*id + 1)));
    }

    #[test]
    fn the_final_inputs_reach_every_partition_and_end_a_rotation() {
        let source = join("{key}");
        let ids = source.final_ids(ids::FIRST + 201, &[("orders", 5), ("payments", 5)].into());
        let reached = ids.iter().map(|id| (source.topic(*id), source.partition(*id, 5)));
        assert_eq!(BTreeSet::from_iter(reached).len(), 10);
        assert_eq!(ids.last().map(|id| source.topic(*id)), Some("payments"));
    }
}
