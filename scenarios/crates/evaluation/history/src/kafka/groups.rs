//! Consumer group state: what the coordinators have stored, and what the members have consumed
//! collectively.

use std::sync::Arc;

use broker::event::{BrokerEvent, GroupEvent, LoadedGroup};
use kafka_client::event::{KafkaClientEvent, RequestFailure};
use kafka_wire::id::{Offset, TopicPartition};
use machine::{Instant, SortedMap};
use scenario::cluster_query::GroupMetric;

use super::partition::ObservedPartition;
use super::{BrokerKey, ClientKey, KafkaState, PartitionKey, StateChange};

#[derive(Clone, Debug, Default)]
pub struct ObservedGroups {
    /// The acknowledgement times of the last two commits, keyed by group and partition.
    commit_times: SortedMap<(Arc<str>, TopicPartition), [Instant; 2]>,
    groups: SortedMap<Arc<str>, ObservedGroup>,
    group_of_client: SortedMap<ClientKey, Arc<str>>,
}

#[derive(Clone, Debug, Default)]
struct ObservedGroup {
    generation: i32,
    members: u32,
    committed: SortedMap<TopicPartition, Offset>,
    /// The highest position that any member has reached in each partition.
    reached: SortedMap<PartitionKey, Offset>,
    redelivered: u64,
    have_offsets_expired: bool,

    rejected_commits: u64,
}

impl ObservedGroup {
    fn lag(&self, partition: &ObservedPartition) -> u64 {
        let start = partition.leader_replica().map(|leader| &leader.log_start);
        let from = self.committed.get(&partition.name).or(start);
        distance(from.copied().unwrap_or_default(), partition.committed.end())
    }
}

impl ObservedGroups {
    /// The time since which the group has committed offsets at least twice for each of its
    /// partitions. Any earlier loss of the group's state no longer matters.
    pub fn rewritten_at(&self, group: &str) -> Instant {
        let commits = self.commit_times.iter().filter(|((id, _), _)| **id == *group);
        commits.map(|(_, [before_last, _])| *before_last).min().unwrap_or_default()
    }

    pub fn have_offsets_expired(&self, group: &str) -> bool {
        self.groups.get(group).is_some_and(|group| group.have_offsets_expired)
    }

    fn note_commit(&mut self, group: &Arc<str>, event: &GroupEvent, now: Instant) {
        if let GroupEvent::CommitAcknowledged(partition, _) = event {
            let times = self.commit_times.entry((group.clone(), partition.clone())).or_default();
            *times = [times[1], now];
        }
    }

    /// Computes a group metric. The lag of a partition without a committed offset is its entire
    /// log.
    pub(super) fn metric(
        &self,
        group: &str,
        metric: GroupMetric,
        partitions: &[ObservedPartition],
    ) -> Option<u64> {
        let unknown = ObservedGroup::default();
        let group = self.groups.get(group).unwrap_or(&unknown);
        Some(match metric {
            GroupMetric::Lag if group.reached.is_empty() => return None,
            GroupMetric::Lag => {
                group.reached.keys().map(|key| group.lag(&partitions[key.index()])).sum()
            }
            GroupMetric::Generation => group.generation.unsigned_abs().into(),
            GroupMetric::Members => group.members.into(),
            GroupMetric::Redelivered => group.redelivered,
            GroupMetric::Skipped => {
                unreachable!("skipped records come from the readers' record accounting")
            }
            GroupMetric::RejectedCommits => group.rejected_commits,
        })
    }

    /// Every group's committed offset for each partition.
    pub fn committed_offsets(&self) -> impl Iterator<Item = (&Arc<str>, &TopicPartition, Offset)> {
        self.groups.iter().flat_map(|(id, group)| {
            group.committed.iter().map(move |(partition, offset)| (id, partition, *offset))
        })
    }

    pub(super) fn ids(&self) -> impl Iterator<Item = &Arc<str>> {
        self.groups.keys()
    }

    /// Records the state that the group's new coordinator loaded.
    pub(super) fn loaded(&mut self, id: Arc<str>, found: Option<&LoadedGroup>) {
        let group = self.groups.entry(id).or_default();
        (group.generation, group.members) =
            found.map_or((0, 0), |loaded| (loaded.generation, loaded.members));
        group.committed = found.into_iter().flat_map(|loaded| loaded.offsets.clone()).collect();
    }

    pub(super) fn apply(&mut self, id: &Arc<str>, event: &GroupEvent) {
        let group = self.groups.entry(id.clone()).or_default();
        match event {
            GroupEvent::GenerationStarted { generation, members } => {
                group.generation = *generation;
                group.members = *members;
            }
            GroupEvent::EpochBumped { epoch, members, .. } => {
                group.generation = *epoch;
                group.members = *members;
            }
            GroupEvent::OffsetCommitted(partition, offset) => {
                group.committed.insert(partition.clone(), *offset);
            }
            GroupEvent::OffsetsRemoved { partitions, have_expired } => {
                group.have_offsets_expired |= have_expired;
                group.committed.retain(|name, _| !partitions.contains(name));
            }
            GroupEvent::Removed => group.generation = 0,
            _ => {}
        }
    }

    /// Forgets the partition's positions, because a recreated topic has different records at the
    /// same offsets.
    pub(super) fn partition_removed(&mut self, partition: PartitionKey) {
        for group in self.groups.values_mut() {
            group.reached.remove(&partition);
        }
    }

    pub(super) fn joined(&mut self, client: ClientKey, group: &Arc<str>) {
        self.group_of_client.insert(client, group.clone());
    }

    pub(super) fn commit_rejected(&mut self, client: ClientKey) {
        if let Some(group) = self.group_of(client) {
            group.rejected_commits += 1;
        }
    }

    pub(super) fn position_set(&mut self, client: ClientKey, key: PartitionKey, to: Offset) {
        let Some(group) = self.group_of(client) else { return };
        let reached = group.reached.entry(key).or_insert(to);
        *reached = to.max(*reached);
    }

    /// Records that the committed records from offset `to` onwards were lost. Their offsets will be
    /// reused.
    pub(super) fn truncated(&mut self, key: PartitionKey, to: Offset) {
        for reached in self.groups.values_mut().filter_map(|group| group.reached.get_mut(&key)) {
            *reached = to.min(*reached);
        }
    }

    pub(super) fn consumed(
        &mut self,
        client: ClientKey,
        partition: PartitionKey,
        base: Offset,
        next: Offset,
    ) {
        let Some(group) = self.group_of(client) else { return };
        let reached = group.reached.entry(partition).or_insert(base);
        group.redelivered += distance(base, next.min(*reached));
        *reached = next.max(*reached);
    }

    fn group_of(&mut self, client: ClientKey) -> Option<&mut ObservedGroup> {
        self.groups.get_mut(self.group_of_client.get(&client)?)
    }
}

fn distance(from: Offset, to: Offset) -> u64 {
    u64::try_from(to.0 - from.0).unwrap_or_default()
}

impl KafkaState {
    pub(super) fn on_group_coordinator_event(&mut self, by: BrokerKey, event: &BrokerEvent) {
        match event {
            BrokerEvent::GroupsLoaded { partition, groups } => {
                let stored_here: Vec<_> = self
                    .groups
                    .ids()
                    .filter(|id| {
                        self.offsets_partition(id).is_some_and(|offsets| offsets.name == *partition)
                    })
                    .cloned()
                    .collect();
                // A group that the coordinator did not find has lost its state.
                for id in stored_here {
                    self.groups.loaded(id.clone(), groups.iter().find(|group| group.id == id));
                }

                let at = self.replica_key(by, partition);
                self.changes.push(StateChange::GroupsLoaded { at, groups: groups.clone() });
            }
            BrokerEvent::Group(group, event) => {
                // A deposed coordinator may not know yet that it was replaced.
                let state =
                    self.offsets_partition(group).and_then(|partition| partition.state.as_ref());
                if state.is_some_and(|state| state.leader == self.broker(by).id) {
                    self.groups.apply(group, event);
                    self.groups.note_commit(group, event, self.now);
                }

                let group = group.clone();
                let event = Box::new(event.clone());
                self.changes.push(StateChange::GroupChanged { by, group, event });
            }
            BrokerEvent::JoinAnswered { request } => {
                self.changes.push(StateChange::JoinAnswered { by, request: *request });
            }
            _ => unreachable!("not a group coordinator event"),
        }
    }

    pub(super) fn on_group_member_event(&mut self, client: ClientKey, event: &KafkaClientEvent) {
        let now = self.moment();
        let index = usize::from(client.0);
        match event {
            KafkaClientEvent::PartitionsAssigned { group, generation, partitions } => {
                let partitions: Vec<_> =
                    partitions.iter().map(|partition| self.key_or_insert(partition)).collect();
                self.reassign(index, |kafka| {
                    kafka.clients[index].assigned(&partitions, *generation, now);
                    for member in kafka.members_with(index) {
                        member.assigned_to_other(&partitions, *generation, now);
                    }
                });
                self.groups.joined(client, group);
                let group = group.clone();
                let generation = *generation;
                self.changes.push(StateChange::Assigned { client, group, generation, partitions });
            }
            KafkaClientEvent::PartitionsRevoked { partitions, .. } => {
                let partitions: Vec<_> =
                    partitions.iter().map(|partition| self.key_or_insert(partition)).collect();
                self.reassign(index, |kafka| kafka.clients[index].revoked(&partitions, now));
                self.changes.push(StateChange::Revoked { client, partitions });
            }
            KafkaClientEvent::PollTimerExpired { .. } => {
                self.clients[index].poll_timer_expired(now.at)
            }
            KafkaClientEvent::GroupRequestRejected { is_commit, code, .. } => {
                self.clients[index].last_error = Some(RequestFailure::Error(*code));
                if *is_commit {
                    self.groups.commit_rejected(client);
                }
            }
            KafkaClientEvent::HeartbeatAccepted { .. } => {
                self.changes.push(StateChange::HeartbeatAnswered(client));
            }
            _ => unreachable!("not a group member event"),
        }
    }
}
