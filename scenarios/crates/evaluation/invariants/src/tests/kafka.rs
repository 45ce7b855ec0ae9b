//! Tests for the leader, committed record, controller and client invariants.

use broker::event::{BrokerEvent, GroupEvent};
use broker::zk::znode;
use history::DiskDamage;
use kafka_client::event::{KafkaClientEvent, RequestFailure};
use kafka_wire::id::{BrokerEpoch, BrokerId, ControllerEpoch, Offset};
use machine::Duration;
use scenario::expect::LossCause;

use super::{InvariantHarness, KAFKA_CLIENT, broker, orders};
use crate::exemption_reason::ExemptionReason;
use crate::invariant_set::InvariantSet;
use crate::registry::ALL_INVARIANTS;

#[test]
fn a_clean_failover_loses_nothing() {
    let mut kafka = InvariantHarness::kafka_with_records(3);
    kafka.kill_broker(1);
    kafka.elect(2, 1, &[2, 3]);
    kafka.replicate(2, &[3], 1, 10);
    kafka.restart_broker(1, 3);
    kafka.become_follower(1, 2, 1);
    kafka.append(1, 1, 10, false);
    kafka.set_high_watermark(1, 4, false);
    kafka.expect(&[]);
    kafka.expect_losses(&[]);
    assert_eq!(kafka.state.kafka.log_end("orders", 0), Some(Offset(4)));
}

#[test]
fn records_that_only_the_old_leader_had_are_lost() {
    for (acks, too_early, failures, losses) in [
        (-1, &["acknowledged-before-committed"][..], &["committed-record-lost"][..], &[][..]),
        (1, &[], &[], &[("acks-one-record-lost", LossCause::AcksOne, 1)]),
    ] {
        let mut kafka = InvariantHarness::kafka_with_records(3);
        kafka.append(1, 0, 10, true);
        kafka.acknowledge(1, 0, 3, acks, 3);
        kafka.expect(too_early);
        kafka.kill_broker(1);
        kafka.elect(2, 1, &[2, 3]);
        kafka.expect(failures);
        kafka.expect_losses(losses);
    }
}

#[test]
fn an_unclean_election_explains_only_earlier_losses_and_only_where_it_is_allowed() {
    let unclean_election = |allowed| {
        let mut kafka = InvariantHarness::kafka_with_records(3);
        kafka.change_isr(1, 0, &[1]);
        kafka.replicate(1, &[], 0, 10);
        kafka.kill_broker(1);
        kafka.state.kafka.limits.unclean_leader_election = allowed;
        kafka.elect(2, 1, &[2]);
        kafka
    };
    let mut kafka = unclean_election(true);
    kafka.expect(&[]);
    kafka.expect_losses(&[("committed-record-lost", LossCause::UncleanElection, 1)]);
    kafka.replicate(2, &[3], 1, 11);
    kafka.kill_broker(2);
    kafka.append(3, 1, 12, false);
    kafka.elect(3, 2, &[2, 3]);
    kafka.expect(&[]);
    kafka.expect_losses(&[]);

    let mut kafka = unclean_election(true);
    kafka.change_isr(2, 1, &[2, 3]);
    (20..23).for_each(|crc| kafka.replicate(2, &[3], 1, crc));
    kafka.state.kafka.limits.unclean_leader_election = false;
    kafka.expect(&[]);
    kafka.truncate(3, 6, 4);
    kafka.expect(&["committed-record-truncated"]);

    let mut kafka = unclean_election(false);
    kafka.expect(&["leader-from-isr", "committed-record-lost"]);
    kafka.expect_losses(&[]);
}

#[test]
fn disk_loss_on_the_last_in_sync_replica_is_a_permitted_loss() {
    let mut kafka = InvariantHarness::kafka_with_records(3);
    kafka.change_isr(1, 0, &[1]);
    kafka.replicate(1, &[], 0, 10);
    kafka.replicate(1, &[], 0, 11);
    kafka.state.disk_damaged(broker(1), DiskDamage::PowerLoss, "");
    kafka.kill_broker(1);
    kafka.set_partition_state(-1, 1, &[1]);
    kafka.restart_broker(1, 4);
    kafka.broker_event(1, BrokerEvent::Registered { epoch: BrokerEpoch(101) });
    kafka.elect(1, 2, &[1]);
    kafka.expect(&[]);
    kafka.expect_losses(&[("committed-record-lost", LossCause::LastReplica, 1)]);
    assert!(LossCause::LastReplica.is_allowed_by(LossCause::LostDiskData));
}

#[test]
fn a_restarted_leader_without_its_records_loses_them_only_if_it_joins_the_cluster() {
    for joins in [BrokerEvent::Registered { epoch: BrokerEpoch(101) }, BrokerEvent::Serving] {
        let mut kafka = InvariantHarness::kafka_with_records(3);
        kafka.state.disk_damaged(broker(1), DiskDamage::PowerLoss, "");
        kafka.kill_broker(1);
        kafka.restart_broker(1, 1);
        kafka.become_leader(1, 0, &[1, 2, 3]);
        assert!(kafka.state.kafka.losses().is_empty());
        kafka.broker_event(1, joins);
        assert_eq!(kafka.state.kafka.losses()[0].records, 2);
    }
}

#[test]
fn a_replica_must_recover_lost_records_before_rejoining_the_isr() {
    let mut kafka = InvariantHarness::kafka_with_records(3);
    kafka.state.disk_damaged(broker(2), DiskDamage::PowerLoss, "");
    kafka.kill_broker(2);
    kafka.restart_broker(2, 1);
    kafka.broker_event(2, BrokerEvent::Registered { epoch: BrokerEpoch(102) });
    kafka.change_isr(1, 0, &[1, 3]);
    kafka.expect(&[]);
    kafka.change_isr(1, 0, &[1, 2, 3]);
    kafka.expect(&["isr-has-committed-records", "isr-has-committed-records"]);
    kafka.kill_broker(1);
    kafka.elect(2, 1, &[2, 3]);
    kafka.expect(&["committed-record-lost"]);
}

#[test]
fn the_revived_records_exemption_covers_only_the_revived_records() {
    // Broker 1 leads without the last record, broker 3 follows it, and broker 2 receives no
    // updates.
    let revive = |kept_by_follower| {
        let mut kafka = InvariantHarness::kafka_with_records(3);
        kafka.state.disk_damaged(broker(1), DiskDamage::PowerLoss, "");
        kafka.kill_broker(1);
        kafka.restart_broker(1, 2);
        kafka.broker_event(1, BrokerEvent::Registered { epoch: BrokerEpoch(101) });
        kafka.elect(1, 1, &[1, 2, 3]);
        kafka.truncate(3, 3, kept_by_follower);
        kafka.failures.clear();
        kafka.kill_broker(1);
        kafka.elect(2, 2, &[2, 3]);
        kafka
    };
    let both = ["isr-has-committed-records", "leader-isr-has-committed-records"];
    let mut kafka = revive(2);
    kafka.expect(&[]);
    assert_eq!(kafka.invariants.used_exemptions()[0].1.reason, ExemptionReason::RevivedRecords);
    kafka.append(2, 2, 10, true);
    kafka.set_high_watermark(2, 4, true);
    kafka.expect(&both);

    revive(1).expect(&both);
}

#[test]
fn only_the_leader_of_an_epoch_appends_in_it() {
    let mut kafka = InvariantHarness::kafka_with_records(3);
    kafka.set_partition_state(2, 1, &[1, 2, 3]);
    kafka.append(1, 0, 10, true);
    kafka.expect(&[]);
    kafka.become_leader(2, 1, &[1, 2, 3]);
    kafka.become_follower(1, 2, 1);
    kafka.append(1, 0, 11, true);
    kafka.expect(&["one-leader-per-epoch"]);
}

#[test]
fn the_high_watermark_decreases_only_after_a_leader_change() {
    let mut kafka = InvariantHarness::kafka_with_records(3);
    kafka.elect(2, 1, &[1, 2, 3]);
    kafka.set_high_watermark(2, 3, true);
    kafka.expect(&[]);
    kafka.set_high_watermark(2, 2, true);
    kafka.expect(&["high-watermark-order"]);
}

#[test]
fn a_replaced_leader_may_acknowledge_records_that_the_new_leader_has() {
    let mut kafka = InvariantHarness::kafka_with_records(3);
    kafka.append(1, 0, 10, true);
    kafka.append(2, 0, 10, false);
    kafka.append(3, 0, 10, false);
    kafka.set_partition_state(2, 1, &[2, 3]);
    kafka.become_leader(2, 1, &[2, 3]);
    kafka.set_high_watermark(1, 4, true);
    kafka.acknowledge(1, 0, 3, -1, 3);
    kafka.append(1, 0, 11, true);
    kafka.acknowledge(1, 0, 4, 1, 3);
    kafka.become_follower(1, 2, 1);
    kafka.truncate(1, 5, 4);
    kafka.expect(&[]);
    kafka.expect_losses(&[("acks-one-record-lost", LossCause::AcksOne, 1)]);
}

#[test]
fn new_controllers_bump_the_epoch_and_stale_controllers_cannot_write() {
    let mut kafka = InvariantHarness::kafka();
    kafka.set_znode("/controller_epoch", b"0");
    kafka.elect(1, 0, &[1, 2, 3]);
    kafka.elect_controller(1, "1");
    assert_eq!(kafka.state.kafka.controller(), Some(BrokerId(1)));
    kafka.delete_znode("/controller");
    kafka.elect_controller(2, "2");
    kafka.set_partition_state(1, 0, &[1, 2]);
    kafka.expect(&[]);
    kafka.set_partition_state(2, 1, &[1, 2]);
    kafka.expect(&["newest-controller-decides"]);
    kafka.delete_znode("/controller");
    kafka.set_znode("/controller", &znode::controller_json(BrokerId(3), 0));
    kafka.expect(&["newest-controller-decides"]);
}

#[test]
fn control_requests_of_one_epoch_come_from_one_broker() {
    let mut kafka = InvariantHarness::kafka();
    let sent = |epoch| BrokerEvent::ControlRequestSent {
        to: BrokerId(3),
        controller_epoch: ControllerEpoch(epoch),
        api: "LeaderAndIsr",
    };
    kafka.broker_event(1, sent(1));
    kafka.broker_event(2, sent(2));
    kafka.broker_event(1, sent(1));
    kafka.expect(&[]);
    kafka.broker_event(2, sent(1));
    kafka.expect(&["one-controller-per-epoch"]);
}

#[test]
fn leaders_come_from_the_isr() {
    // A new leader with an unchanged epoch also counts as an election.
    for epoch in [2, 1] {
        let mut kafka = InvariantHarness::kafka();
        kafka.elect(1, 0, &[1, 2]);
        kafka.elect(2, 1, &[2]);
        kafka.expect(&[]);
        kafka.set_partition_state(3, epoch, &[3]);
        kafka.expect(&["leader-from-isr"]);
    }
}

#[test]
fn replicas_are_distributed_over_all_brokers() {
    let mut kafka = InvariantHarness::kafka();
    kafka.create_topic("even", &[&[2, 3, 1], &[3, 1, 2], &[1, 2, 3], &[2, 1, 3]]);
    kafka.create_topic("shifted", &[&[3, 2], &[1, 3]]);
    kafka.state.kafka.manually_assigned_topics.insert("manual".into());
    kafka.create_topic("manual", &[&[1, 2], &[1, 3], &[1, 2]]);
    kafka.expect(&[]);
    kafka.create_topic("uneven", &[&[1, 2], &[1, 3], &[1, 2]]);
    kafka.create_topic("twice-on-one-broker", &[&[1, 1]]);
    kafka.expect(&["replica-placement", "replica-placement"]);
}

#[test]
fn replicas_are_distributed_over_all_racks() {
    let mut kafka = InvariantHarness::kafka();
    kafka.elect(1, 0, &[1, 2, 3]);
    for (id, rack) in [(1, "north"), (2, "north"), (3, "south")] {
        let path = znode::broker_path(BrokerId(id));
        kafka.delete_znode(&path);
        kafka.set_znode(&path, format!(r#"{{"endpoints":[],"rack":"{rack}"}}"#).as_bytes());
    }
    // The registrations without racks are too old to matter.
    kafka.advance_seconds(31);
    kafka.create_topic("in-both-racks", &[&[1, 3], &[3, 2], &[2, 3]]);
    kafka.expect(&[]);
    kafka.create_topic("in-one-rack", &[&[1, 2], &[2, 3], &[3, 1]]);
    kafka.expect(&["replica-placement"]);
}

#[test]
fn topics_keep_their_partitions_and_are_deleted_completely() {
    let mut kafka = InvariantHarness::kafka();
    kafka.create_topic("orders", &[&[1, 2, 3], &[2, 3, 1]]);
    kafka.expect(&[]);
    kafka.create_topic("orders", &[&[2, 1, 3], &[2, 3, 1]]);
    kafka.expect(&["partitions-keep-replicas"]);
    kafka.create_topic("orders", &[&[2, 1, 3]]);
    kafka.expect(&["partitions-keep-replicas"]);

    let mut kafka = InvariantHarness::kafka_with_records(1);
    kafka.set_znode("/admin/delete_topics/orders", b"");
    for id in [1, 2] {
        kafka.broker_event(id, BrokerEvent::ReplicaStopped { partition: orders(), deleted: true });
    }
    kafka.delete_znode(&znode::state_path(&orders()));
    kafka.delete_znode("/brokers/topics/orders");
    kafka.expect(&[]);
    kafka.delete_znode("/admin/delete_topics/orders");
    kafka.expect(&["topic-stays-deleted"]);
}

fn send(kafka: &mut InvariantHarness, batch: u64, crc: u32) {
    kafka.client_event(KafkaClientEvent::Offered { partition: orders(), batch, records: 1 });
    kafka.client_event(KafkaClientEvent::Produced {
        partition: orders(),
        batch,
        records: 1,
        crc,
        bytes: bytes::Bytes::new(),
    });
    kafka.client_event(KafkaClientEvent::Sent { partition: orders(), batch, to: BrokerId(1) });
}

fn consume(kafka: &mut InvariantHarness, base: i64, crc: u32) {
    let partition = orders();
    let base = Offset(base);
    kafka.client_event(KafkaClientEvent::Consumed {
        partition,
        base,
        last: base,
        crc,
        records: 1,
        next: Offset(base.0 + 1),
    });
}

fn seek(kafka: &mut InvariantHarness, offset: i64) {
    let partition = orders();
    let offset = Offset(offset);
    kafka.client_event(KafkaClientEvent::PositionSet { partition, offset, reset: false });
}

#[test]
fn acknowledged_records_are_at_the_returned_offset() {
    for (base, failures) in [(0, &[][..]), (1, &["acknowledged-offset"])] {
        let mut kafka = InvariantHarness::kafka_with_records(0);
        send(&mut kafka, 1, 7);
        kafka.replicate(1, &[2, 3], 0, 7);
        let partition = orders();
        let base = Offset(base);
        kafka.client_event(KafkaClientEvent::Acknowledged {
            partition,
            batch: 1,
            base,
            records: 1,
            crc: 7,
            acks: -1,
            idempotent: false,
        });
        kafka.expect(failures);
        let client =
            kafka.state.kafka.client_on(KAFKA_CLIENT).expect("the harness adds this client");
        assert_eq!((client.counts.acknowledged, client.pending_batches().count()), (1, 0));
    }
}

#[test]
fn a_batch_with_new_sequence_numbers_is_still_the_same_batch() {
    for (was_appended, failures) in [(false, &[][..]), (true, &["idempotent-once-in-order"])] {
        let mut kafka = InvariantHarness::kafka_with_records(0);
        send(&mut kafka, 1, 7);
        if was_appended {
            kafka.replicate(1, &[2, 3], 0, 7);
        }
        send(&mut kafka, 1, 8);
        kafka.replicate(1, &[2, 3], 0, 8);
        kafka.client_event(KafkaClientEvent::Acknowledged {
            partition: orders(),
            batch: 1,
            base: Offset(was_appended.into()),
            records: 1,
            crc: 8,
            acks: -1,
            idempotent: true,
        });
        kafka.expect(failures);
    }
}

#[test]
fn rejected_batches_are_not_in_the_log() {
    let reject = |kafka: &mut InvariantHarness, reason| {
        kafka.client_event(KafkaClientEvent::Retrying { partition: orders(), batch: 2, reason });
    };
    let refused = RequestFailure::Error(kafka_wire::error::ErrorCode::NOT_ENOUGH_REPLICAS);
    let mut kafka = InvariantHarness::kafka_with_records(1);
    send(&mut kafka, 2, 8);
    reject(&mut kafka, refused);
    send(&mut kafka, 3, 9);
    kafka.append(1, 0, 9, true);
    kafka.expect(&[]);

    let mut kafka = InvariantHarness::kafka_with_records(1);
    send(&mut kafka, 2, 8);
    kafka.append(1, 0, 8, true);
    reject(&mut kafka, refused);
    kafka.expect(&["refused-batch-appended"]);

    // An earlier attempt may have appended the batch.
    let mut kafka = InvariantHarness::kafka_with_records(1);
    send(&mut kafka, 2, 8);
    kafka.append(1, 0, 8, true);
    reject(&mut kafka, RequestFailure::TimedOut);
    kafka.client_event(KafkaClientEvent::Sent { partition: orders(), batch: 2, to: BrokerId(1) });
    reject(&mut kafka, refused);
    kafka.expect(&[]);
}

#[test]
fn consumers_get_committed_records_once_and_unchanged() {
    let mut kafka = InvariantHarness::kafka_with_records(1);
    consume(&mut kafka, 0, 0);
    seek(&mut kafka, 0);
    consume(&mut kafka, 0, 0);
    kafka.expect(&[]);
    consume(&mut kafka, 0, 0);
    kafka.expect(&["consumer-order"]);
    seek(&mut kafka, 0);
    consume(&mut kafka, 0, 9);
    kafka.expect(&["consumed-record-changed"]);
    kafka.append(1, 0, 8, true);
    consume(&mut kafka, 1, 8);
    kafka.expect(&["read-below-high-watermark"]);
}

#[test]
fn an_unclean_election_may_change_consumed_records() {
    let mut kafka = InvariantHarness::kafka_with_records(1);
    kafka.change_isr(1, 0, &[1]);
    kafka.replicate(1, &[], 0, 8);
    consume(&mut kafka, 0, 0);
    consume(&mut kafka, 1, 8);
    kafka.kill_broker(1);
    kafka.state.kafka.limits.unclean_leader_election = true;
    kafka.elect(2, 1, &[2]);
    kafka.replicate(2, &[], 1, 9);
    seek(&mut kafka, 1);
    consume(&mut kafka, 1, 9);
    kafka.expect(&[]);
    let cause = LossCause::UncleanElection;
    kafka.expect_losses(&[
        ("consumed-record-changed", cause, 1),
        ("committed-record-lost", cause, 1),
    ]);
}

#[test]
fn offsets_are_retained_after_the_last_member_leaves() {
    for (seconds, failures) in [(59, &["active-offsets-expired"][..]), (60, &[])] {
        let mut kafka = InvariantHarness::kafka();
        let only = ALL_INVARIANTS
            .iter()
            .filter(|definition| definition.description.id == "active-offsets-expired");
        kafka.invariants = InvariantSet::new(only);
        kafka.state.kafka.limits.offsets_retention = Duration::from_secs(60);
        let emptied = GroupEvent::GenerationStarted { generation: 2, members: 0 };
        kafka.broker_event(1, BrokerEvent::Group("g".into(), emptied));
        kafka.advance_seconds(seconds);
        let expired =
            GroupEvent::OffsetsRemoved { partitions: [orders()].into(), have_expired: true };
        kafka.broker_event(1, BrokerEvent::Group("g".into(), expired));
        kafka.expect(failures);
    }
}
