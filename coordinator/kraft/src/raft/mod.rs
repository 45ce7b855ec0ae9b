//! The Raft implementation for `__cluster_metadata` (KIP-595), in which followers pull the log from
//! the leader. Controllers are voters and brokers are observers. Start reading at
//! [`KafkaRaftClient`].
//!
//! Not simulated: version negotiation between replicas, UpdateRaftVoter, upgrading a static quorum
//! to a dynamic one, and the log's index and checkpoint files.

mod batch;
mod batch_list;
mod config;
mod control_record;
mod event;
mod io_queue;
mod kafka_raft_client;
mod leader_state;
mod listener;
pub mod messages;
mod metadata_log;
mod quorum_state;
mod quorum_state_store;
mod request_manager;
mod snapshot;
mod storage;
#[cfg(test)]
mod tests;
mod voter_set;

pub use batch::{Batch, EncodedBatch, OffsetAndEpoch};
pub use config::{InitialControllers, QuorumConfig, RaftConfig, StorageFormat};
pub use control_record::read_voters;
pub use event::{LeaderAndEpoch, RaftContext, RaftEvent, RaftOutput, RaftRole, RecoveredReplica};
pub use kafka_raft_client::{KafkaRaftClient, UNATTACHED_FETCH_ERROR};
pub use messages::{api_versions, is_raft_request};
pub use quorum_state_store::{ElectionState, QUORUM_STATE_FILE};
pub use snapshot::RaftSnapshot;
pub use storage::partition_dir;
pub use voter_set::{ReplicaKey, VoterNode, VoterSet};
