//! ZooKeeper as the source of [`super::metadata`]: applies committed transactions to Kafka's
//! znodes.

use std::sync::Arc;

use broker::config::ConfigResource;
use broker::zk::znode::{self, BrokerInfo, TopicPartitionState};
use kafka_wire::id::{BrokerId, ControllerEpoch, TopicPartition};
use machine::SortedMap;
use zookeeper::id::SessionId;
use zookeeper::txn::{EphemeralType, Txn, TxnLogEntry};

use super::{ControllerChange, KafkaState, MetadataOwner, ObservedTopic, StateChange};

/// The znodes that are deleted when their session ends.
#[derive(Clone, Debug, Default)]
pub(super) struct EphemeralZnodes {
    /// `/controller`
    pub controller: Option<(BrokerId, SessionId)>,
    /// `/brokers/ids`
    brokers: SortedMap<BrokerId, SessionId>,
}

impl KafkaState {
    pub(crate) fn apply_committed(&mut self, record: &TxnLogEntry) {
        if self.migration.is_some() {
            self.mirror_txn(record.header.session, &record.txn);
            self.maybe_hand_to_kraft();
            if self.maybe_hand_to_zookeeper() {
                return;
            }
        }
        if self.metadata_owner() != MetadataOwner::ZooKeeper {
            return;
        }
        let mut controller = ControllerChange::default();
        self.apply_txn(record, &record.txn, &mut controller);
        if controller.elected.is_some() || controller.epoch.is_some() {
            self.changes.push(StateChange::ControllerChanged(controller));
        }
    }

    /// During a migration, the znodes are tracked even while KRaft owns the metadata.
    fn mirror_txn(&mut self, session: SessionId, txn: &Txn) {
        let is_behind_kraft = self.metadata_owner() == MetadataOwner::KRaft;
        let Some(migration) = &mut self.migration else { return };
        match txn {
            Txn::Create { path, data, .. } | Txn::SetData { path, data, .. } => {
                let Some(path) = path.strip_prefix(&self.chroot) else { return };
                let data = data.clone().unwrap_or_default();
                match KafkaZnode::from_path(path, "") {
                    Some(KafkaZnode::Broker(id)) => {
                        self.ephemerals.brokers.insert(id, session);
                    }
                    Some(KafkaZnode::Controller) => {
                        if let Txn::Create { ephemeral, .. } = txn {
                            migration.is_controller_ephemeral = *ephemeral != EphemeralType::Void;
                        }
                        self.ephemerals.controller =
                            znode::controller_from_json(&data).map(|id| (id, session))
                    }
                    _ => {}
                }
                migration.znode_written(path, data);
            }
            Txn::Delete { path } => {
                migration.znodes.remove(path.strip_prefix(&self.chroot).unwrap_or_default());
            }
            Txn::CloseSession if is_behind_kraft => {
                self.ephemerals.brokers.retain(|_, owner| *owner != session)
            }
            Txn::Multi(parts) if !parts.iter().any(|part| matches!(part, Txn::Error { .. })) => {
                for part in parts {
                    self.mirror_txn(session, part);
                }
            }
            _ => {}
        }
    }

    /// Detects a rollback, in which a broker takes over `/controller` from KRaft. Returns whether
    /// one occurred.
    fn maybe_hand_to_zookeeper(&mut self) -> bool {
        let is_behind_kraft = self.metadata_owner() == MetadataOwner::KRaft;
        let Some(migration) = &mut self.migration else { return false };
        if !is_behind_kraft || migration.is_claimed {
            return false;
        }

        migration.brokers_of_rollback = migration.zk_brokers.clone();
        let znodes = migration.znodes.clone();
        self.controller_epoch = migration.zk_epoch();
        for (topic, partition) in self.metadata.partitions() {
            let name = TopicPartition::new(topic.clone(), partition.partition_id);
            if znodes
                .get(&znode::state_path(&name))
                .is_some_and(|(_, version)| *version != partition.partition_epoch)
            {
                migration.jumped_partitions.insert(name);
            }
        }

        self.hand_metadata_to(MetadataOwner::ZooKeeper);
        self.registrations.current = self.ephemerals.brokers.keys().copied().collect();
        self.registrations_changed();

        // Rebuild the observed topics from the znodes.
        for name in self.metadata.topics.keys().cloned().collect::<Vec<_>>() {
            if !znodes.contains_key(&znode::topic_path(&name)) {
                self.topic_removed(&name);
            }
        }
        for (path, (data, _)) in &znodes {
            if let Some(
                znode @ (KafkaZnode::Topic(_)
                | KafkaZnode::PartitionState(..)
                | KafkaZnode::Config(_)),
            ) = KafkaZnode::from_path(path, "")
            {
                self.znode_written(
                    znode,
                    data,
                    SessionId::NONE,
                    false,
                    &mut ControllerChange::default(),
                );
            }
        }

        self.keep_only_losses();
        self.changes.push(StateChange::OwnerChanged);
        true
    }

    /// Called when ZooKeeper has lost its data and now has only `records`. Reverting to this older
    /// state is not a controller decision, so invariants only see the records and topics that are
    /// lost as a result.
    pub(crate) fn znodes_replaced<'r>(&mut self, records: impl Iterator<Item = &'r TxnLogEntry>) {
        if self.metadata_owner() != MetadataOwner::ZooKeeper {
            return;
        }
        self.ephemerals = EphemeralZnodes::default();
        self.controller_epoch = None;
        self.registrations.current.clear();
        self.registrations_changed();
        self.topics_to_be_deleted.clear();
        // The topics were never deleted, so brokers are right to keep their replicas.
        for name in self.topics.keys().cloned().collect::<Vec<_>>() {
            self.topic_removed(&name);
            self.topics.insert(name, ObservedTopic::default());
        }
        for record in records {
            self.apply_committed(record);
        }
        self.keep_only_losses();
    }

    fn apply_txn(&mut self, record: &TxnLogEntry, txn: &Txn, controller: &mut ControllerChange) {
        match txn {
            Txn::Create { path, data, .. } | Txn::SetData { path, data, .. } => {
                if let Some(znode) = KafkaZnode::from_path(path, &self.chroot) {
                    let session = record.header.session;
                    let is_new = matches!(txn, Txn::Create { .. });
                    let data = data.as_deref().unwrap_or_default();
                    self.znode_written(znode, data, session, is_new, controller);
                }
            }
            Txn::Delete { path } => {
                if let Some(znode) = KafkaZnode::from_path(path, &self.chroot) {
                    self.znode_deleted(znode);
                }
            }
            Txn::CloseSession => self.session_closed(record.header.session),
            Txn::Multi(parts) if !parts.iter().any(|part| matches!(part, Txn::Error { .. })) => {
                for part in parts {
                    self.apply_txn(record, part, controller);
                }
            }
            _ => {}
        }
    }

    fn znode_written(
        &mut self,
        znode: KafkaZnode<'_>,
        data: &[u8],
        session: SessionId,
        is_new: bool,
        controller: &mut ControllerChange,
    ) {
        match znode {
            KafkaZnode::Controller => {
                if let Some(id) = znode::controller_from_json(data) {
                    self.ephemerals.controller = Some((id, session));
                    controller.elected = if is_new { Some(id) } else { None };
                }
            }
            KafkaZnode::ControllerEpoch => {
                let now = std::str::from_utf8(data).ok().and_then(|text| text.parse().ok());
                if let Some(now) = now.map(ControllerEpoch) {
                    controller.epoch = Some((self.controller_epoch.replace(now), now));
                }
            }
            KafkaZnode::Broker(id) => {
                // The znode is created and then set in the same transaction.
                let rack = BrokerInfo::from_json(data).and_then(|broker| broker.rack);
                self.registrations.racks.insert(id, rack.map(Into::into));
                if is_new {
                    self.ephemerals.brokers.insert(id, session);
                    self.registrations.current.insert(id);
                }
                self.registrations_changed();
            }
            KafkaZnode::PartitionState(topic, number) => {
                if let Some(state) = TopicPartitionState::from_json(data) {
                    let key = self.key_or_insert(&TopicPartition::new(topic, number));
                    self.partition_state_changed(key, Arc::new(state), false);
                }
            }
            KafkaZnode::Topic(topic) => {
                if let Some(assignment) = znode::topic_from_json(data) {
                    self.assignment_changed(topic, assignment, None);
                    self.topics.entry(topic.into()).or_default().reassignments =
                        znode::reassignments_from_json(data);
                }
            }
            KafkaZnode::Config(topic) => {
                let config = znode::config_from_json(data).unwrap_or_default();
                let topic = self.topics.entry(topic.into()).or_default();
                topic.config_changed_at = if topic.exists { Some(self.now) } else { None };
                topic.config = Some(config);
                topic.is_config_announced = false;
            }
            KafkaZnode::ConfigChange => {
                if let Some(ConfigResource::Topic(name)) = znode::config_change_from_json(data)
                    && let Some(topic) = self.topics.get_mut(&*name)
                {
                    topic.is_config_announced = true;
                    self.changes.push(StateChange::ConfigAnnounced);
                }
            }
            KafkaZnode::Deletion(topic) => {
                if !self.topics_to_be_deleted.contains(topic) {
                    let partitions = self.partitions.iter().filter(|of| *of.name.topic == *topic);
                    let lost = partitions.map(|of| self.records_without_copy(of)).sum();
                    self.lost.before_requested_deletion.insert(topic.into(), lost);
                }
                self.topics_to_be_deleted.insert(topic.into());
                self.topology_version += 1;
            }
        }
    }

    fn znode_deleted(&mut self, znode: KafkaZnode<'_>) {
        match znode {
            KafkaZnode::Controller => self.ephemerals.controller = None,
            KafkaZnode::ControllerEpoch => {}
            // A broker that has not read the notification before its deletion will never see it.
            KafkaZnode::ConfigChange => {
                for topic in self.topics.values_mut() {
                    topic.is_config_announced = false;
                }
            }
            KafkaZnode::Broker(id) => {
                self.ephemerals.brokers.remove(&id);
                self.registrations.current.remove(&id);
                self.registrations_changed();
            }
            KafkaZnode::PartitionState(topic, number) => {
                let key = self.key_or_insert(&TopicPartition::new(topic, number));
                self.topology_version += 1;
                self.partitions[key.index()].state_deleted();
            }
            KafkaZnode::Topic(topic) => self.topic_removed(topic),
            KafkaZnode::Config(topic) => {
                if let Some(topic) = self.topics.get_mut(topic) {
                    topic.config = None;
                }
            }
            KafkaZnode::Deletion(topic) => {
                self.topics_to_be_deleted.remove(topic);
                if let Some(lost) = self.lost.before_requested_deletion.remove(topic)
                    && !self.topic_exists(topic)
                {
                    *self.lost.before_deletion.entry(topic.into()).or_default() += lost;
                }
                self.topology_version += 1;
                self.changes.push(StateChange::TopicDeletionCompleted(topic.into()));
            }
        }
    }

    fn session_closed(&mut self, session: SessionId) {
        self.ephemerals.controller.take_if(|(_, owner)| *owner == session);
        let before = self.registrations.current.len();
        self.ephemerals.brokers.retain(|_, owner| *owner != session);
        self.registrations.current.retain(|id| self.ephemerals.brokers.contains_key(id));
        if self.registrations.current.len() != before {
            self.registrations_changed();
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum KafkaZnode<'a> {
    Controller,
    ControllerEpoch,
    Broker(BrokerId),
    Topic(&'a str),
    PartitionState(&'a str, i32),
    Config(&'a str),
    ConfigChange,
    Deletion(&'a str),
}

impl<'a> KafkaZnode<'a> {
    fn from_path(path: &'a str, chroot: &str) -> Option<Self> {
        let parts: Vec<&str> = path.strip_prefix(chroot)?.strip_prefix('/')?.split('/').collect();
        Some(match parts[..] {
            ["controller"] => Self::Controller,
            ["controller_epoch"] => Self::ControllerEpoch,
            ["brokers", "ids", id] => Self::Broker(BrokerId(id.parse().ok()?)),
            ["brokers", "topics", topic] => Self::Topic(topic),
            ["brokers", "topics", topic, "partitions", number, "state"] => {
                Self::PartitionState(topic, number.parse().ok()?)
            }
            ["config", "topics", topic] => Self::Config(topic),
            ["config", "changes", _] => Self::ConfigChange,
            ["admin", "delete_topics", topic] => Self::Deletion(topic),
            _ => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recognises_paths_under_the_chroot() {
        let cases = [
            ("/kafka/controller_epoch", "/kafka", Some(KafkaZnode::ControllerEpoch)),
            ("/brokers/ids/2", "", Some(KafkaZnode::Broker(BrokerId(2)))),
            ("/brokers/ids/2", "/kafka", None),
            ("/brokers/topics/t", "", Some(KafkaZnode::Topic("t"))),
            ("/brokers/topics/t/partitions", "", None),
            ("/brokers/topics/t/partitions/3/state", "", Some(KafkaZnode::PartitionState("t", 3))),
        ];
        for (path, chroot, expected) in cases {
            assert_eq!(KafkaZnode::from_path(path, chroot), expected, "{path} below {chroot}");
        }
    }
}
