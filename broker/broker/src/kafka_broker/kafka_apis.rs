//! Passes requests to the components that handle them, and responses to the socket server
//! (`KafkaApis`).

use std::mem::take;

use kafka_wire::id::TopicPartition;
use kafka_wire::{Request, Response, error};

use super::alter_replica_log_dirs::alter_replica_log_dirs;
use super::describe_log_dirs::describe_log_dirs;
use super::describe_producers::describe_producers;
use super::leader_hints::needs_leader_hints;
use super::transactional_writes::is_transactional;
use super::{BrokerOutput, KafkaBroker, disabled_groups};
use crate::coordinator::{ClientRequest, GroupOutput, TransactionOutput};
use crate::event::{BrokerContext, BrokerEvent};
use crate::replica::{InternalSender, ReplicaEvent};
use crate::socket_server::{IncomingRequest, illegal_sasl_state};
use crate::topic_names::TRANSACTION_STATE;

impl KafkaBroker {
    /// Dispatches a request that has been assigned a request handler.
    pub fn handle_request(&mut self, request: IncomingRequest, cx: &mut BrokerContext<'_>) {
        let IncomingRequest { id, version, listener, client_id, client_host, body } = request;
        self.control_plane_changed |= !matches!(*body, Request::Produce(_) | Request::Fetch(_));
        let replicas = &mut self.replica_manager;
        let events = &mut self.replica_events;
        let metadata = &self.metadata_cache;
        match *body {
            Request::Produce(ref produce) if is_transactional(produce) => {
                self.handle_transactional_produce(id, version, produce, cx);
            }
            Request::Produce(ref produce) => {
                replicas.produce(id, produce, &[], metadata, cx, events);
                self.socket_server.recycle(body);
            }
            Request::Fetch(ref fetch) => {
                replicas.fetch(id, fetch, version, metadata, cx, events);
                self.socket_server.recycle(body);
            }
            Request::ListOffsets(body) => {
                replicas.list_offsets(id, body, version, metadata, cx, events);
            }
            Request::OffsetForLeaderEpoch(body) => {
                replicas.offsets_for_leader_epoch(id, body, version, metadata, cx, events);
            }
            Request::InitProducerId(body) => self.handle_init_producer_id(id, version, body, cx),
            Request::AddPartitionsToTxn(_)
            | Request::AddOffsetsToTxn(_)
            | Request::EndTxn(_)
            | Request::DescribeTransactions(_)
            | Request::ListTransactions(_) => {
                self.handle_transaction_request(id, version, *body, cx);
            }
            Request::TxnOffsetCommit(body) => {
                let client = ClientRequest { id, version, client_id: None, client_host };
                self.handle_txn_offset_commit(client, body, cx);
            }
            Request::DescribeProducers(body) => {
                let response = describe_producers(&body, replicas, metadata, cx);
                self.socket_server.send_response(id, &response.into(), cx);
            }
            Request::WriteTxnMarkers(body) => self.handle_write_txn_markers(id, body, cx),
            Request::DeleteRecords(body) => {
                replicas.delete_records(id, &body, metadata, cx, events)
            }
            Request::AlterReplicaLogDirs(body) => {
                let response =
                    alter_replica_log_dirs(&body, &self.config.log_dir, &replicas.log_manager);
                self.socket_server.send_response(id, &response.into(), cx);
            }
            Request::DescribeLogDirs(body) => {
                let response =
                    describe_log_dirs(&body, &self.config.log_dir, &replicas.log_manager);
                self.socket_server.send_response(id, &response.into(), cx);
            }
            Request::SaslHandshake(_) | Request::SaslAuthenticate(_) => {
                self.socket_server.send_response(id, &illegal_sasl_state(body.api()), cx);
            }
            // The response may have to wait for other members or for replication. The request does
            // not occupy its handler while it waits.
            Request::JoinGroup(_)
            | Request::SyncGroup(_)
            | Request::Heartbeat(_)
            | Request::LeaveGroup(_)
            | Request::OffsetCommit(_)
            | Request::ConsumerGroupHeartbeat(_)
            | Request::ConsumerGroupDescribe(_)
            | Request::OffsetFetch(_)
            | Request::OffsetDelete(_)
            | Request::DescribeGroups(_)
            | Request::ListGroups(_)
            | Request::DeleteGroups(_) => {
                let client_id = client_id.map(|id| id.to_string());
                let client = ClientRequest { id, version, client_id, client_host };
                self.group_coordinator.handle_request(client, *body, &self.metadata_cache, cx);
                self.socket_server.release_handler(id);
            }
            _ => {
                if let Some(response) = disabled_groups::rejection(&body) {
                    return self.socket_server.send_response(id, &response, cx);
                }
                let request =
                    IncomingRequest { id, version, listener, client_id, client_host, body };
                self.outputs.push_back(BrokerOutput::Request(request));
            }
        }
    }

    #[inline(always)]
    pub fn handle_replica_events(&mut self, cx: &mut BrokerContext<'_>) -> bool {
        if self.replica_events.is_empty() {
            return false;
        }
        let mut events = take(&mut self.replica_events);
        for event in &events {
            match event {
                ReplicaEvent::Response(id, response)
                    if !id.is_internal() && !needs_leader_hints(response) =>
                {
                    self.socket_server.send_response(*id, response, cx);
                }
                ReplicaEvent::Delayed(id) => self.socket_server.release_handler(*id),
                other => self.handle_replica_event(other, cx),
            }
        }
        if self.replica_events.is_empty() {
            // Reuse the allocation.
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
                let code =
                    body.partitions.first().map_or(error::NONE, |partition| partition.error_code);
                match id.sender() {
                    InternalSender::Groups => self.group_coordinator.append_completed(id, code, cx),
                    InternalSender::ConsumerGroups => {
                        self.group_coordinator.group_records_appended(id, code, cx);
                        self.group_coordinator.load(&self.replica_manager, cx);
                    }
                    InternalSender::Transactions => {
                        self.transaction_coordinator.append_completed(id, code, cx)
                    }
                    InternalSender::Markers => self.markers_appended(id, &body, cx),
                }
            }
            ReplicaEvent::InternalLeadershipChanged { partition, is_leader } => {
                self.handle_internal_leadership(&partition, is_leader, cx);
            }
            ReplicaEvent::Response(id, mut response) => {
                if let Some(listener) = self.socket_server.listener_of(id) {
                    self.add_leader_hints(&mut response, listener);
                }
                self.socket_server.send_response(id, &response, cx);
            }
            ReplicaEvent::SendOldBytes(id, count) => {
                self.socket_server.send_unstored(id, count, cx)
            }
            ReplicaEvent::NoResponse(id) => {
                self.socket_server.complete_without_response(id, cx);
            }
            ReplicaEvent::CloseConnection(id) => self.socket_server.close_connection(id, cx),
            ReplicaEvent::Delayed(id) => self.socket_server.release_handler(id),
            ReplicaEvent::ProposeIsr(proposal) => {
                self.outputs.push_back(BrokerOutput::ProposeIsr(proposal))
            }
            ReplicaEvent::LogsLoaded => self.outputs.push_back(BrokerOutput::LogsLoaded),
            ReplicaEvent::LogsClosed => self.outputs.push_back(BrokerOutput::LogsClosed),
            ReplicaEvent::LogDirFailed(error) => {
                cx.emit(BrokerEvent::LogDirFailed(error));
                self.exit(1, &format!("the only log directory has failed: {error:?}"), cx);
            }
        }
    }

    /// Starts or stops a coordinator when the leadership of an internal topic partition changes.
    fn handle_internal_leadership(
        &mut self,
        partition: &TopicPartition,
        is_leader: bool,
        cx: &mut BrokerContext<'_>,
    ) {
        if *partition.topic == *TRANSACTION_STATE {
            if is_leader && let Some(epoch) = self.replica_manager.leader_epoch(partition) {
                self.transaction_coordinator.leader_elected(partition.partition, epoch);
                self.transaction_coordinator.load(&self.replica_manager, cx);
            } else {
                self.transaction_coordinator.leader_resigned(partition.partition);
            }
        } else if is_leader {
            self.group_coordinator.leader_elected(partition.partition);
            self.group_coordinator.load(&self.replica_manager, cx);
        } else {
            self.group_coordinator.leader_resigned(partition.partition, cx);
        }
    }

    pub fn handle_group_outputs(&mut self, cx: &mut BrokerContext<'_>) -> bool {
        if !self.group_coordinator.has_outputs() {
            return false;
        }
        for output in self.group_coordinator.take_outputs(cx) {
            match output {
                GroupOutput::Response(id, response) => {
                    if let Response::JoinGroup(_) = response {
                        cx.emit(BrokerEvent::JoinAnswered { request: id.0 });
                    }
                    self.socket_server.send_response(id, &response, cx);
                }
                GroupOutput::Append(id, request) => self.append_internal(id, request, cx),
            }
        }
        true
    }

    pub fn handle_transaction_outputs(&mut self, cx: &mut BrokerContext<'_>) -> bool {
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
}
