//! How fully each setting is simulated, and the defaults of ZooKeeper. The tables are in `keys/`.
//! Tests compare them with the simulated servers.

use std::sync::LazyLock;

use broker::config;
use broker::config::definition::Scope;
use kafka_wire::release::KafkaRelease;
use machine::SortedMap;
use report::inspect::Modelled;

#[derive(Clone, Copy, Debug)]
pub struct ConfigKey {
    pub name: &'static str,
    /// Whether the setting affects the outcome of failures.
    pub affects_failures: bool,
    /// The default value for each [`VersionGroup`]; only for ZooKeeper.
    defaults: [DefaultValue; 2],
    pub class: Class,
    /// Whether the row is derived from that of a prefix, so that nobody has assessed its values.
    pub is_from_prefix: bool,
    /// What is not simulated, or why that is irrelevant; empty if the setting is fully supported.
    pub limitation: &'static str,
}

/// What the model does with a setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Class {
    Modelled,
    PartlyModelled,
    /// Not modelled, and no verdict depends on it.
    Irrelevant,
    NotModelled,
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

/// Selects a column of defaults in the table of ZooKeeper.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VersionGroup {
    /// ZooKeeper 3.4.
    Older,
    /// ZooKeeper 3.6.
    Newer,
}

impl ConfigKey {
    pub fn default_value(&self, version: VersionGroup) -> DefaultValue {
        self.defaults[version as usize]
    }

    pub fn modelled(&self) -> Modelled {
        match self.class {
            Class::Modelled => Modelled::Fully,
            Class::PartlyModelled => Modelled::Partly,
            Class::Irrelevant | Class::NotModelled => Modelled::Not,
        }
    }
}

/// The rows for broker settings. A name that ends in a dot is a prefix, and also gives a row to
/// each setting below it that the broker does not read.
pub static KAFKA_KEYS: LazyLock<Vec<ConfigKey>> = LazyLock::new(|| {
    let mut rows = parse_table(include_str!("keys/kafka.txt"), false);
    let written = by_name(&rows);
    let is_read = |name| KafkaRelease::all().any(|release| config::is_modelled_key(name, release));
    for name in Scope::Broker.names().filter(|name| !is_read(name)) {
        let prefix = most_specific(&written, name).filter(|row| row.name != name);
        rows.extend(prefix.map(|row| ConfigKey { name, is_from_prefix: true, ..*row }));
    }
    rows
});

/// The ZooKeeper settings, excluding `server.N` lines.
pub static ZOOKEEPER_KEYS: LazyLock<Vec<ConfigKey>> =
    LazyLock::new(|| parse_table(include_str!("keys/zookeeper.txt"), true));

/// The row that applies to a broker setting.
pub fn kafka_key(name: &str) -> Option<&'static ConfigKey> {
    static BY_NAME: LazyLock<SortedMap<&str, ConfigKey>> = LazyLock::new(|| by_name(&KAFKA_KEYS));
    most_specific(&BY_NAME, name)
}

/// The row that applies to a producer or consumer property.
pub fn client_key(name: &str) -> Option<&'static ConfigKey> {
    static BY_NAME: LazyLock<SortedMap<&str, ConfigKey>> =
        LazyLock::new(|| by_name(&parse_table(include_str!("keys/clients.txt"), false)));
    most_specific(&BY_NAME, name)
}

fn by_name(keys: &[ConfigKey]) -> SortedMap<&'static str, ConfigKey> {
    keys.iter().map(|key| (key.name, *key)).collect()
}

fn most_specific<'k>(
    keys: &'k SortedMap<&'static str, ConfigKey>,
    name: &str,
) -> Option<&'k ConfigKey> {
    let prefixes = name.rmatch_indices('.').map(|(dot, _)| &name[..=dot]);
    std::iter::once(name).chain(prefixes).find_map(|name| keys.get(name))
}

fn parse_table(table: &'static str, has_defaults: bool) -> Vec<ConfigKey> {
    let rows = table.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    rows.map(|row| parse_key(row, has_defaults).unwrap_or_else(|| panic!("invalid row: {row}")))
        .collect()
}

/// Parses a table row: `[*]key [older newer] CLASS LIMITATION`.
fn parse_key(mut rest: &'static str, has_defaults: bool) -> Option<ConfigKey> {
    let mut next_word = || {
        let word;
        (word, rest) = rest.trim_start().split_once(' ').unwrap_or((rest.trim_start(), ""));
        word
    };
    let name = next_word();
    let (older, newer) = if has_defaults { (next_word(), next_word()) } else { ("-", "-") };
    let class = match next_word() {
        "full" => Class::Modelled,
        "part" => Class::PartlyModelled,
        "irrelevant" => Class::Irrelevant,
        "no" => Class::NotModelled,
        _ => return None,
    };
    let newer = if newer == "=" { older } else { newer };
    Some(ConfigKey {
        name: name.trim_start_matches('*'),
        affects_failures: name.starts_with('*'),
        defaults: [older, newer].map(parse_default),
        class,
        is_from_prefix: false,
        limitation: rest.trim(),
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
    use broker::config::definition::{ConfigType, Scope};
    use broker::config::{self as kafka, KafkaConfig};
    use broker::mechanism::Mechanisms;
    use kafka_wire::release::KafkaRelease;
    use machine::SortedSet;
    use zookeeper::config::{ConfigErrorKind, ConfigWarningKind, QuorumPeerConfig, ZooCfgSyntax};

    use super::*;

    #[test]
    fn keys_are_unique_and_have_a_limitation_unless_fully_modelled() {
        for keys in [&KAFKA_KEYS, &ZOOKEEPER_KEYS] {
            let names: SortedSet<_> = keys.iter().map(|key| key.name).collect();
            assert_eq!(names.len(), keys.len());
            for key in keys.iter() {
                let is_full = key.class == Class::Modelled;
                assert_eq!(is_full, key.limitation.is_empty(), "{}", key.name);
            }
        }
    }

    /// The required settings, plus `key` set to `value`.
    fn with(required: &[(&str, &str)], key: &str, value: &str) -> Vec<(String, String)> {
        let others = required.iter().copied().filter(|(other, _)| *other != key);
        others.chain([(key, value)]).map(|(k, v)| (k.to_owned(), v.to_owned())).collect()
    }

    /// What a simulated broker makes of a setting, without the text that it keeps for clients.
    fn broker(release: &'static KafkaRelease, key: &str, value: &str) -> Option<KafkaConfig> {
        let required = if key.ends_with("migration.min.batch.size") {
            &[
                ("process.roles", "controller"),
                ("node.id", "7"),
                ("controller.quorum.voters", "7@a:2"),
                ("controller.listener.names", "CONTROLLER"),
                ("listeners", "CONTROLLER://a:2"),
                ("zookeeper.connect", "zk:2181"),
                ("zookeeper.metadata.migration.enable", "true"),
            ][..]
        } else if release.has_kraft()
            && !key.starts_with("zookeeper.")
            && !key.starts_with("reserved.")
        {
            &[
                ("process.roles", "broker,controller"),
                ("node.id", "7"),
                ("controller.quorum.voters", "7@a:2"),
                ("controller.listener.names", "CONTROLLER"),
                ("listeners", "PLAINTEXT://a:1,CONTROLLER://a:2"),
            ][..]
        } else {
            &[("zookeeper.connect", "zk:2181"), ("broker.id", "7")]
        };
        let properties = with(required, key, value);
        let (mut config, _) =
            KafkaConfig::from_properties(&properties, release, Mechanisms::of(release)).ok()?;
        config.originals.clear();
        Some(config)
    }

    /// For every setting and a value other than its default, the broker changes or refuses to
    /// start, or the setting is irrelevant for a stated reason, or it prevents a PASS.
    #[test]
    fn every_setting_is_honoured_irrelevant_or_prevents_a_pass() {
        let mut ignored = Vec::new();
        for release in KafkaRelease::all() {
            for name in Scope::Broker.names() {
                let Some(definition) = Scope::Broker.definition(name, release.into()) else {
                    continue;
                };
                let values = match definition.config_type {
                    ConfigType::Boolean => &["true", "false"][..],
                    ConfigType::Double => &["0.25"],
                    ConfigType::Short | ConfigType::Int | ConfigType::Long => &["17", "17000001"],
                    _ => &["compact", "gzip", "LogAppendTime", "SSL", "consumer", "0.10.2", "a.B"],
                };
                let is_valid = |value: &&&str| {
                    definition.default != Some(**value) && definition.check(name, value).is_ok()
                };
                let Some(value) = values.iter().rfind(is_valid) else { continue };
                let plain = broker(release, name, definition.default.unwrap_or_default());
                // An upper bound has an effect only once another setting exceeds it.
                let is_bound = definition.config_type == ConfigType::Int && name.contains(".max.");
                let is_honoured = plain.is_none()
                    || broker(release, name, value) != plain
                    || is_bound
                        && broker(release, name, "3").is_none()
                        && definition.check(name, "3").is_ok();
                let is_explained = kafka_key(name).is_some_and(|key| {
                    matches!(key.class, Class::Irrelevant | Class::PartlyModelled)
                });
                let prevents_pass =
                    crate::unmodelled::limitation(Scope::Broker, name, value, release).is_some();
                if !(is_honoured || is_explained || prevents_pass) {
                    ignored.push(format!("{name}={value} on {release}"));
                }
            }
        }
        assert!(ignored.is_empty(), "{ignored:#?}");
    }

    #[test]
    fn a_row_is_modelled_only_if_brokers_read_its_key() {
        for key in KAFKA_KEYS.iter().filter(|key| kafka::is_listed_key(key.name)) {
            let is_read = KafkaRelease::all()
                .any(|release| kafka::is_modelled_key(key.name, release))
                && !kafka::is_only_validated(key.name);
            if key.class != Class::PartlyModelled {
                assert_eq!(is_read, key.class == Class::Modelled, "{}", key.name);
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
            assert_eq!(is_used, key.modelled() != Modelled::Not, "{}: {config:?}", key.name);
        }
    }
}
