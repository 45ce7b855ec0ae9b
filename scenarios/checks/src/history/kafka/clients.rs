//! The state of one Kafka client, derived from its events: pending, acknowledged and consumed
//! batches.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use kafka_client::event::{AdminCommandResult, RequestFailure};
use kafka_wire::id::{BrokerId, Offset, TransactionResult};
use machine::{Duration, Instant, SortedMap};
use sim::world::NodeId;

use super::PartitionKey;

#[derive(Clone, Debug)]
pub struct ObservedKafkaClient {
    pub node: NodeId,
    pub name: String,
    pub counts: ClientRecordCounts,
    /// A producer that sends one request at a time.
    pub keeps_order: bool,
    /// A consumer with `isolation.level=read_committed`.
    pub reads_committed: bool,
    /// A producer with acks=0 or acks=1.
    pub needs_only_leader: bool,
    /// The `request.timeout.ms` of a consumer.
    pub fetch_timeout: Duration,
    /// Acknowledged batches that follow a later one of this producer.
    pub reordered_batches: u64,
    /// The transactions that it has ended, by `TransactionResult`.
    pub ended_transactions: [u64; 2],
    /// Since when it waits for the end of a transaction.
    pub(super) ending_since: Option<Instant>,
    /// The longest time from `send` to the response, from the append to the consumption, or in
    /// which a partition could not be fetched.
    longest_wait: Duration,
    /// The results of its admin commands, by step id.
    pub admin_results: BTreeMap<Arc<str>, AdminCommandResult>,
    /// Why a batch was sent again or given up last, or the last error of a group.
    pub last_error: Option<RequestFailure>,
    /// The creation time of the batch that was given up last.
    pub last_failed_since: Option<Instant>,
    /// The number of partitions that its group has given to a consumer.
    pub assigned_partitions: u64,
    /// By partition: the high watermark when the client started.
    pub committed_at_start: Vec<Offset>,
    producing: SortedMap<PartitionKey, ProducerPartition>,
    consuming: SortedMap<PartitionKey, ConsumerPartition>,
    past_waits: Vec<PartitionWait>,
}

/// A time in which a partition did not work for a client, although there was something to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartitionWait {
    pub partition: PartitionKey,
    pub from: Instant,
    /// `None` if the client is still waiting.
    pub to: Option<Instant>,
}

/// Shorter waits are not recorded.
const PARTITION_WAIT_MIN: Duration = Duration::from_millis(100);

/// Numbers of records.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClientRecordCounts {
    /// Passed to `send`.
    pub offered: u64,
    pub acknowledged: u64,
    /// The broker has refused them with an error that is not retried.
    pub refused: u64,
    /// Not acknowledged within `delivery.timeout.ms`. They may have been appended.
    pub given_up: u64,
    /// Acknowledged, and missing on a later leader.
    pub lost: u64,
    /// Consumed, each counted once.
    pub read: u64,
    /// Appended again by a retry, or consumed again.
    pub duplicated: u64,
}

/// A partition with pending batches of a producer.
#[derive(Clone, Debug, Default)]
struct ProducerPartition {
    /// By the number that the client assigned to the batch.
    pending: SortedMap<u64, PendingBatch>,
    last_response_at: Instant,
    /// The highest number of an acknowledged batch.
    last_acknowledged: Option<u64>,
    /// The number, base offset and CRC of the batch that was acknowledged last.
    last_acked: Option<(u64, Offset, u32)>,
    /// Since when the batches waited that were given up after the last response.
    given_up_since: Option<Instant>,
    /// The number of records in each acknowledged batch that was not lost, by base offset and CRC.
    /// Two leaders may use the same offset.
    acknowledged: BTreeMap<(Offset, u32), u32>,
    /// Later entries of `acknowledged`. They are sorted into it only when records are lost.
    recently_acknowledged: Vec<((Offset, u32), u32)>,
}

/// A batch that is neither acknowledged nor given up.
#[derive(Clone, Copy, Debug)]
pub struct PendingBatch {
    pub partition: PartitionKey,
    pub(super) records: u32,
    pub crc: u32,
    /// Differs from `crc` once the producer has given it other sequence numbers.
    pub(super) first_crc: u32,
    pub(super) attempts: u32,
    pub created_at: Instant,
    pub first_sent_at: Option<Instant>,
    /// When the batch was last sent, and to which broker; `None` while it waits for a retry.
    pub last_sent: Option<(Instant, BrokerId)>,
    /// The number of batches on that broker at the time.
    pub receiver_batches_before: usize,
}

/// The state of a consumer for one partition.
#[derive(Clone, Debug, Default)]
struct ConsumerPartition {
    position: Offset,
    last_consumed_at: Instant,
    /// Since when it cannot be fetched.
    failing_since: Option<Instant>,
    /// End offsets of records that the leader has appended and that were not consumed yet, each
    /// with the time of the append.
    unread: VecDeque<(Offset, Instant)>,
}

/// `request.timeout.ms`: a fetch that timed out was sent this long ago.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Appends within this interval are treated as one.
const APPEND_GROUPING: Duration = Duration::from_millis(50);

impl ObservedKafkaClient {
    pub(super) fn new(node: NodeId, name: &str, keeps_order: bool) -> Self {
        Self {
            node,
            name: name.to_owned(),
            counts: ClientRecordCounts::default(),
            keeps_order,
            longest_wait: Duration::ZERO,
            reads_committed: false,
            needs_only_leader: false,
            fetch_timeout: REQUEST_TIMEOUT,
            reordered_batches: 0,
            ended_transactions: [0; 2],
            ending_since: None,
            admin_results: BTreeMap::new(),
            last_error: None,
            last_failed_since: None,
            assigned_partitions: 0,
            committed_at_start: Vec::new(),
            producing: SortedMap::new(),
            consuming: SortedMap::new(),
            past_waits: Vec::new(),
        }
    }

    pub(super) fn position(&self, partition: PartitionKey) -> Option<Offset> {
        self.consuming.get(&partition).map(|one| one.position)
    }

    pub fn positions(&self) -> impl Iterator<Item = (PartitionKey, Offset)> {
        self.consuming.iter().map(|(partition, one)| (*partition, one.position))
    }

    pub(super) fn process_exited(&mut self) {
        for partition in self.producing.values_mut() {
            partition.pending.clear();
            (partition.last_acknowledged, partition.last_acked) = (None, None);
        }
        self.ending_since = None;
        self.consuming.clear();
        self.assigned_partitions = 0;
    }

    /// The time since which the client has been waiting. A producer waits for any response from a
    /// partition with pending batches. A consumer waits for a partition that it cannot fetch, and
    /// for the oldest record that a leader has appended and that it has not received.
    ///
    /// While a producer works through its backlog after an interruption, it does not count as
    /// waiting.
    pub fn waiting_since(&self) -> Option<Instant> {
        let produced = self.producing.values().filter_map(|one| {
            let (_, oldest) = one.pending.first_key_value()?;
            Some(oldest.created_at.max(one.last_response_at))
        });
        let consuming = self.consuming.values().filter_map(ConsumerPartition::waiting_since);
        produced.chain(consuming).chain(self.ending_since).min()
    }

    /// The longest time that a record has waited, including those that still wait at `now`.
    pub fn longest_wait(&self, now: Instant) -> Duration {
        let pending = self.pending_batches().map(|batch| batch.created_at);
        let unread = self.consuming.values().filter_map(|one| Some(one.unread.front()?.1));
        let waiting = pending.chain(unread).map(|since| now.duration_since(since)).max();
        waiting.unwrap_or(Duration::ZERO).max(self.longest_wait)
    }

    /// The times in which single partitions did not work, those that are not over last.
    pub fn partition_waits(&self) -> impl Iterator<Item = PartitionWait> {
        let producing = self.producing.iter().map(|(key, one)| (*key, one.waiting_since()));
        let consuming = self.consuming.iter().map(|(key, one)| (*key, one.waiting_since()));
        let open = producing.chain(consuming).filter_map(|(partition, since)| {
            Some(PartitionWait { partition, from: since?, to: None })
        });
        self.past_waits.iter().copied().chain(open)
    }

    fn wait_ended(&mut self, partition: PartitionKey, since: Option<Instant>, now: Instant) {
        if let Some(from) = since.filter(|since| *since + PARTITION_WAIT_MIN <= now) {
            self.past_waits.push(PartitionWait { partition, from, to: Some(now) });
        }
    }

    // -- as a producer

    pub fn pending_batches(&self) -> impl Iterator<Item = &PendingBatch> {
        self.producing.values().flat_map(|one| one.pending.values())
    }

    pub(super) fn pending_batch(
        &mut self,
        partition: PartitionKey,
        number: u64,
    ) -> Option<&mut PendingBatch> {
        self.producing.get_mut(&partition)?.pending.get_mut(&number)
    }

    /// An idempotent producer may create a batch again, with other sequence numbers.
    pub(super) fn batch_created(&mut self, number: u64, batch: PendingBatch) {
        let pending = &mut self.producing.entry(batch.partition).or_default().pending;
        let PendingBatch { created_at, first_crc, attempts, .. } =
            *pending.get(&number).unwrap_or(&batch);
        let batch = PendingBatch { created_at, first_crc, attempts, ..batch };
        if pending.insert(number, batch).is_none() {
            self.counts.offered += u64::from(batch.records);
        }
    }

    pub(super) fn last_acked(&self, partition: PartitionKey) -> Option<(u64, Offset, u32)> {
        self.producing.get(&partition)?.last_acked
    }

    /// `copies` is how often the leader's log contains the batch. `is_lost` is true if the current
    /// leader does not have it: the client learns of the acknowledgement later than the checks.
    /// Returns the number of a later batch that was acknowledged before.
    pub(super) fn batch_acked(
        &mut self,
        partition: PartitionKey,
        (number, base, crc): (u64, Offset, u32),
        copies: u64,
        is_lost: bool,
        now: Instant,
    ) -> Option<u64> {
        let since = self.producing.get(&partition).and_then(ProducerPartition::waiting_since);
        let batch = self.batch_done(partition, number, now)?;
        self.wait_ended(partition, since, now);
        let records = u64::from(batch.records);
        self.counts.acknowledged += records;
        self.counts.duplicated += records * copies.saturating_sub(1);
        if is_lost {
            self.counts.lost += records;
        }
        let partition = self.producing.get_mut(&partition)?;
        (partition.last_response_at, partition.given_up_since) = (now, None);
        self.reordered_batches +=
            u64::from(partition.last_acked.is_some_and(|(last, at, _)| last > number && at < base));
        partition.last_acked = Some((number, base, crc));
        if !is_lost {
            partition.recently_acknowledged.push(((base, crc), batch.records));
        }
        let last = partition.last_acknowledged.max(Some(number));
        std::mem::replace(&mut partition.last_acknowledged, last).filter(|last| *last > number)
    }

    pub(super) fn batch_failed(
        &mut self,
        partition: PartitionKey,
        number: u64,
        reason: RequestFailure,
        now: Instant,
    ) {
        if let Some(partition) = self.producing.get_mut(&partition) {
            partition.given_up_since = partition.waiting_since();
        }
        let Some(batch) = self.batch_done(partition, number, now) else { return };
        match reason {
            RequestFailure::Error(_) => self.counts.refused += u64::from(batch.records),
            _ => self.counts.given_up += u64::from(batch.records),
        }
        self.last_failed_since = Some(batch.created_at);
    }

    fn batch_done(
        &mut self,
        partition: PartitionKey,
        number: u64,
        now: Instant,
    ) -> Option<PendingBatch> {
        let batch = self.producing.get_mut(&partition)?.pending.remove(&number)?;
        self.longest_wait = self.longest_wait.max(now.duration_since(batch.created_at));
        Some(batch)
    }

    pub(super) fn transaction_ended(&mut self, result: TransactionResult, now: Instant) {
        self.ended_transactions[result as usize] += 1;
        let since = self.ending_since.take().unwrap_or(now);
        self.longest_wait = self.longest_wait.max(now.duration_since(since));
    }

    /// A batch is missing on a new leader.
    pub(super) fn batch_lost(&mut self, partition: PartitionKey, base: Offset, crc: u32) {
        if let Some(partition) = self.producing.get_mut(&partition)
            && let Some(records) = partition.remove_acknowledged(base, crc)
        {
            self.counts.lost += u64::from(records);
        }
    }

    // -- as a consumer

    /// The group has given the other partitions to other members.
    pub(super) fn assigned(&mut self, partitions: &[PartitionKey]) {
        self.consuming.retain(|partition, _| partitions.contains(partition));
        self.assigned_partitions = partitions.len() as u64;
    }

    /// Sets the position. Returns the previous one.
    pub(super) fn set_position(&mut self, partition: PartitionKey, to: Offset) -> Option<Offset> {
        let before = self.position(partition);
        self.consuming.entry(partition).or_default().set_position(to);
        before
    }

    /// Returns the previous position.
    pub(super) fn consumed(
        &mut self,
        partition: PartitionKey,
        (base, next): (Offset, Offset),
        now: Instant,
    ) -> Option<Offset> {
        let before = self.position(partition);
        let again = before.map_or(0, |before| (next.min(before).0 - base.0).max(0));
        let all = (next.0 - base.0).max(0);
        self.counts.duplicated += u64::try_from(again).unwrap_or_default();
        self.counts.read += u64::try_from(all - again).unwrap_or_default();
        self.fetch_recovered(partition, now);
        let consumed = self.consuming.entry(partition).or_default();
        let since = consumed.unread.front().map(|(_, since)| *since);
        if let Some(since) = since {
            self.longest_wait = self.longest_wait.max(now.duration_since(since));
        }
        consumed.set_position(next);
        consumed.last_consumed_at = now;
        self.wait_ended(partition, since, now);
        before
    }

    pub(super) fn fetch_failed(
        &mut self,
        partition: PartitionKey,
        reason: RequestFailure,
        now: Instant,
    ) {
        let partition = self.consuming.entry(partition).or_default();
        let since = match reason {
            RequestFailure::TimedOut => partition.last_consumed_at.max(now - REQUEST_TIMEOUT),
            _ => now,
        };
        partition.failing_since.get_or_insert(since);
    }

    pub(super) fn fetch_recovered(&mut self, partition: PartitionKey, now: Instant) {
        let failing = self.consuming.get_mut(&partition);
        if let Some(since) = failing.and_then(|failing| failing.failing_since.take()) {
            self.longest_wait = self.longest_wait.max(now.duration_since(since));
            self.wait_ended(partition, Some(since), now);
        }
    }

    /// The leader's log now ends at this offset.
    pub(super) fn appended(&mut self, partition: PartitionKey, end: Offset, now: Instant) {
        let Some(partition) = self.consuming.get_mut(&partition) else { return };
        if end <= partition.position {
            return;
        }
        match partition.unread.back_mut() {
            Some((last, since)) if now.duration_since(*since) < APPEND_GROUPING => {
                *last = end.max(*last);
            }
            Some((last, _)) if *last >= end => {}
            _ => partition.unread.push_back((end, now)),
        }
    }

    /// The log of a new leader ends at this offset.
    pub(super) fn truncated(&mut self, partition: PartitionKey, log_end: Offset) {
        if let Some(partition) = self.consuming.get_mut(&partition) {
            for (end, _) in &mut partition.unread {
                *end = log_end.min(*end);
            }
            partition.set_position(partition.position);
        }
    }
}

impl ProducerPartition {
    fn remove_acknowledged(&mut self, base: Offset, crc: u32) -> Option<u32> {
        self.acknowledged.extend(self.recently_acknowledged.drain(..));
        self.acknowledged.remove(&(base, crc))
    }

    /// Since when there has been no response although batches are pending.
    fn waiting_since(&self) -> Option<Instant> {
        let oldest = self.pending.values().next();
        let pending = oldest.map(|oldest| oldest.created_at.max(self.last_response_at));
        pending.into_iter().chain(self.given_up_since).min()
    }
}

impl ConsumerPartition {
    /// Since when it cannot be fetched, or a record that the leader has appended is missing.
    fn waiting_since(&self) -> Option<Instant> {
        let unread = self.unread.front().map(|(_, since)| *since);
        unread.into_iter().chain(self.failing_since).min()
    }

    fn set_position(&mut self, to: Offset) {
        self.position = to;
        while self.unread.front().is_some_and(|(end, _)| *end <= to) {
            self.unread.pop_front();
        }
    }
}
