//! Connect strings, `host[:port],…[/chroot]`, and the order in which a client tries the hosts.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use machine::{Duration, Rng};

use crate::data_tree::path;

const DEFAULT_PORT: u16 = 2181;

/// How long a client waits after it has tried all servers (`StaticHostProvider.next(1000)`).
const PAUSE_AFTER_ALL_SERVERS: Duration = Duration::from_millis(1_000);

/// The servers that a client connects to, and the chroot that all its paths are relative to.
///
/// The chroot begins at the *first* `/` and extends to the end, for all hosts:
/// `a:2181/kafka,b:2181/kafka` is one host and the chroot `/kafka,b:2181/kafka`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConnectString {
    servers: Vec<Arc<str>>,
    chroot: Option<Arc<str>>,
}

/// Why a connect string is invalid.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConnectStringError {
    /// The byte offset of the error.
    pub position: usize,
    pub message: &'static str,
}

impl fmt::Display for ConnectStringError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "connect string, character {}: {}", self.position + 1, self.message)
    }
}

impl std::error::Error for ConnectStringError {}

impl FromStr for ConnectString {
    type Err = ConnectStringError;

    fn from_str(text: &str) -> Result<Self, ConnectStringError> {
        let (hosts, chroot) = text.split_at(text.find('/').unwrap_or(text.len()));
        let chroot = match chroot {
            "" | "/" => None,
            path => {
                path::validate(path).map_err(|(at, message)| ConnectStringError {
                    position: hosts.len() + at,
                    message,
                })?;
                Some(path.into())
            }
        };
        // Java ignores trailing commas.
        let hosts = hosts.trim_end_matches(',');
        let mut servers = Vec::new();
        let mut at = 0;
        for host in hosts.split(',') {
            servers.push(parse_server(host, at)?);
            at += host.len() + 1;
        }
        Ok(Self { servers, chroot })
    }
}

fn parse_server(text: &str, at: usize) -> Result<Arc<str>, ConnectStringError> {
    let (host, port) = match text.rfind(':') {
        None => (text, DEFAULT_PORT),
        Some(colon) if colon + 1 == text.len() => (&text[..colon], DEFAULT_PORT),
        Some(colon) => {
            let port = text[colon + 1..].parse().map_err(|_| ConnectStringError {
                position: at + colon + 1,
                message: "a port must be a number up to 65535",
            })?;
            (&text[..colon], port)
        }
    };
    if host.is_empty() {
        return Err(ConnectStringError { position: at, message: "a host name is missing" });
    }
    Ok(format!("{host}:{port}").into())
}

impl ConnectString {
    /// The servers in the given order, each as `host:port`. Never empty.
    pub fn servers(&self) -> &[Arc<str>] {
        &self.servers
    }

    /// The znode that all paths are relative to, if it is not the root.
    pub fn chroot(&self) -> Option<&Arc<str>> {
        self.chroot.as_ref()
    }

    /// The same servers without the chroot.
    pub fn without_chroot(&self) -> Self {
        Self { servers: self.servers.clone(), chroot: None }
    }

    /// Converts a client path to the full server path.
    pub fn prepend_chroot(&self, path: &str) -> Arc<str> {
        match &self.chroot {
            None => path.into(),
            Some(chroot) if path == "/" => chroot.clone(),
            Some(chroot) => format!("{chroot}{path}").into(),
        }
    }

    /// Converts a full server path to a client path. A path outside the chroot is returned
    /// unchanged.
    pub fn strip_chroot(&self, path: &Arc<str>) -> Arc<str> {
        match self.chroot.as_deref().and_then(|chroot| path.strip_prefix(chroot)) {
            None => path.clone(),
            Some("") => "/".into(),
            Some(below) if below.starts_with('/') => below.into(),
            Some(_) => path.clone(),
        }
    }
}

impl fmt::Display for ConnectString {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.servers.join(","), self.chroot.as_deref().unwrap_or(""))
    }
}

/// The order in which a client tries its servers: shuffled once, then always the same, with a pause
/// after each unsuccessful round (`StaticHostProvider`).
#[derive(Clone, Debug)]
pub(super) struct StaticHostProvider {
    servers: Vec<Arc<str>>,
    next_index: usize,
    /// A round is complete when the next server is this one.
    round_ends_at: Option<usize>,
}

impl StaticHostProvider {
    pub fn new(connect: &ConnectString, rng: &mut Rng) -> Self {
        let mut servers = connect.servers.clone();
        rng.shuffle(&mut servers);
        Self { servers, next_index: 0, round_ends_at: None }
    }

    /// The next server, and how long to wait before trying it.
    pub fn next(&mut self) -> (Arc<str>, Duration) {
        let current = self.next_index;
        self.next_index = (current + 1) % self.servers.len();
        let pause = match self.round_ends_at {
            Some(end) if end == current => PAUSE_AFTER_ALL_SERVERS,
            _ => Duration::ZERO,
        };
        self.round_ends_at.get_or_insert(0);
        (self.servers[current].clone(), pause)
    }

    /// Called when the most recently tried server accepts the connection. Rounds now end at that
    /// server.
    pub fn on_connected(&mut self) {
        let count = self.servers.len();
        self.round_ends_at = Some((self.next_index + count - 1) % count);
    }
}
