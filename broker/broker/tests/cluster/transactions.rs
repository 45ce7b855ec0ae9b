//! Transactions and DeleteRecords, request by request. Broker 1 leads the partition `t-0`; broker 2
//! is the coordinator, and broker 3 takes over from it.

use kafka_wire::error::*;
use kafka_wire::fetch::{FetchPartition, FetchRequest};
use kafka_wire::id::{LeaderEpoch, Offset, ProducerIdAndEpoch as Producer};
use kafka_wire::messages::StrBytes;
use kafka_wire::produce::{PartitionProduceData, ProduceRequest};
use kafka_wire::record_batch::{Record, build_batch, in_transaction};
use kafka_wire::release::{KafkaRelease, table};
use kafka_wire::{Response, messages as m};
use world::Fault;

use super::harness::{Cluster, topic_name};

/// The body of the response to a request.
macro_rules! send_request {
    ($cluster:expr, $broker:expr, $api:ident, $version:expr, $request:expr) => {
        match $cluster.request($broker, $request, $version) {
            Some(Response::$api(body)) => body,
            other => panic!("{other:?}"),
        }
    };
}

fn id<T: From<StrBytes>>() -> T {
    StrBytes::from_static_str("x").into()
}

struct Session {
    cluster: Cluster,
    coordinator: usize,
}

impl Session {
    fn start(settings: &[(&str, &str)]) -> (Self, Producer) {
        Self::start_on(table::V2_5, settings)
    }

    fn start_on(release: &'static KafkaRelease, settings: &[(&str, &str)]) -> (Self, Producer) {
        let mut cluster = Cluster::start(release, 3, settings);
        cluster.create_topic("t", &[&[1, 3]]);
        cluster.create_topic("__transaction_state", &[&[2, 3]]);
        cluster.create_topic("__consumer_offsets", &[&[2, 3]]);
        cluster.run(2);
        let mut session = Self { cluster, coordinator: 2 };
        let mut producer = session.init(Producer::NONE);
        // A broker that gets producer ids from the controller requests a block on first use.
        if producer == Err(COORDINATOR_LOAD_IN_PROGRESS) {
            session.cluster.run(1);
            producer = session.init(Producer::NONE);
        }
        (session, producer.expect("the id is new"))
    }

    fn kill_coordinator(&mut self) {
        self.cluster.apply(&Fault::Kill { node: self.cluster.node(2) });
        self.cluster.run(25);
        self.coordinator = 3;
    }

    fn init(&mut self, current: Producer) -> Result<Producer, i16> {
        let request = m::InitProducerIdRequest::default()
            .with_transactional_id(Some(id()))
            .with_transaction_timeout_ms(40_000)
            .with_producer_id(current.id.into())
            .with_producer_epoch(current.epoch);
        let body = send_request!(self.cluster, self.coordinator, InitProducerId, 3, request);
        let producer = Producer { id: body.producer_id.0, epoch: body.producer_epoch };
        if body.error_code == NONE { Ok(producer) } else { Err(body.error_code) }
    }

    fn add(&mut self, producer: Producer, partitions: &[i32]) -> Vec<i16> {
        let topic = m::add_partitions_to_txn_request::AddPartitionsToTxnTopic::default()
            .with_name(topic_name("t"))
            .with_partitions(partitions.to_vec());
        let request = m::AddPartitionsToTxnRequest::default()
            .with_v3_and_below_transactional_id(id())
            .with_v3_and_below_producer_id(producer.id.into())
            .with_v3_and_below_producer_epoch(producer.epoch)
            .with_v3_and_below_topics(vec![topic]);
        let body = send_request!(self.cluster, self.coordinator, AddPartitionsToTxn, 1, request);
        let results = &body.results_by_topic_v3_and_below[0].results_by_partition;
        results.iter().map(|result| result.partition_error_code).collect()
    }

    /// Tries to add the partition to the transaction, and sends one record regardless of the
    /// result.
    fn send(&mut self, producer: Producer, sequence: i32) -> i16 {
        self.add(producer, &[0]);
        self.produce(producer, sequence)
    }

    fn produce(&mut self, producer: Producer, sequence: i32) -> i16 {
        let batch = build_batch(&[Record { timestamp: -1, key: None, value: None }]);
        let records = in_transaction(&batch, producer, sequence);
        let partitions = [PartitionProduceData {
            topic: topic_name("t"),
            partition: 0,
            records,
            ..Default::default()
        }]
        .into();
        let request = ProduceRequest {
            transactional_id: Some(id()),
            acks: -1,
            timeout_ms: 5_000,
            partitions,
        };
        send_request!(self.cluster, 1, Produce, 8, request).partitions[0].error_code
    }

    fn end(&mut self, producer: Producer, committed: bool) -> i16 {
        let request = m::EndTxnRequest::default()
            .with_transactional_id(id())
            .with_producer_id(producer.id.into())
            .with_producer_epoch(producer.epoch)
            .with_committed(committed);
        let code = send_request!(self.cluster, self.coordinator, EndTxn, 1, request).error_code;
        self.cluster.run(1);
        code
    }

    /// The last stable offset, and the first offsets of aborted transactions.
    fn read_committed(&mut self) -> (i64, Vec<i64>) {
        let partitions = [FetchPartition {
            topic: topic_name("t"),
            partition: 0,
            current_leader_epoch: LeaderEpoch::UNKNOWN,
            fetch_offset: Offset::ZERO,
            log_start_offset: Offset::UNKNOWN,
            max_bytes: 10_000,
            ..FetchPartition::default()
        }];
        let request = FetchRequest {
            isolation_level: 1,
            partitions: partitions.into(),
            ..FetchRequest::default()
        };
        let data = send_request!(self.cluster, 1, Fetch, 11, request).partitions.remove(0);
        let aborted = data.aborted_transactions.expect("aborted transactions were requested");
        (data.last_stable_offset.0, aborted.iter().map(|(_, first)| first.0).collect())
    }

    fn send_offset(&mut self, producer: Producer, offset: i64) {
        use m::txn_offset_commit_request::*;
        let request = m::AddOffsetsToTxnRequest::default()
            .with_transactional_id(id())
            .with_producer_id(producer.id.into())
            .with_producer_epoch(producer.epoch)
            .with_group_id(id());
        assert_eq!(
            send_request!(self.cluster, self.coordinator, AddOffsetsToTxn, 1, request).error_code,
            NONE
        );
        let partition = TxnOffsetCommitRequestPartition::default().with_committed_offset(offset);
        let topic = TxnOffsetCommitRequestTopic::default()
            .with_name(topic_name("t"))
            .with_partitions(vec![partition]);
        let request = TxnOffsetCommitRequest::default()
            .with_group_id(id())
            .with_producer_id(producer.id.into())
            .with_producer_epoch(producer.epoch)
            .with_topics(vec![topic]);
        let body = send_request!(self.cluster, self.coordinator, TxnOffsetCommit, 3, request);
        assert_eq!(body.topics[0].partitions[0].error_code, NONE);
    }

    fn offset(&mut self, require_stable: bool) -> (i64, i16) {
        let topic = m::offset_fetch_request::OffsetFetchRequestTopic::default()
            .with_name(topic_name("t"))
            .with_partition_indexes(vec![0]);
        let request = m::OffsetFetchRequest::default()
            .with_group_id(id())
            .with_topics(Some(vec![topic]))
            .with_require_stable(require_stable);
        let body = send_request!(self.cluster, self.coordinator, OffsetFetch, 7, request);
        let partition = &body.topics[0].partitions[0];
        (partition.committed_offset, partition.error_code)
    }

    fn delete_records(&mut self, broker: usize, offset: i64) -> (i64, i16) {
        use m::delete_records_request::*;
        let topic = DeleteRecordsTopic::default()
            .with_name(topic_name("t"))
            .with_partitions(vec![DeleteRecordsPartition::default().with_offset(offset)]);
        let request =
            DeleteRecordsRequest::default().with_topics(vec![topic]).with_timeout_ms(3_000);
        let body = send_request!(self.cluster, broker, DeleteRecords, 1, request);
        let partition = &body.topics[0].partitions[0];
        (partition.low_watermark, partition.error_code)
    }
}

#[test]
fn records_are_stable_when_their_transaction_has_ended() {
    let (mut session, producer) = Session::start(&[]);
    assert_eq!(session.end(producer, true), INVALID_TXN_STATE);
    assert_eq!(
        session.add(producer, &[0, 1]),
        [OPERATION_NOT_ATTEMPTED, UNKNOWN_TOPIC_OR_PARTITION]
    );
    assert_eq!(session.send(producer, 0), NONE);
    assert_eq!(session.read_committed(), (0, vec![]));
    assert_eq!(
        [true, true, false].map(|commit| session.end(producer, commit)),
        [NONE, NONE, INVALID_TXN_STATE]
    );
    assert_eq!(session.send(producer, 1), NONE);
    assert_eq!(session.read_committed(), (2, vec![]));
    assert_eq!(session.end(producer, false), NONE);
    assert_eq!(session.read_committed(), (4, vec![2]));
}

#[test]
fn a_new_producer_fences_the_old_one() {
    let (mut session, old) = Session::start(&[]);
    session.send(old, 0);
    assert_eq!(session.init(Producer::NONE), Err(CONCURRENT_TRANSACTIONS));
    session.cluster.run(1);
    let new = Producer { epoch: 2, ..old };
    assert_eq!(session.init(Producer::NONE), Ok(new));
    assert_eq!([session.send(old, 1), session.end(old, true)], [INVALID_PRODUCER_EPOCH; 2]);
    assert_eq!(session.init(old), Err(INVALID_PRODUCER_EPOCH));
    assert_eq!(session.read_committed(), (2, vec![0]));
    // KIP-360: the epoch bump request can be retried.
    assert_eq!([session.init(new), session.init(new)], [Ok(Producer { epoch: 3, ..old }); 2]);
}

#[test]
fn transactions_time_out_and_their_ids_expire() {
    let (mut session, producer) = Session::start(&[
        ("transactional.id.expiration.ms", "20000"),
        ("transaction.remove.expired.transaction.cleanup.interval.ms", "1000"),
    ]);
    session.send(producer, 0);
    session.kill_coordinator();
    assert_eq!(session.read_committed(), (0, vec![]));
    session.cluster.run(26);
    assert_eq!(session.read_committed(), (2, vec![0]));
    assert_eq!(session.end(producer, true), INVALID_PRODUCER_EPOCH);
    session.cluster.run(22);
    assert_eq!(session.add(producer, &[0]), [INVALID_PRODUCER_ID_MAPPING]);
}

#[test]
fn transactional_offsets_take_effect_on_commit_on_any_coordinator() {
    let (mut session, producer) = Session::start(&[]);
    for (offset, committed) in [(5, true), (6, false)] {
        session.send_offset(producer, offset);
        assert_eq!(session.offset(true), (-1, UNSTABLE_OFFSET_COMMIT));
        session.end(producer, committed);
        assert_eq!(session.offset(true), (5, NONE));
    }
    session.send_offset(producer, 7);
    session.kill_coordinator();
    assert_eq!(
        [false, true].map(|require_stable| session.offset(require_stable)),
        [(5, NONE), (-1, UNSTABLE_OFFSET_COMMIT)]
    );
    session.end(producer, true);
    assert_eq!(session.offset(true), (7, NONE));
}

#[test]
fn stale_and_excessive_markers_are_rejected() {
    use m::write_txn_markers_request::*;
    let (mut session, _) = Session::start(&[]);
    let marker = |epoch, count| {
        let topic = WritableTxnMarkerTopic::default()
            .with_name(topic_name("t"))
            .with_partition_indexes(vec![0; count]);
        WritableTxnMarker::default().with_coordinator_epoch(epoch).with_topics(vec![topic])
    };
    let request = WriteTxnMarkersRequest::default().with_markers(vec![
        marker(2, 1),
        marker(1, 5_000),
        marker(2, 1),
    ]);
    let markers = send_request!(session.cluster, 1, WriteTxnMarkers, 0, request).markers;
    let codes: Vec<_> =
        markers.iter().map(|marker| marker.topics[0].partitions[0].error_code).collect();
    assert_eq!(codes, [NONE, TRANSACTION_COORDINATOR_FENCED, REQUEST_TIMED_OUT]);
}

#[test]
fn records_are_deleted_on_all_live_replicas() {
    let (mut session, producer) = Session::start(&[]);
    assert_eq!([0, 1, 2].map(|sequence| session.send(producer, sequence)), [NONE; 3]);
    assert_eq!(session.delete_records(3, 1), (-1, NOT_LEADER_OR_FOLLOWER));
    assert_eq!(session.delete_records(1, 4), (-1, OFFSET_OUT_OF_RANGE));
    assert_eq!([2, 1].map(|offset| session.delete_records(1, offset)), [(2, NONE); 2]);
    session.cluster.apply(&Fault::Kill { node: session.cluster.node(3) });
    assert_eq!(session.delete_records(1, -1), (2, REQUEST_TIMED_OUT));
    session.cluster.run(25);
    assert_eq!(session.delete_records(1, -1), (3, NONE));
}

/// KIP-890. Without partition verification, the batch blocks `read_committed` consumers
/// indefinitely.
#[test]
fn a_batch_that_arrives_after_its_transaction_ends_is_rejected() {
    for (verifies, code, stable) in [("true", INVALID_TXN_STATE, 4), ("false", NONE, 2)] {
        let settings = [("transaction.partition.verification.enable", verifies)];
        let (mut session, producer) = Session::start_on(table::V3_9, &settings);
        assert_eq!(session.send(producer, 0), NONE);
        assert_eq!(session.end(producer, false), NONE);
        assert_eq!(session.produce(producer, 1), code);
        let other = build_batch(&vec![Record { timestamp: -1, key: None, value: None }; 2]);
        let data =
            PartitionProduceData { topic: topic_name("t"), records: other, ..Default::default() };
        let request = ProduceRequest {
            acks: -1,
            timeout_ms: 5_000,
            partitions: [data].into(),
            ..Default::default()
        };
        assert_eq!(
            send_request!(session.cluster, 1, Produce, 8, request).partitions[0].error_code,
            NONE
        );
        assert_eq!(session.read_committed().0, stable);
    }
}
