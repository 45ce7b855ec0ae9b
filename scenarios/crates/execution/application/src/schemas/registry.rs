//! The part of Confluent Schema Registry's REST API that serializers and deserializers call.
//! Compatibility is never enforced, and nothing can be deleted.

use std::cell::OnceCell;
use std::collections::BTreeMap;

use percent_encoding::percent_decode_str;
use serde_json::{Value, json};

use super::{Avro, Format, ProtoFile, Protobuf, References, Schema, split_frame};

/// Confluent's error code, which starts with the HTTP status, and its message.
struct ApiError(u16, &'static str);

const NOT_FOUND: ApiError = ApiError(404, "HTTP 404 Not Found");
const SUBJECT_NOT_FOUND: ApiError = ApiError(40401, "Subject not found.");
const VERSION_NOT_FOUND: ApiError = ApiError(40402, "Version not found.");
const SCHEMA_NOT_FOUND: ApiError = ApiError(40403, "Schema not found");
const INVALID_SCHEMA: ApiError = ApiError(42201, "Invalid schema");
const INVALID_VERSION: ApiError = ApiError(42202, "The version is not a valid version id.");
const INVALID_LEVEL: ApiError = ApiError(42203, "Invalid compatibility level");

/// An in-memory, deterministic schema registry without I/O.
#[derive(Debug, Default)]
pub struct Registry {
    /// Schema id N is at index N - 1.
    entries: Vec<RegisteredSchema>,
    /// Each subject's schema ids. Version N is at index N - 1.
    subjects: BTreeMap<String, Vec<usize>>,
    /// Compatibility levels by subject. The empty subject holds the global level.
    levels: BTreeMap<String, String>,
}

#[derive(Debug)]
struct RegisteredSchema {
    schema_type: String,
    text: String,
    references: Vec<Value>,
    /// Set only for Protobuf schemas that were loaded from a file.
    descriptor: Option<String>,
    /// Parsed when the first value is decoded. Holds `None` if the schema cannot be parsed.
    format: OnceCell<Option<Format>>,
}

impl RegisteredSchema {
    fn new(schema_type: &str, text: &str, references: Vec<Value>) -> RegisteredSchema {
        RegisteredSchema {
            schema_type: schema_type.into(),
            text: text.into(),
            references,
            descriptor: None,
            format: OnceCell::new(),
        }
    }

    fn from_request(body: &Value) -> Result<RegisteredSchema, ApiError> {
        let text = body["schema"].as_str().ok_or(INVALID_SCHEMA)?;
        let kind = body["schemaType"].as_str().filter(|kind| !kind.is_empty()).unwrap_or("AVRO");
        let is_json = matches!(kind, "AVRO" | "JSON") && text.parse::<Value>().is_ok();
        if !is_json && kind != "PROTOBUF" {
            return Err(INVALID_SCHEMA);
        }
        Ok(RegisteredSchema::new(
            kind,
            text,
            body["references"].as_array().cloned().unwrap_or_default(),
        ))
    }

    /// Two entries are the same schema if their keys are equal.
    fn key(&self) -> (&str, Value, &[Value]) {
        let content = self.text.parse().unwrap_or_else(|_| json!(self.text));
        (&self.schema_type, content, &self.references)
    }
}

impl Registry {
    /// Returns the schema's id, counted from 1. Protobuf imports are registered first, as
    /// references whose subject is the import path.
    pub fn register(&mut self, subject: &str, schema: &Schema) -> u32 {
        let entry = match &schema.format {
            Format::Avro(avro) => RegisteredSchema::new("AVRO", avro.text(), Vec::new()),
            Format::Json => RegisteredSchema::new("JSON", &schema.text, Vec::new()),
            Format::Protobuf(protobuf) => {
                let entry = |file: &ProtoFile, known: &BTreeMap<_, Value>| {
                    let descriptor = Some(file.descriptor.clone());
                    let references =
                        file.imports.iter().filter_map(|name| known.get(name).cloned());
                    RegisteredSchema {
                        descriptor,
                        ..RegisteredSchema::new("PROTOBUF", &file.text, references.collect())
                    }
                };

                let (root, imports) = protobuf.files().split_last().expect("there is a root file");
                let mut known = BTreeMap::new();
                for file in imports {
                    let name = &file.name;
                    let (_, version) = self.insert(name, entry(file, &known));
                    known.insert(name, json!({"name": name, "subject": name, "version": version}));
                }
                entry(root, &known)
            }
        };
        self.insert(subject, entry).0 as u32
    }

    /// Decodes a value in Confluent's wire format. Returns `None` unless its schema is registered
    /// and accounts for every byte and field.
    pub fn decode(&self, bytes: &[u8]) -> Option<Value> {
        let (id, payload) = split_frame(bytes)?;
        self.format(id)?.decode(payload, true)
    }

    /// The name of a value's Avro record or Protobuf message, which its fields do not show.
    pub fn type_name(&self, bytes: &[u8]) -> Option<String> {
        let (id, payload) = split_frame(bytes)?;
        match self.format(id)? {
            Format::Avro(avro) => avro.type_name(),
            Format::Protobuf(protobuf) => protobuf.type_name(payload),
            Format::Json => None,
        }
    }

    fn format(&self, id: u32) -> Option<&Format> {
        let entry = self.entries.get((id as usize).checked_sub(1)?)?;
        entry.format.get_or_init(|| self.parse(entry)).as_ref()
    }

    fn parse(&self, entry: &RegisteredSchema) -> Option<Format> {
        match entry.schema_type.as_str() {
            "AVRO" => Avro::parse(&entry.text, &self.references(entry)?).map(Format::Avro),
            "JSON" => Some(Format::Json),
            _ => Protobuf::parse(&entry.text, &self.references(entry)?).map(Format::Protobuf),
        }
    }

    /// Returns `None` if a reference is unknown, or if one name refers to different schemas.
    fn references<'a>(&'a self, entry: &'a RegisteredSchema) -> Option<References<'a>> {
        let mut found = References::new();
        let mut pending = Vec::from_iter(&entry.references);
        while let Some(reference) = pending.pop() {
            let ids = self.subjects.get(reference["subject"].as_str()?)?;
            let id = match reference["version"].as_i64()? {
                -1 => ids.last()?,
                version => ids.get(usize::try_from(version).ok()?.checked_sub(1)?)?,
            };
            let target = &self.entries[id - 1];
            match found.insert(reference["name"].as_str()?, &target.text) {
                None => pending.extend(&target.references),
                Some(text) if text != target.text => return None,
                Some(_) => {}
            }
        }
        Some(found)
    }

    /// Whether a request path identifies a registry client. Excludes paths that other APIs
    /// commonly have, such as `/config` and `/subjects/42`, although `handle` serves them.
    pub fn serves(path: &str) -> bool {
        let (segments, query) = split_target(path);
        match segments[..] {
            ["schemas", "ids", id, ..] => id.parse::<u32>().is_ok(),
            ["subjects"] | ["schemas", "types"] | ["subjects", _, "versions", ..] => true,
            ["compatibility", "subjects", _, "versions", ..] => true,
            ["associations", "resources", _, ..] => true,
            ["subjects", _] if query.contains("normalize=") => true,
            ["subjects" | "config", name] => name.ends_with("-value") || name.ends_with("-key"),
            _ => false,
        }
    }

    /// Returns the HTTP status and JSON body of the response.
    pub fn handle(&mut self, method: &str, path_and_query: &str, body: &[u8]) -> (u16, String) {
        match self.route(method, path_and_query, &serde_json::from_slice(body).unwrap_or_default())
        {
            Ok(response) => (200, response.to_string()),
            Err(ApiError(code, message)) => {
                let status = if code < 1000 { code } else { code / 100 };
                (status, json!({"error_code": code, "message": message}).to_string())
            }
        }
    }

    fn route(&mut self, method: &str, target: &str, body: &Value) -> Result<Value, ApiError> {
        let (segments, query) = split_target(target);
        let decoded: Vec<_> =
            segments.into_iter().map(|text| percent_decode_str(text).decode_utf8_lossy()).collect();
        let segments: Vec<&str> = decoded.iter().map(AsRef::as_ref).collect();

        Ok(match (method, &segments[..]) {
            ("GET", []) => json!({}),
            ("GET", ["schemas", "types"]) => json!(["JSON", "PROTOBUF", "AVRO"]),
            ("GET", ["schemas", "ids", id, rest @ ..]) => {
                let id = id.parse().ok().filter(|id| (1..=self.entries.len()).contains(id));
                let id = id.ok_or(SCHEMA_NOT_FOUND)?;
                let versions = self.subjects.iter().filter_map(|(subject, ids)| {
                    Some(json!({"subject": subject, "version": version_of(ids, id)?}))
                });
                match rest {
                    [] => self.describe(id, query),
                    ["versions"] => versions.collect(),
                    ["subjects"] => versions.map(|version| version["subject"].clone()).collect(),
                    _ => return Err(NOT_FOUND),
                }
            }
            ("GET", ["subjects"]) => self.subjects.keys().cloned().collect(),
            ("GET", ["subjects", subject, "versions"]) => (1..=self.ids(subject)?.len()).collect(),
            ("GET", ["subjects", subject, "versions", version]) => {
                self.describe_version(subject, self.version(subject, version)?, query)?
            }
            ("POST", ["subjects", subject, "versions"]) => {
                let (_, version) = self.insert(subject, RegisteredSchema::from_request(body)?);
                self.describe_version(subject, version, query)?
            }
            ("POST", ["subjects", subject]) => {
                let wanted = RegisteredSchema::from_request(body)?;
                let entries = self.ids(subject)?.iter().map(|id| &self.entries[id - 1]);
                let mut index = entries.clone().position(|entry| entry.key() == wanted.key());
                // Clients derive Protobuf schemas from generated code, so the text never equals
                // the file's. Assume that the client means the subject's latest file.
                if index.is_none() && wanted.schema_type == "PROTOBUF" {
                    index = entries.clone().rposition(|entry| entry.descriptor.is_some());
                }
                self.describe_version(subject, index.ok_or(SCHEMA_NOT_FOUND)? + 1, query)?
            }
            ("POST", ["compatibility", "subjects", _, "versions", ..]) => {
                RegisteredSchema::from_request(body).map(|_| json!({"is_compatible": true}))?
            }
            ("GET", ["config", subject @ ..]) => {
                let level = self.levels.get(&subject.concat());
                if level.is_none() && !subject.is_empty() && !query.contains("defaultToGlobal=true")
                {
                    return Err(ApiError(40408, "Subject has no compatibility level configured"));
                }
                let level = level.or(self.levels.get("")).map_or("BACKWARD", String::as_str);
                json!({"compatibilityLevel": level})
            }
            ("PUT", ["config", subject @ ..]) => {
                let level = body["compatibility"].as_str().ok_or(INVALID_LEVEL)?;
                self.levels.insert(subject.concat(), level.into());
                json!({"compatibility": level})
            }
            ("GET", ["mode"] | ["mode", _]) => json!({"mode": "READWRITE"}),
            // Includes `/associations`, where a 404 makes clients use the topic name strategy.
            _ => return Err(NOT_FOUND),
        })
    }

    /// Returns the schema id and the version.
    fn insert(&mut self, subject: &str, entry: RegisteredSchema) -> (usize, usize) {
        let index = self.entries.iter().position(|known| known.key() == entry.key());
        let id = index.unwrap_or(self.entries.len()) + 1;
        match self.entries.get_mut(id - 1) {
            Some(known) => known.descriptor = known.descriptor.take().or(entry.descriptor),
            None => self.entries.push(entry),
        }
        let ids = self.subjects.entry(subject.into()).or_default();
        if !ids.contains(&id) {
            ids.push(id);
        }
        (id, version_of(ids, id).expect("the subject contains the id"))
    }

    fn ids(&self, subject: &str) -> Result<&Vec<usize>, ApiError> {
        self.subjects.get(subject).ok_or(SUBJECT_NOT_FOUND)
    }

    fn version(&self, subject: &str, text: &str) -> Result<usize, ApiError> {
        match text {
            "latest" | "-1" => Ok(self.ids(subject)?.len()),
            _ => text.parse().ok().filter(|version| *version > 0).ok_or(INVALID_VERSION),
        }
    }

    fn describe(&self, id: usize, query: &str) -> Value {
        let entry = &self.entries[id - 1];
        let text = match &entry.descriptor {
            Some(descriptor) if query.contains("format=serialized") => descriptor,
            _ => &entry.text,
        };
        let mut response = json!({"schema": text});
        if entry.schema_type != "AVRO" {
            response["schemaType"] = json!(entry.schema_type);
        }
        if !entry.references.is_empty() {
            response["references"] = json!(entry.references);
        }
        response
    }

    fn describe_version(
        &self,
        subject: &str,
        version: usize,
        query: &str,
    ) -> Result<Value, ApiError> {
        let id = *self.ids(subject)?.get(version - 1).ok_or(VERSION_NOT_FOUND)?;
        let mut response = self.describe(id, query);
        response["id"] = json!(id);
        response["subject"] = json!(subject);
        response["version"] = json!(version);
        Ok(response)
    }
}

fn version_of(ids: &[usize], id: usize) -> Option<usize> {
    ids.iter().position(|known| *known == id).map(|index| index + 1)
}

/// Splits a request target into its path segments and query.
fn split_target(target: &str) -> (Vec<&str>, &str) {
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    (path.split('/').filter(|segment| !segment.is_empty()).collect(), query)
}
