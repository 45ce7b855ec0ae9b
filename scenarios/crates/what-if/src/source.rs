//! The cluster of a question: imported from the user's files, or the `[cluster]` table of a TOML
//! file. Also determines how the generated scenario refers to it.

use std::path::{Component, Path, PathBuf, absolute};

use cluster::diagnostic::Diagnostic;
use cluster::secrets::mask_value;
use cluster::{Cluster, did_you_mean};
use import::{ImportOptions, Source, import_files_with, import_sources_with};
use scenario::build::{Table, Value};
use scenario::client::Acks;
use scenario::cluster_section::{nodes_matching, share_zone};
use scenario::target_cluster::{cluster_files, import_options, no_files};
use scenario::{ScenarioError, ScenarioNames};

use super::question::parse_acks;

/// These keys come first in their table, the others in alphabetical order.
const FIRST_KEYS: [&str; 5] = ["name", "zookeeper", "controllers", "brokers", "kafka-version"];

/// A cluster, and the tables that describe it in a scenario.
#[derive(Clone, Debug)]
pub struct SourceCluster {
    /// The cluster to simulate.
    pub cluster: Cluster,
    /// The cluster as imported, without the changes of the `[cluster]` table.
    pub imported: Option<Cluster>,
    /// The files from which the cluster was imported.
    files: Vec<PathBuf>,
    /// The `[cluster]` table without the file names.
    section: Table,
    /// The `[hosts]` table.
    pub(crate) hosts: Table,
}

/// Reads the files of a question: a TOML file with a `[cluster]` table, or files that are imported
/// together.
///
/// # Errors
/// The files are invalid, or describe several Kafka clusters and the options choose none. Errors
/// include their locations.
pub fn read_source(
    files: &[PathBuf],
    options: &ImportOptions,
) -> Result<SourceCluster, ScenarioError> {
    let is_toml = |file: &&PathBuf| file.extension().is_some_and(|extension| extension == "toml");
    let names = files.iter().map(|file| file.display().to_string());
    let Some(toml) = files.iter().find(is_toml) else {
        return source_with(&section_of(names.collect(), options), "", options, &import_files_with);
    };
    let name = toml.display().to_string();
    if files.len() > 1 {
        let message = format!("`{name}` has a cluster of its own, and other files are given too");
        return Err(ScenarioError::new(&name, message, "name those files in its `from = [...]`"));
    }
    let text = std::fs::read_to_string(toml)
        .map_err(|error| ScenarioError::new(&name, format!("cannot read `{name}`: {error}"), ""))?;
    source_with(&text, &name, options, &import_files_with)
}

/// Like [`read_source`], for files in memory.
///
/// # Errors
/// As for [`read_source`].
pub fn source_of_files(files: &[Source]) -> Result<SourceCluster, ScenarioError> {
    let options = ImportOptions::default();
    let (own, imported): (Vec<_>, Vec<_>) =
        files.iter().cloned().partition(|file| file.name.ends_with(".toml"));
    let import = |_: &[PathBuf], options: &ImportOptions| import_sources_with(&imported, options);
    if let Some(Source { name, text }) = own.first() {
        return source_with(text, name, &options, &import);
    }
    let names = imported.iter().map(|file| file.name.clone());
    source_with(&section_of(names.collect(), &options), "", &options, &import)
}

fn section_of(files: Vec<String>, options: &ImportOptions) -> String {
    let only = options.only.iter().map(|node| format!("only = {}\n", Value::from(&**node)));
    format!("[cluster]\nfrom = {}\n{}", Value::from(files), only.collect::<String>())
}

/// Reads the `[cluster]` and `[hosts]` tables of a TOML file and ignores the rest. File names in it
/// are relative to the TOML file.
///
/// # Errors
/// The TOML file, or a file that it names, is invalid. Errors include their locations.
pub fn source_of_toml(text: &str, file: &str) -> Result<SourceCluster, ScenarioError> {
    source_with(text, file, &ImportOptions::default(), &import_files_with)
}

type Importer<'a> = dyn Fn(&[PathBuf], &ImportOptions) -> Result<Cluster, Vec<Diagnostic>> + 'a;

fn source_with(
    text: &str,
    file: &str,
    options: &ImportOptions,
    import: &Importer<'_>,
) -> Result<SourceCluster, ScenarioError> {
    let section = scenario::read_cluster(text, file)?;
    let files = cluster_files(&section, file);
    let options = import_options(&section, options);
    let imported = match files.as_slice() {
        [] => None,
        files => Some(import(files, &options)?),
    };
    if let Some([first, second, ..]) = imported.as_ref().map(|one| one.kafka_clusters.as_slice()) {
        let message = "these files describe several Kafka clusters";
        let help = format!("choose one: `--only {}` or `--only {}`", first[0], second[0]);
        return Err(ScenarioError::new(file, message, &help));
    }
    let cluster = section.build_cluster(imported.clone()).ok_or_else(|| no_files(file))?;
    let document: toml::Table =
        toml::from_str(text).map_err(|error| ScenarioError::new(file, error.message(), ""))?;
    let table = |key| match document.get(key) {
        Some(toml::Value::Table(table)) => table_of(table),
        _ => Table::default(),
    };
    let mut section = table("cluster");
    let hosts = table("hosts");
    section.0.retain(|(key, _)| key != "from");
    let mut source = SourceCluster { cluster, imported, files, section, hosts };
    source.share_zones();
    Ok(source)
}

impl SourceCluster {
    /// The `acks` in the settings of its producers.
    pub fn written_acks(&self) -> Option<Acks> {
        parse_acks(&self.cluster.clients.producer.get("acks")?.value).ok()
    }

    /// The machines of the `[hosts]` table, each with its nodes.
    pub(super) fn declared_hosts(&self) -> Vec<(String, Vec<String>)> {
        let pattern = |value: Value| value.to_string().trim_matches('"').to_owned();
        let host = |(name, nodes): &(String, Value)| {
            let patterns: Vec<String> =
                nodes.clone().into_list().into_iter().map(pattern).collect();
            (name.clone(), nodes_matching(&self.cluster, patterns.iter().map(String::as_str)))
        };
        self.hosts.0.iter().map(host).collect()
    }

    /// Tells that nodes share a machine. `nodes` are names or patterns, with commas.
    ///
    /// # Errors
    /// The cluster has no such node.
    pub fn add_host(&mut self, name: &str, nodes: &str) -> Result<(), ScenarioError> {
        let nodes = self.named_nodes("--host", nodes)?;
        self.hosts.set(name, nodes);
        self.share_zones();
        Ok(())
    }

    /// Tells that nodes are in a zone, as [`SourceCluster::add_host`] does for a machine.
    ///
    /// # Errors
    /// The cluster has no such node.
    pub fn add_zone(&mut self, zone: &str, nodes: &str) -> Result<(), ScenarioError> {
        let nodes = self.named_nodes("--zone", nodes)?;
        self.cluster.zones.extend(nodes.iter().map(|node| (node.clone(), zone.to_owned())));
        nodes.into_iter().for_each(|node| self.section.table("zones").push(zone, node));
        self.share_zones();
        Ok(())
    }

    fn share_zones(&mut self) {
        for (_, nodes) in self.declared_hosts() {
            share_zone(&mut self.cluster, nodes.iter().map(String::as_str));
        }
    }

    /// Also takes the aliases `zk-n`, `controller-n` and `kafka-n`.
    fn named_nodes(&self, option: &str, list: &str) -> Result<Vec<String>, ScenarioError> {
        let names = ScenarioNames::of_cluster(&self.cluster);
        let mut all = Vec::new();
        for pattern in list.split(',').map(str::trim) {
            let nodes = names.nodes(pattern);
            if nodes.is_empty() {
                let known = self.cluster.nodes().map(|(name, _)| name);
                let help = did_you_mean(pattern, known).unwrap_or_default();
                return Err(ScenarioError::new(
                    option,
                    format!("there is no node `{pattern}`"),
                    &help,
                ));
            }
            all.extend(nodes);
        }
        Ok(all)
    }

    /// Another cluster that runs with the mechanisms and on the hardware of this one.
    pub(super) fn with_cluster(&self, cluster: Cluster) -> Self {
        let mut section = self.section.clone();
        // The other keys have done their work once a cluster is built.
        section.0.retain(|(key, _)| key.ends_with("-mechanisms") || key.ends_with("-time"));
        let imported = Some(cluster.clone());
        let files = vec![PathBuf::from("a part of the cluster")];
        Self { cluster, imported, files, section, hosts: Table::default() }
    }

    /// The `[cluster]` table of a scenario in `folder` that runs on this cluster.
    pub fn section(&self, folder: &Path) -> Table {
        let files = self.files.iter().map(|file| relative_path(folder, file));
        let files: Vec<String> = files.collect();
        let mut section = Table::default();
        if !files.is_empty() {
            section.set("from", files);
        }
        section.0.extend(self.section.0.iter().cloned());
        section
    }
}

fn table_of(table: &toml::Table) -> Table {
    let mut entries: Vec<_> =
        table.iter().map(|(key, value)| (key.clone(), value_of(key, value))).collect();
    let rank = |key: &String| FIRST_KEYS.iter().position(|first| first == key);
    entries.sort_by_key(|(key, _)| rank(key).unwrap_or(FIRST_KEYS.len()));
    Table(entries)
}

/// Secrets are masked, because the scenario may be saved.
fn value_of(key: &str, value: &toml::Value) -> Value {
    match value {
        toml::Value::Table(table) => table_of(table).into(),
        toml::Value::Array(items) => {
            Value::List(items.iter().map(|item| value_of(key, item)).collect())
        }
        toml::Value::String(text) => mask_value(key, text).as_str().into(),
        toml::Value::Integer(number) => (*number).into(),
        toml::Value::Boolean(flag) => (*flag).into(),
        toml::Value::Float(number) => Value::Scalar(number.to_string()),
        toml::Value::Datetime(date) => Value::Scalar(date.to_string()),
    }
}

/// The path of a file relative to a folder. Returns an absolute path if `file` is absolute or
/// `folder` contains `..`.
pub(super) fn relative_path(folder: &Path, file: &Path) -> String {
    let parts = |path: &Path| -> Vec<_> {
        let path = absolute(path).unwrap_or_else(|_| path.to_path_buf());
        path.components().map(|part| part.as_os_str().to_owned()).collect()
    };
    let goes_up = folder.components().any(|part| part == Component::ParentDir);
    let folder = parts(&Path::new(".").join(folder));
    let whole = parts(file);
    if file.is_absolute() || goes_up {
        return whole.iter().collect::<PathBuf>().display().to_string();
    }
    let common = folder.iter().zip(&whole).take_while(|(a, b)| a == b).count();
    let up = folder[common..].iter().map(|_| "..".into());
    up.chain(whole[common..].iter().cloned()).collect::<PathBuf>().display().to_string()
}
