//! Tells which entries in the metadata, and which roles that nodes believe they have, are outdated.

use std::cell::OnceCell;

use history::faults::FaultKind;
use history::{MetadataOwner, ObservedServerState};
use world::NodeId;

use super::{SimWorldQuery, active_controller};
use crate::deploy::Deployment;
use crate::observation::impact::{PartitionLog, isolated_brokers};

/// The facts about one moment that nodes cannot know.
pub(crate) struct ActualState<'a> {
    deployment: &'a Deployment,
    partitions: &'a PartitionLog,
    is_frozen: OnceCell<bool>,
}

impl<'a> ActualState<'a> {
    pub fn new(deployment: &'a Deployment, partitions: &'a PartitionLog) -> Self {
        Self { deployment, partitions, is_frozen: OnceCell::new() }
    }

    /// Whether the metadata is outdated if it names this broker: its process is gone, or it is
    /// paused or partitioned while no controller could record that. With a working controller, a
    /// paused broker keeps its roles until a timeout, which is what the timeout is for.
    pub fn is_absent(&self, broker: NodeId) -> bool {
        let history = &self.deployment.history;
        let observed = history.kafka.broker_on(broker);
        if observed.is_some_and(|observed| !observed.is_alive || !observed.has_joined()) {
            return true;
        }
        if !history
            .faults
            .active_on(broker)
            .any(|fault| matches!(fault, FaultKind::Paused | FaultKind::Cut(_)))
        {
            return false;
        }
        let is_unreachable =
            !self.deployment.world.is_up(broker) || self.is_partitioned_from_brokers(broker);
        is_unreachable && *self.is_frozen.get_or_init(|| !self.can_change_metadata())
    }

    /// Whether no client can reach this broker.
    pub fn is_isolated(&self, broker: NodeId) -> bool {
        let Deployment { history, world, .. } = self.deployment;
        isolated_brokers(history, &SimWorldQuery(world)).contains(&broker)
    }

    /// Whether there are other brokers, and this broker is connected to none of them.
    fn is_partitioned_from_brokers(&self, broker: NodeId) -> bool {
        let deployment = self.deployment;
        let brokers = deployment.history.kafka.brokers.iter().map(|other| other.node);
        let mut others = brokers.filter(|other| *other != broker).peekable();
        others.peek().is_some() && others.all(|other| !deployment.are_connected(broker, other))
    }

    fn can_change_metadata(&self) -> bool {
        let Deployment { history, world, .. } = self.deployment;
        if history.kafka.metadata_owner() == MetadataOwner::KRaft {
            return active_controller(history, world).is_some();
        }
        (0..history.ensembles.len())
            .any(|ensemble| history.leader(ensemble, &SimWorldQuery(world)).is_some())
    }

    /// Whether a node leads a quorum, or can reach the node that does.
    pub fn is_with_quorum(&self, node: NodeId) -> bool {
        let server = self.deployment.history.servers.get(&node);
        if server.is_some_and(|server| server.state == ObservedServerState::Standalone) {
            return true;
        }
        self.quorum_leader(node).is_some_and(|leader| self.deployment.are_connected(node, leader))
    }

    /// The leader that has a majority of this node's quorum.
    pub fn quorum_leader(&self, node: NodeId) -> Option<NodeId> {
        let history = &self.deployment.history;
        let world = SimWorldQuery(&self.deployment.world);
        match history.servers.get(&node) {
            Some(server) => history.leader(server.ensemble, &world),
            None => history.raft.leader(&world),
        }
    }

    /// Whether ZooKeeper has ended a client's session, and so has deleted its lock.
    pub fn has_lost_session(&self, client: NodeId) -> bool {
        let history = &self.deployment.history;
        let Some(client) = history.clients.get(&client) else { return false };
        let mut sessions =
            history.ensembles.iter().filter_map(|ensemble| ensemble.sessions.get(&client.session));
        sessions.any(|(_, closed)| closed.is_some())
    }

    pub fn offline_partition_count(&self) -> u64 {
        let Deployment { history, world, .. } = self.deployment;
        self.partitions.offline_count(history, &SimWorldQuery(world))
    }
}
