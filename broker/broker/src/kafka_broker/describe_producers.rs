//! DescribeProducers (KIP-664): lists a replica's active producers and their open transactions
//! (`KafkaApis.handleDescribeProducersRequest`).

use std::collections::BTreeSet;

use kafka_wire::messages as m;
use m::describe_producers_response::{PartitionResponse, TopicResponse};

use crate::event::BrokerContext;
use crate::metadata_cache::MetadataCache;
use crate::replica::ReplicaManager;

pub fn describe_producers(
    body: &m::DescribeProducersRequest,
    replicas: &mut ReplicaManager,
    metadata: &MetadataCache,
    cx: &mut BrokerContext<'_>,
) -> m::DescribeProducersResponse {
    // Deduplicate, because a small request could name a partition a million times.
    let mut seen = BTreeSet::new();
    let mut response = m::DescribeProducersResponse::default();
    for topic in &body.topics {
        let numbers =
            topic.partition_indexes.iter().filter(|index| seen.insert((&topic.name, **index)));
        let partitions = numbers.map(|&number| {
            let described = PartitionResponse::default().with_partition_index(number);
            match replicas.producers(&topic.name, number, false, metadata, cx) {
                Ok(producers) => described.with_active_producers(producers.active_producers()),
                Err(code) => described.with_error_code(code),
            }
        });
        response
            .topics
            .push(TopicResponse { name: topic.name.clone(), partitions: partitions.collect() });
    }
    response
}
