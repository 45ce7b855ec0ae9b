//! Builds the command and environment for a program on the simulated clock.

use std::env;
use std::path::Path;
use std::process::Command;

use preload::protocol::{LIBRARY_PATH, SANDBOX_PATH};

use crate::launch::Launch;

/// The sandbox subdirectory for temporary files. It is private because runs with the same seed
/// choose the same "random" names.
pub const TEMP_DIRECTORY: &str = ".tmp";

/// A single processor selects the serial collector without conflicting with the user's choice of
/// collector. The C2 compiler does not pay off in a short run. Performance data is disabled because
/// its file is named after the pid.
const JAVA_OPTIONS: &str = "-XX:ActiveProcessorCount=1 -XX:TieredStopAtLevel=1 -XX:-UsePerfData";

/// The user's value for an environment variable, or an empty string if it is unset.
pub fn variable(launch: &Launch, name: &str) -> String {
    match launch.variables.iter().rfind(|(other, _)| other == name) {
        Some((_, value)) => value.clone(),
        None => env::var(name).unwrap_or_default(),
    }
}

/// Builds the command, replacing sandbox paths with paths that are identical in every run.
pub fn command(launch: &Launch, sandbox: &Path) -> Command {
    let stable = |text: &String| text.replace(&*sandbox.to_string_lossy(), SANDBOX_PATH);
    let mut command = Command::new(&launch.command[0]);
    command.args(launch.command[1..].iter().map(stable));
    command.envs(launch.variables.iter().map(|(name, value)| (name, stable(value))));

    let temp = format!("{SANDBOX_PATH}/{TEMP_DIRECTORY}");
    let java_options = format!("{JAVA_OPTIONS} -Djava.io.tmpdir={temp}");
    // Our values come first, so that the user's options override them.
    for (name, ours) in [("LD_PRELOAD", LIBRARY_PATH), ("JAVA_TOOL_OPTIONS", &java_options)] {
        command.env(name, format!("{ours} {}", stable(&variable(launch, name))).trim_end());
    }
    command.env("TMPDIR", temp);
    // Otherwise the first run would compile modules and the second would load them from the cache.
    command.env("PYTHONDONTWRITEBYTECODE", "1");
    command
}
