//! Validates the ZooKeeper servers against each other: which can reach each other, and which
//! ensembles they form.
//!
//! Each configuration is parsed the way ZooKeeper parses it. A server with an invalid configuration
//! does not start.

use cluster::keys::ZOOKEEPER_KEYS;
use cluster::{Property, StartupFailure, ZooKeeper, misspelt_key};
use machine::{SortedMap, SortedSet};
use report::finding_code::FindingCode;
use report::inspect::Severity::{Error, Warning};
use report::origin::Origin;
use zookeeper::config::{
    ConfigError, ConfigErrorKind, ConfigWarning, ConfigWarningKind, QuorumPeerConfig, QuorumServer,
};
use zookeeper::id::ServerId;
use zookeeper::quorum::majority_of;

use super::connect_string::{ImportedConnectString, ZooKeeperEndpoint};
use super::imported::ImportedZooKeeper;
use super::importer::Importer;
use super::name_resolution::{NameResolver, is_loopback};

const DEFAULT_CLIENT_PORT: u16 = 2181;

/// A server that has a valid configuration and therefore starts.
struct StartingServer<'s> {
    server: &'s ImportedZooKeeper,
    config: QuorumPeerConfig,
}

impl StartingServer<'_> {
    fn name(&self) -> &str {
        &self.server.zookeeper.name
    }

    fn host(&self) -> &str {
        &self.server.zookeeper.host
    }

    /// The ids in the server list, such as `1, 2, 3`.
    fn describe_ids(&self) -> String {
        let ids: Vec<String> = self.config.servers.keys().map(ToString::to_string).collect();
        ids.join(", ")
    }
}

/// Returns the client addresses of the servers.
pub(super) fn check_ensembles(
    importer: &mut Importer<'_>,
    servers: &mut [ImportedZooKeeper],
    names: &NameResolver<'_>,
) -> Vec<ZooKeeperEndpoint> {
    let is_only = servers.len() == 1;
    let configs: Vec<_> =
        servers.iter_mut().map(|server| read_config(importer, server, is_only)).collect();
    let all: Vec<StartingServer<'_>> = servers
        .iter()
        .zip(configs)
        .filter_map(|(server, config)| Some(StartingServer { server, config: config? }))
        .collect();

    for member in &all {
        let is_alone =
            servers.iter().filter(|other| other.zookeeper.host == member.host()).count() < 2;
        check_server_list(importer, member, names, is_alone);
        if !member.config.force_sync {
            let message = "with forceSync=no, a power failure can lose acknowledged writes";
            let help = "remove it, and give the transaction log its own disk if fsync is slow";
            let location = member.server.location_of("forceSync");
            importer.report(
                Warning,
                FindingCode::NoForceSync,
                location,
                member.name(),
                message,
                help,
            );
        }
    }

    let ensembles = group_into_ensembles(&all, names);
    check_duplicate_ids(importer, &all, &ensembles);
    check_equal_lists(importer, &all, &ensembles);

    let endpoints = all.iter().zip(ensembles).filter_map(|(member, ensemble)| {
        let address = member.config.client_port_address.as_deref()?;
        Some(ZooKeeperEndpoint {
            server: member.name().to_owned(),
            host: member.host().to_owned(),
            port: address.rsplit(':').next()?.parse().ok()?,
            secure_port: member.server.zookeeper.secure_client_port(),
            ensemble,
            has_quorum: has_quorum(&all, member, names),
        })
    });
    endpoints.collect()
}

fn read_config(
    importer: &mut Importer<'_>,
    server: &mut ImportedZooKeeper,
    is_only: bool,
) -> Option<QuorumPeerConfig> {
    if server.zookeeper.startup_failure.is_some() {
        return None;
    }
    add_port_without_tls(&mut server.zookeeper);
    let release = server.zookeeper.release;
    match server.zookeeper.config(release, release.mechanisms()) {
        Ok((config, warnings)) => {
            for warning in &warnings {
                report_config_warning(importer, server, warning, is_only);
            }
            Some(config)
        }
        Err(error) => {
            report_config_error(importer, server, &error);
            server.zookeeper.startup_failure = Some(StartupFailure::ZooKeeperConfig(error));
            None
        }
    }
}

/// A server with only a `secureClientPort` accepts plaintext clients on that port, because TLS is
/// not simulated.
fn add_port_without_tls(server: &mut ZooKeeper) {
    let Some(port) = server.secure_client_port() else { return };
    let has_client_port = server.properties.iter().any(|line| {
        line.key == "clientPort" || (line.key.starts_with("server.") && line.value.contains(';'))
    });
    if !has_client_port {
        let origin = Origin::Derived("secureClientPort; TLS is not simulated".to_owned());
        server.properties.push(Property::new("clientPort", &port.to_string(), origin));
    }
}

fn report_config_error(
    importer: &mut Importer<'_>,
    server: &ImportedZooKeeper,
    error: &ConfigError,
) {
    let key = error.key.as_deref();
    let mentions = |words: &[&str]| words.iter().any(|word| error.message.contains(word));
    let (rule, help) = match key {
        Some(key) if key.starts_with("server.") => (
            FindingCode::InvalidServerList,
            "use one entry per server: cp-zookeeper separates entries with `;` and the official \
             image with spaces; a client port after `;` requires 3.5 or later",
        ),
        None if mentions(&["myid", "serverid", "My id"]) => (
            FindingCode::WrongServerId,
            "give each server a unique id that matches the N in its `server.N` line",
        ),
        _ if mentions(&["clientPort"]) => (FindingCode::NoClientPort, "set the client port"),
        _ if mentions(&["initLimit", "syncLimit"]) => (
            FindingCode::MissingQuorumLimits,
            "an ensemble requires initLimit and syncLimit; ZooKeeper's sample file uses 10 and 5",
        ),
        _ => (FindingCode::MissingQuorumLimits, "fix the setting so that the server can start"),
    };

    let problem = match error.kind {
        ConfigErrorKind::Refused => "startup fails",
        ConfigErrorKind::NotModelled => "cannot be simulated",
    };
    let setting = key.map(|key| format!(" (in `{key}`)")).unwrap_or_default();
    let message = format!("{problem}: {error}{setting}");
    let location = server.location_of(key.unwrap_or_default());
    importer.report(Error, rule, location, &server.zookeeper.name, message, help);
}

fn report_config_warning(
    importer: &mut Importer<'_>,
    server: &ImportedZooKeeper,
    warning: &ConfigWarning,
    is_only: bool,
) {
    let is_entry = warning.key.starts_with("server.");
    let (rule, severity, help) = match warning.kind {
        ConfigWarningKind::Logged if warning.key == "clientPort" => (
            FindingCode::NoClientPort,
            Error,
            "append `;2181` to the server's own `server.N` entry, or set clientPort",
        ),
        ConfigWarningKind::Logged if !is_entry => {
            (FindingCode::IgnoredZooKeeperKey, Warning, "use a value that ZooKeeper accepts")
        }
        // A single server is presumably meant to run standalone.
        ConfigWarningKind::Logged if warning.message.contains("only one server") && is_only => {
            return;
        }
        ConfigWarningKind::Logged if warning.message.contains("only one server") => (
            FindingCode::OneServerEntry,
            Warning,
            "the server runs standalone: list all servers, or none",
        ),
        ConfigWarningKind::Logged => {
            let help = "three servers tolerate one failure and five tolerate two; an even number \
                 adds no fault tolerance";
            (FindingCode::EvenEnsemble, Warning, help)
        }
        // Already shown in the settings table.
        ConfigWarningKind::NotModelled => return,
        // Other unknown keys become system properties, which plug-ins may read.
        ConfigWarningKind::Unknown => {
            let names = ZOOKEEPER_KEYS.iter().map(|key| key.name);
            let Some(meant) = misspelt_key(&warning.key, names) else { return };
            let message = format!("unknown ZooKeeper setting `{}` is ignored", warning.key);
            let location = server.location_of(&warning.key);
            let help = format!("did you mean `{meant}`?");
            let name = &server.zookeeper.name;
            return importer.report(
                Warning,
                FindingCode::IgnoredZooKeeperKey,
                location,
                name,
                message,
                help,
            );
        }
        ConfigWarningKind::Repeated => (FindingCode::DuplicateKey, Warning, "remove the duplicate"),
    };

    // Do not report the default server list of an image.
    let is_logged =
        warning.kind == ConfigWarningKind::Logged && rule != FindingCode::OneServerEntry;
    if is_logged || server.written_location(&warning.key).is_some() {
        let location = server.location_of(&warning.key);
        importer.report(severity, rule, location, &server.zookeeper.name, &*warning.message, help);
    }
}

/// N03, Z04, Z05: reports server list entries that resolve to no server or to the wrong server.
fn check_server_list(
    importer: &mut Importer<'_>,
    member: &StartingServer<'_>,
    names: &NameResolver<'_>,
    is_alone: bool,
) {
    let host = names.hosts.iter().find(|host| host.name == member.host());
    let is_container = host.is_none_or(|host| {
        host.machine.is_some() || host.networks.iter().all(|network| network.name != "host")
    });
    for (id, server) in &member.config.servers {
        let location = member.server.location_of(&format!("server.{id}"));
        let resolved = names.resolve_from(member.host(), &server.host);
        let found = server_host(member, server, names);
        if is_loopback(&server.host) {
            if is_container && is_alone && member.config.servers.len() > 1 {
                let message = "localhost in the server list refers to a server's own container, \
                     so no other server is reachable";
                let help = "use the service names, or `network_mode: host`";
                importer.report(
                    Error,
                    FindingCode::UnusableServerAddress,
                    location,
                    member.name(),
                    message,
                    help,
                );
            }
        } else if resolved.is_none() {
            let message = match names.resolve_anywhere(&server.host) {
                Some(_) => {
                    format!("no shared network with `{}`, which is in the server list", server.host)
                }
                None => format!("unknown host `{}` in the server list", server.host),
            };
            importer.report(
                Error,
                FindingCode::UnknownHost,
                location,
                member.name(),
                message,
                names.help,
            );
        } else if *id == member.config.id
            && is_container
            && resolved == Some(names.docker_host_of(member.host()))
        {
            let message = format!(
                "`server.{id}` is {}, which is the machine's address rather than the \
                 container's, so the server cannot bind its quorum and election ports",
                server.host
            );
            let help = "use 0.0.0.0 in the server's own entry, or `network_mode: host`";
            importer.report(
                Error,
                FindingCode::UnusableServerAddress,
                location,
                member.name(),
                message,
                help,
            );
        } else if *id == member.config.id && found != Some(member.host()) {
            let message = format!("myid is {id}, but `server.{id}` is {}", server.host);
            let help = "the id must match the N in the server's own `server.N` entry";
            importer.report(
                Error,
                FindingCode::WrongServerId,
                location,
                member.name(),
                message,
                help,
            );
        }
    }
}

/// The host that `from` reaches when it connects to the quorum address of `server`.
fn server_host<'h>(
    from: &StartingServer<'_>,
    server: &QuorumServer,
    names: &NameResolver<'h>,
) -> Option<&'h str> {
    let place = names.destination_from(from.host(), &server.host, server.quorum_port);
    place.map(|place| place.host)
}

/// Z05: reports duplicate server ids within an ensemble.
fn check_duplicate_ids(
    importer: &mut Importer<'_>,
    all: &[StartingServer<'_>],
    ensembles: &[usize],
) {
    let mut first: SortedMap<(usize, ServerId), &str> = SortedMap::new();
    for (member, ensemble) in
        all.iter().zip(ensembles).filter(|(member, _)| !member.config.is_standalone())
    {
        let holder = *first.entry((*ensemble, member.config.id)).or_insert(member.name());
        if holder != member.name() {
            let message = format!("server id {} is already used by {holder}", member.config.id);
            let help = "give each server a unique id (ZOO_MY_ID, ZOOKEEPER_SERVER_ID or myid)";
            importer.report(
                Error,
                FindingCode::WrongServerId,
                &member.server.location,
                member.name(),
                message,
                help,
            );
        }
    }
}

/// Z14: reports members of one ensemble that have different server lists.
fn check_equal_lists(importer: &mut Importer<'_>, all: &[StartingServer<'_>], ensembles: &[usize]) {
    let mut first: SortedMap<usize, &StartingServer<'_>> = SortedMap::new();
    let mut reported = SortedSet::new();
    let members = all.iter().zip(ensembles).filter(|(member, _)| !member.config.is_standalone());
    for (member, ensemble) in members {
        let other = *first.entry(*ensemble).or_insert(member);
        let has_same_ids = member.config.servers.keys().eq(other.config.servers.keys());
        if has_same_ids || !reported.insert(*ensemble) {
            continue;
        }

        let message = format!(
            "the server list has ids {}, but the list on {} has {}, so the servers disagree on the \
             quorum",
            member.describe_ids(),
            other.name(),
            other.describe_ids()
        );
        let help = "give all servers the same list, then restart them one at a time, leader last";
        importer.report(
            Warning,
            FindingCode::DifferentServerLists,
            &member.server.location,
            member.name(),
            message,
            help,
        );
    }
}

/// The ensemble number of each server. Servers that list each other form an ensemble.
fn group_into_ensembles(all: &[StartingServer<'_>], names: &NameResolver<'_>) -> Vec<usize> {
    let mut ensembles: Vec<usize> = (0..all.len()).collect();
    for (index, member) in all.iter().enumerate() {
        for server in member.config.servers.values() {
            let Some(host) = server_host(member, server, names) else { continue };
            for (other, peer) in all.iter().enumerate() {
                if peer.host() == host && !peer.config.is_standalone() {
                    // Merge the two ensembles under the lower number.
                    let lower = ensembles[index].min(ensembles[other]);
                    let higher = ensembles[index].max(ensembles[other]);
                    for number in ensembles.iter_mut().filter(|number| **number == higher) {
                        *number = lower;
                    }
                }
            }
        }
    }
    ensembles
}

/// Whether `member` is standalone or can reach a majority of the servers in its list.
fn has_quorum(
    all: &[StartingServer<'_>],
    member: &StartingServer<'_>,
    names: &NameResolver<'_>,
) -> bool {
    let servers = &member.config.servers;
    let found = servers.iter().filter(|(id, server)| {
        let host = server_host(member, server, names);
        all.iter().any(|peer| peer.config.id == **id && Some(peer.host()) == host)
    });
    member.config.is_standalone() || found.count() >= majority_of(servers.len())
}

/// Builds a connect string that lists every server, for files that contain none. If the servers
/// form several working multi-server ensembles, lists only the first.
pub(super) fn connect_string_of_all(
    servers: &[ImportedZooKeeper],
    endpoints: &[ZooKeeperEndpoint],
) -> ImportedConnectString {
    let are_ensembles = endpoints.iter().all(|endpoint| {
        let members = endpoints.iter().filter(|other| other.ensemble == endpoint.ensemble);
        endpoint.has_quorum && members.count() > 1
    });
    let mut addresses = Vec::new();
    for ImportedZooKeeper { zookeeper, .. } in servers {
        let port = match endpoints.iter().find(|endpoint| endpoint.server == zookeeper.name) {
            Some(endpoint) if are_ensembles && endpoint.ensemble != endpoints[0].ensemble => {
                continue;
            }
            Some(endpoint) => endpoint.port,
            None => DEFAULT_CLIENT_PORT,
        };
        addresses.push(format!("{}:{port}", zookeeper.host));
    }
    ImportedConnectString {
        text: addresses.join(","),
        location: servers.first().map(|server| server.location.clone()).unwrap_or_default(),
        brokers: Vec::new(),
        loopback_host: None,
    }
}
