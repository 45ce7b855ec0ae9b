//! Known issues in the ZooKeeper-to-KRaft migration, detected from the migration's history alone.

use history::kafka::{KafkaState, ObservedMigration};
use kafka_wire::id::{BrokerId, TopicPartition, Uuid};
use scenario::cluster_query::MigrationPhase;
use scenario::known_issue::KnownIssue;
use world::NodeId;

use crate::anomaly::Anomaly;

pub(super) fn explain(anomaly: &Anomaly, kafka: &KafkaState) -> Option<KnownIssue> {
    let migration = kafka.migration.as_deref()?;
    match anomaly {
        Anomaly::CopyDiffers if migration.has_skipped_copy => Some(KnownIssue::StaleMigrationZnode),
        Anomaly::CopyAborted => Some(KnownIssue::CopyAborted),
        Anomaly::FinalizedEarly | Anomaly::DualWriteBehind => stopped_driver(migration, kafka),
        Anomaly::RollbackDiffers if migration.unwritten.is_some() || migration.has_failed_event => {
            Some(KnownIssue::RollbackLosesChanges)
        }
        Anomaly::NotServing(node) | Anomaly::NotRegistered(node) | Anomaly::NotInIsr(node, _)
            if migration.formatted_brokers.contains(node)
                && migration.zk_brokers.contains(node)
                && kafka.broker_on(*node)?.startup_failure.is_some() =>
        {
            Some(KnownIssue::RollbackMeetsNewDisk)
        }
        Anomaly::DeletedTopicStays(node, topic)
            if has_missed_deletion(*node, topic, migration, kafka) =>
        {
            Some(KnownIssue::HybridMissesDeletion)
        }
        Anomaly::NoCurrentRole(node, name) | Anomaly::NotInIsr(node, name)
            if keeps_deleted_replica(*node, name, migration, kafka) =>
        {
            Some(KnownIssue::HybridMissesDeletion)
        }
        Anomaly::NoLeader(name) | Anomaly::NotInIsr(_, name)
            if leader_node(name, kafka)
                .is_some_and(|node| keeps_deleted_replica(node, name, migration, kafka)) =>
        {
            Some(KnownIssue::HybridMissesDeletion)
        }
        Anomaly::NotHandedOver(name)
            if is_on_old_disk(kafka.replicas(&name.topic, name.partition).first(), name, kafka) =>
        {
            Some(KnownIssue::HybridDiskNeverLeads)
        }
        Anomaly::NoLeader(name)
            if is_on_old_disk(kafka.isr(&name.topic, name.partition).first(), name, kafka) =>
        {
            Some(KnownIssue::HybridDiskNeverLeads)
        }
        Anomaly::NoLeader(name)
        | Anomaly::DeadInIsr(name)
        | Anomaly::NotHandedOver(name)
        | Anomaly::NotInIsr(_, name)
        | Anomaly::NoCurrentRole(_, name)
        | Anomaly::OutdatedMetadata(_, name)
        | Anomaly::ReassignmentUnfinished(name) => stuck_partition(name, migration, kafka),
        _ => None,
    }
}

fn leader_node(name: &TopicPartition, kafka: &KafkaState) -> Option<NodeId> {
    kafka.node_of(kafka.leader(&name.topic, name.partition)?)
}

fn keeps_deleted_replica(
    node: NodeId,
    name: &TopicPartition,
    migration: &ObservedMigration,
    kafka: &KafkaState,
) -> bool {
    has_missed_deletion(node, &name.topic, migration, kafka)
        && has_deleted_replica(node, name, kafka) == Some(true)
}

/// Returns `true` if a ZooKeeper-mode broker was offline when the KRaft controller deleted a topic.
fn has_missed_deletion(
    node: NodeId,
    topic: &str,
    migration: &ObservedMigration,
    kafka: &KafkaState,
) -> bool {
    let deleted_at = kafka.topics.get(topic).and_then(|topic| topic.deleted_at);
    let Some(fenced) = migration.hybrid_deletions.get(topic) else { return false };
    let (Some(deleted_at), Some(broker)) = (deleted_at, kafka.broker_on(node)) else {
        return false;
    };
    let was_offline = broker.registered_at > deleted_at || fenced.contains(&broker.id);
    was_offline && migration.zk_brokers.contains(&node)
}

fn has_deleted_replica(node: NodeId, name: &TopicPartition, kafka: &KafkaState) -> Option<bool> {
    let broker = kafka.broker_by_id(kafka.broker_on(node)?.id)?;
    let partition = kafka.find_partition_key(&name.topic, name.partition)?;
    Some(kafka.retired.replicas.contains_key(&(broker, partition)))
}

/// Returns `true` if a ZooKeeper-mode broker's replica is assigned to a log directory that the
/// broker no longer has.
fn is_on_old_disk(broker: Option<&BrokerId>, name: &TopicPartition, kafka: &KafkaState) -> bool {
    let Some(id) = broker else { return false };
    let Some(registration) = kafka.metadata.brokers.get(id) else { return false };
    let assigned = kafka.metadata.partition(name).and_then(|partition| partition.directory(*id));
    registration.is_migrating_zk_broker
        && assigned.is_some_and(|directory| {
            directory != Uuid::ZERO && !registration.log_dirs.contains(&directory)
        })
}

fn stopped_driver(migration: &ObservedMigration, kafka: &KafkaState) -> Option<KnownIssue> {
    if migration.phase(&kafka.metadata) == MigrationPhase::Finalized {
        Some(KnownIssue::FinalizedByAccident)
    } else if migration.is_copy_unrecorded {
        Some(KnownIssue::CopyUnrecorded)
    } else if migration.has_skipped_copy {
        Some(KnownIssue::StaleMigrationZnode)
    } else if migration.has_failed_event {
        Some(KnownIssue::DualWriteFails)
    } else {
        None
    }
}

pub(super) fn stuck_partition(
    name: &TopicPartition,
    migration: &ObservedMigration,
    kafka: &KafkaState,
) -> Option<KnownIssue> {
    if migration.is_claimed {
        if migration.zk_brokers.is_empty() { None } else { stopped_driver(migration, kafka) }
    } else if migration.stored_state(name)?.controller_epoch > kafka.controller_epoch() {
        Some(KnownIssue::RollbackEpochAhead)
    } else {
        // A broker that started after the rollback has the epoch from the znode.
        let mut leaders =
            kafka.isr(&name.topic, name.partition).into_iter().filter_map(|id| kafka.node_of(id));
        let is_cause = migration.jumped_partitions.contains(name)
            && leaders.any(|node| migration.brokers_of_rollback.contains(&node));
        is_cause.then_some(KnownIssue::RollbackPartitionEpoch)
    }
}
