//! Known issues with idempotent producers. Each issue is attributed to the batches that were
//! pending when it was triggered.

use broker::event::BrokerEvent;
use history::KafkaState;
use history::kafka::batches::Batches;
use history::kafka::{ClientBatchId, PartitionKey, StateChange};
use kafka_wire::error::ErrorCode;
use kafka_wire::id::{Offset, TopicPartition};
use machine::{SortedMap, SortedSet};
use scenario::known_issue::KnownIssue;
use world::NodeId;

use crate::anomaly::Anomaly;

#[derive(Debug, Default)]
pub(super) struct ProducerCauses {
    /// The offset of the snapshot from which each replica last loaded its producer state.
    snapshots: SortedMap<(PartitionKey, NodeId), Offset>,
    /// Batches that are in a log, but whose retries the broker will not recognise as duplicates.
    forgotten: SortedMap<ClientBatchId, KnownIssue>,
    /// Batches that were missing from a leader's log when it accepted a later batch.
    overtaken: SortedSet<ClientBatchId>,
}

impl ProducerCauses {
    pub fn on_event(&mut self, node: NodeId, event: &BrokerEvent, kafka: &KafkaState) {
        match event {
            BrokerEvent::ProducerStateLoaded { partition, snapshot, log_start } => {
                let Some((key, log)) = log_on(node, partition, kafka) else { return };
                if let Some(offset) = snapshot {
                    self.snapshots.insert((key, node), *offset);
                } else {
                    self.snapshots.remove(&(key, node));
                    let issue = KnownIssue::ProducerForgottenInRestart;
                    self.forget_before(*log_start, issue, key, log, kafka);
                }
            }
            BrokerEvent::ProducersForgotten { partition, log_start } => {
                let Some((key, log)) = log_on(node, partition, kafka) else { return };
                let issue = KnownIssue::ProducerForgottenWithRecords;
                self.forget_before(*log_start, issue, key, log, kafka);
            }
            BrokerEvent::UnknownProducerAccepted { partition, crc } => {
                let Some((key, log)) = log_on(node, partition, kafka) else { return };
                for (client, observed) in kafka.keyed_clients() {
                    let Some(earlier) =
                        observed.pending_batches_of(key).position(|(_, batch)| batch.crc == *crc)
                    else {
                        continue;
                    };
                    for (number, batch) in observed.pending_batches_of(key).take(earlier) {
                        if offset_of(batch.crc, log).is_none() {
                            self.overtaken.insert(ClientBatchId { client, partition: key, number });
                        }
                    }
                }
            }
            _ => {}
        }
    }

    /// Records that a replica has lost the producer state for the batches before its log start
    /// offset.
    fn forget_before(
        &mut self,
        log_start: Offset,
        issue: KnownIssue,
        partition: PartitionKey,
        log: &Batches,
        kafka: &KafkaState,
    ) {
        for (client, observed) in kafka.keyed_clients() {
            for (number, batch) in observed.pending_batches_of(partition) {
                if batch.first_sent_at.is_some()
                    && offset_of(batch.crc, log).is_some_and(|offset| offset < log_start)
                {
                    self.forgotten.insert(ClientBatchId { client, partition, number }, issue);
                }
            }
        }
    }

    /// Detects when a leader rejects a retried batch that precedes the leader's producer snapshot,
    /// or that a later batch overtook. The producer then assigns new sequence numbers to all its
    /// in-flight batches, so they are all marked as affected by the known issue.
    pub fn on_change(&mut self, change: &StateChange, kafka: &KafkaState) {
        let StateChange::BatchRefused { client, by, batch, error, .. } = change else { return };
        if *error != ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER {
            return;
        }

        let producer = kafka.client(*client);
        let id = |number| ClientBatchId { client: *client, partition: by.partition, number };
        let issue = if let Some(snapshot) =
            self.snapshots.get(&(by.partition, kafka.broker(by.broker).node))
            && let Some(leader) = kafka.replica(*by)
            && offset_of(batch.crc, &leader.log).is_some_and(|offset| offset < *snapshot)
        {
            KnownIssue::SnapshotHasOnlyLastBatch
        } else if producer
            .pending_batches_of(by.partition)
            .any(|(number, other)| other.crc == batch.crc && self.overtaken.contains(&id(number)))
        {
            KnownIssue::FirstBatchOvertaken
        } else {
            return;
        };

        for (number, pending) in producer.pending_batches_of(by.partition) {
            if pending.first_sent_at.is_some() {
                self.forgotten.insert(id(number), issue);
            }
        }
    }

    pub fn process_exited(&mut self, node: NodeId, kafka: &KafkaState) {
        self.forgotten.retain(|batch, _| kafka.client(batch.client).node != node);
        self.overtaken.retain(|batch| kafka.client(batch.client).node != node);
    }

    pub fn explain(&self, anomaly: &Anomaly) -> Option<KnownIssue> {
        match anomaly {
            Anomaly::Duplicate(batch) => self.forgotten.get(batch).copied(),
            Anomaly::OutOfOrder(batch) if self.overtaken.contains(batch) => {
                Some(KnownIssue::FirstBatchOvertaken)
            }
            _ => None,
        }
    }

    /// Returns the known issue if a producer's oldest pending batch was overtaken by a later batch.
    pub fn explain_wait(
        &self,
        node: NodeId,
        name: &TopicPartition,
        kafka: &KafkaState,
    ) -> Option<KnownIssue> {
        let partition = kafka.find_partition_key(&name.topic, name.partition)?;
        let (client, observed) = kafka.keyed_clients().find(|(_, client)| client.node == node)?;
        let (oldest, _) = observed.pending_batches_of(partition).next()?;
        let is_cause =
            self.overtaken.contains(&ClientBatchId { client, partition, number: oldest });
        is_cause.then_some(KnownIssue::FirstBatchOvertaken)
    }
}

fn log_on<'a>(
    node: NodeId,
    name: &TopicPartition,
    kafka: &'a KafkaState,
) -> Option<(PartitionKey, &'a Batches)> {
    let key = kafka.find_partition_key(&name.topic, name.partition)?;
    Some((key, &kafka.replica_on(node, &name.topic, name.partition)?.log))
}

/// Returns the base offset of the first batch with this checksum, even if retention has deleted the
/// batch.
fn offset_of(crc: u32, log: &Batches) -> Option<Offset> {
    log.from_index(0).iter().find(|batch| batch.crc == crc).map(|batch| batch.base_offset)
}
