//! The steps of a timeline: one function for each verb of the scenario language.

use super::application::Request;
use super::value::{Table, Value, keys};

/// An entry of `steps`. It needs a time: [`Step::at`], [`Step::every`] or [`Step::when`].
#[derive(Clone, Debug, Default)]
pub struct Step {
    pub table: Table,
}

impl From<Step> for Value {
    /// Puts the id and the time first, as in hand-written scenarios.
    fn from(Step { table: Table(mut entries) }: Step) -> Self {
        entries.sort_by_key(|(key, _)| match key.as_str() {
            "id" => 0,
            "at" | "every" | "when" | "on" | "request" | "response" => 1,
            _ => 2,
        });
        Table(entries).into()
    }
}

/// A step with this verb. Its keys are set individually (`step("power-loss").hosts("h1")`).
pub fn step(verb: &str) -> Step {
    Step::default().with("do", verb)
}

keys!(Step {
    /// The id of the step. Other steps, expectations and selectors refer to it.
    id = "id",
    /// Runs the step once, at a time or within a window: `15s`, `15s..18s`, `down + 5s`.
    at = "at",
    /// Repeats the step with this period.
    every = "every",
    /// The time of the first repetition.
    starting = "starting",
    /// The number of repetitions.
    times = "times",
    /// Runs the step as soon as this condition is true.
    when = "when",
    /// As soon as a node reaches this coverage mark.
    on = "on",
    /// As soon as a client has sent this [`Request`].
    request = "request",
    /// Just before a client gets the response to this [`Request`].
    response = "response",
    /// For how long to wait for the mark.
    within = "within",
    /// The delay after the condition became true.
    after = "after",
    /// Undoes the step after this time (`for`).
    lasting = "for",
    /// The step does what it can at that moment, and may have no effect.
    best_effort = "best-effort",
    /// The nodes, as a selector.
    nodes = "nodes",
    /// The hosts, with all nodes on them.
    hosts = "hosts",
    /// The release with which a restart starts its nodes.
    kafka_version = "kafka-version",
    /// The keys of `server.properties` that they no longer have.
    remove_config = "remove-config",
    /// Whether they have another IP address.
    new_address = "new-address",
    /// The file of a node in a migration: `zookeeper`, `migration` or `kraft`.
    mode = "mode",
    /// The order of the nodes in a roll.
    order = "order",
    /// What must hold before each stop of a roll.
    gate = "gate",
    /// From SIGTERM to SIGKILL.
    grace_period = "grace-period",
    /// The pause of a roll after each start.
    sleep = "sleep",
    /// What must hold after each start of a roll.
    wait_for = "wait-for",
    /// Between two looks at a gate.
    interval = "interval",
    /// Each node of a roll comes back with an empty disk.
    wipe = "wipe",
    /// A roll goes on after its timeout.
    ignore_errors = "ignore-errors",
    /// The content of a znode.
    data = "data",
    /// Upgrades all features of the release, not only `metadata.version`.
    all = "all",
    /// One side of the network link.
    from = "from",
    /// The other side of the network link.
    to = "to",
    /// Cuts only the direction from `from` to `to`.
    one_way = "one-way",
    /// The minimum latency.
    min = "min",
    /// The maximum latency.
    max = "max",
    /// The latency of every fsync, or of a slow disk.
    latency = "latency",
    /// Packet loss in percent.
    percent = "percent",
    /// Packet loss per million packets.
    per_million = "per-million",
    /// The number of bytes that are still free on a full disk.
    free_bytes = "free-bytes",
    /// The disk operations that fail (`writes`, `syncs`) or are slow (`reads`, `writes`, `all`).
    operations = "operations",
    /// A part of the path of the file in which a bit is flipped.
    path = "path",
    /// How far the clock jumps: `+40s`.
    by = "by",
    /// The clock drift in ppm.
    ppm = "ppm",
    /// The processing time of each input.
    per_input = "per-input",
    /// The processing time of each input byte, in ns.
    per_byte_nanos = "per-byte-nanos",
    /// The number of members to add.
    members = "members",
    /// The topic of an admin command.
    topic = "topic",
    /// The number of partitions, or the partitions for which to elect leaders.
    partitions = "partitions",
    /// The number of replicas of each partition.
    replication_factor = "replication-factor",
    /// `min.insync.replicas`
    min_insync_replicas = "min-insync-replicas",
    /// Broker ids by partition.
    replicas = "replicas",
    /// The first partition to reassign.
    partition = "partition",
    /// Cancels a reassignment.
    cancel = "cancel",
    /// Limits a reassignment to this many bytes per second for each broker.
    throttle = "throttle",
    /// Removes the throttles, if all reassignments are complete.
    verify = "verify",
    /// Reassigns with the request of the admin client, which may name brokers that are down.
    admin_client = "admin-client",
    /// Whether out-of-sync replicas may be elected.
    unclean = "unclean",
    /// `--bootstrap-server` of an admin command.
    bootstrap = "bootstrap",
    /// The timeout of an admin command.
    timeout = "timeout",
    /// The expected exit code of an admin command.
    expect_exit = "expect-exit",
    /// Text that the output of an admin command must contain: one string or several.
    expect_output = "expect-output",
});

impl Step {
    /// The same step, due immediately. It gets this name unless it already has one.
    pub fn immediately(mut self, name: &str) -> Self {
        let Table(entries) = &mut self.table;
        let is_time = |key: &str| {
            matches!(
                key,
                "at" | "every"
                    | "when"
                    | "on"
                    | "request"
                    | "response"
                    | "within"
                    | "after"
                    | "starting"
                    | "times"
            )
        };
        entries.retain(|(key, _)| !is_time(key));
        let is_named = entries.iter().any(|(key, _)| key == "id");
        let this = if is_named { self } else { self.id(name) };
        this.at("0s")
    }

    /// A key of `server.properties` with which a restart starts its nodes.
    #[must_use]
    pub fn kafka_config(mut self, key: &str, value: impl Into<Value>) -> Self {
        self.table.table("kafka-config").set(key, value);
        self
    }

    /// Sets a topic config in an admin command.
    #[must_use]
    pub fn config(mut self, key: &str, value: impl Into<Value>) -> Self {
        self.table.table("config").set(key, value);
        self
    }
}

macro_rules! argument_type {
    () => {
        &str
    };
    ($type:ty) => {
        $type
    };
}

macro_rules! verbs {
    ($($(#[$about:meta])* $name:ident($($key:ident $(: $type:ty)?),*) = $verb:literal,)*) => {
        $($(#[$about])*
        pub fn $name($($key: argument_type!($($type)?)),*) -> Step {
            step($verb)$(.with(stringify!($key), $key))*
        })*

        /// All verbs that have a function in this module.
        pub const VERBS: &[&str] = &[$($verb),*];
    };
}

verbs!(
    /// Kills processes (SIGKILL).
    kill(nodes) = "kill",
    /// Stops processes (SIGTERM).
    stop(nodes) = "stop",
    /// Restarts dead processes.
    restart(nodes) = "restart",
    /// Powers hosts on and starts their processes.
    power_on(nodes) = "power-on",
    /// Pauses processes (SIGSTOP).
    pause(nodes) = "pause",
    /// Resumes paused processes.
    resume(nodes) = "resume",
    /// Powers hosts off.
    power_loss(nodes) = "power-loss",
    /// Kills processes and empties their disks.
    wipe(nodes) = "wipe",
    /// Disconnects nodes from all others.
    isolate(nodes) = "isolate",
    /// Reconnects isolated nodes.
    rejoin(nodes) = "rejoin",
    /// Drops all packets between two sides.
    cut(from, to) = "cut",
    /// Reconnects two sides.
    heal(from, to) = "heal",
    /// Removes all cuts.
    heal_all() = "heal",
    /// Changes the network latency between two sides.
    latency(from, to) = "latency",
    /// Drops some packets between two sides.
    loss(from, to) = "loss",
    /// Flips a bit in a packet from one side to the other.
    corrupt_packet(from, to) = "corrupt-packet",
    /// Slows fsync down.
    slow_fsync(nodes) = "slow-fsync",
    /// Slows reads or writes down.
    slow_disk(nodes) = "slow-disk",
    /// Stalls disks: no operation completes.
    stall_disk(nodes) = "stall-disk",
    /// Resumes stalled disks.
    resume_disk(nodes) = "resume-disk",
    /// Fills disks.
    full_disk(nodes) = "full-disk",
    /// Frees space on full disks.
    free_disk_space(nodes) = "free-disk-space",
    /// Makes writes or syncs fail.
    fail_disk(nodes) = "fail-disk",
    /// Repairs failing disks.
    repair_disk(nodes) = "repair-disk",
    /// Flips a bit in a file.
    bit_rot(nodes) = "bit-rot",
    /// fsync returns success without persisting anything.
    lying_fsync(nodes) = "lying-fsync",
    /// A power loss undoes renames that were not synced.
    lose_renames(nodes) = "lose-renames",
    /// A power loss leaves a torn last write.
    torn_tail(nodes) = "torn-tail",
    /// Makes the wall clock jump.
    clock_jump(nodes) = "clock-jump",
    /// Makes clocks run fast or slow.
    clock_drift(nodes) = "clock-drift",
    /// Adds processing time to every input.
    service_time(nodes) = "service-time",
    /// Starts more members of a consumer group.
    add_members(group) = "add-members",
    /// `kafka-topics --create`
    create_topic(topic) = "create-topic",
    /// `kafka-topics --delete`
    delete_topic(topic) = "delete-topic",
    /// `kafka-topics --describe`
    describe_topic() = "describe-topic",
    /// `kafka-topics --alter --partitions`
    add_partitions(topic) = "add-partitions",
    /// `kafka-reassign-partitions`
    reassign_partitions(topic) = "reassign-partitions",
    /// `kafka-configs --alter`
    alter_config(topic) = "alter-config",
    /// `kafka-leader-election`
    elect_leaders() = "elect-leaders",
    /// `kafka-topics --list`
    list_topics() = "list-topics",
    /// `kafka-consumer-groups --delete`
    delete_group(group) = "delete-group",
    /// Reads everything back, for the checks from outside.
    read_back() = "read-back",
    /// `kafka-metadata-quorum describe --status`
    describe_quorum() = "describe-quorum",
    /// `kafka-metadata-quorum add-controller`
    add_voter(nodes) = "add-voter",
    /// `kafka-metadata-quorum remove-controller`
    remove_voter(nodes) = "remove-voter",
    /// `kafka-features upgrade`
    upgrade_features(release) = "upgrade-features",
    /// `kafka-cluster unregister`
    unregister_broker(nodes) = "unregister-broker",
    /// Restarts a KRaft controller as the only voter.
    force_standalone(nodes) = "force-standalone",
    /// Resets the connection before the broker has this request.
    drop_request(request: Request) = "drop-request",
    /// Resets the connection after the broker has executed this request.
    drop_response(request: Request) = "drop-response",
    /// Holds back the response to this request.
    delay_response(request: Request, by) = "delay-response",
    /// Answers this request with an error that a broker could give there.
    answer_error(request: Request, error) = "answer-error",
    /// Restarts one node after the other, as a tool does.
    roll(nodes) = "roll",
    /// `delete` in `zookeeper-shell`
    delete_znode(path) = "delete-znode",
    /// `set` or `create` in `zookeeper-shell`
    set_znode(path, data) = "set-znode",
    /// Sets `/controller_epoch` above the epoch of KRaft, for a rollback.
    raise_controller_epoch() = "raise-controller-epoch",
    /// Gives a name to a moment.
    nothing() = "nothing",
);
