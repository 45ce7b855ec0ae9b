//! One Kafka process: a broker and its control plane.
//!
//! Components react to each input with events and outputs. Those are handled, along with queued
//! requests, before the next input.

use kafka_wire::id::{BrokerEpoch, BrokerId, Offset, TopicPartition};
use machine::{Countdowns, Input, Instant, Machine, Scrape};
use serde::Serialize;

use crate::config::KafkaConfig;
use crate::control_plane::{self, ControlPlane};
use crate::event::{BrokerContext, BrokerEvent};
use crate::log::Log;
use crate::replica::PartitionView;

/// A Kafka broker, a KRaft controller, or both.
pub struct KafkaProcess {
    config: KafkaConfig,
    /// `None` before startup and after exit.
    server: Option<Box<dyn ControlPlane>>,
    control_plane_wake: Option<Instant>,
    next_wake: Option<Instant>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct BrokerView {
    pub id: BrokerId,
    /// `connecting`, …, `serving`, …, `dead`
    pub state: &'static str,
    /// `None` if the broker is not registered in its current session, or is fenced.
    pub broker_epoch: Option<BrokerEpoch>,
    pub is_controller: bool,
    /// The controller according to the last UpdateMetadata, or the leader of the metadata log.
    pub known_controller: Option<BrokerId>,
    pub live_brokers: Vec<BrokerId>,
    pub topic_count: usize,
    pub free_handlers: u32,
    pub leader_count: usize,
    pub follower_count: usize,
    pub partitions: Vec<PartitionView>,
}

impl KafkaProcess {
    pub fn new(config: KafkaConfig) -> Self {
        Self { config, server: None, control_plane_wake: None, next_wake: None }
    }

    /// Lists the pending timeouts for the quorum, brokers, followers and group members.
    pub fn list_countdowns(&self, countdowns: &mut Countdowns) {
        let Some(server) = &self.server else { return };
        server.list_countdowns(countdowns);
        server.broker().replica_manager.list_countdowns(countdowns);
        server.broker().group_coordinator.list_countdowns(countdowns);
    }

    /// What a group is waiting for, if this broker has loaded the group.
    pub fn group_status(&self, group: &str) -> Option<crate::GroupStatus> {
        self.server.as_ref()?.broker().group_coordinator.status_of(group)
    }

    /// The offset of a follower's last fetch, if this broker leads the partition. It is negative
    /// before the first fetch, and while the follower copies pre-existing data.
    pub fn reported_offset(&self, partition: &TopicPartition, id: BrokerId) -> Option<Offset> {
        self.server.as_ref()?.broker().replica_manager.reported_offset(partition, id)
    }

    /// Whether this broker follows a partition, and has not been fenced by its leader.
    pub fn is_fetching(&self, partition: &TopicPartition) -> bool {
        let server = self.server.as_ref();
        server.is_some_and(|server| server.broker().replica_manager.is_fetching(partition))
    }

    /// Whether this broker's follower of a partition waits before it fetches again.
    pub fn is_fetch_delayed(&self, partition: &TopicPartition) -> bool {
        let server = self.server.as_ref();
        server.is_some_and(|server| server.broker().replica_manager.is_fetch_delayed(partition))
    }

    /// Whether this broker blocks a partition until ZooKeeper has stored its new ISR.
    pub fn is_awaiting_isr_write(&self, partition: &TopicPartition) -> bool {
        let server = self.server.as_ref();
        server
            .is_some_and(|server| server.broker().replica_manager.is_awaiting_isr_write(partition))
    }

    #[cold]
    #[inline(never)]
    fn boot(&mut self, cx: &mut BrokerContext<'_>) {
        match control_plane::for_config(&self.config) {
            Ok(server) => self.server = Some(server),
            Err(reason) => {
                cx.emit(BrokerEvent::StartupFailed(reason.clone()));
                cx.exit(1, &reason);
            }
        }
    }

    pub fn config(&self) -> &KafkaConfig {
        &self.config
    }

    /// The log of a replica, for tests that compare its state with events.
    pub fn log(&self, partition: &TopicPartition) -> Option<&Log> {
        self.server.as_ref()?.broker().replica_manager.log_manager.get(partition)
    }
}

impl Machine for KafkaProcess {
    type Event = BrokerEvent;
    type View = BrokerView;

    fn handle(&mut self, input: Input, cx: &mut BrokerContext<'_>) {
        cx.inject_defects(&self.config.mechanisms.injected_bugs);
        if matches!(input, Input::Booted) {
            self.boot(cx);
        }
        let Some(server) = self.server.as_deref_mut() else { return };
        let mut broker = server.broker_mut();
        if !broker.handle(&input, cx) {
            server.handle(&input, cx);
            broker = server.broker_mut();
        }
        loop {
            if broker.has_exited {
                self.server = None;
                self.next_wake = None;
                return;
            }
            let mut is_busy = broker.handle_replica_events(cx);
            if broker.control_plane_changed {
                is_busy |= handle_outputs(server, cx);
                broker = server.broker_mut();
            }
            if broker.socket_server.has_queued_requests()
                && let Some(request) = broker.socket_server.next_request(cx)
            {
                broker.handle_request(request, cx);
            } else if !is_busy {
                break;
            }
        }
        broker.socket_server.report_free_handlers(cx);
        let replicas_wake = broker.replica_manager.wake_at();
        if std::mem::take(&mut broker.control_plane_changed) {
            self.control_plane_wake =
                Instant::earliest([broker.coordinators_wake_at(), server.wake_at()]);
        }
        self.next_wake = Instant::earliest([replicas_wake, self.control_plane_wake]);
    }

    fn wake_at(&self) -> Option<Instant> {
        self.next_wake
    }

    fn scrape(&self, scrape: &mut Scrape) {
        if let Some(server) = &self.server {
            server.scrape(scrape);
        }
    }

    fn view(&self) -> BrokerView {
        match &self.server {
            Some(server) => view_of(&**server),
            None => BrokerView {
                id: self.config.id,
                state: "dead",
                broker_epoch: None,
                is_controller: false,
                known_controller: None,
                live_brokers: Vec::new(),
                topic_count: 0,
                free_handlers: 0,
                leader_count: 0,
                follower_count: 0,
                partitions: Vec::new(),
            },
        }
    }
}

/// Polls the coordinators and the control plane. Returns whether they did any work.
#[inline(never)]
fn handle_outputs(server: &mut dyn ControlPlane, cx: &mut BrokerContext<'_>) -> bool {
    let mut is_busy = false;
    while let Some(output) = server.broker_mut().outputs.pop_front() {
        server.handle_output(output, cx);
        is_busy = true;
    }
    let broker = server.broker_mut();
    is_busy
        | broker.handle_verifications(cx)
        | broker.handle_group_outputs(cx)
        | broker.handle_transaction_outputs(cx)
        | server.poll(cx)
}

fn view_of(server: &dyn ControlPlane) -> BrokerView {
    let broker = server.broker();
    let id = broker.config.id;
    let partitions = broker.replica_manager.view();
    let is_follower = |at: &&PartitionView| at.leader.is_some() && at.leader != id;
    BrokerView {
        id,
        state: server.state_name(),
        broker_epoch: server.is_registered().then(|| broker.epoch()),
        is_controller: server.is_controller(),
        known_controller: server.known_controller(),
        live_brokers: broker.metadata_cache.brokers.keys().copied().collect(),
        topic_count: broker.metadata_cache.topics.len(),
        free_handlers: broker.socket_server.free_handlers(),
        leader_count: partitions.iter().filter(|at| at.leader == id).count(),
        follower_count: partitions.iter().filter(is_follower).count(),
        partitions,
    }
}
