//! Tests for the replica log and checkpoint invariants.

use broker::event::{BrokerEvent, CheckpointKind};
use history::DiskDamage;
use kafka_wire::id::Offset;

use super::{InvariantHarness, broker, orders};

#[test]
fn batches_of_one_epoch_at_one_offset_are_equal() {
    let mut kafka = InvariantHarness::kafka_with_records(3);
    kafka.append(1, 0, 10, true);
    kafka.append(2, 0, 11, false);
    kafka.expect(&["log-matching"]);
}

#[test]
fn only_a_corrupt_disk_may_change_the_epoch_of_a_batch() {
    let mut kafka = InvariantHarness::kafka_with_records(3);
    kafka.append(1, 0, 10, true);
    kafka.state.disk_damaged(broker(1), DiskDamage::Corrupted, "");
    kafka.append(2, 0, 10, false);
    kafka.append(3, 1 << 20, 10, false);
    kafka.set_high_watermark(1, 4, true);
    kafka.set_high_watermark(3, 4, false);
    kafka.replicate(1, &[2, 3], 0, 11);
    kafka.kill_broker(1);
    kafka.elect(3, 1, &[2, 3]);
    kafka.expect(&[]);
    kafka.expect_losses(&[]);

    // No other replica has these records.
    let mut kafka = InvariantHarness::kafka_with_records(3);
    kafka.state.disk_damaged(broker(1), DiskDamage::Corrupted, "");
    kafka.append(3, 2, 10, false);
    kafka.append(3, 0, 11, false);
    kafka.expect(&["leader-epoch-cache"]);
}

fn checkpoint(kafka: &mut InvariantHarness, id: i32, kind: CheckpointKind, offset: i64) {
    let offsets = [(orders(), Offset(offset))].into();
    kafka.broker_event(id, BrokerEvent::Checkpointed { kind, offsets });
}

#[test]
fn checkpoints_are_never_ahead_of_the_log() {
    for kind in [CheckpointKind::HighWatermark, CheckpointKind::RecoveryPoint] {
        let mut kafka = InvariantHarness::kafka_with_records(2);
        for offset in [1, 1, 2, 1, 2] {
            checkpoint(&mut kafka, 1, kind, offset);
        }
        kafka.expect(&[]);
        // A wrong offset is reported only once, even if it repeats.
        for offset in [3, 3, 4] {
            checkpoint(&mut kafka, 1, kind, offset);
        }
        kafka.expect(&["checkpoint-ahead-of-log", "checkpoint-ahead-of-log"]);
    }
}

#[test]
fn recreating_a_replica_resets_its_checkpoint_bounds() {
    let mut kafka = InvariantHarness::kafka_with_records(2);
    checkpoint(&mut kafka, 3, CheckpointKind::HighWatermark, 2);
    kafka.expect(&[]);
    kafka.broker_event(3, BrokerEvent::ReplicaStopped { partition: orders(), deleted: true });
    kafka.expect(&["assigned-log-deleted"]);
    kafka.become_follower(3, 1, 0);
    // The first checkpoint may have started before the deletion.
    checkpoint(&mut kafka, 3, CheckpointKind::HighWatermark, 2);
    kafka.expect(&[]);
    checkpoint(&mut kafka, 3, CheckpointKind::HighWatermark, 2);
    kafka.expect(&["checkpoint-ahead-of-log"]);
}

/// Broker 3 has deleted a replica with the recovery point 3, and has fetched its records again.
fn with_recreated_replica() -> InvariantHarness {
    let mut kafka = InvariantHarness::kafka_with_records(3);
    checkpoint(&mut kafka, 3, CheckpointKind::RecoveryPoint, 3);
    kafka.change_isr(1, 0, &[1, 2]);
    kafka.broker_event(3, BrokerEvent::ReplicaStopped { partition: orders(), deleted: true });
    kafka.expect(&["assigned-log-deleted"]);
    kafka.become_follower(3, 1, 0);
    (0..3).for_each(|crc| kafka.append(3, 0, crc, false));
    kafka
}

fn lose_power(kafka: &mut InvariantHarness, end: i64, recovery_point: i64) {
    kafka.state.disk_damaged(broker(3), DiskDamage::PowerLoss, "");
    kafka.kill_broker(3);
    kafka.recover_log(3, end, recovery_point);
}

#[test]
fn the_recovery_point_of_a_deleted_replica_promises_nothing() {
    let mut kafka = with_recreated_replica();
    lose_power(&mut kafka, 0, 3);
    kafka.expect(&[]);

    // The power loss undoes this checkpoint.
    let mut kafka = with_recreated_replica();
    checkpoint(&mut kafka, 3, CheckpointKind::RecoveryPoint, 0);
    lose_power(&mut kafka, 0, 3);
    kafka.expect(&[]);
}

#[test]
fn the_recovery_point_of_a_recreated_replica_is_binding() {
    for point in [2, 3] {
        let mut kafka = with_recreated_replica();
        checkpoint(&mut kafka, 3, CheckpointKind::RecoveryPoint, point);
        lose_power(&mut kafka, point - 1, point);
        kafka.expect(&["flushed-record-lost"]);
    }

    // The checkpoint began before the truncation.
    let mut kafka = with_recreated_replica();
    kafka.truncate(3, 3, 2);
    checkpoint(&mut kafka, 3, CheckpointKind::RecoveryPoint, 3);
    lose_power(&mut kafka, 1, 3);
    kafka.expect(&["flushed-record-lost"]);
}

#[test]
fn an_inherited_recovery_point_is_binding_once_its_records_have_survived_a_power_loss() {
    let mut kafka = with_recreated_replica();
    lose_power(&mut kafka, 3, 3);
    kafka.expect(&[]);
    lose_power(&mut kafka, 2, 3);
    kafka.expect(&["flushed-record-lost"]);
}

#[test]
fn the_log_start_offset_may_decrease() {
    let mut kafka = InvariantHarness::kafka_with_records(2);
    for (start, failures) in [(2, &[][..]), (1, &["checkpoint-ahead-of-log"])] {
        let partition = orders();
        let offset = Offset(start);
        kafka.broker_event(3, BrokerEvent::LogStartOffsetUpdated { partition, offset });
        checkpoint(&mut kafka, 3, CheckpointKind::LogStart, 2);
        kafka.expect(failures);
    }
}

#[test]
fn an_in_sync_follower_must_not_delete_records_that_never_expire() {
    let mut kafka = InvariantHarness::kafka_with_records(2);
    kafka.state.kafka.limits.retention = None;
    let event = BrokerEvent::LogStartOffsetUpdated { partition: orders(), offset: Offset(2) };
    kafka.broker_event(3, event);
    kafka.expect(&["retention-time"]);
}

#[test]
fn a_delete_records_request_excuses_only_the_requested_deletion() {
    for (requested, failures) in [(2, &[][..]), (1, &["retention-time"])] {
        let mut kafka = InvariantHarness::kafka_with_records(2);
        kafka.state.kafka.limits.retention = None;
        let before = Offset(requested);
        kafka.broker_event(1, BrokerEvent::RecordsDeleted { partition: orders(), before });
        let event = BrokerEvent::LogStartOffsetUpdated { partition: orders(), offset: Offset(2) };
        kafka.broker_event(1, event);
        kafka.expect(failures);
    }
}
