//! Reads keystores in Java's binary formats, JKS and PKCS12.

use std::fmt::Display;

use p12_keystore::{KeyStoreEntry, Pkcs12ImportPolicy};
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};

use super::{JKS_MAGIC, KeyStore, StoreKind};

/// Reads a store in either format.
pub fn read(
    bytes: &[u8],
    password: &str,
    key_password: &str,
    kind: StoreKind,
) -> Result<KeyStore, String> {
    if bytes.starts_with(&JKS_MAGIC) {
        read_jks(bytes, password, key_password, kind)
    } else {
        read_pkcs12(bytes, password, kind)
    }
}

fn read_jks(
    bytes: &[u8],
    password: &str,
    key_password: &str,
    kind: StoreKind,
) -> Result<KeyStore, String> {
    let mut jks = jks::KeyStore::new();
    match jks.load(bytes, password.as_bytes()) {
        // Without a password, Java does not check the integrity of a store.
        Err(_) if password.is_empty() && !jks.is_empty() => {}
        loaded => loaded.map_err(text)?,
    }

    let mut store = KeyStore::default();
    let mut aliases = jks.aliases();
    aliases.sort();
    for alias in aliases {
        if kind == StoreKind::Keystore && jks.is_private_key_entry(&alias) {
            let entry = jks.get_private_key_entry(&alias, key_password.as_bytes()).map_err(text)?;
            let certificates = entry
                .certificate_chain
                .into_iter()
                .map(|certificate| certificate.content.into())
                .collect();
            return Ok(KeyStore {
                certificates,
                key: Some(PrivatePkcs8KeyDer::from(entry.private_key).into()),
            });
        }
        if let Ok(entry) = jks.get_trusted_certificate_entry(&alias) {
            store.certificates.push(entry.certificate.content.into());
        } else if let Ok(chain) = jks.get_private_key_entry_certificate_chain(&alias) {
            for certificate in chain {
                store.certificates.push(certificate.content.into());
            }
        }
    }
    Ok(store)
}

fn read_pkcs12(bytes: &[u8], password: &str, kind: StoreKind) -> Result<KeyStore, String> {
    let file = p12_keystore::KeyStore::from_pkcs12(bytes, password, Pkcs12ImportPolicy::Relaxed)
        .map_err(text)?;
    if kind == StoreKind::Keystore
        && let Some((_, chain)) = file.private_key_chain()
    {
        let key = PrivatePkcs8KeyDer::from(chain.key().as_der().to_vec());
        return Ok(KeyStore {
            certificates: chain.certs().iter().map(der).collect(),
            key: Some(key.into()),
        });
    }
    let mut store = KeyStore::default();
    for (_, entry) in file.entries() {
        match entry {
            KeyStoreEntry::Certificate(certificate) => store.certificates.push(der(certificate)),
            KeyStoreEntry::PrivateKeyChain(chain) => {
                store.certificates.extend(chain.certs().iter().map(der))
            }
            KeyStoreEntry::Secret(_) => {}
        }
    }
    Ok(store)
}

fn der(certificate: &p12_keystore::Certificate) -> CertificateDer<'static> {
    certificate.as_der().to_vec().into()
}

fn text(error: impl Display) -> String {
    error.to_string()
}
