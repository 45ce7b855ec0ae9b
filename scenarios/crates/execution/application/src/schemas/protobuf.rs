//! Writes Protobuf's binary encoding, for samples and for the descriptors that the registry serves.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::proto_file::{Field, FileSet, Label, ProtoFile, ProtoMessage, scalar_type};
use super::{
    Result, error, mismatch, missing, number, one_of, put_varint, put_zigzag, qualify, split_name,
};

const LENGTH_DELIMITED: u32 = 2;
const BASE64: &[u8] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/// Writes Confluent's message indexes, in which an empty list abbreviates `[0]`.
pub fn put_indexes(out: &mut Vec<u8>, indexes: &[usize]) {
    let indexes = if indexes == [0] { &[] } else { indexes };
    put_zigzag(out, indexes.len() as i64);
    indexes.iter().for_each(|index| put_zigzag(out, *index as i64));
}

/// Encodes the sample value at field path `at`. A null field counts as absent.
pub fn encode(
    out: &mut Vec<u8>,
    set: &FileSet,
    message: &ProtoMessage,
    value: &Value,
    at: &str,
) -> Result<()> {
    let names = || message.fields.iter().map(|field| field.name.as_str()).collect::<Vec<_>>();
    let not_object = || mismatch(at, value, &format!("object {{{}}}", names().join(", ")));
    let mut values = BTreeMap::new();
    let mut oneofs = BTreeMap::new();
    for (key, value) in value.as_object().ok_or_else(not_object)? {
        let field =
            message.fields.iter().find(|field| [&field.name, &field.json_name].contains(&key));
        let field = field.ok_or_else(|| one_of(format!("{at}.{key}: unknown field"), names()))?;
        if !value.is_null() {
            let duplicate = values.insert(field.number, (key, value)).map(|(key, _)| key);
            if let Some(other) = duplicate.or_else(|| oneofs.insert(field.oneof?, key)) {
                return Err(error(format!("{at}.{key}: conflicts with `{other}`"), "set only one"));
            }
        }
    }
    for field in &message.fields {
        let at = qualify(at, &field.name);
        match values.get(&field.number) {
            Some((_, value)) => put_field(out, set, field, value, &at)?,
            None if field.label == Label::Required => return Err(missing(&at)),
            None => {}
        }
    }
    Ok(())
}

fn put_field(
    out: &mut Vec<u8>,
    set: &FileSet,
    field: &Field,
    value: &Value,
    at: &str,
) -> Result<()> {
    let message = set.messages.get(&field.type_name);
    let wire_type = match field.type_name.as_str() {
        "double" | "fixed64" | "sfixed64" => 1,
        "float" | "fixed32" | "sfixed32" => 5,
        "string" | "bytes" => LENGTH_DELIMITED,
        _ if message.is_some() => LENGTH_DELIMITED,
        _ => 0,
    };
    let mut items = Vec::new();
    if message.is_some_and(|message| message.map_entry) {
        for (key, value) in value.as_object().ok_or_else(|| mismatch(at, value, "object"))? {
            let entry = json!({"key": key, "value": value});
            items.push(payload(set, &field.type_name, &entry, &format!("{at}[{key}]"))?);
        }
    } else if field.label == Label::Repeated {
        let array = value.as_array().ok_or_else(|| mismatch(at, value, "array"))?;
        for (index, item) in array.iter().enumerate() {
            items.push(payload(set, &field.type_name, item, &format!("{at}[{index}]"))?);
        }
        if field.packed && wire_type != LENGTH_DELIMITED && !items.is_empty() {
            put_delimited(out, field.number, items.concat());
            return Ok(());
        }
    } else {
        let item = payload(set, &field.type_name, value, at)?;
        let is_default = item.iter().all(|byte| *byte == 0 && wire_type != LENGTH_DELIMITED);
        if field.label != Label::Implicit || message.is_some() || !is_default {
            items.push(item);
        }
    }
    for item in items {
        if wire_type == LENGTH_DELIMITED {
            put_delimited(out, field.number, item);
        } else {
            put_varint(out, (field.number << 3 | wire_type).into());
            out.extend(item);
        }
    }
    Ok(())
}

/// Encodes one value without its tag and length.
fn payload(set: &FileSet, type_name: &str, value: &Value, at: &str) -> Result<Vec<u8>> {
    let mut out = Vec::new();
    if let Some(message) = set.messages.get(type_name) {
        encode(&mut out, set, message, value, at)?;
    } else if let Some(symbols) = set.enums.get(type_name) {
        let named = symbols.iter().find(|(name, _)| value == name).map(|(_, number)| *number);
        let names = symbols.iter().map(|(name, _)| name);
        let unknown = || one_of(format!("{at}: unknown enum value {value}"), names);
        put_varint(&mut out, named.or(number(value)).ok_or_else(unknown)? as u64);
    } else {
        let expected = if type_name == "bytes" { "bytes, written in base64" } else { type_name };
        put_scalar(&mut out, type_name, value).ok_or_else(|| mismatch(at, value, expected))?;
    }
    Ok(out)
}

fn put_scalar(out: &mut Vec<u8>, type_name: &str, value: &Value) -> Option<()> {
    match type_name {
        "double" => out.extend(number::<f64>(value)?.to_le_bytes()),
        "float" => out.extend(number::<f32>(value)?.to_le_bytes()),
        "int32" => put_varint(out, number::<i32>(value)? as u64),
        "int64" => put_varint(out, number::<i64>(value)? as u64),
        "uint32" => put_varint(out, number::<u32>(value)?.into()),
        "uint64" => put_varint(out, number(value)?),
        "sint32" => put_zigzag(out, number::<i32>(value)?.into()),
        "sint64" => put_zigzag(out, number(value)?),
        "fixed32" => out.extend(number::<u32>(value)?.to_le_bytes()),
        "fixed64" => out.extend(number::<u64>(value)?.to_le_bytes()),
        "sfixed32" => out.extend(number::<i32>(value)?.to_le_bytes()),
        "sfixed64" => out.extend(number::<i64>(value)?.to_le_bytes()),
        "bool" => out.push(value.as_bool().or_else(|| value.as_str()?.parse().ok())?.into()),
        "bytes" => out.extend(from_base64(value.as_str()?)?),
        _ => out.extend(value.as_str()?.bytes()),
    }
    Some(())
}

fn put_delimited(out: &mut Vec<u8>, number: u32, bytes: impl AsRef<[u8]>) {
    put_varint(out, (number << 3 | LENGTH_DELIMITED).into());
    put_varint(out, bytes.as_ref().len() as u64);
    out.extend(bytes.as_ref());
}

/// The part of `google/protobuf/descriptor.proto` that deserializers need.
const DESCRIPTOR_PROTO: &str = "
    message File { string name = 1; string package = 2; repeated string imports = 3;
        repeated Message messages = 4; repeated Enum enums = 5; repeated int32 public = 10;
        string syntax = 12; }
    message Message { string name = 1; repeated Field fields = 2; repeated Message messages = 3;
        repeated Enum enums = 4; Options options = 7; repeated Named oneofs = 8; }
    message Field { string name = 1; int32 number = 3; int32 label = 4; int32 type = 5;
        string type_name = 6; optional int32 oneof = 9; string json_name = 10;
        bool proto3_optional = 17; }
    message Enum { string name = 1; repeated Named values = 2; Options options = 3; }
    message Named { string name = 1; optional int32 number = 2; }
    message Options { bool allow_alias = 2; bool map_entry = 7; }";

/// Returns the base64 `FileDescriptorProto` that clients request with `format=serialized`.
pub fn descriptor(set: &FileSet, file: &ProtoFile) -> String {
    let value = json!({
        "name": file.name, "package": file.package, "syntax": file.proto3.then_some("proto3"),
        // Type resolution treats every import as public.
        "imports": file.imports, "public": Value::from_iter(0..file.imports.len()),
        "messages": describe_messages(set, &file.types.messages, file.proto3),
        "enums": describe_enums(set, &file.types.enums),
    });
    let bytes = FileSet::load("descriptor.proto".as_ref(), DESCRIPTOR_PROTO)
        .and_then(|set| payload(&set, "File", &value, "$"));
    to_base64(&bytes.expect("descriptors match DESCRIPTOR_PROTO"))
}

fn describe_messages(set: &FileSet, names: &[String], proto3: bool) -> Value {
    Value::from_iter(names.iter().map(|name| {
        let message = &set.messages[name];
        let mut oneofs: Vec<_> = message.oneofs.iter().map(|name| json!({"name": name})).collect();
        let mut fields = Vec::new();
        for field in &message.fields {
            let mut oneof = field.oneof;
            // A proto3 `optional` field is the only member of a synthetic oneof.
            if proto3 && field.label == Label::Optional && oneof.is_none() && !message.map_entry {
                oneof = Some(oneofs.len());
                oneofs.push(json!({"name": format!("_{}", field.name)}));
            }
            let scalar = scalar_type(&field.type_name);
            let enum_or_message = if set.enums.contains_key(&field.type_name) { 14 } else { 11 };
            fields.push(json!({
                "name": field.name, "json_name": field.json_name, "number": field.number,
                "label": match field.label { Label::Required => 2, Label::Repeated => 3, _ => 1 },
                "type": scalar.unwrap_or(enum_or_message),
                "type_name": scalar.is_none().then(|| format!(".{}", field.type_name)),
                "oneof": oneof, "proto3_optional": oneof != field.oneof,
            }));
        }
        json!({
            "name": split_name(name).1, "fields": fields, "oneofs": oneofs,
            "messages": describe_messages(set, &message.types.messages, proto3),
            "enums": describe_enums(set, &message.types.enums),
            "options": {"map_entry": message.map_entry},
        })
    }))
}

fn describe_enums(set: &FileSet, names: &[String]) -> Value {
    Value::from_iter(names.iter().map(|name| {
        let symbols = &set.enums[name];
        let numbers: BTreeSet<_> = symbols.iter().map(|(_, number)| number).collect();
        let values = symbols.iter().map(|(name, number)| json!({"name": name, "number": number}));
        let options = json!({"allow_alias": numbers.len() < symbols.len()});
        json!({"name": split_name(name).1, "values": Value::from_iter(values), "options": options})
    }))
}

fn to_base64(bytes: &[u8]) -> String {
    let mut text = String::new();
    for chunk in bytes.chunks(3) {
        let bits = (0..3).fold(0, |bits, i| bits << 8 | usize::from(*chunk.get(i).unwrap_or(&0)));
        text.extend((0..=chunk.len()).map(|i| char::from(BASE64[bits >> (18 - 6 * i) & 63])));
        text += &"=".repeat(3 - chunk.len());
    }
    text
}

fn from_base64(text: &str) -> Option<Vec<u8>> {
    let text = text.trim_end_matches('=').replace('-', "+").replace('_', "/");
    let mut bytes = Vec::new();
    for chunk in text.as_bytes().chunks(4) {
        let mut bits = 0;
        for (index, digit) in chunk.iter().enumerate() {
            bits |= (BASE64.iter().position(|known| known == digit)? as u32) << (18 - 6 * index);
        }
        bytes.extend(&bits.to_be_bytes()[1..chunk.len()]);
    }
    (text.len() % 4 != 1).then_some(bytes)
}
