//! `rehearsal shrink`: reduces a failing run to a minimal scenario.

use std::ops::ControlFlow;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use clap::{Args, ValueHint};
use clap_complete::engine::ArgValueCompleter;
use explore::shrink::{self, Preserve, ShrinkProgress, ShrunkScenario};
use machine::Duration;
use scenario::{ScenarioError, record};
use serde_json::json;

use crate::diagnostics::exit_of;
use crate::engine_args::EngineArgs;
use crate::error::CommandError;
use crate::json::ObjectType;
use crate::library;
use crate::load::LoadedScenario;
use crate::output::{Kind, OutputArgs, Outputs};
use crate::progress;
use crate::run::thread_cpu_micros;
use crate::signals;
use crate::single_run::RunSelection;
use crate::terminal::{self, Exit};

const EXAMPLES: &str = "\
Examples:
  # Minimise a failing seed that a sweep found
  rehearsal shrink --chaos --seed 36 > smallest.toml

  # Minimise a saved run
  rehearsal shrink failure.toml --save smallest.toml

  # Turn a failure into a Rust regression test
  rehearsal shrink failure.toml --rust >> tests/failures.rs";

const APACHE_SHRINK_TIME: Duration = Duration::from_secs(180);

#[derive(Args, Clone, Copy, Debug)]
pub struct ShrinkBudget {
    /// Stop shrinking a failure after about this much CPU time; 0s turns shrinking off [default: 3m
    /// on the Apache engine, otherwise no limit]
    #[arg(long, value_name = "TIME", value_parser = parse_shrink_time)]
    shrink_time: Option<Duration>,
}

impl ShrinkBudget {
    pub fn is_zero(self) -> bool {
        self.shrink_time == Some(Duration::ZERO)
    }
}

fn parse_shrink_time(text: &str) -> Result<Duration, String> {
    if ["0", "0s"].contains(&text) { Ok(Duration::ZERO) } else { what_if::parse_duration(text) }
}

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub struct ShrinkArgs {
    /// Scenario, or a run saved with `run --save`
    #[arg(value_name = "FILE", required_unless_present = "chaos")]
    #[arg(value_hint = ValueHint::FilePath)]
    #[arg(add = ArgValueCompleter::new(library::complete_scenario))]
    file: Option<String>,
    #[command(flatten)]
    run: RunSelection,
    #[command(flatten)]
    engine: EngineArgs,
    /// Preserve the violation with this id, as a sweep prints it [default: the main violation]
    #[arg(long, value_name = "ID")]
    id: Option<String>,
    #[command(flatten)]
    budget: ShrinkBudget,
    /// Write the scenario to this file instead of stdout
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    save: Option<PathBuf>,
    /// Print a Rust test instead of a scenario
    #[arg(long)]
    rust: bool,
    /// Print results and errors as JSON, one object per line
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    output: OutputArgs,
}

pub fn shrink(args: &ShrinkArgs) -> Exit {
    exit_of(shrink_and_save(args))
}

fn shrink_and_save(args: &ShrinkArgs) -> Result<Exit, CommandError> {
    let (loaded, seed) = args.run.load_on(&args.engine, args.file.as_deref())?;
    let kind = if args.rust { Kind::RustTest } else { Kind::Scenario };
    let mut outputs = Outputs::new(args.output, loaded.input_files()).with_json(args.json);
    let save = outputs.optional(args.save.as_deref(), kind)?;

    let files = args.run.target.files();
    let preserve = args.id.as_deref().map_or(Preserve::MainViolation, Preserve::Id);
    let (shrunk, interruption) = with_progress(&loaded, files, seed, preserve, args.budget)?;
    if let Some(saved) = &shrunk.saved_run {
        terminal::print_saved_run(&loaded.title(), saved);
    }
    let text = record::saved_text(&shrunk.scenario);
    let text = if args.rust { record::rust_test(&loaded.scenario.name, &text) } else { text };

    if args.json {
        terminal::print_json(
            ObjectType::Shrink,
            &json!({
                "violation": shrunk.violation,
                "steps_before": shrunk.steps.0,
                "steps": shrunk.steps.1,
                "runs": shrunk.runs,
                "saved_run": shrunk.saved_run,
                "scenario": text,
            }),
        );
    } else if args.save.is_none() {
        terminal::print(&text);
    }
    let (before, after) = shrunk.steps;
    let runs = shrunk.runs;
    terminal::print_to_stderr(&format!(
        "Shrunk from {before} to {after} steps in {runs} runs.\nFailure: {}: {}\n",
        shrunk.violation.invariant, shrunk.violation.message
    ));
    if let Some(known) = shrunk.violation.kind.known() {
        terminal::print_to_stderr(&format!("Known issue: {}\n", known.name));
    }

    if let Some(save) = save {
        // Shrinking can take a long time, so print the result if the file cannot be written.
        save.write(&text).inspect_err(|_| terminal::print_to_stderr(&text))?;
    }
    Ok(interruption.unwrap_or(Exit::Fail))
}

/// Shrinks a run, and shows the progress. After a signal, returns the best result so far together
/// with the signal's exit code.
pub fn with_progress(
    loaded: &LoadedScenario,
    files: &[PathBuf],
    seed: u64,
    preserve: Preserve<'_>,
    budget: ShrinkBudget,
) -> Result<(ShrunkScenario, Option<Exit>), ScenarioError> {
    let interruption = Arc::new(OnceLock::new());
    let shared = interruption.clone();
    signals::on_stop_request(move |exit| _ = shared.set(exit));

    let default_limit = if loaded.apache.is_some() { Some(APACHE_SHRINK_TIME) } else { None };
    let limit = budget.shrink_time.or(default_limit);
    let cpu_before = thread_cpu_micros();
    let mut is_spent = false;

    let progress = progress::start(None, "shrinking");
    let mut on_progress = |now: ShrinkProgress| {
        progress.set_message(format!("shrinking: {} runs, {} steps left", now.runs, now.steps));
        let own_micros = thread_cpu_micros().saturating_sub(cpu_before);
        let used = Duration::from_micros(own_micros + (now.process_cpu_seconds * 1e6) as u64);
        is_spent = limit.is_some_and(|limit| used >= limit);
        if is_spent || interruption.get().is_some() {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        }
    };
    let LoadedScenario { engine, scenario, cluster, .. } = loaded;
    let shrunk =
        shrink::shrink_on(engine, scenario, cluster, files, seed, preserve, &mut on_progress);
    progress.finish_and_clear();

    if interruption.get().is_some() {
        terminal::print_warning("shrinking was interrupted, so the result may not be minimal");
    } else if is_spent {
        terminal::print_warning("--shrink-time has expired, so the result may not be minimal");
    }
    Ok((shrunk?, interruption.get().copied()))
}
