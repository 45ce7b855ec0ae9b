//! The state of one Kafka client, derived from its events: its pending, acknowledged and consumed
//! batches, and for what it waits.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use kafka_client::event::{AdminCommandResult, RequestFailure};
use kafka_client::{ClientConfig, ClientKind, GroupProtocol};
use kafka_wire::id::{BrokerId, Offset, TransactionResult};
use machine::{Duration, Instant, SortedMap};
use report::run::Symptom;
use world::NodeId;

use super::PartitionKey;
use crate::waits::{INTERRUPTION_MIN, Moment, Wait, WaitLog};

#[derive(Clone, Debug)]
pub struct ObservedKafkaClient {
    pub node: NodeId,
    pub name: String,
    pub counts: ClientRecordCounts,
    /// A producer that sends one request at a time.
    pub keeps_order: bool,
    /// A consumer with `isolation.level=read_committed`.
    pub reads_committed: bool,
    /// A consumer that writes what it reads to another topic.
    pub has_output: bool,
    /// A producer with acks=0 or acks=1.
    pub needs_only_leader: bool,
    /// `request.timeout.ms`; zero for admin tools.
    pub request_timeout: Duration,
    /// The `fetch.max.wait.ms` of a consumer.
    fetch_wait: Duration,
    /// The topic to which a producer sends, or from which a consumer reads.
    pub topic: Option<Arc<str>>,
    /// The group of a consumer.
    pub group: Option<Arc<str>>,
    pub transactional_id: Option<Arc<str>>,
    /// The topic to which it writes in transactions, and how long each stays open.
    transactions: Option<(Arc<str>, Duration)>,
    /// The `session.timeout.ms` of a member of a group.
    pub session_timeout: Duration,
    pub protocol: GroupProtocol,
    /// The `max.poll.interval.ms` of a member, and when it has last exceeded that.
    pub poll_interval_max: Duration,
    pub poll_timer_expired_at: Option<Instant>,
    /// When this process last asked to leave its group.
    pub(super) left_at: Option<Instant>,
    /// How long the application of a consumer needs for a record, and until when it is busy.
    pub processing_time: Duration,
    pub busy_until: Instant,
    /// The `metadata.max.age.ms` of a consumer.
    pub metadata_age_max: Duration,
    /// Whether it has a `group.instance.id`.
    pub is_static: bool,
    /// KIP-848
    pub has_consumer_protocol: bool,
    /// The brokers in its last metadata.
    pub known_brokers: Option<Arc<[BrokerId]>>,
    /// The generation of its last assignment.
    generation: i32,
    /// Partitions of its group that no running member reads, each since its first new record.
    orphans: SortedMap<PartitionKey, Instant>,
    /// The wait that began when its process ended with an error.
    crash: Option<Wait>,
    /// The books in which the records that a consumer reads are entered.
    pub(super) reader: Option<usize>,
    pub waits: WaitLog,
    /// Acknowledged batches that follow a later one of this producer.
    pub reordered_batches: u64,
    /// The transactions that it has ended, by `TransactionResult`.
    pub ended_transactions: [u64; 2],
    /// Since when it waits for the end of a transaction, or for its admin command.
    call_since: Option<Instant>,
    /// Since when `send` blocks.
    blocked_since: Option<Instant>,
    /// Since when a consumer waits for its first partition, or to return to its group.
    starting_since: Option<Instant>,
    /// The longest time from `send` to the answer, or from the append to the consumption.
    longest_wait: Duration,
    /// The results of its admin commands, by step id.
    pub admin_results: BTreeMap<Arc<str>, AdminCommandResult>,
    /// Why a batch was sent again or given up last, or the last error of a group.
    pub last_error: Option<RequestFailure>,
    /// The number of partitions that its group has given to a consumer.
    pub assigned_partitions: u64,
    /// The high watermarks when it started, of the partitions that it may read.
    pub committed_at_start: SortedMap<PartitionKey, Offset>,
    /// When its current or last process started.
    pub started_at: Instant,
    /// Whether the current command of a tool has lost the connection of a request.
    pub(super) has_abandoned_request: bool,
    producing: SortedMap<PartitionKey, ProducerPartition>,
    positions: SortedMap<PartitionKey, Offset>,
    consuming: SortedMap<PartitionKey, ConsumerPartition>,
}

/// Numbers of records. `offered` is the sum of `acknowledged`, `refused`, `given_up`, `stranded`
/// and those of the pending batches.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClientRecordCounts {
    /// Passed to `send`.
    pub offered: u64,
    pub acknowledged: u64,
    /// The broker has refused them with an error that is not retried.
    pub refused: u64,
    /// Without an answer, and not sent again. They may have been appended.
    pub given_up: u64,
    /// Those of `given_up` whose `delivery.timeout.ms` has passed.
    pub expired: u64,
    /// Still in the producer when its process ended. They may have been appended.
    pub stranded: u64,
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

    /// The highest number of an acknowledged batch.
    last_acknowledged: Option<u64>,
    /// The number, base offset and CRC of the batch that was acknowledged last.
    last_acked: Option<(u64, Offset, u32)>,
    /// When the oldest batch was offered that has failed since the last acknowledgement.
    failing_since: Option<Instant>,
    /// The number of records in each acknowledged batch that was not lost, by base offset and CRC.
    /// Two leaders may use the same offset.
    acknowledged: BTreeMap<(Offset, u32), u32>,
    /// Later entries of `acknowledged`. They are sorted into it only when records are lost.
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

/// What the acknowledgement of a batch tells its producer.
#[derive(Clone, Copy, Debug)]
pub(super) struct BatchAck {
    pub number: u64,
    pub base: Offset,
    pub crc: u32,
}

/// A batch that is neither acknowledged nor given up.
#[derive(Clone, Copy, Debug)]
pub struct PendingBatch {
    pub partition: PartitionKey,
    pub records: u32,
    /// 0 until the batch is closed.
    pub crc: u32,
    /// Differs from `crc` once the producer has given it other sequence numbers.
    pub(super) first_crc: u32,
    pub attempts: u32,
    /// When the application sent its first record.
    pub offered_at: Instant,
    pub closed_at: Option<Instant>,
    pub first_sent_at: Option<Instant>,
    /// When the batch was last sent, and to which broker; `None` while it waits for a retry.
    pub last_sent: Option<(Instant, BrokerId)>,
    /// The number of batches on that broker at the time.
    pub receiver_batches_before: usize,
}

/// For what a consumer waits in one partition.
#[derive(Clone, Debug)]
struct ConsumerPartition {
    /// When the next fetch should have succeeded.
    fetch_due_at: Instant,
    /// Whether a request has failed since the last fetch that succeeded.
    has_failed: bool,
    /// When a fetch last found nothing to read.
    empty_at: Instant,
    /// End offsets of records that the leader has appended and that were not consumed yet, each
    /// with the time of the append.
    unread: VecDeque<(Offset, Instant)>,
    /// The group has given it to another member, and this one does not know that yet.
    is_taken_over: bool,
    /// The follower from which it reads, and until when.
    read_replica: Option<(BrokerId, Instant)>,
}

impl ObservedKafkaClient {
    pub(super) fn new(node: NodeId, config: &ClientConfig) -> Self {
        let (producer, consumer) = match &config.kind {
            ClientKind::Producer(producer) => (Some(producer), None),
            ClientKind::Consumer(consumer) => (consumer.output.as_deref(), Some(consumer)),
            ClientKind::Admin(_) => (None, None),
        };
        let transactions = producer.and_then(|it| it.transactions.as_ref());
        let group = consumer.and_then(|it| it.group.as_ref());
        let mut waits = WaitLog::default();
        waits.linger = producer.map(|it| it.linger).unwrap_or_default();
        Self {
            node,
            name: config.id.clone(),
            counts: ClientRecordCounts::default(),
            keeps_order: consumer.is_none() && producer.is_some_and(|it| it.in_flight_max <= 1),
            reads_committed: consumer.is_some_and(|it| it.read_committed),
            has_output: consumer.is_some() && producer.is_some(),
            needs_only_leader: producer.is_some_and(|it| it.acks != -1),
            request_timeout: consumer
                .map(|it| it.request_timeout)
                .or(producer.map(|it| it.request_timeout))
                .unwrap_or_default(),
            fetch_wait: consumer.map(|it| it.fetch_wait_max).unwrap_or_default(),
            topic: consumer.map(|it| &it.topic).or(producer.map(|it| &it.topic)).cloned(),
            group: group.map(|it| it.id.clone()),
            session_timeout: group.map(|it| it.session_timeout).unwrap_or_default(),
            is_static: group.is_some_and(|it| it.instance_id.is_some()),
            has_consumer_protocol: group.is_some_and(|it| {
                matches!(it.protocol, kafka_client::GroupProtocol::Consumer { .. })
            }),
            protocol: group.map(|it| it.protocol.clone()).unwrap_or_default(),
            poll_interval_max: group.map(|it| it.poll_interval_max).unwrap_or_default(),
            poll_timer_expired_at: None,
            left_at: None,
            processing_time: consumer.map(|it| it.processing_time).unwrap_or_default(),
            busy_until: Instant::ZERO,
            metadata_age_max: consumer.map(|it| it.metadata_age_max).unwrap_or_default(),
            known_brokers: None,
            generation: 0,
            orphans: SortedMap::new(),
            crash: None,
            transactions: producer
                .zip(transactions)
                .map(|(it, each)| (it.topic.clone(), each.duration + it.linger)),
            transactional_id: transactions
                .map(|it| it.id.as_ref().unwrap_or(&config.id)[..].into()),
            reader: None,
            waits,
            reordered_batches: 0,
            ended_transactions: [0; 2],
            call_since: None,
            blocked_since: None,
            starting_since: None,
            longest_wait: Duration::ZERO,
            admin_results: BTreeMap::new(),
            last_error: None,
            assigned_partitions: 0,
            committed_at_start: SortedMap::new(),
            started_at: Instant::ZERO,
            has_abandoned_request: false,
            producing: SortedMap::new(),
            positions: SortedMap::new(),
            consuming: SortedMap::new(),
        }
    }

    pub(super) fn position(&self, partition: PartitionKey) -> Option<Offset> {
        self.positions.get(&partition).copied()
    }

    pub fn is_consumer(&self) -> bool {
        self.reader.is_some()
    }

    pub fn positions(&self) -> impl Iterator<Item = (PartitionKey, Offset)> {
        self.positions.iter().map(|(partition, offset)| (*partition, *offset))
    }

    /// With `read_committed`, it is meant to wait for the transactions of this writer.
    pub(super) fn expect_transactions_of(&mut self, writer: &Self) {
        if let Some((topic, open_for)) = &writer.transactions
            && self.reads_committed
            && self.topic.as_ref() == Some(topic)
        {
            self.waits.transaction_time = self.waits.transaction_time.max(*open_for);
        }
    }

    // -- the process

    /// `partitions` are those that a consumer without a group is going to read.
    pub(super) fn process_started(&mut self, partitions: &[PartitionKey], now: Moment) {
        if let Some(crash) = self.crash.take() {
            self.waits.close([crash], now);
            self.waits.process_exited();
        }
        let now = now.at;
        self.waits.runs(now);
        self.starting_since = self.reader.map(|_| now);
        for partition in partitions {
            self.consuming_mut(*partition, now);
        }
    }

    pub(super) fn paused(&mut self, now: Moment) {
        self.waits.stops(self.waits_of_process(now.at), now);
        self.orphans.clear();
    }

    pub(super) fn resumed(&mut self, now: Instant) {
        self.waits.runs(now);
    }

    /// The process is about to end with an error, and no other has taken its place.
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
        for partition in self.producing.values_mut() {
            partition.pending.clear();
            partition.failing_since = None;
            partition.last_acknowledged = None;
            partition.last_acked = None;
        }
        self.call_since = None;
        self.blocked_since = None;
        self.starting_since = None;
        self.positions.clear();
        self.consuming.clear();
        self.assigned_partitions = 0;
    }

    // -- waits

    /// The oldest wait of each kind for each partition.
    pub fn open_waits(&self, now: Instant) -> Vec<Wait> {
        self.crash.map_or_else(|| self.waits_of_process(now), |crash| vec![crash])
    }

    fn waits_of_process(&self, now: Instant) -> Vec<Wait> {
        let mut waits = Vec::new();
        let mut add = |partition: Option<&PartitionKey>, symptom, since: Option<Instant>| {
            let since = since.filter(|since| *since <= now);
            let partition = partition.map(|key| key.index());
            waits.extend(since.and_then(|since| self.waits.open(partition, symptom, since)));
        };
        add(None, Symptom::NoAnswer, self.call_since);
        add(None, Symptom::SendBlocks, self.blocked_since);
        add(None, self.starting_symptom(), self.starting_since);
        for (key, one) in &self.producing {
            let oldest = one.pending.values().next();
            add(Some(key), Symptom::NoAnswer, oldest.map(|batch| batch.offered_at));
            add(Some(key), Symptom::Fails, one.failing_since);
        }
        for (key, since) in &self.orphans {
            add(Some(key), Symptom::NoMemberReads, Some(*since));
        }
        for (key, one) in self.consuming.iter().filter(|(_, one)| !one.is_taken_over) {
            add(Some(key), Symptom::CannotRead, Some(one.fetch_due_at));
            if let Some((symptom, since)) = one.oldest_unread() {
                add(Some(key), symptom, Some(since));
            }
        }
        waits
    }

    /// The longest time that a record has waited, including those that still wait at `now`, or for
    /// which the client could do nothing after its first success.
    pub fn longest_wait(&self, now: Instant) -> Duration {
        let pending = self.pending_batches().map(|batch| batch.offered_at);
        let of_records = pending.map(|since| now.duration_since(since));
        let waits = self.waits.ended().iter().copied().chain(self.open_waits(now));
        let others = waits.filter(|wait| !wait.is_startup && !wait.symptom.is_failure());
        let lengths = of_records.chain(others.map(|wait| wait.length(now)));
        lengths.fold(self.longest_wait, Duration::max)
    }

    /// Whether the client, if it waits for a partition, waits for a request that went to another
    /// broker than this leader. Of a fetch it is only known that it has not failed yet.
    pub fn awaits_other_broker(&self, partition: PartitionKey, leader: BrokerId) -> bool {
        let pending = self.producing.get(&partition).and_then(|one| one.pending.values().next());
        match pending {
            Some(batch) => batch.last_sent.is_some_and(|(_, to)| to != leader),
            None => self.consuming.get(&partition).is_some_and(|one| !one.has_failed),
        }
    }

    /// The application calls `commitTransaction` or `abortTransaction`, or runs an admin command.
    pub(super) fn call_began(&mut self, now: Instant) {
        self.call_since.get_or_insert(now);
    }

    pub(super) fn call_ended(&mut self, now: Moment) {
        if let Some(since) = self.call_since.take() {
            self.record_waited(None, Symptom::NoAnswer, since, now);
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

    // -- as a producer

    pub fn pending_batches(&self) -> impl Iterator<Item = &PendingBatch> {
        self.producing.values().flat_map(|one| one.pending.values())
    }

    /// The pending batches of one partition, each with its number, in order.
    pub fn pending_batches_of(
        &self,
        partition: PartitionKey,
    ) -> impl Iterator<Item = (u64, &PendingBatch)> {
        let pending = self.producing.get(&partition).into_iter().flat_map(|one| &one.pending);
        pending.map(|(number, batch)| (*number, batch))
    }

    pub(super) fn pending_batch(
        &mut self,
        partition: PartitionKey,
        number: u64,
    ) -> Option<&mut PendingBatch> {
        self.producing.get_mut(&partition)?.pending.get_mut(&number)
    }

    pub fn pending_records(&self) -> u64 {
        self.pending_batches().map(|batch| u64::from(batch.records)).sum()
    }

    pub(super) fn send_blocked(&mut self, now: Instant) {
        self.blocked_since.get_or_insert(now);
    }

    pub(super) fn offered(
        &mut self,
        partition: PartitionKey,
        number: u64,
        records: u32,
        now: Moment,
    ) {
        if let Some(since) = self.blocked_since.take() {
            self.waits.end(None, Symptom::SendBlocks, since, now);
        }
        self.counts.offered += u64::from(records);
        let pending = &mut self.producing.entry(partition).or_default().pending;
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

    /// An idempotent producer may close a batch again, with other sequence numbers.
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

    /// The offset and checksum of the batch that was acknowledged last, if batch `number` is its
    /// direct successor: none between them is pending or was given up.
    pub fn acked_predecessor(&self, partition: PartitionKey, number: u64) -> Option<(Offset, u32)> {
        let known = self.producing.get(&partition)?;
        let (acked, base, crc) = known.last_acked?;
        let is_next = acked < number
            && known.pending.keys().next() == Some(&number)
            && self.counts.refused + self.counts.given_up == 0;
        is_next.then_some((base, crc))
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
        ack: BatchAck,
        copies: u64,
        is_lost: bool,
        now: Moment,
    ) -> Option<u64> {
        let BatchAck { number, base, crc } = ack;
        let batch = self.batch_done(partition, number, now)?;
        self.stop_failing(partition, now);
        self.waits.succeeded(now.at);
        let records = u64::from(batch.records);
        self.counts.acknowledged += records;
        self.counts.duplicated += records * copies.saturating_sub(1);
        if is_lost {
            self.counts.lost += records;
        }
        let partition = self.producing.get_mut(&partition)?;

        self.reordered_batches +=
            u64::from(partition.last_acked.is_some_and(|(last, at, _)| last > number && at < base));
        partition.last_acked = Some((number, base, crc));
        if base == Offset::UNKNOWN {
            partition.unanswered.push(UnansweredBatch {
                crc,
                records: batch.records,
                sent_at: now.at,
            });
        } else if !is_lost {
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
        now: Moment,
    ) {
        let Some(batch) = self.batch_done(partition, number, now) else { return };
        let records = u64::from(batch.records);
        match reason {
            RequestFailure::Error(_) => self.counts.refused += records,
            _ => self.counts.given_up += records,
        }
        if reason == RequestFailure::Expired {
            self.counts.expired += records;
        }
        let since = &mut self.producing.entry(partition).or_default().failing_since;
        *since = Some(since.unwrap_or(Instant::NEVER).min(batch.offered_at));
    }

    pub(super) fn unanswered_batches(
        &self,
    ) -> impl Iterator<Item = (PartitionKey, &[UnansweredBatch])> {
        let all = self.producing.iter().map(|(key, one)| (*key, &one.unanswered[..]));
        all.filter(|(_, batches)| !batches.is_empty())
    }

    /// The partitions whose last batches have failed.
    pub(super) fn failing_partitions(&self) -> impl Iterator<Item = PartitionKey> {
        let failing = self.producing.iter().filter(|(_, one)| one.failing_since.is_some());
        failing.map(|(key, _)| *key)
    }

    pub(super) fn stop_failing(&mut self, key: PartitionKey, now: Moment) {
        if let Some(since) = self.producing.get_mut(&key).and_then(|it| it.failing_since.take()) {
            self.waits.end(Some(key.index()), Symptom::Fails, since, now);
        }
    }

    fn batch_done(&mut self, key: PartitionKey, number: u64, now: Moment) -> Option<PendingBatch> {
        let batch = self.producing.get_mut(&key)?.pending.remove(&number)?;
        self.record_waited(Some(key), Symptom::NoAnswer, batch.offered_at, now);
        Some(batch)
    }

    pub(super) fn transaction_ended(&mut self, result: TransactionResult, now: Moment) {
        self.ended_transactions[result as usize] += 1;
        self.call_ended(now);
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

    fn starting_symptom(&self) -> Symptom {
        if self.group.is_some() { Symptom::NotInGroup } else { Symptom::CannotRead }
    }

    /// The consumer has its first position, or knows that it has nothing to read.
    fn has_started(&mut self, now: Moment) {
        if let Some(since) = self.starting_since.take() {
            self.waits.end(None, self.starting_symptom(), since, now);
        }
        self.waits.succeeded(now.at);
    }

    /// The member leaves its group, and waits until it has an assignment again.
    pub(super) fn poll_timer_expired(&mut self, now: Instant) {
        self.poll_timer_expired_at = Some(now);
        self.starting_since.get_or_insert(now);
    }

    fn consuming_mut(&mut self, key: PartitionKey, now: Instant) -> &mut ConsumerPartition {
        let fetch_due_at = now + self.fetch_wait;
        self.consuming.entry(key).or_insert_with(|| ConsumerPartition {
            fetch_due_at,
            has_failed: false,
            empty_at: Instant::ZERO,
            unread: VecDeque::new(),
            is_taken_over: false,
            read_replica: None,
        })
    }

    /// The group has given the other partitions to other members.
    pub(super) fn assigned(&mut self, partitions: &[PartitionKey], generation: i32, now: Moment) {
        let revoked: Vec<_> = self.consuming.keys().copied().collect();
        for key in revoked.into_iter().filter(|key| !partitions.contains(key)) {
            self.stop_consuming(key, now);
        }
        self.consuming.retain(|_, partition| !partition.is_taken_over);
        for key in partitions {
            self.consuming_mut(*key, now.at);
        }
        self.generation = generation;
        self.assigned_partitions = partitions.len() as u64;
        self.has_started(now);
    }

    pub(super) fn revoked(&mut self, partitions: &[PartitionKey], now: Moment) {
        for key in partitions {
            self.stop_consuming(*key, now);
        }
        self.assigned_partitions = self.consuming.len() as u64;
    }

    /// Another member has got these partitions. If that is news, nobody waits for this one.
    pub(super) fn assigned_to_other(
        &mut self,
        partitions: &[PartitionKey],
        generation: i32,
        now: Moment,
    ) {
        if generation <= self.generation {
            return;
        }
        for key in
            partitions.iter().filter(|key| self.consuming.contains_key(key)).collect::<Vec<_>>()
        {
            let mut waits = self.waits_of_process(now.at);
            waits.retain(|it| {
                it.partition == Some(key.index()) && it.symptom != Symptom::NoMemberReads
            });
            self.waits.close(waits, now);
            self.consuming_mut(*key, now.at).is_taken_over = true;
        }
    }

    /// Whether its process has run without a pause since then.
    pub(super) fn has_run_since(&self, since: Instant) -> bool {
        self.waits.running_since().is_some_and(|at| at <= since)
    }

    /// Whether it runs, and is past its start.
    pub fn is_at_work(&self) -> bool {
        self.waits.is_running() && self.waits.has_worked()
    }

    /// Whether it runs, and has this partition.
    pub(super) fn reads(&self, key: PartitionKey) -> bool {
        self.waits.is_running() && self.consuming.get(&key).is_some_and(|it| !it.is_taken_over)
    }

    /// A record has arrived in a partition of its group that no member reads.
    pub(super) fn orphan_grew(&mut self, key: PartitionKey, now: Instant) {
        self.orphans.entry(key).or_insert(now);
    }

    /// Some member reads this partition.
    pub(super) fn orphan_adopted(&mut self, key: PartitionKey, now: Moment) {
        if let Some(since) = self.orphans.remove(&key) {
            self.record_waited(Some(key), Symptom::NoMemberReads, since, now);
        }
    }

    fn stop_consuming(&mut self, key: PartitionKey, now: Moment) {
        self.fetch_succeeded(key, now);
        self.move_to(key, Offset(i64::MAX), now);
        self.positions.remove(&key);
        self.consuming.remove(&key);
    }

    pub(super) fn set_position(&mut self, key: PartitionKey, to: Offset, now: Moment) {
        self.consuming_mut(key, now.at);
        self.move_to(key, to, now);
        self.has_started(now);
    }

    /// Ends the wait for the records before this offset. Returns the previous position.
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
        self.positions.insert(key, to)
    }

    /// Returns the previous position.
    pub(super) fn consumed(
        &mut self,
        partition: PartitionKey,
        base: Offset,
        next: Offset,
        now: Moment,
    ) -> Option<Offset> {
        self.fetch_succeeded(partition, now);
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
        partition.has_failed = true;
        partition.read_replica = None;
    }

    pub(super) fn read_replica_chosen(
        &mut self,
        key: PartitionKey,
        replica: BrokerId,
        now: Instant,
    ) {
        let until = now + self.metadata_age_max;
        self.consuming_mut(key, now).read_replica = Some((replica, until));
    }

    /// The follower from which it reads a partition.
    pub fn read_replica(&self, key: PartitionKey, now: Instant) -> Option<BrokerId> {
        let (replica, until) = self.consuming.get(&key)?.read_replica?;
        (now < until).then_some(replica)
    }

    pub(super) fn fetched_nothing(&mut self, key: PartitionKey, now: Moment) {
        self.fetch_succeeded(key, now);
        self.consuming_mut(key, now.at).empty_at = now.at;
    }

    /// The consumer does not fetch while its application is busy.
    pub(super) fn fetch_deferred(&mut self, key: PartitionKey, busy_for: Duration, now: Moment) {
        self.fetch_succeeded(key, now);
        self.consuming_mut(key, now.at).fetch_due_at += busy_for;
    }

    fn fetch_succeeded(&mut self, key: PartitionKey, now: Moment) {
        let next = now.at + self.fetch_wait;
        let partition = self.consuming_mut(key, now.at);
        partition.has_failed = false;
        let due_at = std::mem::replace(&mut partition.fetch_due_at, next);
        if !partition.is_taken_over {
            self.waits.end(Some(key.index()), Symptom::CannotRead, due_at, now);
        }
    }

    /// The log of the leader now ends at this offset.
    pub(super) fn appended(&mut self, key: PartitionKey, end: Offset, now: Instant) {
        if self.position(key).is_some_and(|position| position < end) {
            self.consuming_mut(key, now).unread.push_back((end, now));
        }
    }

    /// The log of a new leader ends at this offset. Nobody waits for what it lacks.
    pub(super) fn truncated(&mut self, key: PartitionKey, log_end: Offset, now: Moment) {
        let Some(position) = self.position(key) else { return };
        for (end, _) in &mut self.consuming_mut(key, now.at).unread {
            *end = log_end.min(*end);
        }
        self.move_to(key, position, now);
    }

    /// Nobody waits for the records of a deleted topic. Its fetches fail.
    pub(super) fn partition_removed(&mut self, key: PartitionKey, now: Moment) {
        self.truncated(key, Offset::ZERO, now);
        self.orphan_adopted(key, now);
        if let Some(partition) = self.producing.get_mut(&key) {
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
    /// Since when a record that the leader has appended is missing. If a fetch has found nothing
    /// long after that, the record was not committed.
    fn oldest_unread(&self) -> Option<(Symptom, Instant)> {
        let (_, since) = *self.unread.front()?;
        let is_withheld = self.empty_at > since + INTERRUPTION_MIN.divided_by(2);
        Some((if is_withheld { Symptom::NothingCommitted } else { Symptom::ReadsLate }, since))
    }
}
