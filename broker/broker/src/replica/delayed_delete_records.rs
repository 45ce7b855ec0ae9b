//! DeleteRecords requests (KIP-107) that are waiting after the leader advanced its log start
//! offsets.
//!
//! A request completes when it times out, or when for each partition either all live replicas have
//! reached the requested log start offset or this broker is no longer the leader
//! (`DelayedDeleteRecords`).

use kafka_wire::error;
use kafka_wire::id::Offset;
use kafka_wire::messages as m;
use m::delete_records_response::{DeleteRecordsPartitionResult, DeleteRecordsTopicResult};
use machine::{Duration, Instant};

use super::RequestId;
use super::hosted_partitions::LocalReplicas;

#[derive(Debug)]
pub(super) struct DelayedDeleteRecords {
    pub id: RequestId,
    pub deadline: Instant,
    /// The response so far. Pending partitions have the error REQUEST_TIMED_OUT.
    pub response: m::DeleteRecordsResponse,
    /// For each pending partition, its topic index and partition index in the response, and the
    /// requested offset.
    pending: Vec<(usize, usize, Offset)>,
}

impl DelayedDeleteRecords {
    /// `delete` advances a local log's start offset, and returns the new offset or an error code.
    pub fn new(
        id: RequestId,
        request: &m::DeleteRecordsRequest,
        now: Instant,
        mut delete: impl FnMut(&str, i32, Offset) -> Result<Offset, i16>,
    ) -> Self {
        let mut response = m::DeleteRecordsResponse::default();
        let mut pending = Vec::new();
        for topic in &request.topics {
            let mut results = DeleteRecordsTopicResult::default().with_name(topic.name.clone());
            for partition in &topic.partitions {
                let deleted =
                    delete(&topic.name, partition.partition_index, Offset(partition.offset));
                if let Ok(offset) = deleted {
                    pending.push((response.topics.len(), results.partitions.len(), offset));
                }
                let result = DeleteRecordsPartitionResult::default()
                    .with_partition_index(partition.partition_index)
                    .with_low_watermark(-1)
                    .with_error_code(deleted.err().unwrap_or(error::REQUEST_TIMED_OUT));
                results.partitions.push(result);
            }
            response.topics.push(results);
        }
        let deadline = now + Duration::from_millis(u64::try_from(request.timeout_ms).unwrap_or(0));
        Self { id, deadline, response, pending }
    }

    /// Returns whether the response is ready to send.
    pub fn try_complete(&mut self, replicas: LocalReplicas<'_>, now: Instant) -> bool {
        while let Some(&(topic, partition, required)) = self.pending.last() {
            let topic = &mut self.response.topics[topic];
            let result = &mut topic.partitions[partition];
            match low_watermark(&topic.name, result.partition_index, replicas) {
                Ok(low) if low >= required => {
                    result.low_watermark = low.0;
                    result.error_code = error::NONE;
                }
                Ok(_) if now < self.deadline => return false,
                Ok(low) => result.low_watermark = low.0,
                Err(code) => result.error_code = code,
            }
            self.pending.pop();
        }
        true
    }
}

/// The lowest log start offset of the live replicas (`Partition.lowWatermarkIfLeader`).
fn low_watermark(topic: &str, number: i32, replicas: LocalReplicas<'_>) -> Result<Offset, i16> {
    let (partition, log) =
        replicas.find(replicas.partitions.index_of(topic, number), topic, number)?;
    let followers = &partition.leader().ok_or(error::NOT_LEADER_OR_FOLLOWER)?.followers;
    let alive = followers.iter().filter(|follower| replicas.metadata.is_alive(follower.id));
    Ok(alive.map(|follower| follower.log_start_offset).fold(log.log_start_offset(), Offset::min))
}
