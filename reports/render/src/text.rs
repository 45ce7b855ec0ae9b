//! Formats one run as text: [`answer`] fits on a screen, [`everything`] is the complete report, and
//! [`failure`] is the message of a failed test.

use std::cmp::Reverse;

use report::diagnosis::{Diagnosis, Subject};
use report::known::UNEXPLAINED;
use report::recording;
use report::run::{
    AllowedMetadataLoss, ClientSummary, Expectation, ExpectationStatus, InvariantResults, Outage,
    ReaderSummary, Run, Suspension, Verdict, Violation,
};
use report::style::{
    Paint, Style, escape_control_chars, first_names, format_length, format_seconds, group_digits,
    pad_to, pluralize,
};
use report::time::Micros;

pub use crate::table::table;
use crate::{headline, impact};
use report::timeline::{self, TimelineEntry, TimelineKind};
use report::why::Label;

/// The maximum number of decisive events in the short report.
const DECISIVE_EVENTS_MAX: usize = 25;
const CLIENTS_MAX: usize = 8;
/// The maximum number of violations in the message of a test. Later ones usually follow from the
/// first.
const TEST_VIOLATIONS_MAX: usize = 3;
/// More interruptions are grouped.
const OUTAGES_MAX: usize = 8;

/// How many partitions the decisive events are about, if there are too many.
const DECISIVE_PARTITIONS_MAX: usize = 2;

/// The maximum age in µs of a record that is merely on its way.
const IN_FLIGHT_MICROS: u64 = 1_000_000;

/// The short report: the verdict, interruptions, failures, decisive events, and how to reproduce
/// the run.
pub fn answer(run: &Run, style: &Style) -> String {
    let mut page = Page::new(run, style);
    page.outages(|expected| if expected.is_some() { "yes" } else { "NO" }.to_owned());
    page.clients(CLIENTS_MAX);
    page.list("Partitions", &impact::partition_lines(run));
    page.losses();
    page.violations(&run.violations, false);
    page.known_behaviours();
    page.list("Could not be judged", &run.inconclusive_reasons);
    page.application();
    page.main_diagnosis();
    page.list(EXEMPTED, &suspensions(&run.exemptions, false));
    page.list(SUSPENDED, &suspensions(&run.suspensions, false));
    page.decisive_events();
    page.confirm();
    let verdict = verdict_text(run.verdict, style);
    let hint = style.paint(Paint::Dim, "(--verbose shows every event)");
    page.text.push_str(&format!("\n{verdict}  Run it again {hint}\n  {}\n", run.reproduce));
    page.text
}

/// The complete report of a run.
pub fn everything(run: &Run, style: &Style) -> String {
    let mut page = Page::new(run, style);
    page.violations(&run.violations, true);
    page.known_behaviours();
    page.list("Could not be judged", &run.inconclusive_reasons);
    page.application();
    page.expectations();
    page.outages(|expected| expected.unwrap_or(NOT_EXPECTED).to_owned());
    page.clients(usize::MAX);
    page.list("Partitions", &impact::partition_lines(run));
    page.losses();
    page.main_diagnosis();
    page.list("Invariants", &invariant_lines(&run.invariants));
    page.list(EXEMPTED, &suspensions(&run.exemptions, true));
    page.list(SUSPENDED, &suspensions(&run.suspensions, true));
    page.heading("Timeline", "! fault   ~ clients are interrupted, or work again   x failure");
    page.text.push_str(&timeline::to_text(recording::timeline(run), style));
    page.final_state();
    page.list("Remarks", &run.remarks);
    page.statistics();
    page.reproduce(std::slice::from_ref(&run.reproduce));
    page.text
}

/// The reason why a run did not pass, for the message of a test. `commands` reproduce the run.
pub fn failure(run: &Run, commands: &[String], style: &Style) -> String {
    let mut page = Page::new(run, style);
    let shown = run.violations.len().min(TEST_VIOLATIONS_MAX);
    page.violations(&run.violations[..shown], true);
    if run.violations.len() > shown {
        page.text.push_str(&format!("  and {} more\n", run.violations.len() - shown));
    }
    page.known_behaviours();
    page.list("Could not be judged", &run.inconclusive_reasons);
    page.application();
    page.reproduce(commands);
    page.text
}

/// Formats a run as one line: verdict, scenario, seed, fingerprint and the first failure.
pub fn one_line(run: &Run, style: &Style) -> String {
    let verdict = verdict_text(run.verdict, style);
    let name = escape_control_chars(&run.title());
    let reason = first_reason(run).map(|reason| format!("  {}", escape_control_chars(&reason)));
    let mut reason = reason.unwrap_or_default();
    for behaviour in run.known_behaviours() {
        reason.push_str(&format!("  known: {}", behaviour.name));
    }
    format!("{verdict}  {name}  seed {}  {}{reason}", run.seed, run.fingerprint)
}

pub(crate) const EXEMPTED: &str = "Exemptions that were used";
pub(crate) const SUSPENDED: &str = "Not evaluated";

pub(crate) const NOT_EXPECTED: &str = "not expected by the scenario";

pub(crate) fn verdict_text(verdict: Verdict, style: &Style) -> String {
    match verdict {
        Verdict::Pass => style.paint(Paint::Success, "PASS"),
        Verdict::Inconclusive => style.paint(Paint::Warning, "INCONCLUSIVE"),
        Verdict::Fail => style.paint(Paint::Failure, "FAIL"),
    }
}

/// What is known of the application. If the run has not passed, also what it printed last.
pub(crate) fn application(run: &Run, style: &Style) -> String {
    let shown = match run.verdict {
        Verdict::Pass => 0,
        Verdict::Fail => 4,
        Verdict::Inconclusive => 12,
    };
    run.application.iter().map(|it| it.render(shown, style)).collect()
}

/// The reason why a run did not pass.
pub(crate) fn first_reason(run: &Run) -> Option<String> {
    let failed = if run.violations.is_empty() { None } else { run.main_violation() };
    let failed = failed.map(|v| format!("{} at {}: {}", v.check, format_seconds(v.at), v.message));
    failed.or_else(|| run.inconclusive_reasons.first().map(ToString::to_string))
}

/// A report that is being written. It starts with the verdict.
struct Page<'r> {
    run: &'r Run,
    style: &'r Style,
    text: String,
}

impl<'r> Page<'r> {
    fn new(run: &'r Run, style: &'r Style) -> Self {
        let word = verdict_text(run.verdict, style);
        let name = style.paint(Paint::Bold, &escape_control_chars(&run.title()));
        let mut meaning = style.wrap_after("", &explain_verdict(run));
        if let Some(headline) = headline::interruptions(run) {
            meaning += &style.wrap_after("", &headline);
        }
        let missing = missing_records(run);
        if !missing.is_empty() {
            meaning += &style.wrap_after("", &format!("{}.", missing.join(", ")));
        }
        for missing in &run.not_simulated {
            meaning += &style.wrap_after("Not simulated: ", &format!("{missing}."));
        }
        Self { run, style, text: format!("{word}  {name}  seed {}\n{meaning}", run.seed) }
    }

    fn heading(&mut self, title: &str, remark: &str) {
        let title = self.style.paint(Paint::Bold, title);
        let remark = self.style.paint(Paint::Dim, remark);
        self.text.push_str(format!("\n{title}  {remark}").trim_end());
        self.text.push('\n');
    }

    fn wrapped(&mut self, first: &str, text: &str) {
        self.text.push_str(&self.style.wrap_after(first, text));
    }

    fn list(&mut self, title: &str, items: &[impl ToString]) {
        if !items.is_empty() {
            self.heading(title, "");
            items.iter().for_each(|item| self.wrapped("  - ", &item.to_string()));
        }
    }

    fn application(&mut self) {
        if let Some(report) = &self.run.application {
            self.heading(&format!("The application {}", report.name), "");
            self.text.push_str(&application(self.run, self.style));
        }
    }

    fn violations(&mut self, violations: &[Violation], with_history: bool) {
        if violations.is_empty() {
            return;
        }
        self.heading("What failed", "");
        for Violation { check, property, at, message, kind, preceding_steps, .. } in violations {
            let check = self.style.paint(Paint::Failure, check);
            self.text.push_str(&format!("  {check} at {}\n", format_seconds(*at)));
            self.wrapped("    rule      ", property);
            self.wrapped("    observed  ", message);
            if let Some(behaviour) = kind.known() {
                self.wrapped("    known as  ", &behaviour.name);
            }
            if with_history && !preceding_steps.is_empty() {
                self.text.push_str("    leading up to it\n");
                preceding_steps.iter().for_each(|step| self.wrapped("      ", step));
            }
        }
    }

    /// Each known behaviour of the run, and what to do about a failure that none explains.
    fn known_behaviours(&mut self) {
        let run = self.run;
        if let Some(command) = run.report_command() {
            self.text.push('\n');
            self.wrapped("  ", UNEXPLAINED);
            self.text.push_str(&format!("    {command}\n"));
        }
        for behaviour in run.known_behaviours() {
            self.heading(&format!("Known behaviour: {}", behaviour.name), "");
            self.text.push_str(&behaviour.render("  ", self.style));
            match run.accepted.iter().find(|one| one.kind.known() == Some(behaviour)) {
                Some(Violation { check, at, message, .. }) => {
                    let observed = format!("{check} at {}: {message}", format_seconds(*at));
                    self.wrapped("  observed  ", &observed);
                }
                None => self.wrapped("  ", &behaviour.how_to_accept()),
            }
        }
    }

    fn expectations(&mut self) {
        if !self.run.expectations.is_empty() {
            self.heading("Expectations", "");
        }
        for Expectation { condition, status, explanation, .. } in &self.run.expectations {
            let (word, paint) = match status {
                ExpectationStatus::Held => ("held", Paint::Success),
                ExpectationStatus::Violated => ("violated", Paint::Failure),
                ExpectationStatus::NotEvaluated => ("not evaluated", Paint::Warning),
            };
            let text = format!("{condition}: {explanation}");
            let text = self.style.wrap_after(&format!("  {word:4}  "), &text);
            self.text.push_str(&text.replacen(word, &self.style.paint(paint, word), 1));
        }
    }

    /// Lists the interruptions, those that last first. If there are many, alike ones share a row.
    /// `expected` describes the expectation.
    fn outages(&mut self, expected: impl Fn(Option<&str>) -> String) {
        let run = self.run;
        if run.impact.outages.is_empty() {
            return;
        }
        self.heading("Clients were interrupted", "");
        let mut groups: Vec<(Vec<String>, Vec<&Outage>)> = Vec::new();
        for (index, outage) in run.impact.outages.iter().enumerate() {
            let cause = run.diagnosis(Subject::Outage(index)).map(|one| one.short_cause(run));
            let shared = [
                Some(outage.symptom.words().to_owned()),
                cause,
                Some(expected(outage.expected.as_deref())),
            ];
            let shared: Vec<_> = shared.into_iter().flatten().collect();
            let is_alike = |(cells, group): &&mut (Vec<String>, Vec<&Outage>)| {
                run.impact.outages.len() > OUTAGES_MAX
                    && *cells == shared
                    && group[0].to.is_none() == outage.to.is_none()
            };
            match groups.iter_mut().find(is_alike) {
                Some((_, group)) => group.push(outage),
                None => groups.push((shared, vec![outage])),
            }
        }
        groups.sort_by_key(|(_, group)| group[0].to.is_some());
        let row = |(shared, group): (Vec<String>, Vec<&Outage>)| {
            let from = format_seconds(group[0].from);
            let own = [operations(&group), from, lengths(run, &group)];
            own.iter().chain(&shared).map(|cell| escape_control_chars(cell)).collect()
        };
        let mut columns = vec!["operation", "from", "length", "noticed", "expected"];
        if !run.diagnoses.is_empty() {
            columns.insert(4, "because of");
        }
        self.text.push_str(&table(columns, groups.into_iter().map(row).collect(), self.style));
    }

    fn main_diagnosis(&mut self) {
        let run = self.run;
        if let Some(diagnosis) = run.main_subject().and_then(|subject| run.diagnosis(subject)) {
            self.heading(&escape_control_chars(&diagnosis.heading(run)), "");
            self.text.push_str(&diagnosis_text(run, diagnosis, self.style));
        }
    }

    /// One line for each client.
    /// At most `limit` clients and as many readers: first those that lack records or waited
    /// longest.
    fn clients(&mut self, limit: usize) {
        if self.run.clients.is_empty() {
            return;
        }
        self.heading("What clients did", "");
        let mut clients: Vec<_> = self.run.clients.iter().collect();
        let mut readers: Vec<_> = self.run.readers.iter().collect();
        let more = clients.len().saturating_sub(limit) + readers.len().saturating_sub(limit);
        if more > 0 {
            clients.sort_by_key(|it| Reverse((it.lost + it.never_arrived, it.longest_wait)));
            readers.sort_by_key(|it| Reverse((it.skipped, it.unread)));
            clients.truncate(limit);
            readers.truncate(limit);
        }
        let width = clients.iter().map(|client| client.operation.chars().count()).max();
        for client in clients {
            let name = pad_to(&escape_control_chars(&client.operation), width.unwrap_or(0));
            self.wrapped(&format!("  {name}  "), &client_summary(client));
        }
        for reader in readers {
            self.wrapped("  ", &reader_summary(reader));
        }
        if more > 0 {
            self.text.push_str(&format!("  and {more} more (--verbose)\n"));
        }
    }

    fn losses(&mut self) {
        let losses = self.run.losses.iter().map(|loss| {
            let records = match loss.records {
                0 => "nothing".to_owned(),
                count => pluralize(count, "acknowledged record", "acknowledged records"),
            };
            format!("{}: lost {records}, as {} allows", loss.topic, loss.allowed_by)
        });
        let metadata = self.run.metadata_loss.iter().map(metadata_loss);
        self.list("Lost records", &losses.chain(metadata).collect::<Vec<_>>());
    }

    /// Faults and decisive events. If there are too many, those before the first failure, or else
    /// from the first fault on.
    fn decisive_events(&mut self) {
        let is_decisive = |line: &&TimelineEntry| {
            matches!(line.kind, TimelineKind::Fault | TimelineKind::KeyEvent)
        };
        let mut lines: Vec<_> =
            recording::timeline(self.run).iter().filter(is_decisive).cloned().collect();
        let all = lines.len();
        if all > DECISIVE_EVENTS_MAX {
            let shown = main_partitions(self.run, &lines);
            lines.retain(|line| line.partition.as_ref().is_none_or(|it| shown.contains(it)));
        }
        if lines.is_empty() {
            return;
        }
        let failed_at = self.run.violations.iter().map(|violation| violation.at.micros()).min();
        let start = match failed_at {
            Some(at) => {
                lines.partition_point(|line| line.at <= at).saturating_sub(DECISIVE_EVENTS_MAX)
            }
            None => lines.iter().position(|line| line.kind == TimelineKind::Fault).unwrap_or(0),
        };
        let start = start.min(lines.len().saturating_sub(DECISIVE_EVENTS_MAX));
        let end = lines.len().min(start + DECISIVE_EVENTS_MAX);
        let left_out = match all - (end - start) {
            0 => String::new(),
            count => format!("{count} more are not shown"),
        };
        self.heading("Decisive events", &left_out);
        self.text.push_str(&timeline::to_text(&lines[start..end], self.style));
    }

    fn final_state(&mut self) {
        for state in self.run.final_state.iter().filter(|table| !table.rows.is_empty()) {
            self.heading("At the end", "");
            let escaped =
                |row: &Vec<String>| row.iter().map(|cell| escape_control_chars(cell)).collect();
            let rows = state.rows.iter().map(escaped).collect();
            self.text.push_str(&table(&state.columns, rows, self.style));
        }
        if !self.run.topics.is_empty() {
            self.heading("Topics", "as kafka-topics --describe prints them");
        }
        for line in self.run.topics.lines().map(|line| line.replace('\t', "    ")) {
            if line.len() + 2 <= self.style.columns() {
                self.text.push_str(&format!("  {line}\n"));
            } else {
                self.wrapped("  ", &line);
            }
        }
    }

    fn statistics(&mut self) {
        self.heading("Statistics", "");
        let statistics = &self.run.statistics;
        let events = pluralize(statistics.events, "event", "events");
        let mut text = format!("{:.3} s simulated, {events}", statistics.simulated_seconds);
        if statistics.cpu_seconds > 0.0 {
            let cpu = statistics.cpu_seconds;
            let events = group_digits(statistics.events_per_cpu_second.round() as u64);
            let seconds = group_digits(statistics.simulated_seconds_per_cpu_second.round() as u64);
            text.push_str(&format!(
                ", in {cpu:.3} s of CPU time: {events} events and {seconds} simulated seconds per \
                 CPU second"
            ));
        }
        if statistics.peak_memory_bytes > 0 {
            let mib = statistics.peak_memory_bytes.div_ceil(1 << 20);
            text.push_str(&format!("; at most {} MiB of memory", group_digits(mib)));
        }
        self.wrapped("  ", &text);
        if let Some(contents) = &self.run.read_back {
            self.wrapped("  ", &format!("read back at the end: {contents}"));
        }
        if !self.run.marks.is_empty() {
            self.wrapped("  ", &format!("marks reached: {}", self.run.marks.join(", ")));
        }
        self.text.push_str(&format!("  fingerprint {}\n", self.run.fingerprint));
    }

    fn reproduce(&mut self, commands: &[String]) {
        self.confirm();
        self.heading("Run it again", "");
        commands.iter().for_each(|command| self.text.push_str(&format!("  {command}\n")));
    }

    fn confirm(&mut self) {
        if let Some(command) = &self.run.confirm {
            self.heading("Confirm it on real Kafka", "this needs Java");
            self.text.push_str(&format!("  {command}\n"));
        }
    }
}

/// The cause, the deciding settings and the remedies, one paragraph each.
pub(crate) fn diagnosis_text(run: &Run, diagnosis: &Diagnosis, style: &Style) -> String {
    let line = |(label, text): (Label, String)| {
        style.wrap_after(&format!("  {:10}  ", label.words()), &text)
    };
    diagnosis.lines(run).into_iter().map(line).collect()
}

/// The client of an interruption, or the topics of several.
fn operations(group: &[&Outage]) -> String {
    let mut names: Vec<_> =
        group.iter().map(|one| one.topic.as_ref().unwrap_or(&one.operation)).collect();
    names.sort();
    names.dedup();
    match group {
        [only] => only.operation.clone(),
        _ => format!("{} times: {}", group.len(), first_names(&names, 2)),
    }
}

fn lengths(run: &Run, group: &[&Outage]) -> String {
    let lengths = || group.iter().map(|one| run.length_of(one));
    match (group, lengths().min(), lengths().max()) {
        _ if group[0].to.is_none() => "to the end".to_owned(),
        ([_, _, ..], Some(min), Some(max)) => {
            format!("{} to {}", format_length(min), format_length(max))
        }
        _ => format_seconds(run.length_of(group[0])),
    }
}

/// The partitions whose events are worth reading: those of the main diagnosis, then those that
/// clients waited for, then the user's own before Kafka's.
fn main_partitions(run: &Run, lines: &[TimelineEntry]) -> Vec<String> {
    let main = match run.main_subject() {
        Some(Subject::Outage(index)) => &run.impact.outages[index].partitions[..],
        _ => &[],
    };
    let failed =
        recording::timeline(run).iter().filter(|line| line.kind == TimelineKind::Violation);
    let failed = failed.filter_map(|line| line.partition.as_ref());
    let mut others: Vec<_> = lines.iter().filter_map(|line| line.partition.as_ref()).collect();
    others.sort_by_key(|name| name.starts_with("__"));
    let mut shown: Vec<String> = Vec::new();
    for name in failed.chain(main).chain(others) {
        if shown.len() < DECISIVE_PARTITIONS_MAX && !shown.contains(name) {
            shown.push(name.clone());
        }
    }
    shown
}

/// `1,200 acknowledged of 1,205, 5 expired, longest wait 18.765 s`
pub(crate) fn client_summary(client: &ClientSummary) -> String {
    let ClientSummary { offered, acknowledged, read, .. } = client;
    let mut parts = Vec::new();
    if *offered > 0 || *read == 0 {
        let all = group_digits(*offered);
        parts.push(if offered == acknowledged {
            format!("{all} acknowledged")
        } else {
            format!("{} acknowledged of {all}", group_digits(*acknowledged))
        });
    }
    let counts = [
        (*read, "read"),
        (client.refused, "refused"),
        (client.expired, "expired"),
        (client.given_up - client.expired, "given up without an answer"),
        (client.stranded, "stranded in a process that ended"),
        (client.never_arrived, "NEVER STORED (acks=0)"),
        (client.lost, "LOST"),
        (client.duplicated, "duplicated"),
    ];
    let counts = counts.into_iter().filter(|(count, _)| *count > 0);
    parts.extend(counts.map(|(count, what)| format!("{} {what}", group_digits(count))));
    if client.waiting > 0 {
        let age = format_seconds(client.oldest_waiting);
        parts
            .push(format!("{} still waiting (the oldest for {age})", group_digits(client.waiting)));
    }
    parts.push(format!("longest wait {}", format_seconds(client.longest_wait)));
    parts.join(", ")
}

/// The number and the names of the invariants with each result.
fn invariant_lines(results: &InvariantResults) -> Vec<String> {
    let groups = [
        ("violated", &results.violated),
        ("held", &results.held),
        ("partly evaluated", &results.partly_evaluated),
        ("not evaluated, because the run never met their premise", &results.not_evaluated),
    ];
    let groups = groups.into_iter().filter(|(_, names)| !names.is_empty());
    groups
        .map(|(result, names)| format!("{} {result}: {}", names.len(), names.join(", ")))
        .collect()
}

/// One sentence for each suspension. Unless `is_complete`, those with the same reason share one,
/// and routine ones are left out.
pub(crate) fn suspensions(all: &[Suspension], is_complete: bool) -> Vec<String> {
    let mut groups: Vec<Vec<&Suspension>> = Vec::new();
    for one in all.iter().filter(|one| is_complete || !one.is_routine) {
        let is_alike =
            |group: &&mut Vec<&Suspension>| !is_complete && group[0].exemption == one.exemption;
        match groups.iter_mut().find(is_alike) {
            Some(group) => group.push(one),
            None => groups.push(vec![one]),
        }
    }
    let sentence = |group: &Vec<&Suspension>| {
        let reason = group[0].reason;
        let mut checks: Vec<&str> = Vec::new();
        for check in group.iter().flat_map(|one| &one.checks) {
            if !checks.contains(check) {
                checks.push(check);
            }
        }
        let mut subjects: Vec<_> = group.iter().filter_map(|one| one.subject.as_ref()).collect();
        subjects.sort();
        subjects.dedup();
        let subjects =
            if subjects.is_empty() { "the cluster".to_owned() } else { first_names(&subjects, 3) };
        let to = group
            .iter()
            .map(|one| one.to.map_or(u64::MAX, Micros::micros))
            .max()
            .unwrap_or(u64::MAX);
        let to = if to == u64::MAX { "the end".to_owned() } else { format_seconds(to) };
        let from = format_seconds(group.iter().map(|one| one.from).min().unwrap_or_default());
        let checks = first_names(&checks, 3);
        format!("for {subjects}, between {from} and {to}: {reason} ({checks})")
    };
    groups.iter().map(sentence).collect()
}

/// `metadata: lost at 26.549 s, as E5 allows; this excuses committed-write-lost`
pub(crate) fn metadata_loss(loss: &AllowedMetadataLoss) -> String {
    let lost = loss.at.map_or("nothing".to_owned(), |at| format!("at {}", format_seconds(at)));
    let mut text = format!("metadata: lost {lost}, as E5 allows");
    if !loss.excused_checks.is_empty() {
        text.push_str(&format!("; this excuses {}", loss.excused_checks.join(", ")));
    }
    text
}

fn reader_name(reader: &ReaderSummary) -> String {
    format!("{} {}", if reader.is_group { "group" } else { "consumer" }, reader.name)
}

/// `group billing has read 507 of 655 committed records of orders, 2 are still to read`
pub(crate) fn reader_summary(reader: &ReaderSummary) -> String {
    let [committed, read, skipped, unread] =
        [reader.committed, reader.read, reader.skipped, reader.unread].map(group_digits);
    let share = if read == committed { "all".to_owned() } else { format!("{read} of") };
    let name = reader_name(reader);
    let topic = &reader.topic;
    let mut text = format!("{name} has read {share} {committed} committed records of {topic}");
    if reader.unread > 0 {
        text += &format!(", {unread} still to read");
    }
    if reader.skipped > 0 {
        let why = if reader.resets_to_end {
            "without a position it starts at the end of a partition (auto.offset.reset=latest)"
        } else {
            "they were deleted before it came to them (retention), or it was moved past them"
        };
        text += &format!(", {skipped} SKIPPED: {why}");
    }
    if reader.redelivered > 0 {
        text += &format!(", {} delivered again", group_digits(reader.redelivered));
    }
    text
}

/// The records that did not arrive exactly once, whatever the verdict: `5 records expired`.
pub(crate) fn missing_records(run: &Run) -> Vec<String> {
    let sum = |count: fn(&ClientSummary) -> u64| {
        run.clients.iter().filter(|client| client.counts_records).map(count).sum::<u64>()
    };
    let records = |count| pluralize(count, "record", "records");
    let counts = [
        (run.impact.lost_records(), "lost after the acknowledgement"),
        (run.impact.never_stored.values().sum(), "sent with acks=0 and never stored"),
        (run.impact.duplicated, "stored twice"),
        (sum(|it| it.refused), "refused"),
        (sum(|it| it.expired), "expired in a producer"),
        (sum(|it| it.given_up - it.expired), "given up without an answer"),
        (sum(|it| it.stranded), "stranded in a producer that ended"),
        (
            sum(|it| if it.oldest_waiting.micros() > IN_FLIGHT_MICROS { it.waiting } else { 0 }),
            "still waiting in a producer",
        ),
        (
            run.readers.iter().map(|it| it.unnoticed).sum(),
            "unread in new partitions that readers have not found",
        ),
    ];
    let counts = counts.into_iter().filter(|(count, _)| *count > 0);
    let mut parts: Vec<_> =
        counts.map(|(count, what)| format!("{} {what}", records(count))).collect();
    parts.extend(run.impact.lost_old_data_text());
    let skipping: Vec<_> = run.readers.iter().filter(|reader| reader.skipped > 0).collect();
    let skipped = records(skipping.iter().map(|reader| reader.skipped).sum());
    match skipping[..] {
        [] => {}
        [one] => parts.push(format!("{skipped} skipped by {}", reader_name(one))),
        _ => parts.push(format!("{skipped} skipped by {} readers", skipping.len())),
    }
    let repeating: Vec<_> = run.readers.iter().filter(|reader| reader.redelivered > 0).collect();
    let again = format!("{} delivered again", records(run.impact.redelivered));
    match repeating[..] {
        [] => {}
        [one] if one.offsets_expired => parts.push(format!(
            "{again} to {}, whose offsets expired (offsets.retention.minutes)",
            reader_name(one)
        )),
        [one] => parts.push(format!("{again} to {}", reader_name(one))),
        _ => parts.push(format!("{again} to {} groups", repeating.len())),
    }
    parts
}

/// Explains the verdict in one sentence.
fn explain_verdict(run: &Run) -> String {
    let events = pluralize(run.statistics.events, "event", "events");
    match run.verdict {
        Verdict::Pass => {
            let held = run.expectations.iter().filter(|one| one.has_held()).count();
            let held = match held as u64 {
                0 => String::new(),
                count => format!("{} held, ", pluralize(count, "expectation", "expectations")),
            };
            let outages = match run.impact.outages.len() as u64 {
                0 if run.application.is_some() => "the application kept its promise".to_owned(),
                0 => "clients were not interrupted".to_owned(),
                count => {
                    let is_expected =
                        run.impact.outages.iter().all(|outage| outage.expected.is_some());
                    let expected = if is_expected { " as expected" } else { "" };
                    format!("{}{expected}", pluralize(count, "interruption", "interruptions"))
                }
            };
            let invariants = pluralize(run.invariants.held.len() as u64, "invariant", "invariants");
            let known = match run.known_behaviours().len() as u64 {
                0 => String::new(),
                count => format!("{}, ", pluralize(count, "known behaviour", "known behaviours")),
            };
            let partly = match run.invariants.partly_evaluated.len() {
                0 => String::new(),
                count => format!(" and {count} partly evaluated"),
            };
            format!("OK: {held}{outages}, {known}{invariants} held{partly} in {events}.")
        }
        Verdict::Fail => {
            let mut checks: Vec<&str> = Vec::new();
            for violation in &run.violations {
                if !checks.contains(&violation.check.as_str()) {
                    checks.push(&violation.check);
                }
            }
            let count = pluralize(run.violations.len() as u64, "failure", "failures");
            format!("{count} in {events}: {}.", checks.join(", "))
        }
        Verdict::Inconclusive => {
            let count = pluralize(run.inconclusive_reasons.len() as u64, "thing", "things");
            format!("Nothing failed in {events}, but {count} could not be judged.")
        }
    }
}
