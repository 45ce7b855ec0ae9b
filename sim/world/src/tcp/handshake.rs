//! Opens a connection: the SYN, its retransmissions and the SYN-ACK.

use machine::{CloseReason, Conn, Input, Peer};

use super::{PendingConnect, Tcp, TcpState};
use crate::event_queue::{NodeInput, Queue, QueuedEvent, SocketId};

/// The number of SYN retransmissions (`tcp_syn_retries`).
const SYN_RETRIES: u32 = 6;

impl Tcp {
    pub(super) fn send_syn(&mut self, id: SocketId, generation: u32, queue: &mut Queue) {
        let (from, to) = self.hosts_of(id);
        let connect = self.connections.connect(id);
        let retry_at = connect.started_at + ((2 << connect.retries) - 1) * 1_000_000;
        let link = self.network.link(from, to);
        if !link.loses_packet() {
            let at = link.arrival_time(0, queue.now());
            queue.push(at, QueuedEvent::Syn { socket: id, generation });
        }
        queue.push(retry_at, QueuedEvent::SynRetry { socket: id, generation });
    }

    pub(super) fn note_failed_attempt(&mut self, id: SocketId, reason: CloseReason, now: u64) {
        let node = self.connections.socket(id).node;
        let PendingConnect { address, started_at, .. } = self.connections.connect(id);
        self.connect_failures.failed(node, address.clone(), reason, *started_at, now);
    }

    fn is_connecting(&self, id: SocketId, generation: u32) -> bool {
        let socket = self.connections.socket(id);
        socket.generation == generation && socket.state == TcpState::SynSent
    }

    /// Handles a SYN reaching the remote host, which responds if it is powered on.
    pub(crate) fn syn_arrived(&mut self, id: SocketId, generation: u32, queue: &mut Queue) {
        let (from, to) = self.hosts_of(id);
        let begun_at = self.connections.connect(id).started_at;
        if self.is_connecting(id, generation)
            && self.can_deliver(id)
            && !self.network.leads_to_old_address(from, to, begun_at)
        {
            let at = self.network.link(to, from).arrival_time(0, queue.now());
            queue.push(at, QueuedEvent::SynAck { socket: id, generation });
        }
    }

    /// Handles the response to a SYN. If the port has a listener, both machines are notified of the
    /// connection, the accepting side first, and the caller must then call [`Self::transmit_all`].
    /// Otherwise the connection is refused.
    pub(crate) fn syn_ack_arrived(
        &mut self,
        id: SocketId,
        generation: u32,
        now: u64,
    ) -> Result<[NodeInput; 2], Option<NodeInput>> {
        let (from, to) = self.hosts_of(id);
        if !self.is_connecting(id, generation) || !self.can_deliver(id ^ 1) {
            return Err(None);
        }
        let PendingConnect { interface, port, cause, .. } = *self.connections.connect(id);
        let Some((node, listener)) = self.network.listener(to, interface, port) else {
            self.note_failed_attempt(id, CloseReason::Refused, now);
            self.connections.socket_mut(id).discard();
            return Err(self.closed(id, CloseReason::Refused, cause));
        };
        let address = self.connections.connect(id).address.clone();
        self.connect_failures.succeeded(self.connections.socket(id).node, address);
        let peer = Peer::Accepted { listener, from: self.network.source_address(from, interface) };
        let conn = self.assign_conn(node, id ^ 1);
        let accepted = NodeInput { node, input: Input::Opened { conn, peer }, cause };
        let (socket, acceptor) = self.connections.ends(id);
        socket.state = TcpState::Established;
        acceptor.state = TcpState::Established;
        let input = Input::Opened { conn: Conn(socket.conn), peer: Peer::Connected };
        Ok([accepted, NodeInput { node: socket.node, input, cause }])
    }

    /// Retransmits a SYN, or times out.
    pub(crate) fn retry_syn(
        &mut self,
        id: SocketId,
        generation: u32,
        queue: &mut Queue,
    ) -> Option<NodeInput> {
        if !self.is_connecting(id, generation) {
            return None;
        }
        self.note_failed_attempt(id, CloseReason::TimedOut, queue.now());
        let connect = self.connections.connect(id);
        connect.retries += 1;
        if connect.retries > SYN_RETRIES {
            return self.connect_failed(id, generation, CloseReason::TimedOut);
        }
        self.send_syn(id, generation, queue);
        None
    }

    pub(crate) fn connect_failed(
        &mut self,
        id: SocketId,
        generation: u32,
        reason: CloseReason,
    ) -> Option<NodeInput> {
        if !self.is_connecting(id, generation) {
            return None;
        }
        self.connections.socket_mut(id).discard();
        let cause = self.connections.connect(id).cause;
        self.closed(id, reason, cause)
    }
}
