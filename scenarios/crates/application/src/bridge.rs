//! Wraps a real process as a simulated node, connecting its sockets to the simulated network.
//!
//! The process gets one loopback port per broker, and broker addresses in responses are rewritten
//! to these ports. An additional port receives the application's HTTP reports.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::rc::Rc;

use bytes::Bytes;
use history::NodeEvent;
use kafka_proxy::frames;
use kafka_wire::messages::StrBytes;
use kafka_wire::{Request, Response};
use machine::{Conn, Context, Duration, FrameDecoder, Input, Instant, Machine};
use process::{Clock, Effect, Launch, Ports, Process, Sandbox, Socket};
use scenario::application::Application;
use scenario::application_secrets::{Secrets, expand_variables};

use crate::ids;
use crate::journal::{Journal, ProcessRecord};
use crate::wire::{InFlightRequest, WireReader};

const LOOPBACK: &str = "127.0.0.1";
const BOOTSTRAP_VARIABLES: [&str; 2] =
    ["KAFKA_BOOTSTRAP_SERVERS", "SPRING_KAFKA_BOOTSTRAP_SERVERS"];
/// The default `socket.request.max.bytes`. A TLS handshake, read as a length prefix, exceeds it.
const REQUEST_BYTES_MAX: usize = 100 << 20;
/// Rate limit for application output in the timeline: one line per interval, with a burst allowance
/// of [`LINE_BURST`].
const LINE_INTERVAL: Duration = Duration::from_millis(200);
const LINE_BURST: Duration = Duration::from_secs(10);
const NOT_PLAINTEXT: &str = "connects with TLS or SASL, which the simulated cluster does not \
     support: set security.protocol=PLAINTEXT for the test";

type Cx<'a> = Context<'a, NodeEvent>;

/// The state shared by all application processes in one run. No process outlives this state.
pub struct BridgeConfig {
    pub application: Application,
    pub journal: RefCell<Journal>,
    /// The client addresses of the brokers.
    brokers: Vec<String>,
    sandbox: io::Result<Sandbox>,
    /// Secrets to mask in all application output before it reaches the journal or the timeline.
    secrets: Secrets,
}

impl BridgeConfig {
    /// Creates the sandbox and runs the application's `reset` command.
    pub fn new(application: Application, brokers: Vec<String>) -> Self {
        let sandbox = prepare(&application);
        let secrets = Secrets::of(&application);
        Self { sandbox, secrets, application, journal: RefCell::default(), brokers }
    }
}

fn expand(word: &str) -> io::Result<String> {
    expand_variables(word)
        .map_err(|name| io::Error::other(format!("the environment variable {name} is not set")))
}

fn prepare(application: &Application) -> io::Result<Sandbox> {
    let sandbox = Sandbox::new()?;
    std::fs::create_dir(sandbox.dir().join("state"))?;
    if let Some(scenario) = &application.reset {
        let scenario = expand(scenario)?;
        let mut shell = sandbox.command("/bin/sh".as_ref());
        let output =
            shell.current_dir(std::env::current_dir()?).args(["-c", &scenario]).output()?;
        if !output.status.success() {
            let printed = String::from_utf8_lossy(&output.stderr);
            return Err(io::Error::other(format!(
                "the `reset` command failed: {}",
                printed.trim()
            )));
        }
    }
    Ok(sandbox)
}

pub struct Bridge {
    /// `None` until the process has started.
    process: Option<Process>,
    config: Rc<BridgeConfig>,
    instance: u32,
    /// The index of this process in the journal.
    index: usize,
    reader: WireReader,
    /// One port per broker, followed by the HTTP port.
    ports: Vec<u16>,
    connections: BTreeMap<Socket, Connection>,
    /// The bytes received so far for each incomplete HTTP request.
    http_requests: BTreeMap<Socket, Vec<u8>>,
    /// The `first-effect-takes` delay. Cleared when the first HTTP report arrives.
    first_report_delay: Option<Duration>,
    delayed_report: Option<DelayedReport>,
    now: Instant,
    lines_shown_until: Instant,
}

struct DelayedReport {
    socket: Socket,
    path: String,
    due: Instant,
}

struct Connection {
    conn: Conn,
    is_open: bool,
    requests: FrameDecoder,
    responses: FrameDecoder,
    in_flight: VecDeque<InFlightRequest>,
}

impl Bridge {
    /// `instance` is numbered from 1.
    pub fn new(config: Rc<BridgeConfig>, node: &str, instance: u32) -> Self {
        let index = config.journal.borrow().processes.len();
        let record = ProcessRecord { node: node.to_owned(), ..ProcessRecord::default() };
        config.journal.borrow_mut().processes.push(record);
        Self {
            process: None,
            reader: WireReader::new(config.application.clone(), index),
            first_report_delay: config.application.first_effect_takes.filter(|_| index == 0),
            delayed_report: None,
            config,
            instance,
            index,
            ports: Vec::new(),
            connections: BTreeMap::new(),
            http_requests: BTreeMap::new(),
            now: Instant::ZERO,
            lines_shown_until: Instant::ZERO,
        }
    }

    /// Suspends the process. The simulator only withholds inputs from a paused node, so a real
    /// process must be paused explicitly.
    pub fn pause(&self) {
        self.config.journal.borrow_mut().processes[self.index].was_paused = true;
        self.process.iter().for_each(Process::pause);
    }

    pub fn resume(&self) {
        self.process.iter().for_each(Process::resume);
    }

    fn start(&mut self, seed: u64) -> io::Result<Process> {
        let BridgeConfig { application, brokers, sandbox, .. } = &*self.config;
        let sandbox = sandbox.as_ref().map_err(|error| io::Error::other(error.to_string()))?;
        let clock = if application.has_real_clock { Clock::Real } else { Clock::Simulated };
        let ports = Ports::open(clock, brokers.len() + 1)?;
        self.ports = ports.numbers().to_vec();
        let addresses: Vec<_> =
            self.ports.iter().map(|port| format!("{LOOPBACK}:{port}")).collect();
        let bootstrap = addresses[..brokers.len()].join(",");
        let mut variables = vec![
            ("REHEARSAL_INSTANCE", self.instance.to_string()),
            ("REHEARSAL_PROCESS", (self.index + 1).to_string()),
            ("REHEARSAL_STATE", sandbox.dir().join("state").display().to_string()),
            ("REHEARSAL_URL", format!("http://{}", addresses[brokers.len()])),
        ];
        let names =
            BOOTSTRAP_VARIABLES.into_iter().chain(application.bootstrap_variable.as_deref());
        variables.extend(names.map(|name| (name, bootstrap.clone())));
        let variables =
            variables.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
        let command =
            application.command.iter().map(|word| expand(&word.replace("{bootstrap}", &bootstrap)));
        let launch = Launch {
            command: command.collect::<io::Result<_>>()?,
            variables,
            ports,
            seed,
            first_report_delay: self.first_report_delay,
        };
        Process::spawn(launch, sandbox)
    }

    fn give_up(&self, problem: String, cx: &mut Cx<'_>) {
        let problem = self.config.secrets.mask(problem);
        cx.exit(1, &problem);
        self.config.journal.borrow_mut().problem.get_or_insert(problem);
    }

    fn process(&mut self) -> &mut Process {
        self.process.as_mut().expect("a node without a process has exited")
    }

    fn socket_of(&self, conn: Conn) -> Option<Socket> {
        self.connections
            .iter()
            .find(|(_, connection)| connection.conn == conn)
            .map(|(socket, _)| *socket)
    }

    fn apply(&mut self, effect: Effect, cx: &mut Cx<'_>) {
        match effect {
            Effect::Connected { socket, port_index } => {
                let Some(address) = self.config.brokers.get(port_index) else {
                    self.http_requests.insert(socket, Vec::new());
                    return;
                };
                let connection = Connection {
                    conn: cx.connect(address),
                    is_open: false,
                    requests: FrameDecoder::new(REQUEST_BYTES_MAX),
                    responses: FrameDecoder::new(i32::MAX as usize),
                    in_flight: VecDeque::new(),
                };
                self.connections.insert(socket, connection);
            }
            Effect::Sent { socket, bytes } => match self.connections.get_mut(&socket) {
                Some(connection) => {
                    connection.requests.push(&bytes);
                    self.forward_requests(socket, cx);
                }
                None => self.receive_http(socket, &bytes),
            },
            Effect::Closed { socket } => {
                self.http_requests.remove(&socket);
                self.release_report_if(|report| report.socket == socket);
                if let Some(connection) = self.connections.remove(&socket) {
                    cx.close(connection.conn);
                }
            }
            Effect::Printed(line) => {
                if !self.record_line(&line) && self.lines_shown_until < self.now + LINE_BURST {
                    self.lines_shown_until = self.lines_shown_until.max(self.now) + LINE_INTERVAL;
                    let line = self.config.secrets.mask(line);
                    cx.emit(NodeEvent::Guest(format!("prints: {line}")));
                }
            }
            Effect::Exited { code } => {
                self.config.journal.borrow_mut().processes[self.index].exit =
                    Some((self.now, code));
                cx.exit(code, "the program has ended");
            }
            Effect::Escaped(how) => {
                self.config.journal.borrow_mut().has_escaped = true;
                self.give_up(how, cx);
            }
        }
    }

    fn forward_requests(&mut self, socket: Socket, cx: &mut Cx<'_>) {
        while let Some(connection) =
            self.connections.get_mut(&socket).filter(|connection| connection.is_open)
        {
            let frame = match connection.requests.next_frame() {
                Ok(Some(frame)) => frame,
                Ok(None) => return,
                Err(_) => return self.give_up(NOT_PLAINTEXT.to_owned(), cx),
            };
            let mut bytes = frames::with_length_prefix(&frame);
            if let Some(mut request) = frames::decode_request(&frame) {
                match (&mut request.body, self.config.application.session_timeout) {
                    (Request::SaslHandshake(_), _) => {
                        return self.give_up(NOT_PLAINTEXT.to_owned(), cx);
                    }
                    (Request::JoinGroup(body), Some(timeout)) => {
                        body.session_timeout_ms =
                            timeout.as_millis().try_into().unwrap_or(i32::MAX);
                        let client = request.client_id.as_deref().unwrap_or_default();
                        let id = request.correlation_id;
                        bytes =
                            kafka_wire::encode_request(&request.body, request.version, id, client);
                    }
                    _ => {}
                }
                let call =
                    self.reader.request(request, &mut self.config.journal.borrow_mut(), self.now);
                if frames::expects_response(&call.request.body) {
                    connection.in_flight.push_back(call);
                }
            }
            cx.send(connection.conn, bytes);
        }
    }

    fn forward_responses(&mut self, socket: Socket) {
        while let Some(connection) = self.connections.get_mut(&socket)
            && let Ok(Some(frame)) = connection.responses.next_frame()
        {
            let id = kafka_wire::correlation_id(&frame);
            let mut bytes = frames::with_length_prefix(&frame);
            if let Some(call) =
                connection.in_flight.pop_front_if(|call| Some(call.request.correlation_id) == id)
                && let Some(mut response) = frames::decode_response(&frame, &call.request)
            {
                if self.replace_addresses(&mut response) {
                    bytes = frames::encode_response(&response, &call.request);
                }
                self.reader.response(
                    call,
                    &response,
                    &mut self.config.journal.borrow_mut(),
                    self.now,
                );
            }
            self.process().send(socket, &bytes);
        }
    }

    /// Rewrites broker addresses to loopback ports, and returns whether the response had any. An
    /// unknown address must never be passed through: with imported production files, it could point
    /// at the real cluster.
    fn replace_addresses(&self, response: &mut Response) -> bool {
        let mut addresses = addresses_in(response);
        addresses.retain(|(host, _)| !host.is_empty());
        for (host, port) in &mut addresses {
            let address = format!("{host}:{port}");
            let broker = self.config.brokers.iter().position(|known| *known == address);
            if broker.is_none() {
                let problem = format!(
                    "was directed to {address}, which is not the client address of any broker"
                );
                self.config.journal.borrow_mut().problem.get_or_insert(problem);
            }
            **host = LOOPBACK.into();
            **port = self.ports[broker.unwrap_or(0)].into();
        }
        !addresses.is_empty()
    }

    /// Records a line of output, and returns whether it is a `rehearsal:` report. A logger may have
    /// added text around the report.
    fn record_line(&self, line: &str) -> bool {
        let mut words = line.split_once("rehearsal: ").unwrap_or_default().1.split([' ', '"']);
        let is_report = self.report(words.next(), words.next());
        if !is_report {
            let line = self.config.secrets.mask(line.to_owned());
            self.config.journal.borrow_mut().print(self.index, line, self.now);
        }
        is_report
    }

    fn report(&self, word: Option<&str>, id: Option<&str>) -> bool {
        let application = &self.config.application;
        let id = id.and_then(|id| ids::normalize(id, application));
        let (Some(word), Some(id)) = (word, id) else { return false };
        // If the application has an output topic, a `done` report is no substitute for a record in
        // that topic.
        if word == "done" && application.output.is_some() {
            return false;
        }
        self.config.journal.borrow_mut().report(self.index, word, &id, self.now)
    }

    /// Handles an HTTP report such as `POST /done/17`. The client is responsible for closing the
    /// connection.
    fn receive_http(&mut self, socket: Socket, bytes: &Bytes) {
        let Some(mut received) = self.http_requests.remove(&socket) else { return };
        received.extend_from_slice(bytes);
        let mut headers = [httparse::EMPTY_HEADER; 64];
        let mut request = httparse::Request::new(&mut headers);
        if request.parse(&received).is_ok_and(|status| status.is_partial()) {
            self.http_requests.insert(socket, received);
            return;
        }
        let path = request.path.unwrap_or_default().to_owned();
        self.config.journal.borrow_mut().client.reports_by_http = true;
        match self.first_report_delay.take() {
            Some(delay) => {
                self.delayed_report = Some(DelayedReport { socket, path, due: self.now + delay })
            }
            None => self.respond_to_http(socket, &path),
        }
    }

    fn release_report_if(&mut self, condition: impl FnOnce(&mut DelayedReport) -> bool) {
        if let Some(report) = self.delayed_report.take_if(condition) {
            self.respond_to_http(report.socket, &report.path);
        }
    }

    fn respond_to_http(&mut self, socket: Socket, path: &str) {
        let mut words = path.splitn(3, '/').skip(1);
        let status =
            if self.report(words.next(), words.next()) { "200 OK" } else { "404 Not Found" };
        let response =
            format!("HTTP/1.1 {status}\r\nContent-Length: 0\r\nConnection: close\r\n\r\n");
        self.process().send(socket, response.as_bytes());
    }
}

fn addresses_in(response: &mut Response) -> Vec<(&mut StrBytes, &mut i32)> {
    let endpoints = match response {
        Response::Metadata(body) => {
            return body
                .brokers
                .iter_mut()
                .map(|broker| (&mut broker.host, &mut broker.port))
                .collect();
        }
        Response::DescribeCluster(body) => {
            return body
                .brokers
                .iter_mut()
                .map(|broker| (&mut broker.host, &mut broker.port))
                .collect();
        }
        Response::FindCoordinator(body) => {
            let listed = body.coordinators.iter_mut().map(|node| (&mut node.host, &mut node.port));
            return listed.chain([(&mut body.host, &mut body.port)]).collect();
        }
        Response::Produce(body) => &mut body.node_endpoints,
        Response::Fetch(body) => &mut body.node_endpoints,
        _ => return Vec::new(),
    };
    endpoints.iter_mut().map(|endpoint| (&mut endpoint.host, &mut endpoint.port)).collect()
}

impl Machine for Bridge {
    type Event = NodeEvent;
    type View = ();

    fn handle(&mut self, input: Input, cx: &mut Cx<'_>) {
        self.now = cx.now();
        match input {
            Input::Booted => match self.start(cx.rng("process").next_u64()) {
                Ok(process) => self.process = Some(process),
                Err(error) => {
                    let program = &self.config.application.command[0];
                    return self
                        .give_up(format!("cannot be started with `{program}`: {error}"), cx);
                }
            },
            Input::Opened { conn, .. } => {
                let Some(socket) = self.socket_of(conn) else { return };
                self.connections.entry(socket).and_modify(|connection| connection.is_open = true);
                self.forward_requests(socket, cx);
            }
            Input::Received { conn, bytes } => {
                let Some(socket) = self.socket_of(conn) else { return };
                self.connections
                    .entry(socket)
                    .and_modify(|connection| connection.responses.push(&bytes));
                self.forward_responses(socket);
            }
            Input::Closed { conn, .. } => {
                let Some(socket) = self.socket_of(conn) else { return };
                self.connections.remove(&socket);
                self.process().close(socket);
            }
            Input::Stop => {
                self.config.journal.borrow_mut().processes[self.index].got_sigterm = true;
                self.process().terminate();
            }
            _ => {}
        }
        self.release_report_if(|report| report.due <= cx.now());
        for effect in self.process().run(cx.now(), cx.wall_time()) {
            self.apply(effect, cx);
        }
    }

    fn wake_at(&self) -> Option<Instant> {
        let report_due = self.delayed_report.as_ref().map(|report| report.due);
        Instant::earliest([self.process.as_ref()?.wake_at(), report_due])
    }

    fn view(&self) {}
}

impl Drop for Bridge {
    fn drop(&mut self) {
        self.release_report_if(|_| true);
        for line in self.process.as_mut().map(Process::kill).unwrap_or_default() {
            self.record_line(&line);
        }
        self.config.journal.borrow_mut().processes[self.index].ended_at = Some(self.now);
    }
}
