//! Changes to a node's Kafka version, settings or address that take effect when `start`, `restart`
//! or `roll` starts the node.

use broker::config::{PROTOCOL_VERSION, ProtocolVersion, broker_keys_of, is_broker_key};
use cluster::migration::MetadataMode;
use cluster::{Broker, Cluster, Origin, is_node_specific_key};
use kafka_wire::release::KafkaRelease;
use locales::{Message, message, verbatim};
use machine::SortedMap;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::file_context::{FileContext, Span};
use crate::generated_nodes::set_property;
use crate::table_reader::{TableReader, look_up};
use crate::topic::SettingsOf;
use crate::versions;

/// The settings that determine which cluster a node belongs to. The run's history assumes that they
/// never change.
const KEYS_OF_MEMBERSHIP: [&str; 4] = [
    "zookeeper.connect",
    "controller.quorum.voters",
    "controller.quorum.bootstrap.servers",
    "controller.listener.names",
];

/// A change to a node. The change persists across later restarts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct NodeChange {
    /// The name of the Kafka release that the node runs from now on.
    pub kafka_version: Option<String>,
    /// Changes to `server.properties`. A `None` value removes the property.
    pub kafka_config: SortedMap<String, Option<String>>,
    pub has_new_address: bool,
    /// The migration phase whose configuration is applied, before the changes in `kafka_config`.
    pub mode: Option<MetadataMode>,
}

impl NodeChange {
    /// Whether the change only applies to brokers and controllers.
    pub fn needs_kafka(&self) -> bool {
        self.kafka_version.is_some() || self.mode.is_some() || !self.kafka_config.is_empty()
    }

    /// Applies the change to `node`. `step` is the id of the step, which reports show as the origin
    /// of the changed settings.
    pub fn apply_to(&self, node: &mut Broker, cluster: &Cluster, step: &str) {
        if let Some(mode) = self.mode {
            mode.apply_to(node, cluster, &Origin::Derived(format!("step `{step}`")));
        }
        let release = self.kafka_version.as_deref().and_then(KafkaRelease::named);
        node.release = release.unwrap_or(node.release);
        for (key, value) in &self.kafka_config {
            match value {
                Some(value) => {
                    set_property(&mut node.properties, key, value, &format!("step `{step}`"))
                }
                None => node.properties.retain(|property| property.key != *key),
            }
        }
    }
}

impl NodeChange {
    /// Appends the change to the description of an action: `start kafka-1 in KRaft mode with
    /// Kafka 4.0, a new address`.
    pub fn describe(&self, action: Message) -> Message {
        let mode = self.mode.map(|mode| {
            let mode = match mode {
                MetadataMode::ZooKeeper => "ZooKeeper",
                MetadataMode::Migration => "migration",
                MetadataMode::KRaft => "KRaft",
            };
            message!("change-mode", "in {mode} mode")
        });
        let text = Message::join(std::iter::once(action).chain(mode), " ");
        let mut parts =
            Vec::from_iter(self.kafka_version.iter().map(|version| verbatim!("Kafka {version}")));
        parts.extend(self.kafka_config.iter().map(|(key, value)| match value {
            Some(value) => verbatim!("{key}={value}"),
            None => message!("change-to-default", "the default value of {key}"),
        }));
        parts.extend(self.has_new_address.then(|| message!("change-address", "a new address")));
        if parts.is_empty() {
            return text;
        }
        message!("step-with-change", "{@text} with {@change}", change = Message::join(parts, ", "))
    }
}

/// Reads a Kafka version, and returns the name of the release that models it.
pub(crate) fn read_release(
    fields: &mut TableReader<'_>,
    key: &'static str,
    description: &str,
    is_possible: fn(&KafkaRelease) -> bool,
) -> Option<String> {
    let (stated, release) = versions::read_kafka(fields, key, description, false, is_possible)?;
    if key == "kafka-version" {
        fields.cx.kafka_versions.borrow_mut().of_steps.push(stated);
    }
    Some(release.name().to_owned())
}

/// Reads the node change of a step; `None` if the step changes nothing.
pub(crate) fn read(fields: &mut TableReader<'_>) -> Option<Box<NodeChange>> {
    let cx = fields.cx;
    let mut change = NodeChange {
        kafka_version: read_release(
            fields,
            "kafka-version",
            "The Kafka version that the node runs from now on",
            is_upgrade_target,
        ),
        mode: fields.word(
            "mode",
            "The migration phase for which the node is configured",
            &MetadataMode::ALL.map(|mode| (mode.name(), mode)),
        ),
        kafka_config: SortedMap::new(),
        has_new_address: fields
            .flag("new-address", "Give the node a new IP address, like a replacement pod"),
    };
    let removed = fields.texts("remove-config", "Properties to remove from server.properties");
    let mut lines: Vec<_> = removed.into_iter().map(|key| (key.value, None, key.span)).collect();
    let schema = || json!({ "$ref": "#/$defs/broker-settings" });
    if let Some(value) =
        fields.value("kafka-config", "Properties to set in server.properties", schema)
    {
        let settings = SettingsOf::Brokers.read(value, "`kafka-config`", cx);
        let known = settings.into_iter().filter(|(key, _)| is_broker_key(key));
        lines.extend(known.map(|(key, value)| (key, Some(value.value), value.span)));
    }
    for (key, value, span) in lines {
        check_setting(&key, value.as_deref(), &span, cx);
        change.kafka_config.insert(key, value);
    }
    (change != NodeChange::default()).then(|| change.into())
}

/// Whether a restart can change a node to this release.
pub(crate) fn is_upgrade_target(release: &KafkaRelease) -> bool {
    release.broker.has_topic_ids
}

/// Checks a change that was not read from a file.
pub(crate) fn check(change: &NodeChange, fields: &TableReader<'_>) {
    if let Some(name) = &change.kafka_version {
        check_release(name, "kafka-version", is_upgrade_target, fields);
    }
    for (key, value) in &change.kafka_config {
        if value.is_some() && !is_broker_key(key) {
            SettingsOf::Brokers.check_key(&fields.locate("kafka-config", key.clone()), fields.cx);
        } else {
            check_setting(key, value.as_deref(), &fields.span, fields.cx);
        }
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
    look_up(&fields.locate(key, name.to_owned()), key, "E0107", &names, fields.cx);
}

/// Whether a step may give this setting a new value, if simulated nodes read it at all.
pub fn is_changeable(key: &str) -> bool {
    !is_node_specific_key(key) && !KEYS_OF_MEMBERSHIP.contains(&key)
}

/// Reports a setting that cannot be changed. `value` is `None` if it is removed.
fn check_setting(key: &str, value: Option<&str>, span: &Span, cx: &FileContext) {
    let message = format!("changing `{key}` is not simulated");
    if key == PROTOCOL_VERSION {
        if value.is_some_and(|version| {
            ProtocolVersion::parse(version).and_then(ProtocolVersion::release).is_none()
        }) {
            cx.error("E0108", span, message).help("use version 2.8 or later");
        }
    } else if !is_changeable(key) {
        cx.error("E0108", span, message).help(
            "a node's id, rack, listeners and directories are fixed; remove this key, or use \
                 `mode` to migrate the node",
        );
    } else if KafkaRelease::all().flat_map(broker_keys_of).all(|known| known != key) {
        cx.error("E0108", span, message)
            .help("simulated nodes ignore this property; remove it to test only the restart");
    }
}
