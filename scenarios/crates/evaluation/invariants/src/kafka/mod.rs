//! Kafka's guarantees for replication, storage, the controller, producers, consumers, consumer
//! groups and administration.

pub mod admin;
pub mod clients;
pub mod committed_records;
pub mod controller;
pub mod followers;
pub mod groups;
pub mod metadata;
pub mod migration;
pub mod one_leader_per_epoch;
pub mod quorum_controller;
pub mod replica_lag;
pub mod replica_logs;
pub mod transactions;
