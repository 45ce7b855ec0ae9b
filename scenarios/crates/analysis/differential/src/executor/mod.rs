//! Runs a plan on real Kafka, using Kafka's own Java clients and tools.
//!
//! ```text
//!             faults: signals, partitions, client and tool starts
//! RealRun  ──────────────────────────────────────────────────────►  RealCluster
//!          ◄──────────────────────────────────────────────────────
//!             events: client output, process exits, server files
//! ```

mod log_tail;
mod own_tool;
mod read_back;
mod server_files;
mod tools;
mod zk_modes;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use apache::{
    ClusterEvent, Distribution, EventKind, LaunchError, LaunchOptions, LinkState, RealCluster,
    Sandbox, TOOLS, clients,
};
use broker::event::BrokerEvent;
use broker::migration_event::MigrationEvent;
use broker::zk::zookeeper_shell::{ShellCommand, ZooKeeperShell};
use cluster::Cluster;
use history::{History, NodeEvent, RealEvent};
use kafka_client::cluster_contents::ClusterContents;
use kafka_client::event::{AdminCommandResult, KafkaClientEvent, RequestFailure};
use kafka_client::{AdminConfig, ClientConfig, ClientKind, Command};
use kafka_wire::id::TopicPartition;
use report::run::Run;
use runner::Case;
use runner::RunObserver;
use runner::real_run::RealRun;
use scenario::action::ActionKind;
use scenario::plan::Plan;
use world::{Fault, HostId, NodeId};
use zookeeper::client::ConnectString;

use crate::observation::{Observation, Observer};
use crate::reproducible;
use own_tool::OwnTool;
use server_files::ServerFiles;
use zk_modes::ZkModes;

/// How often the servers' files are read. This is also the time resolution of the facts derived
/// from them.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// A step that is delayed by more than this makes the run inconclusive.
const LATENESS_MAX: Duration = Duration::from_secs(1);
/// The maximum number of attempts to read back the logs if a leader does not respond.
const READ_BACK_ATTEMPTS: u32 = 3;
const READ_BACK_BACKOFF: Duration = Duration::from_secs(2);
const CATCH_UP_TIME: Duration = Duration::from_secs(5);
/// The exit code of a JVM after SIGTERM.
const TERMINATED: i32 = 143;

pub enum ExecutionPhase {
    Starting,
    /// The scenario is running. Holds the elapsed time.
    Running(Duration),
    ReadingBack,
}

pub struct ExecutedRun {
    pub observation: Observation,
    /// The partitions that could not be read after the run.
    pub unread: Vec<String>,
    /// See [`crate::recording::RealRecording::load`].
    pub load: Option<u32>,
}

/// Runs the plan in real time, after a few seconds of startup. The plan must be [`reproducible`].
///
/// # Errors
/// The cluster fails to start, or a process or file cannot be created.
pub fn execute(
    plan: &Plan,
    cluster: &Cluster,
    mut distribution: Distribution,
    sandbox: Sandbox,
    on_progress: &mut dyn FnMut(ExecutionPhase),
) -> Result<ExecutedRun, LaunchError> {
    on_progress(ExecutionPhase::Starting);
    distribution.add_class("Clients", clients::SOURCE, &sandbox)?;
    let options = LaunchOptions {
        secure_listener: None,
        clients: plan.clients.iter().map(|client| client.id.clone()).collect(),
        has_relays: reproducible::needs_relays(plan),
    };
    let mut real = RealCluster::start(cluster, distribution, sandbox, &options)?;
    warm_up(plan, cluster, &mut real)?;

    let mut observer = Observer::new(plan);
    let mut on_event = |node: &str, event: &NodeEvent, history: &History| {
        observer.on_event(node, event, history);
    };
    let callbacks = RunObserver { on_event: Some(&mut on_event), ..RunObserver::default() };
    let zookeepers = cluster
        .zookeepers
        .iter()
        .map(|server| (server.name.clone(), real.direct_address(&server.name)));
    let mut executor = Executor {
        plan,
        cluster,
        run: Case::of_plan(plan.clone(), cluster).start_real(callbacks),
        files: ServerFiles::new(cluster, &real),
        zk_modes: ZkModes::start(zookeepers),
        real,
        own_tools: BTreeMap::new(),
        has_relays: options.has_relays,
        latencies: BTreeMap::new(),
        sent: BTreeMap::new(),
        inconclusive_reasons: BTreeSet::new(),
        load: None,
        started_at: Instant::now(),
    };

    executor.run_to_end(on_progress)?;
    on_progress(ExecutionPhase::ReadingBack);
    let unread = executor.read_back()?;
    let load = executor.load;
    let run = executor.finish();
    Ok(ExecutedRun { observation: observer.finish(&run), unread, load })
}

fn load_per_core() -> Option<u32> {
    let text = cluster::text::read("/proc/loadavg").ok()?;
    let load: usize = text.split('.').next()?.parse().ok()?;
    u32::try_from(load / std::thread::available_parallelism().ok()?).ok()
}

/// Preloads the Java classes of clients and tools, so that they act as promptly as their simulated
/// counterparts.
fn warm_up(plan: &Plan, cluster: &Cluster, real: &mut RealCluster) -> Result<(), LaunchError> {
    for client in &plan.clients {
        real.start_program(&client.id, "Clients")?;
    }

    let mut commands = Vec::new();
    if let Some(broker) = cluster.brokers.first() {
        let list = ["--bootstrap-server", &real.client_address(&broker.name), "--list"];
        commands
            .push((scenario::tool::main_classes("kafka-topics"), list.map(str::to_owned).to_vec()));
    }
    for step in &plan.steps {
        if let ActionKind::Admin(admin) = &step.action.kind {
            let classes = tools::main_classes(&Command::from(&admin.command));
            if commands.iter().all(|(known, _)| *known != classes) {
                commands.push((classes, vec!["--help".to_owned()]));
            }
        }
    }

    for (classes, arguments) in commands {
        // Use a name that no node has, so that the tool's result is ignored.
        let source = format!("warming up {}", classes[0]);
        real.run_tool(&source, classes, &arguments);
        real.await_event(&source, |_| true)?;
    }
    for client in &plan.clients {
        real.await_event(&client.id, |_| true)?;
    }
    Ok(())
}

struct Executor<'a> {
    plan: &'a Plan,
    cluster: &'a Cluster,
    run: RealRun<'a>,
    real: RealCluster,
    own_tools: BTreeMap<NodeId, OwnTool>,
    files: ServerFiles,
    zk_modes: ZkModes,
    has_relays: bool,
    latencies: BTreeMap<(HostId, HostId), Duration>,
    /// The sender and sequence number of each record, keyed by partition and checksum.
    sent: BTreeMap<(TopicPartition, u32), (NodeId, u64)>,
    /// Reasons why the run may have deviated from the plan.
    inconclusive_reasons: BTreeSet<String>,
    load: Option<u32>,
    started_at: Instant,
}

impl Executor<'_> {
    fn run_to_end(
        &mut self,
        on_progress: &mut dyn FnMut(ExecutionPhase),
    ) -> Result<(), LaunchError> {
        // Collect the events from server startup, before any step runs.
        self.poll_servers();
        let mut poll_at = Instant::now();
        while !self.run.is_over() {
            let due = self.started_at + Duration::from_micros(self.run.next_at().as_micros());
            let timeout = due.min(poll_at).saturating_duration_since(Instant::now());
            match self.real.next_event(timeout) {
                Some(event) => self.handle(event)?,
                None => self.advance_to(Instant::now())?,
            }

            if Instant::now() >= poll_at && !self.run.is_over() {
                self.advance_to(Instant::now())?;
                self.poll_servers();
                self.poll_own_tools();
                poll_at = Instant::now() + POLL_INTERVAL;
                self.load = self.load.max(load_per_core());
                on_progress(ExecutionPhase::Running(self.started_at.elapsed()));
            }

            if due.elapsed() > LATENESS_MAX {
                self.inconclusive_reasons
                    .insert("this machine was too busy to run the steps on schedule".into());
            }
        }
        Ok(())
    }

    fn advance_to(&mut self, at: Instant) -> Result<(), LaunchError> {
        let micros = at.saturating_duration_since(self.started_at).as_micros() as u64;
        self.run.advance_to(machine::Instant::from_micros(micros));

        let faults = self.run.take_faults();
        let mut have_links_changed = false;
        for fault in faults {
            match fault {
                Fault::Boot { node } | Fault::Restart { node } => self.start(node)?,
                Fault::Kill { node } => self.real.kill(&self.name(node)),
                Fault::Stop { node } => self.real.stop(&self.name(node)),
                Fault::Pause { node } => self.real.pause(&self.name(node)),
                Fault::Resume { node } => self.real.resume(&self.name(node)),
                Fault::Wipe { node } => self.real.wipe(&self.name(node))?,
                Fault::Cut { .. } | Fault::Heal { .. } | Fault::HealAll => {
                    have_links_changed = true
                }
                Fault::Latency { from, to, low, high } => {
                    // Round down to ms: loopback already has the default latency, and timers are
                    // only accurate to a millisecond.
                    let millis = (low + high).as_millis() / 2;
                    self.latencies.insert((from, to), Duration::from_millis(millis));
                    have_links_changed = true;
                }
                other => unreachable!("{other:?} is not supported on real Kafka"),
            }
        }

        if have_links_changed && self.has_relays {
            self.update_links();
        }
        Ok(())
    }

    fn name(&self, node: NodeId) -> String {
        self.run.deployment().world.name_of(node).to_owned()
    }

    /// Applies the link state of the simulated world to the real links.
    fn update_links(&self) {
        let deployment = self.run.deployment();
        let world = &deployment.world;
        let names =
            self.plan.cluster_nodes().chain(self.plan.clients.iter().map(|client| &client.id));
        let mut nodes: Vec<_> = names.map(|name| (name.as_str(), deployment.nodes[name])).collect();
        // Steps cannot select a tool, so all tools share the same links.
        if let Some((_, tool)) = deployment.admin_tools.of_steps.first() {
            nodes.push((TOOLS, *tool));
        }

        for (from_name, from) in &nodes {
            for (to_name, to) in &nodes {
                let from = world.host_of(*from);
                let to = world.host_of(*to);
                let is_cut = !world.reachable(from, to);
                let latency = self.latencies.get(&(from, to)).copied().unwrap_or_default();
                self.real.set_link(from_name, to_name, LinkState { is_cut, latency });
            }
        }
    }

    fn start(&mut self, node: NodeId) -> Result<(), LaunchError> {
        let name = self.name(node);
        let deployment = self.run.deployment();
        let step = deployment.admin_tools.of_steps.iter().find(|(_, tool)| *tool == node);
        let action = step.map(|(index, _)| &self.plan.steps[*index].action.kind);
        if let Some(ActionKind::ZooKeeperShell(command)) = action {
            return self.start_zookeeper_shell(node, command.clone());
        }

        // A node without a client configuration is a server.
        let Some(mut client) = deployment.client_config(node) else {
            if let Some(files) = deployment.files_of(node) {
                self.real.reconfigure(files)?;
            }
            return self.real.start_server(&name);
        };

        let bootstrap = self.real_addresses(&client.bootstrap);
        if let Some(ActionKind::Roll(_)) = action {
            client.bootstrap = bootstrap.split(',').map(str::to_owned).collect();
            let addresses = self.real.addresses_for_tools();
            let tool = OwnTool::client(client, &addresses, self.real.scratch_dir())?;
            self.own_tools.insert(node, tool);
        } else if let ClientKind::Admin(admin) = &client.kind {
            let files = self.real.scratch_dir().join(format!("tool-{}", node.0));
            let arguments = tools::arguments(admin, &bootstrap, &files)?;
            self.real.run_tool(&name, tools::main_classes(&admin.command), &arguments);
            self.run.report(node, &NodeEvent::KafkaClient(command_started(admin)));
        } else {
            // A client that is already running ignores the repeated start line.
            self.real.start_program(&name, "Clients")?;
            self.real.send_line(&name, &clients::start_line(&client, &bootstrap));
        }
        Ok(())
    }

    fn start_zookeeper_shell(
        &mut self,
        node: NodeId,
        command: ShellCommand,
    ) -> Result<(), LaunchError> {
        let servers =
            self.cluster.zookeepers.iter().map(|server| self.real.client_address(&server.name));
        let Ok(connect) = Vec::from_iter(servers).join(",").parse::<ConnectString>() else {
            return Err(LaunchError::without_help(
                "a step edits a znode, but there is no ZooKeeper",
            ));
        };

        let make = move |_| ZooKeeperShell::new(connect.clone(), command.clone());
        let tool = OwnTool::start(make, &self.real.addresses_for_tools(), self.real.scratch_dir())?;
        self.own_tools.insert(node, tool);
        Ok(())
    }

    fn poll_own_tools(&mut self) {
        self.own_tools.retain(|node, tool| {
            // Check for the exit first, so that no event before it is missed.
            let exit = tool.wait(Duration::ZERO);
            for event in tool.events() {
                self.run.report(*node, &NodeEvent::KafkaClient(event));
            }
            let Some((code, reason)) = exit else { return true };
            self.run.process_exited(*node, code, reason);
            false
        });
    }

    /// Maps the scenario's addresses to a real `bootstrap.servers` list.
    fn real_addresses(&self, addresses: &[String]) -> String {
        Vec::from_iter(addresses.iter().filter_map(|address| self.real_address(address))).join(",")
    }

    fn real_address(&self, address: &str) -> Option<String> {
        for node in self.cluster.kafka_nodes() {
            if node.is_broker() && node.client_address() == address {
                return Some(self.real.client_address(&node.name));
            }
            if node.controller_address().as_deref() == Some(address) {
                return Some(self.real.controller_address(&node.name));
            }
        }
        None
    }

    fn poll_servers(&mut self) {
        let modes = self
            .zk_modes
            .poll()
            .into_iter()
            .map(|(name, mode)| (name, RealEvent::ModeChanged(mode)));
        let events = self.files.poll(&self.run.deployment().history.kafka);
        for (name, event) in modes.chain(events) {
            let deployment = self.run.deployment();
            let node = deployment.nodes[&name];
            // A mode or an election state may be read after its process has been killed.
            let is_about_process =
                matches!(event, RealEvent::ModeChanged(_) | RealEvent::ElectionStateChanged { .. });
            if !is_about_process || deployment.world.machine(node).is_some() {
                self.run.report(node, &NodeEvent::Real(event));
            }
        }
    }

    fn handle(&mut self, event: ClusterEvent) -> Result<(), LaunchError> {
        let Some(node) = self.run.deployment().nodes.get(&event.source).copied() else {
            if event.source == TOOLS {
                let message =
                    format!("the admin tools JVM exited: {}", self.real.last_error(TOOLS));
                return Err(LaunchError::without_help(message));
            }
            return Ok(());
        };

        // Steps that were due before this event are only executed now, and may kill the process
        // that sent the event.
        let incarnation = self.run.deployment().world.incarnation(node);
        self.advance_to(event.at)?;
        let world = &self.run.deployment().world;
        let is_late = self.run.is_over()
            || world.machine(node).is_none()
            || world.incarnation(node) != incarnation;

        match event.kind {
            EventKind::Printed(line) => self.handle_line(node, &line, is_late),
            EventKind::PrintedBeforeKill(line) => self.handle_line(node, &line, true),
            _ if is_late => {}
            EventKind::Started => self.run.report(node, &NodeEvent::Real(RealEvent::Serving)),
            EventKind::DriverTransitioned(state) => {
                let event = BrokerEvent::Migration(MigrationEvent::Transitioned(state));
                self.run.report(node, &NodeEvent::Broker(event));
            }
            EventKind::Exited { code: TERMINATED } => {
                self.run.process_exited(node, 0, "stopped".into())
            }
            EventKind::Exited { code } => {
                self.run.process_exited(node, code, self.real.last_error(&event.source));
            }
            EventKind::ToolFinished { code, output } => {
                let result =
                    AdminCommandResult { exit_code: code, output: output.into(), exception: None };
                let finished =
                    KafkaClientEvent::AdminCommandFinished { id: event.source.into(), result };
                self.run.report(node, &NodeEvent::KafkaClient(finished));
                self.run.process_exited(node, code, "the command finished".into());
            }
        }
        Ok(())
    }

    fn handle_line(&mut self, node: NodeId, line: &str, is_late: bool) {
        let client = self.run.deployment().client_config(node).expect("only clients print");
        let Some(events) = clients::parse_line(line, &client) else {
            self.inconclusive_reasons
                .insert(format!("{} printed an unexpected line: `{line}`", client.id));
            return;
        };

        // If the client has restarted, invariants would attribute the old process's late events to
        // the new one.
        let has_successor = is_late && self.real.is_running(&client.id);
        for event in events {
            let is_produced = matches!(event, KafkaClientEvent::Produced { .. });
            if let KafkaClientEvent::Produced { partition, batch, crc, .. } = &event {
                self.sent.insert((partition.clone(), *crc), (node, *batch));
            }
            if !is_late {
                self.run.report(node, &NodeEvent::KafkaClient(event));
            } else if is_produced || !has_successor {
                self.run.report_late(node, &event);
            }
        }
    }

    /// Kills the clients and reads back all logs. Returns the partitions that could not be read.
    fn read_back(&mut self) -> Result<Vec<String>, LaunchError> {
        for client in &self.plan.clients {
            self.real.kill(&client.id);
        }
        while let Some(event) = self.real.next_event(Duration::ZERO) {
            self.handle(event)?;
        }
        if self.cluster.brokers.is_empty() {
            return Ok(Vec::new());
        }

        let node = self.run.add_final_read_back();
        let client =
            self.run.deployment().client_config(node).expect("the read-back node is a client");
        let mut attempt = 1;
        let (contents, unread) = loop {
            let mut contents = read_back::read_back(client.clone(), self.cluster, &self.real)?;
            let (unread, may_improve) = self.drop_outdated_logs(&mut contents);
            if !may_improve || attempt == READ_BACK_ATTEMPTS {
                break (Arc::new(contents), unread);
            }
            attempt += 1;
            self.wait(READ_BACK_BACKOFF);
        };

        self.report_retries(&contents);
        self.run.report(node, &NodeEvent::Real(RealEvent::LogsRead(contents.clone())));
        let ClientKind::Admin(admin) = &client.kind else {
            unreachable!("the read-back client is an admin tool")
        };
        self.run.report_late(node, &command_started(admin));
        self.run.report_late(node, &KafkaClientEvent::ReadBack(contents));

        self.recheck_stale_responses(node, &client, admin)?;

        let with_records = unread.iter().find(|name| self.sent.keys().any(|(to, _)| to == *name));
        if let Some(name) = with_records {
            self.inconclusive_reasons.insert(format!(
                "{name} could not be read back, so it is unknown whether records were lost"
            ));
        }
        Ok(unread.iter().map(ToString::to_string).collect())
    }

    /// Reads everything back again if a broker has returned stale data.
    fn recheck_stale_responses(
        &mut self,
        node: NodeId,
        client: &ClientConfig,
        admin: &AdminConfig,
    ) -> Result<(), LaunchError> {
        let earlier = self.run.take_stale_responses();
        if earlier.is_empty() {
            return Ok(());
        }

        // Give a broker that is merely lagging time to catch up.
        self.wait(CATCH_UP_TIME);
        let mut contents = read_back::read_back(client.clone(), self.cluster, &self.real)?;
        self.drop_outdated_logs(&mut contents);
        self.run.report_late(node, &command_started(admin));
        self.run.report_late(node, &KafkaClientEvent::ReadBack(Arc::new(contents)));

        let mut answers = self.run.take_stale_responses();
        // Only a response that is stale both times counts.
        answers.retain(|answer| earlier.iter().any(|old| old.is_like(answer)));
        for message in self.run.evaluate_stale_responses(answers) {
            self.inconclusive_reasons
                .insert(format!("a possibly partitioned broker returned stale data: {message}"));
        }
        Ok(())
    }

    /// Waits after the run has ended, discarding any events.
    fn wait(&mut self, time: Duration) {
        let until = Instant::now() + time;
        while self.real.next_event(until.saturating_duration_since(Instant::now())).is_some() {
            if Instant::now() >= until {
                break;
            }
        }
    }

    /// Discards every log that was not read from the broker that leads the partition at the end of
    /// the run. Returns the partitions that are left without a log, and whether any of them has a
    /// running leader.
    fn drop_outdated_logs(&self, contents: &mut ClusterContents) -> (Vec<TopicPartition>, bool) {
        let deployment = self.run.deployment();
        let kafka = &deployment.history.kafka;
        let described = contents.topics.values().next();
        contents.logs.retain(|name, _| {
            let partitions = described.and_then(|topics| topics.get(&name.topic));
            let partition = partitions
                .into_iter()
                .flatten()
                .find(|partition| partition.number == name.partition);
            partition.is_some_and(|partition| {
                Some(partition.leader) == kafka.leader(&name.topic, name.partition)
            })
        });

        let names = kafka.active_partitions().map(|(_, partition)| &partition.name);
        let unread: Vec<_> = names
            .filter(|name| !kafka_wire::topic_names::is_internal(&name.topic))
            .filter(|name| !contents.logs.contains_key(name))
            .collect();
        let leaders = unread.iter().filter_map(|name| kafka.leader(&name.topic, name.partition));
        let may_improve =
            leaders.filter_map(|id| kafka.node_of(id)).any(|node| deployment.world.is_up(node));
        (unread.into_iter().cloned().collect(), may_improve)
    }

    /// The Java producer does not report retries, so each duplicate in a log is treated as a retry
    /// unless retries are disabled.
    fn report_retries(&mut self, contents: &ClusterContents) {
        for (partition, log) in &contents.logs {
            let mut seen = BTreeSet::new();
            for copy in &log.batches {
                let is_first = seen.insert(copy.crc);
                if is_first {
                    continue;
                }
                let Some(&(node, batch)) = self.sent.get(&(partition.clone(), copy.crc)) else {
                    continue;
                };

                let client = self.plan.clients.iter().find(|client| client.id == self.name(node));
                let producer = client.and_then(|client| client.work.producer());
                let retries =
                    producer.and_then(|work| work.properties.number(&scenario::client::RETRIES));
                if retries != Some(0) {
                    let reason = RequestFailure::Disconnected;
                    let retry =
                        KafkaClientEvent::Retrying { partition: partition.clone(), batch, reason };
                    self.run.report_late(node, &retry);
                }
            }
        }
    }

    fn finish(self) -> Run {
        self.run.finish(self.inconclusive_reasons.into_iter().chain(self.files.problems))
    }
}

fn command_started(admin: &AdminConfig) -> KafkaClientEvent {
    KafkaClientEvent::AdminCommandStarted {
        id: admin.step_id.clone(),
        command: Arc::new(admin.command.clone()),
    }
}
