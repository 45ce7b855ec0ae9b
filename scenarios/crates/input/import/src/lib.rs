//! Imports a [`Cluster`] from a user's files: compose files, `zoo.cfg`, `zookeeper.properties`,
//! `server.properties`, `controller.properties`, Kubernetes resources, Terraform
//! files, Ansible inventories, snapshots, Kafka tool output, client settings and planned changes.
//!
//! The result is the cluster that would actually run, including any misconfigurations, which are
//! reported as findings. Only files that Compose or Java would reject abort the import. Assumptions
//! are reported, and nothing is corrected.
//!
//! There are two kinds of importer. Compose and properties files contain real addresses, so address
//! errors are simulated. Operators, charts, cloud resources and snapshots only declare nodes and
//! settings. They populate a `DeclaredCluster` (`declared.rs`), which generates the addresses.
//!
//! Files shared through a link are not scanned for secrets, because a scan would miss unknown
//! formats. Instead, `essentials.rs` erases everything that does not affect the imported cluster.

#[cfg(feature = "ansible")]
mod ansible;
mod assembly;
mod assumed_servers;
mod brokers;
mod changes;
mod clients;
mod command_line;
mod compose;
mod compose_import;
mod compose_subset;
mod conflicts;
mod connect_string;
mod declared;
mod directory;
mod ensembles;
mod env_file;
mod essentials;
mod expansion;
mod file_kind;
mod image;
mod images;
mod imported;
mod importer;
mod interpolate;
mod kubernetes;
mod machines;
mod name_resolution;
mod platform_files;
mod project;
pub mod properties;
mod server_files;
mod snapshot_file;
mod startup;
mod storage_tool;
#[cfg(feature = "terraform")]
mod terraform;
mod tool_output;
mod topic_commands;
mod topics;
mod unrelated_files;
mod weaknesses;
pub mod yaml;
mod yaml_syntax;

use std::path::{Path, PathBuf};

use cluster::diagnostic::Diagnostic;
use cluster::secrets::mask_environment_value;
use cluster::text::{self, ReadError, Reader, Undecodable};
use cluster::{Cluster, Fact, HostName, PlatformKind, Unknown, did_you_mean, shell};
use machine::SortedSet;
use report::diagnostic_code::ScenarioCode;
use report::finding_code::FindingCode;
use report::inspect::Severity::{Information, Warning};
use report::origin::Location;

use expansion::EXPANSION_BYTES_MAX;
use file_kind::FileKind;
use importer::{Environment, Importer, normalize_path};
use kubernetes::Resources;
use platform_files::PlatformFiles;
use project::Project;
use tool_output::ToolOutput;

pub use cluster::ImportOptions;
pub use declared::is_simulated_setting;
pub use essentials::essentials;
pub use importer::join_names;
pub use kubernetes::is_reserved_by_strimzi;
pub use tool_output::VOTER_SILENCE_MS;
pub use unrelated_files::is_unrelated;

/// A cluster's files also configure other programs, so an undecodable byte is an error only in a
/// value that the simulation uses.
const READER: Reader = Reader { bytes_max: yaml::BYTES_MAX, undecodable: Undecodable::Anywhere };

/// A file in memory.
#[derive(Clone, Debug, PartialEq, Eq, serde::Deserialize, serde::Serialize)]
pub struct Source {
    /// The file's path, as shown in findings. References to other files are relative to its
    /// directory.
    pub name: String,
    pub text: String,
}

/// Imports the cluster described by these files: a compose file or one file per server, and
/// optionally the output of `kafka-topics --describe`. The file name `-` means standard input, and
/// a directory stands for the cluster files in it.
///
/// Also reads any files they reference (`.env`, a mounted `zoo.cfg`, a `myid` next to a `zoo.cfg`)
/// within their project, and any environment variables they use. Secrets in those are masked.
///
/// # Errors
/// Fails if the files cannot be read or parsed, would be rejected by Compose, or contain no
/// cluster.
pub fn import_files(files: &[PathBuf]) -> Result<Cluster, Vec<Diagnostic>> {
    import_files_with(files, &ImportOptions::default())
}

/// Like [`import_files`], but with options.
///
/// # Errors
/// Fails like [`import_files`], or if no node has the requested name.
pub fn import_files_with(
    files: &[PathBuf],
    options: &ImportOptions,
) -> Result<Cluster, Vec<Diagnostic>> {
    let named_files = options.listed_in.as_ref().map_or(files, std::slice::from_ref);
    let project = Project::new(named_files, &options.readable);

    let mut sources = Vec::new();
    let mut errors = Vec::new();
    for file in files {
        if let Some(scenario) = &options.listed_in
            && let Some(outside) = project.location_outside(file)
        {
            errors.push(outside_error(scenario, &outside));
            continue;
        }
        if file.is_dir() {
            match directory::read_directory(file, &project) {
                Ok(found) => sources.extend(found),
                Err(error) => errors.push(*error),
            }
            continue;
        }
        let name = file.display().to_string();
        let text = if name == "-" { READER.read_from(std::io::stdin()) } else { READER.read(file) };
        match text {
            Ok(text) => sources.push(Source { name, text }),
            Err(error) => errors.push(read_error(&name, error)),
        }
    }
    if !errors.is_empty() {
        return Err(errors);
    }

    let files = &Vec::from_iter(sources.iter().map(|source| PathBuf::from(&source.name)));
    let source_files = std::cell::RefCell::new(files.clone());
    let first_outside = std::cell::OnceCell::new();
    let find = |path: &str| {
        let path = Path::new(path);
        let metadata = path.metadata()?;
        // Compose skips a directory called `.env`, which is usually a Python environment.
        if metadata.is_dir() || path.canonicalize()? == Path::new("/dev/null") {
            return Err(ReadError::Absent);
        }
        // Reading a pipe could block forever.
        if !metadata.is_file() {
            return Err(ReadError::Unreadable("it is not a regular file".to_owned()));
        }
        if let Some(outside) = project.location_outside(path) {
            first_outside.get_or_init(|| outside);
            return Err(ReadError::Absent);
        }
        source_files.borrow_mut().push(path.to_owned());
        READER.read(path)
    };

    let list = |path: &str| {
        let path = Path::new(path);
        let entries = std::fs::read_dir(path)?;
        // The home directory is outside the project, but may contain a file that the user passed.
        if let Some(outside) = project.location_outside(path)
            && files.iter().all(|file| file.with_file_name(".") != path)
        {
            first_outside.get_or_init(|| outside);
            return Err(ReadError::Absent);
        }
        let names = entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
        names.collect::<Result<Vec<String>, ReadError>>()
    };

    // Masking a secret here keeps it out of every output, wherever a file uses it.
    let secret_names = std::cell::RefCell::new(SortedSet::new());
    let masked_variable = |name: &str| {
        let value = environment_variable(name)?;
        let masked = mask_environment_value(name, &value);
        if masked != value {
            secret_names.borrow_mut().insert(name.to_owned());
        }
        Some(masked)
    };

    let cluster = import_with(
        &sources,
        Environment { file: &find, directory: &list, variable: &masked_variable },
        options,
    );
    if let Some(outside) = first_outside.get() {
        return Err(vec![outside_error(&files[0], outside)]);
    }

    // A name only suggests a secret. If the value matters, the masked cluster is not the user's.
    let secret_names = Vec::from_iter(secret_names.take());
    let unmasked = Environment { file: &find, directory: &list, variable: &environment_variable };
    if !secret_names.is_empty()
        && let Ok(real) = import_chosen_cluster(&sources, unmasked, options)
        && !cluster.as_ref().is_ok_and(|masked| essentials::is_same_simulation(&real, masked))
    {
        let names = join_names(&secret_names);
        let message = format!("the cluster depends on a variable that may be a secret: {names}");
        let help = "if reports may show its value, pass it with `--env NAME=VALUE`".to_owned();
        return Err(vec![Diagnostic {
            help: Some(help),
            ..file_error(FindingCode::UnusableFile, &sources[0].name, message)
        }]);
    }
    Ok(Cluster { source_files: source_files.take().into_iter().collect(), ..cluster? })
}

fn environment_variable(name: &str) -> Option<String> {
    match std::env::var(name) {
        // `PWD` is always available to Compose.
        Err(_) if name == "PWD" => Some(std::env::current_dir().ok()?.display().to_string()),
        value => value.ok(),
    }
}

fn outside_error(input: &Path, outside: &Path) -> Diagnostic {
    let message = format!("the input refers to `{}`, outside its project", outside.display());
    let directory = shell::quote(&outside.parent().unwrap_or(outside).to_string_lossy());
    let help = format!("if reports may show that file's content, add `--allow-read {directory}`");
    Diagnostic {
        help: Some(help),
        ..file_error(FindingCode::UnusableFile, &input.to_string_lossy(), message)
    }
}

/// Imports files from memory, without reading other files or environment variables.
///
/// # Errors
/// Fails like [`import_files`].
pub fn import_sources(sources: &[Source]) -> Result<Cluster, Vec<Diagnostic>> {
    import_sources_with(sources, &ImportOptions::default())
}

/// Like [`import_sources`], but with options.
///
/// # Errors
/// Fails like [`import_files_with`].
pub fn import_sources_with(
    sources: &[Source],
    options: &ImportOptions,
) -> Result<Cluster, Vec<Diagnostic>> {
    let find = |path: &str| {
        let path = normalize_path(path);
        sources
            .iter()
            .find(|source| normalize_path(&source.name) == path)
            .map(|source| source.text.clone())
            .ok_or(ReadError::Absent)
    };
    let list = |path: &str| {
        let directory = normalize_path(path);
        let mut names = Vec::new();
        for source in sources {
            let file = PathBuf::from(normalize_path(&source.name));
            let name = file.strip_prefix(&directory).ok().and_then(|rest| rest.iter().next());
            names.extend(name.map(|name| name.to_string_lossy().into_owned()));
        }
        if names.is_empty() { Err(ReadError::Absent) } else { Ok(names) }
    };
    let variable = |name: &str| match name {
        "HOME" | "PWD" => Some(".".to_owned()),
        _ => None,
    };
    import_with(
        sources,
        Environment { file: &find, directory: &list, variable: &variable },
        options,
    )
}

/// Like [`import_sources_with`], for a user's own files. As with files on disk, the cluster lists
/// them as its sources, so that a setting such as a throttle counts as part of its present state.
///
/// # Errors
/// As for [`import_sources_with`].
pub fn import_own_sources(
    sources: &[Source],
    options: &ImportOptions,
) -> Result<Cluster, Vec<Diagnostic>> {
    let source_files = sources.iter().map(|source| PathBuf::from(&source.name)).collect();
    Ok(Cluster { source_files, ..import_sources_with(sources, options)? })
}

fn read_error(name: &str, cause: impl std::fmt::Display) -> Diagnostic {
    file_error(FindingCode::UnusableFile, name, format!("cannot read `{name}`: {cause}"))
}

fn too_long() -> String {
    format!("the file is larger than {} MiB", yaml::BYTES_MAX >> 20)
}

/// An error about a whole file.
fn file_error(code: FindingCode, name: &str, message: impl Into<String>) -> Diagnostic {
    Diagnostic::error(code, (name, "".into()), 0..0, message)
}

/// Imports the cluster and records the options in it, including the environment variables that were
/// used.
fn import_with(
    sources: &[Source],
    surroundings: Environment<'_>,
    options: &ImportOptions,
) -> Result<Cluster, Vec<Diagnostic>> {
    let used = std::cell::RefCell::new(ImportOptions { listed_in: None, ..options.clone() });
    let variable = |name: &str| {
        let value = (surroundings.variable)(name)?;
        // `HOME` and `PWD` are specific to this machine, so they are not recorded.
        if !matches!(name, "HOME" | "PWD") {
            used.borrow_mut().variables.insert(name.to_owned(), value.clone());
        }
        Some(value)
    };
    let recording = Environment { variable: &variable, ..surroundings };
    let cluster = import_chosen_cluster(sources, recording, options)?;
    let import_options = essentials::essential_options(&used.take(), &cluster, &|options| {
        import_chosen_cluster(sources, surroundings, options).ok()
    });
    Ok(Cluster { import_options, ..cluster })
}

/// Imports all nodes. If they form several clusters, imports again with only the requested
/// cluster's nodes.
fn import_chosen_cluster(
    sources: &[Source],
    surroundings: Environment<'_>,
    options: &ImportOptions,
) -> Result<Cluster, Vec<Diagnostic>> {
    let variable =
        |name: &str| options.variables.get(name).cloned().or_else(|| (surroundings.variable)(name));
    let sorted = |path: &str| {
        let mut names = (surroundings.directory)(path)?;
        names.sort();
        names.dedup();
        Ok(names)
    };
    let surroundings = Environment { directory: &sorted, variable: &variable, ..surroundings };
    let cluster = import_nodes(sources, surroundings, options, None)?;

    let Some(only) = &options.only else { return Ok(cluster) };
    if let Some(nodes) = cluster.kafka_clusters.iter().find(|nodes| nodes.contains(only)) {
        return import_nodes(sources, surroundings, options, Some(nodes.iter().cloned().collect()));
    }

    let brokers = cluster.kafka_nodes().map(|broker| &*broker.name);
    let names: Vec<&str> =
        brokers.chain(cluster.zookeepers.iter().map(|server| &*server.name)).collect();
    // Strimzi pod names start with the cluster name.
    if names.iter().any(|name| name == only || name.starts_with(&format!("{only}-"))) {
        return Ok(cluster);
    }

    let error = Diagnostic::error(
        ScenarioCode::UnknownNode,
        (&sources[0].name, "".into()),
        0..0,
        format!("unknown node `{only}`"),
    );
    let help = did_you_mean(only, names.iter().copied());
    let help = help.unwrap_or_else(|| format!("the nodes are {}", join_names(&names)));
    Err(vec![Diagnostic { help: Some(help), ..error }])
}

/// The given files with their kinds.
struct InputFiles<'s>(Vec<(FileKind, &'s Source)>);

impl<'s> InputFiles<'s> {
    fn sort(sources: &'s [Source]) -> Result<Self, Vec<Diagnostic>> {
        let kinds: Vec<_> = sources.iter().map(file_kind::detect_kind).collect();
        let has_inventory = kinds.contains(&Some(FileKind::Inventory))
            || kinds.contains(&Some(FileKind::InventoryJson));

        let mut files = Vec::new();
        let mut errors = Vec::new();
        for (source, kind) in sources.iter().zip(kinds) {
            let name = &source.name;
            if source.text.len() > yaml::BYTES_MAX {
                errors.push(file_error(
                    FindingCode::UnusableFile,
                    name,
                    format!("`{name}`: {}", too_long()),
                ));
                continue;
            }

            let (message, help) = match kind {
                Some(FileKind::Unsupported(what)) => {
                    (format!("`{name}` is {what}, which is not supported"), declared::SNAPSHOT_HELP)
                }
                Some(FileKind::Terraform | FileKind::TerraformJson)
                    if cfg!(not(feature = "terraform")) =>
                {
                    (
                        format!("`{name}` is a Terraform file"),
                        "Terraform support requires the `terraform` feature of the \
                     `rehearsal-import` crate",
                    )
                }
                Some(FileKind::Inventory | FileKind::InventoryJson)
                    if cfg!(not(feature = "ansible")) =>
                {
                    (
                        format!("`{name}` is an Ansible inventory"),
                        "Ansible support requires the `ansible` feature of the `rehearsal-import` \
                     crate",
                    )
                }
                Some(kind @ (FileKind::Template | FileKind::Playbook | FileKind::Variables))
                    if !has_inventory =>
                {
                    let what = match kind {
                        FileKind::Template => "a Jinja template",
                        FileKind::Playbook => "an Ansible playbook",
                        _ => "part of an Ansible project",
                    };
                    (format!("`{name}` is {what}, which cannot be read by itself"), ANSIBLE_HELP)
                }
                Some(kind) => {
                    files.push((kind, source));
                    continue;
                }
                None => (format!("the format of `{name}` is not recognised"), KINDS_HELP),
            };
            errors.push(Diagnostic {
                help: Some(help.to_owned()),
                ..file_error(FindingCode::UnknownFileType, name, message)
            });
        }

        // No real tool gives the order of these files a meaning. Controllers come first, and
        // `kafka-10` comes after `kafka-9`.
        files.sort_by_key(|(kind, source)| match kind {
            FileKind::Broker | FileKind::ZooKeeper | FileKind::ToolOutput | FileKind::Client => {
                Some((!source.name.contains("controller"), source.name.len(), source.name.clone()))
            }
            _ => None,
        });
        if errors.is_empty() { Ok(Self(files)) } else { Err(errors) }
    }

    fn of_kind(&self, kind: FileKind) -> Vec<&'s Source> {
        self.0.iter().filter(|(other, _)| *other == kind).map(|(_, source)| *source).collect()
    }
}

const KINDS_HELP: &str = "supported inputs: compose files, `server.properties`, `zoo.cfg`, \
     Kubernetes and Strimzi resources, Terraform for MSK, Ansible inventories, client settings, \
     and the output of `kafka-topics --describe`. For Helm values, pass the output of `helm \
     template`. For anything else, use `rehearsal snapshot` on the running cluster";
const ANSIBLE_HELP: &str = "pass the Ansible inventory and the template of `server.properties` \
     together, or use `rehearsal snapshot` on the running cluster";

/// Imports all nodes, or only the selected ones.
fn import_nodes(
    sources: &[Source],
    surroundings: Environment<'_>,
    options: &ImportOptions,
    selection: Option<SortedSet<String>>,
) -> Result<Cluster, Vec<Diagnostic>> {
    let Some(first) = sources.first() else {
        return Err(vec![file_error(
            FindingCode::UnusableFile,
            "",
            "no files to import a cluster from",
        )]);
    };
    let files = InputFiles::sort(sources)?;

    let mut importer = Importer::new(surroundings);
    importer.selection = selection;
    let resources = Resources::read(&mut importer, &files.of_kind(FileKind::Kubernetes));
    let tools = ToolOutput::read(&mut importer, &files.of_kind(FileKind::ToolOutput));
    let mut cluster = import_servers(&mut importer, &files, &resources, &tools, options);
    let snapshots = files.of_kind(FileKind::Snapshot);
    // Two observations may be from different times or clusters.
    let observations = [snapshots.clone(), files.of_kind(FileKind::ToolOutput)].concat();
    if !snapshots.is_empty()
        && let [first, second, ..] = observations[..]
    {
        let message =
            format!("`{}` and `{}` both describe the cluster's state", first.name, second.name);
        let help = "pass only the newer one, or compare them with `what-if --before`".to_owned();
        let error = file_error(FindingCode::UnusableFile, &second.name, message);
        return Err(vec![Diagnostic { help: Some(help), ..error }]);
    }
    if !snapshots.is_empty() && platform_files::set_aside_if_unreadable(&mut importer) {
        cluster = Cluster::default();
    }
    if let Some(snapshot) = snapshots.first()
        && importer.errors.is_empty()
    {
        let platform = PlatformFiles::new(&mut importer, cluster);
        cluster =
            snapshot_file::import_snapshot(&mut importer, snapshot, platform).unwrap_or_default();
    }

    if importer.errors.is_empty() {
        tools.apply_to(&mut importer, &mut cluster);
        topics::add_created_topics(&mut importer, &mut cluster);
        if resources.are_only_topics() {
            resources.add_topics(&mut importer, &mut cluster);
        }
        tools.add_topics(&mut importer, &mut cluster);
        for (kind, source) in &files.0 {
            match kind {
                FileKind::Client => {
                    clients::add_client_settings(&mut importer, source, &mut cluster)
                }
                FileKind::Reassignment => {
                    changes::apply_reassignment(&mut importer, source, &mut cluster)
                }
                FileKind::ConfigCommands => {
                    changes::apply_config_commands(&mut importer, source, &mut cluster)
                }
                _ => {}
            }
        }
        weaknesses::check_weaknesses(&mut importer, &cluster, &Location::line(&first.name, 1));
    }

    if importer.expansion.is_exceeded() {
        let message = format!("the files expand to more than {} MiB", EXPANSION_BYTES_MAX >> 20);
        let help = "look for variables, templates or included files that repeat each other";
        let error = file_error(FindingCode::UnusableFile, &first.name, message);
        return Err(vec![Diagnostic { help: Some(help.to_owned()), ..error }]);
    }
    // The other errors may be consequences of these.
    let unreadable = importer.unreadable.take();
    if !unreadable.is_empty() {
        return Err(unreadable.iter().map(|(name, cause)| read_error(name, cause)).collect());
    }
    if let Some(location) = undecodable_setting(&cluster) {
        return Err(vec![read_error(&location.path, text::undecodable_at(location.line))]);
    }
    if !importer.errors.is_empty() {
        importer.errors.sort_by_key(|error| (error.span.start, error.code));
        return Err(importer.errors);
    }

    // Runbooks use these names as shell words, whichever importer has chosen them.
    for name in cluster.nodes().flat_map(|(node, host)| [node, host]) {
        if let Err(invalid) = name.parse::<HostName>() {
            let error = file_error(
                FindingCode::IncompleteFiles,
                &first.name,
                format!("a node has the {invalid}"),
            );
            return Err(vec![Diagnostic { help: Some(invalid.help().to_owned()), ..error }]);
        }
    }

    cluster.unknowns.splice(0..0, importer.take_unknowns());
    add_usual_unknowns(&mut cluster, !snapshots.is_empty(), &Location::line(&first.name, 1));
    cluster.findings = importer.take_findings();
    cluster.ignored_settings = std::mem::take(&mut importer.ignored)
        .into_iter()
        .filter(|setting| setting.node.is_empty() || importer.is_selected(&setting.node))
        .collect();
    Ok(cluster)
}

/// Finds a setting that the simulation uses, and whose value has an undecodable byte.
fn undecodable_setting(cluster: &Cluster) -> Option<&Location> {
    let of_kafka = cluster.kafka_nodes().flat_map(|node| &node.properties);
    let of_zookeeper = cluster.zookeepers.iter().flat_map(|server| &server.properties);
    of_kafka
        .chain(of_zookeeper)
        .filter(|line| line.value.contains(char::REPLACEMENT_CHARACTER))
        .filter(|line| cluster::setting_origins::modelled_keys(cluster).contains(&*line.key))
        .find_map(|line| line.origin.location())
}

/// Adds the unknowns that are no fault of the files, and therefore have no finding.
fn add_usual_unknowns(cluster: &mut Cluster, has_snapshot: bool, location: &Location) {
    let mut usual = Vec::new();
    if cluster.kafka_nodes().any(|node| node.stated_version.is_none()) {
        usual.push((Fact::Version, "the input states no Kafka version", "pass `--kafka-version`"));
    }
    if !has_snapshot && !cluster.brokers.is_empty() && cluster.user_topics().next().is_none() {
        let help = "add a snapshot or the output of `kafka-topics --describe`";
        usual.push((Fact::Topics, "the input lists no topics for this cluster", help));
    }
    if cluster.platform.kind == PlatformKind::Compose
        && cluster.hosts.iter().all(|host| host.machine.is_none())
    {
        usual.push((
            Fact::Machines,
            "Compose runs all its containers on one machine",
            "if yours are on several, place them with `--host`",
        ));
    }
    for (fact, message, help) in usual {
        if cluster.unknown(&fact).is_none() {
            let (message, help) = (message.to_owned(), help.to_owned());
            cluster.unknowns.push(Unknown { fact, location: location.clone(), message, help });
        }
    }
}

/// Imports the nodes from the most informative type of file. Reports F02 for unused files of other
/// types.
fn import_servers(
    importer: &mut Importer<'_>,
    files: &InputFiles<'_>,
    resources: &Resources,
    tools: &ToolOutput,
    options: &ImportOptions,
) -> Cluster {
    use FileKind::{
        Auxiliary, Broker, Compose, Inventory, InventoryJson, Kubernetes, Snapshot, Terraform,
        TerraformJson, ZooKeeper,
    };

    // In order of preference.
    let mut kinds = vec![
        Compose,
        Kubernetes,
        TerraformJson,
        Terraform,
        InventoryJson,
        Inventory,
        Broker,
        ZooKeeper,
    ];
    if resources.are_only_topics() {
        kinds.retain(|kind| *kind != Kubernetes);
    }
    let main = kinds.iter().copied().find(|kind| !files.of_kind(*kind).is_empty());
    let mut read = main.map(|kind| files.of_kind(kind)).unwrap_or_default();

    let cluster = match main {
        Some(Compose) => Some(import_compose_files(importer, read.clone())),
        Some(Kubernetes) => Some(resources.import(importer, options.only.as_deref())),
        #[cfg(feature = "terraform")]
        Some(Terraform) => terraform::import_files(importer, &read),
        #[cfg(feature = "terraform")]
        Some(TerraformJson) => terraform::import_json(importer, &read),
        #[cfg(feature = "ansible")]
        Some(Inventory | InventoryJson) => {
            let playbooks = files.of_kind(FileKind::Playbook);
            let templates = files.of_kind(FileKind::Template);
            let cluster = ansible::import_ansible(importer, &read, &playbooks, &templates);
            read.extend(playbooks.into_iter().chain(templates));
            cluster
        }
        Some(_) => {
            let zookeepers = files.of_kind(ZooKeeper);
            let brokers = files.of_kind(Broker);
            let others = assumed_servers::OtherBrokers {
                ids: tools.topics.broker_ids(),
                count: options.brokers,
            };
            read.extend(&zookeepers);
            Some(server_files::import_server_files(importer, &zookeepers, &brokers, &others))
        }
        None if !files.of_kind(Snapshot).is_empty() => Some(Cluster::default()),
        None => tools.import(importer),
    };

    if cluster.is_none() && importer.errors.is_empty() {
        let error = file_error(
            FindingCode::NoCluster,
            &files.0[0].1.name,
            "these files do not describe any broker",
        );
        let help =
            format!("pass the broker configuration files too, or {}", declared::SNAPSHOT_HELP);
        importer.errors.push(Diagnostic { help: Some(help), ..error });
    }

    for (kind, source) in &files.0 {
        let is_about_nodes = kinds.contains(kind)
            || matches!(kind, FileKind::Variables | FileKind::Playbook | FileKind::Template)
            || *kind == Auxiliary;
        if let Some(first) = read.first().copied().or(files.of_kind(Snapshot).pop())
            && is_about_nodes
            && !read.contains(source)
            && !importer.is_requested(&source.name)
        {
            let message = format!(
                "`{}` is ignored because nothing in {} is known to read it",
                source.name, first.name
            );
            if *kind == FileKind::Variables && main == Some(Inventory) {
                let help = "if Ansible does not use this file, do not pass it";
                let location = Location::line(&source.name, 1);
                importer.unknown(Fact::Settings, &location, message, help);
                continue;
            }
            let is_rendered = matches!(
                (kind, main),
                (Terraform, Some(TerraformJson)) | (Inventory, Some(InventoryJson))
            );
            if kinds.contains(kind) && !matches!(kind, Broker | ZooKeeper) && !is_rendered {
                let message =
                    format!("`{}` and `{}` describe different platforms", first.name, source.name);
                importer.unknown(
                    Fact::Nodes,
                    &Location::line(&source.name, 1),
                    message,
                    "pass only one of them",
                );
            }
            let help = match main {
                Some(Compose) => "mount it where the image reads it, or import it by itself",
                _ => "leave it out",
            };
            importer.report(
                Warning,
                FindingCode::UnknownFileType,
                &Location::line(&source.name, 1),
                "",
                message,
                help,
            );
        }
    }
    cluster.unwrap_or_default()
}

fn import_compose_files(importer: &mut Importer<'_>, files: Vec<&Source>) -> Cluster {
    let files = main_compose_files(files);
    if machines::are_separate_machines(importer, &files) {
        return machines::import_machines(importer, &files);
    }
    if let [_, .., last] = files.as_slice() {
        let message = "several compose files are merged, as with `docker compose -f … -f …`";
        let help = "check separate projects one at a time";
        importer.report(
            Information,
            FindingCode::OverlookedInput,
            &Location::line(&last.name, 1),
            "",
            message,
            help,
        );
    }
    compose_import::import_compose(importer, &files)
}

/// Whether another of the files mentions the name of `file`.
fn is_mentioned(file: &Source, files: &[&Source]) -> bool {
    let Some(name) = Path::new(&file.name).file_name() else { return false };
    let name = name.to_string_lossy();
    files.iter().any(|other| other.name != file.name && other.text.contains(&*name))
}

/// The compose files that are not included or extended by others.
fn main_compose_files(files: Vec<&Source>) -> Vec<&Source> {
    let main: Vec<&Source> =
        files.iter().copied().filter(|file| !is_mentioned(file, &files)).collect();
    if main.is_empty() { files } else { main }
}
