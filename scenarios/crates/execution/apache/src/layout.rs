//! The layout of a real cluster on the local machine: node addresses, directories and config files.
//!
//! Each node keeps the config that the simulation uses, except that its addresses and directories
//! are replaced and it has a single client listener without TLS.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::net::{Ipv4Addr, TcpListener};
use std::path::{Path, PathBuf};

use cluster::{Broker, Cluster, ZooKeeper};
use import::properties;
use kraft::raft::InitialControllers;

use crate::relay::{Route, relay_address};

/// The name of the node that runs admin tools.
pub const TOOLS: &str = "admin tools";

/// The maximum number of nodes. Each needs a JVM that uses up to 200 MB.
const NODES_MAX: usize = 48;
/// A Kafka node has a client port and a controller port. A ZooKeeper server has a client port, a
/// quorum port and an election port.
const PORTS_PER_NODE: u16 = 3;
/// The ports available to nodes. They are below the ephemeral range, because an outgoing connection
/// could otherwise take the port of a node that is down.
const PORTS: std::ops::Range<u16> = 10_000..32_000;

/// The smallest segment size that Kafka 4 accepts.
const SEGMENT_BYTES_MIN: u64 = 1 << 20;

const CLUSTER_ID: &str = "cmVoZWFyc2FsLWthZmthAA";

/// The prefixes of config keys for addresses, directories and security, which are replaced.
const REPLACED_KEYS: [&str; 14] = [
    "advertised.",
    "broker.id",
    "control.plane.",
    "controller.listener.",
    "controller.quorum.bootstrap.",
    "controller.quorum.voters",
    "host.name",
    "inter.broker.listener.",
    "listener",
    "log.dir",
    "metadata.log.dir",
    "port",
    "security.",
    "zookeeper.connect=",
];

fn is_replaced(key: &str) -> bool {
    // A prefix that ends with `=` matches only the whole key.
    let line = format!("{key}=");
    REPLACED_KEYS.iter().any(|start| line.starts_with(start))
}

/// Whether this broker or controller config is withheld from the real node. Configs that are not
/// simulated often refer to classes, files or hosts that do not exist locally.
pub fn is_withheld(key: &str, node: &Broker) -> bool {
    !is_replaced(key) && !broker::config::is_modelled_key(key, node.release)
}

/// Whether this config sets a segment size that Kafka 4 rejects (KIP-1030).
pub fn is_small_segment_size(key: &str, value: &str) -> bool {
    key.ends_with("segment.bytes") && value.parse().is_ok_and(|size: u64| size < SEGMENT_BYTES_MIN)
}

/// The `zoo.cfg` keys that are kept.
const ZOOKEEPER_KEYS: [&str; 10] = [
    "autopurge.purgeInterval",
    "autopurge.snapRetainCount",
    "forceSync",
    "initLimit",
    "maxSessionTimeout",
    "minSessionTimeout",
    "peerType",
    "snapCount",
    "syncLimit",
    "tickTime",
];

#[derive(Clone, Debug)]
pub enum NodeProgram {
    ZooKeeper(Box<ZooKeeper>),
    Kafka(Box<Broker>),
    /// A node that only makes outgoing connections.
    Client,
}

#[derive(Clone, Debug)]
pub struct NodeLayout {
    pub name: String,
    /// The node number, starting at 1.
    pub number: u8,
    pub role: NodeProgram,
    pub dir: PathBuf,
    first_port: u16,
}

impl NodeLayout {
    /// A generated host name, because node names in user files may not be valid host names.
    pub fn host(&self) -> String {
        format!("node-{}", self.number)
    }

    pub fn ports(&self) -> std::ops::Range<u16> {
        self.first_port..self.first_port + PORTS_PER_NODE
    }

    /// The address at which this node reaches `server`.
    pub fn resolve(&self, server: &Self, has_relays: bool) -> Ipv4Addr {
        if has_relays && server.number != self.number {
            relay_address(self.number, server.number)
        } else {
            Ipv4Addr::LOCALHOST
        }
    }

    pub fn client_port(&self) -> u16 {
        self.first_port
    }

    pub fn client_address(&self) -> String {
        format!("{}:{}", self.host(), self.first_port)
    }

    pub fn controller_address(&self) -> String {
        format!("{}:{}", self.host(), self.first_port + 1)
    }

    pub fn secure_address(&self) -> String {
        format!("localhost:{}", self.first_port + 2)
    }

    pub fn data_dir(&self) -> PathBuf {
        self.dir.join("data")
    }

    pub fn settings_file(&self) -> PathBuf {
        self.dir.join("settings.properties")
    }

    pub fn hosts_file(&self) -> PathBuf {
        self.dir.join("hosts")
    }

    pub fn log_file(&self) -> PathBuf {
        self.dir.join("output.log")
    }

    pub fn kafka(&self) -> Option<&Broker> {
        if let NodeProgram::Kafka(broker) = &self.role { Some(broker) } else { None }
    }

    pub fn is_server(&self) -> bool {
        !matches!(self.role, NodeProgram::Client)
    }
}

/// An additional listener on every KRaft broker, bound to `localhost`.
#[derive(Clone, Debug)]
pub struct SecureListener {
    /// The security protocol, such as `SASL_SSL`.
    pub protocol: String,
    /// The listener's configs, without the `listener.name.NAME.` prefix.
    pub settings: BTreeMap<String, String>,
}

impl SecureListener {
    fn add_to(&self, settings: &mut BTreeMap<String, String>, node: &NodeLayout) {
        let listeners = settings.entry("listeners".to_owned()).or_default();
        *listeners += &format!(",SECURE://{}", node.secure_address());
        let protocols = settings.entry("listener.security.protocol.map".to_owned()).or_default();
        *protocols += &format!(",SECURE:{}", self.protocol);
        for (key, value) in &self.settings {
            settings.insert(format!("listener.name.secure.{key}"), value.clone());
        }
    }
}

pub struct Layout {
    pub nodes: Vec<NodeLayout>,
    /// The cluster id used to format storage.
    pub cluster_id: String,
    /// Keeps other clusters on this machine from using the block of ports that follows this
    /// listener's port.
    _reservation: TcpListener,
}

impl Layout {
    /// Creates the layout. `clients` lists the names of additional client nodes.
    pub fn new(cluster: &Cluster, clients: &[String], dir: &Path) -> io::Result<Self> {
        let mut roles = Vec::new();
        for server in &cluster.zookeepers {
            roles.push((server.name.clone(), NodeProgram::ZooKeeper(Box::new(server.clone()))));
        }
        for node in cluster.kafka_nodes() {
            roles.push((node.name.clone(), NodeProgram::Kafka(Box::new(node.clone()))));
        }
        let clients = clients.iter().map(String::as_str).chain([TOOLS]);
        roles.extend(clients.map(|name| (name.to_owned(), NodeProgram::Client)));
        if roles.len() > NODES_MAX {
            let count = roles.len();
            return Err(io::Error::other(format!(
                "the cluster needs {count} processes, but the limit is {NODES_MAX}"
            )));
        }

        let reservation = reserve_ports()?;
        let base = reservation.local_addr()?.port();
        let mut nodes = Vec::new();
        for (number, (name, role)) in (1_u8..).zip(roles) {
            nodes.push(NodeLayout {
                dir: dir.join(name.replace(|symbol: char| !symbol.is_alphanumeric(), "-")),
                first_port: base + u16::from(number) * PORTS_PER_NODE,
                name,
                number,
                role,
            });
        }
        Ok(Self { nodes, cluster_id: CLUSTER_ID.to_owned(), _reservation: reservation })
    }

    /// # Panics
    /// If there is no such node.
    pub fn node(&self, name: &str) -> &NodeLayout {
        let node = self.nodes.iter().find(|node| node.name == name);
        node.unwrap_or_else(|| panic!("the cluster has no node `{name}`"))
    }

    pub fn servers(&self) -> impl Iterator<Item = &NodeLayout> {
        self.nodes.iter().filter(|node| node.is_server())
    }

    fn zookeepers(&self) -> impl Iterator<Item = (usize, &NodeLayout)> {
        (1..).zip(self.nodes.iter().filter(|node| matches!(node.role, NodeProgram::ZooKeeper(_))))
    }

    fn controllers(&self) -> impl Iterator<Item = (i32, &NodeLayout)> {
        self.nodes.iter().filter_map(|node| {
            let controller = node.kafka().filter(|kafka| kafka.is_controller())?;
            Some((controller.id()?, node))
        })
    }

    /// The routes from every node to every port of the other servers.
    pub fn routes(&self) -> Vec<Route> {
        let mut routes = Vec::new();
        for from in &self.nodes {
            for to in self.servers().filter(|to| to.number != from.number) {
                let ports = to.ports();
                routes.extend(ports.map(|port| Route { from: from.number, to: to.number, port }));
            }
        }
        routes
    }

    /// The content of the hosts file that a JVM uses to resolve all names (`jdk.net.hosts.file`).
    pub fn hosts(&self, of: &NodeLayout, has_relays: bool) -> String {
        #[cfg(unix)]
        let machine = nix::unistd::gethostname().unwrap_or_default();
        #[cfg(not(unix))]
        let machine = std::ffi::OsString::new();
        let mut text = format!("127.0.0.1 localhost {}\n", machine.display());
        for server in self.servers() {
            let address = of.resolve(server, has_relays);
            text += &format!("{address} {}\n", server.host());
        }
        text
    }

    /// The content of `zoo.cfg` or `server.properties`.
    pub fn settings(&self, node: &NodeLayout, secure: Option<&SecureListener>) -> String {
        let mut settings = match &node.role {
            NodeProgram::ZooKeeper(server) => self.zookeeper_settings(node, server),
            NodeProgram::Kafka(kafka) => self.kafka_settings(node, kafka),
            NodeProgram::Client => BTreeMap::new(),
        };
        if let (Some(listener), Some(kafka)) = (secure, node.kafka())
            && kafka.is_broker()
        {
            listener.add_to(&mut settings, node);
        }
        properties::format_file(&settings)
    }

    /// The content of the `myid` file.
    pub fn myid(&self, node: &NodeLayout) -> Option<usize> {
        self.zookeepers().find(|(_, server)| server.number == node.number).map(|(id, _)| id)
    }

    fn zookeeper_settings(
        &self,
        node: &NodeLayout,
        server: &ZooKeeper,
    ) -> BTreeMap<String, String> {
        let kept =
            server.properties.iter().filter(|property| ZOOKEEPER_KEYS.contains(&&*property.key));
        let mut settings: BTreeMap<_, _> =
            kept.map(|property| (property.key.clone(), property.value.to_string())).collect();
        let mut set = |key: &str, value: String| settings.insert(key.to_owned(), value);
        set("dataDir", node.data_dir().display().to_string());
        set("clientPortAddress", Ipv4Addr::LOCALHOST.to_string());
        set("clientPort", node.first_port.to_string());
        set("maxClientCnxns", "0".to_owned());
        set("admin.enableServer", "false".to_owned());
        for (id, other) in self.zookeepers() {
            let port = other.first_port;
            set(&format!("server.{id}"), format!("{}:{}:{}", other.host(), port + 1, port + 2));
        }
        settings
    }

    fn kafka_settings(&self, node: &NodeLayout, kafka: &Broker) -> BTreeMap<String, String> {
        // Shrink the log cleaner's buffer, which defaults to 128 MB per broker.
        let mut settings =
            BTreeMap::from([("log.cleaner.dedupe.buffer.size".to_owned(), "4194304".to_owned())]);
        let mut set = |key: &str, value: String| settings.insert(key.to_owned(), value);
        for property in &kafka.properties {
            if !is_replaced(&property.key) && !is_withheld(&property.key, kafka) {
                set(&property.key, property.value.to_string());
            }
        }

        let mut listeners = Vec::new();
        if kafka.is_broker() {
            listeners.push(format!("PLAINTEXT://{}", node.client_address()));
        }
        if kafka.is_controller() {
            listeners.push(format!("CONTROLLER://{}", node.controller_address()));
        }
        set("listeners", listeners.join(","));
        set("log.dirs", node.data_dir().display().to_string());

        let id = kafka.id().unwrap_or_default().to_string();
        if !kafka.is_kraft() || kafka.has_migration_flag() {
            let servers: Vec<_> =
                self.zookeepers().map(|(_, server)| server.client_address()).collect();
            set("zookeeper.connect", servers.join(","));
        }
        if kafka.is_kraft() {
            set("node.id", id);
        } else {
            set("broker.id.generation.enable", "false".to_owned());
            set("broker.id", id);
            if !kafka.has_migration_flag() {
                return settings;
            }
        }

        set("controller.listener.names", "CONTROLLER".to_owned());
        set(
            "listener.security.protocol.map",
            "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT".to_owned(),
        );
        let controllers =
            self.controllers().map(|(id, controller)| (id, controller.controller_address()));
        if has_static_voters(kafka) {
            let voters: Vec<_> =
                controllers.map(|(id, address)| format!("{id}@{address}")).collect();
            set("controller.quorum.voters", voters.join(","));
        } else {
            let addresses: Vec<_> = controllers.map(|(_, address)| address).collect();
            set("controller.quorum.bootstrap.servers", addresses.join(","));
        }
        settings
    }

    /// The arguments for `kafka-storage`, or `None` in ZooKeeper mode. If `is_replaced` is set, the
    /// disk is formatted without initial voters, as the Kafka documentation specifies.
    pub fn format_arguments(&self, node: &NodeLayout, is_replaced: bool) -> Option<Vec<String>> {
        let kafka = node.kafka().filter(|kafka| kafka.is_kraft())?;
        let file = node.settings_file().display().to_string();
        // Passed as a single argument, because an id may start with a dash.
        let id = format!("--cluster-id={}", self.cluster_id);
        let mut arguments = ["format", &id, "-c", &file].map(str::to_owned).to_vec();
        if has_static_voters(kafka) || !kafka.is_controller() {
            return Some(arguments);
        }
        match &kafka.format.initial_controllers {
            InitialControllers::Standalone if !is_replaced => arguments.push("--standalone".into()),
            InitialControllers::List(voters) if !is_replaced => {
                let entries = self.controllers().filter_map(|(id, node)| {
                    let (_, _, directory_id) = voters.iter().find(|(voter, ..)| voter.0 == id)?;
                    Some(format!("{id}@{}:{directory_id}", node.controller_address()))
                });
                arguments.push("--initial-controllers".to_owned());
                arguments.push(entries.collect::<Vec<_>>().join(","));
            }
            _ => arguments.push("--no-initial-controllers".to_owned()),
        }
        Some(arguments)
    }
}

fn has_static_voters(kafka: &Broker) -> bool {
    kafka.list("controller.quorum.voters").next().is_some()
}

/// Finds a block of free ports and reserves it by listening on its first port.
fn reserve_ports() -> io::Result<TcpListener> {
    let size = (NODES_MAX as u16 + 1) * PORTS_PER_NODE;
    let blocks: Vec<u16> = (PORTS.start..PORTS.end - size).step_by(size.into()).collect();
    let start = RandomState::new().hash_one(0) as usize % blocks.len();
    for base in blocks[start..].iter().chain(&blocks[..start]) {
        if let Ok(reservation) = TcpListener::bind((Ipv4Addr::LOCALHOST, *base))
            && (base + 1..base + size)
                .all(|port| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok())
        {
            return Ok(reservation);
        }
    }
    Err(io::Error::other(format!("cannot find {size} consecutive free ports on loopback")))
}
