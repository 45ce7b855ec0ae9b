//! The timeouts that people wait for and the votes that a node counts, as a picture of a run shows
//! them. Machines list them on request, from the state by which they act.

use crate::time::{Duration, Instant, WallTime};

/// What a node is waiting for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timeout {
    /// The outcome of an election, or the time to begin one.
    Election,
    /// A sign of life from the leader of its quorum.
    Leader,
    /// As that leader, a sign of life from a majority.
    Majority,
    /// A sign of life in the ZooKeeper session with this id.
    ZooKeeperSession(u64),
    /// A heartbeat of the broker with this id.
    BrokerSession(i32),
    /// A heartbeat of the group member with this `client.id`.
    GroupSession(String),
    /// That the in-sync follower on the broker with this id catches up.
    ReplicaLag(i32),
}

/// How an election stands for a node that takes part in it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tally {
    /// The id of the server that it votes for.
    pub candidate: i64,
    /// How many are known to do the same, with this node.
    pub votes: usize,
    /// Whether it only asks if it would win (KIP-996).
    pub is_pre_vote: bool,
}

/// The running timeouts of one node.
#[derive(Debug)]
pub struct Countdowns {
    now: Instant,
    wall_time: WallTime,
    /// Each with the time that is left.
    pub running: Vec<(Timeout, Duration)>,
    /// During an election.
    pub tally: Option<Tally>,
}

impl Countdowns {
    /// An empty list for a node whose clocks show these times.
    pub fn new(now: Instant, wall_time: WallTime) -> Self {
        Self { now, wall_time, running: Vec::new(), tally: None }
    }

    /// Adds a timeout that ends at a time of the monotonic clock, unless that is never.
    pub fn add(&mut self, timeout: Timeout, deadline: Instant) {
        if deadline != Instant::NEVER {
            self.running.push((timeout, deadline.duration_since(self.now)));
        }
    }

    /// Adds a timeout that ends at a time of the wall clock.
    pub fn add_on_wall_clock(&mut self, timeout: Timeout, deadline: WallTime) {
        let left = deadline.as_micros().saturating_sub(self.wall_time.as_micros());
        self.running.push((timeout, Duration::from_micros(left)));
    }
}
