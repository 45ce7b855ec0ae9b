//! Imports a cluster from the services of a compose file: its ZooKeeper servers, brokers, hosts and
//! networks.

use cluster::{Cluster, DOCKER_HOST, Host, Network, PublishedPort};
use machine::{SortedMap, SortedSet};
use report::finding_code::FindingCode;
use report::inspect::Severity::Information;
use report::origin::Location;

use super::assembly::{ImportedNodes, build_cluster};
use super::assumed_servers::{ServerPlace, assume_controllers, assume_ensemble, assume_members};
use super::compose::{self, NetworkAttachment, Service};
use super::connect_string::ImportedConnectString;
use super::env_file::open_project;
use super::images::{ContainerServers, start_container};
use super::imported::{ImportedBroker, ImportedZooKeeper};
use super::importer::{Importer, join_names, sanitize_name};
use super::name_resolution::{first_label, is_docker_host, is_loopback, is_numeric, is_wildcard};
use super::yaml::YamlNode;
use super::{Source, brokers};

pub(super) const NAME_HELP: &str = "a container is reachable by its service name, its container \
     name, or an alias on a shared network";

/// Imports compose files. Later files override earlier ones.
pub(super) fn import_compose(importer: &mut Importer<'_>, files: &[&Source]) -> Cluster {
    open_project(importer, &files[0].name);
    let Some(root) = compose::load_compose_files(importer, files) else {
        return Cluster::default();
    };
    let services = compose::read_services(importer, &root);

    let mut nodes = ImportedNodes::default();
    for service in &services {
        add_service(importer, &mut nodes, service, &services);
    }

    if nodes.lacks_zookeeper() && importer.errors.is_empty() {
        assume_zookeepers(importer, &mut nodes, &services, &root);
    }

    // Report a broker that has neither `process.roles` nor a connect string.
    if nodes.lacks_zookeeper()
        && importer.errors.is_empty()
        && importer.unset_variables.is_empty()
        && let Some(broker) = nodes.brokers.first().filter(|broker| !broker.uses_zookeeper())
        && let Some(error) = importer.first_error_of(broker.name()).cloned()
        && let Some(service) = services.iter().find(|service| service.name == broker.name())
    {
        let message = format!("{}: {}", service.name, error.message);
        importer.refuse(error.rule, &service.image_span, message, "", error.help);
    }

    if nodes.lacks_zookeeper() && importer.errors.is_empty() {
        let span = services.first().map_or(0..0, |service| service.span.clone());
        let connects =
            nodes.brokers.iter().filter_map(|broker| broker.broker.property("zookeeper.connect"));
        let mut written = connects.filter(|line| line.origin.location().is_some());
        let connect = written.find(|line| !line.value.is_empty()).map(|line| &line.value);
        let unset: Vec<&str> = importer.unset_variables.iter().map(|name| &**name).collect();
        let help = if !unset.is_empty() {
            format!("these variables are not set: {}", join_names(&unset))
        } else if !nodes.not_deployed.is_empty() {
            format!("not simulated: {}", nodes.not_deployed.join("; "))
        } else if let Some(connect) = connect {
            format!("the brokers expect ZooKeeper at `{connect}`: pass its compose file too")
        } else {
            "add a service that uses the `zookeeper` or `apache/kafka` image".to_owned()
        };
        let what = if nodes.brokers.is_empty() { "Kafka or ZooKeeper" } else { "ZooKeeper" };
        importer.refuse(
            FindingCode::NoCluster,
            &span,
            format!("no {what} service found in this file"),
            "",
            help,
        );
    }

    add_servers_elsewhere(importer, &mut nodes);
    add_docker_host(importer, &mut nodes);
    nodes.published_ports.extend(brokers::ports_on_docker_host(&nodes.brokers));
    let connect = connect_string_of_client(importer, &services);
    build_cluster(importer, nodes, connect, NAME_HELP)
}

/// The host names that the brokers advertise. A name that is not a container name refers to the
/// brokers' own machine.
fn advertised_hosts(brokers: &[ImportedBroker]) -> SortedSet<String> {
    brokers.iter().flat_map(brokers::advertised_hosts).map(|(host, _)| host.to_owned()).collect()
}

pub(super) fn has_alias(hosts: &[Host], name: &str) -> bool {
    let mut networks = hosts.iter().flat_map(|host| &host.networks);
    networks.any(|network| network.aliases.iter().any(|alias| alias == name))
}

/// Adds a host for a server that is not in the files, and attaches it to all cluster networks.
pub(super) fn host_elsewhere(hosts: &mut Vec<Host>, address: &str) -> String {
    if let Some(host) = hosts.iter().find(|host| has_alias(std::slice::from_ref(host), address)) {
        return host.name.clone();
    }
    let label = first_label(address);
    let numbered = (2..).map(|number| format!("{label}-{number}"));
    let mut names =
        std::iter::once(label.to_owned()).chain(numbered).map(|name| sanitize_name(&name));
    let name = names.find(|name| hosts.iter().all(|host| host.name != *name));
    let name = name.expect("the candidates are unbounded");
    let networks: SortedSet<String> =
        hosts.iter().flat_map(|host| &host.networks).map(|network| network.name.clone()).collect();
    let networks = networks
        .into_iter()
        .map(|name| Network { name, aliases: vec![address.to_owned()] })
        .collect();
    hosts.push(Host { name: name.clone(), networks, machine: None });
    name
}

/// Whether other Compose projects can join the network, because it is external or has a fixed name.
fn is_shared_network(root: &YamlNode, attached: &NetworkAttachment) -> bool {
    let config = root.get("networks").and_then(|networks| networks.get(&attached.network));
    config.is_some_and(|config| config.get("external").is_some() || config.get("name").is_some())
}

/// F05: infers the ensemble when the brokers' ZooKeeper is in another project, runs on other
/// machines, or uses an unknown image.
fn assume_zookeepers(
    importer: &mut Importer<'_>,
    nodes: &mut ImportedNodes,
    services: &[Service],
    root: &YamlNode,
) {
    let has_shared_network = services
        .iter()
        .flat_map(|service| &service.networks)
        .any(|attached| is_shared_network(root, attached));
    let advertised = advertised_hosts(&nodes.brokers);
    let hosts: Vec<&str> = nodes.brokers.iter().flat_map(brokers::zookeeper_hosts).collect();

    // Assuming a server behind a name that cannot resolve would hide a mistake in the files.
    let may_all_exist = hosts.iter().all(|name| {
        let is_service = services.iter().any(|service| {
            let mut others = service.container_name.iter().chain(&service.hostname);
            service.name == **name || others.any(|other| other.value == **name)
        });
        let is_on_host =
            is_loopback(name) && nodes.brokers.iter().all(|broker| broker.uses_host_network);
        let is_elsewhere = has_shared_network || name.contains('.');
        is_service || is_on_host || (is_elsewhere && !is_loopback(name)) || is_docker_host(name)
    });
    if hosts.is_empty() || !may_all_exist {
        return;
    }

    let place = &mut nodes.hosts;
    nodes.zookeepers = assume_ensemble(importer, &nodes.brokers, &mut |address| {
        let is_machine = address == DOCKER_HOST
            || (is_docker_host(address)
                && (advertised.contains(address) || address.contains("docker")));
        if is_machine {
            ServerPlace { host: DOCKER_HOST.to_owned(), name: "zookeeper".to_owned() }
        } else {
            ServerPlace::named_after(&host_elsewhere(place, address))
        }
    });
}

/// F05: when a file describes one of several machines, adds the ZooKeeper servers and controllers
/// that it lists on the other machines.
pub(super) fn add_servers_elsewhere(importer: &mut Importer<'_>, nodes: &mut ImportedNodes) {
    let advertised = advertised_hosts(&nodes.brokers);
    let given_hosts = nodes.hosts.clone();
    let is_elsewhere = |name: &str| {
        name.contains('.') && !advertised.contains(name) && !has_alias(&given_hosts, name)
    };
    let hosts = &mut nodes.hosts;
    assume_members(importer, &mut nodes.zookeepers, &is_elsewhere, &mut |address| {
        ServerPlace::named_after(&host_elsewhere(hosts, address))
    });
    assume_controllers(importer, &mut nodes.brokers, &is_elsewhere, &mut |address| {
        ServerPlace::named_after(&host_elsewhere(hosts, address))
    });
}

fn add_service(
    importer: &mut Importer<'_>,
    nodes: &mut ImportedNodes,
    service: &Service,
    all: &[Service],
) {
    let ContainerServers { zookeeper, broker } = match start_container(importer, service, all) {
        Ok(servers) => servers,
        Err(reason) => {
            importer.withdraw_findings(
                &service.name,
                &[FindingCode::OverlookedInput, FindingCode::NoRestartPolicy],
            );
            if service.inactive.is_none() {
                importer
                    .ports_of_others
                    .extend(service.ports.iter().filter_map(|port| port.host_port));
            }
            return nodes.not_deployed.push(format!("{}: {reason}", service.name));
        }
    };

    let host = host_of_service(importer, service);
    if let Some(mut zookeeper) = zookeeper {
        zookeeper.zookeeper.host.clone_from(&host.name);
        zookeeper.zookeeper.container = Some(service.container);
        nodes.zookeepers.push(zookeeper);
    }
    if let Some(mut broker) = broker {
        broker.broker.host.clone_from(&host.name);
        broker.broker.container = Some(service.container);
        nodes.brokers.push(broker);
    }

    if service.startup_failure.is_none() && !service.uses_host_network {
        nodes.published_ports.extend(published_ports(service, DOCKER_HOST, &host.name));
    }
    if !nodes.hosts.contains(&host) {
        nodes.hosts.push(host);
    }
}

/// The service's ports that are published on its machine.
pub(super) fn published_ports(
    service: &Service,
    machine: &str,
    container: &str,
) -> impl Iterator<Item = PublishedPort> {
    service.ports.iter().filter_map(move |port| {
        Some(PublishedPort {
            published_by: machine.to_owned(),
            host_port: port.host_port?,
            host: container.to_owned(),
            container_port: port.container_port,
            is_loopback: false,
        })
    })
}

pub(super) fn host_of_service(importer: &mut Importer<'_>, service: &Service) -> Host {
    if service.uses_host_network {
        let network = Network { name: "host".to_owned(), aliases: vec![DOCKER_HOST.to_owned()] };
        return Host { name: DOCKER_HOST.to_owned(), networks: vec![network], machine: None };
    }

    let mut names = vec![service.name.clone()];
    if let Some(name) = &service.container_name {
        names.push(name.value.clone());
    }
    if let Some(hostname) = &service.hostname
        && !names.contains(&hostname.value)
    {
        let message = format!(
            "`hostname: {}` is only guaranteed to resolve inside its own container",
            hostname.value
        );
        importer.remark(
            Information,
            FindingCode::UnknownHost,
            &hostname.span,
            &service.name,
            message,
        );
        names.push(hostname.value.clone());
    }

    let mut networks = Vec::new();
    for attached in &service.networks {
        let mut seen = SortedSet::new();
        let aliases = names.iter().chain(&attached.aliases);
        let aliases = aliases.filter(|alias| seen.insert(*alias)).cloned().collect();
        networks.push(Network { name: attached.network.clone(), aliases });
    }
    Host { name: service.name.clone(), networks, machine: None }
}

/// The address in a server's own `server.N` line.
pub(super) fn own_address(server: &ImportedZooKeeper) -> Option<&str> {
    let id = server.zookeeper.myid.as_ref()?.value.trim();
    let key = format!("server.{id}");
    let line = server.zookeeper.properties.iter().find(|line| line.key == key)?;
    line.value.split(':').next().filter(|host| !is_loopback(host) && !is_wildcard(host))
}

/// N03: adds the Docker host if nodes use its address.
fn add_docker_host(importer: &mut Importer<'_>, nodes: &mut ImportedNodes) {
    let advertised = advertised_hosts(&nodes.brokers);
    let mut addresses: SortedMap<String, Location> = SortedMap::new();
    for broker in &nodes.brokers {
        for (name, key) in brokers::referenced_hosts(broker) {
            // If the brokers advertise an address for this machine, any other address belongs to
            // another machine.
            let is_own =
                advertised.contains(name) || !advertised.iter().any(|host| is_docker_host(host));
            if is_docker_host(name) && is_own && !has_alias(&nodes.hosts, name) {
                let location = broker.location_of(&[key]).clone();
                addresses.entry(name.to_owned()).or_insert(location);
            }
        }
    }

    for server in &nodes.zookeepers {
        let Some(address) = own_address(server) else { continue };
        let is_on_docker_host = server.zookeeper.host == DOCKER_HOST || is_docker_host(address);
        if is_on_docker_host && !has_alias(&nodes.hosts, address) {
            addresses.entry(address.to_owned()).or_insert(server.location.clone());
        }
    }

    let is_needed = nodes.zookeepers.iter().any(|server| server.zookeeper.host == DOCKER_HOST)
        && nodes.hosts.iter().all(|host| host.name != DOCKER_HOST);
    if addresses.is_empty() && !is_needed {
        return;
    }

    for (name, location) in addresses.iter().filter(|(name, _)| is_numeric(name)) {
        let message = format!("`{name}` is assumed to be the Docker host");
        importer.remark(Information, FindingCode::UnknownHost, location, "", message);
    }

    // The Docker host joins every network, so that all containers can reach it.
    let networks = nodes.hosts.iter().flat_map(|host| &host.networks);
    let names: SortedSet<String> = networks.map(|network| network.name.clone()).collect();
    let aliases: Vec<String> = addresses.into_keys().chain([DOCKER_HOST.to_owned()]).collect();
    let networks =
        names.into_iter().map(|name| Network { name, aliases: aliases.clone() }).collect();
    nodes.hosts.retain(|host| host.name != DOCKER_HOST);
    nodes.hosts.push(Host { name: DOCKER_HOST.to_owned(), networks, machine: None });
}

/// The connect string of the first service that has one, even if that service is not simulated.
fn connect_string_of_client(
    importer: &Importer<'_>,
    services: &[Service],
) -> Option<ImportedConnectString> {
    let names = ["KAFKA_ZOOKEEPER_CONNECT", "KAFKA_CFG_ZOOKEEPER_CONNECT", "ZOOKEEPER_CONNECT"];
    let mut active = services.iter().filter(|service| service.inactive.is_none());
    let (service, variable) =
        active.find_map(|service| Some((service, service.first_variable(&names)?)))?;
    Some(ImportedConnectString {
        text: variable.value.trim().to_owned(),
        location: importer.location(&variable.span),
        brokers: Vec::new(),
        loopback_host: if service.uses_host_network { Some(DOCKER_HOST.to_owned()) } else { None },
    })
}
