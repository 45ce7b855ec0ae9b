//! What a violation is about, as a type. A known behaviour explains a violation only if its rule
//! has acted on the same partition, client or node, and leads to this anomaly.

use std::sync::Arc;

use history::kafka::{Assignment, ClientBatchId};
use kafka_wire::id::{BrokerId, Offset, TopicPartition};
use world::NodeId;
use zookeeper::id::{Epoch, Zxid};

/// Only violations to which some known behaviour leads have an anomaly.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Anomaly {
    // -- of a topic or a partition
    NoLeader(TopicPartition),
    DeadInIsr(TopicPartition),
    /// A controlled shutdown or a preferred election has left it with its leader.
    NotHandedOver(TopicPartition),
    /// The broker still has this deleted topic, on its disk or in its metadata.
    DeletedTopicStays(NodeId, Arc<str>),
    /// A replica with all committed records is no longer eligible.
    EligibilityLost(TopicPartition),
    ReassignmentUnfinished(TopicPartition),
    ReplicationFactorDiffers(TopicPartition),
    /// Partitions have vanished or moved.
    AssignmentReplaced {
        topic: Arc<str>,
        was: Arc<Assignment>,
        now: Arc<Assignment>,
    },
    /// The config of a topic with this key is not as it was requested.
    ConfigDiffers(Arc<str>, String),
    /// There are two different batches at this offset.
    RecordsDiffer(TopicPartition, Offset),
    /// The tombstone at this offset is gone, and an earlier value of its key is not.
    TombstoneMissing(TopicPartition, Offset),
    /// Consumers get the records of a transaction as if its marker at this offset did not exist.
    MarkerIgnored(TopicPartition, Offset),
    /// This client has an acknowledgement for a batch that was not appended there.
    AckedWithoutAppend(NodeId, TopicPartition),

    // -- of a broker and a partition
    OutdatedMetadata(NodeId, TopicPartition),
    /// It has no role, or one in an old epoch.
    TakesNoPart(NodeId, TopicPartition),
    CopiesNothing(NodeId, TopicPartition),
    NotInIsr(NodeId, TopicPartition),
    JoinsInOldEpoch(NodeId, TopicPartition),
    /// It is in the ISR or the ELR, and lacks committed records.
    ElectableWithoutRecords(NodeId, TopicPartition),
    LeaderLacksRecords(BrokerId, TopicPartition),

    // -- of a client
    Duplicate(ClientBatchId),
    OutOfOrder(ClientBatchId),
    /// A healthy leader does not answer a request.
    LeaderSilent(NodeId, TopicPartition),
    /// The transaction of this producer id does not end.
    TransactionOpen(i64),
    /// Some records have another outcome than the transaction with this index.
    TransactionSplit(usize),
    /// A member of this group is turned away before the end of its session.
    MemberRejected(Arc<str>),
    /// A transactional producer gets a fatal error.
    ProducerFailed(NodeId),
    Interrupted(NodeId),

    // -- of a migration
    /// The metadata has not come over from ZooKeeper as it was.
    CopyDiffers,
    DualWriteBehind,
    FinalizedEarly,
    /// ZooKeeper is in charge again, without all that KRaft had.
    RollbackDiffers,

    // -- of a server
    /// The only voter recovers without records that it had committed, but not flushed.
    UnflushedCommitLost,
    NotServing(NodeId),
    NotRegistered(NodeId),
    /// A ZooKeeper server goes on without this transaction.
    HistoryGap(NodeId, Zxid),
    /// It is in an epoch, without the history up to the transaction with which that began.
    EpochWithoutHistory(NodeId, Epoch, Zxid),
    /// It had stored this epoch, and recovers an earlier one.
    EpochForgotten(NodeId, Epoch),
}

impl Anomaly {
    /// The partition that it is about, if it names one.
    pub fn partition(&self) -> Option<&TopicPartition> {
        match self {
            Self::NoLeader(name)
            | Self::DeadInIsr(name)
            | Self::EligibilityLost(name)
            | Self::ReassignmentUnfinished(name)
            | Self::ReplicationFactorDiffers(name)
            | Self::RecordsDiffer(name, _)
            | Self::TombstoneMissing(name, _)
            | Self::MarkerIgnored(name, _)
            | Self::AckedWithoutAppend(_, name)
            | Self::OutdatedMetadata(_, name)
            | Self::TakesNoPart(_, name)
            | Self::CopiesNothing(_, name)
            | Self::NotInIsr(_, name)
            | Self::JoinsInOldEpoch(_, name)
            | Self::ElectableWithoutRecords(_, name)
            | Self::LeaderLacksRecords(_, name)
            | Self::LeaderSilent(_, name) => Some(name),
            _ => None,
        }
    }

    /// Whether a server has wrong data from now on, so that many other checks can fail.
    pub fn corrupts_data(&self) -> bool {
        matches!(
            self,
            Self::MarkerIgnored(..)
                | Self::AckedWithoutAppend(..)
                | Self::UnflushedCommitLost
                | Self::CopyDiffers
                | Self::RollbackDiffers
                | Self::HistoryGap(..)
                | Self::EpochWithoutHistory(..)
                | Self::RecordsDiffer(..)
                | Self::LeaderLacksRecords(..)
                | Self::TransactionSplit(..)
        )
    }
}
