//! `rehearsal check` for the files of a cluster: their problems, and how the cluster behaves.

use std::time::Duration;

use clap::Args;
use cluster::Cluster;
use indicatif::ProgressBar;
use inspect::inspect;
use inspect::text::{SettingsDetail, render};
use report::inspect::json;

use crate::terminal::{self, Exit};

#[derive(Args, Debug)]
pub struct InspectionArgs {
    /// Show the settings that matter, and where each value comes from; for a scenario, show its
    /// cluster
    #[arg(long)]
    settings: bool,
    /// Also show the settings that are left at their defaults
    #[arg(long)]
    all: bool,
    /// The seed: it decides, for example, which ZooKeeper server a broker connects to
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
}

impl InspectionArgs {
    pub fn shows_settings(&self) -> bool {
        self.settings || self.all
    }
}

pub fn report(cluster: &Cluster, files: &[String], args: &InspectionArgs, is_json: bool) -> Exit {
    let progress = ProgressBar::new_spinner().with_message("simulating the cluster");
    progress.enable_steady_tick(Duration::from_millis(100));
    let inspection = inspect(cluster, files, args.seed);
    progress.finish_and_clear();
    let detail = match (args.all, args.settings) {
        (true, _) => SettingsDetail::All,
        (false, true) => SettingsDetail::Relevant,
        (false, false) => SettingsDetail::Hidden,
    };
    let text = if is_json {
        format!("{}\n", json(&inspection))
    } else {
        render(&inspection, detail, &terminal::stdout_style())
    };
    terminal::print(&text);
    if inspection.has_error() { Exit::Fail } else { Exit::Pass }
}
