//! Repeats a run with changes, within a budget, and measures what is left of an interruption or a
//! violation. Each variant is run once, whoever asks for it.

use std::rc::Rc;
use std::time::Duration;

use cluster::Cluster;
use history::waits::INTERRUPTION_MIN;
use machine::SortedMap;
use report::diagnosis::Subject;
use report::run::{Outage, Run, Violation};
use runner::RunObserver;
use runner::check_list::EXPECT;
use scenario::plan::Plan;

/// A client that waits for less than this has no outage.
pub(super) const OUTAGE_MIN: Duration = Duration::from_micros(INTERRUPTION_MIN.as_micros());

/// The events of all repetitions together: some ten seconds of CPU time.
const EVENTS_MAX: u64 = 20_000_000;

/// So many repetitions are made of a run of any size, and no more than so many of a small one.
const RERUNS: std::ops::RangeInclusive<u64> = 3..=200;

/// With the processes of an application, each takes seconds.
const APPLICATION_RERUNS: u64 = 6;

/// Enough to verify one mitigation.
const VERIFICATIONS_MIN: u64 = 8;

pub(super) struct Reruns<'a> {
    pub run: &'a Run,
    pub plan: &'a Plan,
    pub cluster: &'a Cluster,
    left: u64,
    /// A second budget, so that looking for causes cannot prevent a verification.
    verifications_left: u64,
    done: SortedMap<String, Rc<Rerun>>,
}

/// What is kept of a repetition.
pub(super) struct Rerun {
    outages: Vec<Outage>,
    /// Including those that the scenario accepts.
    pub violations: Vec<Violation>,
    /// Acknowledged records.
    pub lost: u64,
    /// How often an ISR shrank or a leader changed.
    pub partition_changes: u64,
    end: Duration,
}

impl<'a> Reruns<'a> {
    pub fn new(run: &'a Run, plan: &'a Plan, cluster: &'a Cluster) -> Self {
        let left = match run.application {
            _ if !run.is_repeatable() => 0,
            Some(_) => APPLICATION_RERUNS,
            None => {
                (EVENTS_MAX / run.statistics.events.max(1)).clamp(*RERUNS.start(), *RERUNS.end())
            }
        };
        let verifications_left = if left == 0 { 0 } else { left.max(VERIFICATIONS_MIN) };
        Self { run, plan, cluster, left, verifications_left, done: SortedMap::new() }
    }

    /// The run in which the steps with these ids do nothing; `None` if the budget is spent.
    pub fn without(&mut self, ids: &[&str]) -> Option<Rc<Rerun>> {
        let mut ids: Vec<_> = ids.iter().map(|id| (*id).to_owned()).collect();
        ids.sort();
        self.with(&format!("without {ids:?}"), |plan, _| plan.left_out.extend(ids))
    }

    /// The run with a change, which `name` identifies; `None` if the budget is spent.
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

    /// Returns the number of further reruns that this one counts as, if it is much longer than the
    /// original run.
    fn run_once(&mut self, name: &str, change: impl FnOnce(&mut Plan, &mut Cluster)) -> u64 {
        let mut plan = self.plan.clone();
        let mut cluster = self.cluster.clone();
        change(&mut plan, &mut cluster);
        let run = runner::run(&plan, &cluster, &mut RunObserver::default());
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

    /// The interruptions of the same client that touch the time from `from` to `to`.
    fn touching(
        &self,
        outage: &Outage,
        from: Duration,
        to: Duration,
    ) -> impl Iterator<Item = (Duration, Duration)> {
        let own = self.outages.iter().filter(|one| one.operation == outage.operation);
        let times = own.map(|one| (one.from, one.to.unwrap_or(self.end)));
        times.filter(move |(begins, ends)| *begins <= to && from <= *ends)
    }

    /// For how long the client of an outage of `run` is interrupted from its beginning on, by
    /// interruptions that begin before its end. `None` if there is none.
    pub fn interrupted(&self, outage: &Outage, run: &Run) -> Option<Duration> {
        let times = self.touching(outage, outage.from, outage.to.unwrap_or(run.end()));
        times.map(|(from, to)| to - from.max(outage.from)).reduce(|sum, length| sum + length)
    }

    /// Whether the client is also interrupted when the outage begins.
    pub fn has_beginning_of(&self, outage: &Outage) -> bool {
        let to = (outage.from + OUTAGE_MIN).min(outage.to.unwrap_or(Duration::MAX));
        self.touching(outage, outage.from, to).next().is_some()
    }

    /// The time for which all clients together are interrupted.
    pub fn all_interruptions(&self) -> Duration {
        self.outages.iter().map(|one| one.to.unwrap_or(self.end) - one.from).sum()
    }

    /// Whether a failure has ended it before the subject could show.
    pub fn fails_before(&self, subject: Subject, run: &Run) -> bool {
        let at = match subject {
            Subject::Outage(index) => run.impact.outages[index].to.unwrap_or(run.end()),
            Subject::Violation(index) => run.violations[index].at,
        };
        self.end < at && self.violations.iter().any(|one| !one.is_about_outages())
    }

    /// Whether nothing is left of an interruption or a violation of `run`.
    pub fn is_free_of(&self, subject: Subject, run: &Run) -> bool {
        match subject {
            _ if self.fails_before(subject, run) => false,
            Subject::Outage(index) => self.interrupted(&run.impact.outages[index], run).is_none(),
            Subject::Violation(index) => {
                let violation @ Violation { check, kind, .. } = &run.violations[index];
                // An invariant that is now violated in another way has not been fixed.
                let is_same = |one: &Violation| {
                    one.check == *check
                        && one.kind.known() == kind.known()
                        && (check != EXPECT.name || one.identity() == violation.identity())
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
        let script = scenario::parse(source, "x").expect("it is valid");
        let cluster = script.build_cluster(None).expect("it defines its own cluster");
        let plan = scenario::plan::make_plan(&script, &cluster, 1);
        let run = runner::run(&plan, &cluster, &mut RunObserver::default());
        let mut reruns = Reruns::new(&run, &plan, &cluster);
        let budget = reruns.left;
        reruns.with("short", |_, _| {});
        assert_eq!(reruns.left, budget - 1);
        reruns.with("long", |plan, _| plan.duration = machine::Duration::from_secs(500));
        assert!(reruns.left < budget - 2, "{} of {budget}", reruns.left);
    }
}
