//! Validates the brokers against each other: which clusters they form, whether other brokers and
//! clients can reach them, and which resources they share.

mod addresses;
mod formatting;
mod log_dirs;
mod namespaces;
mod quorums;
mod security;
mod settings;

use broker::config::{ConfigError, Endpoint, KafkaConfig};
use broker::mechanism::Mechanisms;
use cluster::{DOCKER_HOST, PublishedPort, StartupFailure, Topic};
use report::finding_code::FindingCode;
use report::inspect::Severity::Error;

use super::connect_string::{
    ImportedConnectString, ZooKeeperEndpoint, check_connect_string, server_addresses, split_chroot,
};
use super::imported::{ImportedBroker, ImportedZooKeeper, QUORUM_KEYS};
use super::importer::Importer;
use super::name_resolution::{NameResolver, is_loopback};
use namespaces::Namespace;

pub(crate) use settings::check_min_insync_replicas;

/// The hosts that a broker advertises or connects to, each with the setting that names it.
pub(crate) fn referenced_hosts(broker: &ImportedBroker) -> Vec<(&str, &'static str)> {
    let mut hosts = advertised_hosts(broker);
    hosts.extend(zookeeper_hosts(broker).map(|host| (host, "zookeeper.connect")));
    hosts
}

pub(crate) fn zookeeper_hosts(broker: &ImportedBroker) -> impl Iterator<Item = &str> {
    let (servers, _) = split_chroot(broker.setting("zookeeper.connect").unwrap_or_default());
    server_addresses(servers).map(|(host, _)| host)
}

/// The hosts that a broker gives as its own, each with the setting that names it.
pub(crate) fn advertised_hosts(broker: &ImportedBroker) -> Vec<(&str, &'static str)> {
    let mut hosts = Vec::new();
    for listener in broker.setting("advertised.listeners").unwrap_or_default().split(',') {
        let address = listener.rsplit_once("//").map_or("", |(_, address)| address);
        let host = address.rsplit_once(':').map_or("", |(host, _)| host);
        hosts.push((host, "advertised.listeners"));
    }
    let host_name = broker.setting("advertised.host.name").unwrap_or_default();
    hosts.push((host_name, "advertised.host.name"));
    if let Some(host) = broker.own_voter_host() {
        hosts.push((host, QUORUM_KEYS[0]));
    }
    hosts
}

/// The ports that brokers publish or open on the Docker host, where clients can use them.
pub(crate) fn ports_on_docker_host(brokers: &[ImportedBroker]) -> Vec<PublishedPort> {
    let mut ports = Vec::new();
    for ImportedBroker { broker, .. } in brokers.iter().filter(|node| node.uses_host_network) {
        let Ok((config, _)) = broker.config(broker.mechanisms()) else { continue };
        for listener in config.listeners {
            ports.push(PublishedPort {
                published_by: DOCKER_HOST.to_owned(),
                host_port: listener.port,
                host: broker.host.clone(),
                container_port: listener.port,
                is_loopback: is_loopback(&listener.host),
            });
        }
    }
    ports
}

/// The result of [`check_brokers`].
pub(crate) struct CheckedBrokers {
    /// The connect string of the first broker that has one.
    pub connect: Option<String>,
    /// The topics created by start scripts.
    pub topics: Vec<Topic>,
    /// The nodes of each cluster, if the files intentionally describe several.
    pub clusters: Vec<Vec<String>>,
}

/// Checks all brokers and the storage of their ZooKeeper servers. A broker with an invalid
/// configuration does not start.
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
    assert_eq!(namespaces.len(), brokers.len(), "the checks pair each node with its namespace");
    namespaces::assign_broker_ids(importer, brokers, &namespaces);

    let configs: Vec<_> = brokers.iter_mut().map(|broker| read_config(importer, broker)).collect();
    log_dirs::check_log_dirs(importer, brokers, &configs);
    log_dirs::check_storage(importer, servers, brokers, &namespaces, endpoints);

    let mut all = BrokerSet { brokers: Vec::new(), controllers: Vec::new(), names };
    for ((broker, config), namespace) in brokers.iter().zip(configs).zip(&namespaces) {
        let Some(config) = config else { continue };
        let node = StartingBroker { broker, config, namespace };
        if broker.broker.is_broker() {
            all.brokers.push(node);
        } else {
            all.controllers.push(node);
        }
    }

    let formats = quorums::check_quorums(importer, brokers, &all);
    settings::check_settings(importer, brokers, &all);
    let locked_out = security::check_authorizers(importer, &all);
    addresses::check_addresses(importer, &all);
    let addresses = addresses::choose_bootstrap_addresses(importer, &all);
    let topics = settings::created_topics(importer, brokers, &all);

    // `all` borrows the nodes, so the results can only be stored in them after the last check.
    for (name, address) in addresses {
        let broker = brokers.iter_mut().find(|broker| broker.name() == name);
        broker.expect("it was checked").broker.bootstrap_address = address;
    }
    for (name, format) in formats {
        let node = brokers.iter_mut().find(|node| node.name() == name);
        node.expect("it was checked").broker.format = format;
    }

    security::check_zookeeper_authorizers(importer, brokers);
    for node in brokers.iter_mut().filter(|node| locked_out.contains(&node.broker.name)) {
        node.broker.startup_failure = Some(StartupFailure::Other(security::LOCKED_OUT.to_owned()));
    }
    CheckedBrokers { connect: used.into_iter().next(), topics, clusters }
}

/// A broker or controller that has a valid configuration and therefore starts.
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

    /// All bound listeners, both broker and controller.
    fn bound(&self) -> impl Iterator<Item = &Endpoint> {
        self.config.listeners.iter().chain(&self.config.controller_listeners)
    }

    fn advertised(&self, listener: &str) -> Option<&Endpoint> {
        self.config.advertised_listeners.iter().find(|endpoint| endpoint.name == listener)
    }

    fn advertises(&self, endpoint: &Endpoint) -> bool {
        self.config
            .advertised_listeners
            .iter()
            .any(|address| address.port == endpoint.port && address.host == endpoint.host)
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

    /// All brokers that may be in the same cluster as `node`, including `node` itself.
    fn cluster_of(&self, node: &StartingBroker<'_>) -> impl Iterator<Item = &StartingBroker<'a>> {
        self.brokers.iter().filter(|other| other.namespace.may_share_cluster(node.namespace))
    }

    /// The other brokers in the same cluster.
    fn peers(&self, node: &StartingBroker<'_>) -> impl Iterator<Item = &StartingBroker<'a>> {
        self.cluster_of(node).filter(|other| other.name() != node.name())
    }

    /// The brokers in the same cluster that appear earlier in the files.
    fn earlier_peers(
        &self,
        node: &StartingBroker<'_>,
    ) -> impl Iterator<Item = &StartingBroker<'a>> {
        self.cluster_of(node).take_while(|other| other.name() != node.name())
    }
}

fn read_config(importer: &mut Importer<'_>, broker: &mut ImportedBroker) -> Option<KafkaConfig> {
    if broker.broker.startup_failure.is_some() {
        return None;
    }
    match parse_config(broker) {
        Ok(config) if config.roles.is_some() => {
            broker.broker.startup_failure =
                formatting::check_formatting(importer, broker, &config).map(StartupFailure::Other);
            if broker.broker.startup_failure.is_some() { None } else { Some(config) }
        }
        Ok(config) => Some(config),
        Err(error) => {
            report_config_error(importer, broker, &error);
            broker.broker.startup_failure = Some(StartupFailure::KafkaConfig(error));
            None
        }
    }
}

fn parse_config(node: &ImportedBroker) -> Result<KafkaConfig, ConfigError> {
    let (config, _) = node.broker.config(Mechanisms::of(node.broker.release))?;
    if let Some(error) = node.broker.rejected_setting(node.version.stated()) {
        return Err(error);
    }
    security::check_sasl_mechanism(node, &config)?;
    Ok(config)
}

/// K02, K09, K10, K25: configurations that the broker itself rejects.
fn report_config_error(importer: &mut Importer<'_>, broker: &ImportedBroker, error: &ConfigError) {
    let (rule, help) = match error.key.as_str() {
        "zookeeper.connect" => {
            (FindingCode::MissingVariable, "list the ZooKeeper servers: `zookeeper-1:2181`")
        }
        "broker.id" => (FindingCode::DuplicateBrokerId, "give each broker a unique id"),
        "process.roles" => {
            (FindingCode::MissingVariable, "use `broker`, `controller` or `broker,controller`")
        }
        "node.id" => (
            FindingCode::DuplicateBrokerId,
            "give each node a unique `node.id`; if `broker.id` is set, it must match",
        ),
        "controller.quorum.voters" => (
            FindingCode::WrongVoterList,
            "list all controllers, and only controllers, as NODE-ID@HOST:PORT",
        ),
        "controller.listener.names" => (
            FindingCode::InvalidListeners,
            "every KRaft node must name the controller listener and include it in \
             `listener.security.protocol.map`; only controllers may include it in `listeners`",
        ),
        "inter.broker.listener.name" => {
            (FindingCode::InvalidListeners, "advertise the inter-broker listener")
        }
        security::MECHANISM_KEY => {
            (FindingCode::InvalidListeners, "set it to one of `sasl.enabled.mechanisms`")
        }
        key if key.contains("listener") || key.contains("host") => (
            FindingCode::InvalidListeners,
            "each advertised listener must appear in `listeners` and have a resolvable host, a \
             unique port, and a protocol in `listener.security.protocol.map`",
        ),
        _ => (FindingCode::InvalidListeners, "fix the setting so that the broker can start"),
    };

    let location = broker.location_of(&[&error.key]);
    let message = format!("startup fails: {error}");
    importer.report(Error, rule, location, broker.name(), message, help);
}

/// The distinct connect strings of all brokers.
fn connect_strings(brokers: &[ImportedBroker]) -> Vec<ImportedConnectString> {
    let mut all: Vec<ImportedConnectString> = Vec::new();
    for imported in brokers.iter().filter(|imported| imported.uses_zookeeper()) {
        let Some(line) = imported.broker.property("zookeeper.connect") else { continue };
        if imported.broker.startup_failure.is_some() && line.origin.location().is_none() {
            continue; // an image default that is never used
        }
        let text = line.value.trim();
        let host = imported.broker.host.clone();
        let loopback_host = if imported.uses_host_network { Some(host.clone()) } else { None };
        let broker = (imported.broker.name.clone(), host);
        match all
            .iter_mut()
            .find(|other| other.text == text && other.loopback_host == loopback_host)
        {
            Some(connect) => connect.brokers.push(broker),
            None => all.push(ImportedConnectString {
                text: text.to_owned(),
                location: imported.location_of(&["zookeeper.connect"]).clone(),
                brokers: vec![broker],
                loopback_host,
            }),
        }
    }
    all
}
