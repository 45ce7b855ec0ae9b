//! Reviews a change of broker settings: which of them the simulation covers, which need no restart,
//! and which delete data by themselves.

use broker::config::{self, PROTOCOL_VERSION};
use cluster::{
    Broker, Cluster, Fact, MIN_IN_SYNC, Origin, PlatformKind, Property, UNCLEAN_ELECTION, Unknown,
};
use report::style::{first_names, group_digits, pluralize};
use scenario::node_change;

use crate::error::PlanError;
use crate::findings::Findings;

/// Settings that Kafka reads only when it creates a topic.
const CREATION_KEYS: [&str; 9] = [
    "default.replication.factor",
    "num.partitions",
    "offsets.topic.num.partitions",
    "offsets.topic.replication.factor",
    "offsets.topic.segment.bytes",
    "transaction.state.log.min.isr",
    "transaction.state.log.num.partitions",
    "transaction.state.log.replication.factor",
    "transaction.state.log.segment.bytes",
];

/// Settings that are not simulated, but only affect performance if they are positive.
const TUNING_KEYS: [&str; 11] = [
    "background.threads",
    "log.cleaner.io.max.bytes.per.second",
    "log.cleaner.threads",
    "max.incremental.fetch.session.cache.slots",
    "num.network.threads",
    "num.recovery.threads.per.data.dir",
    "num.replica.alter.log.dirs.threads",
    "num.replica.fetchers",
    "replica.socket.receive.buffer.bytes",
    "socket.receive.buffer.bytes",
    "socket.send.buffer.bytes",
];

/// Upper limits on what clients may do. The simulated clients stay far below them.
const CLIENT_MAXIMUMS: [&str; 9] = [
    "group.consumer.max.size",
    "group.max.session.timeout.ms",
    "group.max.size",
    "message.max.bytes",
    "offset.metadata.max.bytes",
    "producer.id.expiration.ms",
    "socket.request.max.bytes",
    "transaction.max.timeout.ms",
    "transactional.id.expiration.ms",
];

/// Features that real clients may depend on, although the simulated ones do not.
const CLIENT_FEATURES: [&str; 5] = [
    "auto.create.topics.enable",
    "delete.topic.enable",
    "group.consumer.assignors",
    "group.coordinator.rebalance.protocols",
    "log.cleaner.enable",
];

/// The settings that an Amazon MSK configuration accepts ("Custom MSK configurations" in the MSK
/// developer guide). Amazon may have added more.
const MSK_KEYS: &str = "allow.everyone.if.no.acl.found auto.create.topics.enable compression.type \
    connections.max.idle.ms default.replication.factor delete.topic.enable \
    group.initial.rebalance.delay.ms group.max.session.timeout.ms group.min.session.timeout.ms \
    leader.imbalance.per.broker.percentage log.cleaner.delete.retention.ms \
    log.cleaner.min.cleanable.ratio log.cleanup.policy log.flush.interval.messages \
    log.flush.interval.ms log.message.timestamp.difference.max.ms log.message.timestamp.type \
    log.retention.bytes log.retention.hours log.retention.minutes log.retention.ms log.roll.ms \
    log.segment.bytes max.incremental.fetch.session.cache.slots message.max.bytes \
    min.insync.replicas num.io.threads num.network.threads num.partitions \
    num.recovery.threads.per.data.dir num.replica.fetchers offsets.retention.minutes \
    offsets.topic.replication.factor replica.fetch.max.bytes replica.fetch.response.max.bytes \
    replica.lag.time.max.ms replica.selector.class replica.socket.receive.buffer.bytes \
    socket.receive.buffer.bytes socket.request.max.bytes socket.send.buffer.bytes \
    transaction.max.timeout.ms transaction.state.log.min.isr \
    transaction.state.log.replication.factor transactional.id.expiration.ms \
    unclean.leader.election.enable zookeeper.connection.timeout.ms zookeeper.session.timeout.ms";

const SEGMENT_BYTES: &str = "log.segment.bytes";

/// The settings that set the retention time, in order of precedence, with their units in ms.
const RETENTION_KEYS: [(&str, i64); 3] = [
    ("log.retention.ms", 1),
    ("log.retention.minutes", 60_000),
    ("log.retention.hours", 3_600_000),
];

/// Returns the lines that a simulated broker acts on.
///
/// # Errors
/// A key is misspelt, or must have a different value on each node.
pub fn simulated_lines(
    lines: &[(String, String)],
    broker: &Broker,
) -> Result<Vec<(String, String)>, PlanError> {
    for (key, _) in lines {
        if matches!(&**key, "broker.id" | "node.id") {
            return Err(PlanError::PerNodeSetting { key: key.clone() });
        }
        let of_topics = config::topic_keys().any(|known| known == key);
        if !config::is_broker_key(key) && of_topics {
            return Err(PlanError::TopicSetting { key: key.clone() });
        }
        if !config::is_broker_key(key)
            && let Some(meant) = cluster::misspelt_key(key, config::listed_keys())
        {
            return Err(PlanError::MisspeltSetting { key: key.clone(), meant: meant.to_owned() });
        }
    }

    Ok(lines.iter().filter(|(key, _)| is_simulated(key, broker)).cloned().collect())
}

fn is_simulated(key: &str, broker: &Broker) -> bool {
    node_change::is_ordinary_setting(key) && config::is_modelled_key(key, broker.release)
}

/// Returns the node with the lines applied.
pub fn apply<'l>(node: &Broker, lines: impl IntoIterator<Item = &'l (String, String)>) -> Broker {
    let mut node = node.clone();
    for (key, value) in lines {
        node.set(Property::new(key, value, Origin::Derived("--config".to_owned())));
    }
    node
}

/// The lines that affect topics which already exist.
pub fn lasting_lines(lines: &[(String, String)]) -> Vec<&(String, String)> {
    lines.iter().filter(|(key, _)| !CREATION_KEYS.contains(&&**key)).collect()
}

/// The error with which a node would exit after the change.
pub fn startup_error(lines: &[(String, String)], cluster: &Cluster) -> Option<String> {
    cluster.kafka_nodes().find_map(|node| {
        // A node that already fails to start does not do so because of the change.
        node.config(node.mechanisms()).ok()?;
        let simulated = lines.iter().filter(|(key, _)| is_simulated(key, node));
        let version =
            node.stated_version.unwrap_or(cluster::Version::exact(node.release.real_version));
        let rejected = apply(&Broker { properties: Vec::new(), ..node.clone() }, lines)
            .rejected_setting(Some(version));
        let error = apply(node, simulated).config(node.mechanisms()).err().or(rejected)?;
        Some(format!("{} would not start: {}", node.name, error.message))
    })
}

/// Whether every setting can be changed on a running cluster.
fn needs_no_restart(lines: &[(String, String)]) -> bool {
    lines.iter().all(|(key, _)| config::is_cluster_wide_dynamic(key))
}

pub fn review(lines: &[(String, String)], cluster: &Cluster, findings: &mut Findings) {
    findings.blockers.extend(startup_error(lines, cluster));

    // The brokers may have different values now.
    for before in &cluster.brokers {
        let after = apply(before, lines);
        extend_once(&mut findings.data_loss, deleted_data(before, &after, cluster));
        extend_once(&mut findings.blockers, overridden_retention(lines, &after));
        let restricted = lines
            .iter()
            .map(|(key, _)| &**key)
            .filter(|key| restricts_clients(key, before, &after, cluster));
        extend_once(
            &mut findings.inconclusive,
            restricted.map(|key| {
                format!(
                    "the new `{key}` is more restrictive, and the input does not show whether your \
                     clients and topics comply with it"
                )
            }),
        );
    }

    for (key, value) in lines {
        findings.blockers.extend(impossible_value(key, value, cluster));
        review_line(key, value, cluster, findings);
        extend_once(
            &mut findings.inconclusive,
            unknown_effect(key, cluster).map(Unknown::to_string),
        );
        if cluster.platform.kind == PlatformKind::Msk && !is_accepted_by_msk(key, value) {
            findings.inconclusive.push(format!(
                "an MSK configuration may not accept {key}={value}; check the list of custom \
                 settings in the MSK developer guide"
            ));
        }
    }

    if needs_no_restart(lines) {
        let how = match cluster.platform.kind {
            PlatformKind::Strimzi { .. } => "Strimzi applies this change to running brokers",
            _ => {
                "`kafka-configs --alter --entity-type brokers --entity-default` applies this \
                 change to running brokers"
            }
        };
        findings.remarks.push(format!(
            "no restart is needed: {how}. The verdict covers the worse case, a rolling restart"
        ));
    }
}

fn is_accepted_by_msk(key: &str, value: &str) -> bool {
    let range = match key {
        "replica.lag.time.max.ms" => 10_000..=30_000,
        "zookeeper.session.timeout.ms" => 6_000..=18_000,
        _ => return MSK_KEYS.split(' ').any(|known| known == key),
    };
    value.trim().parse().is_ok_and(|ms: i64| range.contains(&ms))
}

/// The effect of a change depends on the current value, and on which topics inherit it.
fn unknown_effect<'c>(key: &str, cluster: &'c Cluster) -> Option<&'c Unknown> {
    let mut keys = vec![key];
    if is_retention_key(key) || key == "log.retention.bytes" {
        keys.push("log.cleanup.policy");
    }
    if is_retention_key(key) {
        keys.extend(RETENTION_KEYS.map(|(key, _)| key));
    }
    let current =
        keys.iter().find_map(|key| cluster.setting(&cluster.brokers[0], key).known().err());
    let inherited = if is_retention_key(key) { RETENTION_KEYS[0].0 } else { key };
    let topic_key =
        config::topic_keys().find(|name| config::broker_key_of_topic_key(name) == Some(inherited));
    current.or_else(|| cluster.unknown(&Fact::Inheritance(topic_key?.to_owned())))
}

fn extend_once(all: &mut Vec<String>, found: impl IntoIterator<Item = String>) {
    for text in found {
        if !all.contains(&text) {
            all.push(text);
        }
    }
}

fn is_retention_key(key: &str) -> bool {
    RETENTION_KEYS.iter().any(|(name, _)| *name == key)
}

fn overridden_retention(lines: &[(String, String)], after: &Broker) -> Option<String> {
    let (winner, _) = RETENTION_KEYS.iter().find(|(key, _)| after.property(key).is_some())?;
    let sets_retention = lines.iter().any(|(key, _)| is_retention_key(key));
    if !sets_retention || lines.iter().any(|(key, _)| key == winner) {
        return None;
    }
    Some(format!("the new retention time has no effect, because `{winner}` overrides it"))
}

/// Whether the change can make brokers reject what they accept now.
fn restricts_clients(key: &str, before: &Broker, after: &Broker, cluster: &Cluster) -> bool {
    let (old, new) = (limit(before, key, 1), limit(after, key, 1));
    match key {
        "group.min.session.timeout.ms" => new > old,
        // A batch must fit into one segment (`RecordBatchTooLargeException`).
        SEGMENT_BYTES => {
            let of_topics = cluster.topics.iter().filter_map(|topic| {
                topic.config.get("max.message.bytes").and_then(|bytes| bytes.parse().ok())
            });
            new < old && new < of_topics.chain(limit(after, "message.max.bytes", 1)).max()
        }
        _ if CLIENT_FEATURES.contains(&key) => {
            let old = value(before, key).to_lowercase();
            let new = value(after, key).to_lowercase();
            new != "true" && old.split(',').any(|part| !new.contains(part.trim()))
        }
        _ => CLIENT_MAXIMUMS.contains(&key) && new < old,
    }
}

/// Describes a value that the simulated brokers accept, but this cluster cannot work with.
fn impossible_value(key: &str, value: &str, cluster: &Cluster) -> Option<String> {
    let number: i64 = value.trim().parse().ok()?;
    let brokers = cluster.brokers.len();
    if key.ends_with(".replication.factor") && number > brokers as i64 {
        let brokers = pluralize(brokers as u64, "broker", "brokers");
        return Some(format!("with {key}={number}, a topic cannot be created on {brokers}"));
    }
    None
}

fn is_kafka_4(node: &Broker) -> bool {
    node.release.real_version[0] >= 4
}

fn has_elr(node: &Broker) -> bool {
    node.release.has_cluster_wide_min_isr()
}

fn review_line(key: &str, value: &str, cluster: &Cluster, findings: &mut Findings) {
    let broker = &cluster.brokers[0];
    let is_strimzi = matches!(cluster.platform.kind, PlatformKind::Strimzi { .. });
    if is_strimzi && import::is_reserved_by_strimzi(key, cluster.brokers.iter().all(is_kafka_4)) {
        findings.blockers.push(format!("Strimzi ignores `{key}` in `spec.kafka.config`"));
    } else if key == MIN_IN_SYNC && !is_strimzi && cluster.all_controllers().any(has_elr) {
        findings.blockers.push(format!(
            "with eligible leader replicas enabled, {MIN_IN_SYNC} in a file has no effect; change \
             the cluster-wide value with `kafka-configs`"
        ));
    } else if !is_strimzi && cluster.platform.dynamic_settings.contains(key) {
        findings.blockers.push(format!(
            "`{key}` was set on the running cluster, which overrides the value in a file; change \
             it with `kafka-configs`"
        ));
    } else if key == UNCLEAN_ELECTION && value.eq_ignore_ascii_case("true") {
        findings.remarks.push(format!(
            "with {key}=true, a partition that loses all in-sync replicas loses acknowledged \
             records"
        ));
    } else if CREATION_KEYS.contains(&key) {
        findings.remarks.push(format!(
            "`{key}` applies only when a topic is created, so it changes no existing topic"
        ));
    } else if key == PROTOCOL_VERSION {
        let text = "raising it cannot be undone; `plan upgrade` includes this step";
        findings.inconclusive.push(format!("the effect of `{key}` is not simulated, and {text}"));
    } else if config::is_broker_key(key) && !import::is_simulated_setting(key) {
        findings.inconclusive.push(format!(
            "the effect of `{key}` is not simulated. A wrong identity, address or security setting \
             can cut off brokers or clients, and one value may not suit every node"
        ));
    } else if !config::is_broker_key(key) {
        findings.inconclusive.push(format!(
            "`{key}` is not a known Apache Kafka setting. Only the restarts were simulated"
        ));
    } else if !is_simulated(key, broker) || config::is_only_validated(key) {
        let is_positive = value.parse::<i32>().is_ok_and(|number| number > 0);
        let is_tuning = is_positive && TUNING_KEYS.contains(&key);
        let text = "only the restarts were simulated";
        if is_tuning {
            findings
                .remarks
                .push(format!("{text}: the effect of `{key}` on performance is not checked"));
        } else {
            findings
                .inconclusive
                .push(format!("{text}: the value and the effect of `{key}` are not checked"));
        }
    }
}

/// The value of a setting, or its default. Empty if it has neither.
pub fn value(node: &Broker, key: &str) -> String {
    let written = node.property(key).map(|line| line.value.trim());
    written.or(config::broker_key_default(key, node.release)).unwrap_or_default().to_owned()
}

/// The value of a numeric setting, or its default. A negative value means unlimited.
pub fn limit(node: &Broker, key: &str, unit: i64) -> Option<i64> {
    let value: i64 = value(node, key).parse().ok()?;
    Some(if value < 0 { i64::MAX } else { value.saturating_mul(unit) })
}

fn retention_ms(node: &Broker) -> Option<i64> {
    RETENTION_KEYS.iter().find_map(|(key, unit)| limit(node, key, *unit))
}

/// Formats a retention time in the largest unit that divides it.
fn format_retention(ms: i64) -> String {
    let units = [(86_400_000, "day"), (3_600_000, "hour"), (60_000, "minute"), (1_000, "second")];
    match units.into_iter().find(|(unit, _)| ms > 0 && ms % unit == 0) {
        Some((unit, name)) => pluralize((ms / unit).unsigned_abs(), name, &format!("{name}s")),
        None => format!("{ms} ms"),
    }
}

/// Names the topics that use the broker's value of a topic setting, if there are any. Retention
/// settings apply only to topics whose cleanup policy deletes records.
fn inheriting_topics(key: &str, default_policy: &str, cluster: &Cluster) -> Option<String> {
    if cluster.topics.is_empty() {
        return Some(format!("every topic that does not set `{key}`"));
    }

    let mut names = Vec::new();
    for topic in cluster.user_topics().filter(|topic| !topic.config.contains_key(key)) {
        let policy = topic.config.get("cleanup.policy").map_or(default_policy, String::as_str);
        if key == "cleanup.policy" || policy.contains("delete") {
            names.push(&*topic.name);
        }
    }
    if names.is_empty() { None } else { Some(first_names(&names, 3)) }
}

/// The new value of a limit, if it is lower than the old one.
fn lowered(before: &Broker, after: &Broker, limit_of: fn(&Broker) -> Option<i64>) -> Option<i64> {
    let new = limit_of(after)?;
    if new < limit_of(before)? { Some(new) } else { None }
}

fn log_directories(node: &Broker) -> Vec<String> {
    let key = if node.property("log.dirs").is_some() { "log.dirs" } else { "log.dir" };
    value(node, key).split(',').map(|path| path.trim().to_owned()).collect()
}

/// Describes the data that brokers delete, or no longer find, because of the new settings.
fn deleted_data(before: &Broker, after: &Broker, cluster: &Cluster) -> Vec<String> {
    let policy = value(after, "log.cleanup.policy");
    let mut deleted = Vec::new();
    if let Some(ms) = lowered(before, after, retention_ms)
        && let Some(topics) = inheriting_topics("retention.ms", &policy, cluster)
    {
        deleted
            .push(format!("records older than {} are deleted from {topics}", format_retention(ms)));
    }

    if let Some(bytes) = lowered(before, after, |node| limit(node, "log.retention.bytes", 1))
        && let Some(topics) = inheriting_topics("retention.bytes", &policy, cluster)
    {
        let bytes = group_digits(bytes.unsigned_abs());
        deleted
            .push(format!("records beyond {bytes} bytes per partition are deleted from {topics}"));
    }

    for (added, what) in [
        ("delete", "records that exceed the retention limits"),
        ("compact", "all but the latest record of each key"),
    ] {
        let is_new = policy.contains(added) && !value(before, "log.cleanup.policy").contains(added);
        if is_new && let Some(topics) = inheriting_topics("cleanup.policy", &policy, cluster) {
            deleted.push(format!("{what} are deleted from {topics}"));
        }
    }

    if let Some(ms) =
        lowered(before, after, |node| limit(node, "offsets.retention.minutes", 60_000))
    {
        let time = format_retention(ms);
        deleted
            .push(format!("groups that have been empty for {time} lose their committed offsets"));
    }

    let kept = log_directories(after);
    if !cluster.platform.has_generated_addresses
        && let Some(dropped) = log_directories(before).into_iter().find(|path| !kept.contains(path))
    {
        deleted.push(format!("brokers start without the data in {dropped}, unless you move it"));
    }
    deleted
}
