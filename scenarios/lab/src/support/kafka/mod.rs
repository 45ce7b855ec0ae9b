//! The given code of stage 5: one Kafka partition on three brokers, its controller and its clients.

mod broker;
mod clients;
mod cluster;
mod controller;
mod message;
mod partition;
mod replica;
pub(super) mod scenarios;
mod transport;
mod violation;

pub use message::{ErrorCode, FetchRequest, FetchResponse};
pub use partition::{
    BrokerId, Epoch, EpochEndOffset, MIN_INSYNC_REPLICAS, Offset, Partition, REPLICA_LAG_TIME_MAX,
    Record,
};
pub use rehearsal::guest::now;
pub use replica::{Follower, Leader};
