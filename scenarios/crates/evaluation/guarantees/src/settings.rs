//! Server configs as the operator wrote them, with defaults from the Kafka documentation ("Broker
//! Configs").

use kafka_wire::topic_names::{CONSUMER_OFFSETS, TRANSACTION_STATE};
use machine::SortedMap;

/// An internal topic that only real brokers have. They write it without requests (KIP-932).
pub(crate) const SHARE_GROUP_STATE: &str = "__share_group_state";

const MINUTE_MS: i64 = 60_000;
const HOUR_MS: i64 = 60 * MINUTE_MS;
/// The default `log.retention.hours`.
const DEFAULT_RETENTION_MS: i64 = 168 * HOUR_MS;

/// The properties of each broker and controller. Where they differ, any of them may apply.
#[derive(Clone, Debug, Default)]
pub struct ServerProperties(pub Vec<SortedMap<String, String>>);

impl ServerProperties {
    /// Adds dynamic broker configs to the properties that may apply.
    pub(crate) fn allow(&mut self, config: &SortedMap<String, String>) {
        let mut changed = self.0.last().cloned().unwrap_or_default();
        changed.extend(config.clone());
        self.0.push(changed);
    }

    fn values<'a>(&'a self, key: &'a str, default: &'a str) -> impl Iterator<Item = &'a str> {
        self.0.iter().map(move |server| server.get(key).map_or(default, |value| value.trim()))
    }

    fn numbers<'a>(&'a self, key: &'a str, default: &'a str) -> impl Iterator<Item = usize> {
        self.values(key, default).filter_map(|value| value.parse().ok())
    }

    pub(crate) fn creates_topics(&self) -> bool {
        self.values("auto.create.topics.enable", "true")
            .any(|value| value.eq_ignore_ascii_case("true"))
    }

    /// The possible partition counts with which brokers auto-create this topic.
    pub(crate) fn default_partitions(&self, topic: &str) -> impl Iterator<Item = usize> {
        match topic {
            CONSUMER_OFFSETS => self.numbers("offsets.topic.num.partitions", "50"),
            TRANSACTION_STATE => self.numbers("transaction.state.log.num.partitions", "50"),
            SHARE_GROUP_STATE => self.numbers("share.coordinator.state.topic.num.partitions", "50"),
            _ => self.numbers("num.partitions", "1"),
        }
    }

    pub(crate) fn default_replication_factors(&self, topic: &str) -> impl Iterator<Item = usize> {
        match topic {
            CONSUMER_OFFSETS => self.numbers("offsets.topic.replication.factor", "3"),
            TRANSACTION_STATE => self.numbers("transaction.state.log.replication.factor", "3"),
            SHARE_GROUP_STATE => {
                self.numbers("share.coordinator.state.topic.replication.factor", "3")
            }
            _ => self.numbers("default.replication.factor", "1"),
        }
    }

    pub(crate) fn offsets_retention_ms(&self) -> i64 {
        let minutes = self.numbers("offsets.retention.minutes", "10080").min().unwrap_or_default();
        minutes as i64 * MINUTE_MS
    }

    /// The possible values of a config for a topic that does not override it.
    pub(crate) fn topic_defaults(&self, key: &str) -> Vec<String> {
        let (property, default) = match key {
            "retention.ms" => return self.0.iter().map(retention_ms).collect(),
            "retention.bytes" => ("log.retention.bytes", "-1"),
            "cleanup.policy" => ("log.cleanup.policy", "delete"),
            "delete.retention.ms" => ("log.cleaner.delete.retention.ms", "86400000"),
            "min.compaction.lag.ms" => ("log.cleaner.min.compaction.lag.ms", "0"),
            _ => unreachable!("the model does not need {key}"),
        };
        self.values(property, default).map(str::to_owned).collect()
    }
}

fn retention_ms(server: &SortedMap<String, String>) -> String {
    // The property with the finest unit takes precedence.
    for (key, unit_ms) in [
        ("log.retention.ms", 1),
        ("log.retention.minutes", MINUTE_MS),
        ("log.retention.hours", HOUR_MS),
    ] {
        if let Some(value) = server.get(key)
            && let Ok(value) = value.trim().parse::<i64>()
        {
            return value.saturating_mul(unit_ms).to_string();
        }
    }
    DEFAULT_RETENTION_MS.to_string()
}
