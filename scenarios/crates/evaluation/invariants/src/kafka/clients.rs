//! Guarantees to producers and consumers: acknowledged records are at the reported offset, and
//! consumed records do not change.

use broker::topic_names::TRANSACTION_STATE;
use history::kafka::{
    BatchAck, BrokerKey, ClientBatch, ClientKey, ConsumedBatch, KafkaState, ObservedKafkaClient,
    ObservedReplica, PartitionKey, PendingBatch, ReceivedAck, ReplicaKey, StateChange,
};
use kafka_wire::error::ErrorCode;
use kafka_wire::id::Offset;
use locales::{message, phrase};
use machine::{Duration, Instant, SortedMap, SortedSet};
use scenario::expect::LossCause;

use super::committed_records::PermissibleLosses;
use crate::detection::{Detection, Subject};
use crate::exemption_reason::ExemptionReason;
use crate::invariant::{Invariant, InvariantContext, PermissibleLoss, declare_invariant};

declare_invariant! {
    /// Applications store the offsets of acknowledged records in databases and other topics.
    /// Example bug: the leader returns the offset after the batch.
    AckedOffset {
        id: AcknowledgedOffset,
        rule: "Acknowledged records are stored at the offset returned to the producer.",
        subscription: Kafka(AckSent { .. } | AckReceived(_)),
    }
}

#[derive(Default)]
pub struct AckedOffset {
    /// The producers that have received an acknowledgement from a recreated topic, with the topic's
    /// deletion count. Until then, a response may come from the deleted topic.
    on_new_topic: SortedSet<RecreatedPartitionUse>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct RecreatedPartitionUse {
    client: ClientKey,
    partition: PartitionKey,
    deletions: u32,
}

impl Invariant for AckedOffset {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        let kafka = &cx.state.kafka;
        match change {
            StateChange::AckReceived(ReceivedAck { batch, crc, .. }) => {
                let partition = kafka.partition(batch.partition);
                let key = RecreatedPartitionUse {
                    client: batch.client,
                    partition: batch.partition,
                    deletions: partition.deletions,
                };
                let is_recreated = partition.deletions > 0;
                if partition.was_acked(batch.base, *crc) {
                    cx.mark_evaluated();
                    if is_recreated {
                        self.on_new_topic.insert(key);
                    }
                    return;
                }

                let may_be_of_deleted_topic =
                    partition.state.is_none() || is_recreated && !self.on_new_topic.contains(&key);
                if cx.skips(
                    &partition.name,
                    &[(may_be_of_deleted_topic, ExemptionReason::DeletedTopic)],
                ) {
                    return;
                }

                let BatchDescription { who, number, at } = describe(batch, kafka);
                let message = message!(
                    "ack-without-leader",
                    "{who} reports that its batch {number} was stored at {at}, but no leader has \
                     acknowledged that offset"
                );
                cx.fail_in(partition.name.clone(), message);
            }
            StateChange::AckSent { at, base, last, is_in_log: false, .. } => {
                let who = kafka.describe_replica(*at);
                cx.fail(message!(
                    "ack-without-records",
                    "{who} acknowledges offsets {base} to {last}, which it does not have"
                ));
            }
            _ => {}
        }
    }
}

declare_invariant! {
    /// A producer's records are appended in the order in which they were sent, provided that it
    /// sends one request at a time (`max.in.flight.requests.per.connection=1`).
    ///
    /// Example bug: the producer requeues a failed batch behind the waiting batches and retries it
    /// later.
    ProducerOrder {
        id: ProducerOrder,
        rule: "With one request in flight, a producer's records are stored in send order.",
        subscription: Kafka(AckReceived(_)),
    }
}

#[derive(Default)]
pub struct ProducerOrder;

impl Invariant for ProducerOrder {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        let StateChange::AckReceived(ReceivedAck { batch, overtaken_by, .. }) = change else {
            return;
        };
        if !cx.state.kafka.client(batch.client).config.keeps_order {
            return;
        }
        cx.mark_evaluated();
        if let Some(later) = overtaken_by {
            let BatchDescription { who, number, at } = describe(batch, &cx.state.kafka);
            cx.fail(message!(
                "batch-reordered",
                "batch {number} from {who} is stored at {at}, after the later batch {later}"
            ));
        }
    }
}

declare_invariant! {
    /// The log contains every acknowledged batch from an idempotent producer exactly once, in the
    /// order in which the batches were sent.
    ///
    /// Example bug: the leader appends a batch again when the producer retries it.
    ///
    /// A lost batch has no order. A producer that learns of a loss resends its next batch in a new
    /// epoch, so that batch may be stored once in each.
    OnceInOrder {
        id: IdempotentOnceInOrder,
        rule: "An idempotent producer's records are stored exactly once and in order.",
        subscription: Kafka(AckReceived(_)),
    }
}

#[derive(Default)]
pub struct OnceInOrder;

impl Invariant for OnceInOrder {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        let StateChange::AckReceived(ack @ ReceivedAck { batch, copies, .. }) = change else {
            return;
        };
        cx.mark_evaluated_if(ack.is_idempotent);
        if !ack.is_idempotent || !is_duplicated(ack, cx) && !is_out_of_order(ack, cx) {
            return;
        }

        let BatchDescription { who, number, at } = describe(batch, &cx.state.kafka);
        let what = match copies {
            2.. => message!("batch-duplicated", "stored in the log {copies} times"),
            _ => message!("batch-out-of-order", "out of order, at {at}"),
        };
        cx.fail(message!(
            "idempotence-violated",
            "{who} is idempotent, but its batch {number} is {@what}"
        ));
    }
}

fn is_duplicated(ack: &ReceivedAck, cx: &mut InvariantContext<'_>) -> bool {
    if ack.copies == 1 {
        return false;
    }
    let partition = cx.state.kafka.partition(ack.batch.partition);
    let follows_loss = ack.previous.is_some_and(|it| partition.was_lost(it.base, it.crc));
    let is_resent = follows_loss && ack.has_copy_in_each_epoch;
    !cx.skips(&partition.name, &[(is_resent, ExemptionReason::LostRecords)])
}

/// Returns `true` if a batch is out of order relative to the previously acknowledged batch, and
/// both are still in the log.
fn is_out_of_order(ack: &ReceivedAck, cx: &mut InvariantContext<'_>) -> bool {
    let ReceivedAck { batch, previous, .. } = ack;
    let Some(BatchAck { number, base, crc }) = *previous else { return false };
    if (batch.number > number) == (batch.base > base) {
        return false;
    }
    let partition = cx.state.kafka.partition(batch.partition);
    // A loss is only certain once a leader is confirmed after it.
    let may_be_lost = partition
        .taints()
        .any(|taint| taint.until == Instant::NEVER && taint.offsets.contains(&base));
    let is_lost = partition.was_lost(base, crc) || partition.was_lost(batch.base, ack.crc);
    let reasons = [
        (is_lost || may_be_lost, ExemptionReason::LostRecords),
        (base < partition.deleted_before, ExemptionReason::RemovedRecords),
        (!partition.is_of_this_topic(base, crc), ExemptionReason::DeletedTopic),
    ];
    !cx.skips(&partition.name, &reasons)
}

declare_invariant! {
    /// If the leader returns an error that implies that the batch was not appended, the batch is
    /// not in the log.
    ///
    /// Producers rely on this when they drop or retry a batch. Example bug: the leader appends the
    /// batch first and counts the in-sync replicas afterwards.
    ///
    /// Only first attempts are evaluated, because an earlier attempt of a retried batch may have
    /// succeeded.
    RefusedBatches {
        id: RefusedBatchAppended,
        rule: "Rejected batches are not in the log.",
        subscription: Kafka(BatchRefused { .. }),
    }
}

#[derive(Default)]
pub struct RefusedBatches;

/// Errors that guarantee that the request appended nothing.
const NOT_APPENDED: [ErrorCode; 6] = [
    ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
    ErrorCode::RECORD_LIST_TOO_LARGE,
    ErrorCode::MESSAGE_TOO_LARGE,
    ErrorCode::NOT_ENOUGH_REPLICAS,
    ErrorCode::INVALID_REQUIRED_ACKS,
    ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER,
];

impl Invariant for RefusedBatches {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        let StateChange::BatchRefused { client, by, number, ref batch, error } = *change else {
            return;
        };
        let Some(replica) = cx.state.kafka.replica(by) else { return };
        if batch.attempts > 1 || !NOT_APPENDED.contains(&error) {
            return;
        }
        cx.mark_evaluated();
        let since = replica.log.from_index(batch.receiver_batches_before);
        let Some(found) = since.iter().find(|appended| appended.crc == batch.crc) else { return };
        let batch =
            ClientBatch { client, partition: by.partition, number, base: found.base_offset };
        let BatchDescription { who, number, at } = describe(&batch, &cx.state.kafka);

        cx.fail(message!(
            "error-for-stored-batch",
            "{who} gets {error} for its batch {number}, although the batch is stored at {at}"
        ));
    }
}

declare_invariant! {
    /// `min.insync.replicas` applies only to acks=all (`Partition.appendRecordsToLeader`). A retry
    /// of one of the producer's last five batches is not out of order (KAFKA-5494), and neither is
    /// the batch with the next sequence number.
    ///
    /// After a spurious error, the producer drops records or writes them twice. Example bug: the
    /// leader remembers only the producer's last batch. A producer snapshot does store only the
    /// last batch, so batches from before a restart or truncation are not evaluated.
    RefusalReasons {
        id: BatchWronglyRefused,
        rule: "Batches are rejected only with an error that applies to them.",
        subscription: Kafka(BatchRefused { .. } | ReplicaOpened(..) | Truncated { .. }),
        exemptions: [ClockMoved],
    }
}

#[derive(Default)]
pub struct RefusalReasons {
    /// When each replica may last have loaded its producer state from a snapshot.
    loaded_at: SortedMap<(PartitionKey, BrokerKey), Instant>,
}

/// `ProducerStateEntry.NumBatchesToRetain`
pub(crate) const BATCHES_RETAINED: usize = 5;

impl RefusalReasons {
    /// Whether the replica must still recognise this batch as a duplicate.
    fn is_remembered(
        &self,
        batch: &PendingBatch,
        by: ReplicaKey,
        replica: &ObservedReplica,
    ) -> bool {
        let recent =
            replica.log.len().saturating_sub(BATCHES_RETAINED)..batch.receiver_batches_before;
        recent
            .map_while(|index| replica.log.get(index))
            .any(|stored| stored.crc == batch.crc && stored.base_offset >= replica.log_start)
            && self.loaded_at.get(&(by.partition, by.broker)) < batch.closed_at.as_ref()
    }
}

/// Whether batch `number` directly follows the producer's last batch in this replica's log.
fn is_next_in_sequence(
    client: &ObservedKafkaClient,
    number: u64,
    batch: &PendingBatch,
    replica: &ObservedReplica,
) -> bool {
    let Some((base, crc)) = client.acked_predecessor(batch.partition, number) else { return false };
    let index = replica.log.index_of(base);
    base >= replica.log_start
        && index < batch.receiver_batches_before
        && replica.log.get(index).is_some_and(|stored| stored.crc == crc)
        && !replica.log.from_index(index + 1).iter().any(|stored| {
            let mut pending = client.pending_batches_of(batch.partition);
            // A batch with unknown contents has the checksum 0, and may be from this producer.
            stored.crc == 0
                || stored.crc == crc
                || pending.any(|(_, other)| other.crc == stored.crc)
        })
}

impl Invariant for RefusalReasons {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        if let StateChange::ReplicaOpened(at, _) | StateChange::Truncated { at, .. } = change {
            self.loaded_at.insert((at.partition, at.broker), cx.state.now);
        }

        let StateChange::BatchRefused { client, by, batch, error, number } = change else { return };
        let kafka = &cx.state.kafka;
        let client = kafka.client(*client);
        let Some(replica) = kafka.replica(*by) else { return };
        cx.mark_evaluated();

        // Producer ids expire according to the wall clock.
        let clocks = [client.node, kafka.broker(by.broker).node];
        let until_expiry = kafka
            .limits
            .producer_expiration
            .saturating_sub(cx.state.now.duration_since(batch.offered_at));
        let mut may_have_expired = false;
        let although = match *error {
            ErrorCode::NOT_ENOUGH_REPLICAS | ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND
                if client.config.needs_only_leader =>
            {
                phrase!("acks-not-all", "the producer does not use acks=all")
            }
            ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER if self.is_remembered(batch, *by, replica) => {
                may_have_expired = true;
                phrase!(
                    "batch-is-retry",
                    "the batch is a retry of one of the producer's last five batches"
                )
            }
            ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER
                if is_next_in_sequence(client, *number, batch, replica) =>
            {
                phrase!("batch-is-next", "the batch has the next sequence number")
            }
            _ => return,
        };

        let who = &client.name;
        let leader = kafka.describe_replica(*by);
        let mut detection = Detection::new(message!(
            "unfounded-error",
            "{who} gets {error} from {leader}, although {@although}"
        ));
        if may_have_expired {
            detection = detection.off_by(until_expiry, clocks, Instant::ZERO);
        }
        cx.report(detection);
    }
}

/// The arguments with which messages refer to a batch.
struct BatchDescription<'a> {
    /// The producer's name.
    who: &'a str,
    number: u64,
    /// The batch's position, such as `orders-0:7`.
    at: String,
}

fn describe<'a>(batch: &ClientBatch, kafka: &'a KafkaState) -> BatchDescription<'a> {
    let name = &kafka.partition(batch.partition).name;
    BatchDescription {
        who: &kafka.client(batch.client).name,
        number: batch.number,
        at: format!("{name}:{}", batch.base),
    }
}

declare_invariant! {
    /// A consumer receives only records below the high watermark, and never starts from a position
    /// beyond it.
    ///
    /// Records above the high watermark may still be truncated. Example bug: consumers can read up
    /// to the log end offset.
    ReadBelowHighWatermark {
        id: ReadBelowHighWatermark,
        rule: "Consumers receive only records below the high watermark.",
        subscription: Kafka(Consumed(_) | PositionSet { .. }),
    }
}

#[derive(Default)]
pub struct ReadBelowHighWatermark;

impl Invariant for ReadBelowHighWatermark {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        let (client, partition, what, last) = match *change {
            StateChange::Consumed(ConsumedBatch { client, partition, last, .. }) => {
                (client, partition, phrase!("verb-consumes", "consumes"), last)
            }
            StateChange::PositionSet { client, partition, offset } => (
                client,
                partition,
                phrase!("verb-resumes-after", "resumes after"),
                Offset(offset.0 - 1),
            ),
            _ => return,
        };

        let partition = cx.state.kafka.partition(partition);
        let name = &partition.name;
        cx.mark_evaluated();
        let committed = partition.max_high_watermark;
        if last >= committed {
            let who = &cx.state.kafka.client(client).name;
            cx.fail(message!(
                "read-above-watermark",
                "{who} {@what} {name}:{last}, but the high watermark never exceeded \
                 {committed}"
            ));
        }
    }
}

declare_invariant! {
    /// The offsets that a consumer receives only increase, unless its position is changed.
    ///
    /// Example bug: a batch is delivered twice.
    ConsumerOrder {
        id: ConsumerOrder,
        rule: "A consumer receives records in offset order.",
        subscription: Kafka(Consumed(_)),
    }
}

#[derive(Default)]
pub struct ConsumerOrder;

impl Invariant for ConsumerOrder {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        let StateChange::Consumed(batch) = change else { return };
        let ConsumedBatch { client, partition, base, last, position, .. } = batch;
        cx.mark_evaluated_if(position.is_some());
        if let Some(position) = position.filter(|position| last < position) {
            let kafka = &cx.state.kafka;
            let who = &kafka.client(*client).name;
            let name = &kafka.partition(*partition).name;
            cx.fail(message!(
                "consumer-rewound",
                "{who} consumes offsets {base} to {last} of {name}, although its position was \
                 {position}"
            ));
        }
    }
}

declare_invariant! {
    /// A consumer never skips a committed record, unless retention has deleted it.
    ///
    /// Example bug: the consumer advances its position past the records in a fetch response and
    /// then discards the response.
    ConsumerGaps {
        id: ConsumerSkipsRecord,
        rule: "Consumers never skip committed records.",
        subscription: Kafka(Consumed(_)),
    }
}

#[derive(Default)]
pub struct ConsumerGaps;

impl Invariant for ConsumerGaps {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        let StateChange::Consumed(batch) = change else { return };
        cx.mark_evaluated_if(batch.position.is_some());
        let ConsumedBatch { client, partition, base, skipped: Some(skipped), .. } = batch else {
            return;
        };
        let kafka = &cx.state.kafka;
        let who = &kafka.client(*client).name;
        let name = &kafka.partition(*partition).name;
        cx.fail(message!(
            "consumer-skipped",
            "{who} consumes {name}:{base} and skips the committed offset {skipped}"
        ));
    }
}

declare_invariant! {
    /// A consumer starts at the beginning or the end of a log, and keeps its position unless
    /// records were deleted or lost.
    ///
    /// An offset reset makes the consumer skip or reprocess records. Example bug: the broker
    /// returns OFFSET_OUT_OF_RANGE for an offset that exists. Group members start from the group's
    /// committed offset, so only their offset resets are evaluated, not their starting positions.
    ConsumerPositions {
        id: ConsumerPosition,
        rule: "Consumers start at the beginning or end of the log, and valid positions are never \
             reset.",
        subscription: Kafka(PositionSet { .. } | PositionRejected { .. }),
        exemptions: [LostRecords],
        exempt_during: [LostMetadata],
    }
}

#[derive(Default)]
pub struct ConsumerPositions;

impl Invariant for ConsumerPositions {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        let (StateChange::PositionSet { client, partition: key, offset }
        | StateChange::PositionRejected { client, partition: key, offset }) = *change
        else {
            return;
        };
        let kafka = &cx.state.kafka;
        let client = kafka.client(client);
        let partition = kafka.partition(key);
        let is_rejected = matches!(change, StateChange::PositionRejected { .. });
        let is_member = client.membership.assigned_partitions > 0;
        let is_retained = partition.replicas.iter().all(|replica| replica.log_start < offset);
        if !is_retained || is_member && !is_rejected {
            return;
        }

        // A group may have committed an offset for a topic that was later deleted.
        let may_be_of_deleted_topic = kafka.may_know_deleted_topic(client, &partition.name.topic)
            || is_member && partition.deletions > 0;
        let has_lost_data = partition.replicas.iter().any(|replica| replica.lost_range.is_some());
        cx.mark_evaluated_if(!may_be_of_deleted_topic && !has_lost_data);

        let who = &client.name;
        let name = &partition.name;
        let end = client.consumer.committed_at_start.get(&key).copied().unwrap_or_default();
        let detection = if is_rejected {
            let message = message!(
                "valid-position-reset",
                "{who} resets its position, although {name}:{offset} is a valid offset"
            );
            Detection::new(message).about([Subject::record(key, Offset(offset.0 - 1))])
        } else if offset < end && !kafka.topic_exists(TRANSACTION_STATE) {
            // With transactions, the end may be the last stable offset.
            let message = message!(
                "stale-end-offset",
                "{who} starts at {name}:{offset}, but the end offset was already {end}"
            );
            let skipped = Subject::Records { partition: key, offsets: offset..end };
            Detection::new(message).about([skipped])
        } else {
            return;
        };

        let reasons = [
            (may_be_of_deleted_topic, ExemptionReason::DeletedTopic),
            (has_lost_data, ExemptionReason::LostRecords),
        ];
        if !cx.skips(name, &reasons) {
            cx.report(detection);
        }
    }
}

declare_invariant! {
    /// A healthy broker responds to a fetch after `fetch.max.wait.ms`, even if there are no new
    /// records (`DelayedFetch`).
    ///
    /// Otherwise consumers mistake an idle broker for a dead one. Example bug: expired fetches stay
    /// in the purgatory.
    ///
    /// A consumer is monitored only after one of its requests has timed out. A later timeout is a
    /// violation if the consumer has read all records and, when it sent the request, its partitions
    /// had been stable for the failover time (the session timeout, two ZooKeeper ticks and 5 s).
    FetchWait {
        id: FetchAnsweredInTime,
        rule: "A healthy broker responds to a fetch on time, even if it has no records.",
        subscription: Kafka(FetchTimedOut(_)),
        exempt_during: [Faulted, LostMetadata],
    }
}

#[derive(Default)]
pub struct FetchWait {
    /// The time since which each monitored consumer has been healthy and connected to its replicas.
    connected_since: SortedMap<ClientKey, Instant>,
}

/// A request timeout shorter than this can expire even on a link that counts as healthy.
const FETCH_TIMEOUT_MIN: Duration = Duration::from_secs(5);

impl Invariant for FetchWait {
    fn finish(&mut self, cx: &mut InvariantContext<'_>) {
        cx.mark_evaluated_if(cx.state.kafka.clients.iter().any(|client| {
            client.config.request_timeout >= FETCH_TIMEOUT_MIN
                && client.positions().next().is_some()
        }));
    }

    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        let StateChange::FetchTimedOut(key) = *change else { return };
        let state = cx.state;
        let kafka = &cx.state.kafka;
        let client = kafka.client(key);
        let who = &client.name;
        let timeout = client.config.request_timeout;
        let limit = timeout + kafka.limits.max_failover_time();

        let since = self.connected_since.entry(key).or_insert(state.now);
        if timeout >= FETCH_TIMEOUT_MIN
            && state.now.duration_since(*since) > timeout + FETCH_TIMEOUT_MIN
            && client.positions().next().is_some()
            && client.positions().all(|(key, _)| {
                cx.stability.stable_leader(kafka.partition(key), limit, state).is_some()
            })
            && client.positions().all(|(of, offset)| offset >= kafka.partition(of).committed.end())
        {
            *since = state.now;
            cx.fail(message!(
                "no-response",
                "{who} received no response from a healthy broker for {timeout}"
            ));
        }
    }

    fn on_tick(&mut self, cx: &mut InvariantContext<'_>) {
        let kafka = &cx.state.kafka;
        let world = cx.world;
        self.connected_since.retain(|client, _| {
            let client = kafka.client(*client);
            let replicas =
                client.positions().flat_map(|(key, _)| &kafka.partition(key).assigned_replicas);
            let mut brokers =
                replicas.filter_map(|id| kafka.node_of(*id)).filter(|node| world.is_up(*node));
            world.is_healthy(client.node)
                && brokers.all(|broker| world.has_healthy_connection(client.node, broker))
        });
    }
}

declare_invariant! {
    /// Once a record has been consumed at an offset, every consumer reads the same record at that
    /// offset.
    ///
    /// Otherwise two systems that are fed from the same topic diverge permanently. This can happen
    /// after an unclean leader election, or if the last in-sync replica loses the data on its disk.
    /// A scenario must explicitly allow either kind of loss.
    RepeatableReads {
        id: ConsumedRecordChanged,
        rule: "A record never changes after it has been consumed.",
        subscription: Kafka(Consumed(_)),
    }
}

#[derive(Default)]
pub struct RepeatableReads {
    losses: PermissibleLosses,
}

impl Invariant for RepeatableReads {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        let StateChange::Consumed(batch) = change else { return };
        cx.mark_evaluated();
        let ConsumedBatch { client, partition, last, differs_at: Some((from, records)), .. } =
            batch
        else {
            return;
        };
        let kafka = &cx.state.kafka;
        let name = &kafka.partition(*partition).name;
        if let Some(cause) = loss_cause(*partition, *last, kafka) {
            self.losses.add(&name.topic, cause, *records, cx.state.now);
        } else {
            let who = &kafka.client(*client).name;
            cx.fail(message!(
                "records-changed",
                "{who} receives records at {name}:{from} that differ from those consumed there \
                 earlier"
            ));
        }
    }

    fn permissible_losses(&mut self) -> Vec<PermissibleLoss> {
        self.losses.take(phrase!("loss-after-consumed", "changed after they were consumed"))
    }
}

/// Returns the cause of the latest loss that may have replaced the records up to offset `last`.
fn loss_cause(partition: PartitionKey, last: Offset, kafka: &KafkaState) -> Option<LossCause> {
    let mut events = kafka.partition(partition).loss_events.iter();
    match events.rfind(|event| event.from_offset <= last) {
        Some(event) => Some(event.cause),
        None if kafka.may_have_lost_metadata => Some(LossCause::ExternalDamage),
        None => None,
    }
}
