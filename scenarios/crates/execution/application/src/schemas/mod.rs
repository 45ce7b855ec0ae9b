//! Converts between JSON and Avro, Protobuf or JSON Schema records, and serves their schemas.

#[cfg(feature = "schemas")]
mod avro;
#[cfg(feature = "schemas")]
mod avro_file;
#[cfg(not(feature = "schemas"))]
mod no_libraries;
mod output;
#[cfg(feature = "schemas")]
mod proto_imports;
#[cfg(feature = "schemas")]
mod protobuf;
mod registry;
#[cfg(all(test, feature = "schemas"))]
mod tests;

use std::collections::BTreeMap;
use std::fmt::{self, Display};
use std::path::{Path, PathBuf};

use serde_json::Value;

#[cfg(not(feature = "schemas"))]
use no_libraries::{Avro, Protobuf};
pub use output::{OutputDecoder, load_output_schemas};
pub use registry::Registry;
#[cfg(feature = "schemas")]
use {avro::Avro, protobuf::Protobuf};

/// The nesting limit for values and imports.
#[cfg(feature = "schemas")]
const MAX_DEPTH: usize = 100;

type Result<T, E = SchemaError> = std::result::Result<T, E>;

/// The text of the schemas that a registered schema refers to, directly or not, by name.
type References<'a> = BTreeMap<&'a str, &'a str>;

/// A parsed schema file, including its imports.
#[derive(Clone, Debug)]
pub struct Schema {
    path: PathBuf,
    text: String,
    format: Format,
}

#[derive(Clone, Debug)]
enum Format {
    Avro(Avro),
    Protobuf(Protobuf),
    Json,
}

impl Format {
    /// If `is_framed`, `payload` is what follows the schema id.
    fn decode(&self, payload: &[u8], is_framed: bool) -> Option<Value> {
        match self {
            Format::Avro(avro) => avro.decode(payload),
            Format::Protobuf(protobuf) => protobuf.decode(payload, is_framed),
            Format::Json => serde_json::from_slice(payload).ok(),
        }
    }
}

/// A Protobuf file as the registry serves it.
#[derive(Clone, Debug)]
struct ProtoFile {
    name: String,
    text: String,
    /// The base64 `FileDescriptorProto` that clients request with `format=serialized`.
    descriptor: String,
    imports: Vec<String>,
}

impl Schema {
    /// Loads `path.avsc`, `path.json`, `path.proto` (its first message) or `path.proto#Message`.
    pub fn load(reference: &str) -> Result<Schema> {
        let (path, message) = match reference.rsplit_once('#') {
            Some((path, message)) if path.ends_with(".proto") => (Path::new(path), Some(message)),
            _ => (Path::new(reference), None),
        };
        Self::load_file(path, message).map_err(|error| error.in_file(path))
    }

    fn load_file(path: &Path, message: Option<&str>) -> Result<Schema> {
        let text = read(path)?;
        let format = match path.extension().and_then(|extension| extension.to_str()) {
            Some("avsc") => Avro::load(path, &text).map(Format::Avro)?,
            Some("proto") => Protobuf::load(path, &text, message).map(Format::Protobuf)?,
            Some("json") => parse_json(text.as_bytes(), "schema").map(|_| Format::Json)?,
            _ => return Err(error("unknown schema format", "use .avsc, .proto or .json")),
        };
        Ok(Schema { path: path.into(), text, format })
    }

    /// Encodes a JSON sample, in Confluent's wire format if `schema_id` is given. Fails if the
    /// sample does not match an Avro or Protobuf schema. A JSON Schema is not enforced.
    pub fn encode(&self, json: &[u8], schema_id: Option<u32>) -> Result<Vec<u8>> {
        let mut out = Vec::new();
        if let Some(id) = schema_id {
            out.push(0);
            out.extend(id.to_be_bytes());
        }
        let result = parse_json(json, "sample").and_then(|value| match &self.format {
            Format::Avro(avro) => avro.encode(&value),
            Format::Protobuf(protobuf) => protobuf.encode(&value, schema_id.is_some()),
            Format::Json => Ok(json.into()),
        });
        out.extend(result.map_err(|error| error.in_file(&self.path))?);
        Ok(out)
    }

    /// Decodes a value with or without Confluent's framing, ignoring the schema id. Returns `None`
    /// unless exactly one of these two readings accounts for every byte and field.
    pub fn decode(&self, bytes: &[u8]) -> Option<Value> {
        let framed = split_frame(bytes).and_then(|(_, payload)| self.format.decode(payload, true));
        framed.xor(self.format.decode(bytes, false))
    }
}

/// Splits a value in Confluent's wire format into its schema id and the rest.
fn split_frame(bytes: &[u8]) -> Option<(u32, &[u8])> {
    let (id, payload) = bytes.strip_prefix(&[0])?.split_first_chunk()?;
    Some((u32::from_be_bytes(*id), payload))
}

/// An invalid schema or sample. Displays the file, the line or field path, and a hint.
#[derive(Clone, Debug)]
pub struct SchemaError {
    file: Option<PathBuf>,
    message: String,
    hint: String,
}

impl SchemaError {
    /// Sets the file, unless the error already names an imported file.
    fn in_file(mut self, path: &Path) -> Self {
        self.file.get_or_insert_with(|| path.into());
        self
    }
}

impl Display for SchemaError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(file) = &self.file {
            write!(formatter, "{}: ", file.display())?;
        }
        write!(formatter, "{}; {}", self.message, self.hint)
    }
}

impl std::error::Error for SchemaError {}

fn error(message: impl Into<String>, hint: impl Into<String>) -> SchemaError {
    SchemaError { file: None, message: message.into(), hint: hint.into() }
}

#[cfg(feature = "schemas")]
fn missing(at: &str) -> SchemaError {
    error(format!("{at}: missing required field"), "add the field to the sample")
}

#[cfg(feature = "schemas")]
fn one_of(message: String, choices: impl IntoIterator<Item = impl Display>) -> SchemaError {
    let choices: Vec<_> = choices.into_iter().map(|choice| choice.to_string()).collect();
    error(message, format!("use one of [{}]", choices.join(", ")))
}

fn read(path: &Path) -> Result<String> {
    cluster::text::read(path)
        .map_err(|cause| error(format!("cannot read: {cause}"), "check the path").in_file(path))
}

/// serde_json rejects more than 128 levels of nesting, which bounds recursion over the result.
fn parse_json(json: &[u8], what: &str) -> Result<Value> {
    serde_json::from_slice(json)
        .map_err(|cause| error(format!("invalid {what}: {cause}"), "fix the JSON syntax"))
}
