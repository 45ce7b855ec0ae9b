//! Converts between the two forms of OffsetFetch: a single group up to version 7, and a list of
//! groups in later versions (KIP-709). The coordinator uses the list form.

use kafka_wire::messages as m;
use m::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use m::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartition, OffsetFetchResponseTopic,
};

const GROUPS_SINCE: i16 = 8;

pub fn requested_groups(
    request: m::OffsetFetchRequest,
    version: i16,
) -> Vec<OffsetFetchRequestGroup> {
    if version >= GROUPS_SINCE {
        return request.groups;
    }
    let topics = request.topics.map(|topics| {
        let topics = topics.into_iter().map(|topic| {
            OffsetFetchRequestTopics::default()
                .with_name(topic.name)
                .with_partition_indexes(topic.partition_indexes)
        });
        topics.collect()
    });
    vec![OffsetFetchRequestGroup::default().with_group_id(request.group_id).with_topics(topics)]
}

pub fn fetch_response(
    mut groups: Vec<OffsetFetchResponseGroup>,
    version: i16,
) -> m::OffsetFetchResponse {
    if version >= GROUPS_SINCE {
        return m::OffsetFetchResponse::default().with_groups(groups);
    }
    let group = groups.pop().expect("a request before version 8 has one group");
    let topics = group.topics.into_iter().map(|topic| {
        let partitions =
            topic.partitions.into_iter().map(|partition| OffsetFetchResponsePartition {
                partition_index: partition.partition_index,
                committed_offset: partition.committed_offset,
                committed_leader_epoch: partition.committed_leader_epoch,
                metadata: partition.metadata,
                error_code: partition.error_code,
            });
        OffsetFetchResponseTopic { name: topic.name, partitions: partitions.collect() }
    });
    m::OffsetFetchResponse::default()
        .with_topics(topics.collect())
        .with_error_code(group.error_code)
}
