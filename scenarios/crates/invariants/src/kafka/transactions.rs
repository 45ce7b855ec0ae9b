//! Guarantees of transactions (KIP-98). They rest on the logs, so each violation names the records
//! and the coordinator state that it depends on.

use std::sync::Arc;

use broker::event::TransactionState;
use broker::topic_names::TRANSACTION_STATE;
use history::kafka::{
    BatchKey, BatchOutcome, BrokerKey, KafkaState, ObservedKafkaClient, PartitionKey, ReplicaRole,
    StateChange, StoredTransaction,
};
use kafka_wire::error::ErrorCode;
use kafka_wire::id::TransactionResult::Commit;
use kafka_wire::id::{Offset, ProducerIdAndEpoch};
use locales::{message, phrase};
use machine::{Duration, Instant, SortedMap, SortedSet};
use scenario::expect::LossCause;
use world::NodeId;

use crate::anomaly::Anomaly;
use crate::check::{Check, CheckContext, declare_check};
use crate::detection::{Detection, Subject, WrongAge, clocks_of};
use crate::skip::SkipReason;

/// What the coordinator of a client has stored of it.
fn state_of(client: &ObservedKafkaClient, kafka: &KafkaState) -> Option<Subject> {
    Subject::transactional_id(client.transactional_id.as_ref()?, kafka)
}

/// The brokers that have been the coordinator of an id.
fn coordinators(id: &str, kafka: &KafkaState) -> Vec<NodeId> {
    clocks_of(kafka.transaction_state_partition(id), kafka)
}

/// Whether the coordinator of an id can complete its transaction: every partition that it needs has
/// an available leader and enough in-sync replicas, and the coordinator reaches these leaders.
fn can_write_markers(id: &str, cx: &CheckContext<'_>) -> bool {
    let kafka = &cx.state.kafka;
    let Some(own) = kafka.transaction_state_partition(id) else { return false };
    let Some(coordinator) = kafka.partition(own).confirmed_leader else { return false };
    let from = kafka.broker(coordinator).node;
    // One request carries the markers of all transactions that a coordinator has for a broker.
    let shares_coordinator = |other: &str| {
        let stored = kafka.transaction_state_partition(other);
        stored.is_some_and(|key| kafka.partition(key).confirmed_leader == Some(coordinator))
    };
    let ids = kafka.transactions.ids.keys().filter(|other| shares_coordinator(other));
    let needed = ids.flat_map(|id| kafka.partitions_of_transaction(id));
    needed.map(|key| kafka.partition(key)).all(|partition| {
        let is_stable = |member: &BrokerKey| {
            cx.stability.replica_stable_for(*member, partition, cx.state).is_some()
        };
        let leader = partition.confirmed_leader.map(|leader| kafka.broker(leader).node);
        !kafka.topic_exists(&partition.name.topic)
            || leader.is_some_and(|to| to == from || cx.world.has_healthy_connection(from, to))
                && partition.isr.iter().all(is_stable)
                && partition.isr.len() >= kafka.effective_min_isr(partition)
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
        exemptions: [CorruptDisk, LostRecords],
        suspended_by: [LostMetadata],
    }
}

#[derive(Default)]
pub struct ReadCommitted;

impl Check for ReadCommitted {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let StateChange::Filtered { client, batch, is_dropped } = *change else { return };
        let kafka = &cx.state.kafka;
        let partition = kafka.partition(batch.0);
        cx.mark_evaluated_if(
            kafka.client(client).reads_committed && !kafka.transactions.ids.is_empty(),
        );
        let outcome = kafka.transactions.outcome(batch, partition);
        let (what, skip) = match (outcome, is_dropped) {
            (BatchOutcome::Open, _) => {
                let is_of_deleted_topic = !partition.is_of_this_topic(batch.1, batch.2);
                (
                    phrase!("transaction-is-open", "whose transaction is open"),
                    Some((is_of_deleted_topic, SkipReason::DeletedTopic)),
                )
            }
            (BatchOutcome::Aborted, false) => {
                (phrase!("transaction-was-aborted", "whose transaction was aborted"), None)
            }
            (BatchOutcome::Marker, false) => {
                (phrase!("batch-is-marker", "which is a marker"), None)
            }
            (BatchOutcome::Committed, true) => {
                let is_cleaned = batch.1 < partition.cleaned_before;
                (
                    phrase!("batch-is-committed", "which is committed"),
                    Some((is_cleaned, SkipReason::RemovedRecords)),
                )
            }
            _ => return,
        };
        if cx.skips(&partition.name, skip.as_slice()) {
            return;
        }
        let who = &kafka.client(client).name;
        let does = if is_dropped {
            phrase!("verb-drops", "drops")
        } else {
            phrase!("verb-consumes", "consumes")
        };
        let message = message!(
            "isolation-violated",
            "{who} {@does} {batch}, {@what}",
            batch = describe(batch, kafka)
        );
        let marker = kafka.transactions.marker_after(batch);
        let anomaly = marker.map(|offset| Anomaly::MarkerIgnored(partition.name.clone(), offset));
        let records = Subject::records_from(batch.0, batch.1);
        cx.report(Detection::new(message).with(anomaly).about([records]));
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
        exemptions: [CorruptDisk, LostRecords],
        suspended_by: [LostMetadata],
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
        cx.mark_evaluated();
        let at = |batch| describe(batch, kafka);
        let message = match (known.committed, known.aborted) {
            (Some(one), Some(other)) => {
                message!(
                    "transaction-not-atomic",
                    "a transaction of {who} commits {one} and aborts {other}",
                    one = at(one),
                    other = at(other)
                )
            }
            (Some(batch), _) if known.requested != Some(Commit) => {
                message!(
                    "unrequested-commit",
                    "{batch} is committed, but {who} has not requested a commit",
                    batch = at(batch)
                )
            }
            (_, Some(batch)) if known.requested == Some(Commit) && known.is_confirmed => {
                message!(
                    "acknowledged-commit-aborted",
                    "{batch} is aborted, but the commit of {who} succeeded",
                    batch = at(batch)
                )
            }
            _ => return,
        };
        if self.reported.insert(index) {
            let batches = known.committed.into_iter().chain(known.aborted);
            // Records of a deleted topic have no outcome, and share their offsets with others.
            let is_deleted = |(key, base, crc)| !kafka.partition(key).is_of_this_topic(base, crc);
            if !cx.skips(who, &[(batches.clone().any(is_deleted), SkipReason::DeletedTopic)]) {
                let records = batches.map(|(key, base, _)| Subject::records_from(key, base));
                let state = state_of(kafka.client(known.client), kafka);
                let detection = Detection::new(message).about(records.chain(state));
                cx.report(detection.with(Anomaly::TransactionSplit(index)));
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
        exemptions: [ClockMoved, CorruptDisk, LostRecords],
        suspended_by: [LostMetadata],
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
            let partition = kafka.partition(at.partition);
            // An old release forgets a producer with its last record, whatever markers follow.
            let kept_from =
                if kafka.limits.forgets_deleted_producers { Offset::ZERO } else { marker };
            let is_removed = replica.log_start > kept_from || partition.cleaned_before > marker;
            let reasons = [
                (is_removed, SkipReason::RemovedRecords),
                (until_expiry == Duration::ZERO, SkipReason::ExpiredProducer),
            ];
            if !cx.skips(&partition.name, &reasons) {
                let who = kafka.describe_replica(at);
                let message = message!(
                    "fenced-producer-writes",
                    "{who} accepts {producer}, which is fenced at offset {marker}"
                );
                let detection =
                    Detection::new(message).about([Subject::records_from(at.partition, marker)]);
                let logs = Subject::all_transactional_ids(kafka).filter_map(|log| log.partition());
                let clocks = clocks_of(logs.chain([at.partition]), kafka);
                cx.report(detection.off_by(until_expiry, clocks, Instant::ZERO));
            }
        }
        let StateChange::TransactionEnded(index) = *change else { return };
        let known = &cx.state.kafka.transactions.transactions[index];
        cx.mark_evaluated_if(known.fenced_by.is_some());
        if let (Some(later), Some(Commit), true) =
            (known.fenced_by, known.requested, known.is_confirmed)
        {
            let client = kafka.client(known.client);
            let message = message!(
                "fenced-producer-commits",
                "{producer} commits, although it is fenced by {later}",
                producer = client.name
            );
            cx.report(Detection::new(message).about(state_of(client, kafka)));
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
        exemptions: [CorruptDisk, LostRecords],
        suspended_by: [LostMetadata],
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
                cx.fail(message!(
                    "transaction-states-lost",
                    "broker {who} lacks {records} transaction states that were in effect"
                ));
            }
        }
        let StateChange::ProducerReplaced { id, was, now } = change else { return };
        cx.mark_evaluated();
        let is_later =
            if was.id == now.id { now.epoch > was.epoch } else { was.epoch >= i16::MAX - 1 };
        if !is_later {
            cx.fail(message!(
                "producer-epoch-decreased",
                "the coordinator of {id} has {now}, after {was}"
            ));
        }
    }
}

declare_check! {
    /// An open one blocks all `read_committed` consumers of its partitions. To break it: let
    /// transactions never time out.
    ///
    /// The limit, while the partitions that it needs have enough healthy in-sync replicas:
    /// the timeout of the transaction, the interval in which that is checked, a failover, and one
    /// request timeout between brokers.
    TransactionCompletion {
        name: "transaction-ends-in-time",
        rule: "A transaction is completed in time, also if its producer is dead.",
        subscription: Ticks,
        exemptions: [ClockMoved, CorruptDisk, LostRecords],
        suspended_by: [Disturbed, LostMetadata],
    }
}

#[derive(Default)]
pub struct TransactionCompletion;

impl Check for TransactionCompletion {
    fn on_tick(&mut self, cx: &mut CheckContext<'_>) {
        let state = cx.state;
        let kafka = &cx.state.kafka;
        for (index, (id, known)) in kafka.transactions.ids.iter().enumerate() {
            let is_expired =
                matches!(known.state, TransactionState::Ongoing | TransactionState::Prepare(_))
                    && state.now > known.changed_at + known.timeout;
            if !is_expired {
                continue;
            }
            let condition = (index, 0);
            if !can_write_markers(id, cx) {
                cx.pause(condition, id);
                continue;
            }
            let limit = kafka.limits.transaction_abort_interval
                + kafka.limits.socket_timeout
                + kafka.limits.max_failover_time();
            let late = cx.timers().held_for(condition, state.now).saturating_sub(limit);
            if cx.has_exceeded(condition, id, limit, late > Duration::ZERO) {
                let message = message!(
                    "transaction-hangs",
                    "the transaction of {id} is still open {limit} after its timeout"
                );
                let detection = Detection::new(message)
                    .with(known.producer.map(|producer| Anomaly::TransactionOpen(producer.id)))
                    .about(Subject::transactional_id(id, kafka))
                    .off_by(late, coordinators(id, kafka), known.began_at)
                    .with_age(WrongAge::TooLow);
                if !cx.report(detection) {
                    cx.timers().rearm(condition);
                }
            }
        }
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
        suspended_by: [LostMetadata],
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
        cx.mark_evaluated_if(!self.generated_by.is_empty());
        if let Some(first) = self.generated_by.insert(id, by) {
            let who = &kafka.broker(by).name;
            let first = &kafka.broker(first).name;
            cx.fail(message!(
                "producer-id-reused",
                "{who} allocates the producer id {id}, as {first} did before"
            ));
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
        exemptions: [CorruptDisk, LostRecords],
        suspended_by: [LostMetadata],
    }
}

#[derive(Default)]
pub struct MarkersBeforeCompletion {
    /// By producer id.
    added_at: SortedMap<(i64, PartitionKey), AddedPartition>,
}

/// A partition at the time when it was added to a transaction.
struct AddedPartition {
    at: Instant,
    committed_end: Offset,
    /// How often its topic had been deleted; `None` if it did not exist.
    deletions: Option<u32>,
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
                    let partition = kafka.partition(*key);
                    let deletions = partition.state.as_ref().map(|_| partition.deletions);
                    let committed_end = partition.committed.end();
                    let added = AddedPartition { at: cx.state.now, committed_end, deletions };
                    self.added_at.entry((producer, *key)).or_insert(added);
                }
            }
            TransactionState::Empty | TransactionState::Complete(_) => {
                for ((_, key), added) in self.added_at.extract_if(|(of, _), _| *of == producer) {
                    let partition = kafka.partition(key);
                    cx.mark_evaluated();
                    let marker = kafka.transactions.next_marker(producer, key, added.committed_end);
                    let is_deleted = added.deletions != Some(partition.deletions)
                        || kafka.topics_to_be_deleted.contains(&partition.name.topic);
                    if marker.is_none_or(|at| at >= partition.max_high_watermark)
                        && !cx.skips(&partition.name, &[(is_deleted, SkipReason::DeletedTopic)])
                    {
                        let who = &kafka.broker(stored.by).name;
                        let name = &partition.name;
                        let message = message!(
                            "marker-missing",
                            "{who} completes the transaction of {id}, which is still \
                                     open in {name}"
                        );
                        let detection = Detection::new(message)
                            .about([Subject::Log { partition: key, since: added.at }]);
                        cx.report(detection.about(Subject::transactional_id(id, kafka)));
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
        cx.mark_evaluated();
        let timeout = stored.timeout;
        let age = cx.state.now.duration_since(*idle_at);
        if *epoch <= stored.producer.epoch {
            cx.fail(message!(
                "abort-without-fencing",
                "{who} aborts the transaction of {id} without fencing its producer"
            ));
        } else if *has_timed_out && age < timeout {
            let kafka = &cx.state.kafka;
            let is_own = *idle_at > Instant::ZERO;
            let clocks =
                if is_own { vec![kafka.broker(*by).node] } else { coordinators(id, kafka) };
            let message = message!(
                "aborted-early",
                "{who} aborts the transaction of {id} within {age}, but its timeout is \
                         {timeout}"
            );
            cx.report(Detection::new(message).off_by(
                timeout.saturating_sub(age),
                clocks,
                *idle_at,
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
        exemptions: [CorruptDisk, LostRecords],
        suspended_by: [LostMetadata],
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
        cx.mark_evaluated();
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
        let has_reason = is_fenced || code == ErrorCode::INVALID_TXN_STATE && has_other_outcome;
        let reasons = [(has_replaced_coordinator(id, kafka), SkipReason::ReplacedCoordinator)];
        if !has_reason && !cx.skips(id, &reasons) {
            let message = message!(
                "current-producer-fenced",
                "{producer} gets {code}, although it is the current producer of {id}",
                producer = client.name
            );
            let detection = Detection::new(message).about(state_of(client, kafka));
            cx.report(detection.with(Anomaly::ProducerFailed(client.node)));
        }
    }
}

fn has_replaced_coordinator(id: &str, kafka: &KafkaState) -> bool {
    kafka.transaction_state_partition(id).is_some_and(|key| {
        let partition = kafka.partition(key);
        let leaders = partition.replicas.iter().filter(|it| it.role == ReplicaRole::Leading);
        leaders.count() > usize::from(partition.confirmed_leader.is_some())
    })
}
