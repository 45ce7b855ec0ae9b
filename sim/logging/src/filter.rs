//! Parses `RUST_LOG`.

use std::fmt;

use tracing_subscriber::filter::{LevelFilter, Targets};

const VARIABLE: &str = "RUST_LOG";

/// A part of `RUST_LOG` that cannot be parsed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InvalidDirective(String);

impl InvalidDirective {
    /// The syntax of `RUST_LOG`.
    pub const HELP: &str = "expected a level (`off`, `error`, `warn`, `info`, `debug` or \
         `trace`), `LOGGER=LEVEL`, or a comma-separated list of them, such as \
         `info,kafka.cluster=debug`";
}

impl fmt::Display for InvalidDirective {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{VARIABLE} contains an invalid directive: `{}`", self.0)
    }
}

impl std::error::Error for InvalidDirective {}

/// The filter that `RUST_LOG` describes; `None` if the variable is unset or empty.
///
/// # Errors
/// Returns the first invalid directive.
pub fn filter_from_environment() -> Result<Option<Targets>, InvalidDirective> {
    parse(&read_variable())
}

pub(crate) fn valid_directives_from_environment() -> Option<Targets> {
    let text = read_variable();
    let valid: Vec<_> = text.split(',').filter(|directive| parse(directive).is_ok()).collect();
    parse(&valid.join(",")).ok().flatten()
}

fn read_variable() -> String {
    std::env::var_os(VARIABLE).unwrap_or_default().to_string_lossy().into_owned()
}

fn parse(directives: &str) -> Result<Option<Targets>, InvalidDirective> {
    let mut filter: Option<Targets> = None;
    for directive in directives.split(',').map(str::trim).filter(|text| !text.is_empty()) {
        let (logger, level) = match directive.split_once('=') {
            Some((logger, level)) => (Some(logger), level),
            None => (None, directive),
        };
        // Directives for spans and fields (`sim[span]=debug`) would silently match nothing.
        let is_name = |logger: &str| {
            !logger.is_empty() && logger.chars().all(|c| c.is_alphanumeric() || "_:-.".contains(c))
        };
        let earlier = filter.unwrap_or_default();
        filter = Some(match (logger, level.parse::<LevelFilter>()) {
            (None, Ok(level)) => earlier.with_default(level),
            (Some(logger), Ok(level)) if is_name(logger) => earlier.with_target(logger, level),
            _ => return Err(InvalidDirective(directive.to_owned())),
        });
    }
    Ok(filter)
}

#[cfg(test)]
mod tests {
    use tracing::Level;

    use super::*;

    #[test]
    fn levels_apply_globally_or_to_the_loggers_with_a_prefix() {
        let shows = |directives: &str, logger: &str, level: Level| {
            let filter = parse(directives).expect("the directives are valid");
            filter.is_some_and(|filter| filter.would_enable(logger, &level))
        };
        for empty in ["", " ", ","] {
            assert!(parse(empty).is_ok_and(|filter| filter.is_none()));
        }
        assert!(shows("DEBUG", "live", Level::DEBUG));
        assert!(!shows("off", "live", Level::ERROR));
        assert!(shows("warn, kafka.log=debug,", "kafka.log.LogManager", Level::DEBUG));
        assert!(!shows("warn, kafka.log=debug,", "kafka.cluster.Partition", Level::INFO));
        assert!(!shows("kafka=debug", "org.apache.zookeeper.ClientCnxn", Level::ERROR));
    }

    #[test]
    fn invalid_directives_are_rejected() {
        for invalid in ["inof", "info,sim", "sim=loud", "=debug", "sim[span]=debug", "a=b=info"] {
            assert!(parse(invalid).is_err(), "{invalid}");
        }
    }
}
