//! `rehearsal explain`, `replay` and `diff`: looks at single runs.

use clap::{Args, ValueHint};
use clap_complete::engine::ArgValueCompleter;
use cluster::import::ImportOptions;
use machine::Duration;
use rehearsal::runner::{self, RunObserver};
use rehearsal::shrink::ClusterOrigin;
use rehearsal::{Run, ScenarioError, check_list, diagnosis, shrink, what_if};
use reports::{compare, explain, text};
use scenario::plan;

use crate::load::{self, LoadedScenario, TargetArgs};
use crate::terminal::{self, Exit};
use crate::{diagnostics, library};

/// Which run is meant.
#[derive(Args, Clone, Debug)]
pub struct RunSelection {
    /// A scenario, or a run that was saved with `run --save-plan`
    #[arg(value_name = "FILE", required_unless_present = "chaos")]
    #[arg(value_hint = ValueHint::FilePath)]
    #[arg(add = ArgValueCompleter::new(library::complete_scenario))]
    pub file: Option<String>,
    /// The seed [default: that of a saved run, or else 1]
    #[arg(long, value_name = "N")]
    pub seed: Option<u64>,
    /// The random faults of this seed instead of the timeline
    #[arg(long)]
    pub chaos: bool,
    #[command(flatten)]
    pub target: TargetArgs,
}

impl RunSelection {
    /// The scenario and the seed.
    pub fn load(&self) -> Result<(LoadedScenario, u64), ScenarioError> {
        let imported = self.target.import_cluster()?;
        let file = self.file.as_deref();
        let imported = imported.as_ref();
        if self.chaos {
            let seed = self.seed.unwrap_or(1);
            let loaded = self.target.load_chaos(file, imported)?;
            return Ok((loaded.fixed_at(seed), seed));
        }
        let loaded = self.target.load_scenario(file.unwrap_or_default(), imported)?;
        let seed = self.seed.or(loaded.script.seed).unwrap_or(1);
        Ok((loaded, seed))
    }
}

const EXPLAIN_EXAMPLES: &str = "\
Examples:
  rehearsal explain lose-the-leader-broker
      why clients had to wait
  rehearsal explain failure.toml
      what led to the first failed check of a saved run
  rehearsal explain lose-the-leader-broker --at 34s
      what led to the state at this time";

#[derive(Args, Debug)]
#[command(after_help = EXPLAIN_EXAMPLES)]
pub struct ExplainArgs {
    #[command(flatten)]
    run: RunSelection,
    /// The time to explain [default: the first failed check, or else the longest interruption]
    #[arg(long, value_name = "TIME", value_parser = what_if::parse_duration)]
    at: Option<Duration>,
}

pub fn explain(args: &ExplainArgs) -> Exit {
    exit_of(args.run.load().map(|(loaded, seed)| {
        let is_random = args.run.chaos || loaded.script.fingerprint.is_some();
        let origin = args.run.target.origin();
        let shrunk =
            if is_random && args.at.is_none() { shrunk(&loaded, &origin, seed) } else { None };
        let run = run_with_reasons(shrunk.as_ref().unwrap_or(&loaded), seed);
        let at = args.at.map(Duration::as_micros);
        match explain::explain(&run, at, &terminal::stdout_style()) {
            Some(text) => terminal::print(&text),
            None => {
                terminal::print("nothing to explain: no client was interrupted, no check failed\n")
            }
        };
        Exit::Pass
    }))
}

/// The few steps with which a random run breaks a guarantee; `None` if it breaks none.
fn shrunk(loaded: &LoadedScenario, origin: &ClusterOrigin, seed: u64) -> Option<LoadedScenario> {
    let first = run_once(loaded, seed).main_violation()?.clone();
    if first.is_about_outages() || first.check == check_list::EXPECT.name {
        return None;
    }
    let shrunk =
        shrink::shrink_on(&loaded.script, &loaded.cluster, origin, seed, &mut |_| {}).ok()?;
    let script = scenario::parse(&shrunk.text, &loaded.script.file).ok()?;
    let cluster = rehearsal::TargetCluster::FromScenario.resolve(&script).ok()?;
    let (before, after) = shrunk.steps;
    terminal::print(&format!(
        "The run was first shrunk from {before} steps to {after}; `rehearsal shrink` writes it.\n\n"
    ));
    Some(LoadedScenario {
        script,
        cluster,
        path: loaded.path.clone(),
        chaos: None,
        platform: loaded.platform,
        denies_known: false,
    })
}

fn run_with_reasons(loaded: &LoadedScenario, seed: u64) -> Run {
    let plan = plan::make_plan(&loaded.script, &loaded.cluster, seed);
    diagnosis::run(&plan, &loaded.cluster, &mut RunObserver::default())
}

const REPLAY_EXAMPLES: &str = "\
Examples:
  rehearsal run --chaos --seed 36 --save-plan failure.toml
  rehearsal replay failure.toml
      the same run, verified by its fingerprint";

#[derive(Args, Debug)]
#[command(after_help = REPLAY_EXAMPLES)]
pub struct ReplayArgs {
    /// A run that was saved with `run --save-plan`
    #[arg(value_name = "FILE", value_hint = ValueHint::FilePath)]
    file: String,
}

pub fn replay(args: &ReplayArgs) -> Exit {
    exit_of(load::load_scenario(&args.file, None, &ImportOptions::default()).and_then(|loaded| {
        let (Some(seed), Some(saved)) = (loaded.script.seed, &loaded.script.fingerprint) else {
            let help = "save one with `rehearsal run SCENARIO --save-plan FILE`";
            return Err(ScenarioError::new(&args.file, "this is not a saved run", help));
        };
        let mut run = run_with_reasons(&loaded, seed);
        run.reproduce = crate::run::rerun_command(&args.file, seed, false, &Default::default());
        terminal::print(&text::answer(&run, &terminal::stdout_style()));
        if run.fingerprint == *saved {
            return Ok(exit_of_run(&run));
        }
        let message = format!(
            "this is not the run that was saved: its fingerprint is {}, not {saved}",
            run.fingerprint
        );
        let help = "the file, its cluster or this program have changed since";
        terminal::print_error(&message, Some(help));
        Ok(Exit::NotDeterministic)
    }))
}

const DIFF_EXAMPLES: &str = "\
Examples:
  rehearsal diff failure.toml almost.toml
      the first difference between two runs
  rehearsal diff lose-the-leader-broker --seed 1 --with-seed 2
      between two seeds of a scenario";

#[derive(Args, Debug)]
#[command(after_help = DIFF_EXAMPLES)]
pub struct DiffArgs {
    /// A scenario or a saved run
    #[arg(value_name = "FILE", value_hint = ValueHint::FilePath)]
    first: String,
    /// The other one
    #[arg(value_name = "FILE", required_unless_present = "with_seed")]
    #[arg(value_hint = ValueHint::FilePath)]
    second: Option<String>,
    /// The seed of the first run [default: that of a saved run, or else 1]
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    /// The seed of the second run
    #[arg(long, value_name = "N")]
    with_seed: Option<u64>,
}

pub fn diff(args: &DiffArgs) -> Exit {
    let load = |file: &str, seed: Option<u64>| {
        let loaded = load::load_scenario(file, None, &ImportOptions::default())?;
        let seed = seed.or(loaded.script.seed).unwrap_or(1);
        Ok((loaded, seed))
    };
    let first = load(&args.first, args.seed);
    let second = load(args.second.as_ref().unwrap_or(&args.first), args.with_seed.or(args.seed));
    exit_of(first.and_then(|first| {
        let one = run_once(&first.0, first.1);
        let other = run_once_of(second?);
        let style = terminal::stdout_style();
        let difference = compare::first_difference(&one, &other, &style);
        terminal::print(difference.as_deref().unwrap_or("the two runs are the same\n"));
        Ok(if difference.is_some() { Exit::Fail } else { Exit::Pass })
    }))
}

fn run_once_of((loaded, seed): (LoadedScenario, u64)) -> Run {
    run_once(&loaded, seed)
}

pub fn run_once(loaded: &LoadedScenario, seed: u64) -> Run {
    let plan = plan::make_plan(&loaded.script, &loaded.cluster, seed);
    runner::run(&plan, &loaded.cluster, &mut RunObserver::default())
}

pub fn exit_of_run(run: &Run) -> Exit {
    match run.verdict {
        rehearsal::Verdict::Pass => Exit::Pass,
        rehearsal::Verdict::Inconclusive => Exit::Inconclusive,
        rehearsal::Verdict::Fail => Exit::Fail,
    }
}

pub fn exit_of(result: Result<Exit, ScenarioError>) -> Exit {
    result.unwrap_or_else(|error| {
        diagnostics::print_error(&error);
        Exit::Unusable
    })
}
