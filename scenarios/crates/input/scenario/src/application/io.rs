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

/// A template for input records. Each part may contain `{id}`, `{uuid}`, `{n}`, `{key}`,
/// `{round}`, and `{hex:00ff}` for arbitrary bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sample {
    /// The record value, or the body of an HTTP request.
    pub value: String,
    /// The record key. The default is `{key}`.
    pub key: Option<String>,
    /// The headers, each as `NAME=VALUE`.
    pub headers: Vec<String>,
    /// The topic. The default is `input`.
    pub topic: Option<String>,
    /// The schema file for this sample's value.
    pub schema: Option<String>,
    /// The schema file for this sample's key.
    pub key_schema: Option<String>,
}

impl Sample {
    /// The record key, or its default.
    pub fn key_template(&self) -> &str {
        self.key.as_deref().unwrap_or("{key}")
    }

    /// Whether the key, the value or a header contains a placeholder, such as `{id}`.
    pub fn uses(&self, placeholder: &str) -> bool {
        self.key_template().contains(placeholder)
            || self.value.contains(placeholder)
            || self.headers.iter().any(|header| header.contains(placeholder))
    }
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

/// The kinds of [`CallFault`]. A lasting fault ends early if the application gives up: its process
/// ends, or it sends the input to the dead-letter topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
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
    /// The call fails, and so do all calls to the same dependency for up to 310 s.
    Outage,
    /// An outage of 20 s, whatever the application does.
    ShortOutage,
    /// An outage starts, and the application is killed after 12 s.
    OutageThenKill,
    /// An outage starts, and the application receives SIGTERM within a second.
    OutageThenStop,
    /// An HTTP call has no effect, and gets status 400.
    Status400,
    /// An HTTP call has no effect, and gets status 429 with `Retry-After: 1`.
    Status429,
    /// An HTTP call has no effect, and gets status 500.
    Status500,
    /// Like `Status429`, for all calls with this name for up to 310 s.
    Repeat429,
    /// Like `Status500`, for all calls with this name for up to 310 s.
    Repeat500,
    /// Like `Fail`, for all calls with this name for up to 70 s.
    RepeatFail,
    /// Like `Deadlock`, for all calls with this name for up to 70 s.
    RepeatDeadlock,
    /// Calls with this name block for up to 310 s. Only those still waiting then take effect.
    Block,
    /// The call takes effect, but its response is withheld for up to 70 s.
    RespondLate,
    /// The instance is paused until its session has expired, and the call takes effect afterwards.
    Pause,
}

/// The values of `do` in a `call-fault`.
pub const CALL_ACTIONS: [(&str, CallAction); 20] = [
    ("kill-before", CallAction::KillBefore),
    ("kill-after", CallAction::KillAfter),
    ("hang", CallAction::Hang),
    ("fail", CallAction::Fail),
    ("deadlock", CallAction::Deadlock),
    ("lose-response", CallAction::LoseResponse),
    ("outage", CallAction::Outage),
    ("short-outage", CallAction::ShortOutage),
    ("outage-then-kill", CallAction::OutageThenKill),
    ("outage-then-stop", CallAction::OutageThenStop),
    ("status-400", CallAction::Status400),
    ("status-429", CallAction::Status429),
    ("status-500", CallAction::Status500),
    ("repeat-429", CallAction::Repeat429),
    ("repeat-500", CallAction::Repeat500),
    ("repeat-fail", CallAction::RepeatFail),
    ("repeat-deadlock", CallAction::RepeatDeadlock),
    ("block", CallAction::Block),
    ("respond-late", CallAction::RespondLate),
    ("pause", CallAction::Pause),
];

impl CallAction {
    /// The status of a fault that only an HTTP call can have.
    pub fn status(self) -> Option<u16> {
        match self {
            Self::Status400 => Some(400),
            Self::Status429 | Self::Repeat429 => Some(429),
            Self::Status500 | Self::Repeat500 => Some(500),
            _ => None,
        }
    }

    /// Describes this fault in `call`, as in the title of an injection point.
    pub fn describe(self, call: &str) -> String {
        match self {
            Self::KillBefore => format!("kill the application before {call}"),
            Self::KillAfter => format!("kill the application after {call}"),
            Self::Hang => format!("block {call}, then kill the application"),
            Self::Fail => format!("fail {call}"),
            Self::Deadlock => format!("return a deadlock error for {call}"),
            Self::LoseResponse => format!("lose the response to {call}"),
            Self::Outage => format!("start an outage at {call}"),
            Self::ShortOutage => format!("start a short outage at {call}"),
            Self::OutageThenKill => format!("start an outage at {call}, then kill the application"),
            Self::OutageThenStop => format!("start an outage at {call}, then send SIGTERM"),
            Self::Status400 => format!("return status 400 for {call}"),
            Self::Status429 => format!("return status 429 for {call}"),
            Self::Status500 => format!("return status 500 for {call}"),
            Self::Repeat429 => format!("keep returning status 429 for {call}"),
            Self::Repeat500 => format!("keep returning status 500 for {call}"),
            Self::RepeatFail => format!("keep failing {call}"),
            Self::RepeatDeadlock => format!("keep returning deadlock errors for {call}"),
            Self::Block => format!("block {call} and its retries"),
            Self::RespondLate => format!("respond late to {call}"),
            Self::Pause => format!("pause an instance at {call} until its session expires"),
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
