//! A ZooKeeper server and its session client as plain state machines.
//!
//! [`quorum_peer::QuorumPeer`] is one server: it elects a leader ([`election`]), agrees on the
//! order of transactions ([`zab`]), stores them ([`persistence`], [`data_tree`]) and serves clients
//! ([`server`]). [`client`] is the client side of a session, and [`workload`] contains clients that
//! generate load. Differences between versions are named switches in [`mechanism`], and
//! [`release`] is the table of versions.

pub mod client;
pub mod config;
pub mod data_tree;
pub mod defect;
pub mod election;
pub mod error_code;
pub mod event;
pub mod id;
pub mod jute;
pub mod mechanism;
pub mod opcode;
pub mod persistence;
pub mod quorum;
pub mod quorum_peer;
pub mod release;
pub mod server;
pub mod txn;
pub mod wire;
pub mod workload;
pub mod zab;
