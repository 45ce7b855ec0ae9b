//! Kafka's guarantees to operators: admin commands take effect, reassignments and deletions
//! complete, configs reach the brokers, and a controlled shutdown transfers leadership.

use std::sync::Arc;

use broker::config::TopicConfig;
use history::MetadataOwner;
use history::kafka::{
    BrokerKey, ClientKey, KafkaState, ObservedTopic, PartitionKey, ReplicaRole, StateChange,
    ZkState,
};
use kafka_client::Command;
use kafka_wire::id::{BrokerEpoch, BrokerId, ControllerEpoch, TopicPartition};
use kraft::controller::BrokerIds;
use locales::{Message, message};
use machine::{Duration, Instant, SortedMap};

use crate::exemption_reason::ExemptionReason;
use crate::invariant::{Invariant, InvariantContext, declare_invariant};

/// The time limit for the invariants in this file: the failover time plus one inter-broker request
/// timeout.
fn time_limit(kafka: &KafkaState) -> Duration {
    kafka.limits.max_failover_time() + kafka.limits.socket_timeout
}

/// Returns `true` if a broker is registered and both it and the controller have been stable for
/// longer than `time`.
fn is_controlled(broker: BrokerKey, time: Duration, cx: &InvariantContext<'_>) -> bool {
    cx.state.kafka.is_registered(cx.state.kafka.broker(broker).node)
        && cx.stability.broker_stable_for(broker, cx.state).is_some_and(|stable| stable > time)
        && cx.stability.has_stable_controller(time, cx.state)
}

/// Returns `true` if a replaced controller may still respond to requests from its stale state.
fn has_stale_controller(kafka: &KafkaState) -> bool {
    let broker_epochs = kafka.brokers.iter().filter_map(|broker| broker.controller_epoch);
    let controller_epochs =
        kafka.controllers.iter().filter_map(|controller| controller.active_epoch);
    broker_epochs.chain(controller_epochs).any(|epoch| epoch < kafka.controller_epoch())
}

declare_invariant! {
    /// When an admin tool reports success, the committed metadata contains the requested change
    /// (KIP-4, KIP-195, KIP-339, KIP-455).
    ///
    /// Example bug: the controller acknowledges the cancellation of a reassignment but continues
    /// the reassignment.
    ///
    /// Concurrent commands for the same topic are not evaluated, because one may undo the other. A
    /// command that failed may still be executed at any later time. So may a slow reassignment,
    /// whose first attempt can arrive after its retry.
    CommandEffects {
        id: AdminCommandTakesEffect,
        rule: "A successful admin command is reflected in the metadata.",
        subscription: Kafka(CommandStarted(..) | CommandSucceeded(_) | ReassignmentStarted { .. }),
        exemptions: [ForeignBrokers],
        exempt_during: [LostMetadata],
    }
}

#[derive(Default)]
pub struct CommandEffects {
    unacknowledged: Vec<StartedCommand>,
    /// The reassignments that succeeded, but took long enough to have been sent twice.
    repeatable: Vec<Arc<Command>>,
}

/// A quicker command is taken not to have met a request timeout.
const RETRY_TIME_MIN: Duration = Duration::from_millis(500);

struct StartedCommand {
    client: ClientKey,
    command: Arc<Command>,
    at: Instant,
    /// The state of the topic when the command started.
    before: ObservedTopic,
    /// The reason why the command may succeed without taking effect, if any.
    skip: Option<ExemptionReason>,
}

impl Invariant for CommandEffects {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        let kafka = &cx.state.kafka;
        match change {
            StateChange::CommandStarted(client, command) => {
                let Some(topic) = changed_topic(command) else { return };
                let before = kafka.topics.get(topic).cloned().unwrap_or_default();
                let mut skip = if kafka.topics_to_be_deleted.contains(topic) {
                    Some(ExemptionReason::BeingRemoved)
                } else if has_stale_controller(kafka) {
                    Some(ExemptionReason::ReplacedController)
                } else {
                    None
                };
                // Concurrent commands for one topic may undo each other, so neither is judged.
                for other in &mut self.unacknowledged {
                    if changed_topic(&other.command) == Some(topic) {
                        other.skip = Some(ExemptionReason::ConcurrentCommand);
                        skip = other.skip;
                    }
                }

                let client = *client;
                let command = command.clone();
                self.unacknowledged.push(StartedCommand {
                    client,
                    command,
                    at: cx.state.now,
                    before,
                    skip,
                });
            }
            StateChange::ReassignmentStarted { at, target, .. } => {
                let name = &kafka.partition(*at).name;
                if !self.repeatable.iter().any(|earlier| asks_for(earlier, name, target)) {
                    return;
                }
                for started in &mut self.unacknowledged {
                    if changed_topic(&started.command) == Some(&name.topic)
                        && matches!(*started.command, Command::ReassignPartitions { .. })
                        && !asks_for(&started.command, name, target)
                    {
                        started.skip.get_or_insert(ExemptionReason::ConcurrentCommand);
                    }
                }
            }
            StateChange::CommandSucceeded(client) => {
                let index =
                    self.unacknowledged.iter().rposition(|started| started.client == *client);
                let Some(started) = index.map(|index| self.unacknowledged.remove(index)) else {
                    return;
                };
                cx.mark_evaluated_if(started.skip.is_none());
                if matches!(*started.command, Command::ReassignPartitions { .. })
                    && cx.state.now.duration_since(started.at) > RETRY_TIME_MIN
                {
                    self.repeatable.push(started.command.clone());
                }
                let Some((what, partition)) = started.missing_effect(kafka) else { return };

                let who = &kafka.client(*client).name;
                if let Some(reason) = started.skip {
                    cx.skips(who, &[(true, reason)]);
                    return;
                }
                let message = message!("command-without-effect", "{who} succeeded, but {@what}");
                match partition {
                    Some(partition) => cx.fail_in(partition, message),
                    None => cx.fail(message),
                }
            }
            _ => {}
        }
    }
}

fn changed_topic(command: &Command) -> Option<&str> {
    match command {
        Command::CreateTopic { topic, .. }
        | Command::DeleteTopic { topic }
        | Command::AddPartitions { topic, .. }
        | Command::ReassignPartitions { topic, .. }
        | Command::AlterConfig { topic, .. } => Some(topic),
        _ => None,
    }
}

/// Whether a command reassigns this partition to these replicas.
fn asks_for(command: &Command, name: &TopicPartition, target: &[BrokerId]) -> bool {
    let Command::ReassignPartitions { replicas, .. } = command else { return false };
    let is_target = |wanted: &Vec<i32>| target.iter().map(|id| &id.0).eq(wanted);
    changed_topic(command) == Some(&name.topic)
        && replicas.iter().any(|(number, wanted)| {
            *number == name.partition && wanted.as_ref().is_some_and(is_target)
        })
}

impl StartedCommand {
    fn missing_effect(&self, kafka: &KafkaState) -> Option<(Message, Option<TopicPartition>)> {
        let topic = changed_topic(&self.command)?;
        let before = &self.before;
        let Some(now) = kafka.topics.get(topic).filter(|observed| observed.exists) else {
            if matches!(*self.command, Command::CreateTopic { .. }) {
                return Some((message!("topic-missing", "{topic} does not exist"), None));
            }
            return None;
        };
        if now.deletions > before.deletions || kafka.topics_to_be_deleted.contains(topic) {
            return None;
        }

        match &*self.command {
            Command::DeleteTopic { .. } if before.exists => {
                Some((message!("topic-still-exists", "{topic} still exists"), None))
            }
            Command::CreateTopic { assignment, .. } if !assignment.is_empty() => None,
            Command::CreateTopic { partitions, .. } | Command::AddPartitions { partitions, .. } => {
                let count = now.assignment.len();
                if count == usize::try_from(*partitions).ok()? {
                    return None;
                }
                let what = message!(
                    "wrong-partition-count",
                    "{topic} has {count} partitions instead of {partitions}"
                );
                Some((what, None))
            }
            Command::AlterConfig { config, .. } => {
                let (key, value) = config
                    .iter()
                    .find(|(key, value)| kafka.topic_config(topic, key) != Some(value.trim()))?;
                Some((message!("config-not-set", "{key} of {topic} is not {value}"), None))
            }
            Command::ReassignPartitions { replicas, .. } => {
                replicas.iter().find_map(|(number, wanted)| {
                    let target = now.target_replicas(*number);
                    let is_done = match wanted {
                        Some(wanted) => target.iter().map(|id| &id.0).eq(wanted),
                        None => is_cancelled(*number, before, now),
                    };
                    if is_done {
                        return None;
                    }
                    let name = TopicPartition::new(topic, *number);
                    let what = message!(
                        "wrong-assignment",
                        "{name} is assigned to {brokers}",
                        brokers = BrokerIds(&target)
                    );
                    Some((what, Some(name)))
                })
            }
            _ => None,
        }
    }
}

/// Returns `true` if a partition is back on its original replicas, in any order, or if the
/// reassignment completed before the cancellation arrived.
fn is_cancelled(number: i32, before: &ObservedTopic, now: &ObservedTopic) -> bool {
    let Some(cancelled) = before.reassignments.get(&number) else { return true };
    let replicas = now.target_replicas(number);
    let is_reverted = cancelled.removing.iter().all(|id| replicas.contains(id))
        && !cancelled.adding.iter().any(|id| replicas.contains(id));
    !now.reassignments.contains_key(&number)
        && (is_reverted || replicas == before.target_replicas(number))
}

declare_invariant! {
    /// A reassignment completes once its target replicas are in sync (KIP-455). A topic deletion
    /// completes once the topic's brokers are up and the topic is not being reassigned
    /// (`TopicDeletionManager`).
    ///
    /// Example bug: a new controller does not resume the operations that its predecessor started.
    OperationCompletion {
        id: AdminOperationCompletes,
        rule: "Reassignments and topic deletions complete within a time limit.",
        subscription: Ticks,
        exempt_during: [Faulted, LostMetadata],
    }
}

#[derive(Default)]
pub struct OperationCompletion {
    /// The timers reset when the controller epoch changes.
    controller_epoch: ControllerEpoch,
}

/// Takes the place of the partition number in the key of a topic deletion's timer.
const WHOLE_TOPIC: usize = usize::MAX;

impl Invariant for OperationCompletion {
    fn on_tick(&mut self, cx: &mut InvariantContext<'_>) {
        let state = cx.state;
        let kafka = &cx.state.kafka;
        // A new controller gets the full time limit.
        if self.controller_epoch != kafka.controller_epoch() {
            self.controller_epoch = kafka.controller_epoch();
            cx.timers().restart();
        }

        for (index, (name, topic)) in kafka.topics.iter().enumerate() {
            if !topic.exists {
                continue;
            }
            for number in topic.reassignments.keys() {
                let isr = kafka.isr(name, *number);
                let limit = time_limit(kafka);
                let applies = cx.stability.has_stable_controller(limit, state);
                let condition = (index, *number as usize);
                if topic.target_replicas(*number).iter().all(|id| isr.contains(id))
                    && cx.has_exceeded(condition, name, limit, applies)
                {
                    let partition = TopicPartition::new(name.clone(), *number);
                    cx.fail_in(
                        partition,
                        message!(
                            "reassignment-stuck",
                            "{name}-{number} is still being reassigned, although its new \
                             replicas have been in sync for {limit}"
                        ),
                    );
                }
            }

            if kafka.topics_to_be_deleted.contains(name) && topic.reassignments.is_empty() {
                let limit = time_limit(kafka);
                let applies = topic.assignment.values().flatten().all(|id| {
                    kafka.broker_by_id(*id).is_some_and(|key| is_controlled(key, limit, cx))
                });
                if cx.has_exceeded((index, WHOLE_TOPIC), name, limit, applies) {
                    cx.fail(message!(
                        "deletion-stuck",
                        "{name} has not been deleted, although its brokers have been healthy for \
                         {limit}"
                    ));
                }
            }
        }
    }
}

declare_invariant! {
    /// A broker deletes a replica that was reassigned to another broker (KIP-455), and stops
    /// listing a deleted topic in its metadata responses.
    ///
    /// Example bug: the old replicas of a reassigned partition are stopped but not deleted.
    ///
    /// In ZooKeeper mode, the controller sends the StopReplica and UpdateMetadata requests only
    /// once (KIP-550), so a broker is skipped if it re-registers or if the controller changes.
    BrokerCleanup {
        id: MovedReplicaRemoved,
        rule: "Brokers remove reassigned replicas and deleted topics within a time limit.",
        subscription: Kafka(
            ControlApplied(_)
                | MetadataUpdated(..)
                | TopicRemoved(_)
                | AssignmentChanged { .. }
                | TopicUnlisted(..)
                | ReplicaDeleted(_)
        ),
        exempt_during: [Faulted],
    }
}

#[derive(Default)]
pub struct BrokerCleanup {
    /// The epochs in the last control request that each broker applied.
    channels: SortedMap<BrokerKey, ControlEpochs>,
    /// The topics in each broker's metadata cache, with that broker's incarnation.
    listed: SortedMap<(BrokerKey, Arc<str>), u64>,
    leftovers: Vec<Leftover>,
    next_id: usize,
}

type ControlEpochs = (ControllerEpoch, Option<BrokerEpoch>);

fn control_epochs(broker: BrokerKey, kafka: &KafkaState) -> ControlEpochs {
    (kafka.controller_epoch(), kafka.broker(broker).broker_epoch)
}

/// A replica or topic metadata that a broker has yet to remove.
struct Leftover {
    /// The key of this leftover's timer.
    id: usize,
    broker: BrokerKey,
    topic: Arc<str>,
    /// The partition of the leftover replica, or `None` if the leftover is the topic's metadata.
    partition: Option<i32>,
    incarnation: u64,
    epochs: Option<ControlEpochs>,
    may_have_missed_request: bool,
}

impl BrokerCleanup {
    fn add(
        &mut self,
        broker: BrokerKey,
        topic: &Arc<str>,
        partition: Option<i32>,
        cx: &InvariantContext<'_>,
    ) {
        self.next_id += 1;
        self.leftovers.push(Leftover {
            id: self.next_id,
            broker,
            topic: topic.clone(),
            partition,
            incarnation: cx.state.kafka.broker(broker).incarnation,
            epochs: self.channels.get(&broker).copied(),
            may_have_missed_request: false,
        });
    }

    /// Removes a leftover. Returns `true` if it existed.
    fn remove(&mut self, broker: BrokerKey, topic: &str, partition: Option<i32>) -> bool {
        let before = self.leftovers.len();
        self.leftovers.retain(|leftover| {
            (leftover.broker, &*leftover.topic, leftover.partition) != (broker, topic, partition)
        });
        self.leftovers.len() < before
    }
}

impl Invariant for BrokerCleanup {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        let kafka = &cx.state.kafka;
        match change {
            StateChange::ControlApplied(request) => {
                self.channels.insert(request.by, (request.epoch, Some(request.broker_epoch)));
            }
            StateChange::MetadataUpdated(by, partitions) => {
                for of_topic in partitions.chunk_by(|first, other| first.0.topic == other.0.topic) {
                    let topic = &of_topic[0].0.topic;
                    // The first attempt of a retried request may arrive after the deletion.
                    if !kafka.topics_to_be_deleted.contains(topic) {
                        self.listed.insert((*by, topic.clone()), kafka.broker(*by).incarnation);
                    }
                }
            }
            StateChange::TopicRemoved(topic) => {
                self.leftovers.retain(|leftover| leftover.topic != *topic);
                let listed: Vec<_> = self.listed.extract_if(|key, _| key.1 == *topic).collect();
                for ((broker, _), incarnation) in listed {
                    if kafka.broker(broker).incarnation == incarnation {
                        self.add(broker, topic, None, cx);
                    }
                }
            }
            StateChange::AssignmentChanged { topic, was, now } => {
                for ((number, old), new) in was.iter().zip(now.values()) {
                    let removed = old.iter().filter(|id| !new.contains(id));
                    for broker in removed.filter_map(|id| kafka.broker_by_id(*id)) {
                        let replica = kafka.replica_on(kafka.broker(broker).node, topic, *number);
                        if replica.is_some_and(|replica| replica.role != ReplicaRole::None) {
                            self.add(broker, topic, Some(*number), cx);
                        }
                    }
                }
            }
            StateChange::TopicUnlisted(by, topic) => {
                self.listed.remove(&(*by, topic.clone()));
                cx.mark_evaluated_if(self.remove(*by, topic, None));
            }
            StateChange::ReplicaDeleted(at) => {
                let name = &kafka.partition(at.partition).name;
                cx.mark_evaluated_if(self.remove(at.broker, &name.topic, Some(name.partition)));
            }
            _ => {}
        }
    }

    fn on_tick(&mut self, cx: &mut InvariantContext<'_>) {
        let kafka = &cx.state.kafka;
        self.leftovers.retain_mut(|leftover| {
            let broker = kafka.broker(leftover.broker);
            let topic = &leftover.topic;
            let limit = time_limit(kafka);
            let is_notified = kafka.metadata_owner() == MetadataOwner::KRaft
                || leftover.epochs == Some(control_epochs(leftover.broker, kafka));
            let is_back = match leftover.partition {
                Some(number) => kafka.replicas(topic, number).contains(&broker.id),
                None => kafka.topic_exists(topic),
            };
            let has_restarted = broker.incarnation != leftover.incarnation;
            // A new process has a new metadata cache.
            if is_back || has_restarted && leftover.partition.is_none() {
                return false;
            }

            leftover.may_have_missed_request |= !is_notified || has_restarted;
            let who = &broker.name;
            if !cx.has_exceeded(
                (leftover.id, 0),
                who,
                limit,
                is_controlled(leftover.broker, limit, cx),
            ) {
                return true;
            }
            if cx.skips(who, &[(leftover.may_have_missed_request, ExemptionReason::MissedRequest)])
            {
                return false;
            }

            match leftover.partition {
                Some(number) => cx.fail(message!(
                    "moved-replica-kept",
                    "{who} still has {topic}-{number}, which was reassigned to other brokers"
                )),
                None => cx.fail(message!(
                    "deleted-topic-listed",
                    "{who} still lists the deleted topic {topic} in its metadata"
                )),
            }
            false
        });
    }
}

declare_invariant! {
    /// Topic configs take effect on all replicas without a restart, and remain in effect after a
    /// restart (`DynamicConfigManager`, `DynamicConfigPublisher`).
    ///
    /// Example bug: a broker does not re-register its watch on `/config/changes` in a new session.
    ///
    /// In ZooKeeper mode, replicas learn of a config change through a change notification. The
    /// broker that handles the change may fail before it writes that notification.
    ConfigPropagation {
        id: TopicConfigTakesEffect,
        rule: "A topic config takes effect on all replicas within a time limit.",
        subscription: Kafka(LogConfigured(..) | ConfigAnnounced),
        exempt_during: [Faulted],
    }
}

#[derive(Default)]
pub struct ConfigPropagation {
    in_effect: SortedMap<(PartitionKey, BrokerKey), Arc<TopicConfig>>,
    /// The logs that have not applied their topic's config. Reset to `None` after a change.
    outdated: Option<Vec<(PartitionKey, BrokerKey)>>,
}

/// The config that a partition's brokers have been notified of, unless its topic is being deleted.
fn announced_config(
    partition: PartitionKey,
    kafka: &KafkaState,
) -> Option<&SortedMap<String, String>> {
    let name = &kafka.partition(partition).name.topic;
    let topic = kafka.topics.get(name).filter(|topic| topic.is_config_announced)?;
    if kafka.topics_to_be_deleted.contains(name) { None } else { topic.config.as_ref() }
}

impl Invariant for ConfigPropagation {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        match change {
            StateChange::LogConfigured(at, config) => {
                self.in_effect.insert((at.partition, at.broker), config.clone());
            }
            StateChange::ConfigAnnounced => cx.timers().restart(),
            _ => return,
        }
        self.outdated = None;
    }

    fn on_tick(&mut self, cx: &mut InvariantContext<'_>) {
        let kafka = &cx.state.kafka;
        let outdated = self.outdated.get_or_insert_with(|| {
            let mut outdated = Vec::new();
            for (&(partition, broker), config) in &self.in_effect {
                let Some(overrides) = announced_config(partition, kafka) else { continue };
                if overrides.is_empty() {
                    continue;
                }
                cx.mark_evaluated();
                if config.with_overrides(overrides).is_ok_and(|expected| expected != **config) {
                    outdated.push((partition, broker));
                }
            }
            outdated
        });

        for &(key, broker) in outdated.iter() {
            if announced_config(key, kafka).is_none() {
                continue;
            }

            let partition = kafka.partition(key);
            let limit = time_limit(kafka);
            let applies = is_controlled(broker, limit, cx);
            let condition = (key.index(), broker.index());
            if partition.assigned_replicas.contains(&kafka.broker(broker).id)
                && partition
                    .replica(broker)
                    .is_some_and(|replica| replica.role != ReplicaRole::None)
                && cx.has_exceeded(condition, &partition.name, limit, applies)
            {
                let who = &kafka.broker(broker).name;
                let name = &partition.name;
                cx.fail(message!(
                    "stale-config",
                    "{who} has used a stale config for {name} for {limit}"
                ));
            }
        }
    }
}

declare_invariant! {
    /// Once the controller has responded to a controlled shutdown request, the broker leads no
    /// partition that another in-sync replica could have taken over ("Graceful shutdown" in the
    /// Kafka documentation).
    ///
    /// Otherwise a rolling restart causes client outages. Example bug: the controller skips one of
    /// the broker's partitions.
    LeadershipHandover {
        id: ControlledShutdownHandsOver,
        rule: "A controlled shutdown transfers leadership to in-sync replicas.",
        subscription: Kafka(ShutdownBegan(_) | ShutdownAnswered(_)),
    }
}

#[derive(Default)]
pub struct LeadershipHandover {
    possible: Vec<Handover>,
}

/// A leader election that was possible when a shutdown started.
struct Handover {
    /// An index into `KafkaState::partitions`.
    partition: usize,
    state: ZkState,
    from: BrokerKey,
    to: BrokerKey,
    epochs: ControlEpochs,
}

/// The time within which a stable controller learns of a stable broker's registration.
const REGISTRATION_TIME: Duration = Duration::from_secs(5);

fn can_take_over(key: BrokerKey, cx: &InvariantContext<'_>) -> bool {
    let broker = cx.state.kafka.broker(key);
    !broker.is_stopping
        && broker.registered_at + REGISTRATION_TIME < cx.state.now
        && is_controlled(key, REGISTRATION_TIME, cx)
}

impl Invariant for LeadershipHandover {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        let kafka = &cx.state.kafka;
        match *change {
            StateChange::ShutdownBegan(from) => {
                self.possible.retain(|handover| handover.from != from && handover.to != from);
                for (partition, observed) in kafka.active_partitions() {
                    if observed.confirmed_leader == Some(from)
                        && !has_stale_controller(kafka)
                        && let Some(to) =
                            observed.isr.iter().copied().find(|key| can_take_over(*key, cx))
                        && let Some(state) = observed.state.clone()
                    {
                        let epochs = control_epochs(to, kafka);
                        self.possible.push(Handover { partition, state, from, to, epochs });
                    }
                }
            }
            StateChange::ShutdownAnswered(from) => {
                for handover in self.possible.iter().filter(|handover| handover.from == from) {
                    cx.mark_evaluated();
                    let partition = &kafka.partitions[handover.partition];
                    let successor = kafka.broker(handover.to);
                    let name = &partition.name;
                    // Any write to the partition's state replaces the `Arc`.
                    if partition
                        .state
                        .as_ref()
                        .is_some_and(|state| Arc::ptr_eq(state, &handover.state))
                        && control_epochs(handover.to, kafka) == handover.epochs
                        && kafka.is_registered(successor.node)
                        && !kafka.topics_to_be_deleted.contains(&name.topic)
                    {
                        let who = &kafka.broker(from).name;
                        let other = &successor.name;
                        cx.fail(message!(
                            "shutdown-without-handover",
                            "{who} shuts down as the leader of {name}, although {other} \
                                 is in sync"
                        ));
                    }
                }
            }
            _ => {}
        }
    }
}
