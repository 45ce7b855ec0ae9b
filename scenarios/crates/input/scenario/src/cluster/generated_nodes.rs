//! Generates nodes and their configuration: the nodes of an inline `[cluster]`, and the nodes that
//! replace the ZooKeeper servers or controllers of an imported cluster when it runs in the other
//! metadata mode.

use broker::config::MIGRATION_ENABLE;
use cluster::migration::is_only_for_zookeeper;
use cluster::{
    Broker, Cluster, Host, MYID, Network, Origin, Property, PropertyValue, ZooKeeper,
    is_node_specific_key,
};
use kafka_wire::id::{BrokerId, Uuid};
use kafka_wire::release::KafkaRelease;
use kraft::raft::InitialControllers;
use machine::SortedSet;
use report::finding_code::FindingCode;

use zookeeper::release::ZooKeeperRelease;

use crate::cluster::kafka_variant::KafkaVariant;

/// The `server.N` lines of an inline ensemble.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ServerLists {
    /// Every server lists all servers.
    #[default]
    Correct,
    /// No `server.N` lines: each server is standalone.
    None,
    /// Every server lists all servers on `localhost`, with different ports. Each server only
    /// reaches itself.
    Localhost,
}

/// How the controllers of a KRaft cluster are set up.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ControllerLayout {
    /// Whether the first brokers are also the controllers.
    pub is_combined: bool,
    /// Whether the voters are in the metadata log (KIP-853), not in `controller.quorum.voters`.
    pub is_dynamic: bool,
    /// The number of additional controllers that start as observers.
    pub spares: u64,
}

/// The name of a node and of its host.
struct NodePlacement {
    name: String,
    host: String,
}

const NETWORK: &str = "net";
/// The origin of generated settings.
const GENERATED: &str = "generated from the scenario";
const FIRST_CONTROLLER_ID: i32 = 101;

/// Sets a property, replacing all existing entries for its key.
pub fn set_property(properties: &mut Vec<Property>, key: &str, value: &str, from: &str) {
    properties.retain(|property| property.key != key);
    properties.push(property(key, value, from));
}

fn set(node: &mut Broker, key: &str, value: &str) {
    set_property(&mut node.properties, key, value, GENERATED);
}

fn property(key: &str, value: &str, from: &str) -> Property {
    Property::new(key, value, Origin::Derived(from.to_string()))
}

/// The address that clients use to reach this server, according to its settings.
pub fn client_address(server: &ZooKeeper) -> String {
    let settings = server.config(server.release, server.release.mechanisms());
    let address = settings.ok().and_then(|(config, _)| config.client_port_address);
    let port = address.as_deref().and_then(|address| address.rsplit(':').next());
    format!("{}:{}", server.host, port.unwrap_or("2181"))
}

pub fn connect_string(cluster: &Cluster) -> String {
    cluster.zookeepers.iter().map(client_address).collect::<Vec<_>>().join(",")
}

fn add_host(cluster: &mut Cluster, name: &str, machine: Option<String>) {
    let network = Network { name: NETWORK.to_string(), aliases: vec![name.to_string()] };
    cluster.hosts.push(Host { name: name.to_string(), networks: vec![network], machine });
}

/// Adds a host for each of the nodes `kind-1` to `kind-N`.
fn add_hosts(cluster: &mut Cluster, kind: &str, count: u64) -> Vec<NodePlacement> {
    let mut places = Vec::new();
    for number in 1..=count {
        let name = format!("{kind}-{number}");
        add_host(cluster, &name, None);
        places.push(NodePlacement { host: name.clone(), name });
    }
    places
}

pub fn zookeeper_ensemble(
    servers: u64,
    lists: ServerLists,
    release: &'static ZooKeeperRelease,
) -> Cluster {
    let mut cluster = Cluster::default();
    let places = add_hosts(&mut cluster, "zk", servers);
    cluster.zookeepers = zookeepers(&places, lists, release);
    cluster
}

fn zookeepers(
    places: &[NodePlacement],
    lists: ServerLists,
    release: &'static ZooKeeperRelease,
) -> Vec<ZooKeeper> {
    let mut servers = Vec::new();
    for (number, NodePlacement { name, host }) in (1..).zip(places) {
        let mut settings = vec![
            property("tickTime", "2000", GENERATED),
            property("initLimit", "10", GENERATED),
            property("syncLimit", "5", GENERATED),
            property("dataDir", "/data", GENERATED),
            property("clientPort", "2181", GENERATED),
        ];
        for (index, other) in places.iter().enumerate() {
            let address = match lists {
                ServerLists::Correct => format!("{}:2888:3888", other.host),
                ServerLists::Localhost => format!("localhost:{}:{}", 2888 + index, 3888 + index),
                ServerLists::None => continue,
            };
            settings.push(property(&format!("server.{}", index + 1), &address, GENERATED));
        }
        let myid = match lists {
            ServerLists::None => None,
            _ => Some(property(MYID, &number.to_string(), GENERATED)),
        };
        servers.push(ZooKeeper {
            name: name.clone(),
            host: host.clone(),
            myid,
            properties: settings,
            release,
            syntax: release.syntax,
            stated_version: None,
            startup_failure: None,
            container: None,
        });
    }
    servers
}

/// Adds the brokers `kafka-1` to `kafka-N`, which connect to the cluster's ZooKeeper servers.
pub fn add_brokers(cluster: &mut Cluster, count: u64) {
    for (number, NodePlacement { name, .. }) in (1..).zip(add_hosts(cluster, "kafka", count)) {
        let settings = [
            ("broker.id", format!("{number}")),
            ("listeners", "PLAINTEXT://:9092".to_string()),
            ("advertised.listeners", format!("PLAINTEXT://{name}:9092")),
            ("log.dirs", "/kafka".to_string()),
            ("zookeeper.connect", cluster.connect_string.clone()),
        ];
        let properties =
            settings.iter().map(|(key, value)| property(key, value, GENERATED)).collect();
        cluster
            .brokers
            .push(Broker { properties, ..Broker::new(&name, KafkaRelease::LAST_WITH_ZOOKEEPER) });
    }
}

/// Generates a KRaft cluster. In combined mode there must be a broker for each controller.
pub fn kraft_cluster(voters: u64, brokers: u64, layout: ControllerLayout) -> Cluster {
    let mut cluster = Cluster::default();
    let dedicated = if layout.is_combined { 0 } else { voters + layout.spares };
    let places = add_hosts(&mut cluster, "controller", dedicated);
    add_brokers(&mut cluster, brokers);
    add_controllers(&mut cluster, &places, voters as usize, layout);
    cluster
}

/// Adds dedicated controllers at `places`, and switches the brokers to KRaft mode.
fn add_controllers(
    cluster: &mut Cluster,
    places: &[NodePlacement],
    voters: usize,
    layout: ControllerLayout,
) {
    let combined = if layout.is_combined { voters + layout.spares as usize } else { 0 };
    for (index, broker) in cluster.brokers.iter_mut().enumerate() {
        let id = broker.id().unwrap_or(-1).to_string();
        broker.properties.retain(|line| !is_only_for_zookeeper(&line.key));
        broker.has_generated_id = false;
        broker.zookeeper_wait_ms = None;
        broker.release = KafkaVariant::KRAFT.version;
        set(broker, "node.id", &id);
        set(broker, "process.roles", if index < combined { "broker,controller" } else { "broker" });
        if index < combined {
            let listeners = format!("PLAINTEXT://:9092,CONTROLLER://{}:9093", broker.host);
            set(broker, "listeners", &listeners);
        }
        if let Some(map) = broker.property("listener.security.protocol.map").cloned() {
            set(broker, &map.key, &format!("{},CONTROLLER:PLAINTEXT", map.value));
        }
    }

    let ids = (FIRST_CONTROLLER_ID..)
        .filter(|id| cluster.brokers.iter().all(|broker| broker.id() != Some(*id)));
    for (id, NodePlacement { name, host }) in ids.zip(places) {
        let mut node =
            Broker { host: host.clone(), ..Broker::new(name, KafkaVariant::KRAFT.version) };
        // Controllers use their own defaults for topics and elections, so copy the brokers'
        // settings.
        let shared = cluster.brokers.iter().take(1).flat_map(|broker| &broker.properties);
        node.properties.extend(shared.filter(|line| !is_node_specific_key(&line.key)).cloned());
        if let Some(broker) = cluster.brokers.first() {
            node.format.cluster_id.clone_from(&broker.format.cluster_id);
        }
        set(&mut node, "node.id", &id.to_string());
        set(&mut node, "process.roles", "controller");
        set(&mut node, "listeners", &format!("CONTROLLER://{host}:9093"));
        set(&mut node, "log.dirs", "/kafka");
        cluster.controllers.push(node);
    }

    // Now that all controllers exist, tell every node about the quorum.
    let mut all = Vec::new();
    for (number, node) in (1_u128..).zip(cluster.all_controllers()) {
        // Any distinct directory ids work, except for the first 100, which Kafka reserves.
        let directory_id = Uuid(number.wrapping_mul(0x1e37_79b9_7f4a_7c15_f39c_c060_5ced_c835));
        all.push((BrokerId(node.id().unwrap_or(-1)), format!("{}:9093", node.host), directory_id));
    }
    let addresses: Vec<_> = all.iter().map(|(_, address, _)| address.as_str()).collect();
    let entries: Vec<_> = all.iter().map(|(id, address, _)| format!("{id}@{address}")).collect();

    for (index, node) in cluster.controllers.iter_mut().chain(&mut cluster.brokers).enumerate() {
        set(node, "controller.listener.names", "CONTROLLER");
        if layout.is_dynamic {
            set(node, "controller.quorum.bootstrap.servers", &addresses.join(","));
            if index < voters {
                node.format.initial_controllers = InitialControllers::List(all[..voters].to_vec());
            }
        } else {
            set(node, "controller.quorum.voters", &entries.join(","));
        }
    }
}

/// Replaces the cluster's voters with `count` dedicated voters that have default settings.
pub fn add_voters(cluster: &mut Cluster, count: u64) {
    let Some(version) = cluster.brokers.first().map(|broker| broker.release) else { return };
    let is_kraft = cluster.is_kraft();
    let hosts = cluster.hosts.len();

    // The voters are replaced in ZooKeeper mode, and a KRaft cluster is then converted back.
    move_to(cluster, KafkaVariant { version, is_kraft: false });
    // Remove the hosts that `move_to` added for the old voters.
    cluster.hosts.truncate(hosts);
    for host in &mut cluster.hosts {
        host.networks.push(Network { name: NETWORK.to_owned(), aliases: Vec::new() });
        host.networks.dedup_by(|added, existing| added.name == existing.name);
    }

    let places = add_hosts(cluster, "new-voter", count);
    let release =
        cluster.zookeepers.first().map_or(ZooKeeperRelease::DEFAULT, |server| server.release);
    cluster.zookeepers = zookeepers(&places, ServerLists::Correct, release);
    cluster.connect_string = connect_string(cluster);
    for broker in &mut cluster.brokers {
        set_property(
            &mut broker.properties,
            "zookeeper.connect",
            &cluster.connect_string,
            "the fix",
        );
    }

    move_to(cluster, KafkaVariant { version, is_kraft });
    for node in cluster.kafka_nodes_mut() {
        node.release = version;
    }
}

/// Adds the KRaft controllers to which a ZooKeeper-mode cluster can migrate. They stay down until a
/// step starts them.
pub fn add_migration_controllers(cluster: &mut Cluster, count: u64, layout: ControllerLayout) {
    let brokers = cluster.brokers.clone();
    let Some(first) = brokers.first() else { return };

    let places = add_hosts(cluster, "controller", count);
    // The controllers join every network, so that they and all other nodes can reach each other.
    let networks: SortedSet<_> = cluster
        .hosts
        .iter()
        .flat_map(|host| &host.networks)
        .map(|network| network.name.clone())
        .collect();
    for host in cluster.hosts.iter_mut().rev().take(places.len()) {
        host.networks = networks
            .iter()
            .map(|name| Network { name: name.clone(), aliases: vec![host.name.clone()] })
            .collect();
    }

    add_controllers(cluster, &places, places.len(), layout);
    let map = cluster.brokers[0].property("listener.security.protocol.map");
    let shared = first.properties.iter().filter(|line| {
        line.key.starts_with("zookeeper.") || line.key == "inter.broker.listener.name"
    });
    for node in &mut cluster.controllers {
        node.release = first.release;
        node.properties.extend(shared.clone().chain(map).cloned());
        node.set(property(MIGRATION_ENABLE, "true", "migrate-to in the scenario"));
        cluster::migration::adapt_authorizer(node);
        cluster.new_nodes.insert(node.name.clone());
    }

    // `add_controllers` switched the brokers to KRaft mode, but they start in ZooKeeper mode.
    cluster.brokers = brokers;
}

fn is_only_for_kraft(key: &str) -> bool {
    ["process.roles", "node.id", "controller.quorum.", "controller.listener.", "metadata."]
        .iter()
        .any(|start| key.starts_with(start))
}

/// Converts an imported cluster to another Kafka version and mode. If the mode changes, each
/// ZooKeeper server becomes a dedicated controller, or each controller a ZooKeeper server. The new
/// nodes run on the same machines, have default timeouts, and are reachable by all brokers.
pub fn move_to(cluster: &mut Cluster, kafka_variant: KafkaVariant) {
    // What the import said about the Kafka version no longer applies.
    cluster.findings.retain(|finding| finding.rule != FindingCode::ApproximatedKafka);
    for broker in &mut cluster.brokers {
        let versions = ["inter.broker.protocol.version", "log.message.format.version"];
        broker.properties.retain(|line| !versions.contains(&line.key.as_str()));
    }
    for topic in &mut cluster.topics {
        topic
            .config
            .retain(|key, _| !broker::config::is_removed_topic_key(key, kafka_variant.version));
    }

    if cluster.is_kraft() == kafka_variant.is_kraft {
        return;
    }

    // The mode changes, so each old voter gives way to a new one on the same machine.
    let servers = cluster.zookeepers.iter().map(|node| (node.name.clone(), node.host.clone()));
    let others = cluster.all_controllers().map(|node| (node.name.clone(), node.host.clone()));
    let mut places: Vec<_> =
        servers.chain(others).map(|(name, host)| NodePlacement { name, host }).collect();
    for host in &mut cluster.hosts {
        if host.networks.iter().all(|network| network.name != NETWORK) {
            host.networks.push(Network { name: NETWORK.to_owned(), aliases: Vec::new() });
        }
    }

    for (number, NodePlacement { name, host }) in (1..).zip(&mut places) {
        // A combined node keeps its name as a broker.
        if cluster.brokers.iter().any(|broker| broker.name == *name) {
            *name = format!("zk-{number}");
        }
        let machine = cluster.machine_of(host).to_owned();
        *host = format!("quorum-{number}");
        add_host(cluster, host, Some(machine));
    }

    cluster.zookeepers.clear();
    cluster.controllers.clear();
    cluster.connect_string.clear();
    if kafka_variant.is_kraft {
        return add_controllers(cluster, &places, places.len(), ControllerLayout::default());
    }

    cluster.zookeepers = zookeepers(&places, ServerLists::Correct, ZooKeeperRelease::DEFAULT);
    cluster.connect_string = connect_string(cluster);

    // Switch the brokers to ZooKeeper mode, which has no controller listeners.
    for broker in &mut cluster.brokers {
        let id = broker.id().unwrap_or(-1).to_string();
        let names = broker.property("controller.listener.names");
        let names = names.map(|line| line.value.to_uppercase()).unwrap_or_default();
        let lines = &mut broker.properties;
        lines.retain(|line| !is_only_for_kraft(&line.key));
        for line in lines.iter_mut().filter(|line| line.key.ends_with("listeners")) {
            let listeners: Vec<_> =
                line.value.split(',').filter(|listener| !is_named(listener, &names)).collect();
            line.value = PropertyValue::new(&listeners.join(","));
        }
        let from = "run-on in the scenario";
        set_property(lines, "broker.id", &id, from);
        set_property(lines, "broker.id.generation.enable", "false", from);
        set_property(lines, "zookeeper.connect", &cluster.connect_string, from);
    }
}

/// Whether a listener has one of `names`, a comma-separated list in upper case.
fn is_named(listener: &str, names: &str) -> bool {
    let listener = listener.trim().to_uppercase();
    names.split(',').any(|name| listener.starts_with(&format!("{}:", name.trim())))
}
