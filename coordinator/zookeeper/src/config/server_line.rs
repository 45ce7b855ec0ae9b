//! Parses the value of a `server.N` line, in either the 3.4 syntax or the syntax of 3.5 and later.
//!
//! ```text
//! 3.4    host:port[:electionPort[:participant|observer]]
//! 3.5+   host:port:electionPort[:participant|observer][;[clientAddress:]clientPort]
//! ```

use super::ConfigErrorKind::{self, NotModelled, Refused};
use super::QuorumServer;

/// The parts of a `server.N` value.
pub(super) struct ServerLine {
    pub host: String,
    pub quorum_port: u16,
    /// 3.4 requires the election port only in an ensemble.
    pub election_port: Option<u16>,
    /// `address:port` after the semicolon.
    pub client_port_address: Option<String>,
    pub is_observer: bool,
}

impl ServerLine {
    pub fn quorum_server(&self) -> Option<QuorumServer> {
        Some(QuorumServer {
            host: self.host.clone(),
            quorum_port: self.quorum_port,
            election_port: self.election_port?,
            is_observer: self.is_observer,
        })
    }
}

/// The kind of error, and its message.
pub(super) type PropertyError = (ConfigErrorKind, String);

/// Parses the syntax of 3.4: a semicolon is part of the election port, which is then not a number.
pub(super) fn read_static(value: &str) -> Result<ServerLine, PropertyError> {
    let parts = split_host(value);
    let [host, port, rest @ ..] = parts.as_slice() else {
        let form = "host:port or host:port:port  or host:port:port:type";
        return Err((Refused, format!("{value} does not have the form {form}")));
    };
    let quorum_port = port_number(port)?;
    let election_port = rest.first().map(|port| port_number(port)).transpose()?;
    let is_observer = rest.get(1).map_or(Ok(false), |role| is_observer(role, value))?;
    let host = host.clone();
    let client_port_address = None;
    Ok(ServerLine { host, quorum_port, election_port, client_port_address, is_observer })
}

/// Parses the syntax of 3.5 and later.
pub(super) fn read_dynamic(value: &str) -> Result<ServerLine, PropertyError> {
    let form = "server_config or server_config;client_config where server_config is the pipe \
                separated list of host:port:port or host:port:port:type and client_config is port \
                or host:port";
    let malformed = || (Refused, format!("{value} does not have the form {form}"));
    let mut halves = value.split(';');
    let server = halves.next().unwrap_or_default();
    let client = halves.next().filter(|client| !client.is_empty());
    if halves.next().is_some() {
        return Err(malformed());
    }
    if server.contains('|') {
        let what = "multiple addresses per server are not modelled";
        return Err((NotModelled, format!("{what}: {value}")));
    }
    let parts = split_host(server);
    let [host, quorum, election, role @ ..] = parts.as_slice() else { return Err(malformed()) };
    let is_observer = match role {
        [] => false,
        [role] => is_observer(role, value)?,
        _ => return Err(malformed()),
    };
    Ok(ServerLine {
        is_observer,
        host: host.clone(),
        quorum_port: port_number(quorum)?,
        election_port: Some(port_number(election)?),
        client_port_address: client.map(|client| client_address(client, &malformed)).transpose()?,
    })
}

/// Parses `2181` or `address:2181`. The result always includes an address.
fn client_address(
    client: &str,
    malformed: &dyn Fn() -> PropertyError,
) -> Result<String, PropertyError> {
    match split_host(client).as_slice() {
        [port] => Ok(format!("0.0.0.0:{}", port_number(port)?)),
        [host, port] => Ok(format!("{host}:{}", port_number(port)?)),
        _ => Err(malformed()),
    }
}

/// Splits at colons, except those in a leading `[address]`.
fn split_host(value: &str) -> Vec<String> {
    if let Some((address, rest)) = value.strip_prefix('[').and_then(|inner| inner.split_once(']')) {
        let rest = rest.strip_prefix(':').unwrap_or(rest);
        let mut parts = vec![format!("[{address}]")];
        parts.extend(rest.split(':').filter(|part| !part.is_empty()).map(str::to_owned));
        return parts;
    }
    let mut parts: Vec<String> = value.split(':').map(str::to_owned).collect();
    // Java's `String.split` drops trailing empty strings.
    while parts.last().is_some_and(String::is_empty) {
        parts.pop();
    }
    parts
}

/// Whether a peer type is `observer` rather than `participant`. If it is neither, the error message
/// shows `value`.
pub(super) fn is_observer(role: &str, value: &str) -> Result<bool, PropertyError> {
    match role.to_lowercase().as_str() {
        "participant" => Ok(false),
        "observer" => Ok(true),
        _ => Err((Refused, format!("Unrecognised peertype: {value}"))),
    }
}

pub(super) fn port_number(text: &str) -> Result<u16, PropertyError> {
    let number = integer(text)?;
    u16::try_from(number).map_err(|_| (Refused, format!("port out of range:{number}")))
}

/// `Integer.parseInt`: 32 bits, an optional sign, no spaces.
pub(super) fn integer(text: &str) -> Result<i64, PropertyError> {
    text.parse::<i32>()
        .map(i64::from)
        .map_err(|_| (Refused, format!("For input string: \"{text}\"")))
}
