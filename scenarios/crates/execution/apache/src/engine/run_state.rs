//! The state that the processes of one run share.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::rc::Rc;
use std::sync::Arc;

use bytes::Bytes;
use cluster::{Cluster, Version};
use import::properties;
use machine::address::is_loopback;
use machine::{Context, Instant, SortedMap};
use process::hosted::{FileAttributes, Host, HostedProcess, Termination};
use report::rule::Rule;
use runner::external::Program;
use scenario::classpath::ClasspathEntry;
use scenario::java::JavaProgram;
use scenario::plan::Plan;
use scenario::tool::Tool;

use super::foreign_nodes::ForeignNodes;
use super::installation::{Installation, InstalledRelease};
use super::launch::{ClusterSetup, JavaLaunch, SETTINGS_FILE};
use super::releases::Releases;
use super::warm_up::WarmUpCost;
use super::{settings, support, zoo_cfg};
use crate::distribution::LARGE_SEGMENTS_SINCE;
use crate::error::LaunchError;
use crate::observe::observer::Observer;

pub struct RunState {
    pub installation: Arc<Installation>,
    pub cluster: Cluster,
    pub foreign_nodes: ForeignNodes,
    pub observers: Vec<Box<dyn Observer>>,
    pub doubt: Option<Doubt>,
    /// Whether a process could not be simulated, which stops all other processes too.
    pub has_failed: bool,
    /// Set if the reason for that is a missing class.
    pub missing_class: Option<String>,
    pub releases: Releases,
    /// The versions that steps have stated, by node.
    pub upgrades: BTreeMap<String, Version>,
    /// The names of the releases that processes have run.
    pub started_releases: BTreeSet<String>,
    /// What the report shows below the verdict, such as versions that were replaced with others.
    pub warnings: BTreeSet<String>,
    pub setup: ClusterSetup,
    /// See [`support::waived_invariants`].
    pub waived: BTreeMap<Rule, &'static str>,
    /// How this run deviates from a plain installation of Kafka.
    pub remarks: BTreeSet<String>,
    /// The first error exit of each node.
    pub first_exits: BTreeMap<String, String>,
    pub thread_stalls: u64,
    /// Whether the next step is only meant to check its JVM for a deadlock.
    pub is_deadlock_check_due: bool,
    /// The CPU time of the JVMs.
    pub cpu_time: std::time::Duration,
    pub warm_up_cost: WarmUpCost,
    pub trace: Option<Rc<RefCell<dyn Write>>>,
    /// The settings and the input of each node's latest process.
    configurations: BTreeMap<String, String>,
    /// Their names resolve on every host, because they may be servers.
    java_clients: Vec<String>,
    jars: Vec<ClasspathEntry>,
    attributes: BTreeMap<String, FileAttributes>,
    processes_started: u32,
    /// The programs of the `run-tool` steps.
    tools: Vec<JavaProgram>,
    /// The newest release that a node has run, from which tools are taken.
    newest_kafka: Option<Version>,
}

impl RunState {
    pub fn new(installation: Arc<Installation>, plan: &Plan, cluster: &Cluster) -> Self {
        Self {
            releases: Releases::new(&installation.options, plan, cluster),
            installation,
            cluster: cluster.clone(),
            foreign_nodes: ForeignNodes::of(cluster),
            observers: crate::observe::observers(),
            doubt: None,
            has_failed: false,
            missing_class: None,
            setup: ClusterSetup {
                generated_id: None,
                features: features_of(plan, cluster),
                has_small_segments: support::needs_small_segments(plan, cluster),
            },
            waived: support::waived_invariants(plan, cluster),
            remarks: BTreeSet::new(),
            first_exits: BTreeMap::new(),
            thread_stalls: 0,
            is_deadlock_check_due: false,
            upgrades: BTreeMap::new(),
            started_releases: BTreeSet::new(),
            warnings: BTreeSet::new(),
            cpu_time: std::time::Duration::ZERO,
            warm_up_cost: WarmUpCost::default(),
            trace: None,
            configurations: BTreeMap::new(),
            java_clients: plan.java_clients.iter().map(|client| client.id.clone()).collect(),
            jars: plan.jars.clone(),
            attributes: BTreeMap::new(),
            processes_started: 0,
            tools: plan.tools().map(Tool::program).collect(),
            newest_kafka: None,
        }
    }

    pub fn fail(&mut self, since: Instant, reason: String) {
        self.has_failed = true;
        self.doubt.get_or_insert(Doubt { since, reason });
    }

    /// Ends the run if a line of a node's log says that a class in its configuration is missing.
    pub fn check_for_missing_class(
        &mut self,
        node: &str,
        program: &Program,
        line: &str,
        now: Instant,
    ) {
        if !self.has_failed
            && let Some(class) = settings::missing_class(line, &self.configurations[node])
        {
            if self.is_tool(program) {
                self.fail(
                    now,
                    format!("the tool of {node} needs `{class}`, which its release lacks"),
                );
                return;
            }
            let reason = format!("{node} finds `{class}` neither in its release nor in `jars`");
            self.missing_class = Some(reason.clone());
            self.fail(now, reason);
        }
    }

    fn is_tool(&self, program: &Program) -> bool {
        matches!(program, Program::Java(java) if self.tools.contains(java))
    }

    pub fn has_started_jvm(&self, node: &str) -> bool {
        self.attributes.contains_key(node)
    }

    /// Selects the code of a node's next process, and records it for the report.
    fn select_release(
        &mut self,
        node: &str,
        program: &Program,
    ) -> Result<Arc<InstalledRelease>, LaunchError> {
        let releases = &self.releases;
        let upgrade = self.upgrades.get(node).copied();
        if let Program::ZooKeeper(_) = program {
            let stated = upgrade.or(releases.zookeepers.get(node).copied());
            let installed = self.installation.zookeeper(stated, releases)?;
            let actual = installed.jvm.distribution.zookeeper_version().unwrap_or("unknown");
            self.started_releases.insert(format!("ZooKeeper {actual}"));
            if let Some(stated) = stated
                && !installed.has_zookeeper(stated)
            {
                self.warnings.insert(format!("ZooKeeper {actual} ran instead of {stated}"));
            }
            return Ok(installed);
        }

        let version = match upgrade {
            Some(stated) => releases.kafka_of_step(stated),
            None if self.is_tool(program) => self.newest_kafka.unwrap_or(releases.initial),
            None => releases.kafka_nodes.get(node).copied().unwrap_or(releases.initial),
        };
        self.newest_kafka = self.newest_kafka.max(Some(version));
        self.started_releases.insert(format!("Kafka {version}"));
        self.installation.kafka(version, releases)
    }

    /// Starts a node's JVM, and returns it with its Kafka release.
    pub fn start<E>(
        &mut self,
        node: &str,
        program: &Program,
        cx: &mut Context<'_, E>,
    ) -> Result<(HostedProcess, Version), Termination> {
        let is_kraft = match program {
            Program::Kafka(config) => config.roles.is_some(),
            Program::ZooKeeper(_) => false,
            Program::Client(_) | Program::Java(_) => self.cluster.is_kraft(),
        };
        let installed = self.select_release(node, program).map_err(cannot_start)?;

        let seed = cx.rng("java").next_u64().cast_signed();
        let disk = cx.disk().contents().expect("the disk is simulated");
        let mut launch = JavaLaunch::of(program, disk, &self.setup);
        if matches!(program, Program::Kafka(_))
            && self.setup.has_small_segments
            && installed.version >= LARGE_SEGMENTS_SINCE
        {
            launch.commands.insert(0, "min-segment-bytes\t14".to_owned());
            let remark = "Kafka's minimum segment size of 1 MiB was lifted for this scenario";
            self.remarks.insert(remark.to_owned());
        }

        let jars: &[ClasspathEntry] = match program {
            Program::Kafka(_) | Program::ZooKeeper(_) | Program::Client(_) => &self.jars,
            Program::Java(program) => &program.jars,
        };
        let mut host = installed.jvm.host();
        if let Some(added) = self.installation.classpath(jars, &installed).map_err(cannot_start)? {
            launch.commands.splice(0..0, added.commands.iter().cloned());
            host.mounts = added.mounts.clone();
            self.warnings.extend(added.warnings.iter().cloned());
        }

        if self.releases.are_instrumented {
            launch.commands.insert(0, format!("call\tStalls\t{}", super::stalls::FLAG_FILE));
        }

        self.processes_started += 1;
        let input = format!(
            "seed\t{seed}\nproperty\trehearsal.process\t{}\n{}\n",
            self.processes_started,
            launch.commands.join("\n")
        );

        let values = Vec::from_iter(launch.settings.values().map(String::as_str));
        self.configurations.insert(node.to_owned(), input.clone() + &values.join(" "));

        let (name, mut known_names) = names_of(node, &self.cluster);
        known_names.extend(self.java_clients.iter().filter(|client| **client != name).cloned());
        let settings = Bytes::from(properties::format_file(&launch.settings));
        launch.files.insert(SETTINGS_FILE.to_owned(), settings);
        let host = Host {
            name,
            known_names,
            listener_names: launch.listener_names,
            files: launch.files,
            input: input.into(),
            attributes: self.attributes.entry(node.to_owned()).or_default().clone(),
            trace: self.trace.clone(),
            ..host
        };
        if let Program::ZooKeeper(config) = program
            && zoo_cfg::needs_cold_start(config)
        {
            return Ok((self.installation.start_cold(&installed, host)?, installed.version));
        }
        let process =
            self.installation.start(&installed, is_kraft, host, &mut self.warm_up_cost)?;
        Ok((process, installed.version))
    }
}

fn cannot_start(error: LaunchError) -> Termination {
    Termination::Escaped(format!("cannot start: {}", error.message))
}

/// The scenario's feature levels, and the one that its clients need.
fn features_of(plan: &Plan, cluster: &Cluster) -> SortedMap<String, u16> {
    let mut features = plan.features.clone();
    if support::needs_transaction_version_1(plan, cluster) {
        features.insert(support::TRANSACTION_VERSION.to_owned(), 1);
    }
    features
}

/// The name of a node's host, and the names that resolve there. Clients are on all networks.
fn names_of(node: &str, cluster: &Cluster) -> (String, Vec<String>) {
    let zookeepers = cluster.zookeepers.iter().map(|server| (&server.name, &server.host));
    let mut servers =
        cluster.kafka_nodes().map(|server| (&server.name, &server.host)).chain(zookeepers);
    let own_name = servers.find(|(name, _)| *name == node).map_or(node, |(_, host)| host);
    let own_host = cluster.hosts.iter().find(|host| host.name == own_name);
    let mut names = BTreeSet::from([own_name.to_owned()]);
    for network in cluster.hosts.iter().flat_map(|host| &host.networks) {
        let is_attached = own_host
            .is_none_or(|host| host.networks.iter().any(|attached| attached.name == network.name));
        if is_attached {
            names.extend(network.aliases.iter().cloned());
        }
    }
    names.retain(|name| !is_loopback(name));
    (own_name.to_owned(), names.into_iter().collect())
}

/// The first moment at which a process could not be simulated, or its activity could not be
/// interpreted. From then on, the history may be wrong.
pub struct Doubt {
    pub since: Instant,
    pub reason: String,
}
