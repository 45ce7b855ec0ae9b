//! A real run and its simulations side by side, for a terminal.

use invariants::{ALL_CHECKS, CHECKS_OF_REAL_RUNS};
use render::table::table;
use report::run::Verdict;
use report::style::{Paint, Style, first_names, group_digits, pluralize};

use crate::comparison::{
    Agreement, ComparedTime, Comparison, Difference, Match, Measure, Span, compare, step_key,
};
use crate::observation::{ClientBooks, Fact, Observation};
use crate::recording::Recording;

/// The most rows after one step, and the most differences. `--json` has all.
const ROWS_MAX: usize = 12;

/// A cluster that starts has this many processes for each of two cores.
const BUSY_LOAD: u32 = 3;

/// Returns the text and what it says.
pub fn side_by_side(
    real: &Recording,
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
        text += "\nWhere they part\n";
        let rows = found.differences.iter().take(ROWS_MAX).map(difference_row).collect();
        text += &table(["", "real", "simulated"], rows, style);
    }
    text += "\nWhat happened, and how long after each step\n";
    text += &table(["", "", "real", "simulated", ""], time_rows(&real.run, &comparison), style);
    if !real.run.clients.is_empty() {
        text += "\nRecords\n";
        text += &table(["", "", "real", "simulated"], record_rows(&real.run, &closest), style);
    }
    text += "\n";
    for remark in remarks(real) {
        text += &style.wrap_after("", &remark);
    }
    (text, comparison)
}

fn headline(
    real: &Recording,
    comparison: &Comparison,
    closest: &[&Observation],
    seeds: usize,
    style: &Style,
) -> String {
    let kafka = &real.kafka;
    let these = format!("{} of {}", closest.len(), pluralize(seeds as u64, "seed", "seeds"));
    let does = if closest.len() == 1 { "does" } else { "do" };
    let both_fail =
        real.run.verdict == Verdict::Fail && closest.iter().any(|run| run.verdict == Verdict::Fail);
    let times = if comparison.agreement == Agreement::Same { "" } else { ", with other times" };
    let (word, paint, text) = match comparison.agreement {
        Agreement::OtherOrder if both_fail => (
            "BOTH FAIL",
            Paint::Failure,
            format!(
                "Real Kafka {kafka} fails, but none of {seeds} seeds has exactly its facts and failures."
            ),
        ),
        Agreement::OtherOrder => (
            "DIFFERENT",
            Paint::Warning,
            format!("None of {seeds} seeds does what real Kafka {kafka} did."),
        ),
        _ if real.run.verdict == Verdict::Inconclusive => (
            "INCONCLUSIVE",
            Paint::Warning,
            format!(
                "Real Kafka {kafka} could not be judged in full, but has the facts of {these}."
            ),
        ),
        _ if comparison.matches[0].is_unconfirmed => (
            "NOT CONFIRMED",
            Paint::Warning,
            format!(
                "{these} have the facts of real Kafka {kafka}{times}, but only they fail. Their \
                 failure may be one that cannot be seen from outside."
            ),
        ),
        _ if both_fail => (
            "CONFIRMED",
            Paint::Failure,
            format!("Real Kafka {kafka} fails as {these} {does}{times}."),
        ),
        _ => ("SAME", Paint::Bold, format!("Real Kafka {kafka} does what {these} {does}{times}.")),
    };
    let line = style.wrap_after(&format!("{word}  "), &text);
    line.replacen(word, &style.paint(paint, word), 1)
}

/// That of the first run with the worst verdict.
pub fn verdict(runs: &[&Observation]) -> String {
    let worst = runs.iter().rev().max_by_key(|run| (run.breaks_guarantee(), run.verdict));
    let worst = worst.expect("there is a run");
    let Some(failure) = worst.main_failure() else {
        return match worst.verdict {
            Verdict::Pass => "PASS".to_owned(),
            _ => format!("INCONCLUSIVE: {}", worst.doubts.join("; ")),
        };
    };
    let alike = runs.iter().filter(|run| run.failures.iter().any(|it| it.check == failure.check));
    let count = alike.count();
    let share = if count < runs.len() { format!(" in {count} of them") } else { String::new() };
    let known = worst.failures.iter().find_map(|it| it.known.as_ref());
    let known = known.map(|name| format!(" (the known behaviour {name})")).unwrap_or_default();
    format!("FAIL{share}, {}: {}{known}", failure.check, failure.message)
}

fn difference_row(difference: &Difference) -> Vec<String> {
    let next = |facts: &[Fact]| facts.first().map_or("nothing more".to_owned(), Fact::to_string);
    vec![difference.subject.clone(), next(&difference.real), next(&difference.simulated)]
}

/// In one line, where a real run and its closest seed part.
pub fn first_difference(found: &Match) -> Option<String> {
    let Some(difference) = found.differences.first() else {
        return found.misses_failure.then(|| "a failure that no seed has".to_owned());
    };
    let [subject, real, simulated] = &difference_row(difference)[..] else { return None };
    Some(format!("{subject}: {real} (simulated: {simulated})"))
}

/// The subject, what is measured, and both times.
pub fn time_cells(time: &ComparedTime) -> [String; 4] {
    let span = |span: Span| match time.measure {
        Measure::Interruption if span.max == 0 => "no".to_owned(),
        _ => span.to_string(),
    };
    let what = match &time.measure {
        Measure::Until(facts) => facts.last().expect("it is the time of a fact").to_string(),
        Measure::Interruption => "is interrupted".to_owned(),
    };
    [time.subject.clone(), what, span(time.real), time.simulated.map_or("never".to_owned(), span)]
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
            times.sort_by_key(|time| (time.measure != Measure::Interruption, time.agrees()));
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
    type Count = fn(&ClientBooks) -> u64;
    let counts: [(&str, Count); 4] = [
        ("acknowledged", |client| client.acknowledged),
        ("lost", |client| client.lost),
        ("written twice", |client| client.duplicated),
        ("read", |client| client.read),
    ];
    let mut rows = Vec::new();
    for (index, client) in real.clients.iter().enumerate() {
        for (what, count) in counts {
            let span = Span::of(simulated.iter().map(|run| count(&run.clients[index])));
            let Span { min, max } = span.expect("some seeds come closest");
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

fn remarks(real: &Recording) -> Vec<String> {
    let mut remarks = vec![format!(
        "Evaluated on the real run: its expectations, and the {} of {} invariants that need no \
         internal broker state.",
        CHECKS_OF_REAL_RUNS.len(),
        ALL_CHECKS.len()
    )];
    let unmet = real.run.unmet.iter();
    remarks.extend(unmet.map(|it| format!("Unmet, but written for another platform: {it}.")));
    if let Some(load) = real.load.filter(|load| *load > BUSY_LOAD) {
        remarks.push(format!(
            "The machine was busy, with {load} processes for each core. Real nodes may have been \
             late or timed out for that reason."
        ));
    }
    if !real.unread.is_empty() {
        let names = first_names(&real.unread, 3);
        remarks.push(format!("Not read back at the end, so that losses are unknown: {names}."));
    }
    remarks.extend(real.left_out.iter().map(|it| format!("Left out on both sides: {it}.")));
    remarks
}
