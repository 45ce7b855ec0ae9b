//! Produce requests and responses. As most messages are these or fetches, they have own types,
//! which are smaller than the generated ones and read in one pass: partitions are in one list, and
//! what is not simulated is omitted.

use bytes::{BufMut, Bytes};
use kafka_protocol::messages::TopicName;

use crate::by_topic::{MessageReader, Partitions, put_by_topic, put_count};
use crate::id::Offset;

#[derive(Clone, Debug, Default, PartialEq)]
pub struct ProduceRequest {
    /// 0, 1, or -1 for all.
    pub acks: i16,
    pub timeout_ms: i32,
    pub partitions: Partitions<PartitionProduceData>,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct PartitionProduceData {
    pub topic: TopicName,
    pub partition: i32,
    pub records: Bytes,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct ProduceResponse {
    pub partitions: Partitions<PartitionProduceResponse>,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct PartitionProduceResponse {
    pub topic: TopicName,
    pub partition: i32,
    pub error_code: i16,
    pub base_offset: Offset,
    /// Since version 5, otherwise `UNKNOWN`.
    pub log_start_offset: Offset,
}

impl ProduceRequest {
    #[inline]
    pub(crate) fn read(&mut self, frame: &Bytes, body: &[u8], version: i16) -> Option<()> {
        let mut reader = MessageReader::<false>::new(frame, body);
        if version >= 3 {
            // The transactional id.
            reader.skip_text()?;
        }
        self.acks = reader.i16()?;
        self.timeout_ms = reader.i32()?;
        reader.by_topic(
            &mut self.partitions,
            8,
            |one| &mut one.topic,
            |reader, one| {
                one.partition = reader.i32()?;
                one.records = reader.bytes()?;
                Some(())
            },
        )
    }

    pub(crate) fn write(&self, frame: &mut Vec<u8>, version: i16) {
        if version >= 3 {
            frame.put_i16(-1);
        }
        frame.put_i16(self.acks);
        frame.put_i32(self.timeout_ms);
        put_by_topic::<_, false>(
            frame,
            &self.partitions,
            |one| &one.topic,
            |frame, one| {
                frame.put_i32(one.partition);
                put_records::<false>(frame, &one.records);
            },
        );
    }
}

/// Writes records with their length.
#[inline(always)]
pub(crate) fn put_records<const FLEXIBLE: bool>(frame: &mut Vec<u8>, records: &Bytes) {
    put_count::<FLEXIBLE>(frame, records.len());
    frame.put_slice(records);
}

impl ProduceResponse {
    #[inline]
    pub(crate) fn read(&mut self, frame: &Bytes, body: &[u8], version: i16) -> Option<()> {
        let mut reader = MessageReader::<false>::new(frame, body);
        reader.by_topic(
            &mut self.partitions,
            14,
            |one| &mut one.topic,
            |reader, one| {
                one.partition = reader.i32()?;
                one.error_code = reader.i16()?;
                one.base_offset = Offset(reader.i64()?);
                if version >= 2 {
                    // The time of the append.
                    reader.i64()?;
                }
                one.log_start_offset = Offset(if version >= 5 { reader.i64()? } else { -1 });
                if version >= 8 {
                    // Errors of single records, and a message.
                    for _ in 0..reader.count(6)? {
                        reader.i32()?;
                        reader.skip_text()?;
                    }
                    reader.skip_text()?;
                }
                Some(())
            },
        )?;
        if version >= 1 {
            // The time for which the client was throttled.
            reader.i32()?;
        }
        Some(())
    }

    pub(crate) fn write(&self, frame: &mut Vec<u8>, version: i16) {
        put_by_topic::<_, false>(
            frame,
            &self.partitions,
            |one| &one.topic,
            |frame, one| {
                frame.put_i32(one.partition);
                frame.put_i16(one.error_code);
                frame.put_i64(one.base_offset.0);
                if version >= 2 {
                    // Records keep the time of their creation.
                    frame.put_i64(-1);
                }
                if version >= 5 {
                    frame.put_i64(one.log_start_offset.0);
                }
                if version >= 8 {
                    frame.put_i32(0);
                    frame.put_i16(-1);
                }
            },
        );
        if version >= 1 {
            // Throttling is not simulated.
            frame.put_i32(0);
        }
    }
}
