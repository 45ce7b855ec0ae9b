//! Moves a scenario from its own cluster to the user's, whose topics and settings win.

use cluster::{Cluster, Fact, Property};

use crate::Scenario;
use crate::cluster::section::ServerSource;

impl Scenario {
    /// Removes the topics and settings that `imported` defines too, so that a run tests those of
    /// the user. Reports name them. A scenario with `from` overrides its own files on purpose.
    pub fn yield_to(&mut self, imported: &Cluster) {
        let section = &mut self.cluster_section;
        if matches!(section.source, ServerSource::Files(_)) {
            return;
        }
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
}
