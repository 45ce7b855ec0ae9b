//! The configuration of one server, as in `zoo.cfg` and `myid`.
//!
//! Takes keys and values as text, and returns typed values or the error that ZooKeeper would
//! report. The syntax of the file itself (comments, escapes, line numbers) is not parsed here.

mod keys;
mod parse;
mod server_line;
use std::fmt;

use machine::{Duration, SortedMap, defect};

use crate::id::ServerId;
use crate::mechanism::Mechanisms;
use crate::quorum::{ServerGroups, Voters};
pub use crate::release::ZooCfgSyntax;
use crate::release::ZooKeeperRelease;

/// Everything that a server needs to know before it starts. The defaults are those of `zoo.cfg`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuorumPeerConfig {
    /// `myid`. A standalone server does not need one; its session ids are made with id 1.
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
    /// `clientPortAddress:clientPort`, with `0.0.0.0` if the address is unset; `None` for no
    /// clients.
    pub client_port_address: Option<String>,
    /// `server.N`; empty means standalone.
    pub servers: SortedMap<ServerId, QuorumServer>,
    /// `group.N` and `weight.N`; `None` if a quorum is a majority of the servers.
    pub groups: Option<ServerGroups>,
    /// `maxClientCnxns` from one address; 0 is no limit. 60 if unset.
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
    /// `cnxTimeout` of the election port: 5 s if unset.
    pub cnx_timeout: Duration,
    /// `4lw.commands.whitelist`; the default depends on the version.
    pub commands_whitelist: Option<String>,
    /// `extendedTypesEnabled`: whether TTL znodes may be created.
    pub extended_types_enabled: bool,
    /// The system property `readonlymode.enabled`, which `zoo.cfg` cannot set.
    pub read_only_mode_enabled: bool,
    /// The system property `znode.container.checkIntervalMs`: a minute.
    pub container_check_interval: Duration,
    pub mechanisms: Mechanisms,
    pub release: &'static ZooKeeperRelease,
}

/// One `server.N` line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuorumServer {
    pub host: String,
    /// The port on which the leader accepts followers (2888).
    pub quorum_port: u16,
    /// The port for leader election (3888).
    pub election_port: u16,
    /// Whether it follows the leader without voting.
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

    /// The voting servers, and which of them are a quorum.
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

    /// How long leader and follower wait for each other until the follower is synchronised.
    pub fn init_timeout(&self) -> Duration {
        self.tick_time.saturating_mul(self.init_limit)
    }

    /// How long leader and follower wait for each other afterwards.
    pub fn sync_timeout(&self) -> Duration {
        self.tick_time.saturating_mul(self.sync_limit)
    }
}

/// Why a server with this configuration does not start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigError {
    /// The key with the error; `None` if a required key is missing.
    pub key: Option<String>,
    pub kind: ConfigErrorKind,
    /// ZooKeeper's own message where the real server would refuse the configuration.
    pub message: String,
}

/// Whether the real server or this model refuses a configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConfigErrorKind {
    /// The real server would exit at start with this message.
    Refused,
    /// The real server would start; this one does not support the setting.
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
    /// One sentence: ZooKeeper's own log message where there is one.
    pub message: String,
}

/// Why there is a warning.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConfigWarningKind {
    /// ZooKeeper itself logs it at start.
    Logged,
    /// ZooKeeper knows the key; it has no effect here.
    NotModelled,
    /// ZooKeeper does not know the key: it becomes a system property that nothing reads.
    Unknown,
    /// The key is set more than once; the last value is used.
    Repeated,
}

impl fmt::Display for ConfigWarning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}
