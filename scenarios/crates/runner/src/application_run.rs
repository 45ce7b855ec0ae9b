//! Leads the user's application through a run, which lasts as long as that takes.
//!
//! ```text
//! Starting ──it fetches──► Working ──the story is over──► CatchingUp ──► Stopping ──► Done
//!                             ▲   input flows               │ one last record    SIGTERM
//!                             └──────── a late step ────────┘ for each partition
//! ```

use std::rc::Rc;

use application::BridgeConfig;
use application::verdict::{self, Judgement, RunEnd};
use history::WorldQuery;
use invariants::CheckFailure;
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
/// How long a program may take for its first request.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(60);
/// How long the input waits for a program that fetches only some of the partitions.
const ASSIGNMENT_TIMEOUT: Duration = Duration::from_secs(10);
/// On the real clock: how long a missing result is waited for after those of the last records.
const STRAGGLER_TIMEOUT: Duration = Duration::from_secs(15);
/// The default of `metadata.max.age.ms`: how long a client may take to notice a new partition.
const METADATA_AGE_MAX: Duration = Duration::from_secs(300);
/// From the last SIGTERM to SIGKILL, as with `docker stop`.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Starting,
    Working,
    CatchingUp,
    Stopping,
    Done,
}

/// How far the timeline is.
pub(crate) struct StoryProgress {
    /// The scenario's `duration` has passed, or its cluster has recovered.
    pub is_over: bool,
    pub has_pending_steps: bool,
    pub last_step_at: Option<Instant>,
}

pub(crate) struct ApplicationRun {
    site: Rc<BridgeConfig>,
    phase: Phase,
    /// When the phase began.
    since: Instant,
    /// How many records the feeder was given, and how many of them before the last ones.
    offered: u64,
    offered_before_last: u64,
    in_transaction: Vec<u64>,
    /// Inputs whose results are still to come.
    awaited: Vec<u64>,
    /// Of the input, when it began to flow.
    initial_partitions: usize,
    has_stalled: bool,
    obstacle: Option<String>,
    /// Why the run says nothing about the program.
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
            obstacle: None,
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

    /// Returns what has to be done to its nodes.
    pub fn poll(
        &mut self,
        story: &StoryProgress,
        deployment: &Deployment,
        containers: &RestartManager,
    ) -> Vec<Fault> {
        let world = &deployment.world;
        let now = world.now();
        let is_disturbed = !story.is_over
            && (story.has_pending_steps
                || deployment.copies.iter().any(|it| SimWorldQuery(world).has_request_fault(*it)));
        let next = match self.phase {
            _ if self.site.journal.borrow().problem.is_some() => Some(Phase::Done),
            Phase::Starting => self.after_start(story, deployment),
            Phase::Working => {
                (!is_disturbed && self.has_worked(story, deployment)).then_some(Phase::CatchingUp)
            }
            Phase::CatchingUp if story.last_step_at > Some(self.since) => Some(Phase::Working),
            Phase::CatchingUp => {
                self.has_caught_up_or_stalled(story, deployment).then_some(Phase::Stopping)
            }
            Phase::Stopping | Phase::Done => {
                let has_exited = deployment.copies.iter().all(|it| world.machine(*it).is_none());
                (has_exited || now > self.since + STOP_TIMEOUT).then_some(Phase::Done)
            }
        };
        let mut faults = next.map(|phase| self.enter(phase, deployment)).unwrap_or_default();
        if self.phase == Phase::CatchingUp && !story.has_pending_steps {
            // Neither a step nor the backoff after earlier crashes is to use up its time.
            for node in deployment.copies.iter().copied().filter(|it| world.machine(*it).is_none())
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
        let copies = deployment.copies.iter().copied();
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
                self.obstacle = self.find_obstacle(deployment);
                copies.map(|node| Fault::Stop { node }).collect()
            }
            Phase::Done => {
                copies.chain(deployment.feeder).map(|node| Fault::Kill { node }).collect()
            }
        }
    }

    fn input_partitions(&self, deployment: &Deployment) -> usize {
        let partitions = deployment.history.kafka.partitions.iter();
        partitions.filter(|it| self.site.application.is_input(&it.name.topic)).count()
    }

    fn after_start(&mut self, story: &StoryProgress, deployment: &Deployment) -> Option<Phase> {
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
        let calm_since = story.last_step_at.unwrap_or(self.since).max(self.since);
        let has_timed_out = now > calm_since + application.recovers_within;
        let problem = if is_ready && story.is_over {
            format!("had not {work} before {now}, when the scenario was over: raise its `duration`")
        } else if is_ready {
            return Some(Phase::Working);
        } else if story.has_pending_steps && story.last_step_at.is_some() {
            return None;
        } else if story.last_step_at.is_some() && !journal.client.requests.is_empty() {
            return has_timed_out.then_some(Phase::Working);
        } else if let Some((_, code)) = journal.processes.iter().find_map(|process| process.exit) {
            format!("exited with code {code} before it had {work}")
        } else if journal.client.requests.is_empty()
            && now > calm_since + CONNECT_TIMEOUT.min(application.recovers_within)
        {
            "never connected. It gets the brokers in KAFKA_BOOTSTRAP_SERVERS, and in the place of \
             `{bootstrap}` in its arguments"
                .to_owned()
        } else if has_timed_out && let Some(obstacle) = self.find_obstacle(deployment) {
            format!("has not {work}: {obstacle}")
        } else if has_timed_out {
            let topics =
                Vec::from_iter(journal.client.topics.iter().map(String::as_str)).join(", ");
            format!(
                "has not {work} in {}; the topics that it asked for: [{topics}]",
                application.recovers_within
            )
        } else {
            return None;
        };
        self.problem = Some(problem);
        Some(Phase::Done)
    }

    fn has_worked(&self, story: &StoryProgress, deployment: &Deployment) -> bool {
        let application = &self.site.application;
        let Some(records) = application.records else { return story.is_over };
        let has_all_records = match deployment.feeder {
            Some(feeder) => self.has_fed(feeder, deployment),
            None => {
                let time = Duration::from_secs(records).divided_by(application.records_per_second);
                deployment.world.now() >= self.since + time
            }
        };
        story.is_over || has_all_records
    }

    fn has_fed(&self, feeder: NodeId, deployment: &Deployment) -> bool {
        let view = deployment.world.machine(feeder).map(Machine::view);
        matches!(view, Some(NodeView::KafkaClient(view)) if view.is_finished)
            && self.in_transaction.is_empty()
    }

    fn has_caught_up_or_stalled(&mut self, story: &StoryProgress, deployment: &Deployment) -> bool {
        let application = &self.site.application;
        let journal = self.site.journal.borrow();
        let world = &deployment.world;
        let mut progress_at = self.since;
        let mut patience = application.recovers_within;
        if self.input_partitions(deployment) > self.initial_partitions {
            patience = patience + METADATA_AGE_MAX;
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
                || deployment.copies.iter().all(has_finished);
        }
        if has_recovered && self.awaited.iter().all(|it| journal.is_settled(&it.to_string())) {
            return true;
        }
        if has_recovered && application.has_real_clock {
            patience = patience.min(STRAGGLER_TIMEOUT);
        }
        if world.now() <= progress_at + patience {
            return false;
        }
        self.has_stalled = !has_recovered;
        if story.last_step_at.is_none()
            && journal.last_result_at.is_none()
            && deployment.feeder.is_some()
        {
            self.problem = Some(match &application.output {
                Some(topic) => format!(
                    "has no result in {topic} even without a fault. Does it understand values such \
                     as {}? `samples` gives it others",
                    application.samples[0].replace("{id}", "17")
                ),
                None => {
                    "reports no result: name its `output`, or let it print `rehearsal: done ID`"
                        .to_owned()
                }
            });
        }
        true
    }

    /// A fault that has not ended, or a partition that the cluster has not brought back.
    fn find_obstacle(&self, deployment: &Deployment) -> Option<String> {
        let world = SimWorldQuery(&deployment.world);
        let kafka = &deployment.history.kafka;
        if self.site.journal.borrow().client.requests.contains_key("FindCoordinator")
            && !kafka.partitions.iter().any(|it| topic_names::is_internal(&it.name.topic))
        {
            return Some("the cluster could not create the topic of its coordinator".to_owned());
        }
        for partition in &kafka.partitions {
            let name = &partition.name;
            let is_own = self.site.application.topics().any(|topic| *topic == *name.topic);
            if !is_own && !topic_names::is_internal(&name.topic) {
                continue;
            }
            let leader = kafka.leader(&name.topic, name.partition).and_then(|id| kafka.node_of(id));
            let Some(leader) = leader.filter(|node| world.is_healthy(*node)) else {
                return Some(format!("{name} had no leader that worked"));
            };
            if partition.isr.len() < kafka.effective_min_isr(partition) {
                return Some(format!("{name} had too few in-sync replicas"));
            }
            for copy in deployment.copies.iter().copied() {
                let is_held_up =
                    deployment.world.machine(copy).is_some() && !world.is_healthy(copy);
                if is_held_up || !world.has_healthy_connection(copy, leader) {
                    return Some(format!(
                        "a fault of {} had not ended",
                        deployment.world.name_of(copy)
                    ));
                }
            }
        }
        None
    }

    /// Why the logs that were read back do not tell what the program has achieved.
    fn why_undecided(&self, log: &RunLog, deployment: &Deployment) -> Option<String> {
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
            return Some(format!(
                "{name} was not judged, because something else has failed before"
            ));
        }
        if deployment.feeder.is_some() && self.offered == self.offered_before_last {
            return Some("the last records of the input could not be written".to_owned());
        }
        let partitions = deployment.history.kafka.partitions.iter().map(|it| &it.name);
        for partition in partitions.filter(|it| application.topics().any(|own| *own == *it.topic)) {
            let Some(read) = log.application_logs.get(partition) else {
                return Some(format!("{partition} could not be read back"));
            };
            if read.batches.iter().any(|batch| batch.visibility == Visibility::Unstable) {
                return Some(format!("a transaction in {partition} has never ended"));
            }
            if Offset(read.batches.iter().map(|it| i64::from(it.records)).sum()) != read.end {
                return Some(format!("retention or compaction has removed records of {partition}"));
            }
        }
        None
    }

    fn judge(&self, log: &RunLog, deployment: &Deployment) -> Judgement {
        let logs = self.why_undecided(log, deployment).map_or(Ok(&log.application_logs), Err);
        let ending =
            RunEnd { logs, has_stalled: self.has_stalled, obstacle: self.obstacle.clone() };
        let mut judgement =
            verdict::judge(&self.site.application, &self.site.journal.borrow(), &ending);
        if self.has_stalled && judgement.violations.is_empty() && judgement.undecided.is_empty() {
            let why = "the last records had no results until the program got SIGTERM. Does it wait \
                for a full batch or for a lock, or keep its lines in a buffer?";
            judgement.undecided.push(why.to_owned());
        }
        judgement
    }
}

/// Adds the violations of the application, after its topics have been read back. `started` is
/// `None` if the run has ended before the application's start.
pub(crate) fn finish(
    started: Option<Box<ApplicationRun>>,
    end: Instant,
    deployment: &Deployment,
    log: &mut RunLog,
    undecided: &mut Vec<InconclusiveReason>,
) -> Option<Box<ApplicationReport>> {
    let site = deployment.site.clone()?;
    let application = started.unwrap_or_else(|| ApplicationRun::new(site, end).into());
    let judgement = application.judge(log, deployment);
    for (check, message) in judgement.violations {
        let message = Message::Verbatim(message);
        log.add_violation(CheckFailure::new(check, FailureReason::default(), message), end, false);
    }
    let messages = judgement.undecided.into_iter();
    undecided.splice(0..0, messages.map(|message| InconclusiveKind::Application.with(message)));
    Some(Box::new(judgement.report))
}
