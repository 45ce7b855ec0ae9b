//! The fault search for guests: one run for each fault before or after each of their calls.
//!
//! A run without faults shows the calls. A run with a fault may show further calls, those of a
//! recovery or a takeover, which then get a second fault.

mod attempt;

use std::collections::BTreeMap;

use cluster::Cluster;
use render::search::{PointOutcome, Search, TriedPoint};
use report::batch::SweptRun;
use report::run::Run;
use report::style::{Style, pluralize};
use runner::on_new_thread;
use scenario::build::{Builder, Step, kill};
use scenario::record;
use world::guests::CallPoint;

use self::attempt::{Attempt, Round, brief, describe, healed_at, stores_data};
use crate::execution::run_checked;
use crate::explanation::footer;
use crate::guest_code::Journal;
use crate::seeds::seeds_to_run;
use crate::test_case::{TestCase, warn};
use crate::{FailureKind, Scenario, ScenarioError, ScenarioFailure};

impl Scenario {
    #[track_caller]
    pub(crate) fn search_guests(&self) -> Result<Search, ScenarioFailure> {
        let cluster = self.cluster()?;
        let mut search = GuestSearch { servers: self.guests.servers(), ..GuestSearch::default() };
        let mut last = None;
        for seed in seeds_to_run(&self.seeds)? {
            let case = self.test_case(&cluster, &[], seed)?;
            let baseline = search.run(&case).map_err(|it| it.after_runs(search.passed.len()))?;
            last = Some((case, baseline));
        }

        let (case, baseline) = last.expect("there is a seed");
        let found = search.conclude(&case, baseline);
        if !found.verdict.is_pass() {
            let text = format!("{}\n{}", found.render(false, &Style::default()), footer(&case));
            return Err(ScenarioFailure::new(FailureKind::Search(Box::new(found)), text));
        }
        // A test that passes shows no report.
        found.notes.iter().for_each(|note| warn(note));
        Ok(found)
    }

    /// The calls at which random faults can be aimed. They come from one run, whatever the seed, in
    /// which each server restarts.
    #[track_caller]
    pub(crate) fn calls_of_guests(
        &self,
        cluster: &Cluster,
    ) -> Result<Vec<CallPoint>, ScenarioError> {
        let duration = self.scenario.duration.value;
        let restarts = self.guests.servers().into_iter().enumerate().map(|(index, server)| {
            let lasts = brief(duration);
            let at = duration.divided_by(4) + lasts.saturating_mul(index as u64 % 5 * 2);
            kill(&*server).at(at).lasting(lasts).best_effort(true)
        });
        let scenario =
            Builder::from(self.scenario.without_timeline()).steps(restarts).try_into()?;
        let case = self.test_case_of(scenario, cluster, 1)?.without_log();
        // The first run in a process may initialise a `static`, and differ from all later ones.
        on_new_thread(|| case.run());
        let (_, journal) = on_new_thread(|| Journal::record(|| case.run()));
        Ok(journal.call_points(healed_at(duration)))
    }
}

#[derive(Default)]
struct GuestSearch {
    servers: Vec<String>,
    /// Each point that a run has reached, with the results of the attempts at it.
    tried: Vec<(CallPoint, Vec<TriedPoint>)>,
    /// The calls of servers that store data in a run without faults.
    storing: Vec<CallPoint>,
    passed: Vec<SweptRun>,
    /// The attempts of this seed, by round and then in the order in which they were added.
    queue: BTreeMap<(Round, usize), Attempt>,
    added: usize,
    /// The indices in `tried` of the points that have attempts with this seed.
    queued: Vec<usize>,
}

impl GuestSearch {
    /// Searches one seed. Returns its run without further faults, unless a run fails.
    fn run(&mut self, case: &TestCase) -> Result<Run, ScenarioFailure> {
        let duration = case.scenario.duration.value;
        let (baseline, journal) = run_checked(case)?;
        self.passed.push(SweptRun::from(&baseline));
        self.queued.clear();
        let points = journal.call_points(healed_at(duration));
        self.add_attempts(&points, &[]);
        let is_storing = |it: &CallPoint| stores_data(it) && self.servers.contains(&it.guest);
        self.storing.extend(points.into_iter().filter(is_storing));

        while let Some((_, attempt)) = self.queue.pop_first() {
            let steps = attempt.steps(duration);
            let all_steps = attempt.earlier.iter().chain(&steps).cloned();
            let scenario = Builder::from(case.scenario.clone()).steps(all_steps).try_into()?;
            // Without the test's own steps, a shrunk run could fail for another reason.
            let is_chaos = case.scenario.steps.is_empty();
            let case = TestCase { scenario, is_chaos, ..case.clone() };
            let (run, journal) = on_new_thread(|| Journal::record(|| case.run()));
            if !run.verdict.is_pass() {
                return Err(ScenarioFailure::of_run(&case, run));
            }

            self.passed.push(SweptRun::from(&run));
            let has_fired = run.steps.iter().any(|it| it.id == attempt.id() && it.had_effect());
            let outcome = if has_fired { PointOutcome::Passed } else { PointOutcome::NotReached };
            let index = self.index_of(&attempt.point);
            self.tried[index].1.push(TriedPoint::new(attempt.title(), outcome));
            if attempt.earlier.is_empty() {
                self.add_attempts(&journal.call_points(healed_at(duration)), &steps);
            }
        }
        Ok(baseline)
    }

    /// Queues the attempts at those points of a run that are new. `steps` are the run's fault.
    fn add_attempts(&mut self, points: &[CallPoint], steps: &[Step]) {
        for point in points {
            if !self.servers.contains(&point.guest) {
                continue;
            }
            let index = self.index_of(point);
            if point.visits.is_empty() || self.queued.contains(&index) {
                continue;
            }
            self.queued.push(index);
            for attempt in Attempt::all_at(point, points, steps) {
                self.queue.insert((attempt.round, self.added), attempt);
                self.added += 1;
            }
        }
    }

    /// The index of a point in `tried`, to which it is added if necessary.
    fn index_of(&mut self, point: &CallPoint) -> usize {
        let found = self.tried.iter().position(|(other, _)| {
            (&other.name, other.place, other.is_in_recovery)
                == (&point.name, point.place, point.is_in_recovery)
        });
        found.unwrap_or_else(|| {
            self.tried.push((point.clone(), Vec::new()));
            self.tried.len() - 1
        })
    }

    /// The result if no run has failed. `baseline` is the run of the last seed without faults.
    fn conclude(mut self, case: &TestCase, baseline: Run) -> Search {
        let (hit, missed): (Vec<_>, Vec<_>) = self.tried.into_iter().partition(|(_, attempts)| {
            attempts.iter().any(|attempt| attempt.outcome == PointOutcome::Passed)
        });

        let mut gaps = Vec::new();
        if self.servers.is_empty() {
            gaps.push("faults are only injected into servers, so add a `guest_server`".to_owned());
        }
        self.servers.retain(|server| !hit.iter().any(|(point, _)| point.guest == *server));
        for server in &self.servers {
            gaps.push(format!(
                "no fault hit {server}, because it used no file, socket or client in the first \
                 half of the `duration`. Lengthen that, use `chaos()`, or make it a `guest_client`"
            ));
        }
        let is_hit = |point: &CallPoint| {
            hit.iter().any(|(it, _)| (it.place, it.operation) == (point.place, point.operation))
        };
        if let Some(point) = self.storing.iter().find(|point| !is_hit(point)) {
            gaps.push(format!(
                "no fault hit {}, which stores data. Faults end by half of the `duration`, so \
                 lengthen that, or make the call earlier",
                describe(point)
            ));
        }
        for point in &baseline.sometimes {
            if !self.passed.iter().any(|run| run.coverage_points.contains(point)) {
                gaps.push(format!("no run of the search reached the coverage point `{point}`"));
            }
        }
        let headline = gaps.first().cloned().unwrap_or_else(|| {
            let count = pluralize(hit.len() as u64, "point", "points");
            format!("the guests survived every fault at {count} before or after their calls")
        });

        let saved = record::record(&case.scenario, &case.cluster, &baseline, &case.cluster_files);
        let saved = record::saved_text(&saved);
        let mut found = Search::new(headline, baseline, saved, self.passed, gaps);
        found.points = hit.into_iter().flat_map(|(_, attempts)| attempts).collect();
        let missed = Vec::from_iter(missed.iter().map(|(point, _)| describe(point)));
        if !missed.is_empty() {
            let list = missed.join("\n  ");
            found.notes.push(format!(
                "faults end by half of the `duration`, so these calls had none:\n  {list}"
            ));
        }
        let missed =
            missed.into_iter().map(|title| TriedPoint::new(title, PointOutcome::NotReached));
        found.points.extend(missed);
        found
    }
}
