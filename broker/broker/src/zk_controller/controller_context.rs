//! The controller's view of the cluster (`ControllerContext`): live brokers, assignments, leaders,
//! and the states of partitions and replicas. It does not access ZooKeeper and makes no decisions.
use std::sync::Arc;

use kafka_wire::id::{BrokerEpoch, BrokerId, ControllerEpoch, TopicPartition, Uuid};
use machine::{SortedMap, SortedSet};

use crate::event::Reassignment;
use crate::zk::znode::{BrokerInfo, TopicPartitionState};

/// A registered broker: the czxid of its znode, and the znode's data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LiveBroker {
    pub epoch: BrokerEpoch,
    pub registration: BrokerInfo,
}

/// The state znode of a partition as last read or written, and the znode's version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaderIsrAndVersion {
    pub state: TopicPartitionState,
    pub version: i32,
}

/// ```text
/// New ──► Online ◄──► Offline ──► NonExistent
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartitionState {
    /// The partition has replicas assigned but has never had a leader.
    New,
    Online,
    /// The partition's leader is offline.
    Offline,
    /// The partition's topic is being deleted.
    NonExistent,
}

/// ```text
/// New ──► Online ◄──► Offline ──► DeletionStarted ──► DeletionSuccessful ──► (removed)
///                        ▲               │
///                        └─ DeletionIneligible ◄┘
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ReplicaState {
    /// The replica's partition has no leader yet.
    New,
    Online,
    /// The replica's broker is offline, or was told to stop the replica.
    Offline,
    DeletionStarted,
    DeletionSuccessful,
    /// Deleting the replica failed, or its broker is offline.
    DeletionIneligible,
}

impl ReplicaState {
    /// `ReplicaState.validPreviousStates`
    fn can_transition_to(self, next: Self) -> bool {
        use ReplicaState::*;
        match next {
            New => self == New,
            Online | Offline => matches!(self, New | Online | Offline | DeletionIneligible),
            DeletionStarted => self == Offline,
            DeletionSuccessful => self == DeletionStarted,
            DeletionIneligible => matches!(self, Offline | DeletionStarted),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionContext {
    /// The preferred leader is first.
    pub assignment: Vec<BrokerId>,
    /// `None` if there is no state znode.
    pub leadership: Option<LeaderIsrAndVersion>,
    pub state: PartitionState,
    pub replicas: SortedMap<BrokerId, ReplicaState>,
}

impl PartitionContext {
    pub fn leader(&self) -> Option<BrokerId> {
        let leader = self.leadership.as_ref()?.state.leader;
        leader.is_some().then_some(leader)
    }
}

/// A replica, identified by its broker and partition.
pub type PartitionAndReplica = (BrokerId, TopicPartition);

#[derive(Debug, Default)]
pub struct ControllerContext {
    pub epoch: ControllerEpoch,
    /// The expected version of `/controller_epoch`. It changes when a newer controller is elected.
    pub epoch_zk_version: i32,
    /// Registered brokers, including those in controlled shutdown.
    pub live_brokers: SortedMap<BrokerId, LiveBroker>,
    pub shutting_down_brokers: SortedSet<BrokerId>,
    pub replicas_on_offline_dirs: SortedMap<BrokerId, SortedSet<TopicPartition>>,
    pub topics: SortedSet<Arc<str>>,
    pub topic_ids: SortedMap<Arc<str>, Uuid>,
    pub partitions: SortedMap<TopicPartition, PartitionContext>,
    pub partitions_being_reassigned: SortedMap<TopicPartition, Reassignment>,
    pub topics_to_be_deleted: SortedSet<Arc<str>>,
    /// Topics whose deletion is on hold until a broker comes back online.
    pub topics_ineligible_for_deletion: SortedSet<Arc<str>>,
}

impl ControllerContext {
    /// Whether a broker is registered and not shutting down.
    pub fn is_live(&self, broker: BrokerId) -> bool {
        self.live_brokers.contains_key(&broker) && !self.shutting_down_brokers.contains(&broker)
    }

    pub fn is_replica_online(&self, broker: BrokerId, partition: &TopicPartition) -> bool {
        self.is_live(broker) && !self.is_on_offline_dir(broker, partition)
    }

    pub fn is_replica_online_or_shutting_down(
        &self,
        broker: BrokerId,
        partition: &TopicPartition,
    ) -> bool {
        self.live_brokers.contains_key(&broker) && !self.is_on_offline_dir(broker, partition)
    }

    fn is_on_offline_dir(&self, broker: BrokerId, partition: &TopicPartition) -> bool {
        self.replicas_on_offline_dirs.get(&broker).is_some_and(|failed| failed.contains(partition))
    }

    /// The number of partitions that are offline, and of those without their preferred leader.
    /// Topics that are being deleted do not count.
    pub fn offline_and_imbalanced_counts(&self) -> (usize, usize) {
        let mut counts = (0, 0);
        for (name, partition) in self.partitions.iter() {
            let (Some(preferred), Some(LeaderIsrAndVersion { state, .. })) =
                (partition.assignment.first(), &partition.leadership)
            else {
                continue;
            };
            if self.is_queued_for_deletion(&name.topic) {
                continue;
            }
            // `ControllerContext.hasPreferredLeader`: a replica that is being added cannot lead
            // until it is in the ISR.
            let reassignment = self.partitions_being_reassigned.get(name);
            let is_imbalanced = if reassignment.is_some_and(|it| it.adding.contains(preferred)) {
                state.isr.contains(preferred)
            } else {
                state.leader != *preferred
            };
            counts.0 += usize::from(partition.state == PartitionState::Offline);
            counts.1 += usize::from(is_imbalanced);
        }
        counts
    }

    /// Returns `ZERO` if the topic has no id.
    pub fn topic_id(&self, topic: &str) -> Uuid {
        self.topic_ids.get(topic).copied().unwrap_or_default()
    }

    pub fn topic_name(&self, id: Uuid) -> Option<&Arc<str>> {
        self.topic_ids.iter().find(|(_, known)| **known == id).map(|(name, _)| name)
    }

    pub fn is_queued_for_deletion(&self, topic: &str) -> bool {
        self.topics_to_be_deleted.contains(topic)
    }

    pub fn partitions_for_topic<'a>(
        &'a self,
        topic: &'a Arc<str>,
    ) -> impl Iterator<Item = (&'a TopicPartition, &'a PartitionContext)> {
        let first = TopicPartition::new(topic.clone(), i32::MIN);
        self.partitions.range(first..).take_while(move |(partition, _)| partition.topic == *topic)
    }

    pub fn replicas_on_brokers(&self, brokers: &SortedSet<BrokerId>) -> Vec<PartitionAndReplica> {
        let replicas = |(name, partition): (&TopicPartition, &PartitionContext)| {
            let held = partition.assignment.iter().filter(|broker| brokers.contains(broker));
            held.map(|broker| (*broker, name.clone())).collect::<Vec<_>>()
        };
        self.partitions.iter().flat_map(replicas).collect()
    }

    /// The replicas of these topics that are in one of these states.
    pub fn replicas_in_state(
        &self,
        topics: &[Arc<str>],
        is_wanted: impl Fn(ReplicaState) -> bool,
    ) -> Vec<PartitionAndReplica> {
        let mut found = Vec::new();
        for (name, partition) in topics.iter().flat_map(|topic| self.partitions_for_topic(topic)) {
            let replicas = partition.replicas.iter().filter(|(_, state)| is_wanted(**state));
            found.extend(replicas.map(|(broker, _)| (*broker, name.clone())));
        }
        found
    }

    /// Partitions with a leader that is not online, except those of topics to be deleted.
    pub fn partitions_with_offline_leader(&self) -> Vec<TopicPartition> {
        self.select_partitions(|name, partition| {
            let known = partition.leadership.as_ref();
            known.is_some_and(|known| !self.is_replica_online(known.state.leader, name))
        })
    }

    /// New and offline partitions, except those of topics to be deleted.
    pub fn partitions_without_leader(&self) -> Vec<TopicPartition> {
        self.select_partitions(|_, partition| {
            matches!(partition.state, PartitionState::New | PartitionState::Offline)
        })
    }

    fn select_partitions(
        &self,
        is_wanted: impl Fn(&TopicPartition, &PartitionContext) -> bool,
    ) -> Vec<TopicPartition> {
        let wanted = self.partitions.iter().filter(|(name, partition)| {
            is_wanted(name, partition) && !self.is_queued_for_deletion(&name.topic)
        });
        wanted.map(|(name, _)| name.clone()).collect()
    }

    /// Adds a partition. Returns false if it already exists.
    pub fn add_partition(&mut self, partition: &TopicPartition, assignment: &[BrokerId]) -> bool {
        if assignment.is_empty() || self.partitions.contains_key(partition) {
            return false;
        }
        let replicas = assignment.iter().map(|replica| (*replica, ReplicaState::New)).collect();
        let assignment = assignment.to_vec();
        let state = PartitionState::New;
        let new = PartitionContext { assignment, leadership: None, state, replicas };
        self.partitions.insert(partition.clone(), new).is_none()
    }

    pub fn put_leadership(
        &mut self,
        partition: &TopicPartition,
        state: TopicPartitionState,
        version: i32,
    ) {
        if let Some(known) = self.partitions.get_mut(partition) {
            known.leadership = Some(LeaderIsrAndVersion { state, version });
        }
    }

    pub fn put_partition_state(&mut self, partition: &TopicPartition, state: PartitionState) {
        if let Some(known) = self.partitions.get_mut(partition) {
            assert!(
                state != PartitionState::Online
                    || (known.state != PartitionState::NonExistent && known.leadership.is_some()),
                "{partition} cannot go online from {:?}, or without a state znode",
                known.state
            );
            known.state = state;
        }
    }

    /// Changes the state of a replica and returns the previous one; `None` if the transition is not
    /// valid.
    pub fn transition_replica(
        &mut self,
        replica: &PartitionAndReplica,
        next: ReplicaState,
    ) -> Option<ReplicaState> {
        let (broker, partition) = replica;
        let state = self.partitions.get_mut(partition)?.replicas.get_mut(broker)?;
        state.can_transition_to(next).then(|| std::mem::replace(state, next))
    }

    /// Sets the initial states on a new controller. Returns the online replicas and the offline
    /// ones.
    pub fn initialize_states(&mut self) -> (Vec<PartitionAndReplica>, Vec<PartitionAndReplica>) {
        let mut partitions = std::mem::take(&mut self.partitions);
        let mut online = Vec::new();
        let mut offline = Vec::new();
        for (name, partition) in &mut partitions {
            for broker in &partition.assignment {
                let (state, replicas) = if self.is_replica_online(*broker, name) {
                    (ReplicaState::Online, &mut online)
                } else {
                    (ReplicaState::DeletionIneligible, &mut offline)
                };
                partition.replicas.insert(*broker, state);
                replicas.push((*broker, name.clone()));
            }
            partition.state = match &partition.leadership {
                None => PartitionState::New,
                Some(known) if self.is_replica_online(known.state.leader, name) => {
                    PartitionState::Online
                }
                Some(_) => PartitionState::Offline,
            };
        }
        self.partitions = partitions;
        (online, offline)
    }

    pub fn remove_topic(&mut self, topic: &Arc<str>) {
        self.topics.remove(topic);
        self.topic_ids.remove(topic);
        self.topics_to_be_deleted.remove(topic);
        self.topics_ineligible_for_deletion.remove(topic);
        let names: Vec<_> =
            self.partitions_for_topic(topic).map(|(name, _)| name.clone()).collect();
        for name in names {
            self.partitions_being_reassigned.remove(&name);
            self.partitions.remove(&name);
        }
    }
}
