//! The KRaft quorum as the source of [`super::metadata`]: applies committed metadata records and
//! tracks the active controller.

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

/// A process with the `controller` role.
#[derive(Clone, Debug)]
pub struct ObservedController {
    pub node: NodeId,
    pub name: String,
    pub id: BrokerId,
    pub incarnation: u64,
    /// The controller epoch, if this node believes that it is the active controller.
    pub active_epoch: Option<ControllerEpoch>,
    /// `broker.session.timeout.ms`
    pub session_timeout: machine::Duration,
    /// The highest `metadata.version` that the controller's release supports.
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
            metadata_version_max: config.release.kraft.map(|kraft| kraft.metadata_versions.1),
        });
    }

    /// Whether a broker cannot register because its release does not support the cluster's
    /// `metadata.version`.
    pub fn is_too_old(&self, node: NodeId) -> bool {
        let max = self.broker_on(node).and_then(|broker| broker.metadata_version_max);
        max.is_some_and(|max| {
            self.metadata.features.get(kraft::controller::METADATA_VERSION) > Some(&max)
        })
    }

    /// Whether a controller is incompatible with the committed metadata: either its release is too
    /// old, or it is configured for migration but the metadata log was created without a migration.
    pub(crate) fn is_incompatible_controller(&self, node: NodeId) -> bool {
        let controller = self.controllers.iter().find(|controller| controller.node == node);
        let version = self.metadata.features.get(kraft::controller::METADATA_VERSION);
        let (Some(controller), Some(version)) = (controller, version) else { return false };
        controller.metadata_version_max.is_some_and(|max| *version > max)
            || self.migration.is_some()
                && self.metadata.zk_migration_state == kraft::metadata::ZkMigrationState::None
    }

    pub(super) fn controller_exited(&mut self, node: NodeId) {
        if let Some(controller) =
            self.controllers.iter_mut().find(|controller| controller.node == node)
        {
            controller.active_epoch = None;
            controller.incarnation += 1;
        }
    }

    #[cold]
    pub(crate) fn on_controller_event(&mut self, node: NodeId, event: &ControllerEvent) {
        let Some(by) = self.controllers.iter().position(|controller| controller.node == node)
        else {
            return;
        };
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

    /// Applies metadata log batches as they are committed.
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
                        // One batch may contain several changes to the same partition.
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
                        // In a migration, the last batch of the metadata copied from ZooKeeper may
                        // also contain the first changes made after the copy.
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

    /// Makes KRaft the metadata owner once it has taken over. This is not a controller decision, so
    /// invariants only see any resulting losses.
    pub(super) fn maybe_hand_to_kraft(&mut self) {
        let has_copy = matches!(
            self.metadata.zk_migration_state,
            ZkMigrationState::Migration | ZkMigrationState::PostMigration
        );
        if !has_copy
            || !self.migration.as_ref().is_some_and(|migration| migration.is_claimed)
            || self.metadata_owner() == MetadataOwner::KRaft
        {
            return;
        }

        if let Some(migration) = &mut self.migration {
            migration.copy_difference = migration.difference(&self.metadata);
        }
        self.hand_metadata_to(MetadataOwner::KRaft);
        self.topics_to_be_deleted.clear();
        self.registrations.current.clear();

        // Apply the whole image as one delta, in place of what was observed in ZooKeeper.
        let image = &self.metadata;
        let gone = self
            .topics
            .iter()
            .filter(|(name, topic)| topic.exists && !image.topics.contains_key(*name));
        let delta = MetadataDelta {
            deleted_topics: gone.map(|(name, _)| (name.clone(), Default::default())).collect(),
            partitions: image
                .partitions()
                .map(|(topic, partition)| {
                    TopicPartition::new(topic.clone(), partition.partition_id)
                })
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

    /// Replaces the whole log with `batches` after committed records were lost. Reverting to this
    /// older state is not a controller decision, so invariants only see the records and topics that
    /// are lost as a result.
    pub(crate) fn metadata_rewritten(&mut self, batches: &[Batch]) {
        let is_owner = self.metadata_owner() == MetadataOwner::KRaft;
        self.may_have_lost_metadata |= is_owner;
        let values: Vec<_> = batches.iter().flat_map(|batch| &batch.records).cloned().collect();
        let mut delta = MetadataDelta::default();
        if self.metadata.load_snapshot(&values, &mut delta).is_ok() && is_owner {
            self.controller_epoch = batches.last().map(|last| ControllerEpoch(last.epoch.0));
            self.registrations.current.clear();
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
                // `apply_delta` counts the records that had no copy left.
                retained.saturating_sub(self.committed_without_copy(partition))
            });
            let lost: u64 = records.sum();
            if lost > 0 {
                *self.lost.with_metadata.entry(topic.clone()).or_default() += lost;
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
                let observed = self.find_partition(topic, name.partition);
                if let Some(lost @ 1..) =
                    observed.map(|partition| self.records_without_copy(partition))
                {
                    *self.lost.before_deletion.entry(topic.clone()).or_default() += lost;
                }
                self.retire_replicas(&name, image.id);
            }
            self.topic_removed(topic);
            let observed = self.topics.entry(topic.clone()).or_default();
            observed.config = None;
            observed.reassignments.clear();
        }

        for id in &delta.brokers {
            let broker = self.metadata.brokers.get(id);
            if let Some(broker) = broker {
                self.registrations.racks.insert(*id, broker.rack.as_deref().map(Into::into));
            }
            if broker.is_none_or(|broker| broker.fenced) {
                self.registrations.current.remove(id);
            } else {
                self.registrations.current.insert(*id);
            }
            self.registrations_changed();
        }

        for topic in &delta.configs {
            let observed = self.topics.entry(topic.clone()).or_default();
            observed.config_changed_at = if observed.exists { Some(self.now) } else { None };
            observed.config_offset = Some(offset);
            observed.is_config_announced = true;
            self.changes.push(StateChange::ConfigAnnounced);
            observed.config = Some(self.metadata.topics[topic].config.clone());
        }

        for names in delta.partitions.chunk_by(|first, other| first.topic == other.topic) {
            for name in names {
                let now =
                    self.metadata.partition(name).expect("a changed partition exists").clone();
                self.registration_changed(name, &now);
            }

            let topic = &names[0].topic;
            let now: Assignment = self.metadata.topics[topic]
                .partitions
                .iter()
                .map(|partition| (partition.partition_id, partition.replicas.clone()))
                .collect();
            if *self.topics[topic].assignment != now {
                self.assignment_changed(topic, now, Some(offset));
            }
        }
    }

    /// Brokers delete a deleted topic's replicas when they learn of the deletion, possibly after
    /// the name has been reused. Until then, those replicas belong to a retired partition that has
    /// no state.
    fn retire_replicas(&mut self, name: &TopicPartition, topic_id: Uuid) {
        let key = self.key_or_insert(name);
        let mut retired = self.partition(key).clone();
        retired.topic_removed();
        let replicas = std::mem::take(&mut self.partitions[key.index()].replicas);
        let retired_key = PartitionKey(self.partitions.len() as u32);
        for (broker, _) in (0..).zip(&replicas).filter(|(_, replica)| replica.exists) {
            self.retired.replicas.insert((BrokerKey(broker), key), retired_key);
        }
        self.retired.by_topic_id.insert((topic_id, name.partition), retired_key);
        self.partitions.push(retired);
    }

    /// A broker may process a topic's creation after its deletion has already been committed.
    pub(super) fn retire_late_replica(&mut self, by: BrokerKey, name: &TopicPartition, id: Uuid) {
        let Some(&retired) = self.retired.by_topic_id.get(&(id, name.partition)) else { return };
        // Metadata loss can undo a deletion.
        if self.metadata.topic_name(id).is_none() {
            let key = self.key_or_insert(name);
            self.retired.replicas.insert((by, key), retired);
        }
    }

    /// A power loss can undo a replica's deletion. The topic id then shows that the log does not
    /// belong to the current topic. A log that has lost its topic id is adopted by the current
    /// topic.
    pub(super) fn match_topic_id(&mut self, broker: BrokerKey, log: &RecoveredLog) {
        let Some(topic) = self.metadata.topics.get(&log.partition.topic) else { return };
        let is_present = log.topic_id == Uuid::ZERO || log.topic_id == topic.id;
        let key = self.key_or_insert(&log.partition);
        if is_present {
            self.retired.replicas.remove(&(broker, key));
            return;
        }
        let retired = self
            .partition_keys()
            .filter(|candidate| self.partition(*candidate).name == log.partition);
        if let Some(retired) = retired.last().filter(|retired| *retired != key) {
            self.retired.replicas.entry((broker, key)).or_insert(retired);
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

        let observed = self.partition(key);
        // The record that completes a reassignment may elect the replica that has just caught up.
        let has_joined = !previous.removing.is_empty()
            && !now.replicas.iter().any(|id| previous.removing.contains(id))
            && observed.state.as_ref().is_some_and(|was| previous.removing.contains(&was.leader));
        let is_eligible = has_joined
            || self.broker_by_id(now.leader).is_some_and(|leader| observed.is_electable(leader));

        let kept = now.replicas.iter().filter(|id| !change.removing.contains(id));
        let target: Arc<[BrokerId]> = kept.copied().collect();
        if observed.state.is_some()
            && (previous != change || observed.assigned_replicas != now.replicas)
        {
            let target = target.clone();
            let change = Arc::new(change);
            self.changes.push(StateChange::ReassignmentStarted { at: key, target, change });
        }

        let elr = self.broker_keys(&now.elr);
        let last_leader = self.broker_keys(&now.last_known_elr);
        let observed = &mut self.partitions[key.index()];
        observed.reassignment_target.take_if(|earlier| *earlier != target);
        observed.elr = elr;
        observed.last_known_elr = last_leader;

        let state = TopicPartitionState {
            controller_epoch: self.controller_epoch(),
            leader: now.leader,
            leader_epoch: now.leader_epoch,
            isr: now.isr.clone(),
        };
        self.partition_state_changed(key, Arc::new(state), is_eligible);
    }
}
