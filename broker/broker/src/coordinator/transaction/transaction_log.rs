//! The `__transaction_state` records in Kafka's binary format (`TransactionLog`). A record without
//! a value is a tombstone for its transactional id.

use kafka_wire::codec::Encoding;
use kafka_wire::id::TransactionResult::{Abort, Commit};
use kafka_wire::id::{ProducerIdAndEpoch, TopicPartition};
use kafka_wire::messages::TopicName;
use kafka_wire::record_batch::Record;

use super::transaction_metadata::TransactionMetadata;
use crate::coordinator::internal_topic::{read_versioned, write_versioned};
use crate::event::TransactionState::{self, Complete, Empty, Ongoing, Prepare};
use crate::wire_lists::group_by_topic;

/// The transaction states, indexed by the id that records store.
pub const STATES: [TransactionState; 6] =
    [Empty, Ongoing, Prepare(Commit), Prepare(Abort), Complete(Commit), Complete(Abort)];

kafka_wire::message_structs! {
    struct TransactionLogValue {
        producer_id: i64,
        producer_epoch: i16,
        timeout_ms: i32,
        state: i8,
        topics: Option<Vec<TransactionTopic>>,
        updated_at: i64,
        started_at: i64,
        previous_producer_id: i64 as tag 0 = -1,
        next_producer_id: i64 as tag 1 = -1,
        version: i16 as tag 2,
    }

    struct TransactionTopic {
        name: TopicName,
        partitions: Vec<i32>,
    }
}

/// Keys have version 0. Values of version 1 are flexible.
fn encoding(version: i16) -> Encoding {
    Encoding { version, is_flexible: version > 0 }
}

/// `level` is the `transaction.version` level. `timestamp` is in milliseconds since the Unix epoch.
pub fn to_record(
    id: &str,
    metadata: Option<&TransactionMetadata>,
    level: i16,
    timestamp: i64,
) -> Record {
    let key = write_versioned(&id.to_owned(), encoding(0));
    let value = metadata.map(|txn| write_versioned(&to_value(txn), encoding(level.min(1))));
    Record { timestamp, key: Some(key), value }
}

fn to_value(metadata: &TransactionMetadata) -> TransactionLogValue {
    let topics =
        group_by_topic(metadata.partitions.iter().map(|name| (name.clone(), name.partition)));
    let topics = topics.map(|(name, partitions)| TransactionTopic { name, partitions });
    TransactionLogValue {
        producer_id: metadata.producer.id,
        producer_epoch: metadata.producer.epoch,
        timeout_ms: metadata.timeout_ms,
        state: STATES
            .iter()
            .position(|state| *state == metadata.state)
            .expect("all states are listed") as i8,
        topics: (metadata.state != Empty).then(|| topics.collect()),
        updated_at: metadata.updated_at,
        started_at: metadata.started_at,
        previous_producer_id: metadata.previous_producer_id,
        next_producer_id: metadata.next_producer_id,
        version: metadata.version,
    }
}

/// A transactional id and its state; `None` for records that Kafka does not write.
pub fn from_record(record: &Record) -> Option<(String, Option<TransactionMetadata>)> {
    let id = read_versioned(record.key.as_ref()?, encoding)?;
    let Some(value) = &record.value else { return Some((id, None)) };
    let value: TransactionLogValue = read_versioned(value, encoding)?;
    let partitions = value.topics.iter().flatten().flat_map(|topic| {
        topic.partitions.iter().map(|number| TopicPartition::new(topic.name.as_str(), *number))
    });
    let metadata = TransactionMetadata {
        has_failed_fence: false,
        producer: ProducerIdAndEpoch { id: value.producer_id, epoch: value.producer_epoch },
        last_producer: None,
        previous_producer_id: value.previous_producer_id,
        next_producer_id: value.next_producer_id,
        version: value.version,
        timeout_ms: value.timeout_ms,
        state: *STATES.get(usize::try_from(value.state).ok()?)?,
        partitions: partitions.collect(),
        started_at: value.started_at,
        updated_at: value.updated_at,
    };
    Some((id, Some(metadata)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected bytes follow from the schemas in `TransactionLog`.
    #[test]
    fn records_match_the_kafka_format() {
        let metadata = TransactionMetadata {
            state: Prepare(Abort),
            partitions: [1, 2].map(|number| TopicPartition::new("t", number)).into(),
            started_at: 5,
            updated_at: 6,
            ..TransactionMetadata::new(ProducerIdAndEpoch { id: 7, epoch: 8 }, 9)
        };
        let value = write_versioned(&to_value(&metadata), encoding(0));
        let hex: String = value.iter().map(|byte| format!("{byte:02x}")).collect();
        let expected = "0000 0000000000000007 0008 00000009 03 00000001 0001 74 00000002 00000001 \
                        00000002 0000000000000006 0000000000000005";
        assert_eq!(hex, expected.replace(' ', ""));
        let bumped = TransactionMetadata { next_producer_id: 3, version: 2, ..metadata.clone() };
        for (value, level) in [(Some(metadata), 0), (Some(bumped), 2), (None, 0)] {
            let record = to_record("x", value.as_ref(), level, 1);
            assert_eq!(record.key.as_deref(), Some(&b"\0\0\0\x01x"[..]));
            assert_eq!(from_record(&record), Some(("x".to_owned(), value)));
        }
    }
}
