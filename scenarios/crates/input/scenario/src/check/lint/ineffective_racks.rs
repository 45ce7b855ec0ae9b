//! Finds consumers whose `client.rack` has no effect.

use broker::config::has_broker_key;
use report::diagnostic_code::ScenarioCode::IneffectiveRack;

use super::LintContext;
use crate::clients::client::ClientWorkload;

pub(super) fn check(lint: &LintContext<'_>) {
    let brokers = &lint.cluster.brokers;
    let selector = brokers.iter().find_map(|broker| broker.property("replica.selector.class"));
    for client in &lint.scenario.clients {
        let ClientWorkload::Consume(consume) = &client.work else { continue };
        let Some(rack) = &consume.rack else { continue };
        let why = if !brokers.iter().any(|broker| broker.rack() == Some(rack)) {
            format!("no broker is in rack `{rack}`")
        } else if !brokers
            .iter()
            .any(|broker| has_broker_key("replica.selector.class", broker.release))
        {
            "follower fetching (KIP-392) is only simulated for Kafka 2.5 and later".to_owned()
        } else if selector.is_none() {
            "the brokers do not set `replica.selector.class`".to_owned()
        } else if selector.is_some_and(|class| !class.value.ends_with(".RackAwareReplicaSelector"))
        {
            "only the RackAwareReplicaSelector is simulated".to_owned()
        } else {
            continue;
        };
        lint.cx.warn(
            IneffectiveRack,
            &client.id.span,
            format!("`rack` has no effect, and this consumer fetches from leaders: {why}"),
        );
        return;
    }
}
