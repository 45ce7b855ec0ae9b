//! Determines when time limits apply: how long a Kafka cluster has been undisturbed, how long a
//! condition has been true, and which partitions need to be checked.

use history::kafka::{BrokerKey, KafkaState, ObservedPartition, ObservedReplica};
use history::{History, WorldQuery};
use machine::{Duration, Instant, SortedMap};
use world::NodeId;

/// Nodes that have been healthy and connected to each other without a restart, and since when.
///
/// When one of them fails or ZooKeeper elects a new leader, the time of all others restarts,
/// because they first have to recover from that. If ZooKeeper has lost committed data, no node
/// counts.
#[derive(Debug, Default)]
pub struct StabilityTracker {
    quorum_leader: Option<NodeId>,
    stable_since: Instant,
    /// By node and incarnation.
    stable_nodes: SortedMap<(NodeId, u64), Instant>,
}

impl StabilityTracker {
    pub(crate) fn update(&mut self, state: &History, world: &dyn WorldQuery) {
        if state.kafka.brokers.is_empty() {
            return;
        }
        let leader = state.quorum_leader(world);
        let connected = if let Some(leader) = leader
            && !state.kafka.may_have_lost_metadata
            && !state.kafka.migration.as_ref().is_some_and(|it| it.neglects_zk_brokers(state.now))
        {
            healthy_connected_nodes(leader, state, world)
        } else {
            Vec::new()
        };
        if leader != self.quorum_leader
            || self.stable_nodes.keys().any(|one| !connected.contains(one))
        {
            self.stable_since = state.now;
            self.stable_nodes.clear();
        }
        self.quorum_leader = leader;
        for node in connected {
            self.stable_nodes.entry(node).or_insert(state.now);
        }
    }

    /// `None` if the node is not healthy or not connected.
    pub fn stable_for(&self, node: NodeId, state: &History) -> Option<Duration> {
        let (_, since) = self.stable_nodes.range((node, 0)..=(node, u64::MAX)).next()?;
        Some(state.now.duration_since(*since))
    }

    pub fn broker_stable_for(&self, broker: BrokerKey, state: &History) -> Option<Duration> {
        self.stable_for(state.kafka.broker(broker).node, state)
    }

    /// The time since the last failure of a node.
    pub fn cluster_stable_for(&self, state: &History) -> Duration {
        state.now.duration_since(self.stable_since)
    }

    /// The confirmed leader of a partition, if it has been stable for longer than this.
    pub fn stable_leader<'a>(
        &self,
        partition: &'a ObservedPartition,
        limit: Duration,
        state: &History,
    ) -> Option<(BrokerKey, &'a ObservedReplica)> {
        let leader = partition.confirmed_leader?;
        self.broker_stable_for(leader, state).filter(|stable| *stable > limit)?;
        Some((leader, partition.replica(leader)?))
    }

    /// Whether the controller has been stable for longer than this.
    pub fn has_stable_controller(&self, limit: Duration, state: &History) -> bool {
        let stable = state.kafka.controller_node().and_then(|node| self.stable_for(node, state));
        stable.is_some_and(|stable| stable > limit)
    }
}

/// The healthy ZooKeeper servers or controllers connected to this leader, and the healthy brokers
/// connected to all of them and to each other.
fn healthy_connected_nodes(
    leader: NodeId,
    state: &History,
    world: &dyn WorldQuery,
) -> Vec<(NodeId, u64)> {
    let connected = |a: NodeId, b: NodeId| a == b || world.has_healthy_connection(a, b);
    let mut group: Vec<(NodeId, u64)> = Vec::new();
    if !world.is_healthy(leader) || state.raft.replica(leader).is_some_and(|it| it.is_timer_stalled)
    {
        return group;
    }
    for (node, server) in state.members(state.kafka.ensemble) {
        if world.is_healthy(node) && connected(node, leader) {
            group.push((node, server.incarnation));
        }
    }
    let controllers = state.kafka.controllers.iter();
    let controllers =
        controllers.filter(|it| world.is_healthy(it.node) && connected(it.node, leader));
    // A combined node must also meet the conditions for brokers.
    let dedicated = controllers.filter(|it| state.kafka.broker_on(it.node).is_none());
    group.extend(dedicated.map(|controller| (controller.node, controller.incarnation)));
    for broker in state.kafka.brokers.iter().filter(|broker| connected(broker.node, leader)) {
        let stays = broker.is_alive
            && !broker.is_stopping
            && broker.catches_up_until <= state.now
            && world.is_healthy(broker.node)
            && !state.transfers.is_recovering(broker.node);
        // After its clock was set back, a Raft client may do nothing for a long time.
        let is_stalled = state.raft.replica(broker.node).is_some_and(|it| it.is_timer_stalled);
        if stays && !is_stalled && group.iter().all(|(other, _)| connected(broker.node, *other)) {
            group.push((broker.node, broker.incarnation));
        }
    }
    group
}

/// Existing partitions, without those that are fully replicated and led by their preferred replica
/// while all brokers are up.
///
/// Only updated when the result may have changed. Debug builds verify this on every access.
#[derive(Debug, Default)]
pub struct UnsettledPartitions {
    indices: Vec<usize>,
    /// The topology version, and whether all brokers were up.
    computed_for: Option<(u64, bool)>,
}

impl UnsettledPartitions {
    pub(crate) fn update(&mut self, kafka: &KafkaState, world: &dyn WorldQuery) {
        let all_up = kafka.brokers.iter().all(|broker| world.is_up(broker.node));
        let compute = || {
            let active = kafka.active_partitions();
            let unsettled = active.filter(|(_, one)| !all_up || !kafka.is_settled(one));
            unsettled.map(|(index, _)| index).collect()
        };
        let version = Some((kafka.topology_version(), all_up));
        if self.computed_for != version {
            self.computed_for = version;
            self.indices = compute();
        }
        if cfg!(test) {
            assert_eq!(self.indices, compute(), "the topology version did not change");
        }
    }

    /// All unsettled partitions, with their indices in [`KafkaState::partitions`].
    pub fn iter<'a>(
        &'a self,
        kafka: &'a KafkaState,
    ) -> impl Iterator<Item = (usize, &'a ObservedPartition)> {
        self.indices.iter().map(|index| (*index, &kafka.partitions[*index]))
    }
}

/// The time since which conditions have been true without interruption, measured at ticks.
#[derive(Debug, Default)]
pub struct ConditionTimers(SortedMap<(usize, usize), HeldCondition>);

#[derive(Debug)]
struct HeldCondition {
    since: Instant,
    last_seen: Instant,
    is_reported: bool,
}

impl ConditionTimers {
    /// Must be called at every tick at which the condition is true. Returns `true` once: when the
    /// condition has been true for `limit`, and `applies` is set.
    pub fn has_exceeded(
        &mut self,
        condition: (usize, usize),
        limit: Duration,
        applies: bool,
        now: Instant,
    ) -> bool {
        let fresh = HeldCondition { since: now, last_seen: now, is_reported: false };
        let held = self.0.entry(condition).or_insert(fresh);
        held.last_seen = now;
        let exceeded = applies && !held.is_reported && now.duration_since(held.since) >= limit;
        held.is_reported |= exceeded;
        exceeded
    }

    /// For how long a condition has been true, if it is now.
    pub fn held_for(&self, condition: (usize, usize), now: Instant) -> Duration {
        self.0.get(&condition).map_or(Duration::ZERO, |held| now.duration_since(held.since))
    }

    /// Removes conditions that were not true at this tick.
    pub fn end_tick(&mut self, now: Instant) {
        self.0.retain(|_, held| held.last_seen == now);
    }
}
