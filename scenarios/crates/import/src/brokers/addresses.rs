//! Checks which broker is actually reached at the bound and advertised addresses: from the other
//! brokers, from the broker itself, and from clients on the Docker host.

use broker::config::Endpoint;
use report::inspect::Severity::{Error, Information, Warning};

use super::{BrokerSet, StartingBroker};
use crate::importer::{Importer, join_names};
use crate::name_resolution::{Destination, is_docker_host, is_loopback, is_wildcard};

/// The settings that determine the advertised address, in order of precedence.
pub(super) const ADVERTISED_KEYS: [&str; 5] =
    ["advertised.listeners", "advertised.host.name", "advertised.port", "listeners", "host.name"];

const LISTENER_KEYS: [&str; 4] = ["listeners", "host.name", "port", "advertised.listeners"];

/// Whether a listener on the host of a destination accepts the connection.
pub(super) fn accepts(bound: &Endpoint, place: Destination<'_>) -> bool {
    let is_bound = is_wildcard(&bound.host) || is_loopback(&bound.host) == place.is_loopback;
    bound.port == place.port && is_bound
}

/// The broker and listener that accept connections at a destination.
fn listener_at<'s>(
    all: &'s BrokerSet<'_>,
    place: Destination<'_>,
) -> Option<(&'s StartingBroker<'s>, &'s Endpoint)> {
    let mut there = all.brokers.iter().filter(|one| one.host() == place.host);
    there.find_map(|one| {
        Some((one, one.config.listeners.iter().find(|bound| accepts(bound, place))?))
    })
}

/// Whether clients on the Docker host can connect to a broker through this listener.
fn is_reachable(all: &BrokerSet<'_>, one: &StartingBroker<'_>, listener: &str) -> bool {
    let found = one.advertised(listener).and_then(|endpoint| {
        let place = all.names.destination_from_docker_host(&endpoint.host, endpoint.port);
        listener_at(all, place?)
    });
    found.is_some_and(|(there, bound)| there.name() == one.name() && bound.name == listener)
}

/// N03, N04, N05, K06, K07, K08, K09
pub(super) fn check_addresses(importer: &mut Importer<'_>, all: &BrokerSet<'_>) {
    for one in all.nodes() {
        for bound in one.bound() {
            check_bound_address(importer, all, one, bound);
        }
        if !one.broker.broker.is_broker() {
            continue;
        }
        let endpoint = one.advertised(&one.config.inter_broker_listener);
        let unreachable =
            endpoint.filter(|endpoint| check_inter_broker_address(importer, all, one, endpoint));
        for endpoint in &one.config.advertised_listeners {
            let is_for_clients = is_loopback(&endpoint.host) || is_docker_host(&endpoint.host);
            if is_for_clients && unreachable != Some(endpoint) {
                check_address_for_clients(importer, all, one, endpoint);
            }
        }
    }
}

/// K07, K09, N05
fn check_bound_address(
    importer: &mut Importer<'_>,
    all: &BrokerSet<'_>,
    one: &StartingBroker<'_>,
    bound: &Endpoint,
) {
    let location = one.broker.location_of(&LISTENER_KEYS);
    let help = "bind all addresses (`0.0.0.0`), and advertise the address that others use";
    if is_loopback(&bound.host) {
        let has_remote_peer = all.peers(one).any(|other| other.host() != one.host());
        // K26 tells who needs a controller listener.
        if (!one.broker.uses_host_network || has_remote_peer)
            && one.config.listeners.contains(bound)
        {
            let message = format!("{bound} is bound to the loopback: no other host can connect");
            importer.report(Warning, "K07", location, one.name(), message, help);
        }
    } else if all.names.resolve_from(one.host(), &bound.host) != Some(one.host()) {
        let message = format!("{bound} is not an address of its host: the broker exits at start");
        return importer.report(Error, "K09", location, one.name(), message, help);
    }
    let earlier = all.nodes().take_while(|other| other.name() != one.name());
    let owner = earlier.into_iter().find(|other| {
        let has_port = other.bound().any(|listener| listener.port == bound.port);
        other.host() == one.host() && has_port
    });
    if let Some(owner) = owner {
        let port = bound.port;
        let host = one.host();
        let owner = owner.name();
        let message =
            format!("port {port} of {host} is used by {owner}: the second to start exits");
        importer.report(Error, "N05", location, one.name(), message, "bind another port");
    }
}

/// K06, N03, N04: whether all brokers of the cluster can connect to this one, including itself.
/// Returns whether nobody can.
fn check_inter_broker_address(
    importer: &mut Importer<'_>,
    all: &BrokerSet<'_>,
    one: &StartingBroker<'_>,
    endpoint: &Endpoint,
) -> bool {
    let location = one.broker.location_of(&ADVERTISED_KEYS);
    let host = &endpoint.host;
    let port = endpoint.port;
    if is_loopback(host) && all.peers(one).any(|other| other.host() != one.host()) {
        let what = if one.is_kraft() {
            "replication does"
        } else {
            "controller requests and replication do"
        };
        let message = format!(
            "other brokers are told to connect to it at {host}, which is their own container: \
             {what} not work"
        );
        let help = "advertise the service's name on the listener that brokers use: \
                    `INTERNAL://NAME:29092`, and set KAFKA_INTER_BROKER_LISTENER_NAME";
        importer.report(Error, "K06", location, one.name(), message, help);
        return false;
    }
    if all.peers(one).any(|other| other.advertises(endpoint)) {
        return false; // K05 has reported it
    }
    let is_cut_off = |other: &&StartingBroker<'_>| {
        let place = all.names.destination_from(other.host(), host, port);
        let found = place.and_then(|place| listener_at(all, place));
        found.is_none_or(|(there, _)| there.name() != one.name())
    };
    let cut_off: Vec<&str> =
        all.cluster_of(one).filter(is_cut_off).map(|other| other.name()).collect();
    if !cut_off.is_empty() {
        let (rule, reason, help) = explain_unreachable(all, one, endpoint);
        let who = join_names(&cut_off);
        let message = format!("{who} cannot connect to it at {host}:{port}: {reason}");
        // No controller connects to a KRaft broker. Only transaction markers go to itself.
        if one.is_kraft() && cut_off == [one.name()] {
            let message = format!(
                "it cannot connect to itself at {host}:{port}, which transactions need: {reason}"
            );
            importer.report(Warning, rule, location, one.name(), message, help);
            return false;
        }
        importer.report(Error, rule, location, one.name(), message, help);
    }
    cut_off.len() == all.cluster_of(one).count()
}

/// The reason why an address does not lead to its broker.
fn explain_unreachable(
    all: &BrokerSet<'_>,
    one: &StartingBroker<'_>,
    endpoint: &Endpoint,
) -> (&'static str, String, String) {
    let host = &endpoint.host;
    let port = endpoint.port;
    let is_machine = all.names.resolve_anywhere(host) == Some(all.names.docker_host_of(one.host()));
    if is_docker_host(host) || is_machine {
        let reason = format!("the Docker host does not publish {port} for it");
        return ("N04", reason, format!("publish it: `\"{port}:{port}\"`"));
    }
    let mapping = one.broker.ports.iter().find(|mapping| mapping.host_port == Some(port));
    if let Some(inner) = mapping.map(|mapping| mapping.container_port).filter(|one| *one != port) {
        let reason =
            format!("{port} is the port on the Docker host, in the container it is {inner}");
        return ("N04", reason, format!("advertise {host}:{inner} to brokers"));
    }
    if all.names.resolve_anywhere(host).is_none() && !is_loopback(host) {
        return ("N03", format!("no host is called `{host}`"), all.names.help.to_owned());
    }
    let reason = "nothing listens there, or another broker does".to_owned();
    ("N04", reason, "advertise its own name and a port that it binds".to_owned())
}

/// K08: what clients on the Docker host reach at an advertised address.
fn check_address_for_clients(
    importer: &mut Importer<'_>,
    all: &BrokerSet<'_>,
    one: &StartingBroker<'_>,
    endpoint: &Endpoint,
) {
    if one.broker.uses_host_network {
        return;
    }
    let host = &endpoint.host;
    let port = endpoint.port;
    let listener = &endpoint.name;
    let place = all.names.published_destination(all.names.docker_host_of(one.host()), port);
    let reason = match (place, place.and_then(|place| listener_at(all, place))) {
        // Where a proxy leads cannot be known.
        (None, _) if importer.ports_of_others.contains(&port) => return,
        (None, _) => format!("{port} is not published"),
        (Some(to), None) => {
            format!("{port} is published for {}:{}, where nothing listens", to.host, to.port)
        }
        (_, Some((there, _))) if there.name() != one.name() => {
            format!("{port} is published for {}", there.name())
        }
        (_, Some((_, bound))) if bound.name != *listener => {
            format!("{port} is published for its listener {}", bound.name)
        }
        _ => return,
    };
    let message =
        format!("clients on the Docker host cannot use {host}:{port} for {listener}: {reason}");
    let help = match one.config.listeners.iter().find(|bound| bound.name == *listener) {
        Some(bound) => format!("publish it: `\"{port}:{}\"`", bound.port),
        None => "publish a port that the listener binds".to_owned(),
    };
    let location = one.broker.location_of(&ADVERTISED_KEYS);
    importer.report(Warning, "K08", location, one.name(), message, help);
}

/// K08. Clients of scenarios run on the Docker host, but can also resolve container names. They use
/// the listener through which they reach the most brokers. Returns the bootstrap address of each
/// broker.
pub(super) fn choose_bootstrap_addresses(
    importer: &mut Importer<'_>,
    all: &BrokerSet<'_>,
) -> Vec<(String, Option<String>)> {
    let mut listeners: Vec<&str> = Vec::new();
    for endpoint in all.brokers.iter().flat_map(|one| &one.config.advertised_listeners) {
        if !listeners.contains(&&*endpoint.name) {
            listeners.push(&endpoint.name);
        }
    }
    let reached =
        |name: &str| all.brokers.iter().filter(|one| is_reachable(all, one, name)).count();
    let most = listeners.iter().map(|name| reached(name)).max().unwrap_or_default();
    let chosen = listeners.into_iter().find(|name| reached(name) == most).unwrap_or_default();
    report_client_listener(importer, all, chosen, most);
    let address = |one: &StartingBroker<'_>| match one.advertised(chosen) {
        Some(endpoint) if is_reachable(all, one, chosen) => {
            Some(format!("{}:{}", endpoint.host, endpoint.port))
        }
        _ => {
            let bound = one.config.listeners.iter().find(|bound| !is_loopback(&bound.host))?;
            Some(format!("{}:{}", one.host(), bound.port))
        }
    };
    all.brokers.iter().map(|one| (one.name().to_owned(), address(one))).collect()
}

fn report_client_listener(
    importer: &mut Importer<'_>,
    all: &BrokerSet<'_>,
    listener: &str,
    reached: usize,
) {
    let Some(first) = all.brokers.first() else { return };
    let unreachable = all.brokers.iter().filter(|one| !is_reachable(all, one, listener));
    let names = join_names(&unreachable.map(|one| one.name()).collect::<Vec<_>>());
    let mut advertised = all.brokers.iter().filter_map(|one| one.advertised(listener));
    let (severity, message, help) = if reached == 0 {
        let message = "clients cannot connect to the address that it advertises, neither from a \
                       container nor from the Docker host";
        let help = "advertise the service's name and a port that the broker binds";
        (Warning, message.to_owned(), help)
    } else if !names.is_empty() {
        let message = format!("clients use the listener {listener}, and do not reach it there");
        (Warning, message, "advertise the listener at an address of its own on every broker")
    } else if let Some(local) = advertised.find(|endpoint| is_loopback(&endpoint.host)) {
        let place = if first.broker.is_container {
            "the Docker host, not in other containers"
        } else {
            "its own machine only"
        };
        let message = format!("{}:{} works for clients on {place}", local.host, local.port);
        (Information, message, "")
    } else if all.brokers.iter().any(|one| one.config.advertised_listeners.len() > 1) {
        (Information, format!("simulated clients use the listener {listener}"), "")
    } else {
        return;
    };
    let location = first.broker.location_of(&ADVERTISED_KEYS);
    importer.report(severity, "K08", location, &names, message, help);
}
