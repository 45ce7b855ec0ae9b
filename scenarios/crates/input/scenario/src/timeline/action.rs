//! Step actions: faults, actions that end faults, and admin commands. Defines how each action is
//! described and undone. [`crate::timeline::verbs`] defines how it is written.

use std::fmt;

use broker::zk::zookeeper_shell::ShellCommand;
use kafka_proxy::RequestFault;

use locales::{Message, message};
use machine::{Duration, JvmFault};
use serde::{Deserialize, Serialize};

use crate::expression::selector::Selector;
use crate::syntax::time;
use crate::timeline::admin::AdminAction;
use crate::timeline::node_change::NodeChange;
use crate::timeline::roll::{self, Roll};
use crate::timeline::tool::Tool;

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
    /// The log directory to whose disk a disk fault or `wipe` is limited.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub directory: Option<String>,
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
    /// Ends all network partitions, isolations and holds.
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
    /// Runs one of Apache's own command-line tools.
    RunTool(Box<Tool>),
    /// Adds processing time for every input that a node handles, and for every byte of the input.
    ServiceTime {
        per_input: Duration,
        per_byte_nanos: u64,
    },
    /// Starts or ends a fault that needs the Apache engine.
    Jvm {
        fault: JvmFault,
        is_on: bool,
    },
    /// Delays all messages from one side to the other until they are released.
    Hold,
    /// Delivers the held messages from one side to the other, and ends the hold.
    Release,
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
        Self { kind, targets, peers: None, change: None, directory: None }
    }

    /// The action that undoes this one, or `None` if it cannot be undone. `step` is the id of the
    /// step that executed this action.
    pub fn undo(&self, step: &str) -> Option<Self> {
        let peers = self.peers.as_ref().map(|_| Selector::Peers { step: step.to_owned() });
        Some(Self {
            kind: self.kind.undo()?,
            targets: Selector::Victims { step: step.to_owned() },
            peers,
            change: None,
            directory: self.directory.clone(),
        })
    }
}

impl ActionKind {
    /// The tool of a `run-tool` step.
    pub fn tool(&self) -> Option<&Tool> {
        let Self::RunTool(tool) = self else { return None };
        Some(tool)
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
            Self::RunTool(tool) => !tool.is_read_only(),
            _ => !self.is_repair(),
        }
    }

    /// Whether the action changes how fast its targets work or communicate.
    pub(crate) fn is_slowdown(&self) -> bool {
        matches!(
            self,
            Self::ServiceTime { .. }
                | Self::Latency { .. }
                | Self::Hold
                | Self::PacketLoss { .. }
                | Self::Disk(
                    DiskAction::Slow { .. } | DiskAction::SyncLatency { .. } | DiskAction::Stall
                )
        )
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
                | Self::Release
                | Self::SetRate { interval: None }
                | Self::Latency { bounds: None }
                | Self::PacketLoss { per_million: 0 }
                | Self::Filter { is_on: false, .. }
                | Self::Jvm { is_on: false, .. }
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
            Self::Hold => Self::Release,
            Self::Latency { .. } => Self::Latency { bounds: None },
            Self::PacketLoss { .. } => Self::PacketLoss { per_million: 0 },
            Self::Filter { filter, .. } => Self::Filter { filter: *filter, is_on: false },
            Self::Jvm { fault, .. } => Self::Jvm { fault: *fault, is_on: false },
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
            | Self::Release
            | Self::CorruptPacket
            | Self::Request { .. }
            | Self::Roll(_)
            | Self::ZooKeeperShell(_)
            | Self::Nothing
            | Self::RunTool(_)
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

    /// Whether an action between two sets of nodes affects only one direction.
    pub fn is_one_way(&self) -> bool {
        matches!(
            self,
            Self::Partition { one_way: true }
                | Self::CorruptPacket
                | Self::Hold
                | Self::Release
                | Self::Filter { filter: Filter::Port(_) | Filter::Name, .. }
        )
    }

    pub fn has_targets(&self) -> bool {
        match self {
            Self::Admin(admin) => admin.command.has_target(),
            other => !matches!(
                other,
                Self::HealAll | Self::ZooKeeperShell(_) | Self::RunTool(_) | Self::Nothing
            ),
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
            Self::RunTool(tool) => message!("run-tool", "run {tool}", tool = tool.name),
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
            Self::Hold => message!("hold", "hold the messages from {@nodes}"),
            Self::Release => message!("release", "release the messages from {@nodes}"),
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
            Self::Jvm { fault: JvmFault::ThreadStalls, is_on: true } => {
                message!("stall-threads", "stall threads on {@nodes}")
            }
            Self::Jvm { fault: JvmFault::ThreadStalls, is_on: false } => {
                message!("stop-stalling-threads", "stop stalling threads on {@nodes}")
            }
            Self::Jvm { fault: JvmFault::ShortWrites, is_on: true } => {
                message!("short-writes", "enable short socket writes on {@nodes}")
            }
            Self::Jvm { fault: JvmFault::ShortWrites, is_on: false } => {
                message!("stop-short-writes", "disable short socket writes on {@nodes}")
            }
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
    let min = min.to_string().replace('s', " s");
    let max = max.to_string().replace('s', " s");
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
