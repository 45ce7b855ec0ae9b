//! `rehearsal check` for cluster files: reports configuration problems and the resulting cluster
//! behaviour.

use clap::Args;
use cluster::Cluster;
use inspect::inspect;
use inspect::text::{SettingsDetail, render};

use crate::json::{self, ObjectType};
use crate::progress;
use crate::terminal::{self, Exit};

#[derive(Args, Debug)]
pub struct InspectionArgs {
    /// Show the relevant settings and where each value comes from. For a scenario, inspect its
    /// cluster
    #[arg(long)]
    settings: bool,
    /// Show all settings, including those left at their defaults
    #[arg(long)]
    all: bool,
    /// Seed for the simulation. It determines, for example, which ZooKeeper server a broker
    /// connects to
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
}

impl InspectionArgs {
    pub fn shows_settings(&self) -> bool {
        self.settings || self.all
    }
}

pub fn report(cluster: &Cluster, files: &[String], args: &InspectionArgs, is_json: bool) -> Exit {
    let progress = progress::start(None, "simulating the cluster");
    let inspection = inspect(cluster, files, args.seed);
    progress.finish_and_clear();
    let detail = match (args.all, args.settings) {
        (true, _) => SettingsDetail::All,
        (false, true) => SettingsDetail::Relevant,
        (false, false) => SettingsDetail::Hidden,
    };
    let text = if is_json {
        json::line(ObjectType::Cluster, &inspection)
    } else {
        render(&inspection, detail, &terminal::stdout_style())
    };
    terminal::print(&text);
    inspection.verdict().into()
}
