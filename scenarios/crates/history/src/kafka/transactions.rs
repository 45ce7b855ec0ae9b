//! Transactions from three sides: what producers ask for and are told, what coordinators store, and
//! which markers follow the batches in the logs. Also the input that pipelines have processed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use broker::event::{BrokerEvent, TransactionState};
use kafka_client::event::KafkaClientEvent;
use kafka_wire::id::{LeaderEpoch, Offset, ProducerIdAndEpoch, TransactionResult};
use machine::{Duration, Instant, SortedMap};

use super::batches::Batches;
use super::partition::ObservedPartition;
use super::{
    BrokerKey, ClientKey, KafkaState, PartitionKey, ReplicaKey, StateChange, StoredTransaction,
};

/// A batch: its partition, base offset and checksum. Two leaders may use the same offset.
pub type BatchKey = (PartitionKey, Offset, u32);

/// A record that a pipeline has read, and the topic to which it has written the result.
type ProcessedRecord = (PartitionKey, Offset, Arc<str>);

#[derive(Clone, Debug, Default)]
pub struct ObservedTransactions {
    pub ids: SortedMap<Arc<str>, ObservedTransactionalId>,
    /// By transactional id: the partitions of its latest transaction.
    pub(super) partitions: SortedMap<Arc<str>, Vec<PartitionKey>>,
    /// By transactional id: the highest producer that was ever stored, and when the one before it
    /// and it were first stored.
    highest: SortedMap<Arc<str>, (ProducerIdAndEpoch, [Instant; 2])>,
    /// Of all producers.
    pub transactions: Vec<ObservedTransaction>,
    producers: SortedMap<ClientKey, ObservedProducer>,
    /// The producer id of each transactional batch; `None` for a marker.
    batches: BTreeMap<BatchKey, Option<i64>>,
    /// By producer id.
    markers: BTreeMap<(i64, BatchKey), TransactionResult>,
    /// By producer id: the markers with their epochs. A log may have lost the latest ones.
    fences: SortedMap<(i64, PartitionKey), BTreeSet<(i16, BatchKey)>>,
    /// Acknowledged batches that wait for a marker, with the indices of their transactions.
    unmarked: SortedMap<(i64, PartitionKey), Vec<(BatchKey, usize)>>,
    /// The input whose output is acknowledged and, with transactions, committed.
    processed: BTreeSet<ProcessedRecord>,
}

/// A transactional id, as its latest coordinator knows it.
#[derive(Clone, Copy, Debug)]
pub struct ObservedTransactionalId {
    /// The latest producer that is committed in `__transaction_state`.
    pub producer: Option<ProducerIdAndEpoch>,
    pub coordinator_epoch: LeaderEpoch,
    pub state: TransactionState,
    pub changed_at: Instant,
    /// When its transaction began, or earlier if a coordinator has loaded that.
    pub began_at: Instant,
    pub timeout: Duration,
}

#[derive(Clone, Debug)]
pub struct ObservedTransaction {
    pub client: ClientKey,
    /// What the application has asked for last, and whether that call has returned.
    pub requested: Option<TransactionResult>,
    pub is_confirmed: bool,
    /// The later producer with its id that was stored before that call.
    pub fenced_by: Option<ProducerIdAndEpoch>,
    /// One of its batches that a marker has committed, and one that a marker has aborted.
    pub committed: Option<BatchKey>,
    pub aborted: Option<BatchKey>,
    input: Vec<ProcessedRecord>,
}

#[derive(Clone, Debug, Default)]
struct ObservedProducer {
    /// Its transactional id, and the index of its current transaction.
    session: Option<(Arc<str>, ProducerIdAndEpoch, usize)>,
    /// The input of unacknowledged output, by the partition and the number of that.
    input: SortedMap<(PartitionKey, u64), ProcessedRecord>,
    reprocessed: u64,
}

/// What a batch is for a `read_committed` consumer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BatchOutcome {
    /// Also without a transaction.
    Committed,
    Aborted,
    Open,
    Marker,
}

impl ObservedTransactions {
    /// The first marker of its producer decides about a batch: in the committed records, or else in
    /// the log of any replica.
    pub fn outcome(&self, batch: BatchKey, partition: &ObservedPartition) -> BatchOutcome {
        let producer = match self.batches.get(&batch) {
            None => return BatchOutcome::Committed,
            Some(None) => return BatchOutcome::Marker,
            Some(Some(producer)) => *producer,
        };
        let has = |log: &Batches, (_, base, crc): BatchKey| {
            log.containing(base).is_some_and(|it| it.crc == crc)
        };
        let logs = [&partition.committed]
            .into_iter()
            .chain(partition.replicas.iter().map(|replica| &replica.log));
        let later =
            self.markers.range((producer, batch)..(producer, (batch.0, Offset(i64::MAX), 0)));
        let marker = logs
            .filter(|log| has(log, batch))
            .find_map(|log| later.clone().find(|((_, marker), _)| has(log, *marker)));
        match marker {
            Some((_, TransactionResult::Commit)) => BatchOutcome::Committed,
            Some((_, TransactionResult::Abort)) => BatchOutcome::Aborted,
            None => BatchOutcome::Open,
        }
    }

    /// The offset of the first marker that any replica has had for a transactional batch.
    pub fn marker_after(&self, batch: BatchKey) -> Option<Offset> {
        let producer = (*self.batches.get(&batch)?)?;
        let mut later =
            self.markers.range((producer, batch)..(producer, (batch.0, Offset(i64::MAX), 0)));
        later.next().map(|((_, (_, offset, _)), _)| *offset)
    }

    /// The index of the transaction to which a producer sends.
    pub fn current(&self, producer: ProducerIdAndEpoch) -> Option<usize> {
        let mut sessions = self.producers.values().filter_map(|it| it.session.as_ref());
        sessions.find(|(_, of, _)| *of == producer).map(|(.., index)| *index)
    }

    /// The producers whose transactions are open in this log, each with its first offset.
    pub fn open_in(&self, partition: PartitionKey, log: &Batches) -> SortedMap<i64, Offset> {
        let has = |base, crc| log.containing(base).is_some_and(|it| it.crc == crc);
        let mut open = SortedMap::new();
        for (&(of, base, crc), producer) in &self.batches {
            let Some(producer) = *producer else { continue };
            if of != partition || !has(base, crc) {
                continue;
            }
            let key = |offset| (producer, (partition, offset, 0));
            let mut markers = self.markers.range(key(base)..key(Offset(i64::MAX)));
            if !markers.any(|((_, (_, at, crc)), _)| has(*at, *crc)) {
                open.entry(producer).or_insert(base);
            }
        }
        open
    }

    /// The lowest offset from `from` on at which any leader has appended a marker of a producer.
    pub fn next_marker(
        &self,
        producer: i64,
        partition: PartitionKey,
        from: Offset,
    ) -> Option<Offset> {
        let key = |offset| (producer, (partition, offset, 0));
        self.markers.range(key(from)..key(Offset(i64::MAX))).next().map(|((_, at), _)| at.1)
    }

    /// The offset of a marker in this log that has a later epoch than the producer.
    pub fn fencing_marker(
        &self,
        producer: ProducerIdAndEpoch,
        partition: PartitionKey,
        log: &Batches,
    ) -> Option<Offset> {
        let markers = self.fences.get(&(producer.id, partition))?.iter().rev();
        let mut later = markers.take_while(|(epoch, _)| *epoch > producer.epoch);
        later.find_map(|&(_, (_, base, crc))| (log.containing(base)?.crc == crc).then_some(base))
    }

    /// No earlier loss of the id's state matters any more: since then, two producer epochs were
    /// stored that are higher than all before them.
    pub fn rewritten_at(&self, id: &str) -> Instant {
        self.highest.get(id).map_or(Instant::ZERO, |(_, [before_last, _])| *before_last)
    }

    /// The number of records for which a pipeline has written output although there was some.
    pub fn reprocessed(&self, client: ClientKey) -> u64 {
        self.producers.get(&client).map_or(0, |producer| producer.reprocessed)
    }

    /// Returns the indices of the transactions that a marker ends.
    pub(super) fn appended(
        &mut self,
        batch: BatchKey,
        ProducerIdAndEpoch { id: producer, epoch }: ProducerIdAndEpoch,
        marker: Option<TransactionResult>,
        partition: &ObservedPartition,
    ) -> Vec<usize> {
        self.batches.insert(batch, marker.is_none().then_some(producer));
        let Some(result) = marker else { return Vec::new() };
        self.markers.insert((producer, batch), result);
        let key = (producer, batch.0);
        let mut ended = Vec::new();
        self.fences.entry(key).or_default().insert((epoch, batch));
        for (batch, index) in self.unmarked.remove(&key).unwrap_or_default() {
            match self.outcome(batch, partition) {
                BatchOutcome::Committed => {
                    let transaction = &mut self.transactions[index];
                    transaction.committed = Some(batch);
                    let client = transaction.client;
                    let input = std::mem::take(&mut transaction.input);
                    self.output_published(client, input);
                }
                BatchOutcome::Aborted => self.transactions[index].aborted = Some(batch),
                _ => self.unmarked.entry(key).or_default().push((batch, index)),
            }
            ended.push(index);
        }
        ended.dedup();
        ended
    }

    /// Returns the producer that was stored before, unless the coordinator was replaced.
    pub(super) fn state_changed(
        &mut self,
        id: &Arc<str>,
        now: ObservedTransactionalId,
    ) -> Option<ProducerIdAndEpoch> {
        if let Some(producer) = now.producer {
            let first = (producer, [now.changed_at; 2]);
            let (highest, times) = self.highest.entry(id.clone()).or_insert(first);
            if (producer.id, producer.epoch) > (highest.id, highest.epoch) {
                *highest = producer;
                *times = [times[1], now.changed_at];
            }
        }
        let known = self.ids.entry(id.clone()).or_insert(now);
        let was = (known.coordinator_epoch <= now.coordinator_epoch).then_some(known.producer)?;
        let is_open =
            matches!(known.state, TransactionState::Ongoing | TransactionState::Prepare(_));
        let began_at = if is_open { known.began_at.min(now.began_at) } else { now.began_at };
        *known = ObservedTransactionalId { producer: now.producer.or(was), began_at, ..now };
        was
    }

    /// What this client sends from now on belongs to a new transaction.
    pub(super) fn begin(&mut self, client: ClientKey, id: Arc<str>, producer: ProducerIdAndEpoch) {
        self.producers.entry(client).or_default().session =
            Some((id, producer, self.transactions.len()));
        self.transactions.push(ObservedTransaction {
            client,
            requested: None,
            is_confirmed: false,
            fenced_by: None,
            committed: None,
            aborted: None,
            input: Vec::new(),
        });
    }

    pub(super) fn ending(&mut self, client: ClientKey, result: TransactionResult) {
        let Some((id, own, index)) = self.producers.get(&client).and_then(|it| it.session.as_ref())
        else {
            return;
        };
        let stored = self.ids.get(id).and_then(|known| known.producer);
        let is_later = |stored: &ProducerIdAndEpoch| {
            // With version 2, an id that has used all epochs stays until its markers are written.
            let is_exhausted = stored.epoch == i16::MAX && own.epoch == 0;
            if stored.id == own.id { stored.epoch > own.epoch } else { !is_exhausted }
        };
        self.transactions[*index].requested = Some(result);
        self.transactions[*index].fenced_by = stored.filter(is_later);
    }

    /// Returns the index of the transaction. `next` is the producer from now on, if it changes.
    pub(super) fn ended(
        &mut self,
        client: ClientKey,
        next: Option<ProducerIdAndEpoch>,
    ) -> Option<usize> {
        let (id, producer, index) = self.producers.get_mut(&client)?.session.take()?;
        self.transactions[index].is_confirmed = true;
        self.begin(client, id, next.unwrap_or(producer));
        Some(index)
    }

    pub(super) fn process_exited(&mut self, client: ClientKey) {
        if let Some(producer) = self.producers.get_mut(&client) {
            producer.input.clear();
        }
    }

    pub(super) fn record_processed(
        &mut self,
        client: ClientKey,
        output: (PartitionKey, u64),
        input: ProcessedRecord,
    ) {
        self.producers.entry(client).or_default().input.insert(output, input);
    }

    pub(super) fn batch_acked(
        &mut self,
        client: ClientKey,
        batch: BatchKey,
        number: u64,
        records: u32,
    ) {
        let Some(producer) = self.producers.get_mut(&client) else { return };
        let outputs = producer.input.range((batch.0, number)..=(batch.0, u64::MAX));
        let outputs: Vec<_> = outputs.take(records as usize).map(|(output, _)| *output).collect();
        let input: Vec<_> = outputs.iter().filter_map(|it| producer.input.remove(it)).collect();
        let Some((_, producer, index)) = producer.session else {
            return self.output_published(client, input);
        };
        self.transactions[index].input.extend(input);
        self.unmarked.entry((producer.id, batch.0)).or_default().push((batch, index));
    }

    fn output_published(&mut self, client: ClientKey, input: Vec<ProcessedRecord>) {
        let producer = self.producers.entry(client).or_default();
        for record in input {
            producer.reprocessed += u64::from(!self.processed.insert(record));
        }
    }
}

impl KafkaState {
    /// Transactional appends, and the events of transaction coordinators.
    pub(super) fn on_broker_transaction_event(&mut self, by: BrokerKey, event: &BrokerEvent) {
        let now = self.now;
        match event {
            BrokerEvent::TransactionalAppend { partition, base, crc, producer, marker } => {
                let key = self.key_or_insert(partition);
                let batch = (key, *base, *crc);
                let partition = &self.partitions[key.index()];
                let at = ReplicaKey { broker: by, partition: key };
                self.changes.push(StateChange::TransactionalAppend { at, producer: *producer });
                let ended = self.transactions.appended(batch, *producer, *marker, partition);
                self.changes.extend(ended.into_iter().map(StateChange::TransactionEnded));
            }
            BrokerEvent::TransactionStateChanged {
                transactional_id: id,
                producer,
                state,
                partitions,
                timeout_ms,
                coordinator_epoch,
                is_loaded,
            } => {
                let known = ObservedTransactionalId {
                    producer: (!is_loaded).then_some(*producer),
                    coordinator_epoch: *coordinator_epoch,
                    state: *state,
                    changed_at: now,
                    began_at: if *is_loaded { Instant::ZERO } else { now },
                    timeout: machine::Duration::from_millis(timeout_ms.unsigned_abs().into()),
                };
                let stored = StoredTransaction {
                    by,
                    id: id.clone(),
                    producer: *producer,
                    state: *state,
                    partitions: partitions.iter().map(|it| self.look_up_or_insert(it)).collect(),
                    timeout: known.timeout,
                    coordinator_epoch: *coordinator_epoch,
                    is_loaded: *is_loaded,
                };
                let latest = self.transactions.ids.get(id).map(|latest| latest.coordinator_epoch);
                if latest <= Some(*coordinator_epoch) {
                    self.transactions.partitions.insert(id.clone(), stored.partitions.clone());
                }
                self.changes.push(StateChange::TransactionStored(Box::new(stored)));
                if let Some(was) = self.transactions.state_changed(id, known)
                    && was != *producer
                {
                    self.changes.push(StateChange::ProducerReplaced {
                        id: id.clone(),
                        was,
                        now: *producer,
                    });
                }
            }
            BrokerEvent::ProducerIdGenerated(id) => {
                self.changes.push(StateChange::ProducerIdGenerated { by, id: *id });
            }
            BrokerEvent::ProducerFenced { transactional_id, epoch, has_timed_out } => {
                let id = transactional_id.clone();
                let epoch = *epoch;
                let has_timed_out = *has_timed_out;
                self.changes.push(StateChange::ProducerFenced { by, id, epoch, has_timed_out });
            }
            BrokerEvent::TransactionalIdExpired { transactional_id } => {
                self.transactions.ids.remove(transactional_id);
            }
            _ => unreachable!("not a transaction event"),
        }
    }

    pub(super) fn on_client_transaction_event(
        &mut self,
        client: ClientKey,
        event: &KafkaClientEvent,
    ) {
        let now = self.moment();
        let index = usize::from(client.0);
        match event {
            KafkaClientEvent::Processed { source, offset, to, number } => {
                let input = (self.key_or_insert(source), *offset, to.topic.clone());
                let output = (self.key_or_insert(to), *number);
                self.transactions.record_processed(client, output, input);
            }
            KafkaClientEvent::TransactionsInitialized { transactional_id, producer } => {
                self.transactions.begin(client, transactional_id.clone(), *producer);
            }
            KafkaClientEvent::TransactionEnding { result } => {
                self.clients[index].call_began(now.at);
                self.transactions.ending(client, *result);
            }
            KafkaClientEvent::TransactionEnded { result, next } => {
                self.clients[index].transaction_ended(*result, now);
                self.changes.extend(
                    self.transactions.ended(client, *next).map(StateChange::TransactionEnded),
                );
            }
            KafkaClientEvent::TransactionsFailed { producer, code, ending } => {
                let producer = *producer;
                let code = *code;
                let ending = *ending;
                self.changes.push(StateChange::ProducerFailed { client, producer, code, ending });
            }
            _ => unreachable!("not a transaction event"),
        }
    }
}
