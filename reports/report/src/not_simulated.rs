//! Settings and behaviours of Kafka that matter for a run and are not simulated. They stand beside
//! its verdict.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::style::first_names;

/// A setting or behaviour of Kafka that matters for a run and is not simulated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
#[non_exhaustive]
pub enum NotSimulated {
    /// The files tell of nodes that are down, or of replicas that are not in sync.
    StateOfCluster,
    /// A zone is lost, and it is not known in which one these nodes are.
    UnknownZones {
        /// The names of the nodes.
        nodes: Vec<String>,
    },
    /// These brokers have more than one entry in `log.dirs` (JBOD).
    SeveralLogDirs {
        /// The names of the brokers.
        brokers: Vec<String>,
    },
    /// These settings throttle replication (KIP-73).
    ReplicationThrottles {
        /// The settings in question.
        settings: Vec<String>,
    },
    /// These settings limit the throughput of clients (KIP-13).
    ClientQuotas {
        /// The settings in question.
        settings: Vec<String>,
    },
    /// These settings let brokers set the timestamps of records (KIP-32).
    LogAppendTime {
        /// The settings in question.
        settings: Vec<String>,
    },
    /// These settings let brokers refuse records because of their timestamps (KIP-937).
    TimestampLimits {
        /// The settings in question.
        settings: Vec<String>,
    },
    /// These producers send records without keys while a broker is slow (KIP-794).
    AdaptivePartitioning {
        /// The ids of the producers.
        producers: Vec<String>,
    },
    /// These broker settings have no effect in the simulation.
    IgnoredSettings {
        /// The settings in question.
        settings: Vec<String>,
    },
    /// A step upgrades all features of a release.
    OtherFeatures,
}

impl fmt::Display for NotSimulated {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::StateOfCluster => f.write_str(
                "the state in the files (K35): here all nodes are up and all replicas in sync at \
                 first",
            ),
            Self::UnknownZones { nodes } => write!(
                f,
                "the zones of {}, which are not known: they are assumed to survive. At worst they \
                 are in the lost zone, and without a quorum nothing recovers",
                first_names(nodes, 5)
            ),
            Self::SeveralLogDirs { brokers } => write!(
                f,
                "several `log.dirs` ({}): here a broker has one disk, and a fault of it hits all \
                 replicas. A real broker goes on with its other data directories",
                first_names(brokers, 3)
            ),
            Self::ReplicationThrottles { settings } => write!(
                f,
                "replication throttles ({}): here only a reassignment's `throttle` sets a rate",
                first_names(settings, 3)
            ),
            Self::ClientQuotas { settings } => {
                write!(f, "quotas ({}): here no client is throttled", first_names(settings, 3))
            }
            Self::LogAppendTime { settings } => write!(
                f,
                "`LogAppendTime` ({}): here records keep the time of their producer, and \
                 retention and compaction count from that",
                first_names(settings, 3)
            ),
            Self::TimestampLimits { settings } => write!(
                f,
                "limits of timestamps ({}): here no record is refused for its time",
                first_names(settings, 3)
            ),
            Self::IgnoredSettings { settings } => {
                write!(f, "{}: the brokers run as if that were not set", first_names(settings, 5))
            }
            Self::OtherFeatures => f.write_str(
                "the upgrade of kraft.version, share.version and streams.version: since Kafka 4.1, \
                 `--release-version` also makes a static quorum dynamic",
            ),
            Self::AdaptivePartitioning { producers } => write!(
                f,
                "adaptive partitioning ({}): here records without keys go to all partitions in \
                 turn. Since Kafka 3.3 the Java producer sends fewer to a slow broker (KIP-794)",
                first_names(producers, 3)
            ),
        }
    }
}
