//! Known behaviours of the KRaft quorum. They follow from the states of its replicas alone.

use history::{History, WorldQuery};
use kafka_wire::id::TopicPartition;
use scenario::known_behaviour::KnownBehaviour;
use world::NodeId;

use crate::anomaly::Anomaly;

pub(super) fn explain(
    anomaly: &Anomaly,
    history: &History,
    world: &dyn WorldQuery,
) -> Option<KnownBehaviour> {
    let is_cause = match anomaly {
        Anomaly::UnflushedCommitLost => return Some(KnownBehaviour::OnlyVoterCommitsBeforeFlush),
        Anomaly::NotRegistered(node)
        | Anomaly::NotServing(node)
        | Anomaly::NotInIsr(node, _)
        | Anomaly::TakesNoPart(node, _) => is_ahead(*node, history, world),
        Anomaly::NoLeader(name) => has_only_candidates_ahead(name, history, world),
        // A controller starts the timer that fences brokers when the first of them reaches it.
        Anomaly::DeadInIsr(_) => {
            let nodes = history.kafka.brokers.iter().map(|broker| broker.node);
            are_all_ahead(nodes, history, world)
        }
        _ => false,
    };
    is_cause.then_some(KnownBehaviour::BrokerAheadOfQuorum)
}

/// Whether a broker is in a later epoch than the quorum's leader, as a controller is that this
/// leader does not hear.
pub(super) fn is_ahead(node: NodeId, history: &History, world: &dyn WorldQuery) -> bool {
    let raft = &history.raft;
    let (Some(broker), Some(leader)) = (raft.replica(node), raft.leader(world)) else {
        return false;
    };
    let is_lost = |other| !world.is_up(other) || !world.can_reach(other, leader);
    raft.replica(leader).is_some_and(|leader| leader.epoch < broker.epoch)
        && raft.controllers().any(|(other, it)| it.epoch >= broker.epoch && is_lost(other))
}

/// Whether a partition has candidates that are up, and all of them are ahead of the quorum.
fn has_only_candidates_ahead(
    name: &TopicPartition,
    history: &History,
    world: &dyn WorldQuery,
) -> bool {
    let kafka = &history.kafka;
    let Some(partition) = kafka.find_partition(&name.topic, name.partition) else { return false };
    let candidates = partition.isr.iter().chain(&partition.elr).map(|key| kafka.broker(*key).node);
    are_all_ahead(candidates, history, world)
}

/// Whether some of these brokers are up, and all of those are ahead of the quorum.
fn are_all_ahead(
    brokers: impl Iterator<Item = NodeId>,
    history: &History,
    world: &dyn WorldQuery,
) -> bool {
    let mut running = brokers.filter(|node| world.is_up(*node)).peekable();
    running.peek().is_some() && running.all(|node| is_ahead(node, history, world))
}
