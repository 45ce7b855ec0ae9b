//! One function for each verb of the scenario language.

use std::ops::RangeInclusive;

use broker::zk::zookeeper_shell::ShellCommand;
use kafka_proxy::RequestFault;
use kafka_wire::id::TopicPartition;
use machine::{Duration, JvmFault, SortedMap};

use super::kind::{Admin, Reassignment, Roll, Start};
use super::support::collect_errors;
use super::{Nodes, Request, Setting, Step, Topic};
use crate::clients::java::JavaProgram;
use crate::expression::selector::Selector;
use crate::syntax::file_context::NOWHERE;
use crate::syntax::table_reader::TableReader;
use crate::syntax::time::TimeSpan;
use crate::timeline::action::{ActionKind, DiskAction, Filter};
use crate::timeline::admin::{AdminAction, AdminToolCommand};
use crate::timeline::request::error_code;
use crate::timeline::roll::{self, TOOLS};
use crate::timeline::tool::Tool;

/// Generates a function for each verb whose only argument is its target nodes.
macro_rules! node_verbs {
    ($($(#[$description:meta])* $name:ident = $kind:expr;)*) => {$(
        $(#[$description])*
        pub fn $name(nodes: impl Into<Nodes>) -> Step {
            Step::new($kind, nodes)
        }
    )*};
}

node_verbs! {
    /// Kills processes (SIGKILL).
    kill = ActionKind::Kill;
    /// Stops processes (SIGTERM).
    stop = ActionKind::Stop;
    /// Pauses processes (SIGSTOP).
    pause = ActionKind::Pause;
    /// Resumes paused processes.
    resume = ActionKind::Resume;
    /// Powers hosts off.
    power_loss = ActionKind::PowerLoss;
    /// Kills processes and empties their disks.
    wipe = ActionKind::Wipe;
    /// Disconnects nodes from all others.
    isolate = ActionKind::Isolate;
    /// Reconnects isolated nodes.
    reconnect = ActionKind::Reconnect;
    /// Restarts a KRaft controller as the only voter.
    force_standalone = ActionKind::ForceStandalone;
    /// Stalls disks: no operation completes.
    stall_disk = ActionKind::Disk(DiskAction::Stall);
    /// Resumes stalled disks.
    resume_disk = ActionKind::Disk(DiskAction::Resume);
    /// Frees space on full disks.
    free_disk_space = ActionKind::Disk(DiskAction::Freed);
    /// Makes writes fail (`fail-disk`).
    fail_writes = ActionKind::Disk(DiskAction::FailWrites);
    /// Makes fsyncs fail (`fail-disk`).
    fail_syncs = ActionKind::Disk(DiskAction::FailSyncs);
    /// Repairs failing and slow disks.
    repair_disk = ActionKind::Disk(DiskAction::Repair);
    /// fsync returns success without persisting anything.
    lying_fsync = ActionKind::Disk(DiskAction::LyingSync { on: true });
    /// A power loss undoes renames that were not synced.
    lose_renames = ActionKind::Disk(DiskAction::LoseRenames { on: true });
    /// A power loss leaves a torn last write.
    torn_tail = ActionKind::Disk(DiskAction::TornTail { on: true });
    /// Stalls threads before some lock acquisitions. Needs the Apache engine.
    stall_threads = ActionKind::Jvm { fault: JvmFault::ThreadStalls, is_on: true };
    /// Makes sockets accept only part of some writes. Needs the Apache engine.
    short_writes = ActionKind::Jvm { fault: JvmFault::ShortWrites, is_on: true };
}

/// Builds a step from a verb that only takes nodes, such as `kill`. Returns `None` for other verbs.
pub fn step(verb: &str, nodes: impl Into<Nodes>) -> Option<Step> {
    Some(Step::new(ActionKind::of_simple_verb(verb)?, nodes))
}

/// Starts dead processes, and powers their hosts on if necessary.
pub fn start(nodes: impl Into<Nodes>) -> Step<Start> {
    Step::new(ActionKind::Start, nodes)
}

/// Stops processes (SIGTERM), all at once, and starts each as soon as it has exited.
pub fn restart(nodes: impl Into<Nodes>) -> Step<Start> {
    Step::new(ActionKind::Restart, nodes)
}

/// Performs a rolling restart, as a careful operator following a runbook would.
pub fn roll(nodes: impl Into<Nodes>) -> Step<Roll> {
    roll_by(TOOLS[0], nodes)
}

/// Performs a rolling restart with the defaults of a tool: `shell`, `statefulset`, `strimzi`,
/// `cp-ansible` or `drain`.
pub fn roll_by(tool: &str, nodes: impl Into<Nodes>) -> Step<Roll> {
    Step::new(ActionKind::Roll(Box::new(roll::Roll::by(tool))), nodes)
}

fn between(kind: ActionKind, from: impl Into<Nodes>, to: impl Into<Nodes>) -> Step {
    Step::new(kind, from).with_peers(to)
}

fn bounds(range: RangeInclusive<impl Into<TimeSpan>>) -> Option<(Duration, Duration)> {
    let (min, max) = range.into_inner();
    Some((min.into().0, max.into().0))
}

/// Creates a network partition: drops all packets between two sets of nodes.
pub fn partition(from: impl Into<Nodes>, to: impl Into<Nodes>) -> Step {
    between(ActionKind::Partition { one_way: false }, from, to)
}

/// Creates a one-way network partition: drops all packets from `from` to `to`.
pub fn partition_one_way(from: impl Into<Nodes>, to: impl Into<Nodes>) -> Step {
    between(ActionKind::Partition { one_way: true }, from, to)
}

/// Heals the network partition between two sets of nodes.
pub fn heal(from: impl Into<Nodes>, to: impl Into<Nodes>) -> Step {
    between(ActionKind::Heal, from, to)
}

/// Ends all network partitions.
pub fn heal_all() -> Step {
    Step::new(ActionKind::HealAll, Selector::NOBODY)
}

/// Delays all messages from `from` to `to`, including those in flight, until [`release`].
pub fn hold(from: impl Into<Nodes>, to: impl Into<Nodes>) -> Step {
    between(ActionKind::Hold, from, to)
}

/// Ends a [`hold`]. The held messages arrive at once and in order.
pub fn release(from: impl Into<Nodes>, to: impl Into<Nodes>) -> Step {
    between(ActionKind::Release, from, to)
}

/// Changes the network latency between two sets of nodes.
pub fn latency(
    from: impl Into<Nodes>,
    to: impl Into<Nodes>,
    range: RangeInclusive<impl Into<TimeSpan>>,
) -> Step {
    between(ActionKind::Latency { bounds: bounds(range) }, from, to)
}

/// Drops this many packets per million between two sets of nodes.
pub fn packet_loss(from: impl Into<Nodes>, to: impl Into<Nodes>, per_million: u32) -> Step {
    between(ActionKind::PacketLoss { per_million }, from, to)
}

/// Flips a bit in a packet sent from `from` to `to`.
pub fn corrupt_packet(from: impl Into<Nodes>, to: impl Into<Nodes>) -> Step {
    between(ActionKind::CorruptPacket, from, to)
}

/// Drops the packets of the connections from `from` to this port on `to`.
pub fn block_port(from: impl Into<Nodes>, to: impl Into<Nodes>, port: u16) -> Step {
    between(ActionKind::Filter { filter: Filter::Port(port), is_on: true }, from, to)
}

/// Silently drops the connections between two sets of nodes that are idle for longer than `idle`.
pub fn drop_idle_connections(
    from: impl Into<Nodes>,
    to: impl Into<Nodes>,
    idle: impl Into<TimeSpan>,
) -> Step {
    between(ActionKind::Filter { filter: Filter::Idle(idle.into().0), is_on: true }, from, to)
}

/// Makes the names of `to` unresolvable for `from`.
pub fn fail_dns(from: impl Into<Nodes>, to: impl Into<Nodes>) -> Step {
    between(ActionKind::Filter { filter: Filter::Name, is_on: true }, from, to)
}

/// Sets the range of fsync latencies.
pub fn slow_fsync(nodes: impl Into<Nodes>, range: RangeInclusive<impl Into<TimeSpan>>) -> Step {
    Step::new(ActionKind::Disk(DiskAction::SyncLatency { bounds: bounds(range) }), nodes)
}

/// The disk operations to slow down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskOperations {
    /// Reads.
    Reads,
    /// Writes and fsyncs.
    Writes,
    /// Reads, writes and fsyncs.
    All,
}

/// Delays these disk operations by `latency`.
pub fn slow_disk(
    nodes: impl Into<Nodes>,
    operations: DiskOperations,
    latency: impl Into<TimeSpan>,
) -> Step {
    let slow = DiskAction::Slow {
        reads: operations != DiskOperations::Writes,
        writes: operations != DiskOperations::Reads,
        latency: latency.into().0,
    };
    Step::new(ActionKind::Disk(slow), nodes)
}

/// Fills disks until this many bytes are free.
pub fn full_disk(nodes: impl Into<Nodes>, free_bytes: u64) -> Step {
    Step::new(ActionKind::Disk(DiskAction::Full { free: free_bytes }), nodes)
}

/// Flips a bit in a file whose path contains this text.
pub fn bit_rot(nodes: impl Into<Nodes>, path: &str) -> Step {
    Step::new(ActionKind::Disk(DiskAction::BitRot { path: path.to_owned() }), nodes)
}

/// Sets the wall clock forward (`clock-jump`).
pub fn clock_jump(nodes: impl Into<Nodes>, by: impl Into<TimeSpan>) -> Step {
    Step::new(ActionKind::ClockJump { by: by.into().0.as_micros().cast_signed() }, nodes)
}

/// Sets the wall clock back (`clock-jump`).
pub fn clock_jump_back(nodes: impl Into<Nodes>, by: impl Into<TimeSpan>) -> Step {
    Step::new(ActionKind::ClockJump { by: -by.into().0.as_micros().cast_signed() }, nodes)
}

/// Makes clocks run fast by this many µs per second. A negative value makes them run slow.
pub fn clock_drift(nodes: impl Into<Nodes>, ppm: i64) -> Step {
    Step::new(ActionKind::ClockDrift { ppm }, nodes)
}

/// Adds processing time for every input that a node handles, and for every byte of the input.
pub fn service_time(
    nodes: impl Into<Nodes>,
    per_input: impl Into<TimeSpan>,
    per_byte_nanos: u64,
) -> Step {
    Step::new(ActionKind::ServiceTime { per_input: per_input.into().0, per_byte_nanos }, nodes)
}

/// Changes the size of disks, in bytes.
pub fn resize_disk(nodes: impl Into<Nodes>, size: u64) -> Step {
    Step::new(ActionKind::Disk(DiskAction::Resize { size }), nodes)
}

/// Makes producers send this many batches per second.
pub fn set_rate(producers: impl Into<Nodes>, per_second: u64) -> Step {
    let micros = 1_000_000_u64.checked_div(per_second).unwrap_or(0);
    let interval = Some(machine::Duration::from_micros(micros));
    Step::new(ActionKind::SetRate { interval }, producers)
}

/// Starts more members of a consumer group.
pub fn add_members(group: &str, count: usize) -> Step {
    Step::new(ActionKind::AddMembers { group: group.to_owned(), count }, Selector::NOBODY)
}

fn tool_on<Kind>(command: AdminToolCommand, nodes: impl Into<Nodes>) -> Step<Kind> {
    Step::new(ActionKind::Admin(Box::new(AdminAction::new(command))), nodes)
}

fn tool<Kind>(command: AdminToolCommand) -> Step<Kind> {
    tool_on(command, Selector::NOBODY)
}

/// `kafka-topics --create`
pub fn create_topic(topic: Topic) -> Step<Admin> {
    let is_best_effort = topic.is_best_effort;
    let mut errors = Vec::new();
    // A step with errors is never built, so any command can stand in for an invalid one.
    let command = topic.finish(&mut errors).map(AdminToolCommand::CreateTopic);
    let mut step = tool(command.unwrap_or(AdminToolCommand::ReadBack));
    step.errors.extend(errors);
    step.best_effort(is_best_effort)
}

/// `kafka-topics --delete`
pub fn delete_topic(topic: &str) -> Step<Admin> {
    tool(AdminToolCommand::DeleteTopic { topic: topic.to_owned() })
}

/// `kafka-topics --describe`, for one topic.
pub fn describe_topic(topic: &str) -> Step<Admin> {
    tool(AdminToolCommand::DescribeTopic { topic: Some(topic.to_owned()) })
}

/// `kafka-topics --describe`, for all topics.
pub fn describe_topics() -> Step<Admin> {
    tool(AdminToolCommand::DescribeTopic { topic: None })
}

/// `kafka-topics --list`
pub fn list_topics() -> Step<Admin> {
    tool(AdminToolCommand::ListTopics)
}

/// `kafka-topics --alter --partitions`, with the new number of partitions.
pub fn add_partitions(topic: &str, partitions: i32) -> Step<Admin> {
    tool(AdminToolCommand::AddPartitions { topic: topic.to_owned(), partitions })
}

fn reassignment(topic: &str, replicas: SortedMap<i32, Option<Vec<i32>>>) -> Step<Reassignment> {
    let topic = topic.to_owned();
    tool(AdminToolCommand::ReassignPartitions {
        topic,
        replicas,
        is_admin_client: false,
        throttle: None,
    })
}

/// `kafka-reassign-partitions --execute`, with broker ids by partition: `[[2, 3, 4]]`.
pub fn reassign_partitions(
    topic: &str,
    replicas: impl IntoIterator<Item = impl Into<Vec<i32>>>,
) -> Step<Reassignment> {
    let mut replicas: SortedMap<_, _> =
        (0..).zip(replicas.into_iter().map(|ids| Some(ids.into()))).collect();
    // An empty map would mean a cancellation. Insert an empty replica list instead, which
    // validation rejects.
    replicas.entry(0).or_insert(Some(Vec::new()));
    reassignment(topic, replicas)
}

/// `kafka-reassign-partitions --cancel`
pub fn cancel_reassignment(topic: &str) -> Step<Reassignment> {
    reassignment(topic, SortedMap::new())
}

/// `kafka-reassign-partitions --verify`: removes the throttles, if all reassignments are complete.
pub fn verify_reassignment(topic: &str) -> Step<Admin> {
    tool(AdminToolCommand::VerifyReassignment { topic: topic.to_owned() })
}

/// `kafka-configs --alter`, with topic configs by name.
pub fn alter_config<'k>(
    topic: &str,
    config: impl IntoIterator<Item = (&'k str, impl Into<Setting>)>,
) -> Step<Admin> {
    let config = config.into_iter().map(|(key, value)| (key.to_owned(), value.into().for_kafka()));
    tool(AdminToolCommand::AlterConfig { topic: topic.to_owned(), config: config.collect() })
}

/// `kafka-configs --alter --entity-type brokers`, with dynamic configs for one broker.
pub fn alter_broker_config<'k>(
    broker: impl Into<Nodes>,
    config: impl IntoIterator<Item = (&'k str, impl Into<Setting>)>,
) -> Step<Admin> {
    let config = config.into_iter().map(|(key, value)| (key.to_owned(), value.into().for_kafka()));
    let config = config.collect();
    tool_on(AdminToolCommand::AlterBrokerConfig { config, is_cluster_wide: false }, broker)
}

/// `kafka-configs --alter --entity-type brokers --entity-default`, with dynamic configs for all
/// brokers.
pub fn alter_cluster_config<'k>(
    config: impl IntoIterator<Item = (&'k str, impl Into<Setting>)>,
) -> Step<Admin> {
    let config = config.into_iter().map(|(key, value)| (key.to_owned(), value.into().for_kafka()));
    tool(AdminToolCommand::AlterBrokerConfig { config: config.collect(), is_cluster_wide: true })
}

/// `--election-type` of `kafka-leader-election`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Election {
    /// Elects the first replica, if it is in sync.
    Preferred,
    /// Also elects replicas outside the ISR.
    Unclean,
}

fn election(
    election: Election,
    topic: Option<String>,
    partitions: Option<Vec<TopicPartition>>,
) -> Step<Admin> {
    tool(AdminToolCommand::ElectLeaders {
        topic,
        partitions,
        unclean: election == Election::Unclean,
    })
}

/// `kafka-leader-election`, for all partitions.
pub fn elect_leaders(kind: Election) -> Step<Admin> {
    election(kind, None, None)
}

/// `kafka-leader-election`, for all partitions of a topic.
pub fn elect_topic_leaders(kind: Election, topic: &str) -> Step<Admin> {
    election(kind, Some(topic.to_owned()), None)
}

/// `kafka-leader-election`, for one partition.
pub fn elect_partition_leader(kind: Election, topic: &str, partition: i32) -> Step<Admin> {
    election(kind, None, Some(vec![TopicPartition::new(topic, partition)]))
}

/// `kafka-consumer-groups --delete`
pub fn delete_group(group: &str) -> Step<Admin> {
    tool(AdminToolCommand::DeleteGroup { group: group.to_owned() })
}

/// Reads all topics, configs, logs and committed offsets, for the black-box checks.
pub fn read_back() -> Step<Admin> {
    tool(AdminToolCommand::ReadBack)
}

/// `kafka-metadata-quorum describe --status`
pub fn describe_quorum() -> Step<Admin> {
    tool(AdminToolCommand::DescribeQuorum)
}

/// `kafka-metadata-quorum add-controller`
pub fn add_voter(controller: impl Into<Nodes>) -> Step<Admin> {
    tool_on(AdminToolCommand::AddVoter, controller)
}

/// `kafka-metadata-quorum remove-controller`
pub fn remove_voter(controller: impl Into<Nodes>) -> Step<Admin> {
    tool_on(AdminToolCommand::RemoveVoter, controller)
}

/// `kafka-features upgrade --release-version`: all features of this release.
pub fn upgrade_features(release: &str) -> Step<Admin> {
    tool(AdminToolCommand::UpgradeFeatures { release: release.to_owned(), all: true })
}

/// `kafka-features upgrade --metadata`: only `metadata.version`.
pub fn upgrade_metadata_version(release: &str) -> Step<Admin> {
    tool(AdminToolCommand::UpgradeFeatures { release: release.to_owned(), all: false })
}

/// `kafka-cluster unregister`
pub fn unregister_broker(broker: impl Into<Nodes>) -> Step<Admin> {
    tool_on(AdminToolCommand::UnregisterBroker, broker)
}

fn request_fault(request: Request, fault: RequestFault) -> Step {
    let kind = ActionKind::Request { fault, lasts: Duration::ZERO };
    Step::new(kind, Selector::NOBODY).request(request)
}

/// Resets the connection before the broker receives this request.
pub fn drop_request(request: Request) -> Step {
    request_fault(request, RequestFault::DropRequest)
}

/// Resets the connection after the broker has executed this request.
pub fn drop_response(request: Request) -> Step {
    request_fault(request, RequestFault::DropResponse)
}

/// Delays the response to this request.
pub fn delay_response(request: Request, by: impl Into<TimeSpan>) -> Step {
    request_fault(request, RequestFault::DelayResponse(by.into().0))
}

/// Responds to this request with an error that a real broker could return for it, such as
/// `NOT_ENOUGH_REPLICAS`.
pub fn return_error(request: Request, error: &str) -> Step {
    let mut errors = Vec::new();
    let mut code = None;
    collect_errors(&mut errors, |cx| {
        TableReader::check_value(cx, &NOWHERE, None, |fields| {
            code = error_code(&error.to_owned().into(), request.api, fields);
        });
    });
    let mut step = request_fault(request, RequestFault::ReturnError(code.unwrap_or_default()));
    step.errors = errors;
    step
}

fn shell(command: ShellCommand) -> Step {
    Step::new(ActionKind::ZooKeeperShell(command), Selector::NOBODY)
}

/// `delete` in `zookeeper-shell`
pub fn delete_znode(path: &str) -> Step {
    shell(ShellCommand::Delete { path: path.to_owned() })
}

/// `set` or `create` in `zookeeper-shell`
pub fn set_znode(path: &str, data: &str) -> Step {
    shell(ShellCommand::Set { path: path.to_owned(), data: data.to_owned() })
}

/// Sets `/controller_epoch` above the KRaft epoch, for a migration rollback.
pub fn raise_controller_epoch() -> Step {
    shell(ShellCommand::RaiseControllerEpoch)
}

/// Runs one of Apache's command-line tools, such as `kafka-acls`. Needs the Apache engine.
pub fn run_tool(name: &str, args: &[&str]) -> Step {
    let args = args.iter().map(|argument| (*argument).to_owned()).collect();
    let invocation = JavaProgram { args, ..JavaProgram::default() };
    let tool = Tool { name: name.to_owned(), invocation };
    Step::new(ActionKind::RunTool(tool.into()), Selector::NOBODY)
}

/// A no-op step that only gives a name to a point in time.
pub fn nothing() -> Step {
    Step::new(ActionKind::Nothing, Selector::NOBODY)
}
