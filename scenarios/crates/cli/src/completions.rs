//! Shell completion: the script that a shell loads, and the candidates for its requests.
//!
//! The shell asks this command for candidates (`COMPLETE=bash rehearsal -- …`), so the names of
//! library scenarios are completed as well as files.

use std::path::Path;

use clap::{Args, Command};
use clap_complete::Shell;
use clap_complete::env::{CompleteEnv, Shells};

use crate::terminal::{self, Exit};

const EXAMPLES: &str = "\
Examples:
  rehearsal completions bash \\
      > ~/.local/share/bash-completion/completions/rehearsal
  rehearsal completions fish > ~/.config/fish/completions/rehearsal.fish
  echo 'source <(rehearsal completions zsh)' >> ~/.zshrc
      names of scenarios, files and options are completed in every new shell";

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub struct CompletionsArgs {
    #[arg(value_name = "SHELL")]
    shell: Shell,
}

/// Prints the completion script. It calls this command by name, or by its full path if it was
/// started by a path.
pub fn print(args: &CompletionsArgs) -> Exit {
    let shell = args.shell.to_string();
    let shells = Shells::builtins();
    let completer = shells.completer(&shell).expect("both lists have the same shells");
    let called = std::env::args_os().next().unwrap_or_default();
    let path = Some(Path::new(&called)).filter(|called| called.components().count() > 1);
    let path = path.and_then(|path| path.canonicalize().ok());
    let command = path.map_or_else(|| "rehearsal".to_owned(), |path| path.display().to_string());
    let mut script = Vec::new();
    completer
        .write_registration("COMPLETE", "rehearsal", "rehearsal", &command, &mut script)
        .expect("writing to memory cannot fail");
    terminal::print(&String::from_utf8_lossy(&script));
    Exit::Pass
}

/// If a shell requests completions, prints the candidates and exits.
pub fn answer_shell(command: fn() -> Command) {
    CompleteEnv::with_factory(command).complete();
}
