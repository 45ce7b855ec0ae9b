//! The history of a run: the state derived from all node events and faults, and the times at which
//! it held. It is updated after every step.
//!
//! Nodes cannot access the history, and it is never built from their internal state. Invariants,
//! conditions, diagnoses and reports query it. It records facts and does not evaluate them.
//!
//! - `faults.rs` records faults as intervals on nodes.
//! - `waits.rs` records how long clients wait, and contains the only definition of an outage.
//! - `kafka/metadata.rs` tracks Kafka's metadata. During a migration, the history reads both
//!   ZooKeeper and the metadata log, and uses whichever owns the metadata (`kafka/migration.rs`).
//! - `raft.rs` holds the tree of all metadata log batches. `kafka/metadata_log.rs` replays the
//!   committed batches.
//!
//! Logs are recorded as they were written: a compacted batch is mapped back to its original
//! checksum.

pub mod committed_state;
pub mod data_transfers;
mod event_errors;
mod event_rules;
pub mod faults;
pub mod kafka;
pub mod metadata_wipes;
mod node_event;
pub mod outages;
pub mod raft;
mod real_event;
mod real_run;
pub mod waits;
mod zk_client;
pub mod zk_server;

use std::borrow::Cow;

use broker::event::BrokerEvent;
use broker::migration_event::{DriverState, MigrationEvent};
use kraft::raft::RaftEvent;
use machine::{Instant, SortedMap, SortedSet, WallTime};
use world::{DiskFault, Fault, NodeId};
use zookeeper::event::QuorumPeerEvent;
use zookeeper::id::{ServerId, SessionId};
use zookeeper::quorum::Voters;

pub use committed_state::CommittedState;
pub use faults::Faults;
pub use guarantees::{ChangedResource, ProgramEvent, RequestId, SentRecord};
pub use kafka::{DiskDamage, KafkaState, MetadataOwner};
use metadata_wipes::{MetadataStore, MetadataWipes};
pub use node_event::NodeEvent;
pub use raft::RaftState;
pub use real_event::{JvmFailure, JvmSymptom, RealEvent, ZkServerMode};
use waits::{Moment, Wait, WaitLog};
pub use zk_client::ObservedZkClient;
pub use zk_server::{ObservedServerState, ObservedZkServer};

/// Queries about the simulated world.
pub trait WorldQuery {
    /// Whether the process is running and not paused.
    fn is_up(&self, node: NodeId) -> bool;
    /// Whether packets from `from` reach `to`.
    fn can_reach(&self, from: NodeId, to: NodeId) -> bool;
    /// Whether the node is up, its disk works and its CPU is not slowed down.
    fn is_healthy(&self, node: NodeId) -> bool {
        self.is_up(node)
    }
    /// Whether the node's own data has filled its disk.
    fn has_full_disk(&self, _node: NodeId) -> bool {
        false
    }
    /// Whether the link from `from` to `to` has low latency and negligible packet loss.
    fn has_healthy_link(&self, from: NodeId, to: NodeId) -> bool {
        self.can_reach(from, to)
    }
    /// [`Self::has_healthy_link`] in both directions.
    fn has_healthy_connection(&self, a: NodeId, b: NodeId) -> bool {
        self.has_healthy_link(a, b) && self.has_healthy_link(b, a)
    }
    /// Whether a connection between the two nodes is still waiting to retransmit data lost in a
    /// network partition.
    fn is_retransmitting(&self, _a: NodeId, _b: NodeId) -> bool {
        false
    }
    /// Whether a scenario step is currently dropping, delaying or rejecting this client's requests.
    fn has_request_fault(&self, _node: NodeId) -> bool {
        false
    }
    /// The number of bytes of a file that would survive a power loss; `None` if the file does not
    /// exist.
    fn durable_len(&self, node: NodeId, path: &str) -> Option<u64>;
    /// Whether a power loss would shorten this file.
    fn has_unsynced_data(&self, _node: NodeId, _path: &str) -> bool {
        false
    }
    /// The node's monotonic clock, which may drift; `None` if it shows the true time.
    fn clock(&self, _node: NodeId) -> Option<Instant> {
        None
    }
    /// The node's wall clock; `None` if it is unknown.
    fn wall_time(&self, _node: NodeId) -> Option<WallTime> {
        None
    }
}

/// After a fault, a ZooKeeper client reconnects and retries its requests within this time.
const RECONNECTION_TIME_MAX: machine::Duration = machine::Duration::from_secs(30);

/// What a client needs from the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Service {
    /// The client's workload: producing, consuming, writing or running a command.
    Operations,
    /// A ZooKeeper client's connection.
    Session,
}

#[derive(Clone, Debug, Default)]
pub struct History {
    /// The time of the last simulation step.
    pub now: Instant,
    /// The number of the last simulation step that emitted events.
    pub step: u32,
    pub faults: Faults,
    pub transfers: data_transfers::DataTransfers,
    pub servers: SortedMap<NodeId, ObservedZkServer>,
    /// The ZooKeeper clients.
    pub clients: SortedMap<NodeId, ObservedZkClient>,
    /// Whether a ZooKeeper ensemble has ever had a leader.
    pub has_had_leader: bool,
    /// The ZooKeeper sessions of processes that have exited.
    pub abandoned_sessions: SortedSet<SessionId>,
    pub ensembles: Vec<CommittedState>,
    pub raft: RaftState,
    pub kafka: KafkaState,
    pub metadata_wipes: MetadataWipes,
    /// The servers that exited with an error after starting successfully, in order.
    pub crashes: Vec<ServerCrash>,
    /// The migration controllers that are still starting up and have not yet connected to
    /// ZooKeeper.
    pub connecting_drivers: SortedSet<NodeId>,
    /// When each migration controller last had to reconnect to ZooKeeper.
    pub driver_reconnected_at: SortedMap<NodeId, Instant>,
    /// When each migration driver last started.
    pub driver_started_at: SortedMap<NodeId, Instant>,
    /// Whether the run includes guest programs supplied by a test. Guests emit no events.
    pub has_guests: bool,
    /// Whether a JVM program has sent records, whose timestamps it chooses.
    pub has_program_records: bool,
    /// The topics to which a JVM program has sent records with acks=0.
    pub acks_zero_program_topics: SortedSet<String>,
    /// The consumer groups that a JVM program has asked to join.
    pub program_groups: SortedSet<String>,
    /// The groups for which a JVM program has sent offsets. That does not require joining them.
    pub program_commit_groups: SortedSet<String>,
    /// Whether a node on either engine has found a gap between segments. Kafka keeps such a gap,
    /// which this history cannot represent, so it may have lost more records than are counted.
    pub has_log_gap: bool,
    /// The first broker of the model that truncated a log at a gap between segments, and when.
    pub truncated_at_gap: Option<(NodeId, Instant)>,
    /// The first broker of the model that began log recovery on a full or failing disk, in a
    /// release that can then delete a partition's records, and when.
    pub recovered_on_failing_disk: Option<(NodeId, Instant)>,
}

/// An exit of a ZooKeeper server, controller or broker that no scenario step requested.
#[derive(Clone, Debug)]
pub struct ServerCrash {
    pub node: NodeId,
    pub name: String,
    pub at: Instant,
    pub reason: String,
    /// Whether the server's release or config was incompatible with the committed metadata.
    pub is_incompatible: bool,
}

impl History {
    /// Called when a Kafka node is about to start with a different config or release.
    pub fn node_reconfigured(&mut self, node: NodeId, config: &broker::config::KafkaConfig) {
        self.kafka.limits.add_broker_config(config);
        if let Some(broker) = self.kafka.brokers.iter_mut().find(|broker| broker.node == node) {
            broker.metadata_version_max =
                config.release.kraft.map(|kraft| kraft.metadata_versions.1);
        }
        if let Some(controller) =
            self.kafka.controllers.iter_mut().find(|controller| controller.node == node)
        {
            controller.session_timeout = config.broker_session_timeout;
            controller.metadata_version_max =
                config.release.kraft.map(|kraft| kraft.metadata_versions.1);
        }
        let has_metadata_log = config.roles.is_some() || config.migration.is_some();
        let raft_config = if has_metadata_log { Some(config.raft_config()) } else { None };
        self.raft.node_reconfigured(node, raft_config);
    }

    /// Called when a broker process is about to start with `config`.
    pub fn broker_starts(&mut self, node: NodeId, config: &broker::config::KafkaConfig) {
        let Some(broker) = self.kafka.brokers.iter_mut().find(|broker| broker.node == node) else {
            return;
        };
        broker.catch_up_time = config.catch_up_time;
        let Some(migration) = &mut self.kafka.migration else { return };
        migration.brokers_of_rollback.remove(&node);
        if config.roles.is_some() {
            migration.zk_brokers.remove(&node);
            if broker.disk_damage == DiskDamage::Wiped {
                migration.formatted_brokers.insert(node);
            }
        } else {
            migration.zk_brokers.insert(node);
            // A migrating ZooKeeper-mode broker deletes its metadata log at startup.
            if config.migration.is_some() {
                self.raft.add_node(node, &config.raft_config());
            }
        }
    }

    /// Starts a new quorum history if all controller disks are wiped while ZooKeeper owns the
    /// metadata.
    fn maybe_replace_quorum(&mut self) {
        let kafka = &mut self.kafka;
        if let Some(migration) = kafka.migration.as_mut().filter(|migration| !migration.is_claimed)
            && kafka
                .controllers
                .iter()
                .all(|controller| self.metadata_wipes.has_empty_disk(controller.node))
        {
            migration.replaced_quorums += 1;
            migration.unwritten = None;
            kafka.metadata = Default::default();
            self.raft.begin_anew();
        }
    }

    /// Loss of the metadata log only counts once KRaft owns the metadata.
    fn note_lost_metadata_log(&mut self) {
        self.kafka.may_have_lost_metadata |=
            self.raft.has_lost_metadata() && self.kafka.metadata_owner() == MetadataOwner::KRaft;
    }

    /// Whether a client may be unable to use a topic because it used a deleted topic with the same
    /// name. Such a client ignores metadata with lower leader epochs than it has seen
    /// (KAFKA-12257), and its positions and sequence numbers are stale. This ends once it has used
    /// the new topic.
    pub fn keeps_state_of_deleted_topic(
        &self,
        client: NodeId,
        topic: &str,
        knows_leader: impl Fn(&kafka::ObservedPartition) -> bool,
    ) -> bool {
        let kafka = &self.kafka;
        let Some(deleted_at) = kafka.topics.get(topic).and_then(|topic| topic.deleted_at) else {
            return false;
        };

        let success = self.wait_log(client, Service::Operations).and_then(WaitLog::last_success_at);
        // Brokers that have not learnt of the deletion keep serving the old topic for a while.
        let has_used_new_topic = success > Some(deleted_at + kafka.limits.max_failover_time());
        let mut partitions =
            kafka.partitions.iter().filter(|partition| *partition.name.topic == *topic);
        let Some(client) = kafka.client_on(client) else { return false };
        if client.started_at >= deleted_at {
            return false;
        }
        if !has_used_new_topic {
            return true;
        }

        // Only fetch requests carry the leader epoch.
        partitions.any(|partition| {
            partition.is_behind_deleted_topic()
                && (client.is_consumer() || !knows_leader(partition))
        })
    }

    /// Must be called for every event, in order and before the invariants are evaluated.
    pub fn apply_event(&mut self, now: Instant, node: NodeId, event: &NodeEvent) {
        self.now = now;
        self.kafka.begin_event(self.moment());
        match event {
            NodeEvent::ZooKeeper(event) => self.apply_server_event(node, event),
            NodeEvent::ZooKeeperClient(event) => {
                if let Some(client) = self.clients.get_mut(&node) {
                    client.apply_event(Moment { at: now, step: self.step }, event);
                }
            }
            NodeEvent::Broker(BrokerEvent::TruncatedAtGap(_)) => {
                self.has_log_gap = true;
                self.truncated_at_gap.get_or_insert((node, now));
            }
            NodeEvent::Broker(BrokerEvent::Raft(event)) => self.apply_raft_event(node, event),
            NodeEvent::Broker(BrokerEvent::Controller(event)) => {
                self.kafka.on_controller_event(node, event);
            }
            NodeEvent::Broker(BrokerEvent::Migration(event)) => {
                self.apply_migration_event(node, event)
            }
            NodeEvent::Broker(event) => {
                self.transfers.apply(now, node, event, &self.kafka);
                self.kafka.on_broker_event(node, event);
            }
            NodeEvent::KafkaClient(event) => self.kafka.on_client_event(node, event),
            NodeEvent::Guest(_) | NodeEvent::Proxy(_) => {}
            NodeEvent::Real(event) => self.apply_real_event(node, event),
        }
    }

    fn apply_migration_event(&mut self, node: NodeId, event: &MigrationEvent) {
        let now = self.now;
        match event {
            MigrationEvent::Transitioned(DriverState::Uninitialized) => {
                self.connecting_drivers.insert(node);
                self.driver_started_at.insert(node, now);
            }
            MigrationEvent::Reconnected => {
                self.driver_reconnected_at.insert(node, now);
            }
            _ => {
                self.connecting_drivers.remove(&node);
            }
        }

        // A server fault can only fail a request by closing the connection.
        let started_at = self.driver_started_at.get(&node).copied().unwrap_or_default();
        let since = started_at.max(now - RECONNECTION_TIME_MAX);
        let has_reconnected = self.driver_reconnected_at.get(&node) >= Some(&since);
        let mut servers = Vec::new();
        if has_reconnected {
            servers.extend(self.members(self.kafka.ensemble).map(|(node, _)| node));
        }
        let was_faulted = self.faults.can_fail_request(node, &servers, since, now);
        if let Some(migration) = &mut self.kafka.migration {
            migration.on_event(event, was_faulted);
        }
    }

    #[inline(never)]
    fn apply_raft_event(&mut self, node: NodeId, event: &RaftEvent) {
        if let Some(log) = self.raft.apply(self.now, node, event) {
            if log.is_rewritten {
                self.kafka.metadata_rewritten(log.batches);
                self.metadata_wipes.history_replaced(MetadataStore::KRaft, node, self.now);
            } else {
                self.kafka.metadata_committed(log.batches);
            }
            self.metadata_wipes.end(MetadataStore::KRaft, self.now);
        }
        if self.metadata_wipes.has_empty_disk(node)
            && matches!(event, RaftEvent::HighWatermarkMoved(_))
        {
            self.metadata_wipes.caught_up(node);
        }
        if let RaftEvent::ImageUsed { end, checksum } = *event {
            self.kafka.changes.push(kafka::StateChange::ImageUsed { node, end, checksum });
        }
        self.note_lost_metadata_log();
    }

    #[inline(never)]
    fn apply_server_event(&mut self, node: NodeId, event: &QuorumPeerEvent) {
        let Some(ensemble) = self.servers.get(&node).map(|server| server.ensemble) else { return };

        let installed = match event {
            QuorumPeerEvent::SnapshotInstalled { leader, zxid, .. } => {
                let leader = self.node_by_server_id(ensemble, *leader);
                let leader = leader.and_then(|leader| self.servers.get(&leader));
                let history = leader.map(|leader| leader.history.as_snapshot(*zxid));
                Some((*zxid, history.unwrap_or_default()))
            }
            _ => None,
        };
        let server = self.servers.get_mut(&node).expect("looked up above");
        if let Some((zxid, history)) = installed {
            server.install_snapshot(zxid, history);
        }
        server.apply_event(event);

        let begins_to_lead = matches!(
            event,
            QuorumPeerEvent::LeaderEstablished { .. } | QuorumPeerEvent::StandaloneStarted
        );
        if begins_to_lead {
            self.adopt_history_after_wipe(node);
            let is_first = !std::mem::replace(&mut self.has_had_leader, true);
            if is_first && self.faults.between(Instant::ZERO, self.now).next().is_none() {
                self.clients.values_mut().for_each(|client| client.ensemble_ready(self.now));
            }
        }

        let server = &self.servers[&node];
        let committed = &mut self.ensembles[ensemble];
        let committed_before = committed.txns.len();
        committed.apply_event(node, event, server);
        if ensemble == self.kafka.ensemble {
            for (zxid, _) in &committed.txns[committed_before..] {
                let record = committed.record(*zxid).expect("a committed transaction has a record");
                self.kafka.apply_committed(record);
            }
        }

        if begins_to_lead || matches!(event, QuorumPeerEvent::FollowerServing { .. }) {
            self.metadata_wipes.caught_up(node);
            let store = MetadataStore::Ensemble(ensemble);
            if self.metadata_wipes.is_ongoing(store) && self.has_one_history(ensemble) {
                self.metadata_wipes.end(store, self.now);
            }
        }
    }

    /// After the disks of a quorum of servers are wiped, ZooKeeper's state is whatever its new
    /// leader has.
    #[cold]
    fn adopt_history_after_wipe(&mut self, node: NodeId) {
        let leader = &self.servers[&node];
        let store = MetadataStore::Ensemble(leader.ensemble);
        let committed = &mut self.ensembles[leader.ensemble];
        if !self.metadata_wipes.is_ongoing(store)
            || leader.history.fingerprint_at(committed.last_zxid()) == committed.fingerprint()
        {
            return;
        }
        committed.replace_with_history_of(leader);
        self.metadata_wipes.history_replaced(store, node, self.now);
        if leader.ensemble == self.kafka.ensemble {
            let records = committed.txns.iter().filter_map(|(zxid, _)| committed.record(*zxid));
            self.kafka.znodes_replaced(records.map(|record| &**record));
        }
    }

    /// Whether every transaction on every ensemble member is committed.
    fn has_one_history(&self, ensemble: usize) -> bool {
        let committed = &self.ensembles[ensemble];
        self.members(ensemble)
            .flat_map(|(_, server)| server.history.iter())
            .all(|entry| committed.digest(entry.zxid) == Some(entry.digest))
    }

    /// Records when the servers with wiped disks form a quorum.
    fn metadata_disk_wiped(&mut self, node: NodeId) {
        self.metadata_wipes.disk_wiped(node);
        if let Some(ensemble) = self.servers.get(&node).map(|server| server.ensemble) {
            if self.has_wiped_quorum(ensemble) {
                self.metadata_wipes.begin(MetadataStore::Ensemble(ensemble), self.now);
            }
        } else if self.kafka.metadata_owner() == MetadataOwner::KRaft
            && self.raft.is_majority(self.raft.voter_keys(), &|node, _| {
                self.metadata_wipes.has_empty_disk(node)
            })
        {
            self.metadata_wipes.begin(MetadataStore::KRaft, self.now);
        }
    }

    fn has_wiped_quorum(&self, ensemble: usize) -> bool {
        let wiped =
            self.members(ensemble).filter(|(node, _)| self.metadata_wipes.has_empty_disk(*node));
        self.voters(ensemble).is_quorum(wiped.map(|(_, server)| server.sid))
    }

    fn are_all_members_wiped(&self, ensemble: usize) -> bool {
        let mut members = self.members(ensemble).peekable();
        members.peek().is_some()
            && members.all(|(node, _)| self.metadata_wipes.has_empty_disk(node))
    }

    fn moment(&self) -> Moment {
        Moment { at: self.now, step: self.step }
    }

    /// Must be called for every fault, after reporting the exits of the processes that it
    /// terminates.
    pub fn apply_fault(&mut self, fault: &Fault, world: &dyn WorldQuery) {
        let now = self.moment();
        self.kafka.begin_event(now);
        self.faults.apply(now.at, fault);

        match *fault {
            Fault::Pause { node } | Fault::Resume { node } => {
                let is_paused = !world.is_up(node);
                self.kafka.set_paused(node, is_paused);
                match self.clients.get_mut(&node) {
                    Some(client) if is_paused => client.paused(now),
                    Some(client) => client.resumed(now.at),
                    None => {}
                }
            }
            Fault::Wipe { node } => self.disk_damaged(node, DiskDamage::Wiped, ""),
            Fault::WipeAt { node, ref directory } => self.kafka.log_dir_wiped(node, directory),
            Fault::PowerLoss { host } => {
                for node in self.faults.nodes_on(host) {
                    let has_lied =
                        self.faults.has_ignored_syncs(node, self.has_data_since(node), now.at);
                    let how = if has_lied { DiskDamage::Corrupted } else { DiskDamage::PowerLoss };
                    self.disk_damaged(node, how, "");
                    if let Some(server) = self.servers.get_mut(&node) {
                        server.has_lost_power = true;
                    }
                }
            }
            Fault::Disk { node, fault: DiskFault::BitRot { ref path_contains } } => {
                self.disk_damaged(node, DiskDamage::Corrupted, path_contains);
            }
            _ => {}
        }
    }

    /// The client's currently open waits.
    pub fn open_waits(&self, node: NodeId, service: Service) -> Vec<Wait> {
        match (self.clients.get(&node), service) {
            (Some(client), Service::Operations) => client.open_waits(),
            (Some(client), Service::Session) => client.open_session_waits(),
            (None, Service::Operations) => self
                .kafka
                .client_on(node)
                .map(|client| client.open_waits(self.now))
                .unwrap_or_default(),
            (None, Service::Session) => Vec::new(),
        }
    }

    /// The client's wait log, or `None` if the node is not a client of this service.
    pub fn wait_log(&self, node: NodeId, service: Service) -> Option<&WaitLog> {
        match (self.clients.get(&node), service) {
            (Some(client), Service::Operations) => Some(&client.waits),
            (Some(client), Service::Session) => Some(&client.session_waits),
            (None, Service::Operations) => Some(&self.kafka.client_on(node)?.waits),
            (None, Service::Session) => None,
        }
    }

    /// All of a client's waits so far.
    pub fn waits(&self, node: NodeId, service: Service) -> impl Iterator<Item = Wait> {
        let ended = self.wait_log(node, service).into_iter().flat_map(WaitLog::ended);
        ended.copied().chain(self.open_waits(node, service))
    }

    pub fn process_started(&mut self, node: NodeId) {
        self.kafka.begin_event(self.moment());
        if let Some(client) = self.clients.get_mut(&node) {
            client.process_started(self.now, self.has_had_leader);
        }
        self.kafka.client_started(node);
        if let Some(server) = self.servers.get_mut(&node) {
            server.state = ObservedServerState::Recovering;
            server.incarnation += 1;
        }
        self.kafka.process_started(node);
    }

    /// Whether the current process of a ZooKeeper server, controller or broker has finished its
    /// startup.
    pub fn has_started(&self, node: NodeId) -> bool {
        match (self.servers.get(&node), self.kafka.broker_on(node)) {
            (Some(server), _) => {
                !matches!(server.state, ObservedServerState::Recovering | ObservedServerState::Down)
            }
            (None, Some(broker)) => broker.is_serving,
            (None, None) => self
                .raft
                .replica(node)
                .is_some_and(|replica| replica.state.is_some() && replica.high_watermark.is_some()),
        }
    }

    /// Records that a process is about to exit with an error. Call this before
    /// [`Self::process_exited`].
    pub fn process_fails(&mut self, node: NodeId, name: &str, reason: &str) {
        self.kafka.client_crashes(node, self.now);
        self.raft.process_fails(node, reason);
        // This is how `KafkaServer.shutdown` answers a request to stop during the startup.
        let was_stopped = reason.contains("is still starting up, cannot shut down");
        let is_reloading = !was_stopped
            && self.raft.replica(node).is_some_and(|replica| replica.is_reloading_own_files());
        if is_reloading || self.has_started(node) && !self.connecting_drivers.contains(&node) {
            self.crashes.push(ServerCrash {
                node,
                name: name.to_owned(),
                at: self.now,
                reason: reason.to_owned(),
                is_incompatible: self.kafka.is_incompatible_controller(node)
                    || self.kafka.is_too_old(node),
            });
        }
    }

    pub fn process_exited(&mut self, node: NodeId) {
        self.connecting_drivers.remove(&node);
        let now = self.moment();
        self.kafka.begin_event(now);
        self.faults.process_exited(now.at, node);
        self.transfers.process_exited(node);

        if let Some(server) = self.servers.get_mut(&node) {
            // Data lost in a power loss is detected by the first successful recovery.
            server.has_lost_power &= server.state == ObservedServerState::Recovering
                || server.state == ObservedServerState::Down
                || server.startup_failure.is_some();
            server.state = ObservedServerState::Down;
        }
        if let Some(client) = self.clients.get_mut(&node) {
            self.abandoned_sessions.insert(client.session);
            client.process_exited(now);
        }
        if let Some(broker) = self.kafka.brokers.iter().find(|broker| broker.node == node) {
            self.abandoned_sessions.insert(broker.zk_session);
        }

        self.raft.process_exited(node);
        self.kafka.process_exited(node);
    }

    /// The time since which a node has had data to lose. A broker without a metadata log has none
    /// until it appends its first record.
    fn has_data_since(&self, node: NodeId) -> Instant {
        if self.raft.replica(node).is_some() {
            return Instant::ZERO;
        }
        let broker = self.kafka.broker_on(node);
        broker.map_or(Instant::ZERO, |broker| broker.first_append_at.unwrap_or(self.now))
    }

    /// Whether disk loss has caused ZooKeeper or the KRaft quorum to lose committed metadata.
    pub fn has_lost_metadata(&self) -> bool {
        self.raft.has_lost_metadata()
            || self.metadata_wipes.all().iter().any(|wipe| wipe.loss.is_some())
            || self.kafka.metadata_owner() != MetadataOwner::KRaft
                && self.are_all_members_wiped(self.kafka.ensemble)
    }

    /// Records that a disk may have lost data in the files whose paths contain `path`.
    pub fn disk_damaged(&mut self, node: NodeId, how: DiskDamage, path: &str) {
        if how == DiskDamage::Wiped {
            self.transfers.disk_wiped(node, &self.kafka);
        }
        self.metadata_damaged(node, how);
        self.kafka.disk_damaged(node, how, path);
    }

    /// Records damage to the disk that holds a node's ZooKeeper data or metadata log.
    pub fn metadata_damaged(&mut self, node: NodeId, how: DiskDamage) {
        if how == DiskDamage::Wiped {
            if let Some(server) = self.servers.get_mut(&node) {
                server.disk_wiped();
            }
            self.metadata_disk_wiped(node);
            self.kafka.may_have_lost_metadata |= self.has_wiped_quorum(self.kafka.ensemble);
        }

        if how >= DiskDamage::Corrupted {
            self.raft.disk_damaged(node, how);
            self.maybe_replace_quorum();
            self.note_lost_metadata_log();
        }
    }

    /// The committed state of a server's ensemble.
    pub fn committed_state(&self, server: &ObservedZkServer) -> &CommittedState {
        &self.ensembles[server.ensemble]
    }

    pub fn members(&self, ensemble: usize) -> impl Iterator<Item = (NodeId, &ObservedZkServer)> {
        let members = self.servers.iter().filter(move |(_, server)| server.ensemble == ensemble);
        members.map(|(node, server)| (*node, server))
    }

    /// The voting members of an ensemble. Its servers may list different voters: the list of the
    /// leader applies, or else the most common list among the running servers. If no configuration
    /// is known, all members vote.
    pub fn voters(&self, ensemble: usize) -> Cow<'_, Voters> {
        let leader = self
            .configured_members(ensemble)
            .filter(|server| server.leads())
            .max_by_key(|server| server.current_epoch);
        match leader.or_else(|| self.member_with_most_common_voters(ensemble)) {
            Some(server) => Cow::Borrowed(&server.ensemble_config.voters),
            None => {
                Cow::Owned(Voters::majority(self.members(ensemble).map(|(_, server)| server.sid)))
            }
        }
    }

    /// The members whose voter lists are known.
    fn configured_members(&self, ensemble: usize) -> impl Iterator<Item = &ObservedZkServer> {
        let members = self.members(ensemble).map(|(_, server)| server);
        members.filter(|server| !server.ensemble_config.voters.is_empty())
    }

    fn member_with_most_common_voters(&self, ensemble: usize) -> Option<&ObservedZkServer> {
        self.configured_members(ensemble).max_by_key(|server| {
            let mut running = 0;
            let mut total = 0;
            for other in self.configured_members(ensemble) {
                if other.ensemble_config.voters == server.ensemble_config.voters {
                    total += 1;
                    if other.state != ObservedServerState::Down {
                        running += 1;
                    }
                }
            }
            // Servers that are down only break ties.
            (running, total)
        })
    }

    /// The voters that a server lists, or those of its ensemble if its configuration is unknown.
    pub fn voters_of<'a>(&'a self, server: &'a ObservedZkServer) -> Cow<'a, Voters> {
        let listed = &server.ensemble_config.voters;
        if listed.is_empty() { self.voters(server.ensemble) } else { Cow::Borrowed(listed) }
    }

    /// The ensemble's leader, if it is serving and connected to a quorum, regardless of what other
    /// nodes believe. A standalone server is its own leader.
    pub fn leader(&self, ensemble: usize, world: &dyn WorldQuery) -> Option<NodeId> {
        // If two servers claim to be the leader, only the one with the higher epoch can have a
        // quorum.
        let leaders =
            self.members(ensemble).filter(|(node, server)| self.leads_quorum(*node, server, world));
        leaders.max_by_key(|(_, server)| server.current_epoch).map(|(node, _)| node)
    }

    fn leads_quorum(
        &self,
        node: NodeId,
        server: &ObservedZkServer,
        world: &dyn WorldQuery,
    ) -> bool {
        match server.state {
            ObservedServerState::Standalone => world.is_up(node),
            ObservedServerState::Leading { epoch, established: true } => {
                let following = ObservedServerState::Following { leader: server.sid, epoch };
                let followers = self.members(server.ensemble).filter(|(other, member)| {
                    member.state == following
                        && world.is_up(*other)
                        && world.can_reach(node, *other)
                        && world.can_reach(*other, node)
                });
                let followers = followers.map(|(_, follower)| follower.sid);
                world.is_up(node) && self.voters_of(server).is_quorum(followers.chain([server.sid]))
            }
            _ => false,
        }
    }

    /// The leader of the quorum that owns Kafka's metadata.
    pub fn quorum_leader(&self, world: &dyn WorldQuery) -> Option<NodeId> {
        match self.kafka.metadata_owner() {
            MetadataOwner::ZooKeeper => self.leader(self.kafka.ensemble, world),
            MetadataOwner::KRaft => self.raft.leader(world),
        }
    }

    /// The broker or client whose latest ZooKeeper session this is.
    pub fn session_owner(&self, session: SessionId) -> Option<NodeId> {
        let brokers = self.kafka.brokers.iter().map(|broker| (broker.node, broker.zk_session));
        let clients = self.clients.iter().map(|(node, client)| (*node, client.session));
        brokers.chain(clients).find(|(_, latest)| *latest == session).map(|(node, _)| node)
    }

    /// The member with this `myid`.
    pub fn node_by_server_id(&self, ensemble: usize, sid: ServerId) -> Option<NodeId> {
        self.members(ensemble).find(|(_, server)| server.sid == sid).map(|(node, _)| node)
    }
}
