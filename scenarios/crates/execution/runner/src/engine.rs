//! Selects the code that the nodes of a run execute.

use std::sync::Arc;

use cluster::Cluster;
use report::apache_build::ApacheBuild;
use scenario::ScenarioError;
use scenario::plan::Plan;
use world::guests::GuestPrograms;

use crate::deploy::Processes;
use crate::deploy::external::ExternalEngine;

/// The stack size of a simulation thread, which is enough for the deepest calls in an unoptimised
/// build.
pub const STACK_SIZE: usize = 16 << 20;

/// Calls `run` on a new thread with a stack of [`STACK_SIZE`] and the name of this thread, which in
/// a test is the name of the test. Propagates panics.
pub fn on_new_thread<R: Send>(run: impl FnOnce() -> R + Send) -> R {
    let name = std::thread::current().name().unwrap_or("main").to_owned();
    let builder = std::thread::Builder::new().name(name).stack_size(STACK_SIZE);
    std::thread::scope(|scope| {
        let thread = builder.spawn_scoped(scope, run).expect("the system can start a thread");
        thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

#[derive(Clone, Default)]
pub enum Engine {
    /// This project's servers and clients.
    #[default]
    Model,
    /// The model, and a test's guest programs. Each run needs a thread from [`on_new_thread`].
    WithGuests(Arc<dyn GuestPrograms>),
    External(Arc<dyn ExternalEngine>),
}

impl std::fmt::Debug for Engine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Model => "Model",
            Self::WithGuests(_) => "WithGuests",
            Self::External(_) => "External",
        })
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
            Self::Model | Self::WithGuests(_) => Ok(None),
            Self::External(engine) => engine.prepare(plan, cluster).map(Some),
        }
    }

    /// Whether only the model runs.
    pub fn is_model(&self) -> bool {
        matches!(self, Self::Model)
    }

    pub(crate) fn processes(&self, plan: &Plan, cluster: &Cluster) -> Processes {
        match self {
            Self::Model => Processes::Simulated,
            Self::WithGuests(programs) => Processes::WithGuests(programs.clone()),
            Self::External(engine) => Processes::External(engine.begin(plan, cluster)),
        }
    }
}
