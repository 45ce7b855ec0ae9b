//! Tracks the replicas of a real broker whose log directories can fail separately.

use kafka_wire::id::TopicPartition;
use world::NodeId;

use super::state_change::DiskDamage;
use super::{KafkaState, NodeRole};

#[derive(Clone, Debug, Default)]
pub(super) struct ReplicaLocation {
    pub directory: String,
    /// The damage since the replica was last loaded, besides that to all disks of its broker.
    pub damage: DiskDamage,
    /// Whether the starting process has left the replica's files on the disk without loading them.
    pub is_skipped: bool,
}

impl KafkaState {
    pub(crate) fn replica_located(
        &mut self,
        node: NodeId,
        name: &TopicPartition,
        directory: &str,
        is_skipped: bool,
    ) {
        let NodeRole::Broker(by) = self.role_of(node) else { return };
        let location = self.brokers[by.index()].locations.entry(name.clone()).or_default();
        location.directory = directory.to_owned();
        location.is_skipped = is_skipped;

        // A copy in another directory has its own segment boundaries.
        let at = self.replica_key(by, name);
        if self.replica(at).is_some() {
            self.replica_mut(at).segments.clear();
        }
    }

    /// The directory's replicas lose their roles, but keep their logs.
    pub(crate) fn log_dir_failed(&mut self, node: NodeId, directory: &str) {
        let NodeRole::Broker(by) = self.role_of(node) else { return };
        let broker = &mut self.brokers[by.index()];
        broker.offline_log_dirs.insert(directory.to_owned());
        self.topology_version += 1;
        for partition in &mut self.partitions {
            if broker.log_dir_of(&partition.name) == directory {
                partition.broker_exited(by);
            }
        }
    }

    pub(crate) fn log_dir_wiped(&mut self, node: NodeId, directory: &str) {
        let NodeRole::Broker(by) = self.role_of(node) else { return };
        for location in self.brokers[by.index()].locations.values_mut() {
            if location.directory == directory {
                location.damage = DiskDamage::Wiped;
            }
        }
    }
}
