//! The requests of programs that report no events of their own, as seen on the wire.

use std::sync::Arc;

use bytes::Bytes;
use kafka_client::Command;
use kafka_client::event::OffsetCommit;
use kafka_wire::id::{Offset, ProducerIdAndEpoch, TopicPartition, TransactionResult};
use machine::Instant;

use crate::{ClientId, KafkaModel};

/// Only records and transactions are followed to their responses. Any other request may take
/// effect at any later time, or never.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProgramEvent {
    /// The bytes are a batch that has only this record.
    Sent(SentRecord, Bytes),
    Acknowledged {
        record: SentRecord,
        offset: Offset,
    },
    CommitRequested(ProducerIdAndEpoch),
    TransactionEnded(ProducerIdAndEpoch, TransactionResult),
    OffsetsSent(OffsetCommit),
    CommandSent(Arc<Command>),
    /// A request that may create the topic automatically.
    TopicUsed(String),
    /// A request that may leave a topic's configs with their defaults, or with derived values.
    ConfigsReset(String),
    /// A request to delete the records before an offset.
    RecordsDeleted(TopicPartition, Offset),
}

/// One attempt to send a record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SentRecord {
    pub partition: TopicPartition,
    /// Unique in the run.
    pub number: u64,
    pub acks: i16,
    pub transaction: Option<ProducerIdAndEpoch>,
}

impl SentRecord {
    /// Each transactional producer is a client, with an id above those of all nodes.
    fn client(&self) -> ClientId {
        let producer = self.transaction.map_or(0, |producer| producer.id + 1);
        ClientId(u32::MAX - producer as u32)
    }
}

impl KafkaModel {
    pub fn observe_program(&mut self, now: Instant, event: &ProgramEvent) {
        let Self { operations, topics, logs, groups, program_transactions: open, .. } = self;
        match event {
            ProgramEvent::Sent(record, bytes) => {
                let transaction = record.transaction.map(|producer| {
                    *open.entry(producer).or_insert_with(|| operations.prepare(now))
                });
                let SentRecord { partition, number, .. } = record;
                logs.produced(partition, record.client(), *number, bytes, transaction);
            }
            ProgramEvent::Acknowledged { record, offset } => {
                let SentRecord { partition, number, acks, .. } = record;
                logs.acknowledged(partition, record.client(), *number, *offset, *acks, now);
            }
            ProgramEvent::CommitRequested(producer) => {
                if let Some(transaction) = open.get(producer) {
                    operations.set_requested(*transaction, true);
                }
            }
            ProgramEvent::TransactionEnded(producer, result) => {
                if let Some(transaction) = open.remove(producer)
                    && *result == TransactionResult::Commit
                {
                    operations.succeeded(transaction, now);
                }
            }
            ProgramEvent::OffsetsSent(commit) => {
                groups.commit_sent(commit, operations.request(now));
            }
            ProgramEvent::CommandSent(command) => match &**command {
                Command::DeleteGroup { group } => {
                    groups.deletion_sent(group, operations.request(now));
                }
                command => topics.program_command_sent(command, operations.request(now)),
            },
            ProgramEvent::TopicUsed(topic) => topics.client_uses(topic),
            ProgramEvent::ConfigsReset(topic) => topics.configs_reset(topic),
            ProgramEvent::RecordsDeleted(partition, before) => logs.deleted(partition, *before),
        }
    }
}
