//! Fetch requests from followers and consumers.
//!
//! A delayed request can be completed if one of the following holds (`DelayedFetch.tryComplete`):
//! - Its partitions have at least `min_bytes` of records.
//! - A partition has an error, or (Kafka 2.4 and 2.5) there is a new high watermark that the
//!   follower has not received yet.
//! - The follower's log diverges from the leader's.
//! - A consumer is redirected to another replica.
//! - `max_wait_ms` has passed.

use bytes::Bytes;
use kafka_wire::fetch::{FetchRequest, FetchResponse, PartitionData};
use kafka_wire::id::{BrokerEpoch, BrokerId, LeaderEpoch, Offset};
use kafka_wire::messages::StrBytes;
use kafka_wire::{error, record_batch};
use machine::{DiskAccess, DiskError, Duration, WallTime, defect};

use super::fetch_session::{CachedPartition, FetchSession};
use super::hosted_partitions::{HostedPartitions, LocalReplicas, PartitionIndex};
use super::partition::FetchLimit;
use super::replica_selector::preferred_read_replica;
use super::{BlockedOn, RequestError, RequestId, report_rejection};
use crate::config::KafkaConfig;
use crate::event::{BrokerContext, BrokerEvent};
use crate::log::{Log, LogError, OldBytes};
use crate::mechanism::{FetchFencing, HighWatermarkPropagation};

#[derive(Debug)]
pub(super) struct DelayedFetch {
    pub id: RequestId,
    /// The key of the request's fetch session.
    pub session: u64,
    /// The session epoch, which stays valid until the next request.
    pub session_epoch: i32,
    pub timed_out: bool,
    /// The follower that sent the request, `NONE` for a consumer.
    pub replica_id: BrokerId,
    pub replica_epoch: BrokerEpoch,
    pub fetch_time: WallTime,
    pub max_wait: Duration,
    /// Whether the follower's fetch state has already been updated.
    pub follower_state_updated: bool,
    /// The partitions whose ISR this request has tried to expand.
    pub expanded_partitions: Vec<PartitionIndex>,
    /// Whether a request handler is blocked while trying to complete this fetch. Other handlers do
    /// not wait for the lock (`DelayedOperation.maybeTryComplete`).
    pub is_locked: bool,
    /// Whether the expected leader epochs are checked.
    checks_leader_epoch: bool,
    /// Whether the response also contains unchanged partitions.
    full_response: bool,
    read_committed: bool,
    /// Whether a follower may serve the fetch (KIP-392).
    accepts_follower: bool,
    /// The consumer's rack, if this broker selects replicas by rack.
    rack: Option<StrBytes>,
    min_bytes: usize,
    max_bytes: usize,
    high_watermark_propagation: HighWatermarkPropagation,
}

/// The result of reading the partitions of a fetch.
#[derive(Debug, Default)]
pub(super) struct LogReadResults {
    pub partitions: Vec<LogReadResult>,
    total_bytes: usize,
    /// The bytes that count towards the leader throttle.
    pub throttled_bytes: usize,
    /// The number of bytes of pre-existing data ([`OldBytes`]).
    pub old_bytes: usize,
    /// Whether the request can be completed regardless of how many bytes were read.
    respond_immediately: bool,
    pub disk_error: Option<DiskError>,
}

impl LogReadResults {
    /// Clears the results, keeping the allocation for the next fetch.
    pub fn clear(&mut self) {
        self.partitions.clear();
        self.total_bytes = 0;
        self.throttled_bytes = 0;
        self.old_bytes = 0;
        self.respond_immediately = false;
        self.disk_error = None;
    }
}

#[derive(Debug)]
pub(super) struct LogReadResult {
    /// The partition's entry in the session.
    pub entry: u32,
    pub index: Option<PartitionIndex>,
    /// Whether the session is already subscribed to changes to the partition.
    pub is_watched: bool,
    pub error: i16,
    pub high_watermark: Offset,
    last_stable_offset: Offset,
    aborted_transactions: Option<Box<[(i64, Offset)]>>,
    log_start_offset: Offset,
    diverging_epoch: Option<Box<(LeaderEpoch, Offset)>>,
    preferred_read_replica: Option<BrokerId>,
    records: Option<Bytes>,
    /// The number of bytes of pre-existing data ([`OldBytes`]) that the records represent, if any.
    old_bytes: usize,
    /// Whether a follower reads a replica in `leader.replication.throttled.replicas`.
    is_throttled: bool,
    /// The next fetch must read the partition again, because there are more records or an error.
    pub keep_queued: bool,
    /// Whether the follower must be sent this high watermark immediately.
    has_new_high_watermark: bool,
}

impl LogReadResult {
    /// Creates an empty result for a partition that has not been read yet.
    fn new(entry: u32, index: Option<PartitionIndex>) -> Self {
        Self {
            entry,
            index,
            is_watched: false,
            error: error::NONE,
            high_watermark: Offset::UNKNOWN,
            last_stable_offset: Offset::UNKNOWN,
            aborted_transactions: None,
            diverging_epoch: None,
            log_start_offset: Offset::UNKNOWN,
            preferred_read_replica: None,
            records: None,
            old_bytes: 0,
            is_throttled: false,
            keep_queued: true,
            has_new_high_watermark: false,
        }
    }

    #[inline]
    fn set_offsets(&mut self, log: &Log) {
        self.high_watermark = log.high_watermark();
        self.last_stable_offset = log.last_stable_offset();
        self.log_start_offset = log.log_start_offset();
    }

    /// Reads pre-existing data. The disk I/O is charged when the response is sent, because a read
    /// may be retried.
    #[cold]
    fn read_old_bytes(
        &mut self,
        from: Offset,
        max_bytes: usize,
        cx: &mut BrokerContext<'_>,
    ) -> Result<(), LogError> {
        let count = OldBytes::missing_at(from).min(max_bytes as u64);
        if count > 0 {
            cx.disk().transfer_unstored(DiskAccess::Read, 0)?;
            self.old_bytes = count as usize;
            self.records = Some(OldBytes::encode(count));
        }
        Ok(())
    }

    /// Whether the fetch offset is valid and the fetcher's log does not diverge from the leader's.
    pub fn is_valid_position(&self) -> bool {
        self.error == error::NONE && self.diverging_epoch.is_none()
    }

    /// Whether the result contains anything that the client has not received yet.
    fn has_changes(&self, partition: &CachedPartition) -> bool {
        !self.is_valid_position()
            || self.records.is_some()
            || self.preferred_read_replica.is_some()
            || self.high_watermark != partition.sent_high_watermark
            || self.log_start_offset != partition.sent_log_start_offset
    }
}

impl DelayedFetch {
    pub fn new(
        id: RequestId,
        request: &FetchRequest,
        version: i16,
        session: u64,
        session_epoch: i32,
        config: &KafkaConfig,
        fetch_time: WallTime,
    ) -> Self {
        let is_consumer = request.replica_id < BrokerId(0);
        let max_bytes = if version < 3 { i32::MAX } else { request.max_bytes };
        let max_bytes = if is_consumer { max_bytes.min(config.fetch_bytes_max) } else { max_bytes };
        let max_bytes = usize::try_from(max_bytes).unwrap_or(0);
        let full_response = version < 7 || request.session_epoch <= 0;
        Self {
            id,
            session,
            session_epoch,
            timed_out: false,
            replica_id: if is_consumer { BrokerId::NONE } else { request.replica_id },
            replica_epoch: request.replica_epoch,
            fetch_time,
            max_wait: Duration::from_millis(u64::try_from(request.max_wait_ms).unwrap_or(0)),
            follower_state_updated: false,
            expanded_partitions: Vec::new(),
            is_locked: false,
            checks_leader_epoch: full_response
                || config.mechanisms.fetch_fencing != FetchFencing::FirstFetch,
            full_response,
            read_committed: request.isolation_level == 1,
            accepts_follower: is_consumer
                && version >= 11
                && config.release.broker.serves_consumers_as_follower,
            rack: if is_consumer && config.selects_replicas_by_rack {
                request.rack.clone()
            } else {
                None
            },
            min_bytes: usize::try_from(request.min_bytes).unwrap_or(0).min(max_bytes),
            max_bytes,
            high_watermark_propagation: config.mechanisms.high_watermark_propagation,
        }
    }

    pub fn is_complete(&self, results: &LogReadResults) -> bool {
        self.timed_out
            || self.max_wait == Duration::ZERO
            || results.respond_immediately
            || results.total_bytes >= self.min_bytes
    }

    /// Reads the queued partitions of the session, within the size limits.
    pub fn read(
        &self,
        session: &FetchSession,
        replicas: LocalReplicas<'_>,
        results: &mut LogReadResults,
        cx: &mut BrokerContext<'_>,
    ) -> Result<(), BlockedOn> {
        let queued = session.queued_partitions();
        for (entry, partition) in queued.filter(|(_, partition)| partition.is_requested()) {
            let index = partition.index.filter(|index| replicas.partitions.get(*index).is_some());
            let index = index.or_else(|| {
                replicas.partitions.index_of(&partition.topic_name, partition.partition)
            });
            // The first batch of a response may exceed the size limits.
            let limit = FetchLimit {
                max_bytes: self.max_bytes.saturating_sub(results.total_bytes),
                min_one_batch: results.total_bytes == 0,
            };
            results.partitions.extend(std::iter::once_with(|| LogReadResult::new(entry, index)));
            let result = results.partitions.last_mut().expect("the result was just added");
            match self.read_partition(result, partition, limit, replicas, cx) {
                Ok(()) => {}
                Err(RequestError::Blocked(blocked_on)) => return Err(blocked_on),
                Err(RequestError::Code(code)) => result.error = code,
                Err(RequestError::LogDirFailed(error)) => {
                    results.disk_error = Some(error);
                    result.error = error::KAFKA_STORAGE_ERROR;
                }
            }
            result.is_watched = index == partition.index;
            results.respond_immediately |= !result.is_valid_position()
                || result.has_new_high_watermark
                || result.preferred_read_replica.is_some();
            if let Some(records) = &result.records {
                let bytes = records.len().max(result.old_bytes);
                results.total_bytes += bytes;
                results.old_bytes += result.old_bytes;
                if result.is_throttled {
                    results.throttled_bytes += bytes;
                }
            }
        }
        Ok(())
    }

    fn read_partition(
        &self,
        result: &mut LogReadResult,
        cached: &CachedPartition,
        limit: FetchLimit,
        replicas: LocalReplicas<'_>,
        cx: &mut BrokerContext<'_>,
    ) -> Result<(), RequestError> {
        if cached.is_unresolved() {
            return Err(error::UNKNOWN_TOPIC_ID.into());
        }
        let (partition, log) = replicas.find(result.index, &cached.topic_name, cached.partition)?;
        if !log.matches_topic_id(cached.topic_id) {
            return Err(error::INCONSISTENT_TOPIC_ID.into());
        }
        let expected_epoch =
            if self.checks_leader_epoch { cached.leader_epoch } else { LeaderEpoch::UNKNOWN };
        defect!(cx, FencedConsumersAreOutOfRange if !self.replica_id.is_some() => {
            if (LeaderEpoch(0)..partition.leader_epoch()).contains(&expected_epoch) {
                return Err(error::OFFSET_OUT_OF_RANGE.into());
            }
        });
        partition.check_leader_epoch(expected_epoch)?;
        let leader = partition.leader();
        if leader.is_none() && !self.accepts_follower {
            return Err(error::NOT_LEADER_OR_FOLLOWER.into());
        }
        if let (Some(rack), Some(leader)) = (&self.rack, leader) {
            result.preferred_read_replica =
                preferred_read_replica(rack, cached.fetch_offset, leader, replicas.metadata);
            defect!(cx, SelectsReplicaOutsideIsr => {
                let mut brokers = replicas.metadata.brokers.iter();
                let near = brokers.find(|(id, (_, its_rack))| {
                    its_rack.as_deref() == Some(rack) && leader.follower(**id).is_some()
                });
                result.preferred_read_replica = near.map(|(id, _)| *id);
            });
            if let Some(follower) = result.preferred_read_replica {
                let partition = partition.id.clone();
                cx.emit(BrokerEvent::ReadReplicaSelected { partition, follower });
                result.set_offsets(log);
                return Ok(());
            }
        }
        let follower = leader.and_then(|leader| leader.follower(self.replica_id));
        if self.replica_id.is_some() && follower.is_none() {
            return Err(error::UNKNOWN_TOPIC_OR_PARTITION.into());
        }
        if !self.checks_leader_epoch
            && follower.is_some()
            && cached.leader_epoch < partition.leader_epoch()
        {
            let partition = partition.id.clone();
            let follower = self.replica_id;
            cx.emit(BrokerEvent::OutdatedFetchAccepted { partition, follower });
        }
        if let Some(diverging) =
            partition.diverging_epoch(cached.last_fetched_epoch, cached.fetch_offset, log)?
        {
            result.diverging_epoch = Some(Box::new(diverging));
            return Ok(());
        }
        let mut limit = FetchLimit { max_bytes: limit.max_bytes.min(cached.max_bytes), ..limit };
        result.is_throttled = follower.is_some()
            && log.config().leader_throttled.contains(cached.partition, partition.leader_id());
        // `ReplicaManager.shouldLeaderThrottle`
        let mut is_out_of_sync =
            leader.is_some_and(|leader| !leader.isr.contains(&self.replica_id));
        defect!(cx, ThrottlesInSyncReplicas => is_out_of_sync = true);
        if result.is_throttled
            && cached.fetch_offset < log.log_end_offset()
            && is_out_of_sync
            && replicas.leader_quota.is_quota_exceeded(&replicas.metadata.broker_config, cx.now())
        {
            limit = FetchLimit { max_bytes: 0, min_one_batch: false };
            let partition = partition.id.clone();
            cx.emit(BrokerEvent::ReplicationThrottled { partition, follower: self.replica_id });
        }
        if log.old_bytes.is_some() && follower.is_some() && cached.fetch_offset < Offset::UNKNOWN {
            result.set_offsets(log);
            return Ok(result.read_old_bytes(cached.fetch_offset, limit.max_bytes, cx)?);
        }
        let records = partition.fetch_records(
            log,
            self.replica_id,
            self.read_committed,
            cached.fetch_offset,
            limit,
            cx,
        )?;
        if self.read_committed {
            let batches =
                records.as_ref().and_then(|records| record_batch::split_batches(records).ok());
            let end = batches.and_then(|batches| Some(batches.last()?.0.next_offset()));
            let mut aborted = end.map(|end| log.aborted_transactions(cached.fetch_offset, end));
            defect!(cx, ServesAbortedTransactions => aborted = None);
            defect!(cx, ListsAbortBeforeFetchOffset => {
                let from = Offset(cached.fetch_offset.0 - 1);
                aborted = end.map(|end| log.aborted_transactions(from, end));
            });
            result.aborted_transactions = Some(aborted.unwrap_or_default());
        }
        result.set_offsets(log);
        // Any fetch from a follower outside the ISR may expand the ISR.
        result.keep_queued = records.is_some()
            || leader
                .zip(follower)
                .is_some_and(|(leader, follower)| !leader.isr.contains(&follower.id));
        result.has_new_high_watermark = self.high_watermark_propagation
            == HighWatermarkPropagation::Immediate
            && follower
                .is_some_and(|follower| follower.last_sent_high_watermark < result.high_watermark);
        result.records = records.filter(|records| !records.is_empty());
        Ok(())
    }

    /// Called when a follower's fetch advances the high watermark after the read. A response that
    /// is already complete keeps the values it read, and the next response carries the change.
    pub fn update_high_watermarks(
        &self,
        results: &mut LogReadResults,
        replicas: LocalReplicas<'_>,
    ) {
        let is_complete = self.is_complete(results);
        for result in &mut results.partitions {
            let partition = result.index.and_then(|index| replicas.partitions.get(index));
            let Some(log) = partition.map(|partition| replicas.log_manager.log(partition.log))
            else {
                continue;
            };
            if is_complete {
                result.keep_queued |= result.high_watermark < log.high_watermark();
                continue;
            }
            results.respond_immediately |= result.high_watermark < log.high_watermark()
                && self.high_watermark_propagation == HighWatermarkPropagation::Immediate;
            result.high_watermark = log.high_watermark();
            result.last_stable_offset = log.last_stable_offset();
        }
    }

    /// Called before the request is delayed: removes unchanged partitions from the queue of its
    /// session.
    pub fn dequeue_unchanged(&self, results: &LogReadResults, session: &mut FetchSession) {
        if !self.full_response {
            session.clear_queue();
            for result in &results.partitions {
                if result.keep_queued || result.has_changes(session.partition(result.entry)) {
                    session.enqueue(result.entry);
                }
            }
        }
    }

    /// Builds the response, and records what was sent in the session and in the follower's state.
    pub fn fill_response(
        &self,
        response: &mut FetchResponse,
        results: &mut LogReadResults,
        session: &mut FetchSession,
        partitions: &mut HostedPartitions,
        cx: &mut BrokerContext<'_>,
    ) {
        // Partitions that returned records go to the end of the queue.
        session.clear_queue();
        for is_empty in [true, false] {
            for result in &results.partitions {
                if result.keep_queued && result.records.is_none() == is_empty {
                    session.enqueue(result.entry);
                }
            }
        }
        response.session_id = session.id;
        for result in &mut results.partitions {
            let cached = session.partition_mut(result.entry);
            let has_changes = result.has_changes(cached);
            cached.sent_high_watermark = result.high_watermark;
            cached.sent_log_start_offset = result.log_start_offset;

            if let Some(partition) = result.index.and_then(|index| partitions.get_mut(index)) {
                report_rejection(partition, result.error, cx);
                if result.error == error::NONE {
                    partition.set_sent_high_watermark(self.replica_id, result.high_watermark);
                }
                defect!(cx, Kafka8400 if result.error != error::NONE => {
                    let unknown = Offset::UNKNOWN;
                    let never = machine::WallTime::default();
                    partition.update_follower_fetch_state(
                        self.replica_id,
                        self.replica_epoch,
                        unknown,
                        unknown,
                        never,
                        unknown,
                    );
                });
            }
            if self.full_response || has_changes {
                response.partitions.push(PartitionData {
                    topic: cached.topic_name.clone(),
                    topic_id: cached.topic_id,
                    partition: cached.partition,
                    error_code: result.error,
                    high_watermark: result.high_watermark,
                    log_start_offset: result.log_start_offset,
                    last_stable_offset: result.last_stable_offset,
                    aborted_transactions: result.aborted_transactions.take(),
                    diverging_epoch: result.diverging_epoch.take(),
                    current_leader: None,
                    preferred_read_replica: result.preferred_read_replica,
                    records: result.records.take().unwrap_or_default(),
                });
            }
        }
    }
}
