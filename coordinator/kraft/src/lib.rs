//! KRaft (KIP-500): Kafka's metadata, stored in a log that a quorum of controllers replicates.
//!
//! The crate has no process of its own. Its components run inside a Kafka server, which may be a
//! broker, a controller or both.
//!
//! `KafkaRaftClient::poll` corresponds to Kafka's Raft thread. It updates in-memory state
//! immediately and puts writes, syncs, responses and events into an `IoQueue`, which preserves
//! their order and blocks the thread while the disk is busy. In the controller,
//! `partition_change_builder.rs` elects leaders.

pub mod controller;
pub mod defect;
pub mod mechanism;
pub mod metadata;
pub mod raft;
