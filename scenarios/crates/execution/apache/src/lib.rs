//! Runs real Apache Kafka locally, on the loopback interface only and without root or Docker.
//!
//! A [`Distribution`] holds the JARs of a release, downloaded with Maven. A [`RealCluster`] runs
//! them with the configuration of a [`cluster::Cluster`], and can kill, pause, wipe and partition
//! its nodes. All processes and files live in a [`Sandbox`], which cleans them up however this
//! program exits.
//!
//! [`engine`] runs the same JARs inside the simulated world instead, replayable by seed.

pub mod clients;
mod distribution;
#[cfg_attr(
    not(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu")),
    path = "engine/unavailable.rs"
)]
mod engine;
mod engine_options;
mod error;
mod layout;
pub mod observe;
mod process;
mod real_cluster;
mod relay;

pub use ::process::Sandbox;
pub use distribution::{Distribution, LARGE_SEGMENTS_SINCE, OLDEST_VERSION};
pub use engine::engine;
pub use engine_options::EngineOptions;
pub use error::LaunchError;
pub use layout::{SecureListener, TOOLS, is_small_segment_size, is_withheld};
pub use real_cluster::{ClusterEvent, EventKind, LaunchOptions, RealCluster};
pub use relay::{CAN_BREAK_LINKS, LinkState};
