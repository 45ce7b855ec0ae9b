//! The cluster metadata that a broker has learned from its control plane (`MetadataCache`).
use std::sync::Arc;

use kafka_wire::id::{BrokerEpoch, BrokerId, ControllerEpoch, LeaderEpoch, TopicPartition, Uuid};
use kafka_wire::messages as m;
use kafka_wire::messages::update_metadata_request::UpdateMetadataPartitionState;
use machine::SortedMap;

use crate::config::{DynamicBrokerConfig, Endpoint};
use crate::event::PartitionLeaders;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionMetadata {
    /// `NONE` if there is no leader.
    pub leader: BrokerId,
    pub epoch: LeaderEpoch,
    pub isr: Vec<BrokerId>,
    pub replicas: Vec<BrokerId>,
    pub offline_replicas: Vec<BrokerId>,
    /// The version of the state znode.
    pub partition_epoch: i32,
    pub controller_epoch: ControllerEpoch,
}

#[derive(Clone, Debug, Default)]
pub struct MetadataCache {
    pub cluster_id: String,
    pub controller: Option<BrokerId>,
    /// Live brokers with their endpoints and racks.
    pub brokers: SortedMap<BrokerId, (Vec<Endpoint>, Option<String>)>,
    /// Registered but fenced brokers, with their endpoints and racks. Empty in ZooKeeper mode.
    pub fenced_brokers: SortedMap<BrokerId, (Vec<Endpoint>, Option<String>)>,
    pub broker_config: DynamicBrokerConfig,
    pub topics: SortedMap<Arc<str>, SortedMap<i32, PartitionMetadata>>,
    /// Topic ids, available since 2.8 (KIP-516).
    topic_ids: SortedMap<Arc<str>, Uuid>,
    topic_names: SortedMap<Uuid, m::TopicName>,
    /// The finalized feature levels. Empty in ZooKeeper mode.
    pub features: SortedMap<String, i16>,
    /// The broker epochs of live brokers, where known. The value is `None` during a controlled
    /// shutdown.
    pub broker_epochs: SortedMap<BrokerId, Option<BrokerEpoch>>,
}

impl MetadataCache {
    /// `host:port` of a live broker's listener.
    pub fn broker_address(&self, broker: BrokerId, listener: &str) -> Option<String> {
        let (endpoints, _) = self.brokers.get(&broker)?;
        let endpoint = endpoints.iter().find(|endpoint| endpoint.name == listener)?;
        Some(format!("{}:{}", endpoint.host, endpoint.port))
    }

    pub fn is_alive(&self, broker: BrokerId) -> bool {
        self.brokers.contains_key(&broker)
    }

    /// Whether a follower that fetched with this broker epoch may join an ISR
    /// (`Partition.isReplicaIsrEligible`).
    pub fn is_isr_eligible(&self, broker: BrokerId, epoch: BrokerEpoch) -> bool {
        match self.broker_epochs.get(&broker) {
            Some(known) => {
                known.is_some_and(|known| epoch == known || epoch == BrokerEpoch::UNKNOWN)
            }
            None => self.is_alive(broker),
        }
    }

    /// Returns `ZERO` if the topic has no id.
    pub fn topic_id(&self, topic: &str) -> Uuid {
        self.topic_ids.get(topic).copied().unwrap_or_default()
    }

    pub fn topic_name(&self, id: Uuid) -> Option<&m::TopicName> {
        self.topic_names.get(&id)
    }

    pub fn set_topic_id(&mut self, topic: Arc<str>, id: Uuid) {
        let name = m::TopicName(topic.to_string().into());
        if let Some(former) = self.topic_ids.insert(topic, id) {
            self.topic_names.remove(&former);
        }
        self.topic_names.insert(id, name);
    }

    pub fn remove_topic(&mut self, topic: &str) {
        self.topics.remove(topic);
        if let Some(id) = self.topic_ids.remove(topic) {
            self.topic_names.remove(&id);
        }
    }

    /// Returns 0 for a disabled feature.
    pub fn feature_level(&self, feature: &str) -> i16 {
        self.features.get(feature).copied().unwrap_or(0)
    }

    pub fn partition_metadata(&self, topic: &str, partition: i32) -> Option<&PartitionMetadata> {
        self.topics.get(topic)?.get(&partition)
    }

    /// Applies a request, which contains all live brokers and some partitions. Returns the topics
    /// whose last partition was removed because they are being deleted.
    pub fn update(&mut self, request: &m::UpdateMetadataRequest) -> Vec<Arc<str>> {
        self.controller = Some(request.controller_id).filter(|id| id.0 >= 0);
        self.brokers = request.live_brokers.iter().map(live_broker).collect();
        let mut gone = Vec::new();
        for partition in &request.ungrouped_partition_states {
            self.update_partition(&partition.topic_name.0, partition, &mut gone);
        }
        for topic in &request.topic_states {
            if !topic.topic_id.is_nil() {
                self.set_topic_id(topic.topic_name.as_str().into(), topic.topic_id);
            }
            for partition in &topic.partition_states {
                self.update_partition(&topic.topic_name.0, partition, &mut gone);
            }
        }
        self.topic_ids.retain(|topic, _| self.topics.contains_key(topic));
        self.topic_names.retain(|_, topic| self.topics.contains_key(topic.as_str()));
        gone
    }

    /// The cached leaders and ISRs of the partitions in a request.
    pub fn leaders_of(&self, request: &m::UpdateMetadataRequest) -> PartitionLeaders {
        let ungrouped =
            request.ungrouped_partition_states.iter().map(|state| (&state.topic_name, state));
        let grouped = request.topic_states.iter().flat_map(|topic| {
            topic.partition_states.iter().map(|state| (&topic.topic_name, state))
        });
        let known = ungrouped.chain(grouped).filter_map(|(topic, state)| {
            let (topic, partitions) = self.topics.get_key_value(topic.as_str())?;
            let known = partitions.get(&state.partition_index)?;
            let name = TopicPartition::new(topic.clone(), state.partition_index);
            Some((name, known.leader, known.isr[..].into()))
        });
        known.collect()
    }

    fn update_partition(
        &mut self,
        topic: &str,
        new: &UpdateMetadataPartitionState,
        gone: &mut Vec<Arc<str>>,
    ) {
        if new.leader == LEADER_DURING_DELETION {
            let Some(partitions) = self.topics.get_mut(topic) else { return };
            partitions.remove(&new.partition_index);
            if partitions.is_empty()
                && let Some((topic, _)) = self.topics.remove_entry(topic)
            {
                gone.push(topic);
            }
            return;
        }
        let state = PartitionMetadata {
            leader: new.leader,
            epoch: LeaderEpoch(new.leader_epoch),
            isr: new.isr.clone(),
            replicas: new.replicas.clone(),
            offline_replicas: new.offline_replicas.clone(),
            partition_epoch: new.zk_version,
            controller_epoch: ControllerEpoch(new.controller_epoch),
        };
        match self.topics.get_mut(topic) {
            Some(partitions) => drop(partitions.insert(new.partition_index, state)),
            None => {
                let partitions = SortedMap::from([(new.partition_index, state)]);
                self.topics.insert(topic.into(), partitions);
            }
        }
    }
}

/// The leader of partitions that are being deleted (`LeaderDuringDelete`).
pub const LEADER_DURING_DELETION: BrokerId = BrokerId(-2);

fn live_broker(
    broker: &m::update_metadata_request::UpdateMetadataBroker,
) -> (BrokerId, (Vec<Endpoint>, Option<String>)) {
    let endpoint = |at: &m::update_metadata_request::UpdateMetadataEndpoint| Endpoint {
        name: at.listener.to_string(),
        host: at.host.to_string(),
        port: u16::try_from(at.port).unwrap_or(0),
    };
    let endpoints = broker.endpoints.iter().map(endpoint).collect();
    (broker.id, (endpoints, broker.rack.as_ref().map(ToString::to_string)))
}
