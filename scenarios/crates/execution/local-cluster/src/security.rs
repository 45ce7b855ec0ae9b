//! TLS and SASL for `up` and `test`: generates the certificates and the client config files.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use application::security::{CA_FILE, TlsAcceptor, TlsServer};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use broker::sasl::SaslProvider;
use bytes::Bytes;
use clap::Args;
use import::properties::format_entry;
use kafka_wire::release::KafkaRelease;
use live::TlsSession;
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, ExtendedKeyUsagePurpose, IsCa,
    KeyPair, KeyUsagePurpose,
};
use rustls::pki_types::PrivatePkcs8KeyDer;
use rustls::pki_types::pem::PemObject;
use rustls::server::{WantsServerCert, WebPkiClientVerifier};
use rustls::{ConfigBuilder, RootCertStore, ServerConfig};
use scenario::application::Application;
use scenario::application_secrets::expand_variables;
use snapshot::{KeyStore, StoreKind};

use crate::error::UpError;
use crate::registry::write_private_file;
use crate::sasl::{MECHANISMS, Users};
use crate::security_settings::{SecuritySettings, SslClientAuth};

#[derive(Args, Debug)]
pub struct SecurityArgs {
    /// Require TLS on the broker listeners. The CA certificate is written to the data directory
    #[arg(long)]
    tls: bool,
    /// Add a user, and require SASL authentication with PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512. Can
    /// be repeated
    #[arg(long = "user", value_name = "NAME:PASSWORD", value_parser = parse_user)]
    users: Vec<(String, String)>,
}

fn parse_user(text: &str) -> Result<(String, String), String> {
    let (name, password) = text.split_once(':').unwrap_or_default();
    if name.is_empty() || password.is_empty() || text.contains(char::is_control) {
        return Err("expected NAME:PASSWORD, such as alice:secret".to_owned());
    }
    Ok((name.to_owned(), password.to_owned()))
}

const CA_KEY_FILE: &str = "ca.key";
/// All files that this module writes to the data directory.
pub const FILES: [&str; 4] = [CA_FILE, CA_KEY_FILE, "java.properties", "librdkafka.properties"];

impl SecurityArgs {
    /// Combines the command-line options with the Kafka security configs passed with `--set`.
    pub fn resolve(&self, lines: &[(String, String)]) -> Result<Security, UpError> {
        let settings = SecuritySettings::parse(lines, !self.users.is_empty())?;
        let key_store = read_store(StoreKind::Keystore, &settings)?;
        if key_store.is_none() && !settings.ssl.is_empty() && !self.tls {
            return Err(UpError::new(
                "TLS is configured without a key",
                "pass --tls, or set `ssl.keystore.location`",
            ));
        }

        let builder = config_builder(&settings)?;
        let tls = match key_store {
            Some(KeyStore { certificates, key }) => {
                let key = key.ok_or("the keystore has no private key")?;
                let config = builder.with_single_cert(certificates, key);
                let config = config.map_err(|error| format!("cannot use the keystore: {error}"))?;
                Some(Tls::FromKeyStore(Arc::new(config)))
            }
            None if self.tls => Some(Tls::Generated(builder)),
            None => None,
        };

        Ok(Security {
            tls,
            users: [&self.users[..], &settings.users].concat(),
            mechanisms: settings.mechanisms.unwrap_or(MECHANISMS.to_vec()),
        })
    }
}

pub struct Security {
    tls: Option<Tls>,
    /// Pairs of user name and password.
    users: Vec<(String, String)>,
    /// The enabled SASL mechanisms. Never empty.
    mechanisms: Vec<&'static str>,
}

/// The source of the broker certificate.
enum Tls {
    FromKeyStore(Arc<ServerConfig>),
    Generated(TlsBuilder),
}

type TlsBuilder = ConfigBuilder<ServerConfig, WantsServerCert>;

impl Security {
    pub fn is_enabled(&self) -> bool {
        self.tls.is_some() || !self.users.is_empty()
    }

    /// The value of `security.protocol`.
    pub fn protocol(&self) -> &'static str {
        match (self.users.is_empty(), self.tls.is_some()) {
            (true, false) => "PLAINTEXT",
            (true, true) => "SSL",
            (false, false) => "SASL_PLAINTEXT",
            (false, true) => "SASL_SSL",
        }
    }

    pub fn sasl_provider(&self, release: &KafkaRelease) -> Option<Arc<dyn SaslProvider>> {
        if self.users.is_empty() {
            return None;
        }
        Some(Arc::new(Users::new(&self.users, &self.mechanisms, release)))
    }

    /// Returns the broker TLS config. A generated certificate is valid for `hosts` and for
    /// loopback.
    pub fn tls_config(
        &self,
        hosts: Vec<String>,
        directory: &Path,
    ) -> Result<Option<Arc<ServerConfig>>, String> {
        let builder = match &self.tls {
            None => return Ok(None),
            Some(Tls::FromKeyStore(config)) => return Ok(Some(config.clone())),
            Some(Tls::Generated(builder)) => builder.clone(),
        };
        let config =
            certificate_authority(directory).and_then(|ca| server_config(builder, hosts, &ca));
        let config =
            config.map_err(|error| format!("cannot generate the certificates: {error}"))?;
        Ok(Some(Arc::new(config)))
    }

    /// Writes client config files that authenticate as the first user. Returns the label and path
    /// of each file.
    pub fn write_client_files(&self, directory: &Path) -> io::Result<Vec<(&'static str, PathBuf)>> {
        let mut files = Vec::new();
        if !self.is_enabled() {
            return Ok(files);
        }

        let mut java = format!("security.protocol={}\n", self.protocol());
        let mut librdkafka = java.clone();
        if let Some(Tls::Generated(_)) = self.tls {
            let ca = directory.join(CA_FILE);
            let location = format_entry("ssl.truststore.location", &ca.to_string_lossy());
            java += &format!("ssl.truststore.type=PEM\n{location}\n");
            librdkafka += &format!("ssl.ca.location={}\n", ca.display());
            files.push(("ca", ca));
        }

        if let Some((name, password)) = self.users.first() {
            let mechanism = self.mechanisms[0];
            let module = if mechanism == "PLAIN" {
                "plain.PlainLoginModule"
            } else {
                "scram.ScramLoginModule"
            };
            let login = format!(
                "org.apache.kafka.common.security.{module} required username={} password={};",
                jaas_value(name),
                jaas_value(password)
            );
            let jaas_config = format_entry("sasl.jaas.config", &login);
            java += &format!("sasl.mechanism={mechanism}\n{jaas_config}\n");
            librdkafka += &format!(
                "sasl.mechanism={mechanism}\nsasl.username={name}\nsasl.password={password}\n"
            );
        }

        for (kind, text) in [("java", java), ("librdkafka", librdkafka)] {
            let path = directory.join(format!("{kind}.properties"));
            write_private_file(&path, &text)?;
            files.push((kind, path));
        }
        Ok(files)
    }
}

struct ApplicationTls(TlsSession);

impl TlsServer for ApplicationTls {
    fn decrypt(&mut self, received: &[u8]) -> io::Result<Bytes> {
        self.0.decrypt(received)
    }

    fn encrypt(&mut self, plaintext: &[u8]) -> Bytes {
        self.0.encrypt(plaintext);
        self.0.take_output()
    }
}

/// See [`application::security::SecurityFactory`].
pub fn security_for_application(
    application: &Application,
    release: &KafkaRelease,
    directory: &Path,
) -> Result<application::security::Security, String> {
    let users = expand_pairs(&application.process.users, ':')?;
    let configs = expand_pairs(&application.process.security, '=')?;
    let args = SecurityArgs { tls: application.process.has_tls, users };
    let security = args.resolve(&configs).map_err(|UpError { message, help }| match help {
        Some(help) => format!("{message}; {help}"),
        None => message,
    })?;

    let sasl = security.sasl_provider(release);
    let directory = directory.to_owned();
    let tls = security.tls_config(Vec::new(), &directory)?.map(|config| -> TlsAcceptor {
        // The application may connect under any host name, so certificates are generated on demand.
        let by_host = RefCell::new(BTreeMap::from([("localhost".to_owned(), Some(config))]));
        Box::new(move |host| {
            let generate = || security.tls_config(vec![host.to_owned()], &directory).ok()?;
            let config =
                by_host.borrow_mut().entry(host.to_owned()).or_insert_with(generate).clone()?;
            Some(Box::new(ApplicationTls(TlsSession::new(config))))
        })
    });
    Ok(application::security::Security { tls, sasl })
}

/// Expands the environment variables in each entry, and splits it into a name and a value.
fn expand_pairs(entries: &[String], separator: char) -> Result<Vec<(String, String)>, String> {
    let mut pairs = Vec::new();
    for entry in entries {
        let entry = expand_variables(entry).map_err(|name| format!("{name} is not set"))?;
        let (name, value) = entry.split_once(separator).unwrap_or_default();
        pairs.push((name.to_owned(), value.to_owned()));
    }
    Ok(pairs)
}

fn jaas_value(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', r"\\").replace('"', r#"\""#))
}

/// Encodes DER data as PEM (RFC 7468).
fn pem(label: &str, der: &[u8]) -> String {
    // A line has 64 characters of base64.
    const BYTES_PER_LINE: usize = 48;
    let lines: String =
        der.chunks(BYTES_PER_LINE).map(|line| BASE64_STANDARD.encode(line) + "\n").collect();
    format!("-----BEGIN {label}-----\n{lines}-----END {label}-----\n")
}

type AnyError = Box<dyn std::error::Error>;

/// Creates the CA. Its key is kept in the data directory, so clients still trust the cluster after
/// a restart with the same `--data`.
fn certificate_authority(directory: &Path) -> Result<CertifiedIssuer<'static, KeyPair>, AnyError> {
    let key = match cluster::text::read(directory.join(CA_KEY_FILE)) {
        Ok(text) => KeyPair::try_from(&PrivatePkcs8KeyDer::from_pem_slice(text.as_bytes())?)?,
        Err(cluster::text::ReadError::Absent) => KeyPair::generate()?,
        Err(error) => return Err(error.into()),
    };
    write_private_file(&directory.join(CA_KEY_FILE), &pem("PRIVATE KEY", key.serialized_der()))?;
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, "rehearsal up CA");
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    let authority = CertifiedIssuer::self_signed(params, key)?;
    std::fs::write(directory.join(CA_FILE), pem("CERTIFICATE", authority.der()))?;
    Ok(authority)
}

fn server_config(
    builder: TlsBuilder,
    mut hosts: Vec<String>,
    authority: &CertifiedIssuer<'_, KeyPair>,
) -> Result<ServerConfig, AnyError> {
    hosts.extend(["localhost".to_owned(), "127.0.0.1".to_owned()]);
    let mut params = CertificateParams::new(hosts)?;
    params.distinguished_name.push(DnType::CommonName, "rehearsal up");
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    params.use_authority_key_identifier_extension = true;
    let key = KeyPair::generate()?;
    let chain = vec![params.signed_by(&key, authority)?.into()];
    let key = PrivatePkcs8KeyDer::from(key.serialize_der());
    Ok(builder.with_single_cert(chain, key.into())?)
}

fn read_store(kind: StoreKind, settings: &SecuritySettings) -> Result<Option<KeyStore>, UpError> {
    KeyStore::read(kind, &settings.ssl)
        .map_err(|snapshot::Error { message, help }| UpError { message, help })
}

/// Builds the TLS config, except for the broker certificate.
fn config_builder(settings: &SecuritySettings) -> Result<TlsBuilder, UpError> {
    #[allow(
        deprecated,
        reason = "the provider with post-quantum key exchange takes minutes to build"
    )]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let builder = ServerConfig::builder_with_provider(provider.clone());
    let builder = builder
        .with_safe_default_protocol_versions()
        .expect("ring supports the default TLS versions");
    if settings.client_auth == SslClientAuth::None {
        return Ok(builder.with_no_client_auth());
    }

    let Some(trust_store) = read_store(StoreKind::Truststore, settings)? else {
        return Err(UpError::new(
            "TLS client authentication requires a truststore",
            "set `ssl.truststore.location`",
        ));
    };

    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(trust_store.certificates);
    let mut verifier = WebPkiClientVerifier::builder_with_provider(roots.into(), provider);
    if settings.client_auth == SslClientAuth::Requested {
        verifier = verifier.allow_unauthenticated();
    }
    let verifier =
        verifier.build().map_err(|error| format!("cannot use the truststore: {error}"))?;
    Ok(builder.with_client_cert_verifier(verifier))
}
