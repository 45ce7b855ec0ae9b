//! Selects the code that the nodes of a run execute.

use std::sync::Arc;

use cluster::Cluster;
use report::apache_build::ApacheBuild;
use report::run::Run;
use scenario::ScenarioError;
use scenario::plan::Plan;

use crate::deploy::external::ExternalEngine;
use crate::deploy::{Deployment, Processes};
use crate::recording::recorder::RunObserver;
use crate::runner::{FinalReadBack, run_to_end};

#[derive(Clone, Default)]
pub enum Engine {
    /// This project's servers and clients.
    #[default]
    Model,
    External(Arc<dyn ExternalEngine>),
}

impl std::fmt::Debug for Engine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(if self.is_model() { "Model" } else { "External" })
    }
}

impl Engine {
    /// See [`ExternalEngine::prepare`]. Returns `None` for the model.
    pub fn prepare(
        &self,
        plan: &Plan,
        cluster: &Cluster,
    ) -> Result<Option<ApacheBuild>, ScenarioError> {
        match self {
            Self::Model => Ok(None),
            Self::External(engine) => engine.prepare(plan, cluster).map(Some),
        }
    }

    pub fn is_model(&self) -> bool {
        matches!(self, Self::Model)
    }

    /// Like [`crate::run`], on this engine.
    pub fn run(&self, plan: &Plan, cluster: &Cluster, observer: &mut RunObserver<'_>) -> Run {
        self.run_with_deployment(plan, cluster, observer).0
    }

    /// Like [`crate::run_with_deployment`], on this engine.
    pub fn run_with_deployment(
        &self,
        plan: &Plan,
        cluster: &Cluster,
        observer: &mut RunObserver<'_>,
    ) -> (Run, Deployment) {
        run_to_end(plan, cluster, observer, self.processes(plan, cluster))
            .finish(FinalReadBack::Run)
    }

    pub(crate) fn processes(&self, plan: &Plan, cluster: &Cluster) -> Processes {
        match self {
            Self::Model => Processes::Simulated,
            Self::External(engine) => Processes::External(engine.begin(plan, cluster)),
        }
    }
}
