//! Wraps a real process as a simulated node, and decides where each of its connections leads.
//!
//! The process gets one loopback port per broker, one for its HTTP reports and one for the schema
//! registry. A connection to a declared dependency is proxied. Any other connection is identified
//! by its first bytes: Kafka and registry requests are served by the simulation, and the rest is
//! closed.

use std::collections::BTreeMap;
use std::path::Path;
use std::rc::Rc;

use bytes::Bytes;
use history::NodeEvent;
use kafka_wire::messages::FindCoordinatorRequest;
use machine::{Conn, Context, Duration, Input, Instant, Machine};
use process::{
    CachedProcess, Clock, Effect, FileFault, FileObserver, FileOperation, Launch, Ports,
    ProcessInput, Socket,
};
use runner::user_code::ApplicationProcess;
use scenario::application_io::{CallAction, Dependency, DependencyServer, HttpInput, Protocol};

use crate::call::{CallKind, CallSummary};
use crate::call_log::HANG_TIME;
use crate::dependencies::DependencyConnection;
use crate::http::{self, HttpRequest, HttpResponse};
use crate::journal::ProcessRecord;
use crate::kafka_connection::{KafkaConnection, is_kafka};
use crate::output_lines::{parse_report, without_colours};
use crate::schemas::Registry;
use crate::security::TlsServer;
use crate::setup::{RunSetup, expand};
use crate::wire::WireReader;
use crate::{http_input, ids};

/// The prefix of the names of file changes.
const FILES: &str = "file";
const LOOPBACK: &str = "127.0.0.1";
const BOOTSTRAP_VARIABLES: [&str; 2] =
    ["KAFKA_BOOTSTRAP_SERVERS", "SPRING_KAFKA_BOOTSTRAP_SERVERS"];
/// Rate limit for application output in the timeline: one line per interval, with a burst allowance
/// of [`LINE_BURST`].
const LINE_INTERVAL: Duration = Duration::from_millis(200);
const LINE_BURST: Duration = Duration::from_secs(10);
/// The time that a new cluster gets to create `__consumer_offsets` before a consumer starts.
const COORDINATOR_SETUP_TIME: Duration = Duration::from_millis(500);
/// How long a connection to an undeclared address stays open without a request.
const IDENTIFICATION_TIMEOUT: Duration = Duration::from_secs(5);
/// How often a service that listens for input checks whether there is any.
const HTTP_INPUT_INTERVAL: Duration = Duration::from_millis(250);
/// The socket of an input request is this number plus the request's id.
const FIRST_INPUT_SOCKET: u64 = 1 << 32;
const TLS_HANDSHAKE: u8 = 0x16;
/// The code that a shell reports after SIGKILL: 128 + 9.
const KILLED_EXIT_CODE: i32 = 137;

type Cx<'a> = Context<'a, NodeEvent>;

/// The other end of a connection.
enum Peer {
    /// Not known until the first request is complete.
    Unknown {
        address: String,
        sent: Vec<u8>,
        deadline: Instant,
    },
    Broker(Box<KafkaConnection>),
    Dependency(Box<DependencyConnection>),
    /// A report to `REHEARSAL_URL`, which takes effect at `due`.
    Report {
        request: HttpRequest,
        due: Instant,
    },
    /// The simulator, which has sent the input with this id.
    HttpClient {
        id: u64,
        received: Vec<u8>,
    },
}

pub struct Bridge {
    /// `None` before the process has started and after it has ended.
    process: Option<CachedProcess>,
    starts_at: Option<Instant>,
    /// When a fault in a call kills the process.
    killed_at: Option<Instant>,
    setup: Rc<RunSetup>,
    instance: u32,
    /// The index of this process in the journal.
    index: usize,
    reader: WireReader,
    /// One port per broker, followed by the ports for reports and for the registry.
    ports: Vec<u16>,
    peers: BTreeMap<Socket, Peer>,
    tls_sessions: BTreeMap<Socket, Box<dyn TlsServer>>,
    /// The number of Kafka connections to other addresses. They go to the brokers in turn.
    redirections: usize,
    /// Set once the process listens on the port of `http-input`.
    http_input: Option<HttpInput>,
    /// The `first-effect-takes` delay. Cleared when the first HTTP report arrives.
    first_report_delay: Option<Duration>,
    now: Instant,
    lines_shown_until: Instant,
}

impl Bridge {
    /// `instance` is numbered from 1.
    pub fn new(setup: Rc<RunSetup>, node: &str, instance: u32) -> Self {
        let index = setup.journal.borrow().processes.len();
        let record = ProcessRecord { node: node.to_owned(), ..ProcessRecord::default() };
        setup.journal.borrow_mut().processes.push(record);
        let first_report_delay =
            if index == 0 { setup.application.process.first_effect_takes } else { None };
        Self {
            process: None,
            starts_at: None,
            killed_at: None,
            reader: WireReader::new(setup.clone(), index),
            first_report_delay,
            setup,
            instance,
            index,
            ports: Vec::new(),
            peers: BTreeMap::new(),
            tls_sessions: BTreeMap::new(),
            redirections: index,
            http_input: None,
            now: Instant::ZERO,
            lines_shown_until: Instant::ZERO,
        }
    }

    /// Suspends the process. The simulator only withholds inputs from a paused node, so a real
    /// process must be paused explicitly.
    fn start(&mut self, cx: &mut Cx<'_>) -> Result<CachedProcess, Box<dyn std::error::Error>> {
        let setup = &self.setup;
        let application = &setup.application;
        let brokers = setup.brokers.len();
        let clock = if application.process.has_real_clock { Clock::Real } else { Clock::Simulated };

        // One port for each broker, then one for reports and one for the schema registry.
        let ports = Ports::open(clock, brokers + 2)?;
        self.ports = ports.numbers().to_vec();
        let addresses: Vec<_> =
            self.ports.iter().map(|port| format!("{LOOPBACK}:{port}")).collect();
        let bootstrap = addresses[..brokers].join(",");
        let registry = format!("http://{}", addresses[brokers + 1]);

        let mut variables = vec![
            ("REHEARSAL_INSTANCE", self.instance.to_string()),
            ("REHEARSAL_PROCESS", (self.index + 1).to_string()),
            ("REHEARSAL_URL", format!("http://{}", addresses[brokers])),
        ];
        let dependencies = &setup.resources().dependencies;
        if dependencies.iter().all(|dependency| dependency.protocol != Protocol::Registry) {
            variables.push(("SCHEMA_REGISTRY_URL", registry.clone()));
        }
        let names = BOOTSTRAP_VARIABLES
            .into_iter()
            .chain(application.process.bootstrap_variable.as_deref());
        variables.extend(names.map(|name| (name, bootstrap.clone())));

        let shared = setup.variables();
        let ca =
            shared.iter().find(|(name, _)| name == "REHEARSAL_CA").map_or("", |(_, path)| path);
        let fill = |text: &str| {
            text.replace("{bootstrap}", &bootstrap)
                .replace("{registry}", &registry)
                .replace("{ca}", ca)
        };
        variables.extend(shared.iter().map(|(name, value)| (name.as_str(), fill(value))));

        let command = application.process.command.iter().map(|word| expand(&fill(word)));
        let launch = Launch {
            command: command.collect::<Result<_, _>>()?,
            variables: variables
                .into_iter()
                .map(|(name, value)| (name.to_owned(), value))
                .collect(),
            ports,
            seed: cx.rng("process").next_u64(),
            first_report_delay: self.first_report_delay,
            on_file_change: self.file_observer(),
            cancellation: setup.cancellation.clone(),
        };

        let sandbox = setup.resources().sandbox.clone();
        let cache = setup.process_cache.borrow().clone();
        Ok(CachedProcess::spawn(launch, sandbox, cache, cx.now(), cx.wall_time())?)
    }

    fn file_observer(&self) -> FileObserver {
        let setup = self.setup.clone();
        let index = self.index;
        Box::new(move |operation: FileOperation, path: &Path| {
            let file = ids::generalize(&path.file_name()?.to_string_lossy());
            let mut journal = setup.journal.borrow_mut();
            journal.has_other_storage = true;
            let now = journal.now;
            let kind = match operation {
                FileOperation::Rename => CallKind::FileRename,
                FileOperation::Create | FileOperation::Write | FileOperation::Remove => {
                    CallKind::FileWrite
                }
            };
            let call = CallSummary { name: format!("{FILES}: {} {file}", operation.verb()), kind };
            Some(match journal.add_call(index, FILES, &call, &[], now)? {
                CallAction::KillBefore => FileFault::CrashBefore,
                CallAction::KillAfter | CallAction::LoseResponse => FileFault::CrashAfter,
                CallAction::Hang => FileFault::Hang(HANG_TIME),
                _ => FileFault::Fail,
            })
        })
    }

    fn push(&mut self, input: ProcessInput) {
        if let Some(process) = &mut self.process {
            process.push(input);
        }
    }

    fn send(&mut self, socket: Socket, bytes: Vec<u8>) {
        let bytes = match self.tls_sessions.get_mut(&socket) {
            Some(session) => session.encrypt(&bytes),
            None => bytes.into(),
        };
        if !bytes.is_empty() {
            self.push(ProcessInput::Send(socket, bytes));
        }
    }

    fn close(&mut self, socket: Socket) {
        self.remove(socket);
        self.push(ProcessInput::Close(socket));
    }

    fn remove(&mut self, socket: Socket) {
        self.tls_sessions.remove(&socket);
        match self.peers.remove(&socket) {
            Some(Peer::Report { request, .. }) => {
                let mut words = request.path.splitn(3, '/').skip(1);
                let status = if self.report(words.next().zip(words.next())) { 200 } else { 404 };
                self.send(
                    socket,
                    http::respond(&HttpRequest { closes: true, ..request }, status, ""),
                );
            }
            Some(Peer::HttpClient { id, received }) => {
                self.setup
                    .http_load
                    .borrow_mut()
                    .finish(id, HttpResponse::parse(&received, "", true));
            }
            _ => {}
        }
    }

    fn apply(&mut self, effect: Effect, cx: &mut Cx<'_>) {
        let setup = self.setup.clone();
        match effect {
            Effect::Connected { socket, address } => {
                let mut dependencies = setup.resources().dependencies.iter();
                if let Some(dependency) = dependencies.find(|declared| declared.address == address)
                {
                    return self.connect_to_dependency(socket, dependency.clone(), &[]);
                }
                let is_own = self.port_index(&address).is_some();
                let deadline =
                    if is_own { Instant::NEVER } else { self.now + IDENTIFICATION_TIMEOUT };
                self.peers.insert(socket, Peer::Unknown { address, sent: Vec::new(), deadline });
            }
            Effect::Sent { socket, bytes } => self.receive(socket, bytes, cx),
            Effect::Closed { socket } => {
                self.poll_peer(socket);
                match self.peers.get(&socket) {
                    Some(Peer::Broker(connection)) => cx.close(connection.conn),
                    Some(Peer::Unknown { sent, .. }) if !sent.is_empty() => self.refuse(socket, ""),
                    _ => {}
                }
                self.remove(socket);
            }
            Effect::Listening { port } => {
                setup.journal.borrow_mut().network.listening_since.entry(port).or_insert(self.now);
                if let Some(text) = &setup.application.input.http
                    && let Ok(input) = text.parse::<HttpInput>()
                    && input.port == port
                {
                    self.http_input = Some(input);
                }
            }
            Effect::DroppedDatagram { port } => {
                setup.journal.borrow_mut().network.dropped_udp_ports.insert(port);
            }
            Effect::SignalNotForwarded => setup.journal.borrow_mut().has_missed_sigterm = true,
            Effect::Printed(line) => {
                if let Some(line) = self.record_line(&line)
                    && self.lines_shown_until < self.now + LINE_BURST
                {
                    self.lines_shown_until = self.lines_shown_until.max(self.now) + LINE_INTERVAL;
                    cx.emit(NodeEvent::logged(format!("prints: {line}")));
                }
            }
            Effect::Exited { code: KILLED_EXIT_CODE }
                if setup.journal.borrow().has_fault_in(self.index) =>
            {
                self.killed_at = Some(self.now);
            }
            Effect::Exited { code } => {
                setup.journal.borrow_mut().processes[self.index].exit = Some((self.now, code));
            }
            // The application is not at fault, and the runner ends the run after this step.
            Effect::Escaped(_) if setup.cancellation.is_cancelled() => {}
            Effect::Escaped(how) => {
                setup.journal.borrow_mut().has_escaped = true;
                setup.give_up(how);
            }
        }
    }

    fn port_index(&self, address: &str) -> Option<usize> {
        let port: u16 = address.rsplit_once(':')?.1.parse().ok()?;
        self.ports.iter().position(|assigned| *assigned == port)
    }

    fn connect_to_dependency(&mut self, socket: Socket, dependency: Dependency, sent: &[u8]) {
        let mut connection = DependencyConnection::new(self.setup.clone(), self.index, dependency);
        connection.sent.extend_from_slice(sent);
        self.peers.insert(socket, Peer::Dependency(connection.into()));
    }

    fn receive(&mut self, socket: Socket, mut bytes: Bytes, cx: &mut Cx<'_>) {
        if let Some(session) = self.tls_sessions.get_mut(&socket) {
            match session.decrypt(&bytes) {
                Ok(plaintext) => bytes = plaintext,
                Err(error) => return self.refuse(socket, &format!(" (TLS: {error})")),
            }
            // Flushes the session's handshake messages.
            self.send(socket, Vec::new());
        }

        match self.peers.get_mut(&socket) {
            Some(Peer::Unknown { address, sent, .. }) => {
                sent.extend_from_slice(&bytes);
                let address = address.clone();
                let sent = std::mem::take(sent);
                self.identify(socket, address, sent, cx);
            }
            Some(Peer::Broker(connection)) => {
                connection.decoder.push_from_client(&bytes);
                match connection.forward_requests(&self.setup, &mut self.reader, cx) {
                    Ok(responses) => self.send(socket, responses),
                    Err(problem) => self.setup.give_up(problem),
                }
            }
            Some(Peer::Dependency(connection)) => connection.sent.extend_from_slice(&bytes),
            Some(Peer::HttpClient { received, .. }) => {
                received.extend_from_slice(&bytes);
                if HttpResponse::parse(received, "", false).is_some() {
                    self.close(socket);
                }
            }
            Some(Peer::Report { .. }) | None => {}
        }
    }

    /// Replaces a [`Peer::Unknown`], or returns `sent` to it if more bytes are needed.
    fn identify(&mut self, socket: Socket, address: String, sent: Vec<u8>, cx: &mut Cx<'_>) {
        let setup = self.setup.clone();
        let brokers = setup.brokers.len();
        let port_index = self.port_index(&address);
        let host = address.rsplit_once(':').unwrap_or_default().0;
        let has_tls = self.tls_sessions.contains_key(&socket);

        if sent.first() == Some(&TLS_HANDSHAKE) && !has_tls {
            let tls = setup.resources().security.tls.as_ref();
            let Some(session) = tls.and_then(|accept| accept(host)) else {
                return self.refuse(socket, " (TLS; if this is Kafka, set `tls = true`)");
            };
            self.tls_sessions.insert(socket, session);
            return self.receive(socket, sent.into(), cx);
        }

        match (is_kafka(&sent), HttpRequest::parse(&sent)) {
            (Some(true), _) => {
                let broker = match port_index {
                    Some(index) if index < brokers => index,
                    _ => {
                        setup.journal.borrow_mut().network.redirected.insert(address.clone());
                        self.redirections += 1;
                        self.redirections % brokers
                    }
                };

                let host = if has_tls { host } else { LOOPBACK };
                let conn = cx.connect(&setup.brokers[broker]);
                let mut connection = KafkaConnection::new(conn, host.to_owned(), &setup);
                connection.decoder.push_from_client(&sent.into());
                self.peers.insert(socket, Peer::Broker(connection.into()));
            }
            (_, Ok(Some(request))) if port_index == Some(brokers) => {
                setup.journal.borrow_mut().client.reports_by_http = true;
                let due = self.now + self.first_report_delay.take().unwrap_or_default();
                self.peers.insert(socket, Peer::Report { request, due });
            }
            (_, Ok(Some(request))) => {
                let is_known = setup.journal.borrow().network.redirected.contains(&address);
                if port_index.is_none() && !is_known && !Registry::serves(&request.path) {
                    return self.refuse(socket, " (HTTP)");
                }
                if port_index.is_none() {
                    setup.journal.borrow_mut().network.redirected.insert(address.clone());
                }
                let server = DependencyServer::Stub(String::new());
                let registry = Dependency { protocol: Protocol::Registry, address, server };
                self.connect_to_dependency(socket, registry, &sent);
            }
            (Some(false), Err(_)) => self.refuse(socket, ""),
            (None, _) | (_, Ok(None)) => {
                if let Some(Peer::Unknown { sent: buffer, .. }) = self.peers.get_mut(&socket) {
                    *buffer = sent;
                }
            }
        }
    }

    fn refuse(&mut self, socket: Socket, detail: &str) {
        if let Some(Peer::Unknown { address, .. }) = self.peers.get(&socket) {
            self.setup
                .journal
                .borrow_mut()
                .network
                .refused
                .insert(address.clone(), detail.to_owned());
        }
        self.close(socket);
    }

    fn is_killed(&self) -> bool {
        self.killed_at.is_some_and(|at| at <= self.now)
    }

    fn poll_peer(&mut self, socket: Socket) {
        if self.is_killed() {
            return;
        }
        match self.peers.get_mut(&socket) {
            Some(Peer::Unknown { deadline, .. }) if *deadline <= self.now => {
                self.refuse(socket, "")
            }
            Some(Peer::Report { due, .. }) if *due <= self.now => self.close(socket),
            Some(Peer::Dependency(connection)) => {
                let reaction = connection.poll(self.now);
                self.killed_at = Instant::earliest([self.killed_at, reaction.kills_at]);
                self.send(socket, reaction.bytes);
                if reaction.closes {
                    self.close(socket);
                }
            }
            _ => {}
        }
    }

    fn poll_peers(&mut self) {
        let others = self.peers.iter().filter(|(_, peer)| !matches!(peer, Peer::Broker(_)));
        for socket in Vec::from_iter(others.map(|(socket, _)| *socket)) {
            self.poll_peer(socket);
        }
    }

    fn open_input_requests(&self) -> usize {
        self.peers.range(Socket(FIRST_INPUT_SOCKET)..).count()
    }

    fn send_http_input(&mut self) {
        let Some(input) = &self.http_input else { return };
        let id = self.setup.http_load.borrow_mut().take(self.open_input_requests(), self.now);
        let Some(id) = id else { return };
        self.setup.journal.borrow_mut().add_input(id);
        let request = http_input::encode(input, &self.setup.resources().source, id);
        let socket = Socket(FIRST_INPUT_SOCKET + id);
        self.push(ProcessInput::Connect(socket, input.port));
        self.peers.insert(socket, Peer::HttpClient { id, received: Vec::new() });
        match request {
            Ok(bytes) => self.send(socket, bytes),
            Err(error) => self.setup.give_up(format!("has an invalid `http-input`: {error}")),
        }
    }

    /// Records a line of output. Returns the line for display, unless it is a report.
    fn record_line(&self, line: &str) -> Option<String> {
        let line = without_colours(line);
        if self.report(parse_report(&line)) {
            return None;
        }
        let line = self.setup.secrets.mask(line);
        self.setup.journal.borrow_mut().print(self.index, line.clone(), self.now);
        Some(line)
    }

    fn report(&self, keyword_and_id: Option<(&str, &str)>) -> bool {
        let Some((keyword, id)) = keyword_and_id else { return false };
        // If the application has an output topic, a `done` report is no substitute for a record in
        // that topic.
        if keyword == "done" && self.setup.application.results.output.is_some() {
            return false;
        }
        self.setup.journal.borrow_mut().report(self.index, keyword, id, self.now)
    }

    fn handle_broker_input(&mut self, conn: Conn, input: &Input, cx: &mut Cx<'_>) {
        let found = self.peers.iter_mut().find_map(|(socket, peer)| match peer {
            Peer::Broker(connection) if connection.conn == conn => Some((*socket, connection)),
            _ => None,
        });
        let Some((socket, connection)) = found else { return };
        match input {
            Input::Opened { .. } => {
                connection.is_open = true;
                // Forwards the requests that have waited for the connection.
                self.receive(socket, Bytes::new(), cx);
            }
            Input::Received { bytes, .. } => {
                let Self { ports, setup, reader, .. } = self;
                let responses = connection.forward_responses(bytes, ports, setup, reader, self.now);
                self.send(socket, responses);
            }
            _ => self.close(socket),
        }
    }

    fn run_process(&mut self, cx: &mut Cx<'_>) {
        if self.starts_at.take_if(|at| *at <= self.now).is_some() {
            match self.start(cx) {
                Ok(process) => self.process = Some(process),
                Err(error) => {
                    let program = &self.setup.application.process.command[0];
                    self.setup.give_up(format!("cannot be started with `{program}`: {error}"));
                }
            }
        }
        self.poll_peers();
        if self.is_killed() {
            return;
        }
        self.send_http_input();
        let Some(process) = &mut self.process else { return };
        let effects = process.run(cx.now(), cx.wall_time());
        if !effects.is_empty() {
            for effect in effects {
                self.apply(effect, cx);
            }
            self.poll_peers();
        }
    }
}

impl Machine for Bridge {
    type Event = NodeEvent;
    type View = ();

    fn handle(&mut self, input: Input, cx: &mut Cx<'_>) {
        let setup = self.setup.clone();
        self.now = cx.now();
        setup.journal.borrow_mut().now = self.now;
        let earlier_faults = setup.journal.borrow().calls.injected.len();

        let application = &setup.application;
        match input {
            // A production cluster has its group coordinators ready, so trigger their creation.
            Input::Booted
                if application.input.topic.is_some()
                    && self.index < application.process.instances as usize =>
            {
                self.starts_at = Some(self.now + COORDINATOR_SETUP_TIME);
                cx.connect(&setup.brokers[0]);
            }
            Input::Booted => self.starts_at = Some(self.now),
            Input::Opened { conn, .. } if self.starts_at.is_some() => {
                let request = FindCoordinatorRequest::default().with_key("rehearsal".into());
                cx.send(conn, kafka_wire::encode_request(&request.into(), 1, 0, "rehearsal"));
            }
            Input::Opened { conn, .. }
            | Input::Received { conn, .. }
            | Input::Closed { conn, .. } => {
                self.handle_broker_input(conn, &input, cx);
            }
            Input::Stop => {
                setup.journal.borrow_mut().processes[self.index].got_sigterm = true;
                if self.process.is_none() {
                    return cx.exit(0, "the program has not started yet");
                }
                self.push(ProcessInput::Terminate);
            }
            _ => {}
        }

        if setup.journal.borrow().problem.is_none() {
            self.run_process(cx);
        }

        let journal = setup.journal.borrow();
        for injected in &journal.calls.injected[earlier_faults..] {
            cx.emit(NodeEvent::logged(format!("fault: {}", injected.fault)));
        }
        if let Some(problem) = &journal.problem {
            cx.exit(1, problem);
        } else if let Some((_, code)) = journal.processes[self.index].exit {
            cx.exit(code, "the program has ended");
        } else if self.is_killed() {
            cx.exit(KILLED_EXIT_CODE, "the program was killed");
        }
    }

    fn wake_at(&self) -> Option<Instant> {
        let peers = self.peers.values().map(|peer| match peer {
            Peer::Unknown { deadline: at, .. } | Peer::Report { due: at, .. } => Some(*at),
            Peer::Dependency(connection) => connection.wake_at(),
            Peer::Broker(_) | Peer::HttpClient { .. } => None,
        });
        let next_input = self.http_input.as_ref().map(|_| {
            let next_at = self.setup.http_load.borrow().next_at(self.open_input_requests());
            next_at.unwrap_or(self.now + HTTP_INPUT_INTERVAL)
        });
        let process = self.process.as_ref().and_then(CachedProcess::wake_at);
        let times = peers.chain([self.starts_at, self.killed_at, next_input, process]).flatten();
        let earliest = times.min().filter(|at| *at != Instant::NEVER)?;
        Some(earliest.max(self.now + Duration::from_micros(1)))
    }

    fn view(&self) {}
}

impl ApplicationProcess for Bridge {
    fn pause(&self) {
        self.setup.journal.borrow_mut().processes[self.index].was_paused = true;
        if let Some(process) = &self.process {
            process.pause();
        }
    }

    fn resume(&self) {
        if let Some(process) = &self.process {
            process.resume();
        }
    }
}

impl Drop for Bridge {
    fn drop(&mut self) {
        for line in self.process.take().map(CachedProcess::kill).unwrap_or_default() {
            self.record_line(&line);
        }
        // A slow side effect ends with its process.
        let now = self.now;
        self.peers.retain(|_, peer| !matches!(peer, Peer::Report { due, .. } if *due > now));
        while let Some((&socket, _)) = self.peers.first_key_value() {
            self.remove(socket);
        }
        self.setup.journal.borrow_mut().processes[self.index].ended_at = Some(self.now);
    }
}
