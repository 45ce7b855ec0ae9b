//! Simulates TCP connections as implemented by Linux.
//!
//! Each direction of a connection is a queue of segments. Segments at the front are in flight, each
//! with a scheduled event. Delivery always takes the front segment, so a stream is FIFO by
//! construction. A partitioned link drops segments silently. They stay queued and are retransmitted
//! when the retransmission timer expires (200 ms after the segment was sent, then doubling up to
//! 120 s). After the partition heals, a stream therefore resumes at its next retransmission, not
//! immediately. The connection times out at the sixteenth expiry (924.6 s after the first loss).
//!
//! A direction makes progress only if both data *and* acknowledgements get through. If only the
//! reverse direction is partitioned, data sent within the first timeout arrives. After that, only
//! the front segment is retransmitted, and all later segments wait for its acknowledgement. Fast
//! retransmit is not modelled: it needs data after the lost segment, and would only shorten stalls
//! from partitions under 200 ms.
//!
//! A held link postpones the arrival events of segments and RSTs. They stay in flight, and meet the
//! link and the receiver as these are at the release.
//!
//! ```text
//!   SynSent ──answered──► Established ──close()──► FinWait ──FIN delivered──► Closed
//!      └──────refused, timed out, abort(), RST, FIN from the peer, exit─────────┘
//! ```
//!
//! A powered-on host responds with RST to a segment for an unknown connection. An RST is never
//! retransmitted. In `FinWait` the socket no longer has an owner, and its host sends the remaining
//! data. The host responds with RST to any data that reaches such a socket.
//!
//! A SYN is retransmitted after 1, 3, 7, 15, 31 and 63 s, and times out after 127 s. Both machines
//! are notified of the connection when the SYN-ACK reaches the client, one round trip after the
//! successful SYN. The accepting side is notified first. A paused process still accepts connections
//! (its kernel does), and sees them when it resumes.

mod flow_control;
mod handshake;

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use machine::{CloseReason, Conn, Context, Input};

use crate::connect_failures::ConnectFailures;
use crate::event_queue::{Cause, NodeInput, Queue, QueuedEvent, SocketId};
use crate::fault::ConnectionFilter;
use crate::network::{Interface, Link, Network, RTO_INITIAL, RTO_MAX};

/// Linux gives up once the retransmission timer has expired this many times, that is, after 15
/// retransmissions (`tcp_retries2`).
const RETRANSMISSIONS_MAX: u32 = 16;
const SEND_BUFFER_LIMIT: usize = Context::<'static, ()>::SEND_BUFFER_LIMIT;
/// A placeholder for the socket of a connection that the machine has closed or knows to be closed.
const NO_SOCKET: SocketId = SocketId::MAX;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum TcpState {
    #[default]
    Closed,
    SynSent,
    Established,
    /// Closed by its process. The host sends the remaining data and a FIN.
    FinWait,
}

/// The progress of a `shutdown`, which sends a FIN while the socket stays established. Closing the
/// socket later sends a second FIN, which ends the connection as usual.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum HalfClose {
    #[default]
    None,
    Sent,
    Delivered,
}

/// A segment of a stream. An empty segment represents the FIN.
struct TcpSegment {
    bytes: Bytes,
    sent_at: u64,
    cause: Cause,
}

struct Retransmission {
    expiries: u32,
    /// Whether the data itself was lost, not just its acknowledgement.
    data_lost: bool,
}

/// One end of a connection, including its outgoing direction.
#[derive(Default)]
struct Socket {
    node: u32,
    host: u32,
    conn: u64,
    state: TcpState,
    half_close: HalfClose,
    /// Whether the machine still holds the connection: it has neither closed it nor been notified
    /// of its closure.
    is_owned: bool,
    /// Counts the connections that have used this slot.
    generation: u32,
    send_queue: VecDeque<TcpSegment>,
    in_flight: usize,
    /// Incremented when all in-flight segments are lost, which invalidates their scheduled events.
    flight: u32,
    last_arrival: u64,
    /// Bytes sent and not yet handled by the peer's machine.
    queued_bytes: usize,
    /// Received bytes that are waiting in the node's inbox.
    unread_bytes: usize,
    /// Received bytes that the machine has handled, but that still count as queued at the peer.
    buffered_bytes: usize,
    /// Whether a [`QueuedEvent::WindowProbe`] of this socket is scheduled.
    is_probing: bool,
    was_full: bool,
    retransmission: Option<Retransmission>,
    retransmission_token: u32,
}

impl Socket {
    fn can_transmit(&self) -> bool {
        let waits = self.retransmission.as_ref().is_some_and(|r| r.data_lost || r.expiries > 0);
        self.is_connected() && !waits
    }

    fn is_connected(&self) -> bool {
        matches!(self.state, TcpState::Established | TcpState::FinWait)
    }

    /// Closes without sending anything. Segments in flight still arrive.
    fn discard(&mut self) {
        self.state = TcpState::Closed;
        self.send_queue.truncate(self.in_flight);
        self.retransmission = None;
    }

    #[inline(always)]
    fn push_segment(&mut self, bytes: Bytes, queue: &Queue) {
        let sent_at = queue.now();
        let cause = queue.step;
        self.send_queue.push_back(TcpSegment { bytes, sent_at, cause });
    }

    /// Transmits the next queued segment.
    #[inline(always)]
    fn transmit(&mut self, id: SocketId, link: &mut Link, queue: &mut Queue) {
        let segment = &mut self.send_queue[self.in_flight];
        segment.sent_at = queue.now();
        let at = link.arrival_time(segment.bytes.len(), queue.now()).max(self.last_arrival);
        self.last_arrival = at;
        self.in_flight += 1;
        queue.push(at, QueuedEvent::SegmentArrived { socket: id, flight: self.flight });
    }

    fn lose_flight(&mut self) {
        self.flight = self.flight.wrapping_add(1);
        self.in_flight = 0;
    }
}

/// The connecting side of a new connection.
#[derive(Clone)]
struct PendingConnect {
    address: Arc<str>,
    port: u16,
    interface: Interface,
    started_at: u64,
    retries: u32,
    cause: Cause,
}

struct Connection {
    connect: PendingConnect,
    sockets: [Socket; 2],
    is_free: bool,
    /// When the last segment passed a [`ConnectionFilter::Idle`], in µs; `None` once the filter has
    /// dropped the connection.
    active_at: Option<u64>,
}

#[derive(Default)]
struct Connections {
    connections: Vec<Connection>,
    free: Vec<SocketId>,
}

impl Connections {
    /// Allocates a connection and returns the socket of the connecting side.
    fn add(&mut self, connect: PendingConnect, from: u32, to: u32) -> SocketId {
        let id = self.free.pop().unwrap_or_else(|| {
            let sockets = Default::default();
            let connect = connect.clone();
            self.connections.push(Connection { connect, sockets, is_free: true, active_at: None });
            self.connections.len() as u32 * 2 - 2
        });
        let slot = &mut self.connections[id as usize / 2];
        assert!(slot.is_free, "two connections never share a slot");
        slot.is_free = false;
        slot.active_at = Some(connect.started_at);
        slot.connect = connect;
        let (socket, peer) = self.ends(id);
        socket.host = from;
        peer.host = to;
        id
    }

    fn connect(&mut self, id: SocketId) -> &mut PendingConnect {
        &mut self.connections[id as usize / 2].connect
    }

    #[inline]
    fn socket(&self, id: SocketId) -> &Socket {
        &self.connections[id as usize / 2].sockets[id as usize % 2]
    }

    #[inline]
    fn socket_mut(&mut self, id: SocketId) -> &mut Socket {
        &mut self.connections[id as usize / 2].sockets[id as usize % 2]
    }

    /// The socket and its peer.
    #[inline]
    fn ends(&mut self, id: SocketId) -> (&mut Socket, &mut Socket) {
        let [first, second] = &mut self.connections[id as usize / 2].sockets;
        if id.is_multiple_of(2) { (first, second) } else { (second, first) }
    }

    /// Frees the slot once neither end needs it. May be called twice, because one packet can close
    /// both ends.
    fn release(&mut self, id: SocketId) {
        let Connection { sockets, is_free, .. } = &mut self.connections[id as usize / 2];
        let is_done = |socket: &Socket| {
            socket.state == TcpState::Closed && !socket.is_owned && socket.send_queue.is_empty()
        };
        if *is_free || !sockets.iter().all(is_done) {
            return;
        }
        *is_free = true;
        for socket in sockets {
            *socket = Socket {
                send_queue: std::mem::take(&mut socket.send_queue),
                generation: socket.generation.wrapping_add(1),
                flight: socket.flight.wrapping_add(1),
                retransmission_token: socket.retransmission_token.wrapping_add(1),
                ..Socket::default()
            };
        }
        self.free.push(id & !1);
    }
}

/// How a process ended, which determines what happens to its connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ProcessExit {
    /// The process was killed or panicked, so its connections are reset. The RST travels like any
    /// other packet, and queued data is dropped.
    Killed,
    /// The machine called `exit`. Sent data is delivered and followed by a FIN, except that a
    /// connection with unread input is reset.
    Exited,
    /// The host lost power, so nothing more is sent.
    PowerLoss,
}

/// The arrival of a segment or an RST, postponed until the link between two hosts is released.
struct HeldArrival {
    from: u32,
    to: u32,
    event: QueuedEvent,
}

/// All connections, and the network they use. Methods that return a [`NodeInput`] leave its
/// delivery to the caller.
pub(crate) struct Tcp {
    pub(crate) network: Network,
    connections: Connections,
    /// The sockets of each node's current process, indexed from `Conn(1)`.
    conns: Vec<Vec<SocketId>>,
    pub(crate) connect_failures: ConnectFailures,
    /// See [`crate::World::allow_half_close`].
    pub(crate) half_closing_nodes: Vec<u32>,
    /// In the order in which they were due.
    held: Vec<HeldArrival>,
}

/// Calls made by machines.
impl Tcp {
    pub(crate) fn new(seed: u64) -> Self {
        let network = Network::new(seed);
        let connections = Connections::default();
        Self {
            network,
            connections,
            conns: Vec::new(),
            connect_failures: ConnectFailures::default(),
            half_closing_nodes: Vec::new(),
            held: Vec::new(),
        }
    }

    pub(crate) fn add_node(&mut self) {
        self.conns.push(Vec::new());
    }

    /// The socket for `conn`, if the machine still holds that connection.
    #[inline]
    pub(crate) fn socket_of(&self, node: u32, conn: Conn) -> Option<SocketId> {
        let place = usize::try_from(conn.0.wrapping_sub(1)).ok()?;
        self.conns[node as usize].get(place).copied().filter(|id| *id != NO_SOCKET)
    }

    /// The other end of a connection that a node has accepted.
    pub(crate) fn peer_of(&self, node: u32, conn: Conn) -> Option<(u32, Conn)> {
        let peer = self.connections.socket(self.socket_of(node, conn)? ^ 1);
        Some((peer.node, Conn(peer.conn)))
    }

    /// Whether any connection between the two nodes is waiting for its retransmission timer.
    pub(crate) fn is_retransmitting(&self, a: u32, b: u32) -> bool {
        self.conns[a as usize].iter().filter(|id| **id != NO_SOCKET).any(|id| {
            let ends = [*id, *id ^ 1].map(|id| self.connections.socket(id));
            ends[1].node == b && ends.iter().any(|end| end.retransmission.is_some())
        })
    }

    /// Whether a process is still trying to connect to a stale address of `host`.
    pub(crate) fn is_connecting_to_old_address(&self, node: u32, host: u32) -> bool {
        self.conns[node as usize].iter().filter(|id| **id != NO_SOCKET).any(|id| {
            let Connection { connect, sockets: [own, peer], .. } =
                &self.connections.connections[*id as usize / 2];
            own.state == TcpState::SynSent
                && peer.host == host
                && self.network.leads_to_old_address(own.host, host, connect.started_at)
        })
    }

    /// Removes the connection from the machine's open connections and returns its socket.
    pub(crate) fn take_socket(&mut self, node: u32, conn: Conn) -> Option<SocketId> {
        let id = self.socket_of(node, conn)?;
        self.conns[node as usize][conn.0 as usize - 1] = NO_SOCKET;
        Some(id)
    }

    fn hosts_of(&self, id: SocketId) -> (u32, u32) {
        (self.connections.socket(id).host, self.connections.socket(id ^ 1).host)
    }

    fn assign_conn(&mut self, node: u32, id: SocketId) -> Conn {
        let conns = &mut self.conns[node as usize];
        conns.push(id);
        let conn = conns.len() as u64;
        let socket = self.connections.socket_mut(id);
        socket.node = node;
        socket.conn = conn;
        socket.is_owned = true;
        Conn(conn)
    }

    pub(crate) fn connect(
        &mut self,
        node: u32,
        host: u32,
        address: &str,
        queue: &mut Queue,
    ) -> Conn {
        let mut found = self.network.resolve(host, address);
        found.take_if(|(to, ..)| {
            self.network.is_filtered(host, *to, |filter| filter == ConnectionFilter::Name)
        });
        let (to, interface, port) = found.unwrap_or((host, Interface::Loopback, 0));
        let started_at = queue.now();
        let cause = queue.step;
        let connect = PendingConnect {
            address: address.into(),
            port,
            interface,
            started_at,
            retries: 0,
            cause,
        };
        let id = self.connections.add(connect, host, to);
        let conn = self.assign_conn(node, id);
        let socket = self.connections.socket_mut(id);
        socket.state = TcpState::SynSent;
        let generation = socket.generation;
        if found.is_some() {
            self.send_syn(id, generation, queue);
        } else {
            let at = self.network.link(host, host).arrival_time(0, queue.now());
            let reason = CloseReason::UnknownHost;
            self.note_failed_attempt(id, reason, at);
            queue.push(at, QueuedEvent::ConnectFailed { socket: id, generation, reason });
        }
        conn
    }

    pub(crate) fn queued_bytes(&self, node: u32, conn: Conn) -> usize {
        self.socket_of(node, conn).map_or(0, |id| self.connections.socket(id).queued_bytes)
    }

    /// Queues data on a socket. `bytes` must not be empty.
    #[inline]
    pub(crate) fn send(&mut self, id: SocketId, mut bytes: Bytes, queue: &mut Queue) {
        let (socket, peer) = self.connections.ends(id);
        if !matches!(socket.state, TcpState::Established | TcpState::SynSent) {
            return;
        }
        socket.queued_bytes += bytes.len();
        socket.was_full |= socket.queued_bytes > SEND_BUFFER_LIMIT;
        let can_transmit = socket.can_transmit();
        let link = self.network.link(socket.host, peer.host);
        let mut len = link.segment_len(bytes.len());
        while len < bytes.len() {
            socket.push_segment(bytes.split_to(len), queue);
            if can_transmit {
                socket.transmit(id, link, queue);
            }
            len = link.segment_len(bytes.len());
        }
        socket.push_segment(bytes, queue);
        if can_transmit {
            socket.transmit(id, link, queue);
        }
    }

    pub(crate) fn send_unstored(&mut self, id: SocketId, count: u64, now: u64) {
        let (from, to) = self.hosts_of(id);
        self.network.link(from, to).transfer(count, now);
    }

    /// Sends the queued data and then a FIN. Like Linux, sends an RST instead if received bytes are
    /// unread.
    pub(crate) fn close(&mut self, id: SocketId, queue: &mut Queue) {
        let socket = self.connections.socket_mut(id);
        if socket.state == TcpState::Established && socket.unread_bytes > 0 {
            return self.abort(id, queue);
        }
        socket.is_owned = false;
        match socket.state {
            TcpState::Established => {
                socket.state = TcpState::FinWait;
                self.send_fin(id, queue);
            }
            TcpState::SynSent => self.discard(id),
            TcpState::Closed | TcpState::FinWait => self.connections.release(id),
        }
    }

    pub(crate) fn shutdown(&mut self, id: SocketId, queue: &mut Queue) {
        let socket = self.connections.socket_mut(id);
        if socket.state == TcpState::Established && socket.half_close == HalfClose::None {
            socket.half_close = HalfClose::Sent;
            self.send_fin(id, queue);
        }
    }

    /// Discards the send queue and sends an RST after the in-flight segments.
    pub(crate) fn abort(&mut self, id: SocketId, queue: &mut Queue) {
        self.connections.socket_mut(id).is_owned = false;
        self.reset(id, queue.step, queue);
    }

    /// Closes a process's connections and listeners.
    pub(crate) fn end_process(
        &mut self,
        node: u32,
        host: u32,
        exit: ProcessExit,
        queue: &mut Queue,
    ) {
        self.network.close_listener(host, node, None);
        self.connect_failures.process_ended(node);
        let conns = std::mem::take(&mut self.conns[node as usize]);
        for id in conns.into_iter().filter(|id| *id != NO_SOCKET) {
            match exit {
                ProcessExit::Killed => self.abort(id, queue),
                ProcessExit::Exited => self.close(id, queue),
                ProcessExit::PowerLoss => {
                    self.connections.socket_mut(id).is_owned = false;
                    self.discard(id);
                }
            }
        }
    }

    /// Drops all connections of a host that loses power, including those left behind by exited
    /// processes.
    pub(crate) fn power_off(&mut self, host: u32) {
        self.network.hosts[host as usize].powered = false;
        for id in 0..self.connections.connections.len() as u32 * 2 {
            let socket = self.connections.socket_mut(id);
            if socket.host == host && socket.state != TcpState::Closed {
                self.discard(id);
            }
        }
    }
}

/// Sending.
impl Tcp {
    fn discard(&mut self, id: SocketId) {
        self.connections.socket_mut(id).discard();
        self.connections.release(id);
    }

    fn send_fin(&mut self, id: SocketId, queue: &mut Queue) {
        let socket = self.connections.socket_mut(id);
        socket.push_segment(Bytes::new(), queue);
        if socket.can_transmit() {
            self.transmit(id, queue);
        }
    }

    fn reset(&mut self, id: SocketId, cause: Cause, queue: &mut Queue) {
        if self.connections.socket(id).is_connected() {
            self.send_reset(id, cause, queue);
        }
        self.discard(id);
    }

    fn send_reset(&mut self, id: SocketId, cause: Cause, queue: &mut Queue) {
        let (socket, peer) = self.connections.ends(id);
        let link = self.network.link(socket.host, peer.host);
        let at = link.arrival_time(0, queue.now()).max(socket.last_arrival);
        let generation = peer.generation;
        queue.push(at, QueuedEvent::Reset { socket: id ^ 1, generation, cause });
    }

    /// Transmits the next queued segment.
    fn transmit(&mut self, id: SocketId, queue: &mut Queue) {
        let (socket, peer) = self.connections.ends(id);
        socket.transmit(id, self.network.link(socket.host, peer.host), queue);
    }

    pub(crate) fn transmit_all(&mut self, id: SocketId, queue: &mut Queue) {
        let socket = self.connections.socket_mut(id);
        for _ in socket.in_flight..socket.send_queue.len() {
            self.transmit(id, queue);
        }
    }
}

/// Filters.
impl Tcp {
    /// Whether a packet that this socket sends would reach its peer now.
    fn can_deliver(&mut self, id: SocketId) -> bool {
        let (from, to) = self.hosts_of(id);
        let (client, server) = self.hosts_of(id & !1);
        let connection = &self.connections.connections[id as usize / 2];
        let is_dropped = self.network.is_filtered(client, server, |filter| match filter {
            ConnectionFilter::Port(port) => port == connection.connect.port,
            ConnectionFilter::Idle(_) => connection.active_at.is_none(),
            ConnectionFilter::Name => false,
        });
        !is_dropped && self.network.can_deliver(from, to)
    }

    /// Records that a segment has reached the filters of this socket's connection.
    fn update_idle_timer(&mut self, id: SocketId, now: u64) {
        let (client, server) = self.hosts_of(id & !1);
        let active_at = &mut self.connections.connections[id as usize / 2].active_at;
        for filter in self.network.filters(client, server) {
            if let ConnectionFilter::Idle(limit) = filter {
                let is_known = active_at.is_some_and(|at| now - at <= limit.as_micros());
                *active_at = is_known.then_some(now);
            }
        }
    }

    /// Treats the connections that `from` has opened to `to` as if they had just been used.
    pub(crate) fn restart_idle_timers(&mut self, from: u32, to: u32, now: u64) {
        for connection in &mut self.connections.connections {
            if (connection.sockets[0].host, connection.sockets[1].host) == (from, to) {
                connection.active_at = Some(now);
            }
        }
    }
}

/// Held links.
impl Tcp {
    /// Postpones the arrival of a packet from `sender` if its link is held. Returns whether it did.
    fn hold(&mut self, sender: SocketId, event: QueuedEvent) -> bool {
        let (from, to) = self.hosts_of(sender);
        let is_held = self.network.is_held(from, to);
        if is_held {
            self.held.push(HeldArrival { from, to, event });
        }
        is_held
    }

    /// Schedules the postponed arrivals on all links that are no longer held.
    pub(crate) fn deliver_released(&mut self, queue: &mut Queue) {
        let network = &self.network;
        for held in self.held.extract_if(.., |held| !network.is_held(held.from, held.to)) {
            queue.push(queue.now(), held.event);
        }
    }

    /// When the oldest segment that is in flight between two hosts was sent, in µs.
    pub(crate) fn in_flight_since(&self, from: u32, to: u32) -> Option<u64> {
        (0..self.connections.connections.len() as u32 * 2)
            .filter(|id| self.hosts_of(*id) == (from, to))
            .map(|id| self.connections.socket(id))
            .filter(|socket| socket.in_flight > 0)
            .map(|socket| socket.send_queue[0].sent_at)
            .min()
    }
}

/// Receiving.
impl Tcp {
    /// The fast path for segment arrival, when the connection is healthy and the peer's machine can
    /// handle the bytes immediately. Equivalent to [`Self::segment_arrived`] followed by
    /// [`Self::bytes_consumed`]. In all other cases it changes nothing and returns `None`.
    #[inline(always)]
    pub(crate) fn deliver_at_once(
        &mut self,
        id: SocketId,
        flight: u32,
        is_ready: impl FnOnce(u32) -> bool,
    ) -> Option<NodeInput> {
        let (socket, peer) = self.connections.ends(id);
        let is_usual = socket.flight == flight
            && !socket.was_full
            && peer.state == TcpState::Established
            && peer.is_owned
            && self.network.is_undisturbed(socket.host, peer.host)
            && is_ready(peer.node);
        if !is_usual {
            return None;
        }
        let TcpSegment { bytes, cause, .. } =
            socket.send_queue.pop_front_if(|segment| !segment.bytes.is_empty())?;
        socket.in_flight -= 1;
        socket.queued_bytes = socket.queued_bytes.saturating_sub(bytes.len());
        let input = Input::Received { conn: Conn(peer.conn), bytes };
        Some(NodeInput { node: peer.node, input, cause })
    }

    /// Handles the socket's front segment reaching the peer's host.
    pub(crate) fn segment_arrived(
        &mut self,
        id: SocketId,
        flight: u32,
        queue: &mut Queue,
    ) -> Option<NodeInput> {
        let socket = self.connections.socket(id);
        if socket.flight != flight {
            return None;
        }
        let state = socket.state;
        if self.hold(id, QueuedEvent::SegmentArrived { socket: id, flight }) {
            return None;
        }
        self.update_idle_timer(id, queue.now());
        if !self.can_deliver(id) {
            self.segments_lost(id, queue);
            return None;
        }
        if !self.can_deliver(id ^ 1) && state != TcpState::Closed {
            // The segment arrives, but the acknowledgement does not.
            self.start_retransmission_timer(id, false, queue);
        }
        let socket = self.connections.socket_mut(id);
        socket.in_flight -= 1;
        let segment =
            socket.send_queue.pop_front().expect("every arrival event has a queued segment");
        if segment.bytes.is_empty() {
            if socket.half_close == HalfClose::Sent {
                return self.half_close_arrived(id, segment.cause, queue);
            }
            return self.fin_arrived(id, segment.cause);
        }
        self.data_arrived(id, segment, queue)
    }

    fn data_arrived(
        &mut self,
        id: SocketId,
        segment: TcpSegment,
        queue: &mut Queue,
    ) -> Option<NodeInput> {
        let TcpSegment { mut bytes, cause, .. } = segment;
        let begun_at = self.connections.connect(id).started_at;
        let (socket, peer) = self.connections.ends(id);
        match peer.state {
            TcpState::Established => {
                peer.unread_bytes += bytes.len();
                let link = self.network.link(socket.host, peer.host);
                if let Some(bit) = link.take_bit_to_flip(bytes.len()) {
                    let mut corrupt = BytesMut::from(&bytes[..]);
                    corrupt[bit / 8] ^= 1 << (bit % 8);
                    bytes = corrupt.freeze();
                }
                let input = Input::Received { conn: Conn(peer.conn), bytes };
                return Some(NodeInput { node: peer.node, input, cause });
            }
            TcpState::FinWait => self.reset(id ^ 1, cause, queue),
            TcpState::Closed | TcpState::SynSent => {
                let has_moved = begun_at < self.network.hosts[peer.host as usize].address_since;
                if socket.state != TcpState::Closed && !has_moved {
                    self.send_reset(id ^ 1, cause, queue);
                }
            }
        }
        self.connections.release(id);
        None
    }

    fn half_close_arrived(
        &mut self,
        id: SocketId,
        cause: Cause,
        queue: &mut Queue,
    ) -> Option<NodeInput> {
        let (socket, peer) = self.connections.ends(id);
        socket.half_close = HalfClose::Delivered;
        match peer.state {
            TcpState::Established if !self.half_closing_nodes.contains(&peer.node) => {
                peer.state = TcpState::FinWait;
                self.send_fin(id ^ 1, queue);
                self.closed(id ^ 1, CloseReason::EndOfStream, cause)
            }
            // The peer's own FIN is on its way.
            TcpState::FinWait => {
                self.connections.release(id);
                None
            }
            TcpState::Established => {
                let input = Input::Received { conn: Conn(peer.conn), bytes: Bytes::new() };
                Some(NodeInput { node: peer.node, input, cause })
            }
            // A host that has forgotten the connection responds to a FIN as it does to data.
            TcpState::Closed | TcpState::SynSent => {
                let segment = TcpSegment { bytes: Bytes::new(), sent_at: queue.now(), cause };
                self.data_arrived(id, segment, queue)
            }
        }
    }

    /// Handles an incoming FIN, which closes both ends.
    fn fin_arrived(&mut self, id: SocketId, cause: Cause) -> Option<NodeInput> {
        let (socket, peer) = self.connections.ends(id);
        socket.discard();
        if peer.state != TcpState::Established {
            self.connections.release(id);
            return None;
        }
        peer.discard();
        self.closed(id ^ 1, CloseReason::EndOfStream, cause)
    }

    /// Handles an RST reaching this socket.
    pub(crate) fn reset_arrived(
        &mut self,
        id: SocketId,
        generation: u32,
        cause: Cause,
        now: u64,
    ) -> Option<NodeInput> {
        let socket = self.connections.socket(id);
        if socket.generation != generation || !socket.is_connected() {
            return None;
        }
        if self.hold(id ^ 1, QueuedEvent::Reset { socket: id, generation, cause }) {
            return None;
        }
        self.update_idle_timer(id, now);
        if !self.can_deliver(id ^ 1) {
            return None;
        }
        self.connections.socket_mut(id).discard();
        self.closed(id, CloseReason::Reset, cause)
    }

    /// Closes the socket and notifies the machine if it still owns the socket.
    fn closed(&mut self, id: SocketId, reason: CloseReason, cause: Cause) -> Option<NodeInput> {
        let socket = self.connections.socket_mut(id);
        if !socket.is_owned {
            self.connections.release(id);
            return None;
        }
        let input = Input::Closed { conn: Conn(socket.conn), reason };
        Some(NodeInput { node: socket.node, input, cause })
    }

    /// Marks all in-flight segments as lost. They stay queued for retransmission.
    fn segments_lost(&mut self, id: SocketId, queue: &mut Queue) {
        let socket = self.connections.socket_mut(id);
        socket.lose_flight();
        if socket.state == TcpState::Closed {
            socket.send_queue.clear();
            self.connections.release(id);
        } else {
            self.start_retransmission_timer(id, true, queue);
        }
    }

    /// Starts the retransmission timer, counted from when the front segment was sent.
    fn start_retransmission_timer(&mut self, id: SocketId, lost: bool, queue: &mut Queue) {
        let socket = self.connections.socket_mut(id);
        if let Some(retransmission) = &mut socket.retransmission {
            retransmission.data_lost |= lost;
            return;
        }
        let sent_at = socket.send_queue.front().map_or(queue.now(), |segment| segment.sent_at);
        socket.retransmission = Some(Retransmission { expiries: 0, data_lost: lost });
        let token = socket.retransmission_token.wrapping_add(1);
        socket.retransmission_token = token;
        let at = (sent_at + RTO_INITIAL).max(queue.now());
        queue.push(at, QueuedEvent::RetransmissionTimeout { socket: id, token });
    }

    pub(crate) fn retransmission_timeout(
        &mut self,
        id: SocketId,
        token: u32,
        queue: &mut Queue,
    ) -> Option<NodeInput> {
        if self.connections.socket(id).retransmission_token != token {
            return None;
        }
        let arrives = self.can_deliver(id);
        let is_acknowledged = self.can_deliver(id ^ 1);
        let socket = self.connections.socket_mut(id);
        let retransmission = socket.retransmission.as_mut()?;
        retransmission.expiries += 1;
        if retransmission.expiries == RETRANSMISSIONS_MAX {
            socket.lose_flight();
            socket.discard();
            return self.closed(id, CloseReason::TimedOut, 0);
        }
        let wait = (RTO_INITIAL << retransmission.expiries.min(10)).min(RTO_MAX);
        if arrives && is_acknowledged {
            socket.retransmission = None;
            self.transmit_all(id, queue);
            return None;
        }
        // While acknowledgements are being lost, only the first retransmission delivers the lost
        // segment. Later ones are duplicates.
        if arrives
            && retransmission.data_lost
            && socket.in_flight == 0
            && !socket.send_queue.is_empty()
        {
            retransmission.data_lost = false;
            self.transmit(id, queue);
        }
        let event = QueuedEvent::RetransmissionTimeout { socket: id, token };
        queue.push(queue.now() + wait, event);
        None
    }
}
