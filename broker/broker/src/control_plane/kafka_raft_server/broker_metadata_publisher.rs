//! Publishes metadata log changes to a broker (`BrokerMetadataPublisher`). It updates the metadata
//! cache first, then the replicas, and then their configs.

use std::sync::Arc;

use kafka_wire::id::{ControllerEpoch, TopicPartition};
use kraft::metadata::{MetadataDelta, MetadataImage, PartitionRegistration};
use machine::{Instant, SortedMap, SortedSet};

use super::assignments_manager::AssignmentsManager;
use crate::config::{DynamicBrokerConfig, Endpoint};
use crate::control_plane::broker_lifecycle_manager::BrokerState;
use crate::event::{BrokerContext, BrokerEvent};
use crate::kafka_broker::KafkaBroker;
use crate::metadata_cache::{MetadataCache, PartitionMetadata};
use crate::replica::{LeaderAndIsrPartition, PartitionCommand};

#[derive(Default)]
pub struct BrokerMetadataPublisher {
    /// Changed or deleted partitions that have not yet been applied to the replicas. They are
    /// applied at `apply_at`.
    changed: SortedSet<TopicPartition>,
    changed_configs: SortedSet<Arc<str>>,
    apply_at: Option<Instant>,
}

impl BrokerMetadataPublisher {
    pub fn wake_at(&self) -> Option<Instant> {
        self.apply_at
    }

    /// Publishes the whole image and reconciles it with the logs on disk.
    pub fn publish_all(
        &mut self,
        image: &MetadataImage,
        broker: &mut KafkaBroker,
        cx: &mut BrokerContext<'_>,
    ) {
        self.changed.extend(broker.replica_manager.log_manager.log_sizes().into_keys());
        let name = |(topic, registration): (&Arc<str>, &PartitionRegistration)| {
            TopicPartition::new(topic.clone(), registration.partition_id)
        };
        let delta = MetadataDelta {
            deleted_topics: Vec::new(),
            partitions: image.partitions().map(name).collect(),
            configs: image.topics.keys().cloned().collect(),
            brokers: image.brokers.keys().copied().collect(),
            has_broker_configs: true,
            has_features: true,
        };
        self.publish(delta, image, broker, cx);
    }

    pub fn publish(
        &mut self,
        delta: MetadataDelta,
        image: &MetadataImage,
        broker: &mut KafkaBroker,
        cx: &mut BrokerContext<'_>,
    ) {
        let cache = &mut broker.metadata_cache;
        if delta.has_features {
            cache.features = image.features.clone();
        }
        if delta.has_broker_configs {
            cache.broker_config = DynamicBrokerConfig::from_image(image, broker.config.id);
        }
        for (name, topic) in &delta.deleted_topics {
            cache.remove_topic(name);
            cx.emit(BrokerEvent::TopicUnlisted(name.clone()));
            broker.group_coordinator.topic_deleted(name, cx);
            let numbers = topic.partitions.iter().map(|partition| partition.partition_id);
            self.changed.extend(numbers.map(|number| TopicPartition::new(name.clone(), number)));
        }
        if !delta.brokers.is_empty() {
            update_brokers(cache, image);
        }
        for name in &delta.configs {
            cache.set_topic_id(name.clone(), image.topics[name].id);
            self.changed_configs.insert(name.clone());
        }
        let mut leaders = Vec::new();
        let mut becomes_leader = false;
        let mut changes_leader = false;
        for name in delta.partitions {
            let Some(state) = image.partition(&name) else { continue };
            let metadata = PartitionMetadata {
                leader: state.leader,
                epoch: state.leader_epoch,
                isr: state.isr.clone(),
                replicas: state.replicas.clone(),
                offline_replicas: state
                    .replicas
                    .iter()
                    .copied()
                    .filter(|id| !cache.is_alive(*id))
                    .collect(),
                partition_epoch: state.partition_epoch,
                controller_epoch: ControllerEpoch::default(),
            };
            let old = cache
                .topics
                .entry(name.topic.clone())
                .or_default()
                .insert(name.partition, metadata);
            changes_leader |= old.as_ref().is_some_and(|old| old.leader != state.leader);
            becomes_leader |= state.leader == broker.config.id
                && old.is_none_or(|old| old.leader != state.leader);
            leaders.push((name.clone(), state.leader, state.isr[..].into()));
            self.changed.insert(name);
        }
        cx.emit(BrokerEvent::MetadataUpdated(leaders.into()));
        // Request handlers keep running while the metadata loader thread is busy. The old leader
        // may therefore still accept records after its followers have stopped fetching, and with
        // acks=1 those records are lost.
        let tasks = u32::from(changes_leader) + u32::from(becomes_leader);
        let time = cx.work_time(tasks);
        self.apply_at.get_or_insert(cx.now() + time);
    }

    /// Applies deletions and leader and follower transitions to the changed partitions
    /// (`ReplicaManager.applyDelta`). Returns false if no changes are due yet.
    pub fn apply_to_replicas(
        &mut self,
        image: &MetadataImage,
        broker_state: BrokerState,
        mut assignments: Option<&mut AssignmentsManager>,
        broker: &mut KafkaBroker,
        cx: &mut BrokerContext<'_>,
    ) -> bool {
        if self.apply_at.take_if(|at| *at <= cx.now()).is_none() {
            return false;
        }
        let id = broker.config.id;
        let dynamic = &broker.metadata_cache.broker_config;
        let mut commands = Vec::new();
        let mut configs = SortedMap::new();
        for name in std::mem::take(&mut self.changed) {
            let assigned = image.topics.get(&name.topic).zip(image.partition(&name));
            let assigned = assigned.filter(|(_, state)| state.replicas.contains(&id));
            if let (Some((_, state)), Some(assignments)) = (assigned, &mut assignments) {
                assignments.on_replica(&name, state.directory(id));
            }
            if broker_state == BrokerState::Starting {
                // A broker takes its roles even before it is registered, including the leadership
                // of its previous process (`TopicDelta.localChanges`). However, the image may be
                // older than the local logs.
                let log = broker.replica_manager.log_manager.get(&name);
                let is_current = assigned.is_some_and(|(topic, state)| {
                    log.is_none_or(|log| {
                        log.matches_topic_id(topic.id)
                            && log.latest_epoch() <= Some(state.leader_epoch)
                    })
                });
                if !is_current {
                    continue;
                }
            }
            let Some((topic, state)) = assigned else {
                commands.push((name, PartitionCommand::StopReplica { delete: true }));
                continue;
            };
            let config = configs
                .entry(topic.id)
                .or_insert_with(|| Arc::new(dynamic.topic_config(&topic.config, &broker.config)));
            let decision = LeaderAndIsrPartition {
                topic_id: topic.id,
                controller_epoch: ControllerEpoch::default(),
                leader: state.leader,
                leader_epoch: state.leader_epoch,
                isr: state.isr.clone(),
                partition_epoch: state.partition_epoch,
                replicas: state.replicas.clone(),
                replication_factor: state
                    .replicas
                    .len()
                    .saturating_sub(state.adding_replicas.len()),
                needs_live_leader: false,
                reloads_transactions: true,
            };
            commands.push((name.clone(), PartitionCommand::LeaderAndIsr(decision, config.clone())));
            if broker_state == BrokerState::PendingControlledShutdown && !state.isr.contains(&id) {
                commands.push((name, PartitionCommand::StopReplica { delete: false }));
            }
        }
        let metadata = &broker.metadata_cache;
        broker.replica_manager.apply_delta(commands, metadata, cx, &mut broker.replica_events);
        for name in std::mem::take(&mut self.changed_configs) {
            let Some(topic) = image.topics.get(&name) else { continue };
            let config = dynamic.topic_config(&topic.config, &broker.config);
            broker.replica_manager.update_topic_config(&name, &config, cx);
        }
        true
    }
}

pub fn load_logs(image: &MetadataImage, broker: &mut KafkaBroker, cx: &mut BrokerContext<'_>) {
    let dynamic = DynamicBrokerConfig::from_image(image, broker.config.id);
    let topics = image.topics.iter();
    let configs = topics.map(|(name, topic)| {
        (name.to_string(), dynamic.topic_config(&topic.config, &broker.config))
    });
    broker.replica_manager.log_manager.load_logs(&configs.collect(), cx);
}

/// Only unfenced brokers are visible to clients and leaders (`KRaftMetadataCache`).
fn update_brokers(cache: &mut MetadataCache, image: &MetadataImage) {
    cache.brokers.clear();
    cache.fenced_brokers.clear();
    cache.broker_epochs.clear();
    for (id, broker) in &image.brokers {
        let endpoints = broker.endpoints.iter().map(|at| Endpoint {
            name: at.name.clone(),
            host: at.host.clone(),
            port: at.port,
        });
        let node = (endpoints.collect(), broker.rack.clone());
        if broker.fenced {
            cache.fenced_brokers.insert(*id, node);
            continue;
        }
        cache.brokers.insert(*id, node);
        cache.broker_epochs.insert(*id, broker.is_active().then_some(broker.broker_epoch));
    }
    for partition in cache.topics.values_mut().flat_map(SortedMap::values_mut) {
        partition.offline_replicas.clone_from(&partition.replicas);
        partition.offline_replicas.retain(|id| !cache.brokers.contains_key(id));
    }
}
