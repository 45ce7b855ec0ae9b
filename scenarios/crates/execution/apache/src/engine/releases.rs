//! Turns the versions that a scenario, an image tag or a step states into exact releases.

use std::collections::BTreeMap;

use cluster::{Broker, Cluster, Version};
use report::rule::Rule;
use scenario::plan::Plan;
use scenario::versions::kafka_model;

use crate::engine_options::{EngineOptions, first_node, initial_release, model_of};
use crate::error::LaunchError;

/// What a version without a patch number stands for, unless the model's release table has it.
const KAFKA_PATCHES: &[[u32; 3]] = &[
    [2, 6, 3],
    [2, 7, 2],
    [3, 0, 2],
    [3, 1, 2],
    [3, 2, 3],
    [3, 3, 2],
    [3, 4, 1],
    [3, 5, 2],
    [3, 6, 2],
    [3, 7, 2],
    [3, 8, 1],
];
const ZOOKEEPER_PATCHES: &[[u32; 3]] = &[[3, 5, 10], [3, 6, 4], [3, 7, 2], [3, 8, 4], [3, 9, 3]];
/// The first stable release of 3.5.
const OLDEST_ZOOKEEPER: Version = Version::exact([3, 5, 5]);

/// The releases of one run.
pub struct Releases {
    /// The release of the first Kafka node and of the clients.
    pub initial: Version,
    /// The release with which each broker and controller starts.
    pub kafka_nodes: BTreeMap<String, Version>,
    /// The version that is stated for each ZooKeeper server, if any.
    pub zookeepers: BTreeMap<String, Version>,
    /// Whether all classes are instrumented for `stall-threads`.
    pub are_instrumented: bool,
    kafka_steps: Vec<Version>,
    zookeeper_steps: Vec<Version>,
}

impl Releases {
    pub fn new(options: &EngineOptions, plan: &Plan, cluster: &Cluster) -> Self {
        let initial_default = Version::exact(initial_release(cluster).real_version);
        let stated = options.version.or_else(|| tag_of(first_node(cluster)?, cluster));
        let initial = stated.map_or(initial_default, exact_kafka);

        let mut kafka_nodes = BTreeMap::new();
        for node in cluster.kafka_nodes() {
            let default = Version::exact(node.release.real_version);
            let version = match tag_of(node, cluster) {
                _ if options.version.is_some() && default == initial_default => initial,
                Some(stated) => exact_kafka(stated),
                None if default == initial_default => initial,
                None => default,
            };
            kafka_nodes.insert(node.name.clone(), version);
        }

        let mut kafka_steps = Vec::new();
        let mut zookeeper_steps = Vec::new();
        for change in plan.steps.iter().flat_map(|step| &step.action.change) {
            if change.kafka_version.is_some() {
                kafka_steps.extend(change.version());
            } else {
                zookeeper_steps.extend(change.version());
            }
        }
        let servers = cluster.zookeepers.iter();
        let zookeepers =
            servers.filter_map(|node| Some((node.name.clone(), node.stated_version?))).collect();
        let are_instrumented = super::stalls::needs_instrumentation(plan);
        Self { initial, kafka_nodes, zookeepers, are_instrumented, kafka_steps, zookeeper_steps }
    }

    /// The release for a step's version. A rollback to `4.3` returns to the initial 4.3.x.
    pub fn kafka_of_step(&self, stated: Version) -> Version {
        if includes(stated, self.initial) { self.initial } else { exact_kafka(stated) }
    }

    /// Every Kafka release that may start, with repetitions.
    pub fn all_kafka(&self) -> impl Iterator<Item = Version> {
        let of_steps = self.kafka_steps.iter().map(|stated| self.kafka_of_step(*stated));
        self.kafka_nodes.values().copied().chain(of_steps)
    }

    /// Every stated ZooKeeper version, with repetitions.
    pub fn all_zookeeper(&self) -> impl Iterator<Item = Version> {
        self.zookeepers.values().chain(&self.zookeeper_steps).copied()
    }

    /// Rejects a plan that needs more than these releases offer.
    pub fn check(&self, plan: &Plan, cluster: &Cluster) -> Result<(), LaunchError> {
        let oldest = self.all_kafka().min().unwrap_or(self.initial);
        let has_features = !plan.features.is_empty();
        let has_dynamic_quorum = cluster
            .all_controllers()
            .any(|node| node.property("controller.quorum.voters").is_none());

        let (feature, help) = if cluster.is_kraft() && !oldest.is_at_least(3, 3) {
            (format!("Kafka {oldest} in KRaft mode"), "use Kafka 3.3 or later")
        } else if cluster.is_migrating() && !self.initial.is_at_least(3, 9) {
            (format!("a migration from Kafka {}", self.initial), "use Kafka 3.9")
        } else if has_dynamic_quorum && !oldest.is_at_least(3, 9) {
            (format!("a dynamic quorum on Kafka {oldest}"), "use Kafka 3.9 or later")
        } else if has_features && cluster.all_controllers().next().is_none() {
            ("`features` in ZooKeeper mode".to_owned(), "use KRaft mode")
        } else if has_features && !oldest.is_at_least(3, 8) {
            (format!("`features` on Kafka {oldest}"), "use Kafka 3.8 or later")
        } else if plan.features.contains_key("metadata.version") {
            // The invariants assume the metadata records of the release's own level.
            ("`metadata.version` in `features`".to_owned(), "upgrade from an older Kafka release")
        } else if !self.zookeeper_steps.is_empty()
            && let Some(old) =
                self.all_zookeeper().find(|stated| exact_zookeeper(*stated).is_none())
        {
            (format!("an upgrade from or to ZooKeeper {old}"), "use ZooKeeper 3.5.5 or later")
        } else {
            return Ok(());
        };
        let message = format!("{}: the Apache engine does not support {feature}", plan.scenario);
        Err(LaunchError::new(message, help))
    }

    /// Whether some node's release lacks the behaviour that this invariant checks.
    pub fn predates(&self, invariant: Rule) -> bool {
        let (major, minor) = match invariant {
            Rule::BootstrapRecordsOnce => (3, 6),        // KIP-868
            Rule::IsolatedQuorumLeaderResigns => (3, 7), // KAFKA-15489
            _ => return false,
        };
        self.all_kafka().any(|version| !version.is_at_least(major, minor))
    }
}

/// The version in a node's files, unless the scenario has moved the node to another one.
fn tag_of(node: &Broker, cluster: &Cluster) -> Option<Version> {
    node.stated_version
        .filter(|tag| model_of(*tag, cluster).is_none_or(|model| model == node.release))
}

/// Whether `stated` names this release or its release line.
pub fn includes(stated: Version, release: Version) -> bool {
    stated == release || stated == release.without_patch()
}

fn with_patch(stated: Version, patches: impl Iterator<Item = [u32; 3]>) -> Version {
    let known = patches.map(Version::exact).find(|release| includes(stated, *release));
    known.unwrap_or(Version { patch: stated.patch.or(Some(0)), ..stated })
}

fn exact_kafka(stated: Version) -> Version {
    let modelled = kafka_model(&stated.to_string(), false).map(|model| model.real_version);
    with_patch(stated, KAFKA_PATCHES.iter().copied().chain(modelled))
}

/// `None` if the version is too old to run.
pub fn exact_zookeeper(stated: Version) -> Option<Version> {
    let release = with_patch(stated, ZOOKEEPER_PATCHES.iter().copied());
    if release >= OLDEST_ZOOKEEPER { Some(release) } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The Kafka releases in the order of their use, or the error.
    fn selected(version: &str, rest: &str) -> String {
        let source = format!(
            "name = 't'\nduration = '9s'\n{rest}\n\
             [cluster]\ncontrollers = 1\nbrokers = 1\nkafka-version = '{version}'"
        );
        let scenario = scenario::parse(&source, "test").expect("the scenario parses");
        let cluster = scenario.build_cluster(None).expect("the cluster is defined inline");
        let plan = scenario::plan::make_plan(&scenario, &cluster, 1);
        let releases = match EngineOptions::default().for_scenario(&scenario, &cluster) {
            Ok(options) => Releases::new(&options, &plan, &cluster),
            Err(error) => return error.message,
        };
        if let Err(error) = releases.check(&plan, &cluster) {
            return error.message;
        }
        let mut all = Vec::from_iter(releases.all_kafka().map(|version| version.to_string()));
        all.dedup();
        all.join(" ")
    }

    #[test]
    fn the_code_that_a_scenario_names_runs_or_the_scenario_is_rejected() {
        let saved = |more| format!("apache = {{ kafka = '4.3.1', jars = '0', java = '17'{more} }}");
        let upgrade = |to| {
            let step = "at = '5s', do = 'restart', nodes = 'kafka-1'";
            format!("timeline.steps = [{{ {step}, kafka-version = '{to}' }}]")
        };
        assert_eq!(selected("4.3", &saved("")), "4.3.1");
        assert!(selected("4.4", &saved("")).starts_with("4.4."));
        assert_eq!(selected("4.3.0", &upgrade("4.3")), "4.3.0");
        assert_eq!(selected("4.3.0", &upgrade("4.3.1")), "4.3.0 4.3.1");
        assert_eq!(selected("3.3.1", &upgrade("3.7")), "3.3.1 3.7.2");
        assert!(selected("4.3", &saved(", patched = true")).contains("patched jars"));
        assert!(selected("3.9", &upgrade("3.2")).ends_with("3.2.3 in KRaft mode"));
    }
}
