//! Changes to a node's version, settings or address that take effect when `start`, `restart` or
//! `roll` starts the node. The keys are `kafka-version`, `zookeeper-version`, `mode`,
//! `kafka-config`, `zookeeper-config`, `remove-config` and `new-address`.

use broker::config::{PROTOCOL_VERSION, ProtocolVersion, broker_keys_of, is_broker_key};
use cluster::migration::MetadataMode;
use cluster::{Broker, Cluster, Origin, Property, Version, ZooKeeper, is_node_specific_key};
use kafka_wire::release::KafkaRelease;
use locales::{Message, message, verbatim};
use machine::SortedMap;
use report::diagnostic_code::ScenarioCode::{UnknownConfig, UnsupportedVersion};
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::cluster::generated_nodes::set_property;
use crate::cluster::topic::SettingsOf;
use crate::cluster::{versions, zoo_cfg};
use crate::syntax::file_context::{FileContext, Located, Span};
use crate::syntax::table_reader::{TableReader, look_up};
use crate::syntax::table_writer::{Table, Value};

/// The settings that determine which cluster a node belongs to. The run's history assumes that they
/// never change.
const KEYS_OF_MEMBERSHIP: [&str; 2] = ["zookeeper.connect", "controller.listener.names"];

/// The settings through which a KRaft node finds the voters.
const KEYS_OF_VOTERS: [&str; 2] =
    ["controller.quorum.voters", "controller.quorum.bootstrap.servers"];

/// A change to a node. The change persists across later restarts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct NodeChange {
    /// The Kafka version that the node runs from now on, such as `4.3` or `4.3.1`.
    pub kafka_version: Option<String>,
    /// The same for a ZooKeeper server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zookeeper_version: Option<String>,
    /// Changes to `server.properties`. A `None` value removes the property.
    pub kafka_config: SortedMap<String, Option<String>>,
    /// Changes to `zoo.cfg`. A `None` value removes the setting.
    #[serde(default, skip_serializing_if = "SortedMap::is_empty")]
    pub zookeeper_config: SortedMap<String, Option<String>>,
    pub has_new_address: bool,
    /// The migration phase whose configuration is applied, before the changes in `kafka_config`.
    pub mode: Option<MetadataMode>,
}

impl NodeChange {
    /// The new version of Kafka or ZooKeeper.
    pub fn version(&self) -> Option<Version> {
        self.kafka_version.as_ref().or(self.zookeeper_version.as_ref())?.parse().ok()
    }

    /// The release that models the new Kafka version.
    pub(crate) fn kafka_release(&self) -> Option<&'static KafkaRelease> {
        versions::kafka_model(self.kafka_version.as_ref()?, false)
    }

    /// Whether the change only applies to brokers and controllers.
    pub fn needs_kafka(&self) -> bool {
        self.kafka_version.is_some() || self.mode.is_some() || !self.kafka_config.is_empty()
    }

    /// Whether the change only applies to ZooKeeper servers.
    pub fn needs_zookeeper(&self) -> bool {
        self.zookeeper_version.is_some() || !self.zookeeper_config.is_empty()
    }

    /// Whether the change gives the node another list of ZooKeeper servers or KRaft voters.
    pub fn changes_voters(&self) -> bool {
        self.kafka_config.keys().any(|key| KEYS_OF_VOTERS.contains(&key.as_str()))
            || self.zookeeper_config.keys().any(|key| zoo_cfg::defines_members(key))
    }

    /// Like [`Self::apply_to`], for a ZooKeeper server.
    pub fn apply_to_server(&self, server: &mut ZooKeeper, step: &str) {
        let release = self.zookeeper_version.as_deref().and_then(versions::zookeeper_model);
        server.release = release.unwrap_or(server.release);
        edit(&mut server.properties, &self.zookeeper_config, step);
    }

    /// Applies the change to `node`. `step` is the id of the step, which reports show as the origin
    /// of the changed settings.
    pub fn apply_to(&self, node: &mut Broker, cluster: &Cluster, step: &str) {
        if let Some(mode) = self.mode {
            mode.apply_to(node, cluster, &Origin::Derived(format!("step `{step}`")));
        }
        node.release = self.kafka_release().unwrap_or(node.release);
        edit(&mut node.properties, &self.kafka_config, step);
    }
}

fn edit(properties: &mut Vec<Property>, lines: &SortedMap<String, Option<String>>, step: &str) {
    for (key, value) in lines {
        match value {
            Some(value) => set_property(properties, key, value, &format!("step `{step}`")),
            None => properties.retain(|property| property.key != *key),
        }
    }
}

impl NodeChange {
    /// Appends the change to the description of an action: `start kafka-1 in KRaft mode with
    /// Kafka 4.0, a new address`.
    pub fn describe(&self, action: Message) -> Message {
        let mut words = vec![action];
        if let Some(mode) = self.mode {
            let mode = match mode {
                MetadataMode::ZooKeeper => "ZooKeeper",
                MetadataMode::Migration => "migration",
                MetadataMode::KRaft => "KRaft",
            };
            words.push(message!("change-mode", "in {mode} mode"));
        }
        let text = Message::join(words, " ");

        let mut parts = Vec::new();
        if let Some(version) = &self.kafka_version {
            parts.push(verbatim!("Kafka {version}"));
        }
        if let Some(version) = &self.zookeeper_version {
            parts.push(verbatim!("ZooKeeper {version}"));
        }
        let lines = self.kafka_config.iter().chain(&self.zookeeper_config);
        parts.extend(lines.map(|(key, value)| match value {
            Some(value) => verbatim!("{key}={value}"),
            None if zoo_cfg::defines_members(key) || KEYS_OF_VOTERS.contains(&key.as_str()) => {
                message!("change-removed", "no {key}")
            }
            None => message!("change-to-default", "the default value of {key}"),
        }));
        if self.has_new_address {
            parts.push(message!("change-address", "a new address"));
        }

        if parts.is_empty() {
            return text;
        }
        message!("step-with-change", "{@text} with {@change}", change = Message::join(parts, ", "))
    }
}

/// Reads the version of a feature upgrade, and returns the name of the release that models it.
pub(crate) fn read_release(
    fields: &mut TableReader<'_>,
    key: &'static str,
    description: &str,
    is_possible: fn(&KafkaRelease) -> bool,
) -> Option<String> {
    let (stated, release) = versions::read_kafka(fields, key, description, false, is_possible)?;
    fields.cx.kafka_versions.borrow_mut().of_feature_upgrades.push(stated);
    Some(release.name().to_owned())
}

/// Reads the node change of a step; `None` if the step changes nothing.
pub(crate) fn read(fields: &mut TableReader<'_>) -> Option<Box<NodeChange>> {
    let cx = fields.cx;
    let mut change = NodeChange {
        kafka_version: versions::read_kafka(
            fields,
            "kafka-version",
            "The Kafka version that the node runs from now on",
            false,
            is_upgrade_target,
        )
        .map(|(version, _)| version.to_string()),
        zookeeper_version: versions::read_zookeeper(
            fields,
            "zookeeper-version",
            "The ZooKeeper version that the server runs from now on. Needs `--engine apache`",
        )
        .map(|version| version.to_string()),
        mode: fields.word(
            "mode",
            "The migration phase for which the node is configured",
            &MetadataMode::ALL.map(|mode| (mode.name(), mode)),
        ),
        kafka_config: SortedMap::new(),
        zookeeper_config: SortedMap::new(),
        has_new_address: fields
            .flag("new-address", "Give the node a new IP address, like a replacement pod"),
    };

    // `remove-config` covers both files. The keys that zoo.cfg does not claim are Kafka's.
    let description = "Properties to remove from server.properties or zoo.cfg";
    let mut removed = fields.texts("remove-config", description);
    for key in removed.extract_if(.., |key| zoo_cfg::is_known(key)) {
        zoo_cfg::check_changeable(&key, cx);
        change.zookeeper_config.insert(key.value, None);
    }
    for (key, value) in zoo_cfg::read(fields, "Settings to change in zoo.cfg") {
        zoo_cfg::check_changeable(&Located { value: key.clone(), span: value.span }, cx);
        change.zookeeper_config.insert(key, Some(value.value));
    }

    let description = "Properties to set in server.properties";
    let written =
        fields.value("kafka-config", description, || json!({ "$ref": "#/$defs/broker-settings" }));
    let settings = match written {
        Some(value) => SettingsOf::Brokers.read(value, "`kafka-config`", cx),
        None => SortedMap::new(),
    };
    for key in removed {
        SettingsOf::Brokers.check_key(&key, cx);
        check_setting(&key, None, &key.span, cx);
        change.kafka_config.insert(key.value, None);
    }
    for (key, Located { value, span }) in settings {
        check_setting(&key, Some(&value), &span, cx);
        change.kafka_config.insert(key, Some(value));
    }

    if change == NodeChange::default() { None } else { Some(Box::new(change)) }
}

/// Whether a restart can change a node to this release.
pub(crate) fn is_upgrade_target(release: &KafkaRelease) -> bool {
    release.broker.has_topic_ids
}

/// Checks a change that was not read from a file.
pub(crate) fn check(change: &NodeChange, fields: &TableReader<'_>) {
    if let Some(name) = &change.kafka_version
        && !change.kafka_release().is_some_and(is_upgrade_target)
    {
        check_release(name, "kafka-version", is_upgrade_target, fields);
    }
    for key in change.zookeeper_config.keys() {
        let key = fields.locate("zookeeper-config", key.clone());
        zoo_cfg::check_key(&key, fields.cx);
        zoo_cfg::check_changeable(&key, fields.cx);
    }
    for (key, value) in &change.kafka_config {
        SettingsOf::Brokers.check_key(&fields.locate("kafka-config", key.clone()), fields.cx);
        check_setting(key, value.as_deref(), &fields.span, fields.cx);
    }
}

/// Reports a name that [`read_release`] would reject.
pub(crate) fn check_release(
    name: &str,
    key: &str,
    is_possible: fn(&KafkaRelease) -> bool,
    fields: &TableReader<'_>,
) {
    let releases = KafkaRelease::all().filter(|release| is_possible(release));
    let names: Vec<_> = releases.map(|release| (release.name(), ())).collect();
    look_up(&fields.locate(key, name.to_owned()), key, UnsupportedVersion, &names, fields.cx);
}

/// Whether a new value for this setting leaves a node's identity and its quorum as they are.
pub fn is_ordinary_setting(key: &str) -> bool {
    is_changeable(key) && !KEYS_OF_VOTERS.contains(&key)
}

/// Whether a step may give this setting a new value, if simulated nodes read it at all.
fn is_changeable(key: &str) -> bool {
    if KEYS_OF_VOTERS.contains(&key) {
        return true;
    }
    !is_node_specific_key(key) && !KEYS_OF_MEMBERSHIP.contains(&key)
}

/// Reports a setting that cannot be changed. `value` is `None` if it is removed.
fn check_setting(key: &str, value: Option<&str>, span: &Span, cx: &FileContext) {
    let message = format!("changing `{key}` is not simulated");
    if key == PROTOCOL_VERSION {
        if value.is_some_and(|version| {
            ProtocolVersion::parse(version).and_then(ProtocolVersion::release).is_none()
        }) {
            cx.error(UnknownConfig, span, message).help("use version 2.8 or later");
        }
    } else if !is_changeable(key) {
        cx.error(UnknownConfig, span, message).help(
            "a node's id, rack, listeners and directories are fixed; remove this key, or use \
                 `mode` to migrate the node",
        );
    } else if is_broker_key(key) && key.split('.').any(|word| matches!(word, "ssl" | "sasl")) {
        cx.error(UnknownConfig, span, message)
            .help("no engine uses TLS or SASL; remove this key to test only the restart");
    }
}

/// Whether the model's nodes react to a new value for this setting.
pub(crate) fn is_simulated(key: &str) -> bool {
    key == PROTOCOL_VERSION
        || KafkaRelease::all().flat_map(broker_keys_of).any(|known| known == key)
}

pub(crate) fn write(change: &NodeChange, table: &mut Table) {
    table.optional("kafka-version", change.kafka_version.as_ref());
    table.optional("zookeeper-version", change.zookeeper_version.as_ref());
    table.optional("mode", change.mode.map(|mode| mode.name()));
    let mut removed = Vec::new();
    for (name, lines, is_kafka) in [
        ("kafka-config", &change.kafka_config, true),
        ("zookeeper-config", &change.zookeeper_config, false),
    ] {
        let set = lines.iter().filter_map(|(key, value)| Some((key, value.as_ref()?)));
        let set = set.map(|(key, value)| (key, Value::setting(value, is_kafka)));
        table.unless_empty(name, set.collect::<Table>());
        removed.extend(lines.iter().filter(|(_, value)| value.is_none()).map(|(key, _)| key));
    }
    table.unless_empty("remove-config", Value::texts(removed));
    table.flag("new-address", change.has_new_address);
}
