//! Everything a machine can do to the outside world.

use bytes::Bytes;

use crate::defect::{Defect, DefectSet};
use crate::rng::name_hash;
use crate::{Conn, Disk, Duration, Instant, ListenError, Rng, RngKey, WallTime, WorkTime};

/// Performs what a machine requests through its [`Context`], which documents each method.
#[allow(missing_docs, reason = "the methods are those of `Context`")]
pub trait Environment {
    fn now(&self) -> Instant;
    fn wall_time(&self) -> WallTime;
    /// The stream with this key in this process of the node.
    fn rng(&mut self, key: RngKey) -> &mut Rng;
    fn crc32c(&mut self, bytes: &[u8]) -> u32 {
        crc32c::crc32c(bytes)
    }
    /// None by default: on a real clock, work takes the time that it takes.
    fn work_time(&self) -> WorkTime {
        WorkTime::default()
    }
    fn disk(&mut self) -> &mut dyn Disk;
    fn listen(&mut self, listener: &'static str, address: &str) -> Result<(), ListenError>;
    fn close_listener(&mut self, listener: &'static str);
    fn connect(&mut self, address: &str) -> Conn;
    fn send(&mut self, conn: Conn, bytes: Bytes);
    fn send_with(&mut self, conn: Conn, write: &dyn Fn(&mut Vec<u8>)) {
        let mut bytes = Vec::new();
        write(&mut bytes);
        self.send(conn, bytes.into());
    }
    /// Ignored by default: a real network only carries real bytes.
    fn send_unstored(&mut self, _conn: Conn, _count: u64) {}
    fn queued_bytes(&self, conn: Conn) -> usize;
    /// Ignored by default: simulated peers limit what they send without a response.
    fn set_reading(&mut self, _conn: Conn, _is_reading: bool) {}
    /// False by default: in a simulation, all peers are nodes.
    fn is_external(&self, _conn: Conn) -> bool {
        false
    }
    fn close(&mut self, conn: Conn);
    fn abort(&mut self, conn: Conn);
    fn exit(&mut self, code: i32, reason: &str);
}

/// What a machine can use while it handles one input. `E` is the type of its events.
pub struct Context<'a, E> {
    environment: &'a mut dyn Environment,
    event_sink: &'a mut dyn FnMut(E),
    component: u64,
    now: Instant,
    defects: DefectSet,
}

impl<'a, E> Context<'a, E> {
    /// A connection with more than this many queued bytes is full: wait for
    /// [`crate::Input::Drained`] before sending more.
    pub const SEND_BUFFER_LIMIT: usize = 256 * 1024;

    /// The context for one input. `event_sink` receives the events.
    pub fn new(environment: &'a mut dyn Environment, event_sink: &'a mut dyn FnMut(E)) -> Self {
        let now = environment.now();
        Self { environment, event_sink, component: 0, now, defects: DefectSet::default() }
    }

    /// The time of the input on the node's monotonic clock, which may drift.
    #[inline]
    pub fn now(&self) -> Instant {
        self.now
    }

    /// The node's wall clock, which may jump.
    pub fn wall_time(&self) -> WallTime {
        self.environment.wall_time()
    }

    /// The random stream for `purpose`. Streams are independent: removing a draw from one changes
    /// no other.
    pub fn rng(&mut self, purpose: &'static str) -> &mut Rng {
        self.environment.rng(RngKey { component: self.component, purpose })
    }

    /// How long this number of tasks takes now, one after the other; see [`WorkTime`].
    pub fn work_time(&mut self, tasks: u32) -> Duration {
        let model = self.environment.work_time();
        (0..tasks).fold(Duration::ZERO, |sum, _| sum + model.draw(self.rng("work time")))
    }

    /// The CRC-32C of these bytes. In a simulation, the producer, the replicas and the consumer of
    /// a batch ask one after the other, and it is computed once.
    pub fn crc32c(&mut self, bytes: &[u8]) -> u32 {
        self.environment.crc32c(bytes)
    }

    /// The node's files.
    pub fn disk(&mut self) -> &mut dyn Disk {
        self.environment.disk()
    }

    /// Accepts connections on `address` (`host:port`, `0.0.0.0:2181` for all interfaces) under the
    /// name `listener`, until [`Self::close_listener`] or the end of the process. The address comes
    /// from the machine's own configuration, so a wrong one fails as it does for the real server.
    ///
    /// # Errors
    /// The port is taken on this host, or the address is not this host's.
    pub fn listen(&mut self, listener: &'static str, address: &str) -> Result<(), ListenError> {
        self.environment.listen(listener, address)
    }

    /// Closes a listener; connections it accepted stay open.
    pub fn close_listener(&mut self, listener: &'static str) {
        self.environment.close_listener(listener);
    }

    /// Starts connecting to `host:port`, resolved on this node's host. [`crate::Input::Opened`] or
    /// [`crate::Input::Closed`] follows, never within the same input.
    pub fn connect(&mut self, address: &str) -> Conn {
        self.environment.connect(address)
    }

    /// Queues bytes on a connection, in order. Bytes for a closed handle are dropped.
    pub fn send(&mut self, conn: Conn, bytes: impl Into<Bytes>) {
        self.environment.send(conn, bytes.into());
    }

    /// Sends what `write` puts into an empty buffer. This saves an allocation per message.
    pub fn send_with(&mut self, conn: Conn, write: impl Fn(&mut Vec<u8>)) {
        self.environment.send_with(conn, &write);
    }

    /// Keeps a simulated network busy with bytes that are only counted. The peer receives none of
    /// them, and what is sent next waits behind them.
    pub fn send_unstored(&mut self, conn: Conn, count: u64) {
        self.environment.send_unstored(conn, count);
    }

    /// Bytes sent and not yet received by the peer.
    pub fn queued_bytes(&self, conn: Conn) -> usize {
        self.environment.queued_bytes(conn)
    }

    /// Whether a connection holds more than [`Self::SEND_BUFFER_LIMIT`] bytes. Then
    /// [`crate::Input::Drained`] will follow.
    pub fn is_full(&self, conn: Conn) -> bool {
        self.queued_bytes(conn) > Self::SEND_BUFFER_LIMIT
    }

    /// Stops or resumes reading from a connection, so that TCP slows its peer down. While it is
    /// stopped, bytes that were under way may still arrive, and its end may go unnoticed.
    pub fn set_reading(&mut self, conn: Conn, is_reading: bool) {
        self.environment.set_reading(conn, is_reading);
    }

    /// Whether an accepted connection comes from another program than the one that runs this node
    /// and its peers. Real servers learn that from a login, or from the listener.
    pub fn is_external(&self, conn: Conn) -> bool {
        self.environment.is_external(conn)
    }

    /// Sends what is queued, then ends the connection. No input follows for this handle.
    pub fn close(&mut self, conn: Conn) {
        self.environment.close(conn);
    }

    /// Resets the connection and drops what is queued. No input follows for this handle.
    pub fn abort(&mut self, conn: Conn) {
        self.environment.abort(conn);
    }

    /// Reports an event.
    pub fn emit(&mut self, event: impl Into<E>) {
        (self.event_sink)(event.into());
    }

    /// Ends the process after the current input.
    pub fn exit(&mut self, code: i32, reason: &str) {
        self.environment.exit(code, reason);
    }

    /// Switches on the defects of this machine, for [`crate::defect!`] during this input.
    #[inline]
    pub fn inject_defects(&mut self, defects: &[impl Defect]) {
        for defect in defects {
            self.defects.insert(*defect);
        }
    }

    /// Whether this bug is injected. Only the macro `defect!` calls this.
    #[inline]
    pub fn has_defect(&self, defect: impl Defect) -> bool {
        self.defects.contains(defect)
    }

    /// Whether any bug is injected. Only the macro `invariant!` calls this.
    pub fn has_defects(&self) -> bool {
        !self.defects.is_empty()
    }

    /// Calls `run`, and returns what it did with connections, for a proxy to carry out or not.
    pub fn capture_socket_calls(
        &mut self,
        run: impl FnOnce(&mut Context<'_, E>),
    ) -> Vec<SocketCall> {
        let mut capture = SocketCapture { inner: &mut *self.environment, calls: Vec::new() };
        run(&mut Context {
            environment: &mut capture,
            event_sink: &mut *self.event_sink,
            component: self.component,
            now: self.now,
            defects: self.defects,
        });
        capture.calls
    }

    /// Calls `run` with a context for a component: its events become this machine's through `wrap`,
    /// and its random streams are its own, keyed by `name`.
    #[inline]
    pub fn with_component<C, R>(
        &mut self,
        name: &'static str,
        wrap: impl Fn(C) -> E,
        run: impl FnOnce(&mut Context<'_, C>) -> R,
    ) -> R {
        let component = name_hash(self.component, name);
        let event_sink = &mut |event| (self.event_sink)(wrap(event));
        let environment = &mut *self.environment;
        let now = self.now;
        let defects = self.defects;
        run(&mut Context { environment, event_sink, component, now, defects })
    }
}

/// See [`Context::capture_socket_calls`].
#[derive(Debug)]
pub enum SocketCall {
    /// [`Context::connect`] to this address. Only this call has been carried out.
    Connect(Conn, String),
    /// [`Context::send`]
    Send(Conn, Bytes),
    /// [`Context::close`]
    Close(Conn),
    /// [`Context::abort`]
    Abort(Conn),
}

struct SocketCapture<'a> {
    inner: &'a mut dyn Environment,
    calls: Vec<SocketCall>,
}

impl Environment for SocketCapture<'_> {
    fn connect(&mut self, address: &str) -> Conn {
        let conn = self.inner.connect(address);
        self.calls.push(SocketCall::Connect(conn, address.to_owned()));
        conn
    }
    fn send(&mut self, conn: Conn, bytes: Bytes) {
        self.calls.push(SocketCall::Send(conn, bytes));
    }
    fn close(&mut self, conn: Conn) {
        self.calls.push(SocketCall::Close(conn));
    }
    fn abort(&mut self, conn: Conn) {
        self.calls.push(SocketCall::Abort(conn));
    }

    fn now(&self) -> Instant {
        self.inner.now()
    }
    fn wall_time(&self) -> WallTime {
        self.inner.wall_time()
    }
    fn rng(&mut self, key: RngKey) -> &mut Rng {
        self.inner.rng(key)
    }
    fn work_time(&self) -> WorkTime {
        self.inner.work_time()
    }
    fn disk(&mut self) -> &mut dyn Disk {
        self.inner.disk()
    }
    fn listen(&mut self, listener: &'static str, address: &str) -> Result<(), ListenError> {
        self.inner.listen(listener, address)
    }
    fn close_listener(&mut self, listener: &'static str) {
        self.inner.close_listener(listener);
    }
    fn queued_bytes(&self, conn: Conn) -> usize {
        self.inner.queued_bytes(conn)
    }
    fn exit(&mut self, code: i32, reason: &str) {
        self.inner.exit(code, reason);
    }
}
