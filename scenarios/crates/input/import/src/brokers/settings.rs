//! Checks for unknown settings, settings that must be unique per broker, and settings that require
//! more brokers than the cluster has. Also collects the topics that start scripts create.

use broker::config::{KafkaConfig, is_broker_key, listed_keys};
use cluster::{Topic, misspelt_key};
use machine::SortedSet;
use report::finding_code::FindingCode;
use report::inspect::Severity::{Error, Information, Warning};
use report::origin::Location;

use super::addresses::ADVERTISED_KEYS;
use super::{BrokerSet, StartingBroker};
use crate::imported::{AutoCreateTopic, ImportedBroker};
use crate::importer::Importer;

/// Kafka's default replication factor for both internal topics.
const INTERNAL_TOPIC_REPLICAS: usize = 3;
const RECOMMENDED_REPLICAS: usize = 3;

/// Checks the settings of all nodes (K05, K10, K14, K15, K18, K23, K24, Y04).
pub(super) fn check_settings(
    importer: &mut Importer<'_>,
    brokers: &[ImportedBroker],
    all: &BrokerSet<'_>,
) {
    for broker in brokers {
        check_keys(importer, broker);
        check_release_has_keys(importer, broker);
    }
    let all_start = all.nodes().count() == brokers.len();
    for node in all.nodes() {
        check_unique_id(importer, all, node);
        if !node.broker.broker.is_broker() {
            continue;
        }
        check_advertised_addresses(importer, all, node);
        let brokers = all.cluster_of(node).count();
        check_replication_factors(importer, node, brokers, brokers < all.brokers.len(), all_start);
    }
}

/// K10: reports duplicate node ids.
fn check_unique_id(importer: &mut Importer<'_>, all: &BrokerSet<'_>, node: &StartingBroker<'_>) {
    let earlier = all.nodes().take_while(|other| other.name() != node.name());
    let mut peers = earlier.filter(|other| other.namespace.may_share_cluster(node.namespace));
    let Some(other) = peers.find(|other| other.config.id == node.config.id) else { return };
    let effect = if other.broker.broker.is_broker() {
        "the broker that registers second exits"
    } else {
        "ids must be unique across controllers and brokers"
    };
    let (noun, key) = if node.is_kraft() { ("node", "node.id") } else { ("broker", "broker.id") };
    let message = format!("{} also has id {}; {effect}", other.name(), node.config.id);
    let help = format!("give each {noun} a unique `{key}`");
    importer.report(
        Error,
        FindingCode::DuplicateBrokerId,
        node.broker.location_of(&[key]),
        node.name(),
        message,
        help,
    );
}

/// K18, Y04: reports misspelt and duplicate keys.
fn check_keys(importer: &mut Importer<'_>, node: &ImportedBroker) {
    let mut seen = SortedSet::new();
    for property in &node.broker.properties {
        let Some(location) = property.origin.location() else { continue };
        let key = property.key.trim();
        if !seen.insert(key) {
            let message = format!("duplicate key `{key}`: the last value is used");
            importer.report(
                Warning,
                FindingCode::DuplicateKey,
                location,
                node.name(),
                message,
                "remove the duplicate",
            );
        }
        if key == "zookeeper.connect"
            && node.broker.is_kraft()
            && !node.broker.has_migration_flag()
            && !property.value.is_empty()
        {
            let message = "`process.roles` is set, so metadata is not stored in ZooKeeper";
            importer.remark(Information, FindingCode::MixedModes, location, node.name(), message);
        }
        // An unknown key is not an error: authorizers and other plug-ins read their own settings
        // from the same file.
        if is_broker_key(key) {
            continue;
        }
        let is_cluster_id = key.ends_with("cluster.id")
            && node.format.location.is_none()
            && node.is_container
            && node.broker.is_kraft();
        if is_cluster_id {
            let message = format!("unknown Kafka setting `{key}` does not set the cluster id");
            let help = "set CLUSTER_ID instead, or KAFKA_KRAFT_CLUSTER_ID for Bitnami images";
            importer.report(
                Warning,
                FindingCode::MisspeltSetting,
                location,
                node.name(),
                message,
                help,
            );
        } else if let Some(meant) = meant_key(key) {
            let message = format!("unknown Kafka setting `{key}` is ignored");
            let help = match node.broker.property(meant) {
                Some(_) => format!("remove it; `{meant}` is already set"),
                None if meant.starts_with("log.dir") => {
                    "remove it; the data is in `log.dirs`".to_owned()
                }
                None => format!("did you mean `{meant}`?"),
            };
            importer.report(
                Warning,
                FindingCode::MisspeltSetting,
                location,
                node.name(),
                message,
                help,
            );
        }
    }
}

/// K18: reports the settings that only other releases have.
fn check_release_has_keys(importer: &mut Importer<'_>, node: &ImportedBroker) {
    let Some(version) = node.version.stated() else { return };
    for line in node.broker.settings_missing_in(version) {
        // A leftover connect string has its own finding.
        if let Some(location) = line.origin.location().filter(|_| line.key != "zookeeper.connect") {
            let release = version.without_patch();
            let message = format!("Kafka {release} has no setting `{}`, and ignores it", line.key);
            let code = FindingCode::MisspeltSetting;
            importer.report(Warning, code, location, node.name(), message, "remove it");
        }
    }
}

/// The setting that an unknown key was probably meant to be. Returns `None` if the key may be
/// intentional, because brokers silently accept unknown keys.
fn meant_key(key: &str) -> Option<&'static str> {
    Some(match key {
        "in.sync.replicas" | "min.in.sync.replicas" => "min.insync.replicas",
        "retention.ms" => "log.retention.ms",
        "retention.bytes" => "log.retention.bytes",
        "segment.bytes" => "log.segment.bytes",
        "replication.factor" => "default.replication.factor",
        "partitions" => "num.partitions",
        "max.message.bytes" => "message.max.bytes",
        _ => return misspelt_key(key, listed_keys()),
    })
}

/// K05: reports two brokers in one cluster that advertise the same address.
fn check_advertised_addresses(
    importer: &mut Importer<'_>,
    all: &BrokerSet<'_>,
    node: &StartingBroker<'_>,
) {
    for endpoint in &node.config.advertised_listeners {
        let Some(other) = all.earlier_peers(node).find(|other| other.advertises(endpoint)) else {
            continue;
        };
        let host = &endpoint.host;
        let port = endpoint.port;
        let version = node.broker.version;
        let effect = if !version.is_at_least(2, 0) {
            format!(
                "in Kafka {version} both register, and clients may reach the wrong broker; the \
                 simulated version is newer and rejects the second"
            )
        } else if node.is_kraft() {
            "both register, and clients may reach the wrong broker".to_owned()
        } else {
            "the broker that registers second exits".to_owned()
        };
        let message = format!("{} also advertises {host}:{port}; {effect}", other.name());
        let location = node.broker.location_of(&ADVERTISED_KEYS);
        let help = "give each broker a unique address";
        importer.report(
            Error,
            FindingCode::SharedAdvertisedAddress,
            location,
            node.name(),
            message,
            help,
        );
    }
}

fn internal_replication_factor(node: &StartingBroker<'_>, key: &str) -> usize {
    let factor = node.broker.setting(key).and_then(|factor| factor.parse().ok());
    factor.unwrap_or(INTERNAL_TOPIC_REPLICAS)
}

/// K14, K15, K23, K24: reports topics that need more brokers than the cluster has or that depend on
/// a single broker. `is_split` is set if the files have more brokers than this cluster.
fn check_replication_factors(
    importer: &mut Importer<'_>,
    node: &StartingBroker<'_>,
    brokers: usize,
    is_split: bool,
    all_start: bool,
) {
    let offsets = "offsets.topic.replication.factor";
    let transactions = "transaction.state.log.replication.factor";
    let offsets_factor = internal_replication_factor(node, offsets);
    let groups_fail = offsets_factor > brokers;
    let transactions_fail = internal_replication_factor(node, transactions) > brokers;

    // If a node fails to start, the fix is to start it, not to lower the replication factor.
    if all_start && !importer.is_incomplete && (groups_fail || transactions_fail) {
        let (key, effect) = match (groups_fail, transactions_fail) {
            (true, true) => (offsets, "consumer groups and transactions cannot work"),
            (true, false) => (offsets, "consumer groups cannot work"),
            (false, _) => (transactions, "transactions cannot work"),
        };
        let default = if node.broker.setting(key).is_some() { "" } else { " by default" };
        let there =
            if brokers == 1 { "is only 1 broker" } else { &format!("are only {brokers} brokers") };
        let factor = internal_replication_factor(node, key);
        let place = if is_split { " in this cluster" } else { "" };
        let message =
            format!("`{key}` is {factor}{default}, but there {there}{place}, so {effect}");
        let both = if groups_fail && transactions_fail {
            format!(" and `{transactions}`")
        } else {
            String::new()
        };
        let help = if is_split {
            format!(
                "if all brokers should form one cluster, fix that first; otherwise set \
                 `{key}`{both} to {brokers}"
            )
        } else {
            format!("set `{key}`{both} to {brokers}, or add brokers")
        };
        importer.report(
            Warning,
            FindingCode::InternalTopicsImpossible,
            node.broker.location_of(&[key]),
            node.name(),
            message,
            help,
        );
    }

    let recommended = brokers.min(RECOMMENDED_REPLICAS);
    if brokers > 1 && offsets_factor == 1 {
        let message =
            format!("`{offsets}` is 1, so consumer groups stall while their coordinator is down");
        let help = format!("set it to {recommended} before the cluster first starts");
        let location = node.broker.location_of(&[offsets]);
        importer.report(
            Warning,
            FindingCode::UnreplicatedOffsets,
            location,
            node.name(),
            message,
            help,
        );
    }

    if brokers > 1 && node.config.replication_factor == 1 {
        let key = "default.replication.factor";
        let message = "new topics have replication factor 1, so a partition is offline while its \
             broker is down";
        let help = format!("set `{key}` to {recommended}, or create topics with more replicas");
        importer.report(
            Warning,
            FindingCode::UnreplicatedTopics,
            node.broker.location_of(&[key]),
            node.name(),
            message,
            help,
        );
    }

    if node.broker.setting("min.insync.replicas").is_some() {
        let location = node.broker.location_of(&["min.insync.replicas"]);
        let factor = u32::try_from(node.config.replication_factor).unwrap_or_default();
        let min_isr = node.config.topic_defaults.min_insync_replicas;
        let topics = "topics with default settings";
        let is_capped = node.broker.broker.caps_min_isr();
        let name = node.name();
        check_min_insync_replicas(importer, location, name, topics, min_isr, factor, is_capped);
        // The setting also applies to `__consumer_offsets`, where offset commits are written with
        // acks=all (`GroupCoordinator.offsetsTopicConfigs` does not override it).
        if !groups_fail {
            let factor = u32::try_from(offsets_factor).unwrap_or(u32::MAX);
            let topics = "topic __consumer_offsets";
            check_min_insync_replicas(importer, location, name, topics, min_isr, factor, is_capped);
        }
    }
}

/// K15: reports a `min.insync.replicas` that is too high for the replication factor. For
/// `is_capped`, see [`cluster::Broker::caps_min_isr`].
pub(crate) fn check_min_insync_replicas(
    importer: &mut Importer<'_>,
    location: &Location,
    node: &str,
    topics: &str,
    min_isr: u32,
    factor: u32,
    is_capped: bool,
) {
    let (effect, help) = if min_isr > factor && is_capped {
        (
            if factor == 1 {
                "since Kafka 3.7, writes with acks=all are acknowledged by a single replica"
            } else {
                "since Kafka 3.7, writes with acks=all are acknowledged by fewer replicas than \
                 min.insync.replicas, and are rejected while one broker is down"
            },
            "use a replication factor higher than min.insync.replicas",
        )
    } else if min_isr > factor {
        (
            "every write with acks=all is rejected (NotEnoughReplicas)",
            "use a replication factor higher than min.insync.replicas",
        )
    } else if min_isr == factor && factor > 1 {
        (
            "writes with acks=all are rejected while one broker is down",
            "add a replica, or lower min.insync.replicas",
        )
    } else {
        return;
    };

    let replicas = if factor == 1 { "replica" } else { "replicas" };
    let message = format!(
        "min.insync.replicas is {min_isr} with {factor} {replicas} per partition for {topics}; \
         {effect}"
    );
    importer.report(Warning, FindingCode::MinIsrTooHigh, location, node, message, help);
}

/// K20: returns the topics that container start scripts create, and reports those that fail.
pub(super) fn created_topics(
    importer: &mut Importer<'_>,
    brokers: &[ImportedBroker],
    all: &BrokerSet<'_>,
) -> Vec<Topic> {
    let mut topics: Vec<Topic> = Vec::new();
    for broker in brokers {
        let starting = all.brokers.iter().find(|node| node.name() == broker.name());
        let count = starting.map_or(0, |node| all.cluster_of(node).count());
        for wanted in &broker.auto_create_topics {
            let name = &wanted.topic.name;
            let config = starting.map(|node| &node.config);
            if let Some((reason, help)) = creation_failure(broker, config, wanted, count) {
                let message = format!("topic `{name}` is not created: {reason}");
                importer.report(
                    Warning,
                    FindingCode::TopicCreationFails,
                    &wanted.span,
                    "",
                    message,
                    help,
                );
            } else if topics.iter().all(|topic| topic.name != *name) {
                topics.push(wanted.topic.clone());
            }
        }
    }
    topics
}

/// The reason why the start script fails to create the topic, with a hint. The script tries only
/// once.
fn creation_failure(
    broker: &ImportedBroker,
    config: Option<&KafkaConfig>,
    wanted: &AutoCreateTopic,
    brokers: usize,
) -> Option<(String, &'static str)> {
    let name = broker.name();
    let port = &wanted.required_port;
    let replicas = usize::try_from(wanted.topic.replication_factor).unwrap_or_default();
    let Some(config) = config else {
        return Some((format!("{name} never starts"), "fix the broker's startup error"));
    };

    if config.listeners.iter().all(|listener| listener.port.to_string() != *port) {
        let reason = format!(
            "the start script of {name} waits for port {port}, but no listener uses that port"
        );
        Some((reason, "add a listener on that port, or set KAFKA_PORT to a listener's port"))
    } else if wanted.needs_zookeeper && broker.version.is_at_least(3, 0) {
        let reason =
            format!("kafka-topics.sh in Kafka {} does not support --zookeeper", broker.version);
        Some((reason, "create it with kafka-topics.sh --bootstrap-server"))
    } else if replicas > brokers {
        let (verb, noun) = if brokers == 1 { ("is", "broker") } else { ("are", "brokers") };
        let reason =
            format!("the replication factor is {replicas}, but there {verb} only {brokers} {noun}");
        Some((reason, "lower the replication factor, or add brokers"))
    } else {
        None
    }
}
