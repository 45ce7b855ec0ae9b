//! A run whose nodes are real Kafka processes.
//!
//! The runner executes the plan as usual, but with placeholder nodes. The caller advances the run
//! in step with the wall clock, applies the resulting faults to the real processes, and reports
//! their events. Steps, selectors, expectations and outages therefore have the same meaning as in a
//! simulation.

use history::NodeEvent;
use invariants::StaleResponse;
use kafka_client::event::KafkaClientEvent;
use machine::Instant;
use report::run::{InconclusiveKind, Run};
use report::verdict::Finding;
use world::{Fault, NodeId};

use crate::deploy::Deployment;
use crate::evaluation::case_inputs::CaseInputs;
use crate::observation::cluster_view::SimWorldQuery;
use crate::runner::{FinalReadBack, Runner, StepOutcome};

pub struct RealRun<'w> {
    runner: Runner<'w>,
    inputs: CaseInputs,
    is_over: bool,
}

impl<'w> RealRun<'w> {
    pub(crate) fn new(mut runner: Runner<'w>, inputs: CaseInputs) -> Self {
        runner.deployment.history.kafka.begin_real_run();
        runner.boot_servers();
        Self { runner, inputs, is_over: false }
    }

    pub fn deployment(&self) -> &Deployment {
        &self.runner.deployment
    }

    /// When the next step is due, or the run ends.
    pub fn next_at(&self) -> Instant {
        self.runner.next_at().unwrap_or(Instant::NEVER).min(self.runner.end_time())
    }

    pub fn is_over(&self) -> bool {
        self.is_over
    }

    /// Executes everything that is due up to `at`. A time in the past is treated as the current
    /// time.
    pub fn advance_to(&mut self, at: Instant) {
        let end = self.runner.end_time();
        let at = at.clamp(self.runner.now(), end);
        while !self.is_over {
            match self.runner.step(at) {
                StepOutcome::Progressed => {}
                StepOutcome::Finished => self.is_over = true,
                StepOutcome::ReachedLimit => {
                    self.runner.deployment.history.now = at;
                    self.runner.evaluate(at);
                    self.is_over = at == end;
                    break;
                }
            }
        }
    }

    /// Returns the faults since the last call, including the starts of clients and admin tools.
    pub fn take_faults(&mut self) -> Vec<Fault> {
        self.runner.real_faults.replace(Vec::new()).expect("this is a real run")
    }

    pub fn report(&mut self, node: NodeId, event: &NodeEvent) {
        let now = self.runner.now();
        self.runner.on_event(now, node, event);
        self.runner.evaluate(now);
    }

    /// Reports a client event to the black-box invariants only. Used if the client's process or the
    /// run has already ended.
    pub fn report_late(&mut self, node: NodeId, event: &KafkaClientEvent) {
        let Runner { evaluator, deployment, .. } = &mut self.runner;
        let world = SimWorldQuery(&deployment.world);
        let failures =
            evaluator.invariants.on_kafka_client_event(node, event, &deployment.history, &world);
        self.runner.add_failures(failures, self.runner.now(), false);
    }

    /// Returns the violations from the last read-back that a lagging broker could explain.
    pub fn take_stale_responses(&mut self) -> Vec<StaleResponse> {
        self.runner.evaluator.invariants.take_stale_responses()
    }

    /// Evaluates stale responses that persisted across retries. They are violations if the
    /// responding brokers are healthy and connected; otherwise their messages are returned.
    pub fn evaluate_stale_responses(&mut self, answers: Vec<StaleResponse>) -> Vec<String> {
        let Runner { evaluator, deployment, .. } = &mut self.runner;
        let world = SimWorldQuery(&deployment.world);
        let failures = answers.into_iter().map(|answer| answer.failure);
        if evaluator.invariants.read_brokers_stable_for(&deployment.history, &world).is_none() {
            return failures.map(|failure| failure.message.to_string()).collect();
        }
        self.runner.add_failures(failures.collect(), self.runner.now(), false);
        Vec::new()
    }

    pub fn process_exited(&mut self, node: NodeId, code: i32, reason: String) {
        let Deployment { processes, world, .. } = &mut self.runner.deployment;
        processes.set_real_exit(node, code, reason);
        world.wake(node);
        self.advance_to(Instant::ZERO);
    }

    /// Adds the node of the client that reads everything after the run.
    pub fn add_final_read_back(&mut self) -> NodeId {
        self.runner.deployment.add_final_read_back()
    }

    /// Evaluates the run. The read-back must already have been reported. `deviations` says where
    /// the real processes did not follow the plan.
    pub fn finish(mut self, deviations: impl IntoIterator<Item = String>) -> Run {
        let reasons = deviations.into_iter().map(|text| InconclusiveKind::RealCluster.with(text));
        self.inputs.findings.extend(reasons.map(Finding::Inconclusive));
        self.runner.finish(FinalReadBack::Skip, self.inputs).0
    }
}
