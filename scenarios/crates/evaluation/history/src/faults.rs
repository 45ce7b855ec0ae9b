//! Records every fault in a run as a time interval on a node, with its kind and magnitude.

use machine::{Duration, Instant, JvmFault, SortedMap};
use world::{ClockFault, ConnectionFilter, DiskFault, Fault, HostId, NodeId};

/// A kind of fault on a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultKind {
    /// The node was killed or stopped. Ends when it restarts.
    Down,
    /// The node lost power. Ends when it restarts.
    PowerLoss,
    Paused,
    /// The node's packets to this host are dropped.
    Cut(HostId),
    /// The node's messages to this host are delayed until the fault ends.
    Held(HostId),
    /// Other nodes resolve the node's name to its previous address.
    OldAddress,
    /// The node's packets to this host have up to the given latency.
    Latency(HostId, Duration),
    /// The node's link to this host is lossy or has limited bandwidth.
    BadLink(HostId),
    /// Some of the connections that the node opens to this host fail.
    Filtered(HostId, ConnectionFilter),
    /// The node's disk syncs take up to the given time.
    SyncLatency(Duration),
    /// The time the node takes to handle each input, assuming a kilobyte of data.
    ServiceTime(Duration),
    Jvm(JvmFault),
    /// The node's disk ignores syncs, so they make nothing durable.
    IgnoredSyncs,
    /// The node's wall clock jumped forwards by this many microseconds.
    ClockJump(i64),
    /// The node's clocks run fast by this many parts per million.
    ClockDrift(i64),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FaultInterval {
    pub node: NodeId,
    pub kind: FaultKind,
    pub from: Instant,
    /// The end time, or [`Instant::NEVER`] while the fault is active.
    pub to: Instant,
}

#[derive(Clone, Debug, Default)]
pub struct Faults {
    /// The host of each node, indexed by node id.
    hosts: Vec<HostId>,
    /// ZooKeeper servers, controllers and brokers.
    cluster_nodes: Vec<NodeId>,
    active: Vec<FaultInterval>,
    ended: Vec<FaultInterval>,
    disk_errors: Vec<DiskErrors>,
    /// The sync latencies that faults have set, for one directory's disk or for all of a node.
    sync_latencies: SortedMap<(NodeId, Option<String>), Duration>,
}

/// An interval during which a disk's operations can fail or return corrupt data.
#[derive(Clone, Debug)]
struct DiskErrors {
    node: NodeId,
    /// `None` for all disks of the node.
    directory: Option<String>,
    /// The action that ends the interval, or `None` if only wiping the disk does.
    ended_by: Option<DiskFault>,
    /// The end time, or [`Instant::NEVER`] while the fault is active.
    to: Instant,
}

/// The minimum and maximum latency of a fault-free network link.
pub const DEFAULT_LINK_LATENCY: (Duration, Duration) =
    (Duration::from_micros(250), Duration::from_micros(750));

/// The minimum and maximum sync latency of a fault-free disk.
pub const DEFAULT_SYNC_LATENCY: (Duration, Duration) =
    (Duration::from_millis(1), Duration::from_millis(4));

impl Faults {
    /// Adds a node. Nodes must be added in id order.
    pub fn add_node(&mut self, node: NodeId, host: HostId) {
        assert_eq!(node.0 as usize, self.hosts.len(), "nodes are numbered from 0");
        self.hosts.push(host);
    }

    pub fn set_cluster_nodes(&mut self, nodes: Vec<NodeId>) {
        self.cluster_nodes = nodes;
    }

    /// The latest time from which a node has been unpaused for `duration` up to `end`.
    pub fn running_time_before(&self, node: NodeId, end: Instant, duration: Duration) -> Instant {
        let mut start = end - duration;
        for fault in self.ended.iter().rev() {
            if (fault.node, fault.kind) == (node, FaultKind::Paused)
                && (start..=end).contains(&fault.to)
            {
                start = start - fault.to.duration_since(fault.from);
            }
        }
        start
    }

    pub fn cluster_nodes(&self) -> &[NodeId] {
        &self.cluster_nodes
    }

    pub(super) fn nodes_on(&self, host: HostId) -> Vec<NodeId> {
        (0..)
            .map(NodeId)
            .zip(&self.hosts)
            .filter(|(_, on)| **on == host)
            .map(|(node, _)| node)
            .collect()
    }

    pub(super) fn apply(&mut self, now: Instant, fault: &Fault) {
        use FaultKind::*;
        self.note_disk_errors(now, fault);
        match *fault {
            Fault::Boot { node } | Fault::Restart { node } => {
                self.end(now, node, |kind| matches!(kind, Down | PowerLoss));
            }
            Fault::Kill { node } | Fault::Stop { node } => self.begin(now, node, Down),
            Fault::PowerLoss { host } => self.begin_on(now, host, PowerLoss),
            Fault::Pause { node } => self.begin(now, node, Paused),
            Fault::Resume { node } => self.end(now, node, |kind| kind == Paused),
            Fault::Cut { from, to } => self.begin_on(now, from, Cut(to)),
            Fault::NewAddress { host, cached_for } => {
                // The end is known in advance, so the interval is never in `active`.
                for node in self.nodes_on(host) {
                    let to = now + cached_for;
                    self.ended.push(FaultInterval { node, kind: OldAddress, from: now, to });
                }
            }
            Fault::Heal { from, to } => {
                self.end_on(now, from, |kind| kind == Cut(to) || kind == Held(to))
            }
            Fault::Hold { from, to } => self.begin_on(now, from, Held(to)),
            Fault::Release { from, to } => self.end_on(now, from, |kind| kind == Held(to)),
            Fault::HealAll => self.end_all(now, |fault| matches!(fault.kind, Cut(_) | Held(_))),
            Fault::Latency { from, to, high, .. } => {
                self.end_on(now, from, |kind| matches!(kind, Latency(peer, _) if peer == to));
                if high > DEFAULT_LINK_LATENCY.1 {
                    self.begin_on(now, from, Latency(to, high));
                }
            }
            Fault::Loss { from, to, per_million: 0 }
            | Fault::Bandwidth { from, to, bytes_per_second: 0 } => {
                self.end_on(now, from, |kind| kind == BadLink(to));
            }
            Fault::Loss { from, to, .. } | Fault::Bandwidth { from, to, .. } => {
                self.begin_on(now, from, BadLink(to));
            }
            Fault::Filter { from, to, filter, is_on: true } => {
                self.begin_on(now, from, Filtered(to, filter));
            }
            Fault::Filter { from, to, filter, is_on: false } => {
                self.end_on(now, from, |kind| kind == Filtered(to, filter));
            }
            Fault::Disk { node, fault: DiskFault::SyncLatency { high, .. } } => {
                self.sync_latencies.retain(|(on, _), _| *on != node);
                self.set_sync_latency(now, node, None, high);
            }
            Fault::DiskAt { node, ref directory, fault: DiskFault::SyncLatency { high, .. } } => {
                self.set_sync_latency(now, node, Some(directory.clone()), high);
            }
            Fault::Disk { node, fault: DiskFault::LyingSync(true) } => {
                self.begin(now, node, IgnoredSyncs);
            }
            Fault::Disk { node, fault: DiskFault::LyingSync(false) } => {
                self.end(now, node, |kind| kind == IgnoredSyncs);
            }
            Fault::ServiceTime { node, per_input, per_byte_nanos } => {
                self.end(now, node, |kind| matches!(kind, ServiceTime(_)));
                // Nanoseconds per byte equal microseconds per kilobyte.
                let time = per_input + Duration::from_micros(per_byte_nanos);
                if time > Duration::ZERO {
                    self.begin(now, node, ServiceTime(time));
                }
            }
            Fault::Jvm { node, fault, is_on: true } => self.begin(now, node, Jvm(fault)),
            Fault::Jvm { node, fault, is_on: false } => {
                self.end(now, node, |kind| kind == Jvm(fault));
            }
            Fault::Clock { node, change: ClockFault::Step { micros } } => {
                self.ended.push(FaultInterval {
                    node,
                    kind: ClockJump(micros),
                    from: now,
                    to: now,
                });
            }
            Fault::Clock { node, change: ClockFault::Drift { ppm } } => {
                self.end(now, node, |kind| matches!(kind, ClockDrift(_)));
                if ppm != 0 {
                    self.begin(now, node, ClockDrift(ppm));
                }
            }
            // Disk health is queried from the simulator, and lost data is tracked separately for
            // each log.
            Fault::Disk { .. }
            | Fault::DiskAt { .. }
            | Fault::Wipe { .. }
            | Fault::WipeAt { .. }
            | Fault::CorruptPacket { .. } => {}
        }
    }

    /// A node counts as being as slow as its slowest disk.
    fn set_sync_latency(
        &mut self,
        now: Instant,
        node: NodeId,
        directory: Option<String>,
        high: Duration,
    ) {
        self.sync_latencies.insert((node, directory), high);
        let of_node = self.sync_latencies.iter().filter(|((on, _), _)| *on == node);
        let highest = of_node.map(|(_, latency)| *latency).max().unwrap_or(high);
        self.end(now, node, |kind| matches!(kind, FaultKind::SyncLatency(_)));
        if highest > DEFAULT_SYNC_LATENCY.1 {
            self.begin(now, node, FaultKind::SyncLatency(highest));
        }
    }

    fn note_disk_errors(&mut self, now: Instant, fault: &Fault) {
        let (node, directory, fault) = match fault {
            Fault::Disk { node, fault } => (*node, None, Some(fault)),
            Fault::DiskAt { node, directory, fault } => {
                (*node, Some(directory.clone()), Some(fault))
            }
            Fault::Wipe { node } => (*node, None, None),
            _ => return,
        };
        for errors in self.disk_errors.iter_mut().filter(|errors| errors.node == node) {
            let is_covered = directory.is_none() || errors.directory == directory;
            if is_covered && errors.ended_by.as_ref() == fault {
                errors.to = errors.to.min(now);
            }
        }
        let ended_by = match fault {
            Some(DiskFault::Full { .. }) => Some(DiskFault::FreeSpace),
            Some(DiskFault::FailWrites | DiskFault::FailSyncs) => Some(DiskFault::Repair),
            Some(DiskFault::BitRot { .. }) => None,
            _ => return,
        };
        self.disk_errors.push(DiskErrors { node, directory, ended_by, to: Instant::NEVER });
    }

    /// Records that the node's own data has filled its disk.
    pub fn disk_filled(&mut self, now: Instant, node: NodeId) {
        self.disk_errors.push(DiskErrors { node, directory: None, ended_by: None, to: now });
    }

    /// Whether a fault that awaits its repair makes the node's writes or syncs fail.
    pub fn has_failing_disk(&self, node: NodeId) -> bool {
        let mut errors = self.disk_errors.iter().filter(|errors| errors.node == node);
        errors.any(|errors| errors.ended_by.is_some() && errors.to == Instant::NEVER)
    }

    /// Whether the node's disk has been full, failing or corrupt at any time since `since`.
    pub fn has_disk_errors_since(&self, node: NodeId, since: Instant) -> bool {
        self.disk_errors.iter().any(|errors| errors.node == node && since <= errors.to)
    }

    /// Ends any pause of the node, because its process has exited.
    pub(super) fn process_exited(&mut self, now: Instant, node: NodeId) {
        self.end(now, node, |kind| kind == FaultKind::Paused);
    }

    fn begin(&mut self, now: Instant, node: NodeId, kind: FaultKind) {
        if !self.active_on(node).any(|active| active == kind) {
            self.active.push(FaultInterval { node, kind, from: now, to: Instant::NEVER });
        }
    }

    fn begin_on(&mut self, now: Instant, host: HostId, kind: FaultKind) {
        for node in self.nodes_on(host) {
            self.begin(now, node, kind);
        }
    }

    fn end(&mut self, now: Instant, node: NodeId, ends: impl Fn(FaultKind) -> bool) {
        self.end_all(now, |fault| fault.node == node && ends(fault.kind));
    }

    fn end_on(&mut self, now: Instant, host: HostId, ends: impl Fn(FaultKind) -> bool) {
        let nodes = self.nodes_on(host);
        self.end_all(now, |fault| nodes.contains(&fault.node) && ends(fault.kind));
    }

    fn end_all(&mut self, now: Instant, ends: impl Fn(&FaultInterval) -> bool) {
        let ended = self.active.extract_if(.., |fault| ends(fault));
        self.ended.extend(ended.map(|fault| FaultInterval { to: now, ..fault }));
    }

    // -- queries

    /// The currently active faults.
    pub fn active(&self) -> impl Iterator<Item = &FaultInterval> {
        self.active.iter()
    }

    /// The currently active faults on a node.
    pub fn active_on(&self, node: NodeId) -> impl Iterator<Item = FaultKind> {
        self.active.iter().filter(move |fault| fault.node == node).map(|fault| fault.kind)
    }

    /// The faults that were active at any time between `from` and `to`.
    pub fn between(&self, from: Instant, to: Instant) -> impl Iterator<Item = &FaultInterval> {
        self.ended
            .iter()
            .chain(&self.active)
            .filter(move |fault| fault.from <= to && from <= fault.to)
    }

    fn on_node_between(
        &self,
        node: NodeId,
        from: Instant,
        to: Instant,
    ) -> impl Iterator<Item = &FaultInterval> {
        self.between(from, to).filter(move |fault| fault.node == node)
    }

    /// Whether a fault between `from` and `to` could have caused a request from a running `client`
    /// to one of `servers` to fail.
    pub(super) fn can_fail_request(
        &self,
        client: NodeId,
        servers: &[NodeId],
        from: Instant,
        to: Instant,
    ) -> bool {
        self.between(from, to).any(|fault| match fault.kind {
            _ if servers.contains(&fault.node) => true,
            FaultKind::Cut(host)
            | FaultKind::Held(host)
            | FaultKind::Latency(host, _)
            | FaultKind::BadLink(host)
            | FaultKind::Filtered(host, _) => fault.node == client || self.is_on(host, &[client]),
            FaultKind::Down | FaultKind::PowerLoss => false,
            _ => fault.node == client,
        })
    }

    /// Whether the node's disk ignored syncs at any time after both `from` and the last power loss
    /// before `now`.
    pub(super) fn has_ignored_syncs(&self, node: NodeId, from: Instant, now: Instant) -> bool {
        let mut since = from;
        for fault in self.on_node_between(node, Instant::ZERO, now) {
            if fault.kind == FaultKind::PowerLoss && fault.from < now {
                since = since.max(fault.from);
            }
        }
        self.on_node_between(node, Instant::ZERO, now)
            .any(|fault| fault.kind == FaultKind::IgnoredSyncs && fault.to > since)
    }

    /// The maximum amount that a node's wall clock can have gained or lost between `from` and `to`.
    pub fn clock_shift(&self, node: NodeId, from: Instant, to: Instant) -> Duration {
        let mut shift = Duration::ZERO;
        for fault in self.on_node_between(node, from, to) {
            shift = shift
                + match fault.kind {
                    FaultKind::ClockJump(micros) => Duration::from_micros(micros.unsigned_abs()),
                    FaultKind::ClockDrift(ppm) => {
                        let time = fault.to.min(to).duration_since(fault.from.max(from));
                        // Milliseconds times parts per million are nanoseconds.
                        let nanos = (time.as_millis() + 1).saturating_mul(ppm.unsigned_abs());
                        Duration::from_micros(nanos / 1_000)
                    }
                    _ => Duration::ZERO,
                };
        }
        shift
    }

    /// The most by which a timestamp's age can be overestimated and underestimated, if one of
    /// `clocks` assigned the timestamp at or after `from` and one of them computes its age by `to`.
    pub fn age_errors(&self, clocks: &[NodeId], from: Instant, to: Instant) -> AgeErrors {
        // A clock's offset is linear between faults, so its extremes are at, or just before, the
        // start or end of a fault.
        let changes = self.between(from, to).filter(|fault| clocks.contains(&fault.node));
        let mut times: Vec<_> = changes.flat_map(|fault| [fault.from, fault.to]).collect();
        times.extend(times.clone().iter().map(|at| *at - Duration::from_micros(1)));
        times.retain(|at| (from..=to).contains(at));
        times.extend([from, to]);
        times.sort();

        let (mut slowest, mut fastest) = (i64::MAX, i64::MIN);
        let (mut too_high, mut too_low) = (0, 0);
        for at in times {
            for node in clocks {
                let offset = self.clock_offset(*node, at);
                slowest = slowest.min(offset);
                fastest = fastest.max(offset);
            }

            // The timestamp may come from any clock at any time up to `at`.
            for node in clocks {
                let offset = self.clock_offset(*node, at);
                too_high = offset.saturating_sub(slowest).max(too_high);
                too_low = fastest.saturating_sub(offset).max(too_low);
            }
        }

        AgeErrors {
            too_high: Duration::from_micros(too_high.unsigned_abs()),
            too_low: Duration::from_micros(too_low.unsigned_abs()),
        }
    }

    /// How many microseconds ahead a node's wall clock is at time `at`.
    fn clock_offset(&self, node: NodeId, at: Instant) -> i64 {
        let changes = self.on_node_between(node, Instant::ZERO, at).map(|fault| match fault.kind {
            FaultKind::ClockJump(micros) => micros,
            FaultKind::ClockDrift(ppm) => {
                let time = fault.to.min(at).duration_since(fault.from);
                time.as_millis().cast_signed().saturating_mul(ppm) / 1_000
            }
            _ => 0,
        });
        changes.fold(0, i64::saturating_add)
    }

    /// The delay that the node's current faults add to an exchange (`work`) with the slowest of
    /// `peers`.
    pub fn delay(&self, node: NodeId, peers: &[NodeId], work: ExchangeWork) -> Duration {
        let mut local = Duration::ZERO;
        let mut link = Duration::ZERO;
        for kind in self.active_on(node) {
            match kind {
                FaultKind::ServiceTime(time) => local = local + time.saturating_mul(work.inputs),
                FaultKind::SyncLatency(time) => local = local + time.saturating_mul(work.syncs),
                FaultKind::Latency(to, time) if self.is_on(to, peers) => link = link.max(time),
                _ => {}
            }
        }
        local + link.saturating_mul(work.packets)
    }

    fn is_on(&self, host: HostId, nodes: &[NodeId]) -> bool {
        nodes.iter().any(|node| self.hosts[node.0 as usize] == host)
    }
}

/// The result of [`Faults::age_errors`].
#[derive(Clone, Copy, Debug)]
pub struct AgeErrors {
    pub too_high: Duration,
    pub too_low: Duration,
}

/// The operations involved in an exchange between nodes, for [`Faults::delay`].
#[derive(Clone, Copy, Debug)]
pub struct ExchangeWork {
    pub inputs: u64,
    pub syncs: u64,
    pub packets: u64,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_recent_pause_of_the_same_node_extends_its_running_time() {
        let at = |seconds| Instant::ZERO + Duration::from_secs(seconds);
        let mut faults = Faults::default();
        faults.apply(at(10), &Fault::Pause { node: NodeId(0) });
        faults.apply(at(20), &Fault::Resume { node: NodeId(0) });
        let start =
            |node, end| faults.running_time_before(NodeId(node), at(end), Duration::from_secs(2));
        assert_eq!([start(0, 21), start(0, 23), start(1, 21)], [at(9), at(21), at(19)]);
    }

    #[test]
    fn age_error_follows_the_direction_of_a_clock_jump_between_readings() {
        let [first, second] = [NodeId(0), NodeId(1)];
        let at = |seconds| Instant::ZERO + Duration::from_secs(seconds);
        let mut faults = Faults::default();
        for (seconds, micros) in [(10, 7_000_000), (20, -7_000_000)] {
            let change = ClockFault::Step { micros };
            faults.apply(at(seconds), &Fault::Clock { node: first, change });
        }
        let errors = |clocks: &[NodeId], from, to| {
            let errors = faults.age_errors(clocks, at(from), at(to));
            [errors.too_high, errors.too_low].map(|error| error.as_millis() / 1_000)
        };
        assert_eq!(errors(&[first], 5, 15), [7, 0]);
        assert_eq!(errors(&[first], 15, 25), [0, 7]);
        assert_eq!(errors(&[first], 11, 19), [0, 0]);
        assert_eq!(errors(&[first, second], 11, 19), [7, 7]);
        assert_eq!(errors(&[first, second], 21, 30), [0, 0]);
    }
}
