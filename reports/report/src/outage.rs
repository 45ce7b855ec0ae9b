//! A period in which a client could not do its work.

use std::time::Duration;

use locales::{Phrase, phrase};
use serde::Serialize;

use crate::time::{optional_seconds, seconds};

/// A period in which a client could not do its work.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Outage {
    /// `write(w1)`, `session(w1)`, `produce(p1)`
    pub operation: String,
    /// When it began, since the start of the run.
    #[serde(serialize_with = "seconds")]
    pub from: Duration,
    /// When it ended; `None` if it lasted to the end of the run.
    #[serde(serialize_with = "optional_seconds")]
    pub to: Option<Duration>,
    /// What the client does.
    pub work: Work,
    /// What the client noticed.
    pub symptom: Symptom,
    /// The topic of the client, if it has one.
    pub topic: Option<String>,
    /// The partitions for which it waited (`orders-0`), those that it waited for last first.
    pub partitions: Vec<String>,
    /// How many partitions the topic has at the end.
    pub topic_partitions: usize,
    /// The matching expectation of the scenario, if there is one.
    pub expected: Option<String>,
}

impl Outage {
    /// An unexpected outage without a topic that lasts to the end of the run.
    pub fn new(operation: String, from: Duration, work: Work, symptom: Symptom) -> Self {
        Self {
            operation,
            from,
            to: None,
            work,
            symptom,
            topic: None,
            partitions: Vec::new(),
            topic_partitions: 0,
            expected: None,
        }
    }
}

/// What a client does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Work {
    /// It writes records to Kafka.
    Produce,
    /// It reads records from Kafka.
    Consume,
    /// It uses ZooKeeper.
    ZooKeeper,
}

/// What the application notices while it waits, the most severe first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Symptom {
    /// The process has ended with an error of its own.
    Exited,
    /// Records or operations end with an error.
    Fails,
    /// A ZooKeeper client has no connection.
    Disconnected,
    /// Records, operations or the end of a transaction wait for their answer.
    NoAnswer,
    /// The producer accepts no records.
    SendBlocks,
    /// A consumer that has started, or has polled too late, has no assignment yet.
    NotInGroup,
    /// Records arrive in a partition whose member of the group is dead or paused.
    NoMemberReads,
    /// Fetches fail or are not answered.
    CannotRead,
    /// Fetches succeed, but the records that the leader has are not committed.
    NothingCommitted,
    /// Records are read more than a second after they were written.
    ReadsLate,
}

impl Symptom {
    /// Whether it is an interruption however short it is.
    pub fn is_failure(self) -> bool {
        matches!(self, Self::Exited | Self::Fails | Self::Disconnected)
    }

    /// A description that follows the name of the client: `cannot read`.
    pub fn words(self) -> &'static str {
        self.phrase().english()
    }

    pub(crate) fn phrase(self) -> Phrase {
        match self {
            Self::Exited => phrase!("symptom-exited", "has exited"),
            Self::NoMemberReads => phrase!("symptom-no-member", "a partition has no live consumer"),
            Self::Fails => phrase!("symptom-errors", "gets errors"),
            Self::Disconnected => phrase!("symptom-disconnected", "is disconnected"),
            Self::NoAnswer => phrase!("symptom-no-response", "gets no response"),
            Self::SendBlocks => phrase!("symptom-send-blocks", "blocks in send()"),
            Self::NotInGroup => phrase!("symptom-not-in-group", "waits for a rebalance"),
            Self::CannotRead => phrase!("symptom-cannot-read", "cannot read"),
            Self::NothingCommitted => {
                phrase!("symptom-nothing-committed", "nothing new is committed")
            }
            Self::ReadsLate => phrase!("symptom-lags", "lags behind"),
        }
    }
}
