//! Detects security settings that prevent a cluster from starting. Security itself is not
//! simulated.

use broker::config::{ConfigError, KafkaConfig};
use cluster::StartupFailure;
use report::finding_code::FindingCode;
use report::inspect::Severity::Error;

use super::BrokerSet;
use crate::imported::ImportedBroker;
use crate::importer::Importer;

pub(super) const MECHANISM_KEY: &str = "sasl.mechanism.inter.broker.protocol";
pub(super) const LOCKED_OUT: &str =
    "never receives a vote: the authorizers reject User:ANONYMOUS (AuthorizerNotReadyException)";

/// A listener's security protocol, in upper case.
fn protocol_of(node: &ImportedBroker, listener: &str) -> String {
    let mut map = node
        .broker
        .list("listener.security.protocol.map")
        .filter_map(|entry| entry.split_once(':'));
    let mapped = map.find(|(name, _)| name.eq_ignore_ascii_case(listener));
    mapped.map_or(listener, |(_, protocol)| protocol).to_uppercase()
}

/// K09: the inter-broker SASL mechanism must be enabled (`KafkaConfig.validateValues`).
pub(super) fn check_sasl_mechanism(
    node: &ImportedBroker,
    config: &KafkaConfig,
) -> Result<(), ConfigError> {
    let listener = &config.inter_broker_listener;
    let own_key = format!("listener.name.{}.sasl.enabled.mechanisms", listener.to_lowercase());
    let enabled =
        node.setting(&own_key).or(node.setting("sasl.enabled.mechanisms")).unwrap_or("GSSAPI");
    let mechanism = node.setting(MECHANISM_KEY).unwrap_or("GSSAPI");
    // Check only if the enabled mechanisms are set explicitly, because some images' start scripts
    // fill them in.
    let is_written =
        node.broker.properties.iter().any(|line| line.key.ends_with("sasl.enabled.mechanisms"));
    if node.broker.is_broker()
        && is_written
        && protocol_of(node, listener).starts_with("SASL")
        && enabled.split(',').all(|name| name.trim() != mechanism)
    {
        let message = format!(
            "the inter-broker SASL mechanism is {mechanism}, but only {enabled} is enabled"
        );
        return Err(ConfigError { key: MECHANISM_KEY.to_owned(), message });
    }
    Ok(())
}

/// K38: Kafka 4.0 removed the authorizers that keep their ACLs in ZooKeeper. Makes each
/// node that names one fail to start.
pub(super) fn check_zookeeper_authorizers(
    importer: &mut Importer<'_>,
    nodes: &mut [ImportedBroker],
) {
    for node in nodes {
        let class = node.setting("authorizer.class.name").unwrap_or_default();
        if class.starts_with("kafka.security.auth") && node.version.is_at_least(4, 0) {
            let failure = format!("ClassNotFoundException: {class}");
            let message = format!(
                "startup fails: {failure}. Kafka 4.0 removed this ZooKeeper-based authorizer"
            );
            let help = "use org.apache.kafka.metadata.authorizer.StandardAuthorizer";
            importer.report(
                Error,
                FindingCode::AuthorizerBlocksStartup,
                node.location_of(&["authorizer.class.name"]),
                node.name(),
                message,
                help,
            );
            node.broker.startup_failure = Some(StartupFailure::Other(failure));
        }
    }
}

/// K38: an authorizer admits only super users until it has loaded its ACLs from the metadata log
/// (`StandardAuthorizerData.authorize`). Returns the voters that reject each other's requests as a
/// result.
pub(super) fn check_authorizers(importer: &mut Importer<'_>, all: &BrokerSet<'_>) -> Vec<String> {
    let mut locked_out = Vec::new();
    for controller in all.nodes().filter(|controller| controller.broker.broker.is_controller()) {
        let node = controller.broker;
        let authorizer = node.setting("authorizer.class.name").unwrap_or_default();
        let listener = node.broker.list("controller.listener.names").next().unwrap_or_default();
        let protocol = protocol_of(node, listener);
        let is_anonymous = !protocol.contains("SSL") && !protocol.contains("SASL");
        let mut super_users = node.setting("super.users").unwrap_or_default().split(';');
        if authorizer.ends_with(".StandardAuthorizer")
            && is_anonymous
            && node.listed_controllers().len() > 1
            && node.setting("principal.builder.class").is_none()
            && !super_users.any(|user| user.trim() == "User:ANONYMOUS")
        {
            let message = format!(
                "other voters connect to listener {listener} as User:ANONYMOUS, which is not a \
                 super user. Their vote requests are rejected, so no controller is ever elected"
            );
            let help = "add the principal used on the controller listener to `super.users`";
            let location = node.location_of(&["super.users", "authorizer.class.name"]);
            importer.report(
                Error,
                FindingCode::AuthorizerBlocksStartup,
                location,
                controller.name(),
                message,
                help,
            );
            locked_out.push(controller.name().to_owned());
        }
    }
    locked_out
}
