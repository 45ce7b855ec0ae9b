//! Checks all ZooKeeper servers together: which of them reach each other and form an ensemble.
//!
//! Each configuration is parsed like the server itself does. A server with an invalid configuration
//! does not start.

use cluster::keys::ZOOKEEPER_KEYS;
use cluster::{Property, ZooKeeper, misspelt_key};
use machine::{SortedMap, SortedSet};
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

/// A server that starts.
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
    let starting = servers.iter().zip(configs);
    let all: Vec<StartingServer<'_>> = starting
        .filter_map(|(server, config)| Some(StartingServer { server, config: config? }))
        .collect();
    for one in &all {
        let is_alone =
            servers.iter().filter(|other| other.zookeeper.host == one.host()).count() < 2;
        check_server_list(importer, one, names, is_alone);
    }
    let ensembles = group_into_ensembles(&all, names);
    check_duplicate_ids(importer, &all, &ensembles);
    check_equal_lists(importer, &all, &ensembles);
    let endpoint = |(one, ensemble): (&StartingServer<'_>, usize)| {
        let address = one.config.client_port_address.as_deref()?;
        Some(ZooKeeperEndpoint {
            server: one.name().to_owned(),
            host: one.host().to_owned(),
            port: address.rsplit(':').next()?.parse().ok()?,
            secure_port: one.server.zookeeper.secure_client_port(),
            ensemble,
            has_quorum: has_quorum(&all, one, names),
        })
    };
    all.iter().zip(ensembles).filter_map(endpoint).collect()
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
            server.zookeeper.startup_failure = Some(match error.kind {
                ConfigErrorKind::Refused => format!("exits at start: {error}"),
                ConfigErrorKind::NotModelled => format!("not simulated: {error}"),
            });
            None
        }
    }
}

/// A server with only a `secureClientPort` accepts clients there. TLS is not simulated.
fn add_port_without_tls(server: &mut ZooKeeper) {
    let Some(port) = server.secure_client_port() else { return };
    let has_port = |line: &Property| {
        line.key == "clientPort" || (line.key.starts_with("server.") && line.value.contains(';'))
    };
    if !server.properties.iter().any(has_port) {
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
            "Z07",
            "one entry per server: cp-zookeeper separates them with `;`, the official image with \
             blanks; only 3.5 and later accept a client port after `;`",
        ),
        None if mentions(&["myid", "serverid", "My id"]) => {
            ("Z05", "give each server its own id, the N of its own `server.N` line")
        }
        _ if mentions(&["clientPort"]) => ("Z06", "set the client port"),
        _ if mentions(&["initLimit", "syncLimit"]) => {
            ("Z11", "an ensemble needs initLimit and syncLimit; ZooKeeper's sample has 10 and 5")
        }
        _ => ("Z11", "correct it: the server refuses to start"),
    };
    let problem = match error.kind {
        ConfigErrorKind::Refused => "the server exits at start",
        ConfigErrorKind::NotModelled => "the server cannot be simulated",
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
        ConfigWarningKind::Logged if warning.key == "clientPort" => {
            ("Z06", Error, "end its own `server.N` entry with `;2181`, or set clientPort")
        }
        ConfigWarningKind::Logged if !is_entry => {
            ("Z08", Warning, "write a value that ZooKeeper accepts")
        }
        // The only server is meant to be standalone.
        ConfigWarningKind::Logged if warning.message.contains("only one server") && is_only => {
            return;
        }
        ConfigWarningKind::Logged if warning.message.contains("only one server") => {
            ("Z03", Warning, "it runs standalone: list all servers, or none")
        }
        ConfigWarningKind::Logged => {
            let help = "three servers tolerate the loss of one, five of two; an even number adds \
                        nothing";
            ("Z09", Warning, help)
        }
        // The table of settings has it.
        ConfigWarningKind::NotModelled => return,
        // Other unknown keys become system properties, which plug-ins may read.
        ConfigWarningKind::Unknown => {
            let names = ZOOKEEPER_KEYS.iter().map(|key| key.name);
            let Some(meant) = misspelt_key(&warning.key, names) else { return };
            let message = format!("ZooKeeper does not know `{}`: it has no effect", warning.key);
            let location = server.location_of(&warning.key);
            let help = format!("did you mean `{meant}`?");
            let name = &server.zookeeper.name;
            return importer.report(Warning, "Z08", location, name, message, help);
        }
        ConfigWarningKind::Repeated => ("Y04", Warning, "keep one of them"),
    };
    // Do not report the default server list of an image.
    let is_logged = warning.kind == ConfigWarningKind::Logged && rule != "Z03";
    if is_logged || server.written_location(&warning.key).is_some() {
        let location = server.location_of(&warning.key);
        importer.report(severity, rule, location, &server.zookeeper.name, &*warning.message, help);
    }
}

/// N03, Z04, Z05: entries of the server list that lead to no server, or to the wrong one.
fn check_server_list(
    importer: &mut Importer<'_>,
    one: &StartingServer<'_>,
    names: &NameResolver<'_>,
    is_alone: bool,
) {
    let host = names.hosts.iter().find(|host| host.name == one.host());
    let is_container = host.is_none_or(|host| {
        host.machine.is_some() || host.networks.iter().all(|network| network.name != "host")
    });
    for (id, server) in &one.config.servers {
        let location = one.server.location_of(&format!("server.{id}"));
        let resolved = names.resolve_from(one.host(), &server.host);
        let found = server_host(one, server, names);
        if is_loopback(&server.host) {
            if is_container && is_alone && one.config.servers.len() > 1 {
                let message = "localhost in the server list is the container itself: it finds no \
                               other server";
                let help = "use the names of the services, or `network_mode: host`";
                importer.report(Error, "Z04", location, one.name(), message, help);
            }
        } else if resolved.is_none() {
            let message = match names.resolve_anywhere(&server.host) {
                Some(_) => {
                    format!("it shares no network with `{}` of its server list", server.host)
                }
                None => format!("no host is called `{}`, as in its server list", server.host),
            };
            importer.report(Error, "N03", location, one.name(), message, names.help);
        } else if *id == one.config.id
            && is_container
            && resolved == Some(names.docker_host_of(one.host()))
        {
            let message = format!(
                "`server.{id}` is {}, the address of its machine and not of its container: it \
                 cannot open its ports for the other servers there",
                server.host
            );
            let help = "write 0.0.0.0 in the server's own entry, or use `network_mode: host`";
            importer.report(Error, "Z04", location, one.name(), message, help);
        } else if *id == one.config.id && found != Some(one.host()) {
            let message = format!("its id is {id}, but `server.{id}` is {}", server.host);
            let help = "the id must be the N of the server's own `server.N` entry";
            importer.report(Error, "Z05", location, one.name(), message, help);
        }
    }
}

/// The host that one server finds at the address of another.
fn server_host<'h>(
    from: &StartingServer<'_>,
    server: &QuorumServer,
    names: &NameResolver<'h>,
) -> Option<&'h str> {
    let place = names.destination_from(from.host(), &server.host, server.quorum_port);
    place.map(|place| place.host)
}

/// Z05
fn check_duplicate_ids(
    importer: &mut Importer<'_>,
    all: &[StartingServer<'_>],
    ensembles: &[usize],
) {
    let mut first: SortedMap<(usize, ServerId), &str> = SortedMap::new();
    for (one, ensemble) in all.iter().zip(ensembles).filter(|(one, _)| !one.config.is_standalone())
    {
        let holder = *first.entry((*ensemble, one.config.id)).or_insert(one.name());
        if holder != one.name() {
            let message = format!("it has the same id as {holder}: {}", one.config.id);
            let help = "give each server its own id (ZOO_MY_ID, ZOOKEEPER_SERVER_ID, myid)";
            importer.report(Error, "Z05", &one.server.location, one.name(), message, help);
        }
    }
}

/// Z14: members of one ensemble with different server lists.
fn check_equal_lists(importer: &mut Importer<'_>, all: &[StartingServer<'_>], ensembles: &[usize]) {
    let ids = |one: &StartingServer<'_>| {
        let ids: Vec<String> = one.config.servers.keys().map(ToString::to_string).collect();
        ids.join(", ")
    };
    let mut first: SortedMap<usize, &StartingServer<'_>> = SortedMap::new();
    let mut reported = SortedSet::new();
    let members = all.iter().zip(ensembles).filter(|(one, _)| !one.config.is_standalone());
    for (one, ensemble) in members {
        let other = *first.entry(*ensemble).or_insert(one);
        if ids(one) == ids(other) || !reported.insert(*ensemble) {
            continue;
        }
        let message = format!(
            "its server list has the ids {}, and that of {} has {}: the servers do not agree on \
             what a quorum is",
            ids(one),
            other.name(),
            ids(other)
        );
        let help =
            "give all servers the same list, and restart them one at a time, the leader last";
        importer.report(Warning, "Z14", &one.server.location, one.name(), message, help);
    }
}

/// The ensemble number of each server. Servers that list each other form an ensemble.
fn group_into_ensembles(all: &[StartingServer<'_>], names: &NameResolver<'_>) -> Vec<usize> {
    let mut ensembles: Vec<usize> = (0..all.len()).collect();
    for (index, one) in all.iter().enumerate() {
        for server in one.config.servers.values() {
            let Some(host) = server_host(one, server, names) else { continue };
            for (other, peer) in all.iter().enumerate() {
                if peer.host() == host && !peer.config.is_standalone() {
                    let a = ensembles[index];
                    let b = ensembles[other];
                    let merged = ensembles.iter_mut().filter(|number| **number == a.max(b));
                    merged.for_each(|number| *number = a.min(b));
                }
            }
        }
    }
    ensembles
}

/// Whether the servers with these ids are a majority of the server list.
fn has_quorum(
    all: &[StartingServer<'_>],
    one: &StartingServer<'_>,
    names: &NameResolver<'_>,
) -> bool {
    let servers = &one.config.servers;
    let found = servers.iter().filter(|(id, server)| {
        let host = server_host(one, server, names);
        all.iter().any(|peer| peer.config.id == **id && Some(peer.host()) == host)
    });
    one.config.is_standalone() || found.count() >= majority_of(servers.len())
}

/// A connect string with all servers, used if the files contain none. Of several real ensembles it
/// has the first.
pub(super) fn connect_string_of_all(
    servers: &[ImportedZooKeeper],
    endpoints: &[ZooKeeperEndpoint],
) -> ImportedConnectString {
    let address = |server: &ImportedZooKeeper| {
        let endpoint = endpoints.iter().find(|one| one.server == server.zookeeper.name);
        format!("{}:{}", server.zookeeper.host, endpoint.map_or(2181, |endpoint| endpoint.port))
    };
    let members = |ensemble| endpoints.iter().filter(move |one| one.ensemble == ensemble);
    let are_ensembles =
        endpoints.iter().all(|one| one.has_quorum && members(one.ensemble).count() > 1);
    let is_used = |server: &&ImportedZooKeeper| {
        let own = endpoints.iter().find(|one| one.server == server.zookeeper.name);
        !are_ensembles || own.is_none_or(|own| own.ensemble == endpoints[0].ensemble)
    };
    ImportedConnectString {
        text: servers.iter().filter(is_used).map(address).collect::<Vec<_>>().join(","),
        location: servers.first().map(|server| server.location.clone()).unwrap_or_default(),
        brokers: Vec::new(),
        loopback_host: None,
    }
}
