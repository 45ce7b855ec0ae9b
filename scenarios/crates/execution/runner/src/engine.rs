//! Selects the code that the nodes of a run execute.

use std::sync::Arc;

use cluster::Cluster;
use report::apache_build::ApacheBuild;
use scenario::ScenarioError;
use scenario::plan::Plan;

use crate::deploy::Processes;
use crate::deploy::external::ExternalEngine;
use crate::deploy::user_code::UserCode;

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
pub struct Engine {
    /// Replaces the model's servers and clients.
    pub external: Option<Arc<dyn ExternalEngine>>,
    /// Runs the plan's application or guests. Without it, a plan that has either cannot pass.
    pub user_code: Option<Arc<dyn UserCode>>,
}

impl std::fmt::Debug for Engine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(if self.is_external() { "External" } else { "Model" })
    }
}

impl Engine {
    /// This project's servers and clients, and nothing else.
    pub const MODEL: Self = Self { external: None, user_code: None };

    /// The same servers and clients, with this code instead of any earlier user code.
    #[must_use]
    pub fn with_user_code(&self, code: impl UserCode + 'static) -> Self {
        Self { external: self.external.clone(), user_code: Some(Arc::new(code)) }
    }

    /// See [`ExternalEngine::prepare`]. Returns `None` for the model.
    pub fn prepare(
        &self,
        plan: &Plan,
        cluster: &Cluster,
    ) -> Result<Option<ApacheBuild>, ScenarioError> {
        self.external.as_ref().map(|engine| engine.prepare(plan, cluster)).transpose()
    }

    pub fn is_external(&self) -> bool {
        self.external.is_some()
    }

    /// If so, each run needs a thread from [`on_new_thread`].
    pub fn has_guests(&self) -> bool {
        self.user_code.as_deref().is_some_and(UserCode::has_guests)
    }

    /// Whether the servers and clients are the model's, and there are no guests.
    pub fn is_model(&self) -> bool {
        !self.is_external() && !self.has_guests()
    }

    pub(crate) fn processes(&self, plan: &Plan, cluster: &Cluster) -> Processes {
        match &self.external {
            Some(engine) => Processes::External(engine.begin(plan, cluster)),
            None => Processes::Simulated,
        }
    }
}
