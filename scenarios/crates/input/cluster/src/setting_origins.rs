//! Describes every cluster setting: its value on each node, its origin, and how fully the simulator
//! supports it.

use broker::config::definition::{ConfigType, Scope};
use broker::config::{broker_keys_of, has_broker_key};
use kafka_wire::release::KafkaRelease;
use machine::SortedSet;
use report::inspect::{IgnoredSetting, InspectedSetting, Modelled, SettingValue, SettingsGroup};
use report::origin::Origin;
use zookeeper::config::{ConfigWarningKind, QuorumPeerConfig, ZooCfgSyntax};
use zookeeper::release::ZooKeeperRelease;

use crate::keys::{ConfigKey, DefaultValue, KAFKA_KEYS, VersionGroup, ZOOKEEPER_KEYS, kafka_key};
use crate::model::{CLUSTER_ID, Cluster, MYID, Property};
use crate::secrets::{MASK, is_harmless};
use crate::unknown::Fact;

/// The settings of all nodes, grouped by software and version: ZooKeeper first.
pub fn settings_by_version(cluster: &Cluster) -> Vec<SettingsGroup> {
    let servers = cluster.zookeepers.iter().map(|server| NodeSettings {
        name: &server.name,
        software: Software::ZooKeeper(server.release, server.syntax),
        properties: server.myid.iter().chain(&server.properties).collect(),
    });
    let brokers = cluster.kafka_nodes().map(|broker| NodeSettings {
        name: &broker.name,
        software: if broker.is_kraft() {
            Software::KRaft(broker.release)
        } else {
            Software::Kafka(broker.release)
        },
        properties: broker.given_cluster_id.iter().chain(&broker.properties).collect(),
    });
    let mut groups: Vec<Vec<NodeSettings<'_>>> = Vec::new();
    for node in servers.chain(brokers) {
        match groups.iter_mut().find(|group| group[0].software == node.software) {
            Some(group) => group.push(node),
            None => groups.push(vec![node]),
        }
    }
    let mut groups = Vec::from_iter(groups.iter().map(|nodes| settings_group(nodes)));
    for setting in groups.iter_mut().flat_map(|group| &mut group.settings) {
        let unknown = cluster
            .unknown(&Fact::Setting(setting.key.clone()))
            .or(cluster.unknown(&Fact::Settings));
        for entry in &mut setting.values {
            // Such a default is only the simulation's placeholder.
            if unknown.is_some() && matches!(entry.origins[..], [Origin::Default(_)]) {
                entry.value = None;
                entry.origins = vec![Origin::Unknown];
            }
        }
    }
    groups
}

/// The keys that affect at least one simulated node. None of them holds a secret.
pub fn modelled_keys(cluster: &Cluster) -> SortedSet<String> {
    let settings = settings_by_version(cluster).into_iter().flat_map(|group| group.settings);
    settings
        .filter(|setting| matches!(setting.modelled, Modelled::Fully | Modelled::Partly))
        .map(|setting| setting.key)
        .collect()
}

/// The software and version, which determine the known settings and their defaults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Software {
    ZooKeeper(&'static ZooKeeperRelease, ZooCfgSyntax),
    /// A broker in ZooKeeper mode.
    Kafka(&'static KafkaRelease),
    KRaft(&'static KafkaRelease),
}

impl Software {
    fn keys(self) -> &'static [ConfigKey] {
        match self {
            Self::ZooKeeper(..) => &ZOOKEEPER_KEYS,
            Self::Kafka(_) | Self::KRaft(_) => &KAFKA_KEYS,
        }
    }

    /// The display name, such as `Kafka 2.5`.
    fn name(self) -> String {
        match self {
            Self::ZooKeeper(release, _) => format!("ZooKeeper {release}"),
            Self::Kafka(release) | Self::KRaft(release) => format!("Kafka {release}"),
        }
    }

    /// Whether the key is a ZooKeeper-mode setting on a KRaft node, or vice versa.
    fn is_of_other_mode(self, name: &str) -> bool {
        let prefixes = match self {
            Self::ZooKeeper(..) => return false,
            Self::Kafka(_) => {
                "broker.heartbeat. broker.session. controller.listener. controller.quorum. \
                 initial.broker. metadata. process.roles unclean.leader.election.interval."
            }
            Self::KRaft(_) => {
                "broker.id. controlled.shutdown.max. controlled.shutdown.retry. \
                 leader.imbalance.per. reserved.broker. zookeeper."
            }
        };
        prefixes.split(' ').any(|prefix| name.starts_with(prefix))
    }

    /// The documented key and its default; `None` if this version does not have it.
    fn key(self, name: &str) -> Option<(&'static ConfigKey, DefaultValue)> {
        let key = self.keys().iter().find(|key| key.name == name)?;
        let default = match self {
            Self::ZooKeeper(_, ZooCfgSyntax::V3_4) => key.default_value(VersionGroup::Older),
            Self::ZooKeeper(_, ZooCfgSyntax::V3_5) => key.default_value(VersionGroup::Newer),
            Self::Kafka(_) | Self::KRaft(_) if self.is_of_other_mode(name) => return None,
            Self::Kafka(release) | Self::KRaft(release) => {
                let default = Scope::Broker.definition(name, release.into())?.default;
                default.map_or(DefaultValue::Null, DefaultValue::Value)
            }
        };
        (default != DefaultValue::NoSuchKey).then_some((key, default))
    }

    /// How fully an undocumented key is simulated, based on the node's configuration warnings.
    fn modelled_if_undocumented(self, key: &str, value: &str) -> (Modelled, String) {
        let fully = (Modelled::Fully, String::new());
        match self {
            Self::ZooKeeper(..) if key == MYID => fully,
            _ if key == CLUSTER_ID => fully,
            Self::ZooKeeper(release, syntax) => {
                // Parse a minimal configuration that has this key.
                let lines = [("dataDir", "/data"), ("clientPort", "2181"), (key, value)]
                    .map(|(key, value)| (key.to_owned(), value.to_owned()));
                let id = Some("1");
                let mechanisms = release.mechanisms();
                let config =
                    QuorumPeerConfig::from_properties_as(syntax, &lines, id, release, mechanisms);
                let warnings = config.map(|(_, warnings)| warnings).unwrap_or_default();
                let warning = warnings.into_iter().find(|warning| warning.key == key);
                match warning.map(|warning| (warning.kind, warning.message)) {
                    Some((ConfigWarningKind::Unknown, message)) => (Modelled::Ignored, message),
                    Some((ConfigWarningKind::NotModelled, message)) => (Modelled::Not, message),
                    _ => fully,
                }
            }
            Self::Kafka(release) | Self::KRaft(release) => {
                let (modelled, limitation) = if !has_broker_key(key, release) {
                    (Modelled::Ignored, "not a Kafka setting; a plug-in may read it")
                } else if broker_keys_of(release).all(|known| known != key) {
                    let row = kafka_key(key).map(|row| row.limitation);
                    (Modelled::Not, row.unwrap_or("valid Kafka setting, but not modelled"))
                } else if self.is_of_other_mode(key) {
                    (Modelled::Not, "does not apply in this node's mode (ZooKeeper or KRaft)")
                } else {
                    return fully;
                };
                (modelled, limitation.to_owned())
            }
        }
    }
}

struct NodeSettings<'c> {
    name: &'c str,
    software: Software,
    /// The node's settings in file order, with `myid` first.
    properties: Vec<&'c Property>,
}

impl<'c> NodeSettings<'c> {
    /// The lines that set a key. The last one in the file comes first, because it takes precedence.
    fn lines(&self, key: &str) -> impl Iterator<Item = &'c Property> {
        self.properties.iter().rev().copied().filter(move |property| property.key.trim() == key)
    }
}

fn settings_group(nodes: &[NodeSettings<'_>]) -> SettingsGroup {
    let software = nodes[0].software;
    let mut names: Vec<&str> = Vec::new();
    for property in nodes.iter().flat_map(|node| &node.properties) {
        let name = property.key.trim();
        if !names.contains(&name) {
            names.push(name);
        }
    }

    let mut settings = Vec::new();
    for name in &names {
        let mut setting = describe_setting(nodes, name);
        let mut overridden = overridden_lines(nodes, name);
        // Mask the values of unknown keys, such as plug-in settings, because they may be secrets.
        let is_documented = software.key(name).is_some_and(|(key, _)| !key.is_from_prefix);
        if !is_documented && is_unknown(nodes, name, setting.modelled) {
            mask_values(&mut setting);
            if let Some(overridden) = &mut overridden {
                mask_values(overridden);
            }
        }
        settings.push(setting);
        if let Some(overridden) = overridden {
            settings.push(overridden);
        }
    }

    // `broker.id` and `node.id` default to each other.
    let id_keys = ["broker.id", "node.id"];
    let has_id = names.iter().any(|name| id_keys.contains(name));
    for ConfigKey { name, .. } in software.keys() {
        let is_set = names.contains(name) || (has_id && id_keys.contains(name));
        if !is_set && software.key(name).is_some() {
            settings.push(describe_setting(nodes, name));
        }
    }

    let nodes = nodes.iter().map(|node| node.name.to_owned()).collect();
    SettingsGroup { version: software.name(), nodes, settings }
}

/// Whether an undocumented key may hold arbitrary values, including secrets.
fn is_unknown(nodes: &[NodeSettings<'_>], name: &str, modelled: Modelled) -> bool {
    let mut lines = nodes.iter().flat_map(|node| node.lines(name));
    match (modelled, nodes[0].software) {
        (Modelled::Ignored, _) => true,
        (Modelled::Not, Software::Kafka(_) | Software::KRaft(_)) => {
            !has_no_secret(name)
                && !is_harmless(name)
                && !lines.all(|line| is_number_or_bool(line.value.trim()))
        }
        _ => false,
    }
}

/// Whether Kafka defines a broker setting, and it is no password and is not about security.
fn has_no_secret(name: &str) -> bool {
    let latest = KafkaRelease::LATEST.into();
    let definition = Scope::Broker.setting(name).map(|setting| setting.nearest(latest));
    definition.is_some_and(|definition| definition.config_type != ConfigType::Password)
        && !name.split('.').any(|word| matches!(word, "sasl" | "ssl"))
}

fn is_number_or_bool(text: &str) -> bool {
    text.parse::<i64>().is_ok() || text.parse::<bool>().is_ok()
}

fn mask_values(setting: &mut InspectedSetting) {
    for value in setting.values.iter_mut().filter_map(|entry| entry.value.as_mut()) {
        MASK.clone_into(value);
    }
}

/// The variables and fields that have no effect. Their values are masked, because most are unknown
/// to the importer and could be secrets.
pub fn ignored_settings(cluster: &Cluster) -> Vec<IgnoredSetting> {
    let mut settings = cluster.ignored_settings.clone();
    for setting in &mut settings {
        // Compose's obsolete `version` field is common and never a secret.
        if !setting.value.is_empty() && setting.name != "version" {
            MASK.clone_into(&mut setting.value);
        }
    }
    settings
}

/// Describes one key on all nodes.
fn describe_setting(nodes: &[NodeSettings<'_>], name: &str) -> InspectedSetting {
    let software = nodes[0].software;
    let key = software.key(name);
    let default = match key {
        // Spaces separate the columns of the key tables, so values contain `~` instead.
        Some((_, DefaultValue::Value(value))) => Some(value.replace('~', " ")),
        _ => None,
    };

    let mut values = Vec::new();
    for node in nodes {
        match node.lines(name).next() {
            Some(line) => add_value(&mut values, node, Some(line.value.trim()), Some(&line.origin)),
            None => {
                let origin = key.map(|_| Origin::Default(software.name()));
                add_value(&mut values, node, default.as_deref(), origin.as_ref());
            }
        }
    }

    let lines: Vec<&Property> = nodes.iter().filter_map(|node| node.lines(name).next()).collect();
    let (modelled, limitation) = match key {
        Some((key, _)) => (key.modelled(), key.limitation.to_owned()),
        None => {
            let value = lines.first().map_or("", |line| line.value.trim());
            software.modelled_if_undocumented(name, value)
        }
    };
    // A value that only the image sets, and that equals the default, was not the user's choice.
    let is_default = lines.iter().all(|line| {
        let is_image = matches!(line.origin, Origin::Image { .. });
        is_image && key.is_some_and(|(_, usual)| usual.is_value(line.value.trim()))
    });
    let is_member = name == MYID || name.starts_with("server.");

    InspectedSetting {
        key: name.to_owned(),
        values,
        is_set: !lines.is_empty(),
        is_default,
        affects_failures: key.is_some_and(|(key, _)| key.affects_failures) || is_member,
        modelled,
        limitation,
    }
}

/// Describes the lines that a later line on the same node overrides. They are listed as a separate
/// setting.
fn overridden_lines(nodes: &[NodeSettings<'_>], name: &str) -> Option<InspectedSetting> {
    let mut values = Vec::new();
    for node in nodes {
        for line in node.lines(name).skip(1) {
            add_value(&mut values, node, Some(line.value.trim()), Some(&line.origin));
        }
    }
    if values.is_empty() {
        return None;
    }
    Some(InspectedSetting {
        key: name.to_owned(),
        values,
        is_set: true,
        is_default: false,
        affects_failures: false,
        modelled: Modelled::Ignored,
        limitation: "overridden by a later line".to_owned(),
    })
}

/// Records a node's value, grouping it with other nodes that have the same value.
fn add_value(
    values: &mut Vec<SettingValue>,
    node: &NodeSettings<'_>,
    value: Option<&str>,
    origin: Option<&Origin>,
) {
    let Some(entry) = values.iter_mut().find(|entry| entry.value.as_deref() == value) else {
        values.push(SettingValue {
            nodes: vec![node.name.to_owned()],
            value: value.map(str::to_owned),
            origins: origin.into_iter().cloned().collect(),
        });
        return;
    };
    entry.nodes.push(node.name.to_owned());
    if let Some(origin) = origin
        && !entry.origins.contains(origin)
    {
        entry.origins.push(origin.clone());
    }
}
