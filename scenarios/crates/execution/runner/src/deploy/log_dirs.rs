//! Gives each log directory of a real Kafka node its own disk.

use cluster::Cluster;
use history::DiskDamage;
use world::{Fault, NodeId};

use super::Deployment;

impl Deployment {
    /// A node with only one directory keeps it on its root disk.
    pub(super) fn mount_log_dirs(&mut self, cluster: &Cluster) {
        for server in cluster.kafka_nodes() {
            let node = self.nodes[&server.name];
            let log_dirs = server.log_dirs();
            let all = log_dirs.all();
            if all.len() > 1 {
                // Sorted, because mounting a directory creates its parents.
                for directory in machine::SortedSet::from_iter(all) {
                    self.world.mount_disk(node, &directory);
                }
            }
            self.log_dirs.insert(node, log_dirs);
        }
    }

    /// Limits a fault to the disk of `directory`. Returns `None` if its node has no such directory.
    pub(crate) fn limit_to_directory(&self, fault: Fault, directory: &str) -> Option<Fault> {
        let all = self.log_dirs.get(&fault.node()?)?.all();
        let directory = all.iter().find(|known| *known == directory)?.clone();
        if all.len() == 1 {
            return Some(fault);
        }
        Some(match fault {
            Fault::Disk { node, fault } => Fault::DiskAt { node, directory, fault },
            Fault::Wipe { node } => Fault::WipeAt { node, directory },
            other => other,
        })
    }

    /// Called after one of a node's several disks has been wiped.
    pub(crate) fn log_dir_wiped(&mut self, node: NodeId, directory: &str) {
        if self.log_dirs[&node].metadata == directory {
            self.metadata_disk_wiped(node);
            self.history.metadata_damaged(node, DiskDamage::Wiped);
        }
        // Every directory has a copy of the broker id.
        if !self.world.files(node).any(|(path, _)| path.ends_with("/meta.properties")) {
            self.generated_ids.disk_wiped(self.world.name_of(node));
        }
    }

    /// Whether the disk with a ZooKeeper server's or a controller's log is stalled.
    pub(crate) fn has_stalled_metadata_disk(&self, node: NodeId) -> bool {
        let directory = self.log_dirs.get(&node).map_or("/", |dirs| dirs.metadata.as_str());
        self.world.has_stalled_disk_at(node, directory)
    }
}
