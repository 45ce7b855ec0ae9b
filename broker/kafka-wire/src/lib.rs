//! Kafka's protocol: requests and responses with their headers, record batches, versions, error
//! codes.
//!
//! The [`messages`] are generated from Kafka's schemas, except for the two most frequent ones
//! ([`produce`], [`fetch`]). Length and count fields are never trusted.
//!
//! The generator (`generate-messages`) emits only declarations; [`codec`] does the encoding and
//! decoding. No published crate covers all the messages: `kafka-protocol` 0.18 stops at Kafka 4.1
//! and lacks the requests and versions that 4.0 removed. The tests use it as a second
//! implementation.
//!
//! # Releases
//!
//! Everything that differs between Kafka releases is in [`release::table`]: quorum types, API
//! versions, configuration keys and defaults, mechanisms, and the behaviour of clients and tools.
//! Each row lists the changes from the previous row. Code looks up a property of its release
//! (`release.client_defaults.linger`) and never compares versions.
//!
//! For every implemented API, a simulated release supports the same versions as the real release.
//! The exception is ZooKeeper-mode controller requests, which are supported only up to the last
//! version that changes behaviour.

mod api_error;
pub mod api_versions;
mod by_topic;
pub mod codec;
mod compression;
pub mod defect;
pub mod error;
pub mod fetch;
mod frame;
pub mod id;
#[rustfmt::skip]
pub mod messages;
pub mod partition_map;
pub mod produce;
pub mod quorum;
pub mod record_batch;
pub mod release;
pub mod topic_names;
pub mod value;
pub mod varint;

use std::borrow::Cow;
use std::fmt;

use bytes::Bytes;

use codec::{Codec, Encoding, Reader};
use fetch::{FetchRequest, FetchResponse};
use messages as m;
use produce::{ProduceRequest, ProduceResponse};
use value::Value;

pub use api_error::ApiError;
pub use by_topic::Partitions;
pub use frame::{
    correlation_id, decode_request, decode_response, decode_response_to, encode_request,
    encode_response, read_request, read_response, write_request, write_response,
};

/// Why a message could not be decoded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Malformed(pub Cow<'static, str>);

impl Malformed {
    pub fn new(reason: impl Into<Cow<'static, str>>) -> Self {
        Self(reason.into())
    }
}

impl fmt::Display for Malformed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Malformed {}

macro_rules! apis {
    ($($(#[$doc:meta])* $name:ident = $key:literal, $request:ty, $response:ty;)*) => {
        /// The supported APIs with their keys.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Api { $($(#[$doc])* $name = $key,)* }

        impl Api {
            pub const ALL: &[Self] = &[$(Self::$name,)*];

            pub fn of(key: i16) -> Option<Self> {
                match key { $($key => Some(Self::$name),)* _ => None }
            }

            pub const fn key(self) -> i16 { self as i16 }

            pub const fn name(self) -> &'static str {
                match self { $(Self::$name => stringify!($name),)* }
            }

            /// The highest version that can be encoded.
            pub const fn highest_version(self) -> i16 {
                match self { $(Self::$name => <$request>::HIGHEST_VERSION,)* }
            }

            /// Whether a version uses compact lengths and tagged fields, including in its headers.
            pub const fn is_flexible(self, version: i16) -> bool {
                version >= match self { $(Self::$name => <$request>::FLEXIBLE_SINCE,)* }
            }

            const fn encoding(self, version: i16) -> Encoding {
                Encoding { version, is_flexible: self.is_flexible(version) }
            }
        }

        /// The body of a request.
        #[derive(Clone, Debug, PartialEq)]
        pub enum Request { $($(#[$doc])* $name($request),)* }

        /// The body of a response.
        #[derive(Clone, Debug, PartialEq)]
        pub enum Response { $($(#[$doc])* $name($response),)* }

        impl Request {
            pub const fn api(&self) -> Api { match self { $(Self::$name(_) => Api::$name,)* } }

            /// See [`Codec::to_value`].
            pub fn to_value(&self, version: i16) -> Value {
                match self { $(Self::$name(body) => body.to_value(version),)* }
            }
        }

        impl Response {
            pub const fn api(&self) -> Api { match self { $(Self::$name(_) => Api::$name,)* } }

            /// See [`Codec::to_value`].
            pub fn to_value(&self, version: i16) -> Value {
                match self { $(Self::$name(body) => body.to_value(version),)* }
            }
        }

        impl Body for Request {
            fn decode(api: Api, bytes: Bytes, version: i16) -> Option<Self> {
                let reader = &mut Reader::new(bytes, api.encoding(version));
                match api { $(Api::$name => Codec::read(reader).map(Self::$name),)* }
            }
            fn encode(&self, frame: &mut Vec<u8>, version: i16) {
                match self {
                    $(Self::$name(body) => body.write(frame, Api::$name.encoding(version)),)*
                }
            }
            fn records_len(&self) -> usize {
                let Self::Produce(body) = self else { return 0 };
                body.partitions.iter().map(|partition| partition.records.len()).sum()
            }
        }

        impl Body for Response {
            fn decode(api: Api, bytes: Bytes, version: i16) -> Option<Self> {
                let reader = &mut Reader::new(bytes, api.encoding(version));
                match api { $(Api::$name => Codec::read(reader).map(Self::$name),)* }
            }
            fn encode(&self, frame: &mut Vec<u8>, version: i16) {
                match self {
                    $(Self::$name(body) => body.write(frame, Api::$name.encoding(version)),)*
                }
            }
            fn records_len(&self) -> usize {
                let Self::Fetch(body) = self else { return 0 };
                body.partitions.iter().map(|partition| partition.records.len()).sum()
            }
        }

        $(impl From<$request> for Request {
            fn from(body: $request) -> Self { Self::$name(body) }
        }
        impl From<$response> for Response {
            fn from(body: $response) -> Self { Self::$name(body) }
        }
        impl ApiRequest for $request {
            const API: Api = Api::$name;
            type Response = $response;
        })*
    };
}

/// The request of one API.
pub trait ApiRequest: Into<Request> {
    const API: Api;
    type Response: Codec;
}

// After a change, run `generate-messages`.
apis! {
    /// Append records.
    Produce = 0, ProduceRequest, ProduceResponse;
    /// Read records.
    Fetch = 1, FetchRequest, FetchResponse;
    /// Look up the first or last offset, or offsets by timestamp.
    ListOffsets = 2, m::ListOffsetsRequest, m::ListOffsetsResponse;
    /// Look up the leaders of partitions and the addresses of brokers.
    Metadata = 3, m::MetadataRequest, m::MetadataResponse;
    /// Sent by the controller: the leaders, ISRs and replicas of partitions.
    LeaderAndIsr = 4, m::LeaderAndIsrRequest, m::LeaderAndIsrResponse;
    /// Sent by the controller: stop a replica, and delete it if requested.
    StopReplica = 5, m::StopReplicaRequest, m::StopReplicaResponse;
    /// Sent by the controller: the metadata that brokers return to clients.
    UpdateMetadata = 6, m::UpdateMetadataRequest, m::UpdateMetadataResponse;
    /// Sent to the controller: a broker is about to shut down.
    ControlledShutdown = 7, m::ControlledShutdownRequest, m::ControlledShutdownResponse;
    /// Commit consumer group offsets.
    OffsetCommit = 8, m::OffsetCommitRequest, m::OffsetCommitResponse;
    /// Look up the committed offsets of a consumer group.
    OffsetFetch = 9, m::OffsetFetchRequest, m::OffsetFetchResponse;
    /// Look up the coordinator of a consumer group or of a transactional id.
    FindCoordinator = 10, m::FindCoordinatorRequest, m::FindCoordinatorResponse;
    /// Join a consumer group, and wait for its other members.
    JoinGroup = 11, m::JoinGroupRequest, m::JoinGroupResponse;
    /// Keep a consumer group member's session alive.
    Heartbeat = 12, m::HeartbeatRequest, m::HeartbeatResponse;
    /// Leave a consumer group.
    LeaveGroup = 13, m::LeaveGroupRequest, m::LeaveGroupResponse;
    /// Distribute the group leader's assignment to the other members.
    SyncGroup = 14, m::SyncGroupRequest, m::SyncGroupResponse;
    /// Look up the state and the members of consumer groups.
    DescribeGroups = 15, m::DescribeGroupsRequest, m::DescribeGroupsResponse;
    /// List the consumer groups of a coordinator.
    ListGroups = 16, m::ListGroupsRequest, m::ListGroupsResponse;
    /// Choose a SASL authentication mechanism.
    SaslHandshake = 17, m::SaslHandshakeRequest, m::SaslHandshakeResponse;
    /// Look up the supported API versions.
    ApiVersions = 18, m::ApiVersionsRequest, m::ApiVersionsResponse;
    /// Create topics.
    CreateTopics = 19, m::CreateTopicsRequest, m::CreateTopicsResponse;
    /// Delete topics.
    DeleteTopics = 20, m::DeleteTopicsRequest, m::DeleteTopicsResponse;
    /// Advance the log start offset of partitions.
    DeleteRecords = 21, m::DeleteRecordsRequest, m::DeleteRecordsResponse;
    /// Get a producer id, and fence earlier producers with the same transactional id.
    InitProducerId = 22, m::InitProducerIdRequest, m::InitProducerIdResponse;
    /// Look up the end offset of a leader epoch.
    OffsetForLeaderEpoch = 23, m::OffsetForLeaderEpochRequest, m::OffsetForLeaderEpochResponse;
    /// Add partitions to a transaction.
    AddPartitionsToTxn = 24, m::AddPartitionsToTxnRequest, m::AddPartitionsToTxnResponse;
    /// Add a group's offsets partition to a transaction.
    AddOffsetsToTxn = 25, m::AddOffsetsToTxnRequest, m::AddOffsetsToTxnResponse;
    /// Commit or abort a transaction.
    EndTxn = 26, m::EndTxnRequest, m::EndTxnResponse;
    /// Sent by a transaction coordinator: append commit or abort markers to partitions.
    WriteTxnMarkers = 27, m::WriteTxnMarkersRequest, m::WriteTxnMarkersResponse;
    /// Commit consumer group offsets as part of a transaction.
    TxnOffsetCommit = 28, m::TxnOffsetCommitRequest, m::TxnOffsetCommitResponse;
    /// Look up ACLs.
    DescribeAcls = 29, m::DescribeAclsRequest, m::DescribeAclsResponse;
    /// Create ACLs.
    CreateAcls = 30, m::CreateAclsRequest, m::CreateAclsResponse;
    /// Delete ACLs.
    DeleteAcls = 31, m::DeleteAclsRequest, m::DeleteAclsResponse;
    /// Look up the configs of topics and brokers.
    DescribeConfigs = 32, m::DescribeConfigsRequest, m::DescribeConfigsResponse;
    /// Change configs.
    AlterConfigs = 33, m::AlterConfigsRequest, m::AlterConfigsResponse;
    /// Move replicas between a broker's log directories.
    AlterReplicaLogDirs = 34, m::AlterReplicaLogDirsRequest, m::AlterReplicaLogDirsResponse;
    /// Look up the log sizes on a broker.
    DescribeLogDirs = 35, m::DescribeLogDirsRequest, m::DescribeLogDirsResponse;
    /// Perform one step of SASL authentication.
    SaslAuthenticate = 36, m::SaslAuthenticateRequest, m::SaslAuthenticateResponse;
    /// Add partitions.
    CreatePartitions = 37, m::CreatePartitionsRequest, m::CreatePartitionsResponse;
    /// Delete consumer groups with their offsets.
    DeleteGroups = 42, m::DeleteGroupsRequest, m::DeleteGroupsResponse;
    /// Elect preferred leaders, or leaders outside the ISR.
    ElectLeaders = 43, m::ElectLeadersRequest, m::ElectLeadersResponse;
    /// Change individual configs.
    IncrementalAlterConfigs = 44,
        m::IncrementalAlterConfigsRequest, m::IncrementalAlterConfigsResponse;
    /// Start or cancel partition reassignments.
    AlterPartitionReassignments = 45,
        m::AlterPartitionReassignmentsRequest, m::AlterPartitionReassignmentsResponse;
    /// List ongoing partition reassignments.
    ListPartitionReassignments = 46,
        m::ListPartitionReassignmentsRequest, m::ListPartitionReassignmentsResponse;
    /// Delete committed offsets.
    OffsetDelete = 47, m::OffsetDeleteRequest, m::OffsetDeleteResponse;
    /// Look up quotas.
    DescribeClientQuotas = 48, m::DescribeClientQuotasRequest, m::DescribeClientQuotasResponse;
    /// Change quotas.
    AlterClientQuotas = 49, m::AlterClientQuotasRequest, m::AlterClientQuotasResponse;
    /// Look up SCRAM credentials.
    DescribeUserScramCredentials = 50,
        m::DescribeUserScramCredentialsRequest, m::DescribeUserScramCredentialsResponse;
    /// Change SCRAM credentials.
    AlterUserScramCredentials = 51,
        m::AlterUserScramCredentialsRequest, m::AlterUserScramCredentialsResponse;
    /// Look up the voters and observers of the metadata log.
    DescribeQuorum = 55, m::DescribeQuorumRequest, m::DescribeQuorumResponse;
    /// Sent to the controller: a leader proposes new ISRs.
    AlterPartition = 56, m::AlterPartitionRequest, m::AlterPartitionResponse;
    /// Change the levels of features, such as `metadata.version`.
    UpdateFeatures = 57, m::UpdateFeaturesRequest, m::UpdateFeaturesResponse;
    /// Sent to the controller: a client request forwarded by a broker.
    Envelope = 58, m::EnvelopeRequest, m::EnvelopeResponse;
    /// Look up the brokers.
    DescribeCluster = 60, m::DescribeClusterRequest, m::DescribeClusterResponse;
    /// Look up the producers of partitions, with their open transactions.
    DescribeProducers = 61, m::DescribeProducersRequest, m::DescribeProducersResponse;
    /// Sent to the controller: a broker has started.
    BrokerRegistration = 62, m::BrokerRegistrationRequest, m::BrokerRegistrationResponse;
    /// Sent to the controller: a broker is alive, or wants to shut down.
    BrokerHeartbeat = 63, m::BrokerHeartbeatRequest, m::BrokerHeartbeatResponse;
    /// Unregister a permanently removed broker.
    UnregisterBroker = 64, m::UnregisterBrokerRequest, m::UnregisterBrokerResponse;
    /// Look up the state of transactional ids.
    DescribeTransactions = 65, m::DescribeTransactionsRequest, m::DescribeTransactionsResponse;
    /// List the transactional ids of a coordinator.
    ListTransactions = 66, m::ListTransactionsRequest, m::ListTransactionsResponse;
    /// Sent to the controller: a broker needs a block of producer ids.
    AllocateProducerIds = 67, m::AllocateProducerIdsRequest, m::AllocateProducerIdsResponse;
    /// Join a consumer group, stay in it and get its assignment, or leave it (KIP-848).
    ConsumerGroupHeartbeat = 68,
        m::ConsumerGroupHeartbeatRequest, m::ConsumerGroupHeartbeatResponse;
    /// Look up the members of KIP-848 consumer groups.
    ConsumerGroupDescribe = 69, m::ConsumerGroupDescribeRequest, m::ConsumerGroupDescribeResponse;
    /// Sent to the active controller: a controller has started.
    ControllerRegistration = 70,
        m::ControllerRegistrationRequest, m::ControllerRegistrationResponse;
    /// Sent to the controller: assign a broker's replicas to log directories.
    AssignReplicasToDirs = 73, m::AssignReplicasToDirsRequest, m::AssignReplicasToDirsResponse;
    /// List the resources that have configs.
    ListConfigResources = 74, m::ListConfigResourcesRequest, m::ListConfigResourcesResponse;
    /// Look up partitions with their eligible leader replicas.
    DescribeTopicPartitions = 75,
        m::DescribeTopicPartitionsRequest, m::DescribeTopicPartitionsResponse;
    /// A share group API (KIP-932). Share groups are disabled.
    ShareGroupHeartbeat = 76, m::ShareGroupHeartbeatRequest, m::ShareGroupHeartbeatResponse;
    /// A share group API.
    ShareGroupDescribe = 77, m::ShareGroupDescribeRequest, m::ShareGroupDescribeResponse;
    /// A share group API.
    ShareFetch = 78, m::ShareFetchRequest, m::ShareFetchResponse;
    /// A share group API.
    ShareAcknowledge = 79, m::ShareAcknowledgeRequest, m::ShareAcknowledgeResponse;
    /// Make a controller a voter.
    AddRaftVoter = 80, m::AddRaftVoterRequest, m::AddRaftVoterResponse;
    /// Make a voter an observer.
    RemoveRaftVoter = 81, m::RemoveRaftVoterRequest, m::RemoveRaftVoterResponse;
    /// A Streams group API (KIP-1071). Streams groups are disabled.
    StreamsGroupHeartbeat = 88, m::StreamsGroupHeartbeatRequest, m::StreamsGroupHeartbeatResponse;
    /// A Streams group API.
    StreamsGroupDescribe = 89, m::StreamsGroupDescribeRequest, m::StreamsGroupDescribeResponse;
    /// A share group API.
    DescribeShareGroupOffsets = 90,
        m::DescribeShareGroupOffsetsRequest, m::DescribeShareGroupOffsetsResponse;
    /// A share group API.
    AlterShareGroupOffsets = 91,
        m::AlterShareGroupOffsetsRequest, m::AlterShareGroupOffsetsResponse;
    /// A share group API.
    DeleteShareGroupOffsets = 92,
        m::DeleteShareGroupOffsetsRequest, m::DeleteShareGroupOffsetsResponse;
    /// Unregister a permanently removed controller.
    UnregisterController = 94, m::UnregisterControllerRequest, m::UnregisterControllerResponse;
}

#[derive(Clone, Debug, PartialEq)]
pub struct DecodedRequest {
    pub version: i16,
    pub correlation_id: i32,
    /// Set only for requests that join a group; no other request handler needs it.
    pub client_id: Option<m::StrBytes>,
    pub body: Request,
}

/// Why a request cannot be handled.
#[derive(Clone, Debug, PartialEq)]
pub enum RequestError {
    /// The request is malformed. The broker closes the connection.
    Malformed(Malformed),
    /// The API or its version is not supported. The broker closes the connection.
    Unsupported { key: i16, version: i16 },
    /// The version of ApiVersions is not supported. The broker responds in version 0 with error 35
    /// and the supported versions.
    ApiVersions { correlation_id: i32 },
}

/// An empty response, for [`read_response`].
impl Default for Response {
    fn default() -> Self {
        Self::Fetch(FetchResponse::default())
    }
}

/// The body of any message.
trait Body: Sized {
    /// Decodes a message body. Trailing bytes are allowed, as in Kafka.
    fn decode(api: Api, bytes: Bytes, version: i16) -> Option<Self>;

    /// Encodes the body, omitting fields that do not exist in this version.
    fn encode(&self, frame: &mut Vec<u8>, version: i16);

    /// The size of the records, which make up most of a large message.
    fn records_len(&self) -> usize;
}

macro_rules! own_messages {
    ($($name:ident)*) => {
        $(impl Codec for $name {
            #[inline]
            fn read(reader: &mut Reader) -> Option<Self> {
                let mut message = Self::default();
                message.read_over(&reader.bytes, &reader.bytes, reader.encoding.version)?;
                Some(message)
            }

            #[inline(always)]
            fn write(&self, frame: &mut Vec<u8>, encoding: Encoding) {
                self.write_version(frame, encoding.version);
            }

            fn to_value(&self, version: i16) -> Value {
                self.main_fields(version)
            }
        })*
    };
}
own_messages!(ProduceRequest ProduceResponse FetchRequest FetchResponse);
