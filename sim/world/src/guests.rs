//! The interface between a run and its guests: a test's own async programs.
//!
//! Both sides are trait objects, so that the runner compiles identically with and without madsim.

use core::net::Ipv4Addr;
use core::ops::Range;
use core::panic::Location;

use machine::{Context, Input, Instant, Level};
use serde::Serialize;

use crate::{NodeId, RevertedFile};

/// Something that a guest reports.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[allow(missing_docs, reason = "the variant docs describe the fields")]
pub enum GuestEvent {
    /// A log line.
    Logged {
        #[serde(skip)]
        level: Level,
        text: String,
    },
    /// The guest has reached a coverage point.
    Reached(&'static str),
    /// The guest's program has returned successfully.
    Finished,
    /// The run fails. Two failures with the same `reason` count as the same bug.
    Failed { reason: String, message: String },
}

/// The state machine of one process of a guest. The methods are those of [`machine::Machine`].
pub trait GuestProcess {
    /// Handles one input.
    fn handle(&mut self, input: Input, cx: &mut Context<'_, GuestEvent>);

    /// The earliest time at which the process needs [`Input::Woke`].
    fn wake_at(&self) -> Option<Instant>;
}

/// A guest's place in the simulated world.
#[derive(Clone, Debug)]
pub struct GuestNode {
    /// The name of the node and of its host.
    pub name: String,
    /// The node.
    pub node: NodeId,
    /// The host's address.
    pub ip: Ipv4Addr,
}

/// What guests know about their run.
#[derive(Clone, Debug, Default)]
pub struct GuestSetup {
    /// The seed of the run.
    pub seed: u64,
    /// All guests.
    pub nodes: Vec<GuestNode>,
    /// The brokers' addresses, separated by commas.
    pub bootstrap_servers: String,
    /// The ZooKeeper connect string.
    pub zookeeper_connect: String,
    /// The Kafka version whose clients the cluster expects, such as `3.9`.
    pub kafka_version: String,
    /// The consumer groups of the scenario's own clients.
    pub workload_groups: Vec<String>,
    /// Whether anything receives debug log lines.
    pub has_log: bool,
    /// The coverage points for which steps wait.
    pub awaited_points: Vec<AwaitedPoint>,
}

/// A coverage point for which a step waits.
#[derive(Clone, Debug)]
pub struct AwaitedPoint {
    /// The name of the point.
    pub name: String,
    /// The times at which the step would fire.
    pub times: Range<Instant>,
    /// The guest whose process the step ends at once, if there is one.
    pub crashes: Option<String>,
    /// The guest whose disk the step makes fail, if there is one.
    pub fails_disk_of: Option<String>,
}

/// The moment before or after a call of a guest, at which a step can fire.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CallPoint {
    /// Such as `server: after sync /log`.
    pub name: String,
    /// The name of the guest.
    pub guest: String,
    /// What the call does, such as `sync`.
    pub operation: &'static str,
    /// The call, or for a stream or an open file the call that created it.
    pub place: &'static Location<'static>,
    /// Whether the call has not begun yet.
    pub is_before: bool,
    /// Whether the call uses the disk. All others use the network.
    pub is_disk_call: bool,
    /// Whether these are the calls of a restarted process, of a kind that its first process made at
    /// most once.
    pub is_in_recovery: bool,
    /// A few of the times at which the guest got here, the most typical first.
    pub visits: Vec<Visit>,
}

/// One time at which a guest has reached a [`CallPoint`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Visit {
    /// The simulated time.
    pub at: Instant,
    /// The coverage point. It ends with a number, such as `(2)`, unless this is the first visit at
    /// this time.
    pub point: String,
    /// When the process made its oldest unsynced creation, truncation, rename or removal.
    pub unsynced_name_since: Option<Instant>,
    /// Before a disk call: when the process made its next one, and the point before that.
    pub next_disk_call: Option<(Instant, String)>,
}

/// A topic that a guest has consumed, or for which it has created a producer.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct UsedTopic {
    /// The name of the guest.
    pub guest: String,
    /// The name of the topic.
    pub topic: String,
    /// Whether the guest consumes it.
    pub is_consumed: bool,
}

/// The code of a scenario's guests.
pub trait GuestPrograms: Send + Sync {
    /// Whether there is a program with this name.
    fn contains(&self, name: &str) -> bool;

    /// Starts a run. Each run needs a new thread, because libraries keep random state in
    /// thread-local variables.
    fn begin(&self, setup: GuestSetup) -> Box<dyn GuestExecutor>;

    /// Creates a process of the named guest in this thread's run.
    fn new_process(&self, name: &str) -> Box<dyn GuestProcess>;
}

/// Executes the guests of one run. Only the executor knows their timers, so it controls the clock.
pub trait GuestExecutor {
    /// Alternates between the guests and the simulation until [`GuestRun::run_until`] returns
    /// `false`.
    fn run(&mut self, run: &mut dyn GuestRun);

    /// Reports the failures that show at the end of a complete run.
    fn finish(&mut self, run: &mut dyn GuestRun);

    /// Whether the guest has read the one clock that clock faults affect.
    fn has_read_wall_clock(&self, node: NodeId) -> bool;

    /// Whether any guest has used its simulated disk.
    fn has_used_disk(&self) -> bool;

    /// The topics of the guests' consumers and producers.
    fn used_topics(&self) -> Vec<UsedTopic>;
}

/// The executor's handle to a run.
pub trait GuestRun {
    /// The time of the next simulation event, or the time at which to stop if that is earlier.
    fn next_at(&self) -> Instant;

    /// Handles everything that is due by `until`. Returns whether the executor should continue.
    fn run_until(&mut self, until: Instant) -> bool;

    /// Whether the condition for which a test waits is true. It may read the state of guests.
    fn is_satisfied(&mut self) -> bool;

    /// See [`crate::World::wake`].
    fn wake(&mut self, node: NodeId);

    /// See [`crate::World::is_up`].
    fn is_up(&self, node: NodeId) -> bool;

    /// See [`crate::World::take_reverted_files`].
    fn take_reverted_files(&mut self, node: NodeId) -> Vec<RevertedFile>;

    /// Records an event at the current time.
    fn on_event(&mut self, node: NodeId, event: GuestEvent);
}
