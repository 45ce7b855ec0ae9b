//! Parses the properties file that Kafka's tools accept with `--command-config`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use import::properties;

use crate::{Error, TOOLS_HELP, tls};

const MECHANISMS: [&str; 3] = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"];
const DEFAULT_REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// The settings for connecting to brokers. Defaults to PLAINTEXT.
#[derive(Clone)]
pub struct ClientConfig {
    pub(crate) tls: Option<Arc<rustls::ClientConfig>>,
    pub(crate) login: Option<Login>,
    /// `request.timeout.ms`
    pub(crate) timeout: Duration,
    /// The keystore and truststore files that the properties refer to.
    pub store_files: Vec<PathBuf>,
}

#[derive(Clone)]
pub(crate) struct Login {
    pub mechanism: String,
    pub username: String,
    pub password: String,
}

impl Default for ClientConfig {
    fn default() -> Self {
        Self { tls: None, login: None, timeout: DEFAULT_REQUEST_TIMEOUT, store_files: Vec::new() }
    }
}

impl ClientConfig {
    /// # Errors
    /// Fails if the file or one of its stores cannot be read, or if it specifies an unsupported
    /// authentication mechanism.
    pub fn read(path: &Path) -> Result<Self, Error> {
        let text = cluster::text::read(path).map_err(|error| {
            Error::without_help(format!("cannot read `{}`: {error}", path.display()))
        })?;
        Self::parse(&text)
    }

    /// # Errors
    /// See [`ClientConfig::read`].
    pub fn parse(text: &str) -> Result<Self, Error> {
        let settings: BTreeMap<String, String> = properties::parse(text)
            .into_iter()
            .map(|entry| (entry.key.trim().to_owned(), entry.value.trim().to_owned()))
            .collect();
        let protocol = settings
            .get("security.protocol")
            .map_or("PLAINTEXT".to_owned(), |protocol| protocol.to_uppercase());
        if !["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"].contains(&&*protocol) {
            let help = "use PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL";
            return Err(Error::new(format!("unknown `security.protocol`: `{protocol}`"), help));
        }
        let store_files = ["ssl.keystore.location", "ssl.truststore.location"]
            .into_iter()
            .filter_map(|key| settings.get(key))
            .map(PathBuf::from)
            .collect();
        let mut config = Self { store_files, ..Self::default() };
        if protocol.starts_with("SASL") {
            config.login = Some(Login::of(&settings)?);
        }
        if protocol.ends_with("SSL") {
            config.tls = Some(Arc::new(tls::client_config(&settings)?));
        }
        if let Some(Ok(ms @ 1..)) = settings.get("request.timeout.ms").map(|ms| ms.parse()) {
            config.timeout = Duration::from_millis(ms);
        }
        Ok(config)
    }
}

impl Login {
    fn of(settings: &BTreeMap<String, String>) -> Result<Self, Error> {
        let mechanism = settings.get("sasl.mechanism").map_or("GSSAPI", String::as_str);
        if !MECHANISMS.contains(&mechanism) {
            let message =
                format!("SASL mechanism {mechanism} is not supported, only PLAIN and SCRAM are");
            return Err(Error::new(message, TOOLS_HELP));
        }
        let jaas = settings.get("sasl.jaas.config").map_or("", String::as_str);
        let mut options = jaas_options(jaas);
        let (Some(username), Some(password)) =
            (options.remove("username"), options.remove("password"))
        else {
            let help =
                "set `sasl.jaas.config=…LoginModule required username=\"…\" password=\"…\";`";
            return Err(Error::new("`sasl.jaas.config` is missing the username or password", help));
        };
        Ok(Self { mechanism: mechanism.to_owned(), username, password })
    }
}

/// Parses a login module's `name="value"` options in the same way as Java's `StreamTokenizer` does
/// for `JaasConfig`.
pub fn jaas_options(config: &str) -> BTreeMap<String, String> {
    let mut tokens: Vec<String> = Vec::new();
    let mut letters = config.chars().peekable();
    while let Some(first) = letters.next() {
        let mut token = String::new();
        if matches!(first, '"' | '\'') {
            while let Some(letter) = letters.next()
                && letter != first
            {
                if letter != '\\' {
                    token.push(letter);
                } else if let Some(escaped) = letters.next() {
                    token.push(escaped);
                }
            }
        } else if first.is_whitespace() || matches!(first, '=' | ';') {
            continue;
        } else {
            token.push(first);
            while let Some(letter) =
                letters.next_if(|letter| !letter.is_whitespace() && !"=;".contains(*letter))
            {
                token.push(letter);
            }
        }
        tokens.push(token);
    }

    // Skip the module name and `required`.
    tokens.as_chunks().0.iter().skip(1).map(|[key, value]| (key.clone(), value.clone())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_may_contain_anything() {
        let config =
            r#"x.ScramLoginModule required password="a \"username\"=b;" username = 'ann';"#;
        assert_eq!(jaas_options(config)["username"], "ann");
        assert_eq!(jaas_options(config)["password"], r#"a "username"=b;"#);
        assert_eq!(jaas_options("x.PlainLoginModule required username=ann;").get("password"), None);
    }

    #[test]
    fn an_unsupported_mechanism_is_named_along_with_the_alternative() {
        let refused = ClientConfig::parse("security.protocol=SASL_SSL\nsasl.mechanism=AWS_MSK_IAM");
        let error = refused.err().expect("the mechanism is rejected");
        assert!(error.message.contains("AWS_MSK_IAM"));
        assert!(error.help.is_some_and(|help| help.contains("kafka-topics")));
    }
}
