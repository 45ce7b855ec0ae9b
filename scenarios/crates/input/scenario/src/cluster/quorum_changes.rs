//! Changes the members of a cluster's quorum before a run, and keeps all other settings.

use cluster::{
    Broker, Cluster, Host, MYID, Network, Origin, Property, ZooKeeper, is_node_specific_key,
};
use kafka_wire::id::{BrokerId, Uuid};
use kraft::raft::InitialControllers;
use machine::SortedSet;

use crate::cluster::generated_nodes::{client_address, set_property};

const ORIGIN: &str = "experiment";
const VOTERS: &str = "controller.quorum.voters";
const BOOTSTRAP_SERVERS: &str = "controller.quorum.bootstrap.servers";
const CONNECT: &str = "zookeeper.connect";

/// The client address of each ZooKeeper server.
pub fn client_addresses(cluster: &Cluster) -> Vec<String> {
    cluster.zookeepers.iter().map(client_address).collect()
}

/// Adds servers to a connect string, and keeps its chroot.
pub fn with_servers(connect: &str, servers: &[String]) -> String {
    let (listed, chroot) = connect.split_at(connect.find('/').unwrap_or(connect.len()));
    let mut all: Vec<&str> = listed.split(',').collect();
    for server in servers {
        if !all.contains(&server.as_str()) {
            all.push(server);
        }
    }
    format!("{}{chroot}", all.join(","))
}

/// Whether the host part of `address` is a name of `host`.
fn is_address_of(address: &str, host: &str, cluster: &Cluster) -> bool {
    let name = address.split(':').next().unwrap_or_default().trim();
    let hosts = cluster.hosts.iter().filter(|other| other.name == host);
    let mut aliases = hosts.flat_map(|host| &host.networks).flat_map(|network| &network.aliases);
    name == host || aliases.any(|alias| alias == name)
}

/// Whether a connect string has the host of every ZooKeeper server before its chroot.
pub fn names_all_servers(connect: &str, cluster: &Cluster) -> bool {
    let listed = connect.split('/').next().unwrap_or_default().split(',');
    let mut servers = cluster.zookeepers.iter();
    listed.clone().count() >= servers.len()
        && servers.all(|server| {
            listed.clone().any(|address| is_address_of(address, &server.host, cluster))
        })
}

/// Adds servers to the `zookeeper.connect` of every Kafka node that has one.
pub fn connect_brokers_to(cluster: &mut Cluster, servers: &[String]) {
    cluster.connect_string = with_servers(&cluster.connect_string, servers);
    for node in cluster.kafka_nodes_mut() {
        if let Some(line) = node.property(CONNECT) {
            let connect = with_servers(&line.value, servers);
            set_property(&mut node.properties, CONNECT, &connect, ORIGIN);
        }
    }
}

fn server_lines(server: &ZooKeeper) -> impl Iterator<Item = &str> {
    let lines = server.properties.iter().filter(|line| line.key.starts_with("server."));
    lines.map(|line| &*line.value)
}

/// Whether all ZooKeeper servers are ordinary voters: no observers, groups or weights.
fn has_only_plain_voters(cluster: &Cluster) -> bool {
    let mut lines = cluster.zookeepers.iter().flat_map(|server| &server.properties);
    !lines.any(|line| line.key.starts_with("group.") || line.value.contains("observer"))
}

/// Whether some `zoo.cfg` does not list exactly the existing servers by their host names. Such a
/// list may still work.
pub fn has_unusual_server_list(cluster: &Cluster) -> bool {
    if !has_only_plain_voters(cluster) {
        return false;
    }
    let hosts: SortedSet<&str> = cluster.zookeepers.iter().map(|server| &*server.host).collect();
    cluster.zookeepers.iter().any(|server| {
        let listed: Vec<_> =
            server_lines(server).filter_map(|line| line.split(':').next()).collect();
        let is_standalone = listed.is_empty() && cluster.zookeepers.len() == 1;
        let lists_all =
            listed.len() == cluster.zookeepers.len() && SortedSet::from_iter(listed) == hosts;
        !is_standalone && !lists_all
    })
}

/// Numbers the ZooKeeper servers from 1, and lists them all in every `zoo.cfg`.
pub fn list_all_servers(cluster: &mut Cluster) {
    // Servers may share a host, so each gets its own ports.
    let hosts = cluster.zookeepers.iter().map(|server| &server.host).enumerate();
    let addresses: Vec<String> =
        hosts.map(|(index, host)| format!("{host}:{}:{}", 2888 + index, 3888 + index)).collect();
    for (id, server) in (1_u32..).zip(&mut cluster.zookeepers) {
        let port = client_address(server).rsplit(':').next().map(str::to_owned);
        let properties = &mut server.properties;
        properties.retain(|line| !line.key.starts_with("server."));
        for (other, address) in (1_u32..).zip(&addresses) {
            set_property(properties, &format!("server.{other}"), address, ORIGIN);
        }
        // A standalone server needs no limits, and a `server.N` line may have held the client port.
        let port = port.as_deref().unwrap_or("2181");
        for (key, value) in [("initLimit", "10"), ("syncLimit", "5"), ("clientPort", port)] {
            if properties.iter().all(|line| line.key != key) {
                set_property(properties, key, value, ORIGIN);
            }
        }
        server.myid =
            Some(Property::new(MYID, &id.to_string(), Origin::Derived(ORIGIN.to_owned())));
    }
}

/// The `N` of the only `server.N` line that has the server's own host.
fn listed_id(server: &ZooKeeper) -> Option<&str> {
    let with_host =
        server.properties.iter().filter(|line| line.value.split(':').next() == Some(&server.host));
    match Vec::from_iter(with_host.filter_map(|line| line.key.strip_prefix("server.")))[..] {
        [id] => Some(id),
        _ => None,
    }
}

/// Whether some server's `myid` is missing, or is not the number of its `server.N` line.
pub fn has_wrong_server_id(cluster: &Cluster) -> bool {
    cluster.zookeepers.iter().any(|server| {
        let myid = server.myid.as_ref().map(|line| line.value.trim());
        listed_id(server).is_some_and(|id| Some(id) != myid)
    })
}

/// Sets each server's `myid` to the number of its `server.N` line.
pub fn correct_server_ids(cluster: &mut Cluster) {
    for server in &mut cluster.zookeepers {
        if let Some(id) = listed_id(server) {
            server.myid = Some(Property::new(MYID, id, Origin::Derived(ORIGIN.to_owned())));
        }
    }
}

/// Whether some `controller.quorum.voters` does not list exactly the existing controllers by their
/// ids and host names. Such a list may still work.
pub fn has_unusual_voter_list(cluster: &Cluster) -> bool {
    cluster
        .kafka_nodes()
        .any(|node| node.property(VOTERS).is_some() && !lists_all_controllers(node, cluster))
}

fn lists_all_controllers(node: &Broker, cluster: &Cluster) -> bool {
    let listed = Vec::from_iter(node.list(VOTERS).filter_map(|entry| entry.split_once('@')));
    if listed.len() != cluster.all_controllers().count() {
        return false;
    }
    cluster.all_controllers().all(|controller| {
        let entry = listed.iter().find(|(id, _)| id.parse().ok() == controller.id());
        let Some((_, address)) = entry else { return false };
        is_address_of(address, &controller.host, cluster)
            && address.rsplit(':').next() == controller_port(controller).as_deref()
    })
}

fn controller_port(controller: &Broker) -> Option<String> {
    Some(controller.controller_address()?.rsplit(':').next()?.to_owned())
}

/// Lists all controllers in every `controller.quorum.voters`.
pub fn list_all_controllers(cluster: &mut Cluster) {
    let entries = cluster.all_controllers().filter_map(|node| {
        Some(format!("{}@{}:{}", node.id()?, node.host, controller_port(node)?))
    });
    let list = Vec::from_iter(entries).join(",");
    for node in cluster.kafka_nodes_mut().filter(|node| node.property(VOTERS).is_some()) {
        set_property(&mut node.properties, VOTERS, &list, ORIGIN);
    }
}

/// Whether [`add_voters`] would change nothing but the number of voters.
pub fn can_add_voters(cluster: &Cluster) -> bool {
    if !cluster.new_nodes.is_empty() || cluster.is_migrating() {
        return false;
    }
    let Some(first) = cluster.all_controllers().next() else {
        return !cluster.zookeepers.is_empty()
            && has_only_plain_voters(cluster)
            && !has_unusual_server_list(cluster);
    };
    let listed = match (&first.format.initial_controllers, first.property(VOTERS)) {
        (InitialControllers::List(voters), _) => voters.len(),
        (_, Some(line)) => line.value.split(',').count(),
        _ => return false,
    };
    listed == cluster.all_controllers().count()
}

/// Adds dedicated voters with the settings of the first voter, each on a host of its own. Brokers
/// learn their addresses. Requires [`can_add_voters`].
pub fn add_voters(cluster: &mut Cluster, count: usize) {
    for number in 1..=count {
        add_voter(cluster, &format!("new-voter-{number}"));
    }
}

/// Adds voters that list all voters and wait for a step to start them. The existing nodes keep
/// their lists, and so do the clients. Does nothing if the voters are dynamic or unusual.
pub(crate) fn add_unlisted_voters(cluster: &mut Cluster, count: u64) {
    let is_dynamic = cluster.all_controllers().any(|node| node.property(VOTERS).is_none());
    if is_dynamic || !can_add_voters(cluster) {
        return;
    }
    let before = cluster.clone();
    let prefix = if cluster.is_kraft() { "controller" } else { "zk" };
    let names = (before.voters().len() + 1..).map(|number| format!("{prefix}-{number}"));
    for name in names.filter(|name| is_free_name(name, &before)).take(count as usize) {
        add_voter(cluster, &name);
        cluster.new_nodes.extend([name]);
    }
    // `add_voter` also updated the existing nodes, which must keep their old lists.
    cluster.connect_string = before.connect_string;
    cluster.brokers = before.brokers;
    cluster.controllers[..before.controllers.len()].clone_from_slice(&before.controllers);
    cluster.zookeepers[..before.zookeepers.len()].clone_from_slice(&before.zookeepers);
}

fn is_free_name(name: &str, cluster: &Cluster) -> bool {
    cluster.nodes().all(|(node, _)| node != name)
        && cluster.hosts.iter().all(|host| host.name != name)
}

fn add_voter(cluster: &mut Cluster, name: &str) {
    add_host_on_all_networks(cluster, name);
    if cluster.is_kraft() {
        add_controller(cluster, name);
    } else {
        add_zookeeper_server(cluster, name);
    }
}

fn add_host_on_all_networks(cluster: &mut Cluster, name: &str) {
    let networks = cluster.hosts.iter().flat_map(|host| &host.networks);
    let networks: SortedSet<String> = networks.map(|network| network.name.clone()).collect();
    let networks = networks
        .into_iter()
        .map(|network| Network { name: network, aliases: vec![name.to_owned()] })
        .collect();
    cluster.hosts.push(Host { name: name.to_owned(), networks, machine: None });
}

fn add_zookeeper_server(cluster: &mut Cluster, name: &str) {
    // A standalone server has no list to add the new server to.
    if server_lines(&cluster.zookeepers[0]).next().is_none() {
        list_all_servers(cluster);
    }
    let first = cluster.zookeepers[0].clone();
    let mut server = ZooKeeper { name: name.to_owned(), host: name.to_owned(), ..first };
    server.properties.retain(|line| line.key != "clientPortAddress");
    let ids = server.properties.iter().filter_map(|line| line.key.strip_prefix("server."));
    let last_id = ids.filter_map(|id| id.parse::<u64>().ok()).max().unwrap_or(0);
    let id = (last_id + 1).to_string();
    server.myid = Some(Property::new(MYID, &id, Origin::Derived(ORIGIN.to_owned())));
    // A `server.N` line may have held the client port.
    if server.properties.iter().all(|line| line.key != "clientPort") {
        set_property(&mut server.properties, "clientPort", "2181", ORIGIN);
    }
    cluster.zookeepers.push(server);
    for server in &mut cluster.zookeepers {
        let address = format!("{name}:2888:3888");
        set_property(&mut server.properties, &format!("server.{id}"), &address, ORIGIN);
    }
    let added = client_addresses(cluster).split_off(cluster.zookeepers.len() - 1);
    connect_brokers_to(cluster, &added);
}

fn add_controller(cluster: &mut Cluster, name: &str) {
    let first = cluster.all_controllers().next().expect("a KRaft cluster has a controller");
    let id = cluster.kafka_nodes().filter_map(Broker::id).max().unwrap_or(0) + 1;
    let listeners = first.property("controller.listener.names").map(|line| &*line.value);
    let listener = listeners.and_then(|names| names.split(',').next()).unwrap_or("CONTROLLER");
    let address = format!("{name}:9093");

    let mut node = Broker { host: name.to_owned(), ..Broker::new(name, first.release) };
    node.format = first.format.clone();
    node.properties = first.properties.clone();
    node.properties.retain(|line| {
        !is_node_specific_key(&line.key) || line.key == "listener.security.protocol.map"
    });
    for (key, value) in [
        ("node.id", id.to_string()),
        ("process.roles", "controller".to_owned()),
        ("listeners", format!("{listener}://{address}")),
        ("log.dirs", "/kafka".to_owned()),
    ] {
        set_property(&mut node.properties, key, &value, ORIGIN);
    }
    cluster.controllers.push(node);

    // Any directory id works that is unique and not among the first 100, which Kafka reserves.
    let directory_id = Uuid(1 << 100 | id as u128);
    for node in cluster.kafka_nodes_mut() {
        for (key, entry) in
            [(VOTERS, format!("{id}@{address}")), (BOOTSTRAP_SERVERS, address.clone())]
        {
            if let Some(line) = node.property(key) {
                let list = format!("{},{entry}", &*line.value);
                set_property(&mut node.properties, key, &list, ORIGIN);
            }
        }
        if let InitialControllers::List(voters) = &mut node.format.initial_controllers {
            voters.push((BrokerId(id), address.clone(), directory_id));
        }
    }
}
