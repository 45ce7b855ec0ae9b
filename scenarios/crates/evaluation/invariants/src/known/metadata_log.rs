//! Known issues of the KRaft controller that show in the committed metadata: eligible leader
//! replicas (KIP-966), replaced disks (KIP-858) and registrations.

use history::KafkaState;
use history::kafka::{PartitionKey, StateChange, ZkState};
use kafka_wire::id::TopicPartition;
use kraft::metadata::{MetadataDelta, MetadataImage, MetadataRecord, PartitionChangeRecord};
use scenario::known_issue::KnownIssue;

use super::stalled_replicas::ReplicaStalls;

#[derive(Debug, Default)]
pub(super) struct MetadataCauses {
    /// A metadata image that is updated one record at a time. The history's image already includes
    /// all records of a commit.
    image: MetadataImage,
}

impl MetadataCauses {
    pub fn on_change(
        &mut self,
        change: &StateChange,
        leaders: &ReplicaStalls,
        kafka: &KafkaState,
    ) -> Option<KnownIssue> {
        match change {
            StateChange::RecordCommitted(_, record) => {
                let issue = match &**record {
                    MetadataRecord::PartitionChange(change) => self.new_directory(change, kafka),
                    MetadataRecord::RegisterBroker(broker) if broker.fenced => {
                        let earlier = self.image.brokers.get(&broker.broker_id);
                        let is_unfenced = earlier.is_some_and(|earlier| !earlier.fenced);
                        let mut partitions = self.image.partitions();
                        let stays_in_isr = is_unfenced
                            && partitions.any(|(_, state)| state.isr.contains(&broker.broker_id));
                        stays_in_isr.then_some(KnownIssue::RegistrationKeepsLeadership)
                    }
                    _ => None,
                };
                self.image.replay(record, &mut MetadataDelta::default());
                issue.or_else(|| self.behind_leader(record, leaders, kafka))
            }
            StateChange::PartitionStateChanged { partition, was: Some(was), .. } => {
                eligibility(*partition, was, kafka)
            }
            _ => None,
        }
    }

    /// The issue with a replayed record whose ISR meets the leader's minimum, but not the
    /// controller's. The leader acts on this ISR even if the same commit shrinks it further.
    fn behind_leader(
        &self,
        record: &MetadataRecord,
        leaders: &ReplicaStalls,
        kafka: &KafkaState,
    ) -> Option<KnownIssue> {
        let MetadataRecord::PartitionChange(change) = record else { return None };
        let name = self.changed_partition(change)?;
        let now = self.image.partition(&name).filter(|now| !now.elr.is_empty())?;
        let leader = kafka.broker_by_id(now.leader)?;
        let own_min_isr = leaders.min_isr(&name, kafka.broker(leader).node)?;
        let min_isr = kafka.effective_min_isr(kafka.find_partition(&name.topic, name.partition)?);
        let is_behind = (own_min_isr..min_isr).contains(&now.isr.len())
            && !kafka.knows_topic_config(leader, &name.topic);
        is_behind.then_some(KnownIssue::MinIsrRaisedBehindLeader)
    }

    fn changed_partition(&self, change: &PartitionChangeRecord) -> Option<TopicPartition> {
        let topic = self.image.topic_name(change.topic_id)?;
        Some(TopicPartition::new(topic.clone(), change.partition_id))
    }

    /// The issues with a record that assigns a replica to another log directory.
    fn new_directory(
        &self,
        change: &PartitionChangeRecord,
        kafka: &KafkaState,
    ) -> Option<KnownIssue> {
        let name = self.changed_partition(change)?;
        let was = self.image.partition(&name)?;
        let mut now = was.clone();
        now.merge(change);
        let mut kept = now.replicas.iter().filter(|id| was.replicas.contains(id));
        let moved = kept.find(|id| was.directory(**id) != now.directory(**id))?;
        if !was.elr.is_empty() && now.elr.is_empty() {
            return Some(KnownIssue::ReplacedDiskErasesElr);
        }

        let lists = [&now.isr, &now.elr, &now.last_known_elr];
        let candidates = lists.into_iter().find(|list| !list.is_empty());
        let is_candidate = candidates.is_some_and(|list| list.contains(moved))
            || kafka.allows_unclean_election(&name);
        let is_passed_over = !now.leader.is_some() && is_candidate && self.image.is_active(*moved);
        is_passed_over.then_some(KnownIssue::ReplacedDiskDelaysElection)
    }
}

/// The issues that leave a partition with the wrong candidates for leadership, or with none.
fn eligibility(key: PartitionKey, was: &ZkState, kafka: &KafkaState) -> Option<KnownIssue> {
    let partition = kafka.partition(key);
    let name = &partition.name;
    let now = kafka.metadata.partition(name)?;
    if now.elr.is_empty() {
        return if now.leader.is_some() || !now.isr.is_empty() {
            None
        } else if let Some(last_leader) = now.last_known_elr.first() {
            let is_removed = !now.replicas.contains(last_leader);
            is_removed.then_some(KnownIssue::RemovedReplicaBlocksElection)
        } else if was.isr.is_empty() {
            changes_min_isr(&name.topic, kafka).then_some(KnownIssue::MinIsrChangeErasesElr)
        } else {
            // An offline partition keeps a non-empty ISR only while ELR is disabled.
            (!was.leader.is_some()).then_some(KnownIssue::ElrEnabledWhileLeaderless)
        };
    }

    let removed = now.elr.iter().filter(|id| !now.replicas.contains(id)).count();
    let is_short = removed > 0 && now.isr.len() < kafka.min_insync_replicas(&name.topic);
    is_short.then_some(if now.isr.is_empty() && removed == now.elr.len() {
        KnownIssue::RemovedReplicaBlocksElection
    } else {
        KnownIssue::EligibleWithoutLog
    })
}

/// Returns `true` if the records that were just committed set `min.insync.replicas` and clear this
/// topic's ELRs.
fn changes_min_isr(topic: &str, kafka: &KafkaState) -> bool {
    let mut sets = false;
    let mut clears = false;
    for change in &kafka.changes {
        let StateChange::RecordCommitted(_, record) = change else { continue };
        match &**record {
            MetadataRecord::Config(config) => sets |= config.name == "min.insync.replicas",
            MetadataRecord::ClearElr(clear) => {
                clears |= clear.topic_name.is_empty() || clear.topic_name == topic;
            }
            _ => {}
        }
    }
    sets && clears
}
