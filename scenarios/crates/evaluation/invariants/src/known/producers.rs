//! Known issues in which a broker does not know an idempotent producer's pending batches.

use broker::event::BrokerEvent;
use history::KafkaState;
use history::kafka::batches::Batches;
use history::kafka::{PartitionKey, StateChange};
use kafka_wire::error::ErrorCode;
use kafka_wire::id::{Offset, TopicPartition};
use machine::SortedMap;
use scenario::known_issue::KnownIssue;
use world::NodeId;

use crate::kafka::clients::BATCHES_RETAINED;

#[derive(Debug, Default)]
pub(super) struct ProducerCauses {
    /// The offset of the snapshot from which each replica last loaded its producer state.
    snapshots: SortedMap<(PartitionKey, NodeId), Offset>,
    /// The batches that a leader has stored but rejected, by producer and checksum, and whether it
    /// had forgotten them by the first rejection.
    rejected: SortedMap<(NodeId, PartitionKey, u32), bool>,
}

impl ProducerCauses {
    pub fn on_event(
        &mut self,
        node: NodeId,
        event: &BrokerEvent,
        kafka: &KafkaState,
    ) -> Option<KnownIssue> {
        match event {
            BrokerEvent::ProducerStateLoaded { partition, snapshot, log_start } => {
                let (key, log) = log_on(node, partition, kafka)?;
                if let Some(offset) = snapshot {
                    self.snapshots.insert((key, node), *offset);
                    return None;
                }
                self.snapshots.remove(&(key, node));
                has_pending_batch_before(*log_start, key, log, kafka)
                    .then_some(KnownIssue::ProducerForgottenInRestart)
            }
            BrokerEvent::ProducersForgotten { partition, log_start } => {
                let (key, log) = log_on(node, partition, kafka)?;
                has_pending_batch_before(*log_start, key, log, kafka)
                    .then_some(KnownIssue::ProducerForgottenWithRecords)
            }
            BrokerEvent::UnknownProducerAccepted { partition, crc } => {
                let (key, log) = log_on(node, partition, kafka)?;
                let overtakes = kafka.clients.iter().any(|client| {
                    let pending = || client.pending_batches_of(key).map(|(_, batch)| batch.crc);
                    let earlier = pending().position(|other| other == *crc).unwrap_or(0);
                    pending().take(earlier).any(|other| offset_of(other, log).is_none())
                });
                overtakes.then_some(KnownIssue::FirstBatchOvertaken)
            }
            _ => None,
        }
    }

    /// Detects that a leader rejects the retry of a stored batch, which precedes its producer
    /// snapshot or the batches that it remembers.
    pub fn on_change(&mut self, change: &StateChange, kafka: &KafkaState) -> Option<KnownIssue> {
        let StateChange::BatchRefused { client, by, batch, error, .. } = change else {
            return None;
        };
        if *error != ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER {
            return None;
        }
        let log = &kafka.replica(*by)?.log;
        let offset = offset_of(batch.crc, log)?;
        let client = kafka.client(*client);
        let later = log.from_index(log.index_of(offset) + 1).iter();
        let mut own = later.filter(|stored| client.has_sent_before(stored, batch));
        let key = (client.node, by.partition, batch.crc);
        if !self.rejected.contains_key(&key) {
            self.rejected.insert(key, own.nth(BATCHES_RETAINED - 1).is_some());
        }
        let snapshot = self.snapshots.get(&(by.partition, kafka.broker(by.broker).node))?;
        (offset < *snapshot).then_some(KnownIssue::SnapshotHasOnlyLastBatch)
    }

    /// The issue that stalls this producer, while it retries a batch that the leader has forgotten.
    pub fn stall(&self, node: NodeId, kafka: &KafkaState) -> Option<KnownIssue> {
        let client = kafka.client_on(node)?;
        let mut forgotten = self.rejected.iter().filter(|(_, is_forgotten)| **is_forgotten);
        let is_retrying = forgotten.any(|(&(producer, partition, rejected), _)| {
            producer == node
                && client.pending_batches_of(partition).any(|(_, batch)| batch.crc == rejected)
        });
        is_retrying.then_some(KnownIssue::RetryOutlastsSequenceCache)
    }
}

/// Whether a producer may still retry a batch that a log had before `log_start`.
fn has_pending_batch_before(
    log_start: Offset,
    partition: PartitionKey,
    log: &Batches,
    kafka: &KafkaState,
) -> bool {
    let mut pending = kafka.clients.iter().flat_map(|client| client.pending_batches_of(partition));
    pending.any(|(_, batch)| {
        batch.first_sent_at.is_some()
            && offset_of(batch.crc, log).is_some_and(|offset| offset < log_start)
    })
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
