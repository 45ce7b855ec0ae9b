//! Undelivered batches of a producer: a queue per partition, with linger, retry back-off and
//! delivery timeouts (`RecordAccumulator` of the Java client).
//!
//! While a batch waits at the front of its queue, later records accumulate in further batches of up
//! to `batch.size`, so that a backlog is sent in fewer requests. The first batch is closed
//! immediately. Retries of a closed batch send the same bytes.

use std::collections::VecDeque;

use bytes::Bytes;
use kafka_wire::Partitions;
use kafka_wire::id::LeaderEpoch;
use kafka_wire::release::KafkaRelease;
use machine::{Duration, Instant, SortedMap, SortedSet, defect};

use crate::Cx;
use crate::errors::retry_backoff;
use crate::metadata::Metadata;

/// The records from one call to `send`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RecordGroup {
    pub number: u64,
    /// Milliseconds since the Unix epoch.
    pub wall_ms: i64,
}

#[derive(Clone, Debug)]
pub struct ProducerBatch {
    /// The batch number, which is the number of its first record group.
    pub number: u64,
    pub partition: i32,
    /// Empty once the batch is closed; then `bytes` and `crc` are set.
    pub groups: Partitions<RecordGroup>,
    pub records: u32,
    pub bytes: Bytes,
    pub crc: u32,
    pub created: Instant,
    /// The number of failed attempts.
    pub attempts: u32,
    /// The leader epoch in the metadata when the last attempt failed.
    pub failed_epoch: LeaderEpoch,
    /// When the batch was created or last failed.
    pub enqueued_at: Instant,
}

/// The configs that determine when a batch may be sent.
#[derive(Clone, Copy, Debug)]
pub struct AccumulatorConfig {
    pub release: &'static KafkaRelease,
    /// `linger.ms`
    pub linger: Duration,
    /// The number of record groups that fit in `batch.size`. A full batch does not linger.
    pub groups_max: usize,
    /// `retry.backoff.ms`
    pub retry_backoff: Duration,
    /// `delivery.timeout.ms`
    pub delivery_timeout: Duration,
    /// Whether a partition has at most one batch in flight
    /// (`max.in.flight.requests.per.connection=1`).
    pub guarantee_order: bool,
    /// `enable.idempotence`: failed batches are re-enqueued in their original order and retried one
    /// at a time.
    pub idempotent: bool,
}

/// All incomplete batches: neither acknowledged nor failed.
#[derive(Debug)]
pub struct RecordAccumulator {
    config: AccumulatorConfig,
    /// Batch queues, keyed by partition. No queue is empty.
    queues: SortedMap<i32, VecDeque<ProducerBatch>>,
    /// An empty queue, kept so that its memory can be reused.
    spare_queue: VecDeque<ProducerBatch>,
    /// Partitions with a batch in flight; only used to guarantee order.
    muted: SortedSet<i32>,
    /// Queued and in-flight batches, keyed by batch number.
    incomplete: SortedMap<u64, IncompleteBatch>,
    /// The number of record groups in incomplete batches.
    incomplete_groups: u64,
}

#[derive(Clone, Copy, Debug)]
struct IncompleteBatch {
    partition: i32,
    created: Instant,
    groups: u64,
}

impl RecordAccumulator {
    pub fn new(config: AccumulatorConfig) -> Self {
        Self {
            config,
            queues: SortedMap::new(),
            spare_queue: VecDeque::new(),
            muted: SortedSet::new(),
            incomplete: SortedMap::new(),
            incomplete_groups: 0,
        }
    }

    pub fn incomplete_groups(&self) -> u64 {
        self.incomplete_groups
    }

    pub fn incomplete_batches(&self) -> u64 {
        self.incomplete.len() as u64
    }

    /// Partitions with queued batches.
    pub fn partitions(&self) -> impl Iterator<Item = i32> {
        self.queues.keys().copied()
    }

    pub fn is_empty(&self, partition: i32) -> bool {
        !self.queues.contains_key(&partition)
    }

    /// Appends a record group to the last batch in the partition's queue, if that batch is open and
    /// has room. Returns the batch number.
    pub fn try_append(&mut self, partition: i32, group: RecordGroup) -> Option<u64> {
        let last = self.queues.get_mut(&partition).and_then(VecDeque::back_mut);
        let has_room = 1..self.config.groups_max;
        let batch = last.filter(|batch| has_room.contains(&batch.groups.len()))?;
        batch.groups.push(group);
        self.incomplete_groups += 1;
        if let Some(incomplete) = self.incomplete.get_mut(&batch.number) {
            incomplete.groups += 1;
        }
        Some(batch.number)
    }

    /// Appends a new batch that contains one record group.
    pub fn append_new_batch(&mut self, batch: ProducerBatch) {
        let partition = batch.partition;
        let created = batch.created;
        self.incomplete.insert(batch.number, IncompleteBatch { partition, created, groups: 1 });
        self.incomplete_groups += 1;
        let new_queue = || std::mem::take(&mut self.spare_queue);
        self.queues.entry(partition).or_insert_with(new_queue).push_back(batch);
    }

    /// Re-enqueues a failed batch, unless it has expired. Without idempotence, the Java client puts
    /// it at the front of the queue, even though earlier batches may have failed before it and
    /// later batches may already have been written.
    pub fn reenqueue(&mut self, mut batch: ProducerBatch, cx: &Cx<'_>) {
        self.muted.remove(&batch.partition);
        if self.incomplete.contains_key(&batch.number) {
            batch.attempts += 1;
            batch.enqueued_at = cx.now();
            let queue = self.queues.entry(batch.partition).or_default();
            let mut place = if self.config.idempotent {
                queue.partition_point(|queued| queued.number < batch.number)
            } else {
                0
            };
            defect!(cx, ProducerRetriesLast if !self.config.idempotent => place = queue.len());
            queue.insert(place, batch);
        }
    }

    /// When the first batch in the partition's queue may be sent; `None` if another batch must
    /// complete first.
    pub fn ready_at(&self, partition: i32, metadata: &Metadata) -> Option<Instant> {
        let queue = self.queues.get(&partition)?;
        if self.muted.contains(&partition) {
            return None;
        }
        let first = queue.front()?;
        // `RecordAccumulator.shouldStopDrainBatchesForPartition`
        if self.config.idempotent && first.attempts > 0 && !self.is_oldest(first) {
            return None;
        }
        Some(if first.attempts > 0 {
            let AccumulatorConfig { release, retry_backoff: backoff, .. } = self.config;
            if release.clients.retries_new_leader_immediately
                && metadata.leader_epoch(partition) > first.failed_epoch
            {
                return Some(first.enqueued_at);
            }
            first.enqueued_at + retry_backoff(backoff, first.attempts, release)
        } else if queue.len() > 1 || first.groups.len().max(1) >= self.config.groups_max {
            first.enqueued_at
        } else {
            first.enqueued_at + self.config.linger
        })
    }

    /// The approximate size of the first batch of a queue, if each group has `group_bytes`.
    pub fn first_bytes(&self, partition: i32, group_bytes: u64) -> usize {
        let first = self.queues.get(&partition).and_then(VecDeque::front);
        first.map_or(0, |batch| batch.bytes.len().max(batch.groups.len() * group_bytes as usize))
    }

    /// The batches that are queued, not in flight.
    pub fn queued_mut(&mut self, partition: i32) -> impl Iterator<Item = &mut ProducerBatch> {
        self.queues.get_mut(&partition).into_iter().flatten()
    }

    pub fn has_in_flight(&self, partition: i32) -> bool {
        let incomplete = self.incomplete.values().filter(|batch| batch.partition == partition);
        incomplete.count() > self.queues.get(&partition).map_or(0, VecDeque::len)
    }

    /// Whether the first batch of a queue has been sent before.
    pub fn is_retrying(&self, partition: i32) -> bool {
        self.queues
            .get(&partition)
            .and_then(VecDeque::front)
            .is_some_and(|batch| batch.attempts > 0)
    }

    /// Removes the first batch of a queue, to send it.
    pub fn drain(&mut self, partition: i32) -> Option<ProducerBatch> {
        let queue = self.queues.get_mut(&partition)?;
        let batch = queue.pop_front()?;
        if queue.is_empty() {
            self.spare_queue = self.queues.remove(&partition).unwrap_or_default();
        }
        if self.config.guarantee_order {
            self.muted.insert(partition);
        }
        Some(batch)
    }

    /// Completes a batch that was acknowledged or failed. Returns false if it was already complete.
    pub fn complete(&mut self, batch: &ProducerBatch) -> bool {
        self.muted.remove(&batch.partition);
        let incomplete = self.incomplete.remove(&batch.number);
        self.incomplete_groups -= incomplete.map_or(0, |incomplete| incomplete.groups);
        incomplete.is_some()
    }

    pub fn is_incomplete(&self, batch: &ProducerBatch) -> bool {
        self.incomplete.contains_key(&batch.number)
    }

    /// Whether all earlier batches for the same partition are complete.
    pub fn is_oldest(&self, batch: &ProducerBatch) -> bool {
        let mut earlier = self.incomplete.range(..batch.number);
        !earlier.any(|(_, other)| other.partition == batch.partition)
    }

    /// When the delivery timeout of the oldest batch expires.
    pub fn expires_at(&self) -> Instant {
        let oldest = self.incomplete.first_key_value();
        oldest.map_or(Instant::NEVER, |(_, batch)| batch.created + self.config.delivery_timeout)
    }

    /// Removes one batch whose delivery timeout has passed. Returns its number, its partition, and
    /// the batch itself unless it is in flight.
    pub fn expire(&mut self, now: Instant) -> Option<(u64, i32, Option<ProducerBatch>)> {
        if self.expires_at() > now {
            return None;
        }
        let (number, IncompleteBatch { partition, groups, .. }) = self.incomplete.pop_first()?;
        self.incomplete_groups -= groups;
        let queue = self.queues.get_mut(&partition);
        let batch = queue.and_then(|queue| {
            let place = queue.iter().position(|batch| batch.number == number)?;
            queue.remove(place)
        });
        if self.queues.get(&partition).is_some_and(VecDeque::is_empty) {
            self.queues.remove(&partition);
        }
        Some((number, partition, batch))
    }
}
