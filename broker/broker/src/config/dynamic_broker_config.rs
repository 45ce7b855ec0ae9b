//! Dynamic broker configs (`DynamicBrokerConfig`, KIP-226). Topic config defaults and replication
//! throttle rates take effect. Changes that would have no effect in the simulator are rejected.

use kafka_wire::id::BrokerId;
use kraft::metadata::MetadataImage;
use machine::SortedMap;

use super::definition::parse_non_negative;
use super::keys::broker_key;
use super::throttle::{FOLLOWER_THROTTLED_RATE, LEADER_THROTTLED_RATE};
use super::topic::{LATER_TOPIC_KEYS, TOPIC_KEYS, TopicConfig};
use super::{KafkaConfig, has_broker_key, is_record_key};

/// Prefixes of the other keys that Kafka can update dynamically.
const OTHER_DYNAMIC_PREFIXES: &[&str] = &[
    "advertised.listeners",
    "background.threads",
    "config.providers",
    "cordoned.log.dirs",
    FOLLOWER_THROTTLED_RATE,
    "group.consumer.assignment.interval.ms",
    LEADER_THROTTLED_RATE,
    "listener",
    "log.cleaner.backoff.ms",
    "log.cleaner.dedupe.",
    "log.cleaner.io.",
    "log.cleaner.threads",
    "max.connection",
    "metric.reporters",
    "num.io.threads",
    "num.network.threads",
    "num.recovery.threads.",
    "num.replica.fetchers",
    "principal.builder.class",
    "producer.id.expiration.ms",
    "remote.",
    "replica.alter.log.dirs.io.",
    "sasl.",
    "ssl.",
    "transaction.partition.verification.enable",
];

/// The keys, apart from topic config defaults, whose update mode is `cluster-wide` in every release
/// that has them (`DynamicBrokerConfig.dynamicConfigUpdateModes`).
const CLUSTER_WIDE_KEYS: &[&str] = &[
    "background.threads",
    "log.cleaner.backoff.ms",
    "log.cleaner.dedupe.buffer.size",
    "log.cleaner.io.buffer.load.factor",
    "log.cleaner.io.buffer.size",
    "log.cleaner.io.max.bytes.per.second",
    "log.cleaner.threads",
    "max.connection.creation.rate",
    "max.connections",
    "max.connections.per.ip",
    "max.connections.per.ip.overrides",
    "metric.reporters",
    "num.io.threads",
    "num.network.threads",
    "num.recovery.threads.per.data.dir",
    "num.replica.fetchers",
    "producer.id.expiration.ms",
    "transaction.partition.verification.enable",
];

/// Per-broker and cluster-wide dynamic configs. Both override `server.properties`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DynamicBrokerConfig {
    /// Per-broker values, which take precedence.
    pub own: SortedMap<String, String>,
    /// Cluster-wide default values.
    pub cluster: SortedMap<String, String>,
}

impl DynamicBrokerConfig {
    pub fn from_image(image: &MetadataImage, node_id: BrokerId) -> Self {
        let own = image.broker_configs.get(&node_id).cloned().unwrap_or_default();
        Self { own, cluster: image.cluster_config.clone() }
    }

    pub fn get(&self, name: &str) -> Option<&String> {
        self.own.get(name).or_else(|| self.cluster.get(name))
    }

    /// The effective config of a topic with the given overrides. If the overrides are invalid, they
    /// are all ignored.
    pub fn topic_config(
        &self,
        own: &SortedMap<String, String>,
        config: &KafkaConfig,
    ) -> TopicConfig {
        let mut overrides = self.topic_defaults(config);
        overrides.extend(own.clone());
        let defaults = &config.topic_defaults;
        defaults.with_overrides(&overrides).unwrap_or_else(|_| defaults.clone())
    }

    /// The dynamic values that serve as topic config defaults, keyed by topic config name.
    fn topic_defaults(&self, config: &KafkaConfig) -> SortedMap<String, String> {
        if self.own.is_empty() && self.cluster.is_empty() {
            return SortedMap::new();
        }
        let defaults = config
            .topic_keys_where(|key| key.broker_key.is_some_and(|name| self.get(name).is_some()))
            .filter_map(|key| Some((key.name.to_owned(), self.get(key.broker_key?)?.clone())));
        defaults.collect()
    }

    /// Validates per-broker or cluster-wide values (`DynamicBrokerConfig.validateConfigs`). Unknown
    /// keys are accepted, because plugins may read them.
    ///
    /// # Errors
    /// Returns the error message for the client if a value is rejected.
    pub fn validate(
        values: &SortedMap<String, String>,
        config: &KafkaConfig,
    ) -> Result<(), String> {
        let reject = |reason: &str, applies: &dyn Fn(&str) -> bool| {
            let names: Vec<_> =
                values.keys().map(String::as_str).filter(|name| applies(name)).collect();
            if names.is_empty() { Ok(()) } else { Err(format!("{reason}: [{}]", names.join(", "))) }
        };
        reject("Cannot update these configs dynamically", &|name| {
            has_broker_key(name, config.release) && !is_dynamic(name)
        })?;
        reject("Changing these configs at run time is not simulated", &|name| {
            is_dynamic(name) && !takes_effect(name)
        })?;
        for (name, value) in values {
            if let Some(key) = broker_key(name) {
                key.setting.check_in_any_release(name, value.trim())?;
            } else if is_throttled_rate(name) {
                parse_non_negative(name, value.trim())?;
            }
        }
        let dynamic = Self { own: values.clone(), cluster: SortedMap::new() };
        config.topic_defaults.with_overrides(&dynamic.topic_defaults(config)).map(drop)
    }
}

/// Whether a real broker can update this config dynamically.
pub(crate) fn is_dynamic(name: &str) -> bool {
    is_dynamic_topic_default(name)
        || OTHER_DYNAMIC_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}

/// Whether `kafka-configs --entity-default` can change this setting on a real cluster, so that no
/// broker needs a restart.
pub fn is_cluster_wide_dynamic(name: &str) -> bool {
    is_dynamic_topic_default(name) || CLUSTER_WIDE_KEYS.contains(&name)
}

fn takes_effect(name: &str) -> bool {
    let is_modelled = broker_key(name).is_some_and(|key| key.is_modelled);
    is_dynamic_topic_default(name) && (is_modelled || is_record_key(name))
        || is_throttled_rate(name)
}

fn is_throttled_rate(name: &str) -> bool {
    matches!(name, LEADER_THROTTLED_RATE | FOLLOWER_THROTTLED_RATE)
}

fn is_dynamic_topic_default(name: &str) -> bool {
    let mut topic_keys = TOPIC_KEYS.iter().chain(LATER_TOPIC_KEYS.iter());
    topic_keys.any(|key| key.broker_key == Some(name)) && name != "log.message.format.version"
}
