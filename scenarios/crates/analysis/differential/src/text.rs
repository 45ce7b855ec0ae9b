//! Renders a real run and its simulated runs side by side for the terminal.

use invariants::{ALL_INVARIANTS, REAL_RUN_INVARIANTS};
use render::table::table;
use report::run::Verdict;
use report::style::{Paint, Style, first_names, group_digits, pluralize};

use crate::comparison::{
    Agreement, ComparedTime, Comparison, Difference, Match, Measure, Span, compare, step_key,
};
use crate::observation::{Fact, Observation, RecordAccounting};
use crate::recording::RealRecording;

/// The maximum number of rows shown per step, and of differences shown. `--json` is not limited.
const ROWS_MAX: usize = 12;
/// The maximum number of unread partitions that a remark names.
const NAMES_MAX: usize = 3;

/// The load per core caused by cluster startup alone on a two-core machine. The report mentions any
/// higher load.
const BUSY_LOAD: u32 = 3;

/// Returns the report and the comparison that it is based on.
pub fn side_by_side(
    real: &RealRecording,
    simulated: &[Observation],
    style: &Style,
) -> (String, Comparison) {
    let comparison = compare(&[&real.run], simulated);
    let found = &comparison.matches[0];
    let closest: Vec<_> = found.closest.iter().map(|index| &simulated[*index]).collect();

    let mut text = headline(real, &comparison, &closest, simulated.len(), style);
    text += &style.wrap_after("  real       ", &verdict(&[&real.run]));
    text += &style.wrap_after("  simulated  ", &verdict(&closest));

    if !found.differences.is_empty() {
        text += "\nFirst differences\n";
        let rows = found.differences.iter().take(ROWS_MAX).map(difference_row).collect();
        text += &table(["", "real", "simulated"], rows, style);
    }

    let times = time_rows(&real.run, &comparison);
    if !times.is_empty() {
        text += "\nEvents, timed from the preceding step\n";
        text += &table(["", "", "real", "simulated", ""], times, style);
    }

    let records = record_rows(&real.run, &closest);
    if !records.is_empty() {
        text += "\nRecords\n";
        text += &table(["", "", "real", "simulated"], records, style);
    }

    text += "\n";
    for remark in remarks(real) {
        text += &style.wrap_after("", &remark);
    }
    (text, comparison)
}

fn headline(
    real: &RealRecording,
    comparison: &Comparison,
    closest: &[&Observation],
    seeds: usize,
    style: &Style,
) -> String {
    let kafka = &real.kafka;
    let these = format!(
        "{} of {}",
        closest.len(),
        pluralize(seeds as u64, "simulated run", "simulated runs")
    );
    let both_fail =
        real.run.verdict == Verdict::Fail && closest.iter().any(|run| run.verdict == Verdict::Fail);
    let times =
        if comparison.agreement == Agreement::Same { "" } else { ", but the timing differs" };

    let (word, paint, text) = match comparison.agreement {
        Agreement::OtherOrder if both_fail => (
            "BOTH FAIL",
            Paint::Failure,
            format!(
                "Real Kafka {kafka} and the simulation both fail, but no simulated run (out of \
                 {seeds}) has exactly the same events and failures."
            ),
        ),
        Agreement::OtherOrder => (
            "DIFFERENT",
            Paint::Warning,
            format!("No simulated run (out of {seeds}) matches the run on real Kafka {kafka}."),
        ),
        _ if real.run.verdict == Verdict::Inconclusive => (
            "INCONCLUSIVE",
            Paint::Warning,
            format!(
                "The run on real Kafka {kafka} could not be fully evaluated, but its events \
                 match {these}."
            ),
        ),
        _ if comparison.matches[0].is_unconfirmed => (
            "NOT CONFIRMED",
            Paint::Warning,
            format!(
                "The events on real Kafka {kafka} match {these}{times}. Only the simulation \
                 fails; its failure may not be externally observable."
            ),
        ),
        _ if both_fail => (
            "CONFIRMED",
            Paint::Failure,
            format!("Real Kafka {kafka} fails in the same way as {these}{times}."),
        ),
        _ => ("SAME", Paint::Bold, format!("Real Kafka {kafka} behaves like {these}{times}.")),
    };

    // Colour codes have no width, so they are added after wrapping.
    let line = style.wrap_after(&format!("{word}  "), &text);
    line.replacen(word, &style.paint(paint, word), 1)
}

/// Describes the worst verdict, using the first run that has it.
pub fn verdict(runs: &[&Observation]) -> String {
    // Reversed, because `max_by_key` returns the last of several maxima.
    let worst = runs.iter().rev().max_by_key(|run| (run.breaks_guarantee(), run.verdict));
    let worst = worst.expect("there is a run");
    let Some(failure) = worst.main_failure() else {
        return match worst.verdict {
            Verdict::Pass => "PASS".to_owned(),
            _ => format!("INCONCLUSIVE: {}", worst.inconclusive_reasons.join("; ")),
        };
    };

    let count = runs
        .iter()
        .filter(|run| run.failures.iter().any(|other| other.invariant == failure.invariant))
        .count();
    let share = if count < runs.len() {
        format!(" in {count} of {} runs", runs.len())
    } else {
        String::new()
    };
    let known = worst.failures.iter().find_map(|failure| failure.known.as_ref());
    let known = known.map(|name| format!(" (known issue {name})")).unwrap_or_default();
    format!("FAIL{share}, {}: {}{known}", failure.invariant, failure.message)
}

fn next_event(facts: &[Fact]) -> String {
    facts.first().map_or("no further event".to_owned(), Fact::to_string)
}

fn difference_row(difference: &Difference) -> Vec<String> {
    vec![
        subject_label(&difference.subject),
        next_event(&difference.real),
        next_event(&difference.simulated),
    ]
}

/// Shortens `step step-3` to `step-3` for display. Recordings store the full form.
fn subject_label(subject: &str) -> String {
    subject.strip_prefix("step ").filter(|id| id.starts_with("step-")).unwrap_or(subject).to_owned()
}

/// Describes in one line where a real run first differs from its closest seed.
pub fn first_difference(found: &Match) -> Option<String> {
    let Some(difference) = found.differences.first() else {
        if !found.misses_failure {
            return None;
        }
        return Some("the real run has a failure that no simulated run reproduces".to_owned());
    };
    let subject = subject_label(&difference.subject);
    let real = next_event(&difference.real);
    let simulated = next_event(&difference.simulated);
    Some(format!("{subject} (real: {real}; simulated: {simulated})"))
}

fn format_span(span: Span, measure: &Measure) -> String {
    match measure {
        Measure::Outage if span.max == 0 => "none".to_owned(),
        _ => span.to_string(),
    }
}

/// Formats one compared time as a table row: the subject, what is measured, the real time and the
/// simulated time.
pub fn time_cells(time: &ComparedTime) -> [String; 4] {
    let what = match &time.measure {
        Measure::Until(facts) => {
            facts.last().expect("a timed measure has at least one fact").to_string()
        }
        Measure::Outage => "outage".to_owned(),
    };
    let simulated =
        time.simulated.map_or("never".to_owned(), |span| format_span(span, &time.measure));
    [subject_label(&time.subject), what, format_span(time.real, &time.measure), simulated]
}

fn time_rows(real: &Observation, comparison: &Comparison) -> Vec<Vec<String>> {
    let mut rows = rows_of_step(None, comparison);
    for (index, step) in real.steps.iter().enumerate() {
        rows.push(vec![format!("> at {}", Span::single(step.at)), step.action.clone()]);
        rows.extend(rows_of_step(Some(step_key(&real.steps, index)), comparison));
    }
    rows
}

/// `step` is `None` for the time before the first step.
fn rows_of_step(step: Option<(String, usize)>, comparison: &Comparison) -> Vec<Vec<String>> {
    let mut rows = Vec::new();
    let mut times: Vec<_> = comparison.times.iter().filter(|time| time.step == step).collect();
    let more = times.len().saturating_sub(ROWS_MAX);
    if more > 0 {
        // Not all rows fit, so prefer outages, and then times that differ.
        times.sort_by_key(|time| (time.measure != Measure::Outage, time.agrees()));
    }

    for time in times.into_iter().take(ROWS_MAX) {
        let mark = if time.agrees() { "" } else { "differs" };
        rows.push(time_cells(time).into_iter().chain([mark.to_owned()]).collect());
    }
    if more > 0 {
        rows.push(vec![String::new(), format!("and {more} more")]);
    }
    rows
}

fn record_rows(real: &Observation, simulated: &[&Observation]) -> Vec<Vec<String>> {
    struct Row {
        label: &'static str,
        count: fn(&RecordAccounting) -> u64,
        /// Whether the row is shown for a client with acknowledged records even if it is zero.
        shows_zero: bool,
    }
    let kinds = [
        Row { label: "acknowledged", count: |client| client.acknowledged, shows_zero: false },
        Row { label: "lost", count: |client| client.lost, shows_zero: true },
        Row { label: "duplicated", count: |client| client.duplicated, shows_zero: false },
        Row { label: "read", count: |client| client.read, shows_zero: false },
    ];

    let mut rows = Vec::new();
    for (index, client) in real.clients.iter().enumerate() {
        for &Row { label, count, shows_zero } in &kinds {
            let span = Span::of(simulated.iter().map(|run| count(&run.clients[index])));
            let Span { min, max } = span.expect("there is a closest seed");
            let is_of_interest = shows_zero && client.acknowledged > 0;
            if count(client) > 0 || max > 0 || is_of_interest {
                let to =
                    if min == max { String::new() } else { format!("–{}", group_digits(max)) };
                let real = group_digits(count(client));
                rows.push(vec![
                    client.name.clone(),
                    label.to_owned(),
                    real,
                    group_digits(min) + &to,
                ]);
            }
        }
    }
    rows
}

fn remarks(real: &RealRecording) -> Vec<String> {
    let method = if real.is_on_simulated_clock {
        format!(
            "Apache's code ran on the simulated clock, where computation takes no time. Use \
             --wall-clock for real timings. For the full report: {}",
            real.command
        )
    } else {
        format!(
            "The real run was checked against the scenario's expectations and the {} invariants (out \
         of {}) that need no internal broker state.",
            REAL_RUN_INVARIANTS.len(),
            ALL_INVARIANTS.len()
        )
    };

    let mut remarks = vec![method];
    for message in &real.run.unmet {
        remarks.push(format!(
            "Expectation not met (written for another Kafka version or mode): {message}."
        ));
    }
    if let Some(load) = real.load
        && load > BUSY_LOAD
    {
        remarks.push(format!(
            "The machine was under heavy load ({load} processes per core), which may have caused \
             delays or timeouts on the real nodes."
        ));
    }
    if !real.unread.is_empty() {
        let names = first_names(&real.unread, NAMES_MAX);
        remarks.push(format!(
            "It is unknown whether {names} lost records, because reading the records back at the \
             end of the run failed."
        ));
    }
    for part in &real.left_out {
        remarks.push(format!("Skipped in both the real and simulated runs: {part}."));
    }
    remarks
}
