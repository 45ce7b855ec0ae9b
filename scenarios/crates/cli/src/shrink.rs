//! `rehearsal shrink`: reduces a failing run to the few steps that matter.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueHint};
use indicatif::ProgressBar;
use rehearsal::shrink::{self, ShrinkProgress};
use rehearsal::{ScenarioError, record};

use crate::story::{RunSelection, exit_of};
use crate::terminal::{self, Exit};

const EXAMPLES: &str = "\
Examples:
  rehearsal shrink --chaos --seed 36 > smallest.toml
      the few steps behind a failure of random faults
  rehearsal shrink failure.toml --output smallest.toml
      the same for a saved run
  rehearsal shrink failure.toml --rust >> tests/failures.rs
      as a Rust test";

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub struct ShrinkArgs {
    #[command(flatten)]
    run: RunSelection,
    /// Write the scenario to this file instead of stdout
    #[arg(long, short, value_name = "FILE", value_hint = ValueHint::FilePath)]
    output: Option<PathBuf>,
    /// Print a Rust test instead of a scenario
    #[arg(long)]
    rust: bool,
}

pub fn shrink(args: &ShrinkArgs) -> Exit {
    exit_of(args.run.load().and_then(|(loaded, seed)| {
        let progress = ProgressBar::new_spinner();
        progress.enable_steady_tick(Duration::from_millis(200));
        let mut on_progress = |now: ShrinkProgress| {
            progress.set_message(format!("{} runs, {} steps are left", now.runs, now.steps));
        };
        let script = &loaded.script;
        let origin = args.run.target.origin();
        let shrunk = shrink::shrink_on(script, &loaded.cluster, &origin, seed, &mut on_progress);
        progress.finish_and_clear();
        let shrunk = shrunk?;
        let text = if args.rust {
            record::rust_test(&loaded.script.name, &shrunk.text)
        } else {
            shrunk.text
        };
        match &args.output {
            None => {
                terminal::print(&text);
            }
            Some(path) => std::fs::write(path, text).map_err(|error| {
                let name = path.display().to_string();
                ScenarioError::new(&name, format!("cannot write `{name}`: {error}"), "")
            })?,
        }
        let (before, after) = shrunk.steps;
        let runs = shrunk.runs;
        terminal::print_to_stderr(&format!(
            "{} still fails with {after} of {before} steps, after {runs} runs: {}\n",
            shrunk.violation.check, shrunk.violation.message
        ));
        if let Some(known) = shrunk.violation.kind.known() {
            terminal::print_to_stderr(&format!("this is the known behaviour {}\n", known.name));
        }
        Ok(Exit::Fail)
    }))
}
