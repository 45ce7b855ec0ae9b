//! Tests for control requests and the epochs that fence stale requests.

use broker::mechanism::{BrokerEpochCheck, FetchFencing};
use kafka_wire::Request;
use kafka_wire::id::BrokerId;
use kafka_wire::messages as m;
use kafka_wire::release::table;
use machine::Duration;

use super::harness::BrokerHarness;
use super::requests::{epoch_end, fetch_from, leader_and_isr, list_latest, produce, stop_replica};

#[test]
fn stale_controller_and_broker_epochs_are_rejected() {
    for (check, response_to_newer) in [
        (BrokerEpochCheck::On, "NONE | 0 NONE"),
        (BrokerEpochCheck::RejectsNewer, "UNKNOWN_SERVER_ERROR"),
    ] {
        let mut harness =
            BrokerHarness::new(table::V2_5, |mechanisms| mechanisms.broker_epoch = check);
        let cases = [
            (5, 100, 0, "NONE | 0 NONE"),
            // An older controller epoch; then an older, a newer and an unknown broker epoch.
            (4, 100, 1, "STALE_CONTROLLER_EPOCH"),
            (5, 99, 2, "STALE_BROKER_EPOCH"),
            (5, 101, 3, response_to_newer),
            (6, -1, 4, "NONE | 0 NONE"),
            // A leader epoch that was already applied.
            (6, 100, 4, "NONE | 0 STALE_CONTROLLER_EPOCH"),
        ];
        for (controller_epoch, broker_epoch, leader_epoch, expected) in cases {
            let request = leader_and_isr(0, 1, leader_epoch, &[1, 2])
                .with_controller_epoch(controller_epoch)
                .with_broker_epoch(broker_epoch);
            let transcript = harness.send(request);
            let response = transcript.lines().last().and_then(|line| line.split_once("← "));
            assert_eq!(response.expect("a response").1, expected, "{check:?} {transcript}");
        }
        let mut for_others = leader_and_isr(1, 2, 0, &[2]).with_controller_epoch(6);
        for_others.topic_states[0].partition_states[0].replicas = vec![m::BrokerId(2)];
        assert!(harness.send(for_others).contains("| 1 UNKNOWN_TOPIC_OR_PARTITION"));
    }
}

#[test]
fn requests_with_another_leader_epoch_are_fenced() {
    for fencing in [FetchFencing::On, FetchFencing::Off] {
        let mut harness =
            BrokerHarness::new(table::V2_5, |mechanisms| mechanisms.fetch_fencing = fencing);
        harness.send(leader_and_isr(0, 1, 3, &[1, 2, 3]));
        harness.send(produce(0, 1, 1));
        let errors = [(2, "FENCED_LEADER_EPOCH"), (3, "NONE"), (4, "UNKNOWN_LEADER_EPOCH")];
        for (epoch, error) in errors {
            let error = if fencing == FetchFencing::On { error } else { "NONE" };
            for request in [fetch_from(2, 0, epoch), list_latest(2, epoch), epoch_end(3, epoch)] {
                let transcript = harness.send(request);
                assert!(transcript.contains(&format!("← NONE | 0 {error}")), "{transcript}");
            }
        }
        harness.send(leader_and_isr(0, 2, 4, &[2]));
        assert!(harness.send(fetch_from(3, 0, -1)).contains("| 0 NOT_LEADER_OR_FOLLOWER"));
        // Consumers may read from a follower (KIP-392).
        harness.send(fetch_from(-1, 0, -1));
        harness.take_transcript();
        harness.advance(Duration::from_millis(500));
        let transcript = harness.take_transcript();
        assert!(transcript.contains("← NONE | 0 NONE"), "{transcript}");
        harness.metadata.topics.clear();
        let unknown = super::requests::fetch(-1, (0, -1), &[(7, 0, -1)]);
        assert!(harness.send(unknown).contains("| 7 UNKNOWN_TOPIC_OR_PARTITION"));
    }
}

#[test]
fn a_new_leader_hides_its_last_offset_from_clients_until_the_followers_have_caught_up() {
    let mut harness = BrokerHarness::new(table::V2_5, |_| {});
    harness.send(leader_and_isr(0, 1, 0, &[1, 2]));
    harness.send(produce(0, 1, 5));
    harness.send(leader_and_isr(0, 1, 1, &[1, 2]));
    let latest = || list_latest(-1, -1);
    assert!(harness.send(latest()).contains("| 0 OFFSET_NOT_AVAILABLE"));
    assert!(harness.send_version(latest(), 4).contains("| 0 LEADER_NOT_AVAILABLE"));
    assert!(harness.send(list_latest(2, 1)).contains("| 0 NONE offset 5"));
    harness.send(fetch_from(2, 5, 1));
    assert!(harness.send(latest()).contains("| 0 NONE offset 5"));
}

#[test]
fn a_stopped_replica_continues_to_lead_unless_it_is_deleted() {
    let mut harness = BrokerHarness::new(table::V2_5, |_| {});
    harness.send(leader_and_isr(0, 1, 0, &[1, 2]));
    harness.send(produce(0, -1, 1));
    harness.send(fetch_from(-1, 0, -1));
    harness.send(stop_replica(0, false));
    assert_eq!(harness.pending.len(), 2);
    harness.take_transcript();
    harness.send(stop_replica(0, true));
    harness.send(stop_replica(0, true));
    assert!(harness.manager.view().is_empty());
    insta::assert_snapshot!(harness.take_transcript());
}

#[test]
fn a_dead_leader_is_not_followed() {
    let mut harness = BrokerHarness::new(table::V2_5, |_| {});
    harness.send(leader_and_isr(0, 9, 0, &[9]));
    let [view] = &harness.manager.view()[..] else { panic!("expected exactly one partition") };
    assert_eq!((view.leader_epoch.0, view.leader), (-1, BrokerId::NONE));
    let request = Request::from(leader_and_isr(0, 2, 1, &[2]));
    assert!(harness.send(request).contains("c1 connects to b2:9092"));
}
