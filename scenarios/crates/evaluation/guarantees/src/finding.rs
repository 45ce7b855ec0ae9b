//! Findings: discrepancies between what Kafka guarantees and what a client observed.

use std::ops::Range;
use std::panic::Location;
use std::sync::Arc;

use kafka_wire::id::{Offset, TopicPartition};
use locales::Message;
use machine::{Duration, Instant};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Guarantee {
    ReplicationFactor,
    /// Topics are created and deleted as requested, and have the requested partitions, placement
    /// and configs.
    Topics,
    /// A reassignment ends with the requested replicas.
    Reassignment,
    /// A log contains all acknowledged records, and only records that were sent.
    Records,
    /// Compaction keeps the latest record for each key.
    LatestValues,
    /// A deleted key has no value left once its tombstone is removed.
    DeletedKeys,
    /// `read_committed` consumers see each transaction as committed or aborted, matching what its
    /// producer did.
    Transactions,
    ExactlyOnce,
    GroupOffsets,
    DeletedOffsets,
    Membership,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FindingSubject {
    Topic(Arc<str>),
    /// A topic and one of its config keys.
    Config(Arc<str>, String),
    Partition(TopicPartition),
    Record(TopicPartition, Offset),
    Group(Arc<str>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    pub guarantee: Guarantee,
    pub subject: FindingSubject,
    pub message: Message,
    /// The source location that detected the finding. It distinguishes different violations of the
    /// same guarantee.
    pub detected_at: &'static Location<'static>,
    /// Whether a stale response from a lagging broker could explain the finding. If so, it is a
    /// violation only if it persists in a healthy cluster.
    pub may_be_outdated: bool,
    /// Whether the finding concerns an acks=1 record, which can be lost in a leader change.
    pub is_about_acks_one: bool,
    /// Whether the finding concerns records that were not sent by any client known to the model.
    pub is_about_unknown_records: bool,
    /// The affected input and output records of a consume-transform-produce client.
    pub records: Vec<(TopicPartition, Offset)>,
    /// The ids of the partitions that are missing from the topic.
    pub absent_partitions: Vec<i32>,
    /// If something happened too early, the clock error that would be needed to explain it.
    pub early_by: Option<Duration>,
    /// For a member that was removed early, when its last heartbeat was accepted.
    pub promised_at: Option<Instant>,
    /// Set if two members own the same partition: the partition's topic, and the range between the
    /// members' generations.
    pub contested: Option<(Arc<str>, Range<i32>)>,
}

impl Finding {
    #[track_caller]
    pub(crate) fn new(guarantee: Guarantee, subject: FindingSubject, message: Message) -> Self {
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
            promised_at: None,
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

/// The remaining time for which data with this timestamp must be retained, given a limit of
/// `limit_ms`.
pub(crate) fn time_left(timestamp_ms: i64, limit_ms: i64, now_ms: i64) -> Option<Duration> {
    // Configs can be as large as `Long.MAX_VALUE`, which would overflow a duration.
    const CENTURY_MS: i64 = 100 * 365 * 24 * 3_600_000;
    u64::try_from(timestamp_ms + limit_ms.min(CENTURY_MS) - now_ms).ok().map(Duration::from_millis)
}
