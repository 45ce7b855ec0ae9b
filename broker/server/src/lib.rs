//! A Kafka broker in ZooKeeper mode as a plain state machine.
//!
//! [`kafka_server::Broker`] is one broker: it registers in ZooKeeper ([`zk`]), stores records
//! ([`log`]), replicates them ([`replica`]), may become the [`controller`], coordinates consumer
//! groups and transactions ([`coordinator`]), and answers requests ([`socket_server`], [`admin`]).
//! Differences between versions are switches in [`mechanism`].

mod admin;
mod channel_manager;
pub mod config;
mod controller;
mod controller_server;
mod coordinator;
pub mod event;
pub mod kafka_server;
pub mod log;
pub mod mechanism;
pub mod metadata_cache;
pub mod replica;
mod socket_server;
pub mod zk;

pub use kafka_wire::topic_names;
