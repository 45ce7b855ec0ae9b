//! Formats one run as text: [`short`] is the short report that fits on a screen, [`everything`] is
//! the verbose report, and [`failure`] is the message of a failed test.

use std::cmp::Reverse;

use report::diagnosis::{Diagnosis, Subject};
use report::known::UNEXPLAINED;
use report::run::{
    AllowedMetadataLoss, ClientSummary, ExemptPeriod, Expectation, ExpectationStatus, Outage,
    ReaderSummary, Run, Verdict, Violation, Work,
};
use report::run_data;
use report::style::{
    Paint, Style, escape_control_chars, first_names, format_length, format_seconds, group_digits,
    pad_to, pluralize,
};
use report::time::Micros;

pub use crate::table::table;
use crate::{headline, impact};
use report::timeline::{self, TimelineEntry, TimelineKind};
use report::why::Label;

/// The maximum number of key events in the short report.
const KEY_EVENTS_MAX: usize = 25;
const CLIENTS_MAX: usize = 8;
/// The maximum number of violations in a test failure message. Later violations usually follow from
/// the first.
const TEST_VIOLATIONS_MAX: usize = 3;
/// Above this number of outages, similar ones share a table row.
const OUTAGES_MAX: usize = 8;

/// If there are too many key events, only those for this many partitions are shown.
const KEY_EVENT_PARTITIONS_MAX: usize = 2;

/// An unacknowledged record up to this age, in µs, is considered to be still in flight.
const IN_FLIGHT_MICROS: u64 = 1_000_000;

/// The short report: the verdict, outages, failures, key events and the replay command.
pub fn short(run: &Run, style: &Style) -> String {
    let mut writer = TextReport::new(run, style);
    writer.outages(|expected| if expected.is_some() { "yes" } else { "NO" }.to_owned());
    writer.clients(CLIENTS_MAX);
    writer.list("Partitions", &impact::partition_lines(run));
    writer.losses();
    writer.violations(&run.violations, false);
    if run.violations.iter().any(Violation::is_about_outages) {
        let hint = "`rehearsal accept FILE` adds the observed outages to the expectations";
        writer.wrapped("  If these outages are intended, ", hint);
    }
    writer.known_issues();
    writer.list(INCONCLUSIVE, &run.inconclusive_reasons);
    writer.application();
    writer.main_diagnosis();
    for (title, lines) in exemption_sections(run, false) {
        writer.list(title, &lines);
    }
    writer.key_events();
    writer.confirm();
    let verdict = verdict_text(run.verdict, style);
    let hint = style.paint(Paint::Dim, "(--verbose shows every event)");
    writer.text.push_str(&format!("\nResult: {verdict} {hint}\nReplay: {}\n", run.reproduce));
    writer.text
}

/// The complete report of a run.
pub fn everything(run: &Run, style: &Style) -> String {
    let mut writer = TextReport::new(run, style);
    writer.violations(&run.violations, true);
    writer.known_issues();
    writer.list(INCONCLUSIVE, &run.inconclusive_reasons);
    writer.application();
    writer.expectations();
    writer.outages(|expected| expected.unwrap_or(NOT_EXPECTED).to_owned());
    writer.clients(usize::MAX);
    writer.list("Partitions", &impact::partition_lines(run));
    writer.losses();
    writer.main_diagnosis();
    writer.list("Invariants", &invariant_lines(run));
    for (title, lines) in exemption_sections(run, true) {
        writer.list(title, &lines);
    }
    writer.heading("Timeline", "! fault   ~ outage starts or ends   x failure");
    writer.text.push_str(&timeline::to_text(run_data::timeline(run), style));
    writer.final_state();
    writer.list("Notes", &run.remarks);
    writer.statistics();
    writer.reproduce(std::slice::from_ref(&run.reproduce));
    writer.text
}

/// Formats a test failure message that explains why a run did not pass. `commands` reproduce the
/// run.
pub fn failure(run: &Run, commands: &[String], style: &Style) -> String {
    let mut writer = TextReport::new(run, style);
    let shown = run.violations.len().min(TEST_VIOLATIONS_MAX);
    writer.violations(&run.violations[..shown], true);
    if run.violations.len() > shown {
        writer.text.push_str(&format!("  and {} more\n", run.violations.len() - shown));
    }
    writer.known_issues();
    writer.list(INCONCLUSIVE, &run.inconclusive_reasons);
    writer.application();
    writer.reproduce(commands);
    writer.text
}

/// Formats a run as one line: verdict, scenario, seed, fingerprint and the first failure.
pub fn one_line(run: &Run, style: &Style) -> String {
    let verdict = verdict_text(run.verdict, style);
    let name = escape_control_chars(&run.title());
    let reason = first_reason(run).map(|reason| format!("  {}", escape_control_chars(&reason)));
    let mut reason = reason.unwrap_or_default();
    for issue in run.known_issues() {
        reason.push_str(&format!("  known: {}", issue.name));
    }
    format!("{verdict}  {name}  seed {}  {}{reason}", run.seed, run.fingerprint)
}

pub(crate) const INCONCLUSIVE: &str = "Why the run is inconclusive";

pub(crate) const NOT_EXPECTED: &str = "not expected";

pub(crate) fn verdict_text(verdict: Verdict, style: &Style) -> String {
    match verdict {
        Verdict::Pass => style.paint(Paint::Success, "PASS"),
        Verdict::Inconclusive => style.paint(Paint::Warning, "INCONCLUSIVE"),
        Verdict::Fail => style.paint(Paint::Failure, "FAIL"),
    }
}

/// Formats the application's results and, unless the run passed, its last lines of output.
pub(crate) fn application(run: &Run, style: &Style) -> String {
    let shown = match run.verdict {
        Verdict::Pass => 0,
        Verdict::Fail => 4,
        Verdict::Inconclusive => 12,
    };
    run.application.iter().map(|report| report.render(shown, style)).collect()
}

/// The reason why a run did not pass.
pub(crate) fn first_reason(run: &Run) -> Option<String> {
    let failed = if run.violations.is_empty() { None } else { run.main_violation() };
    let failed =
        failed.map(|v| format!("{} at {}: {}", v.invariant, format_seconds(v.at), v.message));
    failed.or_else(|| run.inconclusive_reasons.first().map(ToString::to_string))
}

/// Builds a text report, which starts with the verdict.
struct TextReport<'r> {
    run: &'r Run,
    style: &'r Style,
    text: String,
}

impl<'r> TextReport<'r> {
    fn new(run: &'r Run, style: &'r Style) -> Self {
        let word = verdict_text(run.verdict, style);
        let name = style.paint(Paint::Bold, &escape_control_chars(&run.title()));
        let mut summary = style.wrap_after("", &explain_verdict(run));
        if let Some(headline) = headline::outages(run) {
            summary += &style.wrap_after("", &headline);
        }
        let missing = missing_records(run);
        if !missing.is_empty() {
            summary += &style.wrap_after("", &format!("{}.", missing.join(", ")));
        }
        if let Some(build) = &run.apache {
            summary += &style.wrap_after("Engine: ", &format!("{build}."));
        }
        for missing in &run.not_simulated {
            summary += &style.wrap_after("Not simulated: ", &format!("{missing}."));
        }
        // If a Kafka version was requested explicitly, the title already includes it.
        let version = run.kafka_version.as_ref().filter(|_| run.kafka_variant.is_none());
        let version = version.map(|version| format!("  Kafka {version}")).unwrap_or_default();
        Self { run, style, text: format!("{word}  {name}  seed {}{version}\n{summary}", run.seed) }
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
            self.heading(&format!("Application: {}", report.name), "");
            self.text.push_str(&application(self.run, self.style));
        }
    }

    fn violations(&mut self, violations: &[Violation], with_history: bool) {
        if violations.is_empty() {
            return;
        }
        self.heading("Failures", "");
        for Violation { invariant, property, at, message, kind, preceding_steps, .. } in violations
        {
            let invariant = self.style.paint(Paint::Failure, invariant);
            self.text.push_str(&format!("  {invariant} at {}\n", format_seconds(*at)));
            self.wrapped("    rule      ", property);
            self.wrapped("    observed  ", message);
            if let Some(issue) = kind.known() {
                self.wrapped("    issue     ", &issue.name);
            }
            if with_history && !preceding_steps.is_empty() {
                self.text.push_str("    preceding events\n");
                preceding_steps.iter().for_each(|step| self.wrapped("      ", step));
            }
        }
    }

    /// Writes the advice for an unexplained failure, and each known issue that occurred.
    fn known_issues(&mut self) {
        let run = self.run;
        if let Some(command) = run.report_command() {
            self.text.push('\n');
            self.wrapped("  ", UNEXPLAINED);
            self.text.push_str(&format!("    {command}\n"));
        }
        for issue in run.known_issues() {
            self.heading(&format!("Known issue: {}", issue.name), "");
            self.text.push_str(&issue.render("  ", self.style));
            match run.accepted.iter().find(|violation| violation.kind.known() == Some(issue)) {
                Some(Violation { invariant, at, message, .. }) => {
                    let observed = format!("{invariant} at {}: {message}", format_seconds(*at));
                    self.wrapped("  observed    ", &observed);
                }
                None => self.wrapped("  ", &issue.how_to_accept()),
            }
        }
    }

    fn expectations(&mut self) {
        if !self.run.expectations.is_empty() {
            self.heading("Expectations", "");
        }
        for Expectation { condition, status, explanation, .. } in &self.run.expectations {
            let (word, paint) = match status {
                ExpectationStatus::Held => ("met", Paint::Success),
                ExpectationStatus::Violated => ("not met", Paint::Failure),
                ExpectationStatus::NotEvaluated => ("not evaluated", Paint::Warning),
            };
            let text = format!("{condition}: {explanation}");
            let text = self.style.wrap_after(&format!("  {word:7}  "), &text);
            self.text.push_str(&text.replacen(word, &self.style.paint(paint, word), 1));
        }
    }

    /// Writes the outage table, starting with outages that last until the end of the run. If there
    /// are many outages, similar ones share a row. `expected` formats the last column.
    fn outages(&mut self, expected: impl Fn(Option<&str>) -> String) {
        let run = self.run;
        if run.impact.outages.is_empty() {
            return;
        }
        self.heading("Outages", "");
        let mut groups: Vec<(Vec<String>, Vec<&Outage>)> = Vec::new();
        for (index, outage) in run.impact.outages.iter().enumerate() {
            let cause =
                run.diagnosis(Subject::Outage(index)).map(|diagnosis| diagnosis.short_cause(run));
            let shared = [
                Some(outage.symptom.words().to_owned()),
                cause,
                Some(expected(outage.expected.as_deref())),
            ];
            let shared: Vec<_> = shared.into_iter().flatten().collect();
            let is_similar = |(cells, group): &&mut (Vec<String>, Vec<&Outage>)| {
                run.impact.outages.len() > OUTAGES_MAX
                    && *cells == shared
                    && group[0].to.is_none() == outage.to.is_none()
            };
            match groups.iter_mut().find(is_similar) {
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
        let mut columns = vec!["operation", "start", "duration", "symptom", "expected"];
        if !run.diagnoses.is_empty() {
            columns.insert(4, "cause");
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

    /// Writes one line per client and per reader (a consumer group or standalone consumer), for at
    /// most `limit` of each. If there are more, those with missing records or the longest waits are
    /// shown.
    fn clients(&mut self, limit: usize) {
        if self.run.clients.is_empty() {
            return;
        }
        self.heading("Clients", "");
        let mut clients: Vec<_> = self.run.clients.iter().collect();
        let mut readers: Vec<_> = self.run.readers.iter().collect();
        let more = clients.len().saturating_sub(limit) + readers.len().saturating_sub(limit);
        if more > 0 {
            clients.sort_by_key(|client| {
                Reverse((client.lost + client.never_arrived, client.longest_wait))
            });
            readers.sort_by_key(|reader| Reverse((reader.skipped, reader.unread)));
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
            let topic = &loss.topic;
            let rule = &loss.allowed_by;
            if loss.records == 0 {
                return format!("{topic}: no records lost (rule {rule} would have allowed a loss)");
            }
            let records = pluralize(loss.records, "acknowledged record", "acknowledged records");
            format!("{topic}: lost {records} (allowed by rule {rule})")
        });
        let metadata = self.run.metadata_loss.iter().map(metadata_loss);
        self.list("Data loss", &losses.chain(metadata).collect::<Vec<_>>());
    }

    /// Writes the faults and key events. If there are too many, it shows those leading up to the
    /// first failure or, if nothing failed, those from the first fault onwards.
    fn key_events(&mut self) {
        let is_key_event = |line: &&TimelineEntry| {
            matches!(line.kind, TimelineKind::Fault | TimelineKind::KeyEvent)
        };
        let mut lines: Vec<_> =
            run_data::timeline(self.run).iter().filter(is_key_event).cloned().collect();
        let all = lines.len();
        if all > KEY_EVENTS_MAX {
            let shown = main_partitions(self.run, &lines);
            lines.retain(|line| line.partition.as_ref().is_none_or(|name| shown.contains(name)));
        }
        if lines.is_empty() {
            return;
        }
        let failed_at = self.run.violations.iter().map(|violation| violation.at.micros()).min();
        let start = match failed_at {
            Some(at) => lines.partition_point(|line| line.at <= at).saturating_sub(KEY_EVENTS_MAX),
            None => lines.iter().position(|line| line.kind == TimelineKind::Fault).unwrap_or(0),
        };
        let start = start.min(lines.len().saturating_sub(KEY_EVENTS_MAX));
        let end = lines.len().min(start + KEY_EVENTS_MAX);
        let omitted = match all - (end - start) {
            0 => String::new(),
            count => format!("{count} more not shown"),
        };
        self.heading("Key events", &omitted);
        self.text.push_str(&timeline::to_text(&lines[start..end], self.style));
    }

    fn final_state(&mut self) {
        for state in self.run.final_state.iter().filter(|table| !table.rows.is_empty()) {
            self.heading("Final state", "");
            let escaped =
                |row: &Vec<String>| row.iter().map(|cell| escape_control_chars(cell)).collect();
            let rows = state.rows.iter().map(escaped).collect();
            self.text.push_str(&table(&state.columns, rows, self.style));
        }
        if !self.run.topics.is_empty() {
            self.heading("Topics", "in the format of kafka-topics --describe");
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
                ", {cpu:.3} s of CPU time ({events} events and {seconds} simulated seconds per \
                 CPU second)"
            ));
        }
        if statistics.peak_memory_bytes > 0 {
            let mib = statistics.peak_memory_bytes.div_ceil(1 << 20);
            text.push_str(&format!(", {} MiB of memory at peak", group_digits(mib)));
        }
        self.wrapped("  ", &text);
        if let Some(contents) = &self.run.read_back {
            self.wrapped("  ", &format!("final read-back: {contents}"));
        }
        if !self.run.coverage_points.is_empty() {
            self.wrapped(
                "  ",
                &format!("coverage points reached: {}", self.run.coverage_points.join(", ")),
            );
        }
        self.text.push_str(&format!("  fingerprint {}\n", self.run.fingerprint));
    }

    fn reproduce(&mut self, commands: &[String]) {
        self.confirm();
        self.text.push('\n');
        for (index, command) in commands.iter().enumerate() {
            let label = if index == 0 { "Replay" } else { "or" };
            self.text.push_str(&format!("{label:>6}: {command}\n"));
        }
    }

    fn confirm(&mut self) {
        if let Some(command) = &self.run.confirm {
            self.heading(
                if self.run.apache.is_some() {
                    "Confirm from a cold start"
                } else {
                    "Confirm on real Kafka"
                },
                "requires Java",
            );
            self.text.push_str(&format!("  {command}\n"));
        }
    }
}

/// Formats the causes and deciding settings, followed by a section for the mitigations.
pub(crate) fn diagnosis_text(run: &Run, diagnosis: &Diagnosis, style: &Style) -> String {
    let mut text = String::new();
    let mut has_mitigations = false;
    for (label, line) in diagnosis.lines(run) {
        if label == Label::Mitigation && !has_mitigations {
            has_mitigations = true;
            let heading = style.paint(Paint::Bold, "Mitigations (verified by re-running)");
            text += &format!("\n{heading}\n");
        }
        text += &style.wrap_after(&format!("  {:10}  ", label.words()), &line);
    }
    text
}

/// The first cell of an outage row: the client for a single outage, or the topics for a group.
fn operations(group: &[&Outage]) -> String {
    let mut names: Vec<_> =
        group.iter().map(|outage| outage.topic.as_ref().unwrap_or(&outage.operation)).collect();
    names.sort();
    names.dedup();
    match group {
        [only] => only.operation.clone(),
        _ => format!("{} outages: {}", group.len(), first_names(&names, 2)),
    }
}

fn lengths(run: &Run, group: &[&Outage]) -> String {
    let lengths = || group.iter().map(|outage| run.length_of(outage));
    match (group, lengths().min(), lengths().max()) {
        _ if group[0].to.is_none() => "until end".to_owned(),
        ([_, _, ..], Some(min), Some(max)) => {
            format!("{} to {}", format_length(min), format_length(max))
        }
        _ => format_seconds(run.length_of(group[0])),
    }
}

/// Selects the partitions whose events are shown, in order of priority: those with violations,
/// those of the main outage, other user partitions, and internal partitions.
fn main_partitions(run: &Run, lines: &[TimelineEntry]) -> Vec<String> {
    let main = match run.main_subject() {
        Some(Subject::Outage(index)) => &run.impact.outages[index].partitions[..],
        _ => &[],
    };
    let failed = run_data::timeline(run).iter().filter(|line| line.kind == TimelineKind::Violation);
    let failed = failed.filter_map(|line| line.partition.as_ref());
    let mut others: Vec<_> = lines.iter().filter_map(|line| line.partition.as_ref()).collect();
    others.sort_by_key(|name| name.starts_with("__"));
    let mut shown: Vec<String> = Vec::new();
    for name in failed.chain(main).chain(others) {
        if shown.len() < KEY_EVENT_PARTITIONS_MAX && !shown.contains(name) {
            shown.push(name.clone());
        }
    }
    shown
}

/// Formats a client's totals: `1,200 of 1,205 acknowledged, 5 expired, longest single wait 2.5 s`.
pub(crate) fn client_summary(client: &ClientSummary) -> String {
    let ClientSummary { offered, acknowledged, read, .. } = client;
    let mut parts = Vec::new();
    if *offered == 0 && *read == 0 && client.work == Some(Work::Consume) {
        parts.push("0 read".to_owned());
    } else if *offered > 0 || *read == 0 {
        let all = group_digits(*offered);
        parts.push(if offered == acknowledged {
            format!("{all} acknowledged")
        } else {
            format!("{} of {all} acknowledged", group_digits(*acknowledged))
        });
    }
    let counts = [
        (*read, "read"),
        (client.rejected, "rejected"),
        (client.expired, "expired"),
        (client.given_up - client.expired, "abandoned without a response"),
        (client.stranded, "unacknowledged when the client exited"),
        (client.never_arrived, "NEVER STORED (acks=0)"),
        (client.lost, "LOST"),
        (client.duplicated, "duplicated"),
    ];
    let counts = counts.into_iter().filter(|(count, _)| *count > 0);
    parts.extend(counts.map(|(count, what)| format!("{} {what}", group_digits(count))));
    if client.waiting > 0 {
        let age = format_seconds(client.oldest_waiting);
        parts.push(format!("{} still pending (oldest: {age})", group_digits(client.waiting)));
    }
    parts.push(format!("longest single wait {}", format_seconds(client.longest_wait)));
    let exceptions = client.exceptions.iter();
    let exceptions: Vec<_> = exceptions
        .map(|(class, records)| format!("{class} ({})", group_digits(*records)))
        .collect();
    let errors = if exceptions.is_empty() { "" } else { "; errors: " };
    format!("{}{errors}{}", parts.join(", "), exceptions.join(", "))
}

/// Formats one line per kind of result (held, violated, etc.), with the count and names of its
/// invariants.
fn invariant_lines(run: &Run) -> Vec<String> {
    let results = &run.invariants;
    let not_evaluated = if run.apache.is_some() {
        "not evaluated (precondition never met, or not observable on this engine)"
    } else {
        "not evaluated (precondition never met)"
    };
    let groups = [
        ("violated", &results.violated),
        ("held", &results.held),
        ("partly evaluated", &results.partly_evaluated),
        (not_evaluated, &results.not_evaluated),
    ];
    let groups = groups.into_iter().filter(|(_, names)| !names.is_empty());
    groups
        .map(|(result, names)| format!("{} {result}: {}", names.len(), names.join(", ")))
        .collect()
}

/// The titles and lines of two sections: violations that an exemption kept from failing the run,
/// and periods in which invariants were not evaluated at all.
pub(crate) fn exemption_sections(run: &Run, is_complete: bool) -> [(&'static str, Vec<String>); 2] {
    [
        ("Waived violations", exempt_periods(&run.exemptions, "Violated but waived", is_complete)),
        ("Not evaluated", exempt_periods(&run.exempt_periods, "Skipped invariants", is_complete)),
    ]
}

/// Formats one line per exempt period, with `label` before its invariants. Unless `is_complete` is
/// set, periods with the same exemption are merged and routine ones are omitted.
fn exempt_periods(all: &[ExemptPeriod], label: &str, is_complete: bool) -> Vec<String> {
    let mut groups: Vec<Vec<&ExemptPeriod>> = Vec::new();
    for period in all.iter().filter(|period| is_complete || !period.is_routine) {
        let is_similar = |group: &&mut Vec<&ExemptPeriod>| {
            !is_complete && group[0].exemption == period.exemption
        };
        match groups.iter_mut().find(is_similar) {
            Some(group) => group.push(period),
            None => groups.push(vec![period]),
        }
    }
    let sentence = |group: &Vec<&ExemptPeriod>| {
        let mut invariants: Vec<&str> = Vec::new();
        for invariant in group.iter().flat_map(|period| &period.invariants) {
            if !invariants.contains(invariant) {
                invariants.push(invariant);
            }
        }
        let mut subjects: Vec<_> =
            group.iter().filter_map(|period| period.subject.as_ref()).collect();
        subjects.sort();
        subjects.dedup();
        let reason = group[0].reason;
        let is_about_one = ["the node", "the broker", "the partition", "the client"]
            .iter()
            .any(|noun| reason.starts_with(*noun));
        let reason = if is_about_one && subjects.len() > 1 {
            reason.replacen("the", "each", 1)
        } else {
            reason.to_owned()
        };
        let subjects =
            if subjects.is_empty() { "the cluster".to_owned() } else { first_names(&subjects, 3) };
        let to = group
            .iter()
            .map(|period| period.to.map_or(u64::MAX, Micros::micros))
            .max()
            .unwrap_or(u64::MAX);
        let to = if to == u64::MAX { "the end".to_owned() } else { format_seconds(to) };
        let from = format_seconds(group.iter().map(|period| period.from).min().unwrap_or_default());
        let invariants = first_names(&invariants, 3);
        let when = if from == to { format!("at {from}") } else { format!("from {from} to {to}") };
        format!("{subjects}, {when}: {reason}. {label}: {invariants}")
    };
    groups.iter().map(sentence).collect()
}

/// Formats an allowed metadata loss: `metadata: lost at 26.549 s (loss allowed by rule
/// external-damage)`.
pub(crate) fn metadata_loss(loss: &AllowedMetadataLoss) -> String {
    let lost =
        loss.at.map_or("not lost".to_owned(), |at| format!("lost at {}", format_seconds(at)));
    let mut text = format!("metadata: {lost} (loss allowed by rule external-damage)");
    if !loss.exempted_invariants.is_empty() {
        text.push_str(&format!("; exempted invariants: {}", loss.exempted_invariants.join(", ")));
    }
    text
}

fn reader_name(reader: &ReaderSummary) -> String {
    format!("{} {}", if reader.is_group { "group" } else { "consumer" }, reader.name)
}

/// Formats a reader's totals: `group billing read 507 of 509 committed records from orders, 2
/// unread`.
pub(crate) fn reader_summary(reader: &ReaderSummary) -> String {
    let [committed, read, skipped, unread] =
        [reader.committed, reader.read, reader.skipped, reader.unread].map(group_digits);
    let share = if read == committed { "all".to_owned() } else { format!("{read} of") };
    let name = reader_name(reader);
    let topic = &reader.topic;
    let mut text = match (reader.committed, reader.read) {
        (0, 0) => format!("{name} read nothing, because {topic} has no committed records"),
        (1, 1) => format!("{name} read the only committed record from {topic}"),
        _ => format!("{name} read {share} {committed} committed records from {topic}"),
    };
    if reader.unread > 0 {
        text += &format!(", {unread} unread");
    }
    if reader.skipped > 0 {
        let why = if reader.resets_to_end {
            "a consumer without a valid offset starts at the log end (auto.offset.reset=latest)"
        } else {
            "retention deleted them before they were consumed, or the offset was reset past them"
        };
        text += &format!(", {skipped} SKIPPED: {why}");
    }
    if reader.redelivered > 0 {
        text += &format!(", {} redelivered", group_digits(reader.redelivered));
    }
    text
}

/// Lists the records that were not delivered exactly once, regardless of the verdict: `5 records
/// expired`.
pub(crate) fn missing_records(run: &Run) -> Vec<String> {
    let sum = |count: fn(&ClientSummary) -> u64| {
        run.clients.iter().filter(|client| client.counts_records).map(count).sum::<u64>()
    };
    let records = |count| pluralize(count, "record", "records");
    let counts =
        [
            (run.impact.lost_records(), "lost after being acknowledged"),
            (run.impact.never_stored.values().sum(), "sent with acks=0 and never stored"),
            (run.impact.duplicated, "duplicated"),
            (sum(|client| client.rejected), "rejected"),
            (sum(|client| client.expired), "expired in the producer"),
            (sum(|client| client.given_up - client.expired), "abandoned without a response"),
            (sum(|client| client.stranded), "unacknowledged when the producer exited"),
            (
                sum(|client| {
                    if client.oldest_waiting.micros() > IN_FLIGHT_MICROS {
                        client.waiting
                    } else {
                        0
                    }
                }),
                "still pending in the producer",
            ),
            (
                run.readers.iter().map(|reader| reader.unnoticed).sum(),
                "unread in new partitions that consumers have not discovered",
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
        [reader] => parts.push(format!("{skipped} skipped by {}", reader_name(reader))),
        _ => parts.push(format!("{skipped} skipped by {} consumers or groups", skipping.len())),
    }
    let with_redeliveries: Vec<_> =
        run.readers.iter().filter(|reader| reader.redelivered > 0).collect();
    let redelivered = format!("{} redelivered", records(run.impact.redelivered));
    match with_redeliveries[..] {
        [] => {}
        [reader] if reader.offsets_expired => parts.push(format!(
            "{redelivered} to {}, whose offsets expired (offsets.retention.minutes)",
            reader_name(reader)
        )),
        [reader] => parts.push(format!("{redelivered} to {}", reader_name(reader))),
        _ => parts.push(format!("{redelivered} to {} groups", with_redeliveries.len())),
    }
    parts
}

/// Summarises the evidence for the verdict.
fn explain_verdict(run: &Run) -> String {
    let events = pluralize(run.statistics.events, "event", "events");
    match run.verdict {
        Verdict::Pass => {
            let mut sentences = Vec::new();
            if !run.expectations.is_empty() {
                let met = run.expectations.iter().filter(|expectation| expectation.has_held());
                let total = pluralize(run.expectations.len() as u64, "expectation", "expectations");
                sentences.push(format!("{} of {total} met.", met.count()));
            }
            let invariants = pluralize(run.invariants.held.len() as u64, "invariant", "invariants");
            let partly = match run.invariants.partly_evaluated.len() {
                0 => String::new(),
                count => format!(
                    "; {} only partly evaluated",
                    pluralize(count as u64, "other invariant was", "other invariants were")
                ),
            };
            sentences.push(format!("{invariants} held over {events}{partly}."));
            sentences.push(match run.impact.outages.len() as u64 {
                0 if run.application.is_some() => "The application met its guarantee.".to_owned(),
                0 => "No outages.".to_owned(),
                count => {
                    let is_expected =
                        run.impact.outages.iter().all(|outage| outage.expected.is_some());
                    let expected = if is_expected { ", as expected" } else { "" };
                    format!("{}{expected}.", pluralize(count, "outage", "outages"))
                }
            });
            let known = run.known_issues().len() as u64;
            if known > 0 {
                let known = pluralize(known, "known issue", "known issues");
                sentences.push(format!("{known} occurred."));
            }
            sentences.join(" ")
        }
        Verdict::Fail => {
            let mut invariants: Vec<&str> = Vec::new();
            for violation in &run.violations {
                if !invariants.contains(&violation.invariant.as_str()) {
                    invariants.push(&violation.invariant);
                }
            }
            let count = pluralize(run.violations.len() as u64, "failure", "failures");
            format!("{count} in {events}: {}.", invariants.join(", "))
        }
        Verdict::Inconclusive => {
            let count = pluralize(run.inconclusive_reasons.len() as u64, "reason", "reasons");
            format!("No failures in {events}, but the run is inconclusive for {count}.")
        }
    }
}
