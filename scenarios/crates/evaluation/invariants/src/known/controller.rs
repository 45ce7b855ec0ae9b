//! Known issues of the ZooKeeper-mode controller, and of admin requests that write to ZooKeeper.

use std::sync::Arc;

use broker::event::{BrokerEvent, ControlRejection, StateChangeReason};
use history::kafka::{Assignment, ObservedPartition, ReplicaRole, StateChange};
use history::{KafkaState, MetadataOwner};
use kafka_wire::id::{BrokerEpoch, BrokerId, ControllerEpoch, TopicPartition};
use machine::SortedMap;
use scenario::known_issue::KnownIssue;

#[derive(Debug, Default)]
pub(super) struct ControllerCauses {
    /// The brokers whose startup a controller detected most recently.
    started: Vec<BrokerId>,
    /// The replicas that reassignments have removed, each with the channel on which StopReplica
    /// should have reached it, or `None` if its broker was not registered.
    removed_replicas: SortedMap<(TopicPartition, BrokerId), Option<Channel>>,
    partition_increases: Vec<UnconditionalIncrease>,
    config_reads: SortedMap<Arc<str>, ConfigRead>,
}

type Channel = (ControllerEpoch, Option<BrokerEpoch>);

/// An unconditional write of a topic's replica assignment, made to add partitions.
#[derive(Debug)]
struct UnconditionalIncrease {
    topic: Arc<str>,
    read: Arc<[Vec<BrokerId>]>,
    total: usize,
}

/// The last read of a topic's configs, all of which the reader may write back.
#[derive(Debug)]
struct ConfigRead {
    read: Arc<SortedMap<String, String>>,
    /// The configs in ZooKeeper when they were last compared.
    stored: SortedMap<String, String>,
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
    pub fn on_event(&mut self, event: &BrokerEvent, kafka: &KafkaState) -> Option<KnownIssue> {
        match event {
            BrokerEvent::NewPartitionAbandoned { .. } => {
                return Some(KnownIssue::FirstStateAbandoned);
            }
            BrokerEvent::ControlRequestRejected {
                reason: ControlRejection::NewerBrokerEpoch,
                ..
            } => return Some(KnownIssue::NewerBrokerEpochRejected),
            BrokerEvent::ReassignmentStarted { partition, target, change } => {
                let isr = kafka.isr(&partition.topic, partition.partition);
                let is_cancelled = |id| !target.contains(id) && !change.removing.contains(id);
                if has_zookeeper(kafka) && !isr.is_empty() && isr.iter().all(is_cancelled) {
                    return Some(KnownIssue::CancellationRemovesLastReplica);
                }
            }
            BrokerEvent::BrokersChanged { new, bounced, .. } => {
                self.started = [&new[..], &bounced[..]].concat();
            }
            BrokerEvent::ControllerElected { .. } => {
                self.started.clear();
                return forgotten_isr_member(kafka);
            }
            BrokerEvent::LeaderAndIsrWritten {
                partition,
                reason: StateChangeReason::Created,
                ..
            } if !self.started.is_empty() => {
                let topic = kafka.topics.get(&partition.topic)?;
                let target = topic.target_replicas(partition.partition);
                if topic.reassignments.contains_key(&partition.partition)
                    && !self.started.iter().any(|id| target.contains(id))
                {
                    return Some(KnownIssue::ReassignmentNotResumed);
                }
            }
            BrokerEvent::IsrWriteConflicted { partition, isr }
                if kafka.isr(&partition.topic, partition.partition) == **isr =>
            {
                return Some(KnownIssue::RepeatedIsrWrite);
            }
            BrokerEvent::AddsPartitionsUnconditionally { topic, read, total } => {
                let (topic, read, total) = (topic.clone(), read.clone(), *total as usize);
                self.partition_increases.push(UnconditionalIncrease { topic, read, total });
                // Nor does a KRaft controller that has begun to copy the metadata fence the write.
                if kafka.migration.as_ref().is_some_and(|migration| migration.is_claimed) {
                    return Some(KnownIssue::ConcurrentPartitionIncrease);
                }
            }
            BrokerEvent::ConfigRead { topic, read } => {
                let stored = kafka.topics.get(topic)?.config.clone()?;
                self.config_reads.insert(topic.clone(), ConfigRead { read: read.clone(), stored });
            }
            _ => {}
        }
        None
    }

    /// Detects a write that restores a config to the outdated value that its writer had read.
    pub fn undone_config(&mut self, kafka: &KafkaState) -> Option<KnownIssue> {
        for (topic, ConfigRead { read, stored }) in self.config_reads.iter_mut() {
            let now = kafka.topics.get(topic).and_then(|topic| topic.config.as_ref());
            let Some(now) = now.filter(|now| *now != stored) else { continue };
            let was = std::mem::replace(stored, now.clone());
            let is_undone = |key| was.get(key) != read.get(key) && now.get(key) == read.get(key);
            if was.keys().chain(read.keys()).any(is_undone) {
                return Some(KnownIssue::ConfigChangeUndone);
            }
        }
        None
    }

    pub fn on_change(&mut self, change: &StateChange, kafka: &KafkaState) -> Option<KnownIssue> {
        match change {
            StateChange::AssignmentChanged { topic, was, now } if has_zookeeper(kafka) => {
                for ((number, old), new) in was.iter().zip(now.values()) {
                    let name = TopicPartition::new(topic.clone(), *number);
                    self.removed_replicas.retain(|(of, id), _| *of != name || !new.contains(id));
                    for id in old.iter().filter(|id| !new.contains(id)) {
                        self.removed_replicas.insert((name.clone(), *id), channel_to(*id, kafka));
                    }
                }
                let mut increases = self.partition_increases.iter();
                if increases.any(|write| write.topic == *topic && write.has_overwritten(was, now)) {
                    return Some(KnownIssue::ConcurrentPartitionIncrease);
                }
            }
            StateChange::TopicRemoved(topic) => {
                self.partition_increases.retain(|increase| increase.topic != *topic);
                self.config_reads.remove(topic);
            }
            _ => {}
        }
        None
    }

    /// Whether one of a client's leaders only leads because StopReplica did not reach it.
    pub fn stray_leader(
        &self,
        leaders: &[(TopicPartition, BrokerId)],
        kafka: &KafkaState,
    ) -> Option<KnownIssue> {
        let is_stray = |leader @ (name, id): &(TopicPartition, BrokerId)| {
            self.removed_replicas.get(leader).is_some_and(|channel| {
                is_leading(*id, name, kafka)
                    && (channel.is_none() || *channel != channel_to(*id, kafka))
            })
        };
        leaders.iter().any(is_stray).then_some(KnownIssue::StrayLeader)
    }
}

/// The issue that an ISR still has a replica that its leader has been told is gone. That normally
/// lasts for milliseconds, so it only counts at a violation or a controller's failure.
pub(super) fn forgotten_isr_member(kafka: &KafkaState) -> Option<KnownIssue> {
    let mut partitions = kafka.active_partitions().filter(|_| has_zookeeper(kafka));
    let is_met = partitions.any(|(_, partition)| has_forgotten_isr_member(partition, kafka));
    is_met.then_some(KnownIssue::RemovedReplicaStaysElectable)
}

fn has_forgotten_isr_member(partition: &ObservedPartition, kafka: &KafkaState) -> bool {
    let name = &partition.name;
    let topic = kafka.topics.get(&name.topic);
    let change = topic.and_then(|topic| topic.reassignments.get(&name.partition));
    let (Some(change), Some(state)) = (change, &partition.state) else { return false };
    let leader = kafka.broker_by_id(state.leader).and_then(|key| partition.replica(key));
    let remaining = partition.assigned_replicas.len().saturating_sub(change.removing.len());
    change.removing.iter().any(|id| state.isr.contains(id))
        && change.adding.iter().all(|id| state.isr.contains(id))
        && leader.is_some_and(|leader| leader.replica_count == Some(remaining as u32))
}

fn has_zookeeper(kafka: &KafkaState) -> bool {
    kafka.metadata_owner() == MetadataOwner::ZooKeeper
}

/// Whether a broker considers itself the leader.
fn is_leading(id: BrokerId, name: &TopicPartition, kafka: &KafkaState) -> bool {
    let node = kafka.node_of(id);
    let replica = node.and_then(|node| kafka.replica_on(node, &name.topic, name.partition));
    replica.is_some_and(|replica| replica.role == ReplicaRole::Leading)
}

fn channel_to(id: BrokerId, kafka: &KafkaState) -> Option<Channel> {
    let broker = kafka.broker(kafka.broker_by_id(id)?);
    if !kafka.is_id_registered(id) {
        return None;
    }
    Some((kafka.controller_epoch(), broker.broker_epoch))
}
