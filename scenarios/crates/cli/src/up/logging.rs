//! Logging for `rehearsal up`: written to stderr and filtered by `RUST_LOG`.

use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;

use crate::terminal;

const VARIABLE: &str = "RUST_LOG";

/// The syntax of `RUST_LOG`.
pub const HELP: &str = "expected a level (`off`, `error`, `warn`, `info`, `debug` or `trace`), \
     `MODULE=LEVEL`, or a comma-separated list of them, such as `info,sim=debug`";

/// Starts logging, at level `info` unless `RUST_LOG` is set.
pub fn start() -> Result<(), String> {
    let directives = std::env::var_os(VARIABLE).unwrap_or_default();
    let filter = filter(&directives.to_string_lossy())?;
    let lines = tracing_subscriber::fmt::layer()
        .with_writer(std::io::stderr)
        .with_ansi(terminal::stderr_style().colour)
        .with_target(false);
    tracing_subscriber::registry().with(lines).with(filter).init();
    Ok(())
}

/// The filter for directives such as `debug` or `info,sim=debug`.
fn filter(directives: &str) -> Result<Targets, String> {
    let mut directives =
        directives.split(',').map(str::trim).filter(|directive| !directive.is_empty()).peekable();
    if directives.peek().is_none() {
        return Ok(Targets::new().with_default(LevelFilter::INFO));
    }
    directives.try_fold(Targets::new(), |filter, directive| {
        let (module, level) = match directive.split_once('=') {
            Some((module, level)) => (Some(module), level),
            None => (None, directive),
        };
        // Directives for spans and fields (`sim[span]=debug`) would silently match nothing.
        let is_path = |module: &str| {
            !module.is_empty() && module.chars().all(|c| c.is_alphanumeric() || "_:-".contains(c))
        };
        match (module, level.parse::<LevelFilter>()) {
            (None, Ok(level)) => Ok(filter.with_default(level)),
            (Some(module), Ok(level)) if is_path(module) => Ok(filter.with_target(module, level)),
            _ => Err(format!("{VARIABLE} contains an invalid directive: `{directive}`")),
        }
    })
}

#[cfg(test)]
mod tests {
    use tracing::Level;

    use super::*;

    #[test]
    fn levels_apply_globally_or_per_module() {
        let shows = |directives: &str, module: &str, level: Level| {
            filter(directives).expect("the directives are valid").would_enable(module, &level)
        };
        for empty in ["", " ", ","] {
            assert!(shows(empty, "live", Level::INFO));
            assert!(!shows(empty, "live", Level::DEBUG));
        }
        assert!(shows("DEBUG", "live", Level::DEBUG));
        assert!(!shows("off", "live", Level::ERROR));
        assert!(shows("warn, live=trace,", "live::node", Level::TRACE));
        assert!(!shows("warn, live=trace,", "mio", Level::INFO));
        assert!(!shows("sim=debug", "mio", Level::ERROR));
    }

    #[test]
    fn invalid_directives_are_rejected() {
        for invalid in ["inof", "info,sim", "sim=loud", "=debug", "sim[span]=debug", "a=b=info"] {
            assert!(filter(invalid).is_err(), "{invalid}");
        }
    }
}
