//! Consumer group records in Kafka's binary format (`GroupCoordinatorRecordHelpers`). The key's
//! version identifies the record type. A record without a value is a tombstone.

use bytes::Bytes;
use kafka_wire::codec::{Codec, Encoding};
use kafka_wire::id::Uuid;
use kafka_wire::record_batch::Record;

use crate::coordinator::internal_topic::{read_versioned, write_versioned};

const GROUP_METADATA: i16 = 3;
const MEMBER_METADATA: i16 = 5;
const TARGET_ASSIGNMENT_METADATA: i16 = 6;
const TARGET_ASSIGNMENT: i16 = 7;
const CURRENT_ASSIGNMENT: i16 = 8;

kafka_wire::message_structs! {
    struct RecordKey {
        group: String,
        member: String [MEMBER_METADATA | TARGET_ASSIGNMENT | CURRENT_ASSIGNMENT],
    }

    struct GroupMetadataValue {
        epoch: i32,
        /// A hash of the subscribed topics and their partitions.
        metadata_hash: i64 as tag 0,
    }

    struct MemberMetadataValue {
        instance_id: Option<String>,
        rack_id: Option<String>,
        client_id: String,
        client_host: String,
        topic_names: Vec<String>,
        topic_regex: Option<String>,
        rebalance_timeout_ms: i32 = -1,
        server_assignor: Option<String>,
    }

    struct TargetAssignmentMetadataValue {
        epoch: i32,
        /// Milliseconds since the Unix epoch.
        timestamp: i64 as tag 0,
    }

    struct TargetAssignmentValue {
        topics: Vec<StoredPartitions>,
    }

    struct CurrentAssignmentValue {
        epoch: i32,
        previous_epoch: i32,
        state: i8,
        assigned: Vec<StoredPartitions>,
        pending_revocation: Vec<StoredPartitions>,
    }

    struct StoredPartitions {
        topic_id: Uuid,
        partitions: Vec<i32>,
        /// The epoch in which each partition was assigned to the member (KIP-1251).
        assignment_epochs: Option<Vec<i32>> as tag 0,
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumerGroupRecord {
    pub group: String,
    pub change: Change,
}

/// A change to a consumer group. The strings are member ids.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    Group(Option<GroupMetadataValue>),
    Member(String, Option<MemberMetadataValue>),
    TargetEpoch(Option<TargetAssignmentMetadataValue>),
    Target(String, Option<TargetAssignmentValue>),
    Current(String, Option<CurrentAssignmentValue>),
}

fn key_encoding(version: i16) -> Encoding {
    Encoding { version, is_flexible: false }
}

fn write_value(value: &Option<impl Codec>) -> Option<Bytes> {
    value.as_ref().map(|value| write_versioned(value, Encoding::flexible(0)))
}

/// Returns `None` if the record has a value that cannot be decoded.
fn read_value<T: Codec>(record: &Record) -> Option<Option<T>> {
    match &record.value {
        Some(value) => read_versioned(value, Encoding::flexible).map(Some),
        None => Some(None),
    }
}

impl ConsumerGroupRecord {
    /// `timestamp` is in milliseconds since the Unix epoch.
    pub fn to_record(&self, timestamp: i64) -> Record {
        let (kind, member, value) = match &self.change {
            Change::Group(value) => (GROUP_METADATA, "", write_value(value)),
            Change::Member(id, value) => (MEMBER_METADATA, id.as_str(), write_value(value)),
            Change::TargetEpoch(value) => (TARGET_ASSIGNMENT_METADATA, "", write_value(value)),
            Change::Target(id, value) => (TARGET_ASSIGNMENT, id.as_str(), write_value(value)),
            Change::Current(id, value) => (CURRENT_ASSIGNMENT, id.as_str(), write_value(value)),
        };
        let key = RecordKey { group: self.group.clone(), member: member.to_owned() };
        Record { timestamp, key: Some(write_versioned(&key, key_encoding(kind))), value }
    }

    /// Returns `None` for other record types.
    pub fn from_record(record: &Record) -> Option<Self> {
        let key = record.key.as_ref()?;
        let RecordKey { group, member } = read_versioned(key, key_encoding)?;
        let change = match i16::from_be_bytes(*key.first_chunk()?) {
            GROUP_METADATA => Change::Group(read_value(record)?),
            MEMBER_METADATA => Change::Member(member, read_value(record)?),
            TARGET_ASSIGNMENT_METADATA => Change::TargetEpoch(read_value(record)?),
            TARGET_ASSIGNMENT => Change::Target(member, read_value(record)?),
            CURRENT_ASSIGNMENT => Change::Current(member, read_value(record)?),
            _ => return None,
        };
        Some(Self { group, change })
    }
}
