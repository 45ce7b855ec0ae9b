//! The stores of Kafka's `DefaultSslEngineFactory`: in JKS, PKCS12 or PEM, in files or in the
//! settings themselves.

use std::collections::BTreeMap;
use std::fmt::Display;

use p12_keystore::{KeyStoreEntry, Pkcs12ImportPolicy};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};

use crate::Error;

const JKS_MAGIC: [u8; 4] = [0xfe, 0xed, 0xfe, 0xed];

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
        let password = setting("password").unwrap_or_default();
        let store = if bytes.starts_with(&JKS_MAGIC) {
            Self::of_jks(
                &bytes,
                password,
                settings.get("ssl.key.password").map_or(password, String::as_str),
                kind,
            )
        } else if bytes.starts_with(&[0x30]) {
            Self::of_pkcs12(&bytes, password, kind)
        } else {
            Self::of_pem(&bytes)
        };
        let help = format!(
            "see `ssl.{kind}.password`; an encrypted key in PEM has to go into a PKCS12 file"
        );
        store.map(Some).map_err(|error| Error::new(format!("cannot open `{name}`: {error}"), &help))
    }

    fn of_jks(
        bytes: &[u8],
        password: &str,
        key_password: &str,
        kind: &str,
    ) -> Result<Self, String> {
        let mut jks = jks::KeyStore::new();
        match jks.load(bytes, password.as_bytes()) {
            // Without a password, Java does not check the integrity of a store.
            Err(_) if password.is_empty() && !jks.is_empty() => {}
            loaded => loaded.map_err(text)?,
        }
        let mut store = Self::default();
        let mut aliases = jks.aliases();
        aliases.sort();
        for alias in aliases {
            if kind == "keystore" && jks.is_private_key_entry(&alias) {
                let entry =
                    jks.get_private_key_entry(&alias, key_password.as_bytes()).map_err(text)?;
                let certificates =
                    entry.certificate_chain.into_iter().map(|one| one.content.into()).collect();
                return Ok(Self {
                    certificates,
                    key: Some(PrivatePkcs8KeyDer::from(entry.private_key).into()),
                });
            }
            let trusted =
                jks.get_trusted_certificate_entry(&alias).map(|entry| vec![entry.certificate]);
            let own = trusted.or_else(|_| jks.get_private_key_entry_certificate_chain(&alias));
            store.certificates.extend(own.into_iter().flatten().map(|one| one.content.into()));
        }
        Ok(store)
    }

    fn of_pkcs12(bytes: &[u8], password: &str, kind: &str) -> Result<Self, String> {
        let file =
            p12_keystore::KeyStore::from_pkcs12(bytes, password, Pkcs12ImportPolicy::Relaxed)
                .map_err(text)?;
        let der = |certificate: &p12_keystore::Certificate| certificate.as_der().to_vec().into();
        if let ("keystore", Some((_, chain))) = (kind, file.private_key_chain()) {
            let key = PrivatePkcs8KeyDer::from(chain.key().as_der().to_vec());
            return Ok(Self {
                certificates: chain.certs().iter().map(der).collect(),
                key: Some(key.into()),
            });
        }
        let mut store = Self::default();
        for (_, entry) in file.entries() {
            match entry {
                KeyStoreEntry::Certificate(certificate) => {
                    store.certificates.push(der(certificate))
                }
                KeyStoreEntry::PrivateKeyChain(chain) => {
                    store.certificates.extend(chain.certs().iter().map(der))
                }
                KeyStoreEntry::Secret(_) => {}
            }
        }
        Ok(store)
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

fn text(error: impl Display) -> String {
    error.to_string()
}
