//! Takes a snapshot of a running Kafka cluster: its brokers, quorum, configs, topics and groups.
//! Only read-only requests are sent. The `import` crate reads the resulting file.

mod client_config;
mod connection;
mod key_store;
mod reader;
mod snapshot;
mod tls;

use std::fmt;

pub use client_config::{ClientConfig, jaas_options};
pub use key_store::{KeyStore, StoreKind};
pub use snapshot::Snapshot;

/// A failure to take a snapshot. It never contains secrets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error {
    pub message: String,
    /// A suggested fix.
    pub help: Option<String>,
}

impl Error {
    fn new(message: impl Into<String>, help: &str) -> Self {
        Self { message: message.into(), help: Some(help.to_owned()) }
    }

    fn without_help(message: impl Into<String>) -> Self {
        Self { message: message.into(), help: None }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for Error {}

/// Help text that suggests a workaround for clusters that this crate cannot connect to.
const TOOLS_HELP: &str = "save the output of `kafka-topics --describe`, `kafka-configs \
     --describe --all --entity-type brokers` and `kafka-metadata-quorum describe --status`, and \
     pass those files instead of a snapshot";
