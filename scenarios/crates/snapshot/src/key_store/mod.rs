//! The stores of Kafka's `DefaultSslEngineFactory`: in JKS, PKCS12 or PEM, in files or in the
//! settings themselves.

use std::collections::BTreeMap;

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use crate::Error;

#[cfg(feature = "java-key-stores")]
mod java;

const JKS_MAGIC: [u8; 4] = [0xfe, 0xed, 0xfe, 0xed];
/// The first byte of a PKCS12 file.
const DER_SEQUENCE: u8 = 0x30;

/// The content of a keystore or truststore.
#[derive(Default)]
pub struct KeyStore {
    /// With a key, its chain.
    pub certificates: Vec<CertificateDer<'static>>,
    pub key: Option<PrivateKeyDer<'static>>,
}

impl KeyStore {
    /// `kind` is `keystore` or `truststore`. Like Java, it tells the format by the content.
    /// `None` if the settings have no such store.
    ///
    /// # Errors
    /// It cannot be read or opened.
    pub fn read(kind: &str, settings: &BTreeMap<String, String>) -> Result<Option<Self>, Error> {
        let setting = |key: &str| settings.get(&format!("ssl.{kind}.{key}")).map(String::as_str);
        let inline: String =
            ["certificates", "certificate.chain", "key"].into_iter().filter_map(setting).collect();
        let (name, bytes) = match setting("location") {
            Some(path) => (
                path,
                std::fs::read(path)
                    .map_err(|error| Error::new(format!("cannot read `{path}`: {error}"), ""))?,
            ),
            None if inline.is_empty() => return Ok(None),
            None => (kind, with_line_breaks(&inline).into()),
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
            "see `ssl.{kind}.password`; an encrypted key in PEM has to go into a PKCS12 file"
        );
        store.map(Some).map_err(|error| Error::new(format!("cannot open `{name}`: {error}"), &help))
    }

    fn of_pem(bytes: &[u8]) -> Result<Self, String> {
        if bytes.windows(9).any(|word| word == b"ENCRYPTED") {
            return Err("its key is encrypted".to_owned());
        }
        // The parser's errors quote the text, which may be a key.
        let certificates = CertificateDer::pem_slice_iter(bytes)
            .collect::<Result<_, _>>()
            .map_err(|_| "it is not valid PEM")?;
        Ok(Self { certificates, key: PrivateKeyDer::from_pem_slice(bytes).ok() })
    }
}

/// A value in a properties file is one line, and PEM needs its markers on lines of their own.
fn with_line_breaks(pem: &str) -> String {
    let line = |(index, part): (usize, &str)| match index % 2 {
        0 => part.split_whitespace().collect::<String>() + "\n",
        _ => format!("-----{part}-----\n"),
    };
    pem.split("-----").enumerate().map(line).collect()
}
