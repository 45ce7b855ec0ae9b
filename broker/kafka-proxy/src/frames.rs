//! Decodes the messages intercepted on a connection between a client and a broker.

use std::sync::Arc;

use bytes::Bytes;
use kafka_wire::api_versions::ApiVersionRanges;
use kafka_wire::id::Uuid;
use kafka_wire::quorum::QuorumApi;
use kafka_wire::{Api, DecodedRequest, Request, Response};
use machine::SortedMap;

/// Decodes a request frame of any supported API and version.
pub fn decode_request(frame: &Bytes) -> Option<DecodedRequest> {
    let api = Api::of(i16::from_be_bytes(*frame.first_chunk()?))?;
    let ranges = [(api, (0, api.highest_version()))].into_iter().collect();
    kafka_wire::decode_request(frame.clone(), &ApiVersionRanges { ranges }).ok()
}

/// The APIs between KRaft replicas that [`decode_request`] does not decode, with their names.
pub const QUORUM_APIS: [(QuorumApi, &str); 4] = [
    (QuorumApi::Vote, "Vote"),
    (QuorumApi::BeginQuorumEpoch, "BeginQuorumEpoch"),
    (QuorumApi::EndQuorumEpoch, "EndQuorumEpoch"),
    (QuorumApi::FetchSnapshot, "FetchSnapshot"),
];

/// The name of a request frame's API, if it is one of [`QUORUM_APIS`].
pub(crate) fn quorum_api_name(frame: &[u8]) -> Option<&'static str> {
    let key = i16::from_be_bytes(*frame.first_chunk()?);
    QUORUM_APIS.into_iter().find(|(api, _)| *api as i16 == key).map(|(_, name)| name)
}

/// The correlation id of a request frame, which follows the API key and the version.
pub fn request_correlation_id(frame: &[u8]) -> Option<i32> {
    Some(i32::from_be_bytes(*frame.get(4..)?.first_chunk()?))
}

pub fn decode_response(frame: &Bytes, request: &DecodedRequest) -> Option<Response> {
    kafka_wire::decode_response(frame.clone(), request.body.api(), request.version).ok()
}

/// Encodes a response, including its length prefix.
pub fn encode_response(response: &Response, request: &DecodedRequest) -> Bytes {
    kafka_wire::encode_response(response, request.version, request.correlation_id)
}

pub fn with_length_prefix(frame: &[u8]) -> Bytes {
    [&(frame.len() as u32).to_be_bytes(), frame].concat().into()
}

/// Whether the first bytes on a connection are ZooKeeper's `ConnectRequest`, which has protocol
/// version 0 after its length. For Kafka, that would be version 0 of Produce, which no server
/// sends.
pub fn opens_zookeeper_session(bytes: &[u8]) -> bool {
    bytes.get(4..8) == Some(&[0; 4])
}

pub fn expects_response(request: &Request) -> bool {
    !matches!(request, Request::Produce(body) if body.acks == 0)
}

/// The APIs for which [`TopicNames::of_request`] can extract the topics.
pub const APIS_WITH_TOPICS: [Api; 7] = [
    Api::Produce,
    Api::Fetch,
    Api::ListOffsets,
    Api::Metadata,
    Api::OffsetCommit,
    Api::AddPartitionsToTxn,
    Api::TxnOffsetCommit,
];

/// The topic names that a client has learned, for resolving the topic ids in newer requests
/// (KIP-516).
#[derive(Debug, Default)]
pub struct TopicNames(SortedMap<Uuid, Arc<str>>);

impl TopicNames {
    pub fn learn(&mut self, response: &Response) {
        match response {
            Response::Metadata(body) => {
                for topic in body.topics.iter().filter(|topic| !topic.topic_id.is_nil()) {
                    if let Some(name) = &topic.name {
                        self.0.insert(topic.topic_id, name.as_str().into());
                    }
                }
            }
            Response::CreateTopics(body) => {
                for topic in body.topics.iter().filter(|topic| !topic.topic_id.is_nil()) {
                    self.0.insert(topic.topic_id, topic.name.as_str().into());
                }
            }
            _ => {}
        }
    }

    /// Returns the topic name. A message identifies a topic either by name or by id.
    pub fn resolve<'a>(&'a self, name: &'a str, id: Uuid) -> &'a str {
        self.0.get(&id).map_or(name, |known| known)
    }

    pub fn of_request<'a>(&'a self, request: &'a Request) -> Vec<&'a str> {
        match request {
            Request::Produce(body) => body
                .partitions
                .iter()
                .map(|partition| self.resolve(&partition.topic, partition.topic_id))
                .collect(),
            Request::Fetch(body) => body
                .partitions
                .iter()
                .map(|partition| self.resolve(&partition.topic, partition.topic_id))
                .collect(),
            Request::ListOffsets(body) => {
                body.topics.iter().map(|topic| topic.name.as_str()).collect()
            }
            Request::Metadata(body) => {
                let topics = body.topics.iter().flatten();
                topics
                    .map(|topic| {
                        self.resolve(topic.name.as_ref().map_or("", |name| name), topic.topic_id)
                    })
                    .collect()
            }
            Request::OffsetCommit(body) => {
                body.topics.iter().map(|topic| self.resolve(&topic.name, topic.topic_id)).collect()
            }
            Request::AddPartitionsToTxn(body) => {
                body.v3_and_below_topics.iter().map(|topic| topic.name.as_str()).collect()
            }
            Request::TxnOffsetCommit(body) => {
                body.topics.iter().map(|topic| self.resolve(&topic.name, topic.topic_id)).collect()
            }
            _ => Vec::new(),
        }
    }
}
