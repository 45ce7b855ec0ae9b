//! The description of a Kafka cluster, with the origin of every setting. Clusters are imported from
//! compose files, properties files, Kubernetes resources, Terraform files, snapshots and the output
//! of Kafka's tools, with diagnostics about mistakes.

pub mod diagnostic;
pub mod import;
mod keys;
pub mod migration;
mod model;
mod nearest;
pub mod secrets;
pub mod setting_origins;

pub use model::{
    Broker, ClientSettings, Cluster, ClusterState, Container, DOCKER_HOST, Hardware, Host,
    MIN_IN_SYNC, MYID, Network, PartitionState, Pod, Property, PublishedPort, RestartPolicy,
    StartTime, Topic, UNCLEAN_ELECTION, ZooKeeper, is_key_of_one_node,
};
pub use nearest::{did_you_mean, nearest_names};
pub use reports::inspect::{Finding, IgnoredSetting, Severity};
pub use reports::origin::{Location, Origin};
