//! Settings and behaviours of Kafka that matter for a run and are not simulated. They stand beside
//! its verdict.

use std::fmt;

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum NotSimulated {
    /// These brokers have more than one entry in `log.dirs` (JBOD).
    SeveralLogDirs { brokers: Vec<String> },
    /// These settings throttle replication (KIP-73).
    ReplicationThrottles { settings: Vec<String> },
    /// These settings limit the throughput of clients (KIP-13).
    ClientQuotas { settings: Vec<String> },
    /// These producers send records without keys while a broker is slow (KIP-794).
    AdaptivePartitioning { producers: Vec<String> },
}

impl fmt::Display for NotSimulated {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::SeveralLogDirs { brokers } => write!(
                f,
                "several `log.dirs` ({}): here a broker has one disk, and a fault of it hits all \
                 replicas. A real broker goes on with its other data directories",
                some_of(brokers)
            ),
            Self::ReplicationThrottles { settings } => write!(
                f,
                "replication throttles ({}): here replicas always catch up at full speed",
                some_of(settings)
            ),
            Self::ClientQuotas { settings } => {
                write!(f, "quotas ({}): here no client is throttled", some_of(settings))
            }
            Self::AdaptivePartitioning { producers } => write!(
                f,
                "adaptive partitioning ({}): here records without keys go to all partitions in \
                 turn. Since Kafka 3.3 the Java producer sends fewer to a slow broker (KIP-794)",
                some_of(producers)
            ),
        }
    }
}

/// `a, b, c and 9 more`
fn some_of(names: &[String]) -> String {
    const NAMES_MAX: usize = 3;
    if names.len() <= NAMES_MAX + 1 {
        return names.join(", ");
    }
    format!("{} and {} more", names[..NAMES_MAX].join(", "), names.len() - NAMES_MAX)
}
