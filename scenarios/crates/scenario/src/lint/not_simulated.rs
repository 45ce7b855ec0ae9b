//! Finds what matters for a scenario and is not simulated. The many settings that change nothing
//! about failures, such as those of TLS, are only remarks in the complete report.

use broker::config::ConfigWarning;
use broker::mechanism::Mechanisms;
use machine::SortedMap;
use report::not_simulated::NotSimulated;

use super::LintContext;
use crate::action::{ActionKind, DiskAction};
use crate::admin::AdminToolCommand;
use crate::client::ClientEntry;
use crate::file_context::{Located, Span};
use crate::selector::is_zone;
use crate::step::StepEntry;

const THROTTLED_RATES: [&str; 2] =
    ["leader.replication.throttled.rate", "follower.replication.throttled.rate"];
const THROTTLED_REPLICAS: [&str; 2] =
    ["leader.replication.throttled.replicas", "follower.replication.throttled.replicas"];
const TIMESTAMP_TYPE: &str = "log.message.timestamp.type";
/// Topics have them without `log.`.
const TIMESTAMP_LIMITS: [&str; 3] = [
    "log.message.timestamp.after.max.ms",
    "log.message.timestamp.before.max.ms",
    "log.message.timestamp.difference.max.ms",
];
/// Limits that can make real brokers turn clients away, wherever they are set.
const IGNORED_LIMITS: [&str; 5] = [
    "max.connections",
    "max.connections.per.ip",
    "max.connections.per.ip.overrides",
    "max.connection.creation.rate",
    "queued.max.request.bytes",
];
/// Kafka 3.0 has removed them.
const DEFAULT_QUOTAS: [&str; 2] = ["quota.producer.default", "quota.consumer.default"];

pub(super) fn find(lint: &LintContext<'_>) -> Vec<Located<NotSimulated>> {
    let found = [
        state(lint),
        unknown_zones(lint),
        log_dirs(lint),
        throttles(lint),
        quotas(lint),
        log_append_time(lint),
        timestamp_limits(lint),
        adaptive_partitioning(lint),
        other_features(lint),
        ignored_settings(lint),
    ];
    found.into_iter().flatten().collect()
}

/// Where a broker setting is written. The scenario's name stands for imported files.
fn span_of(key: &str, lint: &LintContext<'_>) -> Span {
    let written = lint.script.cluster_section.kafka_config.get(key);
    written.map_or(&lint.script.name.span, |value| &value.span).clone()
}

fn state(lint: &LintContext<'_>) -> Option<Located<NotSimulated>> {
    let mut findings = lint.cluster.findings.iter();
    let span = lint.script.name.span.clone();
    findings
        .any(|one| one.rule == "K35")
        .then_some(Located { value: NotSimulated::StateOfCluster, span })
}

/// Only if a step loses a zone.
fn unknown_zones(lint: &LintContext<'_>) -> Option<Located<NotSimulated>> {
    let mut references = lint.references.iter();
    let span = references.find(|one| is_zone(&one.name))?.span.clone();
    let nodes: Vec<String> =
        lint.cluster.nodes_without_zone().into_iter().map(Into::into).collect();
    (!nodes.is_empty()).then_some(Located { value: NotSimulated::UnknownZones { nodes }, span })
}

fn other_features(lint: &LintContext<'_>) -> Option<Located<NotSimulated>> {
    let (step, _) = lint.script.admin_steps().find(|(_, admin)| {
        matches!(admin.command, AdminToolCommand::UpgradeFeatures { all: true, .. })
    })?;
    Some(Located { value: NotSimulated::OtherFeatures, span: step.span.clone() })
}

/// The limits, and any other setting without effect that the scenario itself names.
fn ignored_settings(lint: &LintContext<'_>) -> Option<Located<NotSimulated>> {
    let broker = lint.cluster.brokers.first()?;
    let (_, warnings) = broker.config(Mechanisms::of(broker.release)).ok()?;
    let explained = [&THROTTLED_RATES[..], &TIMESTAMP_LIMITS, &DEFAULT_QUOTAS, &[TIMESTAMP_TYPE]];
    let mut keys = IGNORED_LIMITS.to_vec();
    for warning in &warnings {
        if let ConfigWarning::NotModelled(key) = warning
            && lint.script.cluster_section.kafka_config.contains_key(key)
            && explained.iter().chain([&&IGNORED_LIMITS[..]]).all(|keys| !keys.contains(&&**key))
        {
            keys.push(key);
        }
    }
    let is_set = |value: &str| !matches!(value.trim(), "" | "-1" | "2147483647");
    let Located { value: settings, span } = find_settings(&keys, &[], is_set, lint)?;
    Some(Located { value: NotSimulated::IgnoredSettings { settings }, span })
}

fn log_dirs(lint: &LintContext<'_>) -> Option<Located<NotSimulated>> {
    let mut brokers = Vec::new();
    for broker in &lint.cluster.brokers {
        let key = if broker.property("log.dirs").is_some() { "log.dirs" } else { "log.dir" };
        if broker.list(key).count() > 1 {
            brokers.push(broker.name.clone());
        }
    }
    if brokers.is_empty() {
        return None;
    }
    let span = span_of("log.dirs", lint);
    Some(Located { value: NotSimulated::SeveralLogDirs { brokers }, span })
}

/// The settings of brokers and topics with these keys whose values matter, and where the first
/// one is written.
fn find_settings(
    broker_keys: &[&str],
    topic_keys: &[&str],
    matters: fn(&str) -> bool,
    lint: &LintContext<'_>,
) -> Option<Located<Vec<String>>> {
    let mut found: Vec<(String, Span)> = Vec::new();
    for key in broker_keys {
        if lint
            .cluster
            .brokers
            .iter()
            .any(|broker| broker.property(key).is_some_and(|it| matters(&it.value)))
        {
            found.push(((*key).to_owned(), span_of(key, lint)));
        }
    }
    for step in &lint.script.steps {
        for (key, value) in step.action.change.iter().flat_map(|it| &it.kafka_config) {
            if broker_keys.contains(&key.as_str()) && value.as_deref().is_some_and(matters) {
                found.push((key.clone(), step.span.clone()));
            }
        }
    }
    let mut add_topic = |topic: &str, config: &SortedMap<String, String>, span: &Span| {
        for key in topic_keys {
            let setting = format!("{key} of {topic}");
            let is_set = config.get(*key).is_some_and(|value| matters(value));
            if is_set && found.iter().all(|(known, _)| *known != setting) {
                found.push((setting, span.clone()));
            }
        }
    };
    for topic in &lint.cluster.topics {
        let written = lint.script.cluster_section.topics.iter().find(|it| it.name == topic.name);
        add_topic(
            &topic.name,
            &topic.config,
            written.map_or(&lint.script.name.span, |it| &it.span),
        );
    }
    for (step, admin) in lint.script.admin_steps() {
        match &admin.command {
            AdminToolCommand::CreateTopic(new) => add_topic(&new.name, &new.config, &step.span),
            AdminToolCommand::AlterConfig { topic, config } => add_topic(topic, config, &step.span),
            _ => {}
        }
    }
    let span = found.first()?.1.clone();
    Some(Located { value: found.into_iter().map(|(setting, _)| setting).collect(), span })
}

/// Rates are dynamic configs, which neither files nor snapshots give to simulated brokers.
fn throttles(lint: &LintContext<'_>) -> Option<Located<NotSimulated>> {
    let is_given = |value: &str| !value.trim().is_empty();
    let Located { value: settings, span } =
        find_settings(&THROTTLED_RATES, &THROTTLED_REPLICAS, is_given, lint)?;
    Some(Located { value: NotSimulated::ReplicationThrottles { settings }, span })
}

fn log_append_time(lint: &LintContext<'_>) -> Option<Located<NotSimulated>> {
    let is_chosen = |value: &str| value.trim() == "LogAppendTime";
    let Located { value: settings, span } =
        find_settings(&[TIMESTAMP_TYPE], &["message.timestamp.type"], is_chosen, lint)?;
    Some(Located { value: NotSimulated::LogAppendTime { settings }, span })
}

fn timestamp_limits(lint: &LintContext<'_>) -> Option<Located<NotSimulated>> {
    let is_limit = |value: &str| value.trim().parse().is_ok_and(|ms: i64| ms < i64::MAX);
    let topic_keys = TIMESTAMP_LIMITS.map(|key| key.trim_start_matches("log."));
    let Located { value: settings, span } =
        find_settings(&TIMESTAMP_LIMITS, &topic_keys, is_limit, lint)?;
    Some(Located { value: NotSimulated::TimestampLimits { settings }, span })
}

fn quotas(lint: &LintContext<'_>) -> Option<Located<NotSimulated>> {
    let is_set = |key: &&str| {
        let mut brokers = lint.cluster.brokers.iter();
        brokers
            .any(|broker| broker.release.broker.has_static_quotas && broker.property(key).is_some())
    };
    let settings: Vec<_> = DEFAULT_QUOTAS.into_iter().filter(is_set).map(str::to_owned).collect();
    let span = span_of(settings.first()?, lint);
    Some(Located { value: NotSimulated::ClientQuotas { settings }, span })
}

/// Clients are those of the first broker's version.
fn adaptive_partitioning(lint: &LintContext<'_>) -> Option<Located<NotSimulated>> {
    if !lint.cluster.brokers.first()?.release.clients.has_adaptive_partitioning {
        return None;
    }
    let chooses_partitions = |client: &&ClientEntry| {
        client.work.producer().is_some_and(|producer| {
            producer.keys.is_none()
                && producer.partition.is_none()
                && !lint.cluster.is_compacted(&producer.topic)
                && lint.names.topics.get(&producer.topic) != Some(&Some(1))
        })
    };
    let producers = lint.script.clients.iter().filter(chooses_partitions);
    let producers: Vec<_> = producers.map(|client| client.id.value.clone()).collect();
    if producers.is_empty() {
        return None;
    }
    let span = lint.script.steps.iter().find(|step| slows_broker(step, lint))?.span.clone();
    Some(Located { value: NotSimulated::AdaptivePartitioning { producers }, span })
}

fn slows_broker(step: &StepEntry, lint: &LintContext<'_>) -> bool {
    let slows = matches!(
        step.action.kind,
        ActionKind::ServiceTime { .. }
            | ActionKind::Latency { .. }
            | ActionKind::Loss { .. }
            | ActionKind::Disk(
                DiskAction::Slow { .. } | DiskAction::SyncLatency { .. } | DiskAction::Stall
            )
    );
    slows && lint.all_targets(step).iter().any(|node| lint.names.brokers.contains(node))
}
