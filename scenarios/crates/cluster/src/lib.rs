//! The description of a Kafka cluster, with the origin of every setting. The `import` crate reads
//! one from a user's files. Diagnostics about those files and about scenarios share one format.

pub mod diagnostic;
pub mod keys;
pub mod migration;
mod model;
mod nearest;
pub mod secrets;
pub mod setting_origins;

pub use model::{
    Broker, CLUSTER_ID, ClientSettings, Cluster, ClusterState, Container, DOCKER_HOST, Hardware,
    Host, ImportOptions, MIN_IN_SYNC, MYID, Network, PartitionState, Pod, Property, PublishedPort,
    RestartPolicy, StartTime, Topic, UNCLEAN_ELECTION, ZooKeeper, is_key_of_one_node,
};
pub use nearest::{did_you_mean, misspelt_key, nearest_names};
pub use report::inspect::{Finding, IgnoredSetting, Severity};
pub use report::origin::{Location, Origin};
