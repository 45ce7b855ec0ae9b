//! Runs a plan: advances the simulated world, injects faults, and evaluates all checks.
//!
//! ```text
//! next scheduled action ─┐
//!                        ├─ the earlier one ─► world ─► events ─► history
//! next step of the world ┘
//!
//! history ─► checks, expectations, outages, timeline
//! ```

use std::sync::Arc;

use application::Bridge;
use cluster::Cluster;
use guarantees::{KafkaModel, ServerProperties};
use history::NodeEvent;
use invariants::{ALL_CHECKS, Anomaly, CHECKS_OF_REAL_RUNS, CheckFailure, CheckSet, KnownCauses};
use machine::{Duration, Event, Instant, Level, SortedSet};
use report::application::ApplicationReport;
use report::run::{Run, Verdict};
use report::timeline::{TimelineEntry, TimelineKind};
use scenario::action::{Action, ActionKind};
use scenario::plan::{Client, Plan, Step, Trigger};
use world::{Fault, NodeId, Output};

use crate::application_run::{self, ApplicationRun, StoryProgress};
use crate::check_list::{self, KnownBehaviour};
use crate::cluster_view::{ClusterView, SimWorldQuery, StepFiring};
use crate::declared_topics::DeclaredTopics;
use crate::deploy::{self, Deployment, Node, Processes};
use crate::expectations::ExpectationTracker;
use crate::metadata_loss::MetadataLoss;
use crate::outages::{self, JudgedOutages};
use crate::recorder::{Recorder, RunObserver};
use crate::recovery::RecoveryTracker;
use crate::restart_manager::{self, RestartManager};
use crate::roller::{RollEffect, Rollers};
use crate::run_log::RunLog;
use crate::schedule::{Schedule, ScheduledAction};
use crate::setup::{FIRST_FETCH_BACKOFF, SetupPhase, SetupStep};
use crate::step_executor::{self, PreparedStep, StepExecutor};
use crate::traffic::TrafficWindow;
use crate::{summary, verdict};

/// Runs a plan on a cluster until it ends or there are too many violations. Takes the outputs out
/// of `observer`.
pub fn run(plan: &Plan, cluster: &Cluster, observer: &mut RunObserver<'_>) -> Run {
    run_with_deployment(plan, cluster, observer).0
}

/// Like [`run`], and also returns the history. The world has gone on for the final read-back.
pub fn run_with_deployment(
    plan: &Plan,
    cluster: &Cluster,
    observer: &mut RunObserver<'_>,
) -> (Run, Deployment) {
    run_to_end(plan, cluster, observer).finish(FinalReadBack::Run)
}

/// Like [`run`] without the final read-back, so that all nodes and their disks are returned as they
/// are at the end of the scenario.
pub fn run_for_final_state(
    plan: &Plan,
    cluster: &Cluster,
    observer: &mut RunObserver<'_>,
) -> (Run, Deployment) {
    run_to_end(plan, cluster, observer).finish(FinalReadBack::Skip)
}

/// Repeats a run that has a story, to add the traffic from shortly before its first interruption
/// or failure. The picture of a large cluster would be too crowded for that.
pub fn add_traffic(run: &mut Run, plan: &Plan, cluster: &Cluster) {
    let Some(story) = &run.story else { return };
    let troubles =
        run.outages.iter().map(|it| it.from).chain(run.violations.iter().map(|it| it.at));
    let Some(first) = troubles.min() else { return };
    if story.servers.len() + story.brokers.len() + story.clients.len() > 30
        || story.partitions.len() > 300
        || !run.is_repeatable()
    {
        return;
    }
    let spacing = Duration::from_secs(1);
    let from = Instant::from_micros(first.saturating_sub(spacing.as_micros()));
    let traffic = Some(TrafficWindow { from, messages_max: 3_000, spacing });
    let mut observer = RunObserver { records_story: true, traffic, ..RunObserver::default() };
    run.story = self::run(plan, cluster, &mut observer).story;
}

fn run_to_end<'w>(plan: &Plan, cluster: &Cluster, observer: &mut RunObserver<'w>) -> Runner<'w> {
    let mut runner = Runner::new(
        Arc::new(plan.clone()),
        cluster,
        std::mem::take(observer),
        Processes::Simulated,
    );
    runner.boot_servers();
    let end = runner.end_time();
    while runner.step(end) == StepOutcome::Progressed {}
    runner
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum FinalReadBack {
    Run,
    Skip,
}

/// Those of the beginning, and all that steps could make of them.
fn server_properties(cluster: &Cluster, plan: &Plan) -> ServerProperties {
    let of_server = |server: &cluster::Broker| {
        server.properties.iter().map(|it| (it.key.clone(), it.value.clone())).collect()
    };
    let mut all = Vec::new();
    for mut server in cluster.brokers.iter().chain(&cluster.controllers).cloned() {
        all.push(of_server(&server));
        for change in plan.steps.iter().flat_map(|step| &step.action.change) {
            change.apply_to(&mut server, cluster, "");
            all.push(of_server(&server));
        }
    }
    ServerProperties(all)
}

/// Clients may start this much later than a step without missing anything of note.
const LATE_START: Duration = Duration::from_secs(5);
/// How long an application may go on after the `duration` of its scenario.
const CATCH_UP_TIME_MAX: Duration = Duration::from_secs(4 * 3_600);
/// A run ends early after this number of violations, not counting those by known behaviours.
const VIOLATIONS_MAX: usize = 20;

/// A run in progress.
pub(crate) struct Runner<'w> {
    pub(crate) plan: Arc<Plan>,
    pub(crate) deployment: Deployment,
    schedule: Schedule,
    setup: SetupPhase,
    pub(crate) steps: StepExecutor,
    pub(crate) checks: CheckSet,
    pub(crate) known: KnownCauses,
    /// Whether an accepted known behaviour has corrupted data, which ends the run.
    is_cut_short: bool,
    /// Why clients have missed a part of the story.
    late_start: Option<String>,
    expectations: ExpectationTracker,

    recovery: RecoveryTracker,
    restart_manager: RestartManager,
    declared_topics: DeclaredTopics,
    metadata_loss: MetadataLoss,
    pub(crate) log: RunLog,
    recorder: Recorder<'w>,
    /// Guest programs that must finish before the run ends.
    pub(crate) unfinished_guests: SortedSet<String>,
    /// From the start of the application on.
    application: Option<Box<ApplicationRun>>,
    rollers: Rollers,
    /// In a real run: the faults that are still to be applied to the real processes.
    pub(crate) real_faults: Option<Vec<Fault>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StepOutcome {
    Progressed,
    /// Nothing is due before the given time.
    ReachedLimit,
    /// There are too many violations, or the run ends with the recovery of the cluster.
    Finished,
}

impl<'w> Runner<'w> {
    pub(crate) fn new(
        plan: Arc<Plan>,
        cluster: &Cluster,
        observer: RunObserver<'w>,
        processes: Processes,
    ) -> Self {
        let mut deployment = deploy::deploy(&plan, cluster, processes);
        let is_real = processes == Processes::Real;
        let checks = if is_real { CHECKS_OF_REAL_RUNS } else { ALL_CHECKS };
        if observer.trace.is_none() && observer.traffic.is_none() {
            deployment.world.record_only_exits();
        }
        let mut schedule = Schedule::default();
        for (client, node) in plan.clients.iter().zip(&deployment.clients) {
            // Kafka clients start after the setup.
            if let (None, Some(start)) = (client.work.topic(), client.start) {
                schedule.add(start, ScheduledAction::StartClient(*node));
            }
        }
        schedule.add_steps(&plan);
        for at in ExpectationTracker::evaluation_times(&plan, |_| None) {
            schedule.add(at, ScheduledAction::Evaluate);
        }
        Self {
            schedule,
            setup: SetupPhase::new(&deployment),
            steps: StepExecutor::default(),
            checks: CheckSet::with_model(
                checks,
                KafkaModel::new(server_properties(cluster, &plan)),
            ),
            known: KnownCauses::default(),
            is_cut_short: false,
            late_start: None,
            expectations: ExpectationTracker::new(&plan),

            recovery: RecoveryTracker::new(&plan),
            restart_manager: RestartManager::new(
                &deployment.containers,
                cluster.hardware.liveness_probe,
            ),
            declared_topics: DeclaredTopics::default(),
            metadata_loss: MetadataLoss::new(&plan),
            log: RunLog::new(&plan),
            recorder: Recorder::new(observer, &plan, cluster, &deployment),
            unfinished_guests: SortedSet::new(),
            application: None,
            rollers: Rollers::default(),
            real_faults: is_real.then(Vec::new),
            plan,
            deployment,
        }
    }

    /// Starts ZooKeeper servers, controllers and brokers.
    pub(crate) fn boot_servers(&mut self) {
        let Deployment { servers, controllers, brokers, .. } = &self.deployment;
        for node in [&servers[..], controllers, brokers].concat() {
            if self.deployment.new_nodes.contains(&node) {
                continue;
            }
            self.restart_manager.started(node, Instant::ZERO);
            self.apply_fault(&Fault::Boot { node });
        }
        if self.setup == SetupPhase::Done {
            self.start_guests(Instant::ZERO);
        }
    }

    /// The end of the scenario. An application ends the run before that, when it has caught up.
    pub(crate) fn end_time(&self) -> Instant {
        let extension =
            if self.plan.application.is_some() { CATCH_UP_TIME_MAX } else { Duration::ZERO };
        Instant::ZERO + self.plan.duration + extension
    }

    /// Whether the rest of the scenario is left out.
    #[inline]
    fn ends_early(&self) -> bool {
        self.is_cut_short || self.recovery.ends_run(&self.plan)
    }

    pub(crate) fn now(&self) -> Instant {
        self.deployment.world.now()
    }

    pub(crate) fn view(&self) -> ClusterView<'_> {
        self.steps.view(&self.plan, &self.deployment)
    }

    /// The time of the next step of the world or scheduled action.
    pub(crate) fn next_at(&self) -> Option<Instant> {
        self.schedule.next_at().into_iter().chain(self.deployment.world.next_at()).min()
    }

    // -- the loop

    /// Executes one step of the world or one scheduled action, whichever is due first, unless it is
    /// due after `until`.
    pub(crate) fn step(&mut self, until: Instant) -> StepOutcome {
        let is_over = match &self.application {
            Some(application) => self.is_cut_short || application.is_done(),
            None => self.ends_early(),
        };
        if self.log.other_violations >= VIOLATIONS_MAX || is_over {
            return StepOutcome::Finished;
        }
        let due = self.schedule.next_at();
        let limit = due.unwrap_or(until).min(until);
        if self.step_world(limit) {
            return StepOutcome::Progressed;
        }
        self.deployment.world.advance_to(limit);
        if due.is_none_or(|at| at > until) {
            return StepOutcome::ReachedLimit;
        }
        let action = self.schedule.pop().expect("something is due");
        self.run_scheduled(action);
        StepOutcome::Progressed
    }

    #[inline(always)]
    fn step_world(&mut self, limit: Instant) -> bool {
        let world = &mut self.deployment.world;
        let Some(step) = world.step_until(limit) else { return false };
        let node = step.node;
        let at = step.at;
        let panicked = step.panicked.clone();
        let exited = step.outputs.iter().any(|output| matches!(output, Output::Exited { .. }));
        let is_quiet = step.events.is_empty() && panicked.is_none();
        self.log.timeline.add_step(node.0, step.cause);
        if self.recorder.records_io() {
            let step = step.clone();
            self.recorder.record_io(&step, &self.deployment);
        }
        if is_quiet {
            // Most steps have no events. Only time limits need to be checked then.
            self.deployment.history.now = at;
            if exited {
                self.process_exited(node, at);
                self.evaluate(at);
            }
            self.on_time_advanced(at);
            return true;
        }
        self.deployment.history.now = at;
        self.deployment.history.step = self.log.timeline.current_step();
        let events = self.deployment.world.take_events();
        for event in &events {
            self.on_event(at, node, event);
        }
        self.recorder.sample(at, &self.deployment.history);
        self.deployment.world.recycle_events(events);
        if let Some(message) = &panicked {
            self.node_panicked(node, message, at);
        }
        if exited || panicked.is_some() {
            self.process_exited(node, at);
        }
        self.evaluate(at);
        true
    }

    pub(crate) fn on_event(&mut self, at: Instant, node: NodeId, event: &NodeEvent) {
        let Deployment { history, world, marked_nodes, release, .. } = &mut self.deployment;
        history.apply_event(at, node, event);
        self.recorder.notify_listener(node, event, history, world);
        self.known.on_event(node, event, history);
        if let Some(mark) = event.coverage_mark() {
            self.log.marks.insert(mark);
            for step in self.schedule.mark_reached(mark, at, &self.plan) {
                marked_nodes.insert(step.id.clone(), node);
            }
        }
        let kind = match event.level() {
            Level::Debug => None,
            // A roll tells the results of its checks itself.
            _ if self.rollers.is_tool(node) => None,
            Level::Info => Some(TimelineKind::Event),
            Level::Notice | Level::Warning => Some(TimelineKind::KeyEvent),
        };
        if let Some(kind) = kind {
            let text = event.text(release);
            let entry = TimelineEntry::new(at.as_micros(), kind, world.name_of(node), text);
            let partition = event.partition().map(ToString::to_string);
            self.log.add_entry(TimelineEntry { rule: event.rule(), partition, ..entry });
        }

        let mut failures = self.checks.on_event(node, event, history, &SimWorldQuery(world));
        if let NodeEvent::KafkaClient(event) = event {
            failures.extend(self.checks.on_kafka_client_event(
                node,
                event,
                history,
                &SimWorldQuery(world),
            ));
            if let Some(application) = &mut self.application
                && self.deployment.feeder == Some(node)
            {
                application.on_feeder_event(event);
            }
        } else if let NodeEvent::Proxy(fired) = event {
            self.steps.request_reached(
                node,
                fired,
                at,
                &self.plan,
                &mut self.deployment,
                &mut self.schedule,
            );
        }
        if !failures.is_empty() {
            self.add_failures(failures, at, true);
        }
        if kind.is_some() {
            self.log.note_missing_controller(at, &self.steps.view(&self.plan, &self.deployment));
            self.log.timeline.mark_notable(node.0);
        }
        self.recorder.on_event(at, node, event, &self.deployment);
    }

    pub(crate) fn add_failures(
        &mut self,
        failures: Vec<CheckFailure>,
        at: Instant,
        is_event: bool,
    ) {
        for failure in failures {
            if self.is_cut_short {
                return;
            }
            let Deployment { history, world, .. } = &self.deployment;
            let Some(failure) = self.metadata_loss.judge(failure, at, history) else { continue };
            if invariants::metadata_loss::explains(failure.check, at, history) {
                self.log.add_violation(failure.check, at, failure.message, is_event);
                continue;
            }
            let explain = |anomaly| self.known.explain(anomaly, history, &SimWorldQuery(world));
            let known = failure.anomaly.as_ref().and_then(explain);
            let corrupts_data = failure.anomaly.as_ref().is_some_and(Anomaly::corrupts_data);
            self.log.add_broken_invariant(failure, known, at, is_event);
            if corrupts_data && let Some(behaviour) = known {
                self.data_corrupted(behaviour);
            }
        }
    }

    /// The node has stopped in the middle of an input, so nothing that follows can be judged.
    #[cold]
    fn node_panicked(&mut self, node: NodeId, message: &str, at: Instant) {
        let name = self.deployment.world.name_of(node);
        self.log.add_panic(format!("an assertion of {name} has failed: {message}"), at);
        self.is_cut_short = true;
    }

    /// Nothing that follows can be judged, so a run that accepts the behaviour ends here.
    fn data_corrupted(&mut self, behaviour: KnownBehaviour) {
        self.log.is_corrupted = true;
        if self.log.accepts(behaviour.name()) && !self.is_cut_short {
            self.is_cut_short = true;
            let now = self.now();
            let name = behaviour.name();
            let notice = format!("the run ends at {now}: after {name}, a server has wrong data");
            self.log.add_line(now, TimelineKind::KeyEvent, "run", notice.clone());
            self.deployment.notices.push(notice);
        }
    }

    /// Checks time limits, if one can have passed.
    #[inline(always)]
    fn on_time_advanced(&mut self, now: Instant) {
        if self.checks.is_tick_due(now)
            || self.recovery.is_due(now)
            || self.recorder.is_progress_due(now)
        {
            self.check_time_limits(now);
        }
    }

    #[inline(never)]
    fn check_time_limits(&mut self, now: Instant) {
        let Deployment { history, world, obstacles, .. } = &mut self.deployment;
        if self.checks.is_tick_due(now) {
            obstacles.update(history, &SimWorldQuery(world));
        }
        let failures = self.checks.on_time_advanced(history, &SimWorldQuery(world));

        self.add_failures(failures, now, false);

        if self.recovery.is_due(now) {
            let Self { plan, deployment, steps, recovery, known, .. } = self;
            let view = steps.view(plan, deployment);
            for (behaviour, message) in recovery.check(now, &view, known) {
                let failure = CheckFailure { check: &check_list::RECOVERY, message, anomaly: None };
                self.log.add_broken_invariant(failure, behaviour, now, false);
            }
        }
        self.recorder.report_progress(now);
    }

    /// Evaluates everything that depends on the state of the cluster.
    #[inline]
    pub(crate) fn evaluate(&mut self, now: Instant) {
        self.on_time_advanced(now);
        if self.setup != SetupPhase::Done
            || self.schedule.has_triggers()
            || self.expectations.has_conditions()
        {
            self.evaluate_conditions(now);
        }
    }

    #[inline(never)]
    fn evaluate_conditions(&mut self, now: Instant) {
        while let Some(step) = self.setup.advance(now, &self.deployment) {
            match step {
                SetupStep::CreateTopics(nodes) => {
                    nodes.into_iter().for_each(|node| self.apply_fault(&Fault::Boot { node }));
                }
                SetupStep::StartClients => self.start_kafka_clients(now + FIRST_FETCH_BACKOFF),
            }
        }
        let Self { plan, deployment, steps, schedule, expectations, log, .. } = self;
        let view = steps.view(plan, deployment);
        schedule.check_triggers(now, &view);
        for message in expectations.check_now(now, &view) {
            log.add_unmet(now, message, true);
        }
    }

    fn process_exited(&mut self, node: NodeId, now: Instant) {
        if self.deployment.world.exit_of(node).is_some_and(|(code, _)| code != 0) {
            self.deployment.history.kafka.client_crashes(node, now);
        }
        self.deployment.history.process_exited(node);
        self.known.process_exited(node, &self.deployment.history);
        self.steps.effects.process_exited(node, &self.deployment);
        self.declared_topics.process_exited(node, &self.plan, &self.deployment);
        if self.steps.effects.has_waiting_start(node) {
            self.schedule(now, ScheduledAction::StartAfterExit(node));
        }
        self.recorder.after_fault(now, None, &self.deployment);
        let world = &self.deployment.world;
        // The events of Kafka clients already report how they ended.
        let is_client =
            matches!(world.machine(node), Some(Node::KafkaClient(_))) || self.rollers.is_tool(node);
        if let Some((code, why)) = world.exit_of(node)
            && !is_client
        {
            let message = format!("exits {code}: {why}");
            let is_decisive = code != 0
                && (self.deployment.clients.contains(&node)
                    || self.deployment.copies.contains(&node));
            let kind = if is_decisive { TimelineKind::KeyEvent } else { TimelineKind::Event };
            self.log.add_line(now, kind, world.name_of(node), message);
            if let Some(pause) = self.restart_manager.exited(node, code, now) {
                self.schedule(now + pause, ScheduledAction::RestartContainer(node));
            }
        }
    }

    // -- scheduled actions

    pub(crate) fn schedule(&mut self, at: Instant, action: ScheduledAction) {
        self.schedule.add(at.max(self.now()), action);
    }

    fn start_guests(&mut self, at: Instant) {
        for node in [&self.deployment.guests[..], &self.deployment.copies].concat() {
            self.schedule(at, ScheduledAction::StartClient(node));
        }
        if let Some(site) = self.deployment.site.clone() {
            self.application = Some(Box::new(ApplicationRun::new(site, at)));
            self.schedule(at, ScheduledAction::PollApplication);
        }
    }

    fn poll_application(&mut self, now: Instant) {
        let story = StoryProgress {
            is_over: now >= Instant::ZERO + self.plan.duration || self.ends_early(),
            has_pending_steps: self.schedule.has_pending_steps(),
            last_step_at: self.log.steps.last().map(|step| Instant::from_micros(step.at)),
        };
        let application = self.application.as_mut().expect("it has started");
        let faults = application.poll(&story, &self.deployment, &self.restart_manager);
        self.inject(&faults);
        self.schedule(now + application_run::POLL_INTERVAL, ScheduledAction::PollApplication);
    }

    fn start_kafka_clients(&mut self, at: Instant) {
        self.start_guests(at);
        let plan = self.plan.clone();
        for (client, node) in plan.clients.iter().zip(self.deployment.clients.clone()) {
            if let (Some(_), Some(start)) = (client.work.topic(), client.start) {
                self.schedule(start.max(at), ScheduledAction::StartClient(node));
                self.note_late_start(start, at);
            }
        }
    }

    /// A client that was due at `start` has missed a part of the story, because its topics only
    /// existed at `at`.
    fn note_late_start(&mut self, start: Instant, at: Instant) {
        let is_scripted =
            |id: &String| self.plan.steps.iter().any(|it| it.id == *id && !it.is_best_effort);
        if let Some(step) = self.log.steps.iter().find(|step| is_scripted(&step.id))
            && start.max(Instant::from_micros(step.at)) + LATE_START < at
        {
            self.late_start = Some(format!(
                "clients started only at {at}, because step `{}` came before their topics were \
                 created",
                step.id
            ));
        }
    }

    #[inline(never)]
    pub(crate) fn run_scheduled(&mut self, action: ScheduledAction) {
        let now = self.now();
        self.deployment.history.now = now;
        match action {
            ScheduledAction::StartClient(node) => self.apply_fault(&Fault::Boot { node }),
            ScheduledAction::RestartContainer(node) => {
                if self.restart_manager.end_pause(node, &self.deployment, &mut self.log) {
                    self.apply_fault(&Fault::Restart { node });
                }
            }
            ScheduledAction::KillContainer(node, incarnation) => {
                if restart_manager::end_grace_period(
                    node,
                    incarnation,
                    &self.deployment,
                    &mut self.log,
                ) {
                    self.apply_fault(&Fault::Kill { node });
                    self.start_after_exit(node, now);
                }
            }
            ScheduledAction::ProbeLiveness(node, incarnation) => {
                if restart_manager::probe_liveness(
                    node,
                    incarnation,
                    &self.deployment,
                    &mut self.log,
                ) {
                    self.apply_fault(&Fault::Kill { node });
                    self.apply_fault(&Fault::Restart { node });
                }
            }
            ScheduledAction::StartAfterExit(node) => self.start_after_exit(node, now),
            ScheduledAction::RunStep(index) => self.run_step(index, now),
            ScheduledAction::UndoStep(index, undo) => {
                self.execute(&self.plan.clone().steps[index], Some(&undo), now);
            }
            ScheduledAction::Evaluate | ScheduledAction::RequestFaultEnds => {}
            ScheduledAction::PollRoll(index) => self.poll_roll(index, now),
            ScheduledAction::PollApplication => self.poll_application(now),
        }
        self.evaluate(now);
    }

    /// Carries out a `restart` that has waited for the end of the process.
    fn start_after_exit(&mut self, node: NodeId, now: Instant) {
        if self.steps.effects.take_waiting_start(node) {
            let message = "is started again, now that it has exited".to_owned();
            let name = self.deployment.world.name_of(node);
            self.log.add_line(now, TimelineKind::KeyEvent, name, message);
            self.restart_manager.started(node, now);
            self.apply_fault(&Fault::Restart { node });
        }
    }

    fn run_step(&mut self, index: usize, now: Instant) {
        let plan = self.plan.clone();
        let step = &plan.steps[index];
        let is_left_out = plan.left_out.contains(&step.id);
        let firing = if is_left_out {
            step_executor::resolve(&step.action, now, &self.view())
        } else {
            self.execute(step, None, now)
        };
        let nodes: Vec<_> = firing
            .targets
            .iter()
            .filter_map(|name| self.deployment.nodes.get(name).copied())
            .collect();
        let target = firing.targets.first().cloned().unwrap_or_default();
        self.steps.record_firing(index, firing, &plan, &mut self.schedule);
        // Start the admin tool, or restart it if it was already used.
        let mut admins = self.deployment.step_admins.iter();
        if !is_left_out && let Some((_, node)) = admins.find(|(step, _)| *step == index) {
            let node = *node;
            if let ActionKind::Roll(roll) = &step.action.kind {
                self.rollers.start(index, step, roll, node, nodes, &mut self.deployment);
                self.schedule(now, ScheduledAction::PollRoll(index));
            } else if !step.action.kind.has_targets()
                || self.deployment.choose_target(node, &target).is_some()
            {
                self.steps.effects.tool_starts(node);
                self.apply_fault(&Fault::Restart { node });
            }
        }
    }

    fn poll_roll(&mut self, index: usize, now: Instant) {
        let Self { plan, deployment, schedule, rollers, log, .. } = self;
        match rollers.poll(index, &plan.steps[index], deployment, schedule, log) {
            None => {}
            Some(RollEffect::Execute(step)) => {
                self.execute(&step, None, now);
            }
            Some(RollEffect::Apply(fault)) => self.apply_fault(&fault),
        }
    }

    /// Applies the action of a step, or the one that undoes it.
    fn execute(&mut self, step: &Step, undo: Option<&Action>, now: Instant) -> StepFiring {
        let Self { plan, deployment, schedule, steps, restart_manager, .. } = self;
        let PreparedStep { id, firing, faults, text } =
            steps.prepare(step, undo, plan, deployment, schedule, restart_manager);
        self.inject(&faults);
        let nodes: Vec<_> = firing.targets.iter().chain(&firing.peers).cloned().collect();
        self.recorder.on_step(now, &id, &text, &undo.unwrap_or(&step.action).kind, &nodes);
        self.log.add_step(now, id, text, nodes);
        self.log.note_missing_controller(now, &self.steps.view(&self.plan, &self.deployment));
        firing
    }

    // -- faults

    /// Applies the faults of a step or of the application, which override restart policies.
    fn inject(&mut self, faults: &[Fault]) {
        for fault in faults {
            let Self { restart_manager, deployment, rollers, schedule, .. } = self;
            restart_manager.before_fault(fault, deployment, rollers, schedule);
            self.apply_fault(fault);
        }
    }

    pub(crate) fn apply_fault(&mut self, fault: &Fault) {
        if let Fault::Boot { node } | Fault::Restart { node } = *fault
            && self.deployment.world.would_change(fault)
            && let Some(new_address) = self.deployment.apply_changes(node, &self.plan)
        {
            self.apply_fault(&new_address);
        }
        let now = self.now();
        self.recorder.before_fault(now, fault);
        let world = &self.deployment.world;
        let on_host = |host| world.nodes().filter(move |node| world.host_of(*node) == host);
        let killed: Vec<NodeId> = match fault {
            Fault::Kill { node } | Fault::Wipe { node } => vec![*node],
            Fault::PowerLoss { host } => on_host(*host).collect(),
            _ => Vec::new(),
        };
        let started = match fault {
            Fault::Boot { node } | Fault::Restart { node } => {
                Some((*node, world.incarnation(*node)))
            }
            _ => None,
        };
        if let Some((node, _)) = started {
            self.deployment.process_starts(node);
        }
        if let Fault::Wipe { node } = fault {
            self.deployment.disk_wiped(*node);
        }
        if let Some(faults) = &mut self.real_faults {
            faults.push(fault.clone());
        }
        let bridge = |node: &NodeId| self.deployment.world.machine(*node)?.bridge();
        match fault {
            Fault::Pause { node } => bridge(node).into_iter().for_each(Bridge::pause),
            Fault::Resume { node } => bridge(node).into_iter().for_each(Bridge::resume),
            _ => {}
        }
        self.deployment.world.apply(fault);
        let Deployment { history: state, world, .. } = &mut self.deployment;
        state.now = now;
        for node in &killed {
            state.process_exited(*node);
            self.known.process_exited(*node, state);
        }
        state.apply_fault(fault, &SimWorldQuery(world));
        if let Some((node, before)) = started
            && world.incarnation(node) != before
        {
            state.process_started(node);
            let clients = self.deployment.clients.iter().zip(&self.plan.clients);
            for (_, Client { work, .. }) in clients.filter(|(it, _)| **it == node) {
                self.checks.kafka_client_started(node, work.written_topics().chain(work.topic()));
            }
            self.restart_manager.schedule_liveness_probe(
                node,
                &self.deployment,
                &mut self.schedule,
            );
        }
        self.recorder.after_fault(now, Some(fault), &self.deployment);
    }

    // -- the end

    /// Adds the violations of the application, after its topics have been read back.
    fn judge_application(
        &mut self,
        end: Instant,
        undecided: &mut Vec<String>,
    ) -> Option<Box<ApplicationReport>> {
        let site = self.deployment.site.clone()?;
        let application =
            self.application.get_or_insert_with(|| ApplicationRun::new(site, end).into());
        let judgement = application.judge(&self.log, &self.deployment);
        for (check, message) in judgement.violations {
            self.log.add_violation(check, end, message, false);
        }
        undecided.splice(0..0, judgement.undecided);
        Some(Box::new(judgement.report))
    }

    pub(crate) fn finish(mut self, read_back: FinalReadBack) -> (Run, Deployment) {
        let end = self.now();
        let has_ended_early = self.ends_early();
        self.deployment.history.now = end;
        let Deployment { history, world, obstacles, .. } = &mut self.deployment;
        obstacles.update(history, &SimWorldQuery(world));
        let failures = self.checks.finish(history, &SimWorldQuery(world));
        self.add_failures(failures, end, false);
        let (losses, violations) = verdict::judge_losses(&self.plan, &mut self.checks);
        for (CheckFailure { check, message, .. }, at) in violations {
            self.log.add_violation(check, at, message, false);
        }
        let view = self.view();
        let (admin_steps, mut failed) = verdict::judge_admin_steps(&view);
        let mut results = self.expectations.evaluate(&view);
        results.expectations.extend(admin_steps);
        failed.append(&mut results.failed);
        for message in failed {
            self.log.add_unmet(end, message, false);
        }
        let JudgedOutages { outages, timeline, never_worked, mut unexpected } =
            outages::judge(&self.view());
        timeline.into_iter().for_each(|entry| self.log.timeline.add(entry));
        if let Some(differences) = &mut self.log.differences {
            differences.extend(unexpected.drain(..).map(|(_, message)| message));
        }
        for (at, message) in never_worked.into_iter().chain(unexpected) {
            self.log.add_violation(&check_list::OUTAGE, at, message, false);
        }
        let (metadata_loss, failures) = self.metadata_loss.finish(&self.deployment);
        for (CheckFailure { check, message, .. }, at) in failures {
            self.log.add_violation(check, at, message, false);
            // What follows from the loss comes after it.
            self.log.violations.sort_by_key(|violation| violation.at);
        }
        let mut undecided =
            std::mem::take(&mut self.declared_topics).finish(&self.plan, &self.deployment);
        undecided.extend(self.steps.finish(&mut self.deployment, &mut self.log));
        for step in &self.plan.steps {
            if let Some(status) = self.deployment.unfinished_rolls.get(&step.id) {
                let remarks = if step.is_best_effort || self.is_cut_short {
                    &mut self.deployment.notices
                } else {
                    &mut undecided
                };
                remarks.push(format!("the roll `{}` has not ended: it {status}", step.id));
            }
            let may_miss = step.is_best_effort
                && matches!(
                    step.trigger,
                    Trigger::OnMark { .. } | Trigger::OnRequest { .. } | Trigger::When { .. }
                );
            if !self.steps.firings.contains_key(&step.id) && !has_ended_early && !may_miss {
                undecided.push(format!(
                    "step `{}` was never executed: its trigger did not fire",
                    step.id
                ));
            }
        }
        if self.recovery.is_undecided()
            && !self.is_cut_short
            && self.log.accepted.is_empty()
            && undecided.is_empty()
            && self.application.is_none()
        {
            let mut rolls = self.deployment.unfinished_rolls.iter();
            let why =
                rolls.next().map(|(id, status)| format!(": `{id}` {status}")).unwrap_or_default();
            undecided.push(format!("the time for `recovers` has never begun{why}"));
        }
        undecided.extend(self.late_start.take());
        if !has_ended_early {
            for client in &self.plan.clients {
                if let Some(start) = client.start.filter(|start| *start >= end) {
                    undecided.push(format!("client `{}` would only start at {start}", client.id));
                }
            }
        }
        undecided.dedup();
        undecided.extend(results.undecided);
        let late = self.unfinished_guests.iter();
        undecided.extend(late.map(|guest| format!("guest `{guest}` was still running at the end")));
        for guest in &self.plan.guests {
            if !self.deployment.nodes.contains_key(guest) {
                let notice = format!("guest `{guest}` is a program of a test and did not run");
                self.deployment.notices.push(notice);
            }
        }
        if let Err(error) = self.recorder.write_trace() {
            undecided.push(format!("the trace could not be written: {error}"));
        }
        self.deployment.notices.extend(self.recovery.take_excused());
        let fingerprint = format!("{:016x}", self.deployment.world.fingerprint());
        let clients = summary::clients(&self.plan, &self.deployment);
        let final_state = summary::final_state(&self.plan, &self.deployment);
        let statistics = summary::statistics(end, self.deployment.world.step_count());
        let mut unread = Vec::new();
        // After a violation it would only show the consequences. Guests need their test to go on.
        if read_back == FinalReadBack::Run
            && !self.deployment.brokers.is_empty()
            && self.log.violations.is_empty()
            && !self.is_cut_short
            && self.deployment.guests.is_empty()
        {
            unread = self.read_back();
        }
        let application = self.judge_application(end, &mut undecided);
        let verdict = match (self.log.violations.is_empty(), undecided.is_empty()) {
            (false, _) => Verdict::Fail,
            (true, false) => Verdict::Inconclusive,
            (true, true) => Verdict::Pass,
        };
        let view = self.steps.view(&self.plan, &self.deployment);
        let story = self.recorder.finish_story(end, &view, &self.log.timeline);
        let run = Run {
            scenario: self.plan.scenario.clone(),
            seed: self.plan.seed,
            verdict,
            fingerprint,
            violations: self.log.violations,
            accepted: self.log.accepted,
            inconclusive_reasons: undecided,
            not_simulated: self.plan.not_simulated.clone(),
            platform: None,
            differences: self.log.differences.unwrap_or_default(),
            outages,
            clients,
            readers: summary::readers(&self.deployment.history.kafka),
            application,
            diagnoses: Vec::new(),
            suspensions: [summary::suspensions(&self.checks, &self.deployment), unread].concat(),
            steps: self.log.steps,
            expectations: results.expectations,
            marks: self.log.marks.iter().map(|mark| (*mark).to_owned()).collect(),
            timeline: self.log.timeline,
            final_state,
            read_back: self.log.read_back,
            topics: summary::describe_topics(&self.deployment),
            losses,
            metadata_loss,
            remarks: std::mem::take(&mut self.deployment.notices),
            statistics,
            reproduce: self.recorder.into_reproduce_command(),
            shrink: None,
            confirm: None,
            story,
        };
        (run, self.deployment)
    }
}
