//! Models topics as operators requested them: existence, partitions, replicas and configs ("Basic
//! Kafka Operations" in the Kafka documentation, KIP-4, KIP-36, KIP-195, KIP-455).

use std::ops::RangeInclusive;
use std::sync::Arc;

use kafka_client::Command;
use kafka_client::cluster_contents::{ClusterContents, PartitionInfo};
use kafka_wire::id::{BrokerId, TopicPartition};
use kafka_wire::topic_names::is_internal;
use locales::{Message, message};
use machine::{Instant, SortedMap, SortedSet};

use crate::finding::{Finding, FindingSubject, Guarantee};
use crate::operations::{OperationId, Operations, ReadView, Register};
use crate::settings::{SHARE_GROUP_STATE, ServerProperties};

#[derive(Debug, Default)]
pub struct Topics {
    properties: ServerProperties,
    topics: SortedMap<Arc<str>, RequestedTopic>,
}

/// All requests ever made for one topic name.
#[derive(Debug, Default)]
struct RequestedTopic {
    /// Creation and deletion requests. `None` is a deletion.
    creations: Register<Option<TopicCreation>>,
    /// Whether a client requests the topic's metadata, which may auto-create it.
    is_used: bool,
    /// Whether the reassignment tool has written its own throttled replica lists.
    has_throttles_of_tool: bool,
    /// See [`crate::ProgramEvent::ConfigsReset`].
    has_reset_configs: bool,
    partition_counts: Register<usize>,
    /// Reassignment requests, keyed by partition. `None` is a cancellation.
    reassignments: SortedMap<i32, Register<Option<Vec<BrokerId>>>>,
    configs: SortedMap<String, Register<String>>,
}

#[derive(Clone, Debug, Default)]
struct TopicCreation {
    partitions: usize,
    replication_factor: usize,
    /// The explicit replica assignment. Empty if the cluster chooses the brokers.
    assignment: SortedMap<i32, Vec<BrokerId>>,
    configs: SortedMap<String, String>,
}

/// The rules under which a topic's records may be removed. Each field holds the most permissive
/// value that was ever requested.
#[derive(Debug)]
pub struct LogRules {
    /// The age in ms at which records may be deleted, or `None` if they never expire.
    pub retention_ms: Option<i64>,
    /// The size-based retention limit: records may be deleted if the log would still have this many
    /// bytes without them.
    pub retention_bytes: Option<i64>,
    pub is_compacted: bool,
    pub delete_retention_ms: i64,
    pub compaction_lag_ms: i64,
    /// Whether deletion of the topic was ever requested.
    pub may_be_deleted: bool,
    /// When a deletion that definitely took effect was requested.
    pub deleted_at: Option<Instant>,
}

impl Topics {
    pub fn new(properties: ServerProperties) -> Self {
        Self { properties, topics: SortedMap::new() }
    }

    pub fn properties(&self) -> &ServerProperties {
        &self.properties
    }

    fn entry(&mut self, name: &str) -> &mut RequestedTopic {
        self.topics.entry(name.into()).or_default()
    }

    pub fn client_uses(&mut self, topic: &str) {
        self.entry(topic).is_used = true;
    }

    pub fn configs_reset(&mut self, topic: &str) {
        self.entry(topic).has_reset_configs = true;
    }

    /// Unlike a step, a program may ask for the brokers' defaults, with -1 (KIP-464).
    pub fn program_command_sent(&mut self, command: &Command, operation: OperationId) {
        match command {
            Command::CreateTopic { topic, partitions, replication_factor, assignment, config }
                if assignment.is_empty() =>
            {
                for mut new in self.automatic_creations(topic) {
                    new.partitions = usize::try_from(*partitions).unwrap_or(new.partitions);
                    new.replication_factor =
                        usize::try_from(*replication_factor).unwrap_or(new.replication_factor);
                    new.configs = config.clone();
                    self.entry(topic).creations.write(operation, Some(new));
                }
            }
            _ => self.command_sent(command, operation),
        }
    }

    pub fn command_sent(&mut self, command: &Command, operation: OperationId) {
        match command {
            Command::CreateTopic { topic, partitions, replication_factor, assignment, config } => {
                let mut new = TopicCreation {
                    partitions: count_or_zero(*partitions),
                    replication_factor: count_or_zero(i32::from(*replication_factor)),
                    assignment: assignment
                        .iter()
                        .map(|(number, ids)| (*number, broker_ids(ids)))
                        .collect(),
                    configs: config.clone(),
                };
                if let Some(replicas) = assignment.values().next() {
                    new.partitions = assignment.len();
                    new.replication_factor = replicas.len();
                }
                self.entry(topic).creations.write(operation, Some(new));
            }
            Command::DeleteTopic { topic } => self.entry(topic).creations.write(operation, None),
            Command::AddPartitions { topic, partitions } => {
                self.entry(topic).partition_counts.write(operation, count_or_zero(*partitions));
            }
            Command::VerifyReassignment { topic } => self.entry(topic).has_throttles_of_tool = true,
            Command::ReassignPartitions { topic, replicas, throttle, .. } => {
                self.entry(topic).has_throttles_of_tool |= throttle.is_some();
                for (number, target) in replicas {
                    let register = self.entry(topic).reassignments.entry(*number).or_default();
                    register.write(operation, target.as_deref().map(broker_ids));
                }
            }
            Command::AlterConfig { topic, config } => {
                for (key, value) in config {
                    let register = self.entry(topic).configs.entry(key.clone()).or_default();
                    register.write(operation, value.clone());
                }
            }
            Command::AlterBrokerConfig { config, .. } => self.properties.allow(config),
            _ => {}
        }
    }

    fn expected<'a>(&'a self, name: &'a Arc<str>, read: ReadView<'a>) -> ExpectedTopic<'a> {
        static UNKNOWN: std::sync::LazyLock<RequestedTopic> =
            std::sync::LazyLock::new(RequestedTopic::default);
        let requested = self.topics.get(name).unwrap_or(&UNKNOWN);
        let may_be_deleted = requested.creations.values().any(Option::is_none);
        let is_automatic = is_internal(name)
            || **name == *SHARE_GROUP_STATE
            || requested.is_used && self.properties.creates_topics();

        let mut creations = requested.creations.writes();
        let origins = match creations.find(|(operation, _)| read.has_succeeded(*operation)) {
            // All other creation attempts found that the topic already existed.
            Some((only, _)) if !may_be_deleted => {
                // A request for the defaults has one variant for each server's defaults.
                let variants =
                    requested.creations.writes().filter(|(operation, _)| *operation == only);
                variants.filter_map(|(_, creation)| creation.clone()).collect()
            }
            _ => {
                let mut all: Vec<_> = requested.creations.values().flatten().cloned().collect();
                if is_automatic {
                    all.extend(self.automatic_creations(name));
                }
                all
            }
        };
        ExpectedTopic { name, requested, origins, may_be_deleted, is_automatic, read }
    }

    /// The settings with which brokers may auto-create a topic that a client uses.
    fn automatic_creations(&self, name: &str) -> Vec<TopicCreation> {
        let counts: SortedSet<_> = self.properties.default_partitions(name).collect();
        let factors: SortedSet<_> = self.properties.default_replication_factors(name).collect();
        let mut configs = SortedMap::new();
        if is_internal(name) {
            configs.insert("cleanup.policy".to_owned(), "compact".to_owned());
        }
        let template = TopicCreation { configs, ..TopicCreation::default() };
        let mut all = Vec::new();
        for &partitions in &counts {
            for &replication_factor in &factors {
                all.push(TopicCreation { partitions, replication_factor, ..template.clone() });
            }
        }
        all
    }

    pub fn evaluate_replication_factor(
        &self,
        partition: &TopicPartition,
        replicas: &[BrokerId],
        operations: &Operations,
    ) -> Option<Finding> {
        let topic = self.expected(&partition.topic, operations.read_at(Instant::ZERO));
        topic.wrong_replication_factor(partition.partition, replicas)
    }

    /// Every value that a topic config may ever have had.
    fn config_values(&self, topic: &ExpectedTopic<'_>, key: &str) -> Vec<String> {
        let mut all = Vec::new();
        for origin in &topic.origins {
            match origin.configs.get(key) {
                Some(value) => all.push(value.clone()),
                None => all.extend(self.properties.topic_defaults(key)),
            }
        }
        if topic.requested.has_reset_configs {
            all.extend(self.properties.topic_defaults(key));
        }
        if let Some(changes) = topic.requested.configs.get(key) {
            all.extend(changes.values().cloned());
        }
        all
    }

    fn smallest_limit(&self, topic: &ExpectedTopic<'_>, key: &str) -> Option<i64> {
        // Negative values mean no limit.
        self.config_values(topic, key)
            .into_iter()
            .filter_map(|value| value.trim().parse::<i64>().ok())
            .filter(|number| *number >= 0)
            .min()
    }

    pub fn log_rules(&self, name: &Arc<str>, read: ReadView<'_>) -> LogRules {
        let topic = self.expected(name, read);
        let policies = self.config_values(&topic, "cleanup.policy");
        let mut retention_ms = None;
        let mut retention_bytes = None;
        if policies.iter().any(|policy| policy.contains("delete")) {
            retention_ms = self.smallest_limit(&topic, "retention.ms");
            retention_bytes = self.smallest_limit(&topic, "retention.bytes");
        }

        let deletion = topic
            .requested
            .creations
            .writes()
            .rfind(|(operation, new)| new.is_none() && read.must_see(*operation));
        LogRules {
            retention_ms,
            retention_bytes,
            is_compacted: policies.iter().any(|policy| policy.contains("compact")),
            delete_retention_ms: self.smallest_limit(&topic, "delete.retention.ms").unwrap_or(0),
            compaction_lag_ms: self.smallest_limit(&topic, "min.compaction.lag.ms").unwrap_or(0),
            may_be_deleted: topic.may_be_deleted,
            deleted_at: deletion.map(|(operation, _)| read.operations.requested_at(operation)),
        }
    }

    pub fn compare(&self, contents: &ClusterContents, read: ReadView<'_>) -> Vec<Finding> {
        let described = contents.topics.values().flat_map(SortedMap::keys);
        let names: SortedSet<&Arc<str>> = self.topics.keys().chain(described).collect();

        let mut findings = Vec::new();
        for name in names {
            let topic = self.expected(name, read);
            // In ZooKeeper mode, a broker that misses a deletion is not notified again (KIP-550).
            if topic.is_deleted()
                && contents.topics.values().any(|listed| !listed.contains_key(name))
            {
                continue;
            }

            for (broker, topics) in &contents.topics {
                let Some(mut finding) = topic.compare(topics.get(name), &contents.racks) else {
                    continue;
                };
                finding.message = message!(
                    "according-to-broker",
                    "according to broker {broker}, {@finding}",
                    finding = finding.message
                );
                findings.push(finding);
                break;
            }

            if let Some(found) = contents.configs.get(name)
                && let Some(finding) = topic.wrong_config(found)
            {
                findings.push(finding);
            }
        }
        findings
    }
}

/// The states that a read may observe for one topic name.
struct ExpectedTopic<'a> {
    name: &'a Arc<str>,
    requested: &'a RequestedTopic,
    /// The settings with which the topic may have been created.
    origins: Vec<TopicCreation>,
    /// Whether the topic may have been deleted. If so, any change may have been lost with an
    /// earlier incarnation, or may still apply.
    may_be_deleted: bool,
    /// Whether brokers auto-create the topic when it is missing.
    is_automatic: bool,
    read: ReadView<'a>,
}

impl ExpectedTopic<'_> {
    #[track_caller]
    fn finding(&self, message: Message) -> Finding {
        Finding::new(Guarantee::Topics, FindingSubject::Topic(self.name.clone()), message)
    }

    fn partition(&self, number: i32) -> TopicPartition {
        TopicPartition::new(self.name.clone(), number)
    }

    /// The possible values of a register, in addition to the values with which the topic was
    /// created.
    fn possible<T: Clone>(
        &self,
        changes: &Register<T>,
        initial: impl Iterator<Item = T>,
    ) -> Vec<T> {
        if self.may_be_deleted {
            return initial.chain(changes.values().cloned()).collect();
        }
        let mut all: Vec<T> = changes.possible(self.read).into_iter().cloned().collect();
        if changes.may_be_unwritten(self.read) {
            all.extend(initial);
        }
        all
    }

    fn is_deleted(&self) -> bool {
        let states = self.requested.creations.possible(self.read);
        self.may_be_deleted && !self.is_automatic && states.iter().all(|state| state.is_none())
    }

    /// Returns the first discrepancy in one broker's description of the topic.
    fn compare(
        &self,
        found: Option<&Vec<PartitionInfo>>,
        racks: &SortedMap<BrokerId, String>,
    ) -> Option<Finding> {
        let name = self.name;
        let creations = &self.requested.creations;
        let states = creations.possible(self.read);
        let Some(partitions) = found else {
            let must_exist = !creations.may_be_unwritten(self.read)
                && states.iter().all(|state| state.is_some());
            if !must_exist {
                return None;
            }
            let message = message!(
                "created-topic-missing",
                "{name} does not exist, although it was created successfully"
            );
            let count = self.origins.iter().map(|origin| origin.partitions).min().unwrap_or(0);
            let absent_partitions = (0..).take(count).collect();
            return Some(Finding { absent_partitions, ..self.finding(message).unless_outdated() });
        };

        if self.origins.is_empty() {
            return Some(self.finding(message!(
                "topic-never-created",
                "{name} exists, although it was never created"
            )));
        }
        if self.is_deleted() {
            let message = message!(
                "deleted-topic-exists",
                "{name} exists, although it was deleted successfully"
            );
            return Some(self.finding(message).unless_outdated());
        }

        let in_partitions = partitions.iter().find_map(|partition| {
            self.wrong_replication_factor(partition.number, &partition.replicas)
                .or_else(|| self.wrong_brokers(partition))
                .or_else(|| self.unfinished_reassignment(partition))
        });
        in_partitions
            .or_else(|| self.wrong_partition_count(partitions))
            .or_else(|| self.too_few_racks(partitions, racks))
    }

    fn wrong_partition_count(&self, partitions: &[PartitionInfo]) -> Option<Finding> {
        let initial = self.origins.iter().map(|origin| origin.partitions);
        let possible = self.possible(&self.requested.partition_counts, initial);
        let name = self.name;
        let count = partitions.len();
        if possible.contains(&count) {
            return None;
        }
        let message = message!(
            "partition-count-differs",
            "{name} has {count} partitions instead of {expected}",
            expected = possible[0]
        );
        let requested = possible.into_iter().filter(|requested| *requested > count).min();
        let mut absent_partitions: Vec<i32> = (0..).take(requested.unwrap_or(0)).collect();
        absent_partitions
            .retain(|number| partitions.iter().all(|partition| partition.number != *number));
        Some(Finding { absent_partitions, ..self.finding(message).unless_outdated() })
    }

    /// The range of replica counts that a partition may have at any time. During a reassignment it
    /// has both the old and the new replicas. An added partition gets as many replicas as partition
    /// 0 has at that time.
    fn replica_counts(&self, number: i32) -> Option<RangeInclusive<usize>> {
        let factors = self.origins.iter().map(|origin| origin.replication_factor);
        let mut counts = factors.clone().min()?..=factors.max()?;
        if number > 0 && self.origins.iter().any(|origin| origin.partitions <= number as usize) {
            counts = self.replica_counts(0)?;
        }
        let Some(reassignments) = self.requested.reassignments.get(&number) else {
            return Some(counts);
        };
        let targets = reassignments.values().flatten();
        let fewest = targets.clone().map(Vec::len).fold(*counts.start(), usize::min);
        let added: SortedSet<_> = targets.flatten().collect();
        Some(fewest..=counts.end() + added.len())
    }

    fn wrong_replication_factor(&self, number: i32, replicas: &[BrokerId]) -> Option<Finding> {
        let allowed = self.replica_counts(number)?;
        let count = replicas.iter().collect::<SortedSet<_>>().len();
        if allowed.contains(&count) && count == replicas.len() {
            return None;
        }
        let requested = count.clamp(*allowed.start(), *allowed.end());
        Some(self.replication_factor_finding(number, replicas, requested))
    }

    fn replication_factor_finding(
        &self,
        number: i32,
        replicas: &[BrokerId],
        requested: usize,
    ) -> Finding {
        let partition = self.partition(number);
        let count = replicas.iter().collect::<SortedSet<_>>().len();
        let message = message!(
            "replication-factor-differs",
            "{partition} has a replication factor of {count} instead of {requested}: its \
             replicas are {replicas}",
            replicas = list(replicas)
        );
        Finding::new(Guarantee::ReplicationFactor, FindingSubject::Partition(partition), message)
    }

    /// Verifies that a manually assigned partition stays on its assigned brokers.
    fn wrong_brokers(&self, partition: &PartitionInfo) -> Option<Finding> {
        let [origin] = &self.origins[..] else { return None };
        let requested = origin.assignment.get(&partition.number)?;
        if self.requested.reassignments.contains_key(&partition.number)
            || *requested == partition.replicas
        {
            return None;
        }
        let name = self.partition(partition.number);
        Some(self.finding(message!(
            "replicas-differ",
            "{name} is assigned to {replicas} instead of {requested}",
            replicas = list(&partition.replicas),
            requested = list(requested)
        )))
    }

    /// Verifies that old replicas are removed once all new replicas are in sync. The assignment
    /// that a cancellation restores is only certain if there was a single reassignment.
    fn unfinished_reassignment(&self, partition: &PartitionInfo) -> Option<Finding> {
        let PartitionInfo { number, replicas, isr, .. } = partition;
        let requests = self.requested.reassignments.get(number)?;
        if self.may_be_deleted || requests.may_be_unwritten(self.read) {
            return None;
        }

        let possible = requests.possible(self.read);
        let targets: Vec<_> = possible.iter().copied().flatten().collect();
        for &target in &targets {
            let is_under_way = target.iter().all(|id| replicas.contains(id))
                && target.iter().any(|id| !isr.contains(id));
            if target == replicas || is_under_way {
                return None;
            }
        }

        let name = self.partition(*number);
        let may_be_cancelled = targets.len() < possible.len();
        if may_be_cancelled {
            let finding = self.wrong_cancellation(partition, requests)?;
            // The cancellation may have taken effect before the reassignment. In that case, report
            // the unfinished reassignment instead.
            if !targets.iter().any(|target| target.iter().all(|id| replicas.contains(id))) {
                return Some(finding);
            }
        }

        let message = message!(
            "reassignment-not-applied",
            "{name} is assigned to {replicas}, although it was reassigned to {target}",
            replicas = list(replicas),
            target = list(targets[0])
        );
        let mut finding =
            Finding::new(Guarantee::Reassignment, FindingSubject::Partition(name), message);
        if targets.iter().all(|target| replicas.len() < target.len()) {
            finding = self.replication_factor_finding(*number, replicas, targets[0].len());
        }
        Some(finding.unless_outdated())
    }

    fn wrong_cancellation(
        &self,
        partition: &PartitionInfo,
        requests: &Register<Option<Vec<BrokerId>>>,
    ) -> Option<Finding> {
        let PartitionInfo { number, replicas, .. } = partition;
        let targets: Vec<_> = requests.values().flatten().collect();
        let ([target], [origin]) = (&targets[..], &self.origins[..]) else { return None };
        let is_as_requested = *target == replicas || replicas.len() == origin.replication_factor;
        if is_as_requested || *number as usize >= origin.partitions {
            return None;
        }
        let finding = self.replication_factor_finding(*number, replicas, origin.replication_factor);
        Some(finding.unless_outdated())
    }

    /// Verifies that a partition spans as many racks as possible (KIP-36). The available racks are
    /// inferred from the other partitions that were created with it.
    fn too_few_racks(
        &self,
        partitions: &[PartitionInfo],
        racks: &SortedMap<BrokerId, String>,
    ) -> Option<Finding> {
        let [origin] = &self.origins[..] else { return None };
        if !origin.assignment.is_empty() {
            return None;
        }

        let mut spans = Vec::new();
        for PartitionInfo { number, replicas, .. } in partitions {
            if (*number as usize) < origin.partitions
                && !self.requested.reassignments.contains_key(number)
            {
                let used: Option<SortedSet<_>> = replicas.iter().map(|id| racks.get(id)).collect();
                spans.push((*number, used?));
            }
        }

        // Only racks that this topic uses are known to have been available at its creation.
        let available: SortedSet<_> = spans.iter().flat_map(|(_, used)| used).collect();
        let possible = available.len().min(origin.replication_factor);
        let (number, used) = spans.iter().find(|(_, used)| used.len() < possible)?;
        let name = self.partition(*number);
        Some(self.finding(message!(
            "too-few-racks",
            "{name} is spread over only {count} of {possible} possible racks",
            count = used.len()
        )))
    }

    /// Whether a concurrent change may have overwritten these changes. In ZooKeeper mode, a config
    /// change is a non-atomic read-modify-write of all the topic's configs
    /// (`AdminZkClient.changeTopicConfig`).
    fn may_be_overwritten(&self, changes: &Register<String>) -> bool {
        self.requested.configs.values().flat_map(Register::writes).any(|(other, _)| {
            changes.writes().any(|(change, _)| self.read.operations.overlap(change, other))
        })
    }

    fn wrong_config(&self, found: &SortedMap<String, String>) -> Option<Finding> {
        let no_changes = Register::default();
        let initial_keys = self.origins.iter().flat_map(|origin| origin.configs.keys());
        let keys: SortedSet<_> = initial_keys.chain(self.requested.configs.keys()).collect();

        keys.into_iter().find_map(|key| {
            let value = found.get(key)?;
            let changes = self.requested.configs.get(key).unwrap_or(&no_changes);
            let may_be_initial = self.may_be_deleted || changes.may_be_unwritten(self.read);
            let may_be_default =
                self.origins.iter().any(|origin| !origin.configs.contains_key(key));
            let initial = self.origins.iter().filter_map(|origin| origin.configs.get(key).cloned());
            let possible = self.possible(changes, initial);
            if may_be_initial && may_be_default
                || self.requested.has_throttles_of_tool && key.ends_with(".throttled.replicas")
                || self.requested.has_reset_configs
                || self.may_be_overwritten(changes)
                || possible.iter().any(|candidate| is_same_value(candidate, value))
            {
                return None;
            }

            let message = message!(
                "config-differs",
                "{key} of {topic} is {value} instead of {expected}",
                topic = self.name,
                expected = possible.first()?
            );
            let subject = FindingSubject::Config(self.name.clone(), key.clone());
            Some(Finding::new(Guarantee::Topics, subject, message).unless_outdated())
        })
    }
}

/// Compares config values, allowing for broker normalisation: `0.50` becomes `0.5`, and `a, b`
/// becomes `a,b`.
fn is_same_value(requested: &str, found: &str) -> bool {
    if requested.replace(' ', "").to_lowercase() == found.replace(' ', "").to_lowercase() {
        return true;
    }
    match (requested.trim().parse::<f64>(), found.trim().parse::<f64>()) {
        (Ok(requested), Ok(found)) => requested == found,
        _ => false,
    }
}

fn broker_ids(ids: &[i32]) -> Vec<BrokerId> {
    ids.iter().copied().map(BrokerId).collect()
}

fn count_or_zero(number: i32) -> usize {
    usize::try_from(number).unwrap_or_default()
}

/// Formats broker ids as `[1,2,3]`.
fn list(ids: &[BrokerId]) -> String {
    format!("[{}]", ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(","))
}
