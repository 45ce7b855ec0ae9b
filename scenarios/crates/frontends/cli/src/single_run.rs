//! Selects a single run for `explain`, `shrink` and `confirm`.

use clap::Args;

use crate::engine_args::EngineArgs;
use crate::error::CommandError;
use crate::load::{LoadedScenario, TargetArgs};
use crate::options::DenyArgs;

/// Options that select one run of a scenario.
#[derive(Args, Clone, Debug)]
pub struct RunSelection {
    /// Seed to run [default: the seed of a saved run, otherwise 1]
    #[arg(long, value_name = "N")]
    pub seed: Option<u64>,
    /// Replace the timeline with random faults, as a sweep does for this seed
    #[arg(long)]
    pub chaos: bool,
    #[command(flatten)]
    pub target: TargetArgs,
    #[command(flatten)]
    pub deny: DenyArgs,
}

impl RunSelection {
    /// Like [`Self::load`], and also selects the engine.
    pub fn load_on(
        &self,
        engine: &EngineArgs,
        file: Option<&str>,
    ) -> Result<(LoadedScenario, u64), CommandError> {
        let mut selection = self.clone();
        selection.target.engine = engine.clone();
        let (mut loaded, seed) = selection.load(file)?;
        selection.target.select_engine(&mut loaded)?;
        Ok((loaded, seed))
    }

    /// Returns the selected scenario and seed.
    pub fn load(&self, file: Option<&str>) -> Result<(LoadedScenario, u64), CommandError> {
        let mut target = self.target.clone();
        target.deny = self.deny.clone();
        let imported = target.import_cluster()?;
        let imported = imported.as_ref();
        if self.chaos {
            let seed = self.seed.unwrap_or(1);
            let loaded = target.load_chaos(file, imported)?;
            return Ok((loaded.fixed_at(seed), seed));
        }
        let loaded = target.load_scenario(file.unwrap_or_default(), imported)?;
        let seed = self.seed.or(loaded.scenario.seed).unwrap_or(1);
        Ok((loaded.fixed_at(seed), seed))
    }
}
