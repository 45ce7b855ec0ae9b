//! Groups ZooKeeper servers into ensembles: those whose configurations name the same members.

use machine::SortedMap;
use world::{HostId, NodeId};
use zookeeper::config::{QuorumPeerConfig, QuorumServer};
use zookeeper::id::ServerId;
use zookeeper::mechanism::Mechanisms;
use zookeeper::quorum::Voters;

/// A server with the members of its own list.
pub(super) struct ListedServer {
    pub node: NodeId,
    /// `None` if it does not start.
    pub config: Option<QuorumPeerConfig>,
    /// What its server list leads to. Empty for a standalone server.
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
            let place = match resolved {
                Some((host, port)) => format!("{}:{port}", host.0),
                None => address,
            };
            (*id, place)
        };
        let servers = config.iter().flat_map(|config| &config.servers);
        let members = servers.map(member).collect();
        Self { node, config, members }
    }

    /// The voting servers, without injected defects.
    fn voters(&self) -> Voters {
        let config = self
            .config
            .clone()
            .map(|config| QuorumPeerConfig { mechanisms: Mechanisms::default(), ..config });
        config.map(|config| config.voters()).unwrap_or_default()
    }

    /// Whether this server was added to the ensemble of `other`, which does not list it yet. It
    /// follows their leader if they are a quorum of its own list.
    fn joins(&self, other: &Self) -> bool {
        let id = self.config.as_ref().map(|config| config.id).unwrap_or_default();
        let is_listed = |id: &ServerId, place: &String| other.members.get(id) == Some(place);
        let common = self.members.iter().filter(|(id, place)| is_listed(id, place));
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

    /// Each server with the number of its ensemble and the voting members of that. A standalone
    /// server is an ensemble of its own.
    pub fn assign(&self) -> Vec<(usize, &ListedServer, Voters)> {
        let mut numbers: Vec<&SortedMap<ServerId, String>> = Vec::new();
        let assign = |server| {
            let of_list: &ListedServer =
                self.0.iter().find(|other| ListedServer::joins(server, other)).unwrap_or(server);
            let known = numbers.iter().position(|members| **members == of_list.members);
            let number = if let Some(number) = known
                && !of_list.members.is_empty()
            {
                number
            } else {
                numbers.push(&of_list.members);
                numbers.len() - 1
            };
            (number, server, of_list.voters())
        };
        self.0.iter().map(assign).collect()
    }
}
