//! Read-only queries about a Kafka cluster, by name or id.

use std::ops::Range;

use broker::topic_names::{CONSUMER_OFFSETS, TRANSACTION_STATE, partition_for};
use kafka_client::Command;
use kafka_wire::id::{BrokerId, ControllerEpoch, LeaderEpoch, Offset, TopicPartition};
use machine::{Duration, Instant, SortedMap, SortedSet};
use scenario::cluster_query::GroupMetric;
use world::NodeId;

use super::DiskDamage;
use super::partition::{LostRange, ObservedPartition, ObservedReplica};
use super::readers::{ReadPartition, Reader, ReaderCounts};
use super::{
    BatchKey, BatchOutcome, BrokerKey, ClientKey, KafkaState, MetadataOwner, NodeRole,
    ObservedBroker, ObservedController, ObservedKafkaClient, PartitionKey, ReplicaKey,
};
use crate::waits::OUTAGE_MIN;

/// The expected output of `kafka-topics --describe`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicSummary {
    pub name: String,
    pub config: SortedMap<String, String>,
    pub partitions: Vec<PartitionSummary>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionSummary {
    pub number: i32,
    /// The leader, or [`BrokerId::NONE`] if there is none.
    pub leader: BrokerId,
    pub epoch: LeaderEpoch,
    /// The assigned replicas. The first is the preferred leader.
    pub replicas: Vec<BrokerId>,
    pub isr: Vec<BrokerId>,
}

/// How long a connected broker may take to apply a changed config.
const CONFIG_CHANGE_TIME: Duration = Duration::from_secs(30);

impl KafkaState {
    // -- metadata in ZooKeeper or the metadata log

    pub fn metadata_owner(&self) -> MetadataOwner {
        self.metadata_owned_since().1
    }

    /// The current metadata owner and the time at which it took over.
    pub fn metadata_owned_since(&self) -> (Instant, MetadataOwner) {
        self.owners.last().copied().unwrap_or((Instant::ZERO, MetadataOwner::ZooKeeper))
    }

    pub fn leader(&self, topic: &str, partition: i32) -> Option<BrokerId> {
        let state = self.find_partition(topic, partition)?.state.as_ref()?;
        Some(state.leader).filter(|leader| leader.is_some())
    }

    pub fn leader_epoch(&self, topic: &str, partition: i32) -> Option<LeaderEpoch> {
        Some(self.find_partition(topic, partition)?.state.as_ref()?.leader_epoch)
    }

    pub fn isr(&self, topic: &str, partition: i32) -> Vec<BrokerId> {
        let state =
            self.find_partition(topic, partition).and_then(|partition| partition.state.as_ref());
        state.map(|state| state.isr.clone()).unwrap_or_default()
    }

    /// The eligible leader replicas (KIP-966).
    pub fn elr(&self, topic: &str, partition: i32) -> Vec<BrokerId> {
        let partition = self.metadata.partition(&TopicPartition::new(topic, partition));
        partition.map(|partition| partition.elr.clone()).unwrap_or_default()
    }

    pub fn last_known_elr(&self, topic: &str, partition: i32) -> Vec<BrokerId> {
        let partition = self.metadata.partition(&TopicPartition::new(topic, partition));
        partition.map(|partition| partition.last_known_elr.clone()).unwrap_or_default()
    }

    pub fn replicas(&self, topic: &str, partition: i32) -> Vec<BrokerId> {
        let partition = self.find_partition(topic, partition);
        partition.map(|partition| partition.assigned_replicas.clone()).unwrap_or_default()
    }

    /// The `__consumer_offsets` partition whose leader coordinates `group`.
    pub fn offsets_partition(&self, group: &str) -> Option<&ObservedPartition> {
        let count = i32::try_from(self.topics.get(CONSUMER_OFFSETS)?.assignment.len()).ok()?;
        self.find_partition(CONSUMER_OFFSETS, partition_for(group, count))
    }

    /// The partition whose leader is the client's transaction coordinator.
    pub fn transaction_partition(
        &self,
        client: &ObservedKafkaClient,
    ) -> Option<&ObservedPartition> {
        Some(self.partition(self.transaction_state_partition(client.transactional_id.as_ref()?)?))
    }

    /// The `__transaction_state` partition that stores a transactional id.
    pub fn transaction_state_partition(&self, id: &str) -> Option<PartitionKey> {
        let count = self.topics.get(TRANSACTION_STATE)?.assignment.len();
        let count = i32::try_from(count).ok().filter(|count| *count > 0)?;
        self.find_partition_key(TRANSACTION_STATE, partition_for(id, count))
    }

    /// Whether this replica is no longer needed, because a reassignment is removing it or its topic
    /// is being deleted. As in Kafka, the leader stops waiting for the replica just before it
    /// leaves the ISR.
    pub fn is_being_removed(&self, partition: &ObservedPartition, broker: BrokerKey) -> bool {
        if self.topics_to_be_deleted.contains(&partition.name.topic) {
            return true;
        }
        let (Some(target), Some(state)) = (&partition.reassignment_target, &partition.state) else {
            return false;
        };
        let id = self.broker(broker).id;
        !target.contains(&id)
            && (!state.isr.contains(&id)
                || target.iter().all(|replica| state.isr.contains(replica)))
    }

    pub fn topic_exists(&self, topic: &str) -> bool {
        self.topics.get(topic).is_some_and(|topic| topic.exists)
    }

    pub fn controller(&self) -> Option<BrokerId> {
        match self.metadata_owner() {
            MetadataOwner::ZooKeeper => self.ephemerals.controller.map(|(id, _)| id),
            MetadataOwner::KRaft => Some(self.active_controller()?.id),
        }
    }

    pub fn controller_node(&self) -> Option<NodeId> {
        match self.metadata_owner() {
            MetadataOwner::ZooKeeper => self.node_of(self.controller()?),
            MetadataOwner::KRaft => Some(self.active_controller()?.node),
        }
    }

    /// The KRaft controller of the latest epoch with committed records, if it is still active.
    fn active_controller(&self) -> Option<&ObservedController> {
        self.controllers
            .iter()
            .find(|controller| controller.active_epoch == Some(self.controller_epoch()))
    }

    /// The controller epoch of `node`, if it believes that it is the controller.
    pub fn active_epoch_on(&self, node: NodeId) -> Option<ControllerEpoch> {
        match self.controllers.iter().find(|controller| controller.node == node) {
            Some(controller) => controller.active_epoch,
            None => self.broker_on(node)?.controller_epoch,
        }
    }

    pub fn controller_epoch(&self) -> ControllerEpoch {
        self.controller_epoch.unwrap_or_default()
    }

    /// Whether a broker is registered, both in its own view and in ZooKeeper.
    pub fn is_registered(&self, node: NodeId) -> bool {
        let broker = self.broker_on(node);
        broker
            .is_some_and(|broker| broker.broker_epoch.is_some() && self.is_id_registered(broker.id))
    }

    pub fn is_id_registered(&self, id: BrokerId) -> bool {
        self.registrations.current.contains(&id)
    }

    /// Whether a broker is fenced. In ZooKeeper mode, this means that it was registered but no
    /// longer is.
    pub fn is_fenced(&self, id: BrokerId) -> bool {
        self.registrations.racks.contains_key(&id) && !self.is_id_registered(id)
    }

    pub fn allows_unclean_election(&self, partition: &TopicPartition) -> bool {
        let configured = self.topic_config(&partition.topic, "unclean.leader.election.enable");
        let is_requested = self.unclean_requests.iter().any(|(_, command)| {
            matches!(&**command, Command::ElectLeaders { partitions, .. }
                if partitions.as_ref().is_none_or(|named| named.contains(partition)))
        });
        is_requested
            || configured.map_or(self.limits.unclean_leader_election, |value| value == "true")
    }

    pub fn min_insync_replicas(&self, topic: &str) -> usize {
        self.min_insync_replicas_or(topic, self.limits.min_insync_replicas.1)
    }

    /// Like [`Self::effective_min_isr`], but uses the lowest default if the brokers' defaults
    /// differ.
    pub fn lowest_min_isr(&self, partition: &ObservedPartition) -> usize {
        let (lowest, highest) = self.limits.min_insync_replicas;
        let configured = self.min_insync_replicas_or(&partition.name.topic, lowest.min(highest));
        self.cap_min_isr(configured, partition)
    }

    fn min_insync_replicas_or(&self, topic: &str, default: u32) -> usize {
        self.topic_config(topic, "min.insync.replicas")
            .or_else(|| Some(self.metadata.cluster_config.get("min.insync.replicas")?))
            .and_then(|value| value.parse().ok())
            .unwrap_or(default) as usize
    }

    /// The number of in-sync replicas that a partition needs for acks=all.
    pub fn effective_min_isr(&self, partition: &ObservedPartition) -> usize {
        self.cap_min_isr(self.min_insync_replicas(&partition.name.topic), partition)
    }

    fn cap_min_isr(&self, configured: usize, partition: &ObservedPartition) -> usize {
        if self.limits.is_min_isr_capped {
            configured.min(partition.assigned_replicas.len())
        } else {
            configured
        }
    }

    /// Whether records are flushed on all in-sync replicas before they are acknowledged with
    /// acks=all (`flush.messages=1`).
    pub fn flushes_every_batch(&self, topic: &str) -> bool {
        let configured = self.topic_config(topic, "flush.messages");
        self.limits.flushes_every_batch && configured.is_none_or(|value| value == "1")
    }

    /// The topic's `retention.ms`, or `None` if it is unlimited.
    pub fn retention(&self, topic: &str) -> Option<Duration> {
        let configured = self.topic_config(topic, "retention.ms");
        configured.map_or(self.limits.retention, |ms| ms.parse().ok().map(Duration::from_millis))
    }

    /// The topic's `retention.bytes`, or `None` if it is unlimited.
    pub fn retention_bytes(&self, topic: &str) -> Option<u64> {
        let configured = self.topic_config(topic, "retention.bytes");
        configured.map_or(self.limits.retention_bytes, |bytes| bytes.parse().ok())
    }

    /// Whether a broker must have learnt a topic's current config by now, either through ZooKeeper
    /// or from the metadata log.
    pub fn knows_topic_config(&self, broker: BrokerKey, topic: &str) -> bool {
        let Some(topic) = self.topics.get(topic) else { return true };
        let Some(changed_at) = topic.config_changed_at else { return true };
        let broker = self.broker(broker);
        if let Some(offset) = topic.config_offset {
            return broker.metadata_offset >= offset;
        }
        let Some(connected_at) = broker.zk_connected_at else { return false };
        self.now.duration_since(changed_at.max(connected_at)) > CONFIG_CHANGE_TIME
    }

    /// Whether a leader must have learnt of the replicas that raised its effective
    /// `min.insync.replicas`. In ZooKeeper mode, a reassignment starts a new leader epoch.
    pub fn knows_new_replicas(&self, at: ReplicaKey) -> bool {
        let Some((epoch, offset)) = self.partition(at.partition).min_isr_raised else {
            return true;
        };
        let broker = self.broker(at.broker);
        // During a migration, such a broker learns of replicas only from a later LeaderAndIsr.
        let is_in_zookeeper_mode =
            self.migration.as_ref().is_some_and(|it| it.zk_brokers.contains(&broker.node));
        self.replica(at).is_some_and(|leader| leader.epoch > epoch)
            || !is_in_zookeeper_mode
                && offset.is_some_and(|offset| broker.metadata_offset >= offset)
    }

    /// The number of committed or acknowledged records in a leaderless partition that no replica
    /// has any more. Other losses are detected when a leader is elected.
    pub(super) fn records_without_copy(&self, partition: &ObservedPartition) -> u64 {
        if partition.confirmed_leader.is_some() {
            return 0;
        }
        let gone = partition.acked_uncommitted().filter(|batch| {
            !self.unwiped_replicas(partition).any(|replica| replica.log.has_records(batch))
        });
        self.committed_without_copy(partition)
            + gone.map(|batch| u64::from(batch.count)).sum::<u64>()
    }

    fn unwiped_replicas<'p>(
        &self,
        partition: &'p ObservedPartition,
    ) -> impl Iterator<Item = &'p ObservedReplica> {
        let replicas = self.brokers.iter().zip(&partition.replicas);
        let unwiped =
            replicas.filter(|(broker, _)| broker.damage_to(&partition.name) != DiskDamage::Wiped);
        unwiped.map(|(_, replica)| replica)
    }

    /// The committed records that are lost whichever replica is elected: those that `leader` has
    /// lost and no intact disk has, and those that are on no disk at all.
    pub(super) fn lost_by_disks(
        &self,
        partition: &ObservedPartition,
        leader: BrokerKey,
    ) -> Vec<LostRange> {
        let end = partition.committed.end();
        let own = partition.replicas.get(leader.index()).and_then(|replica| replica.lost_range);
        let own = own
            .filter(|lost| lost.to >= end)
            .map(|lost| LostRange { from: lost.from.max(self.intact_end(partition)), ..lost });

        let logs = self.unwiped_replicas(partition).map(|replica| replica.log.end());
        let from = logs.max().unwrap_or_default();
        let last_copy =
            self.brokers.iter().zip(&partition.replicas).find_map(|(broker, replica)| {
                // A wiped disk shows in the replica only once its broker has started.
                let is_wiped = broker.damage_to(&partition.name) == DiskDamage::Wiped;
                let wiped = is_wiped.then_some(LostRange {
                    from,
                    to: replica.log.end(),
                    is_disk_corrupted: false,
                    is_disk_replaced: true,
                    still_in_isr: false,
                });
                wiped
                    .into_iter()
                    .chain(replica.lost_range)
                    .find(|lost| from < end && end <= lost.to)
            });
        own.into_iter().chain(last_copy.map(|lost| LostRange { from, ..lost })).collect()
    }

    /// The committed ones among [`Self::records_without_copy`].
    pub(super) fn committed_without_copy(&self, partition: &ObservedPartition) -> u64 {
        if partition.confirmed_leader.is_some() {
            return 0;
        }
        let longest = self.unwiped_replicas(partition).map(|replica| replica.log.end()).max();
        let kept = longest.unwrap_or_default().max(partition.deleted_before);
        u64::try_from(partition.committed.end().0 - kept.0).unwrap_or(0)
    }

    /// The number of committed or acknowledged records with no surviving replica, for each topic,
    /// including deleted topics. A topic may appear several times.
    pub fn losses_without_copy(&self) -> impl Iterator<Item = (&str, u64)> {
        // Once a deletion is requested, brokers are meant to drop their replicas.
        let is_requested = |topic: &str| self.topics_to_be_deleted.contains(topic);
        // A broker that has not heard of a deletion yet may still acknowledge records.
        let is_retired = |key| self.retired.by_topic_id.values().any(|retired| *retired == key);
        let kept = self.partition_keys().filter(move |key| !is_retired(*key));
        let kept = kept.map(|key| self.partition(key));
        let kept = kept.filter(move |of| !is_requested(&of.name.topic));
        let current = kept.map(|of| (&*of.name.topic, self.records_without_copy(of)));
        let requested = self.lost.before_requested_deletion.iter();
        let requested = requested.filter(move |(topic, _)| is_requested(topic));
        let deleted = self.lost.before_deletion.iter().chain(requested);
        let deleted = deleted.map(|(topic, lost)| (&**topic, *lost));
        current.chain(deleted).filter(|(_, lost)| *lost > 0)
    }

    /// Whether a topic's [`Self::losses_without_copy`] may include committed records.
    pub fn lacks_committed_records(&self, topic: &str) -> bool {
        let mut partitions = self.partitions.iter().filter(|of| *of.name.topic == *topic);
        partitions.any(|partition| self.committed_without_copy(partition) > 0)
            || self.lost.before_deletion.contains_key(topic)
            || self.lost.before_requested_deletion.contains_key(topic)
    }

    /// The brokers that have a partition's committed records while no other electable replica has
    /// them on an intact disk. An ISR member that is down does not count, because it may be the
    /// first to leave the ISR. A broker may be listed several times.
    pub fn last_copies(&self) -> impl Iterator<Item = BrokerKey> {
        self.active_partitions().flat_map(move |(_, partition)| {
            let is_complete = move |key: &BrokerKey| {
                self.broker(*key).damage_to(&partition.name) == DiskDamage::Undamaged
                    && partition.replica(*key).is_some_and(|replica| {
                        replica.lost_range.is_none()
                            && replica.log.end() >= partition.committed.end()
                    })
            };
            let running = partition.isr.iter().filter(|key| self.broker(**key).is_alive);
            let copies = Vec::from_iter(running.chain(&partition.elr).copied().filter(is_complete));
            let has_records = partition.committed.end() > partition.deleted_before;
            let electable = partition.isr.iter().chain(&partition.elr).copied();
            electable.filter(move |key| has_records && copies.iter().all(|other| other == key))
        })
    }

    /// Whether a fault has destroyed records of a topic on any disk.
    pub fn has_damaged_replica(&self, topic: &str) -> bool {
        self.partitions.iter().filter(|of| *of.name.topic == *topic).any(|partition| {
            self.brokers.iter().zip(&partition.replicas).any(|(broker, replica)| {
                let is_wiped = broker.damage_to(&partition.name) == DiskDamage::Wiped;
                replica.lost_range.is_some() || is_wiped && replica.exists
            })
        })
    }

    /// Whether every replica with a partition's last committed or acknowledged record is on a disk
    /// that lost power or was corrupted. What survived is only known once one of these brokers
    /// recovers its logs.
    pub fn may_have_lost_records(&self, partition: &ObservedPartition) -> bool {
        let acked = partition.acked_uncommitted().map(|batch| batch.next_offset());
        let mut ends = acked.last().into_iter().chain([partition.committed.end()]);
        ends.any(|end| self.has_only_damaged_copies(partition, end))
    }

    /// The end of the longest log whose committed records are certain to be on its disk.
    pub fn intact_end(&self, partition: &ObservedPartition) -> Offset {
        let is_flushed = self.flushes_every_batch(&partition.name.topic);
        let harmless = if is_flushed { DiskDamage::PowerLoss } else { DiskDamage::Undamaged };
        let replicas = self.brokers.iter().zip(&partition.replicas);
        let intact = replicas.filter(|(broker, _)| broker.damage_to(&partition.name) <= harmless);
        intact.map(|(_, replica)| replica.log.end()).max().unwrap_or_default()
    }

    fn has_only_damaged_copies(&self, partition: &ObservedPartition, end: Offset) -> bool {
        let replicas = self.brokers.iter().zip(&partition.replicas);
        let complete = replicas.filter(|(_, replica)| replica.log.end() >= end);
        let damages = complete.map(|(broker, _)| match broker.damage_to(&partition.name) {
            DiskDamage::Corrupted if broker.is_alive && !partition.may_be_corrupt => {
                DiskDamage::Undamaged
            }
            DiskDamage::Undamaged
                if broker.has_unchecked_corruption && partition.may_be_corrupt =>
            {
                DiskDamage::Corrupted
            }
            damage => damage,
        });
        end > partition.deleted_before
            && matches!(damages.min(), Some(DiskDamage::PowerLoss | DiskDamage::Corrupted))
    }

    /// Whether a topic's older records may exist only in remote storage (KIP-405).
    pub fn is_tiered(&self, topic: &str) -> bool {
        let value = self.topic_config(topic, "remote.storage.enable");
        value.is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    /// Whether the offsets topic is compacted and was never deleted.
    pub fn are_offsets_durable(&self) -> bool {
        self.topics.get(CONSUMER_OFFSETS).is_some_and(|topic| topic.deletions == 0)
            && self.topic_config(CONSUMER_OFFSETS, "cleanup.policy") == Some("compact")
    }

    pub fn topic_config(&self, topic: &str, key: &str) -> Option<&str> {
        self.topics.get(topic)?.config.as_ref()?.get(key).map(|value| value.trim())
    }

    pub fn describe_topics(&self) -> Vec<TopicSummary> {
        let existing = self.topics.iter().filter(|(_, topic)| topic.exists);
        let summaries = existing.map(|(name, topic)| TopicSummary {
            name: name.to_string(),
            config: topic.config.clone().unwrap_or_default(),
            partitions: topic
                .assignment
                .iter()
                .map(|(&number, replicas)| PartitionSummary {
                    number,
                    leader: self.leader(name, number).unwrap_or(BrokerId::NONE),
                    epoch: self.leader_epoch(name, number).unwrap_or(LeaderEpoch::UNKNOWN),
                    replicas: replicas.clone(),
                    isr: self.isr(name, number),
                })
                .collect(),
        });
        summaries.collect()
    }

    // -- logs of confirmed leaders

    /// Whether a client's process may have used a deleted topic with this name. Brokers that have
    /// not learnt of a deletion keep serving the topic.
    pub fn may_know_deleted_topic(&self, client: &ObservedKafkaClient, topic: &str) -> bool {
        let deleted_at = self.topics.get(topic).and_then(|topic| topic.deleted_at);
        let mut retired = self.retired.replicas.keys().map(|(_, key)| self.partition(*key));
        deleted_at.is_some_and(|at| client.started_at < at + self.limits.max_failover_time())
            || retired.any(|partition| *partition.name.topic == *topic)
    }

    /// The partitions that a transactional id's open transaction depends on: those it writes to,
    /// and its `__transaction_state` partition.
    pub fn partitions_of_transaction(&self, id: &str) -> Vec<PartitionKey> {
        let stored = self.transactions.partitions.get(id).into_iter().flatten().copied();
        stored.chain(self.transaction_state_partition(id)).collect()
    }

    pub fn high_watermark(&self, topic: &str, partition: i32) -> Option<Offset> {
        Some(self.find_partition(topic, partition)?.leader_replica()?.high_watermark)
    }

    pub fn log_end(&self, topic: &str, partition: i32) -> Option<Offset> {
        Some(self.find_partition(topic, partition)?.leader_replica()?.log.end())
    }

    // -- consumer groups and standalone consumers

    pub fn group_metric(&self, group: &str, metric: GroupMetric) -> Option<u64> {
        if metric != GroupMetric::Skipped {
            return self.groups.metric(group, metric, &self.partitions);
        }
        let readers =
            self.readers.iter().filter(|reader| reader.is_group && *reader.name == *group);
        Some(readers.map(|reader| self.skipped_records(reader)).sum())
    }

    /// The number of committed offsets beyond the highest positions that the reader has reached.
    pub fn reader_lag(&self, reader: &Reader) -> i64 {
        let mut lag = 0;
        for key in self.partitions_of(reader) {
            let reached = reader.partition(key).map_or(0, |partition| partition.reached.0);
            lag += (self.partition(key).committed.end().0 - reached).max(0);
        }
        lag
    }

    pub fn reader_counts(&self, reader: &Reader) -> ReaderCounts {
        let mut counts =
            ReaderCounts { skipped: self.skipped_records(reader), ..ReaderCounts::default() };
        let untouched = ReadPartition::default();
        for key in self.partitions_of(reader) {
            let accounting = reader.partition(key).unwrap_or(&untouched);
            let records = |offsets: &Range<Offset>| {
                self.committed_records(
                    reader,
                    key,
                    offsets.start.max(accounting.start)..offsets.end,
                )
            };

            let end = self.partition(key).committed.end();
            let compacted: u64 = accounting.compacted.0.iter().map(records).sum();
            counts.committed += records(&(accounting.start..end)) - compacted;
            counts.read += accounting.passed.0.iter().map(records).sum::<u64>() - compacted;
            counts.read += self.records_read_before_loss(reader, key);
            counts.unread += records(&(accounting.reached..end));
            if reader.partition(key).is_none() {
                counts.unnoticed += records(&(accounting.reached..end));
            }
        }
        counts
    }

    /// The number of records that a producer sent with acks=0 more than a second before `now` and
    /// that are neither committed nor on the leader.
    pub fn never_arrived(&self, client: &ObservedKafkaClient, now: Instant) -> u64 {
        let mut missing = 0;
        for (key, batches) in client.unanswered_batches() {
            let partition = self.partition(key);
            let logs = partition.leader_replica().map(|replica| &replica.log).into_iter();
            let stored: SortedSet<u32> = logs
                .chain([&partition.committed])
                .flat_map(|log| log.from_index(0))
                .map(|batch| batch.crc)
                .collect();
            for batch in batches {
                if batch.sent_at + OUTAGE_MIN < now && !stored.contains(&batch.crc) {
                    missing += u64::from(batch.records);
                }
            }
        }
        missing
    }

    /// The partitions whose leaders lack the last batch that a running producer sent with acks=0
    /// since `since`. Batches sent in the last second are ignored.
    pub fn partitions_losing_records(
        &self,
        client: &ObservedKafkaClient,
        since: Instant,
        now: Instant,
    ) -> Vec<PartitionKey> {
        let mut losing = Vec::new();
        for (key, batches) in client.unanswered_batches() {
            if let Some(last) = batches.iter().rfind(|batch| batch.sent_at + OUTAGE_MIN < now)
                && last.sent_at >= since
                && let Some(leader) = self.partition(key).leader_replica()
                && !leader.log.from_index(0).iter().rev().any(|batch| batch.crc == last.crc)
            {
                losing.push(key);
            }
        }
        losing
    }

    fn skipped_records(&self, reader: &Reader) -> u64 {
        let mut skipped = 0;
        for key in self.partitions_of(reader) {
            let Some(accounting) = reader.partition(key) else { continue };
            for gap in accounting.passed.gaps(accounting.start..accounting.reached) {
                skipped += self.committed_records(reader, key, gap);
            }
            skipped -= self.records_read_before_loss(reader, key);
        }
        skipped
    }

    /// The records that a reader received, and later moved past after they were lost and came back.
    fn records_read_before_loss(&self, reader: &Reader, key: PartitionKey) -> u64 {
        let Some(accounting) = reader.partition(key) else { return 0 };
        let mut records = 0;
        for batch in self.partition(key).reappeared_batches() {
            if accounting.read_before_loss.contains(&(batch.base_offset, batch.crc)) {
                let from = batch.base_offset.max(accounting.start);
                for gap in accounting.passed.gaps(from..batch.next_offset().min(accounting.reached))
                {
                    records += self.committed_records(reader, key, gap);
                }
            }
        }
        records
    }

    /// The ranges of committed records that a reader skipped, excluding records removed by
    /// retention or compaction.
    pub fn skipped_retained_records(&self, reader: &Reader) -> Vec<(PartitionKey, Range<Offset>)> {
        let mut skipped = Vec::new();
        for key in self.partitions_of(reader) {
            let Some(accounting) = reader.partition(key) else { continue };
            let partition = self.partition(key);
            let retained_from = partition.deleted_before.max(partition.cleaned_before);
            for gap in accounting.passed.gaps(retained_from..accounting.reached) {
                if self.committed_records(reader, key, gap.clone()) > 0 {
                    skipped.push((key, gap));
                }
            }
        }
        skipped
    }

    /// The existing partitions that a reader should read.
    pub(super) fn partitions_of(&self, reader: &Reader) -> Vec<PartitionKey> {
        let topic = self.topics.get(&reader.topic);
        let numbers = topic.into_iter().flat_map(|topic| topic.assignment.keys());
        let only = reader.only_partitions.as_ref();
        let numbers = numbers.filter(|number| only.is_none_or(|only| only.contains(number)));
        numbers.filter_map(|number| self.find_partition_key(&reader.topic, *number)).collect()
    }

    /// The number of committed records in `offsets` that a reader should receive.
    pub(super) fn committed_records(
        &self,
        reader: &Reader,
        key: PartitionKey,
        offsets: Range<Offset>,
    ) -> u64 {
        let partition = self.partition(key);
        let batches = partition.committed.from_index(partition.committed.index_of(offsets.start));
        let mut records = 0;
        for batch in batches.iter().take_while(|batch| batch.base_offset < offsets.end) {
            let batch_key = BatchKey { partition: key, base: batch.base_offset, crc: batch.crc };
            let outcome = self.transactions.outcome(batch_key, partition);
            let is_visible = match outcome {
                BatchOutcome::Committed => true,
                BatchOutcome::Open | BatchOutcome::Aborted => !reader.reads_committed,
                BatchOutcome::Marker => false,
            };
            let from = batch.base_offset.max(offsets.start);
            let to = batch.next_offset().min(offsets.end);
            if is_visible && from < to {
                records += to.0.abs_diff(from.0);
            }
        }
        records
    }

    // -- nodes and partitions

    pub fn replica_on(
        &self,
        node: NodeId,
        topic: &str,
        partition: i32,
    ) -> Option<&ObservedReplica> {
        let NodeRole::Broker(key) = self.role_of(node) else { return None };
        self.find_partition(topic, partition)?.replica(key)
    }

    pub fn broker_on(&self, node: NodeId) -> Option<&ObservedBroker> {
        let NodeRole::Broker(key) = self.role_of(node) else { return None };
        Some(self.broker(key))
    }

    pub fn client_on(&self, node: NodeId) -> Option<&ObservedKafkaClient> {
        let NodeRole::Client(key) = self.role_of(node) else { return None };
        Some(self.client(key))
    }

    /// All clients with their keys.
    pub fn keyed_clients(&self) -> impl Iterator<Item = (ClientKey, &ObservedKafkaClient)> {
        (0..).map(ClientKey).zip(&self.clients)
    }

    pub fn node_of(&self, id: BrokerId) -> Option<NodeId> {
        let broker = self.broker_by_id(id).map(|key| self.broker(key).node);
        broker
            .or_else(|| Some(self.controllers.iter().find(|controller| controller.id == id)?.node))
    }

    pub fn find_partition(&self, topic: &str, partition: i32) -> Option<&ObservedPartition> {
        Some(self.partition(self.find_partition_key(topic, partition)?))
    }

    pub fn find_partition_key(&self, topic: &str, partition: i32) -> Option<PartitionKey> {
        self.partition_lookup.keys.get_by_name(topic, partition).copied()
    }
}
