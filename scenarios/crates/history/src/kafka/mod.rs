//! The actual state of one Kafka cluster, independent of what single nodes believe.
//!
//! ```text
//! committed transactions ─► znodes ───────┬► metadata  leaders, ISRs, assignments, brokers
//! committed records      ─► metadata_log ─┘
//! events of brokers      ─► replicas  logs, high watermarks and roles, as each broker believes
//! events of clients      ─► clients   what was acknowledged, given up and consumed
//!                             └─► which records are committed, which are lost, and why
//! ```
//!
//! Every event adds its effects to [`KafkaState::changes`]. Checks read only these and the state.
//! This is the hottest path of a run: partitions and brokers are identified by index, and frequent
//! events allocate nothing.

pub mod batches;
mod brokers;
mod clients;
mod cluster_limits;
mod groups;
mod metadata;
mod metadata_log;
mod migration;
mod partition;
mod queries;
mod readers;
mod real_logs;
mod state_change;
mod transactions;
mod znodes;
use std::sync::Arc;

use broker::event::{BrokerEvent, RecoveredLog};
use kafka_client::event::{KafkaClientEvent, RequestFailure};
use kafka_client::{ClientConfig, ClientKind, Command};
use kafka_wire::id::{
    BrokerEpoch, BrokerId, ControllerEpoch, LeaderEpoch, Offset, TopicPartition, Uuid,
};
use kafka_wire::partition_map::PartitionMap;
use kraft::metadata::MetadataImage;
use machine::{Instant, SortedMap, SortedSet};
use scenario::expect::LossCause;
use world::NodeId;

use super::waits::Moment;
use batches::AckLevel;
pub use batches::BatchInfo;
pub use brokers::ObservedBroker;
use clients::BatchAck;
pub use clients::{ClientRecordCounts, ObservedKafkaClient, PendingBatch};
pub use cluster_limits::ClusterLimits;
pub use metadata::{MetadataOwner, ObservedTopic};
pub use metadata_log::ObservedController;
pub use migration::ObservedMigration;
use partition::LostBatch;
pub use partition::{ObservedPartition, ObservedReplica, ReplicaRole};
pub use queries::{PartitionSummary, TopicSummary};
pub use readers::{Reader, ReaderCounts};
pub use state_change::{
    Assignment, ClientBatch, ClientBatchId, ConsumedBatch, ControlRequest, ControllerChange,
    DiskDamage, OpenedReplica, ReceivedAck, ReplicaKey, RoleChange, StateChange, StoredTransaction,
    ZkState,
};
pub use transactions::{BatchKey, BatchOutcome, ObservedTransactionalId, ObservedTransactions};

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
    /// The ensemble that it uses, as an index into [`super::History::ensembles`].
    pub ensemble: usize,
    /// Its chroot in ZooKeeper (`/kafka`; empty for the root).
    pub chroot: String,
    pub limits: ClusterLimits,
    pub brokers: Vec<ObservedBroker>,
    /// Empty with ZooKeeper.
    pub controllers: Vec<ObservedController>,
    /// The result of all committed metadata records.
    pub metadata: MetadataImage,
    /// `None` unless the cluster has both ZooKeeper and controllers.
    pub migration: Option<Box<ObservedMigration>>,
    /// Replicas of topics that were deleted on KRaft, each with the partition that has taken it.
    pub retired_replicas: SortedMap<(BrokerKey, PartitionKey), PartitionKey>,
    /// The partitions of those topics, by topic id and number.
    retired_partitions: SortedMap<(Uuid, i32), PartitionKey>,
    pub clients: Vec<ObservedKafkaClient>,
    pub readers: Vec<Reader>,
    pub transactions: ObservedTransactions,
    pub groups: groups::ObservedGroups,
    /// All partitions that ever existed.
    pub partitions: Vec<ObservedPartition>,
    pub topics: SortedMap<Arc<str>, ObservedTopic>,
    /// The brokers that the controller may use: those in `/brokers/ids`, or the unfenced ones.
    pub registered_brokers: SortedSet<BrokerId>,
    /// The history of the set of registered brokers, with the start time of each set. The last one
    /// is current.
    pub registration_history: Vec<(Instant, Vec<RackedBroker>)>,
    /// `/admin/delete_topics`
    pub topics_to_be_deleted: SortedSet<Arc<str>>,
    /// Topics that were created with an explicit replica assignment.
    pub manually_assigned_topics: SortedSet<Arc<str>>,

    /// Whether clients may reach brokers of another cluster.
    pub has_foreign_brokers: bool,
    /// Whether ZooKeeper or the controllers may have lost committed data.
    pub may_have_lost_metadata: bool,
    /// The changes made by the last event.
    pub changes: Vec<StateChange>,
    ephemerals: znodes::EphemeralZnodes,
    /// Only for real Kafka.
    real_logs: Option<real_logs::RealLogs>,
    controller_epoch: Option<ControllerEpoch>,
    /// The racks in the last registrations.
    racks: SortedMap<BrokerId, Option<Arc<str>>>,
    /// Unclean elections that an operator has asked for, and that have not been confirmed.
    unclean_requests: Vec<(ClientKey, Arc<Command>)>,
    /// Who has owned the metadata since when. Before the first entry it is ZooKeeper.
    owners: Vec<(Instant, MetadataOwner)>,
    losses: Vec<LostRecords>,
    node_roles: Vec<NodeRole>,
    partition_keys: PartitionMap<PartitionKey>,
    topology_version: u64,
    last_lookup: Option<(TopicPartition, PartitionKey)>,
    /// The time of the event that is being applied, and its step.
    now: Instant,
    step: u32,
}

/// Acknowledged or committed records of one partition that are missing on a confirmed leader.
#[derive(Clone, Debug)]
pub struct LostRecords {
    pub topic: Arc<str>,
    pub partition: i32,
    pub first_offset: Offset,
    pub last_offset: Offset,
    pub records: u64,
    /// Whether they were committed or acknowledged with acks=all.
    pub is_committed: bool,
    /// The reason why the loss is allowed; `None` for a defect.
    pub cause: Option<LossCause>,
    pub detected_at: Instant,
    pub leader: BrokerId,
}

/// How many batches before the end of a log are searched for copies of a retried batch.
const RETRY_SEARCH_MAX: usize = 10_000;

impl KafkaState {
    // -- nodes

    pub fn add_broker(&mut self, node: NodeId, name: &str, id: BrokerId) {
        let key = BrokerKey(u16::try_from(self.brokers.len()).expect("far fewer brokers"));
        self.set_role(node, NodeRole::Broker(key));
        self.brokers.push(ObservedBroker::new(node, name, id));
    }

    /// The broker joins the cluster under another id.
    pub fn broker_id_changed(&mut self, node: NodeId, id: BrokerId) {
        if let NodeRole::Broker(key) = self.role_of(node) {
            self.brokers[key.index()].id = id;
            self.topology_version += 1;
        }
    }

    pub fn add_client(&mut self, node: NodeId, config: &ClientConfig) {
        let key = ClientKey(u16::try_from(self.clients.len()).expect("far fewer clients"));
        self.set_role(node, NodeRole::Client(key));
        let mut client = ObservedKafkaClient::new(node, config);
        if let ClientKind::Consumer(consumer) = &config.kind {
            let new = Reader::new(&config.id, consumer);
            let is_same = |it: &Reader| it.is_group && it.name == new.name && it.topic == new.topic;
            client.reader = self.readers.iter().position(is_same).or(Some(self.readers.len()));
            if client.reader == Some(self.readers.len()) {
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
        let now = self.moment();
        let client = &mut self.clients[usize::from(key.0)];
        if is_paused { client.paused(now) } else { client.resumed(now.at) }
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
                self.partitions.iter_mut().for_each(|partition| partition.broker_exited(key));
            }
            NodeRole::Client(key) => {
                let now = self.moment();
                let client = &mut self.clients[usize::from(key.0)];
                let has_left =
                    client.left_at.take().is_some_and(|at| now.at < at + client.request_timeout);
                // The next process of a static member takes its session over.
                if !has_left && !client.is_static {
                    self.groups.member_died(key, now.at + client.session_timeout);
                }
                client.process_exited(now);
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
        // The folder of a partition has its name.
        let is_named = |partition: &ObservedPartition| {
            let folder = format!("/{}/", partition.name);
            folder.contains(path) || path.contains(&folder[1..])
        };
        let names_any = self.partitions.iter().any(is_named) && path.contains('-');
        for partition in self.partitions.iter_mut().filter(|it| it.replica(key).is_some()) {
            partition.may_be_corrupt |= !names_any || is_named(partition);
        }
    }

    /// The broker with this id. If there are several, the one that registered last.
    pub fn broker_by_id(&self, id: BrokerId) -> Option<BrokerKey> {
        let found = self.brokers.iter().enumerate().filter(|(_, broker)| broker.id == id);
        let (index, _) = found.max_by_key(|(_, broker)| broker.broker_epoch)?;
        Some(BrokerKey(u16::try_from(index).expect("as many as were added")))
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

    /// `kafka-1 for orders-0`, for messages.
    pub fn describe_replica(&self, at: ReplicaKey) -> String {
        format!("{} for {}", self.broker(at.broker).name, self.partition(at.partition).name)
    }

    /// The key of a partition. New partitions are added.
    #[inline(always)]
    fn key_or_insert(&mut self, name: &TopicPartition) -> PartitionKey {
        if let Some((last, key)) = &self.last_lookup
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
            self.partition_keys.insert(name, new);
            let name = self.partition_keys.topic_partition(&name.topic, name.partition);
            self.partitions.push(ObservedPartition::new(name));
            new
        });
        self.last_lookup = Some((name.clone(), key));
        key
    }

    /// All existing partitions whose topics are not being deleted, with their indices.
    pub fn active_partitions(&self) -> impl Iterator<Item = (usize, &ObservedPartition)> {
        self.partitions.iter().enumerate().filter(|(_, partition)| {
            partition.state.is_some() && !self.topics_to_be_deleted.contains(&partition.name.topic)
        })
    }

    /// Increases whenever a role, an ISR, an assignment or the set of replicas changes, or a broker
    /// starts or stops serving. Until then, the results of [`Self::is_settled`] and
    /// [`Self::active_partitions`] do not change, and the maxima of replicas only increase.
    pub fn topology_version(&self) -> u64 {
        self.topology_version
    }

    /// Whether a partition is led by its preferred replica and followed by all others, and all of
    /// them are serving and in sync.
    pub fn is_settled(&self, partition: &ObservedPartition) -> bool {
        let preferred = partition.assigned_replicas.first().copied();
        let leader = partition.state.as_ref().map(|state| state.leader);
        let takes_part = |id: &BrokerId| {
            self.broker_by_id(*id).is_some_and(|key| {
                let replica = partition.replica(key);
                self.broker(key).is_serving
                    && partition.isr.contains(&key)
                    && replica.is_some_and(|replica| replica.role != ReplicaRole::None)
            })
        };
        leader.is_some()
            && leader == preferred
            && partition.confirmed_leader.is_some()
            && partition.isr.len() == partition.assigned_replicas.len()
            && partition.assigned_replicas.iter().all(takes_part)
    }

    /// Whether disk corruption may have changed the epoch of this batch. The checksum does not
    /// cover the epoch, so replicas that fetch the batch also get the wrong epoch.
    pub fn may_have_corrupt_epoch(&self, partition: PartitionKey, batch: &BatchInfo) -> bool {
        let partition = self.partition(partition);
        partition.may_be_corrupt && partition.has_batch_with_other_epoch(batch)
    }

    /// In the order in which they were first seen.
    pub fn losses(&self) -> &[LostRecords] {
        &self.losses
    }

    // -- events of brokers

    pub(super) fn begin_event(&mut self, now: Moment) {
        self.now = now.at;
        self.step = now.step;
        self.changes.clear();
    }

    #[inline(always)]
    pub(super) fn on_broker_event(&mut self, node: NodeId, event: &BrokerEvent) {
        let NodeRole::Broker(by) = self.role_of(node) else { return };
        let now = self.now;
        let broker = &mut self.brokers[by.index()];
        match event {
            BrokerEvent::Session(event) => {
                broker.apply_session_event(event, now);
                self.topology_version += 1;
            }
            BrokerEvent::LogsLoaded { clean_shutdown, replicas } => {
                broker.was_shutdown_clean = *clean_shutdown;
                self.logs_loaded(by, *clean_shutdown, replicas);
            }
            BrokerEvent::StartupFailed(why) => {
                broker.startup_failure = Some(why.clone());
                broker.is_alive = false;
                broker.has_met_former_session =
                    broker.incarnation > 1 && self.registered_brokers.contains(&broker.id);
            }
            BrokerEvent::Registered { epoch } => {
                broker.broker_epoch = Some(*epoch);
                broker.registered_at = now;
                self.topology_version += 1;
            }
            BrokerEvent::Serving => {
                broker.is_serving = true;
                broker.catches_up_until = now + broker.catch_up_time;
                broker.startup_failure = None;
                broker.has_met_former_session = false;
                self.changes.push(StateChange::BeganServing(by));
                self.topology_version += 1;
            }
            BrokerEvent::ShuttingDown { .. } => {
                broker.is_stopping = true;
                self.changes.push(StateChange::ShutdownBegan(by));
            }
            BrokerEvent::ControlledShutdownDone { .. } => {
                self.changes.push(StateChange::ShutdownAnswered(by));
            }
            BrokerEvent::TopicUnlisted(topic) => {
                self.changes.push(StateChange::TopicUnlisted(by, topic.clone()));
            }
            BrokerEvent::LogConfigured { partition, config } => {
                let at = self.replica_key(by, partition);
                self.changes.push(StateChange::LogConfigured(at, config.clone()));
            }
            BrokerEvent::HandlersExhausted { .. } => broker.has_no_free_handler = true,
            BrokerEvent::HandlersAvailable => broker.has_no_free_handler = false,
            BrokerEvent::ControllerElected { epoch } => broker.controller_epoch = Some(*epoch),
            BrokerEvent::ControllerResigned { .. } => broker.controller_epoch = None,
            BrokerEvent::ControlRequestSent { to, controller_epoch, api } => {
                let epoch = *controller_epoch;
                let to = *to;
                self.changes.push(StateChange::ControlSent { by, epoch, to, api });
            }
            BrokerEvent::ControlRequestApplied {
                controller,
                controller_epoch,
                broker_epoch,
                api,
            } => {
                let request = ControlRequest {
                    by,
                    from: *controller,
                    epoch: *controller_epoch,
                    previous_epoch: broker.last_controller_epoch,
                    // That of a KRaft controller is of a second registration.
                    broker_epoch: if self.controllers.iter().any(|it| it.id == *controller) {
                        BrokerEpoch::UNKNOWN
                    } else {
                        *broker_epoch
                    },
                    api,
                };
                if request.epoch > broker.last_controller_epoch {
                    broker.last_controller_epoch = request.epoch;
                    broker.last_controller_epoch_at = now;
                }
                self.changes.push(StateChange::ControlApplied(request));
            }
            BrokerEvent::MetadataUpdated(partitions) => {
                self.changes.push(StateChange::MetadataUpdated(by, partitions.clone()));
            }
            // On KRaft, the committed record has already told this.
            BrokerEvent::ReassignmentStarted { .. }
                if self.metadata_owner() == MetadataOwner::KRaft => {}
            BrokerEvent::ReassignmentStarted { partition, target, change } => {
                let at = self.key_or_insert(partition);
                let target = target.clone();
                let change = change.clone();
                self.partitions[at.index()].reassignment_target = Some(target.clone());
                self.changes.push(StateChange::ReassignmentStarted { at, target, change });
            }
            BrokerEvent::GroupsLoaded { partition, groups } => {
                let is_here = |id: &&Arc<str>| {
                    self.offsets_partition(id).is_some_and(|it| it.name == *partition)
                };
                for id in self.groups.ids().filter(is_here).cloned().collect::<Vec<_>>() {
                    self.groups.loaded(id.clone(), groups.iter().find(|group| group.id == id));
                }
                let at = self.replica_key(by, partition);
                self.changes.push(StateChange::GroupsLoaded { at, groups: groups.clone() });
            }
            BrokerEvent::Group(group, event) => {
                // A coordinator that was replaced may not know it yet.
                let state = self.offsets_partition(group).and_then(|it| it.state.as_ref());
                if state.is_some_and(|state| state.leader == self.broker(by).id) {
                    self.groups.apply(group, event);
                }
                let group = group.clone();
                let event = Box::new(event.clone());
                self.changes.push(StateChange::GroupChanged { by, group, event });
            }
            BrokerEvent::JoinAnswered { request } => {
                self.changes.push(StateChange::JoinAnswered { by, request: *request });
            }
            BrokerEvent::Checkpointed { kind, offsets } => {
                let kind = *kind;
                let offsets = offsets.clone();
                self.changes.push(StateChange::CheckpointWritten { by, kind, offsets });
            }
            BrokerEvent::Appended { partition, epoch, base, last, crc, as_leader } => {
                let at = self.replica_key(by, partition);
                let as_leader = *as_leader;
                let crc = self.partition(at.partition).original_crc(*base, *crc);
                let batch = BatchInfo::new(*base, *last, crc, *epoch);
                self.partitions[at.partition.index()].appended(by, batch);
                self.brokers[by.index()].first_append_at.get_or_insert(now);
                // Once another broker leads, what a former leader appends will never be read.
                let confirmed = self.partition(at.partition).confirmed_leader;
                if as_leader && confirmed.is_none_or(|leader| leader == by) {
                    for client in &self.partitions[at.partition.index()].clients {
                        let client = &mut self.clients[usize::from(client.0)];
                        client.appended(at.partition, batch.next_offset(), now);
                    }
                    self.note_orphan(at.partition);
                }
                self.changes.push(StateChange::Appended { at, batch, as_leader });
            }
            BrokerEvent::HighWatermarkUpdated { partition, offset, as_leader } => {
                let at = self.replica_key(by, partition);
                self.high_watermark_moved(at, *offset, *as_leader);
            }
            BrokerEvent::ProduceAcknowledged { partition, base, last, acks, in_sync, .. } => {
                let at = self.replica_key(by, partition);
                let base = *base;
                let last = *last;
                let level = AckLevel::from_acks(*acks, *in_sync);
                let partition = &mut self.partitions[at.partition.index()];
                let (is_in_log, leader, lost) = partition.ack_sent(by, base, last, level);
                self.record_losses(at.partition, leader, lost);
                let is_all = *acks == -1;
                self.changes.push(StateChange::AckSent { at, base, last, is_all, is_in_log });
            }
            BrokerEvent::BecameLeader {
                partition, topic_id, epoch, isr, high_watermark, ..
            } => {
                self.retire_late_replica(by, partition, *topic_id);
                let at = self.replica_key(by, partition);
                let isr_keys = self.broker_keys(isr);

                let partition = &mut self.partitions[at.partition.index()];
                partition.max_high_watermark = partition.max_high_watermark.max(*high_watermark);
                let replica = partition.replica_mut(by);
                replica.isr = Some(isr.clone());
                replica.isr_keys = isr_keys;
                replica.high_watermark = *high_watermark;
                replica.max_high_watermark = replica.max_high_watermark.max(*high_watermark);
                self.role_changed(at, ReplicaRole::Leading, *epoch, *high_watermark);
            }
            BrokerEvent::BecameFollower {
                partition,
                topic_id,
                epoch,
                leader,
                high_watermark,
                ..
            } => {
                self.retire_late_replica(by, partition, *topic_id);
                let at = self.replica_key(by, partition);
                let replica = self.replica_mut(at);
                replica.isr = None;
                replica.isr_keys = Vec::new();
                self.role_changed(at, ReplicaRole::Following(*leader), *epoch, *high_watermark);
            }
            BrokerEvent::ReplicaStopped { partition, deleted: true } => {
                let at = self.replica_key(by, partition);
                self.topology_version += 1;
                if std::mem::take(self.replica_mut(at)).role != ReplicaRole::None {
                    self.changes.push(StateChange::ReplicaDeleted(at));
                }
                self.retired_replicas.retain(|(on, _), key| (*on, *key) != (by, at.partition));
                let leader = &mut self.partitions[at.partition.index()].confirmed_leader;
                leader.take_if(|leader| *leader == by);
            }
            BrokerEvent::Truncated { partition, to, last_epoch_start, .. } => {
                let at = self.replica_key(by, partition);
                let to = *to;
                let was = self.partitions[at.partition.index()].truncated(by, to);
                let last_epoch_start = *last_epoch_start;
                self.changes.push(StateChange::Truncated { at, was, to, last_epoch_start });
            }
            BrokerEvent::LogStartOffsetUpdated { partition, offset } => {
                let at = self.replica_key(by, partition);
                let to = *offset;
                let partition = &mut self.partitions[at.partition.index()];
                let high_watermark = partition.log_start_moved(by, to);
                self.changes.push(StateChange::LogStartMoved { at, high_watermark, to });
            }
            BrokerEvent::IsrUpdateRequested { partition, isr, .. } => {
                let at = self.replica_key(by, partition);
                let isr = self.broker_keys(isr);
                let known = self.replica(at).map(|replica| &replica.isr_keys[..]);
                let is_new = |key: &BrokerKey| !known.unwrap_or_default().contains(key);
                if let Some(joining) = isr.into_iter().find(is_new) {
                    self.changes.push(StateChange::IsrExpansionRequested { at, joining });
                } else {
                    self.changes.push(StateChange::IsrShrinkRequested(at));
                }
            }
            BrokerEvent::LogCleaned { partition, end, rewritten, .. } => {
                let key = self.key_or_insert(partition);
                self.partitions[key.index()].cleaned(*end, rewritten);
            }
            BrokerEvent::TransactionalAppend { partition, base, crc, producer, marker } => {
                let key = self.key_or_insert(partition);
                let batch = (key, *base, *crc);
                let partition = &self.partitions[key.index()];
                let at = ReplicaKey { broker: by, partition: key };
                self.changes.push(StateChange::TransactionalAppend { at, producer: *producer });
                let ended = self.transactions.appended(batch, *producer, *marker, partition);
                self.changes.extend(ended.into_iter().map(StateChange::TransactionEnded));
            }
            BrokerEvent::TransactionStateChanged {
                transactional_id: id,
                producer,
                state,
                partitions,
                timeout_ms,
                coordinator_epoch,
                is_loaded,
            } => {
                let known = ObservedTransactionalId {
                    producer: (!is_loaded).then_some(*producer),
                    coordinator_epoch: *coordinator_epoch,
                    state: *state,
                    changed_at: now,
                    timeout: machine::Duration::from_millis(timeout_ms.unsigned_abs().into()),
                };
                let stored = StoredTransaction {
                    by,
                    id: id.clone(),
                    producer: *producer,
                    state: *state,
                    partitions: partitions.iter().map(|it| self.look_up_or_insert(it)).collect(),
                    timeout: known.timeout,
                    coordinator_epoch: *coordinator_epoch,
                    is_loaded: *is_loaded,
                };
                self.changes.push(StateChange::TransactionStored(Box::new(stored)));
                if let Some(was) = self.transactions.state_changed(id, known)
                    && was != *producer
                {
                    self.changes.push(StateChange::ProducerReplaced {
                        id: id.clone(),
                        was,
                        now: *producer,
                    });
                }
            }
            BrokerEvent::ProducerIdGenerated(id) => {
                self.changes.push(StateChange::ProducerIdGenerated { by, id: *id });
            }
            BrokerEvent::ProducerFenced { transactional_id, epoch, has_timed_out } => {
                let id = transactional_id.clone();
                let epoch = *epoch;
                let has_timed_out = *has_timed_out;
                self.changes.push(StateChange::ProducerFenced { by, id, epoch, has_timed_out });
            }
            BrokerEvent::TransactionalIdExpired { transactional_id } => {
                self.transactions.ids.remove(transactional_id);
            }
            BrokerEvent::SegmentRolled { partition, base } => {
                let at = self.replica_key(by, partition);
                self.replica_mut(at).segments.push(*base);
            }
            BrokerEvent::IsrUpdated { partition, isr, .. } => {
                let at = self.replica_key(by, partition);
                let isr_keys = self.broker_keys(isr);
                let replica = self.replica_mut(at);
                replica.isr = Some(isr.clone());
                replica.isr_keys = isr_keys;
                self.changes.push(StateChange::LeaderIsrChanged(at));
            }
            BrokerEvent::IsrUpdatePending { partition }
            | BrokerEvent::IsrUpdateDone { partition } => {
                let at = self.replica_key(by, partition);
                let pending = matches!(event, BrokerEvent::IsrUpdatePending { .. });
                self.replica_mut(at).isr_update_pending = pending;
            }
            _ => {}
        }
    }

    #[inline(always)]
    fn replica_key(&mut self, broker: BrokerKey, partition: &TopicPartition) -> ReplicaKey {
        let mut partition = self.key_or_insert(partition);
        if !self.retired_replicas.is_empty() {
            partition = *self.retired_replicas.get(&(broker, partition)).unwrap_or(&partition);
        }
        ReplicaKey { broker, partition }
    }

    fn replica_mut(&mut self, at: ReplicaKey) -> &mut ObservedReplica {
        self.partitions[at.partition.index()].replica_mut(at.broker)
    }

    /// Whether consumers may get records of a former topic with this name. A KRaft broker leads
    /// until it learns of the deletion.
    fn may_serve_deleted_topic(&self, key: PartitionKey) -> bool {
        let known = self.partition(key);
        let mut retired = self.retired_replicas.iter();
        known.deletions > 0
            && (known.state.is_none()
                || retired.any(|(&(broker, of), &partition)| {
                    let replica = self.replica(ReplicaKey { broker, partition });
                    of == key && replica.is_some_and(|it| it.role == ReplicaRole::Leading)
                }))
    }

    fn high_watermark_moved(&mut self, at: ReplicaKey, to: Offset, as_leader: bool) {
        if as_leader && !self.retired_replicas.is_empty() {
            // Clients know a retired partition only by its name.
            let named = self.key_or_insert(&self.partition(at.partition).name.clone());
            let highest = &mut self.partitions[named.index()].max_high_watermark;
            *highest = to.max(*highest);
        }
        let partition = &mut self.partitions[at.partition.index()];
        let replica = partition.replica_mut(at.broker);
        let was = std::mem::replace(&mut replica.high_watermark, to);
        replica.max_high_watermark = replica.max_high_watermark.max(to);
        self.changes.push(StateChange::HighWatermarkMoved { at, was, to, as_leader });
        if as_leader {
            partition.max_high_watermark = partition.max_high_watermark.max(to);
            if partition.confirmed_leader == Some(at.broker) {
                let lost = partition.advance_committed(at.broker, to);
                self.record_losses(at.partition, at.broker, lost);
            }
        }
        let partition = &mut self.partitions[at.partition.index()];
        // A truncation lowers it, and may be the first of several.
        if to > was
            && let Some(from) = partition.new_divergence(at.broker, to)
        {
            self.changes.push(StateChange::Diverged { at, from });
        }
    }

    fn role_changed(
        &mut self,
        at: ReplicaKey,
        role: ReplicaRole,
        epoch: LeaderEpoch,
        high_watermark: Offset,
    ) {
        let topic_exists = self.partition(at.partition).state.is_some();
        let replica = self.replica_mut(at);
        let previous_epoch = replica.epoch;
        replica.role = role;
        replica.epoch = previous_epoch.max(epoch);
        replica.isr_update_pending = false;
        let is_leader = role == ReplicaRole::Leading;
        let change = RoleChange { is_leader, epoch, previous_epoch, high_watermark, topic_exists };
        self.changes.push(StateChange::RoleChanged(at, change));
        self.update_confirmed_leader(at.partition);
    }

    /// A restarted broker has loaded its logs: the known state of its replicas is confirmed or was
    /// lost.
    fn logs_loaded(&mut self, by: BrokerKey, clean_shutdown: bool, recovered: &[RecoveredLog]) {
        self.topology_version += 1;
        let broker = &mut self.brokers[by.index()];
        let disk_damage = match std::mem::take(&mut broker.disk_damage) {
            DiskDamage::PowerLoss if broker.was_disk_corrupted => DiskDamage::Corrupted,
            damage => damage,
        };
        if disk_damage != DiskDamage::Undamaged {
            recovered.iter().for_each(|log| self.match_topic_id(by, log));
        }
        let recovered: SortedMap<PartitionKey, &RecoveredLog> = recovered
            .iter()
            .map(|one| (self.replica_key(by, &one.partition).partition, one))
            .collect();
        self.retired_replicas.retain(|(on, _), key| *on != by || recovered.contains_key(key));
        for (number, partition) in (0..).zip(&mut self.partitions) {
            let key = PartitionKey(number);
            if let Some(log) = recovered.get(&key) {
                let at = ReplicaKey { broker: by, partition: key };
                let opened = partition.replica_opened(by, disk_damage, clean_shutdown, log);
                self.changes.push(StateChange::ReplicaOpened(at, Box::new(opened)));
            } else if partition.replica(by).is_some() {
                partition.mark_lost_from(by, disk_damage, Offset::ZERO);
            }
        }
    }

    /// Called when roles or the state in ZooKeeper have changed. Finds the leader that both agree
    /// on; it must have all committed records.
    fn update_confirmed_leader(&mut self, key: PartitionKey) {
        self.topology_version += 1;
        let partition = self.partition(key);
        let leader = partition.state.as_ref().and_then(|state| {
            let leader = self.broker_by_id(state.leader)?;
            let replica = partition.replica(leader)?;
            let leads = replica.role == ReplicaRole::Leading && replica.epoch == state.leader_epoch;
            leads.then_some((leader, replica.high_watermark))
        });
        let partition = &mut self.partitions[key.index()];
        let before = std::mem::replace(&mut partition.confirmed_leader, leader.map(|(one, _)| one));
        if let Some((leader, high_watermark)) = leader
            && before != Some(leader)
        {
            let committed_before = partition.committed.end();
            let lost = partition.leader_confirmed(leader);
            let committed = partition.committed.end();
            let log_end = partition.replicas[leader.index()].log.end();
            if committed < committed_before {
                self.readers.iter_mut().for_each(|reader| reader.truncated(key, committed));
            }
            let now = self.moment();
            for client in &self.partitions[key.index()].clients {
                self.clients[usize::from(client.0)].truncated(key, log_end, now);
            }
            self.record_losses(key, leader, lost);
            let lost = self.partitions[key.index()].advance_committed(leader, high_watermark);
            self.record_losses(key, leader, lost);
        }
    }

    fn record_losses(&mut self, key: PartitionKey, leader: BrokerKey, lost: Vec<LostBatch>) {
        if lost.is_empty() {
            return;
        }
        // A sync protects against a power loss, not against a new disk.
        let is_flushed = self.flushes_every_batch(&self.partition(key).name.topic)
            && !self.partition(key).loss_events.iter().any(|it| it.is_disk_replaced);
        let leader = self.broker(leader).id;
        let has_duplicate_id = self.brokers.iter().filter(|one| one.id == leader).count() > 1;
        let external = self.may_have_lost_metadata || has_duplicate_id;
        let topic = &self.partitions[key.index()].name.topic;
        let partition = self.partition(key).name.partition;
        for LostBatch { batch, is_committed, cause } in lost {
            for client in &mut self.clients {
                client.batch_lost(key, batch.base_offset, batch.crc);
            }
            let is_lost_data =
                matches!(cause, Some(LossCause::LostDiskData | LossCause::LastReplica));
            let cause = if is_lost_data && is_flushed { None } else { cause };
            let cause = cause.or(external.then_some(LossCause::ExternalDamage));
            let records = u64::from(batch.count);
            let same = (partition, cause, is_committed, leader);
            let continues = |loss: &&mut LostRecords| {
                same == (loss.partition, loss.cause, loss.is_committed, loss.leader)
                    && loss.topic == *topic
            };
            if let Some(loss) = self.losses.last_mut().filter(continues) {
                loss.first_offset = loss.first_offset.min(batch.base_offset);
                loss.last_offset = loss.last_offset.max(batch.last_offset());
                loss.records += records;
            } else {
                self.losses.push(LostRecords {
                    topic: topic.clone(),
                    partition,
                    first_offset: batch.base_offset,
                    last_offset: batch.last_offset(),
                    records,
                    is_committed,
                    cause,
                    detected_at: self.now,
                    leader,
                });
            }
            let index = self.losses.len() - 1;
            match self.changes.last_mut() {
                Some(StateChange::RecordsLost { index: last, records: sum }) if *last == index => {
                    *sum += records;
                }
                _ => self.changes.push(StateChange::RecordsLost { index, records }),
            }
        }
    }

    // -- events of clients

    pub(super) fn client_started(&mut self, node: NodeId) {
        let NodeRole::Client(client) = self.role_of(node) else { return };
        // A leader that was replaced and does not know it may still answer.
        let lowest = |partition: &ObservedPartition| {
            let leaders = partition.replicas.iter().filter(|one| one.role == ReplicaRole::Leading);
            match (leaders.clone().count(), partition.leader_replica()) {
                // It must not answer with less than its predecessors have committed (KIP-207).
                (1, Some(leader)) => leader.high_watermark.max(partition.committed.end()),
                _ => leaders.map(|leader| leader.high_watermark).min().unwrap_or_default(),
            }
        };
        let index = usize::from(client.0);
        self.clients[index].started_at = self.now;
        let ObservedKafkaClient { reader, topic, .. } = &self.clients[index];
        let topic = reader.map(|reader| &*self.readers[reader].topic).or(topic.as_deref());
        let partitions = (0..).map(PartitionKey).zip(&self.partitions);
        let readable = partitions.filter(|(_, one)| topic.is_none_or(|it| *it == *one.name.topic));
        self.clients[index].committed_at_start =
            readable.map(|(key, partition)| (key, lowest(partition))).collect();
        let mut assigned = Vec::new();
        if let Some(reader) = self.clients[index].reader {
            let keys = self.partitions_of(&self.readers[reader]);
            let reader = &mut self.readers[reader];
            if !std::mem::replace(&mut reader.has_started, true) {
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
        self.clients[index].process_started(&assigned, now);
    }

    /// A client is about to exit with an error. That is no loss if it was fenced by its successor.
    pub fn client_crashes(&mut self, node: NodeId, now: Instant) {
        let NodeRole::Client(key) = self.role_of(node) else { return };
        let ObservedKafkaClient { topic, transactional_id: id, .. } = self.client(key);
        let mut others = self.clients.iter().filter(|it| it.node != node && it.waits.is_running());
        let has_successor = id.is_some() && others.any(|other| other.transactional_id == *id);
        if topic.is_some() && !has_successor {
            self.clients[usize::from(key.0)].crashes(now);
        }
    }

    /// Records have arrived. For each group that has lost the member with this partition, the first
    /// member that is at work waits for them.
    fn note_orphan(&mut self, key: PartitionKey) {
        for (index, reader) in self.readers.iter().enumerate() {
            let is_member = |it: &ObservedKafkaClient| it.reader == Some(index);
            if reader.is_group
                && reader.has_begun(key)
                && !self.clients.iter().any(|it| is_member(it) && it.reads(key))
                && let Some(member) =
                    self.clients.iter_mut().find(|it| is_member(it) && it.is_at_work())
            {
                member.orphan_grew(key, self.now);
            }
        }
    }

    /// The members of the group of a client, including itself. None if it has no group.
    fn members_with(&mut self, client: usize) -> impl Iterator<Item = &mut ObservedKafkaClient> {
        let ObservedKafkaClient { reader, group, .. } = &self.clients[client];
        let reader = *reader;
        let clients = if group.is_some() { &mut self.clients[..] } else { &mut [] };
        clients.iter_mut().filter(move |it| it.reader == reader)
    }

    /// The key of a partition that a client writes or reads.
    fn key_in_use(&mut self, client: ClientKey, partition: &TopicPartition) -> PartitionKey {
        let key = self.key_or_insert(partition);
        self.partitions[key.index()].clients.insert(client);
        key
    }

    pub(super) fn on_client_event(&mut self, node: NodeId, event: &KafkaClientEvent) {
        let NodeRole::Client(client) = self.role_of(node) else { return };
        let now = self.moment();
        let index = usize::from(client.0);
        match event {
            KafkaClientEvent::Offered { partition, batch, records } => {
                let partition = self.key_in_use(client, partition);
                self.clients[index].offered(partition, *batch, *records, now);
            }
            KafkaClientEvent::SendBlocked => self.clients[index].send_blocked(now.at),
            KafkaClientEvent::Produced { partition, batch, crc, .. } => {
                let partition = self.key_or_insert(partition);
                self.clients[index].batch_closed(partition, *batch, *crc, now.at);
            }
            KafkaClientEvent::Sent { partition, batch, to } => {
                let partition = self.key_or_insert(partition);
                let receiver = self.broker_by_id(*to);
                let batches = receiver.map(|broker| {
                    self.partition(partition).replica(broker).map_or(0, |one| one.log.len())
                });
                if let Some(pending) = self.clients[index].pending_batch(partition, *batch) {
                    pending.attempts += 1;
                    pending.first_sent_at.get_or_insert(now.at);
                    pending.last_sent = Some((now.at, *to));
                    pending.receiver_batches_before = batches.unwrap_or(usize::MAX);
                }
            }
            KafkaClientEvent::Retrying { partition, batch, reason } => {
                let partition = self.key_or_insert(partition);
                self.attempt_failed(client, partition, *batch, *reason);
                self.clients[index].last_error = Some(*reason);
                if let Some(pending) = self.clients[index].pending_batch(partition, *batch) {
                    pending.last_sent = None;
                }
            }
            KafkaClientEvent::DeliveryFailed { partition, batch, reason } => {
                let partition = self.key_or_insert(partition);
                self.attempt_failed(client, partition, *batch, *reason);
                self.clients[index].last_error = Some(*reason);
                self.clients[index].batch_failed(partition, *batch, *reason, now);
            }
            KafkaClientEvent::Acknowledged {
                partition,
                batch,
                base,
                crc,
                acks,
                idempotent,
                records,
            } => {
                let number = *batch;
                let base = *base;
                let partition = self.key_or_insert(partition);
                self.transactions.batch_acked(client, (partition, base, *crc), number, *records);
                let copies = self.copies_of_retried_batch(client, partition, number);
                let is_lost = self.partition(partition).was_lost(base, *crc);
                let previous = self.clients[index].last_acked(partition);
                let client_state = &mut self.clients[index];
                let ack = BatchAck { number, base, crc: *crc };
                let overtaken_by = client_state.batch_acked(partition, ack, copies, is_lost, now);
                if self.partition(partition).deletions > 0 {
                    self.stop_failing_at_removed(index);
                }
                if *acks != 0 {
                    let ack = ReceivedAck {
                        batch: ClientBatch { client, partition, number, base },
                        crc: *crc,
                        is_idempotent: *idempotent,
                        copies,
                        previous,
                        overtaken_by,
                    };
                    if self.real_logs.is_some() {
                        self.real_ack_received(ack, *acks);
                    } else {
                        self.changes.push(StateChange::AckReceived(ack));
                    }
                }
            }
            KafkaClientEvent::Consumed { partition, base, last, crc, records, next } => {
                let partition = self.key_in_use(client, partition);
                let base = *base;
                let last = *last;
                let crc = self.partition(partition).original_crc(base, *crc);
                // A response can be on its way while its topic is deleted and created again.
                let former = self.partition(partition).committed_before_deletion.containing(base);
                let is_of_former_topic = former.is_some_and(|batch| batch.crc == crc);
                let differs_at = if is_of_former_topic || self.may_serve_deleted_topic(partition) {
                    None
                } else {
                    self.partitions[partition.index()].record_consumed(base, last, crc)
                };
                let next = *next;
                let first = Offset(next.0 - i64::from(*records));
                self.groups.consumed(client, partition, first, next);
                let position = self.clients[index].consumed(partition, first, next, now);
                self.members_with(index).for_each(|member| member.orphan_adopted(partition, now));
                if let Some(reader) = self.clients[index].reader {
                    let reader = &mut self.readers[reader];
                    reader.consumed(partition, base..next);
                    let from = position.unwrap_or(base);
                    if from < first && first <= self.partitions[partition.index()].cleaned_before {
                        reader.passed_compacted(partition, from..first);
                    }
                }
                let skipped = position
                    .and_then(|position| self.partition(partition).first_committed(position, base));
                let batch =
                    ConsumedBatch { client, partition, base, last, position, skipped, differs_at };
                self.changes.push(StateChange::Consumed(batch));
                if *records == 0 || self.clients[index].reads_committed {
                    let batch = (partition, base, crc);
                    let is_dropped = *records == 0;
                    self.changes.push(StateChange::Filtered { client, batch, is_dropped });
                }
            }
            KafkaClientEvent::PositionSet { partition, offset, reset } => {
                let partition = self.key_in_use(client, partition);
                if *reset && let Some(offset) = self.clients[index].position(partition) {
                    self.changes.push(StateChange::PositionRejected { client, partition, offset });
                }
                self.clients[index].set_position(partition, *offset, now);
                // A backlog waits for a slow application from now on.
                if self.clients[index].processing_time > machine::Duration::ZERO {
                    let end = self.partition(partition).committed.end();
                    self.clients[index].appended(partition, end, now.at);
                }
                self.groups.position_set(client, partition, *offset);
                if let Some(reader) = self.clients[index].reader {
                    self.readers[reader].position_set(partition, *offset, now.at);
                }
                let offset = *offset;
                self.changes.push(StateChange::PositionSet { client, partition, offset });
            }
            KafkaClientEvent::PartitionsAssigned { group, generation, partitions } => {
                let partitions: Vec<_> =
                    partitions.iter().map(|partition| self.key_or_insert(partition)).collect();
                self.clients[index].assigned(&partitions, *generation, now);
                for member in self.members_with(index) {
                    member.assigned_to_other(&partitions, *generation, now);
                }
                self.groups.joined(client, group);
                let group = group.clone();
                let generation = *generation;
                self.changes.push(StateChange::Assigned { client, group, generation, partitions });
            }
            KafkaClientEvent::PartitionsRevoked { partitions, .. } => {
                let partitions: Vec<_> =
                    partitions.iter().map(|partition| self.key_or_insert(partition)).collect();
                self.clients[index].revoked(&partitions, now);
                self.changes.push(StateChange::Revoked { client, partitions });
            }
            KafkaClientEvent::ConsumerFailed { .. } => self.clients[index].waits.was_refused(),
            KafkaClientEvent::PollTimerExpired { .. } => {
                self.clients[index].poll_timer_expired(now.at)
            }
            KafkaClientEvent::ReadReplicaChosen { partition, replica } => {
                let partition = self.key_or_insert(partition);
                self.clients[index].read_replica_chosen(partition, *replica, now.at);
            }
            KafkaClientEvent::FetchesDeferred { partitions, busy_for } => {
                self.clients[index].busy_until = now.at + *busy_for;
                for partition in partitions.iter() {
                    let partition = self.key_or_insert(partition);
                    self.clients[index].fetch_deferred(partition, *busy_for, now);
                    self.members_with(index)
                        .for_each(|member| member.orphan_adopted(partition, now));
                }
            }
            KafkaClientEvent::LeaveGroupSent => self.clients[index].left_at = Some(now.at),
            KafkaClientEvent::GroupRequestRejected { is_commit, code, .. } => {
                self.clients[index].last_error = Some(RequestFailure::Error(*code));
                if *is_commit {
                    self.groups.commit_rejected(client);
                }
            }
            KafkaClientEvent::Processed { source, offset, to, number } => {
                let input = (self.key_or_insert(source), *offset, to.topic.clone());
                let output = (self.key_or_insert(to), *number);
                self.transactions.record_processed(client, output, input);
            }
            KafkaClientEvent::TransactionsInitialized { transactional_id, producer } => {
                self.transactions.begin(client, transactional_id.clone(), *producer);
            }
            KafkaClientEvent::TransactionEnding { result } => {
                self.clients[index].call_began(now.at);
                self.transactions.ending(client, *result);
            }
            KafkaClientEvent::TransactionEnded { result, next } => {
                self.clients[index].transaction_ended(*result, now);
                self.changes.extend(
                    self.transactions.ended(client, *next).map(StateChange::TransactionEnded),
                );
            }
            KafkaClientEvent::TransactionsFailed { producer, code, ending } => {
                let producer = *producer;
                let code = *code;
                let ending = *ending;
                self.changes.push(StateChange::ProducerFailed { client, producer, code, ending });
            }
            KafkaClientEvent::CorruptBatch { partition, base } => {
                let partition = self.key_or_insert(partition);
                let base = *base;
                self.changes.push(StateChange::CorruptBatch { client, partition, base });
            }
            KafkaClientEvent::AdminCommandStarted { command, .. } => {
                if matches!(**command, Command::ElectLeaders { unclean: true, .. }) {
                    self.unclean_requests.push((client, command.clone()));
                }
                self.clients[index].call_began(now.at);
                self.clients[index].has_abandoned_request = false;
                self.changes.push(StateChange::CommandStarted(client, command.clone()));
            }
            KafkaClientEvent::AdminRequestAbandoned => {
                self.clients[index].has_abandoned_request = true;
            }
            KafkaClientEvent::AdminCommandFinished { id, result } => {
                // A tool that takes longer may have repeated its request. A copy can still arrive.
                let is_single_attempt = !self.clients[index].has_abandoned_request
                    && now.at <= self.clients[index].started_at + guarantees::SINGLE_ATTEMPT_TIME;
                self.clients[index].call_ended(now);
                self.clients[index].admin_results.insert(id.clone(), result.clone());
                if result.exit_code == 0 {
                    self.unclean_requests.retain(|(by, _)| *by != client || !is_single_attempt);
                    self.changes.push(StateChange::CommandSucceeded(client));
                }
            }
            KafkaClientEvent::FetchFailed { partition, reason } => {
                let partition = self.key_or_insert(partition);
                self.clients[index].fetch_failed(partition, now.at);
                if *reason == RequestFailure::TimedOut {
                    self.changes.push(StateChange::FetchTimedOut(client));
                }
            }
            KafkaClientEvent::FetchedNothing { partition } => {
                let partition = self.key_or_insert(partition);
                self.clients[index].fetched_nothing(partition, now);
                self.members_with(index).for_each(|member| member.orphan_adopted(partition, now));
            }
            KafkaClientEvent::MetadataReceived { brokers, count, leaders, .. } => {
                self.clients[index].known_brokers = Some(brokers.clone());
                let ObservedKafkaClient { group, topic, .. } = &self.clients[index];
                if group.is_some()
                    && leaders.iter().any(|(name, _)| Some(&name.topic) == topic.as_ref())
                {
                    self.changes.push(StateChange::PartitionsFound { client, count: *count });
                }
            }
            KafkaClientEvent::HeartbeatAccepted { .. } => {
                self.changes.push(StateChange::HeartbeatAnswered(client));
            }
            KafkaClientEvent::ConnectionAttemptBegan { .. }
            | KafkaClientEvent::ConnectionAttemptEnded { .. }
            | KafkaClientEvent::MetadataAwaitsConnection { .. }
            | KafkaClientEvent::SendBufferFilled { .. }
            | KafkaClientEvent::JoinGroupSent { .. }
            | KafkaClientEvent::EndTxnSent { .. }
            | KafkaClientEvent::EndTxnAbandoned { .. }
            | KafkaClientEvent::JoinGroupEnded
            | KafkaClientEvent::LeaderHintFollowed { .. }
            | KafkaClientEvent::CommitSent(_)
            | KafkaClientEvent::CommitAcknowledged
            | KafkaClientEvent::OffsetFetched { .. }
            | KafkaClientEvent::ReadBack(_) => {}
        }
    }

    /// A topic that was created again may have fewer partitions. A producer that succeeds in it
    /// will never do so in the others.
    fn stop_failing_at_removed(&mut self, client: usize) {
        let failing: Vec<_> = self.clients[client].failing_partitions().collect();
        let now = self.moment();
        for key in failing.into_iter().filter(|key| self.partitions[key.index()].state.is_none()) {
            self.clients[client].stop_failing(key, now);
        }
    }

    /// How often the log of the receiver contains an acknowledged batch that was sent repeatedly.
    fn copies_of_retried_batch(
        &mut self,
        client: ClientKey,
        partition: PartitionKey,
        number: u64,
    ) -> u64 {
        let pending = self.clients[usize::from(client.0)].pending_batch(partition, number);
        let Some(pending) = pending.copied().filter(|batch| batch.attempts > 1) else { return 1 };
        let receiver = pending.last_sent.and_then(|(_, to)| self.broker_by_id(to));
        let replica = receiver.and_then(|broker| self.partition(partition).replica(broker));
        let copies = replica.map_or(1, |replica| {
            let batches = replica.log.from_index(0).iter().rev().take(RETRY_SEARCH_MAX);
            batches.filter(|batch| [pending.crc, pending.first_crc].contains(&batch.crc)).count()
                as u64
        });
        copies.max(1)
    }

    /// An attempt to send a batch has failed, perhaps with an error from a broker.
    fn attempt_failed(
        &mut self,
        client: ClientKey,
        partition: PartitionKey,
        number: u64,
        reason: RequestFailure,
    ) {
        let pending = self.clients[usize::from(client.0)].pending_batch(partition, number);
        let (Some(pending), RequestFailure::Error(error)) = (pending.copied(), reason) else {
            return;
        };
        let Some(broker) = pending.last_sent.and_then(|(_, to)| self.broker_by_id(to)) else {
            return;
        };
        let by = ReplicaKey { broker, partition };
        self.changes.push(StateChange::BatchRefused {
            client,
            by,
            number,
            batch: pending.into(),
            error,
        });
    }
}
