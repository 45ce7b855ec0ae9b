//! Damages the fault-free results in the ways that the guarantee forbids. A contract that does not
//! notice one of these mutations cannot be trusted.

use std::sync::Arc;

use scenario::application_contract::{Aggregate, OutputContract};
use serde_json::{Value, json};

use crate::exact_json::is_long_number;
use crate::results::{ResultItem, member_name};

/// The parts of a result that are not its payload.
const ENVELOPE: [&str; 4] = ["key", "type", "headers", "path"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mutation {
    Remove,
    Duplicate,
    Alter,
}

/// Adds the values below `value` that are not declared as varying.
fn add_leaves<'v>(
    name: &str,
    value: &'v mut Value,
    output: &OutputContract,
    leaves: &mut Vec<&'v mut Value>,
) {
    if output.is_varying(name) {
        return;
    }
    if value.as_object().is_some_and(|entries| entries.is_empty()) || *value == json!([]) {
        return leaves.push(value);
    }
    match value {
        Value::Object(entries) => {
            for (key, item) in entries {
                add_leaves(&member_name(name, key), item, output, leaves);
            }
        }
        Value::Array(items) => {
            for (index, item) in items.iter_mut().enumerate() {
                add_leaves(&format!("{name}.{index}"), item, output, leaves);
            }
        }
        leaf => leaves.push(leaf),
    }
}

/// Another value of the same type, so that a check command does not notice it only by crashing.
fn other_value(value: &Value) -> Value {
    match value {
        _ if is_long_number(value) => json!(1),
        Value::Bool(flag) => json!(!flag),
        Value::Number(number) => match number.as_i64() {
            Some(integer) => json!(integer.wrapping_add(1)),
            None => json!(number.as_f64().map(|fraction| fraction + 1.0)),
        },
        Value::String(text) => match text.parse() {
            Ok(number @ Value::Number(_)) => json!(other_value(&number).to_string()),
            _ => json!(format!("{text}?")),
        },
        Value::Null | Value::Array(_) | Value::Object(_) => json!(0),
    }
}

/// Changes the payload of a result. Its ids stay the same if it has anything else.
fn alter(item: &mut ResultItem, output: &OutputContract) {
    let content = Arc::make_mut(&mut item.content);
    let has_payload = content.keys().any(|name| !ENVELOPE.contains(&name.as_str()));
    let mut leaves = Vec::new();
    for (name, value) in content {
        if !has_payload || !ENVELOPE.contains(&name.as_str()) {
            add_leaves(name, value, output, &mut leaves);
        }
    }
    let (with_ids, others): (Vec<_>, Vec<_>) = leaves
        .into_iter()
        .partition(|leaf| item.ids.iter().any(|id| leaf.to_string().contains(id)));
    for leaf in if others.is_empty() { with_ids } else { others } {
        *leaf = other_value(leaf);
    }
}

impl Mutation {
    pub fn forbidden(output: &OutputContract, is_exactly_once: bool) -> &'static [Self] {
        if is_exactly_once && output.aggregate != Some(Aggregate::LastPerKey) {
            &[Self::Remove, Self::Duplicate, Self::Alter]
        } else {
            &[Self::Remove, Self::Alter]
        }
    }

    /// Applies the mutation to the result at index `victim`.
    pub fn apply(
        self,
        output: &OutputContract,
        items: &[ResultItem],
        victim: usize,
    ) -> Vec<ResultItem> {
        let mut mutated = items.to_vec();
        match self {
            Self::Remove if output.aggregate == Some(Aggregate::LastPerKey) => {
                mutated.retain(|item| item.key() != items[victim].key());
            }
            Self::Remove => mutated.retain(|item| item.content != items[victim].content),
            Self::Duplicate => mutated.insert(victim, items[victim].clone()),
            Self::Alter => alter(&mut mutated[victim], output),
        }
        mutated
    }

    pub fn adjective(self) -> &'static str {
        match self {
            Self::Remove => "removed",
            Self::Duplicate => "duplicated",
            Self::Alter => "altered",
        }
    }
}
