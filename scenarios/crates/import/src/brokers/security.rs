//! Security is not simulated, but some of its settings keep a cluster from starting.

use broker::config::{ConfigError, KafkaConfig};
use report::inspect::Severity::Error;

use super::BrokerSet;
use crate::imported::ImportedBroker;
use crate::importer::Importer;

pub(super) const MECHANISM_KEY: &str = "sasl.mechanism.inter.broker.protocol";
pub(super) const LOCKED_OUT: &str =
    "never gets a vote: the authorizers refuse User:ANONYMOUS (AuthorizerNotReadyException)";

/// The security protocol of a listener, in capitals.
fn protocol_of(node: &ImportedBroker, listener: &str) -> String {
    let mut map =
        node.broker.list("listener.security.protocol.map").filter_map(|one| one.split_once(':'));
    let mapped = map.find(|(name, _)| name.eq_ignore_ascii_case(listener));
    mapped.map_or(listener, |(_, protocol)| protocol).to_uppercase()
}

/// K09 (`KafkaConfig.validateValues`)
pub(super) fn check_sasl_mechanism(
    node: &ImportedBroker,
    config: &KafkaConfig,
) -> Result<(), ConfigError> {
    let listener = &config.inter_broker_listener;
    let own_key = format!("listener.name.{}.sasl.enabled.mechanisms", listener.to_lowercase());
    let enabled =
        node.setting(&own_key).or(node.setting("sasl.enabled.mechanisms")).unwrap_or("GSSAPI");
    let mechanism = node.setting(MECHANISM_KEY).unwrap_or("GSSAPI");
    // The scripts of some images fill in these settings.
    let is_written =
        node.broker.properties.iter().any(|line| line.key.ends_with("sasl.enabled.mechanisms"));
    if node.broker.is_broker()
        && is_written
        && protocol_of(node, listener).starts_with("SASL")
        && enabled.split(',').all(|one| one.trim() != mechanism)
    {
        let message = format!("brokers use SASL with {mechanism}, and only {enabled} is enabled");
        return Err(ConfigError { key: MECHANISM_KEY.to_owned(), message });
    }
    Ok(())
}

/// K38. Until an authorizer has read its ACLs from the metadata log, it only lets super users in
/// (`StandardAuthorizerData.authorize`). Returns the voters that never hear each other.
pub(super) fn check_authorizers(importer: &mut Importer<'_>, all: &BrokerSet<'_>) -> Vec<String> {
    let mut locked_out = Vec::new();
    for one in all.nodes().filter(|one| one.broker.broker.is_controller()) {
        let node = one.broker;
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
                "on the listener {listener} the other voters are User:ANONYMOUS, who is no super \
                 user: it refuses their votes, and no controller is ever elected"
            );
            let help = "add the principal of the controller listener to `super.users`";
            let location = node.location_of(&["super.users", "authorizer.class.name"]);
            importer.report(Error, "K38", location, one.name(), message, help);
            locked_out.push(one.name().to_owned());
        }
    }
    locked_out
}
