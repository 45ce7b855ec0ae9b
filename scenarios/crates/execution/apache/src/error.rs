//! The error type for failures to run real Kafka.

use std::{fmt, io};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LaunchError {
    pub message: String,
    /// A suggested fix, or empty if there is none.
    pub help: String,
}

impl LaunchError {
    pub fn new(message: impl Into<String>, help: impl Into<String>) -> Self {
        Self { message: message.into(), help: help.into() }
    }
}

impl From<io::Error> for LaunchError {
    fn from(error: io::Error) -> Self {
        Self::new(format!("cannot run real Kafka: {error}"), "")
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
        Self::new("", error.message, &error.help)
    }
}
