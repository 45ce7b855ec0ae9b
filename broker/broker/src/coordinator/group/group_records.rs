//! The `__consumer_offsets` records in Kafka's binary format (`GroupMetadataManager`): committed
//! offsets and group metadata. A record without a value is a tombstone.

use bytes::{BufMut, Bytes};
use kafka_wire::id::{LeaderEpoch, Offset, TopicPartition};
use kafka_wire::record_batch::Record;

use crate::coordinator::internal_topic::{FieldReader, put_text};

/// The schema versions that Kafka has written since 2.3. Older versions can still be read.
const OFFSET_KEY_VERSION: i16 = 1;
const GROUP_KEY_VERSION: i16 = 2;
const OFFSET_VALUE_VERSION: i16 = 3;
/// The value version with an explicit expiry time, which clients could request before 2.1.
const EXPIRING_OFFSET_VALUE_VERSION: i16 = 1;
const GROUP_VALUE_VERSION: i16 = 3;

/// A committed offset. Times are in milliseconds since the Unix epoch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetAndMetadata {
    pub offset: Offset,
    pub leader_epoch: LeaderEpoch,
    pub metadata: String,
    pub committed_at: i64,
    /// An explicit expiry time, or `None` to use `offsets.retention.minutes`.
    pub expires_at: Option<i64>,
}

/// The state of a group after a rebalance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredGroup {
    pub protocol_type: String,
    pub generation: i32,
    pub protocol: Option<String>,
    pub leader: Option<String>,
    /// The time of the last state change in milliseconds since the Unix epoch, or -1 if unknown.
    pub state_since: i64,
    pub members: Vec<StoredMember>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredMember {
    pub id: String,
    pub instance_id: Option<String>,
    pub client_id: String,
    pub client_host: String,
    pub rebalance_timeout_ms: i32,
    pub session_timeout_ms: i32,
    pub subscription: Bytes,
    pub assignment: Bytes,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GroupRecord {
    Offset { group: String, partition: TopicPartition, value: Option<OffsetAndMetadata> },
    Group { group: String, value: Option<StoredGroup> },
}

fn put_nullable(bytes: &mut Vec<u8>, text: Option<&str>) {
    match text {
        Some(text) => put_text(bytes, text),
        None => bytes.put_i16(-1),
    }
}

fn put_bytes(bytes: &mut Vec<u8>, content: &Bytes) {
    bytes.put_i32(i32::try_from(content.len()).expect("a request is smaller than 2 GiB"));
    bytes.put_slice(content);
}

impl GroupRecord {
    /// `timestamp` is in milliseconds since the Unix epoch.
    pub fn to_record(&self, timestamp: i64) -> Record {
        let mut key = Vec::new();
        let mut value = Vec::new();
        let has_value = match self {
            Self::Offset { group, partition, value: offset } => {
                key.put_i16(OFFSET_KEY_VERSION);
                put_text(&mut key, group);
                put_text(&mut key, &partition.topic);
                key.put_i32(partition.partition);
                offset.iter().for_each(|offset| offset.write(&mut value));
                offset.is_some()
            }
            Self::Group { group, value: state } => {
                key.put_i16(GROUP_KEY_VERSION);
                put_text(&mut key, group);
                state.iter().for_each(|state| state.write(&mut value));
                state.is_some()
            }
        };
        Record { timestamp, key: Some(key.into()), value: has_value.then(|| value.into()) }
    }

    /// Returns `None` for records that no known Kafka version writes.
    pub fn from_record(record: &Record) -> Option<Self> {
        let mut key = FieldReader(record.key.as_deref()?);
        let version = key.i16()?;
        let group = key.text()?;
        let mut value = record.value.as_deref().map(FieldReader);
        Some(match version {
            0 | OFFSET_KEY_VERSION => {
                let partition = TopicPartition::new(key.text()?, key.i32()?);
                let value = match &mut value {
                    Some(value) => Some(OffsetAndMetadata::read(value)?),
                    None => None,
                };
                Self::Offset { group, partition, value }
            }
            GROUP_KEY_VERSION => {
                let value = match &mut value {
                    Some(value) => Some(StoredGroup::read(value)?),
                    None => None,
                };
                Self::Group { group, value }
            }
            _ => return None,
        })
    }
}

impl OffsetAndMetadata {
    fn write(&self, value: &mut Vec<u8>) {
        let version = match self.expires_at {
            Some(_) => EXPIRING_OFFSET_VALUE_VERSION,
            None => OFFSET_VALUE_VERSION,
        };
        value.put_i16(version);
        value.put_i64(self.offset.0);
        if self.expires_at.is_none() {
            value.put_i32(self.leader_epoch.0);
        }
        put_text(value, &self.metadata);
        value.put_i64(self.committed_at);
        self.expires_at.iter().for_each(|at| value.put_i64(*at));
    }

    fn read(value: &mut FieldReader<'_>) -> Option<Self> {
        let version = value.i16().filter(|version| (0..=OFFSET_VALUE_VERSION).contains(version))?;
        Some(Self {
            offset: Offset(value.i64()?),
            leader_epoch: match version {
                OFFSET_VALUE_VERSION => LeaderEpoch(value.i32()?),
                _ => LeaderEpoch::UNKNOWN,
            },
            metadata: value.text()?,
            committed_at: value.i64()?,
            expires_at: match version {
                EXPIRING_OFFSET_VALUE_VERSION => Some(value.i64()?).filter(|at| *at >= 0),
                _ => None,
            },
        })
    }
}

impl StoredGroup {
    fn write(&self, value: &mut Vec<u8>) {
        value.put_i16(GROUP_VALUE_VERSION);
        put_text(value, &self.protocol_type);
        value.put_i32(self.generation);
        put_nullable(value, self.protocol.as_deref());
        put_nullable(value, self.leader.as_deref());
        value.put_i64(self.state_since);
        value.put_i32(
            i32::try_from(self.members.len()).expect("a group has fewer than 2^31 members"),
        );
        for member in &self.members {
            put_text(value, &member.id);
            put_nullable(value, member.instance_id.as_deref());
            put_text(value, &member.client_id);
            put_text(value, &member.client_host);
            value.put_i32(member.rebalance_timeout_ms);
            value.put_i32(member.session_timeout_ms);
            put_bytes(value, &member.subscription);
            put_bytes(value, &member.assignment);
        }
    }

    fn read(value: &mut FieldReader<'_>) -> Option<Self> {
        let version = value.i16().filter(|version| (0..=GROUP_VALUE_VERSION).contains(version))?;
        let mut group = Self {
            protocol_type: value.text()?,
            generation: value.i32()?,
            protocol: value.nullable()?,
            leader: value.nullable()?,
            state_since: if version >= 2 { value.i64()? } else { -1 },
            members: Vec::new(),
        };
        for _ in 0..value.i32()? {
            let id = value.text()?;
            let instance_id = if version >= 3 { value.nullable()? } else { None };
            let client_id = value.text()?;
            let client_host = value.text()?;
            let rebalance_timeout = if version >= 1 { Some(value.i32()?) } else { None };
            let session_timeout_ms = value.i32()?;
            group.members.push(StoredMember {
                id,
                instance_id,
                client_id,
                client_host,
                rebalance_timeout_ms: rebalance_timeout.unwrap_or(session_timeout_ms),
                session_timeout_ms,
                subscription: value.bytes()?,
                assignment: value.bytes()?,
            });
        }
        Some(group)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hex(bytes: Option<&Bytes>) -> String {
        bytes
            .expect("a group record has a key and a value")
            .iter()
            .map(|byte| format!("{byte:02x}"))
            .collect()
    }

    /// The expected bytes follow from the schemas in `GroupMetadataManager`.
    #[test]
    fn records_match_the_kafka_format() {
        let value = OffsetAndMetadata {
            offset: Offset(7),
            leader_epoch: LeaderEpoch(2),
            metadata: "m".to_owned(),
            committed_at: 255,
            expires_at: None,
        };
        let partition = TopicPartition::new("t", 3);
        let offset = GroupRecord::Offset { group: "g".to_owned(), partition, value: Some(value) };
        let record = offset.to_record(1);
        assert_eq!(hex(record.key.as_ref()), "000100016700017400000003");
        let expected = "0003 0000000000000007 00000002 0001 6d 00000000000000ff";
        assert_eq!(hex(record.value.as_ref()), expected.replace(' ', ""));
        assert_eq!(GroupRecord::from_record(&record), Some(offset));

        let member = StoredMember {
            id: "c-1".to_owned(),
            instance_id: None,
            client_id: "c".to_owned(),
            client_host: "/h".to_owned(),
            rebalance_timeout_ms: 2,
            session_timeout_ms: 1,
            subscription: Bytes::from_static(b"s"),
            assignment: Bytes::new(),
        };
        let value = StoredGroup {
            protocol_type: "consumer".to_owned(),
            generation: 4,
            protocol: Some("range".to_owned()),
            leader: Some("c-1".to_owned()),
            state_since: 5,
            members: vec![member],
        };
        let group = GroupRecord::Group { group: "g".to_owned(), value: Some(value) };
        let record = group.to_record(1);
        assert_eq!(hex(record.key.as_ref()), "0002000167");
        let expected = "0003 0008 636f6e73756d6572 00000004 0005 72616e6765 0003 632d31 \
                        0000000000000005 00000001 0003 632d31 ffff 0001 63 0002 2f68 00000002 \
                        00000001 00000001 73 00000000";
        assert_eq!(hex(record.value.as_ref()), expected.replace(' ', ""));
        assert_eq!(GroupRecord::from_record(&record), Some(group));

        let deletion = GroupRecord::Group { group: "g".to_owned(), value: None };
        assert_eq!(GroupRecord::from_record(&deletion.to_record(1)), Some(deletion));
        let cut = Record { value: record.value.map(|value| value.slice(..20)), ..record };
        assert_eq!(GroupRecord::from_record(&cut), None);
    }
}
