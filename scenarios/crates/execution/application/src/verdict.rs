//! Verifies an application's results against its input and its delivery guarantee.

use std::collections::{BTreeMap, BTreeSet};

use invariants::InvariantDescription;
use report::application::ApplicationReport;
use report::style::{first_names, format_length, group_digits, pluralize};
use scenario::application::Application;

use crate::baseline::{ChangedResult, Differences};
use crate::coverage;
use crate::journal::{Claim, Journal, WriteState};
use crate::observation::{Expected, InputRecord, Observation};
use crate::reasons::{self, Reason};
use crate::results::{ResultItem, Sink};
use crate::setup::RunSetup;

/// The advice for an application that cannot run on the simulated clock.
pub const REAL_CLOCK_HINT: &str = "That is not supported on the simulated clock. `--clock real` \
     (`clock = \"real\"` in a scenario) runs the application without containment, so it can reach \
     any real cluster or database";

pub const LOST: InvariantDescription = InvariantDescription {
    name: "result-lost",
    rule: "The application produces every result that it produces without faults.",
    explanation: "A result is a record that is visible to a read_committed consumer, a successful \
         HTTP call, a line that a `results` command prints, or a `rehearsal: done ID` line. A \
         record in the dead-letter topic replaces the results of its input. Without an input, the \
         output must contain every record that the application reported as sent, or that a broker \
         acknowledged.",
    exemptions: &[],
    exempt_during: &[],
};
pub const CHANGED: InvariantDescription = InvariantDescription {
    name: "result-changed",
    rule: "The application's results have the same values as without faults.",
    explanation: "Applies to the fields that are equal in two fault-free runs, and to the final \
         values of aggregations. With at-least-once delivery, a change that duplicates could \
         explain makes the run inconclusive.",
    exemptions: &[],
    exempt_during: &[],
};
pub const DUPLICATED: InvariantDescription = InvariantDescription {
    name: "result-duplicated",
    rule: "The application produces no more results per input than without faults.",
    explanation: "Applies only if the application guarantees exactly-once processing.",
    exemptions: &[],
    exempt_during: &[],
};
pub const REORDERED: InvariantDescription = InvariantDescription {
    name: "result-reordered",
    rule: "The application's results preserve the order of the input records.",
    explanation: "Applies only if the application guarantees ordering. The order is compared among \
         records that come from the same input partition and go to the same output partition. \
         Only the first result of each record counts.",
    exemptions: &[],
    exempt_during: &[],
};
pub const ABORTED: InvariantDescription = InvariantDescription {
    name: "result-of-aborted-input",
    rule: "The application produces no result for records from aborted transactions.",
    explanation: "Applies only with `transactional-input`, which produces the input records in \
         transactions and aborts one transaction in four.",
    exemptions: &[],
    exempt_during: &[],
};
pub const AT_RISK: InvariantDescription = InvariantDescription {
    name: "result-at-risk",
    rule: "The application commits an offset only after all earlier results are acknowledged.",
    explanation: "A crash after an early commit would lose those results. An early commit is \
         reported as a note instead of a failure if `allow-at-risk` is set, or if the \
         application also writes to files, a database or unverified topics, because it may have \
         stored the records there.",
    exemptions: &[],
    exempt_during: &[],
};
pub const RECOVERS: InvariantDescription = InvariantDescription {
    name: "application-recovers",
    rule: "The application recovers after the faults are healed.",
    explanation: "After the faults have ended, the test produces one more record to each input \
         partition. While any input record still has no result, the application must not go \
         longer than `recovers-within` without producing a new result. If partitions were added \
         to the input topic, this limit is extended by five minutes (the default \
         `metadata.max.age.ms`), so that the application can discover them.",
    exemptions: &[],
    exempt_during: &[],
};

pub const INVARIANTS: [&InvariantDescription; 7] =
    [&LOST, &CHANGED, &DUPLICATED, &REORDERED, &ABORTED, &AT_RISK, &RECOVERS];

/// The maximum number of ids listed in a message.
const IDS_MAX: usize = 5;

/// The state at the end of the run, provided by the runner.
pub struct RunEnd<'a> {
    /// The inputs and results, or the reason why the run cannot be evaluated.
    pub observation: Result<&'a Observation, &'a String>,
    /// `None` for an application without input.
    pub expected: Option<&'a Expected>,
    /// Whether the run had any fault.
    pub is_faulted: bool,
    /// Whether an application without an input topic did not resume its work after the faults.
    pub has_stalled: bool,
    /// A cluster problem that would have stalled any application at that time.
    pub blocker: Option<String>,
}

#[derive(Default)]
pub struct OutputVerdict {
    pub violations: Vec<(&'static InvariantDescription, String)>,
    pub inconclusive: Vec<String>,
    pub report: ApplicationReport,
}

pub fn evaluate(setup: &RunSetup, ending: &RunEnd<'_>) -> OutputVerdict {
    let journal = &*setup.journal.borrow();
    let application = &setup.application;
    let mut checker = ResultChecker {
        setup,
        application,
        journal,
        ending,
        output_verdict: OutputVerdict::default(),
    };

    checker.describe_processes();
    match (ending.observation, ending.expected) {
        (Err(why), _) => checker.output_verdict.inconclusive.push(why.clone()),
        (Ok(observation), Some(expected)) => checker.compare_with_baseline(observation, expected),
        (Ok(observation), None) => {
            checker.compare_with_claims(&ResultIds::of(&observation.results))
        }
    }

    let mut verdict = checker.output_verdict;
    if let Ok(observation) = ending.observation {
        coverage::describe(setup, &observation.results, ending.expected, &mut verdict.report);
    }

    let OutputVerdict { violations, inconclusive, report } = &mut verdict;
    let messages = violations.iter_mut().map(|(_, message)| message);
    for text in messages.chain(&mut *inconclusive).chain(&mut report.reason) {
        *text = setup.secrets.mask(std::mem::take(text));
    }

    if let Some(obstacle) = coverage::obstacle(journal) {
        // The application cannot be blamed for failing in an incomplete environment.
        if !ending.is_faulted {
            inconclusive.extend(violations.drain(..).map(|(_, message)| message));
            report.reason = None;
            report.mitigation = None;
        }
        match inconclusive.first_mut() {
            Some(first) => *first += &format!(". Note that {obstacle}"),
            None if !violations.is_empty() && !journal.network.rejected_apis.is_empty() => {
                report.mitigation = Some(obstacle);
            }
            None => report.notes.push(obstacle),
        }
    }
    verdict
}

/// The ids in some results.
struct ResultIds {
    /// The sequence of ids in each partition.
    sequences: Vec<Vec<String>>,
    counts: BTreeMap<String, usize>,
}

impl ResultIds {
    fn of<'a>(items: impl IntoIterator<Item = &'a ResultItem>) -> Self {
        let mut sequences = BTreeMap::<_, Vec<_>>::new();
        for ResultItem { sink, partition, ids, .. } in items {
            sequences.entry((sink, partition)).or_default().extend(ids.iter().cloned());
        }
        let mut counts = BTreeMap::new();
        for id in sequences.values().flatten() {
            *counts.entry(id.clone()).or_default() += 1;
        }
        Self { sequences: sequences.into_values().collect(), counts }
    }

    fn count(&self, id: &str) -> usize {
        self.counts.get(id).copied().unwrap_or(0)
    }

    fn is_in_one_partition(&self, id: &String) -> bool {
        self.count(id) == 1
            || self.sequences.iter().filter(|sequence| sequence.contains(id)).count() == 1
    }

    fn total(&self) -> u64 {
        self.counts.values().sum::<usize>() as u64
    }
}

fn ids_of(inputs: &[&InputRecord]) -> Vec<String> {
    inputs.iter().map(|input| input.id.clone()).collect()
}

/// Where a record comes from. Only records with the same source have an order.
struct SourcePosition {
    /// An input partition, or the index of the process that sent the record.
    source: i64,
    position: i64,
}

struct ResultChecker<'a> {
    setup: &'a RunSetup,
    application: &'a Application,
    journal: &'a Journal,
    ending: &'a RunEnd<'a>,
    output_verdict: OutputVerdict,
}

impl ResultChecker<'_> {
    fn note(&mut self, text: String) {
        self.output_verdict.report.notes.push(text);
    }

    fn fail(&mut self, invariant: &'static InvariantDescription, message: String, reason: Reason) {
        let OutputVerdict { violations, report, .. } = &mut self.output_verdict;
        if violations.is_empty() {
            report.reason = Some(reason.text);
            report.mitigation = reason.mitigation.map(str::to_owned);
        }
        violations.push((invariant, message));
    }

    /// Reports a violation for the given records. The message starts with `3 of 240 records`,
    /// followed by `what`.
    fn fail_records(
        &mut self,
        invariant: &'static InvariantDescription,
        ids: Vec<String>,
        what: &str,
        reason: Reason,
    ) {
        let count = group_digits(ids.len() as u64);
        let all = group_digits(self.output_verdict.report.records);
        self.fail(
            invariant,
            format!("{count} of {all} records {what} (ids: {})", first_names(&ids, IDS_MAX)),
            reason,
        );
        self.output_verdict.report.failed_records.entry(invariant.name).or_insert(ids);
    }

    fn describe_processes(&mut self) {
        let journal = self.journal;
        let without_sigterm = journal.processes.iter().filter(|process| !process.got_sigterm);
        let crashes = without_sigterm
            .filter(|process| process.exit.is_some_and(|(_, code)| code != 0))
            .count() as u64;

        let mut report = ApplicationReport::default();
        report.name = self.application.name.clone();
        report.has_real_clock = self.application.process.has_real_clock;
        report.escape = if journal.has_escaped { journal.problem.clone() } else { None };
        report.has_real_dependency = self.application.has_real_dependency();
        report.call_fault = journal.calls.injected.as_ref().map(|injected| {
            format!("{} at {}", injected.fault, format_length(injected.at.as_micros()))
        });
        report.crashes = crashes;
        report.client = journal.client.clone();
        report.output = journal.output.iter().cloned().collect();
        self.output_verdict.report = report;

        if crashes > 0 && self.ending.observation.is_ok() {
            self.note(format!(
                "the application exited with an error {}",
                pluralize(crashes, "time", "times")
            ));
        }
        if journal.processes.iter().any(|process| process.got_sigterm && process.was_killed()) {
            self.note(
                "the application did not exit in time after SIGTERM and was killed".to_owned(),
            );
        }
        if journal.has_missed_sigterm {
            let note = "SIGTERM ended the first process without reaching its children, as in a \
                 container. A start script should use `exec`";
            self.note(note.to_owned());
        }
        if !journal.network.redirected.is_empty() {
            let addresses =
                first_names(&Vec::from_iter(journal.network.redirected.clone()), IDS_MAX);
            self.note(format!("connections to {addresses} were redirected to the simulation"));
        }
        let kept = journal.output.len() as u64;
        if journal.printed_lines > kept {
            let printed = group_digits(journal.printed_lines);
            self.note(format!(
                "the application printed {printed} lines; only the last {} are kept",
                group_digits(kept)
            ));
        }
    }

    fn compare_with_baseline(&mut self, observation: &Observation, expected: &Expected) {
        let Self { application, journal, .. } = *self;
        let Observation { inputs, results: items, .. } = observation;
        let baseline = &expected.baseline;
        let results = ResultIds::of(items);

        let mut sinks = BTreeMap::<_, Vec<_>>::new();
        for item in items {
            sinks.entry(&item.sink).or_default().push(item);
        }
        let counts = Vec::from_iter(
            sinks
                .iter()
                .map(|(sink, items)| format!("{} in {sink}", group_digits(items.len() as u64))),
        );
        let counts =
            if counts.is_empty() { "nothing".to_owned() } else { first_names(&counts, IDS_MAX) };
        self.output_verdict.report.records = inputs.len() as u64;
        self.output_verdict.report.summary =
            format!("{} produced {counts}", pluralize(inputs.len() as u64, "input", "inputs"));
        self.output_verdict.inconclusive.extend(baseline.problems.iter().cloned());
        if items.is_empty() && baseline.verified.is_empty() {
            return;
        }

        let differences = expected.compare(self.setup, items);
        for (sink, ids) in &differences.missing {
            let ids = self.without_diverted(sink, ids, &differences);
            self.check_missing(Some(sink), &ids, observation, expected);
        }
        self.check_inputs_without_result(observation, expected, &results);
        if self.ending.has_stalled {
            self.stall("it accepted no further request".to_owned());
        }
        self.check_changes(&differences, observation, expected);

        let mut places = BTreeMap::new();
        for input in inputs {
            let place = SourcePosition { source: input.partition.into(), position: input.offset.0 };
            places.insert(input.id.as_str(), place);
        }
        for (sink, items) in sinks {
            let in_sink = ResultIds::of(items);
            let mut duplicated = differences.duplicated.get(sink).cloned().unwrap_or_default();
            if baseline.is_traced(sink) && application.results.has_one_result_per_input {
                duplicated
                    .extend(in_sink.counts.keys().filter(|id| in_sink.count(id) > 1).cloned());
                duplicated.sort();
                duplicated.dedup();
            }

            // Repeating a PUT or DELETE is harmless, provided that it addresses the same resource.
            let may_repeat =
                journal.idempotence.sinks.contains(sink) && baseline.compares_exactly(sink, "path");
            if !may_repeat {
                self.check_duplicates(duplicated, Some(sink), inputs);
            }
            if baseline.is_traced(sink) && !matches!(sink, Sink::Rows(_)) {
                self.check_order(&places, &in_sink);
            }
        }

        self.check_aborted(&observation.aborted, &results);
        if baseline.problems.is_empty() {
            for (sink, ids) in &differences.unexpected {
                self.check_unexpected(sink, ids, inputs, expected);
            }
        }
        if let Some(id) = differences.phantom {
            self.output_verdict.inconclusive.push(format!(
                "request {id} failed and was not stored, but its record was published. Unless that \
                 is intended, publish from an outbox table"
            ));
        }
        // An error report for a malformed input may have no id.
        if !application.input.has_malformed_record && !application.input.has_tombstones {
            self.output_verdict.inconclusive.extend(differences.strays);
        }

        if !self.output_verdict.violations.is_empty() {
            return;
        }
        if let Some(topic) = &application.input.topic {
            self.check_commits(topic, inputs);
        }
        if journal.has_results_after_stop() && !expected.has_results_after_stop {
            let why = "the application held back some results until it received SIGTERM. It may be \
                 waiting for a full batch or a lock, or buffering its output";
            self.output_verdict.inconclusive.push(why.to_owned());
        }
    }

    fn irregularity(&self, id: &str) -> Option<&'static str> {
        self.setup.resources().source.irregularity(id.parse().ok()?)
    }

    /// Removes the inputs whose results went elsewhere. Only the user knows whether that is a loss.
    fn without_diverted(
        &mut self,
        sink: &Sink,
        ids: &[String],
        differences: &Differences,
    ) -> BTreeSet<String> {
        let mut rest = BTreeSet::from_iter(ids.iter().cloned());
        for (other, diverted) in &differences.unexpected {
            if let Some(id) = rest.intersection(diverted).next() {
                self.output_verdict.inconclusive.push(format!(
                    "record {id} has a result in {other} instead of {sink}. If that is a \
                     dead-letter topic, declare it with --dead-letters. To count the record as \
                     lost, use --ignore '{other}'"
                ));
            }
            rest = &rest - diverted;
        }
        rest
    }

    /// Handles the inputs for which the baseline has no result either.
    fn check_inputs_without_result(
        &mut self,
        observation: &Observation,
        expected: &Expected,
        results: &ResultIds,
    ) {
        let Expected { baseline, unprocessed, .. } = expected;
        let mut ids = Vec::from_iter(observation.inputs.iter().map(|input| input.id.clone()));
        ids.retain(|id| self.irregularity(id).is_none());
        let regular = ids.len();
        ids.retain(|id| !baseline.expects_result_of(id));

        let mut is_required = self.application.results.has_one_result_per_input;
        if baseline.has_aggregates() && results.counts.is_empty() {
            let found = observation.results.len();
            if is_required && found < regular {
                let text =
                    "`one-result-per-input` is set, and the results contain no ids".to_owned();
                let message = format!("{regular} inputs produced only {found} results");
                self.fail(&LOST, message, Reason { text, mitigation: None });
            }
            // Without ids, the results can only be counted.
            is_required = false;
        } else if !ids.is_empty()
            && !is_required
            && !baseline.has_aggregates()
            && baseline.problems.is_empty()
        {
            self.output_verdict.report.inputs_without_result = ids.len() as u64;
            self.note(format!(
                "{} of {regular} inputs have no result even without faults (ids: {}). If each \
                 input needs one, use --one-result-per-input",
                ids.len(),
                first_names(&ids, IDS_MAX)
            ));
        }

        ids.retain(|id| results.count(id) == 0);
        is_required &= !baseline.verified.is_empty();
        let missing = ids
            .into_iter()
            .filter(|id| is_required || unprocessed.contains(id) || self.journal.is_completed(id));
        self.check_missing(None, &missing.collect(), observation, expected);
    }

    /// The reason why a change may not be the application's fault, if there is one.
    fn doubt_about(&self, change: &ChangedResult, has_other_inputs: bool) -> Option<String> {
        if let Some(blocker) = &self.ending.blocker {
            Some(format!("However, {blocker}"))
        } else if has_other_inputs {
            Some("That may be correct, because some inputs were rejected".to_owned())
        } else if change.may_be_duplicate && !self.application.results.is_exactly_once {
            let why = "Processing an input twice could explain that, but so could a bug. Use \
                 --guarantee exactly-once to require equal values, or --ignore FIELD";
            Some(why.to_owned())
        } else {
            None
        }
    }

    fn check_changes(
        &mut self,
        differences: &Differences,
        observation: &Observation,
        expected: &Expected,
    ) {
        let application = self.application;
        let has_other_inputs =
            differences.unexpected.keys().any(|sink| sink.is_dead_letters(application))
                || application.input.http.is_some()
                    && observation.inputs.len() != expected.accepted_inputs;

        // A change that is certainly a failure takes precedence.
        let certain = differences
            .changed
            .iter()
            .find(|change| self.doubt_about(change, has_other_inputs).is_none());
        let Some(change) = certain.or(differences.changed.first()) else {
            return;
        };

        let ChangedResult { sink, id, description, may_be_duplicate } = change;
        if let Some(doubt) = self.doubt_about(change, has_other_inputs) {
            return self.output_verdict.inconclusive.push(format!("{description}. {doubt}"));
        }
        if self.journal.client_bug().is_some()
            || id.is_none() && !observation.unprocessed.is_empty()
        {
            return self.stall(description.clone());
        }

        if id.is_some() {
            let same_sink = differences.changed.iter().filter(|other| other.sink == *sink);
            let ids = same_sink.filter_map(|other| other.id.clone()).collect();
            let mitigation = Some(
                "check for a fallback value, a skipped update or lost state. If faults may \
                 change this field, exclude it with --ignore FIELD",
            );
            let reason = Reason { text: description.clone(), mitigation };
            return self.fail_records(
                &CHANGED,
                ids,
                &format!("have a different result in {sink}"),
                reason,
            );
        }

        let text = if *may_be_duplicate {
            "the difference is consistent with inputs that were counted twice"
        } else {
            "the difference is like that of a run with missing inputs"
        };
        let mitigation =
            Some("store the state and the input offsets atomically, and resume from both");
        self.fail(&CHANGED, description.clone(), Reason { text: text.to_owned(), mitigation });
    }

    /// Handles the inputs that have a result in `sink` only in this run.
    fn check_unexpected(
        &mut self,
        sink: &Sink,
        ids: &BTreeSet<String>,
        inputs: &[InputRecord],
        expected: &Expected,
    ) {
        let application = self.application;
        let regular = inputs
            .iter()
            .map(|input| &input.id)
            .filter(|id| self.irregularity(id).is_none() && !expected.unprocessed.contains(*id));
        let last = regular.clone().rfind(|id| expected.baseline.expects_result_of(id));
        let ids = Vec::from_iter(regular.filter(|id| ids.contains(*id)).cloned());
        let Some(first) = ids.first() else { return };

        let count = pluralize(ids.len() as u64, "record", "records");
        let what = format!("{count} reached {sink} only in this run (first: {first})");
        let other_inputs = &self.journal.consumption.other_inputs;
        let is_retry_topic = matches!(sink, Sink::Topic(name) if other_inputs.contains(name));
        if sink.is_dead_letters(application) && last.is_some_and(|id| ids.contains(id)) {
            self.output_verdict.inconclusive.push(format!(
                "{what}, including the last one, which was sent after the fault. The application \
                 may never recover"
            ));
        } else if sink.is_dead_letters(application) || is_retry_topic {
            self.note(what);
        } else if application.results.is_exactly_once && sink.is_declared(application) {
            let text = format!("without faults, record {first} has no result in {sink}");
            let what = format!("have an unexpected result in {sink}");
            self.fail_records(&CHANGED, ids, &what, Reason { text, mitigation: None });
        } else if expected.baseline.is_traced(sink) {
            let hint = "Check for a filter that lets records through after an error, or a skipped \
                 deletion. If that is intended, exclude the fault with --skip";
            self.output_verdict.inconclusive.push(format!("{what}. {hint}"));
        } else {
            let hint = format!("If that is a correct reaction to a fault, use --ignore '{sink}'");
            self.output_verdict.inconclusive.push(format!("{what}. {hint}"));
        }
    }

    fn check_aborted(&mut self, aborted: &[InputRecord], results: &ResultIds) {
        let journal = self.journal;
        let processed: Vec<_> =
            aborted.iter().filter(|input| results.count(&input.id) > 0).collect();
        if !processed.is_empty() {
            let ids = ids_of(&processed);
            let names = first_names(&ids, IDS_MAX);
            let message = format!(
                "{} of {} aborted records produced a result (ids: {names})",
                ids.len(),
                aborted.len()
            );
            self.fail(&ABORTED, message, reasons::aborted_input(journal));
            self.output_verdict.report.failed_records.insert(ABORTED.name, ids);
        }
    }

    /// An input without its result counts as lost if the application has moved past it, and as
    /// pending otherwise. `sink` is `None` if any result would do.
    fn check_missing(
        &mut self,
        sink: Option<&Sink>,
        ids: &BTreeSet<String>,
        observation: &Observation,
        expected: &Expected,
    ) {
        let journal = self.journal;
        let inputs = &observation.inputs;
        let Some(first) = ids.first() else { return };
        let place = sink.map_or(String::new(), |sink| format!(" in {sink}"));

        // An outbox may still hold the result.
        if self.ending.blocker.is_some() && journal.has_other_storage {
            return self.stall(format!("record {first} has no result{place}"));
        }

        let Some(topic) = &self.application.input.topic else {
            let is_accepted = inputs.iter().any(|input| input.id == *first);
            let reason = reasons::lost_request(first, sink, is_accepted, journal);
            let what = format!("produced no result{place}");
            return self.fail_records(&LOST, Vec::from_iter(ids.clone()), &what, reason);
        };

        let owed = inputs.iter().filter(|input| {
            ids.contains(&input.id) || expected.baseline.expects_result_of(&input.id)
        });
        let last_ids: BTreeMap<_, _> = owed.map(|input| (input.partition, &input.id)).collect();
        let present = ResultIds::of(&observation.results);
        let missing = inputs.iter().filter(|input| ids.contains(&input.id));

        // A record is lost once the application has moved past it. Otherwise it may yet be
        // processed.
        let (lost, waiting): (Vec<_>, Vec<_>) = missing.partition(|input| {
            let last = last_ids[&input.partition];
            let has_later_result = !ids.contains(last) && present.count(last) > 0;
            reasons::first_commit_past(input, journal).is_some()
                || reasons::was_skipped(input, journal)
                || has_later_result
        });

        if !lost.is_empty() {
            let reason = reasons::lost_result(&lost, sink, topic, journal);
            let what = format!("in {topic} produced no result{place}");
            self.fail_records(&LOST, ids_of(&lost), &what, reason);
        }

        let Some(next) = waiting.first() else { return };
        let mut what = format!(
            "{} of {} records in {topic} still had no result{place}",
            waiting.len(),
            inputs.len()
        );

        let previous =
            inputs.iter().rfind(|input| input.id < next.id && input.partition == next.partition);
        let latest = inputs.iter().rfind(|input| input.id < next.id);
        if let Some((input, kind)) = previous
            .into_iter()
            .chain(latest)
            .find_map(|input| Some((input, self.irregularity(&input.id)?)))
        {
            what += &format!(", after record {}, which is {kind}", input.id);
        } else if sink.is_none() && self.may_have_filtered(&waiting) {
            return self.output_verdict.inconclusive.push(format!(
                "{what} and were not committed, even without faults. Either the application is \
                 stuck, or it filters out all of the later samples"
            ));
        }

        self.stall(what);
        self.output_verdict.report.failed_records.insert(RECOVERS.name, ids_of(&waiting));
    }

    /// Whether the application may have dropped the inputs on purpose, instead of being stuck.
    fn may_have_filtered(&self, inputs: &[&InputRecord]) -> bool {
        if self.application.results.has_one_result_per_input {
            return false;
        }
        let Journal { processes, consumption, .. } = self.journal;
        let has_survived_faults = self.ending.is_faulted && self.output_verdict.report.crashes == 0;
        let has_run_until_sigterm =
            processes.iter().all(|process| process.got_sigterm && process.left_group_at.is_none());
        let has_fetched_all = inputs
            .iter()
            .all(|input| consumption.fetched_until.get(&input.partition) > Some(&input.offset));
        (has_survived_faults || has_run_until_sigterm) && has_fetched_all
    }

    fn stall(&mut self, what: String) {
        self.output_verdict.report.is_stalled_by_library = self.journal.client_bug().is_some();
        let name = &self.application.name;
        match &self.ending.blocker {
            Some(blocker) => {
                self.output_verdict.inconclusive.push(format!("{what}, but {blocker}"))
            }
            None => self.fail(
                &RECOVERS,
                format!("{name} did not recover: {what}"),
                reasons::no_progress(self.journal),
            ),
        }
    }

    fn check_duplicates(&mut self, ids: Vec<String>, sink: Option<&Sink>, inputs: &[InputRecord]) {
        let place = sink.map_or(String::new(), |sink| format!(" in {sink}"));
        let Some(first) = ids.first() else { return };
        if self.application.results.is_exactly_once {
            let reason = reasons::duplicate(first, sink, inputs, self.journal);
            self.fail_records(
                &DUPLICATED,
                ids,
                &format!("produced duplicate results{place}"),
                reason,
            );
        } else {
            let count = pluralize(ids.len() as u64, "record", "records");
            self.note(format!(
                "{count} produced duplicate results{place}, which at-least-once delivery allows"
            ));
        }
    }

    /// `places` is keyed by id.
    fn check_order(&mut self, places: &BTreeMap<&str, SourcePosition>, results: &ResultIds) {
        if !self.application.results.is_in_order {
            return;
        }

        let mut late = Vec::new();
        let mut seen = BTreeSet::new();
        for sequence in &results.sequences {
            let mut highest = BTreeMap::new();
            for id in sequence {
                // If duplicates are in different partitions, there is no way to tell which came
                // first.
                if !results.is_in_one_partition(id) || !seen.insert(id) {
                    continue;
                }
                let Some(SourcePosition { source, position }) = places.get(id.as_str()) else {
                    continue;
                };
                if highest.get(source) > Some(position) {
                    late.push(id.clone());
                } else {
                    highest.insert(*source, *position);
                }
            }
        }

        if let Some(first) = late.first() {
            let reason = reasons::late_result(first, self.journal);
            self.fail_records(&REORDERED, late, "were processed out of order", reason);
        }
    }

    fn check_commits(&mut self, topic: &str, inputs: &[InputRecord]) {
        let journal = self.journal;
        let mut first_early_commit = None;
        let mut at_risk = Vec::new();
        for input in inputs {
            if let Some(result) = journal.results.by_id.get(&input.id)
                && let Some(completed_at) = result.completed_at
                && let Some(commit) = reasons::first_commit_past(input, journal)
                && commit.sent_at < completed_at
            {
                first_early_commit.get_or_insert(commit);
                at_risk.push(input);
            }
        }

        let Some(commit) = first_early_commit else { return };
        let reason = reasons::early_commit(commit, &at_risk, topic, journal);
        if self.application.results.allows_at_risk || journal.has_other_storage {
            self.note(format!(
                "{}. A crash would lose these records, unless the application stores them \
                 elsewhere",
                reason.text
            ));
        } else {
            self.fail_records(
                &AT_RISK,
                ids_of(&at_risk),
                "would have been lost in a crash",
                reason,
            );
        }
    }

    /// Verifies an application without an input topic against its own reports. A process that sends
    /// the very first id again has restarted its numbering, so its records are distinct from those
    /// of earlier processes.
    fn compare_with_claims(&mut self, results: &ResultIds) {
        let Self { application, journal, .. } = *self;
        let topic = application
            .results
            .output
            .as_deref()
            .expect("the application has an input or an output");

        let starters =
            journal.results.ids_in_order.first().map(|id| self.senders_of(id)).unwrap_or_default();
        let mut lost = Vec::new();
        let mut duplicated = Vec::new();
        let mut places = BTreeMap::new();
        for (position, id) in (0..).zip(&journal.results.ids_in_order) {
            let senders = self.senders_of(id);
            // Processes that started with the same id are separate sources, with a record each.
            let records = senders.intersection(&starters).count().max(1);
            self.output_verdict.report.records += records as u64;
            let claimants: Vec<_> =
                senders.iter().filter(|process| self.has_claimed(**process, id)).collect();
            if results.count(id) < claimants.len().min(records) {
                lost.push((id.clone(), *claimants[0]));
            } else if results.count(id) > records {
                duplicated.push(id.clone());
            }
            if let [only] = Vec::from_iter(senders)[..] {
                places.insert(id.as_str(), SourcePosition { source: only as i64, position });
            }
        }

        let records = self.output_verdict.report.records;
        let sent = pluralize(records, "record", "records");
        self.output_verdict.report.summary = format!(
            "the application sent {sent}, and {topic} contains {}",
            group_digits(results.total())
        );

        if let Some((id, process)) = lost.first() {
            let reason = reasons::lost_record(id, *process, journal);
            let ids = lost.into_iter().map(|(id, _)| id).collect();
            self.fail_records(&LOST, ids, &format!("never reached {topic}"), reason);
        }
        self.check_duplicates(duplicated, None, &[]);
        self.check_order(&places, results);
        if starters.len() > 1 {
            self.note(
                "several processes started with the same id, so they are treated as separate \
                 sources"
                    .to_owned(),
            );
        }

        let has_finished = journal
            .processes
            .last()
            .is_some_and(|process| !process.got_sigterm && process.exit.is_some());
        if self.ending.has_stalled && !self.ending.is_faulted {
            let why = "the application stopped producing without any fault. Without an input, it \
                 must keep producing or exit. A service that is driven by a database can be tested \
                 together with the service that writes to it";
            self.output_verdict.inconclusive.push(why.to_owned());
        } else if self.ending.has_stalled {
            self.stall("no further records were acknowledged".to_owned());
        } else if let Some(expected) = application.results.sends
            && has_finished
            && records < expected
        {
            self.stall(format!(
                "it exited after {records} of {expected} records. The others were not produced, or \
                 expired in the client"
            ));
        }

        // Whether the application tried to send all its records and correctly reported none as
        // sent, because none was acknowledged.
        let has_nothing_to_report =
            application.results.sends.is_some() && journal.results.last_at.is_none();
        if !has_nothing_to_report
            && journal.results.by_id.values().all(|result| result.claims.is_empty())
        {
            self.output_verdict.inconclusive.push(format!(
                "{} does not report which records it sent. Make it print `rehearsal: sent ID` \
                 for each record that it considers stored",
                application.name
            ));
        }
    }

    /// The processes that have written or reported a record.
    fn senders_of(&self, id: &str) -> BTreeSet<usize> {
        let result = &self.journal.results.by_id[id];
        let writers = result.writes.iter().map(|write| write.process);
        writers.chain(result.claims.keys().copied()).collect()
    }

    fn has_claimed(&self, process: usize, id: &str) -> bool {
        let result = &self.journal.results.by_id[id];
        let record = &self.journal.processes[process];
        let is_acknowledged = result
            .writes
            .iter()
            .any(|write| write.process == process && write.state == WriteState::Acknowledged);
        match result.claims.get(&process) {
            Some(Claim::Sent) => true,
            Some(Claim::Accepted) => is_acknowledged || record.got_sigterm || !record.was_killed(),
            Some(Claim::Failed) => false,
            None => is_acknowledged,
        }
    }
}
