//! What is different about a node when a `restart` starts it: its release, settings or address.

use broker::config::{PROTOCOL_VERSION, ProtocolVersion, broker_keys_of, is_broker_key};
use cluster::migration::MetadataMode;
use cluster::{Broker, Cluster, Origin, is_key_of_one_node};
use kafka_wire::release::KafkaRelease;
use locales::{Message, message, verbatim};
use machine::SortedMap;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::file_context::{FileContext, Span};
use crate::generated_nodes::set_property;
use crate::table_reader::{TableReader, look_up};
use crate::topic::SettingsOf;

/// They decide to which cluster a node belongs, which the history takes as fixed.
const KEYS_OF_MEMBERSHIP: [&str; 4] = [
    "zookeeper.connect",
    "controller.quorum.voters",
    "controller.quorum.bootstrap.servers",
    "controller.listener.names",
];

/// It lasts for all later processes of the node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct NodeChange {
    /// The name of a release.
    pub kafka_version: Option<String>,
    /// `None` removes the line from `server.properties`.
    pub kafka_config: SortedMap<String, Option<String>>,
    pub has_new_address: bool,
    /// The edits of a migration. They come before the others.
    pub mode: Option<MetadataMode>,
}

impl NodeChange {
    /// Whether only brokers and controllers can have it.
    pub fn needs_kafka(&self) -> bool {
        self.kafka_version.is_some() || self.mode.is_some() || !self.kafka_config.is_empty()
    }

    /// `step` is the id of its step, which reports name as the origin of a setting.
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
                None => node.properties.retain(|it| it.key != *key),
            }
        }
    }
}

impl NodeChange {
    /// `Kafka 4.0, min.insync.replicas=2, a new address`
    pub fn message(&self) -> Message {
        let mut parts =
            Vec::from_iter(self.kafka_version.iter().map(|version| verbatim!("Kafka {version}")));
        parts.extend(
            self.mode.map(|mode| message!("change-mode", "mode {mode}", mode = mode.name())),
        );
        parts.extend(self.kafka_config.iter().map(|(key, value)| match value {
            Some(value) => verbatim!("{key}={value}"),
            None => message!("change-to-default", "the default of {key}"),
        }));
        parts.extend(self.has_new_address.then(|| message!("change-address", "a new address")));
        Message::join(parts, ", ")
    }
}

/// Reads the name of a release.
pub(crate) fn read_release(
    fields: &mut TableReader<'_>,
    key: &'static str,
    about: &str,
    is_possible: fn(&KafkaRelease) -> bool,
) -> Option<String> {
    let releases = KafkaRelease::all().filter(|it| is_possible(it));
    let names: Vec<_> = releases.map(|it| (it.name(), it.name())).collect();
    fields.one_of(key, about, "E0107", &names).map(str::to_owned)
}

/// `None` if the step changes nothing.
pub(crate) fn read(fields: &mut TableReader<'_>) -> Option<Box<NodeChange>> {
    let cx = fields.cx;
    let mut change = NodeChange {
        kafka_version: read_release(
            fields,
            "kafka-version",
            "The release from now on",
            is_upgrade_target,
        ),
        mode: fields.word(
            "mode",
            "Its file in that phase of a migration",
            &MetadataMode::ALL.map(|it| (it.name(), it)),
        ),
        kafka_config: SortedMap::new(),
        has_new_address: fields.flag("new-address", "Another IP address, as a new pod has"),
    };
    let removed = fields.texts("remove-config", "Keys of server.properties that are left out");
    let mut lines: Vec<_> = removed.into_iter().map(|key| (key.value, None, key.span)).collect();
    let schema = || json!({ "$ref": "#/$defs/broker-settings" });
    if let Some(value) = fields.value("kafka-config", "Keys of server.properties to set", schema) {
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

/// Reports a setting that cannot be changed. `value` is `None` if it is removed.
fn check_setting(key: &str, value: Option<&str>, span: &Span, cx: &FileContext) {
    let message = format!("a change of `{key}` is not simulated");
    if key == PROTOCOL_VERSION {
        if value.is_some_and(|it| {
            ProtocolVersion::parse(it).and_then(ProtocolVersion::release).is_none()
        }) {
            cx.error("E0108", span, message).help("only versions from 2.8 on are simulated");
        }
    } else if is_key_of_one_node(key) || KEYS_OF_MEMBERSHIP.contains(&key) {
        cx.error("E0108", span, message)
            .help("a node keeps its id, rack, listeners and folders; `mode` migrates it");
    } else if KafkaRelease::all().flat_map(broker_keys_of).all(|it| it != key) {
        cx.error("E0108", span, message)
            .help("simulated nodes do not read this key; leave it out to rehearse the restart");
    }
}
