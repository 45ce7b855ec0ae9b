//! A violation as an invariant reports it, before any exemption: what it is about, and which
//! offsets or times it depends on.

use std::ops::Range;
use std::panic::Location;
use std::sync::Arc;

use broker::topic_names::CONSUMER_OFFSETS;
use history::kafka::{BrokerKey, KafkaState, PartitionKey, ReplicaKey, StateChange};
use kafka_wire::id::{Offset, TopicPartition};
use locales::Message;
use machine::{Duration, Instant, SortedSet};
use world::NodeId;

use crate::anomaly::Anomaly;

/// Something on which a violation depends.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Subject {
    /// The records at these offsets.
    Records { partition: PartitionKey, offsets: Range<Offset> },
    /// Everything that was written to a partition from this time on.
    Log { partition: PartitionKey, since: Instant },
    /// The disk of a node at this time.
    Disk { node: NodeId, at: Instant },
    /// The records below `end` that a leader has, and another broker lacks.
    MissingRecords { leader: ReplicaKey, on: BrokerKey, end: Offset },
    /// The partitions of a topic, by their numbers, that a broker does not describe.
    AbsentPartitions { topic: Arc<str>, numbers: Vec<i32> },
    /// The crash with this index in the history.
    Crash(usize),
    /// The positions that the reader with this index has in a partition.
    Positions { reader: usize, partition: PartitionKey },
    /// That the black-box model has seen all requests to the cluster.
    Requests,
}

/// Where a fault was.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Scope {
    Cluster,
    Node(NodeId),
    Partition(PartitionKey),
}

impl Subject {
    /// The record at one offset.
    pub(crate) fn record(partition: PartitionKey, offset: Offset) -> Self {
        Self::Records { partition, offsets: offset..Offset(offset.0.saturating_add(1)) }
    }

    /// A record and all later ones, which include the marker that ends its transaction.
    pub(crate) fn records_from(partition: PartitionKey, offset: Offset) -> Self {
        Self::Records { partition, offsets: offset..Offset(i64::MAX) }
    }

    pub fn whole_log(partition: PartitionKey) -> Self {
        Self::Log { partition, since: Instant::ZERO }
    }

    pub fn named(name: &TopicPartition, kafka: &KafkaState) -> Option<Self> {
        kafka.find_partition_key(&name.topic, name.partition).map(Self::whole_log)
    }

    /// What a coordinator has stored of a group, and the group has not written again since.
    pub(crate) fn group(group: &str, kafka: &KafkaState) -> Option<Self> {
        let number = kafka.offsets_partition(group)?.name.partition;
        let partition = kafka.find_partition_key(CONSUMER_OFFSETS, number)?;
        Some(Self::Log { partition, since: kafka.groups.rewritten_at(group) })
    }

    /// The same for a transactional id.
    pub(crate) fn transactional_id(id: &str, kafka: &KafkaState) -> Option<Self> {
        let partition = kafka.transaction_state_partition(id)?;
        Some(Self::Log { partition, since: kafka.transactions.rewritten_at(id) })
    }

    /// The state of all transactional ids, for a violation that cannot tell which one it is about.
    pub(crate) fn all_transactional_ids(kafka: &KafkaState) -> impl Iterator<Item = Self> {
        let ids = kafka.transactions.ids.keys();
        ids.filter_map(|id| kafka.transaction_state_partition(id)).map(Self::whole_log)
    }

    /// The partition that a change is about, for an invariant that names no subjects itself.
    pub(crate) fn of_change(change: &StateChange, kafka: &KafkaState) -> Option<Self> {
        use StateChange::*;
        Some(Self::whole_log(match change {
            ReplicaOpened(at, _)
            | RoleChanged(at, _)
            | ReplicaDeleted(at)
            | Appended { at, .. }
            | HighWatermarkMoved { at, .. }
            | Diverged { at, .. }
            | Truncated { at, .. }
            | LogStartMoved { at, .. }
            | IsrExpansionRequested { at, .. }
            | IsrShrinkRequested(at)
            | LeaderIsrChanged(at)
            | AckSent { at, .. }
            | GroupsLoaded { at, .. }
            | BatchRefused { by: at, .. }
            | TransactionalAppend { at, .. } => at.partition,
            PositionSet { partition, .. }
            | PositionRejected { partition, .. }
            | CorruptBatch { partition, .. }
            | LedFromOutsideIsr { partition, .. }
            | PartitionStateChanged { partition, .. }
            | Filtered { batch: (partition, ..), .. } => *partition,
            AckReceived(ack) => ack.batch.partition,
            Consumed(batch) => batch.partition,
            GroupChanged { group, .. } | Assigned { group, .. } => {
                return Self::group(group, kafka);
            }
            TransactionStored(stored) => return Self::transactional_id(&stored.id, kafka),
            ProducerFenced { id, .. } | ProducerReplaced { id, .. } => {
                return Self::transactional_id(id, kafka);
            }
            _ => return None,
        }))
    }

    /// The partitions that an anomaly is about: its own, or those that its client has used.
    pub fn of_anomaly(anomaly: &Anomaly, kafka: &KafkaState) -> Vec<Self> {
        let (Anomaly::Interrupted(node) | Anomaly::ProducerFailed(node)) = anomaly else {
            return Vec::from_iter(anomaly.partition().and_then(|name| Self::named(name, kafka)));
        };
        let is_used = |key: &PartitionKey| {
            kafka.partition(*key).clients.iter().any(|client| kafka.client(*client).node == *node)
        };
        kafka.partition_keys().filter(is_used).map(Self::whole_log).collect()
    }

    pub fn partition(&self) -> Option<PartitionKey> {
        match *self {
            Self::Records { partition, .. }
            | Self::Log { partition, .. }
            | Self::Positions { partition, .. } => Some(partition),
            Self::MissingRecords { leader, .. } => Some(leader.partition),
            Self::Disk { .. } | Self::AbsentPartitions { .. } | Self::Crash(_) | Self::Requests => {
                None
            }
        }
    }
}

/// The brokers that have ever led one of these partitions. Their clocks may have stamped
/// or expired its records.
pub(crate) fn clocks_of(
    partitions: impl IntoIterator<Item = PartitionKey>,
    kafka: &KafkaState,
) -> Vec<NodeId> {
    let mut nodes = SortedSet::new();
    for key in partitions {
        nodes.extend(kafka.partition(key).leaders.iter().map(|leader| kafka.broker(*leader).node));
    }
    nodes.into_iter().collect()
}

/// Something has happened too early or too late by `size`, measured from `since` by these clocks.
#[derive(Clone, Debug)]
pub(crate) struct ClockError {
    pub clocks: Vec<NodeId>,
    pub since: Instant,
    pub size: Duration,
    /// `None` if it is not the age of a timestamp, or if either direction explains it.
    pub age: Option<WrongAge>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum WrongAge {
    TooHigh,
    TooLow,
}

/// A violation that an invariant has detected.
#[derive(Clone, Debug)]
pub(crate) struct Detection {
    pub message: Message,
    /// The statement that detected it, which distinguishes the ways to violate one invariant.
    pub location: &'static Location<'static>,
    pub anomaly: Option<Anomaly>,
    /// If there are none, the partition of the anomaly or of the change that is being checked.
    pub subjects: Vec<Subject>,
    pub clock_error: Option<ClockError>,
}

impl Detection {
    #[track_caller]
    pub fn new(message: Message) -> Self {
        let location = Location::caller();
        Self { message, location, anomaly: None, subjects: Vec::new(), clock_error: None }
    }

    pub fn about(mut self, subjects: impl IntoIterator<Item = Subject>) -> Self {
        self.subjects.extend(subjects);
        self
    }

    /// A known issue may lead to it.
    pub fn with(self, anomaly: impl Into<Option<Anomaly>>) -> Self {
        Self { anomaly: anomaly.into(), ..self }
    }

    /// It is no violation if these wall clocks have together moved by `size` since that time.
    pub fn off_by(self, size: Duration, clocks: impl Into<Vec<NodeId>>, since: Instant) -> Self {
        let error = ClockError { clocks: clocks.into(), since, size, age: None };
        Self { clock_error: Some(error), ..self }
    }

    /// Narrows [`Self::off_by`]: the age of a timestamp must be wrong in this direction.
    pub fn with_age(mut self, age: WrongAge) -> Self {
        self.clock_error.as_mut().expect("it is off by some time").age = Some(age);
        self
    }
}
