//! Drives the user's application through a run. The run continues until the application is done.
//!
//! ```text
//! Starting ─first fetch──► Working ──the scenario ends──► CatchingUp ──► Stopping ──► Done
//!                             ▲   input flows               │ one last record    SIGTERM
//!                             └──────── a late step ────────┘ for each partition
//! ```
//!
//! With `preload`, the phase Preloading comes first.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use history::WorldQuery;
use kafka_client::event::KafkaClientEvent;
use kafka_wire::id::TransactionResult;
use kafka_wire::topic_names;
use machine::{Duration, Instant, Machine};
use runner::SimWorldQuery;
use runner::deploy::{Deployment, NodeView};
use runner::user_code::TimelineProgress;
use scenario::application_io::HttpInput;
use world::{Fault, NodeId};

use super::ApplicationOptions;
use super::baseline_cache::BaselineKey;
use super::nodes::InputProducers;
use crate::call_log::Signal;
use crate::ids;
use crate::setup::RunSetup;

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

#[derive(Clone, Copy, PartialEq, Eq)]
enum AppPhase {
    Preloading,
    Starting,
    Working,
    CatchingUp,
    Stopping,
    Done,
}

pub(super) struct Phases {
    setup: Rc<RunSetup>,
    producers: InputProducers,
    /// The scenario's `duration`.
    duration: Duration,
    options: ApplicationOptions,
    phase: AppPhase,
    /// When the current phase started.
    since: Instant,
    /// The ids that the input producers' current processes send, and how many they have sent.
    sequence: Arc<[u64]>,
    pub offered: usize,
    /// The ids in the open transaction of each input producer.
    in_transaction: BTreeMap<NodeId, Vec<u64>>,
    committed: Vec<u64>,
    /// When the results were last compared with a cached baseline, and the activity until then.
    compared_at: Instant,
    compared_activity: usize,
    /// The partition count of each input topic when the input started.
    pub initial_partitions: Vec<usize>,
    pub has_stalled: bool,
    pub blocker: Option<String>,
    /// The reason why the application cannot be evaluated, if any.
    pub problem: Option<String>,
}

impl Phases {
    pub fn new(
        setup: Rc<RunSetup>,
        producers: InputProducers,
        options: ApplicationOptions,
        duration: Duration,
    ) -> Self {
        let has_preload = !setup.application.input.preload.is_empty();
        Self {
            setup,
            producers,
            duration,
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

    /// Returns the nodes that start first.
    pub fn start(&mut self, at: Instant, instances: &[NodeId]) -> Vec<NodeId> {
        self.since = at;
        let preloaders = &self.producers.preloaders;
        if preloaders.is_empty() { instances.to_vec() } else { preloaders.clone() }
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
        self.setup.storm.get().is_some() || self.setup.check_cancelled(phase).is_err()
    }

    pub fn on_client_event(&mut self, node: NodeId, event: &KafkaClientEvent) {
        if let KafkaClientEvent::DeliveryFailed { partition, .. } = event
            && self.producers.preloaders.contains(&node)
        {
            self.problem = Some(format!("was not started: {partition} could not be preloaded"));
        }
        if !self.producers.feeders.contains(&node) {
            return;
        }
        match event {
            KafkaClientEvent::Offered { .. } => {
                let id = self.sequence[self.offered];
                self.offered += 1;
                self.setup.journal.borrow_mut().add_input(id);
                if self.setup.application.input.is_transactional {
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
    pub fn poll(&mut self, timeline: &TimelineProgress, deployment: &Deployment) -> Vec<Fault> {
        let world = &deployment.world;
        let now = world.now();
        let signals = self.setup.journal.borrow_mut().poll_call_faults(now);
        let call_fault_end =
            self.setup.journal.borrow().calls.injected.iter().map(|fault| fault.until).max();

        // A call fault counts as a step that lasts until the fault ends.
        let timeline = &TimelineProgress {
            has_pending_steps: timeline.has_pending_steps || call_fault_end > Some(now),
            last_step_at: timeline.last_step_at.max(call_fault_end.map(|end| end.min(now))),
            ..timeline.clone()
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
            for &node in &deployment.application_instances {
                if world.machine(node).is_some() {
                    continue;
                }
                if timeline.stopped.contains(&node)
                    || next.is_some() && timeline.in_backoff.contains(&node)
                {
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
        if self.problem.is_some() || self.setup.journal.borrow().problem.is_some() {
            return Some(AppPhase::Done);
        }

        let world = &deployment.world;
        let instances = &deployment.application_instances;
        match self.phase {
            AppPhase::Preloading => {
                if self.has_fed(&self.producers.preloaders, deployment) {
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
        let instances = deployment.application_instances.iter().copied();
        match phase {
            AppPhase::Working if previous == AppPhase::Starting => {
                self.initial_partitions = self.partition_counts(deployment).into_values().collect();
                let application = &self.setup.application;
                let rate = application.input.records_per_second;
                let in_duration = (self.duration.as_millis() * rate / 1_000).min(INPUTS_MAX);
                let count = application.input.records.unwrap_or(in_duration);
                let count = self.setup.source().whole_rounds(count);
                let ids = self.options.inputs.clone().unwrap_or_else(|| self.next_ids(count));
                self.feed(ids, Duration::from_secs(1).divided_by(rate), deployment)
            }
            AppPhase::Starting => instances.map(|node| Fault::Boot { node }).collect(),
            AppPhase::Preloading | AppPhase::Working => Vec::new(),
            AppPhase::CatchingUp if self.options.inputs.is_some() => Vec::new(),
            AppPhase::CatchingUp => {
                self.in_transaction.clear();
                let ids = if self.producers.feeders.is_empty() {
                    self.next_ids(FINAL_REQUESTS_MAX)
                } else {
                    let partitions = self.partition_counts(deployment);
                    self.setup.source().final_ids(self.next_id(), &partitions).into()
                };
                self.feed(ids, FINAL_REQUEST_INTERVAL, deployment)
            }
            AppPhase::Stopping => {
                self.setup.journal.borrow_mut().stopped_at = Some(self.since);
                self.setup.http_load.borrow_mut().queue.clear();
                self.blocker = self.find_blocker(deployment);
                instances.map(|node| Fault::Stop { node }).collect()
            }
            AppPhase::Done => instances
                .chain(self.producers.feeders.iter().copied())
                .chain(self.producers.preloaders.iter().copied())
                .map(|node| Fault::Kill { node })
                .collect(),
        }
    }

    fn next_id(&self) -> u64 {
        ids::FIRST.max(self.setup.journal.borrow().last_id + 1)
    }

    fn next_ids(&self, count: u64) -> Arc<[u64]> {
        let first = self.next_id();
        (first..first + count).collect()
    }

    /// Replaces the remaining input. `interval` is the time between HTTP requests.
    fn feed(&mut self, ids: Arc<[u64]>, interval: Duration, deployment: &Deployment) -> Vec<Fault> {
        let is_final = self.phase == AppPhase::CatchingUp;
        let first_final_id = if is_final { ids.first().copied() } else { None };
        self.setup.journal.borrow_mut().first_final_id = first_final_id;
        if self.setup.application.input.http.is_some() {
            let mut load = self.setup.http_load.borrow_mut();
            load.queue = ids.iter().copied().collect();
            load.interval = interval;
            load.first_final_id = first_final_id;
            load.samples = self.setup.application.input.samples.len() as u64;
            return Vec::new();
        }
        self.sequence = ids.clone();
        self.offered = 0;
        let Some(inputs) = self.setup.inputs(ids) else { return Vec::new() };
        self.producers.feed(&self.setup.application, inputs, !is_final, deployment)
    }

    /// The number of partitions of each input topic.
    fn partition_counts<'d>(&self, deployment: &'d Deployment) -> BTreeMap<&'d str, usize> {
        let topics = self.setup.application.input.topics();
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
        let journal = self.setup.journal.borrow();
        let topics = self.setup.application.input.topics().into_iter().map(|topic| {
            let fetches = journal.consumption.first_fetches.iter();
            (topic, fetches.filter(|(name, _)| *name.topic == *topic).map(|(_, at)| *at).min())
        });
        topics.max_by_key(|(_, at)| at.unwrap_or(Instant::NEVER))
    }

    /// A fetch does not show its group, so it does not prove that each of several groups is ready.
    fn are_groups_ready(&self, now: Instant) -> bool {
        let journal = self.setup.journal.borrow();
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
        let application = &self.setup.application;
        let journal = self.setup.journal.borrow();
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
        let application = &self.setup.application;
        let Some(records) = application.input.records else { return timeline.is_over };
        let has_all_records = match &application.input.topic {
            Some(_) => self.has_fed(&self.producers.feeders, deployment),
            None if application.input.http.is_some() => {
                let load = self.setup.http_load.borrow();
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
        let setup = self.setup.clone();
        let application = &setup.application;
        let journal = setup.journal.borrow();
        let load = setup.http_load.borrow();
        let world = &deployment.world;
        let now = world.now();
        let mut timeout = application.results.recovers_within;

        if !application.has_input() {
            let instances = &deployment.application_instances;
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
            Some(_) => self.has_fed(&self.producers.feeders, deployment),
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
        let key = BaselineKey::new(&setup, &self.committed);
        let expected = self.options.baselines.as_ref().and_then(|cache| cache.get(&key));
        expected.is_some_and(|expected| expected.is_met(&setup))
    }

    /// Describes what blocks the application: an active fault, or a partition that has not
    /// recovered.
    fn find_blocker(&self, deployment: &Deployment) -> Option<String> {
        let world = SimWorldQuery(&deployment.world);
        let kafka = &deployment.history.kafka;
        if self.setup.journal.borrow().client.requests.contains_key("FindCoordinator")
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
            let is_own = self.setup.uses_topic(&name.topic);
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
            for instance in deployment.application_instances.iter().copied() {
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
}
