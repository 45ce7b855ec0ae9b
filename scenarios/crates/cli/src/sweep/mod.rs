//! `rehearsal sweep`: thousands of runs with random faults, on all cores.

#[cfg(feature = "fleet")]
mod fleet;
mod jobs;
mod store;
mod workers;

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use clap::{Args, ValueHint};
use indicatif::{ProgressBar, ProgressStyle};
use render::sweep::SweepSummary;
use report::run::Verdict;
use scenario::known_behaviour::KnownBehaviour;
use scenario::{ScenarioError, parse_seeds};

use crate::ci_reports::{CiReportArgs, CiReports};
use crate::diagnostics::exit_of;
use crate::load::{DenyArgs, ImportArgs, LoadedScenario, quote};
use crate::output::{self, Destination, Kind, OutputArgs, Outputs};
use crate::terminal::{self, Exit};
use jobs::Sweep;
use store::{Shard, SweepStore};

const EXAMPLES: &str = "\
Examples:
  rehearsal sweep
      a thousand runs with random clusters, clients and faults, on KRaft
  rehearsal sweep --platform kafka-3.9-zookeeper
      the same with ZooKeeper
  rehearsal sweep docker-compose.yml --time-limit 10m
      ten minutes of random faults on your own cluster
  rehearsal sweep docker-compose.yml --deny known
      also fail for behaviours of Kafka that are known (`rehearsal explain` lists them)
  rehearsal sweep docker-compose.yml --deny data-loss
      also fail if acknowledged records are lost, even where Kafka's design allows that
  rehearsal sweep mine.toml --seeds 1..20000 --database sweep.sqlite
      the cluster and the clients of a scenario; add --resume to continue later
  rehearsal sweep --seeds 1..20000 --shard 3/8 --database shard-3.sqlite
      the third of eight equal parts, for machines side by side
  rehearsal sweep --combine shard-*.sqlite
      the result of all parts";

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub struct SweepArgs {
    /// Scenarios, or the files of a cluster [default: clusters of three to five brokers]
    #[arg(value_name = "FILE", value_hint = ValueHint::FilePath)]
    files: Vec<String>,
    #[command(flatten)]
    import: ImportArgs,
    /// Move the cluster to these platforms: kafka-3.9-zookeeper,kafka-4.1-kraft [default: its own,
    /// or else the newest with KRaft]
    #[arg(long = "platform", value_name = "NAME", value_delimiter = ',')]
    platforms: Vec<scenario::platform::Platform>,
    /// The seeds [default: 1..1000, or as many as fit into the time limit]
    #[arg(long, value_name = "A..B", value_parser = parse_seeds)]
    seeds: Option<RangeInclusive<u64>>,
    /// Stop after this time. If that leaves some of `--seeds` out, the sweep is inconclusive
    #[arg(long, value_name = "TIME", value_parser = what_if::parse_duration)]
    time_limit: Option<machine::Duration>,
    #[command(flatten)]
    deny: DenyArgs,
    /// Keep one row for each run in this SQLite file
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    database: Option<PathBuf>,
    /// Continue the sweep in the database
    #[arg(long, requires = "database")]
    resume: bool,
    /// Only the I-th of N equal parts of the seeds
    #[arg(long, value_name = "I/N", value_parser = parse_shard)]
    shard: Option<(u64, u64)>,
    /// Share the sweep with other machines: all run the same command, with the address of a NATS
    /// server with JetStream
    #[cfg(feature = "fleet")]
    #[arg(long, value_name = "URL", conflicts_with_all = ["database", "time_limit", "shard"])]
    fleet: Option<String>,
    /// Show the result of these databases together, and run nothing
    #[arg(long, value_name = "FILE", num_args = 1.., conflicts_with_all = ["files", "database", "deny"])]
    combine: Vec<PathBuf>,
    /// Runs in parallel [default: one per core]
    #[arg(long, short, value_name = "N")]
    jobs: Option<NonZeroUsize>,
    /// One JSON object on stdout, and nothing else there
    #[arg(long, help_heading = "Output")]
    json: bool,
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
        format!("`{text}` is not a part; write `1/8` for the first of eight, up to `8/8`")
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
            return Err(ScenarioError::new(&name, format!("there is no file `{name}`"), ""));
        }
        if !Kind::Database.recognises(path) {
            let name = path.display().to_string();
            let message = format!("`{name}` is not a sweep database");
            return Err(ScenarioError::new(&name, message, "`sweep --database FILE` writes one"));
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
    #[cfg(feature = "fleet")]
    if let Some(server) = &args.fleet {
        let progress = progress_bar(Some(0));
        let mut summary = SweepSummary::default();
        let results = fleet::run(server, std::sync::Arc::new(sweep), &progress)?;
        progress.finish_and_clear();
        let mut end = None;
        for (run, difference) in results {
            summary.add(&run);
            if let Some(text) = difference {
                terminal::print_error(&text, None);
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
    for one in &sweep.scenarios {
        if !store.register(&one.title(), &jobs::digest(one)).map_err(failed)? {
            let message = format!("`{}` has changed since the sweep began", one.script.name.value);
            return Err(ScenarioError::new(&one.path, message, "begin another sweep"));
        }
    }
    let (part, parts) = args.shard.unwrap_or((1, 1));
    let shard = Shard { sweep: sweep.name(), part, parts, is_complete: false };
    store.set_shard(&shard).map_err(failed)?;
    let mut summary = SweepSummary::default();
    let mut done = BTreeSet::new();
    for run in store.runs().map_err(failed)? {
        summary.add(&run);
        done.insert((run.scenario, run.seed));
    }
    let is_finite = args.seeds.is_some() || args.time_limit.is_none();
    let left = is_finite.then(|| sweep.jobs_without(&done).count() as u64);
    let progress = progress_bar(left);
    let planned = left.map(|left| summary.runs() + left);
    let end = workers::run(&sweep, &done, &progress, |runs| {
        runs.iter().for_each(|run| summary.add(run));
        progress.inc(runs.len() as u64);
        let failed_runs = summary.failed_runs();
        let failures = (failed_runs > 0).then(|| format!(", {failed_runs} failed"));
        progress.set_message(failures.unwrap_or_default());
        store.add(runs).map_err(failed)
    })?;
    progress.finish_and_clear();
    if end == Some(Exit::Interrupted) {
        summary.set_incomplete("the sweep was interrupted".to_owned());
    } else if end == Some(Exit::NotDeterministic) {
        summary.set_incomplete("a run was not deterministic".to_owned());
    } else if let Some(planned) = planned.filter(|planned| *planned > summary.runs()) {
        let missing = planned - summary.runs();
        summary.set_incomplete(format!("the time limit left {missing} of the seeds out"));
    } else {
        store.set_shard(&Shard { is_complete: true, ..shard }).map_err(failed)?;
    }
    let exit = finish(args, &reports, &mut summary)?;
    if let (Some(Exit::Interrupted), Some(path)) = (end, path) {
        let name = quote(&path.to_string_lossy());
        terminal::print_to_stderr(&format!("to continue: add --resume --database {name}\n"));
    }
    Ok(end.unwrap_or(exit))
}

/// Leaves the database empty, unless its sweep is to be resumed.
fn prepare_database(
    args: &SweepArgs,
    path: &Path,
    database: &Destination,
) -> Result<(), ScenarioError> {
    let has_sweep = database.has_earlier_output();
    if has_sweep && args.resume {
        return Ok(());
    }
    // A sweep can be hours of work, so forgetting --resume must not discard it.
    if has_sweep && !args.output.force {
        let name = path.display().to_string();
        let message = format!("`{name}` already holds a sweep");
        let help = "add --resume to continue it, or --force to replace it";
        return Err(ScenarioError::new(&name, message, help));
    }
    // SQLite discards any journal that it finds beside an empty database.
    database.write("")
}

/// Prints and writes the result.
fn finish(
    args: &SweepArgs,
    reports: &CiReports,
    summary: &mut SweepSummary,
) -> Result<Exit, ScenarioError> {
    // Rates are only recorded for generated clusters.
    if args.files.is_empty() && args.combine.is_empty() {
        summary.limit_known_issues(|name, runs| {
            KnownBehaviour::named(name).map_or(runs, |issue| explore::chaos::runs_max(issue, runs))
        });
    }
    if args.json {
        terminal::print(&format!("{}\n", summary.to_json()));
    } else {
        terminal::print(&summary.render(&terminal::stdout_style()));
    }
    reports.write(summary)?;
    if std::env::var_os("GITHUB_ACTIONS").is_some() {
        if !args.json {
            terminal::print(&summary.github_annotations());
        }
        let markdown = reports.markdown.as_ref().and_then(Destination::file);
        if let Some(path) = std::env::var_os("GITHUB_STEP_SUMMARY").map(PathBuf::from)
            && !markdown.is_some_and(|markdown| output::is_same_file(markdown, &path))
        {
            output::append(&path, &summary.markdown())?;
        }
    }
    Ok(match summary.verdict() {
        Verdict::Pass => Exit::Pass,
        Verdict::Inconclusive => Exit::Inconclusive,
        Verdict::Fail => Exit::Fail,
    })
}

fn database_error(path: Option<&Path>, error: &rusqlite::Error) -> ScenarioError {
    let name = path.map(|path| path.display().to_string()).unwrap_or_default();
    ScenarioError::new(&name, format!("the database of the sweep cannot be used: {error}"), "")
}

fn progress_bar(total: Option<u64>) -> ProgressBar {
    let template = match total {
        Some(_) => "{wide_bar} {pos} of {len} runs{msg}, {per_sec}, {eta} left",
        None => "{spinner} {pos} runs{msg}, {per_sec}, {elapsed}",
    };
    let style = ProgressStyle::with_template(template).expect("the template is a constant");
    let progress = total.map_or_else(ProgressBar::new_spinner, ProgressBar::new);
    progress.with_style(style)
}
