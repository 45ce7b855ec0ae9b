//! Runs real Apache Kafka on this machine: without root, without Docker, and on loopback only.
//!
//! A [`Distribution`] has the jars of a release, from Maven. A [`RealCluster`] starts them with the
//! settings of a [`cluster::Cluster`], and kills, pauses, wipes and disconnects its nodes. All
//! processes and files are in a [`Sandbox`], which removes them however this program ends.

mod distribution;
mod error;
mod layout;
mod process;
mod real_cluster;
mod relay;

pub use ::process::Sandbox;
pub use distribution::{Distribution, KafkaVersion};
pub use error::LaunchError;
pub use layout::{SecureListener, TOOLS, is_withheld};
pub use real_cluster::{ClusterEvent, EventKind, LaunchOptions, RealCluster};
pub use relay::{CAN_BREAK_LINKS, LinkState};
