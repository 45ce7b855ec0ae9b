//! Running other programs: Cargo, tools, and scripts written in other languages.

use std::env;
use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, ExitStatus};

use anyhow::{Context, Result, ensure};
use clap::Args;
use tests::root;

/// Creates a command without the variables that `cargo run` sets to describe this package. Build
/// scripts watch those, so a nested Cargo would rebuild dependencies that are up to date.
pub fn new(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    for (name, _) in env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
            command.env_remove(&name);
        }
    }
    command
}

/// Creates a command that runs in the workspace root, with arguments that spaces separate.
pub fn in_root(program: &Path, arguments: &str) -> Command {
    let mut command = new(program);
    command.current_dir(root()).args(arguments.split(' '));
    command
}

fn status(command: &mut Command) -> Result<ExitStatus> {
    command.status().with_context(|| format!("cannot start {}", command.get_program().display()))
}

/// Runs a command that must succeed.
pub fn run(command: &mut Command) -> Result<()> {
    run_accepting(command, &[0])
}

/// Runs a command that must exit with one of `exit_codes`.
pub fn run_accepting(command: &mut Command, exit_codes: &[i32]) -> Result<()> {
    let status = status(command)?;
    let is_accepted = status.code().is_some_and(|code| exit_codes.contains(&code));
    ensure!(is_accepted, "{} failed ({status})", command.get_program().display());
    Ok(())
}

/// Runs a command that must succeed, and returns its standard output.
pub fn read(command: &mut Command) -> Result<String> {
    let program = command.get_program().display().to_string();
    let output = command.output().with_context(|| format!("cannot start {program}"))?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{program} failed ({}): {stderr}", output.status);
    Ok(String::from_utf8(output.stdout)?)
}

/// Returns the command that builds `release/rehearsal` in `target_dir`, with all features enabled
/// as in a published release.
pub fn cargo_build(workspace: &Path, target_dir: &Path) -> Command {
    let mut cargo = new("cargo");
    cargo.current_dir(workspace);
    cargo.args(["build", "--release", "--package", "rehearsal-cli", "--all-features"]);
    cargo.arg("--target-dir").arg(target_dir);
    cargo
}

/// Builds the release binary of a workspace, and returns its path.
pub fn build_rehearsal(workspace: &Path) -> Result<PathBuf> {
    let target_dir = workspace.join("target");
    run(&mut cargo_build(workspace, &target_dir))?;
    Ok(target_dir.join("release/rehearsal"))
}

/// The arguments of a task that is implemented by a script.
#[derive(Args)]
#[command(disable_help_flag = true)]
pub struct ScriptArgs {
    /// Passed to the script unchanged
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<OsString>,
}

impl ScriptArgs {
    /// Runs an executable script, given relative to the workspace root. Returns its exit code.
    pub fn run(&self, script: &str) -> Result<ExitCode> {
        self.pass_to(&mut new(root().join(script)))
    }

    /// Runs a script in `reports/page/scripts` with Node.js. Returns its exit code.
    pub fn run_node(&self, script: &str) -> Result<ExitCode> {
        self.pass_to(new("node").arg(root().join("reports/page/scripts").join(script)))
    }

    fn pass_to(&self, command: &mut Command) -> Result<ExitCode> {
        // `clients differential` calls back into this binary for `real-kafka`.
        command.env("XTASK", env::current_exe()?).args(&self.arguments);
        let code = status(command)?.code().and_then(|code| u8::try_from(code).ok());
        Ok(code.map_or(ExitCode::FAILURE, ExitCode::from))
    }
}
