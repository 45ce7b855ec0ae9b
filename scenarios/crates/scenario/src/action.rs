//! Step actions: faults, actions that end faults, and admin commands. Defines how each action is
//! parsed and undone.
//!
//! | verb | keys |
//! |---|---|
//! | `kill` `stop` `start` `power-on` `pause` `resume` `power-loss` `wipe` | `nodes` or `hosts` |
//! | `restart` `isolate` `reconnect` `force-standalone` | `nodes` or `hosts` |
//! | `start` `restart` | also the keys of [`crate::node_change`] |
//! | `roll` | the keys of `restart`, and see [`crate::roll`] |
//! | `delete-znode` `set-znode` `raise-controller-epoch` | `path`; `data` |
//! | `nothing` | |
//! | `partition` | `from`, `to`, `one-way` |
//! | `heal` | `from` and `to`, or neither for all |
//! | `latency` | `from`, `to`, `min`, `max` |
//! | `packet-loss` | `from`, `to`, `percent` or `per-million` |
//! | `corrupt-packet` `fail-dns` | `from`, `to` |
//! | `block-port` | `from`, `to`, `port` |
//! | `drop-idle-connections` | `from`, `to`, `idle` |
//! | `slow-fsync` | `nodes`, `latency` or `min` and `max` |
//! | `slow-disk` | `nodes`, `latency`, `operations` (`reads`, `writes` or `all`) |
//! | `full-disk` | `nodes`, `free-bytes` |
//! | `resize-disk` | `nodes`, `size` |
//! | `fail-disk` | `nodes`, `operations` (`writes` or `syncs`) |
//! | `bit-rot` | `nodes`, `path` (a substring) |
//! | `stall-disk` `resume-disk` `free-disk-space` `repair-disk` | `nodes` |
//! | `lying-fsync` `lose-renames` `torn-tail` | `nodes` |
//! | `clock-jump` `clock-drift` | `nodes`, `by` (`"+40s"`), `ppm` |
//! | `service-time` | `nodes`, `per-input`, `per-byte-nanos` |
//! | `set-rate` | `nodes` (producers), `rate` or `interval` |
//! | `add-members` | `group`, `members` |
//! | `drop-request` `drop-response` `delay-response` `return-error` | `request`; `by`; `error` |
//! | `create-topic` and other commands | see [`crate::admin`] |

use std::fmt;

use broker::zk::zookeeper_shell::ShellCommand;
use kafka_proxy::RequestFault;
use kafka_wire::Api;
use locales::{Message, message};
use machine::Duration;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::admin::{self, AdminAction};
use crate::file_context::{FileContext, Located, Span};
use crate::node_change::{self, NodeChange};
use crate::roll::{self, Roll};
use crate::selector::{self, NameKind, Selector};
use crate::table_reader::{TableReader, integer, keyword_of, look_up, number};
use crate::{client_reader, limits, request, time, topic};

/// A step's action and the nodes that it targets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Action {
    pub kind: ActionKind,
    /// The affected nodes. For an action between two sets of nodes, the `from` set.
    pub targets: Selector,
    /// The `to` set, for an action between two sets of nodes.
    pub peers: Option<Selector>,
    /// The version, configuration or address change applied by `start`, `restart` or `roll`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub change: Option<Box<NodeChange>>,
}

/// The kinds of action: faults, actions that end faults, and admin commands.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ActionKind {
    /// Kills the processes (`kill -9`). Their hosts stay up and reset the connections.
    Kill,
    /// Stops the processes (SIGTERM).
    Stop,
    /// Starts dead processes with their disks unchanged, and powers their hosts on if necessary.
    /// Running processes are not affected.
    Start,
    /// Stops the processes (SIGTERM), all at once, and starts each as soon as it has exited. A
    /// process that is down is only started.
    Restart,
    /// A rolling restart: stops and starts one node at a time.
    Roll(Box<Roll>),
    ZooKeeperShell(ShellCommand),
    /// Has no effect. Only names a point in time, such as the moment at which a condition becomes
    /// true.
    Nothing,
    /// Suspends the processes (SIGSTOP), like a long garbage collection. Their hosts stay up.
    Pause,
    Resume,
    /// Powers the hosts off, with all nodes on them. Unsynced data is lost or only partly written.
    PowerLoss,
    /// Wipes the disks. Running nodes are killed first.
    Wipe,
    /// Kills a KRaft controller, makes it the only voter, and starts it: the last resort when a
    /// majority is permanently lost.
    ForceStandalone,
    /// Drops all packets from one side to the other.
    Partition {
        /// Keeps the other direction connected.
        one_way: bool,
    },
    /// Reconnects two sides in both directions.
    Heal,
    /// Ends all network partitions and isolations.
    HealAll,
    /// Disconnects these nodes from all others. They stay connected to each other.
    Isolate,
    /// Ends the isolation of these nodes.
    Reconnect,
    /// The minimum and maximum latency of packets in both directions; `None` restores the default.
    Latency {
        bounds: Option<(Duration, Duration)>,
    },
    /// Drops this many packets per million, in both directions. Dropped packets are retransmitted.
    PacketLoss {
        per_million: u32,
    },
    /// Flips one bit in the next bytes sent from one side to the other.
    CorruptPacket,
    /// Starts or ends a fault that affects only some connections between the two sides.
    Filter {
        filter: Filter,
        is_on: bool,
    },
    Disk(DiskAction),
    /// Makes the wall clock jump.
    ClockJump {
        /// In µs; negative values set the clock back.
        by: i64,
    },
    /// Makes the clock run fast, or slow if `ppm` is negative.
    ClockDrift {
        /// In µs per second.
        ppm: i64,
    },
    /// Starts more members of a consumer group. They are the targets of the step.
    AddMembers {
        group: String,
        count: usize,
    },
    /// Changes how often producers send.
    SetRate {
        /// The time between two batches; `None` restores the client's own.
        interval: Option<Duration>,
    },
    /// Injects a fault into the request that triggers the step. The target is the client that sent
    /// the request.
    Request {
        fault: RequestFault,
        /// How long the fault keeps affecting subsequent matching requests.
        lasts: Duration,
    },
    /// Runs an admin tool. Only a few admin commands have a target node.
    Admin(Box<AdminAction>),
    /// Adds processing time for every input that a node handles, and for every byte of the input.
    ServiceTime {
        per_input: Duration,
        per_byte_nanos: u64,
    },
}

/// The connections that an [`ActionKind::Filter`] affects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Filter {
    /// Drops the packets of the connections from one side to this port on the other side.
    Port(u16),
    /// Drops the packets of any connection between the sides that has been idle for longer.
    Idle(Duration),
    /// One side cannot resolve the names of the other.
    Name,
}

impl Filter {
    fn message(self, is_on: bool, nodes: &Message) -> Message {
        match (self, is_on) {
            (Self::Port(port), true) => message!("block-port", "block port {port} from {@nodes}"),
            (Self::Port(port), false) => {
                message!("unblock-port", "unblock port {port} from {@nodes}")
            }
            (Self::Idle(idle), true) => {
                message!("drop-idle", "drop connections idle for {idle} between {@nodes}")
            }
            (Self::Idle(_), false) => {
                message!("keep-idle", "stop dropping idle connections between {@nodes}")
            }
            (Self::Name, true) => message!("fail-dns", "DNS fails for connections from {@nodes}"),
            (Self::Name, false) => {
                message!("restore-dns", "restore DNS for connections from {@nodes}")
            }
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DiskAction {
    /// The minimum and maximum duration of an fsync; `None` restores the default.
    SyncLatency {
        bounds: Option<(Duration, Duration)>,
    },
    /// Delays reads, or writes and fsyncs, by `latency`.
    Slow {
        reads: bool,
        writes: bool,
        latency: Duration,
    },
    /// Stalls all disk operations until the disk is resumed.
    Stall,
    Resume,
    /// Leaves only this many bytes free.
    Full {
        free: u64,
    },
    Freed,
    /// Changes the size of the disk, in bytes.
    Resize {
        size: u64,
    },
    FailWrites,
    FailSyncs,
    /// Makes writes and fsyncs succeed again, and restores the speed of a slow disk.
    Repair,
    /// Flips a bit in a file whose path contains this string.
    BitRot {
        path: String,
    },
    /// fsync reports success without persisting anything.
    LyingSync {
        on: bool,
    },
    /// A power loss undoes renames whose directory was not synced.
    LoseRenames {
        on: bool,
    },
    /// A power loss leaves the last unsynced write torn (partly written).
    TornTail {
        on: bool,
    },
}

impl Action {
    /// Creates an action that applies to a single set of nodes.
    pub fn new(kind: ActionKind, targets: Selector) -> Self {
        Self { kind, targets, peers: None, change: None }
    }

    /// The action that undoes this one, or `None` if it cannot be undone. `step` is the id of the
    /// step that executed this action.
    pub fn undo(&self, step: &str) -> Option<Self> {
        let step = || step.to_string();
        let peers = self.peers.as_ref().map(|_| Selector::Peers { step: step() });
        Some(Self {
            kind: self.kind.undo()?,
            targets: Selector::Victims { step: step() },
            peers,
            change: None,
        })
    }
}

/// The verbs that need no key besides `nodes`.
const SIMPLE_VERBS: [(&str, ActionKind); 20] = [
    ("kill", ActionKind::Kill),
    ("stop", ActionKind::Stop),
    ("start", ActionKind::Start),
    ("restart", ActionKind::Restart),
    ("power-on", ActionKind::Start),
    ("pause", ActionKind::Pause),
    ("resume", ActionKind::Resume),
    ("power-loss", ActionKind::PowerLoss),
    ("wipe", ActionKind::Wipe),
    ("force-standalone", ActionKind::ForceStandalone),
    ("isolate", ActionKind::Isolate),
    ("reconnect", ActionKind::Reconnect),
    ("stall-disk", ActionKind::Disk(DiskAction::Stall)),
    ("resume-disk", ActionKind::Disk(DiskAction::Resume)),
    ("full-disk", ActionKind::Disk(DiskAction::Full { free: 0 })),
    ("free-disk-space", ActionKind::Disk(DiskAction::Freed)),
    ("repair-disk", ActionKind::Disk(DiskAction::Repair)),
    ("lying-fsync", ActionKind::Disk(DiskAction::LyingSync { on: true })),
    ("lose-renames", ActionKind::Disk(DiskAction::LoseRenames { on: true })),
    ("torn-tail", ActionKind::Disk(DiskAction::TornTail { on: true })),
];

/// The verbs that take `from` and `to` instead of `nodes`.
const LINK_VERBS: [&str; 8] = [
    "partition",
    "heal",
    "latency",
    "packet-loss",
    "corrupt-packet",
    "block-port",
    "drop-idle-connections",
    "fail-dns",
];

/// The znodes that a step can change.
const ZNODES: [(&str, ()); 3] =
    [("/controller", ()), ("/controller_epoch", ()), ("/migration", ())];

/// The largest clock drift, in µs per second.
const DRIFT_MAX: i128 = 999_999;

impl ActionKind {
    /// The action of a verb that needs no key besides `nodes`.
    pub fn of_simple_verb(verb: &str) -> Option<Self> {
        SIMPLE_VERBS.into_iter().find(|(known, _)| *known == verb).map(|(_, kind)| kind)
    }

    /// One of [`VERBS`].
    ///
    /// # Panics
    /// If the action only exists to undo another one.
    pub fn verb(&self) -> &'static str {
        match self {
            Self::Roll(_) => "roll",
            Self::Nothing => "nothing",
            Self::ZooKeeperShell(ShellCommand::Delete { .. }) => "delete-znode",
            Self::ZooKeeperShell(ShellCommand::Set { .. }) => "set-znode",
            Self::ZooKeeperShell(ShellCommand::RaiseControllerEpoch) => "raise-controller-epoch",
            Self::Partition { .. } => "partition",
            Self::Heal | Self::HealAll => "heal",
            Self::Latency { bounds: Some(_) } => "latency",
            Self::PacketLoss { .. } => "packet-loss",
            Self::CorruptPacket => "corrupt-packet",
            Self::Filter { filter: Filter::Port(_), is_on: true } => "block-port",
            Self::Filter { filter: Filter::Idle(_), is_on: true } => "drop-idle-connections",
            Self::Filter { filter: Filter::Name, is_on: true } => "fail-dns",
            Self::ClockJump { .. } => "clock-jump",
            Self::ClockDrift { .. } => "clock-drift",
            Self::ServiceTime { .. } => "service-time",
            Self::AddMembers { .. } => "add-members",
            Self::SetRate { interval: Some(_) } => "set-rate",
            Self::Disk(DiskAction::Resize { .. }) => "resize-disk",
            Self::Admin(admin) => admin.command.verb(),
            Self::Request { fault: RequestFault::DropRequest, .. } => "drop-request",
            Self::Request { fault: RequestFault::DropResponse, .. } => "drop-response",
            Self::Request { fault: RequestFault::DelayResponse(_), .. } => "delay-response",
            Self::Request { fault: RequestFault::ReturnError(_), .. } => "return-error",
            Self::Disk(DiskAction::SyncLatency { bounds: Some(_) }) => "slow-fsync",
            Self::Disk(DiskAction::Slow { .. }) => "slow-disk",
            Self::Disk(DiskAction::Full { .. }) => "full-disk",
            Self::Disk(DiskAction::FailWrites | DiskAction::FailSyncs) => "fail-disk",
            Self::Disk(DiskAction::BitRot { .. }) => "bit-rot",
            simple => keyword_of(&SIMPLE_VERBS, simple),
        }
    }

    /// Whether the action requires a KRaft cluster.
    pub(crate) fn needs_kraft(&self) -> bool {
        matches!(self, Self::Admin(_) | Self::ForceStandalone) && is_kraft_verb(self.verb())
    }

    /// Whether the action is `start` or `restart`.
    pub fn starts_processes(&self) -> bool {
        matches!(self, Self::Start | Self::Restart)
    }

    /// Whether the action is a fault or an operation, as opposed to a repair, query or marker.
    pub fn is_disturbance(&self) -> bool {
        match self {
            Self::Nothing => false,
            Self::Admin(admin) => !admin.command.is_read_only(),
            _ => !self.is_repair(),
        }
    }

    /// Whether the action ends a fault.
    pub fn is_repair(&self) -> bool {
        matches!(
            self,
            Self::Start
                | Self::AddMembers { .. }
                | Self::Resume
                | Self::Heal
                | Self::HealAll
                | Self::Reconnect
                | Self::SetRate { interval: None }
                | Self::Latency { bounds: None }
                | Self::PacketLoss { per_million: 0 }
                | Self::Filter { is_on: false, .. }
                | Self::Disk(
                    DiskAction::SyncLatency { bounds: None }
                        | DiskAction::Resume
                        | DiskAction::Freed
                        | DiskAction::Resize { .. }
                        | DiskAction::Repair
                        | DiskAction::LyingSync { on: false }
                        | DiskAction::LoseRenames { on: false }
                        | DiskAction::TornTail { on: false },
                )
        )
    }

    /// The action that undoes this one on the same nodes; `None` if it cannot be undone.
    pub fn undo(&self) -> Option<Self> {
        Some(match self {
            Self::Kill | Self::Stop | Self::PowerLoss => Self::Start,
            Self::AddMembers { .. } => Self::Stop,
            Self::SetRate { .. } => Self::SetRate { interval: None },
            Self::Pause => Self::Resume,
            Self::Partition { .. } => Self::Heal,
            Self::Isolate => Self::Reconnect,
            Self::Latency { .. } => Self::Latency { bounds: None },
            Self::PacketLoss { .. } => Self::PacketLoss { per_million: 0 },
            Self::Filter { filter, .. } => Self::Filter { filter: *filter, is_on: false },
            Self::ClockJump { by } => Self::ClockJump { by: by.saturating_neg() },
            Self::ClockDrift { .. } => Self::ClockDrift { ppm: 0 },
            Self::ServiceTime { .. } => {
                Self::ServiceTime { per_input: Duration::ZERO, per_byte_nanos: 0 }
            }
            Self::Disk(disk) => Self::Disk(match disk {
                DiskAction::SyncLatency { .. } => DiskAction::SyncLatency { bounds: None },
                DiskAction::Stall => DiskAction::Resume,
                DiskAction::Full { .. } => DiskAction::Freed,
                DiskAction::Slow { .. } | DiskAction::FailWrites | DiskAction::FailSyncs => {
                    DiskAction::Repair
                }
                DiskAction::LyingSync { .. } => DiskAction::LyingSync { on: false },
                DiskAction::LoseRenames { .. } => DiskAction::LoseRenames { on: false },
                DiskAction::TornTail { .. } => DiskAction::TornTail { on: false },
                DiskAction::Resume
                | DiskAction::Freed
                | DiskAction::Resize { .. }
                | DiskAction::Repair
                | DiskAction::BitRot { .. } => {
                    return None;
                }
            }),
            Self::Start
            | Self::Restart
            | Self::Resume
            | Self::ForceStandalone
            | Self::Wipe
            | Self::Heal
            | Self::HealAll
            | Self::Reconnect
            | Self::CorruptPacket
            | Self::Request { .. }
            | Self::Roll(_)
            | Self::ZooKeeperShell(_)
            | Self::Nothing
            | Self::Admin(_) => return None,
        })
    }

    /// Whether the action changes the set of KRaft voters. Such an action targets one controller.
    pub fn changes_voters(&self) -> bool {
        match self {
            Self::Admin(admin) => admin.command.changes_voters(),
            other => *other == Self::ForceStandalone,
        }
    }

    pub fn has_targets(&self) -> bool {
        match self {
            Self::Admin(admin) => admin.command.has_target(),
            other => !matches!(other, Self::HealAll | Self::ZooKeeperShell(_) | Self::Nothing),
        }
    }

    /// Whether the nodes are out of service until they are restarted, resumed or reconnected.
    pub fn makes_nodes_unavailable(&self) -> bool {
        let wipe_or_isolate = matches!(self, Self::Wipe | Self::Isolate);
        wipe_or_isolate || matches!(self, Self::Kill | Self::Stop | Self::Pause | Self::PowerLoss)
    }
}

impl ActionKind {
    /// Describes the action, applied to `nodes`: `wipe the disk of kafka-1`.
    pub fn message(&self, nodes: &Message) -> Message {
        match self {
            Self::Kill => message!("kill", "kill {@nodes}"),
            Self::Roll(settings) => {
                let tool = &settings.tool;
                let roll = if tool == roll::TOOLS[0] {
                    message!("roll-default", "rolling restart of {@nodes}")
                } else {
                    message!("roll", "rolling restart (tool: {tool}) of {@nodes}")
                };
                if settings.wipes { message!("roll-wipes", "{@roll} on wiped disks") } else { roll }
            }
            Self::Nothing => message!("step-reached", "continue (no action)"),
            Self::ZooKeeperShell(ShellCommand::Delete { path }) => {
                message!("delete-znode", "delete the znode {path}")
            }
            Self::ZooKeeperShell(ShellCommand::Set { path, .. }) => {
                message!("set-znode", "set the znode {path}")
            }
            Self::ZooKeeperShell(ShellCommand::RaiseControllerEpoch) => {
                message!("raise-controller-epoch", "raise /controller_epoch above the KRaft epoch")
            }
            Self::Request { fault, .. } => {
                let request = message!("request-from", "a request from {@nodes}");
                request_fault_message(*fault, &request)
            }
            Self::Admin(admin) => admin.command.message(nodes),
            Self::AddMembers { group, .. } => {
                message!("add-members", "add {@nodes} to group {group}")
            }
            Self::SetRate { interval: Some(interval) } => {
                let rate = time::format_rate(*interval).unwrap_or(format!("1/{interval}"));
                message!("set-rate", "set the rate of {@nodes} to {rate}")
            }
            Self::SetRate { interval: None } => {
                message!("restore-rate", "restore the rate of {@nodes}")
            }
            Self::Stop => message!("stop", "stop {@nodes}"),
            Self::ForceStandalone => {
                message!("force-standalone", "force a standalone quorum on {@nodes}")
            }
            Self::Start => message!("start", "start {@nodes}"),
            Self::Restart => message!("restart", "restart {@nodes}"),
            Self::Pause => message!("pause", "pause {@nodes}"),
            Self::Resume => message!("resume", "resume {@nodes}"),
            Self::PowerLoss => message!("power-loss", "power loss on {@nodes}"),
            Self::Wipe => message!("wipe", "wipe the disk of {@nodes}"),
            Self::Partition { one_way: true } => {
                message!("partition-one-way", "one-way network partition from {@nodes}")
            }
            Self::Partition { one_way: false } => {
                message!("partition", "network partition between {@nodes}")
            }
            Self::Heal => message!("heal", "heal the network partition between {@nodes}"),
            Self::HealAll => message!("heal-all", "heal all network partitions"),
            Self::Isolate => message!("isolate", "isolate {@nodes}"),
            Self::Reconnect => message!("reconnect", "reconnect {@nodes}"),
            Self::Latency { bounds: Some((min, max)) } => {
                let latency = latency_range(*min, *max);
                message!("latency", "add {@latency} of latency between {@nodes}")
            }
            Self::Latency { bounds: None } => {
                message!("restore-latency", "restore normal latency between {@nodes}")
            }
            Self::PacketLoss { per_million } => {
                message!("packet-loss", "packet loss of {per_million} ppm between {@nodes}")
            }
            Self::CorruptPacket => message!("corrupt-packet", "corrupt a packet from {@nodes}"),
            Self::Filter { filter, is_on } => filter.message(*is_on, nodes),
            Self::Disk(disk) => disk.message(nodes),
            Self::ClockJump { by } => {
                let sign = if *by < 0 { '-' } else { '+' };
                let span = Duration::from_micros(by.unsigned_abs());
                message!("clock-jump", "clock jump of {sign}{span} on {@nodes}")
            }
            Self::ClockDrift { ppm } => {
                message!("clock-drift", "clock drift of {ppm} ppm on {@nodes}")
            }
            Self::ServiceTime { per_input, per_byte_nanos } => message!(
                "service-time",
                "service time of {per_input} plus {per_byte_nanos} ns per byte on {@nodes}"
            ),
        }
    }
}

impl fmt::Display for ActionKind {
    /// The description without the nodes: `kill`, `wipe the disk of`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.message(&Message::default()).to_string().trim_end())
    }
}

/// Formats latency bounds: `3 s to 5 s`, or `5 s` if they are equal.
fn latency_range(min: Duration, max: Duration) -> Message {
    let [min, max] = [min, max].map(|bound| bound.to_string().replace('s', " s"));
    if min == max { Message::verbatim(min) } else { message!("latency-range", "{min} to {max}") }
}

/// Describes a fault that is injected into `request`.
pub fn request_fault_message(fault: RequestFault, request: &Message) -> Message {
    match fault {
        RequestFault::DropRequest => message!("drop-request", "drop {@request}"),
        RequestFault::DropResponse => message!("drop-response", "drop the response to {@request}"),
        RequestFault::DelayResponse(delay) => {
            message!("delay-response", "delay the response to {@request} by {delay}")
        }
        RequestFault::ReturnError(code) => message!(
            "inject-error",
            "return {error} for {@request}",
            error = kafka_wire::error::name(code)
        ),
    }
}

impl DiskAction {
    fn message(&self, nodes: &Message) -> Message {
        match self {
            Self::SyncLatency { bounds: Some((min, max)) } => {
                let latency = latency_range(*min, *max);
                message!("slow-fsync", "slow fsync on {@nodes} ({@latency} per call)")
            }
            Self::SyncLatency { bounds: None } => {
                message!("restore-fsync", "restore normal fsync latency on {@nodes}")
            }
            Self::Slow { writes: false, latency, .. } => {
                message!("slow-reads", "reads take {latency} on {@nodes}")
            }
            Self::Slow { reads: false, latency, .. } => {
                message!("slow-writes", "writes take {latency} on {@nodes}")
            }
            Self::Slow { latency, .. } => {
                message!("slow-disk", "reads and writes take {latency} on {@nodes}")
            }
            Self::Stall => message!("stall-disk", "stall the disk of {@nodes}"),
            Self::Resume => message!("resume-disk", "resume the disk of {@nodes}"),
            Self::Full { free } => {
                message!("full-disk", "disk full ({free} bytes free) on {@nodes}")
            }
            Self::Freed => message!("free-disk", "free disk space on {@nodes}"),
            Self::Resize { size } => {
                let size = report::style::format_bytes(*size);
                message!("resize-disk", "resize the disk of {@nodes} to {size}")
            }
            Self::FailWrites => message!("fail-writes", "writes fail on {@nodes}"),
            Self::FailSyncs => message!("fail-syncs", "fsync fails on {@nodes}"),
            Self::Repair => message!("repair-disk", "repair the disk of {@nodes}"),
            Self::BitRot { path } => message!("bit-rot", "flip a bit in `{path}` on {@nodes}"),
            Self::LyingSync { on: true } => message!("ignore-fsync", "ignore fsync on {@nodes}"),
            Self::LyingSync { on: false } => {
                message!("stop-ignoring-fsync", "stop ignoring fsync on {@nodes}")
            }
            Self::LoseRenames { on: true } => {
                message!("lose-renames", "enable the loss of unsynced renames on {@nodes}")
            }
            Self::LoseRenames { on: false } => {
                message!("stop-losing-renames", "disable the loss of unsynced renames on {@nodes}")
            }
            Self::TornTail { on: true } => {
                message!("tear-writes", "enable torn writes on {@nodes}")
            }
            Self::TornTail { on: false } => {
                message!("stop-tearing-writes", "disable torn writes on {@nodes}")
            }
        }
    }
}

/// All verbs.
pub const VERBS: [&str; 62] = [
    "kill",
    "stop",
    "start",
    "restart",
    "power-on",
    "pause",
    "resume",
    "power-loss",
    "wipe",
    "isolate",
    "reconnect",
    "partition",
    "heal",
    "latency",
    "packet-loss",
    "corrupt-packet",
    "block-port",
    "drop-idle-connections",
    "fail-dns",
    "slow-fsync",
    "slow-disk",
    "stall-disk",
    "resume-disk",
    "full-disk",
    "free-disk-space",
    "resize-disk",
    "fail-disk",
    "repair-disk",
    "bit-rot",
    "lying-fsync",
    "lose-renames",
    "torn-tail",
    "clock-jump",
    "clock-drift",
    "service-time",
    "set-rate",
    "add-members",
    "create-topic",
    "delete-topic",
    "describe-topic",
    "add-partitions",
    "reassign-partitions",
    "alter-config",
    "elect-leaders",
    "list-topics",
    "delete-group",
    "read-back",
    "describe-quorum",
    "add-voter",
    "remove-voter",
    "upgrade-features",
    "unregister-broker",
    "force-standalone",
    "drop-request",
    "drop-response",
    "delay-response",
    "return-error",
    "roll",
    "delete-znode",
    "set-znode",
    "raise-controller-epoch",
    "nothing",
];

/// Reads the action of a step from its keys. `api` is the API of the request that triggers the
/// step, if any.
pub fn read(fields: &mut TableReader<'_>, api: Option<Api>) -> Option<Action> {
    fields.require("do", "add an action, such as `do = \"kill\"`");
    let words = VERBS.map(|verb| (verb, verb));
    let Some(verb) = fields.one_of(
        "do",
        "The action: a fault, the end of a fault, or an admin command",
        "E0402",
        &words,
    ) else {
        fields.ignore_others();
        return None;
    };
    fields.name = format!("this `{verb}` step");
    if is_kraft_verb(verb) {
        fields.cx.mention(verb, &fields.value_span("do"));
    }
    if admin::VERBS.contains(&verb) {
        let admin = admin::read(verb, fields)?;
        let mut targets = Selector::NOBODY;
        if admin.command.changes_voters() {
            fields.require("nodes", "add the controller, such as `nodes = \"controller-4\"`");
            targets =
                selector::read(fields, "nodes", "A selector that matches exactly one controller")?;
        } else if admin.command.has_target() {
            fields.require("nodes", "add the broker, such as `nodes = \"kafka-4\"`");
            targets =
                selector::read(fields, "nodes", "A selector that matches exactly one broker")?;
        }
        return Some(Action::new(ActionKind::Admin(Box::new(admin)), targets));
    }
    if request::VERBS.contains(&verb) {
        let (fault, lasts) = request::read_fault(verb, api, fields)?;
        let kind = ActionKind::Request { fault, lasts };
        return Some(Action::new(kind, Selector::NOBODY));
    }
    if verb == "add-members" {
        let count =
            fields.number("members", "The number of members to add (default: 1)", limits::MEMBERS);
        let group = fields.required_text("group", "The consumer group")?;
        fields.cx.mention(&group, &group.span);
        let kind = ActionKind::AddMembers { group: group.value, count: count.unwrap_or(1) };
        return Some(Action::new(kind, Selector::NOBODY));
    }
    if matches!(verb, "delete-znode" | "set-znode" | "raise-controller-epoch" | "nothing") {
        let kind = if verb == "nothing" {
            ActionKind::Nothing
        } else {
            ActionKind::ZooKeeperShell(read_shell_command(verb, fields)?)
        };
        return Some(Action::new(kind, Selector::NOBODY));
    }
    let (targets, peers) = read_targets(verb, fields);
    let kind = read_kind(verb, fields)?;
    let change = if kind.starts_processes() || matches!(kind, ActionKind::Roll(_)) {
        node_change::read(fields)
    } else {
        None
    };
    Some(Action { kind, targets, peers, change })
}

fn is_kraft_verb(verb: &str) -> bool {
    matches!(
        verb,
        "describe-quorum"
            | "add-voter"
            | "remove-voter"
            | "force-standalone"
            | "upgrade-features"
            | "unregister-broker"
    )
}

/// Validates an action that was built in code rather than read from a file.
pub(crate) fn check(action: &Action, fields: &TableReader<'_>) {
    let cx = fields.cx;
    let span = &fields.span;
    if [Some(&action.targets), action.peers.as_ref()].contains(&Some(&Selector::union([]))) {
        cx.error(selector::CODE, span, "the list of nodes is empty").help("name at least one node");
    }
    if let Some(change) = &action.change {
        node_change::check(change, fields);
    }
    match &action.kind {
        ActionKind::Roll(roll) => roll::check(roll, fields),
        ActionKind::Admin(admin) => admin::check(admin, fields),
        ActionKind::ZooKeeperShell(
            ShellCommand::Delete { path } | ShellCommand::Set { path, .. },
        ) => _ = look_up(&fields.locate("path", path.clone()), "path", "E0106", &ZNODES, cx),
        ActionKind::Latency { bounds: Some((min, max)) }
        | ActionKind::Disk(DiskAction::SyncLatency { bounds: Some((min, max)) }) => {
            check_bounds(&fields.locate("min", *min), &fields.locate("max", *max), cx);
        }
        ActionKind::PacketLoss { per_million } => {
            fields.check_range("per-million", Some(*per_million), limits::PER_MILLION);
        }
        ActionKind::Filter { filter: Filter::Port(port), .. } => {
            fields.check_range("port", Some(*port), limits::PORT);
        }
        ActionKind::Disk(DiskAction::Slow { latency, .. }) => {
            check_disk_latency(&fields.locate("latency", *latency), cx);
        }
        ActionKind::Disk(DiskAction::Resize { size }) => {
            fields.check_range("size", Some(*size), limits::DISK_SIZE);
        }
        ActionKind::SetRate { interval: Some(Duration::ZERO) } => report_zero_interval(span, cx),
        ActionKind::ClockDrift { ppm } => check_drift((*ppm).into(), span, cx),
        ActionKind::AddMembers { count, .. } => {
            fields.check_range("members", Some(*count), limits::MEMBERS);
        }
        _ => {}
    }
}

fn check_bounds(min: &Located<Duration>, max: &Located<Duration>, cx: &FileContext) -> Option<()> {
    if min.value > max.value {
        let message = format!("`max` ({}) is less than `min` ({})", max.value, min.value);
        cx.error("E0113", &max.span, message)
            .also(&min.span, "`min` is set here")
            .help("swap the two values");
        return None;
    }
    Some(())
}

fn check_disk_latency(latency: &Located<Duration>, cx: &FileContext) {
    if latency.value == Duration::ZERO {
        cx.error("E0105", &latency.span, "`latency` must be greater than zero");
    }
}

fn report_zero_interval(span: &Span, cx: &FileContext) {
    cx.error("E0105", span, "the interval between batches must be greater than zero")
        .help("to stop a producer, use `do = \"stop\"`");
}

fn check_drift(ppm: i128, span: &Span, cx: &FileContext) {
    if ppm.abs() > DRIFT_MAX {
        cx.error("E0105", span, "`ppm` must be between -999999 and 999999");
    }
}

fn read_shell_command(verb: &str, fields: &mut TableReader<'_>) -> Option<ShellCommand> {
    fields.cx.mention(verb, &fields.value_span("do"));
    if verb == "raise-controller-epoch" {
        return Some(ShellCommand::RaiseControllerEpoch);
    }
    fields.require("path", "add the znode, such as `path = \"/controller\"`");
    let paths = ZNODES.map(|(path, ())| (path, path.to_owned()));
    let path = fields.word("path", "The znode path, relative to the brokers' chroot", &paths);
    if verb == "delete-znode" {
        return Some(ShellCommand::Delete { path: path? });
    }
    let data = fields.required_text("data", "The new data of the znode")?.value;
    Some(ShellCommand::Set { path: path?, data })
}

fn read_kind(verb: &str, fields: &mut TableReader<'_>) -> Option<ActionKind> {
    Some(match verb {
        "roll" => ActionKind::Roll(roll::read(fields).into()),
        "partition" => ActionKind::Partition {
            one_way: fields.flag("one-way", "Only drop packets that travel from `from` to `to`"),
        },
        "heal" if fields.has("from") => ActionKind::Heal,
        "heal" => ActionKind::HealAll,
        "latency" => ActionKind::Latency { bounds: Some(read_latency_bounds(fields)?) },
        "packet-loss" => ActionKind::PacketLoss { per_million: read_loss(fields)? },
        "corrupt-packet" => ActionKind::CorruptPacket,
        "block-port" => {
            fields.require("port", "add the port, such as `port = 3888`");
            let port = fields.number("port", "The TCP port on the `to` side", limits::PORT)?;
            ActionKind::Filter { filter: Filter::Port(port), is_on: true }
        }
        "drop-idle-connections" => {
            fields.require("idle", "add the idle timeout, such as `idle = \"60s\"`");
            let idle = fields.duration("idle", "The time after which a connection is dropped")?;
            ActionKind::Filter { filter: Filter::Idle(idle.value), is_on: true }
        }
        "fail-dns" => ActionKind::Filter { filter: Filter::Name, is_on: true },
        "clock-jump" => {
            let by = fields.required_text(
                "by",
                "The size of the jump, as a signed duration such as `+40s` or `-40s`",
            )?;
            ActionKind::ClockJump { by: time::parse_signed_duration(&by, fields.cx)? }
        }
        "clock-drift" => ActionKind::ClockDrift { ppm: read_clock_drift(fields)? },
        "set-rate" => {
            if !fields.has("interval") {
                fields.require("rate", "add the new rate, such as `rate = \"500/s\"`");
            }
            let interval = client_reader::read_rate(fields, "interval")?;
            if interval == Duration::ZERO {
                report_zero_interval(&fields.value_span("interval"), fields.cx);
            }
            ActionKind::SetRate { interval: Some(interval) }
        }
        "service-time" => {
            let per_input = fields.duration(
                "per-input",
                "The processing time added for every input that the node handles",
            );
            let description = "The processing time added for every input byte, in nanoseconds";
            let per_byte_nanos =
                fields.number("per-byte-nanos", description, 0..=u64::MAX).unwrap_or(0);
            let per_input = per_input.map_or(Duration::ZERO, |span| span.value);
            ActionKind::ServiceTime { per_input, per_byte_nanos }
        }
        _ => ActionKind::Disk(match verb {
            "slow-fsync" => DiskAction::SyncLatency { bounds: Some(read_latency_bounds(fields)?) },
            "slow-disk" => read_slow_disk(fields)?,
            "full-disk" => {
                let free = fields.number(
                    "free-bytes",
                    "The number of bytes left free (default: 0)",
                    0..=u64::MAX,
                );
                DiskAction::Full { free: free.unwrap_or(0) }
            }
            "resize-disk" => {
                fields.require("size", "add the new size, such as `size = \"2TB\"`");
                let size = topic::read_size(fields, "size", "The new size, such as `2TB`");
                fields.check_range("size", size, limits::DISK_SIZE);
                DiskAction::Resize { size: size? }
            }
            "fail-disk" => {
                let words = [("writes", DiskAction::FailWrites), ("syncs", DiskAction::FailSyncs)];
                fields
                    .word("operations", "The disk operations that fail (default: `writes`)", &words)
                    .unwrap_or(DiskAction::FailWrites)
            }
            "bit-rot" => {
                let path =
                    fields.required_text("path", "A substring of the path of the file to corrupt");
                DiskAction::BitRot { path: path.unwrap_or_default().value }
            }
            simple => return ActionKind::of_simple_verb(simple),
        }),
    })
}

fn read_slow_disk(fields: &mut TableReader<'_>) -> Option<DiskAction> {
    let words = [("reads", (true, false)), ("writes", (false, true)), ("all", (true, true))];
    let (reads, writes) = fields
        .word("operations", "The disk operations that are delayed (default: `all`)", &words)
        .unwrap_or((true, true));
    fields.require("latency", "add the delay, such as `latency = \"2s\"`");
    let latency = fields.duration("latency", "The delay for each disk operation")?;
    check_disk_latency(&latency, fields.cx);
    Some(DiskAction::Slow { reads, writes, latency: latency.value })
}

/// Reads `latency`, or `min` and `max`.
fn read_latency_bounds(fields: &mut TableReader<'_>) -> Option<(Duration, Duration)> {
    let latency = fields.duration("latency", "A fixed latency, instead of `min` and `max`");
    let min = fields.duration("min", "The minimum latency");
    let max = fields.duration("max", "The maximum latency");
    if let Some(latency) = latency {
        return Some((latency.value, latency.value));
    }
    match (min, max) {
        (Some(min), Some(max)) => {
            check_bounds(&min, &max, fields.cx).map(|()| (min.value, max.value))
        }
        (None, Some(max)) => Some((Duration::ZERO, max.value)),
        (min, None) => {
            let key = if min.is_some() { "max" } else { "latency" };
            if !fields.has(key) {
                fields
                    .report_missing(key)
                    .help("set a fixed `latency = \"100ms\"`, or a range with `min` and `max`");
            }
            None
        }
    }
}

fn read_loss(fields: &mut TableReader<'_>) -> Option<u32> {
    let percent: Option<u32> =
        fields.number("percent", "The percentage of packets to drop", 0..=100);
    let per_million = fields.number(
        "per-million",
        "The number of packets to drop per million",
        limits::PER_MILLION,
    );
    fields.not_both("percent", "per-million");
    if !fields.has("percent") && !fields.has("per-million") {
        fields
            .report_missing("percent")
            .help("add the loss rate, such as `percent = 10` or `per-million = 500`");
    }
    percent.map(|percent| percent * 10_000).or(per_million)
}

fn read_clock_drift(fields: &mut TableReader<'_>) -> Option<i64> {
    fields.require("ppm", "add the drift in µs per second, such as `ppm = 500`");
    let schema =
        || json!({ "type": "integer", "minimum": -DRIFT_MAX as i64, "maximum": DRIFT_MAX as i64 });
    let value = fields.value(
        "ppm",
        "The clock drift in µs per second: positive is fast, negative is slow",
        schema,
    )?;
    let Some(ppm) = integer(value) else {
        number(value, "`ppm`", fields.cx);
        return None;
    };
    check_drift(ppm, &value.span(), fields.cx);
    i64::try_from(ppm).ok()
}

/// Reads the nodes of a step (`nodes` or `hosts`), or both sides (`from` and `to`).
fn read_targets(verb: &str, fields: &mut TableReader<'_>) -> (Selector, Option<Selector>) {
    if LINK_VERBS.contains(&verb) {
        let has_sides = verb != "heal" || fields.has("from") || fields.has("to");
        if has_sides {
            fields.require("from", "add the nodes on one side, such as `from = \"kafka-1\"`");
            fields.require("to", "add the nodes on the other side, such as `to = \"kafka-2\"`");
        }
        let from =
            selector::read(fields, "from", "A selector for the nodes on one side of the link");
        let to =
            selector::read(fields, "to", "A selector for the nodes on the other side of the link");
        let peers = has_sides.then(|| to.unwrap_or(Selector::NOBODY));
        return (from.unwrap_or(Selector::NOBODY), peers);
    }
    let description =
        "The target nodes: names, patterns, roles, or a choice such as `any 2 of zk-*`";
    let nodes = selector::read(fields, "nodes", description);
    let hosts = read_hosts(fields);
    fields.not_both("nodes", "hosts");
    if !fields.has("nodes") && !fields.has("hosts") {
        fields.report_missing("nodes").help("add the target nodes, such as `nodes = \"kafka-1\"`");
    }
    (nodes.or(hosts).unwrap_or(Selector::NOBODY), None)
}

/// Reads a selector of `[hosts]` entries (`h1`, `h1, h2`, `any 2 of h*`). It selects all nodes on
/// them.
fn read_hosts(fields: &mut TableReader<'_>) -> Option<Selector> {
    let selector = selector::read(
        fields,
        "hosts",
        "The target machines from [hosts]. Selects all nodes on them",
    )?;
    Some(selector.map(&mut |part| match part {
        Selector::Named(_, name) => Some(Selector::Named(NameKind::Host, name.clone())),
        Selector::Any { count, selector, .. } => match &**selector {
            Selector::Named(_, pattern) => {
                Some(Selector::AnyHosts { count: *count, pattern: pattern.clone() })
            }
            _ => None,
        },
        _ => None,
    }))
}
