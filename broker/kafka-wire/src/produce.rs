//! Produce requests and responses. Most messages are produce or fetch messages, so these have
//! hand-written types that are smaller than the generated ones and are decoded in one pass.
//! Partitions are stored in one flat list, and fields that are not simulated are omitted.

use bytes::{BufMut, Bytes};

use crate::by_topic::{
    MessageReader, Partitions, of_topic, put_by_topic, put_count, put_no_tags, put_tagged, put_text,
};
use crate::codec::{Codec, Encoding, StrBytes, TopicName, add_field, fields_of};
use crate::id::{BrokerId, LeaderEpoch, Offset, Uuid};
use crate::value::{Fields, Value};

const CURRENT_LEADER_TAG: i32 = 0;
pub(crate) const NODE_ENDPOINTS_TAG: i32 = 0;

#[derive(Clone, Debug, Default, PartialEq)]
pub struct ProduceRequest {
    /// Since version 3.
    pub transactional_id: Option<StrBytes>,
    /// `acks`: 0, 1, or -1 for all.
    pub acks: i16,
    pub timeout_ms: i32,
    pub partitions: Partitions<PartitionProduceData>,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct PartitionProduceData {
    pub topic: TopicName,
    /// Replaces the topic name since [`ProduceRequest::TOPIC_IDS_SINCE`].
    pub topic_id: Uuid,
    pub partition: i32,
    pub records: Bytes,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct ProduceResponse {
    pub partitions: Partitions<PartitionProduceResponse>,
    /// The endpoints of the leaders that the partition responses refer to.
    pub node_endpoints: Vec<NodeEndpoint>,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct PartitionProduceResponse {
    pub topic: TopicName,
    pub topic_id: Uuid,
    pub partition: i32,
    pub error_code: i16,
    pub base_offset: Offset,
    /// Since version 2. -1 if the topic uses `CreateTime` timestamps.
    pub log_append_time_ms: i64,
    /// Since version 5, otherwise `UNKNOWN`.
    pub log_start_offset: Offset,
    pub details: Option<Box<ProduceErrorDetails>>,
}

/// The optional error details in a produce response.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ProduceErrorDetails {
    /// Per-record errors. These and the error message exist since version 8 (KIP-467).
    pub record_errors: Vec<RecordError>,
    pub error_message: Option<StrBytes>,
    /// Since [`ProduceRequest::LEADER_HINTS_SINCE`].
    pub current_leader: Option<CurrentLeader>,
}

crate::message_structs! {
    struct RecordError {
        /// The position of the record in its batch.
        batch_index: i32,
        message: Option<StrBytes>,
    }

    /// The current partition leader, as reported by a broker that rejects a request for the
    /// partition (KIP-951).
    #[derive(Copy)]
    struct CurrentLeader {
        id: BrokerId = BrokerId::NONE,
        epoch: LeaderEpoch = LeaderEpoch::UNKNOWN,
    }

    struct NodeEndpoint {
        id: BrokerId,
        host: StrBytes,
        port: i32,
        rack: Option<StrBytes>,
    }
}

of_topic!(PartitionProduceData, PartitionProduceResponse);

impl ProduceRequest {
    pub const FLEXIBLE_SINCE: i16 = 9;
    pub const LEADER_HINTS_SINCE: i16 = 10;
    /// From this version on, a produce request implicitly adds its partitions to the transaction
    /// (KIP-890).
    pub const ADDS_TO_TRANSACTION_SINCE: i16 = 12;
    pub const TOPIC_IDS_SINCE: i16 = 13;
    pub const HIGHEST_VERSION: i16 = 13;

    #[inline]
    pub(crate) fn read_over(&mut self, frame: &Bytes, body: &[u8], version: i16) -> Option<()> {
        if version >= Self::FLEXIBLE_SINCE {
            self.read_as::<true>(MessageReader::new(frame, body), version)
        } else {
            self.read_as::<false>(MessageReader::new(frame, body), version)
        }
    }

    #[inline(always)]
    fn read_as<const FLEXIBLE: bool>(
        &mut self,
        mut reader: MessageReader<'_, FLEXIBLE>,
        version: i16,
    ) -> Option<()> {
        self.transactional_id = if version >= 3 { reader.optional(true)? } else { None };
        self.acks = reader.i16()?;
        self.timeout_ms = reader.i32()?;
        let by_id = FLEXIBLE && version >= Self::TOPIC_IDS_SINCE;
        reader.by_topic(&mut self.partitions, 6, by_id, |reader, partition| {
            partition.partition = reader.i32()?;
            partition.records = reader.bytes()?;
            reader.skip_tags()
        })?;
        reader.skip_tags()
    }

    pub(crate) fn write_version(&self, frame: &mut Vec<u8>, version: i16) {
        if version >= Self::FLEXIBLE_SINCE {
            self.write_as::<true>(frame, version);
        } else {
            self.write_as::<false>(frame, version);
        }
    }

    #[inline(always)]
    fn write_as<const FLEXIBLE: bool>(&self, frame: &mut Vec<u8>, version: i16) {
        if version >= 3 {
            put_text::<FLEXIBLE>(frame, self.transactional_id.as_deref());
        }
        frame.put_i16(self.acks);
        frame.put_i32(self.timeout_ms);
        let by_id = FLEXIBLE && version >= Self::TOPIC_IDS_SINCE;
        put_by_topic::<_, FLEXIBLE>(frame, &self.partitions, by_id, |frame, partition| {
            frame.put_i32(partition.partition);
            put_records::<FLEXIBLE>(frame, &partition.records);
            put_no_tags::<FLEXIBLE>(frame);
        });
        put_no_tags::<FLEXIBLE>(frame);
    }
}

/// Writes a length-prefixed records field.
#[inline(always)]
pub(crate) fn put_records<const FLEXIBLE: bool>(frame: &mut Vec<u8>, records: &Bytes) {
    put_count::<FLEXIBLE>(frame, records.len());
    frame.put_slice(records);
}

impl PartitionProduceResponse {
    /// Returns the error details, creating them if necessary.
    pub fn details_mut(&mut self) -> &mut ProduceErrorDetails {
        self.details.get_or_insert_default()
    }

    #[inline(always)]
    fn read_details<const FLEXIBLE: bool>(
        &mut self,
        reader: &mut MessageReader<'_, FLEXIBLE>,
    ) -> Option<()> {
        let record_errors: Vec<_> = reader.optional(false)?;
        if !record_errors.is_empty() {
            self.details_mut().record_errors = record_errors;
        }
        if let Some(message) = reader.optional(true)? {
            self.details_mut().error_message = Some(message);
        }
        reader.tagged_fields(|tag, mut field| {
            if tag == CURRENT_LEADER_TAG {
                self.details_mut().current_leader = Some(field.value()?);
            }
            Some(())
        })
    }

    #[inline(always)]
    fn write_details<const FLEXIBLE: bool>(&self, frame: &mut Vec<u8>, version: i16) {
        let Some(details) = &self.details else {
            put_count::<FLEXIBLE>(frame, 0);
            put_text::<FLEXIBLE>(frame, None);
            return put_no_tags::<FLEXIBLE>(frame);
        };
        let encoding = Encoding { version, is_flexible: FLEXIBLE };
        details.record_errors.write(frame, encoding);
        details.error_message.write(frame, encoding);
        let count_at = frame.len();
        put_no_tags::<FLEXIBLE>(frame);
        if version >= ProduceRequest::LEADER_HINTS_SINCE
            && let Some(leader) = &details.current_leader
        {
            put_tagged(frame, count_at, CURRENT_LEADER_TAG, leader);
        }
    }
}

impl ProduceResponse {
    #[inline]
    pub(crate) fn read_over(&mut self, frame: &Bytes, body: &[u8], version: i16) -> Option<()> {
        if version >= ProduceRequest::FLEXIBLE_SINCE {
            self.read_as::<true>(MessageReader::new(frame, body), version)
        } else {
            self.read_as::<false>(MessageReader::new(frame, body), version)
        }
    }

    #[inline(always)]
    fn read_as<const FLEXIBLE: bool>(
        &mut self,
        mut reader: MessageReader<'_, FLEXIBLE>,
        version: i16,
    ) -> Option<()> {
        let by_id = FLEXIBLE && version >= ProduceRequest::TOPIC_IDS_SINCE;
        reader.by_topic(&mut self.partitions, 14, by_id, |reader, partition| {
            partition.partition = reader.i32()?;
            partition.error_code = reader.i16()?;
            partition.base_offset = Offset(reader.i64()?);
            partition.log_append_time_ms = if version >= 2 { reader.i64()? } else { -1 };
            partition.log_start_offset = Offset(if version >= 5 { reader.i64()? } else { -1 });
            partition.details = None;
            if version >= 8 { partition.read_details(reader) } else { Some(()) }
        })?;
        if version >= 1 {
            // Skip `throttle_time_ms`.
            reader.i32()?;
        }
        read_node_endpoints(reader, &mut self.node_endpoints)
    }

    pub(crate) fn write_version(&self, frame: &mut Vec<u8>, version: i16) {
        if version >= ProduceRequest::FLEXIBLE_SINCE {
            self.write_as::<true>(frame, version);
        } else {
            self.write_as::<false>(frame, version);
        }
    }

    #[inline(always)]
    fn write_as<const FLEXIBLE: bool>(&self, frame: &mut Vec<u8>, version: i16) {
        let by_id = FLEXIBLE && version >= ProduceRequest::TOPIC_IDS_SINCE;
        put_by_topic::<_, FLEXIBLE>(frame, &self.partitions, by_id, |frame, partition| {
            frame.put_i32(partition.partition);
            frame.put_i16(partition.error_code);
            frame.put_i64(partition.base_offset.0);
            if version >= 2 {
                frame.put_i64(partition.log_append_time_ms);
            }
            if version >= 5 {
                frame.put_i64(partition.log_start_offset.0);
            }
            if version >= 8 {
                partition.write_details::<FLEXIBLE>(frame, version);
            }
        });
        if version >= 1 {
            // Throttling is not simulated.
            frame.put_i32(0);
        }
        let count_at = frame.len();
        put_no_tags::<FLEXIBLE>(frame);
        if version >= ProduceRequest::LEADER_HINTS_SINCE && !self.node_endpoints.is_empty() {
            put_tagged(frame, count_at, NODE_ENDPOINTS_TAG, &self.node_endpoints);
        }
    }
}

/// Reads the tagged fields at the end of a response.
#[inline(always)]
pub(crate) fn read_node_endpoints<const FLEXIBLE: bool>(
    mut reader: MessageReader<'_, FLEXIBLE>,
    endpoints: &mut Vec<NodeEndpoint>,
) -> Option<()> {
    endpoints.clear();
    reader.tagged_fields(|tag, mut field| {
        if tag == NODE_ENDPOINTS_TAG {
            *endpoints = field.value()?;
        }
        Some(())
    })
}

impl ProduceRequest {
    /// The fields that a request log shows.
    pub(crate) fn main_fields(&self, version: i16) -> Value {
        let partitions = self.partitions.iter();
        let fields = fields_of!(self, version, transactional_id acks timeout_ms);
        fields.with_partitions(
            partitions.map(|one| fields_of!(one, version, topic topic_id partition records)),
        )
    }
}

impl ProduceResponse {
    /// The fields that a request log shows.
    pub(crate) fn main_fields(&self, version: i16) -> Value {
        Fields::default().with_partitions(self.partitions.iter().map(|one| {
            let mut fields =
                fields_of!(one, version, topic topic_id partition error_code base_offset);
            if let Some(details) = &one.details {
                add_field(&mut fields, "error_message", &details.error_message, version);
                add_field(&mut fields, "current_leader", &details.current_leader, version);
            }
            fields
        }))
    }
}
