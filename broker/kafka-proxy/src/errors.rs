//! The errors that a real broker can return for a valid request, and the responses that carry them.
//!
//! Errors that indicate a permanent state change, such as PRODUCER_FENCED or UNKNOWN_MEMBER_ID, are
//! excluded, because the cluster's next response would contradict them.

use kafka_wire::error::*;
use kafka_wire::fetch::PartitionData;
use kafka_wire::id::{BrokerId, Offset};
use kafka_wire::messages::add_partitions_to_txn_response::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnTopicResult,
};
use kafka_wire::messages::offset_commit_response::{
    OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};
use kafka_wire::messages::txn_offset_commit_response::{
    TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};
use kafka_wire::produce::{PartitionProduceResponse, ProduceRequest, ProduceResponse};
use kafka_wire::{Api, Request, Response, messages as m};

/// The possible errors for an API, with the most common first. Taken from the Javadoc of Kafka's
/// response classes.
pub fn of_api(api: Api) -> &'static [i16] {
    match api {
        Api::Produce => &[
            NOT_LEADER_OR_FOLLOWER,
            NOT_ENOUGH_REPLICAS,
            NOT_ENOUGH_REPLICAS_AFTER_APPEND,
            REQUEST_TIMED_OUT,
            KAFKA_STORAGE_ERROR,
            TOPIC_AUTHORIZATION_FAILED,
            INVALID_RECORD,
        ],
        Api::Fetch | Api::ListOffsets => &[NOT_LEADER_OR_FOLLOWER],
        Api::Metadata => &[LEADER_NOT_AVAILABLE],
        Api::FindCoordinator => &[COORDINATOR_NOT_AVAILABLE],
        Api::InitProducerId => &[COORDINATOR_LOAD_IN_PROGRESS],
        Api::Heartbeat | Api::SyncGroup => &[NOT_COORDINATOR, REBALANCE_IN_PROGRESS],
        Api::AddPartitionsToTxn | Api::AddOffsetsToTxn | Api::EndTxn => {
            &[NOT_COORDINATOR, CONCURRENT_TRANSACTIONS]
        }
        Api::JoinGroup
        | Api::LeaveGroup
        | Api::ConsumerGroupHeartbeat
        | Api::OffsetCommit
        | Api::OffsetFetch
        | Api::TxnOffsetCommit => &[NOT_COORDINATOR, COORDINATOR_LOAD_IN_PROGRESS],
        _ => &[],
    }
}

/// The errors of [`of_api`] that a client does not retry. After the first, it may stop using the
/// topic, whereas the second fails only one batch.
pub const NOT_RETRIABLE: [i16; 2] = [TOPIC_AUTHORIZATION_FAILED, INVALID_RECORD];

/// Whether a leader returns this Produce error only with acks=all.
pub fn needs_all_acks(code: i16) -> bool {
    code == NOT_ENOUGH_REPLICAS || comes_after_append(code)
}

fn comes_after_append(code: i16) -> bool {
    [NOT_ENOUGH_REPLICAS_AFTER_APPEND, REQUEST_TIMED_OUT].contains(&code)
}

/// Whether a broker could return this error, one of those listed for the API, for this specific
/// request.
pub(crate) fn is_possible(request: &Request, code: i16) -> bool {
    match request {
        Request::Produce(body) => body.acks == -1 || body.acks == 1 && !needs_all_acks(code),
        Request::Fetch(body) => !body.partitions.is_empty(),
        Request::Metadata(body) => body.topics.as_ref().is_none_or(|topics| !topics.is_empty()),
        _ => true,
    }
}

/// Builds the response of a broker that rejects the request without executing it
/// (`getErrorResponse`). Returns `None` if the request must still be forwarded to the broker,
/// because it is read-only or because the error occurs after it takes effect. In that case,
/// [`set_error`] modifies the real response.
pub(crate) fn error_response(request: &Request, code: i16) -> Option<Response> {
    Some(match request {
        Request::Produce(body) if !comes_after_append(code) => failed_produce(body, code).into(),
        Request::JoinGroup(body) => {
            let response = m::JoinGroupResponse::default().with_member_id(body.member_id.clone());
            response.with_error_code(code).into()
        }
        Request::SyncGroup(_) => m::SyncGroupResponse::default().with_error_code(code).into(),
        Request::Heartbeat(_) => m::HeartbeatResponse::default().with_error_code(code).into(),
        Request::LeaveGroup(_) => m::LeaveGroupResponse::default().with_error_code(code).into(),
        Request::ConsumerGroupHeartbeat(_) => {
            m::ConsumerGroupHeartbeatResponse::default().with_error_code(code).into()
        }
        Request::InitProducerId(_) => {
            m::InitProducerIdResponse::default().with_error_code(code).into()
        }
        Request::AddOffsetsToTxn(_) => {
            m::AddOffsetsToTxnResponse::default().with_error_code(code).into()
        }
        Request::EndTxn(_) => m::EndTxnResponse::default().with_error_code(code).into(),
        Request::AddPartitionsToTxn(body) => failed_add_partitions(body, code).into(),
        Request::OffsetCommit(body) => failed_commit(body, code).into(),
        Request::TxnOffsetCommit(body) => failed_transactional_commit(body, code).into(),
        _ => return None,
    })
}

pub(crate) fn set_error(request: &Request, response: &mut Response, code: i16) {
    match (request, response) {
        (Request::Produce(request), Response::Produce(body)) => {
            *body = failed_produce(request, code);
        }
        (Request::Fetch(request), Response::Fetch(body)) => {
            let failed = request.partitions.iter().map(|asked| PartitionData {
                topic: asked.topic.clone(),
                topic_id: asked.topic_id,
                partition: asked.partition,
                error_code: code,
                high_watermark: Offset::UNKNOWN,
                last_stable_offset: Offset::UNKNOWN,
                log_start_offset: Offset::UNKNOWN,
                ..PartitionData::default()
            });
            body.partitions = failed.collect();
        }
        (_, Response::ListOffsets(body)) => {
            for partition in body.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
                partition.error_code = code;
                partition.offset = Offset::UNKNOWN.0;
            }
        }
        (_, Response::Metadata(body)) => {
            for partition in body.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
                partition.error_code = code;
                partition.leader_id = BrokerId::NONE;
            }
        }
        (_, Response::FindCoordinator(body)) => {
            body.error_code = code;
            body.node_id = BrokerId::NONE;
            for coordinator in &mut body.coordinators {
                coordinator.error_code = code;
                coordinator.node_id = BrokerId::NONE;
            }
        }
        (_, Response::OffsetFetch(body)) => {
            body.error_code = code;
            // Versions 0 and 1 have only partition-level errors.
            for partition in body.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
                partition.error_code = code;
                partition.committed_offset = Offset::UNKNOWN.0;
            }
            for group in &mut body.groups {
                group.error_code = code;
                group.topics.clear();
            }
        }
        _ => unreachable!(
            "{} is rejected before it is forwarded, or has no injectable errors",
            request.api().name()
        ),
    }
}

fn failed_produce(request: &ProduceRequest, code: i16) -> ProduceResponse {
    let partitions = request.partitions.iter().map(|asked| PartitionProduceResponse {
        topic: asked.topic.clone(),
        topic_id: asked.topic_id,
        partition: asked.partition,
        error_code: code,
        base_offset: Offset::UNKNOWN,
        log_append_time_ms: -1,
        log_start_offset: Offset::UNKNOWN,
        details: None,
    });
    ProduceResponse { partitions: partitions.collect(), node_endpoints: Vec::new() }
}

fn failed_add_partitions(
    request: &m::AddPartitionsToTxnRequest,
    code: i16,
) -> m::AddPartitionsToTxnResponse {
    let failed = AddPartitionsToTxnPartitionResult::default().with_partition_error_code(code);
    let topics = request.v3_and_below_topics.iter().map(|topic| {
        let partitions =
            topic.partitions.iter().map(|index| failed.clone().with_partition_index(*index));
        AddPartitionsToTxnTopicResult::default()
            .with_name(topic.name.clone())
            .with_results_by_partition(partitions.collect())
    });
    m::AddPartitionsToTxnResponse::default().with_results_by_topic_v3_and_below(topics.collect())
}

fn failed_commit(request: &m::OffsetCommitRequest, code: i16) -> m::OffsetCommitResponse {
    let failed = OffsetCommitResponsePartition::default().with_error_code(code);
    let topics = request.topics.iter().map(|topic| {
        let numbers = topic.partitions.iter().map(|partition| partition.partition_index);
        OffsetCommitResponseTopic::default()
            .with_name(topic.name.clone())
            .with_topic_id(topic.topic_id)
            .with_partitions(
                numbers.map(|index| failed.clone().with_partition_index(index)).collect(),
            )
    });
    m::OffsetCommitResponse::default().with_topics(topics.collect())
}

fn failed_transactional_commit(
    request: &m::TxnOffsetCommitRequest,
    code: i16,
) -> m::TxnOffsetCommitResponse {
    let failed = TxnOffsetCommitResponsePartition::default().with_error_code(code);
    let topics = request.topics.iter().map(|topic| {
        let numbers = topic.partitions.iter().map(|partition| partition.partition_index);
        TxnOffsetCommitResponseTopic::default()
            .with_name(topic.name.clone())
            .with_topic_id(topic.topic_id)
            .with_partitions(
                numbers.map(|index| failed.clone().with_partition_index(index)).collect(),
            )
    });
    m::TxnOffsetCommitResponse::default().with_topics(topics.collect())
}
