//! Guest programs: async code of the user that runs as a node in the simulated network.

use std::io;
use std::sync::Arc;

use cluster::{Broker, Cluster};
use guest::{GuestFuture, GuestNetwork, GuestStream};
use runner::interactive::ScheduledGuest;

/// Gives a guest program access to the simulated network.
#[derive(Clone, Debug)]
pub struct Net {
    network: GuestNetwork,
    brokers: Arc<[String]>,
    zookeeper: Arc<str>,
}

impl Net {
    /// Connects to `host:port`, using the host names of the cluster. Latency, cuts and packet loss
    /// of the simulated network apply.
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

    /// The connect string of the ZooKeeper servers.
    pub fn zookeeper(&self) -> &str {
        &self.zookeeper
    }

    /// Adds a line to the run's timeline.
    pub fn log(&self, message: impl Into<String>) {
        self.network.log(message);
    }
}

/// The return type of a guest program: `()` if it may run until the end, or a `Result`. If the run
/// ends before the result is available, it is inconclusive.
pub trait GuestOutcome: Send + 'static {
    /// Whether the program must finish before the scenario ends.
    const IS_AWAITED: bool;

    /// `Ok` if the program succeeded, otherwise the reason for its failure.
    fn outcome(self) -> Result<(), String>;
}

impl GuestOutcome for () {
    const IS_AWAITED: bool = false;

    fn outcome(self) -> Result<(), String> {
        Ok(())
    }
}

impl<E: std::fmt::Display + Send + 'static> GuestOutcome for Result<(), E> {
    const IS_AWAITED: bool = true;

    fn outcome(self) -> Result<(), String> {
        self.map_err(|error| error.to_string())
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
            Box::pin(async move { running.await.outcome() }) as GuestFuture
        });
        Self { name: name.to_owned(), program, is_awaited: L::Output::IS_AWAITED }
    }

    pub(crate) fn on_cluster(&self, cluster: &Cluster) -> ScheduledGuest {
        let brokers: Arc<[String]> = cluster.brokers.iter().map(Broker::client_address).collect();
        let zookeeper: Arc<str> = cluster.connect_string.as_str().into();
        let program = self.program.clone();
        ScheduledGuest {
            name: self.name.clone(),
            program: Arc::new(move |network| {
                program(Net { network, brokers: brokers.clone(), zookeeper: zookeeper.clone() })
            }),
            is_awaited: self.is_awaited,
        }
    }
}
