//! The mechanisms with which external clients log in. As in Java, a provider supplies them, so that
//! simulations need no cryptography.

use std::fmt::Debug;

/// `SaslServerFactory`, with the credentials of all users.
pub trait SaslProvider: Debug + Send + Sync {
    /// `sasl.enabled.mechanisms`
    fn mechanisms(&self) -> &[&'static str];

    /// `None` if the mechanism is not enabled.
    fn create_server(&self, mechanism: &str) -> Option<Box<dyn SaslServer>>;
}

/// Configs are equal if they share their provider.
impl PartialEq for dyn SaslProvider {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::addr_eq(self, other)
    }
}

impl Eq for dyn SaslProvider {}

/// One login (`javax.security.sasl.SaslServer`).
pub trait SaslServer: Debug + Send {
    /// Returns the next challenge.
    ///
    /// # Errors
    /// The login has failed.
    fn evaluate_response(&mut self, response: &[u8]) -> Result<Vec<u8>, SaslError>;

    fn is_complete(&self) -> bool;
}

/// Why a login has failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SaslError {
    /// The client is told this message (`SaslAuthenticationException`).
    Public(String),
    /// The client only learns that its credentials are invalid (`SaslException`).
    Private(&'static str),
}
