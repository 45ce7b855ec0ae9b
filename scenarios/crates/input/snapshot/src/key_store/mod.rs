//! Reads keystores and truststores as Kafka's `DefaultSslEngineFactory` does: in JKS, PKCS12 or PEM
//! format, from files or inline in the config.

use std::collections::BTreeMap;

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use crate::Error;

#[cfg(feature = "java-key-stores")]
mod java;

const JKS_MAGIC: [u8; 4] = [0xfe, 0xed, 0xfe, 0xed];
/// The first byte of a PKCS12 file.
const DER_SEQUENCE: u8 = 0x30;

/// Whether a store holds our own key, or the certificates that we trust.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StoreKind {
    Keystore,
    Truststore,
}

/// The content of a keystore or truststore.
#[derive(Default)]
pub struct KeyStore {
    /// The certificates. If there is a key, they are its certificate chain.
    pub certificates: Vec<CertificateDer<'static>>,
    pub key: Option<PrivateKeyDer<'static>>,
}

impl KeyStore {
    /// Reads a store. Like Java, this detects the format from the content. Returns `None` if no
    /// such store is configured.
    ///
    /// # Errors
    /// Fails if the store cannot be read or opened.
    pub fn read(
        kind: StoreKind,
        settings: &BTreeMap<String, String>,
    ) -> Result<Option<Self>, Error> {
        let prefix = match kind {
            StoreKind::Keystore => "keystore",
            StoreKind::Truststore => "truststore",
        };
        let setting = |key: &str| settings.get(&format!("ssl.{prefix}.{key}")).map(String::as_str);

        let inline: String =
            ["certificates", "certificate.chain", "key"].into_iter().filter_map(setting).collect();
        let (name, bytes) = match setting("location") {
            Some(path) => (
                path,
                std::fs::read(path).map_err(|error| {
                    Error::without_help(format!("cannot read `{path}`: {error}"))
                })?,
            ),
            None if inline.is_empty() => return Ok(None),
            None => (prefix, with_line_breaks(&inline).into()),
        };

        let store = if bytes.starts_with(&JKS_MAGIC) || bytes.starts_with(&[DER_SEQUENCE]) {
            #[cfg(not(feature = "java-key-stores"))]
            return Err(Error::new(
                format!("cannot open `{name}`: this build reads only PEM files"),
                "for JKS and PKCS12, build or install it with `--all-features`",
            ));
            #[cfg(feature = "java-key-stores")]
            {
                let password = setting("password").unwrap_or_default();
                let key_password =
                    settings.get("ssl.key.password").map_or(password, String::as_str);
                java::read(&bytes, password, key_password, kind)
            }
        } else {
            Self::of_pem(&bytes)
        };

        let help = format!(
            "check `ssl.{prefix}.password`; an encrypted PEM key must be converted to a PKCS12 file"
        );
        store.map(Some).map_err(|error| Error::new(format!("cannot open `{name}`: {error}"), &help))
    }

    fn of_pem(bytes: &[u8]) -> Result<Self, String> {
        if bytes.windows(9).any(|word| word == b"ENCRYPTED") {
            return Err("the private key is encrypted".to_owned());
        }
        // Discard the parser's error, because it quotes the input, which may contain a private key.
        let certificates = CertificateDer::pem_slice_iter(bytes)
            .collect::<Result<_, _>>()
            .map_err(|_| "invalid PEM")?;
        Ok(Self { certificates, key: PrivateKeyDer::from_pem_slice(bytes).ok() })
    }
}

/// Restores line breaks: a properties value is a single line, but PEM markers must be on their own
/// lines.
fn with_line_breaks(pem: &str) -> String {
    let mut lines = String::new();
    // Base64 data and markers alternate.
    for (index, part) in pem.split("-----").enumerate() {
        if index % 2 == 0 {
            lines.extend(part.split_whitespace());
        } else {
            lines.push_str(&format!("-----{part}-----"));
        }
        lines.push('\n');
    }
    lines
}
