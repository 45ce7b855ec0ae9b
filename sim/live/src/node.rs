//! One process of a live node: the event loop and the machine's environment.
//!
//! The machine, its sockets and its timer share one thread. Inputs reach the machine one at a time,
//! through one inbox.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::task::Poll;
use std::time::{self, SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use machine::{
    Conn, Context, Disk, Environment, Event, Input, Instant, ListenError, Machine, Peer, Rng,
    RngKey, Sample, Scrape, WallTime,
};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc::{self, Receiver, Sender, UnboundedReceiver};

use super::ExitCause;
use super::address_map::AddressMap;
use super::disk::LiveDisk;
use super::faults::FaultReceiver;
use super::stream::{AcceptedSocket, Stream, close_reason};
use super::tls::TlsSession;
use super::{file_handles, origin};

/// The inbox capacity. Connections stop reading while the inbox is full.
const INBOX_MAX: usize = 256;

/// How long an exiting process waits for its connections to flush.
const FLUSH_MAX: time::Duration = time::Duration::from_secs(1);

/// How long a node stops accepting connections after an error, such as running out of file handles.
const ACCEPT_BACKOFF: time::Duration = time::Duration::from_millis(100);

/// What a process needs to start.
pub(super) struct ProcessConfig {
    pub(super) name: Arc<str>,
    pub(super) hosts: Vec<String>,
    pub(super) root: PathBuf,
    pub(super) tls: Option<Arc<rustls::ServerConfig>>,
    pub(super) incarnation: u64,
    pub(super) start_delay: time::Duration,
    pub(super) seed: u64,
    pub(super) epoch: time::Instant,
    pub(super) addresses: Arc<AddressMap>,
    pub(super) signals: UnboundedReceiver<ProcessSignal>,
    pub(super) scrapes: UnboundedReceiver<SampleSender>,
    pub(super) faults: FaultReceiver,
}

/// Where a process sends its metrics.
pub(super) type SampleSender = std::sync::mpsc::Sender<Vec<Sample>>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ProcessSignal {
    /// SIGTERM.
    Stop,
    /// SIGKILL.
    Kill,
}

/// What the event loop handles next.
enum LoopEvent {
    Signal(ProcessSignal),
    Input(Input),
    Accepted(&'static str, io::Result<(TcpStream, SocketAddr)>),
    AcceptResumed,
    Scrape(SampleSender),
}

/// Runs a process until it exits. Requires a tokio runtime with a `LocalSet`.
pub(super) async fn run_process<M: Machine>(
    mut machine: M,
    mut config: ProcessConfig,
) -> ExitCause {
    if !config.start_delay.is_zero()
        && tokio::time::timeout(config.start_delay, config.signals.recv()).await.is_ok()
    {
        return ExitCause::Killed;
    }
    let (sender, mut inbox) = mpsc::channel(INBOX_MAX);
    let mut environment = LiveEnvironment::new(config, sender);
    environment.deliver(&mut machine, Input::Booted);
    let mut woke = false;
    while environment.exited.is_none() && environment.files.failure().is_none() {
        let epoch = environment.process.epoch;
        let wake_at = machine.wake_at();
        let wake_at = wake_at.map(|at| epoch + time::Duration::from_micros(at.as_micros()));
        // An overdue wake-up is delivered after at most one other input, however many are queued.
        let is_overdue = !woke && wake_at.is_some_and(|at| at <= time::Instant::now());
        let next = if is_overdue {
            LoopEvent::Input(Input::Woke)
        } else {
            environment.next_event(&mut inbox, wake_at).await
        };
        if environment.process.faults.get().is_paused
            && !matches!(next, LoopEvent::Signal(ProcessSignal::Kill))
        {
            let ProcessConfig { faults, signals, .. } = &mut environment.process;
            tokio::select! {
                () = faults.wait_while(|faults| faults.is_paused) => {}
                // A paused process cannot shut down.
                _ = signals.recv() => return ExitCause::Killed,
            }
        }
        woke = matches!(next, LoopEvent::Input(Input::Woke));
        let input = match next {
            LoopEvent::Signal(ProcessSignal::Kill) => return ExitCause::Killed,
            LoopEvent::Signal(ProcessSignal::Stop) => Some(Input::Stop),
            LoopEvent::Input(input) => environment.take_from_inbox(&input).then_some(input),
            LoopEvent::Accepted(listener, Ok((socket, from))) => {
                environment.accept(listener, socket, from)
            }
            LoopEvent::Accepted(_, Err(_)) => {
                environment.accept_paused_until = Some(time::Instant::now() + ACCEPT_BACKOFF);
                None
            }
            LoopEvent::AcceptResumed => None,
            LoopEvent::Scrape(samples) => {
                let mut scrape = Scrape::new(environment.wall_time(), true);
                machine.scrape(&mut scrape);
                // The scrape may have timed out.
                let _ = samples.send(scrape.samples);
                None
            }
        };
        if let Some(input) = input {
            environment.deliver(&mut machine, input);
        }
    }
    if let Some(failure) = environment.files.failure() {
        return ExitCause::DiskFailed(failure.clone());
    }
    environment.flush_streams().await;
    let (code, reason) = environment.exited.take().expect("the loop ends only with an exit");
    ExitCause::Exited { code, reason }
}

async fn sleep_until(at: Option<time::Instant>) {
    match at {
        Some(at) if at > time::Instant::now() => tokio::time::sleep_until(at.into()).await,
        // The timer would take up to a millisecond; yielding lets the sockets make progress.
        _ => tokio::task::yield_now().await,
    }
}

async fn accept(listeners: &BTreeMap<&'static str, TcpListener>) -> LoopEvent {
    poll_fn(|cx| {
        for (name, listener) in listeners {
            if let Poll::Ready(accepted) = listener.poll_accept(cx) {
                return Poll::Ready(LoopEvent::Accepted(name, accepted));
            }
        }
        Poll::Pending
    })
    .await
}

/// Sockets, files, clocks and randomness of one process.
struct LiveEnvironment {
    process: ProcessConfig,
    files: LiveDisk,
    rngs: BTreeMap<RngKey, Rng>,
    listeners: BTreeMap<&'static str, TcpListener>,
    accept_paused_until: Option<time::Instant>,
    streams: BTreeMap<Conn, Stream>,
    /// Connections that the machine has closed but that are still flushing.
    closing: Vec<Stream>,
    last_conn: u64,
    inbox: Sender<Input>,
    exited: Option<(i32, String)>,
}

impl LiveEnvironment {
    fn new(process: ProcessConfig, inbox: Sender<Input>) -> Self {
        Self {
            files: LiveDisk::new(process.root.clone(), inbox.clone(), process.faults.clone()),
            process,
            rngs: BTreeMap::new(),
            listeners: BTreeMap::new(),
            accept_paused_until: None,
            streams: BTreeMap::new(),
            closing: Vec::new(),
            last_conn: 0,
            inbox,
            exited: None,
        }
    }

    /// Waits for the next event. If several are ready, one is chosen at random, so that none
    /// starves.
    async fn next_event(
        &mut self,
        inbox: &mut Receiver<Input>,
        wake_at: Option<time::Instant>,
    ) -> LoopEvent {
        let paused_until = self.accept_paused_until;
        tokio::select! {
            // If the sender is gone, nothing else could end this process.
            signal = self.process.signals.recv() => {
                LoopEvent::Signal(signal.unwrap_or(ProcessSignal::Kill))
            }
            Some(samples) = self.process.scrapes.recv() => LoopEvent::Scrape(samples),
            Some(input) = inbox.recv() => LoopEvent::Input(input),
            accepted = accept(&self.listeners), if paused_until.is_none() => accepted,
            () = sleep_until(paused_until), if paused_until.is_some() => {
                self.accept_paused_until = None;
                LoopEvent::AcceptResumed
            }
            () = sleep_until(wake_at), if wake_at.is_some() => LoopEvent::Input(Input::Woke),
        }
    }

    fn deliver<M: Machine>(&mut self, machine: &mut M, input: Input) {
        let node = &*Arc::clone(&self.process.name);
        let mut emit = |event: M::Event| {
            logging::emit(&logging::Record {
                at: None,
                level: logging::level_of(event.level()),
                node,
                partition: None,
                component: event.component(),
                message: &event,
            });
        };
        self.files.begin_input(&input);
        machine.handle(input, &mut Context::new(self, &mut emit));
        self.closing.retain(|stream| !stream.is_finished());
    }

    /// Records that an input was taken from the inbox. Returns `false` if the machine has since
    /// closed the input's connection.
    fn take_from_inbox(&mut self, input: &Input) -> bool {
        match input {
            Input::Opened { conn, .. } | Input::Drained { conn } => self.streams.contains_key(conn),
            Input::Received { conn, .. } => {
                let Some(stream) = self.streams.get(conn) else { return false };
                stream.acknowledge_received();
                true
            }
            Input::Closed { conn, .. } => self.streams.remove(conn).is_some(),
            _ => true,
        }
    }

    fn accept(
        &mut self,
        listener: &'static str,
        socket: TcpStream,
        from: SocketAddr,
    ) -> Option<Input> {
        let Some(permit) = file_handles::try_acquire() else {
            let node = &*self.process.name;
            tracing::warn!(node, "rejects {from}: too many connections; raise `ulimit -Hn`");
            return None;
        };
        let conn = self.next_conn();
        let inbox = self.inbox.clone();
        let faults = self.process.faults.clone();
        let is_external = origin::is_external(&socket, from);
        let tls = if is_external { self.process.tls.clone().map(TlsSession::new) } else { None };
        let accepted = AcceptedSocket { socket, permit, is_external, tls };
        self.streams.insert(conn, Stream::accepted(conn, inbox, faults, accepted));
        let from = from.ip().to_canonical().to_string().into();
        Some(Input::Opened { conn, peer: Peer::Accepted { listener, from } })
    }

    fn next_conn(&mut self) -> Conn {
        self.last_conn += 1;
        Conn(self.last_conn)
    }

    /// Hands the connections of an exiting process over to the operating system, which sends the
    /// remaining bytes and then closes them.
    async fn flush_streams(&mut self) {
        self.listeners.clear();
        for conn in self.streams.keys().copied().collect::<Vec<_>>() {
            self.close(conn);
        }
        let until = time::Instant::now() + FLUSH_MAX;
        let sends = |stream: &Stream| stream.queued_bytes() > 0;
        while time::Instant::now() < until && self.closing.iter().any(sends) {
            tokio::time::sleep(time::Duration::from_millis(5)).await;
        }
    }
}

impl Environment for LiveEnvironment {
    fn now(&self) -> Instant {
        Instant::from_micros(self.process.epoch.elapsed().as_micros() as u64)
    }

    fn wall_time(&self) -> WallTime {
        // A clock set to a time before 1970 reads as 1970.
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        WallTime::from_micros(since.as_micros() as u64)
    }

    fn rng(&mut self, key: RngKey) -> &mut Rng {
        let ProcessConfig { seed, name, incarnation, .. } = &self.process;
        self.rngs.entry(key).or_insert_with(|| Rng::for_key(*seed, name, *incarnation, key))
    }

    fn disk(&mut self) -> &mut dyn Disk {
        &mut self.files
    }

    fn listen(&mut self, listener: &'static str, address: &str) -> Result<(), ListenError> {
        if self.listeners.contains_key(listener) {
            return Err(ListenError::AddressInUse);
        }
        let address = self.process.addresses.resolve_listener(&self.process.hosts, address)?;
        let open = || {
            let socket = std::net::TcpListener::bind(address)?;
            socket.set_nonblocking(true)?;
            TcpListener::from_std(socket)
        };
        let socket = open().map_err(|error| match error.kind() {
            ErrorKind::AddrInUse => ListenError::AddressInUse,
            _ => ListenError::AddressNotAvailable,
        })?;
        self.listeners.insert(listener, socket);
        Ok(())
    }

    fn close_listener(&mut self, listener: &'static str) {
        self.listeners.remove(listener);
    }

    fn connect(&mut self, address: &str) -> Conn {
        let conn = self.next_conn();
        let names = self.process.addresses.clone();
        let hosts = self.process.hosts.clone();
        let address = address.to_owned();
        let connecting = async move {
            let addresses = names.resolve(&hosts, &address).await?;
            origin::connect_to_any(&addresses).await.map_err(|error| close_reason(&error))
        };
        let inbox = self.inbox.clone();
        let faults = self.process.faults.clone();
        self.streams.insert(conn, Stream::connect(conn, inbox, faults, connecting));
        conn
    }

    fn send(&mut self, conn: Conn, bytes: Bytes) {
        if let Some(stream) = self.streams.get(&conn) {
            stream.send(bytes);
        }
    }

    fn queued_bytes(&self, conn: Conn) -> usize {
        self.streams.get(&conn).map_or(0, Stream::queued_bytes)
    }

    fn set_reading(&mut self, conn: Conn, is_reading: bool) {
        if let Some(stream) = self.streams.get(&conn) {
            stream.set_reading(is_reading);
        }
    }

    fn is_monitored(&self) -> bool {
        true
    }

    fn is_external(&self, conn: Conn) -> bool {
        self.streams.get(&conn).is_some_and(Stream::is_external)
    }

    fn close(&mut self, conn: Conn) {
        if let Some(stream) = self.streams.remove(&conn)
            && stream.is_open()
        {
            stream.close();
            self.closing.push(stream);
        }
    }

    fn abort(&mut self, conn: Conn) {
        if let Some(stream) = self.streams.remove(&conn) {
            stream.abort();
        }
    }

    fn exit(&mut self, code: i32, reason: &str) {
        self.exited.get_or_insert_with(|| (code, reason.to_owned()));
    }
}
