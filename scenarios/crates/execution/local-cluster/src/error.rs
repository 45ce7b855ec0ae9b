//! The error type for `up` startup failures.

pub struct UpError {
    pub message: String,
    /// A hint on how to fix the error.
    pub help: Option<String>,
}

impl UpError {
    pub fn new(message: impl Into<String>, help: impl Into<String>) -> Self {
        Self { message: message.into(), help: Some(help.into()) }
    }
}

impl<S: Into<String>> From<S> for UpError {
    fn from(message: S) -> Self {
        Self { message: message.into(), help: None }
    }
}
