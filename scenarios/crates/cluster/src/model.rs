//! The simulated cluster: hosts, networks, ZooKeeper servers or KRaft controllers, brokers and
//! topics, each with its actual configuration.
//!
//! Created by the `import` crate from users' files, or by the scenario language from `[cluster]`.

use broker::config::{self as kafka, ConfigWarning as KafkaWarning, KafkaConfig, LISTENERS_MAX};
use broker::mechanism::HighWatermarkUnderMinIsr;
use kafka_wire::id::BrokerId;
use kafka_wire::topic_names::TRANSACTION_STATE;
use kraft::raft::StorageFormat;
use machine::{Duration, SortedMap, SortedSet, WorkTime};
use report::inspect::{Finding, IgnoredSetting, Severity};
use report::origin::Origin;
use serde::{Deserialize, Serialize};
use zookeeper::config::{ConfigError, ConfigWarning, QuorumPeerConfig, ZooCfgSyntax};
use zookeeper::mechanism::Mechanisms;
use zookeeper::release::ZooKeeperRelease;

use crate::secrets::mask_value;

/// The minimum ISR size for acks=all.
pub const MIN_IN_SYNC: &str = "min.insync.replicas";
pub const UNCLEAN_ELECTION: &str = "unclean.leader.election.enable";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cluster {
    pub hosts: Vec<Host>,
    /// Ports of the Docker host, or of several machines, that lead to containers.
    pub published_ports: Vec<PublishedPort>,
    pub zookeepers: Vec<ZooKeeper>,
    /// The connect string of clients, including the chroot (`zk-1:2181,zk-2:2181/kafka`).
    pub connect_string: String,
    /// The dedicated KRaft controllers (`process.roles=controller`).
    pub controllers: Vec<Broker>,
    /// Includes the nodes in combined mode (`process.roles=broker,controller`).
    pub brokers: Vec<Broker>,
    /// Topics that are created before the clients start.
    pub topics: Vec<Topic>,
    /// The nodes of each Kafka cluster, if the files describe several that have nothing in common.
    /// Otherwise empty.
    pub kafka_clusters: Vec<Vec<String>>,
    /// By node: its zone, if that is known from something else than `broker.rack`.
    pub zones: SortedMap<String, String>,
    pub state: ClusterState,
    /// The nodes that wait for a step to start them.
    pub new_nodes: SortedSet<String>,
    pub clients: ClientSettings,
    pub hardware: Hardware,
    /// The most severe first.
    pub findings: Vec<Finding>,
    /// Services in the files that are not simulated, with the reason (`ui: provectuslabs/kafka-ui
    /// is not part of the cluster`).
    pub not_deployed: Vec<String>,
    pub ignored_settings: Vec<IgnoredSetting>,
    /// Every file on disk that the import read, including `.env` and mounted configuration files.
    pub source_files: SortedSet<std::path::PathBuf>,
    /// The options with which the files give this cluster again. Variables have their values only
    /// if the simulation depends on them, so these options contain no secret.
    pub import_options: ImportOptions,
}

/// How files are imported.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ImportOptions {
    /// Variables for `${NAME}` in compose files. They take precedence over those of the shell.
    pub variables: SortedMap<String, String>,
    /// If the files describe several Kafka clusters: import the one with this node.
    pub only: Option<String>,
    /// How many brokers there are, if one file stands for all of them.
    pub brokers: Option<usize>,
}

impl Cluster {
    /// The topics other than `__consumer_offsets` and `__transaction_state`.
    pub fn user_topics(&self) -> impl Iterator<Item = &Topic> {
        self.topics.iter().filter(|topic| !kafka_wire::topic_names::is_internal(&topic.name))
    }

    /// Whether a node has `process.roles`, and ZooKeeper is not needed.
    pub fn is_kraft(&self) -> bool {
        self.kafka_nodes().any(Broker::is_kraft) && !self.is_migrating()
    }

    /// Whether it has both ZooKeeper and a KRaft quorum.
    pub fn is_migrating(&self) -> bool {
        self.migration_controller().is_some()
    }

    pub fn migration_controller(&self) -> Option<&Broker> {
        self.zookeepers.first()?;
        self.controllers.iter().find(|node| node.has_migration_flag())
    }

    /// All Kafka processes: the dedicated controllers, then the brokers.
    pub fn kafka_nodes(&self) -> impl Iterator<Item = &Broker> + Clone {
        self.controllers.iter().chain(&self.brokers)
    }

    pub fn kafka_nodes_mut(&mut self) -> impl Iterator<Item = &mut Broker> {
        self.controllers.iter_mut().chain(&mut self.brokers)
    }

    /// The nodes with the controller role, dedicated or combined.
    pub fn all_controllers(&self) -> impl Iterator<Item = &Broker> + Clone {
        self.kafka_nodes().filter(|node| node.is_controller())
    }

    /// Whether a topic has `cleanup.policy=compact`, by its own config or that of a broker.
    pub fn is_compacted(&self, topic: &str) -> bool {
        let topic = self.topics.iter().find(|known| known.name == topic);
        let own = topic.and_then(|topic| topic.config.get("cleanup.policy"));
        let default = self.brokers.iter().find_map(|broker| broker.property("log.cleanup.policy"));
        own.or(default.map(|line| &line.value)).is_some_and(|policy| policy.contains("compact"))
    }

    /// The machine that carries a host: another one if the host is a container, and the files
    /// describe several machines.
    pub fn machine_of<'c>(&'c self, host: &'c str) -> &'c str {
        let container = self.hosts.iter().find(|one| one.name == host);
        container.and_then(|one| one.machine.as_deref()).unwrap_or(host)
    }

    /// The name and the host of every ZooKeeper server, controller and broker.
    pub fn nodes(&self) -> impl Iterator<Item = (&str, &str)> + Clone {
        let servers = self.zookeepers.iter().map(|one| (&*one.name, &*one.host));
        servers.chain(self.kafka_nodes().map(|one| (&*one.name, &*one.host)))
    }

    /// The names of the ZooKeeper servers, or of the nodes with the controller role.
    pub fn voters(&self) -> Vec<&str> {
        if self.is_kraft() {
            self.all_controllers().map(|one| &*one.name).collect()
        } else {
            self.zookeepers.iter().map(|one| &*one.name).collect()
        }
    }

    /// The container or pod of a node.
    pub fn container_of(&self, node: &str) -> Option<Container> {
        let server = self.zookeepers.iter().find(|one| one.name == node);
        let kafka = self.kafka_nodes().find(|one| one.name == node);
        server.map(|one| one.container).or(kafka.map(|one| one.container)).flatten()
    }

    /// The nodes of each zone. A node is where it was placed, or else where its `broker.rack`
    /// says, or else where the others on its machine are.
    pub fn nodes_by_zone(&self) -> SortedMap<&str, Vec<&str>> {
        let racks = self.kafka_nodes().filter_map(|one| Some((&*one.name, one.rack()?)));
        let placed = self.zones.iter().map(|(node, zone)| (&**node, &**zone));
        let own: SortedMap<&str, &str> = racks.chain(placed).collect();
        let mut of_machines: SortedMap<&str, SortedSet<&str>> = SortedMap::new();
        for (node, host) in self.nodes() {
            of_machines.entry(self.machine_of(host)).or_default().extend(own.get(node).copied());
        }
        let mut zones: SortedMap<&str, Vec<&str>> = SortedMap::new();
        for (node, host) in self.nodes() {
            let shared = &of_machines[self.machine_of(host)];
            let of_machine = if shared.len() == 1 { shared.first() } else { None };
            if let Some(zone) = own.get(node).or(of_machine) {
                zones.entry(zone).or_default().push(node);
            }
        }
        zones
    }

    /// The running nodes that are in no known zone, although others are.
    pub fn nodes_without_zone(&self) -> Vec<&str> {
        let placed: SortedSet<&str> = self.nodes_by_zone().into_values().flatten().collect();
        if placed.is_empty() {
            return Vec::new();
        }
        let nodes = self.nodes().map(|(node, _)| node);
        nodes.filter(|node| !placed.contains(node) && !self.state.down.contains(*node)).collect()
    }

    /// The node whose default for all topics counts. A KRaft controller elects leaders by its own
    /// settings, and since 4.1 its `min.insync.replicas` holds for the cluster (KIP-966).
    pub fn deciding_node(&self, key: &str) -> Option<&Broker> {
        let mut controllers = self.all_controllers();
        let controller =
            controllers.find(|one| key != MIN_IN_SYNC || one.release.has_cluster_wide_min_isr());
        controller.or(self.brokers.first())
    }

    /// The topic's own value of a key that brokers have too, or else theirs.
    fn topic_setting<'c>(&'c self, topic: &'c Topic, key: &str) -> Option<&'c str> {
        let default = || Some(&self.deciding_node(key)?.property(key)?.value);
        topic.config.get(key).or_else(default).map(|value| value.trim())
    }

    /// `min.insync.replicas` of a topic, as configured.
    pub fn min_insync_replicas(&self, topic: &Topic) -> usize {
        self.topic_setting(topic, MIN_IN_SYNC).and_then(|min| min.parse().ok()).unwrap_or(1)
    }

    pub fn allows_unclean_election(&self, topic: &Topic) -> bool {
        let value = self.topic_setting(topic, UNCLEAN_ELECTION);
        value.is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    /// `__consumer_offsets` or `__transaction_state`, as the first broker would create it.
    pub fn internal_topic_by_settings(&self, name: &str) -> Option<Topic> {
        let broker = self.brokers.first()?;
        let prefix =
            if name == TRANSACTION_STATE { "transaction.state.log" } else { "offsets.topic" };
        let setting = |suffix: &str| {
            let key = format!("{prefix}.{suffix}");
            let written = broker.property(&key).map(|line| line.value.trim());
            written.or(kafka::broker_key_default(&key, broker.release))
        };
        let mut config = SortedMap::from([("cleanup.policy".to_owned(), "compact".to_owned())]);
        if name == TRANSACTION_STATE {
            config.insert(MIN_IN_SYNC.to_owned(), setting("min.isr")?.to_owned());
            config.insert(UNCLEAN_ELECTION.to_owned(), "false".to_owned());
        }
        Some(Topic {
            name: name.to_owned(),
            partitions: setting("num.partitions")?.parse().ok()?,
            replication_factor: setting("replication.factor")?.parse().ok()?,
            assignment: SortedMap::new(),
            sizes: SortedMap::new(),
            config,
        })
    }

    /// Moves a partition of `topics[topic]`, as when its reassignment is complete. Replicas that
    /// stay and were not in sync are still not.
    pub fn reassign(&mut self, topic: usize, partition: i32, replicas: Vec<i32>) {
        let topic = &mut self.topics[topic];
        let former = topic.assignment.insert(partition, replicas.clone()).unwrap_or_default();
        let most = topic.assignment.values().map(Vec::len).max().unwrap_or_default();
        topic.replication_factor = i16::try_from(most).unwrap_or(i16::MAX);
        let states = self.state.partitions.get_mut(&topic.name);
        let Some(state) = states.and_then(|states| states.get_mut(&partition)) else { return };
        // Without a leader nothing can be copied.
        if state.leader.is_some() {
            let is_in_sync = |id: &i32| state.isr.contains(id) || !former.contains(id);
            state.isr = replicas.into_iter().filter(is_in_sync).collect();
            let stays = state.leader.filter(|leader| state.isr.contains(leader));
            state.leader = stays.or(state.isr.first().copied());
        }
    }

    /// What the answers about this cluster rest on, besides its files.
    pub fn assumptions(&self) -> impl Iterator<Item = &Finding> {
        let findings = self.findings.iter().filter(|one| one.severity != Severity::Error);
        findings.filter(|one| matches!(one.rule, "F04" | "F05" | "F08" | "F09" | "F10"))
    }

    /// All errors in the files.
    pub fn errors(&self) -> impl Iterator<Item = &Finding> {
        self.findings.iter().filter(|one| one.severity == Severity::Error)
    }

    /// The errors in the files that keep simulated nodes from working.
    pub fn simulated_errors(&self) -> impl Iterator<Item = &Finding> {
        self.errors().filter(|one| one.is_simulated)
    }
}

/// How a running cluster differed from a healthy one when it was looked at.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterState {
    /// The nodes that were down.
    pub down: SortedSet<String>,
    /// In a simulation, chance decides that.
    pub active_controller: Option<String>,
    /// By topic: the partitions with a replica out of sync, or another leader than the first one.
    pub partitions: SortedMap<String, SortedMap<i32, PartitionState>>,
    /// The consumer groups.
    pub groups: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionState {
    pub leader: Option<i32>,
    pub isr: Vec<i32>,
}

/// The settings of an application's clients, under Kafka's names.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClientSettings {
    pub producer: SortedMap<String, Property>,
    pub consumer: SortedMap<String, Property>,
}

/// The speed of all machines. The default is that of ordinary ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hardware {
    /// Bytes per second from one host to another.
    pub link_speed: u64,
    /// Bytes per second through the network card of a host, each way; `None` for no limit.
    pub host_speed: Option<u64>,
    /// Bytes per second.
    pub disk_speed: u64,
    /// For how long the name of a node leads to its old address.
    pub dns_cache: Duration,
    /// A broker that does not serve this long after its start is killed and started again.
    pub liveness_probe: Option<Duration>,
    /// How long a ZooKeeper process takes until it reads its configuration.
    pub zookeeper_start_time: StartTime,
    pub broker_start_time: StartTime,
    /// Of a dedicated KRaft controller.
    pub controller_start_time: StartTime,
    pub work_time: WorkTime,
    /// How long a restarted broker needs until it is in sync, besides its simulated records.
    pub catch_up_time: Duration,
    /// Nodes that would start at once at the beginning do so within this time.
    pub start_spread: Duration,
}

/// How long a process takes to start, at least and at most.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StartTime {
    /// For all processes.
    Always(Duration, Duration),
    /// Only when a node is started again. At the beginning, the cluster starts at once.
    Restarts(Duration, Duration),
}

impl Default for Hardware {
    /// 1 Gbit/s and 200 MB/s; a JVM with ZooKeeper needs 1 to 2 s, one with Kafka 2 to 5 s.
    fn default() -> Self {
        let seconds = Duration::from_secs;
        Self {
            link_speed: 125_000_000,
            host_speed: None,
            disk_speed: 200_000_000,
            // `networkaddress.cache.ttl` of the JVM
            dns_cache: seconds(30),
            liveness_probe: None,
            zookeeper_start_time: StartTime::Restarts(seconds(1), seconds(2)),
            broker_start_time: StartTime::Restarts(seconds(2), seconds(5)),
            controller_start_time: StartTime::Restarts(seconds(2), seconds(4)),
            work_time: WorkTime::TYPICAL,
            catch_up_time: Duration::ZERO,
            start_spread: Duration::ZERO,
        }
    }
}

/// A machine or container. It fails as a whole.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Host {
    pub name: String,
    /// Two hosts can reach each other if they share a network. `localhost` always refers to the
    /// host itself.
    pub networks: Vec<Network>,
    /// The host on which this container runs, if the files describe several machines.
    pub machine: Option<String>,
}

/// How Docker runs the container of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Container {
    pub restart_policy: RestartPolicy,
    /// How long `docker stop` waits before it kills the process (`stop_grace_period`).
    pub stop_grace_period: Duration,
    /// `None` without Kubernetes.
    pub pod: Option<Pod>,
}

/// A container that Kubernetes starts again by itself, as long as its machine is there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pod {
    /// Whether a new pod finds the data of the one before it.
    pub keeps_data: bool,
    /// Whether it may be on one machine with another broker, or another voter.
    pub may_share_machine: bool,
}

impl Default for Container {
    fn default() -> Self {
        let stop_grace_period = Duration::from_secs(10);
        Self { restart_policy: RestartPolicy::No, stop_grace_period, pod: None }
    }
}

/// Whether Docker starts a container again after its process has exited (`restart`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum RestartPolicy {
    #[default]
    No,
    /// `on-failure:N`: after an exit code other than 0, at most this often. 0 is no limit.
    OnFailure { max_retries: u64 },
    /// `always` and `unless-stopped`. They only differ when the Docker daemon starts.
    Always,
}

/// The name of the Docker host. It is only a host of the cluster if a node runs on it or connects
/// to it.
pub const DOCKER_HOST: &str = "docker-host";

/// A published port. Clients of scenarios run on the Docker host, and use its ports on `localhost`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PublishedPort {
    /// The host that publishes it: [`DOCKER_HOST`], or one of several machines.
    pub published_by: String,
    pub host_port: u16,
    /// The container's host.
    pub host: String,
    pub container_port: u16,
    /// Whether it is no mapping, but a listener on the loopback of the machine itself.
    pub is_loopback: bool,
}

/// A network that a host is on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Network {
    pub name: String,
    /// The names that resolve to the host on this network, including its own.
    pub aliases: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ZooKeeper {
    /// The node's name in scenarios (`zookeeper-1`, `zk-1`).
    pub name: String,
    pub host: String,
    /// The text of `myid`, even if it is not a number.
    pub myid: Option<Property>,
    /// The lines of the `zoo.cfg` that the server reads.
    pub properties: Vec<Property>,
    /// The simulated version.
    pub release: &'static ZooKeeperRelease,
    /// The version whose syntax the server uses to parse `zoo.cfg`. It may differ from the
    /// simulated one.
    pub syntax: ZooCfgSyntax,
    /// The reason why the container never starts the server (`ZOOKEEPER_CLIENT_PORT is
    /// required`).
    pub startup_failure: Option<String>,
    /// `None` if the server runs without Docker.
    pub container: Option<Container>,
}

impl ZooKeeper {
    /// `secureClientPort`. The simulated server accepts clients there without TLS.
    pub fn secure_client_port(&self) -> Option<u16> {
        let mut lines = self.properties.iter().rev();
        let line = lines.find(|line| line.key == "secureClientPort")?;
        if self.syntax == ZooCfgSyntax::V3_5 { line.value.trim().parse().ok() } else { None }
    }

    /// # Errors
    /// The errors of [`QuorumPeerConfig::from_properties`]. The server exits with this message at
    /// startup.
    pub fn config(
        &self,
        release: &'static ZooKeeperRelease,
        mechanisms: Mechanisms,
    ) -> Result<(QuorumPeerConfig, Vec<ConfigWarning>), ConfigError> {
        let properties: Vec<_> =
            self.properties.iter().map(|one| (one.key.clone(), one.value.clone())).collect();
        let myid = self.myid.as_ref().map(|myid| &*myid.value);
        QuorumPeerConfig::from_properties_as(self.syntax, &properties, myid, release, mechanisms)
    }
}

/// The key of settings that come from the file `myid` in `dataDir`.
pub const MYID: &str = "dataDir/myid";

/// The key under which the cluster id of a KRaft node is reported.
pub const CLUSTER_ID: &str = "meta.properties/cluster.id";

/// Keys that tell the nodes apart. Dedicated controllers do not take them over from brokers.
pub fn is_key_of_one_node(key: &str) -> bool {
    matches!(key, "broker.id" | "node.id" | "broker.rack" | "process.roles" | "port")
        || ["listener", "advertised.", "host.name", "log.dir", "inter.broker."]
            .iter()
            .any(|start| key.starts_with(start))
}

/// A Kafka process: a broker, a KRaft controller, or both.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Broker {
    /// The node's name in scenarios (`kafka-1`, `b1`).
    pub name: String,
    pub host: String,
    /// The lines of the `server.properties` that the broker reads.
    pub properties: Vec<Property>,
    /// Whether `broker.id` is generated (-1 in the files).
    pub has_generated_id: bool,
    /// The major and minor version in the files, for which `release` may only stand in.
    pub stated_version: Option<(u32, u32)>,
    /// The bootstrap address for clients, if it is not the first advertised listener.
    pub bootstrap_address: Option<String>,
    /// Whether it advertises the IP address of its container. Here that is the name of its host.
    pub advertises_container_address: bool,
    /// How long the container waits for ZooKeeper before it starts the broker or exits.
    pub zookeeper_wait_ms: Option<u64>,
    /// How a KRaft node formats an empty disk.
    pub format: StorageFormat,
    /// The cluster id in the files, for reports.
    pub given_cluster_id: Option<Property>,
    /// The simulated version.
    pub release: &'static kafka_wire::release::KafkaRelease,
    /// The reason why the container never starts the broker.
    pub startup_failure: Option<String>,
    /// `None` if the broker runs without Docker.
    pub container: Option<Container>,
}

impl Broker {
    /// A broker without settings, on a host with the same name.
    pub fn new(name: &str, release: &'static kafka_wire::release::KafkaRelease) -> Self {
        Self {
            name: name.to_owned(),
            host: name.to_owned(),
            properties: Vec::new(),
            has_generated_id: false,
            stated_version: None,
            bootstrap_address: None,
            advertises_container_address: false,
            zookeeper_wait_ms: None,
            format: StorageFormat::default(),
            given_cluster_id: None,
            release,

            startup_failure: None,
            container: None,
        }
    }

    /// A broker with the settings of this one, on a host with its own name. It is no controller.
    pub fn like(&self, name: &str, id: i32, origin: &Origin) -> Self {
        let config = self.config(self.mechanisms()).ok();
        let listeners = config.iter().flat_map(|(config, _)| &config.listeners);
        let listeners: Vec<String> =
            listeners.map(|one| format!("{}://{name}:{}", one.name, one.port)).collect();
        let mut own = vec![("listeners", listeners.join(",")), ("log.dirs", "/kafka".to_owned())];
        if self.is_kraft() {
            own.extend([("node.id", id.to_string()), ("process.roles", "broker".to_owned())]);
        } else {
            own.push(("broker.id", id.to_string()));
        }
        let is_shared = |key: &str| {
            key.starts_with("listener.")
                || key.starts_with("inter.broker.")
                || (!is_key_of_one_node(key) && key != "metadata.log.dir")
        };
        let mut properties = self.properties.clone();
        properties.retain(|line| is_shared(&line.key));
        properties.extend(own.iter().map(|(key, value)| Property::new(key, value, origin.clone())));
        let cluster_id = self.format.cluster_id.clone();
        let format = StorageFormat { cluster_id, ..StorageFormat::default() };
        Self { properties, format, ..Self::new(name, self.release) }
    }

    /// Replaces all lines with the key of this one.
    pub fn set(&mut self, property: Property) {
        self.properties.retain(|line| line.key != property.key);
        self.properties.push(property);
    }

    /// The mechanisms of its release.
    pub fn mechanisms(&self) -> broker::mechanism::Mechanisms {
        broker::mechanism::Mechanisms::of(self.release)
    }

    /// Whether it needs at most as many in-sync replicas as a partition has replicas, whatever
    /// `min.insync.replicas` says. That is so since Kafka 3.7 (`Partition.effectiveMinIsr`).
    pub fn caps_min_isr(&self) -> bool {
        self.mechanisms().high_watermark_under_min_isr == HighWatermarkUnderMinIsr::Stays
    }

    /// `broker.rack`, which often names a zone.
    pub fn rack(&self) -> Option<&str> {
        let rack = self.properties.iter().rfind(|property| property.key == "broker.rack");
        rack.map(|property| property.value.trim()).filter(|rack| !rack.is_empty())
    }

    /// The parsed settings, and warnings about them.
    ///
    /// # Errors
    /// The errors of [`KafkaConfig::from_properties`]. The broker exits with this message at
    /// startup.
    pub fn config(
        &self,
        mechanisms: broker::mechanism::Mechanisms,
    ) -> Result<(KafkaConfig, Vec<KafkaWarning>), kafka::ConfigError> {
        let pair = |property: &Property| match property.key.as_str() {
            // The broker would reject a configured id as high as the generated ones.
            "broker.id" if self.has_generated_id => ("broker.id".to_owned(), "0".to_owned()),
            key => (key.to_owned(), property.value.clone()),
        };
        let properties: Vec<_> = self.properties.iter().map(pair).collect();
        let (mut config, mut warnings) =
            KafkaConfig::from_properties(&properties, self.release, mechanisms)?;
        if config.listeners.len() > LISTENERS_MAX {
            let message = format!("more than {LISTENERS_MAX} listeners cannot be simulated");
            return Err(kafka::ConfigError { key: "listeners".to_owned(), message });
        }
        if self.has_generated_id
            && let Some(id) = self.id()
        {
            config.id = BrokerId(id);
            config.originals.insert("broker.id".to_owned(), id.to_string());
        }
        config.format = self.format.clone();
        config.fill_advertised_host(&self.host);
        let wait = Duration::from_millis(self.zookeeper_wait_ms.unwrap_or_default());
        config.zookeeper_connection_timeout = config.zookeeper_connection_timeout.max(wait);
        let is_set_by_image = |key: &String| {
            let mut lines = self.properties.iter().filter(|property| property.key == *key);
            lines.any(|property| matches!(property.origin, Origin::Image { .. }))
        };
        warnings.retain(
            |warning| !matches!(warning, KafkaWarning::NotModelled(key) if is_set_by_image(key)),
        );
        Ok((config, warnings))
    }

    /// `node.id` or its synonym `broker.id`, if it is a number.
    pub fn id(&self) -> Option<i32> {
        let knows_node_id = kafka::has_broker_key("node.id", self.release);
        let node_id = if knows_node_id { self.property("node.id") } else { None };
        node_id.or(self.property("broker.id"))?.value.trim().parse().ok()
    }

    /// Whether it has `process.roles`.
    pub fn is_kraft(&self) -> bool {
        self.list("process.roles").next().is_some()
    }

    pub fn has_migration_flag(&self) -> bool {
        self.list(kafka::MIGRATION_ENABLE).any(|value| value.eq_ignore_ascii_case("true"))
    }

    /// Whether it is a KRaft controller, dedicated or combined.
    pub fn is_controller(&self) -> bool {
        self.list("process.roles").any(|role| role == "controller")
    }

    /// Whether it serves clients: every node but a dedicated controller.
    pub fn is_broker(&self) -> bool {
        !self.is_controller() || self.list("process.roles").any(|role| role == "broker")
    }

    /// The entries of a setting that is a comma-separated list.
    pub fn list(&self, key: &str) -> impl Iterator<Item = &str> + use<'_> {
        let value = self.property(key).map_or("", |line| &line.value);
        value.split(',').map(str::trim).filter(|entry| !entry.is_empty())
    }

    /// The first address in `advertised.listeners`, or else in `listeners`, that belongs to the
    /// controller or to the broker.
    fn first_address(&self, of_controller: bool) -> Option<String> {
        let is_of_controller = |name: &str| {
            self.list("controller.listener.names").any(|known| known.eq_ignore_ascii_case(name))
        };
        let listeners = self.list("advertised.listeners").chain(self.list("listeners"));
        let mut listeners = listeners.filter_map(|listener| listener.split_once("://"));
        let (_, address) = listeners.find(|(name, _)| is_of_controller(name) == of_controller)?;
        let (host, port) = address.rsplit_once(':')?;
        let host = if matches!(host, "" | "0.0.0.0") { &self.host } else { host };
        Some(format!("{host}:{port}"))
    }

    /// The address of a controller's listener, as for `--bootstrap-controller`.
    pub fn controller_address(&self) -> Option<String> {
        self.first_address(true)
    }

    /// The bootstrap address for clients: chosen by the import, or else the first address of
    /// `advertised.listeners`, or else of `listeners`.
    pub fn client_address(&self) -> String {
        let address = self.bootstrap_address.clone().or_else(|| self.first_address(false));
        address.unwrap_or_else(|| format!("{}:9092", self.host))
    }

    /// The last line with this key, which overrides earlier ones.
    pub fn property(&self, key: &str) -> Option<&Property> {
        self.properties.iter().rev().find(|property| property.key == key)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Topic {
    pub name: String,
    pub partitions: i32,
    pub replication_factor: i16,
    /// The replicas of each partition; the first one is the preferred leader. Empty if the cluster
    /// assigns them.
    pub assignment: SortedMap<i32, Vec<i32>>,
    /// The bytes with which partitions begin. The others are empty.
    #[serde(default, skip_serializing_if = "SortedMap::is_empty")]
    pub sizes: SortedMap<i32, u64>,
    /// The topic configs (`min.insync.replicas`).
    pub config: SortedMap<String, String>,
}

/// One line of `zoo.cfg` or `server.properties`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Property {
    /// A key of the file, or [`MYID`].
    pub key: String,
    pub value: String,
    pub origin: Origin,
}

impl Property {
    /// Secrets are masked: no report and no saved file contains them.
    pub fn new(key: &str, value: &str, origin: Origin) -> Self {
        Self { key: key.to_owned(), value: mask_value(key, value), origin }
    }
}
