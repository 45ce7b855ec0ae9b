//! Groups the outages of all runs by operation, by topics that behave alike, and by the step that
//! preceded them.

use std::collections::BTreeSet;

use history::waits::OUTAGE_MIN;
use kafka_wire::id::TopicPartition;
use machine::{Duration, Instant, SortedMap, SortedSet};
use scenario::client::Acks;
use serde::Serialize;

use super::experiment::Experiment;
use super::measurement::{MeasuredWait, Measurement};

/// An outage that starts later than this after its step is reported with its start time.
const IMMEDIATE_MAX: Duration = Duration::from_secs(3);
/// A late outage shorter than this is omitted if the operation also has an immediate outage.
const SHORT_PAUSE_MS: u64 = 2_000;
/// Above this number, topics are counted instead of listed.
const LISTED_TOPICS_MAX: usize = 4;

/// An outage of one client operation, aggregated over all runs.
#[derive(Clone, Debug, Serialize)]
pub struct OperationOutage {
    /// The kind of operation.
    pub work: ClientWork,
    /// A description of the operation, such as `produce to orders (acks=all)`.
    pub operation: String,
    /// The affected topics; empty if the operation does not involve topics.
    pub topics: Vec<String>,
    /// The affected partitions; `None` if the operation does not involve partitions.
    pub partitions: Option<AffectedPartitions>,
    /// The id of the last step before the outage.
    pub after_step: String,
    /// The minimum and maximum time from `after_step` to the start of the outage, in ms.
    #[serde(rename = "begins", serialize_with = "report::time::millis_as_seconds")]
    pub begins_ms: (u64, u64),
    /// The minimum and maximum duration in ms; `None` if it lasted until the end.
    #[serde(rename = "duration", serialize_with = "report::time::millis_as_seconds")]
    pub duration_ms: Option<(u64, u64)>,
    /// The number of runs in which the outage occurred.
    pub runs: usize,
    /// The total number of runs.
    pub total_runs: usize,
    /// The error printed by an admin command.
    pub error: Option<String>,
    /// Whether consumers can fetch in the end, and only lack new records because writes fail.
    #[serde(skip)]
    pub(super) lacks_only_new_records: bool,
}

impl OperationOutage {
    /// Whether the outage starts noticeably later than its step.
    pub fn is_late(&self) -> bool {
        self.begins_ms.0 > IMMEDIATE_MAX.as_millis()
    }

    pub(super) fn affects(&self, operation: TopicOperation, experiment: &Experiment) -> bool {
        if self.work != operation.work {
            return false;
        }
        let Some(topic) = operation.topic else { return true };
        self.topics.iter().any(|name| experiment.topics[topic].topic.name == *name)
    }
}

/// The partitions affected by an outage.
#[derive(Clone, Debug, Serialize)]
pub struct AffectedPartitions {
    /// The lowest number of affected partitions in any run.
    pub min: usize,
    /// The highest number of affected partitions in any run.
    pub max: usize,
    /// The total number of partitions in the affected topics.
    pub total: usize,
    /// The affected partitions (`orders-0`), if they are the same in all runs.
    pub names: Vec<String>,
    /// The partition numbers of `names`.
    #[serde(skip)]
    pub(super) numbers: Vec<i32>,
}

/// A type of client operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum ClientWork {
    /// Writing to a topic.
    Produce,
    /// Reading a topic.
    Consume,
    /// Creating a topic.
    Admin,
    /// Writing to ZooKeeper.
    Session,
}

impl ClientWork {
    /// Describes the operation for the report.
    pub fn description(self, acks: Acks, topics: &[&str]) -> String {
        let acks = super::question::acks_name(acks);
        let topics = list_topics(topics);
        match self {
            Self::Produce => format!("produce to {topics} (acks={acks})"),
            Self::Consume => format!("consume from {topics}"),
            Self::Admin => "admin commands".to_owned(),
            Self::Session => "ZooKeeper operations".to_owned(),
        }
    }
}

/// Formats `orders, payments` or `orders and 11 other topics`.
pub fn list_topics(names: &[&str]) -> String {
    match names {
        [first, others @ ..] if names.len() > LISTED_TOPICS_MAX => {
            format!("{first} and {} other topics", others.len())
        }
        names => names.join(", "),
    }
}

/// An operation on one topic, or without a topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TopicOperation {
    pub work: ClientWork,
    /// An index into [`Experiment::topics`].
    pub topic: Option<usize>,
}

impl TopicOperation {
    /// All operations that are possible on this cluster.
    pub fn all(experiment: &Experiment) -> Vec<Self> {
        let mut all = Vec::new();
        for work in [ClientWork::Produce, ClientWork::Consume] {
            all.extend((0..experiment.topics.len()).map(|topic| Self { work, topic: Some(topic) }));
        }
        if !experiment.topics.is_empty() {
            all.push(Self { work: ClientWork::Admin, topic: None });
        }
        if experiment.session.is_some() {
            all.push(Self { work: ClientWork::Session, topic: None });
        }
        all
    }

    /// Whether the operation succeeded before the failure in every run. Admin commands run only
    /// after the failure.
    pub fn had_started(self, experiment: &Experiment, runs: &[Measurement]) -> bool {
        let client = match (self.work, self.topic) {
            (ClientWork::Produce, Some(topic)) => &experiment.topics[topic].producer,
            (ClientWork::Consume, Some(topic)) => &experiment.topics[topic].consumer,
            (ClientWork::Session, _) if let Some(session) = &experiment.session => session,
            // Without a controller, no broker ever serves.
            _ if experiment.is_kraft() => return runs.iter().all(|run| run.had_controller),
            _ => return true,
        };
        runs.iter().all(|run| run.started_clients.contains(client))
    }

    /// The longest wait of this operation after the first failure, in ms.
    pub fn longest_wait_ms(self, experiment: &Experiment, runs: &[Measurement]) -> u64 {
        let Some(topic) = self.topic else { return 0 };
        let waits = runs.iter().flat_map(|run| {
            waits_for(self.work, topic, experiment, run)
                .map(|(_, wait)| wait.to.unwrap_or(run.final_state.at).duration_since(wait.from))
        });
        waits.max().unwrap_or_default().as_millis()
    }
}

/// One outage in one run.
struct RunOutage {
    run: usize,
    operation: TopicOperation,
    partition: Option<TopicPartition>,
    from: Instant,
    to: Option<Instant>,
    /// The error of an admin command.
    error: Option<String>,
    lacks_only_new_records: bool,
    kind: OutageKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct OutageKind {
    /// The index of the last step before the outage.
    step: usize,
    work: ClientWork,
    is_late: bool,
    is_open: bool,
}

/// All outages of one [`OutageKind`].
#[derive(Default)]
struct OutageGroup {
    /// The affected partitions by run.
    partitions: SortedMap<usize, SortedSet<TopicPartition>>,
    begins_ms: Vec<u64>,
    lengths_ms: Vec<u64>,
    /// Whether any of the outages is more than a lack of new records.
    has_blocked_client: bool,
    error: Option<String>,
}

/// Groups the outages of the runs.
pub fn find_outages(
    acks: Acks,
    experiment: &Experiment,
    runs: &[Measurement],
) -> Vec<OperationOutage> {
    let all: Vec<_> =
        (0..runs.len()).flat_map(|run| outages_of_run(experiment, runs, run)).collect();
    let representatives = representative_topics(experiment, &all);

    let mut groups: SortedMap<(OutageKind, Option<usize>), OutageGroup> = SortedMap::new();
    for outage in all {
        let run = &runs[outage.run];
        let representative = outage.operation.topic.map(|topic| representatives[topic]);
        let group = groups.entry((outage.kind, representative)).or_default();
        group.partitions.entry(outage.run).or_default().extend(outage.partition);
        let (_, since) = step_before(experiment, run, outage.from);
        group.begins_ms.push(outage.from.duration_since(since).as_millis());
        if let Some(to) = outage.to {
            group.lengths_ms.push(to.duration_since(outage.from).as_millis());
        }
        group.has_blocked_client |= !outage.lacks_only_new_records;
        group.error = group.error.take().or(outage.error);
    }

    let steps: Vec<_> = experiment.anchor_steps().collect();
    let mut outages = Vec::new();
    for ((OutageKind { step, work, is_open, .. }, representative), found) in groups {
        let topics: Vec<_> = (0..representatives.len())
            .filter(|topic| Some(representatives[*topic]) == representative)
            .map(|topic| &experiment.topics[topic].topic)
            .collect();
        let names: Vec<_> = topics.iter().map(|topic| topic.name.as_str()).collect();
        let total = topics.iter().map(|topic| topic.partitions as usize).sum();
        outages.push(OperationOutage {
            work,
            operation: work.description(acks, &names),
            topics: names.iter().map(|name| (*name).to_owned()).collect(),
            partitions: affected_partitions(&found, total),
            after_step: steps[step].to_owned(),
            begins_ms: range(&found.begins_ms).unwrap_or_default(),
            duration_ms: if is_open { None } else { range(&found.lengths_ms) },
            runs: found.partitions.len(),
            total_runs: runs.len(),
            error: found.error,
            lacks_only_new_records: !found.has_blocked_client,
        });
    }

    // Omit a short, late outage caused by a leader change if the operation also has an outage right
    // after the failure.
    let immediate: Vec<_> = outages.iter().filter(|outage| !outage.is_late()).cloned().collect();
    outages.retain(|outage| {
        let has_immediate = immediate
            .iter()
            .any(|other| other.work == outage.work && other.topics == outage.topics);
        let is_short = outage.duration_ms.is_some_and(|(_, longest)| longest < SHORT_PAUSE_MS);
        !(outage.is_late() && is_short && has_immediate)
    });
    outages
}

/// For each topic, the index of the first topic with the same settings and the same kinds of
/// outages. Such topics are reported together.
fn representative_topics(experiment: &Experiment, outages: &[RunOutage]) -> Vec<usize> {
    let mut first_topics = SortedMap::new();
    let mut representatives = Vec::new();
    for (index, topic) in experiment.topics.iter().enumerate() {
        let mut kinds = BTreeSet::new();
        // A rolling restart affects all partitions in turn, so only the settings count.
        if !experiment.is_restart() {
            let of_topic = outages.iter().filter(|outage| outage.operation.topic == Some(index));
            kinds.extend(of_topic.map(|outage| outage.kind));
        }
        representatives.push(*first_topics.entry((topic.replication(), kinds)).or_insert(index));
    }
    representatives
}

/// The minimum and the maximum.
pub fn range(values: &[u64]) -> Option<(u64, u64)> {
    values.iter().min().copied().zip(values.iter().max().copied())
}

fn affected_partitions(group: &OutageGroup, total: usize) -> Option<AffectedPartitions> {
    let counts =
        group.partitions.values().map(|partitions| partitions.len()).filter(|count| *count > 0);
    let mut all = group.partitions.values();
    let first = all.next()?;
    let mut affected = AffectedPartitions {
        min: counts.clone().min()?,
        max: counts.max()?,
        total,
        names: Vec::new(),
        numbers: Vec::new(),
    };

    if all.all(|other| other == first) {
        affected.names = first.iter().map(ToString::to_string).collect();
        affected.numbers = first.iter().map(|partition| partition.partition).collect();
    }
    Some(affected)
}

/// The index and time of the last step before `at`. In a rolling restart, the index is always that
/// of the first step.
fn step_before(experiment: &Experiment, run: &Measurement, at: Instant) -> (usize, Instant) {
    let mut last = (0, run.first_loss_at);
    for (index, id) in experiment.anchor_steps().enumerate() {
        if let Some((fired_at, _)) = run.steps.get(id)
            && *fired_at <= at + OUTAGE_MIN
        {
            last = (if experiment.is_restart() { 0 } else { index }, *fired_at);
        }
    }
    last
}

/// The waits for the partitions of a topic.
fn waits_for<'r>(
    work: ClientWork,
    topic: usize,
    experiment: &Experiment,
    run: &'r Measurement,
) -> impl Iterator<Item = (&'r TopicPartition, &'r MeasuredWait)> {
    let waits = match work {
        ClientWork::Produce => &run.produce_waits,
        _ => &run.consume_waits,
    };
    let name = experiment.topics[topic].topic.name.clone();
    waits
        .iter()
        .filter(move |(partition, _)| *partition.topic == *name)
        .flat_map(|(partition, waits)| waits.iter().map(move |wait| (partition, wait)))
}

/// All outages of a run after the first failure.
fn outages_of_run(experiment: &Experiment, runs: &[Measurement], index: usize) -> Vec<RunOutage> {
    let run = &runs[index];
    let mut all = Vec::new();
    let rejects_writes = |partition: &TopicPartition| {
        let mut waits = run.produce_waits.get(partition).into_iter().flatten();
        waits.any(|wait| wait.is_outage && wait.to.is_none())
    };
    let mut add = |operation: TopicOperation,
                   partition: Option<TopicPartition>,
                   wait: &MeasuredWait,
                   error| {
        let MeasuredWait { from, to, cannot_read, .. } = *wait;
        let lacks_only_new_records = operation.work == ClientWork::Consume
            && to.is_none()
            && !cannot_read
            && partition.as_ref().is_some_and(rejects_writes);
        let (step, since) = step_before(experiment, run, from);
        let is_late = from.duration_since(since) > IMMEDIATE_MAX && !experiment.is_restart();
        let kind = OutageKind { step, work: operation.work, is_late, is_open: to.is_none() };
        let run = index;
        all.push(RunOutage {
            run,
            operation,
            partition,
            from,
            to,
            error,
            lacks_only_new_records,
            kind,
        });
    };

    for operation in TopicOperation::all(experiment) {
        if !operation.had_started(experiment, runs) {
            continue;
        }
        if let Some(topic) = operation.topic {
            let waits = waits_for(operation.work, topic, experiment, run);
            for (partition, wait) in waits.filter(|(_, wait)| wait.is_outage) {
                add(operation, Some(partition.clone()), wait, None);
            }
        } else if operation.work == ClientWork::Session {
            for wait in run.session_waits.iter().filter(|wait| wait.is_long_outage()) {
                add(operation, None, wait, None);
            }
        } else {
            for (wait, error) in waits_of_admin_commands(experiment, run) {
                if wait.is_long_outage() {
                    add(operation, None, &wait, error);
                }
            }
        }
    }
    all
}

/// The admin commands that had to wait or failed. If a later command would succeed, the outage is
/// taken to end when the command timed out.
pub fn waits_of_admin_commands(
    experiment: &Experiment,
    run: &Measurement,
) -> Vec<(MeasuredWait, Option<String>)> {
    let mut waits = Vec::new();
    // There is a controller as long as there is a quorum.
    let works_at_end = run.final_state.quorum && !run.final_state.brokers_up.is_empty();
    for admin in &experiment.admin_steps {
        let Some((wait, result)) = run.admins.get(&admin.id) else { continue };
        let has_succeeded = result.as_ref().is_some_and(|result| result.exit_code == 0);
        let to = if works_at_end || has_succeeded { wait.to } else { None };
        let error = match result {
            _ if has_succeeded => None,
            Some(result) => Some(result.error().to_owned()),
            None => Some("no response".to_owned()),
        };
        waits.push((MeasuredWait { to, ..wait.clone() }, error));
        // This outage lasts to the end, so it covers the later commands too.
        if to.is_none() {
            break;
        }
    }
    waits
}
