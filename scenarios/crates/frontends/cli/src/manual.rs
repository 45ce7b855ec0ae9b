//! `rehearsal man`: manual pages, generated from the help.

use std::path::{Path, PathBuf};

use clap::{Args, Command, ValueHint};
use clap_mangen::Man;

use crate::diagnostics::exit_of;
use crate::error::CommandError;
use crate::output::{Kind, OutputArgs, Outputs};
use crate::terminal::{self, Exit};

const EXAMPLES: &str = "\
Examples:
  # Read the man page
  rehearsal man | man -l -

  # Install the man pages for `man rehearsal`, `man rehearsal-run` and so on
  rehearsal man ~/.local/share/man/man1";

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub struct ManArgs {
    /// Directory to write the man pages of all commands to
    #[arg(value_name = "DIR", value_hint = ValueHint::DirPath)]
    directory: Option<PathBuf>,
    #[command(flatten)]
    output: OutputArgs,
}

/// Prints the man page of `command`, or writes it and the pages of all subcommands to a directory.
pub fn write(args: &ManArgs, command: Command) -> Exit {
    let mut command = command.disable_help_subcommand(true);
    command.build();
    let Some(directory) = &args.directory else {
        let (_, text) = page(command);
        terminal::print(&text);
        return Exit::Pass;
    };
    let commands = command.get_subcommands().chain([&command]);
    let pages: Vec<_> = commands.cloned().map(page).collect();
    exit_of(write_pages(directory, &pages, Outputs::new(args.output, [])))
}

fn write_pages(
    directory: &Path,
    pages: &[(String, String)],
    mut outputs: Outputs,
) -> Result<Exit, CommandError> {
    outputs.directory(directory)?;
    // Validate all destinations before writing any of them.
    let mut files = Vec::new();
    for (name, page) in pages {
        files.push((outputs.file_in(directory, name, Kind::ManualPage)?, page));
    }
    files.iter().try_for_each(|(destination, page)| destination.write(page))?;

    let names: Vec<_> = pages.iter().map(|(name, _)| name.as_str()).collect();
    terminal::print_to_stderr(&format!(
        "wrote man pages to {}: {}\n",
        directory.display(),
        names.join(", ")
    ));
    Ok(Exit::Pass)
}

/// Returns the file name and the content of a man page.
fn page(command: Command) -> (String, String) {
    let page = Man::new(command);
    let mut text = Vec::new();
    page.render(&mut text).expect("writing to memory cannot fail");
    // `clap_mangen` puts everything after the help into one paragraph. Turn it into the usual
    // sections of a manual page and keep the line breaks.
    let text = String::from_utf8_lossy(&text)
        .replace(".SH EXTRA\nExamples:\n", ".SH EXAMPLES\n.nf\n")
        .replace("\n\nExit codes:\n", "\n.fi\n.SH EXIT STATUS\n.nf\n")
        .replace("\n.SH VERSION", "\n.fi\n.SH VERSION");
    (page.get_filename(), text)
}
