//! Kafka's own settings for TLS and SASL, as far as `up` has them. They hold for all listeners of
//! clients, also if they begin with `listener.name.NAME.`. No broker gets them, so that none can
//! tell a secret.

use std::collections::BTreeMap;

use super::error::UpError;
use super::sasl::MECHANISMS;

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

/// `SslClientAuth`
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub enum SslClientAuth {
    #[default]
    None,
    Requested,
    Required,
}

#[derive(Default)]
pub struct SecuritySettings {
    /// By their keys without a listener.
    pub ssl: BTreeMap<String, String>,
    pub client_auth: SslClientAuth,
    /// Names and passwords.
    pub users: Vec<(String, String)>,
    /// `None` for all.
    pub mechanisms: Option<Vec<&'static str>>,
}

/// The key without the prefixes of a listener and of a mechanism, if it is about TLS or SASL.
fn security_key(key: &str) -> Option<&str> {
    let of_listener = key.strip_prefix("listener.name.").and_then(|rest| rest.split_once('.'));
    let key = of_listener.map_or(key, |(_, key)| key);
    if key.ends_with(JAAS_CONFIG) {
        return Some(JAAS_CONFIG);
    }
    (key.starts_with("ssl.") || key.starts_with("sasl.")).then_some(key)
}

pub fn is_security_key(key: &str) -> bool {
    security_key(key).is_some()
}

impl SecuritySettings {
    /// From those lines of `--set` that are about TLS or SASL. `has_users` tells of `--user`.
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
                    let help = format!("it has {ENABLED_MECHANISMS}, {JAAS_CONFIG}, {keys}");
                    return Err(UpError::new(format!("`up` does not have `{key}`"), help));
                }
            }
        }
        let has_users = has_users || !settings.users.is_empty();
        let is_sasl = |key: &str| security_key(key).is_some_and(|key| key.starts_with("sasl."));
        if !has_users && lines.iter().any(|(key, _)| is_sasl(key)) {
            let help = format!("give --user, or `user_NAME=\"PASSWORD\"` in `{JAAS_CONFIG}`");
            return Err(UpError::new("SASL has no users", help));
        }
        // KIP-684
        let is_of_listener = |key: &str| key != CLIENT_AUTH && key.ends_with(CLIENT_AUTH);
        if has_users
            && settings.client_auth != SslClientAuth::None
            && !lines.iter().any(|(key, _)| is_of_listener(key))
        {
            let help = format!("write `listener.name.sasl_ssl.{CLIENT_AUTH}`");
            return Err(UpError::new(format!("with SASL, Kafka ignores `{CLIENT_AUTH}`"), help));
        }
        Ok(settings)
    }

    /// `PlainServerCallbackHandler`. The other options of a module are for the broker's own login.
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
            let help = "all listeners of `up` have the same TLS";
            return Err(UpError::new(format!("`{key}` has two values"), help));
        }
        if key == CLIENT_AUTH {
            self.client_auth = match value {
                "none" => SslClientAuth::None,
                "requested" => SslClientAuth::Requested,
                "required" => SslClientAuth::Required,
                _ => return Err(format!("`{key}` is required, requested or none").into()),
            };
        }
        Ok(())
    }
}

fn parse_mechanisms(list: &str) -> Result<Vec<&'static str>, UpError> {
    let parse = |name: &str| {
        MECHANISMS.into_iter().find(|known| *known == name).ok_or_else(|| {
            let help = format!("it has {}", MECHANISMS.join(", "));
            UpError::new(format!("`up` does not have the mechanism `{name}`"), help)
        })
    };
    list.split(',').map(str::trim).map(parse).collect()
}
