//! The Raft of `__cluster_metadata`.

use kafka_wire::api_versions::Preset;
use kafka_wire::id::{BrokerId, Uuid};
use machine::Duration;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RaftConfig {
    pub node_id: BrokerId,
    pub is_controller: bool,
    pub preset: Preset,
    pub mechanisms: crate::mechanism::Mechanisms,
    pub metadata_log_dir: String,
    pub listener_name: String,
    pub advertised_address: Option<String>,
    pub quorum: QuorumConfig,
    pub format: StorageFormat,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuorumConfig {
    pub voters: Vec<(BrokerId, String)>,
    pub bootstrap_servers: Vec<String>,
    pub election_timeout: Duration,
    pub election_backoff_max: Duration,
    pub fetch_timeout: Duration,
    pub append_linger: Duration,
    pub request_timeout: Duration,
    pub retry_backoff: Duration,
    pub segment_bytes: u64,
    pub segment_time: Duration,
    pub snapshot_max_bytes: u64,
    pub snapshot_max_interval: Duration,
    pub retention_bytes: Option<u64>,
    pub retention_time: Option<Duration>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct StorageFormat {
    pub cluster_id: String,
    pub initial_controllers: InitialControllers,
    pub force_standalone: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum InitialControllers {
    #[default]
    None,
    Standalone,
    List(Vec<(BrokerId, String, Uuid)>),
}
