//! The Apache engine: unmodified Kafka and ZooKeeper as nodes of the simulated world.
//!
//! Each server, producer and consumer is a JVM that runs as a [`process::hosted`] process. Admin
//! tools, ZooKeeper workloads and the producers of an application's input remain the model's.

mod admin_tool;
mod apache_run;
mod classpath;
mod foreign_nodes;
mod input_producer;
mod installation;
mod java_process;
mod jvm;
mod launch;
mod releases;
mod retry_limiter;
mod run_state;
mod settings;
mod stalls;
mod support;
mod warm_up;
mod zoo_cfg;

use std::rc::Rc;
use std::sync::Arc;

use cluster::Cluster;
use report::apache_build::ApacheBuild;
use runner::Engine;
use runner::external::{ExternalEngine, ExternalRun};
use scenario::ScenarioError;
use scenario::plan::Plan;

use self::apache_run::ApacheRun;
use self::installation::Installation;
use self::releases::Releases;
use crate::engine_options::EngineOptions;
use crate::error::LaunchError;

/// Returns the engine. All engines share their warmed-up JVMs, which are killed when this program
/// exits.
///
/// # Errors
/// The platform is not supported, or no temporary directory can be created.
pub fn engine(options: EngineOptions) -> Result<Engine, LaunchError> {
    let installation = Arc::new(Installation::new(options)?);
    Ok(Engine { external: Some(Arc::new(ApacheEngine(installation))), user_code: None })
}

struct ApacheEngine(Arc<Installation>);

impl ExternalEngine for ApacheEngine {
    fn prepare(&self, plan: &Plan, cluster: &Cluster) -> Result<ApacheBuild, ScenarioError> {
        support::check(plan, cluster)?;
        let releases = Releases::new(&self.0.options, plan, cluster);
        releases.check(plan, cluster)?;
        settings::check(plan, cluster)?;
        settings::check_names(plan, &releases, &self.0)?;
        self.0.check_zookeeper_keys(zoo_cfg::stated_keys(plan), &releases)?;
        Ok(self.0.describe(&releases, plan)?)
    }

    fn begin(&self, plan: &Plan, cluster: &Cluster) -> Rc<dyn ExternalRun> {
        Rc::new(ApacheRun::new(self.0.clone(), plan, cluster))
    }
}
