//! The state of this thread's run, and the functions through which guests read and report it.

use std::any::Any;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::panic::Location;
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};

use machine::Instant;
use world::NodeId;
use world::guests::{AwaitedPoint, GuestEvent, GuestSetup, UsedTopic};

use crate::journal::{self, Entry};
use crate::process::{Process, ProcessId};
use crate::watchdog::Progress;

thread_local! {
    static RUN: RefCell<Option<Box<RunState>>> = const { RefCell::new(None) };
}

pub(crate) struct RunState {
    pub setup: GuestSetup,
    pub progress: Arc<Progress>,
    pub now: Cell<Instant>,
    /// The process whose turn it is.
    pub current: Cell<Option<ProcessId>>,
    /// All processes so far. Those that have ended stay, because their handles may outlive them.
    pub processes: RefCell<Vec<Process>>,
    /// The events that the executor has not passed on yet.
    pub events: RefCell<Vec<(NodeId, GuestEvent)>>,
    /// The points for which steps still wait.
    pub awaited_points: RefCell<Vec<AwaitedPoint>>,
    /// `None` unless the run is being recorded.
    pub journal: RefCell<Option<Vec<Entry>>>,
    pub used_topics: RefCell<BTreeSet<UsedTopic>>,
    /// The topic of each consumer group.
    group_topics: RefCell<BTreeMap<String, String>>,
    /// A `Mutex` with the value of each [`crate::Shared`].
    pub shared: RefCell<BTreeMap<&'static str, Arc<dyn Any + Send + Sync>>>,
}

impl RunState {
    pub fn install(setup: GuestSetup, progress: Arc<Progress>) {
        let state = Box::new(Self {
            progress,
            now: Cell::new(Instant::ZERO),
            current: Cell::default(),
            processes: RefCell::default(),
            events: RefCell::default(),
            awaited_points: RefCell::new(setup.awaited_points.clone()),
            journal: RefCell::new(journal::IS_RECORDED.get().then(Vec::new)),
            used_topics: RefCell::default(),
            group_topics: RefCell::default(),
            shared: RefCell::default(),
            setup,
        });
        state.enter();
    }

    /// Makes this the state of the calling thread.
    pub fn enter(self: Box<Self>) {
        assert!(RUN.replace(Some(self)).is_none(), "each run with guests has its own thread");
    }

    /// Takes the state from the calling thread.
    pub fn leave() -> Box<Self> {
        RUN.take().expect("it is this thread's turn")
    }

    /// Returns `None` if this thread has no run, or is exiting.
    pub fn try_with<R>(read: impl FnOnce(&Self) -> R) -> Option<R> {
        RUN.try_with(|run| run.borrow().as_deref().map(read)).ok()?
    }

    #[track_caller]
    pub fn with<R>(read: impl FnOnce(&Self) -> R) -> R {
        Self::try_with(read).expect("call this from a guest, a `final_check` or `Scenario::drive`")
    }

    /// Calls `turn`, which runs the code of this process.
    pub fn as_process<R>(id: ProcessId, turn: impl FnOnce() -> R) -> R {
        Self::with(|run| {
            run.current.set(Some(id));
            run.progress.begin_turn(run.processes.borrow()[id.0].guest_index, run.now.get());
        });
        let result = turn();
        Self::with(|run| {
            run.current.set(None);
            run.progress.end_turn();
        });
        result
    }
}

/// Queues an event of a process, or of the test.
pub(crate) fn emit(process: Option<ProcessId>, event: GuestEvent) {
    match process {
        Some(process) => process.with(|process| process.emit(event)),
        // The test's own events name no node in any output, so any node will do.
        None => {
            RunState::with(|run| run.events.borrow_mut().push((run.setup.nodes[0].node, event)))
        }
    }
}

/// Fails the run. `what` follows the name of the guest, if there is one.
pub(crate) fn fail(process: Option<ProcessId>, reason: &str, what: &str) {
    match process {
        Some(process) => process.with(|process| process.fail(reason, what)),
        None => {
            emit(None, GuestEvent::Failed { reason: reason.to_owned(), message: what.to_owned() })
        }
    }
}

/// The world names listeners and coverage points with static strings. Each is leaked once.
pub(crate) fn intern(name: &str) -> &'static str {
    static NAMES: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());
    let mut names = NAMES.lock().expect("nothing panics under this lock");
    let name = names.get(name).copied().unwrap_or_else(|| name.to_owned().leak());
    names.insert(name);
    name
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
    Duration::from_micros(RunState::with(|run| run.now.get().as_micros()))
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

/// Records that the calling guest consumes a topic. Returns the topic that the first member of its
/// group consumes.
#[track_caller]
pub fn subscribe(topic: &str, group: Option<&str>) -> String {
    let subscription = UsedTopic { guest: name(), topic: topic.to_owned(), is_consumed: true };
    RunState::with(|run| {
        run.used_topics.borrow_mut().insert(subscription);
        let Some(group) = group else { return topic.to_owned() };
        run.group_topics.borrow_mut().entry(group.to_owned()).or_insert(topic.to_owned()).clone()
    })
}

/// Records that the calling guest has a producer for a topic.
#[track_caller]
pub fn produce_to(topic: &str) {
    let used = UsedTopic { guest: name(), topic: topic.to_owned(), is_consumed: false };
    RunState::with(|run| run.used_topics.borrow_mut().insert(used));
}

/// Fails the run unless `condition` is true. The report names the property.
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
/// seed gets here. A step with `.on(point)` fires before the guest's next call or wait. Does
/// nothing outside a run.
#[track_caller]
pub fn reached(point: &'static str) {
    let place = Location::caller();
    if let Some(process) = ProcessId::try_current() {
        process.with(|process| {
            process.note(|| format!("reaches `{point}`"), Some(place));
            if !process.pass(point) {
                process.emit(GuestEvent::Reached(point));
            }
        });
    } else if RunState::try_with(|_| ()).is_some() {
        emit(None, GuestEvent::Reached(point));
    }
}
