//! Framing for the metadata quorum, and the messages that admin tools use to describe and change
//! the quorum. Messages exchanged only between quorum replicas are in the `kraft` crate.

use bytes::{BufMut, Bytes};
use machine::address::split_host_port;

use crate::codec::{Codec, Encoding, Reader};
use crate::frame::finish_frame;
use crate::id::{BrokerId, LeaderEpoch, Offset, Uuid};
use crate::message_structs;
use crate::value::Value;

pub const METADATA_TOPIC: &str = "__cluster_metadata";
const METADATA_TOPIC_ID: Uuid = Uuid(1);

/// The APIs of the quorum with their keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QuorumApi {
    Fetch = 1,
    /// The leader sends this to a controller before adding it as a voter.
    ApiVersions = 18,
    Vote = 52,
    BeginQuorumEpoch = 53,
    EndQuorumEpoch = 54,
    DescribeQuorum = 55,
    FetchSnapshot = 59,
    AddRaftVoter = 80,
    RemoveRaftVoter = 81,
}

/// The header of a request, without its client id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QuorumRequestHeader {
    pub api: QuorumApi,
    pub version: i16,
    pub correlation_id: i32,
}

impl QuorumRequestHeader {
    /// Encodes the request frame, including its length prefix.
    pub fn request(self, client_id: &str, body: &impl Codec) -> Bytes {
        let mut frame = Vec::with_capacity(256);
        frame.put_i32(0);
        frame.put_i16(self.api as i16);
        frame.put_i16(self.version);
        frame.put_i32(self.correlation_id);
        frame.put_i16(i16::try_from(client_id.len()).expect("client ids are short"));
        frame.put_slice(client_id.as_bytes());
        frame.push(0);
        body.write(&mut frame, Encoding::flexible(self.version));
        finish_frame(frame)
    }

    /// Encodes the response frame, including its length prefix.
    pub fn response(self, body: &impl Codec) -> Bytes {
        let mut frame = Vec::with_capacity(256);
        frame.put_i32(0);
        frame.put_i32(self.correlation_id);
        frame.push(0);
        body.write(&mut frame, Encoding::flexible(self.version));
        finish_frame(frame)
    }

    /// Splits a request for this API into its header and body.
    pub fn read(api: QuorumApi, frame: Bytes) -> Option<(Self, Reader)> {
        let mut reader = Reader::new(frame, Encoding::flexible(0));
        reader.skip(2)?;
        let version = i16::read(&mut reader)?;
        reader.encoding.version = version;
        let correlation_id = i32::read(&mut reader)?;
        let client_id_length = i16::read(&mut reader)?;
        reader.skip(client_id_length.max(0) as usize)?;
        reader.skip_tagged_fields()?;
        Some((Self { api, version, correlation_id }, reader))
    }

    /// The body of the response to this request.
    pub fn read_response(self, frame: Bytes) -> Option<Reader> {
        let mut reader = Reader::new(frame, Encoding::flexible(self.version));
        i32::read(&mut reader).filter(|id| *id == self.correlation_id)?;
        if self.api != QuorumApi::ApiVersions {
            reader.skip_tagged_fields()?;
        }
        Some(reader)
    }
}

/// The topic and partition list of a quorum message: `__cluster_metadata-0` with the fields `P`, or
/// empty after an error. Any other partition makes the message invalid. If `BY_ID` is true, the
/// message identifies the topic by id instead of by name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MetadataPartition<P, const BY_ID: bool = false>(pub Option<P>);

impl<P: Codec, const BY_ID: bool> Codec for MetadataPartition<P, BY_ID> {
    fn read(reader: &mut Reader) -> Option<Self> {
        let topics = reader.unsigned_varint()?.checked_sub(1)?;
        if topics == 0 {
            return Some(Self(None));
        }
        let is_metadata = if BY_ID {
            Uuid::read(reader)? == METADATA_TOPIC_ID
        } else {
            Bytes::read(reader)? == METADATA_TOPIC
        };
        if topics != 1 || !is_metadata || !reader.bytes.starts_with(ONLY_PARTITION_0) {
            return None;
        }
        reader.skip(ONLY_PARTITION_0.len())?;
        let partition = P::read(reader)?;
        reader.skip_tagged_fields()?;
        Some(Self(Some(partition)))
    }

    fn write(&self, out: &mut Vec<u8>, encoding: Encoding) {
        let Some(partition) = &self.0 else { return out.push(1) };
        out.push(2);
        if BY_ID {
            METADATA_TOPIC_ID.write(out, encoding)
        } else {
            Bytes::from(METADATA_TOPIC).write(out, encoding)
        }
        out.put_slice(ONLY_PARTITION_0);
        partition.write(out, encoding);
        out.push(0);
    }

    fn to_value(&self, version: i16) -> Value {
        self.0.to_value(version)
    }
}

/// The encoded length of a one-element partition array, followed by partition index 0.
const ONLY_PARTITION_0: &[u8] = &[2, 0, 0, 0, 0];

message_structs! {
    struct QuorumListener {
        name: String,
        host: String,
        port: u16,
    }

    struct DescribeQuorumRequest {
        partition: MetadataPartition<DescribeQuorumPartition>,
    }

    struct DescribeQuorumPartition {}

    struct DescribeQuorumResponse {
        error_code: i16,
        error_message: Option<String> [2..],
        partition: MetadataPartition<QuorumInfo>,
        nodes: Vec<QuorumNode> [2..],
    }

    struct QuorumInfo {
        error_code: i16,
        error_message: Option<String> [2..],
        leader_id: BrokerId,
        leader_epoch: LeaderEpoch,
        high_watermark: Offset,
        voters: Vec<QuorumReplica>,
        observers: Vec<QuorumReplica>,
    }

    /// The leader's view of a voter or observer. Timestamps are in ms since the Unix epoch.
    struct QuorumReplica {
        id: BrokerId,
        directory_id: Uuid [2..],
        log_end_offset: Offset = Offset::UNKNOWN,
        last_fetch_timestamp: i64 [1..] = -1,
        last_caught_up_timestamp: i64 [1..] = -1,
    }

    struct QuorumNode {
        id: BrokerId,
        listeners: Vec<QuorumListener>,
    }

    struct AddRaftVoterRequest {
        cluster_id: Option<String>,
        timeout_ms: i32,
        voter_id: BrokerId,
        voter_directory_id: Uuid,
        listeners: Vec<QuorumListener>,
    }

    struct RemoveRaftVoterRequest {
        cluster_id: Option<String>,
        voter_id: BrokerId,
        voter_directory_id: Uuid,
    }

    /// The response to AddRaftVoter and to RemoveRaftVoter.
    struct RaftVoterResponse {
        throttle_time_ms: i32,
        error_code: i16,
        error_message: Option<String>,
    }
}

impl QuorumListener {
    /// `address` is `host:port`.
    pub fn new(name: &str, address: &str) -> Self {
        let (host, port) = split_host_port(address).unwrap_or((address, 0));
        Self { name: name.into(), host: host.into(), port }
    }

    pub fn address(&self) -> String {
        format!("{}:{}", self.host, self.port)
    }
}
