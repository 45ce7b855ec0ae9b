//! Parses keys and values into a [`QuorumPeerConfig`] (`QuorumPeerConfig.parseProperties`).
//!
//! This includes the keys that ZooKeeper reads as system properties (`snapCount`, `forceSync`,
//! `cnxTimeout`), because `zoo.cfg` may contain them. Errors are reported in file order, whereas
//! Java reports them in hash table order.

use std::sync::Arc;

use machine::{Duration, SortedMap, SortedSet};

use super::ConfigErrorKind::{NotModelled, Refused};
use super::server_line::{self, PropertyError, ServerLine, integer, port_number};
use super::{
    ConfigError, ConfigErrorKind, ConfigWarning, ConfigWarningKind, QuorumPeerConfig, ZooCfgSyntax,
    keys,
};
use crate::id::ServerId;
use crate::mechanism::Mechanisms;
use crate::quorum::ServerGroups;
use crate::release::ZooKeeperRelease;

impl QuorumPeerConfig {
    /// Parses the configuration that a server of this release would read from these settings and
    /// its `myid` file.
    ///
    /// With zero or one `server.N` lines, the server is standalone. Every setting that has no
    /// effect produces a warning.
    ///
    /// # Errors
    /// Fails with the message that the real server would exit with ([`ConfigErrorKind::Refused`]),
    /// or if an unmodelled setting would invalidate the results ([`ConfigErrorKind::NotModelled`]),
    /// such as a separate dynamic config file or multiple addresses for one server.
    pub fn from_properties(
        properties: &[(String, String)],
        myid: Option<&str>,
        release: &'static ZooKeeperRelease,
        mechanisms: Mechanisms,
    ) -> Result<(Self, Vec<ConfigWarning>), ConfigError> {
        Self::from_properties_as(release.syntax, properties, myid, release, mechanisms)
    }

    /// Like [`QuorumPeerConfig::from_properties`], for a file that uses the syntax of a different
    /// version from the simulated release.
    ///
    /// # Errors
    /// See [`QuorumPeerConfig::from_properties`].
    pub fn from_properties_as(
        syntax: ZooCfgSyntax,
        properties: &[(String, String)],
        myid: Option<&str>,
        release: &'static ZooKeeperRelease,
        mechanisms: Mechanisms,
    ) -> Result<(Self, Vec<ConfigWarning>), ConfigError> {
        let mut draft = ConfigDraft::new(syntax, release, mechanisms);
        for (key, value) in properties {
            let key = key.trim();
            let value = value.trim();
            if !draft.keys_seen.insert(key) {
                let message = format!("`{key}` is set more than once: the last value is used");
                draft.warn(key, ConfigWarningKind::Repeated, message);
            }
            let result = draft.set_property(key, value);
            result.map_err(|(kind, message)| error(Some(key), kind, message))?;
        }
        draft.config.originals = Arc::new(properties.iter().cloned().collect());
        draft.finish(myid)
    }
}

fn error(key: Option<&str>, kind: ConfigErrorKind, message: impl Into<String>) -> ConfigError {
    ConfigError { key: key.map(str::to_owned), kind, message: message.into() }
}

/// The settings read so far.
struct ConfigDraft<'a> {
    syntax: ZooCfgSyntax,
    keys_seen: SortedSet<&'a str>,
    warnings: Vec<ConfigWarning>,
    /// Complete except for the fields below, which depend on each other.
    config: QuorumPeerConfig,
    servers: SortedMap<ServerId, ServerLine>,
    data_dir: Option<String>,
    data_log_dir: Option<String>,
    client_port: u16,
    client_port_address: Option<String>,
    min_session_timeout: Option<Duration>,
    max_session_timeout: Option<Duration>,
    standalone_enabled: bool,
    groups: ServerGroups,
    /// `quorumListenOnAllIPs`
    listens_on_all_addresses: bool,
    /// Whether `peerType` is `observer`.
    peer_type: Option<bool>,
}

impl ConfigDraft<'_> {
    fn new(
        syntax: ZooCfgSyntax,
        release: &'static ZooKeeperRelease,
        mechanisms: Mechanisms,
    ) -> Self {
        let config = QuorumPeerConfig {
            id: ServerId(1),
            tick_time: Duration::from_millis(3_000),
            init_limit: 0,
            sync_limit: 0,
            data_dir: String::new(),
            data_log_dir: String::new(),
            client_port_address: None,
            servers: SortedMap::new(),
            groups: None,
            max_client_cnxns: 60,
            min_session_timeout: Duration::ZERO,
            max_session_timeout: Duration::ZERO,
            snap_count: 100_000,
            snap_retain_count: 3,
            purge_interval_hours: 0,
            force_sync: true,
            cnx_timeout: Duration::from_millis(5_000),
            commands_whitelist: None,
            extended_types_enabled: false,
            read_only_mode_enabled: false,
            container_check_interval: Duration::from_secs(60),
            mechanisms,
            release,
            originals: Arc::default(),
        };
        Self {
            syntax,
            keys_seen: SortedSet::new(),
            warnings: Vec::new(),
            config,
            servers: SortedMap::new(),
            data_dir: None,
            data_log_dir: None,
            client_port: 0,
            client_port_address: None,
            min_session_timeout: None,
            max_session_timeout: None,
            standalone_enabled: true,
            groups: ServerGroups::default(),
            listens_on_all_addresses: false,
            peer_type: None,
        }
    }

    fn is_dynamic(&self) -> bool {
        self.syntax == ZooCfgSyntax::V3_5
    }

    fn warn(&mut self, key: &str, kind: ConfigWarningKind, message: impl Into<String>) {
        self.warnings.push(ConfigWarning { key: key.to_owned(), kind, message: message.into() });
    }

    fn set_property(&mut self, key: &str, value: &str) -> Result<(), PropertyError> {
        let or_zero = |number: i64| u64::try_from(number).unwrap_or(0);
        let config = &mut self.config;
        match key {
            "dataDir" => self.data_dir = Some(value.to_owned()),
            "dataLogDir" => self.data_log_dir = Some(value.to_owned()),
            "clientPort" => self.client_port = port_number(value)?,
            "clientPortAddress" => self.client_port_address = Some(value.to_owned()),
            "tickTime" => config.tick_time = Duration::from_millis(non_negative(key, value)?),
            "initLimit" => config.init_limit = non_negative(key, value)?,
            "syncLimit" => config.sync_limit = non_negative(key, value)?,
            "maxClientCnxns" => config.max_client_cnxns = or_zero(integer(value)?),
            "minSessionTimeout" => self.min_session_timeout = session_bound(key, value)?,
            "maxSessionTimeout" => self.max_session_timeout = session_bound(key, value)?,
            "autopurge.snapRetainCount" => {
                let count = integer(value)?;
                config.snap_retain_count = or_zero(count).max(3);
                if count < 3 {
                    let message =
                        format!("Invalid autopurge.snapRetainCount: {count}. Defaulting to 3");
                    self.warn(key, ConfigWarningKind::Logged, message);
                }
            }
            "autopurge.purgeInterval" => config.purge_interval_hours = or_zero(integer(value)?),
            "snapCount" => self.set_snap_count(key, value),
            "4lw.commands.whitelist" => config.commands_whitelist = Some(value.to_owned()),
            "extendedTypesEnabled" => {
                config.extended_types_enabled = value.eq_ignore_ascii_case("true")
            }
            "forceSync" => config.force_sync = value == "yes",
            "cnxTimeout" => config.cnx_timeout = Duration::from_millis(non_negative(key, value)?),
            "standaloneEnabled" if self.is_dynamic() => {
                self.standalone_enabled = value.to_lowercase().parse().map_err(|_| {
                    let choose = "Choose 'true' or 'false.'";
                    (Refused, format!("Invalid option {value} for standalone mode. {choose}"))
                })?;
            }
            "dynamicConfigFile" if self.is_dynamic() => {
                let message = "the dynamic configuration file was not provided: copy its server \
                     lines into this file";
                return Err((NotModelled, message.to_owned()));
            }
            "quorumListenOnAllIPs" => {
                self.listens_on_all_addresses = value.eq_ignore_ascii_case("true");
            }
            "peerType" => {
                self.peer_type = Some(server_line::is_observer(value, value)?);
            }
            _ if key.starts_with("server.") => self.set_server(key, value)?,
            _ if key.starts_with("group") => self.set_group(key, value)?,
            _ if key.starts_with("weight") => {
                let weight = u64::try_from(long(value)?).map_err(|_| {
                    (NotModelled, format!("a negative weight is not modelled: {key}={value}"))
                })?;
                self.groups.weights.insert(numbered(key)?, weight);
            }
            _ if keys::is_known_but_not_modelled(key) => {
                let message = format!(
                    "`{key}` is a valid ZooKeeper setting, but is not modelled and has no effect \
                     here"
                );
                self.warn(key, ConfigWarningKind::NotModelled, message);
            }
            _ => {
                let hint = keys::closest_key(key).map(|near| format!("; did you mean `{near}`?"));
                let hint = hint.unwrap_or_default();
                let message =
                    format!("ZooKeeper does not recognise `{key}`: it has no effect{hint}");
                self.warn(key, ConfigWarningKind::Unknown, message);
            }
        }
        Ok(())
    }

    fn set_snap_count(&mut self, key: &str, value: &str) {
        let message = match integer(value) {
            Ok(count @ 2..) => {
                self.config.snap_count = count.unsigned_abs();
                return;
            }
            Ok(_) => {
                self.config.snap_count = 2;
                "SnapCount should be 2 or more. Now, snapCount is reset to 2".to_owned()
            }
            Err(_) => format!("snapCount={value} is not a number: 100000 is used"),
        };
        self.warn(key, ConfigWarningKind::Logged, message);
    }

    fn set_server(&mut self, key: &str, value: &str) -> Result<(), PropertyError> {
        let number = key.strip_prefix("server.").unwrap_or(key);
        let id: i64 =
            number.parse().map_err(|_| (Refused, format!("For input string: \"{number}\"")))?;
        let id = u64::try_from(id)
            .map_err(|_| (NotModelled, format!("a negative server id is not modelled: {key}")))?;
        let line = match self.syntax {
            ZooCfgSyntax::V3_5 => server_line::read_dynamic(value)?,
            ZooCfgSyntax::V3_4 => server_line::read_static(value)?,
        };
        self.servers.insert(ServerId(id), line);
        Ok(())
    }

    /// Parses a group definition such as `group.1=1:2:3`.
    fn set_group(&mut self, key: &str, value: &str) -> Result<(), PropertyError> {
        let ServerId(group) = numbered(key)?;
        for server in value.split(':') {
            let server = server_id(server)?;
            if self.groups.group_of.insert(server, group).is_some() {
                return Err((Refused, format!("Server {server}is in multiple groups")));
            }
        }
        Ok(())
    }

    /// Runs the validation that ZooKeeper performs after reading all settings.
    fn finish(
        mut self,
        myid: Option<&str>,
    ) -> Result<(QuorumPeerConfig, Vec<ConfigWarning>), ConfigError> {
        let refused = |message: &str| error(None, Refused, message);
        let data_dir = self.data_dir.take().ok_or_else(|| refused("dataDir is not set"))?;
        let mut client_address = self.client_address()?;
        if self.config.tick_time == Duration::ZERO {
            return Err(error(Some("tickTime"), Refused, "tickTime is not set"));
        }
        self.set_session_bounds()?;
        let is_ensemble = self.is_ensemble()?;
        let id = self.read_myid(myid, is_ensemble, &data_dir)?;
        if self.is_dynamic()
            && let Some(id) = id
            && let Some(own) = self.servers.get(&id)
        {
            let own = own.client_port_address.clone();
            client_address = agreed_client_address(client_address, own, id)?;
        }
        if client_address.is_none() {
            let message = "clientPort is not set, so the server accepts no client connections";
            self.warn("clientPort", ConfigWarningKind::Logged, message);
        }
        self.check_peer_type(id);
        let mut config = self.config;
        if is_ensemble {
            config.groups = Some(self.groups).filter(|groups| !groups.group_of.is_empty());
            config.id = id.unwrap_or(config.id);
            let servers = self.servers.iter();
            config.servers =
                servers.filter_map(|(id, line)| Some((*id, line.quorum_server()?))).collect();
            if self.listens_on_all_addresses
                && let Some(own) = config.servers.get_mut(&config.id)
            {
                "0.0.0.0".clone_into(&mut own.host);
            }
        }
        config.client_port_address = client_address;
        config.data_log_dir = self.data_log_dir.unwrap_or_else(|| data_dir.clone());
        config.data_dir = data_dir;
        Ok((config, self.warnings))
    }

    fn client_address(&self) -> Result<Option<String>, ConfigError> {
        match (self.client_port, &self.client_port_address) {
            (0, _) if !self.is_dynamic() => Err(error(None, Refused, "clientPort is not set")),
            (0, Some(_)) => {
                let message = "clientPortAddress is set but clientPort is not set";
                Err(error(Some("clientPortAddress"), Refused, message))
            }
            (0, None) => Ok(None),
            (port, address) => {
                Ok(Some(format!("{}:{port}", address.as_deref().unwrap_or("0.0.0.0"))))
            }
        }
    }

    /// 3.4 compares the session timeout bounds before it applies their defaults; an unset bound is
    /// -1.
    fn set_session_bounds(&mut self) -> Result<(), ConfigError> {
        let min = self.min_session_timeout;
        let max = self.max_session_timeout;
        let config = &mut self.config;
        config.min_session_timeout = min.unwrap_or(config.tick_time.saturating_mul(2));
        config.max_session_timeout = max.unwrap_or(config.tick_time.saturating_mul(20));
        let contradict = match self.syntax {
            ZooCfgSyntax::V3_5 => config.min_session_timeout > config.max_session_timeout,
            ZooCfgSyntax::V3_4 => min > max,
        };
        if contradict {
            let message = "minSessionTimeout must not be larger than maxSessionTimeout";
            return Err(error(Some("minSessionTimeout"), Refused, message));
        }
        Ok(())
    }

    /// Returns whether the `server.N` lines define an ensemble, and adds ZooKeeper's warnings about
    /// the number of servers.
    fn is_ensemble(&mut self) -> Result<bool, ConfigError> {
        let first = self.servers.keys().next().map(|id| format!("server.{id}")).unwrap_or_default();
        let participants = self.servers.values().filter(|line| !line.is_observer).count();
        let has_observers = participants < self.servers.len();
        let warning = match participants {
            0 if has_observers && self.standalone_enabled => {
                let message = "Observers w/o participants is an invalid configuration";
                return Err(error(Some(&first), Refused, message));
            }
            1 if has_observers && self.standalone_enabled => {
                let message = "Observers w/o quorum is an invalid configuration";
                return Err(error(Some(&first), Refused, message));
            }
            0 if self.standalone_enabled => return Ok(false),
            0 => {
                let message = "standaloneEnabled = false then number of participants should be >0";
                return Err(error(Some("standaloneEnabled"), Refused, message));
            }
            1 if self.standalone_enabled => {
                let message = "Invalid configuration, only one server specified (ignoring)";
                self.warn(&first, ConfigWarningKind::Logged, message);
                return Ok(false);
            }
            1 | 2 => Some("No server failure will be tolerated. You need at least 3 servers."),
            count if count % 2 == 0 => {
                Some("Non-optimial configuration, consider an odd number of servers.")
            }
            _ => None,
        };
        if let Some(message) = warning {
            self.warn(&first, ConfigWarningKind::Logged, message);
        }
        if self.config.init_limit == 0 {
            return Err(error(None, Refused, "initLimit is not set"));
        }
        if self.config.sync_limit == 0 {
            return Err(error(None, Refused, "syncLimit is not set"));
        }
        if let Some((id, _)) = self.servers.iter().find(|(_, line)| line.election_port.is_none()) {
            let message = format!("Missing election port for server: {id}");
            return Err(error(Some(&format!("server.{id}")), Refused, message));
        }
        let grouped = self.groups.group_of.len();
        if grouped > 0 && grouped != participants {
            let message = "Every server must be in exactly one group";
            return Err(error(Some("group"), Refused, message));
        }
        Ok(true)
    }

    /// The server's own `server.N` line, not `peerType`, determines whether it is an observer.
    fn check_peer_type(&mut self, id: Option<ServerId>) {
        let Some(own) = id.and_then(|id| self.servers.get(&id)) else { return };
        let is_observer = own.is_observer;
        let Some(configured) = self.peer_type.filter(|configured| *configured != is_observer)
        else {
            return;
        };
        let name = |is_observer| if is_observer { "OBSERVER" } else { "PARTICIPANT" };
        let message = format!(
            "Peer type from servers list ({}) doesn't match peerType ({}). Defaulting to servers \
             list.",
            name(is_observer),
            name(configured)
        );
        self.warn("peerType", ConfigWarningKind::Logged, message);
    }

    /// Parses `myid`. A standalone 3.4 server does not read the file at all.
    fn read_myid(
        &self,
        myid: Option<&str>,
        is_ensemble: bool,
        data_dir: &str,
    ) -> Result<Option<ServerId>, ConfigError> {
        let refused = |message: String| Err(error(None, Refused, message));
        let text = match myid {
            None if !is_ensemble => return Ok(None),
            None if self.is_dynamic() => return refused("myid file is missing".to_owned()),
            None => return refused(format!("{data_dir}/myid file is missing")),
            Some(_) if !is_ensemble && !self.is_dynamic() => return Ok(None),
            Some(text) => text,
        };
        let line = text.split(['\r', '\n']).next().unwrap_or_default();
        let Ok(number) = line.parse::<i64>() else {
            let shown = if text.is_empty() { "null" } else { line };
            return refused(format!("serverid {shown} is not a number"));
        };
        let id = u64::try_from(number).ok().map(ServerId);
        match id.filter(|id| !is_ensemble || self.servers.contains_key(id)) {
            None if is_ensemble => refused(format!("My id {number} not in the peer list")),
            id => Ok(id),
        }
    }
}

/// Since 3.5, the client port can be set in `clientPort` or after the semicolon in the server's own
/// `server.N` line. If both are set, they must match.
fn agreed_client_address(
    fixed: Option<String>,
    own: Option<String>,
    id: ServerId,
) -> Result<Option<String>, ConfigError> {
    let (Some(fixed), Some(own)) = (&fixed, &own) else { return Ok(own.or(fixed)) };
    let port_of = |address: &str| address.rsplit(':').next().map(str::to_owned);
    let agree =
        if fixed.starts_with("0.0.0.0:") { port_of(fixed) == port_of(own) } else { fixed == own };
    if agree {
        return Ok(Some(own.clone()));
    }
    let message = format!(
        "client address for this server (id = {id}) in static config file is {fixed} \
         is different from client address found in dynamic file: {own}"
    );
    Err(error(Some("clientPort"), Refused, message))
}

/// Parses the number after the dot in a key such as `weight.3`.
fn numbered(key: &str) -> Result<ServerId, PropertyError> {
    server_id(key.split_once('.').map_or(key, |(_, number)| number))
}

fn server_id(text: &str) -> Result<ServerId, PropertyError> {
    let id = long(text)?;
    let id = u64::try_from(id).map_err(|_| (NotModelled, format!("a negative id: {text}")))?;
    Ok(ServerId(id))
}

/// `Long.parseLong`
fn long(text: &str) -> Result<i64, PropertyError> {
    text.parse().map_err(|_| (Refused, format!("For input string: \"{text}\"")))
}

/// Parses a non-negative number. The real server would accept a negative number and misbehave.
fn non_negative(key: &str, value: &str) -> Result<u64, PropertyError> {
    let number = integer(value)?;
    u64::try_from(number)
        .map_err(|_| (NotModelled, format!("a negative {key} is not modelled: {number}")))
}

/// Parses a session timeout bound; -1 means unset.
fn session_bound(key: &str, value: &str) -> Result<Option<Duration>, PropertyError> {
    match integer(value)? {
        -1 => Ok(None),
        _ => non_negative(key, value).map(|ms| Some(Duration::from_millis(ms))),
    }
}
