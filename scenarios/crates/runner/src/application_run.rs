//! Drives the user's application through a run. The run continues until the application is done.
//!
//! ```text
//! Starting ─first fetch──► Working ──the scenario ends──► CatchingUp ──► Stopping ──► Done
//!                             ▲   input flows               │ one last record    SIGTERM
//!                             └──────── a late step ────────┘ for each partition
//! ```

use std::rc::Rc;

use application::BridgeConfig;
use application::verdict::{self, OutputVerdict, RunEnd};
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
use world::{Fault, NodeId};

use crate::cluster_view::SimWorldQuery;
use crate::deploy::{Deployment, Feed, NodeView};
use crate::restart_manager::RestartManager;
use crate::run_log::RunLog;

pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The time within which the application must send its first request.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(60);
/// How long the input is held back while the application fetches from only some of the partitions.
const ASSIGNMENT_TIMEOUT: Duration = Duration::from_secs(10);
/// How long to keep waiting for a missing output record once the application has produced output
/// for the final input records. Applies only to applications that use the real clock.
const STRAGGLER_TIMEOUT: Duration = Duration::from_secs(15);
/// The default `metadata.max.age.ms`, which bounds how long a client takes to discover a new
/// partition.
const METADATA_AGE_MAX: Duration = Duration::from_secs(300);
/// The time between the final SIGTERM and SIGKILL, as with `docker stop`.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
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
    site: Rc<BridgeConfig>,
    phase: Phase,
    /// When the current phase started.
    since: Instant,
    /// The number of records offered to the input producer. `offered_before_last` excludes the
    /// final probe records.
    offered: u64,
    offered_before_last: u64,
    in_transaction: Vec<u64>,
    /// The input records whose results are still outstanding.
    awaited: Vec<u64>,
    /// The number of input partitions when the input producer started.
    initial_partitions: usize,
    has_stalled: bool,
    blocker: Option<String>,
    /// The reason why the application cannot be evaluated, if any.
    problem: Option<String>,
}

impl ApplicationRun {
    pub fn new(site: Rc<BridgeConfig>, now: Instant) -> Self {
        Self {
            site,
            phase: Phase::Starting,
            since: now,
            offered: 0,
            offered_before_last: 0,
            in_transaction: Vec::new(),
            awaited: Vec::new(),
            initial_partitions: 0,
            has_stalled: false,
            blocker: None,
            problem: None,
        }
    }

    pub fn is_done(&self) -> bool {
        self.phase == Phase::Done
    }

    pub fn on_feeder_event(&mut self, event: &KafkaClientEvent) {
        match event {
            KafkaClientEvent::Offered { .. } => {
                self.offered += 1;
                let is_transactional = self.site.application.has_transactional_input;
                let list =
                    if is_transactional { &mut self.in_transaction } else { &mut self.awaited };
                list.push(self.offered);
            }
            KafkaClientEvent::TransactionEnded { result: TransactionResult::Commit, .. } => {
                self.awaited.append(&mut self.in_transaction);
            }
            KafkaClientEvent::TransactionEnded { .. } => self.in_transaction.clear(),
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
        let is_faulted = !timeline.is_over
            && (timeline.has_pending_steps
                || deployment
                    .instances
                    .iter()
                    .any(|node| SimWorldQuery(world).has_request_fault(*node)));
        let next = match self.phase {
            _ if self.site.journal.borrow().problem.is_some() => Some(Phase::Done),
            Phase::Starting => self.after_start(timeline, deployment),
            Phase::Working => {
                (!is_faulted && self.has_worked(timeline, deployment)).then_some(Phase::CatchingUp)
            }
            Phase::CatchingUp if timeline.last_step_at > Some(self.since) => Some(Phase::Working),
            Phase::CatchingUp => {
                self.has_caught_up_or_stalled(timeline, deployment).then_some(Phase::Stopping)
            }
            Phase::Stopping | Phase::Done => {
                let has_exited =
                    deployment.instances.iter().all(|node| world.machine(*node).is_none());
                (has_exited || now > self.since + STOP_TIMEOUT).then_some(Phase::Done)
            }
        };
        let mut faults = next.map(|phase| self.enter(phase, deployment)).unwrap_or_default();
        if self.phase == Phase::CatchingUp && !timeline.has_pending_steps {
            // Restart stopped instances now, so that neither a step nor the crash backoff uses up
            // the application's recovery time.
            for node in
                deployment.instances.iter().copied().filter(|node| world.machine(*node).is_none())
            {
                if containers.is_stopped(node) || next.is_some() && containers.is_waiting(node) {
                    faults.push(Fault::Restart { node });
                }
            }
        }
        faults
    }

    fn enter(&mut self, phase: Phase, deployment: &Deployment) -> Vec<Fault> {
        let previous = std::mem::replace(&mut self.phase, phase);
        self.since = deployment.world.now();
        let instances = deployment.instances.iter().copied();
        match phase {
            Phase::Working if previous == Phase::Starting => {
                self.initial_partitions = self.input_partitions(deployment);
                deployment.feed(Feed::Main)
            }
            Phase::Starting | Phase::Working => Vec::new(),
            Phase::CatchingUp => {
                self.offered_before_last = self.offered;
                self.in_transaction.clear();
                let records = self.input_partitions(deployment) as u64;
                deployment.feed(Feed::Last { first_number: self.offered + 1, records })
            }
            Phase::Stopping => {
                self.blocker = self.find_blocker(deployment);
                instances.map(|node| Fault::Stop { node }).collect()
            }
            Phase::Done => {
                instances.chain(deployment.feeder).map(|node| Fault::Kill { node }).collect()
            }
        }
    }

    fn input_partitions(&self, deployment: &Deployment) -> usize {
        let partitions = deployment.history.kafka.partitions.iter();
        partitions.filter(|partition| self.site.application.is_input(&partition.name.topic)).count()
    }

    fn after_start(
        &mut self,
        timeline: &TimelineProgress,
        deployment: &Deployment,
    ) -> Option<Phase> {
        let application = &self.site.application;
        let journal = self.site.journal.borrow();
        let now = deployment.world.now();
        let is_ready = match journal.first_fetches.values().min() {
            Some(first) => {
                journal.first_fetches.len() >= self.input_partitions(deployment)
                    || now > *first + ASSIGNMENT_TIMEOUT
            }
            None => application.input.is_none() && journal.client.output_requests > 0,
        };
        let work = match &application.input {
            Some(topic) => format!("read from {topic}"),
            None => format!("written to {}", application.output.as_deref().unwrap_or_default()),
        };
        let fault_free_since = timeline.last_step_at.unwrap_or(self.since).max(self.since);
        let has_timed_out = now > fault_free_since + application.recovers_within;
        let problem = if is_ready && timeline.is_over {
            format!(
                "had not {work} until {now}, after the scenario had ended; increase the \
                 scenario's `duration`"
            )
        } else if is_ready {
            return Some(Phase::Working);
        } else if timeline.has_pending_steps && timeline.last_step_at.is_some() {
            return None;
        } else if timeline.last_step_at.is_some() && !journal.client.requests.is_empty() {
            return has_timed_out.then_some(Phase::Working);
        } else if let Some((_, code)) = journal.processes.iter().find_map(|process| process.exit) {
            format!("exited with code {code} before it had {work}")
        } else if journal.client.requests.is_empty()
            && now > fault_free_since + CONNECT_TIMEOUT.min(application.recovers_within)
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
                application.recovers_within
            )
        } else {
            return None;
        };
        self.problem = Some(problem);
        Some(Phase::Done)
    }

    fn has_worked(&self, timeline: &TimelineProgress, deployment: &Deployment) -> bool {
        let application = &self.site.application;
        let Some(records) = application.records else { return timeline.is_over };
        let has_all_records = match deployment.feeder {
            Some(feeder) => self.has_fed(feeder, deployment),
            None => {
                let time = Duration::from_secs(records).divided_by(application.records_per_second);
                deployment.world.now() >= self.since + time
            }
        };
        timeline.is_over || has_all_records
    }

    fn has_fed(&self, feeder: NodeId, deployment: &Deployment) -> bool {
        let view = deployment.world.machine(feeder).map(Machine::view);
        matches!(view, Some(NodeView::KafkaClient(view)) if view.is_finished)
            && self.in_transaction.is_empty()
    }

    fn has_caught_up_or_stalled(
        &mut self,
        timeline: &TimelineProgress,
        deployment: &Deployment,
    ) -> bool {
        let application = &self.site.application;
        let journal = self.site.journal.borrow();
        let world = &deployment.world;
        let mut progress_at = self.since;
        let mut timeout = application.recovers_within;
        if self.input_partitions(deployment) > self.initial_partitions {
            timeout = timeout + METADATA_AGE_MAX;
        }
        let has_recovered;
        if let Some(feeder) = deployment.feeder {
            self.awaited.retain(|number| !journal.is_completed(&number.to_string()));
            has_recovered = self.has_fed(feeder, deployment)
                && self.awaited.iter().all(|number| *number <= self.offered_before_last);
            progress_at = progress_at.max(journal.last_new_result_at);
        } else {
            let has_finished = |node: &NodeId| matches!(world.exit_of(*node), Some((0, _)));
            has_recovered = journal.last_result_at > Some(self.since)
                || deployment.instances.iter().all(has_finished);
        }
        if has_recovered
            && self.awaited.iter().all(|number| journal.is_settled(&number.to_string()))
        {
            return true;
        }
        if has_recovered && application.has_real_clock {
            timeout = timeout.min(STRAGGLER_TIMEOUT);
        }
        if world.now() <= progress_at + timeout {
            return false;
        }
        self.has_stalled = !has_recovered;
        if timeline.last_step_at.is_none()
            && journal.last_result_at.is_none()
            && deployment.feeder.is_some()
        {
            self.problem = Some(match &application.output {
                Some(topic) => format!(
                    "produced no output to {topic}, even without faults. Check that it accepts \
                     input values such as {}, or set `samples` to provide different values",
                    application.samples[0].replace("{id}", "17")
                ),
                None => {
                    "reported no results: set its `output` topic, or have it print `rehearsal: \
                     done ID`"
                        .to_owned()
                }
            });
        }
        true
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
            let is_own = self.site.application.topics().any(|topic| *topic == *name.topic);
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
            for instance in deployment.instances.iter().copied() {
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
        if deployment.feeder.is_some() && self.offered == self.offered_before_last {
            return Some("the final input records could not be produced".to_owned());
        }
        let partitions =
            deployment.history.kafka.partitions.iter().map(|partition| &partition.name);
        for partition in
            partitions.filter(|name| application.topics().any(|own| *own == *name.topic))
        {
            let Some(read) = log.application_logs.get(partition) else {
                return Some(format!("{partition} could not be read back"));
            };
            if read.batches.iter().any(|batch| batch.visibility == Visibility::Unstable) {
                return Some(format!("a transaction in {partition} never completed"));
            }
            if Offset(read.batches.iter().map(|batch| i64::from(batch.records)).sum()) != read.end {
                return Some(format!("retention or compaction removed records from {partition}"));
            }
        }
        None
    }

    fn evaluate(&self, log: &RunLog, deployment: &Deployment) -> OutputVerdict {
        let logs = self.inconclusive_reason(log, deployment).map_or(Ok(&log.application_logs), Err);
        let ending = RunEnd { logs, has_stalled: self.has_stalled, blocker: self.blocker.clone() };
        let mut output_verdict =
            verdict::evaluate(&self.site.application, &self.site.journal.borrow(), &ending);
        if self.has_stalled
            && output_verdict.violations.is_empty()
            && output_verdict.inconclusive.is_empty()
        {
            let why = "the application produced no results for the final records until it received \
                 SIGTERM. It may be waiting for a full batch or a lock, or buffering its output";
            output_verdict.inconclusive.push(why.to_owned());
        }
        output_verdict
    }
}

/// Adds the application's violations after its topics have been read back. `started` is `None` if
/// the run ended before the application started.
pub(crate) fn finish(
    started: Option<Box<ApplicationRun>>,
    end: Instant,
    deployment: &Deployment,
    log: &mut RunLog,
    inconclusive: &mut Vec<InconclusiveReason>,
) -> Option<Box<ApplicationReport>> {
    let site = deployment.site.clone()?;
    let application = started.unwrap_or_else(|| ApplicationRun::new(site, end).into());
    let output_verdict = application.evaluate(log, deployment);
    for (invariant, message) in output_verdict.violations {
        let message = Message::Verbatim(message);
        log.add_violation(
            InvariantFailure::new(invariant, FailureReason::default(), message),
            end,
            false,
        );
    }
    let messages = output_verdict.inconclusive.into_iter();
    inconclusive.splice(0..0, messages.map(|message| InconclusiveKind::Application.with(message)));
    Some(Box::new(output_verdict.report))
}
