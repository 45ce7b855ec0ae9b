//! The parts of `[application]` that describe its input records and its dependencies.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// The error for a value with the wrong syntax. It describes the right one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InvalidSyntax(pub(crate) &'static str);

impl fmt::Display for InvalidSyntax {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0)
    }
}

impl std::error::Error for InvalidSyntax {}

/// A template for input records. Each part may contain `{id}`, `{uuid}`, `{n}`, `{key}`, and
/// `{hex:00ff}` for arbitrary bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sample {
    /// The record value, or the body of an HTTP request.
    pub value: String,
    /// The record key. The default is `{key}`.
    pub key: Option<String>,
    /// The headers, each as `NAME=VALUE`.
    pub headers: Vec<String>,
}

impl<T: Into<String>> From<T> for Sample {
    fn from(value: T) -> Self {
        Self { value: value.into(), ..Self::default() }
    }
}

/// `http-input`, such as `POST :8080/orders`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpInput {
    pub method: String,
    pub port: u16,
    /// A template, like the parts of a [`Sample`].
    pub path: String,
}

impl FromStr for HttpInput {
    type Err = InvalidSyntax;

    fn from_str(text: &str) -> Result<Self, InvalidSyntax> {
        let parse = || {
            let (method, rest) = text.split_once(" :")?;
            let (port, path) = rest.split_at(rest.find('/')?);
            let input = Self { method: method.into(), port: port.parse().ok()?, path: path.into() };
            (text.split_whitespace().count() == 2).then_some(input)
        };
        parse().ok_or(InvalidSyntax("write a method, a port and a path: `POST :8080/orders`"))
    }
}

/// The protocol of a dependency, which determines where one call ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    Postgres,
    Http,
    /// A schema registry. Unlike other HTTP calls, its calls are not results.
    Registry,
    /// Any other request-response protocol.
    Tcp,
}

/// An entry of `dependencies`: `PROTOCOL://ADDRESS`, optionally followed by `=` and the server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Dependency {
    pub protocol: Protocol,
    /// The `host:port` or Unix socket path to which the application connects.
    pub address: String,
    pub server: DependencyServer,
}

/// What responds to the calls of a dependency.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DependencyServer {
    /// A real server at this `host:port`.
    Real(String),
    /// The simulator, with this response body or as the embedded schema registry.
    Stub(String),
}

impl FromStr for Dependency {
    type Err = InvalidSyntax;

    fn from_str(text: &str) -> Result<Self, InvalidSyntax> {
        Self::parse(text).ok_or(InvalidSyntax(
            "write `postgres://`, `http://`, `registry://` or `tcp://`, and the HOST:PORT that \
             the application uses, without credentials or a path. Append `=HOST:PORT` if the \
             server is elsewhere, or `=stub` for HTTP without a server",
        ))
    }
}

impl Dependency {
    fn parse(text: &str) -> Option<Self> {
        let (scheme, rest) = text.split_once("://")?;
        let (protocol, default_port) = match scheme {
            "postgres" | "postgresql" => (Protocol::Postgres, "5432"),
            "http" => (Protocol::Http, "80"),
            "registry" => (Protocol::Registry, "8081"),
            "tcp" => (Protocol::Tcp, ""),
            _ => return None,
        };

        let split = |address: &str| {
            let (host, port) = address.rsplit_once(':').unwrap_or((address, default_port));
            let is_host = !host.is_empty() && !host.contains(['@', '/']);
            is_host.then_some((host.to_lowercase(), port.parse::<u16>().ok()?))
        };

        let (address, server) = rest.split_once('=').unwrap_or((rest, rest));
        let server = match server.strip_prefix("stub:").or((server == "stub").then_some("{}")) {
            Some(_) if matches!(protocol, Protocol::Postgres | Protocol::Tcp) => return None,
            Some(body) => DependencyServer::Stub(body.to_owned()),
            None => split(server)
                .map(|(host, port)| DependencyServer::Real(format!("{host}:{port}")))?,
        };

        if address.starts_with('/') {
            return Some(Self { protocol, address: address.to_owned(), server });
        }
        let (host, port) = split(address)?;
        // All spellings of the loopback address name the same dependency.
        let is_loopback = host.starts_with("127.") || host == "[::1]" || host == "0.0.0.0";
        let host = if is_loopback { "localhost" } else { &host };
        Some(Self { protocol, address: format!("{host}:{port}"), server })
    }
}

/// `call-fault`: a fault in one call to a dependency, or in one change to a file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallFault {
    /// The name of the call, as `rehearsal test --verbose` lists it: `postgres: COMMIT`.
    pub call: String,
    /// Which of the calls with that name is affected, counted from 1 once the input has started.
    pub nth: u64,
    /// The fault.
    pub action: CallAction,
}

/// The kinds of [`CallFault`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CallAction {
    /// The application is killed, and the call has no effect.
    KillBefore,
    /// The call takes effect, and the application is killed before it sees the response.
    KillAfter,
    /// The call blocks for 12 s without taking effect, and then the application is killed.
    Hang,
    /// The call has no effect, and fails with HTTP status 503, a closed connection or `ENOSPC`.
    Fail,
    /// A PostgreSQL statement fails with a deadlock, and its connection stays open. For other
    /// calls, this is the same as `Fail`.
    Deadlock,
    /// The call takes effect, but its connection is closed instead of the response.
    LoseResponse,
    /// The call fails, and so do all calls to the same dependency for 60 s.
    Outage,
}

/// The values of `do` in a `call-fault`.
pub const CALL_ACTIONS: [(&str, CallAction); 7] = [
    ("kill-before", CallAction::KillBefore),
    ("kill-after", CallAction::KillAfter),
    ("hang", CallAction::Hang),
    ("fail", CallAction::Fail),
    ("deadlock", CallAction::Deadlock),
    ("lose-response", CallAction::LoseResponse),
    ("outage", CallAction::Outage),
];

impl CallAction {
    /// Describes this fault in `call`, as in the title of an injection point.
    pub fn describe(self, call: &str) -> String {
        match self {
            Self::KillBefore => format!("kill the application before {call}"),
            Self::KillAfter => format!("kill the application after {call}"),
            Self::Hang => format!("block {call}, then kill the application"),
            Self::Fail => format!("fail {call}"),
            Self::Deadlock => format!("return a deadlock error for {call}"),
            Self::LoseResponse => format!("lose the response to {call}"),
            Self::Outage => format!("start a one-minute outage at {call}"),
        }
    }
}

impl fmt::Display for CallFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.action.describe(&format!("`{}` (call {})", self.call, self.nth)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dependency_has_an_address_and_a_server() {
        let real = |address: &str| DependencyServer::Real(address.to_owned());
        for (text, address, server) in [
            ("postgres://DB", "db:5432", real("db:5432")),
            ("tcp://127.0.0.1:6379", "localhost:6379", real("127.0.0.1:6379")),
            ("postgres:///run/.s.PGSQL.5432=db:1", "/run/.s.PGSQL.5432", real("db:1")),
            ("http://pay=stub:a=b", "pay:80", DependencyServer::Stub("a=b".to_owned())),
        ] {
            let found: Dependency = text.parse().expect("the syntax is valid");
            assert_eq!((found.address.as_str(), found.server), (address, server));
        }
        for text in
            ["db:5432", "tcp://db", "postgres://db=stub", "postgres://me:pw@db:1", "http://a/b"]
        {
            assert!(text.parse::<Dependency>().is_err(), "{text}");
        }
    }
}
