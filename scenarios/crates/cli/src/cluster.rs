//! `rehearsal cluster`: reports the problems in a cluster's files, and how the cluster behaves.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, ValueHint};
use cluster::Cluster;
use cluster::import::ImportOptions;
use indicatif::ProgressBar;
use rehearsal::ScenarioError;
use rehearsal::inspect::inspect;
use reports::inspect::json;
use reports::inspect::text::{SettingsDetail, render};

use crate::diagnostics;
use crate::load::{self, ImportArgs};
use crate::terminal::{self, Exit};

const EXAMPLES: &str = "\
Examples:
  rehearsal cluster docker-compose.yml
      mistakes in the file, and the ensembles, clusters and exits that it leads to
  rehearsal cluster zk-1/zoo.cfg zk-2/zoo.cfg zk-3/zoo.cfg
      the servers that these files configure
  rehearsal cluster host-1/compose.yml host-2/compose.yml host-3/compose.yml
      one file for each machine
  docker compose config | rehearsal cluster -
      what Compose makes of all its files and variables
  rehearsal cluster docker-compose.yml --settings
      also the settings that matter, and where they come from
  rehearsal cluster docker-compose.yml --json | jq '.findings[].rule'
      one JSON object with everything

Exit codes:
  0  no errors in the files
  1  the files have errors
  3  the files cannot be used";

/// `rehearsal cluster`.
#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub struct ClusterArgs {
    /// A docker-compose.yml, configuration files of servers and brokers, or a scenario
    ///
    /// `-` is the standard input, as in: docker compose config | rehearsal cluster -
    #[arg(value_name = "FILE", required = true, value_hint = ValueHint::FilePath)]
    pub files: Vec<PathBuf>,
    #[command(flatten)]
    pub import: ImportArgs,
    /// Show settings, and where each value comes from
    #[arg(long)]
    pub settings: bool,
    /// With --settings, also show settings left at their defaults
    #[arg(long)]
    pub all: bool,
    /// Print one JSON object and nothing else
    #[arg(long)]
    pub json: bool,
    /// The seed: it decides, for example, which ZooKeeper server a broker connects to
    #[arg(long, value_name = "N", default_value_t = 1)]
    pub seed: u64,
}

pub fn cluster(args: &ClusterArgs) -> Exit {
    let cluster = match read(&args.files, &args.import.options()) {
        Ok(cluster) => cluster,
        Err(error) => {
            diagnostics::print_error(&error);
            return Exit::Unusable;
        }
    };
    let files: Vec<String> = args.files.iter().map(|file| file.display().to_string()).collect();
    let progress = ProgressBar::new_spinner().with_message("simulating the cluster");
    progress.enable_steady_tick(Duration::from_millis(100));
    let inspection = inspect(&cluster, &files, args.seed);
    progress.finish_and_clear();
    let detail = match (args.all, args.settings) {
        (true, _) => SettingsDetail::All,
        (false, true) => SettingsDetail::Relevant,
        (false, false) => SettingsDetail::Hidden,
    };
    let text = if args.json {
        format!("{}\n", json(&inspection))
    } else {
        render(&inspection, detail, &terminal::stdout_style())
    };
    terminal::print(&text);
    if inspection.has_error() { Exit::Fail } else { Exit::Pass }
}

/// The cluster described by the files, or the cluster of a scenario.
fn read(files: &[PathBuf], options: &ImportOptions) -> Result<Cluster, ScenarioError> {
    if let [only] = files
        && only.extension() == Path::new("a.toml").extension()
    {
        return Ok(load::load_scenario(&only.display().to_string(), None, options)?.cluster);
    }
    let cluster = load::load_cluster(files, options)?;
    cluster.ok_or_else(|| ScenarioError::new("", "no files are given", ""))
}
