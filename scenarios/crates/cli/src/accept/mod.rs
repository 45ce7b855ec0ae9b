//! `rehearsal accept`: writes observed interruptions into a scenario as expectations.

mod editor;
mod expectations;

use std::ops::RangeInclusive;

use clap::{Args, ValueHint};
use report::run::Run;
use report::style::Paint;
use runner::RunObserver;
use scenario::{ScenarioError, parse_seeds, plan};
use toml_edit::InlineTable;

use crate::load::{LoadedScenario, TargetArgs};
use crate::terminal::{self, Exit};
use crate::{diagnostics, output};

const EXAMPLES: &str = "\
Examples:
  rehearsal accept mine.toml
      runs it with ten seeds, and adds what clients noticed to its [expect] table
  rehearsal accept mine.toml --dry-run
      only shows what would be added

Comments and layout stay as they are. Nothing is written if a check failed.";

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub struct AcceptArgs {
    /// A scenario file
    #[arg(value_name = "FILE", value_hint = ValueHint::FilePath)]
    file: String,
    /// The seeds to observe
    #[arg(long, value_name = "A..B", value_parser = parse_seeds, default_value = "1..10")]
    seeds: RangeInclusive<u64>,
    /// Write nothing
    #[arg(long)]
    dry_run: bool,
    /// One JSON object on stdout: the expectations that are added
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    target: TargetArgs,
}

pub fn accept(args: &AcceptArgs) -> Exit {
    diagnostics::exit_of(accept_file(args))
}

fn accept_file(args: &AcceptArgs) -> Result<Exit, ScenarioError> {
    let file = args.file.as_str();
    let source = std::fs::read_to_string(file)
        .map_err(|error| ScenarioError::new(file, format!("cannot read `{file}`: {error}"), ""))?;
    let imported = args.target.import_cluster()?;
    let loaded = args.target.load_scenario(file, imported.as_ref())?;
    if loaded.script.cluster_section.is_moved_to(&loaded.cluster) {
        let message = "the expectations of a scenario are those of its own platform";
        return Err(ScenarioError::new(file, message, "change its [cluster] table first"));
    }
    let runs = observe(&loaded, &args.seeds);
    if refuse(&runs) {
        return Ok(Exit::Fail);
    }
    let entries = expectations::expectations_for(&loaded.script, &runs);
    if entries.is_empty() {
        print_result(args, &entries, "nothing to add: every interruption is expected already\n");
        return Ok(if runs.iter().all(|run| run.violations.is_empty()) {
            Exit::Pass
        } else {
            Exit::Fail
        });
    }
    let mut text = editor::add_expected_outages(&source, &entries);
    if scenario::format_source(&source, file)? == source {
        text = scenario::format_source(&text, file)?;
    }
    if !args.json {
        show_change(&source, &text);
    }
    let changed = LoadedScenario { script: scenario::parse(&text, file)?, ..loaded };
    let runs = observe(&changed, &args.seeds);
    if let Some(violation) = runs.iter().flat_map(|run| &run.violations).next() {
        terminal::print_error(&format!("still fails: {}", violation.message), None);
        return Ok(Exit::Fail);
    }
    if !args.dry_run {
        output::edit(file.as_ref(), &text)?;
    }
    let verb = if args.dry_run { "would pass" } else { "passes" };
    let first = args.seeds.start();
    let last = args.seeds.end();
    print_result(args, &entries, &format!("{file} {verb} with seeds {first} to {last}\n"));
    Ok(Exit::Pass)
}

fn print_result(args: &AcceptArgs, added: &[InlineTable], text: &str) {
    if args.json {
        let is_written = !args.dry_run && !added.is_empty();
        let added: Vec<_> = added.iter().map(InlineTable::to_string).collect();
        terminal::print_json(
            &serde_json::json!({ "file": args.file, "added": added, "written": is_written }),
        );
    } else {
        terminal::print(text);
    }
}

fn observe(scenario: &LoadedScenario, seeds: &RangeInclusive<u64>) -> Vec<Run> {
    let run = |seed| {
        let plan = plan::make_plan(&scenario.script, &scenario.cluster, seed);
        runner::run(&plan, &scenario.cluster, &mut RunObserver::default())
    };
    seeds.clone().map(run).collect()
}

/// Whether something other than an interruption has failed. Says what.
fn refuse(runs: &[Run]) -> bool {
    let failed = runs.iter().find_map(|run| {
        let violation = run.violations.iter().find(|violation| violation.check != "outage")?;
        Some(format!("{} failed with seed {}: {}", violation.check, run.seed, violation.message))
    });
    if let Some(message) = &failed {
        terminal::print_error(message, Some("only interruptions can be accepted"));
    }
    failed.is_some()
}

/// Prints the lines that are new, with their numbers.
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
