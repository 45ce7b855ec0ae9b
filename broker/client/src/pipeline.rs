//! The application of a consumer that writes one record to another topic for each one that it reads
//! (read-process-write).
//!
//! Without transactions, the application flushes its producer before it polls again, and the
//! consumer commits its positions as usual. With them, the offsets of the input are committed
//! together with the output (`sendOffsetsToTransaction`), the input of an aborted transaction is
//! processed again, and rebalances wait for the end of the transaction.

use std::collections::VecDeque;

use kafka_wire::id::{Offset, TopicPartition, TransactionResult};
use kafka_wire::messages as m;
use m::txn_offset_commit_request::{TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic};
use machine::{Input, Instant};

use crate::event::KafkaClientEvent;
use crate::producer::Producer;
use crate::transactions::Progress;
use crate::{ClientConfig, Cx, ProducerConfig};

#[derive(Debug)]
pub struct Pipeline {
    pub producer: Producer,
    /// Consumed records, until they are sent or their transaction is committed.
    input: VecDeque<(TopicPartition, Offset)>,
    /// How many of them are in the current transaction.
    processed: usize,
    /// A commit without offsets for the current assignment (`ConsumerGroupMetadata`); `None` while
    /// the partitions may belong to others.
    pub membership: Option<m::TxnOffsetCommitRequest>,
}

impl Pipeline {
    pub fn new(client: &ClientConfig, config: &ProducerConfig, cx: &mut Cx<'_>) -> Self {
        let config =
            ProducerConfig { batches_max: Some(0), records_per_batch: 1, ..config.clone() };
        Self {
            producer: Producer::new(client, config, cx),
            input: VecDeque::new(),
            processed: 0,
            membership: None,
        }
    }

    pub fn consumed(&mut self, partition: &TopicPartition, offsets: impl Iterator<Item = Offset>) {
        if self.membership.is_some() || self.producer.transactions.is_none() {
            self.input.extend(offsets.map(|offset| (partition.clone(), offset)));
        }
    }

    /// Whether the application waits for its producer, and does not poll.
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

    /// Returns when the pipeline needs the next input.
    pub fn handle(&mut self, input: &Input, cx: &mut Cx<'_>) -> Instant {
        match self.producer.receive(input, cx) {
            Some(Progress::Ended(result)) => {
                let processed = std::mem::take(&mut self.processed);
                if result == TransactionResult::Commit {
                    self.input.drain(..processed);
                }
            }
            Some(Progress::OffsetsRefused) => {
                self.input.clear();
                self.membership = None;
            }
            Some(Progress::Initialized(_)) | None => {}
        }
        while let Some((source, offset)) = self.input.get(self.processed).cloned()
            && let Some((to, number)) = self.producer.send_records(cx)
        {
            if let Some(transactions) = &mut self.producer.transactions {
                self.processed += 1;
                let membership = || self.membership.clone().expect("without it there is no input");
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
        self.producer.poll(cx)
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
