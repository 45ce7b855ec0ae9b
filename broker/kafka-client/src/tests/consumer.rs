//! Consumer tests with leader changes and lost records.

use bytes::{Bytes, BytesMut};
use kafka_wire::fetch::{FetchResponse, PartitionData};
use kafka_wire::id::{LeaderEpoch, Offset};
use kafka_wire::messages as m;
use kafka_wire::messages::list_offsets_response::{
    ListOffsetsPartitionResponse, ListOffsetsTopicResponse,
};
use kafka_wire::messages::offset_for_leader_epoch_response::{
    EpochEndOffset, OffsetForLeaderTopicResult,
};
use kafka_wire::record_batch::{self, Record};
use kafka_wire::release::table;
use kafka_wire::{Api, error};
use machine::{Conn, Duration};

use super::scripted::{KafkaClientHarness, consumer, metadata, name};
use crate::ClientKind;

fn client() -> KafkaClientHarness {
    KafkaClientHarness::new(table::V2_5, ClientKind::Consumer(consumer()))
}

/// A batch of two records at this offset in this epoch.
fn records(base: i64, epoch: i32) -> Bytes {
    let value = Some(Bytes::from_static(b"value"));
    let record = Record { timestamp: 1_600_000_000_000, key: None, value };
    let mut bytes = BytesMut::from(&record_batch::build_batch(&[record.clone(), record])[..]);
    record_batch::set_offset_and_epoch(&mut bytes, Offset(base), LeaderEpoch(epoch));
    bytes.freeze()
}

fn fetched(session_id: i32, parts: Vec<(i32, i16, Bytes)>) -> FetchResponse {
    let parts = parts.into_iter().map(|(partition, error_code, records)| {
        let topic = name("orders");
        PartitionData { topic, partition, error_code, records, ..PartitionData::default() }
    });
    FetchResponse { session_id, partitions: parts.collect(), ..FetchResponse::default() }
}

fn begins(partition: i32, offset: i64, epoch: i32) -> m::ListOffsetsResponse {
    let part = ListOffsetsPartitionResponse::default().with_partition_index(partition);
    let part = part.with_offset(offset).with_leader_epoch(epoch).with_timestamp(-1);
    let topic = ListOffsetsTopicResponse::default().with_name(name("orders"));
    m::ListOffsetsResponse::default().with_topics(vec![topic.with_partitions(vec![part])])
}

fn epoch_ends(epoch: i32, offset: i64) -> m::OffsetForLeaderEpochResponse {
    let part = EpochEndOffset::default().with_partition(0);
    let part = part.with_leader_epoch(epoch).with_end_offset(offset);
    let topic = OffsetForLeaderTopicResult::default().with_topic(name("orders"));
    m::OffsetForLeaderEpochResponse::default().with_topics(vec![topic.with_partitions(vec![part])])
}

/// Returns a consumer that has consumed offsets 0 to 3 of orders-0 from broker 1 in epoch 0, and
/// its connection to that broker.
fn consumer_with_position() -> (KafkaClientHarness, Conn) {
    let mut test = client();
    test.accept_with_metadata(metadata(&[(1, 0)]));
    let leader = test.accept_connection();
    test.respond(leader, begins(0, 0, 0));
    let both = [records(0, 0), records(2, 0)].concat();
    test.respond(leader, fetched(77, vec![(0, error::NONE, both.into())]));
    (test, leader)
}

#[test]
fn consumer_fetches_from_the_earliest_offset_in_a_fetch_session() {
    let (mut test, leader) = consumer_with_position();
    let expected = ["starts at orders-0:0", "consumes orders-0:0..1", "consumes orders-0:2..3"];
    assert_eq!(test.events(), expected);
    assert_eq!(test.fetch(leader), (77, 1, vec![(0, 4)]));
    test.respond(leader, fetched(77, Vec::new()));
    assert_eq!(test.fetch(leader), (77, 2, vec![]), "the request lists only changed positions");
}

#[test]
fn an_out_of_range_position_is_reset() {
    let (mut test, leader) = consumer_with_position();
    test.events();
    test.respond(leader, fetched(77, vec![(0, error::OFFSET_OUT_OF_RANGE, Bytes::new())]));
    test.respond(leader, begins(0, 2, 0));
    let expected = [
        "cannot fetch orders-0: OFFSET_OUT_OF_RANGE",
        "resets its out-of-range position to orders-0:2",
    ];
    assert_eq!(test.events(), expected);
    assert_eq!(test.fetch(leader), (77, 2, vec![(0, 2)]));
}

#[test]
fn corrupt_batches_are_reported_and_fetched_again() {
    let (mut test, leader) = consumer_with_position();
    let mut damaged = BytesMut::from(&records(4, 0)[..]);
    let last = damaged.len() - 2;
    damaged[last] ^= 1;
    test.harness.take_transcript();
    test.respond(leader, fetched(77, vec![(0, error::NONE, damaged.freeze())]));
    test.harness.advance(Duration::from_millis(100));
    assert_eq!(test.events(), ["receives a corrupt batch at orders-0:4"]);
    assert_eq!(test.fetch(leader), (77, 2, vec![(0, 4)]));
}

#[test]
fn batches_below_the_position_are_not_consumed_again() {
    let (mut test, leader) = consumer_with_position();
    let twice = [records(2, 0), records(4, 0)].concat();
    test.harness.take_transcript();
    test.respond(leader, fetched(77, vec![(0, error::NONE, twice.into())]));
    let text = test.harness.take_transcript();
    assert!(!text.contains("orders-0:2..3") && text.contains("orders-0:4..5"), "{text}");
    let nothing = test.open(leader).len();
    test.respond(leader, fetched(77, vec![(0, error::NONE, records(0, 0))]));
    test.harness.advance(Duration::from_millis(50));
    assert_eq!(
        test.open(leader).len(),
        nothing - 1,
        "the consumer backs off after receiving only old records"
    );
}

#[test]
fn a_duplicate_batch_in_one_response_is_consumed_twice() {
    let (mut test, leader) = consumer_with_position();
    let twice = [records(4, 0), records(4, 0)].concat();
    test.harness.take_transcript();
    test.respond(leader, fetched(77, vec![(0, error::NONE, twice.into())]));
    let text = test.harness.take_transcript();
    assert_eq!(text.matches("consumes orders-0:4..5").count(), 2, "{text}");
    assert_eq!(test.fetch(leader), (77, 2, vec![(0, 6)]));
}

#[test]
fn the_position_is_validated_after_a_leader_change() {
    let (mut test, leader) = consumer_with_position();
    test.harness.advance(Duration::from_secs(1));
    test.harness.take_transcript();
    test.respond(leader, fetched(77, vec![(0, error::FENCED_LEADER_EPOCH, Bytes::new())]));
    test.respond_to_metadata(metadata(&[(2, 3)]));
    test.harness.advance(Duration::from_millis(100));
    let leader = test.connection_with_request(Api::OffsetForLeaderEpoch);
    test.respond(leader, epoch_ends(0, 4));
    assert_eq!(test.events(), ["cannot fetch orders-0: FENCED_LEADER_EPOCH"]);
    assert_eq!(test.fetch(leader), (0, 0, vec![(0, 4)]));
}

#[test]
fn consumer_resumes_at_the_divergent_offset_after_truncation() {
    let (mut test, leader) = consumer_with_position();
    test.harness.advance(Duration::from_secs(1));
    test.respond(leader, fetched(77, vec![(0, error::NOT_LEADER_OR_FOLLOWER, Bytes::new())]));
    test.respond_to_metadata(metadata(&[(2, 1)]));
    test.harness.advance(Duration::from_millis(100));
    let leader = test.connection_with_request(Api::OffsetForLeaderEpoch);
    test.harness.take_transcript();
    test.respond(leader, epoch_ends(0, 2));
    assert_eq!(test.events(), ["resets its out-of-range position to orders-0:2"]);
    assert_eq!(test.fetch(leader), (0, 0, vec![(0, 2)]));
}

#[test]
fn an_unknown_fetch_session_is_replaced() {
    let (mut test, leader) = consumer_with_position();
    let gone = error::FETCH_SESSION_ID_NOT_FOUND;
    test.respond(leader, FetchResponse { error_code: gone, ..FetchResponse::default() });
    assert_eq!(test.fetch(leader), (0, 0, vec![(0, 4)]));
}

#[test]
fn each_partition_is_fetched_from_its_leader() {
    let mut test = client();
    test.accept_with_metadata(metadata(&[(1, 0), (2, 0)]));
    let dialled: Vec<Conn> = test.harness.connects().iter().map(|(conn, _)| *conn).collect();
    assert_eq!(dialled.len(), 3, "bootstrap and both leaders");
}
