//! Connects the application to its databases and HTTP services, one call at a time.
//!
//! Simulated time stands still while a real server works on a call, so every call takes
//! [`CALL_TIME`]. If the server does not respond, it may be waiting for a lock that the application
//! holds. Time then continues, and the response arrives whenever it is ready.

mod postgres;

use std::rc::Rc;
use std::time;

use bytes::{Bytes, BytesMut};
use machine::{Duration, Instant};
use scenario::application_io::{CallAction, Dependency, DependencyServer, Protocol};

use self::postgres::{PostgresCall, PostgresSession};
use crate::call::{CallKind, CallSummary};
use crate::call_log::HANG_TIME;
use crate::http::{self, HttpRequest, HttpResponse};
use crate::ids;
use crate::postgres_startup::{ENCRYPTION_DECLINED, check_statements};
use crate::results::ResultItem;
use crate::setup::RunSetup;
use crate::upstream::Upstream;

const CALL_TIME: Duration = Duration::from_millis(1);
/// Limits the cost of an application that retries without a back-off.
const FAILURE_TIME: Duration = Duration::from_millis(100);
/// The same, if each retry reaches a real server. This is the default `deadlock_timeout`.
const REPEATED_FAILURE_TIME: Duration = Duration::from_secs(1);
/// The interval at which late responses and notifications are read.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The real time to wait for a response: normally, and if there may be none for now.
const PATIENCE: time::Duration = time::Duration::from_secs(5);
const SHORT_PATIENCE: time::Duration = time::Duration::from_millis(200);
/// The real time to wait at each of the first polls for a late response.
const POLL_PATIENCE: time::Duration = time::Duration::from_millis(4);
/// A call that takes more real time than this also takes that much simulated time.
const LONG_POLL_MIN: time::Duration = time::Duration::from_millis(450);
const PATIENT_POLLS: u32 = 250;
/// Where to look for the command of a request in an unknown protocol, and its minimum length.
const COMMAND_SEARCH_BYTES: usize = 48;
const COMMAND_LETTERS_MIN: usize = 3;

/// What the bridge must do for a connection.
#[derive(Default)]
pub struct Reaction {
    pub bytes: Vec<u8>,
    pub closes: bool,
    pub kills_at: Option<Instant>,
}

struct Call {
    /// `None` if the call is not an injection point.
    summary: Option<CallSummary>,
    bytes: Bytes,
    http: Option<HttpRequest>,
    fault: Option<CallAction>,
}

impl Call {
    fn new(summary: Option<CallSummary>, bytes: Bytes) -> Self {
        Self { summary, bytes, http: None, fault: None }
    }

    fn name(&self) -> Option<String> {
        self.summary.as_ref().map(|summary| summary.name.clone())
    }
}

enum State {
    Idle,
    Calling(Box<Call>),
    /// A fault holds back the call or its response, until `next_at` at the latest.
    Held {
        call: Box<Call>,
        since: Instant,
    },
    /// The response is delivered at `next_at`.
    Responding {
        closes: bool,
    },
    /// The application is about to be killed.
    Stuck,
}

pub struct DependencyConnection {
    setup: Rc<RunSetup>,
    process: usize,
    dependency: Dependency,
    upstream: Option<Upstream>,
    postgres: PostgresSession,
    /// The bytes from the application that are not yet part of a call.
    pub sent: BytesMut,
    response: Vec<u8>,
    state: State,
    next_at: Instant,
    /// The number of further polls that wait for a late response.
    patient_polls: u32,
}

/// The first word of a request in an unknown protocol, such as Redis's `SET` or MySQL's `INSERT`.
fn first_word(bytes: &[u8]) -> String {
    // A TLS record starts with its content type and major version. Its words would be random.
    let is_tls = matches!(bytes, [0x14..=0x17, 3, ..]);
    let start = &bytes[..bytes.len().min(COMMAND_SEARCH_BYTES)];
    let mut words = start.split(|byte| !byte.is_ascii_alphabetic());
    let word =
        words.find(|word| word.len() >= COMMAND_LETTERS_MIN && !is_tls).unwrap_or(b"request");
    String::from_utf8_lossy(word).into_owned()
}

fn summarize_unknown_protocol(bytes: &[u8]) -> CallSummary {
    let name = first_word(bytes);
    let kind = match name.as_str() {
        "BEGIN" | "COMMIT" | "connect" => CallKind::Control,
        "SELECT" => CallKind::BareSelect,
        _ => CallKind::Opaque,
    };
    CallSummary { name, kind }
}

impl DependencyConnection {
    pub fn new(setup: Rc<RunSetup>, process: usize, dependency: Dependency) -> Self {
        Self {
            setup,
            process,
            dependency,
            upstream: None,
            postgres: PostgresSession::default(),
            sent: BytesMut::new(),
            response: Vec::new(),
            state: State::Idle,
            next_at: Instant::ZERO,
            patient_polls: 0,
        }
    }

    pub fn wake_at(&self) -> Option<Instant> {
        let is_busy = !matches!(self.state, State::Idle | State::Stuck);
        if is_busy || self.patient_polls > 0 { Some(self.next_at) } else { None }
    }

    pub fn poll(&mut self, now: Instant) -> Reaction {
        let mut reaction = Reaction::default();
        if let State::Held { call, since } = &self.state {
            let end = call.fault.and_then(|action| self.end_of(action, now));
            self.next_at = end.filter(|_| !self.is_cancelled(*since)).unwrap_or(now);
        }
        if self.next_at <= now {
            self.next_at = now + POLL_INTERVAL;
            let mut patience = time::Duration::ZERO;
            // A paused instance keeps its locks, so patience is saved for when it resumes.
            if self.patient_polls > 0 && self.end_of(CallAction::Pause, now).is_none() {
                self.patient_polls -= 1;
                patience = POLL_PATIENCE;
            }
            match std::mem::replace(&mut self.state, State::Idle) {
                State::Calling(call) => {
                    reaction.kills_at = self.await_response(*call, patience, now);
                }
                State::Held { call, since } => self.release(*call, since, now),
                State::Stuck => self.state = State::Stuck,
                state @ (State::Idle | State::Responding { .. }) => {
                    self.receive(None, patience);
                    reaction.bytes = std::mem::take(&mut self.response);
                    reaction.closes = matches!(state, State::Responding { closes: true })
                        || self.upstream.as_ref().is_some_and(|upstream| upstream.is_closed);
                }
            }
        }

        if matches!(self.state, State::Idle)
            && !reaction.closes
            && let Some(call) = self.next_call(now)
        {
            reaction.kills_at = self.start(call, now);
        }
        reaction
    }

    fn end_of(&self, action: CallAction, now: Instant) -> Option<Instant> {
        self.setup.journal.borrow().calls.end_of(action, now)
    }

    /// All sessions get the same cancellation key, so a CancelRequest applies to the whole process.
    fn is_cancelled(&self, since: Instant) -> bool {
        self.dependency.protocol == Protocol::Postgres
            && self.setup.journal.borrow().calls.cancelled_at.get(&self.process) > Some(&since)
    }

    fn hold(&mut self, call: Call, now: Instant) {
        self.next_at = call.fault.and_then(|action| self.end_of(action, now)).unwrap_or(now);
        self.state = State::Held { call: Box::new(call), since: now };
    }

    fn release(&mut self, mut call: Call, since: Instant, now: Instant) {
        if call.fault == Some(CallAction::RespondLate) {
            return self.respond(self.closes_after(&call), now);
        }
        if self.is_cancelled(since) {
            match self.postgres.error_query("57014", "canceling statement due to user request") {
                Some(query) => call.bytes = query,
                None => return self.fail(&call, now),
            }
        }
        self.forward(call, now);
    }

    fn fail(&mut self, call: &Call, now: Instant) {
        if let Some(request) = &call.http {
            let status = call.fault.and_then(CallAction::status).unwrap_or(503);
            let body = format!(r#"{{"error_code":{status},"message":"Injected fault"}}"#);
            self.response = http::respond(request, status, &body);
        } else if self.dependency.protocol == Protocol::Postgres {
            self.response.extend(postgres::shutdown_error());
        }
        self.respond(call.http.as_ref().is_none_or(|request| request.closes), now);
        self.next_at = now + FAILURE_TIME;
    }

    fn next_call(&mut self, now: Instant) -> Option<Call> {
        match self.dependency.protocol {
            // In some protocols, the server speaks first.
            Protocol::Tcp if self.sent.is_empty() && self.upstream.is_none() => {
                Some(Call::new(Some(CallSummary::control("connect")), Bytes::new()))
            }
            _ if self.sent.is_empty() => None,
            Protocol::Tcp => {
                let summary = summarize_unknown_protocol(&self.sent);
                Some(Call::new(Some(summary), self.sent.split().freeze()))
            }
            Protocol::Postgres => loop {
                match self.postgres.next_call(&mut self.sent)? {
                    PostgresCall::Request { bytes, .. } if postgres::is_cancel_request(&bytes) => {
                        self.setup
                            .journal
                            .borrow_mut()
                            .calls
                            .cancelled_at
                            .insert(self.process, now);
                        self.respond(true, now);
                        return None;
                    }
                    PostgresCall::Request { summary, bytes } => {
                        return Some(Call::new(summary, bytes));
                    }
                    PostgresCall::OneWay(bytes) => self.upstream.as_mut()?.send(&bytes),
                    PostgresCall::Encryption => {
                        self.response.push(ENCRYPTION_DECLINED);
                        self.respond(false, now);
                        return None;
                    }
                }
            },
            Protocol::Http | Protocol::Registry => {
                let Ok(request) = HttpRequest::parse(&self.sent) else {
                    self.setup.give_up(format!(
                        "does not use plain HTTP/1.1 with {}. Configure an http:// URL, or declare \
                         the dependency with tcp://",
                        self.dependency.address
                    ));
                    return None;
                };

                let request = request?;
                let path = request.path.split('?').next().unwrap_or_default();
                let name = format!(
                    "{} {}",
                    request.method,
                    ids::generalize(&self.setup.secrets.mask(path.to_owned()))
                );
                let bytes = self.sent.split_to(request.bytes).freeze();
                let summary = CallSummary { name, kind: CallKind::Http };
                Some(Call { http: Some(request), ..Call::new(Some(summary), bytes) })
            }
        }
    }

    /// Returns the time at which a fault kills the application.
    fn start(&mut self, mut call: Call, now: Instant) -> Option<Instant> {
        use CallAction::*;
        assert!(matches!(self.state, State::Idle), "a connection has one call at a time");
        let setup = self.setup.clone();
        let target = setup.name_of(&self.dependency);
        if let Some(summary) = &mut call.summary {
            summary.name = format!("{target}: {}", summary.name);
            let mut journal = setup.journal.borrow_mut();
            journal.has_other_storage |=
                self.dependency.protocol != Protocol::Registry && call.http.is_none();
            call.fault = journal.add_call(self.process, &target, summary, &call.bytes, now);
        }

        let Some(action) = call.fault else { return self.forward(call, now) };
        match action {
            KillAfter | LoseResponse | RespondLate => return self.forward(call, now),
            KillBefore | Hang => self.state = State::Stuck,
            Block | Pause => self.hold(call, now),
            Deadlock | RepeatDeadlock => {
                match self.postgres.error_query("40P01", "deadlock detected") {
                    Some(bytes) => _ = self.forward(Call { bytes, ..call }, now),
                    None => self.fail(&call, now),
                }
            }
            Fail | RepeatFail | Outage | ShortOutage | OutageThenKill | OutageThenStop
            | Status400 | Status429 | Status500 | Repeat429 | Repeat500 => self.fail(&call, now),
        }
        if matches!(action, RepeatFail | RepeatDeadlock) {
            self.next_at = now + REPEATED_FAILURE_TIME;
        }
        match action {
            KillBefore => Some(now),
            Hang | OutageThenKill => Some(now + HANG_TIME),
            _ => None,
        }
    }

    /// Lets a call take effect. Returns the time at which a fault kills the application.
    fn forward(&mut self, mut call: Call, now: Instant) -> Option<Instant> {
        let setup = self.setup.clone();
        self.state = State::Stuck;
        let address = match &self.dependency.server {
            DependencyServer::Real(address) => address,
            DependencyServer::Stub(body) => {
                let request = call.http.as_ref().expect("only HTTP has stubs");
                let (status, body) = if self.dependency.protocol == Protocol::Registry {
                    setup.registry.borrow_mut().handle(
                        &request.method,
                        &request.path,
                        &request.body,
                    )
                } else {
                    (200, body.clone())
                };
                self.response = http::respond(request, status, &body);
                return self.complete(call, now);
            }
        };

        let database = setup.resources().database.as_ref().filter(|own| own.is_on(address));
        if database.is_some() {
            check_statements(&call.bytes).map_err(|why| setup.give_up(why)).ok()?;
        }
        if self.upstream.is_none() {
            if let Some(database) = database {
                call.bytes =
                    database.redirect(&call.bytes).map_err(|why| setup.give_up(why)).ok()?;
            }
            match Upstream::connect(address) {
                Ok(upstream) => self.upstream = Some(upstream),
                Err(error) => {
                    setup.give_up(format!("cannot reach its dependency at {address}: {error}"));
                }
            }
        }

        self.upstream.as_mut()?.send(&call.bytes);
        self.patient_polls = PATIENT_POLLS;
        let patience = self.patience_for(&call);
        let started = time::Instant::now();
        if let Some(database) = database {
            database.await_response(self.upstream.as_ref()?, PATIENCE);
        }
        let kills_at = self.await_response(call, patience, now);
        // Otherwise, a loop of long polls would hardly advance the simulated time.
        if started.elapsed() > LONG_POLL_MIN {
            self.next_at = now + Duration::from_millis(started.elapsed().as_millis() as u64);
        }
        kills_at
    }

    fn patience_for(&self, call: &Call) -> time::Duration {
        // Another connection's transaction may hold a lock that this call needs.
        let own_transactions = usize::from(self.postgres.is_in_transaction);
        let may_block = self.setup.open_transactions.get() > own_transactions
            || self.dependency.protocol == Protocol::Tcp;
        match (may_block, self.setup.slow_calls.borrow().contains(&call.name())) {
            (true, true) => POLL_PATIENCE,
            (false, false) => PATIENCE,
            _ => SHORT_PATIENCE,
        }
    }

    /// Reads from the server, and returns whether the response is complete.
    fn receive(&mut self, request: Option<&HttpRequest>, patience: time::Duration) -> bool {
        let Some(upstream) = &mut self.upstream else { return true };
        let mut is_complete = false;
        while !self.setup.cancellation.is_cancelled()
            && upstream.read(if is_complete { time::Duration::ZERO } else { patience })
        {
            if self.dependency.protocol == Protocol::Postgres {
                let open = &self.setup.open_transactions;
                let others = open.get() - usize::from(self.postgres.is_in_transaction);
                is_complete |=
                    self.postgres.take_messages(&mut upstream.received, &mut self.response);
                open.set(others + usize::from(self.postgres.is_in_transaction));
            } else {
                self.response.extend_from_slice(&upstream.received.split());
                is_complete = request.is_none_or(|request| {
                    HttpResponse::parse(&self.response, &request.method, false).is_some()
                });
            }
        }
        is_complete |= upstream.is_closed;
        if is_complete {
            self.patient_polls = 0;
        }
        is_complete
    }

    fn await_response(
        &mut self,
        call: Call,
        patience: time::Duration,
        now: Instant,
    ) -> Option<Instant> {
        if !self.receive(call.http.as_ref(), patience) {
            self.setup.slow_calls.borrow_mut().insert(call.name());
            // In an unknown protocol, a request may have no response.
            if self.dependency.protocol != Protocol::Tcp {
                self.state = State::Calling(Box::new(call));
                self.next_at = now + POLL_INTERVAL;
                return None;
            }
        }
        self.complete(call, now)
    }

    /// Whether the connection ends with the complete response to the call.
    fn closes_after(&self, call: &Call) -> bool {
        let Some(request) = &call.http else { return false };
        let response = HttpResponse::parse(&self.response, &request.method, true);
        request.closes || response.is_none_or(|response| response.closes)
    }

    fn complete(&mut self, call: Call, now: Instant) -> Option<Instant> {
        let mut closes = self.closes_after(&call);
        if let (Some(request), Some(CallSummary { name, .. })) = (&call.http, &call.summary) {
            // A new connection for each call is not affected by the server's idle timeout.
            self.upstream = None;
            let response = HttpResponse::parse(&self.response, &request.method, true);
            if self.dependency.protocol == Protocol::Http
                && response.is_some_and(|response| response.is_success())
            {
                let application = &self.setup.application;
                let mut journal = self.setup.journal.borrow_mut();
                let result =
                    ResultItem::of_request(name, request, &self.setup.decoder(), journal.last_id);
                journal.add_http_result(result, request, application, now);
            }
        }
        if call.fault == Some(CallAction::RespondLate) {
            self.hold(call, now);
            return None;
        }
        if call.fault == Some(CallAction::LoseResponse) {
            self.response.clear();
            if let Some(upstream) = self.upstream.take() {
                upstream.close();
            }
            closes = true;
        }
        self.respond(closes, now);
        if call.fault == Some(CallAction::KillAfter) { Some(now) } else { None }
    }

    fn respond(&mut self, closes: bool, now: Instant) {
        self.state = State::Responding { closes };
        self.next_at = now + CALL_TIME;
    }
}

impl Drop for DependencyConnection {
    fn drop(&mut self) {
        if self.postgres.is_in_transaction {
            self.setup.open_transactions.update(|open| open - 1);
        }
        if let Some(upstream) = self.upstream.take() {
            upstream.close();
        }
    }
}
