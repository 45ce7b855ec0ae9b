//! A difference between what Kafka has promised and what a client has found.

use std::sync::Arc;

use kafka_wire::id::{Offset, TopicPartition};
use machine::Duration;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Guarantee {
    ReplicationFactor,
    /// Topics exist or not, with their partitions, placement and configs.
    Topics,
    /// A reassignment ends with the requested replicas.
    Reassignment,
    /// A log has the acknowledged records, and only records that were sent.
    Records,
    /// Compaction keeps the latest record of each key.
    LatestValues,
    /// A key whose tombstone is gone has no value.
    DeletedKeys,
    /// Consumers with `read_committed` see the transactions as their producers ended them.
    Transactions,
    ExactlyOnce,
    GroupOffsets,
    DeletedOffsets,
    Membership,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Subject {
    Topic(Arc<str>),
    Partition(TopicPartition),
    Record(TopicPartition, Offset),
    Group(Arc<str>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    pub guarantee: Guarantee,
    pub subject: Subject,
    pub message: String,
    /// Whether a broker that is behind could have answered so. Then it is a violation only if it
    /// lasts in a healthy cluster.
    pub may_be_outdated: bool,
    /// If something has happened before its time: by how much clocks would have to be wrong.
    pub early_by: Option<Duration>,
}

impl Finding {
    pub(crate) fn new(guarantee: Guarantee, subject: Subject, message: String) -> Self {
        Self { guarantee, subject, message, may_be_outdated: false, early_by: None }
    }

    pub(crate) fn unless_outdated(self) -> Self {
        Self { may_be_outdated: true, ..self }
    }

    pub(crate) fn early_by(self, time: Duration) -> Self {
        Self { early_by: Some(time), ..self }
    }
}
