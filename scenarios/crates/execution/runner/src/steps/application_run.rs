//! Drives the user's application through a run. The run continues until the application is done.
//!
//! ```text
//! Starting ─first fetch──► Working ──the scenario ends──► CatchingUp ──► Stopping ──► Done
//!                             ▲   input flows               │ one last record    SIGTERM
//!                             └──────── a late step ────────┘ for each partition
//! ```
//!
//! With `preload`, the phase Preloading comes first.
//!
//! Afterwards, fault-free runs with the same inputs determine which results were due.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::{Arc, Mutex};

use application::verdict::{self, RunEnd};
use application::{
    BaselineInput, Cancellation, Expected, FIRST_INPUT_ID, Observation, ProcessCache, RequestStorm,
    RunSetup, Signal,
};
use cluster::Cluster;
use history::WorldQuery;
use invariants::InvariantFailure;
use kafka_client::cluster_contents::Visibility;
use kafka_client::event::KafkaClientEvent;
use kafka_wire::id::{Offset, TransactionResult};
use kafka_wire::topic_names;
use locales::Message;
use machine::{Duration, Instant, Machine};
use report::application::ApplicationReport;
use report::failure_id::FailureReason;
use report::run::{InconclusiveKind, InconclusiveReason};
use scenario::application_io::HttpInput;
use scenario::plan::Plan;
use world::{Fault, NodeId};

use crate::deploy::{Deployment, NodeView};
use crate::observation::cluster_view::SimWorldQuery;
use crate::observation::run_log::RunLog;
use crate::steps::restart_manager::RestartManager;

pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The time within which the application must send its first request.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(60);
/// How long the input is held back while the application fetches from only some of the partitions.
const ASSIGNMENT_TIMEOUT: Duration = Duration::from_secs(10);
/// The time that a consumer gets between requesting its committed offsets and its first fetch.
const POSITION_TIME: Duration = Duration::from_secs(1);
/// On the real clock, how long to wait for further results once the last input has one.
const STRAGGLER_TIMEOUT: Duration = Duration::from_secs(15);
/// The default `metadata.max.age.ms`, which bounds how long a client takes to discover a new
/// partition.
const METADATA_AGE_MAX: Duration = Duration::from_secs(300);
/// The time between the final SIGTERM and SIGKILL, as with `docker stop`.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);

/// The time that a service gets between opening its port and its first request.
const LISTEN_DELAY: Duration = Duration::from_secs(5);
/// The interval and the maximum number of the requests that a service receives after the faults.
const FINAL_REQUEST_INTERVAL: Duration = Duration::from_secs(1);
const FINAL_REQUESTS_MAX: u64 = 1_000;
/// How long the application must have made no progress before its results are first compared.
const SETTLE_TIME: Duration = Duration::from_secs(1);
/// The limit on the input of a scenario without `records`.
const INPUTS_MAX: u64 = 1_000_000;
/// Baselines use a moderate rate, so that they show which results a backlog must have too.
const BASELINE_RATE_MAX: u64 = 100;
/// How much longer than its input a baseline run may last.
const BASELINE_SPARE_TIME: Duration = Duration::from_secs(3_600);
/// HTTP requests with different keys may be reordered too, as if they were in this many partitions.
const HTTP_INPUT_PARTITIONS: usize = 3;

/// The baselines of one application on one cluster, keyed by its `keys` setting and input ids.
#[derive(Default)]
pub struct BaselineCache(Mutex<BTreeMap<BaselineKey, Arc<Expected>>>);

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct BaselineKey {
    keys: Option<u64>,
    inputs: Vec<u64>,
}

impl BaselineKey {
    fn new(site: &RunSetup, input_ids: &[u64]) -> Self {
        Self { keys: site.application.input.keys, inputs: Expected::inputs_for(site, input_ids) }
    }
}

impl BaselineCache {
    fn get(&self, key: &BaselineKey) -> Option<Arc<Expected>> {
        self.0.lock().expect("no thread panics while it holds the lock").get(key).cloned()
    }

    fn insert(&self, key: BaselineKey, expected: Arc<Expected>) {
        self.0.lock().expect("no thread panics while it holds the lock").insert(key, expected);
    }
}

/// The shortcuts for a series of runs with the same application and cluster.
#[derive(Clone, Default)]
pub struct ApplicationOptions {
    pub baselines: Arc<BaselineCache>,
    pub processes: Option<Arc<ProcessCache>>,
    /// Whether the run must have the same fingerprint as without these options. Otherwise it uses
    /// snapshots, and ends as soon as it has the results of a cached baseline.
    pub is_exact: bool,
    /// Whether to skip the evaluation if the application uses a topic that the cluster lacks.
    pub needs_all_topics: bool,
    /// Set in a baseline run, which receives exactly these inputs.
    pub inputs: Option<Arc<[u64]>>,
    /// Ends the run as inconclusive, including its scripts and baseline runs.
    pub cancellation: Cancellation,
}

pub(crate) struct BaselineRun {
    observation: Result<Observation, String>,
    storm: Option<RequestStorm>,
}

/// Executes a baseline run.
type BaselineRunner = dyn Fn(&Plan, &Cluster, ApplicationOptions) -> BaselineRun;

#[derive(Clone, Copy, PartialEq, Eq)]
enum AppPhase {
    Preloading,
    Starting,
    Working,
    CatchingUp,
    Stopping,
    Done,
}

/// The progress of the scenario's timeline.
pub(crate) struct TimelineProgress {
    /// The scenario's `duration` has passed, or its cluster has recovered.
    pub is_over: bool,
    pub has_pending_steps: bool,
    pub last_step_at: Option<Instant>,
}

pub(crate) struct ApplicationRun {
    site: Rc<RunSetup>,
    plan: Plan,
    cluster: Cluster,
    options: ApplicationOptions,
    phase: AppPhase,
    /// When the current phase started.
    since: Instant,
    /// The ids that the input producers' current processes send, and how many they have sent.
    sequence: Arc<[u64]>,
    offered: usize,
    /// The ids in the open transaction of each input producer.
    in_transaction: BTreeMap<NodeId, Vec<u64>>,
    committed: Vec<u64>,
    /// When the results were last compared with a cached baseline, and the activity until then.
    compared_at: Instant,
    compared_activity: usize,
    /// The partition count of each input topic when the input started.
    initial_partitions: Vec<usize>,
    has_stalled: bool,
    blocker: Option<String>,
    /// The reason why the application cannot be evaluated, if any.
    problem: Option<String>,
}

impl ApplicationRun {
    pub fn new(
        site: Rc<RunSetup>,
        plan: &Plan,
        cluster: &Cluster,
        options: ApplicationOptions,
    ) -> Self {
        site.process_cache.replace(if options.is_exact { None } else { options.processes.clone() });
        let has_preload = !site.application.input.preload.is_empty();
        Self {
            site,
            plan: plan.clone(),
            cluster: cluster.clone(),
            options,
            phase: if has_preload { AppPhase::Preloading } else { AppPhase::Starting },
            since: Instant::ZERO,
            sequence: Arc::default(),
            offered: 0,
            in_transaction: BTreeMap::new(),
            committed: Vec::new(),
            compared_at: Instant::ZERO,
            compared_activity: 0,
            initial_partitions: Vec::new(),
            has_stalled: false,
            blocker: None,
            problem: None,
        }
    }

    pub fn start(&mut self, at: Instant) {
        self.since = at;
    }

    pub fn is_done(&self) -> bool {
        self.phase == AppPhase::Done
    }

    /// Whether the run must end at once, because of a request storm or a cancellation.
    pub fn must_stop(&self) -> bool {
        let phase = match self.phase {
            AppPhase::Preloading | AppPhase::Starting => "startup",
            AppPhase::Working => "the workload",
            AppPhase::CatchingUp => "the wait for the last results",
            AppPhase::Stopping | AppPhase::Done => "shutdown",
        };
        self.site.storm.get().is_some() || self.site.check_cancelled(phase).is_err()
    }

    pub fn on_client_event(
        &mut self,
        node: NodeId,
        event: &KafkaClientEvent,
        deployment: &Deployment,
    ) {
        if let KafkaClientEvent::DeliveryFailed { partition, .. } = event
            && deployment.application.preloaders.contains(&node)
        {
            self.problem = Some(format!("was not started: {partition} could not be preloaded"));
        }
        if !deployment.application.feeders.contains(&node) {
            return;
        }
        match event {
            KafkaClientEvent::Offered { .. } => {
                let id = self.sequence[self.offered];
                self.offered += 1;
                self.site.journal.borrow_mut().add_input(id);
                if self.site.application.input.is_transactional {
                    self.in_transaction.entry(node).or_default().push(id);
                } else {
                    self.committed.push(id);
                }
            }
            KafkaClientEvent::TransactionEnded { result: TransactionResult::Commit, .. } => {
                self.committed.extend(self.in_transaction.remove(&node).unwrap_or_default());
            }
            KafkaClientEvent::TransactionEnded { .. } => {
                self.in_transaction.remove(&node);
            }
            _ => {}
        }
    }

    /// Advances the phase, and returns the faults to apply to the application's nodes.
    pub fn poll(
        &mut self,
        timeline: &TimelineProgress,
        deployment: &Deployment,
        containers: &RestartManager,
    ) -> Vec<Fault> {
        let world = &deployment.world;
        let now = world.now();
        let signals = self.site.journal.borrow_mut().poll_call_faults(now);
        let call_fault_end =
            self.site.journal.borrow().calls.injected.iter().map(|fault| fault.until).max();

        // A call fault counts as a step that lasts until the fault ends.
        let timeline = &TimelineProgress {
            has_pending_steps: timeline.has_pending_steps || call_fault_end > Some(now),
            last_step_at: timeline.last_step_at.max(call_fault_end.map(|end| end.min(now))),
            ..*timeline
        };

        let next = self.next_phase(timeline, deployment);
        let mut faults = Vec::new();
        for (name, signal) in signals {
            let node = deployment.nodes[&name];
            faults.push(match signal {
                Signal::Pause => Fault::Pause { node },
                Signal::Resume => Fault::Resume { node },
                Signal::Stop => Fault::Stop { node },
                Signal::Restart => Fault::Restart { node },
            });
        }
        if let Some(phase) = next {
            faults.extend(self.enter(phase, deployment));
        }

        if self.phase == AppPhase::CatchingUp && !timeline.has_pending_steps {
            // Restart stopped instances now, so that neither a step nor the crash backoff uses up
            // the application's recovery time.
            for &node in &deployment.application.instances {
                if world.machine(node).is_some() {
                    continue;
                }
                if containers.is_stopped(node) || next.is_some() && containers.is_waiting(node) {
                    faults.push(Fault::Restart { node });
                }
            }
        }
        faults
    }

    /// Returns `None` if the current phase continues.
    fn next_phase(
        &mut self,
        timeline: &TimelineProgress,
        deployment: &Deployment,
    ) -> Option<AppPhase> {
        if self.problem.is_some() || self.site.journal.borrow().problem.is_some() {
            return Some(AppPhase::Done);
        }

        let world = &deployment.world;
        let instances = &deployment.application.instances;
        match self.phase {
            AppPhase::Preloading => {
                if self.has_fed(&deployment.application.preloaders, deployment) {
                    return Some(AppPhase::Starting);
                }
                if timeline.is_over {
                    self.problem = Some("was not started: `preload` did not finish".to_owned());
                    return Some(AppPhase::Done);
                }
            }
            AppPhase::Starting => return self.after_start(timeline, deployment),
            AppPhase::Working => {
                let is_faulted = !timeline.is_over
                    && (timeline.has_pending_steps
                        || instances
                            .iter()
                            .any(|&node| SimWorldQuery(world).has_request_fault(node)));
                if !is_faulted && self.has_worked(timeline, deployment) {
                    return Some(AppPhase::CatchingUp);
                }
            }
            AppPhase::CatchingUp => {
                if timeline.last_step_at > Some(self.since) {
                    return Some(AppPhase::Working);
                }
                if self.has_caught_up_or_stalled(deployment) {
                    return Some(AppPhase::Stopping);
                }
            }
            AppPhase::Stopping | AppPhase::Done => {
                let has_exited = instances.iter().all(|node| world.machine(*node).is_none());
                if has_exited || world.now() > self.since + STOP_TIMEOUT {
                    return Some(AppPhase::Done);
                }
            }
        }
        None
    }

    fn enter(&mut self, phase: AppPhase, deployment: &Deployment) -> Vec<Fault> {
        let previous = std::mem::replace(&mut self.phase, phase);
        self.since = deployment.world.now();
        let instances = deployment.application.instances.iter().copied();
        match phase {
            AppPhase::Working if previous == AppPhase::Starting => {
                self.initial_partitions = self.partition_counts(deployment).into_values().collect();
                let application = &self.site.application;
                let rate = application.input.records_per_second;
                let in_duration = (self.plan.duration.as_millis() * rate / 1_000).min(INPUTS_MAX);
                let count = application.input.records.unwrap_or(in_duration);
                let count = self.site.source().whole_rounds(count);
                let ids = self.options.inputs.clone().unwrap_or_else(|| self.next_ids(count));
                self.feed(ids, Duration::from_secs(1).divided_by(rate), deployment)
            }
            AppPhase::Starting => instances.map(|node| Fault::Boot { node }).collect(),
            AppPhase::Preloading | AppPhase::Working => Vec::new(),
            AppPhase::CatchingUp if self.options.inputs.is_some() => Vec::new(),
            AppPhase::CatchingUp => {
                self.in_transaction.clear();
                let ids = if deployment.application.feeders.is_empty() {
                    self.next_ids(FINAL_REQUESTS_MAX)
                } else {
                    let partitions = self.partition_counts(deployment);
                    self.site.source().final_ids(self.next_id(), &partitions).into()
                };
                self.feed(ids, FINAL_REQUEST_INTERVAL, deployment)
            }
            AppPhase::Stopping => {
                self.site.journal.borrow_mut().stopped_at = Some(self.since);
                self.site.http_load.borrow_mut().queue.clear();
                self.blocker = self.find_blocker(deployment);
                instances.map(|node| Fault::Stop { node }).collect()
            }
            AppPhase::Done => instances
                .chain(deployment.application.feeders.iter().copied())
                .chain(deployment.application.preloaders.iter().copied())
                .map(|node| Fault::Kill { node })
                .collect(),
        }
    }

    fn next_id(&self) -> u64 {
        FIRST_INPUT_ID.max(self.site.journal.borrow().last_id + 1)
    }

    fn next_ids(&self, count: u64) -> Arc<[u64]> {
        let first = self.next_id();
        (first..first + count).collect()
    }

    /// Replaces the remaining input. `interval` is the time between HTTP requests.
    fn feed(&mut self, ids: Arc<[u64]>, interval: Duration, deployment: &Deployment) -> Vec<Fault> {
        let is_final = self.phase == AppPhase::CatchingUp;
        let first_final_id = if is_final { ids.first().copied() } else { None };
        self.site.journal.borrow_mut().first_final_id = first_final_id;
        if self.site.application.input.http.is_some() {
            let mut load = self.site.http_load.borrow_mut();
            load.queue = ids.iter().copied().collect();
            load.interval = interval;
            load.first_final_id = first_final_id;
            load.samples = self.site.application.input.samples.len() as u64;
            return Vec::new();
        }
        self.sequence = ids.clone();
        self.offered = 0;
        self.site.inputs(ids).map(|inputs| deployment.feed(inputs, !is_final)).unwrap_or_default()
    }

    /// The number of partitions of each input topic.
    fn partition_counts<'d>(&self, deployment: &'d Deployment) -> BTreeMap<&'d str, usize> {
        let topics = self.site.application.input.topics();
        let mut counts = BTreeMap::new();
        for partition in &deployment.history.kafka.partitions {
            let topic = &*partition.name.topic;
            if topics.contains(topic) {
                *counts.entry(topic).or_insert(0) += 1;
            }
        }
        counts
    }

    fn input_partitions(&self, deployment: &Deployment) -> usize {
        self.partition_counts(deployment).values().sum()
    }

    /// The input topic that the application began to read last, and when; `None` if it has not yet.
    fn last_topic_read(&self) -> Option<(&str, Option<Instant>)> {
        let journal = self.site.journal.borrow();
        let topics = self.site.application.input.topics().into_iter().map(|topic| {
            let fetches = journal.consumption.first_fetches.iter();
            (topic, fetches.filter(|(name, _)| *name.topic == *topic).map(|(_, at)| *at).min())
        });
        topics.max_by_key(|(_, at)| at.unwrap_or(Instant::NEVER))
    }

    /// A fetch does not show its group, so it does not prove that each of several groups is ready.
    fn are_groups_ready(&self, now: Instant) -> bool {
        let journal = self.site.journal.borrow();
        let positioned = &journal.consumption.groups;
        let mut times = positioned.values().flat_map(BTreeMap::values);
        journal.client.groups.len() <= 1
            || journal.client.groups.iter().all(|group| positioned.contains_key(group))
                && times.all(|at| now > *at + POSITION_TIME)
    }

    fn after_start(
        &mut self,
        timeline: &TimelineProgress,
        deployment: &Deployment,
    ) -> Option<AppPhase> {
        let application = &self.site.application;
        let journal = self.site.journal.borrow();
        let now = deployment.world.now();
        let http_input =
            application.input.http.as_ref().and_then(|text| text.parse::<HttpInput>().ok());
        let last_topic = self.last_topic_read();
        let is_ready = match last_topic.and_then(|(_, at)| at) {
            Some(first) => {
                journal.consumption.first_fetches.len() >= self.input_partitions(deployment)
                    && self.are_groups_ready(now)
                    || now > first + ASSIGNMENT_TIMEOUT
            }
            None if let Some(input) = &http_input => journal
                .network
                .listening_since
                .get(&input.port)
                .is_some_and(|at| now > *at + LISTEN_DELAY),
            None => application.input.topic.is_none() && !journal.client.output_requests.is_empty(),
        };

        let work = match last_topic {
            Some((topic, _)) => format!("read from {topic}"),
            None if let Some(input) = &http_input => {
                let ports = Vec::from_iter(journal.network.listening_since.keys());
                format!("listened on port {} (its ports: {ports:?})", input.port)
            }
            None => {
                format!("written to {}", application.results.output.as_deref().unwrap_or_default())
            }
        };

        let fault_free_since = timeline.last_step_at.unwrap_or(self.since).max(self.since);
        let has_timed_out = now > fault_free_since + application.results.recovers_within;
        let problem = if is_ready && timeline.is_over {
            format!(
                "had not {work} until {now}, after the scenario had ended; increase the \
                 scenario's `duration`"
            )
        } else if is_ready {
            return Some(AppPhase::Working);
        } else if timeline.has_pending_steps && timeline.last_step_at.is_some() {
            return None;
        } else if timeline.last_step_at.is_some() && !journal.client.requests.is_empty() {
            return if has_timed_out { Some(AppPhase::Working) } else { None };
        } else if let Some((_, code)) = journal.processes.iter().find_map(|process| process.exit) {
            format!("exited with code {code} before it had {work}")
        } else if journal.client.requests.is_empty()
            && http_input.is_none()
            && now > fault_free_since + CONNECT_TIMEOUT.min(application.results.recovers_within)
        {
            "never connected. The broker addresses are passed in KAFKA_BOOTSTRAP_SERVERS, and \
             substituted for `{bootstrap}` in the command's arguments"
                .to_owned()
        } else if has_timed_out && let Some(blocker) = self.find_blocker(deployment) {
            format!("has not {work}: {blocker}")
        } else if has_timed_out {
            let topics =
                Vec::from_iter(journal.client.topics.iter().map(String::as_str)).join(", ");
            format!(
                "has not {work} within {}; topics requested: [{topics}]",
                application.results.recovers_within
            )
        } else {
            return None;
        };

        self.problem = Some(problem);
        Some(AppPhase::Done)
    }

    fn has_worked(&self, timeline: &TimelineProgress, deployment: &Deployment) -> bool {
        let application = &self.site.application;
        let Some(records) = application.input.records else { return timeline.is_over };
        let has_all_records = match &application.input.topic {
            Some(_) => self.has_fed(&deployment.application.feeders, deployment),
            None if application.input.http.is_some() => {
                let load = self.site.http_load.borrow();
                let active_at = load
                    .last_sent_at
                    .max(self.since)
                    .max(timeline.last_step_at.unwrap_or_default());
                load.queue.is_empty()
                    || deployment.world.now() > active_at + application.results.recovers_within
            }
            None => {
                let time =
                    Duration::from_secs(records).divided_by(application.input.records_per_second);
                deployment.world.now() >= self.since + time
            }
        };
        timeline.is_over || has_all_records
    }

    fn has_fed(&self, producers: &[NodeId], deployment: &Deployment) -> bool {
        let mut views =
            producers.iter().map(|node| deployment.world.machine(*node).map(Machine::view));
        views.all(|view| matches!(view, Some(NodeView::KafkaClient(view)) if view.is_finished))
            && self.in_transaction.is_empty()
    }

    /// An application with input is done when it has made no progress for `recovers-within`.
    fn has_caught_up_or_stalled(&mut self, deployment: &Deployment) -> bool {
        let site = self.site.clone();
        let application = &site.application;
        let journal = site.journal.borrow();
        let load = site.http_load.borrow();
        let world = &deployment.world;
        let now = world.now();
        let mut timeout = application.results.recovers_within;

        if !application.has_input() {
            let instances = &deployment.application.instances;
            let has_recovered = journal.results.last_at > Some(self.since)
                || instances.iter().all(|node| matches!(world.exit_of(*node), Some((0, _))));
            self.has_stalled = !has_recovered && now > self.since + timeout;
            return has_recovered || self.has_stalled;
        }

        let initial_partitions: usize = self.initial_partitions.iter().sum();
        if self.input_partitions(deployment) > initial_partitions {
            // A client may see new partitions only at its next metadata refresh.
            timeout = timeout + METADATA_AGE_MAX;
        }
        let has_all_input = match &application.input.topic {
            Some(_) => self.has_fed(&deployment.application.feeders, deployment),
            None => load.has_recovered() && load.in_flight == 0,
        };
        let mut last_ids = self.sequence.iter().rev().take(initial_partitions);
        if application.process.has_real_clock
            && last_ids.all(|id| journal.is_completed(&id.to_string()))
        {
            timeout = timeout.min(STRAGGLER_TIMEOUT);
        }

        // Requests that keep failing are not progress, even if they have effects.
        let is_failing = load.first_final_id.is_some() && !load.has_recovered();
        if is_failing {
            // The final requests must have time to reach every sample.
            timeout = timeout + FINAL_REQUEST_INTERVAL.saturating_mul(load.samples - 1);
        }
        let progress_at =
            if is_failing { self.since } else { self.since.max(journal.last_progress_at) };
        if now > progress_at + timeout {
            self.has_stalled = is_failing;
            return true;
        }

        // A comparison may run the user's command, so the intervals between them double.
        let activity = journal.results.acknowledged.len() + journal.calls.records.len();
        let wait = self.compared_at.max(progress_at).duration_since(progress_at);
        if self.options.is_exact
            || !journal.calls.pending.is_empty()
            || application.results.is_exactly_once && journal.may_repeat_later()
            || !has_all_input
            || now < progress_at + wait + wait + SETTLE_TIME
            || activity == self.compared_activity && !application.process.has_real_clock
        {
            return false;
        }

        self.compared_at = now;
        self.compared_activity = activity;
        let key = BaselineKey::new(&site, &self.committed);
        self.options.baselines.get(&key).is_some_and(|expected| expected.is_met(&site))
    }

    /// Describes what blocks the application: an active fault, or a partition that has not
    /// recovered.
    fn find_blocker(&self, deployment: &Deployment) -> Option<String> {
        let world = SimWorldQuery(&deployment.world);
        let kafka = &deployment.history.kafka;
        if self.site.journal.borrow().client.requests.contains_key("FindCoordinator")
            && !kafka
                .partitions
                .iter()
                .any(|partition| topic_names::is_internal(&partition.name.topic))
        {
            return Some(
                "the cluster could not create the coordinator's internal topic".to_owned(),
            );
        }

        for partition in &kafka.partitions {
            let name = &partition.name;
            let is_own = self.site.uses_topic(&name.topic);
            if !is_own && !topic_names::is_internal(&name.topic) {
                continue;
            }

            let leader = kafka.leader(&name.topic, name.partition).and_then(|id| kafka.node_of(id));
            let Some(leader) = leader.filter(|node| world.is_healthy(*node)) else {
                return Some(format!("{name} had no healthy leader"));
            };
            if partition.isr.len() < kafka.effective_min_isr(partition) {
                return Some(format!("{name} had too few in-sync replicas"));
            }
            for instance in deployment.application.instances.iter().copied() {
                let is_stalled =
                    deployment.world.machine(instance).is_some() && !world.is_healthy(instance);
                if is_stalled || !world.has_healthy_connection(instance, leader) {
                    return Some(format!(
                        "a fault on {} was still active",
                        deployment.world.name_of(instance)
                    ));
                }
            }
        }
        None
    }

    /// Returns the reason why the logs that were read back cannot be used to evaluate the
    /// application, if any.
    fn inconclusive_reason(&self, log: &RunLog, deployment: &Deployment) -> Option<String> {
        let application = &self.site.application;
        let name = &application.name;
        if let Some(doubt) = deployment.processes.external.as_ref().and_then(|run| run.doubt()) {
            return Some(format!("{name} was not evaluated, because {doubt}"));
        }

        let journal = self.site.journal.borrow();
        if let Some(problem) = journal.problem.as_ref().or(self.problem.as_ref()) {
            if journal.has_escaped {
                return Some(format!("{name} {problem}. {}", verdict::REAL_CLOCK_HINT));
            }
            return Some(format!("{name} {problem}"));
        }

        if !self.is_done() || log.read_back.is_none() {
            return Some(format!("{name} was not evaluated because of an earlier failure"));
        }
        if application.input.topic.is_some() && self.offered == 0 {
            return Some("the final input records could not be produced".to_owned());
        }

        let load = self.site.http_load.borrow();
        if application.input.http.is_some() && load.accepted.is_empty() && !self.is_faulted(log) {
            let response = load.last_error.as_deref().unwrap_or("none");
            return Some(format!("{name} accepted no request. Its last response: {response}"));
        }

        let partitions =
            deployment.history.kafka.partitions.iter().map(|partition| &partition.name);
        for partition in partitions.filter(|name| self.site.uses_topic(&name.topic)) {
            let Some(read) = log.application_logs.get(partition) else {
                return Some(format!("{partition} could not be read back"));
            };
            if read.batches.iter().any(|batch| batch.visibility == Visibility::Unstable) {
                return Some(format!("a transaction in {partition} never completed"));
            }
            if Offset(read.batches.iter().map(|batch| i64::from(batch.records)).sum()) != read.end {
                return Some(format!(
                    "retention or compaction removed records from {partition}. If the application \
                     sets their timestamps, note that the simulated date is 1 January 2024"
                ));
            }
        }
        None
    }

    /// Collects the results after the application's topics have been read back.
    fn observe(&self, log: &RunLog, deployment: &Deployment) -> Result<Observation, String> {
        match self.inconclusive_reason(log, deployment) {
            Some(reason) => Err(reason),
            None => Observation::read(&self.site, &log.application_logs),
        }
    }

    pub fn finish_baseline(&self, log: &RunLog, deployment: &Deployment) -> BaselineRun {
        let storm = self.site.storm.get().cloned();
        BaselineRun { observation: self.observe(log, deployment), storm }
    }

    fn is_faulted(&self, log: &RunLog) -> bool {
        !log.steps.is_empty() || !self.site.journal.borrow().calls.injected.is_empty()
    }

    fn missing_topics(&self) -> Vec<String> {
        let client = &self.site.journal.borrow().client;
        let missing = client.topics.difference(&client.created_topics).filter(|name| {
            !name.is_empty()
                && name.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c))
                && !topic_names::is_internal(name)
                && self.cluster.topics.iter().all(|topic| topic.name != **name)
        });
        missing.cloned().collect()
    }

    fn baseline_plan(&self, input: &BaselineInput) -> Plan {
        let original = &self.site.application;
        let records = input.ids.len() as u64;
        let rate = original.input.records_per_second.min(BASELINE_RATE_MAX);
        let rate = if input.is_varied { (rate * 2).div_ceil(3) } else { rate };

        // Without a group, each instance may be responsible for its own partitions.
        let has_group = !self.site.journal.borrow().client.groups.is_empty();
        let mut application = original.clone();
        if has_group {
            application.process.instances = 1;
        }
        application.process.first_effect_takes = None;
        application.process.call_faults.clear();
        application.input.records = Some(records);
        application.input.records_per_second = rate;
        application.input.is_transactional = false;

        Plan {
            seed: if input.is_varied { self.plan.seed.wrapping_add(1) } else { self.plan.seed },
            duration: Duration::from_secs(records / rate) + BASELINE_SPARE_TIME,
            application: Some(application),
            steps: Vec::new(),
            guests: Vec::new(),
            expectations: Default::default(),
            ..self.plan.clone()
        }
    }

    fn expected_for(
        &self,
        observation: &Observation,
        run_baseline: &BaselineRunner,
    ) -> Result<Arc<Expected>, String> {
        let site = &self.site;
        let key = BaselineKey::new(site, &observation.input_ids());
        if key.inputs.is_empty() {
            return Err("no input record could be produced".to_owned());
        }
        if let Some(expected) = self.options.baselines.get(&key) {
            return Ok(expected);
        }

        let run = |input: BaselineInput| {
            let plan = self.baseline_plan(&input);
            let options = ApplicationOptions {
                processes: self.options.processes.clone(),
                inputs: Some(input.ids.into()),
                cancellation: self.options.cancellation.clone(),
                ..ApplicationOptions::default()
            };
            let BaselineRun { observation, storm } = run_baseline(&plan, &self.cluster, options);
            site.check_cancelled("a fault-free baseline run")?;
            if let Some(mut storm) = storm {
                storm.is_in_baseline = true;
                site.storm.get_or_init(|| storm);
            }
            observation.map_err(|why| format!("in a fault-free baseline run, {why}"))
        };
        let partitions = if site.application.input.topic.is_some() {
            greatest_common_divisor(&self.initial_partitions)
        } else {
            HTTP_INPUT_PARTITIONS
        };

        let expected = Arc::new(Expected::learn(site, &key.inputs, partitions, &run)?);
        site.check_cancelled("the evaluation of the baseline")?;
        self.options.baselines.insert(key, expected.clone());
        Ok(expected)
    }

    /// Adds the application's violations after its topics have been read back.
    pub fn finish(
        self,
        end: Instant,
        deployment: &Deployment,
        log: &mut RunLog,
        inconclusive: &mut Vec<InconclusiveReason>,
        run_baseline: &BaselineRunner,
    ) -> Box<ApplicationReport> {
        let missing_topics = self.missing_topics();
        let mut expected = None;
        let observation = self.observe(log, deployment).and_then(|observation| {
            if self.options.needs_all_topics && !missing_topics.is_empty() {
                return Err("the cluster lacks some topics".to_owned());
            }
            if self.site.application.has_input() {
                expected = Some(self.expected_for(&observation, run_baseline)?);
            }
            Ok(observation)
        });

        let ending = RunEnd {
            observation: observation.as_ref(),
            expected: expected.as_deref(),
            is_faulted: self.is_faulted(log),
            has_stalled: self.has_stalled,
            blocker: self.blocker,
        };
        let mut output_verdict = verdict::evaluate(&self.site, &ending);
        if let Some(why) = self.site.interruption.get() {
            // A cancelled script may have caused any finding, so only the description is kept.
            *inconclusive = vec![InconclusiveKind::Cancelled.with(why.clone())];
            let ending = RunEnd { observation: Err(why), ..ending };
            return Box::new(verdict::evaluate(&self.site, &ending).report);
        }
        for fault in &self.site.journal.borrow().calls.pending {
            output_verdict.inconclusive.push(format!("the call was never made: {fault}"));
        }

        // A stall or a crash loop is explained by the last lines instead.
        if let Some((invariant, _)) = output_verdict.violations.first()
            && invariant.id != invariants::application::RECOVERS.id
        {
            let call_at = self.site.journal.borrow().calls.injected.first().map(|fault| fault.at);
            let call_at = call_at.map(|at| report::time::duration(at.as_micros()));
            output_verdict.report.excerpt_from = call_at.or(log.steps.first().map(|step| step.at));
        }

        for (invariant, message) in output_verdict.violations {
            let message = Message::Verbatim(message);
            log.add_violation(
                InvariantFailure::new(invariant, FailureReason::default(), message),
                end,
                false,
            );
        }

        let messages = output_verdict.inconclusive.into_iter();
        inconclusive
            .splice(0..0, messages.map(|message| InconclusiveKind::Application.with(message)));
        let gaps = output_verdict.contract_gaps.into_iter();
        inconclusive.extend(gaps.map(|message| InconclusiveKind::Contract.with(message)));
        output_verdict.report.client.missing_topics = missing_topics;
        Box::new(output_verdict.report)
    }
}

fn greatest_common_divisor(numbers: &[usize]) -> usize {
    let mut candidates = 1..=numbers.first().copied().unwrap_or(1);
    candidates
        .rfind(|divisor| numbers.iter().all(|number| number.is_multiple_of(*divisor)))
        .unwrap_or(1)
}
