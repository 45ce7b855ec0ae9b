//! A difference between what Kafka has promised and what a client has found.

use std::ops::Range;
use std::panic::Location;
use std::sync::Arc;

use kafka_wire::id::{Offset, TopicPartition};
use locales::Message;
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
    /// A topic, and the key of one of its configs.
    Config(Arc<str>, String),
    Partition(TopicPartition),
    Record(TopicPartition, Offset),
    Group(Arc<str>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    pub guarantee: Guarantee,
    pub subject: Subject,
    pub message: Message,
    /// The statement that detected it, which distinguishes the ways to violate one guarantee.
    pub detected_at: &'static Location<'static>,
    /// Whether a broker that is behind could have answered so. Then it is a violation only if it
    /// lasts in a healthy cluster.
    pub may_be_outdated: bool,
    /// Whether it is about a record of acks=1, which a change of the leader may lose.
    pub is_about_acks_one: bool,
    /// Whether it is about records that no client which the model knows has sent.
    pub is_about_unknown_records: bool,
    /// The input and the outputs of a pipeline that it is about.
    pub records: Vec<(TopicPartition, Offset)>,
    /// The numbers of the partitions that its topic lacks.
    pub absent_partitions: Vec<i32>,
    /// If something has happened before its time: by how much clocks would have to be wrong.
    pub early_by: Option<Duration>,
    /// If two members have one partition: its topic, and from whose generation to whose.
    pub contested: Option<(Arc<str>, Range<i32>)>,
}

impl Finding {
    #[track_caller]
    pub(crate) fn new(guarantee: Guarantee, subject: Subject, message: Message) -> Self {
        Self {
            guarantee,
            subject,
            message,
            detected_at: Location::caller(),
            may_be_outdated: false,
            is_about_acks_one: false,
            is_about_unknown_records: false,
            records: Vec::new(),
            absent_partitions: Vec::new(),
            early_by: None,
            contested: None,
        }
    }

    pub(crate) fn unless_outdated(self) -> Self {
        Self { may_be_outdated: true, ..self }
    }

    pub(crate) fn early_by(self, time: Duration) -> Self {
        Self { early_by: Some(time), ..self }
    }
}

/// For how much longer something with this timestamp has to stay, if it must for `limit_ms`.
pub(crate) fn time_left(timestamp_ms: i64, limit_ms: i64, now_ms: i64) -> Option<Duration> {
    // Configs go up to `Long.MAX_VALUE`, which no duration can hold.
    const CENTURY_MS: i64 = 100 * 365 * 24 * 3_600_000;
    u64::try_from(timestamp_ms + limit_ms.min(CENTURY_MS) - now_ms).ok().map(Duration::from_millis)
}
