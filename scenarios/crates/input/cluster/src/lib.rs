//! The model of a Kafka cluster, including the origin of every setting. The `import` crate builds
//! it from a user's files. This crate also defines the diagnostic format shared by cluster files
//! and scenarios.

mod dependencies;
pub mod diagnostic;
pub mod keys;
mod log_dirs;
pub mod migration;
mod model;
mod nearest;
mod platform;
mod release_settings;
pub mod secrets;
pub mod setting_origins;
pub mod shell;
mod size;
mod startup_failure;
pub mod text;
mod unknown;
pub mod unmodelled;
mod values;
mod versions;

pub use dependencies::Scope;
pub use log_dirs::LogDirs;
pub use model::{
    Broker, CLUSTER_ID, CapturedState, ClientSettings, Cluster, Container, DOCKER_HOST, Hardware,
    Host, ImportOptions, LivenessProbe, MIN_IN_SYNC, MYID, Network, PartitionState, Pod, Property,
    PublishedPort, RestartPolicy, StartTime, TIERING_KEYS, Topic, UNCLEAN_ELECTION, Volume,
    ZooKeeper, is_node_specific_key,
};
pub use nearest::{did_you_mean, edit_distance, misspelt_key, nearest_names};
pub use platform::{
    ComposeService, DeploymentStrategy, InvalidVersion, Platform, PlatformKind, Version,
};
pub use release_settings::line_of;
pub use report::inspect::{Finding, IgnoredSetting, Severity};
pub use report::origin::{Location, Origin};
pub use size::{parse_data_rate, parse_size};
pub use startup_failure::StartupFailure;
pub use unknown::{Fact, Unknown, Value};
pub use values::{Address, HostName, InvalidValue, PropertyValue, TopicName};
