//! Why the quorum has no leader, and why the controller does not act.

use history::MetadataOwner;
use history::zk_server::ObservedServerState;
use kraft::raft::RaftRole;
use report::condition::Condition;
use report::impact::VoterCounts;
use world::NodeId;

use super::{Chain, Question, because, configured};
use crate::observation::service_log::quorums::{Quorum, count_voters, is_stalled};

impl Question<'_> {
    pub(super) fn why_still_registered(&self, node: NodeId) -> Option<Chain> {
        let kafka = self.kafka();
        // While KRaft controls a ZooKeeper-mode broker, that broker has two sessions.
        let has_two_sessions = kafka.metadata_owner() == MetadataOwner::KRaft
            && kafka
                .migration
                .as_ref()
                .is_some_and(|migration| migration.zk_brokers.contains(&node));
        // A leader that cannot write may have expired the session without storing that.
        let leader = self.metadata_quorum().leader(self.deployment);
        if !self.is_silent(node)
            || leader.is_some_and(|leader| self.deployment.has_stalled_metadata_disk(leader))
            || !kafka.is_id_registered(kafka.broker_on(node)?.id)
            || has_two_sessions
        {
            return None;
        }
        let setting = self.session_timeout(node)?;
        let mut chain = vec![Condition::SessionAlive { node: self.name_of(node), setting }];
        // With a controlled shutdown, a broker that is stopped hands over its partitions first.
        if let Some((0, _)) = self.deployment.world.exit_of(node) {
            let setting = self.setting(node, "controlled.shutdown.enable");
            chain.extend(configured(setting.filter(|setting| setting.value == "false")));
        }
        Some(chain)
    }

    pub fn why_no_controller(&self) -> Option<Chain> {
        self.why_no_quorum_leader(self.metadata_quorum()).or_else(|| {
            let kafka = self.kafka();
            if kafka.metadata_owner() == MetadataOwner::KRaft
                || kafka.migration.as_ref().is_some_and(|migration| migration.is_claimed)
            {
                return None;
            }
            let Some(node) = kafka.controller_node() else {
                return Some(vec![Condition::NoController { controller: None }]);
            };
            let controller =
                Some(self.absence_from_cluster(node).filter(|_| self.is_silent(node))?);
            let reasons = self.why_still_registered(node).unwrap_or_default();
            Some(because(Condition::NoController { controller }, reasons))
        })
    }

    pub fn why_no_quorum_leader(&self, quorum: Quorum) -> Option<Chain> {
        let voters = count_voters(quorum, None, self.deployment)?;
        if quorum.leader(self.deployment).is_some() && !is_stalled(&voters, self.deployment) {
            return None;
        }
        if voters.has_majority() {
            let reasons = self.why_not_elected(quorum, &voters).unwrap_or_default();
            return Some(because(Condition::NoQuorumLeader { quorum: quorum.kind() }, reasons));
        }

        let (quorum, connected) = (quorum.kind(), voters.connected);
        let mut chain = vec![Condition::NoQuorum { quorum, connected, voters: voters.configured }];
        let nodes = self.deployment.nodes_named(&voters.nodes);
        let (available, absent): (Vec<NodeId>, Vec<NodeId>) =
            nodes.iter().partition(|node| self.absence_of_voter(**node).is_none());
        let mut nodes = Vec::from_iter(absent.iter().filter_map(|at| self.absence_of_voter(*at)));
        let reach = |node: &&NodeId| {
            available.iter().filter(|other| self.deployment.are_connected(**node, **other)).count()
        };
        if let Some(centre) = available.iter().max_by_key(reach) {
            nodes.extend(available.iter().filter_map(|node| self.cut_between(*node, *centre)));
        }
        // Otherwise the list names voters that do not exist.
        if connected + nodes.len() == voters.configured {
            chain.extend(self.all_absent(nodes));
        }
        Some(chain)
    }

    /// Why enough voters are up and connected, and still have no leader.
    fn why_not_elected(&self, quorum: Quorum, voters: &VoterCounts) -> Option<Chain> {
        if !voters.could_elect {
            return Some(vec![Condition::VoterListsDiffer { nodes: voters.other_voters.clone() }]);
        }
        let mut running = self.deployment.nodes_named(&voters.nodes);
        running.retain(|node| self.absence_of_voter(*node).is_none());
        let moved = || {
            let mut pairs = running.iter().flat_map(|a| running.iter().map(move |b| (*a, *b)));
            Some(self.all_absent(vec![pairs.find_map(|(a, b)| self.moved_for(a, b))?]))
        };
        running
            .iter()
            .find_map(|node| self.why_still_following(*node))
            .or_else(moved)
            .or_else(|| running.iter().find_map(|node| self.why_cannot_reach_voters(*node)))
            .or_else(|| match quorum {
                Quorum::Ensemble(_) => self.why_not_synchronized(&running),
                Quorum::MetadataLog => self.why_no_winner(&running),
            })
    }

    /// A follower waits for its leader for `syncLimit` ticks (`Learner.syncWithLeader`), or for the
    /// fetch timeout (`KafkaRaftClient.pollFollowerAsVoter`).
    pub fn why_still_following(&self, node: NodeId) -> Option<Chain> {
        let history = self.history();
        let (leader, setting) = if let Some(server) = history.servers.get(&node) {
            let ObservedServerState::Following { leader, .. } = server.state else { return None };
            let leader = history.node_by_server_id(server.ensemble, leader)?;
            (leader, self.server_setting(node, "syncLimit")?)
        } else {
            let replica = history.raft.replica(node)?;
            let id = replica.leader.filter(|_| replica.state == Some(RaftRole::Follower))?;
            let (leader, _) = history.raft.controllers().find(|(_, other)| other.id == id)?;
            (leader, self.setting(node, "controller.quorum.fetch.timeout.ms")?)
        };
        let leader = self.stopped(leader).or_else(|| self.cut_between(leader, node))?;
        Some(vec![Condition::LeaderNotTimedOut { leader, setting }])
    }

    fn why_not_synchronized(&self, running: &[NodeId]) -> Option<Chain> {
        let state = |node: &NodeId| self.history().servers[node].state;
        let leader = running.iter().find(|node| {
            matches!(state(node), ObservedServerState::Leading { established: false, .. })
        })?;
        let syncing = running.iter().filter(|it| state(it) == ObservedServerState::Synchronizing);
        let nodes = Vec::from_iter(syncing.map(|node| self.name_of(*node)));
        let setting = self.server_setting(*leader, "initLimit")?;
        (!nodes.is_empty()).then(|| vec![Condition::Synchronizing { nodes, setting }])
    }

    fn why_no_winner(&self, running: &[NodeId]) -> Option<Chain> {
        let raft = &self.history().raft;
        if let Some(reason) = raft.election_blocker(&|node| running.contains(&node)) {
            return Some(vec![Condition::ElectionBlocked { reason }]);
        }
        let candidate = running.iter().find(|node| {
            let role = raft.replica(**node).and_then(|replica| replica.state);
            matches!(role, Some(RaftRole::Prospective | RaftRole::Candidate))
        })?;
        let setting = self.setting(*candidate, "controller.quorum.election.timeout.ms")?;
        Some(vec![Condition::Electing { setting }])
    }

    /// A ZooKeeper server connects only to its peers, but a Kafka node also to brokers.
    pub(super) fn why_cannot_reach_voters(&self, node: NodeId) -> Option<Chain> {
        let Some(replica) = self.history().raft.replica(node) else {
            return self.why_cannot_connect(node, |_| self.history().servers.contains_key(&node));
        };
        let quorum = &replica.config.quorum;
        self.why_cannot_connect(node, |address| {
            let voters = quorum.voters.iter().map(|(_, address)| address);
            voters.chain(&quorum.bootstrap_servers).any(|listed| listed == address)
        })
    }

    pub(super) fn metadata_quorum(&self) -> Quorum {
        match self.kafka().metadata_owner() {
            MetadataOwner::ZooKeeper => Quorum::Ensemble(self.kafka().ensemble),
            MetadataOwner::KRaft => Quorum::MetadataLog,
        }
    }
}
