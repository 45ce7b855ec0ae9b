//! A stub that replaces the engine on platforms without the simulated clock.

use crate::engine_options::EngineOptions;
use crate::error::LaunchError;

pub fn engine(_: EngineOptions) -> Result<runner::Engine, LaunchError> {
    Err(LaunchError::new(
        "the Apache engine needs x86-64 Linux with glibc",
        "on macOS or ARM Linux, use `rehearsal confirm --wall-clock`; on Windows, use WSL",
    ))
}
