//! The interface between a run and its guests: a test's own async programs.
//!
//! Both sides are trait objects, so that the runner compiles identically with and without madsim.

use core::net::Ipv4Addr;

use machine::{Context, Input, Instant, Level};
use serde::Serialize;

use crate::NodeId;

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

    /// Records an event at the current time.
    fn on_event(&mut self, node: NodeId, event: GuestEvent);
}
