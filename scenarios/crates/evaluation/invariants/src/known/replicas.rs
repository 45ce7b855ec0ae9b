//! Known issues that let replicas diverge, or that put a replica without all records into the ISR.

use broker::event::BrokerEvent;
use history::kafka::{BrokerKey, ObservedPartition, ObservedReplica, ReplicaRole, StateChange};
use history::{History, KafkaState, MetadataOwner};
use kafka_wire::id::{BrokerId, ControllerEpoch, LeaderEpoch, Offset, TopicPartition};
use machine::{Duration, SortedMap, SortedSet};
use scenario::known_issue::KnownIssue;
use world::NodeId;

/// A partition on a broker.
type ReplicaOnNode = (TopicPartition, NodeId);

#[derive(Debug, Default)]
pub(super) struct ReplicaCauses {
    /// The last epoch in which each replica was leader, and its broker's incarnation at the time.
    led: SortedMap<ReplicaOnNode, (LeaderEpoch, u64)>,
    /// The last controller epoch that each broker has seen. `previous_controllers` holds the value
    /// from the broker's previous incarnation.
    controllers: SortedMap<NodeId, ControllerEpoch>,
    previous_controllers: SortedMap<NodeId, ControllerEpoch>,
    /// The epochs that leaders have resumed after losing records, each with the issue that let
    /// them. An entry is removed when the replica appends.
    resumed: SortedMap<ReplicaOnNode, (LeaderEpoch, KnownIssue)>,
    /// The followers that leaders have proposed for the ISR, and not yet added themselves.
    unconfirmed: SortedMap<ReplicaOnNode, Vec<BrokerId>>,
    /// The leader epoch and the incarnation in which each follower was last proposed for the ISR.
    proposed: SortedMap<ReplicaOnNode, (LeaderEpoch, u64)>,
    /// The replaced leaders that still lead, each with the followers that have truncated its
    /// records.
    outdated_leaders: SortedMap<ReplicaOnNode, SortedSet<BrokerKey>>,
}

impl ReplicaCauses {
    #[inline]
    pub fn watches_appends(&self) -> bool {
        !self.resumed.is_empty()
    }

    pub fn on_event(
        &mut self,
        node: NodeId,
        event: &BrokerEvent,
        history: &History,
    ) -> Option<KnownIssue> {
        let kafka = &history.kafka;
        let find = |name: &TopicPartition| kafka.find_partition(&name.topic, name.partition);
        let replica = |name: &TopicPartition| kafka.replica_on(node, &name.topic, name.partition);
        match event {
            BrokerEvent::ControlRequestApplied { controller_epoch, .. } => {
                self.controllers.insert(node, *controller_epoch);
            }
            BrokerEvent::BecameFollower { partition, .. }
            | BrokerEvent::ReplicaStopped { partition, deleted: true } => {
                self.outdated_leaders.remove(&(partition.clone(), node));
            }
            BrokerEvent::LogsLoaded { .. } => {
                self.outdated_leaders.retain(|(_, leader), _| *leader != node);
                self.previous_controllers.insert(node, self.controllers.remove(&node)?);
            }
            BrokerEvent::BecameLeader { partition, .. } => {
                let leader = replica(partition)?;
                let at = (partition.clone(), node);
                let truncated = self.outdated_leaders.remove(&at).unwrap_or_default();
                if let Some(issue) = self.reused_epoch(at.clone(), leader, kafka) {
                    self.resumed.insert(at, (leader.epoch, issue));
                }
                // Any other follower joins the ISR by a fetch, which replaces its old offset.
                if leader.isr_keys.iter().any(|follower| truncated.contains(follower)) {
                    return Some(KnownIssue::ReelectedLeaderTrustsOldOffsets);
                }
                return hidden_epoch_start(leader, find(partition)?);
            }
            BrokerEvent::OutdatedFetchAccepted { .. } => {
                return Some(KnownIssue::FollowerJoinsInOldEpoch);
            }
            BrokerEvent::IsrUpdateRequested { partition, isr, .. } => {
                let epoch = replica(partition)?.epoch;
                let stored = kafka.isr(&partition.topic, partition.partition);
                let added = Vec::from_iter(isr.iter().copied().filter(|id| !stored.contains(id)));
                for follower in added.iter().filter_map(|id| kafka.node_of(*id)) {
                    let state = (epoch, incarnation(follower, kafka));
                    self.proposed.insert((partition.clone(), follower), state);
                }
                self.unconfirmed.insert((partition.clone(), node), added);
            }
            BrokerEvent::IsrUpdated { partition, .. } => {
                self.unconfirmed.remove(&(partition.clone(), node));
            }
            BrokerEvent::IsrUpdateDone { partition } => {
                let added = self.unconfirmed.remove(&(partition.clone(), node))?;
                let stored = kafka.isr(&partition.topic, partition.partition);
                let has_joined = added.iter().any(|id| stored.contains(id));
                return has_joined.then_some(KnownIssue::IsrExpansionUnnoticed);
            }
            BrokerEvent::LogCleaned { partition, end, .. } => {
                return missed_by_follower(partition, *end, history);
            }
            _ => {}
        }
        None
    }

    pub fn on_change(&mut self, change: &StateChange, kafka: &KafkaState) -> Option<KnownIssue> {
        match change {
            // A leader reuses offsets that a follower still has. A follower that replicates an
            // older epoch moves its cached start (`LeaderEpochFileCache.assign`).
            StateChange::Appended { at, batch, as_leader } => {
                let partition = kafka.partition(at.partition);
                let replica = (partition.name.clone(), kafka.broker(at.broker).node);
                let (epoch, issue) = self.resumed.remove(&replica)?;
                let holders = partition.replicas.iter();
                let copies = holders.filter(|it| it.log.end() > batch.base_offset).count();
                let is_cause = if *as_leader {
                    batch.epoch == epoch && copies > 1
                } else {
                    batch.epoch < epoch
                };
                is_cause.then_some(issue)
            }
            StateChange::PartitionStateChanged { partition, was: Some(was), now }
                if kafka.metadata_owner() == MetadataOwner::ZooKeeper =>
            {
                let partition = kafka.partition(*partition);
                let added = now.isr.iter().filter(|id| !was.isr.contains(id));
                let is_late = added.filter_map(|id| kafka.broker_by_id(*id)).any(|key| {
                    let broker = kafka.broker(key);
                    let proposal = self.proposed.get(&(partition.name.clone(), broker.node));
                    let replica = partition.replicas.get(key.index());
                    replica.is_some_and(|replica| replica.lost_range.is_some())
                        && proposal.is_some_and(|(epoch, incarnation)| {
                            *epoch == now.leader_epoch && *incarnation < broker.incarnation
                        })
                });
                is_late.then_some(KnownIssue::DelayedIsrExpansion)
            }
            StateChange::Truncated { at, was, to, .. }
                if to < was && kafka.metadata_owner() == MetadataOwner::ZooKeeper =>
            {
                let partition = kafka.partition(at.partition);
                let epoch = kafka.replica(*at)?.epoch;
                for (replica, broker) in partition.replicas.iter().zip(&kafka.brokers) {
                    let is_replaced = replica.role == ReplicaRole::Leading && replica.epoch < epoch;
                    if is_replaced && replica.log.end() > *to {
                        let leader = (partition.name.clone(), broker.node);
                        self.outdated_leaders.entry(leader).or_default().insert(at.broker);
                    }
                }
                None
            }
            StateChange::TopicRemoved(topic) => {
                self.outdated_leaders.retain(|(name, _), _| name.topic != *topic);
                self.led.retain(|(name, _), _| name.topic != *topic);
                self.resumed.retain(|(name, _), _| name.topic != *topic);
                self.proposed.retain(|(name, _), _| name.topic != *topic);
                None
            }
            _ => None,
        }
    }

    /// Detects that a leader which has lost records continues in its epoch, either before it has
    /// registered or under a new controller.
    fn reused_epoch(
        &mut self,
        at: ReplicaOnNode,
        leader: &ObservedReplica,
        kafka: &KafkaState,
    ) -> Option<KnownIssue> {
        let broker = kafka.broker_on(at.1)?;
        let (epoch, incarnation) = self.led.insert(at, (leader.epoch, broker.incarnation))?;
        if epoch != leader.epoch || incarnation == broker.incarnation || leader.lost_range.is_none()
        {
            return None;
        }
        if !broker.has_joined() {
            return Some(KnownIssue::UnregisteredBrokerLeads);
        }

        // During a migration, the cluster's controller epoch is the quorum's epoch, whereas control
        // requests carry the epoch from ZooKeeper.
        let current = if kafka.metadata_owner() == MetadataOwner::KRaft {
            *self.controllers.get(&broker.node)?
        } else {
            kafka.controller_epoch()
        };
        let has_new_controller = *self.previous_controllers.get(&broker.node)? < current;
        has_new_controller.then_some(KnownIssue::EpochReusedAfterPowerLoss)
    }
}

/// Detects that a replica keeps a batch from an earlier epoch at an offset where compaction had
/// hidden the start of a later epoch from the leader.
fn hidden_epoch_start(
    leader: &ObservedReplica,
    partition: &ObservedPartition,
) -> Option<KnownIssue> {
    let is_kept = leader.gaps_before_epochs.iter().any(|gap| {
        partition.replicas.iter().any(|replica| {
            let batches = replica.log.from_index(replica.log.index_of(gap.start)).iter();
            batches.take_while(|batch| batch.base_offset < gap.end).any(|batch| {
                let committed = partition.committed.containing(batch.base_offset);
                committed.is_some_and(|committed| batch.epoch < committed.epoch)
            })
        })
    });
    is_kept.then_some(KnownIssue::EpochStartCompacted)
}

/// Detects that the cleaner passes over records that a replica lacks, and that are older than
/// `delete.retention.ms`, so that it may remove a tombstone or a marker among them.
fn missed_by_follower(name: &TopicPartition, end: Offset, history: &History) -> Option<KnownIssue> {
    let kafka = &history.kafka;
    let key = kafka.find_partition_key(&name.topic, name.partition)?;
    let retention = kafka.topic_config(&name.topic, "delete.retention.ms")?.parse().ok()?;
    let partition = kafka.partition(key);
    let behind = partition.replicas.iter().find(|replica| {
        replica.exists
            && (Offset(1)..end).contains(&replica.log.end())
            && kafka
                .oldest_timestamp(key, replica.log.end()..end)
                .is_some_and(|at| at + Duration::from_millis(retention) <= history.now)
    })?;
    Some(if kafka.transactions.open_in(key, &behind.log).is_empty() {
        KnownIssue::FollowerMissesTombstone
    } else {
        KnownIssue::FollowerMissesMarker
    })
}

fn incarnation(node: NodeId, kafka: &KafkaState) -> u64 {
    kafka.broker_on(node).expect("causes are on brokers of this cluster").incarnation
}
