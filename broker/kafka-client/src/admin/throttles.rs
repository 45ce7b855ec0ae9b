//! The configs that `ReassignPartitionsCommand` sets with `--throttle` and removes with `--verify`.

use std::collections::VecDeque;

use kafka_wire::id::BrokerId;
use kafka_wire::messages as m;
use m::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use machine::{SortedMap, SortedSet};

/// `ConfigResource.Type`
const TOPIC: i8 = 2;
const BROKER: i8 = 4;
/// `AlterConfigOp.OpType`
const SET: i8 = 0;
const DELETE: i8 = 1;

#[derive(Debug, Default)]
struct PartitionMove {
    sources: Vec<BrokerId>,
    destinations: Vec<BrokerId>,
}

/// The assignments that the tool has looked up and its pending config changes, one per request.
#[derive(Debug, Default)]
pub struct ThrottleChanges {
    live_brokers: SortedSet<BrokerId>,
    /// The current replicas of the command's topic, keyed by partition.
    replicas: SortedMap<i32, Vec<BrokerId>>,
    /// Partition moves, keyed by topic and partition.
    moves: SortedMap<String, SortedMap<i32, PartitionMove>>,
    /// Pending config changes, each with its target broker, or `None` if any broker can handle it.
    pub pending: VecDeque<(Option<BrokerId>, AlterConfigsResource)>,
    /// The tool's output for these changes.
    pub output: String,
}

impl ThrottleChanges {
    pub fn cluster_described(&mut self, response: &m::MetadataResponse) {
        self.live_brokers = response.brokers.iter().map(|broker| broker.node_id).collect();
        for partition in response.topics.iter().flat_map(|topic| &topic.partitions) {
            self.replicas.insert(partition.partition_index, partition.replica_nodes.clone());
        }
    }

    /// `calculateCurrentMoveMap`
    pub fn reassignments_listed(&mut self, response: &m::ListPartitionReassignmentsResponse) {
        for topic in &response.topics {
            for partition in &topic.partitions {
                let destinations = partition.adding_replicas.clone();
                let mut sources = partition.replicas.clone();
                sources.retain(|id| !destinations.contains(id));
                let moves = self.moves.entry(topic.name.as_str().to_owned()).or_default();
                moves.insert(partition.partition_index, PartitionMove { sources, destinations });
            }
        }
    }

    /// Throttles the given moves and all moves already in progress (`modifyReassignmentThrottle`).
    pub fn set(&mut self, topic: &str, targets: &SortedMap<i32, Option<Vec<i32>>>, rate: u64) {
        let moves = self.moves.entry(topic.to_owned()).or_default();
        for (number, target) in targets {
            let PartitionMove { sources, destinations } = moves.entry(*number).or_default();
            if sources.is_empty() {
                *sources = self.replicas.remove(number).unwrap_or_default();
            }
            *destinations = target.iter().flatten().copied().map(BrokerId).collect();
            destinations.retain(|id| !sources.contains(id));
        }
        let mut brokers = SortedSet::new();
        for (topic, moves) in std::mem::take(&mut self.moves) {
            let mut leaders = Vec::new();
            let mut followers = Vec::new();
            for (number, PartitionMove { sources, destinations }) in moves {
                leaders.extend(sources.iter().map(|id| format!("{number}:{id}")));
                followers.extend(destinations.iter().map(|id| format!("{number}:{id}")));
                brokers.extend(sources.into_iter().chain(destinations));
            }
            leaders.sort();
            followers.sort();
            self.change_lists(&topic, Some(leaders.join(",")), Some(followers.join(",")));
        }
        for id in brokers {
            self.change_rates(id, Some(rate));
        }
        self.output = format!("The inter-broker throttle limit was set to {rate} B/s\n");
    }

    /// Removes the throttles, unless a partition of any topic is still being reassigned
    /// (`verifyAssignment`).
    pub fn verify(&mut self, topic: &str) {
        for number in self.replicas.keys() {
            let is_moving = self.moves.get(topic).is_some_and(|moves| moves.contains_key(number));
            let state = if is_moving { "still in progress" } else { "completed" };
            self.output += &format!("Reassignment of partition {topic}-{number} is {state}.\n");
        }
        if !self.moves.is_empty() {
            return;
        }
        let mut brokers = std::mem::take(&mut self.live_brokers);
        brokers.extend(self.replicas.values().flatten().copied());
        for id in brokers {
            self.change_rates(id, None);
        }
        self.change_lists(topic, None, None);
        self.output += &format!("Clearing topic-level throttles on topic {topic}\n");
    }

    fn change_lists(&mut self, topic: &str, leaders: Option<String>, followers: Option<String>) {
        let configs = vec![
            set_or_delete("leader.replication.throttled.replicas", leaders),
            set_or_delete("follower.replication.throttled.replicas", followers),
        ];
        self.pending.push_back((None, resource(TOPIC, topic.to_owned(), configs)));
    }

    fn change_rates(&mut self, id: BrokerId, rate: Option<u64>) {
        let rate = rate.map(|rate| rate.to_string());
        let configs = vec![
            set_or_delete("leader.replication.throttled.rate", rate.clone()),
            set_or_delete("follower.replication.throttled.rate", rate),
        ];
        self.pending.push_back((Some(id), resource(BROKER, id.to_string(), configs)));
    }
}

fn set_or_delete(key: &str, value: Option<String>) -> AlterableConfig {
    AlterableConfig::default()
        .with_name(key.to_owned().into())
        .with_config_operation(if value.is_some() { SET } else { DELETE })
        .with_value(value.map(Into::into))
}

fn resource(kind: i8, name: String, configs: Vec<AlterableConfig>) -> AlterConfigsResource {
    AlterConfigsResource::default()
        .with_resource_type(kind)
        .with_resource_name(name.into())
        .with_configs(configs)
}
