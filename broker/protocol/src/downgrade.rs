//! Removes fields that old versions of a response do not have. The encoder omits most of them
//! itself, but fails for these.

use kafka_protocol::messages as m;

use super::Response;

pub(super) fn downgrade(response: Response, version: i16) -> Response {
    match response {
        Response::ListOffsets(body) => list_offsets(body, version).into(),
        Response::Metadata(body) => metadata(body, version).into(),
        Response::DescribeConfigs(body) => describe_configs(body, version).into(),
        Response::ElectLeaders(body) if version < 1 => body.with_error_code(0).into(),
        other => other,
    }
}

/// Version 0 has a list of offsets, later ones have one offset.
fn list_offsets(mut body: m::ListOffsetsResponse, version: i16) -> m::ListOffsetsResponse {
    for partition in body.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
        if version == 0 {
            partition.timestamp = -1;
            partition.offset = -1;
        } else {
            partition.old_style_offsets.clear();
        }
        if version < 4 {
            partition.leader_epoch = -1;
        }
    }
    body
}

fn metadata(mut body: m::MetadataResponse, version: i16) -> m::MetadataResponse {
    if version > 10 {
        body.cluster_authorized_operations = i32::MIN;
    }
    if version < 8 {
        body.cluster_authorized_operations = i32::MIN;
        for topic in &mut body.topics {
            topic.topic_authorized_operations = i32::MIN;
        }
    }
    body
}

fn describe_configs(
    mut body: m::DescribeConfigsResponse,
    version: i16,
) -> m::DescribeConfigsResponse {
    for config in body.results.iter_mut().flat_map(|resource| &mut resource.configs) {
        if version > 0 {
            config.is_default = false;
        } else {
            config.synonyms.clear();
        }
    }
    body
}
