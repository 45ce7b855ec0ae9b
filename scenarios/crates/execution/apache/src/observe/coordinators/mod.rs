//! Derives the events of the group and transaction coordinators from their requests, their log
//! lines, and the records that they write to `__consumer_offsets` and `__transaction_state`.

mod group_log;
mod groups;
mod internal_log;
#[cfg(test)]
mod tests;
mod transactions;

use std::collections::{BTreeMap, BTreeSet};

use kafka_proxy::frames::TopicNames;
use kafka_wire::Api;
use kafka_wire::id::{LeaderEpoch, Offset, TopicPartition};
use kafka_wire::topic_names::CONSUMER_OFFSETS;
use process::Activity;
use report::rule::Rule;

use super::log_line::LogLine;
use super::observer::{Observed, Observer, Role};
use super::wire::KafkaMessage;
use groups::GroupCoordinator;
use transactions::TransactionCoordinator;

#[derive(Default)]
pub struct CoordinatorObserver {
    /// The coordinators in the current process of each node.
    processes: BTreeMap<String, (GroupCoordinator, TransactionCoordinator)>,
    /// The batches that any node has written. The first to write a batch is its coordinator.
    written: BTreeSet<WrittenBatch>,
    /// The topic ids that any broker has given to a client.
    names: TopicNames,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct WrittenBatch {
    partition: TopicPartition,
    base: Offset,
    epoch: LeaderEpoch,
    crc: u32,
}

impl Observer for CoordinatorObserver {
    fn invariants(&self) -> &'static [Rule] {
        &[
            Rule::GroupCommitsAndOwners,
            Rule::GroupGenerations,
            Rule::ActiveOffsetsExpired,
            Rule::JoinGroupAnswered,
            Rule::GroupReadsAllPartitions,
            Rule::TransactionIsAtomic,
            Rule::ZombieIsFenced,
            Rule::TransactionalIdState,
            Rule::TransactionEndsInTime,
            Rule::UniqueProducerIds,
            Rule::MarkersBeforeCompletion,
            Rule::TransactionTimeout,
            Rule::ProducerFailsForAReason,
        ]
    }

    fn on_activity(&mut self, activity: &Activity, observed: &mut Observed<'_>) {
        let Role::Kafka(config) = observed.role else { return };
        if *activity == Activity::Started {
            let process = (GroupCoordinator::new(config.clone()), Default::default());
            self.processes.insert(observed.node.to_owned(), process);
        }

        let Some((groups, transactions)) = self.processes.get_mut(observed.node) else { return };
        match activity {
            Activity::Wrote { path, bytes, .. } => {
                // The cleaner changes a batch's checksum, and a follower may then replicate it.
                let cleaned = path.strip_suffix(".cleaned");
                let Some(partition) = internal_log::partition_of(cleaned.unwrap_or(path)) else {
                    return;
                };
                for (header, batch) in internal_log::valid_batches(bytes) {
                    let base = header.base_offset;
                    let is_new = self.written.insert(WrittenBatch {
                        partition: partition.clone(),
                        base,
                        epoch: header.partition_leader_epoch,
                        crc: header.crc,
                    });
                    if !is_new || cleaned.is_some() {
                        continue;
                    }

                    let decoded = if *partition.topic == *CONSUMER_OFFSETS {
                        groups.on_append(partition.partition, &header, &batch, observed)
                    } else {
                        transactions.on_append(&batch, observed)
                    };
                    if decoded.is_none() {
                        observed.gaps.push(format!("{partition}:{base} cannot be interpreted"));
                    }
                }
            }
            Activity::Closed { conn } => {
                groups.end_join(*conn, observed);
                transactions.on_closed(*conn);
            }
            Activity::Idle => groups.report_deferred(observed),
            _ => {}
        }
    }

    fn on_log_line(&mut self, line: &LogLine<'_>, observed: &mut Observed<'_>) {
        let Some((groups, transactions)) = self.processes.get_mut(observed.node) else { return };
        let decoded = if line.logger.contains(".coordinator.transaction.") {
            transactions.on_log_line(line, observed)
        } else if line.logger.contains(".coordinator.") {
            groups.on_log_line(line, observed)
        } else {
            return;
        };
        if decoded.is_none() {
            observed.gaps.push(format!("a log line cannot be interpreted: {}", line.message));
        }
    }

    fn on_message(&mut self, message: &KafkaMessage, observed: &mut Observed<'_>) {
        let Some((groups, transactions)) = self.processes.get_mut(observed.node) else { return };
        if !message.is_server {
            return;
        }

        let Some(api) = message.api() else { return };
        let decoded = match api {
            Api::Metadata if message.response_frame.is_some() => {
                message.response().map(|response| self.names.learn(response))
            }
            Api::InitProducerId | Api::EndTxn => transactions.on_message(message, observed),
            Api::JoinGroup
            | Api::SyncGroup
            | Api::Heartbeat
            | Api::ConsumerGroupHeartbeat
            | Api::OffsetCommit
            | Api::OffsetFetch
            | Api::TxnOffsetCommit
            | Api::WriteTxnMarkers => groups.on_message(message, &self.names, observed),
            _ => return,
        };

        if decoded.is_none() {
            observed.gaps.push(format!("a coordinator's {api:?} message cannot be interpreted"));
        }
    }
}
