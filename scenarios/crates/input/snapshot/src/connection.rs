//! A blocking connection to a broker, with TLS and SASL if configured. Each request uses the
//! highest version that both sides support.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::time::Duration;

use bytes::Bytes;
use kafka_wire::messages::{self as m, ApiVersionsResponse, StrBytes};
use kafka_wire::{ApiRequest, error};
use rsasl::prelude::{Mechname, SASLClient, SASLConfig, State};
use rustls::pki_types::ServerName;

use crate::Error;
use crate::client_config::{ClientConfig, Login};

const CLIENT_ID: &str = "rehearsal-snapshot";
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum response size, large enough for the metadata of a million partitions.
const RESPONSE_BYTES_MAX: u32 = 200 << 20;
const PROTOCOL_HELP: &str =
    "if this port needs TLS or SASL, set `security.protocol` in the --command-config file";

/// Java accepts two kinds of certificates that rustls does not, whatever the truststore contains.
fn help_for(error: &str) -> &'static str {
    if error.contains("UnsupportedCertVersion") {
        "X.509 version 1 certificates are not supported; pass the output of `kafka-topics \
         --describe` and `kafka-configs --describe` to `what-if` instead of a snapshot"
    } else if error.contains("not valid for any names") {
        "the certificate has no subject alternative name, and its CN is not checked; pass the \
         output of `kafka-topics --describe` and `kafka-configs --describe` to `what-if` instead \
         of a snapshot"
    } else if error.contains("certificate") {
        "check `ssl.truststore.location` and `ssl.keystore.location`"
    } else {
        PROTOCOL_HELP
    }
}

trait Stream: Read + Write {}

impl<S: Read + Write> Stream for S {}

pub(crate) struct Connection {
    address: String,
    stream: Box<dyn Stream>,
    correlation_id: i32,
    /// The broker's supported API versions and its cluster's features.
    pub versions: ApiVersionsResponse,
}

/// Kafka's name for an error code; `None` for no error.
pub(crate) fn error_name(code: i16) -> Option<String> {
    if code == error::NONE { None } else { Some(error::name(code).into_owned()) }
}

fn connect(address: &str, config: &ClientConfig) -> io::Result<Box<dyn Stream>> {
    let mut attempt = Err(ErrorKind::NotFound.into());
    for candidate in address.to_socket_addrs()? {
        attempt = TcpStream::connect_timeout(&candidate, CONNECT_TIMEOUT.min(config.timeout));
        if attempt.is_ok() {
            break;
        }
    }
    let stream = attempt?;
    stream.set_read_timeout(Some(config.timeout))?;
    stream.set_write_timeout(Some(config.timeout))?;
    let Some(tls) = &config.tls else { return Ok(Box::new(stream)) };
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']']);
    let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
    let client = rustls::ClientConnection::new(tls.clone(), name).map_err(io::Error::other)?;
    Ok(Box::new(rustls::StreamOwned::new(client, stream)))
}

impl Connection {
    pub fn open(address: &str, config: &ClientConfig) -> Result<Self, Error> {
        let stream = connect(address, config).map_err(|error| {
            Error::without_help(format!("cannot connect to {address}: {error}"))
        })?;
        let mut connection = Self {
            address: address.to_owned(),
            stream,
            correlation_id: 0,
            versions: ApiVersionsResponse::default(),
        };
        // Every broker supports version 0, but only later versions report features.
        connection.versions = connection.exchange(&m::ApiVersionsRequest::default(), 0)?;
        if let Some(login) = &config.login {
            connection.log_in(login)?;
        }
        if let Some(version @ 3..) = connection.version_of::<m::ApiVersionsRequest>() {
            let request = m::ApiVersionsRequest::default()
                .with_client_software_name("rehearsal".into())
                .with_client_software_version(env!("CARGO_PKG_VERSION").into());
            connection.versions = connection.exchange(&request, version)?;
        }
        Ok(connection)
    }

    /// The highest version of this request that both sides support, or `None` if there is none.
    pub fn version_of<R: ApiRequest>(&self) -> Option<i16> {
        let theirs = self.versions.api_keys.iter().find(|api| api.api_key == R::API.key())?;
        let version = theirs.max_version.min(R::API.highest_version());
        if version >= theirs.min_version { Some(version) } else { None }
    }

    pub fn ask<R: ApiRequest + Clone>(&mut self, request: &R) -> Result<R::Response, Error> {
        let Some(version) = self.version_of::<R>() else {
            let message = format!("{} does not support {}", self.address, R::API.name());
            return Err(Error::without_help(message));
        };
        self.exchange(request, version)
    }

    fn exchange<R: ApiRequest + Clone>(
        &mut self,
        request: &R,
        version: i16,
    ) -> Result<R::Response, Error> {
        self.try_exchange(request, version).map_err(|error| {
            let help = help_for(&error.to_string());
            let reason = match error.kind() {
                ErrorKind::UnexpectedEof => "the broker closed the connection".to_owned(),
                ErrorKind::WouldBlock | ErrorKind::TimedOut => "the request timed out".to_owned(),
                _ => error.to_string(),
            };
            Error::new(format!("no response from {}: {reason}", self.address), help)
        })
    }

    fn try_exchange<R: ApiRequest + Clone>(
        &mut self,
        request: &R,
        version: i16,
    ) -> io::Result<R::Response> {
        self.correlation_id += 1;
        let body = request.clone().into();
        let frame = kafka_wire::encode_request(&body, version, self.correlation_id, CLIENT_ID);
        self.stream.write_all(&frame)?;
        self.stream.flush()?;

        // Check the length and the correlation id before reading on: the first bytes of another
        // protocol, such as TLS, would be taken for a length.
        let mut head = [0; 8];
        self.stream.read_exact(&mut head)?;
        let (length, id) = head.split_at(4);
        let length = u32::from_be_bytes([length[0], length[1], length[2], length[3]]);
        if !(4..=RESPONSE_BYTES_MAX).contains(&length) || id != self.correlation_id.to_be_bytes() {
            return Err(io::Error::other("the peer is not using the Kafka protocol"));
        }
        let mut body = id.to_vec();
        (&mut self.stream).take(u64::from(length - 4)).read_to_end(&mut body)?;
        kafka_wire::decode_response_to::<R>(body.into(), version).map_err(io::Error::other)
    }

    /// Authenticates with SASL (KIP-43, KIP-84, KIP-152).
    fn log_in(&mut self, login: &Login) -> Result<(), Error> {
        let address = self.address.clone();
        let refused = |reason: &dyn std::fmt::Display| {
            Error::new(
                format!("cannot authenticate to {address}: {reason}"),
                "check `sasl.mechanism` and `sasl.jaas.config`",
            )
        };

        let mechanism = StrBytes::from_string(login.mechanism.clone());
        let handshake = self.ask(&m::SaslHandshakeRequest::default().with_mechanism(mechanism))?;
        if handshake.error_code != error::NONE {
            let offered: Vec<&str> =
                handshake.mechanisms.iter().map(|name| name.as_str()).collect();
            return Err(refused(&format!(
                "this listener does not offer {}, only [{}]",
                login.mechanism,
                offered.join(", ")
            )));
        }

        let config =
            SASLConfig::with_credentials(None, login.username.clone(), login.password.clone());
        let name = Mechname::parse(login.mechanism.as_bytes()).map_err(|error| refused(&error))?;
        let client = SASLClient::new(config.map_err(|error| refused(&error))?);
        let mut session = client.start_suggested(&[name]).map_err(|error| refused(&error))?;

        // The mechanism decides the number of round trips: PLAIN takes one, and SCRAM two.
        let mut challenge: Option<Bytes> = None;
        loop {
            let mut answer = Vec::new();
            let state =
                session.step(challenge.as_deref(), &mut answer).map_err(|error| refused(&error))?;
            if state.has_sent_message() {
                let response = self
                    .ask(&m::SaslAuthenticateRequest::default().with_auth_bytes(answer.into()))?;
                if let Some(error) = error_name(response.error_code) {
                    return Err(refused(
                        &response.error_message.map_or(error, |message| message.to_string()),
                    ));
                }
                challenge = Some(response.auth_bytes);
            }
            if let State::Finished(_) = state {
                return Ok(());
            }
        }
    }
}
