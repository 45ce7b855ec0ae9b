//! Groups ZooKeeper servers into ensembles. Servers belong to the same ensemble if their
//! configurations list the same members.

use machine::SortedMap;
use world::{HostId, NodeId};
use zookeeper::config::{QuorumPeerConfig, QuorumServer};
use zookeeper::id::ServerId;
use zookeeper::mechanism::Mechanisms;
use zookeeper::quorum::Voters;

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
        let member = |(id, server): (&ServerId, &QuorumServer)| {
            let address = format!("{}:{}", server.host, server.quorum_port);
            let is_local = server.host == "localhost" || server.host.starts_with("127.");
            let resolved = if is_local { None } else { resolve(&address) };
            let endpoint = match resolved {
                Some((host, port)) => format!("{}:{port}", host.0),
                None => address,
            };
            (*id, endpoint)
        };
        let servers = config.iter().flat_map(|config| &config.servers);
        let members = servers.map(member).collect();
        Self { node, config, members }
    }

    /// The voting servers, ignoring injected bugs.
    pub fn voters(&self) -> Voters {
        let config = self
            .config
            .clone()
            .map(|config| QuorumPeerConfig { mechanisms: Mechanisms::default(), ..config });
        config.map(|config| config.voters()).unwrap_or_default()
    }

    /// Returns `true` if this server was added to the ensemble of `other`, which does not list it
    /// yet. It follows that ensemble's leader if the members that both list form a quorum of its
    /// own configuration.
    fn joins(&self, other: &Self) -> bool {
        let id = self.config.as_ref().map(|config| config.id).unwrap_or_default();
        let is_listed = |id: &ServerId, endpoint: &String| other.members.get(id) == Some(endpoint);
        let common = self.members.iter().filter(|(id, endpoint)| is_listed(id, endpoint));
        let common: Vec<ServerId> = common.map(|(id, _)| *id).collect();
        !common.is_empty()
            && !other.members.contains_key(&id)
            && self.voters().is_quorum(common.iter().copied())
    }
}

/// All ZooKeeper servers of a cluster.
#[derive(Default)]
pub(super) struct EnsembleIndex(Vec<ListedServer>);

impl EnsembleIndex {
    pub fn add(&mut self, server: ListedServer) {
        self.0.push(server);
    }

    pub fn servers(&self) -> &[ListedServer] {
        &self.0
    }

    /// Returns each server with its ensemble index. A standalone server forms its own ensemble.
    pub fn assign(&self) -> Vec<(usize, &ListedServer)> {
        let mut numbers: Vec<&SortedMap<ServerId, String>> = Vec::new();
        let assign = |server| {
            let reference: &ListedServer =
                self.0.iter().find(|other| ListedServer::joins(server, other)).unwrap_or(server);
            let known = numbers.iter().position(|members| **members == reference.members);
            let number = if let Some(number) = known
                && !reference.members.is_empty()
            {
                number
            } else {
                numbers.push(&reference.members);
                numbers.len() - 1
            };
            (number, server)
        };
        self.0.iter().map(assign).collect()
    }
}
