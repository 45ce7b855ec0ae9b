//! The interface through which a machine performs all side effects.

use bytes::Bytes;

use crate::defect::{Defect, DefectSet};
use crate::rng::name_hash;
use crate::{
    Conn, Disk, Duration, Instant, JvmFault, ListenError, Rng, RngKey, WallTime, WorkTime,
};

/// Executes the requests that a machine makes through its [`Context`], which documents each method.
#[allow(missing_docs, reason = "`Context` documents the methods")]
pub trait Environment {
    fn now(&self) -> Instant;
    fn wall_time(&self) -> WallTime;
    /// Returns the random number stream for `key` in the node's current process.
    fn rng(&mut self, key: RngKey) -> &mut Rng;
    fn crc32c(&mut self, bytes: &[u8]) -> u32 {
        crc32c::crc32c(bytes)
    }
    /// Defaults to zero: on a real clock, processing time does not need to be simulated.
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
    /// Does nothing by default, because a real network only carries real bytes.
    fn send_unstored(&mut self, _conn: Conn, _count: u64) {}
    fn queued_bytes(&self, conn: Conn) -> usize;
    /// Does nothing by default, because simulated peers limit their own in-flight requests.
    fn set_reading(&mut self, _conn: Conn, _is_reading: bool) {}
    /// Does nothing by default, because only simulated machines buffer for a slower reader.
    fn set_unread_bytes(&mut self, _conn: Conn, _count: usize) {}
    /// Defaults to `false`, because every peer in a simulation is a simulated node.
    fn is_external(&self, _conn: Conn) -> bool {
        false
    }
    /// Defaults to `false`.
    fn is_monitored(&self) -> bool {
        false
    }
    /// Defaults to `false`.
    fn has_fault(&self, _fault: JvmFault) -> bool {
        false
    }
    fn note_injection(&mut self, _fault: JvmFault) {}
    /// Closes the connection by default.
    fn shutdown(&mut self, conn: Conn) {
        self.close(conn);
    }
    fn close(&mut self, conn: Conn);
    fn abort(&mut self, conn: Conn);
    fn exit(&mut self, code: i32, reason: &str);
}

/// The operations available to a machine while it handles one input. `E` is the machine's event
/// type.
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

    /// Creates the context for one input. Emitted events are passed to `event_sink`.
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

    /// Returns the random number stream for `purpose`. Streams are independent, so consuming fewer
    /// numbers from one does not affect the others.
    pub fn rng(&mut self, purpose: &'static str) -> &mut Rng {
        self.environment.rng(RngKey { component: self.component, purpose })
    }

    /// Samples the time needed to run `tasks` tasks sequentially. See [`WorkTime`].
    pub fn work_time(&mut self, tasks: u32) -> Duration {
        let model = self.environment.work_time();
        (0..tasks).fold(Duration::ZERO, |sum, _| sum + model.draw(self.rng("work time")))
    }

    /// Returns the CRC-32C of `bytes`. A simulation caches the result, because the producer,
    /// replicas and consumer all checksum the same batch in quick succession.
    pub fn crc32c(&mut self, bytes: &[u8]) -> u32 {
        self.environment.crc32c(bytes)
    }

    /// The node's file system.
    pub fn disk(&mut self) -> &mut dyn Disk {
        self.environment.disk()
    }

    /// Opens a listener named `listener` on `address` (`host:port`, or `0.0.0.0:2181` for all
    /// interfaces). It accepts connections until [`Self::close_listener`] is called or the process
    /// exits. The address comes from the machine's own configuration, so an invalid address fails
    /// as it would on the real server.
    ///
    /// # Errors
    /// Fails if the port is already in use or the address does not belong to this host.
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

    /// Sends the bytes that `write` appends to an empty buffer. This saves an allocation per
    /// message.
    pub fn send_with(&mut self, conn: Conn, write: impl Fn(&mut Vec<u8>)) {
        self.environment.send_with(conn, &write);
    }

    /// Consumes simulated network bandwidth for `count` bytes without sending any data. The peer
    /// receives nothing, but later sends queue behind these bytes.
    pub fn send_unstored(&mut self, conn: Conn, count: u64) {
        self.environment.send_unstored(conn, count);
    }

    /// The number of bytes sent but not yet received by the peer.
    pub fn queued_bytes(&self, conn: Conn) -> usize {
        self.environment.queued_bytes(conn)
    }

    /// Whether more than [`Self::SEND_BUFFER_LIMIT`] bytes are queued on a connection. If so,
    /// [`crate::Input::Drained`] will follow.
    pub fn is_full(&self, conn: Conn) -> bool {
        self.queued_bytes(conn) > Self::SEND_BUFFER_LIMIT
    }

    /// Pauses or resumes reading from a connection, which applies TCP backpressure to the peer.
    /// While reading is paused, bytes already in flight may still arrive, and a disconnect may go
    /// unnoticed.
    pub fn set_reading(&mut self, conn: Conn, is_reading: bool) {
        self.environment.set_reading(conn, is_reading);
    }

    /// States how many received bytes still wait for their reader. They count as queued at the
    /// peer, as if they were in the kernel's receive buffer.
    pub fn set_unread_bytes(&mut self, conn: Conn, count: usize) {
        self.environment.set_unread_bytes(conn, count);
    }

    /// Whether an accepted connection comes from outside the program that runs this node and its
    /// peers. Real servers determine this from authentication or from the listener.
    pub fn is_external(&self, conn: Conn) -> bool {
        self.environment.is_external(conn)
    }

    /// Whether this node's metrics may be scraped. If not, a machine can skip counters that are
    /// expensive to maintain. The result must not affect anything else.
    pub fn is_monitored(&self) -> bool {
        self.environment.is_monitored()
    }

    /// Whether the fault is switched on for this node. No input announces a change.
    pub fn has_fault(&self, fault: JvmFault) -> bool {
        self.environment.has_fault(fault)
    }

    /// Reports that the fault has affected the process. Otherwise, its step has had no effect.
    pub fn note_injection(&mut self, fault: JvmFault) {
        self.environment.note_injection(fault);
    }

    /// Flushes the queued bytes, then closes the connection. No further input is delivered for
    /// `conn`.
    pub fn close(&mut self, conn: Conn) {
        self.environment.close(conn);
    }

    /// Ends this direction of a connection after the queued bytes, like `shutdown(SHUT_WR)`. The
    /// machine must send nothing more, but still receives. Most peers respond by closing.
    pub fn shutdown(&mut self, conn: Conn) {
        self.environment.shutdown(conn);
    }

    /// Resets the connection and discards the queued bytes. No further input is delivered for
    /// `conn`.
    pub fn abort(&mut self, conn: Conn) {
        self.environment.abort(conn);
    }

    /// Reports an event.
    pub fn emit(&mut self, event: impl Into<E>) {
        (self.event_sink)(event.into());
    }

    /// Exits the process once the current input has been handled.
    pub fn exit(&mut self, code: i32, reason: &str) {
        self.environment.exit(code, reason);
    }

    /// Enables this machine's injected bugs, so that [`crate::defect!`] sees them during this
    /// input.
    #[inline]
    pub fn inject_defects(&mut self, defects: &[impl Defect]) {
        for defect in defects {
            self.defects.insert(*defect);
        }
    }

    /// Whether the given bug is injected. Only the `defect!` macro calls this.
    #[inline]
    pub fn has_defect(&self, defect: impl Defect) -> bool {
        self.defects.contains(defect)
    }

    /// Whether any bug is injected. Only the `invariant!` macro calls this.
    pub fn has_defects(&self) -> bool {
        !self.defects.is_empty()
    }

    /// Calls `run` and returns the socket calls that it made, so that a proxy can decide whether to
    /// execute them.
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

    /// Calls `run` and returns the events that it emitted, instead of reporting them.
    pub fn capture_events<C>(&mut self, run: impl FnOnce(&mut Context<'_, C>)) -> Vec<C> {
        let mut events = Vec::new();
        run(&mut Context {
            environment: &mut *self.environment,
            event_sink: &mut |event: C| events.push(event),
            component: self.component,
            now: self.now,
            defects: self.defects,
        });
        events
    }

    /// Calls `run` with a context for a subcomponent. `wrap` converts the component's events into
    /// this machine's events. The component gets separate random number streams, keyed by `name`.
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
    /// [`Context::connect`] to the given address. Unlike the other calls, it has already been
    /// executed.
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

    fn has_fault(&self, fault: JvmFault) -> bool {
        self.inner.has_fault(fault)
    }
    fn note_injection(&mut self, fault: JvmFault) {
        self.inner.note_injection(fault);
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
