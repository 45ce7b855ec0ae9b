//! Handles brokers that start, restart, fail, lose their log directory or shut down
//! (`KafkaController.processBrokerChange`, `onBrokerStartup`, `onBrokerFailure`,
//! `onReplicasBecomeOffline`, `doControlledShutdown`).

use kafka_wire::error;
use kafka_wire::id::{BrokerEpoch, BrokerId, TopicPartition};
use kafka_wire::messages as m;
use machine::{SortedMap, SortedSet, defect};

use super::ControllerOutput;
use super::controller_context::{LiveBroker, PartitionAndReplica, PartitionState};
use super::controller_event::{ControllerEvent, controlled_shutdown_response};
use super::controller_state::ControllerState;
use super::leader_election::ElectionStrategy;
use super::partition_reassignment::resume_reassignments;
use super::partition_state_machine::{move_partitions_online, trigger_online_partitions};
use super::replica_state_machine::{move_replicas_offline, move_replicas_online};
use super::topic_deletion_manager::{fail_replica_deletion, resume_deletions};
use crate::event::{BrokerContext, BrokerEvent};
use crate::mechanism::BrokerEpochCheck;
use crate::zk::requests::{children, data_and_stat, get_children2, get_data};
use crate::zk::znode::{BROKER_IDS, BrokerInfo, broker_path};

type LiveBrokers = SortedMap<BrokerId, LiveBroker>;

/// Reads all broker registrations, then calls `then` with the live brokers.
pub fn read_brokers(
    controller: &mut ControllerState,
    then: impl FnOnce(&mut ControllerState, LiveBrokers, &mut BrokerContext<'_>) + Send + 'static,
) {
    let list = get_children2(BROKER_IDS, true);
    controller.event.request(vec![list], |controller, replies, _| {
        let names = children(&replies[0]);
        let ids: SortedSet<_> =
            names.iter().filter_map(|name| name.parse().ok().map(BrokerId)).collect();
        let requests = ids.iter().map(|id| get_data(broker_path(*id), false)).collect();
        controller.event.request(requests, |controller, replies, cx| {
            let brokers = ids.into_iter().zip(replies).filter_map(|(id, reply)| {
                let (json, stat) = data_and_stat(reply)?;
                let epoch = BrokerEpoch(stat.czxid.0.cast_signed());
                Some((id, LiveBroker { epoch, registration: BrokerInfo::from_json(json)? }))
            });
            then(controller, brokers.collect(), cx);
        });
    });
}

/// Handles new brokers first, then those that have restarted since the last check (KIP-380), then
/// those that are gone.
pub fn process_broker_change(
    controller: &mut ControllerState,
    mut found: LiveBrokers,
    cx: &mut BrokerContext<'_>,
) {
    let known = &controller.context.live_brokers;
    let new: SortedSet<_> = found.keys().filter(|id| !known.contains_key(id)).copied().collect();
    let dead: SortedSet<_> = known.keys().filter(|id| !found.contains_key(id)).copied().collect();
    let has_restarted = |(id, live): &(&BrokerId, &LiveBroker)| {
        known.get(id).is_some_and(|known| live.epoch > known.epoch)
    };
    let bounced: SortedSet<_> = match controller.config.mechanisms.broker_epoch {
        // Up to 2.1, only the broker ids were compared.
        BrokerEpochCheck::Off => SortedSet::new(),
        _ => found.iter().filter(has_restarted).map(|(id, _)| *id).collect(),
    };
    if new.is_empty() && dead.is_empty() && bounced.is_empty() {
        return;
    }
    let ids = |set: &SortedSet<BrokerId>| set.iter().copied().collect();
    cx.emit(BrokerEvent::BrokersChanged {
        new: ids(&new),
        dead: ids(&dead),
        bounced: ids(&bounced),
    });
    for id in bounced.iter().chain(&dead) {
        controller.channel_manager.remove_broker(*id, cx);
    }
    let mut take = |set: &SortedSet<BrokerId>| -> LiveBrokers {
        set.iter().filter_map(|id| found.remove_entry(id)).collect()
    };
    let new = take(&new);
    let restarted = take(&bounced);
    add_channels(controller, &new);
    add_channels(controller, &restarted);
    let event = &mut controller.event;
    event.then(|controller, cx| on_broker_startup(controller, new, cx));
    event.then(move |controller, _| on_broker_failure(controller, &bounced));
    event.then(|controller, cx| on_broker_startup(controller, restarted, cx));
    event.then(move |controller, _| on_broker_failure(controller, &dead));
}

pub fn add_channels(controller: &mut ControllerState, brokers: &LiveBrokers) {
    for (id, broker) in brokers {
        let listener = &controller.config.inter_broker_listener;
        if let Some(endpoint) = broker.registration.endpoint(listener) {
            let address = format!("{}:{}", endpoint.host, endpoint.port);
            controller.channel_manager.add_broker(*id, address);
        }
    }
}

/// Notifies the existing brokers of the new brokers, and sends the complete metadata to the new
/// brokers. Then elects leaders for partitions that were waiting for those brokers.
fn on_broker_startup(
    controller: &mut ControllerState,
    brokers: LiveBrokers,
    cx: &mut BrokerContext<'_>,
) {
    if brokers.is_empty() {
        return;
    }
    let ids: SortedSet<_> = brokers.keys().copied().collect();
    controller.context.replicas_on_offline_dirs.retain(|id, _| !ids.contains(id));
    controller.context.live_brokers.extend(brokers);
    let ControllerState { context, request_batch, .. } = controller;
    let others = context.live_brokers.keys().filter(|id| !ids.contains(id)).copied();
    request_batch.add_update_metadata(others, [], context);
    controller.send_requests(cx);
    let ControllerState { context, request_batch, .. } = controller;
    request_batch.add_update_metadata(ids.iter().copied(), context.partitions.keys(), context);
    controller.send_requests(cx);

    let replicas = controller.context.replicas_on_brokers(&ids);
    move_replicas_online(controller, &replicas, cx);
    controller.event.then(|controller, _| trigger_online_partitions(controller, None));
    resume_reassignments(controller, |broker| ids.contains(broker));
    let topics: SortedSet<_> = replicas.into_iter().map(|(_, partition)| partition.topic).collect();
    if topics.iter().any(|topic| controller.context.is_queued_for_deletion(topic)) {
        defect!(cx, KeepsTopicsIneligibleForDeletion => return);
        let ineligible = &mut controller.context.topics_ineligible_for_deletion;
        ineligible.retain(|topic| !topics.contains(topic));
        controller.event.then(resume_deletions);
    }
}

fn on_broker_failure(controller: &mut ControllerState, brokers: &SortedSet<BrokerId>) {
    if brokers.is_empty() {
        return;
    }
    let context = &mut controller.context;
    for id in brokers {
        context.live_brokers.remove(id);
        context.replicas_on_offline_dirs.remove(id);
        context.shutting_down_brokers.remove(id);
    }
    let replicas = context.replicas_on_brokers(brokers);
    on_replicas_become_offline(controller, replicas);
}

/// Elects new leaders for partitions whose leader is offline, then removes the replicas from the
/// ISRs.
fn on_replicas_become_offline(
    controller: &mut ControllerState,
    replicas: Vec<PartitionAndReplica>,
) {
    let leaderless = controller.context.partitions_with_offline_leader();
    for partition in &leaderless {
        controller.context.put_partition_state(partition, PartitionState::Offline);
    }
    let (to_be_deleted, others): (Vec<_>, Vec<_>) = replicas
        .into_iter()
        .partition(|(_, partition)| controller.context.is_queued_for_deletion(&partition.topic));
    trigger_online_partitions(controller, None);
    let event = &mut controller.event;
    event.then(|controller, _| move_replicas_offline(controller, others));
    if !to_be_deleted.is_empty() {
        event.then(|controller, _| fail_replica_deletion(controller, to_be_deleted));
    }
    if leaderless.is_empty() {
        event.then(|controller, cx| controller.send_update_metadata(&[], cx));
    }
}

/// A LeaderAndIsr response reports the replicas that are on a failed log directory.
pub fn process_leader_and_isr_response(
    controller: &mut ControllerState,
    broker: BrokerId,
    response: &m::LeaderAndIsrResponse,
) {
    if response.error_code != error::NONE {
        return;
    }
    // Since version 5, partitions are grouped by the ids of their topics.
    let by_name =
        response.partition_errors.iter().map(|result| (result.topic_name.as_str().into(), result));
    let mut errors: Vec<(std::sync::Arc<str>, _)> = by_name.collect();
    for topic in &response.topics {
        if let Some(name) = controller.context.topic_name(topic.topic_id) {
            errors.extend(topic.partition_errors.iter().map(|result| (name.clone(), result)));
        }
    }
    let failed = controller.context.replicas_on_offline_dirs.entry(broker).or_default();
    let mut newly_failed = Vec::new();
    for (topic, partition) in errors {
        let name = TopicPartition::new(topic, partition.partition_index);
        if partition.error_code == error::NONE {
            failed.remove(&name);
        } else if partition.error_code == error::KAFKA_STORAGE_ERROR && failed.insert(name.clone())
        {
            newly_failed.push((broker, name));
        }
    }
    if !newly_failed.is_empty() {
        on_replicas_become_offline(controller, newly_failed);
    }
}

/// Moves leadership away from a broker that is shutting down, and removes the broker from the ISRs.
///
/// # Errors
/// Returns the error code for the response if the request is rejected.
pub fn process_controlled_shutdown(
    controller: &mut ControllerState,
    request: &m::ControlledShutdownRequest,
) -> Result<(), i16> {
    let broker = request.broker_id;
    let epoch = BrokerEpoch(request.broker_epoch);
    let context = &mut controller.context;
    let live = context.live_brokers.get(&broker).ok_or(error::BROKER_NOT_AVAILABLE)?;
    if epoch != BrokerEpoch::UNKNOWN && epoch < live.epoch {
        return Err(error::STALE_BROKER_EPOCH);
    }
    context.shutting_down_brokers.insert(broker);
    let mut led = Vec::new();
    let mut followed = Vec::new();
    for (name, partition) in &context.partitions {
        if let Some(known) = &partition.leadership
            && partition.assignment.len() > 1
            && partition.assignment.contains(&broker)
            && !context.is_queued_for_deletion(&name.topic)
        {
            let group = if known.state.leader == broker { &mut led } else { &mut followed };
            group.push(name.clone());
        }
    }
    defect!(controller.config.mechanisms, ControlledShutdownSkipsLastPartition => led.pop());
    move_partitions_online(controller, led, ElectionStrategy::ControlledShutdown);
    controller.event.then(move |controller, cx| {
        for partition in &followed {
            controller.request_batch.add_stop_replica(broker, partition, false);
        }
        controller.send_requests(cx);
        let replicas = followed.into_iter().map(|partition| (broker, partition)).collect();
        move_replicas_offline(controller, replicas);
    });
    controller.event.then(move |controller, _| {
        let Some(ControllerEvent::ControlledShutdown(id, _)) = controller.awaited_event.take()
        else {
            return;
        };
        let partitions = controller.context.partitions.iter();
        let remaining = partitions
            .filter(|(_, known)| known.leader() == Some(broker) && known.assignment.len() > 1);
        let response = controlled_shutdown_response(error::NONE, remaining.map(|(name, _)| name));
        controller.outputs.push(ControllerOutput::Response(id, response));
    });
    Ok(())
}
