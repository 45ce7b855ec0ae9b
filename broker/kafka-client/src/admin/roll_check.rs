//! The safety checks that a rolling restart tool runs before it restarts a node. They rely only on
//! the cluster's responses, which may be stale.

use kafka_wire::id::BrokerId;
use kafka_wire::quorum::QuorumInfo;
use serde::Serialize;

use crate::describe::TopicDescription;

/// The default of `controller.quorum.fetch.timeout.ms`.
const VOTER_LAG_MAX_MS: i64 = 2000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct RollCheck {
    pub node: BrokerId,
    /// Whether to require all replicas to be in sync, rather than just enough of the other
    /// replicas.
    pub needs_all: bool,
    /// Whether the check fails if the node is the active controller.
    pub defers_controller: bool,
}

impl RollCheck {
    pub fn controller_blocker(&self, controller: BrokerId) -> Option<String> {
        (self.defers_controller && controller == self.node)
            .then(|| "the active controller is restarted last".to_owned())
    }

    /// Returns why this topic blocks the restart, if it does. Models `kafka-topics
    /// --under-replicated-partitions` or Strimzi's `KafkaAvailability`, which ignores partitions
    /// that cannot tolerate the loss of any replica.
    pub fn topic_blocker(&self, topic: &TopicDescription) -> Option<String> {
        let min_isr = topic.configs.iter().find(|(key, _)| key == "min.insync.replicas");
        let min_isr = min_isr.and_then(|(_, value)| value.parse().ok()).unwrap_or(1);
        let partition = topic.partitions.iter().find(|partition| {
            if self.needs_all {
                return partition.isr.len() < partition.replicas.len();
            }
            let others = partition.isr.iter().filter(|id| **id != self.node).count();
            partition.replicas.len() > min_isr
                && partition.replicas.contains(&self.node)
                && others < min_isr
        })?;
        Some(format!(
            "{}-{} has {} of {} replicas in sync",
            topic.topic,
            partition.partition,
            partition.isr.len(),
            partition.replicas.len()
        ))
    }

    /// Returns why the controller quorum blocks the restart, if it does (Strimzi's
    /// `KafkaQuorumCheck`).
    pub fn quorum_blocker(&self, quorum: &QuorumInfo) -> Option<String> {
        let voters = &quorum.voters;
        let now = voters.iter().map(|voter| voter.last_caught_up_timestamp).max()?;
        let caught_up = voters
            .iter()
            .filter(|voter| now.saturating_sub(voter.last_caught_up_timestamp) < VOTER_LAG_MAX_MS);
        let others = caught_up.clone().filter(|voter| voter.id != self.node).count();
        let count = caught_up.count();
        let are_enough = if self.needs_all {
            count == voters.len()
        } else {
            2 * others > voters.len() || others + 1 == voters.len()
        };
        if are_enough {
            return self.controller_blocker(quorum.leader_id);
        }
        Some(format!("{count} of {} voters have caught up", voters.len()))
    }
}
