//! Assigns ports and configs to the nodes of `up`, and starts them.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::ops::RangeInclusive;

use broker::config::{ConfigWarning, KafkaConfig, LISTENERS_MAX, is_record_key};
use broker::kafka_process::KafkaProcess;
use clap::Args;
use kafka_wire::release::kraft_mechanisms::Reregistration;
use live::{LiveCluster, NodeSpec};
use machine::SortedSet;
use zookeeper::config::QuorumPeerConfig;
use zookeeper::quorum_peer::QuorumPeer;

use crate::data_safety;
use crate::security::Security;
use crate::settings::{ClusterSettings, Properties, properties};

#[derive(Args, Debug)]
pub struct AddressArgs {
    /// Port of the first controller or ZooKeeper server. The others, and then the brokers, use
    /// consecutive ports [default: any free ports]
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..))]
    port: Option<u16>,
    /// Port of the first broker. The other brokers use consecutive ports
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..))]
    kafka_port: Option<u16>,
    /// Bind address for the brokers (or for ZooKeeper, if there are no brokers). Use 0.0.0.0 for
    /// clients on other machines or in containers
    #[arg(long, value_name = "ADDRESS", default_value_t = Ipv4Addr::LOCALHOST)]
    pub host: Ipv4Addr,
    /// Host name or address to advertise to clients. Repeat to add listeners, each with its own
    /// ports [default: the value of --host, or 127.0.0.1 for 0.0.0.0]
    #[arg(long, value_name = "NAME")]
    advertised_host: Vec<String>,
}

impl AddressArgs {
    /// The advertised host of each broker listener.
    pub fn advertised_hosts(&self) -> Vec<String> {
        if self.advertised_host.is_empty() {
            vec![local(SocketAddr::from((self.host, 0))).ip().to_string()]
        } else {
            self.advertised_host.clone()
        }
    }
}

/// The quorum and election ports in the ZooKeeper server configuration.
const PEER_PORTS: [u16; 2] = [2888, 3888];
/// The `node.id` of controller-1, unless a controller id would then collide with a broker id.
const FIRST_CONTROLLER_ID: i32 = 101;
/// After a collision, the controller ids start this much higher.
const CONTROLLER_ID_STEP: i32 = 100;
/// The cluster id is fixed, so that a restarted cluster accepts its existing data directory.
const CLUSTER_ID: &str = "cmVoZWFyc2FsLWtyYWZ0IQ";

pub struct LocalNode {
    pub name: String,
    /// The client address. For a broker, this is its first listener.
    pub address: SocketAddr,
    pub config: NodeConfig,
}

pub enum NodeConfig {
    ZooKeeper(Box<QuorumPeerConfig>),
    Kafka(Box<KafkaConfig>),
}

impl LocalNode {
    pub fn kafka_config(&self) -> Option<&KafkaConfig> {
        if let NodeConfig::Kafka(config) = &self.config { Some(config) } else { None }
    }

    pub fn start(&self, spec: NodeSpec, live: &mut LiveCluster) -> Result<(), String> {
        let started = match &self.config {
            NodeConfig::ZooKeeper(config) => {
                let config = (**config).clone();
                live.start(spec, move |_| QuorumPeer::new(config.clone()))
            }
            NodeConfig::Kafka(config) => {
                let config = (**config).clone();
                live.start(spec, move |_| KafkaProcess::new(config.clone()))
            }
        };
        started.map_err(|error| format!("cannot start {}: {error}", self.name))
    }
}

pub struct Nodes {
    /// KRaft controllers or ZooKeeper servers.
    pub servers: Vec<LocalNode>,
    pub brokers: Vec<LocalNode>,
    /// The comma-separated client addresses of the KRaft controllers or ZooKeeper servers.
    pub connect: String,
    /// The `bootstrap.servers` value for each listener.
    pub bootstrap: Vec<String>,
    /// User-supplied config keys that have no effect.
    pub ignored_keys: SortedSet<String>,
}

impl Nodes {
    pub fn configure(
        settings: &ClusterSettings,
        args: &AddressArgs,
        security: &Security,
        live: &mut LiveCluster,
    ) -> Result<Self, String> {
        let mut builder = NodeBuilder {
            settings,
            live,
            ports: args.port.map(|first| first..=u16::MAX),
            quorum: Properties::new(),
            ignored_keys: SortedSet::new(),
        };

        let hosts = args.advertised_hosts();
        // Anyone who can reach the metadata quorum can destroy the Kafka cluster, so only a
        // ZooKeeper ensemble without brokers is exposed.
        let is_quorum_public = settings.brokers.is_empty() && !settings.kafka_variant.is_kraft;
        let servers = if settings.kafka_variant.is_kraft {
            builder.controllers()?
        } else {
            builder.zookeepers(if is_quorum_public { args.host } else { Ipv4Addr::LOCALHOST })?
        };
        let host = if is_quorum_public { &hosts[0] } else { "127.0.0.1" };
        let connect = address_list(host, servers.iter().map(|server| server.address));

        if let Some(first) = args.kafka_port {
            builder.ports = Some(first..=u16::MAX);
        }
        if hosts.len() > LISTENERS_MAX {
            return Err(format!("--advertised-host can be given at most {LISTENERS_MAX} times"));
        }
        let listeners = hosts.iter().map(|host| builder.listener(args.host, host));
        let listeners = listeners.collect::<Result<Vec<_>, _>>()?;
        let brokers = builder.brokers(&listeners, security)?;

        let bootstrap = listeners
            .iter()
            .map(|listener| address_list(&listener.host, listener.addresses.iter().copied()))
            .collect();
        Ok(Self { servers, brokers, connect, bootstrap, ignored_keys: builder.ignored_keys })
    }
}

fn address_list(host: &str, addresses: impl Iterator<Item = SocketAddr>) -> String {
    addresses.map(|address| format!("{host}:{}", address.port())).collect::<Vec<_>>().join(",")
}

/// Returns the address for local clients, replacing 0.0.0.0 with the loopback address.
pub fn local(address: SocketAddr) -> SocketAddr {
    let ip = if address.ip().is_unspecified() { Ipv4Addr::LOCALHOST.into() } else { address.ip() };
    SocketAddr::new(ip, address.port())
}

/// A listener that every broker has.
struct Listener {
    /// The advertised host name.
    host: String,
    /// The bind address of each broker, in broker order.
    addresses: Vec<SocketAddr>,
}

struct NodeBuilder<'a> {
    settings: &'a ClusterSettings,
    live: &'a mut LiveCluster,
    /// The remaining ports, or `None` to use any free port.
    ports: Option<RangeInclusive<u16>>,
    /// The configs that brokers need to connect to the metadata quorum.
    quorum: Properties,
    ignored_keys: SortedSet<String>,
}

fn no_free_port(error: io::Error) -> String {
    format!("no port is free: {error}")
}

impl NodeBuilder<'_> {
    fn next_address(&mut self, host: Ipv4Addr) -> Result<SocketAddr, String> {
        let Some(ports) = &mut self.ports else {
            return Ok((host, self.live.reserve_free_port().map_err(no_free_port)?.port()).into());
        };
        let address = SocketAddr::from((host, ports.next().ok_or("the port range exceeds 65535")?));
        // Try the port now to report a clear error if it is in use. The node itself binds it later.
        drop(TcpListener::bind(address).map_err(|error| format!("cannot use {address}: {error}"))?);
        Ok(address)
    }

    fn next_addresses(&mut self, host: Ipv4Addr, count: usize) -> Result<Vec<SocketAddr>, String> {
        (0..count).map(|_| self.next_address(host)).collect()
    }

    fn zookeepers(&mut self, host: Ipv4Addr) -> Result<Vec<LocalNode>, String> {
        let addresses = self.next_addresses(host, self.settings.servers.into())?;
        let names: Vec<_> = (1..=addresses.len()).map(|number| format!("zk-{number}")).collect();
        let connect = address_list("127.0.0.1", addresses.iter().copied());
        self.quorum = properties(&[
            ("zookeeper.connect", &connect),
            // Otherwise, broker ids above 1000 would be rejected.
            ("broker.id.generation.enable", "false"),
        ]);
        let mut nodes = Vec::new();
        for (index, address) in addresses.into_iter().enumerate() {
            let name = names[index].clone();
            for port in PEER_PORTS {
                self.live.reserve_port(&name, port).map_err(no_free_port)?;
            }
            let config = NodeConfig::ZooKeeper(zookeeper_config(&names, index, address)?.into());
            nodes.push(LocalNode { name, address, config });
        }
        Ok(nodes)
    }

    /// A static quorum of dedicated controllers.
    fn controllers(&mut self) -> Result<Vec<LocalNode>, String> {
        let count = self.settings.servers;
        let addresses = self.next_addresses(Ipv4Addr::LOCALHOST, count.into())?;

        // Controllers and brokers share one space of node ids.
        let mut first_id = FIRST_CONTROLLER_ID;
        while (first_id..first_id + i32::from(count))
            .any(|id| self.settings.brokers.contains_key(&id))
        {
            first_id += CONTROLLER_ID_STEP;
        }

        let voters = (first_id..).zip(&addresses);
        let list: Vec<_> = voters.clone().map(|(id, address)| format!("{id}@{address}")).collect();
        self.quorum = properties(&[
            ("process.roles", "broker"),
            ("controller.quorum.voters", &list.join(",")),
            ("controller.listener.names", "CONTROLLER"),
        ]);

        let mut nodes = Vec::new();
        for (number, (id, address)) in (1..).zip(voters) {
            let assigned = properties(&[
                ("process.roles", "controller"),
                ("node.id", &id.to_string()),
                ("listeners", &format!("CONTROLLER://{address}")),
            ]);
            let config =
                NodeConfig::Kafka(self.kafka_config(&self.settings.controller, assigned)?.into());
            nodes.push(LocalNode {
                name: format!("controller-{number}"),
                address: *address,
                config,
            });
        }
        Ok(nodes)
    }

    fn listener(&mut self, host: Ipv4Addr, advertised: &str) -> Result<Listener, String> {
        let addresses = self.next_addresses(host, self.settings.brokers.len())?;
        if !machine::address::is_loopback(advertised) {
            // Map the advertised host name to a local address, because the brokers may not be able
            // to resolve it.
            for address in &addresses {
                self.live.map_address(advertised, address.port(), local(*address));
            }
        }
        Ok(Listener { host: advertised.to_owned(), addresses })
    }

    fn brokers(
        &mut self,
        listeners: &[Listener],
        security: &Security,
    ) -> Result<Vec<LocalNode>, String> {
        assert!(!listeners.is_empty(), "there is a default advertised host");
        let protocol = security.protocol();
        let sasl = security.sasl_provider(self.settings.kafka_variant.version);
        let mut names = vec![protocol.to_owned()];
        names.extend((2..=listeners.len()).map(|number| format!("{protocol}_{number}")));
        let mut protocols: Vec<_> = names.iter().map(|name| format!("{name}:{protocol}")).collect();
        protocols.push("CONTROLLER:PLAINTEXT".to_owned());

        let mut nodes = Vec::new();
        for (index, (id, given)) in self.settings.brokers.iter().enumerate() {
            let mut bound = Vec::new();
            let mut advertised = Vec::new();
            for (name, Listener { host, addresses }) in names.iter().zip(listeners) {
                bound.push(format!("{name}://{}", addresses[index]));
                advertised.push(format!("{name}://{host}:{}", addresses[index].port()));
            }

            let assigned = properties(&[
                ("broker.id", &id.to_string()),
                ("listeners", &bound.join(",")),
                ("advertised.listeners", &advertised.join(",")),
                ("listener.security.protocol.map", &protocols.join(",")),
                ("inter.broker.listener.name", protocol),
            ]);
            let config = KafkaConfig { sasl: sasl.clone(), ..self.kafka_config(given, assigned)? };
            let config = NodeConfig::Kafka(config.into());
            let address = listeners[0].addresses[index];
            nodes.push(LocalNode { name: format!("kafka-{id}"), address, config });
        }
        Ok(nodes)
    }

    fn kafka_config(
        &mut self,
        given: &Properties,
        assigned: Properties,
    ) -> Result<KafkaConfig, String> {
        let release = self.settings.kafka_variant.version;
        let mut all = given.clone();
        all.extend(self.quorum.clone());
        all.extend(assigned);
        all.insert("log.dirs".to_owned(), "/kafka".to_owned());
        let all: Vec<_> = all.into_iter().collect();

        let mechanisms = broker::mechanism::Mechanisms::of(release);
        let (mut config, warnings) = KafkaConfig::from_properties(&all, release, mechanisms)
            .map_err(|error| error.message)?;
        for warning in warnings {
            match warning {
                ConfigWarning::NotModelled(key) if is_record_key(&key) => {}
                ConfigWarning::NotModelled(key) | ConfigWarning::UnknownKey(key) => {
                    self.ignored_keys.insert(key);
                }
                // These warnings concern listeners and directories, which `up` configures itself.
                ConfigWarning::Other(_) => {}
            }
        }

        data_safety::disable_destructive_bugs(&mut config);
        config.applies_record_configs = true;
        // Any registration from a previous process is stale, because its brokers exited with it.
        config.replaces_registration = true;
        // Nothing fences the previous process, so the new registration has to end its leaderships.
        config.kraft_mechanisms.reregistration = Reregistration::LeavesIsrs;
        CLUSTER_ID.clone_into(&mut config.format.cluster_id);
        Ok(config)
    }
}

fn zookeeper_config(
    names: &[String],
    index: usize,
    client_address: SocketAddr,
) -> Result<QuorumPeerConfig, String> {
    let mut settings = properties(&[
        ("tickTime", "2000"),
        ("initLimit", "10"),
        ("syncLimit", "5"),
        ("dataDir", "/data"),
        ("clientPortAddress", &client_address.ip().to_string()),
        ("clientPort", &client_address.port().to_string()),
        // Disable the per-address connection limit, because all clients have the same address.
        ("maxClientCnxns", "0"),
        ("4lw.commands.whitelist", "*"),
        ("extendedTypesEnabled", "true"),
    ]);

    let mut myid = None;
    // A single server runs standalone.
    if names.len() > 1 {
        myid = Some((index + 1).to_string());
        let [quorum, election] = PEER_PORTS;
        for (number, name) in (1..).zip(names) {
            settings.insert(format!("server.{number}"), format!("{name}:{quorum}:{election}"));
        }
    }

    let settings: Vec<_> = settings.into_iter().collect();
    let release = zookeeper::release::ZooKeeperRelease::DEFAULT;
    let mechanisms = data_safety::zookeeper_mechanisms();
    QuorumPeerConfig::from_properties(&settings, myid.as_deref(), release, mechanisms)
        .map(|(config, _)| QuorumPeerConfig {
            read_only_mode_enabled: true,
            // The default of one minute is too slow for tests.
            container_check_interval: machine::Duration::from_secs(1),
            ..config
        })
        .map_err(|error| format!("{}: {error}", names[index]))
}
