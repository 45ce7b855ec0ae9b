//! Builds the change record for a partition's target ISR and replicas (`PartitionChangeBuilder`).
//! It also completes reassignments, maintains the ELR and elects the leader.
//!
//! The leader is the first of the following replicas whose broker is active and still has the disk
//! that the replica is assigned to:
//!
//! 1. in a preferred election, the first replica, if it is in the ISR;
//! 2. the current leader, if it is in the ISR;
//! 3. the first replica that is in the ISR, or in the ELR if the ISR is empty;
//! 4. if both are empty, the last leader, which counts as unclean;
//! 5. in an unclean election, the first replica. Logs are not compared.

use kafka_wire::id::{BrokerId, TopicPartition, Uuid};
use machine::defect;

use super::controller_event::StateChangeReason;
use super::metadata_writer::MetadataWriter;
use crate::mechanism::{DirectoryAssignment, ReassignmentCompletion};
use crate::metadata::{MetadataRecord, PartitionChangeRecord, PartitionRegistration, RECOVERING};

/// `DirectoryId.MIGRATING`: the replica was migrated from ZooKeeper, which does not track log
/// directories.
const MIGRATING: Uuid = Uuid::ZERO;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum LeaderElectionType {
    Preferred,
    Online,
    Unclean,
}

/// A broker state change. If the broker is leaving, its own record is written after the partition
/// records.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum BrokerTransition {
    Joins,
    Leaves(BrokerId),
    /// The broker restarted after an unclean shutdown, so it may have lost committed records.
    RestartsUncleanly(BrokerId),
}

pub struct PartitionChangeBuilder<'a> {
    metadata: &'a mut MetadataWriter,
    name: &'a TopicPartition,
    current: PartitionRegistration,
    /// The target state. Callers set its replica lists, ISR and leader recovery state.
    pub target: PartitionRegistration,
    pub election: LeaderElectionType,
    pub transition: Option<BrokerTransition>,
    /// The disk to which a replica is assigned.
    pub directory: Option<(BrokerId, Uuid)>,
    pub is_elr_enabled: bool,
}

/// The members of `all` that are not in `others`.
pub fn without(all: &[BrokerId], others: &[BrokerId]) -> Vec<BrokerId> {
    all.iter().copied().filter(|id| !others.contains(id)).collect()
}

impl<'a> PartitionChangeBuilder<'a> {
    /// Creates a builder for an existing partition. The election is unclean if the topic config
    /// allows it.
    pub fn new(metadata: &'a mut MetadataWriter, name: &'a TopicPartition) -> Self {
        let current = metadata
            .image()
            .partition(name)
            .expect("callers check that the partition exists")
            .clone();
        let mut is_unclean = metadata.allows_unclean_election(&name.topic);
        defect!(metadata.config.mechanisms, AlwaysElectsUncleanly => is_unclean = true);
        let election =
            if is_unclean { LeaderElectionType::Unclean } else { LeaderElectionType::Online };
        Self {
            is_elr_enabled: metadata.image().is_elr_enabled(),
            metadata,
            name,
            target: current.clone(),
            current,
            election,
            transition: None,
            directory: None,
        }
    }

    /// Whether the election would choose a broker that is not a replica yet. Kafka's
    /// `LeaderAcceptor` throws for such a broker, in `PartitionRegistration.directory`.
    pub fn would_elect_new_replica(&mut self) -> bool {
        let requested = self.target.clone();
        self.prepare_election();
        let (leader, _) = self.elect_leader();
        self.target = requested;
        leader.is_some() && !self.current.replicas.contains(&leader)
    }

    fn prepare_election(&mut self) {
        self.complete_reassignment();
        self.assign_directories();
        if self.is_elr_enabled {
            self.populate_elr();
        } else {
            self.target.elr.clear();
        }
    }

    /// Writes the record, and returns false if there is nothing to change.
    pub fn write(mut self, mut reason: Option<StateChangeReason>) -> bool {
        self.prepare_election();
        let has_elr = self.is_elr_enabled;
        let (leader, exception) = self.elect_leader();
        let Self { current, target, .. } = &mut self;
        target.leader = leader;
        if leader != current.leader && leader.is_some() {
            reason = exception.or(match reason {
                None => Some(StateChangeReason::Reassignment),
                Some(StateChangeReason::ReplicaOffline) => Some(StateChangeReason::Offline),
                other => other,
            });
            if exception == Some(StateChangeReason::EligibleReplica) {
                target.isr = vec![leader];
                target.elr = without(&target.elr, &[leader]);
            } else if exception.is_some() {
                target.isr = vec![leader];
                target.elr = Vec::new();
                target.leader_recovery_state = RECOVERING;
            }
        }
        if !has_elr {
            // Keep the last ISR member, because no other replica is known to have all committed
            // records.
            if target.isr.is_empty() {
                target.isr.clone_from(&current.isr);
            }
        } else if leader.is_some() {
            target.last_known_elr.clear();
        } else if current.leader.is_some() {
            target.last_known_elr = vec![current.leader];
        }
        if leader == current.leader && reason == Some(StateChangeReason::ControlledShutdown) {
            // A follower leaves the ISR, which is not an election.
            reason = Some(StateChangeReason::ReplicaOffline);
        }
        let has_changed = self.target != self.current;
        if has_changed {
            let record = MetadataRecord::PartitionChange(self.record());
            self.metadata.write_partition(self.name, record, reason);
        }
        has_changed
    }

    /// `PartitionReassignmentReplicas.maybeCompleteReassignment`
    fn complete_reassignment(&mut self) {
        let PartitionRegistration { replicas, isr, adding_replicas, removing_replicas, .. } =
            &mut self.target;
        let kept = without(replicas, removing_replicas);
        let in_sync = without(isr, removing_replicas);
        let awaited = match self.metadata.config.mechanisms.reassignment_completion {
            ReassignmentCompletion::AddedReplicas
                if adding_replicas.len() >= removing_replicas.len() =>
            {
                &*adding_replicas
            }
            _ => &kept,
        };
        if !in_sync.is_empty() && without(awaited, &in_sync).is_empty() {
            *replicas = kept;
            *isr = in_sync;
            *adding_replicas = Vec::new();
            *removing_replicas = Vec::new();
        }
    }

    /// Existing replicas keep their log directory. A new replica gets its broker's log directory.
    fn assign_directories(&mut self) {
        let directory = |id: &BrokerId| match self.directory {
            Some((broker, directory)) if broker == *id => directory,
            _ => self.current.directory(*id).unwrap_or_else(|| self.metadata.directory(*id)),
        };
        self.target.directories = self.target.replicas.iter().map(directory).collect();
    }

    /// Nothing is committed while the ISR is smaller than `min.insync.replicas`, so replicas that
    /// leave the ISR during that time still have all committed records (KIP-966).
    fn populate_elr(&mut self) {
        let Self { metadata, current, target, .. } = self;
        let min_isr = metadata.min_insync_replicas(&self.name.topic).min(current.replicas.len());
        if target.isr.len() < min_isr {
            target.elr.extend(&current.isr);
            target.elr.sort_unstable();
        } else {
            target.elr.clear();
            defect!(metadata.config.mechanisms, KeepsElrWhenIsrRecovers => {
                target.elr.extend(&current.elr);
            });
        }
        target.elr = without(&target.elr, &target.isr);
        if let Some(BrokerTransition::RestartsUncleanly(broker)) = self.transition {
            target.elr = without(&target.elr, &[broker]);
        }
    }

    /// Returns the elected leader and, if it is not in the ISR, the reason why it is eligible.
    fn elect_leader(&self) -> (BrokerId, Option<StateChangeReason>) {
        let PartitionRegistration { replicas, isr, elr, last_known_elr, leader, .. } = &self.target;
        let is_preferred = self.election == LeaderElectionType::Preferred;
        let preferred = if is_preferred { replicas.first() } else { None };
        let in_order = preferred.into_iter().chain([leader]).chain(replicas);
        let acceptable: Vec<_> = in_order.copied().filter(|id| self.is_acceptable(*id)).collect();
        let (mut allowed, mut exception) = match (&isr[..], &elr[..]) {
            ([], []) if !self.is_elr_enabled => (isr, None),
            ([], []) => (last_known_elr, Some(StateChangeReason::LastKnownLeader)),
            ([], _) => (elr, Some(StateChangeReason::EligibleReplica)),
            _ => (isr, None),
        };
        defect!(self.metadata.config.mechanisms, PrefersLastLeaderToElr if isr.is_empty() => {
            if !without(last_known_elr, elr).is_empty() {
                allowed = last_known_elr;
                exception = Some(StateChangeReason::LastKnownLeader);
            }
        });
        if let Some(leader) = acceptable.iter().find(|id| allowed.contains(id)) {
            return (*leader, exception);
        }
        match replicas.iter().find(|id| acceptable.contains(id)) {
            Some(leader) if self.election == LeaderElectionType::Unclean => {
                (*leader, Some(StateChangeReason::Unclean))
            }
            _ => (BrokerId::NONE, None),
        }
    }

    fn is_acceptable(&self, broker: BrokerId) -> bool {
        use BrokerTransition::{Leaves, RestartsUncleanly};
        match self.transition {
            Some(Leaves(id) | RestartsUncleanly(id)) if id == broker => false,
            _ => self.metadata.image().is_active(broker) && self.has_online_directory(broker),
        }
    }

    /// Like `LeaderAcceptor`, this checks the partition's state before the change.
    fn has_online_directory(&self, broker: BrokerId) -> bool {
        self.metadata.config.mechanisms.directory_assignment == DirectoryAssignment::Off
            || self.current.directory(broker).is_none_or(|directory| {
                directory == MIGRATING || directory == self.metadata.directory(broker)
            })
    }

    fn record(&self) -> PartitionChangeRecord {
        let Self { current, target, .. } = self;
        let changed = |was: &[BrokerId], now: &[BrokerId]| (was != now).then(|| now.to_vec());
        let has_moved = current.directories != target.directories;
        let mut record = PartitionChangeRecord {
            partition_id: current.partition_id,
            topic_id: current.topic_id,
            isr: changed(&current.isr, &target.isr),
            directories: has_moved.then(|| target.directories.clone()),
            replicas: changed(&current.replicas, &target.replicas),
            removing_replicas: changed(&current.removing_replicas, &target.removing_replicas),
            adding_replicas: changed(&current.adding_replicas, &target.adding_replicas),
            elr: changed(&current.elr, &target.elr),
            last_known_elr: changed(&current.last_known_elr, &target.last_known_elr),
            ..PartitionChangeRecord::default()
        };
        // Shrinking the ISR does not bump the leader epoch (KAFKA-15021), but removing a replica
        // does.
        let loses_replica = !without(&current.replicas, &target.replicas).is_empty();
        // ZooKeeper-mode brokers also need an epoch bump when the ISR shrinks.
        let shrinks_in_migration =
            self.metadata.is_migration_enabled() && !without(&current.isr, &target.isr).is_empty();
        if target.leader != current.leader || loses_replica || shrinks_in_migration {
            record.leader = target.leader;
        }
        if target.leader_recovery_state != current.leader_recovery_state {
            record.leader_recovery_state = target.leader_recovery_state;
        }
        record
    }
}
