//! Translates step actions into faults in the simulated world.

use history::faults::{DEFAULT_LINK_LATENCY, DEFAULT_SYNC_LATENCY};
use kafka_proxy::RequestPattern;
use locales::{Message, message};
use machine::{Duration, SortedSet};
use scenario::action::{Action, ActionKind, DiskAction, Filter, request_fault_message};
use scenario::plan::Plan;
use scenario::selector::Selector;
use world::{ClockFault, ConnectionFilter, DiskFault, Fault, HostId, NodeId};

use crate::deploy::Deployment;

/// Returns the faults that apply an action to `targets`. For a network fault, `peers` are the nodes
/// at the other end of the links.
pub fn faults_of(
    action: &ActionKind,
    targets: &[String],
    peers: &[String],
    plan: &Plan,
    deployment: &Deployment,
) -> Vec<Fault> {
    let id = |name: &String| deployment.nodes.get(name).copied();
    let nodes: Vec<NodeId> = targets.iter().filter_map(id).collect();
    let others: Vec<NodeId> = peers.iter().filter_map(id).collect();
    let rest = || -> Vec<NodeId> {
        deployment.world.nodes().filter(|node| !nodes.contains(node)).collect()
    };
    let host = |node: &NodeId| deployment.world.host_of(*node);
    // Creates a fault for every link from one side to the other, and for the reverse links if
    // `both` is set. Nodes on the same host cannot be disconnected.
    let links =
        |from: &[NodeId], to: &[NodeId], both: bool, make: &dyn Fn(HostId, HostId) -> Fault| {
            let mut faults = Vec::new();
            for from in from.iter().map(host) {
                for to in to.iter().map(host).filter(|to| *to != from) {
                    faults.push(make(from, to));
                    if both {
                        faults.push(make(to, from));
                    }
                }
            }
            faults
        };
    let each = |make: &dyn Fn(NodeId) -> Fault| -> Vec<Fault> {
        nodes.iter().map(|node| make(*node)).collect()
    };
    match action {
        ActionKind::Kill => each(&|node| Fault::Kill { node }),
        ActionKind::Stop => each(&|node| Fault::Stop { node }),
        ActionKind::Start | ActionKind::AddMembers { .. } => each(&|node| Fault::Restart { node }),
        // `StepEffects` defers each start until the process has exited.
        ActionKind::Restart => {
            [each(&|node| Fault::Stop { node }), each(&|node| Fault::Restart { node })].concat()
        }
        ActionKind::Pause => each(&|node| Fault::Pause { node }),
        ActionKind::Resume => each(&|node| Fault::Resume { node }),
        ActionKind::PowerLoss => {
            let together = plan.nodes_on_same_hosts(targets);
            let hosts = together.iter().filter_map(id).map(|node| deployment.world.host_of(node));
            let mut hosts: Vec<HostId> = hosts.collect();
            hosts.sort();
            hosts.dedup();
            hosts.into_iter().map(|host| Fault::PowerLoss { host }).collect()
        }
        ActionKind::Wipe => {
            let kill_and_wipe =
                |node: &NodeId| [Fault::Kill { node: *node }, Fault::Wipe { node: *node }];
            nodes.iter().flat_map(kill_and_wipe).collect()
        }
        ActionKind::ForceStandalone => {
            [each(&|node| Fault::Kill { node }), each(&|node| Fault::Restart { node })].concat()
        }
        ActionKind::Partition { one_way } => {
            links(&nodes, &others, !one_way, &|from, to| Fault::Cut { from, to })
        }
        ActionKind::Heal => links(&nodes, &others, true, &|from, to| Fault::Heal { from, to }),
        ActionKind::HealAll => vec![Fault::HealAll],
        ActionKind::Admin(_)
        | ActionKind::Roll(_)
        | ActionKind::ZooKeeperShell(_)
        | ActionKind::Nothing
        | ActionKind::SetRate { .. }
        | ActionKind::Request { .. } => Vec::new(),
        ActionKind::Isolate => links(&nodes, &rest(), true, &|from, to| Fault::Cut { from, to }),
        ActionKind::Reconnect => links(&nodes, &rest(), true, &|from, to| Fault::Heal { from, to }),
        ActionKind::Latency { bounds } => {
            let (low, high) = bounds.unwrap_or(DEFAULT_LINK_LATENCY);
            links(&nodes, &others, true, &|from, to| Fault::Latency { from, to, low, high })
        }
        ActionKind::PacketLoss { per_million } => {
            let per_million = *per_million;
            links(&nodes, &others, true, &|from, to| Fault::Loss { from, to, per_million })
        }
        ActionKind::CorruptPacket => {
            links(&nodes, &others, false, &|from, to| Fault::CorruptPacket { from, to })
        }
        &ActionKind::Filter { filter, is_on } => {
            let (filter, is_two_way) = match filter {
                Filter::Port(port) => (ConnectionFilter::Port(port), false),
                Filter::Idle(idle) => (ConnectionFilter::Idle(idle), true),
                Filter::Name => (ConnectionFilter::Name, false),
            };
            links(&nodes, &others, is_two_way, &|from, to| Fault::Filter {
                from,
                to,
                filter,
                is_on,
            })
        }
        ActionKind::Disk(action) => {
            let fault = disk_fault(action);
            each(&|node| Fault::Disk { node, fault: fault.clone() })
        }
        ActionKind::ClockJump { by } => {
            each(&|node| Fault::Clock { node, change: ClockFault::Step { micros: *by } })
        }
        ActionKind::ClockDrift { ppm } => {
            each(&|node| Fault::Clock { node, change: ClockFault::Drift { ppm: *ppm } })
        }
        ActionKind::ServiceTime { per_input, per_byte_nanos } => each(&|node| Fault::ServiceTime {
            node,
            per_input: *per_input,
            per_byte_nanos: *per_byte_nanos,
        }),
    }
}

/// The isolated hosts. They stay isolated when another host reconnects.
#[derive(Default)]
pub struct Isolations(SortedSet<HostId>);

impl Isolations {
    /// Records an action, and removes any of its faults that would end another host's isolation.
    pub fn apply(
        &mut self,
        action: &ActionKind,
        targets: &[String],
        deployment: &Deployment,
        faults: &mut Vec<Fault>,
    ) {
        let nodes = targets.iter().filter_map(|name| deployment.nodes.get(name));
        let hosts = nodes.map(|node| deployment.world.host_of(*node));
        match action {
            ActionKind::Isolate => self.0.extend(hosts),
            ActionKind::HealAll => self.0.clear(),
            ActionKind::Reconnect => {
                hosts.for_each(|host| _ = self.0.remove(&host));
                faults.retain(|fault| match fault {
                    Fault::Heal { from, to } => !self.0.contains(from) && !self.0.contains(to),
                    _ => true,
                });
            }
            _ => {}
        }
    }
}

fn disk_fault(action: &DiskAction) -> DiskFault {
    match action {
        DiskAction::SyncLatency { bounds } => {
            let (low, high) = bounds.unwrap_or(DEFAULT_SYNC_LATENCY);
            DiskFault::SyncLatency { low, high }
        }
        &DiskAction::Slow { reads, writes, latency } => DiskFault::Slow { reads, writes, latency },
        DiskAction::Stall => DiskFault::Stall,
        DiskAction::Resume => DiskFault::Resume,
        DiskAction::Full { free } => DiskFault::Full { free_bytes: *free },
        DiskAction::Freed => DiskFault::FreeSpace,
        DiskAction::Resize { size } => DiskFault::Resize { size: *size },
        DiskAction::FailWrites => DiskFault::FailWrites,
        DiskAction::FailSyncs => DiskFault::FailSyncs,
        DiskAction::Repair => DiskFault::Repair,
        DiskAction::BitRot { path } => DiskFault::BitRot { path_contains: path.clone() },
        DiskAction::LyingSync { on } => DiskFault::LyingSync(*on),
        DiskAction::LoseRenames { on } => DiskFault::LoseRenames(*on),
        DiskAction::TornTail { on } => DiskFault::TornTail(*on),
    }
}

/// Returns a copy of the action that targets exactly these nodes.
pub fn with_fixed_targets(action: &Action, targets: &[String], peers: &[String]) -> Action {
    Action {
        kind: action.kind.clone(),
        change: action.change.clone(),
        targets: Selector::Nodes(targets.to_vec()),
        peers: action.peers.as_ref().map(|_| Selector::Nodes(peers.to_vec())),
    }
}

/// Describes the action for the timeline, with the names of all nodes.
pub fn describe_action(action: &ActionKind, targets: &[String], peers: &[String]) -> Message {
    // Brackets show which nodes are on the same side of a link.
    let side = |names: &[String]| match names {
        [name] => name.clone(),
        _ => format!("[{}]", names.join(", ")),
    };
    let from = side(targets);
    let nodes = match action {
        _ if targets.is_empty() => message!("no-node", "no node"),
        _ if peers.is_empty() => Message::Verbatim(targets.join(", ")),
        _ if action.is_one_way() => {
            message!("link-one-way", "{from} to {to}", to = side(peers))
        }
        _ => {
            let mut others = peers.to_vec();
            others.retain(|peer| peers.len() == 1 || *peer != from);
            message!("link-both-ways", "{from} and {to}", to = side(&others))
        }
    };
    action.message(&nodes)
}

/// Extends a step's description with the request from `client` that triggered the step.
pub fn with_request(
    description: &Message,
    action: &ActionKind,
    pattern: &RequestPattern,
    client: &str,
) -> Message {
    let request = message!("triggering-request", "{pattern} from {client}");
    match action {
        ActionKind::Request { fault, lasts: Duration::ZERO } => {
            request_fault_message(*fault, &request)
        }
        ActionKind::Request { fault, lasts } => message!(
            "request-fault-lasting",
            "{@first}, and subsequent requests for {lasts}",
            first = request_fault_message(*fault, &request)
        ),
        _ => message!("step-at-request", "{@description} at {@request}"),
    }
}
