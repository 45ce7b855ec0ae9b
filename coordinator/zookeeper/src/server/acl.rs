//! Access control lists (ACLs) and client identities.
//!
//! Every client has an `ip` identity, which holds its host name. `digest` is the only supported
//! authentication scheme; SASL and TLS certificates are not simulated. An `ip` ACL entry matches a
//! host name or an IPv4 address range such as `10.0.0.0/8`.

use std::sync::Arc;

use base64::prelude::{BASE64_STANDARD, Engine};
use machine::SortedSet;
use sha1::{Digest, Sha1};

use crate::error_code;
use crate::txn::{Acl, Identity};

/// The permissions in [`Acl::perms`] (`ZooDefs.Perms`).
pub mod perms {
    pub const READ: i32 = 1;
    pub const WRITE: i32 = 2;
    pub const CREATE: i32 = 4;
    pub const DELETE: i32 = 8;
    pub const ADMIN: i32 = 16;
}

/// Checks that a client with these identities has at least one of the permissions. An empty ACL
/// allows everything (`PrepRequestProcessor.checkACL`).
///
/// # Errors
/// [`error_code::NO_AUTH`]
pub fn check_acl(acl: &[Acl], permissions: i32, identities: &[Identity]) -> Result<(), i32> {
    let allows = |entry: &Acl| {
        let is_anyone = &*entry.scheme == "world" && &*entry.id == "anyone";
        let is_client = || identities.iter().any(|identity| is_identity(entry, identity));
        entry.perms & permissions != 0 && (is_anyone || is_client())
    };
    if acl.is_empty() || acl.iter().any(allows) { Ok(()) } else { Err(error_code::NO_AUTH) }
}

fn is_identity(entry: &Acl, identity: &Identity) -> bool {
    entry.scheme == identity.scheme
        && (entry.id == identity.id
            || (&*entry.scheme == "ip" && is_in_range(&identity.id, &entry.id) == Some(true)))
}

/// `IPAuthenticationProvider.matches`
fn is_in_range(address: &str, range: &str) -> Option<bool> {
    let (network, prefix_bits) = range.split_once('/')?;
    let bits = |address: &str| address.parse().map(core::net::Ipv4Addr::to_bits).ok();
    Some((bits(address)? ^ bits(network)?).leading_zeros() >= prefix_bits.parse().ok()?)
}

/// Removes duplicates, and replaces `auth` with the client's own authenticated identities
/// (`PrepRequestProcessor.fixupACL`).
///
/// # Errors
/// [`error_code::INVALID_ACL`] for an empty or invalid list, and for `auth` without any
/// authentication.
pub fn fixup_acl(acl: &[Acl], identities: &[Identity]) -> Result<Arc<[Acl]>, i32> {
    let mut entries = Vec::with_capacity(acl.len());
    for entry in acl {
        let is_valid = match &*entry.scheme {
            "world" => &*entry.id == "anyone",
            "digest" => entry.id.split(':').count() == 2,
            "ip" => !entry.id.is_empty(),
            "auth" => {
                let own = identities.iter().filter(|identity| &*identity.scheme == "digest");
                let before = entries.len();
                entries.extend(own.cloned().map(|Identity { scheme, id }| Acl {
                    perms: entry.perms,
                    scheme,
                    id,
                }));
                if entries.len() > before {
                    continue;
                }
                false
            }
            _ => false,
        };
        if !is_valid {
            return Err(error_code::INVALID_ACL);
        }
        entries.push(entry.clone());
    }
    if entries.is_empty() {
        return Err(error_code::INVALID_ACL);
    }
    let mut seen = SortedSet::new();
    entries.retain(|entry| seen.insert(entry.clone()));
    Ok(entries.into())
}

/// Masks the password digests in an ACL, for a client that has READ but not ADMIN permission
/// (ZOOKEEPER-1392).
pub fn mask_digests(acl: &[Acl]) -> Arc<[Acl]> {
    let masked = acl.iter().map(|entry| {
        let user = if &*entry.scheme == "digest" { entry.id.split(':').next() } else { None };
        let id = user.map_or(entry.id.clone(), |user| format!("{user}:x").into());
        Acl { id, ..entry.clone() }
    });
    masked.collect()
}

/// The identity of a client that sends these credentials; `None` if they are not accepted.
pub fn authenticate(scheme: &str, credentials: &[u8], host: &Arc<str>) -> Option<Identity> {
    let id = match scheme {
        "digest" => generate_digest(credentials).into(),
        "ip" => host.clone(),
        _ => return None,
    };
    Some(Identity { scheme: scheme.into(), id })
}

/// Converts `user:password` to the form used in ACLs: the user name, and the Base64-encoded SHA-1
/// of the whole string (`DigestAuthenticationProvider.generateDigest`).
pub fn generate_digest(user_and_password: &[u8]) -> String {
    let user = user_and_password.split(|byte| *byte == b':').next().unwrap_or_default();
    let digest = BASE64_STANDARD.encode(Sha1::digest(user_and_password));
    format!("{}:{digest}", String::from_utf8_lossy(user))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digests_match_zookeeper() {
        // The superDigest example from the ZooKeeper documentation.
        assert_eq!(generate_digest(b"super:test"), "super:D/InIHSb7yEEbrWz8b9l71RjZJU=");
    }

    #[test]
    fn auth_scheme_expands_to_the_client_identities() {
        let acl = [Acl { perms: 31, scheme: "auth".into(), id: "".into() }];
        assert_eq!(fixup_acl(&acl, &[]), Err(error_code::INVALID_ACL));
        let host = "client".into();
        let known: Vec<_> = ["digest", "ip"]
            .iter()
            .filter_map(|scheme| authenticate(scheme, b"super:test", &host))
            .collect();
        let own = fixup_acl(&acl, &known).expect("the client is authenticated");
        assert_eq!(own.len(), 1);
        assert_eq!(check_acl(&own, perms::READ, &known), Ok(()));
        assert_eq!(check_acl(&own, perms::READ, &known[1..]), Err(error_code::NO_AUTH));
        assert_eq!(&*mask_digests(&own)[0].id, "super:x");
    }
}
