//! Shell completion: the registration script and the completion candidates.
//!
//! The shell calls this binary for candidates (`COMPLETE=bash rehearsal -- …`), so it can complete
//! built-in scenario names as well as files.

use std::path::Path;

use clap::{Args, Command};
use clap_complete::Shell;
use clap_complete::env::{CompleteEnv, Shells};

use crate::terminal::{self, Exit};

const EXAMPLES: &str = "\
Examples:
  # Install completions for Bash
  rehearsal completions bash \\
      > ~/.local/share/bash-completion/completions/rehearsal

  # Install completions for fish
  rehearsal completions fish > ~/.config/fish/completions/rehearsal.fish

  # Install completions for Zsh
  echo 'source <(rehearsal completions zsh)' >> ~/.zshrc

New shells then complete commands, options, files and built-in scenario names.";

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub struct CompletionsArgs {
    /// Shell to generate completions for
    #[arg(value_name = "SHELL")]
    shell: Shell,
}

/// Prints the completion script. The script calls this binary by name, or by its absolute path if
/// the binary was invoked with a path.
pub fn print(args: &CompletionsArgs) -> Exit {
    let shell = args.shell.to_string();
    let shells = Shells::builtins();
    let completer =
        shells.completer(&shell).expect("clap_complete has a completer for every shell");

    let called = std::env::args_os().next().unwrap_or_default();
    let called = Path::new(&called);
    // A relative path would stop working in another directory. A bare name is left to `PATH`.
    let command = if called.components().count() > 1
        && let Ok(path) = called.canonicalize()
    {
        path.display().to_string()
    } else {
        "rehearsal".to_owned()
    };

    let mut script = Vec::new();
    completer
        .write_registration("COMPLETE", "rehearsal", "rehearsal", &command, &mut script)
        .expect("writing to memory cannot fail");
    terminal::print_verbatim(&String::from_utf8_lossy(&script));
    Exit::Pass
}

/// If a shell requests completions, prints the candidates and exits.
pub fn complete_if_requested(command: fn() -> Command) {
    CompleteEnv::with_factory(command).complete();
}
