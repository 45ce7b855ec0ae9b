//! The interface to TLS and SASL. The `rehearsal` command provides the implementation, so that the
//! library does not depend on cryptography crates.

use std::io;
use std::path::Path;
use std::sync::{Arc, OnceLock};

use broker::sasl::SaslProvider;
use bytes::Bytes;
use kafka_wire::release::KafkaRelease;
use scenario::application::Application;

/// The name of the CA certificate that a [`SecurityFactory`] writes, if it generates one.
pub const CA_FILE: &str = "ca.pem";

/// The server side of a TLS session.
pub trait TlsServer {
    fn decrypt(&mut self, received: &[u8]) -> io::Result<Bytes>;

    /// Returns all bytes that are ready to be sent, including those of the handshake.
    fn encrypt(&mut self, plaintext: &[u8]) -> Bytes;
}

/// Starts a session whose certificate is valid for the given host.
pub type TlsAcceptor = Box<dyn Fn(&str) -> Option<Box<dyn TlsServer>>>;

#[derive(Default)]
pub struct Security {
    pub tls: Option<TlsAcceptor>,
    pub sasl: Option<Arc<dyn SaslProvider>>,
}

/// Applies `tls`, `users` and `security`. The path is a directory for generated files.
pub type SecurityFactory = fn(&Application, &KafkaRelease, &Path) -> Result<Security, String>;

static FACTORY: OnceLock<SecurityFactory> = OnceLock::new();

/// Enables TLS and SASL for all later runs in this process.
pub fn install(factory: SecurityFactory) {
    FACTORY.get_or_init(|| factory);
}

pub(crate) fn of(
    application: &Application,
    release: &KafkaRelease,
    directory: &Path,
) -> Result<Security, String> {
    if !application.process.has_tls
        && application.process.users.is_empty()
        && application.process.security.is_empty()
    {
        return Ok(Security::default());
    }
    let factory = FACTORY.get().ok_or("TLS and SASL require the `rehearsal` command")?;
    factory(application, release, directory)
}
