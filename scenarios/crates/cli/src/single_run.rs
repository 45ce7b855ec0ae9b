//! The choice of a single run, for `explain` and `shrink`.

use clap::Args;
use report::run::Run;
use runner::RunObserver;
use scenario::{ScenarioError, plan};

use crate::load::{LoadedScenario, TargetArgs};

/// Which run of a scenario is meant.
#[derive(Args, Clone, Debug)]
pub struct RunSelection {
    /// The seed [default: that of a saved run, or else 1]
    #[arg(long, value_name = "N")]
    pub seed: Option<u64>,
    /// The random faults of this seed, as in a sweep, instead of the timeline
    #[arg(long)]
    pub chaos: bool,
    #[command(flatten)]
    pub target: TargetArgs,
}

impl RunSelection {
    /// The scenario and the seed.
    pub fn load(&self, file: Option<&str>) -> Result<(LoadedScenario, u64), ScenarioError> {
        let imported = self.target.import_cluster()?;
        let imported = imported.as_ref();
        if self.chaos {
            let seed = self.seed.unwrap_or(1);
            let loaded = self.target.load_chaos(file, imported)?;
            return Ok((loaded.fixed_at(seed), seed));
        }
        let loaded = self.target.load_scenario(file.unwrap_or_default(), imported)?;
        let seed = self.seed.or(loaded.script.seed).unwrap_or(1);
        Ok((loaded, seed))
    }
}

pub fn run_once(loaded: &LoadedScenario, seed: u64) -> Run {
    let plan = plan::make_plan(&loaded.script, &loaded.cluster, seed);
    runner::run(&plan, &loaded.cluster, &mut RunObserver::default())
}
