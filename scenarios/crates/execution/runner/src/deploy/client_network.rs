//! How clients reach the cluster: its networks, published ports and client addresses.

use std::net::Ipv4Addr;
use std::sync::Arc;

use cluster::{Broker, Cluster, DOCKER_HOST, PublishedPort};
use machine::{SortedMap, SortedSet};
use world::{HostId, HostSpec, NodeId, World};
use zookeeper::client::ConnectString;

use super::node::Node;

pub(super) struct ClientNetwork {
    /// All networks of the cluster.
    networks: SortedSet<String>,
    /// The published ports of the Docker host, each with its container.
    published_ports: Vec<(PublishedPort, HostId)>,
    /// The client port of each ZooKeeper server.
    zookeeper_ports: Vec<(NodeId, u16)>,
    /// The broker addresses that clients use.
    pub broker_addresses: Vec<String>,
}

impl ClientNetwork {
    /// Also publishes the cluster's container ports in `world`.
    pub fn new(
        world: &mut World<Node>,
        cluster: &Cluster,
        hosts: &SortedMap<&str, HostId>,
    ) -> Self {
        let networks = cluster.hosts.iter().flat_map(|host| &host.networks);
        Self {
            networks: networks.map(|network| network.name.clone()).collect(),
            published_ports: publish_ports(world, cluster, hosts),
            zookeeper_ports: Vec::new(),
            broker_addresses: cluster.brokers.iter().map(Broker::client_address).collect(),
        }
    }

    pub fn add_zookeeper_port(&mut self, server: NodeId, port: u16) {
        self.zookeeper_ports.push((server, port));
    }

    pub fn is_published(&self, port: u16) -> bool {
        self.published_ports.iter().any(|(published, _)| published.host_port == port)
    }

    /// The ZooKeeper servers behind the addresses of a connect string, as seen from a host.
    pub fn zookeepers_at(
        &self,
        world: &World<Node>,
        from: HostId,
        connect: &str,
    ) -> SortedMap<Arc<str>, NodeId> {
        let mut found = SortedMap::new();
        let Ok(connect) = connect.parse::<ConnectString>() else { return found };
        for address in connect.servers() {
            let Some(endpoint) = world.resolve(from, address) else { continue };
            for &(server, port) in &self.zookeeper_ports {
                if (world.host_of(server), port) == endpoint {
                    found.insert(address.clone(), server);
                    break;
                }
            }
        }
        found
    }

    /// Adds a host that is connected to all networks and exposes the published container ports.
    pub fn add_client_host(&self, world: &mut World<Node>, name: &str) -> HostId {
        self.add_host(world, HostSpec { name: name.to_owned(), networks: Vec::new() })
    }

    /// Adds a client host that every node can reach by its name.
    pub fn add_named_host(&self, world: &mut World<Node>, name: &str) -> HostId {
        let networks = self.networks.iter().map(|network| (network.clone(), vec![name.to_owned()]));
        self.add_host(world, HostSpec { name: name.to_owned(), networks: networks.collect() })
    }

    /// Adds a client host that other guests can reach by its name and its address.
    pub fn add_guest_host(&self, world: &mut World<Node>, name: &str, ip: Ipv4Addr) -> HostId {
        let networks = vec![("guests".to_owned(), vec![name.to_owned(), ip.to_string()])];
        self.add_host(world, HostSpec { name: name.to_owned(), networks })
    }

    fn add_host(&self, world: &mut World<Node>, mut spec: HostSpec) -> HostId {
        for network in &self.networks {
            if spec.networks.iter().all(|(attached, _)| attached != network) {
                spec.networks.push((network.clone(), Vec::new()));
            }
        }
        let host = world.add_host(spec);
        for (port, to) in &self.published_ports {
            if port.is_loopback {
                world.forward_to_loopback(host, port.host_port, *to)
            } else {
                world.forward_port(host, port.host_port, *to, port.container_port)
            }
        }
        host
    }
}

/// Publishes container ports on the hosts that run the containers. Returns the ports published on
/// the Docker host, which need not be one of the cluster's hosts.
fn publish_ports(
    world: &mut World<Node>,
    cluster: &Cluster,
    hosts: &SortedMap<&str, HostId>,
) -> Vec<(PublishedPort, HostId)> {
    let mut docker_host_ports = Vec::new();
    for port in &cluster.published_ports {
        let Some(host) = hosts.get(&*port.host) else { continue };
        if let Some(machine) = hosts.get(&*port.published_by).filter(|machine| *machine != host) {
            world.forward_port(*machine, port.host_port, *host, port.container_port);
        }
        if port.published_by == DOCKER_HOST {
            docker_host_ports.push((port.clone(), *host));
        }
    }
    docker_host_ports
}
