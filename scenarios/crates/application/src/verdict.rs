//! Verifies an application's results against its input and its delivery guarantee.

use std::collections::{BTreeMap, BTreeSet};

use invariants::InvariantDescription;
use kafka_client::cluster_contents::{FetchedLog, Visibility};
use kafka_wire::id::TopicPartition;
use machine::SortedMap;
use report::application::ApplicationReport;
use report::style::{first_names, group_digits, pluralize};
use scenario::application::Application;

use crate::ids;
use crate::journal::{Claim, Journal, WriteState};
use crate::reasons::{self, InputRecord, Reason};

/// The advice for an application that cannot run on the simulated clock.
pub const REAL_CLOCK_HINT: &str = "That is not allowed on the simulated clock. Make sure that \
     the application reads its bootstrap servers from KAFKA_BOOTSTRAP_SERVERS, or name its own \
     variable with --bootstrap-variable. `--clock real` (`clock = \"real\"` in a scenario) runs \
     it without the sandbox, so it can reach any real cluster or database";

pub const LOST: InvariantDescription = InvariantDescription {
    name: "result-lost",
    rule: "The application produces a result for every input record.",
    explanation: "A result is an output record that is visible to a read_committed consumer, or a \
         `rehearsal: done ID` line. Without an input topic, the output must contain every record \
         that the application reported as sent, or that a broker acknowledged.",
    exemptions: &[],
    exempt_during: &[],
};
pub const DUPLICATED: InvariantDescription = InvariantDescription {
    name: "result-duplicated",
    rule: "The application produces at most one result per input record.",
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
         application also writes to other topics, because it may have stored the records there.",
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

pub const INVARIANTS: [&InvariantDescription; 6] =
    [&LOST, &DUPLICATED, &REORDERED, &ABORTED, &AT_RISK, &RECOVERS];

/// The maximum number of ids listed in a message.
const IDS_MAX: usize = 5;

/// The state at the end of the run, provided by the runner.
pub struct RunEnd<'a> {
    /// The complete logs of all partitions of the application's topics, with no open transactions;
    /// or the reason why the run cannot be evaluated.
    pub logs: Result<&'a SortedMap<TopicPartition, FetchedLog>, String>,
    /// Whether the application made no progress for `recovers-within` while it still had work to
    /// do.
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

pub fn evaluate(
    application: &Application,
    journal: &Journal,
    ending: &RunEnd<'_>,
) -> OutputVerdict {
    let mut checker =
        ResultChecker { application, journal, ending, output_verdict: OutputVerdict::default() };
    checker.describe_processes();
    match &ending.logs {
        Err(why) => checker.output_verdict.inconclusive.push(why.clone()),
        Ok(logs) => {
            let results = Results::read(logs, application, journal);
            match &application.input {
                Some(topic) => checker.compare_with_input(topic, logs, &results),
                None => checker.compare_with_claims(&results),
            }
        }
    }
    checker.output_verdict
}

struct Results {
    /// The sequence of ids in each output partition, and the sequence of ids reported as side
    /// effects.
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
            let batches =
                log.batches.iter().filter(|batch| batch.visibility == Visibility::Committed);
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

/// Reads the input records with the given visibility, sorted by id.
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
        self.output_verdict.report.failed_records.insert(invariant.name, ids);
    }

    fn describe_processes(&mut self) {
        let journal = self.journal;
        let without_sigterm = journal.processes.iter().filter(|process| !process.got_sigterm);
        let crashes = without_sigterm
            .filter(|process| process.exit.is_some_and(|(_, code)| code != 0))
            .count() as u64;
        let mut report = ApplicationReport::default();
        report.name = self.application.name.clone();
        report.has_real_clock = self.application.has_real_clock;
        report.escape = if journal.has_escaped { journal.problem.clone() } else { None };
        report.crashes = crashes;
        report.client = journal.client.clone();
        report.output = journal.output.iter().cloned().collect();
        self.output_verdict.report = report;
        if crashes > 0 && self.ending.logs.is_ok() {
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
        let kept = journal.output.len() as u64;
        if journal.printed_lines > kept {
            let printed = group_digits(journal.printed_lines);
            self.note(format!(
                "the application printed {printed} lines; only the last {} are kept",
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
        let place =
            application.output.as_ref().map_or(String::new(), |output| format!(" in {output}"));
        self.output_verdict.report.records = inputs.len() as u64;
        self.output_verdict.report.summary = format!(
            "{} in {topic} produced {}{place}",
            pluralize(inputs.len() as u64, "record", "records"),
            pluralize(results.total(), "result", "results")
        );
        let known: BTreeSet<_> = inputs.iter().chain(&aborted).map(|input| &input.id).collect();
        if let Some(id) = results.counts.keys().find(|id| !known.contains(id)) {
            let why = format!(
                "a result refers to record {id}, which is not in {topic}. Check the `match` setting"
            );
            return self.output_verdict.inconclusive.push(why);
        }
        if results.total() == inputs.len() as u64 && results.counts.len() < inputs.len() / 2 {
            return self.output_verdict.inconclusive.push(format!(
                "there are as many results as input records, but they contain only {} distinct \
                 ids. Check the `match` setting. The last number in the matched field is used as \
                 the id",
                results.counts.len()
            ));
        }
        self.check_missing(topic, &place, &inputs, results);
        self.check_duplicates(
            inputs
                .iter()
                .map(|input| input.id.clone())
                .filter(|id| results.count(id) > 1)
                .collect(),
            &inputs,
        );
        let places = inputs
            .iter()
            .map(|input| (input.id.as_str(), (input.partition.into(), input.offset.0)));
        self.check_order(&places.collect(), results);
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
        if self.output_verdict.violations.is_empty() {
            self.check_commits(topic, &inputs);
        }
    }

    /// An input record without a result counts as lost if the application has moved past it, and as
    /// pending otherwise.
    fn check_missing(
        &mut self,
        topic: &str,
        place: &str,
        inputs: &[InputRecord],
        results: &Results,
    ) {
        let journal = self.journal;
        let done = inputs.iter().filter(|input| results.count(&input.id) > 0);
        let last_done: BTreeMap<_, _> = done.map(|input| (input.partition, input.offset)).collect();
        let missing = inputs.iter().filter(|input| results.count(&input.id) == 0);
        let (lost, waiting): (Vec<_>, Vec<_>) = missing.partition(|input| {
            reasons::first_commit_past(input, journal).is_some()
                || !self.ending.has_stalled && last_done.get(&input.partition) > Some(&input.offset)
        });
        if !lost.is_empty() {
            let reason = reasons::lost_result(&lost, topic, journal);
            self.fail_records(
                &LOST,
                ids_of(&lost),
                &format!("in {topic} produced no result{place}"),
                reason,
            );
        }
        if !waiting.is_empty() {
            self.stall(format!(
                "{} of {} records in {topic} still had no result",
                waiting.len(),
                inputs.len()
            ));
            self.output_verdict.report.failed_records.insert(RECOVERS.name, ids_of(&waiting));
        } else if inputs.is_empty() {
            self.stall(format!("no records were read from {topic}"));
        }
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

    fn check_duplicates(&mut self, ids: Vec<String>, inputs: &[InputRecord]) {
        let Some(first) = ids.first() else { return };
        if self.application.is_exactly_once {
            let reason = reasons::duplicate(first, inputs, self.journal);
            self.fail_records(&DUPLICATED, ids, "produced more than one result", reason);
        } else {
            let count = pluralize(ids.len() as u64, "record", "records");
            self.note(format!(
                "{count} produced duplicate results, which at-least-once delivery allows"
            ));
        }
    }

    /// `places` maps each id to its source (partition or process) and its position in that source.
    fn check_order(&mut self, places: &BTreeMap<&str, (i64, i64)>, results: &Results) {
        if !self.application.is_in_order {
            return;
        }
        let mut late = Vec::new();
        let mut seen = BTreeSet::new();
        for sequence in &results.sequences {
            let mut highest = BTreeMap::new();
            // If duplicates are in different partitions, there is no way to tell which came first.
            let is_only_here = |id: &String| {
                results.count(id) == 1
                    || results.sequences.iter().filter(|other| other.contains(id)).count() == 1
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
            self.fail_records(&REORDERED, late, "were processed out of order", reason);
        }
    }

    fn check_commits(&mut self, topic: &str, inputs: &[InputRecord]) {
        let journal = self.journal;
        let early_commit = |input: &InputRecord| {
            let completed_at = journal.results.get(&input.id)?.completed_at?;
            reasons::first_commit_past(input, journal)
                .filter(|commit| commit.sent_at < completed_at)
        };
        let Some(commit) = inputs.iter().find_map(early_commit) else { return };
        let at_risk: Vec<_> = inputs.iter().filter(|input| early_commit(input).is_some()).collect();
        let reason = reasons::early_commit(commit, &at_risk, topic, journal);
        if self.application.allows_at_risk || journal.has_other_output {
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
    fn compare_with_claims(&mut self, results: &Results) {
        let Self { application, journal, .. } = *self;
        let topic =
            application.output.as_deref().expect("the application has an input or an output");
        let senders = |id: &String| -> BTreeSet<usize> {
            let result = &journal.results[id];
            result
                .writes
                .iter()
                .map(|write| write.process)
                .chain(result.claims.keys().copied())
                .collect()
        };
        let starters = journal.ids_in_order.first().map(senders).unwrap_or_default();
        let mut lost = Vec::new();
        let mut duplicated = Vec::new();
        let mut places = BTreeMap::new();
        for (position, id) in (0..).zip(&journal.ids_in_order) {
            let senders = senders(id);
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
                places.insert(id.as_str(), (only as i64, position));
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
        self.check_duplicates(duplicated, &[]);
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
        if self.ending.has_stalled {
            self.stall("no further records were acknowledged".to_owned());
        } else if let Some(expected) =
            application.sends.filter(|sends| has_finished && records < *sends)
        {
            self.stall(format!("it exited after {records} of {expected} records"));
        }
        // Whether the application tried to send all its records and correctly reported none as
        // sent, because none was acknowledged.
        let has_nothing_to_report = application.sends.is_some() && journal.last_result_at.is_none();
        if !has_nothing_to_report && journal.results.values().all(|result| result.claims.is_empty())
        {
            self.output_verdict.inconclusive.push(format!(
                "{} does not report which records it sent. Make it print `rehearsal: sent ID` \
                 for each record that it considers stored",
                application.name
            ));
        }
    }

    fn has_claimed(&self, process: usize, id: &str) -> bool {
        let result = &self.journal.results[id];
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
