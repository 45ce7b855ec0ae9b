//! Broker 1 follows broker 2, whose responses are simulated by the test.

use broker::mechanism::{EmptyEpoch, Truncation};
use bytes::{Bytes, BytesMut};
use kafka_wire::api_versions::ApiVersionRanges;
use kafka_wire::fetch::{FetchResponse, PartitionData};
use kafka_wire::id::{LeaderEpoch, Offset};
use kafka_wire::messages as m;
use kafka_wire::release::table;
use kafka_wire::{Request, Response};
use machine::{CloseReason, Conn, Duration, Input, Peer};

use super::harness::BrokerHarness;
use super::requests::{leader_and_isr, produce, records, topic_name};

/// A batch as a leader sends it.
fn batch(base: i64, epoch: i32, count: usize) -> Bytes {
    let mut bytes = BytesMut::from(&records(count)[..]);
    kafka_wire::record_batch::set_offset_and_epoch(&mut bytes, Offset(base), LeaderEpoch(epoch));
    bytes.freeze()
}

/// The simulated leader, with the follower's harness and its open connection.
struct Leader {
    harness: BrokerHarness,
    conn: Conn,
}

fn harness_with(truncation: Truncation) -> BrokerHarness {
    BrokerHarness::new(table::V2_5, |mechanisms| {
        mechanisms.truncation = truncation;
        mechanisms.empty_epoch = EmptyEpoch::Removed;
    })
}

impl Leader {
    /// Broker 1 has appended this many records as the leader of epoch 0. Now broker 2 leads in
    /// epoch 1.
    fn new(truncation: Truncation, count: usize) -> Self {
        let mut harness = harness_with(truncation);
        harness.send(leader_and_isr(0, 1, 0, &[1, 2]));
        (0..count).for_each(|_| drop(harness.send(produce(0, 1, 1))));
        Self::of(harness, 1)
    }

    /// Makes broker 2 the leader of `orders-0` in this epoch.
    fn of(mut harness: BrokerHarness, epoch: i32) -> Self {
        harness.send(leader_and_isr(0, 2, epoch, &[2]));
        harness.take_transcript();
        let mut leader = Self { harness, conn: Conn(0) };
        leader.accept();
        leader
    }

    /// Accepts the next connection.
    fn accept(&mut self) {
        self.conn.0 += 1;
        self.harness.input(&Input::Opened { conn: self.conn, peer: Peer::Connected });
    }

    fn is_idle(&self) -> bool {
        self.harness.environment.sent.is_empty()
    }

    fn log_end(&self) -> i64 {
        self.harness.log().log_end_offset().0
    }

    fn next_request(&mut self) -> (Request, i16, i32) {
        let (conn, frame) = self.harness.sent();
        assert_eq!(conn, self.conn);
        let versions = ApiVersionRanges::for_release(table::V2_5);
        let request = kafka_wire::decode_request(frame.slice(4..), &versions);
        let request = request.expect("a valid request");
        (request.body, request.version, request.correlation_id)
    }

    fn respond(&mut self, response: impl Into<Response>, version: i16, correlation_id: i32) {
        let bytes = kafka_wire::encode_response(&response.into(), version, correlation_id);
        self.harness.input(&Input::Received { conn: self.conn, bytes });
    }

    /// Responds to OffsetForLeaderEpoch. Returns the requested epoch.
    fn epoch_ends(&mut self, code: i16, epoch: i32, end: i64) -> i32 {
        let (Request::OffsetForLeaderEpoch(request), version, id) = self.next_request() else {
            panic!("expected an OffsetForLeaderEpoch request")
        };
        let partition = m::offset_for_leader_epoch_response::EpochEndOffset::default()
            .with_error_code(code)
            .with_leader_epoch(if version < 1 { -1 } else { epoch })
            .with_end_offset(end);
        let topic = m::offset_for_leader_epoch_response::OffsetForLeaderTopicResult::default()
            .with_topic(topic_name())
            .with_partitions(vec![partition]);
        let body = m::OffsetForLeaderEpochResponse::default().with_topics(vec![topic]);
        self.respond(body, version, id);
        request.topics[0].partitions[0].leader_epoch
    }

    /// Responds to a fetch. Returns its session id, its session epoch, and the offset of `orders-0`
    /// if the request contains it.
    fn serve(&mut self, code: i16, high_watermark: i64, records: Bytes) -> (i32, i32, Option<i64>) {
        let (Request::Fetch(request), version, id) = self.next_request() else {
            panic!("expected a Fetch request")
        };
        let partition = PartitionData {
            topic: topic_name(),
            error_code: code,
            high_watermark: Offset(high_watermark),
            log_start_offset: Offset::UNKNOWN,
            records,
            ..PartitionData::default()
        };
        let partitions = vec![partition].into();
        self.respond(
            FetchResponse { session_id: 77, partitions, error_code: 0, ..Default::default() },
            version,
            id,
        );
        let offset = request.partitions.first().map(|partition| partition.fetch_offset.0);
        (request.session_id, request.session_epoch, offset)
    }

    /// Responds to ListOffsets.
    fn list_offset(&mut self, offset: i64) {
        let (Request::ListOffsets(_), version, id) = self.next_request() else {
            panic!("expected a ListOffsets request")
        };
        let partition = m::list_offsets_response::ListOffsetsPartitionResponse::default()
            .with_timestamp(-1)
            .with_offset(offset);
        let topic = m::list_offsets_response::ListOffsetsTopicResponse::default()
            .with_name(topic_name())
            .with_partitions(vec![partition]);
        let body = m::ListOffsetsResponse::default().with_topics(vec![topic]);
        self.respond(body, version, id);
    }
}

#[test]
fn a_follower_truncates_its_log_then_replicates_from_its_leader() {
    let mut leader = Leader::new(Truncation::ByLeaderEpochRepeated, 3);
    assert_eq!(leader.epoch_ends(0, 0, 2), 0);
    assert_eq!(leader.log_end(), 2);
    // A full fetch is followed by an incremental one. The high watermark comes from the previous
    // response.
    assert_eq!(leader.serve(0, 2, batch(2, 1, 2)), (0, 0, Some(2)));
    assert_eq!((leader.log_end(), leader.harness.log().high_watermark().0), (4, 2));
    assert_eq!(leader.serve(0, 4, Bytes::new()), (77, 1, Some(4)));
    assert_eq!(leader.harness.log().high_watermark().0, 4);
    // Without changes, the next fetch contains no partitions.
    assert_eq!(leader.serve(0, 4, Bytes::new()), (77, 2, None));
    // A blocked disk delays the next request.
    leader.harness.pause_disk(100);
    leader.serve(0, 4, batch(4, 1, 2));
    assert!(leader.is_idle());
    leader.harness.resume_disk();
    assert_eq!(leader.log_end(), 6);
    assert_eq!(leader.serve(0, 6, Bytes::new()).2, Some(6));
}

#[test]
fn each_truncation_mechanism_sends_the_expected_epoch_requests() {
    let mut leader = Leader::new(Truncation::ByHighWatermark, 3);
    assert_eq!(leader.serve(0, 0, Bytes::new()).2, Some(0));
    let mut leader = Leader::new(Truncation::ByLeaderEpoch, 3);
    leader.epoch_ends(0, 0, 2);
    assert_eq!((leader.serve(0, 0, Bytes::new()).2, leader.log_end()), (Some(2), 2));
    // KIP-279: the leader does not know epoch 2, and the follower's log does not contain the
    // leader's epoch 1.
    let mut harness = harness_with(Truncation::ByLeaderEpochRepeated);
    harness.send(leader_and_isr(0, 1, 0, &[1, 2]));
    harness.send(produce(0, 1, 1));
    harness.send(leader_and_isr(0, 1, 2, &[1, 2]));
    harness.send(produce(0, 1, 2));
    let mut leader = Leader::of(harness, 3);
    assert_eq!(leader.epoch_ends(0, 1, 2), 2);
    assert_eq!((leader.epoch_ends(0, 0, 1), leader.log_end()), (0, 1));
    assert_eq!(leader.serve(0, 0, Bytes::new()).2, Some(1));
}

#[test]
fn a_partition_is_delayed_after_an_error_and_dropped_when_it_is_fenced() {
    let mut leader = Leader::new(Truncation::ByLeaderEpochRepeated, 1);
    leader.epoch_ends(kafka_wire::error::NOT_LEADER_OR_FOLLOWER, -1, -1);
    leader.harness.advance(Duration::from_millis(999));
    assert!(leader.is_idle());
    leader.harness.advance(Duration::from_millis(1));
    leader.epoch_ends(0, 0, 1);
    leader.serve(kafka_wire::error::FENCED_LEADER_EPOCH, -1, Bytes::new());
    leader.harness.advance(Duration::from_secs(60));
    assert!(leader.is_idle());
    leader.harness.send(leader_and_isr(0, 2, 2, &[2]));
    assert!(!leader.is_idle());
}

#[test]
fn a_lost_or_silent_connection_is_replaced() {
    let mut leader = Leader::new(Truncation::ByLeaderEpochRepeated, 1);
    let close = |leader: &mut Leader, reason| {
        leader.harness.input(&Input::Closed { conn: leader.conn, reason });
    };
    leader.next_request();
    close(&mut leader, CloseReason::Reset);
    leader.harness.advance(Duration::from_secs(1));
    leader.conn = Conn(2);
    close(&mut leader, CloseReason::Refused);
    leader.harness.advance(Duration::from_secs(1));
    leader.accept();
    leader.harness.comment("no response for 30 seconds");
    leader.next_request();
    leader.harness.advance(Duration::from_secs(31));
    leader.accept();
    leader.epoch_ends(0, 0, 1);
    assert_eq!(leader.serve(0, 1, Bytes::new()), (0, 0, Some(1)));
    leader.harness.comment("the connection is lost during a fetch: the next one begins anew");
    leader.next_request();
    close(&mut leader, CloseReason::Reset);
    leader.harness.advance(Duration::from_secs(2));
    leader.accept();
    assert_eq!(leader.serve(0, 1, Bytes::new()), (77, 0, Some(1)));
    insta::assert_snapshot!(leader.harness.take_transcript());
}

#[test]
fn an_out_of_range_follower_keeps_records_that_its_leader_may_need() {
    let out_of_range = kafka_wire::error::OFFSET_OUT_OF_RANGE;
    let mut leader = Leader::new(Truncation::ByLeaderEpochRepeated, 5);
    leader.epoch_ends(0, 0, 5);
    // The leader has appended records in the meantime: continue (KAFKA-2143).
    leader.serve(out_of_range, -1, Bytes::new());
    leader.list_offset(9);
    leader.list_offset(0);
    assert_eq!(leader.serve(out_of_range, -1, Bytes::new()), (77, 1, None));
    // The leader's log ends before the follower's: truncate.
    leader.list_offset(4);
    assert_eq!(leader.serve(out_of_range, -1, Bytes::new()).2, Some(4));
    // The leader's log begins after the end of the follower's: restart there, including the high
    // watermark (KAFKA-9491).
    leader.list_offset(30);
    leader.list_offset(20);
    assert_eq!(leader.serve(0, 20, Bytes::new()).2, Some(20));
    assert_eq!((leader.log_end(), leader.harness.log().high_watermark().0), (20, 20));
}
