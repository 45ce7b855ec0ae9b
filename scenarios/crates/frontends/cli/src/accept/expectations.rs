//! Converts observed outages into expectations, with margins that allow for other seeds.

use machine::{SortedMap, SortedSet};
use report::run::{ExecutedStep, Run};
use report::time::Micros;
use scenario::Scenario;
use scenario::action::ActionKind;
use toml_edit::InlineTable;

/// An operation that started up to this many µs before a step counts as in flight when the step
/// ran.
const IN_FLIGHT_MICROS: u64 = 1_000_000;
const SECOND: u64 = 1_000_000;

/// The key by which outages are grouped: the operation, the last step before the outage starts, and
/// the last step before it ends. Steps are indices; `None` is the start of the run. The outer
/// `None` of the last field means that the outage never ends.
type Kind = (String, Option<usize>, Option<Option<usize>>);

/// The start and end times of one kind of outage, in µs after the preceding step.
#[derive(Default)]
struct Times {
    begins: Vec<u64>,
    ends: Vec<u64>,
    seeds: SortedSet<u64>,
}

/// Returns `expect.outage` entries for all outages that the scenario does not expect yet. `runs`
/// are runs of the scenario with different seeds.
pub fn expectations_for(scenario: &Scenario, runs: &[Run]) -> Vec<InlineTable> {
    let mut kinds: SortedMap<Kind, Times> = SortedMap::new();
    for run in runs {
        let step_before = |at: u64, slack: u64| {
            let steps = scenario.steps.iter().enumerate().filter_map(|(index, step)| {
                let executed = |executed: &&ExecutedStep| {
                    executed.id == step.id.value && executed.at.micros() <= at + slack
                };
                // A run lists every stop and start of a rolling restart, but expectation times are
                // relative to the first of them.
                let is_roll = matches!(step.action.kind, ActionKind::Roll(_));
                let mut executions = run.steps.iter().filter(executed);
                let anchor = if is_roll { executions.next() } else { executions.next_back() };
                Some((anchor?.at.micros(), index))
            });
            steps.max()
        };
        let clients = run.impact.outages.iter().filter(|outage| outage.expected.is_none());
        let clients = clients.map(|outage| (outage.operation.clone(), outage.period()));
        let commits = run.impact.commit_outages.iter().filter(|outage| !outage.is_expected);
        let commits = commits.map(|outage| (outage.operation(), outage.period));
        for (operation, outage) in clients.chain(commits) {
            let from = outage.from.micros();
            let to = outage.to.map(Micros::micros);
            let begins = step_before(from, IN_FLIGHT_MICROS);
            let ends = to.map(|to| step_before(to, 0));
            let kind = (
                operation,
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
    let name = |step: Option<usize>| step.map(|index| scenario.steps[index].id.value.as_str());
    let entry = |((operation, begins, ends), times): (&Kind, &Times)| {
        // An outage that did not occur in every run may not occur with other seeds either.
        // After a repeated step, `begins` would require it for every repetition.
        let is_repeated = |run: &Run| {
            run.steps.iter().filter(|step| Some(step.id.as_str()) == name(*begins)).count() > 1
        };
        let key = if times.seeds.len() == runs.len() && !runs.iter().any(is_repeated) {
            "begins"
        } else {
            "may-begin"
        };
        let begins = window(name(*begins), &times.begins);
        let ends = match ends {
            Some(step) => window(name(*step), &times.ends),
            None => "never".to_owned(),
        };
        InlineTable::from_iter([("operation", operation), (key, &begins), ("ends", &ends)])
    };
    kinds.iter().map(entry).collect()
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
