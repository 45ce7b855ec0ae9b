//! Leader-only state: replica progress, lingering records (`BatchAccumulator`) and the voter change
//! in progress.

use bytes::Bytes;
use kafka_wire::id::{BrokerId, Offset};
use kafka_wire::quorum::QuorumReplica;
use machine::{Duration, Instant};

use super::batch::data_batch;
use super::event::RaftContext;
use super::messages::InboundRequest;
use super::voter_set::{ReplicaKey, VoterNode, VoterSet};

/// DescribeQuorum lists observers that have fetched within this time.
const OBSERVER_SESSION_MS: i64 = 300_000;

/// A new voter must have fetched within this time.
const CAUGHT_UP_MS: i64 = 3_600_000;

/// `LeaderState.ReplicaState`
struct ReplicaProgress {
    key: ReplicaKey,
    state: QuorumReplica,
    leader_end_at_last_fetch: Offset,
}

/// An AddRaftVoter or RemoveRaftVoter request that the leader has accepted.
pub struct VoterChange {
    pub request: InboundRequest,
    pub deadline: Instant,
    /// The new voter, while the leader waits for its ApiVersions response. `None` once the new
    /// voter set is in the log.
    pub unconfirmed_voter: Option<VoterNode>,
}

#[derive(Default)]
pub struct LeaderState {
    local: ReplicaKey,
    epoch_start_offset: Offset,
    replicas: Vec<ReplicaProgress>,
    /// The voters that have fetched since the check-quorum timer was last reset by a majority.
    fetched_voters: Vec<BrokerId>,
    lingering: Vec<Bytes>,
    /// When the lingering records are appended, and the timestamp of their batch.
    linger: Option<(Instant, i64)>,
    /// When to resend BeginQuorumEpoch.
    pub begin_epoch_at: Instant,
    pub is_resign_requested: bool,
}

impl LeaderState {
    pub fn new(local: ReplicaKey, epoch_start_offset: Offset) -> Self {
        Self { local, epoch_start_offset, ..Self::default() }
    }

    pub fn epoch_start_offset(&self) -> Offset {
        self.epoch_start_offset
    }

    pub fn accumulate(&mut self, records: Vec<Bytes>, linger: Duration, cx: &RaftContext<'_>) {
        if !records.is_empty() {
            self.linger.get_or_insert((cx.now() + linger, cx.wall_time().as_millis()));
            self.lingering.extend(records);
        }
    }

    pub fn lingering_records(&self) -> i64 {
        self.lingering.len() as i64
    }

    pub fn drain_at(&self) -> Instant {
        self.linger.map_or(Instant::NEVER, |(until, _)| until)
    }

    /// Drains the lingering records into one batch.
    pub fn drain(&mut self) -> Option<Bytes> {
        let (_, timestamp) = self.linger.take()?;
        Some(data_batch(&std::mem::take(&mut self.lingering), timestamp))
    }

    /// Records that a replica, possibly the leader itself, has the log up to `end`.
    pub fn update_replica(
        &mut self,
        key: ReplicaKey,
        end: Offset,
        leader_end: Offset,
        now_ms: i64,
    ) {
        let known = self.replicas.iter().position(|replica| replica.key == key);
        if known.is_none() {
            // Insert at the front, so that a lookup for a static voter finds its latest directory
            // id.
            let state = QuorumReplica::default();
            let replica = ReplicaProgress { key, state, leader_end_at_last_fetch: leader_end };
            self.replicas.insert(0, replica);
        }
        let replica = &mut self.replicas[known.unwrap_or(0)];
        let state = &mut replica.state;
        if end >= leader_end {
            state.last_caught_up_timestamp = now_ms;
        } else if end >= replica.leader_end_at_last_fetch {
            state.last_caught_up_timestamp = state.last_fetch_timestamp;
        }
        state.log_end_offset = end;
        state.last_fetch_timestamp = now_ms;
        replica.leader_end_at_last_fetch = leader_end;
    }

    /// Counts a fetch for check-quorum. Returns whether a majority has now fetched.
    pub fn count_fetch(&mut self, replica: ReplicaKey, voters: &VoterSet) -> bool {
        if voters.contains(replica) && !self.fetched_voters.contains(&replica.id) {
            self.fetched_voters.push(replica.id);
        }
        let is_majority =
            voters.has_majority(|id| id == self.local.id || self.fetched_voters.contains(&id));
        if is_majority {
            self.fetched_voters.clear();
        }
        is_majority
    }

    pub fn log_end_offset(&self, key: ReplicaKey) -> Offset {
        let known = self.replicas.iter().find(|replica| key.matches(replica.key));
        known.map_or(Offset::UNKNOWN, |replica| replica.state.log_end_offset)
    }

    pub fn replica(&self, key: ReplicaKey) -> QuorumReplica {
        let known = self.replicas.iter().find(|replica| key.matches(replica.key));
        let state = known.map(|replica| replica.state.clone()).unwrap_or_default();
        QuorumReplica { id: key.id, directory_id: key.directory_id, ..state }
    }

    pub fn observers(&self, voters: &VoterSet, now_ms: i64) -> Vec<QuorumReplica> {
        let observers = self.replicas.iter().rev().filter(|replica| {
            !voters.contains(replica.key)
                && now_ms - replica.state.last_fetch_timestamp < OBSERVER_SESSION_MS
        });
        observers.map(|observer| self.replica(observer.key)).collect()
    }

    /// `LeaderState.isReplicaCaughtUp`
    pub fn is_caught_up(&self, key: ReplicaKey, now_ms: i64) -> bool {
        let state = self.replica(key);
        state.last_caught_up_timestamp >= 0 && now_ms - state.last_fetch_timestamp < CAUGHT_UP_MS
    }

    /// The other voters, ordered by descending log end offset.
    pub fn preferred_successors(&self, voters: &VoterSet) -> Vec<ReplicaKey> {
        let mut others: Vec<_> = voters.nodes().iter().map(|voter| voter.key).collect();
        others.retain(|key| key.id != self.local.id);
        others.sort_unstable_by_key(|key| (-self.log_end_offset(*key).0, key.id));
        others
    }
}
