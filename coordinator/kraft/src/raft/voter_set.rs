//! The voter set and its majority calculations.

use std::sync::Arc;

use kafka_wire::id::{BrokerId, Offset, Uuid};
use serde::Serialize;

/// Identifies a replica. A node with a new disk counts as a different replica (KIP-853).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct ReplicaKey {
    pub id: BrokerId,
    /// Zero for the voters of a static quorum, which are known only by their ids.
    pub directory_id: Uuid,
}

impl ReplicaKey {
    /// Whether this key, which may lack a directory id, refers to `replica`.
    pub fn matches(self, replica: Self) -> bool {
        self.id == replica.id && [Uuid::ZERO, replica.directory_id].contains(&self.directory_id)
    }
}

#[derive(Clone, PartialEq, Eq)]
pub struct VoterNode {
    pub key: ReplicaKey,
    /// `host:port`
    pub address: Arc<str>,
}

impl VoterNode {
    pub fn new(id: BrokerId, directory_id: Uuid, address: &str) -> Self {
        Self { key: ReplicaKey { id, directory_id }, address: address.into() }
    }
}

/// The voters, ordered by id. Cheap to clone.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct VoterSet(Arc<[VoterNode]>);

impl VoterSet {
    pub fn new(mut voters: Vec<VoterNode>) -> Self {
        voters.sort_unstable_by_key(|voter| voter.key.id);
        voters.dedup_by_key(|voter| voter.key.id);
        Self(voters.into())
    }

    pub fn nodes(&self) -> &[VoterNode] {
        &self.0
    }

    pub fn ids(&self) -> Vec<BrokerId> {
        self.0.iter().map(|voter| voter.key.id).collect()
    }

    pub fn address(&self, id: BrokerId) -> Option<Arc<str>> {
        self.0.iter().find(|voter| voter.key.id == id).map(|voter| voter.address.clone())
    }

    pub fn contains(&self, replica: ReplicaKey) -> bool {
        self.0.iter().any(|voter| voter.key.matches(replica))
    }

    pub fn is_only_voter(&self, replica: ReplicaKey) -> bool {
        self.0.len() == 1 && self.contains(replica)
    }

    /// Whether the condition holds for more than half of the voters.
    pub fn has_majority(&self, condition: impl Fn(BrokerId) -> bool) -> bool {
        2 * self.0.iter().filter(|voter| condition(voter.key.id)).count() > self.0.len()
    }

    /// The highest offset that a majority has reached.
    pub fn majority_offset(&self, log_end: &dyn Fn(ReplicaKey) -> Offset) -> Offset {
        let mut ends: Vec<i64> = self.0.iter().map(|voter| log_end(voter.key).0).collect();
        ends.sort_unstable();
        ends.iter().rev().nth(ends.len() / 2).map_or(Offset::UNKNOWN, |end| Offset(*end))
    }
}
