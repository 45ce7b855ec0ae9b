//! The arguments of `rehearsal run`.

use std::num::NonZeroUsize;
use std::ops::RangeInclusive;
use std::path::PathBuf;

use clap::{Args, ValueHint};
use clap_complete::engine::ArgValueCompleter;
use explore::parallel::cores;
use scenario::parse_seeds;

use crate::ci_reports::CiReportArgs;
use crate::library;
use crate::load::{DenyArgs, TargetArgs};
use crate::output::OutputArgs;
use crate::terminal::EXIT_CODES;

const EXAMPLES: &str = "\
Examples:
  rehearsal run lose-two-of-three-zookeepers
      a scenario of the library (`rehearsal library` shows all of them)
  rehearsal run lose-the-leader --cluster docker-compose.yml
      on your own cluster
  rehearsal run lose-the-leader --cluster zk-1/zoo.cfg zk-2/zoo.cfg zk-3/zoo.cfg
      on the servers that these files configure
  rehearsal run lose-the-leader-broker --platform kafka-3.9-zookeeper,kafka-4.1-kraft
      one table, with a column for each platform
  rehearsal run my-scenario.toml --seeds 1..50
      fifty runs, summed up; Ctrl-C shows what is known so far
  rehearsal run scenarios/*.toml --seeds 1..50 --quiet --junit rehearsal.xml
      one line for each scenario, and a report for CI
  rehearsal run --chaos --seed 36 --save failure.toml
      one run of a sweep, as a file that repeats it
  rehearsal run lose-the-leader --seed 7 --json | jq .impact
      for programs: one JSON object per run, times in seconds";

#[derive(Args, Clone, Debug)]
#[command(after_help = EXAMPLES, after_long_help = format!("{EXAMPLES}\n\n{EXIT_CODES}"))]
pub struct RunArgs {
    /// Scenario files, or names from the library
    #[arg(value_name = "FILE", required_unless_present = "chaos")]
    #[arg(value_hint = ValueHint::FilePath)]
    #[arg(add = ArgValueCompleter::new(library::complete_scenario))]
    pub files: Vec<String>,
    /// The seed of all random decisions [default: that of a saved run, or else 1]
    #[arg(long, value_name = "N", conflicts_with = "seeds")]
    pub seed: Option<u64>,
    /// Several seeds: 1..50 is fifty runs
    #[arg(long, value_name = "A..B", value_parser = parse_seeds)]
    pub seeds: Option<RangeInclusive<u64>>,
    /// One run of a sweep: random faults instead of the timeline. Without a scenario, the cluster
    /// and the clients are drawn as well
    #[arg(long, conflicts_with = "seeds")]
    pub chaos: bool,
    #[command(flatten)]
    pub target: TargetArgs,
    #[command(flatten)]
    pub deny: DenyArgs,
    /// Run each seed twice, and exit with 4 if the two differ, or if a saved run without
    /// further options has changed
    #[arg(long)]
    pub twice: bool,
    /// Runs in parallel; output does not change [default: one per core]
    #[arg(long, short, value_name = "N")]
    pub jobs: Option<NonZeroUsize>,
    /// Everything about a run: expectations, all events, the final state, statistics
    #[arg(long, short, conflicts_with_all = ["quiet", "json"], help_heading = OUTPUT)]
    pub verbose: bool,
    /// One line for each scenario
    #[arg(long, short, help_heading = OUTPUT)]
    pub quiet: bool,
    /// One JSON object per run on stdout, and nothing else there; errors in files are JSON on
    /// stderr
    #[arg(long, conflicts_with = "quiet", help_heading = OUTPUT)]
    pub json: bool,
    /// Save a single run as a scenario that repeats it exactly: for `run`, `shrink` and `explain`
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = OUTPUT)]
    pub save: Option<PathBuf>,
    /// Write a single run as a web page to look at: one file that needs no network
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = OUTPUT)]
    pub html: Option<PathBuf>,
    /// Write every event of a single run, with its causes, to this file (JSON lines)
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = OUTPUT)]
    pub trace: Option<PathBuf>,
    #[command(flatten)]
    pub reports: CiReportArgs,
    #[command(flatten)]
    pub output: OutputArgs,
}

const OUTPUT: &str = "Output";

/// More threads than this only contend with each other.
const JOBS_MAX: usize = 256;

impl RunArgs {
    pub fn seeds(&self) -> RangeInclusive<u64> {
        let one = self.seed.unwrap_or(1);
        self.seeds.clone().unwrap_or(one..=one)
    }

    /// Whether the runs are shown as tables with a column for each platform.
    pub fn compares_platforms(&self) -> bool {
        self.target.each_platform().len() > 1 && !(self.json || self.quiet || self.chaos)
    }

    /// The number of runs of each scenario.
    pub fn seeds_per_scenario(&self) -> u64 {
        let seeds = self.seeds();
        (seeds.end() - seeds.start()).saturating_add(1)
    }

    pub fn total_runs(&self) -> u64 {
        self.seeds_per_scenario().saturating_mul(self.files.len() as u64)
    }

    /// The index of the scenario and the seed of a run. Runs are numbered from 0.
    pub fn scenario_and_seed(&self, run: u64) -> (usize, u64) {
        let each = self.seeds_per_scenario();
        ((run / each) as usize, self.seeds().start() + run % each)
    }

    /// The number of runs that are executed in parallel.
    pub fn worker_count(&self) -> usize {
        let wanted = self.jobs.map_or_else(cores, NonZeroUsize::get).min(JOBS_MAX);
        usize::try_from(self.total_runs()).unwrap_or(JOBS_MAX).min(wanted)
    }
}
