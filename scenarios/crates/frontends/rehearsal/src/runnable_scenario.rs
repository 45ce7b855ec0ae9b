//! A scenario that a test can run.

use std::ops::RangeInclusive;
use std::panic::Location;
use std::path::{Path, PathBuf};

use cluster::shell::quote;
use cluster::{Cluster, ImportOptions};
use explore::chaos::ChaosSource;
use logging::Logger;
use runner::Engine;
use scenario::selector::Selector;
use scenario::{ScenarioNames, move_to_variant};
use world::guests::CallPoint;

use crate::build::{Builder, RandomFaults};
use crate::guest_code::GuestCode;
use crate::test_case::{TestCase, test_name, warn};
use crate::{ScenarioError, TargetCluster};

/// A runnable scenario, loaded from a file, parsed from a string or built in Rust.
///
/// ```
/// # fn main() -> Result<(), rehearsal::ScenarioError> {
/// use rehearsal::Scenario;
///
/// let scenario = Scenario::parse(r#"
///     name     = "a-leader-dies"
///     duration = "20s"
///     cluster  = { zookeeper = 3 }
///     timeline = { steps = [{ id = "down", at = "5s", do = "kill", nodes = "zk.leader" }] }
///     expect   = { finally = ["zk.quorum", "zk.leader is not victims(down)"] }
/// "#)?;
/// scenario.seeds(1..=3).assert_holds();
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
#[must_use = "a scenario does nothing until it is run, for example with `assert_holds`"]
pub struct Scenario {
    pub(crate) scenario: scenario::Scenario,
    /// The path of the file, if the scenario was opened from one.
    path: Option<PathBuf>,
    pub(crate) target: TargetCluster,
    pub(crate) seeds: RangeInclusive<u64>,
    pub(crate) is_chaos: bool,
    /// Whether this is the result of `replay`.
    pub(crate) is_regression_test: bool,
    /// Whether `chaos_with` has replaced the `[chaos]` table.
    has_own_chaos: bool,
    /// Whether the commands of a scenario file may run.
    allows_commands: bool,
    pub(crate) import_options: ImportOptions,
    /// The engine is created late, because it depends on the cluster.
    #[cfg(feature = "apache")]
    apache: Option<apache::EngineOptions>,
    pub(crate) guests: GuestCode,
}

impl Scenario {
    /// Opens a scenario file.
    ///
    /// # Errors
    /// The file cannot be read or is invalid. All errors are reported with their locations.
    pub fn open(path: impl AsRef<Path>) -> Result<Self, ScenarioError> {
        let path = path.as_ref();
        let name = path.display().to_string();
        let text = cluster::text::read(path).map_err(|error| {
            let help = "relative paths in tests are resolved from the package root";
            ScenarioError::in_file(&name, format!("cannot read `{name}`: {error}")).with_help(help)
        })?;
        let scenario = Self::parse_named(&text, &name)?;
        Ok(Self { path: Some(path.to_path_buf()), ..scenario })
    }

    /// Parses a scenario from a string in the format of scenario files.
    ///
    /// # Errors
    /// The scenario is invalid. All errors are reported with their locations.
    pub fn parse(text: &str) -> Result<Self, ScenarioError> {
        Self::parse_named(text, "scenario")
    }

    /// Starts building a scenario with this name in Rust.
    ///
    /// ```
    /// # fn main() -> Result<(), rehearsal::ScenarioError> {
    /// use rehearsal::Scenario;
    /// use rehearsal::build::*;
    ///
    /// let scenario = Scenario::builder("orders-survive-a-broker")
    ///     .duration(secs(30))
    ///     .cluster(cluster().zookeepers(3).brokers(3).kafka_version("2.5").topic(topic("orders")))
    ///     .client(client("shop").does(produce("orders").rate(5)))
    ///     .step(kill(brokers()).at(secs(12)))
    ///     .expect(outage("produce(shop)").begins(secs(12)..=secs(13)).never_ends())
    ///     .build()?;
    /// # drop(scenario);
    /// # Ok(())
    /// # }
    /// ```
    pub fn builder(name: &str) -> Builder {
        Builder::new(name)
    }

    fn parse_named(text: &str, name: &str) -> Result<Self, ScenarioError> {
        Ok(Self::new(scenario::parse(text, name)?))
    }

    pub(crate) fn new(scenario: scenario::Scenario) -> Self {
        Self {
            path: None,
            target: TargetCluster::FromScenario,
            seeds: scenario.seed.map_or(1..=1, |seed| seed..=seed),
            is_chaos: false,
            is_regression_test: false,
            has_own_chaos: false,
            allows_commands: false,
            import_options: ImportOptions::default(),
            #[cfg(feature = "apache")]
            apache: None,
            scenario,
            guests: GuestCode::default(),
        }
    }

    /// Returns an equivalent scenario file for the `rehearsal` command. It omits comments and
    /// secrets, and any cluster, seeds or guest programs set through other methods.
    pub fn to_toml(&self) -> String {
        self.scenario.to_toml()
    }

    /// Allows the commands in the `[application]` table of a file from [`Self::open`] to run.
    pub fn allow_commands(mut self) -> Self {
        self.allows_commands = true;
        self
    }

    /// Lets the application's dependencies and scripts reach a remote host, whose data they may
    /// change.
    pub fn allow_host(mut self, host: &str) -> Self {
        if let Some(application) = &mut self.scenario.application {
            application.value.allowed_hosts.push(host.to_owned());
        }
        self
    }

    /// Lets the scenario and its cluster files refer to files in a directory outside their project.
    pub fn allow_read(mut self, directory: impl Into<PathBuf>) -> Self {
        self.import_options.readable.push(directory.into());
        self.yield_to_target()
    }

    /// Runs the scenario on this cluster instead of its own. Accepts the paths of one or more
    /// cluster files, whose topics and settings replace those of the scenario. Errors in these
    /// files are reported when the scenario is run. Requires the feature `import`.
    pub fn on(mut self, cluster: impl Into<TargetCluster>) -> Self {
        self.target = cluster.into();
        self.yield_to_target()
    }

    fn yield_to_target(mut self) -> Self {
        if let Ok(Some(imported)) = self.target.import(&self.scenario, &self.import_options) {
            self.scenario.yield_to(&imported);
        }
        self
    }

    /// Switches the cluster to another Kafka version and mode, such as `4.1-kraft`. The scenario's
    /// expectations still apply.
    ///
    /// # Errors
    /// The version is unknown, or the scenario uses a feature that it does not support.
    pub fn on_kafka(mut self, name: &str) -> Result<Self, ScenarioError> {
        let unknown = |help: String| {
            ScenarioError::in_setup(format!("unknown Kafka version `{name}`")).with_help(help)
        };
        let kafka_variant = name.parse().map_err(unknown)?;
        self.scenario = move_to_variant(&self.scenario, &self.cluster()?, kafka_variant)?;
        Ok(self)
    }

    /// Runs Apache Kafka's own servers and Java clients instead of the model, like
    /// `--engine apache`. This needs x86-64 Linux, a JDK and Maven. A saved run provides the
    /// defaults for `options`.
    ///
    /// # Errors
    /// The platform is not supported. Other missing prerequisites are reported when the scenario
    /// is run.
    #[cfg(feature = "apache")]
    pub fn on_apache(mut self, options: apache::EngineOptions) -> Result<Self, ScenarioError> {
        apache::engine(options.clone())?;
        self.apache = Some(options);
        Ok(self)
    }

    /// Sets the seed, which is 1 by default. The environment variables `REHEARSAL_SEED=17` and
    /// `REHEARSAL_SEEDS=1..50` take precedence.
    pub fn seed(self, seed: u64) -> Self {
        self.seeds(seed..=seed)
    }

    /// Replaces the timeline with random faults generated from each seed. All invariants are
    /// checked, and so is every expectation that names no step. The other expectations are listed
    /// on stderr, and it is an error if there are only those. With an applicable expectation, one
    /// host or zone fails at a time. The faults and the recovery determine the length of a run,
    /// which is usually several minutes, whatever the `duration`.
    ///
    /// With guests, the `duration` stays, and all faults begin and end in its first half. They hit
    /// any number of guest servers, and one node of the cluster at a time. Some wait for a call of a
    /// guest, as in `search`.
    pub fn chaos(mut self) -> Self {
        self.is_chaos = true;
        self
    }

    /// Like [`Self::chaos`], with other kinds of faults or fewer targets.
    ///
    /// # Errors
    /// The selector of the targets is invalid.
    #[track_caller]
    pub fn chaos_with(mut self, faults: RandomFaults) -> Result<Self, ScenarioError> {
        match faults.try_into() {
            Ok(section) => self.scenario.chaos = Some(section),
            Err(error) => return Err(ScenarioError::at_caller(error)),
        }

        self.has_own_chaos = true;
        Ok(self.chaos())
    }

    /// Sets the range of seeds. The scenario runs once per seed. An empty range is reported as an
    /// error when the scenario is run.
    pub fn seeds(mut self, seeds: RangeInclusive<u64>) -> Self {
        self.seeds = seeds;
        self
    }

    /// Opens a scenario file that runs with this scenario's guests and checks. Use it to turn
    /// the shrunk scenario of a failure into a regression test. That is inconclusive if a step
    /// waits for a call that the code no longer makes.
    ///
    /// # Errors
    /// The errors of [`Self::open`], or the file lacks one of this scenario's expectations.
    pub fn replay(&self, path: impl AsRef<Path>) -> Result<Self, ScenarioError> {
        let mut file = Self::open(path)?;
        let saved = file.scenario.expect.claims();
        let claims = self.scenario.expect.claims();
        if let Some(claim) = claims.iter().find(|claim| !saved.contains(claim)) {
            let message = format!("the file does not expect `{claim}`, so it would not be checked");
            let help = "add it to the file's [expect] table, or remove it from this test";
            return Err(ScenarioError::in_file(&file.scenario.source.file, message).with_help(help));
        }
        if let Some((saved, own)) =
            file.scenario.application.as_mut().zip(self.scenario.application.as_ref())
        {
            own.results.check_closure.iter().for_each(|check| saved.value.results.add_check(check));
        }
        Ok(Self { guests: self.guests.clone(), is_regression_test: true, ..file })
    }

    /// Resolves the cluster, and checks that the scenario can run on it.
    pub(crate) fn cluster(&self) -> Result<Cluster, ScenarioError> {
        if self.scenario.application.is_some() && !cfg!(feature = "application") {
            let message = "running an application requires the feature `application`";
            let help =
                "add `features = [\"application\"]` to the `rehearsal` dependency in Cargo.toml";
            return Err(ScenarioError::in_setup(message).with_help(help));
        }
        if self.path.is_some() && !self.allows_commands {
            self.scenario.reject_commands("if you trust the file, call `allow_commands()`")?;
        }
        let cluster = self.target.resolve_with(&self.scenario, &self.import_options)?;
        self.check_guests()?;
        if self.is_chaos {
            let scope = self.chaos_source(&cluster).scope()?;
            if scope.tests_no_expectation() {
                let message =
                    "no expectation applies to random faults, because each one names a step";
                let help = "expect a limit on outages or no data loss, or remove the expectations";
                return Err(
                    ScenarioError::in_file(&self.scenario.source.file, message).with_help(help)
                );
            }
            if let Some(warning) = scope.warning() {
                warn(&warning);
            }
        }
        if !self.runs_on_model() {
            let case = self.test_case(&cluster, &[], 1)?;
            case.engine.prepare(case.case().plan(), &cluster)?;
        } else if self.scenario.apache.is_some() {
            let message = "this scenario was saved from a run on Apache's code";
            let help = "call `on_apache` (feature `apache`), or remove the [apache] table";
            return Err(ScenarioError::in_file(&self.scenario.source.file, message).with_help(help));
        }
        Ok(cluster)
    }

    fn check_guests(&self) -> Result<(), ScenarioError> {
        if self.guests.engine().is_none() {
            return Ok(());
        }
        let declared = Vec::from_iter(self.scenario.guests.iter().map(|guest| &guest.value));
        let programs = [self.guests.servers(), self.guests.clients()].concat();
        let message = if programs.is_empty() {
            "a `final_check` needs a guest".to_owned()
        } else if let Some(name) = programs.iter().find(|name| !declared.contains(name)) {
            format!("the file does not list `{name}` in `guests`")
        } else if self.scenario.expect.recovery.is_some() {
            "`recovers` cannot tell whether a guest has recovered; test that in a `guest_client`"
                .to_owned()
        } else if self.scenario.application.is_some() {
            "a scenario cannot have both guests and an application".to_owned()
        } else {
            return Ok(());
        };
        Err(ScenarioError::in_setup(message))
    }

    /// The calls of guests at which this scenario's random faults are aimed.
    #[track_caller]
    #[cfg_attr(not(feature = "guests"), expect(unused_variables))]
    pub(crate) fn calls(&self, cluster: &Cluster) -> Result<Vec<CallPoint>, ScenarioError> {
        #[cfg(feature = "guests")]
        if self.is_chaos && self.guests.engine().is_some() {
            return self.calls_of_guests(cluster);
        }
        Ok(Vec::new())
    }

    /// `calls` is the result of [`Self::calls`].
    #[track_caller]
    pub(crate) fn test_case(
        &self,
        cluster: &Cluster,
        calls: &[CallPoint],
        seed: u64,
    ) -> Result<TestCase, ScenarioError> {
        let scenario = if self.is_chaos {
            self.chaos_source(cluster).generate_with_calls(seed, calls)?.0
        } else {
            self.scenario.clone()
        };
        self.test_case_of(scenario, cluster, seed)
    }

    /// Runs another timeline with this scenario's code.
    #[track_caller]
    pub(crate) fn test_case_of(
        &self,
        scenario: scenario::Scenario,
        cluster: &Cluster,
        seed: u64,
    ) -> Result<TestCase, ScenarioError> {
        Ok(TestCase {
            scenario,
            is_chaos: self.is_chaos,
            cluster: cluster.clone(),
            cluster_files: match &self.target {
                TargetCluster::Files(files) => files.clone(),
                _ => Vec::new(),
            },
            engine: self.engine(cluster)?,
            seed,
            caller: Location::caller(),
            test: test_name(),
            shell_command: self.command(seed),
            // Only the test's own thread has its `tracing` subscriber.
            logger: Logger::for_test(),
        })
    }

    fn runs_on_model(&self) -> bool {
        #[cfg(feature = "apache")]
        return self.apache.is_none();
        #[cfg(not(feature = "apache"))]
        true
    }

    pub(crate) fn engine(&self, cluster: &Cluster) -> Result<Engine, ScenarioError> {
        let engine = self.engine_without_application(cluster)?;
        #[cfg(feature = "application")]
        if self.scenario.application.is_some() {
            return Ok(engine.with_user_code(::application::ApplicationOptions::default()));
        }
        Ok(engine)
    }

    #[cfg_attr(not(feature = "apache"), expect(unused_variables))]
    fn engine_without_application(&self, cluster: &Cluster) -> Result<Engine, ScenarioError> {
        #[cfg(feature = "apache")]
        if let Some(options) = self.apache.clone() {
            return Ok(apache::engine(options.for_scenario(&self.scenario, cluster)?)?);
        }
        Ok(self.guests.engine().unwrap_or_default())
    }

    fn chaos_source(&self, cluster: &Cluster) -> ChaosSource {
        let mut scenario = self.scenario.clone();
        if !self.guests.clients().is_empty() {
            // A workload must finish, so it is not a target by default.
            let mut targets = self.guests.servers();
            targets.extend(ScenarioNames::new(&scenario, cluster).cluster_nodes().cloned());
            scenario.chaos.get_or_insert_default().nodes.get_or_insert(Selector::nodes(targets));
        }
        ChaosSource::Scenario(Box::new(scenario), Box::new(cluster.clone()))
    }

    /// The shell command that runs the scenario outside a test, if there is one.
    fn command(&self, seed: u64) -> Option<String> {
        if !self.scenario.guests.is_empty() || !self.runs_on_model() || self.has_own_chaos {
            return None;
        }

        let file = quote(&self.path.as_ref()?.to_string_lossy());
        let cluster = match &self.target {
            TargetCluster::FromScenario => String::new(),
            TargetCluster::Files(files) => {
                let files = files.iter().map(|file| format!(" {}", quote(&file.to_string_lossy())));
                format!(" --cluster{}", files.collect::<String>())
            }
            TargetCluster::Cluster(_) => return None,
        };
        let chaos = if self.is_chaos { " --chaos" } else { "" };
        let kafka_variant = self.scenario.cluster_section.kafka_variant;
        let kafka_variant =
            kafka_variant.map(|name| format!(" --kafka-version {name}")).unwrap_or_default();

        let mut allowed = String::new();
        if self.scenario.commands().is_some() {
            allowed += " --allow-commands";
        }
        if let Some(application) = &self.scenario.application {
            for host in &application.allowed_hosts {
                allowed += &format!(" --allow-host {}", quote(host));
            }
        }
        for directory in &self.import_options.readable {
            allowed += &format!(" --allow-read {}", quote(&directory.to_string_lossy()));
        }
        Some(format!("rehearsal run {file}{chaos} --seed {seed}{kafka_variant}{allowed}{cluster}"))
    }
}
