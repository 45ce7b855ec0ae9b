//! The network layer of a broker (`SocketServer`, `RequestChannel`): accepted connections, the
//! request queue, and the request handlers (`num.io.threads`), which are represented by permits.
//!
//! ```text
//! Reading ─► queue (queued.max.requests) ─permit─► active ─response─► Sending ─drained─► Reading
//!    └ QueueFull                                     └ delayed: the permit is returned
//! ```
//!
//! No further request is read from a connection while one of its requests is active, as with a
//! muted channel in Kafka. A client that keeps sending is slowed down by TCP backpressure. This
//! layer only responds to ApiVersions and SASL requests itself.

mod authenticator;
mod connection_memory;
mod external_requests;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use kafka_wire::api_versions::ApiVersionRanges;
use kafka_wire::messages as m;
use kafka_wire::messages::StrBytes;
use kafka_wire::release::KafkaRelease;
use kafka_wire::{
    Api, DecodedRequest, Request, RequestError, Response, decode_request, encode_response, error,
};
use kraft::raft::{self, is_raft_request};
use m::api_versions_response::ApiVersion;
use machine::{
    Conn, FrameDecoder, FrameTooLong, Input, ListenError, Metric, MetricLabels, Peer, Scrape,
    SortedMap,
};

use crate::config::{Endpoint, KafkaConfig, LISTENERS_MAX};
use crate::event::{BrokerContext, BrokerEvent};
use crate::replica::RequestId;
use crate::sasl::SaslProvider;
pub use authenticator::{Authenticator, Step, illegal_sasl_state};
use connection_memory::ConnectionMemory;

/// The maximum number of bytes read ahead from a muted connection. Kafka reads none.
const READ_AHEAD_BYTES_MAX: usize = 64 * 1024;

/// The names under which the listeners are opened in the node's environment, in the order of
/// `listeners`.
const LISTENER_NAMES: [&str; LISTENERS_MAX] = [
    "listener-0",
    "listener-1",
    "listener-2",
    "listener-3",
    "listener-4",
    "listener-5",
    "listener-6",
    "listener-7",
];

const CONTROLLER_LISTENER_NAMES: [&str; LISTENERS_MAX] = [
    "controller-0",
    "controller-1",
    "controller-2",
    "controller-3",
    "controller-4",
    "controller-5",
    "controller-6",
    "controller-7",
];

/// A request that was assigned a request handler.
#[derive(Clone, Debug, PartialEq)]
pub struct IncomingRequest {
    pub id: RequestId,
    pub version: i16,
    /// The listener name in `listeners`.
    pub listener: Arc<str>,
    pub client_id: Option<StrBytes>,
    /// The address of the client, without its port.
    pub client_host: Arc<str>,
    /// Boxed, because it is large and moved several times.
    pub body: Box<Request>,
}

#[derive(Debug)]
struct Connection {
    /// The listener's index in `listeners`.
    listener: usize,
    client_host: Arc<str>,
    /// See [`machine::Context::is_external`].
    is_external: bool,
    /// Present until the client has authenticated, if authentication is required.
    authenticator: Option<Box<Authenticator>>,
    frames: FrameDecoder,
    state: ConnectionState,
    /// False while reading from the socket is paused.
    is_reading: bool,
}

impl Connection {
    fn limit_read_ahead(&mut self, conn: Conn, cx: &mut BrokerContext<'_>) {
        if self.is_reading && self.frames.buffered_len() > READ_AHEAD_BYTES_MAX {
            self.is_reading = false;
            cx.set_reading(conn, false);
        }
    }

    fn resume_reading(&mut self, conn: Conn, cx: &mut BrokerContext<'_>) {
        if !self.is_reading {
            self.is_reading = true;
            cx.set_reading(conn, true);
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ConnectionState {
    Reading,
    /// A request has arrived, but the request queue is full.
    QueueFull,
    /// A request is queued or active.
    Muted,
    /// The response is being sent.
    Sending,
}

/// A queued request. The body is `None` for an unsupported ApiVersions version, which is the only
/// unsupported request that receives a response.
#[derive(Debug)]
struct QueuedRequest {
    conn: Conn,
    version: i16,
    correlation_id: i32,
    client_id: Option<StrBytes>,
    body: Option<Box<Request>>,
}

#[derive(Clone, Copy, Debug)]
struct ActiveRequest {
    conn: Conn,
    version: i16,
    correlation_id: i32,
    holds_handler: bool,
}

#[derive(Debug)]
pub struct SocketServer {
    listeners: Vec<(Endpoint, Arc<str>)>,
    max_request_bytes: usize,
    release: &'static KafkaRelease,
    api_versions: ApiVersionRanges,
    sasl: Option<Arc<dyn SaslProvider>>,
    /// The feature fields for ApiVersions responses.
    features: m::ApiVersionsResponse,
    /// False until the broker is registered.
    processing_requests: bool,
    connections: SortedMap<Conn, Connection>,
    memory: ConnectionMemory,
    request_queue: VecDeque<QueuedRequest>,
    /// Request bodies to reuse, indexed by API key.
    spare_bodies: [Option<Box<Request>>; 2],
    max_queued_requests: usize,
    /// The connections in the state `QueueFull`, in the order in which they entered it.
    blocked_connections: VecDeque<Conn>,
    active_requests: SortedMap<RequestId, ActiveRequest>,
    last_request_id: u64,
    request_handlers: u32,
    free_handlers: u32,
    /// Whether handler exhaustion has already been reported.
    handlers_exhausted: bool,
    listener_names: &'static [&'static str],
    /// On a controller, requests for the Raft client, which decodes them itself and needs no
    /// handler.
    raft_requests: Option<VecDeque<(RequestId, Bytes)>>,
    /// How often each error code was returned for each API. Only kept if the node is monitored.
    error_counts: SortedMap<(Api, i16), i64>,
}

impl SocketServer {
    pub fn new(config: &KafkaConfig, api_versions: ApiVersionRanges) -> Self {
        let named = |endpoint: &Endpoint| (endpoint.clone(), Arc::from(endpoint.name.as_str()));
        Self {
            listeners: config.listeners.iter().map(named).collect(),
            max_request_bytes: config.request_bytes_max,
            release: config.release,
            api_versions,
            sasl: config.sasl.clone(),
            features: m::ApiVersionsResponse::default(),
            processing_requests: false,
            connections: SortedMap::new(),
            memory: ConnectionMemory::new(config.request_bytes_max),
            request_queue: VecDeque::new(),
            spare_bodies: [None, None],
            max_queued_requests: config.queued_requests_max.max(1),
            blocked_connections: VecDeque::new(),
            active_requests: SortedMap::new(),
            last_request_id: 0,
            request_handlers: config.num_io_threads.max(1),
            free_handlers: config.num_io_threads.max(1),
            handlers_exhausted: false,
            listener_names: &LISTENER_NAMES,
            raft_requests: None,
            error_counts: SortedMap::new(),
        }
    }

    /// Creates a server for the controller listeners of a KRaft process.
    pub fn for_controller(config: &KafkaConfig) -> Self {
        let config =
            KafkaConfig { listeners: config.controller_listeners.clone(), ..config.clone() };
        Self {
            listener_names: &CONTROLLER_LISTENER_NAMES,
            raft_requests: Some(VecDeque::new()),

            ..Self::new(&config, ApiVersionRanges::for_controller(config.release))
        }
    }

    pub fn has_listener(&self, name: &str) -> bool {
        self.listener_names.contains(&name)
    }

    pub fn next_raft_request(&mut self) -> Option<(RequestId, Bytes)> {
        self.raft_requests.as_mut()?.pop_front()
    }

    /// Opens all listeners. Requests are queued until [`Self::start_processing_requests`].
    ///
    /// # Errors
    /// Returns the endpoint and the error if a listener cannot be bound.
    pub fn bind(&mut self, cx: &mut BrokerContext<'_>) -> Result<(), (Endpoint, ListenError)> {
        assert!(self.listeners.len() <= self.listener_names.len(), "too many listeners");
        for (name, (endpoint, _)) in self.listener_names.iter().zip(&self.listeners) {
            let host = if endpoint.host.is_empty() { "0.0.0.0" } else { &endpoint.host };
            cx.listen(name, &format!("{host}:{}", endpoint.port))
                .map_err(|error| (endpoint.clone(), error))?;
        }
        Ok(())
    }

    pub fn start_processing_requests(&mut self, cx: &mut BrokerContext<'_>) {
        self.processing_requests = true;
        let conns: Vec<_> = self.connections.keys().copied().collect();
        for conn in conns {
            self.read_request(conn, cx);
        }
    }

    /// Closes all listeners and connections. Queued requests are dropped, and the responses of
    /// active ones are discarded.
    pub fn shutdown(&mut self, cx: &mut BrokerContext<'_>) {
        for (name, _) in self.listener_names.iter().zip(&self.listeners) {
            cx.close_listener(name);
        }
        for conn in std::mem::take(&mut self.connections).into_keys() {
            self.memory.set(conn, 0);
            cx.close(conn);
        }
        self.processing_requests = false;
        self.request_queue.clear();
        self.blocked_connections.clear();
    }

    pub fn owns(&self, conn: Conn) -> bool {
        self.connections.contains_key(&conn)
    }

    /// The name of the listener of an active request, unless its connection is closed.
    pub fn listener_of(&self, id: RequestId) -> Option<&str> {
        let connection = self.connections.get(&self.active_requests.get(&id)?.conn)?;
        Some(&self.listeners[connection.listener].1)
    }

    pub fn free_handlers(&self) -> u32 {
        self.free_handlers
    }

    /// Handles inputs from accepted connections.
    pub fn handle(&mut self, input: &Input, cx: &mut BrokerContext<'_>) {
        match input {
            Input::Opened { conn, peer: Peer::Accepted { listener, from } } => {
                match self.listener_names.iter().position(|name| name == listener) {
                    Some(listener) => {
                        let is_external = cx.is_external(*conn);
                        let sasl = if is_external { self.sasl.clone() } else { None };
                        let connection = Connection {
                            listener,
                            client_host: from.clone(),
                            is_external,
                            authenticator: sasl.map(|sasl| Box::new(Authenticator::new(sasl))),
                            frames: FrameDecoder::new(self.max_request_bytes),
                            state: ConnectionState::Reading,
                            is_reading: true,
                        };
                        self.connections.insert(*conn, connection);
                    }
                    None => cx.close(*conn),
                }
            }
            Input::Received { conn, bytes } => {
                let Some(connection) = self.connections.get_mut(conn) else { return };
                connection.frames.push(bytes);
                let is_external = connection.is_external;
                self.read_request(*conn, cx);
                if is_external {
                    self.limit_memory(*conn, cx);
                }
            }
            Input::Drained { conn } => {
                let Some(connection) = self.connections.get(conn) else { return };
                if connection.state == ConnectionState::Sending {
                    self.unmute(*conn, cx);
                }
            }
            Input::Closed { conn, .. } => drop(self.remove_connection(*conn)),
            _ => {}
        }
    }

    pub fn has_queued_requests(&self) -> bool {
        !self.request_queue.is_empty()
    }

    /// The next queued request, if there is a free handler.
    #[inline(always)]
    pub fn next_request(&mut self, cx: &mut BrokerContext<'_>) -> Option<IncomingRequest> {
        while self.free_handlers > 0 {
            let QueuedRequest { conn, version, correlation_id, client_id, body } =
                self.request_queue.pop_front()?;
            self.resume_blocked_connections(cx);
            let body = match body {
                Some(body) if !matches!(*body, Request::ApiVersions(_)) => body,
                _ => {
                    let response = self.api_versions_response(body.is_some(), version);
                    let frame = encode_response(&response, version, correlation_id);
                    self.write_response(conn, frame, cx);
                    continue;
                }
            };
            self.last_request_id += 1;
            let id = RequestId(self.last_request_id);
            self.free_handlers -= 1;
            let request = ActiveRequest { conn, version, correlation_id, holds_handler: true };
            self.active_requests.insert(id, request);
            let (listener, client_host) = match self.connections.get(&conn) {
                Some(connection) => {
                    (self.listeners[connection.listener].1.clone(), connection.client_host.clone())
                }
                // The connection is closed, but the request is still executed.
                None => (Arc::from(""), Arc::from("")),
            };
            return Some(IncomingRequest { id, version, listener, client_id, client_host, body });
        }
        None
    }

    pub fn set_features(&mut self, features: m::ApiVersionsResponse) {
        self.features = features;
    }

    /// Lists all APIs. A client that used an unsupported version receives an error and retries with
    /// version 0; since 2.4 (KIP-511), this error response contains the supported versions of
    /// ApiVersions.
    #[cold]
    fn api_versions_response(&self, is_supported: bool, version: i16) -> Response {
        let is_listed =
            |api: Api| is_supported || (api == Api::ApiVersions && self.release.has_api(api, 3));
        let ranges = self.api_versions.ranges.iter().filter(|(api, _)| is_listed(**api));
        let mut ranges: Vec<_> = ranges.map(|(api, (min, max))| (api.key(), *min, *max)).collect();
        if is_supported && self.raft_requests.is_some() {
            ranges.extend(raft::api_versions(self.release));
        }
        let keys = ranges.into_iter().map(|(key, min, max)| {
            // Removed Produce versions are still advertised, because librdkafka would otherwise
            // disable compression (KAFKA-18659).
            let min = if key == Api::Produce.key() { 0 } else { min };
            ApiVersion::default().with_api_key(key).with_min_version(min).with_max_version(max)
        });
        let code = if is_supported { error::NONE } else { error::UNSUPPORTED_VERSION };
        let mut response = self.features.clone();
        // Older clients fail on a feature whose lowest level is 0 (KAFKA-17011).
        response.supported_features.retain(|feature| version >= 4 || feature.min_version > 0);
        response.with_error_code(code).with_api_keys(keys.collect()).into()
    }

    /// Completes a request with a response.
    pub fn send_response(
        &mut self,
        id: RequestId,
        response: &Response,
        cx: &mut BrokerContext<'_>,
    ) {
        let Some(request) = self.complete_request(id) else { return };
        let ActiveRequest { conn, version, correlation_id, .. } = request;
        if !self.connections.contains_key(&conn) {
            return;
        }
        if cx.is_monitored() {
            self.count_errors(response, version);
        }
        cx.send_with(conn, |frame| {
            kafka_wire::write_response(frame, response, version, correlation_id)
        });
        self.unmute(conn, cx);
    }

    /// `RequestChannel.updateErrorMetrics`
    #[cold]
    fn count_errors(&mut self, response: &Response, version: i16) {
        let count = &mut |code| *self.error_counts.entry((response.api(), code)).or_default() += 1;
        response.to_value(version).for_each_error_code(count);
    }

    pub fn scrape(&self, scrape: &mut Scrape) {
        for ((api, code), count) in self.error_counts.iter() {
            let error = self.release.error_name(*code).into_owned();
            let labels = MetricLabels::Error { request: api.name(), error };
            scrape.add_labelled(Metric::Errors, labels, *count);
        }
    }

    /// Delays a request's response by the network transfer time of this many bytes.
    pub fn send_unstored(&self, id: RequestId, count: u64, cx: &mut BrokerContext<'_>) {
        if let Some(request) = self.active_requests.get(&id) {
            cx.send_unstored(request.conn, count);
        }
    }

    /// Recycles the body of a Produce or Fetch request, so that decoding the next request can reuse
    /// its allocations.
    #[inline]
    pub fn recycle(&mut self, body: Box<Request>) {
        let key = usize::from(matches!(*body, Request::Fetch(_)));
        self.spare_bodies[key] = Some(body);
    }

    /// Completes a request with a response that is already encoded.
    pub fn send_frame(&mut self, id: RequestId, frame: Bytes, cx: &mut BrokerContext<'_>) {
        if let Some(ActiveRequest { conn, .. }) = self.complete_request(id) {
            self.write_response(conn, frame, cx);
        }
    }

    /// Completes a request with acks=0.
    pub fn complete_without_response(&mut self, id: RequestId, cx: &mut BrokerContext<'_>) {
        let Some(ActiveRequest { conn, .. }) = self.complete_request(id) else { return };
        if let Some(connection) = self.connections.get_mut(&conn) {
            connection.state = ConnectionState::Reading;
            self.read_request(conn, cx);
        }
    }

    /// Completes a request by closing its connection.
    pub fn close_connection(&mut self, id: RequestId, cx: &mut BrokerContext<'_>) {
        if let Some(ActiveRequest { conn, .. }) = self.complete_request(id) {
            self.close(conn, cx);
        }
    }

    /// Releases the request handler of a delayed request.
    pub fn release_handler(&mut self, id: RequestId) {
        if let Some(request) = self.active_requests.get_mut(&id)
            && std::mem::take(&mut request.holds_handler)
        {
            self.free_handlers += 1;
        }
    }

    /// Reports when all handlers are busy, and when one is free again. Call it at the end of each
    /// input.
    pub fn report_free_handlers(&mut self, cx: &mut BrokerContext<'_>) {
        let is_exhausted = self.free_handlers == 0;
        if is_exhausted != self.handlers_exhausted {
            self.handlers_exhausted = is_exhausted;
            cx.emit(if is_exhausted {
                BrokerEvent::HandlersExhausted { handlers: self.request_handlers }
            } else {
                BrokerEvent::HandlersAvailable
            });
        }
    }

    #[inline(always)]
    fn complete_request(&mut self, id: RequestId) -> Option<ActiveRequest> {
        let request = self.active_requests.remove(&id)?;
        self.free_handlers += u32::from(request.holds_handler);
        Some(request)
    }

    fn write_response(&mut self, conn: Conn, frame: Bytes, cx: &mut BrokerContext<'_>) {
        cx.send(conn, frame);
        self.unmute(conn, cx);
    }

    /// Reads from a connection again once its response is sent.
    #[inline(always)]
    fn unmute(&mut self, conn: Conn, cx: &mut BrokerContext<'_>) {
        let Some(connection) = self.connections.get_mut(&conn) else { return };
        let is_external = connection.is_external;
        if cx.is_full(conn) {
            connection.state = ConnectionState::Sending;
        } else {
            connection.state = ConnectionState::Reading;
            // Most clients wait for the response before they send the next request.
            if connection.frames.buffered_len() > 0 || !connection.is_reading {
                self.read_request(conn, cx);
            }
        }
        if is_external {
            self.limit_memory(conn, cx);
        }
    }

    /// Updates an external connection's memory usage, and frees memory if the total exceeds the
    /// limit.
    #[inline(never)]
    fn limit_memory(&mut self, conn: Conn, cx: &mut BrokerContext<'_>) {
        let Some(connection) = self.connections.get(&conn) else { return };
        let is_sending = connection.state == ConnectionState::Sending;
        let unsent = if is_sending { cx.queued_bytes(conn) } else { 0 };
        self.memory.set(conn, connection.frames.buffered_len() + unsent);
        while let Some((largest, bytes)) = self.memory.largest_beyond_limit(|conn| {
            self.connections.get(&conn).is_some_and(|connection| connection.authenticator.is_some())
        }) {
            let reason = format!(
                "clients hold too much memory in unfinished requests and unread responses, and \
                 this client holds the most ({} kB)",
                bytes / 1000
            );
            self.disconnect(largest, reason, cx);
        }
    }

    /// Queues the next request of a connection, if its state allows it.
    fn read_request(&mut self, conn: Conn, cx: &mut BrokerContext<'_>) {
        let Some(connection) = self.connections.get_mut(&conn) else { return };
        let Connection { frames, state, is_external, .. } = connection;
        if !self.processing_requests
            || matches!(state, ConnectionState::Muted | ConnectionState::Sending)
        {
            return connection.limit_read_ahead(conn, cx);
        }
        if self.request_queue.len() >= self.max_queued_requests && frames.buffered_len() > 0 {
            if *state == ConnectionState::Reading {
                *state = ConnectionState::QueueFull;
                self.blocked_connections.push_back(conn);
            }
            return connection.limit_read_ahead(conn, cx);
        }
        *state = ConnectionState::Reading;
        let frame = match frames.next_frame() {
            Ok(None) => return connection.resume_reading(conn, cx),
            Ok(Some(frame)) => frame,
            Err(FrameTooLong { announced, .. }) => {
                let reason = format!(
                    "the request size of {announced} bytes is not allowed by \
                     socket.request.max.bytes. The client may be using TLS or another protocol"
                );
                return self.close_for(conn, reason, cx);
            }
        };
        *state = ConnectionState::Muted;
        let is_external = *is_external;
        if let Some(authenticator) = &mut connection.authenticator {
            let step = authenticator.authenticate(&frame, &self.api_versions);
            if authenticator.is_complete() {
                connection.authenticator = None;
            }
            match step {
                Step::Pass => {}
                Step::Respond(response) => return self.write_response(conn, response, cx),
                Step::Fail { response, reason } => {
                    return self.fail_authentication(conn, response, reason, cx);
                }
            }
        }
        if self.raft_requests.is_some() && is_raft_request(&frame) {
            return self.queue_raft_request(conn, frame, is_external, cx);
        }
        let request = match self.decode_request(conn, frame) {
            Ok(request) => request,
            Err(reason) => return self.close_for(conn, reason, cx),
        };
        if is_external {
            self.queue_external_request(request, cx);
        } else {
            self.request_queue.push_back(request);
        }
    }

    #[inline(always)]
    fn decode_request(&mut self, conn: Conn, frame: Bytes) -> Result<QueuedRequest, String> {
        if let Some(spare) = frame.get(1).and_then(|key| self.spare_bodies.get_mut(*key as usize))
            && let Some(earlier) = spare
            && let Some((version, correlation_id)) =
                kafka_wire::read_request(&frame, &self.api_versions, earlier)
        {
            let body = spare.take();
            return Ok(QueuedRequest { conn, version, correlation_id, client_id: None, body });
        }
        match decode_request(frame, &self.api_versions) {
            Ok(DecodedRequest { version, correlation_id, client_id, body }) => {
                let body = Some(Box::new(body));
                Ok(QueuedRequest { conn, version, correlation_id, client_id, body })
            }
            Err(RequestError::ApiVersions { correlation_id }) => {
                Ok(QueuedRequest { conn, version: 0, correlation_id, client_id: None, body: None })
            }
            Err(RequestError::Unsupported { key, version }) => {
                let api =
                    Api::of(key).map_or_else(|| format!("API {key}"), |api| api.name().to_owned());
                Err(format!(
                    "Kafka {} does not support version {version} of {api}",
                    self.release.name()
                ))
            }
            Err(RequestError::Malformed(why)) => Err(format!("malformed request: {why}")),
        }
    }

    fn queue_raft_request(
        &mut self,
        conn: Conn,
        frame: Bytes,
        is_external: bool,
        cx: &mut BrokerContext<'_>,
    ) {
        let key = i16::from_be_bytes([frame[0], frame[1]]);
        if is_external && let Some(reason) = external_requests::raft_rejection_reason(key) {
            return self.disconnect(conn, reason, cx);
        }
        self.last_request_id += 1;
        let id = RequestId(self.last_request_id);
        let request = ActiveRequest { conn, version: 0, correlation_id: 0, holds_handler: false };
        self.active_requests.insert(id, request);
        self.raft_requests.as_mut().expect("this is a controller").push_back((id, frame));
    }

    #[inline(never)]
    fn queue_external_request(&mut self, mut request: QueuedRequest, cx: &mut BrokerContext<'_>) {
        if let Some(reason) = request.body.as_deref().and_then(external_requests::rejection_reason)
        {
            return self.disconnect(request.conn, reason, cx);
        }
        if let Some(Request::Fetch(fetch)) = request.body.as_deref_mut() {
            fetch.max_bytes = fetch.max_bytes.min(self.memory.fetch_bytes_max());
            fetch.max_wait_ms = fetch.max_wait_ms.min(external_requests::FETCH_WAIT_MS_MAX);
        }
        self.request_queue.push_back(request);
    }

    fn resume_blocked_connections(&mut self, cx: &mut BrokerContext<'_>) {
        while self.request_queue.len() < self.max_queued_requests
            && let Some(conn) = self.blocked_connections.pop_front()
        {
            self.read_request(conn, cx);
        }
    }

    #[cold]
    fn fail_authentication(
        &mut self,
        conn: Conn,
        response: Option<Bytes>,
        reason: String,
        cx: &mut BrokerContext<'_>,
    ) {
        let connection =
            self.remove_connection(conn).expect("the connection just received a frame");
        cx.emit(BrokerEvent::ClientDisconnected { host: connection.client_host, reason });
        if let Some(response) = response {
            cx.send(conn, response);
        }
        cx.close(conn);
    }

    /// Resets a connection and reports the reason to the operator.
    #[cold]
    fn disconnect(&mut self, conn: Conn, reason: String, cx: &mut BrokerContext<'_>) {
        let connection =
            self.remove_connection(conn).expect("only open connections are disconnected");
        cx.emit(BrokerEvent::ClientDisconnected { host: connection.client_host, reason });
        cx.abort(conn);
    }

    /// Closes a connection without a response, as Kafka does after a request that it cannot read.
    #[cold]
    fn close_for(&mut self, conn: Conn, reason: String, cx: &mut BrokerContext<'_>) {
        if let Some(connection) =
            self.connections.get(&conn).filter(|connection| connection.is_external)
        {
            cx.emit(BrokerEvent::ClientDisconnected {
                host: connection.client_host.clone(),
                reason,
            });
        }
        self.close(conn, cx);
    }

    fn close(&mut self, conn: Conn, cx: &mut BrokerContext<'_>) {
        if self.remove_connection(conn).is_some() {
            cx.close(conn);
        }
    }

    fn remove_connection(&mut self, conn: Conn) -> Option<Connection> {
        self.memory.set(conn, 0);
        // The spare bodies may keep the buffer of the connection's last request alive.
        self.spare_bodies = [None, None];
        self.connections.remove(&conn)
    }
}
