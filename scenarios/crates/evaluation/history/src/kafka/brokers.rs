//! The state of one broker, derived from its events.

use broker::event::BrokerEvent;
use kafka_wire::id::{BrokerEpoch, BrokerId, ControllerEpoch, Offset, TopicPartition};
use machine::{Instant, SortedMap, SortedSet};
use world::NodeId;
use zookeeper::event::ClientCnxnEvent;
use zookeeper::id::SessionId;

use super::log_dirs::ReplicaLocation;
use super::state_change::DiskDamage;
use super::{BrokerKey, ControlRequest, KafkaState, MetadataOwner, StateChange};

#[derive(Clone, Debug)]
pub struct ObservedBroker {
    pub node: NodeId,
    pub name: String,
    pub id: BrokerId,
    /// Whether the broker has had another id before.
    pub has_new_id: bool,
    pub incarnation: u64,
    /// Whether the process is running and has not failed during startup.
    pub is_alive: bool,
    pub is_serving: bool,
    /// The current process's `catch-up-time`, and when that period ends.
    pub catch_up_time: machine::Duration,
    pub catches_up_until: Instant,
    /// Whether all request handlers are blocked.
    pub has_no_free_handler: bool,
    pub is_stopping: bool,
    /// The reason for the last startup failure, until the broker starts successfully.
    pub startup_failure: Option<String>,
    /// The epoch of the broker's registration, according to the broker itself.
    pub broker_epoch: Option<BrokerEpoch>,
    pub registered_at: Instant,
    /// The controller epoch, if this broker believes that it is the controller.
    pub controller_epoch: Option<ControllerEpoch>,
    /// The highest controller epoch that the broker has accepted in this incarnation, and when it
    /// first did so.
    pub last_controller_epoch: ControllerEpoch,
    pub last_controller_epoch_at: Instant,
    /// When the broker connected to ZooKeeper, or `None` while it is disconnected.
    pub zk_connected_at: Option<Instant>,
    /// The broker's current or most recent ZooKeeper session.
    pub zk_session: SessionId,
    /// The negotiated timeout of that session.
    pub zk_session_timeout_ms: u64,
    /// When the broker first appended a record.
    pub first_append_at: Option<Instant>,
    /// The offset of the last metadata record that the broker applied, according to its last
    /// heartbeat.
    pub metadata_offset: Offset,
    /// Whether the broker detected a clean shutdown when it last loaded its logs.
    pub was_shutdown_clean: bool,
    /// The first entry of `log.dirs`.
    pub log_dir: String,
    /// Empty unless this is a real broker with several disks.
    pub(super) locations: SortedMap<TopicPartition, ReplicaLocation>,
    /// Those of its several log directories that the current process has stopped using.
    pub offline_log_dirs: SortedSet<String>,
    /// The highest `metadata.version` that the broker's release supports. Set once a scenario step
    /// changes the release.
    pub metadata_version_max: Option<i16>,
    /// The damage to all the broker's disks since it last loaded its logs.
    pub disk_damage: DiskDamage,
    /// Whether the broker's current disk has corrupted data, which any later recovery may discover.
    pub was_disk_corrupted: bool,
    /// Whether the broker loaded corrupted logs after a clean shutdown, without checking them.
    pub has_unchecked_corruption: bool,
}

impl ObservedBroker {
    /// A KRaft broker takes its previous process's roles while its registration is being rejected.
    /// It accepts no connections until it has joined the cluster.
    pub fn has_joined(&self) -> bool {
        self.broker_epoch.is_some() || self.is_serving
    }

    /// The directory that holds the broker's replica of a partition.
    pub fn log_dir_of(&self, partition: &TopicPartition) -> &str {
        self.locations.get(partition).map_or(&self.log_dir, |location| &location.directory).as_str()
    }

    /// The damage to a replica's disk since the broker last loaded that replica.
    pub fn damage_to(&self, partition: &TopicPartition) -> DiskDamage {
        let own = self.locations.get(partition).map(|location| location.damage);
        self.disk_damage.max(own.unwrap_or_default())
    }

    pub(super) fn new(node: NodeId, name: &str, id: BrokerId) -> Self {
        Self {
            node,
            name: name.to_owned(),
            id,
            has_new_id: false,
            incarnation: 0,
            is_alive: false,
            is_serving: false,
            catch_up_time: machine::Duration::ZERO,
            catches_up_until: Instant::ZERO,
            has_no_free_handler: false,
            is_stopping: false,
            startup_failure: None,
            broker_epoch: None,
            registered_at: Instant::ZERO,
            controller_epoch: None,
            last_controller_epoch: ControllerEpoch::default(),
            last_controller_epoch_at: Instant::ZERO,
            zk_connected_at: None,
            zk_session: SessionId::NONE,
            zk_session_timeout_ms: 0,
            first_append_at: None,
            metadata_offset: Offset::UNKNOWN,
            was_shutdown_clean: false,
            log_dir: String::new(),
            locations: SortedMap::new(),
            offline_log_dirs: SortedSet::new(),
            metadata_version_max: None,
            disk_damage: DiskDamage::Undamaged,
            was_disk_corrupted: false,
            has_unchecked_corruption: false,
        }
    }

    pub(super) fn process_started(&mut self) {
        self.incarnation += 1;
        self.is_alive = true;
    }

    pub(super) fn process_exited(&mut self) {
        self.is_alive = false;
        self.is_serving = false;
        self.has_no_free_handler = false;
        self.is_stopping = false;
        self.offline_log_dirs.clear();
        self.broker_epoch = None;
        self.controller_epoch = None;
        self.last_controller_epoch = ControllerEpoch::default();
        self.zk_connected_at = None;
    }

    pub(super) fn disk_damaged(&mut self, how: DiskDamage) {
        self.disk_damage = self.disk_damage.max(how);
        // Corruption outlasts a power loss, but not a wipe.
        if how >= DiskDamage::Corrupted {
            self.was_disk_corrupted = how == DiskDamage::Corrupted;
        }
    }

    pub(super) fn apply_session_event(&mut self, event: &ClientCnxnEvent, now: Instant) {
        match event {
            ClientCnxnEvent::Connected { session, timeout_ms, .. } => {
                self.zk_session_timeout_ms = *timeout_ms;
                self.zk_connected_at = Some(now);
                self.zk_session = *session;
            }
            ClientCnxnEvent::Disconnected(_) => self.zk_connected_at = None,
            ClientCnxnEvent::SessionExpired { .. } => {
                self.zk_connected_at = None;
                self.broker_epoch = None;
            }
            _ => {}
        }
    }
}

impl KafkaState {
    /// Applies broker lifecycle events: startup, registration, load and shutdown.
    pub(super) fn on_lifecycle_event(&mut self, by: BrokerKey, event: &BrokerEvent) {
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
                self.changes.push(StateChange::BeganServing(by));
                self.topology_version += 1;
            }
            BrokerEvent::ShuttingDown { .. } => {
                broker.is_stopping = true;
                self.changes.push(StateChange::ShutdownBegan(by));
                // In ZooKeeper mode, no controller is left to record that the partitions are
                // offline.
                if self.brokers.iter().all(|broker| broker.is_stopping) {
                    self.note_redundancy(report::impact::Redundancy::Offline, None);
                }
            }
            BrokerEvent::ControlledShutdownDone { .. } => {
                self.changes.push(StateChange::ShutdownAnswered(by));
            }
            BrokerEvent::HandlersExhausted { .. } => broker.has_no_free_handler = true,
            BrokerEvent::HandlersAvailable => broker.has_no_free_handler = false,
            _ => unreachable!("not a lifecycle event"),
        }
    }

    /// Applies events in which a broker acts as the controller or receives a controller request.
    pub(super) fn on_control_event(&mut self, by: BrokerKey, event: &BrokerEvent) {
        let now = self.now;
        let broker = &mut self.brokers[by.index()];
        match event {
            BrokerEvent::TopicUnlisted(topic) => {
                self.changes.push(StateChange::TopicUnlisted(by, topic.clone()));
            }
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
                // The broker epoch sent by a KRaft controller belongs to a separate
                // registration.
                let is_from_kraft = self.controllers.iter().any(|kraft| kraft.id == *controller);
                let request = ControlRequest {
                    by,
                    from: *controller,
                    epoch: *controller_epoch,
                    previous_epoch: broker.last_controller_epoch,
                    broker_epoch: if is_from_kraft { BrokerEpoch::UNKNOWN } else { *broker_epoch },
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
            // In KRaft mode, the committed metadata record already reported this.
            BrokerEvent::ReassignmentStarted { .. }
                if self.metadata_owner() == MetadataOwner::KRaft => {}
            BrokerEvent::ReassignmentStarted { partition, target, change } => {
                let at = self.key_or_insert(partition);
                let target = target.clone();
                let change = change.clone();
                self.partitions[at.index()].reassignment_target = Some(target.clone());
                self.changes.push(StateChange::ReassignmentStarted { at, target, change });
            }
            _ => unreachable!("not a control plane event"),
        }
    }
}
