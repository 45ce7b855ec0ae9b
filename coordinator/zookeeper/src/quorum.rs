//! Quorums: a majority of the voting servers, or of their groups.

use crate::id::ServerId;
use machine::{SortedMap, SortedSet};

/// The quorum size for this number of voters: strictly more than half.
pub const fn majority_of(voters: usize) -> usize {
    voters / 2 + 1
}

/// The voting members of an ensemble.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Voters {
    members: SortedSet<ServerId>,
    rule: QuorumRule,
}

/// The rule that determines which sets of voters form a quorum.
#[derive(Clone, Debug, PartialEq, Eq)]
enum QuorumRule {
    /// At least this number of voters (`QuorumMaj`).
    Count(usize),
    /// More than half of the weight in more than half of the groups (`QuorumHierarchical`).
    Groups(ServerGroups),
}

impl Default for QuorumRule {
    fn default() -> Self {
        Self::Count(majority_of(0))
    }
}

/// The groups of an ensemble (`group.N`), and the weights of its servers (`weight.N`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ServerGroups {
    /// Every voting server is in exactly one group.
    pub group_of: SortedMap<ServerId, u64>,
    /// 1 if unset. A server of weight 0 is not counted and never leads.
    pub weights: SortedMap<ServerId, u64>,
}

impl ServerGroups {
    fn weight(&self, server: ServerId) -> u64 {
        self.weights.get(&server).copied().unwrap_or(1)
    }

    /// The total weight of these servers in each group.
    fn weigh(&self, servers: impl Iterator<Item = ServerId>) -> SortedMap<u64, u64> {
        let mut totals: SortedMap<u64, u64> = SortedMap::new();
        for server in servers {
            if let Some(group) = self.group_of.get(&server) {
                let total = totals.entry(*group).or_default();
                *total = total.saturating_add(self.weight(server));
            }
        }
        totals
    }

    /// Whether these servers form a quorum. Groups with a total weight of zero are not counted.
    fn is_quorum(&self, servers: impl Iterator<Item = ServerId>) -> bool {
        let mut groups = self.weigh(self.group_of.keys().copied());
        groups.retain(|_, total| *total > 0);
        let present = self.weigh(servers);
        let has_majority = |(group, total): &(&u64, &u64)| {
            present.get(*group).is_some_and(|present| *present > **total / 2)
        };
        groups.iter().filter(has_majority).count() >= majority_of(groups.len())
    }
}

impl Voters {
    /// Creates a voter set whose quorum is a majority of its members.
    pub fn majority(members: impl IntoIterator<Item = ServerId>) -> Self {
        let members: SortedSet<_> = members.into_iter().collect();
        let quorum_size = majority_of(members.len());
        Self::with_quorum_size(members, quorum_size)
    }

    /// Creates a voter set whose quorum is a majority of its groups.
    pub fn hierarchical(members: impl IntoIterator<Item = ServerId>, groups: ServerGroups) -> Self {
        Self { members: members.into_iter().collect(), rule: QuorumRule::Groups(groups) }
    }

    /// Creates a voter set in which any `quorum_size` members form a quorum.
    pub fn with_quorum_size(
        members: impl IntoIterator<Item = ServerId>,
        quorum_size: usize,
    ) -> Self {
        Self { members: members.into_iter().collect(), rule: QuorumRule::Count(quorum_size) }
    }

    pub fn contains(&self, server: ServerId) -> bool {
        self.members.contains(&server)
    }

    /// Whether this server may become the leader. A server with weight 0 may not
    /// (`FastLeaderElection.totalOrderPredicate`).
    pub fn may_lead(&self, server: ServerId) -> bool {
        match &self.rule {
            QuorumRule::Count(_) => true,
            QuorumRule::Groups(groups) => groups.weight(server) > 0,
        }
    }

    /// Whether these servers form a quorum. Non-voting servers are ignored, and duplicates are
    /// counted once.
    pub fn is_quorum(&self, servers: impl IntoIterator<Item = ServerId>) -> bool {
        let voting: SortedSet<_> =
            servers.into_iter().filter(|server| self.contains(*server)).collect();
        match &self.rule {
            QuorumRule::Count(size) => voting.len() >= *size,
            QuorumRule::Groups(groups) => groups.is_quorum(voting.iter().copied()),
        }
    }

    /// All members, in ascending order.
    pub fn iter(&self) -> impl Iterator<Item = ServerId> + '_ {
        self.members.iter().copied()
    }

    /// The number of members.
    pub fn len(&self) -> usize {
        self.members.len()
    }

    pub fn is_empty(&self) -> bool {
        self.members.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_quorum(voters: &Voters, servers: &[u64]) -> bool {
        voters.is_quorum(servers.iter().copied().map(ServerId))
    }

    #[test]
    fn groups_are_counted_by_their_weights() {
        // Three data centres of three servers; server 9 has no weight.
        let group_of = (1..=9).map(|id| (ServerId(id), (id - 1) / 3)).collect();
        let groups = ServerGroups { group_of, weights: [(ServerId(9), 0)].into() };
        let voters = Voters::hierarchical((1..=9).map(ServerId), groups);
        assert!(is_quorum(&voters, &[1, 2, 4, 5]), "two of three in two of three groups");
        assert!(!is_quorum(&voters, &[1, 2, 3, 4, 7]), "one in each of the other groups");
        assert!(!is_quorum(&voters, &[1, 2, 7, 9]), "a server without weight");
        assert!(is_quorum(&voters, &[1, 2, 7, 8]));
        assert!(!voters.may_lead(ServerId(9)) && voters.may_lead(ServerId(8)));
    }

    #[test]
    fn a_group_with_zero_weight_is_ignored() {
        let group_of = [(1, 1), (2, 1), (3, 1), (4, 2)].map(|(id, group)| (ServerId(id), group));
        let groups = ServerGroups { group_of: group_of.into(), weights: [(ServerId(4), 0)].into() };
        let voters = Voters::hierarchical((1..=4).map(ServerId), groups);
        assert!(is_quorum(&voters, &[1, 2]));
        assert!(!is_quorum(&voters, &[1, 4]));
    }
}
