//! The error of an admin request or of one of its resources (`ApiError`).

/// Kafka's error code, and the message if it is not the default message of the code.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApiError {
    pub code: i16,
    pub message: Option<String>,
}

impl ApiError {
    pub fn new(code: i16, message: impl Into<String>) -> Self {
        Self { code, message: Some(message.into()) }
    }
}

impl From<i16> for ApiError {
    fn from(code: i16) -> Self {
        Self { code, message: None }
    }
}
