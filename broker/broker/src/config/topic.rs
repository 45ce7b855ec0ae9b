//! Topic configs (`kafka.log.LogConfig`): their values, and the broker configs that provide
//! their defaults.

use std::sync::{Arc, LazyLock};

use machine::{Duration, SortedMap, SortedSet};

use super::definition::{Scope, Setting, invalid_value, parse_boolean};
use super::keys::broker_key;
use super::record_config::{RecordConfig, is_record_key};
use super::throttle::{FOLLOWER_THROTTLED_REPLICAS, LEADER_THROTTLED_REPLICAS, ThrottledReplicas};

/// The config of one topic.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TopicConfig {
    /// `min.insync.replicas`
    pub min_insync_replicas: u32,
    /// `unclean.leader.election.enable`
    pub unclean_leader_election: bool,
    /// `segment.bytes`
    pub segment_bytes: u32,
    /// `segment.ms`
    pub segment_age_max: Duration,
    /// `segment.jitter.ms`
    pub segment_jitter: Duration,
    /// `index.interval.bytes`
    pub index_interval_bytes: u32,
    /// `segment.index.bytes`
    pub index_bytes_max: u32,
    /// `retention.ms`, `None` for -1
    pub retention: Option<Duration>,
    /// `retention.bytes`, `None` for -1
    pub retention_bytes: Option<u64>,
    /// `max.message.bytes`
    pub message_bytes_max: u32,
    /// `flush.messages`, `None` for 2^63-1
    pub flush_messages: Option<u64>,
    /// `flush.ms`, `None` for 2^63-1
    pub flush_interval: Option<Duration>,
    /// `file.delete.delay.ms`
    pub file_delete_delay: Duration,
    /// Whether `cleanup.policy` contains `compact`.
    pub compact: bool,
    /// `delete.retention.ms`
    pub delete_retention_ms: i64,
    /// `min.compaction.lag.ms`
    pub compaction_lag_min_ms: i64,
    /// `max.compaction.lag.ms`
    pub compaction_lag_max_ms: i64,
    /// `min.cleanable.dirty.ratio`, in millionths
    pub dirty_ratio_min: u64,
    /// `leader.replication.throttled.replicas`
    pub leader_throttled: ThrottledReplicas,
    /// `follower.replication.throttled.replicas`
    pub follower_throttled: ThrottledReplicas,
    pub records: RecordConfig,
    /// The original text of the cleanup policy, the dirty ratio, and configs that have no field in
    /// this struct.
    pub verbatim: SortedMap<Arc<str>, Arc<str>>,
    /// Topic overrides that differ from the defaults but have no effect in the simulator.
    pub ignored: SortedSet<String>,
}

pub(crate) struct TopicKey {
    pub name: &'static str,
    /// The broker key that provides the default; `None` if there is none.
    pub broker_key: Option<&'static str>,
}

impl TopicKey {
    pub(crate) fn setting(&self) -> &'static Setting {
        Scope::Topic.setting(self.name).expect("Kafka has the topic config")
    }

    fn check(&self, value: &str) -> Result<(), String> {
        let is_throttle =
            matches!(self.name, LEADER_THROTTLED_REPLICAS | FOLLOWER_THROTTLED_REPLICAS);
        if is_throttle && !is_replica_list(value) {
            let reason = "Value must be * or a list of [partitionId]:[brokerId]";
            return Err(invalid_value(self.name, value, reason));
        }
        self.setting().check_in_any_release(self.name, value)
    }
}

/// `ThrottledReplicaListValidator`
fn is_replica_list(value: &str) -> bool {
    let is_number = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    let is_replica = |item: &str| {
        item.split_once(':')
            .is_some_and(|(partition, broker)| is_number(partition) && is_number(broker))
    };
    value == "*" || super::endpoint::split_list(value).all(is_replica)
}

const fn key(name: &'static str, broker_key: &'static str) -> TopicKey {
    TopicKey { name, broker_key: Some(broker_key) }
}

/// The topic configs of the oldest release, in alphabetical order.
pub(crate) const TOPIC_KEYS: &[TopicKey] = &[
    key("cleanup.policy", "log.cleanup.policy"),
    key("compression.type", "compression.type"),
    key("delete.retention.ms", "log.cleaner.delete.retention.ms"),
    key("file.delete.delay.ms", "log.segment.delete.delay.ms"),
    key("flush.messages", "log.flush.interval.messages"),
    key("flush.ms", "log.flush.interval.ms"),
    TopicKey { name: FOLLOWER_THROTTLED_REPLICAS, broker_key: None },
    key("index.interval.bytes", "log.index.interval.bytes"),
    TopicKey { name: LEADER_THROTTLED_REPLICAS, broker_key: None },
    key("max.compaction.lag.ms", "log.cleaner.max.compaction.lag.ms"),
    key("max.message.bytes", "message.max.bytes"),
    key("message.downconversion.enable", "log.message.downconversion.enable"),
    key("message.format.version", "log.message.format.version"),
    key("message.timestamp.difference.max.ms", "log.message.timestamp.difference.max.ms"),
    key("message.timestamp.type", "log.message.timestamp.type"),
    key("min.cleanable.dirty.ratio", "log.cleaner.min.cleanable.ratio"),
    key("min.compaction.lag.ms", "log.cleaner.min.compaction.lag.ms"),
    key("min.insync.replicas", "min.insync.replicas"),
    key("preallocate", "log.preallocate"),
    key("retention.bytes", "log.retention.bytes"),
    key("retention.ms", "log.retention.ms"),
    key("segment.bytes", "log.segment.bytes"),
    key("segment.index.bytes", "log.index.size.max.bytes"),
    key("segment.jitter.ms", "log.roll.jitter.ms"),
    key("segment.ms", "log.roll.ms"),
    key("unclean.leader.election.enable", "unclean.leader.election.enable"),
];

/// The topic configs that later releases have added, except for internal ones.
pub(super) static LATER_TOPIC_KEYS: LazyLock<Vec<TopicKey>> = LazyLock::new(|| {
    let names = Scope::Topic.names();
    let later = names.filter(|name| topic_key(name).is_none() && !name.starts_with("internal."));
    let key = |name| {
        let mut of_broker = Scope::Broker.names();
        let broker_key = of_broker.find(|key| key.strip_prefix("log.").unwrap_or(key) == name);
        TopicKey { name, broker_key }
    };
    later.map(key).collect()
});

pub(super) fn later_topic_key(name: &str) -> Option<&'static TopicKey> {
    LATER_TOPIC_KEYS.iter().find(|key| key.name == name)
}

pub(super) fn topic_key(name: &str) -> Option<&'static TopicKey> {
    TOPIC_KEYS.binary_search_by(|key| key.name.cmp(name)).ok().map(|index| &TOPIC_KEYS[index])
}

fn has_effect(name: &str) -> bool {
    let default = topic_key(name).and_then(|key| broker_key(key.broker_key?));
    default.is_some_and(|key| key.is_modelled)
        || is_record_key(name)
        || matches!(name, LEADER_THROTTLED_REPLICAS | FOLLOWER_THROTTLED_REPLICAS)
}

impl TopicConfig {
    /// Returns this config with a topic's overrides applied.
    ///
    /// # Errors
    /// Returns the message of Kafka's `InvalidConfigurationException` or `ConfigException` if an
    /// override is invalid.
    pub fn with_overrides(&self, overrides: &SortedMap<String, String>) -> Result<Self, String> {
        let mut config = self.clone();
        for name in overrides.keys() {
            if topic_key(name).is_none() && !self.verbatim.contains_key(name.as_str()) {
                return Err(format!("Unknown topic config name: {name}"));
            }
        }
        for (name, value) in overrides {
            let value = value.trim();
            config.records.set(name, value)?;
            if !has_effect(name) && self.get(name).is_none_or(|default| default != value) {
                config.ignored.insert(name.clone());
            }
            let key = topic_key(name).or_else(|| later_topic_key(name));
            let key = key.expect("the config names were validated");
            key.check(value)?;
            config.set(name, value);
        }
        config.check_compaction_lags()?;
        Ok(config)
    }

    /// Sets a validated value.
    pub(super) fn set(&mut self, name: &str, value: &str) {
        // The type of each key guarantees that the value fits into its field.
        let number = || value.parse::<i64>().unwrap_or_default();
        let small = || u32::try_from(number()).unwrap_or_default();
        let limit = |number: i64| (number < i64::MAX).then_some(number);
        match name {
            "min.insync.replicas" => self.min_insync_replicas = small(),
            "unclean.leader.election.enable" => {
                self.unclean_leader_election = parse_boolean(value).unwrap_or_default();
            }
            "segment.bytes" => self.segment_bytes = small(),
            "segment.ms" => self.segment_age_max = duration_from_millis(number()),
            "segment.jitter.ms" => self.segment_jitter = duration_from_millis(number()),
            "index.interval.bytes" => self.index_interval_bytes = small(),
            "segment.index.bytes" => self.index_bytes_max = small(),
            "retention.ms" => {
                self.retention = (number() >= 0).then(|| duration_from_millis(number()))
            }
            "retention.bytes" => self.retention_bytes = u64::try_from(number()).ok(),
            "max.message.bytes" => self.message_bytes_max = small(),
            "flush.messages" => {
                self.flush_messages = limit(number()).and_then(|number| u64::try_from(number).ok());
            }
            "flush.ms" => self.flush_interval = limit(number()).map(duration_from_millis),
            "file.delete.delay.ms" => self.file_delete_delay = duration_from_millis(number()),
            "delete.retention.ms" => self.delete_retention_ms = number(),
            "min.compaction.lag.ms" => self.compaction_lag_min_ms = number(),
            "max.compaction.lag.ms" => self.compaction_lag_max_ms = number(),
            _ => {
                if name == "cleanup.policy" {
                    self.compact = super::endpoint::split_list(value).any(|item| item == "compact");
                } else if name == "min.cleanable.dirty.ratio" {
                    self.dirty_ratio_min = (value.parse().unwrap_or(0.5) * 1e6) as u64;
                } else if name == LEADER_THROTTLED_REPLICAS {
                    self.leader_throttled = ThrottledReplicas::parse(value);
                } else if name == FOLLOWER_THROTTLED_REPLICAS {
                    self.follower_throttled = ThrottledReplicas::parse(value);
                }
                self.verbatim.insert(name.into(), value.into());
            }
        }
    }

    /// Returns a config formatted as a property value, or `None` if there is no such config.
    pub fn get(&self, name: &str) -> Option<String> {
        let long =
            |value: Option<u64>| value.map_or(i64::MAX.to_string(), |value| value.to_string());
        let ms = |value: Duration| value.as_millis().to_string();
        Some(match name {
            "min.insync.replicas" => self.min_insync_replicas.to_string(),
            "unclean.leader.election.enable" => self.unclean_leader_election.to_string(),
            "segment.bytes" => self.segment_bytes.to_string(),
            "segment.ms" => ms(self.segment_age_max),
            "segment.jitter.ms" => ms(self.segment_jitter),
            "index.interval.bytes" => self.index_interval_bytes.to_string(),
            "segment.index.bytes" => self.index_bytes_max.to_string(),
            "retention.ms" => self.retention.map_or("-1".to_owned(), ms),
            "retention.bytes" => {
                self.retention_bytes.map_or("-1".to_owned(), |bytes| bytes.to_string())
            }
            "max.message.bytes" => self.message_bytes_max.to_string(),
            "flush.messages" => long(self.flush_messages),
            "flush.ms" => long(self.flush_interval.map(Duration::as_millis)),
            "file.delete.delay.ms" => ms(self.file_delete_delay),
            "delete.retention.ms" => self.delete_retention_ms.to_string(),
            "min.compaction.lag.ms" => self.compaction_lag_min_ms.to_string(),
            "max.compaction.lag.ms" => self.compaction_lag_max_ms.to_string(),
            _ => self.verbatim.get(name)?.to_string(),
        })
    }

    /// Whether old segments are deleted (`cleanup.policy` contains `delete`).
    pub fn deletes_old_records(&self) -> bool {
        let policy = self.verbatim.get("cleanup.policy");
        policy.is_none_or(|policy| super::endpoint::split_list(policy).any(|item| item == "delete"))
    }

    fn check_compaction_lags(&self) -> Result<(), String> {
        match (self.compaction_lag_min_ms, self.compaction_lag_max_ms) {
            (low, high) if low > high => Err(format!(
                "conflict topic config setting min.compaction.lag.ms ({low}) > \
                 max.compaction.lag.ms ({high})"
            )),
            _ => Ok(()),
        }
    }
}

/// Caps very long durations, so that adding them to an instant cannot overflow.
pub(super) fn duration_from_millis(ms: i64) -> Duration {
    const MAX_MS: u64 = 1_000_000_000_000_000;
    Duration::from_millis(u64::try_from(ms).unwrap_or_default().min(MAX_MS))
}
