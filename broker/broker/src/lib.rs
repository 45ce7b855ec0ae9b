//! A Kafka server as a plain state machine: a broker, a KRaft controller, or both.
//!
//! [`kafka_process::KafkaProcess`] is one process. Its broker stores records ([`log`]), replicates
//! them ([`replica`]), coordinates consumer groups and transactions ([`coordinator`]), and answers
//! requests ([`socket_server`], [`admin`]). All that it learns and asks goes through its
//! [`control_plane`]: ZooKeeper ([`zk`]) with the controller that it may become, or KRaft.
//! Differences between versions are switches in [`mechanism`].

mod admin;
mod channel_manager;
pub mod config;
mod control_plane;
mod controller_server;
mod coordinator;
pub mod event;
mod kafka_broker;
pub mod kafka_process;
pub mod log;
pub mod mechanism;
pub mod metadata_cache;
pub mod migration_event;
pub mod replica;
pub mod sasl;
mod socket_server;
mod wire_lists;
pub mod zk;
mod zk_controller;

pub use kafka_wire::{defect, topic_names};
