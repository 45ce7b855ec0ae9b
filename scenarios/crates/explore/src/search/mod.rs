//! Tests an application that has no timeline: first in a fault-free baseline run, then with one
//! fault at a time. Each trial is an ordinary scenario, so a failing one can be replayed and
//! shrunk.

mod points;

use std::path::PathBuf;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use application::verdict::{AT_RISK, REAL_CLOCK_HINT, RECOVERS};
use cluster::Cluster;
use kafka_wire::Api;
use render::search::{PointOutcome, Search, TriedPoint};
use report::application::{ApplicationReport, ClientProfile};
use report::run::{InconclusiveKind, Run, Verdict};
use runner::interactive::InteractiveRun;
use runner::{RunObserver, add_cluster_errors};
use scenario::application::Application;
use scenario::build::{self, Builder};
use scenario::expect::Expectations;
use scenario::known_issue::KnownIssue;
use scenario::{Scenario, ScenarioError, TargetCluster, plan, record};

use crate::parallel::{self, STACK_SIZE};
use points::{Point, Points, application_of};

/// 12 s of input at the default rate, which is long enough for two auto-commits.
const RECORDS: u64 = 240;
/// An upper bound only: a run ends once all records are processed and all steps are finished.
const DURATION: machine::Duration = machine::Duration::from_secs(3600);
/// If the cluster has more partitions than this, only the topics that the application uses are
/// created.
const PARTITIONS_MAX: i32 = 100;
/// The limit on parallel runs per core on the real clock, where applications mostly wait.
const JOBS_PER_CORE_MAX: f64 = 16.0;

/// The options of a fault search.
pub struct SearchOptions<'a> {
    /// The seed for every run.
    pub seed: u64,
    /// The time limit for the injection points. If any remain untested, the result is inconclusive.
    pub time_limit: Duration,
    /// The maximum number of injection points to test.
    pub points_max: Option<usize>,
    /// Skips injection points whose title contains any of these strings. The report mentions
    /// skipped points.
    pub skip: &'a [String],
    /// Whether known Kafka issues and known client library bugs also count as failures.
    pub denies_known: bool,
    /// The number of parallel runs; by default, as many as the cores allow.
    pub jobs: Option<usize>,
    /// Returns `true` to end the search early, as the time limit does.
    pub is_cancelled: &'a (dyn Fn() -> bool + Sync),
    /// Called with the number of finished injection points and the total.
    pub on_progress: &'a (dyn Fn(usize, usize) + Sync),
}

impl Default for SearchOptions<'_> {
    fn default() -> Self {
        Self {
            seed: 1,
            time_limit: Duration::from_secs(600),
            points_max: None,
            skip: &[],
            denies_known: false,
            jobs: None,
            is_cancelled: &|| false,
            on_progress: &|_, _| {},
        }
    }
}

/// Builds a scenario for the application, on the cluster described by `files` or, by default, on
/// three brokers. Missing topics are added.
///
/// # Errors
/// Returns an error if the application is invalid.
pub fn default_scenario(
    application: Application,
    files: &[PathBuf],
    imported: Option<&Cluster>,
) -> Result<Scenario, ScenarioError> {
    let mut cluster = match imported {
        Some(_) => build::cluster().from_files(files.iter().map(|file| file.display().to_string())),
        None => build::cluster()
            .controllers(3)
            .brokers(3)
            .kafka_config("default.replication.factor", 3)
            .kafka_config("min.insync.replicas", 2)
            .kafka_config("offsets.topic.num.partitions", 3)
            .kafka_config("transaction.state.log.num.partitions", 3),
    };
    let replicas = imported.map_or(3, |imported| imported.brokers.len().clamp(1, 3) as i16);
    for name in application.topics() {
        if imported.is_none_or(|imported| imported.topics.iter().all(|topic| topic.name != name)) {
            cluster = cluster.topic(build::topic(name).partitions(3).replication_factor(replicas));
        }
    }
    let scenario = Builder::new(&application.name).duration(DURATION).cluster(cluster);
    let scenario = Scenario { application: Some(application.into()), ..scenario.try_into()? };
    scenario.validate()?;
    Ok(scenario)
}

/// Runs the fault search on the cluster of `scenario`, or runs its timeline if it has one. If the
/// application cannot run on the simulated clock, the result is inconclusive. There is no automatic
/// fallback, because the real clock does not sandbox the application and must be chosen explicitly.
///
/// # Errors
/// Returns an error if the scenario has no application or does not fit the cluster.
pub fn search(
    scenario: &Scenario,
    target: &TargetCluster,
    options: &SearchOptions<'_>,
) -> Result<Search, ScenarioError> {
    let Some(application) = scenario.application.as_deref().cloned() else {
        let help = "pass the command after `--`, or add an [application] table";
        return Err(ScenarioError::new(
            &scenario.source.file,
            "there is no application to test",
            help,
        ));
    };
    let cluster = target.resolve(scenario)?;
    let mut base = record::portable(scenario, &cluster, &[]);
    if scenario.steps.is_empty() {
        base.duration = DURATION.into();
        let denies_data_loss = scenario.expect.denies_data_loss;
        base.expect = Expectations { denies_data_loss, ..Expectations::default() };
        if !options.denies_known {
            base.expect.known = KnownIssue::ALL.to_vec();
        }
        application_of(&mut base).records.get_or_insert(RECORDS);
    }
    let cores = parallel::cores();
    let jobs = options.jobs.unwrap_or(if application.reset.is_some() { 1 } else { cores });
    let notes = Vec::new();
    let searcher = Searcher { target, cluster, options, base, application, jobs, notes };
    Ok(std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().stack_size(STACK_SIZE);
        let thread = thread.spawn_scoped(scope, || searcher.search());
        let result = thread.expect("the system can start a thread").join();
        result.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }))
}

/// A run, together with the scenario that replays it.
#[derive(Clone)]
struct Trial {
    run: Run,
    scenario: Scenario,
}

impl Trial {
    fn report(&self) -> &ApplicationReport {
        self.run.application.as_deref().expect("the scenario has an application")
    }

    /// Whether the only violation is an offset committed too early. A crash at the right moment
    /// would turn that into a lost record, which is a more convincing result.
    fn is_only_at_risk(&self) -> bool {
        matches!(&self.run.violations[..], [only] if only.invariant == AT_RISK.name)
    }

    /// Describes the known client library bug and its workaround, if that bug is the only problem.
    fn library_bug(&self) -> Option<String> {
        let report = self.report();
        let has_only_stalled =
            self.run.violations.iter().all(|violation| violation.invariant == RECOVERS.name);
        let text =
            format!("{}. Workaround: {}", report.reason.as_ref()?, report.mitigation.as_ref()?);
        (report.is_stalled_by_library && has_only_stalled).then_some(text)
    }

    fn has_worked(&self) -> bool {
        self.run.verdict == Verdict::Pass || self.is_only_at_risk()
    }

    fn outcome(&self, point: &Point) -> PointOutcome {
        let was_evaluated = !self.report().summary.is_empty();
        match self.run.verdict {
            Verdict::Fail => PointOutcome::Failed,
            _ if was_evaluated && self.run.steps.is_empty() && !point.scenario.steps.is_empty() => {
                PointOutcome::NotReached
            }
            Verdict::Inconclusive => PointOutcome::Inconclusive,
            Verdict::Pass if self.report().crashes > 0 => PointOutcome::PassedAfterCrash,
            Verdict::Pass => PointOutcome::Passed,
        }
    }

    fn first_problem(&self) -> Option<&String> {
        let inconclusive = self.run.inconclusive_reasons.first().map(|reason| &reason.message);
        self.run.violations.first().map(|violation| &violation.message).or(inconclusive)
    }
}

struct Searcher<'a> {
    target: &'a TargetCluster,
    cluster: Cluster,
    options: &'a SearchOptions<'a>,
    /// The fault-free baseline scenario and its application.
    base: Scenario,
    application: Application,
    jobs: usize,
    notes: Vec<String>,
}

impl Searcher<'_> {
    fn search(mut self) -> Search {
        let started = Instant::now();
        let cpu_before = process::cpu_time_of_children();
        let first = self.run(&self.base);
        if let Some(how) = first.report().escape.clone() {
            return self.give_up_on_simulated_clock(&how, first);
        }
        if !first.has_worked() || !self.base.steps.is_empty() {
            return self.finish(first, Vec::new());
        }
        if self.application.has_real_clock
            && self.options.jobs.is_none()
            && self.application.reset.is_none()
        {
            let load =
                (process::cpu_time_of_children() - cpu_before).div_duration_f64(started.elapsed());
            self.jobs *= (0.5 / load).clamp(1.0, JOBS_PER_CORE_MAX) as usize;
        }
        let (second, with_two_instances) = self.repeat(&first);
        if !second.has_worked() {
            let note = "the first fault-free run passed, but the second did not. If the \
                 application keeps state, store it in REHEARSAL_STATE or provide a `reset` \
                 command";
            self.notes.push(note.to_owned());
            return self.finish(second, Vec::new());
        }
        if first.run.is_reproducible() && first.run.fingerprint != second.run.fingerprint {
            return self.give_up_on_simulated_clock(
                "behaved differently in two runs with the same seed",
                second,
            );
        }
        let mut has_rebalances = first.report().client.group.is_some();
        match with_two_instances {
            Some(trial)
                if trial.report().crashes > 0 || trial.run.verdict == Verdict::Inconclusive =>
            {
                has_rebalances = false;
                let note = "rebalances were not tested, because two instances cannot run at the \
                     same time. Use `--instances 2` to see why. REHEARSAL_INSTANCE identifies \
                     each instance";
                self.notes.push(note.to_owned());
            }
            Some(trial) if !trial.has_worked() => {
                self.notes.push("this run had two instances of the application".to_owned());
                return self.finish(trial, Vec::new());
            }
            _ => {}
        }
        self.apply_baseline(first.report());
        self.try_points(first, has_rebalances)
    }

    fn give_up_on_simulated_clock(self, why: &str, mut trial: Trial) -> Search {
        let reason = format!("{} {why}. {REAL_CLOCK_HINT}", self.application.name);
        let reason = InconclusiveKind::Application.with(reason);
        if !trial.run.inconclusive_reasons.contains(&reason) {
            trial.run.inconclusive_reasons.push(reason);
        }
        trial.run.conclude();
        self.finish(trial, Vec::new())
    }

    /// Repeats the baseline run in parallel with a second run. For a consumer group member, the
    /// second run has two instances.
    fn repeat(&mut self, first: &Trial) -> (Trial, Option<Trial>) {
        let needs_two_instances =
            first.report().client.group.is_some() && self.application.instances == 1;
        let mut scenarios = [self.base.clone(), self.base.clone()];
        if needs_two_instances {
            application_of(&mut scenarios[1]).instances = 2;
        }
        let trials = parallel::map(self.jobs, 2, |index| self.run(&scenarios[index]));
        let is_as_first =
            |trial: &Trial| trial.has_worked() && trial.report().crashes <= first.report().crashes;
        // If two instances cannot even start together, they need exclusive access to a port or a
        // file.
        let has_conflict = !is_as_first(&trials[0])
            || if needs_two_instances {
                trials[1].report().summary.is_empty()
            } else {
                !is_as_first(&trials[1])
            };
        if has_conflict && self.jobs > 1 {
            self.jobs = 1;
            self.notes.push(
                "parallel runs interfered with each other, so they were executed sequentially"
                    .to_owned(),
            );
            return (self.run(&self.base), needs_two_instances.then(|| self.run(&scenarios[1])));
        }
        (trials[0].clone(), needs_two_instances.then(|| trials[1].clone()))
    }

    fn apply_baseline(&mut self, report: &ApplicationReport) {
        let application = &self.application;
        if application.input.is_none() && application.sends.is_none() {
            application_of(&mut self.base).sends = Some(report.records);
        }
        let partitions: i32 = self.cluster.topics.iter().map(|topic| topic.partitions).sum();
        if partitions > PARTITIONS_MAX && self.base.clients.is_empty() {
            let topics = report.client.topics.iter().cloned();
            application_of(&mut self.base).other_topics = Some(topics.collect());
        }
    }

    /// Returns all injection points, and how many of them come from `add_worst_crashes`. Those are
    /// listed first.
    fn list_points(&mut self, client: &ClientProfile, has_rebalances: bool) -> (Vec<Point>, usize) {
        let application = &self.application;
        let mut points = Points::new(&self.base, application, client);
        points.add_worst_crashes();
        let worst_crashes = points.all.len();
        points.add_inputs();
        if application.output.is_some() {
            points.add_overtaken_batches();
        } else if !application.has_real_clock || client.reports_by_http {
            points.add_slow_effect();
        } else {
            let note = "committing before a slow side effect finishes was not tested: on the real \
                 clock, only reports to REHEARSAL_URL can be delayed";
            self.notes.push(note.to_owned());
        }
        points.add_lost_leader();
        if has_rebalances {
            points.add_rebalances();
        }
        points.add_stalled_backlogs(has_rebalances);
        Api::ALL.iter().for_each(|api| points.add_request_faults(*api));
        points.add_lost_nodes();
        (points.all, worst_crashes)
    }

    fn try_points(mut self, first: Trial, has_rebalances: bool) -> Search {
        let (points, worst_crashes) = self.list_points(&first.report().client, has_rebalances);
        let deadline = Instant::now() + self.options.time_limit;
        let wanted = self.options.points_max.unwrap_or(usize::MAX).min(points.len());
        // Injection points from this index onwards are no longer needed.
        let end = AtomicUsize::new(if first.is_only_at_risk() {
            worst_crashes.min(wanted)
        } else {
            wanted
        });
        let done = AtomicUsize::new(0);
        let results = parallel::map(self.jobs, points.len(), |index| {
            (self.options.on_progress)(done.load(Relaxed), wanted);
            if self.options.skip.iter().any(|text| points[index].title.contains(text)) {
                return (PointOutcome::Skipped, None);
            }
            let is_cancelled = || {
                index >= end.load(Relaxed)
                    || Instant::now() > deadline
                    || (self.options.is_cancelled)()
            };
            let Some(trial) = self.run_unless(&points[index].scenario, &is_cancelled) else {
                return (PointOutcome::NotTried, None);
            };
            done.fetch_add(1, Relaxed);
            if !self.options.denies_known && trial.library_bug().is_some() {
                return (PointOutcome::StalledByLibrary, Some(trial));
            }
            if trial.is_only_at_risk() {
                end.fetch_min(index.max(worst_crashes), Relaxed);
            } else if trial.run.verdict == Verdict::Fail {
                // If runs are reproducible, always report the first failing injection point in the
                // list, so that the result is reproducible too.
                end.fetch_min(if trial.run.is_reproducible() { index } else { 0 }, Relaxed);
            }
            let outcome = trial.outcome(&points[index]);
            (
                outcome,
                matches!(outcome, PointOutcome::Failed | PointOutcome::Inconclusive)
                    .then_some(trial),
            )
        });
        self.conclude(first, points, results)
    }

    /// Builds the result from the worst run. `results` has a run for each injection point that did
    /// not pass.
    fn conclude(
        mut self,
        first: Trial,
        points: Vec<Point>,
        results: Vec<(PointOutcome, Option<Trial>)>,
    ) -> Search {
        let mut tried = Vec::new();
        let mut candidates = vec![(first, None)];
        for (Point { title, .. }, (outcome, trial)) in points.into_iter().zip(results) {
            if outcome == PointOutcome::StalledByLibrary {
                let bug = trial.and_then(|trial| trial.library_bug());
                self.notes.extend(bug.filter(|note| !self.notes.contains(note)));
            } else {
                candidates.extend(trial.map(|trial| (trial, Some(title.clone()))));
            }
            tried.push(TriedPoint::new(title, outcome));
        }
        let worst = candidates
            .into_iter()
            .rev()
            .max_by_key(|(trial, _)| (trial.run.verdict, !trial.is_only_at_risk()));
        let (worst, title) = worst.expect("the baseline run is always a candidate");
        if let Some(how) = worst.report().escape.clone() {
            return self.give_up_on_simulated_clock(&how, worst);
        }
        let mut search = self.finish(worst, tried);
        search.point = title;
        search
    }

    fn finish(mut self, trial: Trial, points: Vec<TriedPoint>) -> Search {
        let application = &self.application;
        let name = &application.name;
        let mut verdict = trial.run.verdict;
        let left = points.iter().filter(|point| point.outcome == PointOutcome::NotTried).count();
        let headline = if let Some(problem) = trial.first_problem() {
            problem.clone()
        } else if left > 0 {
            verdict = Verdict::Inconclusive;
            format!("no failures, but {left} injection points were not tested within the limit")
        } else if !points.is_empty() && trial.report().client.acks.is_some_and(|acks| acks != -1) {
            verdict = Verdict::Inconclusive;
            "no records were lost in this test, but without acks=all a leader failure can lose \
             acknowledged records"
                .to_owned()
        } else {
            let once = if application.is_exactly_once { "exactly once" } else { "at least once" };
            let order = if application.is_in_order { ", in order" } else { "" };
            let has = |outcome| points.iter().any(|point| point.outcome == outcome);
            let caveat = if has(PointOutcome::StalledByLibrary) {
                ". However, a known client library bug can stall it; use `--deny known-issues` \
                 to fail on that"
            } else {
                ""
            };
            let scope = if has(PointOutcome::Skipped) {
                " at all injection points that were not skipped"
            } else {
                ""
            };
            format!("{name} met its guarantee{scope}: {once}{order}{caveat}")
        };
        if verdict == Verdict::Pass {
            self.note_limits_of_pass(&trial.report().client, !points.is_empty());
        }
        if verdict == Verdict::Fail
            && trial.run.is_reproducible()
            && self.run(&trial.scenario).run.fingerprint != trial.run.fingerprint
        {
            self.notes.push(
                "a replay of this run differed, so the saved scenario may not reproduce the \
                     failure"
                    .to_owned(),
            );
        }
        let mut search =
            Search::new(verdict, headline, trial.run, record::saved_text(&trial.scenario));
        search.points = points;
        search.notes = self.notes;
        search
    }

    /// Adds notes about settings that were harmless with this input, but may not be with other
    /// input.
    fn note_limits_of_pass(&mut self, client: &ClientProfile, has_tried_points: bool) {
        let application = &self.application;
        let had_aborted_input =
            application.has_transactional_input || application.is_exactly_once && has_tried_points;
        if client.reads_committed == Some(false) && !had_aborted_input {
            let note = "the application would also process aborted records. If its real input is \
                 transactional, test it with `transactional-input`";
            self.notes.push(note.to_owned());
        }
        if client.acks.is_some_and(|acks| acks != -1) {
            let note = "without acks=all, a leader failure can lose acknowledged records";
            self.notes.push(note.to_owned());
        }
        if application.is_in_order && client.acks.is_some() && !client.is_idempotent {
            let note = "without idempotence, ordering only holds while at most one batch per \
                 partition is in flight, which may change under higher load";
            self.notes.push(note.to_owned());
        }
    }

    fn run(&self, scenario: &Scenario) -> Trial {
        self.run_unless(scenario, &|| false).expect("the run is never cancelled")
    }

    fn run_unless(&self, scenario: &Scenario, is_cancelled: &dyn Fn() -> bool) -> Option<Trial> {
        if is_cancelled() {
            return None;
        }

        let cluster =
            self.target.resolve(scenario).expect("an injection point is valid for any cluster");
        let plan = plan::make_plan(scenario, &cluster, self.options.seed);
        let observer = RunObserver::default().with_report(&plan);
        let mut running = InteractiveRun::new(plan, &cluster, observer);
        if running.run_until(machine::Instant::NEVER, &mut |_| is_cancelled()) {
            return None;
        }
        let mut run = running.finish();
        add_cluster_errors(&mut run, &cluster);
        Some(Trial { scenario: record::record(scenario, &cluster, &run, &[]), run })
    }
}
