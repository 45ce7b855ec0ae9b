//! Manages the processes of a real cluster and injects faults into them.

use std::collections::{BTreeMap, VecDeque};
use std::fs::{self, File};
use std::io::Write;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::{Duration, Instant};

use broker::migration_event::DriverState;
use cluster::{Broker, Cluster};
use process::Sandbox;
use process::os::{self, Signal};

use crate::distribution::Distribution;
use crate::error::LaunchError;
use crate::layout::{Layout, NodeLayout, NodeProgram, SecureListener, TOOLS};
use crate::observe::log_line::LastError;
use crate::process::{Process, ProcessOutput};
use crate::relay::{LinkState, Relays};

/// The timeout for starting servers or formatting storage, sized for a busy machine.
const START_TIMEOUT: Duration = Duration::from_secs(180);

#[derive(Clone, Debug, Default)]
pub struct LaunchOptions {
    /// The names of the nodes on which [`RealCluster::start_program`] may be called.
    pub clients: Vec<String>,
    /// Whether [`RealCluster::set_link`] may be called. If so, all traffic passes through relays.
    pub has_relays: bool,
    pub secure_listener: Option<SecureListener>,
}

#[derive(Clone, Debug)]
pub struct ClusterEvent {
    pub at: Instant,
    /// The node name, or the `source` passed to [`RealCluster::run_tool`].
    pub source: String,
    pub kind: EventKind,
    /// Identifies which of the node's successive processes the event came from.
    incarnation: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EventKind {
    /// A server started. If it is a broker, it now serves clients.
    Started,
    /// A controller's migration driver logged a state transition.
    DriverTransitioned(DriverState),
    /// A program printed a line.
    Printed(String),
    /// A program printed a line before it was killed, but the line only arrived afterwards.
    PrintedBeforeKill(String),
    /// A process exited for a reason other than [`RealCluster::kill`].
    Exited {
        code: i32,
    },
    ToolFinished {
        code: i32,
        output: String,
    },
}

struct NodeProcess {
    incarnation: u64,
    process: Process,
}

pub struct RealCluster {
    distribution: Distribution,
    layout: Layout,
    secure_listener: Option<SecureListener>,
    relays: Option<Relays>,
    /// Keyed by node name.
    processes: BTreeMap<String, NodeProcess>,
    next_incarnation: u64,
    sender: Sender<ClusterEvent>,
    events: Receiver<ClusterEvent>,
    /// Events that arrived while waiting for a different event.
    postponed: VecDeque<ClusterEvent>,
    /// Until all servers have started, the exit of any process is an error.
    is_starting: bool,
    sandbox: Sandbox,
}

impl RealCluster {
    /// Formats the storage and starts all servers except the cluster's new nodes. Returns once they
    /// have started, leaving their events unread.
    ///
    /// # Errors
    /// Fails if a server exits or takes too long to start. The message includes the last error in
    /// its log.
    pub fn start(
        cluster: &Cluster,
        mut distribution: Distribution,
        sandbox: Sandbox,
        options: &LaunchOptions,
    ) -> Result<Self, LaunchError> {
        distribution.add_class("Tools", include_str!("java/Tools.java"), &sandbox)?;
        let layout = Layout::new(cluster, &options.clients, sandbox.dir())?;
        let relays = if options.has_relays { Some(Relays::start(layout.routes())?) } else { None };
        for node in &layout.nodes {
            fs::create_dir(&node.dir)?;
            fs::write(node.hosts_file(), layout.hosts(node, options.has_relays))?;
            fs::write(
                node.settings_file(),
                layout.settings(node, options.secure_listener.as_ref()),
            )?;
        }

        let (sender, events) = channel();
        let mut this = Self {
            distribution,
            layout,
            secure_listener: options.secure_listener.clone(),
            relays,
            processes: BTreeMap::new(),
            next_incarnation: 0,
            sender,
            events,
            postponed: VecDeque::new(),
            is_starting: true,
            sandbox,
        };

        this.start_program(TOOLS, "Tools")?;
        let (new_nodes, servers): (Vec<_>, Vec<_>) =
            this.layout.servers().cloned().partition(|node| cluster.new_nodes.contains(&node.name));
        for node in &servers {
            this.format(node, false)?;
        }

        // Start ZooKeeper first, because a broker gives up if ZooKeeper is slow to start.
        let (zookeepers, kafka_nodes): (Vec<_>, Vec<_>) =
            servers.iter().partition(|node| matches!(node.role, NodeProgram::ZooKeeper(_)));
        for group in [&zookeepers, &kafka_nodes] {
            for node in group {
                this.start_server(&node.name)?;
            }
            for node in group {
                this.await_event(&node.name, |kind| *kind == EventKind::Started)?;
            }
        }

        // The new nodes of a migration must be formatted with the existing cluster's id.
        if cluster.is_migrating()
            && let Some(id) = servers.iter().find_map(stored_cluster_id)
        {
            this.layout.cluster_id = id;
        }
        for node in &new_nodes {
            this.format(node, false)?;
        }

        this.is_starting = false;
        Ok(this)
    }

    /// The `host:port` at which clients reach a broker or ZooKeeper server.
    pub fn client_address(&self, name: &str) -> String {
        self.layout.node(name).client_address()
    }

    pub fn controller_address(&self, name: &str) -> String {
        self.layout.node(name).controller_address()
    }

    /// The local address of a broker's [`SecureListener`].
    pub fn secure_address(&self, name: &str) -> String {
        self.layout.node(name).secure_address()
    }

    /// Like [`Self::client_address`], but for direct connections from this process, which network
    /// partitions do not affect.
    pub fn direct_address(&self, name: &str) -> SocketAddr {
        (Ipv4Addr::LOCALHOST, self.layout.node(name).client_port()).into()
    }

    /// Each server's host and port, with the address at which a tool reaches it. Network partitions
    /// apply to these addresses.
    pub fn addresses_for_tools(&self) -> Vec<(String, SocketAddr)> {
        let mut addresses = Vec::new();
        for server in self.layout.servers() {
            let ip = self.layout.node(TOOLS).resolve(server, self.relays.is_some());
            addresses.extend(server.ports().map(|port| (server.host(), (ip, port).into())));
        }
        addresses
    }

    /// The node's `log.dirs` or `dataDir`.
    pub fn data_dir(&self, name: &str) -> PathBuf {
        self.layout.node(name).data_dir()
    }

    /// A directory for miscellaneous files.
    pub fn scratch_dir(&self) -> PathBuf {
        self.layout.node(TOOLS).dir.clone()
    }

    pub fn is_running(&self, name: &str) -> bool {
        self.processes.contains_key(name)
    }

    /// The node's process id, or `None` if it is not running.
    pub fn process_id(&self, name: &str) -> Option<u32> {
        self.processes.get(name).map(|running| running.process.id())
    }

    // -- processes

    /// Replaces the config of a broker or controller, effective from its next start.
    pub fn reconfigure(&mut self, kafka: &Broker) -> std::io::Result<()> {
        let node = self.layout.nodes.iter_mut().find(|node| node.name == kafka.name);
        node.expect("the node belongs to this cluster").role =
            NodeProgram::Kafka(Box::new(kafka.clone()));
        let node = self.layout.node(&kafka.name);
        fs::write(node.settings_file(), self.layout.settings(node, self.secure_listener.as_ref()))
    }

    /// Starts a server. Does nothing if it is already running.
    pub fn start_server(&mut self, name: &str) -> Result<(), LaunchError> {
        let node = self.layout.node(name);
        let mut arguments = vec!["-Dorg.slf4j.simpleLogger.logFile=System.out".to_owned()];
        if node.kafka().is_some() {
            arguments.push("kafka.Kafka".to_owned());
        } else {
            // Disable the 64 MB preallocation and the digests, so that the transaction log can be
            // tailed.
            arguments.push("-Dzookeeper.preAllocSize=64".to_owned());
            arguments.push("-Dzookeeper.digest.enabled=false".to_owned());
            arguments.push("org.apache.zookeeper.server.quorum.QuorumPeerMain".to_owned());
        }
        arguments.push(node.settings_file().display().to_string());

        let mut log = open_log(node)?;
        let mut has_started = false;
        self.spawn(name, &arguments, move |line| {
            // Ignore write errors. A full disk will surface elsewhere.
            let _ = writeln!(log, "{line}");
            if let Some(state) = parse_driver_state(&line) {
                return Some((None, EventKind::DriverTransitioned(state)));
            }
            if has_started || !is_start_message(&line) {
                return None;
            }
            has_started = true;
            Some((None, EventKind::Started))
        })
    }

    /// Runs a class that was added to the distribution. Does nothing if the node is already
    /// running.
    pub fn start_program(&mut self, name: &str, class: &str) -> Result<(), LaunchError> {
        let is_tools = name == TOOLS;
        self.spawn(name, &[class.to_owned()], move |line| {
            if is_tools { parse_tool_result(&line) } else { Some((None, EventKind::Printed(line))) }
        })
    }

    /// Starts a JVM. `parse` converts an output line into an event, with a source if it differs
    /// from the node.
    fn spawn(
        &mut self,
        name: &str,
        arguments: &[String],
        mut parse: impl FnMut(String) -> Option<(Option<String>, EventKind)> + Send + 'static,
    ) -> Result<(), LaunchError> {
        if self.is_running(name) {
            return Ok(());
        }

        let node = self.layout.node(name);
        let mut java = self.distribution.java(&self.sandbox);
        java.arg(format!("-Djdk.net.hosts.file={}", node.hosts_file().display())).args(arguments);

        self.next_incarnation += 1;
        let incarnation = self.next_incarnation;
        let sender = self.sender.clone();
        let own_name = name.to_owned();
        let process = Process::spawn(&mut java, open_log(node)?, move |output| {
            let event = match output {
                ProcessOutput::Line(line) => parse(line),
                ProcessOutput::Exited(code) => Some((None, EventKind::Exited { code })),
            };
            if let Some((source, kind)) = event {
                let source = source.unwrap_or_else(|| own_name.clone());
                // The cluster may have been dropped.
                let _ = sender.send(ClusterEvent { at: Instant::now(), source, kind, incarnation });
            }
        })?;
        self.processes.insert(name.to_owned(), NodeProcess { incarnation, process });
        Ok(())
    }

    /// Writes a line to a program's stdin.
    pub fn send_line(&mut self, name: &str, line: &str) {
        if let Some(NodeProcess { process, .. }) = self.processes.get_mut(name) {
            process.send_line(line);
        }
    }

    /// Runs one of Kafka's tools in an already running JVM. `classes` lists the names of its main
    /// class across releases. The result is reported as an event from `source`.
    pub fn run_tool(&mut self, source: &str, classes: &[&str], arguments: &[String]) {
        let line = [&[source.to_owned(), classes.join(" ")], arguments].concat().join("\t");
        self.send_line(TOOLS, &line.replace('\n', " "));
    }

    /// Sends SIGKILL and waits for the process to exit.
    pub fn kill(&mut self, name: &str) {
        if let Some(NodeProcess { process, .. }) = self.processes.remove(name) {
            process.kill();
        }
    }

    /// Sends SIGTERM.
    pub fn stop(&self, name: &str) {
        self.signal(name, os::TERMINATE);
    }

    /// Sends SIGSTOP.
    pub fn pause(&self, name: &str) {
        self.signal(name, os::STOP);
    }

    /// Sends SIGCONT.
    pub fn resume(&self, name: &str) {
        self.signal(name, os::CONTINUE);
    }

    fn signal(&self, name: &str, signal: Signal) {
        if let Some(NodeProcess { process, .. }) = self.processes.get(name) {
            process.signal(signal);
        }
    }

    // -- disks and links

    /// Kills a node and replaces its disk with an empty, formatted one.
    pub fn wipe(&mut self, name: &str) -> Result<(), LaunchError> {
        self.kill(name);
        let node = self.layout.node(name).clone();
        if node.is_server() {
            fs::remove_dir_all(node.data_dir())?;
            self.format(&node, true)?;
        }
        Ok(())
    }

    fn format(&mut self, node: &NodeLayout, is_replaced: bool) -> Result<(), LaunchError> {
        fs::create_dir(node.data_dir())?;
        if let Some(id) = self.layout.myid(node) {
            fs::write(node.data_dir().join("myid"), id.to_string())?;
        }
        let Some(arguments) = self.layout.format_arguments(node, is_replaced) else {
            return Ok(());
        };
        let source = format!("format {}", node.name);
        self.run_tool(&source, &["kafka.tools.StorageTool"], &arguments);
        let result = self.await_event(&source, |_| true)?;
        self.postponed.retain(|event| event.source != source);
        match result {
            EventKind::ToolFinished { code: 1.., output } => {
                let why = output.lines().next().unwrap_or_default();
                Err(LaunchError::without_help(format!("real Kafka cannot {source}: {why}")))
            }
            _ => Ok(()),
        }
    }

    /// # Panics
    /// If [`LaunchOptions::has_relays`] was not set.
    pub fn set_link(&self, from: &str, to: &str, state: LinkState) {
        let relays = self.relays.as_ref().expect("`has_relays` is set");
        relays.set(self.layout.node(from).number, self.layout.node(to).number, state);
    }

    // -- events

    /// Waits up to `timeout` for the next event.
    pub fn next_event(&mut self, timeout: Duration) -> Option<ClusterEvent> {
        let deadline = Instant::now() + timeout;
        loop {
            let mut event = self.postponed.pop_front().or_else(|| self.receive(deadline))?;
            let is_current = self.is_current(&event);
            match event.kind {
                EventKind::Printed(line) if !is_current => {
                    event.kind = EventKind::PrintedBeforeKill(line);
                }
                _ if !is_current => continue,
                EventKind::Exited { .. } => {
                    self.processes.remove(&event.source);
                }
                _ => {}
            }
            return Some(event);
        }
    }

    fn receive(&self, deadline: Instant) -> Option<ClusterEvent> {
        self.events.recv_timeout(deadline.saturating_duration_since(Instant::now())).ok()
    }

    /// Whether the event comes from a process that has not been killed.
    fn is_current(&self, event: &ClusterEvent) -> bool {
        self.processes.values().any(|running| running.incarnation == event.incarnation)
    }

    /// Waits for a matching event without consuming it. [`Self::next_event`] still returns that
    /// event and all earlier ones.
    ///
    /// # Errors
    /// Fails if the source or the tools JVM exits, or if the wait times out after a few minutes.
    pub fn await_event(
        &mut self,
        source: &str,
        is_awaited: impl Fn(&EventKind) -> bool,
    ) -> Result<EventKind, LaunchError> {
        let deadline = Instant::now() + START_TIMEOUT;
        let mut index = 0;
        loop {
            if index == self.postponed.len() {
                let event = self.receive(deadline).ok_or_else(|| {
                    let message = format!("{source} did not start within {START_TIMEOUT:?}");
                    LaunchError::new(message, "check whether the machine is overloaded")
                })?;
                self.postponed.push_back(event);
            }

            let event = &self.postponed[index];
            if let EventKind::Exited { code } = event.kind
                && self.is_current(event)
                && (self.is_starting || [source, TOOLS].contains(&&*event.source))
            {
                let name = &event.source;
                let message = format!(
                    "{name} (real Kafka) exited with code {code}: {}",
                    self.last_error(name)
                );
                return Err(LaunchError::without_help(message));
            }
            if event.source == source && is_awaited(&event.kind) {
                return Ok(event.kind.clone());
            }
            index += 1;
        }
    }

    /// The last line in a node's log that reports an exception or error.
    pub fn last_error(&self, name: &str) -> String {
        let log = fs::read(self.layout.node(name).log_file()).unwrap_or_default();
        let mut last_error = LastError::default();
        for line in String::from_utf8_lossy(&log).lines() {
            last_error.add(line);
        }
        last_error.to_string()
    }
}

fn open_log(node: &NodeLayout) -> std::io::Result<File> {
    File::options().create(true).append(true).open(node.log_file())
}

/// Whether `line` is the startup message of Kafka (in KRaft or ZooKeeper mode) or of ZooKeeper.
fn is_start_message(line: &str) -> bool {
    line.ends_with("Kafka Server started")
        || line.contains("[KafkaServer id=") && line.ends_with("] started")
        || line.contains("NIOServerCnxnFactory") && line.contains("binding to port")
}

/// Parses `… 100 transitioning from ZK_MIGRATION to SYNC_KRAFT_TO_ZK state`.
fn parse_driver_state(line: &str) -> Option<DriverState> {
    let (_, message) = line.split_once("[KRaftMigrationDriver id=")?;
    let (_, name) = message.strip_suffix(" state")?.rsplit_once(" to ")?;
    DriverState::ALL.into_iter().find(|state| state.name() == name)
}

/// The cluster id that a broker obtained from ZooKeeper.
fn stored_cluster_id(node: &NodeLayout) -> Option<String> {
    let text = cluster::text::read(node.data_dir().join("meta.properties")).ok()?;
    text.lines().find_map(|line| line.strip_prefix("cluster.id=")).map(str::to_owned)
}

/// Parses an output line from `Tools.java`.
fn parse_tool_result(line: &str) -> Option<(Option<String>, EventKind)> {
    let (source, rest) = line.split_once('\t')?;
    let (code, output) = rest.split_once('\t')?;
    let kind =
        EventKind::ToolFinished { code: code.parse().ok()?, output: output.replace('\0', "\n") };
    Some((Some(source.to_owned()), kind))
}
