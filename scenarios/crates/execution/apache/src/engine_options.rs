//! The options of the Apache engine.

use std::path::{Path, PathBuf};

use cluster::{Cluster, Version};
use kafka_wire::release::KafkaRelease;
use scenario::Scenario;
use scenario::versions::kafka_model;

use crate::distribution::OLDEST_KRAFT_VERSION;
use crate::error::LaunchError;

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct EngineOptions {
    /// The release that runs on nodes with the cluster's initial Kafka version. The default is
    /// the release that the scenario names, or else the one that the model is based on.
    /// It must have a patch number.
    pub version: Option<Version>,
    /// A directory of jars whose classes override those of that release.
    pub jars: Option<PathBuf>,
    /// Whether every process starts a new JVM, instead of copying one that has already run Kafka.
    /// This is several times slower, and gives each seed a different run.
    pub is_cold_start: bool,
    /// A directory that receives a system call trace for each run.
    pub trace_directory: Option<PathBuf>,
}

/// The Kafka version with which a cluster starts. It also provides ZooKeeper and the clients.
pub(crate) fn initial_release(cluster: &Cluster) -> &'static KafkaRelease {
    let first = cluster.brokers.first().or(cluster.controllers.first());
    first.map_or(KafkaRelease::LAST_WITH_ZOOKEEPER, |node| node.release)
}

fn model_of(version: Version, cluster: &Cluster) -> Option<&'static KafkaRelease> {
    kafka_model(&version.to_string(), cluster.is_kraft())
}

impl EngineOptions {
    /// Takes the options that are not set from a scenario, which may be a saved run.
    ///
    /// # Errors
    /// The engine would not run the code that the scenario names.
    pub fn for_scenario(
        mut self,
        scenario: &Scenario,
        cluster: &Cluster,
    ) -> Result<Self, LaunchError> {
        let saved = scenario.apache.as_ref();
        let stated = &scenario.source.kafka_versions;
        let candidates = [
            stated.requested,
            saved.and_then(|saved| saved.kafka.parse().ok()),
            stated.of_cluster,
            cluster.brokers.first().and_then(|broker| broker.stated_version),
        ];
        let initial = candidates
            .into_iter()
            .flatten()
            .find(|version| model_of(*version, cluster) == Some(initial_release(cluster)));
        self.version = self.version.or(initial.filter(Version::is_exact));
        self.is_cold_start |= saved.is_some_and(|saved| saved.is_cold_start);

        if saved.is_some_and(|saved| saved.is_patched) && self.jars.is_none() {
            let help = "pass them with `--jars`, or remove `patched` from the [apache] table";
            return Err(LaunchError::new("this run was saved with patched jars", help));
        }
        if cluster.is_kraft()
            && let Some(version) = self.version
            && version < OLDEST_KRAFT_VERSION
        {
            let message = format!("the Apache engine cannot run Kafka {version} in KRaft mode");
            return Err(LaunchError::new(message, "use `--kafka-version 3.9-kraft` or later"));
        }

        for named in stated.of_steps.iter().copied().filter(Version::is_exact) {
            let Some(release) = model_of(named, cluster) else { continue };
            let (actual, _) = self.code_of(release, cluster);
            if named != actual {
                let message = format!("a step names Kafka {named}, but would start Kafka {actual}");
                let help = "only the initial version of a cluster can be any patch release";
                return Err(LaunchError::new(message, help));
            }
        }
        Ok(self)
    }

    /// The release and the patched jars of the nodes in `cluster` that have this Kafka version.
    pub(crate) fn code_of(
        &self,
        model: &KafkaRelease,
        cluster: &Cluster,
    ) -> (Version, Option<&Path>) {
        let default = Version::exact(model.real_version);
        if model == initial_release(cluster) {
            (self.version.unwrap_or(default), self.jars.as_deref())
        } else {
            (default, None)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The initial release, or the error.
    fn selected(version: &str, rest: &str) -> String {
        let source = format!(
            "name = 't'\nduration = '9s'\n{rest}\n\
             [cluster]\ncontrollers = 1\nbrokers = 1\nkafka-version = '{version}'"
        );
        let scenario = scenario::parse(&source, "test").expect("the scenario parses");
        let cluster = scenario.build_cluster(None).expect("the cluster is defined inline");
        match EngineOptions::default().for_scenario(&scenario, &cluster) {
            Ok(options) => options.code_of(initial_release(&cluster), &cluster).0.to_string(),
            Err(error) => error.message,
        }
    }

    #[test]
    fn the_code_that_a_scenario_names_runs_or_the_scenario_is_rejected() {
        let saved = |more| format!("apache = {{ kafka = '4.3.1', jars = '0', java = '17'{more} }}");
        let upgrade = |to| {
            let step = "at = '5s', do = 'restart', nodes = 'kafka-1'";
            format!("timeline.steps = [{{ {step}, kafka-version = '{to}' }}]")
        };
        assert_eq!(selected("4.3.0", ""), "4.3.0");
        assert_eq!(selected("4.3", &saved("")), "4.3.1");
        assert!(selected("4.4", &saved("")).starts_with("4.4."));
        assert_eq!(selected("4.3.0", &upgrade("4.4")), "4.3.0");
        assert!(selected("4.3.0", &upgrade("4.3.1")).ends_with("would start Kafka 4.3.0"));
        assert!(selected("4.3", &saved(", patched = true")).contains("patched jars"));
        assert!(selected("3.7.1", "").contains("in KRaft mode"));
    }
}
