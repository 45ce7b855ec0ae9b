// Generated from the Rust types by `reports/render/tests/typescript.rs`.

/** `locales::Message`: plain text, an id of `simulator.ftl` with arguments, or a sequence. */
export type Localizable =
  string | { id: string, args?: { [name: string]: Localizable } } | Array<Localizable>;

export type Bar = { 
/**
 * In µs.
 */
from: number, 
/**
 * The same as `from` for what has no length.
 */
to: number, 
/**
 * The name of its style.
 */
look: string, 
/**
 * What happened, in as few words as possible.
 */
text: Localizable, 
/**
 * The index of the broker whose colour it has.
 */
broker?: number, height?: number, };

export type Broker = { name: string, 
/**
 * `broker.id`
 */
id: number, host: number, state: Track<BrokerState>, 
/**
 * Whether it is registered in ZooKeeper. That ends with its session, not with its process.
 */
registered: Track<boolean>, 
/**
 * Whether it is connected to ZooKeeper.
 */
connected: Track<boolean>, 
/**
 * The timeout that ZooKeeper has granted to its last session, in ms.
 */
session_timeout_ms: number, 
/**
 * Its controller epoch, if it believes that it is the controller.
 */
controller_epoch: Track<number | null>, };

export type BrokerState = "down" | "paused" | "starting" | "serving" | "stopping";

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
 * When it starts, at the earliest.
 */
start: number, host: number, topic: string | null, 
/**
 * To which broker a producer sends the records of each partition.
 */
sends: Array<Destination>, 
/**
 * How many records or operations were acknowledged or read.
 */
done: Column, 
/**
 * How many records of a producer are in a log twice.
 */
duplicated: Column, state: Track<ClientState>, 
/**
 * The partitions that its group has given to it.
 */
assigned: Track<Array<number>>, 
/**
 * When the scenario expects interruptions, at the longest.
 */
expected: Array<[number, number]>, };

export type ClientState = "running" | "paused" | "down" | "ended";

/**
 * A number at each of the moments in [`Story::samples`].
 */
export type Column = number[];

/**
 * A timeout, from when it was started until it was restarted, was stopped or has acted.
 */
export type Countdown = { kind: CountdownKind, 
/**
 * The node that waits.
 */
owner: number, 
/**
 * The node that it concerns: the owner, or the one whose session or lag it is.
 */
subject: number, from: number, deadline: number, until: number, };

/**
 * See `machine::Timeout`.
 */
export type CountdownKind = "election" | "leader" | "majority" | "session" | "lag";

/**
 * Packets between two hosts are lost, in one direction.
 */
export type Cut = { from: number, to: number, at: number, until: number, };

export type Destination = { partition: string, to: Track<number>, };

/**
 * The ZooKeeper servers that know each other.
 */
export type Ensemble = { 
/**
 * A migration has both kinds.
 */
is_kraft: boolean, 
/**
 * Indices of servers.
 */
servers: Array<number>, 
/**
 * How many of them vote.
 */
voters: number, state: Track<EnsembleState>, };

export type EnsembleState = { 
/**
 * The server that leads and is connected to a quorum.
 */
leader: number | null, 
/**
 * How many voting servers are running, and whether they are a quorum.
 */
up: number, 
/**
 * How many vote at this time.
 */
voters: number, is_quorum: boolean, };

/**
 * The timeline, as columns.
 */
export type Events = { at: Array<number>, 
/**
 * One letter for each: `!` a step of the scenario, `.` an event, `*` a decisive one, `~` a
 * client's interruption begins or ends, `x` a failure.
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
 * Indices into `names` of the partitions that they are about, with -1 for none.
 */
partition: Array<number>, 
/**
 * The events from which each one follows directly: how many places before it each one is.
 */
causes: Array<Array<number>>, };

export type Lane = { 
/**
 * The heading above the first lane of a group.
 */
group: Localizable, name: Localizable, bars: Array<Bar>, 
/**
 * Lanes of partitions are higher: their bars show the number of in-sync replicas, and this is
 * `min.insync.replicas`. Both are shares of the number of replicas.
 */
minimum?: number, 
/**
 * `produce(p1)`, for the lane of one client.
 */
operation?: string, 
/**
 * Whether it is only drawn on request, because the lane of its group stands for it.
 */
is_folded?: boolean, };

/**
 * Acknowledged records `from..to` that a new leader does not have.
 */
export type Loss = { at: number, from: number, to: number, records: number, 
/**
 * The rule of Kafka that allows it; `None` for a failure.
 */
allowed_by: string | null, };

/**
 * The end of a transaction in a log.
 */
export type Marker = { offset: number, 
/**
 * The leader that has written it: an index into [`Story::brokers`].
 */
broker: number, is_commit: boolean, };

export type Message = [from: number, to: number, sent: number, flight: number | null, meetsCut: 0 | 1, type: number, number: number | null];

/**
 * What a message says, and the meaning of its number.
 */
export type MessageKind = "connect" | "ballot" | "known-leader" | "ask-pre-vote" | "ask-vote" | "yes" | "no" | "new-leader" | "resign" | "catch-up" | "proposal" | "ack" | "commit" | "heartbeat" | "write" | "read" | "notice" | "produce" | "written" | "fetch" | "records" | "no-records" | "diverged" | "leader-change" | "isr-change" | "register" | "join" | "assign" | "assignment" | "leave" | "commit-offsets" | "new-producer" | "add-to-transaction" | "commit-transaction" | "abort-transaction" | "marker" | "lookup" | "request" | "answer" | "refusal";

export type MessageType = { kind: MessageKind, purpose: Purpose, 
/**
 * What the protocol calls it, or the request that it answers: `Fetch`, `PROPOSAL`.
 */
name: string, is_answer: boolean, 
/**
 * The name of the error with which a request is refused.
 */
error: string | null, };

export type Partition = { 
/**
 * `orders-0`
 */
name: string, 
/**
 * Whether its topic is one of Kafka's own. These come last.
 */
is_internal: boolean, 
/**
 * `min.insync.replicas`; since Kafka 3.7, at most the number of replicas.
 */
min_insync_replicas: number, 
/**
 * As recorded in ZooKeeper; `None` while the partition does not exist.
 */
state: Track<PartitionState | null>, 
/**
 * The broker that leads according to both ZooKeeper and itself, and that is running.
 */
served_by: Track<number | null>, replicas: Array<Replica>, losses: Array<Loss>, markers: Array<Marker>, };

export type PartitionState = { 
/**
 * -1 if there is none.
 */
leader: number, epoch: number, isr: Array<number>, 
/**
 * The eligible leader replicas (KIP-966).
 */
elr?: Array<number>, };

/**
 * What a message serves. A lesson names those that it shows in slow motion.
 */
export type Purpose = "votes" | "quorum" | "heartbeats" | "idle" | "control" | "writes" | "replication" | "reads" | "groups" | "transactions" | "other";

/**
 * The replica of a partition on one broker, as this broker sees it.
 */
export type Replica = { 
/**
 * An index into [`Story::brokers`].
 */
broker: number, 
/**
 * Whether it leads, and in which epoch; `None` while the broker does not know.
 */
role: Track<[boolean, number] | null>, 
/**
 * From its first role until it is deleted.
 */
exists: Track<boolean>, 
/**
 * The leader epochs in its log, each with its first offset.
 */
epochs: Track<Array<[number, number]>>, log_end: Column, high_watermark: Column, 
/**
 * The offset up to which it has acknowledged records to producers, as a leader.
 */
acknowledged: Column, truncations: Array<Truncation>, };

/**
 * What the interactive page knows about a run.
 */
export type Report = { story: Story, lanes: Array<Lane>, headline: string, 
/**
 * The chains of the diagnoses, as indices of events.
 */
chains: Array<Array<number>>, };

/**
 * A ZooKeeper server.
 */
export type Server = { name: string, 
/**
 * `myid`
 */
id: number, host: number, state: Track<ServerState>, epoch: Track<number>, 
/**
 * Otherwise it is an observer.
 */
is_voter: Track<boolean>, 
/**
 * The last transaction in its log, or the end of its metadata log.
 */
zxid: Column, 
/**
 * How many entries its log has, and how many of them it knows to be committed.
 */
log_end: Column, committed: Column, };

export type ServerState = "down" | "paused" | "starting" | "looking" | "synchronizing" | "following" | "leading" | "standalone";

/**
 * A step of the scenario, with the time for which it lasts.
 */
export type Step = { id: string, 
/**
 * `kill kafka-1`
 */
action: Localizable, kind: StepKind, 
/**
 * Whether the disks of its nodes are full while it lasts.
 */
fills_disk: boolean, 
/**
 * The names of the nodes to which it was applied.
 */
nodes: Array<string>, at: number, 
/**
 * When everything that it broke was repaired. The same as `at` for repairs and commands.
 */
until: number, };

export type StepKind = "process" | "network" | "condition" | "repair" | "command";

export type Story = { version: number, 
/**
 * What the scenario is about.
 */
about: string, 
/**
 * When the run ended.
 */
end: number, 
/**
 * On KRaft, the servers are the controllers, and the metadata log takes the place of ZooKeeper
 * everywhere below. A combined node is both a server and a broker.
 */
is_kraft: boolean, servers: Array<Server>, ensembles: Array<Ensemble>, brokers: Array<Broker>, 
/**
 * The broker that is the controller, according to ZooKeeper.
 */
controller: Track<number | null>, 
/**
 * All partitions that ever existed.
 */
partitions: Array<Partition>, clients: Array<Client>, steps: Array<Step>, cuts: Array<Cut>, 
/**
 * The moments to which the columns refer.
 */
samples: Array<number>, events: Events, 
/**
 * Each with the names of its nodes.
 */
zones: Array<[string, Array<string>]>, 
/**
 * Only if it was asked for. While it is recorded, every change of a log is a sample.
 */
traffic: Traffic | null, };

/**
 * See `machine::Tally`.
 */
export type Tally = { candidate: number, votes: number, is_pre_vote: boolean, };

/**
 * A value that changes at certain times.
 */
export type Track<T> = { at: Array<number>, is: Array<T>, };

export type Traffic = { 
/**
 * The messages were sent in `from..until`.
 */
from: number, until: number, 
/**
 * Of the routine ones on a link, only one of each type in this time is here.
 */
spacing: number, nodes: Array<string>, types: Array<MessageType>, 
/**
 * In the order in which they were sent.
 */
messages: Array<Message>, 
/**
 * In the order in which they began.
 */
countdowns: Array<Countdown>, 
/**
 * In the order of time: from when on a node counts which votes.
 */
tallies: Array<[number, number, Tally | null]>, };

/**
 * The records `from..to` were removed from a log.
 */
export type Truncation = { at: number, from: number, to: number, };
