//! The recording behind the HTML report: the state of every node, client and partition at every
//! point in a run, as plain data.
//!
//! Times are in µs. States are recorded in a [`Track`] whenever they change. Log offsets and
//! counters change with every record, so they are recorded in a [`Column`], only at the sample
//! times in [`Recording::samples`]. Both are delta-encoded to keep the JSON small.

use std::collections::BTreeMap;

use locales::{Message, message};
use serde::{Serialize, Serializer};

use crate::log_contents::{LogSpan, SpanValue, ZnodeState};
use crate::timeline::{Timeline, TimelineKind};
use crate::traffic::Traffic;

/// The format version. Increment it whenever a field is removed or changes its meaning.
pub const RECORDING_VERSION: u32 = 3;

#[derive(Clone, Debug, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Recording {
    pub version: u32,
    /// The scenario's description.
    pub description: String,
    /// The names of the bugs that the scenario injects.
    pub injected_bugs: Vec<String>,
    /// The time at which the run ended.
    pub end: u64,
    /// In KRaft mode, `servers` are the controllers, and the metadata log takes the place of
    /// ZooKeeper in all other fields. A combined node is both a server and a broker.
    pub is_kraft: bool,
    pub servers: Vec<Server>,
    pub ensembles: Vec<Ensemble>,
    /// In order of time. A commit is listed only if it differs from its leader's previous one.
    pub majorities: Vec<Majority>,
    pub brokers: Vec<Broker>,
    /// The id of the controller, according to ZooKeeper.
    pub controller: Track<Option<i32>>,
    /// All partitions that ever existed.
    pub partitions: Vec<Partition>,
    /// The records of user topics that are lost so far: what the run would report if it ended.
    pub lost: Column,
    /// The sample time from which each topic has had lost records with each cause.
    #[serde(skip)]
    pub loss_starts: BTreeMap<(String, String), u64>,
    pub clients: Vec<Client>,
    /// The processes of the application under test.
    pub instances: Vec<Instance>,
    /// A test's guest programs.
    pub guests: Vec<Instance>,
    pub steps: Vec<Step>,
    pub cuts: Vec<Cut>,
    pub holds: Vec<Hold>,
    /// The sample times that each [`Column`] refers to.
    #[serde(serialize_with = "differences")]
    pub samples: Vec<u64>,
    pub events: Events,
    /// The zones, each with the names of its nodes.
    pub zones: Vec<(String, Vec<String>)>,
    /// The network traffic, if requested. While traffic is recorded, a sample is taken at every log
    /// change.
    pub traffic: Option<Traffic>,
    /// The committed znodes by path, recorded only while every message is.
    pub znodes: Vec<(String, Track<Option<ZnodeState>>)>,
}

/// A process of the application under test, or a guest.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Instance {
    pub name: String,
    pub host: u32,
    /// The state from its first start onwards.
    pub state: Track<ClientState>,
}

/// A ZooKeeper server.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Server {
    pub name: String,
    /// `myid`
    pub id: u64,
    pub host: u32,
    pub state: Track<ServerState>,
    pub epoch: Track<u32>,
    /// Whether the server is a voter, as opposed to an observer.
    pub is_voter: Track<bool>,
    /// While the server leads: the server itself, and the running voters that follow it and are not
    /// partitioned from it.
    pub supporters: Track<Option<VoterSubset>>,
    /// The zxid of the last logged transaction, or the end offset of the metadata log.
    pub zxid: Column,
    /// The number of entries in the log. `committed` counts those that the server knows are
    /// committed.
    pub log_end: Column,
    pub committed: Column,
    /// The log's entries. The last span includes later appends, so clip it to `log_end`.
    pub log: Track<Vec<LogSpan>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
#[serde(rename_all = "lowercase")]
pub enum ServerState {
    Down,
    Paused,
    Starting,
    Looking,
    /// Elected or following, but not serving yet.
    Synchronizing,
    Following,
    Leading,
    Standalone,
}

/// A ZooKeeper ensemble or KRaft quorum.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Ensemble {
    /// Whether this is a KRaft quorum. A migrating cluster has both a quorum and an ensemble.
    #[serde(default)]
    pub is_kraft: bool,
    /// Indices into [`Recording::servers`].
    pub servers: Vec<usize>,
    /// The number of voters.
    pub voters: usize,
    pub state: Track<EnsembleState>,
    /// The values of a limited number of log entries, if traffic was recorded.
    pub values: Vec<SpanValue>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct EnsembleState {
    /// The leader, if it is connected to a quorum.
    pub leader: Option<usize>,
    /// The number of running voters. `is_quorum` says whether they form a quorum.
    pub up: usize,
    /// The current number of voters.
    pub voters: usize,
    pub is_quorum: bool,
}

/// The voters behind an election or a commit. An injected bug can make them less than a majority.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Majority {
    pub at: u64,
    pub kind: MajorityKind,
    /// An index into [`Recording::servers`].
    pub leader: usize,
    pub epoch: u32,
    pub subset: VoterSubset,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
#[serde(rename_all = "lowercase")]
pub enum MajorityKind {
    /// The members had granted their votes or, in ZooKeeper, acknowledged NEWLEADER.
    Election,
    /// The members had stored an entry when the leader committed it.
    Commit,
}

/// Some of the voters that a leader knows, as indices into [`Recording::servers`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct VoterSubset {
    pub voters: Vec<usize>,
    pub members: Vec<usize>,
}

impl VoterSubset {
    pub fn add_voter(&mut self, server: usize, is_member: bool) {
        self.voters.push(server);
        if is_member {
            self.members.push(server);
        }
    }
}

#[derive(Clone, Debug, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Broker {
    pub name: String,
    /// `broker.id`
    pub id: i32,
    pub host: u32,
    pub state: Track<BrokerState>,
    /// Whether the broker is registered in ZooKeeper. The registration ends when the session ends,
    /// not when the process exits.
    pub registered: Track<bool>,
    /// Whether the broker is connected to ZooKeeper.
    pub connected: Track<bool>,
    /// The negotiated timeout of the broker's last ZooKeeper session, in ms.
    pub session_timeout_ms: u64,
    /// The broker's controller epoch, while it considers itself the controller.
    pub controller_epoch: Track<Option<i32>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
#[serde(rename_all = "lowercase")]
pub enum BrokerState {
    Down,
    Paused,
    Starting,
    Serving,
    Stopping,
}

#[derive(Clone, Debug, Default, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Partition {
    /// `orders-0`
    pub name: String,
    /// Whether the partition belongs to an internal topic. Internal partitions are listed last.
    pub is_internal: bool,
    /// `min.insync.replicas`; since Kafka 3.7, at most the number of replicas.
    pub min_insync_replicas: usize,
    /// The partition state in ZooKeeper; `None` while the partition does not exist.
    pub state: Track<Option<PartitionState>>,
    /// The running broker that is the leader according to both ZooKeeper and its own state.
    pub served_by: Track<Option<i32>>,
    pub replicas: Vec<Replica>,
    /// In order of time.
    #[serde(skip)]
    pub losses: Vec<Loss>,
    /// The number of records in `losses` so far, and how many of them a later leader had again.
    pub lost: Column,
    pub came_back: Column,
    /// The entries that are lost and have not come back.
    pub missing: Track<Vec<LogSpan>>,
    /// The values of a limited number of log entries, if traffic was recorded.
    pub values: Vec<SpanValue>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct PartitionState {
    /// The leader's broker id, or -1 if there is no leader.
    pub leader: i32,
    pub epoch: i32,
    pub isr: Vec<i32>,
    /// The eligible leader replicas (KIP-966).
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "typescript", ts(as = "Option<_>", optional))]
    pub elr: Vec<i32>,
}

/// A partition replica, as seen by the broker that hosts it.
#[derive(Clone, Debug, Default, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Replica {
    /// An index into [`Recording::brokers`].
    pub broker: usize,
    /// Whether the replica is the leader, and the leader epoch; `None` while the broker does not
    /// know its role.
    pub role: Track<Option<(bool, i32)>>,
    /// True from the replica's first role assignment until its deletion.
    pub exists: Track<bool>,
    /// See [`Server::log`].
    pub log: Track<Vec<LogSpan>>,
    pub log_end: Column,
    pub high_watermark: Column,
    /// The offset up to which the replica, as leader, has acknowledged records to producers.
    pub acknowledged: Column,
}

/// Acknowledged records of one leader epoch, within `from..to`, that a later leader does not have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Loss {
    /// When the first of them was lost, and when the last was.
    pub at: u64,
    pub until: u64,
    pub from: i64,
    pub to: i64,
    pub records: u64,
    /// The loss rule that matches the loss; `None` if there is none.
    pub cause: Option<&'static str>,
    /// The built-in clients that received an acknowledgement.
    pub producers: Vec<String>,
    /// When they received the first one and the last one.
    pub acknowledged: Option<(u64, u64)>,
}

#[derive(Clone, Debug, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Client {
    /// `produce(p1)`
    pub operation: String,
    /// `p1`
    pub name: String,
    /// The client's earliest start time.
    pub start: u64,
    pub host: u32,
    pub topic: Option<String>,
    /// The broker to which a producer sends the records for each partition.
    pub sends: Vec<Destination>,
    /// The number of records or operations acknowledged or read.
    pub done: Column,
    /// The number of the producer's records that are duplicated in a log.
    pub duplicated: Column,
    pub state: Track<ClientState>,
    /// The partitions assigned to the consumer by its group.
    pub assigned: Track<Vec<i32>>,
    /// The widest time windows in which the scenario expects outages.
    pub expected: Vec<(u64, u64)>,
    /// Recorded only for ZooKeeper clients, and only with complete traffic.
    pub status: Track<Option<ClientStatus>>,
}

/// What a ZooKeeper client believes, according to the last response that it received.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum ClientStatus {
    Read {
        value: u64,
    },
    Wrote {
        value: u64,
    },
    /// A queued lock has a fencing token: the sequence number of the client's znode.
    HoldsLock {
        token: Option<u64>,
    },
    LacksLock,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
#[serde(rename_all = "lowercase")]
pub enum ClientState {
    /// The client is running, or has not started yet.
    Running,
    Paused,
    Down,
    /// The client finished its workload or was stopped.
    Ended,
}

#[derive(Clone, Debug, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Destination {
    pub partition: String,
    pub to: Track<i32>,
}

/// A scenario step and the period in which it is in effect.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Step {
    pub id: String,
    /// `kill kafka-1`
    #[cfg_attr(feature = "typescript", ts(type = "Localizable"))]
    pub action: Message,
    /// Whether this is a `start` step.
    #[serde(skip)]
    pub is_start: bool,
    pub kind: StepKind,
    /// Whether the disks of the target nodes are full while the step is in effect.
    pub fills_disk: bool,
    /// The names of the target nodes.
    pub nodes: Vec<String>,
    pub at: u64,
    /// The time at which the fault was fully healed. Equal to `at` for admin commands and for steps
    /// that end a fault.
    pub until: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
#[serde(rename_all = "lowercase")]
pub enum StepKind {
    /// A process fault: the target nodes are not running.
    Process,
    /// A network fault: the target nodes cannot reach other nodes.
    Network,
    /// A disk fault, a clock fault or a slow link.
    Condition,
    Repair,
    Command,
}

/// A one-way network partition between two hosts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Cut {
    pub from: u32,
    pub to: u32,
    pub at: u64,
    pub until: u64,
}

/// An interval in which the messages from one host to another were held.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Hold {
    pub from: u32,
    pub to: u32,
    pub at: u64,
    pub until: u64,
    /// When the oldest message that was in flight at `at` was sent, or `at` if there was none.
    pub sent_since: u64,
}

/// The timeline, as columns.
#[derive(Clone, Debug, Default, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Events {
    #[serde(serialize_with = "differences")]
    at: Vec<u64>,
    /// One character per event: `!` for a scenario step, `.` for an ordinary event, `*` for a key
    /// event, `~` for the start or end of an outage, `x` for a violation.
    kinds: String,
    /// Indices into `names`.
    who: Vec<usize>,
    names: Vec<String>,
    #[cfg_attr(feature = "typescript", ts(type = "Array<Localizable>"))]
    texts: Vec<Message>,
    /// Indices into `rules`, with -1 for none.
    rule: Vec<i64>,
    #[cfg_attr(feature = "typescript", ts(type = "Array<Localizable>"))]
    rules: Vec<Message>,
    /// The partition of each event, as an index into `names`, or -1 for none.
    partition: Vec<i64>,
    /// The logger of each event, as an index into `names`, or -1 for the simulator's own events.
    logger: Vec<i64>,
    /// The direct causes of each event, as distances back from that event's index.
    causes: Vec<Vec<usize>>,
}

impl Events {
    pub fn new(timeline: &Timeline) -> Self {
        let mut events = Self::default();
        for (index, (line, causes)) in timeline.iter().zip(timeline.direct_causes()).enumerate() {
            events.at.push(line.at);
            events.kinds.push(match line.kind {
                TimelineKind::Fault | TimelineKind::IdleStep => '!',
                TimelineKind::Event if !line.is_truncation => '.',
                TimelineKind::Event | TimelineKind::KeyEvent => '*',
                TimelineKind::Outage => '~',
                TimelineKind::Violation => 'x',
            });
            events.who.push(index_of(&mut events.names, &line.node));
            events.texts.push(match line.kind {
                TimelineKind::IdleStep => {
                    message!("idle-step", "{@step} (no effect)", step = line.message)
                }
                _ => line.message.clone(),
            });
            let rule = line.rule.map(|rule| index_of(&mut events.rules, &rule.message()) as i64);
            events.rule.push(rule.unwrap_or(-1));
            let partition = line.partition.as_ref().map(|name| index_of(&mut events.names, name));
            events.partition.push(partition.map_or(-1, |index| index as i64));
            let logger = line.logger.map(|name| index_of(&mut events.names, &name.to_owned()));
            events.logger.push(logger.map_or(-1, |index| index as i64));
            // A cause is stored as its distance back from the event.
            events.causes.push(
                causes
                    .into_iter()
                    .filter_map(|cause| index.checked_sub(cause))
                    .filter(|distance| *distance > 0)
                    .collect(),
            );
        }
        events
    }
}

/// Returns the index of `item` in a short list, appending the item if it is new.
fn index_of<T: Clone + PartialEq>(list: &mut Vec<T>, item: &T) -> usize {
    if let Some(index) = list.iter().position(|listed| listed == item) {
        return index;
    }
    list.push(item.clone());
    list.len() - 1
}

/// A value that changes at certain times.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Track<T> {
    #[serde(serialize_with = "differences")]
    at: Vec<u64>,
    #[serde(rename = "is")]
    values: Vec<T>,
}

impl<T> Default for Track<T> {
    fn default() -> Self {
        Self { at: Vec::new(), values: Vec::new() }
    }
}

impl<T: PartialEq> Track<T> {
    /// Sets the value from time `at` onwards. Times must not decrease.
    pub fn set(&mut self, at: u64, value: T) {
        if self.values.last() == Some(&value) {
            return;
        }
        if self.at.last() == Some(&at) {
            // Only the last value set for a timestamp is kept.
            self.at.pop();
            self.values.pop();
            if self.values.last() == Some(&value) {
                return;
            }
        }
        self.at.push(at);
        self.values.push(value);
    }

    pub fn last(&self) -> Option<&T> {
        self.values.last()
    }

    pub fn last_mut(&mut self) -> Option<&mut T> {
        self.values.last_mut()
    }

    pub fn at(&self, at: u64) -> Option<&T> {
        self.values.get(self.at.partition_point(|from| *from <= at).checked_sub(1)?)
    }

    /// Returns all values, each with the start and end of the interval in which it applies.
    pub fn intervals(&self, end: u64) -> impl Iterator<Item = (u64, u64, &T)> {
        let ends = self.at.iter().skip(1).copied().chain([end]);
        let times = self.at.iter().copied().zip(ends);
        times.zip(&self.values).map(|((from, to), value)| (from, to, value))
    }
}

/// A number for each sample time in [`Recording::samples`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS), ts(type = "number[]"))]
pub struct Column(Vec<(usize, i64)>);

impl Column {
    /// Sets the value from this sample onwards.
    pub fn set(&mut self, sample: usize, value: i64) {
        if self.last() != value {
            self.0.pop_if(|(last, _)| *last == sample);
            self.0.push((sample, value));
        }
    }

    /// Returns the value at time `at`. `samples` is [`Recording::samples`].
    pub fn at(&self, samples: &[u64], at: u64) -> i64 {
        self.0.iter().rfind(|(sample, _)| samples[*sample] <= at).map_or(0, |(_, value)| *value)
    }

    /// The index of the first sample with a non-zero value.
    pub fn first_change(&self) -> Option<usize> {
        self.0.first().map(|(sample, _)| *sample)
    }

    /// The time of each change, and the new value. `samples` is [`Recording::samples`].
    pub fn changes(&self, samples: &[u64]) -> impl Iterator<Item = (u64, i64)> {
        self.0.iter().map(|(sample, value)| (samples[*sample], *value))
    }

    /// The latest value, or 0 if none was set.
    pub fn last(&self) -> i64 {
        self.0.last().map_or(0, |(_, value)| *value)
    }
}

/// `[samples since the last change, difference, …]`
impl Serialize for Column {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let (mut last_sample, mut last_value) = (0, 0);
        serializer.collect_seq(self.0.iter().flat_map(|&(sample, value)| {
            let change = [(sample - last_sample) as i64, value - last_value];
            (last_sample, last_value) = (sample, value);
            change
        }))
    }
}

fn differences<S: Serializer>(times: &[u64], serializer: S) -> Result<S::Ok, S::Error> {
    let before = [0].into_iter().chain(times.iter().copied());
    serializer.collect_seq(times.iter().zip(before).map(|(at, before)| at - before))
}
