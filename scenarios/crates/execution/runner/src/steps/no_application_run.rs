//! Replaces `application_run.rs` in builds without the feature `application`, where no
//! [`ApplicationRun`] can be created.

use std::convert::Infallible;
use std::rc::Rc;

use cluster::Cluster;
use kafka_client::event::KafkaClientEvent;
use machine::{Duration, Instant};
use report::application::ApplicationReport;
use report::run::InconclusiveReason;
use scenario::plan::Plan;
use world::{Fault, NodeId};

use crate::application::{Cancellation, RunSetup};
use crate::deploy::Deployment;
use crate::observation::run_log::RunLog;
use crate::steps::restart_manager::RestartManager;

pub(crate) const POLL_INTERVAL: Duration = Duration::ZERO;

/// Has no effect, because this build cannot run an application.
#[derive(Clone, Default)]
pub struct ApplicationOptions {
    pub cancellation: Cancellation,
}

pub(crate) type BaselineRun = Infallible;

type BaselineRunner = dyn Fn(&Plan, &Cluster, ApplicationOptions) -> BaselineRun;

#[expect(dead_code, reason = "only the real `ApplicationRun` reads the fields")]
pub(crate) struct TimelineProgress {
    pub is_over: bool,
    pub has_pending_steps: bool,
    pub last_step_at: Option<Instant>,
}

pub(crate) struct ApplicationRun(Infallible);

impl ApplicationRun {
    pub fn new(site: Rc<RunSetup>, _: &Plan, _: &Cluster, _: ApplicationOptions) -> Self {
        match site.never {}
    }

    pub fn start(&mut self, _: Instant) {
        match self.0 {}
    }

    pub fn must_stop(&self) -> bool {
        match self.0 {}
    }

    pub fn is_done(&self) -> bool {
        match self.0 {}
    }

    pub fn on_client_event(&mut self, _: NodeId, _: &KafkaClientEvent, _: &Deployment) {
        match self.0 {}
    }

    pub fn poll(&mut self, _: &TimelineProgress, _: &Deployment, _: &RestartManager) -> Vec<Fault> {
        match self.0 {}
    }

    pub fn finish_baseline(&self, _: &RunLog, _: &Deployment) -> BaselineRun {
        match self.0 {}
    }

    pub fn finish(
        self,
        _: Instant,
        _: &Deployment,
        _: &mut RunLog,
        _: &mut [InconclusiveReason],
        _: &BaselineRunner,
    ) -> Box<ApplicationReport> {
        match self.0 {}
    }
}
