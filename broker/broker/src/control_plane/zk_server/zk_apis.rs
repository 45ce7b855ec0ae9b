//! Handles requests that need ZooKeeper or the ZooKeeper controller, and requests from that
//! controller (`KafkaApis` with `ZkSupport`).

use std::mem::take;

use kafka_wire::id::{BrokerId, TopicPartition};
use kafka_wire::messages as m;
use kafka_wire::{Request, error};
use machine::{Instant, SortedMap, SortedSet};

use super::dynamic_config_manager::DynamicConfigEvent;
use super::startup_znodes::allocate_producer_ids;
use super::{ZkServer, admin_dependencies};
use crate::admin::{AdminDependencies, AdminOutput};
use crate::control_plane::migration::FULL_REQUEST;
use crate::event::{BrokerContext, BrokerEvent};
use crate::migration_event::MigrationEvent;
use crate::replica::{PartitionCommand, RequestId};
use crate::socket_server::IncomingRequest;
use crate::zk_controller::{
    ControllerEvent, ControllerOutput, ElectLeadersOperation, ElectLeadersResults,
    elect_leaders_response,
};

impl ZkServer {
    pub(super) fn handle_request(&mut self, request: IncomingRequest, cx: &mut BrokerContext<'_>) {
        let IncomingRequest { id, version, listener, body, .. } = request;
        if self.broker.replica_manager.has_quorum_controller() {
            if body.api().is_forwarded() {
                self.broker.socket_server.release_handler(id);
                return self.forwarding_manager.forward_request(id, body, version, cx);
            }
            self.broker.name_any_broker_as_controller(cx);
        }
        let is_from_kraft = match &*body {
            Request::LeaderAndIsr(body) => body.is_k_raft_controller,
            Request::UpdateMetadata(body) => body.is_k_raft_controller,
            Request::StopReplica(body) => body.is_k_raft_controller,
            _ => false,
        };
        if is_from_kraft && self.broker.config.migration.is_none() {
            return self.broker.socket_server.close_connection(id, cx);
        }
        match *body {
            Request::StopReplica(body) => {
                let replicas = &mut self.broker.replica_manager;
                let events = &mut self.broker.replica_events;
                let metadata = &self.broker.metadata_cache;
                replicas.stop_replica(id, body, version, metadata, cx, events);
            }
            Request::LeaderAndIsr(body) => {
                let topics = leader_and_isr_topics(&body);
                if self.config_manager.ensure_loaded(topics, &mut self.zk_client, cx) {
                    self.handle_leader_and_isr(id, body, version, cx);
                } else {
                    self.requests_awaiting_configs.push((id, body, version));
                }
            }
            Request::UpdateMetadata(body) if self.broker.replica_manager.is_changing_state() => {
                self.blocked_metadata_updates.push((id, body));
            }
            Request::UpdateMetadata(body) => self.handle_update_metadata(id, &body, cx),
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
                let metadata = &self.broker.metadata_cache;
                let now = cx.now();
                let operation =
                    ElectLeadersOperation::from_request(id, version, &body, metadata, now);
                self.pass_to_controller(id, ControllerEvent::ReplicaLeaderElection(operation), cx);
            }
            Request::AlterPartition(body) => {
                self.pass_to_controller(
                    id,
                    ControllerEvent::AlterPartitionReceived(id, body, version),
                    cx,
                );
            }
            Request::AllocateProducerIds(body) => self.handle_allocate_producer_ids(id, &body, cx),
            body => {
                let dependencies = &mut admin_dependencies!(self);
                self.admin_manager.handle_request(id, body, version, &listener, dependencies, cx);
            }
        }
    }

    /// `KafkaController.processAllocateProducerIds`
    fn handle_allocate_producer_ids(
        &mut self,
        id: RequestId,
        request: &m::AllocateProducerIdsRequest,
        cx: &mut BrokerContext<'_>,
    ) {
        let broker = request.broker_id;
        let mut response = m::AllocateProducerIdsResponse::default();
        if let Err(code) = self.controller.check_broker_epoch(broker, request.broker_epoch) {
            response.error_code = code;
            return self.broker.socket_server.send_response(id, &response.into(), cx);
        }
        self.broker.socket_server.release_handler(id);
        self.call_zk(allocate_producer_ids(broker), cx, move |server, block, cx| {
            match block {
                Ok(block) => {
                    response.producer_id_start = block.start.into();
                    response.producer_id_len = (block.end - block.start) as i32;
                }
                Err(_) => response.error_code = error::UNKNOWN_SERVER_ERROR,
            }
            server.broker.socket_server.send_response(id, &response.into(), cx);
        });
    }

    /// The controller has its own thread, so the request releases its handler.
    fn pass_to_controller(
        &mut self,
        id: RequestId,
        event: ControllerEvent,
        cx: &mut BrokerContext<'_>,
    ) {
        self.controller.put(event, &mut self.zk_client, cx);
        self.broker.socket_server.release_handler(id);
    }

    /// Applies LeaderAndIsr requests one at a time (`replicaStateChangeLock`). Becoming leader
    /// takes time, because the broker writes and syncs the leader epoch checkpoint. Followers
    /// therefore usually contact the new leader too early, receive UNKNOWN_LEADER_EPOCH, and wait
    /// for `replica.fetch.backoff.ms`.
    fn handle_leader_and_isr(
        &mut self,
        id: RequestId,
        body: m::LeaderAndIsrRequest,
        version: i16,
        cx: &mut BrokerContext<'_>,
    ) {
        let time = cx.work_time(u32::from(self.broker.replica_manager.becomes_leader(&body)));
        let previous = self.leader_and_isr_requests.back().map_or(cx.now(), |(at, ..)| *at);
        let at = previous.max(cx.now()) + time;
        self.leader_and_isr_requests.push_back((at, id, body, version));
        self.apply_leader_and_isr_requests(cx);
    }

    /// Applies the requests that are due.
    pub(super) fn apply_leader_and_isr_requests(&mut self, cx: &mut BrokerContext<'_>) {
        let now = cx.now();
        let is_due = |(at, ..): &mut (Instant, _, _, _)| *at <= now;
        while let Some((_, id, body, version)) = self.leader_and_isr_requests.pop_front_if(is_due) {
            if body.is_k_raft_controller && body.r#type == FULL_REQUEST {
                self.remove_stray_logs(&body, cx);
            }
            let config = |topic: &str| self.config_manager.topic_config(topic);
            let metadata = &self.broker.metadata_cache;
            let replicas = &mut self.broker.replica_manager;
            let events = &mut self.broker.replica_events;
            replicas.leader_and_isr(id, body, version, &config, metadata, cx, events);
        }
    }

    /// `LogManager.findStrayReplicas`. Kafka keeps the files of stray replicas in directories with
    /// the suffix `-stray`.
    fn remove_stray_logs(&mut self, full: &m::LeaderAndIsrRequest, cx: &mut BrokerContext<'_>) {
        let replicas = &mut self.broker.replica_manager;
        if replicas.is_outdated(full) {
            return;
        }
        let listed = full.topic_states.iter().flat_map(|topic| {
            topic.partition_states.iter().map(|state| (topic.topic_id, state.partition_index))
        });
        let listed: SortedSet<_> = listed.collect();
        let mut commands = Vec::new();
        for name in replicas.log_manager.log_sizes().into_keys() {
            let id = replicas
                .log_manager
                .get(&name)
                .expect("a partition with a log size has a log")
                .topic_id();
            if !id.is_nil() && !listed.contains(&(id, name.partition)) {
                cx.emit(BrokerEvent::Migration(MigrationEvent::StrayLog(name.clone())));
                commands.push((name, PartitionCommand::StopReplica { delete: true }));
            }
        }
        replicas.apply_delta(
            commands,
            &self.broker.metadata_cache,
            cx,
            &mut self.broker.replica_events,
        );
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

    pub(super) fn resume_metadata_updates(&mut self, cx: &mut BrokerContext<'_>) -> bool {
        if self.blocked_metadata_updates.is_empty()
            || self.broker.replica_manager.is_changing_state()
        {
            return false;
        }
        for (id, body) in take(&mut self.blocked_metadata_updates) {
            self.handle_update_metadata(id, &body, cx);
        }
        true
    }

    fn handle_update_metadata(
        &mut self,
        id: RequestId,
        body: &m::UpdateMetadataRequest,
        cx: &mut BrokerContext<'_>,
    ) {
        let mut response = m::UpdateMetadataResponse::default();
        match self.broker.replica_manager.validate_update_metadata(body, cx) {
            Err(error) => response.error_code = error,
            Ok(()) => {
                let cache = &mut self.broker.metadata_cache;
                let mut gone = Vec::new();
                if body.is_k_raft_controller && body.r#type == FULL_REQUEST {
                    let listed: SortedSet<_> =
                        body.topic_states.iter().map(|topic| topic.topic_id).collect();
                    gone.extend(
                        cache
                            .topics
                            .keys()
                            .filter(|topic| !listed.contains(&cache.topic_id(topic)))
                            .cloned(),
                    );
                    gone.iter().for_each(|topic| cache.remove_topic(topic));
                }
                gone.extend(cache.update(body));
                for topic in gone {
                    self.config_manager.remove_topic(&topic);
                    self.broker.group_coordinator.topic_deleted(&topic, cx);
                    cx.emit(BrokerEvent::TopicUnlisted(topic));
                }
                cx.emit(BrokerEvent::MetadataUpdated(self.broker.metadata_cache.leaders_of(body)));
                self.admin_manager.complete_delayed(&admin_dependencies!(self), cx.now());
                self.complete_elections(cx);
            }
        }
        self.broker.socket_server.send_response(id, &response.into(), cx);
    }

    pub(super) fn handle_controller_outputs(&mut self, cx: &mut BrokerContext<'_>) -> bool {
        if !self.controller.has_outputs() {
            return false;
        }
        for output in self.controller.take_outputs() {
            match output {
                ControllerOutput::Response(id, response) => {
                    self.broker.socket_server.send_response(id, &response, cx);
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
        let metadata = &self.broker.metadata_cache;
        let now = cx.now();
        let is_pending = |name: &TopicPartition, result: &Result<BrokerId, i16>| {
            let known = metadata.partition_metadata(&name.topic, name.partition);
            result.is_ok_and(|leader| known.map(|known| known.leader) != Some(leader))
        };
        let is_done = |(operation, results): &mut (ElectLeadersOperation, ElectLeadersResults)| {
            operation.deadline <= now
                || !results.iter().any(|(name, result)| is_pending(name, result))
        };
        for (operation, mut results) in self.delayed_elections.extract_if(.., is_done) {
            for (name, result) in &mut results {
                if is_pending(name, result) {
                    *result = Err(error::REQUEST_TIMED_OUT);
                }
            }
            let response = elect_leaders_response(operation.version, results);
            self.broker.socket_server.send_response(operation.id, &response, cx);
        }
    }

    pub(super) fn handle_admin_outputs(&mut self, cx: &mut BrokerContext<'_>) -> bool {
        if !self.admin_manager.has_outputs() {
            return false;
        }
        for output in self.admin_manager.take_outputs() {
            match output {
                AdminOutput::Response(id, response) => {
                    self.broker.socket_server.send_response(id, &response, cx);
                }
                AdminOutput::CreateTopic(topic) => {
                    self.forwarding_manager.create_topic(topic, &self.broker.config, cx)
                }
                AdminOutput::Delayed(id) => self.broker.socket_server.release_handler(id),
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
                DynamicConfigEvent::BrokerConfigChanged(dynamic) => {
                    for (topic, config) in self.config_manager.topic_configs() {
                        self.broker.replica_manager.update_topic_config(&topic, &config, cx);
                    }
                    let defaults = dynamic.topic_config(&SortedMap::new(), &self.broker.config);
                    let unclean = defaults.unclean_leader_election;
                    self.controller.set_unclean_default(unclean, &mut self.zk_client, cx);
                    self.broker.metadata_cache.broker_config = dynamic;
                }
                DynamicConfigEvent::TopicConfigChanged { topic, unclean } => {
                    let config = self.config_manager.topic_config(&topic);
                    self.broker.replica_manager.update_topic_config(&topic, &config, cx);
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
