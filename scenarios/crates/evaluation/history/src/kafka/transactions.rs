//! Tracks transactions from three sides: producer requests and responses, coordinator state, and
//! the markers that follow batches in the logs. Also tracks the input that
//! consume-transform-produce clients (pipelines) have processed.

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

/// Identifies a batch by partition, base offset and checksum, since two leaders may use the same
/// offset.
pub type BatchKey = (PartitionKey, Offset, u32);

/// An input record of a consume-transform-produce client, and the topic to which the client wrote
/// the result.
type ProcessedRecord = (PartitionKey, Offset, Arc<str>);

#[derive(Clone, Debug, Default)]
pub struct ObservedTransactions {
    pub ids: SortedMap<Arc<str>, ObservedTransactionalId>,
    /// The partitions in the latest transaction of each transactional id.
    pub(super) partitions: SortedMap<Arc<str>, Vec<PartitionKey>>,
    /// For each transactional id, the highest producer id and epoch ever stored, and the times at
    /// which the previous highest and the current highest were first stored.
    highest: SortedMap<Arc<str>, (ProducerIdAndEpoch, [Instant; 2])>,
    /// The transactions of all producers.
    pub transactions: Vec<ObservedTransaction>,
    producers: SortedMap<ClientKey, ObservedProducer>,
    /// The producer id of each transactional batch; `None` for a marker.
    batches: BTreeMap<BatchKey, Option<i64>>,
    /// The transaction markers, keyed by producer id and batch.
    markers: BTreeMap<(i64, BatchKey), TransactionResult>,
    /// The markers and their epochs, keyed by producer id and partition. A log may have lost the
    /// latest markers.
    fences: SortedMap<(i64, PartitionKey), BTreeSet<(i16, BatchKey)>>,
    /// Acknowledged batches that are waiting for a marker, with the indices of their transactions.
    unmarked: SortedMap<(i64, PartitionKey), Vec<(BatchKey, usize)>>,
    /// The input records whose output has been acknowledged and, if transactional, committed.
    processed: BTreeSet<ProcessedRecord>,
}

/// The state of a transactional id according to its latest coordinator.
#[derive(Clone, Copy, Debug)]
pub struct ObservedTransactionalId {
    /// The latest producer id and epoch committed to `__transaction_state`.
    pub producer: Option<ProducerIdAndEpoch>,
    pub coordinator_epoch: LeaderEpoch,
    pub state: TransactionState,
    pub changed_at: Instant,
    /// When the transaction started, or an earlier time if a coordinator loaded the transaction.
    pub began_at: Instant,
    pub timeout: Duration,
}

#[derive(Clone, Debug)]
pub struct ObservedTransaction {
    pub client: ClientKey,
    /// The outcome that the application last requested, and whether that call has returned.
    pub requested: Option<TransactionResult>,
    pub is_confirmed: bool,
    /// A newer producer with the same transactional id, if one was stored before the application
    /// asked to end the transaction.
    pub fenced_by: Option<ProducerIdAndEpoch>,
    /// One of the transaction's batches that a marker committed, and one that a marker aborted.
    pub committed: Option<BatchKey>,
    pub aborted: Option<BatchKey>,
    input: Vec<ProcessedRecord>,
}

#[derive(Clone, Debug, Default)]
struct ObservedProducer {
    /// The transactional id, the producer id and epoch, and the index of the current transaction.
    session: Option<(Arc<str>, ProducerIdAndEpoch, usize)>,
    /// The input record for each unacknowledged output, keyed by the output's partition and number.
    input: SortedMap<(PartitionKey, u64), ProcessedRecord>,
    reprocessed: u64,
}

/// The status of a batch as seen by a `read_committed` consumer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BatchOutcome {
    /// The batch is committed or is not transactional.
    Committed,
    Aborted,
    Open,
    Marker,
}

impl ObservedTransactions {
    /// A batch's outcome is decided by its producer's next marker, looked up in the committed
    /// records or, failing that, in any replica's log.
    pub fn outcome(&self, batch: BatchKey, partition: &ObservedPartition) -> BatchOutcome {
        let producer = match self.batches.get(&batch) {
            None => return BatchOutcome::Committed,
            Some(None) => return BatchOutcome::Marker,
            Some(Some(producer)) => *producer,
        };
        let has = |log: &Batches, (_, base, crc): BatchKey| {
            log.containing(base).is_some_and(|batch| batch.crc == crc)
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

    /// The offset of the first marker that followed a transactional batch on any replica.
    pub fn marker_after(&self, batch: BatchKey) -> Option<Offset> {
        let producer = (*self.batches.get(&batch)?)?;
        let mut later =
            self.markers.range((producer, batch)..(producer, (batch.0, Offset(i64::MAX), 0)));
        later.next().map(|((_, (_, offset, _)), _)| *offset)
    }

    /// The index of a producer's current transaction.
    pub fn current(&self, producer: ProducerIdAndEpoch) -> Option<usize> {
        let mut sessions = self.producers.values().filter_map(|observed| observed.session.as_ref());
        sessions.find(|(_, of, _)| *of == producer).map(|(.., index)| *index)
    }

    /// The producers with open transactions in this log, each with the transaction's first offset.
    pub fn open_in(&self, partition: PartitionKey, log: &Batches) -> SortedMap<i64, Offset> {
        let has = |base, crc| log.containing(base).is_some_and(|batch| batch.crc == crc);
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

    /// The lowest offset at or after `from` at which any leader appended a marker for `producer`.
    pub fn next_marker(
        &self,
        producer: i64,
        partition: PartitionKey,
        from: Offset,
    ) -> Option<Offset> {
        let key = |offset| (producer, (partition, offset, 0));
        self.markers.range(key(from)..key(Offset(i64::MAX))).next().map(|((_, at), _)| at.1)
    }

    /// The offset of a marker in this log with a later epoch than `producer`.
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

    /// When the previous highest producer epoch was first stored. A higher one has been stored
    /// since. Any earlier loss of the transactional id's state no longer matters.
    pub fn rewritten_at(&self, id: &str) -> Instant {
        self.highest.get(id).map_or(Instant::ZERO, |(_, [before_last, _])| *before_last)
    }

    /// The number of input records for which a consume-transform-produce client wrote duplicate
    /// output.
    pub fn reprocessed(&self, client: ClientKey) -> u64 {
        self.producers.get(&client).map_or(0, |producer| producer.reprocessed)
    }

    /// Records a transactional append. For a marker, returns the indices of the transactions that
    /// it ends.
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

    /// Records a stored transaction state. Returns the previously stored producer, unless the
    /// update comes from a deposed coordinator.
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

    /// Starts a new transaction, which covers everything that this client sends from now on.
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
        let Some((id, own, index)) =
            self.producers.get(&client).and_then(|producer| producer.session.as_ref())
        else {
            return;
        };
        let stored = self.ids.get(id).and_then(|known| known.producer);
        let is_later = |stored: &ProducerIdAndEpoch| {
            // With transaction version 2, a producer id that has exhausted its epochs is kept until
            // its markers are written.
            let is_exhausted = stored.epoch == i16::MAX && own.epoch == 0;
            if stored.id == own.id { stored.epoch > own.epoch } else { !is_exhausted }
        };
        self.transactions[*index].requested = Some(result);
        self.transactions[*index].fenced_by = stored.filter(is_later);
    }

    /// Records the end of a transaction and returns its index. `next` is the new producer id and
    /// epoch, if they change.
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
        let input: Vec<_> =
            outputs.iter().filter_map(|output| producer.input.remove(output)).collect();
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
    /// Applies transactional appends and transaction coordinator events.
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
                    partitions: partitions
                        .iter()
                        .map(|partition| self.look_up_or_insert(partition))
                        .collect(),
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
