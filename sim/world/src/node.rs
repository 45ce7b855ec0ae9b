//! The state of a node other than its machine: process lifecycle, inbox, wake-up timer, clock and
//! disks.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use machine::{Input, Instant, JvmFault, Rng, RngKey};

use crate::clock::NodeClock;
use crate::disk::SimDisk;
use crate::disks::Disks;
use crate::event_queue::{Cause, Queue, QueuedEvent};
use crate::fault::{ClockFault, Fault};
use crate::jvm_faults::JvmFaults;

/// The arguments for creating the machine of a new process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProcessStart {
    /// The node's name.
    pub node: Arc<str>,
    /// The process number within the node, starting at 1.
    pub incarnation: u64,
}

/// An input waiting in a node's inbox.
pub(crate) struct QueuedInput {
    pub(crate) input: Input,
    pub(crate) cause: Cause,
    /// Whether this is a wake-up requested from outside the simulation, which is delivered
    /// regardless of the timer.
    pub(crate) is_forced: bool,
}

pub(crate) struct Node {
    id: u32,
    pub(crate) name: Arc<str>,
    pub(crate) host: u32,
    /// The number of the current or most recent process, or 0 before the first start.
    pub(crate) incarnation: u64,
    pub(crate) is_running: bool,
    is_paused: bool,
    inbox: VecDeque<QueuedInput>,
    /// Whether the first input in the inbox is waiting for its service time to elapse.
    is_serving: bool,
    serve_token: u32,
    /// The minimum and maximum time until a new process handles its first input, in µs.
    pub(crate) start_time: (u64, u64),
    /// Like `start_time`, but for the node's first process.
    pub(crate) first_start_time: (u64, u64),
    start_time_rng: Rng,
    /// Determines the order in which a process reads its connections after a pause.
    resume_rng: Rng,
    micros_per_input: u64,
    nanos_per_byte: u64,
    /// Service time carried over to the next input, in ns. Always below 1000.
    carried_nanos: u64,
    wake_at: Option<Instant>,
    wake_cause: Cause,
    wake_event_at: u64,
    wake_token: u32,
    /// Whether a wake-up is already in the inbox.
    is_wake_queued: bool,
    rngs: BTreeMap<RngKey, Rng>,
    pub(crate) clock: NodeClock,
    pub(crate) disks: Disks,
    pub(crate) jvm_faults: JvmFaults,
    pub(crate) exit: Option<(i32, Arc<str>)>,
}

impl Node {
    pub(crate) fn new(seed: u64, id: u32, name: &str, host: u32) -> Self {
        let rng = |purpose| Rng::for_key(seed, name, 0, RngKey { component: 0, purpose });
        Self {
            id,
            name: name.into(),
            host,
            incarnation: 0,
            is_running: false,
            is_paused: false,
            inbox: VecDeque::new(),
            is_serving: false,
            serve_token: 0,
            start_time: (0, 0),
            first_start_time: (0, 0),
            start_time_rng: rng("start time"),
            resume_rng: rng("resume order"),
            micros_per_input: 0,
            nanos_per_byte: 0,
            carried_nanos: 0,
            wake_at: None,
            wake_cause: 0,
            wake_event_at: u64::MAX,
            wake_token: 0,
            is_wake_queued: false,
            rngs: BTreeMap::new(),
            clock: NodeClock::default(),
            disks: Disks::new(SimDisk::new(seed, id, name)),
            jvm_faults: JvmFaults::default(),
            exit: None,
        }
    }

    /// Starts a process. The caller creates its machine.
    pub(crate) fn start(&mut self, queue: &mut Queue) -> ProcessStart {
        self.incarnation += 1;
        self.is_running = true;
        self.exit = None;
        self.disks.all_mut().for_each(|disk| disk.start_process(self.incarnation));
        self.enqueue(Input::Booted, 0, queue);
        ProcessStart { node: Arc::clone(&self.name), incarnation: self.incarnation }
    }

    /// Ends the process. The caller drops its machine and connections.
    pub(crate) fn end(&mut self) {
        self.is_running = false;
        self.is_paused = false;
        self.inbox.clear();
        self.is_serving = false;
        self.serve_token = self.serve_token.wrapping_add(1);
        self.wake_token = self.wake_token.wrapping_add(1);
        self.wake_event_at = u64::MAX;
        self.is_wake_queued = false;
        self.wake_at = None;
        self.carried_nanos = 0;
        self.rngs.clear();
        self.disks.all_mut().for_each(SimDisk::end_process);
    }

    pub(crate) fn is_up(&self) -> bool {
        self.is_running && !self.is_paused
    }

    /// Applies a fault that neither starts nor ends the node's process.
    pub(crate) fn apply(&mut self, fault: &Fault, queue: &mut Queue) {
        match fault {
            Fault::Stop { .. } => self.enqueue(Input::Stop, 0, queue),
            Fault::Pause { .. } => self.is_paused = self.is_running,
            Fault::Resume { .. } => {
                self.is_paused = false;
                self.shuffle_connections();
                self.schedule_service(queue);
            }
            Fault::Wipe { .. } => self.disks.wipe(None),
            Fault::WipeAt { directory, .. } => self.disks.wipe(Some(directory)),
            Fault::DiskAt { directory, fault, .. } => {
                for (ticket, cause) in self.disks.at_mut(directory).apply(fault, queue) {
                    self.enqueue(Input::DiskReady { ticket }, cause, queue);
                }
            }
            Fault::Disk { fault, .. } => {
                for (ticket, cause) in self.disks.apply(fault, queue) {
                    self.enqueue(Input::DiskReady { ticket }, cause, queue);
                }
            }
            Fault::Clock { change, .. } => {
                match change {
                    ClockFault::Step { micros } => self.clock.step_wall_time(*micros),
                    ClockFault::Drift { ppm } => self.clock.set_drift(queue.now(), *ppm),
                }
                self.schedule_wake(queue);
            }
            Fault::ServiceTime { per_input, per_byte_nanos, .. } => {
                self.micros_per_input = per_input.as_micros();
                self.nanos_per_byte = *per_byte_nanos;
            }
            Fault::Jvm { fault, is_on, .. } => self.jvm_faults.switch(*fault, *is_on, queue.now()),
            other => unreachable!("{other:?} does not apply to a running node"),
        }
    }

    /// Whether [`Self::apply`] would change anything.
    pub(crate) fn would_change(&self, fault: &Fault) -> bool {
        match fault {
            Fault::Pause { .. } => self.is_up(),
            Fault::Resume { .. } => self.is_paused,
            Fault::Wipe { .. } => self.disks.all().any(|disk| disk.files().next().is_some()),
            Fault::WipeAt { directory, .. } => self.disks.at(directory).files().next().is_some(),
            Fault::DiskAt { directory, fault, .. } => self.disks.at(directory).would_change(fault),
            Fault::Disk { fault, .. } => self.disks.all().any(|disk| disk.would_change(fault)),
            Fault::Clock { change: ClockFault::Step { micros }, .. } => *micros != 0,
            Fault::Clock { change: ClockFault::Drift { ppm }, .. } => {
                *ppm != self.clock.drift_ppm()
            }
            Fault::ServiceTime { per_input, per_byte_nanos, .. } => {
                self.micros_per_input != per_input.as_micros()
                    || self.nanos_per_byte != *per_byte_nanos
            }
            Fault::Jvm { fault, is_on, .. } => self.jvm_faults.is_on(*fault) != *is_on,
            other => unreachable!("{other:?} does not apply to a running node"),
        }
    }

    /// Whether the node is up, and neither its CPU nor its threads are slow.
    pub(crate) fn is_responsive(&self) -> bool {
        self.is_up()
            && self.micros_per_input <= 10_000
            && !self.jvm_faults.is_on(JvmFault::ThreadStalls)
    }

    pub(crate) fn rng(&mut self, seed: u64, key: RngKey) -> &mut Rng {
        let Self { rngs, name, incarnation, .. } = self;
        rngs.entry(key).or_insert_with(|| Rng::for_key(seed, name, *incarnation, key))
    }
}

/// Inbox handling.
impl Node {
    /// Whether an input can be handled as soon as it arrives.
    #[inline]
    pub(crate) fn is_idle(&self) -> bool {
        self.is_running
            && !self.is_paused
            && self.inbox.is_empty()
            && !self.is_serving
            && self.micros_per_input == 0
            && self.nanos_per_byte == 0
    }

    pub(crate) fn enqueue(&mut self, input: Input, cause: Cause, queue: &mut Queue) {
        self.enqueue_input(QueuedInput { input, cause, is_forced: false }, queue);
    }

    /// Delivers a wake-up regardless of the timer.
    pub(crate) fn force_wake(&mut self, queue: &mut Queue) {
        let wake = QueuedInput { input: Input::Woke, cause: 0, is_forced: true };
        self.enqueue_input(wake, queue);
    }

    fn enqueue_input(&mut self, input: QueuedInput, queue: &mut Queue) {
        if self.is_running {
            self.inbox.push_back(input);
            self.schedule_service(queue);
        }
    }

    /// Shuffles the inbox after a pause, because the threads of a resumed process race to handle
    /// pending input and expired timers. Only inputs on the same connection keep their order.
    fn shuffle_connections(&mut self) {
        let connection = |queued: &QueuedInput| match &queued.input {
            Input::Opened { conn, .. }
            | Input::Received { conn, .. }
            | Input::Drained { conn }
            | Input::Closed { conn, .. } => conn.0,
            _ => 0,
        };
        let mut order: Vec<u64> = self.inbox.iter().map(connection).collect();
        self.resume_rng.shuffle(&mut order);
        let mut by_connection: BTreeMap<u64, VecDeque<QueuedInput>> = BTreeMap::new();
        for queued in self.inbox.drain(..) {
            by_connection.entry(connection(&queued)).or_default().push_back(queued);
        }
        let next = |conn: u64| by_connection.get_mut(&conn).and_then(VecDeque::pop_front);
        self.inbox = order.into_iter().filter_map(next).collect();
    }

    /// Schedules the first input in the inbox to be handled after its service time.
    #[inline]
    pub(crate) fn schedule_service(&mut self, queue: &mut Queue) {
        if !self.inbox.is_empty() && !self.is_serving && !self.is_paused {
            self.start_service(queue);
        }
    }

    fn start_service(&mut self, queue: &mut Queue) {
        let bytes = match self.inbox.front() {
            Some(QueuedInput { input: Input::Received { bytes, .. }, .. }) => bytes.len() as u64,
            _ => 0,
        };
        let (shortest, longest) =
            if self.incarnation > 1 { self.start_time } else { self.first_start_time };
        let start_time = match self.inbox.front() {
            Some(QueuedInput { input: Input::Booted, .. }) if longest > 0 => {
                self.start_time_rng.between(shortest, longest)
            }
            _ => 0,
        };
        // Nanoseconds are carried over to the next input, so that none are lost.
        self.carried_nanos += bytes.saturating_mul(self.nanos_per_byte);
        let micros = self.micros_per_input.saturating_add(self.carried_nanos / 1_000);
        self.carried_nanos %= 1_000;
        self.is_serving = true;
        let event = QueuedEvent::ServiceDone { node: self.id, token: self.serve_token };
        queue.push(queue.now().saturating_add(micros + start_time), event);
    }

    /// Takes the first input once its service time is over.
    pub(crate) fn take_served(&mut self, token: u32) -> Option<QueuedInput> {
        if self.serve_token != token {
            return None;
        }
        self.is_serving = false;
        if self.is_paused { None } else { self.inbox.pop_front() }
    }
}

/// The wake-up timer.
impl Node {
    /// Sets the time at which the machine wants to be woken.
    #[inline]
    pub(crate) fn set_wake_at(&mut self, wake_at: Option<Instant>, queue: &mut Queue) {
        if self.wake_at != wake_at {
            self.wake_at = wake_at;
            self.wake_cause = queue.step;
        }
        self.schedule_wake(queue);
    }

    /// Keeps a single wake-up event scheduled, no later than the timer. An event that fires early
    /// schedules the next one. A wake-up occurs at least 1 µs after it was requested, so that time
    /// always advances.
    #[inline]
    pub(crate) fn schedule_wake(&mut self, queue: &mut Queue) {
        let Some(wake_at) = self.wake_at else { return };
        if self.is_wake_queued || wake_at == Instant::NEVER {
            return;
        }
        let at = self.clock.world_time(wake_at).max(queue.now() + 1);
        if self.wake_event_at <= at {
            return;
        }
        self.wake_token = self.wake_token.wrapping_add(1);
        self.wake_event_at = at;
        queue.push(at, QueuedEvent::WakeDue { node: self.id, token: self.wake_token });
    }

    /// Handles a wake-up event. If the machine should be woken, returns the step that set the
    /// timer.
    pub(crate) fn wake_due(&mut self, token: u32, queue: &mut Queue) -> Option<Cause> {
        if self.wake_token != token {
            return None;
        }
        self.wake_event_at = u64::MAX;
        self.is_wake_queued = self.wake_at? <= self.clock.now(queue.now());
        if !self.is_wake_queued {
            self.schedule_wake(queue);
            return None;
        }
        Some(self.wake_cause)
    }

    /// Removes a wake-up from the inbox. Returns whether it is still due, since the machine may
    /// have moved the timer.
    pub(crate) fn take_wake(&mut self, queue: &mut Queue) -> bool {
        self.is_wake_queued = false;
        let is_due = self.wake_at.is_some_and(|at| at <= self.clock.now(queue.now()));
        if !is_due {
            self.schedule_wake(queue);
        }
        is_due
    }
}
