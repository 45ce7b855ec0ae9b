//! The story of a run, for reports that people look at: the state of every node, client and
//! partition at any time, as plain data.
//!
//! Times are in µs. States are recorded when they change, as a [`Track`]. Logs and counts change
//! with every record: they are recorded only at the common moments of [`Story::samples`], as a
//! [`Column`]. Both are written as columns of differences, which keeps the JSON small.

use locales::Message;
use serde::{Serialize, Serializer};

use crate::timeline::{Timeline, TimelineKind};
use crate::traffic::Traffic;

/// Increases whenever a field is removed or changes its meaning.
pub const STORY_VERSION: u32 = 2;

#[derive(Clone, Debug, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Story {
    pub version: u32,
    /// What the scenario is about.
    pub about: String,
    /// When the run ended.
    pub end: u64,
    /// On KRaft, the servers are the controllers, and the metadata log takes the place of ZooKeeper
    /// everywhere below. A combined node is both a server and a broker.
    pub is_kraft: bool,
    pub servers: Vec<Server>,
    pub ensembles: Vec<Ensemble>,
    pub brokers: Vec<Broker>,
    /// The broker that is the controller, according to ZooKeeper.
    pub controller: Track<Option<i32>>,
    /// All partitions that ever existed.
    pub partitions: Vec<Partition>,
    pub clients: Vec<Client>,
    pub steps: Vec<Step>,
    pub cuts: Vec<Cut>,
    /// The moments to which the columns refer.
    #[serde(serialize_with = "differences")]
    pub samples: Vec<u64>,
    pub events: Events,
    /// Each with the names of its nodes.
    pub zones: Vec<(String, Vec<String>)>,
    /// Only if it was asked for. While it is recorded, every change of a log is a sample.
    pub traffic: Option<Traffic>,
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
    /// Otherwise it is an observer.
    pub is_voter: Track<bool>,
    /// The last transaction in its log, or the end of its metadata log.
    pub zxid: Column,
    /// How many entries its log has, and how many of them it knows to be committed.
    pub log_end: Column,
    pub committed: Column,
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

/// The ZooKeeper servers that know each other.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Ensemble {
    /// A migration has both kinds.
    #[serde(default)]
    pub is_kraft: bool,
    /// Indices of servers.
    pub servers: Vec<usize>,
    /// How many of them vote.
    pub voters: usize,
    pub state: Track<EnsembleState>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct EnsembleState {
    /// The server that leads and is connected to a quorum.
    pub leader: Option<usize>,
    /// How many voting servers are running, and whether they are a quorum.
    pub up: usize,
    /// How many vote at this time.
    pub voters: usize,
    pub is_quorum: bool,
}

#[derive(Clone, Debug, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Broker {
    pub name: String,
    /// `broker.id`
    pub id: i32,
    pub host: u32,
    pub state: Track<BrokerState>,
    /// Whether it is registered in ZooKeeper. That ends with its session, not with its process.
    pub registered: Track<bool>,
    /// Whether it is connected to ZooKeeper.
    pub connected: Track<bool>,
    /// The timeout that ZooKeeper has granted to its last session, in ms.
    pub session_timeout_ms: u64,
    /// Its controller epoch, if it believes that it is the controller.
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
    /// Whether its topic is one of Kafka's own. These come last.
    pub is_internal: bool,
    /// `min.insync.replicas`; since Kafka 3.7, at most the number of replicas.
    pub min_insync_replicas: usize,
    /// As recorded in ZooKeeper; `None` while the partition does not exist.
    pub state: Track<Option<PartitionState>>,
    /// The broker that leads according to both ZooKeeper and itself, and that is running.
    pub served_by: Track<Option<i32>>,
    pub replicas: Vec<Replica>,
    pub losses: Vec<Loss>,
    pub markers: Vec<Marker>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct PartitionState {
    /// -1 if there is none.
    pub leader: i32,
    pub epoch: i32,
    pub isr: Vec<i32>,
    /// The eligible leader replicas (KIP-966).
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "typescript", ts(as = "Option<_>", optional))]
    pub elr: Vec<i32>,
}

/// The replica of a partition on one broker, as this broker sees it.
#[derive(Clone, Debug, Default, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Replica {
    /// An index into [`Story::brokers`].
    pub broker: usize,
    /// Whether it leads, and in which epoch; `None` while the broker does not know.
    pub role: Track<Option<(bool, i32)>>,
    /// From its first role until it is deleted.
    pub exists: Track<bool>,
    /// The leader epochs in its log, each with its first offset.
    pub epochs: Track<Vec<(i32, i64)>>,
    pub log_end: Column,
    pub high_watermark: Column,
    /// The offset up to which it has acknowledged records to producers, as a leader.
    pub acknowledged: Column,
    pub truncations: Vec<Truncation>,
}

/// The end of a transaction in a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Marker {
    pub offset: i64,
    /// The leader that has written it: an index into [`Story::brokers`].
    pub broker: usize,
    pub is_commit: bool,
}

/// The records `from..to` were removed from a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Truncation {
    pub at: u64,
    pub from: i64,
    pub to: i64,
}

/// Acknowledged records `from..to` that a new leader does not have.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Loss {
    pub at: u64,
    pub from: i64,
    pub to: i64,
    pub records: u64,
    /// The rule of Kafka that allows it; `None` for a failure.
    pub allowed_by: Option<String>,
}

#[derive(Clone, Debug, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Client {
    /// `produce(p1)`
    pub operation: String,
    /// `p1`
    pub name: String,
    /// When it starts, at the earliest.
    pub start: u64,
    pub host: u32,
    pub topic: Option<String>,
    /// To which broker a producer sends the records of each partition.
    pub sends: Vec<Destination>,
    /// How many records or operations were acknowledged or read.
    pub done: Column,
    /// How many records of a producer are in a log twice.
    pub duplicated: Column,
    pub state: Track<ClientState>,
    /// The partitions that its group has given to it.
    pub assigned: Track<Vec<i32>>,
    /// When the scenario expects interruptions, at the longest.
    pub expected: Vec<(u64, u64)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
#[serde(rename_all = "lowercase")]
pub enum ClientState {
    /// Also before its start.
    Running,
    Paused,
    Down,
    /// It has done its work, or was stopped.
    Ended,
}

#[derive(Clone, Debug, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Destination {
    pub partition: String,
    pub to: Track<i32>,
}

/// A step of the scenario, with the time for which it lasts.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Step {
    pub id: String,
    /// `kill kafka-1`
    #[cfg_attr(feature = "typescript", ts(type = "Localizable"))]
    pub action: Message,
    /// `killed`, if one word says what happened to its nodes.
    #[serde(skip)]
    pub participle: Option<&'static str>,
    pub kind: StepKind,
    /// Whether the disks of its nodes are full while it lasts.
    pub fills_disk: bool,
    /// The names of the nodes to which it was applied.
    pub nodes: Vec<String>,
    pub at: u64,
    /// When everything that it broke was repaired. The same as `at` for repairs and commands.
    pub until: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
#[serde(rename_all = "lowercase")]
pub enum StepKind {
    /// Its nodes do not run.
    Process,
    /// Its nodes cannot reach others.
    Network,
    /// A disk, a clock, a slow link.
    Condition,
    Repair,
    Command,
}

/// Packets between two hosts are lost, in one direction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Cut {
    pub from: u32,
    pub to: u32,
    pub at: u64,
    pub until: u64,
}

/// The timeline, as columns.
#[derive(Clone, Debug, Default, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Events {
    #[serde(serialize_with = "differences")]
    at: Vec<u64>,
    /// One letter for each: `!` a step of the scenario, `.` an event, `*` a decisive one, `~` a
    /// client's interruption begins or ends, `x` a failure.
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
    /// Indices into `names` of the partitions that they are about, with -1 for none.
    partition: Vec<i64>,
    /// The events from which each one follows directly: how many places before it each one is.
    causes: Vec<Vec<usize>>,
}

impl Events {
    pub fn new(timeline: &Timeline) -> Self {
        let mut events = Self::default();
        for (index, (line, causes)) in timeline.iter().zip(timeline.direct_causes()).enumerate() {
            events.at.push(line.at);
            events.kinds.push(match line.kind {
                TimelineKind::Fault | TimelineKind::IdleStep => '!',
                TimelineKind::Event => '.',
                TimelineKind::KeyEvent => '*',
                TimelineKind::Outage => '~',
                TimelineKind::Violation => 'x',
            });
            events.who.push(index_of(&mut events.names, &line.node));
            events.texts.push(line.message.clone());
            let rule = line.rule.map(|rule| index_of(&mut events.rules, &rule.message()) as i64);
            events.rule.push(rule.unwrap_or(-1));
            let partition = line.partition.as_ref().map(|name| index_of(&mut events.names, name));
            events.partition.push(partition.map_or(-1, |index| index as i64));
            let before = causes.into_iter().filter_map(|cause| index.checked_sub(cause));
            events.causes.push(before.filter(|distance| *distance > 0).collect());
        }
        events
    }
}

/// The position of an item in a short list, to which it is added if it is new.
fn index_of<T: Clone + PartialEq>(list: &mut Vec<T>, item: &T) -> usize {
    list.iter().position(|known| known == item).unwrap_or_else(|| {
        list.push(item.clone());
        list.len() - 1
    })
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
    /// The value from this time on. Times must not decrease.
    pub fn set(&mut self, at: u64, value: T) {
        if self.values.last() == Some(&value) {
            return;
        }
        if self.at.last() == Some(&at) {
            // Only the last value of a moment counts.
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

    pub fn at(&self, at: u64) -> Option<&T> {
        self.values.get(self.at.partition_point(|from| *from <= at).checked_sub(1)?)
    }

    /// All values, each with the time from which and until which it applies.
    pub fn intervals(&self, end: u64) -> impl Iterator<Item = (u64, u64, &T)> {
        let ends = self.at.iter().skip(1).copied().chain([end]);
        let times = self.at.iter().copied().zip(ends);
        times.zip(&self.values).map(|((from, to), value)| (from, to, value))
    }
}

/// A number at each of the moments in [`Story::samples`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS), ts(type = "number[]"))]
pub struct Column(Vec<(usize, i64)>);

impl Column {
    /// The value from this sample on.
    pub fn set(&mut self, sample: usize, value: i64) {
        if self.last() != value {
            self.0.pop_if(|(last, _)| *last == sample);
            self.0.push((sample, value));
        }
    }

    /// The value at a time. `samples` are those of the story.
    pub fn at(&self, samples: &[u64], at: u64) -> i64 {
        self.0.iter().rfind(|(sample, _)| samples[*sample] <= at).map_or(0, |(_, value)| *value)
    }

    /// The first sample with another value than 0.
    pub fn first_change(&self) -> Option<usize> {
        self.0.first().map(|(sample, _)| *sample)
    }

    /// 0 if there is none.
    pub fn last(&self) -> i64 {
        self.0.last().map_or(0, |(_, value)| *value)
    }
}

/// `[samples since the last change, difference, …]`
impl Serialize for Column {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut before = (0, 0);
        serializer.collect_seq(self.0.iter().flat_map(|(sample, value)| {
            let change = [(*sample - before.0) as i64, *value - before.1];
            before = (*sample, *value);
            change
        }))
    }
}

fn differences<S: Serializer>(times: &[u64], serializer: S) -> Result<S::Ok, S::Error> {
    let before = [0].into_iter().chain(times.iter().copied());
    serializer.collect_seq(times.iter().zip(before).map(|(at, before)| at - before))
}
