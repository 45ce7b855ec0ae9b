//! Known issues in partition leaders and followers.

use std::ops::Range;

use broker::event::{BrokerEvent, ControlRejection};
use history::kafka::{ObservedReplica, ReplicaRole};
use history::{KafkaState, MetadataOwner};
use kafka_wire::id::{BrokerId, ControllerEpoch, LeaderEpoch, Offset, TopicPartition};
use kafka_wire::topic_names::is_internal;
use machine::SortedMap;
use scenario::known_issue::KnownIssue;
use world::NodeId;

use crate::anomaly::Anomaly;

/// A partition on a broker.
type ReplicaOnNode = (TopicPartition, NodeId);

#[derive(Debug, Default)]
pub(super) struct ReplicaCauses {
    epoch_reuse: EpochReuse,
    stalls: WatermarkStalls,
    proposals: IsrProposals,
    compaction: CompactionGaps,
    /// Followers whose fetches from an earlier epoch were accepted, each with the epoch of the
    /// leader that accepted them.
    outdated_fetches: SortedMap<ReplicaOnNode, LeaderEpoch>,
    /// The epoch and log end offset of each follower that kept a leader epoch with no records.
    empty_epochs: SortedMap<ReplicaOnNode, (LeaderEpoch, Offset)>,
    /// Each partition's leader epoch when a broker rejected a control request addressed to its own
    /// registration, and that broker's incarnation.
    rejected: SortedMap<ReplicaOnNode, (LeaderEpoch, u64)>,
}

/// Leaders that lose records in a restart and continue in the same epoch.
#[derive(Debug, Default)]
struct EpochReuse {
    /// The last epoch in which each replica was leader, and its broker's incarnation at the time.
    led: SortedMap<ReplicaOnNode, (LeaderEpoch, u64)>,
    /// The last controller epoch that each broker has seen. `previous_controllers` holds the value
    /// from the broker's previous incarnation.
    controllers: SortedMap<NodeId, ControllerEpoch>,
    previous_controllers: SortedMap<NodeId, ControllerEpoch>,
    /// Epochs whose leader lost records and then continued in the same epoch, each with the first
    /// lost offset and the issue that let it continue.
    reused_epochs: SortedMap<(TopicPartition, LeaderEpoch), (Offset, KnownIssue)>,
    /// The log end offsets at which such leaders continued. If one later replicates an older epoch
    /// from there, that epoch's cached start moves (`LeaderEpochFileCache.assign`).
    resumed_at: SortedMap<(ReplicaOnNode, Offset), KnownIssue>,
}

/// Leaders that do not advance their high watermark.
#[derive(Debug, Default)]
struct WatermarkStalls {
    min_isrs: SortedMap<ReplicaOnNode, usize>,
    /// Each leader's epoch and high watermark when lowering `min.insync.replicas` made its ISR
    /// large enough.
    lowered: SortedMap<ReplicaOnNode, (LeaderEpoch, Offset)>,
    /// Each leader's position when it last waited for a follower outside the ISR.
    awaited: SortedMap<ReplicaOnNode, LeaderPosition>,
    /// Each follower's epoch and log end offset when it was last throttled by its own quota.
    self_throttled: SortedMap<ReplicaOnNode, (LeaderEpoch, Offset)>,
}

/// ISR expansions that take effect late, or without the leader noticing.
#[derive(Debug, Default)]
struct IsrProposals {
    /// The ISRs that leaders have proposed but not yet applied.
    proposed_isrs: SortedMap<ReplicaOnNode, ProposedIsr>,
    /// The leader epoch and the incarnation in which each follower was last proposed for the ISR.
    proposed_members: SortedMap<ReplicaOnNode, (LeaderEpoch, u64)>,
}

/// Records that compaction removed before every replica had them.
#[derive(Debug, Default)]
struct CompactionGaps {
    /// The offset ranges that a broker compacted before another replica had fetched them.
    compacted_unseen: SortedMap<(TopicPartition, Offset), Offset>,
    /// Offset ranges that a leader attributes to the preceding epoch, because they had been
    /// compacted away when it replicated the log.
    hidden_epoch_starts: Vec<(TopicPartition, Range<Offset>)>,
}

#[derive(Debug, PartialEq, Eq)]
struct LeaderPosition {
    epoch: LeaderEpoch,
    high_watermark: Offset,
    log_end: Offset,
}

#[derive(Debug)]
struct ProposedIsr {
    epoch: LeaderEpoch,
    isr: Vec<BrokerId>,
    /// Whether the leader has stopped waiting for ZooKeeper's reply.
    is_abandoned: bool,
}

impl ReplicaCauses {
    pub fn on_event(&mut self, node: NodeId, event: &BrokerEvent, kafka: &KafkaState) {
        let here = |name: &TopicPartition| (name.clone(), node);
        match event {
            BrokerEvent::ControlRequestApplied { controller_epoch, .. } => {
                self.epoch_reuse.controllers.insert(node, *controller_epoch);
            }
            BrokerEvent::LogsLoaded { .. } => {
                if let Some(epoch) = self.epoch_reuse.controllers.remove(&node) {
                    self.epoch_reuse.previous_controllers.insert(node, epoch);
                }
            }
            BrokerEvent::BecameLeader { partition, epoch, .. } => {
                let at = here(partition);
                if let Some(leader) = find(&at, kafka) {
                    self.compaction.became_leader(partition, leader);
                    self.epoch_reuse.became_leader(at, leader, *epoch, kafka);
                }
            }
            BrokerEvent::LogConfigured { partition, config } => {
                self.stalls.min_isr_set(
                    here(partition),
                    config.min_insync_replicas as usize,
                    kafka,
                );
            }
            BrokerEvent::FollowerOutsideIsrAwaited { partition, offset, .. } => {
                if let Some(leader) = find(&here(partition), kafka) {
                    let position = LeaderPosition {
                        epoch: leader.epoch,
                        high_watermark: *offset,
                        log_end: leader.log.end(),
                    };
                    self.stalls.awaited.insert(here(partition), position);
                }
            }
            BrokerEvent::OutdatedFetchAccepted { partition, follower } => {
                if let Some(leader) = find(&here(partition), kafka)
                    && let Some(follower) = kafka.node_of(*follower)
                {
                    self.outdated_fetches.insert((partition.clone(), follower), leader.epoch);
                }
            }
            BrokerEvent::IsrUpdateRequested { partition, isr, .. } => {
                self.proposals.requested(node, partition, isr, kafka);
            }
            BrokerEvent::IsrUpdateDone { partition } => {
                if let Some(proposed) = self.proposals.proposed_isrs.get_mut(&here(partition)) {
                    proposed.is_abandoned = true;
                }
            }
            BrokerEvent::IsrUpdated { partition, .. } => {
                self.proposals.proposed_isrs.remove(&here(partition));
            }
            BrokerEvent::LogCleaned { partition, end, .. } => {
                self.compaction.log_cleaned(partition, *end, kafka);
            }
            BrokerEvent::ReplicationThrottled { partition, follower }
                if kafka.node_of(*follower) == Some(node) =>
            {
                if let Some(replica) = find(&here(partition), kafka) {
                    self.stalls
                        .self_throttled
                        .insert(here(partition), (replica.epoch, replica.log.end()));
                }
            }
            BrokerEvent::EmptyEpochKept { partition } => {
                if let Some(follower) = find(&here(partition), kafka) {
                    self.empty_epochs.insert(here(partition), (follower.epoch, follower.log.end()));
                }
            }
            BrokerEvent::ControlRequestRejected {
                reason: ControlRejection::NewerBrokerEpoch,
                ..
            } => {
                for (_, partition) in kafka.active_partitions() {
                    let epoch = partition
                        .state
                        .as_ref()
                        .expect("an active partition has a state")
                        .leader_epoch;
                    self.rejected.insert(here(&partition.name), (epoch, incarnation(node, kafka)));
                }
            }
            _ => {}
        }
    }

    pub fn topic_removed(&mut self, topic: &str) {
        self.epoch_reuse.topic_removed(topic);
        self.stalls.topic_removed(topic);
        self.proposals.topic_removed(topic);
        self.compaction.topic_removed(topic);
        self.outdated_fetches.retain(|(name, _), _| *name.topic != *topic);
        self.empty_epochs.retain(|(name, _), _| *name.topic != *topic);
        self.rejected.retain(|(name, _), _| *name.topic != *topic);
    }

    pub fn explain(&self, anomaly: &Anomaly, kafka: &KafkaState) -> Option<KnownIssue> {
        match anomaly {
            Anomaly::RecordsDiffer(name, offset)
                if self.compaction.is_kept_in_gap(name, *offset, kafka) =>
            {
                Some(KnownIssue::EpochStartCompacted)
            }
            Anomaly::RecordsDiffer(name, offset) => {
                self.epoch_reuse.explain_reused_offset(name, *offset, kafka)
            }
            Anomaly::WrongEpochStart(node, name, offset) => {
                self.epoch_reuse.resumed_at.get(&((name.clone(), *node), *offset)).copied()
            }
            Anomaly::TombstoneMissing(name, offset)
                if self.compaction.was_compacted_unseen(name, *offset) =>
            {
                Some(KnownIssue::FollowerMissesTombstone)
            }
            Anomaly::MarkerIgnored(name, offset)
                if self.compaction.was_compacted_unseen(name, *offset) =>
            {
                Some(KnownIssue::FollowerMissesMarker)
            }
            Anomaly::ElectableWithoutRecords(node, name)
                if self.proposals.has_joined_unnoticed(*node, name, kafka) =>
            {
                Some(KnownIssue::IsrExpansionUnnoticed)
            }
            Anomaly::ElectableWithoutRecords(node, name)
                if self.proposals.was_proposed_before_loss(&(name.clone(), *node), kafka) =>
            {
                Some(KnownIssue::DelayedIsrExpansion)
            }
            // While it is in the old epoch, the follower has not truncated the records that the
            // leader lacks.
            Anomaly::JoinsInOldEpoch(node, name) | Anomaly::ElectableWithoutRecords(node, name) => {
                let at = (name.clone(), *node);
                let epoch = find(&leader_of(name, kafka)?, kafka)?.epoch;
                let is_cause = self.outdated_fetches.get(&at) == Some(&epoch)
                    && find(&at, kafka)?.epoch < epoch;
                is_cause.then_some(KnownIssue::FollowerJoinsInOldEpoch)
            }
            Anomaly::NotInIsr(node, name) => {
                let at = (name.clone(), *node);
                let now = find(&at, kafka).map(|follower| (follower.epoch, follower.log.end()));
                if self.empty_epochs.get(&at).is_some_and(|kept| Some(*kept) == now) {
                    return Some(KnownIssue::EmptyEpochStallsFollower);
                }
                self.explain_missed_role(&at, kafka)
            }
            Anomaly::NoCurrentRole(node, name) => {
                self.explain_missed_role(&(name.clone(), *node), kafka)
            }
            Anomaly::NoLeader(name) => self.explain_missed_role(&leader_of(name, kafka)?, kafka),
            Anomaly::OutdatedMetadata(node, name)
                if self.has_rejected_state(&(name.clone(), *node), kafka) =>
            {
                Some(KnownIssue::NewerBrokerEpochRejected)
            }
            _ => None,
        }
    }

    /// Returns the known issue that prevents a leader from advancing its high watermark, if any.
    pub fn explain_uncommitted(
        &self,
        name: &TopicPartition,
        kafka: &KafkaState,
    ) -> Option<KnownIssue> {
        self.stalls.explain(name, kafka)
    }

    /// The `min.insync.replicas` that a broker uses for a partition.
    pub fn min_isr(&self, name: &TopicPartition, node: NodeId) -> Option<usize> {
        self.stalls.min_isrs.get(&(name.clone(), node)).copied()
    }

    /// Returns `true` if the partition is still in the leader epoch in which this broker process
    /// rejected a control request.
    fn has_rejected_state(&self, at: &ReplicaOnNode, kafka: &KafkaState) -> bool {
        let (name, node) = at;
        let epoch = kafka.leader_epoch(&name.topic, name.partition);
        epoch
            .is_some_and(|epoch| self.rejected.get(at) == Some(&(epoch, incarnation(*node, kafka))))
    }

    fn explain_missed_role(&self, at: &ReplicaOnNode, kafka: &KafkaState) -> Option<KnownIssue> {
        let (name, _) = at;
        let epoch = kafka.leader_epoch(&name.topic, name.partition)?;
        let has_role = find(at, kafka)
            .is_some_and(|replica| replica.role != ReplicaRole::None && replica.epoch >= epoch);
        if has_role || !self.has_rejected_state(at, kafka) {
            return None;
        }
        Some(KnownIssue::NewerBrokerEpochRejected)
    }
}

impl EpochReuse {
    /// Marks the epoch as reused if a leader that has lost records continues in it, either before
    /// it has registered or under a new controller.
    fn became_leader(
        &mut self,
        at: ReplicaOnNode,
        leader: &ObservedReplica,
        epoch: LeaderEpoch,
        kafka: &KafkaState,
    ) {
        let (name, node) = at.clone();
        let incarnation = incarnation(node, kafka);
        let led = self.led.insert(at.clone(), (epoch, incarnation));

        let previous_controller = self.previous_controllers.get(&node);
        let issue = if kafka.broker_on(node).is_some_and(|broker| !broker.has_joined()) {
            Some(KnownIssue::UnregisteredBrokerLeads)
        } else {
            // During a migration, the cluster's controller epoch is the quorum's epoch, whereas
            // control requests carry the epoch from ZooKeeper.
            let current = if kafka.metadata_owner() == MetadataOwner::KRaft {
                self.controllers.get(&node).copied().unwrap_or_default()
            } else {
                kafka.controller_epoch()
            };
            match previous_controller {
                Some(previous) if *previous < current => {
                    Some(KnownIssue::EpochReusedAfterPowerLoss)
                }
                _ => None,
            }
        };

        if led.is_some_and(|(led, led_by)| led == epoch && led_by < incarnation)
            && leader.lost_range.is_some()
            && let Some(issue) = issue
        {
            self.resumed_at.insert((at, leader.log.end()), issue);
            // Only its own coordinators can write to an unregistered broker.
            if issue == KnownIssue::UnregisteredBrokerLeads && !is_internal(&name.topic) {
                return;
            }
            let (from, _) =
                self.reused_epochs.entry((name, epoch)).or_insert((leader.log.end(), issue));
            *from = leader.log.end().min(*from);
        }
    }

    /// Returns the cause if some replica's batch at this offset belongs to an epoch in which the
    /// offset was written twice.
    fn explain_reused_offset(
        &self,
        name: &TopicPartition,
        at: Offset,
        kafka: &KafkaState,
    ) -> Option<KnownIssue> {
        for replica in &kafka.find_partition(&name.topic, name.partition)?.replicas {
            if let Some(batch) = replica.log.containing(at)
                && let Some((from, issue)) = self.reused_epochs.get(&(name.clone(), batch.epoch))
                && *from <= at
            {
                return Some(*issue);
            }
        }
        None
    }

    fn topic_removed(&mut self, topic: &str) {
        self.led.retain(|(name, _), _| *name.topic != *topic);
        self.reused_epochs.retain(|(name, _), _| *name.topic != *topic);
        self.resumed_at.retain(|((name, _), _), _| *name.topic != *topic);
    }
}

impl WatermarkStalls {
    fn min_isr_set(&mut self, at: ReplicaOnNode, min_isr: usize, kafka: &KafkaState) {
        if let Some(was) = self.min_isrs.insert(at.clone(), min_isr)
            && let Some(leader) =
                find(&at, kafka).filter(|replica| replica.role == ReplicaRole::Leading)
            && (min_isr..was).contains(&leader.isr_keys.len())
            && leader.high_watermark < leader.log.end()
            && kafka.limits.is_min_isr_capped
        {
            self.lowered.insert(at, (leader.epoch, leader.high_watermark));
        }
    }

    fn explain(&self, name: &TopicPartition, kafka: &KafkaState) -> Option<KnownIssue> {
        let at = leader_of(name, kafka)?;
        let ObservedReplica { epoch, high_watermark, log, .. } = find(&at, kafka)?;
        if self.lowered.get(&at) == Some(&(*epoch, *high_watermark)) {
            return Some(KnownIssue::MinIsrLoweredTooLate);
        }

        for member in &kafka.find_partition(&name.topic, name.partition)?.isr {
            let follower = (name.clone(), kafka.broker(*member).node);
            let end = find(&follower, kafka).map_or(log.end(), |replica| replica.log.end());
            if end < log.end() && self.self_throttled.get(&follower) == Some(&(*epoch, end)) {
                return Some(KnownIssue::FollowerThrottlesItself);
            }
        }

        let position =
            LeaderPosition { epoch: *epoch, high_watermark: *high_watermark, log_end: log.end() };
        if self.awaited.get(&at) == Some(&position) {
            return Some(KnownIssue::HighWatermarkAwaitsLostFollower);
        }
        None
    }

    fn topic_removed(&mut self, topic: &str) {
        self.min_isrs.retain(|(name, _), _| *name.topic != *topic);
        self.lowered.retain(|(name, _), _| *name.topic != *topic);
        self.awaited.retain(|(name, _), _| *name.topic != *topic);
        self.self_throttled.retain(|(name, _), _| *name.topic != *topic);
    }
}

impl IsrProposals {
    fn requested(
        &mut self,
        node: NodeId,
        partition: &TopicPartition,
        isr: &[BrokerId],
        kafka: &KafkaState,
    ) {
        let at = (partition.clone(), node);
        let Some(leader) = find(&at, kafka) else { return };
        let proposed = ProposedIsr { epoch: leader.epoch, isr: isr.to_vec(), is_abandoned: false };
        self.proposed_isrs.insert(at, proposed);

        let stored = kafka.isr(&partition.topic, partition.partition);
        let added = isr.iter().filter(|id| !stored.contains(id));
        for follower in added.filter_map(|id| kafka.node_of(*id)) {
            let state = (leader.epoch, incarnation(follower, kafka));
            self.proposed_members.insert((partition.clone(), follower), state);
        }
    }

    /// Returns `true` if a follower is in the committed ISR only because of a write that its leader
    /// has abandoned.
    fn has_joined_unnoticed(
        &self,
        follower: NodeId,
        name: &TopicPartition,
        kafka: &KafkaState,
    ) -> bool {
        let Some(at) = leader_of(name, kafka) else { return false };
        let (Some(leader), Some(proposed)) = (find(&at, kafka), self.proposed_isrs.get(&at)) else {
            return false;
        };
        proposed.is_abandoned
            && proposed.epoch == leader.epoch
            && proposed.isr.iter().any(|id| kafka.node_of(*id) == Some(follower))
            && leader.isr_keys.iter().all(|key| kafka.broker(*key).node != follower)
    }

    /// Whether a follower has lost records and restarted since its leader proposed it for the ISR.
    fn was_proposed_before_loss(&self, at: &ReplicaOnNode, kafka: &KafkaState) -> bool {
        let (name, node) = at;
        let Some(&(epoch, proposed)) = self.proposed_members.get(at) else { return false };
        kafka.metadata_owner() == MetadataOwner::ZooKeeper
            && kafka.leader_epoch(&name.topic, name.partition) == Some(epoch)
            && proposed < incarnation(*node, kafka)
            && has_lost_records(at, kafka) == Some(true)
    }

    fn topic_removed(&mut self, topic: &str) {
        self.proposed_isrs.retain(|(name, _), _| *name.topic != *topic);
        self.proposed_members.retain(|(name, _), _| *name.topic != *topic);
    }
}

impl CompactionGaps {
    fn log_cleaned(&mut self, partition: &TopicPartition, end: Offset, kafka: &KafkaState) {
        let found = kafka.find_partition(&partition.topic, partition.partition);
        let replicas = found.into_iter().flat_map(|found| &found.replicas);
        for replica in replicas.filter(|replica| replica.exists && replica.log.end() < end) {
            let to =
                self.compacted_unseen.entry((partition.clone(), replica.log.end())).or_default();
            *to = end.max(*to);
        }
    }

    fn became_leader(&mut self, name: &TopicPartition, leader: &ObservedReplica) {
        for gap in &leader.gaps_before_epochs {
            self.hidden_epoch_starts.push((name.clone(), gap.clone()));
        }
    }

    fn was_compacted_unseen(&self, name: &TopicPartition, offset: Offset) -> bool {
        self.compacted_unseen
            .iter()
            .any(|((of, from), to)| of == name && (*from..*to).contains(&offset))
    }

    /// Returns `true` if some replica keeps a batch from an earlier epoch at an offset where
    /// compaction had hidden the start of a later epoch from the leader.
    fn is_kept_in_gap(&self, name: &TopicPartition, at: Offset, kafka: &KafkaState) -> bool {
        let Some(partition) = kafka.find_partition(&name.topic, name.partition) else {
            return false;
        };
        let Some(committed) = partition.committed.containing(at) else { return false };
        let mut batches =
            partition.replicas.iter().filter_map(|replica| replica.log.containing(at));
        self.hidden_epoch_starts.iter().any(|(of, gap)| of == name && gap.contains(&at))
            && batches.any(|batch| batch.epoch < committed.epoch)
    }

    fn topic_removed(&mut self, topic: &str) {
        self.compacted_unseen.retain(|(name, _), _| *name.topic != *topic);
        self.hidden_epoch_starts.retain(|(name, _)| *name.topic != *topic);
    }
}

pub(super) fn find<'a>(
    replica: &ReplicaOnNode,
    kafka: &'a KafkaState,
) -> Option<&'a ObservedReplica> {
    let (name, node) = replica;
    kafka.replica_on(*node, &name.topic, name.partition)
}

/// Unlike [`find`], this also knows a replica whose log is gone.
fn has_lost_records((name, node): &ReplicaOnNode, kafka: &KafkaState) -> Option<bool> {
    let partition = kafka.find_partition(&name.topic, name.partition)?;
    let broker = kafka.broker_by_id(kafka.broker_on(*node)?.id)?;
    Some(partition.replicas.get(broker.index())?.lost_range.is_some())
}

fn incarnation(node: NodeId, kafka: &KafkaState) -> u64 {
    kafka.broker_on(node).expect("causes are on brokers of this cluster").incarnation
}

fn leader_of(name: &TopicPartition, kafka: &KafkaState) -> Option<ReplicaOnNode> {
    Some((name.clone(), kafka.node_of(kafka.leader(&name.topic, name.partition)?)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resumed_leader_of_removed_topic_explains_nothing() {
        let issue = KnownIssue::EpochReusedAfterPowerLoss;
        let name = TopicPartition::new("orders", 0);
        let anomaly = Anomaly::WrongEpochStart(NodeId(1), name.clone(), Offset(7));
        let kafka = KafkaState::default();
        let mut causes = ReplicaCauses::default();
        causes.epoch_reuse.resumed_at.insert(((name, NodeId(1)), Offset(7)), issue);

        causes.topic_removed("payments");
        assert_eq!(causes.explain(&anomaly, &kafka), Some(issue));

        causes.topic_removed("orders");
        assert_eq!(causes.explain(&anomaly, &kafka), None);
    }
}
