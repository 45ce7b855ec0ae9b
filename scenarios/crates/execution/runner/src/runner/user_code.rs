//! The event loop's calls to the user's own code, and that code's handle to the event loop.

use cluster::Cluster;
use history::NodeEvent;
use machine::{Duration, Instant};
use report::application::ApplicationReport;
use report::run::{InconclusiveKind, InconclusiveReason};
use report::time::Micros;
use scenario::plan::Plan;
use world::guests::{GuestEvent, GuestRun};
use world::{NodeId, RevertedFile};

use super::{Runner, StepOutcome, run_to_end};
use crate::deploy::Processes;
use crate::deploy::user_code::{FinishedRun, TimelineProgress, UserCode};
use crate::recording::recorder::RunObserver;
use crate::steps::schedule::ScheduledAction;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// A condition that stops the run. It is evaluated after every simulation step.
type StopCondition<'a, 'w> = &'a mut dyn FnMut(&Runner<'w>) -> bool;

impl<'w> Runner<'w> {
    /// Runs the simulation and any guests until the condition holds, but not beyond `until`.
    pub(crate) fn run_until(&mut self, until: Instant, condition: StopCondition<'_, 'w>) {
        let code = self.deployment.user_code.clone();
        let mut run = BoundedRun { runner: self, until, condition };
        match code {
            Some(code) => code.advance(&mut run),
            None => _ = run.run_until(until),
        }
    }

    pub(super) fn start_user_code(&mut self, at: Instant) {
        let Some(code) = self.deployment.user_code.clone() else { return };
        for node in code.start(at) {
            self.schedule(at, ScheduledAction::StartClient(node));
        }
        if self.extension > Duration::ZERO {
            self.schedule(at, ScheduledAction::PollUserCode);
        }
    }

    pub(super) fn poll_user_code(&mut self, now: Instant) {
        let instances = self.deployment.application_instances.iter().copied();
        let containers = &self.restart_manager;
        let timeline = TimelineProgress {
            is_over: now >= Instant::ZERO + self.plan.duration || self.evaluator.ends_early(),
            has_pending_steps: self.schedule.has_pending_steps(),
            last_step_at: self.log.steps.last().map(|step| Instant::from_micros(step.at.micros())),
            stopped: instances.clone().filter(|&node| containers.is_stopped(node)).collect(),
            in_backoff: instances.filter(|&node| containers.is_waiting(node)).collect(),
        };
        let code = self.deployment.user_code.as_ref().expect("the code has started");
        let result = code.poll(&timeline, &self.deployment);
        self.is_user_code_done = result.is_done;
        self.inject(&result.faults);
        self.schedule(now + POLL_INTERVAL, ScheduledAction::PollUserCode);
    }

    /// Whether a run that the user's code extends is over.
    pub(super) fn is_extended_run_over(&mut self) -> bool {
        if self.deployment.user_code.as_ref().is_some_and(|code| code.must_abort()) {
            self.evaluator.interrupt();
        }
        self.evaluator.is_cut_short() || self.is_user_code_done
    }

    /// Stops the user's code. Returns a reason for each part of the plan whose code did not run.
    pub(super) fn stop_user_code(&mut self, is_complete: bool) -> Vec<InconclusiveReason> {
        if let Some(code) = self.deployment.user_code.clone() {
            let until = self.now();
            code.stop(
                &mut BoundedRun { runner: self, until, condition: &mut |_| true },
                is_complete,
            );
        }

        let mut reasons = Vec::new();
        if let Some(application) = &self.plan.application
            && self.deployment.application_instances.is_empty()
        {
            let name = &application.name;
            let message = format!("{name} did not run, because this engine runs no applications");
            reasons.push(InconclusiveKind::Application.with(message));
        }
        if !is_complete {
            return reasons;
        }
        for name in &self.plan.guests {
            let message = match self.deployment.nodes.get(name) {
                None => format!(
                    "guest `{name}` did not run, because its code is in a Rust test; see \
                     `Scenario::replay`"
                ),
                Some(&node) if self.deployment.world.incarnation(node) == 0 => {
                    format!("guest `{name}` did not start: the cluster was not ready")
                }
                Some(_) => continue,
            };
            reasons.push(InconclusiveKind::GuestNotRun.with(message));
        }
        reasons
    }

    /// Adds the violations and inconclusive reasons of the user's code, after the read-back.
    pub(super) fn evaluate_user_code(
        &mut self,
        end: Instant,
        inconclusive: &mut Vec<InconclusiveReason>,
    ) -> Option<Box<ApplicationReport>> {
        let results = self.deployment.user_code.as_ref()?.evaluate(&self.as_finished());
        for failure in results.violations {
            self.log.add_violation(failure, end, false);
        }
        // The first reason leads the report. A cancellation may have caused all earlier reasons.
        let mut leading = Vec::new();
        for reason in results.inconclusive {
            match reason.kind {
                InconclusiveKind::Cancelled => *inconclusive = vec![reason],
                InconclusiveKind::Application => leading.push(reason),
                _ => inconclusive.push(reason),
            }
        }
        inconclusive.splice(0..0, leading);
        results.report
    }

    fn as_finished(&self) -> FinishedRun<'_> {
        FinishedRun {
            deployment: &self.deployment,
            steps: &self.log.steps,
            logs: self.log.read_back.as_ref().map(|_| &self.log.application_logs),
            doubt: self.deployment.processes.external.as_ref().and_then(|run| run.doubt()),
            run_baseline,
        }
    }
}

fn run_baseline(
    original: &FinishedRun<'_>,
    plan: &Plan,
    cluster: &Cluster,
    code: &dyn UserCode,
    on_finished: &mut dyn FnMut(&FinishedRun<'_>),
) {
    let processes = match &original.deployment.processes.external {
        Some(run) => Processes::External(run.begin_another(plan, cluster)),
        None => Processes::Simulated,
    };
    let mut runner = run_to_end(plan, cluster, &mut RunObserver::default(), processes, Some(code));
    let Runner { deployment, evaluator, log, .. } = &mut runner;
    evaluator.read_back(deployment, log, &mut Vec::new());
    on_finished(&runner.as_finished());
}

struct BoundedRun<'a, 'w> {
    runner: &'a mut Runner<'w>,
    until: Instant,
    condition: StopCondition<'a, 'w>,
}

impl GuestRun for BoundedRun<'_, '_> {
    fn next_at(&self) -> Instant {
        self.runner.next_at().map_or(self.until, |next| next.min(self.until))
    }

    fn run_until(&mut self, until: Instant) -> bool {
        loop {
            match self.runner.step(until.min(self.until)) {
                StepOutcome::Progressed if !(self.condition)(self.runner) => {}
                StepOutcome::ReachedLimit => return until < self.until,
                StepOutcome::Progressed | StepOutcome::Finished => return false,
            }
        }
    }

    fn is_satisfied(&mut self) -> bool {
        (self.condition)(self.runner)
    }

    fn wake(&mut self, node: NodeId) {
        self.runner.deployment.world.wake(node);
    }

    fn is_up(&self, node: NodeId) -> bool {
        self.runner.deployment.world.is_up(node)
    }

    fn take_reverted_files(&mut self, node: NodeId) -> Vec<RevertedFile> {
        self.runner.deployment.world.take_reverted_files(node)
    }

    fn on_event(&mut self, node: NodeId, event: GuestEvent) {
        let now = self.runner.now();
        self.runner.deployment.history.now = now;
        if let GuestEvent::Failed { reason, message } = event {
            self.runner.evaluator.guest_failed(&reason, message, now, &mut self.runner.log);
        } else {
            self.runner.on_event(now, node, &NodeEvent::Guest(event));
        }
    }
}
