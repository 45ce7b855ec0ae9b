//! A scenario that a test can run.

use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use cluster::shell::quote;
use cluster::{Cluster, ImportOptions};
use report::run::{Run, Verdict};
use report::run_data;
use scenario::plan::{self, Plan};

use crate::build::Builder;
use crate::failure::{self, ScenarioFailure};
#[cfg(feature = "guests")]
use crate::guest_program::{GuestOutcome, GuestSpec, Net, add_guests};
use crate::seeds::seeds_to_run;
use crate::sim::Sim;
use crate::{ScenarioError, TargetCluster};
use explore::chaos::ChaosSource;
use explore::diagnosis;
use explore::parallel::STACK_SIZE;
use logging::Logger;
use runner::add_cluster_errors;
use runner::interactive::InteractiveRun;
use runner::{Engine, RunObserver};
use scenario::move_to_variant;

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
pub struct Scenario {
    pub(crate) scenario: scenario::Scenario,
    /// The path of the file, if the scenario was opened from one.
    path: Option<PathBuf>,
    pub(crate) target: TargetCluster,
    pub(crate) seeds: RangeInclusive<u64>,
    is_chaos: bool,
    /// Whether the commands of a scenario file may run.
    allows_commands: bool,
    pub(crate) import_options: ImportOptions,
    /// The engine is created late, because it depends on the cluster.
    #[cfg(feature = "apache")]
    apache: Option<apache::EngineOptions>,
    #[cfg(feature = "guests")]
    guests: Vec<GuestSpec>,
}

impl Scenario {
    /// Opens a scenario file.
    ///
    /// # Errors
    /// The file cannot be read or is invalid. All errors are reported with their locations.
    pub fn open(path: impl AsRef<Path>) -> Result<Self, ScenarioError> {
        let path = path.as_ref();
        let name = path.display().to_string();
        let text = std::fs::read_to_string(path).map_err(|error| {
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
    /// .cluster(cluster().zookeepers(3).brokers(3).kafka_version("2.5").topic(topic("orders").partitions(1)))
    /// .client(client("shop").does(produce("orders").rate(5)))
    /// .step(kill("kafka-*").id("down").at(secs(12)))
    /// .expect(outage("produce(shop)").begins(time_of("down")..=time_of("down") +
    /// secs(1)).never_ends())     .build()?;
    /// # drop(scenario);
    /// # Ok(())
    /// # }
    /// ```
    pub fn builder(name: &str) -> Builder {
        Builder::new(name).with_call_sites()
    }

    fn parse_named(text: &str, name: &str) -> Result<Self, ScenarioError> {
        Ok(Self::new(scenario::parse(text, name)?))
    }

    fn new(scenario: scenario::Scenario) -> Self {
        Self {
            path: None,
            target: TargetCluster::FromScenario,
            seeds: scenario.seed.map_or(1..=1, |seed| seed..=seed),
            is_chaos: false,
            allows_commands: false,
            import_options: ImportOptions::default(),
            #[cfg(feature = "apache")]
            apache: None,
            scenario,
            #[cfg(feature = "guests")]
            guests: Vec::new(),
        }
    }

    /// Returns an equivalent scenario file for the `rehearsal` command. It omits comments, as well
    /// as any cluster, seeds or guest programs set through other methods.
    pub fn to_toml(&self) -> String {
        self.scenario.to_toml()
    }

    /// Allows the commands in the `[application]` table of a file from [`Self::open`] to run.
    #[must_use]
    pub fn allow_commands(mut self) -> Self {
        self.allows_commands = true;
        self
    }

    /// Lets the application's dependencies and scripts reach a remote host, whose data they may
    /// change.
    #[must_use]
    pub fn allow_host(mut self, host: &str) -> Self {
        if let Some(application) = &mut self.scenario.application {
            application.value.allowed_hosts.push(host.to_owned());
        }
        self
    }

    /// Lets the scenario and its cluster files refer to files in a directory outside their project.
    #[must_use]
    pub fn allow_read(mut self, directory: impl Into<PathBuf>) -> Self {
        self.import_options.readable.push(directory.into());
        self
    }

    /// Runs the scenario on this cluster instead of its own. Accepts the paths of one or more
    /// cluster files. Errors in these files are reported when the scenario is run. Requires the
    /// feature `import`.
    #[must_use]
    pub fn on(mut self, cluster: impl Into<TargetCluster>) -> Self {
        self.target = cluster.into();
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
    #[must_use]
    pub fn seed(self, seed: u64) -> Self {
        self.seeds(seed..=seed)
    }

    /// Replaces the timeline with random faults generated from each seed. All invariants are
    /// checked, and so is every expectation that names no step. The other expectations are listed
    /// on stderr, and it is an error if there are only those. With an applicable expectation, one
    /// host or zone fails at a time.
    #[must_use]
    pub fn chaos(mut self) -> Self {
        self.is_chaos = true;
        self
    }

    /// Sets the range of seeds. The scenario runs once per seed. An empty range is reported as an
    /// error when the scenario is run.
    #[must_use]
    pub fn seeds(mut self, seeds: RangeInclusive<u64>) -> Self {
        self.seeds = seeds;
        self
    }

    /// Adds a guest program: async code on madsim's tokio-like API that runs as a node with this
    /// name. It starts together with the clients of the scenario, is killed and paused with its
    /// node, and is started again when the node is restarted. To use it in steps, the scenario must
    /// declare it (`guests = ["shop"]`).
    ///
    /// The run fails if the program panics or returns an error. If its return type is a `Result`,
    /// it must finish before the run ends.
    ///
    /// Use madsim's time, task and random number APIs ([`crate::guest`]). Any other source of
    /// nondeterminism makes runs unreproducible. See `scenarios/examples/health-check` for a
    /// complete test.
    #[cfg(feature = "guests")]
    #[must_use]
    pub fn guest<F, L>(mut self, name: &str, program: F) -> Self
    where
        F: Fn(Net) -> L + Send + Sync + 'static,
        L: Future<Output: GuestOutcome> + Send + 'static,
    {
        self.guests.retain(|guest| guest.name != name);
        self.guests.push(GuestSpec::new(name, program));
        if !self.scenario.guests.iter().any(|guest| guest.value == name) {
            self.scenario.guests.push(name.to_owned().into());
        }
        self
    }

    /// Runs the scenario with every seed, and returns all runs regardless of their verdicts.
    ///
    /// # Errors
    /// The cluster files or the seeds are invalid, or the scenario refers to something that does
    /// not exist in the cluster.
    pub fn run(&self) -> Result<Vec<Run>, ScenarioError> {
        let cluster = self.cluster()?;
        Ok(seeds_to_run(&self.seeds)?.map(|seed| self.run_on(&cluster, seed)).collect())
    }

    /// Runs the scenario with every seed and stops at the first failure.
    ///
    /// With more than one seed, each coverage point listed in `sometimes` must be reached by at
    /// least one run.
    ///
    /// # Errors
    /// The first run whose verdict is not [`Verdict::Pass`], or the reason why nothing could be
    /// run.
    pub fn holds(&self) -> Result<PassedRuns, ScenarioFailure> {
        let cluster = self.cluster()?;
        let mut runs = Vec::new();
        for seed in seeds_to_run(&self.seeds)? {
            let run = self.run_on(&cluster, seed);
            if run.verdict != Verdict::Pass {
                return Err(ScenarioFailure::new(run, self.command(seed), runs.len()));
            }
            runs.push(run);
        }

        let is_missing = |coverage_point: &str| {
            runs.iter()
                .all(|run| run.coverage_points.iter().all(|reached| reached != coverage_point))
        };
        match self
            .scenario
            .expect
            .sometimes
            .iter()
            .find(|coverage_point| runs.len() > 1 && is_missing(coverage_point))
        {
            Some(coverage_point) => {
                Err(ScenarioFailure::point_not_reached(coverage_point, runs.len()))
            }
            None => Ok(PassedRuns(runs)),
        }
    }

    /// Like [`Self::holds`], but panics with a description of the first failure and the commands
    /// that reproduce it.
    #[track_caller]
    pub fn assert_holds(&self) -> PassedRuns {
        // A closure would lose the caller's location from `#[track_caller]`.
        match self.holds() {
            Ok(runs) => runs,
            Err(failure) => panic!("{failure}"),
        }
    }

    /// Starts a run that the test controls step by step.
    ///
    /// ```
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// use rehearsal::Scenario;
    ///
    /// let scenario = Scenario::parse(r#"
    ///     name     = "stepping"
    ///     duration = "60s"
    ///     cluster  = { zookeeper = 3 }
    /// "#)?;
    /// let mut sim = scenario.start(1)?;
    /// sim.step_until(|state| state.has_quorum())?;
    /// let dead = sim.kill("zk.leader");
    /// sim.step_until(|state| {
    ///     state.has_quorum() && state.zookeeper_leader().as_ref() != dead.first()
    /// })?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The cluster files are invalid, or the scenario refers to something that does not exist in
    /// the cluster.
    pub fn start(&self, seed: u64) -> Result<Sim, ScenarioError> {
        let cluster = self.cluster()?;
        let run =
            self.interactive(&cluster, seed, failure::rerun_command(seed), Logger::for_test());
        Ok(Sim::new(run, self.scenario.clone(), cluster, seed))
    }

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
        if self.is_chaos && self.chaos_source(&cluster).scope()?.tests_no_expectation() {
            let message = "no expectation applies to random faults, because each one names a step";
            let help = "expect a limit on outages or no data loss, or remove the expectations";
            return Err(ScenarioError::in_file(&self.scenario.source.file, message).with_help(help));
        }
        if !self.runs_on_model() {
            self.engine(&cluster)?.prepare(&self.plan(&cluster, 1), &cluster)?;
        } else if self.scenario.apache.is_some() {
            let message = "this scenario was saved from a run on Apache's code";
            let help = "call `on_apache` (feature `apache`), or remove the [apache] table";
            return Err(ScenarioError::in_file(&self.scenario.source.file, message).with_help(help));
        }
        Ok(cluster)
    }

    fn run_on(&self, cluster: &Cluster, seed: u64) -> Run {
        // Determine the command and the logger on this thread, which has the name of the current
        // test and its `tracing` subscriber.
        let command = failure::rerun_command(seed);
        let logger = Logger::for_test();
        let mut run = with_large_stack(|| {
            let run = self.interactive(cluster, seed, command.clone(), logger).finish();
            // The HTML report includes a diagnosis. That needs extra runs, which must not execute
            // the test's guest programs or application again.
            let has_report = run.verdict == Verdict::Fail && run_data::recording(&run).is_some();
            if has_report && run.application.is_none() && !self.has_guests() && self.runs_on_model()
            {
                let plan = self.plan(cluster, seed);
                return diagnosis::run(&plan, cluster, &mut observer(&plan, command));
            }
            run
        });
        add_cluster_errors(&mut run, cluster);
        run
    }

    fn interactive(
        &self,
        cluster: &Cluster,
        seed: u64,
        command: String,
        logger: Option<Logger>,
    ) -> InteractiveRun {
        let plan = self.plan(cluster, seed);
        let observer = RunObserver { logger, ..observer(&plan, command) };
        let engine = self.engine(cluster).expect("the engine was created with the cluster");
        #[cfg(feature = "guests")]
        return InteractiveRun::on_engine(&engine, plan, cluster, observer, |nodes| {
            add_guests(&self.guests, cluster, seed, nodes)
        });
        #[cfg(not(feature = "guests"))]
        InteractiveRun::on_engine(&engine, plan, cluster, observer, |_| None)
    }

    fn runs_on_model(&self) -> bool {
        #[cfg(feature = "apache")]
        return self.apache.is_none();
        #[cfg(not(feature = "apache"))]
        true
    }

    #[cfg_attr(not(feature = "apache"), expect(unused_variables))]
    fn engine(&self, cluster: &Cluster) -> Result<Engine, ScenarioError> {
        #[cfg(feature = "apache")]
        if let Some(options) = self.apache.clone() {
            return Ok(apache::engine(options.for_scenario(&self.scenario, cluster)?)?);
        }
        Ok(Engine::Model)
    }

    fn chaos_source(&self, cluster: &Cluster) -> ChaosSource {
        ChaosSource::Scenario(Box::new(self.scenario.clone()), Box::new(cluster.clone()))
    }

    fn plan(&self, cluster: &Cluster, seed: u64) -> Plan {
        let generated = self.is_chaos.then(|| {
            let source = self.chaos_source(cluster);
            if seeds_to_run(&self.seeds).is_ok_and(|mut seeds| seeds.next() == Some(seed))
                && let Some(warning) = source.scope().ok().and_then(|scope| scope.warning())
            {
                eprintln!("warning: {warning}");
            }
            source
                .generate(seed)
                .unwrap_or_else(|error| {
                    panic!("seed {seed} generated an invalid scenario: {error}")
                })
                .0
        });
        plan::make_plan(generated.as_ref().unwrap_or(&self.scenario), cluster, seed)
    }

    fn has_guests(&self) -> bool {
        #[cfg(feature = "guests")]
        return !self.guests.is_empty();
        #[cfg(not(feature = "guests"))]
        false
    }

    /// The shell command that runs the scenario outside a test, if there is one.
    fn command(&self, seed: u64) -> Option<String> {
        if !self.scenario.guests.is_empty() || !self.runs_on_model() {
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
        if let Some(application) = &self.scenario.application {
            allowed += " --allow-commands";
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

fn observer(plan: &Plan, reproduce_command: String) -> RunObserver<'static> {
    let observer =
        RunObserver { reproduce_command, stops_at_memory_limit: true, ..RunObserver::default() };
    if failure::report_directory().is_some() { observer.with_report(plan) } else { observer }
}

/// Calls `run` on a thread with a stack large enough for unoptimised builds, because test threads
/// have a smaller one. Propagates panics.
fn with_large_stack<R: Send>(run: impl FnOnce() -> R + Send) -> R {
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().stack_size(STACK_SIZE).spawn_scoped(scope, run);
        let result = thread.expect("the OS can spawn a thread").join();
        result.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

/// Finishes a [`Builder`].
pub trait Build {
    /// Finishes the scenario.
    ///
    /// # Errors
    /// The scenario is invalid. Each error names the affected step, client or topic.
    fn build(&self) -> Result<Scenario, ScenarioError>;
}

impl Build for Builder {
    fn build(&self) -> Result<Scenario, ScenarioError> {
        let scenario = scenario::Scenario::try_from(self.clone())?;
        scenario.validate()?;
        Ok(Scenario::new(scenario))
    }
}

/// The runs of a scenario that passed, ordered by seed.
#[derive(Clone)]
pub struct PassedRuns(Vec<Run>);

impl std::ops::Deref for PassedRuns {
    type Target = [Run];

    fn deref(&self) -> &[Run] {
        &self.0
    }
}

/// Shows only the seeds, because the debug output of a run is too long.
impl std::fmt::Debug for PassedRuns {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let seeds: Vec<_> = self.0.iter().map(|run| run.seed).collect();
        write!(f, "passed with seeds {seeds:?}")
    }
}
