//! What a tool asks before it restarts a node. It only knows the answers, however old they are.

use kafka_wire::id::BrokerId;
use kafka_wire::quorum::QuorumInfo;
use serde::Serialize;

use crate::describe::TopicDescription;

/// The default of `controller.quorum.fetch.timeout.ms`.
const VOTER_LAG_MAX_MS: i64 = 2000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct RollCheck {
    pub node: BrokerId,
    /// Whether all replicas must be in sync, and not just enough of the others.
    pub needs_all: bool,
    /// Whether it fails if the node is the active controller.
    pub defers_controller: bool,
}

impl RollCheck {
    pub fn controller_obstacle(&self, controller: BrokerId) -> Option<String> {
        (self.defers_controller && controller == self.node)
            .then(|| "the active controller comes last".to_owned())
    }

    /// `kafka-topics --under-replicated-partitions`, or `KafkaAvailability` of Strimzi. That one
    /// ignores partitions that cannot lose any replica.
    pub fn topic_obstacle(&self, topic: &TopicDescription) -> Option<String> {
        let min_isr = topic.configs.iter().find(|(key, _)| key == "min.insync.replicas");
        let min_isr = min_isr.and_then(|(_, value)| value.parse().ok()).unwrap_or(1);
        let partition = topic.partitions.iter().find(|it| {
            if self.needs_all {
                return it.isr.len() < it.replicas.len();
            }
            let others = it.isr.iter().filter(|id| **id != self.node).count();
            it.replicas.len() > min_isr && it.replicas.contains(&self.node) && others < min_isr
        })?;
        Some(format!(
            "{}-{} has {} of {} replicas in sync",
            topic.topic,
            partition.partition,
            partition.isr.len(),
            partition.replicas.len()
        ))
    }

    /// `KafkaQuorumCheck` of Strimzi
    pub fn quorum_obstacle(&self, quorum: &QuorumInfo) -> Option<String> {
        let voters = &quorum.voters;
        let now = voters.iter().map(|it| it.last_caught_up_timestamp).max()?;
        let caught_up = voters
            .iter()
            .filter(|it| now.saturating_sub(it.last_caught_up_timestamp) < VOTER_LAG_MAX_MS);
        let others = caught_up.clone().filter(|it| it.id != self.node).count();
        let count = caught_up.count();
        let are_enough = if self.needs_all {
            count == voters.len()
        } else {
            2 * others > voters.len() || others + 1 == voters.len()
        };
        if are_enough {
            return self.controller_obstacle(quorum.leader_id);
        }
        Some(format!("{count} of {} voters have caught up", voters.len()))
    }
}
