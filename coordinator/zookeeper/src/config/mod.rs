//! The configuration of one server, as in `zoo.cfg` and `myid`.
//!
//! Takes keys and values as text, and returns typed values or the error that ZooKeeper would
//! report. The syntax of the file itself (comments, escapes, line numbers) is not parsed here.

mod keys;
mod parse;
mod server_line;
use std::fmt;
use std::sync::Arc;

use machine::{Duration, SortedMap, defect};

use crate::id::ServerId;
use crate::mechanism::Mechanisms;
use crate::quorum::{ServerGroups, Voters};
pub use crate::release::ZooCfgSyntax;
use crate::release::ZooKeeperRelease;

/// Everything that a server needs to know before it starts. The defaults are those of `zoo.cfg`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuorumPeerConfig {
    /// `myid`. A standalone server does not need one, and uses id 1 to generate session ids.
    pub id: ServerId,
    /// `tickTime`: 3000 ms if unset.
    pub tick_time: Duration,
    /// `initLimit`, in ticks.
    pub init_limit: u64,
    /// `syncLimit`, in ticks.
    pub sync_limit: u64,
    /// `dataDir`: snapshots, epochs, myid.
    pub data_dir: String,
    /// `dataLogDir`: transaction logs; the same as `data_dir` if unset.
    pub data_log_dir: String,
    /// `clientPortAddress:clientPort`, with `0.0.0.0` if the address is unset; `None` if the server
    /// accepts no clients.
    pub client_port_address: Option<String>,
    /// `server.N`; empty means standalone.
    pub servers: SortedMap<ServerId, QuorumServer>,
    /// `group.N` and `weight.N`; `None` if a quorum is a majority of the servers.
    pub groups: Option<ServerGroups>,
    /// `maxClientCnxns`, the connection limit per client address. 0 means no limit; 60 if unset.
    pub max_client_cnxns: u64,
    /// `minSessionTimeout`: 2 ticks if unset.
    pub min_session_timeout: Duration,
    /// `maxSessionTimeout`: 20 ticks if unset.
    pub max_session_timeout: Duration,
    /// `snapCount`: transactions between snapshots, 100 000 if unset.
    pub snap_count: u64,
    /// `autopurge.snapRetainCount`: 3 if unset, never less.
    pub snap_retain_count: u64,
    /// `autopurge.purgeInterval` in hours; 0 is off.
    pub purge_interval_hours: u64,
    /// `forceSync`: with `no`, transactions are acknowledged before they are synced.
    pub force_sync: bool,
    /// `cnxTimeout`, the connect timeout for the election port: 5 s if unset.
    pub cnx_timeout: Duration,
    /// `4lw.commands.whitelist`; the default depends on the version.
    pub commands_whitelist: Option<String>,
    /// `extendedTypesEnabled`: whether TTL znodes may be created.
    pub extended_types_enabled: bool,
    /// The system property `readonlymode.enabled`, which `zoo.cfg` cannot set.
    pub read_only_mode_enabled: bool,
    /// The system property `znode.container.checkIntervalMs`: one minute by default.
    pub container_check_interval: Duration,
    pub mechanisms: Mechanisms,
    pub release: &'static ZooKeeperRelease,
    /// All settings as they were written.
    pub originals: Arc<SortedMap<String, String>>,
}

/// One `server.N` line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuorumServer {
    pub host: String,
    /// The port on which the leader accepts followers (2888).
    pub quorum_port: u16,
    /// The port for leader election (3888).
    pub election_port: u16,
    /// Whether the server is an observer, which follows the leader without voting.
    pub is_observer: bool,
}

impl QuorumPeerConfig {
    /// Whether the server runs without an ensemble.
    pub fn is_standalone(&self) -> bool {
        self.servers.is_empty()
    }

    /// Whether this server follows the leader without voting.
    pub fn is_observer(&self) -> bool {
        self.servers.get(&self.id).is_some_and(|server| server.is_observer)
    }

    #[cfg(test)]
    pub(crate) fn standalone() -> Self {
        let properties = [("dataDir", "/data"), ("clientPort", "2181"), ("tickTime", "2000")]
            .map(|(key, value)| (key.to_owned(), value.to_owned()));
        let parsed = Self::from_properties(
            &properties,
            None,
            ZooKeeperRelease::DEFAULT,
            Mechanisms::default(),
        );
        parsed.expect("the properties are valid").0
    }

    /// The voting servers and their quorum rule.
    pub fn voters(&self) -> Voters {
        if self.is_standalone() {
            return Voters::majority([self.id]);
        }
        let voting = self.servers.iter().filter(|(_, server)| !server.is_observer);
        let members = voting.map(|(id, _)| *id);
        match &self.groups {
            Some(groups) => Voters::hierarchical(members, groups.clone()),
            None => {
                defect!(self.mechanisms, HalfIsQuorum => {
                    let members: Vec<_> = members.collect();
                    return Voters::with_quorum_size(members.clone(), members.len() / 2);
                });
                Voters::majority(members)
            }
        }
    }

    /// How long the leader and a follower wait for each other until the follower is synchronised
    /// (`initLimit`).
    pub fn init_timeout(&self) -> Duration {
        self.tick_time.saturating_mul(self.init_limit)
    }

    /// How long the leader and a synchronised follower wait for each other (`syncLimit`).
    pub fn sync_timeout(&self) -> Duration {
        self.tick_time.saturating_mul(self.sync_limit)
    }
}

/// A configuration error that prevents the server from starting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigError {
    /// The key with the error; `None` if a required key is missing.
    pub key: Option<String>,
    pub kind: ConfigErrorKind,
    /// The error message. If the real server would reject the configuration, this is ZooKeeper's
    /// own message.
    pub message: String,
}

/// Whether the real server or only this model rejects the configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConfigErrorKind {
    /// The real server would exit at startup with this message.
    Refused,
    /// The real server would start, but this model does not support the setting.
    NotModelled,
}

impl fmt::Display for ConfigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for ConfigError {}

/// A setting that does not have the effect it appears to have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigWarning {
    pub key: String,
    pub kind: ConfigWarningKind,
    /// A one-sentence message, which is ZooKeeper's own log message if there is one.
    pub message: String,
}

/// The cause of a warning.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConfigWarningKind {
    /// ZooKeeper itself logs this warning at startup.
    Logged,
    /// The key is valid in ZooKeeper, but has no effect here.
    NotModelled,
    /// ZooKeeper does not recognise the key, so it becomes a system property that nothing reads.
    Unknown,
    /// The key is set more than once; the last value is used.
    Repeated,
}

impl fmt::Display for ConfigWarning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}
