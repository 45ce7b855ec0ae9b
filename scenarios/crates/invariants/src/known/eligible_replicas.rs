//! Known behaviours of eligible leader replicas (KIP-966), read from the committed metadata.

use history::KafkaState;
use history::kafka::StateChange;
use kafka_wire::id::{BrokerId, TopicPartition};
use kraft::metadata::MetadataRecord;
use machine::SortedMap;
use scenario::known_behaviour::KnownBehaviour;

use crate::anomaly::Anomaly;

#[derive(Debug, Default)]
pub(super) struct EligibleReplicaCauses {
    /// Partitions without a last known leader, until they have a leader.
    erased: SortedMap<TopicPartition, KnownBehaviour>,
    /// Brokers that are eligible although they need not have the committed records, until they are
    /// neither eligible nor elected for it.
    incomplete: SortedMap<(TopicPartition, BrokerId), KnownBehaviour>,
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
                    self.erased.insert(name.clone(), KnownBehaviour::MinIsrChangeErasesElr);
                } else if !was.leader.is_some() && !was.isr.is_empty() && now.isr.is_empty() {
                    // Only a controller without ELR leaves an offline partition with an ISR.
                    self.erased.insert(name.clone(), KnownBehaviour::ElrEnabledWhileLeaderless);
                }
                let was_elected =
                    |id| now.leader == id && (!was.isr.contains(&id) || was.isr == [id]);
                self.incomplete
                    .retain(|(of, id), _| of != name || now.elr.contains(id) || was_elected(*id));
                if now.isr.len() < kafka.min_insync_replicas(&name.topic) {
                    for id in now.elr.iter().filter(|id| !now.replicas.contains(id)) {
                        self.incomplete
                            .insert((name.clone(), *id), KnownBehaviour::EligibleWithoutLog);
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

    /// A leader uses a new ISR, and has this `min.insync.replicas`. Notes if the ISR is enough for
    /// it, but not for the controller, whose change the leader has not read yet.
    pub fn isr_updated(&mut self, name: &TopicPartition, min_isr: usize, kafka: &KafkaState) {
        let Some(partition) = kafka.find_partition(&name.topic, name.partition) else { return };
        if let Some(leader) = partition.confirmed_leader
            && (min_isr..kafka.effective_min_isr(partition)).contains(&partition.isr.len())
            && !kafka.knows_topic_config(leader, &name.topic)
        {
            for member in &partition.elr {
                let entry = self.incomplete.entry((name.clone(), kafka.broker(*member).id));
                entry.or_insert(KnownBehaviour::MinIsrRaisedBehindLeader);
            }
        }
    }

    pub fn explain(&self, anomaly: &Anomaly, kafka: &KafkaState) -> Option<KnownBehaviour> {
        let cause = |name: &TopicPartition, id| self.incomplete.get(&(name.clone(), id)).copied();
        match anomaly {
            Anomaly::NoLeader(name) => {
                let now = kafka.metadata.partition(name).filter(|now| now.isr.is_empty())?;
                if now.elr.is_empty() {
                    return self
                        .erased
                        .get(name)
                        .copied()
                        .filter(|_| now.last_known_elr.is_empty());
                }
                let is_removed =
                    |id: &BrokerId| !now.replicas.contains(id) && cause(name, *id).is_some();
                let is_blocked = now.elr.iter().all(is_removed);
                is_blocked.then_some(KnownBehaviour::RemovedReplicaBlocksElection)
            }
            Anomaly::ElectableWithoutRecords(node, name) => cause(name, kafka.broker_on(*node)?.id),
            Anomaly::LeaderLacksRecords(id, name) => cause(name, *id),
            _ => None,
        }
    }
}

/// Whether the records that were just committed set `min.insync.replicas` and clear the ELRs of
/// this topic.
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
