//! DescribeLogDirs: the sizes of the logs in the only log directory
//! (`ReplicaManager.describeLogDirs`).

use std::collections::{BTreeMap, BTreeSet};

use kafka_wire::messages as m;
use m::describe_log_dirs_response::{
    DescribeLogDirsPartition, DescribeLogDirsResult, DescribeLogDirsTopic,
};

use crate::log::LogManager;
use crate::wire_lists::group_by_topic;

/// Describes all logs if the request lists no topics. Partitions without a local log are omitted.
pub fn describe_log_dirs(
    body: &m::DescribeLogDirsRequest,
    log_dir: &str,
    log_manager: &LogManager,
) -> m::DescribeLogDirsResponse {
    let mut wanted: BTreeMap<&str, BTreeSet<i32>> = BTreeMap::new();
    for topic in body.topics.iter().flatten() {
        wanted.entry(&topic.topic).or_default().extend(topic.partitions.iter().copied());
    }
    let sizes = log_manager.log_sizes().into_iter().filter(|(name, _)| {
        body.topics.is_none()
            || wanted
                .get(&*name.topic)
                .is_some_and(|partitions| partitions.contains(&name.partition))
    });
    let partitions = sizes.map(|(name, size)| {
        let partition = DescribeLogDirsPartition::default().with_partition_index(name.partition);
        (name, partition.with_partition_size(size.cast_signed()))
    });
    let topics = group_by_topic(partitions).map(|(name, partitions)| {
        DescribeLogDirsTopic::default().with_name(name).with_partitions(partitions)
    });
    let result = DescribeLogDirsResult::default().with_log_dir(log_dir.to_owned().into());
    m::DescribeLogDirsResponse::default().with_results(vec![result.with_topics(topics.collect())])
}
