//! `rehearsal plan`: rehearses an operation on the user's cluster, and writes its runbook.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand, ValueHint};
use indicatif::ProgressBar;
use kafka_wire::release::KafkaRelease;
use machine::Duration;
use operations::{Operation, PlanOptions};
use report::run::Verdict;
use scenario::ScenarioError;
use scenario::platform::Platform;
use scenario::roll::TOOLS;

use crate::diagnostics::exit_of;
use crate::load::{ImportArgs, check_saveable};
use crate::output::{Kind, OutputArgs, Outputs};
use crate::terminal::{self, Exit};

const EXAMPLES: &str = "\
Examples:
  rehearsal plan restart docker-compose.yml --catch-up 2m
      which tools restart it safely, if a broker needs two minutes to catch up
  rehearsal plan migrate docker-compose.yml --save migration
      from ZooKeeper to KRaft, with the runbook and a page for each run";

const RUNBOOK: &str = "runbook.md";

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub struct PlanArgs {
    #[command(subcommand)]
    operation: OperationArgs,
    /// One JSON object on stdout
    #[arg(long, global = true)]
    json: bool,
}

#[derive(Subcommand, Debug)]
enum OperationArgs {
    /// A rolling restart, by each tool
    Restart(CommonArgs),
    /// A change of server.properties on all nodes
    Set {
        /// The new line; may be given several times
        #[arg(long, value_name = "KEY=VALUE", required = true, value_parser = parse_line)]
        config: Vec<(String, String)>,
        #[command(flatten)]
        common: CommonArgs,
    },
    /// An upgrade of the software, and then of its features or protocol
    Upgrade {
        /// The new release, such as 4.1
        #[arg(long, value_name = "RELEASE", value_parser = parse_release)]
        to: &'static KafkaRelease,
        #[command(flatten)]
        common: CommonArgs,
    },
    /// A broker or a controller gets an empty disk
    Replace(NodeArgs),
    /// A broker hands over its replicas, and leaves
    Remove(NodeArgs),
    /// The migration from ZooKeeper to KRaft, or the rest of it
    Migrate {
        /// How many controllers are added, unless the files have them
        #[arg(long, value_name = "N", default_value_t = 3)]
        #[arg(value_parser = clap::value_parser!(u64).range(1..=9))]
        controllers: u64,
        #[command(flatten)]
        common: CommonArgs,
    },
}

#[derive(Args, Debug)]
struct NodeArgs {
    /// Its name in the files
    #[arg(long, value_name = "NODE")]
    node: String,
    #[command(flatten)]
    common: CommonArgs,
}

#[derive(Args, Debug)]
struct CommonArgs {
    /// The files of the cluster, or its snapshot
    #[arg(value_name = "FILE", required = true, value_hint = ValueHint::FilePath)]
    files: Vec<PathBuf>,
    #[command(flatten)]
    import: ImportArgs,
    /// The tool that restarts the nodes
    #[arg(long, value_name = "TOOL", default_value = TOOLS[0], value_parser = TOOLS)]
    by: String,
    /// How long a restarted broker needs until it is in sync again
    #[arg(long, value_name = "TIME", value_parser = what_if::parse_duration)]
    catch_up: Option<Duration>,
    /// Move the cluster to a platform first, such as kafka-3.9-zookeeper
    #[arg(long, value_name = "NAME")]
    platform: Option<Platform>,
    /// The seed of the runs
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u32,
    /// Write runbook.md, and the scenario and the page of each run, into this folder
    #[arg(long, value_name = "FOLDER", value_hint = ValueHint::DirPath)]
    save: Option<PathBuf>,
    #[command(flatten)]
    output: OutputArgs,
}

fn parse_line(text: &str) -> Result<(String, String), &'static str> {
    let (key, value) = text.split_once('=').ok_or("write it as in server.properties: KEY=VALUE")?;
    Ok((key.trim().to_owned(), value.trim().to_owned()))
}

fn parse_release(text: &str) -> Result<&'static KafkaRelease, String> {
    KafkaRelease::named(text).ok_or_else(|| format!("choose {}", KafkaRelease::kraft_choices()))
}

pub fn plan(args: &PlanArgs) -> Exit {
    let mut new_controllers = 0;
    let (operation, common) = match &args.operation {
        OperationArgs::Restart(common) => (Operation::Restart, common),
        OperationArgs::Set { config, common } => (Operation::Set(config.clone()), common),
        OperationArgs::Upgrade { to, common } => (Operation::Upgrade(to), common),
        OperationArgs::Replace(args) => (Operation::Replace(args.node.clone()), &args.common),
        OperationArgs::Remove(args) => (Operation::Remove(args.node.clone()), &args.common),
        OperationArgs::Migrate { controllers, common } => {
            new_controllers = *controllers;
            (Operation::Migrate, common)
        }
    };
    exit_of(rehearse(&operation, new_controllers, common, args.json))
}

fn rehearse(
    operation: &Operation,
    controllers: u64,
    args: &CommonArgs,
    is_json: bool,
) -> Result<Exit, ScenarioError> {
    if args.save.is_some() {
        check_saveable(&args.files)?;
    }
    let source = what_if::read_source(&args.files, &args.import.options())?;
    let inputs = args.files.iter().chain(&source.cluster.source_files).cloned();
    let mut outputs = Outputs::new(args.output, inputs);
    let mut runbook = None;
    if let Some(folder) = &args.save {
        outputs.directory(folder)?;
        runbook = Some(outputs.file(&folder.join(RUNBOOK), Kind::Runbook)?);
    }
    let progress = ProgressBar::new_spinner().with_finish(indicatif::ProgressFinish::AndClear);
    let options = PlanOptions {
        tool: &args.by,
        catch_up_time: args.catch_up,
        platform: args.platform,
        controllers,
        seed: args.seed.into(),
        folder: args.save.as_deref().unwrap_or(Path::new(".")),
        on_progress: &|done, all| progress.set_message(format!("{done} of {all}")),
    };
    let report = operations::rehearse(&source, operation, &options)?;
    let pages =
        if runbook.is_some() { operations::pages(&source, &report, &options) } else { Vec::new() };
    progress.finish_and_clear();
    if is_json {
        terminal::print_json(&serde_json::json!({ "verdict": report.verdict(), "plan": report }));
    } else {
        terminal::print(&format!("{}\n", report.to_text(&terminal::stdout_style())));
    }
    let mut last_line = "`--save FOLDER` writes the runbook, and a page for each run.".to_owned();
    if let Some(runbook) = runbook {
        // The names of the runs are only known now. Nothing is written unless all can be.
        let mut files = vec![(runbook, report.to_markdown())];
        for (run, page) in pages {
            let path = |extension| options.folder.join(format!("{}.{extension}", run.name));
            files.push((outputs.file(&path("toml"), Kind::Scenario)?, run.scenario.to_toml()));
            files.push((outputs.file(&path("html"), Kind::Html)?, page));
        }
        files.iter().try_for_each(|(destination, text)| destination.write(text))?;
        last_line = format!("The runbook is in {}.", options.folder.join(RUNBOOK).display());
    }
    if !is_json {
        terminal::print(&format!("{last_line}\n"));
    }
    Ok(if report.verdict() == Verdict::Pass { Exit::Pass } else { Exit::Fail })
}
