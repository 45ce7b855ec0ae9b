//! Reads committed state from the files of real servers. This puts no load on the servers, and
//! works while they are partitioned or have no quorum.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use apache::RealCluster;
use cluster::Cluster;
use history::{KafkaState, RealEvent};
use kafka_wire::id::{BrokerId, Offset, TopicPartition};
use kafka_wire::quorum::METADATA_TOPIC;
use kafka_wire::topic_names;
use kraft::metadata::MetadataRecord;
use kraft::raft::{Batch, ElectionState, QUORUM_STATE_FILE};
use zookeeper::id::Zxid;
use zookeeper::persistence::read_payloads;
use zookeeper::txn::TxnLogEntry;

use super::log_tail::LogTail;

/// File modification times come from a coarse clock.
const MTIME_LAG_MAX: Duration = Duration::from_millis(30);

/// Events, each with the name of its node.
type Events = Vec<(String, RealEvent)>;

pub struct ServerFiles {
    voters: Vec<Voter>,
    /// The end offset of the committed metadata log.
    committed: Offset,
    zookeepers: Vec<ZkServer>,
    last_zxid: Zxid,
    /// The name and `log.dirs` of each broker.
    brokers: BTreeMap<BrokerId, (String, PathBuf)>,
    /// The leader of each partition, and the leader's log.
    leaders: BTreeMap<TopicPartition, (BrokerId, LogTail)>,
    /// Errors in reading the files. Any entry makes the run inconclusive.
    pub problems: BTreeSet<String>,
}

struct Voter {
    name: String,
    id: BrokerId,
    log: LogTail,
    /// Uncommitted batches, keyed by base offset.
    uncommitted: BTreeMap<Offset, Batch>,
    state_file: PathBuf,
    state_written_at: Option<SystemTime>,
    state: Option<ElectionState>,
}

struct ZkServer {
    name: String,
    log_dir: PathBuf,
    read_at: SystemTime,
    uncommitted: BTreeMap<Zxid, Arc<TxnLogEntry>>,
}

impl ServerFiles {
    pub fn new(cluster: &Cluster, real: &RealCluster) -> Self {
        let voters = cluster.all_controllers().map(|node| {
            let dir = real.data_dir(&node.name).join(format!("{METADATA_TOPIC}-0"));
            Voter {
                name: node.name.clone(),
                id: id_of(node),
                state_file: dir.join(QUORUM_STATE_FILE),
                log: LogTail::new(dir),
                uncommitted: BTreeMap::new(),
                state_written_at: None,
                state: None,
            }
        });
        let zookeepers = cluster.zookeepers.iter().map(|server| ZkServer {
            name: server.name.clone(),
            log_dir: real.data_dir(&server.name).join("version-2"),
            read_at: SystemTime::UNIX_EPOCH,
            uncommitted: BTreeMap::new(),
        });

        Self {
            voters: voters.collect(),
            committed: Offset::ZERO,
            zookeepers: zookeepers.collect(),
            last_zxid: Zxid::ZERO,
            brokers: cluster
                .brokers
                .iter()
                .map(|broker| (id_of(broker), (broker.name.clone(), real.data_dir(&broker.name))))
                .collect(),
            leaders: BTreeMap::new(),
            problems: BTreeSet::new(),
        }
    }

    /// Returns the events since the last call. `kafka` supplies the current partition leaders.
    pub fn poll(&mut self, kafka: &KafkaState) -> Events {
        let mut events = Events::new();
        self.poll_election_states(&mut events);
        self.poll_metadata_logs(&mut events);
        self.poll_txn_logs(&mut events);
        self.poll_partitions(kafka, &mut events);
        events
    }

    fn poll_election_states(&mut self, events: &mut Events) {
        let voters: Arc<[BrokerId]> = self.voters.iter().map(|voter| voter.id).collect();
        for voter in &mut self.voters {
            // A restarting controller rewrites the same state, so also compare the modification
            // time.
            let written_at = modified_at(&voter.state_file);
            let state =
                fs::read(&voter.state_file).ok().and_then(|json| ElectionState::from_json(&json));
            if let Some(state) = state
                && (Some(state), written_at) != (voter.state, voter.state_written_at)
            {
                voter.state = Some(state);
                voter.state_written_at = written_at;
                let event = RealEvent::ElectionStateChanged { state, voters: voters.clone() };
                events.push((voter.name.clone(), event));
            }
        }
    }

    /// A batch counts as committed once a majority has written it, which is slightly before the
    /// leader considers it committed.
    fn poll_metadata_logs(&mut self, events: &mut Events) {
        for voter in &mut self.voters {
            for batch in voter.log.poll() {
                let base = batch.header.base_offset;
                // After a truncation, the batch replaces what was read from its offset onwards.
                voter.uncommitted.split_off(&base);
                if base >= self.committed {
                    voter.uncommitted.insert(base, batch.decode());
                }
            }
        }

        if self.committed > Offset::ZERO
            && self.voters.iter().all(|voter| voter.log.end().is_none())
        {
            self.problems
                .insert("the metadata log was reset and can no longer be tracked".to_owned());
        }

        // Commit batches in order, for as long as a majority has the same next one.
        loop {
            let next = self
                .voters
                .iter()
                .map(|voter| (&voter.name, voter.uncommitted.get(&self.committed)));
            let Some((name, batch)) = majority(&next.collect::<Vec<_>>()) else { break };
            let batch = Box::new(batch.clone());
            let name = name.clone();
            self.committed = batch.end().offset;
            for voter in &mut self.voters {
                voter.uncommitted = voter.uncommitted.split_off(&self.committed);
            }

            let errors =
                batch.records.iter().filter_map(|record| MetadataRecord::decode(record).err());
            self.problems.extend(errors.map(|error| format!("in the real metadata log: {error}")));
            events.push((name, RealEvent::MetadataCommitted(batch)));
        }
    }

    fn poll_txn_logs(&mut self, events: &mut Events) {
        for server in &mut self.zookeepers {
            for payload in server.changed_logs().iter().flat_map(|file| read_payloads(file)) {
                match TxnLogEntry::decode(payload) {
                    Ok(entry) if entry.header.zxid > self.last_zxid => {
                        server.uncommitted.insert(entry.header.zxid, Arc::new(entry));
                    }
                    Ok(_) => {}
                    Err(error) => {
                        let problem = format!("in the real ZooKeeper transaction log: {error}");
                        self.problems.insert(problem);
                    }
                }
            }
        }

        // A transaction counts as committed once a majority has logged it.
        let zxids = self.zookeepers.iter().flat_map(|server| server.uncommitted.keys().copied());
        for zxid in BTreeSet::from_iter(zxids) {
            let copies =
                self.zookeepers.iter().map(|server| (&server.name, server.uncommitted.get(&zxid)));
            if let Some((name, entry)) = majority(&copies.collect::<Vec<_>>()) {
                events.push((name.clone(), RealEvent::TxnCommitted(entry.clone())));
                self.last_zxid = zxid;
            }
        }

        for server in &mut self.zookeepers {
            server.uncommitted.retain(|zxid, _| *zxid > self.last_zxid);
        }
    }

    fn poll_partitions(&mut self, kafka: &KafkaState, events: &mut Events) {
        for (_, partition) in kafka.active_partitions() {
            let name = &partition.name;
            let leader = partition.state.as_ref().map_or(BrokerId::NONE, |state| state.leader);
            let Some((node, dir)) = self.brokers.get(&leader) else { continue };
            if topic_names::is_internal(&name.topic) {
                continue;
            }

            if self.leaders.get(name).is_none_or(|(followed, _)| *followed != leader) {
                let log = LogTail::new(dir.join(name.to_string()));
                self.leaders.insert(name.clone(), (leader, log));
            }

            let (_, log) = self.leaders.get_mut(name).expect("the leader's log is being followed");
            let before = log.end();
            log.poll();
            if let Some(end) = log.end()
                && Some(end) != before
            {
                events
                    .push((node.clone(), RealEvent::LogEndMoved { partition: name.clone(), end }));
            }
        }
    }
}

impl ZkServer {
    /// The contents of the logs that may have been written since the last call.
    fn changed_logs(&mut self) -> Vec<Vec<u8>> {
        let since = std::mem::replace(&mut self.read_at, SystemTime::now() - MTIME_LAG_MAX);
        let entries = fs::read_dir(&self.log_dir).into_iter().flatten().flatten();
        let logs = entries.filter(|entry| entry.file_name().to_string_lossy().starts_with("log."));
        let changed =
            logs.map(|entry| entry.path()).filter(|path| modified_at(path) >= Some(since));
        changed.filter_map(|path| fs::read(path).ok()).collect()
    }
}

fn id_of(node: &cluster::Broker) -> BrokerId {
    BrokerId(node.id().unwrap_or_default())
}

fn modified_at(path: &Path) -> Option<SystemTime> {
    fs::metadata(path).and_then(|file| file.modified()).ok()
}

/// Returns the value held by a majority of nodes, with the name of one such node.
fn majority<'a, T: PartialEq>(
    nodes: &[(&'a String, Option<&'a T>)],
) -> Option<(&'a String, &'a T)> {
    for &(name, value) in nodes {
        let Some(value) = value else { continue };
        let copies = nodes.iter().filter(|(_, other)| *other == Some(value)).count();
        if 2 * copies > nodes.len() {
            return Some((name, value));
        }
    }
    None
}
