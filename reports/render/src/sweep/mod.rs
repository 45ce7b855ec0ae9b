//! Formats a batch by failure rather than by seed, with a statistical upper bound on the failure
//! rate: for a terminal, and as JSON, Markdown and JUnit.

pub mod by_scenario;
mod document;

use std::collections::BTreeMap;

use report::batch::{Batch, FailureClass, FailureGroup, RunGroup, SweptFailure};
use report::known::UNEXPLAINED;
use report::run::Verdict;
use report::style::{escape_control_chars, first_names, group_digits, pluralize};
use serde_json::json;

pub use document::{markdown, page, render};

/// Formats the failure count and, if all runs passed, an upper bound on the failure rate.
pub fn bound(batch: &Batch) -> String {
    let runs = batch.runs();
    let inconclusive = batch.count(Verdict::Inconclusive);
    let failed = batch.count(Verdict::Fail);
    let mut counts =
        format!("{} of {} failed", group_digits(failed), pluralize(runs, "run", "runs"));
    if failed > 0 {
        counts += &format!(" ({})", percent(failed as f64 / runs as f64));
    }
    if inconclusive > 0 {
        counts += &format!("; {} inconclusive", group_digits(inconclusive));
    }
    if let Some(why) = batch.why_incomplete() {
        counts += &format!("; {why}");
    }
    if !batch.verdict().is_pass() {
        return counts + &caveats(batch);
    }

    // At this failure rate, this many consecutive passes have a probability of 5 %.
    let rate = 1.0 - 0.05_f64.powf(1.0 / runs as f64);
    // Never round an upper bound down.
    let rate = if rate >= 0.1 { (rate * 100.0 - 1e-9).ceil() / 100.0 } else { rate };
    format!("{counts} (failure rate below {} at 95 % confidence){}", percent(rate), caveats(batch))
}

/// What the verdict line must not leave out: lost records and known issues.
fn caveats(batch: &Batch) -> String {
    let counts = [
        (batch.totals.impact.runs_with_data_loss(), "lost records"),
        (batch.totals.impact.unknown_losses, "may have lost records"),
        (batch.totals.passed_with_known, "passed despite a known issue"),
    ];
    let counts = counts.into_iter().filter(|(runs, _)| *runs > 0);
    counts.map(|(runs, what)| format!("; {} {what}", pluralize(runs, "run", "runs"))).collect()
}

/// What was searched for and by which build, as pairs of a label and a text.
fn scope_rows(batch: &Batch) -> Vec<(&'static str, String)> {
    let are_equal = batch.scopes().windows(2).all(|pair| pair[0].1 == pair[1].1);
    let mut rows = Vec::new();
    for (title, scope) in batch.scopes() {
        if are_equal {
            rows = scope.rows();
            break;
        }
        rows.push(("Scenario", title.clone()));
        rows.extend(scope.rows());
    }
    rows.extend(batch.totals.builds().into_iter().map(|build| ("Build", build)));
    rows
}

/// The caveats that follow the verdict.
fn remarks(batch: &Batch) -> Vec<String> {
    let mut remarks = Vec::new();
    if batch.worst_class() == Some(FailureClass::Unexplained) {
        remarks.push("No expectation was violated, but an invariant was.".to_owned());
    }
    if batch.verdict().is_pass() && batch.totals.impact.runs_with_data_loss() > 0 {
        remarks.push("Use `--deny data-loss` to fail the runs that lose records.".to_owned());
    }
    if batch.totals.passed_with_known > 0 {
        remarks.push("Use `--deny known-issues` to fail the runs with a known issue.".to_owned());
    }
    remarks.extend(batch.totals.saved_runs.iter().map(|difference| format!("{difference}.")));
    for setting in &batch.totals.not_simulated {
        remarks.push(format!("Not simulated: {setting}."));
    }
    for (title, reason) in &batch.totals.skipped {
        remarks.push(format!("Not run: {title} ({reason})."));
    }
    remarks
}

/// The invariants that were not fully evaluated, and the exemptions that were used.
fn coverage_lines(batch: &Batch) -> Vec<String> {
    let mut lines = Vec::new();
    let never =
        batch.totals.not_evaluated.values().filter(|count| count.runs == batch.runs()).count()
            as u64;
    if never > 0 {
        let invariants = pluralize(never, "invariant", "invariants");
        lines.push(format!("{invariants} not exercised by any run (listed by `--json`)"));
    }
    if let Some((name, runs)) =
        batch.totals.partly_evaluated.iter().max_by_key(|(_, count)| count.runs)
    {
        let count =
            pluralize(batch.totals.partly_evaluated.len() as u64, "invariant", "invariants");

        lines.push(format!("{count} only partly evaluated, most often {name}, in {runs}"));
    }
    if batch.totals.runs_with_known_cause > 0 {
        let runs = pluralize(batch.totals.runs_with_known_cause, "run", "runs");
        lines.push(format!("{runs} met the cause of a known issue, which can hide a later bug"));
    }
    for (name, runs) in &batch.totals.exemptions {
        lines.push(format!("the exemption {name} applied in {runs}"));
    }
    if !batch.totals.unreached.is_empty() {
        let points =
            pluralize(batch.totals.unreached.len() as u64, "coverage point", "coverage points");
        lines.push(format!("{points} never reached: {}", first_names(&batch.totals.unreached, 4)));
    }
    lines
}

/// Formats the result as one line of JSON.
pub fn to_json(batch: &Batch) -> serde_json::Value {
    let mut failures = Vec::new();
    for FailureGroup { failure, runs: group } in &batch.failures() {
        let SweptFailure { invariant, message, .. } = failure;
        failures.push(json!({
            "invariant": invariant,
            "message": message,
            "class": failure.class,
            "id": failure.key,
            "known_issue": failure.known_issue,
            "runs": group.count,
            "seeds": group.seeds,
            "reproduce": group.reproduce(),
            "shrink": group.simplest.as_ref().and_then(|run| run.report_command.as_ref()),
        }));
    }

    let mut known_issues = Vec::new();
    for (issue, group) in batch.totals.known_issues() {
        known_issues.push(json!({
            "issue": issue,
            "runs": group.count,
            "seeds": group.seeds,
            "reproduce": group.reproduce(),
        }));
    }

    json!({
        "verdict": batch.verdict(),
        "builds": batch.totals.builds(),
        "runs": batch.runs(),
        "incomplete": batch.why_incomplete(),
        "scopes": BTreeMap::from_iter(batch.scopes().to_vec()),
        "unreached_coverage_points": batch.totals.unreached,
        "failed_runs": batch.failed_runs(),
        "not_simulated": batch.totals.not_simulated,
        "impact": batch.totals.impact.to_json(),
        "runs_not_evaluating_invariant": batch.totals.not_evaluated,
        "runs_partly_evaluating_invariant": batch.totals.partly_evaluated,
        "runs_using_exemption": batch.totals.exemptions,
        "runs_meeting_known_cause": batch.totals.known_causes,
        "failures": failures,
        "known_issues": known_issues,
        "simulated_seconds": batch.totals.simulated_seconds,
        "cpu_seconds": batch.totals.cpu_seconds,
    })
}

/// Formats one GitHub Actions error annotation per failure group.
pub fn github_annotations(batch: &Batch) -> String {
    let mut annotations = String::new();
    for FailureGroup { failure, runs: group } in &batch.failures() {
        let (invariant, message) = (failure.title(), &failure.message);
        let text = format!("{message}\n{}", group.reproduce());
        let text = text.replace('%', "%25").replace('\r', "%0D").replace('\n', "%0A");
        annotations += &format!("::error title=rehearsal {invariant}::{text}\n");
    }
    annotations
}

/// Formats a JUnit report with one test case per failure group, one skipped test case per known
/// issue that failed no run, and one test case for all passing runs.
pub fn junit(batch: &Batch) -> String {
    let passed = batch.runs() - batch.failed_runs();
    let groups = batch.failures();
    let errors = usize::from(batch.why_incomplete().is_some());
    let mut accepted = batch.totals.known_issues();
    // A known issue that failed a run is listed as a failure, and not also as skipped.
    accepted.retain(|(issue, _)| groups.iter().all(|group| group.failure.key != issue.name));
    let mut not_run = batch.totals.skipped.clone();
    for claim in batch.scopes().iter().flat_map(|(_, scope)| &scope.not_applicable) {
        not_run.push((claim.clone(), "not applicable under random faults".to_owned()));
    }
    let skipped = accepted.len() + not_run.len();
    // All passed runs together form one test case.
    let tests = groups.len() + skipped + errors + usize::from(passed > 0);
    let failures = groups.len();
    let time = batch.totals.cpu_seconds;

    let mut text = format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites>\n  <testsuite \
             name=\"rehearsal\" tests=\"{tests}\" failures=\"{failures}\" errors=\"{errors}\" \
             skipped=\"{skipped}\" time=\"{time:.3}\">\n"
    );
    for found @ FailureGroup { failure, runs: group } in &batch.failures() {
        let SweptFailure { invariant, message, .. } = failure;
        let scenario = escape_xml(group.simplest.as_ref().map_or("all runs", |run| &run.scenario));
        let failure_key = escape_xml(&failure.key);
        let invariant = escape_xml(invariant);
        let message = escape_xml(message);
        let mut details = vec![format!("seeds {}", seeds_text(group))];
        details.push(group.reproduce().to_owned());
        if let Some((issue, _)) =
            batch.totals.known_issues().into_iter().find(|(issue, _)| issue.name == failure.key)
        {
            details.push(issue.paragraph());
        }
        if let Some(command) = found.report_command() {
            details.push(format!("{UNEXPLAINED} {command}"));
        }
        let details: Vec<_> = details.iter().map(|line| escape_xml(line)).collect();
        let details = details.join("\n");
        text.push_str(&format!(
            "    <testcase classname=\"{scenario}\" name=\"{failure_key}\">\n      <failure \
                 type=\"{invariant}\" message=\"{message}\">{details}</failure>\n    \
                 </testcase>\n"
        ));
    }

    for (issue, group) in accepted {
        let name = escape_xml(&issue.name);
        let description = escape_xml(&issue.paragraph());
        let seeds = seeds_text(group);
        let command = escape_xml(group.reproduce());
        text.push_str(&format!(
            "    <testcase classname=\"known issue\" name=\"{name}\">\n      <skipped \
                 message=\"{description}\">seeds {seeds}\n{command}</skipped>\n    </testcase>\n"
        ));
    }

    for (title, reason) in &not_run {
        let title = escape_xml(title);
        let reason = escape_xml(reason);
        text.push_str(&format!(
            "    <testcase classname=\"not run\" name=\"{title}\">\n      <skipped \
                 message=\"{reason}\"/>\n    </testcase>\n"
        ));
    }

    if let Some(why) = batch.why_incomplete() {
        let why = escape_xml(why);
        text.push_str(&format!(
            "    <testcase classname=\"rehearsal\" name=\"all runs completed\">\n      \
                 <error message=\"{why}\"/>\n    </testcase>\n"
        ));
    }
    if passed > 0 {
        let name = format!("{} passed{}", pluralize(passed, "run", "runs"), caveats(batch));
        text.push_str(&format!("    <testcase classname=\"rehearsal\" name=\"{name}\"/>\n"));
    }
    let notes = batch.totals.builds().into_iter().chain(batch.totals.saved_runs.iter().cloned());
    let notes = Vec::from_iter(notes.map(|note| escape_xml(&note))).join("\n");
    text + &format!("    <system-out>{notes}</system-out>\n  </testsuite>\n</testsuites>\n")
}

/// A JUnit report with one test case, for an analysis that has a single verdict. `details` is its
/// complete text, whose first line is the result.
pub fn junit_of_analysis(name: &str, verdict: Verdict, details: &str) -> String {
    let element = if verdict.is_pass() { "system-out" } else { "failure" };
    let failures = u8::from(!verdict.is_pass());
    let lines: Vec<_> = details.lines().map(escape_xml).collect();
    let message = match lines.first() {
        Some(line) if !verdict.is_pass() => format!(" message=\"{line}\""),
        _ => String::new(),
    };
    format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites>\n  <testsuite \
         name=\"rehearsal\" tests=\"1\" failures=\"{failures}\" errors=\"0\">\n    <testcase \
         classname=\"rehearsal\" name=\"{}\">\n      <{element}{}>{}</{element}>\n    \
         </testcase>\n  </testsuite>\n</testsuites>\n",
        escape_xml(name),
        message,
        lines.join("\n")
    )
}

fn seeds_text(group: &RunGroup) -> String {
    const SHOWN_MAX: usize = 8;
    let shown: Vec<_> = group.seeds.iter().take(SHOWN_MAX).map(u64::to_string).collect();
    let more = if group.seeds.len() > SHOWN_MAX { ", …" } else { "" };
    format!("{}{more}", shown.join(", "))
}

/// Formats a rate as a percentage. Values below 10 % are rounded up to one significant digit.
fn percent(rate: f64) -> String {
    let percent = rate * 100.0;
    if percent >= 10.0 {
        return format!("{percent:.0} %");
    }
    let digits = (-percent.max(1e-9).log10().floor()).max(0.0);
    let scale = 10_f64.powf(digits);
    let decimals = digits as usize;
    format!("{:.decimals$} %", (percent * scale).ceil() / scale)
}

fn escape_xml(text: &str) -> String {
    escape_control_chars(text)
        .replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
        .replace('"', "&quot;")
}
