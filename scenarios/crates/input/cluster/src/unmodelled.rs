//! Finds the settings that could change a result but that the model lacks. No run on the model
//! passes with one, unless the user has chosen to ignore it.

use broker::config::definition::{ReleaseLine, Scope};
use broker::config::{self, PROTOCOL_VERSION, ProtocolVersion};
use kafka_wire::release::KafkaRelease;
use report::origin::{Location, Origin};

use crate::keys::{self, Class, ConfigKey, VersionGroup};
use crate::model::{Broker, Cluster, Property, UNCLEAN_ELECTION};
use crate::platform::Version;
use crate::unknown::{Fact, Unknown};

const UNCLASSIFIED: &str = "its effect has not been assessed";
/// The default of `jute.maxbuffer`.
const ZOOKEEPER_PACKET_BYTES_MAX: u64 = 0xf_ffff;

/// Why the model cannot honour a setting with this value. `None` if it is modelled or irrelevant,
/// if the value is the default, or if Kafka itself would ignore it.
pub fn limitation(
    scope: Scope,
    name: &str,
    value: &str,
    release: &'static KafkaRelease,
) -> Option<&'static str> {
    let value = value.trim();
    let definition = scope.definition(name, ReleaseLine::from(release));
    if definition.is_some_and(|known| known.default.unwrap_or_default().eq_ignore_ascii_case(value))
    {
        return None;
    }
    match scope {
        Scope::Broker => broker_limitation(name, value, release, definition.is_some()),
        Scope::Topic => {
            let key = config::broker_key_of_any_topic_key(name).unwrap_or(name);
            broker_limitation(key, value, release, definition.is_some())
        }
        Scope::Producer | Scope::Consumer => of_class(keys::client_key(name)),
    }
}

fn broker_limitation(
    name: &str,
    value: &str,
    release: &'static KafkaRelease,
    is_defined: bool,
) -> Option<&'static str> {
    let key = keys::kafka_key(name);
    let is_modelled_value = match name {
        // A release ignores the settings that it has removed, or does not have yet.
        _ if !is_defined && (key.is_none() || config::is_listed_key(name)) => true,
        "group.coordinator.rebalance.protocols" if !value.to_lowercase().contains("classic") => {
            return Some("the classic protocol is always enabled");
        }
        "replica.selector.class" => value.ends_with(".RackAwareReplicaSelector"),
        "group.consumer.assignors" => value.split(',').all(config::is_built_in_assignor),
        // Leader epochs need message format v2.
        "log.message.format.version" => !value.starts_with("0.") || value.starts_with("0.11"),
        PROTOCOL_VERSION => {
            let version = value.split('-').next().and_then(|number| number.parse::<Version>().ok());
            let needs_older_model = version.is_some_and(|version| {
                let model = KafkaRelease::for_version(version.table_key());
                !version.is_at_least(2, 3) || ReleaseLine::from(model) < release.into()
            });
            let modelled = ProtocolVersion::parse(value).and_then(ProtocolVersion::release);
            modelled.is_some() || !value.starts_with("0.") && !needs_older_model
        }
        _ if config::is_modelled_key(name, release) && !config::is_only_validated(name) => true,
        _ => return of_class(key),
    };
    key.filter(|_| !is_modelled_value).map(|key| key.limitation)
}

fn of_class(key: Option<&ConfigKey>) -> Option<&'static str> {
    let Some(key) = key else { return Some(UNCLASSIFIED) };
    (key.class == Class::NotModelled).then_some(key.limitation)
}

/// ZooKeeper has no table of its settings, and takes an unknown key for a system property.
fn zookeeper_limitation(line: &Property) -> Option<&'static str> {
    let key = keys::ZOOKEEPER_KEYS.iter().find(|key| key.name == line.key)?;
    let is_default = key.default_value(VersionGroup::Newer).is_value(line.value.trim());
    // No simulated request reaches the default size limit.
    let is_raised = key.name == "jute.maxbuffer"
        && line.value.trim().parse::<u64>().is_ok_and(|bytes| bytes >= ZOOKEEPER_PACKET_BYTES_MAX);
    of_class(Some(key)).filter(|_| !is_default && !is_raised)
}

impl Cluster {
    /// Records a [`Fact::Unmodelled`] for each setting of a node or a topic that needs one, instead
    /// of those that were recorded before. `named` is the Kafka version that a scenario or an
    /// option names, if any.
    pub fn review_settings(&mut self, named: Option<Version>) {
        self.unknowns.retain(|unknown| !matches!(unknown.fact, Fact::Unmodelled(_)));
        let mut found = Vec::new();
        for node in self.kafka_nodes() {
            for line in &node.properties {
                let is_of_scenario = matches!(line.origin, Origin::Derived(_));
                let why = match &*line.key {
                    // A real cluster has ACLs for its clients, but a scenario cannot create any.
                    "authorizer.class.name" if is_of_scenario && !line.value.is_empty() => {
                        Some("without ACLs, it denies every request")
                    }
                    key => limitation(Scope::Broker, key, &line.value, node.release),
                };
                let is_effective = || node.property(&line.key).is_some_and(|last| last == line);
                found.extend(why.filter(|_| is_effective()).map(|why| (line.clone(), why)));
            }
        }
        for node in self.kafka_nodes() {
            if let Some(version) = node.substituted_version(named) {
                found.extend(self.differences_from(version, node));
            }
        }
        for line in self.zookeepers.iter().flat_map(|server| &server.properties) {
            found.extend(zookeeper_limitation(line).map(|why| (line.clone(), why)));
        }
        if let Some(release) = self.brokers.first().map(|broker| broker.release) {
            for (key, value) in self.topics.iter().flat_map(|topic| &topic.config) {
                let why = if key.ends_with(".throttled.replicas") {
                    // Only a scenario's own steps give the model a rate.
                    let is_imported = !self.source_files.is_empty() && !value.trim().is_empty();
                    is_imported.then_some("the rate of an existing throttle is not read")
                } else {
                    limitation(Scope::Topic, key, value, release)
                };
                found.extend(why.map(|why| (Property::new(key, value, Origin::Unknown), why)));
            }
        }
        for (line, why) in found {
            self.add_unmodelled(&line.key, why, line.origin.location());
        }
    }

    /// The settings that `version` treats differently from the release that stands in for it.
    fn differences_from(&self, version: Version, node: &Broker) -> Vec<(Property, &'static str)> {
        let mut found = Vec::new();
        for line in node.settings_missing_in(version) {
            let default = config::broker_key_default(&line.key, node.release);
            if config::is_modelled_key(&line.key, node.release)
                && default != Some(line.value.trim())
            {
                found.push((
                    line.clone(),
                    "the named release lacks it, but its substitute applies it",
                ));
            }
        }

        // `ConfigurationControlManager.uncleanLeaderElectionEnabledForTopic` returns false.
        if node.is_controller() && !version.is_at_least(3, 9) {
            let of_topics =
                self.topics.iter().filter_map(|topic| topic.config.get(UNCLEAN_ELECTION));
            let of_node = node.property(UNCLEAN_ELECTION).map(|line| &*line.value);
            if of_topics
                .map(String::as_str)
                .chain(of_node)
                .any(|it| it.trim().eq_ignore_ascii_case("true"))
            {
                let line = Property::new(UNCLEAN_ELECTION, "true", Origin::Unknown);
                found.push((
                    line,
                    "KRaft ignores it before Kafka 3.9, but the substitute applies it",
                ));
            }
        }
        found
    }

    /// Records that the model lacks a setting, unless the user ignores it.
    pub fn add_unmodelled(&mut self, name: &str, limitation: &str, location: Option<&Location>) {
        let fact = Fact::Unmodelled(name.to_owned());
        if self.import_options.ignored_settings.contains(name) || self.unknown(&fact).is_some() {
            return;
        }
        self.unknowns.push(Unknown {
            fact,
            location: location.cloned().unwrap_or_else(|| Location::line("", 1)),
            message: format!("`{name}` is not modelled: {limitation}"),
            help: format!(
                "run Kafka's own code with `rehearsal run --engine apache`, or accept this with \
                 `--ignore-setting {name}` (in [cluster]: `ignore-settings = [\"{name}\"]`)"
            ),
        });
    }
}
