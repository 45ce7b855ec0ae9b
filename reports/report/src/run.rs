//! The data of a report about one finished run. Times are simulated time since the start of the
//! run, and are written as seconds in JSON.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::application::ApplicationReport;
use crate::diagnosis::{Diagnosis, Subject};
use crate::failure_id::{FailureId, FailureReason};
use crate::impact::Impact;
use crate::known::{KnownBehaviourInfo, ViolationKind};
use crate::not_simulated::NotSimulated;
pub use crate::outage::{Outage, Symptom, Work};
use crate::story::Story;
use crate::style::Style;
use crate::time::{optional_seconds, seconds};
use crate::timeline::Timeline;

/// The overall result of a run, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Verdict {
    /// No invariant was violated, and all expectations were met.
    Pass,
    /// Nothing failed, but the run is not the one that the scenario describes, or an expectation
    /// could not be evaluated: for example, a step never fired or had no effect.
    Inconclusive,
    /// An invariant was violated, or an expectation was not met.
    Fail,
}

/// One finished run. All times are simulated time since its start.
///
/// Fields are never removed from the JSON format, but new ones may be added.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Run {
    /// The name of the scenario.
    pub scenario: String,
    /// The seed from which all random choices were derived.
    pub seed: u64,
    /// The overall result. Only [`Self::conclude`] sets it.
    pub verdict: Verdict,
    /// Whether the run ended as its scenario says, and was not aborted.
    #[serde(rename = "complete")]
    pub is_complete: bool,
    /// The rolling hash over all steps, as 16 hex digits. The same seed gives the same hash on
    /// every machine.
    pub fingerprint: String,
    /// The violated invariants and unmet expectations that fail the run.
    pub violations: Vec<Violation>,
    /// Violations by known behaviours that the scenario accepts. They do not fail the run.
    pub accepted: Vec<Violation>,
    /// Why the run cannot pass, even without violations.
    pub inconclusive_reasons: Vec<InconclusiveReason>,
    /// Where real Kafka would behave differently in this run.
    pub not_simulated: Vec<NotSimulated>,
    /// `kafka-4.1-kraft`, if the platform was asked for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub platform: Option<String>,
    /// What the cluster and its clients suffered, whatever the verdict.
    pub impact: Impact,
    /// The record accounting of each client.
    pub clients: Vec<ClientSummary>,
    /// The record accounting of each consumer group, and of each consumer without one.
    pub readers: Vec<ReaderSummary>,
    /// The results of the application under test, if the scenario has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub application: Option<Box<ApplicationReport>>,
    /// One for each interruption and for each check that failed, if reasons were asked for.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub diagnoses: Vec<Diagnosis>,
    /// The result of each invariant.
    pub invariants: InvariantResults,
    /// The exemptions that kept a violation from failing the run, in order.
    pub exemptions: Vec<Suspension>,
    /// When invariants were not evaluated, in order.
    pub suspensions: Vec<Suspension>,
    /// The steps that were executed, in order.
    pub steps: Vec<ExecutedStep>,
    /// The result of each expectation.
    pub expectations: Vec<Expectation>,
    /// The coverage marks that were reached, sorted.
    #[serde(skip)]
    pub marks: Vec<String>,
    /// One entry per transition, ordered by time.
    #[serde(skip)]
    pub(crate) timeline: Timeline,
    /// The final state of the servers and brokers.
    #[serde(skip)]
    pub final_state: Vec<Table>,
    /// What a client could read back after the end: `partitions: 3, records: 1200, …`. `None` if
    /// nothing was tried: without brokers, with guests, and after a violation.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub read_back: Option<String>,
    /// The topics at the end of the run, in the format of `kafka-topics --describe`.
    #[serde(skip)]
    pub topics: String,
    /// The losses that the scenario allows, with the number of records that were lost.
    pub losses: Vec<AllowedLoss>,
    /// `None` unless the scenario allows the loss of the metadata.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metadata_loss: Option<AllowedMetadataLoss>,
    /// Additional remarks: assumptions, and settings that are not simulated.
    #[serde(skip)]
    pub remarks: Vec<String>,
    /// The size and the cost of the simulation.
    pub statistics: Statistics,
    /// The command that reproduces the run.
    #[serde(skip)]
    pub reproduce: String,
    /// The command that shrinks it, if it was started from the command line.
    #[serde(skip)]
    pub shrink: Option<String>,
    /// The command that plays it on real Kafka, if it has failed and real Kafka can play it.
    #[serde(skip)]
    pub confirm: Option<String>,
    /// What the HTML report shows, if it was recorded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) story: Option<Box<Story>>,
}

/// A check or an expectation that failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Violation {
    /// The check's id (`committed-write-lost`, `outage`, `expect`).
    pub check: String,
    /// The rule that was broken, in one sentence.
    #[serde(rename = "rule")]
    pub property: String,
    /// When it was detected.
    #[serde(serialize_with = "seconds")]
    pub at: Duration,
    /// What was observed.
    pub message: String,
    /// Whether the scenario or a known behaviour of Kafka explains it.
    #[serde(flatten)]
    pub kind: ViolationKind,
    /// Which of the ways to violate the invariant this is. See [`Self::identity`].
    #[serde(skip)]
    pub reason: FailureReason,
    /// The events that led to the violation, oldest first.
    #[serde(skip)]
    pub preceding_steps: Vec<String>,
}

/// The names of all invariants, by their result.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct InvariantResults {
    /// The run met their premise, and they held for every subject.
    pub held: Vec<&'static str>,
    /// They held where they were evaluated. [`Run::suspensions`] and [`Run::exemptions`] have the
    /// other subjects, with intervals and reasons.
    pub partly_evaluated: Vec<&'static str>,
    /// They have a violation in [`Run::violations`] or [`Run::accepted`], or an allowed loss.
    pub violated: Vec<&'static str>,
    /// The run never met their premise: it had no transaction, no election, no ZooKeeper.
    pub not_evaluated: Vec<&'static str>,
}

/// Why a run is inconclusive. In JSON it is only the message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(transparent)]
#[non_exhaustive]
pub struct InconclusiveReason {
    /// The category, by which a sweep groups its inconclusive runs.
    #[serde(skip)]
    pub kind: InconclusiveKind,
    /// The reason as a sentence.
    pub message: String,
}

impl std::fmt::Display for InconclusiveReason {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.message)
    }
}

/// The categories of reasons why a run is inconclusive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum InconclusiveKind {
    /// A topic was not created as the scenario declares it.
    TopicNotCreated,
    /// The trigger of a step never fired.
    StepNotExecuted,
    /// A step changed nothing.
    StepHadNoEffect,
    /// The admin tool of a step failed or did not finish.
    StepFailed,
    /// A step changed less than it describes.
    StepIncomplete,
    /// A rolling restart did not finish.
    RollUnfinished,
    /// The run stopped before the end of its scenario.
    RunAborted,
    /// The final read-back failed, although the cluster should have served it.
    ReadBackFailed,
    /// The run did not cover the time window of an expectation.
    ExpectationNotEvaluated,
    /// Repeated faults kept restarting the time limit of an invariant.
    TimeLimitRestarted,
    /// A client started too late to observe the steps, or not at all.
    ClientStartedLate,
    /// A guest program was still running at the end.
    GuestUnfinished,
    /// The results of the application could not be evaluated.
    Application,
    /// The trace file could not be written.
    TraceNotWritten,
    /// A run on real Kafka deviated from the scenario.
    RealCluster,
}

impl InconclusiveKind {
    /// A reason of this kind.
    pub fn with(self, message: String) -> InconclusiveReason {
        InconclusiveReason { kind: self, message }
    }
}

/// A time in which some checks did not apply to a node, a partition or the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Suspension {
    /// The name of the exemption (`slow-quorum`).
    pub exemption: &'static str,
    /// `controller-1`, `orders-0`; `None` for the whole cluster.
    pub subject: Option<String>,
    /// Why the invariants did not apply.
    pub reason: &'static str,
    /// When it began.
    #[serde(serialize_with = "seconds")]
    pub from: Duration,
    /// `None` if it lasted to the end of the run.
    #[serde(serialize_with = "optional_seconds")]
    pub to: Option<Duration>,
    /// The names of the invariants that did not apply.
    pub checks: Vec<&'static str>,
    /// Whether it limits no result: it only means that nothing is demanded of a broken node, or its
    /// invariant was not evaluated at all.
    #[serde(skip)]
    pub is_routine: bool,
}

impl Suspension {
    /// An exemption of the whole cluster that lasts to the end of the run.
    pub fn new(
        exemption: &'static str,
        reason: &'static str,
        from: Duration,
        checks: Vec<&'static str>,
    ) -> Self {
        Self { exemption, subject: None, reason, from, to: None, checks, is_routine: false }
    }
}

impl Violation {
    /// A violation with the default reason and without preceding events.
    pub fn new(
        check: String,
        property: String,
        at: Duration,
        message: String,
        kind: ViolationKind,
    ) -> Self {
        Self {
            check,
            property,
            at,
            message,
            kind,
            reason: FailureReason::default(),
            preceding_steps: Vec::new(),
        }
    }

    /// Equal for violations that are the same failure.
    pub fn identity(&self) -> FailureId {
        FailureId {
            check: self.check.clone(),
            kind: self.kind.clone(),
            reason: self.reason.clone(),
        }
    }

    /// Whether it only says that an interruption was not as expected.
    pub fn is_about_outages(&self) -> bool {
        self.check == "outage"
    }
}

/// The books of a consumer group, or of a consumer without one, in records:
/// `committed` = `read` + `skipped` + `unread`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct ReaderSummary {
    /// The id of the group or of the client.
    pub name: String,
    /// Whether it is a consumer group.
    pub is_group: bool,
    /// The topic that it reads.
    pub topic: String,
    /// `auto.offset.reset=latest`
    pub resets_to_end: bool,
    /// Since the place at which it first started.
    pub committed: u64,
    /// Delivered to a consumer.
    pub read: u64,
    /// It has gone past them, and will never read them.
    pub skipped: u64,
    /// Still to read at the end of the run.
    pub unread: u64,
    /// Those of `unread` in partitions that were added later, and that it has not found yet.
    pub unnoticed: u64,
    /// Delivered to a group more than once. These count only once in `read`.
    pub redelivered: u64,
    /// Whether committed offsets of the group have expired (`offsets.retention.minutes`).
    pub offsets_expired: bool,
}

/// What one client has done in the whole run. Kafka's clients count records, ZooKeeper's clients
/// count operations: `offered` = `acknowledged` + `refused` + `given_up` + `stranded` + `waiting`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct ClientSummary {
    /// `produce(p1)`
    pub operation: String,
    /// The id of the client in the scenario: `p1`.
    #[serde(skip)]
    pub id: String,
    /// The topic that it writes or reads.
    #[serde(skip)]
    pub topic: Option<String>,
    /// What it does; `None` in an empty summary.
    #[serde(skip)]
    pub work: Option<Work>,
    /// Whether it is a client of Kafka.
    #[serde(skip)]
    pub counts_records: bool,
    /// Passed to `send`, or requested.
    pub offered: u64,
    /// Confirmed by the cluster.
    pub acknowledged: u64,
    /// Refused by the broker with an error that is not retried.
    pub refused: u64,
    /// Without a response in time. They may have been stored.
    pub given_up: u64,
    /// Those of `given_up` whose `delivery.timeout.ms` has passed.
    pub expired: u64,
    /// Still in the client when its process ended. They may have been stored.
    pub stranded: u64,
    /// Still without an answer at the end of the run.
    pub waiting: u64,
    /// The age of the oldest of those.
    #[serde(serialize_with = "seconds")]
    pub oldest_waiting: Duration,
    /// Those of `acknowledged` that were sent with acks=0, and that the cluster does not have.
    pub never_arrived: u64,
    /// Acknowledged, and lost later.
    pub lost: u64,
    /// Consumed, each counted once.
    pub read: u64,
    /// Stored or consumed more than once.
    pub duplicated: u64,
    /// The longest time from `send` to the answer, or from the storage of a record to its
    /// consumption.
    #[serde(serialize_with = "seconds")]
    pub longest_wait: Duration,
}

/// Acknowledged records that were lost by a rule of Kafka, as the scenario allows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct AllowedLoss {
    /// The topic that may lose records.
    pub topic: String,
    /// The rule (`E2`, `acks=1`).
    pub allowed_by: String,
    /// 0 if no records were lost.
    pub records: u64,
}

impl AllowedLoss {
    /// An allowed loss that has not happened.
    pub fn new(topic: String, allowed_by: String) -> Self {
        Self { topic, allowed_by, records: 0 }
    }
}

/// What became of the metadata in a scenario that may destroy it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct AllowedMetadataLoss {
    /// When a leader first served without committed metadata; `None` if none did.
    #[serde(serialize_with = "optional_seconds")]
    pub at: Option<Duration>,
    /// The checks that would have failed because of it.
    pub excused_checks: Vec<String>,
}

/// A step of the scenario that was executed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct ExecutedStep {
    /// The id of the step in the scenario.
    pub id: String,
    /// When it was executed.
    #[serde(serialize_with = "seconds")]
    pub at: Duration,
    /// A description with the affected nodes (`kill zk-1`).
    pub action: String,
    /// The nodes to which the step was applied.
    pub nodes: Vec<String>,
    /// What it changed.
    pub effect: StepEffect,
}

/// What a step has changed, with the reason if that is less than it says.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", content = "reason", rename_all = "kebab-case")]
#[non_exhaustive]
pub enum StepEffect {
    /// It did everything that it describes.
    Full,
    /// It changed only some of its nodes.
    Partial(String),
    /// Its admin tool failed or did not end. The cluster may have acted on its request.
    Unknown(String),
    /// It changed nothing.
    None(String),
}

impl ExecutedStep {
    /// A step that had its full effect.
    pub fn new(id: String, at: Duration, action: String, nodes: Vec<String>) -> Self {
        Self { id, at, action, nodes, effect: StepEffect::Full }
    }

    /// Whether it may have changed anything.
    pub fn had_effect(&self) -> bool {
        !matches!(self.effect, StepEffect::None(_))
    }
}

/// The result of one expectation of the scenario.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Expectation {
    /// What kind of expectation it is.
    #[serde(skip)]
    pub kind: ExpectationKind,
    /// The expectation with its keyword: `eventually zk.quorum`.
    pub condition: String,
    /// Whether it held.
    pub status: ExpectationStatus,
    /// Whether it was violated only by known issues that the scenario accepts.
    #[serde(rename = "accepted")]
    pub is_accepted: bool,
    /// How far into its window an `eventually` or `recovers` was met.
    #[serde(skip)]
    pub after: Option<Duration>,
    /// When the expectation was met, or the reason why it was not.
    pub explanation: String,
}

/// The kinds of expectations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ExpectationKind {
    /// `eventually`
    Eventually,
    /// `always`, `never`, `finally`, `sometimes`, or the result of an admin tool.
    Condition,
    /// An `outage` that must happen.
    Outage,
    /// `recovers`
    Recovery,
}

/// The three possible results of an expectation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum ExpectationStatus {
    /// It was evaluated, and met.
    Held,
    /// It was evaluated, and not met.
    Violated,
    /// The run has no evidence either way, so it cannot pass.
    NotEvaluated,
}

impl Expectation {
    /// A result that no known issue explains.
    pub fn new(
        kind: ExpectationKind,
        condition: String,
        status: ExpectationStatus,
        explanation: String,
    ) -> Self {
        Self { kind, condition, status, is_accepted: false, after: None, explanation }
    }

    /// Whether it was evaluated, and met.
    pub fn has_held(&self) -> bool {
        self.status == ExpectationStatus::Held
    }
}

/// Text in rows and columns.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Table {
    /// The headings.
    pub columns: Vec<String>,
    /// One cell for each column in each row.
    pub rows: Vec<Vec<String>>,
}

/// The size and the cost of the simulation. Only the first two fields are deterministic.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Statistics {
    /// The length of the run. See also [`Run::end`].
    pub simulated_seconds: f64,
    /// The number of inputs processed by all nodes.
    pub events: u64,
    /// The CPU time of the simulation; 0 if it was not measured.
    pub cpu_seconds: f64,
    /// The speed of the simulation; 0 if it was not measured.
    pub events_per_cpu_second: f64,
    /// The speed relative to real time; 0 if it was not measured.
    pub simulated_seconds_per_cpu_second: f64,
    /// The peak resident set size of the process so far.
    pub peak_memory_bytes: u64,
}

impl Run {
    /// A run without any evidence, which is inconclusive.
    pub fn new(scenario: String, seed: u64) -> Self {
        Self {
            scenario,
            seed,
            verdict: Verdict::Inconclusive,
            is_complete: false,
            fingerprint: String::new(),
            violations: Vec::new(),
            accepted: Vec::new(),
            inconclusive_reasons: Vec::new(),
            not_simulated: Vec::new(),
            platform: None,
            impact: Impact::default(),
            clients: Vec::new(),
            readers: Vec::new(),
            application: None,
            diagnoses: Vec::new(),
            invariants: InvariantResults::default(),
            exemptions: Vec::new(),
            suspensions: Vec::new(),
            steps: Vec::new(),
            expectations: Vec::new(),
            marks: Vec::new(),
            timeline: Timeline::default(),
            final_state: Vec::new(),
            read_back: None,
            topics: String::new(),
            losses: Vec::new(),
            metadata_loss: None,
            remarks: Vec::new(),
            statistics: Statistics::default(),
            reproduce: String::new(),
            shrink: None,
            confirm: None,
            story: None,
        }
    }

    /// The scenario, with the platform if one was asked for.
    pub fn title(&self) -> String {
        match &self.platform {
            Some(platform) => format!("{} on {platform}", self.scenario),
            None => self.scenario.clone(),
        }
    }

    /// The timeline as text, which is the same on every machine.
    pub fn timeline(&self) -> String {
        crate::timeline::to_text(&self.timeline, &Style { colour: false, width: 160 })
    }

    /// Whether its seed gives this run again: not with an application on the real clock.
    pub fn is_repeatable(&self) -> bool {
        self.application.as_ref().is_none_or(|application| !application.has_real_clock)
    }

    /// The diagnosis of an outage or a violation, if there is one.
    pub fn diagnosis(&self, subject: Subject) -> Option<&Diagnosis> {
        self.diagnoses.iter().find(|one| one.subject == subject)
    }

    /// What a reader wants explained first: the first failure, or else the interruption that
    /// lasts, or else the longest one. Kafka's clients come before ZooKeeper's.
    pub fn main_subject(&self) -> Option<Subject> {
        let mut violations = self.violations.iter();
        let main = violations.clone().position(|one| Some(one) == self.main_violation());
        let main = main.filter(|index| !self.violations[*index].is_about_outages());
        let violation = main.or_else(|| violations.position(|one| !one.is_about_outages()));
        let outages = self.impact.outages.iter().enumerate().rev();
        let outage = outages.max_by_key(|(_, one)| {
            (self.is_failure(one), one.to.is_none(), one.topic.is_some(), self.length_of(one))
        });
        violation.map(Subject::Violation).or(outage.map(|(index, _)| Subject::Outage(index)))
    }

    /// The run as one line of JSON, without a line break.
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("text, numbers and lists of them are always JSON")
    }

    /// The violation to look at first: the earliest that fails the run, but an unexplained one
    /// before a known one. In a run that does not fail, the earliest accepted one.
    pub fn main_violation(&self) -> Option<&Violation> {
        let first = self.violations.first().or(self.accepted.first())?;
        if first.kind.known().is_none() {
            return Some(first);
        }
        self.violations.iter().find(|one| one.kind == ViolationKind::Unexplained).or(Some(first))
    }

    /// The known behaviours that the run has shown, each once.
    pub fn known_behaviours(&self) -> Vec<&KnownBehaviourInfo> {
        let mut found = Vec::new();
        for violation in self.violations.iter().chain(&self.accepted) {
            found.extend(violation.kind.known().filter(|known| !found.contains(known)));
        }
        found
    }

    /// Whether the scenario accepts a known behaviour that the run has shown.
    pub fn accepts(&self, behaviour: &KnownBehaviourInfo) -> bool {
        self.accepted.iter().any(|one| one.kind.known() == Some(behaviour))
    }

    /// The command with which to report the run, if it has an unexplained violation.
    pub fn report_command(&self) -> Option<&str> {
        let command = self.shrink.as_deref().unwrap_or("rehearsal shrink FILE --seed N");
        self.violations.iter().any(|one| one.kind == ViolationKind::Unexplained).then_some(command)
    }

    /// Whether an interruption is a failure. It is not in a scenario without expectations.
    pub fn is_failure(&self, outage: &Outage) -> bool {
        outage.expected.is_none()
            && self.violations.iter().any(|one| one.is_about_outages() && one.at <= outage.from)
    }

    /// How long an outage lasted, at most until the end of the run.
    pub fn length_of(&self, outage: &Outage) -> Duration {
        outage.to.unwrap_or(self.end()).saturating_sub(outage.from)
    }

    /// When the run ended.
    pub fn end(&self) -> Duration {
        Duration::from_micros((self.statistics.simulated_seconds * 1e6).round() as u64)
    }
}
