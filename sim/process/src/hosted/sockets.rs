//! IPv4 TCP sockets on the node's simulated network.

use std::collections::VecDeque;
use std::net::{Ipv4Addr, SocketAddrV4};

use bytes::Bytes;
use machine::{CloseReason, Conn, Context, Duration, JvmFault, ListenError, Peer};
use nix::errno::Errno;
use nix::libc;

use super::descriptors::{Fd, Object, Socket, SocketState};
use super::kernel::{CallError, CallResult, Kernel, Wait};
use crate::activity::Activity;

/// Names for the listeners that [`super::Host::listener_names`] does not list.
const LISTENER_NAMES: [&str; 10] = ["0", "1", "2", "3", "4", "5", "6", "7", "8", "9"];
const EPHEMERAL_PORTS: std::ops::Range<u16> = 40_000..60_000;
/// A proxy recognises a protocol by this many bytes of a connection's first write.
const SHORT_WRITE_BYTES_MIN: usize = 8;
/// The limits for how long a send buffer stays full after a short write, which are equally likely.
const FULL_BUFFER_MS_MAX: [u64; 3] = [2, 20, 200];

/// Inputs from the network.
impl Kernel<'_, '_> {
    fn socket_of(&mut self, conn: Conn) -> Option<&mut Socket> {
        match self.state.descriptors.by_id(*self.state.sockets.get(&conn)?)? {
            Object::Socket(socket) => Some(socket),
            _ => None,
        }
    }

    fn listener(&mut self, wanted: &str) -> Option<&mut Socket> {
        self.state.descriptors.objects().find_map(|object| {
            let Object::Socket(socket) = object else { return None };
            matches!(socket.state, SocketState::Listening { name, .. } if name == wanted)
                .then_some(socket)
        })
    }

    pub fn on_opened(&mut self, conn: Conn, peer: &Peer) {
        let Peer::Accepted { listener, from } = peer else {
            if let Some(socket) = self.socket_of(conn) {
                socket.state = SocketState::Established;
            }
            return;
        };
        let Some(port) = self.listener(listener).map(|socket| socket.local.port()) else {
            return self.cx.abort(conn);
        };
        let socket = Socket {
            state: SocketState::Established,
            local: SocketAddrV4::new(self.host.address_of(&self.host.name), port),
            peer: Some(SocketAddrV4::new(self.host.address_of(from), self.ephemeral_port())),
            conn: Some(conn),
            ..Socket::default()
        };
        let id = self.state.descriptors.create(Object::Socket(socket), false);
        self.state.sockets.insert(conn, id);
        if let Some(Socket { state: SocketState::Listening { backlog, .. }, .. }) =
            self.listener(listener)
        {
            backlog.push_back(id);
        }
    }

    pub fn on_received(&mut self, conn: Conn, bytes: &[u8]) {
        if let Some(socket) = self.socket_of(conn) {
            socket.received.extend_from_slice(bytes);
        }
    }

    pub fn on_closed(&mut self, conn: Conn, reason: CloseReason) {
        let Some(socket) = self.socket_of(conn) else { return };
        socket.error = match reason {
            CloseReason::Refused => Some(Errno::ECONNREFUSED),
            CloseReason::UnknownHost => Some(Errno::EHOSTUNREACH),
            CloseReason::TimedOut => Some(Errno::ETIMEDOUT),
            CloseReason::Reset => Some(Errno::ECONNRESET),
            CloseReason::EndOfStream => None,
        };
        socket.state =
            if socket.error.is_some() { SocketState::Closed } else { SocketState::PeerClosed };
    }

    /// Sends the bytes that were written during this step.
    pub fn flush_sockets(&mut self) {
        for (conn, bytes) in std::mem::take(&mut self.state.unsent) {
            self.cx.send(conn, bytes);
        }
    }
}

/// System calls.
impl Kernel<'_, '_> {
    pub fn socket(&mut self, family: i32, kind: i32) -> CallResult {
        if family != libc::AF_INET {
            return Err(Errno::EAFNOSUPPORT.into());
        }
        if kind & !(libc::SOCK_NONBLOCK | libc::SOCK_CLOEXEC) != libc::SOCK_STREAM {
            return Err(Errno::EPROTONOSUPPORT.into());
        }
        let socket = Object::Socket(Socket::default());
        Ok(self.state.descriptors.open(socket, kind & libc::SOCK_NONBLOCK != 0).into())
    }

    fn ephemeral_port(&mut self) -> u16 {
        self.state.ports_assigned = (self.state.ports_assigned + 1) % EPHEMERAL_PORTS.len() as u16;
        EPHEMERAL_PORTS.start + self.state.ports_assigned
    }

    fn read_address(&self, pointer: i64) -> CallResult<SocketAddrV4> {
        let [_, _, high, low, ip @ ..] = self.memory.read_array::<8>(pointer)?;
        Ok(SocketAddrV4::new(Ipv4Addr::from(ip), u16::from_be_bytes([high, low])))
    }

    /// Writes a `sockaddr_in` and its length.
    pub fn write_address(&self, address: Option<SocketAddrV4>, to: i64, length: i64) -> CallResult {
        let address = address.ok_or(Errno::ENOTCONN)?;
        let family = (libc::AF_INET as u16).to_ne_bytes();
        let parts = [&family[..], &address.port().to_be_bytes(), &address.ip().octets(), &[0; 8]];
        self.memory.write(to, &parts.concat())?;
        self.memory.write(length, &16_u32.to_ne_bytes())?;
        Ok(0)
    }

    fn simulated_address(&self, address: SocketAddrV4) -> String {
        format!("{}:{}", self.host.name_of(*address.ip()), address.port())
    }

    /// An unavailable address is reported by `listen`.
    pub fn bind(&mut self, fd: Fd, address: i64) -> CallResult {
        let mut address = self.read_address(address)?;
        if address.port() == 0 {
            address.set_port(self.ephemeral_port());
        }
        self.state.descriptors.socket(fd)?.local = address;
        Ok(0)
    }

    pub fn listen(&mut self, fd: Fd) -> CallResult {
        let local = self.state.descriptors.socket(fd)?.local;
        let given = self.host.listener_names.get(&local.port()).copied();
        let name =
            given.into_iter().chain(LISTENER_NAMES).find(|name| self.listener(name).is_none());
        let name = name.ok_or(CallError::Unsupported("listens on too many ports".to_owned()))?;
        self.cx.listen(name, &self.simulated_address(local)).map_err(|error| match error {
            ListenError::AddressInUse => Errno::EADDRINUSE,
            ListenError::AddressNotAvailable => Errno::EADDRNOTAVAIL,
        })?;
        let backlog = VecDeque::new();
        self.state.descriptors.socket(fd)?.state = SocketState::Listening { name, backlog };
        Ok(0)
    }

    pub fn accept(&mut self, fd: Fd, address: i64, length: i64, flags: i32) -> CallResult {
        let descriptors = &mut self.state.descriptors;
        let SocketState::Listening { backlog, .. } = &mut descriptors.socket(fd)?.state else {
            return Err(Errno::EINVAL.into());
        };
        let Some(id) = backlog.pop_front() else { return self.would_block(fd) };
        let accepted = descriptors.assign(id);
        descriptors.description(accepted)?.is_nonblocking = flags & libc::SOCK_NONBLOCK != 0;
        let Socket { conn, local, peer, .. } = *descriptors.socket(accepted)?;
        let conn = conn.expect("an accepted socket has a connection");
        self.report(Activity::Accepted { conn, port: local.port() });
        self.write_address(peer, address, length)?;
        Ok(accepted.into())
    }

    pub fn connect(&mut self, fd: Fd, address: i64) -> CallResult {
        if self.state.descriptors.socket(fd)?.state == SocketState::New {
            let peer = self.read_address(address)?;
            let address = self.simulated_address(peer);
            let conn = self.cx.connect(&address);
            let own_address = self.host.address_of(&self.host.name);
            let local = SocketAddrV4::new(own_address, self.ephemeral_port());
            self.state.sockets.insert(conn, self.state.descriptors.id(fd)?);
            let socket = self.state.descriptors.socket(fd)?;
            socket.state = SocketState::Connecting;
            socket.local = local;
            socket.peer = Some(peer);
            socket.conn = Some(conn);
            self.report(Activity::Connecting { conn, address });
        }
        let is_nonblocking = self.state.descriptors.description(fd)?.is_nonblocking;
        let socket = self.state.descriptors.socket(fd)?;
        match socket.state {
            SocketState::Connecting if is_nonblocking => Err(Errno::EINPROGRESS.into()),
            SocketState::Connecting => Err(CallError::Blocked(Wait::UNTIL_READY)),
            SocketState::Established | SocketState::PeerClosed => Ok(0),
            _ => Err(socket.error.take().unwrap_or(Errno::ECONNABORTED).into()),
        }
    }

    pub fn receive(&mut self, fd: Fd, limit: usize) -> CallResult<Bytes> {
        let socket = self.state.descriptors.socket(fd)?;
        if let Some(conn) = socket.conn.filter(|_| !socket.received.is_empty()) {
            let bytes = socket.received.split_to(limit.min(socket.received.len())).freeze();
            self.report(Activity::Received { conn, bytes: bytes.clone() });
            return Ok(bytes);
        }
        if let Some(error) = socket.error.take() {
            return Err(error.into());
        }
        match socket.state {
            SocketState::Connecting | SocketState::Established => self.would_block(fd),
            SocketState::PeerClosed | SocketState::Closed => Ok(Bytes::new()),
            SocketState::New | SocketState::Listening { .. } => Err(Errno::ENOTCONN.into()),
        }
    }

    pub fn is_send_buffer_full(&self, conn: Conn) -> bool {
        let unsent = self.state.unsent.get(&conn).map_or(0, |bytes| bytes.len());
        self.state.full_until.contains_key(&conn)
            || self.cx.queued_bytes(conn) + unsent > Context::<()>::SEND_BUFFER_LIMIT
    }

    /// Returns the number of bytes accepted, which is all of them unless short writes are enabled.
    pub fn send(&mut self, fd: Fd, bytes: Bytes) -> CallResult {
        let socket = self.state.descriptors.socket(fd)?;
        let conn = socket.conn.ok_or(Errno::EPIPE)?;
        match socket.state {
            SocketState::Connecting => return self.would_block(fd),
            SocketState::Established => {}
            SocketState::PeerClosed => socket.state = SocketState::Closed,
            _ => return Err(socket.error.take().unwrap_or(Errno::EPIPE).into()),
        }
        if self.is_send_buffer_full(conn) {
            return self.would_block(fd);
        }

        // Linux completes the write of a blocking socket before it returns.
        let may_be_short = self.cx.has_fault(JvmFault::ShortWrites)
            && self.state.descriptors.description(fd)?.is_nonblocking;
        let accepted =
            if may_be_short { self.shorten_write(conn, bytes.len()) } else { bytes.len() };
        self.state.unsent.entry(conn).or_default().extend_from_slice(&bytes[..accepted]);

        // Observers compare a message with the state of its sender, so they see bytes when they
        // are first offered. A larger send buffer would have accepted them at that time.
        let socket = self.state.descriptors.socket(fd)?;
        let reported = socket.rejected_bytes;
        socket.rejected_bytes = reported.max(bytes.len()) - accepted;
        if reported < bytes.len() {
            self.report(Activity::Sent { conn, bytes: bytes.slice(reported..) });
        }
        Ok(accepted as i64)
    }

    /// In one of four writes, the send buffer fills up part of the way, and stays full for a while.
    /// Returns how many of the `length` bytes fit.
    fn shorten_write(&mut self, conn: Conn, length: usize) -> usize {
        let rng = self.cx.rng("short writes");
        if length <= SHORT_WRITE_BYTES_MIN || !rng.random_ratio(1, 4) {
            return length;
        }
        let accepted = rng.between(SHORT_WRITE_BYTES_MIN as u64, length as u64 - 1);
        let limit = *rng.choose(&FULL_BUFFER_MS_MAX).expect("the array is not empty");
        let full_for = Duration::from_millis(rng.between(1, limit));
        self.state.full_until.insert(conn, self.cx.now() + full_for);
        self.cx.note_injection(JvmFault::ShortWrites);
        accepted as usize
    }

    /// The simulated network has no half-open connections, so this closes both directions.
    pub fn shut_down(&mut self, fd: Fd, how: i32) -> CallResult {
        if let Object::Socket(socket) = self.state.descriptors.object(fd)?
            && how != libc::SHUT_RD
        {
            let state = std::mem::replace(&mut socket.state, SocketState::Closed);
            let closing = Socket { state, conn: socket.conn, ..Socket::default() };
            self.close_socket(closing);
        }
        Ok(0)
    }

    pub fn close_socket(&mut self, socket: Socket) {
        if let SocketState::Listening { name, backlog } = socket.state {
            self.cx.close_listener(name);
            for (conn, id) in self.state.sockets.extract_if(.., |_, id| backlog.contains(id)) {
                self.state.descriptors.destroy(id);
                self.cx.abort(conn);
            }
        } else if let Some(conn) = socket.conn
            && self.state.sockets.remove(&conn).is_some()
        {
            self.flush_sockets();
            // Linux resets a connection that is closed with unread data.
            if socket.received.is_empty() {
                self.cx.close(conn)
            } else {
                self.cx.abort(conn)
            }
            self.report(Activity::Closed { conn });
        }
    }

    pub fn set_option(&mut self, fd: Fd, option: (i32, i32), value: i64) -> CallResult {
        self.state.descriptors.socket(fd)?.options.insert(option, self.memory.read_array(value)?);
        Ok(0)
    }

    pub fn get_option(&mut self, fd: Fd, option: (i32, i32), result: i64) -> CallResult {
        let socket = self.state.descriptors.socket(fd)?;
        let default = match option {
            (libc::SOL_SOCKET, libc::SO_ERROR) => socket.error.take().map_or(0, |code| code as i32),
            (libc::SOL_SOCKET, libc::SO_SNDBUF | libc::SO_RCVBUF) => {
                Context::<()>::SEND_BUFFER_LIMIT as i32
            }
            _ => 0,
        };
        self.memory.write(result, socket.options.get(&option).unwrap_or(&default.to_ne_bytes()))?;
        Ok(0)
    }
}
