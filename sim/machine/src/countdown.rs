//! A node's pending timeouts and election vote count, for display in the visualisation of a run.
//! Machines report them on request, from the same state that drives their behaviour.

use crate::time::{Duration, Instant, WallTime};

/// What a node is waiting for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timeout {
    /// The result of an election, or the time to start one.
    Election,
    /// A message from the quorum leader.
    Leader,
    /// On the quorum leader, messages from a majority.
    Majority,
    /// Activity in the ZooKeeper session with this id.
    ZooKeeperSession(u64),
    /// A heartbeat from the broker with this id.
    BrokerSession(i32),
    /// A heartbeat from the group member with this `client.id`.
    GroupSession(String),
    /// A fetch that shows that the in-sync follower on the broker with this id has caught up.
    ReplicaLag(i32),
}

/// The state of an election, as seen by one participating node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tally {
    /// The id of the server that this node votes for.
    pub candidate: i64,
    /// The number of known votes for the candidate, including this node's.
    pub votes: usize,
    /// Whether this is a pre-vote (KIP-996).
    pub is_pre_vote: bool,
}

/// The pending timeouts of one node.
#[derive(Debug)]
pub struct Countdowns {
    now: Instant,
    wall_time: WallTime,
    /// Each pending timeout and its remaining time.
    pub running: Vec<(Timeout, Duration)>,
    /// The vote count, if an election is in progress.
    pub tally: Option<Tally>,
}

impl Countdowns {
    /// Creates an empty list, given the node's current monotonic and wall-clock times.
    pub fn new(now: Instant, wall_time: WallTime) -> Self {
        Self { now, wall_time, running: Vec::new(), tally: None }
    }

    /// Adds a timeout with a monotonic clock deadline. Ignores [`Instant::NEVER`].
    pub fn add(&mut self, timeout: Timeout, deadline: Instant) {
        if deadline != Instant::NEVER {
            self.running.push((timeout, deadline.duration_since(self.now)));
        }
    }

    /// Adds a timeout with a wall-clock deadline.
    pub fn add_on_wall_clock(&mut self, timeout: Timeout, deadline: WallTime) {
        let left = deadline.as_micros().saturating_sub(self.wall_time.as_micros());
        self.running.push((timeout, Duration::from_micros(left)));
    }
}
