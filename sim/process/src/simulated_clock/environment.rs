//! Builds the command and environment for a program on the simulated clock.

use std::env;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

use preload::protocol::LIBRARY_PATH;

use super::file_view::TEMP_DIRECTORY;
use crate::launch::Launch;

/// A single processor selects the serial collector without conflicting with the user's choice of
/// collector. The C2 compiler does not pay off in a short run. Performance data is disabled because
/// its file is named after the pid. Netty's native transport would use a kernel timer.
const JAVA_OPTIONS: &str = "-XX:ActiveProcessorCount=1 -XX:TieredStopAtLevel=1 -XX:-UsePerfData \
     -Dio.netty.transport.noNative=true";

/// The user's value for an environment variable, or an empty string if it is unset.
pub fn variable(launch: &Launch, name: &str) -> String {
    match launch.variables.iter().rfind(|(other, _)| other == name) {
        Some((_, value)) => value.clone(),
        None => env::var(name).unwrap_or_default(),
    }
}

/// `file` is the file to execute, which differs from the program if that is a static executable.
pub fn command(launch: &Launch, file: &Path) -> Command {
    let mut command = Command::new(file);
    command.arg0(&launch.command[0]).args(&launch.command[1..]).envs(launch.variables.clone());

    let java_options = format!("{JAVA_OPTIONS} -Djava.io.tmpdir={TEMP_DIRECTORY}");
    // Our values come first, so that the user's options override them.
    for (name, ours) in [("LD_PRELOAD", LIBRARY_PATH), ("JAVA_TOOL_OPTIONS", &java_options)] {
        command.env(name, format!("{ours} {}", variable(launch, name)).trim_end());
    }
    command.env("TMPDIR", TEMP_DIRECTORY);
    // Otherwise the first run would compile modules and the second would load them from the cache.
    command.env("PYTHONDONTWRITEBYTECODE", "1");
    command
}
