//! Rejects settings that cannot have their effect, and reports those that keep a run from working.

use std::collections::BTreeSet;

use broker::config::Endpoint;
use cluster::{Broker, Cluster};
use kafka_wire::error;
use report::not_simulated::NotSimulated;
use runner::external::Program;
use scenario::plan::Plan;

use super::installation::Installation;
use super::releases::Releases;
use crate::error::LaunchError;
use crate::observe::wire::KafkaMessage;

pub const AUTHORIZER: &str = "authorizer.class.name";
const DENIALS: [i16; 4] = [
    error::CLUSTER_AUTHORIZATION_FAILED,
    error::GROUP_AUTHORIZATION_FAILED,
    error::TOPIC_AUTHORIZATION_FAILED,
    error::TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
];
/// The plug-ins whose decisions depend on who a client is.
const PLUG_INS_WITH_PRINCIPALS: [&str; 2] = [AUTHORIZER, "client.quota.callback.class"];

/// The name of a listener that is configured for TLS or SASL.
pub fn secure_listener(node: &Broker) -> Option<String> {
    let (config, _) = node.config(node.mechanisms()).ok()?;
    let listeners = node.list("listeners").filter_map(Endpoint::parse);
    let mut names = listeners.map(|listener| listener.name);
    names.find(|name| config.security_protocols.get(name).is_some_and(|used| used != "PLAINTEXT"))
}

pub fn check(plan: &Plan, cluster: &Cluster) -> Result<(), LaunchError> {
    check_principals(plan, cluster)?;
    // Kafka would fail with a `NullPointerException` that does not name the setting.
    const STORAGE: &str = "remote.log.storage.manager.class.name";
    for broker in &cluster.brokers {
        let mut tiering = broker.list("remote.log.storage.system.enable");
        if tiering.any(|value| value.eq_ignore_ascii_case("true"))
            && broker.property(STORAGE).is_none()
        {
            let message =
                format!("{}: tiered storage needs a plug-in in `{STORAGE}`", plan.scenario);
            let help =
                "Kafka has none, so add one to `jars`, as scenarios/apache/tiered-storage does";
            return Err(LaunchError::new(message, help));
        }
    }
    Ok(())
}

/// Whether any Kafka node has this setting, from the start or after a step.
pub fn is_set(key: &str, plan: &Plan, cluster: &Cluster) -> bool {
    let mut changes = plan.steps.iter().flat_map(|step| &step.action.change);
    cluster.kafka_nodes().any(|node| node.list(key).next().is_some())
        || changes.any(|change| change.kafka_config.contains_key(key))
}

/// Listeners use plaintext, so every client is `User:ANONYMOUS`.
fn check_principals(plan: &Plan, cluster: &Cluster) -> Result<(), LaunchError> {
    for key in PLUG_INS_WITH_PRINCIPALS {
        if is_set(key, plan, cluster)
            && let Some(listener) = cluster.kafka_nodes().find_map(secure_listener)
        {
            let message = format!(
                "{}: the Apache engine runs listener {listener} without TLS and SASL, so `{key}` \
                 would see every client as User:ANONYMOUS",
                plan.scenario
            );
            let help = "remove the setting, or accept this by mapping every listener to PLAINTEXT \
                        in `listener.security.protocol.map`";
            return Err(LaunchError::new(message, help));
        }
    }
    Ok(())
}

/// Kafka silently ignores a broker setting that it does not define. Only a plug-in could read it.
pub fn undefined_names(
    plan: &Plan,
    releases: &Releases,
    installation: &Installation,
) -> Result<Vec<String>, LaunchError> {
    let mut unknown = Vec::new();
    for limit in &plan.not_simulated {
        if let NotSimulated::UnknownSettings { settings } = limit {
            // `AbstractConfig` reads these before it applies the definitions.
            unknown.extend(settings.iter().filter(|key| !key.starts_with("config.providers")));
        }
    }
    if unknown.is_empty() {
        return Ok(Vec::new());
    }
    for version in BTreeSet::from_iter(releases.all_kafka()) {
        let names = installation.setting_names(&*installation.kafka(version, releases)?)?;
        unknown.retain(|key| !names.contains(key));
    }
    Ok(unknown.into_iter().cloned().collect())
}

/// Rejects [`undefined_names`] if there are no plug-ins.
pub fn check_names(
    plan: &Plan,
    releases: &Releases,
    installation: &Installation,
) -> Result<(), LaunchError> {
    if !plan.jars.is_empty() {
        return Ok(());
    }
    let unknown = undefined_names(plan, releases, installation)?;
    let Some(key) = unknown.first() else { return Ok(()) };
    let message = format!("{}: Kafka {} has no setting `{key}`", plan.scenario, releases.initial);
    Err(LaunchError::new(message, "correct the name, or add the plug-in that reads it to `jars`"))
}

/// Describes a response in which a node's authorizer denies a request.
pub fn denial(message: &KafkaMessage, node: &str, program: &Program) -> Option<String> {
    let Program::Kafka(config) = program else { return None };
    if !message.is_server || !config.originals.contains_key(AUTHORIZER) {
        return None;
    }
    let error = message.errors()?.into_iter().find(|error| DENIALS.contains(&error.0))?;
    Some(format!("the authorizer of {node} denied {:?} requests: {error}", message.api()?))
}

/// The class that a line of a process's log reports as missing, if its `configuration` names it.
/// Libraries also log that optional classes are missing.
pub fn missing_class<'a>(line: &'a str, configuration: &str) -> Option<&'a str> {
    let is_separator = |symbol: char| !symbol.is_alphanumeric() && !"._$".contains(symbol);
    let rest = match line.strip_suffix(" could not be found.") {
        // `ConfigDef.parseType` drops the original exception.
        Some(start) => start.rsplit_once(": Class ")?.1,
        None => line.split_once("java.lang.ClassNotFoundException: ")?.1,
    };
    let class = rest.split(is_separator).next().filter(|class| !class.is_empty())?;
    configuration.split(is_separator).any(|word| word == class).then_some(class)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_configured_class_is_missing() {
        for line in [
            "Caused by: java.lang.ClassNotFoundException: a.B",
            "ConfigException: Invalid value a.B for configuration x: Class a.B could not be found.",
        ] {
            assert_eq!(missing_class(line, "x=a.A,a.B\n"), Some("a.B"));
            assert_eq!(missing_class(line, "x=a.Bc\n"), None);
        }
    }
}
