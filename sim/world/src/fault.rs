//! All actions that can be applied to a simulation, represented as data. They appear in plans and
//! traces, and each applied action is included in the fingerprint.

use machine::{Duration, JvmFault};
use serde::{Deserialize, Serialize};

use crate::fingerprint::Fingerprint;

/// A node: a named sequence of processes with a disk and a clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct NodeId(pub u32);

/// A host: the unit of power loss, connected to other hosts by links.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct HostId(pub u32);

/// An action on processes, the network, disks or clocks. Links have a direction: `from` sends to
/// `to`. With `from == to` the link is the host's loopback interface.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "do")]
#[allow(missing_docs, reason = "the variant docs describe the fields")]
pub enum Fault {
    /// Starts a node's process if none is running. Powers its host on if necessary.
    Boot { node: NodeId },
    /// SIGKILL: the process dies and its connections are reset, but the page cache survives.
    Kill { node: NodeId },
    /// SIGTERM: the machine receives [`machine::Input::Stop`].
    Stop { node: NodeId },
    /// SIGSTOP: the process handles no inputs, but its kernel still acknowledges segments and
    /// accepts connections.
    Pause { node: NodeId },
    /// SIGCONT: the process handles the inputs that arrived during the pause, preserving the order
    /// within each connection.
    Resume { node: NodeId },
    /// The host and all its nodes stop. It sends no more packets, and unsynced data may be lost.
    PowerLoss { host: HostId },
    /// The same as [`Self::Boot`], for a node that has run before.
    Restart { node: NodeId },
    /// Empties a node's disks, as if they had been replaced. The node should be down.
    Wipe { node: NodeId },
    /// Gives the host a new IP address. For `cached_for`, processes that are already running still
    /// resolve its names to the old address, which does not respond. The host's nodes should be
    /// down.
    NewAddress { host: HostId, cached_for: Duration },
    /// Partitions the link: all packets in this direction are dropped.
    Cut { from: HostId, to: HostId },
    /// Heals a partitioned link, and releases it if it is held.
    Heal { from: HostId, to: HostId },
    /// Heals and releases all links. Latency, loss and bandwidth are unchanged.
    HealAll,
    /// Packet latency is uniformly distributed between `low` and `high`.
    Latency { from: HostId, to: HostId, low: Duration, high: Duration },
    /// Drops `per_million` out of every million segments. They arrive after a retransmission.
    Loss { from: HostId, to: HostId, per_million: u32 },
    /// Limits a link's throughput; 0 for no limit.
    Bandwidth { from: HostId, to: HostId, bytes_per_second: u64 },
    /// See [`DiskFault`].
    Disk { node: NodeId, fault: DiskFault },
    /// Like [`Self::Disk`], but only for the disk that holds `directory`.
    DiskAt { node: NodeId, directory: String, fault: DiskFault },
    /// Like [`Self::Wipe`], but only for the disk that holds `directory`.
    WipeAt { node: NodeId, directory: String },
    /// See [`ClockFault`].
    Clock { node: NodeId, change: ClockFault },
    /// Each input takes `per_input` to process, plus `per_byte_nanos` per byte received. Further
    /// inputs queue up.
    ServiceTime { node: NodeId, per_input: Duration, per_byte_nanos: u64 },
    /// Switches a fault on or off, for the node's current and later processes.
    Jvm { node: NodeId, fault: JvmFault, is_on: bool },
    /// Flips one bit in the next bytes that arrive over this link. TCP's checksum does not detect
    /// it.
    CorruptPacket { from: HostId, to: HostId },
    /// Adds or removes a filter for the connections that `from` opens to `to`.
    Filter { from: HostId, to: HostId, filter: ConnectionFilter, is_on: bool },
    /// Delays the data, FINs and RSTs on a link, including those in flight, until it is released.
    /// Nothing is retransmitted, and connections can still be opened.
    Hold { from: HostId, to: HostId },
    /// Ends a [`Self::Hold`]. The held packets arrive at once and in order, even if their sender
    /// has died.
    Release { from: HostId, to: HostId },
}

/// A fault that affects only some of the connections from one host to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ConnectionFilter {
    /// Drops all packets of the connections to this port, in both directions.
    Port(u16),
    /// Drops all packets of a connection once it has been idle for longer than this, like a
    /// firewall that forgets it. Neither end is notified. TCP keepalive is not simulated.
    Idle(Duration),
    /// The host's names do not resolve. Open connections are unaffected.
    Name,
}

/// A disk fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[allow(missing_docs, reason = "the variant docs describe the fields")]
pub enum DiskFault {
    /// Sync latency is uniformly distributed between `low` and `high`.
    SyncLatency { low: Duration, high: Duration },
    /// Adds `latency` to reads, to writes and syncs, or to both, regardless of the page cache.
    Slow { reads: bool, writes: bool, latency: Duration },
    /// Calls that need the device return `WouldBlock`, and syncs do not complete. Data in the page
    /// cache (everything written or read since power-on) can still be read.
    Stall,
    /// Ends a stall: blocked calls can be retried and syncs continue.
    Resume,
    /// Limits the free space to `free_bytes`.
    Full { free_bytes: u64 },
    /// Ends [`Self::Full`].
    FreeSpace,
    /// Sets the size of the disk, in bytes. No data is lost if the disk holds more than that.
    Resize { size: u64 },
    /// Calls that modify the disk fail with EIO.
    FailWrites,
    /// Syncs fail with EIO and make nothing durable.
    FailSyncs,
    /// Ends [`Self::Slow`], [`Self::FailWrites`] and [`Self::FailSyncs`].
    Repair,
    /// Flips one bit in a file whose path contains `path_contains`.
    BitRot { path_contains: String },
    /// Syncs report success but make nothing durable.
    LyingSync(bool),
    /// Renames and removals survive power loss only if their directory was synced.
    LoseRenames(bool),
    /// The last write that survives power loss may be torn.
    TornTail(bool),
}

/// A clock fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[allow(missing_docs, reason = "the variant docs describe the fields")]
pub enum ClockFault {
    /// Steps the wall clock forwards or backwards by `micros` µs. The monotonic clock is
    /// unaffected.
    Step { micros: i64 },
    /// Makes both clocks run fast by `ppm` parts per million, or slow if it is negative.
    Drift { ppm: i64 },
}

impl Fault {
    /// The node that the fault targets, or `None` for a fault of a host or a link.
    pub fn node(&self) -> Option<NodeId> {
        match *self {
            Self::Boot { node }
            | Self::Kill { node }
            | Self::Stop { node }
            | Self::Pause { node }
            | Self::Resume { node }
            | Self::Restart { node }
            | Self::Wipe { node }
            | Self::Disk { node, .. }
            | Self::DiskAt { node, .. }
            | Self::WipeAt { node, .. }
            | Self::Clock { node, .. }
            | Self::Jvm { node, .. }
            | Self::ServiceTime { node, .. } => Some(node),
            _ => None,
        }
    }
}

impl Fingerprint {
    /// Adds a fault. Each fault has a fixed code, so renaming one does not change any fingerprint.
    pub(crate) fn fault(&mut self, fault: &Fault) {
        let (code, values) = match fault {
            Fault::Boot { node } => (1, [node.0.into(), 0, 0, 0]),
            Fault::Kill { node } => (2, [node.0.into(), 0, 0, 0]),
            Fault::Stop { node } => (3, [node.0.into(), 0, 0, 0]),
            Fault::Pause { node } => (4, [node.0.into(), 0, 0, 0]),
            Fault::Resume { node } => (5, [node.0.into(), 0, 0, 0]),
            Fault::PowerLoss { host } => (6, [host.0.into(), 0, 0, 0]),
            Fault::Restart { node } => (7, [node.0.into(), 0, 0, 0]),
            Fault::Wipe { node } => (8, [node.0.into(), 0, 0, 0]),
            Fault::Cut { from, to } => (9, [from.0.into(), to.0.into(), 0, 0]),
            Fault::Heal { from, to } => (10, [from.0.into(), to.0.into(), 0, 0]),
            Fault::HealAll => (11, [0; 4]),
            Fault::Latency { from, to, low, high } => {
                (12, [from.0.into(), to.0.into(), low.as_micros(), high.as_micros()])
            }
            Fault::Loss { from, to, per_million } => {
                (13, [from.0.into(), to.0.into(), (*per_million).into(), 0])
            }
            Fault::Bandwidth { from, to, bytes_per_second } => {
                (14, [from.0.into(), to.0.into(), *bytes_per_second, 0])
            }
            Fault::Disk { node, fault } => {
                self.disk_fault(fault);
                (15, [node.0.into(), 0, 0, 0])
            }
            Fault::DiskAt { node, directory, fault } => {
                self.text(directory);
                self.disk_fault(fault);
                (26, [node.0.into(), 0, 0, 0])
            }
            Fault::WipeAt { node, directory } => {
                self.text(directory);
                (27, [node.0.into(), 0, 0, 0])
            }
            Fault::Clock { node, change: ClockFault::Step { micros } } => {
                (16, [node.0.into(), *micros as u64, 0, 0])
            }
            Fault::Clock { node, change: ClockFault::Drift { ppm } } => {
                (17, [node.0.into(), *ppm as u64, 0, 0])
            }
            Fault::ServiceTime { node, per_input, per_byte_nanos } => {
                (18, [node.0.into(), per_input.as_micros(), *per_byte_nanos, 0])
            }
            Fault::Jvm { node, fault, is_on } => {
                (30, [node.0.into(), *fault as u64, (*is_on).into(), 0])
            }
            Fault::CorruptPacket { from, to } => (19, [from.0.into(), to.0.into(), 0, 0]),
            Fault::Filter { from, to, filter, is_on } => {
                let (code, value) = match filter {
                    ConnectionFilter::Port(port) => (21, (*port).into()),
                    ConnectionFilter::Idle(limit) => (22, limit.as_micros()),
                    ConnectionFilter::Name => (23, 0),
                };
                (code, [from.0.into(), to.0.into(), value, (*is_on).into()])
            }
            Fault::NewAddress { host, cached_for } => {
                (20, [host.0.into(), cached_for.as_micros(), 0, 0])
            }
            Fault::Hold { from, to } => (24, [from.0.into(), to.0.into(), 0, 0]),
            Fault::Release { from, to } => (25, [from.0.into(), to.0.into(), 0, 0]),
        };
        self.numbers(code, values);
    }

    fn disk_fault(&mut self, fault: &DiskFault) {
        let (code, values) = match fault {
            DiskFault::SyncLatency { low, high } => (1, [low.as_micros(), high.as_micros(), 0, 0]),
            DiskFault::Stall => (2, [0; 4]),
            DiskFault::Resume => (3, [0; 4]),
            DiskFault::Full { free_bytes } => (4, [*free_bytes, 0, 0, 0]),
            DiskFault::FreeSpace => (5, [0; 4]),
            DiskFault::FailWrites => (6, [0; 4]),
            DiskFault::FailSyncs => (7, [0; 4]),
            DiskFault::Repair => (8, [0; 4]),
            DiskFault::BitRot { path_contains } => {
                self.text(path_contains);
                (9, [0; 4])
            }
            DiskFault::LyingSync(on) => (10, [(*on).into(), 0, 0, 0]),
            DiskFault::LoseRenames(on) => (11, [(*on).into(), 0, 0, 0]),
            DiskFault::TornTail(on) => (12, [(*on).into(), 0, 0, 0]),
            DiskFault::Slow { reads, writes, latency } => {
                (13, [(*reads).into(), (*writes).into(), latency.as_micros(), 0])
            }
            DiskFault::Resize { size } => (14, [*size, 0, 0, 0]),
        };
        self.numbers(code, values);
    }

    fn numbers(&mut self, code: u8, values: [u64; 4]) {
        self.tag(code);
        values.into_iter().for_each(|value| self.number(value));
    }
}
