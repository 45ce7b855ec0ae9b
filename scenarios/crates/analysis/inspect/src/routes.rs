//! Determines which broker each advertised address reaches, and how many Kafka clusters the brokers
//! can form when they pick ZooKeeper servers at random.

use broker::config::{Endpoint, KafkaConfig};
use broker::mechanism::Mechanisms;
use cluster::{Broker, DOCKER_HOST, PublishedPort};
use machine::{SortedMap, SortedSet};
use report::inspect::{ClusterSplit, Route};
use world::HostId;
use zookeeper::client::ConnectString;

use super::probe::ClusterProbe;

/// The maximum number of broker-to-server assignments to enumerate.
const ASSIGNMENTS_MAX: u64 = 1 << 16;

struct RunningBroker<'c> {
    broker: &'c Broker,
    host: HostId,
    config: KafkaConfig,
}

impl RunningBroker<'_> {
    fn name(&self) -> &str {
        &self.broker.name
    }

    /// The broker's ZooKeeper chroot. Empty if it has none.
    fn chroot(&self) -> String {
        let connect = self.config.zookeeper_connect.parse::<ConnectString>().ok();
        connect.and_then(|connect| connect.chroot().map(ToString::to_string)).unwrap_or_default()
    }

    /// The host of an advertised address.
    fn host_of<'e>(&'e self, endpoint: &'e Endpoint) -> &'e str {
        if endpoint.host.is_empty() { &self.broker.host } else { &endpoint.host }
    }
}

/// Equal for the brokers of one Kafka cluster.
#[derive(PartialEq)]
struct ClusterIdentity<'c> {
    ensemble: Option<usize>,
    chroot: String,
    kraft_leader: Option<&'c str>,
}

fn running_brokers<'c>(probe: &ClusterProbe<'c>) -> Vec<RunningBroker<'c>> {
    let mut running = Vec::new();
    for broker in &probe.cluster.brokers {
        if probe.broker_view(&broker.name).is_some()
            && let Ok((config, _)) = broker.config(Mechanisms::of(broker.release))
        {
            running.push(RunningBroker { broker, host: probe.host_of(&broker.name), config });
        }
    }
    running
}

fn is_loopback(name: &str) -> bool {
    name.eq_ignore_ascii_case("localhost") || name.starts_with("127.") || name == "::1"
}

/// Routes from every broker to all brokers in its cluster, including itself, because the controller
/// also connects to itself.
pub(super) fn broker_routes(probe: &ClusterProbe<'_>) -> Vec<Route> {
    let running = running_brokers(probe);
    let clusters: Vec<_> = running
        .iter()
        .map(|broker| ClusterIdentity {
            ensemble: probe.session_of(broker.name()).map(|server| probe.ensemble_of(server)),
            chroot: broker.chroot(),
            kraft_leader: probe.leader_of(broker.broker),
        })
        .collect();

    let mut routes = Vec::new();
    for (from, cluster) in running.iter().zip(&clusters) {
        let members = running.iter().zip(&clusters).filter(|(_, other)| *other == cluster);
        routes.extend(members.map(|(to, _)| route_between(probe, &running, from, to)));
    }
    routes
}

fn route_between(
    probe: &ClusterProbe<'_>,
    running: &[RunningBroker<'_>],
    from: &RunningBroker<'_>,
    to: &RunningBroker<'_>,
) -> Route {
    let listener = &from.config.inter_broker_listener;
    let endpoint =
        to.config.advertised_listeners.iter().find(|endpoint| endpoint.name == *listener);
    let (address, found) = match endpoint {
        None => (String::new(), Err(format!("no advertised listener {listener}"))),
        Some(endpoint) => {
            let address = format!("{}:{}", to.host_of(endpoint), endpoint.port);
            let found = broker_at(probe, running, from, &address);
            (address, found)
        }
    };

    let finds_broker = found.is_ok();
    let (is_reachable, found) = match found {
        Ok(name) if name == to.name() => (true, name),
        Ok(name) if name == from.name() => (false, "itself".to_owned()),
        Ok(other) | Err(other) => (false, other),
    };
    Route {
        from: from.name().to_owned(),
        to: to.name().to_owned(),
        address,
        is_reachable,
        found,
        finds_broker,
    }
}

/// The broker that `from` reaches at an address, or the reason why it reaches none.
fn broker_at(
    probe: &ClusterProbe<'_>,
    running: &[RunningBroker<'_>],
    from: &RunningBroker<'_>,
    address: &str,
) -> Result<String, String> {
    let world = &probe.deployment.world;
    let Some((host, port)) = world.resolve(from.host, address) else {
        return Err("no such host on its networks".to_owned());
    };

    let name = address.rsplit_once(':').map_or(address, |(name, _)| name);
    for broker in running.iter().filter(|broker| broker.host == host) {
        for bound in broker.config.listeners.iter().filter(|bound| bound.port == port) {
            let is_wildcard = matches!(bound.host.as_str(), "" | "0.0.0.0" | "::");
            if is_wildcard || is_loopback(&bound.host) == is_loopback(name) {
                return Ok(broker.name().to_owned());
            }
        }
    }

    let place = if host == from.host { " in its own container" } else { "" };
    Err(format!("no listener{place}"))
}

/// Routes from the Docker host, where users run their clients, to every advertised address.
/// Container names do not resolve there; `localhost` and the published ports do.
pub(super) fn client_routes(probe: &ClusterProbe<'_>) -> Vec<Route> {
    if ports_of_docker_host(probe).next().is_none() {
        return Vec::new();
    }

    let running = running_brokers(probe);
    let mut routes = Vec::new();
    for running_broker in &running {
        for endpoint in &running_broker.config.advertised_listeners {
            let host = running_broker.host_of(endpoint);
            let port = endpoint.port;
            let found = if running_broker.broker.advertises_container_address {
                Err("container IP address, reachable only on Linux".to_owned())
            } else {
                broker_at_published_port(probe, &running, host, port)
            };
            routes.push(Route {
                from: "the Docker host".to_owned(),
                to: running_broker.name().to_owned(),
                address: format!("{host}:{port}"),
                is_reachable: found.as_deref() == Ok(running_broker.name()),
                finds_broker: found.is_ok(),
                found: found.unwrap_or_else(|reason| reason),
            });
        }
    }
    routes
}

fn ports_of_docker_host<'c>(
    probe: &ClusterProbe<'c>,
) -> impl Iterator<Item = &'c PublishedPort> + use<'c> {
    probe.cluster.published_ports.iter().filter(|port| port.published_by == DOCKER_HOST)
}

/// The broker listening behind a Docker host port, or the reason why there is none.
fn broker_at_published_port(
    probe: &ClusterProbe<'_>,
    running: &[RunningBroker<'_>],
    name: &str,
    port: u16,
) -> Result<String, String> {
    let is_container = probe.cluster.hosts.iter().any(|host| {
        let runs_container = running.iter().any(|broker| broker.broker.container.is_some());
        runs_container
            && host.name != DOCKER_HOST
            && host.networks.iter().flat_map(|network| &network.aliases).any(|alias| alias == name)
    });
    if is_container {
        return Err("the name only resolves in containers".to_owned());
    }

    // A broker that runs on the Docker host itself needs no published port.
    if let Some(found) = listener_on(running, DOCKER_HOST, port, true) {
        return Ok(found);
    }
    let Some(to) = ports_of_docker_host(probe).find(|published| published.host_port == port) else {
        return Err(format!("port {port} is not published"));
    };
    listener_on(running, &to.host, to.container_port, to.is_loopback)
        .ok_or_else(|| format!("no listener at {}:{}", to.host, to.container_port))
}

/// The broker that listens on a host's port. Only a local client reaches a loopback listener.
fn listener_on(
    running: &[RunningBroker<'_>],
    host: &str,
    port: u16,
    is_local: bool,
) -> Option<String> {
    for broker in running.iter().filter(|broker| broker.broker.host == host) {
        for bound in &broker.config.listeners {
            if bound.port == port && (is_local || !is_loopback(&bound.host)) {
                return Some(broker.name().to_owned());
            }
        }
    }
    None
}

/// Each broker connects at random to one of the serving ZooKeeper servers in its connect string.
/// Counts the clusters that result from each combination. Empty if there is only one choice, or if
/// there are too many combinations.
pub(super) fn cluster_splits(probe: &ClusterProbe<'_>) -> Vec<ClusterSplit> {
    // For each broker, the ensemble and chroot that each of its servers leads to.
    let mut choices = Vec::new();
    let mut total_cases: u64 = 1;
    for broker in running_brokers(probe) {
        let Ok(connect) = broker.config.zookeeper_connect.parse::<ConnectString>() else {
            continue;
        };
        let from = probe.node(broker.name());
        let mut options = Vec::new();
        for address in connect.servers() {
            if let Some(server) = probe.server_at(from, address)
                && probe.is_serving(server)
            {
                options.push((probe.ensemble_of(server), broker.chroot()));
            }
        }
        if !options.is_empty() {
            total_cases = total_cases.saturating_mul(options.len() as u64);
            choices.push(options);
        }
    }
    if choices.is_empty() || total_cases > ASSIGNMENTS_MAX {
        return Vec::new();
    }

    let mut counts: SortedMap<usize, u64> = SortedMap::new();
    for case in 0..total_cases {
        // `case` is a mixed-radix number with one digit per broker.
        let mut rest = case as usize;
        let mut clusters = SortedSet::new();
        for options in &choices {
            clusters.insert(&options[rest % options.len()]);
            rest /= options.len();
        }
        assert_eq!(rest, 0, "each case number stands for exactly one combination");
        *counts.entry(clusters.len()).or_default() += 1;
    }

    counts
        .into_iter()
        .map(|(clusters, cases)| ClusterSplit { clusters, cases, total_cases })
        .collect()
}
