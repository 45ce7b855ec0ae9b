//! A run that is controlled by a test. It advances for a given time or until a condition holds,
//! with or without guest programs. The test's actions are executed like steps in the plan.

use std::sync::Arc;

use machine::Instant;
use report::not_simulated::NotSimulated;
use report::run::Run;
use scenario::plan::PlannedStep;

use crate::evaluation::case_inputs::CaseInputs;
use crate::observation::cluster_view::ClusterView;
use crate::runner::{FinalReadBack, Runner};
use crate::steps::schedule::ScheduledAction;

/// A condition that stops the run. It is evaluated after every simulation step.
pub type StopCondition<'a> = &'a mut dyn FnMut(&ClusterView<'_>) -> bool;

pub struct InteractiveRun {
    runner: Runner<'static>,
    inputs: CaseInputs,
}

impl InteractiveRun {
    pub(crate) fn new(mut runner: Runner<'static>, inputs: CaseInputs) -> Self {
        runner.boot_servers();
        Self { runner, inputs }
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
        self.advance(until, &mut |runner| condition(&runner.view()))
    }

    /// Like [`Self::run_until`], but a violation satisfies the condition too.
    pub fn run_until_or_violation(&mut self, until: Instant, condition: StopCondition<'_>) -> bool {
        self.advance(until, &mut |runner| {
            !runner.log.violations.is_empty() || condition(&runner.view())
        })
    }

    fn advance(&mut self, until: Instant, condition: &mut dyn FnMut(&Runner<'_>) -> bool) -> bool {
        let mut holds = condition(&self.runner);
        if !holds {
            self.runner.run_until(until.min(self.end_time()), &mut |runner| {
                holds = condition(runner);
                holds
            });
        }
        holds
    }

    pub fn has_violation(&self) -> bool {
        !self.runner.log.violations.is_empty()
    }

    /// Executes a step now. Returns the nodes to which it was applied. `not_simulated` is that of
    /// the scenario with this step.
    pub fn run_step(&mut self, step: PlannedStep, not_simulated: Vec<NotSimulated>) -> Vec<String> {
        if let Some(original) = &mut self.inputs.original {
            original.may_have_other_inputs = true;
        }
        let runner = &mut self.runner;
        let id = step.id.clone();
        let plan = Arc::make_mut(&mut runner.plan);
        let index = plan.steps.len();
        runner.deployment.add_step_admin(index, &step);
        plan.steps.push(step);
        plan.not_simulated = not_simulated;
        runner.run_scheduled(ScheduledAction::RunStep(index));
        runner.steps.firings[&id].last().map(|firing| firing.targets.clone()).unwrap_or_default()
    }

    /// Runs to the end of the scenario and evaluates the run.
    pub fn finish(mut self) -> Run {
        let end = self.runner.end_time();
        self.run_until(end, &mut |_| false);
        self.runner.finish(FinalReadBack::Run, self.inputs).0
    }

    /// Evaluates the run as far as it has got.
    pub fn abort(mut self) -> Run {
        // A part of a run says nothing about the fingerprint of the whole.
        self.inputs.original = None;
        self.runner.finish(FinalReadBack::Run, self.inputs).0
    }
}
