//! FindCoordinator: the broker that coordinates a consumer group or a transactional id
//! (`KafkaApis.handleFindCoordinatorRequest`). The first request creates the internal topic.

use kafka_protocol::messages as m;
use kafka_protocol::protocol::StrBytes;
use kafka_wire::error;

use super::admin_request::{AdminRequest, RequestContext, failed};
use super::create_topics::create_internal_topic;
use crate::topic_names::{CONSUMER_OFFSETS, TRANSACTION_STATE, partition_for};

/// `listener` is the name of the client's listener: the response contains the address for it.
pub fn find_coordinator(
    body: &m::FindCoordinatorRequest,
    listener: &str,
    context: &mut RequestContext<'_, '_>,
) -> AdminRequest {
    let key = body.key.to_string();
    let listener = listener.to_owned();
    let mut operations = Vec::new();
    let topic = if body.key_type == 0 { CONSUMER_OFFSETS } else { TRANSACTION_STATE };
    if !matches!(body.key_type, 0 | 1) {
        operations.push((key.clone(), failed(error::INVALID_REQUEST, "")));
    } else if !context.metadata_cache.topics.contains_key(topic) {
        operations.push((key.clone(), create_internal_topic(topic, context)));
    }
    AdminRequest {
        operations,
        timeout_ms: None,
        respond: Box::new(move |results, _, cache| {
            let failed = results.iter().find_map(|(_, result)| result.as_ref().err());

            let leader = cache.topics.get(topic).and_then(|partitions| {
                let count = i32::try_from(partitions.len()).ok()?;
                let leader = partitions.get(&partition_for(&key, count))?.leader;
                let (endpoints, _) = cache.brokers.get(&leader)?;
                Some((leader, endpoints.iter().find(|endpoint| endpoint.name == listener)?))
            });
            let response = m::FindCoordinatorResponse::default();
            match (failed, leader) {
                (Some(failed), _) if failed.code == error::INVALID_REQUEST => {
                    response.with_error_code(failed.code).with_node_id(m::BrokerId(-1))
                }
                (_, Some((leader, endpoint))) => response
                    .with_error_message(Some(StrBytes::from_static_str("NONE")))
                    .with_node_id(m::BrokerId(leader.0))
                    .with_host(endpoint.host.clone().into())
                    .with_port(endpoint.port.into()),
                (_, None) => response
                    .with_error_code(error::COORDINATOR_NOT_AVAILABLE)
                    .with_error_message(Some(StrBytes::from_static_str(
                        "The coordinator is not available.",
                    )))
                    .with_node_id(m::BrokerId(-1))
                    .with_port(-1),
            }
            .into()
        }),
    }
}
