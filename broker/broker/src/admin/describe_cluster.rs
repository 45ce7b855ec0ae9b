//! DescribeCluster (KIP-700): lists the brokers, or the controllers if the request is sent to a
//! controller (KIP-919).

use kafka_wire::error;
use kafka_wire::id::BrokerId;
use kafka_wire::messages as m;
use m::describe_cluster_response::DescribeClusterBroker;

use super::acls::CLUSTER_OPERATIONS;
use crate::metadata_cache::MetadataCache;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum EndpointType {
    Broker = 1,
    Controller = 2,
}

impl EndpointType {
    fn name(self) -> &'static str {
        match self {
            Self::Broker => "BROKER",
            Self::Controller => "CONTROLLER",
        }
    }
}

/// The response contains the broker addresses for `listener`, the listener that the client
/// connected to.
pub fn describe_brokers(
    request: &m::DescribeClusterRequest,
    listener: &str,
    cache: &MetadataCache,
) -> m::DescribeClusterResponse {
    let mut brokers: Vec<_> = cache.brokers.iter().collect();
    if request.include_fenced_brokers {
        brokers.extend(&cache.fenced_brokers);
    }
    let nodes = brokers.into_iter().filter_map(|(id, (endpoints, rack))| {
        let endpoint = endpoints.iter().find(|endpoint| endpoint.name == listener)?;
        let node = DescribeClusterBroker::default()
            .with_broker_id(*id)
            .with_host(endpoint.host.clone().into())
            .with_port(endpoint.port.into())
            .with_rack(rack.clone().map(Into::into))
            .with_is_fenced(!cache.is_alive(*id));
        Some(node)
    });
    let own_type = EndpointType::Broker;
    describe_cluster(request, own_type, &cache.cluster_id, cache.controller, nodes.collect())
}

/// `AuthHelper.computeDescribeClusterResponse`
pub fn describe_cluster(
    request: &m::DescribeClusterRequest,
    own_type: EndpointType,
    cluster_id: &str,
    controller: Option<BrokerId>,
    nodes: Vec<DescribeClusterBroker>,
) -> m::DescribeClusterResponse {
    let response = m::DescribeClusterResponse::default();
    let types = [EndpointType::Broker, EndpointType::Controller];
    let Some(wanted) = types.into_iter().find(|kind| *kind as i8 == request.endpoint_type) else {
        let message = format!("Unsupported endpoint type {}", request.endpoint_type);
        return response
            .with_error_code(error::UNSUPPORTED_ENDPOINT_TYPE)
            .with_error_message(Some(message.into()));
    };
    if wanted != own_type {
        let message = format!(
            "The request was sent to an endpoint of type {}, but we wanted an endpoint of type {}",
            own_type.name(),
            wanted.name()
        );
        return response
            .with_error_code(error::MISMATCHED_ENDPOINT_TYPE)
            .with_error_message(Some(message.into()));
    }
    let controller = controller.filter(|id| nodes.iter().any(|node| node.broker_id == *id));
    let mut response = response
        .with_endpoint_type(own_type as i8)
        .with_cluster_id(cluster_id.to_owned().into())
        .with_controller_id(controller.unwrap_or(BrokerId::NONE))
        .with_brokers(nodes);
    if request.include_cluster_authorized_operations {
        response.cluster_authorized_operations = CLUSTER_OPERATIONS;
    }
    response
}
