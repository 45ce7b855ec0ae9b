//! The state of one ZooKeeper client, derived from its events.
use std::sync::Arc;

use machine::{Duration, Instant, SortedMap};
use report::run::Symptom;
use world::NodeId;
use zookeeper::client::SessionState;
use zookeeper::event::{ClientCnxnEvent, Operation, OperationOutcome};
use zookeeper::id::SessionId;

use super::waits::{Moment, Wait, WaitLog};

/// A client that has found no server sleeps for up to this long before its next attempt
/// (`ClientCnxn.SendThread.startConnect` and `StaticHostProvider.next`).
const RECONNECT_TIME: Duration = Duration::from_secs(2);

#[derive(Clone, Debug)]
pub struct ObservedZkClient {
    pub name: String,
    pub session: SessionId,
    /// The negotiated session timeout.
    pub timeout_ms: u64,
    pub state: SessionState,
    /// The server that the client is connected to (`host:port`).
    pub server: Option<Arc<str>>,
    /// The node that the client is connected to, or `None` if no server has that address.
    pub server_node: Option<NodeId>,
    /// The server that the client last tried to connect to.
    pub last_tried: Option<NodeId>,
    /// The server at each address in the client's connect string.
    pub server_addresses: SortedMap<Arc<str>, NodeId>,
    /// The last completed operation, with its number.
    pub last_completed: Option<(u64, PendingOperation)>,
    /// The pending operations, keyed by number.
    pub pending: SortedMap<u64, PendingOperation>,
    pub holds_lock: bool,
    /// The number of completed operations, including those that failed with a data model error.
    pub acked: u64,
    /// The number of operations that ended with a lost connection or session.
    pub failed: u64,
    /// The longest time that a completed operation took.
    longest_wait: Duration,
    pub watch_events: u64,
    pub expirations: u64,
    /// The waits for operations and the waits for a connection.
    pub waits: WaitLog,
    pub session_waits: WaitLog,
    /// When the process started waiting for its first connection.
    starting_since: Option<Instant>,
    /// When the client started its first operation. Cleared once an operation succeeds.
    first_attempt_at: Option<Instant>,
    /// When an operation was lost, if that has happened since the last successful operation.
    failing_since: Option<Instant>,
    disconnected_since: Option<Instant>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PendingOperation {
    pub operation: Arc<Operation>,
    pub invoked_at: Instant,
}

impl ObservedZkClient {
    pub fn new(name: &str, server_addresses: SortedMap<Arc<str>, NodeId>) -> Self {
        Self {
            name: name.to_owned(),
            session: SessionId::NONE,
            timeout_ms: 0,
            state: SessionState::New,
            server: None,
            server_node: None,
            last_tried: None,
            server_addresses,
            last_completed: None,
            pending: SortedMap::new(),
            holds_lock: false,
            acked: 0,
            failed: 0,
            longest_wait: Duration::ZERO,
            watch_events: 0,
            expirations: 0,
            waits: WaitLog::default(),
            session_waits: WaitLog::default(),
            starting_since: None,
            first_attempt_at: None,
            failing_since: None,
            disconnected_since: None,
        }
    }

    /// When the client started waiting for its oldest pending reply.
    pub fn waiting_since(&self) -> Option<Instant> {
        self.pending.values().map(|pending| pending.invoked_at).min()
    }

    /// The longest time that an operation has taken, including those that are pending at `now`.
    pub fn longest_wait(&self, now: Instant) -> Duration {
        let pending = self.waiting_since().map(|since| now.duration_since(since));
        pending.unwrap_or(Duration::ZERO).max(self.longest_wait)
    }

    pub fn open_waits(&self) -> Vec<Wait> {
        let mut open = Vec::new();
        let stalled_since = self.starting_since.or(self.first_attempt_at).or(self.waiting_since());
        if let Some(since) = stalled_since
            && let Some(wait) = self.waits.open(None, Symptom::Stalls, since)
        {
            open.push(wait);
        }
        if let Some(since) = self.failing_since
            && let Some(wait) = self.waits.open(None, Symptom::Fails, since)
        {
            open.push(wait);
        }
        open
    }

    pub fn open_session_waits(&self) -> Vec<Wait> {
        let Some(since) = self.disconnected_since else { return Vec::new() };
        self.session_waits.open(None, Symptom::Disconnected, since).into_iter().collect()
    }

    pub(super) fn process_started(&mut self, now: Instant, has_had_leader: bool) {
        self.starting_since = Some(now);
        self.waits.startup_delay = if has_had_leader { Duration::ZERO } else { RECONNECT_TIME };
        self.resumed(now);
    }

    /// Records that an ensemble without faults has its first leader. Until now, it was not ready.
    pub(super) fn ensemble_ready(&mut self, now: Instant) {
        if let Some(since) = self.starting_since {
            self.waits.startup_delay = now.duration_since(since) + RECONNECT_TIME;
        }
    }

    pub(super) fn paused(&mut self, now: Moment) {
        self.waits.stops(self.open_waits(), now);
        self.session_waits.stops(self.open_session_waits(), now);
    }

    pub(super) fn resumed(&mut self, now: Instant) {
        self.waits.runs(now);
        self.session_waits.runs(now);
    }

    pub(super) fn process_exited(&mut self, now: Moment) {
        self.paused(now);
        self.waits.process_exited();
        self.session_waits.process_exited();
        *self = Self {
            waits: std::mem::take(&mut self.waits),
            session_waits: std::mem::take(&mut self.session_waits),
            acked: self.acked,
            failed: self.failed,
            longest_wait: self.longest_wait,
            watch_events: self.watch_events,
            expirations: self.expirations,
            ..Self::new(&self.name, std::mem::take(&mut self.server_addresses))
        };
    }

    pub(super) fn apply_event(&mut self, moment: Moment, event: &ClientCnxnEvent) {
        let now = moment.at;
        match event {
            ClientCnxnEvent::Connecting { server } => {
                self.last_tried = self.server_addresses.get(server).copied();
            }
            ClientCnxnEvent::Connected { session, timeout_ms, server, .. } => {
                self.session = *session;
                self.timeout_ms = *timeout_ms;
                self.state = SessionState::Connected;
                self.server = Some(server.clone());
                self.server_node = self.server_addresses.get(server).copied();

                self.session_waits.succeeded(now);
                self.session_waits.progressed(None, moment);
                if let Some(since) = self.disconnected_since.take() {
                    self.session_waits.end(None, Symptom::Disconnected, since, moment);
                }
                if let Some(since) = self.starting_since.take() {
                    self.waits.end(None, Symptom::Stalls, since, moment);
                }
            }
            ClientCnxnEvent::Disconnected(_) => {
                self.state = SessionState::Disconnected;
                if self.session_waits.has_worked() {
                    self.disconnected_since.get_or_insert(now);
                }
                self.server = None;
                self.server_node = None;
            }
            ClientCnxnEvent::SessionExpired { .. } => {
                self.state = SessionState::Expired;
                self.server = None;
                self.server_node = None;
                self.expirations += 1;
            }
            ClientCnxnEvent::Invoked { op_id, operation, .. } => {
                let pending = PendingOperation { operation: operation.clone(), invoked_at: now };
                self.pending.insert(*op_id, pending);
                if !self.waits.has_worked() {
                    self.first_attempt_at.get_or_insert(now);
                }
            }
            ClientCnxnEvent::Completed { op_id, outcome, .. } => {
                self.last_completed = self.pending.remove(op_id).map(|pending| (*op_id, pending));
                if let Some((_, completed)) = &self.last_completed {
                    let waited = now.duration_since(completed.invoked_at);
                    self.longest_wait = self.longest_wait.max(waited);
                    self.waits.end(None, Symptom::Stalls, completed.invoked_at, moment);
                }

                match outcome {
                    OperationOutcome::ConnectionLoss | OperationOutcome::SessionExpired => {
                        self.failed += 1;
                        if self.waits.has_worked() {
                            self.failing_since.get_or_insert(now);
                        }
                    }
                    _ => {
                        self.acked += 1;
                        if let Some(since) = self.first_attempt_at.take() {
                            self.waits.end(None, Symptom::Stalls, since, moment);
                        }
                        self.waits.succeeded(now);
                        self.waits.progressed(None, moment);
                        if let Some(since) = self.failing_since.take() {
                            self.waits.end(None, Symptom::Fails, since, moment);
                        }
                    }
                }
            }
            ClientCnxnEvent::WatchFired { .. } => self.watch_events += 1,
            ClientCnxnEvent::LockAcquired { .. } => self.holds_lock = true,
            ClientCnxnEvent::LockReleased { .. } => self.holds_lock = false,
        }
    }
}
