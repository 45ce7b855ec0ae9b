//! Passes requests to the components that handle them, and responses to the socket server
//! (`KafkaApis`).

use std::mem::take;

use kafka_protocol::messages as m;
use kafka_wire::id::{BrokerId, TopicPartition};
use kafka_wire::{Request, Response, error};
use machine::{Duration, Instant};

use super::describe_log_dirs::describe_log_dirs;
use super::dynamic_config_manager::DynamicConfigEvent;
use super::{KafkaServer, dependencies};
use crate::admin::{AdminDependencies, AdminOutput};
use crate::controller::{
    ControllerEvent, ControllerOutput, ElectLeadersOperation, ElectLeadersResults,
    elect_leaders_response,
};
use crate::coordinator::{ClientRequest, GroupOutput, TransactionOutput};
use crate::event::{BrokerContext, BrokerEvent};
use crate::replica::{InternalSender, ReplicaDependencies, ReplicaEvent, RequestId};
use crate::socket_server::IncomingRequest;
use crate::topic_names::TRANSACTION_STATE;

/// The shortest and the longest time that a broker needs to become the leader of partitions. It
/// stops fetching them, and writes and syncs their epochs. Their followers are ready sooner: they
/// only change their memory.
///
/// So a follower that has to connect to the new leader asks for its epoch too early. The answer is
/// UNKNOWN_LEADER_EPOCH, and the follower waits for `replica.fetch.backoff.ms`. In recordings of
/// Kafka 2.3 with acks=all, producers waited a second longer for a new leader than with acks=1.
const BECOME_LEADER_TIME: (Duration, Duration) =
    (Duration::from_millis(5), Duration::from_millis(15));

impl KafkaServer {
    /// Handles a request that has a request handler.
    pub(super) fn handle_request(&mut self, request: IncomingRequest, cx: &mut BrokerContext<'_>) {
        let IncomingRequest { id, version, .. } = request;
        let (replicas, events) = (&mut self.replica_manager, &mut self.replica_events);
        let lent = &mut dependencies!(self, replica);
        match &*request.body {
            Request::Produce(body) => replicas.produce(id, body, version, lent, cx, events),
            Request::Fetch(body) => replicas.fetch(id, body, version, lent, cx, events),
            _ => return self.handle_other_request(request, cx),
        }
        self.socket_server.recycle(request.body);
    }

    /// Handles any request but Produce and Fetch.
    #[inline(never)]
    fn handle_other_request(&mut self, request: IncomingRequest, cx: &mut BrokerContext<'_>) {
        self.control_plane_changed = true;
        let IncomingRequest { id, version, listener, client_id, client_host, body } = request;
        let body = *body;
        let (replicas, events) = (&mut self.replica_manager, &mut self.replica_events);
        let lent = &mut dependencies!(self, replica);
        match body {
            Request::ListOffsets(body) => {
                replicas.list_offsets(id, body, version, lent, cx, events);
            }
            Request::OffsetForLeaderEpoch(body) => {
                replicas.offsets_for_leader_epoch(id, body, version, lent, cx, events);
            }
            Request::StopReplica(body) => {
                replicas.stop_replica(id, body, version, lent, cx, events);
            }
            Request::LeaderAndIsr(body) => {
                let topics = leader_and_isr_topics(&body);
                if self.config_manager.ensure_loaded(topics, &mut self.zk_client, cx) {
                    self.handle_leader_and_isr(id, body, version, cx);
                } else {
                    self.requests_awaiting_configs.push((id, body, version));
                }
            }
            Request::InitProducerId(body) => self.handle_init_producer_id(id, body, cx),
            Request::AddPartitionsToTxn(_) | Request::AddOffsetsToTxn(_) | Request::EndTxn(_) => {
                self.transaction_coordinator.handle_request(id, body, &self.metadata_cache, cx);
                self.socket_server.release_handler(id);
            }
            Request::WriteTxnMarkers(body) => self.handle_write_txn_markers(id, body, cx),
            Request::DeleteRecords(body) => replicas.delete_records(id, &body, lent, cx, events),
            Request::UpdateMetadata(body) => self.handle_update_metadata(id, &body, cx),
            Request::DescribeLogDirs(body) => {
                let response =
                    describe_log_dirs(&body, &self.config.log_dir, &replicas.log_manager);
                self.socket_server.send_response(id, &response.into(), cx);
            }
            Request::ControlledShutdown(body) => {
                self.pass_to_controller(id, ControllerEvent::ControlledShutdown(id, body), cx);
            }
            Request::AlterPartitionReassignments(body) => {
                let event = ControllerEvent::ApiPartitionReassignment(id, body);
                self.pass_to_controller(id, event, cx);
            }
            Request::ListPartitionReassignments(body) => {
                let event = ControllerEvent::ListPartitionReassignments(id, body);
                self.pass_to_controller(id, event, cx);
            }
            Request::ElectLeaders(body) => {
                let (metadata, now) = (&self.metadata_cache, cx.now());
                let operation =
                    ElectLeadersOperation::from_request(id, version, &body, metadata, now);
                self.pass_to_controller(id, ControllerEvent::ReplicaLeaderElection(operation), cx);
            }
            // A response may have to wait for other members or for replicas. Then the request does
            // not occupy its handler.
            Request::JoinGroup(_)
            | Request::SyncGroup(_)
            | Request::Heartbeat(_)
            | Request::LeaveGroup(_)
            | Request::OffsetCommit(_)
            | Request::TxnOffsetCommit(_)
            | Request::OffsetFetch(_)
            | Request::OffsetDelete(_)
            | Request::DescribeGroups(_)
            | Request::ListGroups(_)
            | Request::DeleteGroups(_) => {
                let client_id = client_id.map(|id| id.to_string());
                let client = ClientRequest { id, version, client_id, client_host };
                self.group_coordinator.handle_request(client, body, &self.metadata_cache, cx);
                self.socket_server.release_handler(id);
            }
            body => {
                let dependencies = &mut dependencies!(self, admin);
                self.admin_manager.handle_request(id, body, version, &listener, dependencies, cx);
            }
        }
    }

    /// The controller has its own thread, so the request releases its handler.
    fn pass_to_controller(
        &mut self,
        id: RequestId,
        event: ControllerEvent,
        cx: &mut BrokerContext<'_>,
    ) {
        self.controller.put(event, &mut self.zk_client, cx);
        self.socket_server.release_handler(id);
    }

    /// Applies a request, after the previous ones (`replicaStateChangeLock`). This takes time if
    /// the broker becomes a leader.
    fn handle_leader_and_isr(
        &mut self,
        id: RequestId,
        body: m::LeaderAndIsrRequest,
        version: i16,
        cx: &mut BrokerContext<'_>,
    ) {
        let (fastest, slowest) = BECOME_LEADER_TIME;
        let time = match self.replica_manager.becomes_leader(&body) {
            true => cx.rng("become leader").between(fastest.as_micros(), slowest.as_micros()),
            false => 0,
        };
        let previous = self.leader_and_isr_requests.back().map_or(cx.now(), |(at, ..)| *at);
        let at = previous.max(cx.now()) + Duration::from_micros(time);
        self.leader_and_isr_requests.push_back((at, id, body, version));
        self.apply_leader_and_isr_requests(cx);
    }

    /// Applies the requests that are due.
    pub(super) fn apply_leader_and_isr_requests(&mut self, cx: &mut BrokerContext<'_>) {
        let now = cx.now();
        let is_due = |(at, ..): &mut (Instant, _, _, _)| *at <= now;
        while let Some((_, id, body, version)) = self.leader_and_isr_requests.pop_front_if(is_due) {
            let config = |topic: &str| self.config_manager.topic_config(topic);
            let dependencies = &mut dependencies!(self, replica);
            let (replicas, events) = (&mut self.replica_manager, &mut self.replica_events);
            replicas.leader_and_isr(id, body, version, &config, dependencies, cx, events);
        }
    }

    /// Retries the requests that were waiting for configs.
    pub(super) fn resume_control_requests(&mut self, cx: &mut BrokerContext<'_>) {
        for (id, body, version) in take(&mut self.requests_awaiting_configs) {
            // The configs were read after this request arrived, so they are current for its new
            // partitions as well.
            let topics = leader_and_isr_topics(&body).map(|(topic, _)| (topic, false));
            if self.config_manager.ensure_loaded(topics, &mut self.zk_client, cx) {
                self.handle_leader_and_isr(id, body, version, cx);
            } else {
                self.requests_awaiting_configs.push((id, body, version));
            }
        }
    }

    fn handle_update_metadata(
        &mut self,
        id: RequestId,
        body: &m::UpdateMetadataRequest,
        cx: &mut BrokerContext<'_>,
    ) {
        let mut response = m::UpdateMetadataResponse::default();
        match self.replica_manager.validate_update_metadata(body, cx) {
            Err(error) => response.error_code = error,
            Ok(()) => {
                for topic in self.metadata_cache.update(body) {
                    self.config_manager.remove_topic(&topic);
                    self.group_coordinator.topic_deleted(&topic, cx);
                }
                cx.emit(BrokerEvent::MetadataUpdated(self.metadata_cache.leaders_of(body)));
                self.admin_manager.complete_delayed(&dependencies!(self, admin), cx.now());
                self.complete_elections(cx);
            }
        }
        self.socket_server.send_response(id, &response.into(), cx);
    }

    #[inline(always)]
    pub(super) fn handle_replica_events(&mut self, cx: &mut BrokerContext<'_>) -> bool {
        if self.replica_events.is_empty() {
            return false;
        }
        let mut events = take(&mut self.replica_events);
        for event in &events {
            match event {
                ReplicaEvent::Response(id, response) if !id.is_internal() => {
                    self.socket_server.send_response(*id, response, cx);
                }
                ReplicaEvent::Delayed(id) => self.socket_server.release_handler(*id),
                other => self.handle_replica_event(other, cx),
            }
        }
        if self.replica_events.is_empty() {
            // Keeps the allocated memory.
            events.clear();
            std::mem::swap(&mut self.replica_events, &mut events);
        }
        true
    }

    /// Handles an event that may concern the control plane.
    #[inline(never)]
    fn handle_replica_event(&mut self, event: &ReplicaEvent, cx: &mut BrokerContext<'_>) {
        self.control_plane_changed = true;
        match event.clone() {
            ReplicaEvent::Response(id, Response::Produce(body)) if id.is_internal() => {
                let code = body.partitions.first().map_or(error::NONE, |it| it.error_code);
                match id.sender() {
                    InternalSender::Groups => self.group_coordinator.append_completed(id, code, cx),
                    InternalSender::Transactions => {
                        self.transaction_coordinator.append_completed(id, code, cx)
                    }
                    InternalSender::Markers => self.markers_appended(id, &body, cx),
                }
            }
            ReplicaEvent::InternalLeadershipChanged { partition, is_leader } => {
                self.handle_internal_leadership(&partition, is_leader, cx);
            }
            ReplicaEvent::Response(id, response) => {
                self.socket_server.send_response(id, &response, cx);
            }
            ReplicaEvent::NoResponse(id) => {
                self.socket_server.complete_without_response(id, cx);
            }
            ReplicaEvent::CloseConnection(id) => self.socket_server.close_connection(id, cx),
            ReplicaEvent::Delayed(id) => self.socket_server.release_handler(id),
            ReplicaEvent::IsrChanged(partition) => {
                self.isr_change_notifier.record_isr_change(partition, cx.now());
            }
            ReplicaEvent::LogsLoaded => self.handle_logs_loaded(cx),
            ReplicaEvent::LogsClosed => self.handle_logs_closed(cx),
            ReplicaEvent::LogDirFailed(error) => {
                cx.emit(BrokerEvent::LogDirFailed(error));
                self.exit(1, &format!("the only log directory has failed: {error:?}"), cx);
            }
        }
    }

    /// The leader of a partition coordinates what the partition stores.
    fn handle_internal_leadership(
        &mut self,
        partition: &TopicPartition,
        is_leader: bool,
        cx: &mut BrokerContext<'_>,
    ) {
        if *partition.topic == *TRANSACTION_STATE {
            match self.replica_manager.leader_epoch(partition).filter(|_| is_leader) {
                Some(epoch) => {
                    self.transaction_coordinator.leader_elected(partition.partition, epoch);
                    self.transaction_coordinator.load(&self.replica_manager, cx);
                }
                None => self.transaction_coordinator.leader_resigned(partition.partition),
            }
        } else if is_leader {
            self.group_coordinator.leader_elected(partition.partition);
            self.group_coordinator.load(&self.replica_manager, cx);
        } else {
            self.group_coordinator.leader_resigned(partition.partition, cx);
        }
    }

    pub(super) fn handle_group_outputs(&mut self, cx: &mut BrokerContext<'_>) -> bool {
        let outputs = self.group_coordinator.take_outputs(cx);
        let is_busy = !outputs.is_empty();
        for output in outputs {
            match output {
                GroupOutput::Response(id, response) => {
                    self.socket_server.send_response(id, &response, cx);
                }
                GroupOutput::Append(id, request) => self.append_internal(id, request, cx),
            }
        }
        is_busy
    }

    pub(super) fn handle_transaction_outputs(&mut self, cx: &mut BrokerContext<'_>) -> bool {
        if !self.transaction_coordinator.has_work() {
            return false;
        }
        for output in self.transaction_coordinator.take_outputs(&self.metadata_cache, cx) {
            match output {
                TransactionOutput::Response(id, response) => {
                    self.socket_server.send_response(id, &response, cx);
                }
                TransactionOutput::Append(id, request) => self.append_internal(id, request, cx),
            }
        }
        true
    }

    pub(super) fn handle_controller_outputs(&mut self, cx: &mut BrokerContext<'_>) -> bool {
        if !self.controller.has_outputs() {
            return false;
        }
        for output in self.controller.take_outputs() {
            match output {
                ControllerOutput::Response(id, response) => {
                    self.socket_server.send_response(id, &response, cx);
                }
                ControllerOutput::ElectionsDone(operation, results) => {
                    self.delayed_elections.push((operation, results));
                    self.complete_elections(cx);
                }
            }
        }
        true
    }

    pub(super) fn next_delayed_election(&self) -> Option<Instant> {
        self.delayed_elections.iter().map(|(operation, _)| operation.deadline).min()
    }

    /// Responds to ElectLeaders requests when the metadata cache contains the new leaders, or when
    /// their timeout has passed.
    pub(super) fn complete_elections(&mut self, cx: &mut BrokerContext<'_>) {
        let (metadata, now) = (&self.metadata_cache, cx.now());
        let is_pending = |name: &TopicPartition, result: &Result<BrokerId, i16>| {
            let known = metadata.partition_metadata(&name.topic, name.partition);
            result.is_ok_and(|leader| known.map(|known| known.leader) != Some(leader))
        };
        let is_done = |(operation, results): &mut (ElectLeadersOperation, ElectLeadersResults)| {
            operation.deadline <= now || !results.iter().any(|(name, it)| is_pending(name, it))
        };
        for (operation, mut results) in self.delayed_elections.extract_if(.., is_done) {
            for (name, result) in &mut results {
                if is_pending(name, result) {
                    *result = Err(error::REQUEST_TIMED_OUT);
                }
            }
            let response = elect_leaders_response(operation.version, results);
            self.socket_server.send_response(operation.id, &response, cx);
        }
    }

    pub(super) fn handle_admin_outputs(&mut self, cx: &mut BrokerContext<'_>) -> bool {
        if !self.admin_manager.has_outputs() {
            return false;
        }
        for output in self.admin_manager.take_outputs() {
            match output {
                AdminOutput::Response(id, response) => {
                    self.socket_server.send_response(id, &response, cx);
                }
                AdminOutput::Delayed(id) => self.socket_server.release_handler(id),
            }
        }
        true
    }

    pub(super) fn handle_config_events(&mut self, cx: &mut BrokerContext<'_>) -> bool {
        if self.config_events.is_empty() {
            return false;
        }
        for event in take(&mut self.config_events) {
            match event {
                DynamicConfigEvent::ConfigsLoaded => self.handle_configs_loaded(cx),
                DynamicConfigEvent::ChangesProcessed => self.handle_config_changes_processed(cx),
                DynamicConfigEvent::TopicConfigChanged { topic, unclean } => {
                    let config = self.config_manager.topic_config(&topic);
                    self.replica_manager.update_topic_config(&topic, &config);
                    if unclean && self.controller.is_active() {
                        let event = ControllerEvent::TopicUncleanLeaderElectionEnable(topic.into());
                        self.controller.put(event, &mut self.zk_client, cx);
                    }
                }
            }
        }
        true
    }
}

/// The topics of a request, and whether each has new partitions.
fn leader_and_isr_topics(body: &m::LeaderAndIsrRequest) -> impl Iterator<Item = (&str, bool)> {
    let ungrouped = body.ungrouped_partition_states.iter();
    let ungrouped = ungrouped.map(|state| (state.topic_name.0.as_str(), state.is_new));
    let grouped = body.topic_states.iter().map(|topic| {
        (topic.topic_name.0.as_str(), topic.partition_states.iter().any(|state| state.is_new))
    });
    ungrouped.chain(grouped)
}
