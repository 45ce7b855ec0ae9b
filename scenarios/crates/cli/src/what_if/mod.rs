//! `rehearsal what-if`: answers a question about the user's own cluster.

mod survey;

use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use clap::{Args, ValueHint};
use cluster::secrets::mask_text;
use machine::Duration;
use render::html;
use report::run::Verdict;
use runner::RunObserver;
use scenario::client::Acks;
use scenario::{ScenarioError, parse_seeds};
use what_if::{FailureMode, Question, SourceCluster, TopicSpec};

use crate::diagnostics::exit_of;
use crate::load::{self, ImportArgs, quote};
use crate::output::{Destination, Kind, OutputArgs, Outputs};
use crate::terminal::{self, Exit};

const EXAMPLES: &str = "\
Examples:
  rehearsal what-if docker-compose.yml
      what it can lose: every node, disk, machine and zone, and every pair; and what to mend
  rehearsal what-if cluster.yaml --html answer.html --fix fixes
      the same for a snapshot, as a page, with the reassignment and the commands that mend it
  rehearsal what-if cluster.yaml --must-survive \"any zone\" --longest-pause 30s
      a gate for CI
  rehearsal what-if cluster.yaml --may-restart kafka-2
      whether anything stops that works now
  rehearsal what-if strimzi.yaml --before strimzi-on-main.yaml
      what a change makes better or worse
  rehearsal what-if docker-compose.yml --lose \"zk-2, zk-3\"
      two of three ZooKeepers die
  rehearsal what-if docker-compose.yml --lose \"zk-2, zk-3\" --then \"leader(orders-0)\"
      and then the broker that leads orders-0
  rehearsal what-if docker-compose.yml --lose controller.followers
      with KRaft: all controllers but the active one die
  rehearsal what-if docker-compose.yml --lose \"leader(orders-0)\" --acks 1
      a producer that does not wait for the followers
  rehearsal what-if cluster.toml --lose \"any 2 of brokers\" --how power-loss --back 60s
      two brokers lose power for a minute, whichever they are
  rehearsal what-if docker-compose.yml --lose brokers --how restart
      a rolling restart: one broker after another
  rehearsal what-if docker-compose.yml --host \"h2=zk-2,kafka-2\" --lose \"host(h2)\"
      a machine that carries both

Nodes are named as in scenarios: names, `zk-*`, `any 2 of zk-*`, `zk.leader`,
`controller`, `leader(orders-0)`, `isr(orders-0)`, `host(h2)`, `zone(a)`, several
with commas. `any 1 of hosts` and `any 1 of zones` try each of them.
Your n-th server is also called `zk-n` or `controller-n`, your n-th broker `kafka-n`.";

/// An answer keeps all its runs in memory.
const SEEDS_MAX: u64 = 1_000;

const CODES: &str = "\
Exit codes:
  0  answered; with a requirement: it is met
  1  the requirement is not met, the files have errors, or a check failed
  2  something did not work even before the loss; with a requirement: it cannot be told
  3  the question, the files or the command line cannot be used";

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES, after_long_help = format!("{EXAMPLES}\n\n{CODES}"))]
pub struct WhatIfArgs {
    /// Your cluster's files, or one TOML file with a `[cluster]`
    #[arg(value_name = "FILE", required = true, value_hint = ValueHint::FilePath)]
    files: Vec<PathBuf>,
    #[command(flatten)]
    import: ImportArgs,
    /// Which nodes are lost [default: tries all of them, alone and in pairs]
    #[arg(long, value_name = "NODES")]
    lose: Option<String>,
    /// Which nodes are lost after that; may be given several times
    #[arg(long, value_name = "NODES", requires = "lose")]
    then: Vec<String>,
    /// How they are lost: kill, stop, restart (one after another), power-loss, pause, isolate, or
    /// wipe (the disk is lost, and the node comes back empty)
    #[arg(long, value_name = "HOW", default_value = "kill", value_parser = parse_failure_mode)]
    how: FailureMode,
    /// When they come back, counted from the first loss [default: never]
    #[arg(long, value_name = "TIME", value_parser = what_if::parse_duration)]
    back: Option<Duration>,
    /// How far followers are behind when the loss comes [default: not at all]
    #[arg(long, value_name = "TIME", value_parser = what_if::parse_duration)]
    behind: Option<Duration>,
    /// How long to observe after the last event [default: by the time-outs of the cluster]
    #[arg(long = "for", value_name = "TIME", value_parser = what_if::parse_duration)]
    observe_for: Option<Duration>,
    /// The topic: NAME, or NAME:PARTITIONS:REPLICATION-FACTOR:MIN-ISR [default: all of the cluster,
    /// or one as the cluster would create it, with enough partitions to use every broker]
    #[arg(long, value_name = "TOPIC")]
    topic: Option<TopicSpec>,
    /// `acks` of the producer: all, 1 or 0 [default: that of the files, or all]
    #[arg(long, value_name = "ACKS", value_parser = what_if::parse_acks)]
    acks: Option<Acks>,
    /// A machine that carries several nodes, as in h1=zk-1,kafka-1; may be given several times
    #[arg(long, value_name = "NAME=NODES", value_parser = parse_host)]
    host: Vec<(String, String)>,
    /// The nodes of a zone, as in a=controller-1,kafka-1; may be given several times
    #[arg(long, value_name = "NAME=NODES", value_parser = parse_host)]
    zone: Vec<(String, String)>,
    /// Simulate all brokers and partitions, however many there are
    #[arg(long, requires = "lose")]
    full: bool,
    /// A single run with this seed
    #[arg(long, value_name = "N", conflicts_with = "seeds")]
    seed: Option<u64>,
    /// One run for each of these seeds [default: 1..5, or 1..2 for a table]
    #[arg(long, value_name = "A..B", value_parser = parse_few_seeds)]
    seeds: Option<RangeInclusive<u64>>,
    /// Also print the scenario that was run
    #[arg(long, requires = "lose")]
    show: bool,
    /// Write the table as Markdown, for a pull request or a job summary
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    markdown: Option<PathBuf>,
    /// Write the scenario to this file, for `rehearsal run` and your own changes
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, requires = "lose")]
    save: Option<PathBuf>,
    /// Write the table or the first run as a web page: one file that needs no network
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    html: Option<PathBuf>,
    /// One JSON object on stdout, and nothing else there
    #[arg(long, conflicts_with = "show")]
    json: bool,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    survey: survey::SurveyArgs,
}

fn parse_failure_mode(text: &str) -> Result<FailureMode, String> {
    let mut all = FailureMode::ALL.into_iter();
    let names = || FailureMode::ALL.map(FailureMode::name).join(", ");
    all.find(|mode| mode.name() == text).ok_or_else(|| format!("choose one of {}", names()))
}

fn parse_few_seeds(text: &str) -> Result<RangeInclusive<u64>, String> {
    let seeds = parse_seeds(text)?;
    if seeds.end() - seeds.start() >= SEEDS_MAX {
        return Err(format!("give at most {SEEDS_MAX} seeds"));
    }
    Ok(seeds)
}

fn parse_host(text: &str) -> Result<(String, String), String> {
    let (name, nodes) = text.split_once('=').ok_or("write it as in h1=zk-1,kafka-1")?;
    Ok((name.trim().to_owned(), nodes.trim().to_owned()))
}

pub fn what_if(args: &WhatIfArgs) -> Exit {
    exit_of(answer(args))
}

/// Reads files, and adds the machines and zones of the command line.
fn read_source(files: &[PathBuf], args: &WhatIfArgs) -> Result<SourceCluster, ScenarioError> {
    let mut source = what_if::read_source(files, &args.import.options())?;
    for (name, nodes) in &args.zone {
        source.add_zone(name, nodes)?;
    }
    for (name, nodes) in &args.host {
        source.add_host(name, nodes)?;
    }
    Ok(source)
}

/// `more_inputs` are read in addition to the files of `source`.
fn outputs(args: &WhatIfArgs, source: &SourceCluster, more_inputs: Vec<PathBuf>) -> Outputs {
    let inputs = args.files.iter().chain(&source.cluster.source_files).cloned();
    Outputs::new(args.output, inputs.chain(more_inputs)).with_json(args.json)
}

fn answer(args: &WhatIfArgs) -> Result<Exit, ScenarioError> {
    if args.save.is_some() {
        load::check_saveable(&args.files)?;
    }
    // Relative paths need to know where the scenario will be.
    let is_elsewhere = |path: &Path| path == "-" || path.starts_with("/dev") || path.is_symlink();
    let mut files = args.files.clone();
    if args.save.as_deref().is_some_and(is_elsewhere) {
        files = files.into_iter().map(|file| std::path::absolute(&file).unwrap_or(file)).collect();
    }
    let source = read_source(&files, args)?;
    let words = load::arguments_for_reports(&source.cluster);
    let words: Vec<_> = words[1..].iter().map(|word| quote(&mask_text(word))).collect();
    let seeds = args.seeds.clone().or(args.seed.map(|seed| seed..=seed));
    let first_seed = seeds.as_ref().map_or(1, |seeds| *seeds.start());
    let mut lose: Vec<_> = args.lose.iter().chain(&args.then).cloned().collect();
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
        seeds: seeds.clone().unwrap_or(1..=5),
        command_line: format!("rehearsal {}", words.join(" ")),
    };
    let needs_scenario = args.full || args.show || args.save.is_some();
    let needs_table = args.markdown.is_some() || args.survey.is_requested();
    if needs_table && (needs_scenario || !args.then.is_empty()) {
        let message =
            "--then, --full, --show and --save are for one run, and not for a table of losses";
        return Err(ScenarioError::new("", message, "leave them out"));
    }
    if needs_table || (!needs_scenario && what_if::needs_survey(&question, &source)?) {
        return survey::survey(
            args,
            Question { seeds: seeds.unwrap_or(what_if::SURVEY_SEEDS), ..question },
            &source,
        );
    }
    let mut outputs = outputs(args, &source, Vec::new());
    let save = outputs.optional(args.save.as_deref(), Kind::Scenario)?;
    let html = outputs.optional(args.html.as_deref(), Kind::Html)?;
    let saved_file = save.as_ref().and_then(Destination::file);
    let folder = saved_file.and_then(Path::parent).unwrap_or(Path::new(""));
    let stem = saved_file.and_then(Path::file_stem).and_then(|stem| stem.to_str());
    let stem = stem.map(|stem| stem.replace(['.', ' '], "-"));
    let name = stem.unwrap_or_else(|| what_if::scenario_name(&question));
    let answer = what_if::answer(&question, &source, folder, &name)?;
    if args.json {
        terminal::print_json(&answer);
    } else {
        terminal::print(&answer.render(&terminal::stdout_style()));
    }
    if args.show {
        terminal::print(&format!("\n{}", answer.scenario));
    }
    if let Some(save) = &save {
        save.write(&answer.scenario)?;
    }
    if let Some(path) = saved_file {
        let name = path.display().to_string();
        terminal::print_to_stderr(&format!("\nto run it: rehearsal run {}\n", quote(&name)));
    }
    if let Some(html) = &html {
        let mut observer = RunObserver {
            reproduce_command: question.command_line.clone(),
            records_story: true,
            ..RunObserver::default()
        };
        let run = what_if::run_answer(&answer, &source, first_seed, &mut observer);
        let page = html::page(&run).expect("its story was recorded");
        html.write(page)?;
    }
    Ok(match answer.verdict {
        Verdict::Fail => Exit::Fail,
        _ if source.cluster.errors().next().is_some() => Exit::Fail,
        Verdict::Inconclusive => Exit::Inconclusive,
        Verdict::Pass if !answer.never_started.is_empty() => Exit::Inconclusive,
        Verdict::Pass => Exit::Pass,
    })
}
