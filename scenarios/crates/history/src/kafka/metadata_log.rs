//! The KRaft quorum as the source of [`super::metadata`]: what its committed records say, and which
//! controller is active.

use std::sync::Arc;

use broker::config::KafkaConfig;
use broker::event::{Reassignment, RecoveredLog};
use broker::zk::znode::TopicPartitionState;
use kafka_wire::id::{BrokerId, ControllerEpoch, Offset, TopicPartition, Uuid};
use kraft::controller::ControllerEvent;
use kraft::metadata::{MetadataDelta, MetadataRecord, PartitionRegistration, ZkMigrationState};
use kraft::raft::Batch;
use world::NodeId;

use super::{Assignment, BrokerKey, KafkaState, MetadataOwner, PartitionKey, StateChange};

/// A process with the role `controller`.
#[derive(Clone, Debug)]
pub struct ObservedController {
    pub node: NodeId,
    pub name: String,
    pub id: BrokerId,
    pub incarnation: u64,
    /// Its epoch, if it believes that it is the active controller.
    pub active_epoch: Option<ControllerEpoch>,
    /// `broker.session.timeout.ms`
    pub session_timeout: machine::Duration,
    /// The highest `metadata.version` that its release knows.
    pub metadata_version_max: Option<i16>,
}

impl KafkaState {
    pub fn add_controller(&mut self, node: NodeId, name: &str, config: &KafkaConfig) {
        self.controllers.push(ObservedController {
            node,
            name: name.to_owned(),
            id: config.id,
            incarnation: 0,
            active_epoch: None,
            session_timeout: config.broker_session_timeout,
            metadata_version_max: config.release.kraft.map(|it| it.metadata_versions.1),
        });
    }

    /// Whether a broker cannot register, because its release does not support `metadata.version`.
    pub fn is_too_old(&self, node: NodeId) -> bool {
        let max = self.broker_on(node).and_then(|broker| broker.metadata_version_max);
        let version = || self.metadata.features.get(kraft::controller::METADATA_VERSION);
        max.is_some_and(|max| version() > Some(&max))
    }

    /// Whether a controller cannot work with the committed metadata: its release is too old, or it
    /// is to migrate a log that began without the migration.
    pub(crate) fn is_incompatible_controller(&self, node: NodeId) -> bool {
        let controller = self.controllers.iter().find(|it| it.node == node);
        let version = self.metadata.features.get(kraft::controller::METADATA_VERSION);
        let (Some(controller), Some(version)) = (controller, version) else { return false };
        controller.metadata_version_max.is_some_and(|max| *version > max)
            || self.migration.is_some()
                && self.metadata.zk_migration_state == kraft::metadata::ZkMigrationState::None
    }

    pub(super) fn controller_exited(&mut self, node: NodeId) {
        if let Some(controller) = self.controllers.iter_mut().find(|it| it.node == node) {
            controller.active_epoch = None;
            controller.incarnation += 1;
        }
    }

    #[cold]
    pub(crate) fn on_controller_event(&mut self, node: NodeId, event: &ControllerEvent) {
        let Some(by) = self.controllers.iter().position(|it| it.node == node) else { return };
        match *event {
            ControllerEvent::Activated { epoch } => {
                self.controllers[by].active_epoch = Some(ControllerEpoch(epoch.0));
            }
            ControllerEvent::Renounced { .. } => self.controllers[by].active_epoch = None,
            ControllerEvent::SessionRenewed { broker, metadata_offset } => {
                if let Some(key) = self.broker_by_id(broker) {
                    self.brokers[key.index()].metadata_offset = metadata_offset;
                }
            }
            _ => {}
        }
        if let Some(combined) = self.brokers.iter_mut().find(|broker| broker.node == node) {
            combined.controller_epoch = self.controllers[by].active_epoch;
        }
        self.changes.push(StateChange::ControllerActed { by, event: Box::new(event.clone()) });
    }

    /// Applies batches of the metadata log at the moment in which they are committed.
    pub(crate) fn metadata_committed(&mut self, batches: &[Batch]) {
        for batch in batches {
            if self.metadata_owner() == MetadataOwner::KRaft {
                self.controller_epoch = Some(ControllerEpoch(batch.epoch.0));
            }
            if let Some(migration) = &mut self.migration {
                migration.batch_committed(batch.last_offset, self.now);
            }
            let mut delta = MetadataDelta::default();
            for (offset, value) in (batch.base_offset.0..).zip(&batch.records) {
                match MetadataRecord::decode(value) {
                    Ok(MetadataRecord::NoOp(_)) | Err(_) => {}
                    Ok(record) => {
                        // One batch may have several decisions about the same partition.
                        if self.changes_again(&record, &delta) {
                            self.apply_delta(&std::mem::take(&mut delta), Offset(offset));
                        }
                        self.metadata.replay(&record, &mut delta);
                        if let Some(migration) = &mut self.migration {
                            migration.last_change = Offset(offset);
                        }
                        let ends_transaction = matches!(record, MetadataRecord::EndTransaction(_));
                        self.changes
                            .push(StateChange::RecordCommitted(Offset(offset), record.into()));
                        // The first decisions after a copy can be in its last batch.
                        if ends_transaction && self.migration.is_some() {
                            self.apply_delta(&std::mem::take(&mut delta), Offset(offset));
                            self.maybe_hand_to_kraft();
                        }
                    }
                }
            }
            self.apply_delta(&delta, batch.last_offset);
            self.maybe_hand_to_kraft();
        }
    }

    /// The change of the source is no decision of a controller, so checks see only what it costs.
    pub(super) fn maybe_hand_to_kraft(&mut self) {
        let has_copy = matches!(
            self.metadata.zk_migration_state,
            ZkMigrationState::Migration | ZkMigrationState::PostMigration
        );
        if !has_copy
            || !self.migration.as_ref().is_some_and(|it| it.is_claimed)
            || self.metadata_owner() == MetadataOwner::KRaft
        {
            return;
        }
        if let Some(migration) = &mut self.migration {
            migration.copy_difference = migration.difference(&self.metadata);
        }
        self.hand_metadata_to(MetadataOwner::KRaft);
        self.topics_to_be_deleted.clear();
        self.registered_brokers.clear();
        let image = &self.metadata;
        let gone =
            self.topics.iter().filter(|(name, it)| it.exists && !image.topics.contains_key(*name));
        let delta = MetadataDelta {
            deleted_topics: gone.map(|(name, _)| (name.clone(), Default::default())).collect(),
            partitions: image
                .partitions()
                .map(|(topic, it)| TopicPartition::new(topic.clone(), it.partition_id))
                .collect(),
            brokers: image.brokers.keys().copied().collect(),
            ..MetadataDelta::default()
        };
        self.apply_delta(&delta, Offset::ZERO);
        self.keep_only_losses();
        self.changes.push(StateChange::OwnerChanged);
    }

    fn changes_again(&self, record: &MetadataRecord, delta: &MetadataDelta) -> bool {
        match record {
            MetadataRecord::PartitionChange(change) => {
                self.metadata.topic_name(change.topic_id).is_some_and(|topic| {
                    delta
                        .partitions
                        .contains(&TopicPartition::new(topic.clone(), change.partition_id))
                })
            }
            MetadataRecord::Config(_) => !delta.partitions.is_empty(),
            _ => false,
        }
    }

    /// Committed records were lost, and these batches are now the whole log. The step back is not
    /// a decision of a controller, so checks only see the records and topics that it costs.
    pub(crate) fn metadata_rewritten(&mut self, batches: &[Batch]) {
        let is_owner = self.metadata_owner() == MetadataOwner::KRaft;
        self.may_have_lost_metadata |= is_owner;
        let values: Vec<_> = batches.iter().flat_map(|batch| &batch.records).cloned().collect();
        let mut delta = MetadataDelta::default();
        if self.metadata.load_snapshot(&values, &mut delta).is_ok() && is_owner {
            self.controller_epoch = batches.last().map(|last| ControllerEpoch(last.epoch.0));
            self.registered_brokers.clear();
            self.count_records_of_vanished_topics(&delta);
            self.apply_delta(&delta, Offset::ZERO);
            self.keep_only_losses();
        }
    }

    fn count_records_of_vanished_topics(&mut self, delta: &MetadataDelta) {
        for (topic, image) in &delta.deleted_topics {
            let numbers = image.partitions.iter().map(|partition| partition.partition_id);
            let partitions = numbers.filter_map(|number| self.find_partition(topic, number));
            let records = partitions.map(|partition| {
                let retained = partition.committed.end().0 - partition.deleted_before.0;
                let retained = u64::try_from(retained).unwrap_or(0);
                retained.saturating_sub(self.records_without_copy(partition))
            });
            if let lost @ 1.. = records.sum::<u64>() {
                *self.lost_with_metadata.entry(topic.clone()).or_default() += lost;
            }
        }
    }

    fn apply_delta(&mut self, delta: &MetadataDelta, offset: Offset) {
        if self.metadata_owner() != MetadataOwner::KRaft {
            return;
        }
        for (topic, image) in &delta.deleted_topics {
            for partition in &image.partitions {
                let name = TopicPartition::new(topic.clone(), partition.partition_id);
                let known = self.find_partition(topic, name.partition);
                if let Some(lost @ 1..) = known.map(|it| self.records_without_copy(it)) {
                    *self.lost_before_deletion.entry(topic.clone()).or_default() += lost;
                }
                self.retire_replicas(&name, image.id);
            }
            self.topic_removed(topic);
            let known = self.topics.entry(topic.clone()).or_default();
            known.config = None;
            known.reassignments.clear();
        }
        for id in &delta.brokers {
            let broker = self.metadata.brokers.get(id);
            self.racks.extend(broker.map(|it| (*id, it.rack.as_deref().map(Into::into))));
            if broker.is_none_or(|it| it.fenced) {
                self.registered_brokers.remove(id)
            } else {
                self.registered_brokers.insert(*id)
            };
            self.registrations_changed();
        }
        for topic in &delta.configs {
            let known = self.topics.entry(topic.clone()).or_default();
            known.config_changed_at = known.exists.then_some(self.now);
            known.config_offset = Some(offset);
            known.is_config_announced = true;
            self.changes.push(StateChange::ConfigAnnounced);
            known.config = Some(self.metadata.topics[topic].config.clone());
        }
        for names in delta.partitions.chunk_by(|one, other| one.topic == other.topic) {
            for name in names {
                let now = self.metadata.partition(name).expect("it has changed").clone();
                self.registration_changed(name, &now);
            }
            let topic = &names[0].topic;
            let partitions = self.metadata.topics[topic].partitions.iter();
            let now: Assignment =
                partitions.map(|it| (it.partition_id, it.replicas.clone())).collect();
            if *self.topics[topic].assignment != now {
                self.assignment_changed(topic, now);
            }
        }
    }

    /// Brokers delete the replicas of a deleted topic when they learn of it, which may be after its
    /// name was used again. Until then, those replicas belong to a partition without a state.
    fn retire_replicas(&mut self, name: &TopicPartition, topic_id: Uuid) {
        let key = self.key_or_insert(name);
        let mut retired = self.partition(key).clone();
        retired.topic_removed();
        let replicas = std::mem::take(&mut self.partitions[key.index()].replicas);
        let retired_key = PartitionKey(self.partitions.len() as u32);
        for (broker, _) in (0..).zip(&replicas).filter(|(_, replica)| replica.exists) {
            self.retired_replicas.insert((BrokerKey(broker), key), retired_key);
        }
        self.retired_partitions.insert((topic_id, name.partition), retired_key);
        self.partitions.push(retired);
    }

    /// A broker may act on the creation of a topic after its deletion was committed.
    pub(super) fn retire_late_replica(&mut self, by: BrokerKey, name: &TopicPartition, id: Uuid) {
        let Some(&retired) = self.retired_partitions.get(&(id, name.partition)) else { return };
        // Lost metadata can undo a deletion.
        if self.metadata.topic_name(id).is_none() {
            let key = self.key_or_insert(name);
            self.retired_replicas.insert((by, key), retired);
        }
    }

    /// A power loss can undo the deletion of a replica. The topic id tells that its log is not one
    /// of the present topic. A log that has lost its id is adopted by that topic.
    pub(super) fn match_topic_id(&mut self, broker: BrokerKey, log: &RecoveredLog) {
        let Some(topic) = self.metadata.topics.get(&log.partition.topic) else { return };
        let is_present = log.topic_id == Uuid::ZERO || log.topic_id == topic.id;
        let key = self.key_or_insert(&log.partition);
        if is_present {
            self.retired_replicas.remove(&(broker, key));
            return;
        }
        let retired = self.partition_keys().filter(|it| self.partition(*it).name == log.partition);
        if let Some(retired) = retired.last().filter(|retired| *retired != key) {
            self.retired_replicas.entry((broker, key)).or_insert(retired);
        }
    }

    fn registration_changed(&mut self, name: &TopicPartition, now: &PartitionRegistration) {
        let key = self.key_or_insert(name);
        let adding = now.adding_replicas.clone();
        let removing = now.removing_replicas.clone();
        let change = Reassignment { adding, removing };
        let ongoing = &mut self.topics.entry(name.topic.clone()).or_default().reassignments;
        let previous = if now.is_reassigning() {
            ongoing.insert(name.partition, change.clone())
        } else {
            ongoing.remove(&name.partition)
        };
        let previous = previous.unwrap_or_default();
        let known = self.partition(key);
        // The record that completes a reassignment may elect the replica that has just caught up.
        let has_joined = !previous.removing.is_empty()
            && !now.replicas.iter().any(|id| previous.removing.contains(id))
            && known.state.as_ref().is_some_and(|was| previous.removing.contains(&was.leader));
        let is_eligible =
            has_joined || self.broker_by_id(now.leader).is_some_and(|it| known.is_electable(it));
        if known.state.is_some() && (previous != change || known.assigned_replicas != now.replicas)
        {
            let kept = now.replicas.iter().filter(|id| !change.removing.contains(id));
            let target = kept.copied().collect();
            let change = Arc::new(change);
            self.changes.push(StateChange::ReassignmentStarted { at: key, target, change });
        }
        let elr = self.broker_keys(&now.elr);
        let last_leader = self.broker_keys(&now.last_known_elr);
        let known = &mut self.partitions[key.index()];
        known.elr = elr;
        known.last_known_elr = last_leader;
        let state = TopicPartitionState {
            controller_epoch: self.controller_epoch(),
            leader: now.leader,
            leader_epoch: now.leader_epoch,
            isr: now.isr.clone(),
        };
        self.partition_state_changed(key, Arc::new(state), is_eligible);
    }
}
