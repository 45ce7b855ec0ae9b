//! The command and the variables of a program on the simulated clock.

use std::env;
use std::path::Path;
use std::process::Command;

use preload::protocol::{LIBRARY_PATH, SANDBOX_PATH};

use crate::launch::Launch;

/// For temporary files, in the sandbox. Runs with the same seed choose the same "random" names.
pub const TEMP_FOLDER: &str = ".tmp";

/// One processor selects the serial collector, without conflicting with the user's choice. The
/// second compiler does not pay in a short run. The statistics would be in a file named by the pid.
const JAVA_OPTIONS: &str = "-XX:ActiveProcessorCount=1 -XX:TieredStopAtLevel=1 -XX:-UsePerfData";

/// The value that the user has given to a variable, or an empty one.
pub fn variable(launch: &Launch, name: &str) -> String {
    match launch.variables.iter().rfind(|(other, _)| other == name) {
        Some((_, value)) => value.clone(),
        None => env::var(name).unwrap_or_default(),
    }
}

/// Paths into the sandbox are replaced with ones that are the same in every run.
pub fn command(launch: &Launch, sandbox: &Path) -> Command {
    let stable = |text: &String| text.replace(&*sandbox.to_string_lossy(), SANDBOX_PATH);
    let mut command = Command::new(&launch.command[0]);
    command.args(launch.command[1..].iter().map(stable));
    command.envs(launch.variables.iter().map(|(name, value)| (name, stable(value))));

    let temp = format!("{SANDBOX_PATH}/{TEMP_FOLDER}");
    let java_options = format!("{JAVA_OPTIONS} -Djava.io.tmpdir={temp}");
    // Ours come first, so the user's options override them.
    for (name, ours) in [("LD_PRELOAD", LIBRARY_PATH), ("JAVA_TOOL_OPTIONS", &java_options)] {
        command.env(name, format!("{ours} {}", stable(&variable(launch, name))).trim_end());
    }
    command.env("TMPDIR", temp);
    // The first run would compile modules, and the second load them.
    command.env("PYTHONDONTWRITEBYTECODE", "1");
    command
}
