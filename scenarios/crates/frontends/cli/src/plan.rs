//! `rehearsal plan`: simulates a maintenance operation on the user's cluster and writes a runbook
//! for it.

use std::path::{Path, PathBuf};

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, Subcommand, ValueHint};
use cluster::Version;
use machine::Duration;
use operations::runbook::{COPY_FILE, REASSIGNMENT_FILE, SETUP_FILE};
use operations::{OperationReport, PlanOptions, PlanRequest, Tool};
use render::sweep::junit_of_analysis;
use report::style::Style;

use crate::ci_reports::JUnitArgs;
use crate::diagnostics::exit_of;
use crate::error::CommandError;
use crate::json::ObjectType;
use crate::load::{ImportArgs, check_saveable};
use crate::options::{CapacityArgs, JobsArgs, KafkaVersionArgs, parse_bandwidth};
use crate::output::{Kind, OutputArgs, Outputs};
use crate::progress;
use crate::signals;
use crate::terminal::{self, Exit};

const EXAMPLES: &str = "\
Examples:
  # Check a rolling restart of a cluster whose brokers need 2 minutes to catch up
  rehearsal plan restart cluster.yaml --catch-up 2m

  # Add three brokers, and find a throttle and the duration of the rebalance
  rehearsal plan add cluster.yaml --count 3 --write-rate 80MB/s --network 1Gbit/s

  # Plan a KRaft migration, and save the runbook and an HTML report per run
  rehearsal plan migrate docker-compose.yml --save migration";

const RUNBOOK: &str = "runbook.md";
const OVERVIEW: &str = "index.html";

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
    /// Simulate a rolling restart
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
        #[arg(long, value_name = "VERSION", value_parser = parse_version)]
        to: Version,
        #[command(flatten)]
        common: CommonArgs,
    },
    /// Simulate replacing the disk of a broker or controller
    Replace(NodeArgs),
    /// Simulate reassigning a broker's replicas and decommissioning it
    Remove {
        #[command(flatten)]
        throttle: ThrottleArgs,
        #[command(flatten)]
        args: NodeArgs,
    },
    /// Simulate adding brokers and moving replicas to them
    Add {
        /// Number of brokers to add. 0 only moves replicas to brokers that have already joined
        #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(..=99))]
        count: u64,
        #[command(flatten)]
        throttle: ThrottleArgs,
        #[command(flatten)]
        common: CommonArgs,
    },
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
struct ThrottleArgs {
    /// Replication throttle for each broker [default: 50MB/s, adjusted to the load and the network]
    #[arg(long, value_name = "RATE", value_parser = parse_bandwidth)]
    throttle: Option<u64>,
}

#[derive(Args, Debug)]
struct CommonArgs {
    /// Cluster files, or a snapshot
    #[arg(value_name = "FILE", required = true, value_hint = ValueHint::FilePath)]
    files: Vec<PathBuf>,
    #[command(flatten)]
    import: ImportArgs,
    /// Tool that restarts the nodes [default: the one that the files imply]
    #[arg(long, value_name = "TOOL", value_parser = tool_parser())]
    by: Option<Tool>,
    /// Skip the runs that test gates, rollbacks and failures, which do not affect the verdict
    #[arg(long)]
    no_failures: bool,
    /// Declare that pods and containers keep their data, where the input does not show it
    #[arg(long)]
    persistent_storage: bool,
    /// Time that a restarted broker needs to catch up and rejoin the ISR
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    catch_up: Option<Duration>,
    /// Time for which DNS caches keep the old address of a restarted pod
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    dns_cache: Option<Duration>,
    #[command(flatten)]
    kafka_version: KafkaVersionArgs,
    /// Seed for the simulation
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u32,
    #[command(flatten)]
    jobs: JobsArgs,
    /// Write the runbook, an HTML overview, and each run's scenario and report to this directory
    #[arg(long, value_name = "DIR", value_hint = ValueHint::DirPath)]
    save: Option<PathBuf>,
    /// Write the plan and its runbook as an HTML report
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = "Output")]
    html: Option<PathBuf>,
    #[command(flatten)]
    junit: JUnitArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    capacity: CapacityArgs,
}

fn parse_line(text: &str) -> Result<(String, String), &'static str> {
    let (key, value) = text.split_once('=').ok_or("expected KEY=VALUE, as in server.properties")?;
    Ok((key.trim().to_owned(), value.trim().to_owned()))
}

/// Parses a duration that may be zero.
fn parse_time(text: &str) -> Result<Duration, String> {
    if matches!(text, "0" | "0s") { Ok(Duration::ZERO) } else { what_if::parse_duration(text) }
}

fn parse_version(text: &str) -> Result<Version, &'static str> {
    text.trim().parse().map_err(|_| "expected an Apache Kafka version, such as 3.9 or 4.1.1")
}

fn tool_parser() -> impl TypedValueParser<Value = Tool> {
    PossibleValuesParser::new(Tool::ALL.map(Tool::name)).map(|name| {
        Tool::ALL.into_iter().find(|tool| tool.name() == name).expect("clap checked the name")
    })
}

pub fn plan(args: &PlanArgs) -> Exit {
    let (request, common) = match &args.operation {
        OperationArgs::Restart(common) => (PlanRequest::Restart, common),
        OperationArgs::Set { config, common } => (PlanRequest::Set(config.clone()), common),
        OperationArgs::Upgrade { to, common } => (PlanRequest::Upgrade(*to), common),
        OperationArgs::Replace(args) => (PlanRequest::Replace(args.node.clone()), &args.common),
        OperationArgs::Remove { args, .. } => {
            (PlanRequest::Remove(args.node.clone()), &args.common)
        }
        OperationArgs::Add { count, common, .. } => (PlanRequest::Add(*count), common),
        OperationArgs::Migrate { controllers, common } => {
            (PlanRequest::Migrate { controllers: *controllers }, common)
        }
    };
    let throttle = match &args.operation {
        OperationArgs::Remove { throttle, .. } | OperationArgs::Add { throttle, .. } => {
            throttle.throttle
        }
        _ => None,
    };
    exit_of(rehearse(&request, throttle, common, args.json))
}

fn rehearse(
    request: &PlanRequest,
    throttle: Option<u64>,
    args: &CommonArgs,
    is_json: bool,
) -> Result<Exit, CommandError> {
    if args.save.is_some() {
        check_saveable(&args.files)?;
    }
    args.jobs.apply();
    signals::exit_on_stop_request();

    let source = what_if::read_source(&args.files, &args.import.options());
    let indirect_inputs = source.iter().flat_map(|source| &source.cluster.source_files);
    let inputs = args.files.iter().chain(indirect_inputs).cloned();
    let mut outputs = Outputs::new(args.output, inputs).with_json(is_json);
    // An earlier JUnit report must not survive an error in the inputs.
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
        runbook = Some(outputs.file_in(directory, RUNBOOK, Kind::Runbook)?);
    }

    let progress = progress::start(None, "starting");
    let requested = args.kafka_version.requested();
    let options = PlanOptions {
        tool: args.by,
        injects_failures: !args.no_failures,
        has_persistent_storage: args.persistent_storage,
        catch_up_time: args.catch_up,
        dns_cache: args.dns_cache,
        kafka_version: requested
            .and_then(|kafka| Some((kafka.number.parse().ok()?, kafka.variant))),
        capacity: args.capacity.inputs(),
        throttle,
        seed: args.seed.into(),
        directory: args.save.as_deref().unwrap_or(Path::new(".")),
        on_progress: &|done, all| progress.set_message(format!("{done} of {all} runs")),
    };
    let report =
        match (operations::rehearse(&source, request, &options), source.cluster.errors().next()) {
            // The operation cannot even be simulated, and the error in the files is why.
            (
                Err(operations::PlanError::Input(_) | operations::PlanError::WhatIf(_)),
                Some(error),
            ) => {
                let message = format!("{} ({})", error.message, error.location);
                return Err(CommandError::usage(
                    message,
                    "fix the errors that `rehearsal check` reports",
                ));
            }
            (report, _) => report?,
        };

    let mut files = Vec::new();
    if runbook.is_some() {
        files = runbook_files(&report);
        for trial in operations::saved_trials(&source, &report, &options) {
            let operations::SavedTrial { name, scenario, page } = trial;
            files.push(PlanFile::new(format!("{name}.toml"), Kind::Scenario, scenario));
            files.push(PlanFile::new(format!("{name}.html"), Kind::Html, page));
        }
    }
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
        html.write(report.to_html(false))?;
    }

    let mut last_line =
        "Use `--save DIR` to write the runbook and an HTML report for each run.".to_owned();
    if let Some(runbook) = runbook {
        // The file names are only known now. Validate all destinations before writing any of them.
        let mut destinations = vec![(runbook, report.to_markdown())];
        for PlanFile { name, kind, text } in files {
            destinations.push((outputs.file_in(options.directory, &name, kind)?, text));
        }
        destinations.iter().try_for_each(|(destination, text)| destination.write(text))?;
        let runbook = options.directory.join(RUNBOOK);
        let overview = options.directory.join(OVERVIEW);
        last_line = format!("Wrote {} and {}.", runbook.display(), overview.display());
    }
    if !is_json {
        terminal::print(&format!("{last_line}\n"));
    }
    Ok(report.verdict().into())
}

/// A file in the `--save` directory.
struct PlanFile {
    name: String,
    kind: Kind,
    text: String,
}

impl PlanFile {
    fn new(name: impl Into<String>, kind: Kind, text: String) -> Self {
        Self { name: name.into(), kind, text }
    }
}

/// The overview and the files that the runbook refers to.
fn runbook_files(report: &OperationReport) -> Vec<PlanFile> {
    let mut files = vec![PlanFile::new(OVERVIEW, Kind::Html, report.to_html(true))];
    if let Some(script) = &report.runbook.setup_script {
        files.push(PlanFile::new(SETUP_FILE, Kind::Script, script.clone()));
    }
    if let Some(json) = &report.runbook.copy {
        files.push(PlanFile::new(COPY_FILE, Kind::Reassignment, json.clone()));
    }
    if let Some(json) = &report.runbook.reassignment {
        files.push(PlanFile::new(REASSIGNMENT_FILE, Kind::Reassignment, json.clone()));
    }
    files
}
