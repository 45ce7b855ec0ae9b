//! A run whose nodes are processes of real Kafka.
//!
//! The runner executes the plan as usual, in a world whose nodes do nothing. The caller moves its
//! time with the wall clock, applies its faults to the real processes, and reports what these do.
//! So steps, selectors, expectations and interruptions mean the same as in a simulation.

use std::sync::Arc;

use cluster::Cluster;
use history::NodeEvent;
use invariants::OutdatedAnswer;
use kafka_client::event::KafkaClientEvent;
use machine::Instant;
use report::run::Run;
use scenario::plan::Plan;
use world::{Fault, NodeId};

use crate::cluster_view::SimWorldQuery;
use crate::deploy::{Deployment, Processes};
use crate::recorder::RunObserver;
use crate::runner::{FinalReadBack, Runner, StepOutcome};

pub struct RealRun<'w> {
    runner: Runner<'w>,
    is_over: bool,
}

impl<'w> RealRun<'w> {
    /// The real servers have started when its time is 0.
    pub fn new(plan: &Plan, cluster: &Cluster, observer: RunObserver<'w>) -> Self {
        let mut runner = Runner::new(Arc::new(plan.clone()), cluster, observer, Processes::Real);
        runner.deployment.history.kafka.begin_real_run();
        runner.boot_servers();
        Self { runner, is_over: false }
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

    /// Executes all that is due until then. An earlier time than the last one counts as that.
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

    /// The faults since the last call. They include the starts of clients and tools.
    pub fn take_faults(&mut self) -> Vec<Fault> {
        self.runner.real_faults.replace(Vec::new()).expect("this is a real run")
    }

    pub fn report(&mut self, node: NodeId, event: &NodeEvent) {
        let now = self.runner.now();
        self.runner.on_event(now, node, event);
        self.runner.evaluate(now);
    }

    /// Tells only the checks from outside what a client has done, because its process or the run
    /// has ended since.
    pub fn report_late(&mut self, node: NodeId, event: &KafkaClientEvent) {
        let Runner { evaluator, deployment, .. } = &mut self.runner;
        let world = SimWorldQuery(&deployment.world);
        let failures =
            evaluator.checks.on_kafka_client_event(node, event, &deployment.history, &world);
        self.runner.add_failures(failures, self.runner.now(), false);
    }

    /// What the last read-back has found that a broker which is behind could have answered.
    pub fn take_outdated_answers(&mut self) -> Vec<OutdatedAnswer> {
        self.runner.evaluator.checks.take_outdated_answers()
    }

    /// These answers were repeated. They are violations if the brokers that gave them are healthy
    /// and connected; otherwise their messages are returned.
    pub fn judge_outdated_answers(&mut self, answers: Vec<OutdatedAnswer>) -> Vec<String> {
        let Runner { evaluator, deployment, .. } = &mut self.runner;
        let world = SimWorldQuery(&deployment.world);
        let failures = answers.into_iter().map(|answer| answer.failure);
        if evaluator.checks.read_brokers_stable_for(&deployment.history, &world).is_none() {
            return failures.map(|failure| failure.message.to_string()).collect();
        }
        self.runner.add_failures(failures.collect(), self.runner.now(), false);
        Vec::new()
    }

    pub fn process_exited(&mut self, node: NodeId, code: i32, reason: String) {
        let Deployment { real_exits, world, .. } = &mut self.runner.deployment;
        real_exits.as_ref().expect("this is a real run")[&node].replace(Some((code, reason)));
        world.wake(node);
        self.advance_to(Instant::ZERO);
    }

    /// Adds the node of the client that reads everything after the run.
    pub fn add_final_read_back(&mut self) -> NodeId {
        self.runner.deployment.add_final_read_back()
    }

    /// Judges the run. What was read back must have been reported.
    pub fn finish(self) -> (Run, Deployment) {
        self.runner.finish(FinalReadBack::Skip)
    }
}
