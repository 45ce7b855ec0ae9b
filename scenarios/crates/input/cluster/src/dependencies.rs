//! Looks up settings with their sources, and decides which unknowns an answer depends on.

use broker::config::{broker_key_default, broker_key_of_topic_key, is_broker_key, is_modelled_key};
use kafka_wire::topic_names::{CONSUMER_OFFSETS, TRANSACTION_STATE, is_internal};
use report::origin::Origin;

use crate::keys::ZOOKEEPER_KEYS;
use crate::model::{Broker, Cluster, MIN_IN_SYNC, Topic, UNCLEAN_ELECTION};
use crate::unknown::{Fact, Unknown, Value};

/// Prefixes of the simulated settings that cannot decide whether a partition survives a failure.
const UNRELATED_TO_FAILURES: [&str; 15] = [
    "auto.create.topics.",
    "compression.",
    "delete.topic.",
    "log.cleaner.",
    "log.index.",
    "log.message.",
    "log.retention.",
    "log.roll.",
    "log.segment.",
    "message.max.bytes",
    "num.io.threads",
    "num.partitions",
    "offsets.retention.",
    "queued.max.",
    "socket.request.max.bytes",
];

/// What a question about failures covers.
#[derive(Clone, Copy, Debug)]
pub struct Scope<'a> {
    /// The topics that are evaluated, including any that the question adds to the cluster.
    pub topics: &'a [Topic],
    /// Whether the answer is meant for all of the cluster's topics.
    pub is_about_all_topics: bool,
    /// Whether a ZooKeeper server or a controller fails.
    pub loses_voters: bool,
    pub loses_zones: bool,
    pub loses_machines: bool,
    /// Whether the answer depends on how long it takes to detect a failure.
    pub limits_outages: bool,
}

impl Cluster {
    /// The reason why a fact is unknown, if it is.
    pub fn unknown(&self, fact: &Fact) -> Option<&Unknown> {
        self.unknowns.iter().find(|unknown| unknown.fact == *fact)
    }

    /// Records that an option or a scenario has supplied a fact.
    pub fn supply(&mut self, fact: &Fact) {
        self.unknowns.retain(|unknown| unknown.fact != *fact);
    }

    /// The value of a `server.properties` key on a node.
    pub fn setting<'c>(&'c self, node: &'c Broker, key: &str) -> Value<'c> {
        let unknown = self.unknowns.iter().find(|unknown| match &unknown.fact {
            Fact::Setting(other) => other == key,
            Fact::Settings => true,
            Fact::QuorumSettings => !node.is_broker(),
            _ => false,
        });
        match (unknown, node.property(key)) {
            (Some(unknown), _) => Value::Unknown(unknown),
            (None, None) => Value::Default(broker_key_default(key, node.release)),
            (None, Some(line)) => match line.origin {
                Origin::Observed(_) => Value::Observed(line.value.trim()),
                _ => Value::Declared(line.value.trim()),
            },
        }
    }

    /// The value of a topic config on a broker. Only the broker key with the same unit is
    /// consulted, so `retention.ms` does not inherit from `log.retention.hours`.
    pub fn topic_value<'c>(&'c self, topic: &'c Topic, node: &'c Broker, key: &str) -> Value<'c> {
        if let Some(unknown) = self.unknown(&Fact::Topic(topic.name.to_string())) {
            return Value::Unknown(unknown);
        }
        match topic.config.get(key) {
            // Only a running cluster knows the assignment.
            Some(value) if topic.assignment.is_empty() => Value::Declared(value.trim()),
            Some(value) => Value::Observed(value.trim()),
            None => match broker_key_of_topic_key(key).map(|key| self.setting(node, key)) {
                Some(Value::Observed(value) | Value::Declared(value)) => Value::Inherited(value),
                Some(value) => value,
                None => Value::Default(None),
            },
        }
    }

    /// The unknowns that could change the answer to a question about failures.
    pub fn unknowns_for(&self, scope: &Scope<'_>) -> Vec<&Unknown> {
        self.unknowns.iter().filter(|unknown| self.depends_on(&unknown.fact, scope)).collect()
    }

    fn depends_on(&self, fact: &Fact, scope: &Scope<'_>) -> bool {
        match fact {
            Fact::Nodes | Fact::Settings | Fact::TopicChanges | Fact::Clients => true,
            Fact::Unmodelled(_) | Fact::UnusedClientSetting => true,
            Fact::Quorum => scope.loses_voters || scope.loses_zones,
            Fact::Zones => scope.loses_zones,
            Fact::Machines => scope.loses_machines,
            Fact::QuorumSettings => scope.limits_outages,
            Fact::Version => scope.limits_outages || self.min_isr_depends_on_version(scope.topics),
            Fact::Setting(key) => self.depends_on_setting(key, scope),
            Fact::Topics => scope.is_about_all_topics,
            Fact::Topic(name) => scope.topics.iter().any(|topic| topic.name == **name),
            // Only `plan` and the capacity checks use these, and they ask for them by name.
            Fact::Platform | Fact::Inheritance(_) | Fact::Sizes => false,
        }
    }

    fn depends_on_setting(&self, key: &str, scope: &Scope<'_>) -> bool {
        let mut new_topics = scope.topics.iter().filter(|topic| topic.assignment.is_empty());
        match key {
            MIN_IN_SYNC | UNCLEAN_ELECTION => {
                scope.topics.iter().any(|topic| !topic.config.contains_key(key))
            }
            "broker.rack" => scope.loses_zones,
            "default.replication.factor" => new_topics.any(|topic| !is_internal(&topic.name)),
            _ if key.starts_with("offsets.topic.") => {
                new_topics.any(|topic| topic.name == CONSUMER_OFFSETS)
            }
            _ if key.starts_with("transaction.state.log.") => {
                new_topics.any(|topic| topic.name == TRANSACTION_STATE)
            }
            _ => self.may_affect_failures(key),
        }
    }

    /// Whether a setting is simulated, and not known to be unrelated to the outcome of failures.
    pub fn may_affect_failures(&self, key: &str) -> bool {
        if !is_broker_key(key) {
            return key.starts_with("server.")
                || ZOOKEEPER_KEYS.iter().any(|known| known.name == key && known.affects_failures);
        }
        self.kafka_nodes().any(|node| is_modelled_key(key, node.release))
            && !UNRELATED_TO_FAILURES.iter().any(|prefix| key.starts_with(prefix))
    }

    /// Kafka 3.7 caps `min.insync.replicas` at the replica count, and in 4.1 the controllers' value
    /// replaces that of the brokers.
    fn min_isr_depends_on_version(&self, topics: &[Topic]) -> bool {
        let mut values =
            self.kafka_nodes().map(|node| node.property(MIN_IN_SYNC).map(|line| line.value.trim()));
        let first = values.next();
        let nodes_disagree = values.any(|value| Some(value) != first);
        topics.iter().any(|topic| {
            self.min_insync_replicas(topic) > topic.replication_factor as usize
                || nodes_disagree && !topic.config.contains_key(MIN_IN_SYNC)
        })
    }
}
