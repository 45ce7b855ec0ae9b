//! The state of one Kafka client, derived from its events: its pending, acknowledged and consumed
//! batches, and what it is waiting for.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use kafka_client::event::{AdminCommandResult, RequestFailure};
use kafka_client::{ClientConfig, ClientKind, GroupProtocol};
use kafka_wire::id::{BrokerId, Offset, TransactionResult};
use machine::{Duration, Instant, SortedMap};
use report::run::Symptom;
use world::NodeId;

use super::PartitionKey;
use super::batches::BatchInfo;
use crate::waits::{Moment, OUTAGE_MIN, Wait, WaitLog};

#[derive(Clone, Debug)]
pub struct ObservedKafkaClient {
    pub node: NodeId,
    pub name: String,
    pub counts: ClientRecordCounts,
    pub config: ObservedClientConfig,
    /// The topic to which a consumer writes what it reads.
    pub output_topic: Option<Arc<str>>,
    /// The topic that the client produces to or consumes from.
    pub topic: Option<Arc<str>>,
    /// The consumer group id.
    pub group: Option<Arc<str>>,
    pub transactional_id: Option<Arc<str>>,
    /// The brokers in the client's latest metadata.
    pub known_brokers: Option<Arc<[BrokerId]>>,
    /// The wait that started when the client's process exited with an error.
    crash: Option<Wait>,
    /// The index of the reader (consumer group or standalone consumer) in which this consumer's
    /// records are counted.
    pub(super) reader: Option<usize>,
    pub waits: WaitLog,
    /// When the client started waiting for a transaction or admin command to complete.
    call_since: Option<Instant>,
    /// The longest latency from `send` to response, or from append to consumption.
    longest_wait: Duration,
    pub admin: AdminProgress,
    /// The most recent error that caused a batch to be retried or to fail, or the most recent group
    /// error.
    pub last_error: Option<RequestFailure>,
    pub membership: ObservedMembership,
    /// When the client's current or most recent process started.
    pub started_at: Instant,
    pub producer: ProducerProgress,
    pub consumer: ConsumerProgress,
}

/// The settings that determine what a client can expect. They never change.
#[derive(Clone, Debug)]
pub struct ObservedClientConfig {
    /// Whether the client is a producer that sends one request at a time.
    pub keeps_order: bool,
    /// Whether the client is a consumer with `isolation.level=read_committed`.
    pub reads_committed: bool,
    /// Whether the client is a producer with acks=0 or acks=1.
    pub needs_only_leader: bool,
    /// `request.timeout.ms`; zero for admin tools.
    pub request_timeout: Duration,
    /// A consumer's `fetch.max.wait.ms`.
    fetch_wait: Duration,
    /// The topic that the client writes to transactionally, and how long each transaction stays
    /// open. `None` if the transactions are certain to time out instead.
    transactions: Option<(Arc<str>, Duration)>,
    pub protocol: GroupProtocol,
    /// A group member's `heartbeat.interval.ms`.
    pub(super) heartbeat_interval: Duration,
    /// The consumer application's processing time per record.
    pub processing_time: Duration,
    /// A consumer's `metadata.max.age.ms`.
    pub metadata_age_max: Duration,
    /// The `group.instance.id` of a static member.
    pub instance_id: Option<Arc<str>>,
    /// Whether the client uses the consumer rebalance protocol (KIP-848).
    pub has_consumer_protocol: bool,
}

/// What a client has sent, and what became of it.
#[derive(Clone, Debug, Default)]
pub struct ProducerProgress {
    partitions: SortedMap<PartitionKey, ProducerPartition>,
    /// The number of records that failed for each reason.
    pub failed_records: Vec<(RequestFailure, u64)>,
    /// The number of acknowledged batches that were appended after a later batch from this
    /// producer.
    pub reordered_batches: u64,
    /// The number of transactions that the client completed, indexed by `TransactionResult`.
    pub ended_transactions: [u64; 2],
    /// When `send` started blocking.
    blocked_since: Option<Instant>,
}

/// How far a client has read, and what it is waiting to read.
#[derive(Clone, Debug, Default)]
pub struct ConsumerProgress {
    partitions: SortedMap<PartitionKey, ConsumerPartition>,
    positions: SortedMap<PartitionKey, Offset>,
    /// The high watermark of each partition that the client may read, at the time the client
    /// started.
    pub committed_at_start: SortedMap<PartitionKey, Offset>,
    /// When the consumer started waiting for its first partition, or to rejoin its group.
    starting_since: Option<Instant>,
}

/// A consumer's place in its group.
#[derive(Clone, Debug, Default)]
pub struct ObservedMembership {
    /// The number of partitions that the group assigned to this consumer.
    pub assigned_partitions: u64,
    /// The generation of the client's latest assignment.
    generation: i32,
    /// The group's waits for the partitions that have new records, and that no running member is
    /// consuming.
    pub(super) orphans: SortedMap<PartitionKey, Wait>,
}

/// The commands of an admin tool.
#[derive(Clone, Debug, Default)]
pub struct AdminProgress {
    /// The results of the client's admin commands, keyed by step id.
    pub results: BTreeMap<Arc<str>, AdminCommandResult>,
    /// Whether an admin tool lost a connection with a request in flight during its current command.
    pub(super) has_abandoned_request: bool,
}

/// Record counts for one client. `offered` is the sum of `acknowledged`, `rejected`, `given_up`,
/// `stranded` and the records in pending batches.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClientRecordCounts {
    /// Records passed to `send`.
    pub offered: u64,
    pub acknowledged: u64,
    /// Records that the broker rejected with a non-retriable error.
    pub rejected: u64,
    /// Records that got no response and were not retried. They may have been appended.
    pub given_up: u64,
    /// The subset of `given_up` that exceeded `delivery.timeout.ms`.
    pub expired: u64,
    /// Records still buffered in the producer when its process exited. They may have been appended.
    pub stranded: u64,
    /// Records that were acknowledged but are missing on a later leader.
    pub lost: u64,
    /// Distinct records consumed.
    pub read: u64,
    /// Records that were appended again by a retry, or consumed again.
    pub duplicated: u64,
}

/// A producer's state for one partition, including its pending batches.
#[derive(Clone, Debug, Default)]
struct ProducerPartition {
    /// The pending batches, keyed by the batch number that the client assigned.
    pending: SortedMap<u64, PendingBatch>,

    /// The highest acknowledged batch number.
    highest_acked_number: Option<u64>,
    /// The most recently acknowledged batch.
    last_acked: Option<BatchAck>,
    /// The send time of the oldest batch that has failed since the last acknowledgement, or the
    /// time of that acknowledgement if it is later.
    failing_since: Option<Instant>,
    /// The record count of each acknowledged batch that was not lost, keyed by base offset and CRC
    /// because two leaders may use the same offset.
    acknowledged: BTreeMap<(Offset, u32), u32>,
    /// Recent additions to `acknowledged`. They are only merged into it when records are lost.
    recently_acknowledged: Vec<((Offset, u32), u32)>,
    /// The batches that were sent with acks=0.
    unanswered: Vec<UnansweredBatch>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct UnansweredBatch {
    pub crc: u32,
    pub records: u32,
    pub sent_at: Instant,
}

/// The information that a producer gets from a batch acknowledgement.
#[derive(Clone, Copy, Debug)]
pub struct BatchAck {
    pub number: u64,
    pub base: Offset,
    pub crc: u32,
}

/// A batch that has been neither acknowledged nor failed.
#[derive(Clone, Copy, Debug)]
pub struct PendingBatch {
    pub partition: PartitionKey,
    pub records: u32,
    /// The checksum, or 0 until the batch is closed.
    pub crc: u32,
    /// The original checksum. Differs from `crc` once the producer has assigned new sequence
    /// numbers.
    pub(super) first_crc: u32,
    pub attempts: u32,
    /// When the application sent the batch's first record.
    pub offered_at: Instant,
    pub closed_at: Option<Instant>,
    pub first_sent_at: Option<Instant>,
    /// When the batch was last sent, and to which broker; `None` while it waits for a retry.
    pub last_sent: Option<(Instant, BrokerId)>,
    /// The number of batches in the receiving broker's log when this batch was sent.
    pub receiver_batches_before: usize,
}

/// What a consumer is waiting for in one partition.
#[derive(Clone, Debug)]
struct ConsumerPartition {
    /// The time by which the next fetch should succeed.
    fetch_due_at: Instant,
    /// When a fetch last returned no records.
    empty_at: Instant,
    /// The end offset and append time of records that the leader has appended but that have not
    /// been consumed yet.
    unread: VecDeque<(Offset, Instant)>,
    /// Whether the group has reassigned the partition to another member and this member does not
    /// know yet.
    is_taken_over: bool,
    /// The follower that the consumer fetches from, and when that choice expires.
    read_replica: Option<(BrokerId, Instant)>,
}

impl ObservedKafkaClient {
    /// Whether the client is a static member (KIP-345).
    pub fn is_static(&self) -> bool {
        self.config.instance_id.is_some()
    }

    /// Whether both clients are the same static member, so that one replaces the other.
    pub fn shares_instance_id(&self, other: &Self) -> bool {
        self.is_static()
            && (&self.group, &self.config.instance_id) == (&other.group, &other.config.instance_id)
    }

    /// `abort_interval` is how often coordinators look for transactions that have timed out.
    pub(super) fn new(node: NodeId, config: &ClientConfig, abort_interval: Duration) -> Self {
        let (producer, consumer) = match &config.kind {
            ClientKind::Producer(producer) => (Some(producer), None),
            ClientKind::Consumer(consumer) => (consumer.output.as_deref(), Some(consumer)),
            ClientKind::Admin(_) => (None, None),
        };
        let transactions = producer.and_then(|producer| producer.transactions.as_ref());
        let group = consumer.and_then(|consumer| consumer.group.as_ref());
        let mut waits = WaitLog::default();
        waits.linger = producer.map(|producer| producer.linger).unwrap_or_default();

        let observed_config = ObservedClientConfig {
            keeps_order: consumer.is_none()
                && producer.is_some_and(|producer| producer.in_flight_max <= 1),
            reads_committed: consumer.is_some_and(|consumer| consumer.read_committed),
            needs_only_leader: producer.is_some_and(|producer| producer.acks != -1),
            request_timeout: consumer
                .map(|consumer| consumer.request_timeout)
                .or(producer.map(|producer| producer.request_timeout))
                .unwrap_or_default(),
            fetch_wait: consumer.map(|consumer| consumer.fetch_wait_max).unwrap_or_default(),
            transactions: producer
                .zip(transactions.filter(|each| each.duration < each.timeout + abort_interval))
                .map(|(producer, each)| (producer.topic.clone(), each.duration + producer.linger)),
            protocol: group.map(|group| group.protocol.clone()).unwrap_or_default(),
            heartbeat_interval: group.map(|group| group.heartbeat_interval).unwrap_or_default(),
            processing_time: consumer.map(|consumer| consumer.processing_time).unwrap_or_default(),
            metadata_age_max: consumer
                .map(|consumer| consumer.metadata_age_max)
                .unwrap_or_default(),
            instance_id: group.and_then(|group| group.instance_id.clone()),
            has_consumer_protocol: group.is_some_and(|group| {
                matches!(group.protocol, kafka_client::GroupProtocol::Consumer { .. })
            }),
        };

        Self {
            node,
            name: config.id.clone(),
            counts: ClientRecordCounts::default(),
            config: observed_config,
            output_topic: consumer.and(producer).map(|producer| producer.topic.clone()),
            topic: consumer
                .map(|consumer| &consumer.topic)
                .or(producer.map(|producer| &producer.topic))
                .cloned(),
            group: group.map(|group| group.id.clone()),
            known_brokers: None,
            crash: None,
            transactional_id: transactions
                .map(|transactions| transactions.id.as_ref().unwrap_or(&config.id)[..].into()),
            reader: None,
            waits,
            call_since: None,
            longest_wait: Duration::ZERO,
            admin: AdminProgress::default(),
            last_error: None,
            membership: ObservedMembership::default(),
            started_at: Instant::ZERO,
            producer: ProducerProgress::default(),
            consumer: ConsumerProgress::default(),
        }
    }

    pub(super) fn position(&self, partition: PartitionKey) -> Option<Offset> {
        self.consumer.positions.get(&partition).copied()
    }

    pub fn is_consumer(&self) -> bool {
        self.reader.is_some()
    }

    /// Whether the client is consuming this partition, as far as it knows.
    pub fn is_assigned(&self, partition: PartitionKey) -> bool {
        self.consumer.partitions.contains_key(&partition)
    }

    pub fn positions(&self) -> impl Iterator<Item = (PartitionKey, Offset)> {
        self.consumer.positions.iter().map(|(partition, offset)| (*partition, *offset))
    }

    /// Records that a `read_committed` consumer is expected to wait for `writer`'s transactions.
    pub(super) fn expect_transactions_of(&mut self, writer: &Self) {
        if let Some((topic, open_for)) = &writer.config.transactions
            && self.config.reads_committed
            && self.topic.as_ref() == Some(topic)
        {
            self.waits.transaction_time = self.waits.transaction_time.max(*open_for);
        }
    }

    // -- process lifecycle

    /// Records a process start. `partitions` lists the partitions that a consumer without a group
    /// will read.
    pub(super) fn process_started(&mut self, partitions: &[PartitionKey], now: Moment) {
        if let Some(crash) = self.crash.take() {
            self.waits.close([crash], now);
            self.waits.process_exited();
        }
        let now = now.at;
        self.waits.runs(now);
        self.consumer.starting_since = if self.is_consumer() { Some(now) } else { None };
        for partition in partitions {
            self.consuming_mut(*partition, now);
        }
    }

    pub(super) fn paused(&mut self, now: Moment) {
        self.waits.stops(self.waits_of_process(now.at), now);
    }

    pub(super) fn resumed(&mut self, now: Instant) {
        self.waits.runs(now);
    }

    /// Records that the process is about to exit with an error and has no replacement.
    pub(super) fn crashes(&mut self, now: Instant) {
        self.crash = self.waits.open(None, Symptom::Exited, now);
    }

    pub(super) fn process_exited(&mut self, now: Moment) {
        self.longest_wait = self.longest_wait(now.at);
        self.counts.stranded += self.pending_records();
        self.paused(now);
        if self.crash.is_none() {
            self.waits.process_exited();
            self.last_error = None;
        }

        for partition in self.producer.partitions.values_mut() {
            partition.pending.clear();
            partition.failing_since = None;
            partition.highest_acked_number = None;
            partition.last_acked = None;
        }

        self.call_since = None;
        self.producer.blocked_since = None;
        self.consumer.starting_since = None;
        self.consumer.positions.clear();
        self.consumer.partitions.clear();
        self.membership.assigned_partitions = 0;
    }

    // -- waits

    /// The oldest open wait of each kind for each partition.
    pub fn open_waits(&self, now: Instant) -> Vec<Wait> {
        match self.crash {
            Some(crash) => vec![crash],
            None => self.waits_of_process(now),
        }
    }

    fn waits_of_process(&self, now: Instant) -> Vec<Wait> {
        let mut waits = Vec::new();
        let mut add = |partition: Option<&PartitionKey>, symptom, since: Option<Instant>| {
            // A fetch that is not due yet has a start time in the future.
            if let Some(since) = since
                && since <= now
                && let Some(wait) =
                    self.waits.open(partition.map(|key| key.index()), symptom, since)
            {
                waits.push(wait);
            }
        };

        add(None, Symptom::Stalls, self.call_since);
        add(None, Symptom::SendBlocks, self.producer.blocked_since);
        add(None, self.starting_symptom(), self.consumer.starting_since);

        for (key, partition) in &self.producer.partitions {
            let oldest = partition.pending.values().next();
            add(Some(key), Symptom::Stalls, oldest.map(|batch| batch.offered_at));
            add(Some(key), Symptom::Fails, partition.failing_since);
        }

        for (key, partition) in &self.consumer.partitions {
            if partition.is_taken_over {
                continue;
            }
            add(Some(key), Symptom::CannotRead, Some(partition.fetch_due_at));
            if let Some((symptom, since)) = partition.oldest_unread() {
                add(Some(key), symptom, Some(since));
            }
        }
        if self.waits.is_running() {
            waits.extend(self.membership.orphans.values());
        }
        waits
    }

    /// The partitions in which this member has records to read, each with the time since when it
    /// has had them without progress.
    pub(super) fn backlogs(&self, now: Instant) -> Vec<(PartitionKey, Instant)> {
        let owned = self.consumer.partitions.iter().filter(|(key, _)| self.reads(**key));
        let backlogs = owned.filter_map(|(key, partition)| {
            let (_, since) = partition.oldest_unread()?;
            let since = since.max(self.waits.last_progress_at(key.index())).min(now);
            // Records in a transaction that is still on schedule have not been work so far.
            let allowance = self.waits.transaction_time;
            let is_on_schedule =
                allowance > Duration::ZERO && now <= since + allowance + OUTAGE_MIN;
            Some((*key, if is_on_schedule { now } else { since }))
        });
        backlogs.collect()
    }

    /// The longest time that a record has waited, including records still waiting at `now`, or that
    /// the client was unable to make progress after its first success.
    pub fn longest_wait(&self, now: Instant) -> Duration {
        let mut longest = self.longest_wait;
        for batch in self.pending_batches() {
            longest = longest.max(now.duration_since(batch.offered_at));
        }
        for wait in self.waits.ended().iter().copied().chain(self.open_waits(now)) {
            // The wait for the partitions of an absent member is that of the group.
            let is_group_wait = wait.symptom == Symptom::NoMemberReads;
            let is_normal_start = wait.startup_delay.is_some() && !wait.is_excessive(now);
            if !is_group_wait && !is_normal_start && !wait.symptom.is_failure() {
                longest = longest.max(wait.length(now));
            }
        }
        longest
    }

    /// Records that the application called `commitTransaction` or `abortTransaction`, or ran an
    /// admin command.
    pub(super) fn call_began(&mut self, now: Instant) {
        self.call_since.get_or_insert(now);
    }

    pub(super) fn call_ended(&mut self, now: Moment) {
        if let Some(since) = self.call_since.take() {
            self.record_waited(None, Symptom::Stalls, since, now);
        }
    }

    #[inline]
    fn record_waited(
        &mut self,
        partition: Option<PartitionKey>,
        symptom: Symptom,
        since: Instant,
        now: Moment,
    ) {
        self.longest_wait = self.longest_wait.max(now.at.duration_since(since));
        self.waits.end(partition.map(PartitionKey::index), symptom, since, now);
    }

    // -- producer state

    pub fn pending_batches(&self) -> impl Iterator<Item = &PendingBatch> {
        self.producer.partitions.values().flat_map(|partition| partition.pending.values())
    }

    /// The pending batches for one partition with their numbers, in order.
    pub fn pending_batches_of(
        &self,
        partition: PartitionKey,
    ) -> impl Iterator<Item = (u64, &PendingBatch)> {
        let pending =
            self.producer.partitions.get(&partition).into_iter().flat_map(|state| &state.pending);
        pending.map(|(number, batch)| (*number, batch))
    }

    pub(super) fn pending_batch(
        &mut self,
        partition: PartitionKey,
        number: u64,
    ) -> Option<&mut PendingBatch> {
        self.producer.partitions.get_mut(&partition)?.pending.get_mut(&number)
    }

    pub fn pending_records(&self) -> u64 {
        self.pending_batches().map(|batch| u64::from(batch.records)).sum()
    }

    pub(super) fn send_blocked(&mut self, now: Instant) {
        self.producer.blocked_since.get_or_insert(now);
    }

    pub(super) fn offered(
        &mut self,
        partition: PartitionKey,
        number: u64,
        records: u32,
        now: Moment,
    ) {
        if let Some(since) = self.producer.blocked_since.take() {
            self.waits.end(None, Symptom::SendBlocks, since, now);
        }
        self.counts.offered += u64::from(records);

        let pending = &mut self.producer.partitions.entry(partition).or_default().pending;
        let batch = pending.entry(number).or_insert(PendingBatch {
            partition,
            records: 0,
            crc: 0,
            first_crc: 0,
            attempts: 0,
            offered_at: now.at,
            closed_at: None,
            first_sent_at: None,
            last_sent: None,
            receiver_batches_before: 0,
        });
        batch.records += records;
    }

    /// Records that a batch was closed. An idempotent producer may close it again with new sequence
    /// numbers.
    pub(super) fn batch_closed(
        &mut self,
        partition: PartitionKey,
        number: u64,
        crc: u32,
        now: Instant,
    ) {
        let Some(batch) = self.pending_batch(partition, number) else { return };
        if batch.closed_at.is_none() {
            batch.closed_at = Some(now);
            batch.first_crc = crc;
        }
        batch.crc = crc;
        batch.first_sent_at = None;
        batch.last_sent = None;
    }

    /// The offset and checksum of the most recently acknowledged batch, if batch `number` directly
    /// follows it, with no pending or failed batch in between.
    pub fn acked_predecessor(&self, partition: PartitionKey, number: u64) -> Option<(Offset, u32)> {
        let producing = self.producer.partitions.get(&partition)?;
        let acked = producing.last_acked?;
        let is_next = acked.number < number
            && producing.pending.keys().next() == Some(&number)
            && self.counts.rejected + self.counts.given_up == 0;
        if is_next { Some((acked.base, acked.crc)) } else { None }
    }

    /// Whether a batch of the log is the client's, and was first sent before its current attempt at
    /// `other`. Responses arrive in order, so that holds for all acknowledged batches.
    pub fn has_sent_before(&self, stored: &BatchInfo, other: &PendingBatch) -> bool {
        let key = (stored.base_offset, stored.crc);
        let attempt = other.last_sent.map(|(at, _)| at);
        self.producer.partitions.get(&other.partition).is_some_and(|producing| {
            let mut pending = producing.pending.values();
            pending.any(|batch| batch.crc == stored.crc && batch.first_sent_at < attempt)
                || producing.acknowledged.contains_key(&key)
                || producing.recently_acknowledged.iter().rev().any(|(other, _)| *other == key)
        })
    }

    pub(super) fn last_acked(&self, partition: PartitionKey) -> Option<BatchAck> {
        self.producer.partitions.get(&partition)?.last_acked
    }

    /// Records an acknowledgement. `copies` is the number of times the batch appears in the
    /// leader's log. `is_lost` is true if the current leader does not have the batch, which is
    /// possible because the client sees the acknowledgement later than the invariants do. Returns
    /// the number of a later batch that was acknowledged earlier, if any.
    pub(super) fn batch_acked(
        &mut self,
        partition: PartitionKey,
        ack: BatchAck,
        copies: u64,
        is_lost: bool,
        now: Moment,
    ) -> Option<u64> {
        let BatchAck { number, base, crc } = ack;
        let batch = self.batch_done(partition, number, now)?;
        self.stop_failing(partition, now);
        self.waits.succeeded(now.at);
        self.waits.progressed(Some(partition.index()), now);

        let records = u64::from(batch.records);
        self.counts.acknowledged += records;
        self.counts.duplicated += records * copies.saturating_sub(1);
        if is_lost {
            self.counts.lost += records;
        }
        let partition = self.producer.partitions.get_mut(&partition)?;

        if partition.last_acked.is_some_and(|last| last.number > number && last.base < base) {
            self.producer.reordered_batches += 1;
        }
        partition.last_acked = Some(ack);

        if base == Offset::UNKNOWN {
            partition.unanswered.push(UnansweredBatch {
                crc,
                records: batch.records,
                sent_at: now.at,
            });
        } else if !is_lost {
            partition.recently_acknowledged.push(((base, crc), batch.records));
        }

        let highest = partition.highest_acked_number;
        partition.highest_acked_number = highest.max(Some(number));
        highest.filter(|highest| *highest > number)
    }

    pub(super) fn batch_failed(
        &mut self,
        partition: PartitionKey,
        number: u64,
        reason: RequestFailure,
        now: Moment,
    ) {
        let Some(batch) = self.batch_done(partition, number, now) else { return };
        let records = u64::from(batch.records);
        match reason {
            RequestFailure::Error(_) => self.counts.rejected += records,
            _ => self.counts.given_up += records,
        }
        match self.producer.failed_records.iter_mut().find(|(failure, _)| *failure == reason) {
            Some((_, count)) => *count += records,
            None => self.producer.failed_records.push((reason, records)),
        }
        if reason == RequestFailure::Expired {
            self.counts.expired += records;
        }

        let failed_from = batch.offered_at.max(self.waits.last_progress_at(partition.index()));
        let since = &mut self.producer.partitions.entry(partition).or_default().failing_since;
        *since = Some(since.unwrap_or(Instant::NEVER).min(failed_from));
    }

    pub(super) fn unanswered_batches(
        &self,
    ) -> impl Iterator<Item = (PartitionKey, &[UnansweredBatch])> {
        let all = self
            .producer
            .partitions
            .iter()
            .map(|(key, partition)| (*key, &partition.unanswered[..]));
        all.filter(|(_, batches)| !batches.is_empty())
    }

    /// The partitions whose most recent batches failed.
    pub(super) fn failing_partitions(&self) -> impl Iterator<Item = PartitionKey> {
        let failing = self
            .producer
            .partitions
            .iter()
            .filter(|(_, partition)| partition.failing_since.is_some());
        failing.map(|(key, _)| *key)
    }

    pub(super) fn stop_failing(&mut self, key: PartitionKey, now: Moment) {
        if let Some(since) = self
            .producer
            .partitions
            .get_mut(&key)
            .and_then(|partition| partition.failing_since.take())
        {
            self.waits.end(Some(key.index()), Symptom::Fails, since, now);
        }
    }

    fn batch_done(&mut self, key: PartitionKey, number: u64, now: Moment) -> Option<PendingBatch> {
        let batch = self.producer.partitions.get_mut(&key)?.pending.remove(&number)?;
        self.record_waited(Some(key), Symptom::Stalls, batch.offered_at, now);
        Some(batch)
    }

    pub(super) fn transaction_ended(&mut self, result: TransactionResult, now: Moment) {
        self.producer.ended_transactions[result as usize] += 1;
        self.call_ended(now);
    }

    /// Records that a batch is missing on a new leader.
    pub(super) fn batch_lost(&mut self, partition: PartitionKey, base: Offset, crc: u32) {
        if let Some(partition) = self.producer.partitions.get_mut(&partition)
            && let Some(records) = partition.remove_acknowledged(base, crc)
        {
            self.counts.lost += u64::from(records);
        }
    }

    // -- consumer state

    fn starting_symptom(&self) -> Symptom {
        if self.group.is_some() { Symptom::NotInGroup } else { Symptom::CannotRead }
    }

    /// Ends the startup wait: the consumer has its first position, or knows that it has nothing to
    /// read.
    fn has_started(&mut self, now: Moment) {
        if let Some(since) = self.consumer.starting_since.take() {
            self.waits.end(None, self.starting_symptom(), since, now);
        }
        self.waits.succeeded(now.at);
    }

    /// Records a poll timeout. The member leaves its group and waits for a new assignment.
    pub(super) fn poll_timer_expired(&mut self, now: Instant) {
        self.consumer.starting_since.get_or_insert(now);
    }

    fn consuming_mut(&mut self, key: PartitionKey, now: Instant) -> &mut ConsumerPartition {
        let fetch_due_at = now + self.config.fetch_wait;
        self.consumer.partitions.entry(key).or_insert_with(|| ConsumerPartition {
            fetch_due_at,
            empty_at: Instant::ZERO,
            unread: VecDeque::new(),
            is_taken_over: false,
            read_replica: None,
        })
    }

    /// Records a new assignment. The group has given all other partitions to other members.
    pub(super) fn assigned(&mut self, partitions: &[PartitionKey], generation: i32, now: Moment) {
        let previous: Vec<_> = self.consumer.partitions.keys().copied().collect();
        for key in previous.into_iter().filter(|key| !partitions.contains(key)) {
            self.stop_consuming(key, now);
        }
        self.consumer.partitions.retain(|_, partition| !partition.is_taken_over);
        for key in partitions {
            self.consuming_mut(*key, now.at);
        }
        // A pipeline member without input writes nothing that could end its failures.
        if partitions.is_empty() {
            for key in Vec::from_iter(self.failing_partitions()) {
                self.stop_failing(key, now);
            }
        }
        self.membership.generation = generation;
        self.membership.assigned_partitions = partitions.len() as u64;
        self.has_started(now);
    }

    pub(super) fn revoked(&mut self, partitions: &[PartitionKey], now: Moment) {
        for key in partitions {
            self.stop_consuming(*key, now);
        }
        self.membership.assigned_partitions = self.consumer.partitions.len() as u64;
    }

    /// Records that `partitions` were assigned to another member. If that happened in a generation
    /// this member has not seen yet, its waits on those partitions end.
    pub(super) fn assigned_to_other(
        &mut self,
        partitions: &[PartitionKey],
        generation: i32,
        now: Moment,
    ) {
        if generation <= self.membership.generation {
            return;
        }

        for key in partitions {
            if !self.consumer.partitions.contains_key(key) {
                continue;
            }
            let mut waits = self.waits_of_process(now.at);
            waits.retain(|wait| {
                wait.partition == Some(key.index()) && wait.symptom != Symptom::NoMemberReads
            });
            self.waits.close(waits, now);
            self.consuming_mut(*key, now.at).is_taken_over = true;
        }
    }

    /// Whether the client's process has been running without a pause since `since`.
    pub(super) fn has_run_since(&self, since: Instant) -> bool {
        self.waits.running_since().is_some_and(|at| at <= since)
    }

    /// Whether the client is running and has finished starting up.
    pub fn is_active(&self) -> bool {
        self.waits.is_running() && self.waits.has_worked()
    }

    /// Whether the client is running and owns this partition.
    pub(super) fn reads(&self, key: PartitionKey) -> bool {
        self.waits.is_running()
            && self.consumer.partitions.get(&key).is_some_and(|partition| !partition.is_taken_over)
    }

    /// Records that some member is now consuming this partition.
    pub(super) fn orphan_adopted(&mut self, key: PartitionKey, now: Moment) {
        if let Some(wait) = self.membership.orphans.remove(&key)
            && self.waits.is_running()
        {
            self.waits.close([wait], now);
        }
    }

    fn stop_consuming(&mut self, key: PartitionKey, now: Moment) {
        // End the open waits for a fetch and for unread records, so that they are recorded.
        self.fetch_succeeded(key, now);
        self.move_to(key, Offset(i64::MAX), now);
        self.consumer.positions.remove(&key);
        self.consumer.partitions.remove(&key);
    }

    pub(super) fn set_position(&mut self, key: PartitionKey, to: Offset, now: Moment) {
        self.consuming_mut(key, now.at);
        self.move_to(key, to, now);
        self.has_started(now);
    }

    /// Moves the position to `to` and ends the wait for earlier records. Returns the previous
    /// position.
    fn move_to(&mut self, key: PartitionKey, to: Offset, now: Moment) -> Option<Offset> {
        let partition = self.consuming_mut(key, now.at);
        let oldest = if partition.is_taken_over { None } else { partition.oldest_unread() };
        let mut has_passed = false;
        while partition.unread.pop_front_if(|(end, _)| *end <= to).is_some() {
            has_passed = true;
        }
        if has_passed && let Some((symptom, since)) = oldest {
            self.record_waited(Some(key), symptom, since, now);
        }
        self.consumer.positions.insert(key, to)
    }

    /// Records a consumed batch. Returns the previous position.
    pub(super) fn consumed(
        &mut self,
        partition: PartitionKey,
        base: Offset,
        next: Offset,
        now: Moment,
    ) -> Option<Offset> {
        self.fetch_succeeded(partition, now);
        self.waits.progressed(Some(partition.index()), now);
        let before = self.move_to(partition, next, now);
        let again = before.map_or(0, |before| (next.min(before).0 - base.0).max(0));
        let all = (next.0 - base.0).max(0);
        self.counts.duplicated += u64::try_from(again).unwrap_or_default();
        self.counts.read += u64::try_from(all - again).unwrap_or_default();
        before
    }

    pub(super) fn fetch_failed(&mut self, key: PartitionKey, now: Instant) {
        let partition = self.consuming_mut(key, now);
        partition.fetch_due_at = partition.fetch_due_at.min(now);
        partition.read_replica = None;
    }

    pub(super) fn read_replica_chosen(
        &mut self,
        key: PartitionKey,
        replica: BrokerId,
        now: Instant,
    ) {
        let until = now + self.config.metadata_age_max;
        self.consuming_mut(key, now).read_replica = Some((replica, until));
    }

    /// The follower from which the consumer fetches this partition, if any.
    pub fn read_replica(&self, key: PartitionKey, now: Instant) -> Option<BrokerId> {
        let (replica, until) = self.consumer.partitions.get(&key)?.read_replica?;
        if now < until { Some(replica) } else { None }
    }

    pub(super) fn fetched_nothing(&mut self, key: PartitionKey, now: Moment) {
        self.fetch_succeeded(key, now);
        let partition = self.consuming_mut(key, now.at);
        partition.empty_at = now.at;
        if partition.unread.is_empty() {
            self.waits.progressed(Some(key.index()), now);
        }
    }

    /// Postpones the next expected fetch, because a consumer does not fetch while its application
    /// is busy.
    pub(super) fn fetch_deferred(&mut self, key: PartitionKey, busy_for: Duration, now: Moment) {
        self.fetch_succeeded(key, now);
        self.consuming_mut(key, now.at).fetch_due_at += busy_for;
        self.waits.keeps_busy(key.index(), busy_for, now);
    }

    fn fetch_succeeded(&mut self, key: PartitionKey, now: Moment) {
        let next = now.at + self.config.fetch_wait;
        let partition = self.consuming_mut(key, now.at);
        let due_at = std::mem::replace(&mut partition.fetch_due_at, next);
        if !partition.is_taken_over {
            self.waits.end(Some(key.index()), Symptom::CannotRead, due_at, now);
        }
    }

    /// Records that the leader's log end offset advanced to `end`.
    pub(super) fn appended(&mut self, key: PartitionKey, end: Offset, now: Instant) {
        if self.position(key).is_some_and(|position| position < end) {
            self.consuming_mut(key, now).unread.push_back((end, now));
        }
    }

    /// Records that a new leader's log ends at `log_end`. The consumer stops waiting for records
    /// beyond that offset.
    pub(super) fn truncated(&mut self, key: PartitionKey, log_end: Offset, now: Moment) {
        let Some(position) = self.position(key) else { return };
        for (end, _) in &mut self.consuming_mut(key, now.at).unread {
            *end = log_end.min(*end);
        }
        self.move_to(key, position, now);
    }

    /// Records a topic deletion. The consumer stops waiting for the topic's records, and its
    /// fetches fail.
    pub(super) fn partition_removed(&mut self, key: PartitionKey, now: Moment) {
        self.truncated(key, Offset::ZERO, now);
        self.orphan_adopted(key, now);
        if let Some(partition) = self.producer.partitions.get_mut(&key) {
            partition.unanswered.clear();
        }
    }
}

impl ProducerPartition {
    fn remove_acknowledged(&mut self, base: Offset, crc: u32) -> Option<u32> {
        self.acknowledged.extend(self.recently_acknowledged.drain(..));
        self.acknowledged.remove(&(base, crc))
    }
}

impl ConsumerPartition {
    /// The symptom and append time of the oldest record that has not been consumed. If a fetch
    /// returned nothing long after the append, the record was not committed.
    fn oldest_unread(&self) -> Option<(Symptom, Instant)> {
        let (_, since) = *self.unread.front()?;
        let is_withheld = self.empty_at > since + OUTAGE_MIN.divided_by(2);
        Some((if is_withheld { Symptom::NothingCommitted } else { Symptom::ReadsLate }, since))
    }
}
