//! The controller of a KRaft process (`ControllerServer`). It serves the controller listeners,
//! passes quorum requests to the Raft client, and runs a [`QuorumController`] while this node leads
//! the metadata log.
//!
//! A response is deferred until all previously written records are committed, including those of
//! other requests, because the response may reflect them. If leadership is lost first, the response
//! becomes NOT_CONTROLLER, although the next leader may still commit the records.

mod alter_configs;
mod controller_apis;
mod controller_registration_manager;
mod delete_topics;
mod describe;
mod update_features;

use std::collections::VecDeque;

use bytes::Bytes;
use kafka_wire::api_versions::ApiVersionRanges;
use kafka_wire::id::{BrokerId, ControllerEpoch, LeaderEpoch, Offset};
use kafka_wire::messages as m;
use kafka_wire::{Request, RequestError, Response, decode_request, encode_response, error};
use kraft::controller::{
    ControllerEvent, MetadataChange, QuorumController, QuorumControllerConfig,
};
use kraft::metadata::{MetadataImage, MetadataRecord, ZkMigrationState};
use kraft::raft::{KafkaRaftClient, RaftOutput, is_raft_request};
use machine::{Countdowns, Input, Instant, ListenError, Metric, Peer, Scrape, defect};

use crate::config::{Endpoint, KafkaConfig};
use crate::event::{BrokerContext, BrokerEvent, Reassignment};
use crate::replica::RequestId;
use crate::socket_server::{IncomingRequest, SocketServer};
use controller_apis::ControllerApis;
use controller_registration_manager::ControllerRegistrationManager;

pub struct ControllerServer {
    config: KafkaConfig,
    socket_server: SocketServer,
    /// `None` before startup and after shutdown.
    registration: Option<ControllerRegistrationManager>,
    leadership: Option<ControllerLeadership>,
    /// Raft requests that arrived in an Envelope.
    forwarded_to_raft: Vec<RequestId>,
}

struct ControllerLeadership {
    epoch: LeaderEpoch,
    controller: QuorumController,
    /// Uncommitted batches in offset order (`DeferredEventQueue`).
    uncommitted: VecDeque<UncommittedBatch>,
}

struct UncommittedBatch {
    last_offset: Offset,
    changes: Vec<MetadataChange>,
    responses: Vec<(ControllerRequest, Response)>,
}

struct ControllerRequest {
    id: RequestId,
    body: Box<Request>,
    /// For a forwarded request (KIP-590), the version and correlation id of the client's original
    /// request.
    forwarded: Option<(i16, i32)>,
    /// The offset of the last record written for this request.
    last_offset: Option<Offset>,
}

impl ControllerServer {
    pub fn new(config: &KafkaConfig) -> Self {
        Self {
            config: config.clone(),
            socket_server: SocketServer::for_controller(config),
            registration: None,
            leadership: None,
            forwarded_to_raft: Vec::new(),
        }
    }

    /// # Errors
    /// Returns the endpoint and the error if a listener cannot be bound.
    pub fn start(&mut self, cx: &mut BrokerContext<'_>) -> Result<(), (Endpoint, ListenError)> {
        self.socket_server.bind(cx)?;
        self.socket_server.start_processing_requests(cx);
        self.registration = Some(ControllerRegistrationManager::new(&self.config, cx));
        Ok(())
    }

    pub fn shutdown(&mut self, cx: &mut BrokerContext<'_>) {
        self.renounce(cx);
        if let Some(registration) = self.registration.take() {
            registration.close(cx);
            self.socket_server.shutdown(cx);
        }
    }

    pub fn set_features(&mut self, features: m::ApiVersionsResponse) {
        self.socket_server.set_features(features);
    }

    /// Whether the input belongs to one of the controller's connections.
    pub fn owns(&self, input: &Input) -> bool {
        match input {
            Input::Opened { peer: Peer::Accepted { listener, .. }, .. } => {
                self.socket_server.has_listener(listener)
            }
            Input::Opened { conn, .. }
            | Input::Received { conn, .. }
            | Input::Drained { conn }
            | Input::Closed { conn, .. } => {
                self.socket_server.owns(*conn)
                    || self
                        .registration
                        .as_ref()
                        .is_some_and(|registration| registration.owns(*conn))
            }
            _ => false,
        }
    }

    pub fn list_countdowns(&self, countdowns: &mut Countdowns) {
        if let Some(leadership) = &self.leadership {
            leadership.controller.cluster_control.list_countdowns(countdowns);
        }
    }

    /// Every controller, active or not, reports the counts in its own `image`
    /// (`ControllerMetadataMetricsPublisher`). Without a quorum, they do not change.
    pub fn scrape(&self, image: &MetadataImage, scrape: &mut Scrape) {
        let fenced = image.brokers.values().filter(|broker| broker.fenced).count();
        let (mut offline, mut imbalanced) = (0, 0);
        for (_, partition) in image.partitions() {
            offline += usize::from(!partition.leader.is_some());
            imbalanced += usize::from(partition.replicas.first() != Some(&partition.leader));
        }
        scrape.add(Metric::ActiveControllerCount, self.leadership.is_some());
        scrape.add(Metric::OfflinePartitionsCount, offline);
        scrape.add(Metric::ActiveBrokerCount, image.brokers.len() - fenced);
        scrape.add(Metric::FencedBrokerCount, fenced);
        scrape.add(Metric::PreferredReplicaImbalanceCount, imbalanced);
    }

    /// Adds the error counts of the controller's listeners.
    pub fn scrape_requests(&self, scrape: &mut Scrape) {
        self.socket_server.scrape(scrape);
    }

    pub fn wake_at(&self) -> Option<Instant> {
        Instant::earliest([
            self.leadership.as_ref().and_then(|leadership| leadership.controller.wake_at()),
            self.registration.as_ref().and_then(ControllerRegistrationManager::wake_at),
        ])
    }

    /// Handles the inputs that it [owns](Self::owns), and [`Input::Woke`].
    pub fn handle(
        &mut self,
        input: &Input,
        image: &MetadataImage,
        raft: &mut KafkaRaftClient,
        cx: &mut BrokerContext<'_>,
    ) {
        let Some(registration) = &mut self.registration else { return };
        registration.handle(input, cx);
        self.socket_server.handle(input, cx);
        self.process_requests(image, raft, cx);
        while let (Input::Woke, Some(leadership)) = (input, &mut self.leadership)
            && cx.with_component("controller", BrokerEvent::Controller, |cx| {
                leadership.controller.run_task(cx)
            })
        {
            self.append_batch(raft, cx);
        }
    }

    /// The image already includes any records that `output` reports as committed.
    pub fn on_raft_output(
        &mut self,
        output: &RaftOutput,
        image: &MetadataImage,
        raft: &mut KafkaRaftClient,
        cx: &mut BrokerContext<'_>,
    ) {
        let Some(registration) = &mut self.registration else { return };
        registration.poll(image, raft, cx);
        match output {
            RaftOutput::Response { request, frame } => {
                self.send_raft_response(RequestId(*request), frame.clone(), cx);
            }
            RaftOutput::Commit(batch) => self.complete_up_to(batch.epoch, batch.last_offset, cx),
            RaftOutput::LeaderChange(change) => {
                self.renounce(cx);
                if change.leader == Some(self.config.id) {
                    self.claim(change.epoch, image, raft, cx);
                }
            }
            _ => {}
        }
        self.process_requests(image, raft, cx);
    }

    /// Appends records migrated from ZooKeeper (`MigrationRecordConsumer`). Returns the last
    /// offset, or `None` if this controller is not active.
    pub fn append_copied(
        &mut self,
        records: Vec<MetadataRecord>,
        raft: &mut KafkaRaftClient,
        cx: &mut BrokerContext<'_>,
    ) -> Option<Offset> {
        let metadata = &mut self.leadership.as_mut()?.controller.metadata;
        records.into_iter().for_each(|record| metadata.write(record));
        self.append_batch(raft, cx)
    }

    fn claim(
        &mut self,
        epoch: LeaderEpoch,
        image: &MetadataImage,
        raft: &mut KafkaRaftClient,
        cx: &mut BrokerContext<'_>,
    ) {
        let own = &self.config;
        cx.emit(BrokerEvent::Controller(ControllerEvent::Activated { epoch }));
        let config = QuorumControllerConfig {
            node_id: own.id,
            release: own.release,
            mechanisms: own.kraft_mechanisms.clone(),
            cluster_id: raft.cluster_id().to_owned(),
            session_timeout: own.broker_session_timeout,
            idle_interval_max: own.metadata_idle_interval_max,
            imbalance_check_interval: own
                .auto_leader_rebalance
                .then_some(own.imbalance_check_interval),
            unclean_election_interval: own.unclean_election_interval,
            unclean_leader_election: own.topic_defaults.unclean_leader_election,
            min_insync_replicas: own.topic_defaults.min_insync_replicas,
            num_partitions: own.num_partitions,
            replication_factor: own.replication_factor,
            replaces_registration: own.replaces_registration,
            first_migration_state: match own.migration {
                None => ZkMigrationState::None,
                Some(migration) if migration.begins_after_copy => ZkMigrationState::Migration,
                Some(_) => ZkMigrationState::PreMigration,
            },
            inter_broker_listener: own.inter_broker_listener.clone(),
        };
        let controller = QuorumController::activate(config, image.clone(), cx.now());
        let uncommitted = VecDeque::new();
        self.leadership = Some(ControllerLeadership { epoch, controller, uncommitted });
        self.append_batch(raft, cx);
    }

    fn renounce(&mut self, cx: &mut BrokerContext<'_>) {
        let Some(ControllerLeadership { epoch, uncommitted, .. }) = self.leadership.take() else {
            return;
        };
        cx.emit(BrokerEvent::Controller(ControllerEvent::Renounced { epoch }));
        for (request, _) in uncommitted.into_iter().flat_map(|batch| batch.responses) {
            self.reject(&request, cx);
        }
    }

    /// Appends the records that the controller generated and returns the last offset. If the Raft
    /// client has resigned but not yet reported it, the controller renounces leadership.
    fn append_batch(
        &mut self,
        raft: &mut KafkaRaftClient,
        cx: &mut BrokerContext<'_>,
    ) -> Option<Offset> {
        let ControllerLeadership { epoch, controller, uncommitted } = self.leadership.as_mut()?;
        let (records, changes) = controller.take_batch(cx.now());
        if records.is_empty() {
            return None;
        }
        let appended =
            cx.with_component("raft", BrokerEvent::Raft, |cx| raft.append(*epoch, records, cx));
        match appended {
            Some(last_offset) => {
                uncommitted.push_back(UncommittedBatch { last_offset, changes, responses: vec![] });
            }
            None => self.renounce(cx),
        }
        appended
    }

    fn complete_up_to(&mut self, epoch: LeaderEpoch, offset: Offset, cx: &mut BrokerContext<'_>) {
        while let Some(leadership) =
            self.leadership.as_mut().filter(|leadership| leadership.epoch == epoch)
            && let Some(batch) =
                leadership.uncommitted.pop_front_if(|batch| batch.last_offset <= offset)
        {
            for change in batch.changes {
                let epoch = ControllerEpoch(epoch.0);
                report_metadata_change(change, epoch, &mut |event| cx.emit(event));
            }
            for (request, response) in &batch.responses {
                self.respond(request, response, cx);
            }
        }
    }

    fn process_requests(
        &mut self,
        image: &MetadataImage,
        raft: &mut KafkaRaftClient,
        cx: &mut BrokerContext<'_>,
    ) {
        while let Some(IncomingRequest { id, listener, body, .. }) =
            self.socket_server.next_request(cx)
        {
            self.socket_server.release_handler(id);
            match *body {
                Request::Envelope(envelope) => {
                    self.handle_envelope(id, envelope.request_data, raft, cx)
                }
                Request::DescribeCluster(body) => {
                    let response = describe::describe_cluster(&body, &listener, image, raft);
                    self.socket_server.send_response(id, &response.into(), cx);
                }
                Request::DescribeConfigs(body) => {
                    let response = describe::describe_configs(&body, image, &self.config);
                    self.socket_server.send_response(id, &response.into(), cx);
                }
                _ => {
                    let request =
                        ControllerRequest { id, body, forwarded: None, last_offset: None };
                    self.handle_request(request, raft, cx);
                }
            }
        }
        while let Some((id, frame)) = self.socket_server.next_raft_request() {
            cx.with_component("raft", BrokerEvent::Raft, |cx| raft.handle_request(id.0, frame, cx));
        }
    }

    fn handle_envelope(
        &mut self,
        id: RequestId,
        frame: Bytes,
        raft: &mut KafkaRaftClient,
        cx: &mut BrokerContext<'_>,
    ) {
        if self.leadership.is_none() {
            return self.send_envelope(id, Err(error::NOT_CONTROLLER), cx);
        } else if is_raft_request(&frame) {
            self.forwarded_to_raft.push(id);
            cx.with_component("raft", BrokerEvent::Raft, |cx| raft.handle_request(id.0, frame, cx));
            return;
        }
        match decode_request(frame, &ApiVersionRanges::for_controller(self.config.release)) {
            Ok(inner) if inner.body.api().is_forwarded() => {
                let body = inner.body.into();
                let forwarded = Some((inner.version, inner.correlation_id));
                let request = ControllerRequest { id, body, forwarded, last_offset: None };
                self.handle_request(request, raft, cx);
            }
            Err(RequestError::Unsupported { .. }) => {
                self.send_envelope(id, Err(error::UNSUPPORTED_VERSION), cx);
            }
            _ => self.send_envelope(id, Err(error::INVALID_REQUEST), cx),
        }
    }

    fn handle_request(
        &mut self,
        mut request: ControllerRequest,
        raft: &mut KafkaRaftClient,
        cx: &mut BrokerContext<'_>,
    ) {
        let Some(leadership) = &mut self.leadership else { return self.reject(&request, cx) };
        let runs_in_pre_migration = matches!(
            *request.body,
            Request::BrokerRegistration(_)
                | Request::BrokerHeartbeat(_)
                | Request::ControllerRegistration(_)
                | Request::UnregisterBroker(_)
        );
        if leadership.controller.metadata.is_in_pre_migration() && !runs_in_pre_migration {
            return self.reject(&request, cx);
        }
        let config = &self.config;
        let controller = Some(&mut leadership.controller);
        let apis = ControllerApis {
            config,
            controller,
            next_offset: raft.next_append_offset(),
            kraft_version: raft.kraft_version(),
        };
        let Some(response) = apis.handle(&request.body, cx) else {
            return self.socket_server.close_connection(request.id, cx);
        };
        request.last_offset = self.append_batch(raft, cx);
        match self.leadership.as_mut().map(|leadership| leadership.uncommitted.back_mut()) {
            None => self.reject(&request, cx),
            Some(Some(batch)) => {
                defect!(self.config.kraft_mechanisms, kraft::AnswersBeforeCommit => {
                    return self.respond(&request, &response, cx);
                });
                batch.responses.push((request, response));
            }
            Some(None) => self.respond(&request, &response, cx),
        }
    }

    fn respond(
        &mut self,
        request: &ControllerRequest,
        response: &Response,
        cx: &mut BrokerContext<'_>,
    ) {
        if let Some(offset) = request.last_offset {
            let api = response.api().name();
            cx.emit(BrokerEvent::Controller(ControllerEvent::WriteAnswered { api, offset }));
        }
        match request.forwarded {
            Some((version, correlation_id)) => {
                let frame = encode_response(response, version, correlation_id);
                self.send_envelope(request.id, Ok(frame), cx);
            }
            None => self.socket_server.send_response(request.id, response, cx),
        }
    }

    /// Responds with NOT_CONTROLLER.
    fn reject(&mut self, request: &ControllerRequest, cx: &mut BrokerContext<'_>) {
        if request.forwarded.is_some() {
            return self.send_envelope(request.id, Err(error::NOT_CONTROLLER), cx);
        }
        let config = &self.config;
        let next_offset = Offset::UNKNOWN;
        let standby = ControllerApis { config, controller: None, next_offset, kraft_version: 0 };
        match standby.handle(&request.body, cx) {
            Some(response) => self.socket_server.send_response(request.id, &response, cx),
            None => self.socket_server.close_connection(request.id, cx),
        }
    }

    fn send_raft_response(
        &mut self,
        id: RequestId,
        frame: Option<Bytes>,
        cx: &mut BrokerContext<'_>,
    ) {
        if self.forwarded_to_raft.contains(&id) {
            self.forwarded_to_raft.retain(|other| *other != id);
            self.send_envelope(id, frame.ok_or(error::INVALID_REQUEST), cx);
        } else if let Some(frame) = frame {
            self.socket_server.send_frame(id, frame, cx);
        } else {
            self.socket_server.close_connection(id, cx);
        }
    }

    /// `content` is a frame with its length prefix, or an error code.
    fn send_envelope(
        &mut self,
        id: RequestId,
        content: Result<Bytes, i16>,
        cx: &mut BrokerContext<'_>,
    ) {
        let response = match content {
            Ok(frame) => m::EnvelopeResponse::default().with_response_data(Some(frame.slice(4..))),
            Err(code) => m::EnvelopeResponse::default().with_error_code(code),
        };
        self.socket_server.send_response(id, &response.into(), cx);
    }
}

/// Reports partition changes with the same events as in ZooKeeper mode.
pub fn report_metadata_change(
    change: MetadataChange,
    controller_epoch: ControllerEpoch,
    emit: &mut dyn FnMut(BrokerEvent),
) {
    let (name, was, now, reason) = match change {
        MetadataChange::Event(event) => return emit(BrokerEvent::Controller(event)),
        MetadataChange::Partition { name, was, now, reason } => (name, was, now, reason),
    };
    let adding = now.adding_replicas.clone();
    let removing = now.removing_replicas.clone();
    if now.is_reassigning() && (adding != was.adding_replicas || removing != was.removing_replicas)
    {
        let is_kept = |id: &BrokerId| !removing.contains(id);
        let target = now.replicas.iter().copied().filter(is_kept).collect();
        let change = Reassignment { adding, removing }.into();
        emit(BrokerEvent::ReassignmentStarted { partition: name.clone(), target, change });
    }
    if let Some(reason) = reason
        && (was.leader != now.leader || was.isr != now.isr)
    {
        emit(BrokerEvent::LeaderAndIsrWritten {
            partition: name.clone(),
            controller_epoch,
            leader: now.leader,
            epoch: now.leader_epoch,
            isr: now.isr[..].into(),
            reason,
        });
    }
    if was.elr != now.elr {
        let partition = name.clone();
        let elr = now.elr[..].into();
        emit(BrokerEvent::Controller(ControllerEvent::ElrChanged { partition, elr }));
    }
    let has_moved = !was.replicas.is_empty() && was.replicas != now.replicas;
    if (was.is_reassigning() || has_moved) && !now.is_reassigning() {
        emit(BrokerEvent::ReassignmentCompleted { partition: name });
    }
}
