//! `rehearsal check`: validates scenarios without running them, or hands the files of a cluster to
//! `check_cluster`.

use std::path::{Path, PathBuf};

use clap::{Args, ValueHint};
use clap_complete::engine::ArgValueCompleter;
use machine::SortedSet;
use scenario::ScenarioError;

use crate::check_cluster::{self, InspectionArgs};
use crate::diagnostics::{DiagnosticFormat, exit_of};
use crate::library;
use crate::load::TargetArgs;
use crate::terminal::{self, Exit};

const EXAMPLES: &str = "\
Examples:
  rehearsal check docker-compose.yml
      mistakes in the file, and the quorums, clusters and exits that it leads to
  rehearsal check zk-1/zoo.cfg zk-2/zoo.cfg zk-3/zoo.cfg
      the servers that these files configure
  rehearsal check host-1/compose.yml host-2/compose.yml host-3/compose.yml
      one file for each machine
  docker compose config | rehearsal check -
      what Compose makes of all its files and variables
  rehearsal check docker-compose.yml --settings
      also the settings that matter, and where they come from
  rehearsal check scenarios/*.toml
      what is wrong with scenarios, and what is probably not meant
  rehearsal check mine.toml --cluster docker-compose.yml
      whether a scenario fits this cluster

Exit codes:
  0  no errors; there may be warnings
  1  the files of the cluster have errors
  3  a file cannot be used";

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub struct CheckArgs {
    /// The files of a cluster (`-` is the standard input), or scenarios
    #[arg(value_name = "FILE", required = true, value_hint = ValueHint::FilePath)]
    #[arg(add = ArgValueCompleter::new(library::complete_scenario))]
    files: Vec<String>,
    #[command(flatten)]
    target: TargetArgs,
    #[command(flatten)]
    inspection: InspectionArgs,
    /// One JSON object for a cluster, or one for each message about scenarios
    #[arg(long)]
    json: bool,
}

pub fn check(args: &CheckArgs) -> Exit {
    let (scenarios, files): (Vec<_>, Vec<_>) = args.files.iter().partition(|it| is_scenario(it));
    let target = args.target.with_files(files.into_iter().map(PathBuf::from));
    if scenarios.is_empty() || args.inspection.shows_settings() {
        exit_of(inspect(&scenarios, &target, args))
    } else {
        lint(&scenarios, &target, DiagnosticFormat::new(args.json))
    }
}

/// A name without an ending that is no file is taken for one of the library.
fn is_scenario(name: &str) -> bool {
    let path = Path::new(name);
    match path.extension() {
        Some(ending) => ending == "toml",
        None => name != "-" && !path.exists(),
    }
}

/// Reports on the cluster that the files describe, or on that of a scenario.
fn inspect(
    scenarios: &[&String],
    target: &TargetArgs,
    args: &CheckArgs,
) -> Result<Exit, ScenarioError> {
    let cluster = match (scenarios, target.import_cluster()?) {
        ([], Some(_)) if target.platform()?.is_some() => {
            let message = "the files of a cluster are checked on their own platform";
            return Err(ScenarioError::new("", message, "leave out --platform"));
        }
        ([], Some(cluster)) => cluster,
        ([scenario], imported) => target.load_scenario(scenario, imported.as_ref())?.cluster,
        _ => {
            let message = "settings are shown for one cluster at a time";
            return Err(ScenarioError::new("", message, "give one scenario"));
        }
    };
    Ok(check_cluster::report(&cluster, &args.files, &args.inspection, args.json))
}

/// Prints the diagnostics to stdout, and their number to stderr.
fn lint(scenarios: &[&String], target: &TargetArgs, format: DiagnosticFormat) -> Exit {
    let imported = match target.import_cluster() {
        Ok(imported) => imported,
        Err(error) => {
            format.print(error.diagnostics());
            return Exit::Unusable;
        }
    };
    let mut found = Vec::new();
    for file in scenarios {
        match target.load_scenario(file, imported.as_ref()) {
            Ok(scenario) => {
                found.extend(scenario.script.lint(&scenario.cluster));
                found.extend(scenario.script.not_simulated_warnings(&scenario.cluster));
            }
            Err(error) => found.extend(error.diagnostics().iter().cloned()),
        }
    }
    terminal::print(&format.render(&found, &terminal::stdout_style()));
    let errors = found.iter().filter(|one| one.is_error()).count();
    if format == DiagnosticFormat::Text {
        let count = |count: usize, what: &str| match count {
            0 => format!("no {what}s"),
            1 => format!("1 {what}"),
            many => format!("{many} {what}s"),
        };
        let files = count(scenarios.len(), "file");
        let warnings = found.len() - errors;
        let errors = count(errors, "error");
        let warnings = count(warnings, "warning");
        terminal::print_to_stderr(&format!("{files}: {errors}, {warnings}\n"));
        let codes: SortedSet<_> = found.iter().map(|one| one.code).collect();
        if !codes.is_empty() {
            let codes = codes.into_iter().collect::<Vec<_>>().join(" ");
            terminal::print_to_stderr(&format!("explained by: rehearsal explain {codes}\n"));
        }
    }
    if errors > 0 { Exit::Unusable } else { Exit::Pass }
}
