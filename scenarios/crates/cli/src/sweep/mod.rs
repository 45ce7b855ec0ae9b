//! `rehearsal sweep`: thousands of runs with random faults, on all cores.

#[cfg(feature = "fleet")]
mod fleet;
mod jobs;
mod store;
mod workers;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use clap::{Args, ValueHint};
use cluster::shell::quote;
use render::sweep::SweepSummary;
use scenario::ScenarioError;
use scenario::known_issue::KnownIssue;

use crate::ci_reports::{CiReportArgs, CiReports};
use crate::diagnostics::exit_of;
use crate::engine_args::EngineArgs;
use crate::json::ObjectType;
use crate::load::{ImportArgs, LoadedScenario};
use crate::options::{DenyArgs, JobsArgs, RequestedKafka, SeedArgs, parse_kafka_version};
use crate::output::{self, Destination, Kind, OutputArgs, Outputs};
use crate::progress;
use crate::terminal::{self, Exit};
use jobs::Sweep;
use store::{Shard, SweepStore};

const EXAMPLES: &str = "\
Examples:
  # Run 1,000 seeds with generated KRaft clusters, clients and faults
  rehearsal sweep

  # Use ZooKeeper mode instead
  rehearsal sweep --kafka-version 3.9-zookeeper

  # Inject random faults into a simulation of your cluster for ten minutes
  rehearsal sweep docker-compose.yml --time-limit 10m

  # Also fail on known Kafka issues (`rehearsal explain` lists them)
  rehearsal sweep docker-compose.yml --deny known-issues

  # Also fail on any loss of acknowledged records, even if Kafka permits it
  rehearsal sweep docker-compose.yml --deny data-loss

  # Use a scenario's cluster and clients, and store the results for --resume
  rehearsal sweep mine.toml --seeds 1..20000 --database sweep.sqlite

  # Run the third of eight shards, to split a sweep across machines
  rehearsal sweep --seeds 1..20000 --shard 3/8 --database shard-3.sqlite

  # Combine the results of all shards
  rehearsal sweep --combine shard-*.sqlite

The default seeds are 1..1000, or as many as fit into --time-limit.";

/// The options that select or change runs, and therefore have no effect on stored results.
const RUN_OPTIONS: [&str; 14] = [
    "engine",
    "jars",
    "cold_start",
    "files",
    "database",
    "deny",
    "kafka_versions",
    "seed",
    "seeds",
    "time_limit",
    "shard",
    "env",
    "only",
    "brokers",
];

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub struct SweepArgs {
    /// Scenarios or cluster files [default: generated clusters of three to five brokers]
    #[arg(value_name = "FILE", value_hint = ValueHint::FilePath)]
    files: Vec<String>,
    #[command(flatten)]
    import: ImportArgs,
    /// Comma-separated Kafka versions to run, such as 4.1,3.9-zookeeper [default: the cluster's own
    /// version, otherwise the latest]
    #[arg(long = "kafka-version", value_name = "VERSION", value_delimiter = ',')]
    #[arg(value_parser = parse_kafka_version)]
    kafka_versions: Vec<RequestedKafka>,
    #[command(flatten)]
    seed: SeedArgs,
    /// Stop after this time. The sweep is inconclusive if any of the `--seeds` were not run
    #[arg(long, value_name = "TIME", value_parser = what_if::parse_duration)]
    time_limit: Option<machine::Duration>,
    #[command(flatten)]
    deny: DenyArgs,
    #[command(flatten)]
    engine: EngineArgs,
    /// Store the result of each run in this SQLite database
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    database: Option<PathBuf>,
    /// Resume the sweep stored in the database
    #[arg(long, requires = "database")]
    resume: bool,
    /// Split the seeds into N equal shards, and run only shard I
    #[arg(long, value_name = "I/N", value_parser = parse_shard)]
    shard: Option<(u64, u64)>,
    /// Distribute the sweep through this NATS JetStream server. Run the same command on every
    /// machine
    #[cfg(feature = "fleet")]
    #[arg(long, value_name = "URL", conflicts_with_all = ["database", "time_limit", "shard", "html"])]
    fleet: Option<String>,
    /// Report the combined results of these databases without running anything
    #[arg(long, value_name = "FILE", num_args = 1.., conflicts_with_all = RUN_OPTIONS)]
    combine: Vec<PathBuf>,
    #[command(flatten)]
    jobs: JobsArgs,
    /// Print results and errors as JSON, one object per line
    #[arg(long, help_heading = "Output")]
    json: bool,
    /// Write an HTML report of the simplest failing run, or of the first run if none fails
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = "Output")]
    #[arg(conflicts_with = "combine")]
    html: Option<PathBuf>,
    #[command(flatten)]
    reports: CiReportArgs,
    #[command(flatten)]
    output: OutputArgs,
}

fn parse_shard(text: &str) -> Result<(u64, u64), String> {
    let parts = text
        .split_once('/')
        .and_then(|(part, all)| Some((part.trim().parse().ok()?, all.trim().parse().ok()?)));
    parts.filter(|(part, all)| (1..=*all).contains(part)).ok_or_else(|| {
        format!("invalid shard `{text}`: expected I/N with I from 1 to N, such as `1/8`")
    })
}

pub fn sweep(args: &SweepArgs) -> Exit {
    exit_of(if args.combine.is_empty() { run_sweep(args) } else { combine(args) })
}

fn combine(args: &SweepArgs) -> Result<Exit, ScenarioError> {
    let mut outputs = Outputs::new(args.output, args.combine.clone()).with_json(args.json);
    let reports = args.reports.open(&mut outputs)?;
    let mut summary = SweepSummary::default();
    let mut seen = BTreeSet::new();
    let mut shards: BTreeMap<(String, u64), BTreeSet<u64>> = BTreeMap::new();
    for path in &args.combine {
        if !path.is_file() {
            let name = path.display().to_string();
            return Err(ScenarioError::new(&name, format!("file `{name}` not found"), ""));
        }
        if !Kind::Database.recognises(path) {
            let name = path.display().to_string();
            let message = format!("`{name}` is not a sweep database");
            return Err(ScenarioError::new(
                &name,
                message,
                "create one with `rehearsal sweep --database FILE`",
            ));
        }
        let failed = |error| database_error(Some(path), &error);
        let store = SweepStore::open(Some(path)).map_err(failed)?;
        for run in store.runs().map_err(failed)? {
            if seen.insert((run.scenario.clone(), run.seed, run.fingerprint.clone(), run.verdict)) {
                summary.add(&run);
            }
        }
        match store.shard().map_err(failed)? {
            Some(Shard { sweep, part, parts, is_complete: true }) => {
                shards.entry((sweep, parts)).or_default().insert(part);
            }
            _ => summary.set_incomplete(format!("the sweep in {} is unfinished", path.display())),
        }
    }
    for ((_, parts), present) in shards {
        if let Some(missing) = (1..=parts).find(|part| !present.contains(part)) {
            summary.set_incomplete(format!("shard {missing}/{parts} is missing or unfinished"));
        }
    }
    finish(args, &reports, &mut summary)
}

fn run_sweep(args: &SweepArgs) -> Result<Exit, ScenarioError> {
    let sweep = Sweep::load(args);
    let scenarios = sweep.iter().flat_map(|sweep| &sweep.scenarios);
    let named = args.files.iter().map(PathBuf::from);
    let inputs = named.chain(scenarios.flat_map(LoadedScenario::input_files));
    let mut outputs = Outputs::new(args.output, inputs).with_json(args.json);
    let reports = args.reports.open(&mut outputs)?;
    let sweep = sweep?;
    let html = outputs.optional(args.html.as_deref(), Kind::Html)?;
    #[cfg(feature = "fleet")]
    if let Some(server) = &args.fleet {
        let progress = progress::start(Some(0), "connecting to the fleet");
        let mut summary = empty_summary(args, &sweep);
        let results = fleet::run(server, std::sync::Arc::new(sweep), &progress)?;
        progress.finish_and_clear();
        let mut end = None;
        for (run, difference) in results {
            summary.add(&run);
            if let Some(text) = difference {
                crate::diagnostics::print_message(&text, None);
                summary.set_incomplete("a run was not deterministic".to_owned());
                end = Some(Exit::NotDeterministic);
            }
        }
        let exit = finish(args, &reports, &mut summary)?;
        return Ok(end.unwrap_or(exit));
    }
    let path = args.database.as_deref();
    if let Some(path) = path {
        prepare_database(args, path, &outputs.file(path, Kind::Database)?)?;
    }
    let failed = |error| database_error(path, &error);
    let mut store = SweepStore::open(path).map_err(failed)?;
    for loaded in &sweep.scenarios {
        if !store.register(&loaded.title(), &jobs::digest(loaded)).map_err(failed)? {
            let message = format!(
                "`{}` or its options have changed since the sweep started",
                loaded.scenario.name.value
            );
            return Err(ScenarioError::new(&loaded.path, message, "start a new sweep"));
        }
    }
    let (part, parts) = args.shard.unwrap_or((1, 1));
    let shard = Shard { sweep: sweep.name(), part, parts, is_complete: false };
    store.set_shard(&shard).map_err(failed)?;
    let mut summary = empty_summary(args, &sweep);
    let mut done = BTreeSet::new();
    for run in store.runs().map_err(failed)? {
        summary.add(&run);
        done.insert((run.scenario, run.seed));
    }
    let is_finite = args.seed.range().is_some() || args.time_limit.is_none();
    let left = is_finite.then(|| sweep.count_without(&done));
    let progress = progress::start(left, "starting");
    let planned = left.map(|left| summary.runs().saturating_add(left));
    let end = workers::run(&sweep, &done, &progress, |runs| {
        runs.iter().for_each(|run| summary.add(run));
        progress.inc(runs.len() as u64);
        let failed_runs = summary.failed_runs();
        let failures = (failed_runs > 0).then(|| format!(", {failed_runs} failed"));
        let planned = planned.map(|planned| format!(" of {planned}")).unwrap_or_default();
        progress.set_message(format!(
            "{}{planned} runs{}",
            summary.runs(),
            failures.unwrap_or_default()
        ));
        store.add(runs).map_err(failed)
    })?;
    progress.finish_and_clear();
    let is_interrupted = matches!(end, Some(Exit::Interrupted | Exit::Terminated));
    if is_interrupted {
        summary.set_incomplete("the sweep was interrupted".to_owned());
    } else if end == Some(Exit::NotDeterministic) {
        summary.set_incomplete("a run was not deterministic".to_owned());
    } else if let Some(planned) = planned.filter(|planned| *planned > summary.runs()) {
        let missing = planned - summary.runs();
        summary.set_incomplete(format!(
            "the time limit expired with {missing} of {planned} runs remaining"
        ));
    } else {
        store.set_shard(&Shard { is_complete: true, ..shard }).map_err(failed)?;
    }
    let exit = finish(args, &reports, &mut summary)?;
    if let Some(html) = html {
        html.write(sweep.html_report(summary.simplest_failure()))?;
    }
    if is_interrupted && let Some(path) = path {
        let name = quote(&path.to_string_lossy());
        terminal::print_to_stderr(&format!("to continue: add --resume --database {name}\n"));
    }
    Ok(end.unwrap_or(exit))
}

/// An empty summary, which only lists the settings that are not simulated.
fn empty_summary(args: &SweepArgs, sweep: &Sweep) -> SweepSummary {
    let mut summary = SweepSummary::default();
    let versions = args.kafka_versions.iter().filter_map(RequestedKafka::approximation);
    let settings = sweep.scenarios.iter().flat_map(LoadedScenario::settings_not_simulated);
    versions.chain(settings).for_each(|setting| summary.add_not_simulated(setting));
    summary
}

/// Empties the database, unless its sweep is to be resumed.
fn prepare_database(
    args: &SweepArgs,
    path: &Path,
    database: &Destination,
) -> Result<(), ScenarioError> {
    let has_sweep = database.has_earlier_output();
    if has_sweep && args.resume {
        return Ok(());
    }
    // A sweep can take hours, so forgetting --resume must not discard it.
    if has_sweep && !args.output.force {
        let name = path.display().to_string();
        let message = format!("`{name}` already contains a sweep");
        let help = "add --resume to continue it, or --force to replace it";
        return Err(ScenarioError::new(&name, message, help));
    }
    // SQLite discards any stale journal next to an empty database file.
    database.write("")
}

/// Prints and writes the result.
fn finish(
    args: &SweepArgs,
    reports: &CiReports,
    summary: &mut SweepSummary,
) -> Result<Exit, ScenarioError> {
    // Expected rates of known issues are recorded only for generated clusters.
    if args.files.is_empty() && args.combine.is_empty() {
        summary.limit_known_issues(|name, runs| {
            KnownIssue::named(name).map_or(runs, |issue| explore::chaos::runs_max(issue, runs))
        });
    }
    if args.json {
        terminal::print_json(ObjectType::Sweep, &summary.to_json());
    } else {
        terminal::print(&summary.render(&terminal::stdout_style()));
    }
    reports.write(summary)?;
    if std::env::var_os("GITHUB_ACTIONS").is_some() {
        if !args.json {
            terminal::print_verbatim(&summary.github_annotations());
        }
        let markdown = reports.markdown.as_ref().and_then(Destination::file);
        if let Some(path) = std::env::var_os("GITHUB_STEP_SUMMARY").map(PathBuf::from)
            && !markdown.is_some_and(|markdown| output::is_same_file(markdown, &path))
        {
            output::append(&path, &summary.markdown())?;
        }
    }
    Ok(summary.verdict().into())
}

fn database_error(path: Option<&Path>, error: &rusqlite::Error) -> ScenarioError {
    let name = path.map(|path| path.display().to_string()).unwrap_or_default();
    ScenarioError::new(&name, format!("cannot use the sweep database: {error}"), "")
}
