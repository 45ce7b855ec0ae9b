//! Prepares the JSON of an Avro schema for `apache-avro`.

use std::collections::BTreeSet;
use std::path::Path;

use serde_json::Value;

use super::{Result, error, read};

/// The attribute to which `relax` moves a field's default.
pub const DEFAULT: &str = "unchecked-default";

const PRIMITIVES: [&str; 8] =
    ["null", "boolean", "int", "long", "float", "double", "bytes", "string"];

/// Returns the text of the other readable `.avsc` files in the directory of `path`.
pub fn siblings(path: &Path) -> Vec<String> {
    let Ok(entries) = path.with_file_name(".").read_dir() else { return Vec::new() };
    let paths = entries.flatten().map(|entry| entry.path());
    paths
        .filter(|other| other.extension() == path.extension())
        .filter(|other| other.file_name() != path.file_name())
        .filter_map(|other| read(&other).ok())
        .collect()
}

/// Replaces the first use of each undefined type with the schema in `others` that has its name.
pub fn inline(schema: &mut Value, others: &[Value]) -> Result<()> {
    let mut defined = BTreeSet::new();
    visit(schema, "", &mut |kind, namespace| {
        if let Some(name) = kind.as_str().filter(|name| !PRIMITIVES.contains(name)) {
            let name = qualify(namespace, name);
            if !defined.contains(&name) {
                *kind = definition(&name, others)?;
            }
        }
        defined.extend(full_name(kind, namespace));
        Ok(())
    })
}

/// Turns off two checks that not all Avro libraries make: of unused defaults, and of logical
/// types such as `uuid`. Decimals remain, because their JSON form depends on the scale.
pub fn relax(schema: &mut Value) -> Result<()> {
    visit(schema, "", &mut |kind, _| {
        if let Some(attributes) = kind.as_object_mut() {
            attributes.retain(|key, value| key != "logicalType" || value == "decimal");
        }
        for field in fields(kind).filter_map(Value::as_object_mut) {
            if let Some(default) = field.remove("default") {
                field.insert(DEFAULT.into(), default);
            }
        }
        Ok(())
    })
}

fn definition(name: &str, others: &[Value]) -> Result<Value> {
    let mut found = others.iter().filter(|other| full_name(other, "").as_deref() == Some(name));
    let Some(first) = found.next().cloned() else {
        let hint = "define it before its first use, or in its own .avsc file in this directory";
        return Err(error(format!("unknown type `{name}`"), hint));
    };
    if found.any(|other| *other != first) {
        return Err(error(format!("several files define `{name}`"), "keep one in this directory"));
    }
    Ok(first)
}

/// Calls `action` with each type and its enclosing namespace, in the order of declaration.
fn visit(
    kind: &mut Value,
    namespace: &str,
    action: &mut impl FnMut(&mut Value, &str) -> Result<()>,
) -> Result<()> {
    action(kind, namespace)?;
    let name = full_name(kind, namespace);
    let namespace = match &name {
        Some(name) => name.rsplit_once('.').unwrap_or_default().0,
        None => namespace,
    };
    let children = match kind["type"].as_str() {
        Some("record") => fields(kind).filter_map(|field| field.get_mut("type")).collect(),
        Some("array") => Vec::from_iter(kind.get_mut("items")),
        Some("map") => Vec::from_iter(kind.get_mut("values")),
        _ => kind.as_array_mut().into_iter().flatten().collect(),
    };
    children.into_iter().try_for_each(|child| visit(child, namespace, action))
}

fn fields(record: &mut Value) -> impl Iterator<Item = &mut Value> {
    record.get_mut("fields").and_then(Value::as_array_mut).into_iter().flatten()
}

fn full_name(kind: &Value, namespace: &str) -> Option<String> {
    if !matches!(kind["type"].as_str()?, "record" | "enum" | "fixed") {
        return None;
    }
    Some(qualify(kind["namespace"].as_str().unwrap_or(namespace), kind["name"].as_str()?))
}

fn qualify(namespace: &str, name: &str) -> String {
    if namespace.is_empty() || name.contains('.') {
        return name.into();
    }
    format!("{namespace}.{name}")
}
