//! The arguments of `rehearsal run`.

use std::ops::RangeInclusive;
use std::path::PathBuf;

use clap::{Args, ValueHint};
use clap_complete::engine::ArgValueCompleter;

use crate::ci_reports::CiReportArgs;
use crate::driver::RunId;
use crate::engine_args::EngineArgs;
use crate::library;
use crate::load::TargetArgs;
use crate::monitoring_args::MonitoringArgs;
use crate::options::{DenyArgs, JobsArgs, SeedArgs};
use crate::output::OutputArgs;
use crate::terminal::EXIT_CODES;

const EXAMPLES: &str = "\
Examples:
  # Run a built-in scenario (`rehearsal library` lists them)
  rehearsal run lose-two-of-three-zookeepers

  # Run a scenario on your own cluster
  rehearsal run lose-the-leader --cluster docker-compose.yml

  # Run a scenario on a ZooKeeper ensemble with one config file per server
  rehearsal run lose-the-leader --cluster zk-1/zoo.cfg zk-2/zoo.cfg zk-3/zoo.cfg

  # Test a fix on five seeds, in a before-and-after table
  rehearsal run rolling-restart-of-consumers --try heartbeat.interval.ms=1000

  # Compare Kafka versions side by side
  rehearsal run lose-the-leader-broker --kafka-version 3.9-zookeeper,4.1-kraft

  # Run Apache Kafka's own code instead of the model (needs a JDK and Maven)
  rehearsal run lose-the-leader-broker --engine apache

  # Run 50 seeds and print a summary (Ctrl-C prints the partial results)
  rehearsal run my-scenario.toml --seeds 1..50

  # Print one line per scenario, and write a JUnit report for CI
  rehearsal run scenarios/*.toml --seeds 1..50 --quiet --junit rehearsal.xml

  # Replay one seed of a sweep, and save it as a scenario file
  rehearsal run --chaos --seed 36 --save failure.toml

  # Check whether your Prometheus alerts would detect the failure
  rehearsal run lose-the-leader-broker --alerts rules.yaml

  # Print the nodes' logs, with debug lines from the partitions
  RUST_LOG=info,kafka.cluster=debug rehearsal run lose-the-leader-broker

  # Process the result in a script (one JSON object per run, times in seconds)
  rehearsal run lose-the-leader --seed 7 --json | jq .impact

The default seed is the one recorded in a saved run, or 1 otherwise. To compare
Kafka versions, pass a comma-separated list to --kafka-version.";

#[derive(Args, Clone, Debug)]
#[command(after_help = EXAMPLES, after_long_help = format!("{EXAMPLES}\n\n{EXIT_CODES}"))]
pub struct RunArgs {
    /// Scenario files, or names of built-in scenarios
    #[arg(value_name = "FILE", required_unless_present = "chaos")]
    #[arg(value_hint = ValueHint::FilePath)]
    #[arg(add = ArgValueCompleter::new(library::complete_scenario))]
    pub files: Vec<String>,
    #[command(flatten)]
    pub seed: SeedArgs,
    /// Replace the timeline with random faults, as a sweep does for this seed. Without a scenario,
    /// also generate the cluster and the clients
    #[arg(long, conflicts_with = "seeds")]
    pub chaos: bool,
    /// Compare the scenario with your fix, and exit as the fixed version does. A change is a
    /// setting such as acks=all or orders:retention.ms=60000, a changed scenario, or the changed
    /// cluster files
    #[arg(long = "try", value_name = "CHANGE", num_args = 1.., value_hint = ValueHint::FilePath)]
    #[arg(conflicts_with_all = NOT_WITH_TRY)]
    pub fix: Vec<String>,
    #[command(flatten)]
    pub target: TargetArgs,
    #[command(flatten)]
    pub deny: DenyArgs,
    #[command(flatten)]
    pub engine: EngineArgs,
    /// Verify determinism by running each seed twice. Exit with 4 if the runs differ, or if the
    /// simulator no longer replays a saved run
    #[arg(long)]
    pub twice: bool,
    #[command(flatten)]
    pub jobs: JobsArgs,
    /// Show the full report: expectations, all events, final state and statistics
    #[arg(long, short, conflicts_with_all = ["quiet", "json"], help_heading = OUTPUT)]
    pub verbose: bool,
    /// Print one line per scenario
    #[arg(long, short, help_heading = OUTPUT)]
    pub quiet: bool,
    /// Print results and errors as JSON, one object per line
    #[arg(long, conflicts_with = "quiet", help_heading = OUTPUT)]
    pub json: bool,
    /// Save a single run as a scenario that replays it exactly, for use with `run`, `shrink` and
    /// `explain`
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = OUTPUT)]
    pub save: Option<PathBuf>,
    /// Write a self-contained HTML report of a single run
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = OUTPUT)]
    pub html: Option<PathBuf>,
    /// Write every event of a single run, with its causes, as JSON Lines
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = OUTPUT)]
    pub trace: Option<PathBuf>,
    /// Write the metrics of a single run as OpenMetrics, with simulated seconds as timestamps
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = OUTPUT)]
    pub metrics: Option<PathBuf>,
    #[command(flatten)]
    pub reports: CiReportArgs,
    #[command(flatten)]
    pub output: OutputArgs,
    #[command(flatten)]
    pub monitoring: MonitoringArgs,
}

const OUTPUT: &str = "Output";
const NOT_WITH_TRY: [&str; 8] =
    ["chaos", "verbose", "quiet", "json", "save", "trace", "metrics", "alerts"];

impl RunArgs {
    pub fn seeds(&self) -> RangeInclusive<u64> {
        self.seed.range().unwrap_or(1..=1)
    }

    /// Whether the results are shown as tables with one column per Kafka version.
    pub fn compares_variants(&self) -> bool {
        self.target.each_variant().len() > 1 && !(self.json || self.quiet || self.chaos)
    }

    /// Whether the runs are summarised in a table, which needs their recordings.
    pub fn prints_table(&self) -> bool {
        self.compares_variants() || !self.fix.is_empty()
    }

    /// Whether the output is the report of a single run.
    pub fn prints_report(&self) -> bool {
        self.total_runs() == 1 && !(self.json || self.quiet)
    }

    /// The number of runs per scenario.
    pub fn seeds_per_scenario(&self) -> u64 {
        let seeds = self.seeds();
        (seeds.end() - seeds.start()).saturating_add(1)
    }

    pub fn total_runs(&self) -> u64 {
        self.seeds_per_scenario().saturating_mul(self.files.len() as u64)
    }

    /// Returns the scenario index and the seed for a run number. Runs are numbered from 0.
    pub fn run_id(&self, run: u64) -> RunId {
        let each = self.seeds_per_scenario();
        RunId { scenario: (run / each) as usize, seed: self.seeds().start() + run % each }
    }
}
