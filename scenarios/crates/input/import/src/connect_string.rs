//! Resolves ZooKeeper connect strings to the servers that they actually reach.

use machine::SortedSet;
use report::finding_code::FindingCode;
use report::inspect::Severity::Error;
use report::origin::Location;

use super::importer::Importer;
use super::name_resolution::{ConnectionTarget, NameResolver, is_loopback};

/// A connect string found in the files.
pub(super) struct ImportedConnectString {
    pub text: String,
    pub location: Location,
    /// The name and host of each broker that uses this connect string.
    pub brokers: Vec<(String, String)>,
    /// The host that `localhost` refers to, if the brokers do not run in containers of their own.
    pub loopback_host: Option<String>,
}

/// The client address of a ZooKeeper server.
#[derive(Clone, Debug)]
pub(super) struct ZooKeeperEndpoint {
    pub server: String,
    pub host: String,
    pub port: u16,
    /// The TLS client port.
    pub secure_port: Option<u16>,
    /// The ensemble number, shared by all servers in an ensemble.
    pub ensemble: usize,
    /// Whether enough servers of the ensemble can reach each other to form a quorum.
    pub has_quorum: bool,
}

impl ZooKeeperEndpoint {
    pub fn has_port(&self, port: u16) -> bool {
        self.port == port || self.secure_port == Some(port)
    }
}

/// Validates a connect string (N02, N03, N04, K16, Z02). Returns the connect string for simulated
/// clients.
pub(super) fn check_connect_string(
    importer: &mut Importer<'_>,
    endpoints: &[ZooKeeperEndpoint],
    names: &NameResolver<'_>,
    connect: &ImportedConnectString,
) -> String {
    let at = &connect.location;
    let (list, chroot) = split_chroot(&connect.text);
    if chroot.contains(',') {
        let message = format!(
            "everything from the first `/` is parsed as the chroot, which makes the chroot \
             `{chroot}`"
        );
        let help = "write the chroot once, after the last server: `a:2181,b:2181/kafka`";
        importer.report(Error, FindingCode::SeveralKafkaClusters, at, "", message, help);
    }

    let mut ensembles: SortedSet<usize> = SortedSet::new();
    let mut used = Vec::new();
    for (name, port) in server_addresses(list) {
        let name =
            if is_loopback(name) { connect.loopback_host.as_deref().unwrap_or(name) } else { name };
        let number = port.parse().unwrap_or_default();
        used.push(format!("{name}:{port}"));

        if is_loopback(name) {
            for (broker, host) in &connect.brokers {
                if !endpoints
                    .iter()
                    .any(|endpoint| endpoint.host == *host && endpoint.has_port(number))
                {
                    let message = format!(
                        "`{name}:{port}` refers to the broker's own container, which does not \
                         run ZooKeeper"
                    );
                    let help = "use the ZooKeeper service name: `zookeeper:2181`";
                    importer.report(Error, FindingCode::UnknownHost, at, broker, message, help);
                }
            }
            continue;
        }

        let Some(place) = names.destination_anywhere(name, number) else {
            let message = format!("unknown host `{name}` in the connect string");
            importer.report(Error, FindingCode::UnknownHost, at, "", message, names.help);
            continue;
        };
        for (broker, broker_host) in &connect.brokers {
            if names.resolve_from(broker_host, name).is_none() {
                let message =
                    format!("no shared network with `{name}`, which is in the connect string");
                importer.report(
                    Error,
                    FindingCode::NoSharedNetwork,
                    at,
                    broker,
                    message,
                    "attach both services to the same network",
                );
            }
        }

        if let Some(endpoint) = endpoint_at(endpoints, Some(place)) {
            if endpoint.has_quorum {
                ensembles.insert(endpoint.ensemble);
            }
        } else if let Some(endpoint) = endpoints.iter().find(|endpoint| endpoint.host == place.host)
        {
            let actual = endpoint.port;
            let message = format!("nothing listens on {name}:{port}; the client port is {actual}");
            let help =
                format!("use {name}:{actual} between containers; `ports` does not apply to them");
            importer.report(Error, FindingCode::PublishedPortUsed, at, "", message, help);
        } else if names.hosts.iter().any(|host| host.machine.as_deref() == Some(place.host)) {
            let message =
                format!("nothing listens on {name}:{port}, because no container publishes {port}");
            let help = "publish the ZooKeeper client port: `\"2181:2181\"`";
            importer.report(Error, FindingCode::PublishedPortUsed, at, "", message, help);
        }
    }

    if ensembles.len() > 1 {
        let message = format!(
            "the connect string lists servers from {} separate ensembles, and each client connects \
             to one of them at random",
            ensembles.len()
        );
        importer.report(
            Error,
            FindingCode::SeparateEnsembles,
            at,
            "",
            message,
            "give all servers the same server list",
        );
    }
    format!("{}{chroot}", used.join(","))
}

pub(super) fn endpoint_at<'e>(
    endpoints: &'e [ZooKeeperEndpoint],
    place: Option<ConnectionTarget<'_>>,
) -> Option<&'e ZooKeeperEndpoint> {
    let place = place?;
    endpoints.iter().find(|endpoint| endpoint.host == place.host && endpoint.has_port(place.port))
}

/// Whether a client on the Docker host can reach any of the servers.
pub(super) fn is_reachable_from_docker_host(
    connect: &str,
    endpoints: &[ZooKeeperEndpoint],
    names: &NameResolver<'_>,
) -> bool {
    server_addresses(split_chroot(connect).0).any(|(name, port)| {
        let port = port.parse().unwrap_or_default();
        endpoint_at(endpoints, names.destination_from_docker_host(name, port)).is_some()
    })
}

/// Splits a connect string into servers and chroot. The chroot starts at the first slash.
pub(super) fn split_chroot(connect: &str) -> (&str, &str) {
    connect.split_at(connect.find('/').unwrap_or(connect.len()))
}

/// Splits the servers into names and ports.
pub(super) fn server_addresses(list: &str) -> impl Iterator<Item = (&str, &str)> {
    let all = list.split(',').map(str::trim).filter(|address| !address.is_empty());
    all.map(|address| address.rsplit_once(':').unwrap_or((address, "2181")))
}
