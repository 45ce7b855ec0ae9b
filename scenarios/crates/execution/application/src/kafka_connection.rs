//! One connection from the application to a simulated broker. TLS and SASL end here, and broker
//! addresses in responses are rewritten to the process's ports.

use std::collections::BTreeMap;

use broker::{AuthenticationStep, Authenticator};
use bytes::Bytes;
use history::NodeEvent;
use kafka_proxy::connection_decoder::{ConnectionDecoder, UNLIMITED_FRAME_BYTES};
use kafka_proxy::frames;
use kafka_wire::api_versions::ApiVersionRanges;
use kafka_wire::messages::{ApiVersionsResponse, StrBytes};
use kafka_wire::{Api, Request, Response, error};
use machine::{Conn, Context, Instant};

use crate::setup::RunSetup;
use crate::wire::{InFlightRequest, WireReader};

/// The default `socket.request.max.bytes`.
const REQUEST_BYTES_MAX: usize = 100 << 20;

pub struct KafkaConnection {
    pub conn: Conn,
    pub is_open: bool,
    pub decoder: ConnectionDecoder<InFlightRequest>,
    authenticator: Option<Authenticator>,
    /// The versions of the release table, until the broker has advertised its own.
    api_versions: ApiVersionRanges,
    /// The API key and version of each request that could not be decoded, by correlation id.
    undecoded: BTreeMap<i32, (i16, i16)>,
    /// The host name to advertise for all brokers.
    host: String,
}

/// Whether a stream starts with a Kafka request; `None` if more bytes are needed.
pub fn is_kafka(bytes: &[u8]) -> Option<bool> {
    // The upper bytes of the size, the API key and the version are zero.
    if [0, 4, 6].iter().any(|index| bytes.get(*index).is_some_and(|byte| *byte != 0)) {
        return Some(false);
    }
    let (size, rest) = bytes.split_first_chunk()?;
    let frame = Bytes::copy_from_slice(rest.get(..u32::from_be_bytes(*size) as usize)?);
    // A new client may start with a version of ApiVersions that no release supports yet.
    let is_handshake = api_of(&frame).is_some_and(|(api, _)| api == Api::ApiVersions);
    Some(is_handshake || frames::decode_request(&frame).is_some())
}

fn key_and_version(frame: &[u8]) -> Option<(i16, i16)> {
    let [a, b, c, d] = *frame.first_chunk()?;
    Some((i16::from_be_bytes([a, b]), i16::from_be_bytes([c, d])))
}

fn api_of(frame: &[u8]) -> Option<(Api, i16)> {
    let (key, version) = key_and_version(frame)?;
    Some((Api::of(key)?, version))
}

/// Ends the run, because the broker has served a request whose effect the journal lacks.
fn reject_undecoded(key: i16, version: i16, setup: &RunSetup) {
    let name = match Api::of(key) {
        // A broker answers an unknown version in version 0, and the client then asks again.
        Some(Api::ApiVersions) => return,
        Some(api) => api.name().to_owned(),
        None => format!("the API with key {key}"),
    };
    setup.give_up(format!("used version {version} of {name}, which rehearsal cannot decode"));
}

/// Ends the run if Apache's broker admits the process to a group that the journal cannot follow.
fn reject_other_groups(response: &Response, setup: &RunSetup) {
    let kind = match response {
        Response::ShareGroupHeartbeat(body) if body.error_code == error::NONE => "share",
        Response::StreamsGroupHeartbeat(body) if body.error_code == error::NONE => "streams",
        _ => return,
    };
    setup.give_up(format!("joined a {kind} group, but only consumer groups can be tested"));
}

impl KafkaConnection {
    pub fn new(conn: Conn, host: String, setup: &RunSetup) -> Self {
        Self {
            conn,
            is_open: false,
            decoder: ConnectionDecoder::with_limits(REQUEST_BYTES_MAX, UNLIMITED_FRAME_BYTES),
            authenticator: setup.resources().security.sasl.clone().map(Authenticator::new),
            api_versions: setup.api_versions.clone(),
            undecoded: BTreeMap::new(),
            host,
        }
    }

    /// Sends the complete requests to the broker, and returns the responses to SASL requests.
    pub fn forward_requests(
        &mut self,
        setup: &RunSetup,
        reader: &mut WireReader,
        cx: &mut Context<'_, NodeEvent>,
    ) -> Result<Vec<u8>, String> {
        let mut responses = Vec::new();
        while self.is_open
            && let Some(frame) =
                self.decoder.next_request().map_err(|_| "sent a request over 100 MiB")?
        {
            if let Some(authenticator) = &mut self.authenticator
                && !authenticator.is_complete()
            {
                match authenticator.authenticate(&frame, &setup.api_versions) {
                    AuthenticationStep::Pass => {}
                    AuthenticationStep::Respond(bytes) => {
                        responses.extend(bytes);
                        continue;
                    }
                    AuthenticationStep::Fail { reason, .. } => {
                        return Err(format!("was rejected by the broker: {reason}"));
                    }
                }
            }

            let mut journal = setup.journal.borrow_mut();
            match api_of(&frame) {
                Some((Api::SaslHandshake, _)) => {
                    return Err("uses SASL. Add its NAME:PASSWORD to `users`".to_owned());
                }
                Some((api, version))
                    if api != Api::ApiVersions && !self.api_versions.supports(api, version) =>
                {
                    let range = self.api_versions.ranges.get(&api);
                    let range =
                        range.map_or("none".to_owned(), |(low, high)| format!("v{low} to v{high}"));
                    journal
                        .network
                        .rejected_apis
                        .insert(format!("{} v{version} (supported: {range})", api.name()));
                }
                _ => {}
            }

            let mut bytes = frames::with_length_prefix(&frame);
            if let Some(mut request) = frames::decode_request(&frame) {
                if let Request::JoinGroup(body) = &mut request.body
                    && let Some(timeout) = setup.application.process.session_timeout
                {
                    body.session_timeout_ms = timeout.as_millis().try_into().unwrap_or(i32::MAX);
                    let client = request.client_id.as_deref().unwrap_or_default();
                    let id = request.correlation_id;
                    bytes = kafka_wire::encode_request(&request.body, request.version, id, client);
                }
                let call = reader.request(request, &mut journal, cx.now());
                if frames::expects_response(&call.request.body) {
                    self.decoder.expect_response(Some(call.request.correlation_id), call);
                }
            } else if let Some(id) = frames::request_correlation_id(&frame)
                && let Some(api) = key_and_version(&frame)
            {
                self.undecoded.insert(id, api);
            }
            cx.send(self.conn, bytes);
        }
        Ok(responses)
    }

    /// Takes bytes from the broker, and returns the complete responses. `ports` has the port of
    /// each broker.
    pub fn forward_responses(
        &mut self,
        received: &Bytes,
        ports: &[u16],
        setup: &RunSetup,
        reader: &mut WireReader,
        now: Instant,
    ) -> Vec<u8> {
        self.decoder.push_from_server(received);
        let mut responses = Vec::new();
        while let Some((frame, call)) = self.decoder.next_response() {
            let mut bytes = frames::with_length_prefix(&frame);
            if let Some((call, mut response)) = self.decode(&frame, call, setup) {
                reject_other_groups(&response, setup);
                if let Response::ApiVersions(body) = &response
                    && body.error_code == error::NONE
                {
                    self.learn_versions(body);
                }
                if self.replace_addresses(&mut response, ports, setup) {
                    bytes = frames::encode_response(&response, &call.request);
                }
                let api = call.request.body.api();
                reader.response(call, &response, &mut setup.journal.borrow_mut(), now);
                let progress_at = setup.journal.borrow().last_progress_at;
                if let Some(storm) = reader.storms.on_response(api, &response, progress_at, now) {
                    setup.storm.get_or_init(|| storm);
                }
            }
            responses.extend_from_slice(&bytes);
        }
        responses
    }

    /// Returns a response with its request, unless either cannot be decoded.
    fn decode(
        &mut self,
        frame: &Bytes,
        call: Option<InFlightRequest>,
        setup: &RunSetup,
    ) -> Option<(InFlightRequest, Response)> {
        let (key, version) = match call {
            Some(call) => match frames::decode_response(frame, &call.request) {
                Some(response) => return Some((call, response)),
                None => (call.request.body.api().key(), call.request.version),
            },
            None => self.undecoded.remove(&kafka_wire::correlation_id(frame)?)?,
        };
        reject_undecoded(key, version, setup);
        None
    }

    /// Keeps the lowest versions, because Kafka 4 advertises versions of Produce that it rejects
    /// (KAFKA-18659).
    fn learn_versions(&mut self, response: &ApiVersionsResponse) {
        let ranges = response.api_keys.iter().filter_map(|advertised| {
            let api = Api::of(advertised.api_key)?;
            let known = self.api_versions.ranges.get(&api);
            let lowest = known.map_or(advertised.min_version, |(lowest, _)| *lowest);
            Some((api, (lowest, advertised.max_version)))
        });
        self.api_versions = ApiVersionRanges { ranges: ranges.collect() };
    }

    /// Rewrites broker addresses, and returns whether the response had any. An unknown address must
    /// never be passed through: with imported production files, it could point at the real cluster.
    fn replace_addresses(&self, response: &mut Response, ports: &[u16], setup: &RunSetup) -> bool {
        let mut addresses = addresses_in(response);
        addresses.retain(|(host, _)| !host.is_empty());
        for (host, port) in &mut addresses {
            let address = format!("{host}:{port}");
            let broker = setup.brokers.iter().position(|known| *known == address);
            if broker.is_none() {
                setup.give_up(format!(
                    "was directed to {address}, which is not the client address of any broker"
                ));
            }
            **host = self.host.clone().into();
            **port = ports[broker.unwrap_or(0)].into();
        }
        !addresses.is_empty()
    }
}

fn addresses_in(response: &mut Response) -> Vec<(&mut StrBytes, &mut i32)> {
    let endpoints = match response {
        Response::Metadata(body) => {
            return body
                .brokers
                .iter_mut()
                .map(|broker| (&mut broker.host, &mut broker.port))
                .collect();
        }
        Response::DescribeCluster(body) => {
            return body
                .brokers
                .iter_mut()
                .map(|broker| (&mut broker.host, &mut broker.port))
                .collect();
        }
        Response::FindCoordinator(body) => {
            let listed = body.coordinators.iter_mut().map(|node| (&mut node.host, &mut node.port));
            return listed.chain([(&mut body.host, &mut body.port)]).collect();
        }
        Response::Produce(body) => &mut body.node_endpoints,
        Response::Fetch(body) => &mut body.node_endpoints,
        _ => return Vec::new(),
    };
    endpoints.iter_mut().map(|endpoint| (&mut endpoint.host, &mut endpoint.port)).collect()
}
