//! Tests an application without a timeline: first undisturbed, then with one fault after the other.
//! Each try is an ordinary scenario, so the one that fails can be run again and shrunk.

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
use scenario::known_behaviour::KnownBehaviour;
use scenario::{Scenario, ScenarioError, TargetCluster, plan, record};

use crate::parallel::{self, STACK_SIZE};
use points::{Point, Points, application_of};

/// 12 s at the default rate: time for two automatic commits.
const RECORDS: u64 = 240;
/// Only a limit: a run ends when its records and its steps are through.
const DURATION: machine::Duration = machine::Duration::from_secs(3600);
/// Of a larger cluster, only the topics that the program uses are created.
const PARTITIONS_MAX: i32 = 100;
/// On the real clock, where programs mostly wait.
const JOBS_PER_CORE_MAX: f64 = 16.0;

/// How to search.
pub struct SearchOptions<'a> {
    /// Of every run.
    pub seed: u64,
    /// For the points. Those that are left make the answer inconclusive.
    pub time_limit: Duration,
    /// Leaves out the later points.
    pub points_max: Option<usize>,
    /// Leaves out the points that have one of these texts in their title. The answer says so.
    pub skip: &'a [String],
    /// Known behaviours of Kafka and known bugs of client libraries fail, too.
    pub denies_known: bool,
    /// How many runs are made at once; by default as many as the cores allow.
    pub jobs: Option<usize>,
    /// Called with the number of points that are done, and that of all.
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
            on_progress: &|_, _| {},
        }
    }
}

/// A scenario for this application, on the cluster of these files or else on three brokers. Topics
/// that the cluster lacks are added.
///
/// # Errors
/// The application is invalid.
pub fn default_scenario(
    application: Application,
    files: &[PathBuf],
    imported: Option<&Cluster>,
) -> Result<Scenario, ScenarioError> {
    let mut cluster = match imported {
        Some(_) => build::cluster().from_files(files.iter().map(|it| it.display().to_string())),
        None => build::cluster()
            .controllers(3)
            .brokers(3)
            .kafka_config("default.replication.factor", 3)
            .kafka_config("min.insync.replicas", 2)
            .kafka_config("offsets.topic.num.partitions", 3)
            .kafka_config("transaction.state.log.num.partitions", 3),
    };
    let replicas = imported.map_or(3, |it| it.brokers.len().clamp(1, 3) as i16);
    for name in application.topics() {
        if imported.is_none_or(|it| it.topics.iter().all(|topic| topic.name != name)) {
            cluster = cluster.topic(build::topic(name).partitions(3).replication_factor(replicas));
        }
    }
    let scenario = Builder::new(&application.name).duration(DURATION).cluster(cluster);
    let scenario = Scenario { application: Some(application.into()), ..scenario.try_into()? };
    scenario.validate()?;
    Ok(scenario)
}

/// Searches on the cluster of `script`, or plays its timeline if it has one. If the simulated
/// clock cannot hold the program, the result is inconclusive: the real clock does not confine the
/// program, so only the scenario may choose it.
///
/// # Errors
/// The scenario has no application, or does not fit the cluster.
pub fn search(
    script: &Scenario,
    target: &TargetCluster,
    options: &SearchOptions<'_>,
) -> Result<Search, ScenarioError> {
    let Some(application) = script.application.as_deref().cloned() else {
        let help = "give the program after `--`, or in a table [application]";
        return Err(ScenarioError::new(
            &script.source.file,
            "there is no application to test",
            help,
        ));
    };
    let cluster = target.resolve(script)?;
    let mut base = record::portable(script, &cluster, &[]);
    if script.steps.is_empty() {
        base.duration = DURATION.into();
        base.expect = Expectations::default();
        if !options.denies_known {
            base.expect.known = KnownBehaviour::ALL.to_vec();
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
        let result = thread.expect("the system has room for one more thread").join();
        result.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }))
}

/// A run with the scenario that replays it.
#[derive(Clone)]
struct Trial {
    run: Run,
    scenario: Scenario,
}

impl Trial {
    fn report(&self) -> &ApplicationReport {
        self.run.application.as_deref().expect("its scenario has an application")
    }

    /// A crash at the right moment would make that a loss, which is the better answer.
    fn is_only_at_risk(&self) -> bool {
        matches!(&self.run.violations[..], [only] if only.check == AT_RISK.name)
    }

    /// The known bug of its library and the remedy, if that is all that has gone wrong.
    fn library_bug(&self) -> Option<String> {
        let report = self.report();
        let has_only_stalled = self.run.violations.iter().all(|it| it.check == RECOVERS.name);
        let text = format!("{}. To mend: {}", report.reason.as_ref()?, report.remedy.as_ref()?);
        (report.is_stalled_by_library && has_only_stalled).then_some(text)
    }

    fn has_worked(&self) -> bool {
        self.run.verdict == Verdict::Pass || self.is_only_at_risk()
    }

    fn outcome(&self, point: &Point) -> PointOutcome {
        let was_judged = !self.report().summary.is_empty();
        match self.run.verdict {
            Verdict::Fail => PointOutcome::Failed,
            _ if was_judged && self.run.steps.is_empty() && !point.scenario.steps.is_empty() => {
                PointOutcome::NotReached
            }
            Verdict::Inconclusive => PointOutcome::Inconclusive,
            Verdict::Pass if self.report().crashes > 0 => PointOutcome::PassedAfterCrash,
            Verdict::Pass => PointOutcome::Passed,
        }
    }

    fn first_problem(&self) -> Option<&String> {
        let undecided = self.run.inconclusive_reasons.first().map(|reason| &reason.message);
        self.run.violations.first().map(|it| &it.message).or(undecided)
    }
}

struct Searcher<'a> {
    target: &'a TargetCluster,
    cluster: Cluster,
    options: &'a SearchOptions<'a>,
    /// The undisturbed scenario, and its application.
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
            return self.answer(first, Vec::new());
        }
        if self.application.has_real_clock
            && self.options.jobs.is_none()
            && self.application.reset.is_none()
        {
            let load =
                (process::cpu_time_of_children() - cpu_before).div_duration_f64(started.elapsed());
            self.jobs *= (0.5 / load).clamp(1.0, JOBS_PER_CORE_MAX) as usize;
        }
        let (second, with_copies) = self.repeat(&first);
        if !second.has_worked() {
            let note = "the first undisturbed run was in order, and this second one is not. If the \
                program keeps state, put that into REHEARSAL_STATE, or give it a `reset`";
            self.notes.push(note.to_owned());
            return self.answer(second, Vec::new());
        }
        if first.run.is_repeatable() && first.run.fingerprint != second.run.fingerprint {
            return self.give_up_on_simulated_clock("gave two different runs for one seed", second);
        }
        let mut has_rebalances = first.report().client.group.is_some();
        match with_copies {
            Some(trial)
                if trial.report().crashes > 0 || trial.run.verdict == Verdict::Inconclusive =>
            {
                has_rebalances = false;
                let note = "rebalances were not tried, because two copies do not run side by side \
                    (`copies` shows why; REHEARSAL_COPY tells them apart)";
                self.notes.push(note.to_owned());
            }
            Some(trial) if !trial.has_worked() => {
                self.notes.push("this run had two copies of the program".to_owned());
                return self.answer(trial, Vec::new());
            }
            _ => {}
        }
        self.learn_from(first.report());
        self.try_points(first, has_rebalances)
    }

    fn give_up_on_simulated_clock(self, why: &str, mut trial: Trial) -> Search {
        let reason = format!("{} {why}. {REAL_CLOCK_HINT}", self.application.name);
        let reason = InconclusiveKind::Application.with(reason);
        if !trial.run.inconclusive_reasons.contains(&reason) {
            trial.run.inconclusive_reasons.push(reason);
        }
        trial.run.conclude();
        self.answer(trial, Vec::new())
    }

    /// The undisturbed run once more, beside another: for a member of a group, one with two copies.
    fn repeat(&mut self, first: &Trial) -> (Trial, Option<Trial>) {
        let needs_copies = first.report().client.group.is_some() && self.application.copies == 1;
        let mut scenarios = [self.base.clone(), self.base.clone()];
        if needs_copies {
            application_of(&mut scenarios[1]).copies = 2;
        }
        let trials = parallel::map(self.jobs, 2, |index| self.run(&scenarios[index]));
        let is_as_first =
            |trial: &Trial| trial.has_worked() && trial.report().crashes <= first.report().crashes;
        // Two copies that cannot even start together need a port or a file for themselves.
        let have_clashed = !is_as_first(&trials[0])
            || if needs_copies {
                trials[1].report().summary.is_empty()
            } else {
                !is_as_first(&trials[1])
            };
        if have_clashed && self.jobs > 1 {
            self.jobs = 1;
            self.notes
                .push("runs disturbed each other, so they were made one at a time".to_owned());
            return (self.run(&self.base), needs_copies.then(|| self.run(&scenarios[1])));
        }
        (trials[0].clone(), needs_copies.then(|| trials[1].clone()))
    }

    fn learn_from(&mut self, report: &ApplicationReport) {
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

    /// All points, and how many at their start are the worst crashes.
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
            let note = "a commit that overtakes slow work was not tried: on the real clock, only \
                reports to REHEARSAL_URL can be held up";
            self.notes.push(note.to_owned());
        }
        points.add_lost_leader();
        if has_rebalances {
            points.add_rebalances();
        }
        points.add_interrupted_backlogs(has_rebalances);
        Api::ALL.iter().for_each(|api| points.add_request_faults(*api));
        points.add_lost_nodes();
        (points.all, worst_crashes)
    }

    fn try_points(mut self, first: Trial, has_rebalances: bool) -> Search {
        let (points, worst_crashes) = self.list_points(&first.report().client, has_rebalances);
        let deadline = Instant::now() + self.options.time_limit;
        let wanted = self.options.points_max.unwrap_or(usize::MAX).min(points.len());
        // The points from this index on are not needed any more.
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
            let is_cancelled = || index >= end.load(Relaxed) || Instant::now() > deadline;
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
                // Where runs repeat, the answer does: it is the first point that fails.
                end.fetch_min(if trial.run.is_repeatable() { index } else { 0 }, Relaxed);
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

    /// Answers with the worst run. `results` has a run for each point that has not passed.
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
                let bug = trial.and_then(|it| it.library_bug());
                self.notes.extend(bug.filter(|it| !self.notes.contains(it)));
            } else {
                candidates.extend(trial.map(|trial| (trial, Some(title.clone()))));
            }
            tried.push(TriedPoint::new(title, outcome));
        }
        let worst = candidates
            .into_iter()
            .rev()
            .max_by_key(|(it, _)| (it.run.verdict, !it.is_only_at_risk()));
        let (worst, title) = worst.expect("there is the undisturbed run");
        if let Some(how) = worst.report().escape.clone() {
            return self.give_up_on_simulated_clock(&how, worst);
        }
        let mut search = self.answer(worst, tried);
        search.point = title;
        search
    }

    fn answer(mut self, trial: Trial, points: Vec<TriedPoint>) -> Search {
        let application = &self.application;
        let name = &application.name;
        let mut verdict = trial.run.verdict;
        let left = points.iter().filter(|it| it.outcome == PointOutcome::NotTried).count();
        let headline = if let Some(problem) = trial.first_problem() {
            problem.clone()
        } else if left > 0 {
            verdict = Verdict::Inconclusive;
            format!("nothing has failed, but {left} points were not tried within the limit")
        } else if !points.is_empty() && trial.report().client.acks.is_some_and(|acks| acks != -1) {
            verdict = Verdict::Inconclusive;
            "nothing was lost here, but without acks=all a dying leader can take records".to_owned()
        } else {
            let once = if application.is_exactly_once { "exactly once" } else { "at least once" };
            let order = if application.is_in_order { ", in order" } else { "" };
            let has = |outcome| points.iter().any(|it| it.outcome == outcome);
            let but = if has(PointOutcome::StalledByLibrary) {
                "; but a known bug of its client library can stall it: see --deny-known"
            } else {
                ""
            };
            let scope = if has(PointOutcome::Skipped) {
                " at the points that were not skipped"
            } else {
                ""
            };
            format!("{name} kept its promise{scope}: {once}{order}{but}")
        };
        if verdict == Verdict::Pass {
            self.note_limits_of_pass(&trial.report().client, !points.is_empty());
        }
        if verdict == Verdict::Fail
            && trial.run.is_repeatable()
            && self.run(&trial.scenario).run.fingerprint != trial.run.fingerprint
        {
            self.notes
                .push("this run did not repeat exactly, so its file may not fail again".to_owned());
        }
        let mut search =
            Search::new(verdict, headline, trial.run, record::saved_text(&trial.scenario));
        search.points = points;
        search.notes = self.notes;
        search
    }

    /// Settings that were harmless with this input, and may not be with another.
    fn note_limits_of_pass(&mut self, client: &ClientProfile, has_tried_points: bool) {
        let application = &self.application;
        let had_aborted_input =
            application.has_transactional_input || application.is_exactly_once && has_tried_points;
        if client.reads_committed == Some(false) && !had_aborted_input {
            let note = "it would also process aborted records: if its real input has \
                transactions, test it with `transactional-input`";
            self.notes.push(note.to_owned());
        }
        if client.acks.is_some_and(|acks| acks != -1) {
            let note = "without acks=all, the loss of a leader can take acknowledged records";
            self.notes.push(note.to_owned());
        }
        if application.is_in_order && client.acks.is_some() && !client.is_idempotent {
            let note = "without idempotence, the order only holds while it never has two batches \
                of a partition in flight; more load may change that";
            self.notes.push(note.to_owned());
        }
    }

    fn run(&self, scenario: &Scenario) -> Trial {
        self.run_unless(scenario, &|| false).expect("it is not cancelled")
    }

    fn run_unless(&self, scenario: &Scenario, is_cancelled: &dyn Fn() -> bool) -> Option<Trial> {
        if is_cancelled() {
            return None;
        }

        let cluster = self.target.resolve(scenario).expect("a point fits any cluster");
        let plan = plan::make_plan(scenario, &cluster, self.options.seed);
        let observer = RunObserver { records_story: true, ..RunObserver::default() };
        let mut running = InteractiveRun::new(plan, &cluster, observer);
        if running.run_until(machine::Instant::NEVER, &mut |_| is_cancelled()) {
            return None;
        }
        let mut run = running.finish();
        add_cluster_errors(&mut run, &cluster);
        Some(Trial { scenario: record::record(scenario, &cluster, &run, &[]), run })
    }
}
