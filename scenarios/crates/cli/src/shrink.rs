//! `rehearsal shrink`: reduces a failing run to the few steps that matter.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueHint};
use clap_complete::engine::ArgValueCompleter;
use explore::shrink::{self, ShrinkProgress};
use indicatif::ProgressBar;
use scenario::record;
use serde_json::json;

use crate::diagnostics::exit_of;
use crate::library;
use crate::output::{Kind, OutputArgs, Outputs};
use crate::single_run::RunSelection;
use crate::terminal::{self, Exit};

const EXAMPLES: &str = "\
Examples:
  rehearsal shrink --chaos --seed 36 > smallest.toml
      the few steps behind a failure of random faults
  rehearsal shrink failure.toml --save smallest.toml
      the same for a saved run
  rehearsal shrink failure.toml --rust >> tests/failures.rs
      as a Rust test";

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub struct ShrinkArgs {
    /// A scenario, or a run that was saved with `run --save`
    #[arg(value_name = "FILE", required_unless_present = "chaos")]
    #[arg(value_hint = ValueHint::FilePath)]
    #[arg(add = ArgValueCompleter::new(library::complete_scenario))]
    file: Option<String>,
    #[command(flatten)]
    run: RunSelection,
    /// Write the scenario to this file instead of stdout
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    save: Option<PathBuf>,
    /// Print a Rust test instead of a scenario
    #[arg(long)]
    rust: bool,
    /// One JSON object on stdout: the violation, the numbers of steps, and the scenario
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    output: OutputArgs,
}

pub fn shrink(args: &ShrinkArgs) -> Exit {
    exit_of(args.run.load(args.file.as_deref()).and_then(|(loaded, seed)| {
        let kind = if args.rust { Kind::RustTest } else { Kind::Scenario };
        let mut outputs = Outputs::new(args.output, loaded.input_files()).with_json(args.json);
        let save = outputs.optional(args.save.as_deref(), kind)?;
        let progress = ProgressBar::new_spinner();
        progress.enable_steady_tick(Duration::from_millis(200));
        let mut on_progress = |now: ShrinkProgress| {
            progress.set_message(format!("{} runs, {} steps are left", now.runs, now.steps));
        };
        let script = &loaded.script;
        let files = args.run.target.files();
        let shrunk = shrink::shrink_on(script, &loaded.cluster, files, seed, &mut on_progress);
        progress.finish_and_clear();
        let shrunk = shrunk?;
        let text = record::saved_text(&shrunk.scenario);
        let text = if args.rust { record::rust_test(&loaded.script.name, &text) } else { text };
        if args.json {
            terminal::print_json(&json!({
                "violation": shrunk.violation,
                "steps_before": shrunk.steps.0,
                "steps": shrunk.steps.1,
                "runs": shrunk.runs,
                "scenario": text,
            }));
        } else if args.save.is_none() {
            terminal::print(&text);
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
        if let Some(save) = save {
            // The search may have been long, so its result is not lost with the file.
            save.write(&text).inspect_err(|_| terminal::print_to_stderr(&text))?;
        }
        Ok(Exit::Fail)
    }))
}
