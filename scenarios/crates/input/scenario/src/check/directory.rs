//! Checks the `directory` key, which limits a disk fault to one log directory of a Kafka node.

use cluster::Cluster;
use machine::SortedSet;
use report::diagnostic_code::ScenarioCode::{InvalidValue, UnknownKey};

use crate::check::names::ScenarioNames;
use crate::model::Scenario;
use crate::syntax::file_context::FileContext;
use crate::timeline::verbs;

/// Reports the steps that name a directory which one of their nodes does not have.
pub(crate) fn check(scenario: &Scenario, cluster: &Cluster, cx: &FileContext) {
    for step in &scenario.steps {
        let Some(directory) = &step.action.directory else { continue };
        let mut mentions = scenario.source.mentions.get(directory).into_iter().flatten();
        let span = mentions.find(|span| span.start >= step.span.start).unwrap_or(&step.span);
        if !verbs::accepts_directory(&step.action.kind) {
            cx.error(UnknownKey, span, "this step cannot be limited to a log directory")
                .help("remove `directory`");
            continue;
        }

        let targets = ScenarioNames::new(scenario, cluster).static_nodes(&step.action.targets);
        let (message, known) = if let Some(targets) = targets {
            let lacking = targets.iter().find(|name| !of_node(name, cluster).contains(directory));
            let Some(name) = lacking else { continue };
            (format!("{name} has no log directory `{directory}`"), of_node(name, cluster))
        } else {
            let all = cluster.kafka_nodes().flat_map(|node| of_node(&node.name, cluster));
            let all: SortedSet<String> = all.collect();
            if all.contains(directory) {
                continue;
            }
            (format!("no node has the log directory `{directory}`"), all.to_vec())
        };
        let help = if known.is_empty() {
            "only Kafka nodes have log directories; remove `directory`".to_owned()
        } else {
            format!("use `{}`, or set `log.dirs` in `kafka-config`", known.join("` or `"))
        };
        cx.error(InvalidValue, span, message).help(help);
    }
}

fn of_node(name: &str, cluster: &Cluster) -> Vec<String> {
    match cluster.kafka_nodes().find(|node| node.name == name) {
        Some(node) if node.is_kraft() || cluster.is_migrating() => node.log_dirs().all(),
        Some(node) => node.log_dirs().data,
        None => Vec::new(),
    }
}
