//! Runs the nodes' state machines (`Machine`) on real TCP sockets, files and clocks.
//!
//! Each node has a dedicated thread for its machine, sockets and timer, and a few more threads for
//! syncs. Machine events are logged as `tracing` events with a `node` field. [`LiveCluster`]
//! controls all nodes through blocking methods.

mod address_map;
mod disk;
mod faults;
mod file_handles;
mod node;
mod origin;
mod signals;
mod stream;
mod tls;

use std::collections::{BTreeMap, VecDeque};
use std::hash::{BuildHasher, Hasher, RandomState};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use machine::{Machine, Sample, panic_message};
use socket2::{Domain, Socket, Type};
use tokio::runtime::Builder;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::sync::watch;
use tokio::task::LocalSet;

use address_map::AddressMap;
pub use disk::DiskFailure;
use faults::FaultReceiver;
pub use faults::NodeFaults;
use node::{ProcessConfig, ProcessSignal, SampleSender};
pub use origin::{InternalOrigin, connect_internally};
use signals::SignalWatcher;
pub use tls::TlsSession;

/// The maximum number of concurrent syncs per node.
const SYNC_THREADS_MAX: usize = 4;

/// Options for a [`LiveCluster`].
#[derive(Clone, Copy, Debug, Default)]
pub struct Options {
    /// The random seed. If `None`, the operating system provides one.
    pub seed: Option<u64>,
}

/// The configuration of a live node.
#[derive(Clone, Debug)]
pub struct NodeSpec {
    /// The node's name, which is also one of its host names.
    pub name: String,
    /// Additional host names for this node.
    pub aliases: Vec<String>,
    /// The directory that serves as the node's file system root. Created if it does not exist.
    pub root: PathBuf,
    /// If set, external peers must use TLS on all of the node's listeners. The machine sees
    /// plaintext.
    pub tls: Option<Arc<rustls::ServerConfig>>,
}

impl NodeSpec {
    /// A node without aliases and without TLS.
    pub fn new(name: &str, root: PathBuf) -> Self {
        Self { name: name.to_owned(), aliases: Vec::new(), root, tls: None }
    }
}

/// How a process ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ExitCause {
    /// The machine exited.
    Exited { code: i32, reason: String },
    /// The process was killed.
    Killed,
    /// The machine panicked, or its runtime could not be started.
    Panicked(String),
    /// The process was ended by an I/O error, before its machine could change any more files.
    DiskFailed(DiskFailure),
}

/// Describes the exit of one process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LiveNodeExit {
    pub node: String,
    /// The process number within the node, starting at 1.
    pub incarnation: u64,
    pub cause: ExitCause,
}

/// A set of nodes. Dropping it kills them all.
pub struct LiveCluster {
    seed: u64,
    epoch: Instant,
    addresses: Arc<AddressMap>,
    /// Sockets that are bound but not listening, so that no other program takes a reserved port
    /// while its node is down.
    reserved_sockets: Vec<Socket>,
    nodes: BTreeMap<String, Node>,
    event_sender: Sender<LiveEvent>,
    events: Receiver<LiveEvent>,
    unreported_exits: VecDeque<LiveNodeExit>,
    /// Calls that arrived while waiting for a process to exit.
    postponed_calls: VecDeque<RemoteCall>,
    disk_failure: Option<DiskFailure>,
    signal_received: bool,
    signal_watcher: Option<SignalWatcher>,
}

enum LiveEvent {
    Exit(LiveNodeExit),
    Signal,
    Call(RemoteCall),
}

type RemoteCall = Box<dyn FnOnce(&mut LiveCluster) + Send>;

/// Controls a [`LiveCluster`] from other threads.
pub struct LiveHandle(Sender<LiveEvent>);

impl LiveHandle {
    /// Runs `run` on the thread inside [`LiveCluster::run_until_signal`]. Returns `None` if the
    /// cluster is dropped first.
    pub fn call<R: Send + 'static>(
        &self,
        run: impl FnOnce(&mut LiveCluster) -> R + Send + 'static,
    ) -> Option<R> {
        let (sender, result) = channel();
        self.0.send(LiveEvent::Call(Box::new(move |live| drop(sender.send(run(live)))))).ok()?;
        result.recv().ok()
    }
}

struct Node {
    incarnation: u64,
    spec: NodeSpec,
    faults: watch::Sender<NodeFaults>,
    run_process: Arc<dyn Fn(ProcessConfig) -> ExitCause + Send + Sync>,
    running: Option<(UnboundedSender<ProcessSignal>, JoinHandle<()>)>,
    scrapes: Option<UnboundedSender<SampleSender>>,
}

impl LiveCluster {
    /// Creates an empty cluster and raises this program's file handle limit.
    pub fn new(options: Options) -> Self {
        file_handles::initialise();
        let (event_sender, events) = channel();
        Self {
            seed: options.seed.unwrap_or_else(|| RandomState::new().build_hasher().finish()),
            epoch: Instant::now(),
            addresses: Arc::default(),
            reserved_sockets: Vec::new(),
            nodes: BTreeMap::new(),
            event_sender,
            events,
            unreported_exits: VecDeque::new(),
            postponed_calls: VecDeque::new(),
            disk_failure: None,
            signal_received: false,
            signal_watcher: None,
        }
    }

    /// Maps `host:port` to `address` for all nodes, both when connecting and when listening. The
    /// operating system resolves unmapped names.
    pub fn map_address(&mut self, host: &str, port: u16, address: SocketAddr) {
        self.addresses.insert(host, port, address);
    }

    /// Reserves a free port on 127.0.0.1 and maps `host:port` to it.
    ///
    /// # Errors
    /// Fails if no port is free.
    pub fn reserve_port(&mut self, host: &str, port: u16) -> io::Result<SocketAddr> {
        let address = self.reserve_free_port()?;
        self.map_address(host, port, address);
        Ok(address)
    }

    /// Reserves a free port on 127.0.0.1 for use in a node's configuration.
    ///
    /// # Errors
    /// Fails if no port is free.
    pub fn reserve_free_port(&mut self) -> io::Result<SocketAddr> {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
        socket.set_reuse_address(true)?;
        socket.bind(&SocketAddr::from((Ipv4Addr::LOCALHOST, 0)).into())?;
        let address = socket.local_addr()?.as_socket().ok_or(io::ErrorKind::AddrNotAvailable)?;
        // On other systems a bound socket would prevent the node itself from listening.
        if cfg!(target_os = "linux") {
            self.reserved_sockets.push(socket);
        }
        Ok(address)
    }

    /// The address that `host:port` is mapped to.
    pub fn mapped_address(&self, host: &str, port: u16) -> Option<SocketAddr> {
        self.addresses.get(host, port)
    }

    /// Adds a node and starts it. `make` creates the machine for each process, given the process
    /// number (starting at 1).
    ///
    /// # Errors
    /// Fails if the directory cannot be created, the thread cannot be started, or the name is
    /// taken.
    pub fn start<M: Machine + 'static>(
        &mut self,
        spec: NodeSpec,
        make: impl Fn(u64) -> M + Send + Sync + 'static,
    ) -> io::Result<()> {
        if self.nodes.contains_key(&spec.name) {
            return Err(io::Error::new(io::ErrorKind::AlreadyExists, spec.name));
        }
        std::fs::create_dir_all(&spec.root)?;
        let run_process = Arc::new(move |config: ProcessConfig| {
            let machine = make(config.incarnation);
            run_process(machine, config)
        });
        let name = spec.name.clone();
        let faults = watch::Sender::default();
        let node = Node { incarnation: 0, spec, faults, run_process, running: None, scrapes: None };
        self.nodes.insert(name.clone(), node);
        self.boot(&name, Duration::ZERO)
    }

    /// Kills a node as SIGKILL would: its connections are reset and its files are kept. Returns
    /// `None` if it was not running.
    pub fn kill(&mut self, name: &str) -> Option<LiveNodeExit> {
        self.send_signal(name, ProcessSignal::Kill);
        self.wait_exit(name, None)
    }

    /// Stops a node as SIGTERM would and waits for it to exit, killing it after `timeout`. Returns
    /// `None` if it was not running.
    pub fn stop(&mut self, name: &str, timeout: Duration) -> Option<LiveNodeExit> {
        self.send_signal(name, ProcessSignal::Stop);
        self.wait_exit(name, Some(timeout)).or_else(|| self.kill(name))
    }

    /// Stops several nodes concurrently as SIGTERM would and waits for them to exit. Nodes that are
    /// still running after `timeout` are killed.
    pub fn stop_all(&mut self, names: &[String], timeout: Duration) {
        for name in names {
            self.send_signal(name, ProcessSignal::Stop);
        }
        let until = Instant::now() + timeout;
        for name in names {
            let left = until.saturating_duration_since(Instant::now());
            if self.wait_exit(name, Some(left)).is_none() {
                self.kill(name);
            }
        }
    }

    /// Restarts a node with its existing files, killing it first if it is still running.
    ///
    /// # Errors
    /// Fails if the node does not exist or its thread cannot be started.
    pub fn restart(&mut self, name: &str) -> io::Result<()> {
        self.restart_after(name, Duration::ZERO)
    }

    /// Like [`Self::restart`], but starts the node after `delay`. Any signal during the delay
    /// terminates the new process.
    ///
    /// # Errors
    /// See [`Self::restart`].
    pub fn restart_after(&mut self, name: &str, delay: Duration) -> io::Result<()> {
        self.kill(name);
        self.boot(name, delay)
    }

    pub fn handle(&self) -> LiveHandle {
        LiveHandle(self.event_sender.clone())
    }

    pub fn faults(&self, name: &str) -> NodeFaults {
        self.nodes.get(name).map(|node| *node.faults.borrow()).unwrap_or_default()
    }

    /// Injects or clears faults on a node, effective from its next input.
    pub fn change_faults(&mut self, name: &str, change: impl FnOnce(&mut NodeFaults)) {
        if let Some(node) = self.nodes.get(name) {
            node.faults.send_modify(change);
        }
    }

    /// Asks a node for its metrics, without waiting for them. Returns `None` if it is down or
    /// paused.
    pub fn request_metrics(&self, name: &str) -> Option<Receiver<Vec<Sample>>> {
        let scrapes =
            self.nodes.get(name)?.scrapes.as_ref().filter(|_| !self.faults(name).is_paused)?;
        let (sender, samples) = channel();
        scrapes.send(sender).ok().map(|()| samples)
    }

    /// Whether a node's process is running.
    pub fn is_running(&self, name: &str) -> bool {
        let running = self.nodes.get(name).and_then(|node| node.running.as_ref());
        running.is_some_and(|(_, thread)| !thread.is_finished())
    }

    /// Waits up to `timeout` for any process to exit on its own. Exits already returned by
    /// [`Self::kill`] or [`Self::stop`] are not reported again.
    pub fn wait_any_exit(&mut self, timeout: Duration) -> Option<LiveNodeExit> {
        let unreported = self.unreported_exits.pop_front();
        unreported.or_else(|| self.next_exit(Some(Instant::now() + timeout)))
    }

    /// Installs handlers so that SIGTERM and SIGINT make [`Self::run_until_signal`] return instead
    /// of terminating this program. Call this before announcing that the cluster is up.
    ///
    /// # Errors
    /// Fails if the signal handlers cannot be installed.
    pub fn watch_signals(&mut self) -> io::Result<()> {
        let sender = self.event_sender.clone();
        self.signal_received = false;
        self.signal_watcher = Some(SignalWatcher::start(move || {
            // The cluster may already be dropped.
            let _ = sender.send(LiveEvent::Signal);
        })?);
        Ok(())
    }

    /// The first I/O error that has ended a process, among the exits that were waited for.
    pub fn disk_failure(&self) -> Option<&DiskFailure> {
        self.disk_failure.as_ref()
    }

    /// Blocks until SIGTERM, SIGINT or a [disk failure](Self::disk_failure). Calls `on_exit` for
    /// every other process exit in the meantime. The callback may restart the node, and returns
    /// whether to keep running.
    ///
    /// # Errors
    /// See [`Self::watch_signals`].
    pub fn run_until_signal(
        &mut self,
        mut on_exit: impl FnMut(&mut Self, &LiveNodeExit) -> bool,
    ) -> io::Result<()> {
        if self.signal_watcher.is_none() {
            self.watch_signals()?;
        }
        while !self.signal_received && self.disk_failure.is_none() {
            let unreported = self.unreported_exits.pop_front().map(LiveEvent::Exit);
            let waiting =
                unreported.or_else(|| self.postponed_calls.pop_front().map(LiveEvent::Call));
            match waiting.or_else(|| self.next_event(None)) {
                Some(LiveEvent::Call(call)) => call(self),
                Some(LiveEvent::Exit(exit))
                    if self.disk_failure.is_none() && on_exit(self, &exit) => {}
                _ => break,
            }
        }
        self.signal_watcher = None;
        Ok(())
    }

    fn boot(&mut self, name: &str, start_delay: Duration) -> io::Result<()> {
        let node = self.nodes.get_mut(name).ok_or(io::ErrorKind::NotFound)?;
        node.incarnation += 1;
        node.faults.send_modify(|faults| faults.is_paused = false);
        let (signals, received) = unbounded_channel();
        let (scrape_sender, scrapes) = unbounded_channel();
        node.scrapes = Some(scrape_sender);
        let config = ProcessConfig {
            scrapes,
            name: name.into(),
            hosts: [std::slice::from_ref(&node.spec.name), &node.spec.aliases].concat(),
            root: node.spec.root.clone(),
            tls: node.spec.tls.clone(),
            incarnation: node.incarnation,
            start_delay,
            seed: self.seed,
            epoch: self.epoch,
            addresses: self.addresses.clone(),
            signals: received,
            faults: FaultReceiver(node.faults.subscribe()),
        };
        let run_process = node.run_process.clone();
        let events = self.event_sender.clone();
        let thread = std::thread::Builder::new().name(name.to_owned()).spawn(move || {
            let node = config.name.to_string();
            let incarnation = config.incarnation;
            let cause = catch_unwind(AssertUnwindSafe(|| run_process(config)))
                .unwrap_or_else(|panic| ExitCause::Panicked(panic_message(&*panic).to_owned()));
            tracing::info!(node, incarnation, "process terminated: {cause}");
            // The cluster may already be dropped.
            let _ = events.send(LiveEvent::Exit(LiveNodeExit { node, incarnation, cause }));
        })?;
        node.running = Some((signals, thread));
        Ok(())
    }

    fn send_signal(&self, name: &str, signal: ProcessSignal) {
        if let Some((signals, _)) = self.nodes.get(name).and_then(|node| node.running.as_ref()) {
            // A process that has just ended needs no signal.
            let _ = signals.send(signal);
        }
    }

    /// Waits for a running node to exit. Exits of other nodes are queued for
    /// [`Self::wait_any_exit`].
    fn wait_exit(&mut self, name: &str, timeout: Option<Duration>) -> Option<LiveNodeExit> {
        let until = timeout.map(|span| Instant::now() + span);
        while self.nodes.get(name)?.running.is_some() {
            let exit = self.next_exit(until)?;
            if exit.node == name {
                return Some(exit);
            }
            self.unreported_exits.push_back(exit);
        }
        None
    }

    /// Waits for the next process exit, or until the deadline `until`.
    fn next_exit(&mut self, until: Option<Instant>) -> Option<LiveNodeExit> {
        loop {
            match self.next_event(until)? {
                LiveEvent::Exit(exit) => return Some(exit),
                LiveEvent::Call(call) => self.postponed_calls.push_back(call),
                LiveEvent::Signal => {}
            }
        }
    }

    fn next_event(&mut self, until: Option<Instant>) -> Option<LiveEvent> {
        let event = match until {
            Some(at) => {
                let remaining = at.saturating_duration_since(Instant::now());
                self.events.recv_timeout(remaining).ok()?
            }
            None => self.events.recv().ok()?,
        };
        match &event {
            LiveEvent::Exit(exit) => {
                if let ExitCause::DiskFailed(failure) = &exit.cause {
                    self.disk_failure.get_or_insert_with(|| failure.clone());
                }
                let node = self.nodes.get_mut(&exit.node);
                if let Some((_, thread)) = node.and_then(|node| node.running.take()) {
                    thread.join().expect("a machine's panic is caught in its thread");
                }
            }
            LiveEvent::Signal => self.signal_received = true,
            LiveEvent::Call(_) => {}
        }
        Some(event)
    }
}

impl Drop for LiveCluster {
    fn drop(&mut self) {
        for name in self.nodes.keys().cloned().collect::<Vec<_>>() {
            self.kill(&name);
        }
    }
}

impl std::fmt::Display for ExitCause {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Exited { code, reason } => write!(f, "exited with code {code}: {reason}"),
            Self::Killed => write!(f, "killed"),
            Self::Panicked(text) => write!(f, "panicked: {text}"),
            Self::DiskFailed(failure) => failure.fmt(f),
        }
    }
}

fn run_process<M: Machine>(machine: M, config: ProcessConfig) -> ExitCause {
    let mut builder = Builder::new_current_thread();
    let runtime = match builder.enable_all().max_blocking_threads(SYNC_THREADS_MAX).build() {
        Ok(runtime) => runtime,
        Err(error) => {
            return ExitCause::Panicked(format!("cannot start the async runtime: {error}"));
        }
    };
    let cause = LocalSet::new().block_on(&runtime, node::run_process(machine, config));
    // A sync in progress continues in the operating system; its result is not needed.
    runtime.shutdown_background();
    cause
}
