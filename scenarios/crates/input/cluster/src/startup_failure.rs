//! The reasons that an importer finds why a node never starts.

use std::fmt;

use zookeeper::config::ConfigErrorKind;

/// Why a node never starts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StartupFailure {
    /// Kafka rejects its `server.properties`.
    KafkaConfig(broker::config::ConfigError),
    /// ZooKeeper rejects its `zoo.cfg`, or the model does not support it.
    ZooKeeperConfig(zookeeper::config::ConfigError),
    /// Any other reason, such as the error message of a start script.
    Other(String),
}

impl fmt::Display for StartupFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::KafkaConfig(error) => write!(f, "exits on startup: {error}"),
            Self::ZooKeeperConfig(error) => match error.kind {
                ConfigErrorKind::Refused => write!(f, "exits on startup: {error}"),
                ConfigErrorKind::NotModelled => write!(f, "not simulated: {error}"),
            },
            Self::Other(reason) => f.write_str(reason),
        }
    }
}
