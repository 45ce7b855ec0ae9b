//! The configuration of a metadata log replica.

use kafka_wire::id::{BrokerId, Uuid};
use kafka_wire::release::KafkaRelease;
use machine::Duration;
use serde::{Deserialize, Serialize};

use crate::mechanism::Mechanisms;

/// The Raft configuration for one node. Addresses are `host:port`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RaftConfig {
    /// `node.id`
    pub node_id: BrokerId,
    /// Whether the node is a voter or can become one.
    pub is_controller: bool,
    pub release: &'static KafkaRelease,
    pub mechanisms: Mechanisms,
    /// `metadata.log.dir`, or the first of `log.dirs`
    pub metadata_log_dir: String,
    /// The first of `controller.listener.names`
    pub listener_name: String,
    /// The address that a controller advertises for this listener.
    pub advertised_address: Option<String>,
    pub quorum: QuorumConfig,
    pub format: StorageFormat,
    /// The log directory id, if this is a ZooKeeper-mode broker. Such a broker does not format its
    /// storage, and deletes its metadata log on every start
    /// (`KafkaRaftManager.maybeDeleteMetadataLogDir`).
    pub zk_broker_directory: Option<Uuid>,
}

/// `QuorumConfig` and `MetadataLogConfig`. Each field documents its config key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuorumConfig {
    /// `controller.quorum.voters`
    pub voters: Vec<(BrokerId, String)>,
    /// `controller.quorum.bootstrap.servers`
    pub bootstrap_servers: Vec<String>,
    /// `controller.quorum.election.timeout.ms`
    pub election_timeout: Duration,
    /// `controller.quorum.election.backoff.max.ms`
    pub election_backoff_max: Duration,
    /// `controller.quorum.fetch.timeout.ms`
    pub fetch_timeout: Duration,
    /// `controller.quorum.append.linger.ms`
    pub append_linger: Duration,
    /// `controller.quorum.request.timeout.ms`
    pub request_timeout: Duration,
    /// `controller.quorum.retry.backoff.ms`
    pub retry_backoff: Duration,
    /// `metadata.log.segment.bytes`
    pub segment_bytes: u64,
    /// `metadata.log.segment.ms`
    pub segment_time: Duration,
    /// `metadata.log.max.record.bytes.between.snapshots`
    pub snapshot_max_bytes: u64,
    /// `metadata.log.max.snapshot.interval.ms`; zero for no limit
    pub snapshot_max_interval: Duration,
    /// `metadata.max.retention.bytes`
    pub retention_bytes: Option<u64>,
    /// `metadata.max.retention.ms`
    pub retention_time: Option<Duration>,
}

impl QuorumConfig {
    /// A leader resigns if it receives no fetches from a majority within this timeout.
    pub fn check_quorum_timeout(&self) -> Duration {
        self.fetch_timeout.saturating_mul(3).divided_by(2)
    }
}

impl Default for QuorumConfig {
    fn default() -> Self {
        let week = Duration::from_secs(7 * 86_400);
        Self {
            voters: Vec::new(),
            bootstrap_servers: Vec::new(),
            election_timeout: Duration::from_secs(1),
            election_backoff_max: Duration::from_secs(1),
            fetch_timeout: Duration::from_secs(2),
            append_linger: Duration::from_millis(25),
            request_timeout: Duration::from_secs(2),
            retry_backoff: Duration::from_millis(20),
            segment_bytes: 1 << 30,
            segment_time: week,
            snapshot_max_bytes: 20 << 20,
            snapshot_max_interval: Duration::from_secs(3_600),
            retention_bytes: Some(100 << 20),
            retention_time: Some(week),
        }
    }
}

/// How the disk is prepared before the server starts: the arguments to `kafka-storage format
/// --ignore-formatted`, which container entrypoint scripts run on every start.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StorageFormat {
    /// `--cluster-id`
    pub cluster_id: String,
    pub initial_controllers: InitialControllers,
    /// Whether to append a voter set containing only this controller to its log, in a new epoch.
    /// Apache Kafka has no tool for this, but other tools use it to recover a quorum that has
    /// permanently lost its majority.
    pub force_standalone: bool,
    /// Whether to format the disk like a ZooKeeper-mode broker, for a run that starts in the middle
    /// of a migration.
    #[serde(default)]
    pub is_from_zookeeper: bool,
}

impl Default for StorageFormat {
    fn default() -> Self {
        Self {
            // The default in the apache/kafka image.
            cluster_id: "5L6g3nShT-eMCtK--X86sw".into(),
            initial_controllers: InitialControllers::None,
            force_standalone: false,
            is_from_zookeeper: false,
        }
    }
}

/// The initial voters of a dynamic quorum (KIP-853).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum InitialControllers {
    /// `--no-initial-controllers`, or a static quorum
    #[default]
    None,
    /// `--standalone`
    Standalone,
    /// `--initial-controllers`: ids, addresses and directory ids
    List(Vec<(BrokerId, String, Uuid)>),
}
