//! The ids of input records, and how they are recognised in results.
//!
//! An id is a seven-digit number that is unlikely to occur by chance. A result can therefore be
//! traced to its input without knowing the result's format.

use std::collections::BTreeSet;

use bytes::Bytes;
use kafka_wire::record_batch::{self, Record};
use scenario::application::IdLocation;
use serde_json::Value;

/// The id of the first input record.
pub const FIRST: u64 = 7_100_001;
const DIGITS: usize = 7;

/// Returns the bytes as a string, unless they look like a binary format.
pub fn as_text(bytes: &[u8]) -> Option<&str> {
    let text = str::from_utf8(bytes).ok()?;
    let is_printable = bytes.iter().all(|byte| *byte >= b' ' || b"\t\n\r".contains(byte));
    if is_printable { Some(text) } else { None }
}

/// Finds the ids up to `last`. In binary data, an id may also be a varint (Protobuf), a zigzag
/// varint (Avro) or a fixed-size integer.
pub fn find(bytes: &[u8], last: u64) -> BTreeSet<u64> {
    let is_binary = as_text(bytes).is_none();
    let mut ids = BTreeSet::new();
    let mut add = |number: u64| {
        if (FIRST..=last).contains(&number) {
            ids.insert(number);
        }
    };

    for run in bytes.split(|byte| !byte.is_ascii_digit()).filter(|run| run.len() >= DIGITS) {
        let digits = &run[run.iter().take_while(|digit| **digit == b'0').count()..];
        // In binary data, an adjacent length or tag may look like a digit.
        if digits.len() == DIGITS || is_binary && digits.len() <= DIGITS + 2 {
            for window in digits.windows(DIGITS) {
                add(window.iter().fold(0, |sum, digit| sum * 10 + u64::from(digit - b'0')));
            }
        }
    }

    if !is_binary {
        return ids;
    }
    for &[a, b, c, d] in bytes.array_windows() {
        if a == 0 || d == 0 {
            // An id fits in three bytes, so the highest byte of a fixed-size integer is zero.
            add(u32::from_be_bytes([a, b, c, d]).into());
            add(u32::from_le_bytes([a, b, c, d]).into());
        } else if a & b & c >= 0x80 && d < 0x80 {
            // As a varint, an id has four bytes, of which the first three have a continuation bit.
            let varint = [d, c, b, a].iter().fold(0, |sum, byte| sum << 7 | u64::from(byte & 0x7f));
            add(varint);
            // Zigzag encoding doubles a positive number.
            if varint % 2 == 0 {
                add(varint / 2);
            }
        }
    }
    ids
}

/// The part of a record that `match` selects. `raw` is the encoded record.
pub fn locate(record: &Record, raw: &[u8], location: &IdLocation) -> Option<Bytes> {
    match location {
        IdLocation::Key => record.key.clone(),
        IdLocation::Value => record.value.clone(),
        IdLocation::Header(name) => record_batch::headers(raw)?
            .into_iter()
            .rfind(|(key, _)| key == name)
            .map(|(_, value)| value),
        IdLocation::JsonField(pointer) => {
            let value: Value = serde_json::from_slice(record.value.as_ref()?).ok()?;
            match value.pointer(pointer)? {
                Value::String(text) => Some(text.clone().into()),
                Value::Number(number) => {
                    Some(number.to_string().trim_end_matches(".0").to_owned().into())
                }
                _ => None,
            }
        }
    }
}

/// A readable form of a key or value.
pub fn display(bytes: &[u8]) -> String {
    // A big-endian number, as written by Java's `IntegerSerializer` or `LongSerializer`.
    if matches!(bytes.len(), 4 | 8) && bytes[0] == 0 {
        return bytes.iter().fold(0, |sum, byte| sum << 8 | u64::from(*byte)).to_string();
    }
    match as_text(bytes) {
        Some(text) => text.trim().to_owned(),
        None => bytes.escape_ascii().to_string(),
    }
}

/// Replaces each word that looks like an id with `#`, so that the names of similar calls are equal.
/// A word such as `v2` is kept.
pub fn generalize(name: &str) -> String {
    const SEPARATORS: [char; 3] = ['/', '.', ' '];
    let mut general = String::new();
    for part in name.split_inclusive(SEPARATORS) {
        let word = part.trim_end_matches(SEPARATORS);
        general += if looks_like_id(word) { "#" } else { word };
        general += &part[word.len()..];
    }
    general
}

fn looks_like_id(word: &str) -> bool {
    match word.bytes().filter(u8::is_ascii_digit).count() {
        0 => false,
        // A single digit counts only if it stands alone, as in `order-7`.
        1 => word.split(['-', '_']).any(|piece| piece.parse::<u8>().is_ok()),
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_is_found_in_any_encoding_but_not_inside_another_number() {
        let found = |bytes: &[u8]| Vec::from_iter(find(bytes, 7_100_240));
        for bytes in [
            &b"invoice-7100017"[..],
            b"00000000-0000-4000-8000-000007100017",
            b"\x0e71000172",
            b"\x08\xf1\xac\xb1\x03",
            b"\xe2\xd9\xe2\x06",
            &7_100_017_u64.to_be_bytes(),
        ] {
            assert_eq!(found(bytes), [7_100_017], "{bytes:?}");
        }
        assert!(found(b"17100017 71000170 7100241 17").is_empty());
    }
}
