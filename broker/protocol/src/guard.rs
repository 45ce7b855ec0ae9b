//! Checks all lengths and counts of a message before it is decoded.
//!
//! `kafka_protocol` allocates memory for as many elements as a message announces: a MetadataRequest
//! of 26 bytes can exhaust it. Values are checked by the decoder, including UTF-8 and nulls.

mod schemas;

use super::{Api, Malformed};

/// The maximum number of elements and tagged fields in a message. More than any cluster sends, but
/// few enough for the available memory.
pub const ELEMENTS_MAX: u32 = 1 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Direction {
    Request,
    Response,
}

/// A field, with the first and last version that contain it.
struct Field {
    since: i16,
    until: i16,
    field_type: FieldType,
}

/// `Text`, `Bytes` and arrays may be null.
enum FieldType {
    /// This many bytes.
    Fixed(usize),
    Text,
    Bytes,
    /// Elements of this many bytes.
    FixedArray(usize),
    TextArray,
    StructArray(Schema),
    NullableStruct(Schema),
}

struct Schema {
    fields: Vec<Field>,
    /// Tagged fields supported by the decoder (in flexible versions).
    tags: Vec<(u32, FieldType)>,
}

/// Returns the length of a message's body; more bytes may follow, as Kafka permits.
///
/// # Errors
/// Lengths or counts that exceed the available bytes.
pub fn check_body(
    body: &[u8],
    direction: Direction,
    api: Api,
    version: i16,
) -> Result<usize, Malformed> {
    let mut walk =
        SchemaWalker { bytes: body, version, flexible: api.is_flexible(version), elements_seen: 0 };
    walk.skip_struct(schemas::schema_of(direction, api))?;
    Ok(body.len() - walk.bytes.len())
}

/// Returns the length of a header's tagged fields.
///
/// # Errors
/// As [`check_body`].
#[inline]
pub fn check_tags(bytes: &[u8]) -> Result<usize, Malformed> {
    if let [0, ..] = bytes {
        return Ok(1);
    }
    let mut walk = SchemaWalker { bytes, version: 0, flexible: true, elements_seen: 0 };
    walk.skip_tags(&[])?;
    Ok(bytes.len() - walk.bytes.len())
}

struct SchemaWalker<'a> {
    /// The rest of the message.
    bytes: &'a [u8],
    version: i16,
    flexible: bool,
    elements_seen: u32,
}

impl SchemaWalker<'_> {
    fn skip_struct(&mut self, schema: &Schema) -> Result<(), Malformed> {
        // Adjacent fields of fixed size are skipped together, for performance.
        let mut fixed = 0;
        for field in &schema.fields {
            if self.version < field.since || self.version > field.until {
                continue;
            }
            match &field.field_type {
                FieldType::Fixed(size) => fixed += size,
                other => {
                    self.skip(std::mem::take(&mut fixed))?;
                    self.skip_field(other)?;
                }
            }
        }
        self.skip(fixed)?;
        if self.flexible { self.skip_tags(&schema.tags) } else { Ok(()) }
    }

    fn skip_field(&mut self, field_type: &FieldType) -> Result<(), Malformed> {
        match field_type {
            FieldType::Fixed(size) => self.skip(*size),
            FieldType::Text => {
                let length = if self.flexible {
                    self.compact_length()?
                } else {
                    i16::from_be_bytes(self.take()?).max(0) as usize
                };
                self.skip(length)
            }
            FieldType::Bytes => {
                let length = self.length()?;
                self.skip(length)
            }
            FieldType::FixedArray(size) => {
                let count = self.array_length()?;
                self.skip(count.checked_mul(*size).ok_or_else(too_short)?)
            }
            FieldType::TextArray => {
                (0..self.array_length()?).try_for_each(|_| self.skip_field(&FieldType::Text))
            }
            FieldType::NullableStruct(schema) => match self.take()? {
                [1] => self.skip_struct(schema),
                [0xff] => Ok(()),
                _ => Err(Malformed::new("a structure that is neither null nor present")),
            },
            FieldType::StructArray(schema) => {
                (0..self.array_length()?).try_for_each(|_| self.skip_struct(schema))
            }
        }
    }

    /// The decoder ignores the announced size of tagged fields that it supports.
    fn skip_tags(&mut self, known: &[(u32, FieldType)]) -> Result<(), Malformed> {
        let count = self.varint()?;
        self.count_elements(count)?;
        for _ in 0..count {
            let tag = self.varint()?;
            let size = self.varint()?;
            match known.iter().find(|(number, _)| *number == tag) {
                Some((_, field_type)) => self.skip_field(field_type)?,
                None => self.skip(size as usize)?,
            }
        }
        Ok(())
    }

    fn skip(&mut self, size: usize) -> Result<(), Malformed> {
        self.bytes = self.bytes.get(size..).ok_or_else(too_short)?;
        Ok(())
    }

    /// Every element has at least one byte, which limits the count.
    fn array_length(&mut self) -> Result<usize, Malformed> {
        let count = self.length()?;
        if count > self.bytes.len() {
            return Err(too_short());
        }
        self.count_elements(u32::try_from(count).map_err(|_| too_many())?)?;
        Ok(count)
    }

    fn count_elements(&mut self, count: u32) -> Result<(), Malformed> {
        self.elements_seen = self.elements_seen.saturating_add(count);
        if self.elements_seen > ELEMENTS_MAX { Err(too_many()) } else { Ok(()) }
    }

    /// The length of bytes or of an array; null is -1. The decoder refuses other negative lengths.
    fn length(&mut self) -> Result<usize, Malformed> {
        if self.flexible {
            return self.compact_length();
        }
        Ok(i32::from_be_bytes(self.take()?).max(0) as usize)
    }

    fn take<const N: usize>(&mut self) -> Result<[u8; N], Malformed> {
        let (taken, rest) = self.bytes.split_first_chunk().ok_or_else(too_short)?;
        self.bytes = rest;
        Ok(*taken)
    }

    /// The length plus one; null is 0.
    fn compact_length(&mut self) -> Result<usize, Malformed> {
        Ok(self.varint()?.saturating_sub(1) as usize)
    }

    /// An unsigned number of up to five bytes. Bits beyond 32 are dropped, as in the decoder.
    fn varint(&mut self) -> Result<u32, Malformed> {
        let mut value = 0;
        for shift in [0, 7, 14, 21, 28] {
            let [byte] = self.take()?;
            value |= u32::from(byte & 0x7f) << shift;
            if byte & 0x80 == 0 {
                break;
            }
        }
        Ok(value)
    }
}

pub(crate) fn too_short() -> Malformed {
    Malformed::new("a message shorter than its lengths")
}

fn too_many() -> Malformed {
    Malformed::new("a message with too many elements")
}

#[cfg(test)]
mod tests;
