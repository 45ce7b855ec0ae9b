//! Reads a running Kafka cluster: its brokers, quorum, settings, topics and groups. It sends only
//! requests that read. `import` reads the file that it writes.

mod client_config;
mod connection;
mod key_store;
mod reader;
mod snapshot;
mod tls;

use std::fmt;

pub use client_config::{ClientConfig, jaas_options};
pub use key_store::KeyStore;
pub use snapshot::Snapshot;

/// Why there is no snapshot. It contains no secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error {
    pub message: String,
    /// What to try; may be empty.
    pub help: String,
}

impl Error {
    fn new(message: impl Into<String>, help: &str) -> Self {
        Self { message: message.into(), help: help.to_owned() }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for Error {}

/// The way in for those who cannot use this crate.
const TOOLS_HELP: &str = "save what `kafka-topics --describe`, `kafka-configs --describe --all \
                          --entity-type brokers` and `kafka-metadata-quorum describe --status` \
                          print, and give those files instead of a snapshot";
