//! KRaft (KIP-500): Kafka's metadata in a log that a quorum of controllers replicates.
//!
//! The crate has no process of its own. Its components run inside a Kafka server, which may be a
//! broker, a controller or both.

pub mod controller;
pub mod defect;
pub mod mechanism;
pub mod metadata;
pub mod raft;
