//! SASL authentication for one connection (`SaslServerAuthenticator`; KIP-43, KIP-152). An
//! authenticated session never expires.
//!
//! ```text
//! ApiVersions ─► SaslHandshake ─► SaslAuthenticate, until the mechanism is complete
//!                 └ in version 0: the same tokens, as frames without a header
//! ```

use std::sync::Arc;

use bytes::Bytes;
use kafka_wire::api_versions::ApiVersionRanges;
use kafka_wire::messages as m;
use kafka_wire::{
    Api, DecodedRequest, Request, RequestError, Response, decode_request, encode_response, error,
};

use crate::sasl::{SaslError, SaslProvider, SaslServer};

#[derive(Debug)]
pub struct Authenticator {
    provider: Arc<dyn SaslProvider>,
    /// `None` before the handshake.
    exchange: Option<Exchange>,
}

#[derive(Debug)]
struct Exchange {
    mechanism: String,
    server: Box<dyn SaslServer>,
    has_headers: bool,
}

/// What to do with a frame.
pub enum Step {
    /// The frame is an ApiVersions request, which needs no authentication.
    Pass,
    Respond(Bytes),
    /// The connection is closed after the response, if there is one.
    Fail {
        response: Option<Bytes>,
        reason: String,
    },
}

impl Authenticator {
    pub fn new(provider: Arc<dyn SaslProvider>) -> Self {
        Self { provider, exchange: None }
    }

    pub fn is_complete(&self) -> bool {
        self.exchange.as_ref().is_some_and(|exchange| exchange.server.is_complete())
    }

    pub fn authenticate(&mut self, frame: &Bytes, versions: &ApiVersionRanges) -> Step {
        if let Some(exchange) = self.exchange.as_mut().filter(|exchange| !exchange.has_headers) {
            return exchange.handle_token(frame);
        }
        let request = decode_request(frame.clone(), versions);
        let DecodedRequest { version, correlation_id, body, .. } = match request {
            Ok(request) => request,
            Err(RequestError::ApiVersions { .. }) if self.exchange.is_none() => return Step::Pass,
            Err(_) => return reject_unauthenticated("an invalid request"),
        };
        let (response, failure) = match (body, &mut self.exchange) {
            (Request::ApiVersions(_), None) => return Step::Pass,
            (Request::SaslHandshake(body), None) => self.handle_handshake(&body.mechanism, version),
            (Request::SaslAuthenticate(body), Some(exchange)) => {
                exchange.handle_authenticate(&body.auth_bytes)
            }
            (other, _) => return reject_unauthenticated(other.api().name()),
        };
        let response = encode_response(&response, version, correlation_id);
        match failure {
            Some(reason) => Step::Fail { response: Some(response), reason },
            None => Step::Respond(response),
        }
    }

    /// Returns the response and, if authentication failed, the reason.
    fn handle_handshake(&mut self, mechanism: &str, version: i16) -> (Response, Option<String>) {
        let enabled = self.provider.mechanisms().iter().map(|name| (*name).into());
        let response = m::SaslHandshakeResponse::default().with_mechanisms(enabled.collect());
        let Some(server) = self.provider.create_server(mechanism) else {
            let response = response.with_error_code(error::UNSUPPORTED_SASL_MECHANISM);
            let enabled = self.provider.mechanisms().join(", ");
            return (
                response.into(),
                Some(format!("unsupported `sasl.mechanism` (enabled: {enabled})")),
            );
        };
        let mechanism = mechanism.to_owned();
        self.exchange = Some(Exchange { mechanism, server, has_headers: version >= 1 });
        (response.into(), None)
    }
}

fn reject_unauthenticated(what: &str) -> Step {
    let reason =
        format!("received {what} before authentication; check the client's `security.protocol`");
    Step::Fail { response: None, reason }
}

impl Exchange {
    fn handle_token(&mut self, token: &[u8]) -> Step {
        match self.server.evaluate_response(token) {
            Ok(challenge) => {
                let length = (challenge.len() as u32).to_be_bytes();
                Step::Respond([&length[..], &challenge].concat().into())
            }
            Err(error) => Step::Fail { response: None, reason: self.reason(&error) },
        }
    }

    /// Returns the response and, if authentication failed, the reason.
    fn handle_authenticate(&mut self, token: &[u8]) -> (Response, Option<String>) {
        let response = m::SaslAuthenticateResponse::default();
        let error = match self.server.evaluate_response(token) {
            Ok(challenge) => return (response.with_auth_bytes(challenge.into()).into(), None),
            Err(error) => error,
        };
        let message = match &error {
            SaslError::Public(message) => message.clone(),
            SaslError::Private(_) => format!(
                "Authentication failed during authentication due to invalid credentials with SASL \
                 mechanism {}",
                self.mechanism
            ),
        };
        let response = response
            .with_error_code(error::SASL_AUTHENTICATION_FAILED)
            .with_error_message(Some(message.into()));
        (response.into(), Some(self.reason(&error)))
    }

    fn reason(&self, error: &SaslError) -> String {
        let detail = match error {
            SaslError::Public(message) => message.as_str(),
            SaslError::Private(detail) => detail,
        };
        format!("{} authentication failed: {detail}", self.mechanism)
    }
}

/// The response to a SASL request on a connection that is already authenticated or needs no
/// authentication (`KafkaApis.handleSaslHandshakeRequest`).
pub fn illegal_sasl_state(api: Api) -> Response {
    let code = error::ILLEGAL_SASL_STATE;
    if api == Api::SaslHandshake {
        return m::SaslHandshakeResponse::default().with_error_code(code).into();
    }
    let message = "SaslAuthenticate request received after successful authentication";
    let response = m::SaslAuthenticateResponse::default().with_error_code(code);
    response.with_error_message(Some(message.into())).into()
}
