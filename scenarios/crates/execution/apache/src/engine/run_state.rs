//! The state that the processes of one run share.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::rc::Rc;
use std::sync::Arc;

use bytes::Bytes;
use cluster::{Cluster, Version};
use import::properties;
use kafka_wire::release::KafkaRelease;
use machine::address::is_loopback;
use machine::{Context, Instant};
use process::hosted::{FileAttributes, Host, HostedProcess, Termination};
use runner::external::Program;
use scenario::plan::Plan;

use super::doubt::Doubt;
use super::installation::Installation;
use super::launch::{ClusterSetup, JavaLaunch, SETTINGS_FILE};
use super::support;
use crate::distribution::LARGE_SEGMENTS_SINCE;
use crate::engine_options::initial_release;
use crate::observe::observer::Observer;

pub struct RunState {
    pub installation: Arc<Installation>,
    pub cluster: Cluster,
    pub observers: Vec<Box<dyn Observer>>,
    pub doubt: Option<Doubt>,
    /// Whether a process could not be simulated, which stops all other processes too.
    pub has_failed: bool,
    /// The version in Kafka's jars, once a ZooKeeper server has started.
    pub zookeeper_version: Option<String>,
    pub setup: ClusterSetup,
    /// How this run deviates from a plain installation of Kafka.
    pub remarks: BTreeSet<String>,
    /// The first error exit of each node.
    pub first_exits: BTreeMap<String, String>,
    /// The CPU time of the JVMs.
    pub cpu_time: std::time::Duration,
    pub trace: Option<Rc<RefCell<dyn Write>>>,
    attributes: BTreeMap<String, FileAttributes>,
    processes_started: u32,
}

impl RunState {
    pub fn new(installation: Arc<Installation>, plan: &Plan, cluster: &Cluster) -> Self {
        Self {
            installation,
            cluster: cluster.clone(),
            observers: crate::observe::observers(),
            doubt: None,
            has_failed: false,
            setup: ClusterSetup {
                generated_id: None,
                has_transaction_version_1: support::needs_transaction_version_1(plan, cluster),
                has_small_segments: support::needs_small_segments(plan, cluster),
            },
            remarks: BTreeSet::new(),
            first_exits: BTreeMap::new(),
            zookeeper_version: None,
            cpu_time: std::time::Duration::ZERO,
            trace: None,
            attributes: BTreeMap::new(),
            processes_started: 0,
        }
    }

    pub fn fail(&mut self, since: Instant, reason: String) {
        self.has_failed = true;
        self.doubt.get_or_insert(Doubt { since, reason });
    }

    /// Starts a node's JVM, and returns it with its Kafka release.
    pub fn start<E>(
        &mut self,
        node: &str,
        program: &Program,
        cx: &mut Context<'_, E>,
    ) -> Result<(HostedProcess, Version), Termination> {
        let initial = initial_release(&self.cluster);
        let (release, is_kraft): (&KafkaRelease, _) = match program {
            Program::Kafka(config) => (config.release, config.roles.is_some()),
            Program::ZooKeeper(_) => (initial, false),
            Program::Client(_) => (initial, self.cluster.is_kraft()),
        };
        let installed = self.installation.install(release, &self.cluster);
        let installed = installed
            .map_err(|error| Termination::Escaped(format!("cannot start: {}", error.message)))?;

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

        if let Program::ZooKeeper(_) = program {
            let actual = installed.jvm.distribution.zookeeper_version();
            self.zookeeper_version = actual.map(str::to_owned);
        }

        self.processes_started += 1;
        let input = format!(
            "seed\t{seed}\nproperty\trehearsal.process\t{}\n{}\n",
            self.processes_started,
            launch.commands.join("\n")
        );

        let (name, known_names) = names_of(node, &self.cluster);
        let settings = Bytes::from(properties::format_file(&launch.settings));
        let host = Host {
            name,
            known_names,
            listener_names: launch.listener_names,
            files: [(SETTINGS_FILE.to_owned(), settings)].into(),
            input: input.into(),
            attributes: self.attributes.entry(node.to_owned()).or_default().clone(),
            trace: self.trace.clone(),
            ..installed.jvm.host()
        };
        Ok((self.installation.start(&installed, is_kraft, host)?, installed.version))
    }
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
