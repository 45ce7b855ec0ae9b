//! Guest programs: user-supplied async code that runs as a node in the simulated network.

use std::io;
use std::rc::Rc;
use std::sync::Arc;

use cluster::{Broker, Cluster};
use guest::{
    GuestDriver, GuestFuture, GuestMachine, GuestNetwork, GuestProgram, GuestRuntime, GuestStream,
};
use history::NodeEvent;
use machine::Instant;
use runner::deploy::{GuestHandler, Node};
use runner::guests::{GuestExecutor, GuestNodes, GuestRun};
use world::{NodeId, World};

/// Gives a guest program access to the simulated network.
#[derive(Clone, Debug)]
pub struct Net {
    network: GuestNetwork,
    brokers: Arc<[String]>,
    zookeeper: Arc<str>,
}

impl Net {
    /// Connects to `host:port`, using the cluster's host names. The connection is subject to
    /// simulated latency, network partitions and packet loss.
    ///
    /// # Errors
    /// The same errors as a real socket: connection refused, unknown host, timeout, reset.
    pub async fn connect(&self, address: &str) -> io::Result<GuestStream> {
        self.network.connect(address).await
    }

    /// The addresses of all brokers, for `bootstrap.servers`.
    pub fn brokers(&self) -> &[String] {
        &self.brokers
    }

    /// The ZooKeeper connection string.
    pub fn zookeeper(&self) -> &str {
        &self.zookeeper
    }

    /// Adds a line to the run's timeline.
    pub fn log(&self, message: impl Into<String>) {
        self.network.log(message);
    }
}

/// The return type of a guest program. A program that returns `()` may run until the scenario ends.
/// A program that returns a `Result` must finish before then, or the run is inconclusive.
pub trait GuestOutcome: Send + 'static {
    /// The program's error type.
    type Error: std::fmt::Display;

    /// Whether the program must finish before the scenario ends.
    const IS_AWAITED: bool;

    /// `Ok` if the program succeeded, otherwise the reason for its failure.
    fn outcome(self) -> Result<(), Self::Error>;
}

impl GuestOutcome for () {
    type Error = std::convert::Infallible;

    const IS_AWAITED: bool = false;

    fn outcome(self) -> Result<(), Self::Error> {
        Ok(())
    }
}

impl<E: std::fmt::Display + Send + 'static> GuestOutcome for Result<(), E> {
    type Error = E;

    const IS_AWAITED: bool = true;

    fn outcome(self) -> Result<(), Self::Error> {
        self
    }
}

/// A guest program that is not yet bound to a cluster.
#[derive(Clone)]
pub(crate) struct GuestSpec {
    pub(crate) name: String,
    program: Arc<dyn Fn(Net) -> GuestFuture + Send + Sync>,
    is_awaited: bool,
}

impl std::fmt::Debug for GuestSpec {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("GuestSpec").field("name", &self.name).finish_non_exhaustive()
    }
}

impl GuestSpec {
    pub(crate) fn new<F, L>(name: &str, program: F) -> Self
    where
        F: Fn(Net) -> L + Send + Sync + 'static,
        L: Future<Output: GuestOutcome> + Send + 'static,
    {
        let program = Arc::new(move |net: Net| {
            let running = program(net);
            let outcome = async move { running.await.outcome().map_err(|error| error.to_string()) };
            Box::pin(outcome) as GuestFuture
        });
        Self { name: name.to_owned(), program, is_awaited: L::Output::IS_AWAITED }
    }

    fn on_cluster(&self, cluster: &Cluster) -> GuestProgram {
        let brokers: Arc<[String]> = cluster.brokers.iter().map(Broker::client_address).collect();
        let zookeeper: Arc<str> = cluster.connect_string.as_str().into();
        let program = self.program.clone();
        Arc::new(move |network| {
            program(Net { network, brokers: brokers.clone(), zookeeper: zookeeper.clone() })
        })
    }
}

/// Adds the guests to a run, and returns their executor if there are any.
pub(crate) fn add_guests(
    guests: &[GuestSpec],
    cluster: &Cluster,
    seed: u64,
    nodes: &mut GuestNodes<'_>,
) -> Option<Box<dyn GuestExecutor>> {
    if guests.is_empty() {
        return None;
    }
    let mut runtime = GuestRuntime::new(seed);
    for guest in guests {
        runtime.add_guest(guest.on_cluster(cluster), |machine| {
            nodes.add(&guest.name, guest.is_awaited, handler(machine))
        });
    }
    Some(Box::new(Madsim(runtime)))
}

fn handler(machine: GuestMachine) -> GuestHandler {
    // Clones of `machine` share their state.
    Rc::new(move |input, cx| machine.clone().handle(input, cx, NodeEvent::Guest))
}

struct Madsim(GuestRuntime);

impl GuestExecutor for Madsim {
    fn run(&mut self, run: &mut GuestRun<'_>) {
        self.0.run(&mut GuestRunDriver(run));
    }
}

struct GuestRunDriver<'d, 'r>(&'d mut GuestRun<'r>);

impl GuestDriver for GuestRunDriver<'_, '_> {
    type Node = Node;

    fn world(&mut self) -> &mut World<Node> {
        self.0.world()
    }

    fn next_at(&self) -> Option<Instant> {
        Some(self.0.next_at())
    }

    fn run_until(&mut self, until: Instant) -> bool {
        self.0.run_until(until)
    }

    fn guest_exited(&mut self, guest: NodeId, result: Result<(), String>) {
        self.0.guest_exited(guest, result);
    }
}
