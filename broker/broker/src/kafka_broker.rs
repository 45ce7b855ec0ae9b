//! The part of a broker that is common to ZooKeeper and KRaft mode (`KafkaBroker`): connections,
//! replicas and coordinators. The control plane assigns leader and follower roles and handles the
//! broker's [`BrokerOutput`]s. Requests are dispatched in [`kafka_apis`].

mod alter_replica_log_dirs;
mod describe_log_dirs;
mod describe_producers;
mod disabled_groups;
mod kafka_apis;
mod leader_hints;
mod producer_id_manager;
mod transactional_writes;
mod write_txn_markers;

use std::collections::VecDeque;
use std::sync::Arc;

use kafka_wire::api_versions::ApiVersionRanges;
use kafka_wire::id::BrokerEpoch;
use machine::{Input, Instant, ListenError, Peer, Scrape, SortedMap};

use crate::config::{Endpoint, KafkaConfig};
use crate::coordinator::{AddPartitionsToTxnManager, GroupCoordinator, TransactionCoordinator};
use crate::event::{BrokerContext, BrokerEvent};
use crate::metadata_cache::MetadataCache;
use crate::replica::{IsrProposal, IsrUpdateResult, ReplicaEvent, ReplicaManager, RequestId};
use crate::socket_server::{IncomingRequest, SocketServer};
use producer_id_manager::ProducerIdManager;
use transactional_writes::TransactionalWrite;
use write_txn_markers::MarkerAppends;

/// Kafka's error message for a listener that cannot be bound.
pub fn bind_failure(at: &Endpoint, error: ListenError) -> String {
    let reason = match error {
        ListenError::AddressInUse => "Address already in use",
        ListenError::AddressNotAvailable => "Cannot assign requested address",
    };
    format!("Socket server failed to bind to {}:{}: {reason}.", at.host, at.port)
}

/// A request from the broker to its control plane.
pub enum BrokerOutput {
    /// A request that reads or changes metadata.
    Request(IncomingRequest),
    /// The control plane replies by calling [`KafkaBroker::complete_isr_update`].
    ProposeIsr(IsrProposal),
    /// The control plane replies by calling [`KafkaBroker::add_producer_ids`].
    AllocateProducerIds,
    LogsLoaded,
    LogsClosed,
}

pub struct KafkaBroker {
    pub config: Arc<KafkaConfig>,
    pub socket_server: SocketServer,
    pub replica_manager: ReplicaManager,
    pub replica_events: Vec<ReplicaEvent>,
    pub metadata_cache: MetadataCache,
    pub group_coordinator: GroupCoordinator,
    transaction_coordinator: TransactionCoordinator,
    add_partitions_manager: AddPartitionsToTxnManager,
    transactional_writes: SortedMap<RequestId, TransactionalWrite>,
    marker_appends: MarkerAppends,
    producer_id_manager: ProducerIdManager,
    pub outputs: VecDeque<BrokerOutput>,
    /// Whether the current input may have changed the control plane or the coordinators. Produce
    /// and Fetch requests do not, so those components are not polled for outputs and deadlines
    /// after such a request. Measured with callgrind on a ZooKeeper-mode sweep, polling costs 2,400
    /// instructions, an average input costs 6,800, and two out of three inputs can skip polling.
    pub control_plane_changed: bool,
    pub has_exited: bool,
}

impl KafkaBroker {
    pub fn new(config: &KafkaConfig, api_versions: ApiVersionRanges) -> Self {
        Self {
            config: Arc::new(config.clone()),
            socket_server: SocketServer::new(config, api_versions),
            replica_manager: ReplicaManager::new(config),
            replica_events: Vec::new(),
            metadata_cache: MetadataCache::default(),
            group_coordinator: GroupCoordinator::new(config),
            transaction_coordinator: TransactionCoordinator::new(config),
            add_partitions_manager: AddPartitionsToTxnManager::new(config),
            transactional_writes: SortedMap::new(),
            marker_appends: MarkerAppends::default(),
            producer_id_manager: ProducerIdManager::default(),
            outputs: VecDeque::new(),
            control_plane_changed: true,
            has_exited: false,
        }
    }

    /// Returns false if the input may also concern the control plane.
    pub fn handle(&mut self, input: &Input, cx: &mut BrokerContext<'_>) -> bool {
        // Data on replica fetcher connections affects nothing else, and client requests set
        // `control_plane_changed` when they are handled.
        self.control_plane_changed |= match input {
            Input::Received { conn, .. } => {
                !self.replica_manager.owns(*conn) && !self.socket_server.owns(*conn)
            }
            _ => true,
        };
        match input {
            Input::Booted | Input::Stop => {}
            Input::Opened { conn, .. }
            | Input::Received { conn, .. }
            | Input::Drained { conn }
            | Input::Closed { conn, .. } => {
                let is_accepted = match input {
                    Input::Opened { peer: Peer::Accepted { listener, .. }, .. } => {
                        self.socket_server.has_listener(listener)
                    }
                    _ => false,
                };
                if is_accepted || self.socket_server.owns(*conn) {
                    self.socket_server.handle(input, cx);
                } else if self.replica_manager.owns(*conn) {
                    self.handle_replica_input(input, cx);
                } else if self.transaction_coordinator.owns(*conn) {
                    self.transaction_coordinator.handle(input, cx);
                } else if self.add_partitions_manager.owns(*conn) {
                    self.add_partitions_manager.handle(input, cx);
                } else {
                    return false;
                }
                return true;
            }
            Input::Synced { ticket, .. } | Input::DiskReady { ticket } => {
                self.handle_replica_input(input, cx);
                if self.transaction_coordinator.awaits(*ticket) {
                    self.transaction_coordinator.load(&self.replica_manager, cx);
                }
                if self.group_coordinator.awaits(*ticket) {
                    self.group_coordinator.load(&self.replica_manager, cx);
                }
            }
            Input::Woke => self.handle_timeouts(cx),
        }
        false
    }

    fn handle_replica_input(&mut self, input: &Input, cx: &mut BrokerContext<'_>) {
        let metadata = &self.metadata_cache;
        self.replica_manager.handle(input, metadata, cx, &mut self.replica_events);
    }

    fn handle_timeouts(&mut self, cx: &mut BrokerContext<'_>) {
        let now = cx.now();
        let is_due = |at: Option<Instant>| at.is_some_and(|at| at <= now);
        if is_due(self.replica_manager.wake_at()) {
            self.handle_replica_input(&Input::Woke, cx);
        }
        if is_due(self.transaction_coordinator.wake_at()) {
            self.transaction_coordinator.handle(&Input::Woke, cx);
        }
        if is_due(self.add_partitions_manager.wake_at()) {
            self.add_partitions_manager.handle(&Input::Woke, cx);
        }
        if is_due(self.group_coordinator.wake_at()) {
            self.group_coordinator.handle_timeouts(cx);
        }
    }

    pub fn coordinators_wake_at(&self) -> Option<Instant> {
        Instant::earliest([
            self.group_coordinator.wake_at(),
            self.transaction_coordinator.wake_at(),
            self.add_partitions_manager.wake_at(),
        ])
    }

    pub fn scrape(&self, scrape: &mut Scrape) {
        self.replica_manager.scrape(scrape);
        self.socket_server.scrape(scrape);
    }

    /// The broker epoch of the latest registration, or `UNKNOWN`.
    pub fn epoch(&self) -> BrokerEpoch {
        self.replica_manager.broker_epoch()
    }

    pub fn set_registered(&mut self, epoch: BrokerEpoch, cx: &mut BrokerContext<'_>) {
        cx.emit(BrokerEvent::Registered { epoch });
        self.replica_manager.set_broker_epoch(epoch);
    }

    /// Clients cannot reach a KRaft controller, so an arbitrary broker is advertised as the
    /// controller.
    pub fn name_any_broker_as_controller(&mut self, cx: &mut BrokerContext<'_>) {
        let alive: Vec<_> = self.metadata_cache.brokers.keys().copied().collect();
        self.metadata_cache.controller = cx.rng("controller for clients").choose(&alive).copied();
    }

    pub fn start_serving(&mut self, cx: &mut BrokerContext<'_>) {
        cx.emit(BrokerEvent::Serving);
        self.socket_server.start_processing_requests(cx);
    }

    pub fn complete_isr_update(
        &mut self,
        proposal: &IsrProposal,
        result: IsrUpdateResult,
        cx: &mut BrokerContext<'_>,
    ) {
        let metadata = &self.metadata_cache;
        let events = &mut self.replica_events;
        self.replica_manager.complete_isr_update(proposal, result, metadata, cx, events);
    }

    /// Closes all connections and logs: [`BrokerOutput::LogsClosed`] follows.
    pub fn shutdown(&mut self, cx: &mut BrokerContext<'_>) {
        self.socket_server.shutdown(cx);
        self.transaction_coordinator.shutdown(cx);
        self.add_partitions_manager.shutdown(cx);
        self.replica_manager.shutdown(cx, &mut self.replica_events);
    }

    pub fn exit(&mut self, code: i32, reason: &str, cx: &mut BrokerContext<'_>) {
        self.has_exited = true;
        cx.exit(code, reason);
    }
}
