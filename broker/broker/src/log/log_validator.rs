//! Validates a client's batch before the leader appends it, and applies the topic's timestamp type
//! and compression (`LogValidator`).
//!
//! Kafka ignores the offsets of uncompressed records. This validator requires them to be
//! consecutive from 0.

use bytes::Bytes;
use kafka_wire::id::{Offset, TopicPartition};
use kafka_wire::produce::RecordError;
use kafka_wire::record_batch::{self, Record, RecordBatchHeader};

use super::log_segment::NO_TIMESTAMP;
use super::{LogError, record_timestamps};
use crate::config::RecordConfig;

/// The maximum number of record errors in a response. Kafka has no limit, but a few compressed
/// bytes can hold millions of records.
const RECORD_ERRORS_MAX: usize = 1000;

/// The records that caused a batch to be rejected (`RecordValidationException`, KIP-467).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RejectedRecords {
    /// Each record's index in the batch, with its error message.
    errors: Vec<(i32, String)>,
    count: usize,
    pub has_invalid_timestamp: bool,
}

impl RejectedRecords {
    fn add(&mut self, index: i32, message: impl FnOnce() -> String) {
        self.count += 1;
        if self.errors.len() < RECORD_ERRORS_MAX {
            self.errors.push((index, message()));
        }
    }

    pub fn record_errors(&self) -> Vec<RecordError> {
        let error = |(index, message): &(i32, String)| RecordError {
            batch_index: *index,
            message: Some(message.clone().into()),
        };
        self.errors.iter().map(error).collect()
    }

    pub fn message(&self) -> String {
        const REJECTED: &str = "One or more records have been rejected due to";
        if self.has_invalid_timestamp {
            return format!("{REJECTED} invalid timestamp");
        }
        let describe = |(index, message): &(i32, String)| {
            format!("RecordError(batchIndex={index}, message='{message}')")
        };
        let first: Vec<_> = self.errors.iter().take(3).map(describe).collect();
        format!(
            "{REJECTED} {} record errors in total, and only showing the first three errors at \
             most: [{}]",
            self.count,
            first.join(", ")
        )
    }
}

pub(super) struct ValidatedBatch {
    /// The rewritten batch, or `None` if the batch is appended unchanged.
    pub rewritten: Option<Bytes>,
    /// The largest timestamp (ms), and the offset for its index entry relative to the batch.
    pub max_timestamp_and_offset: (i64, Offset),
}

impl ValidatedBatch {
    /// The fast path for a batch whose records need no validation.
    #[inline]
    pub fn unchanged(header: &RecordBatchHeader, batch: &[u8]) -> Result<Self, LogError> {
        let max_timestamp_and_offset = record_timestamps::max_timestamp_and_offset(batch, header)
            .ok_or(LogError::InvalidRecord)?;
        Ok(Self { rewritten: None, max_timestamp_and_offset })
    }
}

pub(super) struct LogValidator<'a> {
    pub partition: &'a TopicPartition,
    pub is_compacted: bool,
    pub config: &'a RecordConfig,
    pub may_rewrite: bool,
    /// Milliseconds since the Unix epoch.
    pub now: i64,
}

impl LogValidator<'_> {
    /// The batch must be complete, with base offset 0 and a valid checksum.
    pub fn validate(
        &self,
        header: &RecordBatchHeader,
        batch: &Bytes,
    ) -> Result<ValidatedBatch, LogError> {
        let records = record_batch::uncompressed_records(header, batch)
            .map_err(|_| LogError::InvalidCompression)?;
        let (mut max_timestamp, mut offset) = self.validate_records(header, &records)?;
        let mut rewritten = None;
        let mut is_compressed = header.is_compressed();
        let config = self.config;
        if self.may_rewrite {
            if let Some(target) = config.compression
                && header.compression() != Some(target)
            {
                rewritten = Some(record_batch::with_compression(batch, &records, target));
                is_compressed = target != record_batch::Compression::None;
            }
            let is_append_time = config.has_log_append_time;
            if is_append_time {
                (max_timestamp, offset) = (self.now, Offset::ZERO);
            }
            if (max_timestamp, is_append_time) != (header.max_timestamp, header.has_append_time()) {
                let batch = rewritten.as_ref().unwrap_or(batch);
                rewritten =
                    Some(record_batch::with_max_timestamp(batch, max_timestamp, is_append_time));
            }
        }
        if is_compressed {
            offset = header.last_offset();
        }
        Ok(ValidatedBatch { rewritten, max_timestamp_and_offset: (max_timestamp, offset) })
    }

    /// Returns the largest timestamp, and the offset of the first record that has it.
    fn validate_records(
        &self,
        header: &RecordBatchHeader,
        records: &Bytes,
    ) -> Result<(i64, Offset), LogError> {
        let mut rejected = RejectedRecords::default();
        let mut largest = (NO_TIMESTAMP, Offset::ZERO);
        let mut index = 0;
        let mut are_consecutive = true;
        let visit = &mut |offset: Offset, record: &Record, _: &[u8]| {
            are_consecutive &= offset.0 == i64::from(index);
            self.validate_record(header, record, index, &mut rejected);
            if record.timestamp > largest.0 {
                largest = (record.timestamp, offset);
            }
            index += 1;
        };
        let visited = record_batch::visit_uncompressed_records(header, records, visit);
        if visited.is_err() || !are_consecutive {
            return Err(LogError::InvalidRecord);
        }
        if rejected.count > 0 {
            return Err(LogError::RejectedRecords(Box::new(rejected)));
        }
        Ok(largest)
    }

    /// `validateKey` and `validateTimestamp`
    fn validate_record(
        &self,
        header: &RecordBatchHeader,
        record: &Record,
        index: i32,
        rejected: &mut RejectedRecords,
    ) {
        if self.is_compacted && record.key.is_none() {
            return rejected.add(index, || {
                let partition = self.partition;
                format!(
                    "Compacted topic cannot accept message without key in topic partition \
                     {partition}"
                )
            });
        }
        let config = self.config;
        let timestamp = record.timestamp;
        if !config.has_log_append_time && timestamp != NO_TIMESTAMP {
            let (earliest, latest) = config.valid_timestamps(self.now).into_inner();
            if !(earliest..=latest).contains(&timestamp) {
                rejected.has_invalid_timestamp = true;
                rejected.add(index, || {
                    format!(
                        "Timestamp {timestamp} of message with offset {index} is out of range. The \
                         timestamp should be within [{earliest}, {latest}]"
                    )
                });
            }
        } else if header.has_append_time() {
            rejected.has_invalid_timestamp = true;
            rejected.add(index, || {
                format!(
                    "Invalid timestamp type in message with offset {index}. Producer should not \
                     set timestamp type to LogAppendTime."
                )
            });
        }
    }
}
