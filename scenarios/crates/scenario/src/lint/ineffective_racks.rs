//! Finds consumers whose `client.rack` has no effect.

use broker::config::has_broker_key;

use super::LintContext;
use crate::client::ClientWorkload;

pub(super) fn check(lint: &LintContext<'_>) {
    let brokers = &lint.cluster.brokers;
    let selector = brokers.iter().find_map(|it| it.property("replica.selector.class"));
    for client in &lint.script.clients {
        let ClientWorkload::Consume(consume) = &client.work else { continue };
        let Some(rack) = &consume.rack else { continue };
        let why = if !brokers.iter().any(|broker| broker.rack() == Some(rack)) {
            format!("no broker is in the rack `{rack}`")
        } else if !brokers.iter().any(|it| has_broker_key("replica.selector.class", it.release)) {
            "reading from followers (KIP-392) is simulated since Kafka 2.5".to_owned()
        } else if selector.is_none() {
            "the brokers have no `replica.selector.class`".to_owned()
        } else if selector.is_some_and(|it| !it.value.ends_with(".RackAwareReplicaSelector")) {
            "only the RackAwareReplicaSelector is simulated".to_owned()
        } else {
            continue;
        };
        lint.cx.warn("W0612", &client.id.span, format!("this consumer reads from leaders: {why}"));
        return;
    }
}
