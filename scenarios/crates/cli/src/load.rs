//! Loads the scenarios named on the command line, and validates each against its cluster.

use std::borrow::Cow;
use std::io::{ErrorKind, Read};
use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum, ValueHint};
use cluster::Cluster;
use cluster::secrets::{MASK, mask_value};
use explore::chaos::ChaosSource;
use import::{ImportOptions, import_files_with};
use machine::SortedSet;
use report::style::Paint;
use scenario::expect::Expectations;
use scenario::platform::Platform;
use scenario::{Scenario, ScenarioError, TargetCluster, move_to_platform, record};

use crate::{library, terminal};

pub const ARGUMENT_ORDER: &str = "put scenarios before --cluster, which takes all files after it";

/// A scenario and the cluster it will run on.
pub struct LoadedScenario {
    /// The name or path given on the command line; empty for random faults on a default cluster.
    pub path: String,
    pub script: Scenario,
    pub cluster: Cluster,
    /// Set if each seed draws a timeline of its own.
    pub chaos: Option<ChaosSource>,
    /// The platform that was asked for.
    pub platform: Option<Platform>,
    /// What fails its runs, even if it accepts it.
    pub deny: DenyArgs,
}

impl LoadedScenario {
    /// The name of its runs in summaries.
    pub fn title(&self) -> String {
        let platform = self.platform.map(|platform| format!(" on {platform}"));
        format!("{}{}", self.script.name, platform.unwrap_or_default())
    }

    /// The scenario file, and all files that it makes a command read.
    pub fn input_files(&self) -> Vec<PathBuf> {
        let mut files = indirect_inputs(&self.script, &self.cluster);
        files.push(PathBuf::from(&self.path));
        files
    }

    /// The scenario of this seed alone.
    pub fn fixed_at(&self, seed: u64) -> Self {
        let (script, cluster) = self.at_seed(seed);
        let script = script.into_owned();
        let cluster = cluster.into_owned();
        let path = self.path.clone();
        let platform = self.platform;
        Self { path, script, cluster, chaos: None, platform, deny: DenyArgs::default() }
    }

    /// The scenario and the cluster for a seed.
    pub fn at_seed(&self, seed: u64) -> (Cow<'_, Scenario>, Cow<'_, Cluster>) {
        let (mut script, cluster) = match &self.chaos {
            None => (Cow::Borrowed(&self.script), Cow::Borrowed(&self.cluster)),
            Some(chaos) => {
                // Whatever depends on the files alone was checked when they were loaded.
                let drawn = chaos.draw(seed);
                let (script, cluster) = drawn
                    .unwrap_or_else(|error| panic!("seed {seed} drew a wrong scenario: {error}"));
                (Cow::Owned(script), Cow::Owned(cluster))
            }
        };
        if !self.deny.is_empty() {
            self.deny.apply(&mut script.to_mut().expect);
        }
        (script, cluster)
    }
}

/// The files of a scenario's cluster, and every path that its application's command may name.
pub fn indirect_inputs(script: &Scenario, cluster: &Cluster) -> Vec<PathBuf> {
    let mut files: Vec<_> = cluster.source_files.iter().cloned().collect();
    let Some(application) = &script.application else { return files };
    for word in application.command.iter().chain(&application.reset) {
        // As in `sh -c 'python shop.py'`, `--config=shop.ini` and `-cp a.jar:b.jar`.
        let parts = word.split([' ', '=', ':', ';', '<', '"', '\'']);
        files.extend(parts.chain([word.as_str()]).map(PathBuf::from));
    }
    let search_path = std::env::var_os("PATH").unwrap_or_default();
    let program = &application.command[0];
    files.extend(std::env::split_paths(&search_path).map(|directory| directory.join(program)));
    files
}

/// The cluster to run scenarios on, instead of their own.
#[derive(Args, Clone, Debug, Default)]
pub struct TargetArgs {
    /// Your own cluster: one docker-compose.yml, or one zoo.cfg per server. Goes after the
    /// scenarios
    #[arg(long, value_name = "FILE", num_args = 1.., action = clap::ArgAction::Append)]
    #[arg(value_hint = ValueHint::FilePath)]
    cluster: Vec<PathBuf>,
    /// Move the cluster to a platform: kafka-3.9-zookeeper, kafka-4.1-kraft, … The scenario's
    /// expectations apply there too. `run` compares several platforms, separated by commas
    #[arg(long = "platform", value_name = "NAME", value_delimiter = ',')]
    pub platforms: Vec<Platform>,
    #[command(flatten)]
    pub import: ImportArgs,
    /// Set by the commands that have [`DenyArgs`].
    #[arg(skip)]
    pub deny: DenyArgs,
}

/// What fails a run although its scenario accepts it.
#[derive(Args, Clone, Debug, Default, PartialEq, Eq)]
pub struct DenyArgs {
    /// Fail for what random faults only report: `known` behaviours of Kafka, `data-loss`, or both
    #[arg(long, value_name = "WHAT", value_delimiter = ',', hide_possible_values = true)]
    deny: Vec<Denied>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Denied {
    Known,
    DataLoss,
}

impl DenyArgs {
    pub fn is_empty(&self) -> bool {
        self.deny.is_empty()
    }

    fn apply(&self, expect: &mut Expectations) {
        if self.deny.contains(&Denied::Known) {
            expect.known.clear();
        }
        expect.denies_data_loss |= self.deny.contains(&Denied::DataLoss);
    }

    /// These arguments as words of a shell command.
    pub fn words(&self) -> Vec<String> {
        let all = [(Denied::Known, "--deny known"), (Denied::DataLoss, "--deny data-loss")];
        let given = all.into_iter().filter(|(denied, _)| self.deny.contains(denied));
        given.map(|(_, words)| words.to_owned()).collect()
    }
}

impl TargetArgs {
    pub fn new(cluster: Vec<PathBuf>, import: ImportArgs) -> Self {
        Self { cluster, import, platforms: Vec::new(), deny: DenyArgs::default() }
    }

    /// These arguments with more files of the cluster.
    pub fn with_files(&self, files: impl IntoIterator<Item = PathBuf>) -> Self {
        Self { cluster: files.into_iter().chain(self.cluster.clone()).collect(), ..self.clone() }
    }

    /// These arguments for a single platform, or for the cluster's own.
    pub fn on(&self, platform: Option<Platform>) -> Self {
        Self { platforms: platform.into_iter().collect(), ..self.clone() }
    }

    /// Each platform once; a single `None` if there are none.
    pub fn each_platform(&self) -> Vec<Option<Platform>> {
        let mut all = Vec::new();
        for platform in self.platforms.iter().copied().map(Some) {
            if !all.contains(&platform) {
                all.push(platform);
            }
        }
        if all.is_empty() { vec![None] } else { all }
    }

    /// The only platform, if one is given.
    pub fn platform(&self) -> Result<Option<Platform>, ScenarioError> {
        let [platform] = self.each_platform()[..] else {
            let help = "`rehearsal run` and `rehearsal sweep` take several";
            return Err(ScenarioError::new("", "this command takes one platform", help));
        };
        Ok(platform)
    }

    /// Imports the files given with `--cluster`; `None` if there are none.
    pub fn import_cluster(&self) -> Result<Option<Cluster>, ScenarioError> {
        load_cluster(&self.cluster, &self.import.options())
    }

    /// Reads a scenario file or a library scenario, to run on `imported` or else on its own
    /// cluster.
    pub fn load_scenario(
        &self,
        name: &str,
        imported: Option<&Cluster>,
    ) -> Result<LoadedScenario, ScenarioError> {
        let options = self.import.options();
        let own = load_scenario(name, imported, &options)?;
        let own = LoadedScenario { deny: self.deny.clone(), ..own };
        let Some(platform) = self.platform()? else { return Ok(own) };
        let script = move_to_platform(&own.script, &own.cluster, platform)?;
        let target = imported.map_or(TargetCluster::FromScenario, TargetCluster::from);
        let cluster = target.resolve_with(&script, &options)?;
        Ok(LoadedScenario { script, cluster, platform: Some(platform), ..own })
    }

    /// Random faults for a scenario, or else for `imported` or the default cluster with drawn
    /// clients.
    pub fn load_chaos(
        &self,
        name: Option<&str>,
        imported: Option<&Cluster>,
    ) -> Result<LoadedScenario, ScenarioError> {
        let mut platform = self.platform()?;
        let source = match (name, imported) {
            (Some(name), _) => {
                let LoadedScenario { mut script, cluster, .. } =
                    self.load_scenario(name, imported)?;
                if imported.is_some() {
                    script = record::importing(&script, &cluster, &self.cluster)?;
                }
                ChaosSource::Scenario(Box::new(script), Box::new(cluster))
            }
            (None, Some(cluster)) => {
                let files = self.cluster.iter().map(|file| file.display().to_string()).collect();
                ChaosSource::Files(files, Box::new(cluster.clone()), platform)
            }
            (None, None) => ChaosSource::Platform(*platform.get_or_insert(Platform::KRAFT)),
        };
        let (script, cluster) = source.draw(1)?;
        let path = name.unwrap_or_default().to_owned();
        let chaos = Some(source);
        let deny = self.deny.clone();
        Ok(LoadedScenario { path, script, cluster, chaos, platform, deny })
    }

    /// The files given with `--cluster`.
    pub fn files(&self) -> &[PathBuf] {
        &self.cluster
    }

    /// These arguments for a command that repeats a run of `loaded`, and that a report may show.
    pub fn repeating(&self, loaded: &LoadedScenario) -> Self {
        Self { import: self.import.without_secrets(&loaded.cluster), ..self.on(loaded.platform) }
    }

    /// These arguments as words of a shell command.
    pub fn words(&self) -> Vec<String> {
        let mut words = self.import.words();
        words.extend(self.deny.words());
        words.extend(self.platforms.iter().map(|platform| format!("--platform {platform}")));
        words.extend((!self.cluster.is_empty()).then(|| "--cluster".to_owned()));
        words.extend(self.cluster.iter().map(|file| quote(&file.to_string_lossy())));
        words
    }

    /// Warns if errors in the files of `cluster` mean that no run on it can pass. `scenario` names
    /// them if the command line does not.
    pub fn print_cluster_errors(&self, cluster: &Cluster, scenario: &str) {
        let rules: SortedSet<_> = cluster.simulated_errors().map(|finding| finding.rule).collect();
        if rules.is_empty() {
            return;
        }
        let mut words = self.import.without_secrets(cluster).words();
        let style = terminal::stderr_style();
        words.extend(self.cluster.iter().map(|file| quote(&file.to_string_lossy())));
        words.extend(self.cluster.is_empty().then(|| format!("{} --settings", quote(scenario))));
        let rules = rules.into_iter().collect::<Vec<_>>().join(", ");
        let words = words.join(" ");
        let text = format!("the cluster's files have errors ({rules}): no run on them passes\n");
        terminal::print_to_stderr(&format!(
            "{} {text}help: rehearsal check {words}\n",
            style.paint(Paint::Warning, "warning:")
        ));
    }
}

/// How the files of a cluster are read.
#[derive(Args, Clone, Debug, Default)]
pub struct ImportArgs {
    /// A variable in the files, as if exported in the shell; may be given several times
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_variable)]
    env: Vec<(String, String)>,
    /// If the files describe several Kafka clusters: the one with this node
    #[arg(long, value_name = "NODE")]
    only: Option<String>,
    /// If one `server.properties` stands for all brokers: their number
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=1_000))]
    brokers: Option<u16>,
    /// Whether `env` has no secrets.
    #[arg(skip)]
    is_masked: bool,
}

impl ImportArgs {
    pub fn options(&self) -> ImportOptions {
        let variables = self.env.iter().cloned().collect();
        ImportOptions { variables, only: self.only.clone(), brokers: self.brokers.map(usize::from) }
    }

    /// Masks the variables on which the simulation of `cluster` does not depend.
    pub fn without_secrets(&self, cluster: &Cluster) -> Self {
        let variable = |(name, _): &(String, String)| (name.clone(), shown_value(name, cluster));
        Self { env: self.env.iter().map(variable).collect(), is_masked: true, ..self.clone() }
    }

    pub fn words(&self) -> Vec<String> {
        let variable = |(name, value): &(String, String)| {
            let value = if self.is_masked { value.clone() } else { mask_value(name, value) };
            format!("--env {name}={}", quote(&value))
        };
        let only = self.only.iter().map(|node| format!("--only {}", quote(node)));
        let brokers = self.brokers.map(|count| format!("--brokers {count}"));
        self.env.iter().map(variable).chain(only).chain(brokers).collect()
    }
}

fn shown_value(variable: &str, cluster: &Cluster) -> String {
    cluster.import_options.variables.get(variable).map_or(MASK, String::as_str).to_owned()
}

/// The arguments of this process, with `--env` as after [`ImportArgs::without_secrets`].
pub fn arguments_for_reports(cluster: &Cluster) -> Vec<String> {
    let mut words: Vec<String> = Vec::new();
    for word in std::env::args() {
        let option = if word.starts_with("--env=") { "--env=" } else { "" };
        let is_variable = !option.is_empty() || words.last().is_some_and(|last| last == "--env");
        let variable = word[option.len()..].split_once('=').filter(|_| is_variable);
        words.push(match variable {
            Some((name, _)) => format!("{option}{name}={}", shown_value(name, cluster)),
            None => word,
        });
    }
    words
}

fn parse_variable(text: &str) -> Result<(String, String), String> {
    let (name, value) = text.split_once('=').ok_or("write it as in RELEASE=7.4.0")?;
    Ok((name.to_owned(), value.to_owned()))
}

/// Imports the files given with `--cluster`; `None` if there are none.
pub fn load_cluster(
    files: &[PathBuf],
    options: &ImportOptions,
) -> Result<Option<Cluster>, ScenarioError> {
    let is_scenario = |file: &&PathBuf| file.extension().is_some_and(|ending| ending == "toml");
    if let Some(file) = files.iter().find(is_scenario) {
        let name = file.display().to_string();
        let message = format!("`{name}` is a scenario, not a file of a cluster");
        return Err(ScenarioError::new(&name, message, ARGUMENT_ORDER));
    }
    if files.is_empty() { Ok(None) } else { Ok(Some(import_files_with(files, options)?)) }
}

/// Reads a scenario file or a library scenario, to run on `imported` or else on its own cluster.
pub fn load_scenario(
    name: &str,
    imported: Option<&Cluster>,
    options: &ImportOptions,
) -> Result<LoadedScenario, ScenarioError> {
    let script = scenario::parse(&read_text(name)?, name)?;
    let cluster = imported.map_or(TargetCluster::FromScenario, TargetCluster::from);
    let cluster = cluster.resolve_with(&script, options)?;
    let path = name.to_owned();
    Ok(LoadedScenario {
        path,
        script,
        cluster,
        chaos: None,
        platform: None,
        deny: DenyArgs::default(),
    })
}

/// Refuses to save a scenario whose cluster comes from a pipe.
pub fn check_saveable(files: &[PathBuf]) -> Result<(), ScenarioError> {
    let is_pipe = |file: &&PathBuf| file.as_os_str() == "-" || file.starts_with("/dev");
    let Some(file) = files.iter().find(is_pipe) else { return Ok(()) };
    let name = file.display().to_string();
    let message = format!("a saved scenario cannot read `{name}` again");
    Err(ScenarioError::new(&name, message, "save its text in a file first"))
}

/// Quotes a word for a POSIX shell.
pub fn quote(word: &str) -> String {
    shlex::try_quote(word).map_or_else(|_| word.to_owned(), std::borrow::Cow::into_owned)
}

/// Longer files are refused.
const SCENARIO_BYTES_MAX: usize = 1 << 20;

/// Reads a file, but not much more than is allowed: `/dev/zero` never ends.
fn read_start(path: &Path) -> std::io::Result<String> {
    let mut text = String::new();
    let file = std::fs::File::open(path)?;
    file.take(SCENARIO_BYTES_MAX as u64 + 1).read_to_string(&mut text)?;
    Ok(text)
}

/// Reads a file, or a scenario of the library.
pub fn read_text(name: &str) -> Result<String, ScenarioError> {
    let path = Path::new(name);
    let is_bare = !name.contains(['/', '\\']);
    let ending = path.extension().and_then(|ending| ending.to_str());
    let (message, help) = match read_start(path) {
        Ok(text) if text.len() > SCENARIO_BYTES_MAX => {
            let message = format!("`{name}` is longer than {} KiB", SCENARIO_BYTES_MAX >> 10);
            (message, "split it into several scenarios".to_owned())
        }
        Ok(_) if matches!(ending, Some("yml" | "yaml" | "cfg" | "properties")) => {
            let help = format!(
                "to see what it configures: rehearsal check {name}; to run a scenario on it: \
                 rehearsal run lose-the-leader --cluster {name}"
            );
            (format!("`{name}` is a file of a cluster, not a scenario"), help)
        }
        Ok(text) => return Ok(text),
        Err(error) => match library::find_scenario(name) {
            Some(scenario) => return Ok(scenario.source.to_owned()),
            None if path.is_dir() => {
                let help = format!("rehearsal run {}/*.toml", name.trim_end_matches('/'));
                (format!("`{name}` is a folder, not a scenario"), help)
            }
            None if error.kind() == ErrorKind::NotFound && is_bare => {
                let message = format!("there is no file and no scenario of the library `{name}`");
                (message, library::suggestion(name))
            }
            None => {
                let help = "`rehearsal library` shows the scenarios that come with this command";
                (format!("cannot read `{name}`: {error}"), help.to_owned())
            }
        },
    };
    Err(ScenarioError::new(name, message, &help))
}
