//! Reads the segments of the coordinators' topics.

use bytes::Bytes;
use kafka_wire::id::TopicPartition;
use kafka_wire::record_batch::RecordBatchHeader;
use kafka_wire::topic_names::{CONSUMER_OFFSETS, TRANSACTION_STATE};

use crate::observe::observer::{Observed, Role, log_dirs};

/// Returns `None` unless `path` is a segment of one of the two topics.
pub fn partition_of(path: &str) -> Option<TopicPartition> {
    let name: TopicPartition = path.strip_suffix(".log")?.rsplit('/').nth(1)?.parse().ok()?;
    match &*name.topic {
        CONSUMER_OFFSETS | TRANSACTION_STATE => Some(name),
        _ => None,
    }
}

/// The batches before the first one that is incomplete or corrupt.
pub fn valid_batches(bytes: &Bytes) -> Vec<(RecordBatchHeader, Bytes)> {
    let mut rest = bytes.clone();
    let mut batches = Vec::new();
    while let Ok(header) = RecordBatchHeader::read(&rest)
        && rest.get(..header.size).is_some_and(|batch| header.is_valid_for(batch))
    {
        let batch = rest.split_to(header.size);
        batches.push((header, batch));
    }
    batches
}

/// The batches of a partition on the observed node's disk, in offset order.
pub fn read(name: &TopicPartition, observed: &Observed<'_>) -> Vec<(RecordBatchHeader, Bytes)> {
    let Role::Kafka(config) = observed.role else { return Vec::new() };
    let mut candidates = log_dirs(config).data.into_iter().map(|dir| format!("{dir}/{name}"));
    let Some(directory) = candidates.find(|dir| !observed.disk.entries(dir).is_empty()) else {
        return Vec::new();
    };
    let mut batches = Vec::new();
    for file in observed.disk.entries(&directory) {
        // The cleaner's output has the second suffix while it replaces the old segments.
        if file.ends_with(".log") || file.ends_with(".log.swap") {
            let path = format!("{directory}/{file}");
            let length = observed.disk.file_len(&path).unwrap_or_default() as usize;
            if let Some(bytes) = observed.disk.bytes(&path, 0, length) {
                batches.extend(valid_batches(&bytes));
            }
        }
    }
    batches.sort_by_key(|(header, _)| header.base_offset);
    batches
}
