//! The outgoing connections of a replica (`RequestManager`, `KafkaNetworkChannel`).
//!
//! At most one response is expected from each address. A failure is followed by
//! `controller.quorum.retry.backoff.ms`, and a lost connection also by the backoff of Kafka's
//! `NetworkClient`.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use kafka_wire::codec::{Codec, Reader};
use kafka_wire::quorum::{QuorumApi, QuorumRequestHeader};
use machine::{Conn, Duration, FrameDecoder, Input, Instant};

use super::config::RaftConfig;
use super::event::{RaftContext, RaftEvent};
use super::messages::latest_version;

/// Hard-coded in `KafkaRaftManager`.
const RECONNECT_BACKOFF_MS: u64 = 50;
const RECONNECT_BACKOFF_MAX_MS: u64 = 500;

const RESPONSE_BYTES_MAX: usize = 100 << 20;

pub struct InboundResponse {
    pub source: Arc<str>,
    pub api: QuorumApi,
    /// `None` if the request timed out or its connection was lost.
    pub body: Option<Reader>,
}

struct PeerConnection {
    address: Arc<str>,
    socket: Option<RaftSocket>,
    /// The request whose response is still expected.
    expected: Option<QuorumRequestHeader>,
    retry_at: Instant,
    reconnect_at: Instant,
    lost_connections: u32,
    is_other_cluster: bool,
}

struct RaftSocket {
    conn: Conn,
    /// Requests queued until the connection is established; `None` once it is open.
    unsent: Option<Vec<Bytes>>,
    frames: FrameDecoder,
    /// In-flight requests and their deadlines.
    in_flight: VecDeque<(QuorumRequestHeader, Instant)>,
}

impl PeerConnection {
    fn ready_at(&self) -> Instant {
        self.retry_at.max(self.reconnect_at)
    }

    fn deadline(&self) -> Instant {
        let oldest = self.socket.as_ref().and_then(|socket| socket.in_flight.front());
        oldest.map_or(Instant::NEVER, |(_, deadline)| *deadline)
    }
}

pub struct RequestManager {
    config: Arc<RaftConfig>,
    client_id: String,
    bootstrap_servers: Vec<Arc<str>>,
    destinations: Vec<PeerConnection>,
    last_correlation_id: i32,
    /// Responses that the Raft thread has not seen yet.
    responses: VecDeque<InboundResponse>,
}

impl RequestManager {
    pub fn new(config: Arc<RaftConfig>) -> Self {
        let mut bootstrap: Vec<_> = config.quorum.bootstrap_servers.iter().collect();
        if bootstrap.is_empty() {
            bootstrap.extend(config.quorum.voters.iter().map(|(_, address)| address));
        }
        // Exclude this node's own address from the bootstrap servers.
        bootstrap.retain(|address| config.advertised_address.as_ref() != Some(address));
        Self {
            client_id: format!("raft-client-{}", config.node_id),
            bootstrap_servers: bootstrap.iter().map(|address| address.as_str().into()).collect(),
            destinations: Vec::new(),
            last_correlation_id: -1,
            responses: VecDeque::new(),
            config,
        }
    }

    fn index_of(&self, conn: Conn) -> Option<usize> {
        self.destinations
            .iter()
            .position(|to| to.socket.as_ref().is_some_and(|socket| socket.conn == conn))
    }

    fn destination(&mut self, address: &Arc<str>) -> &mut PeerConnection {
        let known = self.destinations.iter().position(|to| to.address == *address);
        let index = known.unwrap_or(self.destinations.len());
        if known.is_none() {
            self.destinations.push(PeerConnection {
                address: address.clone(),
                socket: None,
                expected: None,
                retry_at: Instant::ZERO,
                reconnect_at: Instant::ZERO,
                lost_connections: 0,
                is_other_cluster: false,
            });
        }
        &mut self.destinations[index]
    }

    pub fn owns(&self, conn: Conn) -> bool {
        self.index_of(conn).is_some()
    }

    pub fn is_ready(&self, address: &Arc<str>, now: Instant) -> bool {
        let mut busy =
            self.destinations.iter().filter(|to| to.expected.is_some() || to.ready_at() > now);
        busy.all(|to| to.address != *address)
    }

    pub fn expects_any_response(&self) -> bool {
        self.destinations.iter().any(|to| to.expected.is_some())
    }

    pub fn find_ready_bootstrap_server(&self, cx: &mut RaftContext<'_>) -> Option<Arc<str>> {
        let servers = self.bootstrap_servers.iter();
        let ready: Vec<_> = servers.filter(|address| self.is_ready(address, cx.now())).collect();
        cx.rng("bootstrap server").choose(&ready).map(|address| Arc::clone(address))
    }

    pub fn send(
        &mut self,
        address: &Arc<str>,
        api: QuorumApi,
        body: &impl Codec,
        cx: &mut RaftContext<'_>,
    ) {
        self.last_correlation_id = self.last_correlation_id.wrapping_add(1);
        let version = latest_version(api, &self.config.mechanisms);
        let header = QuorumRequestHeader { api, version, correlation_id: self.last_correlation_id };
        self.send_frame(address, header, header.request(&self.client_id, body), cx);
    }

    fn send_frame(
        &mut self,
        address: &Arc<str>,
        header: QuorumRequestHeader,
        frame: Bytes,
        cx: &mut RaftContext<'_>,
    ) {
        let deadline = cx.now() + self.config.quorum.request_timeout;
        let destination = self.destination(address);
        destination.expected = Some(header);
        let socket = destination.socket.get_or_insert_with(|| RaftSocket {
            conn: cx.connect(address),
            unsent: Some(Vec::new()),
            frames: FrameDecoder::new(RESPONSE_BYTES_MAX),
            in_flight: VecDeque::new(),
        });
        socket.in_flight.push_back((header, deadline));
        match &mut socket.unsent {
            Some(unsent) => unsent.push(frame),
            None => cx.send(socket.conn, frame),
        }
    }

    /// Handles a connection input. Returns whether the connection belongs to this request manager.
    pub fn handle(&mut self, input: &Input, conn: Conn, cx: &mut RaftContext<'_>) -> bool {
        let Some(index) = self.index_of(conn) else { return false };
        if self.handle_socket_input(index, input, cx).is_none() {
            if !matches!(input, Input::Closed { .. }) {
                cx.close(conn);
            }
            self.handle_disconnect(index, cx);
        }
        true
    }

    /// Returns `None` if the connection was closed or must be closed.
    fn handle_socket_input(
        &mut self,
        index: usize,
        input: &Input,
        cx: &mut RaftContext<'_>,
    ) -> Option<()> {
        let destination = &mut self.destinations[index];
        let socket = destination.socket.as_mut()?;
        match input {
            Input::Opened { conn, .. } => {
                socket.unsent.take()?.into_iter().for_each(|frame| cx.send(*conn, frame));
            }
            Input::Received { bytes, .. } => socket.frames.push(bytes),
            _ => return None,
        }
        while let Some(frame) = socket.frames.next_frame().ok()? {
            let (header, _) = *socket.in_flight.front()?;
            let body = Some(header.read_response(frame)?);
            socket.in_flight.pop_front();
            destination.lost_connections = 0;
            if destination.expected == Some(header) {
                let source = destination.address.clone();
                self.responses.push_back(InboundResponse { source, api: header.api, body });
            }
        }
        Some(())
    }

    fn handle_disconnect(&mut self, index: usize, cx: &mut RaftContext<'_>) {
        let destination = &mut self.destinations[index];
        let backoff_ms = RECONNECT_BACKOFF_MS << destination.lost_connections.min(4);
        let per_mille = cx.rng("reconnect backoff").between(800, 1_200);
        let backoff = Duration::from_micros(backoff_ms.min(RECONNECT_BACKOFF_MAX_MS) * per_mille);
        destination.reconnect_at = cx.now() + backoff;
        destination.lost_connections += 1;
        let last = destination.socket.take().and_then(|mut socket| socket.in_flight.pop_back());
        if let Some((header, _)) = last.filter(|last| destination.expected == Some(last.0)) {
            let source = destination.address.clone();
            self.responses.push_back(InboundResponse { source, api: header.api, body: None });
        }
    }

    /// Closes the connections on which a request has timed out.
    pub fn expire_requests(&mut self, cx: &mut RaftContext<'_>) {
        for index in 0..self.destinations.len() {
            let destination = &self.destinations[index];
            if let Some(socket) = &destination.socket
                && destination.deadline() <= cx.now()
            {
                cx.close(socket.conn);
                self.handle_disconnect(index, cx);
            }
        }
    }

    pub fn next_response(&mut self) -> Option<InboundResponse> {
        let response = self.responses.pop_front()?;
        self.destination(&response.source).expected = None;
        Some(response)
    }

    pub fn back_off(&mut self, address: &Arc<str>, now: Instant) {
        self.destination(address).retry_at = now + self.config.quorum.retry_backoff;
    }

    /// Reports a cluster id mismatch, once per address.
    pub fn report_other_cluster(&mut self, address: &Arc<str>, cx: &mut RaftContext<'_>) {
        if !std::mem::replace(&mut self.destination(address).is_other_cluster, true) {
            cx.emit(RaftEvent::InconsistentClusterId(address.clone()));
        }
    }

    /// Called after a state transition, so that responses to earlier requests are ignored.
    pub fn reset_all(&mut self) {
        self.responses.clear();
        for destination in &mut self.destinations {
            destination.expected = None;
            destination.retry_at = Instant::ZERO;
        }
    }

    /// The earliest request deadline or backoff expiry.
    pub fn wake_at(&self, now: Instant) -> Instant {
        self.destinations.iter().fold(Instant::NEVER, |earliest, to| {
            let backoff_end = if to.ready_at() > now { to.ready_at() } else { Instant::NEVER };
            earliest.min(backoff_end).min(to.deadline())
        })
    }
}
