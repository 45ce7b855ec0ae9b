//! The records of `__transaction_state` in Kafka's binary format (`TransactionLog`). Without a
//! value, a record deletes its transactional id.

use bytes::BufMut;
use kafka_wire::id::TransactionResult::{Abort, Commit};
use kafka_wire::id::{ProducerIdAndEpoch, TopicPartition};
use kafka_wire::record_batch::Record;

use super::transaction_metadata::TransactionMetadata;
use crate::coordinator::internal_topic::{FieldReader, put_text};
use crate::event::TransactionState::{self, Complete, Empty, Ongoing, Prepare};

/// Of keys and of values.
const VERSION: i16 = 0;

/// By their numbers in records.
const STATES: [TransactionState; 6] =
    [Empty, Ongoing, Prepare(Commit), Prepare(Abort), Complete(Commit), Complete(Abort)];

/// `timestamp` is in ms since 1970.
pub fn to_record(id: &str, metadata: Option<&TransactionMetadata>, timestamp: i64) -> Record {
    let mut key = VERSION.to_be_bytes().to_vec();
    put_text(&mut key, id);
    Record { timestamp, key: Some(key.into()), value: metadata.map(|it| write_value(it).into()) }
}

fn write_value(metadata: &TransactionMetadata) -> Vec<u8> {
    let mut value = VERSION.to_be_bytes().to_vec();
    value.put_i64(metadata.producer.id);
    value.put_i16(metadata.producer.epoch);
    value.put_i32(metadata.timeout_ms);
    value.put_u8(STATES.iter().position(|it| *it == metadata.state).expect("all are listed") as u8);
    let topics = || metadata.partitions.chunk_by(|one, other| one.topic == other.topic);
    value.put_i32(if metadata.state == Empty { -1 } else { topics().count() as i32 });
    for partitions in topics() {
        put_text(&mut value, &partitions[0].topic);
        value.put_i32(partitions.len() as i32);
        partitions.iter().for_each(|it| value.put_i32(it.partition));
    }
    value.put_i64(metadata.updated_at);
    value.put_i64(metadata.started_at);
    value
}

/// A transactional id and its state; `None` for records that Kafka does not write.
pub fn from_record(record: &Record) -> Option<(String, Option<TransactionMetadata>)> {
    let fields = |bytes| {
        let mut fields = FieldReader(bytes);
        (fields.i16()? == VERSION).then_some(fields)
    };
    let id = fields(record.key.as_deref()?)?.text()?;
    let Some(value) = record.value.as_deref() else { return Some((id, None)) };
    let mut value = fields(value)?;
    let producer = ProducerIdAndEpoch { id: value.i64()?, epoch: value.i16()? };
    let mut metadata = TransactionMetadata::new(producer, value.i32()?);
    let [state] = value.take()?;
    metadata.state = *STATES.get(usize::from(state))?;
    for _ in 0..value.i32()? {
        let topic = value.text()?;
        for _ in 0..value.i32()? {
            metadata.partitions.insert(TopicPartition::new(&*topic, value.i32()?));
        }
    }
    metadata.updated_at = value.i64()?;
    metadata.started_at = value.i64()?;
    Some((id, Some(metadata)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Written by hand from the schemas in `TransactionLog`.
    #[test]
    fn records_have_the_format_of_kafka() {
        let metadata = TransactionMetadata {
            state: Prepare(Abort),
            partitions: [1, 2].map(|number| TopicPartition::new("t", number)).into(),
            started_at: 5,
            updated_at: 6,
            ..TransactionMetadata::new(ProducerIdAndEpoch { id: 7, epoch: 8 }, 9)
        };
        let hex: String = write_value(&metadata).iter().map(|it| format!("{it:02x}")).collect();
        let expected = "0000 0000000000000007 0008 00000009 03 00000001 0001 74 00000002 00000001 \
                        00000002 0000000000000006 0000000000000005";
        assert_eq!(hex, expected.replace(' ', ""));
        for value in [Some(metadata), None] {
            let record = to_record("x", value.as_ref(), 1);
            assert_eq!(record.key.as_deref(), Some(&b"\0\0\0\x01x"[..]));
            assert_eq!(from_record(&record), Some(("x".to_owned(), value)));
        }
    }
}
