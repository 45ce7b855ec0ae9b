//! Why `up` does not start.

use scenario::ScenarioError;

pub struct UpError {
    pub message: String,
    /// What to try.
    pub help: Option<String>,
}

impl UpError {
    pub fn new(message: impl Into<String>, help: impl Into<String>) -> Self {
        Self { message: message.into(), help: Some(help.into()) }
    }

    /// An error of the output layer, which has a single diagnostic.
    pub fn of_output(error: ScenarioError) -> Self {
        let diagnostic = &error.diagnostics()[0];
        Self { message: diagnostic.message.clone(), help: diagnostic.help.clone() }
    }
}

impl<S: Into<String>> From<S> for UpError {
    fn from(message: S) -> Self {
        Self { message: message.into(), help: None }
    }
}
