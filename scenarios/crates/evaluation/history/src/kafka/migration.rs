//! A cluster migrating from ZooKeeper to KRaft, which has both sources of [`super::metadata`].
//! KRaft owns the metadata while its log contains the copied metadata and a KRaft controller was
//! the last to claim `/controller`. Otherwise ZooKeeper owns it.

use std::collections::BTreeMap;
use std::sync::Arc;

use broker::migration_event::{DriverState, MigrationEvent};
use broker::zk::znode::{self, MigrationZnode, TopicPartitionState};
use bytes::Bytes;
use kafka_wire::id::{BrokerId, ControllerEpoch, Offset, TopicPartition};
use kraft::metadata::{MetadataImage, ZkMigrationState};
use locales::{Message, message};
use machine::{Duration, Instant, SortedMap, SortedSet};
use scenario::cluster_query::MigrationPhase;
use world::NodeId;

/// A migration driver that lags by more than this counts as blocked.
const WRITE_TIME_MAX: Duration = Duration::from_secs(3);

#[derive(Clone, Debug, Default)]
pub struct ObservedMigration {
    /// The data and version of each znode, keyed by its path under the chroot.
    pub znodes: BTreeMap<Arc<str>, (Bytes, i32)>,
    pub is_controller_ephemeral: bool,
    /// Whether `/controller` was last created by a KRaft controller.
    pub is_claimed: bool,
    /// Whether the offset in `/migration` has advanced since KRaft claimed `/controller`.
    pub is_dual_writing: bool,
    /// The offsets of the last committed record, and of the last one that was not a NoOp.
    pub committed: Offset,
    pub last_change: Offset,
    /// The offset and commit time of a record that `/migration` has not reached yet.
    pub unwritten: Option<(Offset, Instant)>,
    /// The brokers whose most recent process ran in ZooKeeper mode.
    pub zk_brokers: SortedSet<NodeId>,
    /// Brokers that have formatted a new disk in KRaft mode.
    pub formatted_brokers: SortedSet<NodeId>,
    /// Problems that migration drivers have reported since dual-write last started. A failure
    /// counts only if a fault can explain it.
    pub has_failed_event: bool,
    pub is_copy_unrecorded: bool,
    /// Whether `/migration` already held an offset when KRaft last took over from a ZooKeeper
    /// controller.
    pub has_skipped_copy: bool,
    /// The difference between the copied metadata and the znodes, determined before applying later
    /// records in the same commit.
    pub copy_difference: Option<Message>,
    /// The topics that KRaft deleted while some brokers were in ZooKeeper mode, each with the
    /// brokers that were fenced at that time.
    pub hybrid_deletions: SortedMap<Arc<str>, Vec<BrokerId>>,
    /// The number of times that all controller disks were wiped while ZooKeeper owned the metadata.
    pub replaced_quorums: u64,
    /// The partitions whose epoch jumped in a rollback to ZooKeeper.
    pub jumped_partitions: SortedSet<TopicPartition>,
    /// The brokers that have not restarted since the rollback to ZooKeeper.
    pub brokers_of_rollback: SortedSet<NodeId>,
}

impl ObservedMigration {
    fn data(&self, path: &str) -> &[u8] {
        self.znodes.get(path).map_or(&[], |(data, _)| data)
    }

    pub fn znode(&self) -> Option<MigrationZnode> {
        MigrationZnode::from_json(self.data(znode::MIGRATION))
    }

    /// The value of `/controller_epoch`.
    pub fn zk_epoch(&self) -> Option<ControllerEpoch> {
        znode::parse_controller_epoch(self.data(znode::CONTROLLER_EPOCH))
    }

    pub fn stored_state(&self, name: &TopicPartition) -> Option<TopicPartitionState> {
        TopicPartitionState::from_json(self.data(&znode::state_path(name)))
    }

    pub fn phase(&self, image: &MetadataImage) -> MigrationPhase {
        if !self.is_claimed {
            MigrationPhase::ZooKeeper
        } else if image.zk_migration_state == ZkMigrationState::PostMigration {
            MigrationPhase::Finalized
        } else if self.is_dual_writing {
            MigrationPhase::DualWrite
        } else {
            MigrationPhase::Copying
        }
    }

    /// The number of committed records after the offset stored in `/migration`.
    pub fn write_lag(&self) -> Option<u64> {
        u64::try_from(self.committed.0 - self.znode()?.kraft_metadata_offset).ok()
    }

    /// Whether ZooKeeper-mode brokers are missing metadata updates because KRaft has claimed
    /// `/controller` but dual-write is not working.
    pub fn neglects_zk_brokers(&self, now: Instant) -> bool {
        let is_blocked = self.unwritten.is_some_and(|(_, since)| since + WRITE_TIME_MAX < now);
        self.is_claimed
            && !self.zk_brokers.is_empty()
            && (is_blocked || self.has_failed_event || !self.is_dual_writing)
    }

    /// Applies a migration event. `was_faulted` indicates whether a fault recently affected the
    /// driver's access to ZooKeeper.
    pub(crate) fn on_event(&mut self, event: &MigrationEvent, was_faulted: bool) {
        match event {
            MigrationEvent::Failed(_) => self.has_failed_event |= was_faulted,
            MigrationEvent::CopyUnrecorded => self.is_copy_unrecorded = true,
            MigrationEvent::Transitioned(DriverState::DualWrite) => {
                self.has_failed_event = false;
                self.is_copy_unrecorded = false;
            }
            _ => {}
        }
    }

    pub(super) fn batch_committed(&mut self, last: Offset, now: Instant) {
        self.committed = last;
        self.unwritten.get_or_insert((last, now));
    }

    pub(super) fn znode_written(&mut self, path: &str, data: Bytes) {
        if path == znode::MIGRATION
            && let Some(now) = MigrationZnode::from_json(&data)
        {
            let offset = now.kraft_metadata_offset;
            self.is_dual_writing |= self
                .znode()
                .is_some_and(|was| was.is_copied() && was.kraft_metadata_offset != offset);
            self.unwritten.take_if(|(first, _)| first.0 <= offset);
        } else if path == znode::CONTROLLER {
            let was_claimed = self.is_claimed;
            self.is_claimed = znode::kraft_epoch_from_json(&data).is_some();
            self.is_dual_writing = false;
            if self.is_claimed && !was_claimed {
                self.has_skipped_copy = self.znode().is_some_and(|stored| {
                    stored.kraft_controller_id.is_some() && stored.is_copied()
                });
            }
        }

        let version = self.znodes.get(path).map_or(0, |(_, version)| version + 1);
        self.znodes.insert(path.into(), (data, version));
    }

    /// The first difference between the znodes and the KRaft metadata image.
    pub fn difference(&self, image: &MetadataImage) -> Option<Message> {
        let names = self.znodes.keys().filter_map(|path| path.strip_prefix("/brokers/topics/"));
        for name in names.filter(|name| !name.contains('/') && !image.topics.contains_key(*name)) {
            if !self.znodes.contains_key(&znode::delete_path(name)) {
                return Some(message!(
                    "differs-only-zookeeper",
                    "only ZooKeeper has the topic {name}"
                ));
            }
        }

        for (name, topic) in &image.topics {
            let json = self.data(&znode::topic_path(name));
            let replicas: SortedMap<_, _> = topic
                .partitions
                .iter()
                .map(|partition| (partition.partition_id, partition.replicas.clone()))
                .collect();
            let config = znode::config_from_json(self.data(&znode::config_path(name)));
            if znode::topic_id_from_json(json) != topic.id {
                return Some(message!("differs-only-kraft", "only KRaft has the topic {name}"));
            } else if znode::topic_from_json(json) != Some(replicas) {
                return Some(message!(
                    "differs-replicas",
                    "the replicas of {name} differ between ZooKeeper and KRaft"
                ));
            } else if config.unwrap_or_default() != topic.config {
                return Some(message!(
                    "differs-config",
                    "the config of {name} differs between ZooKeeper and KRaft"
                ));
            }
        }

        for (topic, partition) in image.partitions() {
            let name = TopicPartition::new(topic.clone(), partition.partition_id);
            let Some(stored) = self.stored_state(&name) else { continue };
            if stored.leader != partition.leader
                || stored.leader_epoch != partition.leader_epoch
                || stored.isr != partition.isr
            {
                return Some(message!(
                    "differs-leader",
                    "the leader or ISR of {name} differs between ZooKeeper and KRaft"
                ));
            }
        }

        let next_id =
            znode::next_producer_id_block_start(self.data(znode::LATEST_PRODUCER_ID_BLOCK));
        if next_id.unwrap_or(0) < image.next_producer_id {
            return Some(message!(
                "differs-producer-ids",
                "ZooKeeper lacks producer ids that KRaft has allocated"
            ));
        }
        None
    }
}
