//! A test harness that runs closures as state machines, either in the simulator or on real sockets
//! and files. The nodes write to a shared log, and tests wait for specific lines.
//!
//! Each node runs on a host with the same name, and may listen on ports 1000 to 1002.

use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use live::{ExitCause, LiveCluster, NodeSpec, Options};
use machine::testing::TextEvent;
use machine::{Context, Input, Instant, Machine};
use world::{Fault, HostSpec, NodeId, World};

/// The seed used in both environments.
pub const SEED: u64 = 7;

const HOSTS: [&str; 3] = ["a", "b", "c"];

/// How long a test waits for a line in real time.
const TIMEOUT: Duration = Duration::from_secs(10);

pub type Cx<'a> = Context<'a, TextEvent>;

/// Log lines as `(node, line)` pairs.
type Lines = Vec<(String, String)>;

/// The log shared by all nodes.
#[derive(Clone, Default)]
struct Log(Arc<(Mutex<Lines>, Condvar)>);

impl Log {
    fn lines(&self) -> MutexGuard<'_, Lines> {
        self.0.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The state that a closure can access in addition to its context.
pub struct Node {
    name: String,
    log: Log,
    wake_at: Option<Instant>,
    /// The process number within the node, starting at 1.
    pub incarnation: u64,
}

impl Node {
    pub fn log(&self, line: impl Into<String>) {
        self.log.lines().push((self.name.clone(), line.into()));
        self.log.0.1.notify_all();
    }

    /// Requests a single wake-up after `millis` milliseconds.
    pub fn wake_in(&mut self, millis: u64, cx: &Cx<'_>) {
        self.wake_at = Some(cx.now() + machine::Duration::from_millis(millis));
    }
}

type Handler = Box<dyn FnMut(Input, &mut Cx<'_>, &mut Node)>;

/// A machine implemented by a closure.
struct ClosureMachine {
    handle: Handler,
    node: Node,
}

impl Machine for ClosureMachine {
    type Event = TextEvent;
    type View = ();

    fn handle(&mut self, input: Input, cx: &mut Cx<'_>) {
        if input == Input::Woke {
            // Machines may be woken early, but closures are only called once their deadline is due.
            let Some(_) = self.node.wake_at.take_if(|at| *at <= cx.now()) else { return };
        }
        (self.handle)(input, cx, &mut self.node);
    }

    fn wake_at(&self) -> Option<Instant> {
        self.node.wake_at
    }

    fn view(&self) {}
}

enum Environment {
    Simulated(Box<World<ClosureMachine>>),
    Live(Box<LiveCluster>, PathBuf),
}

pub struct Test {
    log: Log,
    environment: Environment,
}

impl Test {
    pub fn simulated() -> Self {
        let mut world = World::new(SEED);
        HOSTS.iter().for_each(|host| _ = world.add_host(HostSpec::simple(host)));
        Self { log: Log::default(), environment: Environment::Simulated(Box::new(world)) }
    }

    pub fn live() -> Self {
        static COUNT: AtomicU64 = AtomicU64::new(0);
        let count = COUNT.fetch_add(1, Ordering::Relaxed);
        let directory = PathBuf::from(env!("CARGO_TARGET_TMPDIR"))
            .join(format!("conformance-{}-{count}", std::process::id()));
        let mut cluster = LiveCluster::new(Options { seed: Some(SEED) });
        for host in HOSTS {
            for port in 1000..1003 {
                cluster.reserve_port(host, port).expect("a free port");
            }
        }
        Self { log: Log::default(), environment: Environment::Live(Box::new(cluster), directory) }
    }

    /// Adds and starts a node. Each of its processes starts with a fresh clone of `handle`.
    pub fn start(
        &mut self,
        name: &str,
        handle: impl FnMut(Input, &mut Cx<'_>, &mut Node) + Clone + Send + Sync + 'static,
    ) {
        let node = name.to_owned();
        let log = self.log.clone();
        let make = move |incarnation| {
            let node = Node { name: node.clone(), log: log.clone(), wake_at: None, incarnation };
            ClosureMachine { handle: Box::new(handle.clone()), node }
        };
        match &mut self.environment {
            Environment::Simulated(world) => {
                let mut hosts = world.hosts();
                let host = hosts.find(|host| world.host_name(*host) == name).expect("a known host");
                let node = world.add_node(name, host, move |start| make(start.incarnation));
                world.apply(&Fault::Boot { node });
            }
            Environment::Live(cluster, directory) => {
                let spec = NodeSpec::new(name, directory.join(name));
                cluster.start(spec, make).expect("the node starts");
            }
        }
    }

    /// Starts a node that connects to `b:1000`. `handle` receives all inputs but the first.
    pub fn start_client(
        &mut self,
        name: &str,
        mut handle: impl FnMut(Input, &mut Cx<'_>, &mut Node) + Clone + Send + Sync + 'static,
    ) {
        self.start(name, move |input, cx, me| match input {
            Input::Booted => _ = cx.connect("b:1000"),
            other => handle(other, cx, me),
        });
    }

    pub fn kill(&mut self, name: &str) {
        match &mut self.environment {
            Environment::Simulated(world) => {
                let node = find(world, name);
                assert!(world.is_up(node), "{name} was running");
                world.apply(&Fault::Kill { node });
            }
            Environment::Live(cluster, _) => {
                assert!(cluster.kill(name).is_some(), "{name} was running");
            }
        }
    }

    pub fn restart(&mut self, name: &str) {
        match &mut self.environment {
            Environment::Simulated(world) => {
                world.apply(&Fault::Restart { node: find(world, name) });
            }
            Environment::Live(cluster, _) => cluster.restart(name).expect("the node restarts"),
        }
    }

    /// Runs until `node` has logged `line`.
    pub fn wait(&mut self, node: &str, line: &str) {
        self.wait_times(node, line, 1);
    }

    /// Runs until `node` has logged `line` this many times in total.
    pub fn wait_times(&mut self, node: &str, line: &str, times: usize) {
        let is_done = |lines: &Vec<(String, String)>| {
            lines.iter().filter(|(of, logged)| of == node && logged == line).count() >= times
        };
        match &mut self.environment {
            Environment::Simulated(world) => {
                let limit = world.now() + machine::Duration::from_secs(60);
                while !is_done(&self.log.lines())
                    && let Some(step) = world.step_until(limit)
                {
                    assert_eq!(step.panicked, None, "node {:?}", step.node);
                }
            }
            Environment::Live(..) => {
                let waiting = |lines: &mut Vec<_>| !is_done(lines);
                drop(self.log.0.1.wait_timeout_while(self.log.lines(), TIMEOUT, waiting));
            }
        }
        let lines = self.log.lines();
        assert!(is_done(&lines), "{node} never logged `{line}`: {lines:#?}");
    }

    /// Returns all lines logged by `node`.
    pub fn lines(&self, node: &str) -> Vec<String> {
        let lines = self.log.lines();
        lines.iter().filter(|(of, _)| of == node).map(|(_, line)| line.clone()).collect()
    }
}

impl Drop for Test {
    fn drop(&mut self) {
        let Environment::Live(cluster, directory) = &mut self.environment else { return };
        let killed: Vec<_> = HOSTS.iter().filter_map(|name| cluster.kill(name)).collect();
        let others = std::iter::from_fn(|| cluster.wait_any_exit(Duration::ZERO));
        let panicked = killed.into_iter().chain(others);
        let panicked = panicked.filter(|exit| matches!(exit.cause, ExitCause::Panicked(_)));
        let panicked: Vec<_> = panicked.collect();
        // If this fails, the directory is left behind under `target`.
        let _ = std::fs::remove_dir_all(directory);
        assert!(std::thread::panicking() || panicked.is_empty(), "{panicked:?}");
    }
}

fn find(world: &World<ClosureMachine>, name: &str) -> NodeId {
    world.nodes().find(|node| world.name_of(*node) == name).expect("the node was added")
}
