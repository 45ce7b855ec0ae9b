//! The options of the Apache engine.

use std::path::PathBuf;

use report::apache_build::ApacheBuild;

use crate::distribution::ExactVersion;

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct EngineOptions {
    /// The release that runs on nodes with the cluster's initial Kafka version. By default, each
    /// version runs as the release that the model is based on.
    pub version: Option<ExactVersion>,
    /// A directory of jars whose classes override those of that release.
    pub jars: Option<PathBuf>,
    /// Whether every process starts a new JVM, instead of copying one that has already run Kafka.
    /// This is several times slower, and gives each seed a different run.
    pub is_cold_start: bool,
    /// A directory that receives a system call trace for each run.
    pub trace_directory: Option<PathBuf>,
}

impl EngineOptions {
    /// Takes the options that are not set from a saved run.
    #[must_use]
    pub fn or_saved(mut self, saved: Option<&ApacheBuild>) -> Self {
        if let Some(saved) = saved {
            self.version = self.version.or(saved.kafka.parse().ok());
            self.is_cold_start |= saved.is_cold_start;
        }
        self
    }
}
