//! The names and labels that metrics have in Prometheus. Names depend on the JMX exporter's
//! configuration, and labels on the scrape configuration.

use std::collections::BTreeMap;
use std::str::FromStr;

use cluster::{Cluster, PlatformKind};
use machine::{Metric, MetricSource};
use report::metrics::Series;
use serde::Serialize;

/// In the value of a user's label, this stands for the node's name.
const NODE_PLACEHOLDER: &str = "{node}";

/// A configuration of Prometheus' JMX exporter.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Naming {
    /// `kafka-metrics.yaml` in Strimzi's examples: `XPerSec` becomes `x_total`.
    #[default]
    Strimzi,
    /// `kafka_broker.yml` in confluentinc/jmx-monitoring-stacks: `XPerSec` becomes `xpersec`.
    Confluent,
}

impl FromStr for Naming {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "strimzi" => Ok(Self::Strimzi),
            "confluent" => Ok(Self::Confluent),
            _ => Err("expected `strimzi` or `confluent`"),
        }
    }
}

impl Naming {
    /// The naming that the cluster's platform implies, if any.
    pub fn of(cluster: &Cluster) -> Option<Self> {
        match cluster.platform.kind {
            PlatformKind::Strimzi { .. } => Some(Self::Strimzi),
            _ => cluster.platform.cp_ansible.map(|_| Self::Confluent),
        }
    }

    /// The vendor's name, as used in sentences.
    pub fn vendor(self) -> &'static str {
        match self {
            Self::Strimzi => "Strimzi",
            Self::Confluent => "Confluent",
        }
    }

    /// The metric's name in Prometheus; `None` if this configuration does not export it.
    pub fn name_of(self, metric: Metric) -> Option<String> {
        let name = match (metric.source(), self) {
            (MetricSource::Exporter | MetricSource::Simulator, _) => metric.name().to_owned(),
            (_, Self::Confluent) if metric == Metric::LastAppliedRecordLag => return None,
            (MetricSource::MBean(mbean), Self::Strimzi) => {
                format!("{mbean}_{}", metric.name().replace("PerSec", "_total"))
            }
            (MetricSource::Attribute(mbean), Self::Strimzi) => {
                format!("{}_{}", mbean.replace('-', ""), metric.name())
            }
            (MetricSource::MBean(mbean) | MetricSource::Attribute(mbean), Self::Confluent) => {
                format!("{mbean}_{}", metric.name())
            }
        };
        Some(name.replace(":type=", "_").replace(['.', '-'], "_").to_lowercase())
    }

    /// The metric with this name in Prometheus.
    pub fn metric_named(self, name: &str) -> Option<Metric> {
        Metric::ALL.iter().copied().find(|metric| self.name_of(*metric).as_deref() == Some(name))
    }

    /// The name of one of a metric's own labels.
    pub(crate) fn label_name(self, name: &str) -> String {
        if self == Self::Confluent { name.to_lowercase() } else { name.to_owned() }
    }
}

/// Names and labels series as one monitoring setup would.
#[derive(Clone, Debug)]
pub struct Exporter {
    pub naming: Naming,
    /// The name of the Strimzi cluster.
    cluster_name: String,
    namespace: String,
    zookeepers: Vec<String>,
    controllers: Vec<String>,
    /// These override the default labels. An empty value removes a label.
    user_labels: Vec<(String, String)>,
}

impl Exporter {
    /// Uses the target labels of the vendor's example scrape configuration, and `user_labels`.
    pub fn new(cluster: &Cluster, naming: Naming, user_labels: Vec<(String, String)>) -> Self {
        let platform = &cluster.platform;
        let cluster_name = match &platform.kind {
            PlatformKind::Strimzi { name, .. } => name,
            _ => "my-cluster",
        };
        Self {
            naming,
            cluster_name: cluster_name.to_owned(),
            namespace: platform.namespace.as_deref().unwrap_or("default").to_owned(),
            zookeepers: cluster.zookeepers.iter().map(|server| server.name.clone()).collect(),
            controllers: cluster.controllers.iter().map(|node| node.name.clone()).collect(),
            user_labels,
        }
    }

    /// All labels of a series.
    pub(crate) fn labels_of(&self, series: &Series) -> BTreeMap<String, String> {
        let metric = Metric::named(series.metric).expect("every series belongs to a metric");
        let mut labels = if metric.source() == MetricSource::Simulator {
            BTreeMap::from([("client".to_owned(), series.node.clone())])
        } else {
            self.target_labels(&series.node)
        };

        if matches!(metric, Metric::ZooKeeperUp | Metric::ZooKeeperLeader) {
            labels.insert("zk_host".to_owned(), format!("{}:2181", series.node));
        }
        for (name, value) in &series.labels {
            labels.insert(self.naming.label_name(name), value.clone());
        }
        labels
    }

    /// The labels that Prometheus adds to everything that it scrapes from a node, or from
    /// kafka_exporter if `node` is empty.
    fn target_labels(&self, node: &str) -> BTreeMap<String, String> {
        let (component, job) = match node {
            "" => ("kafka-exporter", "kafka-exporter"),
            _ if self.zookeepers.iter().any(|name| name == node) => ("zookeeper", "zookeeper"),
            _ if self.controllers.iter().any(|name| name == node) => ("kafka", "kafka-controller"),
            _ => ("kafka", "kafka-broker"),
        };

        let strimzi_name = format!("{}-{component}", self.cluster_name);
        let defaults = match self.naming {
            Naming::Strimzi => {
                let pod = if node.is_empty() { &strimzi_name } else { node };
                vec![
                    ("container", component.to_owned()),
                    ("instance", format!("{pod}:9404")),
                    ("job", format!("{}/kafka-resources-metrics", self.namespace)),
                    ("kubernetes_pod_name", pod.to_owned()),
                    ("namespace", self.namespace.clone()),
                    ("pod", pod.to_owned()),
                    ("strimzi_io_cluster", self.cluster_name.clone()),
                    ("strimzi_io_kind", "Kafka".to_owned()),
                    ("strimzi_io_name", strimzi_name.clone()),
                ]
            }
            Naming::Confluent => {
                let host = if node.is_empty() { job } else { node };
                vec![
                    ("env", "dev".to_owned()),
                    ("hostname", host.to_owned()),
                    ("instance", format!("{host}:1234")),
                    ("job", job.to_owned()),
                ]
            }
        };

        let mut labels: BTreeMap<_, _> =
            defaults.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
        let node = if node.is_empty() { job } else { node };
        for (name, value) in &self.user_labels {
            labels.insert(name.clone(), value.replace(NODE_PLACEHOLDER, node));
        }
        labels.retain(|_, value| !value.is_empty());
        labels
    }
}

/// Formats a series' name and labels: `name{label="value"}`.
pub(crate) fn series_id<'l>(
    name: &str,
    labels: impl IntoIterator<Item = (&'l String, &'l String)>,
) -> String {
    let mut pairs = Vec::new();
    for (label, value) in labels {
        let value = value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
        pairs.push(format!("{label}=\"{value}\""));
    }
    format!("{name}{{{}}}", pairs.join(","))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected names come from the vendors' published dashboards and alert rules.
    #[test]
    fn names_follow_each_vendors_exporter_rules() {
        for (metric, strimzi, confluent) in [
            (
                Metric::UnderReplicatedPartitions,
                "kafka_server_replicamanager_underreplicatedpartitions",
                Some("kafka_server_replicamanager_underreplicatedpartitions"),
            ),
            (
                Metric::UncleanLeaderElections,
                "kafka_controller_controllerstats_uncleanleaderelections_total",
                Some("kafka_controller_controllerstats_uncleanleaderelectionspersec"),
            ),
            (
                Metric::CurrentLeader,
                "kafka_server_raftmetrics_current_leader",
                Some("kafka_server_raft_metrics_current_leader"),
            ),
            (
                Metric::LastAppliedRecordLag,
                "kafka_server_brokermetadatametrics_last_applied_record_lag_ms",
                None,
            ),
            (Metric::GroupLag, "kafka_consumergroup_lag", Some("kafka_consumergroup_lag")),
        ] {
            assert_eq!(Naming::Strimzi.name_of(metric).as_deref(), Some(strimzi));
            assert_eq!(Naming::Confluent.name_of(metric).as_deref(), confluent);
            assert_eq!(Naming::Strimzi.metric_named(strimzi), Some(metric));
        }
    }
}
