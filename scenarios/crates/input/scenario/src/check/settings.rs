//! Validates the Kafka settings in `[cluster]`.

use broker::config;
use broker::config::definition::Scope;
use broker::mechanism::Mechanisms;
use cluster::Cluster;
use report::diagnostic_code::ScenarioCode::InvalidConfigValue;

use crate::Scenario;
use crate::syntax::file_context::FileContext;

/// Checks that brokers can start with the scenario's settings and will accept its topic
/// configs.
pub(crate) fn check(scenario: &Scenario, cluster: &Cluster, cx: &FileContext) {
    let section = &scenario.cluster_section;
    let named = scenario.source.kafka_versions.named();
    let mut settings = None;
    for node in cluster.controllers.first().into_iter().chain(cluster.brokers.first()) {
        let parsed = node.config(section.kafka_mechanisms.apply_to(Mechanisms::of(node.release)));
        let rejected = node.rejected_setting(None).or_else(|| node.rejected_protocol(named?));
        match parsed.and_then(|parsed| rejected.map_or(Ok(parsed), Err)) {
            Ok((config, _)) => settings = Some(config),
            Err(error) => {
                let written = section.controller_config.get(&error.key);
                if let Some(written) = written.or(section.kafka_config.get(&error.key)) {
                    let report = cx.error(InvalidConfigValue, &written.span, error.to_string());
                    report.label(format!("{} would not start", node.name));
                }
                return;
            }
        }
    }

    let Some(settings) = settings else { return };
    let line = named.map_or(settings.release.into(), cluster::line_of);
    for topic in &section.topics {
        let is_missing = |key: &&String| {
            Scope::Topic.setting(key).is_some_and(|it| it.in_release(line).is_none())
        };
        if let Some(key) = topic.config.keys().find(is_missing) {
            let message = format!("Unknown topic config name: {key}");
            let report = cx.error(InvalidConfigValue, &topic.span, message);
            report.label("this Kafka release would reject the topic");
        }
        // Only Kafka can validate the configs that the model does not have.
        if topic.config.keys().all(|key| config::topic_keys().any(|valid| valid == key))
            && let Err(why) = settings.topic_defaults.with_overrides(&topic.config)
        {
            let report = cx.error(InvalidConfigValue, &topic.span, why);
            report.label("Kafka would reject this topic");
        }
    }
}
