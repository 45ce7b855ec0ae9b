//! One connection over a TCP socket. A task connects it, then sends queued bytes and delivers
//! received ones.
//!
//! More bytes are read only once the machine has handled the previous ones, and only while it has
//! not paused reading. A slow machine therefore applies backpressure, and a fast peer cannot starve
//! the others.

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::VecDeque;
use std::io::{self, ErrorKind, IoSlice};
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use bytes::{Buf, Bytes};
use machine::{CloseReason, Conn, Context, Input, Peer};
use socket2::SockRef;
use tokio::net::TcpStream;
use tokio::sync::Notify;
use tokio::sync::mpsc::Sender;
use tokio::task::{AbortHandle, spawn_local};
use tokio::time::timeout;

use super::faults::FaultReceiver;
use super::file_handles::HandlePermit;
use super::origin::InternalSocket;
use super::tls::TlsSession;

/// How long to keep reading and discarding the peer's bytes after sending FIN. Closing a socket
/// with unread bytes would reset the connection and lose the last bytes sent.
const LINGER: Duration = Duration::from_secs(2);

/// The maximum number of bytes delivered to a machine in one input.
const READ_MAX: usize = 256 * 1024;

thread_local! {
    /// Shared by all connections of a node, so that idle connections need no read buffer.
    static READ_BUFFER: RefCell<Vec<u8>> = RefCell::new(vec![0; READ_MAX]);
}

/// The maximum number of buffers in one vectored write.
const SLICES_MAX: usize = 32;

pub(super) struct AcceptedSocket {
    pub(super) socket: TcpStream,
    pub(super) permit: HandlePermit,
    pub(super) is_external: bool,
    pub(super) tls: Option<TlsSession>,
}

/// The event loop's handle to a connection. Dropping it resets the connection, unless it was closed
/// and all bytes have been handed to the operating system.
pub(super) struct Stream {
    shared: Rc<SharedStream>,
    task: AbortHandle,
    is_external: bool,
}

/// State shared between the event loop and the connection's task.
struct SharedStream {
    conn: Conn,
    inbox: Sender<Input>,
    faults: FaultReceiver,
    /// Set once the connection is open.
    socket: OnceCell<TcpStream>,
    tls: RefCell<Option<Box<TlsSession>>>,
    /// Bytes waiting to be written to the socket, already encrypted if TLS is enabled.
    queue: RefCell<VecDeque<Bytes>>,
    queued_bytes: Cell<usize>,
    was_full: Cell<bool>,
    /// The machine closed the connection: it receives no more input, and FIN is sent once the queue
    /// is empty.
    is_closing: Cell<bool>,
    /// The machine has stopped reading.
    is_paused: Cell<bool>,
    /// Received bytes are in the inbox, waiting for the machine to handle them.
    awaits_machine: Cell<bool>,
    /// The peer closed its side of the connection.
    has_read_all: Cell<bool>,
    /// The reason a write failed. The reader reports it on reaching the end of the stream.
    write_error: Cell<Option<CloseReason>>,
    wake_reader: Notify,
    wake_writer: Notify,
}

impl Stream {
    /// Connects in the background. The result is sent to the inbox.
    pub(super) fn connect(
        conn: Conn,
        inbox: Sender<Input>,
        faults: FaultReceiver,
        connecting: impl Future<Output = Result<InternalSocket, CloseReason>> + 'static,
    ) -> Self {
        Self::spawn(conn, inbox, faults, async move |stream: &SharedStream| {
            stream.faults.wait_while_isolated().await;
            match connecting.await {
                Ok((socket, _origin)) => {
                    stream.deliver(Input::Opened { conn, peer: Peer::Connected }).await;
                    stream.carry(socket).await;
                }
                Err(reason) => stream.deliver(Input::Closed { conn, reason }).await,
            }
        })
    }

    pub(super) fn accepted(
        conn: Conn,
        inbox: Sender<Input>,
        faults: FaultReceiver,
        accepted: AcceptedSocket,
    ) -> Self {
        let AcceptedSocket { socket, permit, is_external, tls } = accepted;
        let mut stream = Self::spawn(conn, inbox, faults, async move |stream: &SharedStream| {
            stream.carry(socket).await;
            drop(permit);
        });
        stream.is_external = is_external;
        stream.shared.tls.replace(tls.map(Box::new));
        stream
    }

    fn spawn(
        conn: Conn,
        inbox: Sender<Input>,
        faults: FaultReceiver,
        run: impl AsyncFnOnce(&SharedStream) + 'static,
    ) -> Self {
        let shared = Rc::new(SharedStream {
            conn,
            inbox,
            faults,
            has_read_all: Cell::new(false),
            socket: OnceCell::new(),
            tls: RefCell::default(),
            queue: RefCell::default(),
            queued_bytes: Cell::new(0),
            was_full: Cell::new(false),
            is_closing: Cell::new(false),
            is_paused: Cell::new(false),
            awaits_machine: Cell::new(false),
            write_error: Cell::new(None),
            wake_reader: Notify::new(),
            wake_writer: Notify::new(),
        });
        let stream = shared.clone();
        let task = spawn_local(async move { run(&stream).await }).abort_handle();
        Self { shared, task, is_external: false }
    }

    pub(super) fn is_external(&self) -> bool {
        self.is_external
    }

    pub(super) fn is_open(&self) -> bool {
        self.shared.socket.get().is_some()
    }

    /// Bytes that the socket has not accepted yet.
    pub(super) fn queued_bytes(&self) -> usize {
        self.shared.queued_bytes.get()
    }

    pub(super) fn send(&self, bytes: Bytes) {
        match self.shared.tls.borrow_mut().as_mut() {
            Some(tls) => {
                tls.encrypt(&bytes);
                self.shared.enqueue(tls.take_output());
            }
            None => self.shared.enqueue(bytes),
        }
    }

    pub(super) fn set_reading(&self, is_reading: bool) {
        self.shared.is_paused.set(!is_reading);
        self.shared.wake_reader.notify_one();
    }

    /// Signals that the machine has taken the received bytes from the inbox.
    pub(super) fn acknowledge_received(&self) {
        self.shared.awaits_machine.set(false);
        self.shared.wake_reader.notify_one();
    }

    /// Closes the connection once the queued bytes are sent.
    pub(super) fn close(&self) {
        if let Some(tls) = self.shared.tls.borrow_mut().as_mut() {
            tls.close();
            self.shared.enqueue(tls.take_output());
        }
        self.shared.is_closing.set(true);
        self.shared.wake_reader.notify_one();
        self.shared.wake_writer.notify_one();
    }

    /// Discards the queued bytes and resets the connection. If the node is isolated, the peer only
    /// notices later.
    pub(super) fn abort(self) {
        if self.shared.faults.get().is_isolated {
            self.task.abort();
            spawn_local(async move {
                self.shared.faults.wait_while_isolated().await;
                drop(self);
            });
        }
    }

    /// Whether both directions are closed.
    pub(super) fn is_finished(&self) -> bool {
        self.task.is_finished()
    }
}

impl Drop for Stream {
    fn drop(&mut self) {
        let is_flushed = self.shared.is_closing.get() && self.queued_bytes() == 0;
        if let Some(socket) = self.shared.socket.get()
            && !is_flushed
            && !self.shared.has_read_all.get()
            && !self.is_finished()
        {
            // This fails only on a socket that is already disconnected.
            let _ = socket.set_zero_linger();
        }
        self.task.abort();
    }
}

impl SharedStream {
    async fn deliver(&self, input: Input) {
        // The process may have ended.
        let _ = self.inbox.send(input).await;
    }

    fn enqueue(&self, bytes: Bytes) {
        if bytes.is_empty() {
            return;
        }
        let queued = self.queued_bytes.get() + bytes.len();
        self.queued_bytes.set(queued);
        if queued > Context::<()>::SEND_BUFFER_LIMIT {
            self.was_full.set(true);
        }
        self.queue.borrow_mut().push_back(bytes);
        self.wake_writer.notify_one();
    }

    fn plaintext_of(&self, received: Bytes) -> io::Result<Bytes> {
        let mut tls = self.tls.borrow_mut();
        let Some(tls) = tls.as_mut() else { return Ok(received) };
        let plaintext = tls.decrypt(&received);
        self.enqueue(tls.take_output());
        plaintext
    }

    /// Transfers bytes in both directions until the connection ends.
    async fn carry(&self, socket: TcpStream) {
        // Machines send whole messages; Nagle's algorithm would only delay them.
        let _ = socket.set_nodelay(true);
        let socket = self.socket.get_or_init(|| socket);
        let mut reading = pin!(self.read(socket));
        let mut writing = pin!(self.write(socket));
        tokio::select! {
            () = &mut reading => {
                // The peer may still be reading (`echo ruok | nc`), so let the machine respond to
                // the last bytes and close the connection before it sees the end of the stream.
                self.has_read_all.set(true);
                let _ = timeout(LINGER, writing).await;
                return;
            }
            () = &mut writing => {}
        }
        if self.write_error.get().is_some() {
            self.wake_reader.notify_one();
            reading.await;
        } else {
            // The socket is closed in either case.
            let _ = timeout(LINGER, reading).await;
        }
    }

    /// A failed connection is read to the end even while paused. Otherwise the machine would never
    /// learn of the failure.
    fn may_read(&self) -> bool {
        let is_wanted = !self.is_paused.get() || self.write_error.get().is_some();
        self.is_closing.get() || (is_wanted && !self.awaits_machine.get())
    }

    /// Delivers received bytes until the connection closes, then delivers the close reason.
    async fn read(&self, socket: &TcpStream) {
        let conn = self.conn;
        let reason = loop {
            let readable = socket.readable().await;
            while !self.may_read() {
                self.wake_reader.notified().await;
            }
            self.faults.wait_while_isolated().await;
            match readable.and_then(|()| read_available(socket)) {
                Ok(bytes) if bytes.is_empty() => break CloseReason::EndOfStream,
                Ok(_) if self.is_closing.get() => {}
                Ok(bytes) => match self.plaintext_of(bytes) {
                    Ok(bytes) if bytes.is_empty() => {}
                    Ok(bytes) => {
                        self.awaits_machine.set(true);
                        self.deliver(Input::Received { conn, bytes }).await;
                    }
                    Err(error) => {
                        tracing::warn!("disconnects a client after a TLS error: {error}");
                        // The peer may want to read the alert.
                        let _ = self.write_queued(socket);
                        break CloseReason::Reset;
                    }
                },
                Err(error) if is_transient(&error) => {}
                Err(error) => break close_reason(&error),
            }
        };
        if !self.is_closing.get() {
            let reason = self.write_error.get().unwrap_or(reason);
            self.deliver(Input::Closed { conn, reason }).await;
        }
    }

    /// Sends queued bytes, and a FIN once the machine has closed the connection.
    async fn write(&self, socket: &TcpStream) {
        loop {
            self.faults.wait_while_isolated().await;
            if self.queue.borrow().is_empty() {
                if self.is_closing.get() {
                    // This fails only on a socket that is already disconnected.
                    let _ = SockRef::from(socket).shutdown(std::net::Shutdown::Write);
                    return;
                }
                self.wake_writer.notified().await;
                continue;
            }
            let written = match socket.writable().await {
                Ok(()) => self.write_queued(socket),
                Err(error) => Err(error),
            };
            match written {
                Ok(()) => {}
                Err(error) if is_transient(&error) => continue,
                Err(error) => return self.write_error.set(Some(close_reason(&error))),
            }
            let has_room = self.queued_bytes.get() <= Context::<()>::SEND_BUFFER_LIMIT / 2;
            if has_room && self.was_full.replace(false) && !self.is_closing.get() {
                self.deliver(Input::Drained { conn: self.conn }).await;
            }
        }
    }

    /// Writes the front of the queue to the socket.
    fn write_queued(&self, socket: &TcpStream) -> io::Result<()> {
        let mut queue = self.queue.borrow_mut();
        let slices: Vec<_> = queue.iter().take(SLICES_MAX).map(|part| IoSlice::new(part)).collect();
        let mut written = socket.try_write_vectored(&slices)?;
        self.queued_bytes.set(self.queued_bytes.get() - written);
        while written > 0 {
            let front = queue.front_mut().expect("the socket writes no more than was queued");
            let len = written.min(front.len());
            front.advance(len);
            written -= len;
            if front.is_empty() {
                queue.pop_front();
            }
        }
        Ok(())
    }
}

/// Reads the available bytes. Returns an empty buffer at the end of the stream.
fn read_available(socket: &TcpStream) -> io::Result<Bytes> {
    READ_BUFFER.with_borrow_mut(|buffer| {
        let length = socket.try_read(buffer)?;
        Ok(Bytes::copy_from_slice(&buffer[..length]))
    })
}

fn is_transient(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted)
}

/// Maps a socket error to the close reason that the machine receives.
pub(super) fn close_reason(error: &io::Error) -> CloseReason {
    match error.kind() {
        ErrorKind::ConnectionRefused | ErrorKind::AddrNotAvailable => CloseReason::Refused,
        ErrorKind::TimedOut | ErrorKind::HostUnreachable | ErrorKind::NetworkUnreachable => {
            CloseReason::TimedOut
        }
        _ => CloseReason::Reset,
    }
}
