//! Cluster metadata: which brokers and topics exist, and which broker leads each partition. It has
//! two sources, [`super::znodes`] and [`super::metadata_log`], but only the current metadata owner
//! updates it.

use std::sync::Arc;

use broker::zk::znode::{Reassignments, TopicPartitionState};
use kafka_wire::id::{BrokerId, Offset, TopicPartition};
use machine::{Instant, SortedMap};
use report::impact::{LowestRedundancy, Redundancy};

use super::{Assignment, KafkaState, ObservedPartition, PartitionKey, StateChange};

/// The system whose committed state is authoritative for brokers, topics and partition leaders.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum MetadataOwner {
    #[default]
    ZooKeeper,
    KRaft,
}

#[derive(Clone, Debug, Default)]
pub struct ObservedTopic {
    pub exists: bool,
    pub assignment: Arc<Assignment>,
    pub reassignments: Reassignments,
    /// The topic config, or `None` if none is stored.
    pub config: Option<SortedMap<String, String>>,
    /// When the config was last changed after the topic's creation.
    pub config_changed_at: Option<Instant>,
    /// In KRaft mode, the metadata log offset of the last config change.
    pub config_offset: Option<Offset>,
    /// Whether brokers have been notified of this config, through the metadata log or
    /// `/config/changes`.
    pub is_config_announced: bool,
    pub deletions: u32,
    /// When the topic was last deleted, and its replica assignment at that time.
    pub deleted_at: Option<Instant>,
    pub deleted_assignment: Arc<Assignment>,
}

impl ObservedTopic {
    /// A partition's replicas, excluding those that a reassignment is removing.
    pub fn target_replicas(&self, partition: i32) -> Vec<BrokerId> {
        let mut replicas = self.assignment.get(&partition).cloned().unwrap_or_default();
        if let Some(ongoing) = self.reassignments.get(&partition) {
            replicas.retain(|id| !ongoing.removing.contains(id));
        }
        replicas
    }
}

impl KafkaState {
    /// Makes `owner`'s committed state the authoritative cluster metadata.
    pub fn hand_metadata_to(&mut self, owner: MetadataOwner) {
        if self.metadata_owner() != owner {
            self.owners.push((self.now, owner));
        }
    }

    pub(super) fn keep_only_losses(&mut self) {
        self.metadata_replacements += 1;
        self.changes.retain(|change| {
            matches!(
                change,
                StateChange::RecordsLost { .. }
                    | StateChange::TopicRemoved(_)
                    | StateChange::RecordCommitted(..)
            )
        });
    }

    pub(super) fn registrations_changed(&mut self) {
        let brokers = self
            .registrations
            .current
            .iter()
            .map(|id| (*id, self.registrations.racks.get(id).cloned().flatten()))
            .collect();
        self.registrations.history.push((self.now, brokers));
    }

    /// A follower's last fetch can add it to the ISR after its power has failed. Until the next
    /// process registers, that is the same as losing records while in the ISR.
    fn note_membership_of_dead_processes(&mut self, partition: PartitionKey) {
        let ObservedPartition { isr, replicas, .. } = &mut self.partitions[partition.index()];
        for member in isr.iter().filter(|key| !self.brokers[key.index()].has_joined()) {
            if let Some(lost) =
                replicas.get_mut(member.index()).and_then(|it| it.lost_range.as_mut())
            {
                lost.still_in_isr = true;
            }
        }
    }

    /// Applies a new partition state. `is_eligible` means that the leader may be elected even if it
    /// was not in the ISR.
    pub(super) fn partition_state_changed(
        &mut self,
        partition: PartitionKey,
        now: Arc<TopicPartitionState>,
        is_eligible: bool,
    ) {
        let leader = self.broker_by_id(now.leader);
        let isr = self.broker_keys(&now.isr);

        let is_allowed = self.allows_unclean_election(&self.partition(partition).name);
        let observed = &mut self.partitions[partition.index()];
        let was_in_sync = observed.state.as_ref().is_none_or(|was| was.isr.contains(&now.leader));
        let is_unclean = now.leader.is_some() && !was_in_sync && !is_eligible;
        // Cancelling a reassignment can put any replica into an empty ISR
        // (`PartitionReassignmentRevert`). Its later election then looks clean.
        let is_unclean_isr = !now.leader.is_some()
            && !now.isr.is_empty()
            && observed
                .state
                .as_ref()
                .is_some_and(|was| !now.isr.iter().any(|id| was.isr.contains(id)));
        let may_lose = (is_unclean || is_unclean_isr) && is_allowed;
        let was = observed.state_changed(now.clone(), leader, isr, may_lose);
        if let Some(leader) = leader.filter(|_| is_unclean && is_allowed) {
            for lost in self.lost_by_disks(self.partition(partition), leader) {
                self.partitions[partition.index()].blame_disks(lost);
            }
        }
        self.note_membership_of_dead_processes(partition);
        if is_unclean && let Some(was) = was.clone() {
            self.changes.push(StateChange::LedFromOutsideIsr { partition, was, now: now.clone() });
        }

        let observed = self.partition(partition);
        let redundancy = if !now.leader.is_some() {
            Some(Redundancy::Offline)
        } else if now.isr.len() < self.effective_min_isr(observed) {
            Some(Redundancy::UnderMinIsr)
        } else if now.isr.len() == 1 && observed.assigned_replicas.len() > 2 {
            Some(Redundancy::OneReplica)
        } else {
            None
        };
        // A new partition has not lost any redundancy.
        if let Some(state) = redundancy
            && was.is_some()
        {
            self.note_redundancy(state, Some(partition));
        }

        self.changes.push(StateChange::PartitionStateChanged { partition, was, now });
        self.update_confirmed_leader(partition);
    }

    pub(super) fn note_redundancy(&mut self, state: Redundancy, partition: Option<PartitionKey>) {
        if self.lowest_redundancy.as_ref().is_none_or(|lowest| lowest.state < state) {
            let partition = partition.map(|key| self.partition(key).name.to_string());
            self.lowest_redundancy = Some(LowestRedundancy { partition, state });
        }
    }

    /// `offset` is the position of the change in the metadata log.
    pub(super) fn assignment_changed(
        &mut self,
        topic: &str,
        now: Assignment,
        offset: Option<Offset>,
    ) {
        self.topology_version += 1;
        for (number, replicas) in &now {
            let key = self.key_or_insert(&TopicPartition::new(topic, *number));
            let min_isr = self.effective_min_isr(self.partition(key));
            self.partitions[key.index()].assigned_replicas.clone_from(replicas);
            if (1..self.effective_min_isr(self.partition(key))).contains(&min_isr) {
                let partition = &mut self.partitions[key.index()];
                let epoch = partition.state.as_ref().map(|state| state.leader_epoch);
                partition.min_isr_raised = epoch.map(|epoch| (epoch, offset));
            }
        }
        let topic: Arc<str> = topic.into();
        let now = Arc::new(now);
        let observed = self.topics.entry(topic.clone()).or_default();
        observed.exists = true;
        let was = std::mem::replace(&mut observed.assignment, now.clone());
        self.changes.push(StateChange::AssignmentChanged { topic, was, now });
    }

    pub(super) fn topic_removed(&mut self, topic: &str) {
        let Some(observed) = self.topics.get_mut(topic) else { return };
        observed.exists = false;
        observed.deletions += 1;
        observed.deleted_at = Some(self.now);

        if let Some(migration) = &mut self.migration
            && migration.is_claimed
            && !migration.zk_brokers.is_empty()
        {
            let fenced = self.metadata.brokers.iter().filter(|(_, broker)| broker.fenced);
            migration.hybrid_deletions.insert(topic.into(), fenced.map(|(id, _)| *id).collect());
        }

        observed.deleted_assignment = observed.assignment.clone();
        for number in std::mem::take(&mut observed.assignment).keys() {
            let key = self.key_or_insert(&TopicPartition::new(topic, *number));
            self.topology_version += 1;
            self.partitions[key.index()].topic_removed();
            self.groups.partition_removed(key);
            for reader in &mut self.readers {
                reader.partition_removed(key);
            }
            let now = self.moment();
            for client in &mut self.clients {
                client.partition_removed(key, now);
            }
        }
        self.changes.push(StateChange::TopicRemoved(topic.into()));
    }
}
