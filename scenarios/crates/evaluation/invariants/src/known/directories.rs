//! Known issues that affect a broker with a replaced disk (KIP-858), detected from the committed
//! metadata.

use history::KafkaState;
use history::kafka::StateChange;
use kafka_wire::id::{BrokerId, TopicPartition};
use kraft::metadata::{MetadataDelta, MetadataImage, MetadataRecord, PartitionChangeRecord};
use machine::{SortedMap, SortedSet};
use scenario::known_issue::KnownIssue;

use crate::anomaly::Anomaly;

#[derive(Debug, Default)]
pub(super) struct DirectoryCauses {
    /// A metadata image that is updated one record at a time. The history's image already includes
    /// all records of a commit.
    image: MetadataImage,
    /// Partitions whose ELR was cleared by a directory assignment. An entry is removed when the ISR
    /// expands.
    erased: SortedSet<TopicPartition>,
    /// Brokers that were already active when their replica was assigned to a directory. An entry is
    /// removed when the partition next changes.
    passed_over: SortedMap<TopicPartition, BrokerId>,
}

impl DirectoryCauses {
    pub fn on_change(&mut self, change: &StateChange) {
        match change {
            StateChange::RecordCommitted(_, record) => {
                if let MetadataRecord::PartitionChange(change) = &**record {
                    self.partition_changes(change);
                }
                self.image.replay(record, &mut MetadataDelta::default());
            }
            StateChange::TopicRemoved(topic) => {
                self.erased.retain(|name| name.topic != *topic);
                self.passed_over.retain(|name, _| name.topic != *topic);
            }
            _ => {}
        }
    }

    fn partition_changes(&mut self, change: &PartitionChangeRecord) {
        let Some(topic) = self.image.topic_name(change.topic_id) else { return };
        let name = TopicPartition::new(topic.clone(), change.partition_id);
        let Some(was) = self.image.partition(&name) else { return };
        let mut now = was.clone();
        now.merge(change);

        self.passed_over.remove(&name);
        if now.isr.len() > was.isr.len().max(1) {
            self.erased.remove(&name);
        }

        let moved = now
            .replicas
            .iter()
            .find(|id| was.replicas.contains(id) && was.directory(**id) != now.directory(**id));
        let Some(moved) = moved else { return };
        if !was.elr.is_empty() && now.elr.is_empty() {
            self.erased.insert(name.clone());
        }
        if self.image.is_active(*moved) {
            self.passed_over.insert(name, *moved);
        }
    }

    pub fn explain(&self, anomaly: &Anomaly, kafka: &KafkaState) -> Option<KnownIssue> {
        match anomaly {
            Anomaly::EligibilityLost(name) | Anomaly::LeaderLacksRecords(_, name)
                if self.erased.contains(name) =>
            {
                Some(KnownIssue::ReplacedDiskErasesElr)
            }
            Anomaly::NoLeader(name) => {
                let now = self.image.partition(name).filter(|now| !now.leader.is_some())?;
                let lists = [&now.isr, &now.elr, &now.last_known_elr];
                let candidates = lists.into_iter().find(|list| !list.is_empty());
                if let Some(id) = self.passed_over.get(name)
                    && (candidates.is_some_and(|list| list.contains(id))
                        || kafka.allows_unclean_election(name))
                {
                    Some(KnownIssue::ReplacedDiskDelaysElection)
                } else if self.erased.contains(name) && now.isr.is_empty() {
                    Some(KnownIssue::ReplacedDiskErasesElr)
                } else {
                    None
                }
            }
            _ => None,
        }
    }
}
