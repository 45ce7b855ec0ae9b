//! Measures the time, memory and instructions of a command.

use std::fs;
use std::process::{Command, Stdio};

use anyhow::{Context, Result};
use tempfile::NamedTempFile;

use crate::command;

/// What a command and the child processes that it waited for have used.
pub struct Usage {
    pub wall_seconds: f64,
    /// User and system time.
    pub cpu_seconds: f64,
    /// The resident memory of the largest process.
    pub peak_mebibytes: f64,
}

/// Runs `measured` under GNU time. It must exit with one of `exit_codes`.
pub fn measure(measured: &Command, exit_codes: &[i32]) -> Result<Usage> {
    let report = NamedTempFile::new()?;
    let mut time = command::new("time");
    time.args(["--quiet", "--format=%e %U %S %M", "--output"]).arg(report.path());
    command::run_accepting(append(&mut time, measured).stdout(Stdio::null()), exit_codes)
        .with_context(|| format!("cannot measure {measured:?}"))?;
    let text = fs::read_to_string(report.path())?;
    let figures: Vec<f64> = text.split_whitespace().map(str::parse).collect::<Result<_, _>>()?;
    let [wall_seconds, user, system, kibibytes] =
        figures.try_into().ok().context("GNU time wrote no figures")?;
    Ok(Usage { wall_seconds, cpu_seconds: user + system, peak_mebibytes: kibibytes / 1024.0 })
}

/// Runs `measured`, which must succeed, under Valgrind.
pub fn million_instructions(measured: &Command) -> Result<f64> {
    let report = NamedTempFile::new()?;
    let mut valgrind = command::new("valgrind");
    valgrind.args(["--tool=cachegrind", "--cache-sim=no"]);
    valgrind.arg(format!("--cachegrind-out-file={}", report.path().display()));
    command::read(append(&mut valgrind, measured))?;
    let counts = fs::read_to_string(report.path())?;
    let total = counts.lines().find_map(|line| line.strip_prefix("summary:"));
    Ok(total.context("Valgrind wrote no summary")?.trim().parse::<f64>()? / 1e6)
}

/// Makes `tool` run `measured`, in its directory and with its environment.
fn append<'t>(tool: &'t mut Command, measured: &Command) -> &'t mut Command {
    if let Some(directory) = measured.get_current_dir() {
        tool.current_dir(directory);
    }
    for (name, value) in measured.get_envs() {
        match value {
            Some(value) => tool.env(name, value),
            None => tool.env_remove(name),
        };
    }
    tool.arg(measured.get_program()).args(measured.get_args())
}
