//! Votes and quorums: the order of candidates, the equality of votes, and the votes received in a
//! round.
//!
//! Votes from LOOKING servers are equal if all their fields are equal. Votes from followers and
//! leaders are equal if their leader and epoch are equal. Their zxids and rounds depend on when
//! they joined, and comparing those fields kept a restarted server out of a healthy ensemble
//! forever (ZOOKEEPER-1732, ZOOKEEPER-1805; fixed in 3.4.6).

use std::cmp::Ordering;

use machine::SortedMap;
use serde::Serialize;

use crate::id::{Epoch, ServerId, Zxid};
use crate::quorum::Voters;
use crate::wire::election_message::Notification;

/// The initial candidate of a server that cannot be elected. It is smaller than every id under
/// Java's signed comparison (`Long.MIN_VALUE` in `FastLeaderElection.getInitId`).
pub(super) const NO_CANDIDATE: ServerId = ServerId(1 << 63);

/// A candidate with its last logged transaction and its current epoch. Ordered by epoch, then zxid,
/// then id (`FastLeaderElection.totalOrderPredicate`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Vote {
    pub leader: ServerId,
    pub zxid: Zxid,
    pub epoch: Epoch,
}

impl Ord for Vote {
    fn cmp(&self, other: &Self) -> Ordering {
        let key = |vote: &Self| (vote.epoch, vote.zxid, vote.leader.0.cast_signed());
        key(self).cmp(&key(other))
    }
}

impl PartialOrd for Vote {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl From<&Notification> for Vote {
    fn from(&Notification { leader, zxid, peer_epoch, .. }: &Notification) -> Self {
        Self { leader, zxid, epoch: peer_epoch.unwrap_or(zxid.epoch()) }
    }
}

#[derive(Debug, Default)]
pub(super) struct ReceivedVotes {
    /// `recvset`: the last notification from each server in this round.
    pub recv_set: SortedMap<ServerId, Notification>,
    /// `outofelection`: the last notification from each follower or leader.
    pub out_of_election: SortedMap<ServerId, Notification>,
}

impl ReceivedVotes {
    /// Clears the votes at the start of a new round.
    pub fn clear_recv_set(&mut self) {
        self.recv_set.clear();
    }

    /// Records a vote, replacing any earlier vote from the same server.
    pub fn add_vote(&mut self, from: ServerId, notification: Notification) {
        self.recv_set.insert(from, notification);
    }

    /// Records a notification from a follower or leader.
    pub fn add_out_of_election(&mut self, from: ServerId, notification: Notification) {
        self.out_of_election.insert(from, notification);
    }

    /// Whether a quorum has exactly this vote in exactly this round.
    pub fn has_quorum(&self, vote: Vote, round: u64, voters: &Voters) -> bool {
        voters.is_quorum(self.supporters(vote, round))
    }

    pub fn supporters(&self, vote: Vote, round: u64) -> impl Iterator<Item = ServerId> {
        let received = self.recv_set.iter();
        let same =
            received.filter(move |(_, other)| (Vote::from(*other), other.round) == (vote, round));
        same.map(|(from, _)| *from)
    }

    /// Whether a quorum of servers in the FOLLOWING or LEADING state has the same leader as
    /// `notification`.
    pub fn has_quorum_out_of_election(&self, notification: &Notification, voters: &Voters) -> bool {
        let same =
            self.out_of_election.iter().filter(|(_, other)| have_same_leader(notification, other));
        voters.is_quorum(same.map(|(from, _)| *from))
    }
}

/// If only one of the two notifications has an epoch, only the leaders are compared (rolling
/// upgrades).
fn have_same_leader(first: &Notification, other: &Notification) -> bool {
    let both_or_none = first.peer_epoch.is_some() == other.peer_epoch.is_some();
    first.leader == other.leader
        && (!both_or_none || Vote::from(first).epoch == Vote::from(other).epoch)
}
