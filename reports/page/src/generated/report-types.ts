// Generated from the Rust types by `reports/render/tests/typescript.rs`.

/** `locales::Message`: plain text, an id of `simulator.ftl` with arguments, or a sequence. */
export type Localizable =
  string | { id: string, args?: { [name: string]: Localizable } } | Array<Localizable>;

export type Bar = { 
/**
 * The start time in µs.
 */
from: number, 
/**
 * The end time in µs. Equal to `from` for an instantaneous event.
 */
to: number, 
/**
 * The CSS class of the bar.
 */
look: string, 
/**
 * A short label.
 */
text: Localizable, 
/**
 * What matters most in the label: the name of a leader, or the length of an outage.
 */
gist?: string, 
/**
 * The index of the broker that determines the bar's colour.
 */
broker?: number, height?: number, };

export type Broker = { name: string, 
/**
 * `broker.id`
 */
id: number, host: number, state: Track<BrokerState>, 
/**
 * Whether the broker is registered in ZooKeeper. The registration ends when the session ends,
 * not when the process exits.
 */
registered: Track<boolean>, 
/**
 * Whether the broker is connected to ZooKeeper.
 */
connected: Track<boolean>, 
/**
 * The negotiated timeout of the broker's last ZooKeeper session, in ms.
 */
session_timeout_ms: number, 
/**
 * The broker's controller epoch, while it considers itself the controller.
 */
controller_epoch: Track<number | null>, };

export type BrokerState = "down" | "paused" | "starting" | "serving" | "stopping";

/**
 * A chain of conditions, each of which explains the one before it.
 */
export type Cause = { 
/**
 * The first and the last time at which the chain was seen.
 */
from: number, last_seen: number, 
/**
 * The time of the next sample, which no longer showed the chain.
 */
until: number, chain: Array<Localizable>, };

export type Client = { 
/**
 * `produce(p1)`
 */
operation: string, 
/**
 * `p1`
 */
name: string, 
/**
 * The client's earliest start time.
 */
start: number, host: number, topic: string | null, 
/**
 * The broker to which a producer sends the records for each partition.
 */
sends: Array<Destination>, 
/**
 * The number of records or operations acknowledged or read.
 */
done: Column, 
/**
 * The number of the producer's records that are duplicated in a log.
 */
duplicated: Column, state: Track<ClientState>, 
/**
 * The partitions assigned to the consumer by its group.
 */
assigned: Track<Array<number>>, 
/**
 * The widest time windows in which the scenario expects outages.
 */
expected: Array<[number, number]>, 
/**
 * Recorded only for ZooKeeper clients, and only with complete traffic.
 */
status: Track<ClientStatus | null>, };

export type ClientState = "running" | "paused" | "down" | "ended";

/**
 * What a ZooKeeper client believes, according to the last response that it received.
 */
export type ClientStatus = { "kind": "read", value: number, } | { "kind": "wrote", value: number, } | { "kind": "holds-lock", token: number | null, } | { "kind": "lacks-lock" };

/**
 * A number for each sample time in [`Recording::samples`].
 */
export type Column = number[];

/**
 * A connection attempt that ended at the time `at`.
 */
export type ConnectAttempt = { client: number, at: number, address: string, 
/**
 * Whether the address is in the client's `bootstrap.servers`.
 */
is_bootstrap: boolean, result: ConnectResult, };

export type ConnectResult = { "kind": "reached", node: number, } | { "kind": "refused", is_own_host: boolean, } | { "kind": "unknown-host" } | { "kind": "no-response" };

/**
 * The interval from the start of a timeout until it fired, was reset or was cancelled.
 */
export type Countdown = { kind: CountdownKind, 
/**
 * The node that owns the timer.
 */
owner: number, 
/**
 * The node that the timeout refers to: the owner, or the node whose session or lag is tracked.
 */
subject: number, from: number, deadline: number, until: number, };

/**
 * See `machine::Timeout`.
 */
export type CountdownKind = "election" | "leader" | "majority" | "session" | "lag";

/**
 * A one-way network partition between two hosts.
 */
export type Cut = { from: number, to: number, at: number, until: number, };

export type Destination = { partition: string, to: Track<number>, };

/**
 * A ZooKeeper ensemble or KRaft quorum.
 */
export type Ensemble = { 
/**
 * Whether this is a KRaft quorum. A migrating cluster has both a quorum and an ensemble.
 */
is_kraft: boolean, 
/**
 * Indices into [`Recording::servers`].
 */
servers: Array<number>, 
/**
 * The number of voters.
 */
voters: number, state: Track<EnsembleState>, 
/**
 * The values of a limited number of log entries, if traffic was recorded.
 */
values: Array<SpanValue>, };

export type EnsembleState = { 
/**
 * The leader, if it is connected to a quorum.
 */
leader: number | null, 
/**
 * The number of running voters. `is_quorum` says whether they form a quorum.
 */
up: number, 
/**
 * The current number of voters.
 */
voters: number, is_quorum: boolean, };

export type EntryKind = "data" | "housekeeping" | "commit" | "abort";

/**
 * A summary of a log entry, in the protocol's own terms.
 */
export type EntryValue = { kind: EntryKind, 
/**
 * `/shop=3`, `Voters`, or the name of a producer.
 */
text: string, 
/**
 * `leader=2 isr=[2,3]`
 */
detail?: string, 
/**
 * The number of the first record. A producer's records are counted from 1 in each partition.
 */
number?: number, 
/**
 * The node ids in a voter set.
 */
voters?: Array<number>, };

/**
 * The timeline, as columns.
 */
export type Events = { at: Array<number>, 
/**
 * One character per event: `!` for a scenario step, `.` for an ordinary event, `*` for a key
 * event, `~` for the start or end of an outage, `x` for a violation.
 */
kinds: string, 
/**
 * Indices into `names`.
 */
who: Array<number>, names: Array<string>, texts: Array<Localizable>, 
/**
 * Indices into `rules`, with -1 for none.
 */
rule: Array<number>, rules: Array<Localizable>, 
/**
 * The partition of each event, as an index into `names`, or -1 for none.
 */
partition: Array<number>, 
/**
 * The logger of each event, as an index into `names`, or -1 for the simulator's own events.
 */
logger: Array<number>, 
/**
 * The direct causes of each event, as distances back from that event's index.
 */
causes: Array<Array<number>>, };

/**
 * A request and its response, or a failed connection attempt. Times are in µs.
 */
export type Exchange = { sent: number, 
/**
 * When the response arrived or the connection ended; `None` if neither happened.
 */
ended: number | null, from: string, 
/**
 * The receiving node or, if no node ever listened there, the address.
 */
to: string, 
/**
 * The name of a Kafka API or ZooKeeper operation, or `Connect`.
 */
api: string, 
/**
 * The version of a Kafka API.
 */
version: number | null, 
/**
 * The partitions that the request or the response mentions.
 */
partitions: Array<string>, 
/**
 * The request's fields, as `name=value` pairs.
 */
request: string, 
/**
 * The response's fields; `None` if there was no response.
 */
response: string | null, 
/**
 * The names of the errors in the response or, if an expected response is missing, the reason.
 */
errors: Array<string>, 
/**
 * The number of later exchanges that this one stands for, because they had the same nodes, API
 * and outcome.
 */
repeats: number, 
/**
 * When the last of them was sent.
 */
last_sent: number, };

/**
 * An interval in which the messages from one host to another were held.
 */
export type Hold = { from: number, to: number, at: number, until: number, 
/**
 * When the oldest message that was in flight at `at` was sent, or `at` if there was none.
 */
sent_since: number, };

/**
 * An incident of the run. Times are in µs.
 */
export type Incident = { kind: string, 
/**
 * `outage of p1`
 */
label: Localizable, 
/**
 * What waits, and its name; `None` if there is nothing to point at.
 */
waiter: [Waiter, string] | null, from: number, 
/**
 * `None` if it lasts until the end of the run.
 */
to: number | null, causes: Array<Cause>, };

/**
 * A process of the application under test, or a guest.
 */
export type Instance = { name: string, host: number, 
/**
 * The state from its first start onwards.
 */
state: Track<ClientState>, };

export type Lane = { 
/**
 * The heading above the first lane of a group.
 */
group: Localizable, name: Localizable, bars: Array<Bar>, 
/**
 * For a partition lane, `min.insync.replicas` as a fraction of the replica count. Partition
 * lanes are taller, and their bar height shows the ISR size on the same scale.
 */
minimum?: number, 
/**
 * The operation (`produce(p1)`), if the lane belongs to a single client.
 */
operation?: string, 
/**
 * Whether the lane is hidden by default, because others represent it or show worse harm.
 */
is_folded?: boolean, };

/**
 * An entry of a broker's `listeners`, with its entry in `advertised.listeners`.
 */
export type Listener = { name: string, bound: string, advertised: string | null, };

/**
 * The entries `from..to` of one branch, in one node's log.
 */
export type LogSpan = [from: number, to: number, branch: number | null, epoch: number | null];

/**
 * The voters behind an election or a commit. An injected bug can make them less than a majority.
 */
export type Majority = { at: number, kind: MajorityKind, 
/**
 * An index into [`Recording::servers`].
 */
leader: number, epoch: number, subset: VoterSubset, };

export type MajorityKind = "election" | "commit";

/**
 * The meaning of a message and of its [`TrafficMessage::number`].
 */
export type MessageKind = "connect" | "ballot" | "known-leader" | "ask-pre-vote" | "ask-vote" | "yes" | "no" | "new-leader" | "resign" | "catch-up" | "proposal" | "ack" | "commit" | "heartbeat" | "write" | "read" | "notice" | "produce" | "written" | "fetch" | "records" | "no-records" | "diverged" | "leader-change" | "isr-change" | "register" | "join" | "assign" | "assignment" | "leave" | "commit-offsets" | "new-producer" | "add-to-transaction" | "commit-transaction" | "abort-transaction" | "marker" | "lookup" | "request" | "answer" | "refusal" | "text" | "bytes";

export type MessageType = { kind: MessageKind, purpose: Purpose, 
/**
 * The protocol name of the message or, for a response, of its request: `Fetch`, `PROPOSAL`.
 */
name: string, is_answer: boolean, 
/**
 * Whether the message is the response to a [`MessageKind::AskPreVote`].
 */
answers_pre_vote: boolean, 
/**
 * The error name, if the message is an error response.
 */
error: string | null, 
/**
 * The line of a [`MessageKind::Text`].
 */
text: string | null, };

export type MetricDefinition = { 
/**
 * The name in JMX or, for a metric that Kafka does not report itself, in Prometheus.
 */
name: string, description: string, is_counter: boolean, };

export type Metrics = { 
/**
 * The time of the first scrape, in µs.
 */
from: number, 
/**
 * The time between two scrapes, in µs.
 */
interval: number, scrapes: number, 
/**
 * The time at which the cluster had started, in µs; `None` if it never did.
 */
ready_at: number | null, 
/**
 * Whether the metrics with one series per partition were scraped.
 */
has_partitions: boolean, 
/**
 * The metrics that have a series, in display order.
 */
definitions: Array<MetricDefinition>, 
/**
 * The series, ordered by metric, node and labels.
 */
series: Array<Series>, };

/**
 * What clients see if the run is repeated with a mitigation.
 */
export type MitigatedRun = { change: string, lanes: Array<Lane>, };

export type Partition = { 
/**
 * `orders-0`
 */
name: string, 
/**
 * Whether the partition belongs to an internal topic. Internal partitions are listed last.
 */
is_internal: boolean, 
/**
 * `min.insync.replicas`; since Kafka 3.7, at most the number of replicas.
 */
min_insync_replicas: number, 
/**
 * The partition state in ZooKeeper; `None` while the partition does not exist.
 */
state: Track<PartitionState | null>, 
/**
 * The running broker that is the leader according to both ZooKeeper and its own state.
 */
served_by: Track<number | null>, replicas: Array<Replica>, 
/**
 * The number of records in `losses` so far, and how many of them a later leader had again.
 */
lost: Column, came_back: Column, 
/**
 * The entries that are lost and have not come back.
 */
missing: Track<Array<LogSpan>>, 
/**
 * The values of a limited number of log entries, if traffic was recorded.
 */
values: Array<SpanValue>, };

export type PartitionState = { 
/**
 * The leader's broker id, or -1 if there is no leader.
 */
leader: number, epoch: number, isr: Array<number>, 
/**
 * The eligible leader replicas (KIP-966).
 */
elr?: Array<number>, };

/**
 * The purpose of a message. A lesson lists the purposes that it shows in slow motion.
 */
export type Purpose = "votes" | "quorum" | "heartbeats" | "idle" | "control" | "writes" | "replication" | "reads" | "groups" | "transactions" | "other";

export type Recording = { version: number, 
/**
 * The scenario's description.
 */
description: string, 
/**
 * The names of the bugs that the scenario injects.
 */
injected_bugs: Array<string>, 
/**
 * The time at which the run ended.
 */
end: number, 
/**
 * In KRaft mode, `servers` are the controllers, and the metadata log takes the place of
 * ZooKeeper in all other fields. A combined node is both a server and a broker.
 */
is_kraft: boolean, servers: Array<Server>, ensembles: Array<Ensemble>, 
/**
 * In order of time. A commit is listed only if it differs from its leader's previous one.
 */
majorities: Array<Majority>, brokers: Array<Broker>, 
/**
 * The id of the controller, according to ZooKeeper.
 */
controller: Track<number | null>, 
/**
 * All partitions that ever existed.
 */
partitions: Array<Partition>, 
/**
 * The records of user topics that are lost so far: what the run would report if it ended.
 */
lost: Column, clients: Array<Client>, 
/**
 * The processes of the application under test.
 */
instances: Array<Instance>, 
/**
 * A test's guest programs.
 */
guests: Array<Instance>, steps: Array<Step>, cuts: Array<Cut>, holds: Array<Hold>, 
/**
 * The sample times that each [`Column`] refers to.
 */
samples: Array<number>, events: Events, 
/**
 * The zones, each with the names of its nodes.
 */
zones: Array<[string, Array<string>]>, 
/**
 * The network traffic, if requested. While traffic is recorded, a sample is taken at every log
 * change.
 */
traffic: Traffic | null, 
/**
 * The committed znodes by path, recorded only while every message is.
 */
znodes: Array<[string, Track<ZnodeState | null>]>, };

/**
 * A partition replica, as seen by the broker that hosts it.
 */
export type Replica = { 
/**
 * An index into [`Recording::brokers`].
 */
broker: number, 
/**
 * Whether the replica is the leader, and the leader epoch; `None` while the broker does not
 * know its role.
 */
role: Track<[boolean, number] | null>, 
/**
 * True from the replica's first role assignment until its deletion.
 */
exists: Track<boolean>, 
/**
 * See [`Server::log`].
 */
log: Track<Array<LogSpan>>, log_end: Column, high_watermark: Column, 
/**
 * The offset up to which the replica, as leader, has acknowledged records to producers.
 */
acknowledged: Column, };

/**
 * The run data that the interactive report uses.
 */
export type Report = { recording: Recording, lanes: Array<Lane>, verdict: "pass" | "inconclusive" | "fail", headline: string, 
/**
 * Why the verdict is not a pass, apart from what the headline says.
 */
reasons: Array<string>, 
/**
 * Ranked by harm.
 */
incidents: Array<Incident>, 
/**
 * Each status of the run, with the time from which it applies.
 */
statuses: Array<[number, Localizable]>, 
/**
 * The time that a report shows first, in µs.
 */
opens_at: number, 
/**
 * The event chain of each diagnosis, as event indices.
 */
chains: Array<Array<number>>, metrics: Metrics | null, requests: RequestLog | null, mitigations: Array<MitigatedRun>, };

export type RequestLog = { 
/**
 * The exchanges, ordered by send time.
 */
exchanges: Array<Exchange>, 
/**
 * The number of exchanges that were left out because the log was full.
 */
dropped: number, };

export type Series = { 
/**
 * See [`MetricDefinition::name`].
 */
metric: string, 
/**
 * The node, client or group that the series belongs to; empty for the whole cluster.
 */
node: string, labels: Array<[string, string]>, 
/**
 * Each value with the number of the scrape from which it applies. `None` means that the series
 * is absent, as it is before the first entry.
 */
changes: Array<[number, number | null]>, };

/**
 * A ZooKeeper server.
 */
export type Server = { name: string, 
/**
 * `myid`
 */
id: number, host: number, state: Track<ServerState>, epoch: Track<number>, 
/**
 * Whether the server is a voter, as opposed to an observer.
 */
is_voter: Track<boolean>, 
/**
 * While the server leads: the server itself, and the running voters that follow it and are not
 * partitioned from it.
 */
supporters: Track<VoterSubset | null>, 
/**
 * The zxid of the last logged transaction, or the end offset of the metadata log.
 */
zxid: Column, 
/**
 * The number of entries in the log. `committed` counts those that the server knows are
 * committed.
 */
log_end: Column, committed: Column, 
/**
 * The log's entries. The last span includes later appends, so clip it to `log_end`.
 */
log: Track<Array<LogSpan>>, };

export type ServerState = "down" | "paused" | "starting" | "looking" | "synchronizing" | "following" | "leading" | "standalone";

/**
 * The value of the entries `from..to` of a branch.
 */
export type SpanValue = { branch: number, from: number, to: number, value: EntryValue, };

/**
 * A scenario step and the period in which it is in effect.
 */
export type Step = { id: string, 
/**
 * `kill kafka-1`
 */
action: Localizable, kind: StepKind, 
/**
 * Whether the disks of the target nodes are full while the step is in effect.
 */
fills_disk: boolean, 
/**
 * The names of the target nodes.
 */
nodes: Array<string>, at: number, 
/**
 * The time at which the fault was fully healed. Equal to `at` for admin commands and for steps
 * that end a fault.
 */
until: number, };

export type StepKind = "process" | "network" | "condition" | "repair" | "command";

/**
 * See `machine::Tally`.
 */
export type Tally = { candidate: number, votes: number, 
/**
 * The number of voters that the counting node knows.
 */
voters: number, is_pre_vote: boolean, };

/**
 * A value that changes at certain times.
 */
export type Track<T> = { at: Array<number>, is: Array<T>, };

export type Traffic = { 
/**
 * The recorded messages were sent in `from..until`.
 */
from: number, until: number, 
/**
 * Routine messages are sampled: at most one per link and type is recorded in each interval of
 * this length.
 */
spacing: number, nodes: Array<string>, types: Array<MessageType>, 
/**
 * The messages, ordered by send time.
 */
messages: Array<TrafficMessage>, 
/**
 * The timeouts, ordered by start time.
 */
countdowns: Array<Countdown>, 
/**
 * Changes to each node's vote tally as (node, time, tally), in chronological order.
 */
tallies: Array<[number, number, Tally | null]>, 
/**
 * Changes to each broker's listeners as (node, time, listeners), for the whole run.
 */
listeners: Array<[number, number, Array<Listener>]>, 
/**
 * The connection attempts of Kafka clients, for the whole run. An attempt is left out if the
 * client's previous one to that address had the same result.
 */
attempts: Array<ConnectAttempt>, };

export type TrafficMessage = [from: number, to: number, sent: number, flight: number | null, meetsCut: 0 | 1, type: number, number: number | null];

/**
 * Some of the voters that a leader knows, as indices into [`Recording::servers`].
 */
export type VoterSubset = { voters: Array<number>, members: Array<number>, };

/**
 * What can be stuck. A quorum is named `zookeeper` or `kraft`.
 */
export type Waiter = "node" | "group" | "partition" | "quorum";

export type ZnodeState = { 
/**
 * The beginning of the data; `None` if it is binary or may contain secrets.
 */
data: string | null, version: number, 
/**
 * The node whose session owns an ephemeral znode, or the session id if the node is unknown.
 */
owner: string | null, };
