//! The state of this thread's run, and the functions through which guests read and report it.

use std::any::{Any, TypeId, type_name};
use std::cell::{OnceCell, RefCell};
use std::collections::BTreeMap;
use std::panic::Location;
use std::rc::Rc;
use std::task::Waker;
use std::time::{Duration, SystemTime};

use machine::Instant;
use madsim::time::TimeHandle;
use world::NodeId;
use world::guests::{GuestEvent, GuestSetup};

use crate::journal;
use crate::process::{Process, ProcessId};

thread_local! {
    static RUN: OnceCell<RunState> = const { OnceCell::new() };
}

pub(crate) struct RunState {
    pub setup: GuestSetup,
    pub clock: TimeHandle,
    /// The reading of `clock` at the start of the run.
    pub started_at: std::time::Instant,
    /// All processes so far. Those that have ended stay, because their handles may outlive them.
    pub processes: RefCell<Vec<Process>>,
    /// The events that the executor has not passed on yet.
    pub events: RefCell<Vec<(Instant, NodeId, GuestEvent)>>,
    pub executor: RefCell<Option<Waker>>,
    /// Each value is a `RefCell` of the type with that id.
    pub shared: RefCell<BTreeMap<TypeId, Rc<dyn Any>>>,
}

impl RunState {
    pub fn install(setup: GuestSetup, clock: TimeHandle) {
        let state = Self {
            setup,
            started_at: clock.now_instant(),
            clock,
            processes: RefCell::default(),
            events: RefCell::default(),
            executor: RefCell::default(),
            shared: RefCell::default(),
        };
        assert!(RUN.with(|run| run.set(state).is_ok()), "each run with guests has its own thread");
    }

    /// Returns `None` if this thread has no run, or is exiting.
    pub fn try_with<R>(read: impl FnOnce(&Self) -> R) -> Option<R> {
        RUN.try_with(|run| run.get().map(read)).ok()?
    }

    #[track_caller]
    pub fn with<R>(read: impl FnOnce(&Self) -> R) -> R {
        Self::try_with(read).expect("call this from a guest, a `final_check` or `Scenario::drive`")
    }

    pub fn elapsed(&self) -> Duration {
        self.clock.now_instant() - self.started_at
    }

    /// The guests' time, rounded down. The world is never ahead of it.
    pub fn now(&self) -> Instant {
        Instant::from_micros(self.elapsed().as_micros() as u64)
    }

    pub fn wake_executor(&self) {
        if let Some(waker) = self.executor.take() {
            waker.wake();
        }
    }
}

/// Queues an event without waking the executor. madsim draws a random number for each task that it
/// polls, so waking would let a log line change the run.
pub(crate) fn emit(process: Option<ProcessId>, event: GuestEvent) {
    RunState::with(|run| {
        let node = match process {
            // Only destructors still run in such a process.
            Some(process) if process.with(|process| process.has_ended()) => return,
            Some(process) => process.with(|process| process.guest.node),
            // The test's own events name no node in any output, so any node will do.
            None => run.setup.nodes[0].node,
        };
        run.events.borrow_mut().push((run.now(), node, event));
    });
}

/// Fails the run. `what` follows the name of the guest, if there is one.
pub(crate) fn fail(process: Option<ProcessId>, reason: &str, what: &str) {
    let message = match process {
        Some(process) => format!("{} {what}", process.name()),
        None => what.to_owned(),
    };
    emit(process, GuestEvent::Failed { reason: reason.to_owned(), message });
    RunState::with(RunState::wake_executor);
}

/// When the program in a guest's latest process returned successfully, in this thread's run.
pub fn finished_at(guest: &str) -> Option<Duration> {
    RunState::with(|run| {
        run.processes.borrow().iter().rfind(|process| process.guest.name == guest)?.finished_at
    })
}

/// The name of the calling guest, which is also its host name.
#[track_caller]
pub fn name() -> String {
    ProcessId::current().name()
}

/// The simulated time since the start of the run, as in reports. It is the same for all guests.
#[track_caller]
pub fn now() -> Duration {
    RunState::with(RunState::elapsed)
}

/// The wall clock of the calling guest's host. Only this clock follows `clock_jump` and
/// `clock_drift` steps: timers, `Instant::now` and `SystemTime::now` show the true simulated time.
pub async fn wall_clock() -> SystemTime {
    let reply = ProcessId::current().call(|process, cx| {
        process.has_read_wall_clock = true;
        cx.wall_time()
    });
    SystemTime::UNIX_EPOCH + Duration::from_micros(reply.await.as_micros())
}

/// The addresses of the brokers, for `bootstrap.servers`. Empty if there are none.
#[track_caller]
pub fn bootstrap_servers() -> String {
    RunState::with(|run| run.setup.bootstrap_servers.clone())
}

/// The ZooKeeper connect string. Empty if there is no ZooKeeper.
#[track_caller]
pub fn zookeeper_connect() -> String {
    RunState::with(|run| run.setup.zookeeper_connect.clone())
}

/// The Kafka version whose clients the cluster expects, such as `3.9`.
pub fn kafka_version() -> String {
    RunState::with(|run| run.setup.kafka_version.clone())
}

/// The consumer groups of the scenario's own clients.
pub fn workload_groups() -> Vec<String> {
    RunState::with(|run| run.setup.workload_groups.clone())
}

/// Calls `access` with the run's one value of type `T`, which starts as `T::default()`.
///
/// Use it for what the test observes across guests, such as a history of operations, or to stand in
/// for a database. No fault affects it. A `static` or a captured `Arc` would instead carry state
/// from one seed to the next.
///
/// # Panics
/// Outside a run, or if `access` asks for the same type again.
#[track_caller]
pub fn shared<T: Default + 'static, R>(access: impl FnOnce(&mut T) -> R) -> R {
    let id = TypeId::of::<T>();
    let existing = RunState::with(|run| run.shared.borrow().get(&id).cloned());
    let value = existing.unwrap_or_else(|| Rc::new(RefCell::new(T::default())));
    RunState::with(|run| run.shared.borrow_mut().insert(id, value.clone()));

    if let Some(process) = ProcessId::try_current() {
        let place = Location::caller();
        process.with(|process| {
            journal::add(&process.guest, format_args!("calls `shared` at {place}"));
        });
        // A test may be waiting for this change.
        RunState::with(RunState::wake_executor);
    }
    let cell: &RefCell<T> = value.downcast_ref().expect("the key is the type's id");
    let Ok(mut value) = cell.try_borrow_mut() else {
        panic!("`shared` was called again for {} inside its closure", type_name::<T>());
    };
    access(&mut value)
}

/// Fails the run unless `condition` is true. Unlike a panic, this cannot be caught.
///
/// # Panics
/// If the condition is false outside a run.
#[track_caller]
pub fn always(condition: bool, property: &str) {
    if condition {
        return;
    }
    assert!(RunState::try_with(|_| ()).is_some(), "violated `{property}`");
    let process = ProcessId::try_current();
    let subject = if process.is_some() { "" } else { "the test " };
    let place = Location::caller().to_string();
    fail(process, &place, &format!("{subject}violated `{property}` ({place})"));
}

/// Marks a coverage point as reached. With `.expect(sometimes(point))`, the test fails unless some
/// seed gets here. Does nothing outside a run.
pub fn reached(point: &'static str) {
    if RunState::try_with(|_| ()).is_some() {
        emit(ProcessId::try_current(), GuestEvent::Reached(point));
    }
}
