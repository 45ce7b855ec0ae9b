//! The error of an admin request or of one of its resources (`ApiError`).

/// Kafka's error code, and the message if it is not the default message of the code.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApiError {
    pub code: i16,
    pub message: Option<String>,
}

impl ApiError {
    pub fn new(code: i16, message: impl Into<String>) -> Self {
        // Messages quote the request, and must still fit into a string of the response.
        let mut message: String = message.into();
        message.truncate(message.floor_char_boundary(i16::MAX as usize));
        Self { code, message: Some(message) }
    }
}

impl From<i16> for ApiError {
    fn from(code: i16) -> Self {
        Self { code, message: None }
    }
}
