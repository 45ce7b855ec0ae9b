//! The migration from ZooKeeper to KRaft: each handover keeps the metadata, and the way back stays
//! open until the end. They compare the committed znodes with the committed records.

use history::MetadataOwner;
use history::kafka::StateChange;
use kafka_wire::id::{Offset, TopicPartition};
use kraft::controller::BrokerIds;
use kraft::metadata::{MetadataRecord, ZkMigrationState};
use locales::message;
use machine::Duration;
use scenario::cluster_query::MigrationPhase;

use crate::anomaly::Anomaly;
use crate::check::{Check, CheckContext, declare_check};

declare_check! {
    /// Topics with their ids, replicas, configs, leaders, epochs and ISRs are compared when KRaft
    /// takes over. Until then its controller deletes no topic. To break it: copy without configs.
    MetadataCopy {
        name: "migration-copies-everything",
        rule: "KRaft takes over exactly the metadata that ZooKeeper has.",
        subscription: Kafka(OwnerChanged | TopicRemoved(_)),
    }
}

#[derive(Default)]
pub struct MetadataCopy;

impl Check for MetadataCopy {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let kafka = &cx.state.kafka;
        let Some(migration) = kafka.migration.as_ref().filter(|it| it.is_claimed) else { return };
        cx.mark_evaluated_if(matches!(change, StateChange::OwnerChanged));
        let problem = match (change, kafka.metadata_owner()) {
            (StateChange::OwnerChanged, _) => migration.copy_difference.clone(),
            (StateChange::TopicRemoved(topic), MetadataOwner::ZooKeeper) => Some(message!(
                "differs-deleted",
                "it deletes {topic} from ZooKeeper without having copied it"
            )),
            _ => None,
        };
        if let Some(problem) = problem {
            cx.fail_with(
                Anomaly::CopyDiffers,
                message!("migration-differs", "KRaft takes over, and {@problem}"),
            );
        }
    }
}

declare_check! {
    /// While both quorums work, `/migration` follows the end of the metadata log, and the znodes
    /// have all that the log had there. Otherwise brokers in ZooKeeper mode hear nothing, and a
    /// rollback loses changes.
    ///
    /// The limit: a failover, and the longest pause between two attempts of the driver.
    DualWrite {
        name: "dual-write-keeps-up",
        rule: "Until a migration is finalized, ZooKeeper gets every change.",
        subscription: Ticks,
        suspended_by: [Disturbed, LostMetadata],
    }
}

#[derive(Default)]
pub struct DualWrite {
    compared: Offset,
    is_reported: bool,
}

const POLL_INTERVAL_MAX: Duration = Duration::from_secs(60);

impl Check for DualWrite {
    fn on_tick(&mut self, cx: &mut CheckContext<'_>) {
        let state = cx.state;
        let kafka = &state.kafka;
        let Some(migration) = &kafka.migration else { return };
        let phase = migration.phase(&kafka.metadata);
        let is_due = matches!(phase, MigrationPhase::Copying | MigrationPhase::DualWrite);
        if let Some((offset, _)) = migration.unwritten
            && is_due
        {
            let limit = kafka.limits.max_failover_time() + POLL_INTERVAL_MAX;
            let condition = (offset.0 as usize, 0);
            if !do_both_quorums_work(cx) {
                cx.pause(condition, &"ZooKeeper");
            } else if cx.has_exceeded(condition, &"ZooKeeper", limit, true) {
                let message = message!(
                    "dual-write-stalled",
                    "ZooKeeper is healthy but has received no change for {limit}"
                );
                cx.fail_with(Anomaly::DualWriteBehind, message);
            }
        }
        if is_due
            && phase == MigrationPhase::DualWrite
            && self.compared != migration.last_change
            && migration
                .znode()
                .is_some_and(|it| it.kraft_metadata_offset >= migration.last_change.0)
        {
            cx.mark_evaluated();
            self.compared = migration.last_change;
            let difference = migration.difference(&kafka.metadata);
            let was_reported = std::mem::replace(&mut self.is_reported, difference.is_some());
            if let Some(difference) = difference
                && !was_reported
            {
                cx.fail_with(
                    Anomaly::DualWriteBehind,
                    message!("dual-write-differs", "/migration is up to date, but {@difference}"),
                );
            }
        }
    }
}

fn do_both_quorums_work(cx: &CheckContext<'_>) -> bool {
    let CheckContext { state, world, .. } = *cx;
    let Some(controller) = state.raft.leader(world).filter(|it| world.is_healthy(*it)) else {
        return false;
    };
    let mut servers = state.members(state.kafka.ensemble).filter(|(node, _)| world.is_up(*node));
    state.leader(state.kafka.ensemble, world).is_some()
        && servers.all(|(node, _)| {
            world.is_healthy(node) && world.has_healthy_connection(node, controller)
        })
}

declare_check! {
    /// Such a broker is told nothing any more, although it can still be made a leader.
    Finalization {
        name: "finalized-after-brokers",
        rule: "A migration is only finalized when no broker is in ZooKeeper mode.",
        subscription: Kafka(RecordCommitted(..)),
    }
}

#[derive(Default)]
pub struct Finalization;

impl Check for Finalization {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        if let StateChange::RecordCommitted(_, record) = change
            && **record == MetadataRecord::zk_migration_state(ZkMigrationState::PostMigration)
        {
            cx.mark_evaluated();
            let left =
                cx.state.kafka.metadata.brokers.values().filter(|it| it.is_migrating_zk_broker);
            let left: Vec<_> = left.map(|broker| broker.broker_id).collect();
            if !left.is_empty() {
                let ids = BrokerIds(&left);
                cx.fail_with(
                    Anomaly::FinalizedEarly,
                    message!(
                        "finalized-too-early",
                        "the migration is finalized while brokers {ids} are in ZooKeeper mode"
                    ),
                );
            }
        }
    }
}

declare_check! {
    /// When a broker becomes the controller again, ZooKeeper has all that KRaft had, and no state
    /// has a higher controller epoch than that broker. It could not elect a leader there, which
    /// would only show at the next failure.
    Rollback {
        name: "rollback-keeps-metadata",
        rule: "After a rollback, ZooKeeper has all metadata and can elect leaders.",
        subscription: Kafka(OwnerChanged),
    }
}

#[derive(Default)]
pub struct Rollback;

impl Check for Rollback {
    fn on_change(&mut self, _: &StateChange, cx: &mut CheckContext<'_>) {
        let kafka = &cx.state.kafka;
        let Some(migration) = kafka.migration.as_ref().filter(|it| !it.is_claimed) else { return };
        cx.mark_evaluated();
        let own = kafka.controller_epoch();
        let ahead = kafka.metadata.partitions().find_map(|(topic, partition)| {
            let name = TopicPartition::new(topic.clone(), partition.partition_id);
            let epoch = migration.stored_state(&name)?.controller_epoch;
            (epoch > own).then_some((name, epoch))
        });
        if let Some((name, epoch)) = ahead {
            let message = message!(
                "rollback-epoch-behind",
                "the controller of epoch {own} cannot elect a leader for {name}, whose \
                         controller epoch is {epoch}"
            );
            cx.fail_with(Anomaly::NoLeader(name), message);
        }
        if let Some(difference) = migration.difference(&kafka.metadata) {
            cx.fail_with(
                Anomaly::RollbackDiffers,
                message!("rollback-differs", "ZooKeeper takes over again, and {@difference}"),
            );
        }
    }
}
