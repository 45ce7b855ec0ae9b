//! AlterReplicaLogDirs (`ReplicaManager.alterReplicaLogDirs`). A broker has one log directory, so
//! either the replica is already in the requested directory or the directory is unknown.

use kafka_wire::error;
use kafka_wire::id::TopicPartition;
use kafka_wire::messages as m;
use m::alter_replica_log_dirs_response::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult,
};

use crate::log::LogManager;

pub fn alter_replica_log_dirs(
    body: &m::AlterReplicaLogDirsRequest,
    log_dir: &str,
    log_manager: &LogManager,
) -> m::AlterReplicaLogDirsResponse {
    let mut response = m::AlterReplicaLogDirsResponse::default();
    for dir in &body.dirs {
        for topic in &dir.topics {
            let mut name = TopicPartition::new(topic.name.as_str(), 0);
            let partitions = topic.partitions.iter().map(|partition| {
                name.partition = *partition;
                let code = if *dir.path != *log_dir {
                    error::LOG_DIR_NOT_FOUND
                } else if log_manager.get(&name).is_none() {
                    error::REPLICA_NOT_AVAILABLE
                } else {
                    error::NONE
                };
                let result = AlterReplicaLogDirPartitionResult::default();
                result.with_partition_index(*partition).with_error_code(code)
            });
            let result =
                AlterReplicaLogDirTopicResult::default().with_topic_name(topic.name.clone());
            response.results.push(result.with_partitions(partitions.collect()));
        }
    }
    response
}
