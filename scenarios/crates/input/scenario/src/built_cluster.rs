//! Builds the cluster that a scenario runs on, with the settings that the model lacks.

use broker::config::definition::Scope;
use cluster::Cluster;
use cluster::unmodelled::limitation;
use kafka_wire::topic_names;

use crate::Scenario;
use crate::clients::client::{ClientWorkload, MAX_REQUEST_SIZE};
use crate::cluster::section as cluster_section;
use crate::timeline::admin::AdminToolCommand;

impl Scenario {
    /// Builds the cluster to run on: the imported cluster if given, otherwise the inline one, with
    /// this scenario's versions and settings applied. Returns `None` if the scenario names cluster
    /// files but `imported` is `None`.
    pub fn build_cluster(&self, imported: Option<Cluster>) -> Option<Cluster> {
        if imported.is_none() && self.has_only_guests() {
            return Some(Cluster::default());
        }
        let mut cluster = self.cluster_section.build_cluster(imported)?;
        for nodes in self.hosts.values() {
            cluster_section::share_zone(&mut cluster, nodes.iter().map(|node| node.as_str()));
        }
        if let Some(application) = &self.application
            && let Some(others) = &application.results.other_topics
        {
            cluster.topics.retain(|topic| {
                others.iter().any(|other| topic.name == *other)
                    || topic_names::is_internal(&topic.name)
                    || application.topics().any(|own| topic.name == own)
            });
        }
        if let Some(named) = self.source.kafka_versions.named() {
            cluster.review_release(named);
        }
        review_steps_and_clients(self, &mut cluster);
        if self.source.is_moved {
            self.review_client_files(&mut cluster);
        }
        Some(cluster)
    }
}

/// Continues [`Cluster::review_settings`].
fn review_steps_and_clients(scenario: &Scenario, cluster: &mut Cluster) {
    let Some(release) = cluster.brokers.first().map(|broker| broker.release) else { return };
    let mut settings: Vec<(Scope, &str, &str)> = Vec::new();
    for change in scenario.steps.iter().flat_map(|step| &step.action.change) {
        for (name, value) in &change.kafka_config {
            settings.extend(value.as_deref().map(|value| (Scope::Broker, &**name, value)));
        }
    }
    for (_, admin) in scenario.admin_steps() {
        let (scope, config) = match &admin.command {
            AdminToolCommand::CreateTopic(new) => (Scope::Topic, &new.config),
            AdminToolCommand::AlterConfig { config, .. } => (Scope::Topic, config),
            AdminToolCommand::AlterBrokerConfig { config, .. } => (Scope::Broker, config),
            _ => continue,
        };
        // The throttles that steps set are modelled.
        let others = config.iter().filter(|(name, _)| !name.contains(".replication.throttled."));
        settings.extend(others.map(|(name, value)| (scope, &**name, &**value)));
    }
    for client in &scenario.clients {
        settings.extend(client.work.properties_not_simulated());
        let only_produces =
            matches!(&client.work, ClientWorkload::Produce(own) if own.transactions.is_none());
        let is_too_large = client.work.producer().is_some_and(|producer| {
            kafka_client::is_too_large(producer.bytes, producer.request_bytes_max())
        });
        if is_too_large && !only_produces {
            let why = "a rejected record does not abort a transaction or stop a pipeline";
            cluster.add_unmodelled(MAX_REQUEST_SIZE.name, why, None);
        }
    }

    for (scope, name, value) in settings {
        if let Some(why) = limitation(scope, name, value, release) {
            cluster.add_unmodelled(name, why, None);
        }
    }
}
