//! A run that is controlled by a test. It advances for a given time or until a condition holds,
//! with or without guest programs. The test's actions are executed like steps in the plan.

use std::sync::Arc;

use cluster::Cluster;
use machine::Instant;
use report::run::Run;
use scenario::plan::{Plan, PlannedStep};

use crate::engine::Engine;
use crate::guests::{GuestExecutor, GuestNodes, GuestRun, StopCondition};
use crate::observation::cluster_view::ClusterView;
use crate::recording::recorder::RunObserver;
use crate::runner::{FinalReadBack, Runner, StepOutcome};
use crate::steps::schedule::ScheduledAction;

pub struct InteractiveRun {
    guests: Option<Box<dyn GuestExecutor>>,
    runner: Runner<'static>,
}

impl InteractiveRun {
    /// Starts all servers and brokers at time 0.
    pub fn new(plan: Plan, cluster: &Cluster, observer: RunObserver<'static>) -> Self {
        Self::on_engine(&Engine::Model, plan, cluster, observer, |_| None)
    }

    /// Like [`Self::new`]. `add_guests` adds the nodes of guest programs, and returns their
    /// executor if there are any.
    pub fn on_engine(
        engine: &Engine,
        plan: Plan,
        cluster: &Cluster,
        observer: RunObserver<'static>,
        add_guests: impl FnOnce(&mut GuestNodes<'_>) -> Option<Box<dyn GuestExecutor>>,
    ) -> Self {
        let processes = engine.processes(&plan, cluster);
        let mut runner = Runner::new(Arc::new(plan), cluster, observer, processes);
        let guests = add_guests(&mut GuestNodes(&mut runner));
        runner.boot_servers();
        Self { guests, runner }
    }

    pub fn view(&self) -> ClusterView<'_> {
        self.runner.view()
    }

    pub fn now(&self) -> Instant {
        self.runner.now()
    }

    pub fn end_time(&self) -> Instant {
        self.runner.end_time()
    }

    /// Runs until the condition holds, but not beyond `until`. Returns whether it holds.
    pub fn run_until(&mut self, until: Instant, condition: StopCondition<'_>) -> bool {
        let until = until.min(self.runner.end_time());
        if condition(&self.runner.view()) {
            return true;
        }
        if let Some(guests) = &mut self.guests {
            return GuestRun::drive(&mut self.runner, &mut **guests, until, condition);
        }
        while self.runner.step(until) == StepOutcome::Progressed {
            if condition(&self.runner.view()) {
                return true;
            }
        }
        false
    }

    /// Executes a step now. Returns the nodes to which it was applied.
    pub fn run_step(&mut self, step: PlannedStep) -> Vec<String> {
        let runner = &mut self.runner;
        let id = step.id.clone();
        let plan = Arc::make_mut(&mut runner.plan);
        let index = plan.steps.len();
        runner.deployment.add_step_admin(index, &step);
        plan.steps.push(step);
        runner.run_scheduled(ScheduledAction::RunStep(index));
        runner.steps.firings[&id].last().map(|firing| firing.targets.clone()).unwrap_or_default()
    }

    /// Runs to the end of the scenario and evaluates the run.
    pub fn finish(mut self) -> Run {
        let end = self.runner.end_time();
        self.run_until(end, &mut |_| false);
        self.runner.finish(FinalReadBack::Run).0
    }
}
