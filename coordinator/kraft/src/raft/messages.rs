//! The messages exchanged between metadata log replicas, in the versions used by Kafka 3.9 to 4.1.

use bytes::Bytes;
use kafka_wire::codec::Reader;
use kafka_wire::id::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, Uuid};
use kafka_wire::message_structs;
use kafka_wire::quorum::{MetadataPartition, QuorumApi, QuorumListener, QuorumRequestHeader};
use kafka_wire::release::KafkaRelease;

use super::batch::OffsetAndEpoch;
use crate::mechanism::{CommitPropagation, Mechanisms, PreVote};

/// `KafkaRaftClient.MAX_FETCH_SIZE_BYTES`
pub const MAX_FETCH_BYTES: i32 = 8 << 20;

/// The APIs that a controller serves, with their lowest and highest versions.
const SERVED_APIS: [(QuorumApi, i16, i16); 8] = [
    (QuorumApi::Fetch, 15, 18),
    (QuorumApi::Vote, 1, 2),
    (QuorumApi::BeginQuorumEpoch, 1, 1),
    (QuorumApi::EndQuorumEpoch, 1, 1),
    (QuorumApi::DescribeQuorum, 0, 2),
    (QuorumApi::FetchSnapshot, 0, 1),
    (QuorumApi::AddRaftVoter, 0, 0),
    (QuorumApi::RemoveRaftVoter, 0, 0),
];

/// The version used to send requests for this API.
pub fn latest_version(api: QuorumApi, mechanisms: &Mechanisms) -> i16 {
    match api {
        QuorumApi::Fetch if mechanisms.commit_propagation == CommitPropagation::WithNextData => 17,
        QuorumApi::Vote if mechanisms.pre_vote == PreVote::Off => 1,
        QuorumApi::ApiVersions => 3,
        _ => SERVED_APIS.iter().find(|served| served.0 == api).map_or(0, |served| served.2),
    }
}

/// The API keys with their lowest and highest versions, for the ApiVersions response.
pub fn api_versions(release: &'static KafkaRelease) -> [(i16, i16, i16); 8] {
    let mechanisms = Mechanisms::of(release);
    SERVED_APIS.map(|(api, lowest, _)| (api as i16, lowest, latest_version(api, &mechanisms)))
}

fn served_api(frame: &[u8]) -> Option<(QuorumApi, i16, i16)> {
    let key = i16::from_be_bytes(*frame.first_chunk()?);
    SERVED_APIS.into_iter().find(|(api, ..)| *api as i16 == key)
}

/// Whether a request on a controller listener is for the Raft client.
pub fn is_raft_request(frame: &[u8]) -> bool {
    served_api(frame).is_some()
}

/// Returns `None` if the header is invalid, or if the API or its version is not supported.
pub fn read_request(frame: Bytes) -> Option<(QuorumRequestHeader, Reader)> {
    let (api, lowest, highest) = served_api(&frame)?;
    let (header, body) = QuorumRequestHeader::read(api, frame)?;
    (lowest..=highest).contains(&header.version).then_some((header, body))
}

message_structs! {
    struct VoteRequest {
        cluster_id: Option<String>,
        voter_id: BrokerId,
        partition: MetadataPartition<VotePartition>,
    }

    struct VotePartition {
        replica_epoch: LeaderEpoch,
        replica_id: BrokerId,
        replica_directory_id: Uuid,
        voter_directory_id: Uuid,
        last_offset_epoch: LeaderEpoch,
        last_offset: Offset,
        pre_vote: bool [2..],
    }

    struct VoteResponse {
        error_code: i16,
        partition: MetadataPartition<VoteResult>,
        node_endpoints: Vec<NodeEndpoint> as tag 0,
    }

    struct VoteResult {
        error_code: i16,
        leader_id: BrokerId,
        leader_epoch: LeaderEpoch,
        vote_granted: bool,
    }

    struct NodeEndpoint {
        node_id: BrokerId,
        host: String,
        port: u16,
    }

    struct BeginQuorumEpochRequest {
        cluster_id: Option<String>,
        voter_id: BrokerId,
        partition: MetadataPartition<BeginQuorumEpochPartition>,
        leader_endpoints: Vec<QuorumListener>,
    }

    struct BeginQuorumEpochPartition {
        voter_directory_id: Uuid,
        leader_id: BrokerId,
        leader_epoch: LeaderEpoch,
    }

    struct EndQuorumEpochRequest {
        cluster_id: Option<String>,
        partition: MetadataPartition<EndQuorumEpochPartition>,
        leader_endpoints: Vec<QuorumListener>,
    }

    struct EndQuorumEpochPartition {
        leader_id: BrokerId,
        leader_epoch: LeaderEpoch,
        preferred_candidates: Vec<PreferredCandidate>,
    }

    struct PreferredCandidate {
        id: BrokerId,
        directory_id: Uuid,
    }

    /// The response to BeginQuorumEpoch and to EndQuorumEpoch.
    struct QuorumEpochResponse {
        error_code: i16,
        partition: MetadataPartition<QuorumEpochResult>,
        node_endpoints: Vec<NodeEndpoint> as tag 0,
    }

    struct QuorumEpochResult {
        error_code: i16,
        leader_id: BrokerId,
        leader_epoch: LeaderEpoch,
    }

    struct RaftFetchRequest {
        max_wait_ms: i32 = 500,
        min_bytes: i32,
        max_bytes: i32 = MAX_FETCH_BYTES,
        isolation_level: i8,
        session_id: i32,
        session_epoch: i32 = -1,
        partition: MetadataPartition<RaftFetchPartition, true>,
        /// Always empty.
        forgotten_topics: Bytes,
        rack_id: String,
        cluster_id: Option<String> as tag 0,
        replica: FetchingReplica as tag 1,
    }

    struct FetchingReplica {
        id: BrokerId = BrokerId::NONE,
        epoch: BrokerEpoch = BrokerEpoch::UNKNOWN,
    }

    struct RaftFetchPartition {
        current_leader_epoch: LeaderEpoch,
        fetch_offset: Offset,
        last_fetched_epoch: LeaderEpoch,
        log_start_offset: Offset = Offset::UNKNOWN,
        partition_max_bytes: i32,
        replica_directory_id: Uuid [17..] as tag 0,
        high_watermark: Offset [18..] as tag 1 = Offset(i64::MAX),
    }

    struct RaftFetchResponse {
        throttle_time_ms: i32,
        error_code: i16,
        session_id: i32,
        partition: MetadataPartition<RaftFetchResult, true>,
        node_endpoints: Vec<FetchNodeEndpoint> [16..] as tag 0,
    }

    struct RaftFetchResult {
        error_code: i16,
        high_watermark: Offset = Offset::UNKNOWN,
        last_stable_offset: Offset = Offset::UNKNOWN,
        log_start_offset: Offset,
        /// Always empty.
        aborted_transactions: Bytes,
        preferred_read_replica: BrokerId = BrokerId::NONE,
        records: Bytes,
        diverging_epoch: DivergingEpoch as tag 0,
        current_leader: LeaderIdAndEpoch as tag 1,
        snapshot_id: SnapshotId as tag 2,
    }

    struct DivergingEpoch {
        epoch: LeaderEpoch = LeaderEpoch::UNKNOWN,
        end_offset: Offset = Offset::UNKNOWN,
    }

    #[derive(Copy)]
    struct LeaderIdAndEpoch {
        leader_id: BrokerId = BrokerId::NONE,
        leader_epoch: LeaderEpoch = LeaderEpoch::UNKNOWN,
    }

    #[derive(Copy)]
    struct SnapshotId {
        end_offset: Offset = Offset::UNKNOWN,
        epoch: LeaderEpoch = LeaderEpoch::UNKNOWN,
    }

    struct FetchNodeEndpoint {
        node_id: BrokerId,
        host: String,
        port: i32,
        rack: Option<String>,
    }

    struct FetchSnapshotRequest {
        replica_id: BrokerId,
        max_bytes: i32,
        partition: MetadataPartition<FetchSnapshotPartition>,
        cluster_id: Option<String> as tag 0,
    }

    struct FetchSnapshotPartition {
        current_leader_epoch: LeaderEpoch,
        snapshot_id: SnapshotId,
        position: i64,
        replica_directory_id: Uuid [1..] as tag 0,
    }

    struct FetchSnapshotResponse {
        throttle_time_ms: i32,
        error_code: i16,
        partition: MetadataPartition<FetchSnapshotResult>,
        node_endpoints: Vec<NodeEndpoint> [1..] as tag 0,
    }

    struct FetchSnapshotResult {
        error_code: i16,
        snapshot_id: SnapshotId,
        size: i64,
        position: i64,
        unaligned_records: Bytes,
        current_leader: LeaderIdAndEpoch as tag 0,
    }

    struct RaftApiVersionsRequest {
        client_software_name: String = "apache-kafka-java".into(),
        client_software_version: String = "unknown".into(),
    }
}

impl From<OffsetAndEpoch> for SnapshotId {
    fn from(id: OffsetAndEpoch) -> Self {
        Self { end_offset: id.offset, epoch: id.epoch }
    }
}

impl From<SnapshotId> for OffsetAndEpoch {
    fn from(id: SnapshotId) -> Self {
        Self { offset: id.end_offset, epoch: id.epoch }
    }
}

/// A request that is awaiting a response.
#[derive(Clone, Copy)]
pub struct InboundRequest {
    /// The request id assigned by the server.
    pub id: u64,
    pub header: QuorumRequestHeader,
}
