//! Checks settings that Kafka does not know, that must differ between brokers, or that require more
//! brokers than there are. Also reads the topics that start scripts create.

use broker::config::{KafkaConfig, is_broker_key};
use cluster::keys::KAFKA_KEYS;
use cluster::{Topic, misspelt_key};
use machine::SortedMap;
use report::inspect::Severity::{Error, Information, Warning};
use report::origin::Location;

use super::addresses::ADVERTISED_KEYS;
use super::{BrokerSet, StartingBroker};
use crate::imported::{AutoCreateTopic, ImportedBroker};
use crate::importer::Importer;

/// K05, K10, K14, K15, K18, K23, K24, Y04
pub(super) fn check_settings(
    importer: &mut Importer<'_>,
    brokers: &[ImportedBroker],
    all: &BrokerSet<'_>,
) {
    brokers.iter().for_each(|broker| check_keys(importer, broker));
    for one in all.nodes() {
        check_unique_id(importer, all, one);
        if !one.broker.broker.is_broker() {
            continue;
        }
        check_advertised_addresses(importer, all, one);
        check_replication_factors(importer, one, all.cluster_of(one).count());
    }
}

/// K10
fn check_unique_id(importer: &mut Importer<'_>, all: &BrokerSet<'_>, one: &StartingBroker<'_>) {
    let earlier = all.nodes().take_while(|other| other.name() != one.name());
    let mut peers = earlier.filter(|other| other.namespace.may_share_cluster(one.namespace));
    let Some(other) = peers.find(|other| other.config.id == one.config.id) else { return };
    let effect = if other.broker.broker.is_broker() {
        "The second to register exits"
    } else {
        "Controllers and brokers all need different ids"
    };
    let (noun, key) = if one.is_kraft() { ("node", "node.id") } else { ("broker", "broker.id") };
    let message = format!("it has the same id as {}: {}. {effect}", other.name(), one.config.id);
    let help = format!("give each {noun} its own `{key}`");
    importer.report(Error, "K10", one.broker.location_of(&[key]), one.name(), message, help);
}

/// K18, Y04
fn check_keys(importer: &mut Importer<'_>, one: &ImportedBroker) {
    let mut seen: SortedMap<&str, ()> = SortedMap::new();
    for property in &one.broker.properties {
        let Some(location) = property.origin.location() else { continue };
        let key = property.key.trim();
        if seen.insert(key, ()).is_some() {
            let message = format!("duplicate key `{key}`: the last one counts");
            importer.report(Warning, "Y04", location, one.name(), message, "keep one of them");
        }
        if key == "zookeeper.connect"
            && one.broker.is_kraft()
            && !one.broker.has_migration_flag()
            && !property.value.is_empty()
        {
            let message = "with `process.roles`, its metadata is not in ZooKeeper";
            importer.remark(Information, "F04", location, one.name(), message);
        }
        // Authorizers and other plug-ins have settings of their own in the same file.
        if is_broker_key(key) {
            continue;
        }
        let is_cluster_id = key.ends_with("cluster.id")
            && one.format.location.is_none()
            && one.is_container
            && one.broker.is_kraft();
        if is_cluster_id {
            let message = format!("Kafka does not know `{key}`: it does not set the cluster id");
            let help = "images take it from CLUSTER_ID, and Bitnami's from KAFKA_KRAFT_CLUSTER_ID";
            importer.report(Warning, "K18", location, one.name(), message, help);
        } else if let Some(meant) = meant_key(key) {
            let message = format!("Kafka does not know `{key}`: it has no effect");
            let help = format!("did you mean `{meant}`?");
            importer.report(Warning, "K18", location, one.name(), message, help);
        }
    }
}

/// The setting that was meant by an unknown one. `None` if it may be right: a broker says nothing
/// about keys that it does not know.
fn meant_key(key: &str) -> Option<&'static str> {
    Some(match key {
        "in.sync.replicas" | "min.in.sync.replicas" => "min.insync.replicas",
        "retention.ms" => "log.retention.ms",
        "retention.bytes" => "log.retention.bytes",
        "segment.bytes" => "log.segment.bytes",
        "replication.factor" => "default.replication.factor",
        "partitions" => "num.partitions",
        "max.message.bytes" => "message.max.bytes",
        _ => return misspelt_key(key, KAFKA_KEYS.iter().map(|key| key.name)),
    })
}

/// K05: two brokers of one cluster with the same address.
fn check_advertised_addresses(
    importer: &mut Importer<'_>,
    all: &BrokerSet<'_>,
    one: &StartingBroker<'_>,
) {
    for endpoint in &one.config.advertised_listeners {
        let Some(other) = all.earlier_peers(one).find(|other| other.advertises(endpoint)) else {
            continue;
        };
        let host = &endpoint.host;
        let port = endpoint.port;
        let version = one.broker.version;
        let effect = if !version.is_at_least(2, 0) {
            format!(
                "Kafka {version} registers both, and clients of one reach the other; the simulated \
                 version is later and refuses the second"
            )
        } else if one.is_kraft() {
            "both register, and clients of one reach the other".to_owned()
        } else {
            "the second to register exits".to_owned()
        };
        let message = format!("it advertises {host}:{port}, as {} does: {effect}", other.name());
        let location = one.broker.location_of(&ADVERTISED_KEYS);
        let help = "give each broker an address of its own";
        importer.report(Error, "K05", location, one.name(), message, help);
    }
}

/// K14, K15, K23, K24: topics that need more brokers than exist, or that depend on a single one.
fn check_replication_factors(
    importer: &mut Importer<'_>,
    one: &StartingBroker<'_>,
    brokers: usize,
) {
    let factor_of = |key: &str| {
        let setting = one.broker.setting(key);
        setting.and_then(|factor| factor.parse().ok()).unwrap_or(3_usize)
    };
    let [offsets, transactions] =
        ["offsets.topic.replication.factor", "transaction.state.log.replication.factor"];
    let users = match (factor_of(offsets) > brokers, factor_of(transactions) > brokers) {
        (true, true) => Some((offsets, "consumer groups and transactions never work")),
        (true, false) => Some((offsets, "consumer groups never work")),
        (false, true) => Some((transactions, "transactions never work")),
        (false, false) => None,
    };
    if !importer.is_incomplete
        && let Some((key, effect)) = users
    {
        let default = if one.broker.setting(key).is_some() { "" } else { " by default" };
        let there = if brokers == 1 { "is 1 broker" } else { &format!("are {brokers} brokers") };
        let factor = factor_of(key);
        let message = format!("`{key}` is {factor}{default}, but there {there}: {effect}");
        let both =
            if effect.contains(" and ") { format!(" and `{transactions}`") } else { String::new() };
        let help = format!("set `{key}`{both} to {brokers}, or add brokers");
        importer.report(Warning, "K14", one.broker.location_of(&[key]), one.name(), message, help);
    }
    if brokers > 1 && factor_of(offsets) == 1 {
        let message = format!(
            "`{offsets}` is 1: when one broker is down, all consumer groups whose offsets it keeps \
             stop"
        );
        let help = format!("set it to {} before the first start", brokers.min(3));
        let location = one.broker.location_of(&[offsets]);
        importer.report(Warning, "K24", location, one.name(), message, help);
    }
    if brokers > 1 && one.config.replication_factor == 1 {
        let key = "default.replication.factor";
        let message = "new topics have one replica: when its broker is down, a partition has no \
                       leader";
        let help =
            format!("set `{key}` to {}, or create topics with more replicas", brokers.min(3));
        importer.report(Warning, "K23", one.broker.location_of(&[key]), one.name(), message, help);
    }
    if one.broker.setting("min.insync.replicas").is_some() {
        let location = one.broker.location_of(&["min.insync.replicas"]);
        let factor = u32::try_from(one.config.replication_factor).unwrap_or_default();
        let least = one.config.topic_defaults.min_insync_replicas;
        let topics = "topics without settings of their own";
        let is_capped = one.broker.broker.caps_min_isr();
        let node = one.name();
        check_min_insync_replicas(importer, location, node, topics, least, factor, is_capped);
        // The setting also holds for `__consumer_offsets`, to which commits are written with
        // acks=all (`GroupCoordinator.offsetsTopicConfigs` does not override it).
        if factor_of(offsets) <= brokers {
            let factor = u32::try_from(factor_of(offsets)).unwrap_or(u32::MAX);
            let topics = "the offsets of consumer groups";
            check_min_insync_replicas(importer, location, node, topics, least, factor, is_capped);
        }
    }
}

/// K15. `is_capped`: see [`cluster::Broker::caps_min_isr`].
pub(crate) fn check_min_insync_replicas(
    importer: &mut Importer<'_>,
    location: &Location,
    node: &str,
    topics: &str,
    least: u32,
    factor: u32,
    is_capped: bool,
) {
    let (effect, help) = if least > factor && is_capped {
        (
            if factor == 1 {
                "since Kafka 3.7, writes with acks=all are acknowledged with a single copy"
            } else {
                "since Kafka 3.7, writes with acks=all are acknowledged with fewer copies than \
                 that, and refused with one broker down"
            },
            "have at least one replica more than min.insync.replicas",
        )
    } else if least > factor {
        (
            "every write with acks=all is refused (NotEnoughReplicas)",
            "have at least one replica more than min.insync.replicas",
        )
    } else if least == factor && factor > 1 {
        (
            "with one broker down, writes with acks=all are refused",
            "add a replica, or lower min.insync.replicas",
        )
    } else {
        return;
    };
    let replicas = if factor == 1 { "replica" } else { "replicas" };
    let message =
        format!("{topics}: {factor} {replicas}, and min.insync.replicas is {least}: {effect}");
    importer.report(Warning, "K15", location, node, message, help);
}

/// K20: the topics that the start scripts of containers create.
pub(super) fn created_topics(
    importer: &mut Importer<'_>,
    brokers: &[ImportedBroker],
    all: &BrokerSet<'_>,
) -> Vec<Topic> {
    let mut topics: Vec<Topic> = Vec::new();
    for broker in brokers {
        let starting = all.brokers.iter().find(|one| one.name() == broker.name());
        let count = starting.map_or(0, |one| all.cluster_of(one).count());
        for wanted in &broker.auto_create_topics {
            let name = &wanted.topic.name;
            let config = starting.map(|one| &one.config);
            if let Some((reason, help)) = creation_failure(broker, config, wanted, count) {
                let message = format!("topic `{name}` is not created: {reason}");
                importer.report(Warning, "K20", &wanted.span, "", message, help);
            } else if topics.iter().all(|topic| topic.name != *name) {
                topics.push(wanted.topic.clone());
            }
        }
    }
    topics
}

/// The reason why the start script fails to create the topic. It only tries once.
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
        return Some((format!("{name} never starts"), "see why it does not start"));
    };
    if config.listeners.iter().all(|listener| listener.port.to_string() != *port) {
        let reason = format!("{name} waits for a listener on port {port} and has none");
        Some((reason, "bind that port, or set KAFKA_PORT to one that is bound"))
    } else if wanted.needs_zookeeper && broker.version.is_at_least(3, 0) {
        let reason = format!("kafka-topics.sh of Kafka {} has no --zookeeper", broker.version);
        Some((reason, "create it with kafka-topics.sh --bootstrap-server"))
    } else if replicas > brokers {
        let reason =
            format!("it needs {replicas} replicas, and the number of brokers is {brokers}");
        Some((reason, "use fewer replicas, or add brokers"))
    } else {
        None
    }
}
