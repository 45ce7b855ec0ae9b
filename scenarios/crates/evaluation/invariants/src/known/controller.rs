//! Known controller issues, most of them in ZooKeeper mode.

use std::sync::Arc;

use broker::event::{BrokerEvent, StateChangeReason};
use history::kafka::{Assignment, ObservedPartition, ReplicaRole, StateChange};
use history::{KafkaState, MetadataOwner};
use kafka_wire::id::{BrokerEpoch, BrokerId, ControllerEpoch, LeaderEpoch, TopicPartition};
use kraft::controller::ControllerEvent;
use machine::{SortedMap, SortedSet};
use scenario::known_issue::KnownIssue;

use crate::anomaly::Anomaly;

#[derive(Debug, Default)]
pub(super) struct ControllerCauses {
    /// New partitions whose initialisation was abandoned, each with the epoch of the controller
    /// that abandoned it.
    abandoned: SortedMap<TopicPartition, ControllerEpoch>,
    /// The replicas that were removed when a reassignment was last cancelled.
    cancelled: SortedMap<TopicPartition, Vec<BrokerId>>,
    /// The brokers whose startup a controller detected most recently.
    started: Vec<BrokerId>,
    /// Reassignments that were not resumed when their partitions got an initial ISR, each with the
    /// controller epoch at the time.
    not_resumed: SortedMap<TopicPartition, ControllerEpoch>,
    /// The leader epoch in which an ISR write was stored but then reported as a conflict. Cleared
    /// when the leader updates its ISR.
    rejected_isrs: SortedMap<TopicPartition, LeaderEpoch>,
    /// Leaders whose partitions were reassigned to other brokers, until they get a new role or
    /// restart.
    removed_leaders: SortedMap<(TopicPartition, BrokerId), RemovedLeader>,
    partition_increases: Vec<UnconditionalIncrease>,
    /// The (topic, config key) pairs for which a broker read a stale value.
    outdated_configs: SortedSet<(Arc<str>, String)>,
    /// Partitions whose last reassignment kept a replica list from the reassignment that it
    /// replaced.
    contradicted: SortedSet<TopicPartition>,
}

#[derive(Debug)]
struct RemovedLeader {
    leader_epoch: LeaderEpoch,
    /// The channel on which StopReplica should have reached the leader, or `None` if the leader was
    /// not registered.
    channel: Option<Channel>,
}

type Channel = (ControllerEpoch, Option<BrokerEpoch>);

/// An unconditional write of a topic's replica assignment, made to add partitions.
#[derive(Debug)]
struct UnconditionalIncrease {
    topic: Arc<str>,
    read: Arc<[Vec<BrokerId>]>,
    total: usize,
}

impl UnconditionalIncrease {
    /// Returns `true` if `now` is the result of this write and `was` differs from the assignment
    /// that the writer had read.
    fn has_overwritten(&self, was: &Assignment, now: &Assignment) -> bool {
        now.len() == self.total
            && now.values().take(self.read.len()).eq(&*self.read)
            && !was.values().eq(&*self.read)
    }
}

impl ControllerCauses {
    pub fn on_event(&mut self, event: &BrokerEvent, kafka: &KafkaState) {
        match event {
            BrokerEvent::NewPartitionAbandoned { partition } => {
                self.abandoned.insert(partition.clone(), kafka.controller_epoch());
            }
            BrokerEvent::ReassignmentStarted { partition, target, change } => {
                let mut cancelled = kafka.replicas(&partition.topic, partition.partition);
                cancelled.retain(|id| !target.contains(id) && !change.removing.contains(id));
                if !cancelled.is_empty() && has_zookeeper(kafka) {
                    self.cancelled.insert(partition.clone(), cancelled);
                }
                self.not_resumed.remove(partition);
            }
            BrokerEvent::BrokersChanged { new, bounced, .. } => {
                self.started = [&new[..], &bounced[..]].concat();
            }
            BrokerEvent::ControllerElected { .. } => self.started.clear(),
            BrokerEvent::LeaderAndIsrWritten {
                partition,
                controller_epoch,
                reason: StateChangeReason::Created,
                ..
            } if !self.started.is_empty() => {
                let Some(topic) = kafka.topics.get(&partition.topic) else { return };
                let target = topic.target_replicas(partition.partition);
                if topic.reassignments.contains_key(&partition.partition)
                    && !self.started.iter().any(|id| target.contains(id))
                {
                    self.not_resumed.insert(partition.clone(), *controller_epoch);
                }
            }
            BrokerEvent::IsrWriteConflicted { partition, isr } => {
                let stored = find(partition, kafka).and_then(|found| found.state.as_ref());
                if let Some(stored) = stored.filter(|stored| stored.isr == **isr) {
                    self.rejected_isrs.insert(partition.clone(), stored.leader_epoch);
                }
            }
            BrokerEvent::IsrUpdated { partition, .. } => {
                self.rejected_isrs.remove(partition);
            }
            BrokerEvent::AddsPartitionsUnconditionally { topic, read, total } => {
                let topic = topic.clone();
                let read = read.clone();
                let total = *total as usize;
                self.partition_increases.push(UnconditionalIncrease { topic, read, total });
            }
            BrokerEvent::ConfigRead { topic, read } => {
                let stored = kafka.topics.get(topic).and_then(|topic| topic.config.as_ref());
                let Some(stored) = stored else { return };
                for key in stored.keys().chain(read.keys()) {
                    if stored.get(key) != read.get(key) {
                        self.outdated_configs.insert((topic.clone(), key.clone()));
                    }
                }
            }
            _ => {}
        }
    }

    pub fn on_quorum_controller_event(&mut self, event: &ControllerEvent) {
        match event {
            ControllerEvent::ReassignmentAccepted { partition, is_contradicted: true, .. } => {
                self.contradicted.insert(partition.clone());
            }
            ControllerEvent::ReassignmentAccepted { partition, .. } => {
                self.contradicted.remove(partition);
            }
            _ => {}
        }
    }

    pub fn on_change(&mut self, change: &StateChange, kafka: &KafkaState) {
        match change {
            StateChange::AssignmentChanged { topic, was, now } if has_zookeeper(kafka) => {
                for ((number, old), new) in was.iter().zip(now.values()) {
                    for id in old.iter().filter(|id| !new.contains(id)) {
                        self.replica_removed(
                            TopicPartition::new(topic.clone(), *number),
                            *id,
                            kafka,
                        );
                    }
                }
            }
            StateChange::TopicRemoved(topic) => {
                self.abandoned.retain(|name, _| name.topic != *topic);
                self.cancelled.retain(|name, _| name.topic != *topic);
                self.not_resumed.retain(|name, _| name.topic != *topic);
                self.rejected_isrs.retain(|name, _| name.topic != *topic);
                self.partition_increases.retain(|increase| increase.topic != *topic);
                self.outdated_configs.retain(|(of, _)| of != topic);
                self.contradicted.retain(|name| name.topic != *topic);
            }
            _ => {}
        }
    }

    fn replica_removed(&mut self, name: TopicPartition, id: BrokerId, kafka: &KafkaState) {
        if let Some(leader_epoch) = leads_in(id, &name, kafka) {
            let channel = channel_to(id, kafka);
            self.removed_leaders.insert((name, id), RemovedLeader { leader_epoch, channel });
        }
    }

    pub fn explain(&self, anomaly: &Anomaly, kafka: &KafkaState) -> Option<KnownIssue> {
        let controller = Some(&kafka.controller_epoch());
        match anomaly {
            Anomaly::NoLeader(name)
            | Anomaly::NoCurrentRole(_, name)
            | Anomaly::NotInIsr(_, name)
                if self.abandoned.get(name) == controller =>
            {
                Some(KnownIssue::FirstStateAbandoned)
            }
            Anomaly::NoLeader(name) => {
                let cancelled = self.cancelled.get(name)?;
                let now = find(name, kafka)?;
                let is_cause = now
                    .state
                    .as_ref()?
                    .isr
                    .iter()
                    .all(|id| cancelled.contains(id) && !now.assigned_replicas.contains(id));
                is_cause.then_some(KnownIssue::CancellationRemovesLastReplica)
            }
            Anomaly::ReassignmentUnfinished(name) if self.not_resumed.get(name) == controller => {
                Some(KnownIssue::ReassignmentNotResumed)
            }
            Anomaly::ReassignmentUnfinished(name) | Anomaly::ReplicationFactorDiffers(name)
                if self.contradicted.contains(name) =>
            {
                Some(KnownIssue::ReassignmentKeepsOldList)
            }
            Anomaly::AssignmentReplaced { topic, was, now }
                if self.contradicted.iter().any(|name| {
                    name.topic == *topic && was.get(&name.partition) != now.get(&name.partition)
                }) =>
            {
                Some(KnownIssue::ReassignmentKeepsOldList)
            }
            Anomaly::NotInIsr(_, name) | Anomaly::OutdatedMetadata(_, name)
                if self.has_rejected_isr(name, kafka) =>
            {
                Some(KnownIssue::RepeatedIsrWrite)
            }
            Anomaly::ConfigDiffers(topic, key)
                if self.outdated_configs.contains(&(topic.clone(), key.clone())) =>
            {
                Some(KnownIssue::ConfigChangeUndone)
            }
            Anomaly::AssignmentReplaced { topic, was, now }
                if self.partition_increases.iter().any(|increase| {
                    increase.topic == *topic && increase.has_overwritten(was, now)
                }) =>
            {
                Some(KnownIssue::ConcurrentPartitionIncrease)
            }
            _ => None,
        }
    }

    fn has_rejected_isr(&self, name: &TopicPartition, kafka: &KafkaState) -> bool {
        let epoch = kafka.leader_epoch(&name.topic, name.partition);
        self.rejected_isrs.get(name).is_some_and(|rejected_in| Some(*rejected_in) == epoch)
    }

    /// Returns the known issue if a leader cannot commit because it cannot update its ISR, and that
    /// ISR is too small or includes a replica that lacks records.
    pub fn explain_uncommitted(
        &self,
        name: &TopicPartition,
        kafka: &KafkaState,
    ) -> Option<KnownIssue> {
        let partition = find(name, kafka)?;
        if !self.has_rejected_isr(name, kafka) {
            return None;
        }
        let leader = partition.leader_replica()?;
        let mut awaited = leader.isr_keys.iter().chain(&partition.isr);
        let is_cause = leader.isr_keys.len() < kafka.effective_min_isr(partition)
            || awaited.any(|member| !partition.has_all_of(*member, leader, leader.log.end()));
        is_cause.then_some(KnownIssue::RepeatedIsrWrite)
    }

    /// Returns the known issue if a broker still acts as a partition's leader because StopReplica
    /// did not reach it.
    pub fn explain_stray_leader(
        &self,
        id: BrokerId,
        name: &TopicPartition,
        kafka: &KafkaState,
    ) -> Option<KnownIssue> {
        let removed = self.removed_leaders.get(&(name.clone(), id))?;
        let still_leads = leads_in(id, name, kafka) == Some(removed.leader_epoch);
        let may_have_missed_request =
            removed.channel.is_none() || removed.channel != channel_to(id, kafka);
        if still_leads && may_have_missed_request { Some(KnownIssue::StrayLeader) } else { None }
    }
}

fn has_zookeeper(kafka: &KafkaState) -> bool {
    kafka.metadata_owner() == MetadataOwner::ZooKeeper
}

fn find<'a>(name: &TopicPartition, kafka: &'a KafkaState) -> Option<&'a ObservedPartition> {
    kafka.find_partition(&name.topic, name.partition)
}

/// Returns the epoch in which a broker considers itself the leader, if any.
fn leads_in(id: BrokerId, name: &TopicPartition, kafka: &KafkaState) -> Option<LeaderEpoch> {
    let replica = find(name, kafka)?.replica(kafka.broker_by_id(id)?)?;
    if replica.role == ReplicaRole::Leading { Some(replica.epoch) } else { None }
}

fn channel_to(id: BrokerId, kafka: &KafkaState) -> Option<Channel> {
    let broker = kafka.broker(kafka.broker_by_id(id)?);
    if !kafka.is_id_registered(id) {
        return None;
    }
    Some((kafka.controller_epoch(), broker.broker_epoch))
}
