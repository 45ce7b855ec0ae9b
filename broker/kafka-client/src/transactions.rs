//! Producer transactions: the application's transactional calls, and the requests that
//! `TransactionManager` sends for them, one at a time.
//!
//! ```text
//!   Initializing ─► Ready ── send ─► InTransaction ── time is up, or an error ─► Ending
//!        ▲            ▲                                                           │ │
//!        │            └───────────────────────────────────────────────────────────┘ │
//!        └──────── a batch has failed: its sequence numbers need a new epoch ───────┘
//! ```
//! In transaction version 2 (KIP-890), brokers add partitions and groups to the transaction
//! implicitly, and the epoch is bumped at the end of every transaction.
//!
//! The application retries calls that exceed `max.block.ms`, and exits after a fatal error.

use kafka_wire::Api;
use kafka_wire::id::{BrokerId, Offset, ProducerIdAndEpoch, TopicPartition, TransactionResult};
use kafka_wire::messages as m;
use kafka_wire::messages::StrBytes;
use kafka_wire::release::KafkaRelease;
use kafka_wire::{Request, Response, error};
use machine::{Duration, Instant, SortedSet};

use crate::event::{KafkaClientEvent, OffsetCommit, RequestFailure};
use crate::network_client::NetworkClient;
use crate::{ClientConfig, Cx, ProducerConfig, TransactionConfig, errors};

/// A short back-off, because writing the previous transaction's markers rarely takes longer
/// (KAFKA-5477).
const ADD_PARTITIONS_BACKOFF: Duration = Duration::from_millis(20);

/// The EndTxn and TxnOffsetCommit version used by transaction version 2.
const VERSION_2_REQUESTS: i16 = 5;

#[derive(Debug)]
pub struct Transactions {
    config: TransactionConfig,
    transactional_id: m::TransactionalId,
    topic: m::TopicName,
    release: &'static KafkaRelease,
    retry_backoff: Duration,
    pub is_version_2: bool,
    state: State,
    producer: ProducerIdAndEpoch,
    /// The known coordinators, indexed by [`CoordinatorType`].
    coordinators: [Option<BrokerId>; 2],
    /// The coordinator that the in-flight request is addressed to or is looking up.
    in_flight: Option<CoordinatorType>,
    is_end_in_flight: bool,
    retry_at: Instant,
    /// When to stop waiting for the coordinator connection and rediscover the coordinator
    /// (`Sender.awaitNodeReady`).
    connect_deadline: Instant,
    /// The number of transactions started.
    count: u64,
    new_partitions: SortedSet<i32>,
    added_partitions: SortedSet<i32>,
    /// Offsets to send before the commit.
    pub offsets: Option<m::TxnOffsetCommitRequest>,
    is_group_added: bool,
    needs_epoch_bump: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Initializing,
    Ready,
    InTransaction { until: Instant },
    Ending(TransactionResult),
    FatalError(i16),
}

#[derive(Clone, Copy, Debug)]
enum CoordinatorType {
    Group = 0,
    Transaction = 1,
}

/// The effect of a response on the rest of the client.
#[derive(Clone, Copy, Debug)]
pub enum Progress {
    Initialized(ProducerIdAndEpoch),
    /// The transaction ended. In version 2, this includes the producer id and epoch for the next
    /// transaction.
    Ended {
        result: TransactionResult,
        next: Option<ProducerIdAndEpoch>,
    },
    /// The group rebalanced without this consumer (`CommitFailedException`).
    OffsetsRejected,
}

impl Transactions {
    /// Returns `None` if the producer is not transactional.
    pub fn new(client: &ClientConfig, producer: &ProducerConfig) -> Option<Self> {
        let config = producer.transactions.clone()?;
        Some(Self {
            transactional_id: StrBytes::from_string(
                config.id.as_ref().unwrap_or(&client.id).clone(),
            )
            .into(),
            is_version_2: config.version != Some(1)
                && client.release.has_api(Api::EndTxn, VERSION_2_REQUESTS),
            config,
            topic: m::TopicName(producer.topic.to_string().into()),
            release: client.release,
            retry_backoff: producer.retry_backoff,
            state: State::Initializing,
            producer: ProducerIdAndEpoch::NONE,
            coordinators: [None; 2],
            in_flight: None,
            is_end_in_flight: false,
            retry_at: Instant::ZERO,
            connect_deadline: Instant::NEVER,
            count: 0,
            new_partitions: SortedSet::new(),
            added_partitions: SortedSet::new(),
            offsets: None,
            is_group_added: false,
            needs_epoch_bump: false,
        })
    }

    /// Whether the application can call `send`.
    pub fn accepts_records(&self, now: Instant) -> bool {
        match self.state {
            State::InTransaction { until } => now < until,
            state => state == State::Ready,
        }
    }

    /// Called when the application sends a record. Starts a transaction if necessary.
    pub fn record_sent(&mut self, partition: i32, now: Instant) {
        if self.state == State::Ready {
            self.count += 1;
            self.state = State::InTransaction { until: now + self.config.duration };
        }
        if !self.contains(partition) {
            self.new_partitions.insert(partition);
        }
    }

    /// Whether batches for this partition may be sent.
    pub fn contains(&self, partition: i32) -> bool {
        self.is_version_2 || self.added_partitions.contains(&partition)
    }

    /// The fatal error, if any, that makes the application exit.
    pub fn fatal_error(&self) -> Option<i16> {
        if let State::FatalError(code) = self.state { Some(code) } else { None }
    }

    fn fail(&mut self, code: i16, cx: &mut Cx<'_>) {
        let ending = if let State::Ending(result) = self.state { Some(result) } else { None };
        self.state = State::FatalError(code);
        let code = error::ErrorCode(code);
        cx.emit(KafkaClientEvent::TransactionsFailed { producer: self.producer, code, ending });
    }

    /// Handles a batch that failed permanently (`maybeTransitionToErrorState`).
    pub fn batch_failed(&mut self, reason: RequestFailure, cx: &mut Cx<'_>) {
        self.needs_epoch_bump = !self.is_version_2;
        if let RequestFailure::Error(error::ErrorCode(code)) = reason {
            // Since KIP-588, the coordinator determines whether a stale epoch means that the
            // producer is fenced.
            let is_fenced =
                code == error::INVALID_PRODUCER_EPOCH && !self.release.has_api(Api::EndTxn, 2);
            if is_fenced
                || [error::PRODUCER_FENCED, error::INVALID_PRODUCER_ID_MAPPING].contains(&code)
            {
                self.fail(code, cx);
            }
        }
        self.end(TransactionResult::Abort, cx);
    }

    fn end(&mut self, result: TransactionResult, cx: &mut Cx<'_>) {
        if let State::InTransaction { .. } | State::Ending(TransactionResult::Commit) = self.state {
            self.state = State::Ending(result);
            cx.emit(KafkaClientEvent::TransactionEnding { result });
        }
    }

    /// Sends the next request with the default tag, and returns the next wake-up time. `is_flushed`
    /// is true if all batches are complete.
    pub fn poll<T: Default>(
        &mut self,
        is_flushed: bool,
        client: &mut NetworkClient<T>,
        cx: &mut Cx<'_>,
    ) -> Instant {
        let now = cx.now();
        if matches!(self.state, State::InTransaction { until } if until <= now) {
            let aborts =
                self.config.abort_every.is_some_and(|period| self.count.is_multiple_of(period));
            self.end(TransactionResult::from_committed(!aborts), cx);
        }
        let connect_deadline = std::mem::replace(&mut self.connect_deadline, Instant::NEVER);
        if self.in_flight.is_none()
            && self.retry_at <= now
            && let Some((to, request)) = self.next_request(is_flushed)
        {
            self.send(to, request, connect_deadline, client, cx);
        }
        let retry_at = if self.retry_at > now { self.retry_at } else { self.connect_deadline };
        match self.state {
            State::InTransaction { until } => until.min(retry_at),
            _ => retry_at,
        }
    }

    fn send<T: Default>(
        &mut self,
        to: CoordinatorType,
        request: Request,
        connect_deadline: Instant,
        client: &mut NetworkClient<T>,
        cx: &mut Cx<'_>,
    ) {
        let (node, request) = match self.coordinators[to as usize] {
            Some(node)
                if client.is_unavailable(node, cx.now())
                    || connect_deadline <= cx.now()
                    || client.metadata.address(node).is_none() =>
            {
                client.metadata.request_update();
                return self.forget_coordinator(to, cx.now());
            }
            Some(node) => (Some(node), request),
            None => {
                let key = match request {
                    Request::TxnOffsetCommit(offsets) => offsets.group_id.0,
                    _ => self.transactional_id().0,
                };
                let find = m::FindCoordinatorRequest::default().with_key_type(to as i8);
                (client.least_loaded_node(cx), find.with_key(key).into())
            }
        };
        match node.filter(|node| client.is_ready(*node, cx)) {
            Some(node) => {
                self.in_flight = Some(to);
                self.is_end_in_flight = matches!(request, Request::EndTxn(_));
                if self.is_end_in_flight {
                    cx.emit(KafkaClientEvent::EndTxnSent { producer: self.producer });
                }
                if let Request::TxnOffsetCommit(commit) = &request {
                    cx.emit(KafkaClientEvent::CommitSent(Box::new(offsets_of(commit))));
                }
                let tag = Some(T::default());
                if self.is_version_2
                    && matches!(request, Request::EndTxn(_) | Request::TxnOffsetCommit(_))
                {
                    client.send_up_to(VERSION_2_REQUESTS, node, &request, tag, cx);
                } else {
                    client.send(node, &request, tag, cx);
                }
            }
            None if node.is_none() => self.retry_at = cx.now() + self.retry_backoff,
            None if self.coordinators[to as usize].is_some() => {
                self.connect_deadline = connect_deadline.min(cx.now() + client.request_timeout());
            }
            None => {}
        }
    }

    pub fn transactional_id(&self) -> m::TransactionalId {
        self.transactional_id.clone()
    }

    fn next_request(&self, is_flushed: bool) -> Option<(CoordinatorType, Request)> {
        let id = m::ProducerId(self.producer.id);
        let epoch = self.producer.epoch;
        let request = match (self.state, &self.offsets) {
            (State::FatalError(_), _) => return None,
            (State::Initializing, _) => {
                let timeout_ms = i32::try_from(self.config.timeout.as_millis()).unwrap_or(i32::MAX);
                let request = m::InitProducerIdRequest::default()
                    .with_transactional_id(Some(self.transactional_id()))
                    .with_transaction_timeout_ms(timeout_ms);
                if self.release.has_api(Api::InitProducerId, 3) {
                    request.with_producer_id(id).with_producer_epoch(epoch).into()
                } else {
                    // Before KIP-360, the application has to create a new producer.
                    request.into()
                }
            }
            _ if !self.new_partitions.is_empty() => {
                let topic = m::add_partitions_to_txn_request::AddPartitionsToTxnTopic::default()
                    .with_name(self.topic.clone())
                    .with_partitions(self.new_partitions.to_vec());
                m::AddPartitionsToTxnRequest::default()
                    .with_v3_and_below_transactional_id(self.transactional_id())
                    .with_v3_and_below_producer_id(id)
                    .with_v3_and_below_producer_epoch(epoch)
                    .with_v3_and_below_topics(vec![topic])
                    .into()
            }
            (State::Ending(TransactionResult::Commit), Some(offsets))
                if self.is_group_added || self.is_version_2 =>
            {
                let request = offsets
                    .clone()
                    .with_transactional_id(self.transactional_id())
                    .with_producer_id(id)
                    .with_producer_epoch(epoch);
                return Some((CoordinatorType::Group, request.into()));
            }
            (State::Ending(TransactionResult::Commit), Some(offsets)) => {
                m::AddOffsetsToTxnRequest::default()
                    .with_transactional_id(self.transactional_id())
                    .with_producer_id(id)
                    .with_producer_epoch(epoch)
                    .with_group_id(offsets.group_id.clone())
                    .into()
            }
            (State::Ending(result), _) if is_flushed => m::EndTxnRequest::default()
                .with_transactional_id(self.transactional_id())
                .with_producer_id(id)
                .with_producer_epoch(epoch)
                .with_committed(result == TransactionResult::Commit)
                .into(),
            _ => return None,
        };
        Some((CoordinatorType::Transaction, request))
    }

    /// Handles a request that failed because its connection was lost.
    pub fn handle_failure(&mut self, cx: &mut Cx<'_>) {
        let Some(to) = self.in_flight.take() else { return };
        self.forget_coordinator(to, cx.now());
        if let State::Ending(result) = self.state
            && self.is_end_in_flight
        {
            cx.emit(KafkaClientEvent::EndTxnAbandoned { producer: self.producer, result });
        }
    }

    fn forget_coordinator(&mut self, of: CoordinatorType, now: Instant) {
        self.coordinators[of as usize] = None;
        self.retry_at = now + self.retry_backoff;
    }

    pub fn handle_response(&mut self, response: &Response, cx: &mut Cx<'_>) -> Option<Progress> {
        let to = self.in_flight.take()?;
        match error_of(response) {
            error::NONE => return self.handle_success(to, response, cx),
            error::COORDINATOR_NOT_AVAILABLE
            | error::NOT_COORDINATOR
            | error::REQUEST_TIMED_OUT => self.forget_coordinator(to, cx.now()),
            error::CONCURRENT_TRANSACTIONS
                if self.added_partitions.is_empty() && !self.new_partitions.is_empty() =>
            {
                self.retry_at = cx.now() + ADD_PARTITIONS_BACKOFF
            }
            code if errors::is_retriable(code) => self.retry_at = cx.now() + self.retry_backoff,
            error::TRANSACTION_ABORTABLE
                if self.state != State::Ending(TransactionResult::Abort) =>
            {
                self.end(TransactionResult::Abort, cx);
            }
            error::UNKNOWN_MEMBER_ID
            | error::ILLEGAL_GENERATION
            | error::FENCED_INSTANCE_ID
            | error::GROUP_ID_NOT_FOUND
            | error::STALE_MEMBER_EPOCH => {
                self.end(TransactionResult::Abort, cx);
                return Some(Progress::OffsetsRejected);
            }
            code => self.fail(code, cx),
        }
        None
    }

    fn handle_success(
        &mut self,
        to: CoordinatorType,
        response: &Response,
        cx: &mut Cx<'_>,
    ) -> Option<Progress> {
        match (response, self.state) {
            (Response::FindCoordinator(body), _) => {
                self.coordinators[to as usize] = Some(body.node_id)
            }
            (Response::InitProducerId(body), State::Initializing) => {
                let producer =
                    ProducerIdAndEpoch { id: body.producer_id.0, epoch: body.producer_epoch };
                self.producer = producer;
                self.state = State::Ready;
                self.needs_epoch_bump = false;
                cx.emit(KafkaClientEvent::TransactionsInitialized {
                    transactional_id: self.transactional_id.as_str().into(),
                    producer,
                });
                return Some(Progress::Initialized(producer));
            }
            (Response::AddPartitionsToTxn(body), _) => {
                let topics = body.results_by_topic_v3_and_below.iter();
                for added in topics.flat_map(|topic| &topic.results_by_partition) {
                    self.new_partitions.remove(&added.partition_index);
                    self.added_partitions.insert(added.partition_index);
                }
            }
            (Response::AddOffsetsToTxn(_), _) => self.is_group_added = true,
            (Response::TxnOffsetCommit(_), _) => self.offsets = None,
            (Response::EndTxn(body), State::Ending(result)) => {
                let next = self.is_version_2.then_some(ProducerIdAndEpoch {
                    id: body.producer_id.0,
                    epoch: body.producer_epoch,
                });
                self.producer = next.unwrap_or(self.producer);
                self.state = if self.needs_epoch_bump { State::Initializing } else { State::Ready };
                self.offsets = None;
                self.is_group_added = false;
                self.added_partitions.clear();
                cx.emit(KafkaClientEvent::TransactionEnded { result, next });
                return Some(Progress::Ended { result, next });
            }
            _ => {}
        }
        None
    }
}

fn offsets_of(commit: &m::TxnOffsetCommitRequest) -> OffsetCommit {
    let mut offsets = Vec::new();
    for topic in &commit.topics {
        for committed in &topic.partitions {
            let partition = TopicPartition::new(topic.name.as_str(), committed.partition_index);
            offsets.push((partition, Offset(committed.committed_offset)));
        }
    }
    let group = commit.group_id.as_str().into();
    OffsetCommit {
        group,
        generation: commit.generation_id_or_member_epoch,
        is_transactional: true,
        offsets,
    }
}

/// The top-level error code of a response, or else the first partition-specific error.
fn error_of(response: &Response) -> i16 {
    let is_error = |code: &i16| ![error::NONE, error::OPERATION_NOT_ATTEMPTED].contains(code);
    match response {
        Response::FindCoordinator(body) => body.error_code,
        Response::InitProducerId(body) => body.error_code,
        Response::AddOffsetsToTxn(body) => body.error_code,
        Response::EndTxn(body) => body.error_code,
        Response::AddPartitionsToTxn(body) => {
            let partitions = body
                .results_by_topic_v3_and_below
                .iter()
                .flat_map(|topic| &topic.results_by_partition);
            partitions
                .map(|partition| partition.partition_error_code)
                .find(is_error)
                .unwrap_or(error::NONE)
        }
        Response::TxnOffsetCommit(body) => {
            let partitions = body.topics.iter().flat_map(|topic| &topic.partitions);
            partitions.map(|partition| partition.error_code).find(is_error).unwrap_or(error::NONE)
        }
        _ => error::UNKNOWN_SERVER_ERROR,
    }
}
