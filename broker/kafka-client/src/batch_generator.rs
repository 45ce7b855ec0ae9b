//! Generates the records that a producer application sends. All records have the same length and
//! are unique.

use std::sync::Arc;

use kafka_wire::record_batch::{self, BatchBuilder, RECORD_BATCH_OVERHEAD};
use machine::{Duration, Instant};

use crate::record_accumulator::RecordGroup;

/// The number of leading digits in a value, which hold the record number.
const DIGITS: usize = 12;

/// The input records for a user's program, one per `send`. Sends are numbered from 0.
pub trait Samples: std::fmt::Debug + Send + Sync {
    fn partition(&self, send: u64, partitions: usize) -> i32;

    fn append(&self, send: u64, timestamp_ms: i64, batch: &mut BatchBuilder);

    /// When to ask again, if the send must wait for the producer of another topic.
    fn delayed_until(&self, _send: u64, _interval: Duration, _now: Instant) -> Option<Instant> {
        None
    }

    /// Called after each send.
    fn on_send(&self, _now: Instant) {}
}

#[derive(Debug)]
pub struct BatchGenerator {
    /// A record value with the record number not yet filled in.
    value_template: Vec<u8>,
    records: u32,
    /// The number of distinct keys that the records cycle through.
    keys: Option<u32>,
    /// Every nth keyed record is a tombstone.
    tombstone_every: Option<u32>,
    samples: Option<Arc<dyn Samples>>,
    /// A batch with a single record group (the records from one call to `send`). Other such batches
    /// differ only in their record numbers and timestamps.
    batch_template: Vec<u8>,
    /// The byte position of each value in `batch_template`.
    value_positions: Vec<usize>,
}

impl BatchGenerator {
    /// Creates a generator for groups of `records` values of `bytes` bytes each. Every value starts
    /// with its record number, followed by `origin`, which is unique to each process of each
    /// client.
    pub fn new(records: u32, bytes: u32, keys: Option<u32>, origin: &str) -> Self {
        let mut value_template = vec![b'.'; bytes as usize];
        let places = value_template.iter_mut().skip(DIGITS + 1);
        // Reserves one byte at the end.
        let len = (bytes as usize).saturating_sub(DIGITS + 2);
        places.zip(origin.bytes().take(len)).for_each(|(place, byte)| *place = byte);
        let records = records.max(1);
        let mut batch = BatchBuilder::with_capacity(0);
        let mut value_positions = Vec::new();
        for _ in 0..records {
            batch.push(0, keys.and(Some(&[0; DIGITS])), Some(&value_template));
            // The value is followed by a one-byte header count of zero.
            value_positions.push(batch.len() - value_template.len() - 1);
        }
        let batch_template = batch.finish().0.into();
        Self {
            value_template,
            records,
            keys,
            tombstone_every: None,
            samples: None,
            batch_template,
            value_positions,
        }
    }

    pub fn with_tombstones(self, tombstone_every: Option<u32>) -> Self {
        Self { tombstone_every, ..self }
    }

    pub fn with_samples(self, samples: Option<Arc<dyn Samples>>) -> Self {
        Self { samples, ..self }
    }

    /// Builds a batch from these record groups, without setting its checksum.
    pub fn batch(&self, groups: &[RecordGroup]) -> Vec<u8> {
        if let Some(samples) = &self.samples {
            let mut batch = BatchBuilder::with_capacity(0);
            for group in groups {
                samples.append(group.number, group.wall_ms, &mut batch);
            }
            return batch.finish().0.into();
        }
        let first_number = |group: &RecordGroup| group.number.wrapping_mul(u64::from(self.records));
        if let ([group], None) = (groups, self.keys) {
            // Allocators are fastest with powers of two.
            let mut batch = Vec::with_capacity(self.batch_template.len().next_power_of_two());
            batch.extend_from_slice(&self.batch_template);
            let mut number = digits(first_number(group));
            let len = DIGITS.min(self.value_template.len());
            for position in &self.value_positions {
                let place = &mut batch[*position..][..len];
                match place.first_chunk_mut() {
                    Some(all) => *all = number,
                    None => place.copy_from_slice(&number[DIGITS - len..]),
                }
                increment(&mut number);
            }
            record_batch::set_timestamp(&mut batch, group.wall_ms);
            return batch;
        }
        let mut batch = BatchBuilder::with_capacity(self.batch_template.len() * groups.len());
        let mut value = self.value_template.clone();
        let len = DIGITS.min(value.len());
        for group in groups {
            let mut number = digits(first_number(group));
            for index in 0..u64::from(self.records) {
                let record = first_number(group).wrapping_add(index);
                let key = self.keys.map(|keys| digits(record % u64::from(keys)));
                value[..len].copy_from_slice(&number[DIGITS - len..]);
                let is_tombstone = key.is_some()
                    && self
                        .tombstone_every
                        .is_some_and(|every| (record + 1).is_multiple_of(every.into()));
                let value = if is_tombstone { None } else { Some(&value[..]) };
                batch.push(group.wall_ms, key.as_ref().map(|key| &key[..]), value);
                increment(&mut number);
            }
        }
        batch.finish().0.into()
    }

    /// The size of a batch with a single record group.
    pub fn batch_bytes(&self) -> u64 {
        self.batch_template.len() as u64
    }

    /// The number of record groups that fit in a batch of `batch_bytes`; at least one.
    pub fn groups_per_batch(&self, batch_bytes: u64) -> usize {
        let overhead = RECORD_BATCH_OVERHEAD as u64;
        // The offset and timestamp deltas of later records can be longer than those of the first
        // group.
        let group = self.batch_bytes() - overhead + 6 * u64::from(self.records);
        usize::try_from(batch_bytes.saturating_sub(overhead) / group).map_or(1, |fit| fit.max(1))
    }
}

/// The last digits of a number.
fn digits(mut number: u64) -> [u8; DIGITS] {
    let mut digits = [b'0'; DIGITS];
    for digit in digits.iter_mut().rev() {
        if number == 0 {
            break;
        }
        *digit = b'0' + (number % 10) as u8;
        number /= 10;
    }
    digits
}

#[inline(always)]
fn increment(number: &mut [u8; DIGITS]) {
    for digit in number.iter_mut().rev() {
        if *digit != b'9' {
            *digit += 1;
            return;
        }
        *digit = b'0';
    }
}
