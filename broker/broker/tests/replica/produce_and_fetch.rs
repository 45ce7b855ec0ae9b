//! Produce and fetch requests from clients and followers: what is appended, committed, acknowledged
//! and returned.

use kafka_wire::release::{KafkaRelease, table};
use machine::Duration;

use super::harness::BrokerHarness;
use super::requests::{fetch, fetch_from, leader_and_isr, produce};

/// Broker 1 leads `orders-0` with all replicas in sync.
fn leader(release: &'static KafkaRelease) -> BrokerHarness {
    let mut harness = BrokerHarness::new(release, |_| {});
    harness.send(leader_and_isr(0, 1, 0, &[1, 2, 3]));
    harness.take_transcript();
    harness
}

#[test]
fn a_record_is_acknowledged_when_all_in_sync_replicas_have_it() {
    let mut harness = leader(table::V2_3);
    for replica in [2, 3, -1] {
        harness.send(fetch_from(replica, 0, 0));
    }
    harness.comment("both followers get the records, the consumer does not");
    harness.send(produce(0, -1, 10));
    harness.send(fetch_from(2, 10, 0));
    harness.comment("the next fetch of the second follower commits them");
    harness.send(fetch_from(3, 10, 0));
    insta::assert_snapshot!(harness.take_transcript());
}

#[test]
fn only_kafka_2_4_and_2_5_propagate_the_high_watermark_immediately() {
    for (release, is_sent) in [(table::V2_3, false), (table::V2_5, true), (table::V2_8, false)] {
        let mut harness = leader(release);
        harness.send(produce(0, -1, 1));
        harness.send(fetch_from(2, 1, 0));
        let transcript = harness.send(fetch_from(3, 1, 0));
        assert_eq!(
            transcript.contains("#3 ← NONE | 0 NONE high watermark 1"),
            is_sent,
            "{release}"
        );
        harness.advance(Duration::from_millis(500));
        assert!(harness.pending.is_empty());
    }
}

#[test]
fn with_too_few_in_sync_replicas_records_are_rejected_or_committed_with_an_error() {
    let mut harness = leader(table::V2_5);
    harness.send(leader_and_isr(0, 1, 1, &[1]));
    assert!(harness.send(produce(0, -1, 1)).contains("← NONE | 0 NOT_ENOUGH_REPLICAS"));
    assert_eq!(harness.log().log_end_offset().0, 0);
    assert!(harness.send(produce(0, 1, 1)).contains("← NONE | 0 NONE base offset 0"));
    harness.send(leader_and_isr(0, 1, 2, &[1, 2]));
    harness.send(produce(0, -1, 1));
    let transcript = harness.send(leader_and_isr(0, 1, 3, &[1]));
    assert!(transcript.contains("← NONE | 0 NOT_ENOUGH_REPLICAS_AFTER_APPEND"), "{transcript}");
    assert_eq!(harness.log().high_watermark().0, 2);
}

#[test]
fn delayed_requests_time_out() {
    let mut harness = leader(table::V2_5);
    harness.send(produce(0, -1, 1));
    harness.send(fetch_from(-1, 0, -1));
    harness.take_transcript();
    harness.advance(Duration::from_millis(499));
    harness.comment("half a second has passed for the consumer, then 30 seconds for the producer");
    harness.advance(Duration::from_secs(31));
    insta::assert_snapshot!(harness.take_transcript());
}

#[test]
fn delayed_requests_fail_when_the_leader_steps_down() {
    let mut harness = leader(table::V2_5);
    harness.send(produce(0, -1, 1));
    harness.send(fetch_from(-1, 0, 0));
    harness.take_transcript();
    harness.send(leader_and_isr(0, 2, 1, &[2, 3]));
    harness.send(produce(0, 1, 1));
    harness.send(produce(0, 0, 1));
    insta::assert_snapshot!(harness.take_transcript());
}

#[test]
fn a_blocked_disk_delays_a_request_without_appending_twice() {
    let mut harness = leader(table::V2_5);
    harness.pause_disk(100);
    harness.send(produce(0, 1, 3));
    harness.advance(Duration::from_secs(3));
    assert_eq!(harness.pending.len(), 1);
    harness.resume_disk();
    assert!(harness.pending.is_empty());
    assert_eq!(harness.log().log_end_offset().0, 3);
}

#[test]
fn with_flush_messages_an_acknowledgement_waits_for_the_disk() {
    let properties = [("log.flush.interval.messages", "1")];
    let mut harness = BrokerHarness::with_properties(table::V2_5, &properties, |_| {});
    harness.send(leader_and_isr(0, 1, 0, &[1]));
    harness.pause_disk(0);
    harness.send(produce(0, 1, 3));
    assert_eq!((harness.log().log_end_offset().0, harness.pending.len()), (3, 1));
    harness.resume_disk();
    assert_eq!((harness.log().log_end_offset().0, harness.pending.len()), (3, 0));
}

#[test]
fn an_incremental_session_returns_only_changes() {
    let mut harness = BrokerHarness::new(table::V2_5, |_| {});
    for partition in 0..3 {
        harness.send(leader_and_isr(partition, 1, 0, &[1]));
    }
    harness.take_transcript();
    harness.comment("the first response names all partitions");
    harness.send(fetch(-1, (0, 0), &[(0, 0, -1), (1, 0, -1), (2, 0, -1)]));
    harness.advance(Duration::from_millis(500));
    let session = harness.session;
    harness.comment("the next ones name those with changes");
    harness.send(fetch(-1, (session, 1), &[]));
    harness.send(produce(1, 1, 2));
    harness.send(fetch(-1, (session, 2), &[(1, 2, -1)]));
    harness.advance(Duration::from_millis(500));
    harness.comment("a wrong epoch, an unknown session, the end of the session");
    harness.send(fetch(-1, (session, 7), &[]));
    harness.send(fetch(-1, (session - 1, 1), &[]));
    harness.send(fetch(-1, (session, -1), &[(0, 0, -1)]));
    harness.send(fetch(-1, (session, 3), &[]));
    insta::assert_snapshot!(harness.take_transcript());
}
