//! The fault search for a scenario's application.

use explore::search::{SearchOptions, search};
use render::search::Search;
use report::style::Style;

use crate::seeds::seeds_to_run;
use crate::{FailureKind, Scenario, ScenarioFailure, TargetCluster};

impl Scenario {
    /// Tests the scenario's application at each injection point, as `rehearsal test` does,
    /// using the first seed. If the scenario has steps, only those steps are run. Requires the
    /// feature `application`. See `scenarios/examples/rdkafka-service` for a complete test.
    ///
    /// # Errors
    /// [`FailureKind::Search`] if the verdict is not [`crate::Verdict::Pass`], and
    /// [`FailureKind::Invalid`] if the scenario has no application or is invalid for its cluster.
    pub fn search(&self) -> Result<Search, ScenarioFailure> {
        let engine = self.engine(&self.cluster()?)?;
        let seed = *seeds_to_run(&self.seeds)?.start();
        let imported = self.target.import(&self.scenario, &self.import_options)?;
        let target = imported.map_or(TargetCluster::FromScenario, TargetCluster::from);
        let options = SearchOptions { seed, ..SearchOptions::on_engine(engine) };
        let found = search(&self.scenario, &target, &options)?;
        if found.verdict.is_pass() {
            return Ok(found);
        }
        let text = found.render(false, &Style::default());
        Err(ScenarioFailure::new(FailureKind::Search(Box::new(found)), text))
    }
}
