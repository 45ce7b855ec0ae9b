//! Detects KRaft nodes that fail to start even though the simulated version accepts their settings:
//! either `kafka-storage format` fails, or the Kafka release in the image has stricter rules.

use broker::config::KafkaConfig;
use kraft::raft::InitialControllers;
use report::finding_code::FindingCode;
use report::inspect::Severity::Error;
use report::origin::Location;

use crate::imported::{ImportedBroker, QUORUM_KEYS};
use crate::importer::Importer;
use crate::storage_tool::{ClusterIdArgument, VotersArgument, parse_uuid};

const STATIC_VOTERS_HELP: &str =
    "list the controllers in `controller.quorum.voters`: `1@kafka-1:9093,2@kafka-2:9093,…`";

fn is_advertised(node: &ImportedBroker, name: &str) -> bool {
    node.broker
        .list("advertised.listeners")
        .filter_map(|listener| listener.split_once(':'))
        .any(|(advertised, _)| advertised.eq_ignore_ascii_case(name))
}

/// Checks K09, K25, K27 and K30. Returns the reason if the node exits on startup.
pub(super) fn check_formatting(
    importer: &mut Importer<'_>,
    node: &ImportedBroker,
    config: &KafkaConfig,
) -> Option<String> {
    let mut fail = |rule, location: &Location, reason: String, help: &str| {
        let message = format!("startup fails: {reason}");
        importer.report(Error, rule, location, node.name(), message, help);
        Some(reason)
    };
    let version = node.version;
    let broker = &node.broker;
    let is_static = !config.quorum.voters.is_empty();

    // KIP-853 (Kafka 3.9) added both dynamic quorums and advertised controller listeners.
    if !version.is_at_least(3, 9) {
        if !is_static {
            let reason = format!("Kafka {version} requires controller.quorum.voters");
            return fail(
                FindingCode::WrongVoterList,
                node.location_of(&QUORUM_KEYS),
                reason,
                STATIC_VOTERS_HELP,
            );
        }
        let name = config.controller_listener_names.iter().find(|name| is_advertised(node, name));
        if let Some(name) = name
            && version.is_at_least(3, 1)
        {
            let reason = format!("Kafka {version} rejects {name} in advertised.listeners");
            let help = "remove it from advertised.listeners: advertising a controller listener \
                 requires 3.9 or later";
            return fail(
                FindingCode::InvalidListeners,
                node.location_of(&["advertised.listeners"]),
                reason,
                help,
            );
        }
    }

    let mut bound =
        config.controller_listeners.iter().filter(|listener| listener.host == "0.0.0.0");
    if version.is_release([3, 9, 0])
        && let Some(bound) = bound.find(|listener| !is_advertised(node, &listener.name))
    {
        let reason = format!(
            "Kafka 3.9.0 treats {bound} as an advertised listener and rejects its address \
             (KAFKA-18281)"
        );
        let help = format!("use {}://:{}, or upgrade to a later release", bound.name, bound.port);
        return fail(
            FindingCode::InvalidListeners,
            node.location_of(&["listeners"]),
            reason,
            &help,
        );
    }

    let location = node.format_location();
    // Since 3.7, any string is a valid cluster id (KAFKA-17122).
    if let ClusterIdArgument::Given(id) = &node.format.cluster_id
        && version.is_at_least(3, 3)
        && !version.is_at_least(3, 7)
        && parse_uuid(id).is_none()
    {
        let reason = format!("Kafka {version} rejects cluster id `{id}`, which is not a UUID");
        let help = "generate a 22-character id with `kafka-storage random-uuid`";
        return fail(FindingCode::WrongClusterId, location, reason, help);
    }

    let (reason, help) = match &node.format.voters {
        VotersArgument::Given(_) if !version.is_at_least(3, 9) => (
            format!("has no options for initial voters in Kafka {version}"),
            "remove these options, which were added in 3.9",
        ),
        VotersArgument::Invalid(entry) => (
            format!("cannot parse the initial controller `{entry}`"),
            "use ID@HOST:PORT:DIRECTORY-ID, with a directory id from `kafka-storage random-uuid`",
        ),
        VotersArgument::Missing if broker.is_controller() && !is_static => (
            "requires one of controller.quorum.voters, --standalone, --initial-controllers or \
             --no-initial-controllers"
                .to_owned(),
            STATIC_VOTERS_HELP,
        ),
        // KAFKA-19489
        VotersArgument::Given(voters)
            if is_static && *voters != InitialControllers::None && version.is_at_least(4, 2) =>
        {
            let help = "use `controller.quorum.bootstrap.servers` with a dynamic quorum";
            ("does not accept initial voters when controller.quorum.voters is set".to_owned(), help)
        }
        _ => return None,
    };
    fail(FindingCode::UnformattedStorage, location, format!("kafka-storage format {reason}"), help)
}
