//! Reads the metadata log directory at startup, and formats it if it is empty (`kafka-storage
//! format`, `MetaPropertiesEnsemble`).

use std::sync::Arc;

use bytes::Bytes;
use kafka_wire::id::{Offset, Uuid};
use kafka_wire::quorum::METADATA_TOPIC;
use machine::{Disk, DiskError};

use super::batch::OffsetAndEpoch;
use super::config::{InitialControllers, RaftConfig};
use super::event::RaftContext;
use super::io_queue::{FileOperation, IoQueue};
use super::quorum_state_store::QUORUM_STATE_FILE;
use super::snapshot::RaftSnapshot;
use super::voter_set::{VoterNode, VoterSet};

/// The contents of the files, ordered by offset.
#[derive(Default)]
pub struct StoredMetadata {
    meta_properties: Bytes,
    pub quorum_state: Option<Bytes>,
    pub snapshots: Vec<(OffsetAndEpoch, Bytes)>,
    pub segments: Vec<(Offset, Bytes)>,
    /// The paths of the producer snapshots.
    pub producer_snapshots: Vec<Arc<str>>,
}

pub fn partition_dir(config: &RaftConfig) -> Arc<str> {
    format!("{}/{METADATA_TOPIC}-0", config.metadata_log_dir.trim_end_matches('/')).into()
}

fn meta_properties_path(config: &RaftConfig) -> String {
    format!("{}/meta.properties", config.metadata_log_dir.trim_end_matches('/'))
}

impl StoredMetadata {
    /// Returns `None` if the directory is not formatted.
    pub fn read(config: &RaftConfig, disk: &mut dyn Disk) -> Result<Option<Self>, DiskError> {
        let dir = partition_dir(config);
        if config.zk_broker_directory.is_some() {
            disk.create_dir(&dir)?;
            for name in disk.list(&dir)? {
                disk.remove(&format!("{dir}/{name}"))?;
            }
            return Ok(Some(Self::default()));
        }
        let mut stored = match read_file(&meta_properties_path(config), disk) {
            Err(DiskError::NotFound) => return Ok(None),
            content => Self { meta_properties: content?, ..Self::default() },
        };
        disk.create_dir(&dir)?;
        for name in disk.list(&dir)? {
            let mut content = || read_file(&format!("{dir}/{name}"), disk);
            if name == QUORUM_STATE_FILE {
                stored.quorum_state = Some(content()?);
            } else if let Some(id) = RaftSnapshot::id_of(&name) {
                stored.snapshots.push((id, content()?));
            } else if let Some(Ok(base_offset)) = name.strip_suffix(".log").map(str::parse) {
                stored.segments.push((Offset(base_offset), content()?));
            } else if name.ends_with(".snapshot") {
                stored.producer_snapshots.push(format!("{dir}/{name}").into());
            }
        }
        Ok(Some(stored))
    }

    /// Returns the directory id. Fails if the directory was formatted for another node or cluster.
    pub fn directory_id(&self, config: &RaftConfig) -> Result<Uuid, String> {
        if let Some(id) = config.zk_broker_directory {
            return Ok(id);
        }
        let path = meta_properties_path(config);
        let text = String::from_utf8_lossy(&self.meta_properties);
        let property = |key: &str| {
            let value = text.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix('='));
            value.ok_or_else(|| format!("{path} has no {key}"))
        };
        let node_id = config.node_id.to_string();
        let is_from_zookeeper = property("version") == Ok("0");
        let id_key = if is_from_zookeeper { "broker.id" } else { "node.id" };
        for (key, expected) in [(id_key, &node_id), ("cluster.id", &config.format.cluster_id)] {
            let found = property(key)?;
            if found != expected {
                return Err(format!("{path} has {key} {found}, expected {expected}"));
            }
        }
        if is_from_zookeeper && property("directory.id").is_err() {
            // Kafka would add a random directory id to the file.
            return Ok(Uuid(u128::MAX / 3 + u128::from(config.node_id.0.unsigned_abs())));
        }
        Uuid::parse(property("directory.id")?).ok_or(format!("{path} has an invalid directory.id"))
    }
}

fn read_file(path: &str, disk: &mut dyn Disk) -> Result<Bytes, DiskError> {
    let length = disk.len(path)?;
    disk.read(path, 0, length as usize)
}

/// Formats the directory. `meta.properties` is written last, so an interrupted format starts over.
pub fn format(config: &RaftConfig, io: &mut IoQueue, cx: &mut RaftContext<'_>) {
    let node_id = config.node_id;
    let dir = partition_dir(config);
    let random_id = Uuid::random(cx.rng("directory id"));
    let voters = match (&config.format.initial_controllers, &config.advertised_address) {
        (InitialControllers::Standalone, Some(address)) => {
            vec![VoterNode::new(node_id, random_id, address)]
        }
        (InitialControllers::List(all), _) if config.is_controller => {
            all.iter().map(|(id, address, disk)| VoterNode::new(*id, *disk, address)).collect()
        }
        _ => Vec::new(),
    };
    let listed = voters.iter().find(|voter| voter.key.id == node_id);
    let directory_id = listed.map_or(random_id, |voter| voter.key.directory_id);
    io.file(&dir, FileOperation::CreateDir);
    if !voters.is_empty() {
        let id = OffsetAndEpoch::default();
        let voters = Some(VoterSet::new(voters));
        let now = cx.wall_time().as_millis();
        let bootstrap = RaftSnapshot::new(id, now, voters, &config.listener_name, Vec::new());
        io.replace(bootstrap.path(&dir), bootstrap.bytes);
    }
    let cluster_id = &config.format.cluster_id;
    let (key, version) =
        if config.format.is_from_zookeeper { ("broker.id", 0) } else { ("node.id", 1) };
    let properties = format!(
        "cluster.id={cluster_id}\ndirectory.id={directory_id}\n{key}={node_id}\nversion={version}\n"
    );
    io.replace(meta_properties_path(config), properties.into());
}
