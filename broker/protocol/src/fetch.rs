//! Fetch requests and responses, with own types for the same reason as in [`crate::produce`].
//!
//! The highest version is 12, which names its topics. Followers add two facts of later versions as
//! tagged fields: the ids of topics (13) and their broker epoch (15).

use bytes::{BufMut, Bytes};
use kafka_protocol::messages::TopicName;

use crate::by_topic::{
    MessageReader, Partitions, put_by_topic, put_count, put_no_tags, put_numbers, put_topic,
};
use crate::id::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, Uuid};
use crate::produce::put_records;

const DIVERGING_EPOCH_TAG: u8 = 0;
/// Tags that Kafka does not use.
const REPLICA_EPOCH_TAG: u8 = 100;
const TOPIC_ID_TAG: u8 = 101;

#[derive(Clone, Debug, PartialEq)]
pub struct FetchRequest {
    /// The follower that fetches, `NONE` for a consumer.
    pub replica_id: BrokerId,
    /// The registration of the follower (KIP-903), or `UNKNOWN`.
    pub replica_epoch: BrokerEpoch,
    pub max_wait_ms: i32,
    pub min_bytes: i32,
    /// Since version 3.
    pub max_bytes: i32,
    /// 1: only committed transactions.
    pub isolation_level: i8,
    /// 0 without a session; sessions exist since version 7.
    pub session_id: i32,
    /// -1 without a session, 0 to create one.
    pub session_epoch: i32,
    pub partitions: Partitions<FetchPartition>,
    /// The partitions to remove from the session.
    pub forgotten_topics: Vec<(TopicName, Vec<i32>)>,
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
    /// `ZERO` if it is unknown, or the same as before in this session.
    pub topic_id: Uuid,
    /// Since version 5, and only of followers; otherwise `UNKNOWN`.
    pub log_start_offset: Offset,
    pub max_bytes: i32,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct FetchResponse {
    /// An error of the session, since version 7.
    pub error_code: i16,
    /// 0 without a session.
    pub session_id: i32,
    pub partitions: Partitions<PartitionData>,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct PartitionData {
    pub topic: TopicName,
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
    /// Since version 12: the last epoch that the follower may share with the leader, and where it
    /// ends. The follower has to truncate its log (KIP-595).
    pub diverging_epoch: Option<Box<(LeaderEpoch, Offset)>>,
    pub records: Bytes,
}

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
            forgotten_topics: Vec::new(),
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
    #[inline]
    pub(crate) fn read(&mut self, frame: &Bytes, body: &[u8], version: i16) -> Option<()> {
        // The usual versions get code of their own, without the conditions.
        match version {
            ..11 => self.read_as::<false>(MessageReader::new(frame, body), version),
            11 => self.read_as::<false>(MessageReader::new(frame, body), 11),
            12.. => self.read_as::<true>(MessageReader::new(frame, body), 12),
        }
    }

    #[inline(always)]
    fn read_as<const FLEXIBLE: bool>(
        &mut self,
        mut reader: MessageReader<'_, FLEXIBLE>,
        version: i16,
    ) -> Option<()> {
        self.replica_id = BrokerId(reader.i32()?);
        self.max_wait_ms = reader.i32()?;
        self.min_bytes = reader.i32()?;
        self.max_bytes = if version >= 3 { reader.i32()? } else { i32::MAX };
        self.isolation_level = if version >= 4 { reader.i8()? } else { 0 };
        (self.session_id, self.session_epoch) =
            if version >= 7 { (reader.i32()?, reader.i32()?) } else { (0, -1) };
        reader.by_topic(
            &mut self.partitions,
            16,
            |one| &mut one.topic,
            #[inline(always)]
            |reader, one| {
                one.partition = reader.i32()?;
                one.current_leader_epoch =
                    LeaderEpoch(if version >= 9 { reader.i32()? } else { -1 });
                one.fetch_offset = Offset(reader.i64()?);
                one.last_fetched_epoch = LeaderEpoch(if FLEXIBLE { reader.i32()? } else { -1 });
                one.log_start_offset = Offset(if version >= 5 { reader.i64()? } else { -1 });
                one.max_bytes = reader.i32()?;
                one.topic_id = match reader.tagged_field(TOPIC_ID_TAG)? {
                    Some(mut field) => Uuid(u128::from_be_bytes(field.array()?)),
                    None => Uuid::ZERO,
                };
                Some(())
            },
        )?;
        self.forgotten_topics.clear();
        if version >= 7 {
            for _ in 0..reader.count(3)? {
                let topic = reader.topic()?;
                let partitions = reader.nullable_array(MessageReader::i32)??;
                self.forgotten_topics.push((topic, partitions.into()));
                reader.skip_tags()?;
            }
        }
        if version >= 11 {
            // The rack of the consumer.
            reader.skip_text()?;
        }
        self.replica_epoch = match reader.tagged_field(REPLICA_EPOCH_TAG)? {
            Some(mut field) => BrokerEpoch(field.i64()?),
            None => BrokerEpoch::UNKNOWN,
        };
        Some(())
    }

    #[inline]
    pub(crate) fn write(&self, frame: &mut Vec<u8>, version: i16) {
        match version {
            ..11 => self.write_as::<false>(frame, version),
            11 => self.write_as::<false>(frame, 11),
            12.. => self.write_as::<true>(frame, 12),
        }
    }

    #[inline(always)]
    fn write_as<const FLEXIBLE: bool>(&self, frame: &mut Vec<u8>, version: i16) {
        put_numbers! { frame;
            self.replica_id.0,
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
            |one| &one.topic,
            #[inline(always)]
            |frame, one| {
                put_numbers! { frame;
                    one.partition,
                    one.current_leader_epoch.0 => if version >= 9,
                    one.fetch_offset.0,
                    one.last_fetched_epoch.0 => if FLEXIBLE,
                    one.log_start_offset.0 => if version >= 5,
                    one.max_bytes,
                }
                if FLEXIBLE && one.topic_id != Uuid::ZERO {
                    frame.put_slice(&[1, TOPIC_ID_TAG, 16]);
                    frame.put_u128(one.topic_id.0);
                } else {
                    put_no_tags::<FLEXIBLE>(frame);
                }
            },
        );
        if version >= 7 {
            put_count::<FLEXIBLE>(frame, self.forgotten_topics.len());
            for (topic, partitions) in &self.forgotten_topics {
                put_topic::<FLEXIBLE>(frame, topic, partitions.len());
                partitions.iter().for_each(|partition| frame.put_i32(*partition));
                put_no_tags::<FLEXIBLE>(frame);
            }
        }
        // An empty rack, and the tagged fields.
        if FLEXIBLE && self.replica_epoch != BrokerEpoch::UNKNOWN {
            frame.put_slice(&[1, 1, REPLICA_EPOCH_TAG, 8]);
            frame.put_i64(self.replica_epoch.0);
        } else if FLEXIBLE {
            frame.put_slice(&[1, 0]);
        } else if version >= 11 {
            frame.put_i16(0);
        }
    }
}

impl FetchResponse {
    #[inline]
    pub(crate) fn read(&mut self, frame: &Bytes, body: &[u8], version: i16) -> Option<()> {
        match version {
            ..11 => self.read_as::<false>(MessageReader::new(frame, body), version),
            11 => self.read_as::<false>(MessageReader::new(frame, body), 11),
            12.. => self.read_as::<true>(MessageReader::new(frame, body), 12),
        }
    }

    #[inline(always)]
    fn read_as<const FLEXIBLE: bool>(
        &mut self,
        mut reader: MessageReader<'_, FLEXIBLE>,
        version: i16,
    ) -> Option<()> {
        if version >= 1 {
            // The time for which the client was throttled.
            reader.i32()?;
        }
        (self.error_code, self.session_id) =
            if version >= 7 { (reader.i16()?, reader.i32()?) } else { (0, 0) };
        reader.by_topic(
            &mut self.partitions,
            18,
            |one| &mut one.topic,
            #[inline(always)]
            |reader, one| {
                one.partition = reader.i32()?;
                one.error_code = reader.i16()?;
                one.high_watermark = Offset(reader.i64()?);
                one.last_stable_offset = Offset(if version >= 4 { reader.i64()? } else { -1 });
                one.log_start_offset = Offset(if version >= 5 { reader.i64()? } else { -1 });
                one.aborted_transactions = match version {
                    ..4 => None,
                    4.. => reader.nullable_array(|reader| {
                        let aborted = (reader.i64()?, Offset(reader.i64()?));
                        reader.skip_tags().map(|()| aborted)
                    })?,
                };
                if version >= 11 {
                    // The replica from which the consumer should read.
                    reader.i32()?;
                }
                one.records = reader.bytes()?;
                one.diverging_epoch = match reader.tagged_field(DIVERGING_EPOCH_TAG)? {
                    Some(mut it) => Some(Box::new((LeaderEpoch(it.i32()?), Offset(it.i64()?)))),
                    None => None,
                };
                Some(())
            },
        )?;
        reader.skip_tags()
    }

    #[inline]
    pub(crate) fn write(&self, frame: &mut Vec<u8>, version: i16) {
        match version {
            ..11 => self.write_as::<false>(frame, version),
            11 => self.write_as::<false>(frame, 11),
            12.. => self.write_as::<true>(frame, 12),
        }
    }

    #[inline(always)]
    fn write_as<const FLEXIBLE: bool>(&self, frame: &mut Vec<u8>, version: i16) {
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
            |one| &one.topic,
            #[inline(always)]
            |frame, one| {
                put_numbers! { frame;
                    one.partition,
                    one.error_code,
                    one.high_watermark.0,
                    one.last_stable_offset.0 => if version >= 4,
                    one.log_start_offset.0 => if version >= 5,
                }
                match &one.aborted_transactions {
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
                    frame.put_i32(-1);
                }
                put_records::<FLEXIBLE>(frame, &one.records);
                if FLEXIBLE && let Some((epoch, end)) = one.diverging_epoch.as_deref() {
                    frame.put_slice(&[1, DIVERGING_EPOCH_TAG, 13]);
                    frame.put_i32(epoch.0);
                    frame.put_i64(end.0);
                }
                // Ends the diverging epoch, or else the partition.
                put_no_tags::<FLEXIBLE>(frame);
            },
        );
        put_no_tags::<FLEXIBLE>(frame);
    }
}
