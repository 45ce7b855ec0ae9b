//! Loads the cluster to analyse from the user's files or from the `[cluster]` table of a TOML file.
//! Also determines how the generated scenario refers to that cluster.

use std::ffi::{OsStr, OsString};
use std::path::{Component, Path, PathBuf, absolute};

use cluster::diagnostic::Diagnostic;
use cluster::{Cluster, Fact};
use import::{ImportOptions, Source, import_files_with, import_own_sources};

use kafka_wire::release::KafkaRelease;
use report::not_simulated::NotSimulated;
use scenario::client::Acks;
use scenario::cluster_section::{ClusterSection, HardwareOverrides, nodes_matching, share_zone};
use scenario::kafka_variant::KafkaVariant;
use scenario::target_cluster::{cluster_files, import_options, no_files};
use scenario::{Located, Scenario, ScenarioError, ScenarioNames};

use super::question::parse_acks;
use crate::error::WhatIfError;

/// A cluster, and the tables that describe it in a scenario.
#[derive(Clone, Debug)]
pub struct SourceCluster {
    /// The cluster to simulate.
    pub cluster: Cluster,
    /// The cluster as imported, before the overrides in the `[cluster]` table.
    pub imported: Option<Cluster>,
    /// The files from which the cluster was imported.
    files: Vec<PathBuf>,
    /// A scenario with only the `[cluster]` and `[hosts]` tables.
    base: Scenario,
}

/// Reads a cluster from a TOML file with a `[cluster]` table, or from a set of files that are
/// imported together.
///
/// # Errors
/// The files are invalid, or describe several Kafka clusters and the options choose none. Errors
/// include their locations.
pub fn read_source(
    files: &[PathBuf],
    options: &ImportOptions,
) -> Result<SourceCluster, ScenarioError> {
    let Some(toml) = files.iter().find(|file| file.extension() == Some(OsStr::new("toml"))) else {
        let names = files.iter().map(|file| file.display().to_string());
        return source_with(importing(names), options, &import_files_with);
    };

    let name = toml.display().to_string();
    if files.len() > 1 {
        let message =
            format!("`{name}` defines its own cluster and cannot be combined with other files");
        return Err(ScenarioError::in_file(&name, message)
            .with_help("list the other files in its `from = [...]`"));
    }

    let text = cluster::text::read(toml)
        .map_err(|error| ScenarioError::in_file(&name, format!("cannot read `{name}`: {error}")))?;
    source_with(scenario::read_cluster(&text, &name)?, options, &import_files_with)
}

/// Like [`read_source`], for files in memory.
///
/// # Errors
/// As for [`read_source`].
pub fn source_of_files(files: &[Source]) -> Result<SourceCluster, ScenarioError> {
    let options = ImportOptions::default();
    let (toml_files, imported): (Vec<_>, Vec<_>) =
        files.iter().cloned().partition(|file| file.name.ends_with(".toml"));
    let import = |_: &[PathBuf], options: &ImportOptions| import_own_sources(&imported, options);
    if let Some(Source { name, text }) = toml_files.first() {
        return source_with(scenario::read_cluster(text, name)?, &options, &import);
    }
    let names = imported.iter().map(|file| file.name.clone());
    source_with(importing(names), &options, &import)
}

/// A scenario that only imports its cluster from these files.
fn importing(files: impl Iterator<Item = String>) -> Scenario {
    let mut base = Scenario::default();
    base.cluster_section.import_from(files);
    base
}

/// Reads the `[cluster]` and `[hosts]` tables of a TOML file and ignores the rest. File names in it
/// are relative to the TOML file.
///
/// # Errors
/// The TOML file, or a file that it names, is invalid. Errors include their locations.
pub fn source_of_toml(text: &str, file: &str) -> Result<SourceCluster, ScenarioError> {
    source_with(scenario::read_cluster(text, file)?, &ImportOptions::default(), &import_files_with)
}

type Importer<'a> = dyn Fn(&[PathBuf], &ImportOptions) -> Result<Cluster, Vec<Diagnostic>> + 'a;

fn source_with(
    mut base: Scenario,
    options: &ImportOptions,
    import: &Importer<'_>,
) -> Result<SourceCluster, ScenarioError> {
    let section = &base.cluster_section;
    let file = &base.source.file;
    let files = cluster_files(section, file);
    let options = import_options(&base, options);
    let imported = match files.as_slice() {
        [] => None,
        files => Some(import(files, &options)?),
    };

    if let Some([first, second, ..]) =
        imported.as_ref().map(|cluster| cluster.kafka_clusters.as_slice())
    {
        let message = "these files describe several Kafka clusters";
        let help = format!("choose one: `--only {}` or `--only {}`", first[0], second[0]);
        return Err(ScenarioError::in_file(file, message).with_help(help));
    }

    let file = &file.clone();
    base.cluster_section.ignore_settings_of(&options);
    let cluster =
        base.cluster_section.build_cluster(imported.clone()).ok_or_else(|| no_files(file))?;
    base.cluster_section.set_import_options(&cluster.import_options);
    let mut source = SourceCluster { cluster, imported, files, base };
    source.share_zones();
    Ok(source)
}

impl SourceCluster {
    /// Runs the cluster on another Kafka version and mode, as `run-on` does in a scenario.
    pub fn move_to(&mut self, variant: KafkaVariant) {
        let section = &mut self.base.cluster_section;
        section.kafka_variant = Some(variant);
        self.cluster = section.build_cluster(self.imported.clone()).expect("it was built before");
        self.share_zones();
        self.review_release();
    }

    /// Records the version number that was requested instead of the cluster's own, so that reports
    /// can say if `model` only approximates it.
    pub fn request_kafka(&mut self, version: &str, model: &KafkaRelease) {
        self.base.source.request_kafka(version, model);
        self.review_release();
    }

    fn review_release(&mut self) {
        if let Some(named) = self.base.source.kafka_versions.named() {
            self.cluster.review_release(named);
        }
    }

    /// The versions in the cluster definition that are simulated as other versions.
    pub(crate) fn approximations(&self) -> impl Iterator<Item = &NotSimulated> {
        self.base.source.approximations()
    }

    /// The `acks` value in the imported producer settings, if any.
    pub fn written_acks(&self) -> Option<Acks> {
        parse_acks(&self.cluster.clients.producer.get("acks")?.value).ok()
    }

    /// The machines declared in the `[hosts]` table, each with its nodes.
    pub(super) fn declared_hosts(&self) -> Vec<(String, Vec<String>)> {
        let mut hosts = Vec::new();
        for (name, patterns) in &self.base.hosts {
            let patterns = patterns.iter().map(|pattern| pattern.as_str());
            hosts.push((name.clone(), nodes_matching(&self.cluster, patterns)));
        }
        hosts
    }

    /// Declares that nodes share a machine. `nodes` is a comma-separated list of names or patterns.
    ///
    /// # Errors
    /// The cluster has no such node.
    pub fn add_host(&mut self, name: &str, nodes: &str) -> Result<(), WhatIfError> {
        let nodes = self.named_nodes(nodes)?;
        self.base.hosts.insert(name.to_owned(), nodes.into_iter().map(Located::from).collect());
        self.share_zones();
        Ok(())
    }

    /// Assigns nodes to a zone. `nodes` is as for [`SourceCluster::add_host`].
    ///
    /// # Errors
    /// The cluster has no such node.
    pub fn add_zone(&mut self, zone: &str, nodes: &str) -> Result<(), WhatIfError> {
        let nodes = self.named_nodes(nodes)?;
        self.cluster.zones.extend(nodes.iter().map(|node| (node.clone(), zone.to_owned())));
        let in_zone = self.base.cluster_section.zones.entry(zone.to_owned()).or_default();
        in_zone.extend(nodes.into_iter().map(Located::from));
        self.base.cluster_section.supply_zones(&mut self.cluster);
        self.share_zones();
        Ok(())
    }

    fn share_zones(&mut self) {
        if !self.base.hosts.is_empty() {
            self.cluster.supply(&Fact::Machines);
        }
        for (_, nodes) in self.declared_hosts() {
            share_zone(&mut self.cluster, nodes.iter().map(String::as_str));
        }
    }

    /// Resolves a comma-separated node list, including the aliases `zk-n`, `controller-n` and
    /// `kafka-n`.
    fn named_nodes(&self, list: &str) -> Result<Vec<String>, WhatIfError> {
        let names = ScenarioNames::of_cluster(&self.cluster);
        let mut all = Vec::new();
        for pattern in list.split(',').map(str::trim) {
            let nodes = names.nodes(pattern);
            if nodes.is_empty() {
                let nodes = self.cluster.nodes().map(|(name, _)| name.to_owned()).collect();
                return Err(WhatIfError::UnknownNode { pattern: pattern.to_owned(), nodes });
            }
            all.extend(nodes);
        }
        Ok(all)
    }

    /// Returns a source for a different cluster that keeps this source's mechanism overrides and
    /// hardware timings.
    pub(super) fn with_cluster(&self, cluster: Cluster) -> Self {
        let section = &self.base.cluster_section;
        // The other `[cluster]` keys are dropped, because they are only used to build the cluster.
        let cluster_section = ClusterSection {
            zookeeper_mechanisms: section.zookeeper_mechanisms.clone(),
            kraft_mechanisms: section.kraft_mechanisms.clone(),
            kafka_mechanisms: section.kafka_mechanisms.clone(),
            features: section.features.clone(),
            jars: section.jars.clone(),
            hardware: HardwareOverrides {
                zookeeper_start_time: section.hardware.zookeeper_start_time,
                broker_start_time: section.hardware.broker_start_time,
                controller_start_time: section.hardware.controller_start_time,
                work_time: section.hardware.work_time,
                catch_up_time: section.hardware.catch_up_time,
                replica_lag: section.hardware.replica_lag,
                ..HardwareOverrides::default()
            },
            ..ClusterSection::default()
        };
        let base = Scenario { cluster_section, ..Scenario::default() };
        let imported = Some(cluster.clone());
        Self { cluster, imported, files: vec![PathBuf::from("a part of the cluster")], base }
    }

    /// Returns a source for a changed state of this cluster, on the same machines. It can be
    /// analysed, but not saved as a scenario.
    #[must_use]
    pub fn in_state(&self, cluster: Cluster) -> Self {
        let mut changed = self.with_cluster(cluster);
        changed.base.hosts.clone_from(&self.base.hosts);
        changed
    }

    /// Creates a scenario in `directory` that contains only this cluster and its hosts.
    pub fn scenario(&self, name: &str, directory: &Path) -> Scenario {
        let mut scenario = Scenario { name: name.to_owned().into(), ..self.base.clone() };
        if !self.files.is_empty() {
            let files = self.files.iter().map(|file| relative_path(directory, file));
            scenario.cluster_section.import_from(files);
        }
        scenario
    }
}

fn absolute_parts(path: &Path) -> Vec<OsString> {
    let path = absolute(path).unwrap_or_else(|_| path.to_path_buf());
    path.components().map(|part| part.as_os_str().to_owned()).collect()
}

/// The path of `file` relative to `directory`. Returns an absolute path if `file` is absolute or
/// `directory` contains `..` or a symbolic link.
pub(super) fn relative_path(directory: &Path, file: &Path) -> String {
    let goes_up = directory.components().any(|part| part == Component::ParentDir);
    let directory = Path::new(".").join(directory);
    let has_link = directory
        .canonicalize()
        .is_ok_and(|real| absolute_parts(&real) != absolute_parts(&directory));

    let directory = absolute_parts(&directory);
    let whole = absolute_parts(file);
    if file.is_absolute() || goes_up || has_link {
        return whole.iter().collect::<PathBuf>().display().to_string();
    }

    let common = directory.iter().zip(&whole).take_while(|(a, b)| a == b).count();
    let up = directory[common..].iter().map(|_| "..".into());
    up.chain(whole[common..].iter().cloned()).collect::<PathBuf>().display().to_string()
}
