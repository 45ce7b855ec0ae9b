//! `KRaftMigrationDriver`: a single thread on each controller that processes a queue of committed
//! metadata changes.
//!
//! ```text
//! UNINITIALIZED ─► INACTIVE ─leads─► WAIT_FOR_CONTROLLER_QUORUM ─► WAIT_FOR_BROKERS
//!                                                 └─already migrated─┐   │
//!                                                                    ▼   ▼
//! DUAL_WRITE ◄─ …_TO_BROKER_COMM ◄─ SYNC_KRAFT_TO_ZK ◄─ ZK_MIGRATION ◄─ BECOME_CONTROLLER
//! ```
//! The controller never waits for the driver. Each ZooKeeper call blocks the driver, and
//! ZooKeeper-mode brokers receive no updates while it is blocked. An error aborts the current
//! event: a poll is retried, but a metadata change is not.

use std::collections::VecDeque;
use std::sync::Arc;

use kafka_wire::id::{ControllerEpoch, LeaderEpoch, Offset};
use kraft::metadata::{
    BeginTransactionRecord, EmptyRecord, MetadataDelta, MetadataImage, MetadataRecord,
    ZkMigrationState,
};
use kraft::raft::{KafkaRaftClient, LeaderAndEpoch, RaftOutput};
use machine::{Duration, Input, Instant, defect, invariant};
use zookeeper::error_code::{NO_NODE, NODE_EXISTS};
use zookeeper::wire::client::{MultiOp, MultiResult, Request, Response};

use super::propagator::MigrationPropagator;
use super::zk_reader::ZkMetadata;
use super::zk_writer::{KRaftMigrationZkWriter, WriteGroup};
use crate::config::{KafkaConfig, MigrationConfig};
use crate::controller_server::ControllerServer;
use crate::event::{BrokerContext, BrokerEvent};
use crate::migration_event::{DriverState, MigrationEvent};
use crate::zk::ZkError::{ErrorCode, SessionExpired};
use crate::zk::requests::{create, data_and_stat, delete, get_data, set_data};
use crate::zk::znode::{
    self, BROKER_IDS, CONTROLLER, CONTROLLER_EPOCH, DELETE_TOPICS, MIGRATION, MigrationZnode,
};
use crate::zk::{KafkaZkClient, RequestOwner, ZkClientEvent, ZkReply};

/// The initial poll interval, which doubles while the state is unchanged (`PollTimeSupplier`).
const POLL_INTERVAL_MIN: Duration = Duration::from_millis(100);
const POLL_INTERVAL_MAX: Duration = Duration::from_secs(60);
const ANY_VERSION: i32 = -1;

type EventResult = Result<(), String>;

/// The remaining work of an event after a blocking call.
trait Continuation<T>:
    FnOnce(&mut KRaftMigrationDriver, T, &mut BrokerContext<'_>) -> EventResult + Send + 'static
{
}

impl<T, F> Continuation<T> for F where
    F: FnOnce(&mut KRaftMigrationDriver, T, &mut BrokerContext<'_>) -> EventResult + Send + 'static
{
}

enum BlockingCall {
    ZooKeeper {
        replies: usize,
        then: Box<dyn Continuation<Vec<ZkReply>>>,
    },
    /// The remaining batches of migrated metadata, and the offset that must be committed before the
    /// next batch.
    Copy {
        batches: VecDeque<Vec<MetadataRecord>>,
        awaited: Offset,
    },
}

pub struct KRaftMigrationDriver {
    config: Arc<KafkaConfig>,
    migration: MigrationConfig,
    state: DriverState,
    queue: VecDeque<RaftOutput>,
    poll_at: Instant,
    poll_interval: Duration,
    blocked_on: Option<BlockingCall>,
    last_error: Option<String>,

    zk_client: KafkaZkClient,
    /// The deadline for establishing the first ZooKeeper session.
    connection_deadline: Option<Instant>,
    unsent: Vec<Request>,
    replies: Vec<ZkReply>,

    /// The latest leader reported by the Raft client, regardless of how far the event queue lags.
    latest_leader: LeaderAndEpoch,
    committed: Offset,
    /// The leader as of the current event.
    leader: LeaderAndEpoch,
    image: Arc<MetadataImage>,
    position: (LeaderEpoch, i64),

    /// `ZkMigrationLeadershipState`
    znode: MigrationZnode,
    znode_version: i32,
    epoch_version: i32,
    /// Set once the driver has claimed the controller role in ZooKeeper.
    propagator: Option<MigrationPropagator>,
}

impl KRaftMigrationDriver {
    /// Returns `None` unless migration is enabled.
    pub fn start(config: &Arc<KafkaConfig>, cx: &mut BrokerContext<'_>) -> Option<Self> {
        let migration = config.migration?;
        let connect = config.zookeeper_connect.parse().ok()?;
        let mut zk_client = KafkaZkClient::new(
            connect,
            config.zookeeper_session_timeout,
            config.zookeeper_in_flight_max,
        );
        zk_client.start(cx);
        emit(MigrationEvent::Transitioned(DriverState::Uninitialized), cx);
        Some(Self {
            config: config.clone(),
            migration,
            state: DriverState::Uninitialized,
            queue: VecDeque::new(),
            poll_at: cx.now(),
            poll_interval: POLL_INTERVAL_MIN,
            blocked_on: None,
            last_error: None,
            zk_client,
            connection_deadline: Some(cx.now() + config.zookeeper_connection_timeout),
            unsent: Vec::new(),
            replies: Vec::new(),
            latest_leader: LeaderAndEpoch::default(),
            committed: Offset::UNKNOWN,
            leader: LeaderAndEpoch::default(),
            image: Arc::default(),
            position: (LeaderEpoch::UNKNOWN, -1),
            znode: MigrationZnode::EMPTY,
            znode_version: ANY_VERSION,
            epoch_version: ANY_VERSION,
            propagator: None,
        })
    }

    pub fn wake_at(&self) -> Option<Instant> {
        Instant::earliest([
            self.blocked_on.is_none().then_some(self.poll_at),
            self.connection_deadline,
            self.zk_client.wake_at(),
            self.propagator.as_ref().and_then(|propagator| propagator.channels.wake_at()),
        ])
    }

    /// Ignores inputs that belong to other components.
    pub fn handle(&mut self, input: &Input, cx: &mut BrokerContext<'_>) {
        if let Some(propagator) = &mut self.propagator {
            propagator.channels.handle(input, cx, &mut Vec::new());
        }
        let is_for_session = match input {
            Input::Opened { conn, .. }
            | Input::Received { conn, .. }
            | Input::Closed { conn, .. } => self.zk_client.owns(*conn),
            Input::Woke => self.zk_client.wake_at().is_some_and(|at| at <= cx.now()),
            _ => false,
        };
        let mut events = Vec::new();
        if is_for_session {
            self.zk_client.handle(input, cx, &mut events);
        }
        for event in events {
            match event {
                ZkClientEvent::Connected { .. } if self.connection_deadline.take().is_some() => {}
                ZkClientEvent::Connected { .. } | ZkClientEvent::Expired => {
                    emit(MigrationEvent::Reconnected, cx);
                }
                ZkClientEvent::Reply { result, .. } => self.replies.push(result),
                _ => {}
            }
        }
    }

    pub fn on_raft_output(&mut self, output: RaftOutput) {
        match &output {
            RaftOutput::LeaderChange(leader) => self.latest_leader = *leader,
            RaftOutput::Commit(batch) => self.committed = batch.last_offset,
            RaftOutput::LoadSnapshot { .. } => {}
            _ => return,
        }
        self.queue.push_back(output);
    }

    /// Processes events until the driver is blocked or idle.
    ///
    /// # Errors
    /// Returns the reason if the process must exit.
    pub fn poll(
        &mut self,
        controller: &mut ControllerServer,
        raft: &mut KafkaRaftClient,
        cx: &mut BrokerContext<'_>,
    ) -> Result<(), String> {
        if self.connection_deadline.is_some_and(|at| at <= cx.now()) {
            return Err("Timed out waiting for connection while in state: CONNECTING".to_owned());
        }
        while let Some(result) = self.advance(controller, raft, cx) {
            for request in self.unsent.drain(..) {
                self.zk_client.submit(RequestOwner::Controller(0), request, cx);
            }
            let Err(error) = result else { continue };
            if self.state == DriverState::ZkMigration {
                return Err(format!("Aborting the ZK Migration: {error}"));
            } else if self.last_error.as_ref() != Some(&error) {
                emit(MigrationEvent::Failed(error.as_str().into()), cx);
                self.last_error = Some(error);
            }
        }
        Ok(())
    }

    /// Continues the current event or starts the next one. Returns `None` if the driver has to
    /// wait.
    fn advance(
        &mut self,
        controller: &mut ControllerServer,
        raft: &mut KafkaRaftClient,
        cx: &mut BrokerContext<'_>,
    ) -> Option<EventResult> {
        Some(match self.blocked_on.take() {
            Some(BlockingCall::ZooKeeper { replies, then }) if replies == self.replies.len() => {
                let replies = std::mem::take(&mut self.replies);
                if replies.contains(&Err(SessionExpired)) {
                    Err("the ZooKeeper session expired".to_owned())
                } else {
                    then(self, replies, cx)
                }
            }
            Some(BlockingCall::Copy { .. }) if !self.is_leader() => {
                Err("no longer the active controller".to_owned())
            }
            Some(BlockingCall::Copy { mut batches, awaited }) if awaited <= self.committed => {
                let Some(batch) = batches.pop_front() else {
                    return Some(self.record_copy(awaited));
                };
                if batches.is_empty() {
                    emit(MigrationEvent::CopyEnding, cx);
                }
                let awaited = controller.append_copied(batch, raft, cx).unwrap_or(Offset(i64::MAX));
                self.blocked_on = Some(BlockingCall::Copy { batches, awaited });
                Ok(())
            }
            Some(call) => {
                self.blocked_on = Some(call);
                return None;
            }
            None if self.state != DriverState::Uninitialized && !self.queue.is_empty() => {
                match self.queue.pop_front()? {
                    RaftOutput::LeaderChange(leader) => self.handle_leader_change(leader, cx),
                    change => self.handle_metadata_change(change, cx),
                }
            }
            None if self.poll_at <= cx.now() => self.handle_poll(cx),
            None => return None,
        })
    }

    fn is_leader(&self) -> bool {
        self.leader == self.latest_leader && self.leader.leader == Some(self.config.id)
    }

    fn is_behind_znode(&self) -> bool {
        self.position < (self.znode.kraft_metadata_epoch, self.znode.kraft_metadata_offset)
    }

    fn transition_to(&mut self, state: DriverState, cx: &mut BrokerContext<'_>) -> EventResult {
        let mechanisms = &self.config.kraft_mechanisms;
        invariant!(
            mechanisms,
            self.state.may_become(state),
            "invalid driver state transition from {:?} to {state:?}",
            self.state
        );
        invariant!(
            mechanisms,
            self.propagator.is_some() || state <= DriverState::BecomeController,
            "the driver entered {state:?} without claiming /controller"
        );
        invariant!(
            mechanisms,
            self.znode.is_copied() || state <= DriverState::ZkMigration,
            "the driver entered {state:?} before /migration recorded the migration"
        );
        if std::mem::replace(&mut self.state, state) != state {
            emit(MigrationEvent::Transitioned(state), cx);
            self.poll_at = cx.now();
            self.poll_interval = POLL_INTERVAL_MIN;
            self.last_error = None;
        }
        Ok(())
    }

    // -- events

    /// `KRaftLeaderEvent`. The `/controller` znode is never released.
    fn handle_leader_change(
        &mut self,
        leader: LeaderAndEpoch,
        cx: &mut BrokerContext<'_>,
    ) -> EventResult {
        self.leader = leader;
        if let Some(mut propagator) = self.propagator.take() {
            propagator.channels.close_all(cx);
        }
        self.transition_to(DriverState::Inactive, cx)?;
        if leader.leader != Some(self.config.id) {
            return Ok(());
        }
        self.recover_znode(move |driver, (), cx| {
            driver.znode.kraft_controller_id = driver.config.id;
            driver.znode.kraft_controller_epoch = leader.epoch;
            driver.transition_to(DriverState::WaitForControllerQuorum, cx)
        })
    }

    /// `MetadataChangeEvent`: writes the change to ZooKeeper, updates `/migration`, and only then
    /// notifies the brokers.
    fn handle_metadata_change(
        &mut self,
        change: RaftOutput,
        cx: &mut BrokerContext<'_>,
    ) -> EventResult {
        let is_writing = self.state >= DriverState::KRaftControllerToBrokerComm && self.is_leader();
        let previous = is_writing.then(|| self.image.clone());
        let delta = self.replay(change).map_err(|error| error.to_string())?;
        let Some(previous) = previous else {
            if !delta.brokers.is_empty() || self.state == DriverState::WaitForControllerQuorum {
                self.poll_at = cx.now();
            }
            return Ok(());
        };
        defect!(self.config.kraft_mechanisms, kraft::FailsDualWrite => {
            if self.state == DriverState::DualWrite {
                return Err("the change cannot be written".to_owned());
            }
        });
        let mut writer = self.writer();
        let mut has_changed = !Arc::ptr_eq(&previous, &self.image);
        defect!(self.config.kraft_mechanisms, kraft::DualWriteSkipsNewTopics => {
            has_changed &= self.image.topics.len() <= previous.topics.len();
        });
        if has_changed {
            writer.add_difference(&previous, &self.image);
        }
        self.write_groups(writer.groups, move |driver, (), _| {
            driver.write_znode(driver.position, driver.znode_version, move |driver, (), cx| {
                if let Some(propagator) = &mut driver.propagator
                    && !delta.is_empty()
                {
                    propagator.send_delta(&delta, &previous, &driver.image, cx);
                }
                Ok(())
            })
        })
    }

    fn replay(&mut self, change: RaftOutput) -> Result<MetadataDelta, kafka_wire::Malformed> {
        let mut delta = MetadataDelta::default();
        if let RaftOutput::LoadSnapshot { id, records } = change {
            Arc::make_mut(&mut self.image).load_snapshot(&records, &mut delta)?;
            self.position = (id.epoch, id.offset.0 - 1);
        } else if let RaftOutput::Commit(batch) = change {
            for value in &batch.records {
                match MetadataRecord::decode(value)? {
                    MetadataRecord::NoOp(_) => {}
                    record => Arc::make_mut(&mut self.image).replay(&record, &mut delta),
                }
            }
            self.position = (batch.epoch, batch.last_offset.0);
        }
        Ok(delta)
    }

    /// `PollEvent`
    fn handle_poll(&mut self, cx: &mut BrokerContext<'_>) -> EventResult {
        self.poll_at = cx.now() + self.poll_interval;
        self.poll_interval = self.poll_interval.saturating_mul(2).min(POLL_INTERVAL_MAX);
        match self.state {
            DriverState::Uninitialized => {
                self.recover_znode(|driver, (), cx| driver.transition_to(DriverState::Inactive, cx))
            }
            DriverState::Inactive | DriverState::DualWrite => Ok(()),
            DriverState::WaitForControllerQuorum => self.wait_for_quorum(cx),
            DriverState::WaitForBrokers if self.image.brokers.is_empty() => Ok(()),
            DriverState::WaitForBrokers => {
                self.read_metadata(ZkMetadata::default(), Self::wait_for_brokers)
            }
            DriverState::BecomeController => self.call(
                vec![get_data(CONTROLLER_EPOCH, false), get_data(CONTROLLER, false)],
                Self::claim,
            ),
            DriverState::ZkMigration => self.read_metadata(ZkMetadata::default(), Self::copy),
            DriverState::SyncKRaftToZk if self.is_behind_znode() => Ok(()),
            DriverState::SyncKRaftToZk => self.read_metadata(ZkMetadata::default(), Self::sync),
            DriverState::KRaftControllerToBrokerComm => {
                self.propagator
                    .as_mut()
                    .expect("the driver has claimed /controller")
                    .send_image(&self.image, cx);
                self.transition_to(DriverState::DualWrite, cx)
            }
        }
    }

    // -- states

    fn wait_for_quorum(&mut self, cx: &mut BrokerContext<'_>) -> EventResult {
        let is_ready = |id| {
            self.image.controllers.get(id).is_some_and(|controller| controller.zk_migration_ready)
        };
        let next = match self.image.zk_migration_state {
            _ if self.image.features.is_empty() => self.state,
            ZkMigrationState::PreMigration
                if self.config.quorum.voters.iter().all(|(id, _)| is_ready(id)) =>
            {
                DriverState::WaitForBrokers
            }
            ZkMigrationState::PreMigration => self.state,
            ZkMigrationState::Migration if self.znode.is_copied() => DriverState::BecomeController,
            ZkMigrationState::Migration => {
                emit(MigrationEvent::CopyUnrecorded, cx);
                DriverState::Inactive
            }
            ZkMigrationState::None | ZkMigrationState::PostMigration => DriverState::Inactive,
        };
        self.transition_to(next, cx)
    }

    /// Waits until all ZooKeeper-mode brokers have registered with the quorum. A registration
    /// counts even if the broker is fenced or dead.
    fn wait_for_brokers(&mut self, stored: ZkMetadata, cx: &mut BrokerContext<'_>) -> EventResult {
        let mut missing = stored.brokers();
        missing.retain(|id| {
            !self.image.brokers.get(id).is_some_and(|broker| broker.is_migrating_zk_broker)
        });
        if missing.is_empty() && !stored.children(BROKER_IDS).is_empty() {
            return self.transition_to(DriverState::BecomeController, cx);
        }
        emit(MigrationEvent::AwaitsBrokers(missing[..].into()), cx);
        Ok(())
    }

    /// `KafkaZkClient.tryRegisterKRaftControllerAsActiveController`
    fn claim(&mut self, replies: Vec<ZkReply>, cx: &mut BrokerContext<'_>) -> EventResult {
        let no_epoch = "there is no /controller_epoch";
        let (epoch, stat) = data_and_stat(&replies[0]).ok_or(no_epoch)?;
        let epoch = ControllerEpoch(
            znode::parse_controller_epoch(epoch).ok_or(no_epoch)?.0.saturating_add(1),
        );
        let own = self.leader.epoch;
        let mut writes = vec![set_data(CONTROLLER_EPOCH, epoch.to_string().into(), stat.version)];
        if let Some((json, stat)) = data_and_stat(&replies[1]) {
            if let Some(other) = znode::kraft_epoch_from_json(json).filter(|other| *other >= own) {
                return Err(format!("/controller already has the KRaft epoch {other}"));
            }
            writes.push(MultiOp::Delete { path: CONTROLLER.into(), version: stat.version });
        }
        let json = znode::kraft_controller_json(self.config.id, cx.wall_time().as_millis(), own);
        writes.push(create(CONTROLLER, Some(json)));
        self.call(vec![Request::Multi(writes)], move |driver, replies, cx| {
            driver.epoch_version = new_version(&replies[0], CONTROLLER_EPOCH)?;
            emit(MigrationEvent::Claimed(epoch), cx);
            driver.propagator = Some(MigrationPropagator::new(
                driver.config.clone(),
                epoch,
                ControllerEpoch(own.0),
            ));
            // Only a write reliably returns the znode version, because a read may be stale
            // (KAFKA-16667).
            let position = (driver.znode.kraft_metadata_epoch, driver.znode.kraft_metadata_offset);
            driver.write_znode(position, ANY_VERSION, |driver, (), cx| {
                if !driver.znode.is_copied() {
                    return driver.transition_to(DriverState::ZkMigration, cx);
                } else if driver.image.zk_migration_state == ZkMigrationState::PreMigration {
                    emit(MigrationEvent::CopySkipped, cx);
                }
                driver.transition_to(DriverState::SyncKRaftToZk, cx)
            })
        })
    }

    /// `MigrateMetadataEvent`
    fn copy(&mut self, stored: ZkMetadata, _: &mut BrokerContext<'_>) -> EventResult {
        let begin = BeginTransactionRecord { name: Some("ZK Migration".to_owned()) };
        let mut batches = VecDeque::from([vec![MetadataRecord::BeginTransaction(begin)]]);
        let mut batch = Vec::new();
        for records in stored.records() {
            batch.extend(records);
            defect!(self.config.kraft_mechanisms, kraft::CopiesWithoutConfigs => {
                batch.retain(|record| !matches!(record, MetadataRecord::Config(_)));
            });
            if batch.len() >= self.migration.batch_size_min {
                batches.push_back(std::mem::take(&mut batch));
            }
        }
        batches.extend((!batch.is_empty()).then_some(batch));
        batches.push_back(vec![
            MetadataRecord::zk_migration_state(ZkMigrationState::Migration),
            MetadataRecord::EndTransaction(EmptyRecord {}),
        ]);
        self.blocked_on = Some(BlockingCall::Copy { batches, awaited: self.committed });
        Ok(())
    }

    fn record_copy(&mut self, end: Offset) -> EventResult {
        self.write_znode((self.leader.epoch, end.0), self.znode_version, |driver, (), cx| {
            driver.transition_to(DriverState::SyncKRaftToZk, cx)
        })
    }

    /// `SyncKRaftMetadataEvent` (KAFKA-15010)
    fn sync(&mut self, stored: ZkMetadata, _: &mut BrokerContext<'_>) -> EventResult {
        let mut writer = self.writer();
        writer.add_group(
            stored.children(DELETE_TOPICS).iter().map(|topic| delete(znode::delete_path(topic))),
        );
        writer.add_difference(&stored.image(), &self.image);
        self.write_groups(writer.groups, |driver, (), cx| {
            driver.transition_to(DriverState::KRaftControllerToBrokerComm, cx)
        })
    }

    // -- ZooKeeper calls

    fn call(
        &mut self,
        requests: Vec<Request>,
        then: impl Continuation<Vec<ZkReply>>,
    ) -> EventResult {
        assert!(self.blocked_on.is_none(), "the single-threaded driver is already blocked");
        self.blocked_on =
            Some(BlockingCall::ZooKeeper { replies: requests.len(), then: Box::new(then) });
        self.unsent = requests;
        Ok(())
    }

    fn read_metadata(
        &mut self,
        mut stored: ZkMetadata,
        then: impl Continuation<ZkMetadata>,
    ) -> EventResult {
        let (paths, requests) = stored.next_reads().into_iter().unzip();
        self.call(requests, move |driver, replies, cx| {
            if replies.is_empty() {
                return then(driver, stored, cx);
            }
            stored.add(paths, replies);
            driver.read_metadata(stored, then)
        })
    }

    /// `getOrCreateMigrationState`. Before 3.9.2 an empty znode stopped the driver (KAFKA-19480).
    fn recover_znode(&mut self, then: impl Continuation<()>) -> EventResult {
        self.call(vec![get_data(MIGRATION, false)], move |driver, replies, cx| {
            let found = data_and_stat(&replies[0]);
            if let Some((json, stat)) = found.filter(|(json, _)| !json.is_empty()) {
                driver.znode =
                    MigrationZnode::from_json(json).ok_or("/migration cannot be read")?;
                driver.znode_version = stat.version;
                return then(driver, (), cx);
            }
            let mut first = MigrationZnode::EMPTY;
            let mut writes = Vec::from_iter(found.map(|_| delete(MIGRATION)));
            if driver.migration.begins_after_copy && driver.state == DriverState::Uninitialized {
                first.kraft_metadata_offset = 1;
                let paths =
                    ["/brokers", "/config", "/admin"].into_iter().chain(znode::PERSISTENT_ZK_PATHS);
                writes.extend(paths.map(|path| create(path, None)));
                writes.push(create(CONTROLLER_EPOCH, Some(b"0".to_vec())));
            }
            writes.push(create(MIGRATION, Some(first.to_json())));
            driver.call(writes, |driver, replies, _| match replies.last() {
                Some(Err(error)) if *error != ErrorCode(NODE_EXISTS) => {
                    Err(error.describe(MIGRATION))
                }
                _ => driver.recover_znode(then),
            })
        })
    }

    /// `updateMigrationState`. If the reply is lost, the retry fails, and so does every later write
    /// because the cached znode version is stale.
    fn write_znode(
        &mut self,
        position: (LeaderEpoch, i64),
        version: i32,
        then: impl Continuation<()>,
    ) -> EventResult {
        let mut znode = self.znode;
        (znode.kraft_metadata_epoch, znode.kraft_metadata_offset) = position;
        self.call(
            vec![set_data(MIGRATION, znode.to_json(), version)],
            move |driver, replies, cx| {
                driver.znode_version = new_version(&replies[0], MIGRATION)?;
                driver.znode = znode;
                then(driver, (), cx)
            },
        )
    }

    fn writer(&self) -> KRaftMigrationZkWriter {
        KRaftMigrationZkWriter {
            groups: VecDeque::new(),
            epoch: ControllerEpoch(self.leader.epoch.0),
            release: self.config.release,
        }
    }

    /// Executes the groups of writes sequentially (`retryMigrationRequestsUntilConnected`).
    fn write_groups(
        &mut self,
        mut groups: VecDeque<WriteGroup>,
        then: impl Continuation<()>,
    ) -> EventResult {
        let writes = match groups.pop_front() {
            None => return self.call(Vec::new(), |driver, _, cx| then(driver, (), cx)),
            Some(WriteGroup::Unfenced(write)) => {
                return self.call(vec![write], |driver, _, _| driver.write_groups(groups, then));
            }
            Some(WriteGroup::Fenced(writes)) => writes,
        };
        let requests = (0..writes.len()).rev().zip(&writes).map(|(left, write)| {
            let epoch =
                MultiOp::Check { path: CONTROLLER_EPOCH.into(), version: self.epoch_version };
            let migration = match left {
                0 => set_data(MIGRATION, self.znode.to_json(), self.znode_version),
                _ => MultiOp::Check { path: MIGRATION.into(), version: self.znode_version },
            };
            Request::Multi(vec![epoch, migration, write.clone()])
        });
        self.call(requests.collect(), move |driver, replies, _| {
            for pair in writes.iter().zip(&replies) {
                match pair {
                    (_, Ok(_) | Err(ErrorCode(NODE_EXISTS)))
                    | (MultiOp::Delete { .. }, Err(ErrorCode(NO_NODE))) => {}
                    (_, Err(error)) => return Err(error.describe(MIGRATION)),
                }
            }
            if let Some(last @ Ok(_)) = replies.last() {
                driver.znode_version = new_version(last, MIGRATION)?;
            }
            driver.write_groups(groups, then)
        })
    }
}

fn emit(event: MigrationEvent, cx: &mut BrokerContext<'_>) {
    cx.emit(BrokerEvent::Migration(event));
}

/// The new version of the first znode that the request updated.
fn new_version(reply: &ZkReply, path: &str) -> Result<i32, String> {
    let version = match reply.as_ref().map_err(|error| error.describe(path))? {
        Response::Stat(stat) => Some(stat.version),
        Response::Multi(results) => results.iter().find_map(|result| match result {
            MultiResult::SetData { stat } => Some(stat.version),
            _ => None,
        }),
        _ => None,
    };
    version.ok_or_else(|| format!("{path} was not set"))
}
