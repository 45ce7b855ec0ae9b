//! Leader election connections (`QuorumCnxManager`). Each pair of servers has one connection,
//! opened by the server with the larger id, with a send queue that holds one message.
//!
//! ```text
//!                 send, connect back             opened, the peer is smaller
//!   Disconnected ─────────────────► Connecting ───────────────────────────► Connected
//!    ▲ ◄───── refused, timed out ─────┘ opened, the peer is larger:             │
//!    │ ◄──────────────────────────────┘ send our id, close, wait for the peer   │
//!    └──────────────── closed, or the peer reconnects ──────────────────────────┘
//!   any state ── a larger peer connects ──► Connected
//! ```
//!
//! Connections are not opened periodically, only when there is something to send, when a server
//! with a smaller id has requested it by connecting, or when the election connects to all servers
//! ([`QuorumCnxManager::connect_all`]).
//!
//! A server that is not in this server's configuration may also connect, such as one that was added
//! to the ensemble but is not yet known to the others.

use std::sync::Arc;

use bytes::Bytes;
use machine::{Conn, Duration, Instant, SortedMap, Timers};

use crate::config::{QuorumPeerConfig, QuorumServer};
use crate::event::{Cx, QuorumPeerEvent};
use crate::id::ServerId;
use crate::wire::election_message::{ElectionMessageStream, InitialMessage, Notification};

/// The maximum number of peers tracked. A server id is one byte.
const MAX_PEERS: usize = 255;

#[derive(Debug)]
pub(super) struct QuorumCnxManager {
    me: ServerId,
    /// The address of this server's election port in initial messages, since 3.5.
    own_address: Option<Arc<str>>,
    /// `cnxTimeout`
    connect_timeout: Duration,
    peers: SortedMap<ServerId, PeerConnection>,
    /// The peer at the other end of each outgoing or identified connection.
    peer_by_conn: SortedMap<Conn, ServerId>,
    /// Accepted connections whose initial message is incomplete.
    unidentified: SortedMap<Conn, ElectionMessageStream>,
    /// The deadlines for connections to open, or to send their initial message.
    timers: Timers<Conn>,
}

/// The connection between this server and one other.
#[derive(Debug)]
struct PeerConnection {
    /// `None` for a server that is not in the configuration and has not sent its address.
    address: Option<Arc<str>>,
    state: PeerConnectionState,
    /// The send queue, which holds one message. A newer message replaces it.
    queued_message: Option<Bytes>,
    /// The last message sent. It is resent on a new connection, because it may not have arrived on
    /// the old one.
    last_message_sent: Option<Bytes>,
    /// Whether a message was ever queued for this peer or received from it.
    contacted: bool,
}

#[derive(Debug)]
enum PeerConnectionState {
    Disconnected,
    Connecting { conn: Conn, retry: bool },
    Connected { conn: Conn, stream: ElectionMessageStream },
}
use PeerConnectionState::*;

impl QuorumCnxManager {
    pub fn new(config: &QuorumPeerConfig) -> Self {
        let others = config.servers.iter().filter(|(id, _)| **id != config.id);
        let address_of =
            |server: &QuorumServer| format!("{}:{}", server.host, server.election_port).into();
        let peers = others.map(|(id, server)| (*id, PeerConnection::new(Some(address_of(server)))));
        let own = if config.release.sends_election_address {
            config.servers.get(&config.id)
        } else {
            None
        };
        Self {
            me: config.id,
            own_address: own.map(address_of),
            connect_timeout: config.cnx_timeout,
            peers: peers.collect(),
            peer_by_conn: SortedMap::new(),
            unidentified: SortedMap::new(),
            timers: Timers::new(),
        }
    }

    /// Whether this connection belongs to the election.
    pub fn owns(&self, conn: Conn) -> bool {
        self.peer_by_conn.contains_key(&conn) || self.unidentified.contains_key(&conn)
    }

    pub fn wake_at(&self) -> Option<Instant> {
        self.timers.next_deadline()
    }

    /// Sends a message now, or as soon as the server is reachable. Only the newest unsent message
    /// is kept.
    pub fn send(&mut self, to: ServerId, message: Bytes, cx: &mut Cx) {
        let Some(peer) = self.peers.get_mut(&to) else { return };
        peer.contacted = true;
        peer.queued_message = Some(message);
        peer.flush(cx);
        self.connect_one(to, cx);
    }

    /// Whether any send queue is empty (`haveDelivered`; its comment in Java says "all queues", but
    /// its code checks for any).
    pub fn have_delivered(&self) -> bool {
        self.peers.values().any(|peer| peer.contacted && peer.queued_message.is_none())
    }

    /// Connects to all servers that were ever contacted and are not connected.
    pub fn connect_all(&mut self, cx: &mut Cx) {
        let contacted = self.peers.iter().filter(|(_, peer)| peer.contacted).map(|(id, _)| *id);
        for id in contacted.collect::<Vec<_>>() {
            self.connect_one(id, cx);
        }
    }

    /// Handles an incoming connection. The peer's initial message contains its id.
    pub fn accepted(&mut self, conn: Conn, cx: &mut Cx) {
        self.unidentified.insert(conn, ElectionMessageStream::new());
        self.timers.set(conn, cx.now() + self.connect_timeout);
    }

    /// Called when an outgoing connection is established.
    pub fn opened(&mut self, conn: Conn, cx: &mut Cx) {
        let Some(id) = self.peer_by_conn.get(&conn).copied() else { return };
        self.timers.clear(&conn);
        let address = self.own_address.clone();
        cx.send(conn, InitialMessage { server: self.me, address }.encode());
        if id > self.me {
            // The server with the larger id must open the connection, so the peer will now connect
            // back.
            cx.close(conn);
            self.remove_connection(conn);
        } else {
            self.set_connected(id, conn, ElectionMessageStream::new(), cx);
        }
    }

    /// Handles received bytes. Returns the completed notifications with their senders.
    pub fn received(
        &mut self,
        conn: Conn,
        bytes: &Bytes,
        cx: &mut Cx,
    ) -> Vec<(ServerId, Notification)> {
        if let Some(stream) = self.unidentified.get_mut(&conn) {
            stream.push(bytes);
            match stream.take_initial_message() {
                Ok(None) => return Vec::new(),
                Ok(Some(message)) => self.process_initial_message(conn, message, cx),
                Err(malformed) => self.abort_malformed(conn, malformed.0, cx),
            }
        } else if let Some((_, stream)) = self.stream(conn) {
            stream.push(bytes);
        }
        let mut notifications = Vec::new();
        while let Some((sender, stream)) = self.stream(conn) {
            match stream.take() {
                Ok(None) => break,
                Ok(Some(notification)) => notifications.push((sender, notification)),
                Err(malformed) => self.abort_malformed(conn, malformed.0, cx),
            }
        }
        notifications
    }

    /// Called when the connection can accept more bytes.
    pub fn drained(&mut self, conn: Conn, cx: &mut Cx) {
        let id = self.peer_by_conn.get(&conn);
        if let Some(peer) = id.and_then(|id| self.peers.get_mut(id)) {
            peer.flush(cx);
        }
    }

    /// Handles a closed connection. The last message is resent on the next connection.
    pub fn closed(&mut self, conn: Conn, cx: &mut Cx) {
        if let Some((id, true)) = self.remove_connection(conn) {
            self.connect_one(id, cx);
        }
    }

    /// Aborts connections that were not opened or identified in time.
    pub fn woke(&mut self, cx: &mut Cx) {
        while let Some(conn) = self.timers.pop_expired(cx.now()) {
            cx.abort(conn);
            self.closed(conn, cx);
        }
    }

    fn process_initial_message(&mut self, conn: Conn, message: InitialMessage, cx: &mut Cx) {
        self.timers.clear(&conn);
        let stream =
            self.unidentified.remove(&conn).expect("the caller checked that the entry exists");
        let InitialMessage { server: id, address } = message;
        if id == self.me || (!self.peers.contains_key(&id) && self.peers.len() >= MAX_PEERS) {
            // The host name resolved to this server itself.
            return cx.close(conn);
        }
        let peer = self.peers.entry(id).or_insert_with(|| PeerConnection::new(address));
        peer.contacted = true;
        match &mut peer.state {
            Disconnected => {}
            Connecting { retry, .. } if id < self.me => *retry = true,
            Connecting { conn, .. } => {
                let call = *conn;
                cx.abort(call);
                self.remove_connection(call);
            }
            Connected { conn, .. } => {
                // The other server would not connect if this connection were still open on its
                // side.
                let old = *conn;
                cx.close(old);
                self.remove_connection(old);
            }
        }
        if id < self.me {
            cx.close(conn);
            self.connect_one(id, cx);
        } else {
            self.peer_by_conn.insert(conn, id);
            self.set_connected(id, conn, stream, cx);
        }
    }

    fn set_connected(
        &mut self,
        id: ServerId,
        conn: Conn,
        stream: ElectionMessageStream,
        cx: &mut Cx,
    ) {
        let Some(peer) = self.peers.get_mut(&id) else { return };
        peer.state = Connected { conn, stream };
        if peer.queued_message.is_none() {
            peer.queued_message = peer.last_message_sent.take();
        }
        peer.flush(cx);
    }

    fn connect_one(&mut self, id: ServerId, cx: &mut Cx) {
        let Some(peer) = self.peers.get_mut(&id) else { return };
        if let (Disconnected, Some(address)) = (&peer.state, &peer.address) {
            let conn = cx.connect(address);
            peer.state = Connecting { conn, retry: false };
            self.peer_by_conn.insert(conn, id);
            self.timers.set(conn, cx.now() + self.connect_timeout);
        }
    }

    /// Removes a closed connection. Returns the peer's id, and whether to reconnect because the
    /// peer tried to connect in the meantime.
    fn remove_connection(&mut self, conn: Conn) -> Option<(ServerId, bool)> {
        self.timers.clear(&conn);
        self.unidentified.remove(&conn);
        let id = self.peer_by_conn.remove(&conn)?;
        let state = std::mem::replace(&mut self.peers.get_mut(&id)?.state, Disconnected);
        Some((id, matches!(state, Connecting { retry: true, .. })))
    }

    fn abort_malformed(&mut self, conn: Conn, what: &'static str, cx: &mut Cx) {
        cx.emit(QuorumPeerEvent::MalformedMessage(what));
        cx.abort(conn);
        self.remove_connection(conn);
    }

    fn stream(&mut self, conn: Conn) -> Option<(ServerId, &mut ElectionMessageStream)> {
        let id = *self.peer_by_conn.get(&conn)?;
        match &mut self.peers.get_mut(&id)?.state {
            Connected { stream, .. } => Some((id, stream)),
            Disconnected | Connecting { .. } => None,
        }
    }
}

impl PeerConnection {
    fn new(address: Option<Arc<str>>) -> Self {
        let queued_message = None;
        let last_message_sent = None;
        Self { address, state: Disconnected, queued_message, last_message_sent, contacted: false }
    }

    /// Sends the queued message, if the connection is open and has room.
    fn flush(&mut self, cx: &mut Cx) {
        let Connected { conn, .. } = self.state else { return };
        if !cx.is_full(conn)
            && let Some(message) = self.queued_message.take()
        {
            self.last_message_sent = Some(message.clone());
            cx.send(conn, message);
        }
    }
}
