//! FindCoordinator: the broker that coordinates a consumer group or a transactional id
//! (`KafkaApis.handleFindCoordinatorRequest`). The first request creates the internal topic.

use kafka_wire::error;
use kafka_wire::id::BrokerId;
use kafka_wire::messages as m;
use m::find_coordinator_response::Coordinator;

use super::admin_request::{AdminRequest, RequestContext, failed};
use super::create_topics::create_internal_topic;
use crate::config::Endpoint;
use crate::metadata_cache::MetadataCache;
use crate::topic_names::{CONSUMER_OFFSETS, TRANSACTION_STATE, partition_for};

/// The response contains the coordinator's address for `listener`, the listener that the client
/// connected to.
pub fn find_coordinator(
    body: &m::FindCoordinatorRequest,
    listener: &str,
    context: &mut RequestContext<'_, '_>,
) -> AdminRequest {
    let request = body.clone();
    let listener = listener.to_owned();
    let mut operations = Vec::new();
    match topic_of(body) {
        None => operations.push((body.key.to_string(), failed(error::INVALID_REQUEST, ""))),
        Some(topic) if !context.metadata_cache.topics.contains_key(topic) => {
            operations.push((body.key.to_string(), create_internal_topic(topic, context)));
        }
        Some(_) => {}
    }
    AdminRequest {
        operations,
        timeout_ms: None,
        respond: Box::new(move |_, _, cache| {
            coordinators_response(&request, &listener, cache).into()
        }),
    }
}

/// The internal topic for the request's key type.
fn topic_of(request: &m::FindCoordinatorRequest) -> Option<&'static str> {
    match request.key_type {
        0 => Some(CONSUMER_OFFSETS),
        1 => Some(TRANSACTION_STATE),
        _ => None,
    }
}

/// Up to version 3, a request has a single key. Later versions have a list of keys (KIP-699).
fn coordinators_response(
    request: &m::FindCoordinatorRequest,
    listener: &str,
    cache: &MetadataCache,
) -> m::FindCoordinatorResponse {
    let find = |key: &m::StrBytes| {
        let coordinator = Coordinator::default().with_key(key.clone());
        let found = topic_of(request).ok_or(error::INVALID_REQUEST).and_then(|topic| {
            leader_for(key, topic, listener, cache).ok_or(error::COORDINATOR_NOT_AVAILABLE)
        });
        match found {
            Ok((id, at)) => coordinator
                .with_node_id(id)
                .with_host(at.host.clone().into())
                .with_port(at.port.into()),
            Err(code) => {
                coordinator.with_error_code(code).with_node_id(BrokerId::NONE).with_port(-1)
            }
        }
    };
    let only = find(&request.key);
    let message = match only.error_code {
        error::NONE => "NONE",
        error::COORDINATOR_NOT_AVAILABLE => "The coordinator is not available.",
        _ => "",
    };
    m::FindCoordinatorResponse::default()
        .with_error_code(only.error_code)
        .with_error_message(Some(message.into()))
        .with_node_id(only.node_id)
        .with_host(only.host)
        .with_port(only.port)
        .with_coordinators(request.coordinator_keys.iter().map(find).collect())
}

fn leader_for<'a>(
    key: &str,
    topic: &str,
    listener: &str,
    cache: &'a MetadataCache,
) -> Option<(BrokerId, &'a Endpoint)> {
    let partitions = cache.topics.get(topic)?;
    let count = i32::try_from(partitions.len()).ok()?;
    let leader = partitions.get(&partition_for(key, count))?.leader;
    let (endpoints, _) = cache.brokers.get(&leader)?;
    Some((leader, endpoints.iter().find(|endpoint| endpoint.name == listener)?))
}
