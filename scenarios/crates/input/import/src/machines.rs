//! Imports one compose file per machine, where the files define the same services with different
//! ids. Unlike with `docker compose -f … -f …`, the files are not merged: each describes a machine
//! with its own services.

use cluster::{Cluster, DOCKER_HOST, Host, Network, PropertyValue};
use machine::SortedMap;
use report::finding_code::FindingCode;
use report::inspect::Severity::{Error, Information};
use report::origin::Location;

use super::assembly::{ImportedNodes, build_cluster};
use super::assumed_servers::{ServerPlace, assume_ensemble};
use super::compose::{self, Service};
use super::compose_import::{
    NAME_HELP, add_servers_elsewhere, has_alias, host_elsewhere, host_of_service, own_address,
    published_ports,
};
use super::env_file::open_project;
use super::images::{ContainerServers, start_container};
use super::imported::ImportedZooKeeper;
use super::importer::{Importer, sanitize_name};
use super::interpolate::interpolate;
use super::name_resolution::{is_loopback, is_wildcard};
use super::{Source, brokers, yaml};

/// The variables that distinguish the nodes of a cluster.
const ID_VARIABLES: [&str; 10] = [
    "BROKER_ID",
    "KAFKA_BROKER_ID",
    "KAFKA_CFG_BROKER_ID",
    "KAFKA_CFG_NODE_ID",
    "KAFKA_NODE_ID",
    "NODE_ID",
    "SERVER_ID",
    "ZOOKEEPER_SERVER_ID",
    "ZOO_MY_ID",
    "ZOO_SERVER_ID",
];

/// Whether, for every pair of files, some service is fully defined in both but has different ids.
pub(super) fn are_separate_machines(importer: &mut Importer<'_>, files: &[&Source]) -> bool {
    if files.len() < 2 {
        return false;
    }
    let ids: Vec<_> = files.iter().map(|file| ids_of_services(importer, file)).collect();
    for (index, later) in ids.iter().enumerate() {
        for earlier in &ids[..index] {
            let has_other_id = later
                .iter()
                .any(|(service, id)| earlier.get(service).is_some_and(|other| other != id));
            if !has_other_id {
                return false;
            }
        }
    }
    true
}

/// The node ids in a file, keyed by service. Skips services without an image, which only override
/// another definition.
fn ids_of_services(importer: &mut Importer<'_>, file: &Source) -> SortedMap<String, String> {
    open_project(importer, &file.name);
    let mut ids = SortedMap::new();
    let documents = yaml::parse(&file.text, 0).unwrap_or_default();
    for (name, service) in documents.iter().flat_map(|root| root.entries_of("services")) {
        if service.get("image").or(service.get("build")).is_none() {
            continue;
        }
        let listed =
            service.items_of("environment").iter().filter_map(|item| item.text()?.split_once('='));
        let mapped = service
            .entries_of("environment")
            .iter()
            .filter_map(|(key, value)| Some((&*key.text, value.text()?)));
        let id = listed.chain(mapped).find(|(name, _)| ID_VARIABLES.contains(name));
        if let Some((_, id)) = id
            && let Ok((id, _)) =
                interpolate(id, &|name| importer.variable(name), &importer.expansion)
        {
            ids.insert(name.text.to_string(), id);
        }
    }
    ids
}

/// Imports each file as a machine.
pub(super) fn import_machines(importer: &mut Importer<'_>, files: &[&Source]) -> Cluster {
    let mut nodes = ImportedNodes::default();
    for (index, file) in files.iter().enumerate() {
        let name = machine_name(&file.name, index, &nodes.hosts);
        open_project(importer, &file.name);
        importer.name_prefix = format!("{name}-");
        if let Some(root) = compose::load_compose_files(importer, &[file]) {
            let services = compose::read_services(importer, &root);
            add_machine(importer, &mut nodes, name, &services);
        }
        importer.name_prefix.clear();
    }
    add_listed_addresses(&mut nodes);

    let location = Location::line(&files[0].name, 1);
    let message =
        format!("{} files with different ids: each is treated as a separate machine", files.len());
    importer.remark(Information, FindingCode::OverlookedInput, &location, "", message);

    if nodes.lacks_zookeeper() && importer.errors.is_empty() {
        let hosts = &mut nodes.hosts;
        nodes.zookeepers = assume_ensemble(importer, &nodes.brokers, &mut |address| {
            let host = host_elsewhere(hosts, address);
            ServerPlace { name: format!("{host}-zookeeper"), host }
        });
    }
    add_servers_elsewhere(importer, &mut nodes);
    if nodes.lacks_zookeeper() && importer.errors.is_empty() {
        let message = "no ZooKeeper server found in these files";
        importer.refuse(
            FindingCode::NoCluster,
            &(0..0),
            message,
            "",
            "pass the files for all machines",
        );
    }

    build_cluster(importer, nodes, None, NAME_HELP)
}

/// Names a machine after its file's directory, falling back to `machine-N`.
fn machine_name(file: &str, index: usize, hosts: &[Host]) -> String {
    let directory = sanitize_name(file.rsplit(['/', '\\']).nth(1).unwrap_or_default());
    if directory.is_empty() || hosts.iter().any(|host| host.name == directory) {
        return format!("machine-{}", index + 1);
    }
    directory
}

/// Adds a machine and its services. Each container is a separate host, which other machines reach
/// through published ports. Services with `network_mode: host` run on the machine itself.
fn add_machine(
    importer: &mut Importer<'_>,
    nodes: &mut ImportedNodes,
    machine: String,
    services: &[Service],
) {
    let mut names: Vec<&str> = Vec::new();
    for service in services {
        names.push(&service.name);
        if let Some(name) = &service.container_name {
            names.push(&name.value);
        }
    }

    let mut addresses = vec![machine.clone()];
    for service in services {
        let ContainerServers { zookeeper, broker } =
            match start_container(importer, service, services) {
                Ok(servers) => servers,
                Err(reason) => {
                    nodes.not_deployed.push(format!("{machine}-{}: {reason}", service.name));
                    continue;
                }
            };
        let host = if service.uses_host_network {
            machine.clone()
        } else {
            check_peer_ports(importer, service, zookeeper.as_ref());
            let host = container_on(importer, &machine, service);
            let ports = published_ports(service, &machine, &host.name);
            nodes.published_ports.extend(ports);
            let name = host.name.clone();
            nodes.hosts.push(host);
            name
        };

        if let Some(mut server) = zookeeper {
            server.zookeeper.name = format!("{machine}-{}", server.zookeeper.name);
            server.zookeeper.host.clone_from(&host);
            server.zookeeper.container = Some(service.container);
            if let Some(address) = own_address(&server) {
                addresses.push(address.to_owned());
            }
            nodes.zookeepers.push(server);
        }
        if let Some(mut broker) = broker {
            broker.broker.name = format!("{machine}-{}", broker.broker.name);
            broker.broker.host = host;
            broker.broker.container = Some(service.container);
            for line in &mut broker.broker.properties {
                line.value = PropertyValue::new(&line.value.replace(DOCKER_HOST, &machine));
            }
            // Volumes with the same name on different machines are not shared.
            for source in broker.mounts.iter_mut().filter_map(|mount| mount.source.as_mut()) {
                source.push_str(&format!(" of {machine}"));
            }
            for (host, _) in brokers::advertised_hosts(&broker) {
                addresses.push(host.to_owned());
            }
            nodes.brokers.push(broker);
        }
    }

    // An address that does not name a container is one of the machine's.
    addresses
        .retain(|name| !names.contains(&name.as_str()) && !is_loopback(name) && !is_wildcard(name));
    let networks = vec![Network { name: MACHINES.to_owned(), aliases: addresses }];
    nodes.hosts.push(Host { name: machine, networks, machine: None });
}

/// The network that connects all machines.
const MACHINES: &str = "host";

/// Creates the host for a service's container. The service's names resolve only on the same
/// machine.
fn container_on(importer: &mut Importer<'_>, machine: &str, service: &Service) -> Host {
    let mut host = host_of_service(importer, service);
    host.name = format!("{machine}-{}", host.name);
    host.machine = Some(machine.to_owned());
    for network in &mut host.networks {
        network.name = format!("{machine}-{}", network.name);
        network.aliases.push(host.name.clone());
    }
    host.networks.push(Network { name: MACHINES.to_owned(), aliases: Vec::new() });
    host
}

/// Adds machine addresses that appear only in other servers' lists. A server in a container lists
/// itself as `0.0.0.0`.
fn add_listed_addresses(nodes: &mut ImportedNodes) {
    let listed: Vec<_> =
        nodes.zookeepers.iter().flat_map(|server| &server.zookeeper.properties).collect();
    for server in &nodes.zookeepers {
        let Some(id) = &server.zookeeper.myid else { continue };
        let key = format!("server.{}", id.value.trim());
        let entries = listed.iter().filter(|line| line.key == key);
        let mut hosts = entries.filter_map(|line| line.value.split(':').next());
        let address = hosts.find(|host| !is_loopback(host) && !is_wildcard(host));
        let Some(address) = address.filter(|name| !has_alias(&nodes.hosts, name)) else { continue };
        let container = nodes.hosts.iter().find(|host| host.name == server.zookeeper.host);
        let machine = container.and_then(|host| host.machine.clone());
        let machine = machine.unwrap_or_else(|| server.zookeeper.host.clone());
        if let Some(host) = nodes.hosts.iter_mut().find(|host| host.name == machine) {
            host.networks[0].aliases.push(address.to_owned());
        }
    }
}

/// The quorum and election ports of an ensemble member.
fn ports_for_peers(server: &ImportedZooKeeper) -> Vec<u16> {
    let release = server.zookeeper.release;
    let Ok((config, _)) = server.zookeeper.config(release, release.mechanisms()) else {
        return Vec::new();
    };
    match config.servers.get(&config.id) {
        Some(entry) => vec![entry.quorum_port, entry.election_port],
        None => Vec::new(),
    }
}

/// N04: the quorum and election ports must be published for ensemble members on other machines.
fn check_peer_ports(
    importer: &mut Importer<'_>,
    service: &Service,
    server: Option<&ImportedZooKeeper>,
) {
    for port in server.map(ports_for_peers).unwrap_or_default() {
        if service.ports.iter().all(|mapping| mapping.container_port != port) {
            let message =
                format!("port {port} is not published, so the other servers cannot connect to it");
            let help = format!("publish it: `\"{port}:{port}\"`");
            importer.report(
                Error,
                FindingCode::PublishedPortUsed,
                &service.span,
                &service.name,
                message,
                help,
            );
        }
    }
}
