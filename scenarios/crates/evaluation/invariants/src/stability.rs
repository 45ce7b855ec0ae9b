//! Availability tracking for time limits: how long each node and each partition's replicas have
//! been available, and which partitions need to be evaluated.

use history::kafka::{BrokerKey, KafkaState, ObservedPartition, ObservedReplica};
use history::{History, WorldQuery};
use kafka_wire::id::LeaderEpoch;
use machine::{Duration, Instant, SortedMap};
use world::NodeId;
use zookeeper::id::Epoch;

/// Tracks how long each node has been available, meaning healthy and connected to the quorum and
/// the controller.
///
/// A fault affects only the timers of its own node or link and of the partitions with a replica
/// there. A brief fault pauses a timer. The timer resets only when Kafka's own timeouts do: after a
/// process restart, a fault long enough to expire a session, or an election of a quorum leader or
/// a controller.
#[derive(Debug, Default)]
pub struct StabilityTracker {
    nodes: SortedMap<NodeId, AvailabilityClock>,
    /// The links between available brokers, limited to links that have had a fault.
    links: SortedMap<(NodeId, NodeId), AvailabilityClock>,
    quorum_leader: Option<Term>,
    controller: Option<NodeId>,
    /// When the quorum leader or the controller last changed.
    led_since: Instant,
}

/// A quorum leader's time in office. Every session starts afresh in the next one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Term {
    /// With the process's incarnation, because a standalone server has no epochs.
    ZooKeeper(NodeId, u64, Epoch),
    KRaft(LeaderEpoch),
}

impl Term {
    fn of(leader: NodeId, state: &History) -> Option<Self> {
        match state.servers.get(&leader) {
            Some(server) => Some(Self::ZooKeeper(leader, server.incarnation, server.current_epoch)),
            None => Some(Self::KRaft(state.raft.replica(leader)?.epoch)),
        }
    }
}

#[derive(Clone, Copy, Debug, Default)]
struct AvailabilityClock {
    incarnation: u64,
    /// The start of the available period, moved forward by the length of each pause.
    since: Instant,
    /// The start of the current fault.
    faulted_at: Option<Instant>,
    /// The start of the last fault that was not brief.
    failed_at: Instant,
}

impl AvailabilityClock {
    fn update(&mut self, is_available: bool, incarnation: u64, brief: Duration, now: Instant) {
        let is_new = self.incarnation != incarnation;
        self.incarnation = incarnation;
        if is_available && !is_new && self.faulted_at.is_none() {
            return;
        }
        let faulted_at = *self.faulted_at.get_or_insert(now);
        let length = now.duration_since(faulted_at);
        if is_new || length > brief {
            self.failed_at = faulted_at;
            self.since = now;
        }
        if is_available {
            // Because of TCP backoff, a connection can stay silent for up to twice the length of
            // the fault.
            self.since = (self.since + length.saturating_mul(2)).min(now);
            self.faulted_at = None;
        }
    }

    fn available_for(&self, now: Instant) -> Option<Duration> {
        if self.faulted_at.is_some() {
            return None;
        }
        Some(now.duration_since(self.since))
    }

    /// Returns the time since the start of the last fault that other nodes may need to recover
    /// from.
    fn since_failure(&self, now: Instant) -> Duration {
        now.duration_since(self.faulted_at.unwrap_or(self.failed_at))
    }
}

impl StabilityTracker {
    pub(crate) fn update(&mut self, state: &History, world: &dyn WorldQuery) {
        let kafka = &state.kafka;
        if kafka.brokers.is_empty() {
            return;
        }

        let now = state.now;
        let leader = state.quorum_leader(world);
        let controller = kafka.controller_node();
        let term = leader.and_then(|leader| Term::of(leader, state));
        if term.is_some() && term != self.quorum_leader {
            self.quorum_leader = term;
            self.led_since = now;
        }
        if controller.is_some() && controller != self.controller {
            self.controller = controller;
            self.led_since = now;
        }

        let is_neglected =
            kafka.migration.as_ref().is_some_and(|migration| migration.neglects_zk_brokers(now));
        let available = match leader {
            Some(leader) if !is_neglected => available_nodes(leader, state, world),
            _ => Vec::new(),
        };

        let brief = kafka.limits.brief_fault_time();
        let servers =
            state.members(kafka.ensemble).map(|(node, server)| (node, server.incarnation));
        let controllers = kafka
            .controllers
            .iter()
            .filter(|controller| kafka.broker_on(controller.node).is_none())
            .map(|controller| (controller.node, controller.incarnation));
        let brokers = kafka.brokers.iter().map(|broker| (broker.node, broker.incarnation));
        for (node, incarnation) in servers.chain(controllers).chain(brokers) {
            let clock = self.nodes.entry(node).or_default();
            clock.update(available.contains(&node), incarnation, brief, now);
        }

        // A link gets a clock only once it has been unhealthy.
        let available_brokers =
            kafka.brokers.iter().map(|broker| broker.node).filter(|node| available.contains(node));
        for first in available_brokers.clone() {
            for second in available_brokers.clone().filter(|second| first < *second) {
                if !world.has_healthy_connection(first, second) {
                    self.links.entry((first, second)).or_default();
                }
            }
        }
        for (&(first, second), clock) in &mut self.links {
            clock.update(world.has_healthy_connection(first, second), 0, brief, now);
        }
    }

    /// Returns how long a node has been available under the current controller, or `None` if it is
    /// currently unavailable.
    pub fn stable_for(&self, node: NodeId, state: &History) -> Option<Duration> {
        let available = self.nodes.get(&node)?.available_for(state.now)?;
        let controller = self.controller.and_then(|controller| self.nodes.get(&controller));
        let controller = controller.map_or(available, |clock| clock.since_failure(state.now));
        Some(available.min(controller).min(state.now.duration_since(self.led_since)))
    }

    pub fn broker_stable_for(&self, broker: BrokerKey, state: &History) -> Option<Duration> {
        self.stable_for(state.kafka.broker(broker).node, state)
    }

    /// The time since any of a partition's replicas last failed. `None` while two available
    /// replicas cannot reach each other.
    pub fn partition_stable_for(
        &self,
        partition: &ObservedPartition,
        state: &History,
    ) -> Option<Duration> {
        let now = state.now;
        let replicas = partition.assigned_replicas.iter().filter_map(|id| state.kafka.node_of(*id));
        let mut stable = now.duration_since(self.led_since);
        for clock in replicas.clone().filter_map(|node| self.nodes.get(&node)) {
            stable = stable.min(clock.since_failure(now));
        }

        for (&(first, second), clock) in &self.links {
            let is_used = |end| {
                replicas.clone().any(|node| node == end) && self.stable_for(end, state).is_some()
            };
            if is_used(first) && is_used(second) {
                stable = stable.min(clock.available_for(now)?);
            }
        }
        Some(stable)
    }

    /// The minimum of [`Self::broker_stable_for`] and [`Self::partition_stable_for`].
    pub fn replica_stable_for(
        &self,
        broker: BrokerKey,
        partition: &ObservedPartition,
        state: &History,
    ) -> Option<Duration> {
        Some(
            self.broker_stable_for(broker, state)?
                .min(self.partition_stable_for(partition, state)?),
        )
    }

    /// Returns the partition's confirmed leader, if it has been stable for longer than `limit`.
    pub fn stable_leader<'a>(
        &self,
        partition: &'a ObservedPartition,
        limit: Duration,
        state: &History,
    ) -> Option<(BrokerKey, &'a ObservedReplica)> {
        let leader = partition.confirmed_leader?;
        if self.replica_stable_for(leader, partition, state)? <= limit {
            return None;
        }
        Some((leader, partition.replica(leader)?))
    }

    /// Returns `true` if the controller has been stable for longer than `limit`.
    pub fn has_stable_controller(&self, limit: Duration, state: &History) -> bool {
        let stable = state.kafka.controller_node().and_then(|node| self.stable_for(node, state));
        stable.is_some_and(|stable| stable > limit)
    }
}

/// The healthy ZooKeeper servers or controllers connected to this leader, and the healthy brokers
/// connected to all of them and to the controller.
fn available_nodes(leader: NodeId, state: &History, world: &dyn WorldQuery) -> Vec<NodeId> {
    let kafka = &state.kafka;
    let is_usable = |node: NodeId| world.is_healthy(node) && are_connected(node, leader, world);
    if !world.is_healthy(leader) || is_stalled(leader, state) {
        return Vec::new();
    }

    let servers = state.members(kafka.ensemble).map(|(node, _)| node);
    // A combined node must also meet the conditions for brokers.
    let controllers = kafka.controllers.iter().map(|controller| controller.node);
    let dedicated = controllers.filter(|node| kafka.broker_on(*node).is_none());
    let mut available: Vec<_> = servers.chain(dedicated).filter(|node| is_usable(*node)).collect();

    let quorum = available.len();
    let controller = kafka.controller_node().filter(|node| is_usable(*node));
    for broker in &kafka.brokers {
        let node = broker.node;
        if broker.is_alive
            && !broker.is_stopping
            && broker.offline_log_dirs.is_empty()
            && broker.catches_up_until <= state.now
            && is_usable(node)
            && !state.transfers.is_recovering(node)
            && !is_stalled(node, state)
            && available[..quorum]
                .iter()
                .chain(&controller)
                .all(|other| are_connected(node, *other, world))
        {
            available.push(node);
        }
    }
    available
}

fn are_connected(first: NodeId, second: NodeId, world: &dyn WorldQuery) -> bool {
    first == second || world.has_healthy_connection(first, second)
}

/// A Raft client may stall for a long time after its clock is set back.
fn is_stalled(node: NodeId, state: &History) -> bool {
    state.raft.replica(node).is_some_and(|replica| replica.is_timer_stalled)
}

/// The partitions that need evaluation: all existing partitions, except those that are fully
/// replicated and led by their preferred replica while all brokers are up.
///
/// The set is recomputed only when it may have changed. This crate's unit tests verify that on
/// every update.
#[derive(Debug, Default)]
pub struct UnsettledPartitions {
    indices: Vec<usize>,
    /// The topology version, and whether all brokers were up.
    computed_for: Option<(u64, bool)>,
}

impl UnsettledPartitions {
    pub(crate) fn update(&mut self, kafka: &KafkaState, world: &dyn WorldQuery) {
        let all_up = kafka.brokers.iter().all(|broker| world.is_up(broker.node));
        let version = Some((kafka.topology_version(), all_up));
        if self.computed_for != version {
            self.computed_for = version;
            self.indices = Self::compute(kafka, all_up);
        }
        if cfg!(test) {
            assert_eq!(
                self.indices,
                Self::compute(kafka, all_up),
                "the topology version did not change"
            );
        }
    }

    fn compute(kafka: &KafkaState, all_up: bool) -> Vec<usize> {
        let active = kafka.active_partitions();
        let unsettled = active.filter(|(_, partition)| !all_up || !kafka.is_settled(partition));
        unsettled.map(|(index, _)| index).collect()
    }

    /// All unsettled partitions, with their indices in [`KafkaState::partitions`].
    pub fn iter<'a>(
        &'a self,
        kafka: &'a KafkaState,
    ) -> impl Iterator<Item = (usize, &'a ObservedPartition)> {
        self.indices.iter().map(|index| (*index, &kafka.partitions[*index]))
    }
}
