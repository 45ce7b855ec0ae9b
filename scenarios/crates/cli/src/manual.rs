//! `rehearsal man`: manual pages, generated from the help.

use std::path::PathBuf;

use clap::{Args, Command, ValueHint};
use clap_mangen::Man;

use crate::terminal::{self, Exit};

const EXAMPLES: &str = "\
Examples:
  rehearsal man | man -l -
      read it
  rehearsal man ~/.local/share/man/man1
      install it for `man rehearsal`, `man rehearsal-run` …";

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub struct ManArgs {
    /// Write the pages of all commands to this folder
    #[arg(value_name = "DIR", value_hint = ValueHint::DirPath)]
    folder: Option<PathBuf>,
}

/// Prints the manual page of `command`, or writes the pages of all its subcommands to a folder.
pub fn write(args: &ManArgs, command: Command) -> Exit {
    let mut command = command.disable_help_subcommand(true);
    command.build();
    let Some(folder) = &args.folder else {
        terminal::print(&page(command).1);
        return Exit::Pass;
    };
    let commands = command.get_subcommands().chain([&command]);
    let pages: Vec<_> = commands.cloned().map(page).collect();
    let write = |(name, page): &(String, String)| std::fs::write(folder.join(name), page);
    let written = std::fs::create_dir_all(folder).and_then(|()| pages.iter().try_for_each(write));
    if let Err(error) = written {
        let message = format!("cannot write manual pages to `{}`: {error}", folder.display());
        terminal::print_error(&message, None);
        return Exit::Unusable;
    }
    let names: Vec<_> = pages.iter().map(|(name, _)| name.as_str()).collect();
    terminal::print_to_stderr(&format!("in {}: {}\n", folder.display(), names.join(", ")));
    Exit::Pass
}

/// Returns a manual page and its file name.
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
