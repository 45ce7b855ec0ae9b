//! Known behaviours of the migration from ZooKeeper. They follow from its history alone.

use history::kafka::{KafkaState, ObservedMigration};
use kafka_wire::id::TopicPartition;
use scenario::cluster_query::MigrationPhase;
use scenario::known_behaviour::KnownBehaviour;

use crate::anomaly::Anomaly;

pub(super) fn explain(anomaly: &Anomaly, kafka: &KafkaState) -> Option<KnownBehaviour> {
    let migration = kafka.migration.as_deref()?;
    match anomaly {
        Anomaly::CopyDiffers => {
            migration.has_skipped_copy.then_some(KnownBehaviour::StaleMigrationZnode)
        }
        Anomaly::FinalizedEarly | Anomaly::DualWriteBehind => stopped_driver(migration, kafka),
        Anomaly::RollbackDiffers => {
            let is_behind = migration.unwritten.is_some() || migration.has_failed_event;
            is_behind.then_some(KnownBehaviour::RollbackLosesChanges)
        }
        Anomaly::NotServing(node) | Anomaly::NotRegistered(node) | Anomaly::NotInIsr(node, _)
            if migration.formatted_brokers.contains(node)
                && migration.zk_brokers.contains(node)
                && kafka.broker_on(*node)?.startup_failure.is_some() =>
        {
            Some(KnownBehaviour::RollbackMeetsNewDisk)
        }
        Anomaly::DeletedTopicStays(node, topic) => {
            let deleted_at = kafka.topics.get(topic)?.deleted_at?;
            let was_away = kafka.broker_on(*node)?.registered_at > deleted_at;
            let is_cause = was_away
                && migration.zk_brokers.contains(node)
                && migration.hybrid_deletions.contains(topic);
            is_cause.then_some(KnownBehaviour::HybridMissesDeletion)
        }
        Anomaly::NoLeader(name)
        | Anomaly::DeadInIsr(name)
        | Anomaly::NotHandedOver(name)
        | Anomaly::NotInIsr(_, name)
        | Anomaly::TakesNoPart(_, name)
        | Anomaly::CopiesNothing(_, name)
        | Anomaly::OutdatedMetadata(_, name)
        | Anomaly::ReassignmentUnfinished(name) => stuck_partition(name, migration, kafka),
        _ => None,
    }
}

fn stopped_driver(migration: &ObservedMigration, kafka: &KafkaState) -> Option<KnownBehaviour> {
    if migration.phase(&kafka.metadata) == MigrationPhase::Finalized {
        Some(KnownBehaviour::FinalizedByAccident)
    } else if migration.is_copy_unrecorded {
        Some(KnownBehaviour::CopyUnrecorded)
    } else if migration.has_skipped_copy {
        Some(KnownBehaviour::StaleMigrationZnode)
    } else {
        migration.has_failed_event.then_some(KnownBehaviour::DualWriteFails)
    }
}

pub(super) fn stuck_partition(
    name: &TopicPartition,
    migration: &ObservedMigration,
    kafka: &KafkaState,
) -> Option<KnownBehaviour> {
    if migration.is_claimed {
        migration.zk_brokers.first().and_then(|_| stopped_driver(migration, kafka))
    } else if migration.stored_state(name)?.controller_epoch > kafka.controller_epoch() {
        Some(KnownBehaviour::RollbackEpochAhead)
    } else {
        // A broker that has started since then has the epoch of the znode.
        let mut leaders =
            kafka.isr(&name.topic, name.partition).into_iter().filter_map(|id| kafka.node_of(id));
        let is_cause = migration.jumped_partitions.contains(name)
            && leaders.any(|node| migration.brokers_of_rollback.contains(&node));
        is_cause.then_some(KnownBehaviour::RollbackPartitionEpoch)
    }
}
