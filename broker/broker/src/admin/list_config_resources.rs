//! ListConfigResources (KIP-1142): lists topics and brokers. Group configs and client metrics
//! subscriptions are not modelled.

use kafka_wire::error;
use kafka_wire::messages as m;
use kraft::metadata::{BROKER_RESOURCE, TOPIC_RESOURCE};
use m::list_config_resources_response::ConfigResource;

use crate::metadata_cache::MetadataCache;

/// `ConfigResource.Type`
const BROKER_LOGGER_RESOURCE: i8 = 8;
const CLIENT_METRICS_RESOURCE: i8 = 16;
const GROUP_RESOURCE: i8 = 32;
const ALL_TYPES: [i8; 5] = [
    TOPIC_RESOURCE,
    BROKER_RESOURCE,
    BROKER_LOGGER_RESOURCE,
    CLIENT_METRICS_RESOURCE,
    GROUP_RESOURCE,
];

/// Version 0 lists only client metrics subscriptions. In later versions, an empty type list selects
/// all types.
pub fn list_config_resources(
    request: &m::ListConfigResourcesRequest,
    version: i16,
    cache: &MetadataCache,
) -> m::ListConfigResourcesResponse {
    let mut response = m::ListConfigResourcesResponse::default();
    let types = &request.resource_types;
    if types.iter().any(|wanted| !ALL_TYPES.contains(wanted)) {
        return response.with_error_code(error::UNSUPPORTED_VERSION);
    }
    let mut add = |kind: i8, name: String| {
        if version > 0 && (types.is_empty() || types.contains(&kind)) {
            let resource = ConfigResource::default().with_resource_type(kind);
            response.config_resources.push(resource.with_resource_name(name.into()));
        }
    };
    for id in cache.brokers.keys().chain(cache.fenced_brokers.keys()) {
        add(BROKER_LOGGER_RESOURCE, id.to_string());
        add(BROKER_RESOURCE, id.to_string());
    }
    for topic in cache.topics.keys() {
        add(TOPIC_RESOURCE, topic.to_string());
    }
    response
}
