//! A partition's in-sync replicas: the leader's view of its followers, and the rules for shrinking
//! and expanding the ISR.
//!
//! A leader proposes a new ISR to its control plane. Until the result is known, records are
//! committed only when the members of both ISRs have them. Before Kafka 2.7, the partition is
//! blocked instead ([`crate::mechanism::IsrWrite::Blocking`]).

use kafka_wire::id::{
    BrokerEpoch, BrokerId, ControllerEpoch, LeaderEpoch, Offset, TopicPartition, Uuid,
};
use machine::{Countdowns, Duration, Timeout, WallTime};

use crate::mechanism::IsrExpand;

/// The state that only the leader of a partition has.
#[derive(Debug)]
pub(super) struct LeaderState {
    /// The ISR as last confirmed by the control plane, in the same order.
    pub isr: Vec<BrokerId>,
    /// The log end offset when this epoch began.
    pub epoch_start_offset: Offset,
    /// The followers, in assignment order.
    pub followers: Vec<FollowerState>,
    /// The number of replicas, without those that a reassignment is adding.
    pub replication_factor: usize,
    pub isr_update: Option<IsrUpdate>,
    /// The partition epoch in which an update was last rejected, so that each rejection is reported
    /// once.
    pub rejected_partition_epoch: Option<i32>,
}

/// A pending ISR change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct IsrUpdate {
    pub isr: Vec<BrokerId>,
    /// The proposal number, or 0 if no response is expected.
    pub number: u64,
}

/// A proposed ISR, and the partition state that it replaces (`AlterPartitionItem`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IsrProposal {
    pub(super) number: u64,
    pub partition: TopicPartition,
    pub topic_id: Uuid,
    pub controller_epoch: ControllerEpoch,
    pub leader_epoch: LeaderEpoch,
    pub partition_epoch: i32,
    pub old_isr: Vec<BrokerId>,
    /// Each member with the broker epoch of its last fetch, or `UNKNOWN` (KIP-903).
    pub isr: Vec<(BrokerId, BrokerEpoch)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IsrUpdateResult {
    Committed {
        partition_epoch: i32,
    },
    /// The old ISR remains in effect.
    NotApplied,
    /// A newer partition state exists, which the leader has not received yet.
    Rejected,
    /// The proposal was accepted as part of a later leader epoch.
    Superseded,
    /// The outcome is unknown. A blocked partition continues with the old ISR.
    Abandoned,
}

/// The leader's view of a follower, updated by the follower's fetches (`kafka.cluster.Replica`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct FollowerState {
    pub id: BrokerId,
    /// The broker epoch of the follower's last fetch.
    pub broker_epoch: BrokerEpoch,
    /// The follower's last fetch offset. `UNKNOWN` before the first fetch, and below `UNKNOWN`
    /// while the follower replicates pre-existing data.
    pub log_end_offset: Offset,
    pub log_start_offset: Offset,
    /// When the follower was last fully caught up with the leader.
    last_caught_up_time: WallTime,
    last_fetch_time: WallTime,
    last_fetch_leader_log_end_offset: Offset,
    pub last_sent_high_watermark: Offset,
}

impl FollowerState {
    pub fn new(id: BrokerId) -> Self {
        Self {
            id,
            broker_epoch: BrokerEpoch::UNKNOWN,
            log_end_offset: Offset::UNKNOWN,
            log_start_offset: Offset::UNKNOWN,
            last_caught_up_time: WallTime::default(),
            last_fetch_time: WallTime::default(),
            last_fetch_leader_log_end_offset: Offset::UNKNOWN,
            last_sent_high_watermark: Offset::ZERO,
        }
    }

    /// Updates the state after a fetch (`Replica.updateFetchState`). A follower that is always
    /// slightly behind is considered caught up if it has reached the log end offset that the leader
    /// had at the time of the previous fetch (KAFKA-4485). Returns whether the follower's log end
    /// offset has changed.
    pub fn update_fetch_state(&mut self, from: Offset, at: WallTime, leader_end: Offset) -> bool {
        if from >= leader_end {
            self.last_caught_up_time = self.last_caught_up_time.max(at);
        } else if from >= self.last_fetch_leader_log_end_offset {
            self.last_caught_up_time = self.last_caught_up_time.max(self.last_fetch_time);
        }
        self.last_fetch_leader_log_end_offset = leader_end;
        self.last_fetch_time = at;
        std::mem::replace(&mut self.log_end_offset, from) != from
    }

    /// Updates the state after an incremental fetch that did not read this partition because it had
    /// nothing new.
    pub fn record_idle_fetch(&mut self, at: WallTime, leader_end: Offset) {
        if at > self.last_fetch_time {
            self.update_fetch_state(self.log_end_offset, at, leader_end);
        }
    }

    /// Resets the state for a new leader epoch (`Replica.resetLastCaughtUpTime`).
    pub fn reset_last_caught_up_time(
        &mut self,
        leader_end: Offset,
        now: WallTime,
        in_sync: bool,
        is_new_leader: bool,
    ) {
        if is_new_leader {
            *self = Self::new(self.id);
        } else {
            self.last_fetch_leader_log_end_offset = leader_end;
            self.last_fetch_time = now;
        }
        self.last_caught_up_time = if in_sync { now } else { WallTime::default() };
    }

    /// Whether the follower was last caught up more than `max_lag` ago. Setting the clock back
    /// never makes this true.
    pub fn exceeds_max_lag(&self, now: WallTime, max_lag: Duration) -> bool {
        let lag = now.as_micros().saturating_sub(self.last_caught_up_time.as_micros());
        lag > max_lag.as_micros()
    }
}

impl LeaderState {
    pub fn follower(&self, id: BrokerId) -> Option<&FollowerState> {
        self.followers.iter().find(|follower| follower.id == id)
    }

    pub fn follower_mut(&mut self, id: BrokerId) -> Option<&mut FollowerState> {
        self.followers.iter_mut().find(|follower| follower.id == id)
    }

    /// Whether this replica must have a record before the record is committed, because it is in the
    /// ISR or about to join.
    pub fn is_in_maximal_isr(&self, id: BrokerId) -> bool {
        let is_joining = |update: &IsrUpdate| update.isr.contains(&id);
        self.isr.contains(&id) || self.isr_update.as_ref().is_some_and(is_joining)
    }

    /// Lists the times at which in-sync followers that are missing records will exceed the maximum
    /// lag.
    pub fn list_countdowns(&self, log_end: Offset, max_lag: Duration, countdowns: &mut Countdowns) {
        for follower in &self.followers {
            if follower.log_end_offset != log_end && self.isr.contains(&follower.id) {
                let deadline = follower.last_caught_up_time.as_micros() + max_lag.as_micros();
                let timeout = Timeout::ReplicaLag(follower.id.0);
                countdowns.add_on_wall_clock(timeout, WallTime::from_micros(deadline));
            }
        }
    }

    /// The ISR without the lagging followers (`Partition.getOutOfSyncReplicas`), `None` if there
    /// are none. A follower that has all records never lags, even if it is offline.
    pub fn shrunk_isr(
        &self,
        log_end: Offset,
        now: WallTime,
        max_lag: Duration,
    ) -> Option<Vec<BrokerId>> {
        let is_lagging = |id: &&BrokerId| {
            self.follower(**id).is_some_and(|follower| {
                follower.log_end_offset != log_end && follower.exceeds_max_lag(now, max_lag)
            })
        };
        let isr: Vec<BrokerId> = self.isr.iter().filter(|id| !is_lagging(id)).copied().collect();
        (isr.len() < self.isr.len()).then_some(isr)
    }

    /// The ISR with a follower that has caught up (`Partition.needsExpandIsr`), `None` if it has
    /// not caught up or is already in the ISR.
    pub fn expanded_isr(
        &self,
        replica: BrokerId,
        high_watermark: Offset,
        rule: IsrExpand,
    ) -> Option<Vec<BrokerId>> {
        let end = self.follower(replica)?.log_end_offset;
        let caught_up = end >= high_watermark
            && (rule == IsrExpand::AtHighWatermark || end >= self.epoch_start_offset);
        (caught_up && !self.isr.contains(&replica))
            .then(|| self.isr.iter().copied().chain([replica]).collect())
    }
}
