//! Reconstructs a controller's decisions from its records. Records do not say why they were
//! written, so the reasons are inferred. Invariants use the records themselves, not the reasons.

use std::collections::{BTreeMap, BTreeSet};

use kafka_wire::id::{BrokerId, TopicPartition, Uuid};
use kafka_wire::messages::AlterPartitionRequest;
use kraft::controller::{ControllerEvent, MetadataChange, StateChangeReason};
use kraft::metadata::{
    MetadataDelta, MetadataImage, MetadataRecord, PartitionRegistration, RECOVERING,
    ZkMigrationState,
};

#[derive(Default)]
pub struct MetadataReplay {
    pub image: MetadataImage,
    /// The brokers whose session has expired, until their fencing is committed.
    pub expired_sessions: BTreeSet<BrokerId>,
    /// The highest partition epoch with which each ISR was requested.
    requested_isrs: BTreeMap<PartitionIsr, i32>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct PartitionIsr {
    topic_id: Uuid,
    partition: i32,
    isr: Vec<BrokerId>,
}

impl MetadataReplay {
    pub fn isr_requested(&mut self, request: &AlterPartitionRequest) {
        for topic in &request.topics {
            for partition in &topic.partitions {
                let mut isr = partition.new_isr.clone();
                isr.extend(partition.new_isr_with_epochs.iter().map(|member| member.broker_id));
                let key = PartitionIsr {
                    topic_id: topic.topic_id,
                    partition: partition.partition_index,
                    isr,
                };
                let highest = self.requested_isrs.entry(key).or_default();
                *highest = partition.partition_epoch.max(*highest);
            }
        }
    }

    /// Applies the next committed record, and returns the decisions that it stands for.
    pub fn replay(&mut self, record: &MetadataRecord) -> Vec<MetadataChange> {
        let mut changes = Vec::new();
        if let Some(event) = self.cluster_event(record) {
            changes.push(MetadataChange::Event(event));
        }
        let name = self.changed_partition(record);
        let was = name.as_ref().and_then(|name| self.image.partition(name));
        let was = Box::new(was.cloned().unwrap_or_default());
        self.image.replay(record, &mut MetadataDelta::default());
        if let Some(name) = name
            && let Some(now) = self.image.partition(&name)
        {
            let reason = if let Some(partition_epoch) = self.accepted_request(&was, now) {
                let partition = name.clone();
                let event = ControllerEvent::IsrAccepted { partition, partition_epoch };
                changes.push(MetadataChange::Event(event));
                None
            } else {
                Some(self.reason(&was, now))
            };
            changes.push(MetadataChange::Partition { name, was, now: now.clone().into(), reason });
        }
        changes
    }

    fn changed_partition(&self, record: &MetadataRecord) -> Option<TopicPartition> {
        let (topic_id, number) = match record {
            MetadataRecord::Partition(record) => (record.topic_id, record.partition_id),
            MetadataRecord::PartitionChange(record) => (record.topic_id, record.partition_id),
            _ => return None,
        };
        Some(TopicPartition::new(self.image.topic_name(topic_id)?.clone(), number))
    }

    fn cluster_event(&mut self, record: &MetadataRecord) -> Option<ControllerEvent> {
        match record {
            MetadataRecord::RegisterBroker(new) => {
                let broker = new.broker_id;
                let epoch = new.broker_epoch;
                let previous = self.image.brokers.get(&broker).map(|old| old.broker_epoch);
                if previous == Some(epoch) {
                    return None;
                }
                Some(ControllerEvent::BrokerRegistered { broker, epoch })
            }
            MetadataRecord::BrokerRegistrationChange(change) => {
                let broker = change.broker_id;
                // `fenced` is 1 to fence, -1 to unfence, and 0 for no change.
                if change.fenced > 0 {
                    let is_expired = self.expired_sessions.remove(&broker);
                    let was_fenced = self.image.brokers.get(&broker)?.fenced;
                    if was_fenced {
                        return None;
                    }
                    Some(ControllerEvent::BrokerFenced { broker, is_expired })
                } else if change.fenced < 0 {
                    Some(ControllerEvent::BrokerUnfenced(broker))
                } else if change.in_controlled_shutdown {
                    Some(ControllerEvent::ControlledShutdownGranted(broker))
                } else {
                    None
                }
            }
            _ if *record == MetadataRecord::zk_migration_state(ZkMigrationState::PostMigration) => {
                Some(ControllerEvent::MigrationFinalized)
            }
            _ => None,
        }
    }

    /// The partition epoch of the AlterPartition request that caused a change. Only a leader
    /// expands an ISR, so a stale request counts as the cause of an expansion. The controller may
    /// have decided on a shrink by itself.
    fn accepted_request(
        &self,
        was: &PartitionRegistration,
        now: &PartitionRegistration,
    ) -> Option<i32> {
        let key = PartitionIsr {
            topic_id: now.topic_id,
            partition: now.partition_id,
            isr: now.isr.clone(),
        };
        let epoch = *self.requested_isrs.get(&key)?;
        let changes_only_isr = was.leader == now.leader && was.replicas == now.replicas;
        let expands = now.isr.iter().any(|id| !was.isr.contains(id));
        let is_cause = changes_only_isr && (expands || epoch == was.partition_epoch);
        if is_cause { Some(epoch) } else { None }
    }

    fn reason(
        &self,
        was: &PartitionRegistration,
        now: &PartitionRegistration,
    ) -> StateChangeReason {
        let is_election = now.leader != was.leader && now.leader.is_some();
        let old_leader = self.image.brokers.get(&was.leader);
        // One record can make a replica ineligible and elect it uncleanly.
        let is_unclean =
            now.leader_recovery_state == RECOVERING && was.leader_recovery_state != RECOVERING;
        if was.replicas.is_empty() {
            StateChangeReason::Created
        } else if is_election && was.elr.contains(&now.leader) && !is_unclean {
            StateChangeReason::EligibleReplica
        } else if is_election && now.leader_recovery_state == RECOVERING {
            let has_other_candidates = was.elr.iter().any(|id| *id != now.leader);
            if !has_other_candidates && was.last_known_elr.contains(&now.leader) {
                StateChangeReason::LastKnownLeader
            } else if was.isr.contains(&now.leader) {
                StateChangeReason::Offline
            } else {
                StateChangeReason::Unclean
            }
        } else if was.replicas != now.replicas {
            StateChangeReason::Reassignment
        } else if now.leader != was.leader
            && old_leader.is_some_and(|broker| broker.in_controlled_shutdown)
        {
            StateChangeReason::ControlledShutdown
        } else if !is_election {
            StateChangeReason::ReplicaOffline
        } else if now.isr.contains(&was.leader) {
            StateChangeReason::Preferred
        } else {
            StateChangeReason::Offline
        }
    }
}
