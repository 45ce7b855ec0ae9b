//! Imports clusters that run on Kubernetes: Strimzi resources, StatefulSets, Deployments, and
//! values for Bitnami's Helm chart.

mod helm_values;
mod pods;
mod strimzi;
mod workloads;

use std::rc::Rc;

use cluster::{Cluster, HostName};
use report::finding_code::FindingCode;

use super::Source;
use super::declared::SNAPSHOT_HELP;
use super::importer::Importer;
use super::yaml::YamlNode;
use super::yaml_syntax::parse_file;

pub(super) use helm_values::import_helm_values;
pub use helm_values::old_chart_value;
pub use strimzi::is_reserved_by_strimzi;

/// The API groups and names of unsupported operators.
const OTHER_OPERATORS: [(&str, &str); 5] = [
    ("platform.confluent.io", "Confluent for Kubernetes"),
    ("kafka.banzaicloud.io", "Koperator"),
    ("kafka.stackable.tech", "Stackable's operator"),
    ("kubedb.com", "KubeDB"),
    ("helm.toolkit.fluxcd.io", "Flux"),
];

/// The Kubernetes resources from all files.
pub(super) struct Resources(Vec<Rc<YamlNode>>);

impl Resources {
    pub fn read(importer: &mut Importer<'_>, sources: &[&Source]) -> Self {
        let mut all = Vec::new();
        for source in sources {
            let base = importer.add_file(&source.name, &source.text);
            for document in parse_file(importer, base).unwrap_or_default() {
                if document.get_text("kind").is_some_and(|kind| kind.ends_with("List")) {
                    all.extend(document.items_of("items").iter().cloned());
                } else {
                    all.push(document);
                }
            }
        }
        Self(all)
    }

    fn of_kind<'r>(&'r self, kind: &'r str) -> impl Iterator<Item = &'r YamlNode> {
        self.0
            .iter()
            .map(Rc::as_ref)
            .filter(move |resource| resource.get_text("kind") == Some(kind))
    }

    /// The `data` of the ConfigMap with this name.
    fn config_map(&self, name: &str) -> Option<&YamlNode> {
        self.of_kind("ConfigMap").find(|map| name_of(map) == name)?.at("data")
    }

    /// Whether all resources are `KafkaTopic`s, in which case other files describe the cluster.
    pub fn are_only_topics(&self) -> bool {
        self.of_kind("KafkaTopic").count() == self.0.len()
    }

    /// Imports the cluster. `only` selects one of several Strimzi clusters.
    pub fn import(&self, importer: &mut Importer<'_>, only: Option<&str>) -> Cluster {
        for resource in &self.0 {
            let Some(api) = resource.at("apiVersion") else { continue };
            let group = api.text().unwrap_or_default();
            if let Some((_, name)) =
                OTHER_OPERATORS.iter().find(|(prefix, _)| group.starts_with(prefix))
            {
                let message = format!("resources for {name} are not supported");
                importer.refuse(
                    FindingCode::UnknownFileType,
                    &api.span,
                    message,
                    "",
                    SNAPSHOT_HELP,
                );
                return Cluster::default();
            }
        }
        let cluster = if self.of_kind("Kafka").next().is_some() {
            strimzi::import(importer, self, only)
        } else {
            workloads::import(importer, self)
        };
        cluster.unwrap_or_default()
    }

    /// Adds all `KafkaTopic` resources, regardless of their cluster label.
    pub fn add_topics(&self, importer: &mut Importer<'_>, cluster: &mut Cluster) {
        for topic in self.of_kind("KafkaTopic") {
            strimzi::add_topic(importer, topic, cluster);
        }
    }
}

fn name_of(resource: &YamlNode) -> &str {
    resource.text_at("metadata.name").unwrap_or("kafka")
}

fn namespace_of(importer: &mut Importer<'_>, resource: &YamlNode) -> Option<HostName> {
    let node = resource.at("metadata.namespace").filter(|node| !node.is_null())?;
    importer.validate(node.text().filter(|text| !text.is_empty())?, &node.span)
}
