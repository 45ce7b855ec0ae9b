//! Generates `setup.sh`: the cluster's values, the commands that stop and start a node on its
//! platform, and the gates as shell functions.

use std::fmt::Write;

use cluster::shell::quote;
use cluster::{Address, Broker, Cluster, HostName, PlatformKind};
use machine::SortedSet;
use report::style::escape_control_chars;

use super::Writer;
use crate::request::PlanRequest;
use crate::tool::Tool;

/// The number of brokers in the bootstrap list.
const BOOTSTRAP_BROKERS: usize = 3;

const ON_MACHINES: &str = r#"
# ssh passes its arguments to a second shell, so they are quoted again.
on_node() { local host; host=$(field "$1" 3); shift; ssh -- "$host" "$(printf '%q ' "$@")"; }
# Allow a controlled shutdown six minutes (TimeoutStopSec=360), as the simulation does.
stop_node() { local unit; unit=$(unit_of "$1") && on_node "$1" sudo systemctl stop "$unit"; }
start_node() { local unit; unit=$(unit_of "$1") && on_node "$1" sudo systemctl start "$unit"; }
# unit_of NODE: the node's systemd unit.
"#;

const USUAL_UNIT: &str = "unit_of() { echo kafka; }\n";

const CONFLUENT_UNITS: &str = r#"# With confluent_server_enabled: false, the brokers' unit is confluent-kafka.
unit_of() {
  if [ -n "$(field "$1" 4)" ]; then echo confluent-server; else echo confluent-kcontroller; fi
}
"#;

const UNKNOWN_UNITS: &str = r#"# Several nodes share a machine, so each has a different unit.
unit_of() { echo "define unit_of in setup.sh" >&2; return 1; }
"#;

const ON_COMPOSE: &str = r#"
on_node() { local service; service=$(field "$1" 3); shift; docker compose exec "$service" "$@"; }
stop_node() { docker compose stop --timeout 360 "$(field "$1" 3)"; }
"#;

const ON_KUBERNETES: &str = r#"
kube() { kubectl ${NAMESPACE:+--namespace "$NAMESPACE"} "$@"; }
on_node() { local pod; pod=$(field "$1" 3); shift; kube exec "$pod" -- "$@"; }
stop_node() { kube delete pod "$(field "$1" 3)" --grace-period 360; }
start_node() { wait_for kube wait --for condition=Ready pod "$(field "$1" 3)"; }
"#;

const ON_STRIMZI: &str = r#"
# is_reconciled: the operator has applied the latest version of the Kafka resource.
is_reconciled() {
  local path='{.metadata.generation} {.status.observedGeneration}'
  kube get kafka "$CLUSTER" -o jsonpath="$path"' {.status.conditions[?(@.type=="Ready")].status}' |
    awk '{ ok = $1 == $2 && $3 == "True" } END { exit !ok }'
}

# is_rolled POD_SET: the operator has finished a manual rolling update.
is_rolled() {
  local annotations
  annotations=$(kube get strimzipodset "$1" -o jsonpath='{.metadata.annotations}') &&
    ! echo "$annotations" | grep -q manual-rolling-update
}

has_metadata_state() {
  [ "$(kube get kafka "$CLUSTER" -o jsonpath='{.status.kafkaMetadataState}')" = "$1" ]
}
"#;

const ON_MSK: &str = r#"
is_active() {
  aws kafka describe-cluster --cluster-arn "$CLUSTER_ARN" --query ClusterInfo.State | grep ACTIVE
}
stop_node() { aws kafka reboot-broker --cluster-arn "$CLUSTER_ARN" --broker-ids "$(field "$1" 2)"; }
start_node() { wait_for is_active; }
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
        text += "\n# Each node's name, id, place and broker address.\nNODES=";
        text += &quote(&format!("\n{nodes}"));

        text += "\n\n# How to reach, stop and start a node. Adapt these to your site.";
        text += &self.platform_functions();
        text += concat!("\n", include_str!("functions.sh"));
        if matches!(self.request, PlanRequest::Migrate { .. }) {
            text += "\njmx_url() { echo \
                     \"service:jmx:rmi:///jndi/rmi://$(field \"$1\" 3):$JMX_PORT/jmxrmi\"; }\n";
            text += concat!("\n", include_str!("migration.sh"));
        }
        text
    }

    fn platform_functions(&self) -> String {
        match self.platform() {
            PlatformKind::Machines if self.cluster.platform.cp_ansible.is_some() => {
                format!("{ON_MACHINES}{CONFLUENT_UNITS}")
            }
            PlatformKind::Machines => {
                let places: SortedSet<_> =
                    self.nodes.iter().map(|node| self.place_of(node)).collect();
                let is_shared = places.len() < self.nodes.len();
                format!("{ON_MACHINES}{}", if is_shared { UNKNOWN_UNITS } else { USUAL_UNIT })
            }
            PlatformKind::Compose => {
                // `up` recreates a container whose definition has changed.
                let start = match self.request {
                    PlanRequest::Restart => "start",
                    _ => "up --detach --no-deps",
                };
                format!(
                    "\nexport COMPOSE_FILE{ON_COMPOSE}\
                     start_node() {{ docker compose {start} \"$(field \"$1\" 3)\"; }}\n"
                )
            }
            PlatformKind::Workloads | PlatformKind::Helm { .. } => ON_KUBERNETES.to_owned(),
            PlatformKind::Strimzi { .. } => format!("{ON_KUBERNETES}{ON_STRIMZI}"),
            PlatformKind::Msk => ON_MSK.to_owned(),
        }
    }

    /// The node's Compose service, pod or host name.
    fn place_of(&self, node: &Broker) -> String {
        let platform = &self.cluster.platform;
        if let Some(service) = platform.services.get(&node.name)
            && let Ok(name) = service.name.parse::<HostName>()
        {
            return name.to_string();
        }

        let written =
            if platform.has_generated_addresses { None } else { controller_address(node) };
        let recorded = platform.addresses.get(&node.name).cloned();
        match recorded.or(broker_address(node, self.cluster)).or(written) {
            Some(address) => address.host.to_string(),
            None => node.host.clone(),
        }
    }

    fn node_line(&self, node: &Broker) -> String {
        let place = self.place_of(node);
        let address =
            broker_address(node, self.cluster).map_or(String::new(), |address| address.to_string());
        let line = format!("{} {} {place} {address}", node.name, node.id().unwrap_or(-1));
        format!("{}\n", line.trim_end())
    }

    fn variables(&self) -> Vec<Variable> {
        let cluster = self.cluster;
        let platform = &cluster.platform;
        let staying = cluster.brokers.iter().filter(|broker| {
            Some(&*broker.name) != self.request.subject()
                && !cluster.state.down.contains(&broker.name)
                && !cluster.new_nodes.contains(&broker.name)
        });
        let addresses = staying.filter_map(|broker| broker_address(broker, cluster));
        let bootstrap = join(addresses.take(BOOTSTRAP_BROKERS));

        let is_confluent = self.tool == Tool::CpAnsibleRolling;
        let mut all = vec![
            Variable::new("BOOTSTRAP", "broker addresses that this shell can reach", bootstrap),
            Variable::with_default(
                "SUFFIX",
                "the suffix of Kafka's tools, which is empty in Confluent's packages",
                if is_confluent || platform.cp_ansible.is_some() { "" } else { ".sh" },
            ),
        ];
        all.extend(self.operation_variables());

        all.extend(match &platform.kind {
            PlatformKind::Compose => {
                Some(Variable::new("COMPOSE_FILE", "your Compose files", compose_file(cluster)))
            }
            PlatformKind::Strimzi { name, .. } => {
                Some(Variable::with_default("CLUSTER", "the name of the Kafka resource", name))
            }
            PlatformKind::Msk => Some(Variable::new("CLUSTER_ARN", "the MSK cluster's ARN", None)),
            _ => None,
        });
        if platform.kind.has_pods() {
            let namespace = platform.namespace.as_deref().unwrap_or_default();
            let meaning = "the Kubernetes namespace; empty for the current one";
            all.push(Variable::with_default("NAMESPACE", meaning, namespace));
        }
        if is_confluent {
            all.push(Variable::new("INVENTORY", "the Ansible inventory", None));
        }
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

        let formats_controller = matches!(self.request, PlanRequest::Migrate { .. })
            || self.request.subject().is_some_and(|name| !self.node(name).is_broker());
        let properties = Variable::with_default(
            "SERVER_PROPERTIES",
            "the path of a node's configuration file, on that node",
            match cluster.platform.cp_ansible {
                None => "/opt/kafka/config/server.properties",
                Some(_) if formats_controller => "/etc/controller/server.properties",
                Some(_) => "/etc/kafka/server.properties",
            },
        );

        match self.request {
            PlanRequest::Migrate { .. } if self.tool == Tool::Strimzi => {}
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

/// The Compose file, if there is only one. The order of several files is not recorded.
fn compose_file(cluster: &Cluster) -> Option<String> {
    let files: Vec<_> = cluster
        .source_files
        .iter()
        .filter(|file| {
            file.extension().is_some_and(|extension| extension == "yml" || extension == "yaml")
        })
        .collect();
    let [only] = files[..] else { return None };
    Some(std::path::absolute(only).ok()?.display().to_string())
}
