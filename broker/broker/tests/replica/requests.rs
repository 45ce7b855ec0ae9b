//! Requests for the topic `orders`, and descriptions of requests and responses for transcripts.

use bytes::Bytes;
use kafka_wire::fetch::{FetchPartition, FetchRequest};
use kafka_wire::id::{BrokerId, LeaderEpoch, Offset};
use kafka_wire::messages as m;
use kafka_wire::messages::StrBytes;
use kafka_wire::produce::{PartitionProduceData, ProduceRequest};
use kafka_wire::record_batch::{Record, build_batch, split_batches};
use kafka_wire::{Request, Response, error};

use crate::environment::EPOCH_MS;

pub fn topic_name() -> m::TopicName {
    m::TopicName(StrBytes::from_static_str("orders"))
}

pub fn records(count: usize) -> Bytes {
    let value = Some(Bytes::from_static(b"value"));
    build_batch(&vec![Record { timestamp: EPOCH_MS, key: None, value }; count])
}

pub fn produce(partition: i32, acks: i16, count: usize) -> Request {
    let data = PartitionProduceData {
        topic: topic_name(),
        partition,
        records: records(count),
        ..Default::default()
    };
    ProduceRequest { acks, timeout_ms: 30_000, partitions: vec![data].into(), ..Default::default() }
        .into()
}

/// A fetch from a follower (or a consumer if `replica` is -1) in a session (id and epoch). Each
/// partition has a fetch offset and an expected leader epoch.
pub fn fetch(replica: i32, session: (i32, i32), partitions: &[(i32, i64, i32)]) -> Request {
    let partitions = partitions.iter().map(|(number, offset, epoch)| FetchPartition {
        topic: topic_name(),
        partition: *number,
        current_leader_epoch: LeaderEpoch(*epoch),
        fetch_offset: Offset(*offset),
        log_start_offset: Offset::UNKNOWN,
        max_bytes: 1_048_576,
        ..FetchPartition::default()
    });
    FetchRequest {
        replica_id: BrokerId(replica),
        max_wait_ms: 500,
        min_bytes: 1,
        max_bytes: 10_485_760,
        session_id: session.0,
        session_epoch: session.1,
        partitions: partitions.collect(),
        ..FetchRequest::default()
    }
    .into()
}

/// A fetch of `orders-0` without a session.
pub fn fetch_from(replica: i32, offset: i64, epoch: i32) -> Request {
    fetch(replica, (0, -1), &[(0, offset, epoch)])
}

/// A LeaderAndIsr request from controller 1 for a partition with the replicas 1, 2 and 3.
pub fn leader_and_isr(
    partition: i32,
    leader: i32,
    epoch: i32,
    isr: &[i32],
) -> m::LeaderAndIsrRequest {
    let ids = |ids: &[i32]| ids.iter().map(|id| m::BrokerId(*id)).collect::<Vec<_>>();
    let state = m::leader_and_isr_request::LeaderAndIsrPartitionState::default()
        .with_partition_index(partition)
        .with_controller_epoch(1)
        .with_leader(m::BrokerId(leader))
        .with_leader_epoch(epoch)
        .with_isr(ids(isr))
        .with_partition_epoch(epoch)
        .with_replicas(ids(&[1, 2, 3]));
    let topic = m::leader_and_isr_request::LeaderAndIsrTopicState::default()
        .with_topic_name(topic_name())
        .with_partition_states(vec![state]);
    m::LeaderAndIsrRequest::default()
        .with_controller_id(m::BrokerId(1))
        .with_controller_epoch(1)
        .with_broker_epoch(100)
        .with_topic_states(vec![topic])
}

pub fn stop_replica(partition: i32, delete: bool) -> Request {
    let topic = m::stop_replica_request::StopReplicaTopicV1::default()
        .with_name(topic_name())
        .with_partition_indexes(vec![partition]);
    m::StopReplicaRequest::default()
        .with_controller_epoch(1)
        .with_broker_epoch(100)
        .with_delete_partitions(delete)
        .with_topics(vec![topic])
        .into()
}

/// Requests the last offset of `orders-0`.
pub fn list_latest(replica: i32, epoch: i32) -> Request {
    let partition = m::list_offsets_request::ListOffsetsPartition::default()
        .with_current_leader_epoch(epoch)
        .with_timestamp(-1);
    let topic = m::list_offsets_request::ListOffsetsTopic::default()
        .with_name(topic_name())
        .with_partitions(vec![partition]);
    let request = m::ListOffsetsRequest::default().with_replica_id(m::BrokerId(replica));
    request.with_topics(vec![topic]).into()
}

/// Requests the end offset of an epoch of `orders-0`.
pub fn epoch_end(epoch: i32, current: i32) -> Request {
    let partition = m::offset_for_leader_epoch_request::OffsetForLeaderPartition::default()
        .with_current_leader_epoch(current)
        .with_leader_epoch(epoch);
    let topic = m::offset_for_leader_epoch_request::OffsetForLeaderTopic::default()
        .with_topic(topic_name())
        .with_partitions(vec![partition]);
    m::OffsetForLeaderEpochRequest::default().with_topics(vec![topic]).into()
}

pub fn describe_request(request: &Request) -> String {
    match request {
        Request::Produce(body) => format!("Produce acks={}", body.acks),
        Request::Fetch(body) => {
            let partitions = body.partitions.iter().map(|result| {
                let offset = result.fetch_offset;
                let epoch = result.current_leader_epoch;
                format!(" {} from {offset} (epoch {epoch})", result.partition)
            });
            let session = if body.session_id == 0 { "new" } else { "known" };
            let partitions: String = partitions.collect();
            let replica = body.replica_id.0;
            let epoch = body.session_epoch;
            format!("Fetch by {replica}, {session} session, epoch {epoch}:{partitions}")
        }
        other => other.api().name().to_owned(),
    }
}

/// The error code of the response, and each partition with its error code and its result.
pub fn describe_response(response: &Response) -> String {
    let partition = |number: i32, code: i16, result: String| {
        let result = if code == error::NONE { result } else { String::new() };
        format!(" | {number} {} {result}", error::name(code)).trim_end().to_owned()
    };
    let (code, partitions): (i16, String) = match response {
        Response::Produce(body) => {
            let partitions = body.partitions.iter().map(|result| {
                partition(
                    result.partition,
                    result.error_code,
                    format!("base offset {}", result.base_offset),
                )
            });
            (0, partitions.collect())
        }
        Response::Fetch(body) => {
            let partitions = body.partitions.iter().map(|entry| {
                let batches = split_batches(&entry.records);
                let batches = batches.expect("the batches are complete");
                let offsets = batches.iter().map(|(header, _)| {
                    format!("{}..{} ", header.base_offset, header.last_offset())
                });
                let result = format!(
                    "{}high watermark {}",
                    offsets.collect::<String>(),
                    entry.high_watermark
                );
                partition(entry.partition, entry.error_code, result)
            });
            (body.error_code, partitions.collect())
        }
        Response::ListOffsets(body) => {
            let partitions = body.topics.iter().flat_map(|topic| &topic.partitions);
            let offset = |offset| format!("offset {offset}");
            let describe = |result: &m::list_offsets_response::ListOffsetsPartitionResponse| {
                partition(result.partition_index, result.error_code, offset(result.offset))
            };
            (0, partitions.map(describe).collect())
        }
        Response::OffsetForLeaderEpoch(body) => {
            let partitions = body.topics.iter().flat_map(|topic| &topic.partitions).map(|entry| {
                let result = format!("epoch {} ends at {}", entry.leader_epoch, entry.end_offset);
                partition(entry.partition, entry.error_code, result)
            });
            (0, partitions.collect())
        }
        Response::LeaderAndIsr(body) => {
            let errors = body.partition_errors.iter();
            let errors = errors
                .map(|result| partition(result.partition_index, result.error_code, String::new()));
            (body.error_code, errors.collect())
        }
        Response::StopReplica(body) => (body.error_code, String::new()),
        other => panic!("a replica manager does not send {:?}", other.api()),
    };
    format!("{}{partitions}", error::name(code))
}
