//! Logging for `rehearsal up`: written to stderr and filtered by `RUST_LOG`.

use logging::InvalidDirective;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;

use crate::terminal;

/// Starts logging, at level `info` unless `RUST_LOG` is set.
pub fn start() -> Result<(), InvalidDirective> {
    let filter = logging::filter_from_environment()?;
    let filter = filter.unwrap_or_else(|| Targets::new().with_default(LevelFilter::INFO));
    let lines = tracing_subscriber::fmt::layer()
        .with_writer(std::io::stderr)
        .with_ansi(terminal::stderr_style().colour);
    tracing_subscriber::registry().with(lines).with(filter).init();
    Ok(())
}
