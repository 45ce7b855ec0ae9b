//! SASL authentication for external clients. As in Java, a provider supplies the mechanisms, so
//! that simulations need no cryptography.

use std::fmt::Debug;

/// `SaslServerFactory`, with the credentials of all users.
pub trait SaslProvider: Debug + Send + Sync {
    /// `sasl.enabled.mechanisms`
    fn mechanisms(&self) -> &[&'static str];

    /// Returns `None` if the mechanism is not enabled.
    fn create_server(&self, mechanism: &str) -> Option<Box<dyn SaslServer>>;
}

/// Configs are equal if they share their provider.
impl PartialEq for dyn SaslProvider {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::addr_eq(self, other)
    }
}

impl Eq for dyn SaslProvider {}

/// One authentication exchange (`javax.security.sasl.SaslServer`).
pub trait SaslServer: Debug + Send {
    /// Returns the next challenge.
    ///
    /// # Errors
    /// Returns an error if authentication fails.
    fn evaluate_response(&mut self, response: &[u8]) -> Result<Vec<u8>, SaslError>;

    fn is_complete(&self) -> bool;
}

/// An authentication failure.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SaslError {
    /// This message is sent to the client (`SaslAuthenticationException`).
    Public(String),
    /// The client only learns that its credentials are invalid (`SaslException`).
    Private(&'static str),
}
