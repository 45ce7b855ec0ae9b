//! Tests for the liveness invariants.

use kafka_client::event::KafkaClientEvent;
use kafka_wire::id::BrokerId;

use super::{InvariantHarness, broker, orders};

/// Broker 1 leads `orders-0` and is the controller.
fn with_controller() -> InvariantHarness {
    let mut kafka = InvariantHarness::kafka_with_records(1);
    kafka.set_znode("/controller_epoch", b"0");
    kafka.elect_controller(1, "1");
    kafka
}

fn send_to(kafka: &mut InvariantHarness, to: i32) {
    let batch = 1;
    let crc = 8;
    let to = BrokerId(to);
    kafka.client_event(KafkaClientEvent::Offered { partition: orders(), batch, records: 1 });
    kafka.client_event(KafkaClientEvent::Produced {
        partition: orders(),
        batch,
        records: 1,
        crc,
        bytes: bytes::Bytes::new(),
    });
    kafka.client_event(KafkaClientEvent::Sent { partition: orders(), batch, to });
}

/// Asserts that no invariant fails within `seconds`, and that `invariant` fails exactly once within
/// the next `more` seconds.
#[track_caller]
fn fails_between(kafka: &mut InvariantHarness, seconds: u64, more: u64, invariant: &str) {
    kafka.advance_seconds(seconds);
    kafka.expect(&[]);
    kafka.advance_seconds(more);
    kafka.expect(&[invariant]);
}

#[test]
fn a_partition_gets_a_new_leader() {
    let mut kafka = InvariantHarness::kafka_with_records(1);
    kafka.advance_seconds(600);
    kafka.kill_broker(1);
    kafka.advance_seconds(40);
    kafka.elect(2, 1, &[2, 3]);
    kafka.advance_seconds(300);
    kafka.expect(&[]);

    let mut kafka = InvariantHarness::kafka_with_records(1);
    kafka.kill_broker(1);
    kafka.advance_seconds(300);
    kafka.expect(&["partition-gets-leader"]);

    // Without a live in-sync replica no leader can be elected.
    let mut kafka = InvariantHarness::kafka_with_records(1);
    kafka.change_isr(1, 0, &[1]);
    kafka.kill_broker(1);
    kafka.set_partition_state(-1, 1, &[1]);
    kafka.advance_seconds(300);
    kafka.expect(&[]);
}

#[test]
fn a_second_failure_extends_the_time_limit_but_does_not_waive_it() {
    let mut kafka = InvariantHarness::kafka_with_records(1);
    kafka.advance_seconds(100);
    kafka.kill_broker(1);
    kafka.advance_seconds(50);
    kafka.kill_broker(3);
    fails_between(&mut kafka, 50, 10, "partition-gets-leader");
}

#[test]
fn paused_brokers_leave_the_isr() {
    let mut kafka = with_controller();
    kafka.advance_seconds(5);
    kafka.world.down = vec![broker(3)];
    kafka.advance_seconds(300);
    kafka.expect(&["isr-follows-replicas"]);
}

#[test]
fn a_healthy_leader_responds_promptly() {
    let mut kafka = InvariantHarness::kafka_with_records(1);
    kafka.advance_seconds(100);
    send_to(&mut kafka, 1);
    fails_between(&mut kafka, 4, 10, "leader-answers-producer");

    // The request may wait while an in-sync replica is down and until the others have recovered.
    let mut kafka = InvariantHarness::kafka_with_records(1);
    kafka.advance_seconds(100);
    kafka.kill_broker(3);
    send_to(&mut kafka, 1);
    kafka.advance_seconds(20);
    kafka.change_isr(1, 0, &[1, 2]);
    fails_between(&mut kafka, 42, 5, "leader-answers-producer");
}

#[test]
fn preferred_replicas_regain_leadership() {
    let mut kafka = with_controller();
    kafka.elect(2, 1, &[1, 2, 3]);
    fails_between(&mut kafka, 314, 3, "preferred-leader-returns");
}
