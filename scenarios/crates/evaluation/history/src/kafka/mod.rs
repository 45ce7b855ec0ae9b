//! The ground-truth state of one Kafka cluster, regardless of what individual nodes believe.
//!
//! ```text
//! committed transactions ─► znodes ───────┬► metadata  leaders, ISRs, assignments, brokers
//! committed records      ─► metadata_log ─┘
//! events of brokers      ─► replicas  logs, high watermarks and roles, as each broker believes
//! events of clients      ─► clients   what was acknowledged, given up and consumed
//!                             └─► which records are committed, which are lost, and why
//! ```
//!
//! Every event adds its effects to [`KafkaState::changes`]. Invariants read only those changes and
//! the state. This is the hottest path in a run, so partitions and brokers are identified by index,
//! and frequent events do not allocate.

pub mod batches;
mod brokers;
mod clients;
mod cluster_limits;
mod confirmed_commits;
mod consumers;
mod dependencies;
mod group_waits;
mod groups;
mod log_dirs;
mod metadata;
mod metadata_log;
mod migration;
mod partition;
mod producers;
mod queries;
mod readers;
mod real_logs;
mod replicas;
pub mod retention;
mod retention_log;
mod startup_delay;
mod state_change;
mod transactions;
mod znodes;
use std::sync::Arc;

use broker::event::{BrokerEvent, RecoveredLog};
use kafka_client::event::KafkaClientEvent;
use kafka_client::{ClientConfig, ClientKind, Command};
use kafka_wire::id::{BrokerId, ControllerEpoch, Offset, TopicPartition, Uuid};
use kafka_wire::partition_map::PartitionMap;
use kraft::metadata::MetadataImage;
use machine::{Instant, SortedMap, SortedSet};
use scenario::expect::LossCause;
use world::NodeId;

use super::waits::Moment;
pub use batches::BatchInfo;
pub use brokers::ObservedBroker;
pub use clients::{
    AdminProgress, BatchAck, ClientRecordCounts, ConsumerProgress, ObservedClientConfig,
    ObservedKafkaClient, ObservedMembership, PendingBatch, ProducerProgress,
};
pub use cluster_limits::ClusterLimits;
pub use metadata::{MetadataOwner, ObservedTopic};
pub use metadata_log::ObservedController;
pub use migration::ObservedMigration;
use partition::LostBatch;
pub use partition::{ObservedPartition, ObservedReplica, ReplicaRole};
pub use queries::{PartitionSummary, TopicSummary};
pub use readers::{Reader, ReaderCounts};
pub use state_change::{
    Assignment, BatchKey, ClientBatch, ConsumedBatch, ControlRequest, ControllerChange, DiskDamage,
    OpenedReplica, ReceivedAck, ReplicaKey, RoleChange, StateChange, StoredTransaction, ZkState,
};
pub use transactions::{BatchOutcome, ObservedTransactionalId, ObservedTransactions};

/// The path fragments that are common to the files of every partition.
const LOG_FILE_NAMES: &str =
    "/kafka/ .log .index .timeindex .txnindex .snapshot leader-epoch-checkpoint partition.metadata";

/// An index into [`KafkaState::brokers`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct BrokerKey(u16);

/// An index into [`KafkaState::partitions`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PartitionKey(u32);

/// An index into [`KafkaState::clients`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClientKey(u16);

impl BrokerKey {
    pub fn index(self) -> usize {
        usize::from(self.0)
    }
}

impl PartitionKey {
    pub fn index(self) -> usize {
        self.0 as usize
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum NodeRole {
    #[default]
    Other,
    Broker(BrokerKey),
    Client(ClientKey),
}

/// A broker with its rack (`broker.rack`), if it has one.
pub type RackedBroker = (BrokerId, Option<Arc<str>>);

/// One Kafka cluster. Brokers of other clusters are ignored.
#[derive(Clone, Debug, Default)]
pub struct KafkaState {
    /// The cluster's ZooKeeper ensemble, as an index into [`super::History::ensembles`].
    pub ensemble: usize,
    /// The cluster's ZooKeeper chroot, such as `/kafka`. Empty for the root.
    pub chroot: String,
    pub limits: ClusterLimits,
    pub brokers: Vec<ObservedBroker>,
    /// The KRaft controllers. Empty in ZooKeeper mode.
    pub controllers: Vec<ObservedController>,
    /// The metadata image built from all committed records.
    pub metadata: MetadataImage,
    /// The migration state. `None` unless the cluster has both ZooKeeper and KRaft controllers.
    pub migration: Option<Box<ObservedMigration>>,
    pub retired: RetiredPartitions,
    pub clients: Vec<ObservedKafkaClient>,
    pub readers: Vec<Reader>,
    pub transactions: ObservedTransactions,
    confirmed_commits: confirmed_commits::ConfirmedCommits,
    pub groups: groups::ObservedGroups,
    /// All partitions that ever existed.
    pub partitions: Vec<ObservedPartition>,
    pub topics: SortedMap<Arc<str>, ObservedTopic>,
    pub registrations: BrokerRegistrations,
    /// `/admin/delete_topics`
    pub topics_to_be_deleted: SortedSet<Arc<str>>,
    /// Topics that were created with an explicit replica assignment.
    pub manually_assigned_topics: SortedSet<Arc<str>>,
    /// Whether clients may reach brokers of another cluster.
    pub has_foreign_brokers: bool,
    /// Whether ZooKeeper or the controllers may have lost committed data.
    pub may_have_lost_metadata: bool,
    pub lost: RecordLosses,
    pub lowest_redundancy: Option<report::impact::LowestRedundancy>,
    /// The changes made by the last event.
    pub changes: Vec<StateChange>,
    ephemerals: znodes::EphemeralZnodes,
    /// Only set when running real Kafka.
    real_logs: Option<real_logs::RealLogs>,
    controller_epoch: Option<ControllerEpoch>,
    /// Unclean elections that an operator requested and that have not been confirmed yet.
    unclean_requests: Vec<(Option<ClientKey>, Arc<Command>)>,
    /// The systems that have owned the metadata, each with the time at which it took over.
    /// ZooKeeper is the owner before the first entry.
    owners: Vec<(Instant, MetadataOwner)>,
    node_roles: Vec<NodeRole>,
    partition_lookup: PartitionLookup,
    topology_version: u64,
    /// How often the metadata was replaced as a whole, which [`Self::changes`] does not list.
    pub metadata_replacements: usize,
    /// The time and step of the event being applied.
    now: Instant,
    step: u32,
}

/// Which brokers are registered, and which were in the past.
#[derive(Clone, Debug, Default)]
pub struct BrokerRegistrations {
    /// The brokers that the controller may use: those in `/brokers/ids`, or the unfenced ones.
    pub current: SortedSet<BrokerId>,
    /// Every set of registered brokers so far, with the time at which it took effect. The last
    /// entry is the current set.
    pub history: Vec<(Instant, Vec<RackedBroker>)>,
    /// Each broker's rack, from its latest registration.
    racks: SortedMap<BrokerId, Option<Arc<str>>>,
}

/// What remains of deleted topics in KRaft mode, where brokers delete their replicas later.
#[derive(Clone, Debug, Default)]
pub struct RetiredPartitions {
    /// Replicas of topics that were deleted in KRaft mode, each mapped to the retired partition
    /// that now holds it.
    pub replicas: SortedMap<(BrokerKey, PartitionKey), PartitionKey>,
    /// The retired partitions of topics that were deleted in KRaft mode, keyed by topic id and
    /// partition number.
    by_topic_id: SortedMap<(Uuid, i32), PartitionKey>,
}

/// The records that the cluster has lost, by how the loss was detected.
#[derive(Clone, Debug, Default)]
pub struct RecordLosses {
    /// The number of records that had no surviving replica when their topic was deleted, keyed by
    /// topic.
    before_deletion: SortedMap<Arc<str>, u64>,
    /// The same for the deletions that ZooKeeper lists as requested, and that may be refused.
    before_requested_deletion: SortedMap<Arc<str>, u64>,
    /// The number of committed records in each topic that disappeared because of metadata loss.
    pub with_metadata: SortedMap<Arc<str>, u64>,
    on_leaders: Vec<LostRecords>,
}

/// Maps partition names to keys, and caches the last result.
#[derive(Clone, Debug, Default)]
struct PartitionLookup {
    keys: PartitionMap<PartitionKey>,
    last: Option<(TopicPartition, PartitionKey)>,
}

/// Acknowledged or committed records of one partition that are missing on a confirmed leader.
#[derive(Clone, Debug)]
pub struct LostRecords {
    pub topic: Arc<str>,
    pub partition: i32,
    pub first_offset: Offset,
    pub last_offset: Offset,
    pub records: u64,
    /// Whether the records were committed or acknowledged with acks=all.
    pub is_committed: bool,
    /// The reason the loss is permitted, or `None` if it indicates a bug.
    pub cause: Option<LossCause>,
    pub detected_at: Instant,
    pub leader: BrokerId,
    /// Each batch, and when it was lost. A replaced leader can acknowledge more for a long time.
    pub batches: Vec<(PartitionKey, BatchInfo, Instant)>,
}

impl KafkaState {
    // -- nodes

    pub fn add_broker(&mut self, node: NodeId, name: &str, id: BrokerId) {
        let key =
            BrokerKey(u16::try_from(self.brokers.len()).expect("the broker count fits in a u16"));
        self.set_role(node, NodeRole::Broker(key));
        self.brokers.push(ObservedBroker::new(node, name, id));
    }

    /// Records that the broker joins the cluster under a different id.
    pub fn broker_id_changed(&mut self, node: NodeId, id: BrokerId) {
        if let NodeRole::Broker(key) = self.role_of(node) {
            let broker = &mut self.brokers[key.index()];
            broker.has_new_id |=
                broker.id != id && self.registrations.racks.contains_key(&broker.id);
            broker.id = id;
            self.topology_version += 1;
        }
    }

    pub fn add_client(&mut self, node: NodeId, config: &ClientConfig) {
        let key =
            ClientKey(u16::try_from(self.clients.len()).expect("the client count fits in a u16"));
        self.set_role(node, NodeRole::Client(key));

        let mut client =
            ObservedKafkaClient::new(node, config, self.limits.transaction_abort_interval);
        if let ClientKind::Consumer(consumer) = &config.kind {
            let new = Reader::new(&config.id, consumer);
            // The members of a group share one reader for each topic.
            let existing = self.readers.iter().position(|reader| {
                reader.is_group && reader.name == new.name && reader.topic == new.topic
            });
            client.reader = Some(existing.unwrap_or(self.readers.len()));
            if existing.is_none() {
                self.readers.push(new);
            }
        }

        for other in &mut self.clients {
            other.expect_transactions_of(&client);
            client.expect_transactions_of(other);
        }
        self.clients.push(client);
    }

    fn moment(&self) -> Moment {
        Moment { at: self.now, step: self.step }
    }

    pub(super) fn set_paused(&mut self, node: NodeId, is_paused: bool) {
        let NodeRole::Client(key) = self.role_of(node) else { return };
        let index = usize::from(key.0);
        if is_paused {
            self.stop_client(index, ObservedKafkaClient::paused);
        } else {
            self.clients[index].resumed(self.now);
            self.hand_over_orphans(index);
        }
    }

    fn set_role(&mut self, node: NodeId, role: NodeRole) {
        let index = node.0 as usize;
        if self.node_roles.len() <= index {
            self.node_roles.resize(index + 1, NodeRole::Other);
        }
        self.node_roles[index] = role;
    }

    fn role_of(&self, node: NodeId) -> NodeRole {
        self.node_roles.get(node.0 as usize).copied().unwrap_or_default()
    }

    pub(super) fn process_started(&mut self, node: NodeId) {
        if let NodeRole::Broker(key) = self.role_of(node) {
            self.brokers[key.index()].process_started();
        }
    }

    pub(super) fn process_exited(&mut self, node: NodeId) {
        self.controller_exited(node);
        match self.role_of(node) {
            NodeRole::Broker(key) => {
                self.brokers[key.index()].process_exited();
                self.topology_version += 1;
                for partition in &mut self.partitions {
                    partition.broker_exited(key);
                }
            }
            NodeRole::Client(key) => {
                self.stop_client(usize::from(key.0), ObservedKafkaClient::process_exited);
                self.transactions.process_exited(key);
            }
            NodeRole::Other => {}
        }
    }

    pub(super) fn disk_damaged(&mut self, node: NodeId, how: DiskDamage, path: &str) {
        let NodeRole::Broker(key) = self.role_of(node) else { return };
        self.brokers[key.index()].disk_damaged(how);
        if let Some(migration) = &mut self.migration
            && how == DiskDamage::Wiped
        {
            migration.formatted_brokers.remove(&node);
        }
        if self.real_logs.is_some() {
            self.real_disk_wiped(key);
        }

        if how != DiskDamage::Corrupted {
            return;
        }
        // Unless the path identifies certain partitions, any log on the disk may be corrupt.
        let is_in_any_directory = LOG_FILE_NAMES.contains(path) || path.parse::<u64>().is_ok();
        let names_any = self.partitions.iter().any(|partition| partition.matches_path(path))
            && !is_in_any_directory;

        for partition in &mut self.partitions {
            let Some(replica) = partition.replica(key) else { continue };
            if !names_any || partition.matches_path(path) {
                partition.corrupt_before = partition.corrupt_before.max(replica.max_log_end);
                partition.may_be_corrupt = true;
                partition.corrupt_replicas.insert(key);
            }
        }
    }

    /// The broker with this id. If there are several, the one that registered last.
    pub fn broker_by_id(&self, id: BrokerId) -> Option<BrokerKey> {
        let found = self.brokers.iter().enumerate().filter(|(_, broker)| broker.id == id);
        let (index, _) = found.max_by_key(|(_, broker)| broker.broker_epoch)?;
        Some(BrokerKey(u16::try_from(index).expect("the broker count fits in a u16")))
    }

    fn broker_keys(&self, ids: &[BrokerId]) -> Vec<BrokerKey> {
        ids.iter().filter_map(|id| self.broker_by_id(*id)).collect()
    }

    pub fn broker(&self, key: BrokerKey) -> &ObservedBroker {
        &self.brokers[key.index()]
    }

    pub fn client(&self, key: ClientKey) -> &ObservedKafkaClient {
        &self.clients[usize::from(key.0)]
    }

    /// See [`ObservedTransactions::reprocessed`].
    pub fn reprocessed_records(&self, node: NodeId) -> u64 {
        match self.role_of(node) {
            NodeRole::Client(key) => self.transactions.reprocessed(key),
            _ => 0,
        }
    }

    // -- partitions

    pub fn partition(&self, key: PartitionKey) -> &ObservedPartition {
        &self.partitions[key.index()]
    }

    pub fn partition_keys(&self) -> impl Iterator<Item = PartitionKey> + use<> {
        (0..).map(PartitionKey).take(self.partitions.len())
    }

    pub fn replica(&self, at: ReplicaKey) -> Option<&ObservedReplica> {
        self.partition(at.partition).replica(at.broker)
    }

    /// Formats a replica for messages: `kafka-1 (orders-0)`.
    pub fn describe_replica(&self, at: ReplicaKey) -> String {
        format!("{} ({})", self.broker(at.broker).name, self.partition(at.partition).name)
    }

    /// Returns the key of a partition, adding the partition if it is new.
    #[inline(always)]
    fn key_or_insert(&mut self, name: &TopicPartition) -> PartitionKey {
        if let Some((last, key)) = &self.partition_lookup.last
            && last.partition == name.partition
            && kafka_wire::id::is_same_name(last.topic.as_bytes(), name.topic.as_bytes())
        {
            return *key;
        }
        self.look_up_or_insert(name)
    }

    #[inline(never)]
    fn look_up_or_insert(&mut self, name: &TopicPartition) -> PartitionKey {
        let new = PartitionKey(u32::try_from(self.partitions.len()).unwrap_or(u32::MAX));
        let key = self.find_partition_key(&name.topic, name.partition).unwrap_or_else(|| {
            self.partition_lookup.keys.insert(name, new);
            let name = self.partition_lookup.keys.topic_partition(&name.topic, name.partition);
            self.partitions.push(ObservedPartition::new(name));
            new
        });
        self.partition_lookup.last = Some((name.clone(), key));
        key
    }

    /// All existing partitions whose topics are not being deleted, with their indices.
    pub fn active_partitions(&self) -> impl Iterator<Item = (usize, &ObservedPartition)> {
        self.partitions.iter().enumerate().filter(|(_, partition)| {
            partition.state.is_some() && !self.topics_to_be_deleted.contains(&partition.name.topic)
        })
    }

    /// Increases whenever a role, an ISR, an assignment or the set of replicas changes, or a broker
    /// starts or stops serving. While it is unchanged, the results of [`Self::is_settled`] and
    /// [`Self::active_partitions`] do not change, and each replica's maximum high watermark and log
    /// end offset only increase.
    pub fn topology_version(&self) -> u64 {
        self.topology_version
    }

    /// Whether a partition is led by its preferred replica, and all its replicas are serving and in
    /// sync, with the others following.
    pub fn is_settled(&self, partition: &ObservedPartition) -> bool {
        let preferred = partition.assigned_replicas.first().copied();
        let leader = partition.state.as_ref().map(|state| state.leader);
        leader.is_some()
            && leader == preferred
            && partition.confirmed_leader.is_some()
            && partition.isr.len() == partition.assigned_replicas.len()
            && partition.assigned_replicas.iter().all(|id| self.is_serving_in_sync(*id, partition))
    }

    fn is_serving_in_sync(&self, id: BrokerId, partition: &ObservedPartition) -> bool {
        let Some(key) = self.broker_by_id(id) else { return false };
        self.broker(key).is_serving
            && partition.isr.contains(&key)
            && partition.replica(key).is_some_and(|replica| replica.role != ReplicaRole::None)
    }

    /// Whether disk corruption may have changed the epoch of this batch. The checksum does not
    /// cover the epoch, so replicas that fetch the batch also get the wrong epoch.
    pub fn may_have_corrupt_epoch(&self, partition: PartitionKey, batch: &BatchInfo) -> bool {
        let partition = self.partition(partition);
        partition.may_be_corrupt && partition.has_batch_with_other_epoch(batch)
    }

    /// All record losses, in order of detection.
    pub fn losses(&self) -> &[LostRecords] {
        &self.lost.on_leaders
    }

    // -- broker events

    pub(super) fn begin_event(&mut self, now: Moment) {
        self.now = now.at;
        self.step = now.step;
        self.changes.clear();
    }

    #[inline(always)]
    pub(super) fn on_broker_event(&mut self, node: NodeId, event: &BrokerEvent) {
        let NodeRole::Broker(by) = self.role_of(node) else { return };
        match event {
            BrokerEvent::Session(..)
            | BrokerEvent::LogsLoaded { .. }
            | BrokerEvent::StartupFailed(..)
            | BrokerEvent::ShuttingDown { .. }
            | BrokerEvent::ControlledShutdownDone { .. }
            | BrokerEvent::HandlersExhausted { .. }
            | BrokerEvent::HandlersAvailable => self.on_lifecycle_event(by, event),
            BrokerEvent::Registered { .. } | BrokerEvent::Serving => {
                self.on_lifecycle_event(by, event);
                self.confirm_early_leader(by);
            }
            BrokerEvent::TopicUnlisted(..)
            | BrokerEvent::ControllerElected { .. }
            | BrokerEvent::ControllerResigned { .. }
            | BrokerEvent::ControlRequestSent { .. }
            | BrokerEvent::ControlRequestApplied { .. }
            | BrokerEvent::MetadataUpdated(..)
            | BrokerEvent::ReassignmentStarted { .. } => self.on_control_event(by, event),
            BrokerEvent::LogConfigured { .. }
            | BrokerEvent::Checkpointed { .. }
            | BrokerEvent::Appended { .. }
            | BrokerEvent::HighWatermarkUpdated { .. }
            | BrokerEvent::ProduceAcknowledged { .. }
            | BrokerEvent::Truncated { .. }
            | BrokerEvent::LogStartOffsetUpdated { .. }
            | BrokerEvent::RecordsDeleted { .. }
            | BrokerEvent::LogCleaned { .. }
            | BrokerEvent::SegmentRolled { .. } => self.on_log_event(by, event),
            BrokerEvent::BecameLeader { .. }
            | BrokerEvent::BecameFollower { .. }
            | BrokerEvent::ReplicaStopped { deleted: true, .. }
            | BrokerEvent::IsrUpdateRequested { .. }
            | BrokerEvent::IsrUpdated { .. }
            | BrokerEvent::IsrUpdatePending { .. }
            | BrokerEvent::IsrUpdateDone { .. } => self.on_role_event(by, event),
            BrokerEvent::ReplicationThrottled { partition, follower }
                if *follower != self.broker(by).id =>
            {
                let at = ReplicaKey { broker: by, partition: self.key_or_insert(partition) };
                self.changes.push(StateChange::FollowerThrottled { at, follower: *follower });
            }
            BrokerEvent::ReadReplicaSelected { partition, follower } => {
                let at = ReplicaKey { broker: by, partition: self.key_or_insert(partition) };
                self.changes.push(StateChange::ReadReplicaSelected { at, follower: *follower });
            }
            // No client sees this state, and it is loaded again in the next leader epoch.
            BrokerEvent::TransactionStateChanged { is_loaded: true, .. }
            | BrokerEvent::ProducerFenced { .. }
                if !self.broker(by).has_joined() => {}
            BrokerEvent::GroupsLoaded { .. }
            | BrokerEvent::Group(..)
            | BrokerEvent::JoinAnswered { .. } => self.on_group_coordinator_event(by, event),
            BrokerEvent::TransactionalAppend { .. }
            | BrokerEvent::TransactionStateChanged { .. }
            | BrokerEvent::ProducerIdGenerated(..)
            | BrokerEvent::ProducerFenced { .. }
            | BrokerEvent::TransactionalIdExpired { .. } => {
                self.on_broker_transaction_event(by, event)
            }
            _ => {}
        }
    }

    #[inline(always)]
    fn replica_key(&mut self, broker: BrokerKey, partition: &TopicPartition) -> ReplicaKey {
        let mut partition = self.key_or_insert(partition);
        if !self.retired.replicas.is_empty() {
            partition = *self.retired.replicas.get(&(broker, partition)).unwrap_or(&partition);
        }
        ReplicaKey { broker, partition }
    }

    fn replica_mut(&mut self, at: ReplicaKey) -> &mut ObservedReplica {
        self.partitions[at.partition.index()].replica_mut(at.broker)
    }

    /// Called when a restarted broker has loaded its logs. Each replica's known state is either
    /// confirmed or found to be lost.
    fn logs_loaded(&mut self, by: BrokerKey, clean_shutdown: bool, recovered: &[RecoveredLog]) {
        self.topology_version += 1;
        let broker = &mut self.brokers[by.index()];
        let disk_damage = match std::mem::take(&mut broker.disk_damage) {
            // Recovery after a power loss may discover earlier corruption.
            DiskDamage::PowerLoss if broker.was_disk_corrupted => DiskDamage::Corrupted,
            damage => damage,
        };
        broker.has_unchecked_corruption = clean_shutdown
            && broker.was_disk_corrupted
            && (broker.has_unchecked_corruption || disk_damage == DiskDamage::Corrupted);

        let mut locations = std::mem::take(&mut broker.locations);
        for location in locations.values_mut() {
            location.damage = location.damage.max(disk_damage);
        }

        if disk_damage != DiskDamage::Undamaged {
            for log in recovered {
                self.match_topic_id(by, log);
            }
        }
        let recovered: SortedMap<PartitionKey, &RecoveredLog> = recovered
            .iter()
            .map(|log| (self.replica_key(by, &log.partition).partition, log))
            .collect();
        self.retired.replicas.retain(|(on, _), key| *on != by || recovered.contains_key(key));

        for (number, partition) in (0..).zip(&mut self.partitions) {
            let key = PartitionKey(number);
            let location = locations.get(&partition.name);
            if location.is_some_and(|location| location.is_skipped) {
                continue;
            }
            let disk_damage = location.map_or(disk_damage, |location| location.damage);
            if let Some(log) = recovered.get(&key) {
                let at = ReplicaKey { broker: by, partition: key };
                let opened = partition.replica_opened(by, disk_damage, clean_shutdown, log);
                self.changes.push(StateChange::ReplicaOpened(at, Box::new(opened)));
            } else if partition.replica(by).is_some() {
                partition.mark_lost_from(by, disk_damage, Offset::ZERO);
            }
        }

        // The damage to a skipped replica is discovered by a later process.
        for location in locations.values_mut() {
            if !std::mem::take(&mut location.is_skipped) {
                location.damage = DiskDamage::Undamaged;
            }
        }
        self.brokers[by.index()].locations = locations;
    }

    /// The broker that leads in the stored leader epoch, with its high watermark.
    fn agreed_leader(&self, partition: &ObservedPartition) -> Option<(BrokerKey, Offset)> {
        let state = partition.state.as_ref()?;
        let leader = self.broker_by_id(state.leader)?;
        let replica = partition.replica(leader)?;
        let leads = replica.role == ReplicaRole::Leading && replica.epoch == state.leader_epoch;
        if !leads || !self.broker(leader).has_joined() {
            return None;
        }
        Some((leader, replica.high_watermark))
    }

    /// Called when replica roles or the stored partition state change. Finds the leader on which
    /// the roles and the stored state agree, which must have all committed records.
    fn update_confirmed_leader(&mut self, key: PartitionKey) {
        self.topology_version += 1;
        let leader = self.agreed_leader(self.partition(key));
        let partition = &mut self.partitions[key.index()];
        let before =
            std::mem::replace(&mut partition.confirmed_leader, leader.map(|(broker, _)| broker));
        if let Some((leader, high_watermark)) = leader
            && before != Some(leader)
        {
            let is_tiered = self.is_tiered(&self.partition(key).name.topic);
            let partition = &mut self.partitions[key.index()];
            let committed_before = partition.committed.end();
            let lost = partition.leader_confirmed(leader, is_tiered);
            partition.taint(partition.replicas[leader.index()].epoch, &lost, self.now);
            let committed = partition.committed.end();
            let log_end = partition.replicas[leader.index()].log.end();

            if committed < committed_before {
                for reader in &mut self.readers {
                    reader.truncated(key, committed, &lost);
                }
                self.groups.truncated(key, committed);
                self.confirmed_commits.truncated();
            }
            let now = self.moment();
            for client in &self.partitions[key.index()].clients {
                self.clients[usize::from(client.0)].truncated(key, log_end, now);
            }

            self.record_losses(key, leader, lost);
            let lost = self.partitions[key.index()].advance_committed(leader, high_watermark);
            self.record_losses(key, leader, lost);
            self.note_expired_records(key);
        }
    }

    /// Confirms a broker as the leader where it took that role before it joined the cluster.
    #[cold]
    fn confirm_early_leader(&mut self, broker: BrokerKey) {
        for key in self.partition_keys() {
            let partition = self.partition(key);
            let role = partition.replica(broker).map(|replica| replica.role);
            if partition.confirmed_leader.is_none() && role == Some(ReplicaRole::Leading) {
                self.update_confirmed_leader(key);
            }
        }
    }

    fn record_losses(&mut self, key: PartitionKey, leader: BrokerKey, lost: Vec<LostBatch>) {
        if lost.is_empty() {
            return;
        }

        // Flushing protects against a power loss, but not against disk replacement.
        let is_flushed = self.flushes_every_batch(&self.partition(key).name.topic)
            && !self.partition(key).loss_events.iter().any(|event| event.is_disk_replaced);
        let leader = self.broker(leader).id;
        let has_duplicate_id = self.brokers.iter().filter(|broker| broker.id == leader).count() > 1;
        let has_external_damage = self.may_have_lost_metadata || has_duplicate_id;
        let topic = &self.partitions[key.index()].name.topic;
        let partition = self.partition(key).name.partition;

        for LostBatch { batch, is_committed, cause } in lost {
            for client in &mut self.clients {
                client.batch_lost(key, batch.base_offset, batch.crc);
            }

            let is_lost_data =
                matches!(cause, Some(LossCause::LostDiskData | LossCause::LastReplica));
            let mut cause = if is_lost_data && is_flushed { None } else { cause };
            if cause.is_none() && has_external_damage {
                cause = Some(LossCause::ExternalDamage);
            }
            let records = u64::from(batch.count);

            // Consecutive batches that were lost in the same way are reported as one loss.
            if let Some(loss) = self.lost.on_leaders.last_mut()
                && loss.partition == partition
                && loss.cause == cause
                && loss.is_committed == is_committed
                && loss.leader == leader
                && loss.topic == *topic
            {
                loss.first_offset = loss.first_offset.min(batch.base_offset);
                loss.last_offset = loss.last_offset.max(batch.last_offset());
                loss.records += records;
                loss.batches.push((key, batch, self.now));
            } else {
                self.lost.on_leaders.push(LostRecords {
                    topic: topic.clone(),
                    partition,
                    first_offset: batch.base_offset,
                    last_offset: batch.last_offset(),
                    records,
                    is_committed,
                    cause,
                    detected_at: self.now,
                    leader,
                    batches: vec![(key, batch, self.now)],
                });
            }

            let index = self.lost.on_leaders.len() - 1;
            match self.changes.last_mut() {
                Some(StateChange::RecordsLost { index: last, records: sum }) if *last == index => {
                    *sum += records;
                }
                _ => self.changes.push(StateChange::RecordsLost { index, records }),
            }
        }
    }

    // -- client events

    pub(super) fn client_started(&mut self, node: NodeId) {
        let NodeRole::Client(client) = self.role_of(node) else { return };
        let index = usize::from(client.0);
        self.clients[index].started_at = self.now;

        let ObservedKafkaClient { reader, topic, .. } = &self.clients[index];
        let topic = reader.map(|reader| &*self.readers[reader].topic).or(topic.as_deref());
        let partitions = (0..).map(PartitionKey).zip(&self.partitions);
        let readable = partitions
            .filter(|(_, partition)| topic.is_none_or(|name| *name == *partition.name.topic));
        self.clients[index].consumer.committed_at_start =
            readable.map(|(key, partition)| (key, partition.lowest_visible_end())).collect();

        let mut assigned = Vec::new();
        if let Some(reader) = self.clients[index].reader {
            let keys = self.partitions_of(&self.readers[reader]);
            let reader = &mut self.readers[reader];
            if !reader.has_started {
                reader.has_started = true;
                for key in &keys {
                    let ObservedPartition { committed, deleted_before, .. } =
                        &self.partitions[key.index()];
                    let start =
                        if reader.resets_to_end { committed.end() } else { *deleted_before };
                    reader.finds(*key, start);
                }
            }
            if !reader.is_group {
                assigned = keys;
            }
        }

        let now = self.moment();
        self.clients[index].waits.startup_delay = self.startup_delay(&self.clients[index]);
        self.clients[index].process_started(&assigned, now);
        self.hand_over_orphans(index);
    }

    /// Records that a client is about to exit with an error. The exit does not count as an outage
    /// if the client was fenced by a successor that writes, or else reads, the same topic.
    pub fn client_crashes(&mut self, node: NodeId, now: Instant) {
        let NodeRole::Client(key) = self.role_of(node) else { return };
        let last_topic = |of: &ObservedKafkaClient| of.output_topic.clone().or(of.topic.clone());
        let topic = last_topic(self.client(key));
        if topic.is_some() && !self.successors(node).any(|other| last_topic(other) == topic) {
            self.clients[usize::from(key.0)].crashes(now);
        }
    }

    /// Whether another running client has the same transactional id or `group.instance.id` as the
    /// client on `node`.
    pub fn has_successor(&self, node: NodeId) -> bool {
        self.successors(node).next().is_some()
    }

    fn successors(&self, node: NodeId) -> impl Iterator<Item = &ObservedKafkaClient> {
        let client = self.client_on(node);
        self.clients.iter().filter(move |other| {
            let is_same = |client: &ObservedKafkaClient| {
                let id = &client.transactional_id;
                id.is_some() && other.transactional_id == *id || other.shares_instance_id(client)
            };
            other.node != node && other.waits.is_running() && client.is_some_and(is_same)
        })
    }

    /// The members of a client's group, including the client itself. Empty if it has no group.
    fn members_with(&mut self, client: usize) -> impl Iterator<Item = &mut ObservedKafkaClient> {
        let ObservedKafkaClient { reader, group, .. } = &self.clients[client];
        let reader = *reader;
        let clients = if group.is_some() { &mut self.clients[..] } else { &mut [] };
        clients.iter_mut().filter(move |member| member.reader == reader)
    }

    /// The key of a partition that a client writes or reads.
    fn key_in_use(&mut self, client: ClientKey, partition: &TopicPartition) -> PartitionKey {
        let key = self.key_or_insert(partition);
        self.partitions[key.index()].clients.insert(client);
        key
    }

    /// `client` is `None` for a JVM program.
    pub(super) fn command_sent(&mut self, client: Option<ClientKey>, command: &Arc<Command>) {
        match &**command {
            Command::ElectLeaders { unclean: true, .. } => {
                self.unclean_requests.push((client, command.clone()));
            }
            Command::AlterBrokerConfig { config, .. } => self.limits.allow_dynamic_config(config),
            Command::CreateTopic { topic, assignment, .. } if !assignment.is_empty() => {
                self.manually_assigned_topics.insert(topic.as_str().into());
            }
            _ => {}
        }
    }

    pub(super) fn on_client_event(&mut self, node: NodeId, event: &KafkaClientEvent) {
        let NodeRole::Client(client) = self.role_of(node) else { return };
        let now = self.moment();
        let index = usize::from(client.0);
        match event {
            KafkaClientEvent::Offered { .. }
            | KafkaClientEvent::SendBlocked
            | KafkaClientEvent::Produced { .. }
            | KafkaClientEvent::Sent { .. }
            | KafkaClientEvent::Retrying { .. }
            | KafkaClientEvent::DeliveryFailed { .. }
            | KafkaClientEvent::Acknowledged { .. } => self.on_producer_event(client, event),
            KafkaClientEvent::Consumed { .. }
            | KafkaClientEvent::PositionSet { .. }
            | KafkaClientEvent::ConsumerFailed { .. }
            | KafkaClientEvent::ReadReplicaChosen { .. }
            | KafkaClientEvent::FetchesDeferred { .. }
            | KafkaClientEvent::CorruptBatch { .. }
            | KafkaClientEvent::FetchFailed { .. }
            | KafkaClientEvent::FetchedNothing { .. } => self.on_consumer_event(client, event),
            KafkaClientEvent::PartitionsAssigned { .. }
            | KafkaClientEvent::PartitionsRevoked { .. }
            | KafkaClientEvent::PollTimerExpired { .. }
            | KafkaClientEvent::GroupRequestRejected { .. }
            | KafkaClientEvent::HeartbeatAccepted { .. } => {
                self.on_group_member_event(client, event)
            }
            KafkaClientEvent::Processed { .. }
            | KafkaClientEvent::TransactionsInitialized { .. }
            | KafkaClientEvent::TransactionEnding { .. }
            | KafkaClientEvent::TransactionEnded { .. }
            | KafkaClientEvent::TransactionsFailed { .. } => {
                self.on_client_transaction_event(client, event)
            }
            KafkaClientEvent::AdminCommandStarted { command, .. } => {
                self.command_sent(Some(client), command);
                self.clients[index].call_began(now.at);
                self.clients[index].admin.has_abandoned_request = false;
                self.changes.push(StateChange::CommandStarted(client, command.clone()));
            }
            KafkaClientEvent::AdminRequestAbandoned => {
                self.clients[index].admin.has_abandoned_request = true;
            }
            KafkaClientEvent::AdminCommandFinished { id, result } => {
                // A tool that takes longer than `SINGLE_ATTEMPT_TIME` may have retried its request,
                // so a duplicate can still arrive.
                let is_single_attempt = !self.clients[index].admin.has_abandoned_request
                    && now.at <= self.clients[index].started_at + guarantees::SINGLE_ATTEMPT_TIME;

                self.clients[index].call_ended(now);
                self.clients[index].admin.results.insert(id.clone(), result.clone());
                if result.exit_code == 0 {
                    self.unclean_requests
                        .retain(|(by, _)| *by != Some(client) || !is_single_attempt);
                    self.changes.push(StateChange::CommandSucceeded(client));
                }
            }
            KafkaClientEvent::MetadataReceived { brokers, count, leaders, .. } => {
                self.clients[index].known_brokers = Some(brokers.clone());
                let ObservedKafkaClient { group, topic, .. } = &self.clients[index];
                let is_about = |topic: &Arc<str>| {
                    leaders.iter().any(|(name, _)| name.topic == *topic)
                        || *count == 0
                            && (!self.topic_exists(topic)
                                || self.topics_to_be_deleted.contains(topic))
                };
                if group.is_some() && topic.as_ref().is_some_and(is_about) {
                    self.changes.push(StateChange::PartitionsFound { client, count: *count });
                }
            }
            KafkaClientEvent::ConnectionAttemptBegan { .. }
            | KafkaClientEvent::ConnectionAttemptEnded { .. }
            | KafkaClientEvent::MetadataAwaitsConnection { .. }
            | KafkaClientEvent::SendBufferFilled { .. }
            | KafkaClientEvent::JoinGroupSent { .. }
            | KafkaClientEvent::EndTxnSent { .. }
            | KafkaClientEvent::EndTxnAbandoned { .. }
            | KafkaClientEvent::JoinGroupEnded
            | KafkaClientEvent::LeaveGroupSent
            | KafkaClientEvent::LeaderHintFollowed { .. }
            | KafkaClientEvent::CommitSent(_)
            | KafkaClientEvent::CommitAcknowledged
            | KafkaClientEvent::OffsetFetched { .. }
            | KafkaClientEvent::ReadBack(_) => {}
        }
    }
}
