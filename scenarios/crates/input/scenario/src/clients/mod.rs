//! The `[[clients]]` table: its types, its keys, and the Kafka properties that it accepts.

pub(crate) mod checks;
pub mod client;
pub(crate) mod config_reader;
pub mod java;
pub mod properties;
pub(crate) mod reader;
