//! The Apache engine: unmodified Kafka and ZooKeeper as nodes of the simulated world.
//!
//! Each server, producer and consumer is a JVM that runs as a [`process::hosted`] process. Admin
//! tools and ZooKeeper workloads remain the model's.

mod admin_tool;
mod apache_run;
mod doubt;
mod installation;
mod java_process;
mod jvm;
mod launch;
mod retry_limiter;
mod run_state;
mod support;
mod warm_up;

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::{Arc, Mutex};

use cluster::Cluster;
use report::apache_build::ApacheBuild;
use runner::Engine;
use runner::external::{ExternalEngine, ExternalRun};
use scenario::ScenarioError;
use scenario::plan::Plan;

use self::apache_run::ApacheRun;
use self::installation::Installation;
use crate::engine_options::EngineOptions;
use crate::error::LaunchError;

/// Returns the engine. Engines with equal options share their warmed-up JVMs, which are killed when
/// this program exits.
///
/// # Errors
/// The platform is not supported, or no temporary directory can be created.
pub fn engine(options: EngineOptions) -> Result<Engine, LaunchError> {
    static INSTALLATIONS: Mutex<BTreeMap<EngineOptions, Arc<Installation>>> =
        Mutex::new(BTreeMap::new());
    let mut all = INSTALLATIONS.lock().expect("creating an installation does not panic");
    if !all.contains_key(&options) {
        all.insert(options.clone(), Arc::new(Installation::new(options.clone())?));
    }
    Ok(Engine::External(Arc::new(ApacheEngine(all[&options].clone()))))
}

struct ApacheEngine(Arc<Installation>);

impl ExternalEngine for ApacheEngine {
    fn prepare(&self, plan: &Plan, cluster: &Cluster) -> Result<ApacheBuild, ScenarioError> {
        support::check(plan, cluster)?;
        Ok(self.0.describe(cluster)?)
    }

    fn begin(&self, plan: &Plan, cluster: &Cluster) -> Rc<dyn ExternalRun> {
        Rc::new(ApacheRun::new(self.0.clone(), plan, cluster))
    }
}
