//! Converts Kafka properties to a client configuration, with the parser of the scenario language.

use kafka_client::{ClientConfig, ClientKind, GroupMembershipConfig, GroupProtocol, KafkaError};
use kafka_wire::release::KafkaRelease;
use machine::{Duration, SortedSet};
use scenario::Diagnostic;
use scenario::client::{Acks, ConsumerWorkload, ProducerWorkload};
use scenario::client_properties::ClientProperties;

const BOOTSTRAP_SERVERS: &str = "bootstrap.servers";
const CLIENT_ID: &str = "client.id";
const AUTO_COMMIT: &str = "enable.auto.commit";

/// The producer properties that only the scenario's own clients support.
const ONLY_FOR_WORKLOADS: [&str; 4] =
    ["batch.size", "buffer.memory", "transaction.timeout.ms", "transactional.id"];

pub(super) fn producer(
    topic: &str,
    properties: &[(&str, &str)],
) -> Result<ClientConfig, KafkaError> {
    let names =
        ProducerWorkload::property_names().filter(|name| !ONLY_FOR_WORKLOADS.contains(name));
    let lines = workload_properties(properties, names)?;
    let mut workload = ProducerWorkload::with_properties(topic, &lines).map_err(rejected)?;
    if workload.acks == Acks::None {
        return Err(invalid("acks=0 is not supported, because its losses would go unnoticed"));
    }

    // acks=all became the default together with idempotence (KIP-679).
    let release = release()?;
    if value_of("acks", properties).is_none()
        && !release.client_defaults.is_idempotent
        && workload.idempotent != Some(true)
    {
        workload.acks = Acks::Leader;
    }
    client(ClientKind::Producer(workload.config(release)), properties, release)
}

pub(super) fn consumer(
    topic: &str,
    properties: &[(&str, &str)],
) -> Result<ClientConfig, KafkaError> {
    let names = ConsumerWorkload::property_names().chain([AUTO_COMMIT]);
    let mut lines = workload_properties(properties, names)?;
    // The default of the scenario language differs from Kafka's.
    if value_of("auto.offset.reset", properties).is_none() {
        lines.set("auto.offset.reset", "latest");
    }
    let workload = ConsumerWorkload::with_properties(topic, &lines).map_err(rejected)?;

    let release = release()?;
    let mut config = workload.config(&::guest::name(), release);
    match (value_of(AUTO_COMMIT, properties), &mut config.group) {
        (Some("false"), Some(group)) => group.auto_commit = None,
        (None | Some("false"), _) | (Some("true"), Some(_)) => {}
        (Some("true"), None) => return Err(invalid("`enable.auto.commit` requires `group.id`")),
        (Some(_), _) => return Err(invalid("`enable.auto.commit` must be `true` or `false`")),
    }
    match &config.group {
        Some(group) => check_group(group, topic, release)?,
        None => drop(::guest::subscribe(topic, None)),
    }
    client(ClientKind::Consumer(config), properties, release)
}

fn check_group(
    group: &GroupMembershipConfig,
    topic: &str,
    release: &KafkaRelease,
) -> Result<(), KafkaError> {
    let is_supported = match group.protocol {
        GroupProtocol::Eager => true,
        GroupProtocol::Cooperative => release.clients.reads_without_coordinator,
        GroupProtocol::Consumer { .. } => release.coordinators.is_new_group_coordinator,
    };
    if !is_supported {
        return Err(invalid(format!("Kafka {release} does not support this rebalance protocol")));
    }

    // The invariants of a scenario's group assume that they observe all its members.
    let id = group.id.to_string();
    if ::guest::workload_groups().contains(&id) {
        return Err(invalid(format!("a client of the scenario uses group `{id}`; use another")));
    }

    // The assignors assume that all members subscribe to the same topic.
    let first = ::guest::subscribe(topic, Some(&id));
    if first != topic {
        return Err(invalid(format!("group `{id}` consumes `{first}`; use one group per topic")));
    }
    Ok(())
}

/// Rejects unsupported properties, and returns those that the scenario language has.
fn workload_properties(
    properties: &[(&str, &str)],
    supported: impl Iterator<Item = &'static str>,
) -> Result<ClientProperties, KafkaError> {
    let mut supported = Vec::from_iter(supported.chain([BOOTSTRAP_SERVERS, CLIENT_ID]));
    supported.sort_unstable();
    let mut lines = ClientProperties::default();
    for &(name, value) in properties {
        if !supported.contains(&name) {
            let all = supported.join(", ");
            return Err(invalid(format!("`{name}` is not supported in guests; these are: {all}")));
        }
        if ![BOOTSTRAP_SERVERS, CLIENT_ID, AUTO_COMMIT].contains(&name) {
            lines.set(name, value);
        }
    }
    Ok(lines)
}

fn client(
    kind: ClientKind,
    properties: &[(&str, &str)],
    release: &'static KafkaRelease,
) -> Result<ClientConfig, KafkaError> {
    let brokers = ::guest::bootstrap_servers();
    let servers = value_of(BOOTSTRAP_SERVERS, properties).unwrap_or(&brokers);
    if !servers.split(',').all(|address| address.contains(':')) {
        return Err(invalid("`bootstrap.servers` must be a list of `host:port`"));
    }
    Ok(ClientConfig {
        id: value_of(CLIENT_ID, properties).map_or_else(::guest::name, str::to_owned),
        bootstrap: servers.split(',').map(|address| address.trim().to_owned()).collect(),
        release,
        start_delay: Duration::ZERO,
        kind,
        injected_bugs: SortedSet::new(),
    })
}

fn release() -> Result<&'static KafkaRelease, KafkaError> {
    if ::guest::bootstrap_servers().is_empty() {
        return Err(invalid("the scenario has no brokers; add them with `Builder::cluster`"));
    }
    Ok(KafkaRelease::named(&::guest::kafka_version()).expect("the cluster runs a known release"))
}

/// The last value of a property.
fn value_of<'a>(name: &str, properties: &[(&str, &'a str)]) -> Option<&'a str> {
    properties.iter().rfind(|(key, _)| *key == name).map(|(_, value)| *value)
}

fn invalid(why: impl Into<String>) -> KafkaError {
    KafkaError::InvalidConfig(why.into())
}

fn rejected(diagnostics: Vec<Diagnostic>) -> KafkaError {
    let mut parts = Vec::new();
    for diagnostic in diagnostics {
        parts.push(diagnostic.message);
        parts.extend(diagnostic.help);
    }
    invalid(parts.join("; "))
}
