//! The description of a Kafka cluster, with the origin of every setting. Clusters are imported from
//! compose files, properties files and container images, with diagnostics about mistakes.

pub mod diagnostic;
pub mod import;
mod keys;
mod model;
mod nearest;
pub mod secrets;
pub mod setting_origins;

pub use model::{
    Broker, Cluster, Container, DOCKER_HOST, Hardware, Host, MYID, Network, Property,
    PublishedPort, RestartPolicy, StartTime, Topic, ZooKeeper,
};
pub use nearest::{did_you_mean, nearest_names};
pub use reports::inspect::{Finding, IgnoredSetting, Severity};
pub use reports::origin::{Location, Origin};
