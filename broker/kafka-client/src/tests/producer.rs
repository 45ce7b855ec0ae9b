//! Producer tests with broker responses, errors and timeouts.

use kafka_wire::id::Offset;
use kafka_wire::produce::{PartitionProduceResponse, ProduceResponse};
use kafka_wire::release::table;
use kafka_wire::{Api, error};
use machine::{CloseReason, Duration};

use super::scripted::{KafkaClientHarness, metadata, name, producer};
use crate::{ClientKind, ProducerConfig};

fn client(config: ProducerConfig) -> KafkaClientHarness {
    KafkaClientHarness::new(table::V2_5, ClientKind::Producer(config))
}

/// The response for one partition of `orders`.
fn produced(partition: i32, error_code: i16, base: i64) -> ProduceResponse {
    let part = PartitionProduceResponse {
        topic: name("orders"),
        partition,
        error_code,
        base_offset: Offset(base),
        ..Default::default()
    };
    ProduceResponse { partitions: vec![part].into(), ..Default::default() }
}

#[test]
fn a_batch_goes_to_the_leader_and_is_acknowledged() {
    let mut test = client(producer());
    test.accept_with_metadata(metadata(&[(2, 0)]));
    let leader = test.accept_connection();
    test.respond(leader, produced(0, error::NONE, 7));
    let expected = [
        "blocks in send",
        "adds 2 records to batch 0 for orders-0",
        "produces batch 0 of 2 records for orders-0",
        "sends batch 0 for orders-0 to broker 2",
        "learns that batch 0 was acknowledged at orders-0:7",
    ];
    assert_eq!(test.events(), expected);
}

#[test]
fn a_batch_is_retried_on_the_new_leader() {
    let mut test = client(producer());
    test.accept_with_metadata(metadata(&[(1, 0)]));
    let leader = test.accept_connection();
    let before = test.produced(leader);
    test.harness.advance(Duration::from_secs(1));
    test.respond(leader, produced(0, error::NOT_LEADER_OR_FOLLOWER, -1));
    test.respond_to_metadata(metadata(&[(2, 1)]));
    test.harness.advance(Duration::from_millis(100));
    let leader = test.connection_with_request(Api::Produce);
    assert_eq!(test.produced(leader), before, "a retry sends the same bytes");
    test.respond(leader, produced(0, error::NONE, 3));
    let expected = [
        "will retry batch 0 for orders-0: NOT_LEADER_OR_FOLLOWER",
        "sends batch 0 for orders-0 to broker 2",
        "learns that batch 0 was acknowledged at orders-0:3",
    ];
    assert_eq!(test.events()[4..], expected);
}

#[test]
fn metadata_is_requested_before_batches_are_sent() {
    let mut test = client(producer());
    let bootstrap = test.accept_with_metadata(metadata(&[(1, 0)]));
    let leader = test.accept_connection();
    test.harness.closed(bootstrap, CloseReason::Reset);
    test.harness.closed(leader, CloseReason::Reset);
    test.harness.advance(Duration::from_secs(1));
    let leader = test.accept_connection();
    let apis: Vec<_> = test.open(leader).iter().map(|request| request.body.api()).collect();
    assert_eq!(apis, [Api::Metadata, Api::Produce]);
}

#[test]
fn metadata_with_a_stale_leader_epoch_is_ignored() {
    let mut test = client(producer());
    test.accept_with_metadata(metadata(&[(1, 5)]));
    let leader = test.accept_connection();
    test.harness.advance(Duration::from_secs(1));
    test.respond(leader, produced(0, error::NOT_LEADER_OR_FOLLOWER, -1));
    test.respond_to_metadata(metadata(&[(2, 4)]));
    test.harness.advance(Duration::from_millis(100));
    assert_eq!(
        test.connection_with_request(Api::Produce),
        leader,
        "the producer keeps the leader from epoch 5"
    );
}

#[test]
fn a_timed_out_request_is_retried_on_a_new_connection() {
    let mut test = client(producer());
    test.accept_with_metadata(metadata(&[(2, 0)]));
    let leader = test.accept_connection();
    test.harness.advance(Duration::from_millis(30_300));
    assert_ne!(test.accept_connection(), leader);
    let expected = [
        "will retry batch 0 for orders-0: request timed out",
        "sends batch 0 for orders-0 to broker 2",
    ];
    assert_eq!(test.events()[4..], expected);
}

#[test]
fn the_delivery_timeout_starts_at_send() {
    let mut test = client(ProducerConfig {
        delivery_timeout: Duration::from_millis(400),
        request_timeout: Duration::from_millis(300),
        ..producer()
    });
    test.accept_with_metadata(metadata(&[(2, 0)]));
    let leader = test.last_conn();
    test.harness.closed(leader, CloseReason::Refused);
    test.harness.advance(Duration::from_millis(60));
    let leader = test.last_conn();
    test.harness.closed(leader, CloseReason::Refused);
    test.harness.take_transcript();
    test.harness.advance(Duration::from_millis(340));
    let text = test.harness.take_transcript();
    assert!(text.contains("0.400s") && text.contains("fails to deliver batch 0"), "{text}");
}

#[test]
fn non_retriable_errors_fail_the_batch() {
    let mut test = client(producer());
    test.accept_with_metadata(metadata(&[(2, 0)]));
    let leader = test.accept_connection();
    test.harness.take_transcript();
    test.respond(leader, produced(0, error::MESSAGE_TOO_LARGE, -1));
    let expected = ["fails to deliver batch 0 to orders-0: MESSAGE_TOO_LARGE"];
    assert_eq!(test.events(), expected);
}

#[test]
fn retries_are_counted() {
    let mut test = client(ProducerConfig { retries: 1, ..producer() });
    test.accept_with_metadata(metadata(&[(2, 0)]));
    let leader = test.accept_connection();
    test.harness.take_transcript();
    test.respond(leader, produced(0, error::NOT_ENOUGH_REPLICAS, -1));
    test.harness.advance(Duration::from_millis(100));
    test.respond(leader, produced(0, error::NOT_ENOUGH_REPLICAS, -1));
    let expected = [
        "will retry batch 0 for orders-0: NOT_ENOUGH_REPLICAS",
        "sends batch 0 for orders-0 to broker 2",
        "fails to deliver batch 0 to orders-0: NOT_ENOUGH_REPLICAS",
    ];
    assert_eq!(test.events(), expected);
}

#[test]
fn acks_0_does_not_wait_for_a_response() {
    let mut test = client(ProducerConfig { acks: 0, ..producer() });
    test.accept_with_metadata(metadata(&[(2, 0)]));
    test.harness.take_transcript();
    test.accept_connection();
    let expected = [
        "sends batch 0 for orders-0 to broker 2",
        "learns that batch 0 was acknowledged at orders-0:-1",
    ];
    assert_eq!(test.events(), expected);
}

#[test]
fn max_in_flight_is_enforced_and_a_limit_of_one_preserves_order() {
    for in_flight_max in [1, 5] {
        let mut test = client(ProducerConfig {
            in_flight_max,
            interval: Duration::from_millis(10),
            batches_max: Some(20),
            batch_bytes: 0,
            ..producer()
        });
        test.accept_with_metadata(metadata(&[(2, 0)]));
        let leader = test.accept_connection();
        test.harness.advance(Duration::from_millis(500));
        assert_eq!(test.open(leader).len(), in_flight_max as usize);
        for base in 0..20 {
            test.respond(leader, produced(0, error::NONE, base));
            let left = 19 - base as usize;
            assert_eq!(test.open(leader).len(), left.min(in_flight_max as usize));
        }
        let text = test.harness.take_transcript();
        assert_eq!(text.matches("acknowledged at orders-0").count(), 20, "{text}");
    }
}

#[test]
fn a_backlog_is_sent_in_few_requests() {
    let mut test = client(ProducerConfig {
        interval: Duration::from_millis(10),
        batches_max: Some(20),
        ..producer()
    });
    test.accept_with_metadata(metadata(&[(2, 0)]));
    test.harness.advance(Duration::from_millis(500));
    let text = test.harness.take_transcript();
    assert_eq!(
        text.matches("produces batch").count(),
        1,
        "the first blocked send is reported: {text}"
    );
    let leader = test.accept_connection();
    let text = test.harness.take_transcript();
    assert!(text.contains("produces batch 1 of 38 records for orders-0"), "{text}");
    assert_eq!(test.open(leader).len(), 2);
    test.respond(leader, produced(0, error::NONE, 0));
    test.respond(leader, produced(0, error::NONE, 2));
    let text = test.harness.take_transcript();
    assert_eq!(text.matches("acknowledged at orders-0").count(), 2, "{text}");
}

#[test]
fn send_blocks_while_the_buffer_is_full() {
    let mut test = client(ProducerConfig {
        interval: Duration::from_millis(10),
        batches_max: None,
        buffer_bytes: 700,
        ..producer()
    });
    test.accept_with_metadata(metadata(&[(2, 0)]));
    let leader = test.accept_connection();
    test.harness.take_transcript();
    test.harness.advance(Duration::from_secs(1));
    assert_eq!(test.open(leader).len(), 4, "only the batches that fit in the buffer are produced");
    test.respond(leader, produced(0, error::NONE, 0));
    assert_eq!(test.open(leader).len(), 4, "the freed space admits one more batch");
    test.harness.advance(Duration::from_secs(1));
    assert_eq!(test.open(leader).len(), 4, "no further batch fits");
}

#[test]
fn partitions_are_chosen_round_robin() {
    let mut test = client(ProducerConfig {
        interval: Duration::from_millis(10),
        batches_max: Some(4),
        ..producer()
    });
    test.accept_with_metadata(metadata(&[(2, 0), (2, 0), (2, 0)]));
    test.accept_connection();
    test.harness.advance(Duration::from_millis(100));
    let events = test.events();
    let produced = events.iter().filter_map(|event| event.strip_prefix("produces batch "));
    let partitions: Vec<_> = produced.filter_map(|event| event.rsplit_once(' ')).collect();
    let partitions: Vec<_> = partitions.into_iter().map(|(_, partition)| partition).collect();
    assert_eq!(partitions, ["orders-0", "orders-1", "orders-2", "orders-0"]);
}

#[test]
fn the_reconnect_backoff_doubles_up_to_a_second() {
    let mut test = client(producer());
    let mut gaps = Vec::new();
    for _ in 0..8 {
        let conn = test.last_conn();
        let before = test.harness.now();
        test.harness.closed(conn, CloseReason::Refused);
        while test.last_conn() == conn {
            test.harness.advance(Duration::from_millis(1));
        }
        gaps.push(test.harness.now().duration_since(before).as_millis());
    }
    let bounds = [50, 100, 200, 400, 800, 1_000, 1_000, 1_000];
    for (gap, bound) in gaps.iter().zip(bounds) {
        assert!((bound * 8 / 10..=bound * 12 / 10 + 51).contains(gap), "{gaps:?}");
    }
}

#[test]
fn error_names_depend_on_the_release() {
    use kafka_wire::release::table;
    let failure = crate::event::RequestFailure::Error(error::ErrorCode::NOT_LEADER_OR_FOLLOWER);
    assert_eq!(failure.message(table::V2_5).to_string(), "NOT_LEADER_FOR_PARTITION");
    assert_eq!(failure.message(table::V2_8).to_string(), "NOT_LEADER_OR_FOLLOWER");
}
