//! Turns observed interruptions into expectations, with margins for other seeds.

use machine::{SortedMap, SortedSet};
use report::run::{ExecutedStep, Run};
use report::time::Micros;
use scenario::Scenario;
use toml_edit::InlineTable;

/// The maximum age in µs of an operation that was in flight when a step was executed.
const IN_FLIGHT_MICROS: u64 = 1_000_000;
const SECOND: u64 = 1_000_000;

/// An operation, the step before the interruption, and the step before its end. Steps are indices;
/// `None` is the start of the run.
type Kind = (String, Option<usize>, Option<Option<usize>>);

/// The times of interruptions of one kind, in µs after their steps.
#[derive(Default)]
struct Times {
    begins: Vec<u64>,
    ends: Vec<u64>,
    seeds: SortedSet<u64>,
}

/// The entries of `outage` for all interruptions that the scenario does not expect yet, as TOML
/// tables. `runs` are runs of the scenario with different seeds.
pub fn expectations_for(script: &Scenario, runs: &[Run]) -> Vec<InlineTable> {
    let mut kinds: SortedMap<Kind, Times> = SortedMap::new();
    for run in runs {
        let step_before = |at: u64, slack: u64| {
            let steps = script.steps.iter().enumerate().filter_map(|(index, step)| {
                let executed =
                    |one: &&ExecutedStep| one.id == step.id.value && one.at.micros() <= at + slack;
                Some((run.steps.iter().rfind(executed)?.at.micros(), index))
            });
            steps.max()
        };
        for outage in run.impact.outages.iter().filter(|outage| outage.expected.is_none()) {
            let from = outage.from.micros();
            let to = outage.to.map(Micros::micros);
            let begins = step_before(from, IN_FLIGHT_MICROS);
            let ends = to.map(|to| step_before(to, 0));
            let kind = (
                outage.operation.clone(),
                begins.map(|(_, step)| step),
                ends.map(|step| step.map(|(_, step)| step)),
            );
            let times = kinds.entry(kind).or_default();
            let since = |at: u64, step: Option<(u64, usize)>| {
                at.saturating_sub(step.map_or(0, |(step_at, _)| step_at))
            };
            times.begins.push(since(from, begins));
            if let (Some(to), Some(step)) = (to, ends) {
                times.ends.push(since(to, step));
            }
            times.seeds.insert(run.seed);
        }
    }
    let name = |step: Option<usize>| step.map(|index| script.steps[index].id.value.as_str());
    let entry = |((operation, begins, ends), times): (&Kind, &Times)| {
        // With other seeds, an interruption that did not happen in every run may not happen.
        let key = if times.seeds.len() == runs.len() { "begins" } else { "may-begin" };
        let begins = window(name(*begins), &times.begins);
        let ends = match ends {
            Some(step) => window(name(*step), &times.ends),
            None => "never".to_owned(),
        };
        InlineTable::from_iter([("operation", operation), (key, &begins), ("ends", &ends)])
    };
    kinds.iter().map(entry).collect()
}

/// A window around the measured times, in whole seconds after a step. It is extended by a quarter,
/// and by at least one second before and two seconds after.
fn window(step: Option<&str>, measured: &[u64]) -> String {
    let low = measured.iter().min().copied().unwrap_or_default();
    let high = measured.iter().max().copied().unwrap_or_default();
    let from = low.saturating_sub((low / 4).max(SECOND)) / SECOND;
    let to = high.saturating_add((high / 4).max(2 * SECOND)).div_ceil(SECOND);
    match step {
        None => format!("{from}s..{to}s"),
        Some(step) if from == 0 => format!("{step}..{step} + {to}s"),
        Some(step) => format!("{step} + {from}s..{step} + {to}s"),
    }
}
