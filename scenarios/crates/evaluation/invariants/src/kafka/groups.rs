//! Guarantees to consumer groups, and invariants for `__consumer_offsets`. The replication and
//! storage invariants apply to that topic as they do to any other.

use std::sync::Arc;

use broker::event::GroupEvent;
use history::kafka::{
    BrokerKey, ClientKey, ObservedPartition, PartitionKey, ReplicaRole, StateChange,
};
use kafka_wire::id::{Offset, TopicPartition};
use locales::{Message, message};
use machine::{Duration, Instant, SortedMap, SortedSet};
use report::run::Symptom;

use crate::detection::{Detection, Subject};
use crate::exemption_reason::ExemptionReason;
use crate::invariant::{Invariant, InvariantContext, declare_invariant};

/// Returns the `__consumer_offsets` partition that stores a group, unless an operator has deleted
/// the topic or made it subject to retention.
pub fn durable_partition<'a>(
    group: &str,
    cx: &InvariantContext<'a>,
) -> Option<&'a ObservedPartition> {
    let kafka = &cx.state.kafka;
    let partition = kafka.offsets_partition(group)?;
    if kafka.are_offsets_durable() { Some(partition) } else { None }
}

declare_invariant! {
    /// The coordinator has all acknowledged offset commits, both when it loads a group and when it
    /// responds to OffsetFetch. In each generation, a partition is assigned to one member. A static
    /// member keeps its partitions across a restart (KIP-345).
    ///
    /// Otherwise records are processed twice. Example bugs: the coordinator loads the first commit
    /// instead of the last; the members' partition ranges overlap.
    GroupProgress {
        id: GroupCommitsAndOwners,
        rule: "A group keeps its committed offsets, and each partition has one owner per \
             generation.",
        subscription: Kafka(
            GroupChanged { .. } | GroupsLoaded { .. } | Assigned { .. } | Revoked { .. }
        ),
        exemptions: [CorruptDisk, LostRecords],
        exempt_during: [OffsetsNotDurable, LostMetadata],
    }
}

#[derive(Default)]
pub struct GroupProgress {
    /// Committed offset bounds, keyed by group and partition.
    commits: SortedMap<(Arc<str>, TopicPartition), CommitBounds>,
    /// The owner of each partition, and the start time of its process.
    owners: SortedMap<OwnershipKey, (ClientKey, Instant)>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct OwnershipKey {
    group: Arc<str>,
    generation: i32,
    partition: PartitionKey,
}

/// The bounds on a committed offset. A group may commit a lower offset than before, and that commit
/// may survive even if it is never acknowledged.
#[derive(Default)]
struct CommitBounds {
    last_accepted: Offset,
    /// The lowest committed offset that a new coordinator may legitimately have.
    lowest: Option<Offset>,
}

impl Invariant for GroupProgress {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        let kafka = &cx.state.kafka;
        match change {
            StateChange::GroupChanged { by, group, event } => {
                let partition = kafka.offsets_partition(group);
                let is_current =
                    partition.is_some_and(|partition| partition.confirmed_leader == Some(*by));
                self.apply(group, event, is_current);

                if let GroupEvent::OffsetFetched(name, found) = &**event
                    && let Some(bounds) = self.commits.get(&(group.clone(), name.clone()))
                    && let Some(lowest) = bounds.lowest
                    && is_current
                    && *found < lowest
                    && durable_partition(group, cx).is_some()
                {
                    let who = &kafka.broker(*by).name;
                    cx.fail(message!(
                        "stale-offset-returned",
                        "group {group} has committed {name}:{lowest}, but {who} returns \
                         {found}"
                    ));
                }
            }
            StateChange::GroupsLoaded { at, groups } => {
                let loaded = kafka.partition(at.partition);
                for ((group, name), bounds) in &self.commits {
                    let found = groups
                        .iter()
                        .filter(|state| state.id == *group)
                        .flat_map(|state| &state.offsets)
                        .find(|(stored, _)| stored == name)
                        .map(|(_, offset)| *offset);
                    if let Some(lowest) = bounds.lowest
                        && found < bounds.lowest
                        && loaded.confirmed_leader == Some(at.broker)
                        && durable_partition(group, cx)
                            .is_some_and(|stored| stored.name == loaded.name)
                    {
                        let who = &kafka.broker(at.broker).name;
                        let found =
                            found.map_or(message!("no-offset", "no offset"), Message::verbatim);
                        let message = message!(
                            "stale-offset-loaded",
                            "group {group} has committed {name}:{lowest}, but {who} loads \
                             {@found}"
                        );
                        cx.report(Detection::new(message).about(Subject::group(group, kafka)));
                    }
                }
            }
            StateChange::Revoked { client, partitions } => {
                self.owners.retain(|key, (owner, _)| {
                    owner != client || !partitions.contains(&key.partition)
                });
            }
            StateChange::Assigned { client, group, generation, partitions }
                if durable_partition(group, cx).is_some() =>
            {
                let member = kafka.client(*client);
                cx.mark_evaluated();
                let one = &member.name;

                for (key, (owner, started_at)) in &self.owners {
                    if key.group != *group || key.generation != *generation {
                        continue;
                    }
                    let partition = &key.partition;
                    let other = &kafka.client(*owner).name;
                    let name = &kafka.partition(*partition).name;
                    // After data loss, a coordinator reuses generation numbers.
                    let stored =
                        Subject::group(group, kafka).and_then(|subject| subject.partition());
                    let since = *started_at;
                    let state = stored.map(|partition| Subject::Log { partition, since });
                    match (owner == client, partitions.contains(partition)) {
                        // A new instance of a static member takes over without a rebalance.
                        (false, true) if member.shares_instance_id(kafka.client(*owner)) => {}
                        (false, true) => {
                            let message = message!(
                                "assigned-twice",
                                "{one} and {other} are both assigned {name} in generation \
                                 {generation} of {group}"
                            );
                            cx.report(Detection::new(message).about(state));
                        }
                        // A restarted process is a new member. It receives the group's previous
                        // assignment epoch until `group.consumer.assignment.interval.ms` has
                        // elapsed.
                        (true, false)
                            if (member.config.has_consumer_protocol || !member.is_static())
                                && *started_at != member.started_at => {}
                        (true, false) => {
                            let message = message!(
                                "assignment-dropped",
                                "{name} is revoked from {one} and not reassigned in \
                                 generation {generation} of {group}"
                            );
                            cx.report(Detection::new(message).about(state));
                        }
                        _ => {}
                    }
                }

                for &partition in partitions {
                    let key =
                        OwnershipKey { group: group.clone(), generation: *generation, partition };
                    self.owners.insert(key, (*client, member.started_at));
                }
            }
            _ => {}
        }
    }
}

impl GroupProgress {
    /// Updates the commit bounds. A late acknowledgement from a replaced coordinator is ignored,
    /// because it says nothing about the latest commit.
    fn apply(&mut self, group: &Arc<str>, event: &GroupEvent, is_current: bool) {
        match event {
            GroupEvent::CommitAccepted { offsets, .. } => {
                for (name, offset) in offsets.iter() {
                    let bounds = self.commits.entry((group.clone(), name.clone())).or_default();
                    bounds.last_accepted = *offset;
                    // `None` stays `None`: an unacknowledged commit can only lower the bound.
                    bounds.lowest = bounds.lowest.min(Some(*offset));
                }
            }
            GroupEvent::OffsetCommitted(name, offset)
            | GroupEvent::CommitAcknowledged(name, offset)
                if is_current =>
            {
                if let Some(bounds) = self.commits.get_mut(&(group.clone(), name.clone())) {
                    bounds.lowest = Some(bounds.last_accepted.min(*offset));
                }
            }
            GroupEvent::OffsetsRemoved { partitions, .. } => {
                self.commits.retain(|(id, name), _| id != group || !partitions.contains(name));
            }
            GroupEvent::Removed => self.owners.retain(|key, _| key.group != *group),
            _ => {}
        }
    }
}

declare_invariant! {
    /// A group's generation only increases, and a member of an older generation cannot commit
    /// offsets.
    ///
    /// Otherwise a member that was paused could overwrite its successor's offsets. Example bugs:
    /// the coordinator ignores the generation in a commit; the generation is lost when the
    /// coordinator changes.
    ///
    /// Only persisted generations count, because a new coordinator reuses a generation that its
    /// predecessor started but did not persist.
    GenerationFencing {
        id: GroupGenerations,
        rule: "Group generations increase, and members of older generations cannot commit.",
        subscription: Kafka(GroupChanged { .. }),
        exemptions: [CorruptDisk, LostRecords],
        exempt_during: [OffsetsNotDurable, LostMetadata],
    }
}

#[derive(Default)]
pub struct GenerationFencing {
    stored: SortedMap<Arc<str>, i32>,
}

impl Invariant for GenerationFencing {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        let StateChange::GroupChanged { by, group, event } = change else { return };
        let kafka = &cx.state.kafka;
        let who = &kafka.broker(*by).name;
        let stored = self.stored.entry(group.clone()).or_default();
        let is_current = durable_partition(group, cx)
            .is_some_and(|partition| partition.confirmed_leader == Some(*by));
        cx.mark_evaluated_if(is_current && *stored > 0);

        match **event {
            GroupEvent::Removed => *stored = 0,
            _ if !is_current => {}
            GroupEvent::Stable { generation } => *stored = generation,
            GroupEvent::GenerationStarted { generation, .. } if generation <= *stored => {
                cx.fail(message!(
                    "generation-reused",
                    "{who} starts generation {generation} of {group} after generation {stored}"
                ));
            }
            GroupEvent::CommitAccepted { generation, .. } if (0..*stored).contains(&generation) => {
                cx.fail(message!(
                    "stale-commit-accepted",
                    "{who} accepts an offset commit from generation {generation}, although group \
                     {group} is in generation {stored}"
                ));
            }
            _ => {}
        }
    }
}

declare_invariant! {
    /// A broker coordinates a group only while it considers itself the leader of the group's
    /// `__consumer_offsets` partition.
    ///
    /// Two coordinators would split the group. Example bug: a broker keeps its groups loaded after
    /// it becomes a follower.
    CoordinatorLeads {
        id: OneGroupCoordinator,
        rule: "Only the leader of a group's offsets partition acts as its coordinator.",
        subscription: Kafka(GroupChanged { .. } | RoleChanged(..) | ControlApplied(_)),
    }
}

#[derive(Default)]
pub struct CoordinatorLeads {
    /// When a replica last changed its role or a broker last applied a control request. At that
    /// instant, the group coordinator may not have been notified yet.
    roles_changed_at: Instant,
}

impl Invariant for CoordinatorLeads {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        let kafka = &cx.state.kafka;
        let now = cx.state.now;
        match change {
            StateChange::RoleChanged(..) | StateChange::ControlApplied(_) => {
                self.roles_changed_at = now
            }
            // A commit that the broker stored as leader may be acknowledged after it loses
            // leadership.
            StateChange::GroupChanged { event, .. }
                if matches!(**event, GroupEvent::CommitAcknowledged(..)) => {}
            StateChange::GroupChanged { by, group, .. } if now > self.roles_changed_at => {
                let Some(partition) = kafka.offsets_partition(group) else { return };
                cx.mark_evaluated();
                if partition.replica(*by).is_none_or(|replica| replica.role != ReplicaRole::Leading)
                {
                    let who = &kafka.broker(*by).name;
                    let name = &partition.name;
                    cx.fail(message!(
                        "coordinator-not-leader",
                        "{who} coordinates group {group} but does not lead {name}"
                    ));
                }
            }
            _ => {}
        }
    }
}

declare_invariant! {
    /// A group's offsets are retained while the group has members, and for
    /// `offsets.retention.minutes` after the last member leaves (KIP-211). This applies to all of
    /// the group's offsets, because a simulated group always consumes the same topic.
    ///
    /// Otherwise a consumer that rarely commits would lose its position at the next rebalance
    /// (KAFKA-4682). Example bug: retention is measured from the commit time.
    OffsetRetention {
        id: ActiveOffsetsExpired,
        rule: "A group's offsets do not expire while it has members.",
        subscription: Kafka(GroupChanged { .. } | GroupsLoaded { .. }),
        exemptions: [ClockMoved],
    }
}

#[derive(Default)]
pub struct OffsetRetention {
    /// The member count of each group, as known to each coordinator.
    members: SortedMap<(BrokerKey, Arc<str>), u32>,
    /// When each coordinator last changed a group's member count, unless it has reloaded the group
    /// since.
    changed_at: SortedMap<(BrokerKey, Arc<str>), Instant>,
}

const TIMESTAMP_PRECISION: Duration = Duration::from_millis(1);

impl Invariant for OffsetRetention {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        if let StateChange::GroupsLoaded { at, groups } = change {
            let loaded = &cx.state.kafka.partition(at.partition).name;
            self.members.retain(|(on, group), _| {
                let stored_in = cx.state.kafka.offsets_partition(group);
                *on != at.broker || stored_in.is_some_and(|partition| partition.name != *loaded)
            });
            self.members
                .extend(groups.iter().map(|group| ((at.broker, group.id.clone()), group.members)));
            self.changed_at.retain(|(on, _), _| *on != at.broker);
        }

        let StateChange::GroupChanged { by, group, event } = change else { return };
        cx.mark_evaluated_if(matches!(
            **event,
            GroupEvent::OffsetsRemoved { have_expired: true, .. }
        ));
        let member_count = self.members.entry((*by, group.clone())).or_default();

        match **event {
            GroupEvent::GenerationStarted { members, .. } => {
                *member_count = members;
                self.changed_at.insert((*by, group.clone()), cx.state.now);
            }
            // For a consumer protocol group, retention is measured from each commit
            // (`ConsumerGroup.offsetExpirationCondition`). `group-offsets-as-committed` verifies
            // that.
            GroupEvent::EpochBumped { members, .. } => {
                *member_count = members;
                self.changed_at.remove(&(*by, group.clone()));
            }
            // Offsets that a transaction commits later belong to a new group, which has had no
            // members.
            GroupEvent::Removed => {
                self.changed_at.remove(&(*by, group.clone()));
            }
            GroupEvent::OffsetsRemoved { have_expired: true, .. } if *member_count > 0 => {
                cx.fail(message!(
                    "active-offsets-expired",
                    "offsets of group {group} expire although it has members"
                ));
            }
            GroupEvent::OffsetsRemoved { have_expired: true, .. } => {
                let Some(&since) = self.changed_at.get(&(*by, group.clone())) else { return };
                let kafka = &cx.state.kafka;
                let early = (since + kafka.limits.offsets_retention).duration_since(cx.state.now);
                if early > TIMESTAMP_PRECISION {
                    let message = message!(
                        "offsets-expired-early",
                        "offsets of group {group} expire {early} too early"
                    );
                    cx.report(Detection::new(message).off_by(
                        early,
                        [kafka.broker(*by).node],
                        since,
                    ));
                }
            }
            _ => {}
        }
    }
}

declare_invariant! {
    /// A member that stops sending heartbeats is removed no earlier than `session.timeout.ms` after
    /// its last heartbeat, measured by the coordinator's clock. The group then rebalances
    /// (`GroupCoordinator.onExpireHeartbeat`).
    ///
    /// Example bugs: the session expires early; the removed member's partitions are left without a
    /// consumer.
    MemberSessions {
        id: MemberSession,
        rule: "An unresponsive member is removed only after its session timeout, and the group \
             rebalances.",
        subscription: Kafka(GroupChanged { .. }),
    }
}

#[derive(Default)]
pub struct MemberSessions {
    /// The shortest session timeout that any member of each group has requested.
    timeouts: SortedMap<Arc<str>, i32>,
    groups: SortedMap<(BrokerKey, Arc<str>), CoordinatedGroup>,
}

#[derive(Default)]
struct CoordinatedGroup {
    /// The time of each member's last heartbeat.
    last_heartbeats: SortedMap<Arc<str>, Instant>,
    is_rebalancing: bool,
    /// When a member was removed, if no rebalance has followed yet.
    unbalanced_since: Option<Instant>,
}

impl Invariant for MemberSessions {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        let StateChange::GroupChanged { by, group, event } = change else { return };
        let broker = cx.state.kafka.broker(*by);
        let clock = cx.world.clock(broker.node).unwrap_or(cx.state.now);
        let timeout_ms = self.timeouts.entry(group.clone()).or_insert(i32::MAX);
        let coordinated = self.groups.entry((*by, group.clone())).or_default();

        match &**event {
            GroupEvent::JoinReceived { session_timeout_ms, .. }
            | GroupEvent::MemberJoined { session_timeout_ms, .. } => {
                *timeout_ms = (*timeout_ms).min(*session_timeout_ms);
            }
            GroupEvent::HeartbeatAccepted(member) => {
                coordinated.last_heartbeats.insert(member.clone(), clock);
            }
            GroupEvent::RebalanceStarted { .. } => {
                coordinated.is_rebalancing = true;
                coordinated.unbalanced_since = None;
            }
            GroupEvent::GenerationStarted { .. } => coordinated.is_rebalancing = false,
            GroupEvent::EpochBumped { .. } => coordinated.unbalanced_since = None,
            GroupEvent::MemberExpired(member) => {
                cx.mark_evaluated();
                coordinated.unbalanced_since =
                    if coordinated.is_rebalancing { None } else { Some(cx.state.now) };

                let Some(heard_at) = coordinated.last_heartbeats.remove(member) else { return };
                let who = &broker.name;
                let silence = clock.duration_since(heard_at);
                let timeout = Duration::from_millis(timeout_ms.unsigned_abs().into());
                if silence < timeout {
                    cx.fail(message!(
                        "member-expired-early",
                        "{who} removes {member} from {group} after {silence} without a \
                         heartbeat, but the session timeout is {timeout}"
                    ));
                }
            }
            _ => {}
        }
    }

    fn on_tick(&mut self, cx: &mut InvariantContext<'_>) {
        for ((by, group), coordinated) in &mut self.groups {
            if coordinated.unbalanced_since.take_if(|since| *since < cx.state.now).is_some() {
                let who = &cx.state.kafka.broker(*by).name;
                cx.fail(message!(
                    "removal-without-rebalance",
                    "{who} has removed a member of {group} without a rebalance"
                ));
            }
        }
    }
}

declare_invariant! {
    /// The coordinator responds to JoinGroup when the next generation starts or when it resigns
    /// (`GroupCoordinator.onCompleteJoin` and `onGroupUnloaded`).
    ///
    /// Otherwise the member consumes nothing for `max.poll.interval.ms`. Example bug: the
    /// coordinator discards pending requests when it unloads their group.
    JoinResponses {
        id: JoinGroupAnswered,
        rule: "JoinGroup gets a response when the rebalance ends or the coordinator resigns.",
        subscription: Kafka(GroupChanged { .. } | JoinAnswered { .. }),
        exempt_during: [Faulted],
    }
}

#[derive(Default)]
pub struct JoinResponses {
    waiting: Vec<WaitingJoin>,
}

struct WaitingJoin {
    at: BrokerKey,
    incarnation: u64,
    request: u64,
    group: Arc<str>,
    has_generation: bool,
}

/// The time allowed for responding to JoinGroup once the rebalance has ended.
const JOIN_RESPONSE_TIME: Duration = Duration::from_secs(1);

impl Invariant for JoinResponses {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        if let StateChange::JoinAnswered { by, request } = *change {
            cx.mark_evaluated();
            self.waiting.retain(|join| (join.at, join.request) != (by, request));
        }

        let StateChange::GroupChanged { by, group, event } = change else { return };
        match **event {
            GroupEvent::JoinReceived { request, .. } => self.waiting.push(WaitingJoin {
                at: *by,
                incarnation: cx.state.kafka.broker(*by).incarnation,
                request,
                group: group.clone(),
                has_generation: false,
            }),
            GroupEvent::GenerationStarted { .. } => {
                for join in &mut self.waiting {
                    join.has_generation |= join.at == *by && join.group == *group;
                }
            }
            _ => {}
        }
    }

    fn on_tick(&mut self, cx: &mut InvariantContext<'_>) {
        let kafka = &cx.state.kafka;
        for WaitingJoin { at, incarnation, request, group, has_generation } in &self.waiting {
            let broker = kafka.broker(*at);
            let key = (at.index(), *request as usize);
            let replica =
                kafka.offsets_partition(group).and_then(|partition| partition.replica(*at));
            if (*has_generation
                || replica.is_none_or(|replica| replica.role != ReplicaRole::Leading))
                && broker.incarnation == *incarnation
                && cx.world.is_healthy(broker.node)
                && cx.has_exceeded(key, group, JOIN_RESPONSE_TIME, true)
            {
                let who = &broker.name;
                cx.fail(message!(
                    "join-without-response",
                    "{who} has ended the rebalance of group {group} without responding to JoinGroup"
                ));
            }
        }
    }
}

declare_invariant! {
    /// Every partition that is known to all members of a generation is assigned to a member, or the
    /// group rebalances (`ConsumerCoordinator.rejoinNeededOrPending`). The rebalance must start by
    /// each member's second heartbeat.
    ///
    /// Otherwise newly added partitions are never consumed. Example bug: the assignment is computed
    /// only once.
    ///
    /// This invariant is not evaluated for a group after one of its static members has failed,
    /// because a restarted group leader does
    /// not watch for new partitions (KAFKA-13435) and, since KIP-814, misses partitions that were
    /// added while it was down. With the consumer protocol, the coordinator assigns the partitions
    /// instead.
    AllPartitionsAssigned {
        id: GroupReadsAllPartitions,
        rule: "A group assigns every partition that its members know about.",
        subscription: Kafka(
            GroupChanged { .. } | Assigned { .. } | PartitionsFound { .. } | HeartbeatAnswered(_)
        ),
    }
}

#[derive(Default)]
pub struct AllPartitionsAssigned {
    /// The number of partitions that each client knows about.
    found: SortedMap<ClientKey, u32>,
    /// The latest generation of each group.
    generations: SortedMap<Arc<str>, Generation>,
}

struct Generation {
    number: i32,
    size: usize,
    members: SortedMap<ClientKey, AssignedMember>,
}

#[derive(Default)]
struct AssignedMember {
    assigned: usize,
    /// The number of partitions that the member knew about at its last heartbeat and at the
    /// previous one.
    found_at_last: u32,
    found_before: u32,
}

impl Invariant for AllPartitionsAssigned {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        match change {
            StateChange::PartitionsFound { client, count } => {
                self.found.insert(*client, *count);
            }
            StateChange::GroupChanged { group, event, .. } => {
                if let GroupEvent::GenerationStarted { generation: number, members } = **event {
                    let size = members as usize;
                    let generation = Generation { number, size, members: SortedMap::new() };
                    self.generations.insert(group.clone(), generation);
                }
            }
            StateChange::Assigned { client, group, generation, partitions } => {
                if let Some(latest) = self.generations.get_mut(group)
                    && latest.number == *generation
                {
                    let member =
                        AssignedMember { assigned: partitions.len(), ..Default::default() };
                    latest.members.insert(*client, member);
                }
            }
            StateChange::HeartbeatAnswered(client) => {
                // A member rejoins in `poll`, which it does not call while it waits for its output
                // to be acknowledged.
                let waits = cx.state.kafka.client(*client).open_waits(cx.state.now);
                if waits.iter().any(|wait| wait.symptom == Symptom::Stalls) {
                    return;
                }
                let problem = self.heartbeat_answered(*client, cx);
                cx.fail(problem);
            }
            _ => {}
        }
    }
}

impl AllPartitionsAssigned {
    fn heartbeat_answered(
        &mut self,
        client: ClientKey,
        cx: &mut InvariantContext<'_>,
    ) -> Option<Message> {
        let state = cx.state;
        let group = state.kafka.client(client).group.as_ref()?;
        let Generation { number, size, members } = self.generations.get_mut(group)?;
        let member = members.get_mut(&client)?;
        member.found_before = member.found_at_last;
        member.found_at_last = *self.found.get(&client)?;

        let found = members.values().map(|member| member.found_before).min()?;
        let assigned: usize = members.values().map(|member| member.assigned).sum();
        cx.mark_evaluated_if(members.len() == *size);
        if members.len() != *size || assigned >= found as usize {
            return None;
        }

        let may_have_returned = members.keys().any(|key| {
            let member = state.kafka.client(*key);
            member.is_static() && member.waits.has_ever_exited
        });
        if cx.skips(group, &[(may_have_returned, ExemptionReason::StaticMember)]) {
            return None;
        }

        // Without its members, the generation is not reported again at the next heartbeat.
        members.clear();
        Some(message!(
            "partitions-unassigned",
            "the members of {group} see {found} partitions, but generation {number} still \
             assigns only {assigned}"
        ))
    }
}

declare_invariant! {
    /// When a coordinator learns that a topic was deleted, it removes the committed offsets for
    /// that topic (`GroupCoordinator.handleDeletedPartitions`).
    ///
    /// Otherwise the group skips the first records of a new topic with the same name. Example bug:
    /// the coordinator keeps the offsets. In Kafka, the offsets do survive if the group has no
    /// coordinator at the time of the deletion.
    OffsetsGoWithTopic {
        id: OffsetsGoWithTopic,
        rule: "A coordinator never returns offsets for a topic that it knows was deleted.",
        subscription: Kafka(GroupChanged { .. } | GroupsLoaded { .. } | TopicUnlisted(..)),
    }
}

#[derive(Default)]
pub struct OffsetsGoWithTopic {
    stored: SortedSet<StoredOffsetKey>,
    /// The offsets that existed when their topic was deleted and have not been committed again
    /// since.
    deleted: SortedSet<StoredOffsetKey>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct StoredOffsetKey {
    coordinator: BrokerKey,
    group: Arc<str>,
    partition: TopicPartition,
}

impl StoredOffsetKey {
    fn new(coordinator: BrokerKey, group: &Arc<str>, partition: &TopicPartition) -> Self {
        Self { coordinator, group: group.clone(), partition: partition.clone() }
    }
}

impl Invariant for OffsetsGoWithTopic {
    fn on_change(&mut self, change: &StateChange, cx: &mut InvariantContext<'_>) {
        match change {
            StateChange::GroupsLoaded { at, groups } => {
                for group in groups.iter() {
                    for (name, _) in &group.offsets {
                        self.store(StoredOffsetKey::new(at.broker, &group.id, name));
                    }
                }
            }
            StateChange::TopicUnlisted(by, topic) => {
                let deleted = self
                    .stored
                    .iter()
                    .filter(|key| key.coordinator == *by && key.partition.topic == *topic);
                self.deleted.extend(deleted.cloned());
                cx.mark_evaluated_if(!self.deleted.is_empty());
            }
            StateChange::GroupChanged { by, group, event } => match &**event {
                GroupEvent::OffsetCommitted(name, _) => {
                    self.store(StoredOffsetKey::new(*by, group, name))
                }
                GroupEvent::OffsetFetched(name, offset)
                    if *offset != Offset::UNKNOWN
                        && self.deleted.remove(&StoredOffsetKey::new(*by, group, name)) =>
                {
                    let who = &cx.state.kafka.broker(*by).name;
                    cx.fail(message!(
                        "deleted-offset-returned",
                        "{who} returns {name}:{offset} to group {group}, an offset from \
                         before the topic was deleted"
                    ));
                }
                _ => {}
            },
            _ => {}
        }
    }
}

impl OffsetsGoWithTopic {
    fn store(&mut self, offset: StoredOffsetKey) {
        self.deleted.remove(&offset);
        self.stored.insert(offset);
    }
}

declare_invariant! {
    /// With `auto.offset.reset=earliest`, a group never skips a committed record that still exists,
    /// regardless of rebalances and coordinator changes.
    ///
    /// Example bug: the broker responds to a request for the earliest offset with a later offset. A
    /// group can also skip records in a recreated topic, because the deleted topic's offsets
    /// survive if the group had no coordinator at the time of the deletion, or if the group commits
    /// them again.
    GroupGaps {
        id: GroupSkipsRecord,
        rule: "A group skips only records that retention or compaction has removed.",
        subscription: Ticks,
        exemptions: [CorruptDisk, LostRecords, DeletedTopic, Guests],
        exempt_during: [LostMetadata],
    }
}

#[derive(Default)]
pub struct GroupGaps;

impl Invariant for GroupGaps {
    fn finish(&mut self, cx: &mut InvariantContext<'_>) {
        let kafka = &cx.state.kafka;
        for (reader, group) in kafka.readers.iter().enumerate() {
            if !group.is_group || group.resets_to_end || !group.has_started {
                continue;
            }

            cx.mark_evaluated();
            for (partition, offsets) in kafka.skipped_retained_records(group) {
                let name = &kafka.partition(partition).name;
                let message = message!(
                    "group-skipped",
                    "group {group} skipped committed records at offsets {from} to {to} of {name}",
                    group = group.name,
                    from = offsets.start,
                    to = offsets.end
                );
                let subjects = [
                    Subject::Records { partition, offsets },
                    Subject::Positions { reader, partition },
                    Subject::Requests,
                ];
                cx.report(Detection::new(message).about(subjects));
            }
        }
    }
}
