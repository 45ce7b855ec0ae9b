//! Creates, extends, configures and deletes topics (parts of `ReplicationControlManager` and
//! `ConfigurationControlManager`). Callers validate the configs.

use kafka_wire::id::{BrokerId, TopicPartition, Uuid};
use kafka_wire::messages as m;
use kafka_wire::{ApiError, error, topic_names};
use m::create_partitions_request::CreatePartitionsTopic;
use m::create_topics_request::CreatableTopic;
use machine::{Rng, SortedMap, defect};

use super::controller_event::StateChangeReason;
use super::metadata_writer::{MIN_INSYNC_REPLICAS, MetadataWriter};
use super::striped_replica_placer;
use crate::metadata::{
    ClearElrRecord, MetadataRecord, PartitionRegistration, RemoveTopicRecord, TOPIC_RESOURCE,
    TopicImage, TopicRecord,
};

/// `QuorumController.MAX_RECORDS_PER_USER_OP`
const RECORDS_PER_REQUEST_MAX: usize = 10_000;

/// The replicas of each new partition.
pub type TopicAssignment = Vec<Vec<BrokerId>>;

fn refuse<T>(code: i16, message: &str) -> Result<T, ApiError> {
    Err(ApiError::new(code, message))
}

pub fn existing_topic<'a>(
    metadata: &'a MetadataWriter,
    name: &str,
) -> Result<&'a TopicImage, ApiError> {
    metadata.image().topics.get(name).ok_or_else(|| {
        let message = format!("The topic '{name}' does not exist.");
        ApiError::new(error::UNKNOWN_TOPIC_OR_PARTITION, message)
    })
}

/// Validates a new topic, and chooses its replicas.
pub fn assign_topic(
    metadata: &MetadataWriter,
    topic: &CreatableTopic,
    rng: &mut Rng,
) -> Result<TopicAssignment, ApiError> {
    validate_new_name(metadata, &topic.name)?;
    let partitions = topic.num_partitions;
    let factor = i32::from(topic.replication_factor);
    if !topic.assignments.is_empty() {
        if (partitions, factor) != (-1, -1) {
            let message = "With a manual partition assignment, the number of partitions and the \
                           replication factor must be -1.";
            return refuse(error::INVALID_REQUEST, message);
        }
        let mut lists = vec![None; topic.assignments.len()];
        for partition in &topic.assignments {
            let Some(list @ None) = lists.get_mut(partition.partition_index as usize) else {
                let message = "partitions should be a consecutive 0-based integer sequence";
                return refuse(error::INVALID_REPLICA_ASSIGNMENT, message);
            };
            *list = Some(&partition.broker_ids);
        }
        let lists: Vec<_> = lists.into_iter().flatten().collect();
        return assign_manually(metadata, &lists, lists[0].len());
    }
    let or_default = |value, default| if value == -1 { default } else { value };
    let Ok(factor @ 1..) = or_default(factor, metadata.config.replication_factor.into()).try_into()
    else {
        let message = "Replication factor must be larger than 0, or -1 to use the default value.";
        return refuse(error::INVALID_REPLICATION_FACTOR, message);
    };
    let Ok(partitions @ 1..) = or_default(partitions, metadata.config.num_partitions).try_into()
    else {
        let message = "Number of partitions was set to an invalid non-positive value.";
        return refuse(error::INVALID_PARTITIONS, message);
    };
    assign_automatically(metadata, partitions, factor, rng)
}

fn validate_new_name(metadata: &MetadataWriter, name: &str) -> Result<(), ApiError> {
    if let Some(message) = topic_names::topic_name_error(name) {
        return refuse(error::INVALID_TOPIC_EXCEPTION, &message);
    } else if name == "__cluster_metadata" {
        let message = format!("Creation of internal topic {name} is prohibited.");
        return refuse(error::INVALID_REQUEST, &message);
    }
    match metadata.image().topics.keys().find(|other| topic_names::has_collision(name, other)) {
        None => Ok(()),
        Some(other) if **other == *name => {
            refuse(error::TOPIC_ALREADY_EXISTS, &format!("Topic '{name}' already exists."))
        }
        Some(other) => {
            let message = format!("Topic '{name}' collides with existing topic: {other}");
            refuse(error::INVALID_TOPIC_EXCEPTION, &message)
        }
    }
}

/// Validates a new partition count, and chooses the replicas for the added partitions.
pub fn assign_partitions(
    metadata: &MetadataWriter,
    topic: &CreatePartitionsTopic,
    rng: &mut Rng,
) -> Result<TopicAssignment, ApiError> {
    let partitions = &existing_topic(metadata, &topic.name)?.partitions;
    let count = partitions.len();
    let wanted = topic.count;
    let additional = usize::try_from(wanted).unwrap_or(0).saturating_sub(count);
    if additional == 0 {
        let message =
            format!("Topic already has {count} partition(s); {wanted} would not be an increase.");
        return refuse(error::INVALID_PARTITIONS, &message);
    }
    let mut factor = partitions.first().map_or(1, |first| first.replicas.len());
    defect!(metadata.config.mechanisms, AddsPartitionsWithOneReplica => factor = 1);
    let Some(assignments) = &topic.assignments else {
        return assign_automatically(metadata, additional, factor, rng);
    };
    let lists: Vec<_> = assignments.iter().map(|assignment| &assignment.broker_ids).collect();
    if lists.len() != additional {
        let given = lists.len();
        let message = format!("{additional} partition(s) are added, with {given} assignment(s).");
        return refuse(error::INVALID_REPLICA_ASSIGNMENT, &message);
    }
    assign_manually(metadata, &lists, factor)
}

/// `ReplicationControlManager.validateTotalNumberOfPartitions`
pub fn check_total_partitions(
    metadata: &MetadataWriter,
    topics: &[CreatableTopic],
) -> Result<(), ApiError> {
    let partitions =
        topics.iter().map(|topic| match (topic.assignments.len(), topic.num_partitions) {
            (0, -1) => metadata.config.num_partitions.max(0) as usize,
            (0, count) => count.max(0) as usize,
            (assigned, _) => assigned,
        });
    check_record_limit(metadata, partitions.fold(0, usize::saturating_add))
}

fn check_record_limit(metadata: &MetadataWriter, partitions: usize) -> Result<(), ApiError> {
    if metadata.batch_len().saturating_add(partitions) > RECORDS_PER_REQUEST_MAX {
        return refuse(
            error::POLICY_VIOLATION,
            "Excessively large number of partitions per request.",
        );
    }
    Ok(())
}

fn assign_automatically(
    metadata: &MetadataWriter,
    partitions: usize,
    factor: usize,
    rng: &mut Rng,
) -> Result<TopicAssignment, ApiError> {
    check_record_limit(metadata, partitions)?;
    let brokers = metadata.image().brokers.values();
    let usable: Vec<_> = brokers.filter(|broker| broker.fenced || broker.is_active()).collect();
    striped_replica_placer::place(&usable, partitions, factor, rng).map_err(|why| {
        let message = format!("Unable to replicate the partition {factor} time(s): {why}");
        ApiError::new(error::INVALID_REPLICATION_FACTOR, message)
    })
}

fn assign_manually(
    metadata: &MetadataWriter,
    lists: &[&Vec<BrokerId>],
    factor: usize,
) -> Result<TopicAssignment, ApiError> {
    check_record_limit(metadata, lists.len())?;
    let mut assignment = Vec::new();
    for list in lists {
        let replicas = list.to_vec();
        validate_replicas(metadata, &replicas)?;
        if replicas.len() != factor {
            let count = replicas.len();
            return invalid_assignment(&format!(
                "a partition with {count} replica(s), not {factor}"
            ));
        } else if !replicas.iter().any(|id| metadata.image().is_active(*id)) {
            return invalid_assignment("a partition whose brokers are all fenced or shutting down");
        }
        assignment.push(replicas);
    }
    Ok(assignment)
}

/// Validates a manual replica assignment, which may include fenced brokers
/// (`validateManualPartitionAssignment`).
pub(super) fn validate_replicas(
    metadata: &MetadataWriter,
    replicas: &[BrokerId],
) -> Result<(), ApiError> {
    for (index, id) in replicas.iter().enumerate() {
        if !metadata.image().brokers.contains_key(id) {
            return invalid_assignment(&format!("broker {id}, but no such broker is registered"));
        } else if replicas[..index].contains(id) {
            return invalid_assignment(&format!("the broker {id} more than once"));
        }
    }
    if replicas.is_empty() { invalid_assignment("an empty replica list") } else { Ok(()) }
}

fn invalid_assignment<T>(what: &str) -> Result<T, ApiError> {
    let message = format!("The manual partition assignment includes {what}.");
    refuse(error::INVALID_REPLICA_ASSIGNMENT, &message)
}

/// Creates a topic. The assignment comes from [`assign_topic`].
pub fn create_topic(
    metadata: &mut MetadataWriter,
    name: &str,
    topic_id: Uuid,
    config: &SortedMap<String, String>,
    assignment: TopicAssignment,
) {
    metadata.write(MetadataRecord::Topic(TopicRecord { name: name.to_owned(), topic_id }));
    replace_config(metadata, name, config);
    create_partitions(metadata, name, assignment);
}

/// Adds partitions to a topic. The assignment comes from [`assign_partitions`].
pub fn create_partitions(metadata: &mut MetadataWriter, topic: &str, assignment: TopicAssignment) {
    let TopicImage { id: topic_id, ref partitions, .. } = metadata.image().topics[topic];
    for (partition_id, replicas) in (partitions.len() as i32..).zip(assignment) {
        let mut isr = replicas.clone();
        isr.retain(|id| metadata.image().is_active(*id));
        let record = MetadataRecord::Partition(PartitionRegistration {
            partition_id,
            topic_id,
            leader: isr[0],
            isr,
            directories: replicas.iter().map(|id| metadata.directory(*id)).collect(),
            replicas,
            ..PartitionRegistration::default()
        });
        let name = TopicPartition::new(topic, partition_id);
        metadata.write_partition(&name, record, Some(StateChangeReason::Created));
    }
}

/// Replaces all config overrides of an existing topic. Enabling unclean leader election does not
/// trigger an election.
pub fn replace_config(metadata: &mut MetadataWriter, topic: &str, new: &SortedMap<String, String>) {
    let old = metadata.image().topics[topic].config.clone();
    let differs = |name: &str| old.get(name) != new.get(name);
    let removed = old.keys().filter(|name| !new.contains_key(*name));
    for name in new.keys().filter(|name| differs(name)).chain(removed) {
        let value = new.get(name).map(String::as_str);
        defect!(metadata.config.mechanisms, WritesOnlyNewConfigKeys if old.contains_key(name) => {
            continue;
        });
        metadata.write(MetadataRecord::config(TOPIC_RESOURCE, topic, name, value));
    }
    // With a different `min.insync.replicas`, records may be committed that the ELR members do not
    // have (KAFKA-16540).
    if differs(MIN_INSYNC_REPLICAS) && metadata.image().is_elr_enabled() {
        metadata.write(MetadataRecord::ClearElr(ClearElrRecord { topic_name: topic.to_owned() }));
    }
}

/// Deletes a topic and returns its id. The controller does not wait for the brokers; each broker
/// deletes its replicas when it reads the record.
pub fn delete_topic(metadata: &mut MetadataWriter, name: &str) -> Result<Uuid, ApiError> {
    let topic_id = metadata.image().topics.get(name).ok_or(error::UNKNOWN_TOPIC_OR_PARTITION)?.id;
    metadata.write(MetadataRecord::RemoveTopic(RemoveTopicRecord { topic_id }));
    Ok(topic_id)
}
