//! The four-letter words (`FourLetterCommands`): a client sends one instead of a ConnectRequest,
//! and the server responds with text and closes the connection.
//!
//! The output formats match 3.8.0. JVM-specific information is omitted, as are `gtmk`, `stmk` and
//! `hash`. The state machine does not know its clients' ports, so they are shown as 0.

use machine::{Conn, SortedMap};

use super::server_cnxn::ServerCnxn;
use super::zookeeper_server::ZooKeeperServer;
use crate::config::QuorumPeerConfig;
use crate::data_tree::WatchKind;
use crate::event::Cx;
use crate::opcode;
use crate::release::FourLetterWords;

/// The role of a server that serves clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServerMode {
    Standalone,
    Leader { learners: usize, synced_followers: usize, synced_observers: usize },
    Follower,
    Observer,
    ReadOnly,
}

impl ServerMode {
    fn name(self) -> &'static str {
        match self {
            Self::Standalone => "standalone",
            Self::Leader { .. } => "leader",
            Self::Follower => "follower",
            Self::Observer => "observer",
            Self::ReadOnly => "read-only",
        }
    }
}

/// Executes a four-letter word and closes the connection. `mode` is `None` while the server is not
/// serving clients.
pub fn execute(
    word: &str,
    conn: Conn,
    mode: Option<ServerMode>,
    server: &mut ZooKeeperServer,
    cx: &mut Cx,
) {
    let config = &server.config;
    let text = match (word, mode) {
        _ if !is_enabled(word, config) => {
            format!("{word} is not executed because it is not in the whitelist.\n")
        }
        ("ruok", _) => "imok".to_owned(),
        ("envi", _) => format!("Environment:\nzookeeper.version={}\n", version(config)),
        ("isro", None) => "null".to_owned(),
        ("isro", Some(ServerMode::ReadOnly)) => "ro".to_owned(),
        ("isro", _) => "rw".to_owned(),
        (_, None) => "This ZooKeeper instance is not currently serving requests\n".to_owned(),
        ("srvr" | "stat", Some(mode)) => stat(word == "stat", mode, server),
        ("mntr", Some(mode)) => mntr(mode, server),
        ("conf", Some(mode)) => conf(mode, config, cx),
        ("cons", _) => connections(true, server),
        ("dump", _) => dump(server),
        ("wchs" | "wchc" | "wchp", _) => watches(word, server),
        ("dirs", _) => {
            let data = dir_size(&config.data_dir, cx);
            let log = dir_size(&config.data_log_dir, cx);
            format!("datadir_size: {data}\nlogdir_size: {log}\n")
        }
        ("srst", _) => {
            server.cnxn_factory.reset_stats();
            "Server stats reset.\n".to_owned()
        }
        ("crst", _) => {
            server.cnxn_factory.reset_connection_stats();
            "Connection stats reset.\n".to_owned()
        }
        _ => format!("{word} is not a command of this server.\n"),
    };
    server.cnxn_factory.respond_to_command(conn, text, &mut server.db, cx);
}

fn is_enabled(word: &str, config: &QuorumPeerConfig) -> bool {
    let is_listed = match (&config.commands_whitelist, config.release.four_letter_words) {
        (_, FourLetterWords::All) => true,
        (Some(list), _) => list.split(',').any(|listed| ["*", word].contains(&listed.trim())),
        (None, FourLetterWords::ListedOrMost) => !matches!(word, "wchc" | "wchp"),
        (None, FourLetterWords::Listed) => false,
    };
    is_listed || word == "srvr" || (word == "isro" && config.read_only_mode_enabled)
}

/// The version string. Its commit hash and build date are not those of a real release.
fn version(config: &QuorumPeerConfig) -> String {
    let number = config.release.reported_version;
    format!("{number}-rehearsal, built on 1970-01-01 00:00 UTC")
}

fn stat(with_clients: bool, mode: ServerMode, server: &ZooKeeperServer) -> String {
    let mut text = format!("Zookeeper version: {}\n", version(&server.config));
    if mode == ServerMode::ReadOnly {
        text += "READ-ONLY mode; serving only read-only clients\n";
    }
    if with_clients {
        text += &format!("Clients:\n{}", connections(false, server));
    }
    let stats = server.cnxn_factory.stats();
    let tree = server.db.tree();
    let (connections, outstanding) = server.cnxn_factory.counts();
    let latency = stats.latency_ms;
    let size = stats.proposal_size;
    text +=
        &format!("Latency min/avg/max: {}/{}/{}\n", latency.min, latency.average(), latency.max);
    text += &format!("Received: {}\nSent: {}\n", stats.packets_received, stats.packets_sent);
    text += &format!("Connections: {connections}\nOutstanding: {outstanding}\n");
    text += &format!("Zxid: {}\nMode: {}\n", tree.last_zxid(), mode.name());
    text += &format!("Node count: {}\n", tree.node_count());
    if let ServerMode::Leader { .. } = mode {
        let sizes = format!("{}/{}/{}", size.last, size.min, size.max);
        let sizes = if size.count == 0 { "-1/-1/-1" } else { &sizes };
        text += &format!("Proposal sizes last/min/max: {sizes}\n");
    }
    text
}

fn mntr(mode: ServerMode, server: &ZooKeeperServer) -> String {
    let stats = server.cnxn_factory.stats();
    let tree = server.db.tree();
    let (connections, outstanding) = server.cnxn_factory.counts();
    let ephemerals = tree.sessions().keys().flat_map(|session| tree.ephemerals_of(*session));
    let sizes =
        tree.iter().map(|(path, node)| path.len() + node.data().map_or(0, |data| data.len()));
    let mut text = String::new();
    let mut line =
        |key: &str, value: &dyn std::fmt::Display| text += &format!("zk_{key}\t{value}\n");
    line("version", &version(&server.config));
    line("server_state", &mode.name());
    line("avg_latency", &stats.latency_ms.average());
    line("max_latency", &stats.latency_ms.max);
    line("min_latency", &stats.latency_ms.min);
    line("packets_received", &stats.packets_received);
    line("packets_sent", &stats.packets_sent);
    line("num_alive_connections", &connections);
    line("outstanding_requests", &outstanding);
    line("znode_count", &tree.node_count());
    line("watch_count", &tree.watches.iter().count());
    line("ephemerals_count", &ephemerals.count());
    line("approximate_data_size", &sizes.sum::<usize>());
    line("global_sessions", &tree.sessions().len());
    if let ServerMode::Leader { learners, synced_followers, synced_observers } = mode {
        line("learners", &learners);
        line("synced_followers", &synced_followers);
        line("synced_observers", &synced_observers);
    }
    text
}

fn conf(mode: ServerMode, config: &QuorumPeerConfig, cx: &mut Cx) -> String {
    let address = config.client_port_address.as_deref().unwrap_or_default();
    let own = config.servers.get(&config.id);
    let mut text = String::new();
    let mut line = |key: &str, value: &dyn std::fmt::Display| text += &format!("{key}={value}\n");
    line("clientPort", &address.rsplit(':').next().unwrap_or_default());
    line("secureClientPort", &-1);
    line("dataDir", &format!("{}/version-2", config.data_dir));
    line("dataDirSize", &dir_size(&config.data_dir, cx));
    line("dataLogDir", &format!("{}/version-2", config.data_log_dir));
    line("dataLogSize", &dir_size(&config.data_log_dir, cx));
    line("tickTime", &config.tick_time.as_millis());
    line("maxClientCnxns", &config.max_client_cnxns);
    line("minSessionTimeout", &config.min_session_timeout.as_millis());
    line("maxSessionTimeout", &config.max_session_timeout.as_millis());
    line("clientPortListenBacklog", &-1);
    line("serverId", &own.map_or(0, |_| config.id.0));
    let Some(own) = own else { return text };
    line("initLimit", &config.init_limit);
    line("syncLimit", &config.sync_limit);
    line("electionAlg", &3);
    line("electionPort", &own.election_port);
    line("quorumPort", &own.quorum_port);
    line("peerType", &u8::from(own.is_observer));
    if mode == ServerMode::ReadOnly {
        return text;
    }
    text += "membership: \n";
    for (id, server) in &config.servers {
        let role = if server.is_observer { "observer" } else { "participant" };
        let host = &server.host;
        let quorum = server.quorum_port;
        let election = server.election_port;
        text += &format!("server.{id}={host}:{quorum}:{election}:{role}\n");
    }
    text + "version=0"
}

fn dir_size(dir: &str, cx: &mut Cx) -> u64 {
    let names = cx.disk().list(&format!("{dir}/version-2")).unwrap_or_default();
    names.iter().filter_map(|name| cx.disk().len(&format!("{dir}/version-2/{name}")).ok()).sum()
}

/// `ServerCnxn.dumpConnectionInfo`
fn connections(in_full: bool, server: &ZooKeeperServer) -> String {
    let mut text = String::new();
    for cnxn in server.cnxn_factory.connections().values() {
        let ServerCnxn { remote_host, stats, established_ms, last_response: last, .. } = cnxn;
        let reads = u8::from(cnxn.session().is_some());
        let queued = cnxn.outstanding_requests();
        text += &format!(" /{remote_host}:0[{reads}](queued={queued}");
        text += &format!(",recved={},sent={}", stats.packets_received, stats.packets_sent);
        if in_full && let Some((session, timeout_ms)) = cnxn.session() {
            let operation = abbreviation(last.opcode);
            let latency = stats.latency_ms;
            text += &format!(",sid={session},lop={operation},est={established_ms},to={timeout_ms}");
            text += &format!(",lcxid={:#x},lzxid={},lresp={}", last.cxid, last.zxid, last.at_ms);
            text += &format!(",llat={},minlat={}", latency.last, latency.min);
            let average = latency.total / latency.count.max(1);
            text += &format!(",avglat={average},maxlat={}", latency.max);
        }
        text += ")\n";
    }
    text + "\n"
}

/// `lastOp` of `FinalRequestProcessor`.
fn abbreviation(code: i32) -> &'static str {
    match code {
        opcode::PING => "PING",
        opcode::CREATE_SESSION => "SESS",
        opcode::MULTI => "MULT",
        opcode::CREATE | opcode::CREATE2 | opcode::CREATE_CONTAINER | opcode::CREATE_TTL => "CREA",
        opcode::DELETE => "DELE",
        opcode::SET_DATA => "SETD",
        opcode::SET_ACL => "SETA",
        opcode::SYNC => "SYNC",
        opcode::EXISTS => "EXIS",
        opcode::GET_DATA => "GETD",
        opcode::SET_WATCHES => "SETW",
        opcode::GET_ACL => "GETA",
        opcode::GET_CHILDREN | opcode::GET_CHILDREN2 => "GETC",
        _ => "NA",
    }
}

/// Lists sessions as a follower does, without session or connection expiry times.
fn dump(server: &ZooKeeperServer) -> String {
    let tree = server.db.tree();
    let mut text = format!("SessionTracker dump:\nGlobal Sessions({}):\n", tree.sessions().len());
    let mut owners = Vec::new();
    for (session, timeout_ms) in tree.sessions() {
        text += &format!("{session}\t{timeout_ms}ms\n");
        let paths: String =
            tree.ephemerals_of(*session).map(|path| format!("\t{path}\n")).collect();
        owners.extend((!paths.is_empty()).then(|| format!("{session}:\n{paths}")));
    }
    text += &format!("ephemeral nodes dump:\nSessions with Ephemerals ({}):\n", owners.len());
    text + &owners.concat()
}

/// Lists watches. As in the real server, child watches are omitted (`DataTree.dumpWatches`).
fn watches(word: &str, server: &ZooKeeperServer) -> String {
    let mut by_session = SortedMap::<_, String>::new();
    let mut by_path = SortedMap::new();
    let mut total = 0;
    for (kind, path, conn) in server.db.tree().watches.iter() {
        let session = server.cnxn_factory.connections().get(&conn).and_then(ServerCnxn::session);
        if kind != WatchKind::Children
            && let Some((session, _)) = session
        {
            *by_session.entry(session.to_string()).or_default() += &format!("\t{path}\n");
            let sessions: &mut String = by_path.entry(path.to_string()).or_default();
            *sessions += &format!("\t{session}\n");
            total += 1;
        }
    }
    if word == "wchs" {
        let connections = by_session.len();
        let paths = by_path.len();
        return format!(
            "{connections} connections watching {paths} paths\nTotal watches:{total}\n"
        );
    }
    let table = if word == "wchc" { by_session } else { by_path };
    table.iter().map(|(key, lines)| format!("{key}\n{lines}")).collect::<String>() + "\n"
}
