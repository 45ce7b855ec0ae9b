//! DescribeCluster and DescribeConfigs for clients that use `bootstrap.controllers` (KIP-919).
//! Every controller, active or standby, serves them from its image of the committed metadata.

use kafka_wire::messages as m;
use kafka_wire::{ApiError, error};
use kraft::metadata::MetadataImage;
use kraft::raft::KafkaRaftClient;
use m::describe_cluster_response::DescribeClusterBroker;

use crate::admin::{self, ConfigHelper, EndpointType};
use crate::config::{DynamicBrokerConfig, KafkaConfig};

pub fn describe_cluster(
    request: &m::DescribeClusterRequest,
    listener: &str,
    image: &MetadataImage,
    raft: &KafkaRaftClient,
) -> m::DescribeClusterResponse {
    let nodes = image.controllers.values().filter_map(|controller| {
        let endpoint = controller.endpoints.iter().find(|endpoint| endpoint.name == listener)?;
        let node = DescribeClusterBroker::default()
            .with_broker_id(controller.controller_id)
            .with_host(endpoint.host.clone().into())
            .with_port(endpoint.port.into());
        Some(node)
    });
    let leader = raft.leader_and_epoch().leader;
    let own_type = EndpointType::Controller;
    admin::describe_cluster(request, own_type, raft.cluster_id(), leader, nodes.collect())
}

pub fn describe_configs(
    request: &m::DescribeConfigsRequest,
    image: &MetadataImage,
    config: &KafkaConfig,
) -> m::DescribeConfigsResponse {
    let dynamic = &DynamicBrokerConfig::from_image(image, config.id);
    ConfigHelper { config, dynamic }.describe(request, |_, topic| {
        let unknown = ApiError::from(error::UNKNOWN_TOPIC_OR_PARTITION);
        Ok(&image.topics.get(topic).ok_or(unknown)?.config)
    })
}
