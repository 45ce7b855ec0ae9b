//! The data for the animation of a run: the messages that nodes sent and the timeouts that were
//! running. A run has far too many of both, so only a time window is recorded.
//!
//! Times are in µs. Nodes are indices into [`Traffic::nodes`].

use serde::{Deserialize, Serialize, Serializer};

#[derive(Clone, Debug, Default, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Traffic {
    /// The recorded messages were sent in `from..until`.
    pub from: u64,
    pub until: u64,
    /// Routine messages are sampled: at most one per link and type is recorded in each interval of
    /// this length.
    pub spacing: u64,
    pub nodes: Vec<String>,
    pub types: Vec<MessageType>,
    /// The messages, ordered by send time.
    pub messages: Vec<TrafficMessage>,
    /// The timeouts, ordered by start time.
    pub countdowns: Vec<Countdown>,
    /// Changes to each node's vote tally as (node, time, tally), in chronological order.
    pub tallies: Vec<(u32, u64, Option<Tally>)>,
    /// Changes to each broker's listeners as (node, time, listeners), for the whole run.
    pub listeners: Vec<(u32, u64, Vec<Listener>)>,
    /// The connection attempts of Kafka clients, for the whole run. An attempt is left out if the
    /// client's previous one to that address had the same result.
    pub attempts: Vec<ConnectAttempt>,
}

/// An entry of a broker's `listeners`, with its entry in `advertised.listeners`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Listener {
    pub name: String,
    pub bound: String,
    pub advertised: Option<String>,
}

/// A connection attempt that ended at the time `at`.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct ConnectAttempt {
    pub client: u32,
    pub at: u64,
    pub address: String,
    /// Whether the address is in the client's `bootstrap.servers`.
    pub is_bootstrap: bool,
    pub result: ConnectResult,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
#[serde(rename_all = "kebab-case", tag = "kind")]
pub enum ConnectResult {
    Reached { node: u32 },
    Refused { is_own_host: bool },
    UnknownHost,
    NoResponse,
}

#[derive(Clone, Debug)]
#[cfg_attr(
    feature = "typescript",
    derive(ts_rs::TS),
    ts(type = "[from: number, to: number, sent: number, flight: number | null, \
        meetsCut: 0 | 1, type: number, number: number | null]")
)]
pub struct TrafficMessage {
    pub from: u32,
    pub to: u32,
    pub sent: u64,
    /// The time at which the receiving process got the message.
    pub arrived: Option<u64>,
    /// Whether the link was partitioned when the message was sent. TCP may still deliver it later.
    pub meets_cut: bool,
    /// An index into [`Traffic::types`].
    pub message_type: usize,
    /// A number whose meaning depends on the [`MessageKind`].
    pub number: Option<i64>,
}

/// `[from, to, sent, flight time or null, 1 if the link was partitioned, type, number]`
impl Serialize for TrafficMessage {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let flight = self.arrived.map(|at| at - self.sent);
        let meets_cut = u8::from(self.meets_cut);
        (self.from, self.to, self.sent, flight, meets_cut, self.message_type, self.number)
            .serialize(serializer)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct MessageType {
    pub kind: MessageKind,
    pub purpose: Purpose,
    /// The protocol name of the message or, for a response, of its request: `Fetch`, `PROPOSAL`.
    pub name: &'static str,
    pub is_answer: bool,
    /// Whether the message is the response to a [`MessageKind::AskPreVote`].
    pub answers_pre_vote: bool,
    /// The error name, if the message is an error response.
    pub error: Option<String>,
    /// The line of a [`MessageKind::Text`].
    pub text: Option<String>,
}

/// The meaning of a message and of its [`TrafficMessage::number`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
#[serde(rename_all = "kebab-case")]
pub enum MessageKind {
    /// A failed connection attempt.
    Connect,
    /// A ZooKeeper vote. The number is the id of the proposed leader.
    Ballot,
    /// A ZooKeeper server reports an existing leader. The number is the leader's id.
    KnownLeader,
    /// For this and the next four kinds, the number is the epoch.
    AskPreVote,
    AskVote,
    Yes,
    No,
    NewLeader,
    Resign,
    /// A follower and its new leader compare their logs.
    CatchUp,
    /// For this and the next two kinds, the number is the counter part of the zxid.
    Proposal,
    Ack,
    Commit,
    Heartbeat,
    Write,
    Read,
    /// A ZooKeeper watch notification.
    Notice,
    /// The number is the record count, as for [`Self::Records`].
    Produce,
    /// A write acknowledgement. For Kafka, the number is the base offset.
    Written,
    /// The number is the fetch offset, if the request is for a single partition.
    Fetch,
    Records,
    NoRecords,
    /// The follower has records that the leader lacks.
    Diverged,
    LeaderChange,
    IsrChange,
    Register,
    Join,
    /// A group member requests its assignment.
    Assign,
    Assignment,
    Leave,
    CommitOffsets,
    NewProducer,
    AddToTransaction,
    CommitTransaction,
    AbortTransaction,
    Marker,
    /// A leader or coordinator lookup.
    Lookup,
    Request,
    Answer,
    Refusal,
    /// One short line of text that a guest wrote to a socket.
    Text,
    /// Any other write of a guest. The number is its size in bytes.
    Bytes,
}

/// The purpose of a message. A lesson lists the purposes that it shows in slow motion.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
#[serde(rename_all = "kebab-case")]
pub enum Purpose {
    /// ZooKeeper and KRaft leader elections.
    Votes,
    /// Replication of ZooKeeper transactions and of the metadata log.
    Quorum,
    /// Heartbeats and pings.
    Heartbeats,
    /// Fetches that return no records.
    Idle,
    /// Broker registrations, leader changes and ISR changes.
    Control,
    Writes,
    /// Partition replication from leaders to followers.
    Replication,
    Reads,
    Groups,
    Transactions,
    Other,
}

/// See `machine::Tally`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Tally {
    pub candidate: i64,
    pub votes: usize,
    /// The number of voters that the counting node knows.
    pub voters: usize,
    pub is_pre_vote: bool,
}

/// The interval from the start of a timeout until it fired, was reset or was cancelled.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Countdown {
    pub kind: CountdownKind,
    /// The node that owns the timer.
    pub owner: u32,
    /// The node that the timeout refers to: the owner, or the node whose session or lag is tracked.
    pub subject: u32,
    pub from: u64,
    pub deadline: u64,
    pub until: u64,
}

/// See `machine::Timeout`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
#[serde(rename_all = "kebab-case")]
pub enum CountdownKind {
    Election,
    Leader,
    Majority,
    Session,
    Lag,
}
