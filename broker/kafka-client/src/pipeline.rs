//! A pipeline: a consume-transform-produce application that produces one record to another topic
//! for each record it consumes.
//!
//! Without transactions, the application flushes its producer before polling again, and the
//! consumer commits its positions as usual. With transactions, the input offsets are committed
//! together with the output (`sendOffsetsToTransaction`), the input of an aborted transaction is
//! reprocessed, and rebalances wait for the transaction to end.

use std::collections::VecDeque;

use kafka_wire::id::{Offset, TopicPartition, TransactionResult};
use kafka_wire::messages as m;
use m::txn_offset_commit_request::{TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic};
use machine::{Duration, Input, Instant};

use crate::event::KafkaClientEvent;
use crate::producer::Producer;
use crate::transactions::Progress;
use crate::{ClientConfig, Cx, ProducerConfig};

#[derive(Debug)]
pub struct Pipeline {
    pub producer: Producer,
    processing_time: Duration,
    /// Consumed records, kept until their output is sent or their transaction commits. Each entry
    /// includes the time at which its output is ready.
    input: VecDeque<(TopicPartition, Offset, Instant)>,
    /// The number of `input` records that are in the current transaction.
    processed: usize,
    /// An offset commit template for the current assignment (`ConsumerGroupMetadata`); `None` while
    /// the partitions may belong to other members.
    membership: Option<m::TxnOffsetCommitRequest>,
    /// Whether the group coordinator rejected an offset commit since the consumer last checked.
    was_rejected: bool,
}

impl Pipeline {
    pub fn new(
        client: &ClientConfig,
        config: &ProducerConfig,
        processing_time: Duration,
        cx: &mut Cx<'_>,
    ) -> Self {
        let config =
            ProducerConfig { batches_max: Some(0), records_per_batch: 1, ..config.clone() };
        Self {
            producer: Producer::new(client, config, cx),
            input: VecDeque::new(),
            processed: 0,
            membership: None,
            was_rejected: false,
            processing_time,
        }
    }

    pub fn consumed(&mut self, partition: &TopicPartition, offsets: &[Offset], now: Instant) {
        if self.membership.is_none() && self.producer.transactions.is_some() {
            return;
        }
        let mut ready_at = self.input.back().map_or(now, |(.., at)| now.max(*at));
        for offset in offsets {
            ready_at += self.processing_time;
            self.input.push_back((partition.clone(), *offset, ready_at));
        }
    }

    /// When the next output is ready, if that is after `now`.
    pub fn next_input_at(&self, now: Instant) -> Instant {
        let next = self.input.get(self.processed).map(|(.., at)| *at);
        next.filter(|at| *at > now).unwrap_or(Instant::NEVER)
    }

    /// Called when the member receives an assignment.
    pub fn set_group_metadata(&mut self, membership: m::TxnOffsetCommitRequest) {
        let generation = membership.generation_id_or_member_epoch;
        self.membership = Some(membership);
        self.set_generation(generation);
    }

    /// Called when the member keeps its partitions in a new generation.
    pub fn set_generation(&mut self, generation: i32) {
        let open = self
            .producer
            .transactions
            .as_mut()
            .and_then(|transactions| transactions.offsets.as_mut());
        for commit in
            self.membership.iter_mut().chain(open).filter(|commit| !commit.member_id.is_empty())
        {
            commit.generation_id_or_member_epoch = generation;
        }
    }

    /// Returns whether the input was discarded, in which case the consumer must read it again.
    pub fn take_rejection(&mut self) -> bool {
        std::mem::take(&mut self.was_rejected)
    }

    /// Whether the application is blocked on its producer and therefore not polling.
    pub fn is_blocked(&self, now: Instant) -> bool {
        match &self.producer.transactions {
            Some(transactions) => !transactions.accepts_records(now),
            None => !self.is_flushed(),
        }
    }

    /// Whether the output for all input is acknowledged or, with transactions, committed.
    pub fn is_flushed(&self) -> bool {
        self.input.is_empty() && self.producer.view().in_progress == 0
    }

    /// Handles an input and returns the pipeline's next wake-up time.
    pub fn handle(&mut self, input: &Input, cx: &mut Cx<'_>) -> Instant {
        match self.producer.receive(input, cx) {
            Some(Progress::Ended { result, .. }) => {
                let processed = std::mem::take(&mut self.processed);
                if result == TransactionResult::Commit {
                    self.input.drain(..processed);
                }
            }
            Some(Progress::OffsetsRejected) => {
                self.input.clear();
                self.membership = None;
                self.was_rejected = true;
            }
            Some(Progress::Initialized(_)) | None => {}
        }
        while let Some((source, offset, ready_at)) = self.input.get(self.processed).cloned()
            && ready_at <= cx.now()
            && let Some((to, number)) = self.producer.send_records(cx)
        {
            if let Some(transactions) = &mut self.producer.transactions {
                self.processed += 1;
                let membership = || {
                    self.membership
                        .clone()
                        .expect("input is only consumed while group metadata is set")
                };
                set_offset(
                    transactions.offsets.get_or_insert_with(membership),
                    &source,
                    offset.0 + 1,
                );
            } else {
                self.input.pop_front();
            }
            let to = self.producer.partition(to);
            cx.emit(KafkaClientEvent::Processed { source, offset, to, number });
        }
        self.producer.poll(cx).min(self.next_input_at(cx.now()))
    }
}

fn set_offset(commit: &mut m::TxnOffsetCommitRequest, of: &TopicPartition, offset: i64) {
    let name = || m::TopicName(of.topic.to_string().into());
    commit.topics.resize_with(1, || TxnOffsetCommitRequestTopic::default().with_name(name()));
    let partitions = &mut commit.topics[0].partitions;
    partitions.retain(|known| known.partition_index != of.partition);
    let partition = TxnOffsetCommitRequestPartition::default().with_partition_index(of.partition);
    partitions.push(partition.with_committed_offset(offset));
}
