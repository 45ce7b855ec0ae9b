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
    text += "\nEvents, timed from the preceding step\n";
    text += &table(["", "", "real", "simulated", ""], time_rows(&real.run, &comparison), style);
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
    let line = style.wrap_after(&format!("{word}  "), &text);
    line.replacen(word, &style.paint(paint, word), 1)
}

/// Describes the worst verdict, using the first run that has it.
pub fn verdict(runs: &[&Observation]) -> String {
    let worst = runs.iter().rev().max_by_key(|run| (run.breaks_guarantee(), run.verdict));
    let worst = worst.expect("there is a run");
    let Some(failure) = worst.main_failure() else {
        return match worst.verdict {
            Verdict::Pass => "PASS".to_owned(),
            _ => format!("INCONCLUSIVE: {}", worst.inconclusive_reasons.join("; ")),
        };
    };
    let alike = runs
        .iter()
        .filter(|run| run.failures.iter().any(|other| other.invariant == failure.invariant));
    let count = alike.count();
    let share = if count < runs.len() {
        format!(" in {count} of {} runs", runs.len())
    } else {
        String::new()
    };
    let known = worst.failures.iter().find_map(|failure| failure.known.as_ref());
    let known = known.map(|name| format!(" (known issue {name})")).unwrap_or_default();
    format!("FAIL{share}, {}: {}{known}", failure.invariant, failure.message)
}

fn difference_row(difference: &Difference) -> Vec<String> {
    let next =
        |facts: &[Fact]| facts.first().map_or("no further event".to_owned(), Fact::to_string);
    vec![subject_label(&difference.subject), next(&difference.real), next(&difference.simulated)]
}

/// Shortens `step step-3` to `step-3` for display. Recordings store the full form.
fn subject_label(subject: &str) -> String {
    subject.strip_prefix("step ").filter(|id| id.starts_with("step-")).unwrap_or(subject).to_owned()
}

/// Describes in one line where a real run first differs from its closest seed.
pub fn first_difference(found: &Match) -> Option<String> {
    let Some(difference) = found.differences.first() else {
        return found
            .misses_failure
            .then(|| "the real run has a failure that no simulated run reproduces".to_owned());
    };
    let [subject, real, simulated] = &difference_row(difference)[..] else { return None };
    Some(format!("{subject} (real: {real}; simulated: {simulated})"))
}

/// Formats one compared time as a table row: the subject, what is measured, the real time and the
/// simulated time.
pub fn time_cells(time: &ComparedTime) -> [String; 4] {
    let span = |span: Span| match time.measure {
        Measure::Outage if span.max == 0 => "none".to_owned(),
        _ => span.to_string(),
    };
    let what = match &time.measure {
        Measure::Until(facts) => {
            facts.last().expect("a timed measure has at least one fact").to_string()
        }
        Measure::Outage => "outage".to_owned(),
    };
    let simulated = time.simulated.map_or("never".to_owned(), span);
    [subject_label(&time.subject), what, span(time.real), simulated]
}

fn time_rows(real: &Observation, comparison: &Comparison) -> Vec<Vec<String>> {
    let mut rows = Vec::new();
    for index in [None].into_iter().chain((0..real.steps.len()).map(Some)) {
        let key = index.map(|index| step_key(&real.steps, index));
        if let Some(step) = index.map(|index| &real.steps[index]) {
            let at = Span { min: step.at, max: step.at };
            rows.push(vec![format!("> at {at}"), step.action.clone()]);
        }
        let mut times: Vec<_> = comparison.times.iter().filter(|time| time.step == key).collect();
        let more = times.len().saturating_sub(ROWS_MAX);
        if more > 0 {
            times.sort_by_key(|time| (time.measure != Measure::Outage, time.agrees()));
        }
        for time in times.into_iter().take(ROWS_MAX) {
            let mark = if time.agrees() { "" } else { "differs" };
            rows.push(time_cells(time).into_iter().chain([mark.to_owned()]).collect());
        }
        if more > 0 {
            rows.push(vec![String::new(), format!("and {more} more")]);
        }
    }
    rows
}

fn record_rows(real: &Observation, simulated: &[&Observation]) -> Vec<Vec<String>> {
    type Count = fn(&RecordAccounting) -> u64;
    let counts: [(&str, Count); 4] = [
        ("acknowledged", |client| client.acknowledged),
        ("lost", |client| client.lost),
        ("duplicated", |client| client.duplicated),
        ("read", |client| client.read),
    ];
    let mut rows = Vec::new();
    for (index, client) in real.clients.iter().enumerate() {
        for (what, count) in counts {
            let span = Span::of(simulated.iter().map(|run| count(&run.clients[index])));
            let Span { min, max } = span.expect("there is a closest seed");
            let is_of_interest = what == "lost" && client.acknowledged > 0;
            if count(client) > 0 || max > 0 || is_of_interest {
                let to =
                    if min == max { String::new() } else { format!("–{}", group_digits(max)) };
                let real = group_digits(count(client));
                rows.push(vec![
                    client.name.clone(),
                    what.to_owned(),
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
    let unmet = real.run.unmet.iter();
    remarks.extend(unmet.map(|message| {
        format!("Expectation not met (written for another Kafka version or mode): {message}.")
    }));
    if let Some(load) = real.load.filter(|load| *load > BUSY_LOAD) {
        remarks.push(format!(
            "The machine was under heavy load ({load} processes per core), which may have caused \
             delays or timeouts on the real nodes."
        ));
    }
    if !real.unread.is_empty() {
        let names = first_names(&real.unread, 3);
        remarks.push(format!(
            "It is unknown whether {names} lost records, because reading the records back at the \
             end of the run failed."
        ));
    }
    remarks.extend(
        real.left_out
            .iter()
            .map(|part| format!("Skipped in both the real and simulated runs: {part}.")),
    );
    remarks
}
