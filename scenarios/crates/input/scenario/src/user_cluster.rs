//! Moves a scenario from its own cluster to the user's, whose topics and settings win.

use broker::config::definition::Scope;
use cluster::unmodelled::limitation;
use cluster::{Cluster, Fact, Location, Property, Unknown};
use kafka_wire::release::KafkaRelease;

use crate::Scenario;
use crate::clients::client::{Acks, CONSUMER_PROPERTIES, ClientWorkload, PRODUCER_PROPERTIES};
use crate::cluster::section::ServerSource;

impl Scenario {
    /// Removes the topics and settings that `imported` defines too, so that a run tests those of
    /// the user. Reports name them. A scenario with `from` overrides its own files on purpose.
    pub fn yield_to(&mut self, imported: &Cluster) {
        let section = &mut self.cluster_section;
        if matches!(section.source, ServerSource::Files(_)) {
            return;
        }
        self.source.is_moved = true;
        let replaced = &mut self.source.replaced;
        // An unknown value stays unknown, so that it still prevents a pass.
        let is_unknown = |fact| imported.unknown(&fact).is_some();

        let has_topic = |name: &str| {
            imported.topics.iter().any(|topic| topic.name == name)
                || is_unknown(Fact::Topic(name.to_owned()))
        };
        let names = section.topics.iter().map(|topic| &topic.name);
        replaced.extend(names.filter(|name| has_topic(name)).map(|name| format!("topic {name}")));
        section.retain_topics(|name| !has_topic(name));

        let of_kafka = Vec::from_iter(imported.kafka_nodes().flat_map(|node| &node.properties));
        let of_zookeeper = Vec::from_iter(imported.zookeepers.iter().flat_map(|it| &it.properties));
        for (settings, lines) in [
            (&mut section.kafka_config, &of_kafka),
            (&mut section.controller_config, &of_kafka),
            (&mut section.zookeeper_config, &of_zookeeper),
        ] {
            settings.retain(|key, _| {
                let is_written =
                    |line: &&Property| line.key == *key && line.origin.location().is_some();
                let is_theirs =
                    lines.iter().any(is_written) || is_unknown(Fact::Setting(key.clone()));
                replaced.extend(is_theirs.then(|| key.clone()));
                !is_theirs
            });
        }
    }

    /// Prevents a pass if the user's files configure clients differently from the scenario's.
    pub(crate) fn review_client_files(&self, cluster: &mut Cluster) {
        let Some(release) = cluster.brokers.first().map(|broker| broker.release) else { return };
        let files = &cluster.clients;
        let of_producers = files.producer.values().map(|line| (Scope::Producer, line));
        let of_consumers = files.consumer.values().map(|line| (Scope::Consumer, line));
        for (scope, line) in of_producers.chain(of_consumers) {
            let mut clients = self.clients.iter();
            let Some(client) = clients.find(|it| differs(&it.work, scope, line, release)) else {
                continue;
            };
            if cluster.import_options.ignored_settings.contains(&line.key) {
                continue;
            }
            let (id, Property { key, value, origin, .. }) = (&client.id.value, line);
            cluster.unknowns.push(Unknown {
                fact: Fact::UnusedClientSetting,
                location: origin.location().cloned().unwrap_or_else(|| Location::line("", 1)),
                message: format!("the scenario's client `{id}` does not use `{key}={value}`"),
                help: format!("set it in that client's `config`, or pass `--ignore-setting {key}`"),
            });
        }
    }
}

/// Whether `line` would change how this client behaves under a fault.
fn differs(
    work: &ClientWorkload,
    scope: Scope,
    line: &Property,
    release: &'static KafkaRelease,
) -> bool {
    let (key, value) = (&*line.key, line.value.trim());
    let (simulated, properties) = match (scope, work.producer(), work) {
        (Scope::Producer, Some(producer), _) if key == "acks" => {
            return producer.acks
                != match value {
                    "0" => Acks::None,
                    "1" => Acks::Leader,
                    _ => Acks::All,
                };
        }
        (Scope::Producer, Some(producer), _) if key == "enable.idempotence" => {
            return producer.config(release).idempotent != value.eq_ignore_ascii_case("true");
        }
        (Scope::Producer, Some(producer), _) => (PRODUCER_PROPERTIES, &producer.properties),
        (Scope::Consumer, _, ClientWorkload::Consume(own)) => {
            (CONSUMER_PROPERTIES, &own.properties)
        }
        _ => return false,
    };
    let Some(definition) = scope.definition(key, release.into()) else { return false };
    let own = properties.iter().find(|(name, _)| *name == key).map(|(_, own)| own);
    own.or(definition.default) != Some(value)
        && (simulated.iter().any(|property| property.name == key)
            || limitation(scope, key, value, release).is_some())
}
