//! Known issues with eligible leader replicas (KIP-966), detected from the committed metadata.

use history::KafkaState;
use history::kafka::StateChange;
use kafka_wire::id::{BrokerId, TopicPartition};
use kraft::metadata::MetadataRecord;
use machine::SortedMap;
use scenario::known_issue::KnownIssue;

use crate::anomaly::Anomaly;

#[derive(Debug, Default)]
pub(super) struct EligibleReplicaCauses {
    /// Partitions that have lost their last known leader. An entry is removed when the partition
    /// gets a leader.
    erased: SortedMap<TopicPartition, KnownIssue>,
    /// Brokers that are in the ELR although they may lack committed records. An entry is removed
    /// when the broker can no longer be elected from outside the ISR, unless it has been.
    incomplete: SortedMap<(TopicPartition, BrokerId), KnownIssue>,
}

impl EligibleReplicaCauses {
    pub fn on_change(&mut self, change: &StateChange, kafka: &KafkaState) {
        match change {
            StateChange::PartitionStateChanged { partition, was: Some(was), .. } => {
                let name = &kafka.partition(*partition).name;
                let Some(now) = kafka.metadata.partition(name) else { return };
                if now.leader.is_some() {
                    self.erased.remove(name);
                } else if was.isr.is_empty() && changes_min_isr(&name.topic, kafka) {
                    self.erased.insert(name.clone(), KnownIssue::MinIsrChangeErasesElr);
                } else if !was.leader.is_some() && !was.isr.is_empty() && now.isr.is_empty() {
                    // An offline partition keeps a non-empty ISR only while ELR is disabled.
                    self.erased.insert(name.clone(), KnownIssue::ElrEnabledWhileLeaderless);
                }

                self.incomplete.retain(|(partition, id), _| {
                    if partition != name {
                        return true;
                    }
                    let is_electable = now.elr.contains(id) || now.last_known_elr.contains(id);
                    let was_elected =
                        now.leader == *id && (!was.isr.contains(id) || was.isr == [*id]);
                    is_electable || was_elected
                });

                if now.isr.len() < kafka.min_insync_replicas(&name.topic) {
                    for id in now.elr.iter().filter(|id| !now.replicas.contains(id)) {
                        self.incomplete.insert((name.clone(), *id), KnownIssue::EligibleWithoutLog);
                    }
                }
            }
            StateChange::TopicRemoved(topic) => {
                self.erased.retain(|name, _| name.topic != *topic);
                self.incomplete.retain(|(name, _), _| name.topic != *topic);
            }
            _ => {}
        }
    }

    /// Called when a leader starts to use a new ISR; `min_isr` is the leader's
    /// `min.insync.replicas`. If the leader has not yet received a config change, the ISR may meet
    /// its minimum but not the controller's. The ELR members are then marked as possibly lacking
    /// committed records.
    pub fn isr_updated(&mut self, name: &TopicPartition, min_isr: usize, kafka: &KafkaState) {
        let Some(partition) = kafka.find_partition(&name.topic, name.partition) else { return };
        if let Some(leader) = partition.confirmed_leader
            && (min_isr..kafka.effective_min_isr(partition)).contains(&partition.isr.len())
            && !kafka.knows_topic_config(leader, &name.topic)
        {
            for member in &partition.elr {
                let entry = self.incomplete.entry((name.clone(), kafka.broker(*member).id));
                entry.or_insert(KnownIssue::MinIsrRaisedBehindLeader);
            }
        }
    }

    fn why_incomplete(&self, name: &TopicPartition, id: BrokerId) -> Option<KnownIssue> {
        self.incomplete.get(&(name.clone(), id)).copied()
    }

    pub fn explain(&self, anomaly: &Anomaly, kafka: &KafkaState) -> Option<KnownIssue> {
        match anomaly {
            Anomaly::NoLeader(name) => {
                let now = kafka.metadata.partition(name).filter(|now| now.isr.is_empty())?;
                if now.elr.is_empty() {
                    if !now.last_known_elr.is_empty() {
                        return None;
                    }
                    return self.erased.get(name).copied();
                }
                let is_blocked = now.elr.iter().all(|id| {
                    !now.replicas.contains(id) && self.why_incomplete(name, *id).is_some()
                });
                is_blocked.then_some(KnownIssue::RemovedReplicaBlocksElection)
            }
            Anomaly::ElectableWithoutRecords(node, name) => {
                self.why_incomplete(name, kafka.broker_on(*node)?.id)
            }
            Anomaly::LeaderLacksRecords(id, name) => self.why_incomplete(name, *id),
            _ => None,
        }
    }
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
