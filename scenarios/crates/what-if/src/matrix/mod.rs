//! What a cluster survives: many losses against all its topics. [`Survey`] is the data; its methods
//! give the verdict in words, the text, the page, and what a [`gate::Gate`] decides.

pub mod gate;
mod page;
mod text;
mod verdict;

use std::sync::Arc;

use serde::Serialize;

#[derive(Clone, Debug, Serialize)]
pub struct Survey {
    /// A short description: `3 controllers, 6 brokers of Kafka 4.1`.
    pub cluster: String,
    /// What happens to lost nodes: `killed`.
    pub how: String,
    /// That of the producers: `all`, `1` or `0`.
    pub acks: String,
    /// When they come back; `None` for never.
    pub return_after_seconds: Option<u64>,
    pub nodes: Vec<SurveyNode>,
    pub subjects: Vec<Subject>,
    /// The first one is the cluster as it is, without a loss.
    pub columns: Vec<Column>,
    /// The weakest topics first.
    pub rows: Vec<Row>,
    /// The most urgent first.
    pub fixes: Vec<Fix>,
    pub warnings: Vec<String>,
    /// Where real Kafka would behave differently.
    pub not_simulated: Vec<String>,
    pub assumptions: Vec<String>,
    /// What may make it wrong: guesses about the files, failed checks, steps without effect.
    pub doubts: Vec<String>,
    /// How many runs were simulated, and with how many seeds each kind of loss.
    pub runs: usize,
    pub seeds: usize,
}

#[derive(Clone, Debug, Serialize)]
pub struct SurveyNode {
    pub name: String,
    pub is_broker: bool,
    pub is_voter: bool,
    pub zone: Option<String>,
    pub is_down: bool,
    /// Whether it is a pod that may be on one machine with others.
    pub may_share_machine: bool,
}

/// Something that a loss can harm.
#[derive(Clone, Debug, Serialize)]
pub struct Subject {
    /// That of its topic, unless it is the metadata.
    pub name: Arc<str>,
    pub kind: SubjectKind,
    pub partitions: i32,
    pub replication_factor: usize,
    pub min_insync_replicas: usize,
    /// Whether it is known where its replicas are. If not, each placement counts that Kafka may
    /// choose.
    pub is_placed: bool,
    /// Whether the files do not have it, and it is as the cluster would create it.
    pub is_assumed: bool,
}

impl Subject {
    pub fn metadata(name: &str) -> Self {
        Self {
            name: name.into(),
            kind: SubjectKind::Metadata,
            partitions: 0,
            replication_factor: 0,
            min_insync_replicas: 0,
            is_placed: false,
            is_assumed: false,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum SubjectKind {
    Topic,
    /// `__consumer_offsets`: whether consumer groups can commit.
    Groups,
    /// `__transaction_state`: whether transactions can.
    Transactions,
    /// Whether admin commands work, or the clients of a ZooKeeper without brokers.
    Metadata,
}

#[derive(Clone, Debug, Serialize)]
pub struct Column {
    pub class: LossClass,
    pub losses: Vec<LossOutcome>,
}

/// A part of a cluster that fails as a whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    Broker,
    /// The disk of a broker.
    Disk,
    /// A dedicated controller or a ZooKeeper server.
    Voter,
    Node,
    /// A pod that is killed and started again.
    Pod,
    Machine,
    Zone,
}

/// What the losses of a column have in common.
#[derive(Clone, Debug, Serialize)]
pub struct LossClass {
    /// `2 brokers`
    pub heading: String,
    /// `any 2 brokers`
    pub all: String,
    /// `pairs of brokers`
    pub plural: String,
    /// The kinds of parts that are lost.
    #[serde(skip)]
    pub units: Vec<Unit>,
    /// How many brokers, zones or other units are lost at once.
    pub size: usize,
    pub prominence: Prominence,
}

impl LossClass {
    /// Whether each loss is that of a single unit of this kind.
    pub fn is_one(&self, unit: Unit) -> bool {
        self.size == 1 && self.units == [unit]
    }

    /// The class of a single loss.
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
    /// It is only shown on request.
    Detail,
    /// It is the column before it, if all nodes whose zone is not known are in the lost one.
    WorstCase,
}

#[derive(Clone, Debug, Serialize)]
pub struct LossOutcome {
    /// As `--lose` takes it: `zone(a)`.
    pub name: String,
    pub nodes: Vec<String>,
    /// The longest wait of a client that then goes on by itself.
    pub longest_pause_ms: u64,
    /// One for each subject that suffers more than a pause.
    pub damage: Vec<Damage>,
}

/// The numbers of some partitions. `None` stands for any whose placement is not known.
pub type PartitionList = Vec<Option<i32>>;

/// The partitions of a subject that suffer, until the lost nodes are back.
#[derive(Clone, Debug, Serialize)]
pub struct Damage {
    pub subject: Arc<str>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub refuse_writes: PartitionList,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unreadable: PartitionList,
    /// Acknowledged records are lost for good.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub lose_records: PartitionList,
    /// They work again, but later than the producer's `delivery.timeout.ms` or retries allow.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub give_up_records: PartitionList,
    /// They work again, but later than was required.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub pause_too_long: PartitionList,
    /// Why they stop.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub reasons: Vec<Reason>,
    /// The known consumer groups that stop.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub groups: Vec<String>,
}

impl Damage {
    pub fn new(subject: Arc<str>) -> Self {
        Self {
            subject,
            refuse_writes: Vec::new(),
            unreadable: Vec::new(),
            lose_records: Vec::new(),
            give_up_records: Vec::new(),
            pause_too_long: Vec::new(),
            reasons: Vec::new(),
            groups: Vec::new(),
        }
    }

    /// The partitions that suffer in one way.
    pub fn partitions(&self, harm: Harm) -> &PartitionList {
        match harm {
            Harm::LosesRecords => &self.lose_records,
            Harm::StopsWriting => &self.refuse_writes,
            Harm::StopsReading => &self.unreadable,
            Harm::GivesUpRecords => &self.give_up_records,
            Harm::PausesTooLong => &self.pause_too_long,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Harm {
    StopsWriting,
    StopsReading,
    LosesRecords,
    GivesUpRecords,
    PausesTooLong,
}

impl Harm {
    pub const ALL: [Self; 5] = [
        Self::StopsWriting,
        Self::StopsReading,
        Self::LosesRecords,
        Self::GivesUpRecords,
        Self::PausesTooLong,
    ];

    pub fn words(self) -> &'static str {
        match self {
            Self::StopsWriting => "writing stops",
            Self::StopsReading => "reading stops",
            Self::LosesRecords => "records are lost",
            Self::GivesUpRecords => "producers give up records",
            Self::PausesTooLong => "the pause is too long",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reason {
    NoQuorum,
    OnlyReplica,
    NoInSyncReplica,
    /// The same, and a replica that is behind may be elected.
    UncleanElection,
    /// All replicas return after a power loss.
    UnflushedRecordsLost,
    TooFewInSync,
    /// None was in sync before the loss, or the topic cannot be created.
    NoReplica,
    Other,
}

impl Reason {
    pub fn words(self) -> &'static str {
        match self {
            Self::NoQuorum => "without a quorum, no leader is elected and no ISR shrinks",
            Self::OnlyReplica => "the only replica is lost",
            Self::NoInSyncReplica => "all in-sync replicas are lost",
            Self::UncleanElection => {
                "all in-sync replicas are lost, unless one that is behind is elected"
            }
            Self::UnflushedRecordsLost => {
                "the replicas return without their unflushed records, and clients do not recover"
            }
            Self::TooFewInSync => "fewer than min.insync.replicas are left",
            Self::NoReplica => "there is no replica in sync, or too few brokers to create it",
            Self::Other => "`--lose` with `--full` tells why",
        }
    }
}

/// Subjects that share their fate.
#[derive(Clone, Debug, Serialize)]
pub struct Row {
    /// Indices into [`Survey::subjects`].
    pub subjects: Vec<usize>,
    /// One for each column.
    pub cells: Vec<Cell>,
}

/// The numbers count the losses of a column that do this to any subject of a row.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Cell {
    pub stop_writing: usize,
    pub stop_reading: usize,
    pub lose_records: usize,
    pub give_up_records: usize,
    /// The longest pauses of what does not stop.
    pub write_pause_ms: u64,
    pub read_pause_ms: u64,
    /// The worst case; `None` if nothing is noticed.
    #[serde(skip)]
    pub example: Option<Example>,
}

#[derive(Clone, Debug)]
pub struct Example {
    /// An index into the losses of the column.
    pub loss: usize,
    pub subject: usize,
    pub partition: Option<i32>,
}

/// A change that was tried together with all others of its survey.
#[derive(Clone, Debug, Serialize)]
pub struct Fix {
    /// What to do, in words.
    pub change: String,
    /// The subjects that it is for.
    pub subjects: Vec<Arc<str>>,
    pub moves: Vec<Move>,
    /// For a shell, in which `BOOTSTRAP` is the address of a broker.
    pub commands: Vec<String>,
    /// What single losses do to the subjects, in words.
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

/// A partition with its new replicas.
#[derive(Clone, Debug, Serialize)]
pub struct Move {
    pub topic: String,
    pub partition: i32,
    pub replicas: Vec<i32>,
    /// How many of them are new.
    pub copies: usize,
}

impl Survey {
    /// The columns of one broker, one zone and so on, with their indices.
    pub fn single_columns(&self) -> impl Iterator<Item = (usize, &Column)> {
        self.certain_columns().filter(|(_, column)| column.class.size == 1)
    }

    /// The columns of losses that rest on no assumption about zones.
    fn certain_columns(&self) -> impl Iterator<Item = (usize, &Column)> {
        let columns = self.columns.iter().enumerate().skip(1);
        columns.filter(|(_, column)| column.class.prominence != Prominence::WorstCase)
    }

    /// Leaves out what is broken already, so that only what a loss adds is left.
    pub fn subtract_present_damage(&mut self) {
        let (now, others) =
            self.columns.split_first_mut().expect("the first column is the present");
        // Without numbers, it may be other partitions than those that have stopped.
        let is_new = |one: &Option<i32>, old: &PartitionList| one.is_none() || !old.contains(one);
        for loss in others.iter_mut().flat_map(|column| &mut column.losses) {
            for damage in &mut loss.damage {
                let mut all = now.losses[0].damage.iter();
                if let Some(present) = all.find(|one| one.subject == damage.subject) {
                    damage.refuse_writes.retain(|one| is_new(one, &present.refuse_writes));
                    damage.unreadable.retain(|one| is_new(one, &present.unreadable));
                }
            }
            loss.damage
                .retain(|one| Harm::ALL.iter().any(|harm| !one.partitions(*harm).is_empty()));
        }
    }

    /// Whether a single loss stops a row, or loses its records.
    pub fn is_weak(&self, row: &Row) -> bool {
        let mut cells = self.single_columns().map(|(index, _)| &row.cells[index]);
        cells.any(|cell| cell.stop_writing + cell.stop_reading + cell.lose_records > 0)
    }

    /// All moves of the fixes, as `kafka-reassign-partitions --reassignment-json-file` takes them.
    pub fn reassignment(&self) -> Option<String> {
        let entry = |Move { topic, partition, replicas, .. }: &Move| {
            let topic = serde_json::Value::from(topic.as_str());
            format!(
                "  {{\"topic\": {topic}, \"partition\": {partition}, \"replicas\": {replicas:?}}}"
            )
        };
        let entries: Vec<String> =
            self.fixes.iter().flat_map(|fix| &fix.moves).map(entry).collect();
        (!entries.is_empty())
            .then(|| format!("{{\"version\": 1, \"partitions\": [\n{}\n]}}\n", entries.join(",\n")))
    }

    /// All commands of the fixes, as a script.
    pub fn script(&self) -> Option<String> {
        let commands: Vec<&str> =
            self.fixes.iter().flat_map(|fix| &fix.commands).map(String::as_str).collect();
        let head = "#!/bin/sh\n# BOOTSTRAP is the address of a broker.\nset -eu";
        (!commands.is_empty()).then(|| format!("{head}\n{}\n", commands.join("\n")))
    }
}
