//! Listener endpoints (`NAME://host:port`) and endpoint lists (`kafka.cluster.EndPoint`,
//! `CoreUtils.listenerListToEndPoints`).
use std::fmt;

use machine::{SortedMap, SortedSet};
use serde::Serialize;

/// `NAME://host:port`, where `NAME` is the listener name. An empty host means all interfaces.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Endpoint {
    pub name: String,
    pub host: String,
    pub port: u16,
}

impl Endpoint {
    /// Parses `NAME://host:port` or `NAME://[address]:port`. The name is converted to upper case.
    pub fn parse(text: &str) -> Option<Self> {
        let (name, address) = text.split_once("://")?;
        let (host, port) = address.rsplit_once(':')?;
        let host =
            host.strip_prefix('[').map_or(host, |host| host.strip_suffix(']').unwrap_or(host));
        let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "-%._:".contains(letter);
        let name = name.to_ascii_uppercase();
        let port = port.parse().ok()?;
        host.chars().all(is_allowed).then(|| Self { name, host: host.to_owned(), port })
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, host, port } = self;
        if host.contains(':') {
            write!(f, "{name}://[{host}]:{port}")
        } else {
            write!(f, "{name}://{host}:{port}")
        }
    }
}

/// Parses a list of endpoints.
///
/// # Errors
/// Returns Kafka's error message if an endpoint is malformed, has no security protocol, or has the
/// same name or port as another endpoint.
pub(super) fn parse_endpoints(
    text: &str,
    protocols: &SortedMap<String, String>,
    needs_distinct_ports: bool,
) -> Result<Vec<Endpoint>, String> {
    let invalid =
        |reason: String| format!("Error creating broker listeners from '{text}': {reason}");
    let mut endpoints = Vec::new();
    for item in split_list(text) {
        let endpoint = Endpoint::parse(item)
            .ok_or_else(|| invalid(format!("Unable to parse {item} to a broker endpoint")))?;
        if !protocols.contains_key(&endpoint.name) {
            let name = &endpoint.name;
            return Err(invalid(format!("No security protocol defined for listener {name}")));
        }
        endpoints.push(endpoint);
    }
    let names: SortedSet<_> = endpoints.iter().map(|endpoint| &endpoint.name).collect();
    let ports: Vec<_> =
        endpoints.iter().map(|endpoint| endpoint.port).filter(|port| *port != 0).collect();
    if needs_distinct_ports && ports.iter().collect::<SortedSet<_>>().len() < ports.len() {
        Err(format!("Each listener must have a different port, listeners: {text}"))
    } else if names.len() < endpoints.len() {
        Err(format!("Each listener must have a different name, listeners: {text}"))
    } else {
        Ok(endpoints)
    }
}

/// Splits a comma-separated list, trimming whitespace and skipping empty items.
pub(super) fn split_list(text: &str) -> impl Iterator<Item = &str> {
    text.split(',').map(str::trim).filter(|item| !item.is_empty())
}
