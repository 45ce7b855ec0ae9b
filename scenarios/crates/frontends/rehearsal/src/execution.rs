//! Runs a scenario with each of its seeds.

use std::error::Error;
use std::time::Duration;

use report::batch::Batch;
use report::run::{Run, Verdict};
use runner::on_new_thread;
use scenario::step::StepTime;

use crate::failure::or_panic;
use crate::guest_code::Journal;
use crate::seeds::{SEEDS_VARIABLE, is_replay, seeds_to_run};
use crate::test_case::{TestCase, divergence, warn};
use crate::{FailureKind, Scenario, ScenarioError, ScenarioFailure, Sim};

/// With guests, this many seeds run twice, and so does one in [`REPEAT_INTERVAL`] after them.
const REPEATED_SEEDS: usize = 3;
const REPEAT_INTERVAL: usize = 10;

/// Runs a case on the calling thread, and returns the run if it passes.
type Execute<'a> = &'a (dyn Fn(&TestCase) -> Result<Run, ScenarioFailure> + Sync);

impl Scenario {
    /// Runs the scenario with every seed and stops at the first failure.
    ///
    /// # Errors
    /// The first run whose verdict is not [`Verdict::Pass`], the reason why the runs together prove
    /// too little, or the reason why nothing could be run.
    #[track_caller]
    pub fn holds(&self) -> Result<PassedRuns, ScenarioFailure> {
        self.for_each_seed(&run_to_pass)
    }

    /// Like [`Self::holds`], but panics with the failure.
    #[track_caller]
    pub fn assert_holds(&self) -> PassedRuns {
        or_panic(self.holds())
    }

    /// Runs the scenario with every seed, and returns all runs. **A failed run is not an error**,
    /// so the test must examine them.
    ///
    /// # Errors
    /// The cluster files or the seeds are invalid, or the scenario refers to something that does
    /// not exist in the cluster.
    #[track_caller]
    pub fn run_unchecked(&self) -> Result<Vec<Run>, ScenarioError> {
        let cluster = self.cluster()?;
        let calls = self.calls(&cluster)?;
        let mut runs = Vec::new();
        for seed in seeds_to_run(&self.seeds)? {
            let case = self.test_case(&cluster, &calls, seed)?;
            runs.push(on_new_thread(|| case.run()));
        }
        Ok(runs)
    }

    /// Starts one run that the test controls step by step. `REHEARSAL_SEED` overrides `seed`. For
    /// several seeds or with guests, use [`Self::drive`].
    ///
    /// # Errors
    /// The scenario needs [`Self::drive`], its cluster files are invalid, or it refers to something
    /// that does not exist in the cluster.
    #[track_caller]
    pub fn start(&self, seed: u64) -> Result<Sim, ScenarioError> {
        let (seed, last) = seeds_to_run(&(seed..=seed))?.into_inner();
        if seed != last {
            warn(&format!("`start` runs only seed {seed} of {SEEDS_VARIABLE}; `drive` runs all"));
        }
        let case = self.test_case(&self.cluster()?, &[], seed)?;
        let unsupported = if case.has_guests() {
            "guests, which need a thread of their own"
        } else if self.seeds.start() != self.seeds.end() {
            "several seeds"
        } else if !self.scenario.expect.sometimes.is_empty() {
            "a `sometimes` expectation, which is about several seeds"
        } else {
            return Ok(Sim::new(case));
        };
        let message = format!("`start` cannot run a scenario with {unsupported}");
        Err(ScenarioError::in_setup(message).with_help("use `drive(|sim| …)`").at_caller())
    }

    /// Calls `test` with a new [`Sim`] for every seed, and finishes each run. `test` can use
    /// a `guest::Shared`. With guests, it is called twice for some seeds.
    ///
    /// # Panics
    /// If `test` returns an error, and otherwise like [`Self::assert_holds`].
    #[track_caller]
    pub fn drive(
        &self,
        test: impl Fn(&mut Sim) -> Result<(), Box<dyn Error>> + Sync,
    ) -> PassedRuns {
        or_panic(self.for_each_seed(&|case| {
            let mut sim = Sim::new(case.clone());
            if let Err(error) = test(&mut sim) {
                assert!(sim.has_failed(), "the test at {} returned an error: {error}", case.caller);
            }
            sim.conclude()
        }))
    }

    #[track_caller]
    fn for_each_seed(&self, execute: Execute<'_>) -> Result<PassedRuns, ScenarioFailure> {
        let cluster = self.cluster()?;
        let seeds = seeds_to_run(&self.seeds)?;
        let is_replay =
            seeds.start() == seeds.end() && (is_replay() || self.scenario.seed.is_some());
        let calls = self.calls(&cluster)?;
        let mut batch = Batch::new(is_replay);
        let mut runs = Vec::new();
        let mut unfaulted = 0;
        for seed in seeds {
            let case = self.test_case(&cluster, &calls, seed)?;
            let is_sampled = runs.len() < REPEATED_SEEDS || runs.len() % REPEAT_INTERVAL == 0;
            let (result, finished_at) = on_new_thread(|| {
                let result = if case.has_guests() && is_sampled {
                    twice(&case, execute).map(|(run, _)| run)
                } else {
                    execute(&case)
                };
                (result, self.guests.clients_finished_at())
            });
            let run = result.map_err(|failure| failure.after(runs.len()))?;
            if case.is_chaos && finished_at.is_some_and(|at| !has_fault_before(at, &run)) {
                unfaulted += 1;
            }
            run.difference_from_saved().into_iter().for_each(warn);
            batch.add_run(&run);
            for point in self.unreached_points(&run) {
                let message = format!(
                    "The saved fault waits for `{point}`, which the code no longer reaches. Change \
                     its `on`, or test with `search` instead."
                );
                batch.add_result_of_all_runs("replay", Verdict::Inconclusive, message);
            }
            runs.push(run);
        }

        if is_replay && !self.scenario.expect.sometimes.is_empty() {
            warn("`sometimes` is not checked when one seed is replayed");
        }
        if !is_replay && unfaulted * 4 > runs.len() * 3 {
            let message = format!(
                "In {unfaulted} of {} runs, the guest clients finished before the first fault.",
                runs.len()
            );
            batch.add_result_of_all_runs("workload", Verdict::Inconclusive, message);
        }
        if batch.verdict().is_pass() {
            Ok(PassedRuns(runs))
        } else {
            Err(failure_of_all_runs(&batch, self.unreached_points(&runs[0]).next()))
        }
    }

    /// The points for which the steps of a regression test have waited in vain.
    fn unreached_points<'s>(&'s self, run: &'s Run) -> impl Iterator<Item = &'s String> {
        let steps = self.scenario.steps.iter().filter(|_| self.is_regression_test);
        // Code that has been fixed to stop at a disk error never reaches the call after it.
        let points = steps.filter(|step| !step.action.kind.is_repair()).filter_map(|step| {
            match &step.when {
                StepTime::CoveragePoint { name, .. } => Some(&name.value),
                _ => None,
            }
        });
        points.filter(|point| !run.coverage_points.contains(point))
    }
}

/// The failure of a batch whose runs have all passed.
fn failure_of_all_runs(batch: &Batch, awaited: Option<&String>) -> ScenarioFailure {
    let scenario = &batch.scenarios()[0];
    let (first, last) = scenario.seeds;
    let (kind, help) = match scenario.unreached_points().next() {
        Some(point) => (
            FailureKind::PointNotReached(point.to_owned()),
            format!("Try more seeds ({SEEDS_VARIABLE}=1..500), or fix the scenario."),
        ),
        None if let Some(point) = awaited => {
            (FailureKind::PointNotReached(point.clone()), String::new())
        }
        None => (
            FailureKind::WorkloadNotFaulted,
            "Random faults occur in the first half of the `duration`, so keep a client busy for \
             that long."
                .to_owned(),
        ),
    };
    let mut text =
        format!("{}  {}  seeds {first} to {last}\n", batch.verdict().word(), scenario.name);
    text.extend(batch.results_of_all_runs().iter().map(|result| format!("{}\n", result.message)));
    text.extend(batch.totals.saved_runs.iter().map(|difference| format!("{difference}.\n")));
    ScenarioFailure::new(kind, text + &help + "\n")
}

fn run_to_pass(case: &TestCase) -> Result<Run, ScenarioFailure> {
    let run = case.run();
    if run.verdict.is_pass() { Ok(run) } else { Err(ScenarioFailure::of_run(case, run)) }
}

/// Runs a case with guests, and fails unless it passes and repeats.
#[cfg(feature = "guests")]
pub(crate) fn run_checked(case: &TestCase) -> Result<(Run, Journal), ScenarioFailure> {
    on_new_thread(|| twice(case, &run_to_pass))
}

/// Executes a case on this thread and on a new one, and fails unless the runs are the same.
fn twice(case: &TestCase, execute: Execute<'_>) -> Result<(Run, Journal), ScenarioFailure> {
    let (first, once) = Journal::record(|| execute(case));
    let first = first?;
    let (second, again) = on_new_thread(|| Journal::record(|| execute(&case.without_log())));
    // A failure of only the second run is a divergence too, and would mislead on its own.
    let second_run = second.as_ref().map_or_else(ScenarioFailure::run, Some).unwrap_or(&first);
    match divergence((&first, &once), (second_run, &again)) {
        Some(text) => Err(ScenarioFailure::not_repeated(case, first, &text)),
        None => second.map(|run| (run, again)),
    }
}

fn has_fault_before(at: Duration, run: &Run) -> bool {
    run.steps.iter().any(|step| step.had_effect() && step.at <= at)
}

/// The runs of a scenario that passed, ordered by seed.
#[derive(Clone)]
pub struct PassedRuns(Vec<Run>);

impl std::ops::Deref for PassedRuns {
    type Target = [Run];

    fn deref(&self) -> &[Run] {
        &self.0
    }
}

/// Shows only the seeds, because the debug output of a run is too long.
impl std::fmt::Debug for PassedRuns {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let seeds: Vec<_> = self.0.iter().map(|run| run.seed).collect();
        write!(f, "passed with seeds {seeds:?}")
    }
}
