//! Compares the topics that the scenario declares with the topics that the setup phase created. If
//! they differ, the run did not test the declared topics and is inconclusive.

use cluster::Topic;
use history::KafkaState;
use kafka_wire::id::BrokerId;
use machine::SortedSet;
use report::run::{InconclusiveKind, InconclusiveReason};
use scenario::plan::Plan;
use world::NodeId;

use crate::deploy::Deployment;

#[derive(Default)]
pub(crate) struct DeclaredTopics {
    /// The topics that the setup phase has tried to create, as indices into the plan's topics.
    attempted: SortedSet<usize>,
    problems: Vec<String>,
}

impl DeclaredTopics {
    /// Verifies a topic when the admin tool that creates it exits, before any step can change it.
    pub fn process_exited(&mut self, node: NodeId, plan: &Plan, deployment: &Deployment) {
        let Some(index) = deployment.admin_tools.topic_created_by(node) else { return };
        let topic = &plan.topics[index];
        self.attempted.insert(index);
        if plan.best_effort_topics.iter().any(|name| topic.name == *name) {
            return;
        }
        let Some(difference) = difference(topic, &deployment.history.kafka) else { return };
        let name = &topic.name;
        self.problems.push(match deployment.admin_error(node) {
            Some(error) => format!("topic `{name}` {difference}. Its creation failed: {error}"),
            None => format!("topic `{name}` {difference}"),
        });
    }

    /// Returns the reasons why the run is inconclusive.
    pub fn finish(mut self, plan: &Plan, deployment: &Deployment) -> Vec<InconclusiveReason> {
        let mut missing = Vec::new();
        for (index, topic) in plan.topics.iter().enumerate() {
            if !self.attempted.contains(&index)
                && !plan.best_effort_topics.iter().any(|name| topic.name == *name)
                && difference(topic, &deployment.history.kafka).is_some()
            {
                missing.push(&topic.name);
            }
        }
        if let [name, others @ ..] = &missing[..] {
            let which = match others.len() {
                0 => format!("topic `{name}` was"),
                more => format!("topic `{name}` and {more} more were"),
            };
            self.problems.push(format!("{which} not created before the end of the run"));
        }
        self.problems.into_iter().map(|text| InconclusiveKind::TopicNotCreated.with(text)).collect()
    }
}

/// Describes how the actual topic differs from the declared topic, if it does.
fn difference(topic: &Topic, kafka: &KafkaState) -> Option<String> {
    let Some(actual) = kafka.topics.get(topic.name.as_str()).filter(|actual| actual.exists) else {
        return Some("does not exist when the clients start".to_owned());
    };

    let declared = topic.partitions;
    let count = actual.assignment.len();
    if usize::try_from(declared) != Ok(count) {
        return Some(format!("has a partition count of {count} instead of {declared}"));
    }

    for (number, replicas) in actual.assignment.iter() {
        let ids: Vec<i32> = replicas.iter().map(|BrokerId(id)| *id).collect();
        let factor = topic.replication_factor;
        let count = ids.len();
        match topic.assignment.get(number) {
            Some(declared) if *declared != ids => {
                return Some(format!("has partition {number} on {ids:?} instead of {declared:?}"));
            }
            None if usize::try_from(factor) != Ok(count) => {
                return Some(format!("has a replication factor of {count} instead of {factor}"));
            }
            _ => {}
        }
    }

    for (key, value) in &topic.config {
        if kafka.topic_config(&topic.name, key) != Some(value.trim()) {
            return Some(format!("lacks {key}={value}"));
        }
    }
    None
}
