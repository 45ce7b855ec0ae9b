//! Imports a [`Cluster`] from users' files: compose files, `zoo.cfg`, `zookeeper.properties`,
//! `server.properties`, `controller.properties`, and the output of `kafka-topics --describe`.
//!
//! The result is the cluster that would actually run, including all mistakes, with findings about
//! them. Only files that Compose or Java reject end the import. Assumptions are reported, and
//! nothing is corrected.

mod assembly;
mod assumed_servers;
mod brokers;
mod compose;
mod compose_import;
mod connect_string;
mod ensembles;
mod file_kind;
mod image;
mod images;
mod imported;
mod importer;
mod interpolate;
mod machines;
mod name_resolution;
pub mod properties;
mod server_files;
mod storage_tool;
mod topics;
mod yaml;
mod yaml_syntax;

use std::io::Read;
use std::path::{Path, PathBuf};

use reports::inspect::Severity::{Information, Warning};
use reports::origin::Location;

use machine::{SortedMap, SortedSet};

use crate::diagnostic::Diagnostic;
use crate::model::Cluster;
use crate::nearest::did_you_mean;
use file_kind::FileKind;
use importer::{Importer, Surroundings, normalize_path};

pub use importer::join_names;

/// A file in memory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Source {
    /// The path of the file, as shown in findings. References to other files are relative to its
    /// folder.
    pub name: String,
    pub text: String,
}

/// How files are imported.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ImportOptions {
    /// Variables for `${NAME}` in compose files. They take precedence over those of the shell.
    pub variables: SortedMap<String, String>,
    /// If the files describe several Kafka clusters: import the one with this node.
    pub only: Option<String>,
}

/// Imports the cluster described by these files: a compose file, or one file per server, and
/// optionally the output of `kafka-topics --describe`. The file `-` is the standard input.
///
/// Files that they refer to are also read (`.env`, a mounted `zoo.cfg`, a `myid` beside a
/// `zoo.cfg`), and the variables of the shell that they use.
///
/// # Errors
/// The files cannot be read or parsed, are rejected by Compose, or contain no cluster.
pub fn import_files(files: &[PathBuf]) -> Result<Cluster, Vec<Diagnostic>> {
    import_files_with(files, &ImportOptions::default())
}

/// As [`import_files`], with options.
///
/// # Errors
/// The errors of [`import_files`], or there is no node with the requested name.
pub fn import_files_with(
    files: &[PathBuf],
    options: &ImportOptions,
) -> Result<Cluster, Vec<Diagnostic>> {
    let mut sources = Vec::new();
    let mut errors = Vec::new();
    for file in files {
        let name = file.display().to_string();
        match read_limited(file) {
            Ok(text) => sources.push(Source { name, text }),
            Err(error) => {
                errors.push(file_error("F01", &name, format!("cannot read `{name}`: {error}")));
            }
        }
    }
    if !errors.is_empty() {
        return Err(errors);
    }
    // A file that others refer to must be a regular one: reading a pipe could take forever.
    let is_file = |path: &Path| path.metadata().is_ok_and(|data| data.is_file());
    let find = |path: &str| {
        let path = Some(Path::new(path)).filter(|path| is_file(path))?;
        read_limited(path).ok()
    };
    // Compose always knows the working directory.
    let working_directory = || std::env::current_dir().ok().map(|path| path.display().to_string());
    let variable = |name: &str| {
        let set = std::env::var(name).ok();
        set.or_else(|| (name == "PWD").then(working_directory).flatten())
    };
    import_with(&sources, Surroundings { file: &find, variable: &variable }, options)
}

/// Imports files from memory. No other files are read, and no variables of the shell.
///
/// # Errors
/// The errors of [`import_files`].
pub fn import_sources(sources: &[Source]) -> Result<Cluster, Vec<Diagnostic>> {
    import_sources_with(sources, &ImportOptions::default())
}

/// As [`import_sources`], with options.
///
/// # Errors
/// The errors of [`import_files_with`].
pub fn import_sources_with(
    sources: &[Source],
    options: &ImportOptions,
) -> Result<Cluster, Vec<Diagnostic>> {
    let find = |path: &str| {
        let path = normalize_path(path);
        sources.iter().find(|one| normalize_path(&one.name) == path).map(|one| one.text.clone())
    };
    let variable = |name: &str| matches!(name, "HOME" | "PWD").then(|| ".".to_owned());
    import_with(sources, Surroundings { file: &find, variable: &variable }, options)
}

fn read_limited(file: &Path) -> Result<String, String> {
    let mut text = String::new();
    let length = yaml::BYTES_MAX as u64 + 1;
    let read = match file.to_str() {
        Some("-") => std::io::stdin().take(length).read_to_string(&mut text),
        _ => std::fs::File::open(file)
            .and_then(|opened| opened.take(length).read_to_string(&mut text)),
    };
    read.map_err(|error| error.to_string())?;
    if text.len() > yaml::BYTES_MAX { Err(too_long()) } else { Ok(text) }
}

fn too_long() -> String {
    format!("it is longer than {} KiB", yaml::BYTES_MAX >> 10)
}

/// An error about a whole file.
fn file_error(code: &'static str, name: &str, message: impl Into<String>) -> Diagnostic {
    Diagnostic::error(code, (name, "".into()), 0..0, message)
}

/// Imports all nodes, and then again only those of the requested cluster if there are others.
fn import_with(
    sources: &[Source],
    surroundings: Surroundings<'_>,
    options: &ImportOptions,
) -> Result<Cluster, Vec<Diagnostic>> {
    let variable =
        |name: &str| options.variables.get(name).cloned().or_else(|| (surroundings.variable)(name));
    let surroundings = Surroundings { variable: &variable, ..surroundings };
    let cluster = import_nodes(sources, surroundings, None)?;
    let Some(only) = &options.only else { return Ok(cluster) };
    if let Some(nodes) = cluster.kafka_clusters.iter().find(|nodes| nodes.contains(only)) {
        return import_nodes(sources, surroundings, Some(nodes.iter().cloned().collect()));
    }
    let brokers = cluster.kafka_nodes().map(|broker| &*broker.name);
    let names: Vec<&str> =
        brokers.chain(cluster.zookeepers.iter().map(|server| &*server.name)).collect();
    if names.contains(&&**only) {
        return Ok(cluster);
    }
    let error = file_error("E0301", &sources[0].name, format!("there is no node `{only}`"));
    let help = did_you_mean(only, names.iter().copied());
    let help = help.unwrap_or_else(|| format!("the nodes are {}", join_names(&names)));
    Err(vec![Diagnostic { help: Some(help), ..error }])
}

/// Imports all nodes, or only the selected ones.
fn import_nodes(
    sources: &[Source],
    surroundings: Surroundings<'_>,
    selection: Option<SortedSet<String>>,
) -> Result<Cluster, Vec<Diagnostic>> {
    if sources.is_empty() {
        return Err(vec![file_error("F01", "", "no files to import a cluster from")]);
    }
    let mut files: Vec<(FileKind, &Source)> = Vec::new();
    let mut errors = Vec::new();
    for source in sources {
        let name = &source.name;
        if source.text.len() > yaml::BYTES_MAX {
            errors.push(file_error("F01", name, format!("`{name}`: {}", too_long())));
        } else if let Some(kind) = file_kind::detect_kind(source) {
            files.push((kind, source));
        } else {
            let help = "name it after what it is: supported are compose files (`services:`), \
                        `zoo.cfg` and `zookeeper.properties` (tickTime, dataDir, server.N), \
                        `server.properties` (process.roles, zookeeper.connect), and the \
                        output of `kafka-topics --describe` (`Topic: …`)";
            let error =
                file_error("F02", name, format!("cannot tell what kind of file `{name}` is"));
            errors.push(Diagnostic { help: Some(help.to_owned()), ..error });
        }
    }
    if !errors.is_empty() {
        return Err(errors);
    }
    let of_kind = |kind: FileKind| -> Vec<&Source> {
        files.iter().filter(|(one, _)| *one == kind).map(|(_, source)| *source).collect()
    };
    let mut importer = Importer::new(surroundings);
    importer.selection = selection;
    let compose = main_compose_files(of_kind(FileKind::Compose));
    let mut cluster = if machines::are_separate_machines(&mut importer, &compose) {
        machines::import_machines(&mut importer, &compose)
    } else if let [first, ..] = compose.as_slice() {
        if let [_, .., last] = compose.as_slice() {
            let message = "several compose files are merged, as with `docker compose -f … -f …`";
            let help = "give the files of separate projects separately";
            let location = Location::line(&last.name, 1);
            importer.report(Information, "F06", &location, "", message, help);
        }
        let cluster = compose_import::import_compose(&mut importer, &compose);
        for (kind, source) in &files {
            let is_main = matches!(kind, FileKind::Compose | FileKind::TopicDescriptions);
            if !is_main && !importer.is_requested(&source.name) {
                let message =
                    format!("`{}` is not read: {} does not refer to it", source.name, first.name);
                let help = "mount it into a service, or import it without the compose file";
                let location = Location::line(&source.name, 1);
                importer.report(Warning, "F02", &location, "", message, help);
            }
        }
        cluster
    } else {
        let zookeepers = of_kind(FileKind::ZooKeeper);
        let brokers = of_kind(FileKind::Broker);
        server_files::import_server_files(&mut importer, &zookeepers, &brokers)
    };
    topics::add_created_topics(&mut importer, &mut cluster);
    for source in of_kind(FileKind::TopicDescriptions) {
        topics::add_described_topics(&mut importer, source, &mut cluster);
    }
    if !importer.errors.is_empty() {
        importer.errors.sort_by_key(|error| (error.span.start, error.code));
        return Err(importer.errors);
    }
    cluster.findings = importer.take_findings();
    let ignored = std::mem::take(&mut importer.ignored).into_iter();
    cluster.ignored_settings =
        ignored.filter(|one| one.node.is_empty() || importer.is_selected(&one.node)).collect();
    Ok(cluster)
}

/// The compose files that are not included or extended by others.
fn main_compose_files(files: Vec<&Source>) -> Vec<&Source> {
    let is_named = |file: &Source| {
        let name = Path::new(&file.name).file_name().map(|name| name.to_string_lossy());
        let mut others = files.iter().filter(|other| other.name != file.name);
        name.is_some_and(|name| others.any(|other| other.text.contains(&*name)))
    };
    let main: Vec<&Source> = files.iter().copied().filter(|file| !is_named(file)).collect();
    if main.is_empty() { files } else { main }
}
