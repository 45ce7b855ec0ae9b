//! Guarantees of transactions (KIP-98). They rest on the logs, so they are not judged after a loss
//! of committed records that Kafka's rules allow.

use std::sync::Arc;

use broker::event::TransactionState;
use broker::topic_names::TRANSACTION_STATE;
use history::kafka::{
    BatchKey, BatchOutcome, BrokerKey, KafkaState, PartitionKey, ReplicaRole, StateChange,
    StoredTransaction,
};
use kafka_wire::error::ErrorCode;
use kafka_wire::id::TransactionResult::Commit;
use kafka_wire::id::{Offset, ProducerIdAndEpoch};
use machine::{Duration, Instant, SortedMap, SortedSet};
use scenario::expect::LossCause;
use world::NodeId;

use crate::anomaly::Anomaly;
use crate::check::{Check, CheckContext, declare_check};
use crate::exemption::{Exemption, Scope};
use crate::stability::ConditionTimers;

/// Whether one of these partitions or the log of the coordinators may have lost records.
fn may_have_lost_data(partitions: &[PartitionKey], cx: &CheckContext<'_>) -> bool {
    let kafka = &cx.state.kafka;
    let mut involved = kafka.partition_keys().filter(|key| {
        partitions.contains(key) || *kafka.partition(*key).name.topic == *TRANSACTION_STATE
    });
    let is_damaged = involved.any(|key| {
        cx.is_exempt(Exemption::LostRecords, Scope::Partition(key))
            || cx.is_exempt(Exemption::CorruptDisk, Scope::Partition(key))
    });
    is_damaged || cx.is_metadata_lost()
}

fn fail_unless_data_was_lost(
    message: String,
    partitions: &[PartitionKey],
    cx: &mut CheckContext<'_>,
) {
    if !may_have_lost_data(partitions, cx) {
        cx.fail(message);
    }
}

/// Any of them may have been the coordinator that stamped a marker or the start of a transaction.
fn all_brokers(kafka: &KafkaState) -> Vec<NodeId> {
    kafka.brokers.iter().map(|broker| broker.node).collect()
}

/// Whether all brokers are healthy, and all partitions have a leader and enough in-sync replicas.
pub(crate) fn can_write_markers(cx: &CheckContext<'_>) -> bool {
    let kafka = &cx.state.kafka;
    kafka.brokers.iter().all(|broker| cx.stability.stable_for(broker.node, cx.state).is_some())
        && kafka.active_partitions().all(|(_, it)| {
            it.confirmed_leader.is_some() && it.isr.len() >= kafka.effective_min_isr(it)
        })
}

/// `orders-0:7`
fn describe(batch: BatchKey, kafka: &KafkaState) -> String {
    let (partition, base, _) = batch;
    format!("{}:{base}", kafka.partition(partition).name)
}

declare_check! {
    /// A `read_committed` consumer gets all records of committed transactions, and none of
    /// aborted or open ones.
    ///
    /// To break it: let it read beyond the last stable offset, or do not tell it what was aborted.
    ReadCommitted {
        name: "read-committed",
        rule: "With read_committed, consumers get exactly the committed transactions.",
        subscription: Kafka(Filtered { .. }),
        exemptions: [CorruptDisk, LostRecords, LostMetadata],
    }
}

#[derive(Default)]
pub struct ReadCommitted;

impl Check for ReadCommitted {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let StateChange::Filtered { client, batch, is_dropped } = *change else { return };
        let kafka = &cx.state.kafka;
        let partition = kafka.partition(batch.0);
        let what = match (kafka.transactions.outcome(batch, partition), is_dropped) {
            (BatchOutcome::Open, _) if partition.deletions == 0 => "whose transaction is open",
            (BatchOutcome::Aborted, false) => "whose transaction was aborted",
            (BatchOutcome::Marker, false) => "which is a marker",
            (BatchOutcome::Committed, true) if batch.1 >= partition.cleaned_before => {
                "which is committed"
            }
            _ => return,
        };
        let who = &kafka.client(client).name;
        let does = if is_dropped { "drops" } else { "gets" };
        fail_unless_data_was_lost(
            format!("{who} {does} {}, {what}", describe(batch, kafka)),
            &[batch.0],
            cx,
        );
    }
}

declare_check! {
    /// The acknowledged batches of a transaction are all committed or all aborted. They are
    /// committed only if the producer has asked for it, and always if it was told so.
    ///
    /// To break it: commit a transaction that has timed out. All versions before 4.0 break it if a
    /// copy of EndTxn is delayed until the producer's next transaction (KAFKA-17754, KIP-890).
    Atomicity {
        name: "transaction-is-atomic",
        rule: "A transaction ends in the same way in all partitions and for its producer.",
        subscription: Kafka(TransactionEnded(_)),
        exemptions: [CorruptDisk, LostRecords, LostMetadata],
    }
}

#[derive(Default)]
pub struct Atomicity {
    reported: SortedSet<usize>,
}

impl Check for Atomicity {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let StateChange::TransactionEnded(index) = *change else { return };
        let kafka = &cx.state.kafka;
        let known = &kafka.transactions.transactions[index];
        let who = &kafka.client(known.client).name;
        let at = |batch| describe(batch, kafka);
        let message = match (known.committed, known.aborted) {
            (Some(one), Some(other)) => {
                format!("a transaction of {who} commits {} and aborts {}", at(one), at(other))
            }
            (Some(batch), _) if known.requested != Some(Commit) => {
                format!("{} is committed, but {who} has not asked for that", at(batch))
            }
            (_, Some(batch)) if known.requested == Some(Commit) && known.is_confirmed => {
                format!("{} is aborted, but {who} was told that it is committed", at(batch))
            }
            _ => return,
        };
        if self.reported.insert(index) {
            let mut batches = known.committed.into_iter().chain(known.aborted);
            let partitions: Vec<_> = batches.clone().map(|(partition, ..)| partition).collect();
            // Records of a deleted topic have no outcome, and share their offsets with others.
            let is_deleted = batches.any(|(key, base, crc)| {
                let partition = kafka.partition(key);
                partition.deletions > 0
                    && partition.committed.containing(base).is_none_or(|batch| batch.crc != crc)
            });
            if !is_deleted && !may_have_lost_data(&partitions, cx) {
                cx.fail_with(Anomaly::TransactionSplit(index), message);
            }
        }
    }
}

declare_check! {
    /// A producer cannot commit once its transactional id has a later epoch, and cannot append to
    /// a partition that has a marker of a later epoch (`ProducerAppendInfo.checkProducerEpoch`).
    ///
    /// This makes it safe to replace a process that only seems to be dead. To break it: let the
    /// coordinator ignore the epoch in EndTxn.
    ZombieFencing {
        name: "zombie-is-fenced",
        rule: "A fenced producer can neither commit nor append.",
        subscription: Kafka(TransactionEnded(_) | TransactionalAppend { .. }),
        exemptions: [ClockMoved, CorruptDisk, LostRecords, LostMetadata],
    }
}

#[derive(Default)]
pub struct ZombieFencing;

impl Check for ZombieFencing {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let kafka = &cx.state.kafka;
        if let StateChange::TransactionalAppend { at, producer } = *change
            && let Some(replica) = kafka.replica(at)
            && let Some(marker) =
                kafka.transactions.fencing_marker(producer, at.partition, &replica.log)
        {
            // Producers expire by the wall clock.
            let until_expiry =
                (Instant::ZERO + kafka.limits.producer_expiration).duration_since(cx.state.now);
            let may_be_forgotten = replica.log_start > Offset::ZERO
                || kafka.partition(at.partition).cleaned_before > marker
                || until_expiry == Duration::ZERO
                || cx.do_clocks_explain(&all_brokers(kafka), Instant::ZERO, until_expiry);
            if !may_be_forgotten {
                let who = kafka.describe_replica(at);
                let message =
                    format!("{who} accepts {producer}, which is fenced at offset {marker}");
                fail_unless_data_was_lost(message, &[at.partition], cx);
            }
        }
        let StateChange::TransactionEnded(index) = *change else { return };
        let known = &cx.state.kafka.transactions.transactions[index];
        if let (Some(later), Some(Commit), true) =
            (known.fenced_by, known.requested, known.is_confirmed)
        {
            let who = &cx.state.kafka.client(known.client).name;
            fail_unless_data_was_lost(
                format!("{who} commits, although it is fenced by {later}"),
                &[],
                cx,
            );
        }
    }
}

declare_check! {
    /// In `__transaction_state`, a transactional id keeps its producer id and its epoch only
    /// increases, on every coordinator, until the id expires or has used all epochs. No state takes
    /// effect that a clean election can lose (`TransactionLog.EnforcedRequiredAcks`).
    ///
    /// To break it: lose the latest record of an id when a new coordinator loads or compacts the
    /// log.
    ProducerEpochs {
        name: "transactional-id-state",
        rule: "Coordinators keep the state of a transactional id; its epoch only increases.",
        subscription: Kafka(ProducerReplaced { .. } | RecordsLost { .. }),
        exemptions: [CorruptDisk, LostRecords, LostMetadata],
    }
}

#[derive(Default)]
pub struct ProducerEpochs;

impl Check for ProducerEpochs {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        if let StateChange::RecordsLost { index, records } = *change {
            let loss = &cx.state.kafka.losses()[index];
            if *loss.topic == *TRANSACTION_STATE && loss.cause == Some(LossCause::AcksOne) {
                let who = loss.leader;
                cx.fail(format!(
                    "broker {who} lacks {records} transaction states that were in effect"
                ));
            }
        }
        let StateChange::ProducerReplaced { id, was, now } = change else { return };
        let is_later =
            if was.id == now.id { now.epoch > was.epoch } else { was.epoch >= i16::MAX - 1 };
        if !is_later {
            fail_unless_data_was_lost(
                format!("the coordinator of {id} has {now}, after {was}"),
                &[],
                cx,
            );
        }
    }
}

declare_check! {
    /// An open one blocks all `read_committed` consumers of its partitions. To break it: let
    /// transactions never time out.
    ///
    /// The limit, while all brokers are healthy and all partitions have enough in-sync replicas:
    /// the timeout of the transaction, the interval in which that is checked, a failover, and one
    /// request timeout between brokers.
    TransactionCompletion {
        name: "transaction-ends-in-time",
        rule: "A transaction is completed in time, also if its producer is dead.",
        subscription: Ticks,
        exemptions: [Disturbed, ClockMoved, CorruptDisk, LostRecords, LostMetadata],
    }
}

#[derive(Default)]
pub struct TransactionCompletion {
    overdue: ConditionTimers,
}

impl Check for TransactionCompletion {
    fn on_tick(&mut self, cx: &mut CheckContext<'_>) {
        let state = cx.state;
        let kafka = &cx.state.kafka;
        for (index, (id, known)) in kafka.transactions.ids.iter().enumerate() {
            let is_stuck =
                matches!(known.state, TransactionState::Ongoing | TransactionState::Prepare(_))
                    && state.now > known.changed_at + known.timeout
                    && can_write_markers(cx);
            let limit = kafka.limits.transaction_abort_interval
                + kafka.limits.socket_timeout
                + kafka.limits.max_failover_time();
            let late = self.overdue.held_for((index, 0), state.now).saturating_sub(limit);
            let applies = is_stuck
                && late > Duration::ZERO
                && !cx.do_clocks_explain(&all_brokers(kafka), Instant::ZERO, late);
            if is_stuck
                && self.overdue.has_exceeded((index, 0), limit, applies, state.now)
                && !may_have_lost_data(&[], cx)
            {
                let message = format!("the transaction of {id} is open {limit} after its timeout");
                match known.producer {
                    Some(producer) => cx.fail_with(Anomaly::TransactionOpen(producer.id), message),
                    None => cx.fail(message),
                }
            }
        }
        self.overdue.end_tick(state.now);
    }
}

declare_check! {
    /// No producer id is handed out twice (`ProducerIdManager`, KIP-730).
    ///
    /// Leaders would drop the batches of one producer as duplicates of the other's. To break it:
    /// let the blocks of two brokers overlap.
    UniqueProducerIds {
        name: "unique-producer-ids",
        rule: "No producer id is handed out twice.",
        subscription: Kafka(ProducerIdGenerated { .. }),
        exemptions: [LostMetadata],
    }
}

#[derive(Default)]
pub struct UniqueProducerIds {
    generated_by: SortedMap<i64, BrokerKey>,
}

impl Check for UniqueProducerIds {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let StateChange::ProducerIdGenerated { by, id } = *change else { return };
        let kafka = &cx.state.kafka;
        if let Some(first) = self.generated_by.insert(id, by)
            && !cx.is_metadata_lost()
        {
            let who = &kafka.broker(by).name;
            let first = &kafka.broker(first).name;
            cx.fail(format!("{who} hands out the producer id {id}, as {first} did before"));
        }
    }
}

declare_check! {
    /// A coordinator is done with a transaction only when each of its partitions has a marker
    /// below the high watermark (`TransactionMarkerChannelManager`).
    ///
    /// Otherwise its records stay open, or get the result of the next transaction. To break it: do
    /// not repeat a marker after an error or a failover, or begin a new epoch without an abort.
    MarkersBeforeCompletion {
        name: "markers-before-completion",
        rule: "A transaction is complete only when all its partitions have their markers.",
        subscription: Kafka(TransactionStored(_)),
        exemptions: [CorruptDisk, LostRecords, LostMetadata],
    }
}

#[derive(Default)]
pub struct MarkersBeforeCompletion {
    /// By producer id: the end of the committed records when the partition was added.
    added_at: SortedMap<(i64, PartitionKey), Offset>,
}

impl Check for MarkersBeforeCompletion {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let StateChange::TransactionStored(stored) = change else { return };
        let kafka = &cx.state.kafka;
        let id = &stored.id;
        let producer = stored.producer.id;
        let is_replaced = stored.coordinator_epoch < kafka.transactions.ids[id].coordinator_epoch;
        match stored.state {
            _ if stored.is_loaded || is_replaced => {}
            TransactionState::Prepare(_) => {}
            TransactionState::Ongoing => {
                for key in &stored.partitions {
                    let end = kafka.partition(*key).committed.end();
                    self.added_at.entry((producer, *key)).or_insert(end);
                }
            }
            TransactionState::Empty | TransactionState::Complete(_) => {
                for ((_, key), from) in self.added_at.extract_if(|(of, _), _| *of == producer) {
                    let partition = kafka.partition(key);
                    let marker = kafka.transactions.next_marker(producer, key, from);
                    if marker.is_none_or(|at| at >= partition.max_high_watermark)
                        && partition.deletions == 0
                        && !kafka.topics_to_be_deleted.contains(&partition.name.topic)
                    {
                        let who = &kafka.broker(stored.by).name;
                        let name = &partition.name;
                        let message =
                            format!("{who} ends the transaction of {id}, which is open in {name}");
                        fail_unless_data_was_lost(message, &[key], cx);
                    }
                }
            }
        }
    }
}

declare_check! {
    /// A transaction does not time out before `transaction.timeout.ms`, and a coordinator that
    /// aborts one by itself does so in a new epoch
    /// (`TransactionMetadata.prepareFenceProducerEpoch`).
    ///
    /// To break it: count from an earlier transaction, which fences a healthy producer; or keep the
    /// epoch, so that the producer can commit the rest of its transaction.
    CoordinatorAborts {
        name: "transaction-timeout",
        rule: "A transaction does not time out early, and then its producer is fenced.",
        subscription: Kafka(TransactionStored(_) | ProducerFenced { .. }),
        exemptions: [ClockMoved],
    }
}

#[derive(Default)]
pub struct CoordinatorAborts {
    /// The last state on each coordinator, and a time at which its transaction had not begun.
    known: SortedMap<(BrokerKey, Arc<str>), (StoredTransaction, Instant)>,
}

impl Check for CoordinatorAborts {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        if let StateChange::TransactionStored(stored) = change {
            let key = (stored.by, stored.id.clone());
            let idle_at = match (stored.state, self.known.get(&key)) {
                (TransactionState::Empty | TransactionState::Complete(_), _) => cx.state.now,
                (_, Some((_, idle_at))) if !stored.is_loaded => *idle_at,
                _ => Instant::ZERO,
            };
            self.known.insert(key, ((**stored).clone(), idle_at));
        }
        let StateChange::ProducerFenced { by, id, epoch, has_timed_out } = change else { return };
        let Some((stored, idle_at)) = self.known.get(&(*by, id.clone())) else { return };
        let who = &cx.state.kafka.broker(*by).name;
        let timeout = stored.timeout;
        let age = cx.state.now.duration_since(*idle_at);
        if *epoch <= stored.producer.epoch {
            cx.fail(format!("{who} aborts the transaction of {id} without fencing its producer"));
        } else if *has_timed_out && age < timeout {
            let kafka = &cx.state.kafka;
            let is_own = *idle_at > Instant::ZERO;
            let clocks = if is_own { vec![kafka.broker(*by).node] } else { all_brokers(kafka) };
            if cx.do_clocks_explain(&clocks, *idle_at, timeout.saturating_sub(age)) {
                return;
            }
            cx.fail(format!(
                "{who} aborts the transaction of {id} within {age}, not after {timeout}"
            ));
        }
    }
}

declare_check! {
    /// A transactional producer gets a fatal error only if it was fenced, if its id has expired, or
    /// if it asks for another outcome than the coordinator has stored.
    ///
    /// The application has to stop, and does not know whether its transaction is committed. To
    /// break it: refuse a valid EndTxn.
    ///
    /// Not judged while a coordinator that was replaced still answers.
    FatalProducerErrors {
        name: "producer-fails-for-a-reason",
        rule: "A transactional producer that is not fenced gets no fatal error.",
        subscription: Kafka(ProducerFenced { .. } | TransactionStored(_) | ProducerFailed { .. }),
        exemptions: [CorruptDisk, LostRecords, LostMetadata],
    }
}

#[derive(Default)]
pub struct FatalProducerErrors {
    /// By transactional id: when a coordinator last began to fence its producer.
    fenced_at: SortedMap<Arc<str>, Instant>,
    /// By transactional id: the producer that a coordinator has loaded last. It holds even if its
    /// record is not committed.
    loaded: SortedMap<Arc<str>, ProducerIdAndEpoch>,
}

impl Check for FatalProducerErrors {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        if let StateChange::ProducerFenced { id, .. } = change {
            self.fenced_at.insert(id.clone(), cx.state.now);
        }
        if let StateChange::TransactionStored(stored) = change
            && stored.is_loaded
        {
            self.loaded.insert(stored.id.clone(), stored.producer);
        }
        let StateChange::ProducerFailed { client, producer, code, ending } = *change else {
            return;
        };
        let kafka = &cx.state.kafka;
        let client = kafka.client(client);
        let id = client.transactional_id.as_ref().expect("it has transactions");
        let Some(stored) = kafka.transactions.ids.get(id) else { return };
        let is_later =
            |other: &ProducerIdAndEpoch| other.id == producer.id && other.epoch > producer.epoch;
        let is_fenced = stored.producer != Some(producer)
            || self.loaded.get(id).is_some_and(is_later)
            || self.fenced_at.get(id).is_some_and(|at| *at >= client.started_at);
        let has_other_outcome = match stored.state {
            TransactionState::Ongoing => false,
            TransactionState::Empty => true,
            TransactionState::Prepare(result) | TransactionState::Complete(result) => {
                ending != Some(result)
            }
        };
        let has_reason = is_fenced
            || code == ErrorCode::INVALID_TXN_STATE && has_other_outcome
            || has_replaced_coordinator(kafka);
        if !has_reason {
            let message =
                format!("{} gets {code}, although it is the producer of {id}", client.name);
            fail_unless_data_was_lost(message, &[], cx);
        }
    }
}

fn has_replaced_coordinator(kafka: &KafkaState) -> bool {
    let mut logs = kafka.active_partitions().filter(|(_, it)| *it.name.topic == *TRANSACTION_STATE);
    logs.any(|(_, partition)| {
        let leaders = partition.replicas.iter().filter(|it| it.role == ReplicaRole::Leading);
        leaders.count() > usize::from(partition.confirmed_leader.is_some())
    })
}
