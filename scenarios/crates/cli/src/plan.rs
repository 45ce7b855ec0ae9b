//! `rehearsal plan`: simulates a maintenance operation on the user's cluster and writes a runbook
//! for it.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand, ValueHint};
use cluster::secrets::mask_text;
use kafka_wire::release::KafkaRelease;
use machine::Duration;
use operations::{Operation, PlanOptions};
use render::sweep::junit_of_analysis;
use report::style::Style;
use scenario::roll::TOOLS;
use scenario::{ScenarioError, versions};

use crate::ci_reports::JUnitArgs;
use crate::diagnostics::exit_of;
use crate::json::ObjectType;
use crate::load::{ImportArgs, arguments_for_reports, check_saveable, quote};
use crate::options::{JobsArgs, KafkaVersionArgs};
use crate::output::{Kind, OutputArgs, Outputs};
use crate::progress;
use crate::signals;
use crate::terminal::{self, Exit};

const EXAMPLES: &str = "\
Examples:
  # Find out which restart tools are safe if brokers need 2 minutes to catch up
  rehearsal plan restart docker-compose.yml --catch-up 2m

  # Plan a KRaft migration, and save the runbook and an HTML report per run
  rehearsal plan migrate docker-compose.yml --save migration";

const RUNBOOK: &str = "runbook.md";

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub struct PlanArgs {
    #[command(subcommand)]
    operation: OperationArgs,
    /// Print results and errors as JSON, one object per line
    #[arg(long, global = true)]
    json: bool,
}

#[derive(Subcommand, Debug)]
enum OperationArgs {
    /// Simulate a rolling restart with each supported tool
    Restart(CommonArgs),
    /// Simulate a server.properties change on all nodes
    Set {
        /// Config to set. Can be repeated
        #[arg(long, value_name = "KEY=VALUE", required = true, value_parser = parse_line)]
        config: Vec<(String, String)>,
        #[command(flatten)]
        common: CommonArgs,
    },
    /// Simulate a software upgrade, followed by the feature or protocol version upgrade
    Upgrade {
        /// Kafka version to upgrade to, such as 4.1
        #[arg(long, value_name = "VERSION", value_parser = parse_release)]
        to: &'static KafkaRelease,
        #[command(flatten)]
        common: CommonArgs,
    },
    /// Simulate replacing the disk of a broker or controller
    Replace(NodeArgs),
    /// Simulate reassigning a broker's replicas and decommissioning it
    Remove(NodeArgs),
    /// Simulate a ZooKeeper to KRaft migration, or its remaining steps
    Migrate {
        /// Number of controllers to add, unless the cluster files already define them
        #[arg(long, value_name = "N", default_value_t = 3)]
        #[arg(value_parser = clap::value_parser!(u64).range(1..=9))]
        controllers: u64,
        #[command(flatten)]
        common: CommonArgs,
    },
}

#[derive(Args, Debug)]
struct NodeArgs {
    /// Name of the node in the cluster files
    #[arg(long, value_name = "NODE")]
    node: String,
    #[command(flatten)]
    common: CommonArgs,
}

#[derive(Args, Debug)]
struct CommonArgs {
    /// Cluster files, or a snapshot
    #[arg(value_name = "FILE", required = true, value_hint = ValueHint::FilePath)]
    files: Vec<PathBuf>,
    #[command(flatten)]
    import: ImportArgs,
    /// Tool that restarts the nodes
    #[arg(long, value_name = "TOOL", default_value = TOOLS[0], value_parser = TOOLS)]
    by: String,
    /// Time that a restarted broker needs to catch up and rejoin the ISR
    #[arg(long, value_name = "TIME", value_parser = what_if::parse_duration)]
    catch_up: Option<Duration>,
    #[command(flatten)]
    kafka_version: KafkaVersionArgs,
    /// Seed for the simulation
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u32,
    #[command(flatten)]
    jobs: JobsArgs,
    /// Write runbook.md, plus a scenario and an HTML report for each run, to this directory
    #[arg(long, value_name = "DIR", value_hint = ValueHint::DirPath)]
    save: Option<PathBuf>,
    /// Write an HTML report of the fault-free run
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = "Output")]
    html: Option<PathBuf>,
    #[command(flatten)]
    junit: JUnitArgs,
    #[command(flatten)]
    output: OutputArgs,
}

fn parse_line(text: &str) -> Result<(String, String), &'static str> {
    let (key, value) = text.split_once('=').ok_or("expected KEY=VALUE, as in server.properties")?;
    Ok((key.trim().to_owned(), value.trim().to_owned()))
}

/// Parses the target of an upgrade: a modelled release or one of its patch releases.
fn parse_release(text: &str) -> Result<&'static KafkaRelease, String> {
    let model = versions::kafka_model(text, false);
    model.filter(|model| versions::approximation("Kafka", text, model.name()).is_none()).ok_or_else(
        || format!("only upgrades to Kafka {} are simulated", KafkaRelease::kraft_choices()),
    )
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
    args.jobs.apply();
    signals::exit_on_stop_request();
    let source = what_if::read_source(&args.files, &args.import.options());
    let indirect_inputs = source.iter().flat_map(|source| &source.cluster.source_files);
    let inputs = args.files.iter().chain(indirect_inputs).cloned();
    let mut outputs = Outputs::new(args.output, inputs).with_json(is_json);
    let junit = args.junit.open(&mut outputs);
    let mut source = source?;
    if let Some(requested) = args.kafka_version.requested() {
        source.request_kafka(&requested.number, requested.variant.version);
    }
    let junit = junit?;
    let html = outputs.optional(args.html.as_deref(), Kind::Html)?;
    let mut runbook = None;
    if let Some(directory) = &args.save {
        outputs.directory(directory)?;
        runbook = Some(outputs.file(&directory.join(RUNBOOK), Kind::Runbook)?);
    }
    let progress = progress::start(None, "starting");
    let options = PlanOptions {
        tool: &args.by,
        catch_up_time: args.catch_up,
        kafka_variant: args.kafka_version.variant(),
        controllers,
        seed: args.seed.into(),
        directory: args.save.as_deref().unwrap_or(Path::new(".")),
        on_progress: &|done, all| progress.set_message(format!("{done} of {all} runs")),
    };
    let report = operations::rehearse(&source, operation, &options)?;
    let pages =
        if runbook.is_some() { operations::pages(&source, &report, &options) } else { Vec::new() };
    progress.finish_and_clear();
    if is_json {
        terminal::print_json(
            ObjectType::Plan,
            &serde_json::json!({ "verdict": report.verdict(), "plan": report }),
        );
    } else {
        terminal::print(&format!("{}\n", report.to_text(&terminal::stdout_style())));
    }
    if let Some(junit) = junit {
        let text = report.to_text(&Style::default());
        junit.write(junit_of_analysis(&report.operation, report.verdict(), &text))?;
    }
    if let Some(html) = html {
        let words: Vec<_> = arguments_for_reports(&source.cluster)
            .iter()
            .map(|word| quote(&mask_text(word)))
            .collect();
        html.write(operations::page(&source, &report.fault_free, words.join(" ")))?;
    }
    let mut last_line =
        "Use `--save DIR` to write the runbook and an HTML report for each run.".to_owned();
    if let Some(runbook) = runbook {
        // The run names are only known now. Validate all destinations before writing any of them.
        let mut files = vec![(runbook, report.to_markdown())];
        for (run, page) in pages {
            let path = |extension| options.directory.join(format!("{}.{extension}", run.name));
            files.push((outputs.file(&path("toml"), Kind::Scenario)?, run.scenario.to_toml()));
            files.push((outputs.file(&path("html"), Kind::Html)?, page));
        }
        files.iter().try_for_each(|(destination, text)| destination.write(text))?;
        last_line = format!("Wrote the runbook to {}.", options.directory.join(RUNBOOK).display());
    }
    if !is_json {
        terminal::print(&format!("{last_line}\n"));
    }
    Ok(report.verdict().into())
}
