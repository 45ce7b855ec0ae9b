//! Tests an application that has no timeline: first in a fault-free baseline run, then with one
//! fault at a time, and with further faults in the code that a fault leads to. Each trial is an
//! ordinary scenario, so a failing one can be replayed and shrunk.

mod follow_ups;
mod points;
mod rounds;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use application::ApplicationOptions;
use cluster::Cluster;
use invariants::application::{LOST, RECOVERS};
use kafka_wire::Api;
pub use process::Cancellation;
use process::ProcessCache;
use render::search::{PointOutcome, Search, TriedPoint};
use report::application::{ApplicationReport, ClientProfile};
use report::batch::SweptRun;
use report::run::{InconclusiveKind, InconclusiveReason, Run, Verdict};
use runner::{Case, Engine, RunObserver};
use scenario::application::Application;
use scenario::build::{self, Builder};
use scenario::expect::Expectations;
use scenario::known_issue::KnownIssue;
use scenario::{Scenario, ScenarioError, TargetCluster, plan, record};

use crate::parallel::{self, STACK_SIZE};
use points::{ACKS_ALL, Point, Points, application_of};

/// 12 s of input at the default rate, which is long enough for two auto-commits.
const RECORDS: u64 = 240;
/// An upper bound only: a run ends once all records are processed and all steps are finished.
const DURATION: machine::Duration = machine::Duration::from_secs(3600);
/// If the cluster has more partitions than this, only the topics that the application uses are
/// created.
const PARTITIONS_MAX: i32 = 100;
/// The limit on parallel runs per core on the real clock, where applications mostly wait.
const JOBS_PER_CORE_MAX: f64 = 16.0;
/// The share of each core that parallel runs on the real clock should use.
const TARGET_LOAD: f64 = 0.5;
const MODEL_TIME_LIMIT: Duration = Duration::from_secs(20 * 60);
const APACHE_TIME_LIMIT: Duration = Duration::from_secs(2 * 3600);
/// How far the confirmation of a result may exceed the time limit.
const CONFIRMATION_TIME: Duration = Duration::from_secs(120);

/// The options of a fault search.
pub struct SearchOptions<'a> {
    /// The code that the cluster runs, also in the baseline runs.
    pub engine: Engine,
    /// The seed for every run.
    pub seed: u64,
    /// The time limit for the whole search. If it expires, the result cannot be a pass.
    pub time_limit: Duration,
    /// The maximum number of injection points to test.
    pub points_max: Option<usize>,
    /// Skips injection points whose title contains any of these strings. The report mentions
    /// skipped points.
    pub skip: &'a [String],
    /// Whether known Kafka issues and known client library bugs also count as failures.
    pub denies_known: bool,
    /// Whether each process starts from scratch, instead of from a snapshot of an earlier run.
    pub is_cold_start: bool,
    /// The number of parallel runs; by default, as many as the cores allow.
    pub jobs: Option<usize>,
    /// Ends the search early, as the time limit does.
    pub cancellation: Cancellation,
    /// Called with a description of each phase before and after the injection points.
    pub on_phase: &'a (dyn Fn(&'static str) + Sync),
    /// Called with the number of finished injection points and the total.
    pub on_progress: &'a (dyn Fn(usize, usize) + Sync),
}

impl Default for SearchOptions<'_> {
    fn default() -> Self {
        Self::on_engine(Engine::MODEL)
    }
}

impl SearchOptions<'_> {
    /// The default options for an engine.
    pub fn on_engine(engine: Engine) -> Self {
        Self {
            time_limit: if engine.is_model() { MODEL_TIME_LIMIT } else { APACHE_TIME_LIMIT },
            engine,
            seed: 1,
            points_max: None,
            skip: &[],
            denies_known: false,
            is_cold_start: false,
            jobs: None,
            cancellation: Cancellation::default(),
            on_phase: &|_| {},
            on_progress: &|_, _| {},
        }
    }
}

fn default_topic(name: &str, replicas: i16) -> build::Topic {
    build::topic(name).partitions(3).replication_factor(replicas)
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
            // The application may give its records old timestamps.
            .kafka_config("log.retention.ms", -1)
            .kafka_config("offsets.topic.num.partitions", 3)
            .kafka_config("transaction.state.log.num.partitions", 3),
    };

    let replicas = imported.map_or(3, |imported| imported.brokers.len().clamp(1, 3) as i16);
    for name in application.topics() {
        if imported.is_none_or(|imported| imported.topics.iter().all(|topic| topic.name != name)) {
            cluster = cluster.topic(default_topic(name, replicas));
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
/// Returns an error if the scenario has no application, or does not fit the cluster or the engine.
pub fn search(
    scenario: &Scenario,
    target: &TargetCluster,
    options: &SearchOptions<'_>,
) -> Result<Search, ScenarioError> {
    let Some(application) = scenario.application.as_deref().cloned() else {
        let help = "pass the command after `--`, or add an [application] table";
        return Err(ScenarioError::in_file(
            &scenario.source.file,
            "there is no application to test",
        )
        .with_help(help));
    };

    let cluster = target.resolve(scenario)?;
    let Scenario { seed, fingerprint, saved_by, apache, .. } = scenario.clone();
    let portable = record::portable(scenario, &cluster, &[]);
    let mut base = Scenario { seed, fingerprint, saved_by, apache, ..portable };
    if scenario.steps.is_empty() {
        base.duration = DURATION.into();
        let denies_data_loss = scenario.expect.denies_data_loss;
        base.expect = Expectations { denies_data_loss, ..Expectations::default() };
        if !options.denies_known {
            base.expect.known = KnownIssue::ALL.to_vec();
        }
        application_of(&mut base).input.records.get_or_insert(RECORDS);
    }

    options.engine.prepare(&plan::make_plan(&base, &cluster, options.seed), &cluster)?;

    let cores = parallel::cores();
    // Parallel runs would share the state that the application keeps outside the simulation.
    let jobs = if application.has_outside_state() { 1 } else { options.jobs.unwrap_or(cores) };
    let notes = Vec::new();
    let cancellation = options.cancellation.with_limit(options.time_limit);
    let shortcuts = ApplicationOptions {
        baselines: Some(Arc::default()),
        cancellation,
        ..ApplicationOptions::default()
    };
    let searcher = Searcher { target, cluster, options, base, application, jobs, notes, shortcuts };

    // Some runs execute on the searcher's own thread, which therefore needs a large stack.
    Ok(std::thread::scope(|scope| {
        let thread = std::thread::Builder::new()
            .stack_size(STACK_SIZE)
            .spawn_scoped(scope, || searcher.search());
        let result = thread.expect("the system can start a thread").join();
        result.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }))
}

/// A run, together with the scenario that replays it.
#[derive(Clone)]
struct Trial {
    run: Run,
    scenario: Scenario,
    /// Whether the run may have used snapshots or ended early, unlike a replay.
    has_shortcuts: bool,
}

impl Trial {
    fn report(&self) -> &ApplicationReport {
        self.run.application.as_deref().expect("the scenario has an application")
    }

    fn was_evaluated(&self) -> bool {
        !self.report().summary.is_empty()
    }

    /// Whether the run was evaluated under a drafted contract, and had no other problem.
    fn lacks_only_contract(&self) -> bool {
        let reasons = &self.run.inconclusive_reasons;
        self.run.verdict == Verdict::Inconclusive
            && !reasons.is_empty()
            && reasons.iter().all(|reason| reason.kind == InconclusiveKind::Contract)
    }

    /// Describes the known client library bug and its workaround, if that bug is the only problem.
    fn library_bug(&self) -> Option<String> {
        let report = self.report();
        let has_only_stalled =
            self.run.violations.iter().all(|violation| violation.invariant == RECOVERS.id);
        if !report.is_stalled_by_library || !has_only_stalled {
            return None;
        }
        Some(format!(
            "{}. Workaround: {}. To fail on this, use --deny known-issues",
            report.reason.as_ref()?,
            report.mitigation.as_ref()?
        ))
    }

    fn has_worked(&self) -> bool {
        self.run.verdict.is_pass() || self.lacks_only_contract()
    }

    fn has_worked_like(&self, baseline: &Self) -> bool {
        self.has_worked() && self.report().crashes <= baseline.report().crashes
    }

    /// Whether this run with two instances only shows that they need the same port or file.
    fn has_conflict(&self, with_one_instance: &Self) -> bool {
        let reasons = &self.run.inconclusive_reasons;
        if reasons.iter().any(|reason| reason.kind == InconclusiveKind::RealCluster) {
            return false;
        }
        let has_loss = self.report().failed_records.contains_key(&LOST.id);
        self.run.verdict == Verdict::Inconclusive && !self.was_evaluated()
            || self.report().crashes > with_one_instance.report().crashes && !has_loss
    }

    /// Whether the run lacked a call or request at which the point injects a fault.
    fn has_missed(&self, point: &Point) -> bool {
        let application = point.scenario.application.as_ref();
        let call_faults =
            application.map_or(0, |application| application.process.call_faults.len());
        let has_step = point.steps.is_empty()
            || self.run.steps.iter().any(|step| point.steps.contains(&step.id));
        self.was_evaluated() && (!has_step || self.report().call_faults.len() < call_faults)
    }

    fn first_problem(&self) -> Option<&String> {
        let inconclusive = self.run.inconclusive_reasons.first().map(|reason| &reason.message);
        self.run.violations.first().map(|violation| &violation.message).or(inconclusive)
    }
}

fn is_cancellation(reason: &InconclusiveReason) -> bool {
    reason.kind == InconclusiveKind::Cancelled
}

/// Whether the run was cancelled before it had a result.
fn was_cancelled(run: &Run) -> bool {
    run.verdict == Verdict::Inconclusive && run.inconclusive_reasons.iter().any(is_cancellation)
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
    shortcuts: ApplicationOptions,
}

impl Searcher<'_> {
    fn search(mut self) -> Search {
        let started = Instant::now();
        let cpu_before = process::cpu_time_of_children();
        let is_search =
            self.base.steps.is_empty() && self.application.process.call_faults.is_empty();
        let adds_topics = is_search && self.application.results.other_topics.is_none();

        let mut first = self.run_first(adds_topics);
        if adds_topics && self.add_topics(&first.report().client.missing_topics) {
            first = self.run_first(false);
        }
        if !first.has_worked() || !is_search {
            return self.finish(first);
        }

        // On the real clock, a run mostly waits. The CPU load of the baseline tells how many runs
        // fit on a core.
        if self.application.process.has_real_clock
            && self.options.jobs.is_none()
            && self.application.process.reset.is_none()
        {
            let load =
                (process::cpu_time_of_children() - cpu_before).div_duration_f64(started.elapsed());
            self.jobs *= (TARGET_LOAD / load).clamp(1.0, JOBS_PER_CORE_MAX) as usize;
        }

        // A failure can only be attributed to a fault if the baseline passes repeatably.
        let (second, with_two_instances) = self.repeat(&first);
        if was_cancelled(&second.run) {
            return self.finish(second);
        }
        if !second.has_worked() {
            let note = "the first fault-free run passed, but the second did not. If the \
                 application keeps state, store it in REHEARSAL_STATE or provide a `reset` \
                 command";
            self.notes.push(note.to_owned());
            return self.finish(second);
        }
        if !self.application.process.has_real_clock
            && first.run.fingerprint != second.run.fingerprint
        {
            let note = "two runs with the same seed differed, so a replay repeats the faults but \
                 not the exact run";
            self.notes.push(note.to_owned());
        }

        let mut has_rebalances = !first.report().client.groups.is_empty();
        match with_two_instances {
            Some(trial) if was_cancelled(&trial.run) => return self.finish(trial),
            Some(trial) if trial.has_conflict(&first) => {
                has_rebalances = false;
                let note = "rebalances were not tested, because two instances cannot run at the \
                     same time. Use `--instances 2` to see why. REHEARSAL_INSTANCE identifies \
                     each instance";
                self.notes.push(note.to_owned());
            }
            Some(trial) if !trial.has_worked() => {
                self.notes.push("this run had two instances of the application".to_owned());
                return self.finish(trial);
            }
            _ => {}
        }

        self.apply_baseline(first.report());
        self.try_points(first, has_rebalances)
    }

    /// Runs the base scenario with an empty process cache, which offers no shortcut yet.
    fn run_first(&mut self, needs_all_topics: bool) -> Trial {
        (self.options.on_phase)("the first run and its baseline runs");
        self.shortcuts.processes =
            if self.options.is_cold_start { None } else { ProcessCache::new().ok().map(Arc::new) };
        let options = ApplicationOptions { needs_all_topics, ..self.shortcuts.clone() };
        let trial = self.run_with_fallback(&self.base, options, &|| false);
        // Only this run can be the saved one. The others have more faults, or take shortcuts.
        self.base = record::unsaved(self.base.clone());
        Trial { has_shortcuts: false, ..trial.expect("the run is never discarded") }
    }

    /// Adds the topics that the application expects to exist. Returns whether there are any.
    fn add_topics(&mut self, missing: &[String]) -> bool {
        let replicas = self.cluster.brokers.len().clamp(1, 3) as i16;
        // A topic with an invalid name cannot exist in the user's cluster either.
        let topics: Vec<cluster::Topic> =
            missing.iter().flat_map(|name| default_topic(name, replicas).try_into()).collect();
        if topics.is_empty() {
            return false;
        }

        let names: Vec<&str> = topics.iter().map(|topic| &*topic.name).collect();
        self.notes.push(format!("added to the cluster: {}", names.join(", ")));
        self.base.cluster_section.topics.extend(topics.into_iter().map(Into::into));
        true
    }

    /// Repeats the baseline run in parallel with a second run. For a consumer group member, the
    /// second run has two instances.
    fn repeat(&mut self, first: &Trial) -> (Trial, Option<Trial>) {
        (self.options.on_phase)("repeating the fault-free run");
        let needs_two_instances =
            !first.report().client.groups.is_empty() && self.application.process.instances == 1;
        let mut second = self.base.clone();
        if needs_two_instances {
            application_of(&mut second).process.instances = 2;
        }
        let trials = parallel::map(self.jobs, 2, |index| {
            if index == 0 { self.run_exactly(&self.base) } else { self.run(&second) }
        });

        // If two instances cannot even start together, they need exclusive access to a port or a
        // file.
        let has_second_failed = if needs_two_instances {
            trials[1].report().summary.is_empty()
        } else {
            !trials[1].has_worked_like(first)
        };
        let has_conflict = !trials[0].has_worked_like(first) || has_second_failed;
        if has_conflict
            && self.application.process.has_real_clock
            && self.jobs > 1
            && !self.is_cancelled()
        {
            self.jobs = 1;
            self.notes.push(
                "parallel runs interfered with each other, so they were executed sequentially"
                    .to_owned(),
            );
            let repeated = self.run_exactly(&self.base);
            let with_two_instances =
                if needs_two_instances { Some(self.run(&second)) } else { None };
            return (repeated, with_two_instances);
        }

        let with_two_instances = if needs_two_instances { Some(trials[1].clone()) } else { None };
        (trials[0].clone(), with_two_instances)
    }

    fn apply_baseline(&mut self, report: &ApplicationReport) {
        let application = &self.application;
        if !application.has_input() && application.results.sends.is_none() {
            application_of(&mut self.base).results.sends = Some(report.records);
        }
        let partitions: i32 = self.cluster.topics.iter().map(|topic| topic.partitions).sum();
        if partitions > PARTITIONS_MAX && self.base.clients.is_empty() {
            let topics = report.client.topics.iter().cloned();
            application_of(&mut self.base).results.other_topics = Some(topics.collect());
        }
    }

    /// Returns the injection points of the fault-free run, in rounds. A round ends after the faults
    /// that most often lead to error handling, so that its code is faulted early.
    fn list_points(&mut self, report: &ApplicationReport, has_rebalances: bool) -> Vec<Vec<Point>> {
        let client = &report.client;
        let application = &self.application;
        let mut points = Points::new(&self.base, application, client);
        points.add_worst_crashes();
        if let Some(site) = &report.activity.early_commit {
            points.add_kill_at_commit(site);
        }

        points.add_call_faults(&report.calls);
        if has_rebalances {
            points.add_pauses_at_calls(&report.calls);
        }
        if application.input.topic.is_some() {
            points.add_call_faults_in_backlog(&report.calls, report.records);
        }
        points.add_inputs();
        points.add_overtaken_batches();

        if client.has_reports && !report.calls.is_empty() {
            let note = "a crash between a call and its `done` report was not tested. To test it, \
                 replace the reports with --results";
            self.notes.push(note.to_owned());
        }
        if client.has_reports && (!application.process.has_real_clock || client.reports_by_http) {
            points.add_slow_effect();
        } else if application.process.has_real_clock && application.results.output.is_none() {
            let note = "committing before a slow side effect finishes was not tested: on the real \
                 clock, only reports to REHEARSAL_URL can be delayed";
            self.notes.push(note.to_owned());
        }

        let mut rounds = vec![std::mem::take(&mut points.all)];

        points.add_lost_leader();
        if has_rebalances {
            points.add_rebalances();
            points.add_returning_partitions();
        }
        points.add_stalled_backlogs(has_rebalances);
        points.add_request_faults(Api::Produce);
        rounds.push(std::mem::take(&mut points.all));

        for api in Api::ALL.iter().filter(|api| **api != Api::Produce) {
            points.add_request_faults(*api);
        }
        points.add_lost_nodes();
        points.add_errors_for_samples();
        points.add_long_outage();
        points.add_other_outputs();
        rounds.push(points.all);
        rounds
    }

    /// Repeats a run that did not pass without shortcuts, so that its scenario replays it.
    fn confirm(&mut self, mut trial: Trial) -> Trial {
        if trial.run.verdict.is_pass()
            || !trial.has_shortcuts
            || was_cancelled(&trial.run)
            || self.application.process.has_real_clock
        {
            return trial;
        }

        (self.options.on_phase)("confirming the result from a cold start");
        let cancellation = self.shortcuts.cancellation.extended_by(CONFIRMATION_TIME);
        let options = ApplicationOptions { is_exact: true, cancellation, ..self.shortcuts.clone() };
        let replay =
            self.run_with_fallback(&record::unsaved(trial.scenario.clone()), options, &|| false);
        let note = match replay.filter(|replay| !was_cancelled(&replay.run)) {
            Some(replay) if replay.run.verdict >= trial.run.verdict => return replay,
            Some(_) => {
                "a replay from a cold start did not reproduce this result. If the application \
                 compares timestamps across restarts, test it with --cold-start"
            }
            None => "there was no time to confirm this result from a cold start",
        };

        self.notes.push(note.to_owned());
        trial.scenario.fingerprint = None;
        trial
    }

    /// Ends the search before any injection point was tried.
    fn finish(self, trial: Trial) -> Search {
        self.finish_with(trial, Vec::new(), Vec::new(), Vec::new())
    }

    /// `passed` are the runs of the points that passed, and `gaps` what no point has tested.
    fn finish_with(
        mut self,
        trial: Trial,
        points: Vec<TriedPoint>,
        passed: Vec<SweptRun>,
        mut gaps: Vec<String>,
    ) -> Search {
        let trial = self.confirm(trial);
        let application = &self.application;
        let name = &application.name;

        let left = points.iter().filter(|point| point.outcome == PointOutcome::NotTried).count();
        let headline = if let Some(problem) = trial.first_problem() {
            gaps.clear();
            problem.clone()
        } else if left > 0 {
            gaps = vec![format!("no failures, but {left} injection points were not tested")];
            gaps[0].clone()
        } else if let Some((first, others)) = gaps.split_first() {
            self.notes.extend_from_slice(others);
            first.clone()
        } else {
            let once =
                if application.results.is_exactly_once { "exactly once" } else { "at least once" };
            let order = if application.results.is_in_order { ", in order" } else { "" };
            let scope = if points.iter().any(|point| point.outcome == PointOutcome::Skipped) {
                " at all injection points that were not skipped"
            } else {
                ""
            };
            format!("{name} met its guarantee{scope}: {once}{order}")
        };

        if trial.run.verdict.is_pass() && left == 0 {
            self.note_limits_of_pass(&trial.report().client, !points.is_empty());
        }

        let mut search =
            Search::new(headline, trial.run, record::saved_text(&trial.scenario), passed, gaps);
        if self.shortcuts.processes.is_some_and(|cache| cache.is_disabled()) {
            let note =
                "the application did not repeat its steps exactly, so snapshots were disabled";
            self.notes.push(note.to_owned());
        }
        search.points = points;
        search.notes = self.notes;
        search
    }

    /// Adds notes about settings that were harmless with this input, but may not be with other
    /// input.
    fn note_limits_of_pass(&mut self, client: &ClientProfile, has_tried_points: bool) {
        let application = &self.application;
        let had_aborted_input = application.input.is_transactional
            || application.results.is_exactly_once && has_tried_points;
        if client.reads_committed == Some(false) && !had_aborted_input {
            let note = "the application would also process aborted records. If its real input is \
                 transactional, test it with `transactional-input`";
            self.notes.push(note.to_owned());
        }
        if !has_tried_points && client.acks.is_some_and(|acks| acks != ACKS_ALL) {
            let note = "without acks=all, a leader failure can lose acknowledged records";
            self.notes.push(note.to_owned());
        }
        if application.results.is_in_order && client.acks.is_some() && !client.is_idempotent {
            let note = "without idempotence, ordering only holds while at most one batch per \
                 partition is in flight, which may change under higher load";
            self.notes.push(note.to_owned());
        }
    }

    /// Whether the time limit has expired, or the search was interrupted.
    fn is_cancelled(&self) -> bool {
        self.shortcuts.cancellation.is_cancelled()
    }

    fn run(&self, scenario: &Scenario) -> Trial {
        self.run_with_fallback(scenario, self.shortcuts.clone(), &|| false)
            .expect("the run is never discarded")
    }

    /// Runs a scenario as `rehearsal run` does.
    fn run_exactly(&self, scenario: &Scenario) -> Trial {
        let options = ApplicationOptions { is_exact: true, ..self.shortcuts.clone() };
        self.run_with_fallback(scenario, options, &|| false).expect("the run is never discarded")
    }

    /// Returns `None` if this run or the whole search is cancelled.
    fn run_unless(&self, scenario: &Scenario, is_cancelled: &dyn Fn() -> bool) -> Option<Trial> {
        if self.is_cancelled() {
            return None;
        }
        self.run_with_fallback(scenario, self.shortcuts.clone(), is_cancelled)
            .filter(|trial| !was_cancelled(&trial.run))
    }

    /// Repeats the run if it finds that the application cannot be restored from snapshots.
    fn run_with_fallback(
        &self,
        scenario: &Scenario,
        options: ApplicationOptions,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Option<Trial> {
        let cache = options.processes.clone().filter(|cache| !cache.is_disabled());
        let trial = self.run_once(scenario, options.clone(), is_cancelled)?;
        if cache.is_some_and(|cache| cache.is_disabled()) {
            return self.run_once(scenario, options, is_cancelled);
        }
        Some(trial)
    }

    fn run_once(
        &self,
        scenario: &Scenario,
        application: ApplicationOptions,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Option<Trial> {
        if is_cancelled() {
            return None;
        }

        let cluster =
            self.target.resolve(scenario).expect("an injection point is valid for any cluster");
        let has_shortcuts = !application.is_exact;
        let engine = self.options.engine.with_user_code(application);
        let case = Case::new(scenario, &cluster, self.options.seed).on(&engine);
        let observer = RunObserver::default().with_report(case.plan());
        let mut running = case.start(observer);
        if running.run_until(machine::Instant::NEVER, &mut |_| is_cancelled()) {
            return None;
        }

        let run = running.finish();
        let mut scenario = record::record(scenario, &cluster, &run, &[]);
        if run.inconclusive_reasons.iter().any(is_cancellation) {
            scenario.fingerprint = None;
        }
        Some(Trial { scenario, run, has_shortcuts })
    }
}
