//! The only way to start a run.

use std::sync::Arc;

use cluster::Cluster;
use machine::{Duration, Instant};
use report::metrics::Metrics;
use report::run::{Outage, Run};
use report::run_data;
use report::time::Micros;
use report::verdict::Finding;
use scenario::Scenario;
use scenario::plan::{Plan, make_plan};

use crate::deploy::{Deployment, Processes};
use crate::engine::{Engine, on_new_thread};
use crate::evaluation::case_inputs::CaseInputs;
use crate::evaluation::cluster_files;
use crate::evaluation::saved_run::Original;
use crate::interactive::InteractiveRun;
use crate::observation::scraper::ScrapeOptions;
use crate::real_run::RealRun;
use crate::recording::recorder::RunObserver;
use crate::recording::traffic::TrafficWindow;
use crate::runner::{self, FinalReadBack, Runner};

/// A scenario with its cluster, its seed and its engine, which together determine a run. Every
/// [`Run`] that a case returns is complete: its verdict also covers the cluster's files, and
/// whether it replays the run that the scenario has saved.
#[derive(Clone)]
pub struct Case<'c> {
    plan: Plan,
    cluster: &'c Cluster,
    engine: Engine,
    inputs: CaseInputs,
    /// The findings that apply only on the model.
    unmodelled: Vec<Finding>,
}

impl<'c> Case<'c> {
    /// A case on the model. The scenario must be valid for the cluster.
    pub fn new(scenario: &Scenario, cluster: &'c Cluster, seed: u64) -> Self {
        let mut case = Self::of_plan(make_plan(scenario, cluster, seed), cluster);
        case.inputs.original = Original::of(scenario, cluster, seed);
        if !scenario.source.replaced.is_empty() {
            let names = scenario.source.replaced.join(", ");
            case.inputs
                .warnings
                .push(format!("the cluster's files replace the scenario's {names}"));
        }
        case
    }

    /// Like [`Self::new`], for an analysis that has edited the plan. Its run is not compared with
    /// a saved one.
    pub fn of_plan(plan: Plan, cluster: &'c Cluster) -> Self {
        let inputs =
            CaseInputs { findings: cluster_files::findings(cluster), ..CaseInputs::default() };
        let unmodelled = cluster_files::unmodelled_settings(cluster);
        Self { plan, cluster, engine: Engine::MODEL, inputs, unmodelled }
    }

    /// A scenario with an application or guests needs an engine with that code.
    #[must_use]
    pub fn on(self, engine: &Engine) -> Self {
        Self { engine: engine.clone(), ..self }
    }

    /// Leaves the errors and unknown values in the cluster's files out of the verdict. This is for
    /// an analysis that reports them itself, and only measures the run.
    #[must_use]
    pub fn ignoring_cluster_files(mut self) -> Self {
        self.inputs.findings.clear();
        self.unmodelled.clear();
        self
    }

    pub fn plan(&self) -> &Plan {
        &self.plan
    }

    pub fn cluster(&self) -> &'c Cluster {
        self.cluster
    }

    pub fn engine(&self) -> &Engine {
        &self.engine
    }

    /// Runs the case until it ends or there are too many violations. This can be called repeatedly
    /// on any thread.
    pub fn run(&self) -> Run {
        let run = || self.run_with(&mut RunObserver::default());
        if self.engine.has_guests() { on_new_thread(run) } else { run() }
    }

    /// Like [`Self::run`], and consumes the callbacks and writers in `observer`. With guests, each
    /// call needs a thread from [`on_new_thread`].
    pub fn run_with(&self, observer: &mut RunObserver<'_>) -> Run {
        self.run_with_deployment(observer).0
    }

    /// Like [`Self::run_with`], but also returns the deployment and its history. The simulation has
    /// advanced past the end of the scenario for the final read-back.
    pub fn run_with_deployment(&self, observer: &mut RunObserver<'_>) -> (Run, Deployment) {
        self.run_to_end(observer).finish(FinalReadBack::Run, self.simulation_inputs())
    }

    /// Like [`Self::run_with_deployment`] without the final read-back, so that all nodes and their
    /// disks are returned as they are at the end of the scenario.
    pub fn run_for_final_state(&self, observer: &mut RunObserver<'_>) -> (Run, Deployment) {
        self.run_to_end(observer).finish(FinalReadBack::Skip, self.simulation_inputs())
    }

    /// Starts all servers at time 0, and lets the caller advance the run.
    pub fn start(self, observer: RunObserver<'static>) -> InteractiveRun {
        let (processes, inputs) = (self.processes(), self.simulation_inputs());
        let user_code = self.engine.user_code.as_deref();
        let runner = Runner::new(Arc::new(self.plan), self.cluster, observer, processes, user_code);
        InteractiveRun::new(runner, inputs)
    }

    /// Starts a run whose nodes are real processes. The servers must have started by time 0.
    pub fn start_real(self, observer: RunObserver<'_>) -> RealRun<'_> {
        let runner =
            Runner::new(Arc::new(self.plan), self.cluster, observer, Processes::Real, None);
        RealRun::new(runner, self.inputs)
    }

    /// Scrapes a run on the model, and lets the cluster and its clients continue for `extension`
    /// after its end. Alerts with a long `for` need this to fire. Also returns the outages,
    /// including the extension.
    pub fn scrape_beyond_end(
        &self,
        options: ScrapeOptions,
        extension: Duration,
        on_progress: &mut dyn FnMut(Instant),
    ) -> (Metrics, Vec<Outage>) {
        runner::scrape_beyond_end(&self.plan, self.cluster, options, extension, on_progress)
    }

    /// Replays a recorded run of this case to add the network traffic from shortly before its first
    /// outage or violation. Large clusters are skipped, because the diagram would be too crowded.
    pub fn add_traffic(&self, run: &mut Run) {
        const DIAGRAM_NODES_MAX: usize = 30;
        const DIAGRAM_PARTITIONS_MAX: usize = 300;
        const DIAGRAM_MESSAGES_MAX: usize = 3_000;

        let Some(recording) = run_data::recording(run) else { return };
        let failure_times = run
            .impact
            .outages
            .iter()
            .map(|outage| outage.from)
            .chain(run.violations.iter().map(|violation| violation.at));
        let Some(first) = failure_times.min() else { return };
        // Clients may notice a lost quorum long after the election that it starts with.
        let mut leaderless = run.impact.quorum_outages.iter().map(|outage| outage.period);
        let first = leaderless
            .find(|period| period.from <= first && period.to.is_none_or(|to| first < to))
            .map_or(first, |period| period.from);

        let node_count =
            recording.servers.len() + recording.brokers.len() + recording.clients.len();
        if node_count > DIAGRAM_NODES_MAX
            || recording.partitions.len() > DIAGRAM_PARTITIONS_MAX
            || !run.is_reproducible()
            || run.has_exceeded_memory()
            || run.apache.is_some()
        {
            return;
        }

        let spacing = Duration::from_secs(1);
        let from = Instant::from_micros(first.micros().saturating_sub(spacing.as_micros()));
        let traffic = Some(TrafficWindow { from, messages_max: DIAGRAM_MESSAGES_MAX, spacing });
        let mut observer =
            RunObserver { builds_recording: true, traffic, ..RunObserver::default() };
        let mut replayed = self.run_with(&mut observer);
        *run_data::recording_mut(run) = run_data::recording_mut(&mut replayed).take();
    }

    fn simulation_inputs(&self) -> CaseInputs {
        let mut inputs = self.inputs.clone();
        if self.engine.is_model() {
            inputs.findings.extend_from_slice(&self.unmodelled);
        }
        inputs
    }

    fn processes(&self) -> Processes {
        self.engine.processes(&self.plan, self.cluster)
    }

    fn run_to_end<'w>(&self, observer: &mut RunObserver<'w>) -> Runner<'w> {
        let user_code = self.engine.user_code.as_deref();
        runner::run_to_end(&self.plan, self.cluster, observer, self.processes(), user_code)
    }
}
