//! The decisions of the controller: there is only one at a time, it has the highest epoch, and its
//! replica assignments are correct.
use std::sync::Arc;

use broker::event::Reassignment;
use history::kafka::{
    Assignment, BrokerKey, ControlRequest, ControllerChange, DiskDamage, KafkaState, ObservedTopic,
    PartitionKey, RackedBroker, ReplicaKey, StateChange,
};
use history::{History, MetadataOwner};
use kafka_wire::id::{BrokerId, ControllerEpoch, TopicPartition};
use kraft::controller::BrokerIds;
use locales::{Message, Phrase, message, phrase};
use machine::{Duration, SortedMap, SortedSet};

use crate::anomaly::Anomaly;
use crate::check::{Check, CheckContext, declare_check};

declare_check! {
    /// All requests of one controller epoch come from the same broker, and brokers only accept
    /// requests from that broker.
    ///
    /// Two controllers with the same epoch cannot be distinguished and send contradicting requests.
    /// To break it: let a new controller reuse the epoch of the previous one. `epoch-fencing`
    /// checks that no broker accepts an older epoch than before.
    OneControllerPerEpoch {
        name: "one-controller-per-epoch",
        rule: "Two controllers never share an epoch.",
        subscription: Kafka(ControlSent { .. } | ControlApplied(_)),
    }
}

#[derive(Default)]
pub struct OneControllerPerEpoch {
    senders: SortedMap<ControllerEpoch, BrokerKey>,
}

impl Check for OneControllerPerEpoch {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let broker = |key: BrokerKey| cx.state.kafka.broker(key);
        match change {
            StateChange::ControlSent { by, epoch, api, .. } => {
                cx.mark_evaluated();
                let first = *self.senders.entry(*epoch).or_insert(*by);
                if first != *by {
                    let who = &broker(*by).name;
                    let first = &broker(first).name;
                    cx.fail(message!(
                        "two-controllers",
                        "{who} sends {api} as controller of epoch {epoch}, as {first} did \
                             before"
                    ));
                }
            }
            StateChange::ControlApplied(ControlRequest { by, from, epoch, api, .. }) => {
                let sender = self.senders.get(epoch).map_or(BrokerId::NONE, |key| broker(*key).id);
                if sender != *from && sender.is_some() {
                    let who = &broker(*by).name;
                    cx.fail(message!(
                        "wrong-controller-obeyed",
                        "{who} accepts {api} from controller {from} in epoch {epoch}, which \
                             belongs to broker {sender}"
                    ));
                }
            }
            _ => {}
        }
    }
}

declare_check! {
    /// A new controller increments `/controller_epoch` in the transaction that creates
    /// `/controller`, and no write of an older controller succeeds.
    ///
    /// A controller that was paused while it was replaced still has pending writes when it resumes.
    /// Only the epoch check rejects them (KAFKA-6082). To break it: write without checking the
    /// epoch.
    ///
    /// It must also resign, at the latest when it has been connected to ZooKeeper for a failover.
    ControllerEpochs {
        name: "newest-controller-decides",
        rule: "Each new controller gets a new epoch, and only the newest one decides.",
        subscription: Kafka(PartitionStateChanged { .. } | ControllerChanged(_)),
        suspended_by: [Disturbed, LostMetadata],
    }
}

#[derive(Default)]
pub struct ControllerEpochs;

impl Check for ControllerEpochs {
    fn on_tick(&mut self, cx: &mut CheckContext<'_>) {
        let state = cx.state;
        let kafka = &cx.state.kafka;
        for (index, broker) in kafka.brokers.iter().enumerate() {
            let replaced = broker.controller_epoch.filter(|it| *it < kafka.controller_epoch());
            let Some(epoch) = replaced else { continue };
            if broker.zk_connected_at.is_none() {
                continue;
            }
            let who = &broker.name;
            let limit = kafka.limits.max_failover_time();
            let stable = cx.stability.stable_for(broker.node, state).is_some_and(|it| it > limit);
            if cx.has_exceeded((index, 0), who, limit, stable) {
                cx.fail(message!(
                    "stale-controller-acts",
                    "{who} was replaced, but still acts as controller of epoch {epoch}"
                ));
            }
        }
    }

    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        cx.mark_evaluated_if(matches!(change, StateChange::ControllerChanged(_)));
        match change {
            StateChange::ControllerChanged(ControllerChange { elected, epoch }) => match epoch {
                // The operator raises it in a rollback.
                Some((Some(was), now))
                    if was < now && elected.is_none() && cx.state.kafka.migration.is_some() => {}
                Some((Some(was), now)) if *now != ControllerEpoch(was.0.saturating_add(1)) => {
                    cx.fail(message!(
                        "controller-epoch-jump",
                        "/controller_epoch goes from {was} to {now}"
                    ));
                }
                Some((Some(_), now)) if elected.is_none() => {
                    cx.fail(message!(
                        "controller-epoch-without-controller",
                        "/controller_epoch goes to {now} without a new /controller"
                    ));
                }
                Some(_) => {}
                None => cx.fail(elected.map(|id| {
                    message!(
                        "controller-without-epoch",
                        "broker {id} creates /controller without incrementing \
                             /controller_epoch"
                    )
                })),
            },
            StateChange::PartitionStateChanged { partition, was, now } => {
                let elects = was.as_ref().is_none_or(|was| was.leader_epoch < now.leader_epoch);
                let kafka = &cx.state.kafka;
                let epoch = now.controller_epoch;
                let newest = kafka.controller_epoch();
                // A new KRaft leader also commits what its predecessor has left uncommitted.
                if elects && epoch < newest && kafka.metadata_owner() == MetadataOwner::ZooKeeper {
                    let name = &kafka.partition(*partition).name;
                    cx.fail(message!(
                        "stale-controller-writes",
                        "a controller of epoch {epoch} changes {name} in epoch {newest}"
                    ));
                }
            }
            _ => {}
        }
    }
}

declare_check! {
    /// The replicas of a new topic are on different brokers and assigned by Kafka's algorithm:
    /// round robin from a random broker, with a shift for the second replicas, and across racks.
    ///
    /// A broker with more replicas than others becomes a bottleneck, and its loss affects more
    /// partitions. To break it: start every partition at the same broker.
    ///
    /// Explicit assignments are not checked. All brokers that were registered within the last half
    /// minute are considered, because the assignment may be based on a slightly older list.
    ReplicaDistribution {
        name: "replica-placement",
        rule: "The replicas of a new topic are distributed evenly over the brokers.",
        subscription: Kafka(AssignmentChanged { .. }),
    }
}

#[derive(Default)]
pub struct ReplicaDistribution;

/// The maximum age of the broker list on which an assignment is based.
const METADATA_AGE_MAX: Duration = Duration::from_secs(30);

impl Check for ReplicaDistribution {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        if let StateChange::AssignmentChanged { topic, was, now } = change {
            cx.mark_evaluated();
            cx.fail(wrong_assignment(topic, was, now, cx.state));
        }
    }
}

fn wrong_assignment(
    topic: &Arc<str>,
    was: &Assignment,
    now: &Assignment,
    state: &History,
) -> Option<Message> {
    for (number, replicas) in now {
        let distinct: SortedSet<&BrokerId> = replicas.iter().collect();
        if replicas.is_empty() || distinct.len() != replicas.len() {
            return Some(message!(
                "invalid-assignment",
                "{topic}-{number} is assigned to {replicas}",
                replicas = format!("{replicas:?}")
            ));
        }
    }
    if !was.is_empty() || state.kafka.manually_assigned_topics.contains(topic) {
        return None;
    }
    if state.kafka.metadata_owner() == MetadataOwner::KRaft {
        return uneven_stripes(topic, now, &state.kafka);
    }
    let history = &state.kafka.registration_history;
    let is_old = |since| state.now.duration_since(since) > METADATA_AGE_MAX;
    let recent = history.iter().rposition(|(since, _)| is_old(*since)).unwrap_or(0);
    let round_robin = history[recent..].iter().any(|(_, brokers)| is_round_robin(brokers, now));
    (!round_robin).then(|| {
        message!(
            "assignment-not-round-robin",
            "{topic} is assigned to {replicas}",
            replicas = format!("{:?}", now.values().collect::<Vec<_>>())
        )
    })
}

/// KRaft shuffles the brokers after each round (`StripedReplicaPlacer`), so only the result can be
/// judged: a partition is in as many racks as possible, and without racks, no broker is the
/// preferred leader of more than its share.
fn uneven_stripes(topic: &str, assignment: &Assignment, kafka: &KafkaState) -> Option<Message> {
    let rack = |id: &BrokerId| kafka.metadata.brokers.get(id).map(|broker| &broker.rack);
    let racks = |ids: &[BrokerId]| ids.iter().map(rack).collect::<SortedSet<_>>().len();
    let active: SortedSet<_> = assignment.keys().flat_map(|it| kafka.isr(topic, *it)).collect();
    let has_racks = kafka.metadata.brokers.values().any(|broker| broker.rack.is_some());
    let share = assignment.len().div_ceil(active.len().max(1));
    let leads = |id: &BrokerId| assignment.values().filter(|replicas| replicas[0] == *id).count();
    let is_uneven = assignment.values().any(|ids| racks(ids) < racks(&active).min(ids.len()))
        || !has_racks && active.iter().any(|id| leads(id) > share);
    is_uneven.then(|| {
        message!(
            "uneven-assignment",
            "{topic} has the uneven assignment {replicas}",
            replicas = format!("{:?}", Vec::from_iter(assignment.values()))
        )
    })
}

/// Whether any start index and shift result in this assignment (`AdminUtils`). If all brokers have
/// a rack, the brokers are in the order in which the racks take turns, and no rack gets a second
/// replica of a partition before every rack has one (KIP-36).
fn is_round_robin(brokers: &[RackedBroker], assignment: &Assignment) -> bool {
    let has_racks = brokers.iter().all(|(_, rack)| rack.is_some());
    let mut by_rack: SortedMap<Option<&str>, Vec<BrokerId>> = SortedMap::new();
    for (id, rack) in brokers {
        let rack = if has_racks { rack.as_deref() } else { None };
        by_rack.entry(rack).or_default().push(*id);
    }
    let turn =
        |turn: usize| by_rack.iter().filter_map(move |(rack, ids)| Some((*ids.get(turn)?, *rack)));
    let in_turn: Vec<_> = (0..brokers.len()).flat_map(turn).collect();
    let n = in_turn.len();
    let is_from = |start: usize, shift: usize| {
        assignment.values().enumerate().all(|(partition, replicas)| {
            let first = (partition + start) % n;
            let shift = shift + partition / n;
            let followers = (0..n.saturating_sub(1) * by_rack.len())
                .map(|step| in_turn[(first + 1 + (shift * by_rack.len() + step) % (n - 1)) % n]);
            let mut expected = Vec::new();
            let mut used_racks = SortedSet::new();
            for (id, rack) in [in_turn[first]].into_iter().chain(followers) {
                let is_rack_free = !used_racks.contains(&rack) || used_racks.len() == by_rack.len();
                if is_rack_free && !expected.contains(&id) && expected.len() < replicas.len() {
                    used_racks.insert(rack);
                    expected.push(id);
                }
            }
            expected == *replicas
        })
    };
    (0..n).any(|start| (0..n).any(|shift| is_from(start, shift)))
}

declare_check! {
    /// The number of partitions of a topic never decreases, and existing partitions keep their
    /// replicas unless they are reassigned. Then they get the requested ones, in that order.
    ///
    /// Keys are mapped to partitions by number, and existing records are not moved. To break it:
    /// replace the whole assignment when partitions are added.
    PartitionGrowth {
        name: "partitions-keep-replicas",
        rule: "Topics never lose partitions, and partitions keep their replicas.",
        subscription: Kafka(AssignmentChanged { .. } | ReassignmentStarted { .. }),
    }
}

#[derive(Default)]
pub struct PartitionGrowth {
    /// The targets of all reassignments so far.
    targets: SortedMap<TopicPartition, Vec<Arc<[BrokerId]>>>,
}

impl Check for PartitionGrowth {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        if let StateChange::ReassignmentStarted { at, target, .. } = change {
            let name = cx.state.kafka.partition(*at).name.clone();
            self.targets.entry(name).or_default().push(target.clone());
        }
        let StateChange::AssignmentChanged { topic, was, now } = change else { return };
        cx.mark_evaluated_if(!was.is_empty());
        let before = was.len();
        let after = now.len();
        let anomaly = || Anomaly::AssignmentReplaced {
            topic: topic.clone(),
            was: was.clone(),
            now: now.clone(),
        };
        if after < before {
            cx.fail_with(
                anomaly(),
                message!(
                    "partition-count-changed",
                    "{topic} had {before} partitions and now has {after}"
                ),
            );
        }
        let mut existing =
            was.iter().filter_map(|(number, old)| Some((number, old, now.get(number)?)));
        let is_wanted = |number: i32, replicas: &[BrokerId]| {
            let targets = self.targets.get(&TopicPartition::new(topic.clone(), number));
            targets.into_iter().flatten().any(|target| replicas.starts_with(target))
        };
        if let Some((number, old, new)) =
            existing.find(|(number, old, new)| old != new && !is_wanted(**number, new))
        {
            let [old, new] = [old, new].map(|ids| BrokerIds(ids));
            cx.fail_with(
                anomaly(),
                message!("assignment-changed", "{topic}-{number} moves from {old} to {new}"),
            );
        }
    }
}

declare_check! {
    /// Otherwise consumers of a new topic with the same name would receive old records. To break
    /// it: ignore a broker that was down while the topic was deleted.
    ///
    /// On KRaft nobody waits for the brokers. Each must have deleted its replicas when it has been
    /// healthy for a failover and one request timeout.
    TopicDeletion {
        name: "topic-stays-deleted",
        rule: "A deleted topic leaves nothing behind and does not come back.",
        subscription: Kafka(ReplicaOpened(..) | RoleChanged(..) | TopicDeletionCompleted(_)),
        suspended_by: [Disturbed, LostMetadata],
    }
}

#[derive(Default)]
pub struct TopicDeletion;

impl Check for TopicDeletion {
    fn finish(&mut self, cx: &mut CheckContext<'_>) {
        cx.mark_evaluated_if(cx.state.kafka.topics.values().any(|topic| topic.deletions > 0));
    }

    fn on_tick(&mut self, cx: &mut CheckContext<'_>) {
        let state = cx.state;
        let kafka = &cx.state.kafka;
        let limit = kafka.limits.max_failover_time() + kafka.limits.socket_timeout;
        for (broker, partition) in kafka.retired_replicas.keys() {
            let condition = (broker.index(), partition.index());
            let name = &kafka.partition(*partition).name;
            let applies = cx.stability.broker_stable_for(*broker, state) >= Some(limit);
            if cx.has_exceeded(condition, name, limit, applies) {
                let who = &kafka.broker(*broker).name;
                let anomaly =
                    Anomaly::DeletedTopicStays(kafka.broker(*broker).node, name.topic.clone());
                cx.fail_with(
                    anomaly,
                    message!("deleted-replica-kept", "{who} still has {name}, which was deleted"),
                );
            }
        }
    }

    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        let kafka = &cx.state.kafka;
        match change {
            _ if kafka.metadata_owner() == MetadataOwner::KRaft => {}
            StateChange::TopicDeletionCompleted(topic) => cx.fail(leftovers(topic, kafka)),
            StateChange::RoleChanged(at, role) if !role.topic_exists => {
                cx.fail(reappears(
                    *at,
                    phrase!("verb-becomes-replica", "becomes a replica of"),
                    kafka,
                ));
            }
            StateChange::ReplicaOpened(at, opened)
                if opened.disk_damage == DiskDamage::Undamaged
                    && was_assigned(
                        &kafka.partition(at.partition).name,
                        kafka.broker(at.broker).id,
                        kafka,
                    ) =>
            {
                let name = kafka.partition(at.partition).name.topic.clone();
                let anomaly = Anomaly::DeletedTopicStays(kafka.broker(at.broker).node, name);
                if let Some(message) = reappears(*at, phrase!("verb-still-has", "still has"), kafka)
                {
                    cx.fail_with(anomaly, message);
                }
            }
            _ => {}
        }
    }
}

fn deleted_topic<'a>(topic: &str, kafka: &'a KafkaState) -> Option<&'a ObservedTopic> {
    kafka.topics.get(topic).filter(|topic| topic.deletions > 0 && !topic.exists)
}

/// A deletion does not reach a broker that has missed an earlier move of its replica (KIP-550).
fn was_assigned(name: &TopicPartition, broker: BrokerId, kafka: &KafkaState) -> bool {
    let replicas =
        kafka.topics.get(&name.topic).map(|it| it.deleted_assignment.get(&name.partition));
    replicas.flatten().is_some_and(|replicas| replicas.contains(&broker))
}

fn leftovers(topic: &Arc<str>, kafka: &KafkaState) -> Option<Message> {
    if deleted_topic(topic, kafka)?.config.is_some() {
        return Some(message!(
            "deleted-config-kept",
            "{topic} is deleted, but /config/topics/{topic} still exists"
        ));
    }
    let partitions = kafka.partitions.iter().filter(|one| one.name.topic == *topic);
    let mut replicas = partitions.flat_map(|one| {
        let existing = kafka.brokers.iter().zip(&one.replicas).filter(|(_, it)| it.exists);
        existing.filter(|(broker, _)| was_assigned(&one.name, broker.id, kafka))
    });
    let name = &replicas.next()?.0.name;
    Some(message!(
        "deleted-topic-has-replica",
        "{topic} is deleted, but {name} still has a replica"
    ))
}

fn reappears(at: ReplicaKey, what: Phrase, kafka: &KafkaState) -> Option<Message> {
    let name = &kafka.partition(at.partition).name;
    deleted_topic(&name.topic, kafka)?;
    let who = &kafka.broker(at.broker).name;
    let deleting = kafka.topics_to_be_deleted.contains(&name.topic);
    (!deleting)
        .then(|| message!("deleted-topic-reappears", "{who} {@what} {name}, which was deleted"))
}

declare_check! {
    /// Otherwise moving a partition leaves fewer copies of its records, or none. To break it: do
    /// not wait for the ISR.
    ReassignmentOrder {
        name: "reassignment-keeps-old-replicas",
        rule: "A reassignment keeps the old replicas until the new ones are in sync.",
        subscription: Kafka(
            ReassignmentStarted { .. }
                | PartitionStateChanged { .. }
                | AssignmentChanged { .. }
                | TopicRemoved(_)
        ),
    }
}

#[derive(Default)]
pub struct ReassignmentOrder {
    /// Reassignments with those new replicas that have not been in the ISR yet.
    waiting: SortedMap<PartitionKey, Reassignment>,
}

impl Check for ReassignmentOrder {
    fn on_change(&mut self, change: &StateChange, cx: &mut CheckContext<'_>) {
        if let StateChange::ReassignmentStarted { at, change, .. } = change {
            self.waiting.insert(*at, Reassignment::clone(change));
        }
        if let StateChange::TopicRemoved(topic) = change {
            self.waiting.retain(|key, _| cx.state.kafka.partition(*key).name.topic != *topic);
        }
        // One batch of metadata records may add a replica to the ISR, and remove it again.
        for change in &cx.state.kafka.changes {
            if let StateChange::PartitionStateChanged { partition, now, .. } = change
                && let Some(waiting) = self.waiting.get_mut(partition)
            {
                waiting.adding.retain(|id| !now.isr.contains(id));
            }
        }
        self.waiting.retain(|key, Reassignment { adding, removing }| {
            let partition = cx.state.kafka.partition(*key);
            let Some(state) = &partition.state else { return false };
            adding.retain(|id| !state.isr.contains(id));
            // It may not be stored yet, or be replaced by one that is complete at once.
            let Some(new) = adding.iter().find(|id| partition.assigned_replicas.contains(id))
            else {
                return !adding.is_empty();
            };
            cx.mark_evaluated_if(!removing.is_empty());
            let removed = removing.iter().find(|id| !partition.assigned_replicas.contains(id));
            cx.fail(removed.map(|old| {
                message!(
                    "reassigned-too-early",
                    "{partition} is removed from broker {old} before broker {new} is in sync",
                    partition = partition.name
                )
            }));
            removed.is_none()
        });
    }
}
