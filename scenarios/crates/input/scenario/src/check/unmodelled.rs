//! Finds the settings in a scenario's steps and clients that the model lacks.

use broker::config::definition::Scope;
use cluster::Cluster;
use cluster::unmodelled::limitation;

use crate::Scenario;
use crate::clients::client::{ClientWorkload, MAX_REQUEST_SIZE};
use crate::timeline::admin::AdminToolCommand;

/// Continues [`Cluster::review_settings`].
pub(crate) fn review_steps_and_clients(scenario: &Scenario, cluster: &mut Cluster) {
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
