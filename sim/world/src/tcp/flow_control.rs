//! Backpressure, and the delivery of inputs to machines.

use machine::{Conn, Input};

use super::{SEND_BUFFER_LIMIT, Tcp, TcpState};
use crate::event_queue::{Cause, NodeInput, Queue, QueuedEvent, SocketId};

/// The delay before a zero-window probe recovers from a lost window update, in µs.
const WINDOW_PROBE_MICROS: u64 = 1_000_000;

impl Tcp {
    /// Records that the machine is handling `len` bytes, so they no longer count as queued at the
    /// peer. Returns `None` if the machine has closed the connection.
    #[inline]
    pub(crate) fn bytes_consumed(
        &mut self,
        node: u32,
        conn: Conn,
        len: usize,
        cause: Cause,
        queue: &mut Queue,
    ) -> Option<()> {
        let id = self.socket_of(node, conn)?;
        let socket = self.connections.socket_mut(id);
        socket.unread_bytes = socket.unread_bytes.saturating_sub(len);
        self.open_window(id, len, cause, queue);
        Some(())
    }

    /// See [`Context::set_unread_bytes`].
    pub(crate) fn set_buffered_bytes(
        &mut self,
        node: u32,
        conn: Conn,
        count: usize,
        queue: &mut Queue,
    ) {
        let Some(id) = self.socket_of(node, conn) else { return };
        let (socket, peer) = self.connections.ends(id);
        let before = std::mem::replace(&mut socket.buffered_bytes, count);
        peer.queued_bytes += count;
        if count > 0 && !std::mem::replace(&mut peer.is_probing, true) {
            let probe = QueuedEvent::WindowProbe { socket: id ^ 1, generation: peer.generation };
            queue.push(queue.now() + WINDOW_PROBE_MICROS, probe);
        }
        self.open_window(id, before, queue.step, queue);
    }

    /// A writer whose data has all arrived has nothing to retransmit, so only its zero-window probe
    /// provokes the RST of a peer that has lost the connection.
    pub(crate) fn probe_window(&mut self, id: SocketId, generation: u32, queue: &mut Queue) {
        if self.connections.socket(id).generation != generation {
            return;
        }
        let is_delivered = self.can_deliver(id);
        let (socket, peer) = self.connections.ends(id);
        socket.is_probing = socket.is_connected() && peer.buffered_bytes > 0;
        if !socket.is_probing {
            return;
        }
        if is_delivered && peer.state == TcpState::Closed {
            self.send_reset(id ^ 1, 0, queue);
        }
        let probe = QueuedEvent::WindowProbe { socket: id, generation };
        queue.push(queue.now() + WINDOW_PROBE_MICROS, probe);
    }

    /// Lets the peer of a socket send `len` more bytes.
    #[inline]
    fn open_window(&mut self, id: SocketId, len: usize, cause: Cause, queue: &mut Queue) {
        let (socket, peer) = self.connections.ends(id);
        peer.queued_bytes = peer.queued_bytes.saturating_sub(len);
        if peer.was_full && peer.queued_bytes <= SEND_BUFFER_LIMIT / 2 {
            peer.was_full = false;
            let at = self.network.link(socket.host, peer.host).arrival_time(0, queue.now());
            let generation = peer.generation;
            queue.push(at, QueuedEvent::Drained { socket: id ^ 1, generation, cause });
        }
    }

    /// Records that the machine was notified of the connection closing. Returns `None` if the
    /// machine had already closed it.
    pub(crate) fn close_delivered(&mut self, node: u32, conn: Conn) -> Option<()> {
        let id = self.take_socket(node, conn)?;
        self.connections.socket_mut(id).is_owned = false;
        self.connections.release(id);
        Some(())
    }

    /// Handles a window update, which either reaches the socket or is lost and triggers a probe.
    pub(crate) fn window_opened(
        &mut self,
        id: SocketId,
        generation: u32,
        cause: Cause,
        queue: &mut Queue,
    ) -> Option<NodeInput> {
        let socket = self.connections.socket(id);
        let is_open = socket.state == TcpState::Established && socket.is_owned;
        if socket.generation != generation || !is_open {
            return None;
        }
        let (node, conn) = (socket.node, Conn(socket.conn));
        if !self.can_deliver(id ^ 1) {
            let event = QueuedEvent::Drained { socket: id, generation, cause };
            queue.push(queue.now() + WINDOW_PROBE_MICROS, event);
            return None;
        }
        Some(NodeInput { node, input: Input::Drained { conn }, cause })
    }
}
