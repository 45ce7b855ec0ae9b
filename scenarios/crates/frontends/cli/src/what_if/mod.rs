//! `rehearsal what-if`: simulates node failures on the user's cluster and reports their impact.

mod results;
mod tolerance;

use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use clap::{Args, ValueHint};
use cluster::Scope;
use cluster::secrets::mask_text;
use cluster::shell::quote;
use machine::Duration;
use monitoring::{AlertReport, FaultCase, Rules};
use render::document::{Document, Text};
use report::run::Verdict;
use report::style::Style;
use scenario::client::Acks;
use what_if::{FailureMode, FileErrors, Question, SourceCluster, TopicSpec, WholeRun};

use self::results::{Analysis, Page};
use crate::ci_reports::{CiReports, JUnitArgs};
use crate::diagnostics::exit_of;
use crate::error::CommandError;
use crate::json::{self, ObjectType};
use crate::load::{self, ImportArgs};
use crate::monitoring_args::MonitoringArgs;
use crate::options::{CapacityArgs, JobsArgs, KafkaVersionArgs, SeedArgs};
use crate::output::{Kind, OutputArgs, OutputTarget, Outputs};
use crate::progress;
use crate::signals;
use crate::terminal::{self, Exit};

const EXAMPLES: &str = "\
Examples:
  # Fail every node, disk, host and zone, alone and in pairs, and suggest fixes
  rehearsal what-if docker-compose.yml

  # Analyse a snapshot, and write an HTML report and the suggested fixes
  rehearsal what-if cluster.yaml --html report.html --fix fixes

  # Fail a CI job unless the cluster survives the loss of any zone
  rehearsal what-if cluster.yaml --must-survive \"any zone\" --max-outage 30s

  # Check whether the networks and disks hold the load after a failure
  rehearsal what-if cluster.yaml --write-rate 80MB/s --network 1Gbit/s

  # Check whether it is safe to restart a broker now
  rehearsal what-if cluster.yaml --may-restart kafka-2

  # Check which of the worst failures your Prometheus alerts would detect
  rehearsal what-if strimzi.yaml --alerts rules.yaml

  # Show how a configuration change affects fault tolerance
  rehearsal what-if strimzi.yaml --before strimzi-on-main.yaml

  # Kill two of three ZooKeeper servers
  rehearsal what-if docker-compose.yml --lose \"zk-2, zk-3\"

  # Kill two ZooKeeper servers, and then the leader of orders-0
  rehearsal what-if docker-compose.yml --lose \"zk-2, zk-3\" \\
      --then \"leader(orders-0)\"

  # Kill all standby KRaft controllers
  rehearsal what-if docker-compose.yml --lose controller.followers

  # Kill a partition leader while the producer uses acks=1
  rehearsal what-if docker-compose.yml --lose \"leader(orders-0)\" --acks 1

  # Power off any two brokers for one minute
  rehearsal what-if cluster.toml --lose \"any 2 of brokers\" --how power-loss \\
      --back 60s

  # Simulate a rolling restart of the brokers
  rehearsal what-if docker-compose.yml --lose brokers --how restart

  # Fail a host that runs both a ZooKeeper server and a broker
  rehearsal what-if docker-compose.yml --host \"h2=zk-2,kafka-2\" \\
      --lose \"host(h2)\"

NODES is a comma-separated list of node names or selectors, as in scenarios:
`zk-*`, `any 2 of zk-*`, `zk.leader`, `controller`, `leader(orders-0)`,
`isr(orders-0)`, `host(h2)`, `zone(a)`. `any 1 of hosts` and `any 1 of zones`
test each host or zone in turn. Your nodes also have the aliases `zk-N`,
`controller-N` and `kafka-N`, numbered in order.

The default seeds are 1..5, or 1..2 for a fault-tolerance table.";

const SEEDS_DEFAULT: RangeInclusive<u64> = 1..=5;
/// The maximum number of seeds, because the analysis keeps all runs in memory.
const SEEDS_MAX: u64 = 1_000;

const CODES: &str = "\
Exit codes:
  0  the analysis finished, and any requirement is met
  1  a requirement is not met, the cluster configuration has errors, or an
     invariant was violated
  2  an operation was already unavailable before the failure, or a requirement
     could not be evaluated
  3  invalid command line or input files";

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES, after_long_help = format!("{EXAMPLES}\n\n{CODES}"))]
pub struct WhatIfArgs {
    /// Cluster files, or a TOML file with a `[cluster]` table
    #[arg(value_name = "FILE", required = true, value_hint = ValueHint::FilePath)]
    files: Vec<PathBuf>,
    #[command(flatten)]
    import: ImportArgs,
    /// Nodes to fail [default: test every node, alone and in pairs]
    #[arg(long, value_name = "NODES")]
    lose: Option<String>,
    /// Nodes to fail next. Can be repeated
    #[arg(long, value_name = "NODES", requires = "lose")]
    then: Vec<String>,
    /// Failure mode: kill, stop, restart (rolling), power-loss, pause, isolate, or wipe (restart
    /// with an empty disk)
    #[arg(long, value_name = "MODE", default_value = "kill", value_parser = parse_failure_mode)]
    how: FailureMode,
    /// Bring the nodes back after this time, measured from the first failure [default: never]
    #[arg(long, value_name = "TIME", value_parser = what_if::parse_duration)]
    back: Option<Duration>,
    /// Follower lag at the time of the failure [default: none]
    #[arg(long, value_name = "TIME", value_parser = what_if::parse_duration)]
    behind: Option<Duration>,
    /// How long to observe the cluster after the last event [default: derived from the cluster's
    /// timeouts]
    #[arg(long = "for", value_name = "TIME", value_parser = what_if::parse_duration)]
    observe_for: Option<Duration>,
    /// Topic to test, as NAME or NAME:PARTITIONS:REPLICATION-FACTOR:MIN-ISR [default: all topics;
    /// if there are none, a topic with the broker defaults and enough partitions to use every
    /// broker]
    #[arg(long, value_name = "TOPIC")]
    topic: Option<TopicSpec>,
    /// Producer `acks` setting: all, 1 or 0 [default: from the cluster files, otherwise all]
    #[arg(long, value_name = "ACKS", value_parser = what_if::parse_acks)]
    acks: Option<Acks>,
    /// Place several nodes on one host, such as h1=zk-1,kafka-1. Can be repeated
    #[arg(long, value_name = "NAME=NODES", value_parser = parse_host)]
    host: Vec<(String, String)>,
    /// Assign nodes to a zone, such as a=controller-1,kafka-1. Can be repeated
    #[arg(long, value_name = "NAME=NODES", value_parser = parse_host)]
    zone: Vec<(String, String)>,
    /// Simulate all brokers and partitions, even for a large cluster
    #[arg(long, requires = "lose")]
    full: bool,
    #[command(flatten)]
    kafka_version: KafkaVersionArgs,
    #[command(flatten)]
    seed: SeedArgs,
    #[command(flatten)]
    jobs: JobsArgs,
    /// Also print the generated scenario
    #[arg(long, requires = "lose")]
    show: bool,
    /// Write the fault-tolerance table as Markdown, for a pull request or CI job summary
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    markdown: Option<PathBuf>,
    /// Save the generated scenario, to edit it or use it with `rehearsal run`
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, requires = "lose")]
    save: Option<PathBuf>,
    /// Write a self-contained HTML report of the fault-tolerance table or the first run
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    html: Option<PathBuf>,
    /// Print results and errors as JSON, one object per line
    #[arg(long, conflicts_with = "show")]
    json: bool,
    #[command(flatten)]
    junit: JUnitArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    tolerance: tolerance::ToleranceArgs,
    #[command(flatten)]
    capacity: CapacityArgs,
    #[command(flatten)]
    monitoring: MonitoringArgs,
}

fn parse_failure_mode(text: &str) -> Result<FailureMode, String> {
    let mode = FailureMode::ALL.into_iter().find(|mode| mode.name() == text);
    mode.ok_or_else(|| {
        format!("expected one of {}", FailureMode::ALL.map(FailureMode::name).join(", "))
    })
}

fn parse_host(text: &str) -> Result<(String, String), String> {
    let (name, nodes) =
        text.split_once('=').ok_or("expected NAME=NODES, such as h1=zk-1,kafka-1")?;
    Ok((name.trim().to_owned(), nodes.trim().to_owned()))
}

pub fn what_if(args: &WhatIfArgs) -> Exit {
    args.jobs.apply();
    signals::exit_on_stop_request();
    // An earlier report must not survive an error in the inputs.
    let mut outputs = Outputs::new(args.output, args.files.clone()).with_json(args.json);
    let cleared = CiReports::open(&args.junit, args.markdown.as_deref(), &mut outputs);
    exit_of(cleared.map_err(CommandError::Output).and_then(|_| analyse(args)))
}

/// Imports the cluster files, and adds the hosts and zones given on the command line.
fn read_source(files: &[PathBuf], args: &WhatIfArgs) -> Result<SourceCluster, CommandError> {
    let mut source = what_if::read_source(files, &args.import.options())?;
    if let Some(requested) = args.kafka_version.requested() {
        source.move_to(requested.variant);
        source.request_kafka(&requested.number, requested.variant.version);
    }
    for (name, nodes) in &args.zone {
        source.add_zone(name, nodes)?;
    }
    for (name, nodes) in &args.host {
        source.add_host(name, nodes)?;
    }
    Ok(source)
}

/// Creates the output validator. `more_inputs` are the files read in addition to those of `source`.
fn outputs(args: &WhatIfArgs, source: &SourceCluster, more_inputs: Vec<PathBuf>) -> Outputs {
    let inputs = args
        .files
        .iter()
        .chain(&source.cluster.source_files)
        .cloned()
        .chain(args.monitoring.input_files());
    Outputs::new(args.output, inputs.chain(more_inputs)).with_json(args.json)
}

fn test_alerts(
    args: &WhatIfArgs,
    rules: &Rules,
    source: &SourceCluster,
    runs: &[WholeRun],
    note: Option<String>,
) -> Result<AlertReport, CommandError> {
    let mut cases = Vec::new();
    for WholeRun { name, scenario, cluster, run, inferred_outages, operations, .. } in runs {
        let name = name.clone();
        cases.push(FaultCase { name, scenario, cluster, run, inferred_outages, operations });
    }

    let cluster = runs.first().map_or(&source.cluster, |run| &run.cluster);
    let scope = Scope {
        topics: &cluster.topics,
        is_about_all_topics: args.topic.is_none(),
        loses_voters: true,
        loses_zones: true,
        loses_machines: false,
        limits_outages: true,
    };
    let mut unknowns = Vec::from_iter(note.clone());
    unknowns.extend(source.cluster.unknowns_for(&scope).iter().map(ToString::to_string));
    if runs.iter().any(|run| run.starts_degraded) {
        unknowns.push("the cause may be the nodes that are already down".to_owned());
    }

    let load = "every topic has one slow producer and one consumer, and there is one group. To \
         test alerts on lag or throughput, use `rehearsal run` with your own clients. A rule \
         for a topic that was left out matches no series";
    let notes = note.into_iter().chain([load.to_owned()]).collect();
    args.monitoring.test_alerts(rules, cluster, &cases, notes, unknowns)
}

fn report_errors(
    args: &WhatIfArgs,
    source: &SourceCluster,
    errors: &FileErrors<'_>,
    command: &str,
) -> Result<Exit, CommandError> {
    let render = |style: &Style| {
        let word = style.paint(report::style::Paint::Failure, "FAIL");
        let errors = errors.0.iter().map(|error| inspect::text::render_finding(error, style));
        format!(
            "{word}  the cluster files have errors, so no failure was simulated\n{}",
            String::from_iter(errors)
        )
    };
    let mut outputs = outputs(args, source, Vec::new());
    let reports = CiReports::open(&args.junit, args.markdown.as_deref(), &mut outputs)?;
    let files = Vec::from_iter(args.files.iter().map(|file| file.display().to_string()));
    let inspect = || json::line(ObjectType::Cluster, &inspect::inspect(&source.cluster, &files, 1));
    let mut document = Document::default();
    document.paragraph(Text::prose("The cluster files have errors; run `rehearsal check`."));
    let json = args.json.then(inspect);
    Analysis { verdict: Verdict::Fail, is_gate: false, render: &render, json, document, html: None }
        .report(command, None, &reports)
}

fn analyse(args: &WhatIfArgs) -> Result<Exit, CommandError> {
    if args.save.is_some() {
        load::check_saveable(&args.files)?;
    }

    // Use absolute paths if the final location of the saved scenario is unknown.
    let mut files = args.files.clone();
    if let Some(path) = args.save.as_deref()
        && (path == "-" || path.starts_with("/dev") || path.is_symlink())
    {
        files = files.into_iter().map(|file| std::path::absolute(&file).unwrap_or(file)).collect();
    }
    let source = read_source(&files, args)?;
    let rules = args.monitoring.read_rules()?;

    let words = load::arguments_for_reports(&source.cluster);
    let words: Vec<_> = words[1..].iter().map(|word| quote(&mask_text(word))).collect();
    let seeds = args.seed.range();
    if seeds.as_ref().is_some_and(|seeds| seeds.end() - seeds.start() >= SEEDS_MAX) {
        return Err(CommandError::Usage {
            message: format!("at most {SEEDS_MAX} seeds are allowed"),
            help: None,
        });
    }
    let first_seed = seeds.as_ref().map_or(1, |seeds| *seeds.start());
    let mut lose: Vec<_> = args.lose.iter().chain(&args.then).cloned().collect();
    // A restart that names no nodes applies to the whole cluster.
    if lose.is_empty() && args.how == FailureMode::Restart {
        let servers = if source.cluster.is_kraft() { "controllers" } else { "zk.servers" };
        lose.push(format!("{servers}, brokers"));
    }
    let question = Question {
        lose,
        how: args.how,
        return_after: args.back,
        followers_behind: args.behind,
        observe_for: args.observe_for,
        topic: args.topic.clone(),
        acks: args.acks.or(source.written_acks()).unwrap_or_default(),
        seeds: seeds.clone().unwrap_or(SEEDS_DEFAULT),
        command_line: format!("rehearsal {}", words.join(" ")),
    };

    if let Some(errors) = FileErrors::of(&source) {
        return report_errors(args, &source, &errors, &question.command_line);
    }

    let needs_scenario = args.full || args.show || args.save.is_some();
    let needs_table = args.markdown.is_some()
        || args.tolerance.is_requested()
        || !args.capacity.inputs().is_empty();
    if needs_table && (needs_scenario || !args.then.is_empty()) {
        let message = "--then, --full, --show and --save apply to a single failure and cannot be \
             used with a fault-tolerance table or a capacity check";
        return Err(CommandError::usage(message, "remove these options"));
    }
    if needs_table || (!needs_scenario && what_if::needs_tolerance(&question, &source)?) {
        return tolerance::tolerance(
            args,
            Question { seeds: seeds.unwrap_or(what_if::TOLERANCE_SEEDS), ..question },
            &source,
            rules.as_ref(),
        );
    }

    let mut outputs = outputs(args, &source, Vec::new());
    let save = outputs.optional(args.save.as_deref(), Kind::Scenario)?;
    let html = outputs.optional(args.html.as_deref(), Kind::Html)?;
    let reports = CiReports::open(&args.junit, None, &mut outputs)?;

    let saved_file = save.as_ref().and_then(OutputTarget::file);
    let directory = saved_file.and_then(Path::parent).unwrap_or(Path::new(""));
    let stem = saved_file
        .and_then(Path::file_stem)
        .and_then(|stem| stem.to_str())
        .map(|stem| stem.replace(['.', ' '], "-"));
    let name = stem.unwrap_or_else(|| what_if::scenario_name(&question));

    let progress = progress::start(None, "simulating the failure");
    let answer = what_if::answer(&question, &source, directory, &name)?;
    progress.finish_and_clear();

    let mut alerts = None;
    if let Some(rules) = &rules {
        let runs = [what_if::run_whole(&question, &source, &answer)?];
        alerts = Some(test_alerts(args, rules, &source, &runs, None)?);
    }
    let analysis = Analysis {
        verdict: answer.verdict,
        is_gate: false,
        render: &|style| answer.render(style),
        json: args.json.then(|| json::line(ObjectType::WhatIf, &answer)),
        document: Document::default(),
        html: html.as_ref().map(|file| {
            let command = question.command_line.clone();
            (file, Page::Run(what_if::run_answer(&answer, &source, first_seed, command).into()))
        }),
    };
    let exit = analysis.report(&question.command_line, alerts.as_ref(), &reports)?;
    if args.show {
        terminal::print(&format!("\n{}", answer.scenario));
    }
    if let Some(save) = &save {
        save.write(&answer.scenario)?;
    }
    if let Some(path) = saved_file {
        let name = path.display().to_string();
        let words: Vec<_> = [quote(&name)].into_iter().chain(args.import.read.words()).collect();
        terminal::print_to_stderr(&format!("\nto run it: rehearsal run {}\n", words.join(" ")));
    }
    Ok(exit)
}
