//! A producer whose records come from its caller. Each record is sent in a batch of its own.

use std::collections::VecDeque;

use bytes::Bytes;
use kafka_wire::Partitions;
use kafka_wire::id::LeaderEpoch;
use kafka_wire::record_batch::BatchBuilder;
use machine::{Context, Duration, Input, Instant, SortedMap};

use super::Producer;
use crate::event::{KafkaClientEvent, RequestFailure};
use crate::kafka_error::KafkaError;
use crate::record_accumulator::ProducerBatch;
use crate::{ClientConfig, ClientKind, Cx, ProducerConfig};

/// The default of `max.block.ms`.
const BLOCK_MAX: Duration = Duration::from_secs(60);

/// Where an acknowledged record was stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RecordMetadata {
    /// The partition number.
    pub partition: i32,
    /// The offset in the partition.
    pub offset: i64,
}

/// A producer inside another process. A call takes effect with the next input.
#[derive(Debug)]
pub struct EmbeddedProducer {
    config: ClientConfig,
    /// `None` before the first input.
    producer: Option<Producer>,
    /// The records that are not in the accumulator yet, oldest first.
    pending: VecDeque<PendingRecord>,
    last_number: u64,
    results: SortedMap<u64, Result<RecordMetadata, KafkaError>>,
    wake_at: Instant,
}

#[derive(Debug)]
struct PendingRecord {
    /// Also the number of the record's batch.
    number: u64,
    key: Option<Vec<u8>>,
    value: Vec<u8>,
    /// When `max.block.ms` expires; `NEVER` until the next input.
    deadline: Instant,
}

impl EmbeddedProducer {
    /// `config` must describe a producer without transactions. Its load is ignored.
    pub fn new(config: ClientConfig) -> Self {
        Self {
            config,
            producer: None,
            pending: VecDeque::new(),
            last_number: 0,
            results: SortedMap::new(),
            wake_at: Instant::NEVER,
        }
    }

    /// Queues a record, and returns its number for [`Self::take_result`].
    pub fn send(&mut self, key: Option<&[u8]>, value: &[u8]) -> u64 {
        self.last_number += 1;
        self.pending.push_back(PendingRecord {
            number: self.last_number,
            key: key.map(<[u8]>::to_vec),
            value: value.to_vec(),
            deadline: Instant::NEVER,
        });
        self.last_number
    }

    /// Returns `None` until the record is acknowledged or has failed.
    pub fn take_result(&mut self, number: u64) -> Option<Result<RecordMetadata, KafkaError>> {
        self.results.remove(&number)
    }

    /// Handles an input, and returns the producer's events.
    pub fn handle<E>(&mut self, input: &Input, cx: &mut Context<'_, E>) -> Vec<KafkaClientEvent> {
        let events = cx.capture_events::<KafkaClientEvent>(|cx| self.advance(input, cx));
        for event in &events {
            match event {
                KafkaClientEvent::Acknowledged { partition, batch, base, .. } => {
                    let stored = RecordMetadata { partition: partition.partition, offset: base.0 };
                    self.results.insert(*batch, Ok(stored));
                }
                KafkaClientEvent::DeliveryFailed { batch, reason, .. } => {
                    self.results.insert(*batch, Err(KafkaError::from(*reason)));
                }
                _ => {}
            }
        }
        events
    }

    /// The earliest time at which the producer needs an input.
    pub fn wake_at(&self) -> Option<Instant> {
        (self.wake_at != Instant::NEVER).then_some(self.wake_at)
    }

    fn advance(&mut self, input: &Input, cx: &mut Cx<'_>) {
        let ClientKind::Producer(config) = &self.config.kind else {
            unreachable!("the configuration describes a producer")
        };
        let producer = self.producer.get_or_insert_with(|| {
            assert!(config.transactions.is_none(), "a transaction error would end the process");
            let config = ProducerConfig { batches_max: Some(0), ..config.clone() };
            Producer::new(&self.config, config, cx)
        });
        producer.receive(input, cx);

        let deadline = cx.now() + config.block_max.unwrap_or(BLOCK_MAX);
        for mut record in std::mem::take(&mut self.pending) {
            record.deadline = record.deadline.min(deadline);
            if let Some(partition) = producer.partition_for(record.key.as_deref()) {
                producer.append(partition, &record, cx);
            } else if record.deadline <= cx.now() {
                self.results.insert(record.number, Err(RequestFailure::BlockedTooLong.into()));
            } else {
                self.pending.push_back(record);
            }
        }

        let blocked_until = self.pending.front().map_or(Instant::NEVER, |record| record.deadline);
        self.wake_at = producer.poll(cx).min(blocked_until);
    }
}

impl Producer {
    /// Returns `None`, whatever the key, while `send` waits for metadata or a producer id.
    fn partition_for(&mut self, key: Option<&[u8]>) -> Option<i32> {
        let partitions = self.client.metadata.partitions().len();
        if partitions == 0 {
            self.client.metadata.request_update();
            return None;
        }
        if self.transaction_manager.as_ref().is_some_and(|manager| !manager.has_producer_id()) {
            return None;
        }
        match key {
            Some(key) => Some(partition_for_key(key, partitions)),
            None => self.choose_partition(),
        }
    }

    fn append(&mut self, partition: i32, record: &PendingRecord, cx: &mut Cx<'_>) {
        let mut builder = BatchBuilder::with_capacity(0);
        builder.push(cx.wall_time().as_millis(), record.key.as_deref(), Some(&record.value[..]));
        let mut batch = ProducerBatch {
            number: record.number,
            partition,
            groups: Partitions::new(),
            records: 1,
            bytes: Bytes::new(),
            crc: 0,
            created: cx.now(),
            attempts: 0,
            failed_epoch: LeaderEpoch::UNKNOWN,
            enqueued_at: cx.now(),
        };
        self.set_bytes(&mut batch, builder.finish().0.into(), cx);
        self.accumulator.append_new_batch(batch);
        self.next_drain_at = Instant::ZERO;
    }
}

/// `BuiltInPartitioner.partitionForKey`
pub fn partition_for_key(key: &[u8], partitions: usize) -> i32 {
    (murmur2(key) & i32::MAX) % partitions as i32
}

/// `Utils.murmur2`
fn murmur2(bytes: &[u8]) -> i32 {
    const SEED: u32 = 0x9747_b28c;
    const FACTOR: u32 = 0x5bd1_e995;
    let mut hash = SEED ^ bytes.len() as u32;
    for chunk in bytes.chunks(4) {
        let word = chunk.iter().rfold(0_u32, |word, byte| (word << 8) | u32::from(*byte));
        if chunk.len() == 4 {
            let word = word.wrapping_mul(FACTOR);
            hash = hash.wrapping_mul(FACTOR) ^ (word ^ (word >> 24)).wrapping_mul(FACTOR);
        } else {
            hash = (hash ^ word).wrapping_mul(FACTOR);
        }
    }
    hash = (hash ^ (hash >> 13)).wrapping_mul(FACTOR);
    (hash ^ (hash >> 15)).cast_signed()
}

#[cfg(test)]
mod tests {
    use super::murmur2;

    /// The values are from `UtilsTest.testMurmur2`.
    #[test]
    fn murmur2_matches_java() {
        assert_eq!(murmur2(b"21"), -973_932_308);
        assert_eq!(murmur2(b"foobar"), -790_332_482);
    }
}
