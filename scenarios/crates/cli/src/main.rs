//! The `rehearsal` command: parses the command line and calls the module of the subcommand. Results
//! go to stdout, everything else to stderr.

mod accept;
mod check;
mod cluster;
mod completions;
mod diagnostics;
mod explain;
mod format;
mod http;
mod learn;
mod library;
mod load;
mod manual;
mod run;
mod schema;
mod shrink;
mod story;
mod sweep;
mod terminal;
mod ui;
mod up;
mod what_if;

use std::ffi::OsString;
use std::process::ExitCode;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{ColorChoice, CommandFactory, Parser, Subcommand, ValueEnum};

use terminal::{EXIT_CODES, Exit};

/// A run makes dozens of small allocations per message, all on one thread.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Rehearse the failures of a Kafka cluster before they happen.
///
/// The logic of real servers runs in a simulated world: the same seed always gives the same run,
/// minutes pass in milliseconds, and every guarantee is checked after every event.
#[derive(Debug, Parser)]
#[command(name = "rehearsal", version, max_term_width = 100, after_help = EXAMPLES)]
#[command(after_long_help = format!("{EXAMPLES}\n\n{EXIT_CODES}"))]
struct Cli {
    #[command(subcommand)]
    command: Command,
    /// When to use colours; auto: on terminals, unless NO_COLOR is set
    #[arg(long, global = true, value_name = "auto|always|never", default_value = "auto")]
    #[arg(hide_default_value = true, hide_possible_values = true, display_order = 998)]
    color: ColorChoice,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Run scenarios, and report what clients noticed and what failed
    Run(run::RunArgs),
    /// Ask what happens to your cluster when nodes are lost
    WhatIf(what_if::WhatIfArgs),
    /// Show what your files really configure, and what is wrong with them
    Cluster(cluster::ClusterArgs),
    /// Watch a cluster in your browser, and break it by hand
    Ui(ui::UiArgs),
    /// Take short lessons about quorums and replication, in English or Korean
    Learn(learn::LearnArgs),
    /// List the scenarios that come with this command
    List(library::ListArgs),
    /// Print a scenario of the library
    Show(library::ShowArgs),
    /// Look for failures that nobody scripted: thousands of runs with random faults
    Sweep(sweep::SweepArgs),
    /// Explain what led to a failed check or an interruption
    Explain(story::ExplainArgs),
    /// Reduce a failing run to the few steps that matter
    Shrink(shrink::ShrinkArgs),
    /// Repeat a saved run, and verify that it is the same
    Replay(story::ReplayArgs),
    /// Show the first difference between two runs
    Diff(story::DiffArgs),
    /// Check scenarios for mistakes, without running them
    Check(check::CheckArgs),
    /// Write the interruptions that clients notice into a scenario, as expectations
    Accept(accept::AcceptArgs),
    /// Format scenario files
    Fmt(format::FormatArgs),
    /// Explain a check, or the code of an error, a warning or a finding
    ExplainCode(explain::ExplainArgs),
    /// Print the JSON Schema of scenario files, for editors
    Schema(schema::SchemaArgs),
    /// Start a real cluster on this computer, for your own client to talk to
    Up(up::UpArgs),
    /// Kill, pause or isolate nodes of that cluster while your application is connected
    Ctl(up::CtlArgs),
    /// Print the completion script for a shell
    Completions(completions::CompletionsArgs),
    /// Print the manual page, or write all of them to a folder
    Man(manual::ManArgs),
}

const EXAMPLES: &str = "\
Examples:
  rehearsal what-if docker-compose.yml --lose \"zk-2, zk-3\"
      what clients notice, for how long, and which setting decides
  rehearsal cluster docker-compose.yml
      what is wrong with your files
  rehearsal run lose-the-leader-broker
      run a scenario of the library (`rehearsal list` shows all of them)
  rehearsal run lose-the-leader --cluster docker-compose.yml
      the same on your own cluster
  rehearsal show lose-the-leader-broker > mine.toml
      start a scenario of your own
  rehearsal help run
      everything about a command";

fn main() -> ExitCode {
    completions::answer_shell(Cli::command);
    let words: Vec<OsString> = std::env::args_os().collect();
    let Cli { command, color } = match Cli::try_parse_from(&words) {
        Ok(cli) => cli,
        Err(error) => {
            terminal::set_colour(requested_colour(&words));
            let exit = if error.use_stderr() { Exit::Unusable } else { Exit::Pass };
            // A closed output cannot be reported anywhere.
            let _ = explain_argument_order(error, &words).print();
            return exit.into();
        }
    };
    terminal::set_colour(color);
    let exit = match &command {
        Command::Run(args) => run::run(args),
        Command::WhatIf(args) => what_if::what_if(args),
        Command::Cluster(args) => cluster::cluster(args),
        Command::Ui(args) => ui::ui(args),
        Command::Learn(args) => learn::learn(args),
        Command::List(args) => library::list(args),
        Command::Show(args) => library::show(args),
        Command::Sweep(args) => sweep::sweep(args),
        Command::Explain(args) => story::explain(args),
        Command::Shrink(args) => shrink::shrink(args),
        Command::Replay(args) => story::replay(args),
        Command::Diff(args) => story::diff(args),
        Command::Check(args) => check::check(args),
        Command::Accept(args) => accept::accept(args),
        Command::Fmt(args) => format::format(args),
        Command::ExplainCode(args) => explain::explain(args),
        Command::Schema(args) => schema::print(args),
        Command::Up(args) => up::up(args),
        Command::Ctl(args) => up::ctl(args),
        Command::Completions(args) => completions::print(args),
        Command::Man(args) => manual::write(args, Cli::command()),
    };
    exit.into()
}

/// The value of `--color` in a command line that could not be parsed.
fn requested_colour(words: &[OsString]) -> ColorChoice {
    let words: Vec<_> = words.iter().map(|word| word.to_string_lossy()).collect();
    let value = words.iter().enumerate().find_map(|(place, word)| match word.as_ref() {
        "--color" => words.get(place + 1).map(AsRef::as_ref),
        word => word.strip_prefix("--color="),
    });
    value.and_then(|value| ColorChoice::from_str(value, false).ok()).unwrap_or_default()
}

/// Adds a hint: `--cluster` takes all files that follow it, including a scenario meant to be run.
fn explain_argument_order(mut error: clap::Error, words: &[OsString]) -> clap::Error {
    let has_cluster = words.iter().any(|word| word == "--cluster");
    if has_cluster && error.kind() == ErrorKind::MissingRequiredArgument {
        let tip = ContextValue::StyledStrs(vec![load::ARGUMENT_ORDER.into()]);
        error.insert(ContextKind::Suggested, tip);
    }
    error
}
