//! Compares the results of an application with its input and its promise.

use std::collections::{BTreeMap, BTreeSet};

use invariants::CheckDescription;
use kafka_client::cluster_contents::{FetchedLog, Visibility};
use kafka_wire::id::TopicPartition;
use machine::SortedMap;
use report::application::ApplicationReport;
use report::style::{first_names, group_digits, pluralize};
use scenario::application::Application;

use crate::ids;
use crate::journal::{Claim, Journal, WriteState};
use crate::reasons::{self, InputRecord, Reason};

/// What to do about a program that the simulated clock has stopped.
pub const REAL_CLOCK_HINT: &str = "The simulated clock does not allow that. Make sure that the \
    program takes its brokers from KAFKA_BOOTSTRAP_SERVERS, or name its variable with \
    --bootstrap-variable. `--clock real` (in a scenario, `clock = \"real\"`) runs it unconfined: \
    it can then reach any real cluster or database";

pub const LOST: CheckDescription = CheckDescription {
    name: "result-lost",
    rule: "Every input of the application has a result.",
    explanation: "A result is a record that a read_committed consumer of its output gets, or a \
        line `rehearsal: done ID`. Without an input, every record that it has announced or that \
        was acknowledged to it must be in its output.",
    exemptions: &[],
    suspended_by: &[],
};
pub const DUPLICATED: CheckDescription = CheckDescription {
    name: "result-duplicated",
    rule: "No input of the application has a second result.",
    explanation: "Only if it promises exactly once.",
    exemptions: &[],
    suspended_by: &[],
};
pub const REORDERED: CheckDescription = CheckDescription {
    name: "result-reordered",
    rule: "The results of the application keep the order of their inputs.",
    explanation: "Only if it promises that. It applies to the first results of inputs from one \
        partition that are in one partition of the output.",
    exemptions: &[],
    suspended_by: &[],
};
pub const ABORTED: CheckDescription = CheckDescription {
    name: "result-of-aborted-input",
    rule: "No record of an aborted transaction has a result.",
    explanation: "With `transactional-input`, one transaction in four is aborted.",
    exemptions: &[],
    suspended_by: &[],
};
pub const AT_RISK: CheckDescription = CheckDescription {
    name: "result-at-risk",
    rule: "The application commits no offset before the results up to it are acknowledged.",
    explanation: "A crash at that moment would lose them. It is only a note with `allow-at-risk`, \
        or if the program also writes to other topics, where the records may be safe.",
    exemptions: &[],
    suspended_by: &[],
};
pub const RECOVERS: CheckDescription = CheckDescription {
    name: "application-recovers",
    rule: "After the faults, the application gets going again.",
    explanation: "Each partition of its input then gets one more record. Until all have their \
        results, it must have a new one within `recovers-within`, and five minutes more if its \
        input has got new partitions.",
    exemptions: &[],
    suspended_by: &[],
};

pub const CHECKS: [&CheckDescription; 6] =
    [&LOST, &DUPLICATED, &REORDERED, &ABORTED, &AT_RISK, &RECOVERS];

/// How many ids a message names.
const IDS_MAX: usize = 5;

/// What the runner knows at the end.
pub struct RunEnd<'a> {
    /// All partitions of the application's topics, complete and without open transactions; or else
    /// why the run cannot be judged.
    pub logs: Result<&'a SortedMap<TopicPartition, FetchedLog>, String>,
    /// Whether it had not caught up when it had made no progress for `recovers-within`.
    pub has_stalled: bool,
    /// What would have stopped any program then.
    pub obstacle: Option<String>,
}

#[derive(Default)]
pub struct Judgement {
    pub violations: Vec<(&'static CheckDescription, String)>,
    pub undecided: Vec<String>,
    pub report: ApplicationReport,
}

pub fn judge(application: &Application, journal: &Journal, ending: &RunEnd<'_>) -> Judgement {
    let mut judge = ResultChecker { application, journal, ending, judgement: Judgement::default() };
    judge.describe_processes();
    match &ending.logs {
        Err(why) => judge.judgement.undecided.push(why.clone()),
        Ok(logs) => {
            let results = Results::read(logs, application, journal);
            match &application.input {
                Some(topic) => judge.compare_with_input(topic, logs, &results),
                None => judge.compare_with_claims(&results),
            }
        }
    }
    judge.judgement
}

struct Results {
    /// The ids in each partition of the output, and those of the effects elsewhere.
    sequences: Vec<Vec<String>>,
    counts: BTreeMap<String, usize>,
}

impl Results {
    fn read(
        logs: &SortedMap<TopicPartition, FetchedLog>,
        application: &Application,
        journal: &Journal,
    ) -> Self {
        let mut sequences = vec![journal.effects.clone()];
        for (_, log) in logs.iter().filter(|(name, _)| application.has_results_in(&name.topic)) {
            let batches = log.batches.iter().filter(|it| it.visibility == Visibility::Committed);
            let ids = batches.flat_map(|batch| ids::of_batch(&batch.bytes, application));
            sequences.push(ids.flatten().collect());
        }
        let mut counts = BTreeMap::new();
        for id in sequences.iter().flatten() {
            *counts.entry(id.clone()).or_default() += 1;
        }
        Self { sequences, counts }
    }

    fn count(&self, id: &str) -> usize {
        self.counts.get(id).copied().unwrap_or(0)
    }

    fn total(&self) -> u64 {
        self.counts.values().sum::<usize>() as u64
    }
}

/// In the order of their numbers.
fn read_input(
    topic: &str,
    logs: &SortedMap<TopicPartition, FetchedLog>,
    visibility: Visibility,
) -> Vec<InputRecord> {
    let mut inputs = Vec::new();
    for (name, log) in logs.iter().filter(|(name, _)| *name.topic == *topic) {
        for batch in log.batches.iter().filter(|batch| batch.visibility == visibility) {
            inputs.extend(batch.keyed_records.iter().map(|record| InputRecord {
                id: String::from_utf8_lossy(&record.key).into_owned(),
                partition: name.partition,
                offset: record.offset,
                batch: batch.base,
            }));
        }
    }
    inputs.sort_by_key(|input| input.id.parse::<u64>().ok());
    inputs
}

fn ids_of(inputs: &[&InputRecord]) -> Vec<String> {
    inputs.iter().map(|input| input.id.clone()).collect()
}

struct ResultChecker<'a> {
    application: &'a Application,
    journal: &'a Journal,
    ending: &'a RunEnd<'a>,
    judgement: Judgement,
}

impl ResultChecker<'_> {
    fn note(&mut self, text: String) {
        self.judgement.report.notes.push(text);
    }

    fn fail(&mut self, check: &'static CheckDescription, message: String, reason: Reason) {
        let Judgement { violations, report, .. } = &mut self.judgement;
        if violations.is_empty() {
            report.reason = Some(reason.text);
            report.remedy = reason.remedy.map(str::to_owned);
        }
        violations.push((check, message));
    }

    /// `what` follows `3 of 240 records`.
    fn fail_records(
        &mut self,
        check: &'static CheckDescription,
        ids: Vec<String>,
        what: &str,
        reason: Reason,
    ) {
        let count = group_digits(ids.len() as u64);
        let all = group_digits(self.judgement.report.records);
        self.fail(
            check,
            format!("{count} of {all} records {what}; ids {}", first_names(&ids, IDS_MAX)),
            reason,
        );
        self.judgement.report.failed_records.insert(check.name, ids);
    }

    fn describe_processes(&mut self) {
        let journal = self.journal;
        let unasked = journal.processes.iter().filter(|it| !it.got_sigterm);
        let crashes =
            unasked.filter(|it| it.exit.is_some_and(|(_, code)| code != 0)).count() as u64;
        let mut report = ApplicationReport::default();
        report.name = self.application.name.clone();
        report.has_real_clock = self.application.has_real_clock;
        report.escape = if journal.has_escaped { journal.problem.clone() } else { None };
        report.crashes = crashes;
        report.client = journal.client.clone();
        report.output = journal.output.iter().cloned().collect();
        self.judgement.report = report;
        if crashes > 0 && self.ending.logs.is_ok() {
            self.note(format!("it exited with an error {}", pluralize(crashes, "time", "times")));
        }
        if journal.processes.iter().any(|it| it.got_sigterm && it.was_killed()) {
            self.note("it did not exit in time after SIGTERM, and was killed".to_owned());
        }
        let kept = journal.output.len() as u64;
        if journal.printed_lines > kept {
            let printed = group_digits(journal.printed_lines);
            self.note(format!(
                "it printed {printed} lines; the last {} are kept",
                group_digits(kept)
            ));
        }
    }

    fn compare_with_input(
        &mut self,
        topic: &str,
        logs: &SortedMap<TopicPartition, FetchedLog>,
        results: &Results,
    ) {
        let Self { application, journal, .. } = *self;
        let inputs = read_input(topic, logs, Visibility::Committed);
        let aborted = read_input(topic, logs, Visibility::Aborted);
        let place = application.output.as_ref().map_or(String::new(), |it| format!(" in {it}"));
        self.judgement.report.records = inputs.len() as u64;
        self.judgement.report.summary = format!(
            "{} of {topic} had {}{place}",
            pluralize(inputs.len() as u64, "record", "records"),
            pluralize(results.total(), "result", "results")
        );
        let known: BTreeSet<_> = inputs.iter().chain(&aborted).map(|input| &input.id).collect();
        if let Some(id) = results.counts.keys().find(|id| !known.contains(id)) {
            let why =
                format!("a result names record {id}, which is not in {topic}: is `match` right?");
            return self.judgement.undecided.push(why);
        }
        if results.total() == inputs.len() as u64 && results.counts.len() < inputs.len() / 2 {
            return self.judgement.undecided.push(format!(
                "there are as many results as inputs, but they name only {} of them: is `match` \
                 right? The last number in that place counts",
                results.counts.len()
            ));
        }
        self.check_missing(topic, &place, &inputs, results);
        self.check_duplicates(
            inputs.iter().map(|it| it.id.clone()).filter(|id| results.count(id) > 1).collect(),
            &inputs,
        );
        let places = inputs.iter().map(|it| (it.id.as_str(), (it.partition.into(), it.offset.0)));
        self.check_order(&places.collect(), results);
        let processed: Vec<_> = aborted.iter().filter(|it| results.count(&it.id) > 0).collect();
        if !processed.is_empty() {
            let ids = ids_of(&processed);
            let names = first_names(&ids, IDS_MAX);
            let message = format!(
                "{} of {} aborted records had a result; ids {names}",
                ids.len(),
                aborted.len()
            );
            self.fail(&ABORTED, message, reasons::aborted_input(journal));
            self.judgement.report.failed_records.insert(ABORTED.name, ids);
        }
        if self.judgement.violations.is_empty() {
            self.check_commits(topic, &inputs);
        }
    }

    /// An input without a result is lost if the program has gone past it, and otherwise waits.
    fn check_missing(
        &mut self,
        topic: &str,
        place: &str,
        inputs: &[InputRecord],
        results: &Results,
    ) {
        let journal = self.journal;
        let done = inputs.iter().filter(|it| results.count(&it.id) > 0);
        let last_done: BTreeMap<_, _> = done.map(|it| (it.partition, it.offset)).collect();
        let missing = inputs.iter().filter(|it| results.count(&it.id) == 0);
        let (lost, waiting): (Vec<_>, Vec<_>) = missing.partition(|input| {
            reasons::first_commit_past(input, journal).is_some()
                || !self.ending.has_stalled && last_done.get(&input.partition) > Some(&input.offset)
        });
        if !lost.is_empty() {
            let reason = reasons::lost_result(&lost, topic, journal);
            self.fail_records(
                &LOST,
                ids_of(&lost),
                &format!("of {topic} had no result{place}"),
                reason,
            );
        }
        if !waiting.is_empty() {
            self.stall(format!(
                "{} of {} records of {topic} still had no result",
                waiting.len(),
                inputs.len()
            ));
            self.judgement.report.failed_records.insert(RECOVERS.name, ids_of(&waiting));
        } else if inputs.is_empty() {
            self.stall(format!("it has read nothing of {topic}"));
        }
    }

    fn stall(&mut self, what: String) {
        self.judgement.report.is_stalled_by_library = self.journal.client_bug().is_some();
        let name = &self.application.name;
        match &self.ending.obstacle {
            Some(obstacle) => self.judgement.undecided.push(format!("{what}, but {obstacle}")),
            None => self.fail(
                &RECOVERS,
                format!("{name} did not get going again: {what}"),
                reasons::no_progress(self.journal),
            ),
        }
    }

    fn check_duplicates(&mut self, ids: Vec<String>, inputs: &[InputRecord]) {
        let Some(first) = ids.first() else { return };
        if self.application.is_exactly_once {
            let reason = reasons::duplicate(first, inputs, self.journal);
            self.fail_records(&DUPLICATED, ids, "had more than one result", reason);
        } else {
            let count = pluralize(ids.len() as u64, "record", "records");
            self.note(format!("{count} had several results; at least once demands only one"));
        }
    }

    /// `places`: the source of each id, and its position there.
    fn check_order(&mut self, places: &BTreeMap<&str, (i64, i64)>, results: &Results) {
        if !self.application.is_in_order {
            return;
        }
        let mut late = Vec::new();
        let mut seen = BTreeSet::new();
        for sequence in &results.sequences {
            let mut highest = BTreeMap::new();
            // Of copies in different partitions, nobody can say which is the first.
            let is_only_here = |id: &String| {
                results.count(id) == 1
                    || results.sequences.iter().filter(|it| it.contains(id)).count() == 1
            };
            for id in sequence.iter().filter(|id| is_only_here(id) && seen.insert(*id)) {
                let Some((source, position)) = places.get(id.as_str()) else { continue };
                if highest.get(source) > Some(position) {
                    late.push(id.clone());
                } else {
                    highest.insert(*source, *position);
                }
            }
        }
        if let Some(first) = late.first() {
            let reason = reasons::late_result(first, self.journal);
            self.fail_records(&REORDERED, late, "came after a later one", reason);
        }
    }

    fn check_commits(&mut self, topic: &str, inputs: &[InputRecord]) {
        let journal = self.journal;
        let early_commit = |input: &InputRecord| {
            let completed_at = journal.results.get(&input.id)?.completed_at?;
            reasons::first_commit_past(input, journal).filter(|it| it.sent_at < completed_at)
        };
        let Some(commit) = inputs.iter().find_map(early_commit) else { return };
        let at_risk: Vec<_> = inputs.iter().filter(|it| early_commit(it).is_some()).collect();
        let reason = reasons::early_commit(commit, &at_risk, topic, journal);
        if self.application.allows_at_risk || journal.has_other_output {
            self.note(format!(
                "{}: a crash loses such records, unless it keeps them elsewhere",
                reason.text
            ));
        } else {
            self.fail_records(
                &AT_RISK,
                ids_of(&at_risk),
                "would have been lost by a crash",
                reason,
            );
        }
    }

    /// For a program without an input. A process that sends the very first id again has started its
    /// numbers anew, so its records are others than those of the earlier processes.
    fn compare_with_claims(&mut self, results: &Results) {
        let Self { application, journal, .. } = *self;
        let topic = application.output.as_deref().expect("it has an input or an output");
        let senders = |id: &String| -> BTreeSet<usize> {
            let result = &journal.results[id];
            result.writes.iter().map(|it| it.process).chain(result.claims.keys().copied()).collect()
        };
        let starters = journal.ids_in_order.first().map(senders).unwrap_or_default();
        let mut lost = Vec::new();
        let mut duplicated = Vec::new();
        let mut places = BTreeMap::new();
        for (position, id) in (0..).zip(&journal.ids_in_order) {
            let senders = senders(id);
            let records = senders.intersection(&starters).count().max(1);
            self.judgement.report.records += records as u64;
            let promising: Vec<_> =
                senders.iter().filter(|it| self.has_promised(**it, id)).collect();
            if results.count(id) < promising.len().min(records) {
                lost.push((id.clone(), *promising[0]));
            } else if results.count(id) > records {
                duplicated.push(id.clone());
            }
            if let [only] = Vec::from_iter(senders)[..] {
                places.insert(id.as_str(), (only as i64, position));
            }
        }
        let records = self.judgement.report.records;
        let sent = pluralize(records, "record", "records");
        self.judgement.report.summary =
            format!("it sent {sent}, and {topic} has {}", group_digits(results.total()));
        if let Some((id, process)) = lost.first() {
            let reason = reasons::lost_record(id, *process, journal);
            let ids = lost.into_iter().map(|(id, _)| id).collect();
            self.fail_records(&LOST, ids, &format!("never reached {topic}"), reason);
        }
        self.check_duplicates(duplicated, &[]);
        self.check_order(&places, results);
        if starters.len() > 1 {
            self.note(
                "several processes began with the same id, and count as different sources"
                    .to_owned(),
            );
        }
        let has_finished =
            journal.processes.last().is_some_and(|it| !it.got_sigterm && it.exit.is_some());
        if self.ending.has_stalled {
            self.stall("none of its records was acknowledged any more".to_owned());
        } else if let Some(expected) = application.sends.filter(|it| has_finished && records < *it)
        {
            self.stall(format!("it ended after {records} of {expected} records"));
        }
        // It has tried all its records, and has taken none as stored because none was.
        let is_rightly_silent = application.sends.is_some() && journal.last_result_at.is_none();
        if !is_rightly_silent && journal.results.values().all(|result| result.claims.is_empty()) {
            self.judgement.undecided.push(format!(
                "{} does not say what it means to send: let it print `rehearsal: sent ID` for each \
                 record that it takes as stored",
                application.name
            ));
        }
    }

    fn has_promised(&self, process: usize, id: &str) -> bool {
        let result = &self.journal.results[id];
        let record = &self.journal.processes[process];
        let is_acknowledged = result
            .writes
            .iter()
            .any(|it| it.process == process && it.state == WriteState::Acknowledged);
        match result.claims.get(&process) {
            Some(Claim::Sent) => true,
            Some(Claim::Accepted) => is_acknowledged || record.got_sigterm || !record.was_killed(),
            Some(Claim::Failed) => false,
            None => is_acknowledged,
        }
    }
}
