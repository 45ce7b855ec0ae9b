//! A consumer whose caller decides when to poll and when to commit.
//!
//! Fetched records stay *unread* until `poll` returns them. A commit stops at the first unread
//! record of each partition, so a cancelled `poll` loses nothing.

use std::collections::VecDeque;

use kafka_wire::error::{self, ErrorCode};
use kafka_wire::id::{LeaderEpoch, Offset};
use kafka_wire::record_batch;
use machine::{Context, Duration, Input, Instant};

use super::group_member::{CommittedOffset, coordinator_connection, next_after};
use super::{Consumer, ConsumerRequest, consumed_positions};
use crate::event::KafkaClientEvent;
use crate::kafka_error::KafkaError;
use crate::{ClientConfig, ClientKind, Cx, errors};

/// `default.api.timeout.ms`
const COMMIT_TIMEOUT: Duration = Duration::from_secs(60);

/// `ConsumerUtils.DEFAULT_CLOSE_TIMEOUT_MS`
const CLOSE_TIMEOUT: Duration = Duration::from_secs(30);

/// A consumed record.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Record {
    /// The partition number.
    pub partition: i32,
    /// The offset in the partition.
    pub offset: i64,
    /// `None` if the record has no key.
    pub key: Option<Vec<u8>>,
    /// Empty for a tombstone.
    pub value: Vec<u8>,
    /// Whether the value is null.
    pub is_tombstone: bool,
}

/// A consumer inside another process. A call takes effect with the next input, and lasts until
/// [`Self::end_call`].
#[derive(Debug)]
pub struct EmbeddedConsumer {
    config: ClientConfig,
    /// `None` before the first `poll`, and after closing or a fatal error.
    consumer: Option<Consumer>,
    call: Option<Call>,
    /// When the call times out; `None` until its first input.
    deadline: Option<Instant>,
    /// The time of the last input.
    now: Instant,
    /// The result of all further calls, after closing or a fatal error.
    final_error: Option<KafkaError>,
    wake_at: Instant,
}

#[derive(Debug)]
enum Call {
    Poll { timeout: Duration },
    Commit { is_sent: bool },
    CommitEnded(Result<(), KafkaError>),
    Close,
}

impl EmbeddedConsumer {
    /// `config` must describe a consumer without an output or a processing time.
    pub fn new(config: ClientConfig) -> Self {
        Self {
            config,
            consumer: None,
            call: None,
            deadline: None,
            now: Instant::ZERO,
            final_error: None,
            wake_at: Instant::NEVER,
        }
    }

    /// Enters `poll`. Fails if the consumer has stopped, or is in another call.
    pub fn begin_poll(&mut self, timeout: Duration) -> Result<(), KafkaError> {
        self.begin(Call::Poll { timeout })
    }

    /// Enters `commitSync`. Fails like [`Self::begin_poll`], or if there is no group.
    pub fn begin_commit(&mut self) -> Result<(), KafkaError> {
        if matches!(&self.config.kind, ClientKind::Consumer(config) if config.group.is_none()) {
            return Err(KafkaError::InvalidConfig("`commit` requires `group.id`".to_owned()));
        }
        match self.consumer {
            Some(_) => self.begin(Call::Commit { is_sent: false }),
            None => self.begin(Call::CommitEnded(Ok(()))),
        }
    }

    fn begin(&mut self, call: Call) -> Result<(), KafkaError> {
        if let Some(error) = &self.final_error {
            return Err(error.clone());
        }
        if self.call.is_some() {
            return Err(KafkaError::ConcurrentCall);
        }
        self.call = Some(call);
        self.deadline = None;
        Ok(())
    }

    /// The result of `poll`, once there is one. The call must then end before the next input, which
    /// could otherwise commit these records.
    pub fn take_records(&mut self) -> Option<Result<Vec<Record>, KafkaError>> {
        if let Some(error) = &self.final_error {
            return Some(Err(error.clone()));
        }
        // Each `poll` waits for one input, in which it commits and rebalances.
        let deadline = self.deadline?;
        let records = self.consumer.as_mut()?.take_unread();
        if records.is_empty() && self.now < deadline {
            return None;
        }
        Some(Ok(records))
    }

    /// The result of `commitSync`, once there is one.
    pub fn commit_result(&self) -> Option<Result<(), KafkaError>> {
        match &self.call {
            Some(Call::CommitEnded(result)) => Some(result.clone()),
            _ => self.final_error.clone().map(Err),
        }
    }

    /// Leaves `poll` or `commitSync`, with or without a result.
    pub fn end_call(&mut self) {
        if self.final_error.is_none() {
            self.call = None;
            self.deadline = None;
        }
    }

    /// The numbers of the assigned partitions, in ascending order.
    pub fn assignment(&self) -> Vec<i32> {
        self.consumer.as_ref().map(Consumer::assignment).unwrap_or_default()
    }

    /// Starts closing the consumer, and fails the call in progress.
    pub fn close(&mut self) {
        if self.final_error.is_some() {
            return;
        }
        self.final_error = Some(KafkaError::Closed);
        self.call = Some(Call::Close);
        self.deadline = None;
        let takes_time = self.consumer.as_mut().is_some_and(Consumer::close);
        if !takes_time {
            self.consumer = None;
        }
    }

    /// Whether the consumer has finished closing, or has had a fatal error.
    pub fn has_stopped(&self) -> bool {
        self.final_error.is_some() && self.consumer.is_none()
    }

    /// Handles an input, and returns the consumer's events.
    pub fn handle<E>(&mut self, input: &Input, cx: &mut Context<'_, E>) -> Vec<KafkaClientEvent> {
        cx.capture_events::<KafkaClientEvent>(|cx| self.advance(input, cx))
    }

    /// The earliest time at which the consumer needs an input.
    pub fn wake_at(&self) -> Option<Instant> {
        (self.consumer.is_some() && self.wake_at != Instant::NEVER).then_some(self.wake_at)
    }

    fn advance(&mut self, input: &Input, cx: &mut Cx<'_>) {
        let now = cx.now();
        self.now = now;
        // Closing waits for the application as a rebalance does, so it counts as polling.
        let (is_polling, deadline) = match self.call {
            Some(Call::Poll { timeout }) => (true, now + timeout),
            Some(Call::Close) => (true, now + CLOSE_TIMEOUT),
            Some(Call::Commit { .. }) => (false, now + COMMIT_TIMEOUT),
            Some(Call::CommitEnded(_)) | None => (false, Instant::NEVER),
        };
        let deadline = *self.deadline.get_or_insert(deadline);

        if is_polling && self.consumer.is_none() && self.final_error.is_none() {
            let ClientKind::Consumer(config) = &self.config.kind else {
                unreachable!("the configuration describes a consumer")
            };
            let consumer = Consumer::new(&self.config, config.clone(), cx);
            self.consumer = Some(Consumer { caller: Some(Box::default()), ..consumer });
        }
        let Some(consumer) = &mut self.consumer else { return };

        consumer.caller().is_polling = is_polling;
        let next = consumer.handle(input, cx);
        if is_polling {
            let has_partitions = !consumer.assignment().is_empty();
            consumer.caller().had_partitions = has_partitions;
        }
        if let Some(Call::Commit { is_sent }) = &mut self.call {
            if let Some(result) = consumer.commit_sync(is_sent, cx) {
                self.call = Some(Call::CommitEnded(result));
            } else if deadline <= now {
                self.call = Some(Call::CommitEnded(Err(KafkaError::TimedOut)));
            }
        }
        self.wake_at = next.min(consumer.client.wake_at()).min(next_after(now, &[deadline]));

        let fatal_error = consumer.caller().fatal_error;
        let is_closed = consumer.is_closed() || self.final_error.is_some() && deadline <= now;
        if let Some(code) = fatal_error {
            self.final_error = Some(KafkaError::Broker(code));
        }
        if fatal_error.is_some() || is_closed {
            self.consumer = None;
        }
    }
}

/// What a [`Consumer`] keeps for the code that calls it.
#[derive(Debug, Default)]
pub(super) struct Caller {
    pub is_polling: bool,
    pub fatal_error: Option<ErrorCode>,
    /// Each record is paired with the leader epoch of its batch.
    unread: VecDeque<(Record, LeaderEpoch)>,
    /// Whether the consumer had partitions when the last `poll` ended.
    had_partitions: bool,
    is_commit_in_flight: bool,
    /// The error code of the last manual commit.
    commit_code: i16,
}

impl Caller {
    pub fn awaits_records(&self) -> bool {
        self.is_polling && self.unread.is_empty()
    }

    /// Adds the records of a batch, except those before the offset `from`.
    pub fn add_unread(
        &mut self,
        partition: i32,
        from: Offset,
        epoch: LeaderEpoch,
        records: Vec<(Offset, record_batch::Record)>,
    ) {
        for (offset, record) in records.into_iter().filter(|(offset, _)| *offset >= from) {
            let record = Record {
                partition,
                offset: offset.0,
                key: record.key.map(|key| key.to_vec()),
                is_tombstone: record.value.is_none(),
                value: record.value.unwrap_or_default().to_vec(),
            };
            self.unread.push_back((record, epoch));
        }
    }

    pub fn first_unread(&self, partition: i32) -> Option<CommittedOffset> {
        let (record, epoch) =
            self.unread.iter().find(|(record, _)| record.partition == partition)?;
        Some((Offset(record.offset), *epoch))
    }

    /// Discards unread records after a revocation or a log truncation.
    pub fn discard(&mut self, is_outdated: impl Fn(&Record) -> bool) {
        self.unread.retain(|(record, _)| !is_outdated(record));
    }
}

/// Whether the Java consumer throws this group error to the application instead of rejoining.
pub(super) fn is_fatal(code: i16) -> bool {
    matches!(
        code,
        error::FENCED_INSTANCE_ID
            | error::UNRELEASED_INSTANCE_ID
            | error::INVALID_SESSION_TIMEOUT
            | error::INCONSISTENT_GROUP_PROTOCOL
            | error::GROUP_MAX_SIZE_REACHED
            | error::UNSUPPORTED_ASSIGNOR
            | error::UNSUPPORTED_VERSION
    )
}

impl Consumer {
    fn caller(&mut self) -> &mut Caller {
        self.caller.as_deref_mut().expect("the consumer is embedded")
    }

    fn assignment(&self) -> Vec<i32> {
        match &self.group {
            Some(group) => group.membership().owned().to_vec(),
            None => self.assigned.keys().copied().collect(),
        }
    }

    fn take_unread(&mut self) -> Vec<Record> {
        if !self.may_consume() {
            return Vec::new();
        }
        let limit = self.config.poll_records_max as usize;
        let unread = &mut self.caller().unread;
        let count = limit.min(unread.len());
        unread.drain(..count).map(|(record, _)| record).collect()
    }

    /// Sends or retries a manual commit, and returns its result once there is one
    /// (`ConsumerCoordinator.commitOffsetsSync`).
    fn commit_sync(
        &mut self,
        is_sent: &mut bool,
        cx: &mut Cx<'_>,
    ) -> Option<Result<(), KafkaError>> {
        let Self { group: Some(group), caller: Some(caller), client, assigned, .. } = self else {
            unreachable!("only an embedded group member commits manually")
        };
        // This also waits for the request of a cancelled call, whose result must not be reported.
        if caller.is_commit_in_flight {
            return None;
        }
        if std::mem::take(is_sent) && !errors::is_retriable(caller.commit_code) {
            return Some(match caller.commit_code {
                error::NONE => Ok(()),
                error::REBALANCE_IN_PROGRESS => Err(KafkaError::RebalanceInProgress),
                error::UNKNOWN_MEMBER_ID
                | error::ILLEGAL_GENERATION
                | error::STALE_MEMBER_EPOCH => Err(KafkaError::CommitFailed),
                code => Err(KafkaError::Broker(ErrorCode(code))),
            });
        }

        if !group.membership().is_reading() {
            let has_lost_partitions = caller.had_partitions && !group.membership().awaits_offsets();
            return Some(if has_lost_partitions { Err(KafkaError::CommitFailed) } else { Ok(()) });
        }
        let positions = consumed_positions(assigned, Some(&**caller));
        if positions.is_empty() {
            return Some(Ok(()));
        }
        if group.is_rebalancing() {
            return Some(Err(KafkaError::RebalanceInProgress));
        }

        let member = group.membership_mut();
        let coordinator = member.coordinator?;
        if member.retry_at <= cx.now() && client.is_ready(coordinator, cx) {
            let request = member.offset_commit(&positions, cx);
            client.send(coordinator, &request, Some(ConsumerRequest::ManualCommit), cx);
            caller.is_commit_in_flight = true;
            *is_sent = true;
        }
        None
    }

    pub(super) fn manual_commit_ended(&mut self, code: i16, cx: &mut Cx<'_>) {
        let Self { group: Some(group), caller: Some(caller), .. } = self else {
            unreachable!("only an embedded group member commits manually")
        };
        caller.is_commit_in_flight = false;
        caller.commit_code = code;
        if code == error::NONE {
            return;
        }
        cx.emit(KafkaClientEvent::GroupRequestRejected {
            group: group.membership().config.id.clone(),
            is_commit: true,
            code: ErrorCode(code),
            by: group.membership().coordinator.map(coordinator_connection),
        });
        if is_fatal(code) {
            caller.fatal_error = Some(ErrorCode(code));
        } else {
            group.handle_error(code, cx.now());
        }
    }
}
