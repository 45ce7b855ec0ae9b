//! Startup and shutdown of a broker (`KafkaServer.startup`, `shutdown`).
//!
//! ```text
//! chroot ─► top-level znodes ─► cluster id ─► topic configs ─► logs ─► listeners
//!   ─► registration ─► producer ids ─► serving
//!       ▲ new session │
//! serving ─► controlled shutdown ─► connections closed ─► logs closed ─► session closed ─► exit 0
//! ```
//!
//! As in Kafka, any failure during startup terminates the process with exit code 1. The session may
//! expire at any time, but that is a failure only if a startup request is in progress.

use kafka_wire::id::{BrokerEpoch, Uuid};
use machine::{Input, Instant, SortedMap, WorkTime, defect};
use zookeeper::id::SessionId;

use super::controlled_shutdown::{ControlledShutdown, NextStep};
use super::quorum_observer::QuorumObserver;
use super::startup_znodes::{
    allocate_producer_ids, check_endpoints, create_recursive, create_top_level_paths,
    find_controller, generate_cluster_id, get_or_generate_cluster_id, register_broker,
};
use super::{ZkServer, new_zk_client};
use crate::control_plane::broker_lifecycle_manager::BrokerState as ReportedState;
use crate::event::{BrokerContext, BrokerEvent};
use crate::kafka_broker::bind_failure;
use crate::mechanism::ProducerIdAllocation;
use crate::zk::ZkCall;

pub(super) enum BrokerState {
    NotRunning,
    /// With a chroot there are two sessions: a temporary session that creates the chroot, then the
    /// broker's own session.
    ConnectingToZooKeeper {
        deadline: Instant,
        chroot: bool,
    },
    CreatingChroot,
    ClosingChrootSession,
    CreatingTopLevelPaths,
    GettingClusterId,
    LoadingConfigs,
    LoadingLogs,
    Registering,
    StartingCoordinators {
        until: Instant,
    },
    AllocatingProducerIds,
    /// Processes config changes that were reported since the configs were loaded.
    ProcessingConfigChanges,
    Serving,
    /// The broker still serves requests while the controller moves leadership to other brokers.
    PendingControlledShutdown(Box<ControlledShutdown>),
    /// Controlled shutdown under a KRaft controller, which is requested through heartbeats.
    PendingShutdownByHeartbeats,
    ClosingLogs(ShutdownReason),
    ClosingSession(ShutdownReason),
    Exited,
}

pub(super) enum ShutdownReason {
    StopRequested,
    StartupFailed(String),
}

impl BrokerState {
    pub fn wake_at(&self) -> Option<Instant> {
        match self {
            Self::ConnectingToZooKeeper { deadline, .. } => Some(*deadline),
            Self::StartingCoordinators { until } => Some(*until),
            Self::PendingControlledShutdown(shutdown) => shutdown.wake_at(),
            _ => None,
        }
    }

    /// The value of the metric `BrokerState`.
    pub fn reported(&self) -> ReportedState {
        match self {
            Self::LoadingLogs
            | Self::Registering
            | Self::StartingCoordinators { .. }
            | Self::AllocatingProducerIds
            | Self::ProcessingConfigChanges => ReportedState::Recovery,
            Self::Serving => ReportedState::Running,
            Self::PendingControlledShutdown(_) | Self::PendingShutdownByHeartbeats => {
                ReportedState::PendingControlledShutdown
            }
            Self::ClosingLogs(_) | Self::ClosingSession(_) | Self::Exited => {
                ReportedState::ShuttingDown
            }
            _ => ReportedState::Starting,
        }
    }

    /// Kafka creates the replica manager and the controller, with their metrics, once it has loaded
    /// its logs. It removes the metrics when it shuts down.
    pub fn has_replica_manager(&self) -> bool {
        !matches!(self, Self::LoadingLogs)
            && !matches!(self.reported(), ReportedState::Starting | ReportedState::ShuttingDown)
    }

    pub fn name(&self) -> &'static str {
        match self {
            Self::NotRunning => "booting",
            Self::ConnectingToZooKeeper { .. } => "connecting",
            Self::CreatingChroot | Self::ClosingChrootSession => "creating its chroot",
            Self::CreatingTopLevelPaths => "creating znodes",
            Self::GettingClusterId => "reading the cluster id",
            Self::LoadingConfigs | Self::ProcessingConfigChanges => "reading configs",
            Self::LoadingLogs => "loading logs",
            Self::Registering => "registering",
            Self::StartingCoordinators { .. } | Self::AllocatingProducerIds => {
                "starting coordinators"
            }
            Self::Serving => "serving",
            Self::PendingControlledShutdown(_) | Self::PendingShutdownByHeartbeats => {
                "shutting down"
            }
            Self::ClosingLogs(_) => "closing logs",
            Self::ClosingSession(_) => "closing its session",
            Self::Exited => "dead",
        }
    }
}

impl ZkServer {
    pub(super) fn startup(&mut self, cx: &mut BrokerContext<'_>) {
        let chroot = self.zk_connect.chroot().is_some();
        if chroot {
            self.zk_client = new_zk_client(&self.broker.config, self.zk_connect.without_chroot());
        }
        self.isr_change_notifier.start(cx.now());
        self.connect_to_zk(chroot, cx);
    }

    fn connect_to_zk(&mut self, chroot: bool, cx: &mut BrokerContext<'_>) {
        let deadline = cx.now() + self.broker.config.zookeeper_connection_timeout;
        self.state = BrokerState::ConnectingToZooKeeper { deadline, chroot };
        self.zk_client.start(cx);
    }

    /// Executes a ZooKeeper call and continues with the result. An error aborts the startup.
    fn startup_call<T: Send + 'static>(
        &mut self,
        call: ZkCall<T, String>,
        cx: &mut BrokerContext<'_>,
        then: impl FnOnce(&mut Self, T, &mut BrokerContext<'_>) + Send + 'static,
    ) {
        self.call_zk(call, cx, |server, result, cx| match result {
            Ok(value) => then(server, value, cx),
            Err(reason) => server.fail_startup(reason, cx),
        });
    }

    pub(super) fn handle_zk_connected(&mut self, new_session: bool, cx: &mut BrokerContext<'_>) {
        match &self.state {
            BrokerState::ConnectingToZooKeeper { chroot: true, .. } => {
                self.state = BrokerState::CreatingChroot;
                let chroot = self.zk_connect.chroot().cloned().unwrap_or_default();
                self.startup_call(create_recursive(chroot, None), cx, |server, _, cx| {
                    server.state = BrokerState::ClosingChrootSession;
                    server.zk_client.close(cx);
                });
            }
            BrokerState::ConnectingToZooKeeper { chroot: false, .. } => {
                self.state = BrokerState::CreatingTopLevelPaths;
                self.startup_call(create_top_level_paths(), cx, |server, (), cx| {
                    server.get_cluster_id(cx);
                });
            }
            BrokerState::StartingCoordinators { .. }
            | BrokerState::AllocatingProducerIds
            | BrokerState::ProcessingConfigChanges
            | BrokerState::Serving
            | BrokerState::PendingControlledShutdown(_)
            | BrokerState::PendingShutdownByHeartbeats
                if new_session =>
            {
                let now = cx.wall_time().as_millis();
                let mut previous = self.registration_session;
                defect!(cx, Kafka7165 => previous = SessionId::NONE);
                let register = register_broker(&self.broker.config, now, previous);
                // As in Kafka, a broker that fails to re-register keeps running without a
                // registration.
                self.call_zk(register, cx, |server, epoch, cx| {
                    if let Ok(epoch) = epoch {
                        server.handle_registered(epoch, cx);
                    }
                });
                defect!(cx, LosesConfigWatchWithSession => return);
                self.config_manager.process_notifications(&mut self.zk_client, cx);
            }
            _ => {}
        }
    }

    fn get_cluster_id(&mut self, cx: &mut BrokerContext<'_>) {
        self.state = BrokerState::GettingClusterId;
        let given = self.broker.config.new_cluster_id.clone();
        let new_id = given.unwrap_or_else(|| generate_cluster_id(cx.rng("cluster-id")));
        self.startup_call(get_or_generate_cluster_id(new_id), cx, |server, id, cx| {
            server.broker.metadata_cache.cluster_id = id;
            server.state = BrokerState::LoadingConfigs;
            server.config_manager.load_all(&mut server.zk_client, cx);
        });
    }

    /// Handles session expiry, which deletes the broker's registration.
    pub(super) fn handle_session_expired(&mut self, cx: &mut BrokerContext<'_>) {
        if matches!(self.state, BrokerState::LoadingConfigs | BrokerState::ProcessingConfigChanges)
        {
            return self.fail_startup("session expired while reading configs".into(), cx);
        }
        if self.broker.epoch() != BrokerEpoch::UNKNOWN {
            self.controller.session_expired(cx);
        }
    }

    pub(super) fn handle_state_timeout(&mut self, cx: &mut BrokerContext<'_>) {
        match &self.state {
            BrokerState::ConnectingToZooKeeper { .. } => {
                let reason = "Timed out waiting for connection while in state: CONNECTING";
                self.fail_startup(reason.into(), cx);
            }
            BrokerState::StartingCoordinators { .. } => {
                self.state = BrokerState::AllocatingProducerIds;
                let allocate = match self.broker.config.mechanisms.producer_id_allocation {
                    ProducerIdAllocation::FromZookeeper => {
                        allocate_producer_ids(self.broker.config.id)
                    }
                    ProducerIdAllocation::FromController => ZkCall::Done(Ok(0..0)),
                };
                self.startup_call(allocate, cx, |server, ids, cx| {
                    server.broker.add_producer_ids(ids, cx);
                    server.state = BrokerState::ProcessingConfigChanges;
                    server.config_manager.process_notifications(&mut server.zk_client, cx);
                });
            }
            _ => {
                self.advance_controlled_shutdown(cx, |shutdown, cx| {
                    shutdown.handle(&Input::Woke, cx);
                });
            }
        }
    }

    pub(super) fn handle_configs_loaded(&mut self, cx: &mut BrokerContext<'_>) {
        if matches!(self.state, BrokerState::LoadingConfigs) {
            self.state = BrokerState::LoadingLogs;
            self.broker
                .replica_manager
                .log_manager
                .load_logs(&self.config_manager.topic_configs(), cx);
        } else {
            self.resume_control_requests(cx);
        }
    }

    pub(super) fn handle_logs_loaded(&mut self, cx: &mut BrokerContext<'_>) {
        if !matches!(self.state, BrokerState::LoadingLogs) {
            return;
        }
        if let Some(reason) = self.meta_properties_mismatch() {
            return self.fail_startup(reason, cx);
        }
        if let Err((endpoint, error)) = self.broker.socket_server.bind(cx) {
            return self.fail_startup(bind_failure(&endpoint, error), cx);
        }
        self.state = BrokerState::Registering;
        let now = cx.wall_time().as_millis();
        let register = register_broker(&self.broker.config, now, SessionId::NONE);
        let register = check_endpoints(&self.broker.config).and_then(|()| register);
        self.startup_call(register, cx, Self::handle_registered);
    }

    /// Returns an error message if `meta.properties` belongs to another broker or, since 2.4
    /// (KAFKA-7335), to another cluster.
    fn meta_properties_mismatch(&self) -> Option<String> {
        let meta = self.broker.replica_manager.log_manager.meta_properties();
        if is_formatted_for_kraft(meta) && self.broker.config.migration.is_none() {
            // KAFKA-20762
            let reason = "Found unexpected version in meta.properties. ZK-based brokers that are \
                not migrating only support version 0";
            return Some(reason.to_owned());
        }
        if self.broker.config.release.broker.checks_cluster_id
            && let Some(stored) = meta.get("cluster.id")
            && *stored != self.broker.metadata_cache.cluster_id
        {
            return Some(format!(
                "The Cluster ID {} doesn't match stored clusterId Some({stored}) in \
                 meta.properties. The broker is trying to join the wrong cluster. Configured \
                 zookeeper.connect may be wrong.",
                self.broker.metadata_cache.cluster_id
            ));
        }
        let id = self.broker.config.id;
        let stored = meta.get("broker.id").filter(|stored| **stored != id.to_string())?;
        Some(format!(
            "Configured broker.id {id} doesn't match stored broker.id {stored} in meta.properties."
        ))
    }

    /// Returns the directory id, which the broker only needs during a migration.
    fn write_meta_properties(&mut self, cx: &mut BrokerContext<'_>) -> Option<Uuid> {
        let id = self.broker.config.id.to_string();
        let mut meta = SortedMap::from([("version".into(), "0".into()), ("broker.id".into(), id)]);
        if self.broker.config.release.broker.checks_cluster_id {
            meta.insert("cluster.id".into(), self.broker.metadata_cache.cluster_id.clone());
        }
        let known = self.broker.replica_manager.log_manager.meta_properties();
        let directory = self.broker.config.migration.map(|_| {
            let stored = known.get("directory.id").and_then(|id| Uuid::parse(id));
            stored.unwrap_or_else(|| Uuid::random(cx.rng("directory id")))
        });
        meta.extend(directory.map(|id| ("directory.id".into(), id.to_string())));
        if !is_formatted_for_kraft(known)
            && meta.iter().any(|(key, value)| known.get(key) != Some(value))
        {
            self.broker.replica_manager.log_manager.write_meta_properties(&meta, cx);
        }
        directory
    }

    fn handle_registered(&mut self, epoch: BrokerEpoch, cx: &mut BrokerContext<'_>) {
        self.registration_session = self.zk_client.session();
        self.broker.set_registered(epoch, cx);
        if matches!(self.state, BrokerState::Registering) {
            if let Some(directory) = self.write_meta_properties(cx) {
                self.quorum_observer =
                    Some(QuorumObserver::start(&self.broker, directory, cx).into());
            }
            let until = cx.now() + cx.work_time(WorkTime::SERVICE);
            self.state = BrokerState::StartingCoordinators { until };
        }
        self.controller.registered(&mut self.zk_client, cx);
    }

    pub(super) fn handle_config_changes_processed(&mut self, cx: &mut BrokerContext<'_>) {
        if matches!(self.state, BrokerState::ProcessingConfigChanges) {
            self.state = BrokerState::Serving;
            self.broker.start_serving(cx);
        }
    }

    /// Handles SIGTERM.
    pub(super) fn shutdown(&mut self, cx: &mut BrokerContext<'_>) {
        match self.state {
            BrokerState::Serving => {
                let controlled = self.broker.config.controlled_shutdown;
                cx.emit(BrokerEvent::ShuttingDown { controlled });
                if let Some(observer) = &mut self.quorum_observer
                    && controlled
                    && self.broker.replica_manager.has_quorum_controller()
                {
                    observer.begin_controlled_shutdown(cx.now());
                    self.broker.replica_manager.begin_controlled_shutdown();
                    self.state = BrokerState::PendingShutdownByHeartbeats;
                } else if controlled {
                    self.request_controlled_shutdown(cx);
                } else {
                    self.shutdown_logs(ShutdownReason::StopRequested, cx);
                }
            }
            BrokerState::PendingControlledShutdown(_)
            | BrokerState::PendingShutdownByHeartbeats
            | BrokerState::ClosingLogs(_)
            | BrokerState::ClosingSession(_)
            | BrokerState::Exited => {}
            _ => self.broker.exit(1, "Kafka server is still starting up, cannot shut down!", cx),
        }
    }

    fn request_controlled_shutdown(&mut self, cx: &mut BrokerContext<'_>) {
        self.broker.replica_manager.begin_controlled_shutdown();
        let shutdown = ControlledShutdown::new(&self.broker.config, self.broker.epoch());
        self.state = BrokerState::PendingControlledShutdown(Box::new(shutdown));
        self.advance_controlled_shutdown(cx, |_, _| {});
    }

    /// Returns whether the caller must poll again.
    pub(super) fn poll_quorum_observer(&mut self, cx: &mut BrokerContext<'_>) -> bool {
        let Some(observer) = &mut self.quorum_observer else { return false };
        let is_busy = observer.poll(&mut self.broker, cx);
        if !observer.may_shut_down() {
            return is_busy;
        }
        self.quorum_observer = None;
        if self.broker.replica_manager.has_quorum_controller() {
            self.shutdown_logs(ShutdownReason::StopRequested, cx);
        } else {
            self.request_controlled_shutdown(cx);
        }
        true
    }

    /// Continues the controlled shutdown, if there is one.
    pub(super) fn advance_controlled_shutdown(
        &mut self,
        cx: &mut BrokerContext<'_>,
        happen: impl FnOnce(&mut ControlledShutdown, &mut BrokerContext<'_>),
    ) {
        if let BrokerState::PendingControlledShutdown(shutdown) = &mut self.state {
            happen(shutdown, cx);
            self.do_controlled_shutdown_step(cx);
        }
    }

    fn do_controlled_shutdown_step(&mut self, cx: &mut BrokerContext<'_>) {
        let BrokerState::PendingControlledShutdown(shutdown) = &mut self.state else { return };
        match shutdown.next_step(cx) {
            None => {}
            Some(NextStep::FindController) => {
                let find = find_controller(self.broker.config.inter_broker_listener.clone());
                self.call_zk(find, cx, |server, address, cx| {
                    if let BrokerState::PendingControlledShutdown(shutdown) = &mut server.state {
                        shutdown.controller_found(address, cx);
                        server.do_controlled_shutdown_step(cx);
                    }
                });
            }
            Some(NextStep::Stop { remaining }) => {
                if let Some(remaining) = remaining {
                    cx.emit(BrokerEvent::ControlledShutdownDone { remaining });
                }
                self.shutdown_logs(ShutdownReason::StopRequested, cx);
            }
        }
    }

    fn shutdown_logs(&mut self, reason: ShutdownReason, cx: &mut BrokerContext<'_>) {
        self.state = BrokerState::ClosingLogs(reason);
        self.quorum_observer = None;
        self.leader_and_isr_requests.clear();
        self.broker.shutdown(cx);
    }

    pub(super) fn handle_logs_closed(&mut self, cx: &mut BrokerContext<'_>) {
        match std::mem::replace(&mut self.state, BrokerState::Exited) {
            BrokerState::ClosingLogs(reason) => self.close_session(reason, cx),
            other => self.state = other,
        }
    }

    fn close_session(&mut self, reason: ShutdownReason, cx: &mut BrokerContext<'_>) {
        self.state = BrokerState::ClosingSession(reason);
        self.controller.shutdown(cx);
        self.zk_client.close(cx);
    }

    pub(super) fn handle_session_closed(&mut self, cx: &mut BrokerContext<'_>) {
        match std::mem::replace(&mut self.state, BrokerState::Exited) {
            BrokerState::ClosingChrootSession => {
                self.zk_client = new_zk_client(&self.broker.config, self.zk_connect.clone());
                self.connect_to_zk(false, cx);
            }
            BrokerState::ClosingSession(ShutdownReason::StopRequested) => {
                self.broker.exit(0, "stopped", cx);
            }
            BrokerState::ClosingSession(ShutdownReason::StartupFailed(reason)) => {
                self.broker.exit(1, &reason, cx);
            }
            other => self.state = other,
        }
    }

    /// Closes everything as in a normal shutdown: `KafkaServer.startup` catches all exceptions,
    /// calls `shutdown` and rethrows. The logs are therefore marked as cleanly closed, and the
    /// session ends immediately.
    fn fail_startup(&mut self, reason: String, cx: &mut BrokerContext<'_>) {
        cx.emit(BrokerEvent::StartupFailed(reason.clone()));
        self.zk_calls.clear();
        match self.state {
            // Either there is no session yet, or there is only the chroot session, which Kafka does
            // not close.
            BrokerState::NotRunning
            | BrokerState::ConnectingToZooKeeper { .. }
            | BrokerState::CreatingChroot => self.broker.exit(1, &reason, cx),
            BrokerState::CreatingTopLevelPaths
            | BrokerState::GettingClusterId
            | BrokerState::LoadingConfigs => {
                self.close_session(ShutdownReason::StartupFailed(reason), cx);
            }
            _ => self.shutdown_logs(ShutdownReason::StartupFailed(reason), cx),
        }
    }
}

/// Startup never changes the version in `meta.properties`.
fn is_formatted_for_kraft(meta: &SortedMap<String, String>) -> bool {
    meta.get("version").is_some_and(|version| version == "1")
}
