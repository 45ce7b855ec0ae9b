//! The `rehearsal` command: parses the command line and calls the module of the subcommand. Results
//! go to stdout, everything else to stderr.

mod accept;
mod check;
mod check_cluster;
mod ci_reports;
mod completions;
mod confirm;
mod diagnostics;
mod explain;
mod explain_code;
mod format;
mod http;
mod learn;
mod library;
mod load;
mod manual;
mod output;
mod plan;
mod run;
mod schema;
mod shrink;
mod single_run;
mod snapshot;
mod sweep;
mod terminal;
mod test;
mod ui;
mod up;
mod what_if;

use std::ffi::OsString;
use std::process::ExitCode;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{ColorChoice, CommandFactory, FromArgMatches, Parser, Subcommand, ValueEnum};

use terminal::{EXIT_CODES, Exit};

/// A run makes dozens of small allocations per message, all on one thread.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Rehearse the failures of a Kafka cluster before they happen.
///
/// Our own implementation of Kafka's and ZooKeeper's servers runs in a simulated world: the same
/// seed always gives the same run, minutes pass in milliseconds, and every guarantee is checked
/// after every event.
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
    /// Tell what clients notice when nodes of your cluster are lost
    WhatIf(Box<what_if::WhatIfArgs>),
    /// Rehearse a restart, an upgrade or the migration to KRaft, and get its runbook
    Plan(Box<plan::PlanArgs>),
    /// Read a running cluster into a file, for the other commands
    Snapshot(snapshot::SnapshotArgs),
    /// Find mistakes in the files of a cluster, or in scenarios
    Check(check::CheckArgs),
    /// Run scenarios, and report what clients noticed and what failed
    Run(run::RunArgs),
    /// Try your own program with faults: does it lose or repeat records?
    Test(Box<test::TestArgs>),
    /// Look for failures in thousands of runs with random faults
    Sweep(sweep::SweepArgs),
    /// Explain what led to a failure, or what a check or a code means
    Explain(explain::ExplainArgs),
    /// Reduce a failing run to the few steps that matter
    Shrink(shrink::ShrinkArgs),
    /// Play a scenario on real Apache Kafka, and compare the two
    Confirm(confirm::ConfirmArgs),
    /// Write the interruptions of a run into its scenario as expected
    Accept(accept::AcceptArgs),
    /// Take short lessons about quorums, in English or Korean
    Learn(learn::LearnArgs),
    /// Watch a cluster in your browser, and break it by hand
    Ui(ui::UiArgs),
    /// List the scenarios that come with this command, or print one
    Library(library::LibraryArgs),
    /// Start our servers on real ports, for your own clients
    Up(up::UpArgs),
    /// Kill, pause or isolate their nodes meanwhile
    Ctl(up::CtlArgs),
    /// Format scenario files
    Fmt(format::FormatArgs),
    /// Print the JSON Schema of scenario files, for editors
    Schema(schema::SchemaArgs),
    /// Print the completion script for a shell
    Completions(completions::CompletionsArgs),
    /// Print the manual page, or write all of them to a folder
    Man(manual::ManArgs),
}

/// The commands under the headings of the help. All others are only named there.
const HEADINGS: [(&str, &[&str]); 4] = [
    ("Ask about your cluster", &["what-if", "plan", "snapshot", "check"]),
    ("Test", &["run", "test", "sweep", "explain", "shrink", "confirm", "accept"]),
    ("Learn", &["learn", "ui", "library"]),
    ("Run a local cluster", &["up", "ctl"]),
];

const EXAMPLES: &str = "\
Examples:
  rehearsal what-if docker-compose.yml
      what your cluster can lose, and what clients notice
  rehearsal check docker-compose.yml
      what is wrong with your files
  rehearsal run lose-the-leader-broker
      run a scenario of the library (`rehearsal library` lists them)
  rehearsal library lose-the-leader-broker > mine.toml
      start a scenario of your own
  rehearsal help run
      everything about a command";

/// The command line, with a help that lists the commands under [`HEADINGS`]. clap has headings only
/// for options.
fn command_line() -> clap::Command {
    let command = Cli::command();
    let heading = *command.get_styles().get_header();
    let literal = *command.get_styles().get_literal();
    let mut list = String::new();
    for (title, names) in HEADINGS {
        list += &format!("{heading}{title}:{heading:#}\n");
        for name in names {
            let about = command.find_subcommand(name).and_then(clap::Command::get_about);
            let about = about.expect("the command exists and has a description");
            list += &format!("  {literal}{name:9}{literal:#}{about}\n");
        }
        list.push('\n');
    }
    let mut others: Vec<_> = command.get_subcommands().map(clap::Command::get_name).collect();
    others.retain(|name| HEADINGS.iter().all(|(_, names)| !names.contains(name)));
    list += &format!("{heading}For editors and shells:{heading:#} {}\n", others.join(", "));
    command.help_template(format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{list}\n\
         {heading}Options:{heading:#}\n{{options}}{{after-help}}"
    ))
}

fn main() -> ExitCode {
    completions::answer_shell(Cli::command);
    let words: Vec<OsString> = std::env::args_os().collect();
    let Cli { command, color } = match parse(&words) {
        Ok(cli) => cli,
        Err(error) => {
            terminal::set_colour(requested_colour(&words));
            let exit = if error.use_stderr() { Exit::Unusable } else { Exit::Pass };
            // A closed output cannot be reported anywhere.
            let _ = with_hint(error, &words).print();
            return exit.into();
        }
    };
    terminal::set_colour(color);
    let exit = match &command {
        Command::WhatIf(args) => what_if::what_if(args),
        Command::Plan(args) => plan::plan(args),
        Command::Snapshot(args) => snapshot::snapshot(args),
        Command::Check(args) => check::check(args),
        Command::Run(args) => run::run(args),
        Command::Test(args) => test::test(args),
        Command::Sweep(args) => sweep::sweep(args),
        Command::Explain(args) => explain::explain(args),
        Command::Shrink(args) => shrink::shrink(args),
        Command::Confirm(args) => confirm::confirm(args),
        Command::Accept(args) => accept::accept(args),
        Command::Learn(args) => learn::learn(args),
        Command::Ui(args) => ui::ui(args),
        Command::Library(args) => library::library(args),
        Command::Up(args) => up::up(args),
        Command::Ctl(args) => up::ctl(args),
        Command::Fmt(args) => format::format(args),
        Command::Schema(args) => schema::print(args),
        Command::Completions(args) => completions::print(args),
        Command::Man(args) => manual::write(args, Cli::command()),
    };
    exit.into()
}

fn parse(words: &[OsString]) -> Result<Cli, clap::Error> {
    Cli::from_arg_matches(&command_line().try_get_matches_from(words)?)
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

/// Adds a hint for two mistakes that are easy to make.
fn with_hint(mut error: clap::Error, words: &[OsString]) -> clap::Error {
    let has = |option: &str| words.iter().any(|word| word == option);
    let hint = match error.kind() {
        // It takes all files that follow it, including a scenario meant to be run.
        ErrorKind::MissingRequiredArgument if has("--cluster") => load::ARGUMENT_ORDER,
        ErrorKind::ArgumentConflict if has("--chaos") && has("--seeds") => {
            "`rehearsal sweep` runs many seeds with random faults"
        }
        _ => return error,
    };
    error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![hint.into()]));
    error
}
