//! `rehearsal check`: validates scenarios without running them. Cluster files are handled by
//! `check_cluster`.

use std::path::{Path, PathBuf};

use clap::{Args, ValueHint};
use clap_complete::engine::ArgValueCompleter;
use cluster::diagnostic::Diagnostic;
use machine::SortedSet;
use scenario::Scenario;
use scenario::application::{Application, ApplicationOverrides};

use crate::check_cluster::{self, InspectionArgs};
use crate::diagnostics::{self, exit_of};
use crate::error::CommandError;
use crate::library;
use crate::load::{self, TargetArgs};
use crate::terminal::{self, Exit};

const EXAMPLES: &str = "\
Examples:
  # Find configuration errors, and see which quorums and clusters would form
  rehearsal check docker-compose.yml

  # Check a ZooKeeper ensemble with one config file per server
  rehearsal check zk-1/zoo.cfg zk-2/zoo.cfg zk-3/zoo.cfg

  # Check a cluster with one Compose file per host
  rehearsal check host-1/compose.yml host-2/compose.yml host-3/compose.yml

  # Check the fully resolved Compose configuration
  docker compose config | rehearsal check -

  # Also show the relevant settings and where each value comes from
  rehearsal check docker-compose.yml --settings

  # Validate and lint scenario files
  rehearsal check scenarios/*.toml

  # Check that a scenario can run on your cluster
  rehearsal check mine.toml --cluster docker-compose.yml

Exit codes:
  0  no errors (there may be warnings)
  1  the cluster configuration has errors
  2  no errors, but the input lacks the configuration of a broker
  3  a scenario is invalid, or a file cannot be read or parsed";

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
#[command(mut_arg("allow_commands", |option| option.hide(true)))]
#[command(mut_arg("allow_host", |option| option.hide(true)))]
pub struct CheckArgs {
    /// Cluster files or scenarios to check (`-` reads cluster files from stdin)
    #[arg(value_name = "FILE", required = true, value_hint = ValueHint::FilePath)]
    #[arg(add = ArgValueCompleter::new(library::complete_scenario))]
    files: Vec<String>,
    #[command(flatten)]
    target: TargetArgs,
    #[command(flatten)]
    inspection: InspectionArgs,
    /// Print results and errors as JSON, one object per line
    #[arg(long)]
    json: bool,
}

pub fn check(args: &CheckArgs) -> Exit {
    let (scenarios, files): (Vec<_>, Vec<_>) =
        args.files.iter().partition(|name| is_scenario(name));
    let target = args.target.with_files(files.into_iter().map(PathBuf::from));
    if scenarios.is_empty() || args.inspection.shows_settings() {
        exit_of(inspect(&scenarios, &target, args))
    } else {
        lint(&scenarios, &target, args.json)
    }
}

/// A name that has no extension and is not an existing file is treated as a built-in scenario.
fn is_scenario(name: &str) -> bool {
    let path = Path::new(name);
    match path.extension() {
        Some(extension) => extension == "toml",
        None => name != "-" && !path.exists(),
    }
}

/// Reports on the cluster defined by the cluster files, or by a single scenario.
fn inspect(
    scenarios: &[&String],
    target: &TargetArgs,
    args: &CheckArgs,
) -> Result<Exit, CommandError> {
    let cluster = match (scenarios, target.import_cluster()?) {
        ([], Some(_)) if target.kafka_variant()?.is_some() => {
            let message =
                "cluster files can only be checked with the Kafka version that they specify";
            return Err(CommandError::usage(message, "remove --kafka-version"));
        }
        ([], Some(cluster)) => cluster,
        ([scenario], imported) => target.load_without_running(scenario, imported.as_ref())?.cluster,
        _ => {
            let message = "settings can only be shown for one cluster at a time";
            return Err(CommandError::usage(message, "pass a single scenario"));
        }
    };
    Ok(check_cluster::report(&cluster, &args.files, &args.inspection, args.json))
}

/// Checks a file with the options of `rehearsal test`. Returns `None` for any other file.
fn check_options_file(name: &str) -> Option<Vec<Diagnostic>> {
    let overrides = ApplicationOverrides { default_name: "app", apply: &add_placeholder_command };
    let text = load::read_text(name).ok()?;
    let application = match scenario::parse_application_options(&text, name, overrides)? {
        Ok(application) => application,
        Err(errors) => return Some(errors),
    };
    let scenario = Scenario { application: Some(application.into()), ..Scenario::default() };
    let warning = scenario.commands_warning()?;
    Some(vec![Diagnostic { file: name.to_owned(), source: text.into(), span: 0..0, ..warning }])
}

/// An options file may leave the command to the command line.
fn add_placeholder_command(application: &mut Application) {
    if application.process.command.is_empty() {
        application.process.command.push("YOUR_COMMAND".to_owned());
    }
}

/// Formats `no errors`, `1 error` or `2 errors`.
fn count(number: usize, noun: &str) -> String {
    match number {
        0 => format!("no {noun}s"),
        1 => format!("1 {noun}"),
        _ => format!("{number} {noun}s"),
    }
}

/// Prints the diagnostics to stdout and their counts to stderr.
fn lint(scenarios: &[&String], target: &TargetArgs, is_json: bool) -> Exit {
    let imported = match target.import_cluster() {
        Ok(imported) => imported,
        Err(error) => {
            diagnostics::print_error(&error);
            return Exit::Unusable;
        }
    };

    let mut found = Vec::new();
    let mut with_broken_cluster = Vec::new();
    for file in scenarios {
        if let Some(diagnostics) = check_options_file(file) {
            found.extend(diagnostics);
            continue;
        }
        match target.load_without_running(file, imported.as_ref()) {
            Ok(scenario) => {
                if scenario.cluster.errors().next().is_some() {
                    with_broken_cluster.push(file);
                }
                found.extend(scenario.scenario.commands_warning());
                found.extend(scenario.scenario.lint(&scenario.cluster));
                found.extend(scenario.scenario.not_simulated_warnings(&scenario.cluster));
            }
            Err(error) => found.extend(error.diagnostics()),
        }
    }

    terminal::print(&if is_json {
        diagnostics::to_json_lines(&found)
    } else {
        scenario::render_diagnostics(&found, &terminal::stdout_style())
    });
    let errors = found.iter().filter(|diagnostic| diagnostic.is_error()).count();
    if !is_json {
        let scenarios = count(scenarios.len(), "scenario");
        let warnings = found.len() - errors;
        let errors = count(errors, "error");
        let warnings = count(warnings, "warning");
        terminal::print_to_stderr(&format!("{scenarios}: {errors}, {warnings}\n"));
        if imported.is_some() {
            terminal::print_to_stderr(
                "the cluster configuration was not checked; to check it, omit the scenarios\n",
            );
        } else if let Some(file) = with_broken_cluster.first() {
            terminal::print_to_stderr(&format!(
                "the cluster's files have errors, so runs fail; see: rehearsal check --settings {}\n",
                cluster::shell::quote(file)
            ));
        }
        let codes: SortedSet<_> = found.iter().map(|diagnostic| diagnostic.code.as_str()).collect();
        if !codes.is_empty() {
            let codes = codes.into_iter().collect::<Vec<_>>().join(" ");
            terminal::print_to_stderr(&format!("for details, run: rehearsal explain {codes}\n"));
        }
    }
    if errors > 0 { Exit::Unusable } else { Exit::Pass }
}
