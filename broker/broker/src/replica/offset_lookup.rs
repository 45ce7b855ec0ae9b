//! ListOffsets (the first or last offset, or the one for a timestamp) and OffsetForLeaderEpoch (the
//! end offsets of leader epochs). Both keep their request handler while a partition is blocked.

use kafka_wire::id::{LeaderEpoch, Offset};
use kafka_wire::messages as m;
use kafka_wire::messages::list_offsets_request::ListOffsetsPartition;
use kafka_wire::messages::list_offsets_response::{
    ListOffsetsPartitionResponse, ListOffsetsTopicResponse,
};
use kafka_wire::messages::offset_for_leader_epoch_request::OffsetForLeaderPartition;
use kafka_wire::messages::offset_for_leader_epoch_response::{
    EpochEndOffset, OffsetForLeaderTopicResult,
};
use kafka_wire::{Response, error};
use machine::{SortedMap, defect};

use super::hosted_partitions::LocalReplicas;
use super::partition::Partition;
use super::{BlockedOn, RequestError, RequestId, report_rejection};
use crate::event::BrokerContext;
use crate::log::Log;

/// The special timestamp for the last offset.
pub(super) const LATEST_TIMESTAMP: i64 = -1;
/// The special timestamp for the first offset.
pub(super) const EARLIEST_TIMESTAMP: i64 = -2;
/// The special timestamp for the record with the largest timestamp (KIP-734).
const MAX_TIMESTAMP: i64 = -3;
/// Special timestamps for tiered storage (KIP-405, KIP-1005, KIP-1023). Without tiered storage, all
/// records are local.
const EARLIEST_LOCAL_TIMESTAMP: i64 = -4;
const LATEST_TIERED_TIMESTAMP: i64 = -5;
const EARLIEST_PENDING_UPLOAD_TIMESTAMP: i64 = -6;

#[derive(Debug)]
pub(super) struct OffsetLookup {
    pub id: RequestId,
    pub version: i16,
    pub query: OffsetQuery,
}

#[derive(Debug)]
pub(super) enum OffsetQuery {
    ListOffsets(m::ListOffsetsRequest),
    OffsetForLeaderEpoch(m::OffsetForLeaderEpochRequest),
}

struct TimestampAndOffset {
    timestamp: i64,
    offset: Offset,
    leader_epoch: LeaderEpoch,
}

impl OffsetLookup {
    pub fn response(
        &self,
        replicas: LocalReplicas<'_>,
        cx: &mut BrokerContext<'_>,
    ) -> Result<Response, BlockedOn> {
        match &self.query {
            OffsetQuery::ListOffsets(request) => {
                let is_client = request.replica_id.0 < 0;
                let read_committed = request.isolation_level == 1;
                let mut topics = Vec::with_capacity(request.topics.len());
                for topic in &request.topics {
                    let mut counts: SortedMap<i32, usize> = SortedMap::new();
                    for requested in &topic.partitions {
                        *counts.entry(requested.partition_index).or_default() += 1;
                    }
                    let partitions = topic.partitions.iter().map(|requested| {
                        let rejected =
                            |code| Ok(self.partition_offset(requested.partition_index, Err(code)));
                        if counts[&requested.partition_index] > 1 && self.version > 0 {
                            return rejected(error::INVALID_REQUEST);
                        } else if !is_supported(requested.timestamp, self.version) {
                            return rejected(error::UNSUPPORTED_VERSION);
                        }
                        let found = find_offset(
                            &topic.name,
                            requested,
                            is_client,
                            read_committed,
                            replicas,
                            cx,
                        );
                        let found = code_or_blocked(found)?;
                        Ok(self.partition_offset(requested.partition_index, found))
                    });
                    let partitions = partitions.collect::<Result<_, BlockedOn>>()?;
                    let response = ListOffsetsTopicResponse::default();
                    topics.push(response.with_name(topic.name.clone()).with_partitions(partitions));
                }
                Ok(Response::ListOffsets(m::ListOffsetsResponse::default().with_topics(topics)))
            }
            OffsetQuery::OffsetForLeaderEpoch(request) => {
                let mut topics = Vec::with_capacity(request.topics.len());
                for topic in &request.topics {
                    let partitions = topic.partitions.iter().map(|requested| {
                        let found = find_epoch_end(&topic.topic, requested, replicas, cx);
                        Ok(self.epoch_end(requested.partition, code_or_blocked(found)?))
                    });
                    let partitions = partitions.collect::<Result<_, BlockedOn>>()?;
                    let result = OffsetForLeaderTopicResult::default();
                    topics.push(result.with_topic(topic.topic.clone()).with_partitions(partitions));
                }
                let body = m::OffsetForLeaderEpochResponse::default().with_topics(topics);
                Ok(Response::OffsetForLeaderEpoch(body))
            }
        }
    }

    fn partition_offset(
        &self,
        partition: i32,
        found: Result<Option<TimestampAndOffset>, i16>,
    ) -> ListOffsetsPartitionResponse {
        let response = ListOffsetsPartitionResponse::default()
            .with_partition_index(partition)
            .with_timestamp(-1)
            .with_offset(-1);
        match found {
            // Older versions do not support this error (KIP-207).
            Err(error::OFFSET_NOT_AVAILABLE) if self.version < 5 => {
                response.with_error_code(error::LEADER_NOT_AVAILABLE)
            }
            Err(code) => response.with_error_code(code),
            Ok(None) => response,
            Ok(Some(lookup)) if self.version == 0 => {
                response.with_old_style_offsets(vec![lookup.offset.0])
            }
            Ok(Some(lookup)) => {
                let epoch =
                    if self.version >= 4 { lookup.leader_epoch } else { LeaderEpoch::UNKNOWN };
                let response =
                    response.with_timestamp(lookup.timestamp).with_offset(lookup.offset.0);
                response.with_leader_epoch(epoch.0)
            }
        }
    }

    fn epoch_end(
        &self,
        partition: i32,
        found: Result<(LeaderEpoch, Offset), i16>,
    ) -> EpochEndOffset {
        let (epoch, end) = found.unwrap_or((LeaderEpoch::UNKNOWN, Offset::UNKNOWN));
        // Before KIP-279, the response does not contain the epoch.
        let epoch = if self.version < 1 { LeaderEpoch::UNKNOWN } else { epoch };
        EpochEndOffset::default()
            .with_error_code(found.err().unwrap_or(error::NONE))
            .with_partition(partition)
            .with_leader_epoch(epoch.0)
            .with_end_offset(end.0)
    }
}

/// Whether this request version supports the timestamp (KAFKA-17331). Brokers before 3.9 treat an
/// unknown special timestamp as an ordinary time. The resulting incorrect response is not
/// simulated.
fn is_supported(timestamp: i64, version: i16) -> bool {
    match timestamp {
        EARLIEST_TIMESTAMP.. => true,
        MAX_TIMESTAMP => version >= 7,
        EARLIEST_LOCAL_TIMESTAMP => version >= 8,
        LATEST_TIERED_TIMESTAMP => version >= 9,
        EARLIEST_PENDING_UPLOAD_TIMESTAMP => version >= 11,
        _ => false,
    }
}

/// Distinguishes an error code for the response from a blocked operation, which must be retried.
fn code_or_blocked<T>(result: Result<T, RequestError>) -> Result<Result<T, i16>, BlockedOn> {
    match result {
        Ok(found) => Ok(Ok(found)),
        Err(RequestError::Code(code)) => Ok(Err(code)),
        Err(RequestError::LogDirFailed(_)) => Ok(Err(error::KAFKA_STORAGE_ERROR)),
        Err(RequestError::Blocked(blocked_on)) => Err(blocked_on),
    }
}

/// A partition that this broker leads in the expected epoch, with its log.
fn find_leader<'a>(
    topic: &str,
    partition: i32,
    expected_epoch: i32,
    replicas: LocalReplicas<'a>,
    cx: &mut BrokerContext<'_>,
) -> Result<(&'a Partition, &'a Log), RequestError> {
    let index = replicas.partitions.index_of(topic, partition);
    let (partition, log) = replicas.find(index, topic, partition)?;
    if partition.is_blocked() {
        return Err(RequestError::Blocked(BlockedOn::IsrUpdate));
    }
    if let Err(code) = partition.check_current_leader_epoch(LeaderEpoch(expected_epoch)) {
        report_rejection(partition, code, cx);
        return Err(code.into());
    }
    Ok((partition, log))
}

/// `Partition.fetchOffsetForTimestamp`
fn find_offset(
    topic: &str,
    requested: &ListOffsetsPartition,
    is_client: bool,
    read_committed: bool,
    replicas: LocalReplicas<'_>,
    cx: &mut BrokerContext<'_>,
) -> Result<Option<TimestampAndOffset>, RequestError> {
    let ListOffsetsPartition { partition_index, current_leader_epoch, timestamp, .. } = *requested;
    let (partition, log) = find_leader(topic, partition_index, current_leader_epoch, replicas, cx)?;
    let mut end = if is_client {
        partition.last_fetchable_offset(log, read_committed)
    } else {
        log.log_end_offset()
    };
    // Until the high watermark of a new leader reaches the start offset of its epoch, it may be
    // lower than offsets that clients have already seen.
    let start = partition.leader().map(|leader| leader.epoch_start_offset);
    let is_lagging = is_client && start.is_some_and(|start| start > log.high_watermark());
    defect!(cx, LatestOffsetIsEpochStart if is_client => end = start.unwrap_or(end));
    let (timestamp, offset, leader_epoch) = match timestamp {
        LATEST_TIMESTAMP if is_lagging => return Err(error::OFFSET_NOT_AVAILABLE.into()),
        LATEST_TIMESTAMP => (-1, end, partition.leader_epoch()),
        LATEST_TIERED_TIMESTAMP | EARLIEST_PENDING_UPLOAD_TIMESTAMP => return Ok(None),
        EARLIEST_TIMESTAMP | EARLIEST_LOCAL_TIMESTAMP => {
            let mut start = log.log_start_offset();
            defect!(cx, EarliestOffsetIsEnd if is_client => start = end);
            (-1, start, leader_epoch_at(log, start))
        }
        timestamp => {
            let since = if timestamp == MAX_TIMESTAMP { log.max_timestamp() } else { timestamp };
            match log.fetch_offset_by_timestamp(since, cx)? {
                Some((at, offset)) if offset < end => (at, offset, leader_epoch_at(log, offset)),
                _ if is_lagging => return Err(error::OFFSET_NOT_AVAILABLE.into()),
                _ => return Ok(None),
            }
        }
    };
    Ok(Some(TimestampAndOffset { timestamp, offset, leader_epoch }))
}

/// `Partition.lastOffsetForLeaderEpoch`
fn find_epoch_end(
    topic: &str,
    requested: &OffsetForLeaderPartition,
    replicas: LocalReplicas<'_>,
    cx: &mut BrokerContext<'_>,
) -> Result<(LeaderEpoch, Offset), RequestError> {
    let OffsetForLeaderPartition { partition, current_leader_epoch, leader_epoch, .. } = *requested;
    let (_, log) = find_leader(topic, partition, current_leader_epoch, replicas, cx)?;
    Ok(log.end_offset_for_epoch(LeaderEpoch(leader_epoch)))
}

/// The leader epoch of the record at this offset, if it is known.
fn leader_epoch_at(log: &Log, offset: Offset) -> LeaderEpoch {
    let epoch = log.epoch_entries().iter().rev().find(|(_, start)| *start <= offset);
    epoch.map_or(LeaderEpoch::UNKNOWN, |(epoch, _)| *epoch)
}
