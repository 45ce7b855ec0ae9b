//! The role and the ISR of one replica, from the messages that `Partition` logs as it changes them.

use std::collections::BTreeMap;
use std::sync::Arc;

use broker::config::TopicConfig;
use broker::event::BrokerEvent;
use cluster::Version;
use kafka_wire::id::{BrokerId, ControllerEpoch, LeaderEpoch, Offset, Uuid};
use machine::{Duration, Instant};

use super::log::Log;
use crate::observe::observer::Observed;
use crate::observe::text::{brokers_after, value_after};

/// Earlier leaders write the ISR to ZooKeeper while they hold the partition's lock (KIP-497).
const ALTER_PARTITION_SINCE: Version = Version::exact([2, 7, 0]);
/// Earlier leaders also commit records with too few in-sync replicas (KAFKA-15583).
const COMMIT_NEEDS_MIN_ISR_SINCE: Version = Version::exact([3, 7, 0]);
/// How long a partition is blocked before this is reported, as in the model.
const BLOCKED_REPORT_DELAY: Duration = Duration::from_secs(1);
pub const ACKS_ALL: i16 = -1;

/// A partition's state in a LeaderAndIsr request. Old releases do not log all of it.
pub struct RequestedState {
    pub controller_epoch: ControllerEpoch,
    pub leader: BrokerId,
    pub isr: Arc<[BrokerId]>,
    pub replica_count: u32,
    pub partition_epoch: i32,
}

pub struct Partition {
    pub log: Log,
    pub topic_id: Uuid,
    pub config: Arc<TopicConfig>,
    pub is_leader: bool,
    /// The last fetch offset of each follower in this epoch.
    followers: BTreeMap<BrokerId, Offset>,
    /// The high watermark and the log end offset when a follower outside the ISR was last awaited.
    awaited_at: Option<(Offset, Offset)>,
    /// The epoch and the log end offset of the last truncation that had no effect.
    ineffective_truncation: Option<(LeaderEpoch, Offset)>,
    epoch: LeaderEpoch,
    epoch_start: Offset,
    partition_epoch: i32,
    /// The ISR that the replica last used as the leader.
    isr: Arc<[BrokerId]>,
    proposed_isr: Option<Arc<[BrokerId]>>,
    /// Set while the partition waits for ZooKeeper; [`Instant::NEVER`] once that is reported.
    report_blocked_at: Option<Instant>,
}

impl Partition {
    pub fn new(log: Log, topic_id: Uuid) -> Self {
        Self {
            log,
            topic_id,
            config: Arc::default(),
            is_leader: false,
            followers: BTreeMap::new(),
            awaited_at: None,
            ineffective_truncation: None,
            epoch: LeaderEpoch::UNKNOWN,
            epoch_start: Offset::ZERO,
            partition_epoch: 0,
            isr: Arc::default(),
            proposed_isr: None,
            report_blocked_at: None,
        }
    }

    pub fn became_leader(
        &mut self,
        epoch: LeaderEpoch,
        text: &str,
        requested: Option<&RequestedState>,
        cx: &mut Observed<'_>,
    ) -> Option<()> {
        self.is_leader = true;
        self.epoch = epoch;
        self.epoch_start = Offset(value_after(text, "from offset ")?);
        self.isr = brokers_after(text, " ISR ").or_else(|| Some(requested?.isr.clone()))?;
        self.partition_epoch =
            value_after(text, "partition epoch ").or_else(|| Some(requested?.partition_epoch))?;
        self.proposed_isr = None;
        self.followers.clear();

        let high_watermark = Offset(value_after(text, "high watermark ")?);
        cx.emit(BrokerEvent::BecameLeader {
            partition: self.log.partition.clone(),
            topic_id: self.topic_id,
            epoch,
            controller_epoch: requested.map(|state| state.controller_epoch).unwrap_or_default(),
            isr: self.isr.clone(),
            replica_count: requested.map(|state| state.replica_count),
            partition_epoch: self.partition_epoch,
            log_end: self.epoch_start,
            high_watermark,
        });

        // A difference means that a change to the log went unobserved.
        if self.epoch_start != self.log.end || high_watermark != self.log.high_watermark {
            return None;
        }
        Some(())
    }

    pub fn became_follower(
        &mut self,
        epoch: LeaderEpoch,
        text: &str,
        requested: Option<&RequestedState>,
        cx: &mut Observed<'_>,
    ) -> Option<()> {
        self.is_leader = false;
        self.log.pending_markers.clear();
        self.epoch = epoch;
        let leader = value_after(text, "Current leader is ").map(BrokerId);
        cx.emit(BrokerEvent::BecameFollower {
            partition: self.log.partition.clone(),
            topic_id: self.topic_id,
            epoch,
            controller_epoch: requested.map(|state| state.controller_epoch).unwrap_or_default(),
            leader: leader.or_else(|| Some(requested?.leader))?,
            log_end: self.log.end,
            high_watermark: self.log.high_watermark,
        });
        Some(())
    }

    /// Called when the leader takes its ISR from the controller within a leader epoch.
    pub fn remained_leader(&mut self, text: &str, cx: &mut Observed<'_>) -> Option<()> {
        let isr = brokers_after(text, " ISR ")?;
        self.partition_epoch = value_after(text, "partitionEpoch=")?;
        let is_same = isr.len() == self.isr.len() && isr.iter().all(|id| self.isr.contains(id));
        if self.proposed_isr.is_some() || !is_same {
            self.update_isr(isr, cx);
        }
        Some(())
    }

    pub fn on_log_message(&mut self, text: &str, cx: &mut Observed<'_>) -> Option<()> {
        if text.starts_with("Recorded replica") {
            let offset = Offset(value_after(text, "position ")?);
            self.followers.insert(BrokerId(value_after(text, "replica ")?), offset);
            self.unblock(cx);
        } else if text.starts_with("Shrinking ISR") || text.starts_with("Expanding ISR") {
            self.propose_isr(brokers_after(text, " to ")?, cx);
        } else if (text.starts_with("Submitting ISR") || text.starts_with("Enqueued ISR"))
            && text.contains("PendingExpandIsr")
        {
            let joining = BrokerId(value_after(text, "newInSyncReplicaId=")?);
            let isr = self.isr.iter().copied().chain([joining]).collect();
            // Kafka also logs each retry.
            if self.proposed_isr.as_ref() != Some(&isr) {
                self.propose_isr(isr, cx);
            }
        } else if text.starts_with("ISR updated") {
            self.partition_epoch =
                text.rsplit(' ').next()?.trim_matches(['[', ']']).parse().ok()?;
            self.update_isr(brokers_after(text, " to ")?, cx);
        } else if text.starts_with("Cached zkVersion")
            || text.starts_with("Failed to alter partition")
        {
            self.proposed_isr = None;
            if text.starts_with("Cached") || text.contains("epoch is") {
                let partition = self.log.partition.clone();
                let partition_epoch = self.partition_epoch;
                cx.emit(BrokerEvent::IsrUpdateRejected { partition, partition_epoch });
            }
            self.unblock(cx);
        }
        Some(())
    }

    pub fn acknowledged(&self, base: Offset, last: Offset, acks: i16, cx: &mut Observed<'_>) {
        let partition = self.log.partition.clone();
        let epoch = self.epoch;
        let in_sync = self.isr.len() as u32;
        cx.emit(BrokerEvent::ProduceAcknowledged { partition, epoch, base, last, acks, in_sync });
    }

    /// A coordinator's own writes are acknowledged inside the process, which cannot be observed.
    /// The history reports the loss of acknowledged records only, so this infers the
    /// acknowledgement of the records that were committed from offset `from` onwards.
    pub fn coordinator_writes_committed(&self, from: Offset, cx: &mut Observed<'_>) {
        let base = from.max(self.epoch_start);
        let has_min_isr = cx.version >= COMMIT_NEEDS_MIN_ISR_SINCE || self.has_min_isr();
        if base < self.log.high_watermark && has_min_isr {
            self.acknowledged(base, Offset(self.log.high_watermark.0 - 1), ACKS_ALL, cx);
        }
    }

    pub fn out_of_sync_followers(&self) -> Vec<BrokerId> {
        self.followers.keys().copied().filter(|id| !self.isr.contains(id)).collect()
    }

    /// A follower that repeats such a truncation is stuck on an epoch without records.
    pub fn truncation_had_no_effect(&mut self, cx: &mut Observed<'_>) {
        let state = (self.epoch, self.log.end);
        if self.ineffective_truncation.replace(state) == Some(state) {
            cx.emit(BrokerEvent::EmptyEpochKept { partition: self.log.partition.clone() });
        }
    }

    /// Reports what the leader is still waiting for at the end of a simulation step.
    pub fn report_waits(&mut self, cx: &mut Observed<'_>) {
        let offset = self.log.high_watermark;
        let state = (offset, self.log.end);
        if self.is_leader
            && offset < self.log.end
            && self.has_min_isr()
            && self.is_isr_past(offset)
            && let Some((&follower, _)) = self.followers.iter().find(|(_, end)| **end <= offset)
            && self.awaited_at.replace(state) != Some(state)
        {
            let partition = self.log.partition.clone();
            cx.emit(BrokerEvent::FollowerOutsideIsrAwaited { partition, follower, offset });
        }
        if self.report_blocked_at.is_some_and(|at| at <= cx.now) {
            self.report_blocked_at = Some(Instant::NEVER);
            cx.emit(BrokerEvent::IsrUpdatePending { partition: self.log.partition.clone() });
        }
    }

    fn propose_isr(&mut self, isr: Arc<[BrokerId]>, cx: &mut Observed<'_>) {
        self.proposed_isr = Some(isr.clone());
        if cx.version < ALTER_PARTITION_SINCE {
            self.report_blocked_at = Some(cx.now + BLOCKED_REPORT_DELAY);
        }
        let partition = self.log.partition.clone();
        let partition_epoch = self.partition_epoch;
        cx.emit(BrokerEvent::IsrUpdateRequested { partition, isr, partition_epoch });
    }

    fn update_isr(&mut self, isr: Arc<[BrokerId]>, cx: &mut Observed<'_>) {
        self.proposed_isr = None;
        self.isr = isr.clone();
        let partition = self.log.partition.clone();
        let Self { epoch, partition_epoch, .. } = *self;
        cx.emit(BrokerEvent::IsrUpdated { partition, epoch, isr, partition_epoch });
        self.unblock(cx);
    }

    fn is_isr_past(&self, offset: Offset) -> bool {
        let fetch_offsets = self.isr.iter().filter_map(|id| self.followers.get(id));
        // The leader is in the ISR too, but has no fetch offset.
        fetch_offsets.filter(|end| **end > offset).count() + 1 == self.isr.len()
    }

    fn has_min_isr(&self) -> bool {
        self.isr.len() >= self.config.min_insync_replicas as usize
    }

    /// Also called for appends and fetches, because an exception ends an ISR update silently.
    pub fn unblock(&mut self, cx: &mut Observed<'_>) {
        if self.report_blocked_at.take() == Some(Instant::NEVER) {
            cx.emit(BrokerEvent::IsrUpdateDone { partition: self.log.partition.clone() });
        }
    }
}
