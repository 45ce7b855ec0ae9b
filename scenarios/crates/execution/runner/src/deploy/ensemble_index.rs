//! Groups ZooKeeper servers into ensembles. Servers belong to the same ensemble if their
//! configurations list the same members.

use machine::SortedMap;
use world::{HostId, NodeId, World};
use zookeeper::config::QuorumPeerConfig;
use zookeeper::id::ServerId;
use zookeeper::mechanism::Mechanisms;
use zookeeper::quorum::Voters;

use super::node::Node;

/// A server and the ensemble members that its configuration lists.
pub(super) struct ListedServer {
    pub node: NodeId,
    /// `None` if the server fails to start.
    pub config: Option<QuorumPeerConfig>,
    /// The resolved address of each listed member. Empty for a standalone server.
    members: SortedMap<ServerId, String>,
}

impl ListedServer {
    /// `resolve` returns the host and port behind an address, as seen from this server. The
    /// server's own entry may be `0.0.0.0`.
    pub fn new(
        node: NodeId,
        config: Option<QuorumPeerConfig>,
        resolve: impl Fn(&str) -> Option<(HostId, u16)>,
    ) -> Self {
        let mut members = SortedMap::new();
        for (id, server) in config.iter().flat_map(|config| &config.servers) {
            let address = format!("{}:{}", server.host, server.quorum_port);
            let is_local = server.host == "localhost" || server.host.starts_with("127.");
            let resolved = if is_local { None } else { resolve(&address) };
            let endpoint = match resolved {
                Some((host, port)) => format!("{}:{port}", host.0),
                None => address,
            };
            members.insert(*id, endpoint);
        }
        Self { node, config, members }
    }

    /// The voting servers, ignoring injected bugs.
    pub fn voters(&self) -> Voters {
        let Some(config) = &self.config else { return Voters::default() };
        QuorumPeerConfig { mechanisms: Mechanisms::default(), ..config.clone() }.voters()
    }

    /// Returns `true` if this server was added to the ensemble of `other`, which does not list it
    /// yet. It follows that ensemble's leader if the members that both list form a quorum of its
    /// own configuration.
    fn joins(&self, other: &Self) -> bool {
        let id = self.config.as_ref().map(|config| config.id).unwrap_or_default();
        let mut common = Vec::new();
        for (member, endpoint) in &self.members {
            if other.members.get(member) == Some(endpoint) {
                common.push(*member);
            }
        }
        !common.is_empty()
            && !other.members.contains_key(&id)
            && self.voters().is_quorum(common.iter().copied())
    }
}

/// All ZooKeeper servers of a cluster.
#[derive(Default)]
pub(super) struct EnsembleIndex(Vec<ListedServer>);

impl EnsembleIndex {
    /// The server with this id on this host.
    pub fn find(&self, id: ServerId, host: HostId, world: &World<Node>) -> Option<NodeId> {
        let server = self.0.iter().find(|server| {
            server.config.as_ref().is_some_and(|config| config.id == id)
                && world.host_of(server.node) == host
        })?;
        Some(server.node)
    }

    pub fn add(&mut self, server: ListedServer) {
        self.0.push(server);
    }

    pub fn servers(&self) -> &[ListedServer] {
        &self.0
    }

    /// Returns each server with its ensemble index. A standalone server forms its own ensemble.
    pub fn assign(&self) -> Vec<(usize, &ListedServer)> {
        let mut ensembles: Vec<&SortedMap<ServerId, String>> = Vec::new();
        let mut assigned = Vec::new();
        for server in &self.0 {
            let reference = self.0.iter().find(|other| server.joins(other)).unwrap_or(server);
            let index = match ensembles.iter().position(|members| **members == reference.members) {
                Some(index) if !reference.members.is_empty() => index,
                _ => {
                    ensembles.push(&reference.members);
                    ensembles.len() - 1
                }
            };
            assigned.push((index, server));
        }
        assigned
    }
}
