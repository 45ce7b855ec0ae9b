//! Converts between Protobuf's JSON form and its binary encoding, with `prost-reflect`.

use std::path::Path;

use prost_reflect::prost::Message;
use prost_reflect::prost::encoding::{decode_varint, encode_varint};
use prost_reflect::prost_types::{Any, DescriptorProto};
use prost_reflect::{Cardinality, DescriptorPool, DynamicMessage, FileDescriptor, MapKey};
use prost_reflect::{MessageDescriptor, ReflectMessage, SerializeOptions, Value as FieldValue};
use serde_json::Value;
use serde_path_to_error::{Deserializer, Track};

use super::proto_imports::Linker;
use super::{MAX_DEPTH, ProtoFile, References, Result, SchemaError, error, missing, one_of};

#[derive(Clone, Debug)]
pub struct Protobuf {
    root: FileDescriptor,
    files: Vec<ProtoFile>,
    /// The message that the user selected. A registered schema has none.
    message: Option<MessageDescriptor>,
    /// The same types, with each map declared as a list of entries, which has the same encoding.
    /// The library writes maps in hash order, and drops the unknown fields of their entries.
    without_maps: DescriptorPool,
}

impl Protobuf {
    pub fn load(path: &Path, text: &str, message: Option<&str>) -> Result<Protobuf> {
        let schema = Self::new(path, text, None)?;
        Ok(Protobuf { message: Some(select(&schema.root, message)?), ..schema })
    }

    pub fn parse(text: &str, references: &References) -> Option<Protobuf> {
        Self::new(Path::new("registered schema"), text, Some(references)).ok()
    }

    fn new(path: &Path, text: &str, references: Option<&References>) -> Result<Protobuf> {
        let (root, files) = Linker::link(path, text, references)?;
        let mut without_maps = DescriptorPool::new();
        for mut file in root.parent_pool().file_descriptor_protos().cloned() {
            unmark_map_entries(&mut file.message_type);
            let result = without_maps.add_file_descriptor_proto(file);
            result.map_err(|cause| error(cause.to_string(), "fix the declaration"))?;
        }
        Ok(Protobuf { root, files, message: None, without_maps })
    }

    /// The files to register. Every file follows its imports, so the root file is last.
    pub fn files(&self) -> &[ProtoFile] {
        &self.files
    }

    /// If `is_framed`, the result starts with Confluent's message indexes.
    pub fn encode(&self, sample: &Value, is_framed: bool) -> Result<Vec<u8>> {
        let descriptor = self.message.as_ref().expect("`load` selects a message");
        let mut track = Track::new();
        let deserializer = Deserializer::new(sample, &mut track);
        let message = DynamicMessage::deserialize(descriptor.clone(), deserializer)
            .map_err(|cause| invalid(format!("$.{}", track.path()).trim_end_matches('.'), cause))?;
        let mut out = if is_framed { write_indexes(descriptor) } else { Vec::new() };
        out.extend(self.normalize(descriptor.full_name(), &message.encode_to_vec(), "$", 0)?);
        Ok(out)
    }

    pub fn type_name(&self, mut framed: &[u8]) -> Option<String> {
        Some(read_indexes(&self.root, &mut framed)?.full_name().to_owned())
    }

    pub fn decode(&self, mut bytes: &[u8], is_framed: bool) -> Option<Value> {
        let descriptor =
            if is_framed { read_indexes(&self.root, &mut bytes)? } else { self.message.clone()? };
        if self.message.as_ref().is_some_and(|selected| *selected != descriptor) {
            return None;
        }
        self.normalize(descriptor.full_name(), bytes, "$", 0).ok()?;
        let options = SerializeOptions::new()
            .skip_default_fields(false)
            .stringify_64_bit_integers(false)
            .use_proto_field_name(true);
        let message = DynamicMessage::decode(descriptor, bytes).ok()?;
        message.serialize_with_options(serde_json::value::Serializer, &options).ok()
    }

    /// Sorts the maps of the encoded message at field path `at`. Fails on what the library
    /// tolerates: unknown fields, missing required fields, and unlimited nesting through `Any`.
    fn normalize(&self, name: &str, bytes: &[u8], at: &str, depth: usize) -> Result<Vec<u8>> {
        let descriptor = self.without_maps.get_message_by_name(name);
        let descriptor = descriptor.ok_or_else(|| invalid(at, format!("unknown type `{name}`")))?;
        let mut message =
            DynamicMessage::decode(descriptor, bytes).map_err(|cause| invalid(at, cause))?;
        self.normalize_message(&mut message, at, depth)?;
        Ok(message.encode_to_vec())
    }

    fn normalize_message(
        &self,
        message: &mut DynamicMessage,
        at: &str,
        depth: usize,
    ) -> Result<()> {
        if depth > MAX_DEPTH {
            return Err(error(format!("{at:.60}: value is too deep"), "simplify the sample"));
        }
        if let Some(field) = message.unknown_fields().next() {
            return Err(invalid(at, format!("unknown field {}", field.number())));
        }
        let descriptor = message.descriptor();
        for field in descriptor.fields() {
            if field.cardinality() == Cardinality::Required && !message.has_field(&field) {
                return Err(missing(&format!("{at}.{}", field.name())));
            }
        }
        if descriptor.full_name() == "google.protobuf.Any" {
            let mut any: Any = message.transcode_to().map_err(|cause| invalid(at, cause))?;
            let name = any.type_url.rsplit('/').next().unwrap_or_default();
            any.value = self.normalize(name, &any.value, at, depth + 1)?;
            return message.transcode_from(&any).map_err(|cause| invalid(at, cause));
        }
        for (field, value) in message.fields_mut() {
            self.normalize_field(value, &format!("{at}.{}", field.name()), depth + 1)?;
        }
        for (extension, value) in message.extensions_mut() {
            self.normalize_field(value, &format!("{at}.{}", extension.json_name()), depth + 1)?;
        }
        Ok(())
    }

    fn normalize_field(&self, value: &mut FieldValue, at: &str, depth: usize) -> Result<()> {
        match value {
            FieldValue::Message(message) => self.normalize_message(message, at, depth),
            FieldValue::List(items) => {
                // The sort is stable, so it does not change other lists.
                items.sort_by_cached_key(|item| self.map_key(item));
                items.iter_mut().enumerate().try_for_each(|(index, item)| {
                    self.normalize_field(item, &format!("{at}[{index}]"), depth)
                })
            }
            _ => Ok(()),
        }
    }

    fn map_key(&self, item: &FieldValue) -> Option<MapKey> {
        let entry = item.as_message()?;
        let original = self.root.parent_pool().get_message_by_name(entry.descriptor().full_name());
        if !original?.is_map_entry() {
            return None;
        }
        entry.get_field_by_name("key")?.into_owned().into_map_key()
    }
}

fn invalid(at: &str, cause: impl std::fmt::Display) -> SchemaError {
    error(format!("{at}: {cause}"), "write the sample in the message's standard JSON form")
}

fn unmark_map_entries(messages: &mut [DescriptorProto]) {
    for message in messages {
        message.options = None;
        unmark_map_entries(&mut message.nested_type);
    }
}

/// Returns the outermost message whose name ends with `wanted`, or the file's first message.
fn select(file: &FileDescriptor, wanted: Option<&str>) -> Result<MessageDescriptor> {
    let Some(wanted) = wanted else {
        let hint = "use the file that declares the message";
        return file.messages().next().ok_or_else(|| error("no message found", hint));
    };
    let suffix = format!(".{}", wanted.trim_start_matches('.'));
    let mut names = Vec::new();
    let mut level: Vec<_> = file.messages().collect();
    while !level.is_empty() {
        names.extend(level.iter().map(|message| message.full_name().to_owned()));
        let mut found =
            level.iter().filter(|message| format!(".{}", message.full_name()).ends_with(&suffix));
        match (found.next(), found.next()) {
            (Some(message), None) => return Ok(message.clone()),
            (Some(_), Some(_)) => break,
            (None, _) => level = level.iter().flat_map(nested_messages).collect(),
        }
    }
    Err(one_of(format!("unknown or ambiguous message `{wanted}`"), names))
}

fn nested_messages(message: &MessageDescriptor) -> impl Iterator<Item = MessageDescriptor> {
    message.child_messages().filter(|child| !child.is_map_entry())
}

/// Confluent's message indexes are a length and a path through the file's messages, as zigzag
/// varints. An empty path abbreviates `[0]`.
fn write_indexes(message: &MessageDescriptor) -> Vec<u8> {
    let mut indexes = Vec::new();
    let mut message = message.clone();
    while let Some(parent) = message.parent_message() {
        indexes.extend(nested_messages(&parent).position(|other| other == message));
        message = parent;
    }
    indexes.extend(message.parent_file().messages().position(|other| other == message));
    indexes.reverse();
    if indexes == [0] {
        indexes.clear();
    }
    let mut out = Vec::new();
    encode_varint(2 * indexes.len() as u64, &mut out);
    indexes.into_iter().for_each(|index| encode_varint(2 * index as u64, &mut out));
    out
}

fn read_indexes(file: &FileDescriptor, bytes: &mut &[u8]) -> Option<MessageDescriptor> {
    let length = read_index(bytes)?;
    let mut message = file.messages().nth(if length == 0 { 0 } else { read_index(bytes)? })?;
    // Map entries count as messages in a descriptor, but not in source text.
    let is_source = file.file_descriptor_proto().source_code_info.is_some();
    for _ in 1..length {
        let index = read_index(bytes)?;
        let child = if is_source {
            nested_messages(&message).nth(index)
        } else {
            message.child_messages().nth(index)
        };
        message = child?;
    }
    Some(message)
}

fn read_index(bytes: &mut &[u8]) -> Option<usize> {
    let zigzag = usize::try_from(decode_varint(bytes).ok()?).ok()?;
    zigzag.is_multiple_of(2).then_some(zigzag / 2)
}
