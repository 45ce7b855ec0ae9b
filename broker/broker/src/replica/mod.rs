//! The replicas on a broker: partition leaders and followers, the ISR, and produce and fetch
//! requests.
//!
//! ```text
//!   replica_manager                                          request dispatch and completion
//!   leader_and_isr, delayed_*, offset_lookup                 one request type each
//!   fetch_session, replica_fetcher_manager, replica_fetcher  fetch sessions and fetchers
//!   hosted_partitions, partition, isr,                       replication state and rules
//!     high_watermark, follower_truncation
//!   purgatory                                                waiting requests of any type
//! ```
//! Each module imports only from modules listed below it. Records are stored by [`crate::log`].

mod delayed_delete_records;
mod delayed_fetch;
mod delayed_produce;
mod fetch_session;
mod follower_truncation;
mod high_watermark;
mod hosted_partitions;
mod isr;
mod leader_and_isr;
mod metrics;
mod offset_lookup;
mod partition;
mod purgatory;
mod replica_fetcher;
mod replica_fetcher_manager;
mod replica_manager;
mod replica_selector;
mod replication_quota_manager;

use std::borrow::Cow;

use kafka_wire::id::TopicPartition;
use kafka_wire::messages::TopicName;
use kafka_wire::{Response, error};
use machine::{DiskError, Ticket};

use crate::event::{BrokerContext, BrokerEvent};
use crate::log::LogError;
use partition::Partition;

pub use isr::{IsrProposal, IsrUpdateResult};
pub use leader_and_isr::{LeaderAndIsrPartition, PartitionCommand};
pub use partition::PartitionView;
pub use replica_manager::ReplicaManager;

/// The id of a request in progress, assigned by `socket_server`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RequestId(pub u64);

impl RequestId {
    /// The first id for internal requests, which the broker sends to itself to append records for a
    /// coordinator.
    const FIRST_INTERNAL: u64 = 1 << 63;

    pub fn internal(sender: InternalSender, number: u64) -> Self {
        Self(Self::FIRST_INTERNAL | number << 2 | sender as u64)
    }

    /// The sender of an internal request.
    pub fn sender(self) -> InternalSender {
        match self.0 & 3 {
            0 => InternalSender::Groups,
            1 => InternalSender::Transactions,
            2 => InternalSender::Markers,
            _ => InternalSender::ConsumerGroups,
        }
    }

    pub fn is_internal(self) -> bool {
        self.0 >= Self::FIRST_INTERNAL
    }
}

/// The broker components that send internal produce requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InternalSender {
    Groups = 0,
    Transactions = 1,
    Markers = 2,
    /// Consumer group records are appended regardless of the ISR size
    /// (`CoordinatorPartitionWriter`).
    ConsumerGroups = 3,
}

/// An output of a [`ReplicaManager`] for the broker.
///
/// Each request ends with exactly one `Response`, `NoResponse` or `CloseConnection`. Before that,
/// it may be `Delayed` once, in which case it waits in a purgatory and releases its request
/// handler. A request that is neither completed nor delayed keeps its handler, because it is
/// waiting for the disk or for a partition whose ISR is being written to ZooKeeper.
#[derive(Clone, Debug, PartialEq)]
pub enum ReplicaEvent {
    Response(RequestId, Response),
    /// A request with acks=0 is complete.
    NoResponse(RequestId),
    /// A request with acks=0 has failed. Closing the connection is the only way to notify the
    /// client.
    CloseConnection(RequestId),
    Delayed(RequestId),
    /// The response that follows represents this many bytes of pre-existing data
    /// ([`crate::log::OldBytes`]).
    SendOldBytes(RequestId, u64),
    /// The control plane replies by calling [`ReplicaManager::complete_isr_update`].
    ProposeIsr(IsrProposal),
    /// This broker gained or lost leadership of an internal topic partition.
    InternalLeadershipChanged {
        partition: TopicPartition,
        is_leader: bool,
    },
    LogsLoaded,
    /// All logs are closed after a clean shutdown.
    LogsClosed,
    LogDirFailed(DiskError),
}

/// Why a request is blocked and keeps its request handler.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum BlockedOn {
    /// A partition is blocked until ZooKeeper has stored its new ISR.
    IsrUpdate,
    Disk(Ticket),
}

/// Why a request failed for one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RequestError {
    /// The operation is blocked and must be retried later.
    Blocked(BlockedOn),
    LogDirFailed(DiskError),
    Code(i16),
}

impl From<i16> for RequestError {
    fn from(code: i16) -> Self {
        Self::Code(code)
    }
}

impl From<LogError> for RequestError {
    fn from(error: LogError) -> Self {
        match error {
            LogError::Disk(DiskError::WouldBlock(ticket)) => Self::Blocked(BlockedOn::Disk(ticket)),
            LogError::Disk(error) => Self::LogDirFailed(error),
            LogError::Corrupt => Self::Code(error::CORRUPT_MESSAGE),
            LogError::RejectedRecords(rejected) if rejected.has_invalid_timestamp => {
                Self::Code(error::INVALID_TIMESTAMP)
            }
            LogError::InvalidRecord | LogError::RejectedRecords(_) => {
                Self::Code(error::INVALID_RECORD)
            }
            // Kafka has no error code for compression codec exceptions.
            LogError::InvalidCompression => Self::Code(error::UNKNOWN_SERVER_ERROR),
            LogError::TooLarge => Self::Code(error::MESSAGE_TOO_LARGE),
            LogError::LargerThanSegment => Self::Code(error::RECORD_LIST_TOO_LARGE),
            LogError::OutOfRange => Self::Code(error::OFFSET_OUT_OF_RANGE),
            LogError::OutOfOrderSequence => Self::Code(error::OUT_OF_ORDER_SEQUENCE_NUMBER),
            LogError::InvalidProducerEpoch => Self::Code(error::INVALID_PRODUCER_EPOCH),
            LogError::UnknownProducerId => Self::Code(error::UNKNOWN_PRODUCER_ID),
            LogError::InvalidTxnState => Self::Code(error::INVALID_TXN_STATE),
            LogError::CoordinatorFenced => Self::Code(error::TRANSACTION_COORDINATOR_FENCED),
        }
    }
}

/// Reports a request that was rejected because of the partition's role, epoch or offsets, or
/// because of its producer.
#[inline]
fn report_rejection(partition: &Partition, code: i16, cx: &mut BrokerContext<'_>) {
    if let error::NOT_LEADER_OR_FOLLOWER
    | error::FENCED_LEADER_EPOCH
    | error::UNKNOWN_LEADER_EPOCH
    | error::OFFSET_OUT_OF_RANGE
    | error::OUT_OF_ORDER_SEQUENCE_NUMBER
    | error::INVALID_PRODUCER_EPOCH
    | error::UNKNOWN_PRODUCER_ID = code
        && let Cow::Borrowed(error) = partition.release().error_name(code)
    {
        cx.emit(BrokerEvent::RequestRejected { partition: partition.id.clone(), error });
    }
}

/// Partitions grouped by topic, as in most messages.
struct ByTopic<P>(Vec<(TopicName, Vec<P>)>);

impl<P> ByTopic<P> {
    fn new() -> Self {
        Self(Vec::new())
    }

    /// Adds a partition. Only consecutive partitions of a topic are grouped.
    fn push(&mut self, topic: &TopicName, partition: P) {
        match self.0.last_mut().filter(|(name, _)| name == topic) {
            Some((_, partitions)) => partitions.push(partition),
            None => self.0.push((topic.clone(), vec![partition])),
        }
    }

    fn map<T>(self, to_topic: impl Fn(TopicName, Vec<P>) -> T) -> Vec<T> {
        self.0.into_iter().map(|(topic, partitions)| to_topic(topic, partitions)).collect()
    }
}
