//! The error type for `up` startup failures.

use scenario::ScenarioError;

pub struct UpError {
    pub message: String,
    /// A hint on how to fix the error.
    pub help: Option<String>,
}

impl UpError {
    pub fn new(message: impl Into<String>, help: impl Into<String>) -> Self {
        Self { message: message.into(), help: Some(help.into()) }
    }

    /// Converts an error from the `output` module, which has exactly one diagnostic.
    pub fn from_output_error(error: ScenarioError) -> Self {
        let diagnostic = &error.diagnostics()[0];
        Self { message: diagnostic.message.clone(), help: diagnostic.help.clone() }
    }
}

impl<S: Into<String>> From<S> for UpError {
    fn from(message: S) -> Self {
        Self { message: message.into(), help: None }
    }
}
