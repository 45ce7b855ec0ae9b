//! Re-runs a scenario with changes, within a budget, and measures how much of an outage or
//! violation remains. Results are cached, so each variant runs only once.

use std::rc::Rc;
use std::time::Duration;

use cluster::Cluster;
use machine::SortedMap;
use report::diagnosis::Subject;
use report::run::{Outage, Run, Violation};
use runner::invariant_list::EXPECT;
use runner::{Engine, RunObserver};
use scenario::plan::Plan;

/// Waits shorter than this do not count as outages.
pub(super) const OUTAGE_MIN: Duration =
    Duration::from_micros(history::waits::OUTAGE_MIN.as_micros());

/// The event budget for all re-runs together, which takes about ten seconds of CPU time.
const EVENTS_MAX: u64 = 20_000_000;

/// The bounds on the number of re-runs, regardless of the size of the run.
const RERUNS: std::ops::RangeInclusive<u64> = 3..=200;

/// The number of re-runs with an application or Apache's code, where each takes seconds.
const SLOW_RERUNS: u64 = 6;

/// The minimum number of re-runs reserved for verification, which is enough for one mitigation.
const VERIFICATIONS_MIN: u64 = 8;

pub(super) struct Reruns<'a> {
    pub run: &'a Run,
    pub plan: &'a Plan,
    pub cluster: &'a Cluster,
    engine: &'a Engine,
    left: u64,
    /// The re-runs left for verification. This budget is separate, so that the search for causes
    /// cannot starve verification.
    verifications_left: u64,
    done: SortedMap<String, Rc<Rerun>>,
}

/// The subset of a re-run's results that the diagnosis needs.
pub(super) struct Rerun {
    outages: Vec<Outage>,
    /// All violations, including those that the scenario accepts.
    pub violations: Vec<Violation>,
    /// The number of acknowledged records lost.
    pub lost: u64,
    /// The number of ISR shrinks and leader changes.
    pub partition_changes: u64,
    end: Duration,
}

impl<'a> Reruns<'a> {
    pub fn new(run: &'a Run, plan: &'a Plan, cluster: &'a Cluster, engine: &'a Engine) -> Self {
        let left = match run.application {
            _ if !run.is_reproducible() => 0,
            Some(_) => SLOW_RERUNS,
            None if !engine.is_model() => SLOW_RERUNS,
            None => {
                (EVENTS_MAX / run.statistics.events.max(1)).clamp(*RERUNS.start(), *RERUNS.end())
            }
        };
        let verifications_left = if left == 0 { 0 } else { left.max(VERIFICATIONS_MIN) };
        Self { run, plan, cluster, engine, left, verifications_left, done: SortedMap::new() }
    }

    /// Re-runs with the given steps disabled. Returns `None` if the budget is exhausted.
    pub fn without(&mut self, ids: &[&str]) -> Option<Rc<Rerun>> {
        let mut ids: Vec<_> = ids.iter().map(|id| (*id).to_owned()).collect();
        ids.sort();
        self.with(&format!("without {ids:?}"), |plan, _| plan.left_out.extend(ids))
    }

    /// Re-runs with a change, using `name` as the cache key. Returns `None` if the budget is
    /// exhausted.
    pub fn with(
        &mut self,
        name: &str,
        change: impl FnOnce(&mut Plan, &mut Cluster),
    ) -> Option<Rc<Rerun>> {
        if !self.done.contains_key(name) {
            self.left = self.left.checked_sub(1)?;
            let excess = self.run_once(name, change);
            self.left = self.left.saturating_sub(excess);
        }
        self.done.get(name).cloned()
    }

    /// Like [`Self::with`], for a run that verifies a mitigation or a deciding setting.
    pub fn verifying(
        &mut self,
        name: &str,
        change: impl FnOnce(&mut Plan, &mut Cluster),
    ) -> Option<Rc<Rerun>> {
        if !self.done.contains_key(name) {
            self.verifications_left = self.verifications_left.checked_sub(1)?;
            let excess = self.run_once(name, change);
            self.verifications_left = self.verifications_left.saturating_sub(excess);
        }
        self.done.get(name).cloned()
    }

    /// Executes one re-run. Returns the number of extra re-runs to charge to the budget, which is
    /// non-zero if this one was much longer than the original run.
    fn run_once(&mut self, name: &str, change: impl FnOnce(&mut Plan, &mut Cluster)) -> u64 {
        let mut plan = self.plan.clone();
        let mut cluster = self.cluster.clone();
        change(&mut plan, &mut cluster);
        let run = self.engine.run(&plan, &cluster, &mut RunObserver::default());
        self.done.insert(name.to_owned(), Rc::new(Rerun::of(&run)));
        let usual = self.run.statistics.events.max(EVENTS_MAX / RERUNS.end());
        (run.statistics.events / usual).saturating_sub(1)
    }
}

impl Rerun {
    pub fn of(run: &Run) -> Self {
        Self {
            outages: run.impact.outages.clone(),
            violations: [&run.violations[..], &run.accepted].concat(),
            lost: run.impact.lost_records(),
            partition_changes: run.impact.isr_shrinks + run.impact.leader_changes,
            end: run.end(),
        }
    }

    /// The start and end of each outage of the same client that overlaps `from..=to`.
    fn overlapping(
        &self,
        outage: &Outage,
        from: Duration,
        to: Duration,
    ) -> impl Iterator<Item = (Duration, Duration)> {
        let own = self.outages.iter().filter(|other| other.operation == outage.operation);
        let times = own.map(|other| (other.from, other.to.unwrap_or(self.end)));
        times.filter(move |(begins, ends)| *begins <= to && from <= *ends)
    }

    /// For an outage in the original `run`, the total time for which the same client is unavailable
    /// in this re-run. Counts overlapping outages, from the start of the original outage onwards.
    /// Returns `None` if none overlap.
    pub fn unavailable(&self, outage: &Outage, run: &Run) -> Option<Duration> {
        let times = self.overlapping(outage, outage.from, outage.to.unwrap_or(run.end()));
        times.map(|(from, to)| to - from.max(outage.from)).reduce(|sum, length| sum + length)
    }

    /// Whether the client is also unavailable in this re-run at the start of the original outage.
    pub fn has_outage_at_start_of(&self, outage: &Outage) -> bool {
        let to = (outage.from + OUTAGE_MIN).min(outage.to.unwrap_or(Duration::MAX));
        self.overlapping(outage, outage.from, to).next().is_some()
    }

    /// The total duration of the outages of all clients.
    pub fn all_outages(&self) -> Duration {
        self.outages.iter().map(|outage| outage.to.unwrap_or(self.end) - outage.from).sum()
    }

    /// Whether a violation ended this re-run too early to evaluate the subject.
    pub fn fails_before(&self, subject: Subject, run: &Run) -> bool {
        let at = match subject {
            Subject::Outage(index) => run.impact.outages[index].to.unwrap_or(run.end()),
            Subject::Violation(index) => run.violations[index].at,
        };
        self.end < at && self.violations.iter().any(|violation| !violation.is_about_outages())
    }

    /// Whether an outage or violation of the original `run` is absent from this re-run.
    pub fn is_free_of(&self, subject: Subject, run: &Run) -> bool {
        match subject {
            _ if self.fails_before(subject, run) => false,
            Subject::Outage(index) => self.unavailable(&run.impact.outages[index], run).is_none(),
            Subject::Violation(index) => {
                let violation @ Violation { invariant, kind, .. } = &run.violations[index];
                // An invariant that is now violated in another way has not been fixed.
                let is_same = |other: &Violation| {
                    other.invariant == *invariant
                        && other.kind.known() == kind.known()
                        && (invariant != EXPECT.name || other.identity() == violation.identity())
                };
                !self.violations.iter().any(is_same)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_rerun_costs_more_of_the_budget_than_a_short_one() {
        let source = "name = 'x'\nduration = '5s'\n[cluster]\ncontrollers = 1\nbrokers = 1\n\
            topics = [{ name = 't' }]\n\
            [[clients]]\nid = 'p'\nproduce = { topic = 't', rate = '200/s' }";
        let scenario = scenario::parse(source, "x").expect("the scenario is valid");
        let cluster = scenario.build_cluster(None).expect("the scenario defines its own cluster");
        let plan = scenario::plan::make_plan(&scenario, &cluster, 1);
        let run = runner::run(&plan, &cluster, &mut RunObserver::default());
        let mut reruns = Reruns::new(&run, &plan, &cluster, &Engine::Model);
        let budget = reruns.left;
        reruns.with("short", |_, _| {});
        assert_eq!(reruns.left, budget - 1);
        reruns.with("long", |plan, _| plan.duration = machine::Duration::from_secs(500));
        assert!(reruns.left < budget - 2, "{} of {budget}", reruns.left);
    }
}
