//! Replaces the Avro and Protobuf formats in a build without the feature `schemas`.

use std::path::Path;

use serde_json::Value;

use super::{ProtoFile, References, Result, SchemaError, error};

#[derive(Clone, Debug)]
pub enum Avro {}

impl Avro {
    pub fn load(_: &Path, _: &str) -> Result<Avro> {
        Err(unsupported())
    }

    pub fn parse(_: &str, _: &References) -> Option<Avro> {
        None
    }

    pub fn type_name(&self) -> Option<String> {
        match *self {}
    }

    pub fn text(&self) -> &str {
        match *self {}
    }

    pub fn encode(&self, _: &Value) -> Result<Vec<u8>> {
        match *self {}
    }

    pub fn decode(&self, _: &[u8]) -> Option<Value> {
        match *self {}
    }
}

#[derive(Clone, Debug)]
pub enum Protobuf {}

impl Protobuf {
    pub fn load(_: &Path, _: &str, _: Option<&str>) -> Result<Protobuf> {
        Err(unsupported())
    }

    pub fn parse(_: &str, _: &References) -> Option<Protobuf> {
        None
    }

    pub fn type_name(&self, _: &[u8]) -> Option<String> {
        match *self {}
    }

    pub fn files(&self) -> &[ProtoFile] {
        match *self {}
    }

    pub fn encode(&self, _: &Value, _: bool) -> Result<Vec<u8>> {
        match *self {}
    }

    pub fn decode(&self, _: &[u8], _: bool) -> Option<Value> {
        match *self {}
    }
}

fn unsupported() -> SchemaError {
    error(
        "this build cannot read Avro or Protobuf",
        "use a release, or build with `--features schemas`",
    )
}
