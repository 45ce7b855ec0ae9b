//! Verifies exactly-once processing (KIP-98, KIP-447). An application that commits its input
//! offsets in the same transaction as its output must have exactly one output for each input below
//! the committed offsets.

use std::collections::BTreeMap;
use std::sync::Arc;

use kafka_client::cluster_contents::{ClusterContents, Visibility};
use kafka_client::event::OffsetCommit;
use kafka_wire::id::{Offset, TopicPartition};
use locales::message;
use machine::{Duration, Instant, SortedMap, SortedSet};

use crate::ClientId;
use crate::finding::{Finding, FindingSubject, Guarantee};
use crate::groups::Groups;
use crate::operations::{OperationId, ReadView};
use crate::topics::Topics;

#[derive(Debug, Default)]
pub struct Pipelines {
    group_of_client: SortedMap<ClientId, Arc<str>>,
    inputs: SortedMap<(Arc<str>, TopicPartition), ProcessedPartition>,
    /// The input record for each unacknowledged output.
    unacknowledged: BTreeMap<SendKey, InputRecord>,
    /// The groups whose transactional offset commits carry no generation. Before Kafka 2.5, a
    /// member that has lost a partition can still commit offsets for it.
    unfenced_groups: SortedSet<Arc<str>>,
}

/// One input partition of a consumer group.
#[derive(Debug, Default)]
struct ProcessedPartition {
    /// The acknowledged outputs for each processed record.
    outputs: BTreeMap<Offset, Vec<OutputRecord>>,
    /// Whether a member has found no committed offset and is about to reset its position.
    awaits_position: bool,
    /// The highest offset to which a member has reset its position. Earlier records may have been
    /// skipped.
    chosen_position: Offset,
    /// Whether a position was ever out of range, after which records may be processed again.
    was_reset: bool,
}

/// Identifies one `send` call of a client's current process.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct SendKey {
    client: ClientId,
    partition: TopicPartition,
    number: u64,
}

#[derive(Debug)]
struct InputRecord {
    partition: TopicPartition,
    offset: Offset,
    /// The transaction in which the record was processed.
    transaction: OperationId,
}

#[derive(Debug)]
struct OutputRecord {
    partition: TopicPartition,
    offset: Offset,
    transaction: OperationId,
}

impl Pipelines {
    pub fn offset_fetched(
        &mut self,
        client: ClientId,
        group: &Arc<str>,
        partition: &TopicPartition,
        offset: Offset,
    ) {
        self.group_of_client.insert(client, group.clone());
        let input = self.inputs.entry((group.clone(), partition.clone())).or_default();
        input.awaits_position |= offset == Offset::UNKNOWN;
    }

    fn input(
        &mut self,
        client: ClientId,
        partition: &TopicPartition,
    ) -> Option<&mut ProcessedPartition> {
        self.inputs.get_mut(&(self.group_of_client.get(&client)?.clone(), partition.clone()))
    }

    pub fn position_set(
        &mut self,
        client: ClientId,
        partition: &TopicPartition,
        offset: Offset,
        is_reset: bool,
    ) {
        let Some(input) = self.input(client, partition) else { return };
        input.was_reset |= is_reset;
        if std::mem::take(&mut input.awaits_position) || is_reset {
            input.chosen_position = input.chosen_position.max(offset);
        }
    }

    pub fn processed(
        &mut self,
        client: ClientId,
        source: &TopicPartition,
        offset: Offset,
        to: &TopicPartition,
        number: u64,
        transaction: OperationId,
    ) {
        // The entry makes `compare` verify this record even if no output is ever acknowledged.
        let input = self.input(client, source).expect("the partition was assigned");
        input.outputs.entry(offset).or_default();
        self.unacknowledged.insert(
            SendKey { client, partition: to.clone(), number },
            InputRecord { partition: source.clone(), offset, transaction },
        );
    }

    pub fn commit_sent(&mut self, commit: &OffsetCommit) {
        if commit.generation < 0 {
            self.unfenced_groups.insert(commit.group.clone());
        }
    }

    /// Records an acknowledged batch. A batch has one record per `send` call, and takes the number
    /// of the first call.
    #[inline]
    pub fn acknowledged(
        &mut self,
        partition: &TopicPartition,
        client: ClientId,
        number: u64,
        base: Offset,
        records: u32,
    ) {
        if self.unacknowledged.is_empty() {
            return;
        }

        let first = SendKey { client, partition: partition.clone(), number };
        let last = SendKey { client, partition: partition.clone(), number: u64::MAX };
        let inputs: Vec<_> = self
            .unacknowledged
            .extract_if(first..=last, |_, _| true)
            .take(records as usize)
            .map(|(_, input)| input)
            .collect();

        for (offset, source) in (base.0..).map(Offset).zip(inputs) {
            let transaction = source.transaction;
            let output = OutputRecord { partition: partition.clone(), offset, transaction };
            let input = self.input(client, &source.partition).expect("the partition was assigned");
            input.outputs.entry(source.offset).or_default().push(output);
        }
    }

    /// A new process restarts its `send` numbering.
    pub fn client_started(&mut self, client: ClientId) {
        self.unacknowledged.retain(|send, _| send.client != client);
    }

    pub fn compare(
        &self,
        contents: &ClusterContents,
        topics: &Topics,
        groups: &Groups,
        read: ReadView<'_>,
    ) -> Vec<Finding> {
        let offsets_retention =
            Duration::from_millis(topics.properties().offsets_retention_ms().unsigned_abs());
        let may_expire = Instant::ZERO + offsets_retention < read.started_at;

        let mut findings = Vec::new();
        for ((group, partition), input) in &self.inputs {
            let outputs = input.outputs.values().flatten().map(|output| &output.partition.topic);
            let involved: SortedSet<_> = outputs.chain([&partition.topic]).collect();
            if involved.iter().any(|topic| topics.log_rules(topic, read).may_be_deleted) {
                continue;
            }

            let may_repeat = input.was_reset
                || may_expire
                || groups.may_be_deleted(group)
                || self.unfenced_groups.contains(group);
            let committed = contents.offsets.get(group).and_then(|offsets| offsets.get(partition));
            let done = input.chosen_position..committed.copied().unwrap_or_default();

            for (offset, outputs) in &input.outputs {
                let mut visible = outputs.iter().filter(|output| output.is_visible(contents, read));
                let what = match (visible.next(), visible.next()) {
                    (Some(one), Some(other)) if !may_repeat => {
                        message!("two-outputs", "has two outputs: {one} and {other}")
                    }
                    _ if done.contains(offset)
                        && outputs.iter().all(|output| output.is_aborted(contents, read)) =>
                    {
                        message!(
                            "no-output-record",
                            "has no output, but the group has committed offset {offset}",
                            offset = done.end
                        )
                    }
                    _ => continue,
                };

                let message = message!(
                    "input-violation",
                    "in group {group}, the input {partition}:{offset} {@what}"
                );
                let finding = Finding::new(
                    Guarantee::ExactlyOnce,
                    FindingSubject::Group(group.clone()),
                    message,
                );
                let outputs =
                    outputs.iter().map(|output| (output.partition.clone(), output.offset));
                let records = outputs.chain([(partition.clone(), *offset)]).collect();
                findings.push(Finding { records, ..finding });
                // Each input partition gets at most one finding.
                break;
            }
        }
        findings
    }
}

impl OutputRecord {
    /// The output's visibility, or `None` if that part of the log was not read.
    fn visibility(&self, contents: &ClusterContents) -> Option<Visibility> {
        let batches = &contents.logs.get(&self.partition)?.batches;
        let batch = batches.get(batches.partition_point(|batch| batch.last < self.offset))?;
        if batch.base > self.offset || batch.records == 0 {
            return None;
        }
        Some(batch.visibility)
    }

    fn is_visible(&self, contents: &ClusterContents, read: ReadView<'_>) -> bool {
        read.has_succeeded(self.transaction)
            || self.visibility(contents) == Some(Visibility::Committed)
    }

    fn is_aborted(&self, contents: &ClusterContents, read: ReadView<'_>) -> bool {
        !read.may_see(self.transaction) || self.visibility(contents) == Some(Visibility::Aborted)
    }
}

impl std::fmt::Display for OutputRecord {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}:{}", self.partition, self.offset)
    }
}
