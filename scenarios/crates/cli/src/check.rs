//! `rehearsal check`: validates scenarios and their clusters without running them.
use clap::{Args, ValueHint};
use clap_complete::engine::ArgValueCompleter;
use machine::SortedSet;

use crate::diagnostics::DiagnosticFormat;
use crate::library;
use crate::load::TargetArgs;
use crate::terminal::{self, Exit};

const EXAMPLES: &str = "\
Examples:
  rehearsal check scenarios/*.toml
      what is wrong with them, and what is probably not meant
  rehearsal check mine.toml --cluster docker-compose.yml
      whether it fits this cluster
  rehearsal check mine.toml --format json | jq .message
      for editors and programs: one JSON object per line

Exit codes: 0 if they can run, with or without warnings; 3 if not.";

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub struct CheckArgs {
    /// Scenario files, or names from the library
    #[arg(value_name = "FILE", required = true, value_hint = ValueHint::FilePath)]
    #[arg(add = ArgValueCompleter::new(library::complete_scenario))]
    files: Vec<String>,
    #[command(flatten)]
    target: TargetArgs,
    /// Output format: text, or json (one object per line)
    #[arg(long, value_name = "FORMAT", default_value = "text", hide_possible_values = true)]
    format: DiagnosticFormat,
}

/// Prints the diagnostics to stdout, and their number to stderr.
pub fn check(args: &CheckArgs) -> Exit {
    let imported = match args.target.import_cluster() {
        Ok(imported) => imported,
        Err(error) => {
            args.format.print(error.diagnostics());
            return Exit::Unusable;
        }
    };
    let mut found = Vec::new();
    for file in &args.files {
        match args.target.load_scenario(file, imported.as_ref()) {
            Ok(scenario) => {
                found.extend(scenario.script.lint(&scenario.cluster));
                found.extend(scenario.script.not_simulated_warnings(&scenario.cluster));
                found.extend(scenario.script.renamed_words());
            }
            Err(error) => found.extend(error.diagnostics().iter().cloned()),
        }
    }
    terminal::print(&args.format.render(&found, &terminal::stdout_style()));
    let errors = found.iter().filter(|one| one.is_error()).count();
    if args.format == DiagnosticFormat::Text {
        let count = |count: usize, what: &str| match count {
            0 => format!("no {what}s"),
            1 => format!("1 {what}"),
            many => format!("{many} {what}s"),
        };
        let files = count(args.files.len(), "file");
        let warnings = found.len() - errors;
        let errors = count(errors, "error");
        let warnings = count(warnings, "warning");
        terminal::print_to_stderr(&format!("{files}: {errors}, {warnings}\n"));
        let codes: SortedSet<_> = found.iter().map(|one| one.code).collect();
        if !codes.is_empty() {
            let codes = codes.into_iter().collect::<Vec<_>>().join(" ");
            terminal::print_to_stderr(&format!("explained by: rehearsal explain-code {codes}\n"));
        }
    }
    if errors > 0 { Exit::Unusable } else { Exit::Pass }
}
