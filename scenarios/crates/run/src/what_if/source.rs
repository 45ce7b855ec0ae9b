//! The cluster of a question: imported from the user's files, or the `[cluster]` table of a TOML
//! file. Also determines how the generated scenario refers to it.

use std::path::{Component, Path, PathBuf, absolute};

use cluster::Cluster;
use cluster::import::{ImportOptions, import_files_with};
use cluster::secrets::mask_value;

use crate::ScenarioError;
use crate::build::{Table, Value};
use crate::target_cluster::{cluster_files, import_options, no_files};

/// These keys come first in their table, the others in alphabetical order.
const FIRST_KEYS: [&str; 5] = ["name", "zookeeper", "controllers", "brokers", "kafka-version"];

/// A cluster, and the tables that describe it in a scenario.
#[derive(Clone, Debug)]
pub struct SourceCluster {
    /// The cluster to simulate.
    pub cluster: Cluster,
    /// The cluster as imported, without the changes of the `[cluster]` table.
    pub(super) imported: Option<Cluster>,
    /// The files from which the cluster was imported.
    files: Vec<PathBuf>,
    /// The `[cluster]` table without the file names.
    section: Table,
    /// The `[hosts]` table.
    pub(super) hosts: Table,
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
        let names = Value::from(names.collect::<Vec<_>>());
        let only = options.only.iter().map(|node| format!("only = {}\n", Value::from(&**node)));
        let only = only.collect::<String>();
        return source_with(&format!("[cluster]\nfrom = {names}\n{only}"), "", options);
    };
    let name = toml.display().to_string();
    if files.len() > 1 {
        let message = format!("`{name}` has a cluster of its own, and other files are given too");
        return Err(ScenarioError::new(&name, message, "name those files in its `from = [...]`"));
    }
    let text = std::fs::read_to_string(toml)
        .map_err(|error| ScenarioError::new(&name, format!("cannot read `{name}`: {error}"), ""))?;
    source_with(&text, &name, options)
}

/// Reads the `[cluster]` and `[hosts]` tables of a TOML file and ignores the rest. File names in it
/// are relative to the TOML file.
///
/// # Errors
/// The TOML file, or a file that it names, is invalid. Errors include their locations.
pub fn source_of_toml(text: &str, file: &str) -> Result<SourceCluster, ScenarioError> {
    source_with(text, file, &ImportOptions::default())
}

fn source_with(
    text: &str,
    file: &str,
    options: &ImportOptions,
) -> Result<SourceCluster, ScenarioError> {
    let section = scenario::read_cluster(text, file)?;
    let files = cluster_files(&section, file);
    let options = import_options(&section, options);
    let imported = match files.as_slice() {
        [] => None,
        files => Some(import_files_with(files, &options)?),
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
    Ok(SourceCluster { cluster, imported, files, section, hosts })
}

impl SourceCluster {
    /// The machines of the `[hosts]` table as `--host` gives them: a name, and nodes with commas.
    pub(super) fn declared_hosts(&self) -> Vec<(String, String)> {
        let node = |value: Value| value.to_string().trim_matches('"').to_owned();
        let host = |(name, nodes): &(String, Value)| {
            let nodes: Vec<String> = nodes.clone().into_list().into_iter().map(node).collect();
            (name.clone(), nodes.join(","))
        };
        self.hosts.0.iter().map(host).collect()
    }

    /// The `[cluster]` table of a scenario in `folder` that runs on this cluster.
    pub(super) fn section(&self, folder: &Path) -> Table {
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
