//! The KRaft control plane (`KafkaRaftServer`): a Raft client, the image of the committed metadata
//! (`MetadataLoader`), and a controller, a broker or both.
//!
//! ```text
//! metadata log opened ─┬─► registered ─► caught up ─────┬─► unfenced ─► listeners ─► serving
//!                      └─► replayed ───► logs loaded ───┘
//! serving ─► controlled shutdown ─► logs closed ─► quorum left ─► exit 0
//! ```
//! A broker that loses contact with the controllers continues to serve requests using the metadata
//! it already has.

mod assignments_manager;
mod broker_metadata_publisher;
mod features;
mod raft_apis;

use kafka_wire::Malformed;
use kafka_wire::api_versions::ApiVersionRanges;
use kafka_wire::id::{BrokerId, Offset};
use kraft::mechanism::DirectoryAssignment;
use kraft::metadata::{MetadataDelta, MetadataImage, MetadataRecord, ZkMigrationState};
use kraft::raft::{KafkaRaftClient, RaftEvent, RaftOutput};
use machine::{Countdowns, DiskError, Input, Instant, Metric, Scrape, Ticket, defect};

use super::ControlPlane;
use super::alter_partition_manager::AlterPartitionManager;
use super::broker_lifecycle_manager::{BrokerLifecycleManager, BrokerState};
use super::forwarding_manager::ForwardingManager;
use super::migration::KRaftMigrationDriver;
use crate::config::{KafkaConfig, ProcessRoles};
use crate::controller_server::ControllerServer;
use crate::event::{BrokerContext, BrokerEvent};
use crate::kafka_broker::{BrokerOutput, KafkaBroker, bind_failure};
use assignments_manager::AssignmentsManager;
use broker_metadata_publisher::BrokerMetadataPublisher;
use features::features_response;
use raft_apis::RaftApis;

pub struct KafkaRaftServer {
    roles: ProcessRoles,
    state: ProcessStatus,
    raft: KafkaRaftClient,
    image: MetadataImage,
    /// The offset after the last record in the image.
    next_offset: Offset,
    /// The last offset that every publisher has applied, which heartbeats report
    /// (`MetadataLoader.lastAppliedOffset`).
    applied_offset: Offset,
    /// The timestamp of the last record in the image, in ms since the Unix epoch.
    last_applied_ms: i64,
    /// The unclean elections among the records that this process has replayed.
    unclean_elections: u64,
    controller: Option<ControllerServer>,
    migration_driver: Option<Box<KRaftMigrationDriver>>,
    /// The broker. It is never started on a dedicated controller.
    broker: KafkaBroker,
    /// `None` unless the broker is running.
    lifecycle_manager: Option<BrokerLifecycleManager>,
    /// `None` before the broker starts, and in releases without directory assignments.
    assignments_manager: Option<AssignmentsManager>,
    publisher: BrokerMetadataPublisher,
    alter_partition_manager: AlterPartitionManager,
    apis: RaftApis,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum ProcessStatus {
    OpeningMetadataLog,
    ReadingCleanShutdownFile(Ticket),
    CatchingUp,
    LoadingLogs,
    AwaitingUnfence,
    Started,
    ClosingLogs,
    LeavingQuorum,
}

impl ControlPlane for KafkaRaftServer {
    fn broker(&self) -> &KafkaBroker {
        &self.broker
    }

    fn broker_mut(&mut self) -> &mut KafkaBroker {
        &mut self.broker
    }

    fn handle(&mut self, input: &Input, cx: &mut BrokerContext<'_>) {
        if let Some(driver) = &mut self.migration_driver {
            driver.handle(input, cx);
        }
        match (input, &mut self.controller) {
            (Input::Stop, _) => self.shutdown(cx),
            (Input::Woke, _) => self.handle_timeouts(cx),
            (Input::DiskReady { ticket }, _)
                if self.state == ProcessStatus::ReadingCleanShutdownFile(*ticket) =>
            {
                self.start_broker(cx)
            }
            (_, Some(controller)) if controller.owns(input) => {
                controller.handle(input, &self.image, &mut self.raft, cx)
            }
            _ => {
                cx.with_component("raft", BrokerEvent::Raft, |cx| self.raft.handle(input, cx));
                self.alter_partition_manager.channel.handle(input, cx);
                self.apis.forwarding_manager.channel.handle(input, cx);
                if let Some(manager) = &mut self.lifecycle_manager {
                    manager.channel.handle(input, cx);
                }
                if let Some(manager) = &mut self.assignments_manager {
                    manager.channel.handle(input, cx);
                }
            }
        }
    }

    fn handle_output(&mut self, output: BrokerOutput, cx: &mut BrokerContext<'_>) {
        match output {
            BrokerOutput::Request(request) => {
                self.apis.handle_request(request, &self.image, &mut self.broker, cx)
            }
            BrokerOutput::ProposeIsr(proposal) => self.alter_partition_manager.submit(proposal),
            BrokerOutput::AllocateProducerIds => {
                self.apis.forwarding_manager.allocate_producer_ids(&self.broker, cx)
            }
            BrokerOutput::LogsLoaded => {
                self.state = ProcessStatus::AwaitingUnfence;
                self.report_image(cx);
                self.publisher.publish_all(&self.image, &mut self.broker, cx);
            }
            BrokerOutput::LogsClosed => self.leave_quorum(cx),
        }
    }

    fn poll(&mut self, cx: &mut BrokerContext<'_>) -> bool {
        let mut is_busy = self.raft.has_outputs() && self.handle_raft_outputs(cx);
        if let (Some(driver), Some(controller)) = (&mut self.migration_driver, &mut self.controller)
            && let Err(reason) = driver.poll(controller, &mut self.raft, cx)
        {
            self.broker.exit(1, &reason, cx);
            return true;
        }
        let Self { raft, broker, lifecycle_manager: Some(manager), .. } = self else {
            return is_busy;
        };
        let controller = &|_: &KafkaBroker| raft.leader_address().map(str::to_owned);
        if self.publisher.wake_at().is_none() {
            self.applied_offset = Offset(self.next_offset.0 - 1);
        }
        is_busy |= manager.poll(self.applied_offset, controller, broker, cx)
            | self.alter_partition_manager.poll(controller, broker, cx)
            | self.apis.forwarding_manager.poll(controller, broker, cx);
        let assignments = self.assignments_manager.as_mut();
        is_busy |=
            self.publisher.apply_to_replicas(&self.image, manager.state(), assignments, broker, cx);
        if let Some(assignments) = &mut self.assignments_manager {
            is_busy |= assignments.poll(&self.image, controller, broker, cx);
        }
        is_busy | self.advance(cx)
    }

    fn wake_at(&self) -> Option<Instant> {
        let broker = self.lifecycle_manager.as_ref().and_then(|manager| {
            Instant::earliest([
                manager.wake_at(),
                self.publisher.wake_at(),
                self.alter_partition_manager.wake_at(),
                self.assignments_manager.as_ref().and_then(AssignmentsManager::wake_at),
                self.apis.forwarding_manager.channel.wake_at(),
            ])
        });
        let controller = self.controller.as_ref().and_then(ControllerServer::wake_at);
        let driver = self.migration_driver.as_ref().and_then(|driver| driver.wake_at());
        Instant::earliest([self.raft.wake_at(), controller, broker, driver])
    }

    fn state_name(&self) -> &'static str {
        let broker = self.lifecycle_manager.as_ref().map(BrokerLifecycleManager::state);
        match self.state {
            ProcessStatus::OpeningMetadataLog | ProcessStatus::ReadingCleanShutdownFile(_) => {
                "booting"
            }
            ProcessStatus::CatchingUp | ProcessStatus::AwaitingUnfence => "registering",
            ProcessStatus::LoadingLogs => "loading logs",
            ProcessStatus::Started if broker.is_none_or(|state| state == BrokerState::Running) => {
                "serving"
            }
            ProcessStatus::Started | ProcessStatus::LeavingQuorum => "shutting down",
            ProcessStatus::ClosingLogs => "closing logs",
        }
    }

    fn is_registered(&self) -> bool {
        let own = self.image.brokers.get(&self.broker.config.id);
        own.is_some_and(|own| own.broker_epoch == self.broker.epoch() && !own.fenced)
    }

    fn is_controller(&self) -> bool {
        self.roles.controller && self.known_controller() == Some(self.broker.config.id)
    }

    fn known_controller(&self) -> Option<BrokerId> {
        self.raft.leader_and_epoch().leader
    }

    fn scrape(&self, scrape: &mut Scrape) {
        let quorum = self.raft.leader_and_epoch();
        scrape.add(Metric::CurrentLeader, quorum.leader.unwrap_or(BrokerId::NONE).0);
        scrape.add(Metric::CurrentEpoch, quorum.epoch.0);
        if let Some(controller) = &self.controller {
            controller.scrape(&self.image, scrape);
            scrape.add(Metric::UncleanLeaderElections, self.unclean_elections);
            if !self.roles.broker {
                return controller.scrape_requests(scrape);
            }
        }
        let state = match (&self.lifecycle_manager, self.state) {
            (Some(manager), _) => manager.state(),
            (None, ProcessStatus::ClosingLogs | ProcessStatus::LeavingQuorum) => {
                BrokerState::ShuttingDown
            }
            (None, _) => BrokerState::Starting,
        };
        scrape.add(Metric::BrokerState, state as u8);
        if self.lifecycle_manager.is_some() {
            self.broker.scrape(scrape);
            if self.last_applied_ms > 0 {
                let now_ms = scrape.wall_time.as_millis();
                scrape.add(Metric::LastAppliedRecordLag, now_ms - self.last_applied_ms);
            }
        }
    }

    fn list_countdowns(&self, countdowns: &mut Countdowns) {
        self.raft.list_countdowns(countdowns);
        self.controller.iter().for_each(|controller| controller.list_countdowns(countdowns));
    }
}

impl KafkaRaftServer {
    pub fn new(config: &KafkaConfig, roles: ProcessRoles) -> Self {
        Self {
            roles,
            state: ProcessStatus::OpeningMetadataLog,
            raft: KafkaRaftClient::new(config.raft_config()),
            image: MetadataImage::default(),
            next_offset: Offset::ZERO,
            applied_offset: Offset::UNKNOWN,
            last_applied_ms: 0,
            unclean_elections: 0,
            migration_driver: None,
            controller: roles.controller.then(|| ControllerServer::new(config)),
            broker: KafkaBroker::new(config, ApiVersionRanges::for_kraft_broker(config.release)),
            lifecycle_manager: None,
            assignments_manager: None,
            publisher: BrokerMetadataPublisher::default(),
            alter_partition_manager: AlterPartitionManager::new(config),
            apis: RaftApis::new(ForwardingManager::new(config)),
        }
    }

    fn handle_timeouts(&mut self, cx: &mut BrokerContext<'_>) {
        let now = cx.now();
        if self.raft.wake_at().is_some_and(|at| at <= now) {
            cx.with_component("raft", BrokerEvent::Raft, |cx| self.raft.handle(&Input::Woke, cx));
            self.handle_raft_outputs(cx);
        }
        if let Some(controller) = &mut self.controller
            && controller.wake_at().is_some_and(|at| at <= now)
        {
            controller.handle(&Input::Woke, &self.image, &mut self.raft, cx);
        }
    }

    /// Returns whether the Raft client had any outputs.
    fn handle_raft_outputs(&mut self, cx: &mut BrokerContext<'_>) -> bool {
        let mut delta = MetadataDelta::default();
        let mut is_busy = false;
        while !self.broker.has_exited
            && let Some(output) = self.raft.next_output()
        {
            is_busy = true;
            if let Err(reason) = self.handle_raft_output(&output, &mut delta, cx) {
                self.broker.exit(1, &format!("Error loading metadata log record: {reason}"), cx);
            } else if delta.has_features
                && let Some(level) = self.fatal_metadata_version()
            {
                let reason = format!("No MetadataVersion with feature level {level}");
                self.broker.exit(1, &reason, cx);
            } else if self.cannot_migrate(&output) {
                let reason = "Should not have ZK migrations enabled on a cluster that was created \
                    in KRaft mode.";
                self.broker.exit(1, reason, cx);
            } else if let Some(controller) = &mut self.controller {
                controller.on_raft_output(&output, &self.image, &mut self.raft, cx);
                if matches!(output, RaftOutput::Initialized) {
                    self.migration_driver =
                        KRaftMigrationDriver::start(&self.broker.config, cx).map(Box::new);
                } else if let Some(driver) = &mut self.migration_driver {
                    driver.on_raft_output(output);
                }
            }
        }
        if delta.has_features {
            self.publish_features();
        }
        if !delta.is_empty()
            && matches!(self.state, ProcessStatus::AwaitingUnfence | ProcessStatus::Started)
            && self.roles.broker
        {
            self.publisher.publish(delta, &self.image, &mut self.broker, cx);
        }
        is_busy
    }

    /// A controller exits on a `metadata.version` level that its release does not support. A
    /// broker-only node just logs the error, and exits when its registration times out.
    fn fatal_metadata_version(&self) -> Option<i16> {
        let (_, latest) = self.broker.config.release.kraft().metadata_versions;
        let level = *self.image.features.get(kraft::controller::METADATA_VERSION)?;
        (self.roles.controller && level > latest).then_some(level)
    }

    /// Whether this controller is becoming active with migration enabled, although the metadata log
    /// was created with migration disabled.
    fn cannot_migrate(&self, output: &RaftOutput) -> bool {
        let id = self.broker.config.id;
        self.migration_driver.is_some()
            && matches!(output, RaftOutput::LeaderChange(change) if change.leader == Some(id))
            && !self.image.features.is_empty()
            && self.image.zk_migration_state == ZkMigrationState::None
    }

    /// `FeaturesPublisher`
    fn publish_features(&mut self) {
        let offset = Offset(self.next_offset.0 - 1);
        let release = self.broker.config.release;
        let features = features_response(&self.image, offset, self.raft.kraft_version(), release);
        if let Some(controller) = &mut self.controller {
            controller.set_features(features.clone());
        }
        self.broker.socket_server.set_features(features);
    }

    fn handle_raft_output(
        &mut self,
        output: &RaftOutput,
        delta: &mut MetadataDelta,
        cx: &mut BrokerContext<'_>,
    ) -> Result<(), Malformed> {
        match output {
            RaftOutput::Initialized => {
                match self.controller.as_mut().map(|controller| controller.start(cx)) {
                    Some(Err((endpoint, error))) => {
                        self.fail_startup(bind_failure(&endpoint, error), cx)
                    }
                    _ if self.roles.broker => self.start_broker(cx),
                    _ => self.state = ProcessStatus::Started,
                }
            }
            RaftOutput::Commit(batch) => {
                for value in &batch.records {
                    let record = MetadataRecord::decode(value)?;
                    self.unclean_elections += u64::from(record.is_unclean_election());
                    self.image.replay(&record, delta);
                }
                self.last_applied_ms = batch.timestamp;
                self.next_offset = Offset(batch.last_offset.0 + 1);
            }
            RaftOutput::LoadSnapshot { id, records } => {
                self.image.load_snapshot(records, delta)?;
                defect!(self.broker.config.kraft_mechanisms, kraft::LoadsSnapshotWithoutConfigs => {
                    self.image.topics.values_mut().for_each(|topic| topic.config.clear());
                });
                self.next_offset = id.offset;
            }
            RaftOutput::SnapshotDue(_) if self.image.has_open_transaction() => {}
            RaftOutput::SnapshotDue(id) => {
                self.report_image(cx);
                cx.with_component("raft", BrokerEvent::Raft, |cx| {
                    self.raft.create_snapshot(*id, self.image.snapshot(), cx);
                });
            }
            RaftOutput::LeaderChange(change) if change.leader == Some(self.broker.config.id) => {
                self.report_image(cx);
            }
            RaftOutput::ShutdownComplete => {
                if let Some(mut controller) = self.controller.take() {
                    controller.shutdown(cx);
                }
                self.broker.exit(0, "stopped", cx);
            }
            RaftOutput::FatalFault(reason) if self.state == ProcessStatus::OpeningMetadataLog => {
                self.fail_startup(reason.clone(), cx)
            }
            RaftOutput::FatalFault(reason) => self.broker.exit(1, reason, cx),
            RaftOutput::Response { .. } | RaftOutput::LeaderChange(_) => {}
        }
        Ok(())
    }

    fn report_image(&self, cx: &mut BrokerContext<'_>) {
        let end = self.next_offset;
        let checksum = self.image.checksum();
        cx.emit(BrokerEvent::Raft(RaftEvent::ImageUsed { end, checksum }));
    }

    fn start_broker(&mut self, cx: &mut BrokerContext<'_>) {
        match self.broker.replica_manager.log_manager.read_clean_shutdown_epoch(cx) {
            Ok(previous_epoch) => {
                self.broker.metadata_cache.cluster_id = self.raft.cluster_id().to_owned();
                let directory = self.raft.directory_id();
                let config = &self.broker.config;
                if config.kraft_mechanisms.directory_assignment != DirectoryAssignment::Off {
                    self.assignments_manager = Some(AssignmentsManager::new(config, directory));
                }
                self.lifecycle_manager = Some(BrokerLifecycleManager::start(
                    &self.broker,
                    directory,
                    previous_epoch,
                    cx,
                ));
                self.state = ProcessStatus::CatchingUp;
            }
            Err(DiskError::WouldBlock(ticket)) => {
                self.state = ProcessStatus::ReadingCleanShutdownFile(ticket)
            }
            Err(error) => {
                self.fail_startup(format!("the only log directory has failed: {error:?}"), cx)
            }
        }
    }

    /// Performs the next step of broker startup or shutdown. Returns whether it made progress.
    fn advance(&mut self, cx: &mut BrokerContext<'_>) -> bool {
        let Some(manager) = &mut self.lifecycle_manager else { return false };
        match (self.state, manager.state()) {
            (ProcessStatus::Started, BrokerState::ShuttingDown) => self.close_logs(cx),
            (_, BrokerState::ShuttingDown) => {
                let reason = "unable to register with the controller quorum";
                self.fail_startup(reason.to_owned(), cx);
            }
            (ProcessStatus::CatchingUp, _)
                if !self.image.features.is_empty()
                    && self.raft.high_watermark().is_some_and(|end| end <= self.next_offset) =>
            {
                self.state = ProcessStatus::LoadingLogs;
                broker_metadata_publisher::load_logs(&self.image, &mut self.broker, cx);
            }
            (ProcessStatus::AwaitingUnfence, BrokerState::Recovery)
                if !manager.is_ready_to_unfence() =>
            {
                self.publisher.publish_all(&self.image, &mut self.broker, cx);
                manager.set_ready_to_unfence(cx.now());
            }
            (ProcessStatus::AwaitingUnfence, BrokerState::Running) => {
                self.state = ProcessStatus::Started;
                match self.broker.socket_server.bind(cx) {
                    Ok(()) => self.broker.start_serving(cx),
                    Err((endpoint, error)) => self.fail_startup(bind_failure(&endpoint, error), cx),
                }
            }
            _ => return false,
        }
        true
    }

    /// Handles SIGTERM. In combined mode, the controller keeps running until the broker has
    /// stopped.
    fn shutdown(&mut self, cx: &mut BrokerContext<'_>) {
        match (self.state, &mut self.lifecycle_manager) {
            (ProcessStatus::Started, Some(manager)) if manager.state() == BrokerState::Running => {
                let controlled = self.broker.config.controlled_shutdown;
                cx.emit(BrokerEvent::ShuttingDown { controlled });
                if controlled {
                    self.broker.replica_manager.stop_fetching_outside_isr();
                    manager.begin_controlled_shutdown(cx.now());
                } else {
                    self.close_logs(cx);
                }
            }
            (ProcessStatus::Started, None) => self.leave_quorum(cx),
            (
                ProcessStatus::Started | ProcessStatus::ClosingLogs | ProcessStatus::LeavingQuorum,
                _,
            ) => {}
            (ProcessStatus::OpeningMetadataLog, _) => self.broker.exit(0, "stopped", cx),
            _ => self.close_logs(cx),
        }
    }

    fn close_logs(&mut self, cx: &mut BrokerContext<'_>) {
        self.state = ProcessStatus::ClosingLogs;
        self.lifecycle_manager = None;
        self.broker.shutdown(cx);
    }

    fn leave_quorum(&mut self, cx: &mut BrokerContext<'_>) {
        self.state = ProcessStatus::LeavingQuorum;
        cx.with_component("raft", BrokerEvent::Raft, |cx| self.raft.shutdown(cx));
    }

    fn fail_startup(&mut self, reason: String, cx: &mut BrokerContext<'_>) {
        cx.emit(BrokerEvent::StartupFailed(reason.clone()));
        self.broker.exit(1, &reason, cx);
    }
}
