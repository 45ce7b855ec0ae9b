//! The transactional ids whose partition of `__transaction_state` this broker leads
//! (`TransactionCoordinator`, `TransactionStateManager`).
//!
//! Every change is appended with acks=all before it takes effect and is answered. Until then, other
//! requests for the id get CONCURRENT_TRANSACTIONS. EndTxn is answered as soon as the decision is
//! stored: if this broker fails after that, the next coordinator writes the markers.

use std::ops::Range;
use std::sync::Arc;

use kafka_wire::id::{LeaderEpoch, ProducerIdAndEpoch, TopicPartition, TransactionResult};
use kafka_wire::messages as m;
use kafka_wire::produce::ProduceRequest;
use kafka_wire::record_batch::{EndTransactionMarker, build_batch, read_records};
use kafka_wire::{Request, Response, error};
use m::add_partitions_to_txn_response::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnTopicResult,
};
use machine::{
    Conn, Duration, Input, Instant, SortedMap, SortedSet, Ticket, Timers, defect, invariant,
};

use super::transaction_log;
use super::transaction_marker_channel_manager::TransactionMarkerChannelManager;
use super::transaction_metadata::TransactionMetadata;
use crate::config::KafkaConfig;
use crate::coordinator::internal_topic::{PartitionReader, append_request, fits, partition_count};
use crate::event::{BrokerContext, BrokerEvent, TransactionState};
use crate::metadata_cache::MetadataCache;
use crate::replica::{InternalSender, ReplicaManager, RequestId};
use crate::topic_names::{self, CONSUMER_OFFSETS, TRANSACTION_STATE, partition_for};

/// An output for the broker.
#[derive(Debug)]
pub enum TransactionOutput {
    Response(RequestId, Response),
    /// Append these records with this internal request.
    Append(RequestId, ProduceRequest),
}

pub struct TransactionCoordinator {
    config: Box<KafkaConfig>,
    partitions: SortedMap<i32, OwnedPartition>,
    /// Changes that are being appended, by their internal requests.
    transitions: SortedMap<RequestId, Transition>,
    last_append: u64,
    markers: TransactionMarkerChannelManager,
    timers: Timers<PeriodicTask>,
    outputs: Vec<TransactionOutput>,
    /// Whether anything has happened since [`Self::take_outputs`].
    has_work: bool,
    next_wake: Option<Instant>,
}

/// A partition of `__transaction_state` that this broker leads.
struct OwnedPartition {
    coordinator_epoch: LeaderEpoch,
    /// `None` once it is loaded.
    reader: Option<PartitionReader>,
    transactions: SortedMap<Arc<str>, TransactionMetadata>,
    /// The transactional ids with a [`Transition`].
    changing: SortedSet<Arc<str>>,
}

struct Transition {
    partition: i32,
    id: Arc<str>,
    /// `None` if the id has expired.
    to: Option<TransactionMetadata>,
    reply: Option<Reply>,
}

/// A request, with its response if it succeeds.
struct Reply(RequestId, Response);

/// The partition of a transactional id and its next state, `None` if it stays; or an error code.
type TxnTransition = Result<(i32, Option<TransactionMetadata>), i16>;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum PeriodicTask {
    AbortTimedOut,
    RemoveExpired,
}

/// Inputs from the broker.
impl TransactionCoordinator {
    pub fn new(config: &KafkaConfig) -> Self {
        Self {
            config: Box::new(config.clone()),
            partitions: SortedMap::new(),
            transitions: SortedMap::new(),
            last_append: 0,
            markers: TransactionMarkerChannelManager::new(config),
            timers: Timers::new(),
            outputs: Vec::new(),
            has_work: false,
            next_wake: None,
        }
    }

    pub fn wake_at(&self) -> Option<Instant> {
        self.next_wake
    }

    pub fn owns(&self, conn: Conn) -> bool {
        self.markers.channels.owns(conn)
    }

    pub fn has_work(&self) -> bool {
        self.has_work
    }

    /// Sends the markers that are due, and completes the transactions that have all of theirs.
    pub fn take_outputs(
        &mut self,
        metadata: &MetadataCache,
        cx: &mut BrokerContext<'_>,
    ) -> Vec<TransactionOutput> {
        for id in self.markers.poll(metadata, cx) {
            // After partitions were added to the topic, an id can be in two of them.
            let is_ready =
                |owned: &OwnedPartition| owned.reader.is_none() && !owned.changing.contains(&id);
            let mut ready = self.partitions.iter().filter(|(_, owned)| is_ready(owned));
            let complete = ready.find_map(|(partition, owned)| {
                Some((*partition, owned.transactions.get(&id)?.prepare_complete()?))
            });
            if let Some((partition, to)) = complete {
                self.append(Transition { partition, id, to: Some(to), reply: None }, cx);
            }
        }
        self.has_work = false;
        self.next_wake = Instant::earliest([self.markers.wake_at(), self.timers.next_deadline()]);
        std::mem::take(&mut self.outputs)
    }

    /// Handles inputs of its connections, and timeouts.
    pub fn handle(&mut self, input: &Input, cx: &mut BrokerContext<'_>) {
        self.has_work = true;
        self.markers.handle(input, cx);
        while let Some(task) = self.timers.pop_expired(cx.now()) {
            self.run_task(task, cx);
        }
        self.schedule_tasks(cx.now());
    }

    fn schedule_tasks(&mut self, now: Instant) {
        let config = &self.config.transaction;
        for (task, interval) in [
            (PeriodicTask::AbortTimedOut, config.abort_interval),
            (PeriodicTask::RemoveExpired, config.expiration_interval),
        ] {
            if self.timers.deadline(&task).is_none() {
                self.timers.set(task, now + interval);
            }
        }
    }

    fn run_task(&mut self, task: PeriodicTask, cx: &mut BrokerContext<'_>) {
        let now = cx.wall_time().as_millis();
        let expired =
            now.saturating_sub_unsigned(self.config.transaction.id_expiration.as_millis());
        defect!(cx, KeepsTransactionsOpen => return);
        let mut transitions = Vec::new();
        for (&partition, owned) in self.partitions.iter().filter(|(_, it)| it.reader.is_none()) {
            for (id, known) in &owned.transactions {
                let to = match task {
                    _ if owned.changing.contains(id) => continue,
                    PeriodicTask::AbortTimedOut if known.has_timed_out(now) => {
                        let mut to = known.prepare_fence();
                        defect!(cx, TimeoutKeepsProducerEpoch => to.producer = known.producer);
                        defect!(cx, CommitsTimedOutTransactions => {
                            to.state = TransactionState::Prepare(TransactionResult::Commit);
                        });
                        report_fence(id, &to, true, cx);
                        Some(to)
                    }
                    PeriodicTask::RemoveExpired if known.is_unused_since(expired) => {
                        cx.emit(BrokerEvent::TransactionalIdExpired {
                            transactional_id: id.clone(),
                        });
                        None
                    }
                    _ => continue,
                };
                transitions.push(Transition { partition, id: id.clone(), to, reply: None });
            }
        }
        transitions.into_iter().for_each(|transition| self.append(transition, cx));
    }
}

/// Partitions of `__transaction_state`.
impl TransactionCoordinator {
    /// This broker has become the leader of a partition (`onElection`). Call [`Self::load`] next.
    pub fn leader_elected(&mut self, partition: i32, coordinator_epoch: LeaderEpoch) {
        self.leader_resigned(partition);
        let owned = OwnedPartition {
            coordinator_epoch,
            reader: Some(PartitionReader::default()),
            transactions: SortedMap::new(),
            changing: SortedSet::new(),
        };
        self.partitions.insert(partition, owned);
    }

    /// This broker no longer leads a partition (`onResignation`).
    pub fn leader_resigned(&mut self, partition: i32) {
        let Some(owned) = self.partitions.remove(&partition) else { return };
        owned.transactions.keys().for_each(|id| self.markers.remove(id));
        let dropped = self.transitions.extract_if(|_, it| it.partition == partition);
        for reply in dropped.filter_map(|(_, it)| it.reply).collect::<Vec<_>>() {
            self.respond(reply, error::NOT_COORDINATOR);
        }
    }

    /// Gives up all partitions, because the logs are about to be closed.
    pub fn shutdown(&mut self, cx: &mut BrokerContext<'_>) {
        self.markers.channels.close_all(cx);
        *self = Self::new(&self.config);
    }

    /// Whether a partition can be read further after this disk response.
    pub fn awaits(&self, ticket: Ticket) -> bool {
        self.partitions.values().flat_map(|it| &it.reader).any(|it| it.blocked_on == Some(ticket))
    }

    /// Reads all partitions that are not loaded yet, until the disk has to be waited for.
    pub fn load(&mut self, replicas: &ReplicaManager, cx: &mut BrokerContext<'_>) {
        self.has_work = true;
        self.schedule_tasks(cx.now());
        let max_bytes = self.config.transaction.load_buffer_bytes as usize;
        for (partition, owned) in &mut self.partitions {
            let Some(reader) = &mut owned.reader else { continue };
            let name = TopicPartition::new(TRANSACTION_STATE, *partition);
            let is_loaded = reader.read(&name, max_bytes, replicas, cx, |_, batch| {
                for (_, record) in read_records(batch).unwrap_or_default() {
                    let Some((id, stored)) = transaction_log::from_record(&record) else {
                        continue;
                    };
                    defect!(self.config.mechanisms, LoadsOldestTransactionState => {
                        if owned.transactions.contains_key(&*id) {
                            continue;
                        }
                    });
                    match stored {
                        Some(stored) => owned.transactions.insert(id.into(), stored),
                        None => owned.transactions.remove(id.as_str()),
                    };
                }
            });
            if is_loaded {
                owned.reader = None;
                for (id, known) in &owned.transactions {
                    owned.report_state(id, known, true, cx);
                    owned.send_markers(id, &known.partitions, &mut self.markers, cx.now());
                }
            }
        }
    }

    /// `TransactionStateManager.appendTransactionToLog`
    fn append(&mut self, mut transition: Transition, cx: &BrokerContext<'_>) {
        let Transition { partition, id, to, .. } = &mut transition;
        let now = cx.wall_time().as_millis();
        let mut timeout = self.config.request_timeout;
        if let Some(to) = to {
            to.updated_at = now;
            timeout = Duration::from_millis(to.timeout_ms.unsigned_abs().into());
        }
        let batch = build_batch(&[transaction_log::to_record(id, to.as_ref(), now)]);
        let mut request = append_request(TRANSACTION_STATE, *partition, batch, timeout);
        defect!(cx, StoresTransactionsWithoutReplicas => request.acks = 1);
        let owned = self.partitions.get_mut(partition).expect("the id was found there");
        owned.assert_valid_transition(id, to.as_ref(), &self.config);
        owned.changing.insert(id.clone());
        self.last_append += 1;
        let append = RequestId::internal(InternalSender::Transactions, self.last_append);
        self.transitions.insert(append, transition);
        self.outputs.push(TransactionOutput::Append(append, request));
        self.has_work = true;
    }

    /// The record of an internal request is committed, or has failed with this error.
    pub fn append_completed(&mut self, append: RequestId, code: i16, cx: &mut BrokerContext<'_>) {
        let Some(Transition { partition, id, to, reply }) = self.transitions.remove(&append) else {
            return;
        };
        self.has_work = true;
        let owned = self.partitions.get_mut(&partition).expect("transitions end with it");
        owned.changing.remove(&id);
        match to {
            // No client repeats the last step of a transaction, so the coordinator does.
            _ if code != error::NONE => owned.send_markers(&id, &[], &mut self.markers, cx.now()),
            None => drop(owned.transactions.remove(&id)),
            Some(to) => {
                owned.report_state(&id, &to, false, cx);
                owned.transactions.insert(id.clone(), to);
                owned.send_markers(
                    &id,
                    &owned.transactions[&id].partitions,
                    &mut self.markers,
                    cx.now(),
                );
            }
        }
        if let Some(reply) = reply {
            self.respond(reply, append_error(code));
        }
    }
}

impl OwnedPartition {
    /// What `TransactionMetadata.prepareTransitionTo` throws an `IllegalStateException` for.
    fn assert_valid_transition(
        &self,
        id: &str,
        to: Option<&TransactionMetadata>,
        config: &KafkaConfig,
    ) {
        let from = self.transactions.get(id);
        let mechanisms = &config.mechanisms;
        invariant!(
            mechanisms,
            self.reader.is_none(),
            "{id} changes before its partition is loaded"
        );
        invariant!(
            mechanisms,
            !self.changing.contains(id),
            "{id} changes while its last change is being stored"
        );
        invariant!(
            mechanisms,
            TransactionMetadata::is_valid_transition(from, to),
            "{id} cannot go from {:?} to {:?}",
            from.map(|it| it.state),
            to.map(|it| it.state)
        );
        if let (Some(from), Some(to)) = (from, to) {
            invariant!(
                mechanisms,
                from.may_pass_to(to.producer),
                "{id} cannot pass from {:?} to {:?}",
                from.producer,
                to.producer
            );
        }
    }

    fn report_state(
        &self,
        id: &Arc<str>,
        known: &TransactionMetadata,
        is_loaded: bool,
        cx: &mut BrokerContext<'_>,
    ) {
        cx.emit(BrokerEvent::TransactionStateChanged {
            transactional_id: id.clone(),
            producer: known.producer,
            state: known.state,
            partitions: known.partitions[..].into(),
            timeout_ms: known.timeout_ms,
            coordinator_epoch: self.coordinator_epoch,
            is_loaded,
        });
    }

    /// If a transaction is decided but not complete, completes it after these partitions have got
    /// their markers.
    fn send_markers(
        &self,
        id: &Arc<str>,
        partitions: &[TopicPartition],
        markers: &mut TransactionMarkerChannelManager,
        now: Instant,
    ) {
        if let Some(known) = self.transactions.get(id)
            && let TransactionState::Prepare(result) = known.state
        {
            let marker = EndTransactionMarker { result, coordinator_epoch: self.coordinator_epoch };
            markers.add(id.clone(), known.producer, marker, partitions, now);
        }
    }
}

/// Requests of producers.
impl TransactionCoordinator {
    /// Handles InitProducerId. At most one of the `producer_ids` is used, and there must be one.
    pub fn init_producer_id(
        &mut self,
        request: RequestId,
        body: &m::InitProducerIdRequest,
        producer_ids: &mut Range<i64>,
        metadata: &MetadataCache,
        cx: &mut BrokerContext<'_>,
    ) {
        let has_ids = !producer_ids.is_empty();
        let mut new_producer = || {
            let id = producer_ids.next().expect("there are ids");
            cx.emit(BrokerEvent::ProducerIdGenerated(id));
            ProducerIdAndEpoch { id, epoch: 0 }
        };
        let reply = |producer, code| Reply(request, Self::init_response(producer, code));
        let Some(id) = &body.transactional_id else {
            if !has_ids {
                let reply = reply(ProducerIdAndEpoch::NONE, error::COORDINATOR_LOAD_IN_PROGRESS);
                return self.respond(reply, error::NONE);
            }
            return self.respond(reply(new_producer(), error::NONE), error::NONE);
        };
        let current = ProducerIdAndEpoch { id: body.producer_id.0, epoch: body.producer_epoch };
        let timeout_ms = body.transaction_timeout_ms;
        let timeouts = 1..=self.config.transaction.timeout_max.as_millis();
        let decision = match self.find(id, metadata) {
            _ if (current.id == -1) != (current.epoch == -1) => Err(error::INVALID_REQUEST),
            _ if !u64::try_from(timeout_ms).is_ok_and(|ms| timeouts.contains(&ms)) => {
                Err(error::INVALID_TRANSACTION_TIMEOUT)
            }
            Err(code) => Err(code),
            Ok((_, owned)) if owned.changing.contains(&*id.0) => {
                Err(error::CONCURRENT_TRANSACTIONS)
            }
            Ok((partition, owned)) => {
                let current = Some(current).filter(|it| *it != ProducerIdAndEpoch::NONE);
                let mut to = match owned.transactions.get(&*id.0) {
                    known
                        if !has_ids && known.is_none_or(|it| it.producer.epoch >= i16::MAX - 1) =>
                    {
                        Err(error::COORDINATOR_LOAD_IN_PROGRESS)
                    }
                    Some(known) => known.prepare_init(current, timeout_ms, new_producer),
                    None => Ok(TransactionMetadata::new(new_producer(), timeout_ms)),
                };
                defect!(cx, InitSkipsAbort => {
                    to = to.map(|to| TransactionMetadata::new(to.producer, timeout_ms));
                });
                to.map(|to| (partition, Some(to)))
            }
        };
        let reply = match &decision {
            Ok((_, Some(to))) if to.state == TransactionState::Empty => {
                reply(to.producer, error::NONE)
            }
            // The producer asks again, and gets its epoch when the abort is complete.
            Ok((_, to)) => {
                to.iter().for_each(|to| report_fence(id, to, false, cx));
                reply(ProducerIdAndEpoch::NONE, error::CONCURRENT_TRANSACTIONS)
            }
            Err(code) => reply(ProducerIdAndEpoch::NONE, *code),
        };
        self.carry_out(id, decision, reply, cx);
    }

    pub fn init_response(producer: ProducerIdAndEpoch, code: i16) -> Response {
        m::InitProducerIdResponse::default()
            .with_error_code(code)
            .with_producer_id(m::ProducerId(producer.id))
            .with_producer_epoch(producer.epoch)
            .into()
    }

    /// Handles the requests within a transaction.
    pub fn handle_request(
        &mut self,
        request: RequestId,
        body: Request,
        metadata: &MetadataCache,
        cx: &mut BrokerContext<'_>,
    ) {
        let now = cx.wall_time().as_millis();
        let (id, decision, response) = match body {
            Request::AddPartitionsToTxn(body) => {
                let (partitions, response) = partitions_to_add(&body, metadata);
                let id = body.v3_and_below_transactional_id;
                let producer_id = body.v3_and_below_producer_id;
                let epoch = body.v3_and_below_producer_epoch;
                let decision = partitions.and_then(|added| {
                    self.decide(&id, producer_id, epoch, metadata, |it| {
                        defect!(cx, KeepsTransactionStartTime if it.started_at >= 0 => {
                            return it.prepare_add_partitions(added, it.started_at);
                        });
                        it.prepare_add_partitions(added, now)
                    })
                });
                (id, decision, response.into())
            }
            Request::AddOffsetsToTxn(body) => {
                let count = partition_count(
                    CONSUMER_OFFSETS,
                    self.config.group.offsets_topic_partitions,
                    metadata,
                );
                let added =
                    [TopicPartition::new(CONSUMER_OFFSETS, partition_for(&body.group_id, count))]
                        .into();
                let id = body.transactional_id;
                let producer_id = body.producer_id;
                let epoch = body.producer_epoch;
                let decision = self.decide(&id, producer_id, epoch, metadata, |it| {
                    it.prepare_add_partitions(added, now)
                });
                (id, decision, m::AddOffsetsToTxnResponse::default().into())
            }
            Request::EndTxn(body) => {
                let result = TransactionResult::from_committed(body.committed);
                let id = body.transactional_id;
                let producer_id = body.producer_id;
                let epoch = body.producer_epoch;
                let mut decision =
                    self.decide(&id, producer_id, epoch, metadata, |it| it.prepare_end(result));
                defect!(cx, RefusesAborts => {
                if !body.committed { decision = Err(error::INVALID_TXN_STATE); }
                });
                (id, decision, m::EndTxnResponse::default().into())
            }
            other => unreachable!("{} is answered elsewhere", other.api().name()),
        };
        self.carry_out(&id, decision, Reply(request, response), cx);
    }

    /// The partition of a transactional id, if this broker coordinates it.
    fn find(&self, id: &str, metadata: &MetadataCache) -> Result<(i32, &OwnedPartition), i16> {
        if id.is_empty() || !fits(id) {
            return Err(error::INVALID_REQUEST);
        }
        let configured = self.config.transaction.topic_partitions;
        let partition = partition_for(id, partition_count(TRANSACTION_STATE, configured, metadata));
        match self.partitions.get(&partition) {
            None => Err(error::NOT_COORDINATOR),
            Some(owned) if owned.reader.is_some() => Err(error::COORDINATOR_LOAD_IN_PROGRESS),
            Some(owned) => Ok((partition, owned)),
        }
    }

    /// Calls `prepare` if this is the current producer of the transactional id.
    fn decide(
        &self,
        id: &str,
        producer_id: m::ProducerId,
        mut epoch: i16,
        metadata: &MetadataCache,
        prepare: impl FnOnce(&TransactionMetadata) -> Result<Option<TransactionMetadata>, i16>,
    ) -> TxnTransition {
        let (partition, owned) = self.find(id, metadata)?;
        let known = owned.transactions.get(id).filter(|it| it.producer.id == producer_id.0);
        let known = known.ok_or(error::INVALID_PRODUCER_ID_MAPPING)?;
        defect!(self.config.mechanisms, AcceptsFencedProducers => epoch = known.producer.epoch);
        if epoch != known.producer.epoch {
            return Err(error::INVALID_PRODUCER_EPOCH);
        }
        if owned.changing.contains(id) {
            return Err(error::CONCURRENT_TRANSACTIONS);
        }
        Ok((partition, prepare(known)?))
    }

    fn carry_out(
        &mut self,
        id: &str,
        decision: TxnTransition,
        reply: Reply,
        cx: &BrokerContext<'_>,
    ) {
        match decision {
            Err(code) => self.respond(reply, code),
            Ok((_, None)) => self.respond(reply, error::NONE),
            Ok((partition, to)) => {
                self.append(Transition { partition, id: id.into(), to, reply: Some(reply) }, cx)
            }
        }
    }

    fn respond(&mut self, Reply(request, mut response): Reply, code: i16) {
        match &mut response {
            _ if code == error::NONE => {}
            Response::AddPartitionsToTxn(body) => {
                let topics = body.results_by_topic_v3_and_below.iter_mut();
                let codes = topics
                    .flat_map(|it| &mut it.results_by_partition)
                    .map(|it| &mut it.partition_error_code);
                codes.filter(|it| **it == error::NONE).for_each(|it| *it = code);
            }
            Response::AddOffsetsToTxn(body) => body.error_code = code,
            Response::EndTxn(body) => body.error_code = code,
            _ => response = Self::init_response(ProducerIdAndEpoch::NONE, code),
        }
        self.outputs.push(TransactionOutput::Response(request, response));
        self.has_work = true;
    }
}

/// The partitions of a request and its response. If one cannot be added, none is
/// (`KafkaApis.handleAddPartitionToTxnRequest`).
fn partitions_to_add(
    body: &m::AddPartitionsToTxnRequest,
    metadata: &MetadataCache,
) -> (Result<SortedSet<TopicPartition>, i16>, m::AddPartitionsToTxnResponse) {
    let mut added = Ok(SortedSet::new());
    let mut response = m::AddPartitionsToTxnResponse::default();
    for topic in &body.v3_and_below_topics {
        let results = topic.partitions.iter().map(|&index| {
            let code = match metadata.partition_metadata(&topic.name, index) {
                _ if topic_names::is_internal(&topic.name) => error::TOPIC_AUTHORIZATION_FAILED,
                None => error::UNKNOWN_TOPIC_OR_PARTITION,
                Some(_) => error::NONE,
            };
            match &mut added {
                Ok(added) if code == error::NONE => {
                    added.insert(TopicPartition::new(&*topic.name.0, index));
                }
                _ => added = Err(error::OPERATION_NOT_ATTEMPTED),
            }
            AddPartitionsToTxnPartitionResult::default()
                .with_partition_index(index)
                .with_partition_error_code(code)
        });
        let result = AddPartitionsToTxnTopicResult::default()
            .with_name(topic.name.clone())
            .with_results_by_partition(results.collect());
        response.results_by_topic_v3_and_below.push(result);
    }
    (added, response)
}

fn report_fence(
    id: &str,
    to: &TransactionMetadata,
    has_timed_out: bool,
    cx: &mut BrokerContext<'_>,
) {
    let epoch = to.producer.epoch;
    cx.emit(BrokerEvent::ProducerFenced { transactional_id: id.into(), epoch, has_timed_out });
}

/// The error for a request whose record could not be appended.
fn append_error(code: i16) -> i16 {
    match code {
        error::REQUEST_TIMED_OUT
        | error::NOT_ENOUGH_REPLICAS
        | error::NOT_ENOUGH_REPLICAS_AFTER_APPEND
        | error::UNKNOWN_TOPIC_OR_PARTITION => error::COORDINATOR_NOT_AVAILABLE,
        error::KAFKA_STORAGE_ERROR | error::NOT_LEADER_FOR_PARTITION => error::NOT_COORDINATOR,
        error::MESSAGE_TOO_LARGE | error::RECORD_LIST_TOO_LARGE => error::UNKNOWN_SERVER_ERROR,
        other => other,
    }
}
