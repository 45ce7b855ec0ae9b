//! Joins the user's application to a run of the `runner`.
//!
//! `nodes` deploys the application, and `phases` drives it until it is done. `evaluation` then
//! compares its results with those of the fault-free runs of `baseline`.

mod baseline;
mod baseline_cache;
mod evaluation;
mod nodes;
mod phases;

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;

use cluster::Cluster;
use history::History;
use kafka_client::event::KafkaClientEvent;
use machine::{Duration, Instant, Sample};
use process::{Cancellation, ProcessCache};
use runner::deploy::Deployment;
use runner::user_code::{
    FinishedRun, PollResult, TimelineProgress, TopicRole, UserCode, UserCodeResults, UserCodeRun,
};
use scenario::plan::Plan;
use world::NodeId;

use crate::setup::RunSetup;
pub use baseline_cache::BaselineCache;
use phases::Phases;

/// How long an application may keep running after the scenario's `duration`.
const CATCH_UP_TIME_MAX: Duration = Duration::from_secs(4 * 3_600);

/// Runs the `[application]` of a plan, if it has one. The fields are shortcuts for a series of runs
/// with the same application and cluster.
#[derive(Clone, Default)]
pub struct ApplicationOptions {
    /// If `None`, each run executes its own baseline runs.
    pub baselines: Option<Arc<BaselineCache>>,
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

impl UserCode for ApplicationOptions {
    fn deploy(
        &self,
        plan: &Plan,
        cluster: &Cluster,
        deployment: &mut Deployment,
        _: bool,
    ) -> Option<Rc<dyn UserCodeRun>> {
        let setup = Rc::new(RunSetup::new(
            plan.application.clone()?,
            deployment.broker_addresses().to_vec(),
            deployment.release,
            self.cancellation.clone(),
        ));
        setup.process_cache.replace(if self.is_exact { None } else { self.processes.clone() });
        let producers = nodes::deploy(&setup, deployment);
        let phases = Phases::new(setup.clone(), producers, self.clone(), plan.duration);
        Some(Rc::new(ApplicationRun {
            setup,
            plan: plan.clone(),
            cluster: cluster.clone(),
            options: self.clone(),
            instances: deployment.application_instances.clone(),
            phases: RefCell::new(phases),
        }))
    }
}

struct ApplicationRun {
    setup: Rc<RunSetup>,
    plan: Plan,
    cluster: Cluster,
    options: ApplicationOptions,
    instances: Vec<NodeId>,
    phases: RefCell<Phases>,
}

impl UserCodeRun for ApplicationRun {
    fn start(&self, at: Instant) -> Vec<NodeId> {
        self.phases.borrow_mut().start(at, &self.instances)
    }

    fn on_client_event(&self, node: NodeId, event: &KafkaClientEvent) {
        self.phases.borrow_mut().on_client_event(node, event);
    }

    fn extension(&self) -> Duration {
        CATCH_UP_TIME_MAX
    }

    fn poll(&self, timeline: &TimelineProgress, deployment: &Deployment) -> PollResult {
        let mut phases = self.phases.borrow_mut();
        let faults = phases.poll(timeline, deployment);
        PollResult { faults, is_done: phases.is_done() }
    }

    fn must_abort(&self) -> bool {
        self.phases.borrow().must_stop()
    }

    fn topic_role(&self, topic: &str) -> Option<TopicRole> {
        if self.setup.is_result_topic(topic) {
            return Some(TopicRole::Results);
        }
        self.setup.uses_topic(topic).then_some(TopicRole::Declared)
    }

    fn scrape(&self, history: &History) -> Vec<Sample> {
        self.setup.scrape(history).samples
    }

    fn evaluate(&self, end: &FinishedRun<'_>) -> UserCodeResults {
        self.results(end)
    }
}
