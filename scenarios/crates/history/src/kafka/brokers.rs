//! The state of one broker, derived from its events.

use kafka_wire::id::{BrokerEpoch, BrokerId, ControllerEpoch, Offset};
use machine::Instant;
use world::NodeId;
use zookeeper::event::ClientCnxnEvent;
use zookeeper::id::SessionId;

use super::state_change::DiskDamage;

#[derive(Clone, Debug)]
pub struct ObservedBroker {
    pub node: NodeId,
    pub name: String,
    pub id: BrokerId,
    pub incarnation: u64,
    /// Whether the process is running and has not refused to start.
    pub is_alive: bool,
    pub is_serving: bool,
    /// `catch-up-time` of its present process, and the end of that.
    pub catch_up_time: machine::Duration,
    pub catches_up_until: Instant,
    /// Whether all request handlers are blocked.
    pub has_no_free_handler: bool,
    pub is_stopping: bool,
    /// Why it did not start, until it does.
    pub startup_failure: Option<String>,
    /// Whether its last process has refused to start while the session of an earlier one was alive.
    pub has_met_former_session: bool,
    /// The timeout that ZooKeeper has granted to its last session.
    pub granted_session_timeout_ms: Option<u64>,
    /// The broker epoch of its registration, according to the broker.
    pub broker_epoch: Option<BrokerEpoch>,
    pub registered_at: Instant,
    /// Its controller epoch, if it believes that it is the controller.
    pub controller_epoch: Option<ControllerEpoch>,
    /// The highest controller epoch it has accepted in this incarnation, and since when.
    pub last_controller_epoch: ControllerEpoch,
    pub last_controller_epoch_at: Instant,
    /// `None` while it has no connection to ZooKeeper.
    pub zk_connected_at: Option<Instant>,
    /// Its current or last session.
    pub zk_session: SessionId,
    /// When it first stored a record.
    pub first_append_at: Option<Instant>,
    /// The last metadata record that it has applied, according to its last heartbeat.
    pub metadata_offset: Offset,
    /// According to the broker, when it last loaded its logs.
    pub was_shutdown_clean: bool,
    /// `log.dirs`
    pub log_dir: String,
    /// The highest `metadata.version` of its release, once a step has changed it.
    pub metadata_version_max: Option<i16>,
    /// What happened to its disk since it last loaded its logs.
    pub disk_damage: DiskDamage,
    /// Whether its present disk has corrupted data, which any later recovery may find.
    pub was_disk_corrupted: bool,
}

impl ObservedBroker {
    pub(super) fn new(node: NodeId, name: &str, id: BrokerId) -> Self {
        Self {
            node,
            name: name.to_owned(),
            id,
            incarnation: 0,
            is_alive: false,
            is_serving: false,
            catch_up_time: machine::Duration::ZERO,
            catches_up_until: Instant::ZERO,
            has_no_free_handler: false,
            is_stopping: false,
            startup_failure: None,
            has_met_former_session: false,
            granted_session_timeout_ms: None,
            broker_epoch: None,
            registered_at: Instant::ZERO,
            controller_epoch: None,
            last_controller_epoch: ControllerEpoch::default(),
            last_controller_epoch_at: Instant::ZERO,
            zk_connected_at: None,
            zk_session: SessionId::NONE,
            first_append_at: None,
            metadata_offset: Offset::UNKNOWN,
            was_shutdown_clean: false,
            log_dir: String::new(),
            metadata_version_max: None,
            disk_damage: DiskDamage::Undamaged,
            was_disk_corrupted: false,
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
        self.broker_epoch = None;
        self.controller_epoch = None;
        self.last_controller_epoch = ControllerEpoch::default();
        self.zk_connected_at = None;
    }

    pub(super) fn disk_damaged(&mut self, how: DiskDamage) {
        self.disk_damage = self.disk_damage.max(how);
        if how >= DiskDamage::Corrupted {
            self.was_disk_corrupted = how == DiskDamage::Corrupted;
        }
    }

    pub(super) fn apply_session_event(&mut self, event: &ClientCnxnEvent, now: Instant) {
        match event {
            ClientCnxnEvent::Connected { session, timeout_ms, .. } => {
                self.granted_session_timeout_ms = Some(*timeout_ms);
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
