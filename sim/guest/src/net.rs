//! TCP sockets on the simulated network, with the names and signatures of `tokio::net`.
//!
//! A guest's host name is its own name. A writer blocks when about 400 KiB are unread. UDP and Unix
//! sockets are not simulated.

use std::collections::{BTreeMap, VecDeque};
use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, SocketAddrV4};
use std::panic::Location;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};

use bytes::{Buf, Bytes};
use machine::{CloseReason, Conn, Input, ListenError, Peer};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::calls::{Call, describe_result};
use crate::journal::Payload;
use crate::process::{GuestContext, Process, ProcessId, Waiters};
use crate::state::{RunState, intern};
#[cfg(feature = "hyper")]
pub use crate::transports::hyper::Connector;

/// The maximum number of bytes that a single write accepts.
const WRITE_MAX: usize = 64 * 1024;
/// The unread bytes beyond which a stream holds back its peer (the default in `tcp_rmem`).
const RECEIVE_BUFFER: usize = 128 * 1024;
/// The start of Linux's `ip_local_port_range`.
const FIRST_EPHEMERAL_PORT: u16 = 32_768;

/// An address: `"host:port"`, `(host, port)` or a [`SocketAddr`].
pub trait ToSocketAddrs {
    /// The address as `host:port`.
    fn to_address(&self) -> String;
}

macro_rules! addresses {
    (whole: $($whole:ty),*; hosts: $($host:ty),*) => {
        $(impl ToSocketAddrs for $whole {
            fn to_address(&self) -> String {
                self.to_string()
            }
        })*
        $(impl ToSocketAddrs for ($host, u16) {
            fn to_address(&self) -> String {
                format!("{}:{}", self.0, self.1)
            }
        })*
    };
}

addresses!(whole: str, String, SocketAddr, SocketAddrV4; hosts: &str, String, IpAddr, Ipv4Addr);

impl<T: ToSocketAddrs + ?Sized> ToSocketAddrs for &T {
    fn to_address(&self) -> String {
        (**self).to_address()
    }
}

/// Resolves the name of a guest. The nodes of the cluster can only be reached by name.
///
/// # Errors
/// The host is neither a guest nor an IP address, or the port is missing.
pub async fn lookup_host(address: impl ToSocketAddrs) -> io::Result<std::iter::Once<SocketAddr>> {
    Ok(std::iter::once(resolve(&address.to_address())?))
}

fn resolve(address: &str) -> io::Result<SocketAddr> {
    let parts = address.rsplit_once(':').map(|(host, port)| (host, port.parse()));
    let Some((host, Ok(port))) = parts else {
        let message = format!("`{address}` is not of the form `host:port`");
        return Err(io::Error::new(ErrorKind::InvalidInput, message));
    };
    let guest = RunState::with(|run| {
        run.setup.nodes.iter().find(|guest| guest.name == host).map(|guest| guest.ip)
    });
    let ip = match guest {
        Some(ip) => ip.into(),
        None if host == "localhost" => Ipv4Addr::LOCALHOST.into(),
        None => host
            .trim_matches(['[', ']'])
            .parse()
            .map_err(|_| io_error(CloseReason::UnknownHost, address))?,
    };
    Ok(SocketAddr::new(ip, port))
}

fn ephemeral_port(socket: u64) -> u16 {
    FIRST_EPHEMERAL_PORT | socket as u16
}

fn io_error(reason: CloseReason, peer: &str) -> io::Error {
    let kind = match reason {
        CloseReason::Refused => ErrorKind::ConnectionRefused,
        CloseReason::TimedOut => ErrorKind::TimedOut,
        CloseReason::Reset => ErrorKind::ConnectionReset,
        CloseReason::EndOfStream => ErrorKind::BrokenPipe,
        CloseReason::UnknownHost => {
            return io::Error::new(ErrorKind::NotFound, format!("unknown host ({peer})"));
        }
    };
    io::Error::new(kind, format!("{kind} ({peer})"))
}

/// The sockets of one process.
#[derive(Default)]
pub(crate) struct Sockets {
    last_id: u64,
    listeners: BTreeMap<u64, ListenerState>,
    streams: BTreeMap<u64, StreamState>,
    stream_ids: BTreeMap<Conn, u64>,
}

struct ListenerState {
    name: &'static str,
    origin: Origin,
    /// The ids of the streams that have not been accepted yet.
    backlog: VecDeque<u64>,
    waiters: Waiters,
}

/// What identifies the calls on a stream. Those come from tokio's code, so their place is where the
/// guest has connected or bound the listener.
#[derive(Clone)]
struct Origin {
    place: &'static Location<'static>,
    /// The peer: its address, or any client of the listener.
    object: Arc<str>,
    port: u16,
}

impl Origin {
    fn call(&self, operation: &'static str) -> Call {
        Call::at(self.place, operation, &self.object)
    }
}

struct StreamState {
    origin: Origin,
    /// `None` until the node has started to connect.
    conn: Option<Conn>,
    peer: String,
    is_established: bool,
    closed: Option<CloseReason>,
    has_peer_shut_down: bool,
    has_shut_down: bool,
    incoming: VecDeque<Bytes>,
    incoming_bytes: usize,
    /// Whether the world counts some of `incoming` against the peer's window.
    holds_back_peer: bool,
    /// Bytes written by a task and not yet sent by the node.
    unsent_bytes: usize,
    /// Whether the connection's send buffer is full.
    is_full: bool,
    reader: Option<Waker>,
    writer: Option<Waker>,
}

impl Sockets {
    fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    fn listener(&mut self, id: u64) -> &mut ListenerState {
        self.listeners.get_mut(&id).expect("binding has succeeded")
    }

    fn stream(&mut self, id: u64) -> &mut StreamState {
        self.streams.get_mut(&id).expect("closing is the last request for a stream")
    }

    pub fn handle(&mut self, conn: Conn, input: Input, cx: &mut GuestContext<'_>) {
        if let Input::Opened { peer: Peer::Accepted { listener, from }, .. } = input {
            return self.accepted(conn, listener, &from, cx);
        }
        let Some(&id) = self.stream_ids.get(&conn) else { return };
        let stream = self.stream(id);
        match input {
            Input::Opened { .. } => stream.is_established = true,
            Input::Received { bytes, .. } if bytes.is_empty() => stream.has_peer_shut_down = true,
            Input::Received { bytes, .. } => {
                stream.incoming_bytes += bytes.len();
                stream.incoming.push_back(bytes);
                if stream.incoming_bytes > RECEIVE_BUFFER {
                    stream.update_window(cx);
                }
            }
            Input::Drained { .. } => stream.is_full = false,
            Input::Closed { reason, .. } => stream.closed = Some(reason),
            _ => unreachable!("the input belongs to a connection"),
        }
        wake(&mut stream.reader);
        wake(&mut stream.writer);
    }

    fn accepted(&mut self, conn: Conn, name: &str, from: &str, cx: &mut GuestContext<'_>) {
        let id = self.next_id();
        // The listener may have been closed since its host completed the handshake.
        let listener = self.listeners.values_mut().find(|listener| listener.name == name);
        let Some(listener) = listener else { return cx.abort(conn) };
        listener.backlog.push_back(id);
        listener.waiters.wake();

        let peer = format!("{from}:{}", ephemeral_port(id));
        let stream = StreamState::new(listener.origin.clone(), peer);
        let stream = StreamState { conn: Some(conn), is_established: true, ..stream };
        self.streams.insert(id, stream);
        self.stream_ids.insert(conn, id);
    }

    fn remove_stream(&mut self, id: u64) -> StreamState {
        let stream = self.streams.remove(&id).expect("a stream is closed once");
        self.stream_ids.remove(&stream.conn());
        stream
    }
}

impl StreamState {
    fn new(origin: Origin, peer: String) -> Self {
        Self {
            origin,
            conn: None,
            peer,
            is_established: false,
            closed: None,
            has_peer_shut_down: false,
            has_shut_down: false,
            incoming: VecDeque::new(),
            incoming_bytes: 0,
            holds_back_peer: false,
            unsent_bytes: 0,
            is_full: false,
            reader: None,
            writer: None,
        }
    }

    /// Is ready when there is data, or at the end of the stream.
    fn poll_readable(&mut self, cx: &Context<'_>) -> Poll<io::Result<()>> {
        match self.closed {
            _ if !self.incoming.is_empty() || self.has_peer_shut_down => Poll::Ready(Ok(())),
            Some(CloseReason::EndOfStream) => Poll::Ready(Ok(())),
            Some(reason) => Poll::Ready(Err(io_error(reason, &self.peer))),
            None => wait(&mut self.reader, cx),
        }
    }

    fn update_window(&mut self, cx: &mut GuestContext<'_>) {
        let excess = self.incoming_bytes.saturating_sub(RECEIVE_BUFFER);
        self.holds_back_peer = excess > 0;
        cx.set_unread_bytes(self.conn(), excess);
    }

    /// Describes data on this stream, and names the peer unless the call does.
    fn describe(&self, bytes: &[u8]) -> String {
        if *self.origin.object == self.peer {
            return Payload(bytes).to_string();
        }
        format!("{} ({})", Payload(bytes), self.peer_host())
    }

    fn peer_host(&self) -> &str {
        self.peer.rsplit_once(':').map_or(&self.peer, |(host, _)| host)
    }

    fn conn(&self) -> Conn {
        self.conn.expect("connecting is the first request for a stream")
    }
}

impl Process {
    /// Is ready when it is this task's turn, and the stream has data or has ended.
    fn poll_readable(&mut self, id: u64, cx: &Context<'_>) -> Poll<io::Result<&mut StreamState>> {
        let result = ready!(self.sockets.stream(id).poll_readable(cx));
        ready!(self.calls.poll_turn(cx));
        Poll::Ready(result.map(|()| self.sockets.stream(id)))
    }
}

fn wake(waker: &mut Option<Waker>) {
    if let Some(waker) = waker.take() {
        waker.wake();
    }
}

fn wait<R>(waker: &mut Option<Waker>, cx: &Context<'_>) -> Poll<R> {
    *waker = Some(cx.waker().clone());
    Poll::Pending
}

/// A listening socket. Dropping it resets the connections that it has not accepted.
#[derive(Debug)]
pub struct TcpListener {
    process: ProcessId,
    id: u64,
    address: SocketAddr,
}

impl TcpListener {
    /// Listens on an address of the calling guest, usually `0.0.0.0:PORT`. With port 0, a port is
    /// chosen.
    ///
    /// # Errors
    /// The port is in use, or the address belongs to another host.
    #[track_caller]
    pub fn bind(address: impl ToSocketAddrs) -> impl Future<Output = io::Result<Self>> {
        Self::bind_from(Location::caller(), address.to_address())
    }

    async fn bind_from(place: &'static Location<'static>, address: String) -> io::Result<Self> {
        let process = ProcessId::current();
        let id = process.with(|process| process.sockets.next_id());
        let mut address = resolve(&address)?;
        if address.port() == 0 {
            address.set_port(ephemeral_port(id));
        }
        // The listener exists before the first `await`, so that cancelling this call closes it.
        let listener = Self { process, id, address };
        let name = intern(&address.to_string());
        let port = address.port();
        let origin = Origin { place, object: format!("a client of port {port}").into(), port };
        process.with(|process| process.note(|| format!("listens on {name}"), Some(place)));
        let bound = process.call(move |process, cx| {
            cx.listen(name, name)?;
            let state = ListenerState {
                name,
                origin,
                backlog: VecDeque::new(),
                waiters: Waiters::default(),
            };
            process.sockets.listeners.insert(id, state);
            Ok(())
        });
        match bound.await {
            Ok(()) => Ok(listener),
            Err(ListenError::AddressInUse) => Err(ErrorKind::AddrInUse.into()),
            Err(ListenError::AddressNotAvailable) => Err(ErrorKind::AddrNotAvailable.into()),
        }
    }

    /// Waits for a connection, and returns it with the peer's address. This is cancel safe.
    pub async fn accept(&self) -> io::Result<(TcpStream, SocketAddr)> {
        poll_fn(|cx| self.poll_accept(cx)).await
    }

    /// Like [`Self::accept`], for hand-written futures and streams.
    pub fn poll_accept(&self, cx: &mut Context<'_>) -> Poll<io::Result<(TcpStream, SocketAddr)>> {
        let id = ready!(self.process.with(|process| {
            if process.sockets.listener(self.id).backlog.is_empty() {
                process.sockets.listener(self.id).waiters.add(cx);
                return Poll::Pending;
            }
            ready!(process.calls.poll_turn(cx));
            let id =
                process.sockets.listener(self.id).backlog.pop_front().expect("it is not empty");
            if process.calls.is_observed {
                let stream = process.sockets.stream(id);
                let (call, peer) = (stream.origin.call("accept"), stream.peer_host().to_owned());
                ready!(process.called(&call, false, peer));
            }
            Poll::Ready(id)
        }));
        let stream = TcpStream { process: self.process, id };
        Poll::Ready(stream.peer_addr().map(|peer| (stream, peer)))
    }

    /// The address that the listener is bound to.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.address)
    }
}

impl Drop for TcpListener {
    fn drop(&mut self) {
        let id = self.id;
        self.process.request(move |process, cx| {
            let Some(state) = process.sockets.listeners.remove(&id) else { return };
            cx.close_listener(state.name);
            for stream in state.backlog {
                cx.abort(process.sockets.remove_stream(stream).conn());
            }
        });
    }
}

/// A connection. As on Linux, dropping it with unread data resets it.
#[derive(Debug)]
pub struct TcpStream {
    process: ProcessId,
    id: u64,
}

impl TcpStream {
    /// Connects to a guest or to a node of the cluster.
    ///
    /// # Errors
    /// The host is unknown, the connection is refused, or there is no response within 127 s.
    #[track_caller]
    pub fn connect(address: impl ToSocketAddrs) -> impl Future<Output = io::Result<Self>> {
        Self::connect_from(Location::caller(), address.to_address())
    }

    pub(crate) async fn connect_from(
        place: &'static Location<'static>,
        address: String,
    ) -> io::Result<Self> {
        let call = Call::at(place, "connect to", &address);
        call.run(Self::open(place, address), describe_result).await
    }

    async fn open(place: &'static Location<'static>, peer: String) -> io::Result<Self> {
        let process = ProcessId::current();
        let id = process.with(|process| {
            let id = process.sockets.next_id();
            let origin = Origin { place, object: peer.as_str().into(), port: ephemeral_port(id) };
            process.sockets.streams.insert(id, StreamState::new(origin, peer));
            id
        });
        process.request(move |process, cx| {
            let state = process.sockets.stream(id);
            let conn = *state.conn.insert(cx.connect(&state.peer));
            process.sockets.stream_ids.insert(conn, id);
        });

        let stream = Self { process, id };
        poll_fn(|cx| {
            stream.with(|state| match state.closed {
                _ if state.is_established => Poll::Ready(Ok(())),
                Some(reason) => Poll::Ready(Err(io_error(reason, &state.peer))),
                None => wait(&mut state.reader, cx),
            })
        })
        .await?;
        Ok(stream)
    }

    /// The address of the peer.
    ///
    /// # Errors
    /// The peer is a node of the cluster, which has a name but no IP address.
    pub fn peer_addr(&self) -> io::Result<SocketAddr> {
        self.with(|state| resolve(&state.peer))
    }

    /// The address of this end.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.process.with(|process| {
            SocketAddr::new(process.guest.ip.into(), process.sockets.stream(self.id).origin.port)
        }))
    }

    /// Returns `true`; see [`Self::set_nodelay`].
    pub fn nodelay(&self) -> io::Result<bool> {
        Ok(true)
    }

    /// Waits for data, and copies it without consuming it. Returns 0 at the end of the stream.
    pub async fn peek(&self, buffer: &mut [u8]) -> io::Result<usize> {
        poll_fn(|cx| {
            self.process.with(|process| {
                let state = ready!(process.poll_readable(self.id, cx))?;
                let incoming = state.incoming.iter().flatten();
                Poll::Ready(Ok(buffer
                    .iter_mut()
                    .zip(incoming)
                    .map(|(to, from)| *to = *from)
                    .count()))
            })
        })
        .await
    }

    /// Does nothing, because Nagle's algorithm is not simulated.
    pub fn set_nodelay(&self, _nodelay: bool) -> io::Result<()> {
        Ok(())
    }

    /// Borrows the stream twice, once for reading and once for writing.
    pub fn split(&mut self) -> (tcp::ReadHalf<'_>, tcp::WriteHalf<'_>) {
        (tcp::ReadHalf(self), tcp::WriteHalf(self))
    }

    /// Splits the stream into halves that can move to different tasks.
    pub fn into_split(self) -> (tcp::OwnedReadHalf, tcp::OwnedWriteHalf) {
        let stream = Arc::new(self);
        (tcp::OwnedReadHalf(stream.clone()), tcp::OwnedWriteHalf(stream))
    }

    fn with<R>(&self, access: impl FnOnce(&mut StreamState) -> R) -> R {
        self.process.with(|process| access(process.sockets.stream(self.id)))
    }

    fn poll_receive(&self, cx: &Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let id = self.id;
        self.process.with(|process| {
            let state = ready!(process.poll_readable(id, cx))?;
            let start = buffer.filled().len();
            // One read returns everything that has arrived, regardless of how it was written.
            while buffer.remaining() > 0
                && let Some(bytes) = state.incoming.front_mut()
            {
                let len = bytes.len().min(buffer.remaining());
                buffer.put_slice(&bytes[..len]);
                bytes.advance(len);
                state.incoming.pop_front_if(|bytes| bytes.is_empty());
            }
            let read = &buffer.filled()[start..];
            state.incoming_bytes -= read.len();

            if state.holds_back_peer && state.incoming_bytes <= RECEIVE_BUFFER {
                state.holds_back_peer = false;
                process.request(move |process, cx| process.sockets.stream(id).update_window(cx));
            }
            if process.calls.is_observed && !read.is_empty() {
                let state = process.sockets.stream(id);
                let result = state.describe(read);
                let call = state.origin.call("read from");
                if process.called(&call, false, result).is_pending() {
                    // tokio asserts that a read which waits has filled nothing.
                    buffer.set_filled(start);
                    return Poll::Pending;
                }
            }
            Poll::Ready(Ok(()))
        })
    }

    fn poll_send(&self, cx: &Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let id = self.id;
        let len = bytes.len().min(WRITE_MAX);
        self.process.with(|process| {
            let state = process.sockets.stream(id);
            let is_full = state.is_full || state.unsent_bytes > GuestContext::SEND_BUFFER_LIMIT;
            let result = match state.closed {
                _ if state.has_shut_down => Err(ErrorKind::BrokenPipe.into()),
                Some(CloseReason::EndOfStream) => Ok(()),
                Some(reason) => Err(io_error(reason, &state.peer)),
                None if is_full => return wait(&mut state.writer, cx),
                None => Ok(()),
            };
            ready!(process.calls.poll_turn(cx));
            result?;

            let bytes = Bytes::copy_from_slice(&bytes[..len]);
            let mut observed = None;
            if process.calls.is_observed {
                let state = process.sockets.stream(id);
                let (call, description) = (state.origin.call("write to"), state.describe(&bytes));
                ready!(process.poll_before(&call, cx));
                observed = Some((call, description));
            }

            let state = process.sockets.stream(id);
            state.unsent_bytes += len;
            // The first write to a closed peer succeeds, and only provokes a reset.
            state.has_shut_down = state.closed.is_some();
            process.request(move |process, cx| {
                let state = process.sockets.stream(id);
                cx.send(state.conn(), bytes);
                state.unsent_bytes -= len;
                state.is_full = cx.is_full(state.conn());
                wake(&mut state.writer);
            });
            if let Some((call, description)) = observed {
                ready!(process.called(&call, true, description));
            }
            Poll::Ready(Ok(len))
        })
    }

    fn send_fin(&self) {
        let id = self.id;
        self.process.request(move |process, cx| cx.shutdown(process.sockets.stream(id).conn()));
    }
}

impl Drop for TcpStream {
    fn drop(&mut self) {
        let id = self.id;
        self.process.request(move |process, cx| {
            let state = process.sockets.remove_stream(id);
            process.note(|| format!("disconnects from {}", state.peer_host()), None);
            if state.incoming.is_empty() { cx.close(state.conn()) } else { cx.abort(state.conn()) }
        });
    }
}

/// The halves of a [`TcpStream`].
pub mod tcp {
    use super::{Arc, TcpStream};

    /// The read half from [`TcpStream::split`].
    #[derive(Debug)]
    pub struct ReadHalf<'a>(pub(super) &'a TcpStream);

    /// The write half from [`TcpStream::split`].
    #[derive(Debug)]
    pub struct WriteHalf<'a>(pub(super) &'a TcpStream);

    /// The read half from [`TcpStream::into_split`].
    #[derive(Debug)]
    pub struct OwnedReadHalf(pub(super) Arc<TcpStream>);

    /// The write half from [`TcpStream::into_split`]. Dropping it shuts down this direction.
    #[derive(Debug)]
    pub struct OwnedWriteHalf(pub(super) Arc<TcpStream>);

    impl Drop for OwnedWriteHalf {
        fn drop(&mut self) {
            self.0.send_fin();
        }
    }
}

/// Implements tokio's traits for a reader and a writer. `field` leads from them to the stream.
macro_rules! io_traits {
    ($reader:ty, $writer:ty $(, $field:tt)?) => {
        impl AsyncRead for $reader {
            fn poll_read(
                self: Pin<&mut Self>,
                cx: &mut Context<'_>,
                buffer: &mut ReadBuf<'_>,
            ) -> Poll<io::Result<()>> {
                self$(.$field)?.poll_receive(cx, buffer)
            }
        }

        impl AsyncWrite for $writer {
            fn poll_write(
                self: Pin<&mut Self>,
                cx: &mut Context<'_>,
                bytes: &[u8],
            ) -> Poll<io::Result<usize>> {
                self$(.$field)?.poll_send(cx, bytes)
            }

            fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
                Poll::Ready(Ok(()))
            }

            fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
                self$(.$field)?.with(|state| state.has_shut_down = true);
                self$(.$field)?.send_fin();
                Poll::Ready(Ok(()))
            }
        }
    };
}

io_traits!(TcpStream, TcpStream);
io_traits!(tcp::ReadHalf<'_>, tcp::WriteHalf<'_>, 0);
io_traits!(tcp::OwnedReadHalf, tcp::OwnedWriteHalf, 0);
