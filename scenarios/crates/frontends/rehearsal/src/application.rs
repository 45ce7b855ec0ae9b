//! The fault search for a scenario's application.

use explore::search::{SearchOptions, search};
use render::search::Search;
use report::style::Style;

use crate::explanation::{footer, saved_files};
use crate::seeds::seeds_to_run;
use crate::test_case::TestCase;
use crate::{FailureKind, Scenario, ScenarioFailure, TargetCluster};

impl Scenario {
    #[track_caller]
    pub(crate) fn search_application(&self) -> Result<Search, ScenarioFailure> {
        let seed = *seeds_to_run(&self.seeds)?.start();
        let case = self.test_case_of(self.scenario.clone(), &self.cluster()?, seed)?;
        let imported = self.target.import(&self.scenario, &self.import_options)?;
        let target = imported.map_or(TargetCluster::FromScenario, TargetCluster::from);
        let options = SearchOptions { seed, ..SearchOptions::on_engine(case.engine.clone()) };
        let found = search(&self.scenario, &target, &options)?;
        if found.verdict.is_pass() {
            return Ok(found);
        }
        let mut text = found.render(false, &Style::default()) + "\n";
        text += &saved_files(&case, &found.scenario, "", &found.run);
        // That command would run the scenario without the search's faults.
        text += &footer(&TestCase { shell_command: None, ..case });
        Err(ScenarioFailure::new(FailureKind::Search(Box::new(found)), text))
    }
}
