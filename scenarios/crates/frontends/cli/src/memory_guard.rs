//! Enforces the memory limit for a whole command. Only the runs that `run` and `sweep` report stop
//! by themselves. Imports, analyses and reports have no valid partial result, so the process ends.

use std::time::Duration;

use runner::memory::{self, LIMIT_VARIABLE, MemoryExceeded};

use crate::diagnostics;
use crate::error::CommandError;
use crate::terminal::{self, Exit};

const INTERVAL: Duration = Duration::from_millis(10);
/// A run that reaches the limit stops by itself, and needs some more memory for its report.
const HEADROOM_BYTES_MIN: u64 = 128 << 20;

/// Starts a thread that ends the process as inconclusive if it is far above its limit.
pub fn start() -> Result<(), CommandError> {
    if let Err(text) = memory::requested_limit() {
        let message = format!("{LIMIT_VARIABLE} is `{text}`, which is not a size");
        return Err(CommandError::usage(message, "use a value such as 8GiB"));
    }
    std::thread::spawn(|| {
        loop {
            std::thread::park_timeout(INTERVAL);
            let limit = memory::process_limit();
            if memory::resident_bytes() > limit.saturating_add(HEADROOM_BYTES_MIN.max(limit / 2)) {
                let message = MemoryExceeded(limit).to_string();
                terminal::print_to_stderr(&format!("INCONCLUSIVE  {message}\n"));
                diagnostics::print_json_message(&message, None);
                std::process::exit(Exit::Inconclusive as i32);
            }
        }
    });
    Ok(())
}
