//! Finds features that are relevant to a scenario but are not simulated. Settings that do not
//! affect failure behaviour, such as TLS settings, only appear as notes in the full report.

use broker::config::{self, ConfigWarning};
use broker::mechanism::Mechanisms;
use machine::{SortedMap, SortedSet};
use report::finding_code::FindingCode;
use report::not_simulated::NotSimulated;

use super::LintContext;
use crate::clients::client::ClientEntry;
use crate::clients::properties::is_withheld;
use crate::clients::reader::DEFAULT_ACKS;
use crate::cluster::topic::SettingsOf;
use crate::cluster::{versions, zoo_cfg};
use crate::expression::selector::is_zone;
use crate::syntax::file_context::{Located, Span};
use crate::timeline::action::ActionKind;
use crate::timeline::admin::AdminToolCommand;
use crate::timeline::node_change;
use crate::timeline::step::StepEntry;

const THROTTLED_RATES: [&str; 2] =
    ["leader.replication.throttled.rate", "follower.replication.throttled.rate"];
const THROTTLED_REPLICAS: [&str; 2] =
    ["leader.replication.throttled.replicas", "follower.replication.throttled.replicas"];
const TIMESTAMP_TYPE: &str = "log.message.timestamp.type";
/// Limits that can make real brokers reject or block clients. They are reported wherever they are
/// set.
const IGNORED_LIMITS: [&str; 5] = [
    "max.connections",
    "max.connections.per.ip",
    "max.connections.per.ip.overrides",
    "max.connection.creation.rate",
    "queued.max.request.bytes",
];
/// The static default quotas, which Kafka 3.0 removed.
const DEFAULT_QUOTAS: [&str; 2] = ["quota.producer.default", "quota.consumer.default"];

pub(super) fn find(lint: &LintContext<'_>) -> Vec<Located<NotSimulated>> {
    let found = [
        state(lint),
        container_restart(lint),
        unknown_zones(lint),
        log_dirs(lint),
        directory_fault(lint),
        throttles(lint),
        quotas(lint),
        log_append_time(lint),
        adaptive_partitioning(lint),
        default_acks(lint),
        jvm_fault(lint),
        other_features(lint),
        feature_levels(lint),
        upgrade(lint),
        apache_settings(lint),
        unknown_settings(lint),
        zookeeper_settings(lint),
        tool(lint),
        ignored_settings(lint),
        client_properties(lint),
        java_client(lint),
    ];
    let approximations = lint.scenario.source.approximations.iter().cloned();
    approximations.chain(found.into_iter().flatten()).collect()
}

/// The location of a broker setting. For a setting from an imported file, the location of the
/// scenario's name.
fn span_of(key: &str, lint: &LintContext<'_>) -> Span {
    let written = lint.scenario.cluster_section.kafka_config.get(key);
    written.map_or(&lint.scenario.name.span, |value| &value.span).clone()
}

fn has_finding(code: FindingCode, lint: &LintContext<'_>) -> bool {
    lint.cluster.findings.iter().any(|finding| finding.rule == code)
}

fn java_client(lint: &LintContext<'_>) -> Option<Located<NotSimulated>> {
    let (id, _) = lint.scenario.java_clients().next()?;
    Some(Located { value: NotSimulated::JavaClient, span: id.span.clone() })
}

fn state(lint: &LintContext<'_>) -> Option<Located<NotSimulated>> {
    if !has_finding(FindingCode::DegradedCluster, lint) {
        return None;
    }
    Some(Located { value: NotSimulated::StateOfCluster, span: lint.scenario.name.span.clone() })
}

fn container_restart(lint: &LintContext<'_>) -> Option<Located<NotSimulated>> {
    if !has_finding(FindingCode::ContainerCannotRestart, lint) {
        return None;
    }
    let step = lint.scenario.steps.iter().find(|step| {
        let kind = &step.action.kind;
        let is_undone_by_start =
            step.undo_after.is_some() && kind.undo() == Some(ActionKind::Start);
        is_undone_by_start || kind.starts_processes() || matches!(kind, ActionKind::Roll(_))
    })?;
    Some(Located { value: NotSimulated::ContainerRestartFailure, span: step.span.clone() })
}

/// Finds nodes whose zone is unknown, if the scenario selects nodes by zone.
fn unknown_zones(lint: &LintContext<'_>) -> Option<Located<NotSimulated>> {
    let span = lint.references.iter().find(|reference| is_zone(&reference.name))?.span.clone();
    let nodes: Vec<String> =
        lint.cluster.nodes_without_zone().into_iter().map(Into::into).collect();
    if nodes.is_empty() {
        return None;
    }
    Some(Located { value: NotSimulated::UnknownZones { nodes }, span })
}

fn feature_levels(lint: &LintContext<'_>) -> Option<Located<NotSimulated>> {
    if lint.scenario.cluster_section.features.is_empty() {
        return None;
    }
    Some(Located { value: NotSimulated::FeatureLevels, span: lint.scenario.name.span.clone() })
}

/// The model knows the supported upgrades and downgrades only between its own Kafka releases.
fn upgrade(lint: &LintContext<'_>) -> Option<Located<NotSimulated>> {
    lint.scenario.steps.iter().find_map(|step| {
        let change = step.action.change.as_ref()?;
        let target = change.version()?.to_string();
        let (software, version) = match change.kafka_release() {
            None => ("ZooKeeper", target),
            Some(model) if versions::approximation("Kafka", &target, model.name()).is_some() => {
                ("Kafka", target)
            }
            Some(_) => ("Kafka", lint.scenario.source.approximated_kafka()?.0.to_owned()),
        };
        let value = NotSimulated::Upgrade { software: software.to_owned(), version };
        Some(Located { value, span: step.span.clone() })
    })
}

fn jvm_fault(lint: &LintContext<'_>) -> Option<Located<NotSimulated>> {
    let mut steps = lint.scenario.steps.iter();
    let step = steps.find(|step| matches!(step.action.kind, ActionKind::Jvm { .. }))?;
    let verb = step.action.kind.verb().to_owned();
    Some(Located { value: NotSimulated::JvmFault { verb }, span: step.span.clone() })
}

fn tool(lint: &LintContext<'_>) -> Option<Located<NotSimulated>> {
    let step = lint.scenario.steps.iter().find(|step| step.action.kind.tool().is_some())?;
    Some(Located { value: NotSimulated::Tool, span: step.span.clone() })
}

fn zookeeper_settings(lint: &LintContext<'_>) -> Option<Located<NotSimulated>> {
    let mut spans = SortedMap::new();
    for step in &lint.scenario.steps {
        for key in step.action.change.iter().flat_map(|change| change.zookeeper_config.keys()) {
            spans.insert(key.clone(), step.span.clone());
        }
    }
    for (key, value) in &lint.scenario.cluster_section.zookeeper_config {
        spans.insert(key.clone(), value.span.clone());
    }
    spans.retain(|key, _| !zoo_cfg::is_modelled(key));
    let span = spans.values().next()?.clone();
    let settings = spans.keys().cloned().collect();
    Some(Located { value: NotSimulated::ZooKeeperSettings { settings }, span })
}

fn other_features(lint: &LintContext<'_>) -> Option<Located<NotSimulated>> {
    let (step, _) = lint.scenario.admin_steps().find(|(_, admin)| {
        matches!(admin.command, AdminToolCommand::UpgradeFeatures { all: true, .. })
    })?;
    Some(Located { value: NotSimulated::OtherFeatures, span: step.span.clone() })
}

fn apache_settings(lint: &LintContext<'_>) -> Option<Located<NotSimulated>> {
    let section = &lint.scenario.cluster_section;
    let mut keys = Vec::from_iter(section.topics.iter().flat_map(|topic| topic.config.keys()));
    for (_, admin) in lint.scenario.admin_steps() {
        match &admin.command {
            AdminToolCommand::CreateTopic(new) => keys.extend(new.config.keys()),
            AdminToolCommand::AlterConfig { config, .. } => keys.extend(config.keys()),
            _ => {}
        }
    }
    keys.retain(|key| config::topic_keys().all(|modelled| modelled != key.as_str()));
    for change in lint.scenario.steps.iter().flat_map(|step| &step.action.change) {
        keys.extend(change.kafka_config.keys().filter(|key| !node_change::is_simulated(key)));
    }
    let mut settings = Vec::from_iter(SortedSet::from_iter(keys.into_iter().cloned()));
    if !section.jars.is_empty() {
        settings.insert(0, "jars".to_owned());
    }
    let span = span_of(settings.first()?, lint);
    Some(Located { value: NotSimulated::ApacheSettings { settings }, span })
}

fn unknown_settings(lint: &LintContext<'_>) -> Option<Located<NotSimulated>> {
    let section = &lint.scenario.cluster_section;
    let mut keys =
        Vec::from_iter(section.kafka_config.keys().chain(section.controller_config.keys()));
    for change in lint.scenario.steps.iter().flat_map(|step| &step.action.change) {
        keys.extend(change.kafka_config.keys());
    }
    keys.retain(|key| !SettingsOf::Brokers.is_known(key));
    for (_, admin) in lint.scenario.admin_steps() {
        if let AdminToolCommand::AlterBrokerConfig { config, .. } = &admin.command {
            keys.extend(config.keys().filter(|key| !SettingsOf::RunningBrokers.is_known(key)));
        }
    }
    let settings = Vec::from_iter(SortedSet::from_iter(keys.into_iter().cloned()));
    let span = span_of(settings.first()?, lint);
    Some(Located { value: NotSimulated::UnknownSettings { settings }, span })
}

/// Finds the [`IGNORED_LIMITS`] that are set, and any other ignored setting in the scenario's own
/// `kafka-config`.
fn ignored_settings(lint: &LintContext<'_>) -> Option<Located<NotSimulated>> {
    let broker = lint.cluster.brokers.first()?;
    let (_, warnings) = broker.config(Mechanisms::of(broker.release)).ok()?;
    // These are reported with their own explanations, or are among the keys already.
    let covered =
        [&THROTTLED_RATES[..], &DEFAULT_QUOTAS, &[TIMESTAMP_TYPE], &IGNORED_LIMITS].concat();
    let mut keys = IGNORED_LIMITS.to_vec();
    for warning in &warnings {
        if let ConfigWarning::NotModelled(key) = warning
            && lint.scenario.cluster_section.kafka_config.contains_key(key)
            && !covered.contains(&key.as_str())
        {
            keys.push(key);
        }
    }
    let Located { value: settings, span } = find_settings(&keys, &[], is_set, lint)?;
    Some(Located { value: NotSimulated::IgnoredSettings { settings }, span })
}

/// Whether a value is none of Kafka's ways to write "no limit".
fn is_set(value: &str) -> bool {
    !matches!(value.trim(), "" | "-1" | "2147483647")
}

fn client_properties(lint: &LintContext<'_>) -> Option<Located<NotSimulated>> {
    let mut names = SortedSet::new();
    let mut first_span = None;
    for client in &lint.scenario.clients {
        for (_, name, _) in client.work.properties_not_simulated() {
            if is_withheld(name) {
                continue;
            }
            names.insert(name.to_owned());
            let written = lint.scenario.source.mentions.get(name).and_then(|spans| spans.first());
            first_span.get_or_insert_with(|| written.unwrap_or(&client.id.span).clone());
        }
    }
    let value = NotSimulated::JavaClientProperties { properties: names.into_iter().collect() };
    Some(Located { value, span: first_span? })
}

fn directory_fault(lint: &LintContext<'_>) -> Option<Located<NotSimulated>> {
    let step = lint.scenario.steps.iter().find(|step| step.action.directory.is_some())?;
    Some(Located { value: NotSimulated::DirectoryFault, span: step.span.clone() })
}

fn log_dirs(lint: &LintContext<'_>) -> Option<Located<NotSimulated>> {
    let mut brokers = Vec::new();
    for broker in &lint.cluster.brokers {
        if broker.log_dirs().data.len() > 1 {
            brokers.push(broker.name.clone());
        }
    }
    if brokers.is_empty() {
        return None;
    }
    let span = span_of("log.dirs", lint);
    Some(Located { value: NotSimulated::SeveralLogDirs { brokers }, span })
}

/// Finds the broker and topic settings with these keys whose values satisfy `matters`. The location
/// is that of the first match.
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
            .any(|broker| broker.property(key).is_some_and(|property| matters(&property.value)))
        {
            found.push(((*key).to_owned(), span_of(key, lint)));
        }
    }

    for step in &lint.scenario.steps {
        for (key, value) in step.action.change.iter().flat_map(|change| &change.kafka_config) {
            if broker_keys.contains(&key.as_str()) && value.as_deref().is_some_and(matters) {
                found.push((key.clone(), step.span.clone()));
            }
        }
    }
    for (step, admin) in lint.scenario.admin_steps() {
        let AdminToolCommand::AlterBrokerConfig { config, .. } = &admin.command else { continue };
        for (key, value) in config {
            if broker_keys.contains(&key.as_str())
                && matters(value)
                && !THROTTLED_RATES.contains(&key.as_str())
            {
                found.push((key.clone(), step.span.clone()));
            }
        }
    }

    let mut add_topic = |topic: &str, config: &SortedMap<String, String>, span: &Span| {
        for key in topic_keys {
            let setting = format!("{key} of {topic}");
            let is_set = config.get(*key).is_some_and(|value| matters(value));
            if is_set && found.iter().all(|(listed, _)| *listed != setting) {
                found.push((setting, span.clone()));
            }
        }
    };
    for topic in &lint.cluster.topics {
        let written = lint
            .scenario
            .cluster_section
            .topics
            .iter()
            .find(|declared| declared.name == topic.name);
        add_topic(
            &topic.name,
            &topic.config,
            written.map_or(&lint.scenario.name.span, |declared| &declared.span),
        );
    }
    for (step, admin) in lint.scenario.admin_steps() {
        match &admin.command {
            AdminToolCommand::CreateTopic(new) => add_topic(&new.name, &new.config, &step.span),
            AdminToolCommand::AlterConfig { topic, config } => add_topic(topic, config, &step.span),
            _ => {}
        }
    }

    let span = found.first()?.1.clone();
    Some(Located { value: found.into_iter().map(|(setting, _)| setting).collect(), span })
}

/// Finds replication throttles. Throttle rates are dynamic configs, which simulated brokers do not
/// load from files or snapshots.
fn throttles(lint: &LintContext<'_>) -> Option<Located<NotSimulated>> {
    let Located { value: settings, span } = find_settings(
        &THROTTLED_RATES,
        &THROTTLED_REPLICAS,
        |value| !value.trim().is_empty(),
        lint,
    )?;
    Some(Located { value: NotSimulated::ReplicationThrottles { settings }, span })
}

fn log_append_time(lint: &LintContext<'_>) -> Option<Located<NotSimulated>> {
    let Located { value: settings, span } = find_settings(
        &[TIMESTAMP_TYPE],
        &["message.timestamp.type"],
        |value| value.trim() == "LogAppendTime",
        lint,
    )?;
    Some(Located { value: NotSimulated::LogAppendTime { settings }, span })
}

fn quotas(lint: &LintContext<'_>) -> Option<Located<NotSimulated>> {
    let mut settings = Vec::new();
    for key in DEFAULT_QUOTAS {
        if lint
            .cluster
            .brokers
            .iter()
            .any(|broker| broker.release.broker.has_static_quotas && broker.property(key).is_some())
        {
            settings.push(key.to_owned());
        }
    }
    let span = span_of(settings.first()?, lint);
    Some(Located { value: NotSimulated::ClientQuotas { settings }, span })
}

/// Finds producers that would use adaptive partitioning to avoid a slow broker. Clients run the
/// same Kafka version as the first broker.
fn adaptive_partitioning(lint: &LintContext<'_>) -> Option<Located<NotSimulated>> {
    if !lint.cluster.brokers.first()?.release.clients.has_adaptive_partitioning {
        return None;
    }
    let producers = lint.scenario.clients.iter().filter(|client| chooses_partitions(client, lint));
    let producers: Vec<_> = producers.map(|client| client.id.value.clone()).collect();
    if producers.is_empty() {
        return None;
    }
    let span = lint.scenario.steps.iter().find(|step| slows_broker(step, lint))?.span.clone();
    Some(Located { value: NotSimulated::AdaptivePartitioning { producers }, span })
}

/// KIP-679 changed the defaults of `acks` and `enable.idempotence` together.
fn default_acks(lint: &LintContext<'_>) -> Option<Located<NotSimulated>> {
    if lint.cluster.brokers.first()?.release.client_defaults.is_idempotent {
        return None;
    }
    let span = lint.scenario.source.mentions.get(DEFAULT_ACKS)?.first()?.clone();
    Some(Located { value: NotSimulated::DefaultAcks, span })
}

fn chooses_partitions(client: &ClientEntry, lint: &LintContext<'_>) -> bool {
    let Some(producer) = client.work.producer() else { return false };
    // The plan gives keys to the producers of a compacted topic.
    let has_keys = producer.keys.is_some() || lint.cluster.is_compacted(&producer.topic);
    let has_one_partition = lint.names.topics.get(&producer.topic) == Some(&Some(1));
    !has_keys && producer.partition.is_none() && !has_one_partition
}

fn slows_broker(step: &StepEntry, lint: &LintContext<'_>) -> bool {
    step.action.kind.is_slowdown()
        && lint.all_targets(step).iter().any(|node| lint.names.brokers.contains(node))
}
