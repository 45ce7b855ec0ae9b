//! What can be seen of real Kafka from outside: in the files of its servers, and in their answers.
//! Real clients have the events of simulated ones.

use std::sync::Arc;

use kafka_client::cluster_contents::ClusterContents;
use kafka_wire::id::{BrokerId, Offset, TopicPartition};
use kraft::raft::{Batch, ElectionState};
use serde::Serialize;
use zookeeper::id::Epoch;
use zookeeper::txn::TxnLogEntry;

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum RealEvent {
    /// A broker has started.
    Serving,
    /// A majority of the voters has this batch in its metadata log.
    MetadataCommitted(Box<Batch>),
    /// A majority of the ZooKeeper servers has logged this transaction.
    TxnCommitted(#[serde(skip)] Arc<TxnLogEntry>),
    /// The file `quorum-state` of a controller has changed.
    ElectionStateChanged { state: ElectionState, voters: Arc<[BrokerId]> },
    /// A ZooKeeper server answers `srvr` with another mode.
    ModeChanged(ZkServerMode),
    /// The log of a partition's leader ends at another offset.
    LogEndMoved { partition: TopicPartition, end: Offset },
    /// What was read after the run, with one batch for each record.
    LogsRead(#[serde(skip)] Arc<ClusterContents>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum ZkServerMode {
    NotServing,
    Standalone,
    Leader(Epoch),
    Follower,
}
