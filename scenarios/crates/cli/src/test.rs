//! `rehearsal test`: tries the user's own program with faults, and judges its results.

use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, ValueHint};
use cluster::Cluster;
use explore::search::{self, SearchOptions};
use indicatif::{ProgressBar, ProgressStyle};
use render::search::{PointOutcome, Search};
use render::sweep::{SweepSummary, SweptRun};
use report::recording;
use report::run::Verdict;
use scenario::application::{Application, ApplicationOverrides, IdLocation, RESTART_POLICIES};
use scenario::application_secrets::Secrets;
use scenario::platform::Platform;
use scenario::target_cluster::{cluster_files, import_options};
use scenario::{Scenario, ScenarioError, TargetCluster, move_to_platform};

use crate::ci_reports::{CiReportArgs, CiReports};
use crate::diagnostics::exit_of;
use crate::load::{self, ImportArgs, quote};
use crate::output::{Destination, Kind, OutputArgs, Outputs};
use crate::terminal::{self, Exit};

const EXAMPLES: &str = "\
Examples:
  rehearsal test --input orders --output invoices -- python shop.py
      it finds the brokers in KAFKA_BOOTSTRAP_SERVERS; order 17 must get an invoice with key 17
  rehearsal test --input orders -- node mailer.js
      it prints `rehearsal: done 17` when it has handled record 17
  rehearsal test --output clicks -- ./tracker {bootstrap}
      it prints `rehearsal: sent KEY` for each record that it takes as stored";

/// How many names are tried for the default failure file.
const FAILURE_FILES_MAX: u32 = 100;

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub struct TestArgs {
    /// A scenario, or the files of your cluster [default: three brokers]
    #[arg(value_name = "FILE", value_hint = ValueHint::FilePath)]
    files: Vec<PathBuf>,
    /// The program and its arguments
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<String>,
    /// The seed [default: that of a saved run, or else 1]
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    /// Move the cluster to a platform: kafka-3.9-zookeeper, …
    #[arg(long, value_name = "NAME")]
    platform: Option<Platform>,
    /// Stop trying faults after this time
    #[arg(long, value_name = "TIME", value_parser = what_if::parse_duration, default_value = "10m")]
    time_limit: machine::Duration,
    /// Stop after so many of them
    #[arg(long, value_name = "N")]
    points: Option<usize>,
    /// Leave out the points with this text in their title
    #[arg(long, value_name = "TEXT")]
    skip: Vec<String>,
    /// Also fail a point for a known bug of Kafka or of the client library
    #[arg(long)]
    deny_known: bool,
    /// Runs in parallel [default: as many as the cores allow]
    #[arg(long, short, value_name = "N")]
    jobs: Option<NonZeroUsize>,
    #[command(flatten)]
    import: ImportArgs,
    #[command(flatten)]
    application: ApplicationArgs,
    /// List every point that was tried
    #[arg(long, short, help_heading = "Output")]
    verbose: bool,
    /// One JSON object on stdout, and nothing else there
    #[arg(long, help_heading = "Output")]
    json: bool,
    /// Write the deciding run as a web page, with the program's output
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = "Output")]
    html: Option<PathBuf>,
    /// Write it as a scenario [default for a failure: NAME.failure.toml]
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = "Output")]
    save: Option<PathBuf>,
    #[command(flatten)]
    reports: CiReportArgs,
    #[command(flatten)]
    output_files: OutputArgs,
}

#[derive(Args, Debug)]
#[command(next_help_heading = "The application")]
struct ApplicationArgs {
    /// The topic that it reads, which is fed with numbered records
    #[arg(long, value_name = "TOPIC")]
    input: Option<String>,
    /// The topic of its results
    #[arg(long, value_name = "TOPIC")]
    output: Option<String>,
    /// A topic in which a result may be instead
    #[arg(long, value_name = "TOPIC")]
    dead_letters: Option<String>,
    /// Where a result names its input: key, value, header:NAME or json:FIELD [default: key]
    #[arg(long = "match", value_name = "WHERE")]
    id_location: Option<IdLocation>,
    /// What it promises [default: at-least-once]
    #[arg(long, value_name = "WORD", value_parser = ["at-least-once", "exactly-once"])]
    promise: Option<String>,
    /// It also promises to keep the order of each partition
    #[arg(long)]
    in_order: bool,
    /// It may commit offsets before their results are acknowledged
    #[arg(long)]
    allow_at_risk: bool,
    /// Values for the input, one in each line, with {id} for the number
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    samples: Option<PathBuf>,
    /// Input records, before a last one for each partition [default: 240]
    #[arg(long, value_name = "N")]
    records: Option<u64>,
    /// Input records in a second [default: 20]
    #[arg(long, value_name = "N")]
    rate: Option<u64>,
    /// Write the input in transactions, and abort some
    #[arg(long)]
    transactional_input: bool,
    /// Without an input: it must not finish with fewer records [default: as without faults]
    #[arg(long, value_name = "N")]
    sends: Option<u64>,
    /// Processes side by side [default: 1]
    #[arg(long, value_name = "N")]
    copies: Option<u32>,
    /// Its clock. `real` runs any program, but unconfined: it can reach real clusters and
    /// databases [default: simulated]
    #[arg(long, value_name = "WORD", value_parser = ["simulated", "real"])]
    clock: Option<String>,
    /// When it is started again after it has exited [default: on-failure]
    #[arg(long, value_name = "WHEN", value_parser = ["on-failure", "always", "never"])]
    restart: Option<String>,
    /// For how long it may make no progress after the faults [default: 120s]
    #[arg(long, value_name = "TIME", value_parser = what_if::parse_duration)]
    recovers_within: Option<machine::Duration>,
    /// Replace its session.timeout.ms, to save time on the real clock: 6s
    #[arg(long, value_name = "TIME", value_parser = what_if::parse_duration)]
    session_timeout: Option<machine::Duration>,
    /// A shell command before each run, to empty its database; runs then take turns
    #[arg(long, value_name = "COMMAND")]
    reset: Option<String>,
    /// One more variable that gets the addresses of the brokers
    #[arg(long, value_name = "NAME")]
    bootstrap_variable: Option<String>,
    /// Its name in steps and reports [default: that of its file]
    #[arg(long, value_name = "NAME")]
    name: Option<String>,
}

impl ApplicationArgs {
    /// Replaces the settings for which there is an option.
    fn apply(&self, command: &[String], samples: Option<&Vec<String>>, own: &mut Application) {
        fn replace<T: Clone, U: From<T>>(setting: &mut U, option: &Option<T>) {
            if let Some(value) = option {
                *setting = value.clone().into();
            }
        }
        replace(&mut own.command, &(!command.is_empty()).then(|| command.to_vec()));
        replace(&mut own.input, &self.input);
        replace(&mut own.output, &self.output);
        replace(&mut own.dead_letters, &self.dead_letters);
        replace(&mut own.id_location, &self.id_location);
        replace(
            &mut own.is_exactly_once,
            &self.promise.as_ref().map(|word| word == "exactly-once"),
        );
        own.is_in_order |= self.in_order;
        own.allows_at_risk |= self.allow_at_risk;
        replace(&mut own.samples, &samples.cloned());
        replace(&mut own.records, &self.records);
        replace(&mut own.records_per_second, &self.rate);
        own.has_transactional_input |= self.transactional_input;
        replace(&mut own.sends, &self.sends);
        replace(&mut own.copies, &self.copies);
        replace(&mut own.has_real_clock, &self.clock.as_ref().map(|word| word == "real"));
        let restart =
            RESTART_POLICIES.iter().find(|(word, _)| self.restart.as_deref() == Some(word));
        replace(&mut own.restart, &restart.map(|(_, policy)| *policy));
        replace(&mut own.recovers_within, &self.recovers_within);
        replace(&mut own.session_timeout, &self.session_timeout);
        replace(&mut own.reset, &self.reset);
        replace(&mut own.bootstrap_variable, &self.bootstrap_variable);
    }
}

fn read_samples(path: &Path) -> Result<Vec<String>, ScenarioError> {
    let name = path.display().to_string();
    let help = "it is text with one value in each line, such as {\"order\": {id}, \"total\": 5}";
    let error =
        |why: String| ScenarioError::new(&name, format!("cannot use `{name}`: {why}"), help);
    let text = std::fs::read_to_string(path).map_err(|why| error(why.to_string()))?;
    let samples: Vec<_> =
        text.lines().filter(|it| !it.trim().is_empty()).map(str::to_owned).collect();
    if samples.is_empty() { Err(error("it is empty".to_owned())) } else { Ok(samples) }
}

/// `shop` for `python shop.py` and for `./shop`; `app` if there is no file with a usable name.
fn name_of(command: &[String]) -> String {
    let mut paths = command.iter().map(Path::new);
    let is_script = |path: &&Path| {
        path.extension()
            .is_some_and(|it| ["py", "js", "mjs", "jar", "java", "sh"].iter().any(|own| it == *own))
    };
    let file = paths.clone().find(is_script).or(paths.next().filter(|it| it.is_file()));
    let stem = file.and_then(Path::file_stem).and_then(|it| it.to_str()).unwrap_or_default();
    let name = stem.replace('_', "-").to_lowercase();
    let is_usable = name
        .split('-')
        .all(|word| !word.is_empty() && word.bytes().all(|it| it.is_ascii_lowercase()))
        && !["start", "kafka", "controller", "clients"].contains(&name.as_str());
    if is_usable { name } else { "app".to_owned() }
}

pub fn test(args: &TestArgs) -> Exit {
    exit_of(search_and_report(args))
}

fn load(args: &TestArgs) -> Result<(Scenario, TargetCluster), ScenarioError> {
    let samples = args.application.samples.as_deref().map(read_samples).transpose()?;
    let apply =
        &|own: &mut Application| args.application.apply(&args.command, samples.as_ref(), own);
    let default_name = &args.application.name.clone().unwrap_or_else(|| name_of(&args.command));
    let mut target = TargetCluster::FromScenario;
    let script = match &args.files[..] {
        [file]
            if file.extension().is_some_and(|it| it == "toml")
                || file.extension().is_none() && !file.exists() =>
        {
            let name = file.to_string_lossy();
            let source = load::read_text(&name)?;
            let overrides = ApplicationOverrides { default_name, apply };
            let script = scenario::parse_with_application(&source, &name, overrides)?;
            let section = &script.cluster_section;
            let options = import_options(section, &args.import.options());
            let imported = load::load_cluster(&cluster_files(section, &name), &options)?;
            target = imported.map_or(target, TargetCluster::from);
            script
        }
        _ if args.command.is_empty()
            || args.application.input.is_none() && args.application.output.is_none() =>
        {
            let message = "a test needs a program, and its --input, its --output or both";
            let help = "rehearsal test --input orders --output invoices -- python shop.py";
            return Err(ScenarioError::new("", message, help));
        }
        files => {
            if args.save.is_some() {
                load::check_saveable(files)?;
            }
            let imported = load::load_cluster(files, &args.import.options())?;
            let mut application = Application::new(default_name);
            apply(&mut application);
            let script = search::default_scenario(application, files, imported.as_ref())?;
            target = imported.map_or(target, TargetCluster::from);
            script
        }
    };
    let Some(platform) = args.platform else { return Ok((script, target)) };
    Ok((move_to_platform(&script, &target.resolve(&script)?, platform)?, target))
}

struct TestFiles {
    outputs: Outputs,
    reports: CiReports,
    save: Option<Destination>,
    html: Option<Destination>,
}

impl TestFiles {
    fn open(args: &TestArgs, mut inputs: Vec<PathBuf>) -> Result<Self, ScenarioError> {
        inputs.extend(args.files.iter().chain(&args.application.samples).cloned());
        let mut outputs = Outputs::new(args.output_files, inputs).with_json(args.json);
        Ok(Self {
            reports: args.reports.open(&mut outputs)?,
            save: outputs.optional(args.save.as_deref(), Kind::Scenario)?,
            html: outputs.optional(args.html.as_deref(), Kind::Html)?,
            outputs,
        })
    }

    /// `NAME.failure.toml`, or `NAME.failure-2.toml` and so on if that must not be replaced.
    fn default_failure_file(&mut self, name: &str) -> Result<Destination, ScenarioError> {
        let mut open = |suffix: String| {
            self.outputs.file(Path::new(&format!("{name}.failure{suffix}.toml")), Kind::Scenario)
        };
        open(String::new()).or_else(|error| {
            (2..=FAILURE_FILES_MAX).find_map(|number| open(format!("-{number}")).ok()).ok_or(error)
        })
    }
}

fn search_and_report(args: &TestArgs) -> Result<Exit, ScenarioError> {
    let loaded = load(args).and_then(|(script, target)| {
        let inputs = load::indirect_inputs(&script, &target.resolve(&script)?);
        Ok((script, target, inputs))
    });
    let inputs = loaded.as_ref().map(|(.., inputs)| inputs.clone()).unwrap_or_default();
    let files = TestFiles::open(args, inputs);
    let (script, target, _) = loaded?;
    let files = files?;
    let style =
        ProgressStyle::with_template("{spinner} {msg}, {elapsed}").expect("it is a constant");
    let progress = ProgressBar::new_spinner().with_style(style).with_message("the first runs");
    progress.enable_steady_tick(Duration::from_millis(200));
    let options = SearchOptions {
        seed: args.seed.or(script.seed).unwrap_or(1),
        time_limit: Duration::from_micros(args.time_limit.as_micros()),
        points_max: args.points,
        skip: &args.skip,
        denies_known: args.deny_known,
        jobs: args.jobs.map(usize::from),
        on_progress: &|done, all| progress.set_message(format!("{done} of {all} points")),
    };
    let found = search::search(&script, &target, &options);
    progress.finish_and_clear();
    let mut found = found?;

    if args.json {
        let mut printed = found.clone();
        *recording::story_mut(&mut printed.run) = None;
        terminal::print_json(&printed);
    } else {
        terminal::print(&found.render(args.verbose, &terminal::stdout_style()));
    }
    write_files(args, &script, &target.resolve(&script)?, files, &mut found)?;
    Ok(match found.verdict {
        Verdict::Pass => Exit::Pass,
        Verdict::Inconclusive => Exit::Inconclusive,
        Verdict::Fail => Exit::Fail,
    })
}

fn write_files(
    args: &TestArgs,
    script: &Scenario,
    cluster: &Cluster,
    mut files: TestFiles,
    found: &mut Search,
) -> Result<(), ScenarioError> {
    let run = &mut found.run;
    let is_finding =
        run.verdict == Verdict::Fail || run.verdict != Verdict::Pass && !found.points.is_empty();
    if is_finding && files.save.is_none() {
        files.save = Some(files.default_failure_file(&run.scenario)?);
    }
    let secrets = Secrets::of(script.application.as_ref().expect("the search has run it"));
    let words = secrets.mask_words(&load::arguments_for_reports(cluster));
    run.reproduce = words.iter().map(|word| quote(word)).collect::<Vec<_>>().join(" ");
    if let Some(save) = &files.save {
        save.write(&found.scenario)?;
    }
    if let Some(path) = files.save.as_ref().and_then(Destination::file) {
        run.reproduce = format!("rehearsal run {}", quote(&path.to_string_lossy()));
        if !args.json {
            terminal::print(&format!("  again    {} --html report.html\n", run.reproduce));
        }
    }
    if let Some(html) = &files.html {
        html.write(render::html::page(run).expect("a search records stories"))?;
    }
    let mut deciding = SweptRun { verdict: found.verdict, ..SweptRun::from(&*run) };
    deciding.failure.get_or_insert((String::new(), found.headline.clone()));
    let mut summary = SweepSummary::default();
    summary.add(&deciding);
    for point in &found.points {
        if matches!(point.outcome, PointOutcome::Passed | PointOutcome::PassedAfterCrash) {
            summary.add(&SweptRun {
                verdict: Verdict::Pass,
                known: Vec::new(),
                ..deciding.clone()
            });
        }
    }
    files.reports.write(&summary)
}
