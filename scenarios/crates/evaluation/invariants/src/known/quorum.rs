//! Known issues in the KRaft quorum, detected from replica state alone.

use history::{History, WorldQuery};
use kafka_wire::id::TopicPartition;
use scenario::known_issue::KnownIssue;
use world::NodeId;

use crate::anomaly::Anomaly;

pub(super) fn explain(
    anomaly: &Anomaly,
    history: &History,
    world: &dyn WorldQuery,
) -> Option<KnownIssue> {
    let is_cause = match anomaly {
        Anomaly::UnflushedCommitLost => return Some(KnownIssue::OnlyVoterCommitsBeforeFlush),
        Anomaly::MetadataLogDeleted { .. } => return Some(KnownIssue::RecoveryDeletesLog),
        Anomaly::VotersSkipped => return Some(KnownIssue::TruncationHidesVoterChange),
        Anomaly::FetchedUnattached => return Some(KnownIssue::UnattachedBrokerCrashes),
        Anomaly::NotRegistered(node) | Anomaly::NotServing(node) | Anomaly::NotInIsr(node, _)
            if history
                .raft
                .replica(*node)
                .is_some_and(|replica| replica.has_crashed_unattached) =>
        {
            return Some(KnownIssue::UnattachedBrokerCrashes);
        }
        Anomaly::NotRegistered(node) if follows_removed_leader(*node, history, world) => {
            return Some(KnownIssue::RemovedLeaderStays);
        }
        Anomaly::NotRegistered(node)
        | Anomaly::NotServing(node)
        | Anomaly::NotInIsr(node, _)
        | Anomaly::NoCurrentRole(node, _) => is_ahead(*node, history, world),
        Anomaly::NoLeader(name) => has_only_candidates_ahead(name, history, world),
        // A controller starts its broker fencing timer only when the first broker reaches it.
        Anomaly::DeadInIsr(_) => {
            let nodes = history.kafka.brokers.iter().map(|broker| broker.node);
            are_all_ahead(nodes, history, world)
        }
        _ => false,
    };
    is_cause.then_some(KnownIssue::BrokerAheadOfQuorum)
}

/// Returns `true` if a running broker follows a leader that it knows to be no voter any more, and
/// that leader has not acknowledged its own removal.
fn follows_removed_leader(node: NodeId, history: &History, world: &dyn WorldQuery) -> bool {
    let raft = &history.raft;
    let leader = raft.leader(world).and_then(|leader| raft.replica(leader));
    let (Some(broker), Some(leader)) = (raft.replica(node), leader) else { return false };
    world.is_up(node)
        && leader.has_unacknowledged_removal
        && broker.leader == Some(leader.id)
        && !leader.is_one_of(&broker.voters)
}

/// Returns `true` if a broker is in a later epoch than the quorum leader, and so is a controller
/// that is down or cannot reach that leader.
pub(super) fn is_ahead(node: NodeId, history: &History, world: &dyn WorldQuery) -> bool {
    let raft = &history.raft;
    let (Some(broker), Some(leader)) = (raft.replica(node), raft.leader(world)) else {
        return false;
    };
    raft.replica(leader).is_some_and(|leader| leader.epoch < broker.epoch)
        && raft.controllers().any(|(other, replica)| {
            replica.epoch >= broker.epoch
                && (!world.is_up(other) || !world.can_reach(other, leader))
        })
}

/// Returns `true` if a partition has running leader candidates and all of them are in a later epoch
/// than the quorum leader (see [`is_ahead`]).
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

/// Returns `true` if at least one of these brokers is running and all running ones are in a later
/// epoch than the quorum leader (see [`is_ahead`]).
fn are_all_ahead(
    brokers: impl Iterator<Item = NodeId>,
    history: &History,
    world: &dyn WorldQuery,
) -> bool {
    let mut running = brokers.filter(|node| world.is_up(*node)).peekable();
    running.peek().is_some() && running.all(|node| is_ahead(node, history, world))
}
