//! Decodes Kafka requests and responses, including those of KRaft.

use bytes::Bytes;
use kafka_proxy::frames::{self, TopicNames};
use kafka_wire::codec::{Codec, Reader};
use kafka_wire::quorum::QuorumApi;
use kafka_wire::value::Value;
use kraft::raft::messages as raft;

use super::description::{Body, SentRequest};
use crate::recording::client_connection::Header;

fn read<T: Codec>(body: &mut Reader) -> Option<Value> {
    Some(T::read(body)?.to_value(body.encoding.version))
}

pub(super) fn request(frame: Bytes) -> Option<SentRequest> {
    if let Some((header, mut body)) = raft::read_request(frame.clone())
        && let Some((api, value)) = raft_request(header.api, &mut body)
    {
        let body = Body { api, version: Some(header.version), value };
        return Some(SentRequest {
            id: Some(header.correlation_id),
            body,
            header: Some(Header::Raft(header)),
            expects_response: true,
        });
    }
    let request = frames::decode_request(&frame)?;
    let (api, version) = (request.body.api(), request.version);
    let body =
        Body { api: api.name(), version: Some(version), value: request.body.to_value(version) };
    Some(SentRequest {
        id: Some(request.correlation_id),
        body,
        header: Some(Header::Kafka(api, version)),
        expects_response: frames::expects_response(&request.body),
    })
}

/// Returns `None` if the request is not for the metadata log.
fn raft_request(api: QuorumApi, body: &mut Reader) -> Option<(&'static str, Value)> {
    Some(match api {
        QuorumApi::Fetch => {
            // An incremental fetch of ordinary partitions may list none, and then also parses.
            let request = raft::RaftFetchRequest::read(body)?;
            request.partition.0.as_ref()?;
            ("Fetch", request.to_value(body.encoding.version))
        }
        QuorumApi::Vote => ("Vote", read::<raft::VoteRequest>(body)?),
        QuorumApi::BeginQuorumEpoch => {
            ("BeginQuorumEpoch", read::<raft::BeginQuorumEpochRequest>(body)?)
        }
        QuorumApi::EndQuorumEpoch => ("EndQuorumEpoch", read::<raft::EndQuorumEpochRequest>(body)?),
        QuorumApi::FetchSnapshot => ("FetchSnapshot", read::<raft::FetchSnapshotRequest>(body)?),
        _ => return None,
    })
}

pub(super) fn response(frame: Bytes, header: Header, topics: &mut TopicNames) -> Option<Value> {
    match header {
        Header::Kafka(api, version) => {
            let response = kafka_wire::decode_response(frame, api, version).ok()?;
            topics.learn(&response);
            Some(response.to_value(version))
        }
        Header::Raft(header) => {
            let body = &mut header.read_response(frame)?;
            match header.api {
                QuorumApi::Fetch => read::<raft::RaftFetchResponse>(body),
                QuorumApi::Vote => read::<raft::VoteResponse>(body),
                QuorumApi::FetchSnapshot => read::<raft::FetchSnapshotResponse>(body),
                _ => read::<raft::QuorumEpochResponse>(body),
            }
        }
    }
}
