//! The interface through which guest programs (a test's own async code) share the simulated world
//! and its clock.
//!
//! The guest executor is a trait object, so that this crate and its dependents compile identically
//! with and without madsim.

use invariants::InvariantFailure;
use locales::{message, verbatim};
use machine::Instant;
use report::failure_id::FailureReason;
use report::timeline::TimelineKind;
use world::{Fault, NodeId, World};

use crate::deploy::{GuestHandler, Node};
use crate::observation::cluster_view::ClusterView;
use crate::observation::invariant_list;
use crate::runner::{Runner, StepOutcome};

/// A condition that stops the run. It is evaluated after every simulation step.
pub type StopCondition<'a> = &'a mut dyn FnMut(&ClusterView<'_>) -> bool;

/// Executes guest programs.
pub trait GuestExecutor {
    /// Alternates between the guests and the simulation until [`GuestRun::run_until`] returns
    /// `false`.
    fn run(&mut self, run: &mut GuestRun<'_>);
}

/// Adds guests to a run that has not started yet.
pub struct GuestNodes<'a>(pub(crate) &'a mut Runner<'static>);

impl GuestNodes<'_> {
    /// Adds a node for a guest. If `is_awaited` is set, the run is inconclusive unless the guest
    /// exits.
    pub fn add(&mut self, name: &str, is_awaited: bool, handler: GuestHandler) -> NodeId {
        if is_awaited {
            self.0.evaluator.unfinished_guests.insert(name.to_owned());
        }
        self.0.deployment.add_guest(name, handler)
    }
}

/// The guest executor's handle to a run.
pub struct GuestRun<'a> {
    runner: &'a mut Runner<'static>,
    until: Instant,
    stop_condition: StopCondition<'a>,
    is_satisfied: bool,
}

impl<'a> GuestRun<'a> {
    /// Runs until the condition holds, but not beyond `until`. Returns whether it holds.
    pub(crate) fn drive(
        runner: &'a mut Runner<'static>,
        executor: &mut dyn GuestExecutor,
        until: Instant,
        stop_condition: StopCondition<'a>,
    ) -> bool {
        let mut run = Self { runner, until, stop_condition, is_satisfied: false };
        executor.run(&mut run);
        run.is_satisfied
    }

    pub fn world(&mut self) -> &mut World<Node> {
        &mut self.runner.deployment.world
    }

    /// Returns the time of the next simulation event, capped at the end of this run.
    pub fn next_at(&self) -> Instant {
        self.runner.next_at().map_or(self.until, |next| next.min(self.until))
    }

    /// Advances the simulation to `until`. Returns whether the executor should continue.
    pub fn run_until(&mut self, until: Instant) -> bool {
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

    /// Records that a guest has exited. If it failed, its node is killed and a violation is
    /// reported.
    pub fn guest_exited(&mut self, guest: NodeId, result: Result<(), String>) {
        let now = self.runner.now();
        let name = self.runner.deployment.world.name_of(guest).to_owned();
        self.runner.evaluator.unfinished_guests.remove(&name);
        let log = &mut self.runner.log;
        if let Err(why) = result {
            let reason = FailureReason::named(&name);
            let failure =
                InvariantFailure::new(&invariant_list::GUEST, reason, verbatim!("{name}: {why}"));
            log.add_violation(failure, now, true);
            self.runner.apply_fault(&Fault::Kill { node: guest });
        } else {
            log.add_line(now, TimelineKind::Event, &name, message!("finished", "has finished"));
        }
    }
}
