//! A run that is controlled by a test: it advances for some time or until a condition holds, with
//! or without guest programs. Actions of the test are executed like steps of the plan.

use std::sync::Arc;

use cluster::Cluster;
use machine::Instant;
use report::run::Run;
use scenario::plan::{Plan, Step};

use crate::cluster_view::ClusterView;
use crate::deploy::Processes;
use crate::recorder::RunObserver;
use crate::runner::{FinalReadBack, Runner, StepOutcome};
use crate::schedule::ScheduledAction;

/// A guest program of a test.
#[cfg(feature = "guests")]
pub struct ScheduledGuest {
    /// The name of the program and of its node.
    pub name: String,
    pub program: guest::GuestProgram,
    /// Whether the program must finish before the scenario ends.
    pub is_awaited: bool,
}

/// Guest programs are not supported without the feature `guests`.
#[cfg(not(feature = "guests"))]
pub type ScheduledGuest = std::convert::Infallible;

/// Evaluated after every step.
pub type StopCondition<'a> = &'a mut dyn FnMut(&ClusterView<'_>) -> bool;

pub struct InteractiveRun {
    #[cfg(feature = "guests")]
    guest_runtime: Option<guest::GuestRuntime>,
    runner: Runner<'static>,
}

impl InteractiveRun {
    /// Starts all servers and brokers at time 0.
    pub fn new(
        plan: Plan,
        cluster: &Cluster,
        observer: RunObserver<'static>,
        guests: &[ScheduledGuest],
    ) -> Self {
        let mut runner = Runner::new(Arc::new(plan), cluster, observer, Processes::Simulated);
        #[cfg(feature = "guests")]
        let guest_runtime = (!guests.is_empty()).then(|| guests::add(&mut runner, guests));
        #[cfg(not(feature = "guests"))]
        let _ = guests;
        runner.boot_servers();
        Self {
            #[cfg(feature = "guests")]
            guest_runtime,
            runner,
        }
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
        #[cfg(feature = "guests")]
        if let Some(runtime) = &mut self.guest_runtime {
            return guests::run_until(&mut self.runner, runtime, until, condition);
        }
        while self.runner.step(until) == StepOutcome::Progressed {
            if condition(&self.runner.view()) {
                return true;
            }
        }
        false
    }

    /// Executes a step now. Returns the nodes to which it was applied.
    pub fn run_step(&mut self, step: Step) -> Vec<String> {
        let runner = &mut self.runner;
        let id = step.id.clone();
        let plan = Arc::make_mut(&mut runner.plan);
        let index = plan.steps.len();
        runner.deployment.add_step_admin(index, &step);
        plan.steps.push(step);
        runner.run_scheduled(ScheduledAction::RunStep(index));
        runner.steps.firings[&id].last().map(|firing| firing.targets.clone()).unwrap_or_default()
    }

    /// Runs to the end of the scenario and judges the run.
    pub fn finish(mut self) -> Run {
        let end = self.runner.end_time();
        self.run_until(end, &mut |_| false);
        self.runner.finish(FinalReadBack::Run).0
    }
}

#[cfg(feature = "guests")]
mod guests {
    //! Runs guest programs together with the simulated world.

    use guest::{GuestDriver, GuestRuntime};
    use machine::Instant;
    use report::timeline::TimelineKind;
    use world::{Fault, NodeId, World};

    use super::{Runner, ScheduledGuest, StepOutcome, StopCondition};
    use crate::deploy::Node;

    pub(super) fn add(runner: &mut Runner<'_>, guests: &[ScheduledGuest]) -> GuestRuntime {
        let mut runtime = GuestRuntime::new(runner.plan.seed);
        for ScheduledGuest { name, program, is_awaited } in guests {
            runtime.add_guest(program.clone(), |guest| runner.deployment.add_guest(name, guest));
            runner.evaluator.unfinished_guests.extend(is_awaited.then(|| name.clone()));
        }
        runtime
    }

    pub(super) fn run_until(
        runner: &mut Runner<'_>,
        runtime: &mut GuestRuntime,
        until: Instant,
        stop_condition: StopCondition<'_>,
    ) -> bool {
        let mut run = GuestRun { runner, until, stop_condition, is_satisfied: false };
        runtime.run(&mut run);
        run.is_satisfied
    }

    struct GuestRun<'a, 'w> {
        runner: &'a mut Runner<'w>,
        until: Instant,
        stop_condition: StopCondition<'a>,
        is_satisfied: bool,
    }

    impl GuestDriver for GuestRun<'_, '_> {
        type Node = Node;

        fn world(&mut self) -> &mut World<Node> {
            &mut self.runner.deployment.world
        }

        fn next_at(&self) -> Option<Instant> {
            Some(self.runner.next_at().map_or(self.until, |next| next.min(self.until)))
        }

        fn run_until(&mut self, until: Instant) -> bool {
            loop {
                match self.runner.step(until.min(self.until)) {
                    StepOutcome::Progressed => {
                        self.is_satisfied = (self.stop_condition)(&self.runner.view());
                        if self.is_satisfied {
                            return false;
                        }
                    }
                    StepOutcome::ReachedLimit => return until < self.until,
                    StepOutcome::Finished => return false,
                }
            }
        }

        /// If a program fails, its node is killed and a violation is reported.
        fn guest_exited(&mut self, guest: NodeId, result: Result<(), String>) {
            let now = self.runner.now();
            let name = self.runner.deployment.world.name_of(guest).to_owned();
            self.runner.evaluator.unfinished_guests.remove(&name);
            let log = &mut self.runner.log;
            if let Err(why) = result {
                log.add_violation(&crate::check_list::GUEST, now, format!("{name}: {why}"), true);
                self.runner.apply_fault(&Fault::Kill { node: guest });
            } else {
                log.add_line(now, TimelineKind::Event, &name, "has ended".to_owned());
            }
        }
    }
}
