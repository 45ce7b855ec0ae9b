//! Every action on a world, as values: plans contain them, traces print them, and the fingerprint
//! includes each one that was applied.

use machine::Duration;
use serde::{Deserialize, Serialize};

/// A node: a named sequence of processes with a disk and a clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct NodeId(pub u32);

/// A host: loses power as a whole, and is connected to other hosts by links.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct HostId(pub u32);

/// An action on processes, the network, disks or clocks. Links have a direction: `from` sends to
/// `to`. With `from == to` the link is the host's loopback interface.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "do")]
#[allow(missing_docs, reason = "the variants say what their fields are")]
pub enum Fault {
    /// Starts a node's process if none is running. Powers its host on if necessary.
    Boot { node: NodeId },
    /// SIGKILL: the process is gone, its connections are reset, its page cache stays.
    Kill { node: NodeId },
    /// SIGTERM: the machine receives [`machine::Input::Stop`].
    Stop { node: NodeId },
    /// SIGSTOP: the process handles no inputs; its kernel still acknowledges and accepts.
    Pause { node: NodeId },
    /// SIGCONT: the inputs that have arrived meanwhile are handled now, those of each connection in
    /// their order.
    Resume { node: NodeId },
    /// The host stops with all its nodes: no packet leaves it, and unsynced data may be lost.
    PowerLoss { host: HostId },
    /// The same as [`Self::Boot`], for a node that has run before.
    Restart { node: NodeId },
    /// Empties a node's disk, as if it had been replaced. The node should be down.
    Wipe { node: NodeId },
    /// The host has another IP address. For `cached_for`, its names still lead the processes that
    /// run now to the old one, where nothing answers. Its nodes should be down.
    NewAddress { host: HostId, cached_for: Duration },
    /// Packets are lost in this direction.
    Cut { from: HostId, to: HostId },
    /// Ends a cut.
    Heal { from: HostId, to: HostId },
    /// Ends all cuts. Latency, loss and bandwidth stay as they are.
    HealAll,
    /// Packets take between `low` and `high`, uniformly distributed.
    Latency { from: HostId, to: HostId, low: Duration, high: Duration },
    /// This many segments in a million are lost, and arrive after a retransmission.
    Loss { from: HostId, to: HostId, per_million: u32 },
    /// Limits a link's throughput; 0 for no limit.
    Bandwidth { from: HostId, to: HostId, bytes_per_second: u64 },
    /// See [`DiskFault`].
    Disk { node: NodeId, fault: DiskFault },
    /// See [`ClockFault`].
    Clock { node: NodeId, change: ClockFault },
    /// Each input takes the node this long, plus some ns for each byte received. Further inputs
    /// queue.
    ServiceTime { node: NodeId, per_input: Duration, per_byte_nanos: u64 },
    /// Flips one bit in the next bytes that arrive over this link. TCP's checksum does not detect
    /// it.
    CorruptPacket { from: HostId, to: HostId },
}

/// What can happen to a disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[allow(missing_docs, reason = "the variants say what their fields are")]
pub enum DiskFault {
    /// Syncs take between `low` and `high`, uniformly distributed.
    SyncLatency { low: Duration, high: Duration },
    /// Reads, or writes and syncs, wait this long. The page cache does not help.
    Slow { reads: bool, writes: bool, latency: Duration },
    /// Calls that need the disk return `WouldBlock`, and syncs do not complete. What is in the page
    /// cache can still be read: everything written or read since power-on.
    Stall,
    /// Ends a stall: blocked calls may be repeated, syncs continue.
    Resume,
    /// Only this many more bytes fit.
    Full { free_bytes: u64 },
    /// Ends [`Self::Full`].
    FreeSpace,
    /// Calls that change something fail with EIO.
    FailWrites,
    /// Syncs fail with EIO and make nothing durable.
    FailSyncs,
    /// Ends [`Self::Slow`], [`Self::FailWrites`] and [`Self::FailSyncs`].
    Repair,
    /// One bit flips in a file whose path contains this text.
    BitRot { path_contains: String },
    /// Syncs succeed and make nothing durable.
    LyingSync(bool),
    /// Renames and removals survive power loss only if their directory was synced.
    LoseRenames(bool),
    /// The last write that survives power loss may be torn.
    TornTail(bool),
}

/// What can happen to a clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[allow(missing_docs, reason = "the variants say what their fields are")]
pub enum ClockFault {
    /// The wall clock jumps by this many µs, forwards or backwards; the monotonic clock does not.
    Step { micros: i64 },
    /// Both clocks run this many parts per million fast (slow, if negative) from now on.
    Drift { ppm: i64 },
}
