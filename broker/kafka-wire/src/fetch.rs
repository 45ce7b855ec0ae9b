//! Fetch requests and responses. They have hand-written types for the same reason as in
//! [`crate::produce`].
//!
//! Simulated followers use version 12, which identifies topics by name. They send two fields from
//! later versions as tagged fields: topic ids (version 13) and the broker epoch (version 15).

use bytes::{BufMut, Bytes};

use crate::by_topic::{
    MessageReader, Partitions, of_topic, put_by_topic, put_count, put_no_tags, put_numbers,
    put_tagged, put_text,
};
use crate::codec::{StrBytes, TopicName, add_field, fields_of};
use crate::id::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, Uuid};
use crate::produce::{
    CurrentLeader, NODE_ENDPOINTS_TAG, NodeEndpoint, put_records, read_node_endpoints,
};
use crate::value::Value;

const REPLICA_STATE_TAG: i32 = 1;
const DIVERGING_EPOCH_TAG: i32 = 0;
const CURRENT_LEADER_TAG: i32 = 1;
/// Tags that Kafka does not use.
const REPLICA_EPOCH_TAG: i32 = 100;
const TOPIC_ID_TAG: i32 = 101;

#[derive(Clone, Debug, PartialEq)]
pub struct FetchRequest {
    /// The id of the fetching follower; `NONE` for a consumer.
    pub replica_id: BrokerId,
    /// The follower's broker epoch (KIP-903), or `UNKNOWN`.
    pub replica_epoch: BrokerEpoch,
    pub max_wait_ms: i32,
    pub min_bytes: i32,
    /// Since version 3.
    pub max_bytes: i32,
    /// 1 means `read_committed`.
    pub isolation_level: i8,
    /// 0 without a session; sessions exist since version 7.
    pub session_id: i32,
    /// -1 without a session, 0 to create one.
    pub session_epoch: i32,
    pub partitions: Partitions<FetchPartition>,
    /// The partitions to remove from the session.
    pub forgotten: Partitions<ForgottenPartition>,
    /// The consumer's `client.rack` (KIP-392). Since version 11.
    pub rack: Option<StrBytes>,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct ForgottenPartition {
    pub topic: TopicName,
    pub topic_id: Uuid,
    pub partition: i32,
}

#[derive(Clone, Debug, PartialEq)]
pub struct FetchPartition {
    pub topic: TopicName,
    pub partition: i32,
    /// Since version 9, otherwise `UNKNOWN`.
    pub current_leader_epoch: LeaderEpoch,
    pub fetch_offset: Offset,
    /// The epoch of the record before `fetch_offset`. Since version 12, otherwise `UNKNOWN`.
    pub last_fetched_epoch: LeaderEpoch,
    /// Replaces the topic name since [`FetchRequest::TOPIC_IDS_SINCE`]. In earlier versions, `ZERO`
    /// if the id is unknown or unchanged in this session.
    pub topic_id: Uuid,
    /// Sent only by followers, since version 5; otherwise `UNKNOWN`.
    pub log_start_offset: Offset,
    pub max_bytes: i32,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct FetchResponse {
    /// The fetch session error code. Since version 7.
    pub error_code: i16,
    /// 0 without a session.
    pub session_id: i32,
    pub partitions: Partitions<PartitionData>,
    /// The endpoints of the leaders that the partition responses refer to.
    pub node_endpoints: Vec<NodeEndpoint>,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct PartitionData {
    pub topic: TopicName,
    pub topic_id: Uuid,
    pub partition: i32,
    pub error_code: i16,
    pub high_watermark: Offset,
    /// All transactions before this offset have ended. Since version 4, otherwise `UNKNOWN`.
    pub last_stable_offset: Offset,
    /// Since version 5, otherwise `UNKNOWN`.
    pub log_start_offset: Offset,
    /// With `read_committed`: the producer id and the first offset of each aborted transaction to
    /// which the records may belong.
    pub aborted_transactions: Option<Box<[(i64, Offset)]>>,
    /// Since version 12: the last epoch that the follower may have in common with the leader, and
    /// its end offset. The follower must truncate its log (KIP-595).
    pub diverging_epoch: Option<Box<(LeaderEpoch, Offset)>>,
    /// Since [`FetchRequest::LEADER_HINTS_SINCE`].
    pub current_leader: Option<CurrentLeader>,
    /// Since version 11: the follower that the consumer should fetch from instead (KIP-392).
    pub preferred_read_replica: Option<BrokerId>,
    pub records: Bytes,
}

crate::message_structs! {
    struct ReplicaState {
        id: BrokerId,
        epoch: BrokerEpoch,
    }

    struct EpochEndOffset {
        epoch: LeaderEpoch,
        end_offset: Offset,
    }
}

of_topic!(FetchPartition, ForgottenPartition, PartitionData);

impl Default for FetchRequest {
    #[inline]
    fn default() -> Self {
        Self {
            replica_id: BrokerId::NONE,
            replica_epoch: BrokerEpoch::UNKNOWN,
            max_wait_ms: 0,
            min_bytes: 0,
            max_bytes: i32::MAX,
            isolation_level: 0,
            session_id: 0,
            session_epoch: -1,
            partitions: Partitions::new(),
            forgotten: Partitions::new(),
            rack: None,
        }
    }
}

impl Default for FetchPartition {
    #[inline]
    fn default() -> Self {
        Self {
            topic: TopicName::default(),
            partition: 0,
            current_leader_epoch: LeaderEpoch::UNKNOWN,
            fetch_offset: Offset::ZERO,
            last_fetched_epoch: LeaderEpoch::UNKNOWN,
            topic_id: Uuid::ZERO,
            log_start_offset: Offset::UNKNOWN,
            max_bytes: 0,
        }
    }
}

impl FetchRequest {
    pub const FLEXIBLE_SINCE: i16 = 12;
    pub const TOPIC_IDS_SINCE: i16 = 13;
    const REPLICA_STATE_SINCE: i16 = 15;
    pub const LEADER_HINTS_SINCE: i16 = 16;
    pub const HIGHEST_VERSION: i16 = 18;

    #[inline]
    pub(crate) fn read_over(&mut self, frame: &Bytes, body: &[u8], version: i16) -> Option<()> {
        // Specialise the code for the common versions, to eliminate the version checks.
        match version {
            ..11 => self.read_as::<false>(MessageReader::new(frame, body), version),
            11 => self.read_as::<false>(MessageReader::new(frame, body), 11),
            12 => self.read_as::<true>(MessageReader::new(frame, body), 12),
            13.. => self.read_as::<true>(MessageReader::new(frame, body), version),
        }
    }

    #[inline(always)]
    fn read_as<const FLEXIBLE: bool>(
        &mut self,
        mut reader: MessageReader<'_, FLEXIBLE>,
        version: i16,
    ) -> Option<()> {
        let by_id = version >= Self::TOPIC_IDS_SINCE;
        let has_replica_state = version >= Self::REPLICA_STATE_SINCE;
        self.replica_id = BrokerId(if has_replica_state { -1 } else { reader.i32()? });
        self.max_wait_ms = reader.i32()?;
        self.min_bytes = reader.i32()?;
        self.max_bytes = if version >= 3 { reader.i32()? } else { i32::MAX };
        self.isolation_level = if version >= 4 { reader.i8()? } else { 0 };
        (self.session_id, self.session_epoch) =
            if version >= 7 { (reader.i32()?, reader.i32()?) } else { (0, -1) };
        reader.by_topic(
            &mut self.partitions,
            16,
            by_id,
            #[inline(always)]
            |reader, entry| {
                entry.partition = reader.i32()?;
                entry.current_leader_epoch =
                    LeaderEpoch(if version >= 9 { reader.i32()? } else { -1 });
                entry.fetch_offset = Offset(reader.i64()?);
                entry.last_fetched_epoch = LeaderEpoch(if FLEXIBLE { reader.i32()? } else { -1 });
                entry.log_start_offset = Offset(if version >= 5 { reader.i64()? } else { -1 });
                entry.max_bytes = reader.i32()?;
                reader.tagged_fields(|tag, mut field| {
                    if tag == TOPIC_ID_TAG {
                        entry.topic_id = field.uuid()?;
                    }
                    Some(())
                })
            },
        )?;
        if version >= 7 {
            reader.by_topic(&mut self.forgotten, 4, by_id, |reader, entry| {
                reader.i32().map(|partition| entry.partition = partition)
            })?;
        } else {
            self.forgotten.clear();
        }
        self.rack = if version >= 11 { reader.optional(true)? } else { None };
        self.replica_epoch = BrokerEpoch::UNKNOWN;
        reader.tagged_fields(|tag, mut field| {
            if tag == REPLICA_EPOCH_TAG {
                self.replica_epoch = BrokerEpoch(field.i64()?);
            } else if tag == REPLICA_STATE_TAG && has_replica_state {
                ReplicaState { id: self.replica_id, epoch: self.replica_epoch } = field.value()?;
            }
            Some(())
        })
    }

    #[inline]
    pub(crate) fn write_version(&self, frame: &mut Vec<u8>, version: i16) {
        match version {
            ..11 => self.write_as::<false>(frame, version),
            11 => self.write_as::<false>(frame, 11),
            12 => self.write_as::<true>(frame, 12),
            13.. => self.write_as::<true>(frame, version),
        }
    }

    #[inline(always)]
    fn write_as<const FLEXIBLE: bool>(&self, frame: &mut Vec<u8>, version: i16) {
        let by_id = version >= Self::TOPIC_IDS_SINCE;
        let has_replica_state = version >= Self::REPLICA_STATE_SINCE;
        put_numbers! { frame;
            self.replica_id.0 => if !has_replica_state,
            self.max_wait_ms,
            self.min_bytes,
            self.max_bytes => if version >= 3,
            self.isolation_level => if version >= 4,
            self.session_id => if version >= 7,
            self.session_epoch => if version >= 7,
        }
        put_by_topic::<_, FLEXIBLE>(
            frame,
            &self.partitions,
            by_id,
            #[inline(always)]
            |frame, entry| {
                put_numbers! { frame;
                    entry.partition,
                    entry.current_leader_epoch.0 => if version >= 9,
                    entry.fetch_offset.0,
                    entry.last_fetched_epoch.0 => if FLEXIBLE,
                    entry.log_start_offset.0 => if version >= 5,
                    entry.max_bytes,
                }
                let count_at = frame.len();
                put_no_tags::<FLEXIBLE>(frame);
                if FLEXIBLE && !by_id && entry.topic_id != Uuid::ZERO {
                    put_tagged(frame, count_at, TOPIC_ID_TAG, &entry.topic_id);
                }
            },
        );
        if version >= 7 && self.forgotten.is_empty() {
            put_count::<FLEXIBLE>(frame, 0);
        } else if version >= 7 {
            put_by_topic::<_, FLEXIBLE>(frame, &self.forgotten, by_id, |frame, partition| {
                frame.put_i32(partition.partition);
            });
        }
        if version >= 11 {
            put_text::<FLEXIBLE>(frame, Some(self.rack.as_deref().unwrap_or_default()));
        }
        let count_at = frame.len();
        put_no_tags::<FLEXIBLE>(frame);
        if has_replica_state && self.replica_id.is_some() {
            let state = ReplicaState { id: self.replica_id, epoch: self.replica_epoch };
            put_tagged(frame, count_at, REPLICA_STATE_TAG, &state);
        } else if FLEXIBLE && self.replica_epoch != BrokerEpoch::UNKNOWN {
            put_tagged(frame, count_at, REPLICA_EPOCH_TAG, &self.replica_epoch);
        }
    }
}

impl FetchResponse {
    #[inline]
    pub(crate) fn read_over(&mut self, frame: &Bytes, body: &[u8], version: i16) -> Option<()> {
        match version {
            ..11 => self.read_as::<false>(MessageReader::new(frame, body), version),
            11 => self.read_as::<false>(MessageReader::new(frame, body), 11),
            12 => self.read_as::<true>(MessageReader::new(frame, body), 12),
            13.. => self.read_as::<true>(MessageReader::new(frame, body), version),
        }
    }

    #[inline(always)]
    fn read_as<const FLEXIBLE: bool>(
        &mut self,
        mut reader: MessageReader<'_, FLEXIBLE>,
        version: i16,
    ) -> Option<()> {
        if version >= 1 {
            // Skip `throttle_time_ms`.
            reader.i32()?;
        }
        (self.error_code, self.session_id) =
            if version >= 7 { (reader.i16()?, reader.i32()?) } else { (0, 0) };
        reader.by_topic(
            &mut self.partitions,
            18,
            version >= FetchRequest::TOPIC_IDS_SINCE,
            #[inline(always)]
            |reader, entry| {
                entry.partition = reader.i32()?;
                entry.error_code = reader.i16()?;
                entry.high_watermark = Offset(reader.i64()?);
                entry.last_stable_offset = Offset(if version >= 4 { reader.i64()? } else { -1 });
                entry.log_start_offset = Offset(if version >= 5 { reader.i64()? } else { -1 });
                entry.aborted_transactions = match version {
                    ..4 => None,
                    4.. => reader.nullable_array(|reader| {
                        let aborted = (reader.i64()?, Offset(reader.i64()?));
                        reader.skip_tags().map(|()| aborted)
                    })?,
                };
                let preferred = BrokerId(if version >= 11 { reader.i32()? } else { -1 });
                entry.preferred_read_replica = preferred.is_some().then_some(preferred);
                entry.records = reader.bytes()?;
                entry.diverging_epoch = None;
                entry.current_leader = None;
                reader.tagged_fields(|tag, mut field| {
                    if tag == DIVERGING_EPOCH_TAG {
                        let EpochEndOffset { epoch, end_offset } = field.value()?;
                        entry.diverging_epoch = Some(Box::new((epoch, end_offset)));
                    } else if tag == CURRENT_LEADER_TAG {
                        entry.current_leader = Some(field.value()?);
                    }
                    Some(())
                })
            },
        )?;
        read_node_endpoints(reader, &mut self.node_endpoints)
    }

    #[inline]
    pub(crate) fn write_version(&self, frame: &mut Vec<u8>, version: i16) {
        match version {
            ..11 => self.write_as::<false>(frame, version),
            11 => self.write_as::<false>(frame, 11),
            12 => self.write_as::<true>(frame, 12),
            13.. => self.write_as::<true>(frame, version),
        }
    }

    #[inline(always)]
    fn write_as<const FLEXIBLE: bool>(&self, frame: &mut Vec<u8>, version: i16) {
        let has_hints = version >= FetchRequest::LEADER_HINTS_SINCE;
        if version >= 1 {
            frame.put_i32(0);
        }
        if version >= 7 {
            frame.put_i16(self.error_code);
            frame.put_i32(self.session_id);
        }
        put_by_topic::<_, FLEXIBLE>(
            frame,
            &self.partitions,
            version >= FetchRequest::TOPIC_IDS_SINCE,
            #[inline(always)]
            |frame, entry| {
                put_numbers! { frame;
                    entry.partition,
                    entry.error_code,
                    entry.high_watermark.0,
                    entry.last_stable_offset.0 => if version >= 4,
                    entry.log_start_offset.0 => if version >= 5,
                }
                match &entry.aborted_transactions {
                    _ if version < 4 => {}
                    None if FLEXIBLE => frame.push(0),
                    None => frame.put_i32(-1),
                    Some(aborted) => {
                        put_count::<FLEXIBLE>(frame, aborted.len());
                        for (producer_id, first_offset) in aborted {
                            frame.put_i64(*producer_id);
                            frame.put_i64(first_offset.0);
                            put_no_tags::<FLEXIBLE>(frame);
                        }
                    }
                }
                if version >= 11 {
                    frame.put_i32(entry.preferred_read_replica.unwrap_or(BrokerId::NONE).0);
                }
                put_records::<FLEXIBLE>(frame, &entry.records);
                let count_at = frame.len();
                put_no_tags::<FLEXIBLE>(frame);
                if FLEXIBLE && let Some(&(epoch, end_offset)) = entry.diverging_epoch.as_deref() {
                    let diverging = EpochEndOffset { epoch, end_offset };
                    put_tagged(frame, count_at, DIVERGING_EPOCH_TAG, &diverging);
                }
                if has_hints && let Some(leader) = &entry.current_leader {
                    put_tagged(frame, count_at, CURRENT_LEADER_TAG, leader);
                }
            },
        );
        let count_at = frame.len();
        put_no_tags::<FLEXIBLE>(frame);
        if has_hints && !self.node_endpoints.is_empty() {
            put_tagged(frame, count_at, NODE_ENDPOINTS_TAG, &self.node_endpoints);
        }
    }
}

impl FetchRequest {
    /// The fields that a request log shows. In a fetch session, only the partitions whose position
    /// has changed are listed.
    pub(crate) fn main_fields(&self, version: i16) -> Value {
        let fields =
            fields_of!(self, version, replica_id max_wait_ms isolation_level session_epoch);
        fields.with_partitions(self.partitions.iter().map(|one| {
            fields_of!(one, version,
                topic topic_id partition current_leader_epoch fetch_offset last_fetched_epoch)
        }))
    }
}

impl FetchResponse {
    /// The fields that a request log shows.
    pub(crate) fn main_fields(&self, version: i16) -> Value {
        fields_of!(self, version, error_code).with_partitions(self.partitions.iter().map(|one| {
            let mut fields = fields_of!(one, version,
                topic topic_id partition error_code high_watermark last_stable_offset
                current_leader preferred_read_replica records);
            if let Some((epoch, end)) = one.diverging_epoch.as_deref() {
                add_field(&mut fields, "diverging_epoch", epoch, version);
                add_field(&mut fields, "diverging_end_offset", end, version);
            }
            fields
        }))
    }
}
