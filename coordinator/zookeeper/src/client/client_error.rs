//! Request errors.

/// Why a request failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientError {
    /// The server returned an error, one of [`crate::error_code`].
    ServerError(i32),
    /// There was no connection, or it was lost: the request may or may not have been executed.
    ConnectionLoss,
    SessionExpired,
}
