//! Generates `setup.sh`: the cluster's values, the commands that stop and start a node with
//! `ssh` and systemd, and the gates as shell functions.

use std::fmt::Write;

use cluster::shell::quote;
use cluster::{Address, Broker, Cluster, Topic};
use machine::SortedSet;
use report::style::escape_control_chars;

use super::Writer;
use crate::request::PlanRequest;

/// The number of brokers in the bootstrap list.
const BOOTSTRAP_BROKERS: usize = 3;
/// The default timeout of a gate, in addition to twice the predicted time for copying replicas.
const GATE_TIMEOUT_SECONDS: u64 = 900;

const ON_MACHINES: &str = r#"
# ssh passes its arguments to a second shell, so they are quoted again.
on_node() { local host; host=$(field "$1" 3); shift; ssh -- "$host" "$(printf '%q ' "$@")"; }
# Allow a controlled shutdown six minutes (TimeoutStopSec=360), as the simulation does.
stop_node() { local unit; unit=$(unit_of "$1") && on_node "$1" sudo systemctl stop "$unit"; }
# Starting a node that is already running must have no effect.
start_node() { local unit; unit=$(unit_of "$1") && on_node "$1" sudo systemctl start "$unit"; }
# unit_of NODE: the node's systemd unit.
"#;

const USUAL_UNIT: &str = "unit_of() { echo kafka; }\n";

const UNKNOWN_UNITS: &str = r#"# Several nodes share a machine, so each has a different unit.
unit_of() { echo "define unit_of in setup.sh" >&2; return 1; }
"#;

/// A shell variable that the environment can override.
struct Variable {
    name: &'static str,
    meaning: &'static str,
    /// `None` if the input does not reveal the value, so that the user must set it.
    value: Option<String>,
}

impl Variable {
    fn new(name: &'static str, meaning: &'static str, value: Option<String>) -> Self {
        Self { name, meaning, value }
    }

    fn with_default(name: &'static str, meaning: &'static str, value: &str) -> Self {
        Self::new(name, meaning, Some(value.to_owned()))
    }
}

impl Writer<'_> {
    /// The variables that the user must set, each with its meaning.
    pub(super) fn unknown_variables(&self) -> Vec<String> {
        self.variables()
            .into_iter()
            .filter(|variable| variable.value.is_none())
            .map(|variable| format!("`{}` ({})", variable.name, variable.meaning))
            .collect()
    }

    pub(super) fn setup_script(&self) -> String {
        let mut text = format!(
            "# The values and functions for {}.\n# Load them into bash with `. ./setup.sh`. A \
             variable that is already set keeps its value.\n\n",
            escape_control_chars(&self.request.describe())
        );

        for Variable { name, meaning, value } in self.variables() {
            let assignment = match value {
                Some(value) => format!("{name}=${{{name}-{}}}", quote(&value)),
                None => format!(": \"${{{name}:?is not set}}\""),
            };
            writeln!(text, "# {name}: {meaning}\n{assignment}").expect("writing to a String");
        }
        text += "# COMMAND_CONFIG: a client properties file with your TLS and SASL settings\n\
                 COMMAND_CONFIG=${COMMAND_CONFIG:-$(mktemp)}\n";
        text += if self.cluster.is_kraft() { "USES_KRAFT=yes\n" } else { "USES_KRAFT=no\n" };

        let nodes: String = self.cluster.kafka_nodes().map(|node| self.node_line(node)).collect();
        text += "\n# Each node's name, id, host and role.\nNODES=";
        text += &quote(&format!("\n{nodes}"));

        let topics: String =
            self.cluster.topics.iter().map(|topic| self.topic_line(topic)).collect();
        text += "\n\n# Each analysed topic's name, minimum ISR, replication factor and known \
                 replicas.\nTOPICS=";
        text += &quote(&format!("\n{topics}"));

        text += "\n\n# How to reach, stop and start a node. Adapt these to your site.";
        text += ON_MACHINES;
        let hosts: SortedSet<_> = self.nodes.iter().map(|node| self.host_of(node)).collect();
        text += if hosts.len() < self.nodes.len() { UNKNOWN_UNITS } else { USUAL_UNIT };
        text += concat!("\n", include_str!("functions.sh"));
        if matches!(self.request, PlanRequest::Migrate { .. }) {
            text += "\njmx_url() { echo \
                     \"service:jmx:rmi:///jndi/rmi://$(field \"$1\" 3):$JMX_PORT/jmxrmi\"; }\n";
            text += concat!("\n", include_str!("migration.sh"));
        }
        text
    }

    fn host_of(&self, node: &Broker) -> String {
        let platform = &self.cluster.platform;
        let written =
            if platform.has_generated_addresses { None } else { controller_address(node) };
        let recorded = platform.addresses.get(&node.name).cloned();
        match recorded.or(broker_address(node, self.cluster)).or(written) {
            Some(address) => address.host.to_string(),
            None => node.host.clone(),
        }
    }

    fn node_line(&self, node: &Broker) -> String {
        let role = if node.is_broker() { "broker" } else { "controller" };
        format!("{} {} {} {role}\n", node.name, node.id().unwrap_or(-1), self.host_of(node))
    }

    fn topic_line(&self, topic: &Topic) -> String {
        let min_isr = self.cluster.min_insync_replicas(topic);
        let mut line = format!("{} {min_isr} {}", topic.name, topic.replication_factor);
        for (partition, replicas) in &topic.assignment {
            let ids = Vec::from_iter(replicas.iter().map(i32::to_string));
            write!(line, " {partition}:{}", ids.join(",")).expect("writing to a String");
        }
        line + "\n"
    }

    fn variables(&self) -> Vec<Variable> {
        let cluster = self.cluster;
        let staying = cluster.brokers.iter().filter(|broker| {
            Some(&*broker.name) != self.request.subject()
                && !cluster.state.down.contains(&broker.name)
                && !cluster.new_nodes.contains(&broker.name)
        });
        let addresses = staying.filter_map(|broker| broker_address(broker, cluster));
        let bootstrap = join(addresses.take(BOOTSTRAP_BROKERS));

        let copy_seconds = self.estimate.as_ref().and_then(|copy| copy.duration).unwrap_or(0);
        let timeout = copy_seconds.saturating_mul(2).saturating_add(GATE_TIMEOUT_SECONDS);
        let mut all = vec![
            Variable::new("BOOTSTRAP", "broker addresses that this shell can reach", bootstrap),
            Variable::with_default(
                "SUFFIX",
                "the suffix of Kafka's tools, which is empty in Confluent's packages",
                ".sh",
            ),
            Variable::new("GATE_TIMEOUT", "seconds until a gate fails", Some(timeout.to_string())),
        ];
        all.extend(self.operation_variables());
        all
    }

    fn operation_variables(&self) -> Vec<Variable> {
        let cluster = self.cluster;
        let is_real = !cluster.platform.has_generated_addresses;
        let mut all = Vec::new();
        // A tool would take a value that starts with `-` for an option.
        let connect = if is_real && !cluster.connect_string.starts_with('-') {
            Some(cluster.connect_string.clone())
        } else {
            None
        };
        let meaning = "the brokers' zookeeper.connect, including any chroot";

        let properties = Variable::with_default(
            "SERVER_PROPERTIES",
            "the path of a node's configuration file, on that node",
            "/opt/kafka/config/server.properties",
        );

        match self.request {
            PlanRequest::Migrate { .. } => {
                let controllers = cluster.controllers.iter().filter_map(controller_address);
                all.extend([
                    Variable::new("ZOOKEEPER", meaning, connect),
                    Variable::new("CONTROLLERS", "the controllers' addresses", join(controllers)),
                    Variable::with_default("JMX_PORT", "the controllers' JMX port", "9999"),
                    properties,
                ]);
            }
            PlanRequest::Replace(_) if cluster.is_kraft() => all.push(properties),
            PlanRequest::Replace(_) => {}
            PlanRequest::Remove(_) | PlanRequest::Add(_) => {
                let meaning =
                    "bytes per second and broker; it must exceed the moved partitions' write rate";
                if let Some(rate) = self.estimate.as_ref().and_then(|estimate| estimate.throttle) {
                    all.push(Variable::new("THROTTLE", meaning, Some(rate.to_string())));
                }
                if cluster.is_kraft() && !cluster.new_nodes.is_empty() {
                    all.push(properties);
                }
            }
            // The connect string is only used to restart the active controller last.
            _ if !cluster.is_kraft() => {
                all.push(Variable::new("ZOOKEEPER", meaning, Some(connect.unwrap_or_default())));
            }
            _ => {}
        }
        all
    }
}

/// The real address of a broker, if the input has a valid one.
fn broker_address(node: &Broker, cluster: &Cluster) -> Option<Address> {
    if !node.is_broker() {
        return None;
    }
    if let Some(address) = cluster.platform.addresses.get(&node.name) {
        return Some(address.clone());
    }
    if cluster.platform.has_generated_addresses || cluster.new_nodes.contains(&node.name) {
        return None;
    }
    node.client_address().parse().ok()
}

fn controller_address(node: &Broker) -> Option<Address> {
    node.controller_address()?.parse().ok()
}

fn join(addresses: impl Iterator<Item = Address>) -> Option<String> {
    let addresses: Vec<String> = addresses.map(|address| address.to_string()).collect();
    if addresses.is_empty() { None } else { Some(addresses.join(",")) }
}
