//! `rehearsal fmt`: formats scenario files.

use clap::{Args, ValueHint};

use crate::error::CommandError;
use crate::terminal::{self, Exit};
use crate::{diagnostics, output};

const EXAMPLES: &str = "\
Examples:
  # Format scenario files in place
  rehearsal fmt scenarios/*.toml

  # List unformatted files, and exit with 1 if there are any
  rehearsal fmt --check scenarios/*.toml

Comments, line breaks and ordering are preserved. Formatting never changes the
meaning of a scenario.";

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub struct FormatArgs {
    /// Scenario files to format
    #[arg(value_name = "FILE", required = true, value_hint = ValueHint::FilePath)]
    files: Vec<String>,
    /// List unformatted files without modifying them, and exit with 1 if there are any
    #[arg(long)]
    check: bool,
}

pub fn format(args: &FormatArgs) -> Exit {
    let mut exit = Exit::Pass;
    for file in &args.files {
        match format_file(file, args.check) {
            Ok(false) => {}
            Ok(true) => {
                terminal::print(&format!("{file}\n"));
                if args.check && exit == Exit::Pass {
                    exit = Exit::Fail;
                }
            }
            Err(error) => {
                diagnostics::print_error(&error);
                exit = Exit::Unusable;
            }
        }
    }
    exit
}

/// Formats the file, unless `only_check` is set. Returns `true` if the file needed formatting.
fn format_file(file: &str, only_check: bool) -> Result<bool, CommandError> {
    let source = cluster::text::Reader::EXACT.read(file).map_err(|cause| CommandError::Read {
        file: file.to_owned(),
        cause,
        help: None,
    })?;
    let formatted = scenario::format_source(&source, file)?;
    let differs = formatted != source;
    if differs && !only_check {
        output::edit(file.as_ref(), &formatted)?;
    }
    Ok(differs)
}
