//! Elections that are not caused by a failure: requested by a client (ElectLeaders,
//! `/admin/preferred_replica_election`), or periodic ones that return leadership to the preferred
//! replicas (`KafkaController.processReplicaLeaderElection`, `checkAndTriggerAutoLeaderRebalance`).
use std::mem::take;

use kafka_wire::error;
use kafka_wire::id::{BrokerId, TopicPartition};
use machine::{SortedMap, defect};

use super::ControllerOutput;
use super::controller_context::PartitionState;
use super::controller_event::{ControllerEvent, ElectLeadersOperation};
use super::controller_state::ControllerState;
use super::leader_election::ElectionStrategy;
use super::partition_state_machine::move_partitions_online;
use super::topic_change::known_partitions;
use crate::zk::requests::{data_and_stat, delete, exists, get_data};
use crate::zk::znode::{PREFERRED_REPLICA_ELECTION, partitions_from_json};

/// Elects leaders for those requested partitions that need an election.
pub fn process_replica_leader_election(
    controller: &mut ControllerState,
    operation: ElectLeadersOperation,
) {
    let ElectLeadersOperation { partitions, all_partitions, unclean, .. } = operation;
    controller.election_results.clear();
    let context = &controller.context;
    let mut electable = Vec::new();
    for name in partitions {
        let result = match context.partitions.get(&name) {
            None => Err(error::UNKNOWN_TOPIC_OR_PARTITION),
            Some(_) if context.is_queued_for_deletion(&name.topic) => {
                Err(error::INVALID_TOPIC_EXCEPTION)
            }
            Some(known) if unclean => Ok(known.leader().is_none_or(|id| !context.is_live(id))),
            Some(_) => Ok(needs_preferred_election(controller, &name)),
        };
        match result {
            Ok(true) => electable.push(name),
            Ok(false) if all_partitions => {}
            result => {
                let error = result.err().unwrap_or(error::ELECTION_NOT_NEEDED);
                controller.election_results.insert(name, Err(error));
            }
        }
    }
    let strategy = if unclean {
        ElectionStrategy::Offline { unclean_allowed: true }
    } else {
        ElectionStrategy::Preferred
    };
    move_partitions_online(controller, electable, strategy);
    controller.event.then(|controller, _| {
        let results = take(&mut controller.election_results);
        if let Some(ControllerEvent::ReplicaLeaderElection(operation)) =
            controller.awaited_event.take()
        {
            controller.outputs.push(ControllerOutput::ElectionsDone(operation, results));
        }
    });
}

/// Elects the preferred leaders of the partitions listed in `/admin/preferred_replica_election`, if
/// it exists.
pub fn process_preferred_replica_election(controller: &mut ControllerState) {
    let watch = exists(PREFERRED_REPLICA_ELECTION, true);
    controller.event.request(vec![watch], |controller, replies, _| {
        if replies[0].is_err() {
            return;
        }
        let read = get_data(PREFERRED_REPLICA_ELECTION, false);
        controller.event.request(vec![read], |controller, replies, _| {
            let json = data_and_stat(&replies[0]).map(|(json, _)| json);
            let partitions = json.and_then(partitions_from_json).unwrap_or_default();
            let mut partitions = known_partitions(controller, partitions.into_iter());
            partitions.retain(|name| needs_preferred_election(controller, name));
            move_partitions_online(controller, partitions, ElectionStrategy::Preferred);
            controller.event.then(|controller, _| {
                controller.write_all([delete(PREFERRED_REPLICA_ELECTION)]);
                let watch = exists(PREFERRED_REPLICA_ELECTION, true);
                controller.event.request(vec![watch], |_, _, _| {});
            });
        });
    });
}

fn needs_preferred_election(controller: &ControllerState, name: &TopicPartition) -> bool {
    let Some(partition) = controller.context.partitions.get(name) else { return false };
    partition.state != PartitionState::NonExistent
        && !controller.context.is_queued_for_deletion(&name.topic)
        && partition.leader() != partition.assignment.first().copied()
}

/// Elects preferred leaders for every live broker whose leader imbalance exceeds the limit.
pub fn rebalance(controller: &mut ControllerState) {
    let context = &controller.context;
    // For each preferred leader, its partition count and the partitions that it does not currently
    // lead.
    let mut shares: SortedMap<BrokerId, (usize, Vec<TopicPartition>)> = SortedMap::new();
    for (name, partition) in &context.partitions {
        let Some(preferred) = partition.assignment.first() else { continue };
        if context.is_queued_for_deletion(&name.topic) {
            continue;
        }
        let (total, led_by_others) = shares.entry(*preferred).or_default();
        *total += 1;
        let leadership = partition.leadership.as_ref();
        if leadership.is_some_and(|known| known.state.leader != *preferred) {
            led_by_others.push(name.clone());
        }
    }
    for (broker, (total, mut partitions)) in shares {
        partitions.retain(|name| controller.context.is_replica_online(broker, name));
        let tolerated = total * controller.config.imbalance_percentage as usize;
        if partitions.len() * 100 > tolerated
            && controller.context.partitions_being_reassigned.is_empty()
        {
            controller.event.then(|controller, _| {
                move_partitions_online(controller, partitions, ElectionStrategy::Preferred);
            });
        }
    }
    defect!(controller.config.mechanisms, RebalancesOnce => return);
    let interval = controller.config.imbalance_check_interval;
    controller.event.then(move |controller, cx| {
        controller.rebalance_at = Some(cx.now() + interval);
    });
}
