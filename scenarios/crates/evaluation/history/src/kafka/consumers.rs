//! Applies consumer events: fetches, positions and consumed batches.

use kafka_client::event::{KafkaClientEvent, RequestFailure};
use kafka_wire::id::Offset;

use super::{
    BatchKey, ClientKey, ConsumedBatch, KafkaState, PartitionKey, ReplicaKey, ReplicaRole,
    StateChange,
};

impl KafkaState {
    pub(super) fn on_consumer_event(&mut self, client: ClientKey, event: &KafkaClientEvent) {
        let now = self.moment();
        let index = usize::from(client.0);
        match event {
            KafkaClientEvent::Consumed { partition, base, last, crc, records, next } => {
                let partition = self.key_in_use(client, partition);
                let base = *base;
                let last = *last;
                let crc = self.partition(partition).original_crc(base, *crc);
                // A response can be in flight while its topic is deleted and recreated.
                let former = self.partition(partition).committed_before_deletion.containing(base);
                let is_of_former_topic = former.is_some_and(|batch| batch.crc == crc);
                let differs_at = if is_of_former_topic || self.may_serve_deleted_topic(partition) {
                    None
                } else {
                    self.partitions[partition.index()].record_consumed(base, last, crc)
                };

                let next = *next;
                let first = Offset(next.0 - i64::from(*records));
                self.groups.consumed(client, partition, first, next);
                let position = self.clients[index].consumed(partition, first, next, now);
                self.orphan_adopted(index, partition);

                if let Some(reader) = self.clients[index].reader {
                    let reader = &mut self.readers[reader];
                    reader.consumed(partition, base..next);
                    let from = position.unwrap_or(base);
                    if from < first && first <= self.partitions[partition.index()].cleaned_before {
                        reader.passed_compacted(partition, from..first);
                    }
                }

                let skipped = position
                    .and_then(|position| self.partition(partition).first_committed(position, base));
                let batch =
                    ConsumedBatch { client, partition, base, last, position, skipped, differs_at };
                self.changes.push(StateChange::Consumed(batch));
                if *records == 0 || self.clients[index].config.reads_committed {
                    let batch = BatchKey { partition, base, crc };
                    let is_dropped = *records == 0;
                    self.changes.push(StateChange::Filtered { client, batch, is_dropped });
                }
            }
            KafkaClientEvent::PositionSet { partition, offset, reset } => {
                let partition = self.key_in_use(client, partition);
                if *reset && let Some(offset) = self.clients[index].position(partition) {
                    self.changes.push(StateChange::PositionRejected { client, partition, offset });
                }
                self.clients[index].set_position(partition, *offset, now);
                // If the application is slow, the wait for the existing backlog starts now.
                if self.clients[index].config.processing_time > machine::Duration::ZERO {
                    let end = self.partition(partition).committed.end();
                    self.clients[index].appended(partition, end, now.at);
                }
                self.groups.position_set(client, partition, *offset);
                if let Some(reader) = self.clients[index].reader {
                    self.readers[reader].position_set(partition, *offset, now.at);
                }
                let offset = *offset;
                self.changes.push(StateChange::PositionSet { client, partition, offset });
            }
            KafkaClientEvent::ConsumerFailed { .. } => self.clients[index].waits.was_refused(),
            KafkaClientEvent::ReadReplicaChosen { partition, replica } => {
                let partition = self.key_or_insert(partition);
                self.clients[index].read_replica_chosen(partition, *replica, now.at);
            }
            KafkaClientEvent::FetchesDeferred { partitions, busy_for } => {
                for partition in partitions.iter() {
                    let partition = self.key_or_insert(partition);
                    self.clients[index].fetch_deferred(partition, *busy_for, now);
                    self.orphan_adopted(index, partition);
                }
            }
            KafkaClientEvent::CorruptBatch { partition, base } => {
                let partition = self.key_or_insert(partition);
                let base = *base;
                self.changes.push(StateChange::CorruptBatch { client, partition, base });
            }
            KafkaClientEvent::FetchFailed { partition, reason } => {
                let partition = self.key_or_insert(partition);
                self.clients[index].fetch_failed(partition, now.at);
                if *reason == RequestFailure::TimedOut {
                    self.changes.push(StateChange::FetchTimedOut(client));
                }
            }
            KafkaClientEvent::FetchedNothing { partition, from } => {
                let partition = self.key_or_insert(partition);
                // A deposed leader still responds, but will never have new records.
                let observed = self.partition(partition);
                if let Some(from) = from.and_then(|id| self.broker_by_id(id))
                    && observed.confirmed_leader.is_some_and(|leader| leader != from)
                    && observed
                        .replica(from)
                        .is_some_and(|replica| replica.role == super::ReplicaRole::Leading)
                {
                    return;
                }
                self.clients[index].fetched_nothing(partition, now);
                self.orphan_adopted(index, partition);
            }
            _ => unreachable!("not a consumer event"),
        }
    }

    /// Ends the wait of a client's group for a member to consume this partition.
    #[inline]
    fn orphan_adopted(&mut self, client: usize, partition: PartitionKey) {
        let now = self.moment();
        for member in self.members_with(client) {
            member.orphan_adopted(partition, now);
        }
    }

    /// Whether consumers may receive records from a deleted topic with the same name. A KRaft
    /// broker keeps leading until it learns of the deletion.
    fn may_serve_deleted_topic(&self, key: PartitionKey) -> bool {
        let current = self.partition(key);
        let mut retired = self.retired.replicas.iter();
        current.deletions > 0
            && (current.state.is_none()
                || retired.any(|(&(broker, of), &partition)| {
                    let replica = self.replica(ReplicaKey { broker, partition });
                    of == key && replica.is_some_and(|replica| replica.role == ReplicaRole::Leading)
                }))
    }
}
