//! Produce requests. Records are appended and then acknowledged, either immediately or, with
//! acks=all, once all in-sync replicas have them.
//!
//! A delayed request can be completed if one of the following holds for each of its partitions
//! (`DelayedProduce.tryComplete`):
//! - This broker is no longer the leader: NOT_LEADER_OR_FOLLOWER. The records may or may not be
//!   committed.
//! - The high watermark has reached the end of the records: no error, or
//!   NOT_ENOUGH_REPLICAS_AFTER_APPEND if there are now too few in-sync replicas.
//! - `timeout.ms` has passed: REQUEST_TIMED_OUT. The records may still be committed.

use bytes::Bytes;
use kafka_wire::id::{LeaderEpoch, Offset, TopicPartition, Uuid};
use kafka_wire::messages::TopicName;
use kafka_wire::produce::{
    PartitionProduceData, PartitionProduceResponse, ProduceErrorDetails, ProduceRequest,
    ProduceResponse,
};
use kafka_wire::{Partitions, Response, error};
use machine::{Duration, defect};

use super::hosted_partitions::{HostedPartitions, PartitionIndex};
use super::{ReplicaEvent, RequestId};
use crate::event::{BrokerContext, BrokerEvent};
use crate::log::{LogAppendInfo, LogError, LogManager};
use crate::metadata_cache::MetadataCache;

/// A partition and the high watermark that a delayed produce request is waiting for.
pub(super) type ProduceWatchKey = (PartitionIndex, Offset);

#[derive(Debug)]
pub(super) struct DelayedProduce {
    pub id: RequestId,
    pub acks: i16,
    pub timeout: Duration,
    partitions: Vec<ProducePartitionStatus>,
    /// The number of partitions whose append has succeeded or failed.
    processed: usize,
}

/// The records for one partition, and their status.
#[derive(Debug)]
pub(super) struct ProducePartitionStatus {
    /// Empty if the request identifies the topic by an unknown id.
    pub topic: TopicName,
    pub topic_id: Uuid,
    pub partition: i32,
    /// The records to append. Empty once they have been appended.
    pub records: Bytes,
    /// Set once the records have been appended.
    pub index: Option<PartitionIndex>,
    pub error: i16,
    base_offset: Offset,
    last_offset: Offset,
    log_start_offset: Offset,
    /// -1 if the records keep their timestamps.
    log_append_time_ms: i64,
    details: Option<Box<ProduceErrorDetails>>,
    acks_pending: bool,
}

impl ProducePartitionStatus {
    pub fn set_appended(
        &mut self,
        index: PartitionIndex,
        info: &LogAppendInfo,
        log_start_offset: Offset,
    ) {
        self.index = Some(index);
        self.records = Bytes::new();
        self.base_offset = info.first_offset;
        self.last_offset = info.last_offset;
        self.log_start_offset = log_start_offset;
        self.log_append_time_ms = info.log_append_time.unwrap_or(-1);
    }

    /// Adds the details of rejected records, beyond the error code, to the response.
    #[cold]
    pub fn describe_rejection(&mut self, error: &LogError, log_start_offset: Offset) {
        match error {
            LogError::RejectedRecords(rejected) => {
                self.details = Some(Box::new(ProduceErrorDetails {
                    record_errors: rejected.record_errors(),
                    error_message: Some(rejected.message().into()),
                    current_leader: None,
                }));
            }
            LogError::InvalidRecord | LogError::InvalidCompression => {}
            _ => return,
        }
        self.log_start_offset = log_start_offset;
    }

    /// The high watermark at which the records are committed.
    fn required_offset(&self) -> Offset {
        Offset(self.last_offset.0 + 1)
    }
}

impl DelayedProduce {
    pub fn new(id: RequestId, request: &ProduceRequest, metadata: &MetadataCache) -> Self {
        let has_valid_acks = (-1..=1).contains(&request.acks);
        let status = |data: &PartitionProduceData| ProducePartitionStatus {
            topic: match metadata.topic_name(data.topic_id) {
                Some(name) => name.clone(),
                None => data.topic.clone(),
            },
            topic_id: data.topic_id,
            partition: data.partition,
            records: data.records.clone(),
            index: None,
            error: if has_valid_acks { error::NONE } else { error::INVALID_REQUIRED_ACKS },
            base_offset: Offset::UNKNOWN,
            last_offset: Offset::UNKNOWN,
            log_start_offset: Offset::UNKNOWN,
            log_append_time_ms: -1,
            details: None,
            acks_pending: false,
        };
        let partitions: Vec<_> = request.partitions.iter().map(status).collect();
        Self {
            id,
            acks: request.acks,
            timeout: Duration::from_millis(u64::try_from(request.timeout_ms).unwrap_or(0)),
            processed: if has_valid_acks { 0 } else { partitions.len() },
            partitions,
        }
    }

    /// Fails partitions before anything is appended. `codes` is in request order.
    pub fn reject(&mut self, codes: &[i16]) {
        for (status, code) in self.partitions.iter_mut().zip(codes) {
            if *code != error::NONE {
                status.error = *code;
            }
        }
    }

    /// The next partition whose records need appending.
    pub fn next_partition(&mut self) -> Option<&mut ProducePartitionStatus> {
        self.partitions.get_mut(self.processed)
    }

    pub fn complete_append(&mut self) {
        self.processed += 1;
    }

    /// With acks=all: waits for the partitions whose records are not committed yet. Returns the
    /// keys to watch.
    pub fn await_acks(
        &mut self,
        partitions: &HostedPartitions,
        log_manager: &LogManager,
    ) -> Partitions<ProduceWatchKey> {
        let mut keys = Partitions::new();
        for status in self.partitions.iter_mut().filter(|status| status.error == error::NONE) {
            let partition = status.index.and_then(|index| partitions.get(index));
            let Some(partition) = partition.filter(|partition| partition.leader().is_some()) else {
                status.error = error::NOT_LEADER_OR_FOLLOWER;
                continue;
            };
            if log_manager.log(partition.log).high_watermark() >= status.required_offset() {
                status.error = partition.error_after_commit();
            } else {
                status.acks_pending = true;
                keys.extend(status.index.map(|index| (index, status.required_offset())));
            }
        }
        keys
    }

    /// Completes a partition with this error code, once its records are committed or this leader
    /// can no longer commit them. Returns whether the request can be completed.
    pub fn complete_partition(&mut self, key: ProduceWatchKey, error: i16) -> bool {
        let (index, offset) = key;
        for status in &mut self.partitions {
            if status.index == Some(index) && status.required_offset() == offset {
                status.acks_pending = false;
                status.error = error;
            }
        }
        !self.partitions.iter().any(|status| status.acks_pending)
    }

    /// Fails all pending partitions.
    pub fn fail_pending(&mut self, error: i16) {
        for status in self.partitions.iter_mut().filter(|status| status.acks_pending) {
            status.error = error;
        }
    }

    /// Builds the response, with an event for each partition whose records are acknowledged.
    pub fn response(
        &self,
        partitions: &HostedPartitions,
        cx: &mut BrokerContext<'_>,
    ) -> ReplicaEvent {
        if self.acks == 0 {
            return if self.partitions.iter().all(|status| status.error == error::NONE) {
                ReplicaEvent::NoResponse(self.id)
            } else {
                ReplicaEvent::CloseConnection(self.id)
            };
        }
        let mut body = ProduceResponse::default();
        for status in &self.partitions {
            let is_acknowledged = status.error == error::NONE;
            let partition = status.index.and_then(|index| partitions.get(index));
            if is_acknowledged {
                // The replica may have been deleted while the response waited for another one.
                let deleted = || TopicPartition::new(status.topic.as_str(), status.partition);
                let leader = partition.and_then(|partition| partition.leader());
                let in_sync = leader.map_or(0, |leader| leader.isr.len());
                cx.emit(BrokerEvent::ProduceAcknowledged {
                    partition: partition.map_or_else(deleted, |partition| partition.id.clone()),
                    epoch: partition.map_or(LeaderEpoch::UNKNOWN, |known| known.leader_epoch()),
                    base: status.base_offset,
                    last: status.last_offset,
                    acks: self.acks,
                    in_sync: u32::try_from(in_sync).unwrap_or(u32::MAX),
                });
            }
            let mut response = PartitionProduceResponse {
                topic: status.topic.clone(),
                topic_id: status.topic_id,
                partition: status.partition,
                error_code: status.error,
                base_offset: status.base_offset,
                log_append_time_ms: status.log_append_time_ms,
                log_start_offset: status.log_start_offset,
                details: status.details.clone(),
            };
            defect!(cx, AnswersWrongOffset if is_acknowledged => response.base_offset.0 += 1);
            body.partitions.push(response);
        }
        ReplicaEvent::Response(self.id, Response::Produce(body))
    }
}
