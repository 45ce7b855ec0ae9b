//! Resolves host names and ports: containers on shared networks, the Docker host, and its published
//! ports.

use cluster::{DOCKER_HOST, Host, PublishedPort};

pub(super) struct NameResolver<'h> {
    pub hosts: &'h [Host],
    pub published: &'h [PublishedPort],
    /// The hint shown when a name does not resolve.
    pub help: &'h str,
}

/// The destination of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ConnectionTarget<'h> {
    pub host: &'h str,
    pub port: u16,
    /// Whether the connection arrives on the loopback interface.
    pub is_loopback: bool,
}

pub(super) fn is_loopback(name: &str) -> bool {
    name.eq_ignore_ascii_case("localhost")
        || name.starts_with("127.")
        || matches!(name, "::1" | "[::1]")
}

/// Whether this is probably an address of the Docker host: a numeric address, or one of Docker's
/// names for it.
pub(super) fn is_docker_host(name: &str) -> bool {
    let is_number = name.parse::<core::net::Ipv4Addr>().is_ok_and(|ip| !ip.is_unspecified());
    let names = [
        DOCKER_HOST,
        "host.docker.internal",
        "docker.for.mac.localhost",
        "docker.for.win.localhost",
    ];
    (is_number && !is_loopback(name)) || names.contains(&name)
}

pub(super) fn is_wildcard(name: &str) -> bool {
    matches!(name, "" | "0.0.0.0" | "::")
}

pub(super) fn is_numeric(host: &str) -> bool {
    !host.chars().any(|letter| letter.is_ascii_alphabetic())
}

/// Returns `kafka-1` for `kafka-1.example.org`. A numeric address has no labels.
pub(super) fn first_label(host: &str) -> &str {
    if is_numeric(host) { host } else { host.split('.').next().unwrap_or_default() }
}

impl<'h> NameResolver<'h> {
    /// The host that `name` resolves to on the host `from`.
    pub fn resolve_from(&self, from: &str, name: &str) -> Option<&'h str> {
        let here = self.hosts.iter().find(|host| host.name == from)?;
        if is_loopback(name) || is_wildcard(name) {
            return Some(&here.name);
        }
        self.find_host(name, |network| here.networks.iter().any(|own| own.name == network))
    }

    /// The host that `name` resolves to on any network.
    pub fn resolve_anywhere(&self, name: &str) -> Option<&'h str> {
        self.find_host(name, |_| true)
    }

    /// The destination of an address, as seen from a container.
    pub fn destination_from(
        &self,
        from: &str,
        name: &str,
        port: u16,
    ) -> Option<ConnectionTarget<'h>> {
        let host = self.resolve_from(from, name)?;
        Some(self.follow_port_mapping(ConnectionTarget {
            host,
            port,
            is_loopback: is_loopback(name),
        }))
    }

    /// The destination of an address on any network.
    pub fn destination_anywhere(&self, name: &str, port: u16) -> Option<ConnectionTarget<'h>> {
        let host = self.resolve_anywhere(name)?;
        Some(self.follow_port_mapping(ConnectionTarget { host, port, is_loopback: false }))
    }

    /// The host that publishes the ports of this container.
    pub fn docker_host_of(&self, container: &str) -> &'h str {
        let container = self.hosts.iter().find(|host| host.name == container);
        container.and_then(|host| host.machine.as_deref()).unwrap_or(DOCKER_HOST)
    }

    /// The destination of an address, as seen from a client on the Docker host that can also
    /// resolve container names.
    pub fn destination_from_docker_host(
        &self,
        name: &str,
        port: u16,
    ) -> Option<ConnectionTarget<'h>> {
        if is_loopback(name) {
            self.published_destination(DOCKER_HOST, port)
        } else {
            self.destination_anywhere(name, port)
        }
    }

    /// The destination of a published port.
    pub fn published_destination(&self, by: &str, port: u16) -> Option<ConnectionTarget<'h>> {
        let published = self
            .published
            .iter()
            .find(|mapping| mapping.host_port == port && mapping.published_by == by)?;
        let host = &published.host;
        let port = published.container_port;
        Some(ConnectionTarget { host, port, is_loopback: published.is_loopback })
    }

    fn follow_port_mapping(&self, place: ConnectionTarget<'h>) -> ConnectionTarget<'h> {
        let forwarded = self.published_destination(place.host, place.port);
        forwarded.filter(|to| to.host != place.host).unwrap_or(place)
    }

    fn find_host(&self, name: &str, is_network: impl Fn(&str) -> bool) -> Option<&'h str> {
        for host in self.hosts {
            for network in host.networks.iter().filter(|network| is_network(&network.name)) {
                if network.aliases.iter().any(|alias| alias.eq_ignore_ascii_case(name)) {
                    return Some(&host.name);
                }
            }
        }
        None
    }
}
