//! The state of one partition: its znode, its replicas, and its committed, acknowledged, consumed
//! and lost records.
//!
//! A batch is committed when it is below the high watermark of the confirmed leader. When a new
//! leader is confirmed, all committed and acknowledged batches that it does not have are lost.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use broker::event::RecoveredLog;
use broker::zk::znode::TopicPartitionState;
use kafka_wire::id::{BrokerId, LeaderEpoch, Offset, TopicPartition};
use machine::{Instant, SortedSet};
use scenario::expect::LossCause;

use super::batches::{AckLevel, BatchInfo, Batches};
use super::state_change::{DiskDamage, OpenedReplica};
use super::{BrokerKey, ClientKey};

#[derive(Clone, Debug)]
pub struct ObservedPartition {
    pub name: TopicPartition,
    /// The replicas, indexed by [`BrokerKey`].
    pub replicas: Vec<ObservedReplica>,
    /// The clients that have ever sent records to this partition or had a position in it.
    pub clients: SortedSet<ClientKey>,
    /// The stored leader and ISR, or `None` if there is no `state` znode.
    pub state: Option<Arc<TopicPartitionState>>,
    /// The brokers in `state.isr`.
    pub isr: Vec<BrokerKey>,
    /// The eligible leader replicas, and the last leader if the ISR is empty (KIP-966).
    pub elr: Vec<BrokerKey>,
    pub last_known_elr: Vec<BrokerKey>,
    /// The assigned replicas. The first is the preferred leader.
    pub assigned_replicas: Vec<BrokerId>,
    /// The leader epoch, and the metadata offset in KRaft mode, at which more replicas last raised
    /// the effective `min.insync.replicas`.
    pub(super) min_isr_raised: Option<(LeaderEpoch, Option<Offset>)>,
    /// The target replicas of the latest reassignment, if a ZooKeeper-mode controller started it
    /// and no KRaft controller has stored other replicas since.
    pub reassignment_target: Option<Arc<[BrokerId]>>,
    /// The broker that is the leader both in its own view and in ZooKeeper, in the same epoch.
    pub confirmed_leader: Option<BrokerKey>,
    /// The number of ISR shrinks and leader changes in the stored state.
    pub isr_shrinks: u64,
    pub leader_changes: u64,
    /// The brokers that have ever led this partition.
    pub leaders: SortedSet<BrokerKey>,
    /// The committed batches, excluding any that were lost.
    pub committed: Batches,
    /// The maximum high watermark of any leader so far.
    pub max_high_watermark: Offset,
    pub loss_events: Vec<LossEvent>,
    /// The offset ranges affected by `loss_events`, and how many of those events have been followed
    /// by a confirmed leader.
    taints: Vec<Taint>,
    confirmed_loss_events: usize,
    /// Whether data on a replica's disk has been corrupted. Other replicas may have fetched the
    /// corrupt data.
    pub may_be_corrupt: bool,
    /// The end offset of the records that were on the corrupted disk.
    pub corrupt_before: Offset,
    pub corrupt_replicas: SortedSet<BrokerKey>,
    /// The number of times the topic was deleted.
    pub deletions: u32,
    /// The highest leader epoch of this partition, including deleted topics with the same name.
    highest_epoch: LeaderEpoch,
    /// The committed batches at the time of the last deletion.
    pub(super) committed_before_deletion: Batches,
    /// Acknowledged batches that are not committed yet, keyed by base offset and checksum.
    acked_uncommitted: BTreeMap<(Offset, u32), BatchInfo>,
    /// Acknowledged batches that were lost, keyed by base offset and checksum.
    lost_batches: BTreeMap<(Offset, u32), BatchInfo>,
    /// All records below this offset were deleted by retention.
    pub deleted_before: Offset,
    pub(super) retention: super::retention_log::RetentionLog,
    /// The offset in the last DeleteRecords request that a leader accepted.
    pub requested_log_start: Option<Offset>,
    /// The most bytes per record in any batch of a simulated producer, including the batch header.
    pub record_bytes_max: Option<u64>,
    /// The offset up to which some replica has compacted its log. The logs tracked here stay as
    /// they were written.
    pub cleaned_before: Offset,
    /// The original checksums of compacted batches, keyed by base offset and checksum after
    /// compaction.
    original_crcs: BTreeMap<(Offset, u32), u32>,
    consumed: Batches,
    /// The record count and checksum of consumed batches that lie before `consumed` or in its gaps.
    consumed_out_of_order: BTreeMap<Offset, (u32, u32)>,
}

/// An event that may cause acknowledged records to be lost. It covers records from epochs before
/// `before_epoch` that end at or after `from_offset`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LossEvent {
    pub cause: LossCause,
    pub before_epoch: LeaderEpoch,
    pub from_offset: Offset,
    pub is_disk_replaced: bool,
}

/// A range of committed offsets at which a later leader has different records, or none, after a
/// [`LossEvent`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Taint {
    pub offsets: Range<Offset>,
    /// When the range last grew. A deposed leader keeps committing until it learns of its
    /// successor.
    pub until: Instant,
    /// The epoch of the leader that lacks the records.
    epoch: LeaderEpoch,
}

/// An acknowledged batch that is missing on a confirmed leader.
pub(super) struct LostBatch {
    pub(super) batch: BatchInfo,
    pub(super) is_committed: bool,
    pub(super) cause: Option<LossCause>,
}

/// What an acknowledgement reveals about the acknowledged records.
pub(super) struct AckedRecords {
    /// Whether the acknowledging broker has the records.
    pub is_in_log: bool,
    /// The batches that are already lost, and the leader that lacks them.
    pub lost: Vec<LostBatch>,
    pub leader: BrokerKey,
}

/// How far a replica's log has been compared with the committed batches.
#[derive(Clone, Copy, Debug, Default)]
struct ComparisonCursor {
    committed_index: usize,
    log_index: usize,
}

/// A partition's replica on one broker. The role and epoch refer to the broker's current
/// incarnation.
#[derive(Clone, Debug, Default)]
pub struct ObservedReplica {
    pub exists: bool,
    pub role: ReplicaRole,
    pub epoch: LeaderEpoch,
    /// The log, including data that is only in the page cache.
    pub log: Batches,
    pub log_start: Offset,
    pub high_watermark: Offset,
    /// The maximum high watermark and log end offset in this incarnation.
    pub max_high_watermark: Offset,
    pub max_log_end: Offset,
    /// The base offsets of the replica's most recent segments.
    pub segments: Vec<Offset>,
    /// The ISR that the replica uses while it is the leader.
    pub isr: Option<Arc<[BrokerId]>>,
    pub isr_keys: Vec<BrokerKey>,
    /// The number of replicas that the controller named when this replica last became the leader.
    pub replica_count: Option<u32>,
    /// Whether the partition is blocked until ZooKeeper replies to an ISR update.
    pub isr_update_pending: bool,
    /// The offset range that was lost from the disk. Cleared once the replica has caught up again.
    pub lost_range: Option<LostRange>,
    /// The offset ranges that compaction had already removed before the first batch that the
    /// replica fetched in an epoch.
    pub gaps_before_epochs: Vec<Range<Offset>>,
    /// The batches removed by the last truncation in this incarnation.
    truncated: Vec<BatchInfo>,
    /// The epoch in which the replica last appended as the leader.
    last_led_epoch: Option<LeaderEpoch>,
    /// The logs of the replicas that this broker has deleted, oldest first.
    deleted_logs: Vec<Batches>,
    compared: ComparisonCursor,
    is_divergence_reported: bool,
}

/// The range of offsets that a replica lost: `from..to`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LostRange {
    pub from: Offset,
    pub to: Offset,
    pub is_disk_corrupted: bool,
    pub is_disk_replaced: bool,
    /// Whether the replica has stayed in the ISR, or otherwise electable, since the loss.
    pub still_in_isr: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ReplicaRole {
    #[default]
    None,
    Leading,
    Following(BrokerId),
}

impl ObservedPartition {
    pub(super) fn new(name: TopicPartition) -> Self {
        Self {
            name,
            replicas: Vec::new(),
            clients: SortedSet::new(),
            state: None,
            isr: Vec::new(),
            elr: Vec::new(),
            last_known_elr: Vec::new(),
            assigned_replicas: Vec::new(),
            min_isr_raised: None,
            reassignment_target: None,
            confirmed_leader: None,
            isr_shrinks: 0,
            leader_changes: 0,
            leaders: SortedSet::new(),
            committed: Batches::default(),
            max_high_watermark: Offset::ZERO,
            loss_events: Vec::new(),
            taints: Vec::new(),
            confirmed_loss_events: 0,
            may_be_corrupt: false,
            corrupt_before: Offset::ZERO,
            corrupt_replicas: SortedSet::new(),
            deletions: 0,
            highest_epoch: LeaderEpoch::default(),
            committed_before_deletion: Batches::default(),
            acked_uncommitted: BTreeMap::new(),
            lost_batches: BTreeMap::new(),
            deleted_before: Offset::ZERO,
            retention: super::retention_log::RetentionLog::default(),
            requested_log_start: None,
            record_bytes_max: None,
            cleaned_before: Offset::ZERO,
            original_crcs: BTreeMap::new(),
            consumed: Batches::default(),
            consumed_out_of_order: BTreeMap::new(),
        }
    }

    pub fn replica(&self, broker: BrokerKey) -> Option<&ObservedReplica> {
        self.replicas.get(broker.index()).filter(|replica| replica.exists)
    }

    /// Returns the replica on `broker`, adding it if it is new.
    pub(super) fn replica_mut(&mut self, broker: BrokerKey) -> &mut ObservedReplica {
        if self.replicas.len() <= broker.index() {
            self.replicas.resize_with(broker.index() + 1, ObservedReplica::default);
        }
        let replica = &mut self.replicas[broker.index()];
        replica.exists = true;
        replica
    }

    /// The replica of the confirmed leader.
    pub fn leader_replica(&self) -> Option<&ObservedReplica> {
        self.replica(self.confirmed_leader?)
    }

    /// The lowest end offset that any leader may report to a client.
    pub(super) fn lowest_visible_end(&self) -> Offset {
        // A deposed leader may still respond if it does not know that it was replaced.
        let leaders = self.replicas.iter().filter(|replica| replica.role == ReplicaRole::Leading);
        match (leaders.clone().count(), self.leader_replica()) {
            // A leader must not return an offset below what its predecessors committed
            // (KIP-207).
            (1, Some(leader)) => leader.high_watermark.max(self.committed.end()),
            _ => leaders.map(|leader| leader.high_watermark).min().unwrap_or_default(),
        }
    }

    /// Whether a path fragment matches the directory that is named after this partition.
    pub(super) fn matches_path(&self, path: &str) -> bool {
        let directory = format!("/{}/", self.name);
        directory.contains(path) || path.contains(&directory[1..])
    }

    /// Whether a broker has all records that `leader` has below `end`.
    #[inline(always)]
    pub fn has_all_of(&self, broker: BrokerKey, leader: &ObservedReplica, end: Offset) -> bool {
        self.replica(broker).is_some_and(|replica| replica.contains(leader, end))
    }

    /// The first offset of the lost records that `leader` still has, if they extend to `end`. This
    /// happens if `leader` never fetched from the earlier leader that lacked them.
    pub fn revived_from(&self, leader: &ObservedReplica, end: Offset) -> Option<Offset> {
        let last = leader.log.containing(Offset(end.0 - 1))?;
        let taints = self.taints.iter().filter(|taint| {
            // A restarted leader may resume the epoch of the records that it has lost.
            let is_older = last.epoch < taint.epoch
                || last.epoch == taint.epoch && self.was_lost(last.base_offset, last.crc);
            taint.offsets.start < end && end <= taint.offsets.end && is_older
        });
        taints.map(|taint| taint.offsets.start).min()
    }

    /// Whether a deleted topic with the same name reached a higher leader epoch than this
    /// partition's current one.
    pub fn is_behind_deleted_topic(&self) -> bool {
        self.deletions > 0
            && self.state.as_ref().is_none_or(|state| state.leader_epoch < self.highest_epoch)
    }

    // -- topics and processes

    /// Called when the topic is deleted. Acknowledged records no longer matter. Replicas remain
    /// until their brokers delete them.
    pub(super) fn topic_removed(&mut self) {
        for replica in &mut self.replicas {
            replica.compared = ComparisonCursor::default();
        }
        *self = Self {
            replicas: std::mem::take(&mut self.replicas),
            max_high_watermark: self.max_high_watermark,
            deletions: self.deletions + 1,
            highest_epoch: self.highest_epoch,
            committed_before_deletion: std::mem::take(&mut self.committed),
            ..Self::new(self.name.clone())
        };
    }

    pub(super) fn state_deleted(&mut self) {
        self.state = None;
        self.isr.clear();
        self.confirmed_leader = None;
    }

    pub(super) fn broker_exited(&mut self, broker: BrokerKey) {
        self.confirmed_leader.take_if(|leader| *leader == broker);
        if let Some(replica) = self.replicas.get_mut(broker.index()) {
            replica.role = ReplicaRole::None;
            replica.epoch = LeaderEpoch::UNKNOWN;
            replica.isr = None;
            replica.isr_keys.clear();
            replica.isr_update_pending = false;
        }
    }

    // -- elections

    /// Whether the controller may elect this broker even if unclean leader election is disabled.
    pub fn is_electable(&self, broker: BrokerKey) -> bool {
        self.isr.contains(&broker)
            || self.elr.contains(&broker)
            || self.last_known_elr.contains(&broker)
    }

    /// Called when the stored state changes. `leader` and `isr` are the brokers in the new state.
    /// `is_unclean` is only true for a permitted unclean election. Any other unclean election is a
    /// bug and does not justify data loss.
    pub(super) fn state_changed(
        &mut self,
        now: Arc<TopicPartitionState>,
        leader: Option<BrokerKey>,
        isr: Vec<BrokerKey>,
        is_unclean: bool,
    ) -> Option<Arc<TopicPartitionState>> {
        let was = self.state.replace(now.clone());
        if let Some(leader) = leader {
            self.leaders.insert(leader);
        }
        if let Some(was) = &was {
            if now.isr.len() < was.isr.len() {
                self.isr_shrinks += 1;
            }
            if now.leader != was.leader {
                self.leader_changes += 1;
            }
        }
        self.highest_epoch = self.highest_epoch.max(now.leader_epoch);

        if was.as_ref().is_some_and(|was| was.leader_epoch < now.leader_epoch) {
            if let Some(leader) = leader {
                self.add_lossy_leader(leader, now.leader_epoch);
            }
            if is_unclean {
                self.loss_events.push(LossEvent {
                    cause: LossCause::UncleanElection,
                    before_epoch: now.leader_epoch,
                    from_offset: Offset::ZERO,
                    is_disk_replaced: false,
                });
            }
        }

        self.isr = isr;
        for (index, replica) in self.replicas.iter_mut().enumerate() {
            // A replica that is added to the ISR again must have caught up.
            if let Some(lost) = &mut replica.lost_range {
                let mut electable = self.isr.iter().chain(&self.elr).chain(&self.last_known_elr);
                lost.still_in_isr &= electable.any(|broker| broker.index() == index);
            }
        }
        was
    }

    /// Called when a replica that lost data is elected or remains the leader. Records a loss event
    /// that accounts for the resulting losses.
    fn add_lossy_leader(&mut self, leader: BrokerKey, before_epoch: LeaderEpoch) {
        let lost = self.replicas.get(leader.index()).and_then(|replica| replica.lost_range);
        if let Some(lost) = lost.filter(|lost| lost.still_in_isr) {
            self.add_disk_loss(lost, before_epoch);
        }
    }

    fn add_disk_loss(&mut self, lost: LostRange, before_epoch: LeaderEpoch) {
        let cause = if lost.is_disk_corrupted {
            LossCause::ExternalDamage
        } else {
            LossCause::LostDiskData
        };
        let LostRange { from: from_offset, is_disk_replaced, .. } = lost;
        let event = LossEvent { cause, before_epoch, from_offset, is_disk_replaced };
        if self.loss_events.last() != Some(&event) {
            self.loss_events.push(event);
        }
    }

    /// Called after an unclean election, with records that no other choice would have saved.
    pub(super) fn blame_disks(&mut self, lost: LostRange) {
        if let Some(state) = &self.state {
            self.add_disk_loss(lost, state.leader_epoch);
        }
    }

    /// Confirms a leader. Returns the committed and acknowledged batches that it does not have.
    pub(super) fn leader_confirmed(
        &mut self,
        leader: BrokerKey,
        is_tiered: bool,
    ) -> Vec<LostBatch> {
        assert_eq!(self.confirmed_leader, Some(leader), "the caller has set the confirmed leader");
        let epoch = self.replicas[leader.index()].epoch;
        self.add_lossy_leader(leader, LeaderEpoch(epoch.0.saturating_add(1)));
        // A new replica does not copy the records in remote storage. The read-back checks those.
        let (skipped, start) = if is_tiered {
            (Vec::new(), self.deleted_before)
        } else {
            self.committed_before_log_of(leader)
        };

        // This moves the cursor to the first committed batch that the leader lacks.
        self.find_divergence(leader, Offset(i64::MAX));
        let common = self.replicas[leader.index()].compared.committed_index;
        let truncated = self.committed.truncate_at_index(common);
        // No cursor may point past the end of the shortened committed log.
        for replica in &mut self.replicas {
            if replica.compared.committed_index > common {
                let log_index = replica.log.index_of(self.committed.end());
                replica.compared = ComparisonCursor { committed_index: common, log_index };
            }
        }

        // Only batches that were acknowledged count as lost.
        let log = &self.replicas[leader.index()].log;
        let committed: Vec<_> = skipped
            .into_iter()
            .chain(truncated)
            .filter(|batch| batch.acked.is_acked() && !log.has_records(batch))
            .collect();
        let acked: Vec<_> = self
            .acked_uncommitted
            .extract_if(.., |_, batch| !log.has_records(batch))
            .map(|(_, batch)| batch)
            .collect();
        let mut lost = self.batches_lost(committed, true);
        lost.extend(self.batches_lost(acked, false));

        self.deleted_before = self.deleted_before.max(start);
        lost
    }

    /// Records the offsets affected by the loss events. Call this after [`Self::leader_confirmed`].
    pub(super) fn taint(&mut self, epoch: LeaderEpoch, lost: &[LostBatch], now: Instant) {
        let explained = lost.iter().filter(|lost| lost.is_committed && lost.cause.is_some());
        let first_lost = explained.map(|lost| lost.batch.base_offset).min();
        let seen = std::mem::replace(&mut self.confirmed_loss_events, self.loss_events.len());
        if seen < self.loss_events.len() || first_lost.is_some() {
            let from = self.committed.end().min(first_lost.unwrap_or(Offset(i64::MAX)));
            let offsets = from..self.max_high_watermark.max(from);
            self.taints.push(Taint { offsets, until: now, epoch });
        }
    }

    /// Records that a leader other than the confirmed one committed the records at these offsets.
    pub(super) fn stale_leader_committed(
        &mut self,
        leader: BrokerKey,
        offsets: Range<Offset>,
        now: Instant,
    ) {
        let ObservedReplica { log, epoch, .. } = &self.replicas[leader.index()];
        for taint in self.taints.iter_mut().filter(|taint| *epoch < taint.epoch) {
            // After two unclean elections, it may reuse offsets that the later leader has kept.
            let mut batches = log.from_index(log.index_of(offsets.start)).iter();
            let first_other = batches.find(|batch| !self.committed.has_records(batch));
            if let Some(batch) = first_other.filter(|batch| batch.base_offset < offsets.end) {
                taint.offsets.start = taint.offsets.start.min(batch.base_offset);
            }
            taint.offsets.end = taint.offsets.end.max(offsets.end);
            taint.until = now;
        }
    }

    /// The offset ranges affected by permitted losses. Until a leader is confirmed after a loss
    /// event, this includes every offset that the event could affect.
    pub fn taints(&self) -> impl Iterator<Item = Taint> {
        let unconfirmed =
            self.loss_events[self.confirmed_loss_events..].iter().map(|event| Taint {
                offsets: event.from_offset..self.max_high_watermark,
                until: Instant::NEVER,
                epoch: event.before_epoch,
            });
        self.taints.iter().cloned().chain(unconfirmed).filter(|taint| !taint.offsets.is_empty())
    }

    /// Whether a batch belongs to this topic rather than to a deleted topic with the same name.
    pub fn is_of_this_topic(&self, base: Offset, crc: u32) -> bool {
        self.deletions == 0 || self.committed.containing(base).is_some_and(|batch| batch.crc == crc)
    }

    /// Returns the committed batches that precede a replica's log, except those deleted by
    /// retention, along with the log's start offset.
    fn committed_before_log_of(&self, broker: BrokerKey) -> (Vec<BatchInfo>, Offset) {
        let log = &self.replicas[broker.index()].log;
        let start = log.get(0).map_or(log.end(), |batch| batch.base_offset);
        let start = start.min(self.committed.end());
        if start <= self.deleted_before {
            return (Vec::new(), self.deleted_before);
        }
        let first = self.committed.index_of(self.deleted_before);
        let last = self.committed.index_of(start);
        (self.committed.from_index(first)[..last - first].to_vec(), start)
    }

    // -- committed, acknowledged and consumed records

    /// Advances the committed records to the high watermark of the confirmed leader. Returns
    /// acknowledged batches that were replaced by others.
    pub(super) fn advance_committed(&mut self, leader: BrokerKey, to: Offset) -> Vec<LostBatch> {
        let Some(replica) = self.replicas.get(leader.index()) else { return Vec::new() };
        let mut lost = Vec::new();
        let mut index = replica.log.index_of(self.committed.end());
        while let Some(batch) = replica.log.get(index).filter(|batch| batch.next_offset() <= to) {
            index += 1;
            let mut batch = BatchInfo { acked: AckLevel::UNACKED, ..*batch };
            if batch.base_offset < self.committed.end() {
                continue;
            }

            // Several leaders may have acknowledged a batch at this offset. Only one survives.
            let here = (batch.base_offset, 0)..=(batch.base_offset, u32::MAX);
            while let Some(key) =
                self.acked_uncommitted.range(here.clone()).next().map(|(key, _)| *key)
            {
                let acked = self.acked_uncommitted.remove(&key).expect("just found");
                if acked.has_same_records(&batch) {
                    batch.acked = batch.acked.union(acked.acked);
                } else {
                    lost.push(acked);
                }
            }
            self.committed.push(batch);
        }
        self.batches_lost(lost, false)
    }

    /// Returns the role that the replica had.
    pub(super) fn replica_deleted(&mut self, broker: BrokerKey) -> ReplicaRole {
        let replica = self.replica_mut(broker);
        let was = std::mem::take(replica);
        replica.deleted_logs = was.deleted_logs;
        replica.deleted_logs.push(was.log);
        was.role
    }

    /// Called when a response that waited for a flush or for another partition acknowledges records
    /// of a replica that was deleted meanwhile. Returns those that are already lost.
    pub(super) fn late_ack_sent(
        &mut self,
        broker: BrokerKey,
        base: Offset,
        last: Offset,
        level: AckLevel,
    ) -> Vec<LostBatch> {
        let Some(replica) = self.replicas.get(broker.index()) else { return Vec::new() };
        let Some(log) = replica.deleted_logs.iter().rfind(|log| log.containing(base).is_some())
        else {
            return Vec::new();
        };
        let batches = log.from_index(log.index_of(base)).iter();
        let mut lost = Vec::new();
        for batch in batches.take_while(|batch| batch.base_offset <= last) {
            if self.committed.mark_acked(batch, level)
                || self.committed_before_deletion.has_records(batch)
            {
                continue;
            }
            let batch = BatchInfo { acked: level, ..*batch };
            let leader = self.confirmed_leader.map(|leader| &self.replicas[leader.index()]);
            if level.is_all() || leader.is_some_and(|leader| !leader.log.has_records(&batch)) {
                lost.push(batch);
            } else if self.state.is_some() {
                self.acked_uncommitted.insert((batch.base_offset, batch.crc), batch);
            }
        }
        self.batches_lost(lost, false)
    }

    /// Called when a leader acknowledges records.
    pub(super) fn ack_sent(
        &mut self,
        broker: BrokerKey,
        base: Offset,
        last: Offset,
        level: AckLevel,
    ) -> AckedRecords {
        let other_leader = self.confirmed_leader.filter(|leader| *leader != broker);
        let leader = other_leader.unwrap_or(broker);
        let replica = &self.replicas[broker.index()];

        let has_own_batch =
            replica.log.containing(base).is_some_and(|it| Some(it.epoch) == replica.last_led_epoch);
        if !level.is_all() && replica.role != ReplicaRole::Leading && !has_own_batch {
            // The response was delayed by another partition's flush, and the broker has since
            // become a follower of this partition.
            let truncated =
                replica.truncated.iter().filter(|batch| (base..=last).contains(&batch.base_offset));
            let lost: Vec<_> =
                truncated.map(|batch| BatchInfo { acked: level, ..*batch }).collect();
            if !lost.is_empty() {
                let lost = self.batches_lost(lost, false);
                return AckedRecords { is_in_log: true, lost, leader };
            }
        }

        let mut lost = Vec::new();
        let is_in_log =
            replica.log.containing(base).is_some() && replica.log.containing(last).is_some();
        if !is_in_log && last < self.deleted_before.min(replica.log_start) {
            // Another partition in the request delayed the response for longer than the retention
            // time.
            let committed = self.committed.containing(base).copied();
            let is_committed =
                committed.is_some_and(|batch| self.committed.mark_acked(&batch, level));
            return AckedRecords { is_in_log: is_committed, lost: Vec::new(), leader: broker };
        }

        let mut index = replica.log.index_of(base);
        while let Some(batch) = replica.log.get(index).filter(|batch| batch.base_offset <= last) {
            index += 1;
            if self.committed.mark_acked(batch, level) {
                continue;
            }

            let batch = BatchInfo { acked: level, ..*batch };
            let is_missing =
                other_leader.and_then(|leader| self.replica(leader)).is_some_and(|leader| {
                    leader.epoch > batch.epoch && !leader.log.has_records(&batch)
                });
            // Whether the old or the new records at a reused offset survive depends on the next
            // confirmed leader.
            let is_elected_lossily = self.confirmed_loss_events < self.loss_events.len();
            let is_undecided = self.confirmed_leader.is_none()
                && (replica.lost_range.is_some() || is_elected_lossily);
            if batch.base_offset < self.committed.end() && !is_undecided || is_missing {
                lost.push(batch);
            } else {
                let key = (batch.base_offset, batch.crc);
                let pending = self.acked_uncommitted.entry(key).or_insert(batch);
                pending.acked = pending.acked.union(level);
            }
        }
        AckedRecords { is_in_log, lost: self.batches_lost(lost, false), leader }
    }

    /// The acknowledged batches that are not committed, deleted or known to be lost, in order.
    pub fn acked_uncommitted(&self) -> impl Iterator<Item = &BatchInfo> {
        self.acked_uncommitted.values().filter(|batch| batch.base_offset >= self.deleted_before)
    }

    /// Whether any leader acknowledged a batch with this checksum at this offset.
    pub fn was_acked(&self, base: Offset, crc: u32) -> bool {
        let committed = self.committed.containing(base);
        committed.is_some_and(|batch| {
            batch.base_offset == base && batch.crc == crc && batch.acked.is_acked()
        }) || self.acked_uncommitted.contains_key(&(base, crc))
            || self.lost_batches.contains_key(&(base, crc))
    }

    /// Whether this acknowledged batch is missing on a later leader. A batch that was merely
    /// deleted does not count.
    pub fn was_lost(&self, base: Offset, crc: u32) -> bool {
        base >= self.deleted_before && self.lost_batches.contains_key(&(base, crc))
    }

    /// The lost batches that are committed again, because a later leader still had them.
    pub fn reappeared_batches(&self) -> impl Iterator<Item = &BatchInfo> {
        self.lost_batches.values().filter_map(|lost| self.committed_copy(lost))
    }

    /// The committed batch that has the records of a lost one, if any.
    pub fn committed_copy(&self, lost: &BatchInfo) -> Option<&BatchInfo> {
        // A program can send equal records, which only their leader epoch tells apart.
        let batch = self.committed.containing(lost.base_offset);
        batch.filter(|batch| batch.has_same_records(lost) && !batch.contradicts(lost))
    }

    /// Records lost batches with the cause of their loss. Batches deleted by retention are ignored.
    pub(super) fn batches_lost(
        &mut self,
        batches: Vec<BatchInfo>,
        is_committed: bool,
    ) -> Vec<LostBatch> {
        let mut lost = Vec::new();
        for batch in batches {
            self.lost_batches.insert((batch.base_offset, batch.crc), batch);
            let is_committed = is_committed || batch.acked.is_all();
            let cause = match self.loss_cause(&batch) {
                Some(LossCause::RetentionOrDeletion) => continue,
                _ if !is_committed => Some(LossCause::AcksOne),
                cause => cause,
            };
            lost.push(LostBatch { batch, is_committed, cause });
        }
        lost
    }

    /// The reason this batch is permitted to be lost, or `None` if losing it is a bug.
    pub fn loss_cause(&self, batch: &BatchInfo) -> Option<LossCause> {
        if batch.next_offset() <= self.deleted_before {
            return Some(LossCause::RetentionOrDeletion);
        }
        // An earlier event also covers what its leader has appended since, so the latest decides.
        let event = self.loss_events.iter().rfind(|event| {
            batch.epoch < event.before_epoch
                && batch.last_offset() >= event.from_offset
                && batch.count > 0
        })?;
        match event.cause {
            LossCause::LostDiskData if batch.acked.is_all_with_single_isr() => {
                Some(LossCause::LastReplica)
            }
            cause => Some(cause),
        }
    }

    /// The offset of the first committed, undeleted record in `from..to`.
    pub(super) fn first_committed(&self, from: Offset, to: Offset) -> Option<Offset> {
        let from = from.max(self.deleted_before).max(self.cleaned_before);
        let batch = self.committed.get(self.committed.index_of(from))?;
        let offset = batch.base_offset.max(from);
        if offset < to { Some(offset) } else { None }
    }

    /// Called when a batch is consumed. If different records were previously consumed at the same
    /// offsets, returns the first such offset, and the number of consumed records that it replaces.
    pub(super) fn record_consumed(
        &mut self,
        base: Offset,
        last: Offset,
        crc: u32,
    ) -> Option<(Offset, u64)> {
        let batch = BatchInfo::new(base, last, crc, LeaderEpoch::default());
        if base >= self.consumed.end() {
            self.consumed.push(batch);
            return None;
        }

        match self.consumed.containing(base) {
            Some(before) if *before == batch => None,
            Some(before) => {
                let differs_at = before.base_offset.max(base);
                let replaced = self.consumed.end().0.abs_diff(differs_at.0);
                self.consumed.push(batch);
                Some((differs_at, replaced))
            }
            None => {
                let now = (batch.count, crc);
                let before = self.consumed_out_of_order.insert(base, now)?;
                (before != now).then_some((base, u64::from(before.0)))
            }
        }
    }

    /// Whether any replica has these records with a different epoch.
    pub(super) fn has_batch_with_other_epoch(&self, batch: &BatchInfo) -> bool {
        let logs = self.replicas.iter().map(|replica| &replica.log).chain([&self.committed]);
        logs.filter_map(|log| log.containing(batch.base_offset))
            .any(|stored| stored.has_same_records(batch) && stored.epoch != batch.epoch)
    }

    // -- logs

    pub(super) fn cleaned(&mut self, end: Offset, rewritten: &[(Offset, u32, u32)]) {
        self.cleaned_before = self.cleaned_before.max(end);
        for (base, was, now) in rewritten {
            self.original_crcs.insert((*base, *now), self.original_crc(*base, *was));
        }
    }

    /// The checksum that a batch had before any compaction.
    pub(super) fn original_crc(&self, base: Offset, crc: u32) -> u32 {
        self.original_crcs.get(&(base, crc)).copied().unwrap_or(crc)
    }

    pub(super) fn appended(&mut self, broker: BrokerKey, batch: BatchInfo) {
        if batch.base_offset < self.cleaned_before {
            // Batches that compaction removed do not count as missing from a follower.
            let replica = self.replica_mut(broker);
            let from = replica.log.end();
            let begins_epoch = replica.log.last().is_none_or(|last| last.epoch < batch.epoch);
            if from < batch.base_offset && begins_epoch {
                replica.gaps_before_epochs.push(from..batch.base_offset);
            }
            let later = self.committed.from_index(self.committed.index_of(from)).iter();
            for removed in
                later.take_while(|committed| committed.next_offset() <= batch.base_offset)
            {
                self.replicas[broker.index()].log.push(*removed);
            }
        }

        let is_confirmed = self.confirmed_leader == Some(broker);
        let replica = self.replica_mut(broker);
        let end = batch.next_offset();
        let overwrites = batch.base_offset < replica.log.end();
        replica.log.push(batch);
        replica.max_log_end = replica.max_log_end.max(end);
        if replica.role == ReplicaRole::Leading {
            replica.last_led_epoch = Some(batch.epoch);
        }

        // A leader's own appends do not replace what it lost. Its confirmation accounts for that.
        if replica.role != ReplicaRole::Leading || is_confirmed {
            replica.lost_range.take_if(|lost| end >= lost.to);
        }
        if overwrites {
            self.reset_comparison(broker);
        }
    }

    /// Truncates a replica's log and returns the previous log end offset.
    pub(super) fn truncated(&mut self, broker: BrokerKey, to: Offset) -> Offset {
        let replica = self.replica_mut(broker);
        let was = replica.log.end();
        if to < was {
            replica.truncated = replica.log.truncate(to);
        }
        replica.segments.retain(|base| *base <= to);
        replica.gaps_before_epochs.retain(|gap| gap.end < to);
        replica.log.extend_to(to);
        replica.high_watermark = replica.high_watermark.min(to);
        self.reset_comparison(broker);
        was
    }

    /// Moves a replica's log start offset and returns the previous high watermark.
    pub(super) fn log_start_moved(&mut self, broker: BrokerKey, to: Offset) -> Offset {
        let replica = self.replica_mut(broker);
        let high_watermark = replica.high_watermark;
        replica.log_start = to;
        if to <= high_watermark {
            self.deleted_before = self.deleted_before.max(to);
            return high_watermark;
        }
        // Either a follower is restarting its log at the leader's log start offset, or retention
        // deleted uncommitted records.
        replica.high_watermark = to;
        replica.max_high_watermark = replica.max_high_watermark.max(to);
        if to >= replica.log.end() {
            replica.log = Batches::starting_at(to);
            replica.max_log_end = replica.max_log_end.max(to);
            self.reset_comparison(broker);
        }
        high_watermark
    }

    /// Called when a restarted broker has recovered the replica.
    pub(super) fn replica_opened(
        &mut self,
        broker: BrokerKey,
        disk_damage: DiskDamage,
        clean_shutdown: bool,
        recovered: &RecoveredLog,
    ) -> OpenedReplica {
        let was_known = self.replica(broker).is_some();
        self.undo_lost_truncation(broker, disk_damage, recovered);

        let replica = self.replica_mut(broker);
        let previous_log_end = replica.log.end();
        let max_log_end = replica.max_log_end;
        let start = recovered.start;
        let end = recovered.end;
        let ends_inside_batch =
            replica.log.containing(end).is_some_and(|batch| batch.base_offset != end);
        if end < previous_log_end {
            self.mark_lost_from(broker, disk_damage, end);
        }

        let replica = self.replica_mut(broker);
        if replica.log.is_empty() {
            replica.log = Batches::starting_at(start);
        }
        replica.log.extend_to(end);
        replica.log_start = start;
        replica.segments.clear();
        replica.high_watermark = recovered.high_watermark;
        replica.max_high_watermark = recovered.high_watermark;
        replica.max_log_end = end;

        // A follower may never have received the first records of an epoch.
        let complete_from = start.max(self.cleaned_before);
        let epochs = self.replica_mut(broker).log.epoch_start_offsets(complete_from);
        self.reset_comparison(broker);

        OpenedReplica {
            clean_shutdown,
            disk_damage,
            was_known,
            previous_log_end,
            max_log_end,
            ends_at_batch_boundary: end >= previous_log_end || !ends_inside_batch,
            recovered: recovered.clone(),
            epochs,
        }
    }

    /// Kafka does not fsync a truncation, so a power loss can bring back the truncated batches.
    /// Unless the log is compacted, their epoch distinguishes them from the batches that replaced
    /// them.
    fn undo_lost_truncation(&mut self, broker: BrokerKey, how: DiskDamage, found: &RecoveredLog) {
        let cleaned_before = self.cleaned_before;
        let replica = self.replica_mut(broker);
        let truncated = std::mem::take(&mut replica.truncated);
        let Some(&BatchInfo { base_offset, epoch, .. }) = truncated.first() else { return };
        let found_epoch = found.epochs.iter().rfind(|(_, start)| *start <= base_offset);
        if how == DiskDamage::PowerLoss
            && (cleaned_before..found.end).contains(&base_offset)
            && found_epoch.is_some_and(|(found, _)| *found == epoch)
            && replica.log.containing(base_offset).is_none_or(|batch| batch.epoch != epoch)
        {
            self.mark_lost_from(broker, how, base_offset);
            let log = &mut self.replica_mut(broker).log;
            for batch in truncated {
                log.push(batch);
            }
        }
    }

    /// Called when a replica has lost all records from offset `from` onwards.
    pub(super) fn mark_lost_from(&mut self, broker: BrokerKey, how: DiskDamage, from: Offset) {
        let in_isr = self.is_electable(broker);
        let Some(replica) = self.replicas.get_mut(broker.index()) else { return };
        let to = replica.log.end();
        if from < to {
            let is_disk_corrupted = how == DiskDamage::Corrupted;
            let is_disk_replaced = how == DiskDamage::Wiped;
            let now =
                LostRange { from, to, is_disk_corrupted, is_disk_replaced, still_in_isr: in_isr };
            // An earlier loss no longer counts once the replica has left and rejoined the ISR.
            let before =
                replica.lost_range.filter(|range| range.still_in_isr || !in_isr).unwrap_or(now);
            replica.lost_range = Some(LostRange {
                from: from.min(before.from),
                to: to.max(before.to),
                is_disk_corrupted: is_disk_corrupted || before.is_disk_corrupted,
                is_disk_replaced: is_disk_replaced || before.is_disk_replaced,
                still_in_isr: in_isr,
            });
        }

        if from <= replica.log_start {
            let lost_range = replica.lost_range.take();
            *replica = ObservedReplica { lost_range, ..ObservedReplica::default() };
        } else {
            replica.log.extend_to(from);
        }
        self.reset_comparison(broker);
    }

    // -- comparison of replicas with the committed records

    /// Continues comparing a replica's log with the committed batches, up to `end`. Returns the
    /// first offset at which they diverge, but only reports it once.
    pub(super) fn new_divergence(&mut self, broker: BrokerKey, end: Offset) -> Option<Offset> {
        let from = self.find_divergence(broker, end)?;
        let replica = self.replica_mut(broker);
        if replica.is_divergence_reported {
            return None;
        }
        replica.is_divergence_reported = true;
        Some(from)
    }

    fn find_divergence(&mut self, broker: BrokerKey, end: Offset) -> Option<Offset> {
        let committed = &self.committed;
        let replica = self.replicas.get_mut(broker.index())?;
        let ComparisonCursor { mut committed_index, mut log_index } = replica.compared;
        // Once retention has deleted records, a follower cannot compare its own with them. It keeps
        // them below its log start offset, where no client can read them.
        let deleted_before = replica.log_start.min(self.deleted_before);

        let found = loop {
            let (Some(expected), Some(stored)) =
                (committed.get(committed_index), replica.log.get(log_index))
            else {
                break None;
            };
            if expected.next_offset() > end {
                break None;
            }
            if expected == stored {
                committed_index += 1;
                log_index += 1;
            } else if expected.next_offset() <= stored.base_offset {
                committed_index += 1;
            } else if stored.next_offset() <= expected.base_offset {
                log_index += 1;
            } else if stored.contradicts(expected) && stored.next_offset() > deleted_before {
                break Some(expected.base_offset);
            } else {
                // The stored batch is unknown or deleted, so skip the offsets that it covers.
                committed_index = committed.index_of(stored.next_offset());
                log_index += 1;
            }
        };

        replica.compared = ComparisonCursor { committed_index, log_index };
        found
    }

    /// Called when a log is truncated. Everything beyond the new end must be compared with the
    /// committed batches again.
    fn reset_comparison(&mut self, broker: BrokerKey) {
        let Some(replica) = self.replicas.get_mut(broker.index()) else { return };
        let log_index = replica.compared.log_index.min(replica.log.len());
        let from = replica.log.get(log_index).map_or(replica.log.end(), |batch| batch.base_offset);
        let committed_index = self.committed.index_of(from).min(replica.compared.committed_index);
        replica.compared = ComparisonCursor { committed_index, log_index };
        replica.is_divergence_reported = false;
    }
}

impl ObservedReplica {
    /// Whether the replica has all records that `other` has below `end`. Comparing the last batch
    /// is enough, because the `log-matching` invariant ensures that everything before it is equal
    /// as well.
    fn contains(&self, other: &Self, end: Offset) -> bool {
        if end <= self.log_start || end <= other.log_start {
            return true;
        }
        let last = Offset(end.0 - 1);
        match (self.log.containing(last), other.log.containing(last)) {
            (Some(ours), Some(theirs)) => {
                !ours.contradicts(theirs) || ours.has_same_records(theirs)
            }
            (None, Some(_)) => false,
            (_, None) => true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_equal_batch_from_a_later_leader_is_not_the_lost_one() {
        let batch = |epoch| BatchInfo::new(Offset(0), Offset(0), 7, LeaderEpoch(epoch));
        let mut partition = ObservedPartition::new(TopicPartition::new("orders", 0));
        partition.batches_lost(vec![batch(0)], true);
        partition.committed.push(batch(1));
        assert_eq!(partition.reappeared_batches().count(), 0);
        partition.committed.push(batch(0));
        assert_eq!(partition.reappeared_batches().count(), 1);
    }
}
