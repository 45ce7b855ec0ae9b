//! The changes of `--try`, and the scenario that they make.

use std::path::{Path, PathBuf};

use cluster::Cluster;
use scenario::SettingChange;
use scenario::target_cluster::TargetCluster;

use crate::error::CommandError;
use crate::library;
use crate::load::{LoadedScenario, TargetArgs, load_cluster};

const HELP: &str = "--try takes settings such as acks=all, one scenario, or all cluster files";

#[derive(Default)]
pub struct Fix {
    settings: Vec<SettingChange>,
    scenario: Option<String>,
    cluster_files: Vec<PathBuf>,
}

impl Fix {
    pub fn parse(words: &[String]) -> Result<Self, CommandError> {
        let mut fix = Self::default();
        for word in words {
            let path = Path::new(word);
            if !path.exists()
                && let Ok(setting) = word.parse()
            {
                fix.settings.push(setting);
            } else if !library::is_toml(path) && library::find_scenario(word).is_none() {
                fix.cluster_files.push(path.to_owned());
            } else if fix.scenario.replace(word.clone()).is_some() {
                return Err(CommandError::usage("--try has several scenarios", HELP));
            }
        }
        Ok(fix)
    }

    /// The changes as the user wrote them, without secrets.
    pub fn words(&self) -> Vec<String> {
        let files = self.cluster_files.iter().map(|file| file.display().to_string());
        let settings = self.settings.iter().map(ToString::to_string);
        self.scenario.clone().into_iter().chain(files).chain(settings).collect()
    }

    /// Loads the fixed version of the scenario `name`, which runs on `imported` if that is given.
    pub fn load(
        &self,
        name: &str,
        target: &TargetArgs,
        imported: Option<&Cluster>,
    ) -> Result<LoadedScenario, CommandError> {
        let options = target.import.options();
        let changed = load_cluster(&self.cluster_files, &options)?;
        let imported = changed.as_ref().or(imported);
        let mut fixed = target.load_scenario(self.scenario.as_deref().unwrap_or(name), imported)?;
        // The fixed version is not meant to repeat a saved run.
        fixed.scenario.fingerprint = None;
        fixed.scenario.saved_by = None;

        let files = imported.map_or(TargetCluster::FromScenario, TargetCluster::from);
        let mut base = files.import(&fixed.scenario, &options)?;
        let changed = fixed.scenario.change_settings(&self.settings, base.as_mut());
        changed.map_err(|message| CommandError::usage(message, HELP))?;
        let base = base.map_or(TargetCluster::FromScenario, TargetCluster::from);
        fixed.cluster = base.resolve_with(&fixed.scenario, &options)?;
        Ok(fixed)
    }
}
