//! The documented Kafka and ZooKeeper settings, with their defaults and how fully each is
//! simulated. The tables are in `keys/`. Tests compare them with the simulated servers.

use std::sync::LazyLock;

use kafka_wire::release::KafkaRelease;
use report::inspect::Modelled;

#[derive(Clone, Copy, Debug)]
pub struct ConfigKey {
    pub name: &'static str,
    /// Whether the setting affects the outcome of failures.
    pub affects_failures: bool,
    /// The default value for each [`VersionGroup`]: older, then newer.
    defaults: [DefaultValue; 2],
    pub modelled: Modelled,
    /// What is not simulated; empty if the setting is fully supported.
    pub limitation: &'static str,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DefaultValue {
    /// This version does not have the key.
    NoSuchKey,
    Null,
    Value(&'static str),
}

impl DefaultValue {
    pub fn is_value(self, text: &str) -> bool {
        matches!(self, Self::Value(value) if value == text)
    }
}

/// Selects a column of defaults in the tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VersionGroup {
    /// Kafka 2.3, ZooKeeper 3.4.
    Older,
    /// Kafka 2.5, ZooKeeper 3.6.
    Newer,
}

/// The names of the Kafka releases that have their own column of defaults in the settings table.
const KAFKA_COLUMNS: [(&str, VersionGroup); 2] =
    [("2.3", VersionGroup::Older), ("2.5", VersionGroup::Newer)];

impl VersionGroup {
    /// Returns `None` if the table has no column for this release.
    pub fn of_kafka(release: &KafkaRelease) -> Option<Self> {
        let column = KAFKA_COLUMNS.iter().find(|(name, _)| *name == release.name());
        column.map(|(_, group)| *group)
    }
}

impl ConfigKey {
    pub fn default_value(&self, version: VersionGroup) -> DefaultValue {
        self.defaults[version as usize]
    }
}

pub static KAFKA_KEYS: LazyLock<Vec<ConfigKey>> =
    LazyLock::new(|| parse_table(include_str!("keys/kafka.txt")));

/// The ZooKeeper settings, excluding `server.N` lines.
pub static ZOOKEEPER_KEYS: LazyLock<Vec<ConfigKey>> =
    LazyLock::new(|| parse_table(include_str!("keys/zookeeper.txt")));

fn parse_table(table: &'static str) -> Vec<ConfigKey> {
    table
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
        .map(|line| parse_key(line).unwrap_or_else(|| panic!("invalid table row: {line}")))
        .collect()
}

/// Parses a table row: `[*]key older newer full|part|no LIMITATION`.
fn parse_key(line: &'static str) -> Option<ConfigKey> {
    let (name, rest) = line.split_once(char::is_whitespace)?;
    let (older, rest) = rest.trim_start().split_once(char::is_whitespace)?;
    let (newer, rest) = rest.trim_start().split_once(char::is_whitespace)?;
    let (modelled, limitation) = rest.trim().split_once(' ').unwrap_or((rest.trim(), ""));
    let modelled = match modelled {
        "full" => Modelled::Fully,
        "part" => Modelled::Partly,
        "no" => Modelled::Not,
        _ => return None,
    };
    let newer = if newer == "=" { older } else { newer };
    Some(ConfigKey {
        name: name.trim_start_matches('*'),
        affects_failures: name.starts_with('*'),
        defaults: [older, newer].map(parse_default),
        modelled,
        limitation: limitation.trim(),
    })
}

fn parse_default(word: &'static str) -> DefaultValue {
    match word {
        "-" => DefaultValue::NoSuchKey,
        "null" => DefaultValue::Null,
        "\"\"" => DefaultValue::Value(""),
        word => DefaultValue::Value(word),
    }
}

#[cfg(test)]
mod tests {
    use broker::config::{self as kafka, ConfigWarning, KafkaConfig};
    use broker::mechanism::Mechanisms;
    use kafka_wire::release::table;
    use machine::SortedSet;
    use zookeeper::config::{ConfigErrorKind, ConfigWarningKind, QuorumPeerConfig, ZooCfgSyntax};

    use super::*;

    const VERSIONS: [(&KafkaRelease, VersionGroup); 2] =
        [(table::V2_3, VersionGroup::Older), (table::V2_5, VersionGroup::Newer)];

    #[test]
    fn keys_are_unique_and_have_a_limitation_unless_fully_modelled() {
        for keys in [&KAFKA_KEYS, &ZOOKEEPER_KEYS] {
            let names: SortedSet<_> = keys.iter().map(|key| key.name).collect();
            assert_eq!(names.len(), keys.len());
            for key in keys.iter() {
                let is_full = key.modelled == Modelled::Fully;
                assert_eq!(is_full, key.limitation.is_empty(), "{}", key.name);
            }
        }
    }

    /// The required settings, plus `key` set to `value`.
    fn with(required: &[(&str, &str)], key: &str, value: &str) -> Vec<(String, String)> {
        let others = required.iter().copied().filter(|(other, _)| *other != key);
        others.chain([(key, value)]).map(|(k, v)| (k.to_owned(), v.to_owned())).collect()
    }

    fn broker(
        release: &'static KafkaRelease,
        key: &str,
        value: &str,
    ) -> Result<(KafkaConfig, Vec<ConfigWarning>), kafka::ConfigError> {
        let required =
            [("zookeeper.connect", "zk:2181"), ("broker.id", "7"), ("log.dirs", "/logs")];
        KafkaConfig::from_properties(&with(&required, key, value), release, Mechanisms::of(release))
    }

    /// Whether the broker uses the setting. Returns `None` if the broker does not recognise it.
    fn is_used(
        release: &'static KafkaRelease,
        version: VersionGroup,
        key: &ConfigKey,
    ) -> Option<bool> {
        // For almost every setting, one of these values is valid and not the default.
        let values = "17 true false 1 0.25 compact gzip LogAppendTime PLAINTEXT://:1 \
                      A:SSL,PLAINTEXT:SSL SSL words";
        let selector = "org.apache.kafka.common.replica.RackAwareReplicaSelector";
        let values = if key.name == "replica.selector.class" { selector } else { values };
        let mut others =
            values.split(' ').filter(|value| !key.default_value(version).is_value(value));
        // A broker that rejects all these values must be using the setting.
        let Some((_, warnings)) = others.find_map(|value| broker(release, key.name, value).ok())
        else {
            return Some(true);
        };
        let about = warnings.iter().find_map(|warning| match warning {
            ConfigWarning::UnknownKey(name) if name == key.name => Some(None),
            ConfigWarning::NotModelled(name) if name == key.name => Some(Some(false)),
            _ => None,
        });
        about.unwrap_or(Some(true))
    }

    #[test]
    fn table_matches_the_settings_that_brokers_use() {
        let names: SortedSet<_> = KAFKA_KEYS.iter().map(|key| key.name).collect();
        for key in kafka::broker_keys_of(table::V2_5) {
            assert!(names.contains(key), "{key} is read by brokers and not in the table");
        }
        for (release, version) in VERSIONS {
            for key in KAFKA_KEYS.iter() {
                let expected = match key.default_value(version) {
                    DefaultValue::NoSuchKey if key.modelled != Modelled::Not => None,
                    _ => Some(key.modelled != Modelled::Not),
                };
                assert_eq!(is_used(release, version, key), expected, "{} in {release:?}", key.name);
                assert!(kafka::is_broker_key(key.name), "{}", key.name);
            }
        }
    }

    #[test]
    fn table_matches_broker_defaults() {
        for (release, version) in VERSIONS {
            // Start with a setting that has no effect, so that all others have their defaults.
            let (mut plain, _) = broker(release, "num.network.threads", "3").expect("it is valid");
            for key in KAFKA_KEYS.iter().filter(|key| key.name != "broker.id") {
                let DefaultValue::Value(value) = key.default_value(version) else { continue };
                let (mut config, _) = broker(release, key.name, value)
                    .unwrap_or_else(|error| panic!("{}={value}: {error}", key.name));
                (plain.originals, config.originals) = Default::default();
                assert_eq!(plain, config, "{} is {value} in {release:?}", key.name);
            }
        }
    }

    #[test]
    fn table_matches_the_settings_that_zookeeper_uses() {
        let release = zookeeper::release::table::V3_6_3;
        let syntax = ZooCfgSyntax::V3_5;
        let mechanisms = release.mechanisms();
        for key in ZOOKEEPER_KEYS.iter() {
            let value = match key.default_value(VersionGroup::Newer) {
                DefaultValue::Value(value) if !value.contains('~') => value,
                _ => "4000",
            };
            let lines = with(&[("dataDir", "/data"), ("clientPort", "2181")], key.name, value);
            let id = Some("1");
            let config = QuorumPeerConfig::from_properties_as(
                syntax,
                &lines,
                id,
                release,
                mechanisms.clone(),
            );
            let is_used = match &config {
                Ok((_, warnings)) => !warnings.iter().any(|warning| {
                    assert_ne!(warning.kind, ConfigWarningKind::Unknown, "{warning}");
                    warning.key == key.name && warning.kind == ConfigWarningKind::NotModelled
                }),
                Err(error) => error.kind == ConfigErrorKind::Refused,
            };
            assert_eq!(is_used, key.modelled != Modelled::Not, "{}: {config:?}", key.name);
        }
    }
}
