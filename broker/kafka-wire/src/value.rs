//! A decoded message as a tree of named fields, for code that treats all APIs alike: request logs
//! and error metrics.

use bytes::Bytes;

use crate::id::Uuid;

/// A message, or one of its fields.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Value {
    Null,
    Bool(bool),
    Number(i64),
    Text(String),
    Topic(String),
    Uuid(Uuid),
    Bytes(Bytes),
    List(Vec<Value>),
    Struct(Fields),
}

/// The fields of a structure that exist in the message's version, in schema order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Fields(pub Vec<(&'static str, Value)>);

impl Fields {
    /// Completes a Produce or Fetch message with its list of partitions.
    pub(crate) fn with_partitions(mut self, partitions: impl Iterator<Item = Self>) -> Value {
        self.0.push(("partitions", Value::List(partitions.map(Value::Struct).collect())));
        Value::Struct(self)
    }

    pub fn get(&self, name: &str) -> Option<&Value> {
        self.0.iter().find(|(known, _)| *known == name).map(|(_, value)| value)
    }
}

impl Value {
    /// The error code in a field with this name, if the field holds one.
    pub fn as_error_code(&self, name: &str) -> Option<i16> {
        match self {
            Self::Number(code) if name.ends_with("error_code") => i16::try_from(*code).ok(),
            _ => None,
        }
    }

    /// Calls `visit` with every error code at any depth, including `NONE`
    /// (`AbstractResponse.errorCounts`).
    pub fn for_each_error_code(&self, visit: &mut dyn FnMut(i16)) {
        match self {
            Self::List(items) => items.iter().for_each(|item| item.for_each_error_code(visit)),
            Self::Struct(fields) => {
                for (name, value) in &fields.0 {
                    match value.as_error_code(name) {
                        Some(code) => visit(code),
                        None => value.for_each_error_code(visit),
                    }
                }
            }
            _ => {}
        }
    }
}
