//! A partition that this broker hosts a replica of (`kafka.cluster.Partition`): its role, epochs,
//! ISR and high watermark.
//!
//! ```text
//!               leader = this broker            leader = another live broker
//!   NoLeader ─────────────────────────► Leader ◄────────────────────────────► Follower
//!       └────────────────────────────────────────────────────────────────────────►
//! ```
//! A LeaderAndIsr request whose leader is not alive in this broker's metadata does not change the
//! role, as in Kafka 2.x. The replica then waits for the next LeaderAndIsr request.
//!
//! Methods update the partition and its log and return the effects. [`super::ReplicaManager`]
//! completes the waiting requests.

use std::cmp::Ordering;
use std::sync::Arc;

use bytes::Bytes;
use kafka_wire::error;
use kafka_wire::id::{BrokerEpoch, BrokerId, ControllerEpoch, LeaderEpoch, Offset, TopicPartition};
use kafka_wire::messages::StrBytes;
use kafka_wire::messages::TopicName;
use kafka_wire::release::KafkaRelease;
use machine::{DiskError, WallTime, defect, invariant};
use serde::Serialize;

use super::high_watermark::committed_offset;
use super::isr::{FollowerState, IsrProposal, IsrUpdate, IsrUpdateResult, LeaderState};
use super::leader_and_isr::LeaderAndIsrPartition;
use crate::config::KafkaConfig;
use crate::event::{BrokerContext, BrokerEvent};
use crate::log::{AppendOrigin, Log, LogAppendInfo, LogError, LogId};
use crate::mechanism::{EmptyEpoch, FetchFencing, HighWatermarkUnderMinIsr, IsrExpand, IsrWrite};
use crate::metadata_cache::MetadataCache;

/// The size limit for a fetch.
#[derive(Clone, Copy, Debug)]
pub(super) struct FetchLimit {
    pub max_bytes: usize,
    /// Whether a first batch that exceeds `max_bytes` is returned.
    pub min_one_batch: bool,
}

#[derive(Debug)]
pub(super) struct Partition {
    pub id: TopicPartition,
    /// The topic name, stored here so that responses can share its allocation.
    pub topic_name: TopicName,
    pub log: LogId,
    pub min_insync_replicas: u32,
    config: Arc<KafkaConfig>,
    role: Role,
    /// The following fields are from the last applied LeaderAndIsr request.
    leader_epoch: LeaderEpoch,
    controller_epoch: ControllerEpoch,
    partition_epoch: i32,
}

#[derive(Debug)]
enum Role {
    /// No leader has been assigned since the broker started.
    NoLeader,
    Follower {
        leader: BrokerId,
    },
    Leader(LeaderState),
}

/// The result of one step of an ISR update.
pub(super) enum IsrUpdateStep {
    /// Send [`Partition::isr_proposal`] to the control plane.
    Propose,
    Complete,
}

/// The visible state of a partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct PartitionView {
    pub partition: TopicPartition,
    /// `UNKNOWN` if there was never a leader.
    pub leader_epoch: LeaderEpoch,
    /// The leader, as known to this broker.
    pub leader: BrokerId,
    /// Empty unless this broker is the leader.
    pub isr: Vec<BrokerId>,
    /// The expected version of the state znode.
    pub partition_epoch: i32,
    pub high_watermark: Offset,
    pub log_end_offset: Offset,
    /// Whether the partition is blocked until ZooKeeper has stored its ISR.
    pub isr_update_pending: bool,
}

impl Partition {
    /// A replica without a known leader.
    pub fn new(
        id: TopicPartition,
        log: LogId,
        min_insync_replicas: u32,
        config: Arc<KafkaConfig>,
    ) -> Self {
        Self {
            topic_name: TopicName(StrBytes::from_string(id.topic.to_string())),
            id,
            log,
            min_insync_replicas,
            config,
            role: Role::NoLeader,
            leader_epoch: LeaderEpoch::UNKNOWN,
            controller_epoch: ControllerEpoch::default(),
            partition_epoch: -1,
        }
    }

    pub fn view(&self, log: &Log) -> PartitionView {
        PartitionView {
            partition: self.id.clone(),
            leader_epoch: self.leader_epoch,
            leader: self.leader_id(),
            isr: self.leader().map(|leader| leader.isr.clone()).unwrap_or_default(),
            partition_epoch: self.partition_epoch,
            high_watermark: log.high_watermark(),
            log_end_offset: log.log_end_offset(),
            isr_update_pending: self.is_blocked(),
        }
    }

    /// The leader, as known to this broker.
    pub fn leader_id(&self) -> BrokerId {
        match self.role {
            Role::NoLeader => BrokerId::NONE,
            Role::Follower { leader } => leader,
            Role::Leader(_) => self.config.id,
        }
    }

    pub fn release(&self) -> &'static KafkaRelease {
        self.config.release
    }

    pub fn partition_epoch(&self) -> i32 {
        self.partition_epoch
    }

    pub fn leader_epoch(&self) -> LeaderEpoch {
        self.leader_epoch
    }

    /// The leader's state, if this broker is the leader.
    pub fn leader(&self) -> Option<&LeaderState> {
        match &self.role {
            Role::Leader(leader) => Some(leader),
            Role::NoLeader | Role::Follower { .. } => None,
        }
    }

    fn leader_mut(&mut self) -> Option<&mut LeaderState> {
        match &mut self.role {
            Role::Leader(leader) => Some(leader),
            Role::NoLeader | Role::Follower { .. } => None,
        }
    }

    // -- role

    pub fn make_leader(
        &mut self,
        decision: &LeaderAndIsrPartition,
        log: &mut Log,
        cx: &mut BrokerContext<'_>,
    ) {
        assert_eq!(
            decision.leader, self.config.id,
            "{}: cannot become leader, because the state names another broker",
            self.id
        );
        let epoch_start_offset = log.log_end_offset();
        let now = cx.wall_time();
        log.maybe_assign_epoch_start_offset(decision.leader_epoch, cx);
        let (is_new_leader, known) = match std::mem::replace(&mut self.role, Role::NoLeader) {
            Role::Leader(leader) => (false, leader.followers),
            Role::NoLeader | Role::Follower { .. } => (true, Vec::new()),
        };
        let follower = |id: &BrokerId| {
            let known = known.iter().find(|follower| follower.id == *id).cloned();
            let mut follower = known.unwrap_or_else(|| FollowerState::new(*id));
            let in_sync = decision.isr.contains(id);
            follower.reset_last_caught_up_time(epoch_start_offset, now, in_sync, is_new_leader);
            follower
        };
        let followers = decision.replicas.iter().filter(|id| **id != self.config.id);
        self.role = Role::Leader(LeaderState {
            isr: decision.isr.clone(),
            epoch_start_offset,
            followers: followers.map(follower).collect(),
            replication_factor: decision.replication_factor,
            isr_update: None,
            rejected_partition_epoch: None,
        });
        self.update_epochs(decision);
        cx.emit(BrokerEvent::BecameLeader {
            partition: self.id.clone(),
            topic_id: decision.topic_id,
            epoch: self.leader_epoch,
            controller_epoch: self.controller_epoch,
            isr: decision.isr.as_slice().into(),
            replica_count: Some(decision.replicas.len() as u32),
            partition_epoch: self.partition_epoch,
            log_end: epoch_start_offset,
            high_watermark: log.high_watermark(),
        });
    }

    /// Makes this broker a follower. Returns whether the fetcher must be restarted, which truncates
    /// the log before fetching.
    pub fn make_follower(
        &mut self,
        decision: &LeaderAndIsrPartition,
        log: &Log,
        cx: &mut BrokerContext<'_>,
    ) -> bool {
        let leader = decision.leader;
        assert_ne!(leader, self.config.id, "{}: a broker cannot follow itself", self.id);
        let is_same = matches!(self.role, Role::Follower { leader: known } if known == leader);
        self.role = Role::Follower { leader };
        self.update_epochs(decision);
        cx.emit(BrokerEvent::BecameFollower {
            partition: self.id.clone(),
            topic_id: decision.topic_id,
            epoch: self.leader_epoch,
            controller_epoch: self.controller_epoch,
            leader,
            log_end: log.log_end_offset(),
            high_watermark: log.high_watermark(),
        });
        !is_same || self.config.mechanisms.fetch_fencing != FetchFencing::Off
    }

    /// Adopts the ISR and replicas of a newer partition state within the same leader epoch
    /// (KAFKA-15021). Returns whether this broker leads the partition and the state was new to it.
    pub fn update_assignment_and_isr(
        &mut self,
        decision: &LeaderAndIsrPartition,
        cx: &mut BrokerContext<'_>,
    ) -> bool {
        if decision.leader_epoch != self.leader_epoch
            || decision.partition_epoch <= self.partition_epoch
        {
            return false;
        }
        self.partition_epoch = decision.partition_epoch;
        let Role::Leader(leader) = &mut self.role else { return false };
        let follower =
            |id: &BrokerId| leader.follower(*id).cloned().unwrap_or(FollowerState::new(*id));
        leader.followers =
            decision.replicas.iter().filter(|id| **id != self.config.id).map(follower).collect();
        leader.replication_factor = decision.replication_factor;
        if leader.isr_update.take().is_some() || leader.isr != decision.isr {
            self.update_isr(decision.isr.clone(), decision.partition_epoch, cx);
        }
        true
    }

    fn update_epochs(&mut self, decision: &LeaderAndIsrPartition) {
        invariant!(
            self.config.mechanisms,
            decision.leader_epoch > self.leader_epoch,
            "{}: role change to leader epoch {} after epoch {}",
            self.id,
            decision.leader_epoch,
            self.leader_epoch
        );
        self.leader_epoch = decision.leader_epoch;
        self.controller_epoch = decision.controller_epoch;
        self.partition_epoch = decision.partition_epoch;
    }

    /// Checks that this broker is the leader in the epoch that a request expects (KIP-320). Returns
    /// the error code otherwise.
    pub fn check_current_leader_epoch(&self, expected: LeaderEpoch) -> Result<&LeaderState, i16> {
        self.check_leader_epoch(expected)?;
        self.leader().ok_or(error::NOT_LEADER_OR_FOLLOWER)
    }

    /// Checks only the leader epoch, for requests that a follower may also serve.
    #[inline]
    pub fn check_leader_epoch(&self, expected: LeaderEpoch) -> Result<(), i16> {
        if self.config.mechanisms.fetch_fencing != FetchFencing::Off {
            if expected >= LeaderEpoch(0) && expected < self.leader_epoch {
                return Err(error::FENCED_LEADER_EPOCH);
            }
            if expected > self.leader_epoch {
                return Err(error::UNKNOWN_LEADER_EPOCH);
            }
        }
        Ok(())
    }

    /// The point at which the log of a follower with this last epoch and end offset diverges from
    /// the leader's log, if it does (`Partition.readRecords`). Returns an error code if this cannot
    /// be determined.
    #[inline]
    pub fn diverging_epoch(
        &self,
        last_epoch: LeaderEpoch,
        from: Offset,
        log: &Log,
    ) -> Result<Option<(LeaderEpoch, Offset)>, i16> {
        if last_epoch == LeaderEpoch::UNKNOWN
            || last_epoch == self.leader_epoch && from <= log.log_end_offset()
        {
            return Ok(None);
        }
        let (epoch, end) = log.end_offset_for_epoch(last_epoch);
        if end == Offset::UNKNOWN || from < log.log_start_offset() {
            return Err(error::OFFSET_OUT_OF_RANGE);
        }
        Ok((epoch < last_epoch || end < from).then_some((epoch, end)))
    }

    // -- records

    /// Checks whether this broker accepts records with these acks. Returns the error code
    /// otherwise.
    pub fn check_append(&self, mut acks: i16) -> Result<(), i16> {
        defect!(self.config.mechanisms, AppendsAfterSteppingDown => {
            if matches!(self.role, Role::Follower { .. }) {
                return Ok(());
            }
        });
        self.leader().ok_or(error::NOT_LEADER_OR_FOLLOWER)?;
        defect!(self.config.mechanisms, AppliesMinIsrToAllAcks => acks = -1);
        if acks == -1 && self.is_under_min_isr() {
            return Err(error::NOT_ENOUGH_REPLICAS);
        }
        Ok(())
    }

    pub fn append_records_to_leader(
        &self,
        records: &Bytes,
        origin: AppendOrigin,
        log: &mut Log,
        cx: &mut BrokerContext<'_>,
    ) -> Result<LogAppendInfo, LogError> {
        invariant!(
            cx,
            self.leader().is_some(),
            "{}: only the leader may append client records",
            self.id
        );
        log.append_as_leader(records, self.leader_epoch, origin, cx)
    }

    /// The error code to return once records are committed. It is not always NONE, because the ISR
    /// may have shrunk since they were appended.
    pub fn error_after_commit(&self) -> i16 {
        if self.is_under_min_isr() { error::NOT_ENOUGH_REPLICAS_AFTER_APPEND } else { error::NONE }
    }

    /// Whether there are fewer in-sync replicas than `min.insync.replicas`.
    fn is_under_min_isr(&self) -> bool {
        let mut in_sync = self.leader().map_or(0, |leader| leader.isr.len());
        defect!(self.config.mechanisms, AcceptsOneReplicaLess => in_sync += 1);
        // `Partition.effectiveMinIsr`
        let has_all = || self.leader().is_some_and(|leader| in_sync > leader.followers.len());
        in_sync < usize::try_from(self.min_insync_replicas).unwrap_or(usize::MAX)
            && !(self.has_strict_min_isr() && has_all())
    }

    /// Compares the ISR's size with the effective `min.insync.replicas`; `None` on a follower.
    pub fn compare_with_min_isr(&self) -> Option<Ordering> {
        let leader = self.leader()?;
        let mut minimum = usize::try_from(self.min_insync_replicas).unwrap_or(usize::MAX);
        if self.has_strict_min_isr() {
            minimum = minimum.min(leader.followers.len() + 1);
        }
        Some(leader.isr.len().cmp(&minimum))
    }

    fn has_strict_min_isr(&self) -> bool {
        self.config.mechanisms.high_watermark_under_min_isr == HighWatermarkUnderMinIsr::Stays
    }

    fn is_isr_eligible(&self, follower: &FollowerState, metadata: &MetadataCache) -> bool {
        self.config.mechanisms.isr_expand != IsrExpand::IfEligible
            || metadata.is_isr_eligible(follower.id, follower.broker_epoch)
    }

    /// Reads records for a follower, up to the log end offset, or for a consumer, up to the high
    /// watermark or the last stable offset (`Partition.readRecords`). `None` if there are none yet.
    #[inline]
    pub fn fetch_records(
        &self,
        log: &Log,
        replica: BrokerId,
        read_committed: bool,
        mut from: Offset,
        limit: FetchLimit,
        cx: &mut BrokerContext<'_>,
    ) -> Result<Option<Bytes>, LogError> {
        let FetchLimit { max_bytes, min_one_batch } = limit;
        if from < log.log_start_offset() || from > log.log_end_offset() {
            return Err(LogError::OutOfRange);
        }
        let is_follower = replica.is_some();
        let mut end = if is_follower {
            log.log_end_offset()
        } else {
            self.last_fetchable_offset(log, read_committed)
        };
        defect!(cx, ServesBeyondHighWatermark => end = log.log_end_offset());
        defect!(cx, FetchSkipsStartOfSegment if !is_follower => {
            from.0 += i64::from(log.segment_base_offsets().skip(1).any(|base| base == from));
        });
        if from >= end {
            return Ok(None);
        }
        if max_bytes == 0 && !min_one_batch {
            return Ok(Some(Bytes::new()));
        }
        let mut records = log.read(from, end, max_bytes, cx)?;
        if records.len() > max_bytes && !min_one_batch {
            records.clear();
        }
        defect!(cx, ServesBatchTwice if !is_follower => records = records.repeat(2).into());
        Ok(Some(records))
    }

    /// The exclusive upper bound of the offsets that consumers may read.
    pub fn last_fetchable_offset(&self, log: &Log, read_committed: bool) -> Offset {
        defect!(self.config.mechanisms, ServesOpenTransactions => return log.high_watermark());
        if read_committed { log.last_stable_offset() } else { log.high_watermark() }
    }

    /// Advances the log start offset to `to`, or to the high watermark if `to` is -1
    /// (`Partition.deleteRecordsOnLeader`). Returns that offset or the error code.
    pub fn delete_records_on_leader(
        &self,
        to: Offset,
        log: &mut Log,
        cx: &mut BrokerContext<'_>,
    ) -> Result<Offset, i16> {
        self.leader().ok_or(error::NOT_LEADER_OR_FOLLOWER)?;
        if !log.config().deletes_old_records() {
            return Err(error::POLICY_VIOLATION);
        }
        let to = if to == Offset::UNKNOWN { log.high_watermark() } else { to };
        if to < Offset::ZERO || to > log.high_watermark() {
            return Err(error::OFFSET_OUT_OF_RANGE);
        }
        cx.emit(BrokerEvent::RecordsDeleted { partition: self.id.clone(), before: to });
        log.maybe_increment_log_start_offset(to, cx);
        Ok(to)
    }

    // -- followers

    /// Updates the state of a follower after its fetch (`Partition.updateFollowerFetchState`).
    /// Returns whether the follower's log end offset has changed.
    pub fn update_follower_fetch_state(
        &mut self,
        replica: BrokerId,
        broker_epoch: BrokerEpoch,
        log_start: Offset,
        from: Offset,
        at: WallTime,
        log_end: Offset,
    ) -> bool {
        let follower = self.leader_mut().and_then(|leader| leader.follower_mut(replica));
        follower.is_some_and(|follower| {
            follower.log_start_offset = log_start;
            follower.broker_epoch = broker_epoch;
            follower.update_fetch_state(from, at, log_end)
        })
    }

    /// See [`FollowerState::record_idle_fetch`].
    pub fn record_idle_fetch(&mut self, replica: BrokerId, at: WallTime, log_end: Offset) {
        if let Some(follower) = self.leader_mut().and_then(|leader| leader.follower_mut(replica)) {
            follower.record_idle_fetch(at, log_end);
        }
    }

    pub fn set_sent_high_watermark(&mut self, replica: BrokerId, high_watermark: Offset) {
        if let Some(follower) = self.leader_mut().and_then(|leader| leader.follower_mut(replica)) {
            follower.last_sent_high_watermark = high_watermark;
        }
    }

    // -- high watermark

    /// Advances the high watermark if all replicas that it depends on have records beyond it.
    /// Returns whether it has changed.
    pub fn maybe_increment_leader_hw(
        &self,
        log: &mut Log,
        metadata: &MetadataCache,
        cx: &mut BrokerContext<'_>,
    ) -> bool {
        let Some(leader) = self.leader() else { return false };
        if self.has_strict_min_isr() && self.is_under_min_isr() {
            return false;
        }
        let current = log.high_watermark();
        let log_end = log.log_end_offset();
        let is_eligible = |follower: &FollowerState| self.is_isr_eligible(follower, metadata);
        let max_lag = self.config.replica_lag_max;
        let (mut committed, mut awaited) =
            committed_offset(leader, log_end, || cx.wall_time(), max_lag, is_eligible);
        defect!(cx, CommitsWithoutFollowers => {
            committed = log_end;
            awaited = None;
        });
        defect!(cx, Kafka4485 => {
            let now = || cx.wall_time();
            (committed, awaited) = committed_offset(leader, log_end, now, max_lag, |_| false);
        });
        if let Some(follower) = awaited {
            let partition = self.id.clone();
            let offset = committed.max(current);
            cx.emit(BrokerEvent::FollowerOutsideIsrAwaited { partition, follower, offset });
        }
        let mut has_changed = committed > current;
        defect!(cx, DecreasesHighWatermark => {
            has_changed |= (Offset::ZERO..current).contains(&committed);
        });
        if has_changed {
            let lacks_records = |follower: &FollowerState| {
                follower.log_end_offset < committed && leader.is_in_maximal_isr(follower.id)
            };
            invariant!(
                cx,
                !leader.followers.iter().any(lacks_records),
                "{}: offset {committed} was committed before all in-sync replicas had it",
                self.id
            );
            self.update_high_watermark(committed, log, cx);
        }
        has_changed
    }

    /// Advances the high watermark to the leader's, up to the local log end offset.
    pub fn update_follower_hw(&self, leaders: Offset, log: &mut Log, cx: &mut BrokerContext<'_>) {
        invariant!(
            cx,
            self.leader().is_none(),
            "{}: the leader must not fetch from another broker",
            self.id
        );
        let known = log.clamp(leaders);
        if known != log.high_watermark() {
            self.update_high_watermark(known, log, cx);
        }
    }

    fn update_high_watermark(&self, offset: Offset, log: &mut Log, cx: &mut BrokerContext<'_>) {
        log.update_high_watermark(offset);
        log.assert_high_watermark(cx);
        let partition = self.id.clone();
        let as_leader = self.leader().is_some();
        cx.emit(BrokerEvent::HighWatermarkUpdated { partition, offset, as_leader });
    }

    /// Removes all records at or after `to`. If `to` is outside the log, the log is emptied and
    /// restarts at `to`. The high watermark is kept within the log (KAFKA-9491).
    pub fn truncate_to(
        &self,
        to: Offset,
        log: &mut Log,
        cx: &mut BrokerContext<'_>,
    ) -> Result<(), DiskError> {
        invariant!(
            cx,
            self.leader().is_none(),
            "{}: the leader must not truncate its log",
            self.id
        );
        let before = log.high_watermark();
        if to == log.log_end_offset() && self.config.mechanisms.empty_epoch == EmptyEpoch::Removed {
            log.remove_empty_epoch(cx);
        }
        let result = if to < log.log_start_offset() || to > log.log_end_offset() {
            log.truncate_fully_and_start_at(to, cx)
        } else {
            log.truncate_to(to, cx)
        };
        if log.high_watermark() != before {
            self.update_high_watermark(log.high_watermark(), log, cx);
        }
        result
    }

    // -- ISR

    /// Whether the partition is blocked until ZooKeeper has stored its new ISR, as in Kafka before
    /// 2.7.
    pub fn is_blocked(&self) -> bool {
        self.config.mechanisms.isr_write == IsrWrite::Blocking
            && self.leader().is_some_and(|leader| leader.isr_update.is_some())
    }

    /// Removes lagging followers from the ISR.
    pub fn maybe_shrink_isr(
        &mut self,
        mut log_end: Offset,
        cx: &mut BrokerContext<'_>,
    ) -> Option<IsrUpdateStep> {
        let leader = self.leader().filter(|leader| leader.isr_update.is_none())?;
        let mut max_lag = self.config.replica_lag_max;
        defect!(cx, ShrinksIsrEarly => max_lag = max_lag.divided_by(2));
        defect!(cx, ShrinksIsrOfIdlePartitions => log_end.0 += 1);
        let mut isr = leader.shrunk_isr(log_end, cx.wall_time(), max_lag)?;
        defect!(cx, RemovesLeaderFromIsr => isr.retain(|id| *id != self.config.id));
        defect!(cx, ShrinksIsrWithoutZookeeper => {
            self.update_isr(isr, self.partition_epoch, cx);
            return Some(IsrUpdateStep::Complete);
        });
        self.request_isr_update(isr, cx)
    }

    /// Adds a follower to the ISR if it has caught up.
    pub fn maybe_expand_isr(
        &mut self,
        replica: BrokerId,
        mut high_watermark: Offset,
        metadata: &MetadataCache,
        cx: &mut BrokerContext<'_>,
    ) -> Option<IsrUpdateStep> {
        let leader = self.leader().filter(|leader| leader.isr_update.is_none())?;
        defect!(cx, AdmitsFollowersEarly => high_watermark.0 -= 10);
        let isr =
            leader.expanded_isr(replica, high_watermark, self.config.mechanisms.isr_expand)?;
        if !self.is_isr_eligible(leader.follower(replica)?, metadata) {
            return None;
        }
        self.request_isr_update(isr, cx)
    }

    fn request_isr_update(
        &mut self,
        isr: Vec<BrokerId>,
        cx: &mut BrokerContext<'_>,
    ) -> Option<IsrUpdateStep> {
        self.assert_valid_proposal(&isr);
        cx.emit(BrokerEvent::IsrUpdateRequested {
            partition: self.id.clone(),
            isr: isr.as_slice().into(),
            partition_epoch: self.partition_epoch,
        });
        self.leader_mut().expect("only leaders propose an ISR").isr_update =
            Some(IsrUpdate { isr, number: 0 });
        Some(IsrUpdateStep::Propose)
    }

    /// Validates only the change, because the current ISR came from a controller.
    fn assert_valid_proposal(&self, isr: &[BrokerId]) {
        let id = &self.id;
        let mechanisms = &self.config.mechanisms;
        let leader = self.leader().expect("only leaders propose an ISR");
        invariant!(
            mechanisms,
            leader.isr_update.is_none(),
            "{id}: an ISR update is already pending"
        );
        invariant!(
            mechanisms,
            isr.contains(&self.config.id) == leader.isr.contains(&self.config.id),
            "{id}: the proposed ISR does not contain the leader"
        );
        invariant!(
            mechanisms,
            isr.iter().all(|id| leader.isr.contains(id) || leader.follower(*id).is_some()),
            "{id}: the proposed ISR adds a broker that is not a replica"
        );
    }

    /// Assigns the pending update a proposal number, which identifies its result.
    pub fn isr_proposal(
        &mut self,
        number: u64,
        own_epoch: BrokerEpoch,
        log: &Log,
    ) -> Option<IsrProposal> {
        self.leader_mut()?.isr_update.as_mut()?.number = number;
        let leader = self.leader()?;
        let with_epoch = |id: &BrokerId| {
            (*id, leader.follower(*id).map_or(own_epoch, |follower| follower.broker_epoch))
        };
        Some(IsrProposal {
            number,
            partition: self.id.clone(),
            topic_id: log.topic_id(),
            controller_epoch: self.controller_epoch,
            leader_epoch: self.leader_epoch,
            partition_epoch: self.partition_epoch,
            old_isr: leader.isr.clone(),
            isr: leader.isr_update.as_ref()?.isr.iter().map(with_epoch).collect(),
        })
    }

    pub fn complete_isr_update(
        &mut self,
        result: IsrUpdateResult,
        cx: &mut BrokerContext<'_>,
    ) -> Option<IsrUpdateStep> {
        let is_blocked = self.is_blocked();
        let update = self.leader_mut()?.isr_update.take()?;
        if result == IsrUpdateResult::Rejected {
            self.report_rejected_isr(cx);
        }
        match result {
            IsrUpdateResult::Committed { partition_epoch } => {
                self.update_isr(update.isr, partition_epoch, cx)
            }
            // The newer state may include the joining follower, so the follower stays in the
            // maximal ISR until that state arrives (KIP-497).
            IsrUpdateResult::Rejected | IsrUpdateResult::Superseded if !is_blocked => {
                self.leader_mut()?.isr_update = Some(IsrUpdate { number: 0, ..update });
            }
            _ => {}
        }
        Some(IsrUpdateStep::Complete)
    }

    fn update_isr(&mut self, isr: Vec<BrokerId>, partition_epoch: i32, cx: &mut BrokerContext<'_>) {
        assert!(self.leader().is_some(), "{}: only the leader changes the ISR", self.id);
        self.partition_epoch = partition_epoch;
        cx.emit(BrokerEvent::IsrUpdated {
            partition: self.id.clone(),
            epoch: self.leader_epoch,
            isr: isr.as_slice().into(),
            partition_epoch,
        });
        if let Some(leader) = self.leader_mut() {
            leader.isr = isr;
            leader.rejected_partition_epoch = None;
        }
    }

    /// Reports a stale partition epoch, once per epoch.
    fn report_rejected_isr(&mut self, cx: &mut BrokerContext<'_>) {
        let partition = self.id.clone();
        let partition_epoch = self.partition_epoch;
        let Some(leader) = self.leader_mut() else { return };
        if leader.rejected_partition_epoch.replace(partition_epoch) != Some(partition_epoch) {
            cx.emit(BrokerEvent::IsrUpdateRejected { partition, partition_epoch });
        }
    }
}
