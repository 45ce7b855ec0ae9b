//! Formats one run as text: [`short`] is the short report that fits on a screen, [`everything`] is
//! the verbose report, and [`failure`] is the message of a failed test.

use report::impact::Health;
use report::known::UNEXPLAINED;
use report::rule::Rule;
use report::run::{
    ClientSummary, ClusterSize, ExemptPeriod, Expectation, ExpectationKind, ExpectationStatus,
    InconclusiveKind, InconclusiveReason, ReaderSummary, Run, Verdict, Violation, Work,
};
use report::run_data;
use report::style::{
    Paint, Style, escape_control_chars, first_names, format_seconds, group_digits, pad_to,
    pluralize,
};

use report::timeline;

use crate::diagnosis_rows::{CAUSE, MITIGATION, cause_rows, experiment_text, mitigation_rows};
use crate::headline::headline;
use crate::impact_rows::{HEALTHY, impact_rows, main_impact_rows, metadata_loss, reader_name};
use crate::rows::{self, Row};
pub use crate::table::table;

/// The short report lists at most this many rows with a time in its impact.
const IMPACT_ROWS_MAX: usize = 4;
/// The short report lists at most this many causing steps, and as many events.
const CAUSE_ROWS_MAX: usize = 4;
const MITIGATIONS_MAX: usize = 2;
const LOG_LINES_MAX: usize = 6;
/// The maximum number of violations in the short report and in a test failure message. Later
/// violations usually follow from the first.
const VIOLATIONS_MAX: usize = 3;

/// The invariants that a report names as a group.
pub const INVARIANT_GROUPS: [(&str, &[Rule]); 3] = [
    (
        "quorum",
        &[
            Rule::OneQuorumLeaderPerEpoch,
            Rule::OneVotePerEpoch,
            Rule::MetadataOnAMajority,
            Rule::CommittedMetadataLost,
            Rule::QuorumMakesProgress,
            Rule::OneZooKeeperLeaderAtATime,
            Rule::OneZooKeeperLeaderPerEpoch,
            Rule::CommittedWriteLost,
        ],
    ),
    (
        "ISR",
        &[
            Rule::IsrHasCommittedRecords,
            Rule::LeaderIsrHasCommittedRecords,
            Rule::LeaderInIsr,
            Rule::LeaderFromIsr,
            Rule::LeaderWaitsForIsr,
            Rule::MinInsyncReplicas,
            Rule::IsrJoinedTooEarly,
            Rule::IsrFollowsReplicas,
            Rule::FencedBrokerInIsr,
        ],
    ),
    ("replication-factor", &[Rule::ReplicationFactor, Rule::PartitionsKeepReplicas]),
];

/// The short report, which is [`result`] followed by [`explanation`].
pub fn short(run: &Run, style: &Style) -> String {
    result(run, style) + &explanation(run, style)
}

/// The first part of the short report, which needs no diagnosis: the verdict, what limits it, the
/// failures and the impact.
pub fn result(run: &Run, style: &Style) -> String {
    result_with_hint(run, style, "--verbose")
}

/// `hint` says where the omitted rows can be seen.
fn result_with_hint(run: &Run, style: &Style, hint: &str) -> String {
    let mut writer = TextReport::new(run, style);
    writer.failures(hint);
    writer.known_issues();
    writer.inconclusive_reasons();

    writer.application();
    let (mut rows, omitted) = main_impact_rows(run, IMPACT_ROWS_MAX);
    // A recovery needs no line of its own, which keeps a common report on one screen.
    let mut remarks = Vec::new();
    if matches!(run.impact.health, Health::Restored { .. }) && rows.len() > 1 {
        let health = rows.extract_if(.., |row| row.label == HEALTHY);
        remarks.extend(health.map(|row| format!("{} {}", row.label, row.text)));
    }
    if omitted > 0 {
        remarks.push(format!("{omitted} more with {hint}"));
    }
    let remarks =
        if remarks.is_empty() { String::new() } else { format!(" ({})", remarks.join("; ")) };
    writer.rows(&format!("Impact{remarks}"), &rows);
    writer.text
}

/// The second part of the short report: the cause, the mitigations, what held, and how to replay.
pub fn explanation(run: &Run, style: &Style) -> String {
    let mut writer = TextReport { run, style, text: String::new() };
    writer.rows(CAUSE, &cause_rows(run, &run.diagnoses, CAUSE_ROWS_MAX));
    writer.rows(MITIGATION, &mitigation_rows(run, &run.diagnoses, MITIGATIONS_MAX));
    writer.confirm();

    writer.text.push('\n');
    if let Some(held) = held(run) {
        writer.wrapped("Held: ", &held);
    }
    for exemption in exemption_groups(&run.exemptions, false) {
        writer.wrapped("Exempted: ", &exemption.summary());
    }
    let gaps = exemption_groups(&run.exempt_periods, false);
    if let Some(widest) = gaps.iter().rev().max_by_key(|gap| gap.invariants.len())
        && run.guest_failure().is_none()
    {
        let more = match gaps.len() - 1 {
            0 => String::new(),
            count => format!(" ({count} more with --verbose)"),
        };
        writer.wrapped("Not evaluated: ", &(widest.summary() + &more));
    }
    writer.text + &replay_line(run)
}

/// A seed identifies a run only together with the simulation revision. That is a shell comment, so
/// that the line can be pasted.
fn replay_line(run: &Run) -> String {
    format!("Replay: {}  # simulation {}\n", run.reproduce, run.build.simulation)
}

/// The verdict and its reasons, for a command whose output is about something else. Empty for a run
/// that simply passed.
pub fn verdict_and_reasons(run: &Run, style: &Style) -> String {
    if run.verdict.is_pass() && run.difference_from_saved().is_none() && caveats(run).is_empty() {
        return String::new();
    }
    let mut writer = TextReport::new(run, style);
    writer.failures("`rehearsal run --verbose`");
    writer.inconclusive_reasons();
    writer.text + "\n"
}

/// The complete report of a run.
pub fn everything(run: &Run, style: &Style) -> String {
    let mut writer = TextReport::new(run, style);
    if !run.description.is_empty() {
        writer.heading("Description", "as written in the scenario");
        writer.wrapped("  ", &Vec::from_iter(run.description.split_whitespace()).join(" "));
    }

    writer.violations(&run.violations);
    writer.known_issues();
    writer.inconclusive_reasons();
    writer.application();
    writer.expectations();

    writer.rows("Impact", &impact_rows(run));
    writer.outages();
    writer.clients();
    writer.losses();

    writer.rows(CAUSE, &cause_rows(run, &run.diagnoses, usize::MAX));
    for diagnosis in &run.diagnoses {
        let lines: Vec<_> = diagnosis
            .experiments
            .iter()
            .map(|experiment| experiment_text(experiment, diagnosis, run))
            .collect();
        let noun = escape_control_chars(&diagnosis.subject.noun(run));
        writer.list(&format!("Changes tried for the {noun}"), &lines);
    }

    writer.list("Invariants", &invariant_lines(run));
    for (title, lines) in exemption_sections(run, true) {
        writer.list(title, &lines);
    }
    writer.heading("Timeline", "! fault   ~ outage starts or ends   x failure");
    writer.text.push_str(&timeline::to_text(run_data::timeline(run), style));
    writer.final_state();
    writer.list("Notes", &run.remarks);

    writer.statistics();
    writer.confirm();
    writer.text + "\n" + &replay_line(run)
}

/// The report in the message of a failed test: [`short`] without what held, and with the last log
/// lines of any guests. The test adds how to replay it.
pub fn failure(run: &Run, style: &Style) -> String {
    let mut writer =
        TextReport { run, style, text: result_with_hint(run, style, "the HTML report") };
    writer.rows(CAUSE, &cause_rows(run, &run.diagnoses, usize::MAX));
    writer.rows(MITIGATION, &mitigation_rows(run, &run.diagnoses, MITIGATIONS_MAX));
    if run.application.is_none() {
        writer.rows("Last log lines of the guests", &guest_log_rows(run));
    }
    writer.text
}

fn guest_log_rows(run: &Run) -> Vec<Row> {
    let end = run.violations.first().map_or(run.end(), |violation| violation.at);
    let mut rows = Vec::new();
    for entry in run_data::timeline(run).iter().rev() {
        let at = report::time::duration(entry.at);
        if entry.logger == Some("application") && at <= end && rows.len() < LOG_LINES_MAX {
            rows.insert(0, Row::at(at, format!("{}: {}", entry.node, entry.message)));
        }
    }
    rows
}

/// Formats a run as one line: verdict, scenario, seed, fingerprint and the first failure.
pub fn one_line(run: &Run, style: &Style) -> String {
    let verdict = verdict_text(run.verdict, style);
    let name = escape_control_chars(&run.title());
    let reason = first_reason(run).map(|reason| format!("  {}", escape_control_chars(&reason)));
    let reason = reason.unwrap_or_default() + &caveats(run);
    format!("{verdict}  {name}  seed {}  {}{reason}", run.seed, run.fingerprint)
}

/// What the verdict line must not leave out: lost records and known issues.
fn caveats(run: &Run) -> String {
    let mut text = match run.impact.lost_or_never_stored() {
        0 if !run.impact.lost_old_data.is_empty() => "  lost: pre-existing data".to_owned(),
        0 if run.impact.unknown_loss_text().is_some() => "  lost: unknown".to_owned(),
        0 => String::new(),
        lost => format!("  lost: {}", pluralize(lost, "record", "records")),
    };
    text.extend(run.known_issues().iter().map(|issue| format!("  known: {}", issue.name)));
    text
}

pub(crate) const INCONCLUSIVE: &str = "Why the run is inconclusive";

const EXEMPTED: &str = "Exempted violations";

/// Describes an outage that no `outage` entry matches. `max-outage` may still allow it.
pub(crate) const NOT_LISTED: &str = "not listed";

pub fn verdict_text(verdict: Verdict, style: &Style) -> String {
    style.paint(verdict.paint(), verdict.word())
}

/// Formats the application's results and, unless the run passed, its last lines of output.
pub(crate) fn application(run: &Run, style: &Style) -> String {
    let output_lines = match run.verdict {
        Verdict::Pass => 0,
        Verdict::Fail => 4,
        Verdict::Inconclusive => 12,
    };
    run.application.iter().map(|report| report.render(output_lines, style)).collect()
}

/// The reason why a run did not pass.
pub(crate) fn first_reason(run: &Run) -> Option<String> {
    if run.violations.is_empty() {
        return run.inconclusive_reasons.first().map(ToString::to_string);
    }
    let Violation { invariant, at, message, .. } = run.main_violation()?;
    Some(format!("{invariant} at {}: {message}", format_seconds(*at)))
}

/// The reasons why a run is inconclusive, except those that follow from a guest's failure.
pub(crate) fn inconclusive_reasons(run: &Run) -> Vec<&InconclusiveReason> {
    use InconclusiveKind::{ExpectationNotEvaluated, RecoveryNotEvaluated, RunAborted};
    let mut reasons = Vec::from_iter(&run.inconclusive_reasons);
    if run.guest_failure().is_some() && !run.is_complete {
        reasons.retain(|reason| {
            !matches!(reason.kind, RunAborted | ExpectationNotEvaluated | RecoveryNotEvaluated)
        });
    }
    reasons
}

/// `3 controllers` and `5 brokers`.
fn node_counts(size: ClusterSize) -> impl Iterator<Item = String> {
    let counts = [
        (size.zookeeper_servers, "ZooKeeper server", "ZooKeeper servers"),
        (size.combined, "combined node", "combined nodes"),
        (size.controllers - size.combined, "controller", "controllers"),
        (size.brokers - size.combined, "broker", "brokers"),
    ];
    let counts = counts.into_iter().filter(|(count, ..)| *count > 0);
    counts.map(|(count, one, many)| pluralize(count as u64, one, many))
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
        let headline = headline(run);
        let mut summary =
            if headline.is_empty() { headline } else { style.wrap_after("", &headline) };
        if let Some(build) = &run.apache {
            summary += &style.wrap_after("Engine: ", &format!("{build}."));
        }
        if let Some(instrumentation) = &run.instrumentation {
            let text = format!(
                "Classes were instrumented (thread stalls: {}). {} invariants are unsound under \
                 stalls, and were not evaluated.",
                group_digits(instrumentation.stalls),
                instrumentation.unsound_invariants.len()
            );
            summary += &style.wrap_after("", &text);
        }
        if run.statistics.warm_up_cpu_seconds > 0.0 {
            let cpu = run.statistics.warm_up_cpu_seconds;
            summary += &format!("JVM warm-up: {cpu:.1} s of CPU time.\n");
        }
        for missing in &run.not_simulated {
            summary += &style.wrap_after("Not simulated: ", &format!("{missing}."));
        }
        for warning in &run.warnings {
            summary += &style.wrap_after("Warning: ", &format!("{warning}."));
        }

        // If a Kafka version was requested explicitly, the title already includes it. The Apache
        // engine names its own releases, which may differ from the model's.
        let version = run
            .kafka_version
            .as_ref()
            .filter(|_| run.kafka_variant.is_none() && run.apache.is_none());
        let version = version.map(|version| format!("  Kafka {version}")).unwrap_or_default();
        let nodes = Vec::from_iter(node_counts(run.cluster_size)).join(", ");
        let verdict = verdict_text(run.verdict, &Style { colour: false, ..*style });
        let unpainted = format!("{verdict}  {}  seed {}{version}, {nodes}", run.title(), run.seed);
        let caveats = caveats(run);
        let separator = match () {
            _ if nodes.is_empty() => "",
            _ if !caveats.is_empty() || unpainted.chars().count() > style.width => "\n",
            _ if version.is_empty() => "  ",
            _ => ", ",
        };
        let seed = run.seed;
        Self {
            run,
            style,
            text: format!(
                "{word}  {name}  seed {seed}{version}{caveats}{separator}{nodes}\n{summary}"
            ),
        }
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
            for item in items {
                self.wrapped("  - ", &item.to_string());
            }
        }
    }

    fn rows(&mut self, title: &str, rows: &[Row]) {
        if !rows.is_empty() {
            self.heading(title, "");
            self.text.push_str(&rows::to_text(rows, self.style));
        }
    }

    fn inconclusive_reasons(&mut self) {
        let title = if self.run.verdict == Verdict::Fail { "Not verified" } else { INCONCLUSIVE };
        self.list(title, &inconclusive_reasons(self.run));
    }

    /// Writes the first violations, one row each. A guest's failure is in the headline instead.
    fn failures(&mut self, hint: &str) {
        let mut violations = self.run.violations.clone();
        violations.retain(|violation| !violation.is_guest_failure());
        let mut rows = Vec::new();
        for Violation { invariant, at, message, kind, .. } in violations.iter().take(VIOLATIONS_MAX)
        {
            let after = kind.known().map(|issue| format!(" (after {})", issue.name));
            let after = after.unwrap_or_default();
            rows.push(Row::at(*at, format!("{invariant}: {message}{after}")));
        }
        if violations.len() > VIOLATIONS_MAX {
            let more = violations.len() - VIOLATIONS_MAX;
            rows.push(Row::new("", format!("and {more} more ({hint})")));
        }

        // `accept` lists outages, and never raises a limit.
        let exceeds_limit = self.run.expectations.iter().any(|expectation| {
            expectation.kind == ExpectationKind::OutageLimit && !expectation.has_held()
        });
        if violations.iter().any(Violation::is_about_outages) && !exceeds_limit {
            let engine = if self.run.apache.is_some() { " --engine apache" } else { "" };
            let command = format!("rehearsal accept FILE{engine}");
            let hint = format!("if these outages are intended, `{command}` records them");
            rows.push(Row::new("", hint));
        }
        self.rows("Failures", &rows);
    }

    fn application(&mut self) {
        if let Some(report) = &self.run.application {
            self.heading(&format!("Application: {}", report.name), "");
            self.text.push_str(&application(self.run, self.style));
        }
    }

    fn violations(&mut self, violations: &[Violation]) {
        if violations.is_empty() {
            return;
        }
        self.heading("Failures", "");
        for Violation { invariant, property, at, message, kind, preceding_steps, .. } in violations
        {
            let invariant = self.style.paint(Paint::Failure, invariant.as_str());
            self.text.push_str(&format!("  {invariant} at {}\n", format_seconds(*at)));
            self.wrapped("    rule      ", property);
            self.wrapped("    observed  ", message);
            if let Some(issue) = kind.known() {
                self.wrapped("    after     ", &format!("the known issue {}", issue.name));
            }
            if !preceding_steps.is_empty() {
                self.text.push_str("    preceding events\n");
                for step in preceding_steps {
                    self.wrapped("      ", step);
                }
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
            let cause = run.known_causes.iter().find(|cause| cause.issue == issue.name);
            let when = cause.map(|cause| format!("met at {}", format_seconds(cause.at)));
            self.heading(&format!("Known issue: {}", issue.name), &when.unwrap_or_default());
            self.text.push_str(&issue.render("  ", self.style));
            match run.accepted.iter().find(|violation| violation.kind.known() == Some(issue)) {
                Some(Violation { invariant, at, message, .. }) => {
                    let observed = format!("{invariant} at {}: {message}", format_seconds(*at));
                    self.wrapped("  after it    ", &observed);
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
            // Add the colour after wrapping, because escape sequences would count as characters.
            self.text.push_str(&text.replacen(word, &self.style.paint(paint, word), 1));
        }
    }

    /// Writes each outage under the name that expectations use, with the one that it matches.
    fn outages(&mut self) {
        let run = self.run;
        if run.impact.outages.is_empty() {
            return;
        }

        self.heading("Outages", "");
        let mut rows = Vec::new();
        for outage in &run.impact.outages {
            let length = match outage.to {
                Some(to) => format_seconds(to - outage.from),
                None => "until end".to_owned(),
            };
            let cells = [
                &outage.operation,
                &format_seconds(outage.from),
                &length,
                outage.symptom.words(),
                outage.expected.as_deref().unwrap_or(NOT_LISTED),
            ];
            rows.push(cells.map(escape_control_chars).to_vec());
        }
        let columns = ["operation", "start", "duration", "symptom", "expected"];
        self.text.push_str(&table(columns, rows, self.style));
    }

    /// Writes one line per client and per reader (a consumer group or standalone consumer).
    fn clients(&mut self) {
        let Run { clients, readers, .. } = self.run;
        if clients.is_empty() {
            return;
        }
        self.heading("Clients", "");
        let width = clients.iter().map(|client| client.operation.chars().count()).max();
        for client in clients {
            let name = pad_to(&escape_control_chars(&client.operation), width.unwrap_or(0));
            self.wrapped(&format!("  {name}  "), &client_summary(client));
        }
        for reader in readers {
            self.wrapped("  ", &reader_summary(reader));
        }
    }

    fn losses(&mut self) {
        let mut lines = Vec::new();
        for loss in &self.run.losses {
            let topic = &loss.topic;
            let rule = &loss.allowed_by;
            if loss.records == 0 {
                lines.push(format!(
                    "{topic}: no records lost (rule {rule} would have allowed a loss)"
                ));
                continue;
            }
            let records = pluralize(loss.records, "acknowledged record", "acknowledged records");
            lines.push(format!("{topic}: lost {records} (allowed by rule {rule})"));
        }
        if let Some(loss) = &self.run.metadata_loss {
            lines.push(metadata_loss(loss));
        }
        self.list("Data loss", &lines);
    }

    fn final_state(&mut self) {
        for state in self.run.final_state.iter().filter(|table| !table.rows.is_empty()) {
            self.heading("Final state", "");
            let mut rows = Vec::new();
            for row in &state.rows {
                rows.push(row.iter().map(|cell| escape_control_chars(cell)).collect());
            }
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

    let exceptions: Vec<_> = client
        .exceptions
        .iter()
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
        .map(|(result, names)| format!("{} {result}: {}", names.len(), Rule::join(names)))
        .collect()
}

/// The titles and lines of two sections: violations that an exemption kept from failing the run,
/// and periods in which invariants were not evaluated at all.
pub(crate) fn exemption_sections(run: &Run, is_complete: bool) -> [(&'static str, Vec<String>); 2] {
    [
        (EXEMPTED, exempt_periods(&run.exemptions, "Invariants", is_complete)),
        ("Not evaluated", exempt_periods(&run.exempt_periods, "Skipped invariants", is_complete)),
    ]
}

/// Formats one line per exempt period, with `label` before its invariants. Unless `is_complete` is
/// set, periods with the same exemption are merged and routine ones are omitted.
fn exempt_periods(all: &[ExemptPeriod], label: &str, is_complete: bool) -> Vec<String> {
    exemption_groups(all, is_complete).iter().map(|group| group.line(label)).collect()
}

fn exemption_groups(all: &[ExemptPeriod], is_complete: bool) -> Vec<ExemptionGroup> {
    let mut groups: Vec<Vec<&ExemptPeriod>> = Vec::new();
    for period in all.iter().filter(|period| is_complete || !period.is_routine) {
        match groups.iter_mut().find(|group| group[0].exemption == period.exemption) {
            Some(group) if !is_complete => group.push(period),
            _ => groups.push(vec![period]),
        }
    }
    groups.iter().map(|periods| ExemptionGroup::of(periods)).collect()
}

/// The phrases that describe one or more periods with the same exemption.
struct ExemptionGroup {
    subjects: String,
    when: String,
    reason: String,
    invariants: Vec<Rule>,
}

impl ExemptionGroup {
    fn of(periods: &[&ExemptPeriod]) -> Self {
        let mut invariants = Vec::new();
        for invariant in periods.iter().flat_map(|period| &period.invariants) {
            if !invariants.contains(invariant) {
                invariants.push(*invariant);
            }
        }

        let mut subjects = Vec::from_iter(periods.iter().flat_map(|period| &period.subject));
        subjects.sort();
        subjects.dedup();

        let mut reason = periods[0].reason.to_owned();
        let nouns = ["the node", "the broker", "the partition", "the client"];
        if subjects.len() > 1 && nouns.iter().any(|noun| reason.starts_with(noun)) {
            reason = reason.replacen("the", "each", 1);
        }
        let subjects =
            if subjects.is_empty() { "the cluster".to_owned() } else { first_names(&subjects, 3) };

        // If any period lasts until the end of the run, so does the group.
        let ends: Option<Vec<_>> = periods.iter().map(|period| period.to).collect();
        let to = ends.into_iter().flatten().max().map_or("the end".to_owned(), format_seconds);
        let from =
            format_seconds(periods.iter().map(|period| period.from).min().unwrap_or_default());
        let when = if from == to { format!("at {from}") } else { format!("from {from} to {to}") };
        Self { subjects, when, reason, invariants }
    }

    fn line(&self, label: &str) -> String {
        let Self { subjects, when, reason, invariants } = self;
        format!("{subjects}, {when}: {reason}. {label}: {}", first_names(invariants, 3))
    }

    fn summary(&self) -> String {
        format!("{} for {}: {}", first_names(&self.invariants, 1), self.subjects, self.reason)
    }
}

/// Formats a reader's totals: `group billing read 507 of 509 committed records from orders, 2
/// unread`.
pub(crate) fn reader_summary(reader: &ReaderSummary) -> String {
    let committed = group_digits(reader.committed);
    let share = if reader.read == reader.committed {
        "all".to_owned()
    } else {
        format!("{} of", group_digits(reader.read))
    };
    let name = reader_name(reader);
    let topic = &reader.topic;
    let mut text = match (reader.committed, reader.read) {
        (0, 0) if reader.resets_to_end => {
            format!("{name} read nothing, because {topic} has no new committed records")
        }
        (0, 0) => format!("{name} read nothing, because {topic} has no committed records"),
        (1, 1) => format!("{name} read the only committed record from {topic}"),
        _ => format!("{name} read {share} {committed} committed records from {topic}"),
    };

    if reader.unread > 0 {
        text += &format!(", {} unread", group_digits(reader.unread));
    }
    if reader.skipped > 0 {
        text += &format!(", {} SKIPPED", group_digits(reader.skipped));
    }
    if reader.redelivered > 0 {
        text += &format!(", {} redelivered", group_digits(reader.redelivered));
    }
    text
}

/// The evidence for the verdict: `8 expectations; quorum, ISR and 43 other invariants`.
/// `None` if there is none, or if a guest's failure makes it irrelevant.
pub(crate) fn held(run: &Run) -> Option<String> {
    if run.guest_failure().is_some() {
        return None;
    }
    let mut parts = Vec::new();
    let met = run.expectations.iter().filter(|expectation| expectation.has_held()).count();
    let all = pluralize(run.expectations.len() as u64, "expectation", "expectations");
    if met < run.expectations.len() {
        parts.push(format!("{met} of {all}"));
    } else if met > 0 {
        parts.push(all);
    }
    if run.has_only_guests {
        return parts.pop();
    }

    let results = &run.invariants;
    let mut others = results.held.len();
    let mut names = Vec::new();
    for (name, members) in INVARIANT_GROUPS {
        let count = members.iter().filter(|member| results.held.contains(member)).count();
        // Naming a group claims that it held, so none of its members may be violated.
        if count > 0 && !members.iter().any(|member| results.violated.contains(member)) {
            others -= count;
            names.push(name.to_owned());
        }
    }

    names.push(if names.is_empty() {
        pluralize(others as u64, "invariant", "invariants")
    } else {
        pluralize(others as u64, "other invariant", "other invariants")
    });
    parts.push(first_names(&names, names.len()));
    if !results.partly_evaluated.is_empty() {
        parts.push(format!("{} more in part", results.partly_evaluated.len()));
    }
    Some(parts.join("; "))
}
