//! The partitions on this broker, by name and by index.

use kafka_wire::error;
use kafka_wire::id::TopicPartition;
use kafka_wire::partition_map::PartitionMap;

use super::partition::Partition;
use super::replication_quota_manager::ReplicationQuotaManager;
use crate::log::{Log, LogManager};
use crate::metadata_cache::MetadataCache;

/// The index of a partition on this broker. Sessions, fetchers and delayed requests use it to find
/// the partition without comparing names. Indexes of deleted partitions are not reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct PartitionIndex(u32);

impl PartitionIndex {
    pub const FIRST: Self = Self(0);

    pub fn as_usize(self) -> usize {
        self.0 as usize
    }

    pub fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

#[derive(Debug, Default)]
pub(super) struct HostedPartitions {
    partitions: Vec<Option<Box<Partition>>>,
    index_by_name: PartitionMap<PartitionIndex>,
}

impl HostedPartitions {
    pub fn index_of(&self, topic: &str, partition: i32) -> Option<PartitionIndex> {
        self.index_by_name.get_by_name(topic, partition).copied()
    }

    /// Builds a partition name that shares the topic name's allocation with other partitions.
    pub fn topic_partition(&self, topic: &str, partition: i32) -> TopicPartition {
        self.index_by_name.topic_partition(topic, partition)
    }

    pub fn get(&self, index: PartitionIndex) -> Option<&Partition> {
        self.partitions.get(index.as_usize())?.as_deref()
    }

    pub fn get_mut(&mut self, index: PartitionIndex) -> Option<&mut Partition> {
        self.partitions.get_mut(index.as_usize())?.as_deref_mut()
    }

    pub fn insert(&mut self, partition: Partition) -> PartitionIndex {
        let count =
            u32::try_from(self.partitions.len()).expect("a broker has fewer than 2^32 partitions");
        self.index_by_name.insert(&partition.id, PartitionIndex(count));
        self.partitions.push(Some(Box::new(partition)));
        PartitionIndex(count)
    }

    pub fn remove(&mut self, index: PartitionIndex) {
        if let Some(partition) = self.partitions[index.as_usize()].take() {
            self.index_by_name.remove(&partition.id);
        }
    }

    /// The first partition with at least this index.
    pub fn next_from(&self, from: PartitionIndex) -> Option<PartitionIndex> {
        let rest = self.partitions.get(from.as_usize()..)?;
        let skipped = rest.iter().position(Option::is_some)?;
        Some(PartitionIndex(from.0 + u32::try_from(skipped).ok()?))
    }

    pub fn indexes_of_topic(&self, topic: &str) -> Vec<PartitionIndex> {
        self.index_by_name.topic_values(topic).copied().collect()
    }

    /// All partitions, sorted by name.
    pub fn iter(&self) -> impl Iterator<Item = &Partition> {
        self.index_by_name.values().filter_map(|index| self.get(*index))
    }
}

/// A read-only view of this broker's partitions and their logs.
#[derive(Clone, Copy)]
pub(super) struct LocalReplicas<'a> {
    pub partitions: &'a HostedPartitions,
    pub log_manager: &'a LogManager,
    pub metadata: &'a MetadataCache,
    pub leader_quota: &'a ReplicationQuotaManager,
    pub log_dir_offline: bool,
}

impl<'a> LocalReplicas<'a> {
    /// A partition with its log (`ReplicaManager.getPartitionOrException`). Returns the error code
    /// if this broker does not host it.
    pub fn find(
        &self,
        index: Option<PartitionIndex>,
        topic: &str,
        number: i32,
    ) -> Result<(&'a Partition, &'a Log), i16> {
        let Some(partition) = index.and_then(|index| self.partitions.get(index)) else {
            return Err(match self.metadata.partition_metadata(topic, number) {
                Some(_) => error::NOT_LEADER_OR_FOLLOWER,
                None => error::UNKNOWN_TOPIC_OR_PARTITION,
            });
        };
        if self.log_dir_offline {
            return Err(error::KAFKA_STORAGE_ERROR);
        }
        Ok((partition, self.log_manager.log(partition.log)))
    }
}
