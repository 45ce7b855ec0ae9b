//! Imports servers that run without containers. Each `zoo.cfg` or `server.properties` describes one
//! server, and all servers are on the same network. Their addresses and directories determine which
//! servers share a machine.

mod host_list;
mod properties_file;
mod server_properties;
mod zoo_cfg;

use cluster::Cluster;
use cluster::diagnostic::Diagnostic;
use report::finding_code::FindingCode;

use super::assembly::{ImportedNodes, build_cluster};
use super::assumed_servers::{
    OtherBrokers, ServerPlace, assume_brokers, assume_controllers, assume_ensemble, assume_members,
};
use super::importer::{Importer, sanitize_name};
use super::name_resolution::{first_label, is_loopback};
use super::{Source, brokers, file_error};
use host_list::HostList;
use properties_file::{PropertiesFile, shared_depth};
use server_properties::ServerProperties;
use zoo_cfg::ZooCfg;

const NAME_HELP: &str = "pass the files for all servers in the ensemble";

pub(super) fn import_server_files(
    importer: &mut Importer<'_>,
    zookeepers: &[&Source],
    brokers: &[&Source],
    others: &OtherBrokers,
) -> Cluster {
    let first_name = zookeepers.iter().chain(brokers).next().map_or("", |source| &source.name);
    let mut hosts = HostList::default();
    let depth = shared_depth(&[zookeepers, brokers].concat());
    let brokers: Vec<ServerProperties<'_>> =
        brokers.iter().map(|source| ServerProperties::read(importer, source, depth)).collect();
    let servers = place_zookeepers(importer, &mut hosts, zookeepers, &brokers, depth);
    let places = place_brokers(&mut hosts, &servers, &brokers);

    let mut nodes = ImportedNodes::default();
    for (config, place) in &servers {
        let host = hosts.name(*place);
        let is_first = nodes.zookeepers.iter().all(|other| other.zookeeper.host != host);
        let name = if !is_first {
            config.server_name(nodes.zookeepers.len())
        } else if places.contains(place) && !host.starts_with("zookeeper") {
            format!("{host}-zookeeper")
        } else {
            host.to_owned()
        };
        let zookeeper = config.import(importer, &unused_name(&nodes, &[name]), host);
        nodes.zookeepers.push(zookeeper);
    }

    assume_members(importer, &mut nodes.zookeepers, &|_| true, &mut |address| {
        let place = hosts.find_or_add(address);
        let host = hosts.name(place).to_owned();
        let name = if places.contains(&place) && !host.starts_with("zookeeper") {
            format!("{host}-zookeeper")
        } else {
            host.clone()
        };
        ServerPlace { host, name }
    });

    for (index, (file, place)) in brokers.iter().zip(&places).enumerate() {
        let host = hosts.name(*place);
        let mut names = file.name_candidates(index, &brokers);
        if places.iter().filter(|other| *other == place).count() > 1 {
            names.retain(|name| name != host);
        } else if host == names[0]
            && nodes.zookeepers.iter().any(|server| server.zookeeper.host == host)
        {
            names.insert(0, format!("{host}-kafka"));
        }
        let broker = file.import(importer, &unused_name(&nodes, &names), host);
        nodes.brokers.push(broker);
    }

    add_controller_addresses(&mut hosts, &nodes, &places);
    let of_controllers =
        nodes.brokers.iter().zip(&places).filter(|(node, _)| node.broker.is_controller());
    let controller_hosts =
        HostList { hosts: of_controllers.map(|(_, at)| hosts.hosts[*at].clone()).collect() };
    let is_elsewhere = |address: &str| controller_hosts.find_by_alias(address).is_none();

    assume_brokers(importer, &mut nodes.brokers, others, &mut |name| {
        let place = hosts.add(name);
        ServerPlace::named_after(hosts.name(place))
    });
    assume_controllers(importer, &mut nodes.brokers, &is_elsewhere, &mut |address| {
        let place = hosts.find_or_add(address);
        ServerPlace::named_after(hosts.name(place))
    });

    if nodes.lacks_zookeeper() {
        nodes.zookeepers = assume_ensemble(importer, &nodes.brokers, &mut |address| {
            let place = hosts.find_or_add(address);
            ServerPlace {
                host: hosts.name(place).to_owned(),
                name: sanitize_name(first_label(address)),
            }
        });
    }
    if nodes.lacks_zookeeper() {
        let error = file_error(
            FindingCode::NoCluster,
            first_name,
            "no ZooKeeper server found in these files",
        );
        let help = "pass each server's `zoo.cfg` or `zookeeper.properties` too".to_owned();
        importer.errors.push(Diagnostic { help: Some(help), ..error });
    }

    if hosts.hosts.len() == 1 {
        // With a single machine, the clients are assumed to run on it too.
        nodes.published_ports = brokers::ports_on_docker_host(&nodes.brokers);
    }
    nodes.hosts = hosts.hosts;
    build_cluster(importer, nodes, None, NAME_HELP)
}

/// Adds controller addresses that appear only in the voter or bootstrap server list. Bootstrap
/// servers have no ids, so they are matched by name, falling back to list order.
fn add_controller_addresses(hosts: &mut HostList, nodes: &ImportedNodes, places: &[usize]) {
    for (node, place) in
        nodes.brokers.iter().zip(places).filter(|(node, _)| node.broker.is_controller())
    {
        let listed = node.listed_controllers();
        let servers: Vec<&str> =
            listed.iter().filter(|entry| entry.id.is_none()).map(|entry| entry.host).collect();
        let by_name =
            servers.iter().find(|host| hosts.find_by_alias(first_label(host)) == Some(*place));
        let unclaimed =
            servers.iter().find(|host| hosts.find_by_alias(first_label(host)).is_none());
        if let Some(address) = node.own_voter_host().or(by_name.or(unclaimed).copied())
            && !is_loopback(address)
            && hosts.find_by_alias(address).is_none()
        {
            hosts.add_alias(*place, address);
        }
    }
}

/// Reads the ZooKeeper configuration files and assigns each server to a machine.
fn place_zookeepers<'s>(
    importer: &mut Importer<'_>,
    hosts: &mut HostList,
    sources: &[&'s Source],
    brokers: &[ServerProperties<'_>],
    shared_depth: usize,
) -> Vec<(ZooCfg<'s>, usize)> {
    let files = sources.len() + brokers.len();
    let mut servers: Vec<(ZooCfg<'_>, usize)> = Vec::new();
    for (index, source) in sources.iter().enumerate() {
        let file = PropertiesFile::read(importer, source, shared_depth);
        let config = ZooCfg::read(importer, file, sources.len() == 1);
        let name = config.name_without_files().or_else(|| name_in_connect_strings(brokers));
        if let Some(address) = name
            && sources.len() == 1
            && !config.has_own_name()
        {
            let host = hosts.find_or_add(address);
            servers.push((config, host));
            break;
        }

        let shared = servers.iter().find(|(other, _)| match config.address() {
            // Servers with the same id read the same line, which is wrong for one of them.
            Some(address) => {
                other.address().is_some_and(|its| its.eq_ignore_ascii_case(address))
                    && other.id() != config.id()
            }
            // Loopback addresses work only if the whole ensemble is on one machine.
            None => {
                let is_same_directory = other.file.directory() == config.file.directory();
                is_same_directory
                    && other.is_single_host_ensemble()
                    && config.is_single_host_ensemble()
            }
        });
        let host = match shared {
            Some((_, host)) => *host,
            None => {
                let name = config.host_name(files, index, |name| hosts.contains(name));
                hosts.add(&name)
            }
        };
        if let Some(address) = config.address() {
            hosts.add_alias(host, address);
        }
        servers.push((config, host));
    }
    servers
}

/// The host name that all brokers use for their only ZooKeeper server. A standalone server's
/// `zoo.cfg` does not contain its host name.
fn name_in_connect_strings<'b>(brokers: &'b [ServerProperties<'_>]) -> Option<&'b str> {
    let mut names = brokers.iter().flat_map(|broker| broker.zookeeper_hosts());
    let first = names.next().filter(|name| !is_loopback(name))?;
    if names.all(|name| name == first) { Some(first) } else { None }
}

/// Assigns each broker to a machine.
fn place_brokers(
    hosts: &mut HostList,
    servers: &[(ZooCfg<'_>, usize)],
    files: &[ServerProperties<'_>],
) -> Vec<usize> {
    let mut places: Vec<usize> = Vec::new();
    for (index, file) in files.iter().enumerate() {
        let place = find_shared_host(hosts, servers, files, &places).unwrap_or_else(|| {
            let names = file.name_candidates(index, files);
            hosts.add(&names[0])
        });
        for address in file.addresses() {
            hosts.add_alias(place, address);
        }
        places.push(place);
    }
    places
}

/// The machine for the next broker to be placed, if that broker is known to share a machine with
/// another server.
fn find_shared_host(
    hosts: &HostList,
    servers: &[(ZooCfg<'_>, usize)],
    files: &[ServerProperties<'_>],
    places: &[usize],
) -> Option<usize> {
    let file = &files[places.len()];
    let directory = file.file.directory();
    let neighbours: Vec<usize> = servers
        .iter()
        .filter(|(config, _)| config.file.directory() == directory)
        .map(|(_, host)| *host)
        .collect();
    // Two brokers that bind the same port must be on different machines.
    let is_free = |place: &usize| {
        files
            .iter()
            .zip(places)
            .all(|(other, taken)| taken != place || !other.shares_port_with(file))
    };

    let addresses = file.addresses();
    let named = addresses.iter().find_map(|address| hosts.find_by_alias(address)).filter(is_free);
    if named.is_some() {
        return named;
    }

    if file.uses_local_controllers() {
        let others = files.iter().zip(places).filter(|(other, _)| other.uses_local_controllers());
        return others.map(|(_, place)| *place).find(is_free);
    }

    if file.uses_local_zookeeper() {
        if let Some(neighbour) = neighbours.first() {
            return Some(*neighbour);
        }
        let mut local = files.iter().zip(places).filter(|(other, _)| other.uses_local_zookeeper());
        if let Some((_, place)) =
            local.clone().find(|(other, _)| other.file.directory() == directory)
        {
            return Some(*place);
        }
        // Nodes on one machine often have a directory each, but no address of their own.
        if !addresses.is_empty() {
            return None;
        }
        let ensemble = servers.first().map(|(_, host)| *host);
        let ensemble = ensemble.filter(|first| servers.iter().all(|(_, host)| host == first));
        return ensemble.or_else(|| Some(*local.next()?.1)).filter(is_free);
    }

    // One directory per machine: `broker01/zoo.cfg` and `broker01/server.properties`.
    let [neighbour] = neighbours.as_slice() else { return None };
    let is_alone = files.iter().filter(|other| other.file.directory() == directory).count() == 1;
    let name = &file.name_candidates(places.len(), files)[0];
    let is_same = is_alone && addresses.is_empty() && hosts.find_by_alias(name) == Some(*neighbour);
    if is_same { Some(*neighbour) } else { None }
}

fn is_name_taken(nodes: &ImportedNodes, name: &str) -> bool {
    nodes.zookeepers.iter().any(|server| server.zookeeper.name == name)
        || nodes.brokers.iter().any(|node| node.name() == name)
}

/// The first of these names that is not in use, or else the first one with a number appended.
fn unused_name(nodes: &ImportedNodes, names: &[String]) -> String {
    let first = names.first().map_or("kafka", |name| name);
    let numbered = (2..).map(|number| format!("{first}-{number}"));
    names
        .iter()
        .cloned()
        .chain(numbered)
        .find(|name| !is_name_taken(nodes, name))
        .expect("the candidates are unbounded")
}
