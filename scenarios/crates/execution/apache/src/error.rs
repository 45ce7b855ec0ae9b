//! The error type for failures to run real Kafka.

use std::{fmt, io};

use cluster::diagnostic::Diagnostic;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LaunchError {
    pub message: String,
    /// A suggested fix.
    pub help: Option<String>,
}

impl LaunchError {
    pub fn new(message: impl Into<String>, help: impl Into<String>) -> Self {
        Self { message: message.into(), help: Some(help.into()) }
    }

    pub fn without_help(message: impl Into<String>) -> Self {
        Self { message: message.into(), help: None }
    }
}

impl From<io::Error> for LaunchError {
    fn from(error: io::Error) -> Self {
        Self::without_help(format!("cannot run real Kafka: {error}"))
    }
}

impl fmt::Display for LaunchError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for LaunchError {}

impl From<LaunchError> for scenario::ScenarioError {
    fn from(error: LaunchError) -> Self {
        vec![Diagnostic::without_span(None, error.message, error.help)].into()
    }
}
