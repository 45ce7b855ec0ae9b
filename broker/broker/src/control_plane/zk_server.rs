//! The ZooKeeper control plane (`KafkaServer`): the ZooKeeper session, broker registration, the
//! embedded controller and dynamic configs. See [`startup`] for startup and shutdown, and
//! [`zk_apis`] for request handling.

mod controlled_shutdown;
mod dynamic_config_manager;
mod isr_change_notifier;
mod quorum_observer;
mod startup;
mod startup_znodes;
mod zk_apis;

use std::collections::VecDeque;
use std::convert::Infallible;
use std::mem::take;

use kafka_wire::api_versions::ApiVersionRanges;
use kafka_wire::id::{BrokerEpoch, BrokerId};
use kafka_wire::messages as m;
use machine::{Conn, Input, Instant, Metric, Scrape, SortedMap};
use zookeeper::client::ConnectString;
use zookeeper::id::SessionId;
use zookeeper::wire::client::Response as ZkResponse;

use super::ControlPlane;
use super::alter_partition_manager::AlterPartitionManager;
use super::forwarding_manager::ForwardingManager;
use crate::admin::{AdminDependencies, AdminManager};
use crate::config::KafkaConfig;
use crate::event::BrokerContext;
use crate::kafka_broker::{BrokerOutput, KafkaBroker};
use crate::mechanism::{IsrWrite, ProducerIdAllocation};
use crate::replica::{IsrUpdateResult, RequestId};
use crate::zk::{
    CallContext, Continuation, KafkaZkClient, RequestOwner, ZkCall, ZkClientEvent, ZkError,
    ZkIsrManager,
};
use crate::zk_controller::{Controller, ElectLeadersOperation, ElectLeadersResults};
use dynamic_config_manager::{DynamicConfigEvent, DynamicConfigManager};
use isr_change_notifier::IsrChangeNotifier;
use quorum_observer::QuorumObserver;
use startup::BrokerState;
use startup_znodes::allocate_producer_ids;

pub struct ZkServer {
    broker: KafkaBroker,
    zk_connect: ConnectString,
    state: BrokerState,
    zk_client: KafkaZkClient,
    controller: Controller,
    /// Only present during a migration.
    quorum_observer: Option<Box<QuorumObserver>>,
    admin_manager: AdminManager,
    config_manager: DynamicConfigManager,
    zk_isr_manager: ZkIsrManager,
    isr_change_notifier: IsrChangeNotifier,
    alter_partition_manager: AlterPartitionManager,
    forwarding_manager: ForwardingManager,
    /// Elections whose responses wait until the metadata cache contains the new leaders
    /// (`DelayedElectLeader`).
    delayed_elections: Vec<(ElectLeadersOperation, ElectLeadersResults)>,
    /// The ZooKeeper session in which the broker last registered.
    registration_session: SessionId,
    expired_sessions: u64,
    /// Requests that wait until the configs of their topics are loaded.
    requests_awaiting_configs: Vec<(RequestId, m::LeaderAndIsrRequest, i16)>,
    /// LeaderAndIsr requests that are being applied, with the time at which each takes effect.
    leader_and_isr_requests: VecDeque<(Instant, RequestId, m::LeaderAndIsrRequest, i16)>,
    /// UpdateMetadata requests that wait for `replicaStateChangeLock`.
    blocked_metadata_updates: Vec<(RequestId, m::UpdateMetadataRequest)>,
    /// The continuations of pending ZooKeeper requests, by request number.
    zk_calls: SortedMap<u64, Continuation<ServerTask, Infallible>>,
    last_zk_call: u64,
    zk_client_events: Vec<ZkClientEvent>,
    config_events: Vec<DynamicConfigEvent>,
}

type ServerTask = Box<dyn FnOnce(&mut ZkServer, &mut BrokerContext<'_>) + Send>;

/// Borrows the components that the admin manager needs for one call.
macro_rules! admin_dependencies {
    ($self:ident) => {
        AdminDependencies {
            zk_client: &mut $self.zk_client,
            metadata_cache: &$self.broker.metadata_cache,
            is_controller: $self.controller.is_active(),
            forwards_creation: $self.broker.replica_manager.has_quorum_controller(),
        }
    };
}
use admin_dependencies;

impl ControlPlane for ZkServer {
    fn broker(&self) -> &KafkaBroker {
        &self.broker
    }

    fn broker_mut(&mut self) -> &mut KafkaBroker {
        &mut self.broker
    }

    fn handle(&mut self, input: &Input, cx: &mut BrokerContext<'_>) {
        if let Some(observer) = &mut self.quorum_observer {
            observer.handle(input, cx);
        }
        match input {
            Input::Booted => self.startup(cx),
            Input::Stop => self.shutdown(cx),
            Input::Opened { conn, .. }
            | Input::Received { conn, .. }
            | Input::Drained { conn }
            | Input::Closed { conn, .. } => self.handle_connection_input(*conn, input, cx),
            Input::Synced { .. } | Input::DiskReady { .. } => {}
            Input::Woke => self.handle_timeouts(cx),
        }
    }

    fn handle_output(&mut self, output: BrokerOutput, cx: &mut BrokerContext<'_>) {
        let KafkaConfig { id, mechanisms, .. } = &*self.broker.config;
        match output {
            BrokerOutput::Request(request) => self.handle_request(request, cx),
            BrokerOutput::ProposeIsr(proposal) => match mechanisms.isr_write {
                IsrWrite::AlterPartition => self.alter_partition_manager.submit(proposal),
                IsrWrite::Blocking | IsrWrite::NonBlocking => {
                    let replicas = &mut self.broker.replica_manager;
                    self.zk_isr_manager.submit(proposal, replicas, &mut self.zk_client, cx);
                }
            },
            BrokerOutput::AllocateProducerIds => match mechanisms.producer_id_allocation {
                ProducerIdAllocation::FromController => {
                    self.forwarding_manager.allocate_producer_ids(&self.broker, cx)
                }
                ProducerIdAllocation::FromZookeeper => {
                    self.call_zk(allocate_producer_ids(*id), cx, |server, block, cx| {
                        server.broker.add_producer_ids(block.unwrap_or_default(), cx);
                    });
                }
            },
            BrokerOutput::LogsLoaded => self.handle_logs_loaded(cx),
            BrokerOutput::LogsClosed => self.handle_logs_closed(cx),
        }
    }

    fn poll(&mut self, cx: &mut BrokerContext<'_>) -> bool {
        let is_busy = self.handle_admin_outputs(cx)
            | self.handle_controller_outputs(cx)
            | self.handle_zk_events(cx)
            | self.handle_config_events(cx)
            | self.resume_metadata_updates(cx)
            | self.poll_quorum_observer(cx);
        let controller = &|broker: &KafkaBroker| {
            if broker.replica_manager.has_quorum_controller() {
                return self.quorum_observer.as_ref()?.controller_address();
            }
            let metadata = &broker.metadata_cache;
            metadata.broker_address(metadata.controller?, &broker.config.inter_broker_listener)
        };
        is_busy
            | self.alter_partition_manager.poll(controller, &mut self.broker, cx)
            | self.forwarding_manager.poll(controller, &mut self.broker, cx)
    }

    fn wake_at(&self) -> Option<Instant> {
        Instant::earliest([
            self.zk_client.wake_at(),
            self.controller.wake_at(),
            self.admin_manager.wake_at(),
            self.isr_change_notifier.wake_at(),
            self.alter_partition_manager.wake_at(),
            self.forwarding_manager.channel.wake_at(),
            self.next_delayed_election(),
            self.leader_and_isr_requests.front().map(|(at, ..)| *at),
            self.state.wake_at(),
            self.quorum_observer.as_ref().and_then(|observer| observer.wake_at()),
        ])
    }

    fn state_name(&self) -> &'static str {
        self.state.name()
    }

    fn scrape(&self, scrape: &mut Scrape) {
        scrape.add(Metric::BrokerState, self.state.reported() as u8);
        scrape.add(Metric::ZooKeeperExpires, self.expired_sessions);
        if self.state.has_replica_manager() {
            self.broker.scrape(scrape);
            self.controller.scrape(scrape);
        }
    }

    fn is_registered(&self) -> bool {
        self.zk_client.session() == self.registration_session
            && self.broker.epoch() != BrokerEpoch::UNKNOWN
    }

    fn is_controller(&self) -> bool {
        self.controller.is_active()
    }

    fn known_controller(&self) -> Option<BrokerId> {
        self.broker.metadata_cache.controller
    }
}

impl ZkServer {
    pub fn new(config: &KafkaConfig, zk_connect: ConnectString) -> Self {
        let broker =
            KafkaBroker::new(config, ApiVersionRanges::for_zookeeper_broker(config.release));
        Self {
            state: BrokerState::NotRunning,
            zk_client: new_zk_client(config, zk_connect.clone()),
            controller: Controller::new(config),
            quorum_observer: None,
            admin_manager: AdminManager::new(config),
            config_manager: DynamicConfigManager::new(broker.config.clone()),
            zk_isr_manager: ZkIsrManager::new(broker.config.clone()),
            isr_change_notifier: IsrChangeNotifier::default(),
            alter_partition_manager: AlterPartitionManager::new(config),
            forwarding_manager: ForwardingManager::new(config),
            delayed_elections: Vec::new(),
            registration_session: SessionId::NONE,
            expired_sessions: 0,
            requests_awaiting_configs: Vec::new(),
            leader_and_isr_requests: VecDeque::new(),
            blocked_metadata_updates: Vec::new(),
            zk_calls: SortedMap::new(),
            last_zk_call: 0,
            zk_client_events: Vec::new(),
            config_events: Vec::new(),
            broker,
            zk_connect,
        }
    }

    fn handle_connection_input(&mut self, conn: Conn, input: &Input, cx: &mut BrokerContext<'_>) {
        if self.controller.owns(conn) {
            self.controller.handle(input, &mut self.zk_client, cx);
        } else if self.zk_client.owns(conn) {
            self.zk_client.handle(input, cx, &mut self.zk_client_events);
        } else {
            self.alter_partition_manager.channel.handle(input, cx);
            self.forwarding_manager.channel.handle(input, cx);
            self.advance_controlled_shutdown(cx, |shutdown, cx| shutdown.handle(input, cx));
        }
    }

    fn handle_timeouts(&mut self, cx: &mut BrokerContext<'_>) {
        let now = cx.now();
        let is_due = |at: Option<Instant>| at.is_some_and(|at| at <= now);
        if is_due(self.zk_client.wake_at()) {
            self.zk_client.handle(&Input::Woke, cx, &mut self.zk_client_events);
        }
        if is_due(self.controller.wake_at()) {
            self.controller.handle(&Input::Woke, &mut self.zk_client, cx);
        }
        if is_due(self.admin_manager.wake_at()) {
            self.admin_manager.complete_delayed(&admin_dependencies!(self), now);
        }
        if let Some(request) = self.isr_change_notifier.maybe_propagate_isr_changes(now) {
            let write = ZkCall::request(request, |reply, _| ZkCall::Done(reply));
            self.call_zk(write, cx, |server, reply, _| {
                server.isr_change_notifier.handle_reply(reply.is_ok());
            });
        }
        self.apply_leader_and_isr_requests(cx);
        if is_due(self.next_delayed_election()) {
            self.complete_elections(cx);
        }
        if is_due(self.state.wake_at()) {
            self.handle_state_timeout(cx);
        }
    }

    fn handle_zk_events(&mut self, cx: &mut BrokerContext<'_>) -> bool {
        if self.zk_client_events.is_empty() {
            return false;
        }
        for event in take(&mut self.zk_client_events) {
            match event {
                ZkClientEvent::Connected { new_session } => {
                    self.handle_zk_connected(new_session, cx);
                }
                ZkClientEvent::Expired => {
                    self.expired_sessions += 1;
                    self.handle_session_expired(cx);
                }
                ZkClientEvent::Closed => self.handle_session_closed(cx),
                ZkClientEvent::WatchFired { kind, path } => {
                    if *path == *crate::zk::znode::CONFIG_CHANGES {
                        self.config_manager.process_notifications(&mut self.zk_client, cx);
                    } else {
                        self.controller.watch_fired(kind, &path, &mut self.zk_client, cx);
                    }
                }
                ZkClientEvent::Reply { owner, result } => self.handle_zk_reply(owner, result, cx),
            }
        }
        true
    }

    fn handle_zk_reply(
        &mut self,
        owner: RequestOwner,
        reply: Result<ZkResponse, ZkError>,
        cx: &mut BrokerContext<'_>,
    ) {
        match owner {
            RequestOwner::ReplicaManager(number) => {
                let replicas = &self.broker.replica_manager;
                let zk_client = &mut self.zk_client;
                let completed =
                    self.zk_isr_manager.handle_reply(number, reply, replicas, zk_client, cx);
                let Some((proposal, result)) = completed else { return };
                self.broker.complete_isr_update(&proposal, result, cx);
                if matches!(result, IsrUpdateResult::Committed { .. }) {
                    self.isr_change_notifier.record_isr_change(proposal.partition, cx.now());
                }
            }
            RequestOwner::Controller(number) => {
                self.controller.zk_reply(number, reply, &mut self.zk_client, cx);
            }
            RequestOwner::Admin(number) => {
                self.admin_manager.zk_reply(number, reply, &mut admin_dependencies!(self), cx);
            }
            RequestOwner::DynamicConfig => {
                let events = &mut self.config_events;
                self.config_manager.handle_reply(reply, &mut self.zk_client, cx, events);
            }
            RequestOwner::Server(number) => {
                let Some(continuation) = self.zk_calls.remove(&number) else { return };
                let session = self.zk_client.session();
                let metadata_cache = &self.broker.metadata_cache;
                let call = continuation(reply, &mut CallContext { session, metadata_cache, cx });
                self.advance_zk_call(call, cx);
            }
        }
    }

    /// Executes a ZooKeeper call, then calls `then` with the result.
    fn call_zk<T: Send + 'static, E: Send + 'static>(
        &mut self,
        call: ZkCall<T, E>,
        cx: &mut BrokerContext<'_>,
        then: impl FnOnce(&mut Self, Result<T, E>, &mut BrokerContext<'_>) + Send + 'static,
    ) {
        let call = call.then(|result| {
            let task: ServerTask = Box::new(|server, cx| then(server, result, cx));
            ZkCall::Done(Ok(task))
        });
        self.advance_zk_call(call, cx);
    }

    fn advance_zk_call(
        &mut self,
        call: ZkCall<ServerTask, Infallible>,
        cx: &mut BrokerContext<'_>,
    ) {
        match call {
            ZkCall::Done(Ok(task)) => task(self, cx),
            ZkCall::Request(request, continuation) => {
                self.last_zk_call += 1;
                self.zk_calls.insert(self.last_zk_call, continuation);
                self.zk_client.submit(RequestOwner::Server(self.last_zk_call), request, cx);
            }
        }
    }
}

fn new_zk_client(config: &KafkaConfig, connect: ConnectString) -> KafkaZkClient {
    KafkaZkClient::new(connect, config.zookeeper_session_timeout, config.zookeeper_in_flight_max)
}
