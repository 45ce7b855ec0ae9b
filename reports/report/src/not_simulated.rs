//! Kafka settings and features that affect a run but are not simulated. Reports list them directly
//! below the verdict.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::style::first_names;

/// A Kafka setting or feature that affects a run but is not simulated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
#[non_exhaustive]
pub enum NotSimulated {
    /// The imported files show nodes that are down or replicas that are out of sync.
    StateOfCluster,
    /// A step restarts a node, and the imported files show a container that cannot restart.
    ContainerRestartFailure,
    /// A zone fails, and the zones of these nodes are unknown.
    UnknownZones {
        /// The names of the nodes.
        nodes: Vec<String>,
    },
    /// These brokers have more than one entry in `log.dirs` (JBOD).
    SeveralLogDirs {
        /// The names of the brokers.
        brokers: Vec<String>,
    },
    /// A step limits a disk fault to one `directory`.
    DirectoryFault,
    /// These settings throttle replication (KIP-73).
    ReplicationThrottles {
        /// The affected settings.
        settings: Vec<String>,
    },
    /// These settings define client quotas (KIP-13).
    ClientQuotas {
        /// The affected settings.
        settings: Vec<String>,
    },
    /// These settings make brokers overwrite record timestamps (KIP-32).
    LogAppendTime {
        /// The affected settings.
        settings: Vec<String>,
    },
    /// These producers send records without keys while a broker is slow (KIP-794).
    AdaptivePartitioning {
        /// The ids of the producers.
        producers: Vec<String>,
    },
    /// A producer does not set `acks`, on a Kafka version whose Java producer defaults to 1.
    DefaultAcks,
    /// These broker settings have no effect in the simulation.
    IgnoredSettings {
        /// The affected settings.
        settings: Vec<String>,
    },
    /// Only Apache's code can apply `jars`, or these topic configs and changes of broker settings.
    ApacheSettings {
        /// The affected settings.
        settings: Vec<String>,
    },
    /// The model does not know these broker settings, but Kafka or a plug-in may.
    UnknownSettings {
        /// The affected settings.
        settings: Vec<String>,
    },
    /// These producer or consumer properties have no effect in the simulation.
    IgnoredClientProperties {
        /// The names of the properties.
        properties: Vec<String>,
    },
    /// Only the real Java clients use these producer or consumer properties.
    JavaClientProperties {
        /// The names of the properties.
        properties: Vec<String>,
    },
    /// A client runs a JVM program.
    JavaClient,
    /// The scenario names a version that has no model of its own.
    Version {
        /// `Kafka` or `ZooKeeper`.
        software: String,
        /// The version in the scenario.
        version: String,
        /// The version that is simulated instead.
        model: String,
    },
    /// A step injects a fault into a JVM.
    JvmFault {
        /// The step's `do` key.
        verb: String,
    },
    /// A step upgrades all features to a release version, including features that are not
    /// simulated.
    OtherFeatures,
    /// `features` sets the levels with which the cluster is formatted.
    FeatureLevels,
    /// A step runs one of Apache's command-line tools.
    Tool,
    /// The scenario has these `zoo.cfg` settings, which only Apache's servers read.
    #[serde(rename = "zookeeper-settings")]
    ZooKeeperSettings {
        /// The affected settings.
        settings: Vec<String>,
    },
    /// A step changes a node's version, from or to one whose upgrades are not modelled.
    Upgrade {
        /// `Kafka` or `ZooKeeper`.
        software: String,
        /// The version in the scenario.
        version: String,
    },
}

impl NotSimulated {
    /// Whether the model cannot even approximate this, so that its runs must not pass.
    pub fn needs_apache_engine(&self) -> bool {
        matches!(
            self,
            Self::JavaClient
                | Self::ApacheSettings { .. }
                | Self::UnknownSettings { .. }
                | Self::DirectoryFault
                | Self::FeatureLevels
                | Self::JvmFault { .. }
                | Self::Upgrade { .. }
                | Self::Tool
                | Self::ZooKeeperSettings { .. }
        )
    }

    /// Whether this concerns the user's cluster or clients, rather than the steps of one run.
    pub fn is_setting(&self) -> bool {
        !matches!(self, Self::AdaptivePartitioning { .. } | Self::OtherFeatures)
    }
}

impl fmt::Display for NotSimulated {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::StateOfCluster => f.write_str(
                "the cluster state in the files (K35). The simulation starts with all nodes up \
                 and all replicas in sync",
            ),
            Self::ContainerRestartFailure => f.write_str(
                "the failure of a container to restart (K32). The simulated node restarts \
                 normally, but the real one stays down",
            ),
            Self::UnknownZones { nodes } => write!(
                f,
                "the zones of {}, which are unknown. These nodes are assumed to survive. In the \
                 worst case they are in the failed zone, the quorum is lost, and the cluster \
                 cannot recover",
                first_names(nodes, 5)
            ),
            Self::SeveralLogDirs { brokers } => write!(
                f,
                "multiple `log.dirs` ({}). A simulated broker has one disk, so a disk fault \
                 affects all of its replicas. A real broker keeps running with its other log \
                 directories; `--engine apache` gives each its own disk",
                first_names(brokers, 3)
            ),
            Self::DirectoryFault => {
                f.write_str("a fault of one `directory`, which needs `--engine apache`")
            }
            Self::ReplicationThrottles { settings } => write!(
                f,
                "replication throttles ({}). Only the `throttle` of a reassignment limits the \
                 replication rate",
                first_names(settings, 3)
            ),
            Self::ClientQuotas { settings } => {
                write!(f, "quotas ({}). Clients are never throttled", first_names(settings, 3))
            }
            Self::LogAppendTime { settings } => write!(
                f,
                "`LogAppendTime` ({}). Records keep their producer timestamps, which retention \
                 and compaction then use",
                first_names(settings, 3)
            ),
            Self::DefaultAcks => f.write_str(
                "the Java producer's default of acks=1 before Kafka 3.0. A producer without `acks` \
                 is assumed to use acks=all",
            ),
            Self::IgnoredSettings { settings } => {
                write!(f, "{} (ignored without `--engine apache`)", first_names(settings, 5))
            }
            Self::ApacheSettings { settings } => {
                write!(f, "settings that need `--engine apache`: {}", settings.join(", "))
            }
            Self::UnknownSettings { settings } => write!(
                f,
                "unknown broker settings, which need `--engine apache`: {}",
                settings.join(", ")
            ),
            Self::JavaClient => f.write_str("a `java` client, which needs `--engine apache`"),
            Self::JavaClientProperties { properties } => write!(
                f,
                "client properties that need `--engine apache`: {}",
                properties.join(", ")
            ),
            Self::IgnoredClientProperties { properties } => write!(
                f,
                "client properties that have no effect in the simulation: {}",
                properties.join(", ")
            ),
            Self::Version { software, version, model } => write!(
                f,
                "{software} {version}. It runs as {software} {model}, with that version's defaults \
                 and bug fixes; `--engine apache` runs {version} itself"
            ),
            Self::FeatureLevels => f.write_str("`features`, which needs `--engine apache`"),
            Self::Upgrade { software, version } => write!(
                f,
                "an upgrade from or to {software} {version}, which needs `--engine apache`"
            ),
            Self::Tool => f.write_str("`run-tool`, which needs `--engine apache`"),
            Self::ZooKeeperSettings { settings } => write!(
                f,
                "{} in `zookeeper-config`, which needs `--engine apache`",
                first_names(settings, 5)
            ),
            Self::OtherFeatures => f.write_str(
                "the upgrade of kraft.version, share.version and streams.version. Since Kafka 4.1, \
                 `--release-version` also makes a static quorum dynamic",
            ),
            Self::JvmFault { verb } => write!(f, "`{verb}`, which needs `--engine apache`"),
            Self::AdaptivePartitioning { producers } => write!(
                f,
                "adaptive partitioning ({}). Records without keys are distributed round-robin. \
                 Since Kafka 3.3, the Java producer sends fewer records to a slow broker \
                 (KIP-794)",
                first_names(producers, 3)
            ),
        }
    }
}
