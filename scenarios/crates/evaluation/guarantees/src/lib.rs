//! Black-box checks of Kafka's guarantees. [`KafkaModel`] is based on Kafka's documentation and the
//! KIPs. It observes the requests and responses of clients and admin tools, and compares them with
//! what a client reads back. It shares no code with the servers and receives none of their events.
//!
//! A request without a successful response may take effect at any later time, or never. The model
//! therefore tracks the set of possible values rather than the actual value.
//! `docs/explanation/guarantees.md` lists each documented guarantee and how it is checked.

mod finding;
mod groups;
mod keys;
mod logs;
mod members;
mod operations;
mod pipelines;
mod programs;
mod settings;
#[cfg(test)]
mod tests;
mod topics;

use std::sync::Arc;

use kafka_client::Command;
use kafka_client::cluster_contents::ClusterContents;
use kafka_client::event::KafkaClientEvent;
use kafka_wire::id::{BrokerId, ProducerIdAndEpoch, TopicPartition, TransactionResult};
use machine::{Duration, Instant, SortedMap};

pub use finding::{Finding, FindingSubject, Guarantee};
use groups::Groups;
use logs::ProducedLogs;
use members::Members;
use operations::{OperationId, Operations};
use pipelines::Pipelines;
use programs::PendingOperation;
pub use programs::{ChangedResource, ProgramEvent, RequestId, SentRecord};
use settings::SHARE_GROUP_STATE;
pub use settings::ServerProperties;
use topics::Topics;

/// Identifies a client across all its process restarts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClientId(pub u32);

/// An admin command that takes longer than this may have been sent twice by a forwarding broker.
/// The same applies if the tool lost a connection. The first attempt can still be executed after
/// the tool has exited.
pub const SINGLE_ATTEMPT_TIME: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub struct KafkaModel {
    operations: Operations,
    topics: Topics,
    logs: ProducedLogs,
    groups: Groups,
    members: Members,
    pipelines: Pipelines,
    processes: SortedMap<ClientId, InFlightOperations>,
    /// The open transactions of programs.
    program_transactions: SortedMap<ProducerIdAndEpoch, OperationId>,
    program_requests: SortedMap<RequestId, Vec<PendingOperation>>,
}

/// The in-flight operations of a client's running process.
#[derive(Debug, Default)]
struct InFlightOperations {
    /// An admin tool's command, or a group member's last OffsetCommit.
    request: Option<OperationId>,
    has_abandoned_request: bool,
    /// The current or next transaction of a transactional producer.
    transaction: Option<OperationId>,
    /// The earliest time at which a group member can have requested its committed offsets.
    offsets_asked_after: Instant,
}

impl KafkaModel {
    pub fn new(properties: ServerProperties) -> Self {
        Self { topics: Topics::new(properties), ..Self::default() }
    }

    /// Records that a client process started. The process will request metadata for `topics`.
    pub fn client_started<'a>(&mut self, client: ClientId, topics: impl Iterator<Item = &'a str>) {
        self.processes.remove(&client);
        self.members.process_ended(client);
        self.pipelines.client_started(client);
        for topic in topics {
            self.topics.client_uses(topic);
        }
    }

    /// Records that another client process has the same `group.instance.id` as the current process
    /// of `client`.
    pub fn instance_id_shared(&mut self, client: ClientId) {
        self.members.instance_id_shared(client);
    }

    /// Records a client event. Returns the guarantee violations that it reveals.
    #[inline]
    pub fn observe(
        &mut self,
        now: Instant,
        client: ClientId,
        event: &KafkaClientEvent,
    ) -> Vec<Finding> {
        use KafkaClientEvent::*;
        match event {
            Produced { partition, batch, bytes, .. } => {
                let transaction =
                    self.processes.get(&client).and_then(|process| process.transaction);
                self.logs.produced(partition, client, *batch, bytes, transaction);
            }
            Acknowledged { partition, batch, base, records, acks, .. } => {
                self.logs.acknowledged(partition, client, *batch, *base, *acks, now);
                self.pipelines.acknowledged(partition, client, *batch, *base, *records);
            }
            Offered { .. } | Sent { .. } | Consumed { .. } | FetchedNothing { .. } => {}
            _ => return self.observe_rare(now, client, event),
        }
        Vec::new()
    }

    #[inline(never)]
    fn observe_rare(
        &mut self,
        now: Instant,
        client: ClientId,
        event: &KafkaClientEvent,
    ) -> Vec<Finding> {
        use KafkaClientEvent::*;
        let Self { operations, topics, logs, groups, members, pipelines, processes, .. } = self;
        let findings = members.observe(now, client, event);
        let process = processes.entry(client).or_default();

        match event {
            Retrying { partition, batch, .. } => logs.retried(partition, client, *batch),
            TransactionsInitialized { .. } => {
                process.transaction = Some(operations.prepare(now));
            }
            TransactionEnding { result } => {
                let transaction = process.transaction.expect("transactions were initialised");
                operations.set_requested(transaction, *result == TransactionResult::Commit);
            }
            TransactionEnded { result, .. } => {
                let transaction = process.transaction.replace(operations.prepare(now));
                if *result == TransactionResult::Commit {
                    operations.succeeded(transaction.expect("transactions were initialised"), now);
                }
            }
            Processed { source, offset, to, number } => {
                if let Some(transaction) = process.transaction {
                    pipelines.processed(client, source, *offset, to, *number, transaction);
                }
            }
            CommitSent(commit) if commit.is_transactional => {
                let transaction = process.transaction.expect("transactions were initialised");
                groups.commit_sent(commit, transaction);
                pipelines.commit_sent(commit);
            }
            CommitSent(commit) => {
                let operation = operations.request(now);
                process.request = Some(operation);
                groups.commit_sent(commit, operation);
            }
            CommitAcknowledged => {
                operations.succeeded(process.request.take().expect("a commit was sent"), now);
            }
            JoinGroupSent { .. } | PartitionsAssigned { .. } => process.offsets_asked_after = now,
            OffsetFetched { group, partition, offset } => {
                pipelines.offset_fetched(client, group, partition, *offset);
                return groups.evaluate_fetch(
                    group,
                    partition,
                    *offset,
                    process.offsets_asked_after,
                    operations,
                );
            }
            PositionSet { partition, offset, reset } => {
                pipelines.position_set(client, partition, *offset, *reset);
            }
            AdminCommandStarted { command, .. } => {
                let operation = operations.request(now);
                process.request = Some(operation);
                topics.command_sent(command, operation);
                if let Command::DeleteGroup { group } = &**command {
                    // A transaction marker may restore the group's offsets, so if the group uses
                    // transactions, a successful deletion guarantees nothing.
                    let has_transactions = groups.has_transactions(group);
                    let deletion =
                        if has_transactions { operations.request(now) } else { operation };
                    groups.deletion_sent(group, deletion);
                }
            }
            AdminRequestAbandoned => process.has_abandoned_request = true,
            AdminCommandFinished { result, .. } if result.exit_code == 0 => {
                let operation = process.request.take().expect("the command has started");
                operations.succeeded(operation, now);
                if process.has_abandoned_request
                    || now > operations.requested_at(operation) + SINGLE_ATTEMPT_TIME
                {
                    operations.may_repeat(operation);
                }
            }
            ReadBack(contents) => {
                let operation = process.request.expect("the command has started");
                let started_at = operations.requested_at(operation);
                return self.compare(contents, started_at);
            }
            _ => {}
        }
        findings
    }

    /// Verifies a partition's replicas at any point in time, for example when they are assigned.
    pub fn evaluate_replicas(
        &self,
        topic: &Arc<str>,
        number: i32,
        replicas: &[BrokerId],
    ) -> Option<Finding> {
        let partition = TopicPartition::new(topic.clone(), number);
        self.topics.evaluate_replication_factor(&partition, replicas, &self.operations)
    }

    /// Compares the model with the cluster contents from a read that started at `started_at`.
    fn compare(&self, contents: &ClusterContents, started_at: Instant) -> Vec<Finding> {
        let Self { operations, topics, logs, groups, pipelines, .. } = self;
        let read = operations.read_at(started_at);
        let mut findings = topics.compare(contents, read);
        for (partition, fetched) in &contents.logs {
            if *partition.topic == *SHARE_GROUP_STATE {
                continue;
            }
            let rules = topics.log_rules(&partition.topic, read);
            findings.extend(logs.compare(partition, fetched, &rules, contents.wall_ms, read));
        }
        findings.extend(groups.compare(contents, topics, read));
        findings.extend(pipelines.compare(contents, topics, groups, read));
        findings
    }
}
