//! The active controller's view of the metadata. A record takes effect here as soon as it is
//! written, well before it is committed, so that the next decision builds on it.

use std::mem::take;

use bytes::Bytes;
use kafka_wire::id::{BrokerEpoch, BrokerId, TopicPartition, Uuid};
use kafka_wire::release::KafkaRelease;
use kafka_wire::{ApiError, error};
use machine::{Duration, invariant};

use super::controller_event::{ControllerEvent, StateChangeReason};
use crate::mechanism::Mechanisms;
use crate::metadata::{MetadataImage, MetadataRecord, PartitionRegistration, ZkMigrationState};

pub(super) const MIN_INSYNC_REPLICAS: &str = "min.insync.replicas";

/// The values from the controller's own `server.properties`. The brokers' settings are not used.
#[derive(Clone, Debug)]
pub struct QuorumControllerConfig {
    pub node_id: BrokerId,
    pub release: &'static KafkaRelease,
    pub mechanisms: Mechanisms,
    pub cluster_id: String,
    /// `broker.session.timeout.ms`
    pub session_timeout: Duration,
    /// `metadata.max.idle.interval.ms`; zero disables NoOp records.
    pub idle_interval_max: Duration,
    /// `leader.imbalance.check.interval.seconds`; `None` if `auto.leader.rebalance.enable` is
    /// false.
    pub imbalance_check_interval: Option<Duration>,
    /// `unclean.leader.election.interval.ms`
    pub unclean_election_interval: Duration,
    /// `unclean.leader.election.enable`
    pub unclean_leader_election: bool,
    /// `min.insync.replicas`
    pub min_insync_replicas: u32,
    /// `num.partitions`
    pub num_partitions: i32,
    /// `default.replication.factor`
    pub replication_factor: i16,
    /// Lets a restarted broker register without waiting for its old session to expire. This is not
    /// a Kafka config.
    pub replaces_registration: bool,
    /// The migration state for a new metadata log: `None` unless
    /// `zookeeper.metadata.migration.enable` is set.
    pub first_migration_state: ZkMigrationState,
    /// `inter.broker.listener.name`, which the controller uses to reach ZooKeeper-mode brokers.
    pub inter_broker_listener: String,
}

/// A change to report once its records are committed.
pub enum MetadataChange {
    Event(ControllerEvent),
    Partition {
        name: TopicPartition,
        was: Box<PartitionRegistration>,
        now: Box<PartitionRegistration>,
        /// `None` if the partition leader requested the change.
        reason: Option<StateChangeReason>,
    },
}

pub struct MetadataWriter {
    pub(super) config: QuorumControllerConfig,
    image: MetadataImage,
    records: Vec<Bytes>,
    changes: Vec<MetadataChange>,
}

impl MetadataWriter {
    pub(super) fn new(config: QuorumControllerConfig, image: MetadataImage) -> Self {
        Self { config, image, records: Vec::new(), changes: Vec::new() }
    }

    pub fn image(&self) -> &MetadataImage {
        &self.image
    }

    pub(super) fn is_migration_enabled(&self) -> bool {
        self.config.first_migration_state != ZkMigrationState::None
    }

    /// Whether the metadata has yet to be copied from ZooKeeper. Until then, only registrations and
    /// heartbeats are handled.
    pub fn is_in_pre_migration(&self) -> bool {
        self.image.zk_migration_state == ZkMigrationState::PreMigration
    }

    pub fn write(&mut self, record: MetadataRecord) {
        self.records.push(record.encode(self.image.is_elr_enabled()));
        self.image.replay_immediately(&record);
    }

    /// Writes a record that creates or changes this partition.
    pub(super) fn write_partition(
        &mut self,
        name: &TopicPartition,
        record: MetadataRecord,
        reason: Option<StateChangeReason>,
    ) {
        let was = self.image.partition(name).cloned();
        self.write(record);
        let now = Box::new(
            self.image.partition(name).expect("the partition record was just written").clone(),
        );
        self.assert_valid_change(name, was.as_ref(), &now);
        let was = Box::new(was.unwrap_or_default());
        self.changes.push(MetadataChange::Partition { name: name.clone(), was, now, reason });
    }

    /// Asserts that a partition change is valid, allowing for partitions that are already
    /// inconsistent because committed records were lost.
    fn assert_valid_change(
        &self,
        name: &TopicPartition,
        was: Option<&PartitionRegistration>,
        now: &PartitionRegistration,
    ) {
        let mechanisms = &self.config.mechanisms;
        if was.is_none_or(|was| self.inconsistency(was).is_none()) {
            let problem = self.inconsistency(now);
            invariant!(mechanisms, problem.is_none(), "{name}: {}", problem.unwrap_or_default());
        }
        if now.leader.is_some() && was.is_none_or(|was| was.leader != now.leader) {
            invariant!(
                mechanisms,
                self.image.is_active(now.leader),
                "{name}: the new leader {} is fenced or shutting down",
                now.leader
            );
        }
        if let Some(was) = was {
            assert!(
                now.partition_epoch > was.partition_epoch,
                "{name} changes without an epoch bump"
            );
            assert!(
                now.leader == was.leader || now.leader_epoch > was.leader_epoch,
                "{name} gets a second leader in epoch {}",
                now.leader_epoch
            );
        }
    }

    fn inconsistency(&self, partition: &PartitionRegistration) -> Option<&'static str> {
        let PartitionRegistration { replicas, isr, elr, leader, .. } = partition;
        let are_replicas = |ids: &[BrokerId]| ids.iter().all(|id| replicas.contains(id));
        let are_distinct =
            |ids: &[BrokerId]| (0..ids.len()).all(|at| !ids[..at].contains(&ids[at]));
        let adding = &partition.adding_replicas;
        let removing = &partition.removing_replicas;
        if !are_distinct(replicas) || !are_distinct(isr) {
            Some("a replica is listed twice")
        } else if !are_replicas(isr) {
            Some("an ISR member is not a replica")
        } else if !are_replicas(adding) || !are_replicas(removing) {
            Some("an adding or removing replica is not in the replica list")
        } else if replicas.len() <= adding.len().max(removing.len()) {
            Some("no replica would be left")
        } else if leader.is_some() && !isr.contains(leader) {
            Some("the leader is not in the ISR")
        } else if elr.iter().any(|id| isr.contains(id) || !self.image.is_elr_enabled()) {
            Some("the ELR overlaps with the ISR, or is not enabled")
        } else {
            None
        }
    }

    pub(super) fn report(&mut self, event: ControllerEvent) {
        self.changes.push(MetadataChange::Event(event));
    }

    /// The number of records in the current batch.
    pub(super) fn batch_len(&self) -> usize {
        self.records.len()
    }

    pub(super) fn take_batch(&mut self) -> (Vec<Bytes>, Vec<MetadataChange>) {
        (take(&mut self.records), take(&mut self.changes))
    }

    pub fn check_broker_epoch(&self, broker: BrokerId, epoch: BrokerEpoch) -> Result<(), ApiError> {
        match self.image.brokers.get(&broker) {
            Some(registration) if registration.broker_epoch == epoch => Ok(()),
            // `rehearsal ctl expire-session` sends requests on behalf of a broker.
            Some(_) if self.config.replaces_registration && epoch == BrokerEpoch(-1) => Ok(()),
            _ => Err(error::STALE_BROKER_EPOCH.into()),
        }
    }

    pub(super) fn allows_unclean_election(&self, topic: &str) -> bool {
        let dynamic =
            self.image.dynamic_config(topic, self.config.node_id, "unclean.leader.election.enable");
        dynamic
            .map_or(self.config.unclean_leader_election, |value| value.eq_ignore_ascii_case("true"))
    }

    pub(super) fn min_insync_replicas(&self, topic: &str) -> usize {
        let dynamic = self.image.dynamic_config(topic, self.config.node_id, MIN_INSYNC_REPLICAS);
        dynamic.and_then(|value| value.parse().ok()).unwrap_or(self.config.min_insync_replicas)
            as usize
    }

    /// The broker's log directory. Multiple log directories per broker (KIP-858) are not simulated.
    pub(super) fn directory(&self, id: BrokerId) -> Uuid {
        let registered = self.image.brokers.get(&id).and_then(|broker| broker.log_dirs.first());
        registered.copied().unwrap_or_default()
    }
}
