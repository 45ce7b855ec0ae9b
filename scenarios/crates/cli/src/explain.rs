//! `rehearsal explain`: what led to a failure or an interruption in a run. Names of checks and
//! codes go to `explain_code`.

use std::path::Path;

use std::path::PathBuf;

use clap::Args;
use clap_complete::engine::ArgValueCompleter;
use explore::diagnosis;
use explore::shrink;
use machine::Duration;
use render::explain::Explanation;
use report::run::Run;
use runner::{RunObserver, check_list};
use scenario::{ScenarioError, plan};

use crate::diagnostics::exit_of;
use crate::load::{DenyArgs, LoadedScenario};
use crate::single_run::{RunSelection, run_once};
use crate::terminal::{self, Exit};
use crate::{explain_code, library};

const EXAMPLES: &str = "\
Examples:
  rehearsal explain lose-the-leader-broker
      why clients had to wait
  rehearsal explain failure.toml
      what led to the first failed check of a saved run
  rehearsal explain lose-the-leader-broker --at 34s
      what led to the state at this time
  rehearsal explain E0504 Z02
      what the codes of errors, warnings and findings mean
  rehearsal explain committed-record-lost hanging-transaction
      what a check demands, and what a known behaviour of Kafka is
  rehearsal explain
      all codes, checks and known behaviours";

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub struct ExplainArgs {
    /// A scenario or a saved run; or codes, checks and known behaviours
    #[arg(value_name = "FILE|NAME", add = ArgValueCompleter::new(complete))]
    names: Vec<String>,
    #[command(flatten)]
    run: RunSelection,
    /// The time to explain [default: the first failed check, or else the longest interruption]
    #[arg(long, value_name = "TIME", value_parser = what_if::parse_duration)]
    at: Option<Duration>,
    /// One JSON object for the run, or one for each name
    #[arg(long)]
    json: bool,
}

fn complete(start: &std::ffi::OsStr) -> Vec<clap_complete::CompletionCandidate> {
    let mut candidates = library::complete_scenario(start);
    candidates.extend(explain_code::complete(start));
    candidates
}

pub fn explain(args: &ExplainArgs) -> Exit {
    match &args.names[..] {
        [] if args.run.chaos => exit_of(explain_run(None, args)),
        [file] if is_scenario(file) => exit_of(explain_run(Some(file), args)),
        names => explain_code::explain(names, args.json),
    }
}

fn is_scenario(name: &str) -> bool {
    name.contains(['.', '/']) || Path::new(name).is_file() || library::find_scenario(name).is_some()
}

fn explain_run(file: Option<&str>, args: &ExplainArgs) -> Result<Exit, ScenarioError> {
    let (mut loaded, seed) = args.run.load(file)?;
    let is_random = args.run.chaos || loaded.script.fingerprint.is_some();
    if is_random
        && args.at.is_none()
        && let Some(shrunk) = shrunk(&loaded, args.run.target.files(), seed)
    {
        loaded = shrunk;
    }
    let run = run_with_reasons(&loaded, seed);
    match Explanation::of(&run, args.at.map(Duration::as_micros)) {
        explanation if args.json => terminal::print_json(&explanation),
        Some(explanation) => terminal::print(&explanation.render(&terminal::stdout_style())),
        None => terminal::print("nothing to explain: no client was interrupted, no check failed\n"),
    };
    Ok(Exit::Pass)
}

/// The few steps with which a random run breaks a guarantee; `None` if it breaks none.
fn shrunk(loaded: &LoadedScenario, files: &[PathBuf], seed: u64) -> Option<LoadedScenario> {
    let first = run_once(loaded, seed).main_violation()?.clone();
    if first.is_about_outages() || first.check == check_list::EXPECT.name {
        return None;
    }
    let shrunk =
        shrink::shrink_on(&loaded.script, &loaded.cluster, files, seed, &mut |_| {}).ok()?;
    let script = shrunk.scenario;
    let cluster = scenario::TargetCluster::FromScenario.resolve(&script).ok()?;
    let (before, after) = shrunk.steps;
    terminal::print_to_stderr(&format!(
        "The run was first shrunk from {before} steps to {after}; `rehearsal shrink` writes it.\n\n"
    ));
    Some(LoadedScenario {
        script,
        cluster,
        path: loaded.path.clone(),
        chaos: None,
        platform: loaded.platform,
        deny: DenyArgs::default(),
    })
}

fn run_with_reasons(loaded: &LoadedScenario, seed: u64) -> Run {
    let plan = plan::make_plan(&loaded.script, &loaded.cluster, seed);
    diagnosis::run(&plan, &loaded.cluster, &mut RunObserver::default())
}
