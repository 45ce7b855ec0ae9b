//! Checks which broker is actually reached at the bound and advertised addresses: from the other
//! brokers, from the broker itself, and from clients on the Docker host.

use broker::config::Endpoint;
use report::finding_code::FindingCode;
use report::inspect::Severity::{Error, Information, Warning};

use super::{BrokerSet, StartingBroker};
use crate::importer::{Importer, join_names};
use crate::name_resolution::{ConnectionTarget, is_docker_host, is_loopback, is_wildcard};

/// The settings that determine the advertised address, in order of precedence.
pub(super) const ADVERTISED_KEYS: [&str; 5] =
    ["advertised.listeners", "advertised.host.name", "advertised.port", "listeners", "host.name"];

const LISTENER_KEYS: [&str; 4] = ["listeners", "host.name", "port", "advertised.listeners"];

/// Whether a listener on the destination host accepts a connection to `place`.
pub(super) fn accepts(bound: &Endpoint, place: ConnectionTarget<'_>) -> bool {
    let is_bound = is_wildcard(&bound.host) || is_loopback(&bound.host) == place.is_loopback;
    bound.port == place.port && is_bound
}

/// The broker and listener that accept connections at a destination.
fn listener_at<'s>(
    all: &'s BrokerSet<'_>,
    place: ConnectionTarget<'_>,
) -> Option<(&'s StartingBroker<'s>, &'s Endpoint)> {
    let mut there = all.brokers.iter().filter(|node| node.host() == place.host);
    there.find_map(|node| {
        Some((node, node.config.listeners.iter().find(|bound| accepts(bound, place))?))
    })
}

/// Whether clients on the Docker host can connect to a broker through this listener.
fn is_reachable(all: &BrokerSet<'_>, node: &StartingBroker<'_>, listener: &str) -> bool {
    let found = node.advertised(listener).and_then(|endpoint| {
        let place = all.names.destination_from_docker_host(&endpoint.host, endpoint.port);
        listener_at(all, place?)
    });
    found.is_some_and(|(there, bound)| there.name() == node.name() && bound.name == listener)
}

/// Checks all bound and advertised addresses (N03, N04, N05, K06, K07, K08, K09).
pub(super) fn check_addresses(importer: &mut Importer<'_>, all: &BrokerSet<'_>) {
    for node in all.nodes() {
        for bound in node.bound() {
            check_bound_address(importer, all, node, bound);
        }
        if !node.broker.broker.is_broker() {
            continue;
        }
        // An address that no broker reaches is not reported a second time for clients.
        let mut unreachable = None;
        if let Some(endpoint) = node.advertised(&node.config.inter_broker_listener)
            && check_inter_broker_address(importer, all, node, endpoint)
        {
            unreachable = Some(endpoint);
        }
        for endpoint in &node.config.advertised_listeners {
            let is_for_clients = is_loopback(&endpoint.host) || is_docker_host(&endpoint.host);
            if is_for_clients && unreachable != Some(endpoint) {
                check_address_for_clients(importer, all, node, endpoint);
            }
        }
    }
}

/// K07, K09, N05: checks the address that a listener binds.
fn check_bound_address(
    importer: &mut Importer<'_>,
    all: &BrokerSet<'_>,
    node: &StartingBroker<'_>,
    bound: &Endpoint,
) {
    let location = node.broker.location_of(&LISTENER_KEYS);
    let help =
        "bind to all interfaces (`0.0.0.0`) and advertise an address that other hosts can reach";
    if is_loopback(&bound.host) {
        let has_remote_peer = all.peers(node).any(|other| other.host() != node.host());
        // Controller listeners are covered by K26.
        if (!node.broker.uses_host_network || has_remote_peer)
            && node.config.listeners.contains(bound)
        {
            let message =
                format!("{bound} is bound to the loopback interface, so no other host can connect");
            importer.report(
                Warning,
                FindingCode::ContainerOnlyListener,
                location,
                node.name(),
                message,
                help,
            );
        }
    } else if all.names.resolve_from(node.host(), &bound.host) != Some(node.host()) {
        let message = format!("{bound} is not a local address, so the broker exits on startup");
        return importer.report(
            Error,
            FindingCode::InvalidListeners,
            location,
            node.name(),
            message,
            help,
        );
    }

    // Comparing only with earlier nodes reports each conflict once.
    let owner = all.nodes().take_while(|other| other.name() != node.name()).find(|other| {
        let has_port = other.bound().any(|listener| listener.port == bound.port);
        other.host() == node.host() && has_port
    });
    if let Some(owner) = owner {
        let port = bound.port;
        let host = node.host();
        let owner = owner.name();
        let message = format!(
            "port {port} on {host} is also used by {owner}, so whichever node starts second exits"
        );
        importer.report(
            Error,
            FindingCode::SharedPublishedPort,
            location,
            node.name(),
            message,
            "use a different port",
        );
    }
}

/// K06, N03, N04: checks that every broker in the cluster, including this one, can connect to this
/// broker. Returns `true` if no broker can connect.
fn check_inter_broker_address(
    importer: &mut Importer<'_>,
    all: &BrokerSet<'_>,
    node: &StartingBroker<'_>,
    endpoint: &Endpoint,
) -> bool {
    let location = node.broker.location_of(&ADVERTISED_KEYS);
    let host = &endpoint.host;
    let port = endpoint.port;
    if is_loopback(host) && all.peers(node).any(|other| other.host() != node.host()) {
        let what = if node.is_kraft() {
            "replication fails"
        } else {
            "controller requests and replication fail"
        };
        let message = format!(
            "the inter-broker listener advertises {host}, which other brokers resolve to their \
             own container, so {what}"
        );
        let help = "advertise the service name on the inter-broker listener \
             (`INTERNAL://NAME:29092`) and set KAFKA_INTER_BROKER_LISTENER_NAME";
        importer.report(
            Error,
            FindingCode::AdvertisedLocalhost,
            location,
            node.name(),
            message,
            help,
        );
        return false;
    }
    if all.peers(node).any(|other| other.advertises(endpoint)) {
        return false; // already reported as K05
    }

    let mut cut_off = Vec::new();
    for other in all.cluster_of(node) {
        let place = all.names.destination_from(other.host(), host, port);
        let found = place.and_then(|place| listener_at(all, place));
        if found.is_none_or(|(reached, _)| reached.name() != node.name()) {
            cut_off.push(other.name());
        }
    }

    if !cut_off.is_empty() {
        let UnreachableCause { rule, reason, help } = explain_unreachable(all, node, endpoint);
        let message = if cut_off == [node.name()] {
            format!("the broker cannot connect to its own address, {host}:{port} ({reason})")
        } else {
            let who = join_names(&cut_off);
            format!("{who} cannot connect to this broker at {host}:{port} ({reason})")
        };
        // In KRaft mode the controller does not connect to brokers. A broker connects to itself
        // only to write transaction markers.
        if node.is_kraft() && cut_off == [node.name()] {
            let message = format!(
                "the broker cannot connect to itself at {host}:{port}, which transactions \
                 require ({reason})"
            );
            importer.report(Warning, rule, location, node.name(), message, help);
            return false;
        }
        importer.report(Error, rule, location, node.name(), message, help);
    }
    cut_off.len() == all.cluster_of(node).count()
}

/// Why an advertised address does not reach its broker.
struct UnreachableCause {
    rule: FindingCode,
    reason: String,
    help: String,
}

fn explain_unreachable(
    all: &BrokerSet<'_>,
    node: &StartingBroker<'_>,
    endpoint: &Endpoint,
) -> UnreachableCause {
    let host = &endpoint.host;
    let port = endpoint.port;
    let is_machine =
        all.names.resolve_anywhere(host) == Some(all.names.docker_host_of(node.host()));
    if is_docker_host(host) || is_machine {
        return UnreachableCause {
            rule: FindingCode::PublishedPortUsed,
            reason: format!("the Docker host does not publish port {port} for this broker"),
            help: format!("publish it: `\"{port}:{port}\"`"),
        };
    }

    let mapping = node.broker.ports.iter().find(|mapping| mapping.host_port == Some(port));
    if let Some(mapping) = mapping
        && mapping.container_port != port
    {
        let inner = mapping.container_port;
        return UnreachableCause {
            rule: FindingCode::PublishedPortUsed,
            reason: format!("{port} is the port on the Docker host; the container port is {inner}"),
            help: format!("advertise {host}:{inner} on the inter-broker listener"),
        };
    }

    if all.names.resolve_anywhere(host).is_none() && !is_loopback(host) {
        return UnreachableCause {
            rule: FindingCode::UnknownHost,
            reason: format!("unknown host `{host}`"),
            help: all.names.help.to_owned(),
        };
    }
    UnreachableCause {
        rule: FindingCode::PublishedPortUsed,
        reason: "either nothing or a different broker is listening on that address".to_owned(),
        help: "advertise the broker's own host name and a port that it binds".to_owned(),
    }
}

/// K08: checks that clients on the Docker host reach the right listener at an advertised address.
fn check_address_for_clients(
    importer: &mut Importer<'_>,
    all: &BrokerSet<'_>,
    node: &StartingBroker<'_>,
    endpoint: &Endpoint,
) {
    if node.broker.uses_host_network {
        return;
    }

    let host = &endpoint.host;
    let port = endpoint.port;
    let listener = &endpoint.name;
    let place = all.names.published_destination(all.names.docker_host_of(node.host()), port);
    let reason = match (place, place.and_then(|place| listener_at(all, place))) {
        // The port may belong to a proxy, whose target is unknown.
        (None, _) if importer.ports_of_others.contains(&port) => return,
        (None, _) => format!("port {port} is not published"),
        (Some(to), None) => {
            format!("port {port} is mapped to {}:{}, where nothing listens", to.host, to.port)
        }
        (_, Some((there, _))) if there.name() != node.name() => {
            format!("port {port} is mapped to {}", there.name())
        }
        (_, Some((_, bound))) if bound.name != *listener => {
            format!("port {port} is mapped to listener {}", bound.name)
        }
        _ => return,
    };

    let message = format!(
        "clients on the Docker host cannot use {host}:{port} for listener {listener} ({reason})"
    );
    let help = match node.config.listeners.iter().find(|bound| bound.name == *listener) {
        Some(bound) => format!("publish it: `\"{port}:{}\"`", bound.port),
        None => "publish a port that the listener binds".to_owned(),
    };
    let location = node.broker.location_of(&ADVERTISED_KEYS);
    importer.report(
        Warning,
        FindingCode::UnreachableFromHost,
        location,
        node.name(),
        message,
        help,
    );
}

/// Returns the bootstrap address of each broker (K08). Scenario clients run on the Docker host, but
/// can also resolve container names. They use the listener through which they reach the most
/// brokers.
pub(super) fn choose_bootstrap_addresses(
    importer: &mut Importer<'_>,
    all: &BrokerSet<'_>,
) -> Vec<(String, Option<String>)> {
    let mut listeners: Vec<&str> = Vec::new();
    for endpoint in all.brokers.iter().flat_map(|node| &node.config.advertised_listeners) {
        if !listeners.contains(&&*endpoint.name) {
            listeners.push(&endpoint.name);
        }
    }
    let mut chosen = listeners.first().copied().unwrap_or_default();
    let mut most_reached = 0;
    for listener in listeners {
        let reached = all.brokers.iter().filter(|node| is_reachable(all, node, listener)).count();
        if reached > most_reached {
            chosen = listener;
            most_reached = reached;
        }
    }
    report_client_listener(importer, all, chosen, most_reached);
    all.brokers
        .iter()
        .map(|node| (node.name().to_owned(), bootstrap_address(all, node, chosen)))
        .collect()
}

/// The address advertised on `listener` if clients can reach it, or else a port that is bound.
fn bootstrap_address(
    all: &BrokerSet<'_>,
    node: &StartingBroker<'_>,
    listener: &str,
) -> Option<String> {
    if let Some(endpoint) = node.advertised(listener)
        && is_reachable(all, node, listener)
    {
        return Some(format!("{}:{}", endpoint.host, endpoint.port));
    }
    let bound = node.config.listeners.iter().find(|bound| !is_loopback(&bound.host))?;
    Some(format!("{}:{}", node.host(), bound.port))
}

fn report_client_listener(
    importer: &mut Importer<'_>,
    all: &BrokerSet<'_>,
    listener: &str,
    reached: usize,
) {
    let Some(first) = all.brokers.first() else { return };
    let unreachable = all.brokers.iter().filter(|node| !is_reachable(all, node, listener));
    let names = join_names(&unreachable.map(|node| node.name()).collect::<Vec<_>>());
    let mut advertised = all.brokers.iter().filter_map(|node| node.advertised(listener));

    let (severity, message, help) = if reached == 0 {
        let message =
            "the advertised address is not reachable from other containers or from the Docker host";
        let help = "advertise the service name and a port that the broker binds";
        (Warning, message.to_owned(), help)
    } else if !names.is_empty() {
        let message = format!("not reachable on listener {listener}, which clients use");
        (Warning, message, "advertise a distinct address for this listener on each broker")
    } else if let Some(local) = advertised.find(|endpoint| is_loopback(&endpoint.host)) {
        let place = if first.broker.is_container {
            "the Docker host, but not in other containers"
        } else {
            "the same machine only"
        };
        let message = format!("{}:{} works for clients on {place}", local.host, local.port);
        (Information, message, "")
    } else if all.brokers.iter().any(|node| node.config.advertised_listeners.len() > 1) {
        (Information, format!("simulated clients use listener {listener}"), "")
    } else {
        return;
    };

    let location = first.broker.location_of(&ADVERTISED_KEYS);
    importer.report(severity, FindingCode::UnreachableFromHost, location, &names, message, help);
}
