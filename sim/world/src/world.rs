//! The simulation and the state machines of its nodes: steps, faults and queries.

use std::sync::Arc;

use bytes::Bytes;
use machine::{Conn, Context, Duration, Input, Instant, JvmFault, Machine, WallTime};

use crate::disk::RevertedFile;
use crate::event_queue::NodeInput;
use crate::node::Node;
use crate::node_context::NodeContext;
use crate::panics;
use crate::tcp::ProcessExit;
use crate::world_state::WorldState;

pub use crate::clock::CALENDAR_START;
pub use crate::fault::{ClockFault, ConnectionFilter, DiskFault, Fault, HostId, NodeId};
pub use crate::hardware::Hardware;
pub use crate::network::HostSpec;
pub use crate::node::ProcessStart;
pub use crate::step::{Output, Step};

type MachineFactory<M> = Box<dyn Fn(&ProcessStart) -> M>;

/// A simulation whose nodes are state machines of one type (an enum, if there are several kinds).
pub struct World<M: Machine> {
    state: WorldState,
    machines: Vec<Option<M>>,
    factories: Vec<MachineFactory<M>>,
    step: Step<M::Event>,
}

impl<M: Machine> World<M> {
    /// An empty world.
    pub fn new(seed: u64) -> Self {
        panics::install_hook();
        let step = Step {
            id: 0,
            at: Instant::ZERO,
            node: NodeId(0),
            incarnation: 0,
            input: Input::Woke,
            outputs: Vec::new(),
            events: Vec::new(),
            cause: None,
            panicked: None,
        };
        let state = WorldState::new(seed);
        Self { state, machines: Vec::new(), factories: Vec::new(), step }
    }

    /// Stops recording inputs and outputs in steps, except for exits. The fingerprint still
    /// includes them.
    pub fn record_only_exits(&mut self) {
        self.state.records_io = false;
    }

    /// Tells the machines that their metrics will be scraped. This does not affect the fingerprint.
    pub fn enable_monitoring(&mut self) {
        self.state.is_monitored = true;
    }

    /// Sets the link and disk speeds for hosts and nodes that are added later.
    pub fn set_hardware(&mut self, hardware: Hardware) {
        self.state.hardware = hardware;
        self.state.tcp.network.link_speed = hardware.link_speed;
        self.state.tcp.network.host_speed = hardware.host_speed;
    }

    /// Adds a host, powered on.
    pub fn add_host(&mut self, spec: HostSpec) -> HostId {
        self.state.tcp.network.add_host(spec)
    }

    /// Publishes a port of `to` on `host`, as Docker does. Connections to `port` on `host`, under
    /// any of its names, go to `to_port` on `to`.
    pub fn forward_port(&mut self, host: HostId, port: u16, to: HostId, to_port: u16) {
        self.state.tcp.network.forward_port(host.0, port, to.0, to_port);
    }

    /// Lets `host` use a loopback port of `to`, as if they were the same host.
    pub fn forward_to_loopback(&mut self, host: HostId, port: u16, to: HostId) {
        self.state.tcp.network.forward_to_loopback(host.0, port, to.0);
    }

    /// Adds a node without starting it (see [`Fault::Boot`]). `make` creates the machine for each
    /// process. The name seeds the node's random streams, so it should be unique.
    ///
    /// # Panics
    /// If the host does not exist.
    pub fn add_node(
        &mut self,
        name: &str,
        host: HostId,
        make: impl Fn(&ProcessStart) -> M + 'static,
    ) -> NodeId {
        let WorldState { tcp, nodes, seed, hardware, recent_chunks, .. } = &mut self.state;
        assert!((host.0 as usize) < tcp.network.hosts.len(), "the host must be added first");
        let id = nodes.len() as u32;
        let mut node = Node::new(*seed, id, name, host.0);
        node.disks.root.set_hardware(*hardware);
        node.disks.root.recent_chunks = recent_chunks.clone();
        nodes.push(node);
        tcp.add_node();
        self.machines.push(None);
        self.factories.push(Box::new(make));
        NodeId(id)
    }

    /// Sets the range of a node's process startup time, which is uniformly distributed. A process
    /// receives its first input after that time.
    pub fn set_start_time(&mut self, node: NodeId, shortest: Duration, longest: Duration) {
        self.set_first_start_time(node, shortest, longest);
        let node = &mut self.state.nodes[node.0 as usize];
        node.start_time = node.first_start_time;
    }

    /// Overrides the startup time for the node's first process.
    pub fn set_first_start_time(&mut self, node: NodeId, shortest: Duration, longest: Duration) {
        let range = (shortest.as_micros(), longest.as_micros().max(shortest.as_micros()));
        self.state.nodes[node.0 as usize].first_start_time = range;
    }

    /// Lets a node keep sending after its peer has called [`Context::shutdown`], which it receives
    /// as empty bytes. Other nodes close such a connection, as Kafka and ZooKeeper do.
    pub fn allow_half_close(&mut self, node: NodeId) {
        self.state.tcp.half_closing_nodes.push(node.0);
    }

    /// Makes a missing sync fail on every seed: a power loss keeps the node's directory operations
    /// and truncations, and discards all unsynced data. With torn tails, it keeps the file that was
    /// written last.
    pub fn assume_worst_power_loss(&mut self, node: NodeId) {
        let disks = self.state.nodes[node.0 as usize].disks.all_mut();
        disks.for_each(|disk| disk.assume_worst_power_loss());
    }

    /// Limits each of a node's disks to `size` bytes. Disks are unlimited by default.
    pub fn set_disk_size(&mut self, node: NodeId, size: u64) {
        self.state.nodes[node.0 as usize].disks.all_mut().for_each(|disk| disk.set_size(size));
    }

    /// Gives a node another disk for everything in `directory`, unless that directory exists. The
    /// node must be down.
    pub fn mount_disk(&mut self, node: NodeId, directory: &str) {
        let node = &mut self.state.nodes[node.0 as usize];
        assert!(!node.is_running, "disks are mounted before a process starts");
        node.disks.mount(self.state.seed, &node.name, directory);
    }

    /// Handles the next input, however far in the future it is. Returns `None` if nothing is
    /// scheduled.
    pub fn step(&mut self) -> Option<&Step<M::Event>> {
        self.step_until(Instant::NEVER)
    }

    /// Handles exactly one input on one node, if any is due by `limit` (inclusive).
    pub fn step_until(&mut self, limit: Instant) -> Option<&Step<M::Event>> {
        let due = self.state.next_input(limit.as_micros())?;
        self.handle(due);
        Some(&self.step)
    }

    /// Takes the events of the last step, so that the caller can read them while modifying the
    /// world.
    pub fn take_events(&mut self) -> Vec<M::Event> {
        std::mem::take(&mut self.step.events)
    }

    /// Gives back the vector from [`Self::take_events`], so that its memory is reused.
    #[inline]
    pub fn recycle_events(&mut self, events: Vec<M::Event>) {
        // The replaced vector is empty and owns no memory.
        std::mem::forget(std::mem::replace(&mut self.step.events, events));
    }

    /// Advances the world's time to `at`.
    ///
    /// # Panics
    /// If `at` is in the past, or an input is due before it. Call [`Self::step_until`] until it
    /// returns `None` first.
    pub fn advance_to(&mut self, at: Instant) {
        assert!(at >= self.now(), "the world time is already past {at}");
        let missed = self.state.next_input(at.as_micros());
        assert!(missed.is_none(), "an input is due before {at}");
        self.state.queue.advance_to(at.as_micros());
    }

    #[inline(always)]
    fn handle(&mut self, due: NodeInput) {
        let Self { state, machines, step, .. } = self;
        let NodeInput { node, input, cause } = due;
        state.steps += 1;
        state.queue.step = state.steps;
        let now = state.queue.now();
        step.id = state.steps;
        step.at = Instant::from_micros(now);
        step.node = NodeId(node);
        step.incarnation = state.nodes[node as usize].incarnation;
        step.cause = (cause != 0).then_some(cause);
        step.panicked = None;
        step.events.clear();
        state.fingerprint.pair(now, u64::from(node) << 40 | step.incarnation);
        state.fingerprint.input(&input);
        if state.records_io {
            step.input = input.clone();
        }
        let machine = machines[node as usize].as_mut().expect("only running nodes have inputs");
        let result = panics::catch_panic(|| {
            let mut environment = NodeContext { state, id: node };
            let mut emit = |event| step.events.push(event);
            machine.handle(input, &mut Context::new(&mut environment, &mut emit));
            machine.wake_at()
        });
        match result {
            Ok(_) if self.state.nodes[node as usize].exit.is_some() => {
                self.terminate(node, ProcessExit::Exited);
            }
            Ok(wake_at) => self.state.step_done(node, wake_at),
            Err(panic) => {
                self.step.panicked = Some(panic);
                self.state.fingerprint.tag(99);
                self.terminate(node, ProcessExit::Killed);
            }
        }
        self.state.fingerprint.fold_if_long();
        self.state.queue.step = 0;
        if !self.step.outputs.is_empty() || !self.state.outputs.is_empty() {
            self.step.outputs.clear();
            std::mem::swap(&mut self.step.outputs, &mut self.state.outputs);
        }
    }

    #[cold]
    fn terminate(&mut self, node: u32, exit: ProcessExit) {
        self.state.end_process(node, exit);
        self.machines[node as usize] = None;
    }

    /// Applies a fault immediately. A fault with no effect, such as killing a dead process, is
    /// still included in the fingerprint.
    pub fn apply(&mut self, fault: &Fault) {
        self.state.fingerprint_fault(fault);
        match fault {
            Fault::Boot { node } | Fault::Restart { node } => {
                if !self.node(*node).is_running {
                    let start = self.state.start_process(node.0);
                    let machine = (self.factories[node.0 as usize])(&start);
                    self.machines[node.0 as usize] = Some(machine);
                }
            }
            Fault::Kill { node } => {
                if self.node(*node).is_running {
                    self.terminate(node.0, ProcessExit::Killed);
                }
            }
            Fault::PowerLoss { host } => {
                for node in self.nodes() {
                    if self.host_of(node) == *host && self.node(node).is_running {
                        self.terminate(node.0, ProcessExit::PowerLoss);
                    }
                }
                self.state.power_off(host.0);
            }
            other => self.state.apply_fault(other),
        }
    }

    /// The machine of a running node, for a change from outside the simulation. Call
    /// [`Self::wake`] afterwards.
    pub fn machine_mut(&mut self, node: NodeId) -> Option<&mut M> {
        self.machines[node.0 as usize].as_mut()
    }

    /// Wakes a node immediately, regardless of its timer. Use this when something outside the
    /// simulation has changed.
    pub fn wake(&mut self, node: NodeId) {
        self.state.nodes[node.0 as usize].force_wake(&mut self.state.queue);
    }

    /// Like [`Self::wake`], but executes the step at once, ahead of the node's queued inputs.
    ///
    /// # Panics
    /// If the node is down.
    #[cold]
    pub fn wake_now(&mut self, node: NodeId) -> &Step<M::Event> {
        self.handle(NodeInput { node: node.0, input: Input::Woke, cause: 0 });
        &self.step
    }
}

/// Read-only queries for observers.
impl<M: Machine> World<M> {
    fn node(&self, node: NodeId) -> &Node {
        &self.state.nodes[node.0 as usize]
    }

    /// The current world time.
    pub fn now(&self) -> Instant {
        Instant::from_micros(self.state.queue.now())
    }

    /// The time of the next scheduled event. The event may not be a node input, so step with
    /// [`Self::step_until`].
    pub fn next_at(&self) -> Option<Instant> {
        self.state.queue.next_at().map(Instant::from_micros)
    }

    /// A hash of everything that has happened. The same seed, machines and faults give the same
    /// fingerprint on every platform.
    pub fn fingerprint(&self) -> u64 {
        self.state.fingerprint.value()
    }

    /// The number of inputs handled so far.
    pub fn step_count(&self) -> u64 {
        self.state.steps
    }

    /// The machine of a running node.
    pub fn machine(&self, node: NodeId) -> Option<&M> {
        self.machines[node.0 as usize].as_ref()
    }

    /// Whether [`Self::apply`] would have any effect now. For example, killing a dead process or
    /// healing a working link has none.
    pub fn would_change(&self, fault: &Fault) -> bool {
        self.state.would_change(fault)
    }

    /// The addresses to which a node has been unable to connect for at least a second, each with
    /// the latest reason. [`machine::CloseReason::TimedOut`] stands for a SYN without a response so
    /// far. An address is returned again only after a connection to it has succeeded, or after a
    /// restart.
    pub fn take_connect_failures(&mut self) -> Vec<(NodeId, Arc<str>, machine::CloseReason)> {
        let failures = self.state.tcp.connect_failures.take_new().into_iter();
        failures.map(|(node, address, reason)| (NodeId(node), address, reason)).collect()
    }

    /// The addresses to which a node has been unable to connect for at least a second, each with
    /// the reason and the time of the latest failure.
    pub fn connect_failures_of(
        &self,
        node: NodeId,
    ) -> impl Iterator<Item = (&str, machine::CloseReason, Instant)> {
        let failures = self.state.tcp.connect_failures.of(node.0);
        failures.map(|(address, reason, at)| (address, reason, Instant::from_micros(at)))
    }

    /// The host and port to which `address` leads from a node; `None` if the name is unknown there.
    pub fn destination(&self, from: NodeId, address: &str) -> Option<(HostId, u16)> {
        let (host, _, port) = self.state.tcp.network.resolve(self.host_of(from).0, address)?;
        Some((HostId(host), port))
    }

    /// Whether DNS tells a node the host of `address` now.
    pub fn can_look_up(&self, from: NodeId, address: &str) -> bool {
        self.state.tcp.network.can_look_up(self.host_of(from).0, address)
    }

    /// Whether a node's process is running and not paused.
    pub fn is_up(&self, node: NodeId) -> bool {
        self.node(node).is_up()
    }

    /// The number of a node's current or last process; 0 before the first.
    pub fn incarnation(&self, node: NodeId) -> u64 {
        self.node(node).incarnation
    }

    /// The exit code and reason, if the node's last process called `exit`.
    pub fn exit_of(&self, node: NodeId) -> Option<(i32, &str)> {
        self.node(node).exit.as_ref().map(|(code, reason)| (*code, &**reason))
    }

    /// All nodes.
    pub fn nodes(&self) -> impl Iterator<Item = NodeId> + use<M> {
        (0..self.machines.len() as u32).map(NodeId)
    }

    /// A node's name.
    pub fn name_of(&self, node: NodeId) -> &str {
        &self.node(node).name
    }

    /// The host a node runs on.
    pub fn host_of(&self, node: NodeId) -> HostId {
        HostId(self.node(node).host)
    }

    /// All hosts.
    pub fn hosts(&self) -> impl Iterator<Item = HostId> + use<M> {
        (0..self.state.tcp.network.hosts.len() as u32).map(HostId)
    }

    /// A host's name.
    pub fn host_name(&self, host: HostId) -> &str {
        &self.state.tcp.network.hosts[host.0 as usize].name
    }

    /// Whether packets from `a` currently reach `b`: both hosts have power and share a network, and
    /// the link is not partitioned.
    pub fn reachable(&self, a: HostId, b: HostId) -> bool {
        let net = &self.state.tcp.network;
        net.hosts[a.0 as usize].powered && net.can_deliver(a.0, b.0) && net.share_network(a.0, b.0)
    }

    /// Whether this is a [`Fault::Filter`] that has not affected any connection so far.
    pub fn is_unused_filter(&self, fault: &Fault) -> bool {
        let Fault::Filter { from, to, filter, .. } = fault else { return false };
        !self.state.tcp.network.used_filters.contains(&(from.0, to.0, *filter))
    }

    /// Whether the fault that was switched on at `from` has affected any process of the node.
    pub fn was_injected(&self, node: NodeId, fault: JvmFault, from: Instant) -> bool {
        self.node(node).jvm_faults.was_injected(fault, from.as_micros())
    }

    /// Resolves `address` (`host:port`) as seen from the host `from`. Returns `None` if the name is
    /// unknown there.
    pub fn resolve(&self, from: HostId, address: &str) -> Option<(HostId, u16)> {
        let (host, _, port) = self.state.tcp.network.resolve(from.0, address)?;
        Some((HostId(host), port))
    }

    /// Whether the link from `a` to `b` is healthy: it is not held, latency is at most half a
    /// second, and packet loss is at most one in a thousand.
    pub fn has_good_link(&self, a: HostId, b: HostId) -> bool {
        self.reachable(a, b) && self.state.tcp.network.is_healthy(a.0, b.0)
    }

    /// When the oldest data that is in flight on a link was sent.
    pub fn in_flight_since(&self, from: HostId, to: HostId) -> Option<Instant> {
        self.state.tcp.in_flight_since(from.0, to.0).map(Instant::from_micros)
    }

    /// Whether `from` is using a stale address for `to`, because the name is still cached or a
    /// connection attempt to that address is still pending.
    pub fn has_old_address(&self, from: NodeId, to: NodeId) -> bool {
        let tcp = &self.state.tcp;
        let host = self.node(to).host;
        tcp.network.hosts[host as usize].address_known_from > 0
            && (tcp.network.leads_to_old_address(
                self.node(from).host,
                host,
                self.state.queue.now(),
            ) || tcp.is_connecting_to_old_address(from.0, host))
    }

    /// The node listening on `address`, as resolved by `from`, and the name of its listener.
    pub fn listener_at(&self, from: NodeId, address: &str) -> Option<(NodeId, &'static str)> {
        let network = &self.state.tcp.network;
        let (host, interface, port) = network.resolve(self.host_of(from).0, address)?;
        network.listener(host, interface, port).map(|(node, name)| (NodeId(node), name))
    }

    /// For a connection that `node` accepted, returns the node that opened it and that node's
    /// handle for it.
    pub fn peer_of(&self, node: NodeId, conn: Conn) -> Option<(NodeId, Conn)> {
        self.state.tcp.peer_of(node.0, conn).map(|(peer, conn)| (NodeId(peer), conn))
    }

    /// Whether a connection between two nodes is still waiting to retransmit data lost in a network
    /// partition.
    pub fn is_retransmitting(&self, a: NodeId, b: NodeId) -> bool {
        self.state.tcp.is_retransmitting(a.0, b.0)
    }

    /// Whether a node is up, its disks work, and neither its CPU nor its network card is
    /// overloaded.
    pub fn is_healthy(&self, node: NodeId) -> bool {
        self.is_responsive(node) && self.node(node).disks.all().all(|disk| disk.is_healthy())
    }

    /// Like [`Self::is_healthy`], but ignores all disks except the one that holds `path`.
    pub fn is_healthy_at(&self, node: NodeId, path: &str) -> bool {
        self.is_responsive(node) && self.node(node).disks.at(path).is_healthy()
    }

    fn is_responsive(&self, node: NodeId) -> bool {
        self.node(node).is_responsive() && !self.has_saturated_network(node)
    }

    /// Whether the network card of a node's host has a long queue in either direction.
    pub fn has_saturated_network(&self, node: NodeId) -> bool {
        let card = &self.state.tcp.network.hosts[self.node(node).host as usize].card;
        card.as_ref().is_some_and(|card| card.is_congested(self.state.queue.now()))
    }

    /// Whether a node's own data has filled a disk. [`crate::DiskFault::Full`] does not count.
    pub fn has_full_disk(&self, node: NodeId) -> bool {
        self.node(node).disks.all().any(|disk| disk.is_full())
    }

    /// Whether any of a node's disks is stalled.
    pub fn has_stalled_disk(&self, node: NodeId) -> bool {
        self.node(node).disks.all().any(|disk| disk.is_stalled())
    }

    /// Whether the disk that holds `path` is stalled.
    pub fn has_stalled_disk_at(&self, node: NodeId, path: &str) -> bool {
        self.node(node).disks.at(path).is_stalled()
    }

    /// Whether a node's disks are neither stalled nor failing.
    pub fn has_working_disk(&self, node: NodeId) -> bool {
        self.node(node).disks.all().all(|disk| disk.works())
    }

    /// A node's monotonic clock.
    pub fn clock_of(&self, node: NodeId) -> Instant {
        self.node(node).clock.now(self.state.queue.now())
    }

    /// The length of the file's prefix that is guaranteed to survive power loss, taking ignored
    /// syncs into account. `None` if even its directory entry may be lost.
    pub fn durable_len(&self, node: NodeId, path: &str) -> Option<u64> {
        self.node(node).disks.at(path).durable_len(path)
    }

    /// Whether power loss could shorten this file. False if there is no such file.
    pub fn has_unsynced_data(&self, node: NodeId, path: &str) -> bool {
        self.node(node).disks.at(path).has_unsynced_data(path)
    }

    /// A node's wall clock.
    pub fn wall_time_of(&self, node: NodeId) -> WallTime {
        self.node(node).clock.wall_time(self.now().as_micros())
    }

    /// Returns what power losses have changed on a node's disks, and forgets it.
    pub fn take_reverted_files(&mut self, node: NodeId) -> Vec<RevertedFile> {
        let disks = self.state.nodes[node.0 as usize].disks.all_mut();
        disks.flat_map(|disk| std::mem::take(&mut disk.reverted)).collect()
    }

    /// A file's bytes as its machine would read them now.
    pub fn file(&self, node: NodeId, path: &str) -> Option<Bytes> {
        self.node(node).disks.at(path).read(path, 0, usize::MAX).ok()
    }

    /// The paths and lengths of a node's files, as its machine sees them.
    pub fn files(&self, node: NodeId) -> impl Iterator<Item = (&str, u64)> {
        self.node(node).disks.all().flat_map(|disk| disk.files())
    }
}
