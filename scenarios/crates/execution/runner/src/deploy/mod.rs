//! Deploys a cluster and the clients of a plan in a simulated world.

mod admin_tools;
mod client_configs;
mod client_network;
mod ensemble_choice;
mod ensemble_index;
pub mod external;
mod generated_ids;
mod kraft_nodes;
mod log_dirs;
mod node;
mod node_changes;
mod notices;
mod process_factory;
pub(crate) mod setup;
pub mod user_code;

use std::cell::RefCell;
use std::net::Ipv4Addr;
use std::rc::Rc;
use std::sync::Arc;

use broker::config::{ExistingData, KafkaConfig};
use broker::mechanism::Mechanisms;
use broker::zk::zookeeper_shell::ZooKeeperShell;
use cluster::migration::FilesPhase;
use cluster::{Cluster, Container, LogDirs, StartTime, ZooKeeper};
use history::zk_server::EnsembleConfig;
use history::{CommittedState, History, MetadataOwner, ObservedZkClient, ObservedZkServer};
use kafka_client::{AdminConfig, ClientConfig, ClientKind, Command, ConsumerConfig, GroupProtocol};
use kafka_wire::id::{BrokerId, TopicPartition};
use kafka_wire::release::KafkaRelease;
use machine::address::{is_loopback, split_host_port};
use machine::{Duration, SortedMap, SortedSet};
use scenario::action::ActionKind;
use scenario::admin::{AdminAction, AdminToolCommand};
use scenario::client::ClientWorkload;
use scenario::java::JavaProgram;
use scenario::kafka_variant::KafkaVariant;
use scenario::plan::{self, Plan};
use world::guests::{GuestNode, GuestPrograms};
use world::{Fault, Hardware, HostId, HostSpec, NodeId, World};
use zookeeper::client::ConnectString;
use zookeeper::config::{ConfigWarningKind, QuorumPeerConfig};
use zookeeper::workload::{WorkloadClient, WorkloadConfig, WorkloadKind};

use crate::deploy::external::Program;
pub use admin_tools::AdminTools;
use client_configs::ClientConfigs;
use client_network::ClientNetwork;
use ensemble_choice::{EnsembleChoice, ObservedCluster};
use ensemble_index::{EnsembleIndex, ListedServer};
use generated_ids::GeneratedIds;
use kraft_nodes::{KRaftNodes, SharedFormat};
pub use node::{Node, NodeView};
use node_changes::{NodeChanges, ServerConfig, StartConfig};
pub use notices::Notices;
use process_factory::ProcessFactory;
pub use process_factory::Processes;
use user_code::{ApplicationProcess, TopicRole, UserCode, UserCodeRun};

/// The status of a rolling restart that has not said what it is waiting for.
pub(crate) const ROLL_IN_PROGRESS: &str = "is in progress";

/// How long a process takes to open a file that existed when it started.
const FILE_OPEN_TIME: Duration = Duration::from_micros(200);

/// A simulated world with all nodes. None of them is started yet.
pub struct Deployment {
    /// The application or the guests. It comes first, so that tasks are dropped before their nodes.
    pub user_code: Option<Rc<dyn UserCodeRun>>,
    /// The simulated world.
    pub world: World<Node>,
    /// Node ids by name.
    pub nodes: SortedMap<String, NodeId>,
    /// The history, to be updated with the events of the nodes.
    pub history: History,
    /// ZooKeeper servers, in the order in which the cluster lists them.
    pub servers: Vec<NodeId>,
    /// Dedicated KRaft controllers, in the order in which the cluster lists them.
    pub controllers: Vec<NodeId>,
    /// Brokers, in the order in which the cluster lists them.
    pub brokers: Vec<NodeId>,
    /// Clients, in the order in which the plan lists them.
    pub clients: Vec<NodeId>,
    /// The test's guest programs, in the order in which they were added.
    pub guests: Vec<NodeId>,
    /// The `java` clients and the tools that steps run.
    pub(crate) java_programs: SortedMap<NodeId, Rc<JavaProgram>>,
    /// The instances of the user's application.
    pub application_instances: Vec<NodeId>,
    /// Empty if the plan has no application.
    pub(crate) application_name: String,
    pub admin_tools: AdminTools,
    /// The nodes that run in a container and whose server can start.
    pub containers: SortedMap<NodeId, Container>,
    /// The first broker's version, which determines the clients' defaults and messages.
    pub release: &'static KafkaRelease,
    /// The Kafka version and mode at the start; `None` if the cluster has only ZooKeeper.
    pub kafka_variant: Option<KafkaVariant>,
    pub notices: Notices,
    network: ClientNetwork,
    /// The node whose coverage point triggered each step, keyed by step id.
    pub(crate) trigger_nodes: SortedMap<String, NodeId>,
    /// The directories of each Kafka node. Empty on the model.
    log_dirs: SortedMap<NodeId, LogDirs>,
    generated_ids: GeneratedIds,
    changes: NodeChanges,
    /// The nodes that wait for a step to start them.
    pub(crate) new_nodes: SortedSet<NodeId>,
    /// Whether the configuration files describe a migration in which KRaft has already taken over.
    pub(crate) begins_after_copy: bool,
    /// The status of each unfinished rolling restart, keyed by step id: what it is waiting for, or
    /// why it gave up.
    pub unfinished_rolls: SortedMap<String, String>,
    existing_data: Arc<SortedMap<TopicPartition, ExistingData>>,
    pub(crate) kraft_nodes: KRaftNodes,
    client_configs: ClientConfigs,
    observed_cluster: ObservedCluster,
    /// The brokers and controllers outside the observed cluster.
    pub(crate) foreign_nodes: SortedSet<NodeId>,
    pub(crate) processes: ProcessFactory,
}

/// Deploys a cluster and the clients of the plan. Each client gets its own host.
pub fn deploy(
    plan: &Plan,
    cluster: &Cluster,
    processes: Processes,
    user_code: Option<&dyn UserCode>,
    has_log: bool,
) -> Deployment {
    let mut world = World::new(plan.seed);
    world.set_hardware(Hardware {
        link_speed: cluster.hardware.link_speed,
        host_speed: cluster.hardware.host_speed.unwrap_or(0),
        disk_speed: cluster.hardware.disk_speed,
        file_open_time: FILE_OPEN_TIME,
        work_time: cluster.hardware.work_time,
    });

    let mut hosts: SortedMap<&str, HostId> = SortedMap::new();
    for host in &cluster.hosts {
        let networks =
            host.networks.iter().map(|network| (network.name.clone(), network.aliases.clone()));
        let spec = HostSpec { name: host.name.clone(), networks: networks.collect() };
        hosts.insert(&host.name, world.add_host(spec));
    }

    let mut deployment = Deployment {
        network: ClientNetwork::new(&mut world, cluster, &hosts),
        world,
        nodes: SortedMap::new(),
        history: History::default(),
        servers: Vec::new(),
        controllers: Vec::new(),
        brokers: Vec::new(),
        clients: Vec::new(),
        guests: Vec::new(),
        java_programs: SortedMap::new(),
        user_code: None,
        application_instances: Vec::new(),
        application_name: plan
            .application
            .as_ref()
            .map(|application| application.name.clone())
            .unwrap_or_default(),
        admin_tools: AdminTools::default(),
        containers: SortedMap::new(),
        release: cluster
            .brokers
            .first()
            .or(cluster.controllers.first())
            .map_or(KafkaRelease::LAST_WITH_ZOOKEEPER, |node| node.release),
        kafka_variant: KafkaVariant::of(cluster),
        notices: Notices::default(),
        trigger_nodes: SortedMap::new(),
        generated_ids: GeneratedIds::default(),
        changes: NodeChanges::new(cluster),
        new_nodes: SortedSet::new(),
        unfinished_rolls: SortedMap::new(),
        begins_after_copy: FilesPhase::of(cluster) > Some(FilesPhase::BeforeCopy),
        existing_data: Arc::new(existing_data(plan, cluster)),
        kraft_nodes: KRaftNodes::default(),
        client_configs: ClientConfigs::new(
            plan.kafka_mechanisms(Mechanisms::default()).injected_bugs,
        ),
        observed_cluster: ObservedCluster::default(),
        foreign_nodes: SortedSet::new(),
        log_dirs: SortedMap::new(),
        processes: ProcessFactory::new(processes, plan),
    };

    for zookeeper in &cluster.zookeepers {
        deployment.add_server(zookeeper, plan, hosts[&*zookeeper.host]);
    }
    deployment.open_secure_ports(cluster, &hosts);
    deployment.observe_ensembles(plan);

    for node in cluster.brokers.iter().chain(&cluster.controllers) {
        deployment.add_kafka_node(node, plan, hosts[&*node.host]);
    }
    if deployment.processes.external.is_some() {
        deployment.mount_log_dirs(cluster);
    }
    for broker in &cluster.brokers {
        if let Some(volume) = cluster.volume_of(broker) {
            deployment.world.set_disk_size(deployment.nodes[&broker.name], volume.usable);
        }
    }

    // The Apache engine rejects built-in clients that could connect to an independent cluster.
    if deployment.processes.external.is_some() && !cluster.kafka_clusters.is_empty() {
        deployment.history.kafka.has_foreign_brokers = false;
    }
    if cluster.is_kraft() {
        deployment.history.kafka.hand_metadata_to(MetadataOwner::KRaft);
    }
    if cluster.is_migrating() {
        deployment.history.kafka.migration = Some(Box::default());
    }
    deployment.new_nodes = cluster.new_nodes.iter().map(|name| deployment.nodes[name]).collect();
    let cluster_nodes = deployment.cluster_nodes().collect();
    deployment.history.faults.set_cluster_nodes(cluster_nodes);
    if !deployment.processes.is_real() {
        deployment.set_start_times(cluster);
    }

    for client in &plan.clients {
        let node = match client.kafka_config(deployment.release) {
            Some(config) => deployment.add_kafka_client(config),
            None => deployment.add_zk_client(client),
        };
        deployment.clients.push(node);
    }
    for client in &plan.java_clients {
        deployment.add_java_program(&client.id, &client.program.expanded());
        // Its Kafka requests are observed, but not the topics that it changes through ZooKeeper.
        deployment.history.has_guests |= !deployment.servers.is_empty();
    }
    // Fingerprints depend on the order of the nodes: an application comes before the admin tools,
    // and guests come after them.
    let has_guests = user_code.is_some_and(UserCode::has_guests);
    if has_guests {
        deployment.add_admins(plan);
    }
    deployment.user_code =
        user_code.and_then(|code| code.deploy(plan, cluster, &mut deployment, has_log));
    if !has_guests {
        deployment.add_admins(plan);
    }

    deployment.notices.extend(cluster.not_deployed.iter().cloned());
    deployment.notices.remove_duplicates();
    deployment
}

/// Assumes that the existing data of a topic spans its whole retention time.
fn existing_data(plan: &Plan, cluster: &Cluster) -> SortedMap<TopicPartition, ExistingData> {
    /// Kafka's default retention time, for topics that have none.
    const WEEK: Duration = Duration::from_secs(7 * 24 * 3_600);
    let mut all = SortedMap::new();
    if plan.topics.iter().all(|topic| topic.sizes.is_empty()) {
        return all;
    }
    for (topic, config) in plan.topics.iter().zip(cluster.topic_configs(&plan.topics)) {
        let age = config.retention.unwrap_or(WEEK);
        for (&number, &size) in &topic.sizes {
            all.insert(TopicPartition::new(&*topic.name, number), ExistingData { size, age });
        }
    }
    all
}

impl Deployment {
    /// The ZooKeeper servers, controllers and brokers, in this order.
    pub(crate) fn cluster_nodes(&self) -> impl Iterator<Item = NodeId> {
        self.servers.iter().chain(&self.controllers).chain(&self.brokers).copied()
    }

    /// Whether no network partition separates two nodes, in either direction.
    pub(crate) fn are_connected(&self, node: NodeId, other: NodeId) -> bool {
        let host = self.world.host_of(node);
        let other_host = self.world.host_of(other);
        self.world.reachable(host, other_host) && self.world.reachable(other_host, host)
    }

    /// The addresses at which clients reach the brokers.
    pub fn broker_addresses(&self) -> &[String] {
        &self.network.broker_addresses
    }

    /// See [`UserCodeRun::topic_role`].
    pub(crate) fn topic_role(&self, topic: &str) -> Option<TopicRole> {
        self.user_code.as_ref()?.topic_role(topic)
    }

    /// The nodes with these names. Unknown names are skipped.
    pub(crate) fn nodes_named(&self, names: &[String]) -> Vec<NodeId> {
        names.iter().filter_map(|name| self.nodes.get(name).copied()).collect()
    }

    fn set_start_times(&mut self, cluster: &Cluster) {
        let Self { world, servers, controllers, brokers, .. } = self;
        let hardware = &cluster.hardware;
        for (nodes, start_time) in [
            (servers, hardware.zookeeper_start_time),
            (controllers, hardware.controller_start_time),
            (brokers, hardware.broker_start_time),
        ] {
            for node in nodes.iter().copied() {
                match start_time {
                    StartTime::Always(shortest, longest) => {
                        world.set_start_time(node, shortest, longest);
                    }
                    StartTime::Restarts(shortest, longest) => {
                        world.set_start_time(node, shortest, longest);
                        world.set_first_start_time(node, Duration::ZERO, hardware.start_spread);
                    }
                }
            }
        }
    }

    // -- ZooKeeper

    fn server_config(&mut self, zookeeper: &ZooKeeper, plan: &Plan) -> ServerConfig {
        let ZooKeeper { name, release, startup_failure, .. } = zookeeper;
        let mechanisms = plan.mechanisms(release.mechanisms());
        let mut config = match startup_failure {
            Some(why) => Err(why.to_string()),
            None => zookeeper.config(release, mechanisms).map_err(|error| error.to_string()),
        };
        if self.processes.external.is_some()
            && let Ok((_, warnings)) = &mut config
        {
            warnings.retain(|warning| {
                matches!(warning.kind, ConfigWarningKind::Logged | ConfigWarningKind::Repeated)
            });
        }
        self.notices.note_warnings(name, config)
    }

    fn add_server(&mut self, zookeeper: &ZooKeeper, plan: &Plan, host: HostId) {
        let ZooKeeper { name, release, .. } = zookeeper;
        let config = self.server_config(zookeeper, plan);
        let sid = config.as_ref().map(|config| config.id).unwrap_or_default();
        let is_startable = config.is_ok();

        let config = Rc::new(RefCell::new(config));
        let node = self.add_node(name, host, {
            let config = config.clone();
            let external = self.processes.external.clone();
            move |start| match &*config.borrow() {
                Ok(config) => {
                    Node::new(Program::ZooKeeper(config.clone().into()), start, &external)
                }
                Err(why) => Node::FailsToStart(why.clone()),
            }
        });

        self.history.servers.insert(node, ObservedZkServer::new(name, sid, 0));
        if is_startable && let Some(container) = zookeeper.container {
            self.containers.insert(node, container);
        }
        self.changes.add_server(node, zookeeper, config);
        self.servers.push(node);
        if self.processes.external.is_none() {
            for what in release.not_modelled {
                self.notices.push(format!("ZooKeeper {release}, not modelled: {what}"));
            }
        }
    }

    /// The servers with the configurations that their current or last processes have read.
    fn ensemble_index(&self) -> EnsembleIndex {
        let mut index = EnsembleIndex::default();
        for (node, config) in self.changes.server_configs() {
            let host = self.world.host_of(node);
            index.add(ListedServer::new(node, config, |address| self.world.resolve(host, address)));
        }
        index
    }

    /// Determines the ensemble of each server. If steps change the server lists, any servers may
    /// come to list each other, so all of them count as one ensemble from the start.
    fn observe_ensembles(&mut self, plan: &Plan) {
        let mut count = 0;
        for (number, listed) in self.ensemble_index().assign() {
            let number = if plan.changes_voter_lists() { 0 } else { number };
            count = count.max(number + 1);
            let server = self.history.servers.get_mut(&listed.node);
            server.expect("every listed server is observed").ensemble = number;
            if let Some(port) = listed.config.as_ref().and_then(client_port) {
                self.network.add_zookeeper_port(listed.node, port);
            }
        }
        self.history.ensembles = vec![CommittedState::default(); count];
        self.observe_server_configs();
    }

    /// Records each server's settings, and which servers actually run at the addresses it lists.
    fn observe_server_configs(&mut self) {
        let index = self.ensemble_index();
        for listed in index.servers() {
            let Some(config) = &listed.config else { continue };
            let here = self.world.host_of(listed.node);
            let others = config.servers.iter().filter(|(sid, _)| **sid != config.id);
            let peers = others.filter_map(|(sid, peer)| {
                let address = format!("{}:{}", peer.host, peer.election_port);
                let (host, _) = self.world.resolve(here, &address)?;
                index.find(*sid, host, &self.world)
            });

            let server = self.history.servers.get_mut(&listed.node);
            let server = server.expect("every listed server is observed");
            server.sid = config.id;
            let voters = if server.has_dynamic_voters {
                server.ensemble_config.voters.clone()
            } else {
                listed.voters()
            };
            server.ensemble_config = EnsembleConfig {
                voters,
                tick_time: config.tick_time,
                init_limit: config.init_limit,
                sync_limit: config.sync_limit,
                skips_sync: !config.force_sync,
                syncs_history: config.force_sync && config.mechanisms.syncs_history(),
                peers: peers.collect(),
            };
        }
    }

    /// Forwards the secure client port to the plaintext client port, because TLS is not simulated.
    fn open_secure_ports(&mut self, cluster: &Cluster, hosts: &SortedMap<&str, HostId>) {
        for server in &cluster.zookeepers {
            let config = server.config(server.release, server.release.mechanisms()).ok();
            let port = config.and_then(|(config, _)| client_port(&config));
            if let (Some(secure), Some(port)) = (server.secure_client_port(), port)
                && secure != port
            {
                let host = hosts[&*server.host];
                self.world.forward_port(host, secure, host, port);
            }
        }
    }

    fn add_zk_client(&mut self, client: &plan::Client) -> NodeId {
        let host = self.network.add_client_host(&mut self.world, &client.id);
        let config = WorkloadConfig {
            connect: client.connect.clone(),
            session_timeout: client.session_timeout,
            kind: workload_kind(&client.work),
            start_after: Duration::ZERO,
        };
        let wrong = config.check().err().map(|error| error.to_string());
        let node = self.add_node(&client.id, host, move |_| match &wrong {
            None => Node::ZooKeeperClient(Box::new(WorkloadClient::new(config.clone()))),
            Some(why) => Node::FailsToStart(why.clone()),
        });
        let observed = ObservedZkClient::new(
            &client.id,
            self.network.zookeepers_at(&self.world, host, &client.connect),
        );
        self.history.clients.insert(node, observed);
        node
    }

    // -- Kafka

    fn start_config(&mut self, broker: &cluster::Broker, plan: &Plan, host: HostId) -> StartConfig {
        let name = &broker.name;
        let release = broker.release;
        let mechanisms = plan.kafka_mechanisms(broker.mechanisms());
        let config = match &broker.startup_failure {
            Some(why) => Err(why.to_string()),
            None => broker.config(mechanisms).map_err(|error| error.to_string()),
        };
        let is_model = self.processes.external.is_none();
        let config =
            config.map(|(config, warnings)| (config, notices::of_kafka(warnings, is_model)));
        let config = self.notices.note_warnings(name, config);
        if is_model {
            for what in release.not_modelled() {
                self.notices.push(format!("Kafka {release}, not modelled: {what}"));
            }
        }

        let mut config = config?;
        config.kraft_mechanisms =
            plan.kraft_mechanisms.apply_to(kraft::mechanism::Mechanisms::of(release));
        // Controllers are formatted with the cluster id from ZooKeeper.
        let controller = self.changes.first.migration_controller();
        config.new_cluster_id = controller.map(|controller| controller.format.cluster_id.clone());
        if let Some(migration) = &mut config.migration {
            migration.begins_after_copy = self.begins_after_copy;
        }
        config.old_bytes = Arc::clone(&self.existing_data);
        config.stop_time = self.changes.first.hardware.broker_stop_time;
        config.replica_lag = self.replica_lag();

        let found = self.network.zookeepers_at(&self.world, host, &config.zookeeper_connect);
        let servers = &self.history.servers;
        let choice = EnsembleChoice::new(&config.zookeeper_connect, &found, servers, plan.seed);
        Ok((config, choice))
    }

    /// Returns `true` if a KRaft node belongs to the observed quorum.
    fn join_quorum(
        &mut self,
        name: &str,
        host: HostId,
        config: &KafkaConfig,
        choice: &EnsembleChoice,
    ) -> bool {
        if config.migration.is_some()
            && let Some((root, _)) = choice.choose(name, 1)
        {
            self.observed_cluster.join(root, &mut self.history.kafka);
        }
        let is_observed =
            self.kraft_nodes.observe(config, &|address| self.world.resolve(host, address));
        if !is_observed {
            self.notices.push(format!(
                "{name} belongs to a different quorum; invariants and clients use the first \
                 node's quorum"
            ));
        }
        is_observed
    }

    /// Returns `false` if a broker in ZooKeeper mode joins a cluster other than the observed one.
    fn join_zookeeper_cluster(&mut self, name: &str, choice: &EnsembleChoice) -> bool {
        let Some((root, connect)) = choice.choose(name, 1) else { return true };
        let is_observed = self.observed_cluster.join(root, &mut self.history.kafka);
        let count = choice.candidates.len();
        if count > 1 {
            let remark = format!(
                "its connect string lists {count} separate ensembles; it uses {connect} until it \
                 restarts"
            );
            self.notices.push_about_node(name, remark);
        }
        if !is_observed {
            self.notices.push(format!(
                "{name} belongs to a different Kafka cluster ({connect}); the simulated clients \
                 and the invariants cover only the cluster of the first broker listed"
            ));
        }
        is_observed
    }

    /// Adds a broker, a dedicated controller, or a node that is both.
    fn add_kafka_node(&mut self, broker: &cluster::Broker, plan: &Plan, host: HostId) {
        let name = &broker.name;
        let config = self.start_config(broker, plan, host);
        let mut is_observed = true;
        if let Ok((config, choice)) = &config {
            is_observed = if broker.is_kraft() {
                self.join_quorum(name, host, config, choice)
            } else {
                self.join_zookeeper_cluster(name, choice)
            };
            if is_observed {
                self.history.kafka.limits.add_broker_config(config);
            }
        }

        let id = match &config {
            Ok((config, _)) => config.id,
            Err(_) => broker.id().map_or(BrokerId::NONE, BrokerId),
        };
        let kraft_config = match &config {
            Ok((config, _)) if broker.is_kraft() => Some(config.clone()),
            _ => None,
        };
        let format = SharedFormat::new(broker.format.clone().into());
        format.borrow_mut().is_from_zookeeper = self.begins_after_copy && broker.is_broker();
        let is_startable = config.is_ok();
        let log_dir =
            config.as_ref().map_or("", |(config, _)| config.log_dir.trim_end_matches('/'));
        let log_dir = log_dir.to_owned();

        let generated_id = self.generated_ids.add(broker, id);
        // Each start reads the shared config, so that a change takes effect at the next restart.
        let config = Rc::new(RefCell::new(config));
        let node = self.add_node(name, host, {
            let name = name.clone();
            let generated_id = generated_id.clone();
            let format = format.clone();
            let config = config.clone();
            let external = self.processes.external.clone();
            move |start| match &*config.borrow() {
                Ok((config, choice)) => {
                    let mut config = choice.config(config, &name, start.incarnation);
                    config.format = format.borrow().clone();
                    if let Some(id) = &config.new_cluster_id {
                        config.format.cluster_id.clone_from(id);
                    }
                    config.is_first_process = start.incarnation == 1;
                    // These flags apply to one start only.
                    format.borrow_mut().force_standalone = false;
                    format.borrow_mut().is_from_zookeeper = false;
                    if let Some(id) = &generated_id {
                        config.id = id.get();
                        config.originals.insert("broker.id".to_owned(), config.id.to_string());
                    }
                    Node::new(Program::Kafka(config.into()), start, &external)
                }
                Err(why) => Node::FailsToStart(why.clone()),
            }
        });

        if let Some(config) = kraft_config {
            if is_observed && broker.is_controller() {
                self.history.kafka.add_controller(node, name, &config);
            }
            let config = config.raft_config();
            if is_observed {
                self.history.raft.add_node(node, &config);
            }
            let address = if config.is_controller { config.advertised_address } else { None };
            self.kraft_nodes.add(node, format, address);
        }

        if !is_observed {
            self.foreign_nodes.insert(node);
        }
        if !broker.is_broker() {
            self.controllers.push(node);
        } else if is_observed {
            self.history.kafka.add_broker(node, name, id);
            let observed = self.history.kafka.brokers.last_mut().expect("just added");
            observed.log_dir = log_dir;
        } else {
            self.observed_cluster.add_foreign_broker(broker.client_address());
            self.history.kafka.has_foreign_brokers = true;
        }

        if is_startable && let Some(container) = broker.container {
            self.containers.insert(node, container);
        }
        if is_startable && is_observed {
            self.changes.add(node, broker, config);
        }
        if broker.is_broker() {
            self.brokers.push(node);
        }
    }

    /// Called when a node's disk is wiped.
    pub(crate) fn disk_wiped(&mut self, node: NodeId) {
        self.generated_ids.disk_wiped(self.world.name_of(node));
        self.metadata_disk_wiped(node);
    }

    fn metadata_disk_wiped(&self, node: NodeId) {
        // A container formats an empty disk the same way as on its first start.
        if !self.containers.contains_key(&node) {
            self.kraft_nodes.disk_replaced(node);
        }
    }

    /// Sets the controller or broker that a step's admin tool operates on. Returns `None` if `name`
    /// is not a valid target.
    pub(crate) fn choose_target(&self, tool: NodeId, name: &str) -> Option<()> {
        let node = *self.nodes.get(name)?;
        if let ClientKind::Admin(admin) = &mut self.client_configs.edit(tool)?.kind
            && let Command::AlterBrokerConfig { broker, .. } = &mut admin.command
        {
            *broker = Some(self.history.kafka.broker_on(node)?.id);
            return Some(());
        }
        let replica = self.history.raft.replica(node)?;
        if let ClientKind::Admin(admin) = &mut self.client_configs.edit(tool)?.kind {
            let id = replica.id;
            let directory_id = replica.directory_id;
            admin.command =
                match (&admin.command, self.kraft_nodes.controller_address(node).cloned()) {
                    (Command::UnregisterBroker { .. }, _) => Command::UnregisterBroker { id },
                    (_, None) => return None,
                    (Command::AddVoter { .. }, Some(address)) => {
                        Command::AddVoter { id, directory_id, address }
                    }
                    _ => Command::RemoveVoter { id },
                };
        }
        Some(())
    }

    /// Called before a process starts: a broker that has lost its generated id gets the next one.
    pub(crate) fn process_starts(&mut self, node: NodeId) {
        if let Some(id) = self.generated_ids.replace_lost_id(self.world.name_of(node)) {
            self.history.kafka.broker_id_changed(node, id);
        }
    }

    /// Adds a producer, consumer or admin tool on its own host. If any of its bootstrap servers is
    /// in the observed cluster, it connects only to that cluster.
    pub fn add_kafka_client(&mut self, mut config: ClientConfig) -> NodeId {
        if let ClientKind::Consumer(ConsumerConfig { group: Some(group), .. }) = &mut config.kind
            && matches!(group.protocol, GroupProtocol::Consumer { .. })
        {
            group.session_timeout = self.kraft_nodes.consumer_session_timeout.unwrap_or_default();
        }
        self.observed_cluster.restrict_bootstrap(&mut config.bootstrap);
        let name = config.id.clone();
        let host = self.network.add_client_host(&mut self.world, &name);
        let config = self.client_configs.prepare(config);
        let node = self.add_node(&name, host, {
            let config = config.clone();
            let external = self.processes.external.clone();
            move |start| {
                Node::new(Program::Client(config.borrow().clone().into()), start, &external)
            }
        });
        self.history.kafka.add_client(node, &config.borrow());
        self.client_configs.insert(node, config);
        node
    }

    /// Adds the admin tools that create topics, and those used by steps.
    fn add_admins(&mut self, plan: &Plan) {
        let topics_of_steps = plan.steps.iter().filter_map(|step| {
            let ActionKind::Admin(admin) = &step.action.kind else { return None };
            let AdminToolCommand::CreateTopic(topic) = &admin.command else { return None };
            Some(topic)
        });
        for topic in plan.topics.iter().chain(topics_of_steps) {
            if !topic.assignment.is_empty() {
                self.history.kafka.manually_assigned_topics.insert(Arc::from(&*topic.name));
            }
        }
        for topic in &plan.topics {
            let command = AdminToolCommand::CreateTopic(topic.clone());
            let node = self.add_own_admin(format!("create-{}", topic.name), command);
            self.admin_tools.topic_creators.push(node);
        }
        for (index, step) in plan.steps.iter().enumerate() {
            self.add_step_admin(index, step);
        }
    }

    /// Adds the client that reads everything back at the end of the run.
    pub(crate) fn add_final_read_back(&mut self) -> NodeId {
        // The client is new, so it can reach an isolated broker, whose list of brokers is outdated.
        let kafka = &self.history.kafka;
        let mut bootstrap = self.network.broker_addresses.clone();
        for &broker in self.brokers.iter().filter(|broker| !kafka.is_registered(**broker)) {
            bootstrap.retain(|address| {
                self.world.listener_at(broker, address).is_none_or(|(to, _)| to != broker)
            });
        }
        let has_healthy_broker = self
            .brokers
            .iter()
            .any(|&node| kafka.is_registered(node) && self.world.is_healthy(node));
        if !has_healthy_broker || bootstrap.is_empty() {
            bootstrap.clone_from(&self.network.broker_addresses);
        }
        let admin = AdminAction { bootstrap, ..self.own_admin(AdminToolCommand::ReadBack) };
        self.add_admin("final read-back".to_owned(), &admin)
    }

    /// Whether a client can reach a broker at the broker's advertised address.
    pub(crate) fn is_advertised_to(&self, client: NodeId, broker: NodeId) -> bool {
        self.network.broker_addresses.iter().any(|address| {
            self.world.listener_at(client, address).is_some_and(|(to, _)| to == broker)
        })
    }

    /// Adds an admin tool for the runner's own use.
    fn add_own_admin(&mut self, name: String, command: AdminToolCommand) -> NodeId {
        self.add_admin(name, &self.own_admin(command))
    }

    fn own_admin(&self, command: AdminToolCommand) -> AdminAction {
        AdminAction {
            command,
            bootstrap: self.network.broker_addresses.clone(),
            timeout: None,
            expect_exit: None,
            expected_output: Vec::new(),
        }
    }

    /// Adds a step's admin tool, if it uses one.
    pub fn add_step_admin(&mut self, index: usize, step: &plan::PlannedStep) {
        let name = match step.repetition {
            1 => step.id.clone(),
            repetition => format!("{}-{repetition}", step.id),
        };
        let node = match &step.action.kind {
            ActionKind::Admin(admin) => self.add_admin(name, admin),
            // `start_check` sets the tool's actual commands.
            ActionKind::Roll(_) => self.add_own_admin(name, AdminToolCommand::ListTopics),
            ActionKind::RunTool(tool) => {
                self.history.has_guests |= tool.uses_zookeeper() && !tool.has_argument("reconfig");
                self.add_java_program(&name, &tool.program())
            }
            ActionKind::ZooKeeperShell(command) => {
                let host = self.network.add_client_host(&mut self.world, &name);
                let controller = self.changes.first.migration_controller();
                let connect = controller.and_then(|controller| {
                    controller.property("zookeeper.connect")?.value.parse::<ConnectString>().ok()
                });
                let command = command.clone();
                self.add_node(&name, host, move |_| match connect.clone() {
                    Some(connect) => {
                        Node::ZooKeeperShell(ZooKeeperShell::new(connect, command.clone()).into())
                    }
                    None => Node::FailsToStart("there is no zookeeper.connect".to_owned()),
                })
            }
            _ => return,
        };

        self.reach_loopback_controllers(self.world.host_of(node));
        self.admin_tools.of_steps.push((index, node));
    }

    /// Lets a tool reach controllers that listen only on `localhost`. An operator would run the
    /// tool on their machine.
    fn reach_loopback_controllers(&mut self, tool_host: HostId) {
        for controller in &self.history.kafka.controllers {
            let address = self.files_of(controller.node).and_then(|node| node.controller_address());
            if let Some((host, port)) = address.as_deref().and_then(split_host_port)
                && is_loopback(host)
                && !self.network.is_published(port)
            {
                let machine = self.world.host_of(controller.node);
                self.world.forward_to_loopback(tool_host, port, machine);
            }
        }
    }

    /// Sets the next command for a rolling restart's admin tool, and returns the fault that starts
    /// the tool.
    pub(crate) fn start_check(&self, tool: NodeId, command: Command) -> Fault {
        let mut config = self.client_configs.edit(tool).expect("a roll's tool is a Kafka client");
        config.bootstrap = match command {
            Command::CheckQuorum(_) => self
                .history
                .kafka
                .controllers
                .iter()
                .filter_map(|controller| self.files_of(controller.node)?.controller_address())
                .collect(),
            _ => self.network.broker_addresses.clone(),
        };
        if let ClientKind::Admin(admin) = &mut config.kind {
            admin.command = command;
        }
        Fault::Restart { node: tool }
    }

    /// The settings of a producer, a consumer or an admin tool.
    pub fn client_config(&self, node: NodeId) -> Option<ClientConfig> {
        self.client_configs.get(node)
    }

    /// Changes what the later processes of a producer, a consumer or an admin tool do.
    pub fn set_client_kind(&self, node: NodeId, kind: ClientKind) {
        self.client_configs.edit(node).expect("the node is a Kafka client").kind = kind;
    }

    /// The time between two batches of the named client; `None` unless it is a producer.
    pub(crate) fn send_interval(&self, name: &str) -> Option<Duration> {
        self.client_configs.send_interval(*self.nodes.get(name)?)
    }

    /// Changes the interval of a producer's current and future processes. `None` restores the one
    /// in the plan.
    pub(crate) fn set_send_interval(
        &mut self,
        name: &str,
        interval: Option<Duration>,
        plan: &Plan,
    ) {
        let Some(client) = plan.clients.iter().find(|client| client.id == name) else { return };
        let ClientWorkload::Produce(planned) = &client.work else { return };
        let interval = interval.unwrap_or(planned.every);
        let node = self.nodes[name];
        self.client_configs.set_send_interval(node, interval);
        if let Some(client) = self.world.machine_mut(node).and_then(Node::kafka_client_mut) {
            client.set_send_interval(interval);
            self.world.wake(node);
        }
    }

    /// Returns the error of an admin tool that has exited, or `None` if it succeeded.
    pub(crate) fn admin_error(&self, tool: NodeId) -> Option<String> {
        let Some(client) = self.history.kafka.client_on(tool) else {
            let (code, why) = self.world.exit_of(tool)?;
            if self.java_programs.contains_key(&tool) && code != 0 {
                return Some(format!("it exited with code {code}"));
            }
            return if code == 0 { None } else { Some(why.to_owned()) };
        };
        let results = &client.admin.results;
        let result =
            results.get(self.world.name_of(tool)).filter(|result| result.exit_code != 0)?;
        // kafka-topics may print a warning about metric names before the error.
        let mut lines = result.output.lines().filter(|line| !line.starts_with("WARNING: Due to"));
        let mut error = lines.next().unwrap_or("no output").to_owned();
        if error.ends_with(':') {
            error = format!("{error} {}", lines.next().unwrap_or_default().trim());
        }
        Some(error.trim_end_matches('.').to_owned())
    }

    fn add_admin(&mut self, name: String, admin: &AdminAction) -> NodeId {
        let kind = AdminConfig {
            step_id: Arc::from(&*name),
            command: (&admin.command).into(),
            timeout: admin.timeout.unwrap_or(self.release.client_defaults.admin_timeout),
            // The model's batches are identified by their checksums. Those of real clients are not.
            keeps_payloads: !self.application_instances.is_empty() || !self.processes.runs_model(),
        };
        self.add_kafka_client(ClientConfig {
            id: name,
            bootstrap: admin.bootstrap.clone(),
            release: self.release,
            start_delay: Duration::ZERO,
            kind: ClientKind::Admin(kind),
            injected_bugs: SortedSet::new(),
        })
    }

    // -- nodes

    /// Adds a JVM program on its own host. Its expectations are evaluated at the end of the run.
    fn add_java_program(&mut self, name: &str, program: &JavaProgram) -> NodeId {
        let host = self.network.add_named_host(&mut self.world, name);
        let program = Rc::new(program.clone());
        let node = self.add_node(name, host, {
            let program = program.clone();
            let external = self.processes.external.clone();
            move |start| Node::new(Program::Java(program.clone()), start, &external)
        });
        self.java_programs.insert(node, program);
        node
    }

    /// Adds an instance of the application on its own host. `make` creates each of its processes.
    pub fn add_application_instance(
        &mut self,
        name: &str,
        container: Container,
        make: impl Fn(&str) -> Box<dyn ApplicationProcess> + 'static,
    ) {
        let host = self.network.add_client_host(&mut self.world, name);
        let node = self.add_node(name, host, move |start| Node::Application(make(&start.node)));
        self.containers.insert(node, container);
        self.application_instances.push(node);
        self.history.has_guests = true;
    }

    /// Adds the plan's guests for which there is a program.
    pub(crate) fn add_guests(
        &mut self,
        plan: &Plan,
        programs: &Arc<dyn GuestPrograms>,
    ) -> Vec<GuestNode> {
        const FIRST_ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 200, 0, 1);
        let mut added = Vec::new();
        for name in plan.guests.iter().filter(|name| programs.contains(name)) {
            let ip = Ipv4Addr::from_bits(FIRST_ADDRESS.to_bits() + added.len() as u32);
            let host = self.network.add_guest_host(&mut self.world, name, ip);
            let programs = programs.clone();
            let node = self
                .add_node(name, host, move |start| Node::Guest(programs.new_process(&start.node)));
            self.world.allow_half_close(node);
            self.world.assume_worst_power_loss(node);
            self.guests.push(node);
            added.push(GuestNode { name: name.clone(), node, ip });
        }
        self.history.has_guests = true;
        added
    }

    fn add_node(
        &mut self,
        name: &str,
        host: HostId,
        make: impl Fn(&world::ProcessStart) -> Node + 'static,
    ) -> NodeId {
        let node = self.processes.add_node(&mut self.world, name, host, make);
        self.history.faults.add_node(node, host);
        self.nodes.insert(name.to_owned(), node);
        node
    }
}

fn client_port(config: &QuorumPeerConfig) -> Option<u16> {
    let (_, port) = config.client_port_address.as_ref()?.rsplit_once(':')?;
    port.parse().ok()
}

fn workload_kind(work: &ClientWorkload) -> WorkloadKind {
    match work.clone() {
        ClientWorkload::Write { path, every, bytes, checked } => {
            let bytes = usize::try_from(bytes).unwrap_or(usize::MAX);
            WorkloadKind::Writer { path, interval: every, bytes, checked }
        }
        ClientWorkload::Read { path, every, sync } => {
            WorkloadKind::Reader { path, interval: every, sync }
        }
        ClientWorkload::Lock { path, queued, gives_up } => {
            WorkloadKind::LockHolder { path, queued, gives_up }
        }
        ClientWorkload::Watch { path, children } => WorkloadKind::Watcher { path, children },
        ClientWorkload::Sequence { path, every } => {
            WorkloadKind::Sequencer { path, interval: every }
        }
        ClientWorkload::Multi { path, every } => WorkloadKind::Multi { path, interval: every },
        ClientWorkload::Produce(_) | ClientWorkload::Consume(_) | ClientWorkload::Java(_) => {
            unreachable!("only ZooKeeper clients are added by `add_zk_client`")
        }
    }
}
