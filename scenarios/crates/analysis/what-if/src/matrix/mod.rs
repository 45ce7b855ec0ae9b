//! The result of a fault-tolerance analysis: the impact of many failures on every topic.
//! [`ToleranceMatrix`] holds the data. Its methods produce the verdict, the text and HTML reports,
//! and the input to a [`gate::BaselineCheck`].

pub mod baseline;
mod capacity;
mod document;
pub mod gate;
mod label;
mod page;
mod summary;
mod verdict;

use std::collections::BTreeMap;
use std::sync::Arc;

use cluster::Cluster;
use serde::Serialize;

pub use self::capacity::{CapacityFinding, Resource};
use self::label::Label;

pub use document::TITLE;
pub(crate) use document::new_document;
pub(crate) use page::CellRun;
pub use summary::{LostTolerance, StopImpact};
pub use verdict::alternatives;

/// The name of the topic that is tested if the input has none. It appears in every kind of output,
/// so it must not look like one of the user's topics.
pub(crate) const DEFAULT_TOPIC: &str = "a-default-topic";

#[derive(Clone, Debug, Serialize)]
pub struct ToleranceMatrix {
    /// The analysis states no requirement, so it cannot fail. Like a run, it is inconclusive if it
    /// depends on a setting whose value is unknown.
    #[serde(rename = "verdict")]
    pub result: report::run::Verdict,
    /// Whether the input leaves a timeout unknown, so that the outage lengths may not be real.
    #[serde(skip)]
    pub has_unknown_timeouts: bool,
    /// A short description, such as `3 controllers, 6 brokers (Kafka 4.1)`.
    pub cluster: String,
    /// How the nodes fail, such as `killed`.
    pub how: String,
    /// The producers' `acks` setting: `all`, `1` or `0`.
    pub acks: String,
    /// When the failed nodes return; `None` for never.
    pub return_after_seconds: Option<u64>,
    pub nodes: Vec<MatrixNode>,
    pub subjects: Vec<MatrixSubject>,
    /// One column per failure type. The first column is the current state, without a failure.
    pub columns: Vec<Column>,
    /// The rows, least fault-tolerant topics first.
    pub rows: Vec<MatrixRow>,
    /// The load on networks and disks. Empty if nothing is known about sizes or rates.
    pub capacity: Vec<CapacityFinding>,
    /// The recommended fixes, most urgent first.
    pub fixes: Vec<Fix>,
    pub warnings: Vec<String>,
    /// Features of the cluster that are not simulated, so real Kafka may behave differently.
    pub not_simulated: Vec<String>,
    pub assumptions: Vec<String>,
    /// Reasons to doubt the result: guesses about the input files, invariant violations, and steps
    /// that had no effect.
    pub inconclusive_reasons: Vec<String>,
    /// The number of simulated runs.
    pub runs: usize,
    /// The number of seeds for each kind of failure.
    pub seeds: usize,
}

#[derive(Clone, Debug, Serialize)]
pub struct MatrixNode {
    pub name: String,
    pub is_broker: bool,
    pub is_voter: bool,
    pub zone: Option<String>,
    pub is_down: bool,
    /// Whether the node is a pod that may be scheduled on the same machine as other nodes.
    pub may_share_machine: bool,
}

/// A topic or service that a failure can affect.
#[derive(Clone, Debug, Serialize)]
pub struct MatrixSubject {
    /// The topic name, or a description for [`SubjectKind::Metadata`].
    pub name: Arc<str>,
    pub kind: SubjectKind,
    pub partitions: i32,
    pub replication_factor: usize,
    pub min_insync_replicas: usize,
    /// Whether the replica assignment is known. If not, the analysis considers every placement that
    /// Kafka could choose.
    pub is_placed: bool,
    /// Whether the topic is missing from the input files and assumed to have the cluster's
    /// defaults.
    pub is_assumed: bool,
    /// Whether the input leaves the replication unknown, so that a weakness may not be real.
    #[serde(skip)]
    pub is_placeholder: bool,
}

impl MatrixSubject {
    pub fn metadata(name: &str) -> Self {
        Self {
            name: name.into(),
            kind: SubjectKind::Metadata,
            partitions: 0,
            replication_factor: 0,
            min_insync_replicas: 0,
            is_placed: false,
            is_assumed: false,
            is_placeholder: false,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum SubjectKind {
    Topic,
    /// `__consumer_offsets`: whether consumer groups can commit.
    Groups,
    /// `__transaction_state`: whether transactions can commit.
    Transactions,
    /// Whether admin commands work or, in a cluster without brokers, ZooKeeper operations.
    Metadata,
}

#[derive(Clone, Debug, Serialize)]
pub struct Column {
    pub class: LossClass,
    pub losses: Vec<LossOutcome>,
}

/// A failure domain: a part of the cluster that fails as a whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    Broker,
    /// The disk of a broker.
    Disk,
    /// A dedicated controller or a ZooKeeper server.
    Voter,
    Node,
    /// A pod that is killed and restarted.
    Pod,
    Machine,
    Zone,
}

/// The failure type of a column.
#[derive(Clone, Debug, Serialize)]
pub struct LossClass {
    /// The column heading, such as `2 brokers`.
    pub heading: String,
    /// A phrase for all failures of the type, such as `any 2 brokers`. Baselines store this text.
    pub all: String,
    /// A plural noun phrase, such as `pairs of brokers`.
    pub plural: String,
    /// The types of unit that fail.
    #[serde(skip)]
    pub units: Vec<Unit>,
    /// How many brokers, zones or other units fail together.
    pub size: usize,
    pub prominence: Prominence,
}

impl LossClass {
    /// Whether each failure affects exactly one unit of the given type.
    pub fn is_one(&self, unit: Unit) -> bool {
        self.size == 1 && self.units == [unit]
    }

    /// A class that contains only one specific failure.
    pub fn of_one(name: &str, units: Vec<Unit>, size: usize) -> Self {
        let name = name.to_owned();
        Self {
            heading: name.clone(),
            all: name.clone(),
            plural: name,
            units,
            size,
            prominence: Prominence::Usual,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Prominence {
    Usual,
    /// The column is shown only on request.
    Detail,
    /// The worst case of the preceding column, which assumes that all nodes with an unknown zone
    /// are in the failed zone.
    WorstCase,
}

#[derive(Clone, Debug, Serialize)]
pub struct LossOutcome {
    /// The failure in `--lose` syntax, such as `zone(a)`.
    pub name: String,
    pub nodes: Vec<String>,
    /// The longest outage from which clients recover automatically.
    #[serde(rename = "longest_outage", serialize_with = "report::time::millis_as_seconds")]
    pub longest_outage_ms: u64,
    /// One entry for each topic or service that suffers more than a tolerable outage.
    pub impacts: Vec<SubjectImpact>,
}

/// Partition numbers. `None` stands for any partition of a topic with unknown placement.
pub type PartitionList = Vec<Option<i32>>;

/// The partitions of one subject that a failure affects, grouped by impact.
#[derive(Clone, Debug, Serialize)]
pub struct SubjectImpact {
    pub subject: Arc<str>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub reject_writes: PartitionList,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unreadable: PartitionList,
    /// Partitions that permanently lose acknowledged records.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub lose_records: PartitionList,
    /// Partitions that recover only after the producer's `delivery.timeout.ms` or retries run out.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub give_up_records: PartitionList,
    /// Partitions that recover, but after a longer outage than the configured maximum.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub outage_too_long: PartitionList,
    /// Why the partitions are unavailable.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub reasons: Vec<Reason>,
    /// The known consumer groups that become unavailable.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub groups: Vec<String>,
}

impl SubjectImpact {
    pub fn new(subject: Arc<str>) -> Self {
        Self {
            subject,
            reject_writes: Vec::new(),
            unreadable: Vec::new(),
            lose_records: Vec::new(),
            give_up_records: Vec::new(),
            outage_too_long: Vec::new(),
            reasons: Vec::new(),
            groups: Vec::new(),
        }
    }

    /// The partitions with the given impact.
    pub fn partitions(&self, impact: ImpactLevel) -> &PartitionList {
        match impact {
            ImpactLevel::LosesRecords => &self.lose_records,
            ImpactLevel::StopsWriting => &self.reject_writes,
            ImpactLevel::StopsReading => &self.unreadable,
            ImpactLevel::GivesUpRecords => &self.give_up_records,
            ImpactLevel::PausesTooLong => &self.outage_too_long,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ImpactLevel {
    StopsWriting,
    StopsReading,
    LosesRecords,
    GivesUpRecords,
    PausesTooLong,
}

impl ImpactLevel {
    pub const ALL: [Self; 5] = [
        Self::StopsWriting,
        Self::StopsReading,
        Self::LosesRecords,
        Self::GivesUpRecords,
        Self::PausesTooLong,
    ];

    pub fn words(self) -> &'static str {
        match self {
            Self::StopsWriting => "writes are unavailable",
            Self::StopsReading => "reads are unavailable",
            Self::LosesRecords => "acknowledged records are lost",
            Self::GivesUpRecords => "producer sends fail",
            Self::PausesTooLong => "the outage exceeds --max-outage",
        }
    }

    /// The impact as a noun phrase.
    fn noun(self) -> &'static str {
        match self {
            Self::StopsWriting => "write unavailability",
            Self::StopsReading => "read unavailability",
            Self::LosesRecords => "data loss",
            Self::GivesUpRecords => "failed sends",
            Self::PausesTooLong => "outages longer than --max-outage",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reason {
    NoQuorum,
    OnlyReplica,
    NoInSyncReplica,
    /// All in-sync replicas are lost, and an out-of-sync replica may be elected.
    UncleanElection,
    /// All replicas return after a power loss, without their unflushed records.
    UnflushedRecordsLost,
    TooFewInSync,
    /// No replica was in sync before the failure, or the topic cannot be created.
    NoReplica,
    Other,
}

impl Reason {
    pub fn words(self) -> &'static str {
        match self {
            Self::NoQuorum => "the quorum is lost, so leader elections and ISR changes are blocked",
            Self::OnlyReplica => "the only replica is lost",
            Self::NoInSyncReplica => "all in-sync replicas are lost",
            Self::UncleanElection => {
                "all in-sync replicas are lost, and only an unclean election can restore a leader"
            }
            Self::UnflushedRecordsLost => {
                "the replicas return without their unflushed records, and clients do not recover"
            }
            Self::TooFewInSync => "the ISR falls below min.insync.replicas",
            Self::NoReplica => {
                "no replica is in sync, or there are too few brokers to create the topic"
            }
            Self::Other => "run with `--lose` and `--full` to see the cause",
        }
    }
}

/// Topics or services that have the same replication settings and are affected in the same way.
#[derive(Clone, Debug, Serialize)]
pub struct MatrixRow {
    /// Indices into [`ToleranceMatrix::subjects`].
    pub subjects: Vec<usize>,
    /// One cell per column.
    pub cells: Vec<Cell>,
}

/// The impact of a column's failures on a row. Each count is the number of failures that have that
/// impact on at least one subject in the row.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Cell {
    pub stop_writing: usize,
    pub stop_reading: usize,
    pub lose_records: usize,
    pub give_up_records: usize,
    /// The longest write outage among the partitions that recover automatically.
    #[serde(rename = "write_outage", serialize_with = "report::time::millis_as_seconds")]
    pub write_pause_ms: u64,
    #[serde(rename = "read_outage", serialize_with = "report::time::millis_as_seconds")]
    pub read_pause_ms: u64,
    /// The worst case; `None` if clients are unaffected.
    #[serde(skip)]
    pub example: Option<Example>,
}

impl Cell {
    /// Whether a failure makes a subject unavailable or loses its records.
    pub(crate) fn has_lasting_impact(&self) -> bool {
        self.stop_writing + self.stop_reading + self.lose_records > 0
    }
}

#[derive(Clone, Debug)]
pub struct Example {
    /// An index into [`Column::losses`].
    pub loss: usize,
    pub subject: usize,
    pub partition: Option<i32>,
}

/// A recommended change. All fixes of an analysis are simulated together.
#[derive(Clone, Debug, Serialize)]
pub struct Fix {
    /// A description of the change.
    pub change: String,
    /// The topics and services that the fix helps.
    pub subjects: Vec<Arc<str>>,
    pub moves: Vec<Move>,
    /// Shell commands that apply the fix. `BOOTSTRAP` must hold a broker address.
    pub commands: Vec<String>,
    /// How single failures affect these topics and services before the fix.
    pub before: String,
    pub after: String,
}

impl Fix {
    pub fn new(change: String, subjects: Vec<Arc<str>>) -> Self {
        Self {
            change,
            subjects,
            moves: Vec::new(),
            commands: Vec::new(),
            before: String::new(),
            after: String::new(),
        }
    }
}

/// A partition reassignment.
#[derive(Clone, Debug, Serialize)]
pub struct Move {
    pub topic: String,
    pub partition: i32,
    pub replicas: Vec<i32>,
    /// The number of replicas that must be copied to a new broker.
    pub copies: usize,
}

/// Formats moves for `kafka-reassign-partitions --reassignment-json-file`.
pub fn reassignment_json<'m>(moves: impl IntoIterator<Item = &'m Move>) -> String {
    let mut entries = Vec::new();
    for Move { topic, partition, replicas, .. } in moves {
        let topic = serde_json::Value::from(topic.as_str());
        entries.push(format!(
            "  {{\"topic\": {topic}, \"partition\": {partition}, \"replicas\": {replicas:?}}}"
        ));
    }
    format!("{{\"version\": 1, \"partitions\": [\n{}\n]}}\n", entries.join(",\n"))
}

/// The first phase of `moves`, which only adds replicas to those of `cluster`, and so is safe under
/// a throttle. Removing a replica bumps the leader epoch. Each follower then forgets that it is in
/// sync, and waits for its throttle (`RemoteLeaderEndPoint.shouldFollowerThrottle`), as do writes
/// with `acks=all`.
pub fn copy_json<'m>(moves: impl IntoIterator<Item = &'m Move>, cluster: &Cluster) -> String {
    let topics: BTreeMap<&str, _> =
        cluster.topics.iter().map(|topic| (&*topic.name, &topic.assignment)).collect();
    let mut copies = Vec::from_iter(moves.into_iter().cloned());
    for copy in &mut copies {
        let old = &topics[copy.topic.as_str()][&copy.partition];
        let new = copy.replicas.iter().filter(|id| !old.contains(id));
        copy.replicas = old.iter().chain(new).copied().collect();
    }
    reassignment_json(&copies)
}

/// A partition without a number (its placement is unknown) is always kept, because it may differ
/// from those in `existing`.
fn subtract_partitions(partitions: &mut PartitionList, existing: &PartitionList) {
    partitions.retain(|number| number.is_none() || !existing.contains(number));
}

impl ToleranceMatrix {
    /// The single-failure columns (one broker, one zone and so on), with their indices.
    pub fn single_columns(&self) -> impl Iterator<Item = (usize, &Column)> {
        self.certain_columns().filter(|(_, column)| column.class.size == 1)
    }

    /// The failure columns with their indices, excluding worst cases for unknown zones.
    fn certain_columns(&self) -> impl Iterator<Item = (usize, &Column)> {
        self.columns
            .iter()
            .enumerate()
            .skip(1)
            .filter(|(_, column)| column.class.prominence != Prominence::WorstCase)
    }

    /// Subtracts whatever is unavailable even without a failure, leaving only the additional impact
    /// of each failure.
    pub fn subtract_existing_impact(&mut self) {
        let (now, others) =
            self.columns.split_first_mut().expect("the first column is the current state");
        for loss in others.iter_mut().flat_map(|column| &mut column.losses) {
            for entry in &mut loss.impacts {
                if let Some(present) =
                    now.losses[0].impacts.iter().find(|present| present.subject == entry.subject)
                {
                    subtract_partitions(&mut entry.reject_writes, &present.reject_writes);
                    subtract_partitions(&mut entry.unreadable, &present.unreadable);
                }
            }
            loss.impacts.retain(|entry| {
                ImpactLevel::ALL.iter().any(|impact| !entry.partitions(*impact).is_empty())
            });
        }
    }

    /// The situations in which a broker's network cannot carry the stated load, and a disk that is
    /// about to fill without any failure.
    fn overloads(&self) -> impl Iterator<Item = &CapacityFinding> {
        // The first disk finding describes the current state.
        let disk_now = self.capacity.iter().find(|found| found.resource == Resource::Disk);
        self.capacity
            .iter()
            .filter(|found| found.resource == Resource::Network && found.is_exceeded)
            .chain(disk_now.filter(|disk| disk.is_nearly_full()))
    }

    /// The capacity findings as labelled lines.
    fn capacity_lines(&self) -> Vec<(Label, String)> {
        self.capacity.iter().map(|found| (found.label(), found.description.clone())).collect()
    }

    /// Whether a single failure makes the row unavailable or loses its records.
    pub fn is_weak(&self, row: &MatrixRow) -> bool {
        self.single_columns().any(|(index, _)| row.cells[index].has_lasting_impact())
    }

    /// The reassignments of all fixes, in the format of `kafka-reassign-partitions
    /// --reassignment-json-file`.
    pub fn reassignment(&self) -> Option<String> {
        let moves: Vec<&Move> = self.fixes.iter().flat_map(|fix| &fix.moves).collect();
        if moves.is_empty() { None } else { Some(reassignment_json(moves)) }
    }

    /// The phase that precedes [`Self::reassignment`], if that copies replicas.
    pub fn copy(&self, cluster: &Cluster) -> Option<String> {
        let copies = || self.fixes.iter().flat_map(|fix| &fix.moves).filter(|one| one.copies > 0);
        copies().next().map(|_| copy_json(copies(), cluster))
    }

    /// The commands of all fixes, as a shell script.
    pub fn commands_script(&self) -> Option<String> {
        let commands: Vec<&str> =
            self.fixes.iter().flat_map(|fix| &fix.commands).map(String::as_str).collect();
        if commands.is_empty() {
            return None;
        }
        let head = "#!/bin/sh\n# Set BOOTSTRAP to the address of a broker.\nset -eu";
        Some(format!("{head}\n{}\n", commands.join("\n")))
    }
}
