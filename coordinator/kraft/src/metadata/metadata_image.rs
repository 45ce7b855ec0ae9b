//! The cluster state at one offset of the metadata log (`MetadataImage`), and the changes since an
//! earlier offset (`MetadataDelta`).

use std::hash::{Hash, Hasher};
use std::sync::Arc;

use bytes::Bytes;
use kafka_wire::Malformed;
use kafka_wire::id::{BrokerEpoch, BrokerId, TopicPartition, Uuid};
use machine::{SortedMap, SortedSet};

use super::records::{
    BrokerRegistration, ConfigRecord, ControllerRegistration, MetadataRecord,
    PartitionRegistration, ProducerIdsRecord, TopicRecord, ZkMigrationState,
};

/// `ConfigResource.Type`
pub const TOPIC_RESOURCE: i8 = 2;
pub const BROKER_RESOURCE: i8 = 4;

/// The feature that enables eligible leader replicas (KIP-966).
pub const ELR_FEATURE: &str = "eligible.leader.replicas.version";

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct MetadataImage {
    /// Feature levels above 0, keyed by feature name. Empty until the first controller has written
    /// the bootstrap records.
    pub features: SortedMap<String, i16>,
    pub brokers: SortedMap<BrokerId, BrokerRegistration>,
    pub controllers: SortedMap<BrokerId, ControllerRegistration>,
    pub topics: SortedMap<Arc<str>, TopicImage>,
    /// Dynamic defaults for all brokers, which override their `server.properties`.
    pub cluster_config: SortedMap<String, String>,
    /// Per-node dynamic configs, which override `cluster_config`. None of the inner maps is empty.
    pub broker_configs: SortedMap<BrokerId, SortedMap<String, String>>,
    pub next_producer_id: i64,
    pub zk_migration_state: ZkMigrationState,
    /// The records of an open transaction, which take effect at its end (KIP-868).
    transaction: Option<Vec<MetadataRecord>>,
    topic_names: SortedMap<Uuid, Arc<str>>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct TopicImage {
    pub id: Uuid,
    /// The partitions, indexed by partition number.
    pub partitions: Vec<PartitionRegistration>,
    /// The topic-level config overrides.
    pub config: SortedMap<String, String>,
}

/// The changes made by replayed records. Everything listed exists in the image, except deleted
/// topics and unregistered brokers.
#[derive(Clone, Debug, Default)]
pub struct MetadataDelta {
    /// Deleted topics. A new topic with the same name may exist in the image.
    pub deleted_topics: Vec<(Arc<str>, TopicImage)>,
    pub partitions: SortedSet<TopicPartition>,
    /// Topics that are new, or whose own or inherited config has changed.
    pub configs: SortedSet<Arc<str>>,
    pub brokers: SortedSet<BrokerId>,
    pub has_broker_configs: bool,
    pub has_features: bool,
}

impl MetadataDelta {
    pub fn is_empty(&self) -> bool {
        self.deleted_topics.is_empty()
            && self.partitions.is_empty()
            && self.configs.is_empty()
            && self.brokers.is_empty()
            && !self.has_broker_configs
            && !self.has_features
    }
}

impl TopicImage {
    pub fn partition(&self, number: i32) -> Option<&PartitionRegistration> {
        self.partitions.get(usize::try_from(number).ok()?)
    }
}

impl MetadataImage {
    pub fn topic_name(&self, id: Uuid) -> Option<&Arc<str>> {
        self.topic_names.get(&id)
    }

    pub fn partition(&self, name: &TopicPartition) -> Option<&PartitionRegistration> {
        self.topics.get(&name.topic)?.partition(name.partition)
    }

    /// All partitions, each with its topic name.
    pub fn partitions(&self) -> impl Iterator<Item = (&Arc<str>, &PartitionRegistration)> {
        let topics = self.topics.iter();
        topics.flat_map(|(name, topic)| {
            topic.partitions.iter().map(move |partition| (name, partition))
        })
    }

    /// See [`BrokerRegistration::is_active`].
    pub fn is_active(&self, broker: BrokerId) -> bool {
        self.brokers.get(&broker).is_some_and(BrokerRegistration::is_active)
    }

    pub fn is_elr_enabled(&self) -> bool {
        self.features.get(ELR_FEATURE).is_some_and(|level| *level > 0)
    }

    /// Resolves a dynamic config: the topic's value, then the node's, then the cluster default. The
    /// config must have the same name at all three levels.
    pub fn dynamic_config(&self, topic: &str, node: BrokerId, name: &str) -> Option<&str> {
        let of_topic = self.topics.get(topic).map(|topic| &topic.config);
        let configs = [of_topic, self.broker_configs.get(&node), Some(&self.cluster_config)];
        configs.into_iter().flatten().find_map(|config| config.get(name)).map(|value| value.trim())
    }

    /// A broker's dynamic configs, or the cluster-wide defaults if `broker` is `None`.
    pub fn broker_config(&self, broker: Option<BrokerId>) -> Option<&SortedMap<String, String>> {
        broker.map_or(Some(&self.cluster_config), |id| self.broker_configs.get(&id))
    }

    /// Applies the next record from the log. A record that refers to an unknown entity is skipped,
    /// as real brokers do after logging a fault. This can happen only if committed records were
    /// lost.
    pub fn replay(&mut self, record: &MetadataRecord, delta: &mut MetadataDelta) {
        match (record, &mut self.transaction) {
            (MetadataRecord::BeginTransaction(_), open) => *open = Some(Vec::new()),
            (MetadataRecord::EndTransaction(_), open) => {
                for record in open.take().into_iter().flatten() {
                    self.try_replay(&record, delta);
                }
            }
            (MetadataRecord::AbortTransaction(_), _) | (_, None) => {
                _ = self.try_replay(record, delta)
            }
            (_, Some(open)) => open.push(record.clone()),
        }
    }

    /// Applies a record immediately, even inside a transaction, because the active controller
    /// builds on its own transaction's records.
    pub fn replay_immediately(&mut self, record: &MetadataRecord) {
        self.try_replay(record, &mut MetadataDelta::default());
    }

    pub fn has_open_transaction(&self) -> bool {
        self.transaction.is_some()
    }

    fn try_replay(&mut self, record: &MetadataRecord, delta: &mut MetadataDelta) -> Option<()> {
        match record {
            MetadataRecord::RegisterBroker(broker) => {
                self.brokers.insert(broker.broker_id, broker.clone());
                delta.brokers.insert(broker.broker_id);
            }
            MetadataRecord::BrokerRegistrationChange(change) => {
                let broker = self.brokers.get_mut(&change.broker_id);
                let broker = broker.filter(|broker| broker.broker_epoch == change.broker_epoch)?;
                if change.fenced != 0 {
                    broker.fenced = change.fenced > 0;
                }
                broker.in_controlled_shutdown |= change.in_controlled_shutdown;
                delta.brokers.insert(change.broker_id);
            }
            MetadataRecord::UnregisterBroker(record) => {
                self.brokers.remove(&record.broker_id);
                delta.brokers.insert(record.broker_id);
            }
            MetadataRecord::UnregisterController(record) => {
                self.controllers.remove(&record.controller_id);
            }
            MetadataRecord::RegisterController(controller) => {
                self.controllers.insert(controller.controller_id, controller.clone());
            }
            MetadataRecord::Topic(TopicRecord { name, topic_id }) => {
                let name = Arc::<str>::from(name.as_str());
                self.remove_topic(&name, delta);
                if let Some(other) = self.topic_name(*topic_id).cloned() {
                    self.remove_topic(&other, delta);
                }
                self.topic_names.insert(*topic_id, name.clone());
                self.topics
                    .insert(name.clone(), TopicImage { id: *topic_id, ..Default::default() });
                delta.configs.insert(name);
            }
            MetadataRecord::RemoveTopic(topic) => {
                self.remove_topic(&self.topic_name(topic.topic_id)?.clone(), delta);
            }
            MetadataRecord::Partition(partition) => {
                let name = self.topic_names.get(&partition.topic_id)?;
                let partitions = &mut self.topics.get_mut(name)?.partitions;
                if usize::try_from(partition.partition_id) == Ok(partitions.len()) {
                    partitions.push(partition.clone());
                    let name = TopicPartition::new(name.clone(), partition.partition_id);
                    delta.partitions.insert(name);
                }
            }
            MetadataRecord::PartitionChange(change) => {
                let name = self.topic_names.get(&change.topic_id)?;
                let index = usize::try_from(change.partition_id).ok()?;
                self.topics.get_mut(name)?.partitions.get_mut(index)?.merge(change);
                delta.partitions.insert(TopicPartition::new(name.clone(), change.partition_id));
            }
            MetadataRecord::ClearElr(record) => self.clear_elr(&record.topic_name, delta),
            MetadataRecord::Config(ConfigRecord { resource_type, resource_name, name, value }) => {
                let config = match (*resource_type, resource_name.as_str()) {
                    (TOPIC_RESOURCE, topic) => {
                        delta.configs.insert(self.topics.get_key_value(topic)?.0.clone());
                        &mut self.topics.get_mut(topic)?.config
                    }
                    (BROKER_RESOURCE, broker) => {
                        delta.configs.extend(self.topics.keys().cloned());
                        delta.has_broker_configs = true;
                        if broker.is_empty() {
                            &mut self.cluster_config
                        } else {
                            self.broker_configs.entry(BrokerId(broker.parse().ok()?)).or_default()
                        }
                    }
                    _ => return None,
                };
                match value {
                    Some(value) => config.insert(name.clone(), value.clone()),
                    None => config.remove(name),
                };
                self.broker_configs.retain(|_, config| !config.is_empty());
            }
            MetadataRecord::FeatureLevel(feature) => {
                self.features.insert(feature.name.clone(), feature.feature_level);
                self.features.retain(|_, level| *level > 0);
                delta.has_features = true;
            }
            MetadataRecord::ProducerIds(block) => self.next_producer_id = block.next_producer_id,
            MetadataRecord::ZkMigrationState(record) => {
                self.zk_migration_state = match record.zk_migration_state {
                    1 => ZkMigrationState::Migration,
                    2 => ZkMigrationState::PreMigration,
                    3 => ZkMigrationState::PostMigration,
                    _ => ZkMigrationState::None,
                };
            }
            MetadataRecord::AbortTransaction(_) => self.transaction = None,
            MetadataRecord::BeginTransaction(_)
            | MetadataRecord::EndTransaction(_)
            | MetadataRecord::NoOp(_) => {}
        }
        Some(())
    }

    fn remove_topic(&mut self, name: &str, delta: &mut MetadataDelta) {
        let Some((name, topic)) = self.topics.remove_entry(name) else { return };
        self.topic_names.remove(&topic.id);
        delta.partitions.retain(|partition| partition.topic != name);
        delta.configs.remove(&name);
        delta.deleted_topics.push((name, topic));
    }

    fn clear_elr(&mut self, only: &str, delta: &mut MetadataDelta) {
        for (name, topic) in &mut self.topics {
            for partition in &mut topic.partitions {
                let has_elr = !partition.elr.is_empty() || !partition.last_known_elr.is_empty();
                if has_elr && (only.is_empty() || only == &**name) {
                    partition.elr = Vec::new();
                    partition.last_known_elr = Vec::new();
                    partition.partition_epoch += 1;
                    let name = TopicPartition::new(name.clone(), partition.partition_id);
                    delta.partitions.insert(name);
                }
            }
        }
    }

    /// The record values that recreate this image.
    pub fn snapshot(&self) -> Vec<Bytes> {
        let mut values = Vec::new();
        let is_elr_enabled = self.is_elr_enabled();
        let mut write = |record: MetadataRecord| values.push(record.encode(is_elr_enabled));
        for (name, level) in &self.features {
            write(MetadataRecord::feature_level(name, *level));
        }
        if self.zk_migration_state != ZkMigrationState::None {
            write(MetadataRecord::zk_migration_state(self.zk_migration_state));
        }
        for broker in self.brokers.values() {
            write(MetadataRecord::RegisterBroker(broker.clone()));
        }
        for controller in self.controllers.values() {
            write(MetadataRecord::RegisterController(controller.clone()));
        }
        for (name, topic) in &self.topics {
            write(MetadataRecord::Topic(TopicRecord {
                name: name.to_string(),
                topic_id: topic.id,
            }));
            for partition in &topic.partitions {
                write(MetadataRecord::Partition(partition.clone()));
            }
            for (key, value) in &topic.config {
                write(MetadataRecord::config(TOPIC_RESOURCE, name, key, Some(value)));
            }
        }
        for (key, value) in &self.cluster_config {
            write(MetadataRecord::config(BROKER_RESOURCE, "", key, Some(value)));
        }
        for (id, config) in &self.broker_configs {
            for (key, value) in config {
                write(MetadataRecord::config(BROKER_RESOURCE, &id.to_string(), key, Some(value)));
            }
        }
        if self.next_producer_id > 0 {
            write(MetadataRecord::ProducerIds(ProducerIdsRecord {
                broker_id: BrokerId::NONE,
                broker_epoch: BrokerEpoch::UNKNOWN,
                next_producer_id: self.next_producer_id,
            }));
        }
        values
    }

    /// A checksum that is equal for equal images. It covers every field, including any that a
    /// snapshot wrongly omits. The value is platform-dependent, so it is compared only within one
    /// run.
    pub fn checksum(&self) -> u32 {
        let mut hasher = BufferedCrc32c::default();
        self.hash(&mut hasher);
        hasher.finish() as u32
    }

    /// Replaces this image with the result of replaying these record values. Everything is marked
    /// as changed.
    pub fn load_snapshot(
        &mut self,
        values: &[Bytes],
        delta: &mut MetadataDelta,
    ) -> Result<(), Malformed> {
        let mut image = Self::default();
        let mut loaded = MetadataDelta::default();
        for value in values {
            image.replay(&MetadataRecord::decode(value)?, &mut loaded);
        }
        let old = std::mem::replace(self, image).topics.into_iter();
        loaded.deleted_topics = std::mem::take(&mut delta.deleted_topics);
        loaded.deleted_topics.extend(old.filter(|(_, old)| self.topic_name(old.id).is_none()));
        loaded.has_broker_configs = true;
        *delta = loaded;
        Ok(())
    }
}

/// Buffers its input and computes the checksum once at the end, because the per-call overhead
/// outweighs the cost of a field's few bytes.
#[derive(Default)]
struct BufferedCrc32c(Vec<u8>);

impl Hasher for BufferedCrc32c {
    fn write(&mut self, bytes: &[u8]) {
        self.0.extend_from_slice(bytes);
    }

    fn finish(&self) -> u64 {
        crc32c::crc32c(&self.0).into()
    }
}
