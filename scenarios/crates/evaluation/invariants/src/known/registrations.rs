//! The known issue in which a restarted KRaft broker inherits its previous process's ISRs and
//! leaderships.

use broker::event::BrokerEvent;
use history::KafkaState;
use history::kafka::StateChange;
use kafka_wire::id::{BrokerId, LeaderEpoch, TopicPartition};
use kraft::metadata::MetadataRecord;
use machine::SortedSet;
use scenario::known_issue::KnownIssue;
use world::NodeId;

use crate::anomaly::Anomaly;

#[derive(Debug, Default)]
pub(super) struct RegistrationCauses {
    unfenced: SortedSet<BrokerId>,
    /// The brokers that are fenced only because a new process has registered.
    fenced_by_registration: SortedSet<BrokerId>,
    /// The leader epochs in which a broker continued to lead across such a registration.
    kept_epochs: SortedSet<(TopicPartition, LeaderEpoch)>,
    /// The leader epochs that a broker began or continued to lead after it had lost records.
    incomplete_epochs: SortedSet<(TopicPartition, LeaderEpoch)>,
}

impl RegistrationCauses {
    pub fn on_event(&mut self, node: NodeId, event: &BrokerEvent, kafka: &KafkaState) {
        if let BrokerEvent::BecameLeader { partition, epoch, .. } = event
            && super::replicas::find(&(partition.clone(), node), kafka)
                .is_some_and(|leader| leader.lost_range.is_some())
        {
            self.incomplete_epochs.insert((partition.clone(), *epoch));
        }
    }

    pub fn on_change(&mut self, change: &StateChange, kafka: &KafkaState) {
        let StateChange::RecordCommitted(_, record) = change else { return };
        match &**record {
            // `fenced` is negative to unfence a broker, positive to fence it, and otherwise 0.
            MetadataRecord::BrokerRegistrationChange(change) if change.fenced != 0 => {
                self.fenced_by_registration.remove(&change.broker_id);
                if change.fenced < 0 {
                    self.unfenced.insert(change.broker_id);
                } else {
                    self.unfenced.remove(&change.broker_id);
                }
            }
            MetadataRecord::RegisterBroker(broker)
                if broker.fenced && self.unfenced.contains(&broker.broker_id) =>
            {
                let id = broker.broker_id;
                self.unfenced.remove(&id);
                self.fenced_by_registration.insert(id);
                for (topic, state) in
                    kafka.metadata.partitions().filter(|(_, state)| state.leader == id)
                {
                    let name = TopicPartition::new(topic.clone(), state.partition_id);
                    self.kept_epochs.insert((name, state.leader_epoch));
                }
            }
            _ => {}
        }
    }

    pub fn explain(&self, anomaly: &Anomaly, kafka: &KafkaState) -> Option<KnownIssue> {
        let partition =
            anomaly.partition().and_then(|name| kafka.find_partition(&name.topic, name.partition));
        let is_cause = match anomaly {
            Anomaly::FencedInIsr(id) => self.fenced_by_registration.contains(id),
            // The controller never fences such a broker again, even if it dies.
            Anomaly::DeadInIsr(_) => partition?
                .state
                .as_ref()?
                .isr
                .iter()
                .any(|id| self.fenced_by_registration.contains(id)),
            Anomaly::NoLeader(_) => {
                self.fenced_by_registration.contains(&partition?.state.as_ref()?.leader)
            }
            Anomaly::RecordsDiffer(name, offset) => partition?
                .replicas
                .iter()
                .filter_map(|replica| replica.log.containing(*offset))
                .map(|batch| (name.clone(), batch.epoch))
                .any(|key| {
                    self.kept_epochs.contains(&key) && self.incomplete_epochs.contains(&key)
                }),
            _ => false,
        };
        is_cause.then_some(KnownIssue::RegistrationKeepsLeadership)
    }
}
