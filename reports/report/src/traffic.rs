//! What moves in the picture of a run: the messages that nodes have sent, and the timeouts that
//! have run down. A run has far too many of both, so only a window of its time is recorded.
//!
//! Times are in µs. Nodes are indices into [`Traffic::nodes`].

use serde::{Deserialize, Serialize, Serializer};

#[derive(Clone, Debug, Default, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Traffic {
    /// The messages were sent in `from..until`.
    pub from: u64,
    pub until: u64,
    /// Of the routine ones on a link, only one of each type in this time is here.
    pub spacing: u64,
    pub nodes: Vec<String>,
    pub types: Vec<MessageType>,
    /// In the order in which they were sent.
    pub messages: Vec<Message>,
    /// In the order in which they began.
    pub countdowns: Vec<Countdown>,
    /// In the order of time: from when on a node counts which votes.
    pub tallies: Vec<(u32, u64, Option<Tally>)>,
}

#[derive(Clone, Debug)]
#[cfg_attr(
    feature = "typescript",
    derive(ts_rs::TS),
    ts(type = "[from: number, to: number, sent: number, flight: number | null, \
        meetsCut: 0 | 1, type: number, number: number | null]")
)]
pub struct Message {
    pub from: u32,
    pub to: u32,
    pub sent: u64,
    /// When the receiver's process got it.
    pub arrived: Option<u64>,
    /// Whether the network did not lead there when it was sent. TCP may deliver it later.
    pub meets_cut: bool,
    /// An index into [`Traffic::types`].
    pub message_type: usize,
    /// See [`MessageKind`].
    pub number: Option<i64>,
}

/// `[from, to, sent, time on the way or null, 1 if it meets a cut, type, number]`
impl Serialize for Message {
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
    /// What the protocol calls it, or the request that it answers: `Fetch`, `PROPOSAL`.
    pub name: &'static str,
    pub is_answer: bool,
    /// The name of the error with which a request is refused.
    pub error: Option<String>,
}

/// What a message says, and the meaning of its number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
#[serde(rename_all = "kebab-case")]
pub enum MessageKind {
    /// An attempt to connect that has failed.
    Connect,
    /// The vote of a ZooKeeper server, for the server with this id.
    Ballot,
    /// A ZooKeeper server has a leader already: the one with this id.
    KnownLeader,
    /// These five have the epoch.
    AskPreVote,
    AskVote,
    Yes,
    No,
    NewLeader,
    Resign,
    /// A follower and its new leader compare their logs.
    CatchUp,
    /// These three have the counter of the zxid.
    Proposal,
    Ack,
    Commit,
    Heartbeat,
    Write,
    Read,
    /// Something has changed in ZooKeeper that the receiver watches.
    Notice,
    /// With the number of records, as [`Self::Records`].
    Produce,
    /// From Kafka, with the offset of the first record.
    Written,
    /// With the offset, if it is for one partition.
    Fetch,
    Records,
    NoRecords,
    /// The follower has records that the leader lacks.
    Diverged,
    LeaderChange,
    IsrChange,
    Register,
    Join,
    /// Asks for the partitions of a member.
    Assign,
    Assignment,
    Leave,
    CommitOffsets,
    NewProducer,
    AddToTransaction,
    CommitTransaction,
    AbortTransaction,
    Marker,
    /// Asks who leads or coordinates.
    Lookup,
    Request,
    Answer,
    Refusal,
}

/// What a message serves. A lesson names those that it shows in slow motion.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
#[serde(rename_all = "kebab-case")]
pub enum Purpose {
    /// Elections of ZooKeeper and of the controllers.
    Votes,
    /// The replication of ZooKeeper's transactions and of the metadata log.
    Quorum,
    /// Signs of life.
    Heartbeats,
    /// Fetches that find nothing.
    Idle,
    /// Registrations, and changes of leaders and ISRs.
    Control,
    Writes,
    /// Followers copy from leaders.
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
    pub is_pre_vote: bool,
}

/// A timeout, from when it was started until it was restarted, was stopped or has acted.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Countdown {
    pub kind: CountdownKind,
    /// The node that waits.
    pub owner: u32,
    /// The node that it concerns: the owner, or the one whose session or lag it is.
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
