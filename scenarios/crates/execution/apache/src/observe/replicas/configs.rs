//! The topic configs that a broker logs when it applies them. Only `min.insync.replicas` and the
//! replication throttles are read; all other configs are reported with their defaults.

use std::collections::BTreeMap;

use broker::config::TopicConfig;
use machine::SortedMap;

const KEYS: [&str; 3] = [
    "min.insync.replicas",
    "leader.replication.throttled.replicas",
    "follower.replication.throttled.replicas",
];

/// Overrides by topic. The key `None` holds the cluster-wide defaults.
#[derive(Default)]
pub struct LoggedConfigs(BTreeMap<Option<String>, SortedMap<String, String>>);

impl LoggedConfigs {
    /// `text` lists all overrides, as `key -> value` or `key=value`.
    pub fn replace(&mut self, topic: Option<&str>, text: &str) {
        let entry = |key: &&str| {
            let rest = text.split_once(key)?.1.trim_start_matches([' ', '-', '>', '=', '"', '[']);
            let value = rest.split(|letter| !"0123456789:,* ".contains(letter)).next()?;
            Some((key.to_string(), value.trim_end_matches([',', ' ']).to_owned()))
        };
        self.0.insert(topic.map(str::to_owned), KEYS.iter().filter_map(entry).collect());
    }

    pub fn of(&self, topic: &str, defaults: &TopicConfig) -> Option<TopicConfig> {
        let layers = [None, Some(topic.to_owned())];
        let mut layers = layers.iter().filter_map(|key| self.0.get(key));
        layers.try_fold(defaults.clone(), |config, layer| config.with_overrides(layer).ok())
    }
}
