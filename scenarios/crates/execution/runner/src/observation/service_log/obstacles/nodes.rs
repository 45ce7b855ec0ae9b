//! Why a node cannot do its work.

use history::kafka::{ObservedPartition, ReplicaRole};
use history::{History, MetadataOwner};
use report::condition::{Absence, AbsentNode, Condition};
use world::NodeId;

use super::{Chain, Question, because};
use crate::deploy::Deployment;
use crate::observation::cluster_view::SimWorldQuery;
use crate::observation::service_log::quorums::can_vote;

impl Question<'_> {
    /// Whether a broker cannot keep its session alive.
    pub(super) fn is_silent(&self, node: NodeId) -> bool {
        self.absence_from_cluster(node).is_some_and(|absent| match absent.state {
            // A new process that has registered already is alive.
            Absence::Starting => !self.kafka().is_registered(node),
            _ => true,
        })
    }

    /// Why the controller cannot use a broker.
    pub(super) fn absence_from_cluster(&self, node: NodeId) -> Option<AbsentNode> {
        let Deployment { history, world, servers, .. } = self.deployment;
        self.absence(node).or_else(|| {
            let leader = history.quorum_leader(&SimWorldQuery(world));
            // A ZooKeeper session can move to any server.
            let cut = leader.and_then(|leader| self.cut_between(node, leader)).and_then(|cut| {
                if history.kafka.metadata_owner() != MetadataOwner::ZooKeeper {
                    return Some(cut);
                }
                let is_alone = servers.iter().all(|it| !self.deployment.are_connected(node, *it));
                is_alone.then(|| self.absent(node, Absence::CutOffFrom("ZooKeeper".to_owned())))
            });
            cut.or_else(|| {
                (!history.kafka.is_registered(node))
                    .then(|| self.absent(node, Absence::Unregistered))
            })
        })
    }

    pub(super) fn absence_of_voter(&self, node: NodeId) -> Option<AbsentNode> {
        if can_vote(node, self.deployment) {
            return None;
        }
        let is_stalled = self.deployment.has_stalled_metadata_disk(node);
        let state = if is_stalled { Absence::StalledDisk } else { Absence::Starting };
        self.stopped(node).or_else(|| Some(self.absent(node, state)))
    }

    /// Why `user` cannot use a server.
    pub(super) fn absence_for(&self, node: NodeId, user: NodeId) -> Option<AbsentNode> {
        self.absence(node)
            .or_else(|| self.cut_between(node, user))
            .or_else(|| self.moved_for(node, user))
    }

    /// Why a client cannot send requests to a server.
    pub(super) fn client_absence(&self, client: NodeId, server: NodeId) -> Option<AbsentNode> {
        self.stopped(client).or_else(|| self.cut_between(client, server))
    }

    /// Why a follower does not replicate the leader's latest records.
    pub(super) fn absence_of_follower(
        &self,
        node: NodeId,
        leader: NodeId,
        partition: &ObservedPartition,
    ) -> Option<AbsentNode> {
        let History { transfers, now, .. } = self.history();
        self.absence(node).or_else(|| self.cut_between(node, leader)).or_else(|| {
            let broker = self.kafka().broker_on(node)?;
            let directory = broker.log_dir_of(&partition.name);
            let replica = self.kafka().broker_by_id(broker.id).and_then(|it| partition.replica(it));
            let state = if broker.is_stopping {
                Absence::Stopping
            } else if self.deployment.world.has_stalled_disk_at(node, directory) {
                Absence::StalledDisk
            } else if replica.is_some_and(|replica| replica.role == ReplicaRole::Leading) {
                // It does not fetch, so neither a backlog nor the leader's address delays it.
                return None;
            } else if *now < broker.catches_up_until
                || transfers.is_catching_up(node, Some(&partition.name), *now)
            {
                Absence::CatchingUp
            } else {
                return self.moved_for(leader, node);
            };
            Some(self.absent(node, state))
        })
    }

    /// Returns a chain if a broker keeps failing to connect to another one.
    pub(super) fn why_cannot_reach(&self, node: NodeId, other: NodeId) -> Option<Chain> {
        let world = &self.deployment.world;
        let advertised = self.setting(other, "advertised.listeners");
        self.why_cannot_connect(node, |address| {
            advertised.as_ref().is_some_and(|setting| setting.value.contains(address))
                || world.listener_at(node, address).is_some_and(|(owner, _)| owner == other)
        })
    }

    pub(super) fn moved_for(&self, node: NodeId, user: NodeId) -> Option<AbsentNode> {
        (node != user && self.deployment.world.has_old_address(user, node))
            .then(|| self.absent(node, Absence::MovedFor(self.name_of(user))))
    }

    /// The chain that states that these nodes are absent.
    pub(super) fn all_absent(&self, nodes: Vec<AbsentNode>) -> Chain {
        let reasons = self.why_absent(&nodes);
        because(Condition::Absent { nodes }, reasons)
    }

    /// The reason for the first absence that is not simply the effect of a step.
    pub(super) fn why_absent(&self, nodes: &[AbsentNode]) -> Chain {
        // The reason for a missing registration may lead back to the same question.
        if self.is_about_a_node {
            return Vec::new();
        }
        let further = Self { is_about_a_node: true, ..*self };
        let reasons = nodes.iter().find_map(|AbsentNode { node, state }| {
            let node = self.deployment.nodes[node];
            match state {
                Absence::Down => {
                    Some(because(self.exit_of(node)?, self.why_failed(node).unwrap_or_default()))
                }
                Absence::Starting => further.why_starting(node),
                Absence::Unregistered => further.why_unregistered(node),
                _ => None,
            }
        });
        reasons.unwrap_or_default()
    }

    /// Returns a condition if a node's last process has exited with an error.
    pub(super) fn exit_of(&self, node: NodeId) -> Option<Condition> {
        let (1.., error) = self.deployment.world.exit_of(node)? else { return None };
        Some(Condition::Exited { node: self.name_of(node), error: error.to_owned() })
    }

    /// Why a node exits with an error now, beyond what its error says.
    pub fn why_failed(&self, node: NodeId) -> Option<Chain> {
        if self.deployment.world.has_full_disk(node) {
            return Some(vec![Condition::DiskFull { node: self.name_of(node) }]);
        }
        self.why_client_failed(node)
    }

    /// Why a ZooKeeper-mode broker finds its own id taken (`KafkaZkClient.registerBroker`).
    pub fn why_id_taken(&self, node: NodeId, error: &str) -> Option<Chain> {
        let kafka = self.kafka();
        let id = kafka.broker_on(node)?.id;
        let is_own = kafka.brokers.iter().all(|other| other.node == node || other.id != id);
        let is_taken = error.contains(&format!("/brokers/ids/{} exists", id.0));
        self.why_still_registered(node).filter(|_| is_own && is_taken)
    }

    pub(super) fn absence(&self, node: NodeId) -> Option<AbsentNode> {
        self.stopped(node).or_else(|| {
            let is_stopping = self.kafka().broker_on(node).is_some_and(|broker| broker.is_stopping);
            (!is_stopping && !self.history().has_started(node))
                .then(|| self.absent(node, Absence::Starting))
        })
    }

    pub(super) fn stopped(&self, node: NodeId) -> Option<AbsentNode> {
        let world = &self.deployment.world;
        let state = if world.machine(node).is_some() { Absence::Paused } else { Absence::Down };
        (!world.is_up(node)).then(|| self.absent(node, state))
    }

    pub(super) fn cut_between(&self, node: NodeId, other: NodeId) -> Option<AbsentNode> {
        // A host without power is unreachable too, but not partitioned.
        let have_processes =
            [node, other].iter().all(|it| self.deployment.world.machine(*it).is_some());
        (node != other && have_processes && !self.deployment.are_connected(node, other))
            .then(|| self.absent(node, Absence::CutOffFrom(self.name_of(other))))
    }

    pub(super) fn absent(&self, node: NodeId, state: Absence) -> AbsentNode {
        AbsentNode { node: self.name_of(node), state }
    }
}
