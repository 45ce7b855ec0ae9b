//! Reads Kafka's metadata from ZooKeeper and converts it to metadata records
//! (`ZkMigrationClient.readAllMetadata`).

use std::collections::BTreeMap;
use std::sync::Arc;

use kafka_wire::id::{BrokerEpoch, BrokerId, TopicPartition, Uuid};
use kraft::metadata::{
    BROKER_RESOURCE, MetadataImage, MetadataRecord, PartitionRegistration, ProducerIdsRecord,
    TOPIC_RESOURCE, TopicRecord,
};
use machine::{SortedMap, SortedSet};
use zookeeper::wire::client::Request;

use crate::zk::ZkReply;
use crate::zk::requests::{children, data_and_stat, get_children, get_data};
use crate::zk::znode::{
    self, BROKER_CONFIGS, BROKER_IDS, DELETE_TOPICS, LATEST_PRODUCER_ID_BLOCK, TOPICS,
    TopicPartitionState,
};

/// The ZooKeeper replies received so far, keyed by path.
#[derive(Default)]
pub struct ZkMetadata(BTreeMap<Arc<str>, ZkReply>);

impl ZkMetadata {
    /// The next reads to issue, with their paths, given the replies so far. Empty once all metadata
    /// has been read.
    pub fn next_reads(&self) -> Vec<(Arc<str>, Request)> {
        let mut paths = vec![LATEST_PRODUCER_ID_BLOCK.into()];
        for broker in self.children(BROKER_CONFIGS) {
            paths.push(format!("{BROKER_CONFIGS}/{broker}").into());
        }
        for topic in self.children(TOPICS) {
            paths.extend([znode::topic_path(&topic), znode::config_path(&topic)]);
            let numbers = self.assignment(&topic).into_keys();
            paths.extend(
                numbers
                    .map(|number| znode::state_path(&TopicPartition::new(topic.clone(), number))),
            );
        }
        let lists = [BROKER_IDS, TOPICS, DELETE_TOPICS, BROKER_CONFIGS]
            .map(|path| (path.into(), get_children(path, false)));
        let reads =
            paths.into_iter().map(|path| (path.clone(), get_data(path, false))).chain(lists);
        reads.filter(|(path, _)| !self.0.contains_key(path)).collect()
    }

    pub fn add(&mut self, paths: Vec<Arc<str>>, replies: Vec<ZkReply>) {
        self.0.extend(paths.into_iter().zip(replies));
    }

    pub fn children(&self, path: &str) -> Vec<Arc<str>> {
        self.0.get(path).map(children).unwrap_or_default()
    }

    fn data(&self, path: &str) -> &[u8] {
        self.0.get(path).and_then(data_and_stat).map_or(&[], |(data, _)| data)
    }

    fn assignment(&self, topic: &str) -> SortedMap<i32, Vec<BrokerId>> {
        znode::topic_from_json(self.data(&znode::topic_path(topic))).unwrap_or_default()
    }

    fn remaining_topics(&self) -> impl Iterator<Item = Arc<str>> + use<> {
        let deleted = self.children(DELETE_TOPICS);
        self.children(TOPICS).into_iter().filter(move |topic| !deleted.contains(topic))
    }

    /// The brokers that are registered or appear in a replica assignment, including any that were
    /// permanently removed.
    pub fn brokers(&self) -> SortedSet<BrokerId> {
        let registered = self.children(BROKER_IDS).into_iter().filter_map(|id| id.parse().ok());
        let replicas = self
            .remaining_topics()
            .flat_map(|topic| self.assignment(&topic).into_values().flatten());
        registered.map(BrokerId).chain(replicas).collect()
    }

    /// The records to migrate, in groups that must not be split. Topics that are being deleted are
    /// omitted.
    pub fn records(&self) -> Vec<Vec<MetadataRecord>> {
        let topics = self.remaining_topics().map(|topic| self.topic_records(&topic));
        topics.chain([self.cluster_records()]).collect()
    }

    /// The metadata stored in ZooKeeper as an image. Includes topics that are being deleted, but
    /// not partitions without a state znode.
    pub fn image(&self) -> MetadataImage {
        let mut image = MetadataImage::default();
        self.cluster_records().iter().for_each(|record| image.replay_immediately(record));
        for topic in self.children(TOPICS) {
            for record in self.topic_records(&topic) {
                match &record {
                    MetadataRecord::Partition(partition_record)
                        if self.state(&topic, partition_record.partition_id).is_none() => {}
                    _ => image.replay_immediately(&record),
                }
            }
        }
        image
    }

    /// A partition's state and the version of its state znode.
    fn state(&self, topic: &str, number: i32) -> Option<(TopicPartitionState, i32)> {
        let path = znode::state_path(&TopicPartition::new(topic, number));
        let (json, stat) = data_and_stat(self.0.get(&path)?)?;
        Some((TopicPartitionState::from_json(json)?, stat.version))
    }

    /// `ZkTopicMigrationClient.iterateTopics`
    fn topic_records(&self, topic: &str) -> Vec<MetadataRecord> {
        let json = self.data(&znode::topic_path(topic));
        let topic_id = znode::topic_id_from_json(json);
        let mut reassignments = znode::reassignments_from_json(json);
        let mut records =
            vec![MetadataRecord::Topic(TopicRecord { name: topic.to_owned(), topic_id })];
        records.extend(self.config_records(&znode::config_path(topic), TOPIC_RESOURCE, topic));
        for (partition_id, replicas) in self.assignment(topic) {
            let reassignment = reassignments.remove(&partition_id).unwrap_or_default();
            let mut partition = PartitionRegistration {
                partition_id,
                topic_id,
                leader: replicas.first().copied().unwrap_or(BrokerId::NONE),
                isr: replicas.clone(),
                directories: vec![Uuid::ZERO; replicas.len()],
                replicas,
                adding_replicas: reassignment.adding,
                removing_replicas: reassignment.removing,
                ..PartitionRegistration::default()
            };
            if let Some((state, version)) = self.state(topic, partition_id) {
                partition.leader = state.leader;
                partition.leader_epoch = state.leader_epoch;
                partition.isr = state.isr;
                partition.partition_epoch = version;
            }
            records.push(MetadataRecord::Partition(partition));
        }
        records
    }

    fn cluster_records(&self) -> Vec<MetadataRecord> {
        let mut records = Vec::new();
        for broker in self.children(BROKER_CONFIGS) {
            let name = broker.trim_start_matches("<default>");
            records.extend(self.config_records(
                &format!("{BROKER_CONFIGS}/{broker}"),
                BROKER_RESOURCE,
                name,
            ));
        }
        if let Some(next_producer_id) =
            znode::next_producer_id_block_start(self.data(LATEST_PRODUCER_ID_BLOCK))
        {
            records.push(MetadataRecord::ProducerIds(ProducerIdsRecord {
                broker_id: BrokerId::NONE,
                broker_epoch: BrokerEpoch::UNKNOWN,
                next_producer_id,
            }));
        }
        records
    }

    fn config_records(&self, path: &str, resource_type: i8, name: &str) -> Vec<MetadataRecord> {
        let config = znode::config_from_json(self.data(path)).unwrap_or_default();
        config
            .iter()
            .map(|(key, value)| MetadataRecord::config(resource_type, name, key, Some(value)))
            .collect()
    }
}
