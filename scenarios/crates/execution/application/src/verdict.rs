//! Verifies an application's results against its input and its delivery guarantee.

use std::collections::{BTreeMap, BTreeSet};

use invariants::InvariantDescription;
use invariants::application::{
    ABORTED, CHANGED, DUPLICATED, LOST, RECOVERS, REJECTED, REORDERED, REQUEST_STORM,
};
use report::application::ApplicationReport;
use report::style::{first_names, group_digits, pluralize};
use scenario::application::Application;

use crate::contract::{ChangedResult, Differences, Draft, Expected, run_check};
use crate::coverage;
use crate::journal::{Claim, Journal, WriteState};
use crate::observation::{InputRecord, Observation};
use crate::reasons::{self, Reason};
use crate::request_storm;
use crate::results::{ResultItem, Results, Sink, describe};
use crate::setup::RunSetup;

/// The advice for an application that cannot run on the simulated clock.
pub const REAL_CLOCK_HINT: &str = "That is not supported on the simulated clock. `--clock real` \
     (`clock = \"real\"` in a scenario) runs the application without containment, so it can reach \
     any real cluster or database";

/// The maximum number of ids listed in a message.
const IDS_MAX: usize = 5;

/// The state at the end of the run.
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
    /// The reasons why the contract allows no pass, although it can show definite failures.
    pub contract_gaps: Vec<String>,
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
        _ if let Some(storm) = setup.storm.get() => {
            let verdict = &mut checker.output_verdict;
            verdict.violations.push((&REQUEST_STORM, storm.message(&application.name)));
            verdict.report.mitigation = Some(request_storm::MITIGATION.to_owned());
        }
        (Err(why), _) => checker.output_verdict.inconclusive.push(why.clone()),
        (Ok(observation), Some(expected)) => checker.apply_contract(observation, expected),
        (Ok(observation), None) => {
            checker.compare_with_claims(&ResultIds::of(&observation.results))
        }
    }

    let mut verdict = checker.output_verdict;
    if let Ok(observation) = ending.observation {
        coverage::describe(setup, observation, ending.expected, &mut verdict.report);
    }

    let OutputVerdict { violations, inconclusive, contract_gaps, report } = &mut verdict;
    let messages = violations.iter_mut().map(|(_, message)| message);
    let messages = messages.chain(contract_gaps).chain(&mut report.contract_draft);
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
            Some(first) if !journal.network.rejected_apis.is_empty() => {
                *first = format!("{obstacle}. Also, {first}")
            }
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
struct SourcePosition<S> {
    /// An input partition, or the index of the process that sent the record.
    source: S,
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
        self.output_verdict.report.failed_records.entry(invariant.id).or_insert(ids);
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
        report.call_faults = journal.call_faults();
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

    fn apply_contract(&mut self, observation: &Observation, expected: &Expected) {
        let inputs = &observation.inputs;
        let results = expected.single_results(&observation.results);
        let ids = ResultIds::of(results.values().flatten());
        self.summarise(inputs, &results);
        self.output_verdict.report.has_traced_results = ids.total() > 0;
        self.output_verdict.inconclusive.extend(expected.problems.iter().cloned());
        if results.is_empty() && expected.verified.is_empty() {
            return;
        }

        let mut draft = expected.draft.clone();
        match &self.application.contract().check {
            Some(command) => self.ask_check_command(command, observation, &results),
            None => self.compare_with_baseline(observation, &results, expected, &mut draft),
        }
        self.check_dead_letters(observation, expected);
        let load = self.setup.http_load.borrow();
        if self.ending.has_stalled {
            let scope = if load.accepted.last() < load.first_final_id.as_ref() {
                ""
            } else {
                " for some samples"
            };
            self.stall(format!("it accepted no further request{scope}"));
        } else if let failed @ 1.. = load.sent.len() - load.accepted.len() {
            self.note(format!(
                "{failed} of {} requests failed, and need no result",
                load.sent.len()
            ));
        }

        let mut places = BTreeMap::new();
        for input in inputs {
            let place = SourcePosition { source: &input.partition, position: input.offset.0 };
            places.insert(input.id.as_str(), place);
        }
        for (sink, items) in &results {
            if !matches!(sink, Sink::Rows(_)) && !sink.is_dead_letters(self.application) {
                self.check_order(&places, &ResultIds::of(items));
            }
        }
        self.check_aborted(&observation.aborted, &ids);

        if !self.output_verdict.violations.is_empty() {
            return;
        }
        if self.journal.has_results_after_stop() && !expected.has_results_after_stop {
            let why = "the application held back some results until it received SIGTERM. It may be \
                 waiting for a full batch or a lock, or buffering its output";
            self.output_verdict.inconclusive.push(why.to_owned());
        }
        if expected.problems.is_empty() {
            self.report_contract_gaps(&draft, &expected.weaknesses);
        }
    }

    fn summarise(&mut self, inputs: &[InputRecord], results: &Results) {
        let mut counts = Vec::new();
        for (sink, items) in results {
            counts.push(format!("{} in {sink}", group_digits(items.len() as u64)));
        }
        let counts =
            if counts.is_empty() { "nothing".to_owned() } else { first_names(&counts, IDS_MAX) };
        let report = &mut self.output_verdict.report;
        report.records = inputs.len() as u64;
        report.summary =
            format!("{} produced {counts}", pluralize(report.records, "input", "inputs"));
    }

    /// Reports duplicate dead letters, and the regular inputs that have one only in this run.
    fn check_dead_letters(&mut self, observation: &Observation, expected: &Expected) {
        let application = self.application;
        let Some(topic) = &application.results.dead_letters else { return };
        let [found, usual] = [&observation.results, &expected.results].map(|items| {
            ResultIds::of(items.iter().filter(|item| item.sink.is_dead_letters(application)))
        });
        if application.results.is_exactly_once
            && application.contract().check.is_none()
            && let Some((id, count)) =
                found.counts.iter().find(|(id, count)| **count > usual.count(id).max(1))
        {
            self.output_verdict.inconclusive.push(format!(
                "record {id} has {count} dead letters in {topic}, which may violate exactly-once \
                 processing. Write the dead letter in the transaction that commits its offset, or \
                 let a `check` command decide"
            ));
        }

        let mut ids = Vec::from_iter(found.counts.into_keys());
        ids.retain(|id| usual.count(id) == 0 && self.irregularity(id).is_none());
        let (Some(first), Some(last)) = (ids.first(), ids.last()) else { return };

        let count = pluralize(ids.len() as u64, "record", "records");
        let what = format!("{count} reached {topic} only in this run (first: {first})");
        if last.parse().ok() >= self.journal.first_final_id {
            self.output_verdict.inconclusive.push(format!(
                "{what}, including {last}, which was sent after the faults. The application may \
                 never recover"
            ));
        } else {
            self.note(what);
        }
    }

    /// A draft is offered only if it would be trusted.
    fn report_contract_gaps(&mut self, draft: &Draft, weaknesses: &[String]) {
        let OutputVerdict { contract_gaps, report, .. } = &mut self.output_verdict;
        contract_gaps.extend_from_slice(weaknesses);
        if weaknesses.is_empty() && !draft.reasons.is_empty() {
            let whose =
                if self.application.results.contract.is_some() { "your" } else { "the default" };
            contract_gaps
                .push(format!("{whose} contract does not fit: {}", draft.reasons.join("; ")));
            report.contract_draft = Some(draft.contract.to_string());
        }
    }

    fn ask_check_command(&mut self, command: &str, observation: &Observation, results: &Results) {
        let objection = match run_check(self.setup, command, &observation.input_ids(), results) {
            Ok(None) => return,
            Ok(Some(objection)) => objection,
            Err(error) => return self.output_verdict.inconclusive.push(error),
        };
        let message = format!("the `check` command rejected the results: {objection}");
        if self.ending.blocker.is_some() || self.journal.client_bug().is_some() {
            self.stall(message);
        } else {
            self.output_verdict.violations.push((&REJECTED, message));
        }
    }

    fn compare_with_baseline(
        &mut self,
        observation: &Observation,
        results: &Results,
        expected: &Expected,
        draft: &mut Draft,
    ) {
        let Self { application, journal, .. } = *self;
        let differences = expected.compare(self.setup, results);
        for (sink, ids) in &differences.missing {
            let ids = self.without_diverted(sink, ids, &differences);
            self.check_missing(Some(sink), &ids, observation, expected);
        }
        self.check_inputs_without_result(observation, expected);

        // A backlog after a fault may be the first occasion for a batch.
        for sink in BTreeSet::from_iter(differences.changed.iter().map(|change| &change.sink)) {
            draft.propose_batch(&sink.to_string(), results.get(sink).into_iter().flatten());
        }
        // Without a stable baseline, a difference proves nothing.
        if expected.problems.is_empty() {
            self.check_changes(&differences, observation, expected, draft);
            for (sink, ids) in &differences.unexpected {
                self.check_unexpected(sink, ids, &observation.inputs, expected);
            }
        }
        let has_repeated_calls =
            differences.duplicated.keys().any(|sink| journal.idempotence.sinks.contains(sink));
        if application.results.is_in_order
            || application.results.is_exactly_once && has_repeated_calls
        {
            self.check_last_results(
                expected.overwritten(&observation.results),
                &observation.inputs,
            );
        }
        for (sink, ids) in differences.duplicated {
            // Repeating a PUT or DELETE is harmless, provided that it addresses the same resource.
            let may_repeat = journal.idempotence.sinks.contains(&sink)
                && !draft.contract.output(&sink.to_string()).is_varying("path");
            if !may_repeat && !sink.is_dead_letters(application) {
                self.check_duplicates(ids, Some(&sink), &observation.inputs);
            }
        }

        if let Some(id) = differences.phantom {
            self.output_verdict.inconclusive.push(format!(
                "request {id} failed and was not stored, but its record was published. Unless that \
                 is intended, publish from an outbox table"
            ));
        }
        self.output_verdict.inconclusive.extend(differences.strays);
    }

    /// Each entry of `overwritten` has the results of one key, of which the last is outdated.
    fn check_last_results(&mut self, overwritten: Vec<Vec<ResultItem>>, inputs: &[InputRecord]) {
        for results in overwritten {
            let ids = BTreeSet::from_iter(results.iter().flat_map(|item| &item.ids));
            let sources = inputs.iter().filter(|input| ids.contains(&input.id));
            // Inputs from different partitions have no order.
            if BTreeSet::from_iter(sources.map(|input| &input.partition)).len() == 1
                && let Some(last) = results.last()
                && !last.sink.is_dead_letters(self.application)
            {
                let message = format!("an older result overwrote a newer one in {}", last.sink);
                let text = format!(
                    "{} was written after the result that is last without faults",
                    describe(&last.fields())
                );
                return self.fail(&REORDERED, message, Reason { text, mitigation: None });
            }
        }
    }

    /// Whether the application consumes this topic itself, so that its records are not final.
    fn is_retry_topic(&self, sink: &Sink) -> bool {
        matches!(sink, Sink::Topic(name) if self.journal.consumption.other_inputs.contains(name))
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
            if self.is_retry_topic(other) {
                continue;
            }
            if let Some(id) = rest.intersection(diverted).next() {
                self.output_verdict.inconclusive.push(format!(
                    "record {id} has a result in {other} instead of {sink}. If that is a \
                     dead-letter topic, declare it with --dead-letters. To count the record as \
                     lost, `ignore` that output in the contract"
                ));
            }
            rest = &rest - diverted;
        }
        rest
    }

    /// Handles the inputs for which the baseline has no result either.
    fn check_inputs_without_result(&mut self, observation: &Observation, expected: &Expected) {
        let results = ResultIds::of(&observation.results);
        let mut missing = BTreeSet::new();
        for InputRecord { id, .. } in &observation.inputs {
            // A bad input needs no result, but the one that the application sent must arrive.
            let is_owed = expected.owed.contains(id)
                || self.journal.is_completed(id)
                || self.irregularity(id).is_some() && !self.journal.writes_of(id).is_empty();
            if is_owed && !expected.expects_result_of(id) && results.count(id) == 0 {
                missing.insert(id.clone());
            }
        }
        self.check_missing(None, &missing, observation, expected);
    }

    /// The reason why a change may not be the application's fault, if there is one.
    fn doubt_about(&self, change: &ChangedResult, has_other_inputs: bool) -> Option<String> {
        if let Some(blocker) = &self.ending.blocker {
            Some(format!("However, {blocker}"))
        } else if has_other_inputs {
            let why = "That may be correct, because some inputs were rejected. A `check` command \
                 can decide";
            Some(why.to_owned())
        } else if change.is_additional && !self.application.results.is_exactly_once {
            let why = "Processing an input twice could explain that, but so could a bug. Use \
                 --guarantee exactly-once to forbid it, or the contract's `varying` or `check`";
            Some(why.to_owned())
        } else {
            None
        }
    }

    /// Whether a change in a sink could be due to a wrong proposal for how to read it.
    fn rests_on_proposal(&self, sink: &Sink, draft: &Draft) -> bool {
        let name = sink.to_string();
        let declared = self.application.contract().output(&name);
        let drafted = draft.contract.output(&name);
        drafted.batch != declared.batch
            || drafted.aggregate != declared.aggregate && !self.application.results.is_exactly_once
    }

    fn check_changes(
        &mut self,
        differences: &Differences,
        observation: &Observation,
        expected: &Expected,
        draft: &Draft,
    ) {
        let application = self.application;
        let mut dead_letters =
            differences.unexpected.iter().filter(|(sink, _)| sink.is_dead_letters(application));
        let has_other_inputs = dead_letters
            .any(|(_, ids)| ids.iter().any(|id| self.irregularity(id).is_none()))
            || application.input.http.is_some()
                && observation.inputs.len() != expected.inputs.len();

        let mut changes = Vec::from_iter(&differences.changed);
        changes.retain(|change| !self.rests_on_proposal(&change.sink, draft));
        // A change that is certainly a failure takes precedence.
        let certain =
            changes.iter().find(|change| self.doubt_about(change, has_other_inputs).is_none());
        let Some(change) = certain.or(changes.first()) else { return };
        let ChangedResult { sink, id, description, .. } = change;
        if let Some(doubt) = self.doubt_about(change, has_other_inputs) {
            return self.output_verdict.inconclusive.push(format!("{description}. {doubt}"));
        }
        if self.journal.client_bug().is_some()
            || id.is_none() && !observation.unprocessed.is_empty()
        {
            return self.stall(description.clone());
        }

        let text = description.clone();
        if id.is_none() {
            let mitigation = Some(
                "store the state and the input offsets atomically, and resume from both. If \
                 duplicates may change the aggregate, supply a `check` command",
            );
            let message = format!("the aggregate in {sink} differs from the fault-free one");
            return self.fail(&CHANGED, message, Reason { text, mitigation });
        }
        let same_sink = changes.iter().filter(|other| other.sink == *sink);
        let ids = same_sink.filter_map(|other| other.id.clone()).collect();
        let mitigation = Some(
            "check for a fallback value, a skipped update or lost state. If faults may change \
             this field, declare it as `varying` in the contract",
        );
        let what = format!("have a different result in {sink}");
        self.fail_records(&CHANGED, ids, &what, Reason { text, mitigation });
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
        if sink.is_dead_letters(application) {
            return;
        }
        let regular = inputs
            .iter()
            .map(|input| &input.id)
            .filter(|id| self.irregularity(id).is_none() && !expected.owed.contains(*id));

        let ids = Vec::from_iter(regular.filter(|id| ids.contains(*id)).cloned());
        let Some(first) = ids.first() else { return };

        let count = pluralize(ids.len() as u64, "record", "records");
        let what = format!("{count} reached {sink} only in this run (first: {first})");
        if self.is_retry_topic(sink) {
            self.note(what);
        } else if application.results.is_exactly_once && sink.is_declared(application) {
            let text = format!("without faults, record {first} has no result in {sink}");
            let what = format!("have an unexpected result in {sink}");
            self.fail_records(&CHANGED, ids, &what, Reason { text, mitigation: None });
        } else if expected.is_traced(sink) {
            let hint = "Check for a filter that lets records through after an error, or a skipped \
                 deletion. If that is intended, exclude the fault with --skip";
            self.output_verdict.inconclusive.push(format!("{what}. {hint}"));
        } else {
            let hint = "If that is a correct reaction to a fault, `ignore` it in the contract";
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
            self.output_verdict.report.failed_records.insert(ABORTED.id, ids);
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

        if self.application.input.topic.is_none() {
            let is_accepted = inputs.iter().any(|input| input.id == *first);
            let (lack, unsent) = self.describe_lack(first, sink, observation);
            let reason =
                unsent.unwrap_or_else(|| reasons::lost_request(first, sink, is_accepted, journal));
            let what = format!("{lack}{place}");
            return self.fail_records(&LOST, Vec::from_iter(ids.clone()), &what, reason);
        }
        let topics = BTreeSet::from_iter(inputs.iter().map(|input| &*input.partition.topic));
        let topic = Vec::from_iter(topics).join(" and ");

        let owed = inputs
            .iter()
            .filter(|input| ids.contains(&input.id) || expected.expects_result_of(&input.id));
        let last_ids: BTreeMap<_, _> = owed.map(|input| (&input.partition, &input.id)).collect();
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

        if let Some(InputRecord { id, .. }) = lost.first() {
            let (lack, unsent) = self.describe_lack(id, sink, observation);
            let reason = unsent.unwrap_or_else(|| reasons::lost_result(&lost, sink, journal));
            self.fail_records(&LOST, ids_of(&lost), &format!("in {topic} {lack}{place}"), reason);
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
        self.output_verdict.report.failed_records.insert(RECOVERS.id, ids_of(&waiting));
    }

    /// Says whether an input lacks all its results in a sink or only some, and explains the latter.
    fn describe_lack(
        &self,
        id: &String,
        sink: Option<&Sink>,
        observation: &Observation,
    ) -> (&'static str, Option<Reason>) {
        let in_sink = observation.results.iter().filter(|item| Some(&item.sink) == sink);
        match in_sink.filter(|item| item.ids.contains(id)).count() {
            0 => ("produced no result", None),
            stored => ("lack a result", reasons::unsent_result(id, sink, stored, self.journal)),
        }
    }

    /// Whether the application may have dropped the inputs on purpose, instead of being stuck.
    fn may_have_filtered(&self, inputs: &[&InputRecord]) -> bool {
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
    fn check_order<S: Copy + Ord>(
        &mut self,
        places: &BTreeMap<&str, SourcePosition<S>>,
        results: &ResultIds,
    ) {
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
                places.insert(id.as_str(), SourcePosition { source: only, position });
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
