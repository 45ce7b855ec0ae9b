//! `rehearsal accept`: adds the observed outages to a scenario's expectations.

mod editor;
mod expectations;

use std::ops::RangeInclusive;

use clap::{Args, ValueHint};
use explore::parallel::in_parallel;
use report::batch::{Batch, FailureGroup};
use report::run::Run;
use report::style::Paint;
use toml_edit::InlineTable;

use crate::engine_args::EngineArgs;
use crate::error::CommandError;
use crate::json::ObjectType;
use crate::load::{LoadedScenario, TargetArgs};
use crate::options::{JobsArgs, SeedArgs};
use crate::progress;
use crate::signals;
use crate::terminal::{self, Exit};
use crate::{diagnostics, output};

const SEEDS_DEFAULT: RangeInclusive<u64> = 1..=10;

const EXAMPLES: &str = "\
Examples:
  # Add the observed outages to the scenario's [expect] table
  rehearsal accept mine.toml

  # Preview the changes without modifying the file
  rehearsal accept mine.toml --dry-run

The default seeds are 1..10. Comments and formatting are preserved. The file is
not modified if a run fails for any reason other than an unexpected outage.";

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub struct AcceptArgs {
    /// Scenario file to update
    #[arg(value_name = "FILE", value_hint = ValueHint::FilePath)]
    file: String,
    #[command(flatten)]
    seed: SeedArgs,
    #[command(flatten)]
    jobs: JobsArgs,
    /// Show the changes without modifying the file
    #[arg(long)]
    dry_run: bool,
    /// Print results and errors as JSON, one object per line
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    target: TargetArgs,
    #[command(flatten)]
    engine: EngineArgs,
}

pub fn accept(args: &AcceptArgs) -> Exit {
    signals::exit_on_stop_request();
    diagnostics::exit_of(accept_file(args))
}

fn accept_file(args: &AcceptArgs) -> Result<Exit, CommandError> {
    args.jobs.apply();
    let seeds = args.seed.range().unwrap_or(SEEDS_DEFAULT);
    let file = args.file.as_str();
    let source = cluster::text::Reader::EXACT.read(file).map_err(|cause| CommandError::Read {
        file: file.to_owned(),
        cause,
        help: None,
    })?;

    let mut target = args.target.clone();
    target.engine = args.engine.clone();
    let imported = target.import_cluster()?;
    let mut loaded = target.load_scenario(file, imported.as_ref())?;
    if loaded.scenario.cluster_section.is_moved_to(&loaded.cluster) {
        let message = "cannot accept outages observed on a different Kafka version or mode than \
             the scenario's";
        return Err(CommandError::unusable_file(
            file,
            message,
            Some("update the scenario's [cluster] table first"),
        ));
    }

    target.select_engine(&mut loaded)?;
    loaded.warn_of_settings_not_simulated();
    let runs = run_seeds(&loaded, &seeds);
    for run in &runs {
        run.saved_run.iter().for_each(|saved| terminal::print_saved_run(&run.scenario, saved));
    }
    if report_other_failure(&runs) {
        return Ok(Exit::Fail);
    }

    let entries = expectations::expectations_for(&loaded.scenario, &runs);
    if entries.is_empty() {
        if let Some(exit) = report_unless_passed(&runs) {
            return Ok(exit);
        }
        print_result(args, &entries, "nothing to add: all outages are already expected\n");
        return Ok(Exit::Pass);
    }

    let mut text = editor::add_expected_outages(&source, &entries);
    // A formatted file stays formatted, and any other file keeps its layout.
    if scenario::format_source(&source, file)? == source {
        text = scenario::format_source(&text, file)?;
    }
    if !args.json {
        show_change(&source, &text);
    }

    // The file is written only if the edited scenario passes with the same seeds.
    let mut scenario = scenario::parse_for(&text, file, imported.as_ref())?;
    args.target.hosts.apply(&mut scenario)?;
    let changed = LoadedScenario { scenario, ..loaded };
    if let Some(exit) = report_unless_passed(&run_seeds(&changed, &seeds)) {
        return Ok(exit);
    }

    if !args.dry_run {
        output::edit(file.as_ref(), &text)?;
    }
    let verb = if args.dry_run { "would pass" } else { "passes" };
    let first = seeds.start();
    let last = seeds.end();
    print_result(args, &entries, &format!("{file} {verb} with seeds {first} to {last}\n"));
    Ok(Exit::Pass)
}

fn print_result(args: &AcceptArgs, added: &[InlineTable], text: &str) {
    if args.json {
        let is_written = !args.dry_run && !added.is_empty();
        let added: Vec<_> = added.iter().map(InlineTable::to_string).collect();
        terminal::print_json(
            ObjectType::Accept,
            &serde_json::json!({ "file": args.file, "added": added, "written": is_written }),
        );
    } else {
        terminal::print(text);
    }
}

fn run_seeds(scenario: &LoadedScenario, seeds: &RangeInclusive<u64>) -> Vec<Run> {
    let progress = progress::start(None, "starting");
    let on_progress = |done, all| progress.set_message(format!("{done} of {all} runs"));
    in_parallel(&Vec::from_iter(seeds.clone()), &on_progress, |&seed| scenario.case(seed).run())
}

/// Prints the first violation that is not an outage. Returns `true` if there is one.
fn report_other_failure(runs: &[Run]) -> bool {
    for run in runs {
        if let Some(violation) =
            run.violations.iter().find(|violation| !violation.is_about_outages())
        {
            let message = format!(
                "{} failed with seed {}: {}",
                violation.invariant, run.seed, violation.message
            );
            diagnostics::print_message(&message, Some("only outages can be accepted"));
            return true;
        }
    }
    false
}

/// If the runs together do not pass, prints the most important reason and returns the exit code.
fn report_unless_passed(runs: &[Run]) -> Option<Exit> {
    let mut batch = Batch::new(runs.len() == 1);
    runs.iter().for_each(|run| batch.add_run(run));
    let FailureGroup { failure, runs } = batch.failures().into_iter().next()?;
    let seed = runs.simplest.map(|run| format!(" with seed {}", run.seed)).unwrap_or_default();
    let message = format!("the result is {}{seed}: {}", batch.verdict().word(), failure.message);
    diagnostics::print_message(&message, Some("the file was not changed"));
    Some(Exit::from(&batch))
}

/// Prints the added lines with their line numbers.
fn show_change(before: &str, after: &str) {
    let mut old = before.lines().peekable();
    let style = terminal::stdout_style();
    for (number, line) in (1..).zip(after.lines()) {
        if old.peek() == Some(&line) {
            old.next();
        } else {
            terminal::print(&format!(
                "{number:4} {}\n",
                style.paint(Paint::Success, &format!("+ {line}"))
            ));
        }
    }
}
