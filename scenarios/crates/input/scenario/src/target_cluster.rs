//! The cluster on which a scenario runs: its own, one imported from files, or one built by the
//! caller.

use std::path::{Path, PathBuf};

use cluster::{Cluster, ImportOptions};
#[cfg(feature = "import")]
use import::import_files_with;

use crate::cluster::kafka_variant::KafkaVariant;
use crate::cluster::section::{ClusterSection, ServerSource};
use crate::syntax::file_context::NOWHERE;
use crate::{Scenario, ScenarioError};

/// The cluster a scenario runs on.
#[derive(Clone, Debug, Default)]
pub enum TargetCluster {
    /// The cluster described by the scenario, or imported from files that the scenario names.
    #[default]
    FromScenario,
    /// A cluster imported from these files: one `docker-compose.yml`, or one `zoo.cfg` per server.
    /// Requires the feature `import`.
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
    pub fn resolve(&self, scenario: &Scenario) -> Result<Cluster, ScenarioError> {
        self.resolve_with(scenario, &ImportOptions::default())
    }

    /// Like [`TargetCluster::resolve`], with import options. The options also apply to files that
    /// the scenario names.
    ///
    /// # Errors
    /// The errors of [`TargetCluster::resolve`], or there is no node with the requested name.
    pub fn resolve_with(
        &self,
        scenario: &Scenario,
        options: &ImportOptions,
    ) -> Result<Cluster, ScenarioError> {
        let imported = self.import(scenario, options)?;
        let cluster =
            scenario.build_cluster(imported).ok_or_else(|| no_files(&scenario.source.file))?;
        let problems = scenario.check(&cluster);
        if problems.is_empty() { Ok(cluster) } else { Err(problems.into()) }
    }

    /// The cluster before the scenario's changes, or `None` if the scenario defines it inline.
    ///
    /// # Errors
    /// The files are invalid, or there is no node with the requested name.
    pub fn import(
        &self,
        scenario: &Scenario,
        options: &ImportOptions,
    ) -> Result<Option<Cluster>, ScenarioError> {
        let imported = match self {
            Self::Cluster(cluster) => Some((**cluster).clone()),
            Self::Files(files) => Some(import_files_with(files, options)?),
            Self::FromScenario => {
                let files = cluster_files(&scenario.cluster_section, &scenario.source.file);
                let options = import_options(scenario, options);
                match files.as_slice() {
                    [] => None,
                    files => Some(import_files_with(files, &options)?),
                }
            }
        };
        Ok(imported)
    }
}

#[cfg(not(feature = "import"))]
fn import_files_with(_: &[PathBuf], _: &ImportOptions) -> Result<Cluster, ScenarioError> {
    Err(ScenarioError::in_setup("reading cluster files requires the feature `import`")
        .with_help("add `features = [\"import\"]` to the `rehearsal` dependency in Cargo.toml"))
}

/// Converts the scenario to run on `kafka_variant`. `cluster` is the cluster that the scenario
/// would otherwise run on.
///
/// # Errors
/// The scenario needs a feature that this Kafka version or mode does not have.
pub fn move_to_variant(
    scenario: &Scenario,
    cluster: &Cluster,
    kafka_variant: KafkaVariant,
) -> Result<Scenario, ScenarioError> {
    let is_unchanged = match KafkaVariant::of(cluster) {
        Some(current) => current == kafka_variant,
        None => !kafka_variant.is_kraft,
    };
    if is_unchanged {
        return Ok(scenario.clone());
    }
    let mut moved = Scenario { fingerprint: None, ..scenario.clone() };
    moved.cluster_section.kafka_variant = Some(kafka_variant);
    TargetCluster::from(cluster).resolve(&moved)?;
    Ok(moved)
}

/// The files from which the `[cluster]` table of `scenario` is imported.
pub fn cluster_files(section: &ClusterSection, scenario: &str) -> Vec<PathBuf> {
    let ServerSource::Files(files) = &section.source else { return Vec::new() };
    let directory = Path::new(scenario).parent().unwrap_or(Path::new(""));
    files.iter().map(|file| directory.join(&file.value)).collect()
}

/// The import options of a `[cluster]` table, overridden by the options in `given`.
pub fn import_options(scenario: &Scenario, given: &ImportOptions) -> ImportOptions {
    let section = &scenario.cluster_section;
    // Paths without a location come from the command line or from Rust code.
    let listed_in = match &section.source {
        ServerSource::Files(files) if files.iter().any(|file| file.span != NOWHERE) => {
            Some(PathBuf::from(&scenario.source.file))
        }
        _ => None,
    };
    let variables = section.variables.iter().map(|(name, text)| (name.clone(), text.value.clone()));
    ImportOptions {
        variables: variables.chain(given.variables.clone()).collect(),
        only: given.only.as_ref().or(section.only.as_deref()).cloned(),
        brokers: given.brokers.or(section.assumed_brokers),
        readable: given.readable.clone(),
        ignored_settings: given.ignored_settings.clone(),
        listed_in,
    }
}

pub fn no_files(scenario: &str) -> ScenarioError {
    let message = format!("`{scenario}` names no files to import its cluster from");
    ScenarioError::in_file(scenario, message).with_help("write `from = [\"docker-compose.yml\"]`")
}
