//! The interface through which the user's own code joins a run: an application, or a test's guests.
//!
//! The code adds its nodes, and may inject faults and extend the run. At the end it submits
//! violations and inconclusive reasons, but never a verdict.

use std::any::Any;
use std::rc::Rc;

use cluster::Cluster;
use history::{History, NodeEvent};
use invariants::InvariantFailure;
use kafka_client::cluster_contents::FetchedLog;
use kafka_client::event::KafkaClientEvent;
use kafka_wire::id::TopicPartition;
use machine::{Duration, Instant, Machine, Sample, SortedMap};
use report::application::ApplicationReport;
use report::run::{ExecutedStep, InconclusiveReason};
use scenario::plan::{Plan, PlannedStep};
use world::guests::GuestRun;
use world::{Fault, NodeId};

use super::Deployment;

/// Shared by all runs of a command, on any number of threads.
pub trait UserCode: Send + Sync {
    /// Adds the code's nodes to a new run. Returns `None` if the plan does not use this code.
    /// `has_log` is whether anything receives debug log lines.
    fn deploy(
        &self,
        plan: &Plan,
        cluster: &Cluster,
        deployment: &mut Deployment,
        has_log: bool,
    ) -> Option<Rc<dyn UserCodeRun>>;

    /// Whether the code runs in this process, so that each run needs a new thread.
    fn has_guests(&self) -> bool {
        false
    }
}

/// The code's state for one run. The methods take `&self`, because the runner calls them during
/// [`Self::advance`] too.
pub trait UserCodeRun: Any {
    /// Returns the nodes to start, now that the cluster is ready.
    fn start(&self, at: Instant) -> Vec<NodeId>;

    /// Advances the run as far as `run` allows. Code that has its own timers runs in between.
    fn advance(&self, run: &mut dyn GuestRun) {
        run.run_until(Instant::NEVER);
    }

    /// Called before the faults of a step are applied.
    fn on_step(&self, _step: &PlannedStep, _faults: &[Fault], _deployment: &Deployment) {}

    fn on_client_event(&self, _node: NodeId, _event: &KafkaClientEvent) {}

    /// How long the run may continue after the scenario's `duration`. Unless this is zero, the
    /// code decides when the run ends, through [`Self::poll`] and [`Self::must_abort`].
    fn extension(&self) -> Duration {
        Duration::ZERO
    }

    /// Called at regular intervals after [`Self::start`], if the code extends the run.
    fn poll(&self, _timeline: &TimelineProgress, _deployment: &Deployment) -> PollResult {
        PollResult::default()
    }

    /// Called before every simulation step, if the code extends the run.
    fn must_abort(&self) -> bool {
        false
    }

    /// Called when the run has ended, before anything is evaluated.
    fn stop(&self, _run: &mut dyn GuestRun, _is_complete: bool) {}

    /// `None` if the code does not need the topic's records for its evaluation.
    fn topic_role(&self, _topic: &str) -> Option<TopicRole> {
        None
    }

    /// The current values of the application's metrics.
    fn scrape(&self, _history: &History) -> Vec<Sample> {
        Vec::new()
    }

    /// Called after the final read-back.
    fn evaluate(&self, end: &FinishedRun<'_>) -> UserCodeResults;
}

/// One process of an application. It is a real process, so a pause must reach it too.
pub trait ApplicationProcess: Machine<Event = NodeEvent, View = ()> {
    fn pause(&self);

    fn resume(&self);
}

/// The progress of the scenario's timeline.
#[derive(Clone)]
pub struct TimelineProgress {
    /// The scenario's `duration` has passed, or its cluster has recovered.
    pub is_over: bool,
    pub has_pending_steps: bool,
    pub last_step_at: Option<Instant>,
    /// The application's instances that a step has stopped.
    pub stopped: Vec<NodeId>,
    /// The application's instances that their restart policy is about to restart.
    pub in_backoff: Vec<NodeId>,
}

#[derive(Default)]
pub struct PollResult {
    /// The faults to apply now. Like those of steps, they override restart policies.
    pub faults: Vec<Fault>,
    /// Whether the run is complete.
    pub is_done: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum TopicRole {
    /// An input, or an output to which the code has not written.
    Declared,
    /// Only the code knows whether it produced a lost record again, so it evaluates the losses.
    Results,
}

/// A run after its final read-back.
pub struct FinishedRun<'a> {
    pub deployment: &'a Deployment,
    pub steps: &'a [ExecutedStep],
    /// The contents of the topics that have a [`TopicRole`]; `None` if nothing was read back.
    pub logs: Option<&'a SortedMap<TopicPartition, FetchedLog>>,
    /// Why the engine could not simulate or observe a process, if that has happened.
    pub doubt: Option<String>,
    pub run_baseline: BaselineRunner,
}

/// Runs a plan with the given code on the same engine as the finished run, and passes it to the
/// callback instead of evaluating it.
pub type BaselineRunner =
    fn(&FinishedRun<'_>, &Plan, &Cluster, &dyn UserCode, &mut dyn FnMut(&FinishedRun<'_>));

#[derive(Default)]
pub struct UserCodeResults {
    pub violations: Vec<InvariantFailure>,
    pub inconclusive: Vec<InconclusiveReason>,
    pub report: Option<Box<ApplicationReport>>,
}
