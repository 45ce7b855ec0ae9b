//! Extracts the input record id from a record that the application produced.

use bytes::Bytes;
use kafka_wire::record_batch::{self, Record, RecordBatchHeader};
use scenario::application::{Application, IdLocation};
use serde_json::Value;

/// Input records are numbered, so `invoice-0017` refers to input 17. Without an input topic, any
/// text is an id.
pub fn normalize(text: &str, application: &Application) -> Option<String> {
    if application.input.is_none() {
        return Some(text.trim().to_owned());
    }
    let digits =
        text.rsplit(|letter: char| !letter.is_ascii_digit()).find(|digits| !digits.is_empty())?;
    Some(digits.parse::<u64>().ok()?.to_string())
}

/// Returns the id of each record in a batch of results. For a record without an id, the error
/// describes its key and value.
pub fn of_batch(batch: &Bytes, application: &Application) -> Vec<Result<String, String>> {
    let mut ids = Vec::new();
    let read = RecordBatchHeader::read(batch).and_then(|header| {
        record_batch::visit_records(&header, batch, &mut |_, record, bytes| {
            let text = locate(record, bytes, &application.id_location);
            let id = text.and_then(|text| normalize(&text, application));
            ids.push(id.ok_or_else(|| describe(record)));
        })
    });
    ids.extend(read.err().map(|error| Err(error.to_string())));
    ids
}

fn locate(record: &Record, bytes: &[u8], location: &IdLocation) -> Option<String> {
    let field = match location {
        IdLocation::Key => record.key.clone()?,
        IdLocation::Value => record.value.clone()?,
        IdLocation::Header(name) => record_batch::last_header(bytes, name)?,
        IdLocation::JsonField(pointer) => {
            let value: Value = serde_json::from_slice(record.value.as_ref()?).ok()?;
            return match value.pointer(pointer)? {
                Value::String(text) => Some(text.clone()),
                Value::Number(number) => Some(number.to_string().trim_end_matches(".0").to_owned()),
                _ => None,
            };
        }
    };
    // A big-endian number, as written by Java's `IntegerSerializer` or `LongSerializer`.
    if matches!(field.len(), 4 | 8) && field[0] == 0 {
        return Some(field.iter().fold(0, |sum, byte| sum << 8 | u64::from(*byte)).to_string());
    }
    String::from_utf8(field.into()).ok()
}

fn describe(record: &Record) -> String {
    let start = |field: &Option<Bytes>| match field {
        Some(bytes) => format!("`{}`", String::from_utf8_lossy(&bytes[..bytes.len().min(80)])),
        None => "null".to_owned(),
    };
    format!("key {}, value {}", start(&record.key), start(&record.value))
}
