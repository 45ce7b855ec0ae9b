//! `rehearsal test`: runs the user's application under injected faults and verifies its results.

use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use clap::{Arg, Args, ValueHint};
use cluster::Cluster;
use cluster::shell::{self, quote};
use explore::search::{self, Cancellation, SearchOptions};
use render::search::Search;
use report::run::Verdict;
use report::run_data;
use scenario::application::{Application, ApplicationOverrides};
use scenario::application_io::Sample;
use scenario::application_secrets::Secrets;
use scenario::target_cluster::{cluster_files, import_options};
use scenario::{Scenario, TargetCluster, move_to_variant};

use crate::ci_reports::{CiReportArgs, CiReports};
use crate::diagnostics::exit_of;
use crate::engine_args::{EngineArgs, EngineName};
use crate::error::{CommandError, OutputError};
use crate::json::ObjectType;
use crate::library::is_toml;
use crate::load::{self, HostArgs, ImportArgs};
use crate::options::{DenyArgs, JobsArgs, KafkaVersionArgs};
use crate::output::{Kind, OutputArgs, OutputTarget, Outputs};
use crate::terminal::{self, Exit};
use crate::{progress, signals};

const EXAMPLES: &str = "\
Examples:
  # Test a processor. Fault-free runs determine which results it must produce
  rehearsal test --input orders -- python shop.py

  # Test a consumer that writes to PostgreSQL, with its options in a file
  rehearsal test accounts.toml -- python accounts.py

  # Test an HTTP endpoint that produces
  rehearsal test --http-input 'POST :8080/orders' -- node checkout.js

  # Test a producer that prints `rehearsal: sent KEY` for each successful send
  rehearsal test --output clicks -- ./tracker {bootstrap}

The broker addresses are passed in the KAFKA_BOOTSTRAP_SERVERS environment
variable, and replace {bootstrap} in the command. Other Kafka addresses also
lead to the simulated cluster.";

const SHORT_EXAMPLES: &str = "\
Examples:
  rehearsal test --input orders -- python shop.py

--help lists more options. The contract and rare ones go in an options file.";

/// The arguments that `-h` shows.
const COMMON_ARGUMENTS: [&str; 13] = [
    "files",
    "command",
    "input",
    "http_input",
    "samples",
    "schema",
    "dependencies",
    "postgres_template",
    "results",
    "output",
    "dead_letters",
    "guarantee",
    "check",
];

const ENV_HELP: &str =
    "Set a variable for the application, --reset, --results and the cluster files. Can be repeated";

/// The maximum number of names to try for the default failure file.
const FAILURE_FILES_MAX: u32 = 100;

const SCRIPT_EXTENSIONS: [&str; 6] = ["py", "js", "mjs", "jar", "java", "sh"];

fn shorten_help(argument: Arg) -> Arg {
    let is_common = COMMON_ARGUMENTS.contains(&argument.get_id().as_str());
    argument.hide_short_help(!is_common)
}

#[derive(Args, Debug)]
#[command(after_help = SHORT_EXAMPLES, after_long_help = EXAMPLES)]
#[command(mut_args = shorten_help, mut_arg("env", |option| option.help(ENV_HELP)))]
pub struct TestArgs {
    /// Scenario, or options file and cluster files
    #[arg(value_name = "FILE", value_hint = ValueHint::FilePath)]
    files: Vec<PathBuf>,
    /// Command that starts the application, with its arguments
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<String>,
    /// Seed to run [default: the seed of a saved run, otherwise 1]
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    #[command(flatten)]
    kafka_version: KafkaVersionArgs,
    /// The code that the cluster runs [default: the engine of a saved run, otherwise model]
    #[arg(long, value_name = "ENGINE")]
    engine: Option<EngineName>,
    /// With `--engine apache`: load classes from the jars in this directory first, to test a patch
    #[arg(long, value_name = "DIR", value_hint = ValueHint::DirPath)]
    jars: Option<PathBuf>,
    /// Stop the test after this time [default: 20m, or 2h on the Apache engine]
    #[arg(long, value_name = "TIME", value_parser = what_if::parse_duration)]
    time_limit: Option<machine::Duration>,
    /// Maximum number of injection points to test
    #[arg(long, value_name = "N")]
    points: Option<usize>,
    /// Skip injection points whose title contains this text. Can be repeated
    #[arg(long, value_name = "TEXT")]
    skip: Vec<String>,
    /// Start every process of the application from scratch instead of from a snapshot
    #[arg(long)]
    cold_start: bool,
    #[command(flatten)]
    deny: DenyArgs,
    #[command(flatten)]
    jobs: JobsArgs,
    #[command(flatten)]
    import: ImportArgs,
    #[command(flatten)]
    hosts: HostArgs,
    #[command(flatten)]
    application: ApplicationArgs,
    /// List every tested injection point
    #[arg(long, short, help_heading = "Output")]
    verbose: bool,
    /// Print results and errors as JSON, one object per line
    #[arg(long, help_heading = "Output")]
    json: bool,
    /// Write an HTML report of the run that determined the verdict, including the application's
    /// output
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = "Output")]
    html: Option<PathBuf>,
    /// Save the run that determined the verdict as a scenario [default on failure:
    /// NAME.failure.toml]
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = "Output")]
    save: Option<PathBuf>,
    #[command(flatten)]
    reports: CiReportArgs,
    #[command(flatten)]
    output_files: OutputArgs,
}

impl TestArgs {
    /// This command's `--cold-start` applies to the application, and not to the brokers.
    fn engine_args(&self) -> EngineArgs {
        EngineArgs { engine: self.engine, jars: self.jars.clone(), ..EngineArgs::default() }
    }
}

#[derive(Args, Debug)]
#[command(next_help_heading = "Application")]
struct ApplicationArgs {
    /// Topic to fill with numbered records
    ///
    /// Can be repeated
    #[arg(long, value_name = "TOPIC")]
    input: Vec<String>,
    /// Send requests instead: 'POST :8080/orders'
    #[arg(long, value_name = "REQUEST")]
    http_input: Option<String>,
    /// Service to allow, such as http://pay:80=stub
    ///
    /// postgres://, http://, registry:// or tcp://, and HOST:PORT. Append =HOST:PORT to redirect
    /// it, or =stub for HTTP. Can be repeated
    #[arg(long = "dependency", value_name = "URL")]
    dependencies: Vec<String>,
    /// Database to clone for each run
    ///
    /// postgres://USER@HOST:PORT/DATABASE
    #[arg(long, value_name = "URL")]
    postgres_template: Option<String>,
    /// Command that prints one stored result per line
    ///
    /// Can be repeated
    #[arg(long, value_name = "COMMAND")]
    results: Vec<String>,
    /// Topic that must receive results
    #[arg(long, value_name = "TOPIC")]
    output: Option<String>,
    /// Topic whose records replace an input's results
    #[arg(long, value_name = "TOPIC")]
    dead_letters: Option<String>,
    /// at-least-once (default) or exactly-once
    #[arg(long, value_name = "GUARANTEE", value_parser = ["at-least-once", "exactly-once"])]
    #[arg(hide_possible_values = true)]
    guarantee: Option<String>,
    /// Command that judges the results, given as JSON
    #[arg(long, value_name = "COMMAND")]
    check: Option<String>,
    /// Also verify that the application preserves the order within each partition
    #[arg(long)]
    in_order: bool,
    /// Input values, one per line, with {id} in them
    ///
    /// Can be repeated
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    samples: Vec<PathBuf>,
    /// A file whose bytes are one input value. Can be repeated
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    binary_sample: Vec<PathBuf>,
    /// Encode them with an .avsc or .proto file
    ///
    /// Use FILE.proto#Message to select a message, or FILE.json for a JSON Schema
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    schema: Option<String>,
    /// Make one input malformed
    #[arg(long)]
    malformed: bool,
    /// Number of input records, not counting one final record per partition [default: 240]
    #[arg(long, value_name = "N")]
    records: Option<u64>,
    /// Number of application instances to run concurrently [default: 1]
    #[arg(long, value_name = "N")]
    instances: Option<u32>,
    /// Clock that the application runs on. `real` works with any program, but disables the sandbox,
    /// so the program can reach real clusters and databases [default: simulated]
    #[arg(long, value_name = "CLOCK", value_parser = ["simulated", "real"])]
    clock: Option<String>,
    /// Maximum time without progress after the faults end [default: 120s]
    #[arg(long, value_name = "TIME", value_parser = what_if::parse_duration)]
    recovers_within: Option<machine::Duration>,
    /// Shell command to run before each run, for example to empty a database. Like the application,
    /// it changes only private copies of files
    #[arg(long, value_name = "COMMAND")]
    reset: Option<String>,
    /// Name of the application in steps and reports [default: derived from its file name]
    #[arg(long, value_name = "NAME")]
    name: Option<String>,
}

impl ApplicationArgs {
    /// Overrides the application settings that were given on the command line.
    fn apply(&self, command: &[String], samples: &[Sample], application: &mut Application) {
        fn replace<T: Clone, U: From<T>>(setting: &mut U, option: &Option<T>) {
            if let Some(value) = option {
                *setting = value.clone().into();
            }
        }

        if !command.is_empty() {
            application.process.command = command.to_vec();
        }
        replace(&mut application.input.topic, &self.input.first().cloned());
        replace(&mut application.results.output, &self.output);
        replace(&mut application.results.dead_letters, &self.dead_letters);
        if let Some(guarantee) = &self.guarantee {
            application.results.is_exactly_once = guarantee == "exactly-once";
        }
        application.results.is_in_order |= self.in_order;
        if self.check.is_some() {
            application.results.contract.get_or_insert_default().check.clone_from(&self.check);
        }

        if !samples.is_empty() {
            application.input.samples = samples.to_vec();
        }
        for topic in &self.input {
            application.input.add_topic(topic);
        }

        replace(&mut application.input.http, &self.http_input);
        replace(&mut application.input.schema, &self.schema);
        application.process.dependencies.extend_from_slice(&self.dependencies);
        application.results.commands.extend_from_slice(&self.results);
        application.input.has_malformed_record |= self.malformed;
        replace(&mut application.input.records, &self.records);
        replace(&mut application.process.instances, &self.instances);
        if let Some(clock) = &self.clock {
            application.process.has_real_clock = clock == "real";
        }
        replace(&mut application.results.recovers_within, &self.recovers_within);
        replace(&mut application.process.reset, &self.reset);
        replace(&mut application.process.postgres_template, &self.postgres_template);
    }
}

/// Converts a binary value to a template. `{id}` would change the length of an encoded string, so
/// the first id stands for it.
fn binary_template(mut bytes: &[u8]) -> String {
    let placeholder = application::FIRST_INPUT_ID.to_string();
    let mut template = "{hex:".to_owned();
    while let [byte, rest @ ..] = bytes {
        if let Some(rest) = bytes.strip_prefix(placeholder.as_bytes()) {
            template += "}{id}{hex:";
            bytes = rest;
        } else {
            template += &format!("{byte:02x}");
            bytes = rest;
        }
    }
    template + "}"
}

fn read_samples(path: &Path) -> Result<Vec<Sample>, CommandError> {
    let name = path.display().to_string();
    let help = "expected a text file with one value per line, such as {\"order\": {id}, \"total\": 5}. \
         For a binary value, use --binary-sample";
    let error = |why: String| {
        CommandError::unusable_file(&name, format!("cannot use `{name}`: {why}"), Some(help))
    };

    let text = cluster::text::Reader::EXACT.read(path).map_err(|why| error(why.to_string()))?;
    if let Some(index) = text.lines().position(|line| line.contains(is_binary)) {
        return Err(error(format!("line {} has a control character", index + 1)));
    }

    // A formatted JSON document is one value. Its placeholders may stand for numbers.
    let filled_in =
        text.replace("{id}", "1").replace("{n}", "1").replace("{key}", "1").replace("{round}", "1");
    if serde_json::from_str::<serde_json::Value>(&filled_in).is_ok() {
        return Ok(vec![text.trim().into()]);
    }

    let samples: Vec<_> =
        text.lines().filter(|line| !line.trim().is_empty()).map(Sample::from).collect();
    if samples.is_empty() { Err(error("the file is empty".to_owned())) } else { Ok(samples) }
}

fn is_binary(letter: char) -> bool {
    letter < ' ' && !"\t\n\r".contains(letter)
}

fn is_script(path: &Path) -> bool {
    let extension = path.extension().and_then(|extension| extension.to_str());
    extension.is_some_and(|extension| SCRIPT_EXTENSIONS.contains(&extension))
}

/// Derives the application name from its command: `shop` for `python shop.py` or `./shop`. Falls
/// back to `app`.
fn name_of(command: &[String]) -> String {
    let mut paths = command.iter().map(Path::new);
    let script = paths.clone().find(|path| is_script(path));
    let module = paths.clone().skip_while(|word| *word != "-m").nth(1);
    let program = paths.next().filter(|path| path.is_file());
    let file = script.or(module).or(program);
    let stem = file.and_then(Path::file_stem).and_then(|stem| stem.to_str()).unwrap_or_default();
    let name = stem.replace('_', "-").to_lowercase();
    let is_usable = name
        .split('-')
        .all(|word| !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_lowercase()))
        && !["start", "kafka", "controller", "clients"].contains(&name.as_str());
    if is_usable { name } else { "app".to_owned() }
}

pub fn test(args: &TestArgs) -> Exit {
    exit_of(search_and_report(args))
}

fn load(args: &TestArgs) -> Result<(Scenario, TargetCluster), CommandError> {
    let mut samples = Vec::new();
    for path in &args.application.samples {
        samples.extend(read_samples(path)?);
    }
    for path in &args.application.binary_sample {
        let bytes = std::fs::read(path).map_err(|cause| CommandError::Read {
            file: path.display().to_string(),
            cause: cause.into(),
            help: None,
        })?;
        samples.push(binary_template(&bytes).into());
    }
    let apply = &|application: &mut Application| {
        args.application.apply(&args.command, &samples, application);
        let variables = args.import.options().variables.into_iter();
        application.process.env.extend(variables.map(|(name, value)| format!("{name}={value}")));
    };
    let default_name = &args.application.name.clone().unwrap_or_else(|| name_of(&args.command));
    let mut target = TargetCluster::FromScenario;
    let overrides = ApplicationOverrides { default_name, apply };

    // The first file may hold only application options, with cluster files after it.
    let mut files = &args.files[..];
    let mut options = None;
    if let [first, rest @ ..] = files
        && is_toml(first)
    {
        let name = first.to_string_lossy();
        options = scenario::parse_application_options(&load::read_text(&name)?, &name, overrides)
            .transpose()?;
        if options.is_some() {
            files = rest;
        }
    }

    let ApplicationArgs { input, http_input, output, .. } = &args.application;
    let has_work = !input.is_empty() || http_input.is_some() || output.is_some();
    let scenario = match files {
        // A name that has no extension and is not a file is a built-in scenario.
        [file]
            if options.is_none()
                && file.extension().map_or(!file.exists(), |extension| extension == "toml") =>
        {
            let name = file.to_string_lossy();
            let source = load::read_text(&name)?;
            let scenario = scenario::parse_with_application(&source, &name, overrides)?;
            let section = &scenario.cluster_section;
            let options = import_options(&scenario, &args.import.options());
            let imported = load::load_cluster(&cluster_files(section, &name), &options)?;
            target = imported.map_or(target, TargetCluster::from);
            scenario
        }
        _ if options.is_none() && (args.command.is_empty() || !has_work) => {
            let message = "a test requires a command and one of --input, --http-input and --output";
            let help = "rehearsal test --input orders --output invoices -- python shop.py";
            return Err(CommandError::usage(message, help));
        }
        files => {
            if args.save.is_some() {
                load::check_saveable(files)?;
            }
            let imported = load::load_cluster(files, &args.import.options())?;
            let application = options.unwrap_or_else(|| {
                let mut application = Application::new(default_name);
                apply(&mut application);
                application
            });
            let scenario = search::default_scenario(application, files, imported.as_ref())?;
            target = imported.map_or(target, TargetCluster::from);
            scenario
        }
    };

    let Some(requested) = args.kafka_version.requested() else { return Ok((scenario, target)) };
    let mut scenario = move_to_variant(&scenario, &target.resolve(&scenario)?, requested.variant)?;
    scenario.source.request_kafka(&requested.number, requested.variant.version);
    Ok((scenario, target))
}

/// A missing program is invalid input, like a missing file.
fn check_program_exists(scenario: &Scenario) -> Result<(), CommandError> {
    let program =
        scenario.application.as_ref().and_then(|application| application.process.command.first());
    // A placeholder such as `{env:NAME}` is only replaced when the program starts.
    let Some(program) = program.filter(|program| !program.contains('{')) else { return Ok(()) };
    let search_path = std::env::var_os("PATH").unwrap_or_default();
    let mut directories = std::env::split_paths(&search_path);
    if Path::new(program).exists() || directories.any(|directory| directory.join(program).exists())
    {
        return Ok(());
    }
    let message = format!("the program `{program}` was not found");
    Err(CommandError::usage(message, "specify its path, or add its directory to PATH"))
}

struct TestFiles {
    outputs: Outputs,
    reports: CiReports,
    save: Option<OutputTarget>,
    html: Option<OutputTarget>,
}

impl TestFiles {
    fn open(args: &TestArgs, mut inputs: Vec<PathBuf>) -> Result<Self, OutputError> {
        let ApplicationArgs { samples, binary_sample, .. } = &args.application;
        inputs.extend(args.files.iter().chain(samples).chain(binary_sample).cloned());
        let mut outputs = Outputs::new(args.output_files, inputs).with_json(args.json);
        Ok(Self {
            reports: args.reports.open(&mut outputs)?,
            save: outputs.optional(args.save.as_deref(), Kind::Scenario)?,
            html: outputs.optional(args.html.as_deref(), Kind::Html)?,
            outputs,
        })
    }

    /// Returns `NAME.failure.toml`, or `NAME.failure-2.toml` and so on if that file must not be
    /// overwritten.
    fn default_failure_file(&mut self, name: &str) -> Result<OutputTarget, OutputError> {
        let directory = Path::new("");
        let first =
            self.outputs.file_in(directory, &format!("{name}.failure.toml"), Kind::Scenario);
        if first.is_err() {
            for number in 2..=FAILURE_FILES_MAX {
                let numbered = format!("{name}.failure-{number}.toml");
                if let Ok(file) = self.outputs.file_in(directory, &numbered, Kind::Scenario) {
                    return Ok(file);
                }
            }
        }
        first
    }
}

fn search_and_report(args: &TestArgs) -> Result<Exit, CommandError> {
    let mut inputs = Vec::new();
    let loaded = load(args).and_then(|(scenario, target)| {
        inputs = load::indirect_inputs(&scenario, &target.resolve(&scenario)?);
        Ok((scenario, target))
    });
    // The outputs are opened even if loading fails, which clears the reports of an earlier command.
    let files = TestFiles::open(args, inputs);
    let (mut scenario, target) = loaded?;
    let files = files?;

    check_program_exists(&scenario)?;
    args.hosts.apply(&mut scenario)?;
    scenario.cluster_section.ignore_settings_of(&args.import.options());
    if let Some(application) = &scenario.application {
        let help = "see docs/how-to/test-your-application.md";
        application::check_samples(application).map_err(|why| CommandError::usage(why, help))?;
    }
    let cluster = target.resolve(&scenario)?;
    let engine = args.engine_args().create(args.kafka_version.requested(), &scenario, &cluster)?;
    if engine.is_model() {
        // The Apache engine rejects the real clock.
        load::warn_if_uncontained(&scenario);
    }
    args.deny.apply(&mut scenario.expect);

    let progress = progress::start(None, "starting");
    let signal_exit = Arc::new(OnceLock::new());
    let signal_slot = Arc::clone(&signal_exit);
    let cancellation = Cancellation::default();
    let on_signal = cancellation.clone();
    signals::on_stop_request(move |exit| {
        _ = signal_slot.set(exit);
        on_signal.request();
        terminal::print_to_stderr("stopping; signal again to exit at once\n");
    });

    let defaults = SearchOptions::on_engine(engine);
    let time_limit = args.time_limit.map(|limit| Duration::from_micros(limit.as_micros()));
    let options = SearchOptions {
        engine: defaults.engine,
        seed: args.seed.or(scenario.seed).unwrap_or(1),
        time_limit: time_limit.unwrap_or(defaults.time_limit),
        points_max: args.points,
        skip: &args.skip,
        denies_known: args.deny.has_known_issues(),
        is_cold_start: args.cold_start,
        jobs: args.jobs.requested(),
        cancellation,
        on_phase: &|phase| progress.set_message(phase),
        on_progress: &|done, all| progress.set_message(format!("{done} of {all} injection points")),
    };
    let found = search::search(&scenario, &target, &options);
    progress.finish_and_clear();
    let mut found = found?;

    if args.json {
        let mut printed = found.clone();
        *run_data::recording_mut(&mut printed.run) = None;
        terminal::print_json(ObjectType::Test, &printed);
    } else {
        terminal::print(&found.render(args.verbose, &terminal::stdout_style()));
    }
    write_files(args, &scenario, &cluster, files, &mut found)?;
    Ok(signal_exit.get().copied().unwrap_or(Exit::from(&found.batch())))
}

fn write_files(
    args: &TestArgs,
    scenario: &Scenario,
    cluster: &Cluster,
    mut files: TestFiles,
    found: &mut Search,
) -> Result<(), OutputError> {
    let run = &mut found.run;
    let is_finding =
        run.verdict == Verdict::Fail || !run.verdict.is_pass() && found.point.is_some();
    if is_finding && files.save.is_none() {
        files.save = Some(files.default_failure_file(&run.scenario)?);
    }

    let secrets =
        Secrets::of(scenario.application.as_ref().expect("the search ran an application"));
    let words = secrets.mask_words(&load::arguments_for_reports(cluster));
    run.reproduce = shell::join(&words);

    if let Some(save) = &files.save {
        save.write(&found.scenario)?;
    }
    if let Some(path) = files.save.as_ref().and_then(OutputTarget::file) {
        let file = quote(&path.to_string_lossy());
        let mut words = vec![format!("rehearsal run {file} --allow-commands")];
        words.extend(args.engine_args().words());
        words.extend(args.hosts.words());
        words.extend(args.import.read.words());
        run.reproduce = words.join(" ");
        if !args.json {
            terminal::print(&format!("  replay   {} --html report.html\n", run.reproduce));
        }
    }

    let batch = found.batch();
    if let Some(html) = &files.html {
        let run = batch.conclude(found.run.clone());
        html.write(render::html::page(&run).expect("a search records its runs"))?;
    }
    files.reports.write(&batch)
}
