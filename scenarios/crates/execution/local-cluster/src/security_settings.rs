//! The Kafka TLS and SASL configs that `up` supports. They apply to all client listeners, even with
//! a `listener.name.NAME.` prefix. They are not passed to the brokers, so no broker can expose a
//! secret.

use std::collections::BTreeMap;

use crate::error::UpError;
use crate::sasl::MECHANISMS;

const CLIENT_AUTH: &str = "ssl.client.auth";
const ENABLED_MECHANISMS: &str = "sasl.enabled.mechanisms";
const JAAS_CONFIG: &str = "sasl.jaas.config";

const SSL_KEYS: [&str; 11] = [
    CLIENT_AUTH,
    "ssl.key.password",
    "ssl.keystore.certificate.chain",
    "ssl.keystore.key",
    "ssl.keystore.location",
    "ssl.keystore.password",
    "ssl.keystore.type",
    "ssl.truststore.certificates",
    "ssl.truststore.location",
    "ssl.truststore.password",
    "ssl.truststore.type",
];

/// The value of `ssl.client.auth` (Kafka's `SslClientAuth`).
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub enum SslClientAuth {
    #[default]
    None,
    Requested,
    Required,
}

#[derive(Default)]
pub struct SecuritySettings {
    /// TLS configs, keyed by name without the listener prefix.
    pub ssl: BTreeMap<String, String>,
    pub client_auth: SslClientAuth,
    /// Pairs of user name and password.
    pub users: Vec<(String, String)>,
    /// The enabled SASL mechanisms, or `None` to enable all.
    pub mechanisms: Option<Vec<&'static str>>,
}

/// Strips the listener and mechanism prefixes from a TLS or SASL key. Returns `None` for other
/// keys.
fn security_key(key: &str) -> Option<&str> {
    let listener_and_key = key.strip_prefix("listener.name.").and_then(|rest| rest.split_once('.'));
    let key = listener_and_key.map_or(key, |(_, key)| key);
    if key.ends_with(JAAS_CONFIG) {
        return Some(JAAS_CONFIG);
    }
    if key.starts_with("ssl.") || key.starts_with("sasl.") { Some(key) } else { None }
}

pub fn is_security_key(key: &str) -> bool {
    security_key(key).is_some()
}

impl SecuritySettings {
    /// Parses the TLS and SASL configs among the `--set` values. `has_users` says whether `--user`
    /// was given.
    pub fn parse(lines: &[(String, String)], has_users: bool) -> Result<Self, UpError> {
        let mut settings = Self::default();
        for (key, value) in lines {
            match security_key(key) {
                None => {}
                Some(ENABLED_MECHANISMS) => settings.mechanisms = Some(parse_mechanisms(value)?),
                Some(JAAS_CONFIG) => settings.add_users(value)?,
                Some(key) if SSL_KEYS.contains(&key) => settings.add_ssl_setting(key, value)?,
                Some(_) => {
                    let keys = SSL_KEYS.join(", ");
                    let help = format!(
                        "supported security configs: {ENABLED_MECHANISMS}, {JAAS_CONFIG}, {keys}"
                    );
                    return Err(UpError::new(format!("`up` does not support `{key}`"), help));
                }
            }
        }

        let has_users = has_users || !settings.users.is_empty();
        let has_sasl = lines
            .iter()
            .filter_map(|(key, _)| security_key(key))
            .any(|key| key.starts_with("sasl."));
        if has_sasl && !has_users {
            let help = format!("pass --user, or add `user_NAME=\"PASSWORD\"` to `{JAAS_CONFIG}`");
            return Err(UpError::new("SASL is configured without users", help));
        }

        // SASL listeners honour `ssl.client.auth` only with a listener prefix (KIP-684).
        let is_per_listener =
            lines.iter().any(|(key, _)| key != CLIENT_AUTH && key.ends_with(CLIENT_AUTH));
        if has_users && settings.client_auth != SslClientAuth::None && !is_per_listener {
            let help = format!("use `listener.name.sasl_ssl.{CLIENT_AUTH}`");
            return Err(UpError::new(format!("with SASL, Kafka ignores `{CLIENT_AUTH}`"), help));
        }
        Ok(settings)
    }

    /// Adds the `user_NAME` options of a JAAS config, as `PlainServerCallbackHandler` does. The
    /// other options configure the broker's own credentials, and are ignored.
    fn add_users(&mut self, jaas_config: &str) -> Result<(), UpError> {
        for (option, password) in snapshot::jaas_options(jaas_config) {
            let Some(name) = option.strip_prefix("user_") else { continue };
            if name.is_empty() || password.is_empty() {
                return Err(format!("a user in `{JAAS_CONFIG}` has no name or no password").into());
            }
            self.users.push((name.to_owned(), password));
        }
        Ok(())
    }

    fn add_ssl_setting(&mut self, key: &str, value: &str) -> Result<(), UpError> {
        let earlier = self.ssl.insert(key.to_owned(), value.to_owned());
        if earlier.is_some_and(|earlier| earlier != value) {
            let help = "all listeners share one TLS configuration";
            return Err(UpError::new(format!("`{key}` has conflicting values"), help));
        }
        if key == CLIENT_AUTH {
            self.client_auth = match value {
                "none" => SslClientAuth::None,
                "requested" => SslClientAuth::Requested,
                "required" => SslClientAuth::Required,
                _ => {
                    return Err(format!("`{key}` must be `required`, `requested` or `none`").into());
                }
            };
        }
        Ok(())
    }
}

fn parse_mechanisms(list: &str) -> Result<Vec<&'static str>, UpError> {
    let mut mechanisms = Vec::new();
    for name in list.split(',').map(str::trim) {
        let Some(mechanism) = MECHANISMS.into_iter().find(|supported| *supported == name) else {
            let message = format!("`up` does not support the SASL mechanism `{name}`");
            let help = format!("supported mechanisms: {}", MECHANISMS.join(", "));
            return Err(UpError::new(message, help));
        };
        mechanisms.push(mechanism);
    }
    Ok(mechanisms)
}
