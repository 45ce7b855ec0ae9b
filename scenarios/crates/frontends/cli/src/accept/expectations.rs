//! Converts observed outages into expectations, with margins that allow for other seeds.

use machine::{SortedMap, SortedSet};
use report::run::Run;
use report::time::Micros;
use scenario::Scenario;
use scenario::action::ActionKind;
use toml_edit::InlineTable;

/// An operation that started up to this many µs before a step counts as in flight when the step
/// ran.
const IN_FLIGHT_MICROS: u64 = 1_000_000;
const SECOND: u64 = 1_000_000;

/// The key by which outages are grouped. Steps are indices; `None` is the start of the run.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct OutageKey {
    operation: String,
    begins_after: Option<usize>,
    ends: OutageEnding,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum OutageEnding {
    Never,
    After(Option<usize>),
}

/// The step that a time is relative to. The default is the start of the run.
#[derive(Default)]
struct StepAnchor {
    step: Option<usize>,
    at_micros: u64,
}

/// The start and end times of one kind of outage, in µs after the preceding step.
#[derive(Default)]
struct OutageTimes {
    begins: Vec<u64>,
    ends: Vec<u64>,
    seeds: SortedSet<u64>,
}

/// Returns `expect.outage` entries for all outages that the scenario does not expect yet. `runs`
/// are runs of the scenario with different seeds.
pub fn expectations_for(scenario: &Scenario, runs: &[Run]) -> Vec<InlineTable> {
    let mut groups: SortedMap<OutageKey, OutageTimes> = SortedMap::new();
    for run in runs {
        for (operation, incident) in run.impact.unavailable_operations() {
            if incident.is_expected {
                continue;
            }
            let from = incident.period.from.micros();
            let begin = last_step_until(scenario, run, from + IN_FLIGHT_MICROS);
            let (ends, end_offset) = match incident.period.to.map(Micros::micros) {
                Some(to) => {
                    let end = last_step_until(scenario, run, to);
                    (OutageEnding::After(end.step), Some(to - end.at_micros))
                }
                None => (OutageEnding::Never, None),
            };

            let key = OutageKey { operation, begins_after: begin.step, ends };
            let times = groups.entry(key).or_default();
            // An operation that was in flight has started before its step.
            times.begins.push(from.saturating_sub(begin.at_micros));
            if let Some(offset) = end_offset {
                times.ends.push(offset);
            }
            times.seeds.insert(run.seed);
        }
    }
    groups.iter().map(|(outage, times)| expectation(scenario, runs, outage, times)).collect()
}

/// The last step that was executed at or before `until_micros`.
fn last_step_until(scenario: &Scenario, run: &Run, until_micros: u64) -> StepAnchor {
    let mut last = StepAnchor::default();
    for (index, step) in scenario.steps.iter().enumerate() {
        let mut executions = run.steps.iter().filter(|executed| {
            executed.id == step.id.value && executed.at.micros() <= until_micros
        });
        // A run lists every stop and start of a rolling restart, but expectation times are relative
        // to the first of them.
        let is_roll = matches!(step.action.kind, ActionKind::Roll(_));
        let executed = if is_roll { executions.next() } else { executions.next_back() };
        if let Some(executed) = executed
            && executed.at.micros() >= last.at_micros
        {
            last = StepAnchor { step: Some(index), at_micros: executed.at.micros() };
        }
    }
    last
}

fn expectation(
    scenario: &Scenario,
    runs: &[Run],
    outage: &OutageKey,
    times: &OutageTimes,
) -> InlineTable {
    let begin_step = step_id(scenario, outage.begins_after);
    let is_repeated = runs.iter().any(|run| {
        run.steps.iter().filter(|step| Some(step.id.as_str()) == begin_step).count() > 1
    });
    // An outage that did not occur in every run may not occur with other seeds either.
    // After a repeated step, `begins` would require it for every repetition.
    let key = if times.seeds.len() == runs.len() && !is_repeated { "begins" } else { "may-begin" };
    let begins = window(begin_step, &times.begins);
    let ends = match outage.ends {
        OutageEnding::After(step) => window(step_id(scenario, step), &times.ends),
        OutageEnding::Never => "never".to_owned(),
    };
    InlineTable::from_iter([("operation", &outage.operation), (key, &begins), ("ends", &ends)])
}

fn step_id(scenario: &Scenario, step: Option<usize>) -> Option<&str> {
    step.map(|index| scenario.steps[index].id.value.as_str())
}

/// Formats a time window around the measured times, in whole seconds after `step`. Each bound has a
/// margin of 25 %, and at least 1 s below and 2 s above.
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
