//! Loads the scenarios named on the command line, and validates each against its cluster.

use std::borrow::Cow;
use std::path::{Path, PathBuf};

use clap::{Args, ValueHint};
use cluster::secrets::{MASK, mask_value};
use cluster::shell::quote;
use cluster::text::{ReadError, Reader};
use cluster::{Cluster, Version};
use explore::chaos::ChaosSource;
use import::{ImportOptions, import_files_with};
use machine::SortedSet;
use report::apache_build::ApacheBuild;
use report::not_simulated::NotSimulated;
use report::style::Paint;
use report::sweep_scope::SweepScope;
use runner::Case;
use runner::Engine;
use scenario::expect::Expectations;
use scenario::kafka_variant::KafkaVariant;
use scenario::{Scenario, ScenarioError, TargetCluster, move_to_variant, plan, record};

use crate::engine_args::{EngineArgs, EngineName, model_engine};
use crate::error::CommandError;
use crate::options::{DenyArgs, RequestedKafka, parse_kafka_version};
use crate::{library, terminal};

pub const ARGUMENT_ORDER: &str =
    "put scenarios before --cluster, which consumes all following file arguments";

/// A scenario and the cluster it will run on.
pub struct LoadedScenario {
    /// The name or path given on the command line; empty for `--chaos` without a scenario.
    pub path: String,
    pub scenario: Scenario,
    pub cluster: Cluster,
    /// Set if the timeline is generated from the seed.
    pub chaos: Option<ChaosSource>,
    /// The Kafka version and mode requested with `--kafka-version`.
    pub kafka_variant: Option<KafkaVariant>,
    /// Results that fail a run even if the scenario accepts them.
    pub deny: DenyArgs,
    /// The model, until [`TargetArgs::select_engine`] is called.
    pub engine: Engine,
    /// What `engine` runs, unless it is the model.
    pub apache: Option<ApacheBuild>,
}

impl LoadedScenario {
    /// The name under which summaries list this scenario's runs.
    pub fn title(&self) -> String {
        let kafka_variant = self.kafka_variant.map(|kafka_variant| format!(" on {kafka_variant}"));
        format!("{}{}", self.scenario.name, kafka_variant.unwrap_or_default())
    }

    /// The settings in the input files that are not simulated in any run of this scenario.
    pub fn settings_not_simulated(&self) -> impl Iterator<Item = NotSimulated> {
        self.scenario.not_simulated(&self.cluster).into_iter().filter(|limit| {
            limit.is_setting() && !self.apache.as_ref().is_some_and(|build| build.simulates(limit))
        })
    }

    /// Warns about [`Self::settings_not_simulated`], for output that does not include a per-run
    /// report.
    pub fn warn_of_settings_not_simulated(&self) {
        for setting in self.settings_not_simulated() {
            terminal::print_warning(&format!("{}: not simulated: {setting}", self.title()));
        }
    }

    /// What the runs are checked for, if they have random faults.
    pub fn scope(&self) -> Option<SweepScope> {
        let mut scope = self.chaos.as_ref()?.scope().expect("[chaos] was checked on loading");
        if scope.expectations.is_empty() {
            let mut denied = Expectations::default();
            self.deny.apply(&mut denied);
            scope.expectations = denied.claims();
        }
        Some(scope)
    }

    /// The scenario file and all files that it references.
    pub fn input_files(&self) -> Vec<PathBuf> {
        let mut files = indirect_inputs(&self.scenario, &self.cluster);
        files.push(PathBuf::from(&self.path));
        files
    }

    /// Returns the concrete scenario for this seed, with any random faults already generated.
    pub fn fixed_at(&self, seed: u64) -> Self {
        let (scenario, cluster) = self.at_seed(seed);
        let scenario = scenario.into_owned();
        let cluster = cluster.into_owned();
        let path = self.path.clone();
        let kafka_variant = self.kafka_variant;
        Self {
            path,
            scenario,
            cluster,
            chaos: None,
            kafka_variant,
            deny: DenyArgs::default(),
            engine: self.engine.clone(),
            apache: self.apache.clone(),
        }
    }

    /// The run with this seed, of a scenario from [`Self::fixed_at`] or without random faults.
    pub fn case(&self, seed: u64) -> Case<'_> {
        assert!(self.chaos.is_none() && self.deny.is_empty(), "the scenario is fixed");
        Case::new(&self.scenario, &self.cluster, seed).on(&self.engine)
    }

    /// The scenario and the cluster for a seed.
    pub fn at_seed(&self, seed: u64) -> (Cow<'_, Scenario>, Cow<'_, Cluster>) {
        let (mut scenario, cluster) = match &self.chaos {
            None => (Cow::Borrowed(&self.scenario), Cow::Borrowed(&self.cluster)),
            Some(chaos) => {
                // Everything that does not depend on the seed was validated when the files were
                // loaded.
                let generated = chaos.generate(seed);
                let (scenario, cluster) = generated.unwrap_or_else(|error| {
                    panic!("seed {seed} generated an invalid scenario: {error}")
                });
                (Cow::Owned(scenario), Cow::Owned(cluster))
            }
        };
        if !self.deny.is_empty() {
            self.deny.apply(&mut scenario.to_mut().expect);
        }
        (scenario, cluster)
    }
}

/// Fails if a scenario would override the Kafka version that the `--cluster` files specify. A CI
/// gate would then keep testing the old version after an upgrade.
fn check_version_is_kept(loaded: &LoadedScenario, imported: &Cluster) -> Result<(), ScenarioError> {
    let stated = imported.brokers.first().and_then(|broker| broker.stated_version);
    let simulated = KafkaVariant::of(&loaded.cluster);
    let (Some(stated), Some(variant)) = (stated, simulated) else { return Ok(()) };
    if simulated == KafkaVariant::of(imported) {
        return Ok(());
    }
    let stated = stated.without_patch();
    let message =
        format!("the scenario sets Kafka {variant}, but the cluster files specify {stated}");
    let help = "remove the version from the scenario, or choose one with `--kafka-version`";
    Err(ScenarioError::in_file(&loaded.path, message).with_help(help))
}

/// Warns before an application is started on the real clock.
pub fn warn_if_uncontained(scenario: &Scenario) {
    if scenario.application.as_ref().is_some_and(|application| application.process.has_real_clock) {
        crate::terminal::print_warning(
            "on the real clock, the application is not contained: it can reach real clusters and \
             databases, and change your files",
        );
    }
}

/// Returns the scenario's cluster files and every path that its application command might
/// reference.
pub fn indirect_inputs(scenario: &Scenario, cluster: &Cluster) -> Vec<PathBuf> {
    let mut files: Vec<_> = cluster.source_files.iter().cloned().collect();
    let Some(application) = &scenario.application else { return files };
    let scripts = application.process.reset.iter().chain(&application.results.commands);
    let scripts = scripts.chain(&application.contract().check);
    let outputs = application.contract().outputs.iter().flat_map(|output| &output.schema);
    let schemas = application.input.schema_files().chain(outputs);
    for word in application
        .process
        .command
        .iter()
        .chain(scripts)
        .chain(schemas)
        .chain(&application.process.env)
    {
        // Paths may be embedded in an argument: `sh -c 'python shop.py'`, `--config=shop.ini`, `-cp
        // a.jar:b.jar`.
        let parts = word.split([' ', '=', ':', ';', '<', '#', '"', '\'']);
        files.extend(parts.chain([word.as_str()]).map(PathBuf::from));
    }

    // The program may be in any directory of the search path.
    let search_path = std::env::var_os("PATH").unwrap_or_default();
    let program = &application.process.command[0];
    files.extend(std::env::split_paths(&search_path).map(|directory| directory.join(program)));
    files
}

/// Options that override a scenario's own cluster.
#[derive(Args, Clone, Debug, Default)]
pub struct TargetArgs {
    /// Use the cluster defined by these files, such as a docker-compose.yml or one zoo.cfg per
    /// server. Consumes all file arguments that follow it
    #[arg(long, value_name = "FILE", num_args = 1.., action = clap::ArgAction::Append)]
    #[arg(value_hint = ValueHint::FilePath)]
    cluster: Vec<PathBuf>,
    /// Kafka version to run, such as 4.1 or 2.8.2. Kafka 3 also needs a mode: 3.9-zookeeper or
    /// 3.9-kraft
    #[arg(long = "kafka-version", value_name = "VERSION", value_delimiter = ',')]
    #[arg(value_parser = parse_kafka_version)]
    pub kafka_versions: Vec<RequestedKafka>,
    #[command(flatten)]
    pub import: ImportArgs,
    /// Run a scenario's `[application]`, `jars` and `java` clients. Use it only for trusted files
    #[arg(long)]
    pub allow_commands: bool,
    #[command(flatten)]
    pub hosts: HostArgs,
    /// Set by the commands that have [`DenyArgs`].
    #[arg(skip)]
    pub deny: DenyArgs,
    /// Set by the commands that have [`EngineArgs`].
    #[arg(skip)]
    pub engine: EngineArgs,
}

impl TargetArgs {
    pub fn new(cluster: Vec<PathBuf>, import: ImportArgs) -> Self {
        Self { cluster, import, ..Self::default() }
    }

    /// Returns a copy with additional cluster files.
    pub fn with_files(&self, files: impl IntoIterator<Item = PathBuf>) -> Self {
        Self { cluster: files.into_iter().chain(self.cluster.clone()).collect(), ..self.clone() }
    }

    /// Returns a copy for a single Kafka version. `None` keeps the cluster's own version.
    pub fn on(&self, kafka_variant: Option<KafkaVariant>) -> Self {
        let mut kafka_versions = Vec::new();
        if let Some(variant) = kafka_variant {
            kafka_versions.push(
                match self.kafka_versions.iter().find(|given| given.variant == variant) {
                    Some(given) => given.clone(),
                    None => RequestedKafka { variant, number: variant.version.to_string() },
                },
            );
        }
        Self { kafka_versions, ..self.clone() }
    }

    /// The requested Kafka versions without duplicates, or a single `None` if none was requested.
    pub fn each_variant(&self) -> Vec<Option<KafkaVariant>> {
        let mut all = Vec::new();
        for kafka_variant in self.kafka_versions.iter().map(|requested| Some(requested.variant)) {
            if !all.contains(&kafka_variant) {
                all.push(kafka_variant);
            }
        }
        if all.is_empty() { vec![None] } else { all }
    }

    /// Fails if two of the requested Kafka versions map to the same simulated version, which would
    /// run only once.
    pub fn check_distinct_versions(&self) -> Result<(), CommandError> {
        for (index, later) in self.kafka_versions.iter().enumerate() {
            let alias = self.kafka_versions[..index]
                .iter()
                .find(|earlier| earlier.variant == later.variant && earlier.number != later.number);
            if let Some(earlier) = alias {
                let message = format!("{earlier} and {later} both run as {}", later.variant);
                return Err(CommandError::usage(message, "remove one of them"));
            }
        }
        Ok(())
    }

    /// The requested Kafka version, if any. Fails if more than one was requested.
    pub fn kafka_variant(&self) -> Result<Option<KafkaVariant>, CommandError> {
        let [kafka_variant] = self.each_variant()[..] else {
            let help = "use `rehearsal run` or `rehearsal sweep` for multiple versions";
            return Err(CommandError::usage("this command accepts only one Kafka version", help));
        };
        Ok(kafka_variant)
    }

    /// Imports the files given with `--cluster`; `None` if there are none.
    pub fn import_cluster(&self) -> Result<Option<Cluster>, CommandError> {
        load_cluster(&self.cluster, &self.import.options())
    }

    /// Loads a scenario file or a built-in scenario. It runs on `imported` if given, and otherwise
    /// on its own cluster. Fails if it has commands or remote hosts that the user has not allowed.
    pub fn load_scenario(
        &self,
        name: &str,
        imported: Option<&Cluster>,
    ) -> Result<LoadedScenario, CommandError> {
        let mut loaded = self.load_without_running(name, imported)?;
        if !self.allow_commands {
            loaded.scenario.reject_commands("if you trust the file, add `--allow-commands`")?;
        }
        self.hosts.apply(&mut loaded.scenario)?;
        Ok(loaded)
    }

    /// Like [`Self::load_scenario`], for a scenario that is only inspected.
    pub fn load_without_running(
        &self,
        name: &str,
        imported: Option<&Cluster>,
    ) -> Result<LoadedScenario, CommandError> {
        let options = self.import.options();
        let mut as_written = load_scenario(name, imported, &options)?;
        as_written.deny = self.deny.clone();
        let Some(kafka_variant) = self.kafka_variant()? else {
            if let Some(imported) = imported {
                check_version_is_kept(&as_written, imported)?;
            }
            return Ok(as_written);
        };

        let mut scenario =
            move_to_variant(&as_written.scenario, &as_written.cluster, kafka_variant)?;
        scenario.source.request_kafka(&self.kafka_versions[0].number, kafka_variant.version);
        let target = imported.map_or(TargetCluster::FromScenario, TargetCluster::from);
        let cluster = target.resolve_with(&scenario, &options)?;
        Ok(LoadedScenario { scenario, cluster, kafka_variant: Some(kafka_variant), ..as_written })
    }

    /// Loads a scenario with random faults. Without `name`, the clients are generated too, and run
    /// against `imported` or a generated cluster.
    pub fn load_chaos(
        &self,
        name: Option<&str>,
        imported: Option<&Cluster>,
    ) -> Result<LoadedScenario, CommandError> {
        let mut kafka_variant = self.kafka_variant()?;
        let source = match (name, imported) {
            (Some(name), _) => {
                let LoadedScenario { mut scenario, cluster, .. } =
                    self.load_scenario(name, imported)?;
                if imported.is_some() {
                    scenario = record::importing(&scenario, &cluster, &self.cluster)?;
                }
                self.deny.apply(&mut scenario.expect);
                ChaosSource::Scenario(Box::new(scenario), Box::new(cluster))
            }
            (None, Some(cluster)) => {
                let files = self.cluster.iter().map(|file| file.display().to_string()).collect();
                ChaosSource::Files(files, Box::new(cluster.clone()), kafka_variant)
            }
            (None, None) if self.engine.engine == Some(EngineName::Apache) => {
                let variant = *kafka_variant.get_or_insert(KafkaVariant::KRAFT);
                let stated =
                    self.kafka_versions.first().and_then(|kafka| kafka.number.parse().ok());
                let version = stated.unwrap_or(Version::exact(variant.version.real_version));
                ChaosSource::Apache(variant, version)
            }
            (None, None) => {
                ChaosSource::Portfolio(*kafka_variant.get_or_insert(KafkaVariant::KRAFT))
            }
        };

        // Generating one seed validates the source. Each run gets its scenario from `at_seed`.
        let (scenario, cluster) = source.generate(1)?;
        let path = name.unwrap_or_default().to_owned();
        let chaos = Some(source);
        let deny = self.deny.clone();
        Ok(LoadedScenario {
            path,
            scenario,
            cluster,
            chaos,
            kafka_variant,
            deny,
            engine: model_engine(),
            apache: None,
        })
    }

    /// Sets the engine of a scenario and installs what it needs.
    pub fn select_engine(&self, loaded: &mut LoadedScenario) -> Result<(), CommandError> {
        warn_if_uncontained(&loaded.scenario);
        let kafka =
            self.kafka_versions.iter().find(|given| Some(given.variant) == loaded.kafka_variant);
        loaded.engine = self.engine.create(kafka, &loaded.scenario, &loaded.cluster)?;
        if loaded.engine.is_model() {
            return Ok(());
        }

        let plan = plan::make_plan(&loaded.scenario, &loaded.cluster, 1);
        loaded.apache = loaded.engine.prepare(&plan, &loaded.cluster)?;
        Ok(())
    }

    /// The files given with `--cluster`.
    pub fn files(&self) -> &[PathBuf] {
        &self.cluster
    }

    /// Returns the arguments that replay a run of `loaded`. Secrets are masked, because reports
    /// show the command.
    pub fn for_replay(&self, loaded: &LoadedScenario) -> Self {
        Self {
            import: self.import.without_secrets(&loaded.cluster),
            ..self.on(loaded.kafka_variant)
        }
    }

    /// Formats these options as shell arguments.
    pub fn words(&self) -> Vec<String> {
        let mut words = self.import.words();
        if self.allow_commands {
            words.push("--allow-commands".to_owned());
        }
        words.extend(self.hosts.words());
        words.extend(self.deny.words());
        words.extend(self.engine.words());
        words.extend(
            self.kafka_versions.iter().map(|requested| format!("--kafka-version {requested}")),
        );
        // `--cluster` comes last, because it consumes all file arguments that follow it.
        if !self.cluster.is_empty() {
            words.push("--cluster".to_owned());
        }
        words.extend(self.cluster.iter().map(|file| quote(&file.to_string_lossy())));
        words
    }

    /// Warns if the cluster files have errors that fail every run. The hint refers to `scenario` if
    /// the files were not given on the command line.
    pub fn print_cluster_errors(&self, cluster: &Cluster, scenario: &str) {
        let rules: SortedSet<_> =
            cluster.simulated_errors().map(|finding| finding.rule.as_str()).collect();
        if rules.is_empty() {
            return;
        }

        let mut words = self.import.without_secrets(cluster).words();
        let style = terminal::stderr_style();
        words.extend(self.cluster.iter().map(|file| quote(&file.to_string_lossy())));
        if self.cluster.is_empty() {
            words.push(format!("{} --settings", quote(scenario)));
        }
        let rules = rules.into_iter().collect::<Vec<_>>().join(", ");
        let words = words.join(" ");
        let text = format!("the cluster files have errors ({rules}), so every run will fail\n");
        terminal::print_to_stderr(&format!(
            "{} {text}help: rehearsal check {words}\n",
            style.paint(Paint::Warning, "warning:")
        ));
    }
}

/// The remote hosts that an application test may reach.
#[derive(Args, Clone, Debug, Default)]
pub struct HostArgs {
    /// Let an application's dependencies and scripts reach this remote host, whose data they may
    /// change. Can be repeated
    #[arg(long, value_name = "HOST")]
    allow_host: Vec<String>,
}

impl HostArgs {
    /// Passes the hosts to the scenario's application. Fails if it depends on any other remote
    /// host.
    pub fn apply(&self, scenario: &mut Scenario) -> Result<(), ScenarioError> {
        let Some(application) = &mut scenario.application else { return Ok(()) };
        application.value.allowed_hosts.clone_from(&self.allow_host);
        let help = "to use a local server instead, append `=localhost:PORT` to the dependency";
        application::check_dependencies(application).map_err(|error| {
            ScenarioError::in_file(&scenario.source.file, error.to_string()).with_help(help)
        })
    }

    pub fn words(&self) -> Vec<String> {
        self.allow_host.iter().map(|host| format!("--allow-host {}", quote(host))).collect()
    }
}

/// The directories outside their project that input files may refer to.
#[derive(Args, Clone, Debug, Default)]
pub struct ReadArgs {
    /// Let the input files refer to files in this directory, outside their project. Can be repeated
    #[arg(long, value_name = "DIR", value_hint = ValueHint::DirPath)]
    allow_read: Vec<PathBuf>,
}

impl ReadArgs {
    pub fn options(&self) -> ImportOptions {
        ImportOptions { readable: self.allow_read.clone(), ..ImportOptions::default() }
    }

    pub fn words(&self) -> impl Iterator<Item = String> {
        self.allow_read
            .iter()
            .map(|path| format!("--allow-read {}", quote(&path.to_string_lossy())))
    }
}

/// Options for importing cluster files.
#[derive(Args, Clone, Debug, Default)]
pub struct ImportArgs {
    /// Set a variable used in the cluster files, as if exported in the shell. Can be repeated
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_variable)]
    env: Vec<(String, String)>,
    /// Select the Kafka cluster that contains this node, if the files define several
    #[arg(long, value_name = "NODE")]
    only: Option<String>,
    /// Number of brokers, if they all share one server.properties
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=1_000))]
    brokers: Option<u16>,
    /// Let a result pass although the model lacks this setting. Can be repeated
    #[arg(long, value_name = "NAME")]
    ignore_setting: Vec<String>,
    #[command(flatten)]
    pub read: ReadArgs,
    /// Whether secrets in `env` are already masked.
    #[arg(skip)]
    is_masked: bool,
}

impl ImportArgs {
    pub fn options(&self) -> ImportOptions {
        let variables = self.env.iter().cloned().collect();
        ImportOptions {
            variables,
            only: self.only.clone(),
            brokers: self.brokers.map(usize::from),
            ignored_settings: self.ignore_setting.iter().cloned().collect(),
            ..self.read.options()
        }
    }

    /// Masks the values of the variables that do not affect the simulation of `cluster`.
    pub fn without_secrets(&self, cluster: &Cluster) -> Self {
        let env = self.env.iter().map(|(name, _)| (name.clone(), shown_value(name, cluster)));
        Self { env: env.collect(), is_masked: true, ..self.clone() }
    }

    pub fn words(&self) -> Vec<String> {
        let mut words = Vec::new();
        for (name, value) in &self.env {
            let value = if self.is_masked { value.clone() } else { mask_value(name, value) };
            words.push(format!("--env {name}={}", quote(&value)));
        }
        if let Some(node) = &self.only {
            words.push(format!("--only {}", quote(node)));
        }
        if let Some(count) = self.brokers {
            words.push(format!("--brokers {count}"));
        }
        let ignored = self.ignore_setting.iter();
        words.extend(ignored.map(|name| format!("--ignore-setting {}", quote(name))));
        words.extend(self.read.words());
        words
    }
}

fn shown_value(variable: &str, cluster: &Cluster) -> String {
    cluster.import_options.variables.get(variable).map_or(MASK, String::as_str).to_owned()
}

/// Returns the process arguments, with `--env` values masked as in [`ImportArgs::without_secrets`].
pub fn arguments_for_reports(cluster: &Cluster) -> Vec<String> {
    let mut words: Vec<String> = Vec::new();
    for word in std::env::args() {
        let option = if word.starts_with("--env=") { "--env=" } else { "" };
        let is_variable = !option.is_empty() || words.last().is_some_and(|last| last == "--env");
        if is_variable && let Some((name, _)) = word[option.len()..].split_once('=') {
            words.push(format!("{option}{name}={}", shown_value(name, cluster)));
        } else {
            words.push(word);
        }
    }
    words
}

fn parse_variable(text: &str) -> Result<(String, String), String> {
    let (name, value) = text.split_once('=').ok_or("expected NAME=VALUE, such as RELEASE=7.4.0")?;
    Ok((name.to_owned(), value.to_owned()))
}

/// Imports the files given with `--cluster`; `None` if there are none.
pub fn load_cluster(
    files: &[PathBuf],
    options: &ImportOptions,
) -> Result<Option<Cluster>, CommandError> {
    if let Some(file) = files.iter().find(|file| library::is_toml(file)) {
        let name = file.display().to_string();
        let message = format!("`{name}` is a scenario, not a cluster file");
        return Err(CommandError::unusable_file(&name, message, Some(ARGUMENT_ORDER)));
    }
    if files.is_empty() { Ok(None) } else { Ok(Some(import_files_with(files, options)?)) }
}

/// Loads a scenario file or a built-in scenario. It runs on `imported` if given, and otherwise on
/// its own cluster.
pub fn load_scenario(
    name: &str,
    imported: Option<&Cluster>,
    options: &ImportOptions,
) -> Result<LoadedScenario, CommandError> {
    let mut scenario = scenario::parse_for(&read_text(name)?, name, imported)?;
    scenario.cluster_section.ignore_settings_of(options);
    let cluster = imported.map_or(TargetCluster::FromScenario, TargetCluster::from);
    let cluster = cluster.resolve_with(&scenario, options)?;
    let path = name.to_owned();
    Ok(LoadedScenario {
        path,
        scenario,
        cluster,
        chaos: None,
        kafka_variant: None,
        deny: DenyArgs::default(),
        engine: model_engine(),
        apache: None,
    })
}

/// Fails if a cluster file is a pipe, because a saved scenario could not read it again.
pub fn check_saveable(files: &[PathBuf]) -> Result<(), CommandError> {
    let pipe = files.iter().find(|file| file.as_os_str() == "-" || file.starts_with("/dev"));
    let Some(file) = pipe else { return Ok(()) };
    let name = file.display().to_string();
    let message = format!("`{name}` cannot be read again when the saved scenario is replayed");
    Err(CommandError::unusable_file(
        &name,
        message,
        Some("write the cluster configuration to a regular file first"),
    ))
}

const SCENARIO_READER: Reader = Reader { bytes_max: 1 << 20, ..Reader::DEFAULT };

pub fn has_cluster_extension(path: &Path) -> bool {
    let extension = path.extension().and_then(|extension| extension.to_str());
    matches!(extension, Some("yml" | "yaml" | "cfg" | "properties"))
}

/// Reads a scenario file or a built-in scenario.
pub fn read_text(name: &str) -> Result<String, ScenarioError> {
    let path = Path::new(name);
    let is_bare = !name.contains(['/', '\\']);
    let (message, help) = match SCENARIO_READER.read(path) {
        Ok(_) if has_cluster_extension(path) => {
            let help = format!(
                "inspect it with `rehearsal check {name}`, or run a scenario on it with \
                 `rehearsal run lose-the-leader --cluster {name}`"
            );
            (format!("`{name}` is a cluster file, not a scenario"), help)
        }
        Ok(text) => return Ok(text),
        Err(ReadError::Unreadable(cause)) if !path.is_dir() => {
            return Err(ScenarioError::in_file(name, format!("cannot read `{name}`: {cause}")));
        }
        Err(error) => match library::find_scenario(name) {
            Some(scenario) => return Ok(scenario.source.to_owned()),
            None if path.is_dir() => {
                let help = format!("rehearsal run {}/*.toml", name.trim_end_matches('/'));
                (format!("`{name}` is a directory, not a scenario"), help)
            }
            None if is_bare => {
                let message = format!("no file or built-in scenario named `{name}`");
                (message, library::suggestion(name))
            }
            None => {
                let help = "run `rehearsal library` to list the built-in scenarios";
                (format!("cannot read `{name}`: {error}"), help.to_owned())
            }
        },
    };
    Err(ScenarioError::in_file(name, message).with_help(help))
}
