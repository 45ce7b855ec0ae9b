//! Computes the ZooKeeper writes for the difference between two metadata images
//! (`KRaftMigrationZkWriter`).

use std::collections::VecDeque;
use std::sync::Arc;

use kafka_wire::id::{BrokerId, ControllerEpoch, TopicPartition};
use kafka_wire::release::KafkaRelease;
use kraft::metadata::{MetadataImage, PartitionRegistration, TopicImage};
use machine::{SortedMap, SortedSet};
use zookeeper::wire::client::MultiOp;

use crate::config::ConfigResource;
use crate::event::Reassignment;
use crate::zk::requests::{create, create_sequential, delete, set_data};
use crate::zk::znode::{self, LATEST_PRODUCER_ID_BLOCK, TopicPartitionState};

pub enum WriteGroup {
    /// Writes that are sent together but are not atomic. Each checks the versions of
    /// `/controller_epoch` and `/migration`, and the last write also updates `/migration`.
    Fenced(Vec<MultiOp>),
    Unfenced(MultiOp),
}

pub struct KRaftMigrationZkWriter {
    pub groups: VecDeque<WriteGroup>,
    /// The controller epoch written to partition states. It is the quorum epoch, not the value in
    /// `/controller_epoch` (KAFKA-20488).
    pub epoch: ControllerEpoch,
    pub release: &'static KafkaRelease,
}

pub fn partition_state(
    partition: &PartitionRegistration,
    controller_epoch: ControllerEpoch,
) -> TopicPartitionState {
    TopicPartitionState {
        controller_epoch,
        leader: partition.leader,
        leader_epoch: partition.leader_epoch,
        isr: partition.isr.clone(),
    }
}

pub fn reassignment(partition: &PartitionRegistration) -> Option<Reassignment> {
    partition.is_reassigning().then(|| Reassignment {
        adding: partition.adding_replicas.clone(),
        removing: partition.removing_replicas.clone(),
    })
}

impl KRaftMigrationZkWriter {
    pub fn add_group(&mut self, writes: impl IntoIterator<Item = MultiOp>) {
        let writes = Vec::from_iter(writes);
        if !writes.is_empty() {
            self.groups.push_back(WriteGroup::Fenced(writes));
        }
    }

    /// The KRaft image is authoritative: a topic that is missing from it is deleted from ZooKeeper.
    pub fn add_difference(&mut self, stored: &MetadataImage, image: &MetadataImage) {
        for (name, topic) in &stored.topics {
            if image.topic_name(topic.id).is_none() {
                self.delete_topic(name, topic);
            }
        }
        for (name, topic) in &image.topics {
            let was = stored.topics.get(name).filter(|was| was.id == topic.id);
            match was {
                Some(was) if was == topic => continue,
                Some(was) => self.update_topic(name, was, topic),
                None => self.create_topic(name, topic),
            }
            self.write_config(
                &ConfigResource::Topic(name.to_string()),
                was.map(|topic| &topic.config),
                Some(&topic.config),
            );
        }
        let brokers: SortedSet<_> =
            stored.broker_configs.keys().chain(image.broker_configs.keys()).collect();
        for broker in brokers.into_iter().copied().map(Some).chain([None]) {
            let resource = broker.map_or(ConfigResource::Cluster, ConfigResource::Broker);
            self.write_config(&resource, stored.broker_config(broker), image.broker_config(broker));
        }
        let next = image.next_producer_id;
        let stored_next = stored.next_producer_id;
        if stored_next != next && stored_next != znode::producer_id_block(next).end {
            let block = znode::producer_id_block_json(BrokerId::NONE, next);
            self.add_group([set_data(LATEST_PRODUCER_ID_BLOCK, block, -1)]);
        }
    }

    fn delete_topic(&mut self, name: &Arc<str>, topic: &TopicImage) {
        let partitions = topic
            .partitions
            .iter()
            .map(|partition| TopicPartition::new(name.clone(), partition.partition_id));
        let paths = partitions.flat_map(|partition| {
            [znode::state_path(&partition), znode::partition_path(&partition)]
        });
        let own = [znode::partitions_path(name), znode::config_path(name), znode::topic_path(name)];
        self.add_group(paths.chain(own).map(delete));
    }

    fn create_topic(&mut self, name: &Arc<str>, topic: &TopicImage) {
        let own = [
            create(znode::topic_path(name), Some(self.topic_json(topic))),
            create(znode::config_path(name), Some(znode::config_json(&SortedMap::new()))),
        ];
        self.add_group(own.into_iter().chain(self.new_partitions(name, &topic.partitions)));
    }

    /// ZooKeeper stores neither directories nor partition epochs. Both are compared anyway, so a
    /// failover rewrites the partitions of all KRaft brokers.
    fn update_topic(&mut self, name: &Arc<str>, was: &TopicImage, topic: &TopicImage) {
        let pairs = || was.partitions.iter().zip(&topic.partitions);
        if self.topic_json(was) != self.topic_json(topic)
            || pairs().any(|(was, now)| was.directories != now.directories)
        {
            self.add_group([set_data(znode::topic_path(name), self.topic_json(topic), -1)]);
        }
        if was.partitions.len() < topic.partitions.len() {
            self.add_group(self.new_partitions(name, &topic.partitions[was.partitions.len()..]));
        }
        let epoch = self.epoch;
        self.add_group(pairs().filter(|(was, now)| was != now).map(|(_, now)| {
            let path = znode::state_path(&TopicPartition::new(name.clone(), now.partition_id));
            set_data(path, partition_state(now, epoch).to_json(), -1)
        }));
    }

    fn new_partitions(
        &self,
        topic: &Arc<str>,
        partitions: &[PartitionRegistration],
    ) -> Vec<MultiOp> {
        let mut writes = vec![create(znode::partitions_path(topic), None)];
        for partition in partitions {
            let name = TopicPartition::new(topic.clone(), partition.partition_id);
            let state = partition_state(partition, self.epoch).to_json();
            writes.push(create(znode::partition_path(&name), None));
            writes.push(create(znode::state_path(&name), Some(state)));
        }
        writes
    }

    fn topic_json(&self, topic: &TopicImage) -> Vec<u8> {
        let replicas = topic
            .partitions
            .iter()
            .map(|partition| (partition.partition_id, partition.replicas.clone()));
        let ongoing = topic
            .partitions
            .iter()
            .filter_map(|partition| Some((partition.partition_id, reassignment(partition)?)));
        znode::reassigning_topic_json(
            topic.id,
            &replicas.collect(),
            &ongoing.collect(),
            self.release,
        )
    }

    /// ZooKeeper-mode brokers learn of the new config only through the change notification.
    fn write_config(
        &mut self,
        resource: &ConfigResource,
        was: Option<&SortedMap<String, String>>,
        now: Option<&SortedMap<String, String>>,
    ) {
        let empty = &SortedMap::new();
        let now = now.unwrap_or(empty);
        if was.unwrap_or(empty) == now {
            return;
        }
        let path = znode::resource_config_path(resource);
        let json = znode::config_json(now);
        self.add_group([create(path.clone(), Some(json.clone())), set_data(path, json, -1)]);
        let notification =
            create_sequential(znode::config_change_prefix(), znode::config_change_json(resource));
        self.groups.push_back(WriteGroup::Unfenced(notification));
    }
}
