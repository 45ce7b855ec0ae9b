//! Encodes JSON samples as Avro, Protobuf or JSON Schema records, and serves their schemas.

mod avro;
mod proto_file;
mod protobuf;
mod registry;
#[cfg(test)]
mod tests;

use std::fmt::{self, Display};
use std::path::{Path, PathBuf};

use serde_json::Value;

pub use registry::Registry;

/// The nesting limit for Avro values, Protobuf declarations and imports.
const MAX_DEPTH: usize = 100;

type Result<T, E = SchemaError> = std::result::Result<T, E>;

/// A parsed schema file, including its imports.
#[derive(Clone, Debug)]
pub struct Schema {
    path: PathBuf,
    text: String,
    format: Format,
}

#[derive(Clone, Debug)]
enum Format {
    Avro { names: avro::Names, root: avro::Type },
    Protobuf { files: proto_file::FileSet, message: String },
    Json,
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
            Some("avsc") => {
                let mut names = avro::Names::new();
                let root =
                    avro::parse(&parse_json(text.as_bytes(), "schema")?, "", "schema", &mut names)?;
                Format::Avro { names, root }
            }
            Some("proto") => {
                let files = proto_file::FileSet::load(path, &text)?;
                Format::Protobuf { message: files.select(message)?, files }
            }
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
            Format::Avro { names, root } => avro::encode(&mut out, names, root, &value),
            Format::Protobuf { files, message } => {
                if schema_id.is_some() {
                    protobuf::put_indexes(&mut out, &files.messages[message].indexes);
                }
                protobuf::encode(&mut out, files, &files.messages[message], &value, "$")
            }
            Format::Json => {
                out.extend(json);
                Ok(())
            }
        });
        result.map(|()| out).map_err(|error| error.in_file(&self.path))
    }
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

fn mismatch(at: &str, value: &Value, expected: &str) -> SchemaError {
    let message = format!("{at}: invalid value {:.60}", value.to_string());
    error(message, format!("use a value of type {expected}"))
}

fn missing(at: &str) -> SchemaError {
    error(format!("{at}: missing required field"), "add the field to the sample")
}

fn one_of(message: String, choices: impl IntoIterator<Item = impl Display>) -> SchemaError {
    let choices: Vec<_> = choices.into_iter().map(|choice| choice.to_string()).collect();
    error(message, format!("use one of [{}]", choices.join(", ")))
}

fn read(path: &Path) -> Result<String> {
    let text = std::fs::read_to_string(path)
        .map_err(|cause| error(format!("cannot read: {cause}"), "check the path").in_file(path))?;
    Ok(text.trim_start_matches('\u{feff}').into())
}

/// serde_json rejects more than 128 levels of nesting, which bounds recursion over the result.
fn parse_json(json: &[u8], what: &str) -> Result<Value> {
    serde_json::from_slice(json)
        .map_err(|cause| error(format!("invalid {what}: {cause}"), "fix the JSON syntax"))
}

/// Parses a JSON number, or a string that contains a number.
fn number<T: std::str::FromStr>(value: &Value) -> Option<T> {
    value
        .as_str()
        .map_or_else(|| value.as_number()?.to_string().parse().ok(), |text| text.parse().ok())
}

fn qualify(scope: &str, name: &str) -> String {
    if scope.is_empty() { name.into() } else { format!("{scope}.{name}") }
}

/// Splits `a.b.C` into `a.b` and `C`.
fn split_name(name: &str) -> (&str, &str) {
    name.rsplit_once('.').unwrap_or(("", name))
}

fn put_varint(out: &mut Vec<u8>, mut value: u64) {
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}

fn put_zigzag(out: &mut Vec<u8>, value: i64) {
    put_varint(out, ((value << 1) ^ (value >> 63)) as u64);
}
