//! Decodes the keys and values that an application writes, so that their fields can be compared.

use std::borrow::Cow;
use std::cell::Ref;
use std::collections::BTreeMap;

use scenario::application_contract::Contract;
use serde_json::Value;

use super::{Registry, Schema, SchemaError};

/// Converts encoded bytes to JSON text. Bytes without a known schema stay as they are.
pub struct OutputDecoder<'a> {
    pub registry: Ref<'a, Registry>,
    /// The contract's schemas, by output.
    pub schemas: &'a BTreeMap<String, Schema>,
}

pub fn load_output_schemas(contract: &Contract) -> Result<BTreeMap<String, Schema>, SchemaError> {
    let mut schemas = BTreeMap::new();
    for output in &contract.outputs {
        if let Some(file) = &output.schema {
            schemas.insert(output.name.clone(), Schema::load(file)?);
        }
    }
    Ok(schemas)
}

fn text_or(decoded: Option<Value>, bytes: &[u8]) -> Cow<'_, [u8]> {
    match decoded {
        Some(Value::String(text)) => text.into_bytes().into(),
        Some(value) => value.to_string().into_bytes().into(),
        None => bytes.into(),
    }
}

impl OutputDecoder<'_> {
    pub fn key<'b>(&self, bytes: &'b [u8]) -> Cow<'b, [u8]> {
        text_or(self.registry.decode(bytes), bytes)
    }

    pub fn value<'b>(&self, output: &str, bytes: &'b [u8]) -> Cow<'b, [u8]> {
        match self.schemas.get(output) {
            Some(schema) => text_or(schema.decode(bytes), bytes),
            None => text_or(self.registry.decode(bytes), bytes),
        }
    }
}
