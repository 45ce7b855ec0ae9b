//! The ZooKeeper-mode controller (`KafkaController`): the broker that elects the leaders of all
//! partitions and propagates them to the other brokers.
//!
//! Events are queued and processed one at a time. The remaining work of an event is a list of tasks
//! ([`event_in_progress`]), which share one [`ControllerState`]. The modules, from the lowest layer
//! to the highest, are: the context, the channels to brokers and the request batch; the state
//! machines of partitions and replicas; topic deletion; reassignment; the events that change
//! brokers and topics; the controller election.

mod alter_partition;
mod broker_change;
pub mod controller_broker_request_batch;
pub mod controller_context;
mod controller_election;
mod controller_event;
mod controller_state;
mod event_in_progress;
mod leader_election;
mod partition_reassignment;
mod partition_state_machine;
mod replica_leader_election;
mod replica_state_machine;
mod topic_change;
mod topic_deletion_manager;

use std::collections::VecDeque;

use kafka_wire::id::BrokerId;
use kafka_wire::{Request, Response, error};
use locales::phrase;
use machine::{Conn, Input, Instant, Metric, Scrape, defect};
use zookeeper::wire::client::Response as ZkResponse;

use crate::config::KafkaConfig;
use crate::event::BrokerContext;
use crate::replica::RequestId;
use crate::zk::{KafkaZkClient, ZkError};
use controller_state::ControllerState;
use event_in_progress::ReplyDisposition;

pub use controller_event::{
    ControllerEvent, ElectLeadersOperation, ElectLeadersResults, elect_leaders_response,
};

/// The outputs of the controller, which the broker handles.
#[derive(Clone, Debug, PartialEq)]
pub enum ControllerOutput {
    Response(RequestId, Response),
    /// The elections requested by a client are complete. The response may have to wait until the
    /// metadata cache contains the new leaders.
    ElectionsDone(ElectLeadersOperation, ElectLeadersResults),
}

/// The controller component. Every broker has one, and any of them can become active.
pub struct Controller {
    state: ControllerState,
    registration: RegistrationState,
    queue: VecDeque<ControllerEvent>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RegistrationState {
    /// There is no session, so no events are processed.
    Unregistered,
    Registered,
    ShuttingDown,
}

impl Controller {
    pub fn new(config: &KafkaConfig) -> Self {
        Self {
            state: ControllerState::new(config),
            registration: RegistrationState::Unregistered,
            queue: VecDeque::new(),
        }
    }

    /// Whether this broker is the controller, as far as it knows.
    pub fn is_active(&self) -> bool {
        self.state.is_active
    }

    /// `KafkaController.updateMetrics`. The gauges are 0 unless this broker is the controller.
    pub fn scrape(&self, scrape: &mut Scrape) {
        let ControllerState { config, context, is_active, unclean_elections, .. } = &self.state;
        let (offline, imbalanced) = context.offline_and_imbalanced_counts();
        scrape.add(Metric::ActiveControllerCount, *is_active);
        scrape.add(Metric::OfflinePartitionsCount, offline);
        scrape.add(Metric::PreferredReplicaImbalanceCount, imbalanced);
        scrape.add(Metric::UncleanLeaderElections, *unclean_elections);
        if config.release.broker.reports_broker_counts {
            scrape.add(Metric::ActiveBrokerCount, context.live_brokers.len());
            scrape.add(Metric::FencedBrokerCount, 0);
        }
    }

    /// Checks that this broker is the controller and that the request carries its sender's current
    /// broker epoch. Returns an error code otherwise.
    pub fn check_broker_epoch(&self, broker: BrokerId, epoch: i64) -> Result<(), i16> {
        match self.state.context.live_brokers.get(&broker) {
            _ if !self.is_active() => Err(error::NOT_CONTROLLER),
            Some(live) if live.epoch.0 == epoch => Ok(()),
            _ => Err(error::STALE_BROKER_EPOCH),
        }
    }

    /// Whether this connection belongs to one of the controller's channels.
    pub fn owns(&self, conn: Conn) -> bool {
        self.state.channel_manager.owns(conn)
    }

    pub fn wake_at(&self) -> Option<Instant> {
        Instant::earliest([self.state.channel_manager.wake_at(), self.state.rebalance_at])
    }

    pub fn has_outputs(&self) -> bool {
        !self.state.outputs.is_empty()
    }

    pub fn take_outputs(&mut self) -> Vec<ControllerOutput> {
        std::mem::take(&mut self.state.outputs)
    }

    /// Tries to become the controller after the broker registers, at startup or in a new session.
    pub fn registered(&mut self, zk_client: &mut KafkaZkClient, cx: &mut BrokerContext<'_>) {
        if self.registration != RegistrationState::ShuttingDown {
            self.registration = RegistrationState::Registered;
            self.put(ControllerEvent::Reelect, zk_client, cx);
        }
    }

    /// Drops all events and resigns when the session expires. Without controller fencing (up to
    /// 2.0), the current event is first completed in the next session (KAFKA-6082).
    pub fn session_expired(&mut self, cx: &mut BrokerContext<'_>) {
        self.unregister();
        self.reject_queued_events();
        if self.survives_session_expiry() && !self.state.event.is_done() {
            self.queue.push_back(ControllerEvent::Expire);
        } else {
            self.cancel_event();
            defect!(cx, StaysControllerAfterExpiry => return);
            self.state.resign(phrase!("resign-session-expired", "its session has expired"), cx);
        }
    }

    /// Resigns permanently because the broker is shutting down.
    pub fn shutdown(&mut self, cx: &mut BrokerContext<'_>) {
        self.registration = RegistrationState::ShuttingDown;
        self.reject_queued_events();
        self.cancel_event();
        self.state.resign(phrase!("resign-shutdown", "the broker is shutting down"), cx);
    }

    /// Handles connection events and timeouts.
    pub fn handle(
        &mut self,
        input: &Input,
        zk_client: &mut KafkaZkClient,
        cx: &mut BrokerContext<'_>,
    ) {
        let mut responses = Vec::new();
        self.state.channel_manager.handle(input, cx, &mut responses);
        if self.state.rebalance_at.is_some_and(|at| at <= cx.now()) {
            self.state.rebalance_at = None;
            self.queue.push_back(ControllerEvent::AutoPreferredReplicaLeaderElection);
        }
        for (broker, request, response) in responses {
            self.queue.extend(match (request, response) {
                (_, Response::LeaderAndIsr(response)) => {
                    Some(ControllerEvent::LeaderAndIsrResponseReceived(broker, response))
                }
                (Request::StopReplica(request), Response::StopReplica(response)) => {
                    let event = ControllerEvent::StopReplicaResponseReceived(broker, response);
                    request.delete_partitions.then_some(event)
                }
                _ => None,
            });
        }
        self.process_events(zk_client, cx);
    }

    /// Handles ZooKeeper's reply to the request with this number.
    pub fn zk_reply(
        &mut self,
        number: u64,
        result: Result<ZkResponse, ZkError>,
        zk_client: &mut KafkaZkClient,
        cx: &mut BrokerContext<'_>,
    ) {
        let retry = self.survives_session_expiry();
        let disposition = self.state.event.handle_reply(number, result, retry);
        if disposition == ReplyDisposition::SessionExpired && !retry {
            self.cancel_event();
            self.unregister();
        }
        self.process_events(zk_client, cx);
    }

    /// Handles a triggered watch. Ignores watches that belong to other components.
    pub fn watch_fired(
        &mut self,
        kind: i32,
        path: &str,
        zk_client: &mut KafkaZkClient,
        cx: &mut BrokerContext<'_>,
    ) {
        if self.registration == RegistrationState::Registered
            && let Some(event) = ControllerEvent::from_watch(kind, path)
        {
            self.put(event, zk_client, cx);
        }
    }

    /// Adds an event to the queue.
    pub fn put(
        &mut self,
        event: ControllerEvent,
        zk_client: &mut KafkaZkClient,
        cx: &mut BrokerContext<'_>,
    ) {
        self.queue.push_back(event);
        self.process_events(zk_client, cx);
    }

    /// Sets `unclean.leader.election.enable` of this broker (`DynamicLogConfig.reconfigure`).
    pub fn set_unclean_default(
        &mut self,
        is_enabled: bool,
        zk_client: &mut KafkaZkClient,
        cx: &mut BrokerContext<'_>,
    ) {
        let was_enabled = std::mem::replace(&mut self.state.is_unclean_by_default, is_enabled);
        if is_enabled && !was_enabled && self.is_active() {
            self.put(ControllerEvent::UncleanLeaderElectionEnable, zk_client, cx);
        }
    }

    /// Runs tasks and starts events until a task waits for ZooKeeper or none are left.
    fn process_events(&mut self, zk_client: &mut KafkaZkClient, cx: &mut BrokerContext<'_>) {
        loop {
            if let Some((task, replies)) = self.state.event.next_task() {
                task(&mut self.state, &replies, cx);
                if std::mem::take(&mut self.state.controller_moved) {
                    self.cancel_event();
                    self.state.request_batch = Default::default();
                    controller_election::check_controller(&mut self.state, true);
                }
            } else if self.state.event.is_done()
                && let Some(event) = self.next_event()
            {
                self.process_event(event, cx);
            } else {
                break;
            }
        }
        self.state.event.flush(zk_client, cx);
    }

    /// The next event. Without a session, this returns only `Expire` and events that a client is
    /// waiting for.
    fn next_event(&mut self) -> Option<ControllerEvent> {
        self.reject_awaited_event();
        let front = self.queue.front()?;
        let is_ready = self.registration == RegistrationState::Registered
            || front.is_awaited()
            || *front == ControllerEvent::Expire;
        if is_ready { self.queue.pop_front() } else { None }
    }

    fn process_event(&mut self, event: ControllerEvent, cx: &mut BrokerContext<'_>) {
        use ControllerEvent::*;
        let state = &mut self.state;
        state.awaited_event = Some(&event).filter(|event| event.is_awaited()).cloned();
        match event {
            Reelect => controller_election::check_controller(state, true),
            ControllerChange => controller_election::check_controller(state, false),
            Expire => {
                state.resign(phrase!("resign-session-expired", "its session has expired"), cx)
            }
            _ if !state.is_active => {}
            BrokerChange => {
                broker_change::read_brokers(state, broker_change::process_broker_change);
            }
            TopicChange => {
                topic_change::read_topics(state, topic_change::on_new_partition_creation)
            }
            PartitionModifications(topic) => {
                let then = topic_change::on_new_partition_creation;
                topic_change::read_partitions(state, vec![topic], then);
            }
            TopicDeletion => topic_deletion_manager::process_topic_deletion(state, false),
            IsrChangeNotification => topic_change::process_isr_change_notifications(state),
            LogDirEventNotification => topic_change::process_log_dir_event_notifications(state),
            PreferredReplicaElection => {
                replica_leader_election::process_preferred_replica_election(state);
            }
            LeaderAndIsrResponseReceived(broker, response) => {
                broker_change::process_leader_and_isr_response(state, broker, &response);
            }
            StopReplicaResponseReceived(broker, response) => {
                topic_deletion_manager::process_stop_replica_response(state, broker, &response);
            }
            ControlledShutdown(_, request) => {
                if let Err(error) = broker_change::process_controlled_shutdown(state, &request) {
                    self.respond_with_error(error);
                }
            }
            AlterPartitionReceived(id, request, version) => match self
                .check_broker_epoch(request.broker_id, request.broker_epoch)
            {
                Ok(()) => {
                    alter_partition::process_alter_partition(&mut self.state, id, &request, version)
                }
                Err(error) => self.respond_with_error(error),
            },
            ReplicaLeaderElection(operation) => {
                replica_leader_election::process_replica_leader_election(state, operation);
            }
            ApiPartitionReassignment(id, request) => {
                partition_reassignment::alter_reassignments(state, id, request);
            }
            ListPartitionReassignments(id, request) => {
                partition_reassignment::list_reassignments(state, id, &request);
            }
            PartitionReassignmentIsrChange(partition) => {
                partition_reassignment::maybe_complete_reassignment(state, partition, |_, _| {});
            }
            TopicUncleanLeaderElectionEnable(topic) => {
                partition_state_machine::trigger_online_partitions(state, Some(&topic));
            }
            UncleanLeaderElectionEnable => {
                partition_state_machine::trigger_online_partitions(state, None);
            }
            AutoPreferredReplicaLeaderElection => replica_leader_election::rebalance(state),
        }
    }

    /// Whether the event in progress continues in the next session.
    fn survives_session_expiry(&self) -> bool {
        !self.state.is_fenced() && self.is_active()
    }

    fn unregister(&mut self) {
        if self.registration == RegistrationState::Registered {
            self.registration = RegistrationState::Unregistered;
        }
    }

    fn cancel_event(&mut self) {
        self.state.event.cancel();
        self.reject_awaited_event();
    }

    fn reject_awaited_event(&mut self) {
        self.respond_with_error(error::NOT_CONTROLLER);
    }

    fn respond_with_error(&mut self, error: i16) {
        let event = self.state.awaited_event.take();
        self.state.outputs.extend(event.and_then(|event| event.error_response(error)));
    }

    fn reject_queued_events(&mut self) {
        let responses =
            self.queue.drain(..).filter_map(|event| event.error_response(error::NOT_CONTROLLER));
        self.state.outputs.extend(responses);
    }
}
