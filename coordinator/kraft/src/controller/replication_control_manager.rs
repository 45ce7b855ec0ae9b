//! Changes to existing partitions (`ReplicationControlManager`), caused by broker state changes,
//! AlterPartition requests, leader elections and reassignments.

use kafka_wire::id::{BrokerEpoch, BrokerId, TopicPartition, Uuid};
use kafka_wire::messages::alter_partition_request::PartitionData;
use kafka_wire::{ApiError, error};
use machine::defect;

use super::controller_event::StateChangeReason;
use super::metadata_writer::MetadataWriter;
use super::partition_change_builder::{
    BrokerTransition, LeaderElectionType, PartitionChangeBuilder, without,
};
use super::topic_control::validate_replicas;
use crate::mechanism::DirectoryAssignment;
use crate::metadata::{PartitionRegistration, RECOVERED, RECOVERING};

pub fn partitions_where(
    metadata: &MetadataWriter,
    is_wanted: &dyn Fn(&PartitionRegistration) -> bool,
) -> Vec<TopicPartition> {
    let wanted = metadata.image().partitions().filter(|(_, partition)| is_wanted(partition));
    wanted
        .map(|(topic, partition)| TopicPartition::new(topic.clone(), partition.partition_id))
        .collect()
}

fn existing<'a>(
    metadata: &'a MetadataWriter,
    name: &TopicPartition,
) -> Result<&'a PartitionRegistration, ApiError> {
    metadata.image().partition(name).ok_or_else(|| {
        ApiError::new(error::UNKNOWN_TOPIC_OR_PARTITION, "The partition does not exist.")
    })
}

/// `generateLeaderAndIsrUpdates`. A broker that joins may become the leader of leaderless
/// partitions. For other partitions, the current leader is responsible for adding it to the ISR.
pub(super) fn update_leaders_and_isrs(
    metadata: &mut MetadataWriter,
    transition: BrokerTransition,
    reason: StateChangeReason,
) {
    use BrokerTransition::{Joins, Leaves, RestartsUncleanly};
    let affected = partitions_where(metadata, &|partition| match transition {
        Joins => !partition.leader.is_some(),
        Leaves(id) => {
            defect!(metadata.config.mechanisms, KeepsFencedFollowersInIsr => {
                return partition.leader == id;
            });
            partition.isr.contains(&id)
        }
        RestartsUncleanly(id) => partition.isr.contains(&id) || partition.elr.contains(&id),
    });
    for name in &affected {
        let mut builder = PartitionChangeBuilder::new(metadata, name);
        if let Leaves(id) | RestartsUncleanly(id) = transition {
            builder.target.isr = without(&builder.target.isr, &[id]);
        }
        builder.transition = Some(transition);
        builder.write(Some(reason));
    }
}

/// Handles a leader's ISR proposal (KIP-497). Returns the new partition state.
pub fn alter_partition<'a>(
    metadata: &'a mut MetadataWriter,
    sender: BrokerId,
    name: &TopicPartition,
    request: &PartitionData,
) -> Result<&'a PartitionRegistration, ApiError> {
    let partition = existing(metadata, name)?;
    let with_epochs = request.new_isr_with_epochs.iter();
    let ids = request.new_isr.iter().chain(with_epochs.clone().map(|member| &member.broker_id));
    let isr: Vec<_> = ids.copied().collect();
    let is_valid = isr.contains(&sender)
        && partition.replicas.iter().filter(|id| isr.contains(id)).count() == isr.len()
        && match request.leader_recovery_state {
            RECOVERING => isr.len() == 1 && partition.leader_recovery_state == RECOVERING,
            other => other == RECOVERED,
        };
    // An ISR member must not be fenced (KIP-841) or have restarted since its last fetch (KIP-903).
    let are_eligible = isr.iter().all(|id| metadata.image().is_active(*id))
        && with_epochs.filter(|member| member.broker_epoch != BrokerEpoch::UNKNOWN.0).all(
            |member| {
                let id = member.broker_id;
                let epoch = BrokerEpoch(member.broker_epoch);
                metadata.check_broker_epoch(id, epoch).is_ok()
            },
        );
    let leader_epoch = partition.leader_epoch.0;
    let mut partition_epoch = partition.partition_epoch;
    defect!(metadata.config.mechanisms, AcceptsStalePartitionEpoch => {
        partition_epoch = partition_epoch.min(request.partition_epoch);
    });
    let refusals = [
        // The leader knows of changes that this controller does not, so a newer controller must
        // exist.
        (request.leader_epoch > leader_epoch, error::NOT_CONTROLLER),
        (request.partition_epoch > partition_epoch, error::NOT_CONTROLLER),
        (request.leader_epoch < leader_epoch, error::FENCED_LEADER_EPOCH),
        (sender != partition.leader, error::INVALID_REQUEST),
        (request.partition_epoch < partition_epoch, error::INVALID_UPDATE_VERSION),
        (!is_valid, error::INVALID_REQUEST),
        (!are_eligible, error::INELIGIBLE_REPLICA),
    ];
    if let Some((_, code)) = refusals.into_iter().find(|(applies, _)| *applies) {
        return Err(code.into());
    }
    let mut builder = PartitionChangeBuilder::new(metadata, name);
    builder.target.isr = isr;
    builder.target.leader_recovery_state = request.leader_recovery_state;
    builder.write(None);
    // The new ISR may have completed a reassignment that removes the sender.
    let partition = existing(metadata, name)?;
    if partition.leader == sender { Ok(partition) } else { Err(error::NEW_LEADER_ELECTED.into()) }
}

/// Assigns a broker's replica to a log directory (`handleAssignReplicasToDirs`, KIP-858).
pub fn assign_replica_to_directory(
    metadata: &mut MetadataWriter,
    broker: BrokerId,
    name: &TopicPartition,
    directory: Uuid,
) -> Result<(), ApiError> {
    if !existing(metadata, name)?.replicas.contains(&broker) {
        return Err(error::NOT_LEADER_OR_FOLLOWER.into());
    }
    let keeps_elr =
        metadata.config.mechanisms.directory_assignment == DirectoryAssignment::KeepsElr;
    let mut builder = PartitionChangeBuilder::new(metadata, name);
    builder.directory = Some((broker, directory));
    builder.election = LeaderElectionType::Online;
    builder.is_elr_enabled &= keeps_elr;
    builder.write(Some(StateChangeReason::ReplicaOffline));
    // A new process sends this with the epoch of the previous one until it is registered.
    if directory != metadata.directory(broker) {
        let mut builder = PartitionChangeBuilder::new(metadata, name);
        builder.target.isr = without(&builder.target.isr, &[broker]);
        builder.transition = Some(BrokerTransition::Leaves(broker));
        builder.write(Some(StateChangeReason::ReplicaOffline));
    }
    Ok(())
}

/// Whether the partition needs an unclean election (if `is_unclean`) or a preferred election
/// (otherwise).
pub fn needs_election(partition: &PartitionRegistration, is_unclean: bool) -> bool {
    if is_unclean {
        !partition.leader.is_some()
    } else {
        partition.replicas.first() != Some(&partition.leader)
    }
}

/// Runs a requested leader election (KIP-460). An unclean election does not require the topic
/// config to allow it.
pub fn elect_leader(
    metadata: &mut MetadataWriter,
    name: &TopicPartition,
    is_unclean: bool,
) -> Result<(), ApiError> {
    if !needs_election(existing(metadata, name)?, is_unclean) {
        return Err(error::ELECTION_NOT_NEEDED.into());
    }
    let mut builder = PartitionChangeBuilder::new(metadata, name);
    let (reason, code) = if is_unclean {
        builder.election = LeaderElectionType::Unclean;
        (StateChangeReason::Offline, error::ELIGIBLE_LEADERS_NOT_AVAILABLE)
    } else {
        builder.election = LeaderElectionType::Preferred;
        (StateChangeReason::Preferred, error::PREFERRED_LEADER_NOT_AVAILABLE)
    };
    if builder.write(Some(reason)) { Ok(()) } else { Err(code.into()) }
}

/// Runs the periodic leader elections. Unlike in ZooKeeper mode, no leader imbalance is tolerated.
pub(super) fn elect_all_leaders(metadata: &mut MetadataWriter, is_unclean: bool) {
    for name in partitions_where(metadata, &|partition| needs_election(partition, is_unclean)) {
        if !is_unclean || metadata.allows_unclean_election(&name.topic) {
            // A partition without a candidate is retried in the next round.
            let _ = elect_leader(metadata, &name, is_unclean);
        }
    }
}

/// Checks a reassignment from a client that disallows replication factor changes (KIP-860).
pub fn check_replication_factor(
    metadata: &MetadataWriter,
    name: &TopicPartition,
    replicas: &[BrokerId],
) -> Result<(), ApiError> {
    let partition = existing(metadata, name)?;
    let current = without(&partition.replicas, &partition.removing_replicas).len();
    if current != replicas.len() {
        let message =
            format!("The replication factor is changed from {current} to {}", replicas.len());
        return Err(ApiError::new(error::INVALID_REPLICATION_FACTOR, message));
    }
    Ok(())
}

/// Starts a reassignment, or replaces the one in progress (KIP-455). No replica is removed yet.
/// Returns whether the partition's `adding_replicas` or `removing_replicas`, left over from the
/// replaced reassignment, conflict with the request.
pub fn reassign_partition(
    metadata: &mut MetadataWriter,
    name: &TopicPartition,
    replicas: &[BrokerId],
) -> Result<bool, ApiError> {
    existing(metadata, name)?;
    validate_replicas(metadata, replicas)?;
    let mut builder = PartitionChangeBuilder::new(metadata, name);
    let target = &mut builder.target;
    let mut adding = without(replicas, &target.replicas);
    adding.sort_unstable();
    let mut removing = without(&target.replicas, replicas);
    removing.sort_unstable();
    target.replicas = [replicas, &removing].concat();
    // `changePartitionReassignment` does not set a list that is empty.
    if !adding.is_empty() {
        target.adding_replicas = adding;
    }
    if !removing.is_empty() {
        target.removing_replicas = removing;
    }
    let is_contradicted = target.removing_replicas.iter().any(|id| replicas.contains(id))
        || target.adding_replicas.iter().any(|id| !replicas.contains(id));
    builder.election = LeaderElectionType::Online;
    if builder.would_elect_new_replica() {
        return Err(error::UNKNOWN_SERVER_ERROR.into());
    }
    builder.write(Some(StateChangeReason::Reassignment));
    Ok(is_contradicted)
}

/// Cancels a reassignment by removing the replicas that it added (`PartitionReassignmentRevert`).
pub fn cancel_reassignment(
    metadata: &mut MetadataWriter,
    name: &TopicPartition,
) -> Result<(), ApiError> {
    if !existing(metadata, name)?.is_reassigning() {
        return Err(error::NO_REASSIGNMENT_IN_PROGRESS.into());
    }
    let mut builder = PartitionChangeBuilder::new(metadata, name);
    let target = &mut builder.target;
    let added = std::mem::take(&mut target.adding_replicas);
    target.removing_replicas.clear();
    target.replicas = without(&target.replicas, &added);
    target.isr = without(&target.isr, &added);
    if target.isr.is_empty() {
        if builder.election != LeaderElectionType::Unclean {
            let message = format!(
                "Unable to revert partition assignment for {name} because it would require an \
                 unclean leader election."
            );
            return Err(ApiError::new(error::INVALID_REPLICA_ASSIGNMENT, message));
        }
        target.isr.extend(target.replicas.first());
    }
    builder.write(Some(StateChangeReason::Reassignment));
    Ok(())
}
