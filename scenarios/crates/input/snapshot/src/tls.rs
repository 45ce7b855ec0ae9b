//! Client TLS configuration, matching Kafka's `DefaultSslEngineFactory`.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{CertificateError, DigitallySignedStruct, RootCertStore, SignatureScheme};

use crate::Error;
use crate::key_store::{KeyStore, StoreKind};

fn setup_error(error: impl Display) -> Error {
    Error::new(format!("cannot set up TLS: {error}"), "check the `ssl.*` settings")
}

pub(crate) fn client_config(
    settings: &BTreeMap<String, String>,
) -> Result<rustls::ClientConfig, Error> {
    let trusted = match KeyStore::read(StoreKind::Truststore, settings)? {
        Some(store) => store.certificates,
        None => rustls_native_certs::load_native_certs().certs,
    };
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(trusted.iter().cloned());

    #[allow(
        deprecated,
        reason = "the provider with post-quantum key exchange takes minutes to build"
    )]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let verifier = Verifier {
        chains: WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider.clone())
            .build()
            .map_err(setup_error)?,
        trusted,
        checks_name: settings
            .get("ssl.endpoint.identification.algorithm")
            .is_none_or(|how| !how.is_empty()),
    };

    let builder = rustls::ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(setup_error)?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    match KeyStore::read(StoreKind::Keystore, settings)? {
        Some(KeyStore { certificates, key: Some(key) }) => {
            builder.with_client_auth_cert(certificates, key).map_err(setup_error)
        }
        Some(_) => Err(setup_error("the keystore has no private key")),
        None => Ok(builder.with_no_client_auth()),
    }
}

/// Verifies a broker's certificate as Java does: the certificate itself may be in the truststore,
/// and the host name is not verified if `ssl.endpoint.identification.algorithm` is empty.
#[derive(Debug)]
struct Verifier {
    chains: Arc<WebPkiServerVerifier>,
    trusted: Vec<CertificateDer<'static>>,
    checks_name: bool,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let result = if self.trusted.iter().any(|trusted| trusted == certificate) {
            let parsed = rustls::server::ParsedCertificate::try_from(certificate)?;
            rustls::client::verify_server_name(&parsed, name)
                .map(|()| ServerCertVerified::assertion())
        } else {
            self.chains.verify_server_cert(certificate, intermediates, name, ocsp, now)
        };
        match result {
            // The host name is checked last, so this error means that the certificate is otherwise
            // valid.
            Err(rustls::Error::InvalidCertificate(
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
            )) if !self.checks_name => Ok(ServerCertVerified::assertion()),
            result => result,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.chains.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.chains.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.chains.supported_verify_schemes()
    }
}
