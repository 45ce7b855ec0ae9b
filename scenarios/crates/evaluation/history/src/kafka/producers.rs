//! Applies producer events: batches that were sent, retried, acknowledged or failed.

use kafka_client::event::{KafkaClientEvent, RequestFailure};

use super::clients::BatchAck;
use super::{
    BatchKey, ClientBatch, ClientKey, KafkaState, PartitionKey, ReceivedAck, ReplicaKey,
    StateChange,
};

/// The number of batches at the end of a log that are searched for duplicates of a retried batch.
const RETRY_SEARCH_MAX: usize = 10_000;

impl KafkaState {
    pub(super) fn on_producer_event(&mut self, client: ClientKey, event: &KafkaClientEvent) {
        let now = self.moment();
        let index = usize::from(client.0);
        match event {
            KafkaClientEvent::Offered { partition, batch, records } => {
                let partition = self.key_in_use(client, partition);
                self.clients[index].offered(partition, *batch, *records, now);
            }
            KafkaClientEvent::SendBlocked => self.clients[index].send_blocked(now.at),
            KafkaClientEvent::Produced { partition, batch, crc, records, bytes } => {
                let partition = self.key_or_insert(partition);
                let record_bytes = (bytes.len() as u64).div_ceil((*records).max(1).into());
                let largest = &mut self.partitions[partition.index()].record_bytes_max;
                *largest = (*largest).max(Some(record_bytes));
                self.clients[index].batch_closed(partition, *batch, *crc, now.at);
            }
            KafkaClientEvent::Sent { partition, batch, to } => {
                let partition = self.key_or_insert(partition);
                let receiver = self.broker_by_id(*to);
                let batches = receiver.map(|broker| {
                    self.partition(partition).replica(broker).map_or(0, |replica| replica.log.len())
                });
                if let Some(pending) = self.clients[index].pending_batch(partition, *batch) {
                    pending.attempts += 1;
                    pending.first_sent_at.get_or_insert(now.at);
                    pending.last_sent = Some((now.at, *to));
                    pending.receiver_batches_before = batches.unwrap_or(usize::MAX);
                }
            }
            KafkaClientEvent::Retrying { partition, batch, reason } => {
                let partition = self.key_or_insert(partition);
                self.attempt_failed(client, partition, *batch, *reason);
                self.clients[index].last_error = Some(*reason);
                if let Some(pending) = self.clients[index].pending_batch(partition, *batch) {
                    pending.last_sent = None;
                }
            }
            KafkaClientEvent::DeliveryFailed { partition, batch, reason } => {
                let partition = self.key_or_insert(partition);
                self.attempt_failed(client, partition, *batch, *reason);
                self.clients[index].last_error = Some(*reason);
                self.clients[index].batch_failed(partition, *batch, *reason, now);
            }
            KafkaClientEvent::Acknowledged {
                partition,
                batch,
                base,
                crc,
                acks,
                idempotent,
                records,
            } => {
                let number = *batch;
                let base = *base;
                let partition = self.key_or_insert(partition);
                let key = BatchKey { partition, base, crc: *crc };
                self.transactions.batch_acked(client, key, number, *records);
                if let Some(producer) = self.transactions.producer_of(client) {
                    self.transactional_batch_acked(producer, key);
                }

                let [latest, earlier] = self.copies_of_retried_batch(client, partition, number);
                let copies = (latest + earlier).max(1);
                let is_lost = self.partition(partition).was_lost(base, *crc);
                let previous = self.clients[index].last_acked(partition);
                let client_state = &mut self.clients[index];
                let ack = BatchAck { number, base, crc: *crc };
                let overtaken_by = client_state.batch_acked(partition, ack, copies, is_lost, now);
                if self.partition(partition).deletions > 0 {
                    self.stop_failing_at_removed(index);
                }

                if *acks != 0 {
                    let ack = ReceivedAck {
                        batch: ClientBatch { client, partition, number, base },
                        crc: *crc,
                        is_idempotent: *idempotent,
                        copies,
                        has_copy_in_each_epoch: (latest, earlier) == (1, 1),
                        previous,
                        overtaken_by,
                    };
                    if self.real_logs.is_some() {
                        self.real_ack_received(ack, *acks);
                    } else {
                        self.changes.push(StateChange::AckReceived(ack));
                    }
                }
            }
            _ => unreachable!("not a producer event"),
        }
    }

    /// A recreated topic may have fewer partitions. Once a producer succeeds in the new topic, its
    /// waits on the removed partitions end, because it will never succeed there.
    fn stop_failing_at_removed(&mut self, client: usize) {
        let failing: Vec<_> = self.clients[client].failing_partitions().collect();
        let now = self.moment();
        for key in failing.into_iter().filter(|key| self.partitions[key.index()].state.is_none()) {
            self.clients[client].stop_failing(key, now);
        }
    }

    /// The number of times that a retried and acknowledged batch appears in the receiving broker's
    /// log: as it was last sent, and in an earlier producer epoch.
    fn copies_of_retried_batch(
        &mut self,
        client: ClientKey,
        partition: PartitionKey,
        number: u64,
    ) -> [u64; 2] {
        let pending = self.clients[usize::from(client.0)].pending_batch(partition, number);
        let Some(pending) = pending.copied().filter(|it| it.attempts > 1) else { return [1, 0] };
        let receiver = pending.last_sent.and_then(|(_, to)| self.broker_by_id(to));
        let replica = receiver.and_then(|broker| self.partition(partition).replica(broker));
        let Some(replica) = replica else { return [1, 0] };
        let batches = replica.log.from_index(0).iter().rev().take(RETRY_SEARCH_MAX);
        let count = |crc| batches.clone().filter(|batch| batch.crc == crc).count() as u64;
        let earlier = if pending.first_crc == pending.crc { 0 } else { count(pending.first_crc) };
        [count(pending.crc), earlier]
    }

    /// Records a failed attempt to send a batch, and the broker's error if there is one.
    fn attempt_failed(
        &mut self,
        client: ClientKey,
        partition: PartitionKey,
        number: u64,
        reason: RequestFailure,
    ) {
        let pending = self.clients[usize::from(client.0)].pending_batch(partition, number);
        let (Some(pending), RequestFailure::Error(error)) = (pending.copied(), reason) else {
            return;
        };
        let Some(broker) = pending.last_sent.and_then(|(_, to)| self.broker_by_id(to)) else {
            return;
        };

        let by = ReplicaKey { broker, partition };
        self.changes.push(StateChange::BatchRefused {
            client,
            by,
            number,
            batch: pending.into(),
            error,
        });
    }
}
