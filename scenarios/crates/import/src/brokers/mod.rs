//! Checks all brokers together: which of them form a cluster, whether they can reach each other and
//! are reachable for clients, and which resources they share.

mod addresses;
mod formatting;
mod log_dirs;
mod namespaces;
mod quorums;
mod security;
mod settings;

use broker::config::{ConfigError, Endpoint, KafkaConfig};
use broker::mechanism::Mechanisms;
use cluster::{DOCKER_HOST, PublishedPort, Topic};
use report::inspect::Severity::Error;

use super::connect_string::{
    ImportedConnectString, ZooKeeperEndpoint, check_connect_string, server_addresses, split_chroot,
};
use super::imported::{ImportedBroker, ImportedZooKeeper, QUORUM_KEYS};
use super::importer::Importer;
use super::name_resolution::{NameResolver, is_loopback};
use namespaces::Namespace;

pub(crate) use settings::check_min_insync_replicas;

/// The hosts that a broker advertises or connects to, each with its setting.
pub(crate) fn referenced_hosts(broker: &ImportedBroker) -> Vec<(&str, &'static str)> {
    let line = |key| broker.setting(key).unwrap_or_default();
    let advertised = line("advertised.listeners").split(',').map(|item| {
        let address = item.rsplit_once("//").map_or("", |(_, address)| address);
        (address.rsplit_once(':').map_or("", |(host, _)| host), "advertised.listeners")
    });
    let host_name = (line("advertised.host.name"), "advertised.host.name");
    let servers = server_addresses(split_chroot(line("zookeeper.connect")).0);
    let servers = servers.map(|(host, _)| (host, "zookeeper.connect"));
    let as_voter = broker.own_voter_host().map(|host| (host, QUORUM_KEYS[0]));
    advertised.chain([host_name]).chain(as_voter).chain(servers).collect()
}

/// The ports that brokers publish or open on the host itself, where clients can use them.
pub(crate) fn ports_on_docker_host(brokers: &[ImportedBroker]) -> Vec<PublishedPort> {
    let ports = |one: &ImportedBroker| {
        let host = one.broker.host.clone();
        let config = one.broker.config(one.broker.mechanisms()).ok();
        let listeners = config.into_iter().flat_map(|(config, _)| config.listeners);
        listeners.map(move |listener| PublishedPort {
            published_by: DOCKER_HOST.to_owned(),
            host_port: listener.port,
            host: host.clone(),
            container_port: listener.port,
            is_loopback: is_loopback(&listener.host),
        })
    };
    brokers.iter().filter(|broker| broker.uses_host_network).flat_map(ports).collect()
}

/// What is known about brokers when all of them are checked.
pub(crate) struct CheckedBrokers {
    /// The connect string of the first broker that has one.
    pub connect: Option<String>,
    /// The topics created by start scripts.
    pub topics: Vec<Topic>,
    /// The nodes of each cluster, if there are several on purpose.
    pub clusters: Vec<Vec<String>>,
}

/// Checks all brokers, and the data of the ZooKeeper servers that they use. A broker with an
/// invalid configuration does not start.
pub(crate) fn check_brokers(
    importer: &mut Importer<'_>,
    brokers: &mut [ImportedBroker],
    servers: &[ImportedZooKeeper],
    endpoints: &[ZooKeeperEndpoint],
    names: &NameResolver<'_>,
) -> CheckedBrokers {
    let connects = connect_strings(brokers);
    let used: Vec<String> = connects
        .iter()
        .map(|connect| check_connect_string(importer, endpoints, names, connect))
        .collect();
    let (namespaces, clusters) = namespaces::find_namespaces(importer, brokers, endpoints, names);
    namespaces::assign_broker_ids(importer, brokers, &namespaces);
    let configs: Vec<_> = brokers.iter_mut().map(|broker| read_config(importer, broker)).collect();
    log_dirs::check_log_dirs(importer, brokers, &configs);
    log_dirs::check_storage(importer, servers, brokers, &namespaces, endpoints);
    let starting = brokers.iter().zip(configs).zip(&namespaces);
    let starting = starting.filter_map(|((broker, config), namespace)| {
        Some(StartingBroker { broker, config: config?, namespace })
    });
    let (starting, controllers) = starting.partition(|one| one.broker.broker.is_broker());
    let all = BrokerSet { brokers: starting, controllers, names };
    let formats = quorums::check_quorums(importer, brokers, &all);
    settings::check_settings(importer, brokers, &all);
    let locked_out = security::check_authorizers(importer, &all);
    addresses::check_addresses(importer, &all);
    let addresses = addresses::choose_bootstrap_addresses(importer, &all);
    let topics = settings::created_topics(importer, brokers, &all);
    for (name, address) in addresses {
        let broker = brokers.iter_mut().find(|broker| broker.name() == name);
        broker.expect("it was checked").broker.bootstrap_address = address;
    }
    for (name, format) in formats {
        let node = brokers.iter_mut().find(|node| node.name() == name);
        node.expect("it was checked").broker.format = format;
    }
    for node in brokers.iter_mut().filter(|node| locked_out.contains(&node.broker.name)) {
        node.broker.startup_failure = Some(security::LOCKED_OUT.to_owned());
    }
    CheckedBrokers { connect: used.into_iter().next(), topics, clusters }
}

/// A broker or controller that starts.
struct StartingBroker<'a> {
    broker: &'a ImportedBroker,
    config: KafkaConfig,
    namespace: &'a Namespace,
}

impl StartingBroker<'_> {
    fn name(&self) -> &str {
        self.broker.name()
    }

    fn host(&self) -> &str {
        &self.broker.broker.host
    }

    fn is_kraft(&self) -> bool {
        self.config.roles.is_some()
    }

    /// The listeners of both roles.
    fn bound(&self) -> impl Iterator<Item = &Endpoint> {
        self.config.listeners.iter().chain(&self.config.controller_listeners)
    }

    fn advertised(&self, listener: &str) -> Option<&Endpoint> {
        self.config.advertised_listeners.iter().find(|endpoint| endpoint.name == listener)
    }

    fn advertises(&self, endpoint: &Endpoint) -> bool {
        let mut own = self.config.advertised_listeners.iter();
        own.any(|one| one.port == endpoint.port && one.host == endpoint.host)
    }
}

/// The brokers that start, in file order, and the names that they can resolve.
struct BrokerSet<'a> {
    brokers: Vec<StartingBroker<'a>>,
    /// The dedicated controllers.
    controllers: Vec<StartingBroker<'a>>,
    names: &'a NameResolver<'a>,
}

impl<'a> BrokerSet<'a> {
    fn nodes(&self) -> impl Iterator<Item = &StartingBroker<'a>> {
        self.controllers.iter().chain(&self.brokers)
    }

    /// All brokers that may belong to the same cluster as this one, including itself.
    fn cluster_of(&self, one: &StartingBroker<'_>) -> impl Iterator<Item = &StartingBroker<'a>> {
        self.brokers.iter().filter(|other| other.namespace.may_share_cluster(one.namespace))
    }

    /// The other brokers of the same cluster.
    fn peers(&self, one: &StartingBroker<'_>) -> impl Iterator<Item = &StartingBroker<'a>> {
        self.cluster_of(one).filter(|other| other.name() != one.name())
    }

    /// The brokers of the same cluster that come earlier in the files.
    fn earlier_peers(&self, one: &StartingBroker<'_>) -> impl Iterator<Item = &StartingBroker<'a>> {
        self.cluster_of(one).take_while(|other| other.name() != one.name())
    }
}

fn read_config(importer: &mut Importer<'_>, broker: &mut ImportedBroker) -> Option<KafkaConfig> {
    if broker.broker.startup_failure.is_some() {
        return None;
    }
    let config = broker.broker.config(Mechanisms::of(broker.broker.release));
    match config
        .and_then(|parsed| security::check_sasl_mechanism(broker, &parsed.0).map(|()| parsed))
    {
        Ok((config, _)) if config.roles.is_some() => {
            broker.broker.startup_failure = formatting::check_formatting(importer, broker, &config);
            broker.broker.startup_failure.is_none().then_some(config)
        }
        Ok((config, _)) => Some(config),
        Err(error) => {
            report_config_error(importer, broker, &error);
            broker.broker.startup_failure = Some(format!("exits at start: {error}"));
            None
        }
    }
}

/// K02, K09, K10, K25: configurations that the broker itself rejects.
fn report_config_error(importer: &mut Importer<'_>, broker: &ImportedBroker, error: &ConfigError) {
    let (rule, help) = match error.key.as_str() {
        "zookeeper.connect" => ("K02", "name the ZooKeeper servers: `zookeeper-1:2181`"),
        "broker.id" => ("K10", "give each broker its own id"),
        "process.roles" => ("K02", "write `broker`, `controller` or `broker,controller`"),
        "node.id" => ("K10", "give each node its own `node.id`, and no other `broker.id`"),
        "controller.quorum.voters" => {
            ("K25", "list each controller, and no other node, as NODE-ID@HOST:PORT")
        }
        "controller.listener.names" => (
            "K09",
            "every KRaft node names the controller listener and has it in \
             `listener.security.protocol.map`; only controllers have it in `listeners`",
        ),
        "inter.broker.listener.name" => ("K09", "advertise the listener that brokers use"),
        security::MECHANISM_KEY => ("K09", "set it to one of `sasl.enabled.mechanisms`"),
        key if key.contains("listener") || key.contains("host") => (
            "K09",
            "each advertised listener must be one of `listeners`, with a host that others can \
             resolve, a port of its own, and a protocol in `listener.security.protocol.map`",
        ),
        _ => ("K09", "correct it: the broker refuses to start"),
    };
    let location = broker.location_of(&[&error.key]);
    let role = if broker.broker.is_broker() { "broker" } else { "controller" };
    let message = format!("the {role} exits at start: {error}");
    importer.report(Error, rule, location, broker.name(), message, help);
}

/// The distinct connect strings of all brokers.
fn connect_strings(brokers: &[ImportedBroker]) -> Vec<ImportedConnectString> {
    let mut all: Vec<ImportedConnectString> = Vec::new();
    for one in brokers.iter().filter(|one| one.uses_zookeeper()) {
        let Some(line) = one.broker.property("zookeeper.connect") else { continue };
        if one.broker.startup_failure.is_some() && line.origin.location().is_none() {
            continue; // the default of an image that is never used
        }
        let text = line.value.trim();
        let host = one.broker.host.clone();
        let loopback_host = one.uses_host_network.then(|| host.clone());
        let broker = (one.broker.name.clone(), host);
        let is_same = |other: &&mut ImportedConnectString| {
            other.text == text && other.loopback_host == loopback_host
        };
        match all.iter_mut().find(is_same) {
            Some(connect) => connect.brokers.push(broker),
            None => all.push(ImportedConnectString {
                text: text.to_owned(),
                location: one.location_of(&["zookeeper.connect"]).clone(),
                brokers: vec![broker],
                loopback_host,
            }),
        }
    }
    all
}
