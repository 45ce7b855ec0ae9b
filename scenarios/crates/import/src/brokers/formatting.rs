//! What keeps a KRaft node from starting although the simulated version accepts its settings:
//! `kafka-storage format` fails, or the release in its image has stricter rules.

use broker::config::KafkaConfig;
use kraft::raft::InitialControllers;
use report::inspect::Severity::Error;
use report::origin::Location;

use crate::imported::{ImportedBroker, QUORUM_KEYS};
use crate::importer::Importer;
use crate::storage_tool::{ClusterIdArgument, VotersArgument, parse_uuid};

const STATIC_VOTERS_HELP: &str =
    "list the controllers in `controller.quorum.voters`: `1@kafka-1:9093,2@kafka-2:9093,…`";

/// K09, K25, K27, K30. Returns the reason why the node exits.
pub(super) fn check_formatting(
    importer: &mut Importer<'_>,
    node: &ImportedBroker,
    config: &KafkaConfig,
) -> Option<String> {
    let mut fail = |rule, location: &Location, reason: String, help: &str| {
        let message = format!("it exits at start: {reason}");
        importer.report(Error, rule, location, node.name(), message, help);
        Some(reason.to_string())
    };
    let version = node.version;
    let broker = &node.broker;
    let is_static = !config.quorum.voters.is_empty();
    let is_advertised = |name: &str| {
        let mut all = broker.list("advertised.listeners").filter_map(|one| one.split_once(':'));
        all.any(|(known, _)| known.eq_ignore_ascii_case(name))
    };
    // Both came with KIP-853.
    if !version.is_at_least(3, 9) {
        if !is_static {
            let reason = format!("Kafka {version} needs controller.quorum.voters");
            return fail("K25", node.location_of(&QUORUM_KEYS), reason, STATIC_VOTERS_HELP);
        }
        let name = config.controller_listener_names.iter().find(|name| is_advertised(name));
        if let Some(name) = name
            && version.is_at_least(3, 1)
        {
            let reason = format!("Kafka {version} refuses {name} in advertised.listeners");
            let help = "remove it there: controller listeners are only advertised since 3.9";
            return fail("K09", node.location_of(&["advertised.listeners"]), reason, help);
        }
    }
    let mut bound = config.controller_listeners.iter().filter(|one| one.host == "0.0.0.0");
    if version.is_release([3, 9, 0])
        && let Some(bound) = bound.find(|one| !is_advertised(&one.name))
    {
        let reason = format!(
            "Kafka 3.9.0 takes {bound} for an advertised listener, and refuses its address \
             (KAFKA-18281)"
        );
        let help = format!("write {}://:{}, or use a later release", bound.name, bound.port);
        return fail("K09", node.location_of(&["listeners"]), reason, &help);
    }
    let location = node.format_location();
    // Since 3.7 any text is a cluster id (KAFKA-17122).
    if let ClusterIdArgument::Given(id) = &node.format.cluster_id
        && version.is_at_least(3, 3)
        && !version.is_at_least(3, 7)
        && parse_uuid(id).is_none()
    {
        let reason = format!("Kafka {version} refuses the cluster id `{id}`, which is not a UUID");
        let help = "use the 22 characters that `kafka-storage random-uuid` prints";
        return fail("K27", location, reason, help);
    }
    let (reason, help) = match &node.format.voters {
        VotersArgument::Given(_) if !version.is_at_least(3, 9) => (
            format!("of Kafka {version} has no options for the first voters"),
            "they came with 3.9: leave them out",
        ),
        VotersArgument::Invalid(entry) => (
            format!("cannot read the initial controller `{entry}`"),
            "write ID@HOST:PORT:DIRECTORY-ID, with an id from `kafka-storage random-uuid`",
        ),
        VotersArgument::Missing if broker.is_controller() && !is_static => (
            "gets no voters: neither controller.quorum.voters, nor --standalone, \
             --initial-controllers or --no-initial-controllers"
                .to_owned(),
            STATIC_VOTERS_HELP,
        ),
        // KAFKA-19489
        VotersArgument::Given(voters)
            if is_static && *voters != InitialControllers::None && version.is_at_least(4, 2) =>
        {
            let help = "use `controller.quorum.bootstrap.servers` with a dynamic quorum";
            ("refuses first voters together with controller.quorum.voters".to_owned(), help)
        }
        _ => return None,
    };
    fail("K30", location, format!("kafka-storage format {reason}"), help)
}
