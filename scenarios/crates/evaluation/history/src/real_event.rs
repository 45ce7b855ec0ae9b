//! Events observed from outside real Kafka, in its servers' files and responses. Real clients emit
//! the same events as simulated clients.

use std::sync::Arc;

use guarantees::ProgramEvent;
use kafka_client::cluster_contents::ClusterContents;
use kafka_wire::id::{BrokerId, Offset, TopicPartition};
use kraft::raft::{Batch, ElectionState};
use machine::{DiskError, Level};
use serde::Serialize;
use zookeeper::id::Epoch;
use zookeeper::quorum::Voters;
use zookeeper::txn::TxnLogEntry;

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum RealEvent {
    /// A Java process wrote a line to its log.
    Logged {
        #[serde(skip)]
        level: Level,
        text: String,
    },
    /// A Java process showed a symptom of a bug.
    Failed(Box<JvmFailure>),
    /// A `java` client or a tool printed a line that is not routine logging.
    Printed(String),
    /// A `java` client or a tool began to run its shutdown hooks, without having been stopped.
    ShutdownBegan,
    /// A `java` client or a tool exited by itself, or with an error while it was being stopped.
    Exited { code: i32, was_stopped: bool },
    /// A broker with several disks has created, found or moved a replica. `is_skipped` means that
    /// it did not load the replica during its startup.
    ReplicaLocated { partition: TopicPartition, directory: Arc<str>, is_skipped: bool },
    /// A broker with several disks has stopped using one of them.
    LogDirFailed { directory: Arc<str>, error: DiskError },
    /// A request or response of a `java` client, a tool or a server's plug-in.
    Program(#[serde(skip)] Box<ProgramEvent>),
    /// A broker has started.
    Serving,
    /// A majority of the voters has this batch in its metadata log.
    MetadataCommitted(Box<Batch>),
    /// A majority of the ZooKeeper servers has logged this transaction.
    TxnCommitted(#[serde(skip)] Arc<TxnLogEntry>),
    /// A controller's `quorum-state` file changed.
    ElectionStateChanged { state: ElectionState, voters: Arc<[BrokerId]> },
    /// A ZooKeeper server reported a different mode in response to `srvr`.
    ModeChanged(ZkServerMode),
    /// A ZooKeeper server that supports `reconfig` has loaded or stored these voters.
    VotersChanged(#[serde(skip)] Arc<Voters>),
    /// A partition leader's log end offset changed.
    LogEndMoved { partition: TopicPartition, end: Offset },
    /// The cluster contents read after the run, with one batch per record.
    LogsRead(#[serde(skip)] Arc<ClusterContents>),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct JvmFailure {
    pub symptom: JvmSymptom,
    /// Equal for all occurrences of one failure, on any node and with any seed.
    pub identity: String,
    pub message: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum JvmSymptom {
    Exception,
    DeadThread,
    Deadlock,
    RetryLoop,
    LogGap,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum ZkServerMode {
    NotServing,
    Standalone,
    Leader(Epoch),
    Follower,
}
