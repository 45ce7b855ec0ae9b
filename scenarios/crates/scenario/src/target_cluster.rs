//! The cluster on which a scenario runs: its own, one imported from files, or one built by the
//! caller.

use std::path::{Path, PathBuf};

use cluster::Cluster;
use import::{ImportOptions, import_files_with};

use crate::cluster_section::{ClusterSection, ServerSource};
use crate::platform::Platform;
use crate::{Scenario, ScenarioError};

/// The cluster a scenario runs on.
#[derive(Clone, Debug, Default)]
pub enum TargetCluster {
    /// The cluster described by the scenario, or imported from files that the scenario names.
    #[default]
    FromScenario,
    /// A cluster imported from these files: one `docker-compose.yml`, or one `zoo.cfg` per server.
    Files(Vec<PathBuf>),
    /// A cluster built by the caller.
    Cluster(Box<Cluster>),
}

impl From<Cluster> for TargetCluster {
    fn from(cluster: Cluster) -> Self {
        Self::Cluster(Box::new(cluster))
    }
}

impl From<&Cluster> for TargetCluster {
    fn from(cluster: &Cluster) -> Self {
        cluster.clone().into()
    }
}

impl From<&str> for TargetCluster {
    fn from(path: &str) -> Self {
        PathBuf::from(path).into()
    }
}

impl From<&Path> for TargetCluster {
    fn from(path: &Path) -> Self {
        path.to_path_buf().into()
    }
}

impl From<PathBuf> for TargetCluster {
    fn from(path: PathBuf) -> Self {
        Self::Files(vec![path])
    }
}

impl<P: Into<PathBuf>, const N: usize> From<[P; N]> for TargetCluster {
    fn from(paths: [P; N]) -> Self {
        Self::Files(paths.map(Into::into).into())
    }
}

impl<P: Into<PathBuf>> From<Vec<P>> for TargetCluster {
    fn from(paths: Vec<P>) -> Self {
        Self::Files(paths.into_iter().map(Into::into).collect())
    }
}

impl TargetCluster {
    /// The cluster, including the changes that the scenario makes to it.
    ///
    /// # Errors
    /// The files are invalid, or the scenario refers to something that this cluster does not have.
    pub fn resolve(&self, script: &Scenario) -> Result<Cluster, ScenarioError> {
        self.resolve_with(script, &ImportOptions::default())
    }

    /// As [`TargetCluster::resolve`]. The options also apply to files that the scenario names.
    ///
    /// # Errors
    /// The errors of [`TargetCluster::resolve`], or there is no node with the requested name.
    pub fn resolve_with(
        &self,
        script: &Scenario,
        options: &ImportOptions,
    ) -> Result<Cluster, ScenarioError> {
        let imported = match self {
            Self::Cluster(cluster) => Some((**cluster).clone()),
            Self::Files(files) => Some(import_files_with(files, options)?),
            Self::FromScenario => {
                let files = cluster_files(&script.cluster_section, &script.source.file);
                let options = import_options(&script.cluster_section, options);
                match files.as_slice() {
                    [] => None,
                    files => Some(import_files_with(files, &options)?),
                }
            }
        };
        let cluster =
            script.build_cluster(imported).ok_or_else(|| no_files(&script.source.file))?;
        let problems = script.check(&cluster);
        if problems.is_empty() { Ok(cluster) } else { Err(problems.into()) }
    }
}

/// The scenario with its cluster moved to `platform`. `cluster` is the one it would run on.
///
/// # Errors
/// The scenario needs something that the platform does not have.
pub fn move_to_platform(
    script: &Scenario,
    cluster: &Cluster,
    platform: Platform,
) -> Result<Scenario, ScenarioError> {
    if Platform::of(cluster).map_or(!platform.is_kraft, |own| own == platform) {
        return Ok(script.clone());
    }
    let mut moved = Scenario { fingerprint: None, ..script.clone() };
    moved.cluster_section.platform = Some(platform);
    TargetCluster::from(cluster).resolve(&moved)?;
    Ok(moved)
}

/// The files from which the `[cluster]` table of `scenario` is imported.
pub fn cluster_files(section: &ClusterSection, scenario: &str) -> Vec<PathBuf> {
    let ServerSource::Files(files) = &section.source else { return Vec::new() };
    let folder = Path::new(scenario).parent().unwrap_or(Path::new(""));
    files.iter().map(|file| folder.join(&file.value)).collect()
}

/// The options for the files of a `[cluster]` table. Those of the caller take precedence.
pub fn import_options(section: &ClusterSection, given: &ImportOptions) -> ImportOptions {
    let of_section = || section.only.as_ref().map(|node| node.value.clone());
    let variables = section.variables.iter().map(|(name, text)| (name.clone(), text.value.clone()));
    ImportOptions {
        variables: variables.chain(given.variables.clone()).collect(),
        only: given.only.clone().or_else(of_section),
        brokers: given.brokers.or(section.assumed_brokers),
    }
}

pub fn no_files(scenario: &str) -> ScenarioError {
    let message = format!("`{scenario}` names no files to import its cluster from");
    ScenarioError::new(scenario, message, "write `from = [\"docker-compose.yml\"]`")
}
