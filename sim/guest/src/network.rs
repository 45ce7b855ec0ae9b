//! Connects async guests to the simulated network. A simulated node and the guest's async streams
//! (`AsyncRead + AsyncWrite`) communicate through a shared endpoint.
//!
//! Each guest has its own host, so name resolution, latency, network partitions and power loss
//! apply to it as to any other node.

use std::collections::{BTreeMap, VecDeque};
use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{self, Poll, Waker};

use bytes::{Buf, Bytes};
use machine::{CloseReason, Conn, Context, Event, Input};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// The maximum number of bytes that a single guest write accepts.
const WRITE_MAX: usize = 64 * 1024;

/// The simulator's side of the endpoint: a node that executes its guest's requests.
#[derive(Clone)]
pub struct GuestMachine(pub(crate) SharedEndpoint);

/// The guest's side of the endpoint. Clones belong to the same node.
#[derive(Clone, Debug)]
pub struct GuestNetwork(pub(crate) SharedEndpoint);

/// A guest's connection to a simulated listener. Closed on drop.
///
/// As for any simulated node, there is no half-close: nothing more can be read after `shutdown`.
#[derive(Debug)]
pub struct GuestStream {
    endpoint: SharedEndpoint,
    id: u64,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct SharedEndpoint(Arc<Mutex<Endpoint>>);

#[derive(Debug, Default)]
pub(crate) struct Endpoint {
    requests: VecDeque<Request>,
    /// A wake-up was requested, but the machine has not run since. It may be paused or dead.
    wake_pending: bool,
    streams: BTreeMap<u64, StreamState>,
    last_id: u64,
    /// The program's result, until the runtime takes it.
    exit: Option<Result<(), String>>,
    /// Wakes the runtime when the guest requests something.
    runtime: Option<Waker>,
}

#[derive(Debug)]
enum Request {
    Log { text: String },
    Connect { id: u64, address: String },
    Send { id: u64, bytes: Bytes },
    Close { id: u64 },
}

#[derive(Debug, Default)]
struct StreamState {
    conn: Option<Conn>,
    is_open: bool,
    closed: Option<CloseReason>,
    incoming: VecDeque<Bytes>,
    /// Bytes written by the guest and not yet sent by the machine.
    unsent_bytes: usize,
    /// The connection's send buffer is full.
    is_full: bool,
    reader: Option<Waker>,
    writer: Option<Waker>,
}

impl SharedEndpoint {
    pub(crate) fn lock(&self) -> MutexGuard<'_, Endpoint> {
        // A panic while the lock is held ends the run, so poisoned state is only accessed during
        // cleanup.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Resets the endpoint. Streams that the guest still holds no longer work.
    pub(crate) fn clear(&self) {
        let endpoint = std::mem::take(&mut *self.lock());
        // Drop outside the lock: a waker may hold the last reference to its guest, and dropping the
        // guest's streams takes the lock.
        drop(endpoint);
    }
}

impl Endpoint {
    fn request(&mut self, request: Request) {
        self.requests.push_back(request);
        self.wake_runtime();
    }

    fn wake_runtime(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.wake();
        }
    }

    pub(crate) fn set_runtime(&mut self, waker: Waker) {
        self.runtime = Some(waker);
    }

    pub(crate) fn set_exit(&mut self, exit: Result<(), String>) {
        self.exit = Some(exit);
        self.wake_runtime();
    }

    pub(crate) fn take_exit(&mut self) -> Option<Result<(), String>> {
        self.exit.take()
    }

    /// Whether the runtime has work to do for this guest.
    pub(crate) fn needs_runtime(&self) -> bool {
        self.exit.is_some() || self.needs_wake()
    }

    fn needs_wake(&self) -> bool {
        !self.requests.is_empty() && !self.wake_pending
    }

    /// Whether the machine must be woken to execute requests. Returns `true` only once until the
    /// machine has run.
    pub(crate) fn take_wake(&mut self) -> bool {
        let needs_wake = self.needs_wake();
        self.wake_pending |= needs_wake;
        needs_wake
    }

    fn update(&mut self, conn: Conn, change: impl FnOnce(&mut StreamState)) {
        if let Some(stream) = self.streams.values_mut().find(|stream| stream.conn == Some(conn)) {
            change(stream);
            stream.wake();
        }
    }

    fn perform<E: Event>(
        &mut self,
        request: Request,
        cx: &mut Context<'_, E>,
        log_event: fn(String) -> E,
    ) {
        match request {
            Request::Log { text } => cx.emit(log_event(text)),
            Request::Connect { id, address } => {
                if let Some(stream) = self.streams.get_mut(&id) {
                    stream.conn = Some(cx.connect(&address));
                }
            }
            Request::Send { id, bytes } => {
                let Some(stream) = self.streams.get_mut(&id) else { return };
                stream.unsent_bytes -= bytes.len();
                if let Some(conn) = stream.open_conn() {
                    cx.send(conn, bytes);
                    stream.is_full = cx.is_full(conn);
                }
                stream.wake();
            }
            Request::Close { id } => {
                if let Some(conn) = self.streams.remove(&id).and_then(|stream| stream.open_conn()) {
                    cx.close(conn);
                }
            }
        }
    }
}

impl StreamState {
    fn open_conn(&self) -> Option<Conn> {
        if self.closed.is_none() { self.conn } else { None }
    }

    fn close(&mut self, reason: CloseReason) {
        self.closed.get_or_insert(reason);
    }

    fn wake(&mut self) {
        for waker in [self.reader.take(), self.writer.take()].into_iter().flatten() {
            waker.wake();
        }
    }
}

impl GuestMachine {
    /// Handles an input. Call this when the guest is one variant of an enum that implements
    /// `Machine`. `log_event` converts a guest log line into an event.
    pub fn handle<E: Event>(
        &mut self,
        input: Input,
        cx: &mut Context<'_, E>,
        log_event: fn(String) -> E,
    ) {
        let mut endpoint = self.0.lock();
        match input {
            // Connections do not survive a restart of the process.
            Input::Booted => {
                for stream in endpoint.streams.values_mut() {
                    stream.close(CloseReason::Reset);
                    stream.wake();
                }
            }
            Input::Opened { conn, .. } => endpoint.update(conn, |stream| stream.is_open = true),
            Input::Received { conn, bytes } => {
                endpoint.update(conn, |stream| stream.incoming.push_back(bytes));
            }
            Input::Drained { conn } => endpoint.update(conn, |stream| stream.is_full = false),
            Input::Closed { conn, reason } => endpoint.update(conn, |stream| stream.close(reason)),
            Input::Stop => cx.exit(0, "asked to stop"),
            Input::Woke | Input::Synced { .. } | Input::DiskReady { .. } => {}
        }
        endpoint.wake_pending = false;
        while let Some(request) = endpoint.requests.pop_front() {
            endpoint.perform(request, cx, log_event);
        }
    }
}

impl GuestNetwork {
    /// Connects to `host:port`, resolved on the guest's own host.
    ///
    /// # Errors
    /// Fails like a socket: connection refused, unknown host, timeout or connection reset.
    pub async fn connect(&self, address: &str) -> io::Result<GuestStream> {
        let stream = {
            let mut endpoint = self.0.lock();
            endpoint.last_id += 1;
            let id = endpoint.last_id;
            endpoint.streams.insert(id, StreamState::default());
            endpoint.request(Request::Connect { id, address: address.to_owned() });
            GuestStream { endpoint: self.0.clone(), id }
        };
        poll_fn(|cx| {
            stream.poll_state(|state| match state.closed {
                Some(reason) => Poll::Ready(Err(io_error(reason))),
                None if state.is_open => Poll::Ready(Ok(())),
                None => register_waker(&mut state.reader, cx),
            })
        })
        .await?;
        Ok(stream)
    }

    /// Writes a line to the run's timeline.
    pub fn log(&self, text: impl Into<String>) {
        self.0.lock().request(Request::Log { text: text.into() });
    }
}

impl GuestStream {
    fn poll_state<R>(
        &self,
        poll: impl FnOnce(&mut StreamState) -> Poll<io::Result<R>>,
    ) -> Poll<io::Result<R>> {
        match self.endpoint.lock().streams.get_mut(&self.id) {
            Some(state) => poll(state),
            None => Poll::Ready(Err(io::ErrorKind::NotConnected.into())),
        }
    }

    fn close(&self) {
        self.endpoint.lock().request(Request::Close { id: self.id });
    }
}

impl AsyncRead for GuestStream {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut task::Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.poll_state(|state| {
            let Some(bytes) = state.incoming.front_mut() else {
                return match state.closed {
                    Some(CloseReason::EndOfStream) => Poll::Ready(Ok(())),
                    Some(reason) => Poll::Ready(Err(io_error(reason))),
                    None => register_waker(&mut state.reader, cx),
                };
            };
            let len = bytes.len().min(buffer.remaining());
            buffer.put_slice(&bytes[..len]);
            bytes.advance(len);
            if bytes.is_empty() {
                state.incoming.pop_front();
            }
            Poll::Ready(Ok(()))
        })
    }
}

impl AsyncWrite for GuestStream {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut task::Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let len = bytes.len().min(WRITE_MAX);
        let accepted = self.poll_state(|state| match state.closed {
            Some(CloseReason::EndOfStream) => Poll::Ready(Err(io::ErrorKind::BrokenPipe.into())),
            Some(reason) => Poll::Ready(Err(io_error(reason))),
            None if state.is_full || state.unsent_bytes > Context::<()>::SEND_BUFFER_LIMIT => {
                register_waker(&mut state.writer, cx)
            }
            None => {
                state.unsent_bytes += len;
                Poll::Ready(Ok(len))
            }
        });
        if let Poll::Ready(Ok(len)) = accepted {
            let bytes = Bytes::copy_from_slice(&bytes[..len]);
            self.endpoint.lock().request(Request::Send { id: self.id, bytes });
        }
        accepted
    }

    /// Nothing is buffered here: `poll_write` has already queued the bytes.
    fn poll_flush(self: Pin<&mut Self>, _: &mut task::Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut task::Context<'_>) -> Poll<io::Result<()>> {
        self.close();
        Poll::Ready(Ok(()))
    }
}

impl Drop for GuestStream {
    fn drop(&mut self) {
        self.close();
    }
}

fn register_waker<R>(waker: &mut Option<Waker>, cx: &task::Context<'_>) -> Poll<R> {
    *waker = Some(cx.waker().clone());
    Poll::Pending
}

fn io_error(reason: CloseReason) -> io::Error {
    let kind = match reason {
        CloseReason::Refused => io::ErrorKind::ConnectionRefused,
        CloseReason::UnknownHost => io::ErrorKind::NotFound,
        CloseReason::TimedOut => io::ErrorKind::TimedOut,
        CloseReason::Reset => io::ErrorKind::ConnectionReset,
        CloseReason::EndOfStream => io::ErrorKind::UnexpectedEof,
    };
    io::Error::new(kind, format!("{reason:?}"))
}
