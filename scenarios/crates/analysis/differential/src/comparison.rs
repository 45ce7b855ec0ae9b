//! Compares simulated runs with runs on real Kafka.
//!
//! A real run has the *same order* as a simulated run if both have the same facts for every
//! subject, in the same order, and the simulated run fails whenever the real run does. Facts about
//! different subjects may interleave in any way. *Times* are measured from the preceding step and
//! compared with those of the matching seeds.

use std::collections::BTreeSet;
use std::fmt;

use report::run::Verdict;
use serde::Serialize;

use crate::observation::{Fact, Observation, ObservedStep, RecordAccounting};

/// Times agree if their ranges overlap, or the gap is at most this percentage of the real time.
pub const TOLERANCE_PERCENT: u64 = 20;
/// Times also agree if the gap is at most this many ms, the natural jitter of real processes that
/// share a machine.
pub const RESOLUTION_MS: u64 = 500;
/// Waits shorter than this do not count as outages, so their length is unknown.
const OUTAGE_MIN_MS: u64 = history::waits::OUTAGE_MIN.as_millis();

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Agreement {
    Same,
    OtherTimes,
    OtherOrder,
}

#[derive(Clone, Debug, Serialize)]
pub struct Comparison {
    pub agreement: Agreement,
    /// One match per real run.
    pub matches: Vec<Match>,
    /// The compared times, in the order of the first real run.
    pub times: Vec<ComparedTime>,
}

/// The simulated runs that most closely match one real run.
#[derive(Clone, Debug, Serialize)]
pub struct Match {
    /// The indices of the simulated runs that differ from the real run in the fewest subjects.
    pub closest: Vec<usize>,
    /// How the real run differs from the first run in `closest`. Empty if the order is the same.
    pub differences: Vec<Difference>,
    /// Whether the real run has a failure that the first run in `closest` does not reproduce.
    pub misses_failure: bool,
    /// Whether the real run does not fail but all of the best-matching simulated runs do.
    pub is_unconfirmed: bool,
}

impl Match {
    pub fn has_same_order(&self) -> bool {
        self.differences.is_empty() && !self.misses_failure
    }
}

/// A subject's real and simulated facts, starting at the first difference.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Difference {
    pub subject: String,
    pub real: Vec<Fact>,
    pub simulated: Vec<Fact>,
}

#[derive(Clone, Debug, Serialize)]
pub struct ComparedTime {
    /// The step that the time is measured from, with its zero-based occurrence number. `None` for
    /// an outage before the first step.
    pub step: Option<(String, usize)>,
    pub subject: String,
    pub measure: Measure,
    pub real: Span,
    /// The simulated times; `None` if no seed reaches this point.
    pub simulated: Option<Span>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Measure {
    /// The time until the last of these facts occurs. The list is the subject's full history up to
    /// that point.
    Until(Vec<Fact>),
    /// The total length of the outages that start with the step.
    Outage,
}

/// The minimum and maximum of a set of values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Span {
    #[serde(serialize_with = "report::time::millis_as_seconds")]
    pub min: u64,
    #[serde(serialize_with = "report::time::millis_as_seconds")]
    pub max: u64,
}

impl Span {
    pub fn of(values: impl IntoIterator<Item = u64>) -> Option<Self> {
        values.into_iter().map(Self::single).reduce(Self::union)
    }

    pub(crate) fn single(value: u64) -> Self {
        Self { min: value, max: value }
    }

    fn union(self, other: Self) -> Self {
        Self { min: self.min.min(other.min), max: self.max.max(other.max) }
    }

    fn at_least(self, floor: u64) -> Self {
        Self { min: self.min.max(floor), max: self.max.max(floor) }
    }
}

/// Formats a range of times in ms, such as `8.1–9.0 s`.
impl fmt::Display for Span {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let min = format!("{:.1}", self.min as f64 / 1e3);
        let max = format!("{:.1}", self.max as f64 / 1e3);
        if min == max { write!(f, "{min} s") } else { write!(f, "{min}–{max} s") }
    }
}

impl ComparedTime {
    fn measures_same_as(&self, other: &Self) -> bool {
        self.step == other.step && self.subject == other.subject && self.measure == other.measure
    }

    /// Widens the ranges to include those of another real run.
    fn merge(&mut self, other: &Self) {
        self.real = self.real.union(other.real);
        self.simulated = match (self.simulated, other.simulated) {
            (Some(first), Some(second)) => Some(first.union(second)),
            (first, second) => first.or(second),
        };
    }

    /// The gap between the two ranges, and the real time nearest to the simulated range.
    fn gap(&self) -> Option<(u64, u64)> {
        let floor = if self.measure == Measure::Outage { OUTAGE_MIN_MS } else { 0 };
        let real = self.real.at_least(floor);
        let simulated = self.simulated?.at_least(floor);
        Some(if simulated.max < real.min {
            (real.min - simulated.max, real.min)
        } else {
            (simulated.min.saturating_sub(real.max), real.max)
        })
    }

    /// Whether the ranges overlap, or are within [`TOLERANCE_PERCENT`].
    pub fn is_within_tolerance(&self) -> bool {
        self.gap().is_some_and(|(gap, real)| 100 * gap <= TOLERANCE_PERCENT * real)
    }

    pub fn agrees(&self) -> bool {
        self.is_within_tolerance() || self.gap().is_some_and(|(gap, _)| gap <= RESOLUTION_MS)
    }
}

/// Compares each real run with the simulated runs.
///
/// # Panics
/// If `simulated` is empty.
pub fn compare(real: &[&Observation], simulated: &[Observation]) -> Comparison {
    let matches: Vec<_> = real.iter().map(|run| find_match(run, simulated)).collect();

    let mut times: Vec<ComparedTime> = Vec::new();
    for (run, found) in real.iter().zip(&matches) {
        let closest: Vec<_> = found.closest.iter().map(|index| &simulated[*index]).collect();
        for time in compare_times(run, &closest) {
            match times.iter_mut().find(|earlier| earlier.measures_same_as(&time)) {
                Some(earlier) => earlier.merge(&time),
                None => times.push(time),
            }
        }
    }

    // Every client has an entry for every step, even if no run has an outage there.
    times.retain(|time| {
        let longest = time.real.max.max(time.simulated.map_or(0, |span| span.max));
        time.measure != Measure::Outage || longest > 0
    });

    let agreement = if !matches.iter().all(Match::has_same_order) {
        Agreement::OtherOrder
    } else if times.iter().all(ComparedTime::agrees) {
        Agreement::Same
    } else {
        Agreement::OtherTimes
    };
    Comparison { agreement, matches, times }
}

/// The number of subjects that differ. A failure that the simulated run lacks counts as one more.
fn distance(real: &Observation, simulated: &Observation) -> usize {
    let subjects = differences(real, simulated).len();
    if simulated.accounts_for_failures_of(real) { subjects } else { subjects + 1 }
}

fn find_match(real: &Observation, simulated: &[Observation]) -> Match {
    let distances: Vec<_> = simulated.iter().map(|run| distance(real, run)).collect();
    let least = distances.iter().min().expect("some seeds were simulated");
    let closest: Vec<_> =
        (0..simulated.len()).filter(|index| distances[*index] == *least).collect();

    let first = &simulated[closest[0]];
    Match {
        differences: differences(real, first),
        misses_failure: !first.accounts_for_failures_of(real),
        is_unconfirmed: real.verdict != Verdict::Fail
            && closest.iter().all(|index| simulated[*index].verdict == Verdict::Fail),
        closest,
    }
}

fn differences(real: &Observation, simulated: &Observation) -> Vec<Difference> {
    let mut real = real.facts();
    let mut simulated = simulated.facts();
    let subjects: BTreeSet<_> = real.keys().chain(simulated.keys()).copied().collect();

    let mut differences = Vec::new();
    for subject in subjects {
        let mut real = real.remove(subject).unwrap_or_default();
        let mut simulated = simulated.remove(subject).unwrap_or_default();
        if real == simulated {
            continue;
        }
        let common = real.iter().zip(&simulated).take_while(|(left, other)| left == other).count();
        differences.push(Difference {
            subject: subject.to_owned(),
            real: real.split_off(common),
            simulated: simulated.split_off(common),
        });
    }
    differences
}

/// Pairs each time in a real run with the corresponding times in the simulated runs.
fn compare_times(real: &Observation, simulated: &[&Observation]) -> Vec<ComparedTime> {
    let mut times = Vec::new();
    // The time from the preceding step to each change.
    for (index, change) in real.changes.iter().enumerate() {
        let Some(step) = real.steps.iter().rposition(|step| step.at <= change.at) else { continue };
        let so_far =
            real.changes[..=index].iter().filter(|earlier| earlier.subject == change.subject);
        let facts: Vec<_> = so_far.map(|change| change.fact.clone()).collect();
        let key = step_key(&real.steps, step);
        let others = Span::of(simulated.iter().filter_map(|run| {
            let reached_at = time_of(run, &change.subject, &facts)?;
            Some(reached_at.saturating_sub(find_step(run, &key)?.at))
        }));
        times.push(ComparedTime {
            step: Some(key),
            subject: change.subject.clone(),
            measure: Measure::Until(facts),
            real: Span::single(change.at - real.steps[step].at),
            simulated: others,
        });
    }

    // Each client's outages before the first step, and after every step.
    let steps = (0..real.steps.len()).map(|index| Some(step_key(&real.steps, index)));
    for step in [None].into_iter().chain(steps) {
        for (index, client) in real.clients.iter().enumerate() {
            let others = simulated
                .iter()
                .map(|run| unavailable_for(run, &run.clients[index], step.as_ref()));
            times.push(ComparedTime {
                step: step.clone(),
                subject: client.name.clone(),
                measure: Measure::Outage,
                real: Span::single(unavailable_for(real, client, step.as_ref())),
                simulated: Span::of(others),
            });
        }
    }
    times
}

pub(crate) fn step_key(steps: &[ObservedStep], index: usize) -> (String, usize) {
    let id = &steps[index].id;
    (id.clone(), steps[..index].iter().filter(|step| step.id == *id).count())
}

fn find_step<'a>(run: &'a Observation, key: &(String, usize)) -> Option<&'a ObservedStep> {
    let (id, occurrence) = key;
    run.steps.iter().filter(|step| step.id == *id).nth(*occurrence)
}

/// The time of the last of `facts`, if the subject's history starts with exactly these facts.
fn time_of(run: &Observation, subject: &str, facts: &[Fact]) -> Option<u64> {
    let changes = run.changes.iter().filter(|change| change.subject == subject).take(facts.len());
    if changes.clone().map(|change| &change.fact).ne(facts) {
        return None;
    }
    Some(changes.last()?.at)
}

/// The total length of a client's outages that start with `step`. An outage starts with its oldest
/// record, which may have been sent just before the step.
fn unavailable_for(
    run: &Observation,
    client: &RecordAccounting,
    step: Option<&(String, usize)>,
) -> u64 {
    let mut total_ms = 0;
    for outage in &client.outages {
        let index = run.steps.iter().rposition(|step| step.at <= outage.from + RESOLUTION_MS);
        let preceding_step = index.map(|index| step_key(&run.steps, index));
        if preceding_step.as_ref() == step {
            total_ms += outage.to.unwrap_or(run.end).saturating_sub(outage.from);
        }
    }
    total_ms
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observation::{Failure, ObservedChange, ObservedOutage};

    /// A run in which a broker is killed at 10 s. A producer waits until the broker is fenced,
    /// `fenced_after` ms later.
    fn run(fenced_after: u64) -> Observation {
        let at = 10_000 + fenced_after;
        let outages = vec![ObservedOutage { from: 9_950, to: Some(at) }];
        Observation {
            verdict: Verdict::Pass,
            failures: Vec::new(),
            inconclusive_reasons: Vec::new(),
            unmet: Vec::new(),
            end: 60_000,
            steps: vec![ObservedStep { at: 10_000, id: "down".into(), action: "kill".into() }],
            changes: vec![ObservedChange { at, subject: "kafka-1".into(), fact: Fact::Fenced }],
            clients: vec![RecordAccounting { name: "p".into(), outages, ..Default::default() }],
        }
    }

    fn agreement(real: &Observation, simulated: &[Observation]) -> Agreement {
        compare(&[real], simulated).agreement
    }

    #[test]
    fn times_agree_within_20_percent_of_the_real_time() {
        for (simulated, expected) in [
            ([7_000, 12_000], Agreement::Same),
            ([8_000, 8_100], Agreement::Same),
            ([7_000, 7_900], Agreement::OtherTimes),
            ([12_100, 30_000], Agreement::OtherTimes),
        ] {
            assert_eq!(agreement(&run(10_000), &simulated.map(run)), expected, "{simulated:?}");
        }
    }

    #[test]
    fn a_single_seed_must_match_all_facts() {
        let mut loses = run(9_000);
        loses.clients[0].lost = 2;
        let mut returns = run(9_000);
        returns.changes.push(ObservedChange {
            at: 30_000,
            subject: "kafka-1".into(),
            fact: Fact::Registered,
        });
        let mut both = returns.clone();
        both.clients[0].lost = 7;
        assert_eq!(agreement(&both, &[loses.clone(), returns]), Agreement::OtherOrder);
        assert_eq!(agreement(&loses, &[both, run(9_000), loses.clone()]), Agreement::Same);
    }

    #[test]
    fn timings_from_seeds_with_different_facts_are_ignored() {
        let mut other = run(9_000);
        other.clients[0].duplicated = 1;
        assert_eq!(agreement(&run(9_000), &[other, run(2_000)]), Agreement::OtherTimes);
    }

    #[test]
    fn a_failed_expectation_matches_only_the_same_expectation() {
        let failing = |expectation: &str| Observation {
            verdict: Verdict::Fail,
            failures: vec![Failure {
                invariant: "expect".into(),
                message: "the condition is false at the end of the run".into(),
                expectation: Some(expectation.into()),
                known: None,
            }],
            ..run(9_000)
        };
        let real = failing("finally `lost(t) = 0`");
        let other = failing("finally `acked(p) = 3`");
        assert_eq!(agreement(&real, &[run(9_000), other]), Agreement::OtherOrder);
        assert_eq!(agreement(&real, std::slice::from_ref(&real)), Agreement::Same);
    }

    #[test]
    fn a_simulation_that_passes_does_not_match_a_real_failure() {
        let mut real = run(9_000);
        real.failures.push(Failure {
            invariant: "leader-from-isr".into(),
            message: "".into(),
            expectation: None,
            known: None,
        });
        assert_eq!(agreement(&real, &[run(9_000)]), Agreement::OtherOrder);
        assert_eq!(agreement(&run(9_000), &[real]), Agreement::Same);
    }
}
