//! The requests of programs that report no events of their own, as seen on the wire.

use std::sync::Arc;

use bytes::Bytes;
use kafka_client::Command;
use kafka_client::event::OffsetCommit;
use kafka_wire::id::{Offset, ProducerIdAndEpoch, TopicPartition, TransactionResult};
use machine::Instant;

use crate::operations::OperationId;
use crate::{ClientId, KafkaModel, SINGLE_ATTEMPT_TIME};

/// A request may take effect at any later time, or never, until a response reports its success.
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
    OffsetsSent {
        request: RequestId,
        commit: OffsetCommit,
        transaction: Option<ProducerIdAndEpoch>,
    },
    /// A request to join this consumer group, with either protocol.
    JoinRequested(String),
    CommandSent(RequestId, Arc<Command>),
    /// A response to offsets or commands, with the resources that it reports as changed.
    Answered(RequestId, Vec<ChangedResource>),
    /// A request that may create the topic automatically.
    TopicUsed(String),
    /// A request that may leave a topic's configs with their defaults, or with derived values.
    ConfigsReset(String),
    /// The request may delete the records before the offset. Its response can lower that bound.
    RecordsDeleted(RequestId, TopicPartition, Offset),
}

/// Identifies one attempt to send a request, among all programs of a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct RequestId(pub u64);

/// A part of a request that has its own error code in the response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ChangedResource {
    Topic(String),
    Partition(TopicPartition),
    Group(String),
}

/// An operation that succeeds if the response reports all of its resources as changed.
#[derive(Debug)]
pub struct PendingOperation {
    id: OperationId,
    resources: Vec<ChangedResource>,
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
            ProgramEvent::OffsetsSent { commit, transaction: Some(producer), .. } => {
                let transaction = open.entry(*producer).or_insert_with(|| operations.prepare(now));
                groups.commit_sent(commit, *transaction);
            }
            ProgramEvent::OffsetsSent { request, commit, transaction: None } => {
                let id = operations.request(now);
                groups.commit_sent(commit, id);
                let partitions = commit.offsets.iter().map(|(partition, _)| partition.clone());
                self.await_response(*request, id, partitions.map(ChangedResource::Partition));
            }
            ProgramEvent::CommandSent(request, command) => {
                self.program_command_sent(now, *request, command)
            }
            ProgramEvent::Answered(request, changed) => {
                self.program_answered(now, *request, changed)
            }
            ProgramEvent::JoinRequested(_) => {}
            ProgramEvent::TopicUsed(topic) => topics.client_uses(topic),
            ProgramEvent::ConfigsReset(topic) => topics.configs_reset(topic),
            ProgramEvent::RecordsDeleted(request, partition, before) => {
                logs.deleted(*request, partition, *before)
            }
        }
    }

    fn program_command_sent(&mut self, now: Instant, request: RequestId, command: &Command) {
        let id = self.operations.request(now);
        self.topics.program_command_sent(command, id);
        match command {
            Command::CreateTopic { topic, .. }
            | Command::DeleteTopic { topic }
            | Command::AddPartitions { topic, .. }
            | Command::AlterConfig { topic, .. } => {
                self.await_response(request, id, [ChangedResource::Topic(topic.clone())]);
            }
            Command::ReassignPartitions { topic, replicas, .. } => {
                let partitions =
                    replicas.keys().map(|number| TopicPartition::new(topic.as_str(), *number));
                self.await_response(request, id, partitions.map(ChangedResource::Partition));
            }
            Command::DeleteGroup { group } => {
                self.groups.deletion_sent(group, id);
                // A transaction marker may restore the group's offsets.
                if !self.groups.has_transactions(group) {
                    self.await_response(request, id, [ChangedResource::Group(group.clone())]);
                }
            }
            _ => {}
        }
    }

    fn await_response(
        &mut self,
        request: RequestId,
        id: OperationId,
        resources: impl IntoIterator<Item = ChangedResource>,
    ) {
        let operation = PendingOperation { id, resources: Vec::from_iter(resources) };
        self.program_requests.entry(request).or_default().push(operation);
    }

    fn program_answered(&mut self, now: Instant, request: RequestId, changed: &[ChangedResource]) {
        for operation in self.program_requests.remove(&request).unwrap_or_default() {
            if !operation.resources.iter().all(|resource| changed.contains(resource)) {
                continue;
            }
            self.operations.succeeded(operation.id, now);
            if now > self.operations.requested_at(operation.id) + SINGLE_ATTEMPT_TIME {
                self.operations.may_repeat(operation.id);
            }
        }
    }
}
